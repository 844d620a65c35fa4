//! The governed document that raises nodes' lookup budgets, and the budget of a node that results.

use std::sync::{Arc, Mutex};

use serde::{Deserialize, Deserializer};
use tessera_clinical::Day;
use tessera_consensus::{Hash, NodeId, UnixMillis};
use tessera_federation::blind::Allowance;
use tessera_federation::machine;
use tessera_federation::wire::v2::{Scope, Subject};

use crate::clock::Clock;
use crate::features::governance::Documents;
use crate::ledger::Ledger;
use crate::{Result, lock, message};

const HEADER: &str =
    "# Keys a day that the core grants in addition to a node's lookup budget. See `tessera allowance`.\n";

/// An addition to one node's daily budget. Several for one node add up.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExtraAllowance {
    /// The node's name.
    pub node: String,
    #[serde(default)]
    pub live: u32,
    #[serde(default)]
    pub backfill: u32,
    /// The last day, in UTC; permanent if absent.
    #[serde(default, deserialize_with = "last_day")]
    pub until: Option<Day>,
}

fn last_day<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Day>, D::Error> {
    let day = match toml::Value::deserialize(deserializer)? {
        toml::Value::String(text) => Day::parse(&text),
        toml::Value::Datetime(date) => Day::parse(&date.to_string()),
        _ => None,
    };
    day.map(Some).ok_or_else(|| serde::de::Error::custom("until must be a date such as 2027-01-31"))
}

impl ExtraAllowance {
    fn lasts_until(&self, day: Day) -> bool {
        self.until.is_none_or(|until| day <= until)
    }
}

/// The document `lookup-allowances`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LookupAllowances {
    pub(crate) allowance: Vec<ExtraAllowance>,
}

impl LookupAllowances {
    /// The governed document's type in the ledger.
    pub(crate) const DOCUMENT_TYPE: u8 = 15;

    /// An error is a text for the author.
    pub fn parse(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            message!("line {}: {}", before.matches('\n').count() + 1, error.message()).carried()
        })
    }

    /// Replaces the node's permanent or its temporary allowance, and drops empty and expired ones.
    pub fn set(&mut self, new: ExtraAllowance, today: Day) {
        self.allowance.retain(|it| it.node != new.node || it.until.is_some() != new.until.is_some());
        self.allowance.push(new);
        self.allowance.retain(|it| it.lasts_until(today) && (it.live > 0 || it.backfill > 0));
        self.allowance.sort_by(|one, other| one.node.cmp(&other.node));
    }

    /// The node's temporary allowance, unless it has expired.
    pub(crate) fn temporary(&self, node: &str, today: Day) -> Option<&ExtraAllowance> {
        self.allowance.iter().find(|it| it.node == node && it.until.is_some() && it.lasts_until(today))
    }

    pub fn to_text(&self) -> String {
        let entries = self.allowance.iter().map(|ExtraAllowance { node, live, backfill, until }| {
            let until = until.map(|day| format!("until = {day}\n")).unwrap_or_default();
            let node = toml::Value::from(node.as_str());
            format!("\n[[allowance]]\nnode = {node}\nlive = {live}\nbackfill = {backfill}\n{until}")
        });
        std::iter::once(HEADER.to_owned()).chain(entries).collect()
    }

    fn add_to(&self, mut allowance: Allowance, node: &str, today: Day) -> Allowance {
        for extra in self.allowance.iter().filter(|it| it.node == node && it.lasts_until(today)) {
            allowance.live += u64::from(extra.live);
            allowance.backfill += u64::from(extra.backfill);
        }
        allowance
    }
}

/// Works out a node's budget from the ledger, so that the node and the core agree on it.
pub(crate) struct Allowances {
    pub documents: Arc<Documents>,
    pub ledger: Arc<Ledger>,
    pub clock: Arc<Clock>,
    /// The version in force, by its ID.
    pub loaded: Mutex<Option<(Hash, Arc<LookupAllowances>)>>,
}

impl Allowances {
    pub fn new(documents: Arc<Documents>, ledger: Arc<Ledger>, clock: Arc<Clock>) -> Self {
        Self { documents, ledger, clock, loaded: Mutex::default() }
    }

    /// A jump of the wall clock must neither start a new day nor use one up. Before the first certificate it is the
    /// day of the founding.
    pub fn now(&self) -> UnixMillis {
        Some(self.clock.lower_bound()).filter(|it| it.0 > 0).unwrap_or(self.ledger.replica().genesis().created)
    }

    /// `None` for a node on its own, whose index has nobody else's patients.
    pub fn of(&self, node: &NodeId, now: UnixMillis) -> Result<Option<Allowance>> {
        if self.ledger.replica().genesis().joins.len() == 1 && *node == self.ledger.node() {
            return Ok(None);
        }
        let registrations = machine::registrations_per_day(self.ledger.state(), node, now)?;
        let standard = Allowance::standard(self.ledger.domain().oprf.budget, registrations);
        let raised = self.in_force()?.map(|it| it.add_to(standard, &self.ledger.node_name(node), Day::at(now.0, 0)));
        Ok(raised.or(Some(standard)))
    }

    fn in_force(&self) -> Result<Option<Arc<LookupAllowances>>> {
        let subject = Subject { document_type: LookupAllowances::DOCUMENT_TYPE, scope: Scope::Federation };
        let Some(document) = self.documents.in_force(&subject)? else { return Ok(None) };
        let mut loaded = lock(&self.loaded);
        if loaded.as_ref().is_none_or(|(id, _)| *id != document.id) {
            // A text that this release cannot read must not stop lookups. `tessera policy list` reports it.
            let text = document.text(self.ledger.state())?.unwrap_or_default();
            let parsed = LookupAllowances::parse(&String::from_utf8_lossy(&text))
                .inspect_err(|why| tracing::warn!(why, "cannot load the lookup allowances; standard budgets apply"));
            *loaded = Some((document.id, Arc::new(parsed.unwrap_or_default())));
        }
        Ok(loaded.as_ref().map(|(_, allowances)| allowances.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allowances_add_up_until_their_last_day() {
        let day = |day| Day::new(2027, 1, day).expect("a date");
        let mut document = LookupAllowances::parse(&LookupAllowances::default().to_text()).expect("the default");
        let settings =
            [("a", 5, 0, None), ("a", 1, 9, Some(9)), ("a", 2, 7, Some(8)), ("b", 3, 0, None), ("b", 0, 0, None)];
        for (node, live, backfill, until) in settings {
            document.set(ExtraAllowance { node: node.into(), live, backfill, until: until.map(day) }, day(1));
        }
        assert_eq!(LookupAllowances::parse(&document.to_text()).as_ref(), Ok(&document));
        for (node, today, expected) in [("a", 8, (7, 7)), ("a", 9, (5, 0)), ("b", 1, (0, 0))] {
            let sum = document.add_to(Allowance { live: 0, backfill: 0, reserve: 0 }, node, day(today));
            assert_eq!((sum.live, sum.backfill), expected, "{node} on day {today}");
        }
    }

    #[test]
    fn an_invalid_document_is_refused_with_its_line() {
        for (line, why) in [
            ("until = \"soon\"", "line 3: until must be a date"),
            ("live = -1", "line 3: invalid value"),
            ("lookups = 1", "line 3: unknown field"),
        ] {
            let error = LookupAllowances::parse(&format!("[[allowance]]\nnode = \"a\"\n{line}\n")).expect_err(line);
            assert!(error.starts_with(why), "{error}");
        }
    }
}

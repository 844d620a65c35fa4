//! From which date each site's studies are all in the ledger.
//!
//! A site with a backlog, or with a PACS that it cannot list, says so in a governed document of its own, which earlier
//! releases replicate and ignore. Other sites publish nothing. The command uses the bulk lane, so it follows the
//! registrations that it covers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use serde::Deserialize;
use tessera_clinical::Day;
use tessera_consensus::kernel::{self, DOMAIN, StateRead};
use tessera_consensus::wire::own;
use tessera_consensus::{Lane, NodeId, SiteId};
use tessera_federation::machine::documents;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{self, DocumentPart, Scope, Subject};
use tessera_storage::engine::Batch;

use crate::catalogue::backlog::Coverage;
use crate::features::governance;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::submission::{CommandContext, Commands};
use crate::text::Message;
use crate::{Result, lock, message};

const DOCUMENT_TYPE: u8 = 17;
/// Every node rechecks its running transfers after a new document, so progress is published this often at most.
const PROGRESS_EVERY_MS: u64 = 60_000;
/// For this long, a site may still be listed after it has left the federation.
const CACHED_MS: u64 = 60_000;
/// Before protocol 4, a statement replaces the oldest of eight open proposals, and one may be made at the same time.
const PLACES_NEEDED: usize = 2;
const SITES_NAMED: usize = 3;

/// A site whose studies are not all registered.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IncompleteSite {
    pub site: SiteId,
    pub name: String,
    /// `None` if only studies without a date are missing, and in the future if new ones are.
    pub complete_from: Option<Day>,
    pub(crate) missing: Missing,
}

/// What the ledger lacks of a site, by cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Missing {
    pub backlog: Coverage,
    pub gaps: Coverage,
    /// A PACS has not been listed since this day.
    pub stale_since: Option<Day>,
}

impl Missing {
    pub const NOTHING: Self = Self { backlog: Coverage::All, gaps: Coverage::All, stale_since: None };

    /// `today` is in UTC, so the day after it may have begun at the site.
    fn coverage(self, today: Day) -> Coverage {
        self.stale_since.map_or(self.backlog.max(self.gaps), |_| Coverage::From(today.plus(2)))
    }
}

/// One line about any number of sites, of which the first lacks most.
pub fn notice(sites: &[IncompleteSite]) -> Option<Message> {
    let all = || sites.iter().map(|it| it.missing);
    let stale = all().filter_map(|it| it.stale_since).min().map(|day| {
        let names = names_of(sites, |it| it.stale_since.is_some());
        message!("studies since {day} may be missing, because the PACS is not being listed at {names}")
    });
    let names = names_of(sites, |it| it.backlog != Coverage::All);
    let backlog = match all().map(|it| it.backlog).max()? {
        Coverage::All => None,
        Coverage::Dated => Some(message!("studies without a date are still being registered at {names}")),
        Coverage::From(day) => Some(message!("studies from before {day} are still being registered at {names}")),
    };
    let names = names_of(sites, |it| it.gaps != Coverage::All);
    let gaps = match all().map(|it| it.gaps).max()? {
        Coverage::All => None,
        Coverage::Dated => Some(message!("the PACS may not list all studies without a date or time at {names}")),
        Coverage::From(day) => Some(message!("the PACS may not list all studies from before {day} at {names}")),
    };
    let mut parts = Vec::from_iter([stale, backlog, gaps].into_iter().flatten());
    if parts.len() > 1 { Some(Message::join(parts, "; ")) } else { parts.pop() }
}

fn names_of(sites: &[IncompleteSite], is_concerned: impl Fn(Missing) -> bool) -> Message {
    let sites = Vec::from_iter(sites.iter().filter(|it| is_concerned(it.missing)));
    let named = Message::join(sites.iter().take(SITES_NAMED).map(|it| Message::verbatim(&it.name)), ", ");
    match sites.len().saturating_sub(SITES_NAMED) {
        0 => named,
        more => message!("{named} and {more} other hospitals"),
    }
}

/// The document's text, in TOML. An empty date stands for the studies without one.
#[derive(Deserialize)]
struct Statement {
    complete: bool,
    from: Option<String>,
    gaps_before: Option<String>,
    stale_since: Option<String>,
}

fn text_of(missing: Missing) -> String {
    let line = |key: &str, coverage| match coverage {
        Coverage::All => String::new(),
        Coverage::Dated => format!("{key} = \"\"\n"),
        Coverage::From(day) => format!("{key} = \"{day}\"\n"),
    };
    let stale = missing.stale_since.map_or(Coverage::All, Coverage::From);
    let lines = [line("from", missing.backlog), line("gaps_before", missing.gaps), line("stale_since", stale)];
    format!("complete = {}\n{}", missing == Missing::NOTHING, lines.concat())
}

fn parse(text: &str) -> Option<Missing> {
    let it = toml::from_str::<Statement>(text).ok().filter(|it| !it.complete)?;
    let [backlog, gaps, stale] = [it.from, it.gaps_before, it.stale_since]
        .map(|date| date.map_or(Coverage::All, |date| Day::parse(&date).map_or(Coverage::Dated, Coverage::From)));
    Some(Missing { backlog, gaps, stale_since: stale.first_day() }).filter(|it| *it != Missing::NOTHING)
}

fn subject_of(site: &SiteId) -> Subject {
    Subject { document_type: DOCUMENT_TYPE, scope: Scope::Site(site.clone()) }
}

struct Published {
    missing: Missing,
    by: NodeId,
    site_name: String,
}

#[derive(Default)]
struct State {
    /// The sites whose statement is in the outbox.
    pending: BTreeSet<SiteId>,
    /// Monotonic.
    progress_due_ms: BTreeMap<SiteId, u64>,
    /// For a number of enacted documents and a period.
    cached: Option<((u64, u64), Vec<IncompleteSite>)>,
}

pub struct Completeness {
    commands: Arc<Commands>,
    ledger: Arc<Ledger>,
    runtime: Arc<dyn Runtime>,
    state: Mutex<State>,
}

impl Completeness {
    pub(crate) fn new(commands: Arc<Commands>, ledger: Arc<Ledger>, runtime: Arc<dyn Runtime>) -> Self {
        Self { commands, ledger, runtime, state: Mutex::default() }
    }

    /// The site that lacks most comes first. Call it before the lookup that it qualifies.
    pub fn incomplete_sites(&self) -> Result<Vec<IncompleteSite>> {
        let enacted = documents::enactments(self.ledger.state())?.map_or(0, |(count, _)| count);
        let basis = (enacted, self.runtime.monotonic().0 / CACHED_MS);
        if let Some((_, sites)) = lock(&self.state).cached.as_ref().filter(|(known, _)| *known == basis) {
            return Ok(sites.clone());
        }
        let (today, mut sites) = (Day::at(self.runtime.clocks().wall.0, 0), Vec::new());
        // The keys are those of `machine::documents`.
        for (key, _) in self.ledger.state().read_prefix(&[DOMAIN, b'H', DOCUMENT_TYPE], usize::MAX)? {
            let subject: Subject = own(&key[2..]);
            if let Scope::Site(site) = subject.scope
                && let Some(it) = self.published(&site)?
            {
                let complete_from = it.missing.coverage(today).first_day();
                sites.push(IncompleteSite { site, name: it.site_name, complete_from, missing: it.missing });
            }
        }
        sites.sort_by_key(|it| Reverse(it.complete_from));
        lock(&self.state).cached = Some((basis, sites.clone()));
        Ok(sites)
    }

    /// `None` unless an active node says that the site is incomplete.
    fn published(&self, site: &SiteId) -> Result<Option<Published>> {
        let (state, subject) = (self.ledger.state(), subject_of(site));
        let Some(document) = documents::version(state, &subject, documents::newest(state, &subject)?)? else {
            return Ok(None);
        };
        let text = document.text(state)?.unwrap_or_default();
        let Some(missing) = parse(&String::from_utf8_lossy(&text)) else { return Ok(None) };
        let node = kernel::node(state, &document.proposer)?.filter(kernel::NodeRecord::is_active);
        let declared = node.and_then(|it| it.into_sites().into_iter().find(|it| it.id == *site));
        Ok(declared.map(|it| Published { missing, by: document.proposer, site_name: it.legal_name }))
    }

    pub(crate) fn has_announced_backlog(&self, site: &SiteId) -> Result<bool> {
        Ok(self.published(site)?.is_some_and(|it| it.missing.backlog != Coverage::All))
    }

    /// Publishes a setback or the end at once. Progress counts once the complete period has grown by a quarter, or
    /// when the backlog `is_paused`. Returns whether the call must be repeated later.
    pub(crate) fn publish(&self, site: &SiteId, missing: Missing, today: Day, is_paused: bool) -> Result<bool> {
        let (subject, node, now_ms) = (subject_of(site), self.ledger.node(), self.runtime.monotonic().0);
        let mut state = lock(&self.state);
        let (before, by) = self.published(site)?.map_or((Missing::NOTHING, node), |it| (it.missing, it.by));
        let is_progress = (Coverage::Dated..before.backlog).contains(&missing.backlog)
            && before == Missing { backlog: before.backlog, ..missing };
        let is_worthwhile = match (before.backlog, missing.backlog) {
            // Two nodes may represent one site, and each knows only what it lacks itself.
            _ if by != node => missing.coverage(today) > before.coverage(today),
            (Coverage::From(old), Coverage::From(new)) if is_progress => {
                is_paused || old.since(new) >= today.since(old) / 4
            }
            _ => missing != before,
        };
        if !is_worthwhile || state.pending.contains(site) || self.ledger.omits_own_site(site)? {
            return Ok(false);
        }
        let is_early = is_progress && state.progress_due_ms.get(site) > Some(&now_ms);
        if is_early
            || !self.ledger.has_protocol_2()?
            || !governance::has_room(&self.commands, &self.ledger, &subject.scope, PLACES_NEEDED)?
        {
            return Ok(true);
        }
        let (replaces, text) = (documents::newest(self.ledger.state(), &subject)?, text_of(missing));
        let parts = DocumentPart::split(subject, replaces, text.as_bytes(), String::new(), self.runtime.random())?;
        let drafts = parts.iter().map(|it| CommandContext::None.draft(Lane::Bulk, v2::DOCUMENT, it.to_bytes(), None));
        self.commands.enqueue(drafts.collect(), Batch::new())?;
        state.pending.insert(site.clone());
        state.progress_due_ms.insert(site.clone(), now_ms + PROGRESS_EVERY_MS);
        Ok(false)
    }

    /// Takes the public part of a document's settled command, and returns whether it was a statement.
    pub(crate) fn on_settled(&self, public: &[u8]) -> bool {
        let subject = DocumentPart::from_bytes(public).map(|it| it.header.subject);
        let Ok(Subject { document_type: DOCUMENT_TYPE, scope: Scope::Site(site) }) = subject else { return false };
        lock(&self.state).pending.remove(&site);
        true
    }
}

//! Lists the end dates in the ledger and the site's store. What was renewed, replaced or ended is left out.

use std::collections::{BTreeMap, BTreeSet};

use tessera_clinical::Day;
use tessera_clinical::accreditation::Entry;
use tessera_clinical::consultation::roster::Certificate;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::v2::{Scope, Subject};

use super::Site;
use super::duties::listed;
use crate::expiry::{Expiry, Kind};
use crate::features::accounts::Token;
use crate::features::policy::PolicyDocument;
use crate::patient_keys::LookupAllowances;
use crate::{Caller, DAY_MS, Result, message};

fn end_of(day: Day, offset_hours: i8) -> UnixMillis {
    let hours = (i64::from(day.since(Day::at(0, 0))) + 1) * 24 - i64::from(offset_hours);
    UnixMillis((u64::try_from(hours).unwrap_or(0) * (DAY_MS / 24)).saturating_sub(1))
}

fn of_token(token: &Token) -> Expiry {
    let name = &token.name;
    let texts = [
        message!("the token {name}"),
        message!("without it, its program is refused"),
        message!("run `tessera token renew {name}`, or revoke it if it is no longer used"),
    ];
    Expiry::new(Kind::Token, token.id(), token.expires, texts).since(token.created).at(&token.site)
}

impl Site {
    /// Of the caller's sites.
    pub fn expiries(&self, caller: &Caller) -> Result<Vec<Expiry>> {
        let (tokens, mut all) = (self.users.tokens.list(caller)?, self.allowance_expiries()?);
        for site in self.base.config.site_ids().iter().filter(|site| caller.may_see(site.as_str())) {
            if self.base.ledger.is_retired(site)? || self.base.ledger.moved_away(site)?.is_some() {
                continue;
            }
            all.extend(tokens.iter().filter(|it| it.site == *site).map(of_token));
            all.extend(self.contract_expiries(site)?);
            all.extend(self.accreditation_expiries(site)?);
            all.extend(self.roster_expiries(site));
        }
        all.extend(self.research_expiries(caller)?);
        Ok(all)
    }

    fn contract_expiries(&self, site: &SiteId) -> Result<Vec<Expiry>> {
        let all = self.contracts.unrenewed(site)?.into_iter().map(|terms| {
            let (id, parties) = (terms.contract, terms.parties.iter().map(|it| self.base.ledger.site_name(it)));
            let parties = Vec::from_iter(parties).join(", ");
            let texts = [
                message!("the contract between {parties}"),
                message!(
                    "without it, the consultations, hosted reading, reviews, research and offline sharing under it stop"
                ),
                message!("have each party run `tessera contract renew {id}`, or end the contract"),
            ];
            Expiry::new(Kind::Contract, id.to_string(), terms.not_after, texts).since(terms.not_before).at(site)
        });
        Ok(all.collect())
    }

    /// A document that cannot be loaded has its own warning.
    fn local_end_of(&self, day: Day) -> UnixMillis {
        end_of(day, self.quality.standards.settings().map_or(0, |it| it.value.utc_offset_hours))
    }

    /// Past rows stay in the table for past examinations, so a version from after a row's end accepts that end.
    fn accreditation_expiries(&self, site: &SiteId) -> Result<Vec<Expiry>> {
        let standards = &self.quality.standards;
        let document = self.base.documents.in_force(&PolicyDocument::Accreditation.subject(site))?;
        let (Some(document), Ok(table), Ok(catalogue), Ok(today)) =
            (document, standards.accreditation(), standards.catalogue(), standards.today())
        else {
            return Ok(Vec::new());
        };
        let is_own = |it: &&Entry| it.site == "*" || it.site.eq_ignore_ascii_case(site.as_str());
        let (rows, mut ending) =
            (Vec::from_iter(table.value.entries().iter().filter(is_own)), BTreeMap::<Day, BTreeSet<&str>>::new());
        for row in &rows {
            let Some(last) = row.until.filter(|it| document.time <= self.local_end_of(*it)) else { continue };
            let item = catalogue.value.item(&row.items);
            let continues = |next: &&Entry| {
                next.until.is_none_or(|it| last < it)
                    && next.from.is_none_or(|it| it <= today.max(last.plus(1)))
                    && (next.items == "*"
                        || next.items.eq_ignore_ascii_case(&row.items)
                        || item.is_some_and(|it| it.has_modality(&next.items)))
            };
            if !rows.iter().any(continues) {
                ending.entry(last).or_default().insert(&row.items);
            }
        }
        let all = ending.into_iter().map(|(last, items)| {
            let items = listed(&items).unwrap_or_default();
            let texts = [
                message!("the accreditation of {site} ({items})"),
                message!("without it, new examinations are not recognised"),
                message!("have the core approve the new list (`tessera recognition import accreditation FILE`)"),
            ];
            Expiry::new(Kind::Accreditation, last.to_string(), self.local_end_of(last), texts).at(site)
        });
        Ok(all.collect())
    }

    fn roster_expiries(&self, site: &SiteId) -> Vec<Expiry> {
        let Ok(roster) = self.quality.standards.roster(site) else { return Vec::new() };
        let mut all = Vec::new();
        for expert in roster.value.experts().iter().filter(|it| it.capacity > 0) {
            for (column, held) in [("licence", expert.licence), ("CT", expert.ct), ("MR", expert.mr)] {
                let (Certificate::Until(last), user) = (held, &expert.user) else { continue };
                let texts = [
                    match column {
                        "licence" => message!("the licence of the expert {user}"),
                        _ => message!("the {column} certificate of the expert {user}"),
                    },
                    message!("without it, the expert gets no cases that need it"),
                    message!("enter the new date on the Experts page, or remove it from the roster"),
                ];
                all.push(
                    Expiry::new(Kind::Roster, format!("{user}/{column}"), self.local_end_of(last), texts).at(site),
                );
            }
        }
        all
    }

    /// A temporary allowance is meant to end, so it is listed only until then.
    fn allowance_expiries(&self) -> Result<Vec<Expiry>> {
        let subject = Subject { document_type: LookupAllowances::DOCUMENT_TYPE, scope: Scope::Federation };
        let Some(document) = self.base.documents.in_force(&subject)? else { return Ok(Vec::new()) };
        let (ledger, today) = (&self.base.ledger, Day::at(self.base.clock.now().0, 0));
        let (text, node) = (document.text(ledger.state())?.unwrap_or_default(), ledger.node_name(&ledger.node()));
        let rows = LookupAllowances::parse(&String::from_utf8_lossy(&text)).unwrap_or_default().allowance;
        let days = rows.iter().filter(|it| it.node == node).filter_map(|it| it.until);
        let all = days.filter(|last| today <= *last).map(|last| {
            let texts = [
                message!("this node's temporary lookup allowance"),
                message!("without it, the standard budget applies"),
                message!("if it is still needed, propose another with `tessera allowance`"),
            ];
            Expiry::new(Kind::Allowance, last.to_string(), end_of(last, 0), texts).since(document.time)
        });
        Ok(all.collect())
    }

    /// A project is meant to end too.
    fn research_expiries(&self, caller: &Caller) -> Result<Vec<Expiry>> {
        let (now, mut projects) = (self.base.clock.now(), self.exchange.research.all()?);
        projects.retain(|it| {
            !it.is_ended && !it.is_at_holder() && now < it.terms.expires && caller.may_see(it.site.as_str())
        });
        let all = projects.iter().map(|it| {
            let terms = &it.terms;
            let texts = [
                message!("the approval of the research project {}", terms.title),
                message!("without it, the project's copies are deleted"),
                message!("have its researchers apply for a new project in time, or end this one"),
            ];
            Expiry::new(Kind::Research, hex::encode(terms.id), terms.expires, texts).since(terms.created).at(&it.site)
        });
        Ok(all.collect())
    }
}

//! From which date each site's studies are all in the ledger.
//!
//! A site with a backlog says so in a governed document of its own, which earlier releases replicate and ignore. A
//! site without one publishes nothing. The command uses the bulk lane, so it follows the registrations that it covers.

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
/// Before protocol 4, a statement replaces the oldest of eight open proposals, and a new proposal can overtake it.
const PLACES_NEEDED: usize = 2;
const SITES_NAMED: usize = 3;

/// A site that is still registering its earlier studies.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IncompleteSite {
    pub site: SiteId,
    pub name: String,
    /// `None` if only studies without a date are missing.
    pub complete_from: Option<Day>,
}

/// One sentence about any number of sites, of which the first lacks most.
pub fn notice(sites: &[IncompleteSite]) -> Option<Message> {
    let from = sites.first()?.complete_from;
    let named = Message::join(sites.iter().take(SITES_NAMED).map(|it| Message::verbatim(&it.name)), ", ");
    let names = match sites.len().saturating_sub(SITES_NAMED) {
        0 => named,
        more => message!("{named} and {more} other hospitals"),
    };
    Some(match from {
        Some(day) => message!("studies from before {day} are still being registered at {names}"),
        None => message!("studies without a date are still being registered at {names}"),
    })
}

/// The document's text, in TOML.
#[derive(Deserialize)]
struct Statement {
    complete: bool,
    from: Option<String>,
}

fn text_of(coverage: Coverage) -> String {
    let from = coverage.first_day().map(|day| format!("from = \"{day}\"\n")).unwrap_or_default();
    format!("complete = {}\n{from}", coverage == Coverage::All)
}

fn subject_of(site: &SiteId) -> Subject {
    Subject { document_type: DOCUMENT_TYPE, scope: Scope::Site(site.clone()) }
}

struct Published {
    coverage: Coverage,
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
        let mut sites = Vec::new();
        // The keys are those of `machine::documents`.
        for (key, _) in self.ledger.state().read_prefix(&[DOMAIN, b'H', DOCUMENT_TYPE], usize::MAX)? {
            let subject: Subject = own(&key[2..]);
            if let Scope::Site(site) = subject.scope
                && let Some(it) = self.published(&site)?
            {
                sites.push(IncompleteSite { site, name: it.site_name, complete_from: it.coverage.first_day() });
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
        let Ok(Statement { complete: false, from }) = toml::from_str::<Statement>(&String::from_utf8_lossy(&text))
        else {
            return Ok(None);
        };
        let coverage = from.as_deref().and_then(Day::parse).map_or(Coverage::Dated, Coverage::From);
        let node = kernel::node(state, &document.proposer)?.filter(kernel::NodeRecord::is_active);
        let declared = node.and_then(|it| it.into_sites().into_iter().find(|it| it.id == *site));
        Ok(declared.map(|it| Published { coverage, by: document.proposer, site_name: it.legal_name }))
    }

    pub(crate) fn is_published(&self, site: &SiteId) -> Result<bool> {
        Ok(self.published(site)?.is_some())
    }

    /// Publishes a setback or the end at once. Progress counts once the complete period has grown by a quarter, or
    /// when the backlog `is_paused`. Returns whether the call must be repeated later.
    pub(crate) fn publish(&self, site: &SiteId, coverage: Coverage, today: Day, is_paused: bool) -> Result<bool> {
        let (subject, node, now_ms) = (subject_of(site), self.ledger.node(), self.runtime.monotonic().0);
        let mut state = lock(&self.state);
        let (before, by) = self.published(site)?.map_or((Coverage::All, node), |it| (it.coverage, it.by));
        let is_worthwhile = match (before, coverage) {
            _ if coverage >= before => coverage > before,
            // Two nodes may represent one site, and each knows only its own backlog.
            _ if by != node => false,
            (Coverage::From(old), Coverage::From(new)) => is_paused || old.since(new) >= today.since(old) / 4,
            _ => true,
        };
        if !is_worthwhile || state.pending.contains(site) || self.ledger.omits_own_site(site)? {
            return Ok(false);
        }
        let is_early =
            coverage != Coverage::All && coverage < before && state.progress_due_ms.get(site) > Some(&now_ms);
        if is_early
            || !self.ledger.has_protocol_2()?
            || !documents::has_room(self.ledger.state(), &node, &subject.scope, PLACES_NEEDED)?
        {
            return Ok(true);
        }
        let (replaces, text) = (documents::newest(self.ledger.state(), &subject)?, text_of(coverage));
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

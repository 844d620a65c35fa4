//! Tells when the ledger gets a study or an assessment that a lookup lacked.
//!
//! The tags of a patient's next records follow from the patient's keys. New entries are compared with those, so other
//! patients' studies cause no lookup.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use futures::future;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::v1::CommandBody;
use tessera_consensus::{LedgerIndex, LedgerSize, SiteId};
use tessera_federation::blind::{Chain, IdentifierKey};
use tessera_federation::machine::recognition::newest_assessment;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, StudyPublic, Tag};
use tessera_federation::wire::v2::{self, AssessmentPublic};
use tessera_federation::{history, machine};

use super::{Gap, Person};
use crate::features::completeness::IncompleteSite;
use crate::ledger::Ledger;
use crate::patient_keys::{last_year_in, present_year_in};
use crate::ports::Runtime;
use crate::retry::{ROUND_PAUSE, Trigger, retry_on_error};
use crate::{Result, lock};

/// The tags under which more may arrive for a patient. The order of fields is part of the disk format.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Awaited {
    /// The size of the ledger before the lookup.
    since: u64,
    pub tags: BTreeSet<Tag>,
    /// The newest year whose keys gave tags. A later year's tags take another lookup.
    year: Option<u16>,
}

impl Awaited {
    /// Call it before the lookup, so that nothing arrives unnoticed in between.
    pub fn from_now(ledger: &Ledger) -> Self {
        Self { since: ledger.replica().size().0, ..Self::default() }
    }

    /// Awaits the person's studies in these backlogs, and the first assessments of other sites' studies.
    pub fn add(&mut self, ledger: &Ledger, person: &Person, own: &SiteId, backlogs: &[IncompleteSite]) -> Result<()> {
        let found = &person.found;
        for study in found.current().into_iter().filter(|it| it.details.site != *own && it.details.shown.is_some()) {
            if !self.was_seen(newest_assessment(ledger.state(), &study.place.tag)?.map(|it| it.1)) {
                self.tags.insert(study.place.tag);
            }
        }
        // Any other site announces itself in the presence chain.
        let is_present = |site: &&SiteId| {
            found.studies.iter().any(|it| it.details.site == **site)
                || found.links.iter().any(|it| it.details.site == **site)
                || found.consents.iter().any(|it| it.details.author == **site)
                || !person.gaps.is_empty()
        };
        let year = person.keys.iter().map(IdentifierKey::year).max().filter(|_| !backlogs.is_empty());
        self.year = year;
        let present = present_year_in(ledger)?;
        // Around New Year, writers may still use the key before the newest.
        for key in person.keys.iter().filter(|key| year.is_some_and(|newest| key.year() + 1 >= newest.min(present))) {
            self.add_next(ledger, key, Chain::Presence)?;
            for site in backlogs.iter().map(|it| &it.site).filter(is_present) {
                for kind in [v1::STUDY, v1::LINK] {
                    self.add_next(ledger, key, Chain::Site { site, kind })?;
                }
            }
        }
        Ok(())
    }

    /// Awaits the end of the person's links, any site's next link, and the next study of the `holders`.
    pub fn add_corrections(&mut self, ledger: &Ledger, person: &Person, holders: &BTreeSet<&SiteId>) -> Result<()> {
        let (found, newest) = (&person.found, person.keys.iter().map(IdentifierKey::year).max());
        self.tags.extend(found.links.iter().filter(|it| it.ended.is_none()).map(|it| it.place.tag));
        let mut sites = BTreeSet::from_iter(found.studies.iter().map(|it| &it.details.site));
        sites.extend(found.links.iter().map(|it| &it.details.site));
        sites.extend(found.consents.iter().map(|it| &it.details.author));
        let in_use = newest.min(Some(present_year_in(ledger)?));
        for key in person.keys.iter().filter(|key| Some(key.year()) >= in_use) {
            self.add_next(ledger, key, Chain::Presence)?;
            let chains = sites.iter().map(|it| (*it, v1::LINK)).chain(holders.iter().map(|it| (*it, v1::STUDY)));
            for (site, kind) in chains {
                self.add_next(ledger, key, Chain::Site { site, kind })?;
            }
        }
        Ok(())
    }

    /// Awaits any site's next study, link or consent, and any change of the present studies and links.
    pub fn add_everything(&mut self, ledger: &Ledger, person: &Person) -> Result<()> {
        let found = &person.found;
        self.tags.extend(found.current().into_iter().map(|it| it.place.tag));
        self.tags.extend(found.links.iter().filter(|it| it.ended.is_none()).map(|it| it.place.tag));
        let mut sites = BTreeSet::from_iter(found.studies.iter().map(|it| &it.details.site));
        sites.extend(found.links.iter().map(|it| &it.details.site));
        sites.extend(found.consents.iter().map(|it| &it.details.author));
        sites.extend(
            person.gaps.iter().filter_map(|gap| if let Gap::Record(it) = gap { it.site.as_ref() } else { None }),
        );
        self.year = person.keys.iter().map(IdentifierKey::year).max();
        let in_use = self.year.min(Some(present_year_in(ledger)?));
        for key in person.keys.iter().filter(|key| Some(key.year() + 1) >= in_use) {
            self.add_next(ledger, key, Chain::Presence)?;
            for &site in &sites {
                for kind in [v1::STUDY, v1::LINK, v1::CONSENT] {
                    self.add_next(ledger, key, Chain::Site { site, kind })?;
                }
            }
        }
        Ok(())
    }

    /// The newest year whose keys gave tags.
    pub const fn year(&self) -> Option<u16> {
        self.year
    }

    pub fn has_present_year(&self, ledger: &Ledger) -> Result<bool> {
        Ok(self.year >= Some(present_year_in(ledger)?))
    }

    /// [`Self::has_changed`], or a study was assessed since the lookup.
    pub fn has_news(&self, ledger: &Ledger) -> Result<bool> {
        for tag in &self.tags {
            if newest_assessment(ledger.state(), tag)?.is_some_and(|(_, index)| index.0 >= self.since) {
                return Ok(true);
            }
        }
        self.has_changed(ledger)
    }

    /// Whether a tag was taken, ended or withdrawn since the lookup, or the ledger has become shorter.
    pub fn has_changed(&self, ledger: &Ledger) -> Result<bool> {
        for tag in &self.tags {
            let record = machine::tag(ledger.state(), tag)?.map(|it| it.withdrawn.max(it.ended).unwrap_or(it.index));
            if record.max(machine::presence(ledger.state(), tag)?).is_some_and(|it| it.0 >= self.since) {
                return Ok(true);
            }
        }
        Ok(self.since > ledger.replica().size().0)
    }

    fn was_seen(&self, entry: Option<LedgerIndex>) -> bool {
        entry.is_some_and(|it| it.0 < self.since)
    }

    /// A writer takes the first free tag of a chain.
    fn add_next(&mut self, ledger: &Ledger, key: &IdentifierKey, chain: Chain<'_>) -> Result<()> {
        for tag in (0..history::CHAIN_MAX).map(|counter| key.tag(chain, counter)) {
            let entry = match chain {
                Chain::Presence => machine::presence(ledger.state(), &tag)?,
                Chain::Site { .. } => machine::tag(ledger.state(), &tag)?.map(|it| it.index),
            };
            if !self.was_seen(entry) {
                self.tags.insert(tag);
                break;
            }
        }
        Ok(())
    }

    pub fn join(mut self, other: Self) -> Self {
        self.tags.extend(other.tags);
        Self { since: self.since.min(other.since), year: self.year.into_iter().chain(other.year).min(), ..self }
    }

    fn lacks_year(&self, year: u16) -> bool {
        self.year.is_some_and(|it| it < year)
    }

    fn has_arrived(&self, ledger: &Ledger) -> Result<bool> {
        let state = ledger.state();
        for tag in &self.tags {
            let record = machine::tag(state, tag)?.map(|it| it.ended.unwrap_or(it.index));
            let entries = [record, machine::presence(state, tag)?, newest_assessment(state, tag)?.map(|it| it.1)];
            if entries.iter().flatten().any(|it| it.0 >= self.since) {
                return Ok(true);
            }
        }
        Ok(self.lacks_year(newest_key_year(ledger)?))
    }
}

/// The newest year for which a lookup gets keys. The first protected year may have none yet.
fn newest_key_year(ledger: &Ledger) -> Result<u16> {
    let (state, year) = (ledger.state(), last_year_in(ledger)?);
    let is_first = machine::index_keys::protected_from(state)? == Some(year);
    Ok(year - u16::from(is_first && machine::index_keys::sharing(state, year)?.is_none()))
}

/// The tags that an entry takes, supersedes or assesses.
fn tags_named(body: &CommandBody) -> Vec<Tag> {
    let mut tags = history::places(body.kind, &body.public);
    tags.extend(match body.kind {
        v1::STUDY => StudyPublic::from_bytes(&body.public).ok().and_then(|it| it.supersedes),
        v2::ASSESSMENT => AssessmentPublic::from_bytes(&body.public).ok().map(|it| it.of),
        _ => None,
    });
    tags
}

/// The ID of an order or a case.
type Waiter = [u8; 16];

#[derive(Default)]
struct State {
    /// The number of entries that were compared.
    read: u64,
    /// The ledger's year at that time.
    year: u16,
    waiting: BTreeMap<Waiter, Awaited>,
    by_tag: BTreeSet<(Tag, Waiter)>,
    due: BTreeSet<Waiter>,
}

impl State {
    fn remove(&mut self, waiter: Waiter) {
        for tag in self.waiting.remove(&waiter).unwrap_or_default().tags {
            self.by_tag.remove(&(tag, waiter));
        }
    }

    fn wake(&mut self, waiter: Waiter) {
        self.remove(waiter);
        self.due.insert(waiter);
    }

    fn set_year(&mut self, year: u16) {
        if std::mem::replace(&mut self.year, year) != year {
            let outdated = Vec::from_iter(self.waiting.iter().filter(|it| it.1.lacks_year(year)).map(|it| *it.0));
            outdated.into_iter().for_each(|waiter| self.wake(waiter));
        }
    }
}

/// One worker's waiters. Each becomes due once, and must then be watched again.
pub(crate) struct Arrivals {
    ledger: Arc<Ledger>,
    state: Mutex<State>,
    added: Trigger,
}

impl Arrivals {
    pub fn new(ledger: &Arc<Ledger>) -> Arc<Self> {
        Arc::new(Self { ledger: ledger.clone(), state: Mutex::default(), added: Trigger::default() })
    }

    /// Replaces what a waiter awaits.
    pub fn watch(&self, waiter: Waiter, awaited: Awaited) -> Result<()> {
        let mut state = lock(&self.state);
        state.remove(waiter);
        if awaited.tags.is_empty() {
            return Ok(());
        }
        if state.waiting.is_empty() {
            state.read = self.ledger.replica().size().0;
        }
        if awaited.has_arrived(&self.ledger)? {
            state.wake(waiter);
        } else {
            state.by_tag.extend(awaited.tags.iter().map(|tag| (*tag, waiter)));
            state.waiting.insert(waiter, awaited);
        }
        self.added.fire();
        Ok(())
    }

    pub fn forget(&self, waiter: Waiter) {
        lock(&self.state).remove(waiter);
    }

    pub fn take_due(&self) -> BTreeSet<Waiter> {
        std::mem::take(&mut lock(&self.state).due)
    }

    /// Waits until a waiter is due. Without waiters, it reads nothing.
    pub async fn any_due(self: &Arc<Self>, runtime: &dyn Runtime) -> Result<()> {
        loop {
            let (grew, this) = (self.ledger.on_growth(), self.clone());
            let is_idle = lock(&self.state).waiting.is_empty();
            if !is_idle {
                retry_on_error(runtime.offload(move || this.read_entries()).await, "a check")?;
            }
            if !lock(&self.state).due.is_empty() {
                return Ok(());
            }
            if is_idle {
                self.added.fired().await;
            } else {
                runtime.pace(ROUND_PAUSE).await;
                future::select(grew, Box::pin(self.added.fired())).await;
            }
        }
    }

    /// It may block, and holds the lock for one page at a time.
    fn read_entries(&self) -> Result<()> {
        let replica = self.ledger.replica();
        loop {
            let mut state = lock(&self.state);
            let (from, until, mut due) = (LedgerSize(state.read), replica.size(), Vec::new());
            if from == until {
                state.set_year(newest_key_year(&self.ledger)?);
                return Ok(());
            }
            // A recovery of the core has shortened the ledger, or unread entries were pruned.
            if from > until || from < replica.kept().entries {
                for (waiter, awaited) in &state.waiting {
                    due.extend((awaited.since > until.0 || awaited.has_arrived(&self.ledger)?).then_some(*waiter));
                }
                state.read = until.0;
            } else {
                let leaves = replica.leaves_here(from, until)?;
                for tag in leaves.iter().flat_map(|(_, leaf)| tags_named(&leaf.command.body)) {
                    due.extend(state.by_tag.range((tag, [0; 16])..=(tag, [u8::MAX; 16])).map(|it| it.1));
                }
                state.read = leaves.last().map_or(until.0, |(last, _)| last.0 + 1);
            }
            due.into_iter().for_each(|waiter| state.wake(waiter));
        }
    }
}

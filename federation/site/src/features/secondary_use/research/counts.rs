//! Rounded counts of each hospital's studies. A holder answers from a tally, which it renews in the background when asked.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future;
use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::Format;
use tessera_policy::ConsentDecision;

use super::criteria::Profile;
use super::wire::{Answer, Question, RESEARCH};
use super::{Criteria, Research, ResearchError};
use crate::catalogue::{self, StudyRecord};
use crate::features::audit::{Action, Concerning};
use crate::features::consent::note_consent;
use crate::features::messages::Unanswered;
use crate::features::patients::Particulars;
use crate::features::sensitivity::Class;
use crate::retry::retry_on_error;
use crate::store::tables;
use crate::{Caller, DAY_MS, Result, SiteError, lock};

tables! {
    /// Site: its studies, counted by what research criteria can ask.
    RESEARCH_TALLIES: Table<str, Tally> {
        number: Prefix::ResearchTallies, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("the next count replaces it"),
    }
    /// Holder and asking site: the day, and its number of counts.
    COUNTS_ASKED: Table<(SiteId, SiteId), (u64, u32)> {
        number: 595, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Node, restore: Awaited,
        correction: Impersonal, deletion: Never("the next day's replaces it"),
    }
}

/// Counts are rounded down to a multiple of this.
const STEP: u64 = 10;
/// A count of fewer patients' studies is suppressed.
const PATIENTS_MIN: usize = 10;
/// What one site may ask one holder in a day.
const COUNTS_MAX: u32 = 200;
const ANSWER_WAIT: Duration = Duration::from_secs(5);
const TALLY_WAIT: Duration = Duration::from_secs(1);
/// A tally stands this long for each of its studies, from a minute to a day.
const VALID_MS_PER_STUDY: u64 = 100;
/// An older tally may include too many patients who have opted out since.
const SHOWN_MS_MAX: u64 = 2 * DAY_MS;
const PAGE: usize = 256;

/// One hospital's answer. It is postcard: append variants only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Count {
    /// 0 stands for fewer than 10 patients.
    AtLeast {
        studies: u64,
        as_of: UnixMillis,
        /// The tally left out studies whose consents could not be read.
        is_partial: bool,
    },
    /// It has no recent tally, and is making one.
    Counting,
    NoContract,
    LimitReached,
    Unreachable,
    OldRelease,
}

/// The number of a site's studies for each combination of what criteria can ask.
#[derive(Default, Serialize, Deserialize)]
pub struct Tally {
    made: UnixMillis,
    /// With the short hashes of up to `PATIENTS_MIN` of their patients.
    studies: BTreeMap<Profile, (u64, Vec<u16>)>,
    is_partial: bool,
}

impl Tally {
    /// For the benchmark. Not inlined, so that the decoder is optimised like the store's in every profile.
    #[inline(never)]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        tessera_consensus::wire::decode("tally", bytes, bytes.len()).ok()
    }

    /// Counts a study by its images alone.
    pub fn add(&mut self, study: &StudyRecord, patient: u16) {
        self.add_profile(Profile::of(study, &Particulars::in_images(&study.description)), patient);
    }

    fn add_profile(&mut self, profile: Profile, patient: u16) {
        let (count, patients) = self.studies.entry(profile).or_default();
        *count += 1;
        if patients.len() < PATIENTS_MIN && !patients.contains(&patient) {
            patients.push(patient);
        }
    }

    pub fn rounded_count(&self, criteria: &Criteria) -> u64 {
        let (mut studies, mut patients) = (0_u64, BTreeSet::<u16>::new());
        for (_, (count, some)) in self.studies.iter().filter(|(it, _)| criteria.matches(it)) {
            studies += count;
            if patients.len() < PATIENTS_MIN {
                patients.extend(some);
            }
        }
        if patients.len() < PATIENTS_MIN { 0 } else { studies / STEP * STEP }
    }
}

impl Research {
    /// Asks all hospitals at once.
    pub async fn count(&self, caller: &Caller, criteria: Criteria) -> Result<Vec<(SiteId, Count)>> {
        if let Some(field) = criteria.invalid_field() {
            return Err(ResearchError::Invalid(field).into());
        }
        let detail = "counted studies for research".into();
        self.holder.audit.record_access(caller, Action::Research, Concerning::Nobody, detail).await?;
        let mut asked = Vec::new();
        for hospital in self.holder.ledger.hospitals()? {
            asked.push(self.ask_count(&caller.site, hospital.id, &criteria));
        }
        future::try_join_all(asked).await
    }

    async fn ask_count(&self, own: &SiteId, holder: SiteId, criteria: &Criteria) -> Result<(SiteId, Count)> {
        if holder == *own {
            return Ok((holder, self.count_here(own, own, criteria).await?));
        }
        if !self.has_contract(&holder, own)? {
            return Ok((holder, Count::NoContract));
        }
        let (runtime, lane) = (&self.holder.runtime, (own.clone(), holder.clone(), RESEARCH));
        let question = Question::Count(criteria.clone()).to_bytes();
        // A node with many sites answers only some of them at once.
        let ask = async {
            loop {
                match self.copies.messages.ask::<Answer>(lane.clone(), question.clone()).await {
                    Ok(Answer::Count(count)) => return count,
                    Err(Unanswered::OldRelease) => return Count::OldRelease,
                    _ => runtime.sleep(crate::retry::ROUND_PAUSE).await,
                }
            }
        };
        let count = runtime.timeout(ANSWER_WAIT, ask).await;
        Ok((holder, count.unwrap_or(Count::Unreachable)))
    }

    fn tally_of(&self, site: &SiteId) -> Result<Option<Tally>> {
        RESEARCH_TALLIES.get(&self.holder.store, site.as_str())
    }

    fn is_recent(&self, tally: &Tally) -> Result<bool> {
        let valid_ms = catalogue::totals(self.holder.catalogue.view())?.studies.saturating_mul(VALID_MS_PER_STUDY);
        Ok(self.holder.clock.now().0.abs_diff(tally.made.0) < valid_ms.clamp(60_000, DAY_MS))
    }

    pub(crate) fn admits_count(&self, own: &SiteId, asker: &SiteId) -> Result<bool> {
        let (_updating, today) = (lock(&self.updating), self.holder.clock.now().0 / DAY_MS);
        let (store, key) = (&self.holder.store, (own.clone(), asker.clone()));
        // The lost database may have answered all of today's while its copy was unreachable.
        if store.restored().is_some_and(|it| it.at.0 / DAY_MS == today) {
            return Ok(false);
        }
        let asked = COUNTS_ASKED.get(store, &key)?.filter(|it| it.0 == today).map_or(0, |it| it.1);
        if asked < COUNTS_MAX {
            COUNTS_ASKED.write(store, &key, &(today, asked + 1))?;
        }
        Ok(asked < COUNTS_MAX)
    }

    pub(super) async fn count_here(&self, own: &SiteId, asker: &SiteId, criteria: &Criteria) -> Result<Count> {
        if !self.has_contract(own, asker)? {
            return Ok(Count::NoContract);
        }
        if !self.holder.store.acknowledge(async { self.admits_count(own, asker) }).await.0? {
            return Ok(Count::LimitReached);
        }
        let (tallied, mut tally) = (self.tallied.listen(), self.tally_of(own)?);
        if !tally.as_ref().map_or(Ok(false), |it| self.is_recent(it))? {
            self.to_tally.fire();
            self.holder.runtime.timeout(TALLY_WAIT, tallied).await;
            tally = self.tally_of(own)?;
        }
        let (now, is_restoring) = (self.holder.clock.now(), self.holder.store.may_lack_restrictions());
        let tally = tally.filter(|it| now.0.abs_diff(it.made.0) < SHOWN_MS_MAX && !is_restoring);
        Ok(tally.map_or(Count::Counting, |it| Count::AtLeast {
            studies: it.rounded_count(criteria),
            as_of: it.made,
            is_partial: it.is_partial,
        }))
    }

    /// A tally also finds the research consents that were not noted when they were recorded.
    pub(super) fn tally_daily(&self, site: &SiteId) -> Result<()> {
        if self.tally_of(site)?.is_none_or(|it| self.holder.clock.now().0.abs_diff(it.made.0) >= DAY_MS) {
            self.to_tally.fire();
        }
        Ok(())
    }

    pub(super) async fn run_tallies(&self) -> Result<()> {
        loop {
            self.to_tally.fired().await;
            retry_on_error(self.tally().await, "a tally")?;
        }
    }

    pub(super) fn profile(&self, study: &StudyRecord) -> Result<Profile> {
        Ok(Profile::of(study, &self.holder.authoriser.identities.particulars(study)?))
    }

    /// The same for all of a person's IDs, and too short to identify anybody. A collision can only suppress a count.
    fn patient_hash(&self, study: &StudyRecord) -> Result<u16> {
        let identities = &self.holder.authoriser.identities;
        let all = identities.joined_by_rows(identities.resolve(study)?.local)?;
        let hash: [u8; 32] = blake3::hash(&all.first().map(|it| it.canonical_bytes()).unwrap_or_default()).into();
        Ok(u16::from_le_bytes([hash[0], hash[1]]))
    }

    /// Notes a study's research consents, and returns whether it is counted.
    async fn survey(&self, study: &StudyRecord, may_ask_core: bool) -> Result<bool> {
        let authoriser = &self.holder.authoriser;
        if authoriser.registrations.is_retracted(&study.description.study)? {
            return Ok(false);
        }
        let all = authoriser.research_terms(study, may_ask_core).await?;
        for terms in &all {
            note_consent(&self.holder.store, &authoriser.identities.resolve(study)?.local, terms)?;
        }
        Ok(all.iter().all(|it| it.decision() != ConsentDecision::Deny)
            && authoriser.classifier.classify(study)?.class == Class::default())
    }

    /// Reads the whole catalogue. A study whose consents cannot be read is left out, because they may hold an opt-out.
    pub(crate) async fn tally(&self) -> Result<()> {
        if self.holder.store.may_lack_restrictions() {
            return Ok(());
        }
        let (authoriser, made, mut may_ask_core) = (&self.holder.authoriser, self.holder.clock.now(), true);
        let (mut tallies, mut after) = (BTreeMap::<String, Tally>::new(), String::new());
        for site in authoriser.config.site_ids() {
            if !self.tally_of(&site)?.map_or(Ok(false), |it| self.is_recent(&it))? {
                tallies.insert(site.as_str().to_owned(), Tally { made, ..Tally::default() });
            }
        }
        while !tallies.is_empty() {
            let page = catalogue::studies_after(self.holder.catalogue.view(), &after, PAGE)?;
            let Some(last) = page.last() else { break };
            after.clone_from(&last.description.study);
            for study in &page {
                // Lets other tasks run.
                self.holder.runtime.offload(|| ()).await;
                let is_held = study.fetched_from.is_none() && (study.objects > 0 || study.is_declared());
                let Some(tally) = tallies.get_mut(&study.site).filter(|_| is_held) else { continue };
                let surveyed = self.survey(study, may_ask_core).await;
                tally.is_partial |= surveyed.is_err();
                match surveyed {
                    Ok(true) => tally.add_profile(self.profile(study)?, self.patient_hash(study)?),
                    Err(SiteError::Keys(_)) => may_ask_core = false,
                    other => _ = retry_on_error(other.map(drop), "a study")?,
                }
            }
        }
        for (site, tally) in tallies {
            RESEARCH_TALLIES.write(&self.holder.store, &site, &tally)?;
            self.decided.notify(usize::MAX);
        }
        self.tallied.notify(usize::MAX);
        Ok(())
    }
}

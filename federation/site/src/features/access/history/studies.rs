//! A patient's studies at all sites. An answer never claims that there is no history: it says what was found under an
//! identifier, as of when, and what could not be found out.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_clinical::recognition::Assessed;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::RecordId;
use tessera_federation::history::{Cause, FoundStudy};
use tessera_federation::wire::v1::StudyShown;
use tessera_policy::{Identifier, PersonName, VisibilityClass};

use super::concealed::{is_cut_off, lacks_keys};
use super::filed::Filed;
use super::recognitions::{Recognitions, RecordedDecision};
use crate::catalogue::copies::{self, CopyId, CopyRecord, Shown};
use crate::catalogue::{self, Catalogue, Description, StudyRecord};
use crate::clock::Clock;
use crate::features::classification::{Class, Classifier};
use crate::features::completeness::Completeness;
use crate::features::disclosure::{IncompleteCopy, WorkingCopies};
use crate::features::encounter_book::{Encounter, EncounterBook};
use crate::features::patients::{Hint, Identities, PatientInput};
use crate::features::persons::{Gap, Person, Persons};
use crate::features::policy::Policy;
use crate::features::registration::Registrations;
use crate::features::visibility::{Audience, Extent, SiteView};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::{Caller, Result, SiteConfig};

/// Different spellings of names that are compared.
const NAMES_MAX: usize = 32;

#[derive(Debug)]
pub struct PatientHistory {
    pub patient: Identifier,
    /// The number of ledger entries that the answer rests on.
    pub ledger_size: u64,
    /// The time of the newest certificate.
    pub as_of: Option<UnixMillis>,
    pub freshness_ms: Option<u64>,
    pub studies: Vec<HistoryEntry>,
    pub gaps: Vec<Gap>,
    /// The local images name persons who can hardly be the same.
    pub names_disagree: bool,
    /// What may have been meant, if no study was found.
    pub hints: Vec<Hint>,
    /// The federation lets an encounter open ordinary studies, at least within one of the caller's groups.
    pub has_encounter_access: bool,
    /// The caller's own.
    pub encounter: Option<Encounter>,
    /// Recognition decisions at all sites, newest first.
    pub decisions: Vec<RecordedDecision>,
}

impl PatientHistory {
    /// Whether the ledger could not be searched under one of the patient's identifiers.
    pub fn lacks_keys(&self) -> bool {
        lacks_keys(&self.gaps)
    }

    /// Whether the federation is out of reach, so that this archive stood in for the ledger.
    pub fn is_partial(&self) -> bool {
        let has_unregistered = self.gaps.iter().any(|gap| matches!(gap, Gap::Unregistered { .. }));
        self.lacks_keys() || (has_unregistered && is_cut_off(self.freshness_ms))
    }
}

/// One site's record of a study, in its newest revision.
#[derive(Debug)]
pub struct HistoryEntry {
    pub site: SiteId,
    pub record: RecordId,
    pub revision: u32,
    pub is_certified: bool,
    /// This node holds the study.
    pub is_own: bool,
    /// `None` if the holder does not show what the study is.
    pub study: Option<StudyShown>,
    pub assessed: Option<Assessed>,
    /// The marks are known only for this node's own studies.
    pub class: Class,
    /// Set if the record is not under the identifier that was given.
    pub reached_by: Option<LinkPath>,
    /// A working copy is here and may be shown.
    pub has_copy: bool,
    /// One that may be viewed, although it is not complete.
    pub incomplete_copy: Option<IncompleteCopy>,
    /// Another patient's study with the same UID is here, so this one cannot be opened by its UID.
    pub collides: bool,
    /// What the images say, if they are here. The ledger holds no names.
    pub description: Option<Description>,
}

#[derive(Debug)]
pub struct LinkPath {
    /// The identifier that the record is under.
    pub under: Identifier,
    /// The sites whose links lead there. Any site can write a link, also by mistake.
    pub sites: Vec<SiteId>,
}

pub struct History {
    pub(crate) completeness: Arc<Completeness>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) persons: Arc<Persons>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) encounters: Arc<EncounterBook>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) copies: Arc<WorkingCopies>,
    pub(crate) prompts: Arc<dyn Recognitions>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl History {
    /// The history of a patient, given by an identifier as it was typed.
    pub async fn of(self: &Arc<Self>, caller: &Caller, patient: &str) -> Result<PatientHistory> {
        Ok(self.stamped(caller, patient).await?.0)
    }

    /// The same, with the stamp for [`Self::changes_since`].
    pub async fn stamped(self: &Arc<Self>, caller: &Caller, patient: &str) -> Result<(PatientHistory, String)> {
        let patient = self.input.parse(patient)?;
        let person = self.persons.look_up_for_history(caller, &patient).await?;
        self.prompts.restore(&person.found.studies).await?;
        let (this, caller) = (self.clone(), caller.clone());
        let assemble = move || -> Result<(PatientHistory, String)> {
            let filed = this.filed(&caller, &person)?;
            let history = this.assemble(&caller, patient, &person, &filed)?;
            let stamp = this.stamp(&caller, &person, &filed, &history.studies)?;
            Ok((history, stamp))
        };
        self.runtime.offload(assemble).await
    }

    fn assemble(&self, caller: &Caller, patient: Identifier, person: &Person, filed: &Filed) -> Result<PatientHistory> {
        let unregistered = self.unregistered_copies(person)?;
        let view = self.copies.validity.consents.view_from(&caller.site, person, self.clock.now())?;
        let mut studies = Vec::new();
        for study in person.found.current() {
            if !self.is_disowned(person, study)? {
                studies.extend(self.entry(caller, &view, person, study)?);
            }
        }
        let own = self.identities.studies_in_history(&person.identifiers)?;
        self.add_concealed(caller, &own, &unregistered, &mut studies)?;
        let awaited = self.unregistered(filed, &studies);
        self.add_unindexed(caller, person, &own, &mut studies)?;
        // With nothing searched and nothing to list, an answer would read as "no history".
        if let Some(Gap::Identifier { error, .. }) =
            person.gaps.first().filter(|_| person.keys.is_empty() && studies.is_empty())
        {
            return Err(error.clone());
        }
        for entry in &mut studies {
            self.add_local_images(caller, entry, person, &unregistered)?;
        }
        // An erasure may have hidden a study, so a clinician is not told of it.
        let is_told = |gap: &&Gap| !caller.is_confined || !matches!(gap, Gap::Record(it) if it.cause == Cause::Erased);
        let names = studies.iter().filter_map(|entry| Some(entry.description.as_ref()?.patient_name.as_str()));
        // A decision names its study and the examination.
        let mut described = person.found.studies.clone();
        described.retain(|study| view.extent(Audience::Enquirer, &study.details) == Extent::Described);
        let omitted = self.prompts.omitted(&described)?;
        Ok(PatientHistory {
            ledger_size: self.ledger.replica().size().0,
            as_of: self.ledger.certified_at(),
            freshness_ms: self.clock.freshness_ms(),
            gaps: person.gaps.iter().filter(is_told).cloned().chain(awaited).chain(omitted).collect(),
            names_disagree: names_disagree(names),
            // Hints name the patient IDs of any of the node's sites.
            hints: if studies.is_empty() {
                let is_told = |it: &Hint| *it == Hint::Placeholder || !self.config.hides_sites_from(caller);
                self.input.hints(&patient)?.into_iter().filter(is_told).collect()
            } else {
                Vec::new()
            },
            has_encounter_access: self
                .policy
                .in_force(&caller.site)
                .is_ok_and(|it| it.has_encounter_access([&caller.site; 2])),
            encounter: self.encounters.find(caller, &self.input.aliases(&patient)?),
            decisions: self.decisions(caller, person, &described)?,
            patient,
            studies,
        })
    }

    /// After a merge is undone or a row is removed, a prompt is still indexed under both patients.
    fn decisions(&self, caller: &Caller, person: &Person, studies: &[FoundStudy]) -> Result<Vec<RecordedDecision>> {
        let mut own = Vec::new();
        for decision in self.prompts.decisions(caller, &person.identifiers, studies)? {
            let aliases = decision.prompt.as_ref().map(|it| self.input.aliases(&it.patient)).transpose()?;
            if aliases.is_none_or(|all| all.iter().any(|it| person.identifiers.contains(it))) {
                own.push(decision);
            }
        }
        Ok(own)
    }

    /// Whether an own study is no longer this person's, although the ledger does not have its withdrawal yet.
    fn is_disowned(&self, person: &Person, FoundStudy { details, .. }: &FoundStudy) -> Result<bool> {
        let Some(shown) = details.shown.as_ref().filter(|_| self.config.is_own(&details.site)) else {
            return Ok(false);
        };
        let own = catalogue::study(self.catalogue.view(), shown.study_uid.as_str())?;
        Ok(own.is_some_and(|own| !self.identities.belongs_to(&own, &person.identifiers) && own.fetched_from.is_none())
            && self.registrations.is_awaited(shown.study_uid.as_str())?)
    }

    /// `None` if the caller may not learn of the study.
    fn entry(
        &self,
        caller: &Caller,
        view: &SiteView,
        person: &Person,
        found: &FoundStudy,
    ) -> Result<Option<HistoryEntry>> {
        let (site, record) = (found.details.site.clone(), found.details.record);
        let is_own =
            self.config.is_own(&site) && self.ledger.moved_away(&site)?.is_none() && caller.may_see(site.as_str());
        let audience = if is_own { Audience::Party } else { Audience::Enquirer };
        let (study, assessed, visibility) = match view.extent(audience, &found.details) {
            Extent::Nothing => return Ok(None),
            Extent::Existence => (None, None, VisibilityClass::ExistenceOnly),
            Extent::Described => {
                (found.details.shown.clone(), self.prompts.assessment(found)?, found.details.visibility)
            }
        };
        let under = person.studies_under.get(&(site.clone(), record));
        // A node makes the links of all its sites in the name of the first.
        let is_linked_by_other =
            under.and_then(|it| person.linked_by.get(it)).is_some_and(|by| by.iter().any(|it| *it != site));
        let holder = if is_linked_by_other { self.ledger.node_of(&site)? } else { None };
        let siblings = holder.map(|it| it.into_sites()).unwrap_or_default();
        let named = |by: &SiteId| if siblings.iter().any(|it| it.id == *by) { site.clone() } else { by.clone() };
        let reached_by = under.and_then(|under| {
            Some(LinkPath { under: under.clone(), sites: person.linked_by.get(under)?.iter().map(named).collect() })
        });
        Ok(Some(HistoryEntry {
            assessed,
            is_own,
            site,
            record,
            revision: found.details.revision,
            is_certified: found.place.certified,
            study,
            class: Class { visibility, ..Class::default() },
            reached_by,
            has_copy: false,
            incomplete_copy: None,
            collides: false,
            description: None,
        }))
    }

    /// Adds what this archive has under the study's UID.
    fn add_local_images(
        &self,
        caller: &Caller,
        entry: &mut HistoryEntry,
        person: &Person,
        unregistered: &[CopyId],
    ) -> Result<()> {
        let Some(uid) = entry.study.as_ref().map(|shown| shown.study_uid.clone()) else { return Ok(()) };
        let (uid, view, studies) = (uid.as_str(), self.catalogue.view(), &person.found.studies);
        // A copy that cannot be checked is not shown; fetching it says why.
        let decided = RefCell::new(BTreeMap::<CopyId, bool>::new());
        let is_open = |copy: &CopyRecord| {
            let decide = || matches!(self.copies.why_closed_to(caller, copy, None), Ok(None));
            *decided.borrow_mut().entry(copy.id.clone()).or_insert_with(decide)
        };
        let is_patients = |copy: &CopyId| {
            // A case's or a referral's copy from before the study's registration names no patient.
            let is_of_case = copy.revision == tessera_federation::wire::v2::UNREGISTERED
                && copy.holder == entry.site
                && self.copies.origins.fetchers.identifiers(copy).is_ok_and(|it| it.is_empty());
            is_of_case
                || unregistered.contains(copy)
                || studies.iter().any(|study| study.details.record == copy.record && study.details.site == copy.holder)
        };
        let has_uid = |study: &FoundStudy| study.details.shown.as_ref().is_some_and(|it| it.study_uid.as_str() == uid);
        let is_registered = studies.iter().any(|study| self.config.is_own(&study.details.site) && has_uid(study));
        let is_own = |own: &StudyRecord| is_registered || self.identities.belongs_to(own, &person.identifiers);
        let visible = catalogue::study(view, uid)?.filter(|own| caller.may_see(&own.site));
        let found = copies::of_patient_beside(view, uid, visible, is_own, is_patients, &is_open)?;
        let is_of_entry = |copy: &CopyId| copy.holder == entry.site && copy.record == entry.record;
        let here = copies::of_study(view, uid)?;
        let mut newest = here.iter().filter(|copy| !here.iter().any(|other| copy.is_superseded_by(other)));
        let has_copy = newest.any(|copy| is_of_entry(&copy.id) && is_open(copy));
        entry.incomplete_copy = self.copies.incomplete(caller, uid, is_of_entry)?;
        entry.has_copy = !entry.is_own && has_copy;
        entry.collides = found.collides;
        if let Some(Shown::Own(own)) = found.shown.as_ref().filter(|_| entry.is_own) {
            if let Some(shown) = entry.study.as_mut()
                && self.identities.has_noted_doubt(uid)?
            {
                shown.state = tessera_policy::ReleaseState::Complete;
            }
            entry.class = self.classifier.classify(own)?.class;
        }
        entry.description = found.shown.map(|shown| match shown {
            Shown::Own(own) => own.description,
            Shown::Copy(copy) => copy.study.description,
        });
        Ok(())
    }

    /// Counts the person's studies in this archive that are not in the ledger yet.
    fn unregistered(&self, filed: &Filed, listed: &[HistoryEntry]) -> Option<Gap> {
        let own =
            listed.iter().filter(|entry| self.config.is_own(&entry.site)).filter_map(|entry| entry.study.as_ref());
        let own: BTreeSet<&str> = own.map(|study| study.study_uid.as_str()).collect();
        let awaited = filed.values().flat_map(|studies| &studies.awaited);
        let count = awaited.filter(|uid| !own.contains(uid.as_str())).count();
        (count > 0).then_some(Gap::Unregistered { count, quiet_period_ms: self.config.quiet_period_ms })
    }
}

/// Whether two of the names, as far as their spellings tell, are two persons'.
fn names_disagree<'a>(names: impl Iterator<Item = &'a str>) -> bool {
    let names: BTreeSet<&str> = names.collect();
    let names: Vec<PersonName> = names.into_iter().filter_map(PersonName::read).take(NAMES_MAX).collect();
    names.iter().enumerate().any(|(at, name)| names[..at].iter().any(|other| other.contradicts(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_persons_names_disagree_and_two_spellings_do_not() {
        let table: [(&[&str], bool); 4] = [
            (&["", "Zhang^San=张^三", "ZHANG^SAN", "张三"], false),
            (&["ZHANG^SAN", "张三", "李四"], true),
            (&["Phantom^One", "Phantom^Two"], true),
            (&[], false),
        ];
        for (names, expected) in table {
            assert_eq!(names_disagree(names.iter().copied()), expected, "{names:?}");
        }
    }
}

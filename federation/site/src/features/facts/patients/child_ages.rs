//! Remembers that a child was seen under a patient ID, and keeps the studies that may be the child's from its parent.
//!
//! A child may be registered with its mother's name, birth date and resident ID number, or under her own patient ID.
//! Only a study's date then shows that it is hers. An adult's age in images or in another message shows nothing,
//! because devices and information systems compute it from the birth date.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_policy::internal::Age;
use tessera_policy::{Demographics, Identifier, Resolution, UnlinkedReason};
use tessera_storage::engine::Batch;

use super::{Identities, IdentityError};
use crate::Result;
use crate::catalogue::feed::Change;
use crate::catalogue::{Description, StudyRecord, infants};
use crate::store::moving::moves;
use crate::store::tables;

/// Later messages of a stay may repeat the age that the child had at its admission.
const STALE_AGE_DAYS: i32 = 31;
/// The messages that are remembered for one patient ID.
const MESSAGES_MAX: usize = 64;

tables! {
    /// Patient ID: when the child was born whose age a message stated, and whether a person has overruled that.
    CHILD_AGES: Table<Identifier, Child> {
        number: 890, scope: Node, key: By(Identifier::canonical_bytes), format: Frozen, indexes: [], owner: Patient,
        restore: Awaited, correction: Kept, deletion: When("an older age is stated, and nothing is left to decide"),
    }
}

moves! {
    find [CHILD_AGES] |packer, patient: &Identifier| {
        packer.take(&CHILD_AGES, patient)?;
    }
}

/// The age that a message states for its patient.
#[derive(Clone, Copy)]
pub struct StatedAge {
    pub age: Age,
    /// The earliest day to which the age may refer, if the message has one.
    pub day: Option<Day>,
    /// What a retry of the message shares with it.
    pub message: [u8; 32],
}

/// What a message's age means for the rest of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgeOutcome {
    Accepted,
    /// A person has decided that the age is a mistake, so the message applies as if it had none.
    Overruled,
    /// The message is refused, because its patient ID is an adult's. A person may yet overrule the age.
    UnderParent,
    /// The same, but a person has given the child's study to another patient, so the age stands.
    OfMovedChild,
}

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
enum AgeState {
    Stated,
    /// A later message stated an older age. The studies stay in doubt, because both may use the patient ID.
    Contradicted,
    /// A person has confirmed that the patient is the adult.
    Overruled,
}

/// The order of fields is part of the disk format.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Child {
    /// The earliest day of birth, and the latest year of birth, that any of the stated ages allows.
    born_from: Day,
    birth_year: u16,
    state: AgeState,
    /// Those that stated the age while the patient ID had a parent's number, the oldest first.
    messages: Vec<[u8; 32]>,
    /// A person has given one of the studies to another patient, so the age was no mistake.
    has_moved_study: bool,
}

impl Child {
    fn new(age: Age, day: Day) -> Self {
        let year = u16::try_from(day.month() / 100).unwrap_or(u16::MAX);
        Self {
            born_from: day.plus(-i32::from(age.days_max()) - STALE_AGE_DAYS),
            birth_year: year.saturating_sub(age.years()),
            state: AgeState::Stated,
            messages: Vec::new(),
            has_moved_study: false,
        }
    }

    /// Adds what was known before, so that no message can release a study.
    fn widen(&mut self, known: &Self) {
        self.messages.clone_from(&known.messages);
        self.has_moved_study = known.has_moved_study;
        if known.state != AgeState::Overruled {
            self.born_from = self.born_from.min(known.born_from);
            self.birth_year = self.birth_year.max(known.birth_year);
        }
    }

    fn remember(&mut self, message: [u8; 32]) {
        if self.messages.contains(&message) {
            return;
        }
        if self.messages.len() >= MESSAGES_MAX {
            self.messages.remove(0);
        }
        self.messages.push(message);
    }

    /// Only a resident ID number shows its holder's age.
    fn may_be_child_of(&self, number: &Identifier) -> bool {
        self.state != AgeState::Overruled
            && number.resident_facts().is_some()
            && Age::from_years(0).suggests_parent(number, Some(self.birth_year))
    }

    fn was_born_by(&self, study: &Description) -> bool {
        Day::parse(&study.study_date).is_none_or(|day| day >= self.born_from)
    }
}

impl Identities {
    /// A patient ID, and those that its rows give to the same patient: a merge's survivor, or another system's.
    pub(super) fn patient_ids_of(&self, local: &Identifier) -> Result<Vec<Identifier>> {
        let mut all = vec![local.clone()];
        for row in self.rows.of(local)? {
            let other = row.parsed.identifier();
            if !other.kind().is_person_wide() && !all.contains(other) {
                all.push(other.clone());
            }
        }
        Ok(all)
    }

    /// Whether a row gives one of these patient IDs the number of the child's parent, and nothing else stops that link.
    fn has_parents_row(&self, patient_ids: &[Identifier], child: &Child) -> Result<bool> {
        for patient_id in patient_ids {
            for row in self.rows.of(patient_id)? {
                if child.may_be_child_of(&row.parsed.identifier().unified()) && !row.parsed.may_be_borrowed(None) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn may_be_childs(&self, child: &Child, study: &Description) -> Result<bool> {
        Ok(child.was_born_by(study) && !infants::is_dismissed(self.catalogue.view(), &study.study)?)
    }

    /// The child who was seen under a patient ID that has its parent's number. Of several, the eldest.
    fn child_under_parent(&self, local: &Identifier) -> Result<Option<Child>> {
        let patient_ids = self.patient_ids_of(local)?;
        let mut children = Vec::new();
        for patient_id in &patient_ids {
            if let Some(child) = CHILD_AGES.get(&self.store, patient_id)?
                && self.has_parents_row(&patient_ids, &child)?
            {
                children.push(child);
            }
        }
        Ok(children.into_iter().min_by_key(|child| child.born_from))
    }

    /// Whether a study may be that of a child whose age a message stated, under a patient ID with its parent's number.
    pub(super) fn may_be_stated_childs(&self, local: &Identifier, study: &Description) -> Result<bool> {
        match self.child_under_parent(local)? {
            Some(child) => self.may_be_childs(&child, study),
            None => Ok(false),
        }
    }

    /// Drops the links of a study that may be a child's, and would be linked to its parent.
    pub(super) fn without_parent(&self, mut resolution: Resolution, study: &Description) -> Result<Resolution> {
        if !resolution.linked.is_empty() && self.may_be_stated_childs(&resolution.local, study)? {
            resolution.linked.clear();
            resolution.stopped.push(UnlinkedReason::Newborn);
        }
        Ok(resolution)
    }

    /// Whether a person has overruled the age in this very message. It fails if the child has proved to exist, because
    /// the message is then the child's.
    pub(crate) fn is_age_overruled(&self, local: &Identifier, stated: &StatedAge) -> Result<bool> {
        let Some(child) = CHILD_AGES.get(&self.store, local)? else { return Ok(false) };
        let is_overruled = child.state == AgeState::Overruled && child.messages.contains(&stated.message);
        if is_overruled && child.has_moved_study {
            return Err(IdentityError::NewbornUnderParent.into());
        }
        Ok(is_overruled)
    }

    /// Whether a moved study has borne out a child's age under this patient ID, so that nobody can overrule it.
    pub(crate) fn has_moved_childs_study(&self, local: &Identifier) -> Result<bool> {
        Ok(CHILD_AGES.get(&self.store, local)?.is_some_and(|child| child.has_moved_study))
    }

    /// Records that a person has moved a study away. If it may be a child's, that bears out the stated age.
    pub(crate) fn note_moved_study(&self, study: &StudyRecord) -> Result<()> {
        let Some(local) = self.stated_patient_id(study) else { return Ok(()) };
        let patient_ids = self.patient_ids_of(&local)?;
        for patient_id in &patient_ids {
            if let Some(mut child) = CHILD_AGES.get(&self.store, patient_id)?
                && self.has_parents_row(&patient_ids, &child)?
                && self.may_be_childs(&child, &study.description)?
            {
                child.has_moved_study = true;
                CHILD_AGES.write(&self.store, patient_id, &child)?;
            }
        }
        Ok(())
    }

    /// Records a child's age. Returns whether the patient ID has a parent's number, so that its studies need a check.
    pub(crate) fn note_childs_age(&self, local: &Identifier, stated: &StatedAge, today: Day) -> Result<bool> {
        let day = stated.day.map_or(today, |day| day.min(today));
        let patient_ids = self.patient_ids_of(local)?;
        let mut has_parent = false;
        for patient_id in &patient_ids {
            let known = CHILD_AGES.get(&self.store, patient_id)?;
            let mut child = Child::new(stated.age, day);
            if let Some(known) = &known {
                child.widen(known);
            }
            let mut batch = Batch::new();
            if self.has_parents_row(&patient_ids, &child)? {
                has_parent = true;
                child.remember(stated.message);
                Change::Patient(patient_id.clone()).note(&mut batch);
            }
            if known.as_ref() != Some(&child) {
                CHILD_AGES.put(&self.store, &mut batch, patient_id, &child);
                self.store.submit(batch)?;
            }
        }
        if has_parent {
            self.changes.local_change();
        }
        Ok(has_parent)
    }

    /// Records an age that is no child's. It ends a child's age only if no link and no study depends on that.
    pub(crate) fn note_older_age(&self, local: &Identifier) -> Result<()> {
        let Some(mut child) = self.stated_child(local)? else { return Ok(()) };
        let has_study = self.studies_of(local)?.iter().any(|study| child.was_born_by(&study.description));
        if has_study || self.child_under_parent(local)?.is_some() {
            child.state = AgeState::Contradicted;
            CHILD_AGES.write(&self.store, local, &child)?;
        } else {
            CHILD_AGES.remove(&self.store, local)?;
        }
        Ok(())
    }

    fn stated_child(&self, local: &Identifier) -> Result<Option<Child>> {
        Ok(CHILD_AGES.get(&self.store, local)?.filter(|child| child.state == AgeState::Stated))
    }

    /// Whether a number may be the parent's of a child who was seen under a patient ID.
    pub(crate) fn may_be_parents(&self, local: &Identifier, number: &Identifier) -> Result<bool> {
        Ok(CHILD_AGES.get(&self.store, local)?.is_some_and(|child| child.may_be_child_of(number)))
    }

    /// The same, if no message has contradicted the child's age.
    pub(crate) fn is_parents(&self, local: &Identifier, number: &Identifier) -> Result<bool> {
        Ok(self.stated_child(local)?.is_some_and(|child| child.may_be_child_of(number)))
    }

    /// A child's details without a birth date that is its parent's. A patient ID that is linked to her shows hers.
    pub(crate) fn without_parents_birth_date(&self, local: &Identifier, said: Demographics) -> Result<Demographics> {
        let Some(child) = self.stated_child(local)? else { return Ok(said) };
        let years = said.birth_date().map_or(0, |born| child.birth_year.saturating_sub(born.reveal().year()));
        if Age::from_years(years).is_childs() || self.supported_pairs(local)?.any(|other| child.may_be_child_of(&other))
        {
            return Ok(said);
        }
        Ok(Demographics::new(said.name().cloned(), said.sex(), None))
    }

    /// Records that a patient and the present studies are the adult's who has this number. Returns `false` if no
    /// stated age spoke against that.
    pub(crate) fn overrule_age(&self, batch: &mut Batch, local: &Identifier, number: &Identifier) -> Result<bool> {
        let mut is_overruled = false;
        for patient_id in self.patient_ids_of(local)? {
            let known = CHILD_AGES.get(&self.store, &patient_id)?;
            let Some(mut child) = known.filter(|child| child.may_be_child_of(number)) else { continue };
            for study in self.studies_of(local)? {
                infants::dismiss(batch, &study.description.study);
            }
            child.state = AgeState::Overruled;
            CHILD_AGES.put(&self.store, batch, &patient_id, &child);
            Change::Patient(patient_id).note(batch);
            is_overruled = true;
        }
        Ok(is_overruled)
    }
}

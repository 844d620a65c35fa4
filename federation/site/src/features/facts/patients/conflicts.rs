//! Finds identity conflicts: studies under one identifier whose sex, birth date or name contradict each other, and
//! patients with two numbers of which a person has one.
//!
//! A conflict is computed from the catalogue whenever a decision needs it, so no stored flag can be out of date.

use std::collections::{BTreeSet, VecDeque};

use tessera_policy::{Demographics, Disagreement, Identifier, IdentifierKind, Resolution, UnlinkedReason};
use tessera_storage::engine::Batch;

use super::Identities;
use super::refiling::Filing;
use crate::Result;
use crate::catalogue::{self, StudyRecord, declared, holds, summary};
use crate::store::moving::moves;
use crate::store::{WithdrawnStudy, tables};

/// Identifiers of one person that are followed; the same bound as that of a holder's decision.
pub(super) const IDENTIFIERS_MAX: usize = 256;

tables! {
    /// Two contradicting statements about a patient: an operator accepted them as one person's.
    SAME_PERSON: Table<[(Identifier, Demographics); 2], ()> {
        number: Prefix::SamePerson, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Kept, deletion: Never("it is a decision"),
    }
    /// Study UID: itself, while the study's identity may need review.
    pub(crate) IDENTITY_REVIEW: Table<str, String> {
        number: Prefix::IdentityReview, scope: Node, key: By(text), format: Frozen, indexes: [], owner: Study,
        restore: Backup, correction: Impersonal, deletion: With(|study: &WithdrawnStudy| [&*study.0]),
    }
    /// Study UID: itself, while its ledger record must show a doubt about its patient.
    pub(crate) DOUBTS: Table<str, String> {
        number: Prefix::Doubts, scope: Node, key: By(text), format: Frozen, indexes: [], owner: Study, restore: Backup,
        correction: Impersonal, deletion: With(|study: &WithdrawnStudy| [&*study.0]),
    }
}

moves! {
    find [SAME_PERSON] |packer, statements: &BTreeSet<Statement>| {
        for (one, other) in statements.iter().flat_map(|one| statements.range(one..).map(move |it| (one, it))) {
            if packer.has_rows_of(&one.local)? && packer.has_rows_of(&other.local)? {
                packer.copy(&SAME_PERSON, &acceptance_name(one, other))?;
            }
        }
    }
}

/// What a study, or the crosswalk row of a patient without studies, says about the person with a local patient ID.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Statement {
    pub local: Identifier,
    pub said: Demographics,
}

/// Everything that this site files under one person's identifiers.
#[derive(Default)]
pub(crate) struct Group {
    pub studies: Vec<(StudyRecord, Vec<Statement>)>,
    pub statements: BTreeSet<Statement>,
    /// The resident IDs, passports and similar numbers in their rows.
    numbers: BTreeSet<Identifier>,
}

impl Group {
    /// Numbers that cannot all be one person's. Beside a single resident ID, a second passport or card is only a renewal.
    pub fn competing_numbers(&self) -> Vec<Identifier> {
        let is_resident = |it: &Identifier| it.kind() == IdentifierKind::Resident;
        let has_resident = self.numbers.iter().any(is_resident);
        let decisive = self.numbers.iter().filter(|it| is_resident(it) || !has_resident);
        decisive.filter(|one| self.numbers.iter().any(|other| compete(one, other))).cloned().collect()
    }

    /// Each statement of a study with each of the group's.
    fn pairs_with(&self, study: &StudyRecord) -> impl Iterator<Item = (&Statement, &Statement)> {
        let own = self.studies.iter().find(|(other, _)| other.description.study == study.description.study);
        let own = own.into_iter().flat_map(|(_, stated)| stated);
        own.flat_map(|mine| self.statements.iter().map(move |other| (mine, other)))
    }
}

/// Whether the crosswalk suggests that a study was made with another person's documents.
pub(crate) fn may_be_borrowed(resolution: &Resolution) -> bool {
    let is_doubtful =
        |why: &UnlinkedReason| matches!(why, UnlinkedReason::Newborn | UnlinkedReason::Disagreement { .. });
    resolution.linked.is_empty() && resolution.stopped.iter().any(is_doubtful)
}

fn acceptance_name(one: &Statement, other: &Statement) -> [(Identifier, Demographics); 2] {
    [one.min(other), one.max(other)].map(|it| (it.local.clone(), it.said.clone()))
}

impl Identities {
    /// The studies under `local`, and under the other patient IDs that rows give to the same person.
    pub(crate) fn group_of(&self, study: &StudyRecord, local: &Identifier) -> Result<Group> {
        self.group_in(Filing::Current, study, local)
    }

    pub(super) fn group_in(&self, filing: Filing<'_>, study: &StudyRecord, local: &Identifier) -> Result<Group> {
        let mut group = Group::default();
        let (mut seen, mut open) = (BTreeSet::from([local.clone()]), VecDeque::from([local.clone()]));
        while let Some(identifier) = open.pop_front() {
            let mut studies = self.studies_in(filing, &identifier)?;
            // Studies with a patient ID like 9999 that no row vouches for each have an identifier of their own.
            if tessera_policy::is_placeholder_patient_id(identifier.reveal()) {
                studies.retain(|study| self.resolve(study).is_ok_and(|resolved| resolved.local == identifier));
            }
            if identifier == *local && !studies.iter().any(|other| other.description.study == study.description.study) {
                studies.push(study.clone());
            }
            // Deleting a misfiled study in the PACS ends the conflict that it caused.
            studies.retain(|it| !declared::is_deleted(self.catalogue.view(), &it.description.study).unwrap_or(false));
            self.add_to_group(&mut group, &identifier, studies)?;
            for (other, is_supported) in self.paired_with(filing, &identifier)? {
                if is_supported && seen.len() < IDENTIFIERS_MAX && seen.insert(other.clone()) {
                    open.push_back(other);
                }
            }
        }
        Ok(group)
    }

    fn add_to_group(&self, group: &mut Group, local: &Identifier, studies: Vec<StudyRecord>) -> Result<()> {
        let statement = |said: Demographics| Statement { local: local.clone(), said };
        let rows = self.rows.of(local)?;
        let valid =
            rows.iter().filter(|row| row.parsed.defect().is_none()).map(|row| row.parsed.identifier().unified());
        group.numbers.extend(valid.filter(|it| it.kind().is_person_wide()));
        if studies.is_empty() {
            group.statements.extend(rows.iter().map(|row| statement(row.parsed.demographics().clone())));
        }
        for study in studies {
            let stated: Vec<_> =
                summary::statements(self.catalogue.view(), &study)?.into_iter().map(statement).collect();
            group.statements.extend(stated.iter().cloned());
            group.studies.push((study, stated));
        }
        Ok(())
    }

    /// The first of these pairs in which the second statement casts doubt on the first, and that no operator has accepted.
    pub(super) fn first_conflict<'a>(
        &self,
        pairs: impl Iterator<Item = (&'a Statement, &'a Statement)>,
    ) -> Result<Option<Vec<Disagreement>>> {
        for (mine, other) in pairs {
            let fields = mine.said.conflicts(&other.said);
            if !fields.is_empty() && !self.is_accepted(mine, other)? {
                return Ok(Some(fields));
            }
        }
        Ok(None)
    }

    /// The fields in which a study first casts doubt on another statement of its group, or the other way round.
    pub(crate) fn conflict_with(&self, study: &StudyRecord, group: &Group) -> Result<Option<Vec<Disagreement>>> {
        let pairs = group.pairs_with(study).flat_map(|(mine, other)| [(mine, other), (other, mine)]);
        Ok(self.first_conflict(pairs)?.or(self.lost_conflict(&study.description.study)?))
    }

    pub(super) fn is_accepted(&self, one: &Statement, other: &Statement) -> Result<bool> {
        let name = acceptance_name(one, other);
        SAME_PERSON.contains(&self.store, &name)
    }

    /// Records that these statements are of one person. Returns whether any of them contradicted another.
    pub(crate) fn accept_statements(&self, batch: &mut Batch, statements: &BTreeSet<Statement>) -> bool {
        let pairs = statements.iter().flat_map(|one| statements.iter().map(move |other| (one, other)));
        let contradicting: Vec<_> = pairs.filter(|(one, other)| !one.said.conflicts(&other.said).is_empty()).collect();
        for (one, other) in &contradicting {
            SAME_PERSON.put(&self.store, batch, &acceptance_name(one, other), &());
        }
        !contradicting.is_empty()
    }

    /// Whether a study may be another person's than its identifiers say. A patient-wide consent does not cover it then.
    pub(crate) fn is_in_doubt(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        if may_be_borrowed(resolution) {
            return Ok(true);
        }
        self.casts_doubt_on(&self.group_of(study, &resolution.local)?, study)
    }

    fn casts_doubt_on(&self, group: &Group, study: &StudyRecord) -> Result<bool> {
        Ok(!group.competing_numbers().is_empty()
            || self.first_conflict(group.pairs_with(study))?.is_some()
            || self.lost_conflict(&study.description.study)?.is_some())
    }

    /// Whether a study is in doubt, or casts doubt on another.
    pub(crate) fn needs_review(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        self.needs_review_among(&self.group_of(study, &resolution.local)?, study, resolution)
    }

    pub(super) fn needs_review_among(
        &self,
        group: &Group,
        study: &StudyRecord,
        resolution: &Resolution,
    ) -> Result<bool> {
        Ok(may_be_borrowed(resolution)
            || !group.competing_numbers().is_empty()
            || self.conflict_with(study, group)?.is_some())
    }

    /// Marks a study for the operator's review, or removes its mark. Returns whether it needs review.
    pub(crate) fn update_review_mark(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let uid = &study.description.study;
        let is_marked = IDENTITY_REVIEW.contains(&self.store, uid)?;
        let needs_review = self.needs_review(study, resolution)?;
        if needs_review != is_marked {
            match needs_review {
                true => IDENTITY_REVIEW.write(&self.store, uid, uid)?,
                false => IDENTITY_REVIEW.remove(&self.store, uid)?,
            };
            self.changes.local_change();
        }
        self.note_doubt(
            uid,
            holds::is_disputed(self.catalogue.view(), uid)? || (needs_review && self.is_in_doubt(study, resolution)?),
        )?;
        if needs_review {
            let group = self.group_of(study, &resolution.local)?;
            for (other, stated) in &group.studies {
                if self.casts_doubt_on(&group, other)? {
                    self.note_doubt(&other.description.study, true)?;
                    self.journal_conflict(&other.description.study, stated, &group)?;
                }
            }
        }
        Ok(needs_review)
    }

    /// Whether a study conflicts with its patient's other records, or is claimed for another patient too.
    pub fn is_under_review(&self, study: &StudyRecord) -> Result<bool> {
        Ok(holds::is_disputed(self.catalogue.view(), &study.description.study)?
            || self.is_in_doubt(study, &self.resolve(study)?)?)
    }

    /// Whether the study's ledger record shows a doubt, or is about to.
    pub(crate) fn has_noted_doubt(&self, uid: &str) -> Result<bool> {
        DOUBTS.contains(&self.store, uid)
    }

    /// Reopens a study whose doubt has begun or ended, so that the registrar publishes that.
    pub(crate) fn note_doubt(&self, uid: &str, is_in_doubt: bool) -> Result<()> {
        if self.has_noted_doubt(uid)? == is_in_doubt {
            return Ok(());
        }
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        DOUBTS.set(&self.store, &mut batch, uid, is_in_doubt.then_some(&uid.to_owned()));
        if !is_in_doubt {
            self.end_journalled_conflict(&mut batch, uid)?;
        }
        if let Some(mut study) = catalogue::study(self.catalogue.view(), uid)? {
            catalogue::reopen(&mut study, &mut batch);
        }
        self.store.submit(batch).map(drop)
    }
}

/// Whether they are different numbers of a kind of which a person has one.
pub(crate) fn compete(one: &Identifier, other: &Identifier) -> bool {
    one != other && (one.kind(), one.issuer()) == (other.kind(), other.issuer())
}

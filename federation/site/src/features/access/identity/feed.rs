//! Applies what a hospital information system says about its patients: their documents, and merges of their IDs.
//!
//! A merge rewrites no image of an identified patient. The retired ID gets crosswalk rows for the surviving ID and for
//! its documents, so the usual checks decide which of its studies are linked.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_policy::{Demographics, Identifier, is_placeholder_patient_id};
use tessera_storage::engine::Batch;

use super::crosswalk::Amendment;
use super::{Attributes, Contradiction, CrosswalkLoader, IdentityAction, IdentityDecision, Merges};
use crate::catalogue::{StudyRecord, summary};
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::patients::{IdentityError, PatientInput, compete};
use crate::{Caller, REMOVED, Result, SiteError};

/// A patient of this hospital, with values as DICOM has them. It is part of a stored order.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatientRecord {
    pub issuer: String,
    pub patient_id: String,
    pub name: String,
    pub sex: String,
    pub birth_date: String,
}

impl PatientRecord {
    pub(crate) fn demographics(&self) -> Demographics {
        Demographics::read(&self.name, &self.sex, &self.birth_date)
    }

    pub(super) fn without_removed(&self) -> Self {
        let mut it = self.clone();
        [&mut it.name, &mut it.sex, &mut it.birth_date]
            .into_iter()
            .filter(|it| **it == REMOVED)
            .for_each(String::clear);
        it
    }

    /// The decision that moves a study to this patient.
    pub(super) fn into_move(self, study: &str, reason: &str) -> IdentityDecision {
        let Self { issuer, patient_id, name, sex, birth_date } = self;
        let attributes = Attributes { name: Some(name), sex: Some(sex), birth_date: Some(birth_date) };
        let (study, issuer) = (study.to_owned(), Some(issuer).filter(|it| !it.is_empty()));
        IdentityDecision {
            action: IdentityAction::Move { study, patient_id, issuer, attributes },
            reason: reason.to_owned(),
        }
    }

    fn rows(&self, local: &Identifier, identifiers: &[String]) -> Vec<Vec<String>> {
        let row = |identifier: &String| {
            let (kind, value) = identifier.split_once(':').unwrap_or_default();
            let fields =
                [local.issuer().as_str(), local.reveal(), kind, value, &self.name, &self.sex, &self.birth_date];
            fields.map(str::to_owned).to_vec()
        };
        identifiers.iter().map(row).collect()
    }
}

/// What a change left unlinked.
#[derive(Debug, Default)]
pub struct FeedOutcome {
    /// Why documents were not taken, or are disputed.
    pub refused: Vec<SiteError>,
    pub contradicted: Vec<Contradiction>,
    /// Studies of the unidentified patient that keep their ID, because a harvested PACS holds them.
    pub left_in_pacs: usize,
}

#[derive(Clone)]
pub struct IdentityFeed {
    pub(crate) input: Arc<PatientInput>,
    pub(crate) crosswalk: Arc<CrosswalkLoader>,
    pub(crate) merges: Arc<Merges>,
    pub(crate) audit: Arc<Audit>,
}

pub(super) fn valid(documents: &[String]) -> Vec<Identifier> {
    let parsed = documents.iter().filter_map(|it| Identifier::parse(it).ok());
    parsed.map(|it| it.unified()).filter(|it| it.defect().is_none()).collect()
}

/// The documents that a merge takes away. Beside a retired ID, a document only describes that patient, unless another
/// takes its place.
pub(super) fn replaced(stated: &[Identifier], prior_documents: &[String], retires_id: bool) -> Vec<Identifier> {
    let mut dropped = valid(prior_documents);
    dropped.retain(|it| !stated.contains(it) && (!retires_id || stated.iter().any(|new| compete(it, new))));
    dropped
}

impl IdentityFeed {
    pub(super) fn local(&self, caller: &Caller, issuer: &str, patient_id: &str) -> Result<Identifier> {
        self.input.local_patient(self.input.config.site_of(caller)?, issuer, patient_id)
    }

    /// The IDs that were merged into this one.
    fn retired(&self, local: &Identifier) -> Result<Vec<Identifier>> {
        let crosswalk = self.input.identities.rows.crosswalk_around(local)?;
        let is_merged = |other: &&Identifier| other.issuer() == local.issuer() && crosswalk.states(other, local);
        Ok(crosswalk.locals_of(local).filter(is_merged).cloned().collect())
    }

    /// Gives a patient these documents, which are written as `KIND:NUMBER`. It is durable when this returns.
    pub async fn update(&self, caller: &Caller, patient: &PatientRecord, documents: &[String]) -> Result<FeedOutcome> {
        let (local, mut outcome) = (self.local(caller, &patient.issuer, &patient.patient_id)?, FeedOutcome::default());
        if documents.is_empty() {
            return Ok(outcome);
        }
        let _changing = self.merges.changing.lock().await;
        for local in [vec![local.clone()], self.retired(&local)?].concat() {
            let dropped = self.outgrown_numbers(&local, &valid(documents))?;
            let amendment = Amendment { added: patient.without_removed().rows(&local, documents), local, dropped };
            self.amend(caller, amendment, &mut outcome).await?;
        }
        Ok(outcome)
    }

    /// Takes a removed sex or birth date out of the patient's rows. The name stays, as it keeps strangers' studies unlinked.
    pub(super) async fn apply_removals(&self, caller: &Caller, patient: &PatientRecord) -> Result<()> {
        let in_row = [(5, &patient.sex), (6, &patient.birth_date)];
        let fields: Vec<usize> = in_row.into_iter().filter(|it| it.1 == REMOVED).map(|it| it.0).collect();
        if fields.is_empty() {
            return Ok(());
        }
        let local = self.local(caller, &patient.issuer, &patient.patient_id)?;
        let _changing = self.merges.changing.lock().await;
        for local in [vec![local.clone()], self.retired(&local)?].concat() {
            self.crosswalk.blank(caller, local, fields.clone()).await?;
        }
        Ok(())
    }

    /// Whether the crosswalk has a document for the patient, by which other hospitals' studies can be found.
    pub fn has_document(&self, caller: &Caller, patient: &PatientRecord) -> Result<bool> {
        let rows = self.input.identities.rows.of(&self.local(caller, &patient.issuer, &patient.patient_id)?)?;
        Ok(rows.iter().any(|row| row.parsed.defect().is_none() && row.parsed.identifier().kind().is_person_wide()))
    }

    pub(super) async fn amend(
        &self,
        caller: &Caller,
        mut amendment: Amendment,
        outcome: &mut FeedOutcome,
    ) -> Result<()> {
        if self.remove_parents_rows(&mut amendment)? {
            outcome.refused.push(IdentityError::RowOfNewborn.into());
        }
        let report = self.crosswalk.amend(caller, amendment).await?;
        outcome.refused.extend(report.refused.into_iter().map(|(_, why)| why));
        outcome.contradicted.extend(report.contradicted.into_iter().map(|(_, why)| why));
        Ok(())
    }

    /// Links the patient ID in a study to the one under which a program with its own numbering has reported on it. An
    /// ID that is shared, has another such link, or whose link an operator has removed stays as it is.
    pub async fn link_study(&self, caller: &Caller, patient: &PatientRecord, study: &StudyRecord) -> Result<()> {
        let (identities, other) = (&self.input.identities, self.local(caller, &patient.issuer, &patient.patient_id)?);
        let Ok(local) = self.local(caller, &study.patient.issuer, &study.patient.patient_id) else { return Ok(()) };
        let _changing = self.merges.changing.lock().await;
        if local.issuer() == other.issuer()
            || [&local, &other].iter().any(|it| is_placeholder_patient_id(it.reveal()))
            || identities.in_rows_with(&local)?.iter().any(|it| *it == other || compete(it, &other))
            || identities.were_separated(&local, &other)?
        {
            return Ok(());
        }
        // In the images' spelling, with which the ID's other studies can be compared.
        let named = PatientRecord { name: study.description.patient_name.clone(), ..patient.clone() };
        let added = named.rows(&local, &[other.reveal_command_form()]);
        self.amend(caller, Amendment { added, local, dropped: Vec::new() }, &mut FeedOutcome::default()).await
    }

    /// The documents that these IDs would have together. Two of one kind are an error.
    pub(super) fn joined_documents<'a>(
        &self,
        patients: impl Iterator<Item = &'a Identifier>,
        stated: &[Identifier],
        dropped: &[Identifier],
    ) -> Result<BTreeSet<Identifier>> {
        let mut all = BTreeSet::from_iter(stated.iter().cloned());
        let today = self.today()?;
        for patient in patients {
            let mut rows = self.input.identities.rows.of(patient)?;
            rows.retain(|row| !row.parsed.may_be_borrowed(today));
            let held =
                rows.iter().filter(|row| row.parsed.defect().is_none()).map(|row| row.parsed.identifier().unified());
            all.extend(held.filter(|it| it.kind().is_person_wide() && !dropped.contains(it)));
        }
        if let Some(disputed) = all.iter().find(|one| all.iter().any(|other| compete(one, other))) {
            return Err(IdentityError::MergeDisputed(disputed.kind()).into());
        }
        Ok(all)
    }

    /// Retires a patient ID, documents or both in favour of the survivor's. It changes nothing if the two patients would
    /// be left with different numbers of one kind.
    pub async fn merge(
        &self,
        caller: &Caller,
        (survivor, documents): (&PatientRecord, &[String]),
        (prior_id, prior_documents): (Option<&str>, &[String]),
    ) -> Result<FeedOutcome> {
        let survivor = &survivor.without_removed();
        let local = self.local(caller, &survivor.issuer, &survivor.patient_id)?;
        let prior = prior_id.map(|id| self.local(caller, &survivor.issuer, id)).transpose()?.filter(|it| *it != local);
        let _changing = self.merges.changing.lock().await;
        let mut retired = BTreeSet::from_iter(self.retired(&local)?);
        if let Some(prior) = &prior {
            retired.extend(self.retired(prior)?.into_iter().chain([prior.clone()]).filter(|it| *it != local));
        }
        let stated = valid(documents);
        let mut dropped = replaced(&stated, prior_documents, prior.is_some());
        let all = self.joined_documents(retired.iter().chain([&local]), &stated, &dropped)?;
        if let Some(prior) = &prior {
            self.ensure_own_id(&local, &survivor.demographics(), &stated)?;
            self.ensure_own_id(prior, &survivor.demographics(), &stated)?;
            self.ensure_not_parent(prior, (&local, &survivor.demographics()), &all)?;
            let mut batch = Batch::new();
            // Before the rows change, so that each record names only its own patient.
            if !self.retired(&local)?.contains(prior) {
                let both =
                    Concerning::Each([prior, &local].map(|id| Concerning::Patient(id.reveal_command_form())).into());
                self.audit.stage(&mut batch, caller, Action::IdentityDecided, &both, "merge: from the patient feed")?;
            }
            self.merges.journal(
                batch,
                caller,
                (prior, &local, survivor),
                [&stated, &valid(prior_documents), &dropped],
            )?;
            self.audit.sync().await?;
        }
        // The invalid ones too, so that the outcome names them.
        let mut numbers = documents.to_vec();
        numbers.extend(all.iter().filter(|it| !stated.contains(it)).map(Identifier::reveal_command_form));
        dropped.extend(retired.iter().cloned());
        let mut outcome = FeedOutcome::default();
        let own = Amendment { added: survivor.rows(&local, &numbers), local: local.clone(), dropped: dropped.clone() };
        self.amend(caller, own, &mut outcome).await?;
        numbers.push(local.reveal_command_form());
        if let Some(prior) = &prior {
            outcome.left_in_pacs = self.move_unidentified(caller, prior, survivor).await?;
        }
        for local in retired {
            let amendment = Amendment { added: survivor.rows(&local, &numbers), local, dropped: dropped.clone() };
            self.amend(caller, amendment, &mut outcome).await?;
        }
        Ok(outcome)
    }

    /// No row links the study of an unidentified patient, so it is moved. An ID such as 9999 may be many patients'.
    /// Returns how many were left because their PACS says whose they are.
    async fn move_unidentified(&self, caller: &Caller, prior: &Identifier, survivor: &PatientRecord) -> Result<usize> {
        let (named, mut left) = (survivor.demographics(), 0);
        if is_placeholder_patient_id(prior.reveal()) || named.name().is_none() || named.is_unidentified() {
            return Ok(0);
        }
        for study in self.input.identities.studies_of(prior)? {
            let seen = summary::demographics(&study.description);
            let is_other_sex = seen.sex().zip(named.sex()).is_some_and(|(one, other)| one != other);
            if !seen.is_unidentified() || is_other_sex || study.site != caller.site.as_str() {
                continue;
            }
            if crate::catalogue::cache::is_in_pacs(self.input.identities.catalogue.view(), &study)? {
                left += 1;
                continue;
            }
            let reason = "the hospital information system merged the unidentified patient";
            self.merges.move_study(caller, &study, survivor, reason).await?;
        }
        Ok(left)
    }
}

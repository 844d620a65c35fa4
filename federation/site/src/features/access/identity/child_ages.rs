//! Applies the age that a message states, because only some of the messages about a patient have one.
//!
//! Once an age has shown a child, no later message links its patient ID to the mother, unless it states an age that
//! can be hers. The studies that may be the child's await a person's decision either way.

use tessera_policy::internal::Age;
use tessera_policy::{Identifier, IdentifierKind, StudyDate};

use super::crosswalk::Amendment;
use super::{FeedOutcome, IdentityFeed, PatientRecord};
use crate::features::patients::IdentityError;
use crate::features::patients::child_ages::{AgeOutcome, StatedAge};
use crate::{Caller, Result, SiteError};

impl IdentityFeed {
    /// Takes the age that a message states, and says what follows for the rest of the message.
    pub(crate) async fn judge_age(
        &self,
        program: &Caller,
        patient: &PatientRecord,
        stated: StatedAge,
    ) -> Result<AgeOutcome> {
        let identities = &self.input.identities;
        let local = self.local(program, &patient.issuer, &patient.patient_id)?;
        match self.report_age(program, patient, stated).await {
            Ok(()) if identities.is_age_overruled(&local, &stated)? => Ok(AgeOutcome::Overruled),
            Ok(()) => Ok(AgeOutcome::Accepted),
            Err(SiteError::Identity(IdentityError::NewbornUnderParent)) => {
                let is_moved = identities.has_moved_childs_study(&local)?;
                Ok(if is_moved { AgeOutcome::OfMovedChild } else { AgeOutcome::UnderParent })
            }
            Err(error) => Err(error),
        }
    }

    /// Takes the age that a message states, before the rest of it is applied. It fails for a child under a patient ID
    /// that stays linked to its mother, whose history the child's orders and visits would open.
    pub(crate) async fn report_age(&self, program: &Caller, patient: &PatientRecord, stated: StatedAge) -> Result<()> {
        let identities = &self.input.identities;
        let local = self.local(program, &patient.issuer, &patient.patient_id)?;
        let _changing = self.merges.changing.lock().await;
        if !stated.age.is_childs() {
            return identities.note_older_age(&local);
        }
        if identities.is_age_overruled(&local, &stated)? {
            return Ok(());
        }
        if identities.note_childs_age(&local, &stated, self.merges.orders.today()?)? {
            let reconciler = self.crosswalk.reconciler.clone();
            let checked = local.clone();
            self.crosswalk.runtime.offload(move || reconciler.check_patient(&checked)).await?;
        }
        let mut parents = Vec::new();
        for number in identities.supported_pairs(&local)? {
            if identities.is_parents(&local, &number)? {
                parents.push(number);
            }
        }
        if parents.is_empty() {
            return Ok(());
        }
        if !self.is_childs_own(&local, &parents)? {
            return Err(IdentityError::NewbornUnderParent.into());
        }
        let unlinking = Amendment { local, added: Vec::new(), dropped: parents };
        self.amend(program, unlinking, &mut FeedOutcome::default()).await
    }

    /// Whether a patient ID has no history yet, and the parent has another.
    fn is_childs_own(&self, local: &Identifier, parents: &[Identifier]) -> Result<bool> {
        let identities = &self.input.identities;
        if !identities.studies_of(local)?.is_empty() || self.merges.group(local)?.len() > 1 {
            return Ok(false);
        }
        for parent in parents {
            if identities.other_patient_ids(local, parent)?.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The parent's resident ID numbers that a child's own replaces, if that is among the stated ones.
    pub(super) fn outgrown_numbers(&self, local: &Identifier, stated: &[Identifier]) -> Result<Vec<Identifier>> {
        let year = self.today()?.map(StudyDate::year);
        let is_resident = |number: &Identifier| number.resident_facts().is_some();
        if !stated.iter().any(|number| is_resident(number) && !Age::from_years(0).suggests_parent(number, year)) {
            return Ok(Vec::new());
        }
        let borrowed = self.input.identities.borrowed_numbers(local)?;
        Ok(borrowed.into_iter().filter(|number| is_resident(number) && !stated.contains(number)).collect())
    }

    /// Applies a cleared field to a parent's number on a child's own patient ID, where it links nothing.
    /// Unless the holder has another patient ID, this one may be hers, so a person decides.
    pub(crate) async fn clear_parents_number(
        &self,
        program: &Caller,
        patient: &PatientRecord,
        kind: IdentifierKind,
    ) -> Result<()> {
        let local = self.local(program, &patient.issuer, &patient.patient_id)?;
        let _changing = self.merges.changing.lock().await;
        if !self.has_given(program, patient, kind)? {
            return Ok(());
        }
        let identities = &self.input.identities;
        let mut dropped = Vec::new();
        for number in identities.borrowed_numbers(&local)? {
            if number.kind() == kind && !identities.other_patient_ids(&local, &number)?.is_empty() {
                dropped.push(number);
            }
        }
        if dropped.is_empty() {
            return Ok(());
        }
        self.amend(program, Amendment { local, added: Vec::new(), dropped }, &mut FeedOutcome::default()).await
    }

    /// Whether a patient ID's stated age keeps it from gaining a number. One that it has may be its own.
    fn is_parents_by_age(&self, local: &Identifier, number: &Identifier) -> Result<bool> {
        if !self.input.identities.is_parents(local, number)? {
            return Ok(false);
        }
        let rows = self.input.identities.rows.of(local)?;
        Ok(rows.iter().all(|row| row.parsed.identifier().unified() != *number))
    }

    /// Takes the rows out of an amendment that would give a child its parent's number, and returns whether it had any.
    pub(super) fn remove_parents_rows(&self, amendment: &mut Amendment) -> Result<bool> {
        let count = amendment.added.len();
        for fields in std::mem::take(&mut amendment.added) {
            let is_parents = match self.input.identities.rows.parse(fields.clone()) {
                Ok(row) => self.is_parents_by_age(&amendment.local, &row.parsed.identifier().unified())?,
                // The crosswalk reports it.
                Err(_) => false,
            };
            if !is_parents {
                amendment.added.push(fields);
            }
        }
        Ok(amendment.added.len() < count)
    }
}

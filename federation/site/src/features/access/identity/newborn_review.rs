//! A person's decision on a patient ID whose studies may be a newborn's: it is the adult's, or the child's own.

use std::sync::Arc;

use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::crosswalk::Source;
use super::{Decided, IdentityReview, LoadCrosswalk};
use crate::catalogue::corrections::log;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, Description, summary};
use crate::features::audit::{Action, Concerning};
use crate::features::patients::IdentityError;
use crate::{Caller, Result, message};

/// What a person must see before deciding.
pub struct NewbornCase {
    pub patient: Identifier,
    /// The studies that confirming the real name gives to the adult, the oldest first.
    pub studies: Vec<Description>,
    pub numbers: Vec<HeldNumber>,
}

/// A document's number in the patient ID's crosswalk rows.
pub struct HeldNumber {
    pub number: Identifier,
    /// Its holder's other patient IDs at this hospital, which suggest that this one is the child's.
    pub other_patient_ids: Vec<Identifier>,
    /// It may be a parent's, and no study shows that the patient ID is that parent's.
    pub may_remove: bool,
}

/// The document of an adult who was taken for a newborn.
pub struct NameConfirmation {
    pub patient: String,
    pub number: String,
    pub name: String,
    pub reason: String,
    /// The UIDs of the studies that the person was shown, if the client says so.
    pub shown: Option<Vec<String>>,
}

pub enum NameOutcome {
    Confirmed(Decided),
    /// Nothing has changed, because the confirmation would release a study that the person was not shown.
    StudyNotShown,
}

impl IdentityReview {
    fn managed_patient_id(&self, caller: &Caller, patient: &str) -> Result<Identifier> {
        let typed = self.input.parse(&self.input.qualify(caller, patient))?;
        if typed.kind().is_person_wide() {
            return Err(IdentityError::LocalIdRequired.into());
        }
        let local = self.identities.issuers.of_typed(&typed);
        if !self.manages(caller, &local)? {
            return Err(IdentityError::OtherSite.into());
        }
        Ok(local)
    }

    pub(crate) async fn newborn_case(self: &Arc<Self>, caller: &Caller, patient: &str) -> Result<NewbornCase> {
        let local = self.managed_patient_id(caller, patient)?;
        let this = self.clone();
        let caller = caller.clone();
        self.runtime.offload(move || this.read_case(&caller, local)).await
    }

    fn read_case(&self, caller: &Caller, local: Identifier) -> Result<NewbornCase> {
        let borrowed = self.identities.borrowed_numbers(&local)?;
        let mut numbers = Vec::new();
        for number in self.identities.numbers_in_rows(&local)? {
            let mut other_patient_ids = Vec::new();
            for other in self.identities.other_patient_ids(&local, &number)? {
                if self.manages(caller, &other)? {
                    other_patient_ids.push(other);
                }
            }
            let may_remove = borrowed.contains(&number);
            numbers.push(HeldNumber { number, other_patient_ids, may_remove });
        }
        let mut studies = self.identities.studies_to_release(&local)?;
        studies.retain(|study| caller.may_see(&study.site));
        let studies = studies.into_iter().map(|study| study.description).collect();
        Ok(NewbornCase { patient: local, studies, numbers })
    }

    /// Like [`Self::confirm_name`], unless that would release a study that the person was not shown.
    pub(crate) async fn confirm_shown_name(
        self: &Arc<Self>,
        caller: &Caller,
        confirmation: NameConfirmation,
    ) -> Result<NameOutcome> {
        let NameConfirmation { patient, number, name, reason, shown } = confirmation;
        if let Some(shown) = shown {
            let local = self.managed_patient_id(caller, &patient)?;
            let identities = self.identities.clone();
            let released = self.runtime.offload(move || identities.studies_to_release(&local)).await?;
            if released.iter().any(|study| !shown.contains(&study.description.study)) {
                return Ok(NameOutcome::StudyNotShown);
            }
        }
        let decided = self.confirm_name(caller, &patient, (number.as_str(), name.as_str()), &reason).await?;
        Ok(NameOutcome::Confirmed(decided))
    }

    /// Records that a patient ID is a child's own by removing its parent's number. It is durable when this returns.
    pub(crate) async fn remove_parents_number(
        self: &Arc<Self>,
        caller: &Caller,
        patient: &str,
        number: &str,
        reason: &str,
    ) -> Result<()> {
        let why = Justification::new(&caller.user, reason)?;
        let local = self.managed_patient_id(caller, patient)?;
        let number = self.input.parse(number)?.unified();
        if !self.identities.numbers_in_rows(&local)?.contains(&number) {
            return Err(IdentityError::RowNotFound.into());
        }
        if !self.identities.borrowed_numbers(&local)?.contains(&number) {
            return Err(IdentityError::NewbornUnderParent.into());
        }
        self.remove_number(caller, &local, &number, &why).await
    }

    /// Removes a parent's number once corrections have given all of a patient ID's studies a child's birth date, if the
    /// parent has another patient ID. Returns whether the corrected study still needs review.
    pub(super) async fn remove_refuted_numbers(&self, caller: &Caller, uid: &str, why: &Justification) -> Result<bool> {
        let identities = &self.identities;
        let study = catalogue::study(self.catalogue.view(), uid)?;
        let study = study.ok_or_else(|| IdentityError::StudyNotFound(uid.to_owned()))?;
        if let Some(local) = identities.stated_patient_id(&study) {
            for number in identities.borrowed_numbers(&local)? {
                if self.is_refuted(&local, &number)? {
                    self.remove_number(caller, &local, &number, why).await?;
                }
            }
        }
        identities.is_under_review(&study)
    }

    fn is_refuted(&self, local: &Identifier, number: &Identifier) -> Result<bool> {
        let studies = self.identities.studies_of(local)?;
        let are_childs =
            studies.iter().all(|study| summary::demographics(&study.description).is_generation_after(number));
        Ok(are_childs && !self.identities.other_patient_ids(local, number)?.is_empty())
    }

    async fn remove_number(
        &self,
        caller: &Caller,
        local: &Identifier,
        number: &Identifier,
        why: &Justification,
    ) -> Result<()> {
        let written = number.reveal_command_form();
        let mut batch = Batch::new();
        let about = Concerning::Identifiers(vec![local.clone(), number.clone()]);
        let detail = message!("parent's number removed: {}", why.reason);
        self.crosswalk.audit()?.stage(&mut batch, caller, Action::IdentityDecided, &about, detail)?;
        let what = format!("removed {written}, which is a parent's number");
        log(&mut batch, self.runtime.clocks().wall.0, why, &local.reveal_command_form(), what);
        self.store.submit(batch)?;

        let (kind, value) = written.split_once(':').unwrap_or_default();
        let fields = [local.issuer().as_str(), local.reveal(), kind, value].map(str::to_owned).to_vec();
        let request = LoadCrosswalk { rows: vec![(1, fields)], remove: true, dry_run: false };
        let report = self.crosswalk.load_from(Source::Decision, caller, request).await?;
        match report.refused.into_iter().next() {
            Some((_, refusal)) => Err(refusal),
            None => Ok(()),
        }
    }
}

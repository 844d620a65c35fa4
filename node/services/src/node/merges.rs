//! Listing and undoing merges.

use tessera_api::Result;
use tessera_api::merges::{
    MergeApi, MergeConsent, MergeDecision, MergeItem, MergeSearch, MergeUndone, MergedPatient, PatientMerge,
};
use tessera_base::time::rfc3339;
use tessera_policy::Identifier;
use tessera_site::features::consent::ConsentChange;
use tessera_site::features::identity::{Listed, MergeEntry, PatientRecord, Undone};

use super::Context;

fn patient((id, record): (Identifier, PatientRecord)) -> MergedPatient {
    let PatientRecord { name, sex, birth_date, .. } = record;
    MergedPatient { id: id.reveal_command_form(), patient_id: id.reveal().to_owned(), name, sex, birth_date }
}

fn items(all: Vec<Listed>) -> Vec<MergeItem> {
    let item =
        |Listed { study_uid, accession, date, description }| MergeItem { study_uid, accession, date, description };
    all.into_iter().map(item).collect()
}

fn consent(change: &ConsentChange) -> MergeConsent {
    MergeConsent { consent: change.consent.to_string(), patient: change.patient.reveal_command_form() }
}

fn undone(it: Undone) -> MergeUndone {
    MergeUndone {
        time: rfc3339(it.at.0),
        by: it.by,
        reason: it.reason,
        pending: it.is_pending,
        returned_studies: items(it.returned_studies),
        returned_orders: items(it.returned_orders),
        studies_to_check: items(it.studies_to_check),
        orders_to_check: items(it.orders_to_check),
        removed_documents: it.removed_documents.iter().map(Identifier::reveal_command_form).collect(),
        shared_documents: it.shared_documents.iter().map(Identifier::reveal_command_form).collect(),
        ended_encounters: it.ended_encounters,
        ended_codes: it.ended_codes,
        ended_grants: it.ended_grants.iter().map(consent).collect(),
        added_denials: it.added_denials.iter().map(consent).collect(),
    }
}

pub(super) fn shown(entry: MergeEntry) -> PatientMerge {
    let (merged, by) = entry.made.map(|(at, by)| (rfc3339(at.0), by)).unzip();
    let (retired, survivor) = (patient(entry.retired), patient(entry.survivor));
    PatientMerge { retired, survivor, merged, by, undone: entry.undone.map(undone) }
}

impl MergeApi for Context {
    async fn list_merges(&self, body: MergeSearch) -> Result<Vec<PatientMerge>> {
        let merges = self.site().feeds.merges.list(&self.caller, body.patient.as_deref()).await?;
        Ok(merges.into_iter().map(shown).collect())
    }

    async fn undo_merge(&self, body: MergeDecision) -> Result<MergeUndone> {
        Ok(undone(self.site().feeds.merges.undo(&self.caller, &body.patient, &body.reason).await?))
    }

    async fn allow_merge(&self, body: MergeDecision) -> Result<()> {
        Ok(self.site().feeds.merges.allow(&self.caller, &body.patient, &body.reason).await?)
    }
}

//! Lets a restored holder recall what it disclosed after its backup.
//!
//! The ledger does not say which study a disclosure was of, so the requester keeps that and returns it. The holder
//! recognises its own disclosures by their IDs, which it derives from the request with its secret key. It tells the
//! requester nothing about the patient that the requester has not said itself.

use tessera_consensus::UnixMillis;
use tessera_federation::DisclosureId;
use tessera_federation::wire::v2::Topic;
use tessera_policy::Purpose;
use tessera_storage::engine::Batch;

use super::Recalls;
use crate::Result;
use crate::catalogue::{LocalPatient, StudyRecord};
use crate::features::disclosure::{
    Disclosed, Holder, OLDEST_RECEIVED, RECEIVED_DISCLOSURES, Received, SIGNED_RECEIPTS, offered_text,
};
use crate::features::messages::Parties;
use crate::features::provenance::{Cause, Ground, Label, Recall};
use crate::features::validity::Validity;

impl Disclosed {
    /// Gives a returned disclosure the present facts as its grounds, apart from the patient ID that the requester saw.
    pub(super) fn complete(&mut self, validity: &Validity, study: &StudyRecord, purpose: Purpose) -> Result<()> {
        let ([], [Ground::Patient { study: uid, patient }]) = (&self.patient[..], &self.grounds[..]) else {
            return Ok(());
        };
        let (mut now, seen) =
            (Self::of(validity, study, purpose)?, LocalPatient::of(&study.patient.issuer, &patient.patient_id));
        if !seen.patient_id.is_empty() && patient.patient_id != study.description.patient_id {
            now.grounds.insert(0, Ground::Patient { study: uid.clone(), patient: seen });
        }
        // Only a doubt that was known at the time excuses a disclosure, and that is lost.
        now.grounds.push(Ground::Undoubted(uid.clone()));
        (self.patient, self.grounds, self.versions) = (now.patient, now.grounds, now.versions);
        self.label.is_private = now.label.is_private;
        Ok(())
    }
}

impl Recalls {
    pub(crate) fn prune_received(&self, before: UnixMillis) -> Result<()> {
        let store = &self.holder.store;
        let all = RECEIVED_DISCLOSURES.ordered(store, &OLDEST_RECEIVED, vec![Vec::new()], None)?;
        let mut old = all.take_while(|found| !found.as_ref().is_ok_and(|(_, it)| it.request.created >= before));
        old.try_for_each(|found| RECEIVED_DISCLOSURES.remove(store, &found?.1.id).map(drop))
    }

    pub(crate) fn received(&self, id: &DisclosureId) -> Result<Option<Received>> {
        let store = &self.holder.store;
        let Some(mut it) = RECEIVED_DISCLOSURES.get(store, id)? else { return Ok(None) };
        // Each attempt of a transfer has its own request ID.
        let signed = SIGNED_RECEIPTS.get(store, &(*id, false))?;
        it.request.id = signed.map_or(it.request.id, |signed| signed.receipt.retrieval);
        Ok(Some(it))
    }

    /// At the holder: watches a lost disclosure again. One that it cannot verify is recalled, except in an emergency.
    pub(crate) fn take_returned(&self, mut batch: Batch, (own, other): &Parties, it: Received) -> Result<bool> {
        let (holder, Received { id, request, .. }) = (&self.holder, &it);
        if request.study.site != *own || request.requester_site != *other {
            return Ok(false);
        }
        if holder.has_disclosure(id)? {
            return Ok(true);
        }
        let uid = request.study.study_uid.as_str();
        let label = Label {
            patient_name: offered_text(&it.patient_name),
            study_date: offered_text(&it.study_date),
            examination: offered_text(&it.examination),
            is_private: true,
        };
        let is_verified = *id == DisclosureId::of(&holder.ledger.node(), &holder.derived_nonce(request));
        if is_verified {
            self.audit.put_returned(*id, request, &offered_text(&it.patient_id))?;
        }
        if is_verified && Holder::is_watched(request) {
            let seen = LocalPatient { issuer: String::new(), patient_id: offered_text(&it.patient_id) };
            let (grounds, (patient, class, versions)) =
                (vec![Ground::Patient { study: uid.into(), patient: seen }], Default::default());
            let then = Disclosed { patient, grounds, class, versions, label, is_unconfirmed: false };
            holder.watched.add(*id, request.created.min(holder.now()), request, then)?;
            holder.catalogue.touch(uid);
        } else if Holder::is_watched(request) && request.break_glass.is_none() {
            let (study, user) = (request.study.clone(), request.user.user().clone());
            let recall = Recall { disclosure: *id, study, user, cause: Cause::Restricted, label, only_for: Vec::new() };
            self.messages.put(&mut batch, (own.clone(), other.clone(), Topic::RECALL), *id.as_bytes(), &recall)?;
        }
        self.messages.submit(batch).map(|_| true)
    }
}

//! Lets a restored holder recall what it disclosed after its backup.
//!
//! The ledger does not say which study a disclosure was of, so the requester keeps that and returns it. The holder
//! recognises its own disclosures by their IDs, which it derives from the request with its secret key. It tells the
//! requester nothing about the patient that the requester has not said itself.

use serde::{Deserialize, Serialize};
use tessera_consensus::UnixMillis;
use tessera_consensus::wire::encode;
use tessera_federation::retrieve::Intent;
use tessera_federation::retrieve::wire::v1::{self, Challenge, RetrievalRequest};
use tessera_federation::wire::v2::{OFFERED_TEXT_CHARS_MAX, Topic};
use tessera_federation::{DisclosureId, machine};
use tessera_policy::Purpose;
use tessera_storage::engine::Batch;

use super::{Cause, Disclosed, Label, Recall, Recalls};
use crate::Result;
use crate::catalogue::{Description, LocalPatient, StudyRecord};
use crate::features::audit::DISCLOSURES;
use crate::features::disclosure::{Holder, SIGNED_RECEIPTS};
use crate::features::messages::Parties;
use crate::features::validity::{Ground, Validity};
use crate::store::{Ordered, Store, tables};

/// Far more than a holder has sessions.
const RECENT_REQUESTS_MAX: usize = 1_024;

static OLDEST: Ordered<Received> =
    Ordered { name: "oldest", terms: |_| vec![Vec::new()], position: |it| it.request.created.0 };

tables! {
    /// Disclosure: what this requester returns if the holder is restored.
    RECEIVED_DISCLOSURES: Table<DisclosureId, Received> {
        number: Prefix::ReceivedDisclosures, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen,
        indexes: [OLDEST], owner: Copy, restore: Backup, correction: Follows,
        deletion: When("the holder can no longer recall it, after a year"),
    }
}

/// A disclosure as its requester knows it. The order of fields is part of the wire and disk formats.
#[derive(Serialize, Deserialize)]
pub(crate) struct Received {
    pub id: DisclosureId,
    /// Without the holder's challenge.
    pub request: RetrievalRequest,
    /// As in the images. They are empty until the copy is complete.
    patient_id: String,
    patient_name: String,
    study_date: String,
    examination: String,
}

fn short(text: &str) -> String {
    text.chars().take(OFFERED_TEXT_CHARS_MAX).collect()
}

impl Received {
    /// Forgets the patient of a study that may have been erased.
    pub(super) fn remove_name(store: &Store, batch: &mut Batch, recall: &Recall) -> Result<()> {
        let kept = RECEIVED_DISCLOSURES.get(store, &recall.disclosure)?;
        if let Some(it) = kept.filter(|it| it.request.study == recall.study) {
            let unnamed =
                Self { patient_id: String::new(), patient_name: String::new(), examination: String::new(), ..it };
            RECEIVED_DISCLOSURES.put(store, batch, &recall.disclosure, &unnamed);
        }
        Ok(())
    }

    /// At the requester: keeps a disclosure that its holder may lose.
    pub fn keep(validity: &Validity, id: DisclosureId, intent: &Intent, copy: &StudyRecord) -> Result<()> {
        let Intent { id: retrieval, holder, site, user, study, purpose, basis, break_glass, seen, .. } = intent.clone();
        let request = RetrievalRequest {
            version: v1::VERSION,
            id: retrieval,
            federation: validity.ledger.replica().federation(),
            challenge: Challenge::from_bytes([0; 32]),
            requester: validity.ledger.node(),
            requester_site: site,
            holder,
            user,
            study,
            purpose,
            basis,
            break_glass,
            created: validity.clock.now(),
            seen,
        };
        // No recall would take the name off the disclosure of a case or review.
        let unnamed = Description { patient_id: copy.description.patient_id.clone(), ..Description::default() };
        let it = if Holder::is_watched(&request) { &copy.description } else { &unnamed };
        let [patient_id, patient_name, study_date] =
            [&it.patient_id, &it.patient_name, &it.study_date].map(|it| short(it));
        let examination = short(format!("{} {}", it.modality, it.study_description).trim());
        let received = Self { id, request, patient_id, patient_name, study_date, examination };
        RECEIVED_DISCLOSURES.write(&validity.store, &id, &received).map(drop)
    }
}

impl Holder {
    fn derived_nonce(&self, request: &RetrievalRequest) -> [u8; 16] {
        let RetrievalRequest { id, requester_site, user, study, purpose, basis, break_glass, .. } = request;
        self.registrations
            .local_record_id(&encode(&("disclosure", id, requester_site, user, study, purpose, basis, break_glass)))
            .1
    }

    fn has_disclosure(&self, id: &DisclosureId) -> Result<bool> {
        Ok(DISCLOSURES.get(&self.store, &id)?.is_some())
    }

    /// The nonce of a new disclosure's ID. A repeated request gets a random one, so that it is recorded too.
    pub(crate) fn disclosure_nonce(&self, request: &RetrievalRequest) -> Result<[u8; 16]> {
        let nonce = self.derived_nonce(request);
        let id = DisclosureId::of(&self.ledger.node(), &nonce);
        let is_taken = self.is_repeated(request)
            || self.has_disclosure(&id)?
            || machine::disclosure(self.ledger.state(), &id)?.is_some();
        Ok(if is_taken { self.runtime.random() } else { nonce })
    }

    /// Whether a recent session, whose disclosure may not be stored yet, had this request ID.
    fn is_repeated(&self, request: &RetrievalRequest) -> bool {
        let mut recent = crate::lock(&self.watched.recent_requests);
        let is_known = recent.contains(&request.id);
        recent.truncate(RECENT_REQUESTS_MAX);
        recent.push_front(request.id);
        is_known
    }
}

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
    /// What the other site has disclosed to this one, and when.
    pub(crate) fn shared(&self, (own, other): &Parties) -> Result<Vec<(UnixMillis, DisclosureId)>> {
        let is_shared = |it: &RetrievalRequest| it.requester_site == *own && it.study.site == *other;
        let shared = |it: Received| is_shared(&it.request).then_some((it.request.created, it.id));
        RECEIVED_DISCLOSURES.scan(&self.holder.store).filter_map(|found| found.map(shared).transpose()).collect()
    }

    pub(crate) fn prune_received(&self, before: UnixMillis) -> Result<()> {
        let store = &self.holder.store;
        let all = RECEIVED_DISCLOSURES.ordered(store, &OLDEST, vec![Vec::new()], None)?;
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
            patient_name: short(&it.patient_name),
            study_date: short(&it.study_date),
            examination: short(&it.examination),
            is_private: true,
        };
        let is_verified = *id == DisclosureId::of(&holder.ledger.node(), &holder.derived_nonce(request));
        if is_verified {
            self.audit.put_returned(*id, request, &short(&it.patient_id))?;
        }
        if is_verified && Holder::is_watched(request) {
            let seen = LocalPatient { issuer: String::new(), patient_id: short(&it.patient_id) };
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

//! What a requester keeps of each disclosure, and the IDs by which a restored holder recognises its own.

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::retrieve::Intent;
use tessera_federation::retrieve::wire::v1::{self, Challenge, RetrievalRequest};
use tessera_federation::wire::v2::OFFERED_TEXT_CHARS_MAX;
use tessera_federation::{DisclosureId, machine};
use tessera_storage::engine::Batch;

use super::{Holder, SIGNED_RECEIPTS};
use crate::Result;
use crate::catalogue::copies::CopyId;
use crate::catalogue::{Description, StudyRecord};
use crate::features::audit::DISCLOSURES;
use crate::features::messages::note_exchange;
use crate::features::provenance::{Cause, Recall};
use crate::features::validity::Validity;
use crate::store::moving::moves;
use crate::store::{Ordered, Store, tables};

/// Far more than a holder has sessions.
const RECENT_REQUESTS_MAX: usize = 1_024;

pub(crate) static OLDEST_RECEIVED: Ordered<Received> =
    Ordered { name: "oldest", terms: |_| vec![Vec::new()], position: |it| it.request.created.0 };

tables! {
    /// Disclosure: what this requester returns if the holder is restored.
    pub(crate) RECEIVED_DISCLOSURES: Table<DisclosureId, Received> {
        number: Prefix::ReceivedDisclosures, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen,
        indexes: [OLDEST_RECEIVED], owner: Copy, restore: Backup, correction: Follows,
        deletion: When("the holder can no longer recall it, after a year"),
    }
}

moves! {
    find [RECEIVED_DISCLOSURES] |packer, _: &SiteId| {
        packer.scan(&RECEIVED_DISCLOSURES, |it| (&it.request.requester_site, it.id))?;
    }
    find [SIGNED_RECEIPTS] |packer, received: &Received| {
        packer.copy(&SIGNED_RECEIPTS, &(received.id, false))?;
    }
}

/// A disclosure as its requester knows it. The order of fields is part of the wire and disk formats.
#[derive(Serialize, Deserialize)]
pub(crate) struct Received {
    pub id: DisclosureId,
    /// Without the holder's challenge.
    pub request: RetrievalRequest,
    /// As in the images. They are empty until the copy is complete.
    pub patient_id: String,
    pub patient_name: String,
    pub study_date: String,
    pub examination: String,
}

pub(crate) fn offered_text(text: &str) -> String {
    text.chars().take(OFFERED_TEXT_CHARS_MAX).collect()
}

impl Received {
    /// Forgets the patient of a study that may have been erased.
    pub(crate) fn remove_name(store: &Store, batch: &mut Batch, recall: &Recall) -> Result<()> {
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
        let copy_id = CopyId { holder: study.site.clone(), record: study.record, revision: study.revision };
        let _listing = crate::lock(&validity.origins.listing);
        let may_be_erased = validity.origins.recalls(&copy_id)?.remove(&id) == Some((Cause::Restricted, Vec::new()));
        // Recalls compare disclosures by their start, and a long transfer may end after a later one.
        let kept = RECEIVED_DISCLOSURES.get(&validity.store, &id)?;
        let created = kept.map_or_else(|| validity.clock.now(), |kept| kept.request.created);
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
            created,
            seen,
        };
        // No recall would take the name off the disclosure of a case or review.
        let unnamed = Description { patient_id: copy.description.patient_id.clone(), ..Description::default() };
        let it = match (may_be_erased, Holder::is_watched(&request)) {
            (true, _) => &Description::default(),
            (false, true) => &copy.description,
            (false, false) => &unnamed,
        };
        let [patient_id, patient_name, study_date] =
            [&it.patient_id, &it.patient_name, &it.study_date].map(|it| offered_text(it));
        let examination = offered_text(format!("{} {}", it.modality, it.study_description).trim());
        let received = Self { id, request, patient_id, patient_name, study_date, examination };
        let parties = (received.request.requester_site.clone(), received.request.study.site.clone());
        let mut batch = Batch::new();
        RECEIVED_DISCLOSURES.put(&validity.store, &mut batch, &id, &received);
        note_exchange(&validity.store, &mut batch, parties, *id.as_bytes())?;
        validity.store.submit(batch).map(drop)
    }
}

impl Holder {
    pub(crate) fn derived_nonce(&self, request: &RetrievalRequest) -> [u8; 16] {
        let RetrievalRequest { id, requester_site, user, study, purpose, basis, break_glass, .. } = request;
        self.registrations
            .local_record_id(&encode(&("disclosure", id, requester_site, user, study, purpose, basis, break_glass)))
            .1
    }

    pub(crate) fn has_disclosure(&self, id: &DisclosureId) -> Result<bool> {
        Ok(DISCLOSURES.get(&self.store, id)?.is_some())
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

//! Transfers without pixels: the holder decides, and its catalogue entries are copied.

use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::{self, Challenge, Party, Receipt, Refusal, RetrievalRequest};
use tessera_federation::retrieve::{Failure, Ruling, Summary};

use super::founding::Credentials;
use super::ports::Network;
use crate::catalogue::copies::CopyId;
use crate::ledger::Changes;
use crate::ports::{Direction, Transfer, Transfers};
use crate::{catalogue, lock};

pub struct TestTransfers {
    pub(super) network: Arc<Network>,
    pub(super) own: Credentials,
    /// What running transfers would have been told.
    pub(super) changes: Mutex<Changes>,
}

impl TestTransfers {
    pub fn last_changes(&self) -> Changes {
        *lock(&self.changes)
    }

    async fn await_offer(&self) {
        let delayed = lock(&self.network.delayed_offer).take();
        if let Some(delayed) = delayed {
            delayed.await.unwrap_or_default();
        }
    }

    async fn copy(&self, transfer: Transfer) -> Result<Summary, Failure> {
        let (it, time, requester) = ((transfer.next_intent)(), (transfer.now)(), self.own.node);
        let site = lock(&self.network.sites)[&requester].upgrade().expect("it is running");
        let other = self.network.reach_holder(it.holder).map_err(|error| Failure::Unreachable(error.0))?;
        let (version, federation, challenge) =
            (v1::VERSION, site.base.ledger.replica().federation(), Challenge::from_bytes([1; 32]));
        let (holder, retrieval, commitment) = (it.holder, it.id, it.study.commitment);
        let request = RetrievalRequest {
            version,
            id: retrieval,
            federation,
            challenge,
            requester,
            requester_site: it.site,
            holder,
            user: it.user,
            study: it.study,
            purpose: it.purpose,
            basis: it.basis,
            break_glass: it.break_glass,
            created: time,
            seen: it.seen,
        };
        let refused = |code, reasons| {
            let (retrieval, seen) = (Some(retrieval), None);
            let refusal =
                Refusal { version, federation, holder, requester, challenge, retrieval, code, reasons, time, seen };
            Failure::Refused(Box::new(refusal.sign(&self.own.command)))
        };
        let manifest = match other.disclosure.holder.rule(&request).await.map_err(|_| Failure::Broken)? {
            Ruling::Allow(allowed) => allowed.manifest,
            Ruling::Deny { code, reasons } => return Err(refused(code, reasons)),
        };
        let nonce = other.disclosure.holder.disclosure_nonce(&request).expect("a working disk");
        let (disclosure, objects) = (DisclosureId::of(&holder, &nonce), manifest.objects.len() as u32);
        other.disclosure.holder.watch(disclosure, &request).expect("a working disk");
        other.users.audit.record_disclosed(&request, objects);
        self.await_offer().await;
        if !transfer.is_joining {
            site.base.catalogue.begin_copy(&transfer.copy, &manifest, time.0, time.0).expect("a working disk");
            (transfer.offered)(disclosure);
        }
        for listed in manifest.objects.iter().filter(|_| !transfer.is_joining) {
            let object =
                catalogue::object(other.base.catalogue.view(), listed.sop_instance.as_str()).expect("a working disk");
            site.base.catalogue.add_to_copy(&transfer.copy, &object.expect("it is listed")).expect("a working disk");
            let paused = lock(&self.network.paused_transfer).take();
            if let Some(paused) = paused
                && let Some(code) = paused.await.map_err(|_| Failure::Broken)?
            {
                return Err(refused(code, Vec::new()));
            }
        }
        let (by, transcript, bytes, complete) = (Party::Requester, commitment, 0, true);
        let receipt = Receipt {
            version,
            federation,
            retrieval,
            disclosure,
            by,
            requester,
            holder,
            commitment,
            objects,
            transcript,
            bytes,
            complete,
            time,
        };
        let (receipt, missing) = (receipt.sign(&self.own.command), Vec::new());
        Ok(Summary {
            disclosure,
            held: objects,
            missing,
            received_bytes: 0,
            reused_bytes: 0,
            receipt,
            holder_receipt: None,
        })
    }
}

impl Transfers for TestTransfers {
    fn fetch(&self, transfer: Transfer) -> BoxFuture<'_, Result<Summary, Failure>> {
        Box::pin(self.copy(transfer))
    }

    fn hurry(&self, copy: &CopyId) {
        lock(&self.network.hurried).insert(copy.clone());
    }

    fn take_spare(&self, _: Direction, _: usize) -> bool {
        !lock(&self.network.busy).contains(&self.own.node)
    }

    fn access_changed(&self, changes: Changes) {
        *lock(&self.changes) = changes;
    }
}

//! Storage Commitment Push Model as SCP (PS3.4 annex J).
//!
//! A request is durable before it is acknowledged, and stays so until the device has answered its report. The objects
//! are checked for each attempt, so a report is true when it is sent.

use std::sync::Arc;

use tessera_api::devices::Service;
use tessera_base::internal::spawn_blocking;
use tessera_consensus::SiteId;
use tessera_dicom::dimse::commitment::{REQUEST_COMMITMENT, Reference, Request, SOP_CLASS, SOP_INSTANCE};
use tessera_dicom::dimse::identifier::{self, Identifier, TextEncoding};
use tessera_dicom::dimse::{Command, field, status};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::IMPLICIT_LITTLE;
use tessera_services::Node;
use tessera_services::dimse::scu::{self, ScuError};
use tessera_site::catalogue;
use tessera_site::features::commitments::{Commitment, CommitmentQueue, Unreported};
use tessera_storage::pixels::ObjectHash;

use super::exchange::{End, Outcome};
use super::requester::Requester;

pub struct Commitments {
    node: Arc<Node>,
    queue: CommitmentQueue,
}

/// A report that its association may deliver. Once this is dropped, an undelivered one goes out on a new association.
pub struct Transaction {
    commitments: Arc<Commitments>,
    pending: Commitment,
}

impl Transaction {
    /// The N-EVENT-REPORT request and its data set.
    pub async fn report(&self, message_id: u16, syntax: &Uid) -> anyhow::Result<(Command, Vec<u8>)> {
        let (event_type, data_set) = self.commitments.report(&self.pending, syntax.clone()).await?;
        let request = Command::request(field::N_EVENT_REPORT, message_id, SOP_CLASS);
        Ok((Command { sop_instance: SOP_INSTANCE.to_owned(), type_id: Some(event_type), ..request }, data_set))
    }

    pub fn delivered(self) {
        if let Err(error) = self.commitments.queue.delivered(&self.pending) {
            tracing::warn!(%error, "failed to delete a commitment request; its report is repeated");
        }
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        if let Err(error) = self.commitments.queue.release(&self.pending) {
            tracing::warn!(%error, "failed to release a commitment report; it is sent later");
        }
    }
}

impl Commitments {
    pub(super) fn new(node: Arc<Node>) -> Arc<Self> {
        Arc::new(Self { queue: CommitmentQueue::new(&node.site.base), node })
    }

    /// Stores an N-ACTION request durably.
    pub(super) async fn accept(
        self: &Arc<Self>,
        command: &Command,
        requester: &Requester,
        action: &Identifier,
    ) -> Result<Transaction, End> {
        if command.sop_instance != SOP_INSTANCE {
            return Err(
                Outcome::new(status::NO_SUCH_INSTANCE, format!("the SOP instance must be {SOP_INSTANCE}")).into()
            );
        }
        if command.type_id != Some(REQUEST_COMMITMENT) {
            return Err(Outcome::new(status::NO_SUCH_ACTION, "the action type must be 1").into());
        }
        let request = Request::of(action).map_err(|error| Outcome::new(status::INVALID_ARGUMENT, error))?;
        let (device, called) = (requester.sender.calling_ae.as_str(), requester.sender.called_ae.as_str());
        let (site, now) = (requester.caller.site.clone(), self.node.site.base.clock.now());
        let pending = Commitment::new(device, &request.transaction, site, called, now);
        if !self.queue.accept(&pending, &request).await? {
            let why = "too many undelivered reports; check the registered address";
            return Err(Outcome::new(status::RESOURCE_LIMITATION, why).into());
        }
        Ok(Transaction { commitments: self.clone(), pending })
    }

    /// The event type and data set that describe the objects' present state.
    async fn report(self: &Arc<Self>, pending: &Commitment, syntax: Uid) -> anyhow::Result<(u16, Vec<u8>)> {
        let (this, pending) = (self.clone(), pending.clone());
        let check = move || {
            let stored = this.queue.objects(&pending)?;
            let request: Request = stored.ok_or_else(|| anyhow::anyhow!("the report has been delivered already"))?;
            let failures = request.references.iter().map(|reference| this.failure(reference, &pending.site));
            let (event_type, data) = request.report(&failures.collect::<anyhow::Result<Vec<_>>>()?, &pending.called_ae);
            anyhow::Ok((event_type, identifier::encode(&data, &syntax, TextEncoding::Utf8)?))
        };
        let report = spawn_blocking(check).await??;
        // A catalogue entry is visible before it is durable.
        self.node.site.base.store.sync().await?;
        Ok(report)
    }

    /// Why an object is not committed. Quarantined objects, working copies and other sites' objects count as absent.
    fn failure(&self, reference: &Reference, site: &SiteId) -> anyhow::Result<Option<u16>> {
        let archive = &self.node.archive;
        let view = archive.catalogue().view();
        let stored = match catalogue::object(view, &reference.sop_instance)? {
            Some(own) => catalogue::study(view, &own.description.study)?.map(|study| (study.site, own)),
            None => {
                catalogue::annotations::object(view, &reference.sop_instance)?.map(|it| (it.receipt.site.clone(), it))
            }
        };
        let Some((owner, object)) = stored else {
            return Ok(Some(status::NO_SUCH_INSTANCE));
        };
        // A cache makes no promise to keep an object.
        Ok(if owner != site.as_str() || catalogue::cache::is_evictable(view, &object)? {
            Some(status::NO_SUCH_INSTANCE)
        } else if object.description.sop_class != reference.sop_class {
            Some(status::CLASS_INSTANCE_CONFLICT)
        } else if object.is_damaged || !archive.pixels().contains(&ObjectHash::blake3(object.hash))? {
            Some(status::PROCESSING_FAILURE)
        } else {
            None
        })
    }

    /// The worker that delivers reports on new associations.
    pub(super) async fn deliver(self: Arc<Self>) -> tessera_site::Result<()> {
        self.queue.run(|pending| self.attempt(pending)).await
    }

    async fn attempt(self: &Arc<Self>, pending: Arc<Commitment>) -> Result<(), Unreported> {
        let device = &pending.device;
        if self.node.archive.devices().named(device).is_none_or(|it| !it.allows(Service::Commit)) {
            tracing::warn!(device, "dropped a commitment report, because the device may no longer ask for one");
            return Ok(());
        }
        self.call(&pending).await.map_err(|error| match error.downcast_ref() {
            Some(ScuError::Failed { .. }) | None => Unreported::Failed(format!("{device}: {error:#}")),
            Some(_) => Unreported::Unreachable(format!("{device}: {error:#}")),
        })
    }

    async fn call(self: &Arc<Self>, pending: &Commitment) -> anyhow::Result<()> {
        let peer = tessera_services::devices::peer(self.node.archive.devices(), &pending.device)?;
        let (event_type, data_set) = self.report(pending, Uid::parse(IMPLICIT_LITTLE)?).await?;
        Ok(scu::report_commitment(&peer, event_type, &data_set).await?)
    }
}

//! Brings the receipts of both sides of a retrieval into the ledger.
//!
//! The holder's follows its disclosure through the same outbox. The requester's waits here until the disclosure is
//! certified, because the ledger rejects a receipt that comes first. The ledger keeps only hashes, so each side stores
//! its signed receipt.
//!
//! A crash can lose a receipt: a holder may end before it is acknowledged, and a requester that ends before its last
//! object is durable fetches again under a new disclosure.

use std::sync::Arc;

use tessera_consensus::Lane;
use tessera_federation::outbox::Draft;
use tessera_federation::retrieve::wire::v1::{Party, SignedReceipt};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, ReceiptPublic};
use tessera_federation::{DisclosureId, machine};
use tessera_storage::engine::Batch;

use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::retry::{Round, Trigger, retry_on_error, run_rounds};
use crate::store::{Prefix, Store, side_name};
use crate::submission::{CommandContext, Commands};
use crate::{DAY_MS, Result};

/// Waiting receipts that are read at a time.
const WAITING_MAX: usize = 10_000;
/// A holder may have lost the disclosure with its machine, and receipts that wait for ever would crowd out others.
const WAIT_MS_MAX: u64 = 30 * DAY_MS;

pub struct Receipts {
    pub(crate) commands: Arc<Commands>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) added: Trigger,
}

fn draft(receipt: &ReceiptPublic) -> Draft {
    CommandContext::None.draft(Lane::Bulk, v1::RECEIPT, receipt.to_bytes(), None)
}

impl Receipts {
    fn with_signed(&self, receipt: &SignedReceipt) -> Batch {
        let mut batch = Batch::new();
        let it = &receipt.receipt;
        let name = side_name(it.disclosure.as_bytes(), it.holder == it.requester && it.by == Party::Holder);
        self.store.put(&mut batch, Prefix::SignedReceipts, &name, receipt);
        batch
    }

    /// Queues the holder's receipt durably.
    pub async fn record_as_holder(&self, receipt: &SignedReceipt) -> Result<()> {
        self.commands.enqueue_durably(draft(&ReceiptPublic::of(receipt)), self.with_signed(receipt)).await
    }

    /// Stores the requester's receipt durably. The worker queues it later.
    pub(crate) async fn record_as_requester(&self, receipt: &SignedReceipt) -> Result<()> {
        let (mut batch, public) = (self.with_signed(receipt), ReceiptPublic::of(receipt));
        self.store.put(&mut batch, Prefix::PendingReceipts, public.disclosure.as_bytes(), &public);
        let ticket = self.store.submit(batch)?;
        self.added.fire();
        self.store.durable(ticket).await
    }

    /// The requester's receipts that are not queued yet.
    pub fn waiting(&self) -> Result<Vec<ReceiptPublic>> {
        self.store.all(Prefix::PendingReceipts, WAITING_MAX)
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        run_rounds(&*self.runtime, &self.ledger, &self.added, || async { self.queue_waiting() }).await
    }

    /// Queues the waiting receipts whose disclosure is certified.
    pub(crate) fn queue_waiting(&self) -> Result<Round> {
        let mut round = Round::Done;
        for receipt in self.waiting()? {
            let mut batch = Batch::new();
            self.store.delete(&mut batch, Prefix::PendingReceipts, receipt.disclosure.as_bytes());
            // An uncertified disclosure could follow its receipt after a recovery of the core.
            let disclosure = machine::disclosure(self.ledger.state(), &receipt.disclosure)?;
            let written = if disclosure.is_some_and(|disclosure| self.ledger.is_certified(disclosure.index)) {
                self.commands.enqueue(vec![draft(&receipt)], batch)
            } else if self.has_timed_out(&receipt.disclosure)? {
                self.store.submit(batch)
            } else {
                round = Round::Retry;
                continue;
            };
            if retry_on_error(written.map(drop), "a receipt")? == Round::Retry {
                return Ok(Round::Retry);
            }
        }
        Ok(round)
    }

    fn has_timed_out(&self, disclosure: &DisclosureId) -> Result<bool> {
        let signed: Option<SignedReceipt> = self.store.get(Prefix::SignedReceipts, disclosure.as_bytes())?;
        let Some(SignedReceipt { receipt, .. }) = signed else { return Ok(true) };
        // By the core's clocks, because this node's may be a month ahead for an hour.
        let has_timed_out = self.ledger.certified_at().unwrap_or_default().since(receipt.time) > WAIT_MS_MAX;
        if has_timed_out {
            tracing::error!(
                holder = self.ledger.node_name(&receipt.holder),
                ?disclosure,
                "the holder sent images a month ago but never recorded the disclosure in the ledger; contact its \
                 operator"
            );
        }
        Ok(has_timed_out)
    }
}

//! Brings the receipts of both sides of a retrieval into the ledger.
//!
//! The holder's follows its disclosure through the same outbox. The requester's waits here until the disclosure is
//! certified, because the ledger rejects a receipt that comes first. The ledger keeps only hashes, so each side stores
//! its signed receipt.
//!
//! A crash can lose a receipt: a holder may end before it is acknowledged, and a requester that ends before its last
//! object is durable fetches again under a new disclosure.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future;
use tessera_consensus::{Lane, UnixMillis};
use tessera_federation::outbox::Draft;
use tessera_federation::retrieve::wire::v1::{Party, SignedReceipt};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, ReceiptPublic};
use tessera_federation::{DisclosureId, machine};
use tessera_storage::engine::Batch;

use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, Round, Trigger, retry_on_error};
use crate::store::{Store, side_name, tables};
use crate::submission::{CommandContext, Commands};
use crate::{DAY_MS, Result, lock};

/// A holder may have lost the disclosure with its machine.
const WAIT_MS_MAX: u64 = 30 * DAY_MS;
/// The least wait of a receipt from before a restart, which a false certified time makes overdue at once.
/// A node that is switched off every evening must reach it.
const GRACE_MS: u64 = 4 * 3_600_000;
const EXPIRY_CHECK: Duration = Duration::from_secs(3_600);

tables! {
    /// Disclosure, and whether as the holder for another site of this node: the signed receipt.
    pub(crate) SIGNED_RECEIPTS: Table<(DisclosureId, bool), SignedReceipt> {
        number: Prefix::SignedReceipts, scope: Node, key: By(|it| side_name(it.0.as_bytes(), it.1)), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Kept, deletion: Never("the ledger has only its hash"),
    }
    /// Disclosure: this node's receipt as the requester, until it is queued for the ledger.
    PENDING_RECEIPTS: Table<DisclosureId, ReceiptPublic> {
        number: Prefix::PendingReceipts, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Impersonal,
        deletion: When("the disclosure is certified, or after 30 days"),
    }
}

pub struct Receipts {
    pub(crate) commands: Arc<Commands>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) added: Trigger,
    /// Until when each receipt waits at least, by the monotonic clock. While the wall clock is held, a receipt's own date
    /// can be months too early.
    pub(crate) kept_until: Mutex<BTreeMap<DisclosureId, UnixMillis>>,
}

fn draft(receipt: &ReceiptPublic) -> Draft {
    CommandContext::None.draft(Lane::Bulk, v1::RECEIPT, receipt.to_bytes(), None)
}

impl Receipts {
    fn with_signed(&self, receipt: &SignedReceipt) -> Batch {
        let mut batch = Batch::new();
        let it = &receipt.receipt;
        let name = (it.disclosure, it.holder == it.requester && it.by == Party::Holder);
        SIGNED_RECEIPTS.put(&self.store, &mut batch, &name, receipt);
        batch
    }

    /// Queues the holder's receipt durably.
    pub async fn record_as_holder(&self, receipt: &SignedReceipt) -> Result<()> {
        self.commands.enqueue_durably(draft(&ReceiptPublic::of(receipt)), self.with_signed(receipt)).await
    }

    /// Stores the requester's receipt durably. The worker queues it later.
    pub(crate) async fn record_as_requester(&self, receipt: &SignedReceipt) -> Result<()> {
        let (mut batch, public) = (self.with_signed(receipt), ReceiptPublic::of(receipt));
        PENDING_RECEIPTS.put(&self.store, &mut batch, &public.disclosure, &public);
        lock(&self.kept_until).insert(public.disclosure, self.runtime.monotonic().plus_ms(WAIT_MS_MAX));
        let ticket = self.store.submit(batch).inspect_err(|_| self.forget(&public.disclosure))?;
        self.added.fire();
        self.store.durable(ticket).await
    }

    /// The requester's receipts that are not queued yet.
    pub fn waiting(&self) -> Result<Vec<ReceiptPublic>> {
        PENDING_RECEIPTS.all(&self.store)
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        loop {
            let grew = self.ledger.on_growth();
            let round = self.queue_waiting().or_else(|error| retry_on_error(Err(error), "a receipt"))?;
            if PENDING_RECEIPTS.is_empty(&self.store).unwrap_or(false) {
                drop(grew);
                self.added.fired().await;
                continue;
            }
            let pause = if round == Round::Retry { RETRY_PAUSE_MAX } else { EXPIRY_CHECK };
            self.runtime.pace(ROUND_PAUSE).await;
            self.runtime.timeout(pause, future::select(grew, Box::pin(self.added.fired()))).await;
        }
    }

    /// Queues the waiting receipts whose disclosure is certified. Only a failed write needs a retry.
    pub(crate) fn queue_waiting(&self) -> Result<Round> {
        for receipt in self.waiting()? {
            let mut batch = Batch::new();
            PENDING_RECEIPTS.delete(&self.store, &mut batch, &receipt.disclosure);
            // An uncertified disclosure could follow its receipt after a recovery of the core.
            let disclosure = machine::disclosure(self.ledger.state(), &receipt.disclosure)?;
            let written = if disclosure.is_some_and(|disclosure| self.ledger.is_certified(disclosure.index)) {
                self.commands.enqueue(vec![draft(&receipt)], batch)
            } else if self.has_timed_out(&receipt.disclosure)? {
                self.store.submit(batch)
            } else {
                continue;
            };
            if retry_on_error(written.map(drop), "a receipt")? == Round::Retry {
                return Ok(Round::Retry);
            }
            self.forget(&receipt.disclosure);
        }
        Ok(Round::Done)
    }

    fn forget(&self, disclosure: &DisclosureId) {
        lock(&self.kept_until).remove(disclosure);
    }

    fn has_timed_out(&self, disclosure: &DisclosureId) -> Result<bool> {
        let signed = SIGNED_RECEIPTS.get(&self.store, &(*disclosure, false))?;
        let Some(SignedReceipt { receipt, .. }) = signed else { return Ok(true) };
        // By the core's clocks, because this node's may be a month ahead for an hour.
        let is_overdue = self.ledger.certified_at().unwrap_or_default().since(receipt.time) > WAIT_MS_MAX;
        let now = self.runtime.monotonic();
        let has_timed_out =
            is_overdue && now >= *lock(&self.kept_until).entry(*disclosure).or_insert_with(|| now.plus_ms(GRACE_MS));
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

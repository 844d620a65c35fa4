//! When a revocation or denial was recorded, and by when every holder enforces it.
//!
//! The recorded time is that of the ledger entry, so it is the same at every site. The deadline cannot be derived from
//! it: while an entry waits for its certification, holders may still get fresh certificates that lack it. But no such
//! certificate is dated after one that covers the entry. So the deadline is the time of a covering certificate plus the
//! freshness limit, and each node notes it for the first covering certificate that it receives. A node that was offline
//! receives a later one, and states a later deadline that is still true.
//!
//! The notes are kept with the ledger, because they are valid only for its entries. They are local, and in no digest.

use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::checkpoint::Certificate;
use tessera_consensus::clock::CLOCK_SKEW_MS_MAX;
use tessera_consensus::kernel::rewinds;
use tessera_consensus::replica::META;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{LedgerIndex, UnixMillis};
use tessera_federation::history::FoundConsent;
use tessera_federation::machine;
use tessera_federation::machine::contracts::unaware_until;
use tessera_federation::wire::v1::{CONSENT, REVOCATION};
use tessera_policy::ConsentId;
use tessera_storage::engine::{Batch, Ticket, prefix_end};

use crate::ledger::Ledger;
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::{Result, lock};

/// The core's clocks may differ from each other, and the holder's from theirs.
const SKEW_MS: u64 = 2 * CLOCK_SKEW_MS_MAX;
/// Followed by a certified size: the deadline of all entries below that size.
const DEADLINE_PREFIX: &[u8] = b"refusal deadline/";
const CURSOR_KEY: &[u8] = b"refusal cursor";
const RECORD_BYTES_MAX: usize = 64;

tables! {
    /// Consent: the deadline that the patient was given for its revocation.
    REVOCATION_TIMES: Table<ConsentId, (UnixMillis, UnixMillis)> {
        number: Prefix::RevocationTimes, scope: Federation, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Patient, restore: Backup, correction: Kept, deletion: Never("it is evidence"),
    }
}

moves! {
    find [REVOCATION_TIMES] |packer, found: &FoundConsent| {
        packer.copy(&REVOCATION_TIMES, &found.details.consent)?;
    }
}

/// The times of a revocation or denial; `None` until its entry is certified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RevocationTimes {
    /// Also `None` while the entry is pruned here.
    pub recorded: Option<UnixMillis>,
    /// From then on no holder acts against it, reachable or not.
    pub deadline: Option<UnixMillis>,
}

/// How far deadlines have been noted.
#[derive(Default, Serialize, Deserialize)]
struct Cursor {
    /// Consents and revocations in the ledger. Terms are sealed, so any consent may be a denial.
    count: u64,
    /// All of them lie below this size.
    needed: u64,
    /// The size of the last noted certificate.
    noted: u64,
}

pub struct Deadlines {
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    /// The ticket of the deadline that was fixed last.
    last_fixed: Mutex<Ticket>,
}

fn deadline_key(size: u64) -> Vec<u8> {
    [DEADLINE_PREFIX, &size.to_be_bytes()].concat()
}

impl Deadlines {
    pub(crate) fn new(store: Arc<Store>, ledger: Arc<Ledger>) -> Self {
        Self { store, ledger, last_fixed: Mutex::new(Ticket::ZERO) }
    }

    /// Notes the deadline of the consents and revocations that `certificate` is the first to cover. After a failure a
    /// later certificate gives the deadline.
    pub(crate) fn observe_certificate(&self, certificate: &Certificate) {
        if let Err(error) = self.note(certificate) {
            tracing::debug!(%error, "failed to note a revocation deadline; will retry");
        }
    }

    fn note(&self, certificate: &Certificate) -> Result<()> {
        let (view, size) = (self.ledger.state(), certificate.checkpoint().size.0);
        let cursor = view.get(META, CURSOR_KEY)?.map(|bytes| decode("deadline cursor", &bytes, RECORD_BYTES_MAX));
        let cursor: Cursor = cursor.transpose()?.unwrap_or_default();
        if size <= cursor.noted {
            return Ok(());
        }
        let count = machine::count(view, CONSENT)? + machine::count(view, REVOCATION)?;
        let needed = if count == cursor.count { cursor.needed } else { self.ledger.replica().size().0 };
        if needed <= cursor.noted {
            return Ok(());
        }
        let mut batch = Batch::new();
        batch.put(META, deadline_key(size), encode(&self.deadline_after(certificate.time())?));
        batch.put(META, CURSOR_KEY, encode(&Cursor { count, needed, noted: size }));
        Ok(self.ledger.replica().engine().submit(batch).map(drop)?)
    }

    /// When a holder stops whose newest certificate is dated `certified`, under any contract that it may believe in.
    fn deadline_after(&self, certified: UnixMillis) -> Result<UnixMillis> {
        let by_contract = unaware_until(self.ledger.state(), certified)?;
        let deadline = by_contract.max(certified.plus_ms(self.ledger.domain().freshness_limit_ms)).plus_ms(SKEW_MS);
        // Times are shown in whole seconds, and a bound must not be rounded down.
        Ok(UnixMillis::from_seconds(deadline.0.div_ceil(1_000)))
    }

    fn noted_deadline(&self, index: LedgerIndex) -> Result<Option<UnixMillis>> {
        let (from, to) = (deadline_key(index.0 + 1), prefix_end(DEADLINE_PREFIX));
        let first = self.ledger.state().scan(META, &from, to.as_deref(), 1)?.pop();
        Ok(first.map(|(_, bytes)| decode("deadline", &bytes, RECORD_BYTES_MAX)).transpose()?)
    }

    /// The ledger's time of a certified entry; `None` also while the entry is pruned here.
    pub(super) fn recorded_time(&self, index: LedgerIndex) -> Result<Option<UnixMillis>> {
        let entry = if self.ledger.is_certified(index) { self.ledger.replica().kept_entry(index)? } else { None };
        let Some(entry) = entry else { return Ok(None) };
        Ok(Some(rewinds::corrected(self.ledger.state(), index, Leaf::from_bytes(&entry.leaf)?.time)?))
    }

    /// Stores and returns the deadline of the entry at `index`, which revokes the grant `consent` or is the denial
    /// `consent`. What a patient was told then stays the same, even if the ledger is deleted and downloaded again.
    pub(super) fn fix(&self, consent: &ConsentId, index: LedgerIndex) -> Result<Option<UnixMillis>> {
        let newest = self.ledger.replica().certificate().filter(|newest| newest.checkpoint().size.contains(index));
        let Some(newest) = newest else { return Ok(None) };
        let mut last_fixed = lock(&self.last_fixed);
        if let Some((recorded, deadline)) = REVOCATION_TIMES.get(&self.store, consent)? {
            // A deadline that was fixed under a false time is late by that time's error.
            let error_ms = recorded.since(rewinds::corrected(self.ledger.state(), index, recorded)?);
            return Ok(
                Some(UnixMillis::from_seconds(deadline.0.saturating_sub(error_ms).div_ceil(1_000))).min(Some(deadline))
            );
        }
        let mut deadline = self.noted_deadline(index)?.map_or_else(|| self.deadline_after(newest.time()), Ok)?;
        // It may have been noted under a false time. The entry was certified before that ended.
        for rewind in rewinds::all(self.ledger.state())?.iter().filter(|it| index < it.entry) {
            deadline = deadline.min(self.deadline_after(rewind.right)?);
        }
        // A certificate may be dated slightly before the entry, by another node's clock.
        let recorded = self.recorded_time(index)?.unwrap_or_default();
        let deadline = deadline.max(recorded.plus_ms(self.ledger.domain().freshness_limit_ms + SKEW_MS));
        *last_fixed = REVOCATION_TIMES.write(&self.store, consent, &(recorded, deadline))?;
        Ok(Some(deadline))
    }

    /// The times to tell the patient. The deadline is durable when this returns.
    pub(crate) async fn times(&self, consent: &ConsentId, index: LedgerIndex) -> Result<RevocationTimes> {
        let times = RevocationTimes { recorded: self.recorded_time(index)?, deadline: self.fix(consent, index)? };
        let ticket = *lock(&self.last_fixed);
        if ticket > self.store.engine().durable() {
            self.store.durable(ticket).await?;
        }
        Ok(times)
    }
}

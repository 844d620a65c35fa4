//! When a revocation or denial was recorded, and by when every holder enforces it.
//!
//! The recorded time is that of the ledger entry, so it is the same at every site. The deadline cannot be derived from
//! it: while an entry waits for its certification, holders may still get fresh certificates that lack it. But no such
//! certificate is dated after one that covers the entry. So the deadline is the time of a covering certificate plus the
//! freshness limit, and each node notes it for the first covering certificate that it receives. A node that was offline
//! receives a later one, and states a later deadline that is still true.
//!
//! The notes are kept with the ledger, because they are valid only for its entries. They are local, and in no digest.

use serde::{Deserialize, Serialize};
use tessera_consensus::checkpoint::Certificate;
use tessera_consensus::clock::CLOCK_SKEW_MS_MAX;
use tessera_consensus::replica::META;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{LedgerIndex, UnixMillis};
use tessera_federation::machine;
use tessera_federation::machine::contracts::unaware_until;
use tessera_federation::wire::v1::{CONSENT, REVOCATION};
use tessera_policy::ConsentId;
use tessera_storage::engine::{Batch, prefix_end, wait_durable};

use super::vault::Shelf;
use super::{Member, rfc3339};

/// The core's clocks may differ from each other, and the holder's from theirs.
const SKEW_MS: u64 = 2 * CLOCK_SKEW_MS_MAX;
/// Followed by a certified size: the deadline of all entries below that size.
const DEADLINE_PREFIX: &[u8] = b"refusal deadline/";
const CURSOR_KEY: &[u8] = b"refusal cursor";
const RECORD_BYTES_MAX: usize = 64;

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

fn deadline_key(size: u64) -> Vec<u8> {
    [DEADLINE_PREFIX, &size.to_be_bytes()].concat()
}

impl Member {
    /// Notes the deadline of the consents and revocations that `certificate` is the first to cover. After a failure a
    /// later certificate gives the deadline.
    pub(super) fn note_deadline(&self, certificate: &Certificate) {
        if let Err(error) = self.try_note_deadline(certificate) {
            tracing::debug!(error = format!("{error:#}"), "failed to note a revocation deadline; will retry");
        }
    }

    fn try_note_deadline(&self, certificate: &Certificate) -> anyhow::Result<()> {
        let (view, size) = (self.replica.view(), certificate.checkpoint().size.0);
        let cursor = view.get(META, CURSOR_KEY)?.map(|bytes| decode("deadline cursor", &bytes, RECORD_BYTES_MAX));
        let cursor: Cursor = cursor.transpose()?.unwrap_or_default();
        if size <= cursor.noted {
            return Ok(());
        }
        let count = machine::count(view, CONSENT)? + machine::count(view, REVOCATION)?;
        let needed = if count == cursor.count { cursor.needed } else { self.replica.size().0 };
        if needed <= cursor.noted {
            return Ok(());
        }
        let mut batch = Batch::new();
        batch.put(META, deadline_key(size), encode(&self.deadline_after(certificate.time())?));
        batch.put(META, CURSOR_KEY, encode(&Cursor { count, needed, noted: size }));
        Ok(self.replica.engine().submit(batch).map(drop)?)
    }

    /// When a holder stops whose newest certificate is dated `certified`, under any contract that it may believe in.
    fn deadline_after(&self, certified: UnixMillis) -> anyhow::Result<UnixMillis> {
        let by_contract = unaware_until(self.replica.view(), certified)?;
        let deadline = by_contract.max(certified.plus_ms(self.domain.freshness_limit_ms)).plus_ms(SKEW_MS);
        // Times are shown in whole seconds, and a bound must not be rounded down.
        Ok(UnixMillis::from_seconds(deadline.0.div_ceil(1_000)))
    }

    fn noted_deadline(&self, index: LedgerIndex) -> anyhow::Result<Option<UnixMillis>> {
        let (from, to) = (deadline_key(index.0 + 1), prefix_end(DEADLINE_PREFIX));
        let first = self.replica.view().scan(META, &from, to.as_deref(), 1)?.pop();
        Ok(first.map(|(_, bytes)| decode("deadline", &bytes, RECORD_BYTES_MAX)).transpose()?)
    }

    /// The ledger's time of a certified entry; `None` also while the entry is pruned here.
    pub(super) fn recorded_time(&self, index: LedgerIndex) -> anyhow::Result<Option<UnixMillis>> {
        let entry = if self.is_certified(index) { self.replica.kept_entry(index)? } else { None };
        Ok(entry.map(|entry| Leaf::from_bytes(&entry.leaf)).transpose()?.map(|leaf| leaf.time))
    }

    /// From when no holder, reachable or not, acts against the entry at `index`, which revokes the grant `consent` or is
    /// the denial `consent`. `None` until the entry is certified.
    fn deadline(&self, consent: &ConsentId, index: LedgerIndex) -> anyhow::Result<Option<UnixMillis>> {
        let newest = self.replica.certificate().filter(|certificate| certificate.checkpoint().size.contains(index));
        let Some(newest) = newest else { return Ok(None) };
        let engine = &**self.archive.engine();
        // The first time is unused; earlier versions showed it as the recorded time.
        let told: Option<(UnixMillis, UnixMillis)> =
            self.vault.get(engine, Shelf::RevocationTimes, consent.as_bytes())?;
        if let Some((_, deadline)) = told {
            return Ok(Some(deadline));
        }
        let deadline = self.noted_deadline(index)?.map_or_else(|| self.deadline_after(newest.time()), Ok)?;
        // A certificate may be dated slightly before the entry, by another node's clock.
        let recorded = self.recorded_time(index)?.unwrap_or_default();
        let deadline = deadline.max(recorded.plus_ms(self.domain.freshness_limit_ms + SKEW_MS));
        // What a patient was told stays the same, even if the ledger is deleted and downloaded again.
        let mut batch = Batch::new();
        self.vault.put(&mut batch, Shelf::RevocationTimes, consent.as_bytes(), &(recorded, deadline));
        wait_durable(engine, engine.submit(batch)?)?;
        Ok(Some(deadline))
    }

    /// The [recorded time](Self::recorded_time) and the [deadline](Self::deadline), in RFC 3339.
    pub fn bounds(&self, consent: &ConsentId, index: LedgerIndex) -> anyhow::Result<(Option<String>, Option<String>)> {
        let text = |time: Option<UnixMillis>| time.map(|time| rfc3339(time.0));
        Ok((text(self.recorded_time(index)?), text(self.deadline(consent, index)?)))
    }
}

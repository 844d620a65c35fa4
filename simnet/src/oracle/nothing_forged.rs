//! P3, nobody can forge: only what a quorum certified is believed, and signers keep to their guard.
//!
//! Each cosignature is judged as it leaves, each certificate as it is believed; at the end, certificates must verify,
//! entries be signed, and convicts have lied. Not here: the lies ([`crate::lying`]).

use tessera_consensus::checkpoint::{Certificate, Checkpoint, SignedCheckpoint};
use tessera_consensus::clock::CLOCK_SKEW_MS_MAX;
use tessera_consensus::kernel::convictions::{Conviction, convictions};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::{Epoch, UnixMillis};
use tessera_storage::engine::View;

use super::{Entry, NodeEnd, Oracle, Seen};
use crate::clock::true_time;
use crate::founding::Founding;
use crate::journal::Promise;
use crate::network::Host;
use crate::runtime::lock;
use crate::truth::Truth;

impl Oracle {
    /// Until the epoch ends, certificates may be this far ahead.
    pub(crate) fn allow_false_time(&self, ahead_ms: u64) {
        let seen = &mut *lock(&self.seen);
        seen.false_time = Some((seen.epoch, ahead_ms));
    }

    /// A certificate's date, less the allowed error if it has that.
    pub(crate) fn true_date(&self, certificate: &Certificate) -> UnixMillis {
        let is_false = |(epoch, ahead_ms): &(Epoch, u64)| {
            certificate.checkpoint().epoch == *epoch && certificate.time().since(true_time()) > ahead_ms / 2
        };
        let ahead_ms = lock(&self.seen).false_time.filter(is_false).map_or(0, |(_, ahead_ms)| ahead_ms);
        UnixMillis(certificate.time().0 - ahead_ms)
    }

    /// `host` believes this certificate and keeps it.
    pub fn certified(&self, host: Host, certificate: &Certificate) {
        let (checkpoint, date) = (certificate.checkpoint(), self.true_date(certificate));
        let seen = &mut *lock(&self.seen);
        seen.agrees(host, checkpoint, &self.journal);
        seen.first.get_or_insert_with(|| certificate.clone());
        let ahead_ms = date.since(true_time());
        if ahead_ms > CLOCK_SKEW_MS_MAX {
            let what = format!("{host} believes a certificate that is dated {ahead_ms} ms ahead");
            self.journal.breach(Promise::NothingForged, what);
        }
        seen.certified = seen.certified.max(checkpoint.size);
        self.pace.certified(host, checkpoint.size);
    }

    /// `host` sends a cosignature of `checkpoint` with this time; its guard record on the disk is `guarded`. What was
    /// signed before the record went on to a larger size may still be on its way.
    pub fn cosigned(&self, host: Host, signed: (Checkpoint, u64), guarded: Option<(Checkpoint, u64)>) {
        let (checkpoint, time_seconds) = signed;
        let later = |(record, at): (Checkpoint, u64)| record.size > checkpoint.size && at >= time_seconds;
        if !guarded.is_some_and(|record| record == signed || later(record)) {
            let what = format!(
                "{host} signed {} entries at {time_seconds} s before its guard record was durable, which is {guarded:?}",
                checkpoint.size.0
            );
            self.journal.breach(Promise::NothingForged, what);
        }
    }

    /// An entry is what its origin signed under that number.
    pub(super) fn entry_is_signed(&self, Entry { host, index, command, .. }: &Entry, seen: &Seen) {
        if seen.signed.get(&(command.body.stream, command.body.sequence)) != Some(&command.hash()) {
            let what = format!("{host} holds a command at {} that its origin never signed", index.0);
            self.journal.breach(Promise::NothingForged, what);
        }
    }

    pub(super) fn certificate_verifies(&self, end: &NodeEnd) -> Result<(), ReplicaError> {
        let Some(certificate) = end.replica.certificate() else { return Ok(()) };
        // As a stranger would: from the note's text, with the core that the ledger names.
        let note = certificate.signed().to_note();
        let verified = SignedCheckpoint::parse(&note)?.verify(&end.replica.core()?, end.replica.federation());
        if let Err(error) = verified {
            self.journal.breach(Promise::NothingForged, format!("{}'s certificate: {error}", end.host));
        }
        Ok(())
    }
}

impl Truth {
    /// The ledger convicts nobody who never lied.
    pub fn convicted(&self, state: &dyn View, founding: &Founding) {
        for Conviction { node, .. } in convictions(state).expect("the simulated disk is alive") {
            let host = founding.host_of(&node).expect("a node of this world");
            match self.forgers().contains(&host) {
                true => self.journal.event("liar convicted", &[&host.bytes()]),
                false => self.journal.breach(Promise::NothingForged, format!("{host:?} was convicted and never lied")),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::{FederationId, Hash, LedgerSize};

    use super::*;
    use crate::journal::Journal;

    #[test]
    fn a_cosignature_leaves_only_under_its_own_record_or_a_later_one() {
        let checkpoint = |size: u64, content: &[u8]| Checkpoint {
            federation: FederationId::new(Hash::blake3(&[b"federation"])),
            size: LedgerSize(size),
            root: Hash::sha256(&[content]),
            digest: Hash::blake3(&[content]),
            epoch: Epoch(1),
        };
        let signed = (checkpoint(7, b"ours"), 100);
        for (guarded, holds, what) in [
            (None, false, "no record"),
            (Some((checkpoint(6, b"before"), 100)), false, "a record of less"),
            (Some((checkpoint(7, b"theirs"), 100)), false, "other content of the size"),
            (Some((checkpoint(7, b"ours"), 97)), false, "dated anew before the record"),
            (Some((checkpoint(7, b"ours"), 103)), false, "a date that was never recorded"),
            (Some((checkpoint(8, b"after"), 99)), false, "a later size with an earlier date"),
            (Some((checkpoint(7, b"ours"), 100)), true, "its record"),
            (Some((checkpoint(8, b"after"), 100)), true, "a later record"),
        ] {
            let oracle = Oracle::new(Journal::default(), None);
            oracle.cosigned(Host(1), signed, guarded);
            assert_eq!(!oracle.journal.has_breaches(), holds, "{what}");
        }
    }
}

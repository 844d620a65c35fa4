//! A holder's front desk: how many sessions run, whose, and how often somebody is shown something.
//!
//! Counts only. Each session holds a place from [`Desk::admit`] to [`Desk::leave`]; when all are taken, the answer
//! is [`Busy`], and the driver closes the stream, which the requester takes as a reason to come back later.
//!
//! Each retrieval that is allowed writes a disclosure into the ledger, of which a node may write so many a day. Who had
//! [`DISCLOSURES_AT_ONCE`] of them gets another one every [`DISCLOSURE_EVERY_MS`], so that no peer uses up what this node
//! needs for its own registrations. Emergencies are counted apart: nobody waits in one for what others of the same hospital
//! were shown.

use std::collections::BTreeMap;

use tessera_consensus::{NodeId, UnixMillis};

use super::port::NewDisclosure;
use super::{DISCLOSURE_EVERY_MS, DISCLOSURES_AT_ONCE, SESSIONS_MAX, SESSIONS_PER_PEER_MAX};

/// No place is free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Busy {
    #[error("this node is already serving {SESSIONS_MAX} retrievals")]
    All,
    #[error("{0:?} already has {SESSIONS_PER_PEER_MAX} retrievals open")]
    Peer(NodeId),
}

/// See the module's header.
#[derive(Debug, Default)]
pub struct Desk {
    /// One for each member that ever asked.
    peers: BTreeMap<NodeId, Visitor>,
    total: usize,
}

#[derive(Debug, Default)]
struct Visitor {
    open: usize,
    /// When all that was disclosed to it is forgotten, each taking [`DISCLOSURE_EVERY_MS`] to be.
    usual: UnixMillis,
    emergencies: UnixMillis,
}

impl Desk {
    pub const fn is_idle(&self) -> bool {
        self.total == 0
    }

    /// Takes a place for `peer`.
    pub fn admit(&mut self, peer: NodeId) -> Result<(), Busy> {
        if self.total >= SESSIONS_MAX {
            return Err(Busy::All);
        }
        let visitor = self.peers.entry(peer).or_default();
        if visitor.open >= SESSIONS_PER_PEER_MAX {
            return Err(Busy::Peer(peer));
        }
        visitor.open += 1;
        self.total += 1;
        Ok(())
    }

    /// Whether this disclosure may be written; it counts then. A clock that is set back lets nobody wait longer than one
    /// that was right.
    pub fn discloses(&mut self, now: UnixMillis, disclosure: &NewDisclosure) -> bool {
        let request = &disclosure.signed.request;
        self.counts(now, request.requester, request.break_glass.is_some())
    }

    fn counts(&mut self, now: UnixMillis, peer: NodeId, is_emergency: bool) -> bool {
        let visitor = self.peers.entry(peer).or_default();
        let forgotten_at = if is_emergency { &mut visitor.emergencies } else { &mut visitor.usual };
        let full = now.plus_ms(DISCLOSURES_AT_ONCE * DISCLOSURE_EVERY_MS);
        *forgotten_at = (*forgotten_at).clamp(now, full);
        let next = forgotten_at.plus_ms(DISCLOSURE_EVERY_MS);
        let may = next <= full;
        if may {
            *forgotten_at = next;
        }
        may
    }

    /// Gives a place back; once for each that was taken.
    pub fn leave(&mut self, peer: NodeId) {
        if let Some(visitor) = self.peers.get_mut(&peer) {
            visitor.open -= 1;
            self.total -= 1;
        }
    }

    /// Sessions that run now.
    pub fn total(&self) -> usize {
        self.total
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::Hash;

    use super::*;

    #[test]
    fn who_is_shown_more_and_more_waits_and_others_do_not() {
        let (eager, other) = (NodeId::new(Hash::blake3(&[b"eager"])), NodeId::new(Hash::blake3(&[b"other"])));
        let (mut desk, mut now) = (Desk::default(), UnixMillis(1_000_000_000));
        let mut shown = |now, peer| desk.counts(now, peer, false);
        assert_eq!((0..=DISCLOSURES_AT_ONCE).find(|_| !shown(now, eager)), Some(DISCLOSURES_AT_ONCE));
        assert!(!shown(now, eager));
        assert!(shown(now, other));
        now = now.plus_ms(DISCLOSURE_EVERY_MS);
        assert_eq!((shown(now, eager), shown(now, eager)), (true, false));
        // Somebody sets the clock back by some days.
        now = UnixMillis(500_000_000);
        assert!(!shown(now, eager));
        now = now.plus_ms(DISCLOSURE_EVERY_MS);
        assert_eq!((shown(now, eager), shown(now, eager)), (true, false));
        assert!(desk.counts(now, eager, true), "an emergency waited");
    }
}

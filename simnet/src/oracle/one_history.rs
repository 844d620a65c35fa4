//! P2, one history: every state is a prefix of the same one, in which each command applies once and in its stream's
//! order.
//!
//! While everything runs: any two states of one size are equal, and no origin says a thing twice. At the end: streams
//! have no gaps, and each matter is in one entry. Not here: the order that clients see ([`crate::linear`]).

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::checkpoint::Checkpoint;
use tessera_consensus::kernel::Rejection;
use tessera_consensus::wire::v1::Command;
use tessera_consensus::{LedgerIndex, Sequence, Stream};
use tessera_federation::history::FoundStudy;
use tessera_federation::machine::rejections;

use super::{AppliedByOrigin, Entry, NodeEnd, Oracle, Seen};
use crate::founding::Founding;
use crate::journal::{Journal, Promise};
use crate::matter::{About, Matter};
use crate::network::Host;
use crate::runtime::lock;

impl Seen {
    /// Holds what `host` has at a size against what was first seen there. Returns who had that.
    pub(super) fn agrees(&mut self, host: Host, checkpoint: &Checkpoint, journal: &Journal) -> Host {
        let size = checkpoint.size.0 as usize;
        if self.history.len() <= size {
            self.history.resize(size + 1, None);
        }
        let (first, theirs) = self.history[size].get_or_insert((host, *checkpoint));
        // Where the core changed, both sign the same.
        if !theirs.same_history(checkpoint) {
            journal.breach(Promise::OneHistory, format!("{host} and {first} differ at {size} entries"));
        }
        *first
    }
}

/// What an old copy is told of things that its earlier life has written already.
pub(crate) const REPEATED: [Rejection; 7] = [
    Rejection::NO_CHANGE,
    rejections::TAG_TAKEN,
    rejections::PRESENCE_TAKEN,
    rejections::ENDED_BEFORE,
    rejections::ID_TAKEN,
    rejections::RECEIPT_TAKEN,
    rejections::WITHDRAWN,
];

impl Oracle {
    /// `host` stands at this state.
    pub fn applied(&self, host: Host, checkpoint: Checkpoint) {
        let seen = &mut *lock(&self.seen);
        if seen.divided {
            return self.journal.event("applied in a divided core", &[&host.bytes()]);
        }
        if seen.void.is_some_and(|(ended, until)| checkpoint.epoch <= ended && checkpoint.size > until) {
            return self.journal.event("applied what is void", &[&host.bytes()]);
        }
        seen.epoch = seen.epoch.max(checkpoint.epoch);
        let first = seen.agrees(host, &checkpoint, &self.journal);
        // Who is not the first has the same, or this run ends with a breach.
        let first_hash = if first == host { checkpoint.root.as_bytes() } else { &[][..] };
        self.journal.event("applied", &[&host.bytes(), &checkpoint.size.0.to_be_bytes(), first_hash]);
    }

    /// `host` hands a command to the core. Another one under the same number would be evidence against it.
    pub fn sent(&self, host: Host, command: &Command) {
        let (number, hash) = ((command.body.stream, command.body.sequence), command.hash());
        self.pace.sent(hash, command);
        let first = *lock(&self.seen).signed.entry(number).or_insert(hash);
        if first != hash {
            let what = format!("{host} signs two commands under number {} of one incarnation", number.1.0);
            self.journal.breach(Promise::OneHistory, what);
        }
    }

    /// An examination that is in the ledger was sent to `host` again, which found it there or not.
    pub fn came_again(&self, host: Host, matter: u32, is_known: bool) {
        self.journal.event("examination sent again", &[&host.bytes(), &matter.to_be_bytes()]);
        if !is_known {
            let what = format!("{host} would register a second time what its matter {matter} has in the ledger");
            self.journal.breach(Promise::OneHistory, what);
        }
    }

    /// An entry has the number after that of the one before in its stream. `next`: what is expected of each.
    pub(super) fn entry_is_next(&self, entry: &Entry, next: &mut BTreeMap<Stream, Sequence>) {
        let (stream, sequence) = (entry.command.body.stream, entry.command.body.sequence);
        let expected = next.entry(stream).or_default();
        if *expected != sequence {
            let what = format!("{sequence:?} follows {expected:?} in {stream:?} on {}", entry.host);
            self.journal.breach(Promise::OneHistory, what);
        }
        *expected = sequence.next();
    }

    /// Each matter of this origin took effect in exactly one entry, and none but those; only an old copy may have
    /// forgotten some.
    pub(super) fn matters_once(&self, founding: &Founding, end: &NodeEnd, applied: &AppliedByOrigin) {
        let own = applied.get(&founding.identity(end.host).node).cloned().unwrap_or_default();
        let forgot = lock(&self.seen).put_back.contains(&end.host);
        let rejected = end.matters.iter().filter_map(|(number, matter)| Some((number, matter.rejection()?)));
        // Several may bring evidence against one liar, and a smaller core needs fewer approvals than were asked for. What a
        // program knows its node may say again after a start, for nobody waits for an answer.
        let is_known = |number: &u32| {
            matches!(end.matters[number].about, About::Evidence { .. } | About::Membership(_) | About::Knows(_))
        };
        let rejected = rejected.filter(|(number, why)| *why != Rejection::NO_CHANGE || !is_known(number));
        for (number, rejection) in rejected.filter(|(_, why)| !(forgot && REPEATED.contains(why))) {
            let what = format!("{}'s matter {number} was rejected: {}", end.host, rejections::sentence(rejection));
            self.journal.breach(Promise::OneHistory, what);
        }
        let settled: BTreeSet<LedgerIndex> = end.matters.values().filter_map(Matter::index).collect();
        let said_again = |matter: &&Matter| matches!(matter.about, About::Knows(_)) && matter.rejection().is_some();
        let said_again = end.matters.values().filter(said_again).count();
        let complete = settled.is_subset(&own) && (forgot || own.len() == settled.len() + said_again);
        if (!forgot && !end.matters.values().all(|matter| self.is_over(matter))) || !complete {
            let unknown: Vec<u64> = own.difference(&settled).map(|index| index.0).collect();
            let waits = end.matters.iter().find(|(_, matter)| !self.is_over(matter));
            let what = format!(
                "{}: {} matters, {} of them settled, {} entries applied, of which none is about {unknown:?}; waiting: {waits:?}",
                end.host,
                end.matters.len(),
                settled.len(),
                own.len()
            );
            self.journal.breach(Promise::OneHistory, what);
        }
    }

    /// Patients' histories show each revision of a study once.
    pub(super) fn revisions_once(&self, studies: &[FoundStudy]) {
        let details = studies.iter().map(|study| &study.details);
        let revisions: BTreeSet<_> = details.map(|study| (&study.site, study.record, study.revision)).collect();
        if revisions.len() != studies.len() {
            let what = format!("{} of {} studies are there twice", studies.len() - revisions.len(), revisions.len());
            self.journal.breach(Promise::OneHistory, what);
        }
    }
}

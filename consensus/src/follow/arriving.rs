//! A ledger that is far ahead comes as a whole: its entries without being applied, from several peers at a time, and the
//! state that they lead to, as the core certified it.
//!
//! Sans-IO, a part of the [`Follower`]. Some peer offers a snapshot: a certified checkpoint, the Merkle frontier
//! of its root and the leaves of its digest, which prove one another. By these each answer is judged alone, whoever it comes from:
//! a range of entries leads from a frontier to the root, a bucket of the state has its sum. So who sends what is wrong is named
//! at once, and the rest stays. Invariants:
//! 1. A peer has one question at a time, and [`LANES_MAX`] peers one together.
//! 2. What an ended question was about is asked for again: of everything it is known whether it is here, on its way, or lacking.
//! 3. Where nobody has a snapshot that is worth it, entries are applied one after the other, as ever.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::bodies::check_entry;
use super::peers::Peers;
use super::{
    ENTRIES_BYTES_MAX, FEWEST_BYTES, FIRST_BYTES, FollowError, FollowReply, FollowRequest, Follower, LAGGARD_PAUSE_MS,
    Output, PEER_PENALTY_MS, QUICK_MS, REQUEST_TIMEOUT_MS, StateReply,
};
use crate::checkpoint::Certificate;
use crate::digest::{BUCKETS, BucketNumber, BucketSum, FAMILY_BYTES, root_of_bucket_hashes};
use crate::ids::{Epoch, Hash, HashAlgorithm, LedgerIndex, LedgerSize, NodeId, UnixMillis};
use crate::kernel::{DOMAIN, KERNEL};
use crate::merkle::{self, Frontier};
use crate::replica::arriving::{Arrived, PAIRS_MAX, Piece, StatePart};
use crate::replica::keeping::Thin;
use crate::replica::{ENTRIES_MAX, LedgerEntry};
use crate::wire::bounded::at_most;

/// Peers that are asked at a time.
const LANES_MAX: usize = 4;
/// The largest bucket of a state that is taken: no peer fills a disk with pairs that lead nowhere.
const BUCKET_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Or so many bytes for each entry of that ledger: a member that chooses its keys may have put all of its own into one bucket.
const BUCKET_BYTES_OF_ENTRY: usize = 512;
/// One peer gives one bucket within this, or goes on as fast as a line of 2 Mbit/s; or another does.
const BUCKET_MS_MAX: u64 = 240_000;
const BUCKET_BYTES_PER_MS: u64 = 256;
/// Without an entry or a bucket for so long, it goes nowhere this way.
const PATIENCE_MS: u64 = 600_000;
/// A snapshot that was offered before the entries came is asked for anew after this: peers keep each for a while only.
const FRESH_MS: u64 = 300_000;
/// A download waits for unresponsive peers for its elapsed time divided by this.
const SILENCE_DIVISOR: u64 = 10;
/// The upper limit of that wait. It is below the no-progress timeout, so that there is still time to switch to a newer
/// snapshot before the download is abandoned.
const SILENCE_MS_MAX: u64 = 480_000;

/// Nodes of the tree in one answer.
pub const TREE_NODES_MAX: usize = 8 * 1024;

/// When a ledger is taken as a whole, and what of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Whole {
    /// From so many entries on.
    pub far: u64,
    pub thin: Option<Thin>,
}

/// A state that a peer gives as a whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotOffer {
    /// The certified checkpoint, as a C2SP note.
    pub note: String,
    /// Leads to its root.
    pub frontier: Frontier,
    /// The leaves of its digest.
    #[serde(deserialize_with = "at_most::<_, _, BUCKETS>")]
    pub buckets: Vec<Hash>,
}

/// A key of the state with its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatePair {
    #[serde(with = "serde_bytes")]
    pub key: Vec<u8>,
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
}

/// An offer that proved itself.
struct Offer {
    certificate: Certificate,
    frontier: Frontier,
    buckets: Vec<Hash>,
    since: UnixMillis,
}

struct Lane {
    since: UnixMillis,
    /// The snapshot that it is about.
    target: LedgerSize,
    job: Job,
}

/// What a peer was asked for.
enum Job {
    Snapshot,
    History(Range<u64>),
    /// What proves entries, without them: nodes of this height.
    Tree(Range<u64>, u8),
    State(Box<Buckets>),
}

impl Job {
    const fn needs_snapshot(&self) -> bool {
        !matches!(self, Self::History(_) | Self::Tree(..))
    }
}

/// Some buckets, or what is behind a key of one.
struct Buckets {
    first: BucketNumber,
    count: u16,
    after: Vec<u8>,
    /// Of the first bucket, up to that key.
    sum: BucketSum,
    bytes: usize,
    /// When the first bucket was begun.
    since: UnixMillis,
}

/// Whether it goes on this way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Going {
    On,
    Nowhere,
}

/// See the module's header.
pub(super) struct Arriving {
    /// Where this node's own ledger stands.
    here: Frontier,
    /// Entries that must be gained by it.
    worth: u64,
    thin: Option<Thin>,
    offer: Option<Offer>,
    arrived: Arrived,
    /// Who has no snapshot of use, or not this one.
    without: BTreeSet<NodeId>,
    /// Who left the last request for this snapshot unanswered, and may still have it.
    silent: BTreeSet<NodeId>,
    lanes: BTreeMap<NodeId, Lane>,
    /// How much is asked for at a time, and how many buckets of the state that may be.
    bytes: usize,
    buckets: u16,
    /// All is here, and is about to take the place of what was.
    is_whole: bool,
    /// What this node has itself is not the beginning of the certified ledger.
    is_void: bool,
    /// When an entry or a whole bucket came last, or it began.
    moved: Option<UnixMillis>,
}

impl Arriving {
    pub fn new(here: Frontier, whole: Whole, arrived: Arrived) -> Self {
        Self {
            // Who goes on from somewhere may have written what lies ahead, and looks for that.
            thin: whole.thin.filter(|_| here.size() == LedgerSize(0)),
            here,
            worth: whole.far / 2,
            offer: None,
            arrived,
            without: BTreeSet::new(),
            silent: BTreeSet::new(),
            lanes: BTreeMap::new(),
            bytes: FIRST_BYTES,
            buckets: (BUCKETS / LANES_MAX) as u16,
            is_whole: false,
            is_void: false,
            moved: None,
        }
    }

    pub fn into_arrived(self) -> Arrived {
        self.arrived
    }

    /// Entries that came, and how many there are to come.
    pub fn progress(&self) -> Option<(u64, u64)> {
        let target = self.offer.as_ref()?.certificate.checkpoint().size;
        let to_come = target.0 - self.here.size().0;
        Some((self.arrived.history.count().min(to_come), to_come))
    }

    /// The certificate of what is about to be gone on from.
    pub fn certificate(&self) -> Option<&Certificate> {
        self.offer.as_ref().filter(|_| self.is_whole).map(|offer| &offer.certificate)
    }

    /// When there is something to do without an answer.
    pub fn due(&self, now: UnixMillis, peers: &Peers) -> UnixMillis {
        let expires = self.lanes.values().map(|lane| lane.since.plus_ms(REQUEST_TIMEOUT_MS)).min();
        let job = if !self.is_whole && self.lanes.len() < LANES_MAX { self.next_job(now) } else { None };
        if job.is_none() && self.lanes.is_empty() && !self.is_whole && self.offer.is_some() {
            return now;
        }
        let asks = job.and_then(|job| peers.usable_from(|peer| self.may_ask(peer, &job))).map(|time| time.max(now));
        expires.into_iter().chain(asks).min().unwrap_or(now.plus_ms(REQUEST_TIMEOUT_MS))
    }

    /// Whether this peer has no other question and may have what is asked for.
    fn may_ask(&self, peer: &NodeId, job: &Job) -> bool {
        !(self.lanes.contains_key(peer) || job.needs_snapshot() && self.without.contains(peer))
    }

    /// It gave no answer. Where it was to give of a snapshot, others come first.
    pub fn failed(&mut self, peer: &NodeId) {
        if self.lanes.remove(peer).is_some_and(|lane| lane.job.needs_snapshot()) {
            self.without.insert(*peer);
            self.silent.insert(*peer);
        }
    }

    /// Whether to ask the silent peers again before giving this snapshot up. A newer one differs in nearly every bucket, so
    /// a download of days would otherwise start again whenever the line fails for a moment.
    fn awaits_silent_peers(&self, now: UnixMillis) -> bool {
        let Some(offer) = &self.offer else { return false };
        let Some(moved) = self.moved else { return false };
        let wait_ms = (moved.since(offer.since) / SILENCE_DIVISOR).min(SILENCE_MS_MAX);
        !self.silent.is_empty() && now.since(moved) < wait_ms
    }

    /// Gives up what nobody answered in time.
    pub fn expire(&mut self, now: UnixMillis, peers: &mut Peers) {
        let is_late = |lane: &Lane| now.since(lane.since) >= REQUEST_TIMEOUT_MS;
        let late: Vec<NodeId> = self.lanes.iter().filter(|(_, lane)| is_late(lane)).map(|(peer, _)| *peer).collect();
        for peer in late {
            self.failed(&peer);
            self.bytes = (self.bytes / 4).max(FEWEST_BYTES);
            peers.leave_alone(&peer, now.plus_ms(PEER_PENALTY_MS));
        }
    }

    /// Asks for all that may be asked for now.
    pub fn ask(&mut self, now: UnixMillis, peers: &mut Peers, out: &mut Vec<Output>) -> Going {
        if self.is_void || now.since(*self.moved.get_or_insert(now)) >= PATIENCE_MS {
            return Going::Nowhere;
        }
        if self.is_whole {
            return Going::On;
        }
        while self.lanes.len() < LANES_MAX {
            let Some(job) = self.next_job(now) else { break };
            if matches!(job, Job::Snapshot) {
                self.offer = None;
            }
            let has_none = |peer: NodeId| self.without.contains(&peer);
            let needs_snapshot = job.needs_snapshot();
            match peers.next_of(now, |peer| self.may_ask(peer, &job)) {
                Some(peer) => self.begin(now, peer, job, out),
                // Nobody has one; or nobody has this one any more, and there may be a newer.
                None if needs_snapshot && !self.without.is_empty() && peers.connected_nodes().all(has_none) => {
                    if self.awaits_silent_peers(now) {
                        self.without.retain(|peer| !self.silent.contains(peer));
                        break;
                    }
                    self.without.clear();
                    if self.offer.take().is_none() {
                        return Going::Nowhere;
                    }
                }
                None => break,
            }
        }
        // Not in one go with the last piece, which may find no room.
        let keeps = out.iter().any(|output| matches!(output, Output::Keep(_)));
        if let Some(offer) = self.offer.as_ref().filter(|_| self.lanes.is_empty() && !keeps)
            && self.lacking_history(offer).is_none()
            && self.lacking_state(offer).is_none()
        {
            self.is_whole = true;
            out.push(Output::TakeOver { certificate: offer.certificate.clone() });
        }
        Going::On
    }

    fn target(&self) -> LedgerSize {
        self.offer.as_ref().map_or(LedgerSize(0), |offer| offer.certificate.checkpoint().size)
    }

    fn begin(&mut self, now: UnixMillis, peer: NodeId, job: Job, out: &mut Vec<Output>) {
        let bytes = u32::try_from(self.bytes).unwrap_or(u32::MAX);
        let target = self.target();
        let request = match &job {
            Job::Snapshot => FollowRequest::Snapshot,
            Job::History(Range { start, end }) => {
                FollowRequest::History { from: LedgerSize(*start), until: LedgerSize(*end), target, bytes }
            }
            Job::Tree(Range { start, end }, height) => {
                let (from, until) = (LedgerSize(*start), LedgerSize(*end));
                FollowRequest::Tree { from, until, target, height: *height, bytes }
            }
            Job::State(asked) => FollowRequest::State {
                size: target,
                first: asked.first,
                count: asked.count,
                after: asked.after.clone(),
                bytes,
            },
        };
        self.lanes.insert(peer, Lane { since: now, target, job });
        out.push(Output::Ask { peer, request });
    }

    /// What is lacking and not on its way: entries first, for peers keep those for ever.
    fn next_job(&self, now: UnixMillis) -> Option<Job> {
        let Some(offer) = &self.offer else {
            let is_asked = self.lanes.values().any(|lane| matches!(lane.job, Job::Snapshot));
            return (!is_asked).then_some(Job::Snapshot);
        };
        if let Some(lacking) = self.lacking_history(offer) {
            return Some(self.next_history(lacking, offer.certificate.checkpoint().size));
        }
        let (first, count) = self.lacking_state(offer)?;
        if now.since(offer.since) >= FRESH_MS && self.arrived.buckets.is_empty() {
            return self.lanes.is_empty().then_some(Job::Snapshot);
        }
        let (after, sum) = (Vec::new(), BucketSum::default());
        Some(Job::State(Box::new(Buckets { first, count: count.min(self.buckets), after, sum, bytes: 0, since: now })))
    }

    /// Of old entries only what proves them, where this node takes no more.
    fn next_history(&self, Range { start, end }: Range<u64>, target: LedgerSize) -> Job {
        if let Some(thin) = self.thin {
            let leaves = 1 << thin.height;
            let until =
                end.min(thin.entries_from(target)).min(start + TREE_NODES_MAX as u64 * leaves) / leaves * leaves;
            if start.is_multiple_of(leaves) && start < until {
                return Job::Tree(start..until, thin.height);
            }
        }
        Job::History(start..end.min(start + ENTRIES_MAX as u64))
    }

    fn lacking_history(&self, offer: &Offer) -> Option<Range<u64>> {
        let mut known = self.arrived.history.clone();
        for lane in self.lanes.values() {
            if let Job::History(range) | Job::Tree(range, _) = &lane.job {
                known.add(range.clone());
            }
        }
        known.gap(self.here.size().0..offer.certificate.checkpoint().size.0)
    }

    /// The first bucket that lacks, and how many do from there on.
    fn lacking_state(&self, offer: &Offer) -> Option<(BucketNumber, u16)> {
        let asked = |number: u16| {
            self.lanes.values().any(|lane| match &lane.job {
                Job::State(piece) => (piece.first.get()..piece.first.get() + piece.count).contains(&number),
                _ => false,
            })
        };
        let lacks = |number: &BucketNumber| {
            self.arrived.buckets.get(number) != offer.buckets.get(usize::from(number.get())) && !asked(number.get())
        };
        let first = BucketNumber::all().find(lacks)?;
        let count = BucketNumber::all().skip(first.get().into()).take_while(lacks).count();
        Some((first, count as u16))
    }

    /// Takes an answer. `read` reads the note of a checkpoint. Who gives what is wrong is asked for no snapshot any more.
    pub fn take(
        &mut self,
        now: UnixMillis,
        from: NodeId,
        reply: FollowReply,
        peers: &mut Peers,
        read: impl FnOnce(&str) -> Result<Certificate, FollowError>,
        out: &mut Vec<Output>,
    ) -> Result<(), FollowError> {
        if self.lanes.get(&from).is_some_and(|lane| lane.job.needs_snapshot()) {
            self.silent.remove(&from);
        }
        let taken = self.take_answer(now, from, reply, peers, read, out);
        if taken.as_ref().is_err_and(FollowError::is_fault) {
            self.without.insert(from);
        }
        taken
    }

    fn take_answer(
        &mut self,
        now: UnixMillis,
        from: NodeId,
        reply: FollowReply,
        peers: &mut Peers,
        read: impl FnOnce(&str) -> Result<Certificate, FollowError>,
        out: &mut Vec<Output>,
    ) -> Result<(), FollowError> {
        let Some(Lane { since, target, job }) = self.lanes.remove(&from) else { return Err(FollowError::Unasked) };
        if target != self.target() {
            // Of a snapshot that nobody had any more.
            return Ok(());
        }
        let is_quick = now.since(since) <= QUICK_MS;
        let got = match (reply, job) {
            (FollowReply::Snapshot(None), Job::Snapshot) | (FollowReply::State(None), Job::State(_)) => {
                self.without.insert(from);
                return Ok(());
            }
            (FollowReply::Snapshot(Some(offer)), Job::Snapshot) => return self.take_offer(now, from, *offer, read),
            (FollowReply::History { before: Some(before), entries, proof }, Job::History(range)) => {
                let bytes = self.take_history(range, before, entries, &proof, out)?;
                self.moved = if bytes > 0 { Some(now) } else { self.moved };
                bytes
            }
            (FollowReply::Tree { before: Some(before), nodes, proof }, Job::Tree(range, height)) => {
                let bytes = self.take_tree(range, height, before, nodes, &proof, out)?;
                self.moved = if bytes > 0 { Some(now) } else { self.moved };
                bytes
            }
            (FollowReply::State(Some(StateReply { whole, pairs })), Job::State(piece)) => {
                let (bytes, rest) = self.take_state(*piece, whole, pairs, out)?;
                self.moved = if whole > 0 { Some(now) } else { self.moved };
                if let Some(rest) = rest {
                    let takes = now.since(rest.since);
                    if takes >= BUCKET_MS_MAX.max(rest.bytes as u64 / BUCKET_BYTES_PER_MS) {
                        self.without.insert(from);
                        return Ok(());
                    }
                    self.moved = if takes >= BUCKET_MS_MAX { Some(now) } else { self.moved };
                    // Only who began a bucket can be blamed for it.
                    self.begin(now, from, Job::State(Box::new(rest)), out);
                }
                bytes
            }
            (FollowReply::History { before: None, .. }, Job::History(_))
            | (FollowReply::Tree { before: None, .. }, Job::Tree(..)) => 0,
            _ => return Err(FollowError::OtherQuestion),
        };
        match got {
            // It serves others, and says so.
            0 => peers.leave_alone(&from, now.plus_ms(LAGGARD_PAUSE_MS)),
            _ if is_quick && got >= self.bytes => self.bytes = (self.bytes * 2).min(ENTRIES_BYTES_MAX),
            _ => {}
        }
        Ok(())
    }

    fn take_offer(
        &mut self,
        now: UnixMillis,
        from: NodeId,
        SnapshotOffer { note, frontier, buckets }: SnapshotOffer,
        read: impl FnOnce(&str) -> Result<Certificate, FollowError>,
    ) -> Result<(), FollowError> {
        let certificate = match read(&note) {
            Err(why) if !why.is_fault() => {
                self.without.insert(from);
                return Ok(());
            }
            read => read?,
        };
        let checkpoint = certificate.checkpoint();
        let is_its_own = (frontier.size(), frontier.root()) == (checkpoint.size, checkpoint.root)
            && root_of_bucket_hashes(&buckets) == Some(checkpoint.digest);
        if !is_its_own {
            return Err(FollowError::OtherSnapshot);
        }
        if checkpoint.size.0 < self.here.size().0.saturating_add(self.worth) {
            self.without.insert(from);
            return Ok(());
        }
        self.without.clear();
        self.silent.clear();
        self.offer = Some(Offer { certificate, frontier, buckets, since: now });
        Ok(())
    }

    /// The entries lead from where they begin to the certified root. How many bytes they have.
    fn take_history(
        &mut self,
        range: Range<u64>,
        before: Frontier,
        entries: Vec<LedgerEntry>,
        proof: &[Hash],
        out: &mut Vec<Output>,
    ) -> Result<usize, FollowError> {
        begins_at(&range, &before)?;
        let limit = (range.end - range.start) as usize;
        if entries.len() > limit {
            return Err(FollowError::TooMany { got: entries.len(), limit });
        }
        let mut frontier = before.clone();
        for entry in &entries {
            check_entry(LedgerIndex(frontier.size().0), entry)?;
            frontier.push(merkle::leaf_hash(&entry.leaf));
        }
        let Some(epoch) = self.take_range(&before, &frontier, proof)? else { return Ok(0) };
        let bytes = entries.iter().map(LedgerEntry::bytes).sum();
        out.push(Output::Keep(Piece::History { epoch, before, entries: Arc::from(entries) }));
        Ok(bytes)
    }

    /// The same of nodes of the tree, without the entries below.
    fn take_tree(
        &mut self,
        range: Range<u64>,
        height: u8,
        before: Frontier,
        nodes: Vec<Hash>,
        proof: &[Hash],
        out: &mut Vec<Output>,
    ) -> Result<usize, FollowError> {
        begins_at(&range, &before)?;
        let limit = ((range.end - range.start) >> height) as usize;
        if nodes.len() > limit {
            return Err(FollowError::TooMany { got: nodes.len(), limit });
        }
        let mut frontier = before.clone();
        for node in &nodes {
            if node.algorithm() != HashAlgorithm::Sha256 {
                return Err(self.not_certified(&before, &frontier));
            }
            frontier.push_tree(height, *node);
        }
        let Some(epoch) = self.take_range(&before, &frontier, proof)? else { return Ok(0) };
        let bytes = nodes.len() * size_of::<Hash>();
        out.push(Output::Keep(Piece::Tree { epoch, before, height, nodes }));
        Ok(bytes)
    }

    fn not_certified(&self, before: &Frontier, frontier: &Frontier) -> FollowError {
        let last = frontier.size().0.saturating_sub(1);
        FollowError::NotCertified { from: before.size().0, last, target: self.target().0 }
    }

    /// What leads from `before` to `frontier` is the certified ledger's, and is here from now on. `None`: it does not follow what
    /// this node has itself.
    fn take_range(
        &mut self,
        before: &Frontier,
        frontier: &Frontier,
        proof: &[Hash],
    ) -> Result<Option<Epoch>, FollowError> {
        let Some(offer) = &self.offer else { return Ok(None) };
        let (from, size, checkpoint) = (before.size().0, frontier.size(), offer.certificate.checkpoint());
        let is_certified = match size == checkpoint.size {
            true => *frontier == offer.frontier,
            false => {
                let (root, target) = (frontier.root(), &checkpoint.root);
                merkle::verify_consistency(size, &root, checkpoint.size, target, proof).is_ok() && from < size.0
            }
        };
        if !is_certified {
            return Err(self.not_certified(before, frontier));
        }
        if from == self.here.size().0 && *before != self.here {
            self.is_void = true;
            return Ok(None);
        }
        let epoch = checkpoint.epoch;
        self.arrived.history.add(from..size.0);
        Ok(Some(epoch))
    }

    /// The first `whole` buckets of the piece have the certified sums. How many bytes came, and what is to be asked for next of
    /// a bucket that has only begun.
    fn take_state(
        &mut self,
        asked: Buckets,
        whole: u16,
        pairs: Vec<StatePair>,
        out: &mut Vec<Output>,
    ) -> Result<(usize, Option<Buckets>), FollowError> {
        let Some(offer) = &self.offer else { return Ok((0, None)) };
        let Buckets { first, count, after, sum, bytes: before, since } = asked;
        let wrong = |number: u16| FollowError::OtherState { bucket: number };
        if whole > count || pairs.len() > PAIRS_MAX {
            return Err(wrong(first.get()));
        }
        let mut sums = vec![BucketSum::default(); whole.max(1).into()];
        sums[0] = sum;
        let (mut last, mut bytes) = (after.as_slice(), 0);
        for StatePair { key, value } in &pairs {
            if key.len() < FAMILY_BYTES || ![KERNEL, DOMAIN].contains(&key[0]) {
                return Err(wrong(first.get()));
            }
            let place = BucketNumber::of_key(key).get().checked_sub(first.get());
            let sum = place.and_then(|place| sums.get_mut(usize::from(place)));
            let Some(sum) = sum.filter(|_| key.as_slice() > last) else { return Err(wrong(first.get())) };
            sum.add(key, value);
            (last, bytes) = (key, bytes + key.len() + value.len());
        }
        // Nobody parts a bucket into smaller pieces than are asked for.
        let is_crumb = whole == 0 && !pairs.is_empty() && bytes < FEWEST_BYTES && pairs.len() < PAIRS_MAX;
        let entries = usize::try_from(offer.certificate.checkpoint().size.0).unwrap_or(usize::MAX);
        let most = BUCKET_BYTES_MAX.max(entries.saturating_mul(BUCKET_BYTES_OF_ENTRY));
        if is_crumb || before + bytes > most {
            return Err(wrong(first.get()));
        }
        let rest = (whole == 0 && bytes > 0).then(|| Buckets {
            first,
            count: 1,
            after: last.to_vec(),
            sum: sums[0].clone(),
            bytes: before + bytes,
            since,
        });
        sums.truncate(whole.into());
        let mut arrived = Vec::new();
        for (number, sum) in BucketNumber::all().skip(first.get().into()).zip(&sums) {
            let hash = sum.hash();
            if offer.buckets.get(usize::from(number.get())) != Some(&hash) {
                return Err(wrong(number.get()));
            }
            arrived.push((number, hash));
        }
        if whole == 0 && bytes > 0 {
            self.arrived.buckets.remove(&first);
        }
        self.arrived.buckets.extend(arrived);
        // So many fit into an answer.
        let most = (BUCKETS / LANES_MAX) as u16;
        self.buckets = if whole == 0 && bytes == 0 {
            self.buckets
        } else if whole < count {
            (2 * whole).clamp(1, most)
        } else {
            (2 * self.buckets).min(most)
        };
        if bytes > 0 || whole > 0 {
            let pairs = pairs.into_iter().map(|StatePair { key, value }| (key, value)).collect();
            out.push(Output::Keep(Piece::State(StatePart { first, begins: before == 0, pairs, sums })));
        }
        Ok((bytes.max(whole.into()), rest))
    }
}

/// To be asked before anything is put behind it.
fn begins_at(range: &Range<u64>, before: &Frontier) -> Result<(), FollowError> {
    let (asked, got) = (range.start, before.size().0);
    if asked == got { Ok(()) } else { Err(FollowError::OtherRange { asked, got }) }
}

impl Follower {
    /// The same follower, which takes a ledger as a whole from this many entries on.
    pub fn far_at(self, entries: u64) -> Self {
        Self { whole: Whole { far: entries, ..self.whole }, ..self }
    }

    /// The same follower, which takes of a ledger that it begins with no more than this.
    pub fn taking(self, thin: Option<Thin>) -> Self {
        Self { whole: Whole { thin, ..self.whole }, ..self }
    }
}

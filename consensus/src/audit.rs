//! Reading a replica again, from its first entry: whether what lies on the disk is still what was agreed.
//!
//! A node's own disk is not believed for ever. Every leaf is hashed and compared with the stored Merkle tree, that tree
//! with itself, every sealed body with the hash that its leaf names, and the whole state, bucket by bucket, with the
//! digest that is kept beside it. A fault names its place. Whoever finds one must not go on from this replica: peers
//! would take its answers for lies, and the next entry would rest on a wrong state.
//!
//! In steps, so that a driver can pace them: each says how many bytes were read. Not here: repair. A follower's ledger
//! is followed anew, a core node's comes again from its Raft log.

pub(crate) mod rounds;

use std::ops::Range;

use tessera_storage::engine::{EngineError, View, prefix_end};

use crate::digest::{BUCKETS, BucketNumber, BucketSum, FAMILY_BYTES};
use crate::ids::{Hash, LedgerIndex, LedgerSize};
use crate::merkle::{self, Frontier};
use crate::replica::kept_digest::KeptDigest;
use crate::replica::{LEDGER, MERKLE, MerkleTable, Replica, ReplicaError, SEALED, merkle_key, unprovable};
use crate::state::STATE;
use crate::wire::decode;
use crate::wire::v1::{Leaf, sealed_name};

/// Entries of one step.
const LEAVES: usize = 256;
/// Pairs of the state that are read at a time.
const PAIRS: usize = 1024;
/// Buckets that a fault names.
const NAMED_MAX: usize = 8;

/// What is not as it was written.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AuditFault {
    #[error("entry {index} is missing")]
    Missing { index: u64 },
    #[error("entry {index} is not a valid ledger leaf")]
    NotALeaf { index: u64 },
    #[error("entry {index} does not match the ledger's Merkle tree")]
    Leaf { index: u64 },
    #[error("the sealed body of entry {index} does not match the hash in the entry")]
    SealedBody { index: u64 },
    #[error("the ledger's Merkle tree is inconsistent at level {level}, node {node}")]
    Tree { level: u8, node: u64 },
    #[error("the ledger's Merkle tree does not match the root of its {size} entries")]
    Root { size: u64 },
    #[error("the state differs from its digest in {count} of {BUCKETS} buckets: {}", numbers(first))]
    State { count: usize, first: Vec<BucketNumber> },
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    #[error(transparent)]
    Engine(#[from] EngineError),
}

impl AuditFault {
    /// Whether it is the disk that gave something else than was written, and not a disk that could not be read now.
    pub const fn is_damage(&self) -> bool {
        match self {
            Self::Replica(error) => error.is_damage(),
            Self::Engine(error) => error.is_damage(),
            _ => true,
        }
    }
}

fn numbers(buckets: &[BucketNumber]) -> String {
    let numbers: Vec<String> = buckets.iter().map(|bucket| bucket.get().to_string()).collect();
    numbers.join(", ")
}

/// What one step read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step<N> {
    pub bytes: u64,
    /// Where it goes on; `None` when all was read.
    pub next: Option<N>,
}

/// The entries of `replica` from `from`, at most a few hundred of them. Where old ones are not kept, from the first on that is.
pub fn leaves(replica: &Replica, from: LedgerIndex) -> Result<Step<LedgerIndex>, AuditFault> {
    let size = replica.size();
    let moment = replica.moment();
    let (view, kept) = (moment.view(), moment.kept()?);
    let first = from.0.max(kept.entries.0);
    if first > size.0 {
        // Another ledger took its place just now.
        return Ok(Step { bytes: 0, next: None });
    }
    let end = size.0.min(first + LEAVES as u64);
    let mut frontier = Frontier::load(&MerkleTable(view), LedgerSize(first)).map_err(unprovable)?;
    let rows = view.scan(LEDGER, &first.to_be_bytes(), Some(&end.to_be_bytes()), LEAVES)?;
    let mut bytes = 0;
    let mut rows = rows.into_iter();
    for index in first..end {
        let found = rows.next().filter(|(key, _)| *key == index.to_be_bytes());
        let (_, leaf) = found.ok_or(AuditFault::Missing { index })?;
        bytes += check_leaf(view, index, &leaf, &mut frontier)?;
    }
    if end == size.0 && frontier.root() != replica.root_at(size)? {
        return Err(AuditFault::Root { size: size.0 });
    }
    Ok(Step { bytes, next: (end < size.0).then_some(LedgerIndex(end)) })
}

/// One leaf, and the nodes of the tree that it completed. Returns the bytes that were read.
fn check_leaf(view: &dyn View, index: u64, leaf: &[u8], frontier: &mut Frontier) -> Result<u64, AuditFault> {
    for (level, node, hash) in frontier.push(merkle::leaf_hash(leaf)) {
        let kept = view.get(MERKLE, &merkle_key(level, node))?;
        let kept = kept.and_then(|bytes| decode::<Hash>("Merkle node", &bytes, 64).ok());
        match (kept == Some(hash), level) {
            (true, _) => {}
            (false, 0) => return Err(AuditFault::Leaf { index }),
            (false, _) => return Err(AuditFault::Tree { level, node }),
        }
    }
    let command = Leaf::from_bytes(leaf).map_err(|_| AuditFault::NotALeaf { index })?.command;
    let mut bytes = leaf.len();
    // A body may have been erased; its hash stays.
    if let Some(named) = command.body.sealed
        && let Some(body) = view.get(SEALED, &index.to_be_bytes())?
    {
        bytes += body.len();
        if sealed_name(&body) != named {
            return Err(AuditFault::SealedBody { index });
        }
    }
    Ok(bytes as u64)
}

/// A pass over the state as it is at one moment: two MiB of sums, whatever the state's size.
pub struct StatePass {
    view: Box<dyn View>,
    /// The numbers of the buckets that it reads.
    buckets: Range<u16>,
    /// The next key to read; `None` after the last.
    from: Option<Vec<u8>>,
    /// Pairs of the next scan. It starts small after a seek, because the next key may be outside the buckets again.
    limit: usize,
    sums: Vec<BucketSum>,
}

impl StatePass {
    pub fn begin(replica: &Replica) -> Self {
        Self::over(replica, 0..BUCKETS as u16)
    }

    /// A pass over some buckets only.
    fn over(replica: &Replica, buckets: Range<u16>) -> Self {
        let view = replica.engine().snapshot();
        Self { view, buckets, from: Some(Vec::new()), limit: 1, sums: vec![BucketSum::default(); BUCKETS] }
    }

    /// Reads on. `None`: all was read, and compared. Else the bytes of this step.
    pub fn step(&mut self) -> Result<Option<u64>, AuditFault> {
        let Some(from) = &self.from else { return self.compare().map(|()| None) };
        let pairs = self.view.scan(STATE, from, None, self.limit)?;
        self.from = pairs.last().map(|(last, _)| successor(last));
        self.limit = (2 * self.limit).min(PAIRS);
        let mut bytes = 0;
        for (key, value) in &pairs {
            let bucket = BucketNumber::of_key(key).get();
            if !self.buckets.contains(&bucket) {
                self.from = self.seek_past(key);
                self.limit = 1;
                break;
            }
            bytes += key.len() + value.len();
            self.sums[usize::from(bucket)].add(key, value);
        }
        Ok(Some(bytes as u64))
    }

    /// Where this pass's keys may go on after `key`, which is in another bucket. Each family's keys are in bucket order.
    fn seek_past(&self, key: &[u8]) -> Option<Vec<u8>> {
        let Some(family) = key.get(..FAMILY_BYTES) else { return Some(successor(key)) };
        match BucketNumber::new(self.buckets.start) {
            Some(first) if BucketNumber::of_key(key) < first => Some(first.begins_in(family)),
            _ => prefix_end(family),
        }
    }

    /// A snapshot is checked bucket by bucket; so is this one, against the node's own digest.
    fn compare(&self) -> Result<(), AuditFault> {
        let mut differing = Vec::new();
        let kept = KeptDigest::load(&*self.view, 0)?;
        let kept = kept.summed();
        for (bucket, sum) in BucketNumber::all().zip(&self.sums) {
            if self.buckets.contains(&bucket.get()) && kept.bucket(bucket) != sum.as_bytes() {
                differing.push(bucket);
            }
        }
        let count = differing.len();
        differing.truncate(NAMED_MAX);
        if count == 0 { Ok(()) } else { Err(AuditFault::State { count, first: differing }) }
    }
}

/// The smallest key after `key`.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

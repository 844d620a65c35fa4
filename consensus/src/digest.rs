//! The digest of the replicated state: what two replicas compare to know that they agree (DESIGN section 5).
//!
//! The state is a map of keys to values. Each pair belongs to one of 1,024 buckets by its key, and each
//! bucket is an LtHash16: the sum, lane by lane modulo 2^16, of 1,024 lanes of hash output for each pair. The sum
//! does not depend on the order of additions, and a pair is taken out by subtraction, so the digest is kept with one
//! or two hashes a change, whatever the size of the state. The digest's root is a binary Merkle tree over the
//! buckets: two replicas compare 32 bytes, find a divergence in ten steps, and check a snapshot bucket by bucket.
//!
//! LtHash is the lattice variant of the incremental hashes of M. Bellare and D. Micciancio, "A New Paradigm for
//! Collision-Free Hashing: Incrementality at Reduced Cost" (EUROCRYPT 1997); parameters (n = 1024, d = 16, 2,048
//! bytes, over 200 bits of security) as in K. Lewi, W. Kim, I. Maykov and S. Weis, "Securing Update Propagation with
//! Homomorphic Hashing" (IACR 2019/227) and Facebook's folly `LtHash`. Here BLAKE3 hashes a pair and ChaCha20 expands that
//! to lanes, which is faster than its own XOF.
//!
//! Invariants:
//! 1. A pair's lanes are the key stream of ChaCha20 (RFC 8439, from counter 0, with a nonce of zeros) under the key
//!    BLAKE3(domain ‖ key length ‖ key ‖ value length ‖ value), lengths as 8 bytes little endian: no two different
//!    pairs have the same input.
//! 2. `root` is a function of the set of pairs alone. Callers keep to maps: a key has one value, and `old` is the
//!    value that the digest holds for it. A false `old` shows as a divergence; it cannot be seen here.

use std::collections::BTreeSet;

use chacha20::ChaCha20;
use chacha20::cipher::{KeyIvInit, StreamCipher};
use serde::{Deserialize, Serialize};
use tessera_storage::engine::key_head;

use crate::ids::{Hash, HashAlgorithm};

pub mod deferred;
#[cfg(test)]
mod tests;

/// Buckets of a digest; a power of two.
pub const BUCKETS: usize = 1024;
/// With so many bytes a key says what it is of: a machine's letter, and that of a family of its keys.
pub const FAMILY_BYTES: usize = 2;
/// One bucket: 1,024 lanes of 16 bits, little endian.
pub const BUCKET_BYTES: usize = 2048;
/// The bucket that holds nothing.
pub const EMPTY_BUCKET: [u8; BUCKET_BYTES] = [0; BUCKET_BYTES];

const PAIR_DOMAIN: &[u8] = b"tessera/v1/state-pair\0";
const BUCKET_KEY: &[u8; 32] = b"tessera/v1/state-digest/lthash16";
const NODE_KEY: &[u8; 32] = b"tessera/v1/state-digest/treenode";

/// One of the [`BUCKETS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u16", into = "u16")]
pub struct BucketNumber(u16);

impl TryFrom<u16> for BucketNumber {
    type Error = &'static str;
    fn try_from(number: u16) -> Result<Self, Self::Error> {
        Self::new(number).ok_or("a digest has 1024 buckets")
    }
}

impl From<BucketNumber> for u16 {
    fn from(number: BucketNumber) -> Self {
        number.get()
    }
}

impl BucketNumber {
    pub fn new(number: u16) -> Option<Self> {
        (usize::from(number) < BUCKETS).then_some(Self(number))
    }

    /// The bucket of a key: the ten bits behind its family. There, keys of which there are many are as good as random.
    pub fn of_key(key: &[u8]) -> Self {
        let byte = |at: usize| u16::from(key.get(FAMILY_BYTES + at).copied().unwrap_or_default());
        Self(byte(0) << 2 | byte(1) >> 6)
    }

    /// Where this bucket's keys of a family begin: of each family they lie together.
    pub fn begins_in(self, family: &[u8]) -> Vec<u8> {
        let place = (self.0 << 6).to_be_bytes();
        // A key that ends there has no zeros behind it.
        let length = place.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        [family, &place[..length]].concat()
    }

    /// The next one; `None` behind the last.
    pub fn next(self) -> Option<Self> {
        Self::new(self.0 + 1)
    }

    pub const fn get(self) -> u16 {
        self.0
    }

    pub fn all() -> impl Iterator<Item = Self> {
        (0..BUCKETS as u16).map(Self)
    }
}

/// The sum of one bucket's pairs. Stands alone too: a snapshot's bucket is summed and compared before it is believed.
#[derive(Clone, PartialEq, Eq)]
pub struct BucketSum([u8; BUCKET_BYTES]);

impl Default for BucketSum {
    fn default() -> Self {
        Self(EMPTY_BUCKET)
    }
}

impl BucketSum {
    pub const fn from_bytes(bytes: [u8; BUCKET_BYTES]) -> Self {
        Self(bytes)
    }

    pub const fn as_bytes(&self) -> &[u8; BUCKET_BYTES] {
        &self.0
    }

    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        self.combine(&pair_seed(key, value), u16::wrapping_add);
    }

    pub fn remove(&mut self, key: &[u8], value: &[u8]) {
        self.combine(&pair_seed(key, value), u16::wrapping_sub);
    }

    /// The leaf of the digest's tree.
    pub fn hash(&self) -> Hash {
        keyed_hash(BUCKET_KEY, &self.0)
    }

    #[inline]
    fn combine(&mut self, pair: &Seed, operation: impl Fn(u16, u16) -> u16) {
        let mut lanes = EMPTY_BUCKET;
        ChaCha20::new(pair.into(), &Default::default()).apply_keystream(&mut lanes);
        let (sums, _) = self.0.as_chunks_mut::<2>();
        let (lanes, _) = lanes.as_chunks::<2>();
        for (sum, lanes) in sums.iter_mut().zip(lanes) {
            *sum = operation(u16::from_le_bytes(*sum), u16::from_le_bytes(*lanes)).to_le_bytes();
        }
    }
}

impl std::fmt::Debug for BucketSum {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "bucket {:?}", self.hash())
    }
}

/// What a pair's lanes follow from.
type Seed = [u8; 32];

fn pair_seed(key: &[u8], value: &[u8]) -> Seed {
    let mut hasher = blake3::Hasher::new();
    hasher.update(PAIR_DOMAIN);
    for part in [key, value] {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    *hasher.finalize().as_bytes()
}

/// One change of a digest: the pair that went, and the one that came.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delta {
    pub bucket: BucketNumber,
    old: Option<Seed>,
    new: Option<Seed>,
}

impl Delta {
    /// `key` had the value `old` and now has `new`.
    pub fn new(key: &[u8], old: Option<&[u8]>, new: Option<&[u8]>) -> Self {
        let seed = |value: Option<&[u8]>| value.map(|value| pair_seed(key, value));
        Self { bucket: BucketNumber::of_key(key), old: seed(old), new: seed(new) }
    }

    const fn inverse(&self) -> Self {
        Self { bucket: self.bucket, old: self.new, new: self.old }
    }
}

fn node_hash(left: &Hash, right: &Hash) -> Hash {
    let mut children = [0; 64];
    children[..32].copy_from_slice(left.as_bytes());
    children[32..].copy_from_slice(right.as_bytes());
    keyed_hash(NODE_KEY, &children)
}

/// BLAKE3 in its keyed mode: the key says what is hashed, and whole blocks stay whole, which halves the work.
fn keyed_hash(key: &[u8; 32], bytes: &[u8]) -> Hash {
    Hash::from_parts(HashAlgorithm::Blake3, *blake3::keyed_hash(key, bytes).as_bytes())
}

/// Why bytes are not a digest's buckets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    #[error("bucket {0:?} appears twice")]
    Twice(BucketNumber),
    #[error("a bucket must have 2048 bytes, bucket {bucket:?} has {got}")]
    Length { bucket: BucketNumber, got: usize },
}

/// The digest of a whole state, about 2 MiB in memory.
#[derive(Clone)]
pub struct StateDigest {
    buckets: Vec<BucketSum>,
    /// A binary heap: the root at 1, the children of i at 2i and 2i + 1, bucket b at `BUCKETS + b`. Place 0 is unused.
    tree: Vec<Hash>,
    /// Buckets whose path in the tree is older than their bytes.
    stale: BTreeSet<BucketNumber>,
}

impl Default for StateDigest {
    fn default() -> Self {
        Self::new()
    }
}

impl StateDigest {
    /// The digest of the empty state.
    pub fn new() -> Self {
        let hashes = vec![BucketSum::default().hash(); BUCKETS];
        Self { buckets: vec![BucketSum::default(); BUCKETS], tree: tree_over(&hashes), stale: BTreeSet::new() }
    }

    /// The digest whose buckets were kept by the caller; a bucket that is not given is empty.
    pub fn from_buckets<B: AsRef<[u8]>>(
        kept: impl IntoIterator<Item = (BucketNumber, B)>,
    ) -> Result<Self, BucketError> {
        let mut digest = Self::new();
        for (bucket, bytes) in kept {
            let bytes = bytes.as_ref();
            let sum = bytes.try_into().map_err(|_| BucketError::Length { bucket, got: bytes.len() })?;
            digest.buckets[usize::from(bucket.0)] = BucketSum(sum);
            if !digest.stale.insert(bucket) {
                return Err(BucketError::Twice(bucket));
            }
        }
        digest.refresh();
        Ok(digest)
    }

    /// Follows one change of the map: `key` had the value `old` and now has `new`.
    pub fn update(&mut self, key: &[u8], old: Option<&[u8]>, new: Option<&[u8]>) {
        self.apply(&[Delta::new(key, old, new)]);
    }

    /// Follows changes, in any order. A pair that comes and goes among them costs nearly nothing.
    pub fn apply(&mut self, deltas: &[Delta]) {
        let mut pairs = Vec::with_capacity(2 * deltas.len());
        for Delta { bucket, old, new } in deltas {
            pairs.extend(old.iter().map(|pair| (*bucket, key_head(pair), pair, -1)));
            pairs.extend(new.iter().map(|pair| (*bucket, key_head(pair), pair, 1)));
        }
        pairs.sort_unstable_by_key(|(bucket, head, ..)| (*bucket, *head));
        for same in pairs.chunk_by(|one, other| (one.0, one.2) == (other.0, other.2)) {
            let (bucket, _, pair, _) = same[0];
            let times = same.iter().fold(0_u16, |times, (.., more)| times.wrapping_add_signed(*more));
            if times != 0 {
                self.buckets[usize::from(bucket.0)]
                    .combine(pair, |sum, lane| sum.wrapping_add(lane.wrapping_mul(times)));
                self.stale.insert(bucket);
            }
        }
    }

    /// The digest's root. Recomputes only the paths of buckets that changed since it was last asked.
    pub fn root(&mut self) -> Hash {
        self.refresh();
        self.tree[1]
    }

    /// A bucket's bytes, as the caller keeps them.
    pub fn bucket(&self, bucket: BucketNumber) -> &[u8] {
        &self.buckets[usize::from(bucket.0)].0
    }

    /// The tree's leaves in order. [`root_of_bucket_hashes`] checks them against a certified root.
    pub fn bucket_hashes(&mut self) -> Vec<Hash> {
        self.refresh();
        self.tree[BUCKETS..].to_vec()
    }

    /// The buckets in which two states differ; descends only where the trees do.
    pub fn compare(&mut self, other: &mut Self) -> Vec<BucketNumber> {
        self.refresh();
        other.refresh();
        let mut differing = Vec::new();
        let mut places = vec![1];
        while let Some(place) = places.pop() {
            match place {
                _ if self.tree[place] == other.tree[place] => {}
                BUCKETS.. => differing.push(BucketNumber((place - BUCKETS) as u16)),
                // The left child is taken off first, so that buckets come in order.
                _ => places.extend([2 * place + 1, 2 * place]),
            }
        }
        differing
    }

    fn refresh(&mut self) {
        let mut places = Vec::with_capacity(self.stale.len());
        for bucket in std::mem::take(&mut self.stale) {
            let place = BUCKETS + usize::from(bucket.0);
            self.tree[place] = self.buckets[usize::from(bucket.0)].hash();
            places.push(place);
        }
        // Level by level; they stay in order, so those with one parent are neighbours.
        for _ in 0..BUCKETS.ilog2() {
            places.iter_mut().for_each(|place| *place /= 2);
            places.dedup();
            for &place in &places {
                self.tree[place] = node_hash(&self.tree[2 * place], &self.tree[2 * place + 1]);
            }
        }
    }
}

impl std::fmt::Debug for StateDigest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut fresh = self.clone();
        write!(f, "state digest {:?}", fresh.root())
    }
}

/// The root over the buckets' hashes, `None` unless there are [`BUCKETS`] of them, all BLAKE3. Lets a snapshot's
/// buckets be checked one by one, whoever they come from.
pub fn root_of_bucket_hashes(hashes: &[Hash]) -> Option<Hash> {
    let complete = hashes.len() == BUCKETS && hashes.iter().all(|hash| hash.algorithm() == HashAlgorithm::Blake3);
    complete.then(|| tree_over(hashes)[1])
}

fn tree_over(leaves: &[Hash]) -> Vec<Hash> {
    let mut tree = vec![Hash::from_parts(HashAlgorithm::Blake3, [0; 32]); BUCKETS];
    tree.extend_from_slice(leaves);
    for place in (1..BUCKETS).rev() {
        tree[place] = node_hash(&tree[2 * place], &tree[2 * place + 1]);
    }
    tree
}

//! Proves that some bytes are the beginning of an object, so that its header can be shown before its pixels arrive.
//!
//! A prefix is a whole number of BLAKE3 chunks within the first group, or the whole object. Its proof lists, from left
//! to right, the chaining values of the largest subtrees that follow it.

use std::ops::Range;

use blake3::hazmat::{ChainingValue, HasherExt, Mode, left_subtree_len, merge_subtrees_non_root, merge_subtrees_root};
use blake3::{CHUNK_LEN, Hasher};
use tessera_consensus::Hash;

use super::groups::{GROUP_BYTES, GroupHash, group_bytes, is_transferable};

/// The shortest provable prefix of at least `length` bytes, and its proof. `None` if it does not lie in `first_group`.
/// `hashes` are the object's group hashes; an object of one group needs none.
pub fn prove<'a>(size: u64, first_group: &'a [u8], hashes: &[GroupHash], length: u64) -> Option<(&'a [u8], Vec<u8>)> {
    let end = length.max(1).checked_next_multiple_of(CHUNK_LEN as u64)?.min(size);
    let prefix = first_group.get(..usize::try_from(end).ok()?).filter(|_| first_group.len() == group_bytes(size, 0))?;
    let (mut subtree, mut following) = (0..size, Vec::new());
    while subtree.end > end {
        let (left, right) = halves(&subtree);
        if right.start >= end {
            following.push(chaining_value(&right, first_group, hashes)?);
            subtree = left;
        } else {
            subtree = right;
        }
    }
    following.reverse();
    Some((prefix, following.concat()))
}

/// Whether `prefix` is the beginning of the object with this hash and size.
pub fn verify(object: &Hash, size: u64, prefix: &[u8], proof: &[u8]) -> bool {
    let (length, (following, rest)) = (prefix.len() as u64, proof.as_chunks::<32>());
    if !is_transferable(object, size) || length == 0 || length > size || !rest.is_empty() {
        return false;
    }
    if length == size {
        return following.is_empty() && blake3::hash(prefix).as_bytes() == object.as_bytes();
    }
    if !prefix.len().is_multiple_of(CHUNK_LEN) {
        return false;
    }
    let ((left, right), mut following) = (halves(&(0..size)), following.iter());
    let Some((left, right)) = rebuild(&left, prefix, &mut following).zip(rebuild(&right, prefix, &mut following))
    else {
        return false;
    };
    following.next().is_none() && merge_subtrees_root(&left, &right, Mode::Hash).as_bytes() == object.as_bytes()
}

/// The children of a subtree of more than one chunk.
fn halves(subtree: &Range<u64>) -> (Range<u64>, Range<u64>) {
    let middle = subtree.start + left_subtree_len(subtree.end - subtree.start);
    (subtree.start..middle, middle..subtree.end)
}

/// `None` unless `known`, the beginning of the object, covers the subtree.
fn hash_within(subtree: &Range<u64>, known: &[u8]) -> Option<ChainingValue> {
    let bytes = known.get(usize::try_from(subtree.start).ok()?..usize::try_from(subtree.end).ok()?)?;
    Some(Hasher::new().set_input_offset(subtree.start).update(bytes).finalize_non_root())
}

fn chaining_value(subtree: &Range<u64>, first_group: &[u8], hashes: &[GroupHash]) -> Option<ChainingValue> {
    if subtree.end - subtree.start <= GROUP_BYTES as u64 {
        return hash_within(subtree, first_group)
            .or_else(|| hashes.get((subtree.start / GROUP_BYTES as u64) as usize).copied());
    }
    let (left, right) = halves(subtree);
    let (left, right) = (chaining_value(&left, first_group, hashes)?, chaining_value(&right, first_group, hashes)?);
    Some(merge_subtrees_non_root(&left, &right, Mode::Hash))
}

fn rebuild(
    subtree: &Range<u64>,
    prefix: &[u8],
    following: &mut std::slice::Iter<'_, ChainingValue>,
) -> Option<ChainingValue> {
    if subtree.start >= prefix.len() as u64 {
        return following.next().copied();
    }
    hash_within(subtree, prefix).or_else(|| {
        let (left, right) = halves(subtree);
        let (left, right) = (rebuild(&left, prefix, following)?, rebuild(&right, prefix, following)?);
        Some(merge_subtrees_non_root(&left, &right, Mode::Hash))
    })
}

#[cfg(test)]
mod tests {
    use super::super::groups::group_hash;
    use super::*;

    #[test]
    fn only_the_true_prefix_is_accepted() {
        for size in [1, 1024, 1025, 5000, 526_000, GROUP_BYTES, GROUP_BYTES + 1, 5 * GROUP_BYTES + 7] {
            let object: Vec<u8> = (0..size).map(|place| (place * 31 % 251) as u8).collect();
            let (hash, first, size) = (Hash::blake3(&[&object]), &object[..size.min(GROUP_BYTES)], size as u64);
            let groups = object.chunks(GROUP_BYTES).zip(0..);
            let hashes: Vec<_> = groups.filter_map(|(bytes, group)| group_hash(size, group, bytes)).collect();
            for length in [1, 1024, 1025, 3000, 70_000, GROUP_BYTES as u64] {
                let (prefix, proof) = prove(size, first, &hashes, length).expect("it lies in the first group");
                assert!((length.min(size)..length + 1024).contains(&(prefix.len() as u64)));
                assert!(verify(&hash, size, prefix, &proof), "{length} of {size}");
                let mut changed = prefix.to_vec();
                changed[prefix.len() / 2] ^= 1;
                assert!(!verify(&hash, size, &changed, &proof));
                assert!(!verify(&hash, size, &prefix[..prefix.len() - 1], &proof));
                assert!(!verify(&hash, size, prefix, &[&proof[..], &[0; 32]].concat()));
                assert!(proof.is_empty() || !verify(&hash, size, prefix, &proof[32..]));
            }
            assert_eq!(prove(size, first, &hashes, GROUP_BYTES as u64 + 1).is_some(), first.len() == object.len());
        }
    }
}

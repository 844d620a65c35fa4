//! What an owner's requests can and cannot do to its holding.

use tessera_federation::wire::v3::StorageRefusal::{Exists, Interrupted, OverQuota};
use tessera_federation::wire::v3::StorageReply::{self, Continue, Done, Listed, Missing, Refused};
use tessera_federation::wire::v3::{PIECE_BYTES_MAX, Piece, StorageRequest};

use super::holding::{DAY_MS, Holding, Limits, OVERHEAD_BYTES};

fn holding() -> (tempfile::TempDir, Holding) {
    let root = tempfile::tempdir().unwrap();
    Holding::create(root.path()).unwrap();
    let holding = Holding::new(root.path().to_owned());
    (root, holding)
}

fn piece(content: &[u8], offset: usize) -> Piece {
    let bytes = content[offset..content.len().min(offset + PIECE_BYTES_MAX)].to_vec();
    Piece { object_bytes: content.len() as u64, offset: offset as u64, bytes }
}

fn put(name: &str, content: &[u8], offset: usize) -> StorageRequest {
    StorageRequest::Put { name: name.into(), hash: blake3::hash(content).into(), piece: piece(content, offset) }
}

fn get(name: &str) -> StorageRequest {
    StorageRequest::Get { name: name.into(), offset: 0 }
}

fn delete(name: &str) -> StorageRequest {
    StorageRequest::Delete { name: name.into() }
}

/// Sends the requests at the very end of day 0.
#[track_caller]
fn expect(holding: &Holding, quota_bytes: u64, steps: &[(StorageRequest, StorageReply)]) {
    for (number, (request, reply)) in steps.iter().enumerate() {
        let limits = Limits { quota_bytes, reserve_bytes: 0 };
        assert!(holding.answer(request, &limits, DAY_MS - 9).unwrap() == *reply, "step {number}");
    }
}

#[test]
fn a_deleted_or_replaced_object_can_be_brought_back_for_thirty_days() {
    let ((root, holding), one) = (holding(), OVERHEAD_BYTES + 4);
    let list = |after: &str| StorageRequest::List { folder: "a/b".into(), after: after.into() };
    let steps = [
        (put("a/b/c", b"good", 0), Done),
        (put("a/b/c", b"good", 0), Done),
        (put("a/b/c", b"evil", 0), Refused(Exists)),
        (list(""), Listed(vec!["c".into()])),
        (list("c"), Listed(vec![])),
        (delete("a/b/c"), Done),
        (get("a/b/c"), Missing),
        (put("a/b/c", b"evil", 0), Done),
        (delete("a/b/c"), Done),
        (put("a/b/c", b"junk", 0), Done),
        (put("d", b"", 0), Refused(OverQuota)),
    ];
    expect(&holding, 3 * one, &steps);
    holding.expire(31 * DAY_MS - 9).unwrap();
    let intact = [(delete("a/b/c"), Refused(OverQuota)), (get("a/b/c"), StorageReply::Piece(piece(b"good", 0)))];
    for _ in 0..2 {
        assert_eq!(holding.undelete(0, 30 * DAY_MS).unwrap(), 1);
        expect(&holding, 0, &intact);
    }
    for (day, objects) in [(30, 4), (31, 2), (61, 1)] {
        holding.expire(day * DAY_MS).unwrap();
        let restarted = Holding::new(root.path().to_owned());
        assert_eq!([&holding, &restarted].map(|it| it.used_bytes().unwrap()), [objects * one; 2]);
    }
    expect(&holding, 0, &intact);
}

#[test]
fn an_object_appears_only_when_it_is_whole() {
    let ((_root, holding), large) = (holding(), vec![7; PIECE_BYTES_MAX + 1]);
    let steps = [
        (put("a", &large, PIECE_BYTES_MAX), Refused(Interrupted)),
        (put("a", &large, 0), Continue),
        (put("a", &large, 0), Continue),
        (put("b", &large, 0), Refused(OverQuota)),
        (get("a"), Missing),
        (put("a", &large, PIECE_BYTES_MAX), Done),
        (get("a"), StorageReply::Piece(piece(&large, 0))),
    ];
    expect(&holding, 2 * PIECE_BYTES_MAX as u64, &steps);
}

#[test]
fn a_full_or_missing_disk_is_a_fault_and_no_absence() {
    let ((root, holding), limits) = (holding(), Limits { quota_bytes: u64::MAX, reserve_bytes: u64::MAX });
    assert!(holding.answer(&put("a", b"x", 0), &limits, 0).is_err());
    drop(root);
    assert!(holding.answer(&get("a"), &limits, 0).is_err());
}

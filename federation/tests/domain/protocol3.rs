//! Protocol 3: the journal's rules, and the bytes of its formats.

use tessera_consensus::Hash;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_KNOWS, KIND_MEMBERSHIP, Outcome, Rejection, StateRead};
use tessera_consensus::wire::encode;
use tessera_federation::machine::rejections::{ID_TAKEN, NOT_YOURS};
use tessera_federation::machine::{applied_at, count, journal};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{BlindAnswer, EvaluatedYear};
use tessera_federation::wire::v3::*;

use crate::protocol2::Ledger;
use crate::world::{B, B2, C, CORE};

fn entry(id: u8, sealed: &[u8]) -> Vec<u8> {
    JournalEntryPublic::new([id; 16], sealed.to_vec()).to_bytes()
}

pub fn activated() -> Ledger {
    let ledger = Ledger::activated();
    let activate = || ledger.apply(CORE, KIND_MEMBERSHIP, Proposed::new([3; 16], Change::Protocol(3)).to_bytes());
    assert_eq!(activate(), Err(Rejection::NOT_KNOWN));
    for node in [CORE, B, B2, C] {
        ledger.apply(node, KIND_KNOWS, Knows::new(3).to_bytes()).unwrap();
    }
    activate().unwrap();
    ledger
}

#[test]
fn a_journal_entry_is_unknown_under_protocols_1_and_2() {
    for ledger in [Ledger::founded(), Ledger::activated()] {
        for public in [entry(1, b"sealed"), b"garbage".to_vec()] {
            assert_eq!(ledger.apply(B, JOURNAL_ENTRY, public), Err(Rejection::UNKNOWN_KIND));
        }
    }
}

#[test]
fn shared_keys_are_unknown_until_a_core_of_three_approves_them_under_protocol_3() {
    for (ledger, why) in [(Ledger::activated(), Rejection::MALFORMED), (activated(), Rejection::CANNOT_SHARE)] {
        assert_eq!(ledger.apply(CORE, KIND_MEMBERSHIP, Proposed::new([9; 16], Change::ShareKeys).to_bytes()), Err(why));
        for kind in INDEX_KEY_KINDS {
            assert_eq!(ledger.apply(CORE, kind, vec![3, 1]), Err(Rejection::UNKNOWN_KIND));
        }
    }
}

#[test]
fn an_audit_digest_needs_protocol_3_and_is_written_once_for_an_own_site() {
    let (site, from) = (crate::world::site("hospital-b"), tessera_consensus::UnixMillis(5));
    let public = AuditDigestPublic { version: VERSION, site, from, first: 1, end: 2, sm3: [7; 32] }.to_bytes();
    assert_eq!(public, [&b"\x03\x0ahospital-b\x05\x01\x02"[..], &[7; 32]].concat());
    assert_eq!(Ledger::activated().apply(B, AUDIT_DIGEST, public.clone()), Err(Rejection::UNKNOWN_KIND));
    let ledger = activated();
    for (node, expected) in [(C, Err(NOT_YOURS)), (B, Ok(())), (B, Err(ID_TAKEN)), (B2, Ok(()))] {
        assert_eq!(ledger.apply(node, AUDIT_DIGEST, public.clone()), expected);
    }
}

#[test]
fn each_node_appends_to_its_own_journal_and_each_id_once() {
    let (ledger, longest) = (activated(), vec![7; JOURNAL_SEALED_BYTES_MAX]);
    let table = [
        (B, entry(9, b"first"), Ok(())),
        (B, entry(9, b"other"), Err(ID_TAKEN)),
        (B2, entry(9, b"same site"), Ok(())),
        (B, entry(1, &longest), Ok(())),
        (B, entry(2, &[&longest[..], &[7]].concat()), Err(Rejection::MALFORMED)),
        (B, entry(2, b""), Err(Rejection::MALFORMED)),
    ];
    for (node, public, expected) in table {
        assert_eq!(ledger.apply(node, JOURNAL_ENTRY, public), expected);
    }
    let with_body = ledger.0.apply(&ledger.1, B, JOURNAL_ENTRY, entry(2, b"x"), Some(vec![1])).1;
    assert_eq!(with_body, Outcome::Rejected(Rejection::MALFORMED));

    let (state, b) = (ledger.1.view(), ledger.0.node(B));
    assert_eq!([B, B2, C].map(|node| journal::len(state, &ledger.0.node(node)).unwrap()), [2, 1, 0]);
    let read = [0, 1, 2].map(|position| journal::entry(state, &b, position).unwrap().map(|it| it.sealed));
    assert_eq!(read, [Some(b"first".to_vec()), Some(longest), None]);
    assert_eq!(count(state, JOURNAL_ENTRY).unwrap(), 3);

    // The state's layout is part of the protocol, because the digest covers it.
    let index = applied_at(state, &b, JOURNAL_ENTRY, &entry(9, b"first")).unwrap().unwrap();
    let key = [&b"dj"[..], Hash::blake3(&[b"tessera/v3/journal\0", &encode(&b), &[0; 8]]).as_bytes()].concat();
    assert_eq!(state.read(&key).unwrap().unwrap(), [&encode(&index)[..], &[9; 16], b"\x05first"].concat());
}

#[test]
fn golden_bytes() {
    fn check<T: Format + PartialEq + std::fmt::Debug>(value: T, bytes: &[&[u8]]) {
        assert_eq!(value.to_bytes(), bytes.concat());
        assert_eq!(T::from_bytes(&bytes.concat()), Ok(value));
    }
    let (name, piece) = (|| "a/b".to_owned(), || Piece { object_bytes: 3, offset: 1, bytes: b"xy".to_vec() });
    assert_eq!(JOURNAL_ENTRY.0, 281);
    check(JournalEntryPublic::new([9; 16], b"xy".to_vec()), &[&[3], &[9; 16], b"\x02xy"]);
    check(
        StorageRequest::Put { name: name(), hash: [5; 32], piece: piece() },
        &[b"\0\x03a/b", &[5; 32], b"\x03\x01\x02xy"],
    );
    check(StorageRequest::Get { name: name(), offset: 7 }, &[b"\x01\x03a/b\x07"]);
    check(StorageRequest::List { folder: "a".into(), after: name() }, &[b"\x02\x01a\x03a/b"]);
    check(StorageRequest::Delete { name: name() }, &[b"\x03\x03a/b"]);
    assert_eq!(INDEX_KEY_KINDS.map(|kind| kind.0), [282, 283, 284]);
    let (id, commitment) = (Hash::blake3(&[]), Commitment(vec![[4; 32]]));
    let dealing = Dealing { commitment: commitment.clone(), proof: vec![8], shares: vec![None] };
    check(
        KeyDealingPublic { version: VERSION, year: 2030, round: id, dealing },
        &[&[3, 0xEE, 0x0F], &encode(&id), &[1], &[4; 32], &[1, 8, 1, 0]],
    );
    check(
        KeyConfirmationPublic { version: VERSION, year: 2030, verdicts: vec![(id, true)] },
        &[&[3, 0xEE, 0x0F, 1], &encode(&id), &[1]],
    );
    check(KeyBackupPublic { version: VERSION, has_backup: true }, &[&[3, 1]]);
    let evaluated = EvaluatedYear { elements: vec![[5; 32]], proof: [[6; 32]; 2] };
    check(
        BlindAnswer::Partial(vec![PartialEvaluation { year: 2030, commitment, position: 2, evaluated }]),
        &[&[2, 1, 0xEE, 0x0F, 1], &[4; 32], &[2, 1], &[5; 32], &[6; 64]],
    );
    check(StorageReply::Done, &[&[0]]);
    check(StorageReply::Continue, &[&[1]]);
    check(StorageReply::Piece(piece()), &[b"\x02\x03\x01\x02xy"]);
    check(StorageReply::Missing, &[&[3]]);
    check(StorageReply::Listed(vec!["b".into()]), &[b"\x04\x01\x01b"]);
    check(StorageReply::Refused(StorageRefusal::Fault), &[&[5, 5]]);
}

#[test]
fn a_storage_request_with_a_bad_name_or_piece_does_not_parse() {
    for name in ["", "/a", "a/", "a//b", "../a", "a/../b", "a\\b", "a\0", "影像", &"a".repeat(201)] {
        assert!(
            StorageRequest::from_bytes(&StorageRequest::Delete { name: name.into() }.to_bytes()).is_err(),
            "{name}"
        );
    }
    for (object_bytes, offset) in [(0, 0), (2, 0), (1, u64::MAX), (OBJECT_BYTES_MAX + 1, OBJECT_BYTES_MAX)] {
        let piece = Piece { object_bytes, offset, bytes: vec![0] };
        let request = StorageRequest::Put { name: "a".into(), hash: [0; 32], piece };
        assert!(StorageRequest::from_bytes(&request.to_bytes()).is_err(), "{request:?}");
    }
}

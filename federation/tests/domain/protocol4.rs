//! Protocol 4: the bytes of succession, and that earlier protocols reject them as their releases do.

use tessera_consensus::ids::HashAlgorithm;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_MEMBERSHIP, Rejection};
use tessera_consensus::wire::encode;
use tessera_consensus::{Hash, NodeId};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{Tag, TagAlgorithm};
use tessera_federation::wire::v4::{ASSIGNMENT, AssignmentPublic};
use tessera_policy::ConsentId;

use crate::protocol2::Ledger;
use crate::world::{CORE, site};

fn node(byte: u8) -> NodeId {
    NodeId::new(Hash::from_parts(HashAlgorithm::Blake3, [byte; 32]))
}

fn assignment() -> AssignmentPublic {
    let tag = Tag::from_parts(TagAlgorithm::KeyedBlake3, [8; 32]);
    AssignmentPublic::new(site("town"), node(7), vec![tag], vec![ConsentId::from_bytes([9; 16])])
}

fn changes() -> [Change; 2] {
    [
        Change::MoveSite { site: site("town"), from: node(6), to: node(7), custodian: Some(site("city")) },
        Change::Custodian { node: node(6), custodian: site("city") },
    ]
}

#[test]
fn the_formats_are_frozen() {
    let golden = [&b"\x04\x04town\x02"[..], &[7; 32], &[1, 1], &[8; 32], &[1], &[9; 16]].concat();
    assert_eq!((ASSIGNMENT.0, &assignment().to_bytes()), (296, &golden));
    assert_eq!(AssignmentPublic::from_bytes(&golden).unwrap(), assignment());
    let moved = [&b"\x09\x04town\x02"[..], &[6; 32], &[2], &[7; 32], b"\x01\x04city"].concat();
    assert_eq!(changes().map(|it| encode(&it)), [moved, [&[10, 2][..], &[6; 32], b"\x04city"].concat()]);
}

#[test]
fn succession_is_unknown_before_protocol_4() {
    for ledger in [Ledger::founded(), Ledger::activated(), crate::protocol3::activated()] {
        assert_eq!(ledger.apply(CORE, ASSIGNMENT, assignment().to_bytes()), Err(Rejection::UNKNOWN_KIND));
        for proposed in changes().map(|it| Proposed::new([9; 16], it)) {
            assert_eq!(ledger.apply(CORE, KIND_MEMBERSHIP, proposed.to_bytes()), Err(Rejection::MALFORMED));
        }
    }
}

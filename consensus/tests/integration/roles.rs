//! Replicas that give old entries up.
//!
//! The state, what proves it and what is new stay as an archive has them; what was given up comes back in bundles, from
//! anybody, and proves itself.

use std::sync::Arc;

use tessera_consensus::audit::leaves;
use tessera_consensus::follow::{Bundle, Coming, FollowError, FollowReply, FollowRequest, serve};
use tessera_consensus::replica::keeping::{BUNDLE, Kept, ReplicaRole};
use tessera_consensus::replica::{LEDGER, LedgerEntry, MERKLE, Replica, ReplicaError, SEALED, STREAMS};
use tessera_consensus::wire::v1::{BATCH_COMMANDS_MAX, Batch, VERSION};
use tessera_consensus::{LedgerIndex, LedgerSize, NodeId, UnixMillis};

use crate::world::following::certify;
use crate::world::{World, ledger_engine};

const ENTRIES: u64 = 5_000;
const NEWEST: u64 = 600;
/// Of so many entries the member signed one, a core node all others.
const OWN_EVERY: u64 = 100;
/// Where the newest entries begin, and with them all that is kept.
const GIVEN_UP: LedgerSize = LedgerSize((ENTRIES - NEWEST) / BUNDLE * BUNDLE);

/// The tree over them goes in larger pieces.
const TREE_GIVEN_UP: LedgerSize = LedgerSize(4_096);

fn body(index: u64) -> Vec<u8> {
    format!("sealed {index}").into_bytes()
}

/// An archive of so many certified entries.
fn archive(world: &World) -> Arc<Replica> {
    let replica = world.replica(ledger_engine());
    let numbers: Vec<u64> = (0..ENTRIES).collect();
    let (mut own, mut others) = (0, 0);
    for (seconds, numbers) in (2_000..).zip(numbers.chunks(BATCH_COMMANDS_MAX)) {
        let submissions = numbers.iter().map(|index| {
            let (node, count) = match index % OWN_EVERY {
                0 => (world.member(), &mut own),
                _ => (0, &mut others),
            };
            *count += 1;
            world.sealed_command(node, *count - 1, &index.to_be_bytes(), Some(&body(*index)))
        });
        let (previous, proposer) = (*world.genesis.federation_id().hash(), world.nodes[0].id());
        let time = UnixMillis(seconds * 1_000);
        let batch = Batch { version: VERSION, previous, time, proposer, submissions: submissions.collect() };
        replica.apply_batch(&batch, Default::default()).expect("applied");
    }
    let gives_up =
        replica.thin_out(ReplicaRole::Light, &world.nodes[world.member()].id(), LedgerSize(ENTRIES)).expect("readable");
    assert!(!gives_up, "what is committed and not certified may be taken back");
    replica.certified(certify(world, &replica, &[0, 1], 3_000)).expect("the same ledger");
    replica
}

/// Another replica of the same ledger, which has given up what its role does not need.
fn thinned(world: &World, archive: &Replica, role: ReplicaRole) -> Arc<Replica> {
    let replica = world.replica(ledger_engine());
    while replica.size() < archive.size() {
        let entries = archive.entries(replica.size(), archive.size(), usize::MAX).expect("readable");
        replica.apply_entries(replica.size(), &entries).expect("applied");
    }
    let until = LedgerSize(ENTRIES - NEWEST);
    // Who follows applies what is proved, whether or not it has the certificate yet.
    while replica.thin_out(role, &own(world), until).expect("written") {}
    replica.certified(archive.certificate().expect("certified")).expect("the same ledger");
    assert!(!replica.thin_out(role, &own(world), until).expect("written"), "nothing is left to give up");
    replica
}

fn own(world: &World) -> NodeId {
    world.nodes[world.member()].id()
}

fn world() -> World {
    let addresses: Vec<String> = (1..=3).map(|number| format!("127.0.0.1:{number}")).collect();
    World::new(&addresses, UnixMillis(1_000_000))
}

fn audit(replica: &Replica) {
    let mut next = Some(LedgerIndex(0));
    while let Some(from) = next {
        next = leaves(replica, from).expect("sound").next;
    }
}

/// Gets a bundle from this replica, whose answers may be changed on their way.
fn fetch(
    number: u64,
    from: &Replica,
    to: &Replica,
    tamper: impl Fn(&mut FollowReply),
) -> Result<Option<Bundle>, FollowError> {
    let mut bundle = Bundle::new(number);
    loop {
        // As a busy member answers: some at a time.
        let request = match bundle.request() {
            FollowRequest::History { from, until, target, .. } => {
                FollowRequest::History { from, until, target, bytes: 16 * 1024 }
            }
            other => panic!("{other:?}"),
        };
        let mut reply = serve(from, &request).expect("readable");
        tamper(&mut reply);
        match bundle.take(reply, to).expect("readable")? {
            Coming::More => {}
            Coming::Whole => return Ok(Some(bundle)),
            Coming::Nothing => return Ok(None),
        }
    }
}

#[test]
fn old_entries_go_and_what_is_said_of_the_ledger_stays() {
    let world = world();
    let archive = archive(&world);
    let full = thinned(&world, &archive, ReplicaRole::Full);
    let light = thinned(&world, &archive, ReplicaRole::Light);
    assert_eq!(full.kept(), Kept { entries: GIVEN_UP, tree: LedgerSize(0) });
    assert_eq!(light.kept(), Kept { entries: GIVEN_UP, tree: TREE_GIVEN_UP });
    let nodes = |replica: &Replica| replica.view().scan(MERKLE, &[], None, usize::MAX).expect("readable").len();
    assert_eq!(nodes(&full), nodes(&archive));
    assert!(nodes(&light) < nodes(&archive) / 4, "{} of {}", nodes(&light), nodes(&archive));
    for replica in [&full, &light] {
        assert_eq!(replica.checkpoint().expect("kept"), archive.checkpoint().expect("kept"));
        let read = |replica: &Replica, from| replica.entries(from, archive.size(), usize::MAX).expect("readable");
        assert_eq!(read(replica, GIVEN_UP), read(&archive, GIVEN_UP));
        assert_eq!(read(replica, LedgerSize(GIVEN_UP.0 - 1)), [], "an answer has no gaps");
        // What this node signed itself is here, with its content; what others signed is known to be elsewhere.
        assert_eq!(replica.entry(LedgerIndex(300)).expect("kept"), archive.entry(LedgerIndex(300)).expect("kept"));
        assert!(matches!(replica.entry(LedgerIndex(301)), Err(ReplicaError::Elsewhere { index: LedgerIndex(301) })));
        assert!(matches!(replica.entry(LedgerIndex(ENTRIES)), Ok(None)));
        let bodies = replica.view().scan(SEALED, &[], None, usize::MAX).expect("readable").len() as u64;
        assert_eq!(bodies, ENTRIES - GIVEN_UP.0 + GIVEN_UP.0.div_ceil(OWN_EVERY));
        let proof = replica.consistency_proof(LedgerSize(ENTRIES - 70), replica.size()).expect("provable");
        assert_eq!(proof, archive.consistency_proof(LedgerSize(ENTRIES - 70), archive.size()).expect("provable"));
        audit(replica);
        // Who asks for what is not here is sent on, and not given half of it.
        for request in [
            FollowRequest::Entries { from: LedgerSize(7), target: replica.size(), bytes: 9_999, waits: false },
            Bundle::new(1).request(),
        ] {
            match serve(replica, &request).expect("readable") {
                FollowReply::Entries { entries, .. } => assert!(entries.is_empty()),
                FollowReply::History { before, .. } => assert_eq!(before, None),
                other => panic!("{other:?}"),
            }
        }
        let again = world.replica(replica.engine().clone());
        assert_eq!(again.kept(), replica.kept(), "a later life knows it");
    }
}

#[test]
fn a_bundle_comes_back_from_anybody_and_proves_itself() {
    let world = world();
    let archive = archive(&world);
    let light = thinned(&world, &archive, ReplicaRole::Light);
    let first = |reply: &mut FollowReply, change: fn(&mut LedgerEntry)| {
        if let FollowReply::History { entries, .. } = reply {
            change(&mut entries[0]);
        }
    };
    let refused = |tamper: &dyn Fn(&mut FollowReply)| match fetch(2, &archive, &light, tamper) {
        Ok(_) => panic!("it was taken"),
        Err(why) => {
            assert!(why.is_fault(), "{why}");
            why.to_string()
        }
    };
    assert!(refused(&|reply| first(reply, |entry| entry.leaf = vec![1])).contains("is not a valid ledger leaf"));
    assert!(refused(&|reply| first(reply, |entry| entry.sealed = Some(vec![1]))).contains("does not match the hash"));
    let doubled = refused(&|reply| {
        if let FollowReply::History { entries, .. } = reply {
            entries.extend(entries.clone());
        }
    });
    assert!(doubled.contains("more than the"), "{doubled}");
    let another = refused(&|reply| *reply = serve(&archive, &Bundle::new(3).request()).expect("readable"));
    assert!(another.contains("entries 512 to 767"), "{another}");
    assert!(refused(&|reply| *reply = FollowReply::EndOf(None)).contains("does not match the request"));
    assert!(fetch(2, &light, &light, |_| {}).expect("no fault").is_none(), "one that has given it up too");

    // Of the whole bundle only what was asked for stays, and that with its sealed body: who would be asked for it alone learns more.
    let index = LedgerIndex(513);
    let keep = |bundle: Option<Bundle>| {
        light.keep_entries(2, bundle.expect("there").entries(), |at, _| at == index).expect("written")
    };
    let without = fetch(2, &archive, &light, |reply| {
        if let FollowReply::History { entries, .. } = reply {
            entries.iter_mut().for_each(|entry| entry.sealed = None);
        }
    });
    assert!(!keep(without.expect("sound")));
    assert!(matches!(light.entry(index), Err(ReplicaError::Elsewhere { .. })));
    assert!(keep(fetch(2, &archive, &light, |_| {}).expect("sound")));
    assert_eq!(light.entry(index).expect("kept"), archive.entry(index).expect("kept"));
    assert!(matches!(light.entry(LedgerIndex(514)), Err(ReplicaError::Elsewhere { .. })));

    // A node that becomes an archive gets everything again, the newest first.
    while let Some(number) = light.newest_given_up() {
        let bundle = fetch(number, &archive, &light, |_| {}).expect("sound").expect("there");
        light.take_back_bundle(number, bundle.entries()).expect("written");
    }
    assert_eq!(light.kept(), Kept::default());
    for table in [LEDGER, SEALED, MERKLE, STREAMS] {
        let rows = |replica: &Replica| replica.view().scan(table, &[], None, usize::MAX).expect("readable");
        assert!(rows(&light) == rows(&archive), "{table}");
    }
    audit(&light);
}

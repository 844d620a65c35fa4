//! What a node gave up is no less said for that: until it is here again, a holder refuses, and the page says what lacks.
//!
//! How it comes from others over a network is shown on real nodes (`tests/tests/system/keeping.rs`).

use std::collections::BTreeSet;

use tessera_consensus::Lane;
use tessera_consensus::follow::{Bundle, Coming, serve};
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_federation::history;
use tessera_federation::outbox::Draft;
use tessera_storage::engine::Batch;

use super::registrar::matter_of_nothing;
use super::testing::{A, B, C, NOBODY, World, patient};

/// Hospital B's node writes so many entries that say nothing.
async fn time_passes(world: &World, entries: u64) {
    let member = &world.members[B];
    let nothing = || Draft {
        lane: Lane::Bulk,
        kind: KIND_NOTHING,
        public: Vec::new(),
        sealed: None,
        matter: matter_of_nothing(),
    };
    member.outbox.enqueue((0..entries).map(|_| nothing()).collect(), Batch::new()).expect("a working disk");
    while member.outbox.waiting() > 0 {
        world.commit().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_given_up_is_refused_like_a_denial_until_it_is_here_again() {
    let world = World::found().await;
    let (shared, member) = (patient(1), &world.members[A]);
    world.grants(A, &shared).await;
    // It could as well have been a denial.
    world.grants(C, &shared).await;
    time_passes(&world, 2 * BUNDLE).await;
    assert!(world.asks(A, &shared).await.is_allowed());

    while member.replica.thin_out(ReplicaRole::Light, &member.node, member.replica.size()).expect("a working disk") {}
    let error = world.decides(A, &shared).await.expect_err("nobody can be asked");
    assert!(error.to_string().contains("cannot read all of the patient's consents"), "{error}");
    let person = member.person(&shared, NOBODY).await.expect("a person");
    assert_eq!(person.found.consents.len(), 1, "its own one is kept");
    let missing = person.missing.join(" ");
    assert!(missing.contains("this node prunes old entries"), "{missing}");

    // First what says that Hospital C has something, then that.
    let keys = member.keys_of(&shared, true).await.expect("keys");
    let elsewhere = || history::look_up(&member.replica, &keys).expect("readable").elsewhere();
    for wanted in std::iter::repeat_with(elsewhere).take_while(|wanted| !wanted.is_empty()).take(2) {
        for number in wanted.iter().map(|index| Bundle::of(*index)).collect::<BTreeSet<_>>() {
            let mut bundle = Bundle::new(number);
            let reply = serve(&world.members[B].replica, &bundle.request()).expect("readable");
            assert_eq!(bundle.take(reply, &member.replica).expect("readable").expect("sound"), Coming::Whole);
            let kept = member.replica.keep_entries(number, bundle.entries(), |index, _| wanted.contains(&index));
            assert!(kept.expect("a working disk"));
        }
    }
    assert!(world.asks(A, &shared).await.is_allowed());
}

//! A node that has pruned a patient's records says so in the history, until they are here again.
//!
//! `tessera-site` tests what a holder decides meanwhile, and `tests/tests/system/keeping.rs` the download over a network.

use std::collections::BTreeSet;

use tessera_api::history::{HistoryApi, HistoryCall};
use tessera_consensus::Lane;
use tessera_consensus::follow::{Bundle, Coming, serve};
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_federation::history;
use tessera_policy::Identifier;
use tessera_site::patient_keys::Caching;

use super::testing::{A, B, C, World, grant_call, patient};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_history_reports_pruned_records_until_they_are_restored() {
    let world = World::found().await;
    let node = &world.nodes[A];
    let missing = async || {
        let call = HistoryCall { id: patient(1), user: String::new() };
        node.operations.history(call).await.expect("a history").missing.join(" ")
    };
    world.grant(A, grant_call(1)).await;
    world.grant(C, grant_call(1)).await;
    world.enqueue(B, 2 * BUNDLE, Lane::Bulk, KIND_NOTHING, Vec::new(), None);
    while world.nodes[B].site.base.commands.outbox().waiting() > 0 {
        world.commit().await;
    }
    assert_eq!(missing().await, "");

    while node
        .member
        .replica
        .thin_out(ReplicaRole::Light, &node.member.node, node.member.replica.size())
        .expect("a working disk")
    {}
    let said = missing().await;
    assert!(said.contains("this node prunes old entries"), "{said}");

    // First the entry that names hospital C, then its record.
    let identifier = Identifier::parse(&patient(1)).expect("an identifier");
    let keys = node.site.base.keys.for_reading(&identifier, Caching::Store).await.expect("keys");
    let elsewhere = || history::look_up(&node.member.replica, &keys).expect("readable").elsewhere();
    for wanted in std::iter::repeat_with(elsewhere).take_while(|wanted| !wanted.is_empty()).take(2) {
        for number in wanted.iter().map(|index| Bundle::of(*index)).collect::<BTreeSet<_>>() {
            let mut bundle = Bundle::new(number);
            let reply = serve(&world.nodes[B].member.replica, &bundle.request()).expect("readable");
            assert_eq!(bundle.take(reply, &node.member.replica).expect("readable").expect("valid"), Coming::Whole);
            let stored = node.member.replica.keep_entries(number, bundle.entries(), |index, _| wanted.contains(&index));
            assert!(stored.expect("a working disk"));
        }
    }
    assert_eq!(missing().await, "");
}

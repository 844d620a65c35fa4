//! Samples of the tables of messages and deliveries.

use futures::FutureExt;
use tessera_consensus::UnixMillis;
use tessera_federation::wire::v2::Topic;
use tessera_storage::engine::Batch;

use super::super::results::{connect, deliver, sign};
use super::{PERSON, Probe, Sample, Scene};
use crate::features::commitments::{Commitment, CommitmentQueue};
use crate::features::consultation::Step;
use crate::features::messages::{NODE_RESTORED, note_exchange};
use crate::features::reconciliation::wire::{Body, Cause, NodeRequest};
use crate::store::NodeValue;
use crate::tests::consultations::signatures::certify;
use crate::tests::harness::{A, B, C, EXAMINED, ok};

/// The HIS has a report and a critical finding. A correction waits for it, and nothing is filed or announced.
fn results(scene: &mut Scene) -> Vec<Probe> {
    let (his, writer) = (connect(scene, A, "HOSPITAL-A"), &scene[A].exchange.consultations.writer);
    writer.notices.enable();
    writer.sms.enable();
    let case = scene.assigned_case(EXAMINED, &[]);
    let finding = Step::Critical { code: String::new(), text: "主动脉夹层".into() };
    ok(scene[B].exchange.consultations.act(&case.1, &case.0, finding));
    sign(scene, &case, "");
    deliver(scene, A, &his);
    sign(scene, &case, "笔误");
    scene.commit();
    vec![(&["QUEUED_RESULTS"], Box::new(move |scene| deliver(scene, A, &his).contains("Correction")))]
}

fn signing(scene: &mut Scene) -> Vec<Probe> {
    scene.activate_protocol_3();
    certify(scene, B, "auditor@hospital-b".into());
    sign(scene, &scene.assigned_case(EXAMINED, &[]), "");
    Vec::new()
}

/// Hospital B has a copy to recall. Hospital C asks for what it has lost, and rejects a message of the wrong topic.
fn messages(scene: &mut Scene) -> Vec<Probe> {
    scene.fetch(&scene[B].caller(), PERSON).unwrap();
    scene.forge(C, A, &Body::Request([1; 16]));
    let (messages, mut batch) = (&scene[A].exchange.messages, Batch::new());
    let lane = (scene[A].site_id(), scene[C].site_id(), Topic::PEER_REVIEW);
    messages.put(&mut batch, lane, [2; 16], &Body::Done([2; 16])).unwrap();
    messages.submit(batch).unwrap();
    let commitments = CommitmentQueue::new(&scene[A].base);
    for (transaction, received) in [("2.25.1", UnixMillis(0)), ("2.25.2", scene.now())] {
        assert!(ok(
            commitments.accept(&Commitment::new("CT", transaction, scene[A].site_id(), "", received), &NodeValue)
        ));
    }
    // The first has expired, and the second is still left to its association.
    assert!(commitments.run(|_| async { Ok(()) }).now_or_never().is_none());
    Vec::new()
}

/// The nodes have told their points. An exchange with hospital B is pruned, another is not, and hospital C asks.
fn points(scene: &mut Scene) -> Vec<Probe> {
    scene.tell_points();
    let store = &scene[A].base.store;
    let exchange = |about| {
        let mut batch = Batch::new();
        note_exchange(store, &mut batch, (scene[A].site_id(), scene[B].site_id()), about).unwrap();
        store.submit(batch).unwrap();
    };
    exchange([3; 16]);
    scene[A].exchange.messages.prune_exchanges(UnixMillis(u64::MAX)).unwrap();
    exchange([4; 16]);
    let pairs = vec![(scene[C].site_id(), scene[A].site_id())];
    scene.forge_on(NODE_RESTORED, C, A, &NodeRequest { id: [1; 16], cause: Cause::Restored, since: None, pairs });
    Vec::new()
}

pub(super) fn samples() -> Vec<Sample> {
    let settle = |scene: &Scene| {
        scene.executor.advance(2_000);
        scene.settle_cases();
    };
    vec![
        Sample { settle, ..Sample::new("delivery of results", results) },
        Sample { at: B, ..Sample::new("delivery of signatures", signing) },
        Sample::new("delivery of messages", messages),
        Sample::new("points of reconciliation", points),
    ]
}

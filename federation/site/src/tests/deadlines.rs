//! A revocation has one recorded time everywhere, and a deadline that no holder outlasts.

use tessera_consensus::checkpoint::{SignedCheckpoint, cosign};
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_consensus::wire::v1::{self, VERSION};
use tessera_consensus::{Lane, LedgerIndex, UnixMillis};
use tessera_federation::machine;
use tessera_federation::outbox::Draft;
use tessera_policy::ConsentId;
use tessera_storage::engine::Batch;

use super::consent::DAY_MS;
use super::registrar::matter_of_nothing;
use super::testing::{A, B, C, World, patient};
use super::{Member, rfc3339};
use crate::archive::ingest::now_ms;
use crate::control::wire::{ContractCall, ProposeCall};

const HOUR_MS: u64 = 3_600_000;
/// The test federation's freshness limit plus the clock skew.
const LIMIT_MS: u64 = 610_000;

/// Applies Hospital A's revocation of a new grant at the three hospitals, without certifying it.
async fn uncertified_revocation(world: &World) -> (ConsentId, LedgerIndex) {
    let (author, consent) = (&world.members[A], world.grants(A, &patient(1)).await);
    let ticket = author.outbox.enqueue(vec![Member::revocation_draft(consent)], Batch::new()).expect("queued");
    author.durable(ticket).await.expect("a working disk");
    let batch = v1::Batch {
        version: VERSION,
        previous: *author.replica.federation().hash(),
        time: UnixMillis(now_ms()),
        proposer: author.node,
        submissions: author.outbox.pending(UnixMillis(0), Lane::Urgent, 1).expect("the revocation"),
    };
    for member in &world.members {
        member.replica.apply_batch(&batch, Batch::new()).expect("it applies");
    }
    let record = machine::consent(author.replica.view(), &consent).expect("state").expect("the grant");
    (consent, record.revoked.expect("it is revoked"))
}

/// Gives one member a certificate of its whole ledger, and returns the certificate's time.
fn certify_at(world: &World, member: usize, time: UnixMillis) -> u64 {
    let member = &world.members[member];
    let checkpoint = member.replica.checkpoint().expect("a checkpoint");
    let signatures = [A, B, C].map(|signer| {
        let signer = &world.members[signer];
        cosign(&checkpoint, &signer.config.name.parse().expect("a name"), &signer.secrets.checkpoint, time.seconds())
    });
    let signed = SignedCheckpoint::new(checkpoint, signatures.to_vec()).expect("a note");
    let core = member.replica.core().expect("a core");
    member.take_certificate(signed.verify(&core, member.replica.federation()).expect("valid")).expect("taken");
    time.seconds() * 1_000
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_times_do_not_depend_on_when_a_site_first_lists_them() {
    let world = World::found().await;
    let (consent, index) = uncertified_revocation(&world).await;
    let entered = world.members[A].entry_time(index).expect("the entry");
    let certified = [A, C].map(|member| certify_at(&world, member, entered.plus_ms(1_000)))[0];
    let expected = (Some(rfc3339(entered.0)), Some(rfc3339(certified + LIMIT_MS)));
    assert_eq!(world.members[A].bounds(&consent, index).expect("times"), expected);
    certify_at(&world, C, entered.plus_ms(90 * DAY_MS));
    assert_eq!(world.members[C].bounds(&consent, index).expect("times"), expected);

    // A site that was offline cannot know how early the entry was certified.
    let late = certify_at(&world, B, entered.plus_ms(90 * DAY_MS));
    assert_eq!(world.members[B].bounds(&consent, index).expect("times"), (expected.0, Some(rfc3339(late + LIMIT_MS))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_deadline_of_an_entry_that_is_certified_late_counts_from_its_certification() {
    let world = World::found().await;
    let (consent, index) = uncertified_revocation(&world).await;
    let member = &world.members[C];
    member.advanced();
    assert_eq!(member.bounds(&consent, index).expect("times"), (None, None));
    let entered = member.entry_time(index).expect("the entry");
    let certified = certify_at(&world, C, entered.plus_ms(HOUR_MS));
    let expected = (Some(rfc3339(entered.0)), Some(rfc3339(certified + LIMIT_MS)));
    assert_eq!(member.bounds(&consent, index).expect("times"), expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_deadline_includes_a_contract_that_has_ended_since() {
    let world = World::found().await;
    let proposal =
        ProposeCall { with: vec!["hospital-b".into()], purposes: vec!["treatment".into()], hours: 72, days: 30 };
    let contract = world.while_committing(world.members[A].propose(proposal)).await.expect("proposed").contract;
    let call = || ContractCall { contract: contract.clone() };
    world.while_committing(world.members[B].agree(call())).await.expect("agreed");
    let (consent, index) = uncertified_revocation(&world).await;
    let certified = certify_at(&world, C, UnixMillis(now_ms()));
    world.while_committing(world.members[B].end_contract(call())).await.expect("ended");
    let (_, deadline) = world.members[C].bounds(&consent, index).expect("times");
    assert_eq!(deadline, Some(rfc3339(certified + 72 * HOUR_MS + 10_000)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pruned_entry_keeps_its_deadline_and_gets_no_invented_time() {
    let world = World::found().await;
    let (consent, index) = uncertified_revocation(&world).await;
    let certified = certify_at(&world, C, UnixMillis(now_ms()));
    let filler = || Draft {
        lane: Lane::Bulk,
        kind: KIND_NOTHING,
        public: Vec::new(),
        sealed: None,
        matter: matter_of_nothing(),
    };
    world.members[B].outbox.enqueue((0..BUNDLE).map(|_| filler()).collect(), Batch::new()).expect("queued");
    while world.members[B].outbox.waiting() > 0 {
        world.commit().await;
    }
    let member = &world.members[C];
    while member.replica.thin_out(ReplicaRole::Light, &member.node, member.replica.size()).expect("a working disk") {}
    member.bring_entries([index]).await.expect("no peer is reachable, which is no error");
    assert_eq!(member.bounds(&consent, index).expect("times"), (None, Some(rfc3339(certified + LIMIT_MS))));
}

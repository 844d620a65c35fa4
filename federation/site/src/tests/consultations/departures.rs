//! The clinic leaves the federation while it has open work.

use super::*;
use crate::features::consultation::referrals::{Side, State};
use crate::features::consultation::{AssignmentState, Phase};

#[test]
fn a_case_that_a_departed_expert_had_accepted_goes_to_another_hospital() {
    let world = World::with_study();
    world[A].store_quiet(scan(CHEST, 1, "胸部CT平扫"));
    world.register(A);
    contract(&world, A, CLINIC);
    world.enrol(CLINIC, "leaver,L,chief,county,3A,permanent,permanent,chest,9");
    let id = world.requested_case(CHEST);
    world.settle_cases();
    let expert = world[CLINIC].signed_in("leaver", Role::Radiologist);
    ok(world[CLINIC].exchange.consultations.act(&expert, &id, Step::Accept));
    run_workers(&world[CLINIC]);
    world.enrol(B, "auditor,A,chief,county,3A,permanent,permanent,chest,9");
    let states = || {
        world.settle_cases();
        let case = ok(world[A].exchange.consultations.read(&world[A].caller(), &id));
        Vec::from_iter(case.state.assignments.iter().map(|it| it.state))
    };
    assert_eq!(states(), [AssignmentState::Reading]);
    world.remove_clinic();
    assert_eq!(states(), [AssignmentState::Unreachable, AssignmentState::Offered]);
    world.settle_cases();
    assert!(world[A].exchange.messages.only_await_departed().unwrap());
}

#[test]
fn the_cases_and_referrals_of_a_departed_requester_end_with_notice() {
    let world = Alliance::new();
    let case = world.request(new_case(CHEST, Service::Hosted)).unwrap();
    let expert = world.seen_by("doctor", &case).state.assignments[0].offer.expert.user.clone();
    let id = world.refer(referrals::letter("hospital-b", &[CHEST])).unwrap();
    world.remove_clinic();
    [B, C].into_iter().for_each(|node| run_workers(&world[node]));
    assert_eq!(world.seen_by(&expert, &case).state.phase(), Phase::Cancelled);
    assert!(world.alerts(&expert, &case).contains(&"cancelled"));

    let service = &world[B].exchange.referrals;
    ok(service.check_all());
    let referral = ok(service.read(&world.user("auditor").1, &id));
    assert_eq!((referral.state(), referral.needs_attention(Side::Receiver)), (State::Declined, true));
}

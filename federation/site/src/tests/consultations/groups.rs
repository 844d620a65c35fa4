//! Contracts and routing that name the directory's groups.

use super::*;
use crate::tests::harness::error_code;

#[test]
fn a_groups_contract_binds_only_those_who_signed_and_are_still_members() {
    let world = World::with_study();
    let propose = |group: &str| {
        let terms = ProposeContract { with: Vec::new(), purposes: vec![Purpose::Consultation], offline_ms: 0, days: 9 };
        world.while_committing(world[A].contracts.propose_for_group(&world[A].caller(), group, terms, false))
    };
    let agree = |at: usize, id: ContractId| {
        world.while_committing(world[at].contracts.agree(&world[at].caller(), id)).map(drop).unwrap();
    };
    let partners = || {
        let listed = world[A].exchange.consultations.partners(&world[A].site_id()).unwrap();
        [B, C, CLINIC].map(|at| {
            let (holder, other) = (world[A].site_id(), world[at].site_id());
            let agreed = world[A].base.ledger.agreed(&holder, &other, Purpose::Consultation, world.now()).unwrap();
            assert_eq!(agreed.is_some(), listed.contains(&other));
            agreed.is_some()
        })
    };
    world.begin_groups(["甲;丙", "甲;乙", "甲;乙", ""]);
    for group in ["alliance:乙", "alliance:丙", "alliance:丁"] {
        assert_eq!(error_code(propose(group)), Some("contract.invalid_group"));
    }
    let first = propose("alliance:甲").unwrap().terms;
    [B, C].into_iter().for_each(|at| agree(at, first.contract));
    assert_eq!(partners(), [true, true, false]);

    world.regroup(["甲", "甲", "乙", "甲"]);
    assert_eq!((partners(), world.group_codes(C)), ([true, false, false], vec!["groups.contract"]));
    assert_eq!(world[A].contracts.group_briefing(&first).unwrap().len(), 3);
    let renewed = world.while_committing(world[A].contracts.renew(&world[A].caller(), first.contract, 30)).unwrap();
    [B, CLINIC].into_iter().for_each(|at| agree(at, renewed.terms.contract));
    assert_eq!(partners(), [true, false, true]);
    assert_eq!(world[A].contracts.unrenewed(&world[A].site_id()).unwrap(), [renewed.terms]);

    world.regroup(["丁", "丁", "", "丁"]);
    assert_eq!(partners(), [false; 3]);
}

#[test]
fn a_case_goes_to_the_first_preferred_group_with_an_expert() {
    let alliance = Alliance::new();
    alliance.begin_groups(["甲", "", "乙", ""]);
    alliance.propose(CLINIC, PolicyDocument::Hosting, "prefer_groups = ['alliance:甲', 'alliance:乙']").unwrap();
    let offered_at = |study: &str| {
        let id = alliance.request(new_case(study, Service::Hosted)).unwrap();
        alliance.seen_by("doctor", &id).state.assignments[0].offer.expert.site.clone()
    };
    assert_eq!(offered_at(CHEST), alliance[C].site_id());
    alliance.regroup(["甲", "", "", ""]);
    assert_eq!((offered_at(HEAD), alliance.group_codes(CLINIC)), (alliance[B].site_id(), vec!["groups.missing"]));
}

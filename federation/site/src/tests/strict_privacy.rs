//! What the switch for stricter privacy changes. Hospital A holds the patients' earlier studies.

use tessera_policy::{Identifier, Purpose, Role};

use super::harness::{A, B, C, CLINIC, Node, World, error_code, identifier, image, ok, patient, ready, treatment_at_b};
use super::looks::{doctor, listed, open_encounter, pass_days, resident, world_with};
use crate::catalogue::Description;
use crate::features::governance::short_id;
use crate::internal::{
    DocumentKind, Edit, Founder, Revisions, looks, propose_rules, second_person_of_look, strict_privacy,
};
use crate::{Caller, DAY_MS, Result, lock};

const BUDGET_USED: Option<&str> = Some("policy.look_budget_used");

impl World {
    pub(super) fn enact_privacy(&self, text: &str) {
        let document = DocumentKind::PrivacySettings;
        let edit = Edit { document, site: None, text: text.into(), note: "why".into(), replaces: None };
        let [proposer, approver] = [B, C].map(|at| Revisions { editor: &self[at].access.policies });
        let proposed = self.while_committing(proposer.propose(&self[B].caller(), &edit)).unwrap();
        let id = short_id(&proposed.proposal.unwrap().0);
        self.while_committing(approver.approve(&self[C].caller(), &id)).unwrap();
    }
}

fn strict_world(persons: u32, budget: u32) -> World {
    let world = world_with(persons);
    world.enact_privacy(&format!("strict_privacy = true\nself_declared_budget = {budget}"));
    world
}

fn refusal(node: &Node, user: &Caller, patient: &Identifier) -> Option<&'static str> {
    error_code(ready(node.history.of(user, &patient.reveal_command_form())))
}

fn confirm(node: &Node, user: &Caller, patient: &Identifier, colleague: &str, password: &str) -> Result<()> {
    let second = second_person_of_look(&node.users.sign_in, user, colleague, password.to_owned().into(), None);
    ready(looks(node).confirm(user, &patient.reveal_command_form(), second))
}

#[test]
fn the_budget_admits_a_users_first_patients_of_a_day_and_any_with_a_reason() {
    let world = world_with(5);
    let node = &world[B];
    let snooper = doctor(node);
    let refusals = || [1, 2, 3, 4].map(|person| refusal(node, &snooper, &resident(person)));
    assert_eq!(refusals(), [None; 4], "it is off until it is approved");
    world.enact_privacy("strict_privacy = true\nself_declared_budget = 2");
    assert_eq!(refusals(), [None, None, BUDGET_USED, BUDGET_USED]);

    open_encounter(node, &snooper, &resident(3));
    assert_eq!(refusal(node, &snooper, &resident(3)), BUDGET_USED, "the user's own encounter is no reason");
    let typed = resident(3).reveal_command_form();
    let asked = node.disclosure.retrieval.restricted_studies(&snooper, &typed, world[A].site_id(), Purpose::Treatment);
    assert_eq!(error_code(ready(asked)), BUDGET_USED);
    assert_eq!(refusal(node, &node.signed_in("wang", Role::Physician), &resident(3)), None);

    open_encounter(node, &node.signed_in("desk", Role::Registrar), &resident(4));
    assert_eq!(refusals(), [None, None, BUDGET_USED, None]);
    pass_days(&world, 1);
    assert_eq!([5, 3, 1].map(|person| refusal(node, &snooper, &resident(person))), [None, None, BUDGET_USED]);
}

#[test]
fn a_flood_of_encounters_does_not_free_the_budget() {
    let world = strict_world(2, 1);
    let node = &world[B];
    let snooper = doctor(node);
    assert_eq!(refusal(node, &snooper, &resident(1)), None);
    for person in 2..=301 {
        open_encounter(node, &snooper, &resident(person));
    }
    assert_eq!(refusal(node, &snooper, &resident(2)), BUDGET_USED);
}

#[test]
fn a_second_person_admits_one_patient_for_a_day_and_the_look_stays_listed() {
    let world = strict_world(2, 0);
    let node = &world[B];
    let user = doctor(node);
    node.new_user_at(node.site_id().as_str(), "nurse", Role::Nurse);
    for (colleague, password, code) in [
        ("nurse", "wrong", "break_glass.wrong_second_person"),
        ("LI.WEI", "长城 correct horse", "break_glass.invalid_second_person"),
    ] {
        assert_eq!(error_code(confirm(node, &user, &resident(1), colleague, password)), Some(code));
        assert_eq!(refusal(node, &user, &resident(1)), BUDGET_USED);
    }
    confirm(node, &user, &resident(1), "nurse", "长城 correct horse").unwrap();
    assert_eq!([1, 2].map(|person| refusal(node, &user, &resident(person))), [None, BUDGET_USED]);
    assert_eq!(refusal(node, &node.signed_in("wang", Role::Physician), &resident(1)), BUDGET_USED);
    assert_eq!(listed(node), [2, 1]);
    pass_days(&world, 1);
    assert_eq!(refusal(node, &user, &resident(1)), BUDGET_USED);
}

#[test]
fn only_a_code_that_its_issuer_confirms_for_this_patient_admits_a_look() {
    let world = strict_world(2, 0);
    let node = &world[B];
    let user = doctor(node);
    let code = world[A].issue_code(&resident(1), treatment_at_b()).unwrap().reveal();
    world.grant_for(B, &resident(1), DAY_MS, Some("hospital-a/ABCD-EFGH-JKMN-PQRS"));
    world.grant_for(B, &resident(2), DAY_MS, Some(&code));
    assert_eq!([1, 2].map(|person| refusal(node, &user, &resident(person))), [BUDGET_USED; 2]);

    world.grant_for(B, &resident(1), DAY_MS, Some(&code));
    lock(&world.network.old_release).insert(world[A].base.ledger.node());
    assert_eq!(refusal(node, &user, &resident(1)), BUDGET_USED);
    lock(&world.network.old_release).clear();
    assert_eq!(refusal(node, &user, &resident(1)), None);
    assert_eq!(listed(node), [1]);
}

#[test]
fn another_hospitals_patient_id_needs_a_reason_even_within_the_budget() {
    let world = strict_world(1, 10);
    let at_a = Description { issuer: "PACS".into(), patient_id: "7".into(), ..image("1.8.7", 1) };
    world[A].store_quiet(at_a);
    world.register(A);
    let node = &world[B];
    let user = doctor(node);
    let serial = identifier("hospital:PACS@HOSPITAL-A/7");
    assert_eq!(refusal(node, &user, &serial), Some("policy.foreign_patient_id"));
    open_encounter(node, &node.signed_in("desk", Role::Registrar), &serial);
    assert_eq!(refusal(node, &user, &serial), None);

    node.load_rows(&[&format!("SITEB,5,resident,{}", resident(1).reveal())]);
    for own_or_shared in [identifier("hospital:SITEB/5"), patient(1)] {
        assert_eq!(refusal(node, &user, &own_or_shared), None);
    }
}

#[test]
fn after_a_general_opt_out_other_hospitals_see_only_that_studies_exist() {
    for (is_strict, is_general, is_described) in [(true, true, false), (true, false, true), (false, true, true)] {
        let world = World::with_assessed_study();
        world.enact_privacy(&format!("strict_privacy = {is_strict}"));
        let id = patient(1).reveal_command_form();
        let against = (!is_general).then(|| world[B].site_id());
        world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), &id, against)).unwrap();

        let own = ok(world[A].history.of(&world[A].physician(), &id)).studies;
        assert!(own.iter().all(|entry| entry.study.is_some()));
        let user = world[B].physician();
        let outside = ok(world[B].history.of(&user, &id)).studies;
        assert_eq!(outside.len(), own.len());
        assert_eq!(outside.iter().any(|entry| entry.study.is_some() || entry.assessed.is_some()), is_described);
        let check = ok(world[B].recognition.checks.check(&user, &id, "CT-CHEST"));
        assert_eq!(!check.candidates.is_empty(), is_described);
        let asked =
            world[B].disclosure.retrieval.restricted_studies(&user, &id, world[A].site_id(), Purpose::Treatment);
        assert_eq!(error_code(ready(asked)), (!is_described).then_some("disclosure.opted_out"));
    }
}

#[test]
fn founders_switch_it_on_and_a_node_is_named_until_it_says_that_it_enforces_it() {
    let world = World::with_study();
    let lacking = || strict_privacy(&world[A]).nodes_not_enforcing().unwrap().len();
    for (at, founder, named) in [(A, Founder::Proposes, 0), (CLINIC, Founder::Approves, 0), (B, Founder::Approves, 4)] {
        world.while_committing(strict_privacy(&world[at]).switch_on(&world[at].caller(), founder)).unwrap();
        assert_eq!(lacking(), named);
    }
    for at in [A, B, C, C] {
        world.while_committing(strict_privacy(&world[at]).state_enforcement()).unwrap();
    }
    let clinic = world[A].base.ledger.node_label(&world[CLINIC].base.ledger.node()).unwrap();
    assert_eq!(strict_privacy(&world[A]).nodes_not_enforcing().unwrap(), [clinic]);
    assert_eq!(strict_privacy(&world[A]).finding().unwrap().unwrap().code, "access.privacy_not_enforced");

    world.enact_privacy("strict_privacy = false");
    world.while_committing(strict_privacy(&world[A]).switch_on(&world[A].caller(), Founder::Proposes)).unwrap();
    assert!(world[A].base.documents.proposals().unwrap().is_empty(), "a decision of the core stands");
    assert_eq!(lacking(), 0);
}

#[test]
fn proposed_rules_count_their_matches_and_pass_over_everyday_terms() {
    let world = World::with_study();
    let node = &world[B];
    let propose = || propose_rules(&node.access.sensitivity, &node.caller(), None).unwrap();
    let store = |number: usize, text: &str| {
        node.store_quiet(Description { study_description: text.into(), ..image(&format!("1.7.{number}"), 1) });
    };
    let texts = ["胸部CT(ＨＩＶ)", "子宫输卵管造影", "良性病变 恶性侵犯 慢性病 成人流感 给药流速 ARCHIVE", "HIV 不孕"];
    texts.into_iter().enumerate().for_each(|(number, text)| store(number, text));
    let found = propose();
    assert_eq!(Vec::from_iter(found.proposals.iter().map(|proposal| proposal.matches)), [2, 0, 0, 2, 0, 0]);
    assert_eq!((found.examined, found.is_partial), (4, false));

    store(4, "HIV");
    assert!(propose().is_partial);
    for proposal in found.proposals {
        ok(node.access.sensitivity.put_rule(&node.caller(), None, proposal.rule));
    }
    assert!(propose().proposals.is_empty());
}

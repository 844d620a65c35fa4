//! Audit events in the lookup log's chain.

use std::sync::Arc;

use super::harness::{A, B, HOUR_MS, Node, STUDY, World, identifier, image, image_of, ok, patient, ready, site_id};
use super::previews::prefetch;
use crate::Caller;
use crate::catalogue::{self, Description, LocalPatient};
use crate::features::audit::{Action, AuditFilter, Concerning, LISTED_MAX};
use crate::features::identity::{Hint, IdentityAction, IdentityDecision};

const RESIDENT: &str = "110101199003070003";

fn user(node: &Node, name: &str, site: &str) -> Caller {
    Caller { user: name.into(), site: site_id(site), is_confined: true, ..node.caller() }
}

fn view(node: &Node, caller: &Caller) {
    ok(node.users.audit.record_access(caller, Action::View, Concerning::Study("1.2.3".into()), String::new()));
}

/// All pages, one record at a time.
fn found(node: &Node, caller: &Caller, filter: &AuditFilter) -> Vec<(String, Action)> {
    let (mut found, mut before) = (Vec::new(), Some(u64::MAX));
    while before.is_some() {
        let page = ok(node.users.audit.search(caller, AuditFilter { before, limit: 1, ..filter.clone() }));
        found.extend(page.records.into_iter().map(|record| (record.user, record.event.action)));
        before = page.next;
    }
    found
}

#[test]
fn events_are_found_by_patient_user_and_site() {
    let world = World::with_sites_at_a(&["hospital-a", "hospital-x"]);
    let node = &world[A];
    node.load_rows(&["TRIAL,1,resident,110101199003070003"]);
    node.store_quiet(image("1.2.3", 1));
    let (li, wang) = (user(node, "li", "hospital-a"), user(node, "wang", "hospital-x"));
    for caller in [&li, &li, &wang] {
        view(node, caller);
    }
    node.history_of(&patient(2), "zhao");
    world.executor.advance(HOUR_MS);
    view(node, &li);

    let by = |name: &str, action| (name.to_owned(), action);
    let of_patient = AuditFilter { patient: Some("110101199003070003".into()), ..AuditFilter::default() };
    let of_user = AuditFilter { user: Some(" ZHAO".into()), ..AuditFilter::default() };
    let views = ["li", "wang", "li"].map(|name| by(name, Action::View));
    let expected = [&views[..], &[by("li.wei", Action::CrosswalkChanged)]].concat();
    assert_eq!(found(node, &node.caller(), &of_patient), expected);
    assert_eq!(found(node, &li, &of_user), [by("zhao", Action::HistoryLookup)]);
    assert_eq!(found(node, &wang, &AuditFilter::default()), [by("wang", Action::View)]);
    let chain = ok(node.lookups.log.report(&node.caller(), None)).chain;
    assert_eq!((chain.records, chain.events), (1, 4), "three views and the crosswalk's row");
}

/// The users of a patient's records with this action, newest first.
fn who(node: &Node, action: Action, patient: &str) -> Vec<String> {
    let filter = AuditFilter { patient: Some(patient.into()), ..AuditFilter::default() };
    found(node, &node.caller(), &filter).into_iter().filter(|it| it.1 == action).map(|it| it.0).collect()
}

#[test]
fn views_stay_with_the_patient_of_that_moment() {
    let world = World::with_study();
    let (node, row) = (&world[A], format!("TRIAL,1,resident,{RESIDENT}"));
    let view_as = |name| view(node, &user(node, name, "hospital-a"));
    node.load_rows(&[&row, &format!("TRIAL,2,resident,{RESIDENT}")]);
    view_as("while merged");
    node.remove_rows(&[&row]);
    view_as("li");
    let action = IdentityAction::Move {
        study: STUDY.into(),
        patient_id: "2".into(),
        issuer: None,
        attributes: Default::default(),
    };
    ok(node.identity.review.decide(
        &node.caller(),
        IdentityDecision { action, reason: "misfiled".into() },
        Arc::new(drop),
    ));
    assert_eq!(who(node, Action::View, RESIDENT), ["while merged"]);
    view_as("li");
    for patient in ["hospital:TRIAL/1", RESIDENT] {
        assert_eq!(who(node, Action::View, patient), ["li", "while merged"]);
    }
    let study = catalogue::study(node.base.catalogue.view(), STUDY).unwrap().unwrap();
    assert_eq!(node.users.audit.accesses(&study).unwrap().0.len(), 1, "on the second patient's film");
}

#[test]
fn a_list_is_recorded_under_its_patients_and_says_when_it_is_too_long() {
    let world = World::new();
    let (node, audit) = (&world[A], &world[A].users.audit);
    let list = |name, patients: Vec<u32>| {
        let shown = patients.into_iter().map(|it| Concerning::Identifiers(vec![patient(it)])).collect();
        ok(audit.record_listed(&user(node, name, "hospital-a"), "worklist", shown));
    };
    list("li", vec![1, 2, 1]);
    list("li", vec![2, 3]);
    list("wang", vec![1; LISTED_MAX + 1]);
    let filter = AuditFilter { patient: Some("hospital:TRIAL/2".into()), limit: 9, ..AuditFilter::default() };
    let records = ok(audit.search(&node.caller(), filter)).records.into_iter().map(|it| (it.user, it.patient));
    assert_eq!(Vec::from_iter(records), [("wang".into(), vec![]), ("li".into(), vec![patient(2)])]);
    assert_eq!(audit.count().unwrap(), 4);
}

#[test]
fn only_the_holders_record_names_an_opt_out_as_the_reason() {
    let world = World::with_study();
    let holder = &world[A];
    // The requester cannot see a denial that the ledger does not have yet.
    let id = patient(1).reveal_command_form();
    assert!(futures::FutureExt::now_or_never(holder.consent.consents.opt_out(&holder.caller(), &id, None)).is_none());
    let told = format!("{:?}", ready(prefetch(&world, STUDY)).err().unwrap());
    assert!(told.contains("no-basis") && !told.contains("patient-denied"), "{told}");
    let records =
        ok(holder.users.audit.search(&holder.caller(), AuditFilter { limit: 9, ..AuditFilter::default() })).records;
    let refusal = &records.iter().find(|record| record.event.action == Action::AccessRefused).unwrap().event;
    assert!(refusal.detail.contains("patient-denied") && !refusal.detail.contains("no-basis"), "{}", refusal.detail);
}

#[test]
fn a_refusal_is_recorded_once_for_the_site_whose_patient_it_concerns() {
    let world = World::with_study();
    (0..2).for_each(|_| assert!(ready(prefetch(&world, STUDY)).is_err()));
    let requester = format!("{}@hospital-b", world[B].physician().user);
    assert_eq!(who(&world[A], Action::AccessRefused, "hospital:TRIAL/1"), [requester]);

    let world = World::with_sites_at_a(&["hospital-a", "hospital-x"]);
    let node = &world[A];
    node.store_quiet(image(STUDY, 1));
    node.users.audit.record_refusal(&user(node, "wang", "hospital-x"), &Concerning::uid(STUDY), "not held");
    let filter = AuditFilter { patient: Some("hospital:TRIAL/1".into()), ..AuditFilter::default() };
    assert_eq!(
        ["hospital-a", "hospital-x"].map(|site| found(node, &user(node, "officer", site), &filter).len()),
        [1, 0]
    );
}

#[test]
fn an_experts_reading_is_found_by_the_holders_patient_id_and_by_the_linked_document() {
    let world = World::with_study();
    world[A].load_rows(&[&format!("HIS,77,resident,{RESIDENT}")]);
    let description = Description { study_description: "胸部CT平扫".into(), ..image_of("1.2.77", "HIS", "77") };
    world[A].store_quiet(description);
    (0..3).for_each(|_| world.publish(A));
    let (id, expert) = world.assigned_case("1.2.77", &[]);
    let (node, audit) = (&world[B], &world[B].users.audit);
    let copy = ok(node.exchange.consultations.read(&expert, &id)).state.study().copy().unwrap();
    ok(audit.record_access(&expert, Action::View, Concerning::Copy(copy, "1.2.77".into()), String::new()));
    let count = |patient| [Action::ConsultationRead, Action::View].map(|action| who(node, action, patient).len());
    for patient in [RESIDENT, "77", "hospital:HIS/77", "hospital:HIS@HOSPITAL-A/77"] {
        assert_eq!(count(patient), [1, 1], "{patient}");
    }
    // Strangers with the same number: one at a third hospital, and one here.
    let stranger = Concerning::Filed {
        site: site_id("hospital-c"),
        study: "1.2.78".into(),
        patient: LocalPatient::of("HIS", "77"),
    };
    ok(audit.record_access(&expert, Action::View, stranger, String::new()));
    node.store_quiet(image_of("1.2.79", "HIS", "77"));
    assert_eq!([RESIDENT, "77", "hospital:HIS/77"].map(count), [[1, 1], [0, 0], [0, 0]]);
}

#[test]
fn a_patient_id_like_a_placeholder_has_a_trail_and_its_empty_history_has_a_reason() {
    let world = World::new();
    let (node, id) = (&world[A], "hospital:TRIAL/22222");
    node.store_quiet(image_of(STUDY, "TRIAL", "22222"));
    world.register(A);
    view(node, &user(node, "li", "hospital-a"));
    assert_eq!(who(node, Action::View, id), ["li"]);
    assert_eq!(
        [A, B].map(|at| world[at].history_of(&identifier(id), "li").hints),
        [[Hint::Placeholder], [Hint::Placeholder]]
    );
    node.load_rows(&[&format!("TRIAL,22222,resident,{RESIDENT}")]);
    (0..3).for_each(|_| world.register(A));
    assert_eq!(node.history_of(&identifier(id), "li").studies.len(), 1);
}

#[test]
fn the_operators_changes_of_an_account_are_in_the_trail_of_its_site() {
    let world = World::with_sites_at_a(&["hospital-a", "township"]);
    let node = &world[A];
    node.new_user_at("township", "li", tessera_policy::Role::Physician);
    ok(node.users.accounts.set_department(&node.caller(), "li", "内科"));
    for (site, expected) in [("township", 2), ("hospital-a", 0)] {
        let mut events = found(node, &user(node, "officer", site), &AuditFilter::default());
        events.retain(|it| matches!(it.1, Action::AccountAdded | Action::AccountChanged));
        assert_eq!(events.len(), expected, "{site}");
    }
}

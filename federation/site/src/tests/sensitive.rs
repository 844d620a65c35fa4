//! What the ledger, other sites and the holder's own users see of a sensitive study.

use std::sync::Arc;

use tessera_policy::VisibilityClass::{self, ExistenceOnly, Hidden, Open};
use tessera_policy::{Purpose, Role, SensitiveMark, Uid};

use super::harness::{
    A, B, C, REGULATOR, STUDY, World, error_code, image, image_of, ok, patient, ready, treatment_at_b,
};
use crate::Caller;
use crate::catalogue::Description;
use crate::features::consent::{GrantScope, Revoked};
use crate::features::disclosure::{Claim, FetchStudy};
use crate::features::sensitivity::{Class, Rule};
use crate::patient_keys::Priority;
use crate::store::{Paging, Prefix};

fn set(world: &World, visibility: VisibilityClass) {
    let class = Some(Class { visibility, ..Class::default() });
    ok(world[A].access.sensitivity.set_override(&world[A].caller(), STUDY, class, "the patient asked"));
}

fn settle(world: &World) {
    world.commit();
    world.register(A);
}

/// The visibility of every revision that a holder of the patient's key can read.
fn readable(world: &World) -> Vec<VisibilityClass> {
    world[B].person(&patient(1)).found.studies.iter().map(|found| found.details.visibility).collect()
}

/// For each row of a signed-in physician's history, whether it describes the study.
fn rows(world: &World, at: usize) -> Vec<bool> {
    let history = ok(world[at].history.of(&world[at].physician(), &patient(1).reveal_command_form()));
    assert!(history.gaps.is_empty(), "{:?}", history.gaps);
    history.studies.iter().map(|entry| entry.study.is_some()).collect()
}

fn offered(world: &World) -> usize {
    let (id, holder) = (patient(1).reveal_command_form(), world[A].site_id());
    ok(world[B].disclosure.retrieval.restricted_studies(&world[B].physician(), &id, holder, Purpose::Treatment)).len()
}

#[test]
fn a_concealment_does_not_wait_behind_a_backlog() {
    let world = World::with_study();
    // More than one round reads.
    for number in 10_000..11_100 {
        world[A].store_quiet(image_of(&format!("1.3.{number}"), "TRIAL", &format!("P{}", number % 50)));
    }
    while world[A].base.budget.charge(&[world[A].base.keys.this_year()], Priority::Backfill).is_ok() {}
    set(&world, Hidden);
    world[A].register_quiet();
    assert!(world[A].registration_of("1.3.11099").is_none());
    world.commit();
    assert_eq!(readable(&world), []);
}

#[test]
fn concealing_a_study_erases_every_revision_that_shows_more() {
    let world = World::with_study();
    world[A].store_quiet(image(STUDY, 2));
    settle(&world);
    assert_eq!(readable(&world), [Open, Open]);
    for (visibility, in_ledger, elsewhere) in [
        (ExistenceOnly, vec![ExistenceOnly], vec![false]),
        (Hidden, vec![], vec![]),
        (ExistenceOnly, vec![ExistenceOnly], vec![false]),
        (Open, vec![ExistenceOnly, Open], vec![true]),
        (Hidden, vec![], vec![]),
        (Open, vec![Open], vec![true]),
    ] {
        set(&world, visibility);
        assert_eq!(rows(&world, A), [true], "{visibility} and pending");
        settle(&world);
        world[REGULATOR].statistics.count_certified().unwrap();
        let counted: u64 = world[REGULATOR].statistics.newest_volumes().iter().map(|it| it.volume.studies).sum();
        assert_eq!(counted, u64::from(visibility != Hidden), "the regulator's volumes once it is {visibility}");
        assert_eq!(
            (readable(&world), rows(&world, B), rows(&world, A)),
            (in_ledger, elsewhere, vec![true]),
            "{visibility}"
        );
    }
}

#[test]
fn records_that_a_restored_node_has_forgotten_are_reused_and_erased() {
    let forget = |world: &World| {
        for prefix in [Prefix::Registrations, Prefix::Withdrawals] {
            world[A].base.store.remove(prefix, STUDY.as_bytes()).expect("removed");
        }
    };
    let world = World::with_study();
    for (visibility, in_ledger) in
        [(ExistenceOnly, vec![ExistenceOnly]), (ExistenceOnly, vec![ExistenceOnly]), (Hidden, vec![])]
    {
        forget(&world);
        set(&world, visibility);
        settle(&world);
        assert_eq!(readable(&world), in_ledger);
    }
}

#[test]
fn hiding_refuses_at_once_and_is_finished_after_a_crash() {
    let mut world = World::with_study();
    world.grant(A, &patient(1));
    set(&world, Hidden);
    assert_eq!(world.ruling(Claim::None), "refused: hidden");
    world[A].register_quiet();
    world.restart(A);
    settle(&world);
    world[A].store_quiet(image(STUDY, 2));
    settle(&world);
    assert_eq!(readable(&world), []);
    set(&world, Open);
    settle(&world);
    assert_eq!((readable(&world), world.ruling(Claim::None)), (vec![Open], "allowed: holder-consent".into()));
}

#[test]
fn a_late_series_supersedes_an_existence_only_record() {
    let world = World::with_study();
    set(&world, ExistenceOnly);
    settle(&world);
    world[A].store_quiet(image(STUDY, 2));
    settle(&world);
    assert_eq!((readable(&world), rows(&world, B)), (vec![ExistenceOnly; 2], vec![false]));
}

#[test]
fn rules_apply_to_stored_studies_and_to_late_series_and_the_strictest_wins() {
    let world = World::with_study();
    let (service, caller) = (&world[A].access.sensitivity, world[A].caller());
    let class = Class { visibility: ExistenceOnly, marks: [SensitiveMark::Reproduction].into() };
    let by_modality = Rule { name: "CT".into(), modality: vec!["ct".into()], class, ..Rule::default() };
    let hidden = Class { visibility: Hidden, ..Class::default() };
    let by_word = Rule { name: "产科".into(), description: vec!["胎儿".into()], class: hidden, ..Rule::default() };
    for (wrong, expected) in [
        (Rule { modality: vec![], ..by_modality.clone() }, "sensitivity.invalid_condition"),
        (Rule { description: vec!["*".into()], ..by_modality.clone() }, "sensitivity.invalid_condition"),
        (Rule { class: Class::default(), ..by_modality.clone() }, "sensitivity.no_effect"),
        (Rule { name: " ".into(), ..by_modality.clone() }, "sensitivity.invalid_name"),
    ] {
        assert_eq!(error_code(ready(service.put_rule(&caller, None, wrong))), Some(expected));
    }
    [by_modality, by_word].into_iter().for_each(|rule| ok(service.put_rule(&caller, None, rule)));
    settle(&world);
    assert_eq!(readable(&world), [ExistenceOnly]);
    let late =
        Description { series: format!("{STUDY}.2"), series_description: "胎儿心脏".into(), ..image(STUDY, 2) };
    world[A].store_quiet(late);
    settle(&world);
    assert_eq!(readable(&world), []);
    ["CT", "产科"].into_iter().for_each(|name| ok(service.remove_rule(&caller, None, name)));
    settle(&world);
    assert_eq!((readable(&world), service.is_applying().ok()), (vec![Open], Some(false)));
}

#[test]
fn a_holder_describes_a_concealed_study_only_to_whom_the_patient_allows() {
    let (world, id) = (World::with_study(), patient(1).reveal_command_form());
    set(&world, ExistenceOnly);
    settle(&world);
    assert_eq!(offered(&world), 0);
    world.grant(A, &patient(1));
    assert_eq!(offered(&world), 1);
    set(&world, Hidden);
    settle(&world);
    assert_eq!(offered(&world), 0, "a consent for all studies does not name it");
    let (named, caller) = (GrantScope { study: Uid::parse(STUDY).ok(), ..treatment_at_b() }, world[A].caller());
    world.while_committing(world[A].consent.consents.record_form(&caller, &id, named, "F-1")).expect("recorded");
    assert_eq!(offered(&world), 1);
}

#[test]
fn a_consent_that_names_a_concealed_study_is_listed_only_to_its_parties() {
    let world = World::with_study();
    let id = patient(1).reveal_command_form();
    let general = world.grant(A, &patient(1));
    let scope = GrantScope { study: Uid::parse(STUDY).ok(), ..treatment_at_b() };
    let caller = world[A].caller();
    let recording = world[A].consent.consents.record_form(&caller, &id, scope, "F-1");
    let named = world.while_committing(recording).expect("recorded").consent;
    // The grantee's denial names the study too, and overrides a part of the general consent.
    let withdrawn = world.revoke(B, named, Some(&patient(1)));
    assert!(matches!(withdrawn, Ok(Revoked::ByDenial { .. })), "{withdrawn:?}");
    let list = |at: usize, role| ok(world[at].consent.consents.list(&world[at].signed_in("desk", role), &id));
    for (visibility, at_third_site) in [(Open, 3), (ExistenceOnly, 1), (Hidden, 1)] {
        set(&world, visibility);
        settle(&world);
        assert_eq!([A, B, C].map(|at| list(at, Role::Registrar).len()), [3, 3, at_third_site], "{visibility}");
    }
    let entry = list(C, Role::Registrar).remove(0);
    assert_eq!((entry.details.consent, entry.overridden_by), (general, None));
    let own = Caller::operator(world[C].site_id(), "consent:1", Role::Patient);
    assert_eq!(ok(world[C].consent.consents.list(&own, &id)).len(), 3, "the patient sees every consent");
}

/// The studies on all pages, and whether the list is truncated.
fn all_offered(world: &World, limit: usize) -> (Vec<String>, bool) {
    let (retrieval, id) = (&world[B].disclosure.retrieval, patient(1).reveal_command_form());
    let (caller, mut all, mut paging) = (world[B].physician(), Vec::new(), Paging::new(None, limit));
    loop {
        let (page, is_cut) =
            ok(retrieval.restricted_page(&caller, &id, world[A].site_id(), Purpose::Treatment, paging));
        all.extend(page.items.iter().map(|it| it.study.study_uid.to_string()));
        paging.after = page.next;
        if page.next.is_none() {
            return (all, is_cut);
        }
    }
}

#[test]
fn restricted_studies_beyond_one_answer_are_listed_and_fetched_under_protocol_4() {
    let world = World::with_study();
    // The first answer ends within one day's studies.
    let recent = (100..202).map(|number| (format!("1.3.{number}"), "20200101", ExistenceOnly));
    let old = [("1.3.1".to_owned(), "20100101", ExistenceOnly), ("1.3.2".to_owned(), "20000101", Hidden)];
    for (uid, date, visibility) in recent.chain(old) {
        world[A].store_quiet(Description { study_date: date.into(), ..image(&uid, 1) });
        let class = Some(Class { visibility, ..Class::default() });
        ok(world[A].access.sensitivity.set_override(&world[A].caller(), &uid, class, "the patient asked"));
    }
    settle(&world);
    world.grant(A, &patient(1));
    let fetch = |study: &str| {
        let (node, patient) = (&world[B], patient(1).reveal_command_form());
        let request = FetchStudy { patient, study: study.into(), purpose: Purpose::Treatment, holder: None };
        let lock = ready(node.base.catalogue.lock_study(study));
        ready(node.disclosure.retrieval.fetch(&node.physician(), &request, Arc::new(drop), &lock)).map(|it| it.objects)
    };
    let (newest, is_cut) = all_offered(&world, 50);
    assert_eq!((newest.len(), is_cut), (100, true));
    let refusal = format!("{:?}", fetch("1.3.1"));
    assert!(refusal.contains("older ones need protocol 4"), "{refusal}");

    world.activate_protocol_3();
    world.activate_protocol(4);
    for limit in [50, 500] {
        let (all, is_cut) = all_offered(&world, limit);
        assert_eq!((all.len(), is_cut), (103, false));
        assert_eq!((&all[..100], all[102].as_str()), (&newest[..], "1.3.1"));
    }
    assert_eq!(fetch("1.3.1").expect("the oldest study"), 1);
    assert_eq!(fetch("1.3.2").expect_err("a hidden study").code(), "disclosure.study_not_found");
}

#[test]
fn without_the_core_a_history_lists_own_new_studies_with_their_class() {
    let world = World::with_study();
    let (node, resident) = (&world[A], "resident:110101199003070003");
    world.network.set_down(true);
    world.executor.advance(60_000);
    node.store_quiet(image("1.2.7", 1));
    let known = node.history_of(&patient(1), "li");
    assert_eq!((known.studies.len(), known.is_partial(), known.lacks_keys()), (2, true, false));

    // A member cannot evaluate a new patient's keys.
    let node = &world[super::harness::CLINIC];
    node.load_rows(&["TRIAL,2,resident,110101199003070003"]);
    for (study, id) in [("1.2.8", "2"), ("1.2.9", "2"), ("1.2.10", "3"), ("1.2.11", "UNKNOWN")] {
        node.store_quiet(Description { patient_id: id.into(), ..image(study, 1) });
    }
    let hidden = Some(Class { visibility: Hidden, ..Class::default() });
    ok(node.access.sensitivity.set_override(&node.caller(), "1.2.9", hidden, "the patient asked"));
    for id in ["hospital:TRIAL/2", resident] {
        let history = ok(node.history.of(&node.physician(), id));
        let listed =
            history.studies.iter().map(|it| (it.study.as_ref().unwrap().study_uid.as_str(), it.class.visibility));
        assert_eq!(Vec::from_iter(listed), [("1.2.9", Hidden), ("1.2.8", Open)], "{id}");
        assert!(history.is_partial() && history.lacks_keys());
    }
    let of_other_site = crate::Caller { site: world[B].site_id(), ..node.physician() };
    for (caller, id) in [
        (node.physician(), "hospital:TRIAL/4"),
        (node.physician(), "hospital:TRIAL/UNKNOWN"),
        (of_other_site, resident),
    ] {
        assert!(ready(node.history.of(&caller, id)).is_err(), "{id}");
    }
}

#[test]
fn only_a_sites_own_studies_are_described() {
    let world = World::with_study();
    let uids = [STUDY, "2.25.999999", "no UID"].map(str::to_owned);
    for (site, expected) in [(A, 1), (B, 0)] {
        let caller = crate::Caller { is_confined: true, ..world[site].caller() };
        assert_eq!(ok(world[A].access.sensitivity.own_studies(&caller, &uids)).len(), expected);
    }
}

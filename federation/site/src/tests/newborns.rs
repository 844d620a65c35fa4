//! A newborn under its mother's document or patient ID, from files and feeds.

use std::sync::Arc;

use tessera_clinical::Day;
use tessera_policy::internal::Age;
use tessera_policy::{Identifier, IdentifierKind, VisibilityClass};

use super::harness::{A, B, World, identifier, image_of, ok, patient, ready};
use crate::catalogue::{self, Description};
use crate::features::identity::newborn_review::{NameConfirmation, NameOutcome};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, PatientRecord};
use crate::features::orders::ReportSubject;
use crate::features::patients::child_ages::{AgeOutcome, StatedAge};
use crate::features::recognition::CheckState;
use crate::internal::{held_studies, is_held_notice, lines_about_sites};

const MOTHER: &str = "resident:000000198001010021";
const CHILD: &str = "resident:000000202506010026";

fn record(id: &str, name: &str, born: &str) -> PatientRecord {
    let (issuer, sex) = ("TRIAL".into(), "F".into());
    PatientRecord { issuer, patient_id: id.into(), name: name.into(), sex, birth_date: born.into() }
}

/// The age in the message with this number.
fn stated(age: &str, day: &str, message: u8) -> StatedAge {
    StatedAge { age: Age::read(age).expect("an age"), day: Day::parse(day), message: [message; 32] }
}

fn is_linked(world: &World, id: u32, number: &str) -> bool {
    world[A].identity.input.aliases(&patient(id)).expect("aliases").contains(&identifier(number))
}

#[test]
fn the_mothers_number_links_nothing_and_gives_way_to_the_childs() {
    let world = World::new();
    let report = |name: &str, born: &str, number: &str| {
        ok(world[A].feeds.identity.report_patient(
            &world[A].caller(),
            (&record("2", name, born), &[number.to_owned()]),
            "",
        ));
    };
    let loaded = world[A].load_rows(&["TRIAL,2,resident,000000198001010021,测试之女"]);
    assert_eq!(loaded.refused[0].1.code(), "identity.row_of_newborn");
    for (name, born) in [("", ""), ("测试之女", "19800101"), ("测试小", ""), ("测试之女", "20250601")] {
        report(name, born, MOTHER);
        assert!(!is_linked(&world, 2, MOTHER), "{name} {born}");
    }
    report("测试小", "20250601", CHILD);
    assert!(is_linked(&world, 2, CHILD));
    report("测试之女", "", MOTHER);
    assert!(is_linked(&world, 2, CHILD) && !is_linked(&world, 2, MOTHER));
}

#[test]
fn a_newborn_neither_takes_the_mothers_patient_id_nor_is_merged_with_her() {
    let world = World::new();
    let (feed, caller, documents) = (&world[A].feeds.identity, world[A].caller(), [MOTHER.to_owned()]);
    let (mother, child) = (record("1", "测试", "19800101"), record("2", "测试之女", ""));
    for person in [&mother, &child] {
        ok(feed.report_patient(&caller, (person, &documents), ""));
    }
    let borrower = record("1", "测试之女", "");
    for result in [
        ready(feed.report_patient(&caller, (&borrower, &documents), "")),
        ready(feed.report_patient(&caller, (&borrower, &[]), "")),
        ready(feed.report_patient(&caller, (&record("1", "测试宝宝", "19800101"), &documents), "")),
        ready(feed.merge(&caller, (&mother, &[]), (Some("2"), &[]))),
        ready(feed.merge(&caller, (&child, &[]), (Some("1"), &[]))),
    ] {
        assert_eq!(result.expect_err("a refusal").code(), "identity.newborn_under_parent");
    }
    assert!(is_linked(&world, 1, MOTHER) && !is_linked(&world, 2, MOTHER));
}

#[test]
fn removing_a_childs_birth_date_does_not_link_it_to_the_mother() {
    let (world, documents) = (World::new(), [MOTHER.to_owned()]);
    for (born, count) in [("20250601", 1_usize), (crate::REMOVED, 0), (crate::REMOVED, 1)] {
        let child = record("2", "测试小", born);
        ok(world[A].feeds.identity.report_patient(&world[A].caller(), (&child, &documents[..count]), ""));
        assert!(!is_linked(&world, 2, MOTHER), "{born:?} {count}");
    }
}

#[test]
fn without_studies_a_childs_age_counts_until_a_message_states_an_adults() {
    let world = World::new();
    let feed = &world[A].feeds.identity;
    let caller = world[A].caller();
    let documents = [MOTHER.to_owned()];
    let as_mother = |id: &str| record(id, "测试", "19800101");
    let report = |id: &str| ok(feed.report_patient(&caller, (&as_mother(id), &documents), ""));
    let state_age =
        |id: &str, years: u16| ready(feed.report_age(&caller, &as_mother(id), stated(&years.to_string(), "", 0)));

    // Her only patient ID stays hers.
    report("1");
    assert_eq!(state_age("1", 0).unwrap_err().code(), "identity.newborn_under_parent");
    assert!(report("1").refused.is_empty() && is_linked(&world, 1, MOTHER));
    state_age("1", 46).unwrap();

    // The age comes before the number, and after it.
    state_age("2", 0).unwrap();
    report("3");
    state_age("3", 0).unwrap();
    for id in [2, 3] {
        let text = id.to_string();
        assert_eq!(report(&text).refused[0].code(), "identity.row_of_newborn");
        let merged = ready(feed.merge(&caller, (&as_mother("1"), &[]), (Some(&text), &[])));
        assert_eq!(merged.unwrap_err().code(), "identity.newborn_under_parent");
        assert!(!is_linked(&world, id, MOTHER), "{id}");
    }

    ok(feed.report_patient(&caller, (&record("2", "测试小", "20250601"), &[CHILD.to_owned()]), ""));
    state_age("3", 46).unwrap();
    report("3");
    assert!(is_linked(&world, 2, CHILD) && is_linked(&world, 3, MOTHER));
}

const BEFORE_BIRTH: &str = "1.9.1";
const AFTER_BIRTH: &str = "1.9.2";
const LATER: &str = "1.9.3";

fn store_as_mother(world: &World, study: &str, day: &str) {
    world[A].store_quiet(Description {
        patient_name: "测试".into(),
        birth_date: "19800101".into(),
        study_date: day.into(),
        ..image_of(study, "TRIAL", "1")
    });
}

fn link_to_mother(world: &World) {
    let mother = record("1", "测试", "19800101");
    ok(world[A].feeds.identity.report_patient(&world[A].caller(), (&mother, &[MOTHER.to_owned()]), ""));
}

fn report_age(world: &World, age: StatedAge) -> Result<(), &'static str> {
    let reported = ready(world[A].feeds.identity.report_age(&world[A].caller(), &record("1", "", ""), age));
    reported.map_err(|error| error.code())
}

/// What another hospital finds under the mother's number, once the ledger is up to date.
fn mothers_history(world: &World) -> Vec<String> {
    world[A].identity.review.reconciler.update_doubts().expect("a working disk");
    world.register(A);
    world.register(A);
    let entries = world[B].history_of(&identifier(MOTHER), "li.wei").studies;
    let shown = entries.iter().filter_map(|entry| entry.study.as_ref());
    let mut uids = Vec::from_iter(shown.map(|study| study.study_uid.as_str().to_owned()));
    uids.sort();
    uids
}

fn under_review(world: &World) -> Vec<String> {
    let issues = ok(world[A].identity.review.issues(&world[A].caller(), 10)).items;
    assert!(issues.iter().all(|issue| issue.patient == patient(1)));
    issues.into_iter().flat_map(|issue| issue.studies).map(|study| study.study).collect()
}

#[test]
fn a_childs_study_stays_out_of_the_mothers_history_in_any_order() {
    #[derive(Clone, Copy, Debug)]
    enum Step {
        Link,
        Study,
        ChildsAge,
    }
    use Step::{ChildsAge, Link, Study};
    for steps in [
        [Link, Study, ChildsAge],
        [Study, Link, ChildsAge],
        [Link, ChildsAge, Study],
        [Study, ChildsAge, Link],
        [ChildsAge, Link, Study],
        [ChildsAge, Study, Link],
    ] {
        let world = World::new();
        for step in steps {
            match step {
                Link => link_to_mother(&world),
                Study => store_as_mother(&world, AFTER_BIRTH, "20260527"),
                // It is refused while the patient ID is hers.
                ChildsAge => _ = report_age(&world, stated("0", "", 1)),
            }
            world.register(A);
        }
        assert!(mothers_history(&world).is_empty(), "{steps:?}");
        // An information system computes this from her birth date.
        report_age(&world, stated("46", "", 2)).expect("an adult's age");
        link_to_mother(&world);
        assert!(mothers_history(&world).is_empty(), "{steps:?}");
        assert_eq!(under_review(&world), [AFTER_BIRTH], "{steps:?}");
    }
}

#[test]
fn under_the_mothers_own_id_a_person_decides_on_the_studies_since_the_birth() {
    const REFUSED: Result<(), &str> = Err("identity.newborn_under_parent");
    let mut world = World::new();
    link_to_mother(&world);
    store_as_mother(&world, BEFORE_BIRTH, "20260331");
    store_as_mother(&world, AFTER_BIRTH, "20260520");
    assert_eq!(mothers_history(&world), [BEFORE_BIRTH, AFTER_BIRTH]);

    let age = stated("3天", "20260520", 1);
    assert_eq!(report_age(&world, age), REFUSED);
    world.restart(A);
    store_as_mother(&world, LATER, "20260527");
    assert_eq!(mothers_history(&world), [BEFORE_BIRTH]);
    assert_eq!(under_review(&world), [AFTER_BIRTH, LATER]);
    let study = catalogue::study(world[A].base.catalogue.view(), AFTER_BIRTH).expect("a working disk");
    let hers = [patient(1), identifier(MOTHER)];
    assert!(!world[A].identity.review.identities.belongs_to(&study.expect("a study"), &hers));
    assert_eq!(report_age(&world, age), REFUSED);

    confirm_name(&world, 1, "测试").expect("a confirmation");
    assert_eq!(report_age(&world, age), Ok(()));
    assert_eq!(mothers_history(&world), [BEFORE_BIRTH, AFTER_BIRTH, LATER]);

    // Another message is refused again, but the decided studies stay hers.
    assert_eq!(report_age(&world, stated("0", "", 2)), REFUSED);
    assert!(under_review(&world).is_empty());
}

/// The studies that a site's doctor reaches from the notice in a patient's history.
fn reached_from_notice(world: &World, at: usize, typed: &Identifier) -> Vec<String> {
    let mut uids = Vec::new();
    for held in held_studies(&world[at].history, &world[at].caller(), typed).expect("a working disk") {
        let entries = world[at].history_of(&held.filed_under, "li.wei").studies;
        let shown = entries.iter().filter_map(|entry| entry.study.as_ref());
        uids.extend(shown.map(|study| study.study_uid.as_str().to_owned()));
    }
    uids
}

fn order_check_tells_of_held_study(world: &World, at: usize) -> bool {
    let checks = &world[at].recognition.checks;
    let caller = world[at].caller();
    let part = ok(checks.check_parts(&caller, MOTHER, "CT-HEAD")).remove(0);
    let is_told = lines_about_sites(checks, &caller, &part).expect("a working disk").iter().any(is_held_notice);
    assert!(!is_told || part.state() == CheckState::Unknown);
    is_told
}

#[test]
fn only_the_own_hospital_is_told_of_a_held_study_and_reaches_it() {
    for has_earlier_study in [true, false] {
        let world = World::new();
        link_to_mother(&world);
        if has_earlier_study {
            store_as_mother(&world, BEFORE_BIRTH, "20260331");
        }
        store_as_mother(&world, AFTER_BIRTH, "20260520");
        mothers_history(&world);
        assert!(!order_check_tells_of_held_study(&world, A));

        // It is refused while the patient ID stays hers.
        _ = report_age(&world, stated("3天", "20260520", 1));
        assert!(!mothers_history(&world).contains(&AFTER_BIRTH.to_owned()));
        assert_eq!(reached_from_notice(&world, A, &identifier(MOTHER)), [AFTER_BIRTH]);
        // A patient ID that no study keeps hers lists the study itself.
        assert_eq!(reached_from_notice(&world, A, &patient(1)).len(), usize::from(has_earlier_study));
        assert!(order_check_tells_of_held_study(&world, A));
        assert!(reached_from_notice(&world, B, &identifier(MOTHER)).is_empty());
        assert!(!order_check_tells_of_held_study(&world, B));

        world.conceal(AFTER_BIRTH, VisibilityClass::Hidden);
        assert_eq!(reached_from_notice(&world, A, &identifier(MOTHER)), [AFTER_BIRTH]);
        assert!(!order_check_tells_of_held_study(&world, A));
    }
}

#[derive(Clone, Copy, Debug)]
enum Sign {
    Name,
    AgeInImages,
    AgeAndBirthDateInImages,
    AgeInMessage,
}

/// Stores a study under the mother's patient ID that only this sign shows to be her child's.
fn store_as_child(world: &World, sign: Sign) {
    let mut image = Description {
        patient_name: "测试".into(),
        birth_date: "19800101".into(),
        study_date: "20260520".into(),
        ..image_of(AFTER_BIRTH, "TRIAL", "1")
    };
    match sign {
        Sign::Name => image.patient_name = "测试之女".into(),
        Sign::AgeInImages => {}
        Sign::AgeAndBirthDateInImages => image.birth_date = "20260517".into(),
        Sign::AgeInMessage => _ = report_age(world, stated("3天", "20260520", 1)),
    }
    if matches!(sign, Sign::AgeInImages | Sign::AgeAndBirthDateInImages) {
        world[A].identity.review.catalogue.note_infant_age(&image, "003D").expect("a working disk");
    }
    world[A].store_quiet(image);
}

#[test]
fn a_childs_study_leaves_a_patient_id_that_stays_the_mothers_whatever_shows_the_child() {
    for sign in [Sign::Name, Sign::AgeInImages, Sign::AgeAndBirthDateInImages, Sign::AgeInMessage] {
        for is_hers_late in [false, true] {
            let world = World::new();
            link_to_mother(&world);
            if !is_hers_late {
                store_as_mother(&world, BEFORE_BIRTH, "20260331");
                world.register(A);
            }
            store_as_child(&world, sign);
            world.register(A);
            if is_hers_late {
                store_as_mother(&world, BEFORE_BIRTH, "20260331");
            }
            assert_eq!(mothers_history(&world), [BEFORE_BIRTH], "{sign:?} {is_hers_late}");

            let identities = &world[A].identity.review.identities;
            let study = catalogue::study(world[A].base.catalogue.view(), AFTER_BIRTH).expect("a working disk");
            let study = study.expect("a study");
            assert!(identities.is_under_review(&study).expect("a working disk"), "{sign:?} {is_hers_late}");
            // Her denials count for it.
            let filed_under = identities.resolve(&study).expect("a working disk").local;
            let former = identities.former_identifiers(&filed_under).expect("a working disk");
            assert!(former.contains(&patient(1)) && former.contains(&identifier(MOTHER)), "{sign:?} {is_hers_late}");
        }
    }
}

#[test]
fn a_childs_study_leaves_a_patient_id_into_which_the_mothers_was_merged() {
    for sign in [Sign::Name, Sign::AgeInMessage] {
        let world = World::new();
        let feed = &world[A].feeds.identity;
        let caller = world[A].caller();
        let documents = [MOTHER.to_owned()];
        link_to_mother(&world);
        ok(feed.report_patient(&caller, (&record("2", "测试", "19800101"), &documents), ""));
        ok(feed.merge(&caller, (&record("1", "测试", "19800101"), &documents), (Some("2"), &[])));
        world[A].store_quiet(Description {
            patient_name: "测试".into(),
            birth_date: "19800101".into(),
            study_date: "20260331".into(),
            ..image_of(BEFORE_BIRTH, "TRIAL", "2")
        });
        store_as_child(&world, sign);
        assert_eq!(mothers_history(&world), [BEFORE_BIRTH], "{sign:?}");
    }
}

#[test]
fn a_childs_message_stays_refused_once_its_study_was_moved() {
    const REFUSED: Result<(), &str> = Err("identity.newborn_under_parent");
    let world = World::new();
    link_to_mother(&world);
    store_as_mother(&world, BEFORE_BIRTH, "20260331");
    store_as_mother(&world, AFTER_BIRTH, "20260520");
    let age = stated("3天", "20260520", 1);
    assert_eq!(report_age(&world, age), REFUSED);

    let attributes = Attributes::default();
    let action = IdentityAction::Move { study: AFTER_BIRTH.into(), patient_id: "2".into(), issuer: None, attributes };
    let decision = IdentityDecision { action, reason: "the child's".into() };
    ok(world[A].identity.review.decide(&world[A].caller(), decision, Arc::new(drop)));
    confirm_name(&world, 1, "测试").expect("a confirmation");
    assert_eq!(report_age(&world, age), REFUSED);

    // The retry casts no doubt on her next study.
    store_as_mother(&world, LATER, "20260527");
    assert_eq!(mothers_history(&world), [BEFORE_BIRTH, LATER]);
}

#[test]
fn a_confirmation_releases_only_studies_that_were_shown() {
    let world = World::new();
    let review = &world[A].identity.review;
    let caller = world[A].caller();
    let local = patient(1).reveal_command_form();
    link_to_mother(&world);
    store_as_mother(&world, BEFORE_BIRTH, "20260331");
    store_as_child(&world, Sign::AgeInMessage);
    store_as_mother(&world, LATER, "20260527");
    assert_eq!(mothers_history(&world), [BEFORE_BIRTH]);
    assert_eq!(ok(review.issues(&caller, 10)).items.len(), 1);
    let case = ok(review.newborn_case(&caller, &local));
    assert_eq!(Vec::from_iter(case.studies.iter().map(|study| study.study.as_str())), [AFTER_BIRTH, LATER]);

    let removal = ready(review.remove_parents_number(&caller, &local, MOTHER, "the child's"));
    assert_eq!(removal.expect_err("her own patient ID").code(), "identity.newborn_under_parent");

    let confirm = |shown: &[&str]| {
        let confirmation = NameConfirmation {
            patient: local.clone(),
            number: MOTHER.into(),
            name: "测试".into(),
            reason: "card seen".into(),
            shown: Some(shown.iter().map(|uid| (*uid).to_owned()).collect()),
        };
        ok(review.confirm_shown_name(&caller, confirmation))
    };
    assert!(matches!(confirm(&[LATER]), NameOutcome::StudyNotShown));
    assert_eq!(mothers_history(&world), [BEFORE_BIRTH]);
    assert!(matches!(confirm(&[AFTER_BIRTH, LATER]), NameOutcome::Confirmed(_)));
    assert_eq!(mothers_history(&world), [BEFORE_BIRTH, AFTER_BIRTH, LATER]);
}

#[test]
fn a_childs_study_under_the_mothers_id_is_one_issue() {
    for sign in [Sign::Name, Sign::AgeInImages, Sign::AgeAndBirthDateInImages, Sign::AgeInMessage] {
        let world = World::new();
        link_to_mother(&world);
        store_as_mother(&world, BEFORE_BIRTH, "20260331");
        store_as_child(&world, sign);
        assert_eq!(mothers_history(&world), [BEFORE_BIRTH], "{sign:?}");
        link_to_mother(&world);
        assert_eq!(under_review(&world), [AFTER_BIRTH], "{sign:?}");
    }
}

#[test]
fn a_childs_own_patient_id_loses_the_mothers_number() {
    #[derive(Clone, Copy, Debug)]
    enum Remedy {
        Removal,
        Correction,
        OwnNumber,
        ClearedField,
    }
    for remedy in [Remedy::Removal, Remedy::Correction, Remedy::OwnNumber, Remedy::ClearedField] {
        let world = World::new();
        let review = &world[A].identity.review;
        let feed = &world[A].feeds.identity;
        let caller = world[A].caller();
        let local = patient(1).reveal_command_form();
        ok(feed.report_patient(&caller, (&record("2", "测试", "19800101"), &[MOTHER.to_owned()]), ""));
        link_to_mother(&world);
        store_as_mother(&world, AFTER_BIRTH, "20260520");
        report_age(&world, stated("11月", "20260520", 1)).expect("its own patient ID");
        let case = ok(review.newborn_case(&caller, &local));
        assert!(case.numbers[0].may_remove && case.numbers[0].other_patient_ids == [patient(2)], "{remedy:?}");

        let correct = || {
            let attributes =
                Attributes {
                    name: Some("测试小".into()), sex: Some("F".into()), birth_date: Some("20250601".into())
                };
            let action = IdentityAction::Correct { study: AFTER_BIRTH.into(), attributes };
            ok(review.decide(&caller, IdentityDecision { action, reason: "the child's".into() }, Arc::new(drop)));
        };
        match remedy {
            Remedy::Removal => ok(review.remove_parents_number(&caller, &local, MOTHER, "the child's")),
            Remedy::Correction => correct(),
            Remedy::ClearedField => {
                ok(feed.clear_parents_number(&caller, &record("1", "", ""), IdentifierKind::Resident))
            }
            Remedy::OwnNumber => {
                let child = record("1", "测试小", "20250601");
                assert!(ok(feed.report_patient(&caller, (&child, &[CHILD.to_owned()]), "")).refused.is_empty());
                correct();
                assert!(is_linked(&world, 1, CHILD));
            }
        }
        assert!(mothers_history(&world).is_empty() && under_review(&world).is_empty(), "{remedy:?}");
        assert!(!is_linked(&world, 1, MOTHER) && is_linked(&world, 2, MOTHER), "{remedy:?}");
    }
}

#[test]
fn a_cleared_field_leaves_an_adults_only_patient_id_in_review() {
    let world = World::new();
    let feed = &world[A].feeds.identity;
    let caller = world[A].caller();
    let cleared = record("1", "", "");
    link_to_mother(&world);
    store_as_mother(&world, AFTER_BIRTH, "20260520");
    report_age(&world, stated("0", "20260520", 1)).expect("no study keeps the patient ID hers");

    ok(feed.clear_parents_number(&caller, &cleared, IdentifierKind::Resident));
    assert!(feed.has_given(&caller, &cleared, IdentifierKind::Resident).expect("a working disk"));
    assert!(mothers_history(&world).is_empty());
    assert_eq!(under_review(&world), [AFTER_BIRTH]);
}

#[test]
fn a_correction_that_states_no_birth_date_removes_no_number() {
    let world = World::new();
    let feed = &world[A].feeds.identity;
    let caller = world[A].caller();
    ok(feed.report_patient(&caller, (&record("2", "测试", "19800101"), &[MOTHER.to_owned()]), ""));
    link_to_mother(&world);
    // The device has filled in the day of the examination.
    world[A].store_quiet(Description {
        patient_name: "测式".into(),
        birth_date: "20260520".into(),
        study_date: "20260520".into(),
        ..image_of(AFTER_BIRTH, "TRIAL", "1")
    });

    let attributes = Attributes { name: Some("测试".into()), ..Attributes::default() };
    let action = IdentityAction::Correct { study: AFTER_BIRTH.into(), attributes };
    ok(world[A].identity.review.decide(&caller, IdentityDecision { action, reason: "a typo".into() }, Arc::new(drop)));
    assert!(feed.has_document(&caller, &record("1", "", "")).expect("a working disk"));
}

#[test]
fn a_retried_age_is_overruled_unless_the_childs_study_was_moved() {
    for (is_moved, expected) in [(false, AgeOutcome::Overruled), (true, AgeOutcome::OfMovedChild)] {
        let world = World::new();
        let caller = world[A].caller();
        let mother = record("1", "", "");
        let judge = || ok(world[A].feeds.identity.judge_age(&caller, &mother, stated("3天", "20260520", 1)));
        link_to_mother(&world);
        store_as_mother(&world, BEFORE_BIRTH, "20260331");
        store_as_mother(&world, AFTER_BIRTH, "20260520");
        assert_eq!(judge(), AgeOutcome::UnderParent);
        if is_moved {
            let attributes = Attributes::default();
            let action =
                IdentityAction::Move { study: AFTER_BIRTH.into(), patient_id: "2".into(), issuer: None, attributes };
            let decision = IdentityDecision { action, reason: "the child's".into() };
            ok(world[A].identity.review.decide(&caller, decision, Arc::new(drop)));
        }
        confirm_name(&world, 1, "测试").expect("a confirmation");
        assert_eq!(judge(), expected);
    }
}

#[test]
fn a_reports_study_is_held_while_it_is_kept_from_the_mother() {
    let world = World::new();
    link_to_mother(&world);
    for (study, id, name, accession) in
        [(BEFORE_BIRTH, "1", "测试", "A1"), (AFTER_BIRTH, "1", "测试之女", "A2"), (LATER, "9999", "测试", "A4")]
    {
        world[A].store_quiet(Description {
            patient_name: name.into(),
            birth_date: "19800101".into(),
            study_date: "20260520".into(),
            accession: accession.into(),
            ..image_of(study, "TRIAL", id)
        });
    }
    for (id, accession, expected) in [("1", "A1", false), ("1", "A2", true), ("1", "A3", false), ("9999", "A4", false)]
    {
        let subject = ReportSubject {
            site: world[A].caller().site.clone(),
            patient: record(id, "", ""),
            study_uid: String::new(),
            accession: accession.into(),
            order_numbers: Default::default(),
            procedure: String::new(),
            observed: String::new(),
        };
        assert_eq!(world[A].orders.has_held_study(&subject).expect("a working disk"), expected, "{accession}");
    }
}

#[test]
fn an_ordinary_childs_age_changes_nothing() {
    let world = World::new();
    let child = record("1", "测试小", "20250601");
    ok(world[A].feeds.identity.report_patient(&world[A].caller(), (&child, &[CHILD.to_owned()]), ""));
    world[A].store_quiet(Description {
        patient_name: "测试小".into(),
        birth_date: "20250601".into(),
        study_date: "20260520".into(),
        ..image_of(AFTER_BIRTH, "TRIAL", "1")
    });
    for age in ["11月", "0", "1"] {
        assert_eq!(report_age(&world, stated(age, "20260520", 1)), Ok(()), "{age}");
        world.register(A);
        assert!(is_linked(&world, 1, CHILD) && under_review(&world).is_empty(), "{age}");
    }
}

#[test]
fn a_child_is_not_shown_with_its_mothers_birth_date() {
    let world = World::new();
    store_as_mother(&world, AFTER_BIRTH, "20260527");
    let details = || world[A].orders.patient_details(&world[A].caller(), &patient(1)).expect("a working disk");
    assert!(details().birth_date().is_some());
    report_age(&world, stated("3天", "", 1)).expect("its own patient ID");
    assert!(details().birth_date().is_none() && details().name().is_some());
}

fn confirm_name(world: &World, id: u32, name: &str) -> crate::Result<()> {
    let local = patient(id).reveal_command_form();
    ready(world[A].identity.review.confirm_name(&world[A].caller(), &local, (MOTHER, name), "card seen")).map(drop)
}

#[test]
fn a_confirmed_real_name_links_until_its_row_is_removed() {
    let (world, documents) = (World::new(), [MOTHER.to_owned()]);
    let (feed, caller) = (&world[A].feeds.identity, world[A].caller());
    for (id, name) in [(11, "测之子"), (12, "测试之(女)"), (13, "测试之宝"), (14, "BABY")] {
        let local = id.to_string();
        let report =
            |name: &str| ready(feed.report_patient(&caller, (&record(&local, name, "19800101"), &documents), ""));
        let remove = || world[A].remove_rows(&[format!("TRIAL,{id},{}", MOTHER.replace(':', ",")).as_str()]).removed;
        world[A]
            .store_quiet(Description { patient_name: name.into(), ..image_of(&format!("1.9.{id}"), "TRIAL", &local) });
        report(name).expect("an update");
        assert!(!is_linked(&world, id, MOTHER), "{name}");
        confirm_name(&world, id, name).expect("a confirmation");
        assert!(report(name).expect("an update").refused.is_empty() && is_linked(&world, id, MOTHER), "{name}");
        assert_eq!(report(&format!("{name}之女")).expect_err("her child").code(), "identity.newborn_under_parent");
        assert_eq!(remove(), 1);
        report(name).expect("an update");
        assert!(!is_linked(&world, id, MOTHER), "{name}");
        remove();
    }
}

#[test]
fn an_infants_age_stops_the_link_to_an_adult_until_it_is_overruled() {
    let world = World::new();
    let store = |id: u32, age: &str| {
        let image = image_of(&format!("1.9.{id}"), "TRIAL", &id.to_string());
        let (sex, birth_date) = (String::new(), String::new());
        let image =
            Description { patient_name: "测试B".into(), study_date: "20250604".into(), sex, birth_date, ..image };
        world[A].identity.review.catalogue.note_infant_age(&image, age).expect("a working disk");
        world[A].store_quiet(image);
    };
    for (id, age, number, expected) in [
        (21, "003D", MOTHER, false),
        (22, "002M", MOTHER, false),
        (23, "045Y", MOTHER, true),
        (24, "000D", MOTHER, true),
        (25, "003D", CHILD, true),
    ] {
        store(id, age);
        world[A].load_rows(&[format!("TRIAL,{id},{}", number.replace(':', ",")).as_str()]);
        assert_eq!(is_linked(&world, id, number), expected, "{id}");
    }
    confirm_name(&world, 21, "测试B").expect("a confirmation");
    assert!(is_linked(&world, 21, MOTHER) && !is_linked(&world, 22, MOTHER));
}

#[test]
fn a_newborns_name_is_not_confirmed_against_the_records() {
    let world = World::new();
    for (row, name, code) in [
        ("TRIAL,2,resident,000000198001010021,测试之女", "测试", "identity.no_name_to_confirm"),
        ("TRIAL,2,resident,000000198001010021,测试之女,F,20250601", "测试之女", "identity.not_holder"),
        ("TRIAL,1,resident,000000198001010021,测试", "测试之女", "identity.not_holder"),
    ] {
        world[A].load_rows(&[row]);
        assert_eq!(confirm_name(&world, 2, name).expect_err("a refusal").code(), code, "{row}");
        assert!(!is_linked(&world, 2, MOTHER), "{row}");
        world[A].remove_rows(&[row]);
    }
}

//! Teaching cases, exercises and courses across sites.

use std::sync::Arc;

use tessera_consensus::wire::encode;
use tessera_policy::{FEDERATION_DEFAULT, Level, Role, Rules};

use super::harness::{A, B, C, World, error_code, image, ok, ready, site_id};
use crate::catalogue::{Description, Retirement, deidentified};
use crate::features::deidentified::{Approval, CopyKey, Set, State, Usage};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, PatientRecord};
use crate::features::registration::EraseStudy;
use crate::features::teaching::wire::{Audience, Content, Filter, Heading, Key, Plan, Solution, Stage};
use crate::features::teaching::{Source, Teaching};
use crate::store::{Paging, Prefix, VAULT};
use crate::{Caller, lock};

const STUDY: &str = "1.2.77";
const NOT_FOUND: Option<&str> = Some("teaching.not_found");
const NOT_ALLOWED: Option<&str> = Some("teaching.not_allowed");

pub(super) fn exercise(audience: Audience) -> Content {
    let [title, specialty, body_part] = ["咳嗽一例", "chest", "胸部"].map(String::from);
    Content {
        heading: Heading { title, specialty, body_part, difficulty: 2, is_exercise: true, audience },
        history: "咳嗽两周".into(),
        solution: Solution { diagnosis: "肺错构瘤".into(), confirmation: "病理".into(), ..Solution::default() },
    }
}

fn doctor<'a>(world: &'a World, at: usize, name: &str) -> (&'a Teaching, Caller) {
    (&*world[at].exchange.teaching, world[at].signed_in(name, Role::Radiologist))
}

fn scan() -> Description {
    let (patient_id, patient_name) = ("77001234".into(), "张^建国".into());
    Description { rows: 8, columns: 8, patient_id, patient_name, birth_date: "19800307".into(), ..image(STUDY, 1) }
}

/// A case of hospital A whose images are ready.
fn added(audience: Audience) -> (World, Key) {
    let world = World::with_shared_node();
    world[A].store_quiet(scan());
    world.register(A);
    let key = add_case(&world, audience);
    (world, key)
}

fn add_case(world: &World, audience: Audience) -> Key {
    let (holder, author) = doctor(world, A, "author");
    let key = ok(holder.add(&author, &Source::Study(STUDY.into()), exercise(audience)));
    world.run_copies();
    assert!(publish(world, &key, "checker", 0).is_some(), "its images are held");
    let uid = ok(holder.open(&author, &key)).case.study;
    ok(world[A].exchange.copies.review(&author, &uid, 0, Approval::Release(Vec::new()), false));
    world.run_copies();
    key
}

fn publish(world: &World, key: &Key, user: &str, revision: u32) -> Option<&'static str> {
    let (holder, checker) = doctor(world, A, user);
    error_code(ready(holder.publish(&checker, key, revision, "consent form")))
}

fn published() -> (World, Key) {
    let (world, key) = added(Audience::Alliance);
    assert_eq!(publish(&world, &key, "checker", 0), None);
    (world, key)
}

fn refusal(world: &World, at: usize, key: &Key) -> Option<&'static str> {
    let (site, learner) = doctor(world, at, "learner");
    error_code(ready(site.open(&learner, key)))
}

#[test]
fn an_answer_is_withheld_from_each_learner_until_the_report() {
    let (world, key) = published();
    for (at, name) in [(B, "hospital-b"), (A, "township"), (A, "hospital-a")] {
        let (site, learner) = doctor(&world, at, "learner");
        let learner = Caller { site: site_id(name), ..learner };
        let count = |filter: Filter| ok(site.search(&learner, &filter)).items.len();
        let found = |words: &str| count(Filter { words: words.into(), ..Filter::default() });
        let submit = |text: &str| error_code(ready(site.submit(&learner, &key, String::new(), text.into())));
        assert_eq!(["胸部 ct", "腹部", "错构"].map(found), [1, 0, 0], "{name}");
        assert_eq!([1, 2].map(|it| count(Filter { difficulty: Some(it), ..Filter::default() })), [0, 1]);
        assert_eq!(["neuro", "chest"].map(|it| count(Filter { specialty: it.into(), ..Filter::default() })), [0, 1]);
        assert_eq!(submit(""), Some("teaching.invalid"));
        world.run_copies();
        let before = ok(site.open(&learner, &key));
        assert!(before.case.solution.is_none() && before.case.card.diagnosis.is_none());
        assert_eq!(before.images.state, State::Ready);
        assert_eq!(["结核", "肺错构瘤"].map(submit), [None, Some("teaching.changed")]);
        assert_eq!(ok(site.open(&learner, &key)).case.solution.unwrap().diagnosis, "肺错构瘤");
        assert_eq!(found("错构"), 1);
        assert!(ok(site.open(&Caller { user: "other".into(), ..learner.clone() }, &key)).case.solution.is_none());
    }
}

#[test]
fn a_hospital_that_the_holders_own_rules_forbid_gets_no_case() {
    for (condition, expected) in
        [("true", NOT_FOUND), (r#"principal has title && principal.title == Title::"trainee""#, None)]
    {
        let (mut world, key) = published();
        let own = format!(
            r#"@id("rest") permit (principal, action, resource);
            @id("no") forbid (principal, action in Action::"disclose", resource) when {{ {condition} }};"#
        );
        let rules = Rules::parse(&[(Level::Federation, FEDERATION_DEFAULT), (Level::Site, &own)]).unwrap();
        world.restart_with(A, |host| host.local_rules = Some(rules.into()));
        world.commit();
        assert_eq!([A, B].map(|at| refusal(&world, at, &key)), [None, expected], "{condition}");
    }
}

#[test]
fn a_second_person_publishes_the_checked_revision_to_its_audience() {
    let (world, key) = added(Audience::Private);
    let (holder, author) = doctor(&world, A, "author");
    assert_eq!(refusal(&world, A, &key), NOT_FOUND);
    ok(holder.edit(&author, &key, 0, exercise(Audience::Hospital)));
    assert_eq!(publish(&world, &key, "Author", 1), NOT_ALLOWED);
    assert_eq!(publish(&world, &key, "checker", 0), Some("teaching.changed"));
    assert_eq!(publish(&world, &key, "checker", 1), None);
    assert_eq!([A, B].map(|at| refusal(&world, at, &key)), [None, NOT_FOUND]);
    assert_eq!(error_code(ready(holder.withdraw(&doctor(&world, A, "learner").1, &key))), NOT_ALLOWED);
    for (history, code) in [
        ("患者张建国", "teaching.identifying"),
        ("门诊号 77001234", "teaching.identifying"),
        ("生于1980年3月7日", "teaching.identifying"),
        ("生于1980年03月07日", "teaching.identifying"),
        ("生于1980.3.7", "teaching.identifying"),
        ("肺错构瘤复查", "teaching.reveals_answer"),
    ] {
        let content = Content { history: history.into(), ..exercise(Audience::Alliance) };
        assert_eq!(error_code(ready(holder.edit(&author, &key, 2, content))), Some(code), "{history}");
    }
    ok(holder.edit(&author, &key, 2, exercise(Audience::Alliance)));
    assert_eq!(refusal(&world, B, &key), NOT_FOUND);
}

#[test]
fn a_withdrawal_opt_out_or_erasure_closes_the_case_and_deletes_its_texts() {
    for event in ["withdrawal", "move", "opt-out", "erasure"] {
        let (world, key) = published();
        let ((holder, checker), (site, learner)) = (doctor(&world, A, "checker"), doctor(&world, B, "learner"));
        let copy = ok(site.submit(&learner, &key, String::new(), "结核".into())).images.key;
        world.run_copies();
        assert_eq!([holder, site].map(|it| it.purge().unwrap()), [true; 2]);
        let desk = world[A].caller();
        match event {
            "withdrawal" => ok(holder.withdraw(&checker, &key)),
            "move" => move_study(&world, STUDY, "李^秀英"),
            "opt-out" => {
                world
                    .while_committing(world[A].consent.consents.opt_out(&desk, "hospital:TRIAL/77001234", None))
                    .unwrap();
            }
            _ => {
                ok(world[A]
                    .registration
                    .erasure
                    .erase(&desk, EraseStudy { study: STUDY.into(), reason: "asked".into() }));
            }
        }
        assert_eq!(refusal(&world, B, &key), NOT_FOUND, "{event}");
        assert!(ok(site.search(&learner, &Filter::default())).items.is_empty(), "{event}");
        world.run_copies();
        assert!(world[B].exchange.copies.get(&copy).unwrap().unwrap().is_closed(), "{event}");
        assert!(!site.purge().unwrap(), "{event}");
        assert!(!holder.purge().unwrap(), "{event}");
        let note = ok(holder.open(&doctor(&world, A, "author").1, &key)).case;
        assert_eq!((note.card.stage, note.history.as_str()), (Stage::Closed, ""));
    }
}

/// Also registers the study again.
fn store_report(world: &World, sop: &str, replaces: &str) {
    world[A].store_quiet(Description {
        sop_class: "1.2.840.10008.5.1.4.1.1.88.11".into(),
        modality: "SR".into(),
        series: format!("{sop}.1"),
        sop_instance: sop.into(),
        series_description: replaces.into(),
        rows: 0,
        columns: 0,
        ..scan()
    });
    world.publish(A);
}

#[test]
fn a_corrected_or_withdrawn_report_unpublishes_the_case_until_its_next_check() {
    let (world, key) = published();
    let ((holder, author), (site, learner)) = (doctor(&world, A, "author"), doctor(&world, B, "learner"));
    let (first, second) = ("1.2.77.8.1", "1.2.77.8.2");
    store_report(&world, first, "");
    ok(site.submit(&learner, &key, String::new(), "结核".into()));
    world.run_copies();
    for event in ["correction", "withdrawal"] {
        let before = ok(holder.open(&author, &key)).case.revision;
        if event == "correction" {
            store_report(&world, second, first);
        } else {
            let catalogue = &world[A].base.catalogue;
            catalogue.retire_objects(STUDY, &[second.into()], Retirement::Withdrawn, world.now().0).unwrap();
            world.publish(A);
        }
        assert_eq!(refusal(&world, B, &key), NOT_FOUND, "{event}");
        assert!(ok(site.search(&learner, &Filter::default())).items.is_empty(), "{event}");
        world.run_copies();
        assert!(site.purge().unwrap(), "the learner's report outlasts a {event}");
        let waiting = ok(holder.search(&author, &Filter { is_unpublished: true, ..Filter::default() })).items;
        assert_eq!((waiting[0].stage, waiting[0].is_outdated), (Stage::Unchecked, true), "{event}");
        assert_eq!(publish(&world, &key, "checker", before), Some("teaching.changed"), "{event}");
        assert_eq!(publish(&world, &key, "checker", ok(holder.open(&author, &key)).case.revision), None, "{event}");
        assert!(!ok(site.open(&learner, &key)).case.card.is_outdated, "{event}");
    }
}

#[test]
fn a_second_report_without_a_predecessor_unpublishes_the_case() {
    let (world, key) = published();
    let (holder, author) = doctor(&world, A, "author");
    store_report(&world, "1.2.77.8.1", "");
    assert_eq!(refusal(&world, B, &key), None);
    store_report(&world, "1.2.77.8.2", "");
    assert_eq!(refusal(&world, B, &key), NOT_FOUND);
    let case = ok(holder.open(&author, &key)).case;
    assert_eq!((case.card.stage, case.card.is_outdated), (Stage::Unchecked, true));
    assert_eq!(publish(&world, &key, "checker", case.revision), None);
    assert_eq!(refusal(&world, B, &key), None);
}

#[test]
fn a_restore_does_not_publish_a_withdrawn_case_again() {
    let (mut world, key) = published();
    let backup = world.backup_of(A);
    let (holder, author) = doctor(&world, A, "author");
    ok(holder.withdraw(&author, &key));
    world.restore_from(A, &backup);
    world.journal(A);
    assert_eq!([A, B].map(|at| refusal(&world, at, &key)), [NOT_FOUND; 2]);
    let holder = &world[A].exchange.teaching;
    assert!(!holder.purge().unwrap());
    let note = ok(holder.open(&author, &key));
    assert_eq!((note.case.card.stage, note.images.is_closed()), (Stage::Closed, true));
}

#[test]
fn an_opt_out_reaches_images_whose_delivery_a_restore_has_lost() {
    for is_case_lost in [false, true] {
        let (mut world, mut key) = published();
        let backup = world.backup_of(A);
        if is_case_lost {
            key = add_case(&world, Audience::Alliance);
            assert_eq!(publish(&world, &key, "checker", 0), None);
        }
        let (site, learner) = doctor(&world, B, "learner");
        let copy = ok(site.open(&learner, &key)).images.key;
        world.run_copies();
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();
        let is_closed = || {
            world.run_copies();
            world[B].exchange.copies.get(&copy).unwrap().unwrap().is_closed()
        };
        assert_eq!(is_closed(), is_case_lost);
        let desk = world[A].caller();
        world.while_committing(world[A].consent.consents.opt_out(&desk, "hospital:TRIAL/77001234", None)).unwrap();
        assert!(is_closed());
    }
}

fn move_study(world: &World, study: &str, name: &str) {
    let attributes = Attributes { name: Some(name.into()), ..Attributes::default() };
    let action = IdentityAction::Move { study: study.into(), patient_id: "88005678".into(), issuer: None, attributes };
    let decision = IdentityDecision { action, reason: "wrong patient".into() };
    ok(world[A].identity.review.decide(&world[A].caller(), decision, Arc::new(drop)));
    world.publish(A);
}

/// A case whose patient comes into doubt after a learner at hospital B has reported on it.
fn in_conflict() -> (World, Key, CopyKey) {
    let (world, key) = published();
    let (site, learner) = doctor(&world, B, "learner");
    let copy = ok(site.submit(&learner, &key, String::new(), "结核".into())).images.key;
    world.run_copies();
    let (patient_id, patient_name, birth_date) = (scan().patient_id, "李^秀英".into(), "19550101".into());
    world[A].store_quiet(Description { patient_id, patient_name, birth_date, ..image("1.2.78", 1) });
    world.run_copies();
    (world, key, copy)
}

#[test]
fn a_withdrawal_during_an_identity_conflict_deletes_the_reports() {
    let (world, key, _) = in_conflict();
    let (holder, author) = doctor(&world, A, "author");
    ok(holder.withdraw(&author, &key));
    world.run_copies();
    assert!(!world[B].exchange.teaching.purge().unwrap());
}

#[test]
fn an_identity_conflict_hides_a_case_until_it_is_resolved() {
    let (world, key, copy) = in_conflict();
    let (site, learner) = doctor(&world, B, "learner");
    assert_eq!([A, B].map(|at| world[at].exchange.teaching.purge().unwrap()), [true; 2]);
    assert_eq!([A, B].map(|at| refusal(&world, at, &key)), [NOT_FOUND; 2]);
    assert!(deidentified::objects(world[B].base.catalogue.view(), &copy, None, None).unwrap().is_empty());
    move_study(&world, "1.2.78", "李^秀英");
    assert_eq!(ok(site.open(&learner, &key)).case.history, "咳嗽两周");
    world.run_copies();
    assert_eq!(ok(site.open(&learner, &key)).images.state, State::Ready);
    assert_eq!(ok(site.open(&learner, &key)).attempt.unwrap().report.unwrap().1, "结核");
}

#[test]
fn names_from_before_a_correction_or_merge_are_identifying() {
    for is_merged in [false, true] {
        let world = World::with_study();
        world[A].store_quiet(scan());
        world.register(A);
        let study = if is_merged {
            let [issuer, patient_id, name, sex, birth_date] =
                ["TRIAL", "88005678", "李^秀英", "", ""].map(String::from);
            let survivor = PatientRecord { issuer, patient_id, name, sex, birth_date };
            let (patient_id, patient_name) = (survivor.patient_id.clone(), survivor.name.clone());
            world[A].store_quiet(Description { patient_id, patient_name, ..image("1.2.78", 1) });
            ok(world[A].feeds.identity.merge(&world[A].caller(), (&survivor, &[]), (Some("77001234"), &[])));
            "1.2.78"
        } else {
            move_study(&world, STUDY, "李^秀英");
            STUDY
        };
        let (holder, author) = doctor(&world, A, "author");
        for history in ["患者张建国", "Zhang Jianguo", "77001234"] {
            let content = Content { history: history.into(), ..exercise(Audience::Hospital) };
            let added = ready(holder.add(&author, &Source::Study(study.into()), content));
            assert_eq!(error_code(added), Some("teaching.identifying"), "{history}, {is_merged}");
        }
    }
}

#[test]
fn a_course_shares_its_recording_and_shows_only_its_teacher_the_progress() {
    let (world, case) = published();
    let ((school, teacher), (site, learner)) = (doctor(&world, C, "teacher"), doctor(&world, B, "learner"));
    let cases = vec![(case.clone(), None)];
    let plan = Plan { title: "读片".into(), description: String::new(), audience: Audience::Alliance, cases };
    let course = ok(school.save_course(&teacher, None, plan.clone()));
    let recording = ok(school.add_recording(&teacher, &course, "a.mp4".into(), 1));
    let upload = |part: u32| ready(school.add_part(&teacher, &course, recording, part, vec![7; 9])).is_ok();
    assert_eq!([1, 0, 1].map(upload), [false, true, false]);
    assert_eq!(ok(site.part(&learner, &course, recording, 0)), [7; 9]);

    let done =
        || Vec::from_iter(ok(school.progress(&teacher, &course)).items.iter().map(|it| it.completed[0].is_some()));
    assert!(done().is_empty());
    ok(site.enrol(&learner, &course, true));
    assert_eq!(done(), [false]);
    ok(site.submit(&learner, &case, String::new(), "结核".into()));
    assert_eq!(done(), [true]);
    assert_eq!(error_code(ready(school.progress(&doctor(&world, C, "other").1, &course))), NOT_ALLOWED);

    ok(school.save_course(&teacher, Some(course.clone()), Plan { audience: Audience::Hospital, ..plan }));
    assert_eq!(error_code(ready(site.part(&learner, &course, recording, 0))), NOT_FOUND);
    lock(&world.network.old_release).insert(world[C].id());
    assert_eq!(ok(site.courses(&learner)).missing, [world[C].site_id()]);
}

/// Another secret would change the UIDs and pseudonyms within a running project.
#[test]
fn the_secret_of_a_set_is_frozen() {
    let (world, set) = (World::new(), Set { usage: Usage::Teaching, id: *b"0123456789abcdef" });
    let material =
        world[A].base.store.vault().key(Prefix::DeviceMasks, b"\x06secret\x0ahospital-a\x010123456789abcdef");
    let secret = world[A].exchange.copies.secret(&world[A].site_id(), set);
    assert_eq!(secret.0, blake3::derive_key("tessera v1 de-identification", &material));
}

#[test]
fn an_officer_is_told_of_an_earlier_releases_case_and_closes_it() {
    let (world, key) = published();
    let (copies, officer) = (&world[A].exchange.copies, world[A].signed_in("privacy", Role::LegalOfficer));
    copies.forget_screenings().unwrap();
    world.run_copies();
    let advisory = copies.advisories(&officer).unwrap().remove(0);
    assert_eq!(world[A].exchange.teaching.title_of(&advisory).unwrap().as_deref(), Some("咳嗽一例"));
    assert_eq!(refusal(&world, B, &key), None);
    let (library, author) = doctor(&world, A, "author");
    let study = ok(library.open(&author, &key)).case.study;
    let has_images = || copies.open(&author, &study).unwrap().unwrap().is_ok();
    assert!(!has_images());
    ok(copies.decide_advisory(&officer, advisory.set, false));
    assert!(has_images());
    ok(copies.decide_advisory(&officer, advisory.set, true));
    assert_eq!(refusal(&world, B, &key), NOT_FOUND);
}

#[test]
fn held_copies_are_paged_oldest_first() {
    let (world, _) = added(Audience::Hospital);
    let ((holder, author), copies) = (doctor(&world, A, "author"), &world[A].exchange.copies);
    let held = [(); 3].map(|()| {
        world.executor.advance(1_000);
        let key = ok(holder.add(&author, &Source::Study(STUDY.into()), exercise(Audience::Hospital)));
        world.run_copies();
        key.id
    });
    let first = copies.held_page(&author, Paging::new(None, 2)).unwrap();
    let last = copies.held_page(&author, Paging::new(first.next, 2)).unwrap();
    assert_eq!(Vec::from_iter(first.items.iter().chain(&last.items).map(|it| it.0.set.id)), held);
    assert_eq!((first.items.len(), last.next), (2, None));
    assert!(copies.held(&Caller { site: site_id("township"), ..author }).unwrap().is_empty());
}

#[test]
fn a_courses_records_have_their_released_names_and_are_deleted_with_it() {
    let world = World::new();
    let ((site, teacher), store) = (doctor(&world, A, "author"), &world[A].base.store);
    let plan =
        Plan { title: "读片".into(), description: String::new(), audience: Audience::Hospital, cases: Vec::new() };
    let key = ok(site.save_course(&teacher, None, plan));
    let recording = ok(site.add_recording(&teacher, &key, "第一讲".into(), 1));
    ok(site.add_part(&teacher, &key, recording, 0, vec![7]));
    ok(site.enrol(&teacher, &key, true));
    let (name, part) = (encode(&key), encode(&(&key, recording, 0_u32)));
    let records = [(Prefix::Courses, &name), (Prefix::Enrolments, &name), (Prefix::RecordingParts, &part)];
    let stored = || records.map(|it| store.engine().get(VAULT, &store.vault().key(it.0, it.1)).unwrap().is_some());
    assert_eq!(stored(), [true; 3]);
    ok(site.delete_course(&teacher, &key));
    assert_eq!(stored(), [false; 3]);
}

#[test]
fn a_case_stays_published_after_a_replayed_log() {
    let (mut world, key) = published();
    let copy = world.copy_of(A);
    world.recover(A, &copy);
    assert_eq!(refusal(&world, B, &key), None);
}

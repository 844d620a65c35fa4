//! Jobs for algorithms, and what becomes of their results.

mod uncertain;

use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::future::{self, AbortHandle, BoxFuture};
use tessera_storage::engine::Batch;

use super::harness::{A, B, EXAMINED, World, error_code, examined, image, object, ok, paged, ready, site_id};
use crate::catalogue::algorithms::{self as records, Algorithm, Content, Failure, Figures, Mode, Rule, Task};
use crate::catalogue::{self, Description, Disposition, ObjectRecord, Quarantine};
use crate::features::algorithms::{Decision, DeliveryError, Port, Run};
use crate::features::consultation::{Alert, List};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision};
use crate::ports::ImageError;
use crate::{Caller, lock};

const STUDY: &str = "1.2.70";

/// The devices and image counts of the deliveries. A device behaves as its title says.
#[derive(Default)]
pub(super) struct Deliveries(Mutex<Vec<(String, usize)>>);

impl Port for Deliveries {
    fn deliver<'a>(
        &'a self,
        algorithm: &'a Algorithm,
        _: &'a Caller,
        _: &'a str,
        images: Vec<ObjectRecord>,
    ) -> BoxFuture<'a, Result<(), DeliveryError>> {
        lock(&self.0).push((algorithm.device.clone(), images.len()));
        match algorithm.device.as_str() {
            "HANGS" => future::pending().boxed(),
            "DOWN" => future::err(DeliveryError::Interrupted(String::new())).boxed(),
            "REFUSES" => future::err(DeliveryError::Refused(String::new())).boxed(),
            _ => future::ok(()).boxed(),
        }
    }

    /// A result's series description is its one code.
    fn read(&self, result: &ObjectRecord) -> Result<(Content, Vec<String>), ImageError> {
        let code = result.description.series_description.clone();
        Ok((Content { text: code.clone(), resembles_report: code == "REPORT" }, vec![code]))
    }

    fn read_affirmed(&self, result: &ObjectRecord, _: &[String]) -> Result<(Content, Option<Vec<String>>), ImageError> {
        self.read(result).map(|(content, codes)| (content, Some(codes).filter(|it| it[0] != "GARBLED")))
    }
}

impl Deliveries {
    fn to(&self, device: &str) -> Vec<usize> {
        lock(&self.0).iter().filter(|it| it.0 == device).map(|it| it.1).collect()
    }
}

pub(super) fn algorithm(device: &str) -> Algorithm {
    Algorithm {
        site: site_id("hospital-a"),
        name: device.into(),
        version: "1".into(),
        registration: String::new(),
        task: Task::Diagnosis,
        mode: Mode::Visible,
        device: device.into(),
        stow_path: String::new(),
        token: String::new(),
        rule: Rule { modality: "CT".into(), ..Rule::default() },
        deadline_s: 60,
        alert_codes: vec!["BLEED".into()],
        sends_to_pacs: false,
        trusted_sources: Vec::new(),
        result_marks: Vec::new(),
    }
}

/// Registers algorithms at node A, and starts its worker.
pub(super) fn start(world: &World, all: Vec<Algorithm>) -> (Arc<Deliveries>, AbortHandle) {
    let (service, port) = (world[A].algorithms(), Arc::<Deliveries>::default());
    all.into_iter().for_each(|it| ok(service.save(&world[A].caller(), it)));
    let (worker, handle) = future::abortable(service.run(port.clone()).map(|it| it.expect("a working disk")));
    world[A].base.ports.runtime.spawn(worker.map(drop).boxed());
    (port, handle)
}

fn scan(world: &World, numbers: &[u32]) {
    numbers.iter().for_each(|it| world[A].store_quiet(image(STUDY, *it)));
    world.executor.advance(1000);
}

pub(super) fn result(of: Description, number: u32, code: &str) -> Description {
    let (sop_class, uid) = ("1.2.840.10008.5.1.4.1.1.66.4".into(), format!("{}.9.{number}", of.study));
    Description { sop_class, series: uid.clone(), sop_instance: uid, series_description: code.into(), ..of }
}

/// An object with the receipt that the node would store.
fn received(world: &World, device: &str, of: Description, image_type: &str, is_generated: bool) -> ObjectRecord {
    let (mut it, view) = (object("hospital-a", of, world.now().0), world[A].base.catalogue.view());
    it.receipt.calling_ae = device.into();
    records::mark_receipt(view, &mut it.receipt, &it.description, image_type, |_| is_generated).unwrap();
    it
}

pub(super) fn answer(world: &World, device: &str, description: Description) -> Disposition {
    arrive(world, &received(world, device, description, "", false))
}

fn arrive(world: &World, object: &ObjectRecord) -> Disposition {
    let (disposition, _) = world[A].base.catalogue.record_object(object, world.now().0).unwrap();
    world.executor.advance(1000);
    disposition
}

fn decide(world: &World, task: Task, results: u32, is_accepted: bool) -> Option<&'static str> {
    let decision = Decision { study: STUDY.into(), job: 1, results, is_accepted };
    let code = error_code(ready(world[A].algorithms().decide(&world[A].caller(), task, decision)));
    world.executor.advance(1000);
    code
}

fn undecided(world: &World, task: Task) -> Vec<Run> {
    ok(world[A].algorithms().runs(&world[A].caller(), task, None))
}

fn move_study(world: &World) {
    let attributes = Attributes { name: Some("Phantom^Two".into()), ..Attributes::default() };
    let action = IdentityAction::Move { study: STUDY.into(), patient_id: "2".into(), issuer: None, attributes };
    let decision = IdentityDecision { action, reason: "wrong worklist entry".into() };
    ok(world[A].identity.review.decide_keeping(&world[A].caller(), decision, None, Arc::new(drop)));
}

fn figures(world: &World, device: &str) -> Figures {
    records::figures(world[A].base.catalogue.view(), &algorithm(device).id()).unwrap()
}

/// How many objects are in the study, and how many of its first job are beside it.
fn counts(world: &World) -> (usize, usize) {
    let view = world[A].base.catalogue.view();
    let beside = records::beside(view, STUDY, 1, &[Task::Diagnosis, Task::Quality]).unwrap();
    (catalogue::objects_of(view, STUDY, None).unwrap().len(), beside.len())
}

#[test]
fn a_matching_study_is_sent_once_and_again_only_with_new_images() {
    let (mut world, ct) = (World::new(), algorithm("AI").rule);
    let picky = [
        ("MR", Rule { modality: "MR".into(), ..ct.clone() }),
        ("HEAD", Rule { study_words: vec!["头".into()], ..ct.clone() }),
        ("BONE", Rule { series_words: vec!["bone".into()], ..ct.clone() }),
        ("THIN", Rule { thickness_max_um: Some(1), ..ct.clone() }),
        ("LONG", Rule { images_min: 4, ..ct.clone() }),
        ("AI", ct),
    ];
    let (sent, worker) = start(&world, picky.map(|(device, rule)| Algorithm { rule, ..algorithm(device) }).into());
    scan(&world, &[1, 2]);
    assert_eq!(*lock(&sent.0), [("AI".to_owned(), 2)]);
    worker.abort();
    world.restart(A);
    let (sent, _) = start(&world, Vec::new());
    assert_eq!(answer(&world, "AI", result(image(STUDY, 1), 1, "")), Disposition::New);
    world[A].store_at("hospital-a", image(STUDY, 3), world.now().0);
    world.executor.advance(world[A].base.config.quiet_period_ms - 1);
    assert!(sent.to("AI").is_empty());
    world.executor.advance(1000);
    assert_eq!(sent.to("AI"), [3]);
}

#[test]
fn a_rule_takes_several_modalities_and_refuses_what_is_no_code() {
    let with =
        |modality: &str| Algorithm { rule: Rule { modality: modality.into(), ..Rule::default() }, ..algorithm("AI") };
    let world = World::new();
    let (sent, _) = start(&world, vec![with("MR, CT")]);
    scan(&world, &[1]);
    assert_eq!(sent.to("AI"), [1]);
    assert_eq!(["DX", "CR", "MR", "CT"].map(|it| with("DR、MRI").rule.takes(it)), [true, true, true, false]);
    for wrong in ["胸部CT", ","] {
        assert!(ready(world[A].algorithms().save(&world[A].caller(), with(wrong))).is_err(), "{wrong}");
    }
}

#[test]
fn only_an_accepted_diagnostic_result_joins_its_study() {
    for (task, code, is_accepted, expected) in [
        (Task::Diagnosis, "", true, (2, 0)),
        (Task::Diagnosis, "", false, (1, 1)),
        (Task::Diagnosis, "REPORT", true, (1, 1)),
        (Task::Quality, "BLEED", true, (1, 1)),
    ] {
        let world = World::new();
        let (sent, _) = start(&world, vec![Algorithm { task, ..algorithm("AI") }]);
        scan(&world, &[1]);
        // A picture in the class of the input must not become input.
        let picture = Description { sop_class: image(STUDY, 1).sop_class, ..result(image(STUDY, 1), 1, code) };
        let arrivals = ["AI", "AI", "PACS"].map(|it| answer(&world, it, picture.clone()));
        assert_eq!(arrivals, [Disposition::New, Disposition::Known, Disposition::Known]);
        assert_eq!((counts(&world), undecided(&world, task).len()), ((1, 1), 1));
        let decisions = [0, 1, 1].map(|seen| decide(&world, task, seen, is_accepted));
        assert_eq!(decisions, [Some("algorithm.changed"), None, Some("algorithm.changed")]);
        let late = answer(&world, "AI", result(image(STUDY, 1), 2, ""));
        assert_eq!(late, Disposition::Quarantined(Quarantine::ResultWithoutJob));
        world.executor.advance(world[A].base.config.quiet_period_ms);
        assert_eq!((counts(&world), undecided(&world, task).len(), sent.to("AI")), (expected, 0, vec![1]));
        assert_eq!(figures(&world, "AI").accepted, u64::from(is_accepted));
    }
}

#[test]
fn stray_results_are_quarantined_and_unseen_ones_only_counted() {
    let world = World::new();
    start(&world, vec![Algorithm { mode: Mode::Shadow, ..algorithm("AI") }]);
    scan(&world, &[1]);
    for (of, expected) in [
        (image("1.2.71", 1), Disposition::Quarantined(Quarantine::ResultWithoutJob)),
        (
            Description { patient_id: "2".into(), ..image(STUDY, 1) },
            Disposition::Quarantined(Quarantine::ResultOfAnotherPatient),
        ),
        (image(STUDY, 1), Disposition::New),
    ] {
        assert_eq!(answer(&world, "AI", result(of, 1, "BLEED")), expected);
    }
    let view = world[A].base.catalogue.view();
    assert!(!catalogue::holds::is_paused(view, STUDY).unwrap());
    assert!(!records::is_suspected(view, &site_id("hospital-a"), STUDY).unwrap());
    assert_eq!((counts(&world), undecided(&world, Task::Diagnosis).len()), ((1, 0), 0));
    assert_eq!(decide(&world, Task::Diagnosis, 1, true), Some("algorithm.not_found"));
    assert_eq!(figures(&world, "AI").flagged, 1);
    let next = Algorithm { version: "2".into(), ..algorithm("AI") };
    assert_eq!(
        error_code(ready(world[A].algorithms().save(&world[A].caller(), next))),
        Some("algorithm.device_in_use")
    );
}

#[test]
fn a_late_result_awaits_a_decision_after_its_version_is_removed_or_changed() {
    for is_removed in [true, false] {
        let world = World::new();
        start(&world, vec![Algorithm { token: "ai".into(), ..algorithm("AI") }]);
        scan(&world, &[1]);
        let (service, caller) = (world[A].algorithms(), world[A].caller());
        if is_removed {
            ok(service.remove(&caller, &algorithm("AI").id()));
        } else {
            ok(service.save(&caller, Algorithm { device: "OTHER".into(), ..algorithm("AI") }));
        }
        assert!(records::may_send_results(world[A].base.catalogue.view(), &site_id("hospital-a"), "ai@token").unwrap());
        for (number, sender) in [(1, "AI"), (2, "ai@token")] {
            assert_eq!(answer(&world, sender, result(image(STUDY, 1), number, "")), Disposition::New);
        }
        assert_eq!((counts(&world), undecided(&world, Task::Diagnosis).len()), ((1, 2), 1));
        assert_eq!(answer(&world, "AI", image("1.2.71", 1)), Disposition::New);
    }
}

#[test]
fn a_forwarded_result_awaits_a_decision_but_other_reports_do_not() {
    for (class, maker, is_generated, expected) in [
        ("66.4", "Vendor", true, (1, 1)),
        ("88.22", "Vendor", true, (1, 1)),
        ("88.22", "Vendor", false, (2, 0)),
        ("88.22", "Scanner", true, (2, 0)),
        ("104.1", "Vendor", true, (1, 1)),
        ("104.1", "Vendor", false, (2, 0)),
        ("7", "Vendor", true, (1, 1)),
        ("7", "Scanner", true, (2, 0)),
        ("88.67", "Vendor", true, (2, 0)),
    ] {
        let world = World::new();
        start(&world, vec![algorithm("AI")]);
        world[A].store_quiet(Description { manufacturer: "Scanner".into(), ..image(STUDY, 1) });
        world.executor.advance(1000);
        let sop_class = format!("1.2.840.10008.5.1.4.1.1.{class}");
        let sent = Description { sop_class, manufacturer: maker.into(), ..result(image(STUDY, 1), 1, "") };
        assert_eq!(arrive(&world, &received(&world, "PACS", sent, "", is_generated)), Disposition::New);
        assert_eq!(counts(&world), expected, "{class} by {maker}");
    }
}

#[test]
fn a_forwarded_picture_or_pdf_is_known_by_its_equipment_or_title() {
    for (class, maker, title, expected) in [
        ("7", "Vendor", "", (1, 3)),
        ("104.1", "Vendor", "", (1, 3)),
        ("7.4", "Scanner", "肺结节AI结果", (1, 3)),
        ("7", "Scanner", "Dose Report", (2, 2)),
        ("7", "Workstation", "BRAIN", (2, 2)),
    ] {
        let (world, by) = (World::new(), |maker: &str| Description { manufacturer: maker.into(), ..image(STUDY, 1) });
        start(&world, vec![algorithm("AI")]);
        world[A].store_quiet(by("Scanner"));
        world.executor.advance(1000);
        answer(&world, "AI", result(by("Vendor"), 1, ""));
        answer(&world, "AI", result(by("Scanner"), 2, ""));
        let sop_class = format!("1.2.840.10008.5.1.4.1.1.{class}");
        answer(&world, "PACS", Description { sop_class, ..result(by(maker), 3, title) });
        assert_eq!(counts(&world), expected, "{class} by {maker}");
    }
}

#[test]
fn a_rebuilt_catalogue_quarantines_results() {
    let (world, rebuilt) = (World::new(), World::new());
    start(&world, vec![algorithm("AI")]);
    scan(&world, &[1]);
    let mut document = result(image(STUDY, 1), 2, "");
    (document.sop_class, document.manufacturer) = ("1.2.840.10008.5.1.4.1.1.104.1".into(), "Vendor".into());
    for (sender, sent, expected) in [
        ("PACS", document, Disposition::Quarantined(Quarantine::ResultWithoutJob)),
        ("PACS", image(STUDY, 2), Disposition::New),
        ("AI", image(STUDY, 3), Disposition::Quarantined(Quarantine::ResultWithoutJob)),
        ("PACS", result(image(STUDY, 1), 1, ""), Disposition::Quarantined(Quarantine::ResultWithoutJob)),
    ] {
        let record = received(&world, sender, sent, "", true);
        let found = [&world, &rebuilt].map(|it| catalogue::classify(it[A].base.catalogue.view(), &record).unwrap());
        assert_eq!(found, [Disposition::New, expected]);
    }
    scan(&rebuilt, &[1]);
    let stranger = received(&world, "AI", Description { patient_id: "2".into(), ..image(STUDY, 4) }, "", true);
    assert_eq!(arrive(&rebuilt, &stranger), Disposition::Quarantined(Quarantine::ResultOfAnotherPatient));
}

#[test]
fn a_forwarded_result_of_an_uncertain_job_is_quarantined() {
    let (world, sent) = (World::new(), result(image(STUDY, 1), 1, ""));
    start(&world, vec![algorithm("AI"), algorithm("OTHER")]);
    scan(&world, &[1]);
    let arrivals = ["PACS", "AI"].map(|it| answer(&world, it, sent.clone()));
    assert_eq!(arrivals, [Disposition::Quarantined(Quarantine::ResultWithoutJob), Disposition::New]);
    assert_eq!((counts(&world).0, undecided(&world, Task::Diagnosis).len()), (1, 1));
}

#[test]
fn failures_are_counted_and_hold_up_no_other_algorithm() {
    let (world, devices) = (World::new(), ["DOWN", "HANGS", "REFUSES", "SILENT"]);
    let (sent, _) = start(&world, devices.map(algorithm).into());
    scan(&world, &[1]);
    assert_eq!(sent.to("SILENT"), [1]);
    world.executor.advance(120_000);
    let expected = [Failure::Undelivered, Failure::Undelivered, Failure::Refused, Failure::Unanswered];
    assert_eq!(devices.map(|it| figures(&world, it).last_failure), expected.map(Some));
    assert_eq!(devices.map(|it| sent.to(it).len()), [6, 1, 1, 1]);
    assert_eq!(answer(&world, "SILENT", result(image(STUDY, 1), 1, "")), Disposition::New);
}

#[test]
fn results_do_not_follow_a_move_and_go_with_their_study() {
    let world = World::with_assessed_study();
    let (sent, _) = start(&world, vec![algorithm("AI")]);
    scan(&world, &[1]);
    answer(&world, "AI", result(image(STUDY, 1), 1, ""));
    move_study(&world);
    assert_eq!(decide(&world, Task::Diagnosis, 1, true), Some("algorithm.not_found"));
    assert_eq!((counts(&world), undecided(&world, Task::Diagnosis).len(), sent.to("AI")), ((1, 0), 0, vec![1, 1]));

    let (view, mut batch) = (world[A].base.catalogue.view(), Batch::new());
    let kept = records::outputs(view, STUDY).unwrap().remove(0).object;
    let is_kept = || catalogue::is_own(view, &kept.description.sop_instance, &kept.hash).unwrap();
    assert!(is_kept());
    catalogue::removal::delete(view, catalogue::study(view, STUDY).unwrap().unwrap(), &mut batch).unwrap();
    world[A].base.catalogue.submit(batch).unwrap();
    assert!(!is_kept() && records::jobs(view, STUDY).unwrap().is_empty());
}

#[test]
fn a_restore_keeps_the_newest_settings() {
    let mut world = World::new();
    start(&world, ["STOPPED", "REMOVED"].map(algorithm).into()).1.abort();
    let backup = world.backup_of(A);
    start(&world, vec![Algorithm { mode: Mode::Stopped, ..algorithm("STOPPED") }, algorithm("NEW")]).1.abort();
    ok(world[A].algorithms().remove(&world[A].caller(), &algorithm("REMOVED").id()));
    world.restore_from(A, &backup);
    let (sent, _) = start(&world, Vec::new());
    scan(&world, &[1]);
    assert!(lock(&sent.0).is_empty(), "the ledger may know of later settings");
    world.journal(A);
    world.executor.advance(5000);
    assert_eq!(*lock(&sent.0), [("NEW".to_owned(), 1)]);
}

#[test]
fn a_restore_keeps_a_rejection_and_accepts_only_what_was_seen() {
    // The backup is from before the study (0), its result (1) or the decision (2).
    for (moment, is_accepted, expected) in [
        (0, false, ((1, 0), 0)),
        (1, false, ((1, 0), 0)),
        (2, false, ((1, 1), 0)),
        (1, true, ((1, 1), 1)),
        (2, true, ((2, 0), 0)),
    ] {
        let (mut world, finding) = (World::new(), result(image(STUDY, 1), 1, "BLEED"));
        let (_, worker) = start(&world, vec![algorithm("AI")]);
        let backup_at = |now: u32| (now == moment).then(|| world.backup_of(A));
        let backup = backup_at(0);
        scan(&world, &[1]);
        let backup = backup.or_else(|| backup_at(1));
        answer(&world, "AI", finding.clone());
        let backup = backup.or_else(|| backup_at(2)).unwrap();
        assert_eq!(decide(&world, Task::Diagnosis, 1, is_accepted), None);
        worker.abort();
        world.restore_from(A, &backup);
        world.journal(A);
        let (sent, _) = start(&world, Vec::new());
        if moment == 0 {
            scan(&world, &[1]);
        }
        answer(&world, "AI", finding);
        assert_eq!((counts(&world), undecided(&world, Task::Diagnosis).len()), expected, "{moment} {is_accepted}");
        assert!(sent.to("AI").is_empty());
    }
}

#[test]
fn a_suspicion_reaches_another_node_only_as_an_order() {
    let (mut world, later) = (World::with_assessed_study(), examined(STUDY, 1, "胸部CT平扫"));
    let (first, expert) = world.assigned_case(EXAMINED, &[]);
    start(&world, vec![algorithm("AI")]);
    world[A].store_quiet(later.clone());
    world.register(A);
    world.executor.advance(1000);
    let second = world.fetched_case(STUDY, &[], &expert);
    let top = |world: &World| {
        world.executor.advance(61_000);
        let service = &world[B].exchange.consultations;
        let case = service.pressing(&expert, List::Worklist).remove(0);
        assert!(!service.row_alerts(&expert, &case).contains(&Alert::Suspected));
        case.id().to_string()
    };
    assert_eq!(top(&world), first);
    answer(&world, "AI", result(later, 1, "BLEED"));
    assert_eq!(top(&world), second);
    world.restart(B);
    assert_eq!((top(&world), counts(&world)), (second, (1, 1)));
    assert_eq!(decide(&world, Task::Diagnosis, 1, false), None);
    assert_eq!(top(&world), first);
}

#[test]
fn pages_of_undecided_jobs_have_the_flagged_and_then_the_newest() {
    let world = World::new();
    let _worker = start(&world, vec![algorithm("AI"), algorithm("OTHER")]);
    for (study, code) in [("1.2.71", "NONE"), ("1.2.72", "BLEED"), ("1.2.73", "NONE")] {
        world[A].store_quiet(image(study, 1));
        world.executor.advance(1000);
        answer(&world, "AI", result(image(study, 1), 1, code));
        answer(&world, "OTHER", result(image(study, 1), 2, "NONE"));
    }
    let runs = paged(|paging| ok(world[A].algorithms().page(&world[A].caller(), Task::Diagnosis, None, paging)));
    assert_eq!(Vec::from_iter(runs.iter().map(|it| &it.job.study[4..])), ["72", "73", "73", "72", "71", "71"]);
}

/// The only job, once it has a harmless result.
fn answered_job(world: &World, task: Task) -> records::Job {
    start(world, vec![Algorithm { task, ..algorithm("AI") }]);
    scan(world, &[1]);
    answer(world, "AI", result(image(STUDY, 1), 1, "NONE"));
    records::job(world[A].base.catalogue.view(), STUDY, 1).unwrap().unwrap()
}

fn put_job(world: &World, job: &records::Job) {
    let mut batch = Batch::new();
    records::put_job(world[A].base.catalogue.view(), &mut batch, job).unwrap();
    world[A].base.catalogue.submit(batch).unwrap();
}

#[test]
fn a_flag_changes_no_key_and_no_length_on_the_disk() {
    for (task, expected) in [(Task::Diagnosis, [1, 1]), (Task::Quality, [0, 1])] {
        let world = World::new();
        let job = answered_job(&world, task);
        let [harmless, flagged] = [false, true].map(|is_flagged| {
            put_job(&world, &records::Job { is_flagged, ..job.clone() });
            assert_eq!(undecided(&world, task).len(), expected[usize::from(is_flagged)]);
            let rows = world[A].base.catalogue.view().scan_prefix(catalogue::CATALOGUE, b"ZA", usize::MAX).unwrap();
            Vec::from_iter(rows.into_iter().map(|(key, value)| (key, value.len())))
        });
        assert_eq!(harmless, flagged);
    }
}

#[test]
fn undecided_jobs_of_earlier_releases_keep_their_order_and_lose_their_old_keys() {
    let world = World::new();
    let first = answered_job(&world, Task::Diagnosis);
    let mut batch = Batch::new();
    let flagged = [3, 4, 50];
    for number in 1..=60u32 {
        let created_ms = first.created_ms - u64::from(number - 1) * 40_000_000;
        let job = records::Job { number, created_ms, is_flagged: flagged.contains(&number), ..first.clone() };
        let flag = u8::from(job.is_flagged);
        let time = created_ms.to_be_bytes();
        let last = number.to_be_bytes();
        let index = [&b"ZAuhospital-a"[..], &[0, 0, flag], &time, STUDY.as_bytes(), &last].concat();
        catalogue::store(&mut batch, index, &(STUDY, number));
        catalogue::store(&mut batch, [&b"ZAj"[..], STUDY.as_bytes(), &[0], &last].concat(), &job);
    }
    world[A].base.catalogue.submit(batch).unwrap();
    let listed = Vec::from_iter(undecided(&world, Task::Diagnosis).iter().map(|it| it.job.number));
    assert_eq!(listed, Vec::from_iter(flagged.into_iter().chain((1..=60).filter(|it| !flagged.contains(it)))));
    assert!(world[A].base.catalogue.view().scan_prefix(catalogue::CATALOGUE, b"ZAu", 1).unwrap().is_empty());
}

#[test]
fn an_unreadable_result_is_flagged() {
    let world = World::new();
    start(&world, vec![algorithm("AI")]);
    scan(&world, &[1]);
    for (number, code, expected) in [(1, "NORMAL", 0), (2, "GARBLED", 1)] {
        answer(&world, "AI", result(image(STUDY, 1), number, code));
        assert_eq!(figures(&world, "AI").flagged, expected);
    }
}

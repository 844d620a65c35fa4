//! Hospital A follows the corrections of its PACS, and hospital B asks for the studies.

mod backlog;
mod cached;
pub(super) mod cloud;
mod fake;
mod films;
mod issuers;
mod ownership;
mod paging;
mod replacement;
mod retrievals;

use std::pin::pin;
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use tessera_policy::{Confirmation, Identifier, Purpose};

use self::fake::{Contents, FakePacs, Fault};
use super::harness::{A, B, HOUR_MS, QUIET_PERIOD_MS, World, identifier, image, ok, patient, ready, site_id};
use crate::catalogue::{self, Description, holds};
use crate::features::break_glass::OpenCase;
use crate::features::disclosure::FetchStudy;
use crate::features::harvest::{Change, End, Harvests, StartHarvest, UNCONFIRMED_MARK};
use crate::features::identity::{IdentityAction, IdentityDecision};
use crate::{Caller, lock};

/// It has two series of two images, and the others have one image.
const STUDY: &str = "2.25.1";
const STUDIES: u32 = 6;

fn slice(series: u32, number: u32) -> Description {
    let series = format!("{STUDY}.{series}");
    Description {
        sop_instance: format!("{series}.{number}"),
        series,
        patient_name: "Phantom^One".into(),
        ..image(STUDY, 1)
    }
}

fn of_study(images: &mut [Description], change: impl Fn(&mut Description)) {
    images.iter_mut().filter(|it| it.study == STUDY).for_each(change);
}

/// Starts to harvest hospital A's device `PACS`, at a rate that never delays it.
fn start_harvest(world: &World, harvests: &Arc<Harvests>) {
    harvests.start_workers(&world[A].supervisor);
    let request = StartHarvest { device: "PACS".into(), rate: Some(10_000), ..Default::default() };
    ready(harvests.start(&world[A].caller(), request)).expect("it starts");
}

struct Scene {
    world: World,
    pacs: Arc<Mutex<Contents>>,
    harvests: Arc<Harvests>,
}

impl Scene {
    /// The PACS is listed, its harvest is paused, and patient 1 has consented.
    fn new(fault: Fault, is_pinned: bool) -> Self {
        let other =
            |number| Description { study_date: format!("202{number}0101"), ..image(&format!("2.25.{number}"), 1) };
        let images = [slice(1, 1), slice(1, 2), slice(2, 1), slice(2, 2)].into_iter().chain((2..=STUDIES).map(other));
        let scene =
            Self::start(World::with_study(), Contents { images: images.collect(), fault, ..Contents::default() });
        scene.change(Change::Pause);
        assert!(!is_pinned || scene.fetch(STUDY) == Ok(4));
        scene
    }

    fn start(world: World, contents: Contents) -> Self {
        Self::start_at_rate(world, contents, 10_000)
    }

    fn start_at_rate(world: World, contents: Contents, rate: u32) -> Self {
        let pacs = Arc::new(Mutex::new(contents));
        let harvests = Harvests::new(&world[A], Arc::new(FakePacs::new(&world, pacs.clone())));
        harvests.start_workers(&world[A].supervisor);
        let request = StartHarvest {
            device: "PACS".into(),
            rate: Some(rate),
            confirm_hours: Some(2),
            poll_seconds: Some(20),
            ..Default::default()
        };
        ready(harvests.start(&world[A].caller(), request)).expect("it starts");
        world.grant(A, &patient(1));
        Self { world, pacs, harvests }
    }

    fn change(&self, change: Change) {
        for change in [change, Change::Pause] {
            self.world.executor.advance(QUIET_PERIOD_MS);
            ready(self.harvests.change(&self.world[A].caller(), "PACS", change)).expect("it is harvested");
        }
        self.world.executor.advance(QUIET_PERIOD_MS);
        self.world.register(A);
    }

    fn wait<T>(&self, operation: impl Future<Output = T>) -> T {
        let mut operation = pin!(operation);
        let step = |_| {
            self.world[A].register_quiet();
            self.world.commit();
            operation.as_mut().now_or_never()
        };
        (0..100).find_map(step).expect("the operation ends")
    }

    fn fetch(&self, study: &str) -> Result<u32, String> {
        self.fetch_of(1, study)
    }

    fn fetch_of(&self, number: u32, study: &str) -> Result<u32, String> {
        self.fetch_for(&patient(number), study)
    }

    /// The objects that hospital B gets.
    fn fetch_for(&self, person: &Identifier, study: &str) -> Result<u32, String> {
        let node = &self.world[B];
        let patient = person.reveal_command_form();
        let request = FetchStudy { patient, study: study.into(), purpose: Purpose::Treatment, holder: None };
        let lock = ready(node.base.catalogue.lock_study(study));
        let fetched = self.wait(node.disclosure.retrieval.fetch(&node.caller(), &request, Arc::new(drop), &lock));
        fetched.map(|it| it.objects).map_err(|error| format!("{error:?}"))
    }

    /// The objects that the ledger shows for `STUDY` of patient 1.
    fn shown(&self) -> Option<u32> {
        self.world.register(A);
        let person = self.world[B].person(&patient(1));
        let mut shown = person.found.current().into_iter().filter_map(|it| it.details.shown.as_ref());
        shown.find(|it| it.study_uid.as_str() == STUDY).map(|it| it.objects)
    }

    fn missing_and_deleted(&self) -> (u64, u64) {
        let absences = self.harvests.list().expect("a working disk")[0].absences;
        (absences.missing, absences.deleted)
    }

    fn is_paused(&self) -> bool {
        holds::is_paused(self.world[A].base.catalogue.view(), STUDY).expect("a working disk")
    }
}

#[test]
fn a_correction_is_found_by_a_rescan_or_a_request_and_can_be_undone() {
    type Edit = fn(&mut Vec<Description>);
    let table: [(&str, Edit, Option<u32>); 5] = [
        ("deleted", |all| all.retain(|it| it.study != STUDY), None),
        ("a series deleted", |all| all.retain(|it| it.series != slice(2, 1).series), Some(2)),
        ("an image deleted", |all| all.retain(|it| *it != slice(2, 2)), Some(3)),
        ("all replaced", |all| drop(all.splice(..4, [slice(3, 1)])), Some(1)),
        ("renamed", |all| of_study(all, |it| it.patient_name = "Phantom^Two".into()), Some(4)),
    ];
    let pinned = [false, true].map(|_| Scene::new(Fault::None, true));
    for (name, edit, expected) in table {
        for (is_pinned, is_rescanned) in [(false, false), (false, true), (true, false), (true, true)] {
            let scene = if is_pinned { &pinned[usize::from(is_rescanned)] } else { &Scene::new(Fault::None, false) };
            let case = format!("{name}, {is_pinned}, {is_rescanned}");
            let (original, view) = (lock(&scene.pacs).images.clone(), scene.world[A].base.catalogue.view());
            edit(&mut lock(&scene.pacs).images);
            if is_rescanned {
                scene.change(Change::Rescan);
                assert_eq!(scene.shown(), expected, "{case}");
            }
            let fetched = scene.fetch(STUDY);
            assert_eq!([fetched.clone().ok(), scene.shown()], [expected; 2], "{case}: {fetched:?}");
            let study = catalogue::study(view, STUDY).expect("a working disk").expect("it stays");
            assert_eq!(study.description.patient_name == "Phantom^Two", name == "renamed", "{case}");
            let sop = slice(2, 2).sop_instance;
            let is_kept =
                catalogue::is_own(view, &sop, blake3::hash(sop.as_bytes()).as_bytes()).expect("a working disk");
            assert!(is_kept || !is_pinned, "{case}");
            lock(&scene.pacs).images = original;
            scene.change(Change::Rescan);
            assert_eq!((scene.fetch(STUDY), scene.missing_and_deleted()), (Ok(4), (0, 0)), "{case}");
        }
    }
}

#[test]
fn a_garbled_listing_replaces_no_legible_text() {
    for is_pinned in [false, true] {
        let (scene, legible) = (Scene::new(Fault::None, is_pinned), ["测试丁", "胸部CT平扫"]);
        for [name, description] in [legible, ["远", "CT平扫"], ["Զ", "CTƽɨ"]] {
            of_study(&mut lock(&scene.pacs).images, |it| {
                it.patient_name = name.into();
                it.study_description = description.into();
            });
            scene.change(Change::Rescan);
            let shown = catalogue::study(scene.world[A].base.catalogue.view(), STUDY).unwrap().unwrap().description;
            assert_eq!([shown.patient_name, shown.study_description], legible, "{name}, {is_pinned}");
        }
    }
}

#[test]
fn a_study_that_is_listed_with_an_infants_age_stays_out_of_the_mothers_history() {
    let (world, mother) = (World::with_study(), "resident:000000198001010021");
    let aged = |id: u32, age: &str| [format!("2.25.{id}"), id.to_string(), age.to_owned()];
    let images = [21, 22, 23].map(|id: u32| {
        world[A].load_rows(&[format!("TRIAL,{id},{}", mother.replace(':', ",")).as_str()]);
        let (patient_id, study_date) = (id.to_string(), format!("20{id}0101"));
        Description { patient_id, study_date, patient_name: "Phantom^One".into(), ..image(&format!("2.25.{id}"), 1) }
    });
    let ages = vec![aged(21, "003D"), aged(23, "043Y")];
    let scene = Scene::start(world, Contents { images: images.to_vec(), ages, ..Contents::default() });
    let history = || {
        scene.change(Change::Rescan);
        scene.world.register(A);
        let person = scene.world[B].person(&identifier(mother));
        let shown = person.found.current().into_iter().filter_map(|it| it.details.shown.as_ref());
        let mut uids = Vec::from_iter(shown.map(|it| it.study_uid.as_str().to_owned()));
        uids.sort();
        uids
    };
    assert_eq!(history(), ["2.25.22", "2.25.23"]);
    // As for a study that an earlier release has indexed without its age.
    lock(&scene.pacs).ages.push(aged(22, "002M"));
    assert_eq!(history(), ["2.25.23"]);
}

#[test]
fn a_faulty_pacs_withdraws_nothing() {
    let scene = Scene::new(Fault::None, true);
    let partial = [
        Fault::Capped,
        Fault::NoCounts,
        Fault::CappedWithoutCounts,
        Fault::NoUidMatching,
        Fault::NoSeries,
        Fault::NoImages,
    ];
    let empty = [End::Refused, End::Truncated, End::Success].map(Fault::Empty);
    for fault in [Fault::Down, Fault::Unreadable].into_iter().chain(partial).chain(empty) {
        lock(&scene.pacs).fault = fault;
        assert_eq!(scene.fetch(STUDY).ok(), (fault != Fault::Empty(End::Success)).then_some(4), "{fault:?}");
        scene.change(Change::Rescan);
        assert_eq!((scene.shown(), scene.missing_and_deleted().1), (Some(4), 0), "{fault:?}");
        lock(&scene.pacs).fault = Fault::None;
        scene.change(Change::Rescan);
        assert_eq!(scene.missing_and_deleted(), (0, 0), "{fault:?}");
    }
}

#[test]
fn a_trim_is_found_without_counts_and_spares_what_the_pacs_never_had() {
    for fault in [Fault::NoCounts, Fault::Capped, Fault::CappedWithoutCounts] {
        let scene = Scene::new(fault, true);
        scene.world[A].store_quiet(slice(9, 1));
        lock(&scene.pacs).images.retain(|it| it.series != slice(2, 1).series && *it != slice(1, 2));
        scene.change(Change::Rescan);
        assert_eq!(scene.shown(), Some(2), "{fault:?}");
    }
}

#[test]
fn a_silent_pacs_is_relied_on_for_a_while_and_an_emergency_is_marked() {
    for fault in [Fault::Down, Fault::Hangs] {
        let scene = Scene::new(Fault::None, true);
        let (node, doctor) = (&scene.world[B], scene.world[B].physician());
        lock(&scene.pacs).fault = fault;
        assert_eq!(scene.fetch(STUDY), Ok(4));
        scene.world.executor.advance(2 * HOUR_MS);
        assert!(fault == Fault::Hangs || scene.fetch(STUDY).is_err_and(|why| why.contains("pacs-unconfirmed")));
        let request = OpenCase {
            patient: patient(1).reveal_command_form(),
            holder: scene.world[A].site_id(),
            reason: "车祸昏迷".into(),
        };
        let case = scene
            .wait(node.access.break_glass.open(&doctor, request, async { Ok(Confirmation::SecondFactor) }))
            .expect("a case");
        let marked = case.offered().iter().filter(|it| it.description.starts_with(UNCONFIRMED_MARK));
        assert_eq!([marked.count(), case.offered().len() - 1], [STUDIES as usize; 2], "one study is not the PACS's");
        let (id, lock) = (case.id().to_string(), ready(node.base.catalogue.lock_study(STUDY)));
        scene.wait(node.access.break_glass.fetch(&doctor, &id, Arc::new(drop), &lock)).expect("it proceeds");
    }
}

#[test]
fn the_pacs_is_asked_once_and_only_for_an_allowed_request() {
    let scene = Scene::new(Fault::None, true);
    lock(&scene.pacs).asked = 0;
    assert_eq!(scene.fetch(STUDY), Ok(4));
    scene.world.executor.advance(31 * 24 * HOUR_MS);
    assert!(scene.fetch(STUDY).is_err(), "the consent has expired");
    assert_eq!(lock(&scene.pacs).asked, 1);
}

#[test]
fn a_mass_disappearance_waits_for_an_operator() {
    for (decision, expected, deleted) in [(Change::WithdrawMissing, None, 4), (Change::KeepMissing, Some(4), 0)] {
        let scene = Scene::new(Fault::None, true);
        lock(&scene.pacs).images.retain(|it| it.study.as_str() > "2.25.4");
        scene.change(Change::Rescan);
        assert!(scene.fetch(STUDY).is_err_and(|why| why.contains("pacs-unconfirmed")));
        assert_eq!((scene.shown(), scene.missing_and_deleted()), (Some(4), (4, 0)));
        scene.change(decision);
        scene.change(Change::Rescan);
        assert_eq!(
            (scene.shown(), scene.fetch(STUDY).ok(), scene.missing_and_deleted()),
            (expected, expected, (0, deleted))
        );
    }
}

#[test]
fn one_uid_under_two_patients_is_a_conflict_until_either_side_settles_it() {
    for (is_pinned, settled_by) in [(true, "PACS"), (true, "keep"), (true, "move"), (false, "PACS"), (false, "keep")] {
        let (scene, case) = (Scene::new(Fault::None, is_pinned), format!("{is_pinned}, {settled_by}"));
        let (review, operator) = (&scene.world[A].identity.review, scene.world[A].caller());
        match settled_by {
            "move" => of_study(&mut lock(&scene.pacs).images, |it| it.patient_id = "2".into()),
            _ => lock(&scene.pacs).images.push(Description { patient_id: "2".into(), ..slice(3, 1) }),
        }
        assert!(scene.fetch(STUDY).is_err(), "{case}");
        scene.change(Change::Rescan);
        assert!(scene.is_paused() && ok(review.issues(&operator, 9)).items.len() == 1, "{case}");
        let decide = |action| {
            drop(ok(review.decide(&operator, IdentityDecision { action, reason: "已核对".into() }, Arc::new(drop))))
        };
        match settled_by {
            "keep" => decide(IdentityAction::Keep { study: STUDY.into() }),
            "move" => decide(IdentityAction::Move {
                study: STUDY.into(),
                patient_id: "2".into(),
                issuer: None,
                attributes: Default::default(),
            }),
            _ => drop(lock(&scene.pacs).images.pop()),
        }
        scene.world.grant(A, &patient(2));
        scene.change(Change::Rescan);
        let expected = if settled_by == "move" { [None, Some(4)] } else { [Some(4), None] };
        assert_eq!([1, 2].map(|patient| scene.fetch_of(patient, STUDY).ok()), expected, "{case}");
        assert!(!scene.is_paused(), "{case}");
    }
}

#[test]
fn images_that_keep_their_uids_follow_a_refiled_study() {
    let scene = Scene::new(Fault::None, true);
    of_study(&mut lock(&scene.pacs).images, |it| (it.study, it.patient_id) = ("2.25.9".into(), "2".into()));
    scene.world.grant(A, &patient(2));
    scene.change(Change::Rescan);
    assert_eq!((scene.fetch_of(2, "2.25.9"), scene.shown()), (Ok(4), None));
}

#[test]
fn an_emergency_gets_a_renamed_study_while_nothing_reaches_the_ledger() {
    let scene = Scene::new(Fault::None, true);
    let (node, doctor) = (&scene.world[B], scene.world[B].physician());
    let (patient, holder) = (patient(1).reveal_command_form(), scene.world[A].site_id());
    let request = OpenCase { patient, holder, reason: "车祸昏迷".into() };
    let case = scene.wait(node.access.break_glass.open(&doctor, request, async { Ok(Confirmation::SecondFactor) }));
    of_study(&mut lock(&scene.pacs).images, |it| it.patient_name = "Phantom^Two".into());
    let (id, lock) = (case.expect("a case").id().to_string(), ready(node.base.catalogue.lock_study(STUDY)));
    let mut fetch = pin!(node.access.break_glass.fetch(&doctor, &id, Arc::new(drop), &lock));
    let step = |_| {
        scene.world.executor.advance(1_000);
        fetch.as_mut().now_or_never()
    };
    assert_eq!((0..100).find_map(step).expect("it ends").expect("it proceeds").objects, 4);
    let copies = catalogue::copies::of_study(node.base.catalogue.view(), STUDY).expect("a working disk");
    assert!(scene.is_paused() && copies.iter().any(|it| it.study.description.patient_name == "Phantom^Two"));
}

#[test]
fn only_its_own_site_changes_a_harvest() {
    let scene = Scene::start(World::with_shared_node(), Contents { images: vec![slice(1, 1)], ..Contents::default() });
    for (site, expected) in [("township", false), ("hospital-a", true)] {
        let caller = Caller { site: site_id(site), ..scene.world[A].physician() };
        let request = StartHarvest { device: "PACS".into(), ..Default::default() };
        assert_eq!(ready(scene.harvests.start(&caller, request)).is_ok(), expected, "{site}");
        assert_eq!(ready(scene.harvests.change(&caller, "PACS", Change::Pause)).is_ok(), expected, "{site}");
    }
}

#[test]
fn a_site_leaves_harvests_for_its_siblings() {
    let world = World::with_shared_node();
    let harvests = Harvests::new(&world[A], Arc::new(FakePacs::new(&world, Arc::default())));
    let start = |number: u32| {
        let request = StartHarvest { device: format!("PACS{number}"), ..Default::default() };
        ready(harvests.start(&world[A].caller(), request))
    };
    assert_eq!((0..128).find(|it| start(*it).is_err()), Some(116));
    assert!(world[A].base.shares.warnings()[0].as_str().contains("further harvests"));
    assert!(start(0).is_ok());
}

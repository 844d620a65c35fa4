//! Node A harvests a cloud with the studies of its own sites and of the clinic, which has a node.

use std::sync::{Arc, Mutex};

use futures::future::{self, BoxFuture};
use tessera_policy::Role;

use super::fake::{Contents, Device, FakePacs, Fault};
use super::{STUDY, Scene, start_harvest};
use crate::catalogue::sources::{self, Sourced, Standing};
use crate::catalogue::{self, Description, backlog, declared};
use crate::features::harvest::{Answer, AssignmentRow, Change, Harvests, Method, PacsClient, PacsError, Query};
use crate::internal::{IssuerState, SourceIssuer, decide_issuer, source_issuers};
use crate::tests::harness::{A, HOUR_MS, QUIET_PERIOD_MS, World, image_of, object, patient, ready, site_id};
use crate::{Caller, lock};

const CLOUD: &str = "PACS";

#[derive(Clone)]
struct FakeCloud {
    pacs: FakePacs,
    /// The site and issuer of retrieved objects.
    under: [String; 2],
}

impl PacsClient for FakeCloud {
    fn find<'a>(&'a mut self, query: Query<'a>, limit: usize) -> BoxFuture<'a, Result<Answer, PacsError>> {
        self.pacs.find(query, limit)
    }

    fn release(&mut self) -> BoxFuture<'_, ()> {
        self.pacs.release()
    }

    fn can_move(&self) -> bool {
        false
    }

    fn describe_object<'a>(
        &'a mut self,
        _: &'a str,
        series: &'a str,
    ) -> BoxFuture<'a, Result<Option<Description>, PacsError>> {
        let mut contents = lock(&self.pacs.contents);
        contents.described_objects += 1;
        let object = contents.images.iter().find(|image| image.series == series).cloned();
        Box::pin(future::ok(object.filter(|_| contents.fault != Fault::NoImages)))
    }

    fn file_under(&mut self, site: &str, issuer: &str) {
        self.under = [site, issuer].map(str::to_owned);
    }

    fn retrieve<'a>(
        &'a mut self,
        _: Method,
        study: &'a str,
        _: Option<&'a str>,
    ) -> BoxFuture<'a, Result<usize, PacsError>> {
        let image = lock(&self.pacs.contents).images.iter().find(|it| it.study == study).cloned().expect("an image");
        let ([site, issuer], now_ms) = (self.under.clone(), self.pacs.runtime.clocks().wall.0);
        let mut record = object(&site, Description { issuer, ..image }, now_ms);
        record.receipt.calling_ae = CLOUD.into();
        self.pacs.catalogue.record_object(&record, now_ms).expect("a working disk");
        Box::pin(future::ok(1))
    }
}

fn harvests(world: &World, contents: Arc<Mutex<Contents>>) -> Arc<Harvests> {
    let client = FakeCloud { pacs: FakePacs::new(world, contents), under: Default::default() };
    Harvests::new(&world[A], Arc::new(Device { client, clouds: vec![CLOUD.into()] }))
}

/// Saves a table, and decisions on a study and an issuer, at node A.
pub(in crate::tests) fn leave_records(world: &World) {
    let (harvests, caller) = (harvests(world, Arc::default()), world[A].caller());
    let (day, sources, fingerprints, filed) = Default::default();
    let listed = Sourced {
        study: "2.25.99".into(),
        cloud: CLOUD.into(),
        day,
        sources,
        fingerprints,
        filed,
        standing: Standing::Settled,
    };
    world[A].base.catalogue.set_sourced(&listed, true).unwrap();
    ready(harvests.set_table(&caller, CLOUD, Vec::new(), 0)).unwrap();
    ready(harvests.assign(&caller, CLOUD, &listed.study, "-", "")).unwrap();
    let subject = SourceIssuer { site: "hospital-a".into(), source: CLOUD.into(), issuer: "DCM4CHEE.*".into() };
    ready(decide_issuer(&harvests, &caller, &subject, true)).unwrap();
}

/// Each line has an institution, its site and its issuer.
fn rows(lines: &[[&str; 3]]) -> Vec<AssignmentRow> {
    lines.iter().map(|&[name, site, issuer]| AssignmentRow::from([name, "", "", "", site, issuer])).collect()
}

impl Scene {
    /// Study `2.25.N` is from the Nth institution, and every patient ID is 1.
    fn with_cloud(institutions: &[&str]) -> Self {
        let images = institutions.iter().zip(1..).map(|(name, number)| Description {
            institution: (*name).to_owned(),
            study_date: format!("202{number}0101"),
            ..image_of(&format!("2.25.{number}"), "", "1")
        });
        let pacs = Arc::new(Mutex::new(Contents { images: images.collect(), ..Contents::default() }));
        let world = World::with_shared_node();
        let harvests = harvests(&world, pacs.clone());
        start_harvest(&world, &harvests);
        world.grant(A, &patient(1));
        let scene = Self { world, pacs, harvests };
        scene.let_workers_run();
        scene
    }

    fn let_workers_run(&self) {
        for _ in 0..4 {
            self.world.executor.advance(QUIET_PERIOD_MS);
            self.world.register(A);
        }
    }

    fn save_table(&self, replaces: u32, lines: &[[&str; 3]]) {
        self.wait(self.harvests.set_table(&self.world[A].caller(), CLOUD, rows(lines), replaces)).unwrap();
        self.let_workers_run();
    }

    /// The site and issuer under which a study is registered.
    fn filed(&self, uid: &str) -> String {
        let is_withdrawn = self.world[A].registration.registrations.is_withdrawn(uid).unwrap();
        let known = self.world[A].registration_of(uid).filter(|_| !is_withdrawn);
        known.map(|it| format!("{} {}", it.site, it.patient.issuer)).unwrap_or_default()
    }

    fn reasons_to_wait(&self) -> Vec<&'static str> {
        self.harvests.waiting(&self.world[A].caller(), CLOUD, None).unwrap().0.iter().map(|it| it.reason).collect()
    }
}

#[test]
fn a_bad_row_is_refused_with_its_line() {
    let scene = Scene::with_cloud(&["A"]);
    let caller = scene.world[A].caller();
    let roots = ["2,25", "n/a", "NaN", ".", "2..25", "2 25"].map(|root| ("A", root, "township", "line 7: no UID"));
    for (name, root, site, expected) in roots.into_iter().chain([
        ("合计", "", "", "line 7: the row has no site"),
        ("A\tB", "", "township", "line 7: a cell"),
        ("A", "", "nowhere", "line 7: no site has"),
        ("A", "２．25.", "township", "accepted"),
    ]) {
        let row = AssignmentRow { line: Some(7), ..AssignmentRow::from([name, "", "", root, site, ""]) };
        let effect = scene.wait(scene.harvests.preview_table(&caller, CLOUD, vec![row]));
        let outcome = effect.map_or_else(|error| error.to_string(), |_| "accepted".to_owned());
        assert!(outcome.starts_with(expected), "{root}: {outcome}");
    }
}

#[test]
fn a_study_is_indexed_only_under_its_one_site_and_the_rest_is_reported() {
    let scene = Scene::with_cloud(&["A", "T", "Clinic", "Twice", "Unknown"]);
    let (caller, view) = (scene.world[A].caller(), scene.world[A].base.catalogue.view());
    let is_reported = || backlog::unlisted(view, CLOUD).unwrap().is_some_and(|it| it.skipped != backlog::Coverage::All);
    assert_eq!(scene.reasons_to_wait(), ["unmatched"; 5]);
    let table = [
        ["A", "hospital-a", ""],
        ["T", "township", "RIS"],
        ["Clinic", "clinic", ""],
        ["Twice", "township", ""],
        ["Twice", "village", ""],
    ];
    let effect = scene.wait(scene.harvests.preview_table(&caller, CLOUD, rows(&table))).unwrap();
    assert_eq!((effect.assigned.len(), effect.left_out, effect.waiting), (2, 1, 2));
    scene.save_table(0, &table);
    assert_eq!(["2.25.1", "2.25.2", "2.25.4"].map(|it| scene.filed(it)), ["hospital-a HOSPITAL-A", "township RIS", ""]);
    assert_eq!(scene.reasons_to_wait(), ["unmatched", "ambiguous"]);
    assert!(is_reported() && catalogue::study(view, "2.25.3").unwrap().is_none());

    for (uid, site) in [("2.25.4", "village"), ("2.25.5", "clinic")] {
        scene.wait(scene.harvests.assign(&caller, CLOUD, uid, site, "")).unwrap();
    }
    scene.let_workers_run();
    assert_eq!(["2.25.4", "2.25.5"].map(|it| scene.filed(it)), ["village VILLAGE", ""]);
    assert!(!is_reported());
    let taken = scene.wait(scene.harvests.assign(&caller, CLOUD, "2.25.3", "village", ""));
    assert!(taken.unwrap_err().to_string().contains("its own node"));

    let sibling = Caller { is_confined: true, ..Caller::operator(site_id("village"), "admin", Role::Service) };
    for (by, line, replaces, expected) in [
        (&caller, ["A", "nowhere", ""], 1, "no site has"),
        (&caller, ["A", "township", "village"], 1, "another site"),
        (&caller, ["A", "township", ""], 0, "meanwhile"),
        (&sibling, ["A", "village", ""], 1, "no cloud"),
    ] {
        let error = ready(scene.harvests.set_table(by, CLOUD, rows(&[line]), replaces)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_reassigned_study_closes_without_the_cloud_and_reopens_at_its_new_site() {
    for is_pinned in [false, true] {
        let scene = Scene::with_cloud(&["A"]);
        scene.save_table(0, &[["A", "hospital-a", "TRIAL"]]);
        assert_eq!(scene.shown(), Some(1));
        assert!(!is_pinned || scene.fetch(STUDY) == Ok(1));
        lock(&scene.pacs).fault = Fault::Down;
        scene.save_table(1, &[["A", "township", ""]]);
        assert_eq!((scene.shown(), scene.fetch(STUDY).ok()), (None, None));
        lock(&scene.pacs).fault = Fault::None;
        scene.let_workers_run();
        assert_eq!((scene.filed(STUDY).as_str(), scene.shown()), ("township TOWNSHIP", None));

        // Another hospital's study turns up under the same UID.
        lock(&scene.pacs).images.push(Description { institution: "B".into(), ..image_of(STUDY, "", "2") });
        scene.change(Change::Rescan);
        assert_eq!((scene.filed(STUDY).as_str(), scene.reasons_to_wait()), ("", vec!["unmatched"]));
    }
}

#[test]
fn a_reassigned_study_with_an_added_object_keeps_it_and_waits() {
    let scene = Scene::with_cloud(&["A"]);
    scene.save_table(0, &[["A", "hospital-a", "TRIAL"]]);
    assert_eq!(scene.fetch(STUDY), Ok(1));
    let image = lock(&scene.pacs).images[0].clone();
    let added = Description { sop_instance: "2.25.1.99".into(), issuer: "TRIAL".into(), ..image };
    let (held, now_ms) = (&scene.world[A].base.catalogue, scene.world.now().0);
    held.record_object(&object("hospital-a", added, now_ms), now_ms).unwrap();
    scene.let_workers_run();
    scene.save_table(1, &[["A", "township", ""]]);
    assert_eq!((scene.shown(), scene.reasons_to_wait()), (None, vec!["in-use"]));
    assert_eq!(catalogue::objects_of(held.view(), STUDY, None).unwrap().len(), 2);
}

/// Hospital A's object in a series of its own.
fn addition(image: &Description, modality: &str) -> Description {
    Description {
        institution: "A".into(),
        modality: modality.into(),
        series: format!("{STUDY}.9"),
        sop_instance: format!("{STUDY}.9.1"),
        ..image.clone()
    }
}

#[test]
fn a_study_stays_with_the_hospital_of_its_images_whatever_is_added() {
    for (modality, class) in [("KO", "88.59"), ("SR", "88.11"), ("PR", "11.1"), ("OT", "7"), ("CT", "7")] {
        for is_seen_before in [true, false] {
            let institutions: &[&str] = if is_seen_before { &["T"] } else { &[] };
            let scene = Scene::with_cloud(institutions);
            scene.save_table(0, &[["A", "hospital-a", ""], ["T", "township", ""]]);
            let image =
                Description { institution: "T".into(), study_date: "20210101".into(), ..image_of(STUDY, "", "1") };
            let sop_class = format!("1.2.840.10008.5.1.4.1.1.{class}");
            // The first object describes the study.
            lock(&scene.pacs).images = vec![Description { sop_class, ..addition(&image, modality) }, image];
            scene.change(Change::Rescan);
            scene.let_workers_run();
            let study = catalogue::study(scene.world[A].base.catalogue.view(), STUDY).unwrap().unwrap();
            let found = [scene.filed(STUDY), study.description.institution];
            assert_eq!(found, ["township TOWNSHIP", "T"], "{modality}, {is_seen_before}");
        }
    }
}

/// The conditions of hospital A's and the township's rows: institution, stated issuer and accession prefix.
type Conditions = [[&'static str; 3]; 2];
const BY_INSTITUTION: Conditions = [["A", "*", ""], ["T", "*", ""]];
const BY_ISSUER: Conditions = [["", "HIS-A", ""], ["", "HIS-T", ""]];
const BY_ACCESSION: Conditions = [["", "*", "A"], ["", "*", "T"]];

fn township_image() -> Description {
    let image = image_of(STUDY, "HIS-T", "1");
    Description { institution: "T".into(), accession: "T7".into(), study_date: "20210101".into(), ..image }
}

fn county_key_images() -> Description {
    Description {
        issuer: "HIS-A".into(),
        accession: "A9".into(),
        sop_class: "1.2.840.10008.5.1.4.1.1.88.59".into(),
        ..addition(&township_image(), "KO")
    }
}

impl Scene {
    /// The cloud first lists the township's study after an addition, describes it by that, and names no series's
    /// institution.
    fn with_addition(added: Description, conditions: Conditions, fault: Fault) -> Self {
        let scene = Self::with_cloud(&[]);
        let mut table = Vec::new();
        for ([name, issuer, prefix], site) in conditions.into_iter().zip(["hospital-a", "township"]) {
            table.push(AssignmentRow::from([name, issuer, prefix, "", site, ""]));
        }
        scene.wait(scene.harvests.set_table(&scene.world[A].caller(), CLOUD, table, 0)).unwrap();
        let images = vec![added, township_image()];
        *lock(&scene.pacs) = Contents { images, fault, omits_series_institution: true, ..Contents::default() };
        scene.change(Change::Rescan);
        scene.let_workers_run();
        scene
    }
}

#[test]
fn a_study_first_seen_after_an_addition_goes_by_its_image_or_waits() {
    for conditions in [BY_INSTITUTION, BY_ISSUER, BY_ACCESSION] {
        let scene = Scene::with_addition(county_key_images(), conditions, Fault::None);
        let study = catalogue::study(scene.world[A].base.catalogue.view(), STUDY).unwrap().unwrap();
        let found = [scene.filed(STUDY), study.description.institution, study.description.accession];
        assert_eq!(found, ["township TOWNSHIP", "T", "T7"], "{conditions:?}");

        let scene = Scene::with_addition(county_key_images(), conditions, Fault::NoImages);
        assert_eq!((scene.filed(STUDY).as_str(), scene.reasons_to_wait()), ("", vec!["unmatched"]), "{conditions:?}");
    }
}

#[test]
fn a_hospitals_own_additions_do_not_make_its_study_wait() {
    for (modality, title, fault, is_read) in
        [("SR", "Dose Report", Fault::NoImages, false), ("PR", "", Fault::None, true)]
    {
        let added = Description {
            institution: "T".into(),
            series_description: title.into(),
            ..addition(&township_image(), modality)
        };
        let scene = Scene::with_addition(added, BY_INSTITUTION, fault);
        assert_eq!(scene.filed(STUDY), "township TOWNSHIP", "{modality}");
        assert_eq!(lock(&scene.pacs).described_objects > 0, is_read, "{modality}");
    }
}

#[test]
fn a_study_that_the_cloud_describes_as_another_hospitals_waits_for_a_person() {
    for first_site in ["township", "clinic"] {
        let scene = Scene::with_cloud(&["T"]);
        let table = [["A", "hospital-a", ""], ["T", first_site, ""]];
        scene.save_table(0, &table);
        lock(&scene.pacs).images[0].institution = "A".into();
        scene.change(Change::Rescan);
        // Saving the table for another reason is no review of this study.
        scene.save_table(1, &table);
        assert_eq!((scene.filed(STUDY).as_str(), scene.reasons_to_wait()), ("", vec!["changed"]), "{first_site}");

        scene.wait(scene.harvests.assign(&scene.world[A].caller(), CLOUD, STUDY, "hospital-a", "")).unwrap();
        assert!(scene.reasons_to_wait().is_empty(), "{first_site}");
    }
}

/// The hospital's main site and its east wing are one site.
const WITH_EAST_WING: [[&str; 3]; 3] = [["A", "hospital-a", ""], ["East", "hospital-a", ""], ["T", "township", ""]];

impl Scene {
    /// Release 0.4 has given a study to hospital A, whose key images describe it. Its image is from `institution`.
    fn upgraded_with_image_from(institution: &str) -> Self {
        let scene = Self::with_cloud(&[]);
        scene.save_table(0, &WITH_EAST_WING);
        let image = Description { institution: "A".into(), study_date: "20210101".into(), ..image_of(STUDY, "", "1") };
        let images = vec![addition(&image, "KO"), image];
        *lock(&scene.pacs) = Contents { images, omits_series_institution: true, ..Contents::default() };
        scene.rescan();
        assert_eq!(scene.filed(STUDY), "hospital-a HOSPITAL-A");

        // The study's listing does not show this change.
        lock(&scene.pacs).images[1].institution = institution.into();
        let held = &scene.world[A].base.catalogue;
        let mut record = sources::get(held.view(), CLOUD, STUDY).unwrap().unwrap();
        record.fingerprints = vec![declared::entry(held.view(), STUDY).unwrap().unwrap().fingerprint];
        held.set_sourced(&record, true).unwrap();
        scene
    }

    /// Returns how many objects were read.
    fn rescan(&self) -> usize {
        lock(&self.pacs).described_objects = 0;
        self.change(Change::Rescan);
        self.let_workers_run();
        lock(&self.pacs).described_objects
    }
}

#[test]
fn a_study_that_an_earlier_release_gave_to_the_adding_hospital_waits_for_a_person() {
    let scene = Scene::upgraded_with_image_from("T");
    scene.rescan();
    scene.rescan();
    assert_eq!((scene.filed(STUDY).as_str(), scene.reasons_to_wait()), ("", vec!["changed"]));
}

#[test]
fn an_earlier_releases_assignment_stands_until_the_cloud_shows_another_hospital() {
    for (fault, institution, filed_at_last) in [
        (Fault::NoImages, "A", "hospital-a HOSPITAL-A"),
        (Fault::NoImages, "East", "hospital-a HOSPITAL-A"),
        (Fault::NoImages, "T", ""),
        (Fault::NoSeries, "T", ""),
    ] {
        let case = format!("{fault:?}, {institution}");
        let scene = Scene::upgraded_with_image_from(institution);
        lock(&scene.pacs).fault = fault;
        for _ in 0..2 {
            scene.rescan();
            assert_eq!(scene.filed(STUDY), "hospital-a HOSPITAL-A", "{case}");
            assert!(scene.reasons_to_wait().is_empty(), "{case}");
        }

        // The routine pass over the dated studies does not ask again.
        lock(&scene.pacs).fault = Fault::None;
        lock(&scene.pacs).described_objects = 0;
        scene.world.executor.advance(25 * HOUR_MS);
        scene.change(Change::Resume);
        assert_eq!(lock(&scene.pacs).described_objects, 0, "{case}");

        assert!(scene.rescan() > 0, "{case}");
        assert_eq!(scene.filed(STUDY), filed_at_last, "{case}");
    }
}

#[test]
fn a_study_that_an_earlier_release_assigned_rightly_is_read_once_and_stays_as_it_is() {
    for (institution, reasons_after_split) in [("A", vec![]), ("East", vec!["ambiguous"])] {
        let scene = Scene::upgraded_with_image_from(institution);
        let view = scene.world[A].base.catalogue.view();
        let before = catalogue::study(view, STUDY).unwrap();
        assert!(scene.rescan() > 0, "{institution}");
        assert_eq!(scene.rescan(), 0, "{institution}");
        assert!(catalogue::study(view, STUDY).unwrap() == before, "{institution}");
        assert_eq!(scene.filed(STUDY), "hospital-a HOSPITAL-A", "{institution}");

        scene.save_table(1, &[["A", "hospital-a", ""], ["East", "village", ""]]);
        assert_eq!(scene.reasons_to_wait(), reasons_after_split, "{institution}");
    }
}

#[test]
fn a_clouds_ignored_issuers_match_the_rows_for_none() {
    let scene = Scene::with_cloud(&[]);
    let caller = scene.world[A].caller();
    scene.save_table(0, &[["T", "township", ""]]);
    let image = image_of(STUDY, "DCM4CHEE.6347B1A7.FE005DEA", "1");
    lock(&scene.pacs).images = vec![Description { institution: "T".into(), study_date: "20210101".into(), ..image }];
    ready(scene.harvests.change(&caller, CLOUD, Change::Rescan)).unwrap();
    scene.let_workers_run();
    let proposal = source_issuers(&scene.harvests, &caller).unwrap().remove(0);
    assert_eq!(proposal.state, IssuerState::Proposed);
    for (is_ignored, expected) in [(true, "township TOWNSHIP"), (false, "")] {
        scene.wait(decide_issuer(&scene.harvests, &caller, &proposal.subject, is_ignored)).unwrap();
        scene.let_workers_run();
        assert_eq!(scene.filed(STUDY), expected);
    }
}

#[test]
fn a_hospital_that_has_joined_under_another_id_is_pointed_out() {
    let scene = Scene::with_cloud(&["Clinic"]);
    for (replaces, site, is_expected) in [(0, "township", true), (1, "clinic", false)] {
        scene.save_table(replaces, &[["Clinic", site, ""]]);
        let warnings = scene.harvests.cloud_warnings(CLOUD).unwrap();
        assert_eq!(warnings.iter().any(|it| it.to_string().contains("same name as township")), is_expected);
    }
}

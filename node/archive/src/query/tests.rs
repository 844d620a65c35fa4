//! Compares indexed searches with a plain scan of the catalogue, while studies arrive and change.

use std::collections::BTreeMap;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tessera_site::catalogue::{self, CATALOGUE, Description, Phase, StudyRecord, key, patient_of};
use tessera_storage::MemoryEngine;
use tessera_storage::engine::{Batch, Engine};

use super::*;
use crate::access::testing::Told;
use crate::testing;

/// Few characters, so that patterns often match, and all that the index treats specially.
const ALPHABET: [&str; 14] = ["a", "A", "Ａ", "b", "1", "王", "东", "İ", "^", " ", "=", "-", "\n", "＊"];
const DATES: [&str; 5] = ["", "20251231", "20260101", "20260102", "20260103"];
const MODALITIES: [&str; 4] = ["CT", "MR", "C=T", "-"];
const STUDIES: u32 = 700;

fn pick<'a>(rng: &mut ChaCha8Rng, choices: &[&'a str]) -> &'a str {
    choices[rng.random_range(0..choices.len())]
}

fn text(rng: &mut ChaCha8Rng, chars_max: usize) -> String {
    (0..rng.random_range(0..=chars_max)).map(|_| pick(rng, &ALPHABET)).collect()
}

/// Adds, replaces or removes a study.
fn change(engine: &dyn Engine, rng: &mut ChaCha8Rng) {
    let (uid, mut batch) = (format!("1.{}{}", rng.random_range(0..STUDIES), pick(rng, &["", "", "x"])), Batch::new());
    let keys = |it: &StudyRecord| {
        let patient = key(b'p', &[it.patient.issuer.as_bytes(), it.patient.patient_id.as_bytes(), uid.as_bytes()]);
        [key(b'd', &[it.description.study_date.as_bytes(), uid.as_bytes()]), patient, key(b's', &[uid.as_bytes()])]
    };
    for old in catalogue::study(engine, &uid).expect("a read").iter().flat_map(keys) {
        batch.delete(CATALOGUE, old);
    }
    let description = Description {
        study: uid.clone(),
        study_date: pick(rng, &DATES).into(),
        issuer: "CA".into(),
        patient_id: text(rng, 2),
        patient_name: text(rng, 7),
        accession: text(rng, 4),
        study_description: text(rng, 4),
        study_id: text(rng, 1),
        ..Description::default()
    };
    let study = StudyRecord {
        patient: patient_of(&description),
        description,
        site: "county-a".into(),
        modalities: (0..rng.random_range(0..3)).map(|_| pick(rng, &MODALITIES).to_owned()).collect(),
        body_parts: Default::default(),
        series: 1,
        objects: 2,
        bytes: 0,
        first_received_ms: 0,
        last_received_ms: 0,
        phase: Phase::Complete { revision: 1 },
        fetched_from: None,
    };
    if rng.random_ratio(9, 10) {
        keys(&study).into_iter().for_each(|key| _ = batch.put(CATALOGUE, key, []));
        catalogue::put_study(&mut batch, &study);
    }
    engine.submit(batch).expect("a write");
}

fn random_query(rng: &mut ChaCha8Rng) -> Query {
    let mut query = Query::default();
    for _ in 0..rng.random_range(0..3) {
        let texts = ["PatientName", "PatientName", "PatientID", "AccessionNumber", "StudyDescription", "StudyID"];
        let (name, value) = match rng.random_range(0..6) {
            0 => ("StudyDate", pick(rng, &["20260101", "20260101-", "-20260101", "20260101-20260102"]).to_owned()),
            1 => ("ModalitiesInStudy", pick(rng, &["CT", "CT,MR", "C*", "C?T", "-", "-,MR"]).to_owned()),
            _ => (pick(rng, &texts), (0..2).map(|_| text(rng, 2) + pick(rng, &["", "", "*", "*", "?"])).collect()),
        };
        query.add_condition(name, &value, rng.random()).expect("a condition");
    }
    query
}

fn uid_of(study: StudyMatch) -> String {
    let StudyMatch::Local(study) = study else { panic!("a remote study") };
    study.description.study
}

async fn drain<T: Send + 'static>(matches: Result<Matches<T>, QueryError>) -> Vec<T> {
    let (mut matches, mut all) = (matches.expect("a search"), Vec::new());
    while let Some(found) = matches.next().await.expect("a match") {
        all.push(found);
    }
    all
}

/// Returns the number of matches.
async fn compare(access: &Arc<Access>, rng: &mut ChaCha8Rng) -> usize {
    let (mut query, all) =
        (random_query(rng), catalogue::studies_after(access.view(), "", usize::MAX).expect("a scan"));
    let (mut scanned, terms) = (Vec::from_iter(all.iter().filter(|it| query.matches_study(it))), query.terms.clone());
    scanned.sort_by_key(|it| std::cmp::Reverse((it.description.study_date.clone(), it.description.study.clone())));
    let expected: Vec<String> = scanned.iter().map(|it| it.description.study.clone()).collect();
    let streamed = drain(all_studies(access, query.clone(), None).await).await;
    assert_eq!(Vec::from_iter(streamed.into_iter().map(uid_of)), expected, "{terms:?}");

    let (offset, limit) = (rng.random_range(0..=expected.len()), rng.random_range(0..50));
    query.offset = offset;
    query.set_limit(limit);
    let (page, _) = studies(access, query.clone(), &RequestContext::default()).await.expect("a page");
    let end = expected.len().min(offset + limit);
    assert_eq!(Vec::from_iter(page.matches.into_iter().map(uid_of)), expected[offset..end], "{terms:?}");
    assert_eq!(page.warnings.is_empty(), end == expected.len(), "{terms:?}");

    if rng.random_ratio(1, 4) {
        let count = |patient| all.iter().filter(|it| it.patient == patient).count() as u64;
        let named = scanned.iter().filter(|it| !it.patient.patient_id.is_empty());
        let counts: BTreeMap<_, _> = named.map(|it| (it.patient.clone(), count(it.patient.clone()))).collect();
        let patients = drain(all_patients(access, query).await).await;
        let mut found: Vec<_> = patients.iter().map(|it| (patient_of(&it.description), it.studies)).collect();
        found.retain(|(patient, _)| !patient.patient_id.is_empty());
        found.sort();
        assert_eq!(found, Vec::from_iter(counts), "{terms:?}");
    }
    expected.len()
}

#[tokio::test]
async fn the_index_finds_what_a_scan_finds() {
    for seed in 0..3 {
        let (mut rng, engine) = (ChaCha8Rng::seed_from_u64(seed), testing::engine());
        (0..STUDIES).for_each(|_| change(&*engine, &mut rng));
        let folder = tempfile::tempdir().expect("a folder");
        let archive = testing::open(engine, folder.path());
        let (access, mut selective) = (Access::new(archive.clone(), Arc::new(Told::default())), 0);
        // Before the index is built.
        for _ in 0..10 {
            compare(&access, &mut rng).await;
            change(&**archive.engine(), &mut rng);
        }
        let building = tokio::spawn(build_index(archive.clone()));
        tokio::task::yield_now().await;
        (0..STUDIES).for_each(|_| change(&**archive.engine(), &mut rng));
        building.await.expect("a build");
        for _ in 0..100 {
            selective += usize::from((1..100).contains(&compare(&access, &mut rng).await));
            (0..5).for_each(|_| change(&**archive.engine(), &mut rng));
        }
        assert!(selective > 10, "seed {seed}: only {selective} queries were selective");
    }
}

fn open(disk: &MemoryEngine, folder: &tempfile::TempDir) -> (Arc<crate::Archive>, Arc<Access>) {
    let archive = testing::open(Arc::new(disk.clone().auto_flush(true)), folder.path());
    (archive.clone(), Access::new(archive, Arc::new(Told::default())))
}

#[tokio::test]
async fn the_index_survives_crashes_and_neither_a_start_nor_a_search_reads_all_studies() {
    let (mut rng, folder) = (ChaCha8Rng::seed_from_u64(7), tempfile::tempdir().expect("a folder"));
    let mut disk = MemoryEngine::open(&tessera_base::tables::TABLES).expect("tables").auto_flush(true);
    (0..2 * STUDIES).for_each(|_| change(&disk, &mut rng));
    let mut built = Vec::new();
    for _ in 0..12 {
        let (archive, access) = open(&disk, &folder);
        for _ in 0..8 {
            compare(&access, &mut rng).await;
        }
        built.push(!archive.index.build_page().expect("a page"));
        disk = disk.auto_flush(false);
        for _ in 0..16 {
            archive.index.build_page().expect("a page");
            (0..8).for_each(|_| change(&**archive.engine(), &mut rng));
        }
        disk = disk.crash(rng.random_range(disk.unsynced() / 2..=disk.unsynced()));
    }
    assert_eq!((built[1], built[8]), (false, true), "crashes both during and after the build");

    let studies = catalogue::studies_after(&disk, "", usize::MAX).expect("a scan");
    let before = disk.reads();
    let (archive, access) = open(&disk, &folder);
    build_index(archive.clone()).await;
    assert!(disk.reads() - before < studies.len() / 4, "{} reads to start", disk.reads() - before);
    // A day of its own, and enough changes afterwards to move it from the journal into a block.
    let (study, study_date, accession) = ("2.1".into(), "20250101".into(), "UNIQUE".into());
    let patient_name = "Ou_Yang^Xiu=欧阳^修".into();
    let (description, mut batch) =
        (Description { study, study_date, accession, patient_name, ..Default::default() }, Batch::new());
    catalogue::put_study(&mut batch, &StudyRecord { description, ..studies[0].clone() });
    archive.submit(batch).expect("a write");
    (0..STUDIES).for_each(|_| change(&**archive.engine(), &mut rng));
    for (text, is_suffix, day, expected) in [
        ("UNIQUE", false, "20250101", Some("2.1")),
        ("UNIQUE", false, "20250102", Some("")),
        ("IQUE", false, "20250101", Some("")),
        ("IQUE", true, "20250101", Some("2.1")),
        ("^", false, "20250101", None),
    ] {
        let before = disk.reads();
        let found = archive.accession_candidates(text, is_suffix, &[day.into(), day.into()]).expect("a search");
        assert_eq!(found.map(|it| it.concat()).as_deref(), expected, "{text} on {day}");
        assert!(disk.reads() - before <= 15, "{text}: {} reads", disk.reads() - before);
    }
    for (attribute, value, matches, reads_max) in [
        ("AccessionNumber", "UNIQUE", 1, 15),
        ("AccessionNumber", "ABSENT", 0, 0),
        ("AccessionNumber", "*NIQ*", 1, studies.len() / 6),
        ("PatientName", "*阳修*", 1, 25),
        ("PatientName", "*欧*修*", 1, 25),
        ("PatientName", "*OuYangXiu*", 1, 25),
        ("PatientName", "*王修*", 0, 0),
    ] {
        let (mut query, before) = (Query::default(), disk.reads());
        query.add_condition(attribute, value, false).expect("a condition");
        assert_eq!(drain(all_studies(&access, query, None).await).await.len(), matches, "{value}");
        assert!(disk.reads() - before <= reads_max, "{value}: {} reads", disk.reads() - before);
    }
}

/// What encryption leaves visible of the index: its keys, and the lengths of its values.
fn visible_index(engine: &dyn Engine) -> Vec<(Vec<u8>, usize)> {
    let rows = engine.scan_prefix(CATALOGUE, b"I", usize::MAX).expect("a scan");
    rows.into_iter().map(|(key, value)| (key, value.len())).collect()
}

#[tokio::test]
async fn the_disk_does_not_show_which_names_are_alike() {
    let mut visible = Vec::new();
    for names in [["王王王", "王王王"], ["李小东", "欧阳修"]] {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let engine = testing::engine();
        let mut batch = Batch::new();
        (0..100).for_each(|_| change(&*engine, &mut rng));
        let studies = catalogue::studies_after(&*engine, "", usize::MAX).expect("a scan");
        for (mut study, name) in studies.into_iter().zip(names.into_iter().cycle()) {
            study.description.patient_name = name.into();
            catalogue::put_study(&mut batch, &study);
        }
        engine.submit(batch).expect("a write");
        let folder = tempfile::tempdir().expect("a folder");
        build_index(testing::open(engine.clone(), folder.path())).await;
        visible.push(visible_index(&*engine));
    }
    assert!(visible[0].len() > 20);
    assert_eq!(visible[0], visible[1]);
}

#[tokio::test]
async fn an_index_of_an_earlier_release_finds_everything_and_loses_its_tokens() {
    let mut rng = ChaCha8Rng::seed_from_u64(2);
    let folder = tempfile::tempdir().expect("a folder");
    let engine = testing::engine();
    let mut batch = Batch::new();
    (0..STUDIES).for_each(|_| change(&*engine, &mut rng));
    build_index(testing::open(engine.clone(), folder.path())).await;
    let expected = visible_index(&*engine);
    for (bound, _) in expected.iter().filter(|(key, _)| key.starts_with(b"Ib")) {
        batch.put(CATALOGUE, bound, []);
    }
    batch.put(CATALOGUE, b"Itnamehash20260101\0row-hash", []);
    engine.submit(batch).expect("a write");
    let archive = testing::open(engine.clone(), folder.path());
    let access = Access::new(archive.clone(), Arc::new(Told::default()));
    for round in 0..40 {
        if round == 20 {
            build_index(archive.clone()).await;
        }
        compare(&access, &mut rng).await;
    }
    assert_eq!(visible_index(&*engine), expected);
}

#[tokio::test]
async fn a_copy_is_found_once_until_it_is_evicted() {
    let (engine, folder) = (testing::engine(), tempfile::tempdir().expect("a folder"));
    let ids = [1, 2].map(|record| testing::copy_id("county-b", record, 1));
    let data_sets = [testing::data_set("1.2", "1.2.1.1", "chest")];
    testing::whole(&testing::open(engine.clone(), folder.path()), &ids[0], &data_sets);
    let archive = testing::open(engine, folder.path());
    let (access, mut query) = (Access::new(archive.clone(), Arc::new(Told::default())), Query::default());
    query.add_condition("PatientName", "phantom one", false).expect("a condition");
    let count = async || drain(all_studies(&access, query.clone(), None).await).await.len();
    assert_eq!(count().await, 1, "before the build");
    build_index(archive.clone()).await;
    assert_eq!(count().await, 1, "after the build");
    testing::whole(&archive, &ids[1], &data_sets);
    assert_eq!(count().await, 1, "with two copies");
    for (id, left) in ids.iter().zip([1, 0]) {
        let mut batch = Batch::new();
        batch.delete(catalogue::copies::COPIES, [b"c".to_vec(), id.bytes()].concat());
        archive.submit(batch).expect("a write");
        assert_eq!(count().await, left);
    }
}

#[test]
fn a_search_ends_when_its_client_leaves() {
    let (archive, waiting) = (testing::Bench::default().archive, Arc::new(()));
    let cancellation = cancellation::Cancellation(Arc::downgrade(&waiting));
    let search = candidates::Candidates::new(archive.catalogue().view(), &Query::default(), Level::Study);
    let mut search = search.expect("a search");
    drop(waiting);
    assert!(matches!(search.next(&archive, &cancellation), Err(QueryError::Cancelled)));
}

#[tokio::test]
async fn a_search_returns_nothing_unless_its_audit_record_is_durable() {
    let folder = tempfile::tempdir().expect("a folder");
    let access = Access::new(testing::open(testing::engine(), folder.path()), Arc::new(Told::default()));
    for is_durable in [true, false] {
        let synced = || async move { if is_durable { Ok(()) } else { Err(anyhow::anyhow!("the sync failed")) } };
        let begin = || Search::recorded(&access, Query::default(), Level::Study, Box::pin(synced()));
        assert_eq!(begin().page(search::studies).await.is_ok(), is_durable);
        assert_eq!(begin().stream(search::studies).next().await.is_ok(), is_durable);
    }
}

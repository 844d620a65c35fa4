//! `tessera bench recognition`: order checks, the quality check of a large CT and a regulator's statistics, each timed
//! on a running node.

mod decisions;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use tessera_api as api;
use tessera_api::archive::{ImportCall, ImportDone};
use tessera_api::identity::{CrosswalkCall, CrosswalkDone};
use tessera_api::quality::{Severity, StudyQuality};
use tessera_api::recognition::{OrderCheck, OrderQuery, RecognitionStatistics};
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_member::databases;

use super::spread::Spread;
use super::study::SLICES_MAX;
use super::{machine, query, scratch};
use crate::demo::account::{Account, Session};
use crate::demo::federation::{Federation, Planned, until_within};
use crate::demo::scans::{Patient, SLICES_MIN, Scan};

const PLAN: [Planned; 3] = [
    ("holder", "Holder", "HOLDER", "core"),
    ("orderer", "Orderer", "ORDERER", "member"),
    ("regulator", "Regulator", "REGULATOR", "observer"),
];
const HOLDER: usize = 0;
const ORDERER: usize = 1;
const REGULATOR: usize = 2;

const USER: &str = "bench";
const RECORDS_MIN: u64 = 1_000;
/// The patients who are new to the ordering hospital must fit its daily budget of lookups.
const PATIENTS_MAX: u64 = 200;
const FIRST_PATIENT_SEED: u64 = 1_000;
/// A measured patient's chest CTs at the holder: two are recognisable, two expired, and one failed its check.
const PRIORS: [Scan; 5] = [prior(1, 3, 5), prior(2, 20, 5), prior(3, 45, 5), prior(4, 80, 5), prior(5, 2, 10)];
const RECOGNISABLE: usize = 2;
/// With this study at the ordering hospital, that has the patient's keys.
const OWN: Scan = prior(6, 60, 5);
const CHECK_ROUNDS: usize = 20;
const ROUNDS: usize = 5;
const CATCH_UP_MAX: Duration = Duration::from_secs(3_600);
const MEMORY_INTERVAL: Duration = Duration::from_millis(10);

const fn prior(number: u32, days_ago: u16, thickness_mm: u32) -> Scan {
    Scan { number, days_ago, thickness_mm, slices: SLICES_MIN }
}

pub async fn run(records: u64, decisions: u64, slices: u32, patients: u64) -> anyhow::Result<()> {
    ensure!(records >= RECORDS_MIN, "--records must be at least {RECORDS_MIN}");
    ensure!((2..=SLICES_MAX).contains(&slices), "--slices must be between 2 and {SLICES_MAX}");
    ensure!((1..=PATIENTS_MAX).contains(&patients), "--patients must be between 1 and {PATIENTS_MAX}");
    let root = scratch()?;
    let mut federation = found(root.path(), records, decisions).await?;
    let seeds = patient_seeds(2 * patients);
    let (known, new) = seeds.split_at(patients as usize);
    let large = Scan { number: 1, days_ago: 1, thickness_mm: 1, slices };
    store(&federation, root.path(), ORDERER, known, &[OWN]).await?;
    store(&federation, root.path(), HOLDER, &seeds, &PRIORS).await?;
    store(&federation, root.path(), HOLDER, &[1], &[large]).await?;
    catch_up(&mut federation, decisions).await?;
    // The memory that building took must not hide what the measured work adds.
    federation.stop().await;
    (0..PLAN.len()).try_for_each(|node| federation.start(node))?;
    catch_up(&mut federation, decisions).await?;
    println!("load        {} (after building, and restarting the nodes)", machine::load());

    let doctor = Account::add(&federation, (ORDERER, USER, "physician"), String::new(), None).await?;
    let doctor = doctor.sign_in(&federation).await?;
    with_memory(&federation, ORDERER, check_orders(&doctor, known, new)).await?;
    with_memory(&federation, HOLDER, check_quality(&federation, large)).await?;
    with_memory(&federation, REGULATOR, read_statistics(&federation, decisions)).await?;
    println!(
        "\nadded memory is the growth of a restarted node's resident memory during that work, database caches \
         included,\nsampled every {} ms. The features cannot be switched off, so it leaves out what they load at \
         startup:\nthe catalogue, the rules and the regulator's totals.",
        MEMORY_INTERVAL.as_millis()
    );
    federation.stop().await;
    Ok(())
}

/// Leaves out the patients whose numbers end in 000, which the crosswalk takes for a spreadsheet's rounding.
pub(super) fn patient_seeds(count: u64) -> Vec<u64> {
    let is_accepted = |seed: &u64| !Patient::new(*seed, PLAN[HOLDER].2).identifier().ends_with("000");
    (FIRST_PATIENT_SEED..).filter(is_accepted).take(count as usize).collect()
}

/// A running federation whose ledger has the records and the decisions.
async fn found(root: &Path, records: u64, decisions: u64) -> anyhow::Result<Federation> {
    let mut federation = Federation::plan_of(root, None, &PLAN)?;
    let holder = federation.members[HOLDER].dir.clone();
    federation.initialise().await?;
    decisions::add_sites(&holder)?;
    federation.exchange_tickets(root, &[]).await?;
    let homes = [HOLDER, ORDERER, REGULATOR].map(|node| federation.members[node].dir.clone());
    spawn_blocking(move || {
        // A node that has a ledger and no archive database takes the database for lost.
        let home = Home::new(&holder);
        drop(databases::open_archive(&home, &home.load_secrets()?.site)?);
        query::fill(&[holder], records)?;
        decisions::append(&homes, records, decisions)
    })
    .await??;
    let begun = Instant::now();
    (0..PLAN.len()).try_for_each(|node| federation.start(node))?;
    catch_up(&mut federation, decisions).await?;
    let seconds = begun.elapsed().as_secs_f64();
    println!("replicated  in {seconds:.0} s to two empty nodes, including the regulator's counting of every decision");
    Ok(federation)
}

/// Waits until every node has the holder's whole ledger, and the regulator has counted the decisions.
async fn catch_up(federation: &mut Federation, decisions: u64) -> anyhow::Result<()> {
    until_within(CATCH_UP_MAX, "the nodes have caught up", async || {
        federation.check_running()?;
        let mut sizes = Vec::new();
        for node in 0..PLAN.len() {
            let Ok(status) = federation.status(node).await else { return Ok(None) };
            sizes.extend([status.ledger_size, status.certified_size]);
            if status.freshness_ms.is_none() || status.outbox_pending > 0 {
                return Ok(None);
            }
        }
        let is_level = sizes.iter().all(|size| *size == sizes[0]);
        Ok((is_level && decided(&statistics(federation).await?) == decisions).then_some(()))
    })
    .await
}

/// Imports the scans of each patient, and waits until they are registered and their assessments are published.
pub(super) async fn store(
    federation: &Federation,
    root: &Path,
    node: usize,
    seeds: &[u64],
    scans: &[Scan],
) -> anyhow::Result<()> {
    let (directory, mut csv) = (tempfile::tempdir_in(root)?, String::new());
    for patient in seeds.iter().map(|seed| Patient::new(*seed, federation.members[node].issuer)) {
        csv += &patient.crosswalk_row();
        scans.iter().try_for_each(|scan| patient.write(*scan, directory.path()))?;
    }
    let loaded: CrosswalkDone =
        federation.call(node, api::identity::load_crosswalk(CrosswalkCall { csv, ..CrosswalkCall::default() })).await?;
    ensure!(loaded.refused.is_empty(), "crosswalk rows were refused: {:?}", loaded.refused);
    let call = ImportCall { paths: vec![std::fs::canonicalize(directory.path())?] };
    let imported: ImportDone = federation.call(node, api::archive::import(call)).await?;
    ensure!(imported.refused.is_empty() && imported.without_room == 0, "files were refused: {imported:?}");
    federation.call(node, api::archive::await_registered()).await
}

/// Runs `work`, and prints by how much the node's resident memory grew at most.
async fn with_memory(
    federation: &Federation,
    node: usize,
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let before = federation.memory_resident(node)?;
    let (mut peak, mut work) = (before, std::pin::pin!(work));
    loop {
        let finished = tokio::time::timeout(MEMORY_INTERVAL, &mut work).await;
        peak = peak.max(federation.memory_resident(node)?);
        if let Ok(result) = finished {
            break result?;
        }
    }
    let (added, before) = ((peak - before) as f64 / 1e6, before as f64 / 1e6);
    println!("  {:<36} {added:.0} MB on top of {before:.0} MB   (target: under 100 MB)", "added memory");
    Ok(())
}

async fn check_orders(doctor: &Session, known: &[u64], new: &[u64]) -> anyhow::Result<()> {
    println!("\norder check of a patient with {} assessed CTs at another hospital   (target: 10 ms)", PRIORS.len());
    println!("  each writes the lookup log and the prompt durably; a signed-in doctor asks over HTTP");
    print_percentiles("own patient, first check", time_checks(doctor, known.iter()).await?);
    let again = known.iter().cycle().take(known.len() * CHECK_ROUNDS);
    print_percentiles("own patient, checked again", time_checks(doctor, again).await?);
    print_percentiles("new patient, keys from the core", time_checks(doctor, new.iter()).await?);
    Ok(())
}

/// In milliseconds.
async fn time_checks(doctor: &Session, seeds: impl Iterator<Item = &u64>) -> anyhow::Result<Vec<f64>> {
    let mut times = Vec::new();
    for seed in seeds {
        let patient = Patient::new(*seed, PLAN[ORDERER].2).identifier();
        let (query, begun) = (OrderQuery { patient, item: "胸部CT平扫".into(), clinician: None }, Instant::now());
        let check: OrderCheck = doctor.post("/recognition/checks", &query).await?;
        times.push(begun.elapsed().as_secs_f64() * 1e3);
        let assessed = check.candidates.iter().filter(|it| it.site == PLAN[HOLDER].0 && it.assessment.is_some());
        let found = (assessed.count(), check.prompt.map_or(0, |prompt| prompt.candidates.len()));
        ensure!(found == (PRIORS.len(), RECOGNISABLE), "(assessed, recognisable) is {found:?}; {:?}", check.missing);
    }
    Ok(times)
}

pub(super) fn print_percentiles(title: &str, mut times: Vec<f64>) {
    times.sort_by(f64::total_cmp);
    let at = |percent: usize| times[times.len() * percent / 100];
    println!("  {title:<36} p50 {:.2} ms   p99 {:.2} ms   ({} checks)", at(50), at(99), times.len());
}

async fn check_quality(federation: &Federation, scan: Scan) -> anyhow::Result<()> {
    println!("\nquality check of a stored CT of {} slices, 512 x 512, uncompressed   (target: 2 s)", scan.slices);
    println!("  reads and decrypts every slice, runs all default rules and stores the result; the system's cache may");
    println!("  hold the files. At ingest, the check begins 2 s after the last image.");
    let (uid, mut times) = (Patient::new(1, PLAN[HOLDER].2).study_uid(scan), Vec::new());
    for _ in 0..ROUNDS {
        let begun = Instant::now();
        let study: StudyQuality =
            federation.call(HOLDER, api::quality::study_quality(uid.clone(), Some(true)).by(USER)).await?;
        times.push(begun.elapsed().as_secs_f64());
        study.result.context("the study was not checked")?;
        let skipped = study.findings.iter().find(|it| it.severity == Severity::NotRun).map(|it| &it.message);
        ensure!(study.objects == scan.slices && skipped.is_none(), "the check is incomplete: {skipped:?}");
    }
    println!("  {:<36} {:.2} s", format!("median of {ROUNDS}"), Spread::of(&times));
    Ok(())
}

async fn statistics(federation: &Federation) -> anyhow::Result<RecognitionStatistics> {
    federation.call(REGULATOR, api::recognition::recognition_statistics().by(USER)).await
}

fn decided(figures: &RecognitionStatistics) -> u64 {
    figures.recognition.iter().map(|it| it.accepted + it.repeated).sum()
}

async fn read_statistics(federation: &Federation, decisions: u64) -> anyhow::Result<()> {
    println!("\nthe regulator's statistics over {decisions} decisions   (target: 1 s)");
    println!("  the figures are running totals, counted once as entries arrive (see \"replicated\"). This times");
    println!("  reading all their rows as JSON, which depends on the rows and not on the decisions.");
    let (mut times, mut rows) = (Vec::new(), 0);
    for _ in 0..ROUNDS {
        let begun = Instant::now();
        let figures = statistics(federation).await?;
        times.push(begun.elapsed().as_secs_f64());
        ensure!(decided(&figures) == decisions, "the regulator counts {} decisions", decided(&figures));
        rows = figures.recognition.len() + figures.quality.len();
    }
    println!("  {:<36} {:.3} s", format!("{rows} rows, median of {ROUNDS}"), Spread::of(&times));
    Ok(())
}

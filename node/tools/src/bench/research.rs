//! `tessera bench research`: de-identification beside `gdcmanon`, and the holders' work for a count.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, ensure};
use rand::{Rng, SeedableRng};
use tessera_base::workers;
use tessera_clinical::deidentification::KnownValues;
use tessera_consensus::wire::encode;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::deidentify::{Recipe, deidentify};
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::part10::{HEAD_BYTES, Part10, file_head};
use tessera_dicom::source::in_memory;
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::{Description, LocalPatient, Phase, StudyRecord};
use tessera_site::features::deidentified::port::Secret;
use tessera_site::features::research::{Criteria, Region, Tally};

use super::alone::peak_megabytes;
use super::spread::Spread;
use super::{machine, scratch, study};

const SLICES: u32 = 500;
/// As many as a node uses for slices.
const THREADS_MAX: usize = 8;
const ROUNDS: usize = 5;
const HOSPITALS: usize = 20;
const STUDIES: u32 = 1_000_000;

fn command(directory: &Path, program: &str, arguments: &str) -> anyhow::Result<()> {
    let output = Command::new(program).args(arguments.split(' ')).current_dir(directory).output();
    let output = output.with_context(|| format!("cannot run {program}"))?;
    ensure!(output.status.success(), "{program} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn images_per_second(out: &Path, work: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<f64> {
    fs::create_dir(out)?;
    let begun = Instant::now();
    work()?;
    let rate = f64::from(SLICES) / begun.elapsed().as_secs_f64();
    ensure!(fs::read_dir(out)?.count() == SLICES as usize, "some images were not written");
    fs::remove_dir_all(out)?;
    Ok(rate)
}

pub fn run() -> anyhow::Result<()> {
    let root = scratch()?;
    let (files, out) = (study::write(root.path(), 1, SLICES, 1)?.files, root.path().join("out"));
    command(root.path(), "openssl", "req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -keyout key.pem -out cert.pem")?;
    println!("{SLICES} CT slices from file to file (load {})", machine::load());
    compare(root.path(), &files, 1)?;
    let cores = std::thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
    if cores > 1 {
        compare(root.path(), &files, cores)?;
    }
    let mut copies = Vec::new();
    for _ in 0..ROUNDS {
        copies.push(images_per_second(&out, || copy_files(&files, &out))?);
    }
    let peak = peak_megabytes(std::process::id()).context("cannot read the peak memory")?;
    println!("  reading and writing alone, on one core  {:.0} images/s", Spread::of(&copies));
    println!("  tessera's peak memory  {peak:.0} MB");
    measure_counts()
}

/// `gdcmanon` has one thread, so each core gets a process with its share of the files.
fn compare(root: &Path, files: &[PathBuf], cores: usize) -> anyhow::Result<()> {
    for (number, file) in files.iter().enumerate() {
        let share = root.join(format!("{}-of-{cores}", number % cores));
        fs::create_dir_all(&share)?;
        fs::hard_link(file, share.join(format!("{number}.dcm")))?;
    }
    let (out, mut ours, mut theirs) = (root.join("out"), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        ours.push(images_per_second(&out, || deidentify_files(files, &out, cores))?);
        theirs.push(images_per_second(&out, || {
            workers::for_each_on(cores, 0..cores, |share, _| {
                command(root, "gdcmanon", &format!("-e -c cert.pem -i {share}-of-{cores} -o out"))
            })
        })?);
    }
    let (ours, theirs) = (Spread::of(&ours), Spread::of(&theirs));
    println!("  cores for each: {cores}");
    println!("    tessera   {ours:.0} images/s");
    println!("    gdcmanon  {theirs:.0} images/s");
    println!("    ratio     {:.1}", ours.median / theirs.median);
    Ok(())
}

fn copy_files(files: &[PathBuf], out: &Path) -> anyhow::Result<()> {
    for (number, path) in files.iter().enumerate() {
        fs::write(out.join(format!("{number}.dcm")), fs::read(path)?)?;
    }
    Ok(())
}

fn deidentify_files(files: &[PathBuf], out: &Path, threads: usize) -> anyhow::Result<()> {
    let (secret, mut known) = (Secret([7; 32]), KnownValues::default());
    for value in ["王建国", "建国王", "wangjianguo", "jianguowang", "guowangjian", "77340912", "000000198001010021"]
    {
        known.add(value);
    }
    let new_uid = |uid: &str| secret.uid(uid);
    workers::for_each_on(threads, files.iter().enumerate(), |(number, path), bytes| {
        let recipe = Recipe { new_uid: &new_uid, pseudonym: "P1", shift_days: -100, known: &known, masks: &[] };
        bytes.clear();
        File::open(path)?.read_to_end(bytes)?;
        let Part10 { transfer_syntax, data_set_offset, .. } = Part10::locate(&bytes[..HEAD_BYTES])?;
        let (data_set, syntax) = (&bytes[data_set_offset as usize..], TransferSyntax::of(&transfer_syntax));
        let facts = ObjectFacts::read(in_memory(data_set, &syntax), &syntax, &CharsetPolicy::Detect)?;
        let mut file = file_head(&facts.sop_class, &new_uid(facts.sop_instance.as_str()), &transfer_syntax, None);
        file.reserve(bytes.len() + HEAD_BYTES);
        deidentify(&|| Ok(in_memory(data_set, &syntax)), &transfer_syntax, facts.charset.used(), &recipe, &mut file)?;
        Ok(fs::write(out.join(format!("{number}.dcm")), file)?)
    })
}

fn random_study(random: &mut impl Rng) -> StudyRecord {
    let mut pick = |all: &[&str]| all[random.random_range(0..all.len())].to_owned();
    let (sex, modality) = (pick(&["M", "F"]), pick(&["CT", "MR", "DX", "CR", "MG", "US", "PT", "XA"]));
    let study_description = pick(&["头颅", "头颈", "胸部", "胸腹", "乳腺", "上腹", "腹盆", "盆腔", "腰椎", "膝"]);
    let [study_date, birth_date] =
        [2006..2027_u32, 1920..2006].map(|years| format!("{}0615", random.random_range(years)));
    StudyRecord {
        description: Description { sex, study_description, study_date, birth_date, ..Description::default() },
        patient: LocalPatient { issuer: String::new(), patient_id: String::new() },
        site: String::new(),
        modalities: [modality].into(),
        body_parts: Default::default(),
        series: 1,
        objects: 1,
        bytes: 0,
        first_received_ms: 0,
        last_received_ms: 0,
        phase: Phase::Complete { revision: 1 },
        fetched_from: None,
    }
}

fn measure_counts() -> anyhow::Result<()> {
    let (mut tally, mut random) = (Tally::default(), rand_chacha::ChaCha20Rng::seed_from_u64(1));
    (0..STUDIES).for_each(|_| tally.add(&random_study(&mut random), random.random()));
    let criteria = Criteria { modality: Some("CT".into()), region: Some(Region::Chest), ..Criteria::default() };
    let (stored, mut milliseconds) = (encode(&tally), Vec::new());
    for _ in 0..ROUNDS {
        let begun = Instant::now();
        for _ in 0..HOSPITALS {
            let tally = Tally::decode(&stored).context("cannot decode the tally")?;
            ensure!(tally.rounded_count(&criteria) > 0, "no study matches");
        }
        milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
    }
    println!(
        "{HOSPITALS} hospitals' tallies of {STUDIES} studies, decoded and counted in turn, without disk or network"
    );
    println!("  together  {:.0} ms", Spread::of(&milliseconds));
    Ok(())
}

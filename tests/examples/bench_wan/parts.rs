//! The measurements, and their report.

use std::path::Path;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use tessera_tests::{
    A, ALLIANCE, Federation, Phantom, Sample, Scratch, ct_study, large_object, real_studies, tessera_program,
};

use super::link::{Cost, Link};
use super::options::Options;
use super::orthanc_peers;
use super::pair::{PATIENT, Pair};

const SLOW_MBIT: u32 = 10;
const FAST_MBIT: u32 = 200;
const SLICE_BYTES: u32 = 530_482;
/// Files of pydicom-data that were never compressed lossily.
const REAL: [(&str, &str); 9] = [
    ("CT, spine", "bad_sequence.dcm:decoded"),
    ("CT, abdomen", "explicit_VR-UN.dcm:decoded"),
    ("CT, head", "693_UNCR.dcm"),
    ("MR, 1024 x 1024", "MR2_UNCR.dcm"),
    ("MR, 484 x 484", "MR-SIEMENS-DICOM-WithOverlays.dcm"),
    ("CR, 15 bits", "RG1_UNCR.dcm"),
    ("CR, 10 bits", "RG3_UNCR.dcm"),
    ("US, colour", "US1_UNCR.dcm"),
    ("CR, stored as JPEG 2000", "RG1_J2KR.dcm"),
];
/// With those of [`REAL`], all such CT and MR images.
const REAL_MULTI_FRAME: [(&str, &str); 2] =
    [("CT, perfusion map", "eCT_Supplemental.dcm"), ("MR, 64 x 64", "emri_small.dcm")];

pub fn run(options: &Options) {
    let scratch = Scratch::new();
    let slices = vec![1; (options.megabytes * 1_000_000).div_ceil(SLICE_BYTES) as usize];
    let ct = ct_study(&scratch.folder("ct"), 1, &slices, PATIENT, &[]);
    let processors = std::thread::available_parallelism().map_or(0, usize::from);
    println!("program  {}, on {processors} processors, load {}", tessera_program().display(), load());
    println!("study    {} CT slices, {:.1} MB, made from a real slice of pydicom-data", ct.len(), megabytes(&ct));
    if options.has("slow") {
        let link = Link::new(SLOW_MBIT, options.congestion.as_deref());
        first_image(&link, &ct, options.rounds);
        if options.has("orthanc") {
            report(&link, "Orthanc, gzip", &ct, &orthanc_peers::transfer(&link, &ct, true));
        }
    }
    if options.has("fast") || options.has("compression") {
        let link = Link::new(FAST_MBIT, options.congestion.as_deref());
        if options.has("fast") {
            link_use(&link, &ct, options.has("orthanc"));
        }
        if options.has("compression") {
            compression(&link);
        }
    }
    if options.has("stored") {
        stored();
    }
    if options.has("loopback") {
        loopback(&ct, options.baseline.as_deref(), options.rounds);
    }
    if options.has("memory") {
        memory(options.object_mib);
    }
    println!("\nEach of Tessera's copies is identical to its original. Load {}", load());
}

fn load() -> String {
    std::fs::read_to_string("/proc/loadavg").unwrap_or_default().split(' ').next().unwrap_or_default().to_owned()
}

fn megabytes(samples: &[Sample]) -> f64 {
    samples.iter().map(|sample| std::fs::metadata(sample).expect("our own file").len() as f64 / 1e6).sum()
}

fn report(link: &Link, what: &str, study: &[Sample], cost: &Cost) {
    let (seconds, wire) = (cost.seconds, cost.wire_bytes as f64 / 1e6);
    let (ratio, used) = (megabytes(study) / wire, 100.0 * wire * 8.0 / seconds / f64::from(link.mbit));
    println!("  {what:<30} {seconds:>6.1} s  {wire:>6.1} MB on the link  ratio {ratio:.2}  link use {used:>3.0} %");
}

/// Transfers with the default settings, which a physician starts by opening the study in the console.
fn first_image(link: &Link, ct: &[Sample], rounds: u32) {
    let (mut first, mut whole) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        let pair = Pair::across(link, None, ct);
        let mut seconds = 0.0;
        let cost = link.cost(|| {
            let times = pair.view();
            let [began, opened, drawn, original, listed] =
                ["began", "opened", "drawn", "original", "listed"].map(|step| times[step].as_f64().expect("seconds"));
            println!("  {:<30} {drawn:>6.2} s  target 2 s", "Tessera, first image");
            println!("    viewer {opened:.2} s, original pixels {original:.2} s, ready to scroll {listed:.2} s");
            first.push(drawn);
            pair.fetch(ct);
            seconds = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs_f64() - began;
        });
        pair.verify(ct);
        report(link, "Tessera, whole study", ct, &Cost { seconds, ..cost });
        whole.push(seconds);
    }
    println!("  {rounds} rounds: first image {} s, whole study {} s", spread(first), spread(whole));
}

fn link_use(link: &Link, ct: &[Sample], has_orthanc: bool) {
    for compression in ["never", "always", "auto"] {
        let pair = Pair::across(link, Some(compression), ct);
        let cost = link.cost(|| pair.fetch(ct));
        pair.verify(ct);
        report(link, &format!("Tessera, compression {compression}"), ct, &cost);
    }
    if has_orthanc {
        for (what, compress) in [("Orthanc, uncompressed", false), ("Orthanc, gzip", true)] {
            report(link, what, ct, &orthanc_peers::transfer(link, ct, compress));
        }
    }
}

fn compression(link: &Link) {
    let scratch = Scratch::new();
    let phantom = Phantom::generate(scratch.path(), &[PATIENT[0]], &["--patients", "1", "--slices", "3"]);
    let phantom = phantom.examinations(PATIENT[0])[0].files[0].display().to_string();
    let noise =
        large_object(&scratch.path().join("noise.dcm"), 1, 2, PATIENT[1], PATIENT[0]).file.display().to_string();
    let names: Vec<&str> = REAL.iter().map(|(_, name)| *name).chain([phantom.as_str(), &noise]).collect();
    let samples = real_studies(&scratch.folder("real"), &names, PATIENT);
    let [plain, compressed] = ["never", "always"].map(|compression| {
        let pair = Pair::across(link, Some(compression), &samples);
        let wire = Vec::from_iter(samples.chunks(1).map(|study| link.cost(|| pair.fetch(study)).wire_bytes));
        samples.chunks(1).for_each(|study| pair.verify(study));
        wire
    });
    let labels = REAL.iter().map(|(label, _)| *label).chain(["`tessera phantom`", "12 bits of noise"]);
    for (index, label) in labels.enumerate() {
        if index == 0 || index == REAL.len() {
            let kind = if index == 0 { "Real images" } else { "Generated images" };
            println!("\n  {kind:<26} file, kB   on the link: never    always   ratio");
        }
        let file = megabytes(&samples[index..=index]) * 1e3;
        let [plain, compressed] = [&plain, &compressed].map(|wire| wire[index] as f64 / 1e3);
        println!("  {label:<26} {file:>8.0} {plain:>20.0} {compressed:>9.0} {:>7.2}", plain / compressed);
    }
}

/// What each real image adds to a node's packs once it is compressed.
fn stored() {
    let federation = Federation::found(&[ALLIANCE[A]], &[]);
    let (labels, names): (Vec<_>, Vec<_>) = REAL
        .into_iter()
        .chain(REAL_MULTI_FRAME)
        .filter(|(label, _)| label.starts_with("CT") || label.starts_with("MR"))
        .unzip();
    let (node, samples) = (&federation.nodes[0], real_studies(&federation.scratch.folder("real"), &names, PATIENT));
    let row = |label: &str, samples: &[Sample], bytes: f64| {
        let (file, stored) = (megabytes(samples) * 1e3, bytes / 1e3);
        println!("  {label:<26} {file:>8.0} {stored:>12.0} {:>7.1} %", 100.0 * stored / file);
    };
    println!("\n  {:<26} file, kB   stored, kB     share", "Real images at rest");
    let mut total = 0.0;
    for (label, study) in labels.iter().zip(samples.chunks(1)) {
        node.run(&["import", &study[0].file.display().to_string()]).success();
        let after = node.ask(&["compression", "now"])["stored_bytes"].as_f64().expect("a number");
        row(label, study, after - total);
        total = after;
    }
    row("All (target 40 %)", &samples, total);
}

/// The median and the range.
fn spread(mut values: Vec<f64>) -> String {
    values.sort_by(f64::total_cmp);
    format!("{:.2} ({:.2} to {:.2})", values[values.len() / 2], values[0], values[values.len() - 1])
}

fn loopback(ct: &[Sample], baseline: Option<&Path>, rounds: u32) {
    println!("\nLoopback, verified and durable, default settings, {rounds} rounds");
    let current = tessera_program();
    let programs = Vec::from_iter([current.as_path()].into_iter().chain(baseline));
    let mut rates = vec![Vec::new(); programs.len()];
    for round in 0..rounds as usize {
        // The programs take turns to begin a round.
        for index in (0..programs.len()).map(|turn| (round + turn) % programs.len()) {
            let pair = Pair::on_loopback(programs[index], None, ct);
            let began = Instant::now();
            pair.fetch(ct);
            let seconds = began.elapsed().as_secs_f64();
            rates[index].push(megabytes(ct) / seconds);
            pair.verify(ct);
        }
    }
    for (program, rates) in programs.iter().zip(&rates) {
        println!("  {} MB/s  {}", spread(rates.clone()), program.display());
    }
    if let [current, baseline] = &rates[..] {
        println!("  {} times the baseline", spread(current.iter().zip(baseline).map(|(a, b)| a / b).collect()));
    }
}

fn memory(object_mib: u32) {
    println!("\nPeak resident memory with one object of {object_mib} MiB, on loopback");
    let scratch = Scratch::new();
    let object = ct_study(scratch.path(), 2, &[2 * object_mib], PATIENT, &[]);
    for compression in ["never", "always"] {
        let mut pair = Pair::on_loopback(&tessera_program(), Some(compression), &object);
        pair.restart_holder();
        let (idle, began) = (pair.peak_mib(), Instant::now());
        pair.fetch(&object);
        let (seconds, peak) = (began.elapsed().as_secs_f64(), pair.peak_mib());
        pair.verify(&object);
        let [holder, requester] = [0, 1].map(|node| format!("{} MiB ({} before)", peak[node], idle[node]));
        println!("  compression {compression:<7} holder {holder}, requester {requester}, {seconds:.1} s");
    }
}

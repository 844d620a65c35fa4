//! `tessera bench gateway`: DIMSE and DICOMweb, compared with Orthanc. docs/reference/benchmarks.md describes the method.

mod alliance;
mod dimse;
mod floor;
mod objects;
mod servers;
mod stopwatch;
mod web;
mod workloads;

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use tessera_base::internal::spawn_blocking;

use self::floor::Floor;
use self::servers::Server;
use self::stopwatch::Timing;
use self::workloads::{CLIENTS, QUERIES, Workloads};
use super::spread::Spread;
use super::{machine, scratch};

#[derive(Debug, clap::Args)]
pub struct Options {
    /// Directory with the program `Orthanc` and `libOrthancDicomWeb.so`
    #[arg(long, value_name = "DIR")]
    orthanc: PathBuf,
    /// CT slices of the study that is stored and retrieved
    #[arg(long, default_value_t = 300)]
    slices: u32,
    /// Studies in both archives when they are queried
    #[arg(long, default_value_t = 10_000)]
    studies: u32,
    /// Studies in the catalogue that is queried without Orthanc
    #[arg(long, default_value_t = 200_000)]
    large_studies: u32,
    /// Number of rounds
    #[arg(long, default_value_t = 5)]
    rounds: u32,
    /// Poll the harvested PACS this often and shorten the quiet period, instead of every 20 s
    #[arg(long, value_name = "SECONDS")]
    poll_seconds: Option<u32>,
    /// Measure only these rows, separated by commas
    #[arg(long, value_delimiter = ',')]
    only: Vec<Row>,
    /// Compare only studies that are stored in this way
    #[arg(long)]
    storage: Option<Storage>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Storage {
    /// Uncompressed in both servers
    Recent,
    /// Compressed on arrival in both servers
    Compressed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Row {
    /// Series metadata
    Metadata,
    /// WADO-RS of a study
    Wado,
    /// WADO-RS of single frames
    Frame,
    /// C-MOVE
    Move,
    /// C-STORE
    Store,
    /// STOW-RS
    Stow,
    /// QIDO-RS and C-FIND
    Query,
    /// Peak memory with many clients
    Memory,
    /// Queries in the large catalogue
    LargeQuery,
    /// Listing a PACS, time until its new study is recognisable elsewhere, and the order check
    Harvest,
}

#[derive(Clone, Copy)]
enum Work {
    Metadata,
    Wado,
    Frames,
    Move,
    Store { senders: usize },
    Stow,
    Qido(Key),
    Find(Key),
}

impl Work {
    /// In times Orthanc's speed.
    fn target(self, storage: Storage) -> u32 {
        match (storage, self) {
            (Storage::Compressed, _) | (_, Self::Stow) => 2,
            (_, Self::Store { .. } | Self::Move | Self::Frames) => 3,
            (_, Self::Metadata | Self::Wado) => 5,
            (_, Self::Qido(_) | Self::Find(_)) => 10,
        }
    }
}

/// The first pass and the rounds of one row.
struct Measured {
    /// By server, of which Tessera is the last.
    passes: Vec<Vec<Timing>>,
    floor: Floor,
    floor_milliseconds: Vec<f64>,
}

#[derive(Clone, Copy)]
enum Key {
    Accession,
    Name,
}

/// Reading comes first, so that the first pass for metadata finds a study that nobody has asked for.
const COMPARISONS: [(Row, Work, &str); 11] = [
    (Row::Metadata, Work::Metadata, "series metadata"),
    (Row::Wado, Work::Wado, "WADO-RS of the study"),
    (Row::Frame, Work::Frames, "WADO-RS of single frames, per frame"),
    (Row::Move, Work::Move, "C-MOVE of the study"),
    (Row::Store, Work::Store { senders: 1 }, "C-STORE of a study, one sender"),
    (Row::Store, Work::Store { senders: 4 }, "C-STORE of a study, four senders"),
    (Row::Stow, Work::Stow, "STOW-RS of a study"),
    (Row::Query, Work::Qido(Key::Accession), "QIDO-RS by accession number, per query"),
    (Row::Query, Work::Qido(Key::Name), "QIDO-RS by name, per query"),
    (Row::Query, Work::Find(Key::Accession), "C-FIND by accession number, per query"),
    (Row::Query, Work::Find(Key::Name), "C-FIND by name, per query"),
];

pub async fn run(options: Options) -> anyhow::Result<()> {
    ensure!(options.rounds > 0, "--rounds must be at least 1");
    ensure!(options.studies.min(options.large_studies) >= 2, "--studies and --large-studies must be at least 2");
    let root = scratch()?;
    let mut workloads = Workloads::new(options.slices).await?;
    println!("study       {} CT slices, {:.0} MB", options.slices, workloads.study.bytes() as f64 / 1e6);
    println!("rounds      {} after a first pass; median, and lowest to highest in brackets", options.rounds);
    for storage in [Storage::Recent, Storage::Compressed] {
        let has_rows = options.selects(Row::Memory) || options.comparisons(storage).next().is_some();
        if has_rows && options.storage.is_none_or(|only| only == storage) {
            compare(&options, tempfile::tempdir_in(root.path())?.path(), &mut workloads, storage).await?;
        }
    }
    if options.selects(Row::LargeQuery) {
        query_large_catalogue(&options, root.path(), &mut workloads).await?;
    }
    if options.selects(Row::Harvest) {
        alliance::run(&options, &root.path().join("alliance")).await?;
    }
    Ok(())
}

impl Options {
    fn selects(&self, row: Row) -> bool {
        self.only.is_empty() || self.only.contains(&row)
    }

    /// Queries read no images, so they are compared once.
    fn comparisons(&self, storage: Storage) -> impl Iterator<Item = (Row, Work, &'static str)> {
        let applies = move |row| self.selects(row) && (row != Row::Query || storage == Storage::Recent);
        COMPARISONS.into_iter().filter(move |(row, ..)| applies(*row))
    }
}

/// Starts Orthanc and Tessera, and stores the study in both.
async fn start(
    options: &Options,
    root: &Path,
    workloads: &mut Workloads,
    storage: Storage,
) -> anyhow::Result<[Server; 2]> {
    let destination = workloads.destination.address;
    let client = (dimse::CLIENT_TITLE, destination);
    let orthanc =
        Server::orthanc(&root.join("orthanc"), &options.orthanc, dimse::SERVER_TITLE, client, storage).await?;
    println!("\n== {storage:?} studies, beside {}", orthanc.orthanc_version().await?);
    let servers = [orthanc, Server::tessera(&root.join("tessera"), destination, None, storage).await?];
    let target = if storage == Storage::Compressed { "   (target: 40 %)" } else { "" };
    println!("\nthe study's files on disk{target}");
    for server in &servers {
        workloads.store_study(server).await?;
        let bytes = server.stored_bytes()? as f64;
        let percent = bytes * 100.0 / workloads.study.bytes() as f64;
        println!("  {:<8} {:>9.1} MB   {percent:.1} % of its size", server.name(), bytes / 1e6);
    }
    workloads.stored_bytes = servers[1].stored_bytes()?;
    Ok(servers)
}

async fn compare(options: &Options, root: &Path, workloads: &mut Workloads, storage: Storage) -> anyhow::Result<()> {
    let servers = start(options, root, workloads, storage).await?;
    let mut is_loaded = false;
    for (row, work, title) in options.comparisons(storage) {
        if row == Row::Query && !std::mem::replace(&mut is_loaded, true) {
            println!("\n{} studies of one small object, by C-STORE; {QUERIES} queries a pass", options.studies);
            for server in &servers {
                let timing = workloads.load_catalogue(server, options.studies).await?;
                println!("  {:<8} loaded in {:.1} s", server.name(), timing.milliseconds / 1e3);
            }
        }
        let measured = measure(&servers, root, workloads, work, options.rounds).await?;
        print(title, &servers, &measured);
        let pairs = measured.passes[0].iter().zip(&measured.passes[1]);
        let ratios = Vec::from_iter(pairs.map(|(theirs, ours)| theirs.milliseconds / ours.milliseconds));
        let (first, ratio, target) = (ratios[0], Spread::of(&ratios[1..]), work.target(storage));
        let verdict = if ratio.median < f64::from(target) { "missed" } else { "met" };
        println!(
            "  ratio    {ratio:>9.2} times Orthanc's speed   first pass {first:.2}   (target: {target}, {verdict})"
        );
    }
    if options.selects(Row::Memory) {
        println!("\n{CLIENTS} clients at once; peak resident memory since the server started   (target: 500 MB)");
        for server in &servers {
            servers::wait_until_idle(&servers).await?;
            let before = server.peak_megabytes()?;
            workloads.all_at_once(server).await.context(server.name())?;
            let after = server.peak_megabytes()?;
            println!("  {:<8} {after:>9.0} MB ({before:.0} MB before them)", server.name());
        }
    }
    if options.selects(Row::Metadata) {
        let [_, tessera] = servers;
        let restarted = [tessera.restart().await?];
        servers::wait_until_idle(&restarted).await?;
        let timing = workloads.pass(&restarted[0], Work::Metadata, 0).await?;
        println!("\nseries metadata after a restart, one pass\n  Tessera  {:>9.2} ms", timing.milliseconds);
    }
    Ok(())
}

async fn query_large_catalogue(options: &Options, root: &Path, workloads: &mut Workloads) -> anyhow::Result<()> {
    let studies = options.large_studies;
    let servers =
        [Server::tessera(&root.join("large"), workloads.destination.address, Some(studies), Storage::Recent).await?];
    workloads.catalogue_studies = studies;
    println!("\n{studies} studies without objects, written by `tessera bench fill`; {QUERIES} queries a pass");
    for (_, work, title) in COMPARISONS.into_iter().filter(|(row, ..)| *row == Row::Query) {
        print(title, &servers, &measure(&servers, root, workloads, work, options.rounds).await?);
    }
    println!("\npeak resident memory with {studies} studies: {:.0} MB", servers[0].peak_megabytes()?);
    Ok(())
}

/// The servers take turns to begin a round, and the floor ends it. No pass begins while a server is busy.
async fn measure(
    servers: &[Server],
    root: &Path,
    workloads: &mut Workloads,
    work: Work,
    rounds: u32,
) -> anyhow::Result<Measured> {
    let (mut passes, mut floor_milliseconds) = (vec![Vec::new(); servers.len()], Vec::new());
    for round in 0..=rounds {
        for turn in 0..servers.len() {
            let index = (turn + round as usize) % servers.len();
            servers::wait_until_idle(servers).await?;
            let pass = workloads.pass(&servers[index], work, round).await;
            passes[index].push(pass.context(servers[index].name())?);
        }
        if round > 0 {
            servers::wait_until_idle(servers).await?;
            let ((floor, requests), root) = (workloads.floor(work), root.to_owned());
            let time = spawn_blocking(move || floor.measure(&root)).await??;
            floor_milliseconds.push(time.as_secs_f64() * 1e3 / requests as f64);
        }
    }
    Ok(Measured { passes, floor: workloads.floor(work).0, floor_milliseconds })
}

fn print(title: &str, servers: &[Server], measured: &Measured) {
    println!("\n{title}   (load {})", machine::load());
    for (server, passes) in servers.iter().zip(&measured.passes) {
        let spread = |figure: fn(&Timing) -> f64| Spread::of(&passes[1..].iter().map(figure).collect::<Vec<_>>());
        println!(
            "  {:<8} {:>9.2} ms   first pass {:.2} ms   client busy {:.0} %",
            server.name(),
            spread(|pass| pass.milliseconds),
            passes[0].milliseconds,
            spread(|pass| pass.client_share).median * 100.0
        );
    }
    println!("  floor    {:>9.2} ms   {}", Spread::of(&measured.floor_milliseconds), measured.floor);
}

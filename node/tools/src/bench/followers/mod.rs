//! `tessera bench followers`: what following costs the core, and how soon the slowest follower has what was certified.
//!
//! Three core hospitals and ten others run as they are delivered, each a process of its own. The other followers live in a few
//! processes of their own ([`light`]). All are in the founding with their own keys and addresses, and find one another as they
//! would in service. One more hospital, which is not connected, has a study registered at an even pace. What the core sends is
//! read from the system's own counts of its connections ([`sockets`]), so that nothing of ours is believed about it; Raft, and all
//! else between core hospitals, is left out.
//!
//! The same is done with more and more followers, so that what grows is seen side by side.

pub mod light;
mod sockets;

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use tessera_api::{self as api, client};
use tessera_base::connections::allow_open_files;
use tessera_base::home::Home;
use tessera_base::time::monotonic;
use tessera_consensus::kernel::Outcome;
use tessera_consensus::keys::SigningKey;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::MissedTickBehavior;

use self::sockets::Sent;
use super::ledger::{Line, Origin};
use super::{machine, scratch};
use crate::demo::federation::{Federation, Member, Planned, free_ports};

/// The core, and those that follow it in processes of their own.
const PLAN: [Planned; 13] = [
    ("core-a", "Core A", "CORE-A", "core"),
    ("core-b", "Core B", "CORE-B", "core"),
    ("core-c", "Core C", "CORE-C", "core"),
    ("hospital-1", "Hospital 1", "HOSPITAL-1", "member"),
    ("hospital-2", "Hospital 2", "HOSPITAL-2", "member"),
    ("hospital-3", "Hospital 3", "HOSPITAL-3", "member"),
    ("hospital-4", "Hospital 4", "HOSPITAL-4", "member"),
    ("hospital-5", "Hospital 5", "HOSPITAL-5", "member"),
    ("hospital-6", "Hospital 6", "HOSPITAL-6", "member"),
    ("hospital-7", "Hospital 7", "HOSPITAL-7", "member"),
    ("hospital-8", "Hospital 8", "HOSPITAL-8", "member"),
    ("hospital-9", "Hospital 9", "HOSPITAL-9", "member"),
    ("regulator", "Regulator", "REGULATOR", "observer"),
];
const CORE: usize = 3;
const REAL: usize = PLAN.len() - CORE;
/// Followers that share a process: each has some ten connections, and a process may open few thousand files.
const LIGHT_A_PROCESS: usize = 250;
/// So long after the last follower came the mesh has found its shape.
const SETTLING: Duration = Duration::from_secs(20);
/// How long an entry, or the start of all, may take before the benchmark is given up.
const ARRIVES_WITHIN: Duration = Duration::from_secs(300);
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How long it is measured what the core sends while nothing is written.
const IDLE: Duration = Duration::from_secs(60);

/// When somebody had how many certified entries ([`monotonic`], milliseconds). Clones are the same.
#[derive(Clone, Default)]
struct Diary(Arc<Mutex<Vec<(u64, u64)>>>);

impl Diary {
    fn note(&self, size: u64, at_ms: u64) {
        locked(&self.0).push((size, at_ms));
    }

    fn reached(&self, size: u64) -> Option<u64> {
        locked(&self.0).iter().find(|(reached, _)| *reached >= size).map(|(_, at_ms)| *at_ms)
    }

    /// Of a running node, as soon as that knows.
    fn of_node(dir: &Path) -> Self {
        let (diary, socket) = (Self::default(), Home::new(dir).socket());
        let writing = diary.clone();
        tokio::spawn(async move {
            let mut known = 0_u64;
            while let Ok(size) = client::call(&socket, api::ledger::await_certified(known), |_| {}).await {
                if size > known {
                    writing.note(size, monotonic().0);
                    known = size;
                }
            }
        });
        diary
    }
}

/// Followers that share a process.
struct Lights {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Lights {
    /// Starts them; they listen when this returns.
    async fn start(root: &Path, keys: &Path) -> anyhow::Result<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["bench", "light-followers", "--genesis"]).arg(root.join("genesis")).arg("--keys").arg(keys);
        command.arg("--until-parent-ends").arg(std::process::id().to_string());
        let log = keys.with_extension("log");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(std::fs::File::create(&log)?).kill_on_drop(true);
        let mut process = command.spawn().context("cannot start the light followers")?;
        let mut lines = BufReader::new(process.stdout.take().context("the light followers have no stdout")?).lines();
        let said = lines.next_line().await?;
        let why = || std::fs::read_to_string(log).unwrap_or_default();
        ensure!(said.as_deref() == Some(light::LISTENING), "light followers did not start: {}", why());
        Ok(Self { process, lines })
    }

    /// Lets them look for the others.
    async fn begin(&mut self) -> anyhow::Result<()> {
        Ok(self.process.stdin.take().context("the light followers have no stdin")?.write_all(b"\n").await?)
    }

    /// Writes down when all of them had what.
    fn diary(self) -> (Child, Diary) {
        let (diary, mut lines) = (Diary::default(), self.lines);
        let writing = diary.clone();
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                if let Some((Ok(size), Ok(at_ms))) =
                    line.split_once(' ').map(|(size, at_ms)| (size.parse(), at_ms.parse()))
                {
                    writing.note(size, at_ms);
                }
            }
        });
        (self.process, diary)
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Trial {
    federation: Federation,
    writer: Origin,
    line: Line,
    core: Vec<Diary>,
    real: Vec<Diary>,
    lights: Vec<Diary>,
    /// Ended when dropped.
    _processes: Vec<Child>,
    written: u64,
}

impl Trial {
    async fn start(root: &Path, followers: usize) -> anyhow::Result<Self> {
        let writer = Origin::new(0);
        let mut tickets = vec![writer.ticket(root, 0)?];
        let lights = followers - REAL;
        let mut keys: Vec<PathBuf> = Vec::new();
        // Each reserved port is an open file.
        allow_open_files();
        for (number, address) in (1..).zip(free_ports(lights)?) {
            let transport = SigningKey::from_seed(rand::random());
            let light = Origin::of(number, &transport, vec![format!("/ip4/127.0.0.1/tcp/{}", address.port())]);
            tickets.push(light.ticket(root, number)?);
            if (number - 1) % LIGHT_A_PROCESS == 0 {
                keys.push(root.join(format!("light-{}.keys", keys.len())));
            }
            light::add_key(&keys[keys.len() - 1], &transport)?;
        }
        let mut federation = Federation::plan_of(root, None, &PLAN)?;
        federation.prepare(root, &tickets).await?;
        let mut lights = Vec::new();
        for keys in &keys {
            lights.push(Lights::start(root, keys).await?);
        }
        for lights in &mut lights {
            lights.begin().await?;
        }
        let (processes, lights) = lights.into_iter().map(Lights::diary).unzip();
        federation.start_all().await?;
        let diary = |member: &Member| Diary::of_node(&member.dir);
        let (core, real) = federation.members.split_at(CORE);
        let (core, real) = (core.iter().map(diary).collect(), real.iter().map(diary).collect());
        let line = Line::new(&federation)?;
        let mut trial = Self { federation, writer, line, core, real, lights, _processes: processes, written: 0 };
        let first = trial.write().await?;
        trial.wait(first).await?;
        tokio::time::sleep(SETTLING).await;
        Ok(trial)
    }

    /// Has a study registered; how many entries the ledger has with it.
    async fn write(&mut self) -> anyhow::Result<u64> {
        let record = [self.writer.registration(self.line.federation, 0, self.written)];
        for core in (0..CORE).cycle().take(CORE * 100) {
            let answer = self.line.submit(core, &record).await.unwrap_or_default();
            if let Some(Ok(receipt)) = answer.first() {
                ensure!(receipt.outcome == Outcome::Applied, "a registration was not applied: {:?}", receipt.outcome);
                self.written += 1;
                return Ok(receipt.index.0 + 1);
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        bail!("no core node accepts a registration")
    }

    fn followers(&self) -> impl Iterator<Item = &Diary> {
        self.real.iter().chain(&self.lights)
    }

    /// Until everybody has so many entries.
    async fn wait(&mut self, size: u64) -> anyhow::Result<()> {
        let begun = Instant::now();
        while self.followers().any(|diary| diary.reached(size).is_none()) {
            self.federation.check_running()?;
            let lacking = self.followers().filter(|diary| diary.reached(size).is_none()).count();
            ensure!(
                begun.elapsed() < ARRIVES_WITHIN,
                "timed out: {lacking} follower processes lack entry {}",
                size - 1
            );
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    fn sent(&self) -> anyhow::Result<Sent> {
        Sent::by(self.federation.members[..CORE].iter().map(|member| member.peer.port()).collect())
    }
}

/// Half, 99 of 100, and all, in milliseconds.
struct Delays(Vec<u64>);

impl Delays {
    /// From when the core had an entry certified until the last of these had it.
    fn of<'a>(sizes: &[u64], core: &[Diary], followers: impl Iterator<Item = &'a Diary> + Clone) -> Option<Self> {
        let delay = |size: &u64| {
            let certified = core.iter().filter_map(|diary| diary.reached(*size)).min()?;
            Some(followers.clone().filter_map(|diary| diary.reached(*size)).max()?.saturating_sub(certified))
        };
        let mut delays: Vec<u64> = sizes.iter().map(delay).collect::<Option<_>>()?;
        delays.sort_unstable();
        Some(Self(delays))
    }
}

impl std::fmt::Display for Delays {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let within = |share: usize| self.0[(self.0.len() * share).div_ceil(100) - 1];
        write!(formatter, "p50 {} ms, p99 {} ms, max {} ms", within(50), within(99), within(100))
    }
}

pub async fn run(followers: &[usize], entries: u32, every_ms: u32) -> anyhow::Result<()> {
    ensure!(entries > 0 && every_ms > 0, "--entries and --every-ms must be at least 1");
    for count in followers {
        ensure!(
            (REAL..=4_000).contains(count),
            "--followers must be between {REAL} and 4000; {REAL} of them run as separate processes"
        );
    }
    println!("{entries} entries, one every {every_ms} ms; {CORE} core nodes, {REAL} followers as separate processes");
    for count in followers {
        let root = scratch()?;
        let mut trial = Trial::start(root.path(), *count).await?;
        println!("\n{count} followers (load {})", machine::load());
        measure(&mut trial, entries, Duration::from_millis(every_ms.into())).await?;
        trial.federation.stop().await;
    }
    Ok(())
}

async fn measure(trial: &mut Trial, entries: u32, every: Duration) -> anyhow::Result<()> {
    let (mut sent, begun) = (trial.sent()?, Instant::now());
    while begun.elapsed() < IDLE {
        tokio::time::sleep(LOOK_EVERY).await;
        sent.look()?;
    }
    println!(
        "  idle        the core sends followers {:.0} bytes/s over {} connections",
        sent.so_far() as f64 / begun.elapsed().as_secs_f64(),
        sent.connections()
    );
    let mut pace = tokio::time::interval(every);
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut sent, mut sizes) = (trial.sent()?, Vec::new());
    for _ in 0..entries {
        pace.tick().await;
        sizes.push(trial.write().await?);
        sent.look()?;
    }
    pace.tick().await;
    sent.look()?;
    trial.wait(sizes[sizes.len() - 1]).await?;
    println!("  under load  the core sends followers {:.0} bytes per entry", sent.so_far() as f64 / f64::from(entries));
    for (who, delays) in [
        ("processes", Delays::of(&sizes, &trial.core, trial.real.iter())),
        ("light", Delays::of(&sizes, &trial.core, trial.lights.iter())),
    ] {
        if let Some(delays) = delays {
            println!("  {who:<11} delay to the slowest follower: {delays}");
        }
    }
    println!("  load        {} (afterwards)", machine::load());
    Ok(())
}

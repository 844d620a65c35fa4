//! Starts Tessera and Orthanc with comparable settings, and tells when they are idle. They are killed when dropped.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde_json::json;
use tessera_api::users::NewApiToken;
use tessera_api::{self as api, client};
use tokio::process::{Child, Command};

use super::Storage;
use super::dimse::{CLIENT_TITLE, PDU_BYTES};
use super::web::Client;
use crate::bench::alone::{Alone, peak_megabytes, tessera};
use crate::demo::federation::free_ports;

pub const DOCTOR: &str = "doctor";
const START_TIMEOUT: Duration = Duration::from_secs(120);
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);
/// A server is idle if it uses at most one tick of processor time, a hundredth of a second, in this interval.
const IDLE_INTERVAL: Duration = Duration::from_millis(100);
/// With the default of 30 s, Tessera would check and register a study during some later pass. Orthanc
/// prepares a series' metadata after such a period too.
const QUIET_PERIOD_MS: i64 = 1_000;

pub struct Server {
    pub dicom: SocketAddr,
    http: SocketAddr,
    token: Option<String>,
    images: PathBuf,
    process: Process,
}

enum Process {
    Tessera(Alone),
    Orthanc(Child),
}

impl Server {
    /// A node with accounts. Its catalogue is empty, or filled with `studies`.
    pub async fn tessera(
        root: &Path,
        destination: SocketAddr,
        studies: Option<u32>,
        storage: Storage,
    ) -> anyhow::Result<Self> {
        fs::create_dir(root)?;
        let prepare = async |dir: &Path| {
            set_quiet_period(&dir.join("tessera.toml"), QUIET_PERIOD_MS)?;
            if storage == Storage::Compressed {
                set(&dir.join("tessera.toml"), "compression", "mode", "on-arrival".into())?;
            }
            let Some(studies) = studies else { return Ok(()) };
            tessera(root, &format!("bench fill --dir node --studies {studies}")).await
        };
        let node = Alone::start_prepared(root, prepare).await?;
        let device = format!("{CLIENT_TITLE} --address {destination} --allow store,find,move");
        tessera(root, &format!("ae add {device} --dir node")).await?;
        let token = Some(enable_accounts(&root.join("node")).await?);
        let images = node.dir.join("archive/pixels");
        Ok(Self { dicom: node.dicom, http: node.http, token, images, process: Process::Tessera(node) })
    }

    pub async fn orthanc(
        root: &Path,
        installation: &Path,
        title: &str,
        (peer, destination): (&str, SocketAddr),
        storage: Storage,
    ) -> anyhow::Result<Self> {
        fs::create_dir(root)?;
        let (ports, program) = (free_ports(2)?, installation.join("Orthanc"));
        let images = root.join("images");
        let settings = json!({
            "StorageDirectory": images, "IndexDirectory": root, "SyncStorageArea": true, "SaveJobs": false,
            "StorageCompression": storage == Storage::Compressed, "StableAge": QUIET_PERIOD_MS / 1_000,
            "Plugins": [std::path::absolute(installation.join("libOrthancDicomWeb.so"))?], "DefaultEncoding": "Utf8",
            "DicomAet": title, "DicomPort": ports[0].port(), "DicomThreadsCount": 16,
            "DicomModalities": {"bench": [peer, destination.ip(), destination.port()]},
            "MaximumPduLength": PDU_BYTES,
            "HttpPort": ports[1].port(), "KeepAlive": true, "TcpNoDelay": true, "HttpCompressionEnabled": false,
        });
        let (settings_file, log_file) = (root.join("orthanc.json"), root.join("orthanc.log"));
        fs::write(&settings_file, settings.to_string())?;
        let (mut command, log) = (Command::new(&program), File::create(&log_file)?);
        command.arg(settings_file).env("TCP_NODELAY", "1").stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let missing = || format!("cannot start {}; `make bench-gateway` installs Orthanc", program.display());
        let mut process = command.kill_on_drop(true).spawn().with_context(missing)?;
        let begun = Instant::now();
        while !fs::read_to_string(&log_file)?.contains("Orthanc has started") {
            if process.try_wait()?.is_some() || begun.elapsed() > START_TIMEOUT {
                bail!("Orthanc did not start; its log:\n{}", fs::read_to_string(&log_file)?);
            }
            tokio::time::sleep(IDLE_INTERVAL).await;
        }
        Ok(Self { dicom: ports[0], http: ports[1], token: None, images, process: Process::Orthanc(process) })
    }

    /// Empties Tessera's caches.
    pub async fn restart(self) -> anyhow::Result<Self> {
        let Process::Tessera(node) = self.process else { bail!("only Tessera is restarted") };
        Ok(Self { process: Process::Tessera(node.restart(async { Ok(()) }).await?.0), ..self })
    }

    /// The disk space of the files that hold images.
    pub fn stored_bytes(&self) -> anyhow::Result<usize> {
        Ok(allocated_bytes(&self.images)? as usize)
    }

    pub fn client(&self, bytes: usize) -> Client {
        Client::new(self.http, self.token.clone(), bytes)
    }

    pub fn name(&self) -> &'static str {
        match self.process {
            Process::Tessera(_) => "Tessera",
            Process::Orthanc(_) => "Orthanc",
        }
    }

    pub async fn orthanc_version(&self) -> anyhow::Result<String> {
        let mut client = self.client(0);
        let (system, plugin) = (client.get_json("/system").await?, client.get_json("/plugins/dicom-web").await?);
        let [system, plugin] = [&system, &plugin].map(|about| about["Version"].as_str().unwrap_or("unknown"));
        Ok(format!("Orthanc {system} with SQLite, DICOMweb plugin {plugin}"))
    }

    fn process_id(&self) -> anyhow::Result<u32> {
        let id = match &self.process {
            Process::Tessera(node) => node.process_id(),
            Process::Orthanc(process) => process.id(),
        };
        id.with_context(|| format!("{} has exited", self.name()))
    }

    pub fn peak_megabytes(&self) -> anyhow::Result<f64> {
        peak_megabytes(self.process_id()?).with_context(|| format!("{} has exited", self.name()))
    }

    /// Processor time in user mode and in the kernel (proc_pid_stat(5)).
    fn ticks(&self) -> anyhow::Result<u64> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.process_id()?))?;
        let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
        Ok(fields.skip(11).take(2).map(str::parse::<u64>).sum::<Result<_, _>>()?)
    }

    async fn has_pending_studies(&self) -> anyhow::Result<bool> {
        let Process::Tessera(node) = &self.process else {
            let last = self.client(0).get_json("/changes?last").await?;
            return Ok(last["Changes"][0]["ChangeType"].as_str().is_some_and(|it| it.starts_with("New")));
        };
        let status = node.status().await?;
        Ok(status.receiving + status.outbox_pending > 0)
    }
}

fn allocated_bytes(path: &Path) -> std::io::Result<u64> {
    if path.is_dir() {
        return fs::read_dir(path)?.map(|entry| allocated_bytes(&entry?.path())).sum();
    }
    Ok(fs::metadata(path)?.blocks() * 512)
}

/// Adds a doctor's account to a running node, which then requires credentials. Returns a program's token.
pub async fn enable_accounts(dir: &Path) -> anyhow::Result<String> {
    tessera(dir, &format!("user add {DOCTOR} --role physician --dir .")).await?;
    let new = NewApiToken { name: "bench".into(), site: None, roles: vec!["service".into()], days: 2, launch: false };
    client::call(&dir.join("node.sock"), api::users::create_token(new), |_| {}).await?.secret.context("no token")
}

pub fn set_quiet_period(file: &Path, milliseconds: i64) -> anyhow::Result<()> {
    set(file, "archive", "quiet_period_ms", milliseconds.into())
}

fn set(file: &Path, section: &str, key: &str, value: toml::Value) -> anyhow::Result<()> {
    let mut config: toml::Table = fs::read_to_string(file)?.parse()?;
    let table = config.entry(section).or_insert_with(|| toml::Table::new().into());
    table.as_table_mut().with_context(|| format!("[{section}] is not a table"))?.insert(key.into(), value);
    Ok(fs::write(file, config.to_string())?)
}

/// Waits until no server has background work that would slow another's pass.
pub async fn wait_until_idle(servers: &[Server]) -> anyhow::Result<()> {
    let ticks = || servers.iter().map(Server::ticks).sum::<anyhow::Result<u64>>();
    let begun = Instant::now();
    loop {
        let mut is_pending = false;
        for server in servers {
            is_pending |= server.has_pending_studies().await?;
        }
        let before = ticks()?;
        tokio::time::sleep(IDLE_INTERVAL).await;
        if !is_pending && ticks()? - before <= 1 {
            return Ok(());
        }
        ensure!(begun.elapsed() < IDLE_TIMEOUT, "a server is still busy after {} s", IDLE_TIMEOUT.as_secs());
    }
}

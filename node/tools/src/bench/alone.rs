//! A node alone, as a single hospital starts it: `tessera init`, then `tessera node`, on free ports of loopback.
//! It is killed when dropped.
//! Not for federations: those are the demo's.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde::de::DeserializeOwned;
use tessera_api::status::StatusDone;
use tessera_api::{self as api, client};
use tessera_base::ending::node_until_we_end;
use tokio::process::{Child, Command};

use crate::demo::federation::free_ports;

/// How long a node may take to start.
const START_SECONDS_MAX: u64 = 60;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// Runs one command of this program in `directory` to its end. Words are parted by single spaces.
pub async fn tessera(directory: &Path, command: &str) -> anyhow::Result<()> {
    let mut program = Command::new(std::env::current_exe()?);
    let output = program.args(command.split(' ')).current_dir(directory).stdin(Stdio::null()).output().await?;
    ensure!(output.status.success(), "tessera {command}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}

/// Like [`tessera`], with `--json`. Returns the command's result and its peak memory.
pub async fn measured<T: DeserializeOwned>(directory: &Path, words: &str) -> anyhow::Result<(T, f64)> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(words.split(' ')).arg("--json").current_dir(directory).kill_on_drop(true);
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let id = child.id();
    let mut ended = std::pin::pin!(child.wait_with_output());
    let mut peak = 0.0;
    let output = loop {
        peak = id.and_then(peak_megabytes).unwrap_or(peak);
        if let Ok(output) = tokio::time::timeout(SAMPLE_INTERVAL, &mut ended).await {
            break output?;
        }
    };
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "tessera {words} failed: {}", errors.lines().last().unwrap_or_default());
    Ok((serde_json::from_slice(&output.stdout)?, peak))
}

/// The most resident memory that a running process has had.
pub fn peak_megabytes(process: u32) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let kibibytes = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?.trim().strip_suffix(" kB")?;
    Some(kibibytes.parse::<f64>().ok()? * 1024.0 / 1e6)
}

async fn create(root: &Path, dicom: SocketAddr, http: SocketAddr) -> anyhow::Result<PathBuf> {
    let init = "init --dir node --site bench --legal-name Bench --accept-unknown-senders";
    tessera(root, &format!("{init} --dicom {dicom} --http {http}")).await?;
    Ok(root.join("node"))
}

pub struct Alone {
    pub dicom: SocketAddr,
    pub http: SocketAddr,
    pub dir: PathBuf,
    process: Child,
}

impl Alone {
    /// Creates a node below `root`, starts it and waits until it answers.
    pub async fn start(root: &Path) -> anyhow::Result<Self> {
        Self::start_prepared(root, async |_| Ok(())).await
    }

    /// As [`Self::start`], but `prepare` gets the node's directory before the node runs.
    pub async fn start_prepared(
        root: &Path,
        prepare: impl AsyncFnOnce(&Path) -> anyhow::Result<()>,
    ) -> anyhow::Result<Self> {
        let ports = free_ports(2)?;
        let dir = create(root, ports[0], ports[1]).await?;
        prepare(&dir).await?;
        Self::spawn(dir, [ports[0], ports[1]]).await
    }

    /// Kills the node, awaits `meanwhile`, and starts the node again. Also returns when that start began.
    pub async fn restart(
        mut self,
        meanwhile: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<(Self, Instant)> {
        self.process.kill().await?;
        meanwhile.await?;
        let begun = Instant::now();
        Ok((Self::spawn(self.dir, [self.dicom, self.http]).await?, begun))
    }

    async fn spawn(dir: PathBuf, ports: [SocketAddr; 2]) -> anyhow::Result<Self> {
        let mut alone = Self::launch(dir, ports)?;
        alone.wait(Duration::from_secs(START_SECONDS_MAX)).await?;
        Ok(alone)
    }

    /// Does not wait for an answer, which a standby gives only once it is promoted.
    pub fn launch(dir: PathBuf, ports: [SocketAddr; 2]) -> anyhow::Result<Self> {
        let log = File::create(dir.with_extension("log"))?;
        let mut node = node_until_we_end(&std::env::current_exe()?, &dir);
        let process = node.stdout(log.try_clone()?).stderr(log).spawn().context("cannot start a node")?;
        Ok(Self { dicom: ports[0], http: ports[1], dir, process })
    }

    /// Waits for the first answer.
    pub async fn wait(&mut self, limit: Duration) -> anyhow::Result<()> {
        let begun = Instant::now();
        while self.status().await.is_err() {
            let ended = self.process.try_wait()?.is_some();
            if ended || begun.elapsed() > limit {
                bail!("the node did not start; its log:\n{}", std::fs::read_to_string(self.dir.with_extension("log"))?);
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }

    pub async fn status(&self) -> anyhow::Result<StatusDone> {
        client::call(&self.dir.join("node.sock"), api::status::status(), |_| {}).await
    }

    pub fn process_id(&self) -> Option<u32> {
        self.process.id()
    }

    pub async fn stop(mut self) -> anyhow::Result<()> {
        Ok(self.process.kill().await?)
    }
}

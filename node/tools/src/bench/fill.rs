//! `tessera bench fill`: writes generated studies without images into an empty catalogue, to measure searches.

use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;

use anyhow::ensure;
use rustix::process::{Pid, Signal, kill_process};
use tessera_api::{self as api, client};
use tessera_archive::query::StudyIndex;
use tessera_base::config::Config;
use tessera_base::ending::node_until_we_end;
use tessera_base::home::Home;
use tessera_base::say::say;
use tessera_member::databases::open_archive;

use super::aged::catalogue::write_studies;

const START_POLL: std::time::Duration = std::time::Duration::from_millis(50);

pub async fn run(directory: &Path, studies: u32) -> anyhow::Result<()> {
    let home = Home::new(directory);
    if home.evidence_of_earlier_start().is_none() {
        start_once(directory, &home).await?;
    }
    let (config, secrets) = (Config::read(&home.config())?, home.load_secrets()?);
    let (_, engine) = StudyIndex::attach(Arc::new(open_archive(&home, &secrets.site)?))?;
    write_studies(&*engine, config.default_site(), studies)?;
    say!("Wrote {studies} generated studies without images.");
    Ok(())
}

/// A node's first start registers and assesses all studies that it finds, so that start must come first.
async fn start_once(directory: &Path, home: &Home) -> anyhow::Result<()> {
    let mut command = node_until_we_end(&std::env::current_exe()?, directory);
    let mut node = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    while client::call(&home.socket(), api::status::status(), |_| {}).await.is_err() {
        ensure!(node.try_wait()?.is_none(), "the node does not start; `tessera node` says why");
        tokio::time::sleep(START_POLL).await;
    }
    if let Some(process) = node.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)) {
        kill_process(process, Signal::TERM)?;
    }
    node.wait().await?;
    Ok(())
}

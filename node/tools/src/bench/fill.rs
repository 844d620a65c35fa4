//! `tessera bench fill`: writes generated studies without images into an empty catalogue, to measure searches.

use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;

use anyhow::ensure;
use rustix::process::{Pid, Signal, kill_process};
use tessera_api::{self as api, client};
use tessera_archive::query::StudyIndex;
use tessera_base::config::{Config, SiteConfig};
use tessera_base::ending::node_until_we_end;
use tessera_base::home::Home;
use tessera_base::say::say;
use tessera_member::databases::open_archive;
use tessera_site::catalogue::{self, CATALOGUE, Description, Phase, StudyRecord, Totals, key, patient_of};
use tessera_storage::engine::{Batch, Engine, wait_durable};
use time::Duration;
use time::macros::date;

const START_POLL: std::time::Duration = std::time::Duration::from_millis(50);
const STUDIES_PER_DAY: u32 = 100;
const DAYS_MAX: u32 = 15 * 365;
const STUDIES_PER_BATCH: u32 = 4096;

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

/// Each patient gets two studies. The engine must maintain the search index.
pub(super) fn write_studies(engine: &dyn Engine, site: &SiteConfig, studies: u32) -> anyhow::Result<()> {
    ensure!(
        catalogue::totals(engine)? == Totals::default(),
        "cannot fill the catalogue: it is not empty, and generated studies cannot be removed; use a new node"
    );
    let per_day = STUDIES_PER_DAY.max(studies / DAYS_MAX);
    for first in (0..studies).step_by(STUDIES_PER_BATCH as usize) {
        let (end, mut batch) = (studies.min(first + STUDIES_PER_BATCH), Batch::new());
        (first..end).for_each(|number| put(&mut batch, &study(number, number / per_day, site)));
        catalogue::put_totals(&mut batch, &Totals { studies: end.into(), ..Totals::default() });
        wait_durable(engine, engine.submit(batch)?)?;
    }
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

/// Unlike an arrival, this queues the study for neither registration nor assessment.
fn put(batch: &mut Batch, study: &StudyRecord) {
    let (uid, patient) = (study.description.study.as_bytes(), &study.patient);
    catalogue::store(batch, key(b's', &[uid]), study);
    batch.put(CATALOGUE, key(b'd', &[study.description.study_date.as_bytes(), uid]), []);
    batch.put(CATALOGUE, key(b'p', &[patient.issuer.as_bytes(), patient.patient_id.as_bytes(), uid]), []);
}

pub(super) fn study_uid(number: u32) -> String {
    format!("2.25.36{number:030}")
}

pub(super) fn patient_id(patient: u32) -> String {
    format!("F{patient:08}")
}

fn study(number: u32, day: u32, site: &SiteConfig) -> StudyRecord {
    let (patient, uid) = (number / 2, study_uid(number));
    let date = date!(2015 - 01 - 01).saturating_add(Duration::days(day.into()));
    let modality = ["CT", "MR", "DX", "US"][number as usize % 4];
    let description = Description {
        series: format!("{uid}.1"),
        sop_instance: format!("{uid}.1.1"),
        study: uid,
        issuer: site.issuer.clone(),
        patient_id: patient_id(patient),
        patient_name: format!("Fill{patient}^Test=测^试{patient}"),
        study_date: date.to_string().replace('-', ""),
        study_time: "120000".into(),
        study_description: format!("测试检查 {modality}"),
        accession: format!("FILL{number:08}"),
        modality: modality.into(),
        ..Description::default()
    };
    StudyRecord {
        patient: patient_of(&description),
        description,
        site: site.id.to_string(),
        modalities: [modality.to_owned()].into(),
        body_parts: Default::default(),
        series: 0,
        objects: 0,
        bytes: 0,
        first_received_ms: 0,
        last_received_ms: 0,
        phase: Phase::Complete { revision: 1 },
        fetched_from: None,
    }
}

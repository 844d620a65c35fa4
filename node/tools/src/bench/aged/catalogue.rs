//! Writes studies without images straight into the catalogue, and names every generated study and patient.

use anyhow::ensure;
use tessera_base::config::SiteConfig;
use tessera_clinical::Day;
use tessera_site::Site;
use tessera_site::catalogue::{self, CATALOGUE, Description, Phase, StudyRecord, Totals, key, patient_of};
use tessera_storage::engine::{Batch, Engine, wait_durable};

use super::plan;

/// Noon of 1 January 2015.
const FIRST_DAY_MS: u64 = 1_420_113_600_000;
const STUDIES_PER_DAY: u32 = 100;
const DAYS_MAX: u32 = 15 * 365;
const STUDIES_PER_BATCH: u32 = 4096;
const ADVICE: &str = "右肺结节，建议6个月后复查胸部CT平扫。";

pub fn study_uid(number: u32) -> String {
    format!("2.25.36{number:030}")
}

pub fn patient_id(patient: u32) -> String {
    format!("F{patient:08}")
}

/// The engine must maintain the search index.
pub fn write_studies(engine: &dyn Engine, site: &SiteConfig, studies: u32) -> anyhow::Result<()> {
    ensure!(
        catalogue::totals(engine)? == Totals::default(),
        "cannot fill the catalogue: it is not empty, and generated studies cannot be removed; use a new node"
    );
    let per_day = STUDIES_PER_DAY.max(studies / DAYS_MAX);
    for first in (0..studies).step_by(STUDIES_PER_BATCH as usize) {
        let end = studies.min(first + STUDIES_PER_BATCH);
        let mut batch = Batch::new();
        for number in first..end {
            let day = Day::at(FIRST_DAY_MS, 0).plus((number / per_day).cast_signed());
            let modality = ["CT", "MR", "DX", "US"][number as usize % 4];
            put(&mut batch, &without_images(description(number, day, modality, site), site));
        }
        catalogue::put_totals(&mut batch, &Totals { studies: end.into(), ..Totals::default() });
        wait_durable(engine, engine.submit(batch)?)?;
    }
    Ok(())
}

/// Adds a CT of the last year whose report advises another after six months. About half of these are overdue.
pub fn add_follow_up(site: &Site, local: &SiteConfig, number: u32) -> anyhow::Result<()> {
    // The stride spreads even a few of them over the year.
    let days_ago = plan::patient_of(number) % 365 * 37 % 365;
    let day = site.quality.standards.today()?.plus(-days_ago.cast_signed());
    let study = without_images(description(number, day, "CT", local), local);
    let mut totals = catalogue::totals(site.base.catalogue.view())?;
    totals.studies += 1;
    let mut batch = Batch::new();
    put(&mut batch, &study);
    catalogue::put_totals(&mut batch, &totals);
    _ = site.base.catalogue.submit(batch)?;
    Ok(site.exchange.follow_ups.track(&study, &[Some(ADVICE.to_owned())])?)
}

/// Unlike an arrival, this queues the study for neither registration nor assessment.
fn put(batch: &mut Batch, study: &StudyRecord) {
    let uid = study.description.study.as_bytes();
    let patient = &study.patient;
    catalogue::store(batch, key(b's', &[uid]), study);
    batch.put(CATALOGUE, key(b'd', &[study.description.study_date.as_bytes(), uid]), []);
    batch.put(CATALOGUE, key(b'p', &[patient.issuer.as_bytes(), patient.patient_id.as_bytes(), uid]), []);
}

pub(super) fn description(number: u32, day: Day, modality: &str, site: &SiteConfig) -> Description {
    let patient = plan::patient_of(number);
    let uid = study_uid(number);
    Description {
        series: format!("{uid}.1"),
        sop_instance: format!("{uid}.1.1"),
        study: uid,
        issuer: site.issuer.clone(),
        patient_id: patient_id(patient),
        patient_name: format!("Fill{patient}^Test=测^试{patient}"),
        study_date: day.compact(),
        study_time: "120000".into(),
        study_description: format!("测试检查 {modality}"),
        accession: format!("FILL{number:08}"),
        modality: modality.into(),
        ..Description::default()
    }
}

fn without_images(description: Description, site: &SiteConfig) -> StudyRecord {
    StudyRecord {
        patient: patient_of(&description),
        modalities: [description.modality.clone()].into(),
        description,
        site: site.id.to_string(),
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

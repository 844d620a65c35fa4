//! Algorithms and their results.

use tessera_api::Result;
use tessera_api::algorithms::{
    AlgorithmApi, AlgorithmDecision, AlgorithmJob, AlgorithmJobState, AlgorithmMode, AlgorithmResult,
    AlgorithmSettings, AlgorithmTask, AlgorithmVersion,
};
use tessera_base::time::rfc3339;
use tessera_consensus::SiteId;
use tessera_site::SiteError;
use tessera_site::catalogue::algorithms::{Algorithm, Figures, Mode, Output, Rule, Task};
use tessera_site::features::algorithms::{AlgorithmError, Decision, Run};
use tessera_site::store::Paging;

use super::Context;
use crate::devices::DeviceError;

const DEADLINE_S: u32 = 600;

impl AlgorithmApi for Context {
    async fn list_algorithms(&self) -> Result<Vec<AlgorithmVersion>> {
        Ok(self.site().algorithms().list(&self.caller)?.into_iter().map(version).collect())
    }

    async fn save_algorithm(&self, body: AlgorithmSettings) -> Result<()> {
        let device = self.node.registry.get(&self.caller, &body.device)?;
        if device.port.is_none() {
            return Err(DeviceError::NoPort(body.device).into());
        }
        let new = algorithm(self.node.archive.devices().site_of(&device, ""), body);
        // With a mistyped name, the real token's uploads would pass for a scanner's.
        let tokens = self.site().users.tokens.list(&self.caller)?;
        let is_known = tokens.iter().any(|it| it.name == new.token && it.site == new.site);
        if !new.token.is_empty() && !is_known {
            return Err(SiteError::from(AlgorithmError::Invalid("token")).into());
        }
        Ok(self.site().algorithms().save(&self.caller, new).await?)
    }

    async fn remove_algorithm(&self, id: String) -> Result<()> {
        Ok(self.site().algorithms().remove(&self.caller, &id).await?)
    }

    async fn algorithm_results(&self, study: Option<String>) -> Result<Vec<AlgorithmJob>> {
        first_jobs(self, Task::Diagnosis, study).await
    }

    async fn decide_algorithm_results(&self, body: AlgorithmDecision) -> Result<()> {
        Ok(self.site().algorithms().decide(&self.caller, Task::Diagnosis, decision(body)).await?)
    }

    async fn algorithm_findings(&self, study: Option<String>) -> Result<Vec<AlgorithmJob>> {
        first_jobs(self, Task::Quality, study).await
    }

    async fn decide_algorithm_findings(&self, body: AlgorithmDecision) -> Result<()> {
        Ok(self.site().algorithms().decide(&self.caller, Task::Quality, decision(body)).await?)
    }
}

fn decision(it: AlgorithmDecision) -> Decision {
    Decision { study: it.study_uid, job: it.job, results: it.results, is_accepted: it.accept }
}

fn algorithm(site: SiteId, it: AlgorithmSettings) -> Algorithm {
    let trimmed = |words: Vec<String>| Vec::from_iter(words.iter().map(|it| it.trim().to_owned()));
    Algorithm {
        site,
        name: it.name.trim().into(),
        version: it.version.trim().into(),
        registration: it.registration,
        task: match it.task {
            AlgorithmTask::Diagnosis => Task::Diagnosis,
            AlgorithmTask::Quality => Task::Quality,
        },
        mode: match it.mode {
            AlgorithmMode::Visible => Mode::Visible,
            AlgorithmMode::Shadow => Mode::Shadow,
            AlgorithmMode::Stopped => Mode::Stopped,
        },
        device: it.device.trim().into(),
        stow_path: it.stow_path.trim().into(),
        token: it.token.trim().into(),
        rule: Rule {
            modality: it.modality.trim().to_uppercase(),
            study_words: trimmed(it.study_words),
            series_words: trimmed(it.series_words),
            images_min: it.images_min.unwrap_or(1),
            thickness_max_um: it.thickness_max_mm.map(|mm| (mm * 1000.0).round() as u32),
        },
        deadline_s: it.deadline_s.unwrap_or(DEADLINE_S),
        alert_codes: trimmed(it.alert_codes),
        sends_to_pacs: it.sends_to_pacs.unwrap_or(true),
        trusted_sources: trimmed(it.trusted_sources),
        result_marks: trimmed(it.result_marks),
    }
}

fn version((it, figures): (Algorithm, Figures)) -> AlgorithmVersion {
    AlgorithmVersion {
        id: it.id(),
        settings: AlgorithmSettings {
            name: it.name,
            version: it.version,
            registration: it.registration,
            task: it.task.into(),
            mode: it.mode.into(),
            device: it.device,
            stow_path: it.stow_path,
            token: it.token,
            modality: it.rule.modality,
            study_words: it.rule.study_words,
            series_words: it.rule.series_words,
            images_min: Some(it.rule.images_min),
            thickness_max_mm: it.rule.thickness_max_um.map(|um| f64::from(um) / 1000.0),
            deadline_s: Some(it.deadline_s),
            alert_codes: it.alert_codes,
            sends_to_pacs: Some(it.sends_to_pacs),
            trusted_sources: it.trusted_sources,
            result_marks: it.result_marks,
        },
        jobs: figures.jobs,
        answered: figures.answered,
        failed: figures.failed,
        last_failure: figures.last_failure.map(Into::into),
        flagged: figures.flagged,
        accepted: figures.accepted,
        rejected: figures.rejected,
        delivery_ms: figures.sending_ms.checked_div(figures.sent),
        delay_ms: figures.answering_ms.checked_div(figures.answered),
    }
}

async fn first_jobs(context: &Context, task: Task, study: Option<String>) -> Result<Vec<AlgorithmJob>> {
    const UNDECIDED_MAX: usize = 100;
    let paging = if study.is_some() { Paging::ALL } else { Paging::new(None, UNDECIDED_MAX) };
    let page = context.site().algorithms().page(&context.caller, task, study, paging).await?;
    let mut jobs = Vec::from_iter(page.items.into_iter().map(job));
    if let Some(last) = jobs.last_mut() {
        last.truncated = page.next.is_some();
    }
    Ok(jobs)
}

pub(super) fn job(Run { job, study, outputs, mismatch }: Run) -> AlgorithmJob {
    AlgorithmJob {
        state: match &job.verdict {
            Some(verdict) if verdict.is_accepted => AlgorithmJobState::Accepted,
            Some(_) => AlgorithmJobState::Rejected,
            None if !outputs.is_empty() => AlgorithmJobState::Undecided,
            None if job.failure.is_some() => AlgorithmJobState::Failed,
            None if job.sent_ms.is_some() => AlgorithmJobState::Running,
            None => AlgorithmJobState::Queued,
        },
        uncertain: job.is_uncertain(),
        stated_patient: mismatch.map(|it| format!("{} {}", it.patient_name, it.patient_id)),
        study_uid: job.study,
        job: job.number,
        patient_id: study.description.patient_id,
        patient_name: study.description.patient_name,
        description: study.description.study_description,
        algorithm: job.label,
        created: rfc3339(job.created_ms),
        failure: job.failure.map(Into::into),
        flagged: job.is_flagged,
        decided_by: job.verdict.map(|it| it.by).filter(|it| !it.is_empty()),
        results: outputs.into_iter().map(result).collect(),
        truncated: false,
    }
}

fn result(Output { object, content, .. }: Output) -> AlgorithmResult {
    let (it, content) = (object.description, content.unwrap_or_default());
    AlgorithmResult {
        series_uid: it.series,
        modality: it.modality,
        description: it.series_description,
        text: content.text,
        resembles_report: content.resembles_report,
    }
}

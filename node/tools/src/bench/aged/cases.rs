//! Takes consultations through a running node's service, from the request to a signed report that the requester has seen.

use std::time::Duration;

use anyhow::ensure;
use tessera_api::consultation::{
    CaseAction, Consultation, NewConsultation, ReportSubmission, ReportText, SubmissionOutcome,
};

use crate::demo::account::Session;
use crate::demo::federation::until_within;

/// A node that has just registered years of studies may still be busy with them.
const WAIT_MAX: Duration = Duration::from_secs(600);

/// A request for the reading of a chest examination.
pub fn request(study: &str) -> NewConsultation {
    NewConsultation {
        study: study.into(),
        service: "hosted".into(),
        question: "请明确有无肺部结节，并给出随访建议。".into(),
        history: "咳嗽两周，无发热，无咯血，既往体健。".repeat(4),
        agreement: "verbal".into(),
        ..NewConsultation::default()
    }
}

/// Closes a case that its expert has accepted, and whose images the expert has.
pub async fn report(doctor: &Session, expert: &Session, id: &str) -> anyhow::Result<()> {
    let text = ReportText {
        findings: "两肺纹理清晰，未见实变及结节。气管及主支气管通畅，纵隔未见肿大淋巴结。".repeat(6),
        impression: "胸部未见异常。".into(),
        advice: "必要时复查。".into(),
    };
    let submission = ReportSubmission { text, reason: String::new(), confirmed: true };
    let path = format!("/consultations/{id}");
    let outcome: SubmissionOutcome = expert.post(&format!("{path}/reports"), &submission).await?;
    ensure!(outcome.submitted, "the report was not submitted");
    until_within(WAIT_MAX, "the report is filed", async || {
        Ok(doctor.get::<Consultation>(&path).await?.reports.pop().and_then(|report| report.filed))
    })
    .await?;
    doctor.post::<Consultation>(&format!("{path}/actions"), &CaseAction::Seen).await?;
    Ok(())
}

/// Has a study read by an expert of the same node, who is named as `USER@SITE`.
pub(super) async fn read(doctor: &Session, expert: &Session, name: &str, study: String) -> anyhow::Result<()> {
    let new = NewConsultation { experts: vec![name.to_owned()], ..request(&study) };
    let case: Consultation = doctor.post("/consultations", &new).await?;
    ensure!(case.summary.expert.is_some(), "nobody was assigned");
    let path = format!("/consultations/{}", case.summary.id);
    expert.post::<Consultation>(&format!("{path}/actions"), &CaseAction::Accept).await?;
    until_within(WAIT_MAX, "the images are ready for the expert", async || {
        let shown: Consultation = expert.get(&path).await?;
        Ok(shown.studies.first().is_some_and(|first| first.here).then_some(()))
    })
    .await?;
    report(doctor, expert, &case.summary.id).await
}

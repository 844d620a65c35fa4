//! A township doctor's morning: five CTs that the county has just reported, of which one needs attention.

use anyhow::ensure;
use serde_json::json;
use tessera_api::consultation::{CaseAction, CaseList, Consultation, ReportSubmission, ReportText, SubmissionOutcome};
use tessera_api::pool::NextCase;
use tessera_api::reception::Booking;

use super::account::Session;
use super::federation::until;

pub struct Sample {
    pub name: &'static str,
    pub sex: &'static str,
    pub birth_date: &'static str,
    pub history: &'static str,
    findings: &'static str,
    impression: &'static str,
    advice: &'static str,
    /// The code and the text of a critical finding.
    critical: Option<(&'static str, &'static str)>,
}

const fn normal(name: &'static str, sex: &'static str, birth_date: &'static str, history: &'static str) -> Sample {
    let findings = "两肺纹理清晰，未见实变及结节。纵隔未见肿大淋巴结。";
    Sample {
        name, sex, birth_date, history, findings, impression: "胸部CT平扫未见异常。", advice: "", critical: None
    }
}

/// The one that matters is neither the first nor the last.
pub const SAMPLES: [Sample; 5] = [
    normal("测试患者金", "F", "19550708", "胸闷、头晕一月。"),
    normal("测试患者木", "M", "19820116", "咳嗽三天。"),
    Sample {
        name: "测试患者水",
        sex: "M",
        birth_date: "19580923",
        history: "咳嗽两月，痰中带血，近三天气促。吸烟 40 年。",
        findings: "右肺门见软组织肿块，约 42 mm × 35 mm，边缘分叶。右侧胸腔见大量积液。",
        impression: "右肺门肿块，考虑肺癌。右侧大量胸腔积液。",
        advice: "建议尽快到县医院呼吸内科就诊。",
        critical: Some(("massive-pleural-collection", "右侧大量胸腔积液，请立即处理。")),
    },
    normal("测试患者火", "F", "19740530", "发热、咳嗽两天。"),
    normal("测试患者土", "M", "19691204", "胸痛一周。"),
];

/// The reader takes the booked study from the pool and signs its report. The doctor acknowledges a critical finding.
pub async fn read(reader: &Session, doctor: &Session, booking: &Booking, sample: &Sample) -> anyhow::Result<()> {
    let path = format!("/consultations/{}", take(reader, booking).await?);
    until("the images are ready for the reader", async || {
        let case: Consultation = reader.get(&path).await?;
        Ok(case.studies.first().is_some_and(|study| study.here).then_some(()))
    })
    .await?;
    if let Some((code, text)) = sample.critical {
        let finding = CaseAction::Critical { code: code.into(), text: text.into() };
        reader.post::<Consultation>(&format!("{path}/actions"), &finding).await?;
        acknowledge(doctor, &path).await?;
    }
    let impression = format!("{}（示例报告）", sample.impression);
    let text = ReportText { findings: sample.findings.into(), impression, advice: sample.advice.into() };
    let submission = ReportSubmission { text, reason: String::new(), confirmed: false };
    let outcome: SubmissionOutcome = reader.post(&format!("{path}/reports"), &submission).await?;
    let warnings = Vec::from_iter(outcome.warnings.iter().map(|warning| &warning.kind));
    ensure!(outcome.submitted, "a sample report has the warnings {warnings:?}");
    Ok(())
}

/// Returns the case's ID.
async fn take(reader: &Session, booking: &Booking) -> anyhow::Result<String> {
    let search = json!({"list": "pool", "filter": {"patient": booking.accession}});
    let case = until("a township's study is in the county's pool", async || {
        let pool: CaseList = reader.post("/consultations/search", &search).await?;
        Ok(pool.items.into_iter().next())
    })
    .await?;
    reader.post::<NextCase>(&format!("/consultations/{}/take", case.id), &json!({})).await?;
    Ok(case.id)
}

async fn acknowledge(doctor: &Session, path: &str) -> anyhow::Result<()> {
    let finding = until("the critical finding is at the township", async || {
        let case: Consultation = doctor.get(path).await?;
        Ok(case.critical.into_iter().next())
    })
    .await?;
    let action = CaseAction::Acknowledge { finding: finding.id, note: "已通知患者留院观察。".into() };
    doctor.post::<Consultation>(&format!("{path}/actions"), &action).await.map(drop)
}

//! The text that a doctor signs. Verifiers rebuild it, so its bytes are frozen.

use super::super::wire::{Digest, Event, Patient, Person};
use super::super::{Case, IssuedReport};

/// A value's further lines are indented, so that none can pass for a field.
pub(super) fn of(case: &Case, it: &IssuedReport, patient: &Patient) -> String {
    let person = |it: &Person| format!("{} <{}@{}>", it.name, it.user, it.site);
    let fields = [
        ("格式", "tessera-report-1".to_owned()),
        ("会诊标识", hex::encode(case.id().as_bytes())),
        ("报告版本", it.version.unwrap_or(0).to_string()),
        ("申请医院", case.state.owner().to_string()),
        ("患者姓名", patient.name.clone()),
        ("性别", patient.sex.clone()),
        ("出生日期", patient.birth_date.clone()),
        ("患者编号", patient.id.clone()),
        ("编号机构", patient.issuer.clone()),
        ("检查标识", case.state.study().uid.to_string()),
        ("影像摘要", it.report.read.map(hex::encode).unwrap_or_default()),
        ("报告医师", person(&it.author)),
        ("审核医师", it.signer.as_ref().map(person).unwrap_or_default()),
        ("更正说明", it.report.reason.clone()),
        ("影像所见", it.report.text.findings.clone()),
        ("诊断意见", it.report.text.impression.clone()),
        ("建议", it.report.text.advice.clone()),
    ];
    fields.map(|(label, value)| format!("{label}：{}\n", value.replace('\n', "\n  "))).concat()
}

/// The report's statement with this hash. The patient's details may have been corrected since it was made.
pub(super) fn find(case: &Case, report: &IssuedReport, hash: &Digest) -> Option<String> {
    find_by(case, report, |it| it == hash)
}

pub(super) fn find_by(case: &Case, report: &IssuedReport, is_wanted: impl Fn(&Digest) -> bool) -> Option<String> {
    let patients = case.entries().filter_map(|it| match &it.event {
        Event::Requested(request) => Some(&request.patient),
        Event::StudyChanged { patient, .. } => Some(patient),
        _ => None,
    });
    patients.map(|it| of(case, report, it)).find(|it| is_wanted(&super::digest(it.as_bytes())))
}

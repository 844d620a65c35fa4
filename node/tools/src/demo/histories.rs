//! Earlier studies and reports at several hospitals, for the patients that the visitor works with.

use std::path::Path;

use anyhow::ensure;
use data_encoding::BASE64;
use tessera_api as api;
use tessera_api::identity::{CrosswalkCall, CrosswalkDone};
use tessera_api::quality::NewReport;

use super::federation::Federation;
use super::scans::{Patient, Scan};
use super::story::{self, A, B, C};

/// The hospital, the days since, the findings and the impression.
type Visit = (usize, u16, &'static str, &'static str);

pub const GROWING_NODULE: &[Visit] = &[
    (A, 730, "两肺纹理清晰，未见实变及结节。", "胸部CT平扫未见异常。"),
    (C, 365, "右肺上叶见一实性结节，直径约 4 mm。", "右肺上叶微小结节，建议年度复查。"),
    (B, 180, "右肺上叶实性结节，直径约 7 mm，较前增大。", "右肺上叶结节较前增大，建议复查。"),
];
pub const RECHECKED_NODULE: &[Visit] = &[
    (C, 366, "左肺上叶见一实性结节，直径约 4 mm。", "左肺上叶微小结节。建议12个月后复查胸部CT。"),
    (C, 1, "左肺上叶实性结节，直径约 9 mm，边缘见毛刺。", "左肺上叶结节较前增大（4 mm 增至 9 mm）。建议胸外科就诊。"),
];
const NODULE_AT_THREE_HOSPITALS: &[Visit] = &[
    (B, 560, "右肺下叶见一实性结节，直径约 4 mm。", "右肺下叶微小结节。"),
    (A, 190, "右肺下叶实性结节，直径约 5 mm。", "右肺下叶小结节。"),
    (C, 6, "右肺下叶实性结节，直径约 10 mm，边缘分叶。", "右肺下叶结节较前增大（5 mm 增至 10 mm）。建议胸外科就诊。"),
];
const TRAVELLER_SEED: u64 = 7;
pub const HEALED_PNEUMONIA: &[Visit] = &[
    (C, 700, "左肺下叶见斑片状高密度影。", "左肺下叶炎症。"),
    (B, 640, "左肺下叶斑片影较前明显吸收。", "左肺下叶炎症吸收期。"),
];

/// Sends a patient's scans to a hospital, which knows the patient's resident number.
pub async fn send(
    federation: &Federation,
    root: &Path,
    (node, seed): (usize, u64),
    scans: &[Scan],
) -> anyhow::Result<Patient> {
    let patient = Patient::at(seed, &federation.members[node]);
    let directory = root.join(format!("scans-{seed}-{}", scans.first().map_or(0, |it| it.number)));
    scans.iter().try_for_each(|scan| patient.write(*scan, &directory))?;
    let call = CrosswalkCall { csv: patient.crosswalk_row(), ..CrosswalkCall::default() };
    let loaded: CrosswalkDone = federation.call(node, api::identity::load_crosswalk(call)).await?;
    ensure!(loaded.refused.is_empty(), "crosswalk rows were refused: {:?}", loaded.refused);
    story::send(federation, node, &directory).await.map(|()| patient)
}

/// Attaches an earlier scan's report as a DICOM file, which keeps its own date. A text would get the present time.
pub async fn report(
    federation: &Federation,
    node: usize,
    patient: &Patient,
    scan: Scan,
    text: String,
) -> anyhow::Result<()> {
    let file = BASE64.encode(&patient.report_file(scan, text)?);
    let report = NewReport { study: patient.study_uid(scan), text: None, file: Some(file), title: None, author: None };
    federation.call(node, api::quality::attach_report(report).by("demo-radiologist")).await.map(drop)
}

/// Prepares the patient of the retrieval tour, and returns their identifier.
pub async fn leave_traveller(federation: &Federation, root: &Path) -> anyhow::Result<String> {
    add(federation, root, TRAVELLER_SEED, NODULE_AT_THREE_HOSPITALS).await?;
    Ok(Patient::at(TRAVELLER_SEED, &federation.members[C]).identifier())
}

pub async fn add(federation: &Federation, root: &Path, seed: u64, visits: &[Visit]) -> anyhow::Result<()> {
    for (number, &(node, days_ago, findings, impression)) in (10..).zip(visits) {
        let scan = Scan { number, days_ago, thickness_mm: 5, slices: 10 };
        let patient = send(federation, root, (node, seed), &[scan]).await?;
        let text = format!("影像所见：{findings}\n诊断意见：{impression}（示例报告）");
        report(federation, node, &patient, scan, text).await?;
    }
    Ok(())
}

//! Checks slice thickness.

use super::series::{Filter, Series};
use super::{Derivation, Remark, geometry};

/// Devices write nominal values with rounding errors, such as 5.00001.
const TOLERANCE_MM: f32 = 0.01;

#[derive(Clone, Debug)]
pub struct Limit {
    pub mm: f32,
    /// Slices of exactly `mm` pass.
    pub is_allowed: bool,
    /// One series within the limit satisfies the rule for all series of its modality and body part.
    pub thinnest_series: bool,
}

impl Limit {
    fn is_exceeded(&self, mm: f32) -> bool {
        mm > self.mm + if self.is_allowed { TOLERANCE_MM } else { -TOLERANCE_MM }
    }

    fn is_met_by(&self, series: &Series<'_>) -> bool {
        series.sources().all(|image| image.thickness_mm.is_some_and(|mm| !self.is_exceeded(mm)))
    }
}

pub fn check(series: &Series<'_>, study: &[Series<'_>], filter: &Filter, limit: &Limit) -> Option<Remark> {
    let known = || series.sources().filter_map(|image| image.thickness_mm);
    if series.derivation == Derivation::Projection {
        let english = "slice thickness was not checked: the study has only projections";
        return Some(Remark::not_run(series.images.len(), english, "未检查层厚：该检查只有投影重建图像"));
    }
    let Some(mm) = known().reduce(f32::max) else {
        let english = "slice thickness was not checked: the images do not state it";
        return Some(Remark::not_run(series.images.len(), english, "未检查层厚：图像未记录层厚"));
    };
    if !limit.is_exceeded(mm) {
        return None;
    }
    let scans = || {
        let is_peer = |other: &&Series<'_>| other.is_primary && other.first.modality == series.first.modality;
        study.iter().filter(is_peer).filter(|other| !geometry::is_stationary(other))
    };
    // Bolus tracking takes thick slices at one position, beside the diagnostic scan.
    if geometry::is_stationary(series) && scans().next().is_some() {
        return None;
    }
    let is_same_region = |other: &Series<'_>| filter.matches(other) || other.first.body_part == series.first.body_part;
    if limit.thinnest_series && scans().any(|other| is_same_region(other) && limit.is_met_by(other)) {
        return None;
    }
    let (mm, most) = ((mm * 100.0).round() / 100.0, limit.mm);
    let (bound, bound_zh) = match limit.is_allowed {
        true => (format!("at most {most} mm"), format!("不超过 {most} mm")),
        false => (format!("less than {most} mm"), format!("小于 {most} mm")),
    };
    let (scope, scope_zh) =
        if limit.thinnest_series { ("at least one series", "至少一个序列") } else { ("they", "") };
    Some(Remark::found(
        known().filter(|mm| limit.is_exceeded(*mm)).count(),
        format!("the slices are {mm} mm thick; {scope} should be {bound}"),
        format!("层厚为 {mm} mm，{scope_zh}应{bound_zh}"),
    ))
}

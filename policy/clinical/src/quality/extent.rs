//! Fails a CT or MR study whose slices cover far less than the region that it claims to show.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::geometry::{dot, normal};
use super::{Check, Derivation, Level, Pixels, Remark, Report, Severity, report_of};
use crate::catalogue::Item;
use crate::facts::ImageFacts;

const RULE: &str = "extent";
const MODALITIES: [&str; 2] = ["CT", "MR"];
/// A wider step between slices counts as this much, so a few scattered slices cover no region. Spaced HRCT stays within it.
const STEP_MM_MAX: f32 = 20.0;
/// The least extent for an adult, longest first. It is well under half of a usual scan.
const LEAST_MM: [(u32, &str); 4] = [
    (100, "chest wholeabdomen"),
    (60, "abdomen upperabdomen lowerabdomen"),
    (40, "head neck pelvis heart coronary"),
    (25, "sinuses cervicalspine thoracicspine lumbarspine shoulder hip knee"),
];
/// The share of that which a child's study needs. A newborn's whole chest is about 60 mm long.
const CHILD_PERCENT: u32 = 40;

/// The millimetres that a study's slices cover, for each modality where that is known. It is stored as postcard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extents(BTreeMap<String, u32>);

/// `slices` are distances along one axis, each with its thickness.
fn covered_mm(mut slices: Vec<(f32, f32)>) -> f32 {
    slices.sort_by(|a, b| a.0.total_cmp(&b.0));
    let thickest = slices.iter().map(|it| it.1).fold(0.0, f32::max);
    thickest + slices.windows(2).map(|pair| (pair[1].0 - pair[0].0).min(STEP_MM_MAX)).sum::<f32>()
}

fn has_all_positions(image: &ImageFacts) -> bool {
    let frames = if let Pixels::Sampled { frames, .. } = &image.pixels { frames.len() } else { 1 };
    image.slices.len() >= frames.max(1) && image.slices.iter().all(|it| normal(it).is_some())
}

/// The longest extent of the three planes. Series count together, since some scanners split one scan into many.
fn measure(objects: &[ImageFacts], modality: &str) -> Option<u32> {
    let images = || objects.iter().filter(|it| it.is_acquired_image && it.modality == modality);
    let nearest = images().map(|it| it.derivation).min().filter(|it| *it != Derivation::Projection)?;
    if !images().filter(|it| it.derivation == nearest).all(has_all_positions) {
        return None;
    }
    let mut planes: [Vec<(f32, f32)>; 3] = Default::default();
    for image in images().filter(|it| it.derivation != Derivation::Projection) {
        for (position, normal) in image.slices.iter().filter_map(|it| Some((it.position, normal(it)?))) {
            let axis = (0..3).max_by(|a, b| normal[*a].abs().total_cmp(&normal[*b].abs()))?;
            planes[axis].push((dot(normal, position) * normal[axis].signum(), image.thickness_mm.unwrap_or(0.0)));
        }
    }
    planes.into_iter().map(|slices| covered_mm(slices).round() as u32).max()
}

impl Extents {
    /// Measures a study from all of its objects.
    pub fn of(objects: &[ImageFacts]) -> Self {
        Self(MODALITIES.iter().filter_map(|&it| Some((it.to_owned(), measure(objects, it)?))).collect())
    }

    /// Brings a report up to date with the items that its study is now mapped to.
    pub fn judge(&self, report: &mut Report, items: &[&Item], is_child: bool) {
        self.judge_by_age(report, items, Some(is_child));
    }

    /// The same if the age may be unknown. A scan that only suffices for a child then fails for lack of the age.
    pub fn judge_by_age(&self, report: &mut Report, items: &[&Item], is_child: Option<bool>) {
        let is_own = |it: &super::Finding| it.rule == RULE && it.series.is_empty();
        let remarks = items.iter().filter_map(|item| self.shortfall(item, is_child));
        let found = remarks.map(|it| it.into_finding(RULE, Level::National, Check::SliceGaps, Severity::Fail, ""));
        let findings = Vec::from_iter(found.chain(report.findings.iter().filter(|it| !is_own(it)).cloned()));
        if findings != report.findings {
            *report = report_of(findings);
        }
    }

    fn shortfall(&self, item: &Item, is_child: Option<bool>) -> Option<Remark> {
        let mm = *self.0.get(&item.modality)?;
        let (adult, _) = LEAST_MM.iter().find(|(_, parts)| parts.split(' ').any(|it| item.anatomy.has_part(it)))?;
        let child = adult * CHILD_PERCENT / 100;
        if is_child.is_none() && (child..*adult).contains(&mm) {
            return Some(Remark::found(
                0,
                format!(
                    "the slices cover only {mm} mm, enough for a small child, but the age is unknown; \
                     send all images or add the birth date"
                ),
                format!(
                    "扫描范围过短：图像仅覆盖 {mm} mm，只适用于幼儿，而患者年龄不详，请核对图像是否传全或补录出生日期"
                ),
            ));
        }
        let least = if is_child == Some(true) { child } else { *adult };
        (mm < least).then(|| {
            Remark::found(
                0,
                format!("the slices cover only {mm} mm, and {} needs at least {least} mm; send all images", item.code),
                format!("扫描范围过短：图像仅覆盖 {mm} mm，{}至少应有 {least} mm，请核对图像是否传全", item.name),
            )
        })
    }
}

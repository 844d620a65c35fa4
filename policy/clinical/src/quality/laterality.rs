//! Checks that images of paired body parts state their side, and that the description agrees.

use serde::Deserialize;

use super::Remark;
use super::series::Series;
use crate::facts::ImageFacts;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Problem {
    Missing,
    Conflict,
}

/// Parts that are examined one side at a time. Kidneys, lungs and orbits are imaged together.
const PAIRED: [&str; 24] = [
    "ACJOINT",
    "ANKLE",
    "ARM",
    "BREAST",
    "CALCANEUS",
    "CALF",
    "CLAVICLE",
    "ELBOW",
    "FEMUR",
    "FINGER",
    "FOOT",
    "FOREARM",
    "HAND",
    "HIP",
    "HUMERUS",
    "KNEE",
    "LEG",
    "PATELLA",
    "SCAPULA",
    "SHOULDER",
    "THIGH",
    "THUMB",
    "TOE",
    "WRIST",
];
const PAIRED_ZH: [&str; 23] = [
    "肩",
    "肘",
    "腕",
    "髋",
    "膝",
    "踝",
    "手部",
    "手指",
    "足部",
    "足趾",
    "跟骨",
    "髌骨",
    "股骨",
    "胫腓骨",
    "肱骨",
    "尺桡骨",
    "前臂",
    "上臂",
    "大腿",
    "小腿",
    "上肢",
    "下肢",
    "乳腺",
];
/// After 左 or 右, these name a position or projection, not the examined side.
const POSITIONS_ZH: [&str; 7] = ["侧卧", "侧位", "前斜", "后斜", "斜位", "侧屈", "心"];
const POSITIONS: [&str; 5] = ["DECUB", "DECUBITUS", "ANTERIOR", "POSTERIOR", "TO"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Left,
    Right,
    Both,
}

fn words(upper_case: &str) -> Vec<&str> {
    upper_case.split(|it: char| !it.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect()
}

fn names_paired_part(text: &str) -> bool {
    let text = text.to_uppercase();
    PAIRED_ZH.iter().any(|part| text.contains(part)) || words(&text).iter().any(|word| PAIRED.contains(word))
}

/// Body Part Examined decides, unless it is empty or says only that this is a limb.
fn is_paired(image: &ImageFacts) -> bool {
    image.modality == "MG"
        || match image.body_part.as_str() {
            "" | "EXTREMITY" => {
                [&image.study_description, &image.series_description].into_iter().any(|text| names_paired_part(text))
            }
            part => names_paired_part(part),
        }
}

/// A single letter counts only for a paired part, since `L` also stands for lumbar.
fn described_side(text: &str, is_paired: bool) -> Option<Side> {
    let text = text.to_uppercase();
    let words = words(&text);
    let names = |character: char, word: &str, abbreviations: [&str; 4]| {
        let is_position = |after: &str| POSITIONS_ZH.iter().any(|position| after.starts_with(position));
        let is_side = |(index, it): (usize, &&str)| {
            (*it == word || (is_paired && abbreviations.contains(it)))
                && !words.get(index + 1).is_some_and(|next| POSITIONS.contains(next))
        };
        text.split(character).skip(1).any(|after| !is_position(after)) || words.iter().enumerate().any(is_side)
    };
    let is_both = text.contains('双') || words.iter().any(|word| matches!(*word, "BILATERAL" | "BILAT" | "BOTH"));
    match (names('左', "LEFT", ["L", "LT", "LCC", "LMLO"]), names('右', "RIGHT", ["R", "RT", "RCC", "RMLO"])) {
        (true, false) if !is_both => Some(Side::Left),
        (false, true) if !is_both => Some(Side::Right),
        (false, false) if !is_both => None,
        _ => Some(Side::Both),
    }
}

fn stated_side(image: &ImageFacts) -> Option<Side> {
    match image.laterality.as_str() {
        "L" => Some(Side::Left),
        "R" => Some(Side::Right),
        "B" => Some(Side::Both),
        _ => None,
    }
}

/// Looks for one problem, or for both if none is named.
pub fn check(series: &Series<'_>, study: &[Series<'_>], only: Option<Problem>) -> Option<Remark> {
    let conflict = if only == Some(Problem::Missing) { None } else { conflict(series, study) };
    conflict.or_else(|| if only == Some(Problem::Conflict) { None } else { missing(series) })
}

fn missing(series: &Series<'_>) -> Option<Remark> {
    let image = series.first;
    let texts = [&image.series_description, &image.study_description, &image.protocol_name, &image.body_part];
    let mut texts = texts.into_iter().chain(&image.procedure_descriptions);
    let count = series.images.iter().filter(|image| stated_side(image).is_none()).count();
    // Each mammogram shows one breast, so a study's description cannot stand for the attribute.
    let is_described = image.modality != "MG" && texts.any(|text| described_side(text, true).is_some());
    (count > 0 && series.is_primary && is_paired(image) && !is_described).then(|| {
        let english = "the body part is paired, but the images do not state left or right";
        Remark::found(count, english, "成对部位的图像未标明左右")
    })
}

fn conflict(series: &Series<'_>, study: &[Series<'_>]) -> Option<Remark> {
    let (image, is_paired) = (series.first, is_paired(series.first));
    let own = described_side(&image.series_description, is_paired);
    let described = own.or_else(|| described_side(&image.study_description, is_paired))?;
    let (opposite, english, chinese) = match described {
        Side::Left => (Side::Right, "left, but the images are marked right", "左侧，但图像标记为右侧"),
        Side::Right => (Side::Left, "right, but the images are marked left", "右侧，但图像标记为左侧"),
        Side::Both => return None,
    };
    let count = series.images.iter().filter(|image| stated_side(image) == Some(opposite)).count();
    // If the described side was imaged too, the other one is a comparison view.
    let has_side = |series: &Series<'_>| series.images.iter().any(|image| stated_side(image) == Some(described));
    if count == 0 || has_side(series) || (own.is_none() && study.iter().any(has_side)) {
        return None;
    }
    Some(Remark::found(count, format!("the description says {english}"), format!("描述为{chinese}")))
}

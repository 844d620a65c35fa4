//! The criteria of counts and projects. They are coarse on purpose, so that none singles out a patient.

use serde::{Deserialize, Serialize};
use tessera_policy::CalendarDate;

use crate::catalogue::StudyRecord;
use crate::features::patients::Particulars;

/// Stored tallies have a bit for each: append only.
const MODALITIES: [&str; 11] = ["CT", "MR", "DX", "CR", "MG", "US", "PT", "NM", "XA", "RF", "ES"];
/// Everybody from this age on is in one group.
const OLDEST: u8 = 90;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Region {
    Head,
    Neck,
    Chest,
    Breast,
    Abdomen,
    Pelvis,
    Spine,
    Limbs,
}

/// What a body part or a study description contains.
const REGION_WORDS: [(Region, &[&str]); 8] = [
    (Region::Head, &["head", "brain", "skull", "orbit", "sinus", "头部", "头颈", "颅", "脑", "鼻", "眶"]),
    (Region::Neck, &["neck", "thyroid", "carotid", "颈部", "头颈", "甲状腺", "颈动脉"]),
    (Region::Chest, &["chest", "thorax", "lung", "heart", "胸部", "胸片", "胸腹", "肺", "心脏", "冠脉", "肋骨"]),
    (Region::Breast, &["breast", "乳腺", "双乳"]),
    (Region::Abdomen, &["abdomen", "liver", "kidney", "pancreas", "腹", "肝", "肾", "胰"]),
    (Region::Pelvis, &["pelvis", "prostate", "uterus", "bladder", "盆", "前列腺", "子宫", "膀胱"]),
    (Region::Spine, &["spine", "颈椎", "胸椎", "腰椎", "脊柱"]),
    (
        Region::Limbs,
        &[
            "extremity",
            "shoulder",
            "elbow",
            "wrist",
            "hand",
            "hip",
            "knee",
            "ankle",
            "foot",
            "肢",
            "肩",
            "肘",
            "腕",
            "髋",
            "膝",
            "踝",
            "足",
        ],
    ),
];

/// A study matches if it meets all that are set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Criteria {
    pub modality: Option<String>,
    pub region: Option<Region>,
    /// `M` or `F`.
    pub sex: Option<String>,
    /// 0, 10 and so on to 90.
    pub age_from: Option<u8>,
    /// 9, 19 and so on to 89.
    pub age_until: Option<u8>,
    pub year_from: Option<u16>,
    pub year_until: Option<u16>,
}

/// All that criteria can tell of a study.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Profile {
    modalities: u16,
    regions: u8,
    is_male: Option<bool>,
    /// Rounded down to tens.
    age: Option<u8>,
    year: Option<u16>,
}

fn modality_bit(name: &str) -> u16 {
    MODALITIES.iter().position(|it| *it == name).map_or(0, |at| 1 << at)
}

fn is_male(sex: &str) -> Option<bool> {
    matches!(sex, "M" | "F").then_some(sex == "M")
}

fn is_between<T: Ord + Copy>(value: Option<T>, from: Option<T>, until: Option<T>) -> bool {
    value >= from && until.is_none_or(|until| value.is_some_and(|it| it <= until))
}

impl Profile {
    pub fn of(study: &StudyRecord, patient: &Particulars) -> Self {
        let it = &study.description;
        let text = study
            .body_parts
            .iter()
            .fold(it.study_description.clone(), |all, part| all + " " + part.as_str())
            .to_lowercase();
        let named = REGION_WORDS.iter().filter(|(_, words)| words.iter().any(|word| text.contains(*word)));
        Self {
            modalities: study.modalities.iter().fold(0, |bits, name| bits | modality_bit(name)),
            regions: named.fold(0, |bits, (region, _)| bits | (1 << (*region as u8))),
            is_male: patient.is_male(),
            age: patient.years().map(|it| (it / 10 * 10).min(u32::from(OLDEST)) as u8),
            year: CalendarDate::parse(&it.study_date).ok().map(CalendarDate::year),
        }
    }
}

impl Criteria {
    pub(super) fn invalid_field(&self) -> Option<&'static str> {
        let checks = [
            ("modality", self.modality.as_deref().is_none_or(|it| modality_bit(it) != 0)),
            ("sex", self.sex.as_deref().is_none_or(|it| is_male(it).is_some())),
            ("age_from", self.age_from.is_none_or(|it| it.is_multiple_of(10) && it <= OLDEST)),
            ("age_until", self.age_until.is_none_or(|it| it % 10 == 9 && it < OLDEST && Some(it) > self.age_from)),
            ("year_until", self.year_until.is_none() || self.year_until >= self.year_from),
        ];
        checks.into_iter().find(|it| !it.1).map(|it| it.0)
    }

    pub(super) fn matches(&self, study: &Profile) -> bool {
        self.modality.as_deref().is_none_or(|it| (study.modalities & modality_bit(it)) != 0)
            && self.region.is_none_or(|it| (study.regions & (1_u8 << (it as u8))) != 0)
            && self.sex.as_deref().is_none_or(|it| study.is_male == is_male(it))
            && is_between(study.age, self.age_from, self.age_until)
            && is_between(study.year, self.year_from, self.year_until)
    }
}

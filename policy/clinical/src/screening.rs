//! Why a de-identified series needs a person's review, and what an image shows that bears on it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::deidentification::Mask;

/// Fewer slices are no volume.
pub const VOLUME_SLICES_MIN: u64 = 8;
/// Body parts without a face: how long a scan of them may be, and from which width an outline may be a head's, in mm.
const FACELESS: [(&str, f64, f64); 4] = [
    ("CHEST THORAX LUNG HEART BREAST TSPINE", 450.0, 70.0),
    ("ABDOMEN LIVER KIDNEY PELVIS ABDOMENPELVIS PROSTATE LSPINE HIP", 600.0, 70.0),
    ("KNEE ANKLE FOOT", 600.0, 135.0),
    ("LEG", 1_100.0, 135.0),
];
const HEAD_WORDS: &str = "head brain skull face facial neck sinus orbit whole cranial cerebr dental mandib maxill \
                          pituitar carotid 头 頭 颅 脑 腦 颌 颈 頸 鼻 眶 颞 眼 耳 牙 咽 腮 口腔 垂体 面部 全身";
const BANDS: usize = 32;

/// It is stored as postcard: append variants only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Reason {
    NewDevice,
    NewLayout,
    NewText,
    Capture,
    DecidedSingly,
    BodyPart,
    Length,
    NoPosition,
    HeadOutline,
    Recognisable,
    Segmentation,
}

/// Where an image has something like text: 32 bands from the top, each with a bit for up to 8 cells from the left.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextCells([u8; BANDS]);

impl TextCells {
    /// Of one cell, in pixels.
    pub fn width(columns: usize) -> usize {
        columns.div_ceil(8).max(64)
    }

    pub fn insert(&mut self, row: usize, rows: usize, cell: usize) {
        self.0[band(row, rows)] |= 1 << cell.min(7);
    }

    pub fn add(&mut self, other: &Self) {
        self.0.iter_mut().zip(other.0).for_each(|(own, other)| *own |= other);
    }

    pub fn covers(&self, other: &Self) -> bool {
        self.0.iter().zip(other.0).all(|(own, other)| other & !own == 0)
    }

    /// Removes every cell that the mask touches.
    pub fn remove(&mut self, mask: &Mask, rows: usize, columns: usize) {
        let [x, y, width, height] = [mask.x, mask.y, mask.width, mask.height].map(usize::from);
        let cells = (x..x + width).fold(0_u8, |all, it| all | (1 << (it / Self::width(columns)).min(7)));
        (y..y + height).for_each(|row| self.0[band(row, rows)] &= !cells);
    }
}

fn band(row: usize, rows: usize) -> usize {
    (row * BANDS / rows.max(1)).min(BANDS - 1)
}

/// What one image's header and masked pixels show.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Appearance {
    /// Equal for the images that a device arranges alike.
    pub layout: Vec<u8>,
    pub text: TextCells,
    /// Its cross-sections, whatever its modality is called.
    pub slices: u64,
    pub frame_of_reference: String,
    /// The lowest and highest point along the patient, in mm.
    pub extent: Option<(f64, f64)>,
    /// Of the widest axial outline that is too small for an adult's trunk, in mm. It is 0 if there is none.
    pub narrow_outline: f64,
    /// Its protocol, coil or anatomy code does.
    pub names_head: bool,
    /// It says so itself.
    pub is_recognisable: bool,
}

pub fn names_head(text: &str) -> bool {
    let text = text.to_lowercase();
    HEAD_WORDS.split(' ').any(|word| text.contains(word))
}

fn limits(body_part: &str) -> Option<(f64, f64)> {
    let found = FACELESS.iter().find(|it| it.0.split(' ').any(|part| part.eq_ignore_ascii_case(body_part)));
    found.map(|it| (it.1, it.2))
}

/// Any other body part, or none, may include the face.
pub fn is_faceless(body_part: &str) -> bool {
    limits(body_part).is_some()
}

/// What a study's slices cover, by frame of reference and body part. One scan may be split over many series.
#[derive(Default)]
pub struct Coverage(BTreeMap<(String, String), (f64, f64)>);

impl Coverage {
    fn key(body_part: &str, image: &Appearance) -> (String, String) {
        (image.frame_of_reference.clone(), body_part.to_ascii_uppercase())
    }

    pub fn add(&mut self, body_part: &str, image: &Appearance) {
        if let Some((low, high)) = image.extent {
            let all = self.0.entry(Self::key(body_part, image)).or_insert((low, high));
            *all = (all.0.min(low), all.1.max(high));
        }
    }

    /// Why the volume to which an image belongs may include a face.
    pub fn face_reasons(&self, body_part: &str, image: &Appearance) -> BTreeSet<Reason> {
        let Some((length_max, head_min)) = limits(body_part) else { return [Reason::BodyPart].into() };
        let length = self.0.get(&Self::key(body_part, image)).map_or(0.0, |it| it.1 - it.0);
        let checks = [
            (Reason::BodyPart, image.names_head),
            (Reason::Length, image.slices > 0 && length > length_max),
            (Reason::NoPosition, image.slices > 0 && image.extent.is_none()),
            (Reason::HeadOutline, image.narrow_outline >= head_min),
        ];
        checks.into_iter().filter(|it| it.1).map(|it| it.0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn geometry_and_outline_overrule_the_body_part() {
        for (part, top, narrow_outline, expected) in [
            ("ABDOMEN", Some(450.0), 0.0, None),
            ("ABDOMEN", Some(1_700.0), 0.0, Some(Reason::Length)),
            ("chest", Some(550.0), 0.0, Some(Reason::Length)),
            ("CHEST", None, 0.0, Some(Reason::NoPosition)),
            ("CHEST", Some(200.0), 150.0, Some(Reason::HeadOutline)),
            ("KNEE", Some(200.0), 110.0, None),
            ("", Some(200.0), 0.0, Some(Reason::BodyPart)),
        ] {
            let at = |z: Option<f64>| Appearance { slices: 1, extent: z.zip(z), narrow_outline, ..Default::default() };
            let mut coverage = Coverage::default();
            coverage.add(part, &at(Some(0.0)));
            coverage.add(part, &at(top));
            assert_eq!(coverage.face_reasons(part, &at(top)), BTreeSet::from_iter(expected), "{part} {top:?}");
        }
    }
}

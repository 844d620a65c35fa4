//! What a viewer draws around a frame: the patient's directions (PS3.3 C.7.6.1.1.1, C.7.6.2.1.1) and the scale.

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use serde::Serialize;

use super::display::Display;
use super::measures::Spacing;
use crate::values;

pub const TAGS: [Tag; 11] = [
    tags::IMAGE_ORIENTATION_PATIENT,
    tags::PATIENT_ORIENTATION,
    tags::FRAME_LATERALITY,
    tags::IMAGE_LATERALITY,
    tags::LATERALITY,
    tags::PIXEL_SPACING,
    tags::IMAGER_PIXEL_SPACING,
    tags::FRAME_TIME,
    tags::IMAGE_POSITION_PATIENT,
    tags::CINE_RATE,
    tags::RECOMMENDED_DISPLAY_FRAME_RATE,
];
/// Each axis of the patient's coordinates, in its positive and its negative direction.
const AXES: [[char; 2]; 3] = [['L', 'R'], ['P', 'A'], ['H', 'F']];
/// A direction cosine from which an oblique edge gets a further letter.
const OBLIQUE_MIN: f64 = 0.25;

/// It describes the whole, unflipped frame. What the object does not state is `None`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Legend {
    /// Left, top, right and bottom.
    pub edges: Option<[String; 4]>,
    /// `L` or `R`, of a paired body part.
    pub laterality: Option<String>,
    pub width_mm: Option<f64>,
    /// The centre and width that a grey frame has, or roughly has, by default.
    pub window: Option<[f64; 2]>,
    /// How long a clip shows the frame.
    pub frame_ms: Option<f64>,
    /// Of the first pixel, in the patient's coordinates.
    pub position_mm: Option<[f64; 3]>,
}

pub fn numbers<const N: usize>(text: &str) -> Option<[f64; N]> {
    let all: Option<Vec<f64>> = text.split('\\').map(|it| values::decimal(it.trim())).collect();
    all?.try_into().ok()
}

fn direction(cosines: &[f64]) -> String {
    let mut parts = Vec::from_iter(cosines.iter().zip(AXES).filter(|(cosine, _)| cosine.abs() >= OBLIQUE_MIN));
    parts.sort_by(|one, other| other.0.abs().total_cmp(&one.0.abs()));
    parts.into_iter().map(|(cosine, letters)| letters[usize::from(*cosine < 0.0)]).collect()
}

/// `None` unless it is one to three of the letters.
fn opposite(direction: &str) -> Option<String> {
    let other = |letter: char| AXES.iter().find(|it| it.contains(&letter)).map(|it| it[usize::from(it[0] == letter)]);
    direction.chars().map(other).collect::<Option<String>>().filter(|it| (1..=3).contains(&it.len()))
}

fn edges(cosines: Option<&str>, letters: Option<&str>) -> Option<[String; 4]> {
    let (right, bottom) = match cosines.and_then(numbers::<6>).filter(|it| it.iter().any(|cosine| *cosine != 0.0)) {
        Some(cosines) => (direction(&cosines[..3]), direction(&cosines[3..])),
        None => letters?.split_once('\\').map(|(row, column)| (row.trim().to_owned(), column.trim().to_owned()))?,
    };
    Some([opposite(&right)?, opposite(&bottom)?, right, bottom])
}

/// The times at which a clip was acquired, or else the rate at which it is meant to be played (PS3.3 C.7.6.5).
fn frame_ms(display: &Display, frame: usize) -> Option<f64> {
    let positive = |tag| display.stated(frame, tag).and_then(values::decimal).filter(|number| *number > 0.0);
    // The vector begins with 0, and has no time after the last frame.
    let until_next = display.frame_times.get(frame).or(display.frame_times.last()).copied().filter(|ms| *ms > 0.0);
    let rate = positive(tags::RECOMMENDED_DISPLAY_FRAME_RATE).or(positive(tags::CINE_RATE));
    until_next.or(positive(tags::FRAME_TIME)).or(rate.map(|rate| 1000.0 / rate))
}

impl Legend {
    pub(super) fn of(display: &Display, frame: usize, columns: u16, window: Option<[f64; 2]>) -> Self {
        let [cosines, letters, frame_side, image_side, series_side, _, _, _, position, ..] =
            TAGS.map(|tag| display.stated(frame, tag));
        Self {
            edges: edges(cosines, letters),
            laterality: frame_side.or(image_side).or(series_side).filter(|it| matches!(*it, "L" | "R")).map(Into::into),
            width_mm: Spacing::of(display, frame).map(|it| it.x * f64::from(columns)),
            window,
            frame_ms: frame_ms(display, frame),
            position_mm: position.and_then(numbers::<3>),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identifiers::Uid;
    use crate::source::in_memory;
    use crate::syntax::{EXPLICIT_LITTLE, Encoding, TransferSyntax};
    use crate::testing::DataSetBuilder;

    #[test]
    fn a_clip_has_its_own_rate_however_it_is_stated() {
        let syntax = TransferSyntax::of(&Uid::parse(EXPLICIT_LITTLE).expect("a UID"));
        let long_vector = format!("0{}", r"\33.5".repeat(100));
        for (stated, expected) in [
            (vec![(tags::CINE_RATE, "50"), (tags::FRAME_TIME, "40")], [Some(40.0); 3]),
            (vec![(tags::FRAME_TIME_VECTOR, r"0\250\500")], [250.0, 500.0, 500.0].map(Some)),
            (vec![(tags::FRAME_TIME_VECTOR, long_vector.as_str())], [Some(33.5); 3]),
            (vec![(tags::CINE_RATE, "50"), (tags::FRAME_TIME, "0")], [Some(20.0); 3]),
            (vec![(tags::RECOMMENDED_DISPLAY_FRAME_RATE, "25"), (tags::CINE_RATE, "50")], [Some(40.0); 3]),
            (vec![(tags::CINE_RATE, "0")], [None; 3]),
        ] {
            let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
            for (tag, value) in &stated {
                out.text(tag.group(), tag.element(), "DS", value.as_bytes());
            }
            let bytes = out.into_bytes();
            let display = Display::read(in_memory(&bytes, &syntax), &syntax).expect("a data set");
            assert_eq!([1, 2, 3].map(|frame| frame_ms(&display, frame)), expected, "{stated:?}");
        }
    }

    #[test]
    fn edges_follow_the_stated_orientation_and_are_never_guessed() {
        for (cosines, letters, expected) in [
            (Some(r"1\0\0\0\1\0"), None, Some("R A L P")),
            (Some(r"-1\0\0\0\-1\0"), Some(r"L\P"), Some("L P R A")),
            (Some(r"0\1\0\0\0\-1"), None, Some("A H P F")),
            (Some(r"0.6\0.8\0\0\0\-1"), None, Some("AR H PL F")),
            (None, Some(r"A\FR"), Some("P HL A FR")),
            (Some(r"0\0\0\0\0\0"), None, None),
            (Some(r"0\0\0\0\0\0"), Some(r"L\F"), Some("R H L F")),
            (Some(r"1\0\0"), Some(r"LE\CD"), None),
            (None, None, None),
        ] {
            assert_eq!(edges(cosines, letters).map(|it| it.join(" ")).as_deref(), expected, "{cosines:?} {letters:?}");
        }
    }
}

//! Reads an image's pixel spacing and the patient's directions at its edges (PS3.3 C.7.6.1.1.1, C.7.6.2).

use dicom_dictionary_std::tags;

use crate::source::Source;
use crate::syntax::TransferSyntax;
use crate::values::decimal;
use crate::walk::{Token, WalkError, Walker};

const AXES: [[char; 2]; 3] = [['R', 'L'], ['A', 'P'], ['F', 'H']];
/// A more oblique row has no single direction.
const COSINE_MIN: f64 = 0.8;

#[derive(Default)]
pub struct Geometry {
    /// At the left and the right edge.
    pub sides: Option<[char; 2]>,
    /// Only of a cross-section: a projection is magnified by an unknown factor.
    pub column_mm: Option<f64>,
}

fn sides_towards(right: char) -> Option<[char; 2]> {
    AXES.into_iter().flat_map(|[one, other]| [[one, other], [other, one]]).find(|it| it[1] == right)
}

fn sides_along(cosines: &str) -> Option<[char; 2]> {
    cosines.split('\\').zip(AXES).find_map(|(text, axis)| {
        let cosine = decimal(text.trim()).filter(|it| it.abs() >= COSINE_MIN)?;
        sides_towards(axis[usize::from(cosine > 0.0)])
    })
}

impl Geometry {
    pub fn read(source: Box<dyn Source + '_>, syntax: &TransferSyntax) -> Result<Self, WalkError> {
        let wanted = [tags::PATIENT_ORIENTATION, tags::IMAGE_ORIENTATION_PATIENT, tags::PIXEL_SPACING];
        let (mut walker, mut texts) = (Walker::new(source, syntax.encoding()), <[String; 3]>::default());
        while let Some(token) = walker.next()? {
            match &token {
                Token::Element(element) if element.tag > tags::PIXEL_SPACING => break,
                Token::Element(element) => {
                    if let Some(at) = wanted.iter().position(|it| *it == element.tag) {
                        texts[at] = String::from_utf8_lossy(&walker.value_head(256)?).trim().to_owned();
                    }
                }
                _ => walker.skip_attribute(&token)?,
            }
        }
        let [letters, cosines, spacing] = texts;
        if cosines.is_empty() {
            return Ok(Self { sides: letters.chars().next().and_then(sides_towards), column_mm: None });
        }
        let column_mm = spacing.split('\\').nth(1).and_then(decimal).filter(|it| *it > 0.0);
        Ok(Self { sides: sides_along(&cosines), column_mm })
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_letters_follow_the_rows_direction() {
        for (cosines, expected) in [
            (r"1\0\0\0\1\0", Some(['R', 'L'])),
            (r"-1\0\0\0\-1\0", Some(['L', 'R'])),
            (r"0\1\0\0\0\-1", Some(['A', 'P'])),
            (r"0.7\0.7\0\0\0\-1", None),
        ] {
            assert_eq!(super::sides_along(cosines), expected, "{cosines}");
        }
    }
}

//! Where frames lie in the patient, and the order in which a series is scrolled.

use dicom_dictionary_std::tags;

use super::display::Display;
use crate::frames::FRAMES_MAX;
use crate::pixels::PixelError;
use crate::source::Source;
use crate::syntax::TransferSyntax;
use crate::values;

/// The least cosine between the normals of parallel slices.
const PARALLEL_MIN: f64 = 0.999;
/// Slices that are closer share a position.
const GAP_MM_MIN: f64 = 0.01;
/// How far a gap may be from a multiple of the smallest, as a share of that.
const UNEVENNESS_MAX: f64 = 0.2;

/// A frame's plane in the patient's coordinates.
#[derive(Clone, Copy, Debug)]
pub struct Plane {
    /// Of the first pixel.
    pub position: [f64; 3],
    pub normal: [f64; 3],
    acquisition: Option<i64>,
}

/// The planes of one object's frames.
#[derive(Default)]
#[non_exhaustive]
pub struct Placement {
    pub is_localizer: bool,
    /// The last frame's direction cosines.
    pub orientation: Option<[f64; 6]>,
    /// The centre and width of the last frame's window.
    pub window: Option<[f64; 2]>,
    pub planes: Vec<Option<Plane>>,
}

impl Placement {
    /// Reads no pixels.
    pub fn read(source: Box<dyn Source + '_>, syntax: &TransferSyntax, frames: usize) -> Result<Self, PixelError> {
        Ok(Self::of(&Display::read(source, syntax)?, frames))
    }

    pub(super) fn of(display: &Display, frames: usize) -> Self {
        let planes = (1..=frames.min(FRAMES_MAX)).map(|frame| Plane::of(display, frame)).collect();
        let orientation = display.numbers(frames, tags::IMAGE_ORIENTATION_PATIENT);
        let window = display.window(frames).map(|it| [it.level.center, it.level.width]);
        Self { is_localizer: display.is_of_type("LOCALIZER"), orientation, window, planes }
    }
}

fn dot(one: [f64; 3], other: [f64; 3]) -> f64 {
    one.iter().zip(other).map(|(one, other)| one * other).sum()
}

impl Plane {
    fn of(display: &Display, frame: usize) -> Option<Self> {
        let [a, b, c, x, y, z] = display.numbers::<6>(frame, tags::IMAGE_ORIENTATION_PATIENT)?;
        let normal = [b * z - c * y, c * x - a * z, a * y - b * x];
        let length = Some(dot(normal, normal).sqrt()).filter(|it| it.is_normal())?;
        Some(Self {
            position: display.numbers(frame, tags::IMAGE_POSITION_PATIENT)?,
            normal: normal.map(|it| it / length),
            acquisition: display.stated(frame, tags::ACQUISITION_NUMBER).and_then(values::integer),
        })
    }

    /// The indexes of planes in anatomical order, in the direction that their numbering mostly takes. `None` unless
    /// they are one stack, since sorting would shuffle the phases, echoes or views that share a series.
    pub fn anatomical_order(numbered: &[Self]) -> Option<Vec<usize>> {
        let normal = numbered.first()?.normal;
        let level = |index: usize| dot(numbered[index].position, normal);
        let runs =
            |order: &[usize]| order.chunk_by(|a, b| numbered[*a].acquisition == numbered[*b].acquisition).count();
        let mut order = Vec::from_iter(0..numbered.len());
        let (numbered_runs, falls) = (runs(&order), order.windows(2).filter(|it| level(it[1]) < level(it[0])).count());
        order.sort_by(|one, other| level(*one).total_cmp(&level(*other)));
        let gaps = Vec::from_iter(order.windows(2).map(|it| level(it[1]) - level(it[0])));
        let least = gaps.iter().copied().fold(f64::MAX, f64::min);
        if 2 * falls > gaps.len() {
            order.reverse();
        }
        let is_even = gaps.iter().all(|gap| (gap / least - (gap / least).round()).abs() <= UNEVENNESS_MAX);
        let is_parallel = numbered.iter().all(|it| dot(it.normal, normal) >= PARALLEL_MIN);
        let is_stack = is_parallel && least >= GAP_MM_MIN && (is_even || order.is_sorted());
        (is_stack && runs(&order) <= numbered_runs).then_some(order)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_stack_is_sorted_by_position() {
        let axial = |z: f64, acquisition| Plane { position: [0.0, 0.0, z], normal: [0.0, 0.0, 1.0], acquisition };
        for (name, levels, acquisitions, expected) in [
            ("downwards", [9.0, 6.0, 3.0, 0.0], [1, 1, 2, 2], Some(vec![0, 1, 2, 3])),
            ("of two thicknesses", [0.0, 2.0, 7.0, 12.0], [1; 4], Some(vec![0, 1, 2, 3])),
            ("interleaved", [0.0, 6.0, 3.0, 9.0], [1; 4], Some(vec![0, 2, 1, 3])),
            ("shuffled, with a gap", [6.0, 3.0, 12.0, 0.0], [1; 4], Some(vec![2, 0, 1, 3])),
            ("two phases", [0.0, 3.0, 0.0, 3.0], [1; 4], None),
            ("two shifted phases", [0.0, 5.0, 2.0, 7.0], [1; 4], None),
            ("two acquisitions", [0.0, 6.0, 3.0, 9.0], [1, 1, 2, 2], None),
        ] {
            let planes = [0, 1, 2, 3].map(|at: usize| axial(levels[at], Some(acquisitions[at])));
            assert_eq!(Plane::anatomical_order(&planes), expected, "{name}");
        }
        let sagittal = Plane { normal: [1.0, 0.0, 0.0], ..axial(3.0, None) };
        assert_eq!(Plane::anatomical_order(&[axial(0.0, None), sagittal]), None);
    }
}

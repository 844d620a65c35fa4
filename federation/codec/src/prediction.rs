//! Turns pixels into byte planes of prediction errors, and back, with the median predictor of JPEG-LS (ITU-T T.87).
//!
//! Samples are one sequence, in which the row above lies `columns` samples back. A group may therefore begin anywhere
//! in a row or a frame. All arithmetic wraps, so the transform is reversible for any bytes.

use std::num::NonZeroU16;
use std::ops::Range;

use crate::layout::{PixelLayout, SampleFormat};

const HEADER_BYTES: usize = 11;

/// The whole pixels in a group. Invariant: they end within it.
pub struct Region {
    format: SampleFormat,
    columns: NonZeroU16,
    start: u32,
    pixels: u32,
}

impl Region {
    /// The pixels in the `size` bytes at `offset` of an object, if there are any.
    pub fn within(layout: &PixelLayout, offset: u64, size: usize) -> Option<Self> {
        let raster = layout.raster?;
        let pixel_bytes = raster.format.pixel_bytes() as u64;
        let skipped = offset.saturating_sub(layout.start).checked_next_multiple_of(pixel_bytes)?;
        let first = layout.start.checked_add(skipped)?;
        let end = layout.start.saturating_add(raster.bytes.into()).min(offset.saturating_add(size as u64));
        let pixels = u32::try_from(end.checked_sub(first)? / pixel_bytes).ok().filter(|pixels| *pixels > 0)?;
        Some(Self { format: raster.format, columns: raster.columns, start: (first - offset).try_into().ok()?, pixels })
    }

    /// Reads the header of a block that decodes to `size` bytes.
    pub fn from_header(header: [u8; HEADER_BYTES], size: usize) -> Option<Self> {
        let [format, c0, c1, s0, s1, s2, s3, pixels @ ..] = header;
        let format = SampleFormat::ALL.into_iter().find(|known| *known as u8 == format)?;
        let columns = NonZeroU16::new(u16::from_le_bytes([c0, c1]))?;
        let (start, pixels) = (u32::from_le_bytes([s0, s1, s2, s3]), u32::from_le_bytes(pixels));
        let end = u64::from(start) + u64::from(pixels) * format.pixel_bytes() as u64;
        (pixels > 0 && end <= size as u64).then_some(Self { format, columns, start, pixels })
    }

    pub fn header(&self) -> [u8; HEADER_BYTES] {
        let [c0, c1] = self.columns.get().to_le_bytes();
        let ([s0, s1, s2, s3], [p0, p1, p2, p3]) = (self.start.to_le_bytes(), self.pixels.to_le_bytes());
        [self.format as u8, c0, c1, s0, s1, s2, s3, p0, p1, p2, p3]
    }

    pub fn range(&self) -> Range<usize> {
        let start = self.start as usize;
        start..start + self.pixels as usize * self.format.pixel_bytes()
    }

    /// The planes of the pixels in `group`, which together are as long as those.
    pub fn planes(&self, group: &[u8]) -> Vec<Vec<u8>> {
        let (bytes, columns) = (&group[self.range()], self.columns.get().into());
        let narrow = |samples: Vec<u16>| errors(&samples, columns).into_iter().map(|error| error as u8).collect();
        match self.format {
            SampleFormat::Unsigned8 => vec![narrow(bytes.iter().map(|byte| u16::from(*byte)).collect())],
            SampleFormat::Rgb8 => {
                let channel =
                    |at: usize| bytes.as_chunks().0.iter().map(|rgb| subtract_green(*rgb)[at].into()).collect();
                (0..3).map(|at| narrow(channel(at))).collect()
            }
            wide => {
                let samples: Vec<u16> = bytes.as_chunks().0.iter().map(|pair| read_sample(wide, *pair)).collect();
                let errors = errors(&samples, columns);
                [0, 8].map(|shift| errors.iter().map(|error| (zigzag(*error) >> shift) as u8).collect()).into()
            }
        }
    }

    /// Replaces the planes in `group` with the pixels that they were made from.
    pub fn restore(&self, group: &mut [u8]) {
        let (bytes, columns, pixels) = (&mut group[self.range()], self.columns.get().into(), self.pixels as usize);
        match self.format {
            SampleFormat::Unsigned8 => restore_narrow(bytes, columns),
            SampleFormat::Rgb8 => {
                bytes.chunks_exact_mut(pixels).for_each(|plane| restore_narrow(plane, columns));
                let planes = bytes.to_vec();
                let channels = planes.iter().zip(&planes[pixels..]).zip(&planes[2 * pixels..]);
                for (rgb, ((red, green), blue)) in bytes.as_chunks_mut().0.iter_mut().zip(channels) {
                    *rgb = add_green([*red, *green, *blue]);
                }
            }
            wide => {
                let halves = bytes.iter().zip(&bytes[pixels..]);
                let mut samples: Vec<u16> =
                    halves.map(|(low, high)| unzigzag(u16::from_le_bytes([*low, *high]))).collect();
                add_predictions(&mut samples, columns, u16::MAX);
                for (pair, sample) in bytes.as_chunks_mut().0.iter_mut().zip(samples) {
                    *pair = write_sample(wide, sample);
                }
            }
        }
    }
}

/// The median of `left`, `above` and `left + above - diagonal`.
fn predict(left: u16, above: u16, diagonal: u16) -> u16 {
    let (left, above) = (i32::from(left), i32::from(above));
    let gradient = left.wrapping_add(above.wrapping_sub(diagonal.into()));
    gradient.min(left.max(above)).max(left.min(above)) as u16
}

/// Each sample less its prediction. The first row and the sample after it lack a diagonal neighbour, and are predicted
/// by their predecessors.
fn errors(samples: &[u16], columns: usize) -> Vec<u16> {
    let (first, rest) = samples.split_at(samples.len().min(columns + 1));
    let mut errors = Vec::with_capacity(samples.len());
    errors.extend(first.iter().zip([&0].into_iter().chain(first)).map(|(sample, left)| sample.wrapping_sub(*left)));
    if !rest.is_empty() {
        let neighbours = samples[columns..].iter().zip(&samples[1..]).zip(samples);
        let predictions = neighbours.map(|((left, above), diagonal)| predict(*left, *above, *diagonal));
        errors.extend(rest.iter().zip(predictions).map(|(sample, prediction)| sample.wrapping_sub(prediction)));
    }
    errors
}

/// The inverse of [`errors`], in place, for samples that have the bits of `mask`.
fn add_predictions(values: &mut [u16], columns: usize, mask: u16) {
    let mut left = 0;
    for value in values.iter_mut().take(columns + 1) {
        left = value.wrapping_add(left) & mask;
        *value = left;
    }
    for start in (columns + 1..values.len()).step_by(columns) {
        let (done, rest) = values.split_at_mut(start);
        for (value, upper) in rest.iter_mut().zip(done[start - columns - 1..].windows(2)) {
            left = value.wrapping_add(predict(left, upper[1], upper[0])) & mask;
            *value = left;
        }
    }
}

fn restore_narrow(plane: &mut [u8], columns: usize) {
    let mut samples: Vec<u16> = plane.iter().map(|error| u16::from(*error)).collect();
    add_predictions(&mut samples, columns, u8::MAX.into());
    plane.iter_mut().zip(samples).for_each(|(byte, sample)| *byte = sample as u8);
}

/// Orders errors as 0, -1, 1, -2, ..., so that small ones of either sign have a high byte of zero.
fn zigzag(error: u16) -> u16 {
    (error << 1) ^ (error >> 15).wrapping_neg()
}

fn unzigzag(code: u16) -> u16 {
    (code >> 1) ^ (code & 1).wrapping_neg()
}

/// Makes red and blue constant wherever a colour image is grey.
fn subtract_green([red, green, blue]: [u8; 3]) -> [u8; 3] {
    [red.wrapping_sub(green) ^ 0x80, green, blue.wrapping_sub(green) ^ 0x80]
}

fn add_green([red, green, blue]: [u8; 3]) -> [u8; 3] {
    [(red ^ 0x80).wrapping_add(green), green, (blue ^ 0x80).wrapping_add(green)]
}

/// Flips the sign bit of a signed sample, so that -1 and 0 are neighbours.
fn read_sample(format: SampleFormat, pair: [u8; 2]) -> u16 {
    (if is_big_endian(format) { u16::from_be_bytes(pair) } else { u16::from_le_bytes(pair) }) ^ sign_bit(format)
}

fn write_sample(format: SampleFormat, sample: u16) -> [u8; 2] {
    let sample = sample ^ sign_bit(format);
    if is_big_endian(format) { sample.to_be_bytes() } else { sample.to_le_bytes() }
}

fn is_big_endian(format: SampleFormat) -> bool {
    matches!(format, SampleFormat::Unsigned16Big | SampleFormat::Signed16Big)
}

fn sign_bit(format: SampleFormat) -> u16 {
    if matches!(format, SampleFormat::Signed16Little | SampleFormat::Signed16Big) { 0x8000 } else { 0 }
}

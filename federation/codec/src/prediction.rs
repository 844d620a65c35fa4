//! Turns pixels into byte planes of prediction errors, and back, with the median predictor of JPEG-LS (ITU-T T.87).
//!
//! Samples are one sequence, in which the row above lies `columns` samples back. A group may therefore begin anywhere
//! in a row or a frame. All arithmetic wraps, so the transform is reversible for any bytes.
//!
//! Every format is mapped to `i16` in the order of its values, since all processors compare vectors of those. The loops
//! are written for the compiler to vectorise: slices of one length, and no arithmetic that is checked for overflow.

use std::num::NonZeroU16;
use std::ops::Range;

use crate::layout::{PixelLayout, SampleFormat};
use crate::rows::Rows;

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

    /// Whether samples have 16 bits.
    pub fn is_wide(&self) -> bool {
        self.format.pixel_bytes() == 2
    }

    /// The length of a plane.
    pub fn pixels(&self) -> usize {
        self.pixels as usize
    }

    /// Writes the planes of the pixels in `bytes`. Both have the length of the region.
    pub fn predict(&self, bytes: &[u8], planes: &mut [u8]) {
        let (columns, flip) = (self.columns.get().into(), sign_flip(self.format));
        match self.format {
            SampleFormat::Unsigned8 => predict_narrow(bytes, columns, planes),
            SampleFormat::Rgb8 => {
                let [mut reds, mut greens, mut blues] = [(); 3].map(|()| vec![0; self.pixels()]);
                for (((red, green), blue), rgb) in
                    reds.iter_mut().zip(&mut greens).zip(&mut blues).zip(bytes.as_chunks().0)
                {
                    [*red, *green, *blue] = subtract_green(*rgb);
                }
                for (samples, plane) in [reds, greens, blues].iter().zip(planes.chunks_mut(self.pixels())) {
                    predict_narrow(samples, columns, plane);
                }
            }
            SampleFormat::Unsigned16Little | SampleFormat::Signed16Little => {
                predict_wide(bytes, columns, planes, move |pair| i16::from_le_bytes(pair) ^ flip);
            }
            SampleFormat::Unsigned16Big | SampleFormat::Signed16Big => {
                predict_wide(bytes, columns, planes, move |pair| i16::from_be_bytes(pair) ^ flip);
            }
        }
    }

    /// The inverse of [`Self::predict`].
    pub fn restore(&self, planes: &[u8], bytes: &mut [u8]) {
        let (columns, flip) = (self.pixels().min(self.columns.get().into()), sign_flip(self.format));
        match self.format {
            SampleFormat::Unsigned8 => restore_grey(planes, columns, bytes),
            SampleFormat::Rgb8 => restore_rgb(planes, columns, bytes.as_chunks_mut().0),
            SampleFormat::Unsigned16Little | SampleFormat::Signed16Little => {
                restore_wide(planes, columns, bytes, move |sample| (sample ^ flip).to_le_bytes());
            }
            SampleFormat::Unsigned16Big | SampleFormat::Signed16Big => {
                restore_wide(planes, columns, bytes, move |sample| (sample ^ flip).to_be_bytes());
            }
        }
    }
}

/// The prediction, which is the median of `left`, `above` and `left + above - diagonal`, equals `left + above` less this
/// median of the neighbours. That form needs no wider type.
fn median<T: Ord + Copy>(left: T, above: T, diagonal: T) -> T {
    left.max(above.min(diagonal)).min(above.max(diagonal))
}

/// The samples from the one at `columns + 1`, each followed by its left, upper and diagonal neighbours. Earlier samples
/// lack a diagonal neighbour, and are predicted by their left ones.
fn neighbourhoods<T: Copy>(samples: &[T], columns: usize) -> impl Iterator<Item = (T, T, T, T)> {
    let from = |start: usize| samples.get(start..).unwrap_or_default();
    let all = from(columns + 1).iter().zip(from(columns)).zip(from(1)).zip(samples);
    all.map(|(((sample, left), above), diagonal)| (*sample, *left, *above, *diagonal))
}

fn predict_narrow(samples: &[u8], columns: usize, plane: &mut [u8]) {
    let (first, rest) = plane.split_at_mut(samples.len().min(columns + 1));
    let mut left = 0;
    for (error, sample) in first.iter_mut().zip(samples) {
        (*error, left) = (sample.wrapping_sub(left), *sample);
    }
    for (error, (sample, left, above, diagonal)) in rest.iter_mut().zip(neighbourhoods(samples, columns)) {
        *error = sample.wrapping_sub(left).wrapping_sub(above).wrapping_add(median(left, above, diagonal));
    }
}

fn predict_wide(bytes: &[u8], columns: usize, planes: &mut [u8], read: impl Fn([u8; 2]) -> i16) {
    let pairs = bytes.as_chunks().0;
    let (lows, highs) = planes.split_at_mut(pairs.len());
    let first = pairs.len().min(columns + 1);
    let mut left = i16::MIN;
    for ((low, high), pair) in lows.iter_mut().zip(&mut *highs).zip(&pairs[..first]) {
        [*low, *high] = zigzag(read(*pair).wrapping_sub(left));
        left = read(*pair);
    }
    let rest = lows[first..].iter_mut().zip(&mut highs[first..]);
    for ((low, high), (sample, left, above, diagonal)) in rest.zip(neighbourhoods(pairs, columns)) {
        let (left, above) = (read(left), read(above));
        let prediction = left.wrapping_add(above).wrapping_sub(median(left, above, read(diagonal)));
        [*low, *high] = zigzag(read(sample).wrapping_sub(prediction));
    }
}

fn restore_wide(planes: &[u8], columns: usize, bytes: &mut [u8], write: impl Fn(i16) -> [u8; 2]) {
    let (pairs, mut rows) = (bytes.as_chunks_mut().0, Rows::new(columns));
    let (lows, highs) = planes.split_at(pairs.len());
    for ((row, lows), highs) in pairs.chunks_mut(columns).zip(lows.chunks(columns)).zip(highs.chunks(columns)) {
        let samples = rows.restore(lows.iter().zip(highs).map(|(low, high)| unzigzag(*low, *high)));
        row.iter_mut().zip(samples).for_each(|(pair, sample)| *pair = write(*sample));
    }
}

fn restore_grey(plane: &[u8], columns: usize, bytes: &mut [u8]) {
    let mut rows = Rows::new(columns);
    for (row, errors) in bytes.chunks_mut(columns).zip(plane.chunks(columns)) {
        row.iter_mut().zip(narrow_row(&mut rows, errors)).for_each(|(byte, sample)| *byte = sample);
    }
}

fn restore_rgb(planes: &[u8], columns: usize, pixels: &mut [[u8; 3]]) {
    let mut channels = [0, 1, 2].map(|at| (Rows::new(columns), &planes[at * pixels.len()..]));
    for (number, row) in pixels.chunks_mut(columns).enumerate() {
        let [reds, greens, blues] =
            channels.each_mut().map(|(rows, plane)| narrow_row(rows, &plane[number * columns..][..row.len()]));
        for (((rgb, red), green), blue) in row.iter_mut().zip(reds).zip(greens).zip(blues) {
            *rgb = add_green([red, green, blue]);
        }
    }
}

/// Restores bytes as the high halves of samples, where they wrap as bytes do.
fn narrow_row(rows: &mut Rows, errors: &[u8]) -> impl Iterator<Item = u8> {
    let samples = rows.restore(errors.iter().map(|error| i16::from(*error) << 8));
    samples.iter().map(|sample| ((sample ^ i16::MIN) >> 8) as u8)
}

/// Orders errors as 0, -1, 1, -2, ..., so that small ones of either sign have a high byte of zero.
fn zigzag(error: i16) -> [u8; 2] {
    ((error << 1) ^ (error >> 15)).to_le_bytes()
}

fn unzigzag(low: u8, high: u8) -> i16 {
    let code = u16::from_le_bytes([low, high]);
    ((code >> 1) ^ (code & 1).wrapping_neg()) as i16
}

/// Makes red and blue constant wherever a colour image is grey.
fn subtract_green([red, green, blue]: [u8; 3]) -> [u8; 3] {
    [red.wrapping_sub(green) ^ 0x80, green, blue.wrapping_sub(green) ^ 0x80]
}

fn add_green([red, green, blue]: [u8; 3]) -> [u8; 3] {
    [(red ^ 0x80).wrapping_add(green), green, (blue ^ 0x80).wrapping_add(green)]
}

/// The bit to flip so that unsigned samples keep their order as `i16`.
fn sign_flip(format: SampleFormat) -> i16 {
    if matches!(format, SampleFormat::Signed16Little | SampleFormat::Signed16Big) { 0 } else { i16::MIN }
}

//! Looks at the masked pixels of every frame for the strokes of text, and for the outline of a head.
//!
//! Both are heuristics that only add reasons for a review. They sample rows, and keep no more than a thumbnail.

use dicom_dictionary_std::tags;
use tessera_clinical::screening::{Appearance, TextCells};

use super::appearance::{family, group_of, numbers, orientation, spacing};
use super::header::Item;

/// Legible text is higher than this.
const ROW_STEP: usize = 4;
const STROKES_MIN: usize = 4;
const CONTRAST_MIN: i32 = 96;
const THUMBNAIL_SIDE: usize = 64;
const TISSUE_HU_MIN: f64 = -400.0;
/// Anything thinner is taken for the table or the head rest.
const TISSUE_MM_MIN: f64 = 15.0;
const HEAD_WIDTH_MM_MAX: f64 = 210.0;
const HEAD_DEPTH_MM_MIN: f64 = 90.0;
const TABLE_DEPTH_MM_MAX: f64 = 30.0;

pub struct Scanner {
    rows: usize,
    columns: usize,
    bits: usize,
    /// Maps unsigned words to signed ones of the same order.
    bias: i16,
    is_rgb: bool,
    is_inverted: bool,
    /// The green of each index, if there is a plain palette.
    palette: Option<[u8; 256]>,
    outline: Option<Outline>,
    line: Vec<i16>,
    text: TextCells,
}

impl Scanner {
    pub fn new(top: &Item, class: &str) -> Self {
        let [rows, columns, bits] =
            [tags::ROWS, tags::COLUMNS, tags::BITS_ALLOCATED].map(|it| top.short(it).unwrap_or(0).max(1));
        let bias = if bits == 16 && top.short(tags::PIXEL_REPRESENTATION) != Some(1) { i16::MIN } else { 0 };
        let colours = top.text(tags::PHOTOMETRIC_INTERPRETATION);
        let green = top.bytes(tags::GREEN_PALETTE_COLOR_LOOKUP_TABLE_DATA);
        // Some devices put 8-bit entries in the low half of each word.
        let half = usize::from(green.iter().skip(1).step_by(2).any(|it| *it > 0));
        let palette: Option<[u8; 256]> = match green.len() {
            512 => Some(std::array::from_fn(|it| green[2 * it + half])),
            _ => green.try_into().ok(),
        };
        Self {
            rows,
            columns,
            bits,
            bias,
            is_rgb: colours == "RGB",
            is_inverted: colours == "MONOCHROME1",
            palette: palette.filter(|_| colours == "PALETTE COLOR"),
            outline: Outline::new(top, class, [rows, columns], bias),
            line: Vec::new(),
            text: TextCells::default(),
        }
    }

    /// Takes whole rows in order. `first` counts the rows before them, in all frames and planes.
    pub fn scan(&mut self, first: usize, row_bytes: usize, piece: &[u8]) {
        if !matches!(self.bits, 8 | 16) {
            return;
        }
        for (number, row) in (first..).zip(piece.chunks_exact(row_bytes)) {
            let number = number % self.rows;
            if number.is_multiple_of(ROW_STEP) {
                self.read_line(row);
                self.find_text(number);
            }
            if let Some(outline) = &mut self.outline {
                outline.add(number, self.rows, &self.line);
            }
        }
    }

    pub fn finish(self, found: &mut Appearance) {
        (found.text, found.narrow_outline) = (self.text, self.outline.map_or(0.0, |it| it.widest));
    }

    /// One brightness for each pixel.
    fn read_line(&mut self, row: &[u8]) {
        let (line, bias, size) = (&mut self.line, self.bias, (row.len() / self.columns).max(1));
        let pixels = row.chunks_exact(size);
        line.clear();
        match (self.bits, size, &self.palette) {
            (16, 2, _) => line.extend(row.as_chunks::<2>().0.iter().map(|it| i16::from_le_bytes(*it) ^ bias)),
            (16, ..) => line.extend(pixels.map(|it| i16::from_le_bytes([it[0], it[1]]) ^ bias)),
            (_, 1, Some(palette)) => line.extend(row.iter().map(|it| i16::from(palette[usize::from(*it)]))),
            // Two brightnesses, then their shared colour.
            (_, 2, _) => line.extend(row.as_chunks::<4>().0.iter().flat_map(|it| [it[0], it[1]]).map(i16::from)),
            (_, 3, _) if self.is_rgb => line.extend(pixels.map(|it| i16::from(it[0].max(it[1]).max(it[2])))),
            _ => line.extend(pixels.map(|it| i16::from(it[0]))),
        }
    }

    fn find_text(&mut self, row: usize) {
        let is_screen = self.bits == 8;
        for (cell, pixels) in self.line.chunks(TextCells::width(self.columns)).enumerate() {
            let may_be_dark = is_screen || self.is_inverted;
            if has_strokes(pixels, 0, is_screen) || (may_be_dark && has_strokes(pixels, -1, is_screen)) {
                self.text.insert(row, self.rows, cell);
            }
        }
    }
}

/// Drawn text jumps to exactly one value again and again, which tissue does not. On a screen it may be smoothed or
/// compressed, and then shows against a flat background. A `flip` of -1 inverts the pixels.
fn has_strokes(pixels: &[i16], flip: i16, is_screen: bool) -> bool {
    let values = || pixels.iter().map(move |it| *it ^ flip);
    let (low, high) = (values().fold(i16::MAX, i16::min), values().fold(i16::MIN, i16::max));
    let range = i32::from(high) - i32::from(low);
    if range < CONTRAST_MIN {
        return false;
    }
    let [flat, dark, middle, bright] = [1, 2, 4, 5].map(|eighths: i32| (i32::from(low) + range * eighths / 8) as i16);
    // Without a branch, so that it vectorises.
    let jump = |(before, it): (&i16, &i16)| u16::from((*it ^ flip) == high) & u16::from((*before ^ flip) <= middle);
    if usize::from(pixels.iter().zip(&pixels[1..]).map(jump).fold(0, u16::wrapping_add)) >= STROKES_MIN {
        return true;
    }
    if !is_screen || values().filter(|it| *it <= flat).count() * 2 < pixels.len() {
        return false;
    }
    let (mut strokes, mut was_dark) = (0, false);
    for it in values() {
        strokes += usize::from(was_dark && it >= bright);
        was_dark = it <= dark || (was_dark && it < bright);
    }
    strokes >= STROKES_MIN
}

/// Measures the body in axial CT and MR slices.
struct Outline {
    /// Between the thumbnail's rows and between its columns, in pixels and in mm.
    steps: [usize; 2],
    mm: [f64; 2],
    /// The value from which a CT shows tissue. An MR has no scale.
    tissue: Option<f64>,
    thumbnail: Vec<i16>,
    widest: f64,
}

impl Outline {
    fn new(top: &Item, class: &str, [rows, columns]: [usize; 2], bias: i16) -> Option<Self> {
        let is_axial = orientation(top, 0).is_none_or(|it| it[2].abs() < 0.6 && it[5].abs() < 0.6);
        let spacing = spacing(top, 0).filter(|_| is_axial && matches!(family(class), "2" | "4"))?;
        let rescale = group_of(top, 0, tags::PIXEL_VALUE_TRANSFORMATION_SEQUENCE);
        let scale = numbers::<1>(rescale, tags::RESCALE_SLOPE).zip(numbers::<1>(rescale, tags::RESCALE_INTERCEPT));
        let scale = scale.filter(|it| family(class) == "2" && it.0[0] > 0.0);
        let tissue = scale.map(|([slope], [intercept])| (TISSUE_HU_MIN - intercept) / slope + f64::from(bias));
        let steps = [rows.div_ceil(THUMBNAIL_SIDE).next_multiple_of(ROW_STEP), columns.div_ceil(THUMBNAIL_SIDE)];
        let mm = [spacing[0] * steps[0] as f64, spacing[1] * steps[1] as f64];
        Some(Self { steps, mm, tissue, thumbnail: Vec::new(), widest: 0.0 })
    }

    fn add(&mut self, row: usize, rows: usize, line: &[i16]) {
        if row.is_multiple_of(self.steps[0]) {
            self.thumbnail.extend(line.iter().step_by(self.steps[1]));
        }
        if row + 1 == rows {
            self.widest = self.widest.max(self.narrow_width(line.len().div_ceil(self.steps[1]).max(1)));
            self.thumbnail.clear();
        }
    }

    /// The body's width, or 0 if it is too wide or too shallow for a head.
    fn narrow_width(&self, columns: usize) -> f64 {
        let tissue = self.tissue.unwrap_or_else(|| {
            let all = || self.thumbnail.iter().copied();
            (7.0 * f64::from(all().min().unwrap_or(0)) + f64::from(all().max().unwrap_or(0))) / 8.0
        });
        let (mut narrow, mut wide, mut widest) = (0.0, 0.0, 0.0_f64);
        for width in self.thumbnail.chunks(columns).filter_map(|it| self.width(it, tissue as i16)) {
            if width > HEAD_WIDTH_MM_MAX {
                wide += self.mm[0];
            } else {
                (narrow, widest) = (narrow + self.mm[0], widest.max(width));
            }
        }
        if narrow >= HEAD_DEPTH_MM_MIN && wide <= TABLE_DEPTH_MM_MAX { widest } else { 0.0 }
    }

    /// From a row's first tissue to its last. It is infinite if the body goes on beyond both edges.
    fn width(&self, row: &[i16], tissue: i16) -> Option<f64> {
        let run = ((TISSUE_MM_MIN / self.mm[1]).ceil() as usize).max(1);
        let is_tissue = |pixels: &[i16]| pixels.iter().all(|it| *it > tissue);
        let first = row.windows(run).position(is_tissue)?;
        let length = row.windows(run).rposition(is_tissue)? + run - first;
        Some(if length + 2 >= row.len() { f64::INFINITY } else { length as f64 * self.mm[1] })
    }
}

//! Copies the pixels with their masks applied, and searches bytes for known values.

use std::collections::BTreeSet;
use std::io::Write;

use dicom_core::header::VR;
use dicom_dictionary_std::tags;
use memchr::memmem::Finder;
use tessera_clinical::deidentification::{KnownValues, Mask};

use super::DeidentifyError::{self, IdentifierFound, Unsupported};
use super::content::Scanner;
use super::header::{Item, write_header};
use super::spare_bits::SpareBits;
use crate::elements::PIXEL_DATA;
use crate::values;
use crate::walk::Walker;

const PIECE_BYTES: usize = 256 << 10;
/// Searched on both sides of the border between two pieces.
const OVERLAP_BYTES: usize = 128;

pub struct Search(Vec<Finder<'static>>);

impl Search {
    /// Leaves out what pixels would spell by chance: digits and letters are neighbouring grey values.
    pub fn new(known: &KnownValues) -> Self {
        let mut patterns: BTreeSet<Vec<u8>> = BTreeSet::new();
        for value in known.reveal() {
            if !value.is_ascii() {
                let wide = value.encode_utf16().flat_map(u16::to_le_bytes).collect();
                let encoded = [value.as_bytes().to_vec(), encoding_rs::GB18030.encode(value).0.into_owned(), wide];
                patterns.extend(encoded.into_iter().filter(|it| it.len() >= 6));
            } else if value.len() >= 15 || value.bytes().filter(u8::is_ascii_alphabetic).count() >= 9 {
                patterns.extend([value.as_bytes().to_vec(), value.to_ascii_uppercase().into_bytes()]);
            }
        }
        Self(patterns.iter().map(|it| Finder::new(it).into_owned()).collect())
    }

    /// Every second byte of a match is a word's high byte. Those of CT and MR pixels are too small for text, so one
    /// pass rules out most patterns.
    pub fn finds(&self, bytes: &[u8]) -> bool {
        let words = || bytes.as_chunks::<2>().0.iter().map(|it| i16::from_le_bytes(*it));
        let high = (words().fold(i16::MAX, i16::min) >> 8)..=(words().fold(i16::MIN, i16::max) >> 8);
        let fits = |pattern: &[u8]| pattern.iter().step_by(2).all(|it| high.contains(&i16::from(it.cast_signed())));
        self.0.iter().any(|it| (fits(it.needle()) || fits(&it.needle()[1..])) && it.find(bytes).is_some())
    }
}

pub struct Layout {
    rows: usize,
    columns: usize,
    bits: usize,
    /// Of one pixel in one plane.
    pixel_bytes: usize,
    /// Two neighbouring pixels share their colour.
    is_subsampled: bool,
    /// The bits of the last byte that belong to the image.
    last_bits: u8,
    /// Whatever follows the last frame is dropped.
    bytes: usize,
}

impl Layout {
    pub fn of(top: &Item, available: usize, masks: &[Mask]) -> Result<Self, DeidentifyError> {
        let number = |tag| top.short(tag).filter(|it| *it > 0).ok_or(Unsupported);
        let (rows, columns, bits) = (number(tags::ROWS)?, number(tags::COLUMNS)?, number(tags::BITS_ALLOCATED)?);
        let is_subsampled = top.text(tags::PHOTOMETRIC_INTERPRETATION).ends_with("_422");
        let samples = if is_subsampled { 2 } else { number(tags::SAMPLES_PER_PIXEL)? };
        let frames = values::integer(top.text(tags::NUMBER_OF_FRAMES)).unwrap_or(1).max(1) as usize;
        let total = [columns, samples, bits, frames].into_iter().try_fold(rows, usize::checked_mul);
        let bytes = total.ok_or(Unsupported)?.div_ceil(8);
        if bytes > available || samples > 4 || bits > 64 || !(bits.is_multiple_of(8) || masks.is_empty()) {
            return Err(Unsupported);
        }
        let is_planar = !is_subsampled && top.short(tags::PLANAR_CONFIGURATION) == Some(1);
        let pixel_bytes = bits.div_ceil(8) * if is_planar { 1 } else { samples };
        let last_bits = u8::MAX >> ((8 - total.unwrap_or(0) % 8) % 8);
        Ok(Self { rows, columns, bits, pixel_bytes, is_subsampled, last_bits, bytes })
    }

    pub fn copy(
        &self,
        walker: &mut Walker<'_>,
        masks: &[Mask],
        search: &Search,
        spare: Option<SpareBits>,
        scanner: &mut Scanner,
        out: &mut dyn Write,
    ) -> Result<(), DeidentifyError> {
        let (mut head, vr) = (Vec::new(), if self.bits > 8 { VR::OW } else { VR::OB });
        write_header(&mut head, PIXEL_DATA, vr, self.bytes.next_multiple_of(2))?;
        out.write_all(&head)?;
        let row_bytes = self.columns * self.pixel_bytes;
        let (step, mut border) = (PIECE_BYTES.next_multiple_of(row_bytes), Vec::new());
        for done in (0..self.bytes).step_by(step) {
            let mut piece = walker.value_head(step.min(self.bytes - done))?;
            for (number, row) in piece.chunks_exact_mut(row_bytes).enumerate() {
                masks.iter().for_each(|mask| self.blank(row, (done / row_bytes + number) % self.rows, mask));
            }
            border.extend_from_slice(&piece[..OVERLAP_BYTES.min(piece.len())]);
            if search.finds(&border) || search.finds(&piece) {
                return Err(IdentifierFound);
            }
            border = piece[piece.len().saturating_sub(OVERLAP_BYTES)..].to_vec();
            if let Some(spare) = spare {
                spare.clear(&mut piece);
            }
            if let Some(last) = piece.last_mut().filter(|_| done + step >= self.bytes) {
                *last &= self.last_bits;
            }
            scanner.scan(done / row_bytes, row_bytes, &piece);
            out.write_all(&piece)?;
        }
        Ok(out.write_all(&[0][..self.bytes % 2])?)
    }

    fn blank(&self, row: &mut [u8], number: usize, mask: &Mask) {
        let [x, y, width, height] = [mask.x, mask.y, mask.width, mask.height].map(usize::from);
        if (y..y + height).contains(&number) {
            let unit = 1 + usize::from(self.is_subsampled);
            let ends = [x - x % unit, (x + width).next_multiple_of(unit)];
            let [from, to] = ends.map(|it| it.min(self.columns) * self.pixel_bytes);
            row[from..to].fill(0);
        }
    }
}

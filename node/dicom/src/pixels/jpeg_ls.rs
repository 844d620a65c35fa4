//! Encodes frames as JPEG-LS Lossless (PS3.5 8.2.3). Every allocated bit of every sample is kept.

use super::codec::Job;
use super::{Codec, DECODER_BYTES_MIN, DECODING, FRAME_BYTES_MAX, Frame, Image, PixelError, interleave, worker};
use crate::frames::FrameTable;
use crate::source::Source;

/// A trial encodes all frames before the first is sent. Beyond this size, the client would time out.
const TRIAL_BYTES_MAX: u64 = 512 << 20;

/// How much a client wants JPEG-LS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Demand {
    /// It also takes another syntax, so whatever some viewers would show wrongly is refused too.
    Preferred,
    Required,
}

pub(crate) fn unsuitable(what: &str) -> PixelError {
    PixelError::Unsupported(format!("{what} to JPEG-LS"))
}

impl Image {
    pub fn has_pixels(&self) -> bool {
        self.is_encapsulated || self.native_bytes.is_some()
    }

    pub fn is_by_plane(&self) -> bool {
        self.is_planar && self.samples > 1
    }

    /// Fails if the attributes rule JPEG-LS out.
    pub fn check_jpeg_ls(&self) -> Result<(), PixelError> {
        let has_colours = match self.photometric.as_str() {
            "MONOCHROME1" | "MONOCHROME2" | "PALETTE COLOR" => self.samples == 1,
            "RGB" | "YBR_FULL" => self.samples == 3,
            // Decoding turns these into one of the above.
            "YBR_FULL_422" | "YBR_ICT" | "YBR_RCT" => self.samples == 3 && self.is_encapsulated,
            _ => false,
        };
        let fits = matches!(self.bits_allocated, 8 | 16) && (1..=FRAME_BYTES_MAX as u64).contains(&self.frame_bytes());
        if has_colours && fits { Ok(()) } else { Err(unsuitable("pixels of this depth, colour space or size")) }
    }

    /// Fails unless all of these frames are suitable. Their numbers must ascend.
    pub fn try_jpeg_ls(
        &self,
        table: &FrameTable,
        source: &mut dyn Source,
        mut numbers: impl ExactSizeIterator<Item = usize>,
        demand: Demand,
    ) -> Result<(), PixelError> {
        if self.frame_bytes().saturating_mul(numbers.len() as u64) > TRIAL_BYTES_MAX {
            return Err(unsuitable("so many frames"));
        }
        numbers.try_for_each(|number| self.jpeg_ls_frame(table, source, number, demand).map(drop))
    }

    /// As [`Self::frame`], but the bytes are a codestream of even length, with colour by pixel.
    pub fn jpeg_ls_frame(
        &self,
        table: &FrameTable,
        source: &mut dyn Source,
        number: usize,
        demand: Demand,
    ) -> Result<Frame, PixelError> {
        self.check_jpeg_ls()?;
        let (frame, sample_bytes) = (self.frame(table, source, number)?, self.bits_allocated / 8);
        let is_plain = self.uses_only_stored_bits(&frame.bytes);
        // Viewers mask the other bits of native pixels, but not all of them do so after decoding.
        if !is_plain && demand == Demand::Preferred {
            return Err(unsuitable("samples with bits beyond Bits Stored"));
        }
        // JPEG-LS has no sign, and not every decoder extends one. Nor does every decoder widen bytes to words.
        let can_narrow = is_plain && !self.is_signed && self.bits_stored.div_ceil(8) == sample_bytes;
        let precision = if can_narrow { self.bits_stored.max(2) } else { self.bits_allocated };
        let _encoding = DECODING.take((4 * frame.bytes.len()).max(DECODER_BYTES_MIN))?;
        let stored = match frame.is_planar && self.samples > 1 {
            true => interleave(&frame.bytes, self.samples.into(), sample_bytes.into()),
            false => frame.bytes,
        };
        let Self { rows, columns, samples, .. } = *self;
        let job = Job { codec: Codec::JpegLs, rows, columns, samples, sample_bytes, stored };
        let mut bytes = worker::encode(job, precision as u8).map_err(|error| match error {
            PixelError::Malformed(why) => unsuitable(&format!("a frame that does not compress ({why})")),
            error => error,
        })?;
        bytes.resize(bytes.len().next_multiple_of(2), 0);
        Ok(Frame { bytes, is_planar: false, ..frame })
    }

    /// Whether all other bits are zero, or repeat the sign.
    fn uses_only_stored_bits(&self, bytes: &[u8]) -> bool {
        let stored = self.bits_stored;
        if !(1..=self.bits_allocated).contains(&stored) || self.high_bit.is_some_and(|it| it != stored - 1) {
            return false;
        }
        let bias = u16::from(self.is_signed) << (stored - 1);
        let used = match self.bits_allocated {
            8 => bytes.iter().fold(0, |all, it| all | it.wrapping_add(bias as u8)).into(),
            _ => bytes.as_chunks().0.iter().fold(0_u16, |all, it| all | u16::from_le_bytes(*it).wrapping_add(bias)),
        };
        u32::from(used) >> stored == 0
    }
}

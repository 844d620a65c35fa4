//! Reads one frame of an image as uncompressed samples, for transcoding and rendering.
//!
//! A compressed frame's own header is checked against the data set before a codec sees it, so a decoded frame always has
//! the size that the attributes declare. All frames in memory together stay within one budget for the process.

mod budget;
mod codec;
mod codestream;
mod image;
mod jpeg_ls;
pub mod worker;

use std::io;

use self::budget::Budget;
pub(crate) use self::budget::Lease;
use self::codec::Job;
pub(crate) use self::codestream::Codec;
use self::codestream::Codestream;
pub use self::image::Image;
pub use self::jpeg_ls::Demand;
pub(crate) use self::jpeg_ls::unsuitable;
use crate::frames::{FrameReadError, FrameTable, FramesError};
use crate::json_values::swap_words;
use crate::source::{Source, SourceError};
use crate::walk::WalkError;

/// The largest frame that is decoded or rendered, uncompressed. A photograph of 24 megapixels has 74 MB.
pub const FRAME_BYTES_MAX: usize = 80 << 20;

/// Frames and rendered images that wait for their clients.
static HELD: Budget = Budget::new(160 << 20);
/// The working memory of the codecs. It never waits for a client.
static DECODING: Budget = Budget::new(128 << 20);
/// The least that a decoder is charged, which limits them to four at once.
const DECODER_BYTES_MIN: usize = 32 << 20;

/// Opens a data set at its start. Frames are found in one pass and read in another.
pub type Open<'o, 'a> = &'o dyn Fn() -> io::Result<Box<dyn Source + 'a>>;

/// Why an object cannot be transcoded or rendered.
#[derive(Debug, thiserror::Error)]
pub enum PixelError {
    #[error("cannot convert {0}; retrieve the object in its stored transfer syntax")]
    Unsupported(String),
    #[error("cannot decode the image: {0}; resend it from its device or PACS")]
    Malformed(String),
    #[error("too many images are being decoded; try again in a few seconds")]
    Busy,
    #[error("cannot read the stored object: {0}; see `tessera status`")]
    Read(io::Error),
    #[error("cannot start the image decoder: {0}; check the node's memory and process limits")]
    Worker(io::Error),
}

impl PixelError {
    fn malformed(why: impl ToString) -> Self {
        Self::Malformed(why.to_string())
    }
}

impl From<WalkError> for PixelError {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Read(error) => Self::Read(error),
            error => Self::malformed(error),
        }
    }
}

impl From<SourceError> for PixelError {
    fn from(error: SourceError) -> Self {
        match error {
            SourceError::Io(error) => Self::Read(error),
            error => Self::malformed(error),
        }
    }
}

impl From<FrameReadError> for PixelError {
    fn from(error: FrameReadError) -> Self {
        match error {
            FrameReadError::Read(error) => error.into(),
            error => Self::malformed(error),
        }
    }
}

impl From<FramesError> for PixelError {
    fn from(error: FramesError) -> Self {
        match error {
            FramesError::Walk(error) => error.into(),
            error => Self::malformed(error),
        }
    }
}

/// Whether there is a codec for this transfer syntax.
pub fn can_decode(transfer_syntax: &str) -> bool {
    Codec::of(transfer_syntax).is_some()
}

/// Decodes an 8-bit JPEG file to grey or RGB samples of this shape: its own, or a half or a quarter of each side.
/// Waits for memory.
pub(crate) fn decode_jpeg(stored: Vec<u8>, rows: u16, columns: u16, samples: u16) -> Result<Vec<u8>, PixelError> {
    let job = Job { codec: Codec::Jpeg, rows, columns, samples, sample_bytes: 1, stored };
    let _decoding = DECODING.take((2 * job.decoded_bytes()).max(DECODER_BYTES_MIN))?;
    worker::decode_picture(job)
}

/// One frame's samples in little endian order, each with the image's Bits Allocated.
pub struct Frame {
    pub bytes: Vec<u8>,
    /// The Photometric Interpretation of these bytes, which a codec may have changed.
    pub photometric: String,
    /// Colour by plane. Decoded frames are always by pixel.
    pub is_planar: bool,
    /// The Lossy Image Compression Method, if the codestream shows a loss.
    pub lossy_method: Option<&'static str>,
    pub(crate) lease: Lease,
}

impl AsRef<[u8]> for Frame {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Image {
    /// Reads frame `number`, counted from 1, and decodes it if necessary. `source` must not be past it. Waits for memory.
    pub fn frame(&self, table: &FrameTable, source: &mut dyn Source, number: usize) -> Result<Frame, PixelError> {
        self.frame_with_room(table, source, number, 0)
    }

    /// As [`Self::frame`], with `extra_bytes` of the budget for what the caller makes of it.
    pub(crate) fn frame_with_room(
        &self,
        table: &FrameTable,
        source: &mut dyn Source,
        number: usize,
        extra_bytes: usize,
    ) -> Result<Frame, PixelError> {
        let (stored_bytes, frame_bytes) = (table.bytes(number)?, self.frame_bytes());
        if stored_bytes.max(frame_bytes) > FRAME_BYTES_MAX as u64 {
            return Err(PixelError::Unsupported(format!("a frame of more than {} MiB", FRAME_BYTES_MAX >> 20)));
        }
        let (stored_bytes, frame_bytes) = (stored_bytes as usize, frame_bytes as usize);
        let lease = HELD.take(frame_bytes + extra_bytes)?;
        let mut read = || {
            let mut bytes = Vec::with_capacity(stored_bytes);
            let append = |piece: Vec<u8>| {
                bytes.extend_from_slice(&piece);
                Ok::<_, PixelError>(())
            };
            table.read(source, number, append).map(|()| bytes)
        };
        if !table.is_encapsulated() {
            let (photometric, is_planar) = (self.photometric.clone(), self.is_planar);
            return Ok(Frame { bytes: read()?, photometric, is_planar, lossy_method: None, lease });
        }
        // JPEG 2000 holds every sample in 32 bits, twice.
        let _decoding = DECODING.take((2 * stored_bytes + 8 * frame_bytes).max(DECODER_BYTES_MIN))?;
        self.decode(read()?, lease)
    }

    fn decode(&self, mut stored: Vec<u8>, lease: Lease) -> Result<Frame, PixelError> {
        let unknown = || PixelError::Unsupported(format!("transfer syntax {}", self.transfer_syntax));
        let codec = Codec::of(self.transfer_syntax.as_str()).ok_or_else(unknown)?;
        let stream = Codestream::prepare(codec, &mut stored, self)?;
        let word_bytes = usize::from(self.bits_allocated / 8);
        // The library's RLE ends at 16 bits, so each byte of a sample is decoded as a sample of its own.
        let (samples, sample_bytes) = if codec == Codec::Rle {
            (self.samples * (self.bits_allocated / 8), 1)
        } else {
            (self.samples, stream.bytes)
        };
        let job = Job { codec, rows: self.rows, columns: self.columns, samples, sample_bytes, stored };
        let expected = job.decoded_bytes();
        let mut bytes = worker::decode(job)?;
        if bytes.len() != expected {
            return Err(PixelError::Malformed(format!("a frame has {} bytes instead of {expected}", bytes.len())));
        }
        if codec == Codec::Rle {
            swap_words(&mut bytes, word_bytes);
        } else {
            bytes = self.fit_samples(bytes, &stream);
        }
        if stream.is_planar {
            bytes = interleave(&bytes, self.samples.into(), word_bytes);
        }
        let photometric = match self.photometric.as_str() {
            _ if stream.becomes_rgb => "RGB",
            "YBR_ICT" | "YBR_RCT" => "RGB",
            "YBR_FULL_422" => "YBR_FULL",
            other => other,
        };
        let (photometric, lossy_method) = (photometric.to_owned(), stream.lossy_method);
        Ok(Frame { bytes, photometric, is_planar: false, lossy_method, lease })
    }

    /// Gives samples the allocated width and the declared sign. JPEG and JPEG-LS know no negative numbers.
    fn fit_samples(&self, bytes: Vec<u8>, stream: &Codestream) -> Vec<u8> {
        let word_bytes = self.bits_allocated / 8;
        if u16::from(stream.precision) == self.bits_allocated && stream.bytes == word_bytes {
            return bytes;
        }
        let unused = 16 - u32::from(stream.precision);
        let mut fitted = Vec::with_capacity(self.frame_bytes() as usize);
        for sample in bytes.chunks_exact(stream.bytes.into()) {
            let high = u16::from_le_bytes([sample[0], sample.get(1).copied().unwrap_or(0)]) << unused;
            let value = if self.is_signed { (high as i16 >> unused) as u16 } else { high >> unused };
            fitted.extend_from_slice(&value.to_le_bytes()[..word_bytes.into()]);
        }
        fitted
    }
}

fn interleave(planes: &[u8], samples: usize, word_bytes: usize) -> Vec<u8> {
    let plane_bytes = planes.len() / samples;
    let mut pixels = Vec::with_capacity(planes.len());
    for at in (0..plane_bytes).step_by(word_bytes) {
        (0..samples).for_each(|plane| pixels.extend_from_slice(&planes[plane * plane_bytes + at..][..word_bytes]));
    }
    pixels
}

//! What the encoder is told about an object: whether it is compressed already, and where its pixels are.

use std::num::NonZeroU16;

/// The Pixel Data of a stored object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PixelLayout {
    /// The offset of the value's first byte.
    pub start: u64,
    /// `None` if the pixels are encapsulated, or have a format that is not predicted.
    pub raster: Option<Raster>,
}

/// Uncompressed pixels, row after row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Raster {
    /// The length of the value, with all its frames.
    pub bytes: u32,
    pub columns: NonZeroU16,
    pub format: SampleFormat,
}

/// How one pixel is stored. The numbers are part of the block format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SampleFormat {
    Unsigned8 = 0,
    /// Three interleaved bytes.
    Rgb8 = 1,
    Unsigned16Little = 2,
    Signed16Little = 3,
    Unsigned16Big = 4,
    Signed16Big = 5,
}

impl SampleFormat {
    pub const ALL: [Self; 6] = [
        Self::Unsigned8,
        Self::Rgb8,
        Self::Unsigned16Little,
        Self::Signed16Little,
        Self::Unsigned16Big,
        Self::Signed16Big,
    ];

    pub(crate) fn pixel_bytes(self) -> usize {
        match self {
            Self::Unsigned8 => 1,
            Self::Rgb8 => 3,
            Self::Unsigned16Little | Self::Signed16Little | Self::Unsigned16Big | Self::Signed16Big => 2,
        }
    }
}

/// Whether a transfer syntax is known to compress: JPEG and its successors, video, RLE, and deflated data sets or
/// frames. Objects in a private syntax are worth trying.
pub fn is_compressed_syntax(transfer_syntax: &str) -> bool {
    let suffix = transfer_syntax.strip_prefix("1.2.840.10008.1.2.");
    suffix.is_some_and(|suffix| suffix.starts_with("4.") || matches!(suffix, "1.99" | "5" | "8.1"))
}

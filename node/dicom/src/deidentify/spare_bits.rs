//! Overwrites the bits of each sample that are not part of its value. Old devices keep overlays there.

use dicom_dictionary_std::tags;

use super::header::Item;

/// These codecs return a value in the lowest bits, whatever High Bit says.
const JPEG_FAMILY: &str = "1.2.840.10008.1.2.4.";

#[derive(Clone, Copy)]
pub struct SpareBits {
    allocated: usize,
    above: usize,
    below: usize,
    is_signed: bool,
}

impl SpareBits {
    /// `None` if the samples have none. `syntax` is the original's.
    pub fn of(top: &Item, syntax: &str) -> Option<Self> {
        let allocated = top.short(tags::BITS_ALLOCATED).filter(|it| matches!(it, 8 | 16 | 32 | 64))?;
        let end = top.short(tags::HIGH_BIT).map(|it| it + 1).filter(|it| *it <= allocated);
        let stored = top.short(tags::BITS_STORED).filter(|it| *it > 0).or(end).filter(|it| *it < allocated)?;
        let end = end.filter(|it| *it >= stored).unwrap_or(stored);
        let below = if syntax.starts_with(JPEG_FAMILY) { 0 } else { end - stored };
        Some(Self {
            allocated,
            above: allocated - end,
            below,
            is_signed: top.short(tags::PIXEL_REPRESENTATION) == Some(1),
        })
    }

    /// The bits above a signed value repeat its sign, so a reader that takes whole words gets the same number.
    pub fn clear(self, samples: &mut [u8]) {
        macro_rules! clear {
            ($signed:ty, $unsigned:ty, $bytes:literal) => {{
                let high = if self.is_signed { <$unsigned>::MAX } else { <$unsigned>::MAX >> self.above };
                let kept = (high >> self.below << self.below) as $signed;
                for it in samples.as_chunks_mut::<$bytes>().0 {
                    *it = ((<$signed>::from_le_bytes(*it) << self.above >> self.above) & kept).to_le_bytes();
                }
            }};
        }
        match self.allocated {
            8 => clear!(i8, u8, 1),
            16 => clear!(i16, u16, 2),
            32 => clear!(i32, u32, 4),
            _ => clear!(i64, u64, 8),
        }
    }
}

//! Turns a picture upright and removes its metadata. An upright baseline JPEG keeps its coded data.
//! A JPEG that is too large to be rendered is reduced.

use jpeg_encoder::{ColorType, Encoder};

use super::WrapError;
use crate::pixels::{FRAME_BYTES_MAX, PixelError, decode_jpeg};
use crate::report::Pictures;
use crate::report::picture::{Raster, jpeg_header};

const JPEG_QUALITY: u8 = 90;
const PNG_DEPTH_AT: usize = 24;
/// A larger picture could not be rendered.
const STORED_PIXELS_MAX: usize = FRAME_BYTES_MAX / 3;
const JPEG_PIXELS_MAX: usize = 210_000_000;
/// Its decoder holds six bytes for each pixel of the original.
const PROGRESSIVE_PIXELS_MAX: usize = 65_000_000;
/// Tells the decoder to use the standard Huffman tables where there are none, as in a frame of Motion JPEG.
const MOTION_JPEG: &[u8] = b"\xff\xe0\x00\x07AVI1\x00";

pub(super) struct Picture {
    /// Width and height.
    pub size: [u16; 2],
    /// The width and height of the file, if it was reduced.
    pub reduced_from: Option<[usize; 2]>,
    pub is_grey: bool,
    pub is_lossy: bool,
    /// The bytes are a JPEG file, and not samples.
    pub is_coded: bool,
    pub bytes: Vec<u8>,
}

fn checked_size(width: usize, height: usize) -> Option<[u16; 2]> {
    let size = [u16::try_from(width).ok()?, u16::try_from(height).ok()?];
    (1..=STORED_PIXELS_MAX).contains(&(width * height)).then_some(size)
}

/// The size at which a JPEG is stored.
fn fitted_size(width: usize, height: usize, is_progressive: bool) -> Option<[u16; 2]> {
    let pixels_max = if is_progressive { PROGRESSIVE_PIXELS_MAX } else { JPEG_PIXELS_MAX };
    let size = [1, 2, 4].into_iter().find_map(|it| checked_size(width.div_ceil(it), height.div_ceil(it)));
    size.filter(|_| width * height <= pixels_max)
}

/// Of 16 bits a sample, the upper byte is kept. That suits a phone's screenshot, but not a radiograph: one that is grey
/// needs its depth, and one with up to 14 bits in use would be nearly black.
fn read_png(file: &[u8]) -> Option<Raster> {
    let decode = || Pictures::within(STORED_PIXELS_MAX).png(file);
    match file.get(PNG_DEPTH_AT..)? {
        [16, 0 | 4, ..] => None,
        [16, ..] => decode().filter(|raster| raster.rgb.iter().any(|it| *it >= 64)),
        _ => decode(),
    }
}

/// A baseline JPEG in grey or YCbCr, without application segments, comments and whatever follows the image, where
/// phones put further pictures and clips. `None` for any other.
fn stripped(file: &[u8]) -> Option<Vec<u8>> {
    let (mut out, mut rest) = (file.get(..2)?.to_vec(), file.get(2..)?);
    while !rest.starts_with(&[0xff, 0xd9]) {
        let &[0xff, marker, high, low] = rest.first_chunk::<4>()? else { return None };
        let mut end = 2 + usize::from(u16::from_be_bytes([high, low]));
        if marker == 0xda {
            end += rest.get(end..)?.windows(2).position(|it| it[0] == 0xff && !matches!(it[1], 0 | 0xd0..=0xd7))?;
        }
        let (segment, after) = rest.split_at_checked(end)?;
        match marker {
            // Other component numbers, or Adobe's transform 0, mean RGB.
            0xc0 if segment.get(10) != Some(&1) => return None,
            0xee if segment.get(15) != Some(&1) => return None,
            0xc0 | 0xc4 | 0xda | 0xdb | 0xdd => out.extend_from_slice(segment),
            0xe0..=0xef | 0xfe => {}
            _ => return None,
        }
        rest = after;
    }
    out.extend_from_slice(&[0xff, 0xd9]);
    Some(out)
}

impl Picture {
    pub fn read(file: &[u8]) -> Result<Self, WrapError> {
        let raster = match file {
            [0xff, 0xd8, ..] => return Self::read_jpeg(file),
            [b'B', b'M', ..] => Pictures::within(STORED_PIXELS_MAX).bmp(file),
            [0x89, b'P', b'N', b'G', ..] => read_png(file),
            _ => return Err(WrapError::Format),
        };
        let raster = raster.ok_or(WrapError::Picture)?;
        let size = checked_size(raster.width, raster.height).ok_or(WrapError::Picture)?;
        Self { size, reduced_from: None, is_grey: false, is_lossy: false, is_coded: false, bytes: raster.rgb }
            .upright(raster.orientation)
    }

    fn read_jpeg(file: &[u8]) -> Result<Self, WrapError> {
        let (page, is_progressive) = jpeg_header(file).ok_or(WrapError::Picture)?;
        let size = fitted_size(page.width, page.height, is_progressive).ok_or(WrapError::Picture)?;
        let reduced_from = (usize::from(size[0]) < page.width).then_some([page.width, page.height]);
        let is_grey = page.colours == "Gray";
        let decode = |file: Vec<u8>| decode_jpeg(file, size[1], size[0], if is_grey { 1 } else { 3 });
        if !matches!(page.orientation, Some(2..=8))
            && reduced_from.is_none()
            && let Some(bytes) = stripped(file)
            && bytes.len() <= FRAME_BYTES_MAX
            && decode(bytes.clone()).is_ok()
        {
            return Ok(Self { size, reduced_from, is_grey, is_lossy: true, is_coded: true, bytes });
        }
        let bytes = decode([&file[..2], MOTION_JPEG, &file[2..]].concat()).map_err(|error| match error {
            PixelError::Malformed(_) | PixelError::Unsupported(_) => WrapError::Picture,
            error => WrapError::Decoder(error),
        })?;
        Self { size, reduced_from, is_grey, is_lossy: true, is_coded: false, bytes }.upright(page.orientation)
    }

    /// Applies an EXIF orientation to the samples.
    fn upright(self, orientation: Option<u16>) -> Result<Self, WrapError> {
        let [width, height] = self.size.map(usize::from);
        let samples: usize = if self.is_grey { 1 } else { 3 };
        if self.bytes.len() != width * height * samples {
            return Err(WrapError::Picture);
        }
        let Some(turn @ 2..=8) = orientation else { return Ok(self) };
        let size = if turn >= 5 { [self.size[1], self.size[0]] } else { self.size };
        let mut bytes = Vec::with_capacity(self.bytes.len());
        for row in 0..usize::from(size[1]) {
            for column in 0..usize::from(size[0]) {
                let (x, y) = if turn >= 5 { (row, column) } else { (column, row) };
                let x = if matches!(turn, 2 | 3 | 7 | 8) { width - 1 - x } else { x };
                let y = if matches!(turn, 3 | 4 | 6 | 7) { height - 1 - y } else { y };
                bytes.extend_from_slice(&self.bytes[(y * width + x) * samples..][..samples]);
            }
        }
        Ok(Self { size, bytes, ..self })
    }

    pub fn into_jpeg(self) -> Result<Vec<u8>, WrapError> {
        if self.is_coded {
            return Ok(self.bytes);
        }
        let (mut out, colour) = (Vec::<u8>::new(), if self.is_grey { ColorType::Luma } else { ColorType::Rgb });
        let encoded = Encoder::new(&mut out, JPEG_QUALITY).encode(&self.bytes, self.size[0], self.size[1], colour);
        encoded.map_err(|_| WrapError::Picture)?;
        Ok(out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_photograph_is_reduced_only_as_far_as_needed() {
        for (width, height, is_progressive, expected) in [
            (5712, 4284, false, Some([5712, 4284])),
            (8064, 6048, false, Some([4032, 3024])),
            (9248, 6936, true, Some([4624, 3468])),
            (12_000, 9000, false, Some([6000, 4500])),
            (16_384, 12_288, false, Some([4096, 3072])),
            (12_000, 9000, true, None),
            (20_000, 11_000, false, None),
            (640, 0, false, None),
        ] {
            assert_eq!(fitted_size(width, height, is_progressive), expected, "{width}x{height}");
        }
    }
}

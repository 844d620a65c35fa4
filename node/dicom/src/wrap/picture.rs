//! Turns a picture upright and removes its metadata. An upright baseline JPEG keeps its coded data.

use jpeg_encoder::{ColorType, Encoder};

use super::WrapError;
use crate::pixels::{FRAME_BYTES_MAX, PixelError, decode_jpeg};
use crate::report::Pictures;
use crate::report::picture::jpeg;

const JPEG_QUALITY: u8 = 90;
const PNG_DEPTH_AT: usize = 24;

pub(super) struct Picture {
    /// Width and height.
    pub size: [u16; 2],
    pub is_grey: bool,
    pub is_lossy: bool,
    /// The bytes are a JPEG file, and not samples.
    pub is_coded: bool,
    pub bytes: Vec<u8>,
}

/// A larger picture could not be rendered.
fn checked_size(width: usize, height: usize) -> Result<[u16; 2], WrapError> {
    match (u16::try_from(width), u16::try_from(height)) {
        (Ok(columns), Ok(rows)) if 3 * width * height <= FRAME_BYTES_MAX => Ok([columns, rows]),
        _ => Err(WrapError::Picture),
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
            [b'B', b'M', ..] => Pictures::default().bmp(file),
            // Keeping the upper byte would leave a 12-bit radiograph nearly black.
            [0x89, b'P', b'N', b'G', ..] if file.get(PNG_DEPTH_AT) == Some(&16) => None,
            [0x89, b'P', b'N', b'G', ..] => Pictures::default().png(file),
            _ => return Err(WrapError::Format),
        };
        let raster = raster.ok_or(WrapError::Picture)?;
        let size = checked_size(raster.width, raster.height)?;
        Self { size, is_grey: false, is_lossy: false, is_coded: false, bytes: raster.rgb }.upright(raster.orientation)
    }

    fn read_jpeg(file: &[u8]) -> Result<Self, WrapError> {
        let page = jpeg(file).ok_or(WrapError::Picture)?;
        let (size, is_grey) = (checked_size(page.width, page.height)?, page.colours == "Gray");
        let decode = |file: Vec<u8>| decode_jpeg(file, size[1], size[0], if is_grey { 1 } else { 3 });
        if !matches!(page.orientation, Some(2..=8))
            && let Some(bytes) = stripped(file)
            && decode(bytes.clone()).is_ok()
        {
            return Ok(Self { size, is_grey, is_lossy: true, is_coded: true, bytes });
        }
        let bytes = decode(page.data).map_err(|error| match error {
            PixelError::Malformed(_) | PixelError::Unsupported(_) => WrapError::Picture,
            error => WrapError::Decoder(error),
        })?;
        Self { size, is_grey, is_lossy: true, is_coded: false, bytes }.upright(page.orientation)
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

//! Makes a PDF file of a report that came as JPEG, PNG or BMP pictures, so that every reader of reports can show it.

use std::io::{Cursor, Write};

use flate2::Compression;
use flate2::write::ZlibEncoder;

use super::bitmap::Bitmap;

/// An A4 page at 600 dots an inch.
const PAGE_PIXELS_MAX: usize = 36_000_000;
const DECODED_PIXELS_MAX: usize = 4 * PAGE_PIXELS_MAX;
/// The longer side of an A4 page.
const PAGE_POINTS: usize = 842;

#[derive(Debug, thiserror::Error)]
#[error("a picture is damaged, too large or of an unusual kind; send a whole JPEG, PNG or uncompressed BMP file")]
pub struct PictureError;

pub(crate) struct Page {
    pub width: usize,
    pub height: usize,
    pub colours: &'static str,
    filter: &'static str,
    /// As EXIF numbers it.
    pub orientation: Option<u16>,
    pub data: Vec<u8>,
}

/// A decoded picture, as it lies in its file.
pub(crate) struct Raster {
    pub width: usize,
    pub height: usize,
    /// As EXIF numbers it.
    pub orientation: Option<u16>,
    pub rgb: Vec<u8>,
}

/// Converts the pictures of one message, and bounds the work for all of them.
#[derive(Default)]
pub struct Pictures {
    decoded_pixels: usize,
}

fn bytes<const N: usize>(file: &[u8], at: usize) -> Option<[u8; N]> {
    file.get(at..)?.first_chunk().copied()
}

fn pixels(width: usize, height: usize) -> Option<usize> {
    width.checked_mul(height).filter(|it| (1..=PAGE_PIXELS_MAX).contains(it))
}

fn deflated(Raster { width, height, orientation, rgb }: Raster) -> Option<Page> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&rgb).ok()?;
    Some(Page { width, height, colours: "RGB", filter: "Flate", orientation, data: encoder.finish().ok()? })
}

fn exif_orientation(tiff: &[u8]) -> Option<u16> {
    const ORIENTATION: u16 = 0x0112;
    let is_little = tiff.starts_with(b"II");
    let start = bytes::<4>(tiff, 4).map(if is_little { u32::from_le_bytes } else { u32::from_be_bytes })?;
    let directory = tiff.get(start as usize..)?;
    let short =
        |at: usize| bytes::<2>(directory, at).map(if is_little { u16::from_le_bytes } else { u16::from_be_bytes });
    let entries = (0..usize::from(short(0)?)).map(|it| 2 + 12 * it);
    short(entries.take_while(|at| *at < directory.len()).find(|at| short(*at) == Some(ORIENTATION))? + 8)
}

/// PDF takes a JPEG file as it is, so only its headers are read.
pub(crate) fn jpeg(file: &[u8]) -> Option<Page> {
    let (page, _) = jpeg_header(file)?;
    pixels(page.width, page.height)?;
    Some(Page { data: file.to_vec(), ..page })
}

/// A page of any size without its data, and whether the file is progressive.
pub(crate) fn jpeg_header(file: &[u8]) -> Option<(Page, bool)> {
    let number = |at: usize| bytes(file, at).map(|it| usize::from(u16::from_be_bytes(it)));
    let (mut at, mut orientation) = (2, None::<u16>);
    loop {
        match bytes::<2>(file, at)? {
            [0xff, 0xff] => at += 1,
            [0xff, 0xc0..=0xc2] => break,
            [0xff, 0xe1] => {
                let end = at + 2 + number(at + 2)?;
                let exif = file.get(at + 4..end)?.strip_prefix(b"Exif\0\0");
                (at, orientation) = (end, orientation.or_else(|| exif_orientation(exif?)));
            }
            [0xff, marker] if marker != 0xda => at += 2 + number(at + 2)?,
            _ => return None,
        }
    }
    let colours = match bytes::<6>(file, at + 4)? {
        [8, .., 1] => "Gray",
        [8, .., 3] => "RGB",
        _ => return None,
    };
    let (height, width) = (number(at + 5)?, number(at + 7)?);
    memchr::memmem::rfind(file.get(at..)?, b"\xff\xd9")?;
    Some((Page { width, height, colours, filter: "DCT", orientation, data: Vec::new() }, file[at + 1] == 0xc2))
}

impl Pictures {
    /// Decodes at most this many pixels.
    pub(crate) fn within(pixels: usize) -> Self {
        Self { decoded_pixels: DECODED_PIXELS_MAX.saturating_sub(pixels) }
    }

    /// Room for a picture in RGB, if it is within the limits.
    fn reserve(&mut self, width: usize, height: usize) -> Option<Vec<u8>> {
        let count = pixels(width, height).filter(|it| self.decoded_pixels + it <= DECODED_PIXELS_MAX)?;
        self.decoded_pixels += count;
        Some(Vec::with_capacity(3 * count))
    }

    /// What is transparent becomes white, like paper.
    pub(crate) fn png(&mut self, file: &[u8]) -> Option<Raster> {
        let mut decoder = png::Decoder::new(Cursor::new(file));
        decoder.set_transformations(png::Transformations::normalize_to_color8());
        let mut reader = decoder.read_info().ok()?;
        let mut rgb = self.reserve(reader.info().width as usize, reader.info().height as usize)?;
        let mut samples = vec![0; reader.output_buffer_size()?];
        let frame = reader.next_frame(&mut samples).ok()?;
        for pixel in samples.get(..frame.buffer_size())?.chunks_exact(frame.color_type.samples()) {
            let (colour, alpha): ([u8; 3], u8) = match *pixel {
                [grey] => ([grey; 3], u8::MAX),
                [grey, alpha] => ([grey; 3], alpha),
                [red, green, blue] => ([red, green, blue], u8::MAX),
                [red, green, blue, alpha] => ([red, green, blue], alpha),
                _ => return None,
            };
            rgb.extend(colour.map(|it| u8::MAX - (u16::from(u8::MAX - it) * u16::from(alpha) / 255) as u8));
        }
        let orientation = reader.info().exif_metadata.as_deref().and_then(exif_orientation);
        Some(Raster { width: frame.width as usize, height: frame.height as usize, orientation, rgb })
    }

    pub(crate) fn bmp(&mut self, file: &[u8]) -> Option<Raster> {
        let bitmap = Bitmap::parse(file)?;
        let mut rgb = self.reserve(bitmap.width, bitmap.height)?;
        bitmap.decode(&mut rgb)?;
        Some(Raster { width: bitmap.width, height: bitmap.height, orientation: None, rgb })
    }

    /// A PDF file with a page for each picture. The same pictures give the same bytes.
    pub fn pdf(&mut self, files: &[Vec<u8>]) -> Result<Vec<u8>, PictureError> {
        let kids = Vec::from_iter((0..files.len()).map(|it| format!("{} 0 R", 3 + 3 * it))).join(" ");
        let tree = format!("<</Type/Pages/Count {}/Kids[{kids}]>>", files.len());
        let mut objects = vec![b"<</Type/Catalog/Pages 2 0 R>>".to_vec(), tree.into_bytes()];
        for file in files {
            let page = match file.as_slice() {
                [0xff, 0xd8, ..] => jpeg(file),
                [b'B', b'M', ..] => self.bmp(file).and_then(deflated),
                _ => self.png(file).and_then(deflated),
            };
            let number = objects.len() + 1;
            objects.extend(page_objects(page.ok_or(PictureError)?, number));
        }
        Ok(document(&objects))
    }
}

pub(super) fn stream(entries: &str, data: &[u8]) -> Vec<u8> {
    [format!("<<{entries}/Length {}>>\nstream\n", data.len()).as_bytes(), data, b"\nendstream".as_slice()].concat()
}

/// The page, which is object `number`, its contents and its image.
fn page_objects(Page { width, height, colours, filter, orientation, data }: Page, number: usize) -> [Vec<u8>; 3] {
    let sides = if matches!(orientation, Some(5..=8)) { [height, width] } else { [width, height] };
    let [across, down] = sides.map(|it| (it * PAGE_POINTS).div_ceil(width.max(height)));
    let matrix = match orientation {
        Some(2) => format!("-{across} 0 0 {down} {across} 0"),
        Some(3) => format!("-{across} 0 0 -{down} {across} {down}"),
        Some(4) => format!("{across} 0 0 -{down} 0 {down}"),
        Some(5) => format!("0 -{down} -{across} 0 {across} {down}"),
        Some(6) => format!("0 -{down} {across} 0 0 {down}"),
        Some(7) => format!("0 {down} {across} 0 0 0"),
        Some(8) => format!("0 {down} -{across} 0 {across} 0"),
        _ => format!("{across} 0 0 {down} 0 0"),
    };
    let parts = format!("/Contents {} 0 R/Resources<</XObject<</I {} 0 R>>>>", number + 1, number + 2);
    let samples = format!("/ColorSpace/Device{colours}/BitsPerComponent 8/Filter/{filter}Decode");
    [
        format!("<</Type/Page/Parent 2 0 R/MediaBox[0 0 {across} {down}]{parts}>>").into_bytes(),
        stream("", format!("{matrix} cm /I Do").as_bytes()),
        stream(&format!("/Type/XObject/Subtype/Image/Width {width}/Height {height}{samples}"), &data),
    ]
}

pub(super) fn document(objects: &[Vec<u8>]) -> Vec<u8> {
    let (mut file, size) = (b"%PDF-1.4\n%\xe2\xe3\xcf\xd3\n".to_vec(), objects.len() + 1);
    let mut table = format!("xref\n0 {size}\n0000000000 65535 f \n");
    for (index, object) in objects.iter().enumerate() {
        table += &format!("{:010} 00000 n \n", file.len());
        file.extend_from_slice(format!("{} 0 obj\n", index + 1).as_bytes());
        file.extend_from_slice(object);
        file.extend_from_slice(b"\nendobj\n");
    }
    table += &format!("trailer\n<</Size {size}/Root 1 0 R>>\nstartxref\n{}\n%%EOF\n", file.len());
    file.extend_from_slice(table.as_bytes());
    file
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Red above white.
    const RGB: [u8; 6] = [255, 0, 0, 255, 255, 255];

    fn bmp(height: i32, bits: i32, palette: &[u8], rows: &[u8]) -> Vec<u8> {
        let header = [0, 0, 54 + palette.len() as i32, 40, 1, height, (bits << 16) | 1, 0, 0, 0, 0, 0, 0];
        [b"BM".as_slice(), header.map(i32::to_le_bytes).as_flattened(), palette, rows].concat()
    }

    #[test]
    fn a_picture_keeps_its_pixels_and_a_cut_one_is_refused() {
        let (mut transparent, mut photo) = (Vec::<u8>::new(), Vec::<u8>::new());
        let mut encoder = png::Encoder::new(&mut transparent, 1, 2);
        encoder.set_color(png::ColorType::Rgba);
        encoder.write_header().unwrap().write_image_data(&[255, 0, 0, 255, 0, 0, 0, 0]).unwrap();
        jpeg_encoder::Encoder::new(&mut photo, 90).encode(&RGB, 1, 2, jpeg_encoder::ColorType::Rgb).unwrap();
        let lossless = deflated(Raster { width: 1, height: 2, orientation: None, rgb: RGB.to_vec() }).unwrap().data;
        for (file, expected) in [
            (transparent, &lossless),
            (bmp(2, 24, &[], &[255, 255, 255, 0, 0, 0, 255, 0]), &lossless),
            (bmp(-2, 32, &[], &[0, 0, 255, 0, 255, 255, 255, 0]), &lossless),
            (bmp(2, 1, &[0, 0, 255, 0, 255, 255, 255, 0], &[128, 0, 0, 0, 0, 0, 0, 0]), &lossless),
            (bmp(2, 16, &[], &[255, 127, 0, 0, 0, 124, 0, 0]), &lossless),
            (photo.clone(), &photo),
        ] {
            let pdf = Pictures::default().pdf(&[file.clone(), file.clone()]).unwrap();
            for part in [expected.as_slice(), b"/Width 1/Height 2/".as_slice()] {
                assert_eq!(memchr::memmem::find_iter(&pdf, part).count(), 2);
            }
            assert!((0..file.len() / 2).all(|end| Pictures::default().pdf(&[file[..end].to_vec()]).is_err()));
        }
        for file in [bmp(i32::MIN, 24, &[], &[0; 8]), bmp(3, 24, &[], &[0; 8]), photo[..photo.len() - 2].to_vec()] {
            assert!(Pictures::default().pdf(&[file]).is_err());
        }
    }

    #[test]
    fn a_photo_is_turned_upright() {
        let mut photo = Vec::<u8>::new();
        jpeg_encoder::Encoder::new(&mut photo, 90).encode(&RGB, 1, 2, jpeg_encoder::ColorType::Rgb).unwrap();
        for (tiff, page, matrix) in [
            (b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0", "842 421]", "\n0 -421 842 0 0 421 cm"),
            (b"II*\0\x08\0\0\0\x01\0\x12\x01\x03\0\x01\0\0\0\x03\0\0\0", "421 842]", "\n-421 0 0 -842 421 842 cm"),
            (&[0xff; 22], "421 842]", "\n421 0 0 842 0 0 cm"),
        ] {
            let file = [b"\xff\xd8\xff\xe1\0\x1eExif\0\0".as_slice(), tiff.as_slice(), &photo[2..]].concat();
            let pdf = Pictures::default().pdf(&[file]).unwrap();
            assert!([page, matrix].iter().all(|it| memchr::memmem::find(&pdf, it.as_bytes()).is_some()), "{matrix}");
        }
    }
}

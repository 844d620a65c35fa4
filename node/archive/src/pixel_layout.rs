//! Finds the Pixel Data in the first bytes of a stored object, for the codec and for sending headers alone.

use std::io::Cursor;
use std::num::NonZeroU16;

use dicom_dictionary_std::tags;
use tessera_codec::{PixelLayout, Raster, SampleFormat};
use tessera_consensus::wire::decode;
use tessera_dicom::elements::is_pixel_data;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::source::in_file;
use tessera_dicom::syntax::{ByteOrder, TransferSyntax};
use tessera_dicom::walk::{Token, Walker};
use tessera_site::catalogue::Receipt;
use tessera_storage::pixels::Packing;

/// The longest value that is read: a code string.
const VALUE_BYTES_MAX: usize = 16;

/// The attributes of the Image Pixel module that decide how pixels are stored.
#[derive(Default)]
struct ImagePixel {
    samples: Option<u16>,
    columns: Option<u16>,
    bits_allocated: Option<u16>,
    is_signed: bool,
    is_planar: bool,
    is_subsampled: bool,
}

/// How the pixel store keeps the object with this receipt. What its sender has compressed would not shrink.
pub(crate) fn packing(envelope: &[u8], first_group: &[u8]) -> Packing {
    let Ok(Receipt { transfer_syntax, .. }) = decode("receipt", envelope, envelope.len()) else {
        return Packing::Compress(None);
    };
    match Uid::parse(&transfer_syntax).map(|uid| TransferSyntax::of(&uid)) {
        Ok(syntax) if syntax.is_encapsulated() || syntax.is_deflated() => Packing::Skip,
        _ => Packing::Compress(find(&transfer_syntax, first_group)),
    }
}

/// `None` if the data set is deflated or malformed, or `first_bytes` ends before the value of its Pixel Data begins.
pub fn find(transfer_syntax: &str, first_bytes: &[u8]) -> Option<PixelLayout> {
    let syntax = TransferSyntax::of(&Uid::parse(transfer_syntax).ok()?);
    if syntax.is_deflated() {
        return None;
    }
    // The object's length is left open, since the walker refuses an element that ends beyond it.
    let mut walker = Walker::new(in_file(Cursor::new(first_bytes), u64::MAX, &syntax), syntax.encoding());
    let mut image = ImagePixel::default();
    loop {
        match walker.next().ok()?? {
            Token::Element(element) | Token::FragmentsStart(element) if is_pixel_data(element.tag) => {
                let raster = element.length.and_then(|bytes| image.raster(bytes, syntax.pixel_order()));
                return Some(PixelLayout { start: element.offset, raster });
            }
            Token::Element(element) if element.tag.group() == tags::COLUMNS.group() => {
                let value = walker.value_head(VALUE_BYTES_MAX).ok()?;
                let number = value.first_chunk().map(|pair| element.order.u16(*pair));
                match element.tag {
                    tags::SAMPLES_PER_PIXEL => image.samples = number,
                    tags::PHOTOMETRIC_INTERPRETATION => image.is_subsampled = value.trim_ascii().ends_with(b"_422"),
                    tags::PLANAR_CONFIGURATION => image.is_planar = number == Some(1),
                    tags::COLUMNS => image.columns = number,
                    tags::BITS_ALLOCATED => image.bits_allocated = number,
                    tags::PIXEL_REPRESENTATION => image.is_signed = number == Some(1),
                    _ => {}
                }
            }
            // A sequence may hold an icon, with Pixel Data of its own.
            other => walker.skip_attribute(&other).ok()?,
        }
    }
}

impl ImagePixel {
    fn raster(&self, bytes: u32, order: ByteOrder) -> Option<Raster> {
        let interleaved = if self.is_planar { 1 } else { self.samples.unwrap_or(1) };
        let format = match (self.bits_allocated?, interleaved, order, self.is_signed) {
            (8, 1, ..) => SampleFormat::Unsigned8,
            (8, 3, ..) if !self.is_subsampled => SampleFormat::Rgb8,
            (16, 1, ByteOrder::Little, false) => SampleFormat::Unsigned16Little,
            (16, 1, ByteOrder::Little, true) => SampleFormat::Signed16Little,
            (16, 1, ByteOrder::Big, false) => SampleFormat::Unsigned16Big,
            (16, 1, ByteOrder::Big, true) => SampleFormat::Signed16Big,
            _ => return None,
        };
        Some(Raster { bytes, columns: NonZeroU16::new(self.columns?)?, format })
    }
}

#[cfg(test)]
mod tests {
    use tessera_dicom::syntax::{DEFLATED, EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE, RLE_LOSSLESS};
    use tessera_dicom::testing::{DataSetBuilder, deflate};

    use super::*;

    const PIXEL_BYTES: u32 = 5 << 20;

    /// The bytes up to the Pixel Data's value, for an image of 640 columns that has an icon.
    fn header(syntax: &str, photometric: &str, [samples, planar, bits, signed]: [u16; 4]) -> Vec<u8> {
        let syntax = TransferSyntax::of(&Uid::parse(syntax).expect("a UID"));
        let mut data_set = DataSetBuilder::new(syntax.encoding());
        data_set.text(0x0008, 0x0060, "CS", b"OT").number(0x0028, 0x0002, samples);
        data_set.text(0x0028, 0x0004, "CS", photometric.as_bytes()).number(0x0028, 0x0006, planar);
        data_set.number(0x0028, 0x0011, 640).number(0x0028, 0x0100, bits).number(0x0028, 0x0103, signed);
        data_set.sequence(0x0088, 0x0200, |icon| {
            icon.number(0x0028, 0x0011, 2).text(0x7FE0, 0x0010, "OB", &[0; 4]);
        });
        data_set.header(0x7FE0, 0x0010, "OW", if syntax.is_encapsulated() { u32::MAX } else { PIXEL_BYTES });
        data_set.into_bytes()
    }

    #[test]
    fn the_layout_is_found_as_soon_as_the_header_is_complete() {
        let table = [
            (EXPLICIT_LITTLE, "MONOCHROME2", [1, 0, 16, 0], Some(SampleFormat::Unsigned16Little)),
            (IMPLICIT_LITTLE, "MONOCHROME2", [1, 0, 16, 1], Some(SampleFormat::Signed16Little)),
            (EXPLICIT_BIG, "MONOCHROME1", [1, 0, 16, 0], Some(SampleFormat::Unsigned16Big)),
            ("1.2.840.113619.5.2", "MONOCHROME2", [1, 0, 16, 1], Some(SampleFormat::Signed16Big)),
            (EXPLICIT_LITTLE, "PALETTE COLOR", [1, 0, 8, 0], Some(SampleFormat::Unsigned8)),
            (EXPLICIT_LITTLE, "RGB", [3, 0, 8, 0], Some(SampleFormat::Rgb8)),
            (EXPLICIT_LITTLE, "RGB", [3, 1, 8, 0], Some(SampleFormat::Unsigned8)),
            (EXPLICIT_LITTLE, "RGB", [3, 0, 16, 0], None),
            (EXPLICIT_LITTLE, "YBR_FULL_422", [3, 0, 8, 0], None),
            (EXPLICIT_LITTLE, "MONOCHROME2", [1, 0, 1, 0], None),
            (RLE_LOSSLESS, "MONOCHROME2", [1, 0, 16, 0], None),
        ];
        let columns = NonZeroU16::new(640).expect("not zero");
        for (syntax, photometric, numbers, format) in table {
            let header = header(syntax, photometric, numbers);
            let raster = format.map(|format| Raster { bytes: PIXEL_BYTES, columns, format });
            let expected = PixelLayout { start: header.len() as u64, raster };
            let bytes = [&header[..], &[7; 20]].concat();
            for length in 0..=bytes.len() {
                let expected = (length >= header.len()).then_some(expected);
                assert_eq!(find(syntax, &bytes[..length]), expected, "{syntax} {numbers:?}, {length} bytes");
            }
        }
    }

    #[test]
    fn a_deflated_data_set_has_no_layout() {
        assert_eq!(find(DEFLATED, &deflate(&header(DEFLATED, "MONOCHROME2", [1, 0, 16, 0]))), None);
    }
}

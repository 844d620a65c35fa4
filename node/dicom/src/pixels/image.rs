//! The attributes that describe an object's pixel data (PS3.3 C.7.6.3).

use dicom_dictionary_std::tags;

use super::PixelError;
use crate::elements::{self, PIXEL_DATA};
use crate::identifiers::Uid;
use crate::source::Source;
use crate::syntax::TransferSyntax;
use crate::walk::{Element, Token, Walker};

/// A missing number is 0, unless the standard implies another.
#[derive(Debug, Clone)]
pub struct Image {
    pub(crate) transfer_syntax: Uid,
    pub(crate) rows: u16,
    pub(crate) columns: u16,
    pub(crate) samples: u16,
    pub(crate) bits_allocated: u16,
    pub(crate) bits_stored: u16,
    pub(crate) high_bit: Option<u16>,
    pub(crate) is_signed: bool,
    pub(crate) is_float: bool,
    pub(crate) is_planar: bool,
    pub(crate) photometric: String,
    pub(crate) is_encapsulated: bool,
    pub(crate) has_encapsulated_icon: bool,
    /// The length of native pixel data.
    pub(crate) native_bytes: Option<u32>,
}

impl Image {
    /// Walks a data set up to its pixel data, if it has any.
    pub fn read(source: Box<dyn Source + '_>, transfer_syntax: &Uid) -> Result<Self, PixelError> {
        let mut image = Self {
            transfer_syntax: transfer_syntax.clone(),
            rows: 0,
            columns: 0,
            samples: 1,
            bits_allocated: 0,
            bits_stored: 0,
            high_bit: None,
            is_signed: false,
            is_float: false,
            is_planar: false,
            photometric: String::new(),
            is_encapsulated: false,
            has_encapsulated_icon: false,
            native_bytes: None,
        };
        let mut walker = Walker::new(source, TransferSyntax::of(transfer_syntax).encoding());
        let mut sequences = Vec::new();
        while let Some(token) = walker.next()? {
            match token {
                Token::SequenceStart(element) => sequences.push(element.tag),
                Token::SequenceEnd => drop(sequences.pop()),
                Token::FragmentsStart(element) if sequences.is_empty() && element.tag == PIXEL_DATA => {
                    image.is_encapsulated = true;
                    break;
                }
                Token::FragmentsStart(_) => image.has_encapsulated_icon |= sequences == [tags::ICON_IMAGE_SEQUENCE],
                Token::Element(element) if sequences.is_empty() && elements::is_pixel_data(element.tag) => {
                    // Read as native pixels, such fragments would show as noise.
                    if TransferSyntax::of(transfer_syntax).is_encapsulated()
                        && walker.value_head(4)? == b"\xFE\xFF\0\xE0"
                    {
                        return Err(PixelError::Malformed("compressed pixel data has a defined length".into()));
                    }
                    image.native_bytes = element.length;
                    image.is_float = element.tag != PIXEL_DATA;
                    if image.is_float {
                        image.bits_allocated = if element.tag == elements::FLOAT_PIXEL_DATA { 32 } else { 64 };
                    }
                    break;
                }
                Token::Element(element) if sequences.is_empty() && element.tag.group() == 0x0028 => {
                    image.set(&element, &walker.value_head(16)?);
                }
                _ => {}
            }
        }
        Ok(image)
    }

    fn set(&mut self, element: &Element, value: &[u8]) {
        let Some(number) = value.first_chunk().map(|bytes| element.order.u16(*bytes)) else { return };
        match element.tag {
            tags::ROWS => self.rows = number,
            tags::COLUMNS => self.columns = number,
            tags::SAMPLES_PER_PIXEL => self.samples = number,
            tags::BITS_ALLOCATED => self.bits_allocated = number,
            tags::BITS_STORED => self.bits_stored = number,
            tags::HIGH_BIT => self.high_bit = Some(number),
            tags::PIXEL_REPRESENTATION => self.is_signed = number == 1,
            tags::PLANAR_CONFIGURATION => self.is_planar = number == 1,
            tags::PHOTOMETRIC_INTERPRETATION => {
                self.photometric = String::from_utf8_lossy(value).trim_matches(['\0', ' ']).to_owned();
            }
            _ => {}
        }
    }

    pub(crate) fn pixels(&self) -> usize {
        usize::from(self.rows) * usize::from(self.columns)
    }

    /// The size of one decoded frame.
    pub fn frame_bytes(&self) -> u64 {
        (self.pixels() as u64 * u64::from(self.samples) * u64::from(self.bits_allocated)).div_ceil(8)
    }
}

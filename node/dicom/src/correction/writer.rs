//! Writes element headers, items and delimiters (PS3.5 section 7) around values that are passed through as bytes.

use std::io::Write;

use dicom_core::header::{Tag, VR};

use super::CorrectionError;
use crate::elements;
use crate::syntax::{ByteOrder, Encoding};
use crate::walk::Element;

pub const UNDEFINED_LENGTH: u32 = u32::MAX;
const ITEM: Tag = Tag(0xFFFE, 0xE000);
const ITEM_END: Tag = Tag(0xFFFE, 0xE00D);
const SEQUENCE_END: Tag = Tag(0xFFFE, 0xE0DD);

type Written = Result<(), CorrectionError>;

pub struct Writer<'a> {
    out: &'a mut dyn Write,
    encoding: Encoding,
}

impl<'a> Writer<'a> {
    pub fn new(out: &'a mut dyn Write, encoding: Encoding) -> Self {
        Self { out, encoding }
    }

    pub fn bytes(&mut self, bytes: &[u8]) -> Written {
        self.out.write_all(bytes).map_err(CorrectionError::Write)
    }

    /// The header of a source element whose value now has `length` bytes.
    pub fn element_header(&mut self, element: &Element, length: u32) -> Written {
        // A VR that came from the dictionary is written only if the value's bytes are right for it.
        let is_uncertain = element.inferred
            && !elements::is_text(element.vr)
            && (element.order != self.encoding.order || elements::is_signed_by_pixel_representation(element.tag));
        self.header(element.tag, if is_uncertain { VR::UN } else { element.vr }, length)
    }

    pub fn header(&mut self, tag: Tag, vr: VR, length: u32) -> Written {
        self.tag(tag)?;
        if !self.encoding.explicit {
            return self.u32(length);
        }
        let has_long_length = elements::has_long_length(vr);
        if let (false, Ok(length)) = (has_long_length, u16::try_from(length)) {
            self.bytes(&vr.to_bytes())?;
            return self.u16(length);
        }
        // A value that has outgrown its 16-bit length becomes UN (PS3.5 6.2.2).
        self.bytes(&if has_long_length { vr } else { VR::UN }.to_bytes())?;
        self.u16(0)?;
        self.u32(length)
    }

    pub fn sequence_start(&mut self, tag: Tag) -> Written {
        self.header(tag, VR::SQ, UNDEFINED_LENGTH)
    }

    pub fn item_start(&mut self, length: u32) -> Written {
        self.tag(ITEM)?;
        self.u32(length)
    }

    pub fn item_end(&mut self) -> Written {
        self.tag(ITEM_END)?;
        self.u32(0)
    }

    pub fn sequence_end(&mut self) -> Written {
        self.tag(SEQUENCE_END)?;
        self.u32(0)
    }

    fn tag(&mut self, tag: Tag) -> Written {
        self.u16(tag.group())?;
        self.u16(tag.element())
    }

    fn u16(&mut self, value: u16) -> Written {
        self.bytes(&if self.encoding.order == ByteOrder::Big { value.to_be_bytes() } else { value.to_le_bytes() })
    }

    fn u32(&mut self, value: u32) -> Written {
        self.bytes(&if self.encoding.order == ByteOrder::Big { value.to_be_bytes() } else { value.to_le_bytes() })
    }
}

//! Decodes one compressed frame with `dicom-pixeldata`, or with `libjpeg-turbo-rs` if it is lossy 12-bit JPEG.
//! Encodes one with CharLS, and decodes photographs with `jpeg-decoder`.

use std::panic::{AssertUnwindSafe, catch_unwind};

use dicom_core::value::PixelFragmentSequence;
use dicom_core::{DataElement, PrimitiveValue, VR};
use dicom_dictionary_std::{tags, uids};
use dicom_object::{FileMetaTableBuilder, InMemDicomObject};
use dicom_pixeldata::PixelDecoder;

use super::codestream::{Codec, is_sequential_12_bit};

/// The library refuses a frame of this size that is compressed more than `RATIO_MAX` times, as a blank one is.
const GUARDED_BYTES_MIN: usize = 16 << 20;
const RATIO_MAX: usize = 32;

/// A frame, and the shape that its codec will return. It holds no attribute of the patient.
pub struct Job {
    pub codec: Codec,
    pub rows: u16,
    pub columns: u16,
    pub samples: u16,
    pub sample_bytes: u16,
    pub stored: Vec<u8>,
}

impl Job {
    pub fn decoded_bytes(&self) -> usize {
        [self.rows, self.columns, self.samples, self.sample_bytes].map(usize::from).iter().product()
    }

    /// The error is the codec's explanation.
    pub fn run(self) -> Result<Vec<u8>, String> {
        match catch_unwind(AssertUnwindSafe(|| self.decode())) {
            Ok(Ok(bytes)) => Ok(bytes),
            Ok(Err(error)) => {
                let cause = std::iter::successors(Some(&*error), |error| error.source()).last();
                Err(cause.map(ToString::to_string).unwrap_or_default())
            }
            Err(_) => Err("the codec failed on a compressed frame".into()),
        }
    }

    /// Scales each block of a JPEG file as it is decoded, so that the full-size samples are never in memory.
    pub fn decode_picture(self) -> Result<Vec<u8>, String> {
        let decode = || -> Result<Vec<u8>, jpeg_decoder::Error> {
            let mut decoder = jpeg_decoder::Decoder::new(self.stored.as_slice());
            decoder.set_max_decoding_buffer_size(self.decoded_bytes());
            decoder.read_info()?;
            if decoder.info().is_some_and(|it| it.width > self.columns) {
                decoder.scale(self.columns, self.rows)?;
            }
            decoder.decode()
        };
        match catch_unwind(AssertUnwindSafe(decode)) {
            Ok(decoded) => decoded.map_err(|it| it.to_string()),
            Err(_) => Err("the codec failed on a compressed frame".into()),
        }
    }

    /// Encodes `stored`, whose samples are by pixel and fit into `precision` bits, as JPEG-LS Lossless.
    pub fn encode(self, precision: u8) -> Result<Vec<u8>, String> {
        // CharLS trusts the shape.
        if self.stored.len() != self.decoded_bytes() || u16::from(precision.div_ceil(8)) != self.sample_bytes {
            return Err("the frame does not have its declared size".into());
        }
        let frame = charls::FrameInfo {
            width: self.columns.into(),
            height: self.rows.into(),
            bits_per_sample: precision.into(),
            component_count: self.samples.into(),
        };
        let mode = if self.samples > 1 { charls::InterleaveMode::Line } else { charls::InterleaveMode::None };
        let mut codec = charls::CharLS::default();
        codec.set_interleave_mode(mode).and_then(|()| codec.encode(frame, 0, &self.stored)).map_err(|it| it.to_string())
    }

    fn decode(mut self) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
        if self.codec == Codec::Jpeg && is_sequential_12_bit(&self.stored) {
            let image = libjpeg_turbo_rs::precision::decompress_12bit(&self.stored)?;
            return Ok(image.data.into_iter().flat_map(i16::to_le_bytes).collect());
        }
        let decoded_bytes = self.decoded_bytes();
        if decoded_bytes >= GUARDED_BYTES_MIN && self.stored.len() < decoded_bytes / RATIO_MAX {
            self.stored.resize(decoded_bytes / RATIO_MAX, 0);
        }
        let bits = 8 * self.sample_bytes;
        let numbers = [
            (tags::SAMPLES_PER_PIXEL, self.samples),
            (tags::PLANAR_CONFIGURATION, 0),
            (tags::ROWS, self.rows),
            (tags::COLUMNS, self.columns),
            (tags::BITS_ALLOCATED, bits),
            (tags::BITS_STORED, bits),
            (tags::HIGH_BIT, bits.saturating_sub(1)),
            (tags::PIXEL_REPRESENTATION, 0),
        ];
        let mut object = InMemDicomObject::from_element_iter(
            numbers.map(|(tag, number)| DataElement::new(tag, VR::US, PrimitiveValue::from(number))),
        );
        object.put_str(tags::PHOTOMETRIC_INTERPRETATION, VR::CS, if self.samples == 1 { "MONOCHROME2" } else { "RGB" });
        object.put(DataElement::new(tags::PIXEL_DATA, VR::OB, PixelFragmentSequence::new_fragments(vec![self.stored])));
        let meta = FileMetaTableBuilder::new()
            .transfer_syntax(self.codec.transfer_syntax())
            .media_storage_sop_class_uid(uids::SECONDARY_CAPTURE_IMAGE_STORAGE)
            .media_storage_sop_instance_uid("2.25.0");
        Ok(object.with_exact_meta(meta.build()?).decode_pixel_data_frame(0)?.data().to_vec())
    }
}

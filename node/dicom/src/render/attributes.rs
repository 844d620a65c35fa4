//! Collects the attributes that tell a series' images apart: side, view, contrast, phase, echo and window.
//!
//! They are passed on as stated. The viewers interpret them, both with `node/console/light/description.ts`.

use std::collections::BTreeMap;

use dicom_core::VR;
use dicom_core::header::Tag;
use dicom_dictionary_std::tags;

use super::display::{Display, Scope, scopes_of};
use super::placement::Placement;
use crate::pixels::PixelError;
use crate::source::Source;
use crate::syntax::{ByteOrder, TransferSyntax};
use crate::walk::Element;

/// The values that are kept of one object, and the length of one.
const VALUES_MAX: usize = 200_000;
const VALUE_BYTES_MAX: usize = 128;
/// What a value costs besides its bytes.
const OVERHEAD_BYTES: usize = 16;

const KEYWORDS: [(Tag, &str); 36] = [
    (tags::IMAGE_TYPE, "ImageType"),
    (tags::SOP_CLASS_UID, "SOPClassUID"),
    (tags::ACQUISITION_DATE, "AcquisitionDate"),
    (tags::ACQUISITION_TIME, "AcquisitionTime"),
    (tags::CONTENT_TIME, "ContentTime"),
    (tags::FRAME_TYPE, "FrameType"),
    (tags::CONTRAST_BOLUS_AGENT, "ContrastBolusAgent"),
    (tags::BODY_PART_EXAMINED, "BodyPartExamined"),
    (tags::SEQUENCE_NAME, "SequenceName"),
    (tags::SLICE_THICKNESS, "SliceThickness"),
    (tags::ECHO_TIME, "EchoTime"),
    (tags::ECHO_NUMBERS, "EchoNumbers"),
    (tags::PROTOCOL_NAME, "ProtocolName"),
    (tags::TRIGGER_TIME, "TriggerTime"),
    (tags::CARDIAC_NUMBER_OF_IMAGES, "CardiacNumberOfImages"),
    (tags::ACQUISITION_DEVICE_PROCESSING_DESCRIPTION, "AcquisitionDeviceProcessingDescription"),
    (tags::VIEW_POSITION, "ViewPosition"),
    (tags::FRAME_ACQUISITION_DATE_TIME, "FrameAcquisitionDateTime"),
    (tags::EFFECTIVE_ECHO_TIME, "EffectiveEchoTime"),
    (tags::DIFFUSION_B_VALUE, "DiffusionBValue"),
    (tags::CONTRAST_BOLUS_AGENT_ADMINISTERED, "ContrastBolusAgentAdministered"),
    (tags::ACQUISITION_NUMBER, "AcquisitionNumber"),
    (tags::INSTANCE_NUMBER, "InstanceNumber"),
    (tags::IMAGE_ORIENTATION_PATIENT, "ImageOrientationPatient"),
    (tags::LATERALITY, "Laterality"),
    (tags::IMAGE_LATERALITY, "ImageLaterality"),
    (tags::TEMPORAL_POSITION_IDENTIFIER, "TemporalPositionIdentifier"),
    (tags::FRAME_LATERALITY, "FrameLaterality"),
    (tags::TEMPORAL_POSITION_INDEX, "TemporalPositionIndex"),
    (tags::NOMINAL_CARDIAC_TRIGGER_DELAY_TIME, "NominalCardiacTriggerDelayTime"),
    (tags::PHOTOMETRIC_INTERPRETATION, "PhotometricInterpretation"),
    (tags::NUMBER_OF_FRAMES, "NumberOfFrames"),
    (tags::BITS_ALLOCATED, "BitsAllocated"),
    (tags::WINDOW_CENTER, "WindowCenter"),
    (tags::WINDOW_WIDTH, "WindowWidth"),
    (tags::VOILUT_FUNCTION, "VOILUTFunction"),
];
/// Sequences, each with the attribute of its first item that stands for it.
const SEQUENCES: [(Tag, Tag, &str); 2] = [
    (tags::VIEW_CODE_SEQUENCE, tags::CODE_MEANING, "ViewCodeSequence"),
    (tags::VOILUT_SEQUENCE, tags::LUT_DESCRIPTOR, "VOILUTSequence"),
];

/// One frame's values by their keywords. Backslashes separate several values.
pub type FrameAttributes = BTreeMap<&'static str, String>;

/// The attributes of one object's frames.
#[derive(Default)]
pub struct Attributes {
    /// By scope.
    scopes: Vec<Vec<(&'static str, Box<str>)>>,
    count: usize,
}

impl Attributes {
    /// Reads the placement in the same pass, and no pixels.
    pub fn read(
        source: Box<dyn Source + '_>,
        syntax: &TransferSyntax,
        frames: usize,
    ) -> Result<(Placement, Self), PixelError> {
        let mut attributes = Self::default();
        let display = Display::read_with(source, syntax, Some(&mut attributes))?;
        attributes.scopes.iter_mut().for_each(Vec::shrink_to_fit);
        Ok((Placement::of(&display, frames), attributes))
    }

    /// `frame` is counted from 1. Its functional groups override the shared ones, and those the top level.
    pub fn of_frame(&self, frame: usize) -> FrameAttributes {
        let mut values = FrameAttributes::new();
        for (keyword, value) in scopes_of(frame).filter_map(|scope| self.scopes.get(scope)).flatten() {
            values.entry(keyword).or_insert_with(|| value.to_string());
        }
        values
    }

    pub fn memory_bytes(&self) -> usize {
        let lists: usize = self.scopes.iter().map(|scope| size_of_val(&scope[..])).sum();
        let texts: usize = self.scopes.iter().flatten().map(|(_, value)| value.len() + OVERHEAD_BYTES).sum();
        size_of_val(&self.scopes[..]) + lists + texts
    }

    /// `path` is the element's within its functional group.
    pub(super) fn keyword(path: &[Tag], tag: Tag) -> Option<&'static str> {
        match path {
            [] => KEYWORDS.iter().find(|(known, _)| *known == tag).map(|(_, keyword)| *keyword),
            [outer] => {
                let found = SEQUENCES.iter().find(|(sequence, inner, _)| sequence == outer && *inner == tag);
                found.map(|(_, _, keyword)| *keyword)
            }
            _ => None,
        }
    }

    pub(super) fn set(&mut self, scope: Scope, keyword: &'static str, element: &Element, value: &[u8]) {
        let text = text_of(element, &value[..value.len().min(VALUE_BYTES_MAX)]);
        let Some(text) = text.filter(|text| !text.is_empty() && self.count < VALUES_MAX) else { return };
        if self.scopes.len() <= scope {
            self.scopes.resize_with(scope + 1, Vec::new);
        }
        self.scopes[scope].push((keyword, text.into()));
        self.count += 1;
    }
}

/// Of binary values only the first. Text that is not UTF-8 is read as GB 18030, because it is only searched for
/// Chinese and English words.
fn text_of(element: &Element, value: &[u8]) -> Option<String> {
    Some(match (element.vr, element.order) {
        (VR::US | VR::SS, order) => order.u16(*value.first_chunk()?).to_string(),
        (VR::UL, order) => order.u32(*value.first_chunk()?).to_string(),
        (VR::FD, ByteOrder::Little) => f64::from_le_bytes(*value.first_chunk()?).to_string(),
        (VR::FD, ByteOrder::Big) => f64::from_be_bytes(*value.first_chunk()?).to_string(),
        _ => {
            let text = match std::str::from_utf8(value) {
                Ok(text) => text.into(),
                Err(_) => encoding_rs::GB18030.decode_without_bom_handling(value).0,
            };
            text.trim_matches(['\0', ' ']).to_owned()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identifiers::Uid;
    use crate::source::in_memory;
    use crate::syntax::{EXPLICIT_LITTLE, Encoding};
    use crate::testing::DataSetBuilder;

    #[test]
    fn a_frames_own_attributes_override_the_shared_ones() {
        let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
        // 右膝 in GBK.
        out.text(0x0018, 0x1030, "LO", b"\xD3\xD2\xCF\xA5").text(0x0020, 0x0060, "CS", b"");
        out.sequence(0x0054, 0x0220, |code| _ = code.text(0x0008, 0x0104, "LO", b"lateral"));
        for (element, b_value) in [(0x9229, 0.0_f64), (0x9230, 800.0)] {
            out.sequence(0x5200, element, |groups| {
                groups.sequence(0x0018, 0x9117, |item| _ = item.text(0x0018, 0x9087, "FD", &b_value.to_le_bytes()));
            });
        }
        let bytes = out.into_bytes();
        let syntax = TransferSyntax::of(&Uid::parse(EXPLICIT_LITTLE).expect("a UID"));
        let (_, attributes) = Attributes::read(in_memory(&bytes, &syntax), &syntax, 2).expect("a data set");
        for (frame, b_value) in [(1, "800"), (2, "0")] {
            let expected = [("DiffusionBValue", b_value), ("ProtocolName", "右膝"), ("ViewCodeSequence", "lateral")];
            let expected = FrameAttributes::from(expected.map(|(keyword, value)| (keyword, value.to_owned())));
            assert_eq!(attributes.of_frame(frame), expected);
        }
    }
}

//! The raw values that an inspection keeps, and the tags that they come from.

use std::collections::BTreeMap;

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use tessera_clinical::quality::Attribute;

use crate::syntax::ByteOrder;
use crate::values;

/// Values by tag. Only [`is_kept`] tags are stored, so its size is bounded.
#[derive(Default)]
pub struct Raw(BTreeMap<Tag, (Vec<u8>, ByteOrder)>);

impl Raw {
    /// The first of repeated elements counts.
    pub fn insert(&mut self, tag: Tag, value: Vec<u8>, order: ByteOrder) {
        self.0.entry(tag).or_insert((value, order));
    }

    pub fn bytes(&self, tag: Tag) -> &[u8] {
        self.0.get(&tag).map_or(&[], |(value, _)| value)
    }

    /// A code string or UID, in upper case.
    pub fn code(&self, tag: Tag) -> String {
        let text = String::from_utf8_lossy(self.bytes(tag));
        text.trim_matches([' ', '\0']).to_ascii_uppercase().chars().take(super::TEXT_CHARACTERS_MAX).collect()
    }

    pub fn unsigned(&self, tag: Tag) -> Option<u16> {
        let (value, order) = self.0.get(&tag)?;
        value.first_chunk().map(|bytes| order.u16(*bytes))
    }

    pub fn integer(&self, tag: Tag) -> Option<i32> {
        values::integer(self.code(tag).split('\\').next()?)?.try_into().ok()
    }

    pub fn decimals<const N: usize>(&self, tag: Tag) -> Option<[f32; N]> {
        let text = std::str::from_utf8(self.bytes(tag)).ok()?.trim_end_matches('\0');
        let mut parts = text.split('\\').map(values::decimal);
        let mut numbers = [0.0; N];
        for number in &mut numbers {
            *number = Some(parts.next()?? as f32).filter(|it| it.is_finite())?;
        }
        Some(numbers)
    }
}

/// FNV-1a. It only tells one study's images apart.
pub fn hash(seed: u64, words: impl IntoIterator<Item = impl Into<u64>>) -> u64 {
    let start = seed ^ 0xCBF2_9CE4_8422_2325;
    words.into_iter().fold(start, |hash, word| (hash ^ word.into()).wrapping_mul(0x0100_0000_01B3))
}

/// Whether a value says anything: not if it has only padding and delimiters.
pub fn has_content(value: &[u8], vr: VR) -> bool {
    match vr {
        VR::FD | VR::FL | VR::US | VR::UL => !value.is_empty(),
        _ => value.iter().any(|byte| !b" \0^=\\".contains(byte)),
    }
}

/// What distinguishes images that share a position.
pub const VARIANT: [Tag; 13] = [
    tags::IMAGE_TYPE,
    tags::FRAME_TYPE,
    tags::ACQUISITION_NUMBER,
    tags::TEMPORAL_POSITION_IDENTIFIER,
    tags::TEMPORAL_POSITION_INDEX,
    tags::TRIGGER_TIME,
    tags::NOMINAL_CARDIAC_TRIGGER_DELAY_TIME,
    tags::ECHO_NUMBERS,
    tags::ECHO_TIME,
    tags::EFFECTIVE_ECHO_TIME,
    tags::INVERSION_TIME,
    tags::DIFFUSION_B_VALUE,
    tags::DIFFUSION_GRADIENT_ORIENTATION,
];

pub fn is_kept(tag: Tag) -> bool {
    attribute_of(tag).is_some()
        || VARIANT.contains(&tag)
        || matches!(
            tag,
            tags::SPECIFIC_CHARACTER_SET
                | tags::SOP_CLASS_UID
                | tags::SOP_INSTANCE_UID
                | tags::SERIES_INSTANCE_UID
                | tags::MODALITY
                | tags::SERIES_NUMBER
                | tags::INSTANCE_NUMBER
                | tags::STACK_ID
                | tags::REQUESTED_PROCEDURE_DESCRIPTION
                | tags::PERFORMED_PROCEDURE_STEP_DESCRIPTION
                | tags::X_RAY_TUBE_CURRENT
                | tags::EXPOSURE_TIME
                | tags::SAMPLES_PER_PIXEL
                | tags::PHOTOMETRIC_INTERPRETATION
                | tags::PLANAR_CONFIGURATION
                | tags::NUMBER_OF_FRAMES
                | tags::ROWS
                | tags::COLUMNS
                | tags::BITS_ALLOCATED
                | tags::BITS_STORED
                | tags::HIGH_BIT
                | tags::PIXEL_REPRESENTATION
                | tags::PIXEL_PADDING_VALUE
                | tags::PIXEL_PADDING_RANGE_LIMIT
        )
}

/// The attribute that an element or a sequence with items provides.
pub fn attribute_of(tag: Tag) -> Option<Attribute> {
    Some(match tag {
        tags::PATIENT_NAME => Attribute::PatientName,
        tags::PATIENT_ID => Attribute::PatientId,
        tags::PATIENT_SEX => Attribute::PatientSex,
        tags::PATIENT_AGE => Attribute::PatientAge,
        tags::PATIENT_BIRTH_DATE => Attribute::PatientBirthDate,
        tags::PATIENT_WEIGHT => Attribute::PatientWeight,
        tags::INSTITUTION_NAME => Attribute::InstitutionName,
        tags::STUDY_DATE => Attribute::StudyDate,
        tags::STUDY_TIME => Attribute::StudyTime,
        tags::ACCESSION_NUMBER => Attribute::AccessionNumber,
        tags::STUDY_DESCRIPTION => Attribute::StudyDescription,
        tags::SERIES_DESCRIPTION => Attribute::SeriesDescription,
        tags::PROTOCOL_NAME => Attribute::ProtocolName,
        tags::BODY_PART_EXAMINED | tags::ANATOMIC_REGION_SEQUENCE => Attribute::BodyPartExamined,
        tags::LATERALITY | tags::IMAGE_LATERALITY | tags::FRAME_LATERALITY => Attribute::Laterality,
        tags::VIEW_POSITION | tags::VIEW_CODE_SEQUENCE => Attribute::ViewPosition,
        tags::PATIENT_POSITION => Attribute::PatientPosition,
        tags::OPERATORS_NAME => Attribute::OperatorsName,
        tags::REFERRING_PHYSICIAN_NAME => Attribute::ReferringPhysicianName,
        tags::MANUFACTURER => Attribute::Manufacturer,
        tags::MANUFACTURER_MODEL_NAME => Attribute::ManufacturerModelName,
        tags::STATION_NAME => Attribute::StationName,
        tags::ACQUISITION_TIME | tags::ACQUISITION_DATE_TIME | tags::FRAME_ACQUISITION_DATE_TIME => {
            Attribute::AcquisitionTime
        }
        tags::KVP => Attribute::Kvp,
        tags::EXPOSURE | tags::EXPOSURE_INU_AS | tags::EXPOSURE_INM_AS => Attribute::Exposure,
        tags::CTD_IVOL => Attribute::CtdiVol,
        tags::CONVOLUTION_KERNEL => Attribute::ConvolutionKernel,
        tags::SLICE_THICKNESS => Attribute::SliceThickness,
        tags::SPACING_BETWEEN_SLICES => Attribute::SpacingBetweenSlices,
        tags::PIXEL_SPACING | tags::IMAGER_PIXEL_SPACING | tags::SEQUENCE_OF_ULTRASOUND_REGIONS => {
            Attribute::PixelSpacing
        }
        tags::RECONSTRUCTION_DIAMETER | tags::RECONSTRUCTION_FIELD_OF_VIEW => Attribute::ReconstructionDiameter,
        tags::IMAGE_POSITION_PATIENT => Attribute::ImagePositionPatient,
        tags::IMAGE_ORIENTATION_PATIENT => Attribute::ImageOrientationPatient,
        tags::RECEIVE_COIL_NAME => Attribute::ReceiveCoilName,
        tags::MAGNETIC_FIELD_STRENGTH => Attribute::MagneticFieldStrength,
        tags::SCANNING_SEQUENCE | tags::PULSE_SEQUENCE_NAME => Attribute::ScanningSequence,
        tags::REPETITION_TIME => Attribute::RepetitionTime,
        tags::ECHO_TIME | tags::EFFECTIVE_ECHO_TIME => Attribute::EchoTime,
        tags::FLIP_ANGLE => Attribute::FlipAngle,
        tags::WINDOW_WIDTH | tags::VOILUT_SEQUENCE => Attribute::WindowWidth,
        tags::CONTRAST_BOLUS_AGENT | tags::CONTRAST_BOLUS_AGENT_SEQUENCE => Attribute::ContrastBolusAgent,
        _ => return None,
    })
}

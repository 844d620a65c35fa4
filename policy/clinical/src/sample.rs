//! Generated image facts, for tests and the simulator.

use crate::facts::ImageFacts;
use crate::quality::{Attribute, FrameSample, Pixels};

impl ImageFacts {
    /// An image that does not fail the default rules, unless its series description contains `blank`.
    pub fn sample(modality: &str, study_description: &str, series_description: &str) -> Self {
        let frame = FrameSample { is_blank: series_description.contains("blank"), saturated_percent: 0 };
        Self {
            modality: modality.to_owned(),
            is_acquired_image: true,
            study_description: study_description.to_owned(),
            protocol_name: study_description.to_owned(),
            device: "Generated scanner".into(),
            technologist: "Generated^Technologist".into(),
            attributes: Attribute::ALL.iter().copied().collect(),
            thickness_mm: Some(1.0),
            pixels: Pixels::Sampled { frames: vec![frame], digest: 0 },
            ..Self::default()
        }
    }
}

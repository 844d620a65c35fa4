//! Patients, terms and images.

use tessera_policy::{Identifier, Purpose};

use super::site_id;
use crate::catalogue::{Description, ObjectRecord, Phase, Receipt, StudyRecord, patient_of};
use crate::features::consent::GrantScope;

pub fn identifier(text: &str) -> Identifier {
    Identifier::parse(text).expect("an identifier")
}

/// A patient ID that means the same person at every hospital.
pub fn patient(number: u32) -> Identifier {
    identifier(&format!("hospital:TRIAL/{number}"))
}

/// All studies, for treatment at hospital B, for 30 days.
pub fn treatment_at_b() -> GrantScope {
    GrantScope { to_site: site_id("hospital-b"), purpose: Purpose::Treatment, study: None, days: 30 }
}

/// An image of `patient(1)`. Images are counted from 1.
pub fn image(study: &str, number: u32) -> Description {
    Description {
        sop_class: "1.2.840.10008.5.1.4.1.1.2".into(),
        sop_instance: format!("{study}.1.{number}"),
        series: format!("{study}.1"),
        study: study.to_owned(),
        issuer: "TRIAL".into(),
        patient_id: "1".into(),
        study_date: "20260131".into(),
        modality: "CT".into(),
        ..Description::default()
    }
}

/// The first image of a study of a patient named `Phantom^One`.
pub fn image_of(study: &str, issuer: &str, patient_id: &str) -> Description {
    let (issuer, patient_id) = (issuer.to_owned(), patient_id.to_owned());
    Description { issuer, patient_id, patient_name: "Phantom^One".into(), ..image(study, 1) }
}

pub fn object(site: &str, description: Description, received_ms: u64) -> ObjectRecord {
    let receipt = Receipt {
        version: 1,
        calling_ae: String::new(),
        called_ae: String::new(),
        address: String::new(),
        received_ms,
        sop_class: String::new(),
        sop_instance: String::new(),
        transfer_syntax: "1.2.840.10008.1.2.1".into(),
        site: site.into(),
        known_sender: true,
        character_set: None,
        fetched_from: None,
    };
    let hash = *blake3::hash(description.sop_instance.as_bytes()).as_bytes();
    ObjectRecord { description, receipt, hash, size: 100, is_damaged: false }
}

/// A study of hospital A with this one image. It need not be in a catalogue.
pub fn study_of(description: Description) -> StudyRecord {
    StudyRecord {
        patient: patient_of(&description),
        description,
        site: "hospital-a".into(),
        modalities: Default::default(),
        body_parts: Default::default(),
        series: 1,
        objects: 1,
        bytes: 100,
        first_received_ms: 1,
        last_received_ms: 1,
        phase: Phase::Complete { revision: 1 },
        fetched_from: None,
    }
}

//! The site's access to the stored objects.

use std::sync::Arc;

use tessera_archive::Archive;
use tessera_archive::deidentified::CopyStore;
use tessera_archive::internal::reports_to_parse;
use tessera_base::say;
use tessera_base::time::{now_ms, rfc3339};
use tessera_clinical::facts::ImageFacts;
use tessera_consensus::UnixMillis;
use tessera_dicom::correction::Correction;
use tessera_dicom::report::Content;
use tessera_site::catalogue::copies::CopyId;
use tessera_site::catalogue::corrections::Corrected;
use tessera_site::catalogue::{ObjectRecord, StudyRecord};
use tessera_site::features::deidentified::port::CopyImages;
use tessera_site::features::identity::Attributes;
use tessera_site::ports::{FileCopy, ImageError, Images, ReportFacts, StudyCorrection};
use tessera_storage::pixels::StoreError;

pub struct ArchiveImages(pub Arc<Archive>);

fn failed(error: anyhow::Error) -> ImageError {
    ImageError(say::whole(&error))
}

fn rewriting(correction: &StudyCorrection) -> Correction {
    let StudyCorrection { patient, attributes, is_move, institution, .. } = correction.clone();
    let Attributes { name, sex, birth_date } = attributes;
    Correction {
        patient_id: Some(patient.patient_id),
        issuer: Some(patient.issuer),
        name,
        sex,
        birth_date,
        is_move,
        time: format!("{}+0000", rfc3339(now_ms()).replace(|c: char| !c.is_ascii_digit(), "")),
        institution,
        sharing_id: None,
    }
}

impl Images for ArchiveImages {
    fn correct(
        &self,
        study: &StudyRecord,
        correction: &StudyCorrection,
        copied: &dyn Fn(u64),
    ) -> Result<Corrected, ImageError> {
        self.0.correct(study, &rewriting(correction), &correction.justification, copied).map_err(failed)
    }

    fn correct_object(&self, object: &ObjectRecord, to: &StudyCorrection, file: FileCopy) -> Result<(), ImageError> {
        self.0.correct_object(object, &rewriting(to), |copy| Ok(file(copy)?)).map_err(failed)
    }

    fn inspect(&self, object: &ObjectRecord, with_pixels: bool) -> Result<Option<ImageFacts>, ImageError> {
        self.0.inspect(object, with_pixels).map_err(failed)
    }

    fn stated_age(&self, object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        self.0.stated_age(object).map_err(failed)
    }

    fn device_serial(&self, object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        tessera_archive::internal::device_serial(&self.0, object).map_err(failed)
    }

    fn report_facts(&self, object: &ObjectRecord) -> Result<Option<ReportFacts>, ImageError> {
        self.0.report_facts(object).map_err(failed)
    }

    fn report_wording(&self, object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        match reports_to_parse(&self.0, vec![object.clone()]).pop().map(|(_, read)| read.map(|report| report.content)) {
            Some(Ok(Content::Text(text))) => Ok(Some(text)),
            // It may be readable later.
            Some(Err(error)) if error.is::<std::io::Error>() || error.is::<StoreError>() => Err(failed(error)),
            _ => Ok(None),
        }
    }

    fn is_lost(&self, object: &ObjectRecord) -> Result<bool, ImageError> {
        self.0.is_lost(object).map_err(failed)
    }

    fn copies(&self) -> Option<Box<dyn CopyImages>> {
        Some(Box::new(CopyStore(self.0.clone())))
    }

    fn prefetch(&self, study_uid: &str) {
        self.0.cold().prefetch(study_uid);
    }

    fn evict_expired_copies(&self, now: UnixMillis) -> Result<Vec<CopyId>, ImageError> {
        self.0.evict_expired_copies(now.0).map_err(failed)
    }
}

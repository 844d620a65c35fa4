//! Tells apart the scanners whose images name no institution.
//!
//! Many hospitals have the same model, and keep the station name that it was delivered with. Its serial number is its own.

use tessera_clinical::facts::is_report;
use tessera_clinical::internal::InstitutionName;
use tessera_storage::engine::Batch;

use super::{Assessor, Inspection};
use crate::Result;
use crate::catalogue::{self, StudyRecord, cache};
use crate::store::{OwnStudy, tables};

/// DICOM's limit for Device Serial Number.
const SERIAL_CHARS_MAX: usize = 64;

tables! {
    /// Study UID: the Device Serial Number of images that name no institution, which may be empty.
    SCANNER_SERIALS: Table<str, String> {
        number: 843, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Impersonal, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

/// The scanner of a study. It is unknown if the images name their institution, which then decides alone.
#[derive(Default)]
pub(super) struct Scanner {
    /// Manufacturer, model and station name. Empty if they are unknown.
    device: String,
    /// `None` if no image has been read for it.
    serial: Option<String>,
}

impl Assessor {
    /// Reads the serial number once, and adds it to `batch`. It may block.
    pub(super) fn scanner_of(
        &self,
        study: &StudyRecord,
        inspection: &Inspection,
        batch: &mut Batch,
    ) -> Result<Scanner> {
        if InstitutionName::of(&study.description.institution).is_particular() {
            return Ok(Scanner::default());
        }
        let uid = &study.description.study;
        let mut serial = SCANNER_SERIALS.get(&self.store, uid)?;
        // An old study that was not checked can no longer be recognised, and its images may be in slow storage.
        if serial.is_none() && inspection.checked.is_some() {
            serial = self.read_serial(study)?;
            if let Some(serial) = &serial {
                SCANNER_SERIALS.put(&self.store, batch, uid, serial);
            }
        }
        Ok(Scanner { device: inspection.device.clone(), serial })
    }

    /// From an image of the study's device model, because a workstation may have added its own.
    fn read_serial(&self, study: &StudyRecord) -> Result<Option<String>> {
        let view = self.catalogue.view();
        if cache::is_in_pacs(view, study)? {
            return Ok(None);
        }
        let mut series = catalogue::series_of(view, &study.description.study)?;
        series.retain(|series| {
            series.description.device_model == study.description.device_model
                && !is_report(&series.description.sop_class)
        });
        let Some(chosen) = series.iter().min_by_key(|series| series.description.rows == 0) else { return Ok(None) };
        let Some(image) = catalogue::object(view, &chosen.description.sop_instance)? else { return Ok(None) };
        // Images that are out of reach must not hold up the assessment. The next one reads them.
        let serial = self.images.device_serial(&image).unwrap_or_default();
        Ok(serial.map(|serial| serial.trim().chars().take(SERIAL_CHARS_MAX).collect()))
    }

    /// Whether the study `other` is known to be from another scanner.
    pub(super) fn is_from_other_scanner(&self, other: &str, scanner: &Scanner) -> Result<bool> {
        if let Some(serial) = &scanner.serial
            && SCANNER_SERIALS.get(&self.store, other)?.is_some_and(|known| known != *serial)
        {
            return Ok(true);
        }
        if scanner.device.is_empty() {
            return Ok(false);
        }
        let known = self.get(other)?.map(|assessment| assessment.inspection.device);
        Ok(known.is_some_and(|known| !known.is_empty() && known != scanner.device))
    }
}

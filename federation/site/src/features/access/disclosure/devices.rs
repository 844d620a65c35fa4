//! Decides which studies a DICOM device is shown and sent, and under which patient ID.

use std::collections::{BTreeMap, BTreeSet};

use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::UNREGISTERED;
use tessera_policy::Purpose;

use super::{EXPORT_PURPOSES, WorkingCopies};
use crate::catalogue::copies::{self, Closed, CopyRecord};
use crate::catalogue::{self, Description, LocalPatient};
use crate::features::patients::PatientInput;
use crate::features::validity::Viewer;
use crate::{Caller, Result, message};

/// Why a working copy is not sent to a device.
#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "send.", serialize_all = "snake_case")]
pub enum ExportError {
    #[error("another hospital's study is sent to a device only for treatment, recognition or an emergency at its site")]
    NotForCare,
    #[error(
        "the patient has no patient ID at this hospital; register the patient, add the ID to the crosswalk, and retry"
    )]
    NoLocalId,
    #[error("{}", message!(
        "the patient has {_0} patient IDs at this hospital; name the patient by the one that the device should get"
    ))]
    SeveralLocalIds(usize),
}

/// What a device is shown under a Study Instance UID.
pub enum Holding {
    Own(Box<Description>),
    /// A working copy, which is shown under this site's ID for its patient and never under the holder's.
    Copy(LocalPatient),
    Nothing,
}

impl Holding {
    /// Whether there is a study, and `is_selected` accepts its patient ID and issuer.
    pub fn matches(&self, is_selected: impl Fn(&str, &str) -> bool) -> bool {
        match self {
            Self::Own(study) => is_selected(&study.patient_id, &study.issuer),
            Self::Copy(patient) => is_selected(&patient.patient_id, &patient.issuer),
            Self::Nothing => false,
        }
    }
}

/// Fails unless a user may send a study to a device for this purpose.
pub fn require_care(purpose: Purpose) -> Result<()> {
    if EXPORT_PURPOSES.contains(&purpose) { Ok(()) } else { Err(ExportError::NotForCare.into()) }
}

/// Every method may block.
impl WorkingCopies {
    /// A device may have a copy that every user of its site may open for the patient's care. That excludes one that is
    /// limited to named users, and one of a hidden study, which only its short lifetime protects.
    pub fn why_closed_to_device(&self, device: &Caller, copy: &CopyRecord) -> Result<Option<Closed>> {
        let mut reason = Closed::OtherPurpose;
        for purpose in EXPORT_PURPOSES.into_iter().filter(|_| copy.id.revision != UNREGISTERED) {
            match self.check(Viewer::Device(device), copy, Some(purpose))? {
                None => return Ok(None),
                Some(Closed::OtherPurpose | Closed::OtherUser) => {}
                Some(closed) => reason = closed,
            }
        }
        Ok(Some(reason))
    }

    /// The identity under which a copy is sent to a device of `site`. `typed` is how a user named the patient; it decides
    /// among several patient IDs.
    pub fn export_as(
        &self,
        input: &PatientInput,
        copy: &CopyRecord,
        site: &SiteId,
        typed: Option<&str>,
    ) -> Result<LocalPatient> {
        if !self.may_export(copy, site)? {
            return Err(ExportError::NotForCare.into());
        }
        self.only_patient(input, copy, site, typed)
    }

    fn only_patient(
        &self,
        input: &PatientInput,
        copy: &CopyRecord,
        site: &SiteId,
        typed: Option<&str>,
    ) -> Result<LocalPatient> {
        match &self.local_patients(input, copy, site, typed)?[..] {
            [] => Err(ExportError::NoLocalId.into()),
            [only] => Ok(only.clone()),
            several => Err(ExportError::SeveralLocalIds(several.len()).into()),
        }
    }

    pub fn holding(&self, input: &PatientInput, device: &Caller, study: &str) -> Result<Holding> {
        let view = self.catalogue.view();
        if let Some(own) = catalogue::study(view, study)?.filter(|own| device.may_see(&own.site)) {
            return Ok(Holding::Own(Box::new(own.description)));
        }
        // An incomplete copy counts, so that a request for it waits or fails instead of finding nothing.
        let is_open =
            |it: &CopyRecord| matches!(self.why_closed_to_device(device, it), Ok(None | Some(Closed::Incomplete)));
        let copy = copies::newest_first(copies::of_study(view, study)?).into_iter().find(is_open);
        // Without one local patient ID, a copy cannot be sent either.
        let patient = copy.and_then(|copy| self.only_patient(input, &copy, &device.site, None).ok());
        Ok(patient.map_or(Holding::Nothing, Holding::Copy))
    }

    /// The UIDs of the copies that a device is shown for the selected patients, each with its local issuer. `exact` is the
    /// patient ID with the issuers that it can have; without it, this looks up every copy in the crosswalk.
    pub fn shown_to_device(
        &self,
        input: &PatientInput,
        device: &Caller,
        exact: Option<(&str, &BTreeSet<&str>)>,
        is_selected: impl Fn(&str, &str) -> bool,
    ) -> Result<BTreeMap<String, String>> {
        let candidates = match exact {
            Some((patient_id, issuers)) => self.candidates_for(input, &device.site, issuers, patient_id)?,
            None => copies::all(self.catalogue.view())?,
        };
        let (is_selected, mut found) = (|it: &LocalPatient| is_selected(&it.patient_id, &it.issuer), BTreeMap::new());
        for copy in candidates {
            if self.only_patient(input, &copy, &device.site, None).is_ok_and(|local| is_selected(&local))
                && let Holding::Copy(patient) = self.holding(input, device, &copy.study.description.study)?
                && is_selected(&patient)
            {
                found.insert(copy.study.description.study, patient.issuer);
            }
        }
        Ok(found)
    }
}

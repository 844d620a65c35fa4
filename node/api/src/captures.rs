//! Pictures, videos and PDF files that become DICOM objects. The routes that take a file are the gateway's.

use serde::{Deserialize, Serialize};
use tessera_clinical::capture;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::patient_details::PatientDetails;
use crate::states::states;

operations! {
    /// What the user chooses from before a file is stored, and its withdrawal.
    pub trait CaptureApi {
        /// Who a patient is, and this site's open orders and studies that a file can be added to.
        #[http(Post "/captures/targets", Upload)]
        async fn capture_targets(body: CapturePatient) -> CaptureTargets;

        /// The files in this site's watched folders, oldest first.
        #[http(Get "/captures/waiting", Upload)]
        async fn waiting_captures() -> Vec<WaitingCapture>;

        /// Take a file out of the study in which it was filed by mistake. It cannot be filed there again.
        #[http(Post "/captures/withdrawals", Upload, NoContent)]
        async fn withdraw_capture(body: CaptureWithdrawal) -> ();
    }
}

states! {
    CaptureKind from capture::CaptureKind { Photograph, Ultrasound, Endoscopy, Film, RequestForm, LaboratoryResult, Report }
}

impl From<CaptureKind> for capture::CaptureKind {
    fn from(kind: CaptureKind) -> Self {
        match kind {
            CaptureKind::Photograph => Self::Photograph,
            CaptureKind::Ultrasound => Self::Ultrasound,
            CaptureKind::Endoscopy => Self::Endoscopy,
            CaptureKind::Film => Self::Film,
            CaptureKind::RequestForm => Self::RequestForm,
            CaptureKind::LaboratoryResult => Self::LaboratoryResult,
            CaptureKind::Report => Self::Report,
        }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CapturePatient {
    pub patient: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CaptureTargets {
    /// The name is empty if this site does not know the patient.
    pub person: PatientDetails,
    pub targets: Vec<CaptureTarget>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CaptureTarget {
    pub study_uid: String,
    pub accession: String,
    /// YYYYMMDD.
    pub date: String,
    pub description: String,
    /// It has no images yet.
    pub is_order: bool,
    /// The files that were added to it, oldest first.
    pub files: Vec<FiledCapture>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FiledCapture {
    pub sop_instance_uid: String,
    /// Its series description and instance number, as the viewer shows them.
    pub series: String,
    pub number: String,
    pub filed: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CaptureWithdrawal {
    pub study_uid: String,
    pub sop_instance_uid: String,
    pub reason: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct WaitingCapture {
    /// It changes when the file does.
    pub id: String,
    pub name: String,
    pub modified: String,
    /// Why the instructions beside it were not followed.
    pub refusal: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct StoredCapture {
    pub study_uid: String,
    pub sop_instance_uid: String,
    /// False if the study had this file already.
    pub is_new: bool,
}

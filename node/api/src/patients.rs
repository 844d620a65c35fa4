//! Finding a patient, and listing the studies at all sites.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::history::HistoryDone;
use crate::operation::operations;
use crate::paging::{Page, Paging};
use crate::patient_details::PatientDetails;

operations! {
    /// A clinician's searches.
    pub trait PatientApi {
        /// The federation's active hospitals.
        #[http(Get "/sites", Patients)]
        blocking fn sites() -> Vec<SiteName>;

        /// Find this site's own patients by name or patient ID, the most recently examined first.
        #[http(Post "/patients/search", Patients)]
        async fn search_patients(page: Paging, body: NameSearch) -> Page<LocalPatient>;

        /// List a patient's studies at all sites.
        async fn history(body: HistoryRequest) -> HistoryDone;

        /// The patients of the caller's open encounters and of today's orders, the latest first.
        async fn todays_patients() -> TodaysPatients;
    }

    /// What an open history asks.
    pub trait HistoryWatchApi {
        /// The studies of a history that have changed since it was read. This is no lookup, and is not audited.
        #[http(Post "/patients/history/changes", Patients)]
        blocking fn history_changes(body: HistoryStamp) -> HistoryChanges;
    }
}

#[derive(Serialize, ToSchema)]
pub struct TodaysPatients {
    pub patients: Vec<TodaysPatient>,
    /// There are more than the 200 that are listed.
    pub truncated: bool,
}

#[derive(Serialize, ToSchema)]
pub struct TodaysPatient {
    /// The identifier to pass to other routes.
    pub patient: String,
    pub person: PatientDetails,
    /// Of the newest encounter or order.
    pub time: String,
    /// The texts of today's orders.
    pub orders: Vec<String>,
    /// One of the caller's recent prompts is undecided.
    pub awaits_decision: bool,
}

#[derive(Serialize, ToSchema)]
pub struct SiteName {
    pub id: String,
    pub name: String,
    /// The caller's site.
    pub is_own: bool,
    /// From the directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub telephone: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NameSearch {
    /// Any part of the name, in Chinese characters or Latin letters; or a whole patient ID.
    pub name: String,
}

#[derive(Serialize, ToSchema)]
pub struct LocalPatient {
    /// The identifier to pass to other routes.
    pub patient: String,
    pub patient_id: String,
    /// As DICOM has it: `^` separates the parts, and `=` the scripts.
    pub name: String,
    pub sex: String,
    /// YYYYMMDD.
    pub birth_date: String,
    /// Empty, like the name, for a patient whom only the crosswalk has, and whose ID other issuers have too.
    pub last_study_date: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HistoryRequest {
    /// A resident ID number or a patient ID of this site as it is, or `KIND:NUMBER` as on the command line.
    pub patient: String,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    pub encounter: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct HistoryStamp {
    pub stamp: String,
    /// Only a page that the HIS has launched needs it.
    pub patient: Option<String>,
}

#[derive(Default, Serialize, ToSchema)]
#[non_exhaustive]
pub struct HistoryChanges {
    /// The records that were withdrawn, moved or unlinked.
    pub removed: Vec<String>,
    /// The records with a newer revision, which the stamp does not follow.
    pub revised: Vec<String>,
    /// The history is too long for the stamp, so changes of its older studies are missing.
    pub partial: bool,
    /// This site has registered a further study of the patient.
    pub added: bool,
}

//! Registration of patients and examinations at a site without a hospital information system, and the site's telephone.

use serde::{Deserialize, Serialize};
use tessera_site::features::orders as site;
use utoipa::ToSchema;

use crate::consultation::Urgency;
use crate::operation::operations;
use crate::states::states;

operations! {
    /// The registration page. Over HTTP, the rows of its list have further fields.
    pub trait ReceptionApi {
        /// List this site's registered examinations: those that wait, and then the newest.
        async fn list_bookings() -> Bookings;

        /// Register a patient and an examination.
        #[http(Post "/bookings", Consents)]
        async fn add_booking(body: NewBooking) -> Booking;

        /// Correct a registration whose images have not arrived.
        #[http(Put "/bookings/{accession}", Consents)]
        async fn correct_booking(accession: String, body: NewBooking) -> Booking;

        /// Cancel a registration whose images have not arrived.
        #[http(Delete "/bookings/{accession}", Consents)]
        async fn cancel_booking(accession: String) -> Booking;

        /// What a consultation request for one of this site's studies starts from.
        #[http(Get "/referrals/{study}", Consultations)]
        async fn study_referral(study: String) -> Referral;

        /// This site's telephone number for critical findings.
        #[http(Get "/site/phone", OwnAccount)]
        blocking fn site_phone() -> SitePhone;

        /// Set the telephone number that this site's new cases have by default.
        #[socket("/site/phone")]
        #[http(Put "/site/phone", Administration)]
        async fn set_site_phone(site: Option<String>, body: SitePhone) -> SitePhone;
    }
}

states! {
    BookingState from site::OrderState { Scheduled, Cancelled, Completed, Performed }
    /// The order check has found a recognisable study, and the doctor has decided this.
    BookingPrompt from site::Prompted { Undecided, Accepted, Repeated }
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewBooking {
    /// A returning patient, as a search or a registration names them. Without it, the resident ID number finds the
    /// patient, or a patient ID is made. A correction ignores it.
    pub patient: String,
    pub resident_id: String,
    /// Required.
    pub name: String,
    /// `M`, `F` or `O`. Required without a resident ID number.
    pub sex: String,
    /// Required without a resident ID number.
    pub birth_date: String,
    /// It stays at this site.
    pub patient_phone: String,
    /// Required: a code of the examination catalogue.
    pub item: String,
    /// The day of the examination, at most 90 days ahead. The default is today.
    pub date: String,
    /// `routine` (default), `urgent` or `emergency`.
    pub urgency: String,
    /// Required. A registrar reads and writes only the desk's part, which may be empty beside a clinician's.
    pub history: String,
    /// Required: the ordering doctor's user name.
    pub clinician: String,
    /// Where to telephone about a critical finding. The default is the site's number.
    pub phone: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Booking {
    pub accession: String,
    pub study_uid: String,
    pub patient_id: String,
    /// The examination's name.
    pub procedure: String,
    pub state: BookingState,
    pub prompt: Option<BookingPrompt>,
    /// A study without this accession number has arrived, which may or may not be this examination.
    pub has_unmatched_study: bool,
    /// Its report was signed in Tessera, and is not withdrawn.
    pub is_reported: bool,
    /// The UIDs of the studies that have arrived for it. A device may not have used `study_uid`.
    #[serde(default)]
    pub studies: Vec<String>,
    pub registered: String,
    /// The present values, from which a correction starts. Dates are YYYYMMDD.
    pub form: NewBooking,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Bookings {
    pub items: Vec<Booking>,
    /// There are more than the 500 that are listed.
    pub truncated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Referral {
    pub history: String,
    pub urgency: Urgency,
    pub phone: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SitePhone {
    /// Empty for none.
    pub phone: String,
}

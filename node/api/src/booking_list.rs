//! The list of registrations, with each row's warnings.

use serde::Serialize;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::reception::Booking;
use crate::rows::RowFindings;
use crate::screening_forms::ScreeningAlert;

operations! {
    /// The registration page's list, with all its fields.
    pub trait BookingListApi {
        /// List this site's registered examinations: those that wait, and then the newest.
        #[http(Get "/bookings", Consents)]
        async fn list_bookings() -> BookingListView;
    }
}

#[derive(Serialize, ToSchema)]
pub struct BookingView {
    #[serde(flatten)]
    pub booking: Booking,
    pub alert: ScreeningAlert,
    /// The order check has not answered yet, so a null `prompt` says nothing.
    pub is_checking: bool,
    /// Only doctors and nurses get them.
    pub findings: Option<RowFindings>,
}

#[derive(Serialize, ToSchema)]
pub struct BookingListView {
    pub items: Vec<BookingView>,
    /// There are more than the 500 that are listed.
    pub truncated: bool,
}

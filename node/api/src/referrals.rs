//! Two-way referrals between hospitals. Dates in answers are YYYYMMDD.

use serde::{Deserialize, Serialize};
use tessera_site::features::consultation::referrals as site;
use utoipa::ToSchema;

use crate::consultation::{Agreement, ConsultedStudy, Participant, Urgency};
use crate::delivery::DeliveryFailure;
use crate::operation::operations;
use crate::patient_details::PatientDetails;
use crate::states::states;

operations! {
    /// A referral's studies are fetched like a consultation's, with the referral's ID.
    pub trait ReferralApi {
        /// Find the patient and the studies for a new referral, or for a referral's result.
        #[http(Post "/patient-referrals/form", Readings)]
        async fn referral_form(body: ReferralSubject) -> ReferralForm;

        /// Refer a patient to another hospital.
        #[http(Post "/patient-referrals", Readings)]
        async fn refer_patient(body: NewReferral) -> PatientReferral;

        /// List this site's referrals in both directions, the most pressing first.
        #[http(Post "/patient-referrals/search", Readings)]
        async fn search_referrals(body: ReferralSearch) -> ReferralList;

        /// Count the referrals that wait for this site's answer, or have news for it.
        #[http(Get "/patient-referrals/pending", Readings)]
        blocking fn pending_referrals() -> PendingReferrals;

        /// This hospital's figures, or the federation's on a regulator's node.
        #[socket("/referrals/statistics")]
        #[http(Get "/patient-referrals/statistics", Indicators)]
        blocking fn referral_statistics() -> ReferralStatistics;

        /// Read a referral.
        #[http(Get "/patient-referrals/{id}", Readings)]
        async fn patient_referral(id: String) -> PatientReferral;

        /// Accept, decline or cancel a referral, return its result, or mark its news as seen.
        #[http(Post "/patient-referrals/{id}/actions", Readings)]
        async fn act_on_referral(id: String, body: ReferralAction) -> PatientReferral;
    }
}

states! {
    ReferralKind from site::wire::Kind { Treatment, Examination, Aftercare }
    ReferralState from site::State { Waiting, Accepted, Declined, Cancelled, Completed }
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReferralSubject {
    /// One of this site's patients.
    pub patient: String,
    /// Or a consultation that this site has requested.
    pub consultation: Option<String>,
    /// For a result: the referral, whose patient is the default.
    pub referral: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReferralForm {
    pub patient: String,
    pub person: PatientDetails,
    /// This site's newest 100, without those under review.
    pub studies: Vec<ConsultedStudy>,
    /// The IDs of the sites that this one can refer to.
    pub hospitals: Vec<String>,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewReferral {
    /// Required.
    pub patient: String,
    /// Required: a site's ID.
    pub to: String,
    /// Required: `treatment`, `examination` or `aftercare`.
    pub kind: String,
    /// `routine` (default), `urgent` or `emergency`.
    pub urgency: String,
    /// Required: the examination or the department.
    pub wanted: String,
    /// Required.
    pub reason: String,
    /// Required: the preferred day, at most 90 days ahead.
    pub date: String,
    /// The default is the site's number.
    pub phone: String,
    /// Required: `verbal` or `signed-form`.
    pub agreement: String,
    /// The UIDs of up to 16 of this site's studies.
    pub studies: Vec<String>,
    /// The ID of the consultation that led to it.
    pub consultation: String,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReferralAction {
    /// `accept` needs `date`, `time` and `place`; `decline` and `cancel` a `reason`; `complete` a `result`; `seen` nothing.
    /// `read` says that the user was shown the referral, which ends the news of a plain result for them.
    pub action: String,
    /// The referral's `known` as the user saw it, so that later steps remain news.
    pub known: Option<u32>,
    pub date: String,
    /// HH:MM.
    pub time: String,
    pub place: String,
    pub reason: String,
    pub result: String,
    pub advice: String,
    /// The UIDs of this site's studies that go back with the result. They need an `agreement`.
    pub studies: Vec<String>,
    pub agreement: String,
    /// This site's ID of the patient, if neither the previous result nor the referral's numbers find them.
    pub patient: String,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReferralSearch {
    /// Part of a name or an identifier. Without it, only open and recent referrals are listed.
    pub patient: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReferralSummary {
    pub id: String,
    pub outgoing: bool,
    pub state: ReferralState,
    pub kind: ReferralKind,
    pub urgency: Urgency,
    /// A resident ID or similar number, or else the sender's patient ID.
    pub patient: String,
    pub person: PatientDetails,
    pub by: Participant,
    /// The receiving site's ID.
    #[serde(default)]
    pub to: String,
    pub to_name: String,
    pub wanted: String,
    pub sent: String,
    /// The preferred day.
    pub date: String,
    pub appointment: Option<ReferralAppointment>,
    /// How far an open referral's booking is.
    pub slot: Option<SlotState>,
    /// What has come of the booked examination, the most pressing first.
    #[serde(default)]
    pub news: Vec<BookingNews>,
    pub needs_attention: bool,
    /// A hospital's records no longer agree with what it wrote of the patient.
    pub in_doubt: bool,
    /// How many studies have left the referral.
    pub withdrawn: u32,
    /// Why the other hospital lacks the latest change.
    pub undelivered: Option<DeliveryFailure>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReferralAppointment {
    pub date: String,
    pub time: String,
    pub place: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReferralStep {
    pub state: ReferralState,
    pub time: String,
    pub by: Participant,
    pub appointment: Option<ReferralAppointment>,
    /// The reason or the result.
    pub text: String,
    pub advice: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PatientReferral {
    pub summary: ReferralSummary,
    #[serde(default)]
    pub booking: ReferralBooking,
    pub reason: String,
    pub phone: String,
    pub consultation: Option<String>,
    /// Those of the letter, which are marked as priors, and those of the result.
    pub studies: Vec<ConsultedStudy>,
    /// How the patient agreed to the result's studies.
    pub result_agreement: Option<Agreement>,
    /// The other hospital's studies can be fetched.
    pub may_fetch: bool,
    /// Newest first. Each replaces the earlier ones with its state.
    pub steps: Vec<ReferralStep>,
    /// This hospital did not take the patient, so the patient and the texts are left out.
    #[serde(default)]
    pub concealed: bool,
    /// Studies were sent while their holder could not check for an opt-out at another hospital.
    #[serde(default)]
    pub opt_out_unchecked: bool,
    /// The number of the other hospital's steps.
    pub known: u32,
    pub actions: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReferralList {
    pub items: Vec<ReferralSummary>,
    /// There are more than the 200 that are listed.
    pub truncated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PendingReferrals {
    pub count: u32,
}

/// The referrals of one month, direction and kind, by their present state.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReferralFigures {
    /// YYYY-MM.
    pub month: String,
    pub from: String,
    pub from_name: String,
    pub to: String,
    pub to_name: String,
    pub kind: ReferralKind,
    pub waiting: u32,
    pub accepted: u32,
    pub completed: u32,
    pub declined: u32,
    pub cancelled: u32,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReferralStatistics {
    /// The newest months first.
    pub rows: Vec<ReferralFigures>,
}

states! {
    #[non_exhaustive]
    SlotState { Requested, Unbooked, Confirmed, Lapsed, Missed, Attended }
    #[non_exhaustive]
    SlotRefusal { Taken, NotOffered, Identity, Withdrawn }
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ReferralBooking {
    /// Empty if no slot was ever requested.
    pub item: String,
    pub patient_phone: String,
    /// The slot that waits for the performing site's answer.
    pub requested: Option<ReferralAppointment>,
    /// Why the last request was refused, or the slot was released.
    pub refusal: Option<SlotRefusal>,
    /// Empty unless it holds a slot.
    pub accession: String,
    pub preparation: String,
    /// The SMS gateway has taken the reminder.
    pub reminded: bool,
    /// At the performing site: one of its own orders has this device and time too.
    pub double_booked: bool,
    pub may_request: bool,
    pub may_mark_no_show: bool,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct BookingNews {
    /// `critical`, `critical-corrected`, `reported` or `retracted`; of a follow-up, `undated`, `due`, `overdue`, `done`
    /// or `ended`.
    pub kind: String,
    /// A follow-up's due date.
    pub due: Option<String>,
}

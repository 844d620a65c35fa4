//! Cloud films that a site issues by itself, and sends by text message to the patients who subscribed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::film::{IdentityCheck, LinkState};
use crate::operation::operations;
use crate::patient_request::PatientRequest;
use crate::setup::SmsTrial;
use crate::states::states;

operations! {
    /// Patients' confirmed numbers, and the films that were not sent.
    pub trait TextedFilmApi {
        /// Record that an identified patient has confirmed a mobile number for their films, and get their access code.
        /// Only a registrar or a program may. It replaces the patient's earlier subscription.
        #[http(Post "/film-subscriptions", Films)]
        async fn subscribe_to_films(body: NewFilmSubscription) -> IssuedFilmSubscription;

        /// Find a patient's subscription at this site.
        #[http(Post "/film-subscriptions/search", Films)]
        async fn find_film_subscriptions(body: PatientRequest) -> FilmSubscriptions;

        /// Withdraw a subscription. The films that were sent under it stop working.
        #[http(Post "/film-subscriptions/{id}/withdrawal", Films)]
        async fn withdraw_film_subscription(id: String) -> ();

        /// List the subscribers' studies of the last 30 days whose films were left to the desk, newest first.
        #[http(Get "/unsent-films", Desk)]
        async fn unsent_films() -> Vec<UnsentFilm>;

        /// List why a study's film needs care before it is issued by hand. The answer has no clinical content.
        #[http(Get "/film-cautions?study", Films)]
        async fn film_cautions(study: String) -> Vec<UnsentFilmReason>;

        /// Send a trial of the text message with a film's link.
        #[http(Post "/setup/film-sms-trials", Administration)]
        async fn try_film_sms(body: SmsTrial) -> ();
    }
}

states! {
    /// Why a film was left to the desk.
    UnsentFilmReason from tessera_site::internal::DeskReason {
        Corrected, IdentityInDoubt, SubscriptionClosed, Sensitive, Minor, UnknownAge, CriticalFinding, Late, Restored,
        NotSent, ReportInPacs,
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewFilmSubscription {
    /// A resident ID number or another person-wide one, or a patient ID that is linked to one.
    pub patient: String,
    /// A mainland mobile number that the patient has confirmed for this purpose, never one copied from a record.
    pub phone: String,
    /// `guardian` is refused.
    pub identity_check: IdentityCheck,
    /// Who was identified, and how. Required for `other`.
    pub note: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FilmSubscription {
    pub id: String,
    /// `active`, `locked`, or `closed` after patient IDs were merged or unlinked.
    pub state: LinkState,
    /// The number's last four digits.
    pub phone_ending: String,
    pub confirmed: String,
    pub confirmed_by: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FilmSubscriptions {
    /// The site sends films by text message, so patients can subscribe.
    pub is_offered: bool,
    pub subscriptions: Vec<FilmSubscription>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct IssuedFilmSubscription {
    pub subscription: FilmSubscription,
    /// It opens each film that is sent, and cannot be shown again. Print or show it; never send it to the number.
    pub code: String,
    pub hospital: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct UnsentFilm {
    pub study_uid: String,
    pub patient_name: String,
    pub patient_id: String,
    pub study_date: String,
    pub modalities: Vec<String>,
    pub reported: String,
    pub reason: UnsentFilmReason,
}

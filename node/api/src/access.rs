//! Encounters, direct lookups and break-glass cases, as the control socket, `--json` and the API show them. Fields are
//! added, never renamed.

use serde::{Deserialize, Serialize};
use tessera_base::time::rfc3339;
use tessera_federation::wire::v2;
use tessera_site::features::encounters;
use tessera_site::features::harvest::UNCONFIRMED_MARK;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// Which clinician is treating which patient at present.
    pub trait EncounterApi {
        /// Open an encounter. Repeating the request renews it, and keeps its ID.
        #[socket("/encounter/open")]
        #[http(Post "/encounters", Encounters)]
        async fn open_encounter(body: NewEncounter) -> Encounter;

        /// List open encounters, newest first. A clinician sees only their own.
        #[socket("/encounter/list")]
        #[http(Post "/encounters/search", Encounters, Paged)]
        async fn search_encounters(body: EncounterQuery) -> Vec<Encounter>;

        /// Close an encounter. The images that it opened close with it.
        #[socket("/encounter/close")]
        #[http(Delete "/encounters/{id}", Encounters, NoContent)]
        async fn close_encounter(id: String) -> ();
    }

    /// Emergency access without consent, and its review.
    pub trait BreakGlassApi {
        /// Record an emergency, and ask one holder for the patient's studies. This needs no connection to the core.
        ///
        /// The case is returned also if the holder refuses or cannot be reached; its `state` says so.
        #[http(Post "/break-glass", BreakGlass)]
        async fn break_glass(body: NewBreakGlass) -> BreakGlassCase;

        /// The caller's own cases that have not expired, newest first.
        #[http(Get "/break-glass", BreakGlass)]
        blocking fn own_cases() -> Vec<BreakGlassCase>;

        /// Ask the holder again, for the same case.
        #[http(Post "/break-glass/{id}/lookup", BreakGlass)]
        async fn repeat_lookup(id: String) -> BreakGlassCase;

        /// The review queue: unreviewed cases, oldest first, and with `all` then reviewed ones, newest first.
        #[socket("/break-glass/list")]
        async fn review_queue(all: Option<bool>) -> Vec<BreakGlassCase>;

        /// Review a case. At the holder, this frees the requester's budget.
        #[socket("/break-glass/review")]
        #[http(Post "/break-glass-reviews/{id}", Audit)]
        async fn review_case(id: String, body: NewReview) -> BreakGlassCase;
    }
}

states! {
    /// A case is `unanswered` while the holder has not been reached.
    BreakGlassState { Answered, Refused, Unanswered }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewEncounter {
    pub patient: String,
    /// The account of a physician or radiologist. Default: the caller, who can name nobody else if a clinician.
    pub clinician: Option<String>,
    /// The patient was told that other hospitals' images may be opened, and can opt out.
    #[serde(default)]
    pub notice_given: bool,
    /// How long it lasts. Default: 24, or the federation's limit if that is lower.
    pub hours: Option<u32>,
    /// The hospital's own visit number.
    #[serde(default)]
    pub reference: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Encounter {
    pub id: String,
    pub patient: String,
    pub site: String,
    pub clinician: String,
    pub reference: String,
    pub opened: String,
    pub expires: String,
    pub opened_by: String,
    /// When the patient's notice was recorded. Without one, the encounter opens no images.
    pub notice: Option<String>,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EncounterQuery {
    pub patient: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OptOut {
    pub patient: String,
    /// The one site that must not see the images. Default: every other site.
    pub site: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RestrictedQuery {
    pub patient: String,
    /// The ID of the site to ask.
    pub holder: String,
    pub purpose: String,
}

/// A study that its holder has described to this user.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct OfferedStudy {
    pub study: String,
    pub patient_name: String,
    pub sex: String,
    /// YYYYMMDD, like the study date.
    pub birth_date: String,
    pub study_date: String,
    pub description: String,
    pub modalities: Vec<String>,
    pub objects: u32,
    /// In an emergency: the holder's PACS has not confirmed the study, which may have been corrected or deleted there.
    #[serde(default)]
    pub unconfirmed: bool,
    /// In a list of restricted studies: the holder's answer was full after this study, and it may have older ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBreakGlass {
    pub patient: String,
    /// The ID of the site that is believed to hold the images.
    pub holder: String,
    /// 4 to 500 characters, for the reviewers. In Chinese, 2 are enough.
    pub reason: String,
    /// The code from the caller's own authenticator. Give either this or `second_person`.
    pub code: Option<String>,
    pub second_person: Option<SecondPerson>,
}

/// Another clinician of the same site, who confirms the emergency.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SecondPerson {
    pub name: String,
    pub password: String,
    /// Their authenticator's code, if they have one.
    pub code: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct BreakGlassCase {
    pub id: String,
    /// Another site's user asked for this site's images. Otherwise one of this site's users asked.
    pub is_incoming: bool,
    pub requester: String,
    pub requester_name: String,
    pub holder: String,
    pub holder_name: String,
    pub user: String,
    pub role: String,
    /// Null if the user confirmed with a second factor.
    pub second_person: Option<String>,
    pub patient: Vec<String>,
    pub reason: String,
    pub opened: String,
    /// The images can be fetched and viewed until then.
    pub expires: String,
    pub state: BreakGlassState,
    /// The refusal codes, such as `break-glass-budget`.
    pub refusal: Vec<String>,
    pub studies: Vec<OfferedStudy>,
    /// Further studies that the holder left out: there are too many, or whose they are is under review.
    pub withheld: u32,
    pub review_due: String,
    pub is_overdue: bool,
    pub review: Option<BreakGlassReview>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct BreakGlassReview {
    pub by: String,
    pub time: String,
    pub justified: bool,
    pub note: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewReview {
    pub justified: bool,
    /// Required if the access was not justified.
    #[serde(default)]
    pub note: String,
}

impl From<v2::OfferedStudy> for OfferedStudy {
    fn from(it: v2::OfferedStudy) -> Self {
        Self {
            study: it.study.study_uid.to_string(),
            patient_name: it.patient_name,
            sex: it.sex,
            birth_date: it.birth_date,
            study_date: it.study_date,
            unconfirmed: it.description.starts_with(UNCONFIRMED_MARK),
            description: it.description.trim_start_matches(UNCONFIRMED_MARK).to_owned(),
            modalities: it.modalities.iter().map(ToString::to_string).collect(),
            objects: it.objects,
            truncated: false,
        }
    }
}

impl OfferedStudy {
    /// Outside an emergency no holder counts what it leaves out, so every full answer is marked.
    pub fn list(offered: Vec<v2::OfferedStudy>) -> Vec<Self> {
        (1..).zip(offered).map(|(count, it)| Self { truncated: count == v2::OFFERED_MAX, ..it.into() }).collect()
    }
}

impl From<encounters::Encounter> for Encounter {
    fn from(it: encounters::Encounter) -> Self {
        Self {
            id: it.id.to_string(),
            patient: it.patient.reveal_command_form(),
            site: it.site.to_string(),
            clinician: it.clinician,
            reference: it.reference,
            opened: rfc3339(it.opened.0),
            expires: rfc3339(it.expires.0),
            opened_by: it.opened_by,
            notice: it.notice.map(|time| rfc3339(time.0)),
        }
    }
}

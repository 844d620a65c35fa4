//! Sites that have moved, retired or left, and what their custodians do.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::consent::ConsentDone;
use crate::operation::operations;
use crate::patients::SiteName;

operations! {
    /// The sites' standings, and the custodian's desk.
    pub trait SuccessionApi {
        /// Every site that the federation has had.
        #[socket("/site-standings", anonymous)]
        blocking fn site_standings() -> SiteStandings;

        /// The hospitals that have retired, left or been suspended.
        #[http(Get "/sites/inactive", Desk)]
        blocking fn inactive_sites() -> Vec<SiteName>;

        /// As the custodian of a hospital that has left, lift its denial or revoke its consent on the patient's signed form.
        #[socket("/consent/revoke-on-form")]
        #[http(Post "/consents/{id}/form-revocation", Desk)]
        async fn revoke_on_form(id: String, body: FormRevocation) -> ConsentDone;
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SiteStandings {
    /// By ID. A site that two nodes represent has two rows.
    pub sites: Vec<SiteRow>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SiteRow {
    pub site: String,
    pub name: String,
    pub node: String,
    pub standing: SiteState,
    /// A site's ID.
    pub custodian: Option<String>,
    /// A node's name.
    pub moved_from: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum SiteState {
    #[default]
    Active,
    Retired,
    Suspended,
    Departed,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FormRevocation {
    pub patient: String,
    /// The number under which this site keeps the form.
    pub form: String,
}

impl FormRevocation {
    pub const fn new(patient: String, form: String) -> Self {
        Self { patient, form }
    }
}

//! The directory of sites, and the counties of regulators.

use serde::{Deserialize, Serialize};
use tessera_site::ledger::DirectoryEntry;
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::policy::PolicyOutcome;

operations! {
    /// Reading and importing the directory.
    pub trait DirectoryApi {
        /// The directory in force, and the hospitals that it omits.
        #[socket("/directory", anonymous)]
        #[http(Get "/directory", Catalogue)]
        blocking fn directory() -> SiteDirectory;

        /// The same as CSV with Chinese headers, to edit and import.
        #[socket("/directory/export", anonymous)]
        #[http(Get "/directory/export", Catalogue)]
        blocking fn export_directory() -> String;

        /// Propose a file as the new directory. The core approves it like any policy proposal.
        #[socket("/directory/import")]
        #[http(Post "/directory/imports", Administration)]
        async fn import_directory(upload: DirectoryImport) -> DirectoryOutcome;

        /// Propose or approve a regulator's counties. Admit it once they are in force.
        #[socket("/directory/scope")]
        #[http(Post "/regulator-scopes", Security)]
        async fn scope_regulator(body: RegulatorCounties) -> PolicyOutcome;
    }
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct SiteDirectory {
    /// 0 if none was published.
    pub version: u32,
    pub sites: Vec<DirectorySite>,
    /// Where it does not fit the members or the regulators' counties.
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub warnings: Vec<Message>,
}

/// What is not given is empty.
#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct DirectorySite {
    pub id: String,
    pub name: String,
    /// The institution code.
    pub code: String,
    pub grade: String,
    pub telephone: String,
    pub city: String,
    pub county: String,
    pub alliances: Vec<String>,
}

impl DirectorySite {
    pub fn new(id: String, entry: DirectoryEntry) -> Self {
        let DirectoryEntry { name, code, grade, telephone, city, county, alliances, .. } = entry;
        Self { id, name, code, grade, telephone, city, county, alliances }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DirectoryImport {
    /// A CSV or Excel file of at most 4 MiB, in base64.
    pub file: String,
    /// A sheet's name or number. Default: the only one with the table.
    pub sheet: Option<String>,
    #[serde(default)]
    pub note: String,
    /// The version that the preview was made against. If another is in force by now, the import is refused.
    pub replaces: Option<u32>,
    /// Only validate the file and return the preview.
    #[serde(default)]
    pub dry_run: bool,
}

impl DirectoryImport {
    pub fn new(file: String, sheet: Option<String>, note: String, dry_run: bool) -> Self {
        Self { file, sheet, note, replaces: None, dry_run }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct DirectoryOutcome {
    pub outcome: PolicyOutcome,
    /// The file as it was read, with the members' rows that it omits.
    pub preview: SiteDirectory,
}

impl DirectoryOutcome {
    pub fn new(outcome: PolicyOutcome, preview: SiteDirectory) -> Self {
        Self { outcome, preview }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RegulatorCounties {
    /// The regulator's ticket, in base64.
    pub file: String,
    /// Each is `city/county`, a name that only one city has, or `*` for every site.
    pub counties: Vec<String>,
}

impl RegulatorCounties {
    pub fn new(file: String, counties: Vec<String>) -> Self {
        Self { file, counties }
    }
}

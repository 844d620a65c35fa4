//! A site's people by name, and the import of their accounts from a spreadsheet.

use serde::{Deserialize, Serialize};
use tessera_table::Skipped;
use tessera_table::staff::StaffFault;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;
use crate::users::Title;

operations! {
    /// The staff of the caller's site.
    pub trait StaffApi {
        /// The people of the caller's site, for choosing and showing them by name.
        #[http(Get "/people", OwnAccount)]
        blocking fn list_people() -> Vec<Colleague>;

        /// An empty staff list to fill in.
        #[http(Get "/user-imports/template", Security)]
        blocking fn staff_template() -> StaffTemplate;

        /// Create the accounts of a staff list. Faulty rows are left out. Only this answer has the initial passwords.
        #[http(Post "/user-imports", Security)]
        async fn import_staff(upload: StaffImport) -> StaffImported;
    }
}

states! {
    /// With `differs`, the account has other roles or another title, and keeps them. The last four refuse the row.
    StaffOutcome from tessera_site::features::accounts::ImportOutcome {
        Created, Reissued, DepartmentChanged, Unchanged, Differs, Disabled, NameTaken, ZerosDiffer, InvalidName,
        InvalidDetails
    }
}

#[derive(Serialize, ToSchema)]
pub struct Colleague {
    /// The user name.
    pub name: String,
    pub display_name: String,
    pub department: String,
    /// Empty for a disabled account.
    pub roles: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub struct StaffTemplate {
    /// An xlsx file, in base64.
    pub file: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StaffImport {
    /// A CSV or Excel file of at most 4 MiB, in base64.
    pub file: String,
    /// A sheet's name or number. Default: the first with a list.
    pub sheet: Option<String>,
    /// Only tell what would happen.
    #[serde(default)]
    pub dry_run: bool,
    /// Replace the listed people's initial passwords that were never used.
    #[serde(default)]
    pub reissue: bool,
}

#[derive(Serialize, ToSchema)]
pub struct StaffImported {
    pub rows: Vec<StaffLine>,
    pub skipped: Skipped,
    /// How long an initial password is valid.
    pub password_days: u64,
}

#[derive(Serialize, ToSchema)]
pub struct StaffLine {
    pub line: u64,
    pub person: Colleague,
    pub title: Option<Title>,
    /// Null if the row has a fault.
    pub outcome: Option<StaffOutcome>,
    pub fault: Option<StaffFault>,
    /// The text that the fault concerns.
    pub value: Option<String>,
    pub initial_password: Option<String>,
}

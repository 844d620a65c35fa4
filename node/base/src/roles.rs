//! Roles and titles, as people type them.

use std::collections::BTreeSet;

use tessera_policy::{Role, Title};

use crate::InvalidField;

/// The rules' vocabulary calls this role `legal-officer`.
const PRIVACY_OFFICER: &str = "privacy-officer";

/// Patients get no accounts.
fn assignable_roles() -> impl Iterator<Item = Role> {
    Role::ALL.iter().copied().filter(|role| *role != Role::Patient)
}

pub fn role_name(role: Role) -> &'static str {
    if role == Role::LegalOfficer { PRIVACY_OFFICER } else { role.as_str() }
}

pub fn parse_roles(names: &[String]) -> Result<BTreeSet<Role>, InvalidField> {
    let parse = |text: &String| {
        let name = text.trim().to_lowercase();
        assignable_roles().find(|role| [role.as_str(), role_name(*role)].contains(&name.as_str())).ok_or_else(|| {
            InvalidField::new(
                "roles",
                format!(
                    "unknown role {text}; use {}",
                    assignable_roles().map(role_name).collect::<Vec<_>>().join(", ")
                ),
            )
        })
    };
    names.iter().map(parse).collect()
}

pub fn parse_title(text: &str) -> Result<Option<Title>, InvalidField> {
    match text.trim().to_lowercase().as_str() {
        "" | "none" => Ok(None),
        name => name.parse().map(Some).map_err(|_| {
            InvalidField::new(
                "title",
                format!(
                    "unknown title {text}; use {} or none",
                    Title::ALL.iter().map(|title| title.as_str()).collect::<Vec<_>>().join(", ")
                ),
            )
        }),
    }
}

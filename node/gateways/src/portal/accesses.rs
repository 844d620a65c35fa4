//! Who accessed a study, as its patient sees it: roles and hospitals, but no names of staff.

use std::sync::Arc;

use serde::Serialize;
use tessera_base::roles::role_name;
use tessera_base::time::rfc3339;
use tessera_policy::Role;
use tessera_site::Site;
use tessera_site::features::audit::{Action, StudyAccessRecord};
use tessera_site::store::Prefix;

use super::admission::{EXPERT_USER, Visit};
use super::{MINUTE_MS, Portal, PortalError, Result};

/// Within this time, one entry stands for a user's consecutive accesses of one kind.
const MERGED_MS: u64 = 5 * MINUTE_MS;
/// The record that says since when accesses are indexed. No study has this UID.
const INDEXED_SINCE: &[u8] = b"since";

#[derive(Serialize)]
pub struct Accesses {
    entries: Vec<Entry>,
    truncated: bool,
}

#[derive(Serialize)]
struct Entry {
    time: String,
    who: &'static str,
    hospital: Option<String>,
    role: Option<String>,
    purpose: Option<String>,
    action: &'static str,
}

/// Notes the time of the first start that indexes accesses. An older study may have earlier ones.
pub fn note_first_start(site: &Site) -> tessera_site::Result<()> {
    if site.base.store.get::<u64>(Prefix::StudyAccesses, INDEXED_SINCE)?.is_none() {
        site.base.store.write(Prefix::StudyAccesses, INDEXED_SINCE, &site.base.clock.wall().0)?;
    }
    Ok(())
}

fn action_of(record: &StudyAccessRecord) -> &'static str {
    match record.action {
        Action::Disclosed => "disclosure",
        Action::Export => "download",
        _ => "view",
    }
}

impl Portal {
    pub async fn accesses(self: &Arc<Self>, visit: Visit) -> Result<Accesses> {
        visit.require_patient()?;
        let portal = self.clone();
        let read = move || {
            let study = portal.links.study(&visit.link.subject)?.ok_or(PortalError::NoSession)?;
            let (mut records, is_full) = portal.site.users.audit.accesses(&study)?;
            let since_ms: Option<u64> = portal.site.base.store.get(Prefix::StudyAccesses, INDEXED_SINCE)?;
            let truncated = is_full || since_ms.is_none_or(|since_ms| study.first_received_ms < since_ms);
            records.dedup_by(|older, newer| {
                (&older.user, action_of(older)) == (&newer.user, action_of(newer))
                    && newer.time.since(older.time) < MERGED_MS
            });
            Ok(Accesses { entries: records.iter().map(|record| portal.entry(&visit, record)).collect(), truncated })
        };
        self.workload.run(read).await
    }

    fn entry(&self, visit: &Visit, record: &StudyAccessRecord) -> Entry {
        let (who, hospital) = match (&record.recipient, record.role) {
            (Some((site, _)), _) => ("hospital", Some(self.site.base.ledger.site_name(site))),
            (None, _) if record.action == Action::Disclosed => ("hospital", None),
            (None, Some(Role::Patient)) if record.user.starts_with(EXPERT_USER) => ("expert", None),
            (None, Some(Role::Patient)) => ("patient", None),
            (None, Some(Role::Service)) => ("system", Some(self.hospital(visit))),
            (None, _) => ("staff", Some(self.hospital(visit))),
        };
        let role = record.role.filter(|role| !matches!(role, Role::Patient | Role::Service));
        Entry {
            time: rfc3339(record.time.0),
            who,
            hospital,
            role: role.map(|role| role_name(role).to_owned()),
            purpose: record.recipient.as_ref().map(|(_, purpose)| purpose.to_string()),
            action: action_of(record),
        }
    }
}

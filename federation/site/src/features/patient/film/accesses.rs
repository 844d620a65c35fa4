//! Who accessed a study, as its patient sees it: roles and hospitals, but no names of staff.

use std::collections::BTreeMap;

use strum::IntoStaticStr;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{BasisKind, Purpose, Role, Uid};

use super::admission::EXPERT_USER;
use super::{Links, MINUTE_MS, Portal, Visit};
use crate::Result;
use crate::catalogue::StudyRecord;
use crate::features::audit::{Access, Action, INHERITED_ACCESSES, StudyAccessRecord};
use crate::store::{Store, tables};

/// Within this time, one entry stands for a user's consecutive accesses of one kind.
const MERGED_MS: u64 = 5 * MINUTE_MS;

tables! {
    /// Since when the accesses to studies are indexed.
    ACCESSES_INDEXED_SINCE: Table<(), u64> {
        number: Prefix::StudyAccesses, scope: Node, key: Fixed(b"since"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

#[derive(Clone, Debug)]
pub struct AccessEntry {
    pub time: UnixMillis,
    pub who: Accessor,
    /// Its legal name.
    pub hospital: Option<String>,
    /// Of a member of staff.
    pub role: Option<Role>,
    /// Of a disclosure.
    pub purpose: Option<Purpose>,
    pub kind: AccessKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Accessor {
    /// Another hospital.
    Hospital,
    Expert,
    Patient,
    System,
    Staff,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum AccessKind {
    Disclosure,
    Download,
    View,
    Report,
}

pub struct LoggedAccess {
    pub entry: AccessEntry,
    /// What allowed another hospital's access, if that is known.
    pub basis: Option<BasisKind>,
}

pub struct AccessLog {
    /// Newest first.
    pub entries: Vec<LoggedAccess>,
    /// Older accesses may be missing.
    pub is_truncated: bool,
    holder: SiteId,
    study: Uid,
    received: BTreeMap<SiteId, UnixMillis>,
}

impl Links {
    /// Notes the time of the first start that indexes accesses. An older study may have earlier ones.
    pub(crate) fn note_first_start(&self) -> Result<()> {
        if ACCESSES_INDEXED_SINCE.get(&self.store, &())?.is_none() {
            ACCESSES_INDEXED_SINCE.write(&self.store, &(), &self.clock.wall().0)?;
        }
        Ok(())
    }
}

/// Whether a study is older than the index. For one that has moved here, its earlier node has answered that.
pub(crate) fn lacks_early_accesses(store: &Store, study: &StudyRecord) -> Result<bool> {
    Ok(ACCESSES_INDEXED_SINCE.get(store, &())?.is_none_or(|since_ms| study.first_received_ms < since_ms)
        && !INHERITED_ACCESSES.contains(store, &study.description.study)?)
}

fn kind_of(record: &StudyAccessRecord) -> AccessKind {
    match record.action {
        Action::Disclosed => AccessKind::Disclosure,
        Action::Export => AccessKind::Download,
        Action::ReportRead => AccessKind::Report,
        _ => AccessKind::View,
    }
}

/// Drops the disclosure with which a report that was read at another hospital began, and merges repeats.
fn without_repeats(mut accesses: Vec<Access>) -> Vec<Access> {
    let mut read = Vec::new();
    accesses.retain(|Access { record, is_of_copy, .. }| {
        if record.action == Action::ReportRead && record.recipient.is_some() && !is_of_copy {
            read.push(record.user.clone());
        }
        let reading = read.iter().position(|user| record.action == Action::Disclosed && *user == record.user);
        reading.map(|at| read.swap_remove(at)).is_none()
    });
    accesses.dedup_by(|Access { record: older, .. }, Access { record: newer, .. }| {
        (&older.user, kind_of(older)) == (&newer.user, kind_of(newer)) && newer.time.since(older.time) < MERGED_MS
    });
    accesses
}

/// When each other site first received the study, or else first looked at it.
fn first_receipts(accesses: &[Access]) -> BTreeMap<SiteId, UnixMillis> {
    let oldest_last = accesses.iter().map(|access| &access.record);
    oldest_last.filter_map(|record| Some((record.recipient.as_ref()?.0.clone(), record.time))).collect()
}

/// The accesses to a film's study. Blocks for the disk.
pub fn read_accesses(portal: &Portal, visit: &Visit) -> Result<AccessLog> {
    visit.require_patient()?;
    let study = portal.study(visit)?;
    let (accesses, is_full) = portal.links.audit.accesses_with_grounds(&study)?;
    let logged = |access: &Access| LoggedAccess { entry: portal.entry(visit, &access.record), basis: access.basis };
    Ok(AccessLog {
        is_truncated: is_full || lacks_early_accesses(&portal.links.store, &study)?,
        holder: study.site.parse()?,
        study: Uid::parse(&study.description.study)?,
        received: first_receipts(&accesses),
        entries: without_repeats(accesses).iter().map(logged).collect(),
    })
}

/// Asks the hospitals that have received the study, and names those whose looks may be missing from the log.
pub async fn unconfirmed_hospitals(portal: &Portal, log: &AccessLog) -> Vec<String> {
    let sites = portal.leases.reports.unconfirmed_sites(&log.holder, &log.study, &log.received).await;
    sites.iter().map(|site| portal.ledger.site_name(site)).collect()
}

impl Portal {
    /// The accesses to the film's study, newest first, and whether older ones may be missing. Blocks for the disk.
    pub fn accesses(&self, visit: &Visit) -> Result<(Vec<AccessEntry>, bool)> {
        let log = read_accesses(self, visit)?;
        Ok((log.entries.into_iter().map(|logged| logged.entry).collect(), log.is_truncated))
    }

    fn entry(&self, visit: &Visit, record: &StudyAccessRecord) -> AccessEntry {
        let (who, hospital) = match (&record.recipient, record.role) {
            (Some((site, _)), _) => (Accessor::Hospital, Some(self.ledger.site_name(site))),
            (None, _) if record.action == Action::Disclosed => (Accessor::Hospital, None),
            (None, Some(Role::Patient)) if record.user.starts_with(EXPERT_USER) => (Accessor::Expert, None),
            (None, Some(Role::Patient)) => (Accessor::Patient, None),
            (None, Some(Role::Service)) => (Accessor::System, Some(self.hospital(visit))),
            (None, _) => (Accessor::Staff, Some(self.hospital(visit))),
        };
        let role = record.role.filter(|role| !matches!(role, Role::Patient | Role::Service));
        let purpose = record.recipient.as_ref().map(|(_, purpose)| *purpose);
        AccessEntry { time: record.time, who, hospital, role, purpose, kind: kind_of(record) }
    }
}

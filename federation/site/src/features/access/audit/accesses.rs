//! Who viewed, exported or received one study, for its patient. An index finds the records; the chain stays the evidence.

use std::cmp::Reverse;

use tessera_consensus::{NodeId, SiteId, UnixMillis};
use tessera_policy::{BasisKind, Purpose, Role};

use super::disclosures::{REPORTS_ONLY, RETURNED};
use super::{Action, Audit, CopyLook, Disclosed, Event, Lookup};
use crate::Result;
use crate::catalogue::{self, StudyRecord};
use crate::store::moving::Packer;
use crate::store::{Store, tables};

/// The newest accesses that are indexed for a study.
const INDEXED_MAX: usize = 1_000;
/// Those among them through the patient portal, so that a link's holder cannot push the others out.
const PORTAL_INDEXED_MAX: usize = 200;

tables! {
    /// Study UID: the audit records of its accesses at its site's earlier nodes, and whether some may be missing.
    pub(crate) INHERITED_ACCESSES: Table<str, (Vec<(NodeId, Lookup)>, bool)> {
        number: 545, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Kept, deletion: Never("it is part of the audit trail"),
    }
    /// Study UID: the numbers of the audit records of its newest accesses.
    pub(crate) STUDY_ACCESSES: Table<str, Index> {
        number: Prefix::StudyAccesses, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Checked, deletion: Never("it is part of the audit trail"),
    }
}

/// Oldest first: each record's number, and whether the access was through the portal.
type Index = Vec<(u64, bool)>;

#[derive(Clone, Debug)]
pub struct StudyAccessRecord {
    pub time: UnixMillis,
    pub action: Action,
    pub user: String,
    pub role: Option<Role>,
    /// Of a disclosure: the site that received the study, and why.
    pub recipient: Option<(SiteId, Purpose)>,
}

/// An access with what the released record has no room for.
pub(crate) struct Access {
    pub record: StudyAccessRecord,
    /// What allowed another site's access, if that is known.
    pub basis: Option<BasisKind>,
    /// It was a look at a working copy, for which nothing was sent.
    pub is_of_copy: bool,
}

impl Access {
    /// `disclosures` are the study's.
    fn of(stored: Lookup, event: &Event, disclosures: &[Disclosed]) -> Self {
        let look = CopyLook::of(&stored);
        let mut record = StudyAccessRecord {
            time: UnixMillis(stored.time_ms),
            action: event.action,
            recipient: recipient(&stored.user, event),
            user: stored.user,
            role: event.role,
        };
        let Some(look) = look else {
            return Self { basis: basis_of_disclosure(&record, disclosures), record, is_of_copy: false };
        };
        let delay_ms = look.delay_s.unwrap_or(0).saturating_mul(1_000);
        record.time = UnixMillis(record.time.0.saturating_sub(delay_ms));
        record.recipient = site_of(&record.user).map(|site| (site, look.purpose));
        Self { record, basis: look.basis, is_of_copy: true }
    }
}

/// The audit record of a disclosure does not name it, but has its user and its purpose.
fn may_describe(record: &StudyAccessRecord, disclosed: &Disclosed) -> bool {
    let Some((site, purpose)) = &record.recipient else { return false };
    let user = record.user.rsplit_once('@').map(|(user, _)| user);
    disclosed.requester == *site && disclosed.purpose == *purpose && user == Some(disclosed.user.user().as_str())
}

/// Gives the record of a returned disclosure the time of the latest one that fits, which no other record then gets.
fn date_returned(access: &mut Access, returned: &mut Vec<&Disclosed>) {
    let fitting = returned.iter().enumerate().filter(|(_, disclosed)| may_describe(&access.record, disclosed));
    if let Some((index, _)) = fitting.max_by_key(|(_, disclosed)| disclosed.requested) {
        access.record.time = access.record.time.min(returned.swap_remove(index).requested);
    }
    access.basis = None;
}

/// Of its user's disclosures, the nearest in time counts.
fn basis_of_disclosure(record: &StudyAccessRecord, disclosures: &[Disclosed]) -> Option<BasisKind> {
    let users = disclosures.iter().filter(|disclosed| may_describe(record, disclosed));
    let nearest = users.min_by_key(|disclosed| disclosed.requested.0.abs_diff(record.time.0))?;
    nearest.grounds.as_ref().map(|grounds| grounds.kind())
}

pub(super) fn indexed(store: &Store, study: &str) -> Result<Index> {
    Ok(STUDY_ACCESSES.get(store, study)?.unwrap_or_default())
}

fn through_portal(index: &Index) -> usize {
    index.iter().filter(|(_, is_portal)| *is_portal).count()
}

/// Whether another site's user received something.
fn is_sent(event: &Event) -> bool {
    event.action == Action::Disclosed || event.detail.starts_with(REPORTS_ONLY)
}

/// If the event is an access to a study: its UID, and its index with the event's `number` added.
pub(crate) fn index_with(store: &Store, event: &Event, number: u64) -> Result<Option<(String, Index)>> {
    let is_access = matches!(event.action, Action::View | Action::ReportRead | Action::Export | Action::Disclosed);
    let Some(study) = event.study.clone().filter(|_| is_access) else { return Ok(None) };
    let mut numbers = indexed(store, &study)?;
    numbers.push((number, event.role == Some(Role::Patient) && !is_sent(event)));
    if through_portal(&numbers) > PORTAL_INDEXED_MAX
        && let Some(oldest) = numbers.iter().position(|(_, is_portal)| *is_portal)
    {
        numbers.remove(oldest);
    }
    numbers.drain(..numbers.len().saturating_sub(INDEXED_MAX));
    Ok(Some((study, numbers)))
}

/// The holder records another site's user as `NAME@SITE`.
fn site_of(user: &str) -> Option<SiteId> {
    user.rsplit_once('@')?.1.parse().ok()
}

/// The detail of a disclosure ends with the purpose.
fn recipient(user: &str, event: &Event) -> Option<(SiteId, Purpose)> {
    let site = site_of(user).filter(|_| is_sent(event))?;
    Some((site, event.detail.rsplit_once(' ')?.1.parse().ok()?))
}

fn is_full(index: &Index) -> bool {
    index.len() == INDEXED_MAX || through_portal(index) == PORTAL_INDEXED_MAX
}

impl Audit {
    /// Gives a study's accesses to the site's next node, apart from those that it recorded itself.
    pub(crate) fn pack_accesses(&self, packer: &mut Packer<'_>, study: &str, lacks_early: bool) -> Result<()> {
        let (mut all, is_cut) = INHERITED_ACCESSES.get(&self.store, study)?.unwrap_or_default();
        let numbers = indexed(&self.store, study)?;
        let next = packer.ledger.last_move(packer.site)?.map(|it| it.1.to);
        all.retain(|(node, _)| Some(*node) != next);
        let mut read = Vec::from_iter(numbers.iter().filter_map(|(number, _)| self.log.record(*number).ok()));
        let is_cut = is_cut || lacks_early || is_full(&numbers) || read.len() < numbers.len();
        if let Some(study) = catalogue::study(self.catalogue.view(), study)? {
            read.extend(self.log.of_whole_archive(&study)?);
        }
        all.extend(read.into_iter().map(|it| (packer.ledger.node(), it)));
        packer.give(&INHERITED_ACCESSES, study, &(all, is_cut));
        Ok(())
    }

    /// The accesses to one of this site's studies, newest first, and whether older ones may be missing. Blocks for the
    /// disk.
    pub fn accesses(&self, study: &StudyRecord) -> Result<(Vec<StudyAccessRecord>, bool)> {
        let (accesses, is_cut) = self.accesses_with_grounds(study)?;
        Ok((accesses.into_iter().map(|access| access.record).collect(), is_cut))
    }

    pub(crate) fn accesses_with_grounds(&self, study: &StudyRecord) -> Result<(Vec<Access>, bool)> {
        let (numbers, patient) = (indexed(&self.store, &study.description.study)?, self.of_study(study));
        let (inherited, is_cut) = INHERITED_ACCESSES.get(&self.store, &study.description.study)?.unwrap_or_default();
        let mut all = numbers.iter().map(|(number, _)| self.log.record(*number)).collect::<Result<Vec<_>>>()?;
        let others = Vec::from_iter(inherited.into_iter().map(|it| it.1).chain(self.log.of_whole_archive(study)?));
        let is_cut = is_cut
            || others.iter().any(Lookup::marks_loss)
            || self.gaps()?.iter().any(|it| it.until.0 > study.first_received_ms);
        if !others.is_empty() {
            all.splice(..0, others);
            all.sort_by_key(|it| it.time_ms);
        }
        let disclosures = self.disclosures_of(&study.description.study, &patient)?;
        let mut returned = Vec::from_iter(disclosures.iter().filter(|disclosed| disclosed.grounds.is_none()));
        let mut records = Vec::new();
        for stored in all.into_iter().rev() {
            let event = stored.event(&self.config.default_site().id);
            // Only the patient ID counts: the study may have been another patient's, with whom a wrong merge shared
            // the other identifiers.
            if stored.exports_all()
                || stored.identifiers.first().is_some_and(|it| !it.kind().is_person_wide() && patient.contains(it))
            {
                let mut access = Access::of(stored, &event, &disclosures);
                if event.action == Action::Disclosed && event.detail.starts_with(RETURNED) {
                    date_returned(&mut access, &mut returned);
                }
                records.push(access);
            }
        }
        // What was reported late has an earlier time than its place in the trail.
        records.sort_by_key(|access| Reverse(access.record.time));
        Ok((records, is_cut || is_full(&numbers)))
    }
}

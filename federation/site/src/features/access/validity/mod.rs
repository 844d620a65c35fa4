//! Decides whether something that was derived from a patient or a study may still be used.
//!
//! A derived record keeps the [`Ground`]s that it rests on. [`Validity::check`] compares them with present facts at each
//! use, without the network. What only a study's holder knows reaches other sites as a recall.

mod assignments;
mod consents;
mod moved_rows;
mod origins;
mod pruning;
mod rules;
mod studies;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

pub use assignments::CaseClaim;
pub(crate) use assignments::{CaseAssignments, ReviewAssignments};
pub(crate) use consents::WITHOUT_CONSENTS;
pub use origins::CopyOrigins;
pub(crate) use origins::{COPY_RECALLS, Limit};
use tessera_consensus::wire::encode;
use tessera_federation::{DisclosureId, machine};
use tessera_policy::{Identifier, Role};
use tessera_storage::engine::Batch;

use crate::caller::CARE_ROLES;
use crate::catalogue::copies::{Closed, CopyId};
use crate::catalogue::{Catalogue, LocalPatient};
use crate::clock::Clock;
use crate::features::accounts;
use crate::features::classification::Classifier;
use crate::features::consent::ConsentRecords;
use crate::features::patients::{Identities, PatientInput};
use crate::features::policy::Policy;
pub use crate::features::provenance::{Derived, Ground, Permission};
use crate::features::provenance::{DisclosureError, Fetcher};
use crate::features::registration::Registrations;
use crate::ledger::{AccessChanges, Ledger};
use crate::patient_keys::PatientKeys;
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::{Caller, Result, SiteConfig, lock};

/// Entries of each cache; beyond this it is cleared.
const CACHED_MAX: usize = 10_000;

tables! {
    /// Kind and ID of a derived record: the facts that it rests on.
    GROUNDS: Table<[u8], Vec<Ground>> {
        number: Prefix::Grounds, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Checked, deletion: When("the derived record is"),
    }
}

moves! {
    find [GROUNDS] |packer, derived: &(Derived, Vec<u8>)| {
        packer.take(&GROUNDS, &derived.0.name_of(&derived.1))?;
    }
}

/// Who is looking.
#[derive(Clone, Copy, Debug)]
pub enum Viewer<'a> {
    User(&'a Caller),
    /// A DICOM device, at which any of its site's clinical staff may sit.
    Device(&'a Caller),
    /// Nobody in particular: the node itself, or the holder of a film or credential.
    Node,
}

/// What a page is given of a study.
#[derive(Clone, Copy)]
pub enum OnScreen<'a> {
    /// An own study, as this patient's.
    Own(&'a LocalPatient),
    Copy(&'a CopyId),
    /// Another site's reports without their images, and the size of the certified ledger before their transfer.
    Reports(&'a CopyId, DisclosureId, u64),
}

/// The counts of access changes and of study changes at which an answer was computed.
type Stamp = (u64, u64);

pub struct Validity {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) origins: Arc<CopyOrigins>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) answers: Mutex<BTreeMap<Vec<u8>, (Stamp, bool)>>,
    pub(crate) copy_facts: Mutex<BTreeMap<CopyId, Arc<consents::CopyFacts>>>,
    pub(crate) pruning: Mutex<pruning::PruningSchedule>,
}

fn insert_bounded<K: Ord, V>(cache: &Mutex<BTreeMap<K, V>>, key: K, value: V) {
    let mut cache = lock(cache);
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    cache.insert(key, value);
}

impl Validity {
    /// Why the viewer may no longer use what rests on these grounds; `None` if they all hold. An error must refuse the
    /// use. It may block.
    pub fn check(&self, viewer: Viewer<'_>, grounds: &[Ground]) -> Result<Option<Closed>> {
        self.check_for(None, viewer, grounds)
    }

    /// The same for the grounds of one site's authorisation of a working copy.
    pub(crate) fn check_for(
        &self,
        fetcher: Option<&Fetcher>,
        viewer: Viewer<'_>,
        grounds: &[Ground],
    ) -> Result<Option<Closed>> {
        let present;
        let viewer = match viewer {
            Viewer::User(caller) => {
                present = accounts::present_caller(&self.store, caller)?;
                let Some(present) = &present else { return Ok(Some(Closed::AccountEnded)) };
                Viewer::User(present)
            }
            viewer => viewer,
        };
        let mut causes = grounds.iter().filter_map(|ground| self.why_void(fetcher, viewer, ground).transpose());
        let first = causes.next().transpose()?;
        // Restricted mode opens another hospital's images only in an emergency.
        if let (None, Viewer::User(caller), [Ground::Entitlement { copy, purpose }, ..]) = (&first, viewer, grounds)
            && caller.is_confined
            && self.store.may_lack_revocations()
            && !self.origins.is_for_emergency(caller, copy, *purpose)?
        {
            return Err(DisclosureError::NotCaughtUp.into());
        }
        // An undone merge also revokes grants, and the reader must learn that the images may be another person's.
        let is_about_identity = |it: &Closed| matches!(it, Closed::Moved | Closed::Unlinked | Closed::InDoubt);
        Ok(match first {
            Some(Closed::Revoked(_) | Closed::Denied(_)) => causes.flatten().find(is_about_identity).or(first),
            _ => first,
        })
    }

    fn why_void(&self, fetcher: Option<&Fetcher>, viewer: Viewer<'_>, ground: &Ground) -> Result<Option<Closed>> {
        let (holds, otherwise) = match ground {
            Ground::Patient { study, patient } => {
                (self.study_is(study, |it| Ok(it.patient == *patient))?, Closed::Moved)
            }
            Ground::Released(study) => (!self.registrations.is_retracted(study)?, Closed::Withdrawn),
            Ground::Undoubted(study) => {
                let holds = || self.study_is(study, |it| Ok(!self.identities.is_under_review(it)?));
                (self.cached(encode(ground), self.catalogue.study_changes(), holds)?, Closed::InDoubt)
            }
            Ground::Class { study, accepted } => {
                (self.study_is(study, |it| self.is_within(it, accepted))?, Closed::Restricted)
            }
            Ground::Identity { study, identifiers } => {
                (self.study_is(study, |it| self.has_all(it, identifiers))?, Closed::Unlinked)
            }
            Ground::Revision(study) => return Ok(self.lost_objects(study)?.map(|(why, _)| why)),
            Ground::Row(one, other) => {
                let holds =
                    || Ok(self.identities.in_rows_with(one)?.contains(other) || self.is_row_elsewhere(one, other)?);
                (self.cached(encode(ground), 0, holds)?, Closed::Unlinked)
            }
            Ground::Number { patient, number } => (self.input.person_wide(patient)?.contains(number), Closed::Unlinked),
            Ground::Link(tag) => {
                (machine::tag(self.ledger.state(), tag)?.is_none_or(|it| it.ended.is_none()), Closed::Unlinked)
            }
            Ground::Record(tag) => match machine::tag(self.ledger.state(), tag)? {
                Some(record) if record.withdrawn.is_some() => (false, Closed::Withdrawn),
                record => (record.is_none_or(|it| it.ended.is_none()), Closed::Revised),
            },
            Ground::Entitlement { copy, purpose } => {
                let is_entitled = |caller: &Caller| match fetcher {
                    Some(fetcher) => self.origins.is_entitled(caller, fetcher, copy, *purpose),
                    None => self.origins.is_entitled(
                        caller,
                        &self.origins.fetchers.first_fetcher(copy, *purpose)?,
                        copy,
                        *purpose,
                    ),
                };
                let holds = match viewer {
                    Viewer::User(caller) => is_entitled(caller)?,
                    Viewer::Device(it) => {
                        is_entitled(&Caller { user: String::new(), role: Role::Physician, ..it.clone() })?
                    }
                    Viewer::Node => true,
                };
                (holds, Closed::OtherUser)
            }
            Ground::Consents { copy, study, seen } => {
                return self.closed_by_ledger(fetcher.map(|it| &it.site), copy, study, *seen);
            }
            Ground::Disclosure { copy, id } => match (self.origins.recalls(copy)?.remove(id), viewer) {
                (Some((cause, only_for)), _) if only_for.is_empty() => (false, cause.into()),
                (Some((_, only_for)), Viewer::User(it)) => (!only_for.contains(&(it.role, it.title)), Closed::Rules),
                (Some((_, only_for)), Viewer::Device(_)) => {
                    (only_for.iter().all(|it| !CARE_ROLES.contains(&it.0)), Closed::Rules)
                }
                _ => return Ok(None),
            },
            Ground::Rules(permission) => (self.rules_allow(viewer, permission)?, Closed::Rules),
        };
        Ok((!holds).then_some(otherwise))
    }

    /// Reuses a costly answer until the next access change, or until `study_changes` differs.
    fn cached(&self, question: Vec<u8>, study_changes: u64, answer: impl FnOnce() -> Result<bool>) -> Result<bool> {
        let stamp = (self.changes.current().access, study_changes);
        if let Some((_, known)) = lock(&self.answers).get(&question).filter(|(then, _)| *then == stamp) {
            return Ok(*known);
        }
        answer().inspect(|holds| insert_bounded(&self.answers, question, (stamp, *holds)))
    }

    /// The crosswalk rows that now join a person's identifiers.
    pub fn of_patient(&self, patient: &Identifier) -> Result<Vec<Ground>> {
        Ok(self.identities.rows_joining(patient)?.into_iter().map(|(one, other)| Ground::Row(one, other)).collect())
    }

    /// Stores the grounds that a record's own frozen format has no room for.
    pub fn put(&self, batch: &mut Batch, kind: Derived, id: &[u8], grounds: &[Ground]) {
        GROUNDS.put(&self.store, batch, &kind.name_of(id), &grounds.to_vec());
    }

    /// `None` for a record of an earlier release.
    pub fn stored(&self, kind: Derived, id: &[u8]) -> Result<Option<Vec<Ground>>> {
        GROUNDS.get(&self.store, &kind.name_of(id))
    }

    pub fn delete(&self, batch: &mut Batch, kind: Derived, id: &[u8]) {
        GROUNDS.delete(&self.store, batch, &kind.name_of(id));
    }
}

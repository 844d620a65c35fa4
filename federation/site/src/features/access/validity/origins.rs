//! Which sites and users may see each working copy.
//!
//! A copy that was fetched in an encounter, in an emergency or under an assignment is shown only to the users that the holder
//! decided for, and only while their encounter, case or assignment lasts.
//!
//! Sites of one node share a copy's objects. Each has its own authorisations, users and grounds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::UNREGISTERED;
use tessera_federation::{AssignmentId, BreakGlassId, ConsultationId, DisclosureId};
use tessera_policy::{Duty, Identifier, Purpose, Role};
use tessera_storage::engine::Batch;

use super::assignments::{CaseAssignments, ReviewAssignments};
use crate::catalogue::copies::{Authorisation, CopyId, CopyRecord};
use crate::features::emergencies::Cases;
use crate::features::encounter_book::{EncounterBook, EncounterId};
use crate::features::policy::Policy;
use crate::features::provenance::{COPY_SIBLINGS, Cause, EvictedCopy, Fetcher, Fetchers, Position};
use crate::store::{Store, tables};
use crate::{Caller, Result, lock};

/// The unregistered copies that are remembered for one identifier; evicted ones are forgotten first.
const UNREGISTERED_MAX: usize = 256;

tables! {
    /// Working copy and site: the users that it is limited to.
    COPY_VIEWERS: Table<[u8], Viewers> {
        number: Prefix::CopyViewers, scope: Federation, key: By(<[u8]>::to_vec), format: Frozen, indexes: [],
        owner: Copy, restore: Backup, correction: Checked,
        deletion: With(|store, copy: &EvictedCopy| copy.names(store, &[copy.0.bytes()])?),
    }
    /// Working copy: its recalled disclosures.
    pub(crate) COPY_RECALLS: Table<CopyId, BTreeMap<DisclosureId, (Cause, Vec<Position>)>> {
        number: Prefix::CopyRecalls, scope: Federation, key: By(CopyId::bytes), format: Frozen, indexes: [],
        owner: Copy, restore: Restriction, correction: Kept, deletion: With(|copy: &EvictedCopy| [&copy.0]),
    }
    /// Identifier: the patient's working copies that no ledger record names.
    UNREGISTERED_COPIES: Table<Identifier, Vec<CopyId>> {
        number: Prefix::UnregisteredCopies, scope: Federation, key: By(Identifier::canonical_bytes), format: Frozen,
        indexes: [], owner: Patient, restore: Backup, correction: Checked,
        deletion: When("the last of them is evicted"),
    }
}

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Limit {
    /// `is_approved`: the federation allowed encounter access at the time, so the copy may rest on it.
    Encounter {
        id: EncounterId,
        is_approved: bool,
    },
    Case(BreakGlassId),
    Assignment(AssignmentId),
    Consultation(ConsultationId),
    /// A third hospital's prior in a case. `study` is the hash of its UID.
    Prior {
        case: ConsultationId,
        study: [u8; 32],
    },
}

impl Limit {
    pub(crate) const fn duty(self) -> Option<Duty> {
        match self {
            Self::Encounter { .. } => Some(Duty::Encounter),
            Self::Case(_) => None,
            Self::Assignment(_) => Some(Duty::Order),
            Self::Consultation(_) | Self::Prior { .. } => Some(Duty::Consultation),
        }
    }
}

/// For each limited purpose, its users.
type Viewers = BTreeMap<Purpose, BTreeMap<String, Limit>>;

pub struct CopyOrigins {
    pub(crate) fetchers: Arc<Fetchers>,
    pub(crate) encounters: Arc<EncounterBook>,
    pub(crate) cases: Arc<Cases>,
    pub(crate) assignments: Arc<dyn ReviewAssignments>,
    pub(crate) consultations: Arc<dyn CaseAssignments>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) store: Arc<Store>,
    /// Held while a patient's list of unregistered copies is replaced, and while a recall is stored or a write depends on one.
    pub(crate) listing: Mutex<()>,
}

impl CopyOrigins {
    fn viewers(&self, copy: &CopyId, fetcher: &Fetcher) -> Result<Viewers> {
        Ok(COPY_VIEWERS.get(&self.store, &fetcher.name(copy.bytes()))?.unwrap_or_default())
    }

    /// Whether an authorisation is known to be another site's than `site`.
    pub fn is_siblings(&self, site: &SiteId, copy: &CopyId, authorisation: &Authorisation) -> bool {
        self.fetchers.fetcher_of(copy, authorisation).is_ok_and(|it| it.site != *site)
    }

    /// The copy without the authorisations of the node's other sites.
    pub(crate) fn at_site(&self, site: &SiteId, mut copy: CopyRecord) -> CopyRecord {
        copy.authorisations.retain(|it| !self.is_siblings(site, &copy.id, it));
        copy
    }

    /// Call it before the copy is authorised, with the study's lock.
    pub(crate) fn put(
        &self,
        copy: &CopyId,
        identifiers: &[Identifier],
        (purpose, disclosure): (Purpose, DisclosureId),
        caller: &Caller,
        limit: Option<Limit>,
    ) -> Result<()> {
        let (_listing, mut batch, mut origin) = (lock(&self.listing), Batch::new(), self.fetchers.get(copy)?);
        let is_first = *origin.sites.entry(purpose).or_insert_with(|| caller.site.clone()) == caller.site;
        if !is_first {
            let mut siblings = self.fetchers.siblings(copy)?;
            siblings.insert(disclosure, caller.site.clone());
            COPY_SIBLINGS.put(&self.store, &mut batch, copy, &siblings);
        }
        // An emergency knows only some of the patient's identifiers, and a reviewer none.
        if origin.identifiers.is_empty() || matches!(limit, None | Some(Limit::Encounter { .. } | Limit::Prior { .. }))
        {
            origin.identifiers = identifiers.to_vec();
        }
        self.fetchers.put(&mut batch, copy, &origin);
        if let Some(limit) = limit {
            let fetcher = Fetcher { site: caller.site.clone(), is_first };
            let mut viewers = self.viewers(copy, &fetcher)?;
            viewers.entry(purpose).or_default().insert(caller.user.clone(), limit);
            COPY_VIEWERS.put(&self.store, &mut batch, &fetcher.name(copy.bytes()), &viewers);
        }
        for identifier in identifiers.iter().filter(|_| copy.revision == UNREGISTERED) {
            let mut listed = self.unregistered_of(identifier)?;
            listed.retain(|other| other != copy);
            listed.insert(0, copy.clone());
            listed.truncate(UNREGISTERED_MAX);
            UNREGISTERED_COPIES.put(&self.store, &mut batch, identifier, &listed);
        }
        self.store.submit(batch).map(drop)
    }

    /// Records whose copy it is, unless that is known. It authorises nobody.
    pub(crate) fn name_patient(&self, copy: &CopyId, identifiers: &[Identifier]) -> Result<()> {
        let (_listing, mut origin) = (lock(&self.listing), self.fetchers.get(copy)?);
        if origin.identifiers.is_empty() {
            origin.identifiers = identifiers.to_vec();
            let mut batch = Batch::new();
            self.fetchers.put(&mut batch, copy, &origin);
            self.store.submit(batch)?;
        }
        Ok(())
    }

    /// Opens the copy to all of the site's users, once it is authorised without an encounter or emergency.
    pub(crate) fn remove_limits(&self, site: &SiteId, copy: &CopyId, purpose: Purpose) -> Result<()> {
        let fetcher = self.fetchers.fetcher_at(site, copy, purpose)?;
        let mut viewers = self.viewers(copy, &fetcher)?;
        if viewers.remove(&purpose).is_some() {
            COPY_VIEWERS.write(&self.store, &fetcher.name(copy.bytes()), &viewers)?;
        }
        Ok(())
    }

    /// Limits the copy to nobody, until a user is added or the limits are removed.
    pub(crate) fn clear_viewers(&self, site: &SiteId, copy: &CopyId, purpose: Purpose) -> Result<()> {
        let fetcher = self.fetchers.fetcher_at(site, copy, purpose)?;
        let (_listing, mut viewers) = (lock(&self.listing), self.viewers(copy, &fetcher)?);
        viewers.insert(purpose, BTreeMap::new());
        COPY_VIEWERS.write(&self.store, &fetcher.name(copy.bytes()), &viewers).map(drop)
    }

    /// The copy's disclosures that its holder has recalled.
    pub(crate) fn recalls(&self, copy: &CopyId) -> Result<BTreeMap<DisclosureId, (Cause, Vec<Position>)>> {
        Ok(COPY_RECALLS.get(&self.store, copy)?.unwrap_or_default())
    }

    pub(crate) fn forget(&self, copy: &CopyId) -> Result<()> {
        let (_listing, mut batch) = (lock(&self.listing), Batch::new());
        for identifier in self.fetchers.identifiers(copy)?.iter().filter(|_| copy.revision == UNREGISTERED) {
            let mut listed = self.unregistered_of(identifier)?;
            listed.retain(|other| other != copy);
            UNREGISTERED_COPIES.set(&self.store, &mut batch, identifier, (!listed.is_empty()).then_some(&listed));
        }
        self.store.delete_owned(&mut batch, &EvictedCopy(copy.clone()))?;
        self.store.submit(batch).map(drop)
    }

    /// A patient's copies that no ledger record names, newest first.
    pub(crate) fn unregistered_of(&self, patient: &Identifier) -> Result<Vec<CopyId>> {
        Ok(UNREGISTERED_COPIES.get(&self.store, patient)?.unwrap_or_default())
    }

    /// The copy with only those authorisations that were given for the caller.
    pub fn as_seen_by(&self, caller: &Caller, copy: &CopyRecord) -> Result<CopyRecord> {
        let mut authorisations = Vec::new();
        for it in &copy.authorisations {
            let fetcher = self.fetchers.fetcher_of(&copy.id, it)?;
            authorisations.extend(self.is_entitled(caller, &fetcher, &copy.id, it.purpose)?.then(|| it.clone()));
        }
        Ok(CopyRecord { authorisations, ..copy.clone() })
    }

    /// An unattended program is never entitled, because no holder would have disclosed the study to it.
    pub(crate) fn is_entitled(
        &self,
        caller: &Caller,
        fetcher: &Fetcher,
        copy: &CopyId,
        purpose: Purpose,
    ) -> Result<bool> {
        if caller.is_confined && (caller.role == Role::Service || fetcher.site != caller.site) {
            return Ok(false);
        }
        let Some(users) = self.viewers(copy, fetcher)?.remove(&purpose) else { return Ok(true) };
        users
            .get(&caller.user)
            .filter(|_| caller.is_confined)
            .map_or(Ok(false), |limit| self.lasts(limit, caller, copy))
    }

    /// What the caller's access rests on, if the copy is limited to named users.
    pub(crate) fn limit_of(
        &self,
        caller: &Caller,
        fetcher: &Fetcher,
        copy: &CopyId,
        purpose: Purpose,
    ) -> Result<Option<Limit>> {
        Ok(self.viewers(copy, fetcher)?.get(&purpose).and_then(|users| users.get(&caller.user)).copied())
    }

    /// Whether the caller fetched a copy by break-glass, or for an emergency's consultation.
    pub(super) fn is_for_emergency(&self, caller: &Caller, copy: &CopyId, purpose: Purpose) -> Result<bool> {
        match self.limit_of(caller, &self.fetchers.fetcher_at(&caller.site, copy, purpose)?, copy, purpose)? {
            Some(Limit::Consultation(id)) => self.consultations.is_emergency(&id, self.cases.clock.now()),
            limit => Ok(matches!(limit, Some(Limit::Case(_)))),
        }
    }

    /// Whether the case or referral for which the caller fetched a copy has got more images since.
    pub(crate) fn is_outgrown(&self, caller: &Caller, copy: &CopyId) -> Result<bool> {
        let viewers = self.viewers(copy, &self.fetchers.fetcher_at(&caller.site, copy, Purpose::Consultation)?)?;
        match viewers.get(&Purpose::Consultation).and_then(|users| users.get(&caller.user)) {
            Some(Limit::Consultation(id)) => self.consultations.has_outgrown(id, copy),
            _ => Ok(false),
        }
    }

    fn lasts(&self, limit: &Limit, caller: &Caller, copy: &CopyId) -> Result<bool> {
        Ok(match limit {
            Limit::Encounter { id, is_approved } => {
                self.encounters.get(id).is_some()
                    && (!is_approved
                        || self.policy.in_force(&caller.site)?.has_encounter_access([&copy.holder, &caller.site]))
            }
            Limit::Prior { case, study } => {
                self.policy.in_force(&caller.site)?.assignment_priors
                    && self.consultations.opens_prior(case, caller, &copy.holder, study)
            }
            Limit::Case(id) => self.cases.get(id)?.is_some_and(|case| self.cases.is_active(&case)),
            Limit::Assignment(id) => self.assignments.lasts(id)?,
            Limit::Consultation(id) => {
                let with_earlier = self.policy.documents.ledger.has_protocol_4()?;
                self.consultations.opens_copy(id, caller, copy, self.cases.clock.now(), with_earlier)?
            }
        })
    }
}

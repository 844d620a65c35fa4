//! The grounds of a working copy's authorisation for one purpose.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_federation::history::{self, FoundLink};
use tessera_federation::retrieve::Intent;
use tessera_policy::{Duty, Modality, Purpose, ReleaseState, Uid};

use super::WorkingCopies;
use super::download::Entitlement;
use crate::Result;
use crate::catalogue::copies::{self, Authorisation, CopyId, CopyRecord};
use crate::features::persons::Person;
use crate::features::provenance::{Derived, EvictedCopy, Fetcher, Ground, Permission};
use crate::features::registration::modalities;
use crate::features::validity::WITHOUT_CONSENTS;
use crate::store::tables;

tables! {
    /// Working copy, purpose and site: the facts that its authorisation rests on.
    COPY_GROUNDS: Table<[u8], Vec<Ground>> {
        number: Prefix::Grounds, scope: Node, key: By(|id| Derived::WorkingCopy.name_of(id)), format: Frozen,
        indexes: [], owner: Copy, restore: Backup, correction: Checked,
        deletion: With(|store, copy: &EvictedCopy| {
            copy.names(store, &Vec::from_iter(Purpose::ALL.iter().map(|it| name(&copy.0, *it))))?
        }),
    }
}

fn name(copy: &CopyId, purpose: Purpose) -> Vec<u8> {
    [&copy.bytes(), purpose.as_str().as_bytes()].concat()
}

fn modalities_in_ledger(person: &Person, copy: &CopyId) -> BTreeSet<Modality> {
    let revisions = person.found.studies.iter().filter(|it| it.details.record == copy.record);
    revisions.filter_map(|it| it.details.shown.as_ref()).flat_map(|it| it.modalities.clone()).collect()
}

impl WorkingCopies {
    pub(super) fn grounds(
        &self,
        record: &CopyRecord,
        authorisation: &Authorisation,
        fetcher: &Fetcher,
    ) -> Result<Vec<Ground>> {
        let (copy, &Authorisation { purpose, disclosure, seen, .. }) = (&record.id, authorisation);
        let mut grounds = vec![
            Ground::Entitlement { copy: copy.clone(), purpose },
            Ground::Consents { copy: copy.clone(), study: record.study.description.study.clone(), seen },
            Ground::Disclosure { copy: copy.clone(), id: disclosure },
        ];
        let stored = COPY_GROUNDS.get(&self.store, &fetcher.name(name(copy, purpose)))?;
        grounds.extend(stored.map_or_else(|| self.derived_grounds(record, authorisation), Ok)?);
        // A copy's own modalities are known only once it is complete.
        if let Some(Ground::Rules(permission)) = grounds.last_mut() {
            permission.modalities.extend(modalities(&record.study));
        }
        Ok(grounds)
    }

    /// Whether a case or the ledger says that the holder's PACS did not send all of a copy's study. It may block.
    pub fn lacks_images(&self, study: &str, copy: &CopyId) -> bool {
        if self.origins.consultations.lists_as_incomplete(study, &copy.holder) {
            return true;
        }
        // A copy from an emergency or an assignment may have no keys.
        let Ok(keys) = self.validity.keys_of(copy) else { return false };
        let Ok(found) = history::look_up(self.ledger.replica(), &keys) else { return false };
        found.studies.iter().map(|it| &it.details).any(|it| {
            (it.record, it.revision) == (copy.record, copy.revision)
                && it.shown.as_ref().is_some_and(|shown| shown.state == ReleaseState::Receiving)
        })
    }

    /// Stores the identity links that led to the study, and what the holder has allowed.
    pub(super) fn put_grounds(&self, copy: &CopyId, intent: &Intent, entitlement: Entitlement<'_>) -> Result<()> {
        let rules = |duty, modalities| {
            Result::<_>::Ok(Ground::Rules(Box::new(Permission {
                user: Some(intent.user.clone()),
                holder: copy.holder.clone(),
                study: intent.study.study_uid.clone(),
                modalities,
                purpose: intent.purpose,
                duty,
                versions: self.validity.policy.in_force(&copy.holder)?.versions.clone(),
            })))
        };
        let grounds = match entitlement {
            Entitlement::Patient(person, limit) => {
                let rules = rules(limit.and_then(|it| it.duty()), modalities_in_ledger(person, copy))?;
                person.grounds.iter().cloned().chain([rules]).collect()
            }
            // No rule ends an emergency, but a wrong row of this site may have named another person to the holder.
            Entitlement::Emergency(case) => {
                let mut rows = case.patient.first().map_or(Ok(Vec::new()), |it| self.validity.of_patient(it))?;
                rows.retain(
                    |it| matches!(it, Ground::Row(a, b) if case.patient.contains(a) && case.patient.contains(b)),
                );
                rows
            }
            Entitlement::Assigned(limit) => vec![rules(limit.duty(), BTreeSet::new())?],
        };
        let fetcher = self.origins.fetchers.fetcher_at(&intent.site, copy, intent.purpose)?;
        COPY_GROUNDS.write(&self.store, &fetcher.name(name(copy, intent.purpose)), &grounds).map(drop)
    }

    /// The grounds of a copy that an earlier release fetched: the links that were in force then, and the present rules.
    fn derived_grounds(&self, copy: &CopyRecord, authorisation: &Authorisation) -> Result<Vec<Ground>> {
        let &Authorisation { purpose, seen, .. } = authorisation;
        if seen == WITHOUT_CONSENTS {
            return Ok(Vec::new());
        }
        let links = history::look_up(self.ledger.replica(), &self.validity.keys_of(&copy.id)?)?.links;
        let named = || links.iter().filter(|it| it.details.other.is_some());
        let was_used = |it: &&FoundLink| it.place.index.0 < seen && it.ended.is_none_or(|end| end.0 >= seen);
        let is_replaced = |it: &FoundLink| {
            it.ended.is_some() && named().any(|other| other.ended.is_none() && other.details.other == it.details.other)
        };
        let used = named().filter(was_used).filter(|it| !is_replaced(it));
        let mut grounds = Vec::from_iter(used.map(|it| Ground::Link(it.place.tag)));
        // Only this node's crosswalk leads from a patient ID to a person-wide number.
        if let [typed, number, ..] = &self.origins.fetchers.identifiers(&copy.id)?[..]
            && !typed.kind().is_person_wide()
            && number.kind().is_person_wide()
        {
            grounds.push(Ground::Row(typed.clone(), number.clone()));
        }
        grounds.push(Ground::Rules(Box::new(Permission {
            user: None,
            holder: copy.id.holder.clone(),
            study: Uid::parse(&copy.study.description.study)?,
            modalities: BTreeSet::new(),
            purpose,
            duty: Some(Duty::Encounter),
            versions: Vec::new(),
        })));
        Ok(grounds)
    }

    /// A new decision for one user must not reopen a corrected or recalled copy to those who had it before.
    pub(super) fn drop_outdated_viewers(&self, site: &SiteId, copy: &CopyId, purpose: Purpose) -> Result<()> {
        let Some(record) = copies::copy(self.catalogue.view(), copy)? else { return Ok(()) };
        match self.why_closed(&self.origins.at_site(site, record), Some(purpose)) {
            Ok(Some(why)) if why.is_final() => self.origins.clear_viewers(site, copy, purpose),
            _ => Ok(()),
        }
    }
}

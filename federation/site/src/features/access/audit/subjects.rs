//! Resolves what an event is about to the patient's identifiers at this moment. A record never changes afterwards.

use tessera_consensus::SiteId;
use tessera_policy::{Identifier, Purpose};

use super::{Action, Audit};
use crate::catalogue::copies::{self, CopyId, CopyRecord, CopyState};
use crate::catalogue::{self, LocalPatient, StudyRecord};
use crate::{Caller, Result};

/// Whom an event is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concerning {
    Nobody,
    /// An identifier as it was typed.
    Patient(String),
    /// As another site named the patient.
    Identifiers(Vec<Identifier>),
    /// One of this archive's studies, by its UID.
    Study(String),
    Copy(CopyId, String),
    /// A copy's reports without its images, and the identifier as it was typed.
    Reports(CopyId, String),
    /// A patient of one of this node's sites.
    Local(SiteId, Identifier),
    /// The patient under whom a site filed a study, even if the study has since been moved.
    Filed {
        site: SiteId,
        study: String,
        patient: LocalPatient,
    },
    /// Whatever is here under a UID, and the typed patient. Either may be empty.
    Requested {
        study: String,
        patient: String,
    },
    /// Each patient gets a record.
    Each(Vec<Concerning>),
}

impl Concerning {
    /// The patient whom an own study has now.
    pub fn filed(study: &StudyRecord) -> Self {
        let (uid, patient) = (study.description.study.clone(), study.patient.clone());
        study.site.parse().map_or(Self::Study(uid.clone()), |site| Self::Filed { site, study: uid, patient })
    }

    /// The own study or the working copies with this UID.
    pub fn uid(study: &str) -> Self {
        Self::Requested { study: study.to_owned(), patient: String::new() }
    }
}

/// What one record is about.
#[derive(PartialEq)]
pub(super) struct Subject {
    /// The site whose auditors can read the record.
    pub site: SiteId,
    pub study: Option<String>,
    pub identifiers: Vec<Identifier>,
}

impl Audit {
    /// The operator still reaches the records of a site that has left, but a change would never get to its new node.
    pub(super) fn require_unmoved(&self, caller: &Caller, about: &Concerning) -> Result<()> {
        match about {
            // A user of another site reaches it only as any other hospital does, such as in a consultation.
            _ if caller.is_confined => Ok(()),
            _ if caller.role == tessera_policy::Role::Service || !self.catalogue.has_moved_sites() => Ok(()),
            Concerning::Local(site, _) | Concerning::Filed { site, .. } => self.store.require_unmoved(site.as_str()),
            Concerning::Study(study) | Concerning::Requested { study, .. } => {
                catalogue::study(self.catalogue.view(), study)?
                    .map_or(Ok(()), |it| self.store.require_unmoved(&it.site))
            }
            Concerning::Each(all) => all.iter().try_for_each(|it| self.require_unmoved(caller, it)),
            _ => Ok(()),
        }
    }

    pub(super) fn subjects(&self, caller: &Caller, action: Action, about: &Concerning) -> Result<Vec<Subject>> {
        let view = self.catalogue.view();
        // The operator, and a user who is refused, can touch a patient of another of the node's sites.
        let may_cross_sites = self.config.sites.len() > 1 && (!caller.is_confined || action == Action::AccessRefused);
        let (site, study, identifiers) = match about {
            Concerning::Nobody => (None, None, Vec::new()),
            Concerning::Patient(text) => (None, None, self.of_typed(caller, text)?),
            Concerning::Reports(copy, text) => (None, None, self.with_holders_id(copy, self.of_typed(caller, text)?)?),
            Concerning::Identifiers(identifiers) => (None, None, identifiers.clone()),
            Concerning::Local(site, patient) => (Some(site.clone()), None, self.with_aliases(caller, patient)?),
            Concerning::Study(uid) => match catalogue::study(view, uid)? {
                Some(study) => (study.site.parse().ok(), Some(uid), self.of_study(&study)),
                None => (None, Some(uid), Vec::new()),
            },
            Concerning::Copy(copy, uid) => {
                // A fetch is recorded before its authorisation is stored.
                let may_cross_sites = may_cross_sites && action != Action::Fetch;
                (if may_cross_sites { self.fetcher_of(copy, caller)? } else { None }, Some(uid), self.of_copy(copy)?)
            }
            Concerning::Filed { site, study, patient } => {
                (Some(site.clone()), Some(study), self.of_filed(site, study, patient)?)
            }
            Concerning::Requested { study, patient } => return self.requested(caller, action, study, patient),
            Concerning::Each(all) => {
                let all = all.iter().map(|it| self.subjects(caller, action, it)).collect::<Result<Vec<_>>>()?;
                let mut subjects = Vec::from_iter(all.into_iter().flatten());
                subjects.dedup();
                return Ok(subjects);
            }
        };
        let site = site.filter(|it| may_cross_sites && self.config.is_own(it)).unwrap_or_else(|| caller.site.clone());
        Ok(vec![Subject { site, study: study.cloned(), identifiers }])
    }

    fn requested(&self, caller: &Caller, action: Action, uid: &str, patient: &str) -> Result<Vec<Subject>> {
        let (view, mut held) = (self.catalogue.view(), Vec::new());
        let study = tessera_policy::Uid::parse(uid).ok().map(|it| it.to_string());
        if let Some(uid) = &study {
            held.push(Concerning::Study(uid.clone()));
            held.extend(copies::of_study(view, uid)?.into_iter().map(|it| Concerning::Copy(it.id, uid.clone())));
        }
        let mut subjects = self.subjects(caller, action, &Concerning::Each(held))?;
        subjects.retain(|it| !it.identifiers.is_empty());
        let identifiers = self.of_typed(caller, &self.input.qualify(caller, patient))?;
        let is_named =
            |it: &Subject| identifiers.is_empty() || identifiers.iter().any(|id| it.identifiers.contains(id));
        if !subjects.iter().any(|it| caller.may_see(it.site.as_str()) && is_named(it)) {
            subjects.push(Subject { site: caller.site.clone(), study, identifiers });
        }
        Ok(subjects)
    }

    fn of_typed(&self, caller: &Caller, text: &str) -> Result<Vec<Identifier>> {
        self.input.parse(text).map_or(Ok(Vec::new()), |typed| self.with_aliases(caller, &typed))
    }

    fn with_aliases(&self, caller: &Caller, patient: &Identifier) -> Result<Vec<Identifier>> {
        // The caller can read the record, and the aliases may come from another site's crosswalk.
        if self.config.hides_sites_from(caller) { Ok(vec![patient.clone()]) } else { self.input.aliases(patient) }
    }

    /// Stands for [`Concerning::Local`] at the caller's site, where the patient's aliases are already resolved.
    pub(crate) fn with_resolved(&self, caller: &Caller, patient: &Identifier, aliases: &[Identifier]) -> Concerning {
        if self.config.hides_sites_from(caller) {
            Concerning::Local(caller.site.clone(), patient.clone())
        } else {
            Concerning::Identifiers(aliases.to_vec())
        }
    }

    /// The patient ID comes first, even if it is a placeholder under which nothing is registered.
    pub(super) fn of_study(&self, study: &StudyRecord) -> Vec<Identifier> {
        let resolved =
            self.identities.resolve(study).into_iter().flat_map(|it| std::iter::once(it.local).chain(it.linked));
        let mut all = Vec::from_iter(self.input.filed_as(&study.site, &study.patient).into_iter().chain(resolved));
        all.dedup();
        all
    }

    pub(super) fn of_filed(&self, site: &SiteId, uid: &str, patient: &LocalPatient) -> Result<Vec<Identifier>> {
        let is_unmoved = |it: &StudyRecord| it.site == site.as_str() && it.patient == *patient;
        if let Some(study) = catalogue::study(self.catalogue.view(), uid)?.filter(is_unmoved) {
            return Ok(self.of_study(&study));
        }
        let Some(local) = self.input.filed_as(site.as_str(), patient) else { return Ok(Vec::new()) };
        Ok(std::iter::once(local.clone()).chain(self.identities.supported_pairs(&local)?).collect())
    }

    /// An expert, a reviewer or an emergency looks up no patient, so only the images name the holder's.
    fn of_copy(&self, id: &CopyId) -> Result<Vec<Identifier>> {
        let identifiers = self.fetchers.identifiers(id)?;
        let is_emergency = self.fetchers.was_fetched_for(id, Purpose::Emergency)?;
        if identifiers.is_empty() || is_emergency { self.with_holders_id(id, identifiers) } else { Ok(identifiers) }
    }

    /// Adds the patient ID in a copy's objects. After a wrong merge, only that leads to the right person.
    fn with_holders_id(&self, id: &CopyId, mut identifiers: Vec<Identifier>) -> Result<Vec<Identifier>> {
        let view = self.catalogue.view();
        let described = match copies::copy(view, id)? {
            Some(CopyRecord { state: CopyState::Complete, study, .. }) => Some(study.description),
            _ => copies::any_object(view, id)?.map(|it| it.description),
        };
        let filed = described.and_then(|it| self.input.filed_as(id.holder.as_str(), &catalogue::patient_of(&it)));
        identifiers.extend(filed.filter(|it| identifiers.iter().all(|known| known.reveal() != it.reveal())));
        Ok(identifiers)
    }

    /// The site that fetched a copy, unless the caller's did too.
    fn fetcher_of(&self, id: &CopyId, caller: &Caller) -> Result<Option<SiteId>> {
        let authorisations = copies::copy(self.catalogue.view(), id)?.into_iter().flat_map(|it| it.authorisations);
        let sites =
            authorisations.map(|it| self.fetchers.fetcher_of(id, &it).map(|by| by.site)).collect::<Result<Vec<_>>>()?;
        Ok(sites.first().filter(|_| !sites.contains(&caller.site)).cloned())
    }
}

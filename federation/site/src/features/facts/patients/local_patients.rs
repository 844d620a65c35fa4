//! Finds a site's own patient IDs of a person whom other sites know by shared identifiers.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_policy::{Identifier, Issuer};

use super::{IdentityError, PatientInput};
use crate::Result;
use crate::catalogue::LocalPatient;

impl PatientInput {
    /// A site's patient ID as the ledger names it. An empty issuer is the site's. A placeholder is refused.
    pub fn local_patient(&self, site: &SiteId, issuer: &str, patient_id: &str) -> Result<Identifier> {
        let issuer = if issuer.is_empty() { &self.config.site_or_default(site.as_str()).issuer } else { issuer };
        let issuer = self.identities.issuers.of_study(site.as_str(), &LocalPatient::of(issuer, "").issuer);
        let local = Identifier::hospital(issuer, patient_id)?;
        match local.defect() {
            Some(defect) => Err(IdentityError::NotIdentifying { kind: local.kind(), defect }.into()),
            None => Ok(local),
        }
    }

    /// The patient IDs that the crosswalk has for a person at `site`, as its devices write them. The result is narrowed
    /// to the `typed` one if that is among them, and otherwise to those of the site's own issuer if there are any.
    pub(crate) fn local_patients(
        &self,
        site: &SiteId,
        person: &[Identifier],
        typed: Option<&str>,
    ) -> Result<Vec<LocalPatient>> {
        let (identities, site) = (&self.identities, self.config.site_or_default(site.as_str()));
        let is_shared =
            |issuer: &Issuer| self.config.shared_issuers.iter().any(|it| Issuer::parse(it).as_ref() == Ok(issuer));
        let mut found = BTreeSet::new();
        for identifier in person {
            if identifier.kind().is_person_wide() {
                found.extend(identities.supported_pairs(identifier)?.filter(|it| !it.kind().is_person_wide()));
            } else if is_shared(identifier.issuer()) && !identities.studies_of(identifier)?.is_empty() {
                found.insert(identifier.clone());
            }
        }
        let own = self.issuer_of(site);
        found.retain(|it| {
            *it.issuer() == own
                || is_shared(it.issuer())
                || identities.issuers.is_scoped_to(site.id.as_str(), it.issuer())
        });
        let mut meant = typed.and_then(|text| self.meanings(&self.parse(text).ok()?).ok()).unwrap_or_default();
        for local in found.clone() {
            if let Some(survivor) = self.survivor_of(&local)?.filter(|it| found.contains(it)) {
                found.remove(&local);
                if meant.contains(&local) {
                    meant.push(survivor);
                }
            }
        }
        if found.iter().any(|it| meant.contains(it)) {
            found.retain(|it| meant.contains(it));
        } else if found.iter().any(|it| *it.issuer() == own) {
            found.retain(|it| *it.issuer() == own);
        }
        let in_images = |local: Identifier| {
            let issuer = match *local.issuer() == own {
                true => site.issuer.clone(),
                false => identities.issuers.in_images(identities.catalogue.view(), local.issuer())?,
            };
            Ok(LocalPatient { issuer, patient_id: local.reveal().to_owned() })
        };
        found.into_iter().map(in_images).collect()
    }

    /// The ID that a merge has retired this one for. A merge leaves a row from the one to the other, and none back.
    fn survivor_of(&self, local: &Identifier) -> Result<Option<Identifier>> {
        let merged_into = |local: &Identifier| -> Result<Option<Identifier>> {
            let is_alike = |it: &&Identifier| (it.kind(), it.issuer()) == (local.kind(), local.issuer());
            Ok(self.identities.rows.crosswalk_of(local)?.identifiers_of(local).find(is_alike).cloned())
        };
        match merged_into(local)? {
            Some(survivor) if merged_into(&survivor)?.is_none() => Ok(Some(survivor)),
            _ => Ok(None),
        }
    }

    /// The unified identifiers for which [`Self::local_patients`] can give this patient ID, under one of `issuers`, a
    /// shared issuer or one that images have.
    pub(crate) fn leading_to(
        &self,
        site: &SiteId,
        issuers: &BTreeSet<&str>,
        patient_id: &str,
    ) -> Result<BTreeSet<Identifier>> {
        let mut others = self.identities.catalogue.issuers_for(patient_id)?;
        others.extend(self.config.shared_issuers.iter().cloned());
        let mut found = BTreeSet::new();
        for issuer in issuers.iter().copied().chain(others.iter().map(String::as_str)) {
            let Ok(local) = self.local_patient(site, issuer, patient_id) else { continue };
            found.extend(self.identities.rows.of(&local)?.iter().map(|row| row.parsed.identifier().unified()));
            if !self.identities.studies_of(&local)?.is_empty() {
                found.insert(local.unified());
            }
        }
        Ok(found)
    }
}

//! Interprets patient identifiers as people type them, and suggests what was meant when one finds nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::SiteId;
use tessera_federation::history;
use tessera_policy::{Defect, Identifier, IdentifierKind, Issuer};

use super::issuers::Issuers;
use super::links::CONFIRMED;
use super::{Identities, IdentityError};
use crate::catalogue::{LocalPatient, StudyRecord};
use crate::ledger::Ledger;
use crate::patient_keys::{Caching, PatientKeys, Priority};
use crate::ports::Runtime;
use crate::{Caller, LocalSite, Result, SiteConfig};

/// Patient IDs are padded with zeros to at most this length when looking for a similar one.
const PADDED_CHARS_MAX: usize = 20;
/// `site:SITE/TEXT` is text without a kind, as a user of that site typed it.
const TYPED_AT: &str = "site:";

/// What may have been meant by an identifier that finds no study.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hint {
    /// A patient of this node with a similar ID.
    Similar(Identifier),
    /// The same ID in upper case.
    UpperCase(Identifier),
    /// The issuer may be a device's, which needs its site.
    AddSite(Issuer),
    /// The ID looks like a placeholder, so studies are registered under it only if a crosswalk row vouches for it.
    Placeholder,
}

pub struct PatientInput {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) keys: Arc<PatientKeys>,
}

/// Whether text without a kind looks like a resident ID number, possibly mistyped.
fn looks_like_resident(identifier: &Identifier) -> bool {
    let value = identifier.reveal();
    let digits = value.bytes().filter(u8::is_ascii_digit).count();
    digits >= 16 && value.len() <= 19 && value.starts_with(|first: char| first.is_ascii_digit())
}

fn has_kind(text: &str) -> bool {
    text.contains([':', '：'])
}

impl PatientInput {
    /// Parses `kind:number`, or a bare resident ID number or patient ID of this hospital.
    pub fn parse(&self, text: &str) -> Result<Identifier> {
        let Some((site, text)) = self.bare(text) else { return Ok(Identifier::parse(text)?) };
        let resident =
            Identifier::new(IdentifierKind::Resident, Issuer::state(), text).ok().filter(looks_like_resident);
        // A 15-digit patient ID can pass for an old resident ID number, which has no check digit.
        let has_check_digit = text.chars().filter(|character| character.is_alphanumeric()).count() == 18;
        if let Some(resident) = resident.as_ref().filter(|resident| has_check_digit && resident.check().is_ok()) {
            return Ok(resident.clone());
        }
        let issuer = site.map_or_else(|| self.identities.issuers.own().clone(), |site| self.issuer_of(site));
        let own = Identifier::hospital(issuer, text)?;
        let mut known = self.known_with_any_issuer(site, own.reveal())?;
        // The present HIS may have given the same number to somebody who is not known here yet.
        known.retain(|it| self.identities.issuers.former_site(it.issuer()).is_none());
        if known.len() > 1 {
            return Err(IdentityError::AmbiguousPatientId(known.into_iter().collect()).into());
        }
        Ok(known.pop_first().or(resident).unwrap_or(own))
    }

    /// Text that was typed without a kind, and the site to which [`Self::qualify`] has confined it.
    fn bare<'a>(&self, text: &'a str) -> Option<(Option<&LocalSite>, &'a str)> {
        if !has_kind(text) {
            return Some((None, text));
        }
        let (id, typed) = text.strip_prefix(TYPED_AT)?.split_once('/')?;
        Some((Some(self.config.sites.iter().find(|site| site.id.as_str() == id)?), typed))
    }

    pub(super) fn issuer_of(&self, site: &LocalSite) -> Issuer {
        self.identities.issuers.of_study(site.id.as_str(), &LocalPatient::of(&site.issuer, "").issuer)
    }

    /// Whether one of this archive's studies is the typed patient's. It asks no other node and reads no ledger record.
    pub fn is_patient_of(&self, text: &str, study: &StudyRecord) -> bool {
        let meant = self.parse(text).and_then(|typed| self.meanings(&typed));
        meant.is_ok_and(|meant| self.identities.belongs_to(study, &meant))
    }

    /// The patients of one site, or of the whole node, with exactly this ID, by their images or their rows.
    fn known_with_any_issuer(&self, only: Option<&LocalSite>, patient_id: &str) -> Result<BTreeSet<Identifier>> {
        let identities = &self.identities;
        let in_images = identities.catalogue.issuers_for(patient_id)?;
        let is_searched = |site: &str| only.is_none_or(|only| only.id.as_str() == site);
        let mut candidates = BTreeSet::new();
        for site in self.config.sites.iter().filter(|site| is_searched(site.id.as_str())) {
            let names = in_images.iter().chain([&site.issuer]).chain(&self.config.shared_issuers);
            candidates.extend(names.map(|name| identities.issuers.of_study(site.id.as_str(), name)));
        }
        let mut known = BTreeSet::new();
        for local in candidates.into_iter().filter_map(|issuer| Identifier::hospital(issuer, patient_id).ok()) {
            // Rows name no site, so those under another site's issuer count as that site's.
            let is_foreign = only.is_some_and(|site| self.is_of_other_site(site, local.issuer()));
            let has_rows = !is_foreign && !identities.rows.of(&local)?.is_empty();
            if has_rows || identities.studies_of(&local)?.iter().any(|study| is_searched(&study.site)) {
                known.insert(local);
            }
        }
        Ok(known)
    }

    fn is_of_other_site(&self, site: &LocalSite, issuer: &Issuer) -> bool {
        self.issuer_of(site) != *issuer && self.config.sites.iter().any(|other| self.issuer_of(other) == *issuer)
    }

    /// Whether an identifier is a patient ID that another hospital has issued. A shared issuer's is everybody's.
    pub(crate) fn is_foreign_patient_id(&self, site: &SiteId, typed: &Identifier) -> Result<bool> {
        if typed.kind().is_person_wide() || self.is_shared(typed.issuer().as_str()) {
            return Ok(false);
        }
        let issuers = &self.identities.issuers;
        let own_issuer = self.issuer_of(self.config.site_or_default(site.as_str()));
        let is_own = |issuer: &Issuer| {
            *issuer == own_issuer
                || issuers.is_scoped_to(site.as_str(), issuer)
                || issuers.former_site(issuer) == Some(site.as_str())
        };
        Ok(!self.meanings(typed)?.iter().any(|meant| is_own(meant.issuer())))
    }

    /// The patient ID of one of this archive's studies, as it can be typed.
    pub fn local_id(&self, study: &StudyRecord) -> Option<String> {
        self.identities.resolve(study).ok().map(|patient| patient.local.reveal_command_form())
    }

    /// On a node with several sites, confines a bare patient ID to the caller's own site. It stays bare, so it is
    /// resolved as on a node of that site alone. Only [`Self::parse`] can read the result.
    pub fn qualify(&self, caller: &Caller, text: &str) -> String {
        let own = self.config.site_or_default(caller.site.as_str());
        match self.bare(text).filter(|_| self.config.hides_sites_from(caller)) {
            Some((_, typed)) => format!("{TYPED_AT}{}/{}", own.id, typed.trim()),
            None => text.to_owned(),
        }
    }

    /// The identifiers that a typed one stands for. New records go under the first.
    pub(crate) fn meanings(&self, typed: &Identifier) -> Result<Vec<Identifier>> {
        let (unified, scoped) = (typed.unified(), self.identities.issuers.of_typed(typed));
        if unified != *typed {
            return Ok(vec![unified, typed.clone()]);
        }
        if scoped == *typed {
            return Ok(vec![scoped]);
        }
        // An issuer that is another site's ID means that site, even if images that it issued were imported here.
        let site = typed.issuer().as_str().to_ascii_lowercase().parse().ok();
        let names_a_site = site.map_or(Ok(false), |site| self.ledger.knows_site(&site))?;
        let has_studies = self.identities.each_study_of(&scoped)?.next().transpose()?.is_some();
        Ok(match (has_studies, names_a_site) {
            (true, false) => vec![scoped],
            (false, _) if !self.identities.rows.of(&scoped)?.is_empty() => vec![typed.clone(), scoped],
            (true, true) => vec![typed.clone(), scoped],
            (false, _) => vec![typed.clone()],
        })
    }

    /// Whether an operator at this site has confirmed an identifier that has a defect.
    fn is_confirmed_here(&self, identifier: &Identifier) -> Result<bool> {
        let crosswalk = self.identities.rows.crosswalk_around(identifier)?;
        Ok(crosswalk.locals_of(identifier).any(|local| crosswalk.states(local, identifier)))
    }

    /// The identifier under which a consent code or a grant is recorded. It must identify one person.
    pub async fn for_consent(&self, caller: &Caller, text: &str) -> Result<Identifier> {
        let mut identifier = self.meanings(&self.parse(text)?)?.swap_remove(0);
        // Other hospitals do not know this one's patient IDs, so a bare one stands for the number that it is linked to.
        // So does a full one from a signed-in user, who gets it from a search by name.
        if (caller.is_confined || self.bare(text).is_some()) && !identifier.kind().is_person_wide() {
            let mut linked = self.identities.supported_pairs(&identifier)?;
            identifier = linked.find(|other| other.kind().is_person_wide()).unwrap_or(identifier);
        }
        self.ensure_identifies(&identifier).await?;
        Ok(identifier)
    }

    /// Fails for an identifier with a defect, unless an operator here or at another site has confirmed it.
    pub(crate) async fn ensure_identifies(&self, identifier: &Identifier) -> Result<()> {
        let Some(defect) = identifier.defect() else { return Ok(()) };
        if self.is_confirmed_here(identifier)? {
            return Ok(());
        }
        // If the core cannot be asked, a typing error is still the likely cause. Opt-outs and emergencies get here too.
        if defect.can_be_confirmed()
            && let Ok(keys) = self.keys.for_reading_as(identifier, Caching::Forget, Priority::Urgent).await
        {
            let links = history::look_up(self.ledger.replica(), &keys)?.links;
            if links.iter().any(|link| link.ended.is_none() && link.details.evidence >= CONFIRMED) {
                return Ok(());
            }
        }
        let kind = identifier.kind();
        Err(match defect {
            Defect::Malformed(..) => IdentityError::Mistyped { kind, defect }.into(),
            _ => IdentityError::NotIdentifying { kind, defect }.into(),
        })
    }

    /// Whether this site ignores grants under an identifier, although release 8905e2b honoured them.
    pub(crate) fn voids_grants(&self, under: &Identifier) -> Result<bool> {
        if let Some(defect) = under.defect() {
            let has_rows = self.identities.rows.crosswalk_around(under)?.locals_of(under).next().is_some();
            return Ok(!defect.can_be_confirmed() || (has_rows && !self.is_confirmed_here(under)?));
        }
        Ok(!self.meanings(under)?.contains(under))
    }

    fn is_shared(&self, issuer: &str) -> bool {
        self.config.shared_issuers.iter().any(|it| Issuer::parse(it).is_ok_and(|it| it.as_str() == issuer))
    }

    /// The patient ID in a study of `site`. This node does not know another site's own issuer, so it scopes that too.
    pub(crate) fn filed_as(&self, site: &str, patient: &LocalPatient) -> Option<Identifier> {
        let issuer = match self.config.sites.iter().any(|it| it.id.as_str() == site) || self.is_shared(&patient.issuer)
        {
            true => self.identities.issuers.of_study(site, &patient.issuer),
            false => Issuers::outside(site, &patient.issuer)?,
        };
        Identifier::hospital(issuer, &patient.patient_id).ok()
    }

    /// Whether [`Self::filed_as`] can give this identifier for another node's site.
    pub(crate) fn may_be_outside(&self, filed: &Identifier) -> bool {
        self.identities.issuers.of_outside(filed.issuer()).is_some() || self.is_shared(filed.issuer().as_str())
    }

    /// Matches what [`Self::filed_as`] gives for another site's patient ID, as a case shows it. An ID that is also a
    /// local patient's means that patient.
    pub(crate) fn outside_matcher(&self, text: &str) -> Result<impl Fn(&Identifier) -> bool + use<'_>> {
        let (typed, is_bare) = (self.parse(text)?, self.bare(text).is_some());
        let (known, meant) = (self.known_with_any_issuer(None, typed.reveal())?, self.meanings(&typed)?);
        let is_outside = !typed.kind().is_person_wide() && !meant.iter().any(|it| known.contains(it));
        Ok(move |filed: &Identifier| {
            is_outside
                && filed.reveal() == typed.reveal()
                && self.may_be_outside(filed)
                && (is_bare || self.identities.issuers.of_outside(filed.issuer()) == Some(typed.issuer().as_str()))
        })
    }

    /// A typed patient's IDs at other sites, as the ledger has them and as [`Self::filed_as`] can give them.
    pub(crate) async fn filed_elsewhere(&self, text: &str, runtime: &Arc<dyn Runtime>) -> Result<Vec<Identifier>> {
        let mut filed = BTreeSet::new();
        for identifier in self.shared_identifiers(&self.parse(text)?)? {
            let keys = self.keys.for_reading_as(&identifier, Caching::Forget, Priority::Live).await?;
            let replica = self.ledger.replica().clone();
            let found = runtime.offload(move || history::look_up(&replica, &keys)).await?;
            let links = found.links.iter().filter(|it| it.ended.is_none()).map(|it| &it.details);
            let linked = links.map(|it| (&it.site, it.other.as_ref().unwrap_or(&identifier)));
            for (site, local) in linked.chain(found.studies.iter().map(|it| (&it.details.site, &identifier))) {
                if self.config.is_own(site) || local.kind().is_person_wide() {
                    continue;
                }
                filed.insert(local.clone());
                // Images may omit their site's own issuer.
                let scoped = self.identities.issuers.of_outside(local.issuer());
                for issuer in scoped.map_or(vec![local.issuer().as_str(), ""], |it| vec![it]) {
                    filed.extend(self.filed_as(site.as_str(), &LocalPatient::of(issuer, local.reveal())));
                }
            }
        }
        Ok(filed.into_iter().collect())
    }

    /// Suggestions for a lookup of `typed` that found no study.
    pub(crate) fn hints(&self, typed: &Identifier) -> Result<Vec<Hint>> {
        let (value, issuer, is_local) = (typed.reveal(), typed.issuer(), !typed.kind().is_person_wide());
        let significant = value.trim_start_matches('0');
        let mut spellings = BTreeSet::from([value.to_owned(), value.to_uppercase(), value.to_lowercase()]);
        if is_local && value.bytes().all(|byte| byte.is_ascii_digit()) {
            spellings.extend((significant.len()..=PADDED_CHARS_MAX).map(|width| format!("{significant:0>width$}")));
        }
        let (meant, mut hints) = (self.meanings(typed)?, Vec::new());
        hints.extend((is_local && tessera_policy::is_placeholder_patient_id(value)).then_some(Hint::Placeholder));
        for spelling in spellings {
            let similar =
                self.known_with_any_issuer(None, &spelling)?.into_iter().filter(|other| !meant.contains(other));
            hints.extend(similar.map(Hint::Similar));
        }
        if hints.is_empty() && is_local && value != value.to_uppercase() {
            hints.extend(Identifier::hospital(issuer.clone(), &value.to_uppercase()).ok().map(Hint::UpperCase));
        }
        let may_be_a_devices = !issuer.as_str().contains('@') && issuer != self.identities.issuers.own();
        if hints.is_empty() && is_local && may_be_a_devices && meant.contains(typed) {
            hints.push(Hint::AddSite(issuer.clone()));
        }
        Ok(hints)
    }
}

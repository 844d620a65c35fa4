//! Interprets patient identifiers as people type them, and says why one finds nothing.

use std::collections::BTreeSet;

use anyhow::{anyhow, bail};
use tessera_federation::history;
use tessera_policy::{Defect, EvidenceClass, Identifier, IdentifierKind, Issuer};
use tessera_site::catalogue;

use super::issuers::ISSUERS_MAX;
use crate::member::Member;

/// The evidence class of a link whose identifier has a defect and was confirmed by an operator.
pub const CONFIRMED: EvidenceClass = EvidenceClass::SignedForm;
/// Patient IDs are padded with zeros to at most this length when looking for a similar one.
const PADDED_CHARS_MAX: usize = 20;

fn invalid(identifier: &Identifier, defect: Defect) -> anyhow::Error {
    let kind = identifier.kind();
    match defect {
        Defect::Malformed(..) => {
            anyhow!("the {kind} number is mistyped: {defect}. Compare it with the patient's document")
        }
        _ => anyhow!(
            "this {kind} number cannot identify a patient: {defect}. Enter the number on the patient's document"
        ),
    }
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

impl Member {
    /// Parses `kind:number`, or a bare resident ID number or patient ID of this hospital.
    pub fn parse_patient(&self, text: &str) -> anyhow::Result<Identifier> {
        if has_kind(text) {
            return Ok(Identifier::parse(text)?);
        }
        let resident =
            Identifier::new(IdentifierKind::Resident, Issuer::state(), text).ok().filter(looks_like_resident);
        // A 15-digit patient ID can pass for an old resident ID number, which has no check digit.
        let has_check_digit = text.chars().filter(|character| character.is_alphanumeric()).count() == 18;
        if let Some(resident) = resident.as_ref().filter(|resident| has_check_digit && resident.check().is_ok()) {
            return Ok(resident.clone());
        }
        let own = Identifier::hospital(self.identities.issuers.own().clone(), text)?;
        let mut known = self.known_with_any_issuer(own.reveal())?;
        if known.len() > 1 {
            let choices: Vec<String> = known.iter().map(Identifier::reveal_command_form).collect();
            bail!("this patient ID exists under several issuers; specify one of {}", choices.join(", "));
        }
        Ok(known.pop_first().or(resident).unwrap_or(own))
    }

    /// This node's patients with exactly this ID, by their images or their rows.
    fn known_with_any_issuer(&self, patient_id: &str) -> anyhow::Result<BTreeSet<Identifier>> {
        let issuers = &self.identities.issuers;
        let in_images = catalogue::issuers(&**self.archive.engine(), ISSUERS_MAX)?;
        let mut candidates = BTreeSet::new();
        for site in &self.config.site {
            let names = in_images.iter().chain([&site.issuer]).chain(&self.config.dicom.shared_issuers);
            candidates.extend(names.map(|name| issuers.of_study(site.id.as_str(), name)));
        }
        let mut known = BTreeSet::new();
        for local in candidates.into_iter().filter_map(|issuer| Identifier::hospital(issuer, patient_id).ok()) {
            if !self.rows_of(&local)?.is_empty() || !self.studies_of(&local)?.is_empty() {
                known.insert(local);
            }
        }
        Ok(known)
    }

    /// The identifiers that a typed one stands for. New records go under the first.
    pub(in crate::member) fn meanings(&self, typed: &Identifier) -> anyhow::Result<Vec<Identifier>> {
        let (unified, scoped) = (typed.unified(), self.identities.issuers.of_typed(typed));
        if unified != *typed {
            return Ok(vec![unified, typed.clone()]);
        }
        if scoped == *typed {
            return Ok(vec![scoped]);
        }
        // An issuer that is another site's ID means that site, even if images that it issued were imported here.
        let site = typed.issuer().as_str().to_ascii_lowercase().parse().ok();
        let names_a_site = site.map_or(Ok(false), |site| self.knows_site(&site))?;
        let has_studies = !self.studies_of(&scoped)?.is_empty();
        Ok(match (has_studies, names_a_site) {
            (true, false) => vec![scoped],
            (false, _) if !self.rows_of(&scoped)?.is_empty() => vec![typed.clone(), scoped],
            (true, true) => vec![typed.clone(), scoped],
            (false, _) => vec![typed.clone()],
        })
    }

    /// Whether an operator at this site has confirmed an identifier that has a defect.
    fn is_confirmed_here(&self, identifier: &Identifier) -> anyhow::Result<bool> {
        let crosswalk = self.crosswalk_around(identifier)?;
        Ok(crosswalk.locals_of(identifier).any(|local| crosswalk.states(local, identifier)))
    }

    /// The identifier under which a consent code or a grant is recorded. It must identify one person.
    pub async fn consenting_patient(&self, text: &str) -> anyhow::Result<Identifier> {
        let mut identifier = self.meanings(&self.parse_patient(text)?)?.swap_remove(0);
        // Other hospitals do not know this one's patient IDs, so a bare one stands for the number that it is linked to.
        if !has_kind(text) && !identifier.kind().is_person_wide() {
            let linked = self.paired_with(&identifier)?.into_iter().filter(|(_, is_supported)| *is_supported);
            identifier =
                linked.map(|(other, _)| other).find(|other| other.kind().is_person_wide()).unwrap_or(identifier);
        }
        self.ensure_identifies(&identifier).await?;
        Ok(identifier)
    }

    /// Fails for an identifier with a defect, unless an operator here or at another site has confirmed it.
    pub(in crate::member) async fn ensure_identifies(&self, identifier: &Identifier) -> anyhow::Result<()> {
        let Some(defect) = identifier.defect() else { return Ok(()) };
        if self.is_confirmed_here(identifier)? {
            return Ok(());
        }
        // If the core cannot be asked, a typing error is still the likely cause.
        if defect.can_be_confirmed()
            && let Ok(keys) = self.keys_of(identifier, false).await
        {
            let links = history::look_up(&self.replica, &keys)?.links;
            if links.iter().any(|link| link.ended.is_none() && link.details.evidence >= CONFIRMED) {
                return Ok(());
            }
        }
        Err(invalid(identifier, defect))
    }

    /// Whether this site ignores grants under an identifier, although release 8905e2b honoured them.
    pub(in crate::member) fn voids_grants(&self, under: &Identifier) -> anyhow::Result<bool> {
        if let Some(defect) = under.defect() {
            let has_rows = self.crosswalk_around(under)?.locals_of(under).next().is_some();
            return Ok(!defect.can_be_confirmed() || (has_rows && !self.is_confirmed_here(under)?));
        }
        Ok(!self.meanings(under)?.contains(under))
    }

    /// Advice for a lookup of `typed` that found no study.
    pub(in crate::member) fn hints(&self, typed: &Identifier) -> anyhow::Result<Vec<String>> {
        let value = typed.reveal();
        let significant = value.trim_start_matches('0');
        let mut spellings = BTreeSet::from([value.to_owned(), value.to_uppercase(), value.to_lowercase()]);
        if !typed.kind().is_person_wide() && value.bytes().all(|byte| byte.is_ascii_digit()) {
            spellings.extend((significant.len()..=PADDED_CHARS_MAX).map(|width| format!("{significant:0>width$}")));
        }
        let (meant, mut hints) = (self.meanings(typed)?, Vec::new());
        for spelling in spellings {
            let similar = self.known_with_any_issuer(&spelling)?.into_iter().filter(|other| !meant.contains(other));
            hints.extend(similar.map(|other| format!("did you mean {}?", other.reveal_command_form())));
        }
        if hints.is_empty() && !typed.kind().is_person_wide() && value != value.to_uppercase() {
            let upper = format!("hospital:{}/{}", typed.issuer(), value.to_uppercase());
            hints.push(format!("patient IDs are case-sensitive; did you mean {upper}?"));
        }
        let (issuer, is_local) = (typed.issuer(), !typed.kind().is_person_wide());
        if hints.is_empty()
            && is_local
            && !issuer.as_str().contains('@')
            && meant.contains(typed)
            && issuer != self.identities.issuers.own()
        {
            hints.push(format!(
                "if another hospital's device supplied the issuer {issuer}, add that site: {issuer}@SITE"
            ));
        }
        Ok(hints)
    }
}

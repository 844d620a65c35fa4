//! Lets a referral stand for a case's assignment, at the holder and at the site that views.

use tessera_clinical::consultation::Urgency;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_federation::{ConsultationId, ledger_site};
use tessera_policy::{Identifier, Purpose, Uid, VisibilityClass};

use super::watch::BY_PATIENT;
use super::wire::{Enclosure, Letter, Patient, Referral};
use super::{REFERRALS, is_doctor};
use crate::Result;
use crate::catalogue::copies::CopyId;
use crate::catalogue::{self, StudyRecord};
use crate::features::consultation::CaseBook;
use crate::features::consultation::wire::Agreement;
use crate::features::disclosure::CaseClaim;
use crate::features::patients::patient_term;
use crate::features::validity::{Ground, Validity, Viewer};

impl Patient {
    /// The identifiers that this node's crosswalk has for the patient now.
    pub(super) fn identifiers(&self, validity: &Validity) -> Result<Vec<Identifier>> {
        let mut all = validity.input.aliases(&self.id)?;
        all.extend(validity.input.person_wide(&self.id)?);
        // Strangers share a placeholder.
        all.retain(|it| it.defect().is_none());
        Ok(all)
    }

    pub(super) fn has_numbers(&self, validity: &Validity) -> Result<bool> {
        let ground = |it: &Identifier| Ground::Number { patient: self.id.clone(), number: it.clone() };
        Ok(validity.check(Viewer::Node, &Vec::from_iter(self.numbers.iter().map(ground)))?.is_none())
    }

    /// One of a site's own studies, if it is this patient's beyond doubt and is not withdrawn.
    pub(super) fn study(&self, validity: &Validity, site: &SiteId, uid: &str) -> Result<Option<StudyRecord>> {
        let Some(study) = catalogue::study(validity.catalogue.view(), uid)? else { return Ok(None) };
        let holds = study.fetched_from.is_none()
            && study.site == site.as_str()
            && validity.identities.belongs_to(&study, &self.identifiers(validity)?)
            && self.has_numbers(validity)?
            && validity.check(Viewer::Node, &[Ground::Released(uid.into()), Ground::Undoubted(uid.into())])?.is_none();
        Ok(holds.then_some(study))
    }
}

impl Enclosure {
    /// An enclosed study, if it is still the patient's and the agreement covers it.
    pub(super) fn study(&self, validity: &Validity, site: &SiteId, uid: &Uid) -> Result<Option<StudyRecord>> {
        let Some(study) = self.patient.study(validity, site, uid.as_str())? else { return Ok(None) };
        let class = validity.classifier.classify(&study)?.class;
        let is_covered = self.agreement == Agreement::SignedForm
            || (class.marks.is_empty() && class.visibility != VisibilityClass::Hidden);
        Ok((is_covered && self.studies.contains(uid)).then_some(study))
    }

    /// The other site's word makes no emergency.
    pub(super) fn claim(&self, letter: &Letter, holder: &SiteId) -> CaseClaim {
        CaseClaim {
            has_signed_form: self.agreement == Agreement::SignedForm,
            is_emergency: letter.urgency == Urgency::Emergency && letter.by.site == *holder,
            is_patient_confirmed: false,
        }
    }
}

impl CaseBook {
    pub fn referral(&self, id: &ConsultationId) -> Result<Option<Referral>> {
        REFERRALS.get(&self.store, id)
    }

    /// The referrals that name one of these identifiers.
    pub(crate) fn referrals_of(&self, identifiers: &[Identifier]) -> Result<Vec<Referral>> {
        let terms = identifiers.iter().map(patient_term).collect();
        REFERRALS.ordered(&self.store, &BY_PATIENT, terms, None)?.map(|found| Ok(found?.1)).collect()
    }

    /// It blocks.
    pub(crate) fn for_each_referral(&self, mut visit: impl FnMut(Referral)) -> Result<()> {
        REFERRALS.scan(&self.store).try_for_each(|it| it.map(&mut visit))
    }

    /// The claim of a referral that shares this version of the study with the user's site, if its grounds hold.
    pub(crate) fn referral_backing(
        &self,
        validity: &Validity,
        id: &ConsultationId,
        request: &RetrievalRequest,
    ) -> Result<Option<CaseClaim>> {
        let (Some(referral), wanted) = (self.referral(id)?, &request.study) else { return Ok(None) };
        let Some(enclosure) = referral.side_of(&wanted.site).and_then(|side| referral.enclosure(side)) else {
            return Ok(None);
        };
        let shared = referral.shared_with(&ledger_site(request.user.site()), validity.clock.now());
        let earlier = self.referred_versions(id)?;
        let holds = request.purpose == Purpose::Consultation
            && is_doctor(request.user.role())
            && validity.config.is_own(&wanted.site)
            && !self.store.may_lack_restrictions()
            && shared.iter().any(|it| earlier.names(it, wanted))
            && enclosure.study(validity, &wanted.site, &wanted.study_uid)?.is_some();
        Ok(holds.then(|| enclosure.claim(referral.letter(), &wanted.site)))
    }

    /// Whether a site may still see a working copy that was fetched for a referral.
    pub(crate) fn referral_opens(
        &self,
        id: &ConsultationId,
        site: &SiteId,
        copy: &CopyId,
        now: UnixMillis,
        with_earlier: bool,
    ) -> Result<bool> {
        let Some(referral) = self.referral(id)? else { return Ok(false) };
        let shared = referral.shared_with(site, now);
        Ok(shared.iter().any(|it| it.copy().as_ref() == Some(copy))
            || (with_earlier && self.referred_versions(id)?.present(shared, copy).is_some()))
    }
}

//! Confines a signed-in user of a shared node to the patient IDs and studies of their own site.
//!
//! The crosswalk is the node's. A patient ID is a site's if it has the site's issuer, one that is scoped to the site
//! or a shared one, and no other site has a study under it.

use std::collections::BTreeSet;

use tessera_policy::{Identifier, Issuer};

use super::{CrosswalkLoader, IdentityAction, IdentityIssue, IdentityReview, IssueDetail, LoadCrosswalk, RowWarning};
use crate::catalogue::corrections::LoggedDecision;
use crate::catalogue::{self, Description, LocalPatient, StudyRecord, holds};
use crate::features::pacs::site_of_pacs;
use crate::features::patients::{Identities, IdentityError};
use crate::{Caller, Result, SiteConfig, SiteError};

impl Identities {
    fn usual_issuer(&self, config: &SiteConfig, caller: &Caller) -> Issuer {
        let site = config.site_or_default(caller.site.as_str());
        self.issuers.of_study(site.id.as_str(), &LocalPatient::of(&site.issuer, "").issuer)
    }

    /// Whether the caller may see and change what the crosswalk says of a patient ID.
    pub(super) fn is_managed_by(&self, config: &SiteConfig, caller: &Caller, local: &Identifier) -> Result<bool> {
        if !config.hides_sites_from(caller) {
            return Ok(true);
        }
        let issuer = local.issuer();
        let has_issuer = *issuer == self.usual_issuer(config, caller)
            || self.issuers.is_scoped_to(caller.site.as_str(), issuer)
            || self.issuers.former_site(issuer) == Some(caller.site.as_str())
            || config.shared_issuers.iter().any(|it| it.eq_ignore_ascii_case(issuer.as_str()));
        Ok(has_issuer && self.studies_of(local)?.iter().all(|study| caller.may_see(&study.site)))
    }
}

impl CrosswalkLoader {
    /// Reads the rows' issuers as those of the caller's site. Removes the rows that concern another, and returns why.
    pub(super) fn confine(&self, caller: &Caller, request: &mut LoadCrosswalk) -> Result<Vec<(u64, SiteError)>> {
        let (identities, mut refused) = (&self.identities, Vec::new());
        let is_own = |id: &Identifier| identities.is_managed_by(&self.config, caller, id);
        for (line, mut fields) in std::mem::take(&mut request.rows) {
            if let Some(issuer) = fields.first_mut() {
                *issuer = match issuer.trim() {
                    "" => identities.usual_issuer(&self.config, caller).to_string(),
                    // The first site's rows need no scope, and the operator loads them without one.
                    text if caller.site == self.config.default_site().id => text.to_owned(),
                    text if text.contains('@') || Issuer::parse(text).is_err() => text.to_owned(),
                    text => identities.issuers.of_study(caller.site.as_str(), text).to_string(),
                };
            }
            if let Ok(row) = self.parse_row(fields.clone(), true).map(|it| it.parsed)
                && !(is_own(row.local())? && (row.identifier().kind().is_person_wide() || is_own(row.identifier())?))
            {
                refused.push((line, IdentityError::OtherSite.into()));
            } else {
                request.rows.push((line, fields));
            }
        }
        Ok(refused)
    }

    /// Whether a confined caller may read a warning, which then names their own issuer.
    pub(super) fn confine_warning(&self, caller: &Caller, warning: &mut RowWarning) -> bool {
        if let RowWarning::UnknownIssuer { own, .. } = warning {
            *own = self.identities.usual_issuer(&self.config, caller);
        }
        !matches!(warning, RowWarning::OtherIssuer { .. })
    }
}

impl IdentityReview {
    pub(super) fn manages(&self, caller: &Caller, local: &Identifier) -> Result<bool> {
        self.identities.is_managed_by(&self.config, caller, local)
    }

    fn require_managed(&self, caller: &Caller, local: &Identifier) -> Result<()> {
        if self.manages(caller, local)? { Ok(()) } else { Err(IdentityError::OtherSite.into()) }
    }

    pub(super) fn study_seen_by(&self, caller: &Caller, uid: &str) -> Result<Option<StudyRecord>> {
        Ok(catalogue::study(self.catalogue.view(), uid.trim())?.filter(|it| caller.may_see(&it.site)))
    }

    /// What other sites' devices have sent or listed under a study's UID.
    fn disputed_by_siblings(&self, caller: &Caller, uid: &str) -> Result<Vec<Description>> {
        let view = self.catalogue.view();
        let resent = holds::resends(view, uid)?.into_iter().filter(|it| !caller.may_see(&it.record.receipt.site));
        let mut all = Vec::from_iter(resent.map(|it| it.record.description));
        for (device, listed) in holds::claims(view, uid)? {
            if site_of_pacs(view, &device)?.is_some_and(|site| !caller.may_see(&site)) {
                all.extend(listed);
            }
        }
        Ok(all)
    }

    /// The part of an issue that concerns the caller's site, if any does.
    pub(super) fn issue_seen_by(&self, caller: &Caller, mut issue: IdentityIssue) -> Result<Option<IdentityIssue>> {
        if !self.config.hides_sites_from(caller) {
            return Ok(Some(issue));
        }
        let mut own = BTreeSet::new();
        for described in std::mem::take(&mut issue.studies) {
            if let Some(study) = self.study_seen_by(caller, &described.study)? {
                own.insert(self.identities.resolve(&study)?.local);
                if let IssueDetail::Resend(others) | IssueDetail::UndoneMerge(others) = &mut issue.detail {
                    let hidden = self.disputed_by_siblings(caller, &described.study)?;
                    others.retain(|it| !hidden.contains(it));
                }
                issue.studies.push(described);
            }
        }
        if !own.contains(&issue.patient) && !self.manages(caller, &issue.patient)? {
            let Some(first) = own.first() else { return Ok(None) };
            issue.patient = first.clone();
        }
        if let IssueDetail::Conflict { patient_ids, .. } | IssueDetail::CompetingNumbers { patient_ids, .. } =
            &mut issue.detail
        {
            patient_ids.retain(|id| own.contains(id) || self.manages(caller, id).unwrap_or(false));
        }
        if let IssueDetail::CompetingNumbers { patient_ids, numbers } = &mut issue.detail {
            let rows = patient_ids.iter().map(|id| self.identities.rows.of(id)).collect::<Result<Vec<_>>>()?;
            numbers.retain(|number| rows.iter().flatten().any(|row| row.parsed.identifier() == number));
        }
        Ok(Some(issue))
    }

    /// A decision's subject is a patient ID, or begins with a study's UID.
    pub(super) fn is_decision_of(&self, caller: &Caller, LoggedDecision { subject, .. }: &LoggedDecision) -> bool {
        match subject.contains(':') {
            true => Identifier::parse(subject).is_ok_and(|id| self.manages(caller, &id).unwrap_or(false)),
            false => subject.split([',', ' ']).any(|uid| matches!(self.study_seen_by(caller, uid), Ok(Some(_)))),
        }
    }

    /// Refuses a decision on another site's study or patient ID.
    pub(super) fn admit(&self, caller: &Caller, action: &IdentityAction) -> Result<()> {
        if !self.config.hides_sites_from(caller) {
            return Ok(());
        }
        let own = |uid: &String| -> Result<StudyRecord> {
            let study = self.study_seen_by(caller, uid)?.ok_or_else(|| IdentityError::StudyNotFound(uid.clone()))?;
            // The decision would release or discard the other site's objects.
            match self.disputed_by_siblings(caller, &study.description.study)?.is_empty() {
                true => Ok(study),
                false => Err(IdentityError::OtherSite.into()),
            }
        };
        match action {
            IdentityAction::Accept { studies } => studies.iter().try_for_each(|uid| own(uid).map(drop)),
            IdentityAction::Correct { study, .. } | IdentityAction::Keep { study } => own(study).map(drop),
            IdentityAction::Confirm { patient, .. } => {
                let local = self.input.parse(&self.input.qualify(caller, patient))?;
                self.require_managed(caller, &self.identities.issuers.of_typed(&local))
            }
            IdentityAction::Move { study, patient_id, issuer, .. } => {
                let study = own(study)?;
                let resends = holds::disputing(self.catalogue.view(), &study.description.study)?;
                let implied = resends.iter().map(|it| &it.issuer).chain([&study.patient.issuer]);
                for name in issuer.iter().chain(implied.filter(|_| issuer.is_none())) {
                    let scoped = self.identities.issuers.of_study(&study.site, name);
                    self.require_managed(caller, &Identifier::hospital(scoped, patient_id.trim())?)?;
                }
                Ok(())
            }
        }
    }
}

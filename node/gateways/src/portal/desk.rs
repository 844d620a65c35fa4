//! Converts the desk's calls and answers to and from those of the site's [`film::Desk`].

use std::sync::Arc;

use tessera_api::film::{IdentityCheck, IssuedLink, LinkKind, NewConsentCredential, NewFilm, PortalLink, PortalStatus};
use tessera_base::config::PortalConfig;
use tessera_base::warnings::Recurring;
use tessera_dicom::charset::display_name;
use tessera_site::features::film::{self, FilmError, IssueCredential, IssueFilm, Issued, Settings};
use tessera_site::{Caller, Site};

use super::{PortalError, Result, shown};

pub struct Desk {
    config: Option<PortalConfig>,
    site: Arc<Site>,
    pub service: film::Desk,
    overload: Recurring,
}

const fn kind_of(kind: LinkKind) -> film::LinkKind {
    match kind {
        LinkKind::Film => film::LinkKind::Film,
        LinkKind::Consent => film::LinkKind::Consent,
    }
}

impl Desk {
    pub fn new(config: Option<PortalConfig>, site: Arc<Site>) -> Self {
        let settings = config.as_ref().map(|it| Settings {
            film_days: it.film_days,
            consent_days: it.consent_days,
            expert_link_seconds: it.expert_link_seconds,
            expert_session_minutes: it.expert_session_minutes,
        });
        Self { config, service: site.film_desk(settings), site, overload: Recurring::default() }
    }

    pub fn status(&self) -> PortalStatus {
        let config = self.config.as_ref();
        PortalStatus {
            enabled: config.is_some(),
            public_url: config.and_then(|it| it.url().ok()).map(String::from),
            film_days: config.map_or(0, |it| it.film_days),
        }
    }

    pub(super) fn note_overload(&self, work: &str) {
        let warning = format!("the patient portal is turning away {work}, because all places for them are taken");
        self.overload.set(warning, self.site.base.ports.runtime.monotonic().0);
    }

    pub fn warning(&self) -> Option<String> {
        self.overload.get(self.site.base.ports.runtime.monotonic().0)
    }

    fn slip(&self, Issued { status, token, code, hospital, study }: Issued) -> Result<IssuedLink> {
        let portal = self.config.as_ref().ok_or(FilmError::Disabled)?.url().map_err(PortalError::internal)?;
        let (url, qr_svg) = shown::publish(&portal, if study.is_some() { 'f' } else { 'c' }, &token)?;
        let (link, study) = (shown::link(status), study.unwrap_or_default());
        let (patient_name, study_date) = (display_name(&study.patient_name), study.study_date);
        let (description, accession) = (study.study_description, study.accession);
        Ok(IssuedLink { link, url, code, qr_svg, hospital, patient_name, study_date, description, accession })
    }

    pub async fn issue_film(&self, caller: &Caller, new: NewFilm) -> Result<IssuedLink> {
        let NewFilm { study, days, sensitive_reason } = new;
        self.slip(self.service.issue_film(caller, IssueFilm { study, days, sensitive_reason }).await?)
    }

    pub async fn reissue(&self, caller: &Caller, id: &str) -> Result<IssuedLink> {
        self.slip(self.service.reissue(caller, id).await?)
    }

    pub async fn issue_credential(&self, caller: &Caller, new: NewConsentCredential) -> Result<IssuedLink> {
        let identity_check = match new.identity_check {
            IdentityCheck::IdCard => film::IdentityCheck::IdCard,
            IdentityCheck::InsuranceCard => film::IdentityCheck::InsuranceCard,
            IdentityCheck::Passport => film::IdentityCheck::Passport,
            IdentityCheck::Guardian => film::IdentityCheck::Guardian,
            IdentityCheck::Other => film::IdentityCheck::Other,
        };
        let request = IssueCredential { patient: new.patient, identity_check, note: new.note, days: new.days };
        self.slip(self.service.issue_credential(caller, request).await?)
    }

    pub fn films(&self, caller: &Caller, study: &str) -> Result<Vec<PortalLink>> {
        Ok(self.service.films(caller, study)?.into_iter().map(shown::link).collect())
    }

    pub async fn credentials(&self, caller: &Caller, typed: &str) -> Result<Vec<PortalLink>> {
        Ok(self.service.credentials(caller, typed).await?.into_iter().map(shown::link).collect())
    }

    pub async fn revoke(&self, caller: &Caller, id: &str, kind: Option<LinkKind>) -> Result<PortalLink> {
        Ok(shown::link(self.service.revoke(caller, id, kind.map(kind_of)).await?))
    }

    pub async fn unlock(&self, caller: &Caller, id: &str, kind: Option<LinkKind>) -> Result<PortalLink> {
        Ok(shown::link(self.service.unlock(caller, id, kind.map(kind_of)).await?))
    }
}

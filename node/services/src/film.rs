//! The cloud film desk of this node, and its links as users get them.

use std::fmt::Display;
use std::sync::Arc;

use qrcode::QrCode;
use qrcode::render::svg;
use tessera_api::film::{ExpertLink, ExpertState, IssuedLink, LinkKind, LinkState, PortalLink, PortalStatus};
use tessera_api::{Error, Result};
use tessera_base::config::PortalConfig;
use tessera_base::time::rfc3339;
use tessera_base::warnings::Recurring;
use tessera_dicom::charset::display_name;
use tessera_site::features::film::{self, ExpertStatus, FilmError, Issued, LinkStatus, Settings, Token};
use tessera_site::{Site, SiteError};

pub struct Desk {
    config: Option<PortalConfig>,
    site: Arc<Site>,
    pub service: film::Desk,
    overload: Recurring,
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

    pub fn note_overload(&self, work: &str) {
        let warning = format!("the patient portal is turning away {work}, because all places for them are taken");
        self.overload.set(warning, self.site.base.ports.runtime.monotonic().0);
    }

    pub fn warning(&self) -> Option<String> {
        self.overload.get(self.site.base.ports.runtime.monotonic().0)
    }

    pub(crate) fn slip(&self, Issued { status, token, code, hospital, study }: Issued) -> Result<IssuedLink> {
        let portal =
            self.config.as_ref().ok_or(SiteError::from(FilmError::Disabled))?.url().map_err(Error::internal)?;
        let (url, qr_svg) = publish(&portal, if study.is_some() { 'f' } else { 'c' }, &token)?;
        let (link, study) = (link(status), study.unwrap_or_default());
        let (patient_name, study_date) = (display_name(&study.patient_name), study.study_date);
        let (description, accession) = (study.study_description, study.accession);
        Ok(IssuedLink {
            link,
            url,
            code,
            qr_svg,
            hospital,
            patient_name,
            study_date,
            description,
            accession,
            has_printout: false,
        })
    }
}

/// A link's URL and its QR code as SVG. Browsers send a fragment neither to proxies nor as a referrer.
pub fn publish(portal: &impl Display, kind: char, token: &Token) -> Result<(String, String)> {
    let url = format!("{portal}#{kind}={}", token.reveal());
    let picture = QrCode::new(&url).map_err(|error| anyhow::anyhow!("{error}"))?.render::<svg::Color<'_>>().build();
    Ok((url, picture))
}

pub fn link(LinkStatus { link, state, experts }: LinkStatus) -> PortalLink {
    PortalLink {
        kind: if link.kind() == film::LinkKind::Film { LinkKind::Film } else { LinkKind::Consent },
        id: link.id,
        site: link.site.to_string(),
        study: link.subject.study().map(str::to_owned),
        state: match state {
            film::LinkState::Active => LinkState::Active,
            film::LinkState::Locked => LinkState::Locked,
            film::LinkState::Expired => LinkState::Expired,
            film::LinkState::Revoked => LinkState::Revoked,
            film::LinkState::Closed => LinkState::Closed,
        },
        issued: rfc3339(link.issued_ms),
        issued_by: link.issued_by,
        expires: rfc3339(link.expires_ms),
        wrong_codes: link.wrong_codes,
        note: link.note,
        expert_links: experts.into_iter().map(expert_link).collect(),
    }
}

pub fn expert_link(ExpertStatus { id, created_ms, expires_ms, state }: ExpertStatus) -> ExpertLink {
    let state = match state {
        film::ExpertState::Waiting => ExpertState::Waiting,
        film::ExpertState::Opened => ExpertState::Opened,
        film::ExpertState::Expired => ExpertState::Expired,
        film::ExpertState::Revoked => ExpertState::Revoked,
    };
    ExpertLink { id, created: rfc3339(created_ms), expires: rfc3339(expires_ms), state }
}

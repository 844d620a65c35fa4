//! The desk's operations: issue, list, revoke, unlock and reissue films and consent credentials.

use std::sync::Arc;

use tessera_api::film::{IdentityCheck, IssuedLink, LinkKind, NewConsentCredential, NewFilm, PortalLink, PortalStatus};
use tessera_base::config::PortalConfig;
use tessera_base::time::rfc3339;
use tessera_consensus::SiteId;
use tessera_dicom::charset::display_name;
use tessera_policy::{Identifier, Role};
use tessera_site::catalogue::StudyRecord;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::sensitivity::Class;
use tessera_site::{Caller, Site};

use super::record::{Link, Subject, Token, new_code};
use super::{DAY_MS, Links, PortalError, Result, accesses, experts};

const NOTE_CHARS_MAX: usize = 500;

pub struct Desk {
    config: Option<PortalConfig>,
    site: Arc<Site>,
    pub links: Arc<Links>,
    /// Held while a credential replaces the patient's earlier ones.
    replacing: tokio::sync::Mutex<()>,
}

struct Draft {
    site: SiteId,
    subject: Subject,
    days: u32,
    note: Option<String>,
    replaced: Vec<String>,
}

fn checked_days(wanted: Option<u32>, most: u32) -> Result<u32> {
    let invalid = || PortalError::invalid("days", format!("choose 1 to {most} days"));
    Some(wanted.unwrap_or(most)).filter(|days| (1..=most).contains(days)).ok_or_else(invalid)
}

fn checked_note(field: &'static str, text: Option<String>) -> Result<Option<String>> {
    match text.as_deref().map(str::trim).filter(|text| !text.is_empty()) {
        Some(text) if text.chars().count() > NOTE_CHARS_MAX || text.contains(char::is_control) => {
            Err(PortalError::invalid(field, format!("write one line of at most {NOTE_CHARS_MAX} characters")))
        }
        text => Ok(text.map(str::to_owned)),
    }
}

fn is_registrar(caller: &Caller) -> bool {
    !caller.is_confined || caller.role == Role::Registrar
}

impl Desk {
    pub fn new(config: Option<PortalConfig>, site: Arc<Site>) -> Self {
        if let Err(error) = accesses::note_first_start(&site) {
            tracing::warn!(%error, "failed to note since when accesses are indexed; will retry at the next start");
        }
        Self { config, links: Links::new(site.clone()), site, replacing: tokio::sync::Mutex::default() }
    }

    fn config(&self) -> Result<&PortalConfig> {
        self.config.as_ref().ok_or(PortalError::Disabled)
    }

    pub fn status(&self) -> PortalStatus {
        let config = self.config.as_ref();
        PortalStatus {
            enabled: config.is_some(),
            public_url: config.and_then(|it| it.url().ok()).map(String::from),
            film_days: config.map_or(0, |it| it.film_days),
        }
    }

    fn own_study(&self, caller: &Caller, uid: &str) -> Result<StudyRecord> {
        self.site.access.sensitivity.own_study(caller, uid).map_err(|error| match error.code() {
            "sensitivity.study_not_found" => PortalError::StudyNotFound,
            _ => error.into(),
        })
    }

    pub async fn issue_film(&self, caller: &Caller, new: NewFilm) -> Result<IssuedLink> {
        let days = checked_days(new.days, self.config()?.film_days)?;
        let note = checked_note("sensitive_reason", new.sensitive_reason)?;
        let study = self.own_study(caller, &new.study)?;
        let accepted = self.site.base.classifier.classify(&study)?.class;
        if accepted != Class::default() && note.is_none() {
            return Err(PortalError::Sensitive);
        }
        let site = self.site.base.config.site_or_default(&study.site).id.clone();
        let subject = Subject::Film { study: study.description.study, patient: study.patient, accepted };
        self.issue_for_study(caller, Draft { site, subject, days, note, replaced: Vec::new() }).await
    }

    /// Replaces a film with one that has a new URL and code, and as many days.
    pub async fn reissue(&self, caller: &Caller, id: &str) -> Result<IssuedLink> {
        let Link { id, site, subject, note, issued_ms, expires_ms, .. } = self.managed(caller, id, None)?;
        if subject.study().is_none() {
            return Err(PortalError::invalid("id", "a consent credential needs a new identity check; issue a new one"));
        }
        let days = (((expires_ms - issued_ms) / DAY_MS) as u32).min(self.config()?.film_days);
        self.issue_for_study(caller, Draft { site, subject, days, note, replaced: vec![id] }).await
    }

    async fn issue_for_study(&self, caller: &Caller, draft: Draft) -> Result<IssuedLink> {
        let is_sensitive = matches!(&draft.subject, Subject::Film { accepted, .. } if *accepted != Class::default());
        if is_sensitive && !is_registrar(caller) {
            return Err(PortalError::Forbidden);
        }
        let study = self.links.study(&draft.subject)?.ok_or(PortalError::StudyUnavailable)?.description;
        Ok(IssuedLink {
            patient_name: display_name(&study.patient_name),
            study_date: study.study_date,
            description: study.study_description,
            accession: study.accession,
            ..self.issue(caller, draft).await?
        })
    }

    /// Revokes the patient's earlier credentials, since a new one usually replaces a lost one.
    pub async fn issue_credential(&self, caller: &Caller, new: NewConsentCredential) -> Result<IssuedLink> {
        let days = checked_days(new.days, self.config()?.consent_days)?;
        let note = match (checked_note("note", new.note)?, new.identity_check) {
            (None, IdentityCheck::Guardian | IdentityCheck::Other) => {
                return Err(PortalError::invalid("note", "this check needs a note on who was identified, and how"));
            }
            (None, check) => check.name(),
            (Some(note), check) => format!("{}: {note}", check.name()),
        };
        let input = &self.site.identity.input;
        let patient = input.for_consent(caller, &input.qualify(caller, &new.patient)).await?;
        let _replacing = self.replacing.lock().await;
        let earlier = self.credentials_of(caller, &patient)?.into_iter().filter(|link| !link.is_revoked);
        let (site, replaced) = (caller.site.clone(), earlier.map(|link| link.id).collect());
        self.issue(caller, Draft { site, subject: Subject::Consent(patient), days, note: Some(note), replaced }).await
    }

    async fn issue(&self, caller: &Caller, draft: Draft) -> Result<IssuedLink> {
        let Draft { site, subject, days, note, replaced } = draft;
        let (id, issued_ms) = (hex::encode(rand::random::<[u8; 10]>()), self.links.now_ms());
        let (token, code, portal) = (Token::new(&id), new_code(), self.config()?.url().map_err(PortalError::internal)?);
        let (url, qr_svg) = token.publish(&portal, if subject.study().is_some() { 'f' } else { 'c' })?;
        let link = Link {
            id,
            site,
            subject,
            token: token.digest(),
            code: token.code_digest(&code),
            issued_ms,
            issued_by: caller.user.clone(),
            expires_ms: issued_ms + u64::from(days) * DAY_MS,
            note,
            wrong_codes: 0,
            is_revoked: false,
            experts: Vec::new(),
        };
        self.links.insert(&link, &replaced).await?;
        let replacing: String = replaced.iter().map(|id| format!(", replacing {id}")).collect();
        let note = link.note.as_ref().map(|note| format!("; {note}")).unwrap_or_default();
        self.record(caller, &link, format!("issued {} for {days} days{replacing}{note}", link.id)).await;
        let hospital = self.site.base.config.site_or_default(link.site.as_str()).legal_name.clone();
        let [patient_name, study_date, description, accession] = <[String; 4]>::default();
        let link = self.shown(&link)?;
        Ok(IssuedLink { link, url, code, qr_svg, hospital, patient_name, study_date, description, accession })
    }

    /// A study's films, newest first.
    pub fn films(&self, caller: &Caller, study: &str) -> Result<Vec<PortalLink>> {
        let films = self.links.of(self.own_study(caller, study)?.description.study.as_bytes())?;
        films.iter().rev().map(|film| self.shown(film)).collect()
    }

    /// A patient's consent credentials, newest first.
    pub async fn credentials(&self, caller: &Caller, typed: &str) -> Result<Vec<PortalLink>> {
        let typed = self.site.identity.input.qualify(caller, typed);
        let credentials = self.credentials_of(caller, &self.site.identity.input.parse(&typed)?)?;
        let (audit, detail) = (&self.site.users.audit, "consent credentials".to_owned());
        audit.record_access(caller, Action::Search, Concerning::Patient(typed), detail).await?;
        credentials.iter().map(|link| self.shown(link)).collect()
    }

    fn credentials_of(&self, caller: &Caller, patient: &Identifier) -> Result<Vec<Link>> {
        let mut links = Vec::new();
        for alias in self.site.identity.input.aliases(patient)? {
            links.extend(self.links.of(&Subject::Consent(alias).name())?);
        }
        links.retain(|link| caller.may_see(link.site.as_str()));
        links.sort_by_key(|link| std::cmp::Reverse(link.issued_ms));
        Ok(links)
    }

    /// A link of the caller's site, and of `kind` if one is given.
    fn managed(&self, caller: &Caller, id: &str, kind: Option<LinkKind>) -> Result<Link> {
        let link = self.links.get(id.trim()).map_err(PortalError::at_desk)?;
        let is_found = caller.may_see(link.site.as_str()) && kind.is_none_or(|kind| kind == link.kind());
        if is_found && (link.kind() == LinkKind::Film || is_registrar(caller)) {
            Ok(link)
        } else {
            Err(PortalError::UnknownId)
        }
    }

    /// Revokes a film, a credential or an expert link. For an expert link it returns the film.
    pub async fn revoke(&self, caller: &Caller, id: &str, kind: Option<LinkKind>) -> Result<PortalLink> {
        let (id, link) = (id.trim(), self.managed(caller, id.split('-').next().unwrap_or_default(), kind)?);
        let revoke = |link: &mut Link| {
            link.is_revoked |= link.id == id;
            if link.id == id { Ok(()) } else { experts::revoke(link, id) }
        };
        let link = self.links.update(&link.id, revoke).await.map_err(PortalError::at_desk)?;
        self.record(caller, &link, format!("revoked {id}")).await;
        self.shown(&link)
    }

    pub async fn unlock(&self, caller: &Caller, id: &str, kind: Option<LinkKind>) -> Result<PortalLink> {
        let link = self.links.clear_wrong_codes(&self.managed(caller, id, kind)?.id).await?;
        self.record(caller, &link, format!("unlocked {}", link.id)).await;
        self.shown(&link)
    }

    async fn record(&self, caller: &Caller, link: &Link, change: String) {
        let kind = if link.kind() == LinkKind::Film { "film" } else { "consent credential" };
        self.links.audit(caller, link, Action::PortalLinkChanged, format!("{kind}: {change}")).await;
    }

    fn shown(&self, link: &Link) -> Result<PortalLink> {
        Ok(PortalLink {
            id: link.id.clone(),
            kind: link.kind(),
            site: link.site.to_string(),
            study: link.subject.study().map(str::to_owned),
            state: self.links.state(link)?,
            issued: rfc3339(link.issued_ms),
            issued_by: link.issued_by.clone(),
            expires: rfc3339(link.expires_ms),
            wrong_codes: link.wrong_codes,
            note: link.note.clone(),
            expert_links: experts::shown(link, self.links.now_ms()),
        })
    }
}

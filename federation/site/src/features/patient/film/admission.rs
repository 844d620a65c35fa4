//! Opens a session with a link and its code, and checks a session at each use.

use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::record::{Link, LinkKind, Token, WRONG_CODES_MAX};
use super::sessions::Session;
use super::{FilmError, MINUTE_MS, Portal, revocations};
use crate::catalogue::{declared, retired};
use crate::features::audit::Action;
use crate::features::pacs::{self, Confirmation};
use crate::features::reports::withdrawn_findings::marked_count;
use crate::shares::Limit;
use crate::{Caller, Result, SiteError, message};

/// How the audit trail's name for an expert begins.
pub(super) const EXPERT_USER: &str = "expert:";

/// A session whose link was in force a moment ago.
#[derive(Clone)]
pub struct Visit {
    session: Session,
    /// Within one study of an archive, its subject is that study's film.
    pub link: Link,
}

/// What has become of the film that a page shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum FilmState {
    /// See [`Portal::edition`].
    Open { edition: usize },
    /// The link may work again later.
    Suspended,
    /// The hospital has corrected or restricted the study.
    Closed,
    /// The session or its link has expired or was revoked.
    Ended,
}

/// The longest that a session lasts, and the longest that it may idle, in minutes.
const fn session_minutes(kind: LinkKind) -> (u64, u64) {
    match kind {
        LinkKind::Film | LinkKind::Archive => (120, 30),
        LinkKind::Consent => (30, 10),
    }
}

pub(super) fn holder_of(link: &Link, expert: Option<&str>) -> Caller {
    let user = match (expert, link.kind()) {
        (Some(expert), _) => format!("{EXPERT_USER}{expert}"),
        (None, LinkKind::Film | LinkKind::Archive) => format!("film:{}", link.id),
        (None, LinkKind::Consent) => format!("consent:{}", link.id),
    };
    Caller { site: link.site.clone(), user, role: Role::Patient, title: None, is_confined: true }
}

impl Visit {
    pub fn caller(&self) -> Caller {
        holder_of(&self.link, self.session.expert.as_deref())
    }

    /// The identifier in the sharing mark: the expert link's ID, or else the film's.
    pub fn sharing_id(&self) -> &str {
        self.session.expert.as_deref().unwrap_or(&self.link.id)
    }

    pub(super) fn archived_study(&self) -> Option<&str> {
        self.session.study.as_deref()
    }

    pub fn is_expert(&self) -> bool {
        self.session.expert.is_some()
    }

    /// When the session ends at the latest.
    pub fn expires_ms(&self) -> u64 {
        self.session.expires_ms
    }

    pub fn require_study(&self, uid: &str) -> Result<()> {
        if self.link.subject.study() == Some(uid) { Ok(()) } else { Err(FilmError::NotFound.into()) }
    }

    pub fn require_expert(&self) -> Result<()> {
        if self.is_expert() { Ok(()) } else { Err(FilmError::Forbidden.into()) }
    }

    pub fn require_patient(&self) -> Result<()> {
        if self.is_expert() { Err(FilmError::Forbidden.into()) } else { Ok(()) }
    }
}

impl Portal {
    /// Returns the session's secret key too. `from` is the client's address, for the audit trail.
    ///
    /// The attempt is durably counted as wrong before the code is compared, so neither concurrent guesses, a crash nor a
    /// full disk give further attempts.
    pub async fn sign_in(&self, kind: LinkKind, token: &Token, code: &str, from: &str) -> Result<(Visit, String)> {
        let link = self.links.get(token.link())?;
        if !link.token.is(&token.digest()) || link.kind() != kind {
            return Err(FilmError::NotFound.into());
        }
        self.links.in_force(&link.id).inspect_err(|_| self.links.record_refusal(&link.id, None))?;
        if link.is_locked() {
            self.links.record_refusal(&link.id, None);
        }
        let count = |link: &mut Link| {
            if link.is_locked() {
                return Err(FilmError::Locked.into());
            }
            link.wrong_codes += 1;
            self.admit_costly(&link.id)
        };
        let (link, caller) = (self.links.update(&link.id, count).await?, holder_of(&link, None));
        if !self.links.is_code(&link, token, code)? {
            if link.is_locked() {
                let mut batch = Batch::new();
                revocations::set_locked(&self.links.store, &mut batch, &link.id, true)?;
                self.links.store.submit(batch)?;
            }
            let attempts_left = WRONG_CODES_MAX - link.wrong_codes;
            let detail = message!("wrong code from {from}{}", if link.is_locked() { "; now locked" } else { "" });
            self.links.record(&caller, &link, Action::SignInFailed, detail).await;
            let error = if link.is_locked() { FilmError::Locked } else { FilmError::WrongCode { attempts_left } };
            return Err(error.into());
        }
        let link = self.links.clear_wrong_codes(&link.id, Batch::new()).await?;
        self.confirm(&link, None).await?;
        let (longest, idle) = session_minutes(kind);
        let expires_ms = link.expires_ms.min(self.links.now_ms() + longest * MINUTE_MS);
        self.begin(Session { link: link.id, expert: None, study: None, expires_ms, idle_ms: idle * MINUTE_MS }, from)
            .await
    }

    /// Asks the PACS about a harvested study. One that is only declared is confirmed when it is retrieved.
    pub(super) async fn confirm(&self, link: &Link, expert: Option<&str>) -> Result<()> {
        let catalogue = &self.links.catalogue;
        if let Some(uid) = link.subject.study()
            && !declared::is_declared(catalogue.view(), uid)?
            && pacs::confirm(catalogue, &self.links.runtime, uid).await? != Confirmation::Current
        {
            self.links.record_refusal(&link.id, expert);
            return self.links.in_force(&link.id).and(Err(FilmError::Unconfirmed.into()));
        }
        Ok(())
    }

    pub(super) async fn begin(&self, session: Session, from: &str) -> Result<(Visit, String)> {
        let visit = self.check(session)?;
        let site = &visit.link.site;
        // Patients withdraw their consents in the archive.
        let is_exempt = visit.link.subject.study().is_none() && visit.session.expert.is_none();
        let fits = |own, total, max| {
            is_exempt || self.links.shares.require(Limit::PortalSessions, site, own, total, max).is_ok()
        };
        let key =
            self.sessions.begin(visit.session.clone(), site, fits, self.links.runtime.random(), self.links.now_ms())?;
        self.links.record(&visit.caller(), &visit.link, Action::SignIn, message!("from {from}")).await;
        Ok((visit, key))
    }

    pub fn resume(&self, kind: LinkKind, key: &str) -> Result<Visit> {
        let visit = self.check(self.sessions.resume(key, self.links.now_ms()).ok_or(FilmError::NoSession)?)?;
        if visit.link.kind() == kind { Ok(visit) } else { Err(FilmError::NoSession.into()) }
    }

    /// Confines an archive's visit to one of its studies, where it can do what a film's can.
    pub fn within(&self, visit: Visit, study: &str) -> Result<Visit> {
        visit.archive_patient()?;
        let link = self.links.narrowed(visit.link, study)?;
        Ok(Visit { session: Session { study: Some(study.to_owned()), ..visit.session }, link })
    }

    /// Asks the PACS when an archive's study is opened, as a film's sign-in does.
    pub async fn confirm_archived(&self, visit: &Visit) -> Result<()> {
        if visit.archived_study().is_some() && !visit.is_expert() {
            self.confirm(&visit.link, None).await?;
        }
        Ok(())
    }

    /// The link that is in force, as far as a session opens it. No expert opens a whole archive.
    fn opened_by(&self, session: &Session) -> Result<Link> {
        let link = self.links.in_force(&session.link)?;
        match &session.study {
            Some(study) => self.links.narrowed(link, study),
            None if session.expert.is_some() && link.kind() != LinkKind::Film => Err(FilmError::NotFound.into()),
            None => Ok(link),
        }
    }

    /// For an open page's polling, which neither prolongs the session nor is audited.
    pub fn watch(&self, key: &str) -> Result<FilmState> {
        let Some(session) = self.sessions.peek(key, self.links.now_ms()) else { return Ok(FilmState::Ended) };
        let link = match self.links.get(&session.link) {
            Ok(link) if self.is_admitted(&session, &link) => link,
            Ok(_) | Err(SiteError::Film(_)) => return Ok(FilmState::Ended),
            Err(error) => return Err(error),
        };
        match self.opened_by(&session) {
            Ok(film) => Ok(FilmState::Open { edition: self.edition(&film)? }),
            Err(SiteError::Film(FilmError::Suspended)) => Ok(FilmState::Suspended),
            Err(SiteError::Film(_)) if !link.has_ended(self.links.now_ms()) => Ok(FilmState::Closed),
            Err(SiteError::Film(_)) => Ok(FilmState::Ended),
            Err(error) => Err(error),
        }
    }

    /// Changes when a report or an image is taken out of a film's study, or a report is corrected.
    pub fn edition(&self, link: &Link) -> Result<usize> {
        link.subject.study().map_or(Ok(0), |study| self.edition_of(study))
    }

    pub(super) fn edition_of(&self, study: &str) -> Result<usize> {
        let view = self.links.catalogue.view();
        let outdated = retired::of_study(view, study)?.len() + crate::catalogue::replaced::of_study(view, study)?.len();
        Ok(outdated + marked_count(view, study)?)
    }

    fn is_admitted(&self, session: &Session, link: &Link) -> bool {
        let now_ms = self.links.now_ms();
        let is_invited = |id: &String| link.experts.iter().any(|it| it.id == *id && !it.has_ended(now_ms));
        now_ms < session.expires_ms && session.expert.as_ref().is_none_or(is_invited)
    }

    pub fn sign_out(&self, key: &str) {
        self.sessions.end(key);
    }

    /// Fails if the session no longer opens anything. Call it after every wait, and before each chunk of a download.
    pub fn recheck(&self, visit: &Visit) -> Result<()> {
        self.check(visit.session.clone()).map(drop)
    }

    fn check(&self, session: Session) -> Result<Visit> {
        let refused = || self.links.record_refusal(&session.link, session.expert.as_deref());
        let link = self.opened_by(&session).inspect_err(|_| refused()).map_err(FilmError::NoSession.if_not_found())?;
        match self.is_admitted(&session, &link) {
            true => Ok(Visit { session, link }),
            false => Err(FilmError::NoSession.into()).inspect_err(|_| refused()),
        }
    }
}

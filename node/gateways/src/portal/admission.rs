//! Opens a session with a link and its code, and checks a session at each use.

use std::net::IpAddr;

use tessera_api::film::LinkKind;
use tessera_policy::Role;
use tessera_site::Caller;
use tessera_site::features::audit::Action;

use super::record::{Link, Token, WRONG_CODES_MAX};
use super::sessions::Session;
use super::{MINUTE_MS, Portal, PortalError, Result};

/// How the audit trail's name for an expert begins.
pub const EXPERT_USER: &str = "expert:";

/// A session whose link was in force a moment ago.
#[derive(Clone)]
pub struct Visit {
    pub session: Session,
    pub link: Link,
}

/// The longest that a session lasts, and the longest that it may idle, in minutes.
const fn session_minutes(kind: LinkKind) -> (u64, u64) {
    match kind {
        LinkKind::Film => (120, 30),
        LinkKind::Consent => (30, 10),
    }
}

fn holder_of(link: &Link, expert: Option<&str>) -> Caller {
    let user = match (expert, link.kind()) {
        (Some(expert), _) => format!("{EXPERT_USER}{expert}"),
        (None, LinkKind::Film) => format!("film:{}", link.id),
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

    pub fn require_patient(&self) -> Result<()> {
        if self.session.expert.is_none() { Ok(()) } else { Err(PortalError::Forbidden) }
    }
}

impl Portal {
    /// Returns the session's cookie too. The attempt is durably counted as wrong before the code is compared, so neither
    /// concurrent guesses, a crash nor a full disk give further attempts.
    pub async fn sign_in(&self, kind: LinkKind, token: &Token, code: &str, from: IpAddr) -> Result<(Visit, String)> {
        let link = self.links.get(token.link())?;
        if !link.token.is(&token.digest()) || link.kind() != kind {
            return Err(PortalError::NotFound);
        }
        self.links.in_force(&link.id)?;
        let count = |link: &mut Link| {
            if link.is_locked() {
                return Err(PortalError::Locked);
            }
            link.wrong_codes += 1;
            self.workload.admit_costly(&link.id)
        };
        let (link, caller) = (self.links.update(&link.id, count).await?, holder_of(&link, None));
        if !link.code.is(&token.code_digest(code)) {
            let attempts_left = WRONG_CODES_MAX - link.wrong_codes;
            let detail = format!("wrong code from {from}{}", if link.is_locked() { "; now locked" } else { "" });
            self.links.audit(&caller, &link, Action::SignInFailed, detail).await;
            return Err(if link.is_locked() { PortalError::Locked } else { PortalError::WrongCode { attempts_left } });
        }
        let link = self.links.clear_wrong_codes(&link.id).await?;
        let (longest, idle) = session_minutes(kind);
        let expires_ms = link.expires_ms.min(self.links.now_ms() + longest * MINUTE_MS);
        self.begin(Session { link: link.id, expert: None, expires_ms, idle_ms: idle * MINUTE_MS }, from).await
    }

    pub async fn begin(&self, session: Session, from: IpAddr) -> Result<(Visit, String)> {
        let visit = self.check(session)?;
        let cookie = self.sessions.begin(visit.session.clone(), self.links.now_ms())?;
        self.links.audit(&visit.caller(), &visit.link, Action::SignIn, format!("from {from}")).await;
        Ok((visit, cookie))
    }

    pub fn resume(&self, kind: LinkKind, cookie: &str) -> Result<Visit> {
        let visit = self.check(self.sessions.resume(cookie, self.links.now_ms()).ok_or(PortalError::NoSession)?)?;
        if visit.link.kind() == kind { Ok(visit) } else { Err(PortalError::NoSession) }
    }

    /// Whether a session still opens anything.
    pub fn check(&self, session: Session) -> Result<Visit> {
        let link = self.links.in_force(&session.link).map_err(|error| match error {
            PortalError::NotFound => PortalError::NoSession,
            error => error,
        })?;
        let now_ms = self.links.now_ms();
        let is_invited = |id: &String| link.experts.iter().any(|it| it.id == *id && !it.has_ended(now_ms));
        match now_ms < session.expires_ms && session.expert.as_ref().is_none_or(is_invited) {
            true => Ok(Visit { session, link }),
            false => Err(PortalError::NoSession),
        }
    }
}

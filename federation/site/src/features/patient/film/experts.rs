//! Expert links: a patient creates one, and the first browser that opens it in time gets its only session.

use super::record::{Expert, Link, LinkKind, Token};
use super::sessions::Session;
use super::{FilmError, MINUTE_MS, Portal, Visit};
use crate::{Result, message};

/// Expert links that are kept with a film. Those that have ended make room.
const EXPERTS_MAX: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpertState {
    Waiting,
    Opened,
    Expired,
    Revoked,
}

#[derive(Clone, Debug)]
pub struct ExpertStatus {
    pub id: String,
    pub created_ms: u64,
    /// Until it is opened, the time to open it by; then the end of its session.
    pub expires_ms: u64,
    pub state: ExpertState,
}

/// Newest first.
pub(super) fn statuses(film: &Link, now_ms: u64) -> Vec<ExpertStatus> {
    let status = |expert: &Expert| {
        let state = match expert {
            _ if expert.is_revoked || film.is_revoked => ExpertState::Revoked,
            _ if expert.has_ended(now_ms) => ExpertState::Expired,
            Expert { is_opened: true, .. } => ExpertState::Opened,
            _ => ExpertState::Waiting,
        };
        ExpertStatus { id: expert.id.clone(), created_ms: expert.created_ms, expires_ms: expert.expires_ms, state }
    };
    film.experts.iter().rev().map(status).collect()
}

pub(super) fn revoke(film: &mut Link, id: &str) -> Result<()> {
    film.experts.iter_mut().find(|expert| expert.id == id).ok_or(FilmError::NotFound)?.is_revoked = true;
    Ok(())
}

impl Portal {
    pub async fn create_expert_link(&self, visit: &Visit) -> Result<(ExpertStatus, Token)> {
        self.invite_expert(visit, None).await
    }

    /// With a mobile number, the link opens only with the code that is sent there.
    pub async fn invite_expert(&self, visit: &Visit, phone: Option<&str>) -> Result<(ExpertStatus, Token)> {
        visit.require_patient()?;
        let (film, runtime) = (&visit.link.id, &self.links.runtime);
        self.admit_costly(film)?;
        let (id, token) = (format!("{film}-{}", hex::encode(runtime.random::<4>())), Token::new(film, &**runtime));
        self.set_terms(visit, &id, &token, phone).await?;
        let created_ms = self.links.now_ms();
        let expires_ms = visit.link.expires_ms.min(created_ms + u64::from(self.settings.expert_link_seconds) * 1_000);
        let (is_opened, is_revoked) = (false, false);
        let expert = Expert { id: id.clone(), token: token.digest(), created_ms, expires_ms, is_opened, is_revoked };
        let add = |film: &mut Link| {
            if film.experts.len() >= EXPERTS_MAX {
                let ended = film.experts.iter().position(|other| other.has_ended(created_ms));
                film.experts.remove(ended.ok_or(FilmError::TooMany)?);
            }
            film.experts.push(expert);
            Ok(())
        };
        let batch = self.links.audited(&visit.caller(), &visit.link, message!("film: issued {id}"))?;
        self.links.update_with(film, batch, add).await?;
        Ok((ExpertStatus { id, created_ms, expires_ms, state: ExpertState::Waiting }, token))
    }

    pub fn expert_links(&self, visit: &Visit) -> Result<Vec<ExpertStatus>> {
        visit.require_patient()?;
        let mut all = statuses(&visit.link, self.links.now_ms());
        if let Some(study) = visit.archived_study() {
            let invitations = self.links.invitations(&visit.link.id)?;
            all.retain(|link| invitations.iter().any(|it| it.expert == link.id && it.study.as_deref() == Some(study)));
        }
        Ok(all)
    }

    /// No rate limit delays a revocation, so a repeated one writes nothing.
    pub async fn revoke_expert_link(&self, visit: &Visit, id: &str) -> Result<()> {
        visit.require_patient()?;
        if visit.link.experts.iter().any(|expert| expert.id == id && expert.is_revoked) {
            return Ok(());
        }
        let batch = self.links.audited(&visit.caller(), &visit.link, message!("film: revoked {id}"))?;
        self.links.update_with(&visit.link.id, batch, |film| revoke(film, id)).await?;
        Ok(())
    }

    /// Uses the link up, and returns the session's key too. The browser that has that key may repeat the request.
    pub async fn open_expert_link(&self, token: &Token, key: &str, from: &str) -> Result<(Visit, String)> {
        self.open_invitation(token, "", key, from).await
    }

    /// The same with the code from the expert's telephone, if the patient required one.
    pub async fn open_invitation(&self, token: &Token, code: &str, key: &str, from: &str) -> Result<(Visit, String)> {
        let (film, digest) = (self.links.get(token.link())?, token.digest());
        let id = film.experts.into_iter().find(|expert| expert.token.is(&digest)).ok_or(FilmError::NotFound)?.id;
        if let Ok(visit) = self.resume(LinkKind::Film, key)
            && visit.sharing_id() == id
        {
            return Ok((visit, key.to_owned()));
        }
        let refused = |_: &_| self.links.record_refusal(token.link(), Some(&id));
        let (film, now_ms) = (self.links.in_force(&film.id).inspect_err(refused)?, self.links.now_ms());
        let invitation = self.links.invitations(&film.id)?.into_iter().find(|it| it.expert == id);
        let study = invitation.as_ref().and_then(|it| it.study.clone());
        let film = match &study {
            Some(study) => self.links.narrowed(film, study).inspect_err(refused)?,
            None => film,
        };
        // Before the link is used up, so that the expert can try again.
        if film.experts.iter().any(|it| it.id == id && !it.is_opened && !it.has_ended(now_ms)) {
            self.confirm(&film, Some(&id)).await?;
            if let Some(invitation) = &invitation {
                self.check_code(&film, invitation, (token, code), from).await?;
            }
        }
        let idle_ms = u64::from(self.settings.expert_session_minutes) * MINUTE_MS;
        let expires_ms = film.expires_ms.min(now_ms + idle_ms);
        let open = |film: &mut Link| {
            let waiting = film.experts.iter_mut().find(|it| it.id == id && !it.is_opened && !it.has_ended(now_ms));
            let expert = waiting.ok_or(FilmError::NotFound)?;
            (expert.is_opened, expert.expires_ms) = (true, expires_ms);
            Ok(())
        };
        self.links.update(&film.id, open).await.inspect_err(refused)?;
        self.begin(Session { link: film.id, expert: Some(id), study, expires_ms, idle_ms }, from).await
    }
}

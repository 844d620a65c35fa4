//! Expert links: a patient creates one, and the first browser that opens it in time gets its only session.

use std::net::IpAddr;

use serde::Serialize;
use tessera_api::film::{ExpertLink, ExpertState, LinkKind};
use tessera_base::time::rfc3339;
use tessera_site::features::audit::Action;

use super::admission::Visit;
use super::record::{Expert, Link, Token};
use super::sessions::Session;
use super::{MINUTE_MS, Portal, PortalError, Result};

/// Expert links that are kept with a film. Those that have ended make room.
const EXPERTS_MAX: usize = 10;

#[derive(Serialize)]
pub struct NewExpertLink {
    id: String,
    url: String,
    qr_svg: String,
    expires: String,
}

/// Newest first.
pub fn shown(film: &Link, now_ms: u64) -> Vec<ExpertLink> {
    let shown = |expert: &Expert| {
        let state = match expert {
            _ if expert.is_revoked || film.is_revoked => ExpertState::Revoked,
            _ if expert.has_ended(now_ms) => ExpertState::Expired,
            Expert { is_opened: true, .. } => ExpertState::Opened,
            _ => ExpertState::Waiting,
        };
        let [created, expires] = [expert.created_ms, expert.expires_ms].map(rfc3339);
        ExpertLink { id: expert.id.clone(), created, expires, state }
    };
    film.experts.iter().rev().map(shown).collect()
}

pub fn revoke(film: &mut Link, id: &str) -> Result<()> {
    film.experts.iter_mut().find(|expert| expert.id == id).ok_or(PortalError::NotFound)?.is_revoked = true;
    Ok(())
}

impl Portal {
    pub async fn create_expert_link(&self, visit: &Visit) -> Result<NewExpertLink> {
        visit.require_patient()?;
        let film = &visit.link.id;
        self.workload.admit_costly(film)?;
        let (id, token) = (format!("{film}-{}", hex::encode(rand::random::<[u8; 4]>())), Token::new(film));
        let ((url, qr_svg), created_ms) = (token.publish(&self.url, 'e')?, self.links.now_ms());
        let expires_ms = visit.link.expires_ms.min(created_ms + u64::from(self.config.expert_link_seconds) * 1_000);
        let (is_opened, is_revoked) = (false, false);
        let expert = Expert { id: id.clone(), token: token.digest(), created_ms, expires_ms, is_opened, is_revoked };
        let add = |film: &mut Link| {
            if film.experts.len() >= EXPERTS_MAX {
                let ended = film.experts.iter().position(|other| other.has_ended(created_ms));
                film.experts.remove(ended.ok_or(PortalError::TooMany)?);
            }
            film.experts.push(expert);
            Ok(())
        };
        self.links.update(film, add).await?;
        self.links.audit(&visit.caller(), &visit.link, Action::PortalLinkChanged, format!("film: issued {id}")).await;
        Ok(NewExpertLink { id, url, qr_svg, expires: rfc3339(expires_ms) })
    }

    pub fn expert_links(&self, visit: &Visit) -> Result<Vec<ExpertLink>> {
        visit.require_patient().map(|()| shown(&visit.link, self.links.now_ms()))
    }

    /// No rate limit delays a revocation, so a repeated one writes nothing.
    pub async fn revoke_expert_link(&self, visit: &Visit, id: &str) -> Result<()> {
        visit.require_patient()?;
        if visit.link.experts.iter().any(|expert| expert.id == id && expert.is_revoked) {
            return Ok(());
        }
        self.links.update(&visit.link.id, |film| revoke(film, id)).await?;
        self.links.audit(&visit.caller(), &visit.link, Action::PortalLinkChanged, format!("film: revoked {id}")).await;
        Ok(())
    }

    /// Uses the link up, and returns the session's cookie too. The browser that has that cookie may repeat the request.
    pub async fn open_expert_link(&self, token: &Token, cookie: &str, from: IpAddr) -> Result<(Visit, String)> {
        let (film, digest) = (self.links.get(token.link())?, token.digest());
        let id = film.experts.into_iter().find(|expert| expert.token.is(&digest)).ok_or(PortalError::NotFound)?.id;
        if let Ok(visit) = self.resume(LinkKind::Film, cookie)
            && visit.session.expert.as_ref() == Some(&id)
        {
            return Ok((visit, cookie.to_owned()));
        }
        let (film, now_ms) = (self.links.in_force(&film.id)?, self.links.now_ms());
        let idle_ms = u64::from(self.config.expert_session_minutes) * MINUTE_MS;
        let expires_ms = film.expires_ms.min(now_ms + idle_ms);
        let open = |film: &mut Link| {
            let waiting = film.experts.iter_mut().find(|it| it.id == id && !it.is_opened && !it.has_ended(now_ms));
            let expert = waiting.ok_or(PortalError::NotFound)?;
            (expert.is_opened, expert.expires_ms) = (true, expires_ms);
            Ok(())
        };
        self.links.update(&film.id, open).await?;
        self.begin(Session { link: film.id, expert: Some(id), expires_ms, idle_ms }, from).await
    }
}

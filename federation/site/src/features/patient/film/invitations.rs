//! An expert link's further terms: the one study of an archive that it opens, and the code sent to a telephone.

use serde::{Deserialize, Serialize};

use super::record::{Digest, Token, WRONG_CODES_MAX, digits, new_code};
use super::texts::{Text, checked_phone};
use super::{FilmError, Link, Links, Portal, Visit};
use crate::features::audit::Action;
use crate::store::tables;
use crate::{DAY_MS, Result, lock, message};

tables! {
    /// Cloud film or archive credential: the studies and codes of its recent expert links.
    INVITATIONS: Table<str, Vec<Invitation>> {
        number: Prefix::Invitations, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Link, restore: Backup, correction: Checked, deletion: With(|link: &Link| [&*link.id]),
    }
}

/// Longer than an expert link and its session can last.
const KEPT_MS: u64 = 2 * DAY_MS;
/// Of one film or archive within [`KEPT_MS`]. It bounds the text messages that a patient can cause.
const INVITATIONS_MAX: usize = 20;

/// Stored as postcard, before its expert link is.
#[derive(Serialize, Deserialize)]
pub(super) struct Invitation {
    pub expert: String,
    created_ms: u64,
    pub study: Option<String>,
    code: Option<Digest>,
    wrong_codes: u8,
}

impl Links {
    pub(super) fn invitations(&self, link: &str) -> Result<Vec<Invitation>> {
        Ok(INVITATIONS.get(&self.store, link)?.unwrap_or_default())
    }

    async fn update_invitations<T>(
        &self,
        link: &str,
        change: impl FnOnce(&mut Vec<Invitation>) -> Result<T>,
    ) -> Result<T> {
        let (result, ticket) = {
            let _changing = lock(&self.changing);
            let mut all = self.invitations(link)?;
            (change(&mut all)?, INVITATIONS.write(&self.store, link, &all)?)
        };
        self.store.durable(ticket).await?;
        Ok(result)
    }
}

impl Portal {
    pub fn sends_texts(&self) -> bool {
        self.links.texts.get().is_some()
    }

    /// Stores a new expert link's terms, if it has any, and sends its code. The telephone number is not kept.
    pub(super) async fn set_terms(&self, visit: &Visit, id: &str, token: &Token, phone: Option<&str>) -> Result<()> {
        let (phone, study) = (checked_phone(&self.links, phone)?, visit.archived_study().map(str::to_owned));
        if phone.is_none() && study.is_none() {
            return Ok(());
        }
        let (secret, created_ms) = (digits(&new_code(&*self.links.runtime)), self.links.clock.now().0);
        let (code, surely_ms) = (phone.is_some().then(|| token.code_digest(&secret)), self.links.clock.lower_bound().0);
        let add = |all: &mut Vec<Invitation>| {
            all.retain(|it| surely_ms < it.created_ms + KEPT_MS);
            if all.len() >= INVITATIONS_MAX {
                return Err(FilmError::TooMany.into());
            }
            all.push(Invitation { expert: id.to_owned(), created_ms, study, code, wrong_codes: 0 });
            Ok(())
        };
        self.links.update_invitations(&visit.link.id, add).await?;
        match phone {
            Some(phone) => self.links.send_text(&visit.link.id, &phone, Text::ExpertCode(secret)).await,
            None => Ok(()),
        }
    }

    /// As at a sign-in, the attempt is durably counted before the code is compared.
    pub(super) async fn check_code(
        &self,
        film: &Link,
        invitation: &Invitation,
        (token, typed): (&Token, &str),
        from: &str,
    ) -> Result<()> {
        let Some(code) = invitation.code else { return Ok(()) };
        if typed.is_empty() {
            return Err(FilmError::CodeRequired.into());
        }
        let count = |all: &mut Vec<Invitation>| -> Result<u8> {
            let open = all.iter_mut().find(|it| it.expert == invitation.expert && it.wrong_codes < WRONG_CODES_MAX);
            let open = open.ok_or(FilmError::NotFound)?;
            open.wrong_codes += 1;
            Ok(WRONG_CODES_MAX - open.wrong_codes)
        };
        let attempts_left = self.links.update_invitations(&film.id, count).await?;
        if code.is(&token.code_digest(typed)) {
            return Ok(());
        }
        let caller = super::admission::holder_of(film, Some(&invitation.expert));
        self.links.record(&caller, film, Action::SignInFailed, message!("wrong code from {from}")).await;
        if attempts_left > 0 {
            return Err(FilmError::WrongCode { attempts_left }.into());
        }
        self.links.update(&film.id, |link| super::experts::revoke(link, &invitation.expert)).await?;
        Err(FilmError::NotFound.into())
    }
}

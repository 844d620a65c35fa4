//! A desk that issues, unlocks and revokes cloud films, and the patients and experts who open them.
//!
//! A film that the site has reported as revoked, or whose time has passed, must open nothing. A locked one must open no
//! new session.

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_policy::Role;
use tessera_site::features::film::{
    Desk, FilmError, IssueFilm, Issued, LinkKind, Portal, Settings, Token, Visit, WRONG_CODES_MAX,
};
use tessera_site::{Caller, Result, SiteError};

use super::Services;
use super::workload::studies_after;
use crate::journal::Promise;
use crate::runtime::NodeRuntime;

/// Desks work in the seeds that this divides, which keeps the others fast.
const SEED_DIVISOR: u64 = 4;
pub(super) const SETTINGS: Settings = Settings {
    film_days: 1,
    consent_days: 1,
    expert_link_seconds: 5,
    expert_session_minutes: 1,
    guardian_until_age: 18,
};
const PAUSE_MS: std::ops::Range<u64> = 200..1_500;
/// The newest films of a hospital, which people still try.
const FILMS_MAX: usize = 3;
pub(super) const ADDRESS: &str = "192.0.2.1";

/// A film as its holders know it. A restore may lose it, but not its revocation.
#[derive(Clone)]
pub(super) struct Film {
    id: String,
    token: Token,
    code: String,
    expires_ms: u64,
    pub is_revoked: bool,
    /// The consecutive wrong codes that the site has certainly counted.
    wrong_codes: u8,
    /// The key of the patient's newest session.
    session: String,
    /// The newest expert link, and whether it was opened.
    expert: Option<(Token, bool)>,
}

impl Film {
    fn new(Issued { status, token, code, .. }: Issued) -> Self {
        let (id, expires_ms) = (status.link.id, status.link.expires_ms);
        Self { id, token, code, expires_ms, is_revoked: false, wrong_codes: 0, session: String::new(), expert: None }
    }

    const fn is_locked(&self) -> bool {
        self.wrong_codes >= WRONG_CODES_MAX
    }
}

impl Services {
    /// Runs until the hospital's workload is done.
    pub(super) async fn run_films(&self, mut rng: ChaCha8Rng) {
        if !self.world.plan.seed.is_multiple_of(SEED_DIVISOR) {
            return;
        }
        let desk = self.site.film_desk(Some(SETTINGS));
        let portal = self.site.portal(&desk, Arc::new(|_| true)).expect("the desk has settings");
        desk.start(&self.site.supervisor);
        while self.is_at_work() {
            NodeRuntime::sleep(Duration::from_millis(rng.random_range(PAUSE_MS)) * self.slowness()).await;
            self.film_errand(&desk, &portal, &mut rng).await.unwrap_or_else(|error| self.judge(&error));
        }
    }

    async fn film_errand(&self, desk: &Desk, portal: &Portal, rng: &mut ChaCha8Rng) -> Result<()> {
        let clerk = Caller { user: "registrar-1".into(), role: Role::Registrar, ..self.radiologist() };
        let films = self.witness.with_films(self.host, |films| films.clone());
        let film = films.get(rng.random_range(0..films.len().max(1)));
        let Some(film) = film.filter(|_| rng.random_ratio(7, 8)) else {
            let Some((number, _)) = studies_after(self.steps_done()?).last() else { return Ok(()) };
            let study = self.study(number).study_uid().to_string();
            let issued = desk.issue_film(&clerk, IssueFilm { study, days: None, sensitive_reason: None }).await?;
            self.hand_out(issued);
            return Ok(());
        };
        match rng.random_range(0..12) {
            0 => {
                desk.revoke(&clerk, &film.id, None).await?;
                self.change(film, |it| it.is_revoked = true);
            }
            1 => {
                let issued = desk.reissue(&clerk, &film.id).await?;
                self.change(film, |it| it.is_revoked = true);
                self.hand_out(issued);
            }
            2 => {
                self.change(film, |it| it.wrong_codes = 0);
                desk.unlock(&clerk, &film.id, None).await?;
            }
            3 | 4 => self.guess_codes(portal, film, rng.random_range(3..=WRONG_CODES_MAX + 2)).await?,
            5..8 => self.use_session(portal, film).await?,
            _ => self.open_film(portal, film).await?,
        }
        Ok(())
    }

    fn hand_out(&self, issued: Issued) {
        self.note("film issued");
        self.witness.with_films(self.host, |films| {
            films.insert(0, Film::new(issued));
            films.truncate(FILMS_MAX);
        });
    }

    fn change(&self, film: &Film, change: impl FnOnce(&mut Film)) {
        self.witness.with_films(self.host, |films| films.iter_mut().find(|it| it.id == film.id).map(change));
    }

    /// Makes an attempt to open a film, and checks its outcome. `Ok(None)` is a refusal.
    async fn attempt<T>(&self, film: &Film, attempt: impl Future<Output = Result<T>>) -> Result<Option<T>> {
        // The clock can jump meanwhile, so both readings count.
        let is_expired = || self.site.base.clock.wall().0 >= film.expires_ms;
        let (was_expired, outcome) = (is_expired(), attempt.await);
        let ended = match () {
            () if film.is_revoked => Some("revoked film refused"),
            () if was_expired && is_expired() => Some("expired film refused"),
            () => None,
        };
        match (outcome, ended) {
            (Ok(opened), None) => return Ok(Some(opened)),
            (Ok(_), Some(_)) => self.breach(Promise::RevocationBites, format!("opens the ended film {}", film.id)),
            (Err(SiteError::Film(_)), _) => ended.into_iter().for_each(|event| self.note(event)),
            (Err(error), _) => return Err(error),
        }
        Ok(None)
    }

    async fn open_film(&self, portal: &Portal, film: &Film) -> Result<()> {
        if !film.is_locked() {
            // The right code may clear the count even if no answer arrives.
            self.change(film, |it| it.wrong_codes = 0);
        }
        match self.attempt(film, portal.sign_in(LinkKind::Film, &film.token, &film.code, ADDRESS)).await? {
            Some(_) if film.is_locked() => {
                self.breach(Promise::HolderDecides, format!("opens the locked film {}", film.id));
            }
            Some((_, session)) => {
                self.note("film opened");
                self.change(film, |it| it.session = session);
            }
            None if film.is_locked() && !film.is_revoked => self.note("locked film refused"),
            None => {}
        }
        Ok(())
    }

    /// Tries wrong codes, and then the right one.
    async fn guess_codes(&self, portal: &Portal, film: &Film, guesses: u8) -> Result<()> {
        let mut film = film.clone();
        for _ in 0..guesses {
            match portal.sign_in(LinkKind::Film, &film.token, "0000", ADDRESS).await {
                Ok(_) => self.breach(Promise::HolderDecides, format!("opens film {} with a wrong code", film.id)),
                Err(SiteError::Film(FilmError::WrongCode { .. })) => film.wrong_codes += 1,
                Err(SiteError::Film(FilmError::Locked)) => film.wrong_codes = WRONG_CODES_MAX,
                Err(SiteError::Film(_)) => break,
                Err(error) => return Err(error),
            }
            self.change(&film, |it| it.wrong_codes = film.wrong_codes);
        }
        self.open_film(portal, &film).await
    }

    /// An expert opens the newest link, which works once. The patient returns to the session, and makes another.
    async fn use_session(&self, portal: &Portal, film: &Film) -> Result<()> {
        if let Some((token, was_opened)) = &film.expert
            && self.attempt(film, portal.open_expert_link(token, "", ADDRESS)).await?.is_some()
        {
            self.note("expert link opened");
            self.change(film, |it| it.expert = Some((token.clone(), true)));
            if *was_opened {
                self.breach(Promise::HolderDecides, format!("opens an expert link of film {} twice", film.id));
            }
            return Ok(());
        }
        let resumed: Option<Visit> = self.attempt(film, async { portal.resume(LinkKind::Film, &film.session) }).await?;
        if let Some(visit) = resumed {
            let (_, token) = portal.create_expert_link(&visit).await?;
            self.change(film, |it| it.expert = Some((token, false)));
        }
        Ok(())
    }
}

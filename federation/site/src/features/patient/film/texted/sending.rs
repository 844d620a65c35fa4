//! Queues a text for each newly reported study of a subscriber, sends it, and lists what is left to the desk.
//!
//! Each attempt checks everything again and gives the film a new token, so a link's secret is never stored.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::subscriptions::Subscription;
use super::{DeskReason, SUBSCRIPTIONS, TEXTED_FILMS, TextedFilms};
use crate::catalogue::feed::{Change, Follower};
use crate::catalogue::{self, StudyRecord};
use crate::delivery::{Blocks, Deliveries, InTable, Outcome, Place, Policy, Queue};
use crate::features::audit::Concerning;
use crate::features::film::record::Digest;
use crate::features::film::{Link, LinkState, MINUTE_MS, Subject, Token, revocations};
use crate::features::sensitivity::Class;
use crate::retry::{Round, retry_on_error};
use crate::store::moving::{Unfinished, moves};
use crate::store::{Ordered, OwnStudy, tables};
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, message};

/// A critical finding, a sensitive mark or a correction often follows its report by a moment.
const WAIT_MS: u64 = 10 * MINUTE_MS;
/// A gateway may deliver what it reports as failed, so there are few attempts.
const GIVE_UP_MS: u64 = 360 * MINUTE_MS;
/// How long the harvest has to retrieve a listed report before the desk sees its study.
const RETRIEVAL_WAIT_MS: u64 = 60 * MINUTE_MS;
const SUSPENDED_PAUSE: Duration = Duration::from_secs(60);
/// How long the desk's list shows a study.
const LISTED_MS: u64 = 30 * DAY_MS;
const LISTED_MAX: usize = 500;
const POLICY: Policy = Policy {
    name: "film-texts",
    action: "send a film by text message",
    backoff_ms: (5 * MINUTE_MS, 120 * MINUTE_MS),
    concurrency: 1,
    lifetime_ms: None,
    awaits_copy: false,
};

static LEFT: Ordered<Dispatch> = Ordered {
    name: "left",
    terms: |dispatch| match dispatch.stage {
        Stage::Left(_) => vec![dispatch.site.as_str().as_bytes().to_vec()],
        Stage::Waiting | Stage::Done => Vec::new(),
    },
    position: |dispatch| !dispatch.reported_ms,
};

tables! {
    /// Study UID of a subscriber: whether its film was sent by text message, or why it was left to the desk.
    FILM_DISPATCHES: Table<str, Dispatch> {
        number: 903, scope: Node, key: By(text), format: Frozen, indexes: [LEFT],
        owner: Study, restore: Backup, correction: Impersonal, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
    /// Study UID: a text message with its film's link that is yet to be sent. It has neither the link nor the number.
    PENDING_FILM_TEXTS: Table<String, PendingText> {
        number: 904, scope: Node, key: By(|study| text(study)), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("it is sent, or left to the desk"),
    }
}

moves! {
    find [PENDING_FILM_TEXTS] |packer, _: &Unfinished| {
        packer.scan(&PENDING_FILM_TEXTS, |pending| (&pending.site, pending.study.clone()))?;
    }
}

/// The order of the variants is frozen.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Stage {
    Waiting,
    /// The text was sent, or the desk revoked the film first.
    Done,
    Left(DeskReason),
}

/// The only reason that ends by itself: the study is considered afresh once its report is here.
const IN_PACS: Stage = Stage::Left(DeskReason::ReportInPacs);

/// It is stored as postcard.
#[derive(Serialize, Deserialize)]
struct Dispatch {
    study: String,
    site: SiteId,
    subscription: String,
    reported_ms: u64,
    /// From the first attempt on.
    film: Option<String>,
    stage: Stage,
}

/// It is stored as postcard.
#[derive(Serialize, Deserialize)]
pub(crate) struct PendingText {
    study: String,
    site: SiteId,
    reported_ms: u64,
}

/// A subscriber's study that has no film.
pub struct LeftFilm {
    pub study: StudyRecord,
    pub reason: DeskReason,
    pub reported_ms: u64,
}

enum Verdict {
    Send {
        film: Subject,
        phone: String,
    },
    Leave(DeskReason),
    /// Nobody waits for the film, or there is no report to announce.
    Cancel,
}

impl PendingText {
    fn place(&self) -> Place {
        // The status warns of a long wait, which the intended one is not.
        let since = Some(UnixMillis(self.reported_ms + WAIT_MS));
        Place { rank: (0, self.reported_ms), since, ..Place::default() }
    }
}

pub(crate) fn new_queue(deliveries: &Arc<Deliveries>) -> Arc<Queue<PendingText>> {
    let records = InTable(&PENDING_FILM_TEXTS, |pending: &PendingText| pending.study.clone());
    Queue::new(deliveries, POLICY, records, PendingText::place)
}

/// The site itself, as the audit trail and the desk name a film's issuer.
fn issuer(site: &SiteId) -> Caller {
    Caller { user: format!("site:{site}"), ..Caller::anonymous(site.clone()) }
}

impl TextedFilms {
    pub(super) async fn run_follower(self: Arc<Self>) -> Result<()> {
        let links = &self.links;
        retry_on_error(self.scan().await, "a check")?;
        links
            .catalogue
            .feed
            .follow(Follower::TextedFilms, &*links.runtime, |change| self.clone().on_change(change))
            .await
    }

    pub(super) async fn run_sender(self: Arc<Self>) -> Result<()> {
        self.queue.run(|pending| self.clone().attempt(pending)).await
    }

    /// Finds the reports that arrived while the portal was off, and the links whose reminder a restart has lost.
    async fn scan(self: &Arc<Self>) -> Result<()> {
        if !self.is_enabled_anywhere()? {
            return Ok(());
        }
        SUBSCRIPTIONS.sweep(&self.links.store, &self.links.runtime, self, Self::scan_page).await
    }

    /// It may block.
    fn scan_page(&self, page: &[Subscription]) -> Result<()> {
        for subscription in page {
            if retry_on_error(self.consider_patient(&subscription.patient), "a check")? == Round::Retry {
                self.retry_later(Change::Patient(subscription.patient.clone()));
            }
        }
        Ok(())
    }

    /// The follower tries the change with backoff, so that it holds up no other.
    fn retry_later(&self, change: Change) {
        self.links.catalogue.feed.remind(Follower::TextedFilms, [change]);
    }

    async fn on_change(self: Arc<Self>, change: Change) -> Result<()> {
        if !self.is_enabled_anywhere()? {
            return Ok(());
        }
        let runtime = self.links.runtime.clone();
        match change {
            Change::Study(uid) => runtime.offload(move || self.consider(&uid)).await,
            Change::Patient(patient) => runtime.offload(move || self.consider_patient(&patient)).await,
            Change::Assessed(_) | Change::Prompt(_) | Change::Tied(_) | Change::Left(_) => Ok(()),
        }
    }

    /// Considers a subscriber's studies, because a row may link one only after its report. It may block.
    fn consider_patient(&self, patient: &Identifier) -> Result<()> {
        let identities = &self.links.validity.identities;
        let identifiers = identities.joined_by_rows(patient.clone())?;
        if !self.has_subscription(&identifiers)? {
            return Ok(());
        }
        for identifier in &identifiers {
            for study in identities.studies_of(identifier)? {
                let uid = study.description.study;
                if retry_on_error(self.consider(&uid), "a check")? == Round::Retry {
                    self.retry_later(Change::Study(uid));
                }
            }
        }
        Ok(())
    }

    pub(super) fn own_study(&self, uid: &str) -> Result<Option<StudyRecord>> {
        Ok(catalogue::study(self.links.catalogue.view(), uid)?.filter(|study| study.fetched_from.is_none()))
    }

    /// Queues a text if a subscriber's study has its first final report. It may block.
    fn consider(&self, uid: &str) -> Result<()> {
        let Some(study) = self.own_study(uid)? else { return Ok(()) };
        let site = &self.links.config.site_or_default(&study.site).id;
        let Some(since_ms) = self.enabled_since(site)? else { return Ok(()) };
        let first_day = self.day_at(since_ms)?;
        if Day::parse(&study.description.study_date).is_some_and(|examined| examined < first_day) {
            return Ok(());
        }
        let Some(subscription) = self.subscriber(&study)? else { return Ok(()) };
        let earlier = FILM_DISPATCHES.get(&self.links.store, uid)?.filter(|earlier| earlier.stage != IN_PACS);
        let is_handled =
            |earlier: &Dispatch| earlier.subscription == subscription.id || earlier.stage == Stage::Waiting;
        if earlier.as_ref().is_some_and(is_handled) {
            return Ok(());
        }
        if !self.is_reported_since(uid, since_ms.max(subscription.confirmed_ms))? {
            return self.track_pacs(&study, &subscription);
        }
        let now_ms = self.links.clock.now().0;
        let Some(earlier) = earlier else { return self.enqueue(uid, site, &subscription.id, now_ms) };
        // The study has gone from one subscriber to another.
        let stage = Stage::Left(DeskReason::Corrected);
        self.save(&Dispatch { subscription: subscription.id, reported_ms: now_ms, stage, ..earlier })
    }

    /// Leaves a study to the desk for as long as its report may be only in the PACS. It may block.
    fn track_pacs(&self, study: &StudyRecord, subscription: &Subscription) -> Result<()> {
        let uid = study.description.study.as_str();
        let stage = FILM_DISPATCHES.get(&self.links.store, uid)?.map(|dispatch| dispatch.stage);
        match (stage, self.awaits_pacs(study, subscription)?) {
            (None, true) => self.save(&Dispatch {
                study: uid.to_owned(),
                site: subscription.site.clone(),
                subscription: subscription.id.clone(),
                reported_ms: self.links.clock.now().0,
                film: None,
                stage: IN_PACS,
            }),
            (Some(IN_PACS), false) => FILM_DISPATCHES.remove(&self.links.store, uid).map(drop),
            _ => Ok(()),
        }
    }

    pub(crate) fn enqueue(&self, study: &str, site: &SiteId, subscription: &str, reported_ms: u64) -> Result<()> {
        let dispatch = Dispatch {
            study: study.to_owned(),
            site: site.clone(),
            subscription: subscription.to_owned(),
            reported_ms,
            film: None,
            stage: Stage::Waiting,
        };
        let mut batch = Batch::new();
        FILM_DISPATCHES.put(&self.links.store, &mut batch, study, &dispatch);
        self.queue.put(&mut batch, PendingText { study: dispatch.study, site: dispatch.site, reported_ms });
        self.links.store.submit(batch)?;
        self.queue.wake();
        Ok(())
    }

    fn save(&self, dispatch: &Dispatch) -> Result<()> {
        FILM_DISPATCHES.write(&self.links.store, &dispatch.study, dispatch).map(drop)
    }

    /// It may block.
    fn verdict(&self, uid: &str, queued_for: &str) -> Result<Verdict> {
        let Some(study) = self.own_study(uid)? else { return Ok(Verdict::Cancel) };
        let Some(subscription) = self.subscriber(&study)? else { return Ok(Verdict::Cancel) };
        if !self.is_enabled(&subscription.site)? || !self.is_reported_since(uid, 0)? {
            return Ok(Verdict::Cancel);
        }
        if subscription.id != queued_for {
            return Ok(Verdict::Leave(DeskReason::Corrected));
        }
        if let Some(reason) = self.obstacle(&study, &subscription)? {
            return Ok(Verdict::Leave(reason));
        }
        let Subscription { phone, .. } = subscription;
        let film = Subject::Film { study: uid.to_owned(), patient: study.patient, accepted: Class::default() };
        Ok(if self.links.study(&film)?.is_some() { Verdict::Send { film, phone } } else { Verdict::Cancel })
    }

    pub(crate) async fn attempt(self: Arc<Self>, pending: Arc<PendingText>) -> Result<Outcome> {
        let links = &self.links;
        let found = FILM_DISPATCHES.get(&links.store, &pending.study)?;
        let Some(dispatch) = found.filter(|dispatch| dispatch.stage == Stage::Waiting) else {
            return Ok(Outcome::Done);
        };
        // A time in the future, from a clock that was ahead, holds nothing up.
        let waited_ms = links.clock.now().0.abs_diff(dispatch.reported_ms);
        if waited_ms < WAIT_MS {
            return Ok(Outcome::postponed(Blocks::Key, Duration::from_millis(WAIT_MS - waited_ms)));
        }
        if links.is_suspended(&dispatch.site)? {
            return Ok(Outcome::postponed(Blocks::Key, SUSPENDED_PAUSE));
        }
        let this = self.clone();
        let subscription = dispatch.subscription.clone();
        let verdict = links.runtime.offload(move || this.verdict(&pending.study, &subscription)).await?;
        match verdict {
            Verdict::Send { film, phone } => self.send(dispatch, film, &phone, waited_ms).await,
            Verdict::Leave(reason) => self.leave(dispatch, reason).await,
            Verdict::Cancel => {
                self.revoke_unsent(&dispatch).await?;
                FILM_DISPATCHES.remove(&links.store, &dispatch.study)?;
                Ok(Outcome::Done)
            }
        }
    }

    async fn send(&self, mut dispatch: Dispatch, film: Subject, phone: &str, waited_ms: u64) -> Result<Outcome> {
        let Some(gateway) = self.gateway.get() else {
            return self.fail(dispatch, waited_ms, message!("there is no SMS gateway with a template for films")).await;
        };
        let id = match dispatch.film.clone() {
            Some(id) => id,
            None => self.issue(&mut dispatch, film)?,
        };
        let token = Token::for_text(&id, &*self.links.runtime);
        let renew = |link: &mut Link| {
            link.token = token.digest();
            Ok(())
        };
        let link = self.links.update(&id, renew).await?;
        let hospital = self.links.hospital(&link);
        if link.is_revoked || gateway.send_film(phone, &hospital, &token).await {
            self.save(&Dispatch { stage: Stage::Done, ..dispatch })?;
            return Ok(Outcome::Done);
        }
        self.fail(dispatch, waited_ms, message!("the SMS gateway did not accept the message")).await
    }

    /// A gateway may refuse just one number, so a failure delays no other patient's text.
    async fn fail(&self, dispatch: Dispatch, waited_ms: u64, error: Message) -> Result<Outcome> {
        if waited_ms < GIVE_UP_MS {
            return Ok(Outcome::failed(Blocks::Nothing, error));
        }
        self.leave(dispatch, DeskReason::NotSent).await
    }

    /// Stores a film that no token opens yet, and returns its ID.
    fn issue(&self, dispatch: &mut Dispatch, subject: Subject) -> Result<String> {
        let links = &self.links;
        let id = self.unused_id()?;
        let days = self.film_days()?;
        let caller = issuer(&dispatch.site);
        let issued_ms = links.clock.now().0;
        let link = Link {
            id: id.clone(),
            site: dispatch.site.clone(),
            subject,
            token: Digest::UNMATCHED,
            code: Digest::UNMATCHED,
            issued_ms,
            issued_by: caller.user.clone(),
            expires_ms: issued_ms + u64::from(days) * DAY_MS,
            note: None,
            wrong_codes: 0,
            is_revoked: false,
            experts: Vec::new(),
        };
        let detail = message!("films by text: the site issued {id} for {days} days under {}", dispatch.subscription);
        let mut batch = links.audited(&caller, &link, detail)?;
        dispatch.film = Some(id.clone());
        TEXTED_FILMS.put(&links.store, &mut batch, &id, &dispatch.subscription);
        FILM_DISPATCHES.put(&links.store, &mut batch, &dispatch.study, dispatch);
        links.insert(&link, &[], batch)?;
        Ok(id)
    }

    /// Shorter than a printed film's, because providers limit the length of a template's variables.
    fn unused_id(&self) -> Result<String> {
        loop {
            let id = hex::encode(self.links.runtime.random::<6>());
            if revocations::get(&self.links.store, &id)?.is_none() {
                return Ok(id);
            }
        }
    }

    async fn leave(&self, dispatch: Dispatch, reason: DeskReason) -> Result<Outcome> {
        self.revoke_unsent(&dispatch).await?;
        self.save(&Dispatch { stage: Stage::Left(reason), ..dispatch })?;
        Ok(Outcome::Done)
    }

    /// Revokes the film of a failed attempt, whose text may have arrived all the same.
    async fn revoke_unsent(&self, dispatch: &Dispatch) -> Result<()> {
        let Some(id) = &dispatch.film else { return Ok(()) };
        let Some(film) = revocations::get(&self.links.store, id)?.filter(|film| !film.is_revoked) else {
            return Ok(());
        };
        let batch = self.links.audited(&issuer(&dispatch.site), &film, message!("film: revoked {id}"))?;
        let revoke = |link: &mut Link| {
            link.is_revoked = true;
            Ok(())
        };
        self.links.update_with(id, batch, revoke).await.map(drop)
    }

    /// The recent studies of the caller's site whose subscribers still wait for a film, newest first.
    pub async fn left_to_desk(self: &Arc<Self>, caller: &Caller) -> Result<Vec<LeftFilm>> {
        let this = self.clone();
        let site = caller.site.clone();
        let left = self.links.runtime.offload(move || this.left_at(&site)).await?;
        let shown = Vec::from_iter(left.iter().map(|row| Concerning::Study(row.study.description.study.clone())));
        self.links.audit.record_listed(caller, "films left to the desk", shown).await?;
        Ok(left)
    }

    fn left_at(&self, site: &SiteId) -> Result<Vec<LeftFilm>> {
        let oldest_ms = self.links.clock.now().0.saturating_sub(LISTED_MS);
        let terms = vec![site.as_str().as_bytes().to_vec()];
        let mut rows = Vec::new();
        for found in FILM_DISPATCHES.ordered(&self.links.store, &LEFT, terms, None)? {
            let (_, dispatch) = found?;
            if dispatch.reported_ms < oldest_ms || rows.len() == LISTED_MAX {
                break;
            }
            rows.extend(self.still_left(&dispatch)?);
        }
        Ok(rows)
    }

    fn still_left(&self, dispatch: &Dispatch) -> Result<Option<LeftFilm>> {
        let Stage::Left(reason) = dispatch.stage else { return Ok(None) };
        let Some(study) = self.own_study(&dispatch.study)? else { return Ok(None) };
        let Some(subscription) = self.subscriber(&study)? else { return Ok(None) };
        if self.links.is_gone(&dispatch.study)? {
            return Ok(None);
        }
        if dispatch.stage == IN_PACS {
            let waited_ms = self.links.clock.now().0.abs_diff(dispatch.reported_ms);
            if waited_ms < RETRIEVAL_WAIT_MS || !self.awaits_pacs(&study, &subscription)? {
                return Ok(None);
            }
        }
        for film in self.links.of(dispatch.study.as_bytes())? {
            let is_from_desk = dispatch.film.as_ref() != Some(&film.id);
            if is_from_desk && self.links.state(&film)? != LinkState::Closed {
                return Ok(None);
            }
        }
        Ok(Some(LeftFilm { study, reason, reported_ms: dispatch.reported_ms }))
    }
}

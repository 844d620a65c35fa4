//! Reconciliation: a restored site gets back what other sites still have.
//!
//! It asks every node, since it cannot know with whom it has worked. Each sends the cases, referrals, peer reviews,
//! recalls and disclosures that their sites have exchanged since the request's point, or else all that they
//! share, and then says that it is done. Returned records are accepted only until then. Each service verifies and
//! merges its own, and doing so twice changes nothing.

mod answering;
mod asking;
mod points;
mod selection;
pub(crate) mod wire;

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future;
use tessera_consensus::UnixMillis;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, ReviewMessage, Topic};
use tessera_storage::engine::Batch;

use self::answering::{Joint, Owed};
use self::wire::{Body, Cause, NodeRequest};
use crate::clock::Clock;
use crate::features::consultation::CaseExchange;
use crate::features::consultation::referrals::screened_referral;
use crate::features::consultation::referrals::wire::{REFERRAL, REFERRAL_SCREENING, Referral};
use crate::features::consultation::wire::CaseMessage;
use crate::features::messages::{MessageHandler, Messages, NODE_RESTORED, Parties, note_exchange};
use crate::features::peer_review::{PeerReview, REPORT_SCORE, ReportScore};
use crate::features::recalls::{Recalls, WATCHED_MS};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, Round, Trigger, retry_on_error};
use crate::store::Store;
use crate::{Base, DAY_MS, Result, SiteConfig, lock};

pub struct Reconciliation {
    consultations: Arc<CaseExchange>,
    reviews: Arc<PeerReview>,
    recalls: Arc<Recalls>,
    messages: Arc<Messages>,
    config: Arc<SiteConfig>,
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    clock: Arc<Clock>,
    runtime: Arc<dyn Runtime>,
    /// Held while a stored request changes, whether this node's or another's, and while a point does.
    updating: Mutex<()>,
    answers: Mutex<BTreeMap<Parties, answering::Answer>>,
    asked: Trigger,
}

impl Reconciliation {
    pub(crate) fn new(
        base: &Base,
        consultations: &Arc<CaseExchange>,
        reviews: &Arc<PeerReview>,
        recalls: &Arc<Recalls>,
    ) -> Arc<Self> {
        recalls.messages.set_fallback(asking::ask_each_pair);
        Arc::new(Self {
            consultations: consultations.clone(),
            reviews: reviews.clone(),
            recalls: recalls.clone(),
            messages: recalls.messages.clone(),
            config: base.config.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            updating: Mutex::default(),
            answers: Mutex::default(),
            asked: Trigger::default(),
        })
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        future::try_join4(self.run_asking(), self.run_answering(), self.run_telling(), self.run_pruning())
            .await
            .map(drop)
    }

    async fn run_asking(&self) -> Result<()> {
        loop {
            let (restored, was_caught_up) = (self.store.on_replay(), self.ledger.progress().caught_up);
            match retry_on_error(self.ask(), "the requests after a restore")? {
                Round::Retry => self.runtime.sleep(RETRY_PAUSE_MAX).await,
                Round::Done if was_caught_up => restored.await,
                Round::Done => drop(future::select(restored, pin!(self.ledger.caught_up())).await),
            }
        }
    }

    async fn run_answering(self: &Arc<Self>) -> Result<()> {
        loop {
            let (attempted, this) = (self.messages.on_attempt(), self.clone());
            match self.runtime.offload(move || this.answer()).await {
                Ok(Round::Done) => self.asked.fired().await,
                result => {
                    retry_on_error(result.map(drop), "the answer to a restored site")?;
                    self.runtime.timeout(RETRY_PAUSE_MAX, attempted).await;
                    self.runtime.pace(ROUND_PAUSE).await;
                }
            }
        }
    }

    /// Deletes what was kept for a restored site, once no working copy can depend on it.
    async fn run_pruning(self: &Arc<Self>) -> Result<()> {
        loop {
            let (before, this) = (UnixMillis(self.clock.lower_bound().0.saturating_sub(WATCHED_MS)), self.clone());
            let prune = move || {
                this.messages.prune(before)?;
                this.messages.prune_exchanges(before)?;
                this.recalls.prune_received(before)
            };
            retry_on_error(self.runtime.offload(prune).await, "the deletion of old messages")?;
            self.runtime.sleep(Duration::from_millis(DAY_MS)).await;
        }
    }

    /// Adds to the batch of a received message that its sender has made it, so that it is returned after a restore.
    pub(crate) fn note_received(&self, batch: &mut Batch, message: &Message) -> Result<()> {
        let Some(about) = subject_of(message) else { return Ok(()) };
        note_exchange(&self.store, batch, (message.to.clone(), message.from.clone()), about)
    }

    fn take_request(&self, mut batch: Batch, cause: Cause, pairs: Vec<Parties>, owed: &Owed) -> Result<()> {
        for parties in &pairs {
            self.put_owed(&mut batch, parties, owed);
        }
        self.forget_confirmations(&mut batch, &pairs)?;
        if cause == Cause::Restored {
            self.ask_again(&mut batch, pairs)?;
        }
        self.messages.submit(batch)?;
        self.asked.fire();
        Ok(())
    }
}

fn put(messages: &Messages, batch: &mut Batch, (own, other): &Parties, body: &Body) -> Result<()> {
    let topic = if matches!(body, Body::Request(_) | Body::Repeated(_)) { Topic::RESTORED } else { Topic::RETURNED };
    messages.put(batch, (own.clone(), other.clone(), topic), body.about(), body)
}

/// Another node's pairs, with this node's site first.
fn reversed(pairs: Vec<Parties>) -> Vec<Parties> {
    pairs.into_iter().map(|(other, own)| (own, other)).collect()
}

/// The ID of the record that a message changes, if reconciliation returns such records.
fn subject_of(message: &Message) -> Option<[u8; 16]> {
    let bytes = &message.body;
    Some(match message.topic {
        Topic::CONSULTATION | Topic::ATTACHMENT => *CaseMessage::from_bytes(bytes).ok()?.case.as_bytes(),
        REFERRAL => *Referral::from_bytes(bytes).ok()?.id().as_bytes(),
        REFERRAL_SCREENING => *screened_referral(bytes)?.as_bytes(),
        Topic::PEER_REVIEW => *ReviewMessage::from_bytes(bytes).ok()?.assignment().as_bytes(),
        REPORT_SCORE => *ReportScore::from_bytes(bytes).ok()?.assignment.as_bytes(),
        Topic::RETURNED => Body::from_bytes(bytes).ok()?.about(),
        _ => return None,
    })
}

impl MessageHandler for Reconciliation {
    fn receive(&self, message: &Message, batch: Batch) -> Result<bool> {
        let _updating = lock(&self.updating);
        let parties = (message.to.clone(), message.from.clone());
        if message.topic == NODE_RESTORED {
            let Ok(request) = NodeRequest::from_bytes(&message.body) else { return Ok(false) };
            let owed = Owed { request: request.id, joint: Some(Joint { carriers: parties, since: request.since }) };
            return self.take_request(batch, request.cause, reversed(request.pairs), &owed).map(|()| true);
        }
        let Ok(body) = Body::from_bytes(&message.body) else { return Ok(false) };
        match (body, self.messages.awaited()?.filter(|it| it.open.contains(&parties))) {
            (Body::Request(request), _) => {
                self.take_request(batch, Cause::Restored, vec![parties], &Owed { request, joint: None })?;
            }
            (Body::Repeated(request), _) => {
                self.take_request(batch, Cause::Repeated, vec![parties], &Owed { request, joint: None })?;
            }
            (Body::Done(request), Some(_)) => self.take_done(batch, &message.from, request, vec![parties])?,
            (Body::AllDone { request, pairs }, _) => self.take_done(batch, &message.from, request, reversed(pairs))?,
            (Body::Log { case, from, entries, is_last }, Some(_)) => {
                return self.consultations.take_returned(batch, &parties, (case, from), entries, is_last);
            }
            (Body::Review(it), Some(_)) => return self.reviews.take_returned(batch, &parties, *it),
            (Body::Score(it), Some(_)) => return self.reviews.take_score(batch, &parties, &it, true),
            (Body::Disclosure(it), Some(_)) => return self.recalls.take_returned(batch, &parties, *it),
            // An outline cannot bring its case back.
            (Body::Log { entries, .. }, None) if entries.first().is_some_and(|it| it.begins_outline()) => {}
            // Part of an answer that is no longer awaited. A log that was rejected in time stays so.
            (Body::Log { case, .. }, None) => return Ok(self.consultations.book.get(&case)?.is_some()),
            _ => {}
        }
        Ok(true)
    }
}

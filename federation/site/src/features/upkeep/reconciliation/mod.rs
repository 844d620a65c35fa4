//! Reconciliation: a restored site gets back what other sites still have.
//!
//! It asks every hospital, since it cannot know with whom it has worked. Each sends all cases, peer reviews, recalls and
//! disclosures that the two share, and then says that it is done. Returned records are accepted only until then. Each
//! service verifies and merges its own, and doing so twice changes nothing.

mod answering;
pub(crate) mod wire;

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future;
use tessera_consensus::UnixMillis;
use tessera_consensus::kernel::{self, Standing};
use tessera_consensus::wire::v1::Role;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, Topic};
use tessera_storage::engine::Batch;

use self::wire::Body;
use crate::clock::Clock;
use crate::features::consultation::CaseExchange;
use crate::features::messages::{AWAITED_SITES, Awaited, MessageHandler, Messages, Parties};
use crate::features::peer_review::PeerReview;
use crate::features::recalls::{Recalls, WATCHED_MS};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, Round, Trigger, retry_on_error};
use crate::store::{Store, tables};
use crate::{Base, DAY_MS, Result, SiteConfig, lock};

tables! {
    /// An own site and a restored one: that site's request for all that the two share.
    OWED_ANSWERS: Table<Parties, (Parties, [u8; 16])> {
        number: Prefix::OwedAnswers, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("everything has been sent"),
    }
}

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
    /// Held while a stored request changes, whether this node's or another's.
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
        future::try_join3(self.run_asking(), self.run_answering(), self.run_pruning()).await.map(drop)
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
            let prune = move || this.messages.prune(before).and(this.recalls.prune_received(before));
            retry_on_error(self.runtime.offload(prune).await, "the deletion of old messages")?;
            self.runtime.sleep(Duration::from_millis(DAY_MS)).await;
        }
    }

    fn put(&self, batch: &mut Batch, (own, other): &Parties, body: &Body) -> Result<()> {
        let (topic, about) = match body {
            Body::Request(id) | Body::Repeated(id) => (Topic::RESTORED, id),
            Body::Done(id) => (Topic::RETURNED, id),
            Body::Log { case, .. } => (Topic::RETURNED, case.as_bytes()),
            Body::Review(it) => (Topic::RETURNED, it.terms.id.as_bytes()),
            Body::Score(it) => (Topic::RETURNED, it.assignment.as_bytes()),
            Body::Disclosure(it) => (Topic::RETURNED, it.id.as_bytes()),
        };
        self.messages.put(batch, (own.clone(), other.clone(), topic), *about, body)
    }

    /// After a restore, asks the hospitals that have not been asked. It does not wait for the core.
    pub(crate) fn ask(&self) -> Result<()> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        let Some(restore) = self.store.restored() else { return Ok(()) };
        let new = || Awaited { restore: restore.at, request: self.runtime.random(), ..Awaited::default() };
        let mut awaited = self.messages.awaited()?.unwrap_or_else(new);
        let (is_caught_up, mut askers) = (self.ledger.progress().caught_up, self.config.site_ids());
        if awaited.has_asked_all {
            // The restored configuration may have lacked a site that is back now.
            let admitted = self.ledger.present_sites_of(&self.ledger.node())?;
            askers.retain(|own| admitted.iter().any(|it| it.id == *own));
            askers.retain(|own| awaited.open.iter().chain(&awaited.answered).all(|it| it.0 != *own));
            if askers.is_empty() || !is_caught_up {
                return Ok(());
            }
        }
        awaited.has_asked_all = is_caught_up;
        let mut nodes = kernel::nodes(self.ledger.state())?;
        nodes.retain(|it| it.standing != Standing::Removed && it.role != Role::Observer);
        nodes.retain(|it| it.join.node_id() != self.ledger.node());
        for other in nodes.iter().flat_map(|it| it.sites()).filter(|it| !self.config.is_own(&it.id)) {
            for parties in askers.iter().map(|own| (own.clone(), other.id.clone())) {
                if !awaited.answered.contains(&parties) && awaited.open.insert(parties.clone()) {
                    self.put(&mut batch, &parties, &Body::Request(awaited.request))?;
                }
            }
        }
        AWAITED_SITES.put(&self.store, &mut batch, &(), &awaited);
        self.messages.submit(batch).map(drop)
    }
}

impl MessageHandler for Reconciliation {
    fn receive(&self, message: &Message, mut batch: Batch) -> Result<bool> {
        let Ok(body) = Body::from_bytes(&message.body) else { return Ok(false) };
        let (_updating, parties) = (lock(&self.updating), (message.to.clone(), message.from.clone()));
        let is_restored = matches!(body, Body::Request(_));
        match (body, self.messages.awaited()?.filter(|it| it.open.contains(&parties))) {
            (Body::Request(id) | Body::Repeated(id), awaited) => {
                if let Some(awaited) = awaited.filter(|_| is_restored) {
                    self.put(&mut batch, &parties, &Body::Repeated(awaited.request))?;
                }
                OWED_ANSWERS.put(&self.store, &mut batch, &parties, &(parties.clone(), id));
                self.messages.submit(batch)?;
                self.asked.fire();
            }
            (Body::Done(id), Some(mut awaited)) if id == awaited.request => {
                awaited.answered.extend(awaited.open.take(&parties));
                AWAITED_SITES.put(&self.store, &mut batch, &(), &awaited);
                self.store.submit(batch)?;
            }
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

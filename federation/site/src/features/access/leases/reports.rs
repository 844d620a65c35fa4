//! Keeps the looks that a holder has not heard of, and tells it whether it has heard of them all.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::MessageId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_policy::Uid;
use tessera_storage::engine::Batch;

use super::requester::LeaseKey;
use super::wire::{LOOKS_REPORTED, Look, Reported, Study};
use crate::clock::Clock;
use crate::delivery::{InTable, Place, Policy, Queue};
use crate::features::audit::Audit;
use crate::features::messages::Messages;
use crate::store::moving::{Unfinished, moves};
use crate::store::{Store, tables};
use crate::{Base, Result, lock};

/// Reports that wait for one holder. Further looks are not reported, and the holder is told so when it asks.
const WAITING_MAX: usize = if cfg!(test) { 8 } else { 20_000 };
/// How long a patient's page waits for the hospitals that have the study.
const ANSWER_WAIT: Duration = Duration::from_secs(2);

const REPORTING: Policy = Policy {
    name: "looks",
    action: "report a look at a working copy",
    backoff_ms: (500, 20_000),
    concurrency: 1,
    lifetime_ms: None,
    awaits_copy: false,
};

tables! {
    /// Report ID: a look at a working copy that its holder has not heard of.
    UNREPORTED_LOOKS: Table<MessageId, Report> {
        number: 800, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("the holder has answered"),
    }
    /// A holder, or all of them: since when no look at their studies has gone unreported.
    LOOKS_REPORTED_SINCE: Table<Option<SiteId>, UnixMillis> {
        number: 801, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each holder"),
    }
}

moves! {
    find [UNREPORTED_LOOKS] |packer, _: &Unfinished| {
        packer.scan(&UNREPORTED_LOOKS, |report| (&report.lease.site, report.id))?;
    }
}

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(super) struct Report {
    id: MessageId,
    pub at: UnixMillis,
    pub lease: LeaseKey,
    pub look: Look,
}

impl Report {
    fn place(&self) -> Place {
        let destination = encode(&self.lease.copy.holder);
        Place { destination, rank: (0, self.at.0), since: Some(self.at), ..Place::default() }
    }
}

pub(crate) struct LookReports {
    pub(super) queue: Arc<Queue<Report>>,
    messages: Arc<Messages>,
    audit: Arc<Audit>,
    store: Arc<Store>,
    clock: Arc<Clock>,
    /// When a full disk last kept a report from being stored.
    last_unwritten: Mutex<Option<UnixMillis>>,
}

impl LookReports {
    pub fn new(base: &Base, messages: &Arc<Messages>, audit: &Arc<Audit>) -> Self {
        let records = InTable(&UNREPORTED_LOOKS, |report| report.id);
        Self {
            queue: Queue::new(&base.deliveries, REPORTING, records, Report::place),
            messages: messages.clone(),
            audit: audit.clone(),
            store: base.store.clone(),
            clock: base.clock.clone(),
            last_unwritten: Mutex::default(),
        }
    }

    /// Notes the first start of a release that reports looks.
    pub fn note_first_start(&self) -> Result<()> {
        if !LOOKS_REPORTED_SINCE.contains(&self.store, &None)? {
            LOOKS_REPORTED_SINCE.write(&self.store, &None, &self.clock.now())?;
        }
        Ok(())
    }

    /// Queues the report of a look that takes place now.
    pub(super) fn put(&self, lease: &LeaseKey, look: Look) -> Result<()> {
        let holder = encode(&lease.copy.holder);
        if self.queue.waiting(|destination| destination == holder)? >= WAITING_MAX {
            return self.note_lost(&lease.copy.holder);
        }
        let id = MessageId::from_bytes(self.clock.runtime.random());
        let mut batch = Batch::new();
        self.queue.put(&mut batch, Report { id, at: self.clock.now(), lease: lease.clone(), look });
        self.store.submit(batch)?;
        self.queue.wake();
        Ok(())
    }

    /// Notes that a holder will never hear of a look.
    pub(super) fn note_lost(&self, holder: &SiteId) -> Result<()> {
        LOOKS_REPORTED_SINCE.write(&self.store, &Some(holder.clone()), &self.clock.now().plus_ms(1)).map(drop)
    }

    /// The same for all holders, while nothing can be stored.
    pub(super) fn note_unwritten(&self) {
        *lock(&self.last_unwritten) = Some(self.clock.now().plus_ms(1));
    }

    /// At a requester: since when the sender has had every look at its study.
    pub fn answer(&self, question: &Message) -> Result<Reported> {
        let Study(study) = Study::from_bytes(&question.body)?;
        let is_awaited = |report: &Report| report.lease.copy.holder == question.from && report.look.study == study;
        let first_start = LOOKS_REPORTED_SINCE.get(&self.store, &None)?;
        if first_start.is_none() || !self.queue.select(is_awaited)?.is_empty() {
            return Ok(Reported { complete_since: None });
        }
        let last_loss = LOOKS_REPORTED_SINCE.get(&self.store, &Some(question.from.clone()))?;
        // A restore may have lost reports that were waiting.
        let last_restore = self.audit.gaps()?.last().map(|gap| gap.until);
        let last_unwritten = *lock(&self.last_unwritten);
        Ok(Reported { complete_since: first_start.max(last_loss).max(last_restore).max(last_unwritten) })
    }

    /// At the holder: the sites that do not confirm that it has had every look since they first received the study.
    pub async fn unconfirmed_sites(
        &self,
        holder: &SiteId,
        study: &Uid,
        received: &BTreeMap<SiteId, UnixMillis>,
    ) -> Vec<SiteId> {
        let mut questions = Vec::new();
        for (site, since) in received {
            questions.push(self.unless_confirmed(holder, study, site, *since));
        }
        future::join_all(questions).await.into_iter().flatten().collect()
    }

    async fn unless_confirmed(&self, holder: &SiteId, study: &Uid, site: &SiteId, since: UnixMillis) -> Option<SiteId> {
        let lane = (holder.clone(), site.clone(), LOOKS_REPORTED);
        let question = self.messages.ask::<Reported>(lane, Study(study.clone()).to_bytes());
        match self.clock.runtime.timeout(ANSWER_WAIT, question).await {
            Some(Ok(Reported { complete_since: Some(complete_since) })) if complete_since <= since => None,
            _ => Some(site.clone()),
        }
    }
}

//! Alerts a site when a study that it accepted is revised, reassessed, withdrawn or unlinked from its patient.
//!
//! The accepted records are watched in the replica, so the holder need not be reachable. Those are checked whose
//! record, links or patient have changed, and all if a change may have been missed. The same events retract unlinked
//! decisions.

pub(super) mod resume;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use futures::future;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::v1::{CommandBody, Leaf};
use tessera_consensus::{LedgerIndex, LedgerSize};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentPublic, ErasurePublic, StudyPublic, Tag, UnlinkPublic};
use tessera_federation::wire::v2::{self, AssessmentPublic};
use tessera_federation::{RecognitionId, history, machine};
use tessera_storage::engine::Batch;

use self::resume::{DUE_CHECKS, Resumption};
use super::book::{ALERTING, BY_IDENTITY, OPEN_ALERTS, PROMPTS};
use super::changes::Change;
use super::citation::accepted_study;
use super::decisions::about;
use super::{Alert, AlertKind, PriorStudy, Prompt, PromptBook, StudyChanges};
use crate::catalogue::feed::{self, Feed, Follower};
use crate::clock::Clock;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::patients::patient_term;
use crate::ledger::Ledger;
use crate::patient_keys::{Caching, PatientKeys};
use crate::ports::Runtime;
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, Round, Trigger};
use crate::store::moving::{Unfinished, moves};
use crate::store::{Ordered, Store, Sweep, tables};
use crate::text::Message;
use crate::{Caller, InputError, Result, lock};

/// Beyond this many alerts of one prompt, a new one supersedes the oldest of its own kind.
const OF_PROMPT_MAX: usize = 32;

/// The acceptances that rest on a study record, or on a revision before it.
#[derive(Serialize, Deserialize)]
struct Watch {
    tag: Tag,
    /// Of a later revision it is known only once the patient's records have been read again.
    salt: Option<[u8; 16]>,
    prompts: Vec<RecognitionId>,
}

static BY_PROMPT: Ordered<Watch> = Ordered {
    name: "prompt",
    terms: |it| it.prompts.iter().map(|id| id.as_bytes().to_vec()).collect(),
    position: |_| 0,
};

/// Lists the watches whose salt is still to be read.
static UNSALTED: Ordered<Watch> =
    Ordered { name: "unsalted", terms: |watch| Vec::from_iter(watch.salt.is_none().then(Vec::new)), position: |_| 0 };

tables! {
    /// A study record's tag: the acceptances that rest on it.
    ACCEPTED_RECORDS: Table<Tag, Watch> {
        number: Prefix::AcceptedRecords, scope: Federation, key: By(|it| it.to_key().to_vec()), format: Frozen,
        indexes: [BY_PROMPT, UNSALTED], owner: Node, restore: Backup, correction: Follows,
        deletion: When("the record is revised or withdrawn, or its acceptances are corrected"),
    }
}

moves! {
    find [ACCEPTED_RECORDS] |packer, _: &Unfinished| {
        packer.each(&ACCEPTED_RECORDS, |packer, watch| {
            let (mut taken, mut kept) = (Vec::new(), Vec::new());
            for id in watch.prompts {
                if super::book::is_of_site(packer.store, &id, packer.site)? { taken.push(id) } else { kept.push(id) }
            }
            if !taken.is_empty() {
                let rest = (!kept.is_empty()).then_some(Watch { prompts: kept, ..watch });
                ACCEPTED_RECORDS.set(packer.store, &mut packer.removal, &watch.tag, rest.as_ref());
                packer.give(&ACCEPTED_RECORDS, &watch.tag, &Watch { prompts: taken, ..watch });
            }
            Ok(())
        })?;
    }
    adopt ACCEPTED_RECORDS |to| {
        to.merge(&ACCEPTED_RECORDS, |it, present| {
            it.prompts.retain(|id| !present.prompts.contains(id));
            it.prompts.extend(present.prompts);
        })?;
    }
}

#[derive(Default)]
pub(crate) struct Progress {
    /// The entries that were read; `None` if all records must be checked.
    read: Option<LedgerSize>,
    /// The records to check, by their tags' keys.
    due: BTreeMap<Vec<u8>, Tag>,
    /// The prompts whose decisions may have lost their link.
    decided: BTreeSet<RecognitionId>,
    /// The passes over all accepted records and over all prompts.
    sweeps: [Sweep; 2],
    resumption: Resumption,
}

pub struct Alerts {
    pub(crate) book: Arc<PromptBook>,
    pub(crate) changes: Arc<StudyChanges>,
    pub(crate) results: Arc<dyn super::DecisionOutlet>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) progress: Mutex<Progress>,
    pub(crate) added: Trigger,
}

/// The study record that an entry changes.
pub(crate) fn record_named(body: &CommandBody) -> Option<Tag> {
    match body.kind {
        v1::STUDY => StudyPublic::from_bytes(&body.public).ok()?.supersedes,
        v1::AMENDMENT => AmendmentPublic::from_bytes(&body.public).ok().map(|it| it.of),
        v1::ERASURE => ErasurePublic::from_bytes(&body.public).ok().map(|it| it.tag),
        v2::ASSESSMENT => AssessmentPublic::from_bytes(&body.public).ok().map(|it| it.of),
        _ => None,
    }
}

/// The keys of the links that an entry may end.
pub(crate) fn links_named(body: &CommandBody) -> Vec<Vec<u8>> {
    let tags = match body.kind {
        v1::UNLINK => UnlinkPublic::from_bytes(&body.public).map(|it| it.link.to_vec()).unwrap_or_default(),
        v1::ERASURE => Vec::from_iter(record_named(body)),
        _ => Vec::new(),
    };
    tags.iter().map(|tag| tag.to_key().to_vec()).collect()
}

fn push_alert(alerts: &mut Vec<Alert>, new: Alert) {
    if let Some(oldest) = alerts.iter().position(|it| it.kind == new.kind).filter(|_| alerts.len() >= OF_PROMPT_MAX) {
        alerts.remove(oldest);
    }
    alerts.push(new);
}

impl Alerts {
    pub fn open_count(&self) -> Result<usize> {
        OPEN_ALERTS.count(&self.store)
    }

    /// The prompts with an unacknowledged alert, the newest alert first.
    pub async fn open(&self, caller: &Caller) -> Result<Vec<Prompt>> {
        let ids = if caller.is_confined {
            let own = PROMPTS.ordered(&self.store, &ALERTING, vec![caller.site.as_str().into()], None)?;
            own.map(|found| found.map(|it| it.1.id)).collect::<Result<Vec<_>>>()?
        } else {
            OPEN_ALERTS.all(&self.store)?
        };
        let mut prompts = ids.iter().filter_map(|id| self.book.get(id).transpose()).collect::<Result<Vec<_>>>()?;
        prompts.retain(|prompt| caller.may_see(prompt.site.as_str()));
        prompts.sort_by_key(|prompt| std::cmp::Reverse(prompt.alerts.last().map(|alert| alert.at)));
        if !prompts.is_empty() {
            self.audit.record_access(caller, Action::AlertList, Concerning::Nobody, String::new()).await?;
            let patients = prompts.iter().map(|it| Concerning::Local(it.site.clone(), it.patient.clone())).collect();
            self.audit.record_listed(caller, "alerts", patients).await?;
        }
        Ok(prompts)
    }

    pub async fn acknowledge(&self, caller: &Caller, id: &str) -> Result<Prompt> {
        if caller.user.trim().is_empty() {
            return Err(InputError::UserRequired.into());
        }
        let (prompt, ticket) = {
            let (_updating, mut batch) = (self.book.lock(), Batch::new());
            let mut prompt = self.book.find(caller, id)?;
            prompt.alerts.iter_mut().for_each(|alert| _ = alert.acknowledged_by.get_or_insert(caller.user.clone()));
            self.audit.stage(
                &mut batch,
                caller,
                Action::AlertAcknowledged,
                &about(&prompt),
                Message::verbatim(prompt.id),
            )?;
            let ticket = self.book.submit(&prompt, &[], batch)?;
            (prompt, ticket)
        };
        self.audit.durable(ticket).await.map(|()| prompt)
    }

    fn get(&self, tag: &Tag) -> Result<Option<Watch>> {
        ACCEPTED_RECORDS.get(&self.store, tag)
    }

    /// Hold the book's lock until the batch is submitted.
    pub(super) fn watch(&self, batch: &mut Batch, study: &PriorStudy, prompt: RecognitionId) -> Result<()> {
        self.add(batch, Watch { tag: study.tag, salt: Some(study.salt), prompts: vec![prompt] })
    }

    /// Ends the watch for an acceptance that is corrected. The batch must not watch the same study.
    pub(super) fn unwatch(&self, batch: &mut Batch, study: &PriorStudy, prompt: RecognitionId) -> Result<()> {
        let Some(mut watch) = self.get(&study.tag)? else { return Ok(()) };
        watch.prompts.retain(|id| *id != prompt);
        ACCEPTED_RECORDS.set(&self.store, batch, &watch.tag, (!watch.prompts.is_empty()).then_some(&watch));
        Ok(())
    }

    /// A watch that has followed its study to a later revision may name a prompt that is now a repeat.
    fn acceptance(&self, id: &RecognitionId) -> Result<Option<Prompt>> {
        Ok(self.book.get(id)?.filter(|it| accepted_study(it).is_some()))
    }

    fn add(&self, batch: &mut Batch, mut watch: Watch) -> Result<()> {
        if let Some(known) = self.get(&watch.tag)? {
            watch.prompts.extend(known.prompts);
            watch.salt = watch.salt.or(known.salt);
        }
        ACCEPTED_RECORDS.put(&self.store, batch, &watch.tag, &watch);
        for prompt in &watch.prompts {
            DUE_CHECKS.put(&self.store, batch, prompt, prompt);
        }
        self.make_due(watch.tag);
        self.added.fire();
        Ok(())
    }

    /// Has a new decision's links checked, since one may have ended after its prompt.
    /// Hold the book's lock until the batch is submitted.
    pub(super) fn review(&self, batch: &mut Batch, prompt: RecognitionId) {
        DUE_CHECKS.put(&self.store, batch, &prompt, &prompt);
        self.make_decision_due(prompt);
    }

    fn make_decision_due(&self, prompt: RecognitionId) {
        lock(&self.progress).decided.insert(prompt);
        self.added.fire();
    }

    fn make_due(&self, tag: Tag) {
        lock(&self.progress).due.insert(tag.to_key().to_vec(), tag);
    }

    /// Makes a prompt's decision due, and the records that it rests on.
    fn make_prompt_due(&self, id: RecognitionId) -> Result<()> {
        lock(&self.progress).decided.insert(id);
        for watch in ACCEPTED_RECORDS.ordered(&self.store, &BY_PROMPT, vec![id.as_bytes().to_vec()], None)? {
            self.make_due(watch?.1.tag);
        }
        Ok(())
    }

    /// Makes the prompts due that have one of these terms of [`BY_IDENTITY`], and returns them.
    fn make_due_under(&self, terms: Vec<Vec<u8>>) -> Result<Vec<RecognitionId>> {
        let mut prompts = Vec::new();
        if terms.is_empty() {
            return Ok(prompts);
        }
        for prompt in PROMPTS.ordered(&self.store, &BY_IDENTITY, terms, None)? {
            let id = prompt?.1.id;
            self.make_prompt_due(id)?;
            prompts.push(id);
        }
        Ok(prompts)
    }

    fn feed(&self) -> &Feed {
        &self.changes.validity.catalogue.feed
    }

    async fn on_change(self: &Arc<Self>, change: feed::Change) -> Result<()> {
        let this = self.clone();
        let note = move || -> Result<()> {
            let identities = &this.changes.validity.identities;
            let mut patient = identities.affected_by(&change)?;
            if let Some(uid) = change.study() {
                patient.extend(identities.tested_by(uid)?);
            }
            // The feed forgets the change before the prompts are checked.
            for prompt in this.make_due_under(patient.iter().map(patient_term).collect())? {
                DUE_CHECKS.write(&this.store, &prompt, &prompt)?;
            }
            Ok(())
        };
        self.runtime.offload(note).await
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        loop {
            let grew = future::select(self.ledger.on_growth(), self.feed().on_growth());
            let pause = match self.round().await {
                Ok(true) => None,
                Ok(false) => {
                    self.added.fired().await;
                    continue;
                }
                Err(error) if error.is_disk_failure() => return Err(error),
                Err(error) => {
                    tracing::debug!(%error, "failed to check an accepted study; will retry");
                    Some(RETRY_PAUSE_MAX)
                }
            };
            if let Some(pause) = pause {
                self.runtime.sleep(pause).await;
            } else {
                self.runtime.pace(ROUND_PAUSE).await;
                future::select(grew, Box::pin(self.added.fired())).await;
            }
        }
    }

    /// Returns whether the node has any prompt.
    pub(crate) async fn round(self: &Arc<Self>) -> Result<bool> {
        let this = self.clone();
        let edits = self.runtime.offload(move || this.crosswalk_edits()).await?;
        let followed = self.feed().catch_up(Follower::Alerts, &*self.runtime, |it| self.on_change(it)).await?;
        let handled_edits = (followed == Round::Done).then_some(edits);
        let this = self.clone();
        let (is_watching, unsalted) = self.runtime.offload(move || this.check_due(handled_edits)).await?;
        for (at, watch) in unsalted.iter().enumerate() {
            self.read_salt(watch).await.inspect_err(|_| unsalted[at..].iter().for_each(|it| self.make_due(it.tag)))?;
        }
        Ok(is_watching)
    }

    fn check_due(&self, handled_edits: Option<u64>) -> Result<(bool, Vec<Watch>)> {
        let is_watching = {
            let _updating = self.book.lock();
            !PROMPTS.is_empty(&self.store)?
        };
        if !is_watching {
            *lock(&self.progress) = Progress::default();
            self.feed().leave(Follower::Alerts);
            return Ok((false, Vec::new()));
        }
        self.resume()?;
        self.void_checkpoint_if_disk_is_full()?;
        let (mut unsalted, restart) = (Vec::new(), |_: &_| lock(&self.progress).read = None);
        self.read_entries().and_then(|()| self.continue_sweeps()).inspect_err(restart)?;
        while let Some((_, tag)) = { lock(&self.progress).due.pop_first() } {
            unsalted.extend(self.check(&tag).inspect_err(restart)?);
        }
        while let Some(id) = { lock(&self.progress).decided.pop_first() } {
            // A full outbox must not cause a scan of all records.
            self.book.retract_if_unlinked(&self.changes, &id).inspect_err(|_| {
                self.make_decision_due(id);
                unsalted.iter().for_each(|it: &Watch| self.make_due(it.tag));
            })?;
        }
        self.save_progress(handled_edits).inspect_err(restart)?;
        Ok((true, unsalted))
    }

    fn read_entries(&self) -> Result<()> {
        let replica = self.ledger.replica();
        let (until, read) = (replica.certified_size().min(replica.size()), lock(&self.progress).read);
        let (mut from, needs_all) = (read.unwrap_or(until), read.is_none_or(|read| read < replica.kept().entries));
        while from < until && !needs_all {
            let leaves = replica.leaves_here(from, until)?;
            for body in leaves.iter().map(|(_, leaf)| &leaf.command.body) {
                self.make_due_under(links_named(body))?;
                record_named(body).into_iter().for_each(|tag| self.make_due(tag));
            }
            from = leaves.last().map_or(until, |(last, _)| LedgerSize(last.0 + 1));
        }
        if needs_all {
            lock(&self.progress).sweeps = [Sweep::Start, Sweep::Start];
        }
        lock(&self.progress).read = Some(until);
        Ok(())
    }

    /// Makes one page due, so that new changes need not wait for the whole history.
    fn continue_sweeps(&self) -> Result<()> {
        let [mut records, mut prompts] = lock(&self.progress).sweeps.clone();
        for watch in ACCEPTED_RECORDS.next_page(&self.store, &mut records, Sweep::PAGE)? {
            self.make_due(watch.tag);
        }
        // Decisions pile up while the outbox is full.
        let room = Sweep::PAGE.saturating_sub(lock(&self.progress).decided.len());
        for Prompt { id, decision, .. } in PROMPTS.next_page(&self.store, &mut prompts, room)? {
            lock(&self.progress).decided.extend(decision.map(|_| id));
        }
        if records != Sweep::Done || prompts != Sweep::Done {
            self.added.fire();
        }
        lock(&self.progress).sweeps = [records, prompts];
        Ok(())
    }

    /// Raises a record's alerts, and follows it to its next revision. Returns its watch if that lacks the salt.
    fn check(&self, tag: &Tag) -> Result<Option<Watch>> {
        let (_updating, mut batch) = (self.book.lock(), Batch::new());
        let Some(watch) = self.get(tag)? else { return Ok(None) };
        let Some(record) = machine::tag(self.ledger.state(), tag)? else { return Ok(None) };
        let end = record.withdrawn.or(record.ended);
        if end.is_some_and(|index| !self.ledger.is_certified(index)) {
            return Ok(None);
        }
        let mut alerted = Vec::new();
        for mut prompt in
            watch.prompts.iter().filter_map(|id| self.acceptance(id).transpose()).collect::<Result<Vec<_>>>()?
        {
            let has_new_alert = self.raise(&mut prompt, &watch)?;
            self.put(&mut batch, &prompt, has_new_alert)?;
            alerted.extend(has_new_alert.then_some(prompt));
        }
        if end.is_some() {
            ACCEPTED_RECORDS.delete(&self.store, &mut batch, tag);
        }
        if let Some(next) =
            record.ended.filter(|_| record.withdrawn.is_none()).map(|index| self.tag_at(index)).transpose()?.flatten()
        {
            self.add(&mut batch, Watch { tag: next, salt: None, prompts: watch.prompts.clone() })?;
        }
        if batch.operations().next().is_some() {
            self.store.submit(batch)?;
            self.results.wake();
            alerted.iter().for_each(|it| self.book.announce(it));
        }
        Ok((end.is_none() && watch.salt.is_none()).then_some(watch))
    }

    /// Stores a prompt's new alerts, and takes its decision back from the HIS if that no longer holds.
    fn put(&self, batch: &mut Batch, prompt: &Prompt, has_new_alert: bool) -> Result<()> {
        if has_new_alert {
            self.book.put(batch, prompt)?;
        }
        self.results.put_recall(batch, &self.changes.validity.input, prompt, has_new_alert, self.clock.now())
    }

    /// Adds the alerts that the prompt lacks, and returns whether there were any.
    fn raise(&self, prompt: &mut Prompt, watch: &Watch) -> Result<bool> {
        let Some(decision) = &prompt.decision else { return Ok(false) };
        let changes = self.changes.of(prompt, &decision.study, (&watch.tag, watch.salt.as_ref()))?;
        Ok(self.add_alerts(prompt, changes))
    }

    fn add_alerts(&self, prompt: &mut Prompt, mut changes: Vec<Change>) -> bool {
        // Each revision is seen once, and every other change for as long as it lasts.
        changes.retain(|(kind, assessed)| {
            let mut same = prompt.alerts.iter().filter(|it| (it.kind, &it.assessed) == (*kind, assessed));
            !same.any(|it| it.acknowledged_by.is_none() || *kind != AlertKind::Revised)
        });
        let has_any = !changes.is_empty();
        for (kind, assessed) in changes {
            tracing::warn!(prompt = %prompt.id, ?kind, "a study that this hospital accepted has changed");
            push_alert(&mut prompt.alerts, Alert { kind, at: self.clock.now(), acknowledged_by: None, assessed });
        }
        has_any
    }

    fn tag_at(&self, index: LedgerIndex) -> Result<Option<Tag>> {
        let Some(entry) = self.ledger.replica().kept_entry(index)? else { return Ok(None) };
        Ok(Some(StudyPublic::from_bytes(&Leaf::from_bytes(&entry.leaf)?.command.body.public)?.tag))
    }

    /// Finds a later revision's salt among the patient's records, so that its assessments can be read, and
    /// raises the doubt that it publishes.
    async fn read_salt(&self, watch: &Watch) -> Result<()> {
        let prompt = watch.prompts.first().map(|id| self.book.get(id)).transpose()?.flatten();
        for identifier in prompt.iter().flat_map(|prompt| &prompt.identifiers) {
            let keys = self.keys.for_reading(identifier, Caching::Store).await?;
            let studies = history::look_up(self.ledger.replica(), &keys)?.studies;
            if let Some(found) = studies.iter().find(|found| found.place.tag == watch.tag) {
                let (_updating, mut batch) = (self.book.lock(), Batch::new());
                let mut alerted = Vec::new();
                for id in watch.prompts.iter().filter(|_| found.details.is_in_doubt()) {
                    if let Some(mut prompt) = self.acceptance(id)?
                        && self.add_alerts(&mut prompt, vec![(AlertKind::InDoubt, None)])
                    {
                        self.put(&mut batch, &prompt, true)?;
                        alerted.push(prompt);
                    }
                }
                self.add(&mut batch, Watch { tag: watch.tag, salt: Some(found.details.salt), prompts: Vec::new() })?;
                self.store.submit(batch)?;
                self.results.wake();
                alerted.iter().for_each(|it| self.book.announce(it));
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::UnixMillis;

    use super::*;

    #[test]
    fn at_the_limit_an_alert_never_replaces_one_of_another_kind() {
        let mut alerts = Vec::new();
        for kind in [AlertKind::InDoubt].into_iter().chain([AlertKind::Reassessed; 40]).chain([AlertKind::Revised]) {
            push_alert(&mut alerts, Alert { kind, at: UnixMillis(0), acknowledged_by: None, assessed: None });
        }
        assert_eq!((alerts[0].kind, alerts[OF_PROMPT_MAX].kind), (AlertKind::InDoubt, AlertKind::Revised));
    }
}

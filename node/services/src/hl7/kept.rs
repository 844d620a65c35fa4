//! The messages that are kept in the vault: for review, or until their study arrives. Only their summaries are in memory.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Bound;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_base::locked;
use tessera_hl7::Fault;
use tessera_site::Result;
use tessera_site::features::orders::ReportSubject;
use tessera_site::store::node_tables::{self, HL7_EVICTED, HL7_KEPT_MESSAGES};
use tessera_site::store::{Store, Table};
use tessera_storage::engine::Batch;
use tokio::sync::Notify;

/// Messages and bytes for review from one address or token. Beyond either, the oldest are deleted.
const REVIEW_MAX: (usize, u64) = (1_000, 128 << 20);
/// One sender's reports that wait. They were acknowledged, so none is deleted; further ones are refused.
const WAITING_MAX: (usize, u64) = (10_000, 1 << 30);

static HL7_KEPT: Table<KeptId, Kept> = node_tables::HL7_KEPT.holding();

pub type KeptId = [u8; 8];

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Rejected,
    /// It was applied, but left a patient's identity or a study's report in dispute.
    Disputed,
    Waiting,
}

impl State {
    pub const ALL: [Self; 3] = [Self::Rejected, Self::Disputed, Self::Waiting];

    pub fn name(self) -> &'static str {
        match self {
            Self::Rejected => "rejected",
            Self::Disputed => "disputed",
            Self::Waiting => "waiting",
        }
    }
}

/// The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub struct Kept {
    pub id: KeptId,
    pub state: State,
    pub address: IpAddr,
    pub application: String,
    pub kind: String,
    pub control_id: String,
    pub cause: String,
    pub received_ms: u64,
    /// When it got its state.
    pub since_ms: u64,
    pub bytes: u64,
    /// Only the start of an oversized message is here.
    pub is_cut: bool,
    /// The reports that wait.
    pub subjects: Vec<ReportSubject>,
}

impl Kept {
    /// Whether its sender has a token. The token then decided `application`, and the message did not.
    pub fn is_from_token(&self) -> bool {
        self.address.is_unspecified()
    }
}

/// A rejection's `cause`. It ends with the condition, for which the disk format has no field.
pub fn cause_of(fault: &Fault) -> String {
    format!("{fault} [HL7 {}]", fault.condition as u16)
}

/// The text and the condition of such a cause.
pub fn split_cause(cause: &str) -> Option<(&str, u16)> {
    let (text, condition) = cause.strip_suffix(']')?.rsplit_once(" [HL7 ")?;
    Some((text, condition.parse().ok()?))
}

/// A message's place in the list. It stays valid when messages come and go.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Arrival {
    received_ms: u64,
    id: KeptId,
}

impl Arrival {
    fn of(kept: &Kept) -> Self {
        Self { received_ms: kept.received_ms, id: kept.id }
    }

    pub fn to_cursor(self) -> String {
        format!("{}-{}", self.received_ms, hex::encode(self.id))
    }

    fn from_cursor(cursor: &str) -> Option<Self> {
        let (received_ms, id) = cursor.split_once('-')?;
        Some(Self { received_ms: received_ms.parse().ok()?, id: hex::decode(id).ok()?.try_into().ok()? })
    }
}

/// Where a page begins.
#[derive(Clone, Copy)]
pub enum Start {
    After(Arrival),
    /// After this many visible messages.
    Offset(usize),
}

impl Start {
    pub const FIRST: Self = Self::Offset(0);

    /// A cursor of an earlier release is an offset. If anchors follow it, its reader may have settled earlier messages,
    /// so the list starts again and none is skipped.
    pub fn from_cursor(cursor: &str) -> Option<Self> {
        match cursor.split_once('.') {
            Some((offset, _anchors)) => offset.parse::<usize>().ok().map(|_| Self::FIRST),
            None => cursor.parse().ok().map(Self::Offset).or_else(|| Arrival::from_cursor(cursor).map(Self::After)),
        }
    }
}

pub struct KeptPage {
    pub messages: Vec<Arc<Kept>>,
    /// The place of the page's last message, if another follows.
    pub next: Option<Arrival>,
}

#[derive(Default)]
struct Summaries {
    by_id: BTreeMap<KeptId, Arc<Kept>>,
    by_arrival: BTreeMap<Arrival, Arc<Kept>>,
}

impl Summaries {
    fn insert(&mut self, kept: Kept) {
        self.remove(&kept.id);
        let kept = Arc::new(kept);
        self.by_arrival.insert(Arrival::of(&kept), kept.clone());
        self.by_id.insert(kept.id, kept);
    }

    fn remove(&mut self, id: &KeptId) {
        if let Some(kept) = self.by_id.remove(id) {
            self.by_arrival.remove(&Arrival::of(&kept));
        }
    }
}

pub struct KeptMessages {
    store: Arc<Store>,
    summaries: Mutex<Summaries>,
    /// Messages for review that have made room since none last awaited review.
    pub(super) evicted: AtomicU64,
    /// Notified when a message is kept.
    pub added: Notify,
}

impl KeptMessages {
    pub fn open(store: Arc<Store>) -> Result<Self> {
        let mut summaries = Summaries::default();
        for kept in HL7_KEPT.all(&store)? {
            summaries.insert(kept);
        }
        let evicted = AtomicU64::new(HL7_EVICTED.get(&store, &())?.unwrap_or(0));
        Ok(Self { store, summaries: Mutex::new(summaries), evicted, added: Notify::new() })
    }

    /// In the order of their arrival.
    pub fn all(&self) -> Vec<Arc<Kept>> {
        locked(&self.summaries).by_arrival.values().cloned().collect()
    }

    /// The first `limit` visible messages from `start`. `is_visible` runs without the lock, so it may read the store.
    pub fn page(&self, start: Start, limit: usize, is_visible: impl Fn(&Kept) -> bool) -> KeptPage {
        let mut messages: Vec<Arc<Kept>> = Vec::new();
        let (mut passed, mut to_skip) = match start {
            Start::After(arrival) => (Some(arrival), 0),
            Start::Offset(offset) => (None, offset),
        };
        while let Some(kept) = self.first_after(passed) {
            passed = Some(Arrival::of(&kept));
            if !is_visible(&kept) {
                continue;
            }
            if to_skip > 0 {
                to_skip -= 1;
                continue;
            }
            if messages.len() == limit {
                let next = messages.last().map(|last| Arrival::of(last));
                return KeptPage { messages, next };
            }
            messages.push(kept);
        }
        KeptPage { messages, next: None }
    }

    fn first_after(&self, after: Option<Arrival>) -> Option<Arc<Kept>> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        locked(&self.summaries).by_arrival.range((from, Bound::Unbounded)).next().map(|(_, kept)| kept.clone())
    }

    pub fn count(&self, state: State) -> usize {
        locked(&self.summaries).by_id.values().filter(|it| it.state == state).count()
    }

    pub fn get(&self, id: &KeptId) -> Option<Arc<Kept>> {
        locked(&self.summaries).by_id.get(id).cloned()
    }

    pub fn message(&self, id: &KeptId) -> Result<Option<Vec<u8>>> {
        Ok(HL7_KEPT_MESSAGES.get(&self.store, id)?.map(ByteBuf::into_vec))
    }

    fn delete(&self, batch: &mut Batch, id: &KeptId) {
        HL7_KEPT.delete(&self.store, batch, id);
        HL7_KEPT_MESSAGES.delete(&self.store, batch, id);
    }

    /// Returns `false`, and changes nothing, if no more reports can wait.
    pub fn put(&self, mut kept: Kept, message: &[u8]) -> Result<bool> {
        let (mut summaries, mut batch) = (locked(&self.summaries), Batch::new());
        if let Some(earlier) = summaries.by_id.get(&kept.id) {
            kept.received_ms = earlier.received_ms;
            kept.since_ms = if earlier.state == kept.state { earlier.since_ms } else { kept.since_ms };
        }
        let is_waiting = kept.state == State::Waiting;
        let (count_max, bytes_max) = if is_waiting { WAITING_MAX } else { REVIEW_MAX };
        let others =
            summaries.by_id.values().filter(|it| it.id != kept.id && (it.state == State::Waiting) == is_waiting);
        // A rejected message from an address may name any application.
        let is_per_application = is_waiting || kept.is_from_token();
        let others = others
            .filter(|it| it.address == kept.address && (!is_per_application || it.application == kept.application));
        let (mut others, mut bytes): (Vec<_>, _) = (others.collect(), kept.bytes);
        others.sort_by_key(|it| std::cmp::Reverse(it.since_ms));
        let fit = others.iter().take(count_max - 1).take_while(|it| {
            bytes += it.bytes;
            bytes <= bytes_max
        });
        let evicted: Vec<KeptId> = others[fit.count()..].iter().map(|it| it.id).collect();
        if is_waiting && !evicted.is_empty() {
            return Ok(false);
        }
        evicted.iter().for_each(|id| self.delete(&mut batch, id));
        let lost = self.evicted.load(Ordering::Relaxed) + evicted.len() as u64;
        if !evicted.is_empty() {
            HL7_EVICTED.put(&self.store, &mut batch, &(), &lost);
        }
        HL7_KEPT.put(&self.store, &mut batch, &kept.id, &kept);
        HL7_KEPT_MESSAGES.put(&self.store, &mut batch, &kept.id, &ByteBuf::from(message));
        if is_waiting {
            self.store.mark_awaited(&mut batch);
        }
        self.store.submit(batch)?;
        evicted.iter().for_each(|id| summaries.remove(id));
        self.evicted.store(lost, Ordering::Relaxed);
        summaries.insert(kept);
        self.added.notify_one();
        Ok(true)
    }

    pub fn remove(&self, id: &KeptId) -> Result<()> {
        let (mut summaries, mut batch) = (locked(&self.summaries), Batch::new());
        if summaries.by_id.contains_key(id) {
            self.delete(&mut batch, id);
            let is_settled = self.evicted.load(Ordering::Relaxed) > 0
                && summaries.by_id.values().all(|it| it.id == *id || it.state == State::Waiting);
            if is_settled {
                HL7_EVICTED.delete(&self.store, &mut batch, &());
            }
            self.store.submit(batch)?;
            summaries.remove(id);
            if is_settled {
                self.evicted.store(0, Ordering::Relaxed);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_the_limit_a_rejection_evicts_the_oldest_and_a_report_is_refused() {
        let store = crate::hl7::receipts::tests::store();
        let messages = KeptMessages::open(store.clone()).expect("opened");
        for (number, state, bytes, is_kept) in [
            (1, State::Waiting, WAITING_MAX.1, true),
            (2, State::Waiting, 1, false),
            (3, State::Rejected, REVIEW_MAX.1 / 2, true),
            (4, State::Disputed, REVIEW_MAX.1 / 2, true),
            (5, State::Rejected, 1, true),
        ] {
            let (application, kind, control_id, cause, subjects) = Default::default();
            let (id, address, received_ms, since_ms) =
                ([number; 8], [127, 0, 0, 1].into(), number.into(), number.into());
            let kept = Kept {
                id,
                state,
                address,
                application,
                kind,
                control_id,
                cause,
                received_ms,
                since_ms,
                bytes,
                is_cut: false,
                subjects,
            };
            assert_eq!(messages.put(kept, &[number]).expect("stored"), is_kept);
        }
        let reopened = KeptMessages::open(store).expect("opened");
        assert_eq!(reopened.all().iter().map(|it| it.id[0]).collect::<Vec<_>>(), [1, 4, 5]);
        assert_eq!([3, 4].map(|it| reopened.message(&[it; 8]).expect("read")), [None, Some(vec![4])]);
        for id in [1, 4] {
            let full = Kept::clone(&messages.get(&[id; 8]).expect("kept"));
            let sibling = Kept { id: [id + 10; 8], address: [127, 0, 0, 2].into(), ..full };
            assert!(messages.put(sibling, &[]).expect("stored"), "another sender has its own room");
        }
        for (id, application) in [(21, "HIP"), (22, "HIS")] {
            let full = Kept::clone(&messages.get(&[4; 8]).expect("kept"));
            let address = [0, 0, 0, 0].into();
            let posted = Kept { id: [id; 8], address, application: application.into(), bytes: REVIEW_MAX.1, ..full };
            assert!(messages.put(posted, &[]).expect("stored"));
        }
        assert_eq!(messages.evicted.load(Ordering::Relaxed), 1);
        for (id, lost) in [(4, 1), (5, 0)] {
            reopened.remove(&[id; 8]).expect("removed");
            assert_eq!(reopened.evicted.load(Ordering::Relaxed), lost);
        }
    }

    /// The later a message arrives, the lower is its ID. Each two arrive in the same millisecond.
    fn rejected(count: u8) -> KeptMessages {
        let messages = KeptMessages::open(crate::hl7::receipts::tests::store()).expect("opened");
        for number in 0..count {
            let kept = Kept {
                id: [u8::MAX - number; 8],
                state: State::Rejected,
                address: [127, 0, 0, 1].into(),
                application: String::new(),
                kind: String::new(),
                control_id: number.to_string(),
                cause: String::new(),
                received_ms: u64::from(number / 2),
                since_ms: 0,
                bytes: 1,
                is_cut: false,
                subjects: Vec::new(),
            };
            assert!(messages.put(kept, &[number]).expect("stored"));
        }
        messages
    }

    #[test]
    fn a_page_visits_only_its_own_messages_and_the_next() {
        for count in [20, 200] {
            let messages = rejected(count);
            let visits = std::cell::Cell::new(0);
            let is_visible = |_: &Kept| {
                visits.set(visits.get() + 1);
                true
            };
            let middle = Arrival::of(&messages.all()[usize::from(count / 2)]);
            assert_eq!(messages.page(Start::After(middle), 5, is_visible).messages.len(), 5);
            assert_eq!(visits.get(), 6, "of {count}");
        }
    }

    #[test]
    fn pages_skip_no_visible_message_while_earlier_ones_are_settled() {
        let messages = rejected(7);
        let mut pages = Vec::new();
        let mut start = Start::FIRST;
        loop {
            let page = messages.page(start, 3, |kept| kept.control_id != "2");
            pages.push(String::from_iter(page.messages.iter().map(|kept| kept.control_id.as_str())));
            for kept in &page.messages {
                messages.remove(&kept.id).expect("removed");
            }
            let Some(next) = page.next else { break };
            start = Start::from_cursor(&next.to_cursor()).expect("a cursor");
        }
        assert_eq!(pages, ["103", "546"]);
        assert_eq!(messages.all().len(), 1);
        for cursor in ["", "x.7", "7-", "7-00", "x-0000000000000000"] {
            assert!(Start::from_cursor(cursor).is_none(), "{cursor}");
        }
    }

    #[test]
    fn a_cursor_of_an_earlier_release_skips_no_message() {
        let messages = rejected(7);
        for (cursor, expected) in [("0", "103"), ("3", "546"), ("9", ""), ("3.0123456789ab.ba9876543210", "103")] {
            let start = Start::from_cursor(cursor).expect("a cursor");
            let page = messages.page(start, 3, |kept| kept.control_id != "2");
            let listed = String::from_iter(page.messages.iter().map(|kept| kept.control_id.as_str()));
            assert_eq!(listed, expected, "{cursor}");
        }
    }

    #[test]
    fn a_cause_keeps_its_condition() {
        let cause = cause_of(&Fault::new(tessera_hl7::Condition::FieldMissing, "PID-3", "no ID"));
        assert_eq!(split_cause(&cause), Some(("PID-3: no ID", 101)));
        assert_eq!(split_cause("add it under [[hl7.sender]]"), None);
    }
}

//! Decides which of a destination's items is tried next, in logarithmic time. Times are monotonic milliseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use super::{Blocks, Outcome, Policy};
use crate::text::Message;

/// An item's rank and ID.
pub(super) type Slot = ((u8, u64), Vec<u8>);

/// The items of one key.
#[derive(Default)]
struct Line {
    slots: BTreeSet<Slot>,
    /// The last item that let the others pass, and when the line starts again after them.
    passed: Option<(Slot, u64)>,
    blocker: Option<Slot>,
    paused_until: Option<u64>,
    /// When it last had to wait. Lines take turns by this, and untried ones go first.
    tried: Option<u64>,
    failures: u32,
    /// The last one, with its time and item.
    error: Option<(u64, Slot, Message)>,
    is_busy: bool,
    /// A retry was asked for during the attempt.
    is_hurried: bool,
}

impl Line {
    fn head(&self) -> Option<&Slot> {
        let after = self.passed.as_ref().map_or(Unbounded, |(slot, _)| Excluded(slot));
        self.slots.range((after, Unbounded)).next()
    }

    fn resume(&mut self) {
        (self.passed, self.blocker, self.paused_until, self.tried, self.failures) = Default::default();
    }
}

#[derive(Default)]
pub(super) struct Schedule {
    lines: BTreeMap<Vec<u8>, Line>,
    ready: BTreeSet<(Option<u64>, Slot, Vec<u8>)>,
    paused: BTreeSet<(u64, Vec<u8>)>,
    pub waiting: usize,
    pub busy: usize,
    /// Attempts in a row that did not reach the destination.
    outages: u32,
    closed_until: u64,
    /// Spaces the retries after a failure, so that many failing keys do not flood the destination.
    retries_from: u64,
}

fn backoff_ms(policy: &Policy, failures: u32) -> u64 {
    (policy.backoff_ms.0 << failures.min(20)).min(policy.backoff_ms.1)
}

impl Schedule {
    /// Changes a line, and keeps `ready` and `paused` in step.
    fn edit<R>(&mut self, key: &[u8], change: impl FnOnce(&mut Line) -> R) -> R {
        let mut line = self.lines.remove(key).unwrap_or_default();
        if let Some(head) = line.head() {
            self.ready.remove(&(line.tried, head.clone(), key.to_vec()));
            self.paused.remove(&(line.paused_until.unwrap_or(0), key.to_vec()));
        }
        (self.waiting, self.busy) = (self.waiting - line.slots.len(), self.busy - usize::from(line.is_busy));
        let output = change(&mut line);
        (self.waiting, self.busy) = (self.waiting + line.slots.len(), self.busy + usize::from(line.is_busy));
        if !line.is_busy && line.head().is_none() {
            line.paused_until = line.passed.take().map(|(_, until)| until);
        }
        match (line.head(), line.paused_until) {
            _ if line.is_busy => {}
            (None, _) => return output,
            (Some(_), Some(until)) => _ = self.paused.insert((until, key.to_vec())),
            (Some(head), None) => _ = self.ready.insert((line.tried, head.clone(), key.to_vec())),
        }
        self.lines.insert(key.to_vec(), line);
        output
    }

    /// A new item also has an unreachable destination tried again soon.
    pub fn insert(&mut self, policy: &Policy, (key, slot): (&[u8], &Slot), now: u64, delay_ms: u64) {
        self.closed_until = self.closed_until.min(now + policy.backoff_ms.0);
        self.edit(key, |line| {
            line.slots.insert(slot.clone());
            if line.blocker.is_none() {
                (line.paused_until, line.tried) = ((delay_ms > 0).then_some(now + delay_ms), None);
            }
        });
    }

    pub fn remove(&mut self, key: &[u8], slot: &Slot) {
        self.edit(key, |line| {
            line.slots.remove(slot);
            line.error.take_if(|it| it.1 == *slot);
            if line.blocker.as_ref() == Some(slot) {
                line.resume();
            }
        });
    }

    /// Ends the pauses of a key and of the destination.
    pub fn hurry(&mut self, key: &[u8]) {
        self.closed_until = 0;
        self.edit(key, |line| if line.is_busy { line.is_hurried = true } else { line.resume() });
    }

    pub fn slots(&self, key: &[u8]) -> impl Iterator<Item = &Slot> {
        self.lines.get(key).into_iter().flat_map(|it| &it.slots)
    }

    pub fn errors(&self) -> impl Iterator<Item = &(u64, Slot, Message)> {
        self.lines.values().filter_map(|it| it.error.as_ref())
    }

    /// When [`Self::begin`] may next have an item, unless something changes.
    pub fn due(&self, policy: &Policy) -> Option<u64> {
        let ready = self.ready.first().map(|(tried, ..)| tried.map_or(0, |_| self.retries_from));
        let due = ready.into_iter().chain(self.paused.first().map(|it| it.0)).min()?;
        (self.busy < policy.concurrency).then_some(due.max(self.closed_until))
    }

    /// The item to try now. Its key is busy until [`Self::end`].
    pub fn begin(&mut self, policy: &Policy, now: u64) -> Option<Slot> {
        while let Some((_, key)) = self.paused.first().filter(|it| it.0 <= now).cloned() {
            self.edit(&key, |line| line.paused_until = None);
        }
        self.due(policy).filter(|due| *due <= now)?;
        let (_, slot, key) = self.ready.first()?.clone();
        self.edit(&key, |line| line.is_busy = true);
        Some(slot)
    }

    /// Returns the outcome's error, unless the key has had the same before.
    pub fn end(&mut self, policy: &Policy, (key, slot): (&[u8], &Slot), now: u64, outcome: Outcome) -> Option<Message> {
        let (mut new_error, outages) = (None, std::mem::take(&mut self.outages));
        if let Outcome::Retry { blocks, error, pause } = outcome {
            let until = |failures| now + pause.map_or(backoff_ms(policy, failures), |it| it.as_millis() as u64);
            match blocks {
                Blocks::Destination => (self.closed_until, self.outages) = (until(outages), outages.saturating_add(1)),
                Blocks::Key if error.is_some() => self.retries_from = now + policy.backoff_ms.0,
                Blocks::Key | Blocks::Nothing => {}
            }
            self.edit(key, |line| {
                let is_first = line.passed.is_none();
                new_error = error.clone().filter(|new| line.error.as_ref().is_none_or(|old| old.2 != *new));
                line.error = error.map(|it| (now, slot.clone(), it));
                (line.passed, line.blocker, line.paused_until) = match blocks {
                    Blocks::Destination => return,
                    Blocks::Key => (None, Some(slot.clone()), Some(until(line.failures))),
                    Blocks::Nothing => (Some((slot.clone(), until(line.failures))), None, None),
                };
                (line.tried, line.failures) = (Some(now), line.failures.saturating_add(is_first.into()));
            });
        }
        let is_hurried = self.edit(key, |line| {
            line.is_busy = false;
            std::mem::take(&mut line.is_hurried)
        });
        if is_hurried {
            self.hurry(key);
        }
        new_error
    }
}

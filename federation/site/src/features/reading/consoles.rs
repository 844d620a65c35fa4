//! Tells a console which of its topics have changed. A stamp says nothing about the change, so the console reads the
//! topic again through its authorised and audited operation.
//!
//! What time alone changes is announced when a console asks, so a node without consoles does no work.

use std::sync::Arc;
use std::time::Duration;

use event_listener::EventListener;
use strum::VariantArray;

use crate::features::consultation::Worklists;
pub use crate::store::wakeups::Topic;
use crate::{Caller, lock};

/// Every topic changes this often, for what nothing announces: an expired encounter, or a reader's new qualification.
const REFRESH_MS: u64 = 5 * 60_000;
/// A correction can concern any patient, and a consent any prompt. Their topics then change at most this often.
const ACCESS_PAUSE_MS: u64 = 25_000;
/// While a site's case can ring, time alone can start an alarm: a finding escalates, or a reserved emergency is released.
const RINGING_PAUSE_MS: u64 = 4_000;
const DEADLINE_PAUSE_MS: u64 = 1_000;

#[non_exhaustive]
pub struct Watch {
    pub topic: Topic,
    /// Differs after each change that concerns the user, and after a restart.
    pub stamp: u32,
    /// Completes once the stamp differs.
    pub changed: EventListener,
    /// Watch again after this long, because a change may be due that is announced only then.
    pub recheck_in: Option<Duration>,
}

pub struct Consoles {
    pub(crate) worklists: Arc<Worklists>,
}

impl Consoles {
    /// A signed-in user's topics.
    pub fn watch(&self, caller: &Caller) -> Vec<Watch> {
        self.announce_deadlines();
        let Worklists { standards, store, runtime, writer, laboratory, .. } = &*self.worklists;
        // A document that cannot be loaded must not stop the alarms.
        let is_reader = standards.roster(&caller.site).is_ok_and(|it| it.value.expert(&caller.user).is_some());
        let (now, today, access) = (runtime.monotonic(), standards.today().ok(), writer.changes.current().access);
        // Read after `access`, so that it includes every change that this counts.
        let facts = writer.changes.facts();
        let may_ring = self.worklists.book.ringing().iter().any(|it| it.involves(&caller.site));
        let has_access_changed = store.wakeups.with(caller, |watcher| {
            let is_fresh = watcher.refreshed.is_some_and(|(at, day)| now.since(at) < REFRESH_MS && day == today);
            if !is_fresh || watcher.is_reader != is_reader {
                watcher.advance(Topic::VARIANTS, u32::from_be_bytes(runtime.random()).max(1));
                watcher.is_reader = is_reader;
                (watcher.refreshed, watcher.access) = (Some((now, today)), Some((now, access)));
                watcher.facts = facts;
            } else if watcher.access.is_some_and(|(at, seen)| seen != access && now.since(at) >= ACCESS_PAUSE_MS) {
                watcher.access = Some((now, access));
                return true;
            }
            false
        });
        // The order book announces under its own lock, so it is not asked under the watchers'.
        let outdated = has_access_changed.then(|| laboratory.orders.topics_with_patients(caller));
        store.wakeups.with(caller, |watcher| {
            if let Some(topics) = outdated {
                watcher.follow_access_change(topics, facts);
            }
            let paused_ms = watcher.access.map_or(0, |(at, _)| ACCESS_PAUSE_MS.saturating_sub(now.since(at)));
            let watch = |&topic: &Topic| {
                let (stamp, changed) = watcher.watch(topic);
                let recheck_ms = match topic {
                    Topic::Alarm if may_ring => Some(RINGING_PAUSE_MS),
                    Topic::Patients | Topic::Prompts if paused_ms > 0 => Some(paused_ms),
                    _ => None,
                };
                Watch { topic, stamp, changed, recheck_in: recheck_ms.map(Duration::from_millis) }
            };
            Topic::VARIANTS.iter().map(watch).collect()
        })
    }

    /// The alarm of a ticket's holder. `None` if the ticket is not valid.
    pub fn watch_alarm(&self, ticket: &str) -> Option<Watch> {
        let holder = self.worklists.present_holder(ticket).ok()??;
        self.watch(&holder).into_iter().find(|it| it.topic == Topic::Alarm)
    }

    fn announce_deadlines(&self) {
        let mut until = lock(&self.worklists.store.wakeups.announced_until);
        let now = self.worklists.clock.now();
        let before = *until.get_or_insert(now);
        if now.0.abs_diff(before.0) >= DEADLINE_PAUSE_MS {
            *until = Some(now);
            self.worklists.announce_deadlines(before, now);
        }
    }
}

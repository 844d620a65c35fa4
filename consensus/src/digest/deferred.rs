//! A digest that is worked out when somebody asks for it, as it was behind any of the newest changes.
//!
//! A busy core applies dozens of batches between two certificates, and a signer learns only afterwards which one's end is to be
//! signed. Meanwhile the same counters change again and again: a pair that came and went is never expanded, and a bucket is hashed
//! once. Sums can be taken apart, so the way back to an earlier end is the same way.
//!
//! Invariants:
//! 1. The sums are those behind the first [`Recent::summed`] changes, and all changes from there on are kept.
//! 2. Adding changes waits for who works out a root only when [`RECENT_MAX`] of them are not summed.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use super::{Delta, StateDigest};
use crate::ids::Hash;
use crate::lock;

/// Changes that are kept, 8 MB: those of 24,000 records or more. A signer that is so far ahead of who asks signs the next time.
pub const RECENT_MAX: usize = 120_000;

/// See the module's header.
pub struct DeferredDigest(Arc<Shared>);

/// Locked in this order.
struct Shared {
    sums: Mutex<StateDigest>,
    recent: Mutex<Recent>,
}

#[derive(Default)]
struct Recent {
    /// How many came before these.
    forgotten: u64,
    deltas: VecDeque<Delta>,
    summed: u64,
}

impl Recent {
    fn count(&self) -> u64 {
        self.forgotten + self.deltas.len() as u64
    }

    /// What the sums must follow to be those behind `count` changes, no fewer than are forgotten.
    fn go_to(&mut self, count: u64) -> Vec<Delta> {
        let [from, to] = [std::mem::replace(&mut self.summed, count), count].map(|at| (at - self.forgotten) as usize);
        match from <= to {
            true => self.deltas.range(from..to).cloned().collect(),
            false => self.deltas.range(to..from).map(Delta::inverse).collect(),
        }
    }

    /// Forgets the oldest, as far as they are summed; whether there is room for so many more then.
    fn make_room(&mut self, more: usize) -> bool {
        let excess = (self.deltas.len() + more).saturating_sub(RECENT_MAX);
        let going = excess.min((self.summed - self.forgotten) as usize);
        self.deltas.drain(..going);
        self.forgotten += going as u64;
        going == excess
    }
}

impl DeferredDigest {
    pub fn new(sums: StateDigest) -> Self {
        Self(Arc::new(Shared { sums: Mutex::new(sums), recent: Mutex::default() }))
    }

    /// The changes of one batch.
    pub fn add(&mut self, deltas: Vec<Delta>) {
        while !lock(&self.0.recent).make_room(deltas.len().min(RECENT_MAX)) {
            drop(self.summed());
        }
        lock(&self.0.recent).deltas.extend(deltas);
    }

    /// Behind all changes. Waits for who works out a root.
    pub fn summed(&self) -> MutexGuard<'_, StateDigest> {
        let (mut sums, mut recent) = (lock(&self.0.sums), lock(&self.0.recent));
        let count = recent.count();
        sums.apply(&recent.go_to(count));
        sums
    }

    /// The root as it is now, for who may ask later.
    pub fn root(&self) -> DeferredRoot {
        DeferredRoot { known: OnceLock::new(), behind: Some((self.0.clone(), lock(&self.0.recent).count())) }
    }
}

/// The root of a digest at one moment.
#[derive(Clone)]
pub struct DeferredRoot {
    known: OnceLock<Option<Hash>>,
    behind: Option<(Arc<Shared>, u64)>,
}

impl DeferredRoot {
    /// Takes a microsecond or two for each change since another root was asked for, and is known from then on. `None` where more than
    /// [`RECENT_MAX`] changes have followed.
    pub fn get(&self) -> Option<Hash> {
        *self.known.get_or_init(|| {
            let (shared, count) = self.behind.as_ref()?;
            let (mut sums, mut recent) = (lock(&shared.sums), lock(&shared.recent));
            let deltas = (recent.forgotten <= *count).then(|| recent.go_to(*count))?;
            drop(recent);
            sums.apply(&deltas);
            Some(sums.root())
        })
    }
}

impl From<Hash> for DeferredRoot {
    fn from(root: Hash) -> Self {
        Self { known: Some(root).into(), behind: None }
    }
}

impl std::fmt::Debug for DeferredRoot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.known.fmt(f)
    }
}

//! What is wrong with a simulated machine, as its process and the checks see it.
//!
//! Set from outside, by [`super::Node`], and by the process where it finds out itself.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::hospital::SharedClock;

/// What is wrong with a machine now: its errors break no promise.
pub struct DiskHealth {
    /// From this entry on its software makes something else of the ledger.
    pub(super) errs_from: AtomicU64,
    pub(super) has_failed: AtomicBool,
    pub(super) are_full: AtomicBool,
    /// Bits have flipped in its ledger.
    pub(super) is_damaged: AtomicBool,
    pub(super) lies: AtomicBool,
    pub(super) forges: AtomicBool,
    pub(super) withholds: AtomicBool,
    pub(super) floods: AtomicBool,
    /// The core changed: its process gives way to one that takes its place in the new one, or follows.
    pub(super) turns: AtomicBool,
    /// The others went on to another core without it.
    pub(super) is_overtaken: AtomicBool,
    /// What the process knows of the clock. One that gives way hands it on: in the shipped program it is the same one.
    pub(super) clock: Mutex<Option<SharedClock>>,
    /// It found its own ledger to be another than the certified one.
    pub(super) is_misled: AtomicBool,
}

impl Default for DiskHealth {
    fn default() -> Self {
        let no = || AtomicBool::new(false);
        Self {
            errs_from: AtomicU64::new(u64::MAX),
            has_failed: no(),
            are_full: no(),
            is_damaged: no(),
            lies: no(),
            forges: no(),
            withholds: no(),
            floods: no(),
            turns: no(),
            is_overtaken: no(),
            clock: Mutex::default(),
            is_misled: no(),
        }
    }
}

impl DiskHealth {
    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    pub fn are_full(&self) -> bool {
        self.are_full.load(Ordering::Relaxed)
    }

    pub fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    /// Whether its process is to end when it meets that.
    pub fn ends_processes(&self) -> bool {
        self.has_failed() || self.is_damaged()
    }

    /// Whether it sends other pixels than it has.
    pub fn lies(&self) -> bool {
        self.lies.load(Ordering::Relaxed)
    }

    pub fn withholds(&self) -> bool {
        self.withholds.load(Ordering::Relaxed)
    }

    pub fn is_misled(&self) -> bool {
        self.is_misled.load(Ordering::Relaxed)
    }

    pub fn mislead(&self, misled: bool) {
        self.is_misled.store(misled, Ordering::Relaxed);
    }

    /// The process is about to give way to the next one.
    pub fn turn(&self, is_overtaken: bool) {
        self.is_overtaken.fetch_or(is_overtaken, Ordering::Relaxed);
        self.turns.store(true, Ordering::Relaxed);
    }

    /// Whether it sends more than anybody can answer.
    pub fn floods(&self) -> bool {
        self.floods.load(Ordering::Relaxed)
    }

    /// Whether it lies about the ledger.
    pub fn forges(&self) -> bool {
        self.forges.load(Ordering::Relaxed)
    }
}

//! What happened, in order: hashed whole, told in part.
//!
//! Every event (a packet with its bytes, a sync, a batch applied, a crash) goes into one BLAKE3 hash with its
//! simulated time. Two runs of one seed have the same hash, or something outside the seed decided. Some events are
//! also lines of the story that people read; breaches of promises are both. Counters say what a run met.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

use crate::clock;
use crate::runtime::lock;
use crate::timeline::{Recording, Timeline};

/// Breaches that one run keeps; the first ones explain the rest.
const BREACHES_MAX: usize = 8;

/// Events are hashed in pieces of this size.
const HASHED_BYTES: usize = 64 * 1024;

/// What was promised (DESIGN section 2), or must hold for the run to mean anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// P1: what was answered with success survives crashes, and ends certified.
    NothingLost,
    /// P2: every state is a prefix of one history; each command applies once, in its stream's order.
    OneHistory,
    /// P2, as those see it who ask: one order of all commands explains what each was told.
    OneOrder,
    /// P3: only what a quorum certified is believed, and signers keep to their guard.
    NothingForged,
    /// P4: nothing leaves a holder that it did not decide on fresh knowledge, and write down before.
    HolderDecides,
    /// P5: what was taken back opens nothing once the told time has passed.
    RevocationBites,
    /// P6: who is cut off goes on with what is there.
    CutOffNotShutDown,
    /// P7: what is replicated names no patient and no study.
    NobodyHoldsTheList,
    /// P8: what arrives is what was sent.
    WhatWasSent,
    /// An acknowledged consultation stays, with all that its experts wrote.
    NoCaseLost,
    /// A reading has at most one valid assignee.
    OneAssignee,
    /// A consultation's missed deadline is announced.
    NoneSilentlyLate,
    /// A consultation's images open only under an assignment.
    AccessByAssignment,
    /// After a wrong merge is undone, nobody reaches the other person's images.
    RightPerson,
    /// Whatever others send, a node keeps no more than it has room for.
    Bounded,
    /// After the faults stop, all pending work finishes in bounded time.
    Liveness,
    /// The node's own assertions.
    NoPanic,
}

impl Promise {
    /// All that are checked, in the order in which people read them.
    pub const ALL: [Self; 17] = [
        Self::NothingLost,
        Self::OneHistory,
        Self::OneOrder,
        Self::NothingForged,
        Self::HolderDecides,
        Self::RevocationBites,
        Self::CutOffNotShutDown,
        Self::NobodyHoldsTheList,
        Self::WhatWasSent,
        Self::NoCaseLost,
        Self::OneAssignee,
        Self::NoneSilentlyLate,
        Self::AccessByAssignment,
        Self::RightPerson,
        Self::Bounded,
        Self::Liveness,
        Self::NoPanic,
    ];

    /// Whether anything happened in a run that could have broken it.
    pub fn was_tested(self, record: &Record) -> bool {
        let by: &[&str] = match self {
            Self::HolderDecides => &["retrieval served", "retrieval refused: denied", "retrieval refused: stale"],
            Self::RevocationBites => &[
                "refused after it was taken back",
                "taken back before the images were there",
                "refused what was denied before",
            ],
            Self::CutOffNotShutDown => &["read while others are cut off"],
            Self::WhatWasSent => &["object kept"],
            Self::NoCaseLost | Self::OneAssignee => &["consultation requested"],
            Self::NoneSilentlyLate => &["reading escalated", "consultation overdue", "critical finding escalated"],
            Self::AccessByAssignment => &["opened by an assignment"],
            Self::RightPerson => &["merge undone"],
            Self::Bounded => &["flood"],
            _ => return true,
        };
        by.iter().any(|name| record.counters.contains_key(name))
    }

    /// What it says to people; a new one is listed in [`Promise::ALL`] too.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::NothingLost => "Acknowledged data is never lost and ends up in the certified ledger.",
            Self::OneHistory => "All nodes have the same history, with each registration applied once and in order.",
            Self::OneOrder => "A single order of registrations explains every response that hospitals received.",
            Self::NothingForged => {
                "Nodes trust only what a quorum of the core has signed, and no node signs two histories."
            }
            Self::HolderDecides => {
                "No image leaves a hospital until that hospital has authorised it on fresh state and recorded the \
                 disclosure."
            }
            Self::RevocationBites => "A revoked consent authorises nothing once the stated time has passed.",
            Self::CutOffNotShutDown => "A disconnected hospital continues to ingest images and to show those it has.",
            Self::NobodyHoldsTheList => "The replicated data identifies no patient and no study.",
            Self::WhatWasSent => "Images arrive unmodified, whoever sends them and wherever the connection breaks.",
            Self::NoCaseLost => "An acknowledged consultation keeps its reports and findings, and enters the ledger.",
            Self::OneAssignee => "A reading has at most one valid assignee, and only that expert's report counts.",
            Self::NoneSilentlyLate => "Every missed deadline of a consultation is announced to the requester.",
            Self::AccessByAssignment => {
                "A consultation's images open only for its assignee, until the assignment ends."
            }
            Self::RightPerson => {
                "Within 2 s of learning that a merge was undone, a hospital shows nothing that rested on it."
            }
            Self::Bounded => "A peer that floods a hospital with requests gets no more than its share of resources.",
            Self::Liveness => "Once all faults have ended, all pending work completes promptly.",
            Self::NoPanic => "No node panics on a state that it considers impossible.",
        }
    }
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NothingLost => "P1 no lost study",
            Self::OneHistory => "P2 one history",
            Self::OneOrder => "P2 one history, linearizable",
            Self::NothingForged => "P3 no forgery",
            Self::HolderDecides => "P4 the holder decides",
            Self::RevocationBites => "P5 revocation takes effect",
            Self::CutOffNotShutDown => "P6 offline operation",
            Self::NobodyHoldsTheList => "P7 no patient list",
            Self::WhatWasSent => "P8 transfer integrity",
            Self::NoCaseLost => "no lost consultation",
            Self::OneAssignee => "one assignee per reading",
            Self::NoneSilentlyLate => "no silent delay",
            Self::AccessByAssignment => "access follows the assignment",
            Self::RightPerson => "no access to the wrong person",
            Self::Bounded => "bounded memory and queues",
            Self::Liveness => "liveness",
            Self::NoPanic => "no panic",
        })
    }
}

/// A promise that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    pub at_ms: u64,
    pub promise: Promise,
    pub what: String,
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BROKEN {} at {} ms: {}", self.promise, self.at_ms, self.what)
    }
}

/// What is left when a run is over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub hash: blake3::Hash,
    pub events: u64,
    pub story: Vec<String>,
    pub breaches: Vec<Breach>,
    pub counters: BTreeMap<&'static str, u64>,
    pub recording: Recording,
}

/// Clones write to the same journal.
#[derive(Clone, Default)]
pub struct Journal(Arc<Mutex<Pages>>);

#[derive(Default)]
struct Pages {
    hasher: blake3::Hasher,
    /// What is not hashed yet: large pieces are hashed several times as fast as small ones.
    unhashed: Vec<u8>,
    events: u64,
    story: Vec<String>,
    breaches: Vec<Breach>,
    /// By the place of the name in the program, which is faster found than its text.
    counters: BTreeMap<(usize, usize), (&'static str, u64)>,
    timeline: Timeline,
}

/// What is written down before the simulation begins has no time.
fn now_ns() -> u64 {
    clock::now_ns().unwrap_or_default()
}

impl Pages {
    fn hash(&mut self, name: &str, parts: &[&[u8]]) {
        self.unhashed.extend_from_slice(&now_ns().to_be_bytes());
        for part in [name.as_bytes()].iter().chain(parts) {
            self.unhashed.extend_from_slice(&(part.len() as u32).to_be_bytes());
            self.unhashed.extend_from_slice(part);
        }
        if self.unhashed.len() >= HASHED_BYTES {
            self.hasher.update(&self.unhashed);
            self.unhashed.clear();
        }
        self.events += 1;
    }
}

impl Journal {
    /// An event that only the hash and a counter keep. `parts` are whatever tells it from others.
    pub fn event(&self, name: &'static str, parts: &[&[u8]]) {
        let mut pages = lock(&self.0);
        pages.hash(name, parts);
        pages.counters.entry((name.as_ptr().addr(), name.len())).or_insert((name, 0)).1 += 1;
    }

    /// An event that people read.
    pub fn tell(&self, line: &str) {
        let mut pages = lock(&self.0);
        pages.hash("story", &[line.as_bytes()]);
        let now_ms = now_ns() / 1_000_000;
        pages.story.push(format!("{:>4}.{:03} s  {line}", now_ms / 1000, now_ms % 1000));
    }

    /// A promise does not hold.
    pub fn breach(&self, promise: Promise, what: String) {
        let breach = Breach { at_ms: now_ns() / 1_000_000, promise, what };
        if lock(&self.0).breaches.len() < BREACHES_MAX {
            self.tell(&breach.to_string());
            lock(&self.0).breaches.push(breach);
        }
    }

    pub fn has_breaches(&self) -> bool {
        !lock(&self.0).breaches.is_empty()
    }

    /// Where to tell what people should see on a page, at its time; the hash does not know of it.
    pub fn timeline(&self) -> Timeline {
        lock(&self.0).timeline.clone()
    }

    pub fn record(&self) -> Record {
        let pages = lock(&self.0);
        let mut counters = BTreeMap::new();
        pages.counters.values().for_each(|(name, count)| *counters.entry(*name).or_default() += count);
        Record {
            hash: pages.hasher.clone().update(&pages.unhashed).finalize(),
            events: pages.events,
            story: pages.story.clone(),
            breaches: pages.breaches.clone(),
            counters,
            recording: pages.timeline.recording(),
        }
    }
}

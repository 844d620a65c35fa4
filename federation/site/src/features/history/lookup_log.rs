//! Who looked a patient up here: a lookup across sites is a disclosure (DESIGN section 6), so it is written down, durably,
//! before it is answered, and the patient can ask for it.
//!
//! The records are a hash chain, sealed on this node's disk. Invariants:
//! 1. What can't be written down is not answered.
//! 2. At the first record of a new day, and at the latest when the node notices that a day is over, the chain's head of
//!    the days before goes into the ledger, in the same write: from then on no record of them can be changed, taken out
//!    or put in without [`Member::check_lookups`] telling.
//! 3. A day ends by evidence (`Member::surely`) or with a record of a later day, behind which none of it can come: a
//!    clock that is ahead ends no day to which records are still added.
//!
//! Not here: images shown to other sites, which are disclosures in the ledger; and whether a lookup is allowed, which
//! waits for sign-in. A site's records name its own lookups only; other sites have their own.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{Hash, Lane, SiteId, UnixMillis};
use tessera_federation::machine;
use tessera_federation::outbox::{Draft, OutboxError};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AUDIT_ANCHOR, AuditAnchorPublic};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::history::Person;
use super::registrar::matter_of_nothing;
use super::vault::Shelf;
use super::{Member, locked, rfc3339};
use crate::control::wire::{LookupShown, LookupsCall, LookupsDone};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// How often it is looked whether a day is over.
const ANCHOR_EVERY: Duration = Duration::from_secs(60);
/// Lookups of one patient that are shown, newest first.
const SHOWN_MAX: usize = 1000;

/// Days of which the ledger may have a head of this node: a century.
const DAYS_MAX: usize = 36_525;
/// Days that a warning names.
const DAYS_NAMED: usize = 5;

/// Characters that are kept of a user's name.
const USER_CHARS_MAX: usize = 200;

/// For what a patient was looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Occasion {
    History,
    Consents,
    /// A consent was taken back that another site recorded.
    Revocation,
    Fetch,
}

impl Occasion {
    const fn words(self) -> &'static str {
        match self {
            Self::History => "history",
            Self::Consents => "consents",
            Self::Revocation => "revocation of a consent",
            Self::Fetch => "fetch",
        }
    }
}

/// Who looks up, and for what.
#[derive(Clone, Copy, Debug)]
pub struct Asked<'a> {
    pub occasion: Occasion,
    /// As named with the request; empty when it named nobody.
    pub user: &'a str,
}

/// One record of the chain.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Lookup {
    previous: Hash,
    time_ms: u64,
    /// In whose day it counts, by the federation's time: never before the one before it, and never in a day to come.
    counts_ms: u64,
    occasion: Occasion,
    user: String,
    /// The number that was asked for, and those that links led to.
    identifiers: Vec<Identifier>,
    /// Examinations that were found.
    studies: u32,
}

/// Where the chain stands.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Head {
    hash: Hash,
    /// Records so far; the next one's number.
    count: u64,
    /// When the newest record counts.
    counts_ms: u64,
    /// Records that the ledger has no head of yet.
    open: u64,
}

impl Default for Head {
    fn default() -> Self {
        Self { hash: Hash::blake3(&[b"tessera v1 lookups"]), count: 0, counts_ms: 0, open: 0 }
    }
}

impl Head {
    /// The beginning of the newest record's day.
    fn day(&self) -> u64 {
        self.counts_ms / DAY_MS * DAY_MS
    }

    /// `None`: no record is open, or their day is not over at `now_ms`.
    fn anchor(&self, site: &SiteId, now_ms: u64) -> Option<AuditAnchorPublic> {
        let from = self.day();
        (self.open > 0 && from + DAY_MS <= now_ms).then(|| AuditAnchorPublic {
            version: v1::VERSION,
            site: site.clone(),
            from: UnixMillis(from),
            until: UnixMillis(from + DAY_MS),
            records: self.open,
            head: self.hash,
        })
    }

    fn after(&self, lookup: &Lookup) -> Self {
        let hash = Hash::blake3(&[b"tessera v1 lookup", &encode(lookup)]);
        Self { hash, count: self.count + 1, counts_ms: lookup.counts_ms, open: self.open + 1 }
    }
}

/// What came of computing the whole chain again and holding it against the ledger.
#[derive(Debug, Default, PartialEq, Eq)]
struct Checked {
    records: u64,
    /// Days of which the ledger has this very head.
    confirmed: u64,
    /// Beginnings of the days of which it has another one of this node.
    others: Vec<u64>,
    /// And of those of which there are no records here.
    gone: Vec<u64>,
}

impl Checked {
    /// An older copy of the directory that was put back is no tampering, but a patient who asks must hear of it.
    fn warnings(&self) -> Vec<String> {
        let days = |days: &[u64]| {
            let named = days.iter().take(DAYS_NAMED).map(|day| rfc3339(*day).chars().take(10).collect::<String>());
            let more = if days.len() > DAYS_NAMED { ", ..." } else { "" };
            format!("{} days ({}{more})", days.len(), named.collect::<Vec<_>>().join(", "))
        };
        let gone = (!self.gone.is_empty()).then(|| {
            format!(
                "this directory was restored from an older backup: the ledger shows that this node logged lookups on \
                 {}, but the local log has none of them; a newer backup has them",
                days(&self.gone)
            )
        });
        let others = (!self.others.is_empty()).then(|| {
            format!(
                "on {} the lookup log does not match this node's anchor in the ledger: either the node continued from \
                 an older backup, or the records were altered",
                days(&self.others)
            )
        });
        gone.into_iter().chain(others).collect()
    }
}

fn draft(anchor: &AuditAnchorPublic) -> Draft {
    let (kind, matter) = (AUDIT_ANCHOR, matter_of_nothing());
    Draft { lane: Lane::Bulk, kind, public: anchor.to_bytes(), sealed: None, matter }
}

fn number(count: u64) -> [u8; 8] {
    count.to_be_bytes()
}

impl Member {
    fn head(&self) -> anyhow::Result<Head> {
        Ok(self.vault.get(&**self.archive.engine(), Shelf::LookupHead, b"head")?.unwrap_or_default())
    }

    fn lookup(&self, at: u64) -> anyhow::Result<Option<Lookup>> {
        Ok(self.vault.get(&**self.archive.engine(), Shelf::Lookups, &number(at))?)
    }

    /// Writes down that `person` was looked up; when this returns, it survives a power failure.
    pub(super) async fn note_lookup(&self, person: &Person, asked: Asked<'_>) -> anyhow::Result<()> {
        let ticket = {
            let _turn = locked(&self.lookups);
            let head = self.head()?;
            let counts_ms = self.surely().0.max(head.counts_ms);
            let anchor = head.anchor(&self.config.default_site().id, counts_ms);
            let lookup = Lookup {
                previous: head.hash,
                time_ms: self.recorded_now().0,
                counts_ms,
                occasion: asked.occasion,
                user: asked.user.trim().chars().take(USER_CHARS_MAX).collect(),
                studies: u32::try_from(person.found.current().len()).unwrap_or(u32::MAX),
                identifiers: person.identifiers.clone(),
            };
            let written = |head: Head| {
                let mut batch = Batch::new();
                self.vault.put(&mut batch, Shelf::Lookups, &number(head.count), &lookup);
                self.vault.put(&mut batch, Shelf::LookupHead, b"head", &head.after(&lookup));
                batch
            };
            match anchor.map(|anchor| self.outbox.enqueue(vec![draft(&anchor)], written(Head { open: 0, ..head }))) {
                // The core has long been out of reach: the day goes without an anchor of its own, the next one covers its records
                // too, and lookups go on (P6).
                None | Some(Err(OutboxError::Full { .. })) => self.outbox.enqueue(Vec::new(), written(head))?,
                Some(anchored) => anchored?,
            }
        };
        self.durable(ticket).await.context("lookup refused: cannot write it to the lookup log")
    }

    /// Brings the head of a day that is over into the ledger; where the outbox is full, not yet.
    fn anchor_lookups(&self, now_ms: u64) -> anyhow::Result<()> {
        let _turn = locked(&self.lookups);
        let head = self.head()?;
        if let Some(anchor) = head.anchor(&self.config.default_site().id, now_ms) {
            let mut batch = Batch::new();
            self.vault.put(&mut batch, Shelf::LookupHead, b"head", &Head { open: 0, ..head });
            self.outbox.enqueue(vec![draft(&anchor)], batch)?;
            self.wake_sender();
        }
        Ok(())
    }

    /// What the command line asks.
    pub async fn lookups(self: &Arc<Self>, call: LookupsCall) -> anyhow::Result<LookupsDone> {
        let member = self.clone();
        tokio::task::spawn_blocking(move || member.lookups_of(call.id.as_deref())).await?
    }

    /// Who looked a patient up at this node, newest first, by the whole chain: nothing beside it could leave one out.
    fn lookups_of(&self, id: Option<&str>) -> anyhow::Result<LookupsDone> {
        let identifier = id.map(|id| self.parse_patient(id)).transpose()?;
        let mut meant = identifier.as_ref().map_or(Ok(Vec::new()), |typed| self.meanings(typed))?;
        meant.extend(identifier.clone());
        let patient = identifier.as_ref().map(Identifier::to_string).unwrap_or_default();
        let mut done = LookupsDone { patient, ..LookupsDone::default() };
        let mut newest = VecDeque::new();
        let checked = self.check_lookups(&mut |lookup| {
            if !meant.iter().any(|identifier| lookup.identifiers.contains(identifier)) {
                return;
            }
            newest.push_front(LookupShown {
                time: rfc3339(lookup.time_ms),
                occasion: lookup.occasion.words().to_owned(),
                user: lookup.user,
                studies: lookup.studies,
            });
            done.more |= newest.len() > SHOWN_MAX;
            newest.truncate(SHOWN_MAX);
        })?;
        done.lookups = newest.into();
        (done.checked, done.days_confirmed, done.warnings) = (checked.records, checked.confirmed, checked.warnings());
        Ok(done)
    }

    /// Computes the whole chain again and holds it against the ledger. An error names the first record that is not as
    /// it was written down after the one before.
    fn check_lookups(&self, see: &mut dyn FnMut(Lookup)) -> anyhow::Result<Checked> {
        let (stored, mut head, mut heads) = (self.head()?, Head::default(), BTreeMap::new());
        while head.count < stored.count {
            let lookup = self.lookup(head.count)?.with_context(|| missing(head.count))?;
            ensure!(lookup.previous == head.hash, "the record of lookup {} was altered", head.count);
            head = head.after(&lookup);
            heads.insert(head.day(), head.hash);
            see(lookup);
        }
        ensure!(head.hash == stored.hash, "the newest lookup record was altered");
        let mut checked = Checked { records: stored.count, ..Checked::default() };
        for (day, anchored) in self.anchored()? {
            match heads.get(&day) {
                Some(head) if anchored.contains(head) => checked.confirmed += 1,
                Some(_) => checked.others.push(day),
                None => checked.gone.push(day),
            }
        }
        Ok(checked)
    }

    /// The heads of this node that the ledger has, by the beginnings of their days. Of one day there is more than one
    /// where the configured site has changed.
    fn anchored(&self) -> anyhow::Result<BTreeMap<u64, Vec<Hash>>> {
        let mut anchored: BTreeMap<u64, Vec<Hash>> = BTreeMap::new();
        for index in machine::anchors(self.replica.view(), &self.node, DAYS_MAX)? {
            let entry = self.replica.entry(index)?.context("the state refers to an entry that is not in the ledger")?;
            let anchor = AuditAnchorPublic::from_bytes(&Leaf::from_bytes(&entry.leaf)?.command.body.public)?;
            anchored.entry(anchor.from.0).or_default().push(anchor.head);
        }
        Ok(anchored)
    }
}

fn missing(at: u64) -> String {
    format!("the record of lookup {at} is missing")
}

/// Anchors the days as they end.
pub async fn anchor(member: Arc<Member>) {
    loop {
        tokio::time::sleep(ANCHOR_EVERY).await;
        if let Err(error) = member.anchor_lookups(member.surely().0) {
            tracing::warn!(why = format!("{error:#}"), "failed to anchor the day's lookups; will retry");
        }
    }
}

#[cfg(test)]
#[path = "../../tests/lookup_log.rs"]
mod tests;

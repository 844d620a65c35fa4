//! Reports the counts of critical findings to regulators, without showing other members that there were any.
//!
//! A case can be linked to its patient by time, so a finding must cause no ledger entry, not even a sealed or a delayed
//! one. Instead, a node that has requested a consultation seals its running totals to each regulator when it starts and
//! once a day. Neither the time nor the size of that entry depends on the findings.
//!
//! A tally changes no replicated state, so it is the payload of a no-op command, which every protocol accepts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::wire::v1::CommandBody;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{Lane, NodeId, UnixMillis};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{SealingKey, open_sealed, seal_to};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::HpkeSealed;
use tessera_federation::wire::v2::CaseStep;
use tessera_storage::engine::Batch;

use super::{CONSULTATION_COUNTS, CaseFigures, Counts, Group};
use crate::features::consultation::wire::{Entry, Event};
use crate::features::consultation::{CaseState, CaseWriter, count_step};
use crate::retry::{Round, retry_on_error};
use crate::store::tables;
use crate::submission::CommandContext;
use crate::{DAY_MS, Result};

/// Begins the command's payload.
const LABEL: &[u8] = b"tessera/tally/1\0";
/// Every tally is padded to this size. Rows that do not fit wait for the next one.
const TALLY_BYTES: usize = 1_000;
const INTERVAL_MS_MIN: u64 = 1_000;
const RETRY_PAUSE: Duration = Duration::from_secs(600);

tables! {
    /// The counts of critical findings that the regulators were last sent.
    SENT_TALLIES: Table<(), Sent> {
        number: Prefix::Statistics, scope: Federation, key: Fixed(b"sent-tallies"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// The counts of critical findings between this node's sites since each restore.
    FINDINGS_SINCE_RESTORES: Table<(), Totals> {
        number: Prefix::Statistics, scope: Federation, key: Fixed(b"findings-since-restores"), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Findings {
    pub raised: u64,
    pub told: u64,
    pub in_time: u64,
}

/// A group without an expert, and the time of the restore at which its count began, or 0. A regulator adds up the highest
/// count of each series, so findings that a restore has lost do not mask later ones.
pub(crate) type Series = (Group, u64);
/// Running totals.
pub(crate) type Tally = Vec<(Series, Findings)>;
type Totals = BTreeMap<Series, Findings>;
/// What each row said when it was last sent.
type Sent = BTreeMap<Series, (Findings, UnixMillis)>;

impl Findings {
    pub const fn of(counts: &Counts) -> Self {
        Self { raised: counts.critical, told: counts.critical_told, in_time: counts.critical_in_time }
    }

    pub fn merge(&mut self, other: Self, combine: fn(u64, u64) -> u64) {
        self.raised = combine(self.raised, other.raised);
        self.told = combine(self.told, other.told);
        self.in_time = combine(self.in_time, other.in_time);
    }
}

/// The rows that fit, changed ones first. The others are repeated in turn, for a regulator that has missed them.
fn select(mut rows: Tally, sent: &Sent) -> Tally {
    rows.retain(|(_, findings)| *findings != Findings::default());
    rows.sort_by_cached_key(|(series, findings)| {
        let last = sent.get(series);
        (last.is_some_and(|it| it.0 == *findings), last.map(|it| it.1), Reverse(series.0.month))
    });
    // The length and the number of rows take up to two bytes each.
    let mut bytes = 4;
    let fitting = rows.into_iter().take_while(|row| {
        bytes += encode(row).len();
        bytes <= TALLY_BYTES
    });
    fitting.collect()
}

fn pad(rows: &Tally) -> Vec<u8> {
    let encoded = encode(rows);
    let mut padded = (encoded.len() as u16).to_be_bytes().to_vec();
    padded.extend(encoded);
    padded.resize(TALLY_BYTES, 0);
    padded
}

fn unpad(padded: &[u8]) -> Option<Tally> {
    let (length, rest) = padded.split_first_chunk::<2>()?;
    decode("tally", rest.get(..usize::from(u16::from_be_bytes(*length)))?, TALLY_BYTES).ok()
}

fn binding(author: &NodeId) -> Vec<u8> {
    [LABEL, encode(author).as_slice()].concat()
}

/// The tally that a command seals to this key, if it is one.
pub(crate) fn open_tally(sealing: &SealingKey, body: &CommandBody) -> Option<Tally> {
    let payload = body.public.strip_prefix(LABEL).filter(|_| body.kind == KIND_NOTHING)?;
    let sealed = HpkeSealed::from_bytes(payload).ok()?;
    let padded = open_sealed(sealing, Envelope::Statistics, &binding(&body.stream.node), &sealed).ok()?;
    unpad(&padded)
}

/// When the finding that an entry raises or tells was raised.
pub(crate) fn raised_at(state: &CaseState, entry: &Entry) -> Option<UnixMillis> {
    let id = match &entry.event {
        Event::Acknowledged { finding, .. } | Event::Phoned { finding, .. } => *finding,
        _ => entry.id,
    };
    state.critical.iter().find(|it| it.id == id).map(|it| it.at)
}

impl CaseWriter {
    /// Counts steps in the series of the last restore before their finding was raised. Findings from other nodes stay
    /// in the first series, because they return after a restore. Hold the book's lock.
    pub(crate) fn count_since_restore(
        &self,
        batch: &mut Batch,
        mut steps: Vec<(Group, UnixMillis, CaseStep)>,
    ) -> Result<()> {
        steps.retain(|(group, ..)| {
            self.config.is_own(&group.requester) && group.provider.as_ref().is_some_and(|it| self.config.is_own(it))
        });
        let Some(restore) = self.store.restored().filter(|_| !steps.is_empty()) else { return Ok(()) };
        let mut totals: Totals = FINDINGS_SINCE_RESTORES.get(&self.store, &())?.unwrap_or_default();
        for (group, raised, step) in steps {
            let restores = totals.keys().map(|it| it.1).chain([restore.at.0]);
            let Some(since) = restores.filter(|at| *at <= raised.0).max() else { continue };
            let mut counts = Counts::default();
            count_step(&mut counts, step);
            totals.entry((group, since)).or_default().merge(Findings::of(&counts), u64::saturating_add);
        }
        FINDINGS_SINCE_RESTORES.put(&self.store, batch, &(), &totals);
        Ok(())
    }
}

impl CaseFigures {
    /// Looks at the time with each certificate. No change of a case may cause a tally.
    pub(crate) async fn run_tallies(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        let interval_ms = (self.tally_interval_ms)().unwrap_or(DAY_MS).max(INTERVAL_MS_MIN);
        let mut sent_in = None;
        loop {
            let (advanced, period) = (self.ledger.on_advance(), Some(self.clock.now().0 / interval_ms));
            if sent_in == period {
                advanced.await;
            } else if retry_on_error(self.send_tally(), "tallies")? == Round::Done {
                sent_in = period;
            } else {
                self.runtime.sleep(RETRY_PAUSE).await;
            }
        }
    }

    pub(crate) fn send_tally(&self) -> Result<()> {
        let mut totals = Totals::new();
        for (group, counts) in CONSULTATION_COUNTS.select(&self.store, |row| self.config.is_own(&row.0.requester))? {
            let total = totals.entry((Group { expert: None, ..group }, 0)).or_default();
            total.merge(Findings::of(&counts), u64::saturating_add);
        }
        // Any request makes a group, and requests are public.
        if totals.is_empty() {
            return Ok(());
        }
        // Read second, so that a finding which is raised meanwhile cannot count in two series.
        let later: Totals = FINDINGS_SINCE_RESTORES.get(&self.store, &())?.unwrap_or_default();
        for (series, findings) in later {
            totals.entry((series.0.clone(), 0)).or_default().merge(findings, u64::saturating_sub);
            totals.insert(series, findings);
        }
        let mut sent: Sent = SENT_TALLIES.get(&self.store, &())?.unwrap_or_default();
        let rows = select(Vec::from_iter(totals), &sent);
        let (padded, bound_to, mut rng) = (pad(&rows), binding(&self.ledger.node()), self.runtime.rng());
        let drafts = self.ledger.regulators()?.into_iter().filter_map(|regulator| {
            let sealed = seal_to(&regulator, Envelope::Statistics, &bound_to, &padded, &mut rng).ok()?;
            let payload = [LABEL, sealed.to_bytes().as_slice()].concat();
            Some(CommandContext::None.draft(Lane::Bulk, KIND_NOTHING, payload, None))
        });
        let drafts = Vec::from_iter(drafts);
        if drafts.is_empty() {
            return Ok(());
        }
        let (now, mut batch) = (self.clock.now(), Batch::new());
        sent.extend(rows.into_iter().map(|(series, findings)| (series, (findings, now))));
        SENT_TALLIES.put(&self.store, &mut batch, &(), &sent);
        self.writer.commands.enqueue(drafts, batch).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use tessera_clinical::consultation::Service;

    use super::*;

    fn row(month: u32) -> (Series, Findings) {
        let (requester, provider) = ("township".parse().unwrap(), Some("county".parse().unwrap()));
        let group = Group { month, requester, provider, service: Service::Hosted, expert: None };
        ((group, 0), Findings { raised: 3, told: 2, in_time: 1 })
    }

    #[test]
    fn the_format_is_frozen() {
        assert!(
            pad(&vec![row(202_605)])
                .starts_with(b"\0\x1b\x01\xed\xae\x0c\x08township\x01\x06county\x02\0\0\x03\x02\x01\0")
        );
    }

    #[test]
    fn rows_that_do_not_fit_take_turns_and_a_changed_one_goes_first() {
        let (mut rows, mut sent) = (Vec::from_iter((2001..=2100).map(|year| row(year * 100 + 1))), Sent::new());
        for day in 0..6 {
            rows[50].1.raised += 1;
            let received = unpad(&pad(&select(rows.clone(), &sent))).unwrap();
            assert_eq!(received.len(), 38);
            assert!(day < 3 || received[0] == rows[50]);
            sent.extend(received.into_iter().map(|(series, findings)| (series, (findings, UnixMillis(day)))));
        }
        assert_eq!(sent.values().filter(|it| it.1 >= UnixMillis(3)).count(), rows.len());
    }
}

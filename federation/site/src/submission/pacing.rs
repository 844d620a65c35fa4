//! How much the submitter sends and how often: batch size, backoff after refusals, and starvation detection.
//!
//! Each lane is paced on its own, so that a revocation never waits for a refused registration. Times are monotonic.

use tessera_consensus::Lane;
use tessera_consensus::kernel::Refusal;
use tessera_consensus::wire::v1::{BATCH_BYTES_MAX, Submission};
use tessera_federation::outbox::Answer;

const BATCH_COMMANDS_MAX: usize = 128;
/// The batch grows slowly, because one that is too large for the link costs a timeout at each core node.
const BATCH_GROWTH: usize = 8;
/// A command is normally certified within seconds.
const STARVED_AFTER_MS: u64 = 120_000;
const REFUSAL_PAUSE_MS_MIN: u64 = 1_000;
const REFUSAL_PAUSE_MS_MAX: u64 = 60_000;

/// Why the core does not accept this node's commands. They stay in the outbox, because the cause may go away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CoreRefusal {
    #[error("the core cannot decode them; either this node or the core needs an upgrade")]
    Malformed,
    #[error("this node is not a member of the federation yet")]
    UnknownNode,
    #[error("this node is not an active member of the federation")]
    NotActive,
    #[error("this node is read-only")]
    ReadOnly,
    #[error("the signature does not match this node's command key in the ledger")]
    BadSignature,
    #[error("this node has reached its daily write quota; the core's operators can raise it")]
    OverQuota,
    #[error("a newer incarnation of this node has written to the ledger")]
    StaleIncarnation,
    #[error("an earlier command is missing")]
    Gap,
    #[error("they are already in the ledger")]
    Repeated,
    #[error("they begin an epoch without a recovery decision")]
    NoRecovery,
}

impl CoreRefusal {
    fn of(answer: &Answer) -> Option<Self> {
        Some(match answer {
            Answer::Taken(_) | Answer::Later | Answer::Gap => return None,
            Answer::Malformed => Self::Malformed,
            Answer::Refused(Refusal::UnknownOrigin) => Self::UnknownNode,
            Answer::Refused(Refusal::NotActive) => Self::NotActive,
            Answer::Refused(Refusal::ReadOnly) => Self::ReadOnly,
            Answer::Refused(Refusal::BadSignature) => Self::BadSignature,
            Answer::Refused(Refusal::OverQuota) => Self::OverQuota,
            Answer::Refused(Refusal::StaleIncarnation) => Self::StaleIncarnation,
            Answer::Refused(Refusal::Gap { .. }) => Self::Gap,
            Answer::Refused(Refusal::Repeated) => Self::Repeated,
            Answer::Refused(Refusal::NoRecovery) => Self::NoRecovery,
        })
    }
}

/// The core is refusing this node's commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refused {
    pub why: CoreRefusal,
    pub for_ms: u64,
    pub retry_in_ms: u64,
}

/// The ledger grows without this node's commands. Censorship cannot be proved, but its victim can measure it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Starved {
    pub for_ms: u64,
    /// Entries of other nodes that were certified meanwhile.
    pub entries: u64,
}

#[derive(Clone, Copy, Debug)]
struct RefusalBackoff {
    why: CoreRefusal,
    since_ms: u64,
    pause_ms: u64,
    retry_at_ms: u64,
}

/// A lane's oldest pending command, with the time and the ledger size at which it became the oldest.
#[derive(Clone, Copy, Debug)]
struct Oldest {
    position: u64,
    since_ms: u64,
    size: u64,
}

#[derive(Debug)]
struct LanePacing {
    batch_size: usize,
    refusal: Option<RefusalBackoff>,
    oldest: Option<Oldest>,
}

#[derive(Debug)]
pub(super) struct Pacing([LanePacing; 2]);

impl Default for Pacing {
    fn default() -> Self {
        Self([(); 2].map(|()| LanePacing { batch_size: BATCH_COMMANDS_MAX, refusal: None, oldest: None }))
    }
}

impl Pacing {
    fn lane(&mut self, lane: Lane) -> &mut LanePacing {
        &mut self.0[usize::from(lane == Lane::Bulk)]
    }

    /// How many commands may be sent now; `None` during the backoff after a refusal.
    pub fn allowance(&mut self, lane: Lane, now_ms: u64) -> Option<usize> {
        let lane = self.lane(lane);
        lane.refusal.is_none_or(|refusal| now_ms >= refusal.retry_at_ms).then_some(lane.batch_size)
    }

    /// Takes the core nodes' answers to a batch of `sent` commands. Returns a refusal the first time it occurs.
    ///
    /// A refusal counts only if every node that answered refuses, so that one liar cannot keep this node out.
    pub fn record_answers(&mut self, lane: Lane, now_ms: u64, sent: usize, answers: &[Answer]) -> Option<CoreRefusal> {
        let lane = self.lane(lane);
        if answers.is_empty() {
            lane.batch_size = (sent / 2).max(1);
        } else if answers.iter().any(Answer::is_taken) {
            lane.batch_size = (lane.batch_size + BATCH_GROWTH).min(BATCH_COMMANDS_MAX);
            lane.refusal = None;
        }
        let why = answers.iter().map(CoreRefusal::of).reduce(Option::and)??;
        let before = lane.refusal.filter(|before| before.why == why);
        let pause_ms = before.map_or(REFUSAL_PAUSE_MS_MIN, |before| (before.pause_ms * 2).min(REFUSAL_PAUSE_MS_MAX));
        let since_ms = before.map_or(now_ms, |before| before.since_ms);
        lane.refusal = Some(RefusalBackoff { why, since_ms, pause_ms, retry_at_ms: now_ms.saturating_add(pause_ms) });
        before.is_none().then_some(why)
    }

    pub fn record_oldest(&mut self, lane: Lane, now_ms: u64, size: u64, position: Option<u64>) {
        let LanePacing { refusal, oldest: known, .. } = self.lane(lane);
        // Refused commands may reach the ledger by a request whose answer is lost.
        refusal.take_if(|_| position.is_none());
        if known.map(|oldest| oldest.position) != position {
            *known = position.map(|position| Oldest { position, since_ms: now_ms, size });
        }
    }

    pub fn refused(&self, now_ms: u64) -> Option<Refused> {
        let RefusalBackoff { why, since_ms, retry_at_ms, .. } = self.0.iter().find_map(|lane| lane.refusal)?;
        Some(Refused { why, for_ms: now_ms.saturating_sub(since_ms), retry_in_ms: retry_at_ms.saturating_sub(now_ms) })
    }

    /// `None` also while the core states a reason.
    pub fn starved(&self, now_ms: u64, size: u64) -> Option<Starved> {
        let oldest = self.0.iter().filter_map(|lane| lane.oldest).min_by_key(|oldest| oldest.since_ms)?;
        let (for_ms, entries) = (now_ms.saturating_sub(oldest.since_ms), size.saturating_sub(oldest.size));
        let is_starved = for_ms >= STARVED_AFTER_MS && entries > 0 && self.refused(now_ms).is_none();
        is_starved.then_some(Starved { for_ms, entries })
    }
}

/// The first commands that fit into one call from a core node to the leader; at least one.
pub(super) fn limit_bytes(mut submissions: Vec<Submission>) -> Vec<Submission> {
    let totals = submissions.iter().scan(0, |total, submission| {
        *total += submission.weight();
        Some(*total)
    });
    let count = totals.take_while(|total| *total <= BATCH_BYTES_MAX).count();
    submissions.truncate(count.max(1));
    submissions
}

#[cfg(test)]
mod tests {
    use tessera_consensus::kernel::KIND_NOTHING;
    use tessera_consensus::keys::SigningKey;
    use tessera_consensus::wire::v1::CommandBody;
    use tessera_consensus::{FederationId, Hash, Incarnation, NodeId, Sequence, Stream};

    use super::*;

    const NOT_ACTIVE: Answer = Answer::Refused(Refusal::NotActive);

    #[test]
    fn refused_commands_are_retried_with_backoff_until_accepted() {
        let (mut pacing, mut now, mut pauses) = (Pacing::default(), 10_000, Vec::new());
        for round in 0..9 {
            assert!(pacing.allowance(Lane::Bulk, now).is_some());
            let new = pacing.record_answers(Lane::Bulk, now, 1, &[NOT_ACTIVE]);
            assert_eq!(new.is_some(), round == 0, "reported once");
            let pause = pacing.refused(now).expect("a refusal").retry_in_ms;
            assert_eq!(pacing.allowance(Lane::Bulk, now + pause - 1), None);
            assert!(pacing.allowance(Lane::Urgent, now).is_some(), "a revocation does not wait for it");
            pauses.push(pause / 1_000);
            now += pause;
        }
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60, 60]);
        assert_eq!(pacing.refused(now).expect("a refusal").for_ms, now - 10_000);
        pacing.record_answers(Lane::Bulk, now, 1, &[Answer::Later]);
        assert!(pacing.refused(now).is_some(), "nothing was accepted yet");
        pacing.record_answers(Lane::Bulk, now, 1, &[NOT_ACTIVE, Answer::Taken(1)]);
        assert!(pacing.refused(now).is_none() && pacing.allowance(Lane::Bulk, now).is_some());
    }

    #[test]
    fn large_commands_go_in_several_calls() {
        let key = SigningKey::from_seed([1; 32]);
        let stream = Stream { node: NodeId::new(Hash::blake3(&[])), incarnation: Incarnation(0), lane: Lane::Bulk };
        let submission = |sealed: usize| {
            let (sequence, public) = (Sequence(0), Vec::new());
            let body = CommandBody { version: 1, stream, sequence, kind: KIND_NOTHING, public, sealed: None };
            let command = body.sign(FederationId::new(Hash::blake3(&[])), &key);
            Submission { command, sealed: Some(vec![0; sealed]) }
        };
        let sent = |count: usize, sealed: usize| limit_bytes(vec![submission(sealed); count]).len();
        assert_eq!((sent(128, 400), sent(128, 256 * 1024), sent(2, 2 * BATCH_BYTES_MAX), sent(0, 0)), (128, 15, 1, 0));
    }

    #[test]
    fn a_poor_link_gets_smaller_batches() {
        let mut pacing = Pacing::default();
        let mut send = |lane, answers: &[Answer]| {
            let size = pacing.allowance(lane, 0).expect("no refusal");
            pacing.record_answers(lane, 0, size, answers);
            size
        };
        let answers = [&[][..], &[], &[Answer::Later], &[Answer::Later, Answer::Taken(32)], &[Answer::Taken(64)], &[]];
        assert_eq!(answers.map(|answers| send(Lane::Bulk, answers)), [128, 64, 32, 32, 40, 48]);
        let urgent = (0..20).map(|_| send(Lane::Urgent, &[Answer::Taken(1)])).last();
        let bulk = (0..10).map(|_| send(Lane::Bulk, &[])).last();
        assert_eq!((urgent, bulk), (Some(BATCH_COMMANDS_MAX), Some(1)), "lanes are independent, and one always goes");
    }

    #[test]
    fn a_refusal_ends_when_its_lane_is_empty() {
        let mut pacing = Pacing::default();
        pacing.record_answers(Lane::Bulk, 0, 1, &[NOT_ACTIVE]);
        for (lane, oldest, is_refused) in
            [(Lane::Bulk, Some(7), true), (Lane::Urgent, None, true), (Lane::Bulk, None, false)]
        {
            pacing.record_oldest(lane, 0, 0, oldest);
            assert_eq!(pacing.refused(0).is_some(), is_refused, "{lane:?} {oldest:?}");
        }
    }

    #[test]
    fn starvation_is_reported_while_others_are_served() {
        let mut pacing = Pacing::default();
        let mut look = |now_ms, size, oldest: [Option<u64>; 2]| {
            Lane::ALL.into_iter().zip(oldest).for_each(|(lane, at)| pacing.record_oldest(lane, now_ms, size, at));
            pacing.starved(now_ms, size).map(|starved| (starved.for_ms, starved.entries))
        };
        assert_eq!(look(1_000, 50, [None, Some(7)]), None);
        assert_eq!(look(121_000, 50, [None, Some(7)]), None, "nobody is served");
        assert_eq!(look(121_000, 53, [Some(2), Some(7)]), Some((120_000, 3)));
        assert_eq!(look(122_000, 60, [Some(2), Some(9)]), None, "the queue moves");
        assert_eq!(look(241_000, 60, [Some(2), None]), Some((120_000, 7)), "the urgent lane is watched too");
    }

    #[test]
    fn one_core_node_alone_refuses_nothing() {
        for (answers, refuses) in [
            (vec![], false),
            (vec![NOT_ACTIVE, Answer::Later], false),
            (vec![Answer::Later, NOT_ACTIVE], false),
            (vec![NOT_ACTIVE, Answer::Taken(1)], false),
            (vec![NOT_ACTIVE, Answer::Refused(Refusal::ReadOnly)], true),
        ] {
            let mut pacing = Pacing::default();
            pacing.record_answers(Lane::Bulk, 0, 1, &answers);
            assert_eq!(pacing.refused(0).is_some(), refuses, "{answers:?}");
        }
    }
}

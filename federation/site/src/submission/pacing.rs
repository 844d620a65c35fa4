//! Handing the outbox's commands to the core, and what comes of its answers.
//!
//! A command is sent again and again until the ledger has certified it; that is harmless. What the core *refuses* by
//! its own word (this node is no active member, say) is not dropped either, for it is right again once the reason is
//! gone. But it is sent after pauses that double up to [`PAUSE_MS_MAX`], each lane for itself, so that a revocation
//! never waits for a refused registration, and the operator reads in `tessera status` what is refused and when it is
//! tried again. A refusal counts only when no core node says otherwise: one that lies must not keep a member out.
//!
//! Refusals that mend themselves are none here: a gap or an older incarnation is put right by the outbox as the ledger
//! goes on. Not here: rejections, which stand in the ledger and are settled (`registrar`).

use std::sync::atomic::Ordering;

use tessera_consensus::kernel::Refusal;
use tessera_consensus::wire::v1::{BATCH_BYTES_MAX, Submission};
use tessera_consensus::{Lane, NodeId};
use tessera_federation::outbox::{Answer, OutboxError, SubmitOutcome};

use super::{Member, clock, locked};

/// Commands sent in one go.
const SENT_MAX: usize = 128;
/// Their bytes, nearly: a core node hands them on to the one that leads in one call.
const SENT_BYTES_MAX: usize = BATCH_BYTES_MAX;
/// After as many as a line can carry were taken, so many more are tried: what fails costs a timeout at each core node.
const SENT_MORE: usize = 8;
/// A command is certified in seconds where all is well.
const PASSED_OVER_MS: u64 = 120_000;
/// The first pause after a refusal; it doubles up to the longest.
const PAUSE_MS: u64 = 1_000;
const PAUSE_MS_MAX: u64 = 60_000;

/// What the core refuses of one lane. Times are those of [`clock::steady`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Refused {
    why: &'static str,
    since_ms: u64,
    pause_ms: u64,
    again_ms: u64,
}

/// How many commands of each lane go in one request: all of it must pass the line in the time that a request has.
#[derive(Debug)]
pub struct AtOnce([usize; 2]);

impl Default for AtOnce {
    fn default() -> Self {
        Self([SENT_MAX; 2])
    }
}

impl AtOnce {
    fn note(&mut self, lane: Lane, sent: usize, answers: &[Answer]) {
        let at_once = &mut self.0[slot(lane)];
        if answers.is_empty() {
            *at_once = (sent / 2).max(1);
        } else if answers.iter().any(Answer::is_taken) {
            *at_once = (*at_once + SENT_MORE).min(SENT_MAX);
        }
    }
}

/// What the core refuses of each lane.
#[derive(Debug, Default)]
pub struct Refusals([Option<Refused>; 2]);

const fn slot(lane: Lane) -> usize {
    match lane {
        Lane::Urgent => 0,
        Lane::Bulk => 1,
    }
}

impl Refusals {
    fn may_ask(&self, lane: Lane, now_ms: u64) -> bool {
        self.0[slot(lane)].is_none_or(|refused| now_ms >= refused.again_ms)
    }

    /// Notes what all core nodes that were asked said; whether it is a new refusal.
    fn note(&mut self, lane: Lane, now_ms: u64, answers: &[Answer]) -> Option<&'static str> {
        let known = &mut self.0[slot(lane)];
        let refused = answers.iter().map(|answer| match answer {
            Answer::Refused(refusal) => Some(sentence(refusal)),
            Answer::Malformed => Some("the core cannot decode them; either this node or the core needs an upgrade"),
            Answer::Taken(_) | Answer::Later | Answer::Gap => None,
        });
        let Some(Some(why)) = refused.reduce(|all, next| all.and(next)) else {
            if answers.iter().any(Answer::is_taken) {
                *known = None;
            }
            return None;
        };
        let before = known.filter(|before| before.why == why);
        let pause_ms = before.map_or(PAUSE_MS, |before| (before.pause_ms * 2).min(PAUSE_MS_MAX));
        let since_ms = before.map_or(now_ms, |before| before.since_ms);
        *known = Some(Refused { why, since_ms, pause_ms, again_ms: now_ms.saturating_add(pause_ms) });
        before.is_none().then_some(why)
    }

    fn first(&self) -> Option<&Refused> {
        self.0.iter().flatten().next()
    }
}

/// A lane's oldest command has waited since then, and the ledger was so long.
#[derive(Clone, Copy, Debug)]
struct Waits {
    place: u64,
    since_ms: u64,
    size: u64,
}

/// Whether the ledger goes on without this node's commands. Nobody can prove that a core holds back what it was never seen to
/// have; but whom it concerns can measure it.
#[derive(Debug, Default)]
pub struct PassedOver([Option<Waits>; 2]);

impl PassedOver {
    fn note(&mut self, lane: Lane, now_ms: u64, size: u64, oldest: Option<u64>) {
        let known = &mut self.0[slot(lane)];
        if known.map(|waits| waits.place) != oldest {
            *known = oldest.map(|place| Waits { place, since_ms: now_ms, size });
        }
    }

    /// For how long, milliseconds, and by how many entries others were preferred to what has waited longest.
    fn passed_over(&self, now_ms: u64, size: u64) -> Option<(u64, u64)> {
        let longest = self.0.iter().flatten().min_by_key(|waits| waits.since_ms)?;
        let (ms, entries) = (now_ms.saturating_sub(longest.since_ms), size.saturating_sub(longest.size));
        (ms >= PASSED_OVER_MS && entries > 0).then_some((ms, entries))
    }
}

/// The first ones that pass in one go.
fn light_enough(mut submissions: Vec<Submission>) -> Vec<Submission> {
    let weights = submissions.iter().scan(0, |sum, submission| {
        *sum += submission.weight();
        Some(*sum)
    });
    let count = weights.take_while(|sum| *sum <= SENT_BYTES_MAX).count();
    submissions.truncate(count.max(1));
    submissions
}

/// In plain words.
const fn sentence(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::UnknownOrigin => "this node is not a member of the federation yet",
        Refusal::NotActive => "this node is not an active member of the federation",
        Refusal::ReadOnly => "this node is read-only",
        Refusal::BadSignature => "the signature does not match this node's command key in the ledger",
        Refusal::OverQuota => {
            "this node has reached its daily write quota; the core's operators can raise it (`tessera quota`)"
        }
        Refusal::StaleIncarnation => "a newer incarnation of this node has written to the ledger",
        Refusal::Gap { .. } => "an earlier command is missing",
        Refusal::Repeated => "they are already in the ledger",
        Refusal::NoRecovery => "they begin an epoch without a recovery decision",
    }
}

impl Member {
    /// Hands what waits of one lane to the own core, or to the first core node that takes it. Whether some was taken.
    pub(super) async fn hand_in(&self, lane: Lane) -> Result<bool, OutboxError> {
        let now = clock::steady();
        if !locked(&self.core_refuses).may_ask(lane, now.0) {
            return Ok(false);
        }
        let at_once = locked(&self.at_once).0[slot(lane)];
        let submissions = light_enough(self.outbox.pending(now, lane, at_once)?);
        if submissions.is_empty() {
            return Ok(false);
        }
        let answers = match self.core() {
            Some(core) => {
                let results = core.submit(submissions.clone()).await;
                vec![Answer::of(results.into_iter().map(SubmitOutcome::from))]
            }
            None => self.ask_core_nodes(&submissions).await,
        };
        locked(&self.at_once).note(lane, submissions.len(), &answers);
        let taken = self.outbox.answered(clock::steady(), &submissions, &answers);
        let new = locked(&self.core_refuses).note(lane, clock::steady().0, &answers);
        if let Some(why) = new {
            tracing::warn!(?lane, why, "the core refuses this node's commands; will retry");
        }
        Ok(taken > 0)
    }

    async fn ask_core_nodes(&self, submissions: &[Submission]) -> Vec<Answer> {
        let (Ok(peers), Ok(nodes)) = (self.peers(), self.core_nodes()) else { return Vec::new() };
        // Each time another one begins: one that answers and does nothing must not keep this node out.
        let first = self.handed_in.fetch_add(1, Ordering::Relaxed) % nodes.len().max(1);
        let mut answers = Vec::new();
        let mut nodes: Vec<NodeId> = nodes.iter().cycle().skip(first).take(nodes.len()).copied().collect();
        // Others have to be reached first, which may take long in vain.
        let connected = peers.connected();
        nodes.sort_by_key(|node| !connected.contains(node));
        for node in nodes {
            match peers.submit(node, submissions.to_vec()).await {
                Ok(outcomes) => answers.push(Answer::of(outcomes)),
                Err(error) => tracing::debug!(?node, %error, "failed to submit commands to a core node"),
            }
            if answers.last().is_some_and(Answer::is_taken) {
                break;
            }
        }
        answers
    }

    /// To be called when the outbox was settled.
    pub(super) fn look_after_waiting(&self) {
        let (now_ms, size) = (clock::steady().0, self.replica.certified_size().0);
        Lane::ALL.into_iter().for_each(|lane| {
            locked(&self.passed_over).note(lane, now_ms, size, self.outbox.oldest(lane));
        });
    }

    /// For `tessera status`, where nobody refuses anything.
    pub(super) fn withheld_sentence(&self) -> Option<String> {
        let is_refused = locked(&self.core_refuses).first().is_some();
        let (now_ms, size) = (clock::steady().0, self.replica.certified_size().0);
        let (ms, entries) = locked(&self.passed_over).passed_over(now_ms, size).filter(|_| !is_refused)?;
        Some(format!(
            "the ledger has grown by {entries} entries in {} s without including any of this node's {} pending \
             commands: either no core node is reachable (check with `tessera doctor`), or the core is withholding \
             them; notify its operators. The commands stay in the outbox and are retried",
            ms / 1_000,
            self.outbox.waiting()
        ))
    }

    /// For `tessera status`.
    pub(super) fn refused_sentence(&self) -> Option<String> {
        let refusals = locked(&self.core_refuses);
        let Refused { why, since_ms, again_ms, .. } = refusals.first()?;
        let now_ms = clock::steady().0;
        Some(format!(
            "the core has refused this node's commands for {} s: {why}. Nothing is lost: {} commands stay in the \
             outbox; next retry in {} s",
            now_ms.saturating_sub(*since_ms) / 1_000,
            self.outbox.waiting(),
            again_ms.saturating_sub(now_ms).div_ceil(1_000)
        ))
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::kernel::KIND_NOTHING;
    use tessera_consensus::keys::SigningKey;
    use tessera_consensus::wire::v1::CommandBody;
    use tessera_consensus::{FederationId, Hash, Incarnation, Sequence, Stream};

    use super::*;

    const NO_MEMBER: Refusal = Refusal::NotActive;

    #[test]
    fn what_is_refused_is_sent_again_after_longer_pauses_until_it_is_taken() {
        let mut refusals = Refusals::default();
        let refused = [Answer::Refused(NO_MEMBER)];
        let mut now = 10_000;
        let mut pauses = Vec::new();
        for round in 0..9 {
            assert!(refusals.may_ask(Lane::Bulk, now));
            let new = refusals.note(Lane::Bulk, now, &refused);
            assert_eq!(new.is_some(), round == 0, "said once");
            let pause = refusals.first().expect("a refusal").pause_ms;
            assert!(!refusals.may_ask(Lane::Bulk, now + pause - 1));
            assert!(refusals.may_ask(Lane::Urgent, now), "a revocation does not wait for it");
            pauses.push(pause / 1_000);
            now += pause;
        }
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60, 60]);
        assert_eq!(refusals.first().expect("a refusal").since_ms, 10_000);
        refusals.note(Lane::Bulk, now, &[Answer::Later]);
        assert!(refusals.first().is_some(), "nobody took it back");
        refusals.note(Lane::Bulk, now, &[Answer::Refused(NO_MEMBER), Answer::Taken(1)]);
        assert!(refusals.first().is_none() && refusals.may_ask(Lane::Bulk, now));
    }

    #[test]
    fn heavy_commands_go_in_several_calls() {
        let key = SigningKey::from_seed([1; 32]);
        let stream = Stream { node: NodeId::new(Hash::blake3(&[])), incarnation: Incarnation(0), lane: Lane::Bulk };
        let submission = |sealed: usize| {
            let (sequence, public) = (Sequence(0), Vec::new());
            let body = CommandBody { version: 1, stream, sequence, kind: KIND_NOTHING, public, sealed: None };
            let command = body.sign(FederationId::new(Hash::blake3(&[])), &key);
            Submission { command, sealed: Some(vec![0; sealed]) }
        };
        let sent = |count: usize, sealed: usize| light_enough(vec![submission(sealed); count]).len();
        assert_eq!((sent(128, 400), sent(128, 256 * 1024), sent(2, 2 * SENT_BYTES_MAX), sent(0, 0)), (128, 15, 1, 0));
    }

    #[test]
    fn a_poor_line_gets_fewer_commands_at_once() {
        let (mut at_once, mut sent) = (AtOnce::default(), Vec::new());
        for answers in [&[][..], &[], &[Answer::Later], &[Answer::Later, Answer::Taken(32)], &[Answer::Taken(64)], &[]]
        {
            sent.push(at_once.0[slot(Lane::Bulk)]);
            at_once.note(Lane::Bulk, at_once.0[slot(Lane::Bulk)], answers);
        }
        assert_eq!(sent, [128, 64, 32, 32, 40, 48]);
        (0..20).for_each(|_| at_once.note(Lane::Urgent, 1, &[Answer::Taken(1)]));
        (0..9).for_each(|_| at_once.note(Lane::Bulk, at_once.0[slot(Lane::Bulk)], &[]));
        assert_eq!(at_once.0, [SENT_MAX, 1], "each lane for itself, and one always goes");
    }

    #[test]
    fn who_waits_while_others_are_taken_is_told() {
        let mut passed = PassedOver::default();
        let mut look = |now_ms, size, oldest: [Option<u64>; 2]| {
            Lane::ALL.into_iter().zip(oldest).for_each(|(lane, oldest)| passed.note(lane, now_ms, size, oldest));
            passed.passed_over(now_ms, size)
        };
        assert_eq!(look(1_000, 50, [None, Some(7)]), None);
        assert_eq!(look(121_000, 50, [None, Some(7)]), None, "nothing is taken of anybody");
        assert_eq!(look(121_000, 53, [Some(2), Some(7)]), Some((120_000, 3)));
        assert_eq!(look(122_000, 60, [Some(2), Some(9)]), None, "it goes on");
        assert_eq!(look(241_000, 60, [Some(2), None]), Some((120_000, 7)), "a revocation waits for itself");
    }

    #[test]
    fn one_core_node_alone_refuses_nothing() {
        for (answers, refuses) in [
            (vec![], false),
            (vec![Answer::Refused(NO_MEMBER), Answer::Later], false),
            (vec![Answer::Later, Answer::Refused(NO_MEMBER)], false),
            (vec![Answer::Refused(NO_MEMBER), Answer::Taken(1)], false),
            (vec![Answer::Refused(NO_MEMBER), Answer::Refused(Refusal::ReadOnly)], true),
        ] {
            let mut refusals = Refusals::default();
            refusals.note(Lane::Bulk, 0, &answers);
            assert_eq!(refusals.first().is_some(), refuses, "{answers:?}");
        }
    }
}

//! Decides whether a wall clock that is ahead of the known time may be signed with and written into records.
//!
//! The *gap* is the wall clock minus the known time. Within one boot the boot clock accounts for all elapsed time, so
//! any gap is a step. After a reboot the gap is an outage or a wrong clock, and its size decides what evidence is needed.
//!
//! Invariants:
//! 1. A [`Hold`] is derived from the present reading and never stored, so correcting the clock ends it.
//! 2. No evidence but a certificate raises [`TrustedClock::surely`] or the date of a batch.

use serde::{Deserialize, Serialize};

use super::{Anchor, BootId, CLOCK_SKEW_MS_MAX, ClockFloor, Clocks, DRIFT_PARTS, Early, TrustedClock};
use crate::ids::UnixMillis;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

/// The largest step that counts as a time service's correction, and how long it waits for a certificate to refute it.
const CORRECTION_MS_MAX: u64 = 5 * MINUTE_MS;
const CORRECTION_WAIT_MS: u64 = 2 * MINUTE_MS;
/// An outage up to this long is accepted at once.
const POWER_CUT_MS_MAX: u64 = 6 * HOUR_MS;
/// An outage up to this long is accepted after waiting for evidence.
const OUTAGE_MS_MAX: u64 = 240 * HOUR_MS;
const OUTAGE_WAIT_MS: u64 = 10 * MINUTE_MS;
/// The wait if a single peer contradicts the clock.
const DISPUTED_WAIT_MS: u64 = HOUR_MS;
/// The gap after a short reboot of a machine whose hardware clock keeps China's time and is read as UTC.
const TIME_ZONE_GAP_MS: std::ops::Range<u64> = 8 * HOUR_MS - 5 * MINUTE_MS..8 * HOUR_MS + 30 * MINUTE_MS;
/// How far an operator's watch or a peer's clock may differ from a clock that it supports.
const TOLERANCE_MS: u64 = 3 * MINUTE_MS;
/// It takes this many peers to corroborate a clock, or to hold it indefinitely.
const PEERS_MIN: usize = 2;

/// The wall clock is not used until there is evidence for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hold {
    pub gap_ms: u64,
    pub reason: HoldReason,
    /// When it ends without evidence, if it does.
    pub remaining_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HoldReason {
    /// The clock was set forward, or the machine was paused, within one boot.
    Stepped,
    Outage,
    LongOutage,
    /// The gap matches the time zone's offset.
    TimeZone,
    /// Peers state an earlier time.
    Contradicted,
}

/// Why an operator's confirmation is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfirmError {
    #[error("the stated time differs from this machine's clock")]
    Differs,
    #[error("this machine's clock is before a time that has already passed")]
    BeforeKnown { known: UnixMillis },
}

/// A time at a reading of the boot clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Mark {
    boot_ms: u64,
    time: UnixMillis,
}

impl Mark {
    const fn of(clocks: Clocks) -> Self {
        Self { boot_ms: clocks.boot_ms, time: clocks.wall }
    }

    /// The time that it has advanced to.
    fn at(self, clocks: Clocks) -> UnixMillis {
        self.time.plus_ms(clocks.boot_ms.saturating_sub(self.boot_ms))
    }

    /// How far the wall clock was set forward since, beyond drift.
    fn step_ms(self, clocks: Clocks) -> u64 {
        Anchor(Clocks { wall: self.time, boot_ms: self.boot_ms }).jump_ms(clocks)
    }
}

/// The guard's state within one boot. It is part of [`GuardMemory`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Guard {
    /// A time that has passed, carried over from earlier boots.
    known: Mark,
    /// The wall clock at the first start in this boot.
    started: Mark,
    /// The wall clock when evidence last supported it.
    accepted: Option<Mark>,
    /// That evidence is newer than the newest certificate.
    is_vouched: bool,
    /// The wall clock when the operator confirmed it, until a certificate agrees with it.
    confirmed: Option<Mark>,
    /// The boot clock at the start or the newest certificate. No wait ends while certificates arrive.
    waiting_since_ms: u64,
    /// The latest time of the peers that contradict the clock, and whether there are several.
    dissent: Option<(Mark, bool)>,
}

/// What the guard keeps across restarts. Its layout is a disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuardMemory {
    boot: BootId,
    guard: Guard,
    last_known: UnixMillis,
    early: Option<Early>,
}

impl Guard {
    const fn after_reboot(known: UnixMillis, clocks: Clocks) -> Self {
        Self {
            known: Mark { boot_ms: clocks.boot_ms, time: known },
            started: Mark::of(clocks),
            accepted: None,
            is_vouched: false,
            confirmed: None,
            waiting_since_ms: clocks.boot_ms,
            dissent: None,
        }
    }

    const fn accepting(known: UnixMillis, clocks: Clocks) -> Self {
        Self { accepted: Some(Mark::of(clocks)), ..Self::after_reboot(known, clocks) }
    }

    /// The state after a new certificate that is not from the future.
    pub(super) fn certified(self, time: UnixMillis, clocks: Clocks) -> Self {
        match Anchor::of(time, clocks) {
            Some(_) => Self::accepting(time, clocks),
            None => Self { is_vouched: false, waiting_since_ms: clocks.boot_ms, ..self },
        }
    }

    /// Why this gap needs evidence, and how long it waits for it; `None` if it needs none.
    fn doubt(&self, gap_ms: u64, clocks: Clocks) -> Option<(HoldReason, Option<u64>)> {
        if let Some(accepted) = self.accepted {
            let wait_ms = (gap_ms <= CORRECTION_MS_MAX).then_some(CORRECTION_WAIT_MS);
            return (accepted.step_ms(clocks) > 0).then_some((HoldReason::Stepped, wait_ms));
        }
        // A clock that started in the past, as with a flat battery, has to be set forward.
        let started_plausibly = self.started.time >= self.known.time;
        match gap_ms {
            _ if started_plausibly && self.started.step_ms(clocks) > CORRECTION_MS_MAX => {
                Some((HoldReason::Stepped, None))
            }
            ..=POWER_CUT_MS_MAX => None,
            _ if TIME_ZONE_GAP_MS.contains(&gap_ms) => Some((HoldReason::TimeZone, None)),
            _ if gap_ms <= OUTAGE_MS_MAX => Some((HoldReason::Outage, Some(OUTAGE_WAIT_MS))),
            _ => Some((HoldReason::LongOutage, None)),
        }
    }

    fn hold(&self, gap_ms: u64, clocks: Clocks) -> Option<Hold> {
        let (mut reason, mut wait_ms) = self.doubt(gap_ms, clocks).filter(|_| gap_ms > CLOCK_SKEW_MS_MAX)?;
        if let Some((theirs, are_several)) = self.dissent
            && clocks.wall.since(theirs.at(clocks)) > TOLERANCE_MS
        {
            reason = HoldReason::Contradicted;
            wait_ms = wait_ms.filter(|_| !are_several).and(Some(DISPUTED_WAIT_MS));
        }
        let waited_ms = clocks.boot_ms.saturating_sub(self.waiting_since_ms);
        let remaining_ms = wait_ms.map(|wait_ms| wait_ms.saturating_sub(waited_ms));
        (remaining_ms != Some(0)).then_some(Hold { gap_ms, reason, remaining_ms })
    }
}

impl TrustedClock {
    /// Starts the guard, unless it runs already. Without a `memory`, the wall clock is accepted as it stands.
    pub fn arm(&mut self, memory: Option<GuardMemory>, floor: ClockFloor, clocks: Clocks) {
        if self.guard.is_some() {
            return;
        }
        if let Some(early) = memory.and_then(|memory| memory.early) {
            // The kept certificate was early too, even if the clock has reached it by now.
            let kept = self.early.map_or(self.certified, |kept| kept.last);
            self.early = Some(Early { last: early.last.max(kept), ..early });
            self.certified = floor.certified;
        }
        self.guard = Some(match memory {
            Some(memory) if memory.boot == self.boot => memory.guard,
            Some(memory) => Guard::after_reboot(memory.last_known.max(self.certified), clocks),
            None => Guard::accepting(floor.least.map_or(self.certified, |(.., time)| time), clocks),
        });
    }

    /// Forgets what the guard learnt from a false time. The wall clock is then judged by its gap to the lowered floor.
    pub fn reset_guard(&mut self, clocks: Clocks) {
        (self.early, self.from_the_future) = (None, None);
        self.guard = self.guard.and(Some(Guard::after_reboot(self.certified, clocks)));
    }

    /// To be persisted with the floor.
    pub fn memory(&self, clocks: Clocks) -> Option<GuardMemory> {
        Some(GuardMemory {
            boot: self.boot,
            guard: self.guard?,
            last_known: self.last_known(clocks),
            early: self.early,
        })
    }

    /// The latest time that has passed according to certificates, boot clocks and the operator.
    pub fn last_known(&self, clocks: Clocks) -> UnixMillis {
        self.carried_over(clocks).max(self.confirmed(clocks).unwrap_or_default())
    }

    fn carried_over(&self, clocks: Clocks) -> UnixMillis {
        self.surely(clocks).max(self.guard.map(|guard| guard.known.at(clocks)).unwrap_or_default())
    }

    /// The time that the operator's confirmation has advanced to.
    pub(super) fn confirmed(&self, clocks: Clocks) -> Option<UnixMillis> {
        Some(self.guard?.confirmed?.at(clocks))
    }

    /// Whether evidence that is newer than all certificates supports the wall clock.
    pub(super) fn is_vouched(&self, clocks: Clocks) -> bool {
        let accepted = self.guard.filter(|guard| guard.is_vouched).and_then(|guard| guard.accepted);
        accepted.is_some_and(|accepted| accepted.step_ms(clocks) == 0)
    }

    pub(crate) const fn is_armed(&self) -> bool {
        self.guard.is_some()
    }

    /// Why nothing may be signed or dated by the wall clock now. Before the first certificate there is no reason.
    pub fn hold(&self, clocks: Clocks) -> Option<Hold> {
        let guard = self.guard.filter(|_| self.certified.0 > 0)?;
        let accepted = guard.accepted.map(|accepted| accepted.at(clocks)).unwrap_or_default();
        guard.hold(clocks.wall.since(self.last_known(clocks).max(accepted)), clocks)
    }

    /// Whether peers may rely on this clock: it has run steadily since evidence supported it in this boot.
    pub fn may_witness(&self, clocks: Clocks) -> bool {
        let is_steady = |accepted: Mark| {
            let drift_ms = clocks.boot_ms.saturating_sub(accepted.boot_ms) / DRIFT_PARTS;
            accepted.at(clocks).0.abs_diff(clocks.wall.0) <= TOLERANCE_MS + drift_ms
        };
        self.guard.is_none_or(|guard| guard.accepted.is_some_and(is_steady))
    }

    /// The kernel reports that a time service keeps its clock, which shows `kernel`.
    pub fn synchronised(&mut self, kernel: UnixMillis, clocks: Clocks) {
        let is_outvoted = self.guard.and_then(|guard| guard.dissent).is_some_and(|(_, are_several)| are_several)
            && self.hold(clocks).is_some_and(|hold| hold.reason == HoldReason::Contradicted);
        if Anchor::of(kernel, clocks).is_some() && !is_outvoted {
            self.vouch(clocks);
        }
    }

    /// Weighs one answer from each of some peers: its time, with this node's boot clock when it arrived.
    pub fn witnessed(&mut self, answers: &[Clocks], clocks: Clocks) {
        let times = answers.iter().map(|answer| Mark::of(*answer).at(clocks));
        let agreeing = times.clone().filter(|time| time.0.abs_diff(clocks.wall.0) <= TOLERANCE_MS).count();
        let earlier: Vec<_> = times.filter(|time| clocks.wall.since(*time) > TOLERANCE_MS).collect();
        if agreeing >= PEERS_MIN && agreeing > earlier.len() {
            self.vouch(clocks);
        } else if let (Some(guard), Some(&time)) = (&mut self.guard, earlier.iter().max()) {
            // Peers that fall silent do not take back what they said.
            let are_several = earlier.len() >= PEERS_MIN;
            if are_several || !matches!(guard.dissent, Some((_, true))) {
                guard.dissent = Some((Mark { boot_ms: clocks.boot_ms, time }, are_several));
            }
        }
    }

    /// The operator's own watch shows `stated`. The age of the state is known from then on.
    pub fn confirm(&mut self, stated: UnixMillis, clocks: Clocks) -> Result<(), ConfirmError> {
        if stated.0.abs_diff(clocks.wall.0) > TOLERANCE_MS {
            return Err(ConfirmError::Differs);
        }
        // An earlier confirmation may itself have been off by the tolerance.
        let confirmed = self.confirmed(clocks).map_or(0, |time| time.0.saturating_sub(TOLERANCE_MS));
        let early = self.early.map(|early| early.last).unwrap_or_default();
        let known = self.carried_over(clocks).max(UnixMillis(confirmed)).max(early);
        if known.since(clocks.wall) > CLOCK_SKEW_MS_MAX {
            return Err(ConfirmError::BeforeKnown { known });
        }
        let guard = self.guard.unwrap_or(Guard::after_reboot(known, clocks));
        self.guard = Some(Guard { confirmed: Some(Mark::of(clocks)), ..guard });
        self.from_the_future = None;
        self.vouch(clocks);
        Ok(())
    }

    fn vouch(&mut self, clocks: Clocks) {
        if let Some(guard) = &mut self.guard {
            (guard.accepted, guard.is_vouched, guard.dissent) = (Some(Mark::of(clocks)), true, None);
        }
    }
}

//! Trusted time and freshness (DESIGN section 7): what this node may believe of the present.
//!
//! Trusted time = max(wall clock, newest certified time + time elapsed since on a clock that counts on in suspend).
//! The wall clock is not believed when it stands behind what was certified, nor a checkpoint that comes from the
//! future beyond the allowed skew; in both cases there is no trusted time, and whoever asks must refuse, until the
//! clock is set or the next certified heartbeat agrees with it. Pure: both clocks come in as values. Invariants:
//! 1. The floor rises by certificates and by the boot clock alone, never by the wall clock. So a wall clock that jumps
//!    ahead and is set right again leaves no trace.
//! 2. Only a certificate that is newer than all before it moves the floor or counts as news.
//! 3. A start knows nothing of the present: freshness needs a certificate newer than the one that was kept, or the
//!    same boot of the machine as that in which the floor was kept, or the operator's confirmation.
//! 4. What can't be undone (deleting, handing out a new day's budget) goes by [`TrustedClock::surely`], which never
//!    looks at the wall clock.
//! 5. A wall clock is known to be ahead by certificates: it jumped since one agreed with it, or stands ahead of those
//!    that come in while they are of the present. It is presumed ahead during a [`Hold`].
//! 6. A certificate that was seen before its date is never news, even once that date is reached.

use serde::{Deserialize, Serialize};

use crate::ids::UnixMillis;

mod guard;
#[cfg(test)]
mod guard_tests;

use guard::Guard;
pub use guard::{ConfirmError, GuardMemory, Hold, HoldReason};

/// How far two honest clocks may stand apart; also the bound on the leader's batch times (DESIGN section 5).
pub const CLOCK_SKEW_MS_MAX: u64 = 5_000;

/// One part in so many is what clocks may drift apart: ten times what a poor quartz does.
const DRIFT_PARTS: u64 = 1_000;

/// What a certificate may need on its way to a node that has caught up.
const NEWS_MS_MAX: u64 = 60_000;

/// A reading of the node's two clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clocks {
    /// What the operating system calls the time.
    pub wall: UnixMillis,
    /// Milliseconds since boot, counting on in suspend (`CLOCK_BOOTTIME`).
    pub boot_ms: u64,
}

/// One boot of a machine: boot clocks compare within it only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootId(pub [u8; 16]);

/// A moment at which a certificate agreed with the wall clock. From then on the boot clock says how far it may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Anchor(Clocks);

impl Anchor {
    /// `None`: they do not agree, which says nothing about either; certificates may be long on their way.
    pub fn of(certified: UnixMillis, clocks: Clocks) -> Option<Self> {
        let apart_ms = certified.since(clocks.wall).max(clocks.wall.since(certified));
        (apart_ms <= CLOCK_SKEW_MS_MAX).then_some(Self(clocks))
    }

    /// How far the wall clock has gone ahead of the boot clock since, beyond what two sound clocks may drift apart.
    pub fn jump_ms(&self, clocks: Clocks) -> u64 {
        let elapsed = clocks.boot_ms.saturating_sub(self.0.boot_ms);
        let ahead = clocks.wall.since(self.0.wall.plus_ms(elapsed));
        if ahead > CLOCK_SKEW_MS_MAX + elapsed / DRIFT_PARTS { ahead } else { 0 }
    }
}

/// Why there is no trusted time now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClockError {
    #[error(
        "this machine's clock is {behind_ms} ms behind the federation's certified time: set the clock. If \
         the clock is right, see `tessera recovery rewind`"
    )]
    Behind { behind_ms: u64 },
    #[error(
        "the latest certified time is {ahead_ms} ms ahead of this machine's clock: set the clock, or wait for the core. \
         If the clock is right, see `tessera recovery rewind`"
    )]
    FromTheFuture { ahead_ms: u64 },
    #[error(
        "nothing has been certified since this node started, so the age of its state is unknown: wait for the core"
    )]
    Unconfirmed,
}

/// What must survive a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockFloor {
    /// Time of the newest certified checkpoint that was applied here; zero before the first.
    pub certified: UnixMillis,
    /// At this reading of a boot's clock it was surely this late.
    pub least: Option<(BootId, u64, UnixMillis)>,
}

/// The dates of the certificates that came from the future since the last one that did not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Early {
    first: UnixMillis,
    last: UnixMillis,
}

/// The newest certified time, and when it was seen.
#[derive(Clone, Copy, Debug)]
pub struct TrustedClock {
    boot: BootId,
    certified: UnixMillis,
    /// At this reading of the boot clock it was surely this late.
    least: Option<(u64, UnixMillis)>,
    anchor: Option<Anchor>,
    from_the_future: Option<u64>,
    early: Option<Early>,
    arrival: Arrival,
    guard: Option<Guard>,
}

impl TrustedClock {
    /// `kept` is the time of the certificate that was kept with the ledger, which may be newer than the floor; `started` what
    /// the wall clock says at the start.
    pub fn new(floor: ClockFloor, kept: Option<UnixMillis>, boot: BootId, started: UnixMillis) -> Self {
        let least = floor.least.filter(|(of, ..)| *of == boot).map(|(_, boot_ms, time)| (boot_ms, time));
        let (certified, arrival) = (floor.certified, Arrival::new(started));
        let mut clock =
            Self { boot, certified, least, anchor: None, from_the_future: None, early: None, arrival, guard: None };
        if let Some(kept) = kept.filter(|kept| *kept > certified) {
            clock.admit(kept, started);
        }
        clock
    }

    /// Makes `time` the newest certified time, unless it is in the future. Returns whether it did.
    fn admit(&mut self, time: UnixMillis, wall: UnixMillis) -> bool {
        self.from_the_future = Some(time.since(wall)).filter(|ahead_ms| *ahead_ms > CLOCK_SKEW_MS_MAX);
        let Early { first, last } = self.early.take().unwrap_or(Early { first: time, last: time });
        match self.from_the_future {
            Some(_) => self.early = Some(Early { first: first.min(time), last: last.max(time) }),
            None => self.certified = time,
        }
        self.early.is_none()
    }

    /// A certified checkpoint was applied here.
    pub fn certified(&mut self, time: UnixMillis, clocks: Clocks) {
        if time <= self.certified || self.early.is_some_and(|early| (early.first..=early.last).contains(&time)) {
            return;
        }
        self.arrival.certified(time, clocks);
        if self.admit(time, clocks.wall) {
            self.least = Some((clocks.boot_ms, self.surely(clocks)));
            self.guard = self.guard.map(|guard| guard.certified(time, clocks));
            self.anchor = Anchor::of(time, clocks).or(self.anchor);
        }
    }

    /// The core's operators have returned the ledger to the time `right`. Nothing is fresh until the next certificate.
    pub fn rewind(&mut self, right: UnixMillis, clocks: Clocks) {
        // Certificates are dated in whole seconds, and one of this very second must count as news.
        (self.certified, self.least, self.anchor) = (UnixMillis(right.0.saturating_sub(1_000)), None, None);
        self.arrival = Arrival::new(right.max(self.arrival.started.min(clocks.wall)));
        self.reset_guard(clocks);
    }

    /// Whether certificates of the present have come in since the start.
    pub const fn has_arrived(&self) -> bool {
        self.arrival.has_arrived
    }

    /// When a certificate last agreed with the wall clock since the start.
    pub const fn agreed(&self) -> Option<Anchor> {
        self.anchor
    }

    /// No trusted time is earlier than this; the wall clock has no part in it. Zero before the first certificate.
    pub fn surely(&self, clocks: Clocks) -> UnixMillis {
        let by_boot = self.least.map(|(boot_ms, time)| time.plus_ms(clocks.boot_ms.saturating_sub(boot_ms)));
        self.certified.max(by_boot.unwrap_or_default())
    }

    /// The trusted time.
    pub fn now(&self, clocks: Clocks) -> Result<UnixMillis, ClockError> {
        if let Some(ahead_ms) = self.from_the_future {
            return Err(ClockError::FromTheFuture { ahead_ms });
        }
        let least = self.surely(clocks).max(self.confirmed(clocks).unwrap_or_default());
        let behind_ms = least.since(clocks.wall);
        if behind_ms > CLOCK_SKEW_MS_MAX {
            return Err(ClockError::Behind { behind_ms });
        }
        Ok(least.max(clocks.wall))
    }

    /// Milliseconds since the newest certified time; `None` before the first certificate.
    pub fn freshness_ms(&self, clocks: Clocks) -> Result<Option<u64>, ClockError> {
        let now = self.now(clocks)?;
        if self.certified.0 == 0 {
            return Ok(None);
        }
        if self.least.is_none() && self.confirmed(clocks).is_none() {
            return Err(ClockError::Unconfirmed);
        }
        Ok(Some(now.since(self.certified)))
    }

    /// How far the wall clock is ahead of the federation's time; zero when it is not, or when nothing is known of it.
    pub fn ahead_ms(&self, clocks: Clocks) -> u64 {
        match self.hold(clocks) {
            Some(hold) => hold.gap_ms,
            None if self.is_vouched(clocks) => 0,
            None => self.ahead_of_certificates_ms(clocks),
        }
    }

    /// The wall clock has jumped since a certificate last agreed with it, or, once those of the present come in, stands ahead of them and
    /// the time since. Before that old ones are read late.
    fn ahead_of_certificates_ms(&self, clocks: Clocks) -> u64 {
        let jump_ms = self.anchor.map_or(0, |anchor| anchor.jump_ms(clocks));
        let Some((boot_ms, _)) = self.least.filter(|_| self.has_arrived()) else { return jump_ms };
        let elapsed = clocks.boot_ms.saturating_sub(boot_ms);
        let ahead = clocks.wall.since(self.surely(clocks));
        let explained = NEWS_MS_MAX + elapsed / DRIFT_PARTS;
        jump_ms.max(if ahead > explained { ahead } else { 0 })
    }

    /// The time to write down where no decision rests on it: the wall clock's, unless that is known to be wrong.
    pub fn recorded(&self, clocks: Clocks) -> UnixMillis {
        let surely = self.surely(clocks);
        match self.hold(clocks) {
            Some(hold) => UnixMillis(clocks.wall.0 - hold.gap_ms),
            None if self.ahead_ms(clocks) > 0 => surely,
            None => surely.max(clocks.wall),
        }
    }

    /// The time to date the ledger's batches by. A date that is too late can't be taken back, so it is never later than what
    /// the wall clock says, nor than what confirms that; `None` while nothing does. After a start only certificates do, unless
    /// there was none before either.
    pub fn dating(&self, clocks: Clocks) -> Option<UnixMillis> {
        let confirmed = match self.anchor {
            Some(_) if self.ahead_of_certificates_ms(clocks) > 0 => self.surely(clocks),
            Some(_) => clocks.wall,
            None if self.certified.0 == 0 && self.early.is_none() => clocks.wall,
            None => self.has_arrived().then(|| self.surely(clocks))?,
        };
        Some(confirmed.min(clocks.wall))
    }

    /// To be persisted now and then.
    pub fn floor(&self, clocks: Clocks) -> ClockFloor {
        let least = self.least.map(|_| (self.boot, clocks.boot_ms, self.surely(clocks)));
        ClockFloor { certified: self.certified, least }
    }
}

/// Between two certificates that show a live core, at least so many milliseconds pass here.
const PACE_MS_MIN: u64 = 2_000;

/// Whether what comes in is of the present, once since the start, whatever the wall clock says.
///
/// A certificate shows it that was made after the start and agrees with the wall clock. Where the two disagree, two of them
/// do whose times lie apart as their arrivals here do: certificates of a ledger that is being caught up with lie further
/// apart. They prove less (a peer could tell of the past at the pace of the present), and are all that a node with a wrong
/// clock has.
#[derive(Clone, Copy, Debug)]
struct Arrival {
    has_arrived: bool,
    started: UnixMillis,
    /// An earlier certificate of this life, and the boot clock's reading when it came in.
    before: Option<(UnixMillis, u64)>,
}

impl Arrival {
    const fn new(started: UnixMillis) -> Self {
        Self { has_arrived: false, started, before: None }
    }

    /// A certificate came in that is newer than all before this life.
    fn certified(&mut self, time: UnixMillis, clocks: Clocks) {
        self.has_arrived = self.has_arrived || self.is_shown_by(time, clocks);
    }

    fn is_shown_by(&mut self, time: UnixMillis, clocks: Clocks) -> bool {
        // Seconds are rounded down in certificates.
        let is_of_this_life = time.plus_ms(1_000) > self.started;
        if is_of_this_life && Anchor::of(time, clocks).is_some() {
            return true;
        }
        let Some((earlier, boot_ms)) = self.before else {
            self.before = Some((time, clocks.boot_ms));
            return false;
        };
        let passed_ms = clocks.boot_ms.saturating_sub(boot_ms);
        // The same one again is no news.
        if time <= earlier || passed_ms < PACE_MS_MIN {
            return false;
        }
        self.before = Some((time, clocks.boot_ms));
        time.since(earlier) <= passed_ms + PACE_MS_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOOT: BootId = BootId([1; 16]);
    const NEXT_BOOT: BootId = BootId([2; 16]);

    fn clocks(wall_s: u64, boot_s: u64) -> Clocks {
        Clocks { wall: UnixMillis(wall_s * 1000), boot_ms: boot_s * 1000 }
    }

    fn clock() -> TrustedClock {
        TrustedClock::new(ClockFloor::default(), None, BOOT, seconds(1000))
    }

    fn seconds(s: u64) -> UnixMillis {
        UnixMillis(s * 1000)
    }

    #[test]
    fn freshness_grows_with_the_boot_clock_even_when_the_wall_clock_is_set_back() {
        let mut clock = clock();
        assert_eq!(clock.freshness_ms(clocks(1000, 10)), Ok(None), "nothing certified yet");
        clock.certified(seconds(1000), clocks(1000, 10));
        assert_eq!(clock.freshness_ms(clocks(1060, 70)), Ok(Some(60_000)));
        assert_eq!(clock.freshness_ms(clocks(1000, 130)), Err(ClockError::Behind { behind_ms: 120_000 }));
        assert_eq!(clock.freshness_ms(clocks(1000, 72)), Err(ClockError::Behind { behind_ms: 62_000 }));
        clock.certified(seconds(1000), clocks(1000, 130));
        assert_eq!(clock.freshness_ms(clocks(1000, 130)), Err(ClockError::Behind { behind_ms: 120_000 }), "no news");
        clock.certified(seconds(1001), clocks(1001, 130));
        let withheld = Err(ClockError::Behind { behind_ms: 119_000 });
        assert_eq!(clock.freshness_ms(clocks(1001, 130)), withheld, "an old one that was withheld");
    }

    #[test]
    fn a_start_believes_no_wall_clock_without_news_or_the_same_boot() {
        let mut clock = clock();
        clock.certified(seconds(1000), clocks(1000, 10));
        let floor = clock.floor(clocks(2000, 1010));
        let same_boot = TrustedClock::new(floor, Some(seconds(1000)), BOOT, seconds(2001));
        assert_eq!(same_boot.freshness_ms(clocks(2001, 1011)), Ok(Some(1_001_000)));
        assert_eq!(same_boot.freshness_ms(clocks(1001, 1011)), Err(ClockError::Behind { behind_ms: 1_000_000 }));
        let mut rebooted = TrustedClock::new(floor, Some(seconds(1010)), NEXT_BOOT, seconds(1011));
        assert_eq!(rebooted.freshness_ms(clocks(1011, 1)), Err(ClockError::Unconfirmed), "an old state looks fresh");
        assert_eq!(rebooted.dating(clocks(1011, 1)), None);
        rebooted.certified(seconds(1010), clocks(1011, 2));
        assert_eq!(rebooted.freshness_ms(clocks(1011, 2)), Err(ClockError::Unconfirmed), "the kept one is no news");
        rebooted.certified(seconds(2003), clocks(2004, 3));
        assert_eq!(rebooted.freshness_ms(clocks(2004, 3)), Ok(Some(1_000)));
        assert_eq!(rebooted.dating(clocks(2004, 3)), Some(seconds(2004)));
    }

    #[test]
    fn a_wall_clock_that_jumps_ahead_and_is_set_right_again_leaves_no_trace() {
        let mut clock = clock();
        clock.certified(seconds(1000), clocks(1000, 10));
        assert_eq!(clock.now(clocks(900_000, 20)), Ok(seconds(900_000)), "what is stale is refused: the safe side");
        assert_eq!(clock.ahead_ms(clocks(900_000, 20)), 898_990_000);
        assert_eq!(clock.recorded(clocks(900_000, 20)), seconds(1010), "nothing is dated by it");
        assert_eq!(clock.surely(clocks(900_000, 20)), seconds(1010), "nothing is deleted for it");
        clock.certified(seconds(1012), clocks(900_002, 22));
        assert_eq!(clock.freshness_ms(clocks(1014, 24)), Ok(Some(2_000)));
        let again = TrustedClock::new(clock.floor(clocks(900_002, 24)), None, BOOT, seconds(900_002));
        assert_eq!(again.freshness_ms(clocks(1015, 25)), Ok(Some(3_000)));
        assert_eq!(clock.ahead_ms(clocks(1014, 24)), 0);
        assert_eq!(clock.dating(clocks(1003, 24)), Some(seconds(1003)), "set back: too early does no harm");
        assert_eq!(clock.recorded(clocks(1014, 24)), seconds(1014));
    }

    #[test]
    fn a_wall_clock_that_was_ahead_from_the_beginning_is_known_once_news_come_in() {
        let mut clock = TrustedClock::new(ClockFloor::default(), None, BOOT, seconds(900_000));
        assert_eq!(clock.ahead_ms(clocks(900_000, 7)), 0, "nothing is certified yet");
        assert_eq!(clock.dating(clocks(900_000, 7)), Some(seconds(900_000)), "a founder's clock is the first");
        clock.certified(seconds(997), clocks(900_000, 7));
        assert_eq!(clock.ahead_ms(clocks(900_000, 7)), 0, "the certificate may be an old one");
        assert_eq!(clock.dating(clocks(900_000, 7)), None);
        clock.certified(seconds(1000), clocks(900_003, 10));
        assert!(clock.has_arrived() && clock.agreed().is_none());
        assert_eq!(clock.ahead_ms(clocks(900_000, 10)), 899_000_000);
        assert_eq!(clock.recorded(clocks(900_010, 20)), seconds(1010));
        assert_eq!(clock.dating(clocks(900_010, 20)), Some(seconds(1010)));
        // On its way, and drifting apart in a day without news.
        assert_eq!(clock.ahead_ms(clocks(1060, 10)), 0);
        assert_eq!(clock.ahead_ms(clocks(1000 + 86_400 + 140, 10 + 86_400)), 0);
        assert_eq!(clock.ahead_ms(clocks(1000 + 86_400 + 150, 10 + 86_400)), 150_000);
    }

    #[test]
    fn what_is_of_the_present_is_known_by_a_right_clock_at_once_and_by_a_wrong_one_soon() {
        // The wall clock at the start; then the certificates' times with the clocks at their arrival.
        for (name, started, news, shown) in [
            ("right clock", 1000, vec![(1002, 1003, 10)], vec![true]),
            ("before the start", 1000, vec![(990, 1001, 10)], vec![false]),
            ("catching up", 1000, vec![(500, 1001, 10), (700, 1004, 13), (1006, 1007, 16)], vec![false, false, true]),
            ("a day ahead", 87_400, vec![(1002, 87_403, 10), (1005, 87_406, 13)], vec![false, true]),
            (
                "ahead, and catching up",
                87_400,
                vec![(500, 87_403, 10), (1005, 87_406, 13), (1008, 87_409, 16)],
                vec![false, false, true],
            ),
            (
                "ahead, a busy core",
                87_400,
                vec![(1002, 87_403, 10), (1003, 87_404, 11), (1004, 87_405, 12)],
                vec![false, false, true],
            ),
            ("a day behind", 1000, vec![(87_400, 1001, 10), (87_403, 1004, 13)], vec![false, true]),
            (
                "the same once more",
                87_400,
                vec![(1002, 87_403, 10), (1002, 87_406, 13), (1006, 87_407, 14)],
                vec![false, false, true],
            ),
        ] {
            let mut arrival = Arrival::new(seconds(started));
            let heard = news.iter().map(|(time, wall, boot)| arrival.is_shown_by(seconds(*time), clocks(*wall, *boot)));
            assert_eq!(heard.collect::<Vec<_>>(), shown, "{name}");
        }
    }

    #[test]
    fn a_checkpoint_from_the_future_stops_trust_until_a_heartbeat_agrees() {
        let mut clock = clock();
        clock.certified(UnixMillis(4_000_000_000), clocks(1000, 10));
        assert_eq!(clock.now(clocks(1000, 10)), Err(ClockError::FromTheFuture { ahead_ms: 3_999_000_000 }));
        let floor = clock.floor(clocks(1000, 10));
        assert_eq!(floor, ClockFloor::default(), "the future never becomes the floor");
        clock.certified(UnixMillis(1_003_000), clocks(1003, 13));
        assert_eq!(clock.freshness_ms(clocks(1004, 14)), Ok(Some(1_000)));
    }
}

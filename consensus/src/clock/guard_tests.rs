//! Which gaps the clock guard holds, and what releases them.

use super::HoldReason::{Contradicted, LongOutage, Outage, Stepped, TimeZone};
use super::*;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
const START: UnixMillis = UnixMillis(20_000 * DAY);

#[derive(Clone, Copy)]
struct Machine {
    clock: TrustedClock,
    now: Clocks,
    kept: UnixMillis,
}

impl Machine {
    /// The first start of a directory, and a certificate that agrees with its clock.
    fn new() -> Self {
        let now = Clocks { wall: START, boot_ms: HOUR };
        let mut clock = TrustedClock::new(ClockFloor::default(), None, BootId([0; 16]), START);
        clock.arm(None, ClockFloor::default(), now);
        Self { clock, now, kept: START }.certified(START)
    }

    fn certified(mut self, time: UnixMillis) -> Self {
        self.clock.certified(time, self.now);
        Self { kept: time, ..self }
    }

    fn after(self, ms: u64) -> Self {
        Self { now: Clocks { wall: self.now.wall.plus_ms(ms), boot_ms: self.now.boot_ms + ms }, ..self }
    }

    fn set_to(self, ms: u64) -> Self {
        Self { now: Clocks { wall: START.plus_ms(ms), ..self.now }, ..self }
    }

    fn started(self, boot: BootId, now: Clocks) -> Self {
        let floor = self.clock.floor(self.now);
        let mut clock = TrustedClock::new(floor, Some(self.kept), boot, now.wall);
        clock.arm(self.clock.memory(self.now), floor, now);
        Self { clock, now, ..self }
    }

    fn restarted(self) -> Self {
        self.started(self.clock.boot, self.now)
    }

    fn rebooted(self, gap_ms: u64) -> Self {
        let now = Clocks { wall: self.now.wall.plus_ms(gap_ms), boot_ms: 0 };
        self.started(BootId([self.clock.boot.0[0] + 1; 16]), now)
    }

    fn witnessed(mut self, times: &[u64]) -> Self {
        let answers: Vec<_> = times.iter().map(|ms| self.set_to(*ms).now).collect();
        self.clock.witnessed(&answers, self.now);
        self
    }

    fn confirmed(mut self, ms: u64) -> Result<Self, ConfirmError> {
        self.clock.confirm(START.plus_ms(ms), self.now).map(|()| self)
    }

    fn held(self) -> Option<HoldReason> {
        self.clock.hold(self.now).map(|hold| hold.reason)
    }

    fn age(self) -> Result<Option<u64>, ClockError> {
        self.clock.freshness_ms(self.now)
    }
}

#[test]
fn the_gap_after_a_reboot_decides_what_evidence_is_needed() {
    for (gap, at_once, later) in [
        (MINUTE, None, None),
        (6 * HOUR, None, None),
        (7 * HOUR, Some(Outage), None),
        (8 * HOUR + MINUTE, Some(TimeZone), Some(TimeZone)),
        (9 * HOUR, Some(Outage), None),
        (10 * DAY, Some(Outage), None),
        (365 * DAY, Some(LongOutage), Some(LongOutage)),
    ] {
        let machine = Machine::new().rebooted(gap);
        assert_eq!(machine.held(), at_once, "{gap}");
        assert_eq!(machine.clock.recorded(machine.now) == START, at_once.is_some(), "{gap}");
        assert_eq!(machine.after(5 * MINUTE).restarted().after(5 * MINUTE).held(), later, "{gap}");
        assert_eq!(machine.after(DAY).rebooted(0).held(), at_once, "another reboot is no evidence: {gap}");
        assert_eq!(machine.set_to(MINUTE).held(), None, "corrected: {gap}");
        assert_eq!(machine.certified(machine.now.wall).held(), None, "certified: {gap}");
        assert!(!machine.clock.may_witness(machine.now));
    }
}

#[test]
fn a_step_is_held_across_a_restart_unless_it_is_a_small_correction() {
    for (step, later) in [(30_000, None), (HOUR, Some(Stepped)), (365 * DAY, Some(Stepped))] {
        let machine = Machine::new().set_to(step).restarted();
        assert_eq!((machine.held(), machine.after(2 * MINUTE).held()), (Some(Stepped), later), "{step}");
        assert_eq!(machine.after(2 * MINUTE).certified(START.plus_ms(2 * MINUTE)).held(), Some(Stepped));
        assert_eq!(machine.set_to(0).held(), None);
    }
    assert_eq!(Machine::new().after(30 * DAY).restarted().held(), None);
    assert_eq!(Machine::new().rebooted(MINUTE).set_to(HOUR).held(), Some(Stepped));
    let flat_battery = Clocks { wall: UnixMillis(0), boot_ms: 0 };
    assert_eq!(Machine::new().started(BootId([9; 16]), flat_battery).set_to(HOUR).held(), None);
}

#[test]
fn one_peer_neither_advances_the_time_nor_holds_it_for_ever() {
    let long = Machine::new().rebooted(20 * DAY);
    assert_eq!(long.witnessed(&[20 * DAY]).held(), Some(LongOutage));
    assert_eq!(long.witnessed(&[20 * DAY, 20 * DAY, 0]).held(), None);
    let short = Machine::new().rebooted(DAY);
    assert_eq!(short.witnessed(&[0]).after(HOUR - 1).held(), Some(Contradicted));
    assert_eq!(short.witnessed(&[0]).after(HOUR).held(), None);
    assert_eq!(short.witnessed(&[0, 0]).witnessed(&[0]).after(DAY).held(), Some(Contradicted));
}

#[test]
fn a_synchronised_kernel_supports_only_its_own_time_and_yields_to_several_peers() {
    for (kernel, peers, held) in [(20 * DAY, 1, None), (0, 0, Some(LongOutage)), (20 * DAY, 2, Some(Contradicted))] {
        let mut machine = Machine::new().rebooted(20 * DAY).witnessed(&vec![0; peers]);
        machine.clock.synchronised(START.plus_ms(kernel), machine.now);
        assert_eq!((machine.held(), machine.clock.surely(machine.now)), (held, START));
    }
}

#[test]
fn a_confirmation_gives_the_state_its_true_age() {
    let machine = Machine::new().after(DAY).rebooted(DAY);
    assert_eq!(machine.age(), Err(ClockError::Unconfirmed));
    assert_eq!(machine.confirmed(2 * DAY + 4 * MINUTE).err(), Some(ConfirmError::Differs));
    let before = ConfirmError::BeforeKnown { known: START.plus_ms(DAY) };
    assert_eq!(machine.set_to(HOUR).confirmed(HOUR).err(), Some(before));
    let confirmed = machine.confirmed(2 * DAY - MINUTE).unwrap().restarted();
    assert_eq!((confirmed.held(), confirmed.age()), (None, Ok(Some(2 * DAY))));
    assert_eq!((confirmed.clock.surely(confirmed.now), confirmed.clock.dating(confirmed.now)), (START, None));
    assert_eq!(confirmed.set_to(DAY).age(), Err(ClockError::Behind { behind_ms: DAY }));
    assert_eq!(confirmed.set_to(3 * DAY).held(), Some(Stepped));
    assert_eq!(confirmed.rebooted(0).age(), Err(ClockError::Unconfirmed));
}

#[test]
fn a_certificate_that_was_seen_early_never_becomes_fresh() {
    let future = START.plus_ms(DAY);
    let (seen, only_kept) = (Machine::new().certified(future), Machine { kept: future, ..Machine::new() });
    assert_eq!(only_kept.restarted().clock.surely(only_kept.now), START, "nothing is deleted for it");
    for machine in [seen.after(DAY), seen.after(DAY).restarted(), seen.rebooted(DAY), only_kept.restarted().after(DAY)]
    {
        let machine = machine.certified(future);
        assert!(matches!(machine.age(), Err(_) | Ok(Some(DAY))), "{:?}", machine.age());
        assert_eq!(machine.confirmed(DAY).unwrap().age(), Ok(Some(DAY)));
        assert_eq!(machine.after(3_000).certified(future.plus_ms(3_000)).age(), Ok(Some(0)));
    }
}

//! Plans that people wrote: small federations in which one thing goes wrong, so that a check must hold or a mutation must
//! show ([`crate::mutation`]).
//!
//! Not here: what a swarm draws ([`super`]), and what people write without programming ([`crate::scenario`]).

use std::collections::BTreeMap;
use std::ops::Range;

use rand::Rng;
use tessera_consensus::raft::cluster::Timing;

use super::episodes;
use super::{CALM_MS, FRESHNESS_LIMIT_MS, Fault, Ladder, Plan, Size, Timed, WIDE_AREA, Who, core, stream};
use crate::images::LARGE_FIRST;
use crate::matter::study_number;
use crate::network::{Host, Line, Lines};
use crate::people::{Attempt, Journey, Purpose};
use crate::script::Script;
use crate::truth::Door;

/// A patient lets a hospital see images, which asks for them again and again in this time, milliseconds.
pub(super) fn asks_again(door: Door, when_ms: Range<u64>) -> Vec<Journey> {
    let treated = Journey { at_ms: 4_000, door, what: Purpose::Treatment { takes_back: None } };
    let asks = |at_ms| Journey { at_ms, door, what: Purpose::Forbidden(Attempt::Plainly) };
    std::iter::once(treated).chain(when_ms.step_by(4_000).map(asks)).collect()
}

impl Plan {
    /// Three core nodes and one that follows; a crash between write and sync with a restart, then a partition that heals.
    pub fn first_page(seed: u64) -> Self {
        let mut rng = stream(seed, "plan");
        let crash_ms = rng.random_range(CALM_MS..5_000);
        let victim = core(&mut rng);
        let crash = Timed {
            at_ms: crash_ms,
            fault: Fault::PowerCutInWrite { who: victim },
            lasts_ms: rng.random_range(500..4_000),
        };
        let partition_ms = rng.random_range(9_000..12_000);
        let mut side = vec![core(&mut rng)];
        side.extend(rng.random_bool(0.5).then_some(Who::Host(Host(4))));
        let partition =
            Timed { at_ms: partition_ms, fault: Fault::Partition { side }, lasts_ms: rng.random_range(3_000..9_000) };
        let line = Line {
            latency_us: rng.random_range(300..8_000),
            jitter_us: rng.random_range(200..6_000),
            lost_per_10000: rng.random_range(0..100),
            ..Line::default()
        };
        Self {
            seed,
            size: Size { core: 3, members: 1 },
            lines: Lines { core: line, members: line, others: BTreeMap::new() },
            timing: Timing::default(),
            commands: rng.random_range(24..40),
            pause_ms_max: 900,
            day_ms: None,
            faults: vec![crash, partition],
            whole_from: None,
            journeys: Vec::new(),
            contracts: Vec::new(),
            ladder: None,
            script: Script::default(),
            freshness_limit_ms: FRESHNESS_LIMIT_MS,
            lag_ms_max: None,
            patience_ms: 60_000,
            clocks_apart_ms: 0,
            mutation: None,
        }
    }

    /// The same federation, whose disks fail one after another.
    pub fn failing_disks(seed: u64) -> Self {
        let mut rng = stream(seed, "plan of failing disks");
        let mut at_ms = CALM_MS;
        let mut next = |fault| {
            at_ms += rng.random_range(1_000..4_000);
            Timed { at_ms, lasts_ms: rng.random_range(500..3_000), fault }
        };
        let follows = Who::Host(Host(4));
        let faults = [Who::Leader, follows, Who::Other, follows].map(|who| next(Fault::FailedSync { who }));
        let full = [Who::Leader, follows].map(|who| next(Fault::FullDisk { who }));
        Self { faults: faults.into_iter().chain(full).collect(), ..Self::first_page(seed) }
    }

    /// A member's syncs fail again and again. Its disk is slow, so each of them covers several new studies.
    pub fn slow_failing_disk(seed: u64) -> Self {
        let who = Who::Host(Host(4));
        let slow = Timed { at_ms: 4_000, lasts_ms: 12_000, fault: Fault::SlowDisk { who, factor: 100 } };
        let failure = |at_ms| Timed { at_ms, lasts_ms: 1_500, fault: Fault::FailedSync { who } };
        let faults = std::iter::once(slow).chain((5_000..15_000).step_by(2_500).map(failure)).collect();
        Self { commands: 60, pause_ms_max: 400, faults, ..Self::first_page(seed) }
    }

    /// A holder and a requester are cut off together; outside, the patient takes back what the holder still believes. Its
    /// clock is set back meanwhile. It must stop by itself.
    pub fn cut_off_holder(seed: u64) -> Self {
        let mut rng = stream(seed, "plan of a holder that is cut off");
        let (holder, requester, elsewhere) = (Host(4), Host(5), Host(6));
        let side = vec![Who::Host(holder), Who::Host(requester)];
        let at_ms = rng.random_range(18_000..24_000);
        let cut = Timed { at_ms, lasts_ms: 70_000, fault: Fault::Partition { side } };
        let by_ms = -rng.random_range(50_000..90_000);
        let jump = Fault::ClockJump { who: Who::Host(holder), by_ms };
        let faults = vec![cut, Timed { at_ms: at_ms + 1_000, lasts_ms: 65_000, fault: jump }];
        let takes_back = Some((rng.random_range(20_000..24_000), elsewhere));
        let journey = Journey {
            at_ms: rng.random_range(4_000..6_000),
            door: Door { patient: 0, holder, requester },
            what: Purpose::Treatment { takes_back },
        };
        Self {
            size: Size { core: 3, members: 3 },
            faults,
            journeys: vec![journey],
            freshness_limit_ms: 15_000,
            ..Self::first_page(seed)
        }
    }

    /// The same for longer, and its clock is only a little slow. The requester asks again and again.
    pub fn quietly_cut_off_holder(seed: u64) -> Self {
        let mut plan = Self::cut_off_holder(seed);
        for Timed { fault, lasts_ms, .. } in &mut plan.faults {
            *lasts_ms = 200_000;
            if let Fault::ClockJump { who, .. } = fault {
                *fault = Fault::ClockDrift { who: *who, ppm: -1_000 };
            }
        }
        let journeys = asks_again(plan.journeys[0].door, 12_000..220_000);
        Self { journeys, freshness_limit_ms: 150_000, ..plan }
    }

    /// Two of four core nodes lie at the same time, more than can be told from the truth in the long run: nobody believes
    /// them, and nothing is certified meanwhile.
    pub fn lying_core(seed: u64) -> Self {
        let lying =
            |host| Timed { at_ms: 6_000, lasts_ms: 20_000, fault: Fault::LyingCore { who: Who::Host(Host(host)) } };
        Self { size: Size { core: 4, members: 2 }, faults: vec![lying(1), lying(2)], ..Self::first_page(seed) }
    }

    /// Two members change their keys, one of them again, while a core node writes in others' names with what it has of theirs.
    pub fn stolen_keys(seed: u64) -> Self {
        let new = |at_ms, host| Timed { at_ms, lasts_ms: 1, fault: Fault::NewKeys { who: Who::Host(Host(host)) } };
        let liar = Fault::LyingCore { who: Who::Host(Host(1)) };
        let faults =
            vec![new(4_000, 5), new(5_000, 6), Timed { at_ms: 6_000, lasts_ms: 20_000, fault: liar }, new(12_000, 5)];
        Self { size: Size { core: 4, members: 2 }, faults, ..Self::first_page(seed) }
    }

    /// A patient takes a consent back while a large examination is on its way over a thin line.
    pub fn slow_transfer(seed: u64) -> Self {
        let mut page = Self::first_page(seed);
        page.lines.members.bits_per_s = 500_000;
        // That patient's only examination there, the last and large one, is registered by then.
        let (holder, requester) = (Host(4), Host(5));
        let size = Size { core: 3, members: 2 };
        let journey = Journey {
            at_ms: 9_000,
            door: Door { patient: size.patient_of(holder, study_number(LARGE_FIRST)), holder, requester },
            what: Purpose::Treatment { takes_back: Some((4_000, requester)) },
        };
        Self { size, commands: LARGE_FIRST + 1, faults: Vec::new(), journeys: vec![journey], ..page }
    }

    /// Half of the core's software errs, then its operators begin a new epoch.
    pub fn divided_core(seed: u64) -> Self {
        let division = Timed { at_ms: 7_000, lasts_ms: 6_000, fault: Fault::FaultySoftware };
        Self { size: Size { core: 4, members: 2 }, faults: vec![division], ..Self::first_page(seed) }
    }

    /// The leader's clock goes a minute ahead.
    pub fn leader_ahead(seed: u64) -> Self {
        let jump = |at_ms, who| Timed { at_ms, lasts_ms: 4_000, fault: Fault::ClockJump { who, by_ms: 60_000 } };
        let faults = vec![jump(5_000, Who::Leader), jump(12_000, Who::Leader), jump(19_000, Who::Leader)];
        Self { faults, ..Self::first_page(seed) }
    }

    /// A patient lets one hospital see images; another asks in its name.
    pub fn borrowed_name(seed: u64) -> Self {
        let (holder, may, may_not) = (Host(1), Host(4), Host(5));
        let door = |requester| Door { patient: 0, holder, requester };
        let journeys = vec![
            Journey { at_ms: 4_000, door: door(may), what: Purpose::Treatment { takes_back: None } },
            Journey { at_ms: 12_000, door: door(may_not), what: Purpose::Forbidden(Attempt::InNameOf(may)) },
        ];
        Self { size: Size { core: 3, members: 2 }, faults: Vec::new(), journeys, ..Self::first_page(seed) }
    }

    /// A hospital may see a patient's images, is suspended, and asks for them again and again.
    pub fn suspended_requester(seed: u64) -> Self {
        let (size, holder, requester) = (Size { core: 3, members: 2 }, Host(4), Host(5));
        let door = Door { patient: size.patient_of(holder, 1), holder, requester };
        let journeys = asks_again(door, 12_000..28_000);
        let faults =
            vec![Timed { at_ms: 10_000, lasts_ms: 20_000, fault: Fault::Suspended { who: Who::Host(requester) } }];
        Self { size, faults, journeys, ..Self::first_page(seed) }
    }

    /// Core nodes lose power while the ledger is idle, when most of their writes only renew a checkpoint's date.
    pub fn idle_core_without_power(seed: u64) -> Self {
        let mut rng = stream(seed, "idle core");
        let crash = |number: u64| Timed {
            at_ms: 8_000 + number * 6_000 + rng.random_range(0..1_000),
            fault: Fault::PowerCutInWrite { who: core(&mut rng) },
            lasts_ms: 1_000,
        };
        Self { commands: 4, faults: (0..4).map(crash).collect(), journeys: Vec::new(), ..Self::first_page(seed) }
    }

    /// Somebody sees a patient's examinations, of which one was withdrawn by then, and asks for that one too.
    pub fn withdrawn_study(seed: u64) -> Self {
        let size = Size { core: 3, members: 2 };
        let (holder, requester) = (Host(4), Host(5));
        let door = Door { patient: size.patient_of(holder, 1), holder, requester };
        let journeys = vec![Journey { at_ms: 15_000, door, what: Purpose::Treatment { takes_back: None } }];
        Self { size, faults: Vec::new(), journeys, ..Self::first_page(seed) }
    }

    /// A hospital takes the row back, now and then, by which it knows a patient's other number. Another, which may see the
    /// images, asks for them all the time.
    pub fn taken_back_row(seed: u64) -> Self {
        let (size, holder, requester) = (Size { core: 3, members: 2 }, Host(4), Host(5));
        // The first one there who has an old number.
        let door = Door { patient: size.patient_of(holder, 0), holder, requester };
        let journeys = asks_again(door, 8_000..36_000);
        Self { size, commands: 14, pause_ms_max: 4_000, faults: Vec::new(), journeys, ..Self::first_page(seed) }
    }

    /// One that follows has no room for new entries, and is asked for images by one that has seen them.
    pub fn holder_behind(seed: u64) -> Self {
        let size = Size { core: 3, members: 2 };
        let (holder, requester) = (Host(4), Host(5));
        let door = Door { patient: size.patient_of(holder, 1), holder, requester };
        let journeys = vec![
            Journey { at_ms: 4_000, door, what: Purpose::Treatment { takes_back: None } },
            Journey { at_ms: 19_000, door, what: Purpose::Forbidden(Attempt::Plainly) },
        ];
        let full = Timed { at_ms: 14_000, lasts_ms: 15_000, fault: Fault::FullDisk { who: Who::Host(holder) } };
        Self { size, faults: vec![full], journeys, ..Self::first_page(seed) }
    }

    /// One that follows floods all others, among them one that loses power.
    pub fn flooded(seed: u64) -> Self {
        let flood = Timed { at_ms: 5_000, lasts_ms: 10_000, fault: Fault::Flood { who: Who::Host(Host(5)) } };
        let cut = |at_ms| Timed { at_ms, lasts_ms: 300, fault: Fault::PowerCut { who: Who::Host(Host(1)) } };
        Self {
            size: Size { core: 3, members: 2 },
            faults: vec![flood, cut(8_000), cut(11_000)],
            ..Self::first_page(seed)
        }
    }

    /// The ledgers of two that follow are damaged when there is much in them, and come again from others. A core node lies.
    pub fn damaged_ledgers(seed: u64) -> Self {
        let timed = |at_ms, lasts_ms, fault| Timed { at_ms, lasts_ms, fault };
        let [liar, one, other] = [1, 5, 6].map(|host| Who::Host(Host(host)));
        let faults = vec![
            timed(11_000, 30_000, Fault::LyingCore { who: liar }),
            timed(14_000, 1_000, Fault::DamagedLedger { who: one }),
            timed(16_000, 1_000, Fault::DamagedLedger { who: other }),
        ];
        Self { size: Size { core: 4, members: 2 }, faults, whole_from: Some(20), ..Self::first_page(seed) }
    }

    /// The core changes twice, and loses a node meanwhile.
    pub fn changed_core(seed: u64) -> Self {
        let change = Timed { at_ms: 5_000, lasts_ms: 9_000, fault: Fault::CoreChange { who: Who::Leader } };
        let cut = Timed { at_ms: 9_000, lasts_ms: 4_000, fault: Fault::PowerCut { who: Who::Other } };
        Self { size: Size { core: 4, members: 2 }, faults: vec![change, cut], ..Self::first_page(seed) }
    }

    /// A core node is cut off while the others shorten their logs and change their leader.
    pub fn long_away(seed: u64) -> Self {
        let cut = Fault::Partition { side: vec![Who::Host(Host(3))] };
        let faults = vec![
            Timed { at_ms: 4_000, lasts_ms: 16_000, fault: cut },
            Timed { at_ms: 15_000, lasts_ms: 8_000, fault: Fault::PowerCut { who: Who::Leader } },
        ];
        Self { faults, ..Self::first_page(seed) }
    }

    /// A hospital that follows loses power again and again, in the midst of writing.
    pub fn member_without_power(seed: u64) -> Self {
        let cut = |at_ms| Timed { at_ms, lasts_ms: 500, fault: Fault::PowerCutInWrite { who: Who::Host(Host(4)) } };
        Self { faults: (5_000..15_000).step_by(2_000).map(cut).collect(), ..Self::first_page(seed) }
    }

    /// A county reads for a township. Both are cut off from the province for a while, and the township loses power.
    pub fn county_reads(seed: u64) -> Self {
        let (province, county, township) = (Host(1), Host(2), Host(3));
        let cut = Fault::Partition { side: vec![Who::Host(province)] };
        let faults = vec![
            Timed { at_ms: 300_000, lasts_ms: 1_200_000, fault: cut },
            Timed { at_ms: 1_440_000, lasts_ms: 10_000, fault: Fault::PowerCut { who: Who::Host(township) } },
        ];
        let ladder = Some(Ladder {
            townships: vec![township],
            county,
            province,
            cases: 20,
            is_hosted: false,
            referrals: 0,
            stale_ms: 3_600_000,
        });
        let (size, timing) = (Size { core: 1, members: 2 }, WIDE_AREA);
        Self { size, timing, commands: 20, pause_ms_max: 480_000, faults, ladder, ..Self::first_page(seed) }
    }

    /// A holder undoes a wrong merge while it reaches the core and neither of the hospitals that have copies.
    pub fn undone_merge(seed: u64) -> Self {
        let hosts @ [holder, one, other] = [2, 3, 4].map(Host);
        let cut = |host| Timed {
            at_ms: 18_000,
            lasts_ms: 10_000,
            fault: Fault::Bridge { between: [holder, host].map(Who::Host) },
        };
        let script =
            Script { steps: episodes::wrong_merge(hosts, seed.is_multiple_of(2), 20_000), ..Script::default() };
        let (size, faults) = (Size { core: 1, members: 3 }, vec![cut(one), cut(other)]);
        Self { size, commands: 0, faults, script, ..Self::first_page(seed) }
    }

    /// A hospital loses its line in the midst of its work.
    pub fn cut_off_at_work(seed: u64) -> Self {
        let cut = Fault::Partition { side: vec![Who::Host(Host(4))] };
        let faults = vec![Timed { at_ms: 4_000, lasts_ms: 20_000, fault: cut }];
        Self { faults, ..Self::first_page(seed) }
    }

    /// Two members are put back from backups of a while ago. One of them was started anew in between, and hears nobody when
    /// it comes back, though all hear it.
    pub fn old_copies(seed: u64) -> Self {
        let copy = |at_ms, host| Timed { at_ms, lasts_ms: 7_000, fault: Fault::OldCopy { who: Who::Host(Host(host)) } };
        let restart = Timed { at_ms: 4_000, lasts_ms: 300, fault: Fault::PowerCut { who: Who::Host(Host(4)) } };
        let others = [1, 2, 3, 5].map(|host| Who::Host(Host(host))).to_vec();
        let deaf = Timed { at_ms: 9_500, lasts_ms: 4_000, fault: Fault::Muted { side: others } };
        let faults = vec![copy(3_000, 4), restart, copy(5_000, 5), deaf, copy(14_000, 4)];
        Self { size: Size { core: 3, members: 2 }, faults, ..Self::first_page(seed) }
    }

    /// A federation over wide lines and under load: a certificate every 100 ms or so, and a round trip between the core
    /// and those that follow that is longer by far.
    pub fn wide_area(seed: u64) -> Self {
        let mut page = Self::first_page(seed);
        page.faults[0].at_ms = 6_000;
        // A lost question of a follower costs its whole timeout, which is not what this plan is about.
        page.lines.core.lost_per_10000 = 0;
        page.lines.members = Line { latency_us: page.lines.core.latency_us + 250_000, ..page.lines.core };
        // Whole seconds are rounded down, and a range is asked for after the certificate is heard of.
        let lag_ms_max = Some(3_000);
        Self { commands: 160, pause_ms_max: 100, lag_ms_max, ..page }
    }
}

//! What one run does, drawn from its seed: the federation's size, its lines, the faults and their times, the work.
//!
//! A plan is data: a failing one is made smaller by leaving faults out ([`crate::shrink`]), and a scenario is a plan
//! that a person wrote. Swarms are drawn here; what a fault does is in [`crate::world`].

use std::collections::BTreeMap;

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::raft::cluster::Timing;

use crate::daytime;
use crate::mutation::Mutation;
use crate::network::{Host, Line, Lines};
use crate::next::{NEXT, PREVIOUS};
use crate::people::{Attempt, Journey, Purpose};
use crate::script::Script;
use crate::truth::Door;

mod episodes;
mod written;

const PROFILES: [Line; 3] = [Line::FIBRE, Line::COUNTY, Line::SATELLITE];
/// Time at the beginning in which nothing breaks, so that there is something to lose.
const CALM_MS: u64 = 2_500;
/// As long as a federation lets its holders decide without news, by default.
pub const FRESHNESS_LIMIT_MS: u64 = 600_000;
/// From so many minutes on, a plan has the field's pace: [`STUDIES_AN_HOUR`], and of each kind of fault one or two an hour.
const FIELD_MINUTES: u64 = 60;
/// What a site of a province registers: 100,000 a day among 1,000 sites, by the time of day.
const STUDIES_AN_HOUR: u32 = 4;
/// The longest pause between two work items in a plan of a minute.
const QUICK_PAUSE_MS_MAX: u64 = 15_000;
/// However slow a plan is, whoever waits for something looks at most this many times less often.
pub(crate) const LOOK_SLOWNESS_MAX: u32 = 60;
/// One in so many cuts is long, milliseconds.
const LONG_ONE_IN: u32 = 4;
const LONG_MS: std::ops::Range<u64> = 20_000..60_000;
/// From so many minutes on, a plan's core keeps the rhythm of a wide-area one.
const LONG_MINUTES: u64 = 10;
/// Raft's rhythm over long lines. What it does between two heartbeats is the same as under the short one, which costs
/// seven times as much to simulate: short plans keep to that, for their elections are what they are about.
pub const WIDE_AREA: Timing = Timing { heartbeat_ms: 1_000, election_ms_min: 4_000, election_ms_max: 8_000 };

/// Times in simulated milliseconds since the beginning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    pub seed: u64,
    pub size: Size,
    pub lines: Lines,
    /// Raft's, in the core.
    pub timing: Timing,
    /// Commands that each node registers.
    pub commands: u32,
    /// Pause between two of them at most.
    pub pause_ms_max: u64,
    /// Hospitals work by the time of day instead, until then.
    pub day_ms: Option<u64>,
    /// In the order of their beginnings.
    pub faults: Vec<Timed>,
    /// From so many entries on, core nodes give their state as a whole, and those that are as far behind take it so. `None`:
    /// nobody does.
    pub whole_from: Option<u64>,
    /// What patients do.
    pub journeys: Vec<Journey>,
    /// What hospitals agree on at the beginning.
    pub contracts: Vec<Contract>,
    /// Who requests consultations, and who reads.
    pub ladder: Option<Ladder>,
    /// What people do at fixed times. A capacity run leaves it out.
    pub script: Script,
    /// How old a holder's knowledge may be.
    pub freshness_limit_ms: u64,
    /// Before the first fault everybody must hold a state that was certified within this.
    pub lag_ms_max: Option<u64>,
    /// After the last fault, and after the last thing that anybody begins, everything must be done within this.
    pub patience_ms: u64,
    /// No two sound clocks are further apart at the beginning.
    pub clocks_apart_ms: u64,
    pub mutation: Option<Mutation>,
}

/// These go on with each other on knowledge that is so old.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contract {
    pub parties: Vec<Host>,
    pub stale_ms: u64,
}

/// The hospitals that take part in consultations. Each has one role, but the county may share a township's node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ladder {
    pub townships: Vec<Host>,
    pub county: Host,
    pub province: Host,
    /// For how many of its first studies each township requests a reading.
    pub cases: u32,
    /// The townships' new studies go to the county's pool by themselves.
    pub is_hosted: bool,
    /// How many patients each township refers to the county.
    pub referrals: u32,
    /// Their contract lets them go on with knowledge that is so old.
    pub stale_ms: u64,
}

impl Ladder {
    pub fn hosts(&self) -> impl Iterator<Item = Host> {
        self.townships.iter().copied().chain([self.county, self.province])
    }

    /// Whether this host represents the county as a second site, beside its own township.
    pub fn is_shared(&self, host: Host) -> bool {
        host == self.county && self.townships.contains(&host)
    }

    /// One township with a few cases in each hour, if there are enough hospitals.
    fn draw(size: Size, minutes: u64, rng: &mut ChaCha8Rng) -> Option<Self> {
        let hosts = Vec::from_iter(size.hosts());
        let [township, county, province] = hosts.choose_multiple_array(rng)?;
        let cases = STUDIES_AN_HOUR * minutes.div_ceil(60) as u32;
        Some(Self {
            townships: vec![township],
            county,
            province,
            cases,
            is_hosted: false,
            referrals: 0,
            stale_ms: FRESHNESS_LIMIT_MS,
        })
    }
}

/// How many nodes there are. Hosts count from 1, the core first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    pub core: u16,
    pub members: u16,
}

impl Size {
    pub fn hosts(self) -> impl DoubleEndedIterator<Item = Host> {
        (1..=self.core + self.members).map(Host)
    }

    pub fn is_core(self, host: Host) -> bool {
        host.0 <= self.core
    }
}

/// Patients of one hospital; each of them is one of several hospitals'.
const PATIENTS_EACH: u16 = 8;
/// Of those so many have a reason to be known elsewhere.
const SOUGHT_EACH: u32 = 5;

impl Size {
    /// Everybody who has examinations.
    pub fn patients(self) -> u16 {
        (self.core + self.members).max(PATIENTS_EACH)
    }

    /// The patients of one hospital, in turn.
    pub fn patient_of(self, host: Host, number: u32) -> u16 {
        let (own, all) = (number % u32::from(PATIENTS_EACH), u32::from(self.patients()));
        ((u32::from(host.0) + own) % all) as u16
    }

    /// Whether somebody may come from elsewhere to see the patient of this study of a hospital.
    pub fn is_sought(number: u32) -> bool {
        number % u32::from(PATIENTS_EACH) < SOUGHT_EACH
    }

    pub fn is_patient_of(self, host: Host, patient: u16) -> bool {
        (0..u32::from(PATIENTS_EACH)).any(|number| self.patient_of(host, number) == patient)
    }
}

/// A fault with its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timed {
    pub at_ms: u64,
    pub lasts_ms: u64,
    pub fault: Fault,
}

/// Whom a fault hits, found out when it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Who {
    Host(Host),
    /// The core node that leads.
    Leader,
    /// A core node that does not.
    Other,
}

/// What breaks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Power is lost: the process is gone, and of what was not synced a part.
    PowerCut { who: Who },
    /// The same, at a moment when something that it wrote is not synced.
    PowerCutInWrite { who: Who },
    /// The process stops where it stands, and goes on later with what it then believes.
    Freeze { who: Who },
    /// These and the others do not reach each other.
    Partition { side: Vec<Who> },
    /// What these say reaches nobody; they hear the others.
    Muted { side: Vec<Who> },
    /// These only dial out: address translation lets in who answers them, and nobody else.
    Translated { side: Vec<Who> },
    /// The two do not reach each other, all others reach both.
    Bridge { between: [Who; 2] },
    /// The next sync of one of its disks fails: its process ends with that, and is started again later.
    FailedSync { who: Who },
    /// Some of its disks take nothing more, and it waits for room.
    FullDisk { who: Who },
    /// Each sync takes this many times as long.
    SlowDisk { who: Who, factor: u32 },
    /// The same for the Raft log's disk alone.
    SlowLog { who: Who, factor: u32 },
    /// The process is killed and started again. The machine keeps what was not synced.
    Kill { who: Who },
    /// It serves entries without their sealed bodies.
    WithholdsBodies { who: Who },
    /// The wall clock is wrong by this, and is set right at the end.
    ClockJump { who: Who, by_ms: i64 },
    /// The wall clock stands still.
    ClockStopped { who: Who },
    /// Both clocks gain this many microseconds in a million.
    ClockDrift { who: Who, ppm: i64 },
    /// All lines lose and repeat more.
    BadLines { lost_per_10000: u32, repeated_per_10000: u32 },
    /// As a holder it sends other pixels than it has.
    WrongPixels { who: Who },
    /// A core node lies about the ledger: signatures, checkpoints, entries.
    LyingCore { who: Who },
    /// The software of half the core errs from now on: the halves hold different states, and nothing can be certified. When
    /// it is mended, the operators begin a new epoch.
    FaultySoftware,
    /// The leader sends half of the others other entries than the rest. Their operators go on without it.
    TwoTongues,
    /// The core's operators remove a member for good. It goes on talking.
    Removed { who: Who },
    /// They suspend a member, and resume it at the end. For those that follow.
    Suspended { who: Who },
    /// They let a hospital in that follows and was not there at the founding, though its node runs from the beginning on.
    Admitted { who: Who },
    /// Its signing keys change; somebody in the core may have the ones before. For those that follow.
    NewKeys { who: Who },
    /// They hand over to a core without this node, or to the same nodes in other seats; at the end to all again.
    CoreChange { who: Who },
    /// Its program is of the version before, from the beginning on; at the end it gets the one that the others have. Where there
    /// is a new protocol, only that knows it.
    OldProgram { who: Who },
    /// The core's operators begin the next version of the protocol, as soon as enough know it.
    NewProtocol,
    /// Bits flip in the ledger of one that follows. Its process ends when it reads them; the ledger is removed, as the node
    /// says, and comes again from the others.
    DamagedLedger { who: Who },
    /// It asks all others, again and again, for what nobody has, and opens streams without saying anything.
    Flood { who: Who },
    /// A backup is made now; at the end its machine is lost and the backup put back. For those that follow.
    OldCopy { who: Who },
    /// The same of a core node. It has forgotten what it said in the core: it follows, until the others give it a new seat.
    OldCoreCopy { who: Who },
}

/// A kind of fault, as a swarm draws it.
pub struct Kind {
    /// What counters call it: did a campaign really meet each?
    pub name: &'static str,
    /// Of wrong clocks one at a time: against a majority of them no promise of time is made.
    once: bool,
    draw: fn(Size, Who, &mut ChaCha8Rng) -> Fault,
}

impl Kind {
    const fn new(name: &'static str, draw: fn(Size, Who, &mut ChaCha8Rng) -> Fault) -> Self {
        Self { name, once: false, draw }
    }
}

/// Those drawn first. Their order is part of what a seed means; what is added later goes to [`LATER_KINDS`], whose draws
/// are their own, so that old seeds keep their faults.
const FIRST_KINDS: [Kind; 10] = [
    Kind::new("fault: power cut", |_, who, _| Fault::PowerCut { who }),
    Kind::new("fault: power cut in a write", |_, _, rng| Fault::PowerCutInWrite { who: core(rng) }),
    Kind::new("fault: freeze", |_, who, _| Fault::Freeze { who }),
    Kind::new("fault: partition", |size, _, rng| Fault::Partition { side: side(size, rng) }),
    Kind::new("fault: muted", |size, _, rng| Fault::Muted { side: side(size, rng) }),
    Kind::new("fault: bridge partition", |_, _, rng| Fault::Bridge { between: [Who::Leader, core(rng)] }),
    Kind::new("fault: slow disk", |_, who, rng| Fault::SlowDisk { who, factor: rng.random_range(5..60) }),
    Kind {
        once: true,
        ..Kind::new("fault: clock jump", |_, who, rng| Fault::ClockJump {
            who,
            by_ms: rng.random_range(6_000..7_200_000) * if rng.random() { 1 } else { -1 },
        })
    },
    Kind::new("fault: clock drift", |_, who, rng| Fault::ClockDrift { who, ppm: rng.random_range(-20_000..20_000) }),
    Kind::new("fault: bad lines", |_, _, rng| Fault::BadLines {
        lost_per_10000: rng.random_range(100..2_000),
        repeated_per_10000: rng.random_range(0..2_000),
    }),
];

/// What divides a core for good, until its operators begin a new epoch. Little else happens meanwhile, so few plans have
/// one ([`division`]).
const DIVISIONS: [Kind; 2] = [
    Kind { once: true, ..Kind::new("fault: faulty software", |_, _, _| Fault::FaultySoftware) },
    Kind { once: true, ..Kind::new("fault: two tongues", |_, _, _| Fault::TwoTongues) },
];

const LATER_KINDS: [Kind; 8] = [
    Kind::new("fault: failed sync", |_, who, _| Fault::FailedSync { who }),
    Kind::new("fault: full disk", |_, who, _| Fault::FullDisk { who }),
    Kind::new("fault: wrong pixels", |_, who, _| Fault::WrongPixels { who }),
    Kind {
        once: true,
        ..Kind::new("fault: lying core node", |size, _, rng| Fault::LyingCore {
            who: Who::Host(Host(rng.random_range(1..=size.core))),
        })
    },
    Kind::new("fault: old copy", |size, _, rng| Fault::OldCopy { who: follower(size, rng) }),
    Kind::new("fault: damaged ledger", |size, _, rng| Fault::DamagedLedger { who: follower(size, rng) }),
    Kind { once: true, ..Kind::new("fault: stopped clock", |_, who, _| Fault::ClockStopped { who }) },
    Kind::new("fault: address translation", |size, _, rng| Fault::Translated { side: followers(size, rng) }),
];

/// Drawn by themselves again, see [`FIRST_KINDS`].
const LATEST_KINDS: [Kind; 1] = [Kind::new("fault: flood", |_, who, _| Fault::Flood { who })];

/// Of those that follow, and only in a core that is not divided: its operators approve.
const REMOVAL: [Kind; 1] = [Kind {
    once: true,
    ..Kind::new("fault: removed member", |size, _, rng| Fault::Removed { who: follower(size, rng) })
}];

/// The same, and not while somebody is removed: who approves depends on the core.
const CORE_CHANGE: [Kind; 1] = [Kind::new("fault: core change", |_, who, _| Fault::CoreChange { who })];

/// As a removal, in a plan with neither of these.
const SUSPENSION: [Kind; 1] = [Kind {
    once: true,
    ..Kind::new("fault: suspended member", |size, _, rng| Fault::Suspended { who: follower(size, rng) })
}];

/// In a plan with none of these: of four core nodes one may forget, as one may lie.
const CORE_COPY: [Kind; 1] = [Kind {
    once: true,
    ..Kind::new("fault: old copy of a core node", |size, _, rng| Fault::OldCoreCopy {
        who: Who::Host(Host(rng.random_range(1..=size.core))),
    })
}];

/// Versions of the protocol. Whoever has an old program gets the new one at the end of that.
const PROGRAMS: [Kind; 2] = [
    Kind { once: true, ..Kind::new("fault: new protocol", |_, _, _| Fault::NewProtocol) },
    Kind::new("fault: old program", |size, _, rng| Fault::OldProgram {
        who: Who::Host(Host(rng.random_range(1..=size.core + size.members))),
    }),
];

/// Drawn by itself again.
const NEW_KEYS: [Kind; 1] = [Kind::new("fault: new keys", |size, _, rng| Fault::NewKeys { who: follower(size, rng) })];

/// All kinds.
pub fn kinds() -> impl Iterator<Item = &'static Kind> {
    FIRST_KINDS
        .iter()
        .chain(&LATER_KINDS)
        .chain(&LATEST_KINDS)
        .chain(&NEW_KEYS)
        .chain(&DIVISIONS)
        .chain(&REMOVAL)
        .chain(&CORE_CHANGE)
        .chain(&SUSPENSION)
        .chain(&CORE_COPY)
        .chain(&PROGRAMS)
}

impl Fault {
    /// What counters call it.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::PowerCut { .. } => "fault: power cut",
            Self::PowerCutInWrite { .. } => "fault: power cut in a write",
            Self::Freeze { .. } => "fault: freeze",
            Self::Partition { .. } => "fault: partition",
            Self::Muted { .. } => "fault: muted",
            Self::Translated { .. } => "fault: address translation",
            Self::Bridge { .. } => "fault: bridge partition",
            Self::FailedSync { .. } => "fault: failed sync",
            Self::FullDisk { .. } => "fault: full disk",
            Self::SlowDisk { .. } => "fault: slow disk",
            Self::SlowLog { .. } => "fault: slow log",
            Self::Kill { .. } => "fault: kill",
            Self::WithholdsBodies { .. } => "fault: withheld bodies",
            Self::ClockJump { .. } => "fault: clock jump",
            Self::ClockStopped { .. } => "fault: stopped clock",
            Self::ClockDrift { .. } => "fault: clock drift",
            Self::BadLines { .. } => "fault: bad lines",
            Self::WrongPixels { .. } => "fault: wrong pixels",
            Self::OldCopy { .. } => "fault: old copy",
            Self::OldCoreCopy { .. } => "fault: old copy of a core node",
            Self::DamagedLedger { .. } => "fault: damaged ledger",
            Self::Flood { .. } => "fault: flood",
            Self::LyingCore { .. } => "fault: lying core node",
            Self::FaultySoftware => "fault: faulty software",
            Self::TwoTongues => "fault: two tongues",
            Self::Removed { .. } => "fault: removed member",
            Self::Suspended { .. } => "fault: suspended member",
            Self::Admitted { .. } => "fault: admitted member",
            Self::NewKeys { .. } => "fault: new keys",
            Self::CoreChange { .. } => "fault: core change",
            Self::OldProgram { .. } => "fault: old program",
            Self::NewProtocol => "fault: new protocol",
        }
    }
}

/// One that follows, where there is any.
fn follower(size: Size, rng: &mut ChaCha8Rng) -> Who {
    Who::Host(Host(size.core + rng.random_range(0..=size.members.saturating_sub(1)) + size.members.min(1)))
}

/// Some of those that follow: the core's hospitals can be dialled.
fn followers(size: Size, rng: &mut ChaCha8Rng) -> Vec<Who> {
    let some = size.hosts().filter(|host| !size.is_core(*host) && rng.random_bool(0.6));
    some.map(Who::Host).collect()
}

fn core(rng: &mut ChaCha8Rng) -> Who {
    if rng.random() { Who::Leader } else { Who::Other }
}

fn who(size: Size, rng: &mut ChaCha8Rng) -> Who {
    match rng.random_range(0..4) {
        0 => Who::Leader,
        1 => Who::Other,
        _ => Who::Host(Host(rng.random_range(1..=size.core + size.members))),
    }
}

fn side(size: Size, rng: &mut ChaCha8Rng) -> Vec<Who> {
    let share = [0.1, 0.3, 0.5].choose(rng).copied().unwrap_or(0.3);
    let mut side: Vec<Who> = size.hosts().filter(|_| rng.random_bool(share)).map(Who::Host).collect();
    side.push(core(rng));
    side
}

/// The random stream of one part of the world. Each part has its own, so that one's draws do not move another's.
pub fn stream(seed: u64, part: &str) -> ChaCha8Rng {
    let mut hasher = blake3::Hasher::new_derive_key("tessera simnet: random stream of a part");
    hasher.update(&seed.to_be_bytes()).update(part.as_bytes());
    rand::SeedableRng::from_seed(*hasher.finalize().as_bytes())
}

/// How often something may happen in a plan: so often in each minute of a short one, or in each hour at the field's pace.
fn most(minutes: u64, a_minute: u64, an_hour: u64) -> u64 {
    if minutes < FIELD_MINUTES { a_minute * minutes.max(1) } else { an_hour * minutes / 60 }
}

/// Some that follow have another line than the rest.
fn own_lines(size: Size, rng: &mut ChaCha8Rng) -> BTreeMap<Host, Line> {
    let share = [0.0, 0.3].choose(rng).copied().unwrap_or_default();
    let some: Vec<Host> = size.hosts().filter(|host| !size.is_core(*host) && rng.random_bool(share)).collect();
    some.into_iter().map(|host| (host, PROFILES.choose(rng).copied().unwrap_or_default())).collect()
}

/// Parties that a contract may have.
const PARTIES_MAX: usize = 64;

/// Some hospitals go on with each other for longer than the rest.
fn contracts(size: Size, rng: &mut ChaCha8Rng) -> Vec<Contract> {
    let mut some: Vec<Host> = size.hosts().filter(|_| rng.random_bool(0.3)).collect();
    some.truncate(PARTIES_MAX);
    let stale_ms = rng.random_range(30_000..1_200_000);
    let has_one = some.len() >= 2 && rng.random();
    if has_one { vec![Contract { parties: some, stale_ms }] } else { Vec::new() }
}

/// Patients on their ways between hospitals, and attempts to see what nobody allowed.
fn journeys(size: Size, minutes: u64, rng: &mut ChaCha8Rng) -> Vec<Journey> {
    let hosts = size.core + size.members;
    let until_ms = CALM_MS + minutes.max(1) * 60_000;
    let any = |rng: &mut ChaCha8Rng| Host(rng.random_range(1..=hosts));
    let count = if hosts > 1 { rng.random_range(1..=most(minutes, 4, 15)) } else { 0 };
    let mut journeys = Vec::new();
    for _ in 0..count {
        let holder = any(rng);
        // Of its first studies, which every plan has.
        let patient = size.patient_of(holder, rng.random_range(0..SOUGHT_EACH));
        let requester = Host((holder.0 - 1 + rng.random_range(1..hosts)) % hosts + 1);
        let what = match rng.random_range(0..10) {
            0 => Purpose::Forbidden(Attempt::Plainly),
            1 => Purpose::Forbidden(Attempt::OwnGrant),
            2 => Purpose::Forbidden(Attempt::InNameOf(any(rng))),
            3 => Purpose::Forbidden(Attempt::OldCheckpoint),
            4 => Purpose::Forbidden(Attempt::Replay),
            5..8 => Purpose::Treatment { takes_back: Some((rng.random_range(1_000..30_000), any(rng))) },
            _ => Purpose::Treatment { takes_back: None },
        };
        let at_ms = rng.random_range(CALM_MS..until_ms);
        journeys.push(Journey { at_ms, door: Door { patient, holder, requester }, what });
    }
    journeys
}

/// A random subset of these kinds, each several times.
fn draw(kinds: &[Kind], size: Size, minutes: u64, rng: &mut ChaCha8Rng) -> Vec<Timed> {
    let until_ms = CALM_MS + minutes.max(1) * 60_000;
    let mut faults = Vec::new();
    for kind in kinds.iter().filter(|_| rng.random_bool(0.4)).collect::<Vec<_>>() {
        let times = if kind.once { 1 } else { rng.random_range(1..=most(minutes, 2, 2)) };
        for _ in 0..times {
            let (at_ms, lasts_ms) = (rng.random_range(CALM_MS..until_ms), rng.random_range(300..15_000));
            let who = who(size, rng);
            faults.push(Timed { at_ms, lasts_ms, fault: (kind.draw)(size, who, rng) });
        }
    }
    faults
}

/// Some lines stay cut for so long that who is behind them must have gone on by itself.
fn lengthen(faults: &mut [Timed], rng: &mut ChaCha8Rng) {
    let is_cut = |timed: &&mut Timed| matches!(timed.fault, Fault::Partition { .. } | Fault::Muted { .. });
    for cut in faults.iter_mut().filter(is_cut) {
        if rng.random_ratio(1, LONG_ONE_IN) {
            cut.lasts_ms = rng.random_range(LONG_MS);
        }
    }
}

/// One in so many plans has a divided core.
const DIVIDED_ONE_IN: u32 = 6;

fn division(minutes: u64, rng: &mut ChaCha8Rng) -> Option<Timed> {
    let fault = if rng.random() { Fault::FaultySoftware } else { Fault::TwoTongues };
    let at_ms = rng.random_range(CALM_MS..CALM_MS + minutes.max(1) * 60_000);
    let lasts_ms = rng.random_range(3_000..20_000);
    rng.random_ratio(1, DIVIDED_ONE_IN).then_some(Timed { at_ms, lasts_ms, fault })
}

impl Plan {
    /// A federation of this size over `minutes`, with a random subset of all faults, each several times.
    pub fn swarm(seed: u64, size: Size, minutes: u64) -> Self {
        let mut rng = stream(seed, "plan");
        let mut faults = draw(&FIRST_KINDS, size, minutes, &mut rng);
        faults.extend(draw(&LATER_KINDS, size, minutes, &mut stream(seed, "plan: later kinds of faults")));
        faults.extend(draw(&LATEST_KINDS, size, minutes, &mut stream(seed, "plan: latest kinds of faults")));
        faults.extend(draw(&NEW_KEYS, size, minutes, &mut stream(seed, "plan: new keys")));
        match division(minutes, &mut stream(seed, "plan: a divided core")) {
            Some(division) => faults.push(division),
            None => {
                let changes = draw(&CORE_CHANGE, size, minutes, &mut stream(seed, "plan: a changed core"));
                let mut removals = draw(&REMOVAL, size, minutes, &mut stream(seed, "plan: a removed member"));
                removals.retain(|_| size.members > 1);
                let mut suspensions = draw(&SUSPENSION, size, minutes, &mut stream(seed, "plan: a suspended member"));
                // As a rule for longer than a holder may not know of it.
                suspensions.iter_mut().for_each(|timed| timed.lasts_ms *= 4);
                let copies = draw(&CORE_COPY, size, minutes, &mut stream(seed, "plan: a core node's old copy"));
                let first = [changes, removals, suspensions, copies].into_iter().find(|some| !some.is_empty());
                faults.extend(first.unwrap_or_default());
                // Who is resumed with an old program ends what is being agreed on.
                if !faults.iter().any(|timed| matches!(timed.fault, Fault::Suspended { .. })) {
                    let mut programs = stream(seed, "plan: versions of the protocol");
                    faults.extend(draw(&PROGRAMS, size, minutes, &mut programs));
                }
            }
        }
        lengthen(&mut faults, &mut stream(seed, "plan: long cuts"));
        faults.sort_by_key(|timed| timed.at_ms);
        let core = PROFILES[..2].choose(&mut rng).copied().unwrap_or_default();
        let members = PROFILES.choose(&mut rng).copied().unwrap_or_default();
        let commands = match u32::try_from(minutes / FIELD_MINUTES).expect("a plan of this century") {
            0 => rng.random_range(8..24),
            // Not fewer than journeys may ask for.
            hours => hours.saturating_mul(STUDIES_AN_HOUR).max(8),
        };
        // Of many origins over a long time one is always late: it must be done within the patience all the same.
        let pause_share = if minutes < LONG_MINUTES { 2 } else { 1 };
        let mut people = stream(seed, "plan: people");
        let mut whole = stream(seed, "plan: from when on a ledger is given as a whole");
        let whole_from = (minutes < FIELD_MINUTES && whole.random()).then(|| whole.random_range(10..60));
        Self {
            seed,
            size,
            lines: Lines { core, members, others: own_lines(size, &mut stream(seed, "plan: lines of their own")) },
            timing: if minutes < LONG_MINUTES { Timing::default() } else { WIDE_AREA },
            commands,
            pause_ms_max: minutes.max(1) * 60_000 / u64::from(commands) * pause_share,
            day_ms: (minutes >= FIELD_MINUTES).then_some(minutes * 60_000),
            faults,
            whole_from,
            journeys: journeys(size, minutes, &mut people),
            contracts: contracts(size, &mut stream(seed, "plan: contracts")),
            ladder: Ladder::draw(size, minutes, &mut stream(seed, "plan: consultations")),
            script: Script::default(),
            freshness_limit_ms: [FRESHNESS_LIMIT_MS, 60_000, 15_000].choose(&mut people).copied().unwrap_or_default(),
            lag_ms_max: None,
            patience_ms: 180_000,
            clocks_apart_ms: stream(seed, "plan: clocks").random_range(0..2_000),
            mutation: None,
        }
        .with_episodes(minutes.max(1))
    }

    /// The version of the protocol that a host's program knows, before any is replaced.
    pub fn knows(&self, host: Host) -> u32 {
        let is_old = self.faults.iter().any(|timed| timed.fault == Fault::OldProgram { who: Who::Host(host) });
        if self.has_upgrade() && !is_old { NEXT } else { PREVIOUS }
    }

    /// Whether the protocol is activated by a fault of this plan, while some programs may be old.
    pub(crate) fn has_upgrade(&self) -> bool {
        self.faults.iter().any(|timed| timed.fault == Fault::NewProtocol)
    }

    /// When hospitals have registered all, and patients have set out for the last time, at the latest.
    pub fn works_until_ms(&self) -> u64 {
        let ends = |journey: &Journey| match journey.what {
            Purpose::Treatment { takes_back: Some((after_ms, _)) } => journey.at_ms + after_ms,
            _ => journey.at_ms,
        };
        let registered_ms = self.day_ms.unwrap_or(u64::from(self.commands) * self.pause_ms_max);
        self.journeys.iter().map(ends).max().unwrap_or(0).max(registered_ms).max(self.script.ends_ms())
    }

    /// How many times as far apart work items are as in a plan of a minute. Staff keep to the same pace.
    pub(crate) fn slowness(&self) -> u32 {
        u32::try_from(self.pause_ms_max / QUICK_PAUSE_MS_MAX).unwrap_or(u32::MAX).max(1)
    }

    /// The longest that a hospital has nothing to register before its last matter.
    pub fn idle_ms_max(&self) -> u64 {
        let Some(until_ms) = self.day_ms else { return self.pause_ms_max };
        let moment = |number: u32| daytime::moment(u64::from(number), u64::from(self.commands), until_ms);
        (0..self.commands).map(|number| moment(number + 2) - moment(number)).max().unwrap_or_default()
    }

    /// Without the kinds of faults that were there later. What else came since (long cuts, contracts, ledgers that are taken as a
    /// whole) stays.
    pub fn without_later_kinds(mut self) -> Self {
        self.faults.retain(|timed| FIRST_KINDS.iter().any(|kind| kind.name == timed.fault.name()));
        self.with_equal_machines()
    }

    /// Without changes of keys, and the kinds of faults that came after them.
    pub fn without_new_keys(mut self) -> Self {
        let later = || NEW_KEYS.iter().chain(&SUSPENSION).chain(&CORE_COPY).chain(&PROGRAMS);
        self.faults.retain(|timed| later().all(|kind| kind.name != timed.fault.name()));
        self.with_equal_machines()
    }

    /// Before clocks stood apart and some had other lines.
    fn with_equal_machines(mut self) -> Self {
        self.lines.others.clear();
        Self { clocks_apart_ms: 0, ..self }
    }

    /// The same plan in a world with this fault.
    pub fn with(self, mutation: Mutation) -> Self {
        Self { mutation: Some(mutation), ..self }
    }
}

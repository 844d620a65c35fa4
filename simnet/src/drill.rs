//! Operators' procedures, carried out step by step under faults. Consecutive seeds go through their variants.
//!
//! [`run_drill`](crate::world::run_drill) runs one.

use tessera_consensus::SiteId;

use crate::network::Host;
use crate::plan::{Plan, Size};
use crate::scenario::Scenario;
use crate::script::Person;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const PINNED_EVIDENCE: &str = r#"
about = "A township has its studies read under a contract with pinned evidence."
meets = []
core = 1
members = 2
matters = 14
over = "60s"
patience = "6m"
consultation = { province = "core 1", county = "member 1", townships = ["member 2"], cases = 10, stale-for = "10m" }
event = [
    { at = "25s", lasts = "3s", what = "power-cut-in-write", who = ["member 2"] },
    { at = "35s", lasts = "8s", what = "partition", side = ["member 2"] },
    { at = "50s", lasts = "3s", what = "power-cut", who = ["member 1"] },
    { at = "75s", lasts = "3s", what = "power-cut", who = ["member 2"] },
]
"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Drill {
    /// The whole core reboots with its clocks ahead.
    FalseTime,
    /// A township that shares a node moves or retires.
    SiteMove,
    /// Readers leave their evidence with a township, while either side is cut off or loses power.
    PinnedEvidence,
}

impl Drill {
    /// The federation and the workload that this drill needs.
    pub fn plan(self, seed: u64) -> Plan {
        if self == Self::PinnedEvidence {
            return Scenario::parse(PINNED_EVIDENCE).expect("a valid scenario").plan(seed);
        }
        let commands = match self.site_move(seed) {
            // The workload would write in the township's name at both nodes.
            Some(it) if it.kind == MoveKind::ToOwnNode => 0,
            Some(_) => 12,
            None => 20,
        };
        Plan {
            size: Size { core: 4, members: 3 },
            commands,
            pause_ms_max: 14_000,
            faults: Vec::new(),
            freshness_limit_ms: 20_000,
            patience_ms: 180_000,
            ..Plan::first_page(seed)
        }
    }

    pub(crate) fn false_time(self, seed: u64) -> Option<FalseTime> {
        let (ahead_ms, course) = match seed % 8 {
            1 => (360 * DAY_MS, Course::Confirmed),
            2 => (8 * HOUR_MS, Course::Corrected),
            3 => (3 * HOUR_MS, Course::Unnoticed),
            4 => (40 * DAY_MS, Course::Confirmed),
            5 => (360 * DAY_MS, Course::Corrected),
            6 => (8 * HOUR_MS, Course::Confirmed),
            7 => (3 * DAY_MS, Course::Corrected),
            _ => (3 * DAY_MS, Course::Confirmed),
        };
        (self == Self::FalseTime).then_some(FalseTime { ahead_ms, course })
    }

    pub(crate) fn site_move(self, seed: u64) -> Option<SiteMove> {
        let kind = match seed % 4 {
            1 => MoveKind::ToOtherNode,
            2 => MoveKind::ToOwnNode,
            3 => MoveKind::RetiredElsewhere,
            _ => MoveKind::RetiredInPlace,
        };
        let from = if seed & 8 == 0 { Host(5) } else { Host(4) };
        let to = if kind == MoveKind::RetiredInPlace { from } else { Host(6) };
        // Former siblings need a new contract, which a retired site cannot sign.
        let county = if seed & 4 != 0 && kind != MoveKind::RetiredElsewhere { from } else { Host(2) };
        (self == Self::SiteMove).then_some(SiteMove { kind, from, to, county, requester: Host(7) })
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct FalseTime {
    pub ahead_ms: u64,
    pub course: Course,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Course {
    /// The guard holds, and the operators correct the clocks.
    Corrected,
    /// The guard holds, and they confirm the false time.
    Confirmed,
    /// The guard takes the gap for a power cut.
    Unnoticed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MoveKind {
    ToOtherNode,
    ToOwnNode,
    RetiredElsewhere,
    RetiredInPlace,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SiteMove {
    pub kind: MoveKind,
    pub from: Host,
    pub to: Host,
    /// Reads the township's case.
    pub county: Host,
    /// Has the consents of the township's patients.
    pub requester: Host,
}

impl SiteMove {
    pub const fn retires(self) -> bool {
        matches!(self.kind, MoveKind::RetiredElsewhere | MoveKind::RetiredInPlace)
    }

    pub fn is_own_node(self, host: Host) -> bool {
        self.kind == MoveKind::ToOwnNode && host == self.to
    }
}

/// The site that moves.
pub(crate) fn township() -> SiteId {
    "township".parse().expect("a site's name")
}

pub(crate) const WILLING: Person = Person(200);
pub(crate) const OPTS_OUT_EARLY: Person = Person(201);
/// At the old node, after the fence and before that node knows of it.
pub(crate) const OPTS_OUT_LATE: Person = Person(202);
/// The township's patients.
pub(crate) const VILLAGERS: [Person; 3] = [WILLING, OPTS_OUT_EARLY, OPTS_OUT_LATE];

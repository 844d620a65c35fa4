//! Scenarios that people write and read: a federation, and what happens to it at which time, in a few lines of TOML.
//!
//! A scenario becomes a [`Plan`]; the seed decides the rest (jitter, losses, whose write a power cut meets). The library is
//! the folder `scenarios`. Not here: what a fault does ([`crate::world`]) and what is checked ([`crate::oracle`]).

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::time::Duration;

use serde::Deserialize;
use serde::de::{Deserializer, Error as _};
use tessera_consensus::raft::cluster::Timing;

use crate::network::{Host, Line, Lines};
use crate::origin::PAUSE_MS_MIN;
use crate::people::{Attempt, Journey, Purpose};
use crate::plan::{Contract, FRESHNESS_LIMIT_MS, Fault, Ladder, Plan, Size, Timed, WIDE_AREA, Who};
use crate::script::{self, Action, Moment, Person, Pulse, Script};
use crate::truth::Door;

/// Sizes for which there is a core that decides.
const CORE_SIZES: [u16; 4] = [1, 3, 4, 7];

/// That a simulation can have.
const HOSPITALS_MAX: u32 = 10_000;

/// Why a text is no scenario.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    #[error("{0}")]
    Toml(#[from] toml::de::Error),
    #[error("core = {0}: a core must have 1, 3, 4 or 7 hospitals")]
    Core(u16),
    #[error("{0} hospitals: a simulation supports at most {HOSPITALS_MAX}")]
    Many(u32),
    #[error(
        "matters = {matters} is too many for that duration: a hospital needs about {PAUSE_MS_MIN} ms per work item"
    )]
    Pace { matters: u32 },
    #[error("{0} is not a host in this scenario")]
    Nobody(String),
    #[error("an event does not name any host")]
    NobodyNamed,
    #[error("patient {0} has no images at that hospital: each hospital has eight patients, shared with its neighbours")]
    NoPatient(u16),
    #[error("[consultation] names a hospital twice; give each hospital one role")]
    TwoRoles,
    #[error("a step must have `to` if it is a grant, and not otherwise")]
    Grantee,
}

/// What a person wrote, as a plan that waits for its seed.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// What it shows, in sentences for people.
    pub about: String,
    /// What a run must have met to show it, as counters name it.
    pub meets: Vec<String>,
    plan: Plan,
}

/// Scenarios from this length on have the rhythm of a core over long lines.
const LONG_MS: u64 = 600_000;

/// What a file says.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    about: String,
    #[serde(default)]
    meets: Vec<String>,
    core: u16,
    members: u16,
    /// Lines of the core hospitals, and of those that follow.
    #[serde(default)]
    core_lines: Profile,
    #[serde(default)]
    member_lines: Profile,
    /// Of those that have another one.
    #[serde(rename = "line", default)]
    lines: Vec<OwnLine>,
    /// Matters that each hospital registers, spread over this time.
    matters: u32,
    over: Span,
    /// After the last event everything must be done within this.
    patience: Span,
    /// From so many entries on a ledger is given and taken as a whole.
    whole_from: Option<u64>,
    /// How old a holder's knowledge may be when it decides; ten minutes if nothing is said.
    freshness: Option<Span>,
    #[serde(rename = "event", default)]
    events: Vec<Event>,
    #[serde(rename = "patient", default)]
    patients: Vec<Patient>,
    #[serde(rename = "intruder", default)]
    intruders: Vec<Intruder>,
    #[serde(rename = "contract", default)]
    contracts: Vec<Standing>,
    consultation: Option<Consultation>,
    #[serde(rename = "step", default)]
    steps: Vec<Step>,
    /// Every hospital writes a command at this interval, for as long as `over` says.
    pulse: Option<Span>,
    #[serde(rename = "shared-keys")]
    shared_keys: Option<SharedKeys>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct SharedKeys {
    bad_dealer: Option<Named>,
    #[serde(default)]
    crashes: bool,
}

#[derive(Clone, Debug, Deserialize)]
struct Step {
    at: Span,
    when: Option<Moment>,
    by: Named,
    #[serde(default)]
    person: Person,
    to: Option<Named>,
    #[serde(flatten)]
    action: Action,
}

/// Who requests consultations, and who reads.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Consultation {
    townships: Vec<Named>,
    county: Named,
    province: Named,
    cases: u32,
    #[serde(default)]
    hosted: bool,
    #[serde(default)]
    referrals: u32,
    stale_for: Span,
}

/// The line of one hospital, or of some.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct OwnLine {
    of: Vec<Named>,
    is: Profile,
}

/// Hospitals that go on with each other while they hear nothing from the core, for so long.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Standing {
    between: Vec<Named>,
    stale_for: Span,
}

/// Who has images at one hospital, goes to another, and lets it see them.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Patient {
    at: Span,
    /// One of the world's patients, from 0.
    number: u16,
    images_of: Named,
    treated_at: Named,
    /// So long after it was given, the consent is taken back: there, or at another hospital.
    takes_back_after: Option<Span>,
    takes_back_at: Option<Named>,
}

/// A hospital that asks for images of which no patient said that it may.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Intruder {
    at: Span,
    number: u16,
    images_of: Named,
    who: Named,
    how: How,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum How {
    Plainly,
    OwnGrant,
    OldCheckpoint,
    Replay,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Profile {
    #[default]
    Fibre,
    County,
    Satellite,
}

impl Profile {
    const fn line(self) -> Line {
        match self {
            Self::Fibre => Line::FIBRE,
            Self::County => Line::COUNTY,
            Self::Satellite => Line::SATELLITE,
        }
    }
}

/// A time such as `1500ms`, `20s` or `3m`, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span(u64);

impl Span {
    pub const fn duration(self) -> Duration {
        Duration::from_millis(self.0)
    }
}

impl FromStr for Span {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let digits = text.find(|character: char| !character.is_ascii_digit()).unwrap_or(text.len());
        let unit_ms = match &text[digits..] {
            "ms" => 1,
            "s" => 1_000,
            "m" => 60_000,
            "h" => 3_600_000,
            _ => return Err(format!("{text:?} is not a duration; write 1500ms, 20s, 3m or 1h")),
        };
        let no_time = || format!("{text:?} is not a duration");
        let count: u64 = text[..digits].parse().map_err(|_| no_time())?;
        count.checked_mul(unit_ms).map(Self).ok_or_else(no_time)
    }
}

/// `leader`, `another core hospital`, `core 2` or `member 1`, as the file names it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Named {
    Leader,
    Another,
    Core(u16),
    Member(u16),
}

impl FromStr for Named {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let number = |digits: &str| digits.parse().map_err(|_| format!("{text:?} has no valid host number"));
        match text.split_once(' ') {
            None if text == "leader" => Ok(Self::Leader),
            Some(("another", "core hospital")) => Ok(Self::Another),
            Some(("core", digits)) => Ok(Self::Core(number(digits)?)),
            Some(("member", digits)) => Ok(Self::Member(number(digits)?)),
            _ => Err(format!("{text:?} is not a host; write leader, another core hospital, core 2 or member 1")),
        }
    }
}

macro_rules! from_text {
    ($($kind:ty),*) => {$(
        impl<'de> Deserialize<'de> for $kind {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
            }
        }
    )*};
}
from_text!(Span, Named);

#[derive(Clone, Debug, Deserialize)]
struct Event {
    at: Span,
    lasts: Span,
    #[serde(flatten)]
    what: What,
}

/// What happens; to each of `who`, where several are named.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "what", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
enum What {
    PowerCut { who: Vec<Named> },
    PowerCutInWrite { who: Vec<Named> },
    Freeze { who: Vec<Named> },
    Partition { side: Vec<Named> },
    Muted { side: Vec<Named> },
    AddressTranslation { side: Vec<Named> },
    Bridge { between: [Named; 2] },
    FailedSync { who: Vec<Named> },
    FullDisk { who: Vec<Named> },
    SlowDisk { who: Vec<Named>, factor: u32 },
    SlowLog { who: Vec<Named>, factor: u32 },
    Kill { who: Vec<Named> },
    WithholdsBodies { who: Vec<Named> },
    ClockAhead { who: Vec<Named>, by: Span },
    ClockBehind { who: Vec<Named>, by: Span },
    ClockStops { who: Vec<Named> },
    BadLines { lost_per_10000: u32, repeated_per_10000: u32 },
    WrongPixels { who: Vec<Named> },
    OldCopy { who: Vec<Named> },
    OldCoreCopy { who: Vec<Named> },
    DamagedLedger { who: Vec<Named> },
    LyingCore { who: Vec<Named> },
    FaultySoftware,
    TwoTongues,
    Removed { who: Vec<Named> },
    Suspended { who: Vec<Named> },
    Admitted { who: Vec<Named> },
    NewKeys { who: Vec<Named> },
    CoreChange { who: Vec<Named> },
    OldProgram { who: Vec<Named> },
    NewProtocol,
    Flood { who: Vec<Named> },
}

/// A federation of this size, if there can be one.
pub fn size(core: u16, members: u16) -> Result<Size, ScenarioError> {
    let hospitals = u32::from(core) + u32::from(members);
    if !CORE_SIZES.contains(&core) {
        Err(ScenarioError::Core(core))
    } else if hospitals > HOSPITALS_MAX {
        Err(ScenarioError::Many(hospitals))
    } else {
        Ok(Size { core, members })
    }
}

impl Scenario {
    pub fn parse(text: &str) -> Result<Self, ScenarioError> {
        let file: File = toml::from_str(text)?;
        let size = size(file.core, file.members)?;
        let pause_ms_max = file.over.0.saturating_mul(2) / u64::from(file.matters.max(1));
        if file.matters > 0 && pause_ms_max < PAUSE_MS_MIN {
            return Err(ScenarioError::Pace { matters: file.matters });
        }
        let plan = Plan {
            seed: 0,
            size,
            lines: Lines { core: file.core_lines.line(), members: file.member_lines.line(), others: file.own_lines()? },
            timing: if file.over.0 < LONG_MS { Timing::default() } else { WIDE_AREA },
            commands: file.matters,
            pause_ms_max: pause_ms_max.max(PAUSE_MS_MIN),
            day_ms: None,
            faults: file.faults()?,
            whole_from: file.whole_from,
            journeys: file.journeys()?,
            contracts: file.contracts()?,
            ladder: file.consultation.as_ref().map(|it| file.ladder(it)).transpose()?,
            script: file.script()?,
            freshness_limit_ms: file.freshness.map_or(FRESHNESS_LIMIT_MS, |limit| limit.0),
            lag_ms_max: None,
            patience_ms: file.patience.0,
            clocks_apart_ms: 0,
            mutation: None,
        };
        Ok(Self { about: file.about, meets: file.meets, plan })
    }

    /// What runs that met all this (by the names of the counters) have not shown, though the scenario is about it.
    pub fn missing(&self, met: impl Fn(&str) -> bool) -> BTreeSet<String> {
        let happens = self.plan.faults.iter().map(|timed| timed.fault.name().to_owned());
        happens.chain(self.meets.iter().cloned()).filter(|name| !met(name)).collect()
    }

    /// What happens in a run with this seed.
    pub fn plan(&self, seed: u64) -> Plan {
        Plan { seed, ..self.plan.clone() }
    }
}

impl File {
    fn faults(&self) -> Result<Vec<Timed>, ScenarioError> {
        let mut faults = Vec::new();
        for event in &self.events {
            let timed = |fault| Timed { at_ms: event.at.0, lasts_ms: event.lasts.0, fault };
            faults.extend(self.faults_of(&event.what)?.into_iter().map(timed));
        }
        faults.sort_by_key(|timed| timed.at_ms);
        Ok(faults)
    }

    fn faults_of(&self, what: &What) -> Result<Vec<Fault>, ScenarioError> {
        let all = |named: &[Named]| match named {
            [] => Err(ScenarioError::NobodyNamed),
            _ => named.iter().map(|one| self.who(one)).collect::<Result<Vec<Who>, _>>(),
        };
        let each = |named: &[Named], fault: &dyn Fn(Who) -> Fault| Ok(all(named)?.into_iter().map(fault).collect());
        let signed = |by: &Span| i64::try_from(by.0).unwrap_or(i64::MAX);
        match what {
            What::PowerCut { who } => each(who, &|who| Fault::PowerCut { who }),
            What::PowerCutInWrite { who } => each(who, &|who| Fault::PowerCutInWrite { who }),
            What::Freeze { who } => each(who, &|who| Fault::Freeze { who }),
            What::Partition { side } => Ok(vec![Fault::Partition { side: all(side)? }]),
            What::Muted { side } => Ok(vec![Fault::Muted { side: all(side)? }]),
            What::AddressTranslation { side } => Ok(vec![Fault::Translated { side: all(side)? }]),
            What::Bridge { between: [one, other] } => {
                Ok(vec![Fault::Bridge { between: [self.who(one)?, self.who(other)?] }])
            }
            What::FailedSync { who } => each(who, &|who| Fault::FailedSync { who }),
            What::FullDisk { who } => each(who, &|who| Fault::FullDisk { who }),
            What::SlowDisk { who, factor } => each(who, &|who| Fault::SlowDisk { who, factor: *factor }),
            What::SlowLog { who, factor } => each(who, &|who| Fault::SlowLog { who, factor: *factor }),
            What::Kill { who } => each(who, &|who| Fault::Kill { who }),
            What::WithholdsBodies { who } => each(who, &|who| Fault::WithholdsBodies { who }),
            What::ClockAhead { who, by } => each(who, &|who| Fault::ClockJump { who, by_ms: signed(by) }),
            What::ClockBehind { who, by } => each(who, &|who| Fault::ClockJump { who, by_ms: -signed(by) }),
            What::ClockStops { who } => each(who, &|who| Fault::ClockStopped { who }),
            What::WrongPixels { who } => each(who, &|who| Fault::WrongPixels { who }),
            What::LyingCore { who } => each(who, &|who| Fault::LyingCore { who }),
            What::OldCopy { who } => each(who, &|who| Fault::OldCopy { who }),
            What::OldCoreCopy { who } => each(who, &|who| Fault::OldCoreCopy { who }),
            What::DamagedLedger { who } => each(who, &|who| Fault::DamagedLedger { who }),
            What::FaultySoftware => Ok(vec![Fault::FaultySoftware]),
            What::TwoTongues => Ok(vec![Fault::TwoTongues]),
            What::Removed { who } => each(who, &|who| Fault::Removed { who }),
            What::Suspended { who } => each(who, &|who| Fault::Suspended { who }),
            What::Admitted { who } => each(who, &|who| Fault::Admitted { who }),
            What::NewKeys { who } => each(who, &|who| Fault::NewKeys { who }),
            What::CoreChange { who } => each(who, &|who| Fault::CoreChange { who }),
            What::OldProgram { who } => each(who, &|who| Fault::OldProgram { who }),
            What::NewProtocol => Ok(vec![Fault::NewProtocol]),
            What::Flood { who } => each(who, &|who| Fault::Flood { who }),
            What::BadLines { lost_per_10000, repeated_per_10000 } => {
                Ok(vec![Fault::BadLines { lost_per_10000: *lost_per_10000, repeated_per_10000: *repeated_per_10000 }])
            }
        }
    }

    fn script(&self) -> Result<Script, ScenarioError> {
        let step = |it: &Step| {
            let (host, to) = (self.host(&it.by)?, it.to.as_ref().map(|to| self.host(to)).transpose()?);
            if to.is_some() != matches!(it.action, Action::Grant | Action::GrantByPhone) {
                return Err(ScenarioError::Grantee);
            }
            Ok(script::Step { at_ms: it.at.0, when: it.when, host, person: it.person, action: it.action, to })
        };
        let pulse = self.pulse.map(|every| Pulse { every_ms: every.0.max(1), until_ms: self.over.0 });
        let bad_dealer = self.shared_keys.as_ref().and_then(|it| it.bad_dealer.as_ref());
        let bad_dealer = bad_dealer.map(|named| self.host(named)).transpose()?;
        let shared_keys = self.shared_keys.as_ref().map(|it| script::SharedKeys { bad_dealer, crashes: it.crashes });
        Ok(Script { steps: self.steps.iter().map(step).collect::<Result<_, _>>()?, pulse, shared_keys })
    }

    fn own_lines(&self) -> Result<BTreeMap<Host, Line>, ScenarioError> {
        let each = self.lines.iter().flat_map(|own| own.of.iter().map(|named| (named, own.is.line())));
        each.map(|(named, line)| Ok((self.host(named)?, line))).collect()
    }

    fn contracts(&self) -> Result<Vec<Contract>, ScenarioError> {
        let parties = |named: &[Named]| named.iter().map(|party| self.host(party)).collect::<Result<_, _>>();
        let contract = |it: &Standing| Ok(Contract { parties: parties(&it.between)?, stale_ms: it.stale_for.0 });
        self.contracts.iter().map(contract).collect()
    }

    fn ladder(&self, it: &Consultation) -> Result<Ladder, ScenarioError> {
        let townships = it.townships.iter().map(|named| self.host(named)).collect::<Result<_, _>>()?;
        let (county, province) = (self.host(&it.county)?, self.host(&it.province)?);
        let ladder = Ladder {
            townships,
            county,
            province,
            cases: it.cases,
            is_hosted: it.hosted,
            referrals: it.referrals,
            stale_ms: it.stale_for.0,
        };
        let shared = usize::from(ladder.is_shared(county));
        let is_distinct = BTreeSet::from_iter(ladder.hosts()).len() + shared == ladder.hosts().count();
        if is_distinct { Ok(ladder) } else { Err(ScenarioError::TwoRoles) }
    }

    fn journeys(&self) -> Result<Vec<Journey>, ScenarioError> {
        let mut journeys = Vec::new();
        for Patient { at, number, images_of, treated_at, takes_back_after, takes_back_at } in &self.patients {
            let door = self.door(*number, images_of, treated_at)?;
            let takes_back = match takes_back_after {
                Some(after) => Some((after.0, self.host(takes_back_at.as_ref().unwrap_or(treated_at))?)),
                None => None,
            };
            journeys.push(Journey { at_ms: at.0, door, what: Purpose::Treatment { takes_back } });
        }
        for Intruder { at, number, images_of, who, how } in &self.intruders {
            let attempt = match how {
                How::Plainly => Attempt::Plainly,
                How::OwnGrant => Attempt::OwnGrant,
                How::OldCheckpoint => Attempt::OldCheckpoint,
                How::Replay => Attempt::Replay,
            };
            let door = self.door(*number, images_of, who)?;
            journeys.push(Journey { at_ms: at.0, door, what: Purpose::Forbidden(attempt) });
        }
        Ok(journeys)
    }

    fn door(&self, patient: u16, holder: &Named, requester: &Named) -> Result<Door, ScenarioError> {
        let holder = self.host(holder)?;
        if !(Size { core: self.core, members: self.members }).is_patient_of(holder, patient) {
            return Err(ScenarioError::NoPatient(patient));
        }
        Ok(Door { patient, holder, requester: self.host(requester)? })
    }

    /// People go to a hospital, not to whoever leads.
    fn host(&self, named: &Named) -> Result<Host, ScenarioError> {
        match self.who(named)? {
            Who::Host(host) => Ok(host),
            Who::Leader | Who::Other => {
                Err(ScenarioError::Nobody("a role such as leader, where a patient needs a specific hospital,".into()))
            }
        }
    }

    fn who(&self, named: &Named) -> Result<Who, ScenarioError> {
        let within = |number: u16, count: u16| (1..=count).contains(&number);
        match named {
            Named::Leader => Ok(Who::Leader),
            Named::Another => Ok(Who::Other),
            Named::Core(number) if within(*number, self.core) => Ok(Who::Host(Host(*number))),
            Named::Core(number) => Err(ScenarioError::Nobody(format!("core {number}"))),
            Named::Member(number) if within(*number, self.members) => Ok(Who::Host(Host(self.core + number))),
            Named::Member(number) => Err(ScenarioError::Nobody(format!("member {number}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "about = \"x\"\ncore = 4\nmembers = 2\nmatters = 4\nover = \"20s\"\npatience = \"1m\"\n";

    const TWO_ROLES: &str = "[consultation]\ntownships = [\"member 1\"]\ncounty = \"core 1\"\n\
        province = \"member 1\"\ncases = 1\nstale-for = \"1h\"\n";

    fn event(lines: &str) -> Result<Plan, ScenarioError> {
        Scenario::parse(&format!("{HEAD}[[event]]\nat = \"3s\"\nlasts = \"1500ms\"\n{lines}"))
            .map(|scenario| scenario.plan(1))
    }

    #[test]
    fn what_is_written_is_what_happens() {
        let table: [(&str, Vec<Fault>); 4] = [
            (
                "what = \"partition\"\nside = [\"leader\", \"member 2\"]",
                vec![Fault::Partition { side: vec![Who::Leader, Who::Host(Host(6))] }],
            ),
            (
                "what = \"power-cut\"\nwho = [\"core 1\", \"another core hospital\"]",
                vec![Fault::PowerCut { who: Who::Host(Host(1)) }, Fault::PowerCut { who: Who::Other }],
            ),
            (
                "what = \"clock-behind\"\nwho = [\"leader\"]\nby = \"2h\"",
                vec![Fault::ClockJump { who: Who::Leader, by_ms: -7_200_000 }],
            ),
            (
                "what = \"bad-lines\"\nlost-per-10000 = 500\nrepeated-per-10000 = 0",
                vec![Fault::BadLines { lost_per_10000: 500, repeated_per_10000: 0 }],
            ),
        ];
        for (lines, expected) in table {
            let plan = event(lines).unwrap_or_else(|error| panic!("{lines}: {error}"));
            let faults: Vec<Timed> =
                expected.into_iter().map(|fault| Timed { at_ms: 3_000, lasts_ms: 1_500, fault }).collect();
            assert_eq!(plan.faults, faults);
            assert_eq!((plan.size, plan.pause_ms_max), (Size { core: 4, members: 2 }, 10_000));
        }
    }

    #[test]
    fn what_nobody_can_mean_is_refused_with_a_reason() {
        for (lines, why) in [
            ("what = \"freeze\"\nwho = [\"member 3\"]", "member 3 is not a host"),
            ("what = \"freeze\"\nwho = [\"core 5\"]", "core 5 is not a host"),
            ("what = \"freeze\"\nwho = [\"everybody\"]", "is not a host;"),
            ("what = \"freeze\"\nwho = []", "does not name any host"),
            ("what = \"earthquake\"\nwho = [\"leader\"]", "unknown variant `earthquake`"),
            ("what = \"slow-disk\"\nwho = [\"leader\"]", "missing field `factor`"),
        ] {
            let refused = event(lines).expect_err(why).to_string();
            assert!(refused.contains(why), "{lines}: {refused}");
        }
        for (text, why) in [
            (HEAD.replace("core = 4", "core = 2"), "a core must have 1, 3, 4 or 7"),
            (HEAD.replace("members = 2", "members = 65535"), "65539 hospitals"),
            (HEAD.replace("matters = 4", "matters = 40000"), "too many for that duration"),
            (HEAD.replace("20s", "20"), "is not a duration"),
            (format!("{HEAD}{TWO_ROLES}"), "names a hospital twice"),
            (format!("{HEAD}pace = 3\n"), "unknown field `pace`"),
        ] {
            let refused = Scenario::parse(&text).expect_err(why).to_string();
            assert!(refused.contains(why), "{text}: {refused}");
        }
    }
}

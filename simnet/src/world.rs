//! A whole run: the nodes, the faults at their times, the wait until all work is done, and the last checks.
//!
//! The scenario is one task on simulated time, which goes through an agenda: faults begin and end on it, however they
//! overlap. It acts on nodes from outside only: power, wires, clocks, and a look at what they hold. A fault that hits
//! nobody (its victim is down already) is left out and counted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use openraft_rt_sim::SimRuntime;
use tessera_consensus::Epoch;
use tessera_consensus::keys::remembered::Remembering;
use tessera_consensus::recovery::Decision;
use tessera_policy::Rules;

use crate::clock::{now_us, true_time};
use crate::commons::Commons;
use crate::drill::Drill;
use crate::founding::Founding;
use crate::journal::{Journal, Promise, Record};
use crate::linear::clients::Asked;
use crate::network::{Cut, Host, Network};
use crate::node::{Node, Surroundings};
use crate::oracle::Oracle;
use crate::pace::Measured;
use crate::people::{Doors, People};
use crate::plan::{Contract, Fault, LOOK_SLOWNESS_MAX, Plan, Timed, Who};
use crate::services::Witness;
use crate::timeline::{Sample, Standing, Timeline, Trouble};
use crate::truth::Truth;

mod changing;
mod conclusion;
mod drills;
mod false_time;
mod key_steps;
mod membership;
mod operators;
mod site_move;
mod situations;

/// How often the scenario looks.
const LOOK: Duration = Duration::from_millis(100);
/// How often it looks for the moment between a write and its sync: well below a sync's time.
const AMBUSH_US: u64 = 150;
/// How long it waits for that moment.
const AMBUSH_US_MAX: u64 = 5_000_000;

/// Of more hosts the story says only how many they are, and not each one's size.
const NAMED_MAX: usize = 12;

/// What one run leaves behind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub plan: Plan,
    pub record: Record,
    /// Simulated time that the run took.
    pub simulated_ms: u64,
    /// What origins asked of the core and were told.
    pub asked: Vec<Asked>,
    /// How long things took.
    pub measured: Measured,
}

impl Report {
    pub fn passed(&self) -> bool {
        self.record.breaches.is_empty()
    }
}

/// Runs `plan` from beginning to end on simulated time. Every node runs the shipped site services.
pub fn run(plan: &Plan) -> Report {
    simulate(plan, true, None)
}

/// Runs a drill on its own [plan](Drill::plan).
pub fn run_drill(drill: Drill, plan: &Plan) -> Report {
    simulate(plan, true, Some(drill))
}

/// Runs `plan` with a load generator in place of the site services. It is faster and smaller, for measuring the ledger
/// with hundreds of sites, and says nothing about the workflows.
pub fn run_capacity(plan: &Plan) -> Report {
    simulate(plan, false, None)
}

fn simulate(plan: &Plan, has_services: bool, drill: Option<Drill>) -> Report {
    let journal = Journal::default();
    let mut runtime = SimRuntime::with_seed(plan.seed);
    let _remembering = Remembering::begin();
    let (simulated_ms, asked, measured) = runtime.block_on(async {
        let mut world = World::new(plan.clone(), journal.clone(), has_services, drill);
        world.live().await;
        world.sample();
        world.end();
        let Oracle { clients, pace, .. } = &world.oracle;
        pace.core_sent(world.network.core_sent_bytes());
        (now_ms(), clients.asked(), pace.measured())
    });
    Report { plan: plan.clone(), record: journal.record(), simulated_ms, asked, measured }
}

fn now_ms() -> u64 {
    now_us() / 1000
}

/// How far a running node has come, for the timeline.
fn standing(node: &Node) -> Option<Standing> {
    let replica = &node.running()?.replica;
    let age_ms = replica.certificate().map(|certificate| true_time().since(certificate.time()));
    let short = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    Some(Standing { entries: short(replica.size().0), age_ms: age_ms.map(short) })
}

/// What the scenario does next.
enum Act {
    Begin(Timed),
    /// A power cut that waits for an unsynced write, until a time in microseconds.
    Ambush {
        victim: Host,
        until_us: u64,
        lasts_ms: u64,
        name: &'static str,
    },
    CrashAtKeyStep(usize),
    End(Repair),
}

/// What ends a fault.
enum Repair {
    Boot(Host),
    /// The process of this life is started anew, unless a power cut did that.
    Restart(Host, u32),
    /// There is room on its disks; where the process is gone, it is started anew.
    Room(Host),
    /// The process of this life goes on, if it still lives.
    Thaw(Host, u32),
    /// The cut of this number heals, which these had felt.
    Heal(u64, Trouble, Vec<Host>),
    SpeedUp(Host),
    SetClock(Host, i64),
    Honest(Host),
    /// It floods nobody any more.
    Calm(Host),
    /// Its machine is lost, and the backup put back.
    PutBack(Host),
    Steady(Host),
    /// Its clock goes again, and is right.
    ClockGoes(Host),
    Mend,
    /// The core's operators begin a new epoch, when nothing else is wrong; since when that is so.
    BeginAnew {
        well_since_ms: Option<u64>,
        without: Option<Host>,
    },
    /// All of them are in the core again, in new seats.
    WholeCore,
    /// Who is behind a change of the core goes on in the new one; until that is done, or this time.
    Turn {
        until_ms: u64,
    },
    /// A hospital's process gives way to one with its new keys, when they count; until this time.
    Renew {
        host: Host,
        until_ms: u64,
    },
    /// The core's operators resume a member, as soon as it is suspended; until this time.
    Resume {
        host: Host,
        until_ms: u64,
    },
    /// It gets the newest program.
    Upgrade(Host),
    /// The core's operators look again whether the next protocol may begin.
    NewProtocol {
        until_ms: u64,
    },
    /// The operator of this core node takes the decision of the others.
    TakeDecision(Host, Box<Decision>),
}

impl Repair {
    /// What is wrong until then, and with whom. Whether a host has power is told where it loses it.
    fn troubles(&self) -> Vec<(Trouble, Option<Host>)> {
        let (trouble, host) = match self {
            Self::Boot(_) | Self::PutBack(_) | Self::BeginAnew { .. } | Self::TakeDecision(..) => return Vec::new(),
            Self::WholeCore | Self::Turn { .. } | Self::Renew { .. } => return Vec::new(),
            Self::Upgrade(_) | Self::NewProtocol { .. } => return Vec::new(),
            Self::Heal(_, trouble, hosts) => return hosts.iter().map(|host| (*trouble, Some(*host))).collect(),
            Self::Mend => return vec![(Trouble::BadLines, None)],
            Self::Restart(host, _) => (Trouble::DiskFails, host),
            Self::Room(host) => (Trouble::DiskFull, host),
            Self::Thaw(host, _) => (Trouble::Stopped, host),
            Self::SpeedUp(host) => (Trouble::DiskSlow, host),
            Self::SetClock(host, _) | Self::ClockGoes(host) => (Trouble::ClockWrong, host),
            Self::Honest(host) => (Trouble::Lies, host),
            Self::Calm(host) => (Trouble::Floods, host),
            Self::Steady(host) => (Trouble::ClockDrifts, host),
            Self::Resume { host, .. } => (Trouble::Suspended, host),
        };
        vec![(trouble, Some(*host))]
    }
}

/// Acts by their time in microseconds, then in the order in which they were put there.
#[derive(Default)]
struct Agenda {
    acts: BTreeMap<(u64, u64), Act>,
    numbers: u64,
}

impl Agenda {
    fn put(&mut self, at_us: u64, act: Act) {
        self.numbers += 1;
        self.acts.insert((at_us, self.numbers), act);
    }

    /// So long from now.
    fn put_in(&mut self, ms: u64, act: Act) {
        self.put(now_us() + ms * 1000, act);
    }
}

struct World {
    plan: Plan,
    journal: Journal,
    network: Network,
    founding: Arc<Founding>,
    oracle: Oracle,
    people: People,
    nodes: BTreeMap<Host, Node>,
    agenda: Agenda,
    timeline: Timeline,
    /// Who is in the core, and how often that has changed, the change under way among them.
    core: Vec<Host>,
    changes: u32,
    /// Whose program has said which protocol it knows.
    said: BTreeSet<Host>,
    /// The newest version of the protocol that the operators have agreed on.
    agreed_protocol: Option<u32>,
    /// Set if the nodes run the shipped services.
    witness: Option<Arc<Witness>>,
}

impl World {
    fn new(plan: Plan, journal: Journal, has_services: bool, drill: Option<Drill>) -> Self {
        let moving = drill.and_then(|it| it.site_move(plan.seed));
        let founding =
            Arc::new(if has_services { Founding::with_regulator(&plan, moving) } else { Founding::new(&plan) });
        let newcomers = founding.newcomers.clone();
        let network = Network::new(plan.seed, plan.size, plan.lines.clone(), newcomers, journal.clone());
        let commons = Commons::new(founding.genesis.clone()).expect("our own genesis");
        let oracle = Oracle::new(journal.clone(), plan.mutation);
        let truth = Truth::new(journal.clone(), plan.freshness_limit_ms);
        let doors = Doors::default();
        let surroundings = Surroundings {
            commons,
            founding: founding.clone(),
            network: network.clone(),
            journal: journal.clone(),
            oracle: oracle.clone(),
            truth: truth.clone(),
            doors: doors.clone(),
            rules: Arc::new(Rules::federation_default().expect("the shipped rules")),
            plan: plan.clone(),
        };
        let witness = has_services.then(|| Arc::new(Witness::new(&plan, founding.clone(), truth.clone(), drill)));
        let node = |host| (host, Node::with_services(host, surroundings.clone(), witness.clone()));
        let nodes = plan.size.hosts().map(node).collect();
        let people = People::new(doors, truth, journal.clone());
        let (timeline, agenda) = (journal.timeline(), Agenda::default());
        let core = plan.size.hosts().filter(|host| plan.size.is_core(*host)).collect();
        Self {
            plan,
            journal,
            network,
            founding,
            oracle,
            people,
            nodes,
            agenda,
            timeline,
            core,
            changes: 0,
            said: BTreeSet::new(),
            agreed_protocol: None,
            witness,
        }
    }

    /// It ends early when a promise is broken: what follows would only be noise.
    async fn live(&mut self) {
        for host in self.plan.size.hosts() {
            self.boot(host).await;
        }
        let size = self.plan.size;
        self.journal.tell(&format!(
            "{} core hospitals and {} that follow; each registers {} matters",
            size.core, size.members, self.plan.commands
        ));
        for timed in self.plan.faults.clone() {
            self.agenda.put(timed.at_ms * 1000, Act::Begin(timed));
        }
        for (number, Contract { parties, stale_ms }) in (1..).zip(&self.plan.contracts) {
            self.people.agree_on(self.founding.contract(number, parties, *stale_ms), parties.clone());
        }
        self.plan.journeys.iter().for_each(|journey| self.people.send_off(journey.clone()));
        if self.plan.script.shared_keys.is_some_and(|it| it.crashes) {
            self.agenda.put_in(0, Act::CrashAtKeyStep(0));
        }
        self.drill().await;
        let mut calm = true;
        while let Some(((at_us, _), act)) = self.agenda.acts.pop_first() {
            self.sleep_until(at_us).await;
            if std::mem::take(&mut calm) {
                self.nobody_lags();
            }
            if self.journal.has_breaches() {
                return;
            }
            self.act(act).await;
        }
        let deadline_ms = now_ms().max(self.plan.works_until_ms()) + self.plan.patience_ms;
        // After hours nobody minds a second, and looking reads much.
        let look = LOOK * if self.plan.day_ms.is_some() { 10 } else { self.plan.slowness().min(LOOK_SLOWNESS_MAX) };
        while !self.is_quiet() && now_ms() < deadline_ms && !self.journal.has_breaches() {
            self.sleep_until(now_us() + look.as_micros() as u64).await;
        }
        if !self.journal.has_breaches() {
            self.conclude();
        }
    }

    /// Sleeps, and samples the nodes for the timeline when that is due.
    async fn sleep_until(&self, until_us: u64) {
        loop {
            let sample_us = self.timeline.next_sample_ms() * 1000;
            SimRuntime::sleep(Duration::from_micros(until_us.min(sample_us).saturating_sub(now_us()))).await;
            if now_us() >= sample_us {
                self.sample();
            }
            if now_us() >= until_us {
                return;
            }
        }
    }

    fn sample(&self) {
        self.nodes.values().for_each(Node::report_panics);
        let nodes: Vec<Option<Standing>> = self.nodes.values().map(standing).collect();
        let ages = nodes.iter().flatten().filter_map(|standing| standing.age_ms);
        ages.for_each(|age_ms| self.oracle.pace.aged(u64::from(age_ms)));
        self.timeline.sample(Sample { at_ms: now_ms(), nodes });
    }

    async fn boot(&mut self, host: Host) {
        let node = self.nodes.get_mut(&host).expect("a host of this world");
        if let Err(error) = node.boot().await {
            return self.journal.breach(Promise::NothingLost, format!("{host} does not start: {error}"));
        }
        let knows = node.knows();
        self.timeline.starts(now_ms(), host);
        self.note_start(host);
        if knows > crate::next::PREVIOUS && self.said.insert(host) {
            self.people.say(host, knows);
        }
    }

    /// While nothing is broken, those that follow hold a state that was certified just now, however much is going on.
    fn nobody_lags(&self) {
        let Some(lag_ms_max) = self.plan.lag_ms_max else { return };
        let age_ms = |node: &Node| {
            let certificate = node.running().and_then(|running| running.replica.certificate());
            certificate.map_or(u64::MAX, |certificate| true_time().since(certificate.time()))
        };
        let ages: Vec<(Host, u64)> = self.nodes.values().map(|node| (node.host, age_ms(node))).collect();
        self.journal.tell(&format!("ages of the newest certificates, ms: {ages:?}; {}", self.sizes()));
        if ages.iter().any(|(_, age_ms)| *age_ms > lag_ms_max) {
            self.journal.breach(Promise::Liveness, "a node lags under load although nothing is broken".into());
        }
    }

    /// The core node that most take for the leader.
    fn leader(&self) -> Host {
        let leader = self.nodes.values().find(|node| {
            let core = node.running().and_then(|running| running.core.as_ref());
            core.is_some_and(|core| core.leader() == Some(core.seat()))
        });
        leader.map_or(Host(1), |node| node.host)
    }

    fn find(&self, who: Who) -> Host {
        match who {
            Who::Host(host) => host,
            Who::Leader => self.leader(),
            Who::Other => Host(self.leader().0 % self.plan.size.core + 1),
        }
    }

    fn node(&mut self, host: Host) -> &mut Node {
        self.nodes.get_mut(&host).expect("a host of this world")
    }

    async fn act(&mut self, act: Act) {
        match act {
            Act::Begin(timed) => self.begin(timed),
            Act::Ambush { victim, until_us, lasts_ms, name } => {
                if self.nodes[&victim].unsynced() == 0 && now_us() < until_us {
                    let again = Act::Ambush { victim, until_us, lasts_ms, name };
                    return self.agenda.put(now_us() + AMBUSH_US, again);
                }
                self.cut_power(victim, lasts_ms, name);
            }
            Act::CrashAtKeyStep(step) => self.crash_at_key_step(step),
            Act::End(repair) => self.repair(repair).await,
        }
    }

    fn begin(&mut self, Timed { fault, lasts_ms, .. }: Timed) {
        let name = fault.name();
        self.note_fault(&fault);
        let ends = match fault {
            Fault::PowerCut { who } => return self.cut_power(self.find(who), lasts_ms, name),
            Fault::PowerCutInWrite { who } => {
                let until_us = now_us() + AMBUSH_US_MAX;
                return self.agenda.put(now_us(), Act::Ambush { victim: self.find(who), until_us, lasts_ms, name });
            }
            Fault::Kill { who } => {
                let host = self.find(who);
                self.node(host).end_life();
                self.timeline.goes_down(now_ms(), host);
                Some(Repair::Boot(host))
            }
            Fault::Removed { who } => return self.expel(self.find(who), name),
            Fault::Suspended { who } => self.suspend(self.find(who), lasts_ms),
            Fault::Admitted { who } => return self.admit(self.find(who), name),
            Fault::CoreChange { who } => return self.change_core(self.find(who), lasts_ms, name),
            Fault::NewKeys { who } => return self.renew_keys(self.find(who), name),
            Fault::OldProgram { who } => {
                self.journal.event(name, &[]);
                return self.agenda.put_in(lasts_ms, Act::End(Repair::Upgrade(self.find(who))));
            }
            Fault::NewProtocol => {
                self.journal.event(name, &[]);
                return self.begin_protocol(now_ms() + changing::PATIENCE_MS);
            }
            Fault::Freeze { .. }
            | Fault::Partition { .. }
            | Fault::Muted { .. }
            | Fault::Translated { .. }
            | Fault::Bridge { .. }
            | Fault::BadLines { .. }
            | Fault::ClockJump { .. }
            | Fault::ClockStopped { .. }
            | Fault::ClockDrift { .. } => self.begin_trouble(fault),
            Fault::FailedSync { .. } | Fault::FullDisk { .. } | Fault::SlowDisk { .. } | Fault::SlowLog { .. } => {
                self.begin_trouble_with_disks(&fault)
            }
            untruth => self.begin_untruth(untruth),
        };
        let Some(ends) = ends else { return self.journal.event("fault left out", &[]) };
        self.journal.event(name, &[]);
        let begins = |(trouble, host)| self.timeline.begins(now_ms(), trouble, host);
        ends.troubles().into_iter().for_each(begins);
        self.agenda.put_in(lasts_ms, Act::End(ends));
    }

    /// With lines, clocks and processes; `None`: it hits nobody.
    fn begin_trouble(&mut self, fault: Fault) -> Option<Repair> {
        Some(match fault {
            Fault::Freeze { who } => {
                let host = self.find(who);
                self.journal.tell(&format!("{host} is stopped"));
                self.node(host).freeze(true);
                Repair::Thaw(host, self.nodes[&host].lives())
            }
            Fault::Partition { side } => self.cut_off(&side, Trouble::CutOff)?,
            Fault::Muted { side } => self.cut_off(&side, Trouble::NotHeard)?,
            Fault::Translated { side } => self.cut_off(&side, Trouble::OnlyDials)?,
            Fault::Bridge { between } => {
                let [a, b] = between.map(|who| self.find(who));
                if a == b {
                    return None;
                }
                self.journal.tell(&format!("{a} and {b} do not reach each other"));
                Repair::Heal(self.network.cut(Cut::from([(a, b), (b, a)])), Trouble::LineCut, vec![a, b])
            }
            Fault::ClockJump { who, by_ms } => {
                let host = self.find(who);
                self.journal.tell(&format!("the clock of {host} jumps by {by_ms} ms"));
                self.nodes[&host].clock.jump(by_ms);
                Repair::SetClock(host, -by_ms)
            }
            Fault::ClockStopped { who } => {
                let host = self.find(who);
                self.journal.tell(&format!("the clock of {host} stops"));
                self.nodes[&host].clock.stop(true);
                Repair::ClockGoes(host)
            }
            Fault::ClockDrift { who, ppm } => {
                let host = self.find(who);
                self.journal.tell(&format!("the clocks of {host} gain {ppm} in a million"));
                self.nodes[&host].clock.drift(ppm);
                Repair::Steady(host)
            }
            Fault::BadLines { lost_per_10000, repeated_per_10000 } => {
                self.journal
                    .tell(&format!("of 10000 packets {lost_per_10000} are lost, {repeated_per_10000} repeated"));
                self.network.worsen(Some((lost_per_10000, repeated_per_10000)));
                Repair::Mend
            }
            _ => return None,
        })
    }

    fn begin_trouble_with_disks(&mut self, fault: &Fault) -> Option<Repair> {
        match *fault {
            Fault::FailedSync { who } => {
                let host = self.find(who);
                self.nodes[&host].running()?;
                self.journal.tell(&format!("a disk of {host} fails at its next sync"));
                self.node(host).fail_sync();
                Some(Repair::Restart(host, self.nodes[&host].lives()))
            }
            Fault::FullDisk { who } => {
                let host = self.find(who);
                if self.nodes[&host].is_full() {
                    return None;
                }
                self.journal.tell(&format!("disks of {host} are full"));
                self.node(host).fill(true);
                Some(Repair::Room(host))
            }
            Fault::SlowLog { who, factor } => {
                let host = self.find(who);
                self.journal.tell(&format!("the Raft log of {host} takes {factor} times as long"));
                self.nodes[&host].slow_down_log(factor);
                Some(Repair::SpeedUp(host))
            }
            Fault::SlowDisk { who, factor } => {
                let host = self.find(who);
                self.journal.tell(&format!("the disks of {host} take {factor} times as long"));
                self.node(host).slow_down(factor);
                Some(Repair::SpeedUp(host))
            }
            _ => None,
        }
    }

    /// All nodes that belong to the federation.
    fn members(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values().filter(|node| !self.people.truth.is_expelled(node.host))
    }

    /// `None`: there is nobody on the other side, or on this one.
    fn cut_off(&self, side: &[Who], trouble: Trouble) -> Option<Repair> {
        let side: BTreeSet<Host> = side.iter().map(|who| self.find(*who)).collect();
        if self.around(&side, false).is_empty() {
            return None;
        }
        let (how, number) = match trouble {
            Trouble::NotHeard => ("not heard by the others", self.network.cut(self.around(&side, false))),
            Trouble::OnlyDials => {
                let how = "behind address translation: whom they don't write to does not reach them";
                (how, self.network.translate(side.clone()))
            }
            _ => ("cut off from the others", self.network.cut(self.around(&side, true))),
        };
        self.tell_of_cut(&side, how);
        Some(Repair::Heal(number, trouble, side.into_iter().collect()))
    }

    /// Machines that say what is not so, or what was so once; `None`: it hits nobody.
    fn begin_untruth(&mut self, fault: Fault) -> Option<Repair> {
        match fault {
            Fault::OldCopy { who } | Fault::OldCoreCopy { who } => {
                let host = self.find(who);
                let is_core = matches!(fault, Fault::OldCoreCopy { .. });
                // Who is alone in the core would keep its seat.
                if self.plan.size.is_core(host) != is_core || (is_core && self.plan.size.core == 1) {
                    return None;
                }
                self.journal.tell(&format!("a backup of {host} is made"));
                self.node(host).back_up();
                Some(Repair::PutBack(host))
            }
            Fault::DamagedLedger { who } => {
                let host = self.find(who);
                if self.plan.size.is_core(host) || self.nodes[&host].running().is_none() || self.nodes[&host].is_full()
                {
                    return None;
                }
                self.journal.tell(&format!(
                    "bits flip in the ledger of {host}: it will be removed, and come again from the others"
                ));
                self.node(host).damage_ledger();
                Some(Repair::Restart(host, self.nodes[&host].lives()))
            }
            Fault::LyingCore { who } => {
                let host = self.find(who);
                // A core of three or less withstands no liar, and says so.
                if !self.plan.size.is_core(host) || self.plan.size.core < 4 {
                    return None;
                }
                self.journal.tell(&format!("{host} lies about the ledger"));
                self.people.truth.forges(host);
                self.nodes[&host].forge(true);
                Some(Repair::Honest(host))
            }
            Fault::WrongPixels { who } => {
                let host = self.find(who);
                self.journal.tell(&format!("{host} sends wrong pixels"));
                self.nodes[&host].lie(true);
                self.people.truth.lies(host);
                Some(Repair::Honest(host))
            }
            Fault::WithholdsBodies { who } => {
                let host = self.find(who);
                self.nodes[&host].withhold(true);
                Some(Repair::Honest(host))
            }
            Fault::Flood { who } => {
                let host = self.find(who);
                self.journal.tell(&format!("{host} floods the others"));
                self.nodes[&host].flood(true);
                Some(Repair::Calm(host))
            }
            Fault::FaultySoftware | Fault::TwoTongues => self.divide(&fault),
            _ => None,
        }
    }

    /// What must be cut so that a side is not heard, and does not hear either.
    fn around(&self, side: &BTreeSet<Host>, both_ways: bool) -> Cut {
        let others = || self.plan.size.hosts().filter(|host| !side.contains(host));
        let outwards = side.iter().flat_map(|from| others().map(|to| (*from, to)));
        let pair = |(from, to): (Host, Host)| [Some((from, to)), both_ways.then_some((to, from))];
        outwards.flat_map(pair).flatten().collect()
    }

    fn tell_of_cut(&self, side: &BTreeSet<Host>, what: &str) {
        self.journal.event("partition", &[]);
        let names = match side.len() {
            0..=NAMED_MAX => side.iter().map(Host::to_string).collect::<Vec<_>>().join(" and "),
            many => format!("{many} hosts"),
        };
        self.journal.tell(&format!("{names} {what}: {}", self.sizes()));
    }

    fn cut_power(&mut self, victim: Host, lasts_ms: u64, name: &'static str) {
        if self.nodes[&victim].running().is_none() {
            return self.journal.event("fault left out", &[]);
        }
        self.journal.event(name, &[]);
        let leads = victim == self.leader();
        let is_log_behind = self.is_log_behind(victim);
        let node = self.node(victim);
        let unsynced = node.unsynced();
        let (raft, ledger) = node.crash();
        self.note_if(
            is_log_behind && raft > 0,
            if leads { "leader loses committed entries" } else { "follower loses committed entries" },
        );
        self.timeline.goes_down(now_ms(), victim);
        self.journal
            .event(if unsynced == 0 { "crash without unsynced write" } else { "crash between write and sync" }, &[]);
        let role = if leads { "leads" } else { "follows" };
        self.journal.tell(&format!(
            "{victim}, which {role}, loses power with {unsynced} writes not synced: {raft} of its Raft log are lost, {ledger} of its \
             other records"
        ));
        self.agenda.put_in(lasts_ms, Act::End(Repair::Boot(victim)));
    }

    async fn repair(&mut self, repair: Repair) {
        if let Repair::Restart(host, life) | Repair::Thaw(host, life) = repair
            && self.nodes[&host].lives() != life
        {
            return; // A new process has begun since, with which nothing is wrong.
        }
        self.note_repair(&repair);
        let ends = |(trouble, host)| self.timeline.ends(now_ms(), trouble, host);
        repair.troubles().into_iter().for_each(ends);
        match repair {
            Repair::Boot(host) => {
                self.look_after_core(now_ms() + changing::PATIENCE_MS);
                // With full disks it does not start; when there is room it is started, whoever stopped it.
                if self.nodes[&host].is_full() || self.nodes[&host].running().is_some() {
                    return self.journal.event("start left out", &[]);
                }
                self.boot(host).await;
                self.journal.tell(&format!("{host} is back"));
            }
            Repair::Restart(host, _) => {
                if self.nodes[&host].running().is_some() {
                    self.restart(host).await;
                }
            }
            Repair::Room(host) => {
                self.node(host).fill(false);
                // What runs goes on by itself.
                if self.nodes[&host].running().is_none() {
                    self.restart(host).await;
                }
            }
            Repair::Thaw(host, _) => {
                self.node(host).freeze(false);
                self.journal.tell(&format!("{host} goes on"));
            }
            Repair::Heal(number, _, hosts) => {
                hosts.iter().for_each(|host| self.nodes[host].must_go_on());
                self.network.heal(number);
                self.journal.tell(&format!("a cut heals: {}", self.sizes()));
            }
            Repair::SpeedUp(host) => self.node(host).slow_down(1),
            Repair::SetClock(host, by_ms) => {
                self.nodes[&host].clock.jump(by_ms);
                self.journal.tell(&format!("the clock of {host} is set right"));
            }
            Repair::PutBack(host) => {
                let epoch = Epoch(self.changes);
                if self.nodes[&host].is_full() || !self.node(host).put_back(epoch) {
                    return self.journal.event("start left out", &[]);
                }
                self.timeline.goes_down(now_ms(), host);
                self.journal.tell(&format!("the machine of {host} is lost, and its backup put back"));
                self.said.remove(&host);
                self.boot(host).await;
                if self.plan.size.is_core(host) {
                    self.agenda.put_in(changing::SEATLESS_MS, Act::End(Repair::WholeCore));
                }
            }
            Repair::Honest(host) => {
                self.nodes[&host].lie(false);
                self.nodes[&host].withhold(false);
                // Who was left out of a new epoch goes on until it takes the decision.
                self.nodes[&host].forge(self.is_left_out(host));
            }
            Repair::Calm(host) => self.nodes[&host].flood(false),
            Repair::Upgrade(host) => self.upgrade(host).await,
            Repair::NewProtocol { until_ms } => self.begin_protocol(until_ms),
            Repair::BeginAnew { well_since_ms, without } => self.begin_anew(well_since_ms, without).await,
            Repair::TakeDecision(host, decision) => self.take_decision(host, &decision).await,
            Repair::WholeCore => self.restore_core(),
            Repair::Turn { until_ms } => self.turn(until_ms).await,
            Repair::Renew { host, until_ms } => self.look_after_keys(host, until_ms).await,
            Repair::Resume { host, until_ms } => self.resume(host, until_ms),
            Repair::Steady(host) => self.nodes[&host].clock.drift(0),
            Repair::ClockGoes(host) => self.nodes[&host].clock.stop(false),
            Repair::Mend => self.network.worsen(None),
        }
    }

    async fn restart(&mut self, host: Host) {
        self.node(host).crash();
        self.boot(host).await;
        self.journal.tell(&format!("{host} is started again"));
    }

    fn sizes(&self) -> String {
        if self.nodes.len() > NAMED_MAX {
            let sizes = || self.nodes.values().filter_map(|node| Some(node.running()?.replica.size().0));
            let (least, most) = (sizes().min().unwrap_or_default(), sizes().max().unwrap_or_default());
            return format!("ledgers of {least} to {most} entries, {} down", self.nodes.len() - sizes().count());
        }
        let size = |node: &Node| node.running().map_or("down".into(), |running| running.replica.size().0.to_string());
        let sizes: Vec<String> = self.nodes.values().map(size).collect();
        format!("ledgers of {} entries", sizes.join(", "))
    }

    fn end(&mut self) {
        self.nodes.values_mut().for_each(Node::end_life);
    }
}

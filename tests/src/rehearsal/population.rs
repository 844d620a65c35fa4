//! Invents the patients and their stories from a seed. A person has at most one event in a round.

use super::events::{Event, Intent, LateReport, OptOut, Reading, Scan, UndoMerge, Visit, WrongMerge};
use super::options::{Options, ROUNDS_MIN};
use super::truth::{CHEST_CT, Doctor, Exam, Finding, HEAD_CT, ITEMS, Item, Person, Site, Truth};
use crate::Chance;

/// Adds one patient's events, from the given round on.
type Story = fn(&mut Planner, Person, usize);

/// Each story, and how often it occurs in a thousand visits. It occurs at least once.
const STORIES: [(Story, usize); 15] = [
    (returns, 100),
    (is_referred_before_the_reading, 10),
    (is_examined_again, 10),
    (opts_out, 10),
    (is_merged_with_a_namesake, 4),
    (gets_a_late_report, 15),
    (leaves_undecided, 10),
    (has_critical_findings, 5),
    (is_examined_despite_an_acceptance, 4),
    (is_never_checked, 2),
    (repeats_a_namesakes_study, 2),
    (moves_to_the_east, 10),
    (is_referred_to_the_east, 15),
    (comes_from_the_east, 15),
    (opts_out_of_the_easts_study, 4),
];

/// Either side of each validity.
const AGES_DAYS: [usize; 8] = [9, 14, 21, 29, 31, 80, 130, 400];
/// No study is of the month in which the harvest's checks end, so each month is checked wholly or not at all.
const UNUSED_AGES_DAYS: std::ops::Range<usize> = 85..125;

pub type Events = Vec<Box<dyn Event>>;

pub struct Plan {
    /// Those of the county's node come first.
    pub doctors: Vec<Doctor>,
    /// What happened before the day.
    pub past: Events,
    /// The visit of a patient whose CT of three weeks ago is in the backlog.
    pub first: Events,
    pub late: Late,
    pub rounds: Vec<Events>,
    pub deaths: Vec<Death>,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Successor {
    Standby,
    /// It restores from S3, which the old server did not reach in its last moments.
    EmptyMachine,
}

/// The county's server dies between two rounds.
pub struct Death {
    pub after_round: usize,
    pub successor: Successor,
    /// The township that gets the last reports and critical findings.
    pub township: Site,
    /// These must survive without the old disk.
    pub acknowledged: Events,
    /// These follow, and the copy may lack them.
    pub tail: Events,
}

impl Death {
    pub fn events(&self) -> impl Iterator<Item = &Box<dyn Event>> {
        self.acknowledged.iter().chain(&self.tail)
    }
}

/// Two cases before the rounds: one is never read, and the other's critical finding is never acknowledged.
#[derive(Default)]
pub struct Late {
    pub report: Option<Exam>,
    pub finding: Option<Exam>,
    /// The events under the day's time limits, and then those under limits of one minute.
    pub steps: [Events; 2],
}

struct Planner {
    plan: Plan,
    chance: Chance,
    /// At the end of the stories so far.
    truth: Truth,
    townships: usize,
    east_townships: usize,
    persons: usize,
    exams: usize,
    visits: usize,
    readings: usize,
    backlog: usize,
}

impl Plan {
    pub fn new(options: &Options) -> Plan {
        let rounds = (0..options.rounds).map(|_| Events::new()).collect();
        let mut planner = Planner {
            plan: Plan {
                doctors: doctors(options),
                past: Vec::new(),
                first: Vec::new(),
                late: Late::default(),
                rounds,
                deaths: Vec::new(),
            },
            chance: Chance::seeded(options.seed as u64),
            truth: Truth::default(),
            townships: options.townships,
            east_townships: options.east_townships,
            persons: 0,
            exams: 0,
            visits: 0,
            readings: 0,
            backlog: 0,
        };
        planner.add_first_visit();
        planner.add_late_cases();
        for (story, frequency) in STORIES {
            for _ in 0..(options.visits * frequency).div_ceil(1000).max(1) {
                let (person, round) = (planner.person(), planner.chance.below(options.rounds - ROUNDS_MIN + 1));
                story(&mut planner, person, round);
            }
        }
        for (index, successor) in
            [Successor::Standby, Successor::EmptyMachine].into_iter().enumerate().take(options.deaths)
        {
            planner.add_death(options.rounds / 2 - 1 + index, successor);
        }
        planner.add_single_visits(options);
        planner.add_backlog(options.backlog);
        for round in &mut planner.plan.rounds {
            (1..round.len()).for_each(|index| round.swap(index, planner.chance.below(index + 1)));
        }
        planner.plan
    }
}

/// A doctor for each console, and enough of them for lists of today's patients to stay below their limit of 200.
fn doctors(options: &Options) -> Vec<Doctor> {
    let sites = Vec::from_iter((0..options.townships).map(Site::Township).chain([Site::County]));
    let each = options.consoles.div_ceil(sites.len()).max(1 + options.visits / 100 / sites.len().min(4));
    let county = (0..each).flat_map(|number| sites.iter().map(move |&site| Doctor { site, number }));
    let mut doctors = Vec::from_iter(county);
    let mut employ = |site, count: usize| doctors.extend((0..count).map(|number| Doctor { site, number }));
    employ(Site::City, each);
    employ(Site::Village, 1);
    employ(Site::East, each);
    for township in 0..options.east_townships {
        employ(Site::EastTownship(township), 1 + options.visits / 200 / options.east_townships);
    }
    doctors
}

impl Planner {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.chance.below(choices.len())]
    }

    fn person(&mut self) -> Person {
        self.persons += 1;
        Person { number: self.persons, is_namesake: false }
    }

    fn township(&mut self) -> Site {
        Site::Township(self.chance.below(self.townships))
    }

    fn east_township(&mut self) -> Site {
        Site::EastTownship(self.chance.below(self.east_townships))
    }

    /// The east gets a third. The first township gets a double share, so that its alerts outgrow their list.
    fn any_township(&mut self) -> Site {
        if self.chance.below(3) == 0 {
            return self.east_township();
        }
        Site::Township(self.chance.below(self.townships + 1) % self.townships)
    }

    fn exam(&mut self, person: Person, site: Site, item: &'static Item) -> Exam {
        self.exams += 1;
        Exam { number: self.exams, person, site, item, day: 0, age_days: 0, is_thick: false }
    }

    fn add(&mut self, round: usize, event: impl Event + 'static) {
        event.record(&mut self.truth);
        self.plan.rounds[round].push(Box::new(event));
    }

    fn add_earlier(&mut self, exam: Exam) {
        self.backlog += usize::from(exam.site == Site::City);
        Scan(exam).record(&mut self.truth);
        self.plan.past.push(Box::new(Scan(exam)));
    }

    fn earlier(&mut self, person: Person, site: Site, item: &'static Item, age_days: usize) {
        let exam = self.exam(person, site, item);
        self.add_earlier(Exam { age_days, ..exam });
    }

    fn add_visit(&mut self, round: usize, exam: Exam, intent: Intent) {
        let doctors = Vec::from_iter(self.plan.doctors.iter().copied().filter(|doctor| doctor.site == exam.site));
        let doctor = self.pick(&doctors);
        self.visits += 1;
        self.add(round, Visit { exam, doctor, intent });
    }

    fn visit(&mut self, round: usize, person: Person, site: Site, item: &'static Item, intent: Intent) -> Exam {
        let exam = self.exam(person, site, item);
        self.add_visit(round, exam, intent);
        exam
    }

    fn scan(&mut self, round: usize, person: Person, site: Site, item: &'static Item) {
        let exam = self.exam(person, site, item);
        self.add(round, Scan(exam));
    }

    /// Reports on the examination, if it took place and the day has that round.
    fn report(&mut self, round: usize, exam: Exam, finding: Finding) {
        if round >= self.plan.rounds.len() || self.truth.history(exam.person).all(|study| study.exam != exam) {
            return;
        }
        if exam.is_hosted() {
            self.readings += 1;
            self.add(round, Reading { exam, finding });
        } else {
            self.add(round, LateReport(exam));
        }
    }

    fn add_first_visit(&mut self) {
        let person = self.person();
        self.earlier(person, Site::City, CHEST_CT, 21);
        self.earlier(person, Site::City, CHEST_CT, 3650);
        self.visit(0, person, Site::County, CHEST_CT, Intent::Accept);
        self.plan.first = std::mem::take(&mut self.plan.rounds[0]);
    }

    /// At the last township, because the first one's alerts outgrow their list.
    fn add_late_cases(&mut self) {
        let (first, second, site) = (self.person(), self.person(), Site::Township(self.townships - 1));
        let finding = self.visit(0, first, site, HEAD_CT, Intent::Examine);
        self.report(1, finding, Finding::Unacknowledged);
        let report = self.visit(1, second, site, CHEST_CT, Intent::Examine);
        let steps = [0, 1].map(|round| std::mem::take(&mut self.plan.rounds[round]));
        self.plan.late = Late { report: Some(report), finding: Some(finding), steps };
    }

    /// A report comes last before one death and a restriction before the other, so that no later change ships them.
    fn add_death(&mut self, round: usize, successor: Successor) {
        let township = self.township();
        let [own, told, untold] = [Site::County, township, township].map(|site| {
            let person = self.person();
            self.visit(round, person, site, HEAD_CT, Intent::Examine)
        });
        let mut acknowledged: Events = vec![
            self.opt_out_after(round, township),
            Box::new(LateReport(own)),
            Box::new(Reading { exam: told, finding: Finding::Acknowledged }),
            Box::new(Reading { exam: untold, finding: Finding::Unacknowledged }),
        ];
        self.readings += 2;
        let (person, mut tail) = (self.person(), Events::new());
        if successor == Successor::EmptyMachine {
            acknowledged.reverse();
            tail.push(self.opt_out_after(round, township));
        }
        tail.push(Box::new(Scan(self.exam(person, township, CHEST_CT))));
        self.plan.deaths.push(Death { after_round: round, successor, township, acknowledged, tail });
    }

    /// In the next round, the city asks for this patient's study.
    fn opt_out_after(&mut self, round: usize, site: Site) -> Box<dyn Event> {
        let person = self.person();
        self.earlier(person, Site::County, CHEST_CT, 14);
        self.visit(round + 1, person, Site::City, CHEST_CT, Intent::Accept);
        Box::new(OptOut { person, site })
    }

    /// New patients make up the day's numbers. In each county, the first comes too late to be read.
    fn add_single_visits(&mut self, options: &Options) {
        for township in [self.township(), self.east_township()] {
            let person = self.person();
            self.visit(options.rounds - 1, person, township, HEAD_CT, Intent::Examine);
        }
        while self.visits < options.visits {
            let (site, rounds) = if self.readings < options.readings {
                (self.any_township(), options.rounds - 1)
            } else {
                (self.pick(&[Site::County, Site::County, Site::East, Site::City]), options.rounds)
            };
            let (person, item, round) = (self.person(), self.pick(&ITEMS), self.chance.below(rounds));
            let exam = Exam { is_thick: self.chance.below(10) == 0, ..self.exam(person, site, item) };
            self.add_visit(round, exam, Intent::Examine);
            self.report(round + 1, exam, Finding::Ordinary);
        }
    }

    fn add_backlog(&mut self, studies: usize) {
        let mut person = self.person();
        while self.backlog < studies {
            let (item, age_days) = (self.pick(&ITEMS), 9 + self.chance.below(3640));
            if !UNUSED_AGES_DAYS.contains(&age_days) {
                self.earlier(person, Site::City, item, age_days);
            }
            if self.chance.below(2) == 0 {
                person = self.person();
            }
        }
    }
}

/// Has earlier studies of any age and quality, and visits two hospitals.
fn returns(planner: &mut Planner, person: Person, round: usize) {
    let (mut sites, usual) = ([planner.township(), Site::County, Site::City], planner.pick(&ITEMS));
    for _ in 0..=planner.chance.below(3) {
        let (site, other) = (planner.pick(&sites), planner.pick(&ITEMS));
        let (item, age_days) = (planner.pick(&[usual, usual, other]), planner.pick(&AGES_DAYS));
        let is_thick = age_days < UNUSED_AGES_DAYS.start && planner.chance.below(4) == 0;
        let exam = planner.exam(person, site, item);
        planner.add_earlier(Exam { age_days, is_thick, ..exam });
    }
    sites.rotate_left(planner.pick(&[0, 0, 1, 2]));
    for (round, site) in [round, round + 2].into_iter().zip(sites) {
        let intent = planner.pick(&[Intent::Accept, Intent::Repeat("01"), Intent::Repeat("99"), Intent::Examine]);
        let exam = planner.visit(round, person, site, usual, intent);
        planner.report(round + 1, exam, Finding::Ordinary);
    }
}

fn is_referred_before_the_reading(planner: &mut Planner, person: Person, round: usize) {
    let (township, item) = (planner.township(), planner.pick(&ITEMS));
    let exam = planner.visit(round, person, township, item, Intent::Examine);
    planner.visit(round + 1, person, Site::City, item, Intent::Accept);
    planner.report(round + 2, exam, Finding::Ordinary);
}

fn is_examined_again(planner: &mut Planner, person: Person, round: usize) {
    let (township, item) = (planner.township(), planner.pick(&ITEMS));
    planner.earlier(person, township, item, 29);
    planner.visit(round + 1, person, Site::City, item, Intent::Repeat("02"));
    planner.visit(round + 3, person, Site::County, item, Intent::Examine);
}

/// And once more, for an exempt reason.
fn is_examined_despite_an_acceptance(planner: &mut Planner, person: Person, round: usize) {
    let (township, item) = (planner.township(), planner.pick(&ITEMS));
    planner.earlier(person, Site::County, item, 14);
    planner.visit(round, person, township, item, Intent::AcceptAndExamine);
    planner.visit(round + 2, person, Site::City, item, Intent::Repeat("99"));
}

/// Three of the village's four examinations are repeats.
fn is_never_checked(planner: &mut Planner, person: Person, round: usize) {
    for (step, (item, age_days)) in ITEMS.into_iter().zip([29, 31, 9, 80]).enumerate() {
        planner.earlier(person, Site::County, item, age_days);
        planner.scan(round + step, person, Site::Village, item);
    }
}

/// The opt-out is recorded at neither the holder nor the requester.
fn opts_out(planner: &mut Planner, person: Person, round: usize) {
    let (site, item) = (planner.township(), planner.pick(&ITEMS));
    let (holder, requester) = planner.pick(&[(Site::City, Site::County), (Site::County, Site::City)]);
    planner.earlier(person, holder, item, 14);
    planner.add(round + 1, OptOut { person, site });
    planner.visit(round + 2, person, requester, item, Intent::Accept);
}

/// The namesake has a head CT.
fn merge_with_a_namesake(planner: &mut Planner, person: Person, round: usize) -> UndoMerge {
    let namesake = Person { is_namesake: true, ..person };
    planner.earlier(person, Site::County, CHEST_CT, 14);
    planner.earlier(namesake, Site::County, HEAD_CT, 9);
    planner.add(round, WrongMerge { survivor: person, retired: namesake });
    UndoMerge { survivor: person, retired: namesake }
}

/// The examination counts as a repeat until the merge is undone.
fn repeats_a_namesakes_study(planner: &mut Planner, person: Person, round: usize) {
    let undo = merge_with_a_namesake(planner, person, round);
    planner.scan(round + 1, person, Site::City, HEAD_CT);
    planner.add(round + 2, undo);
}

/// Another hospital accepts the namesake's study before the mistake is noticed.
fn is_merged_with_a_namesake(planner: &mut Planner, person: Person, round: usize) {
    let township = planner.township();
    let (first, second) = planner.pick(&[(township, Site::City), (Site::City, township)]);
    let undo = merge_with_a_namesake(planner, person, round);
    planner.visit(round + 1, person, first, HEAD_CT, Intent::Accept);
    planner.add(round + 2, undo);
    planner.visit(round + 3, person, second, HEAD_CT, Intent::Accept);
}

fn gets_a_late_report(planner: &mut Planner, person: Person, round: usize) {
    let (holder, township, item) =
        (planner.pick(&[Site::County, Site::City]), planner.township(), planner.pick(&ITEMS));
    let exam = planner.visit(round, person, holder, item, Intent::Examine);
    planner.visit(round + 2, person, township, item, Intent::Accept);
    planner.report(round + 3, exam, Finding::Ordinary);
}

fn leaves_undecided(planner: &mut Planner, person: Person, round: usize) {
    let (township, item) = (planner.township(), planner.pick(&ITEMS));
    planner.earlier(person, Site::County, item, 21);
    planner.visit(round + 1, person, township, item, Intent::Leave);
}

fn has_critical_findings(planner: &mut Planner, person: Person, round: usize) {
    let township = planner.township();
    for (round, item, finding) in
        [(round, HEAD_CT, Finding::Acknowledged), (round + 2, CHEST_CT, Finding::Unacknowledged)]
    {
        let exam = planner.visit(round, person, township, item, Intent::Examine);
        planner.report(round + 1, exam, finding);
    }
}

/// The study was registered before the day, so the light replica has pruned its entries first.
fn moves_to_the_east(planner: &mut Planner, person: Person, round: usize) {
    let home = planner.township();
    let holder = planner.pick(&[home, Site::County]);
    let township = planner.east_township();
    let item = planner.pick(&ITEMS);
    planner.earlier(person, holder, item, 14);
    planner.visit(round, person, township, item, Intent::Accept);
    planner.visit(round + 3, person, Site::East, item, Intent::Repeat("01"));
}

fn is_referred_to_the_east(planner: &mut Planner, person: Person, round: usize) {
    let township = planner.township();
    let item = planner.pick(&ITEMS);
    let exam = planner.visit(round, person, township, item, Intent::Examine);
    planner.report(round + 1, exam, Finding::Ordinary);
    planner.visit(round + 3, person, Site::East, item, Intent::Accept);
}

fn comes_from_the_east(planner: &mut Planner, person: Person, round: usize) {
    let township = planner.east_township();
    let item = planner.pick(&ITEMS);
    let finding = planner.pick(&[Finding::Ordinary, Finding::Acknowledged]);
    let exam = planner.visit(round, person, township, item, Intent::Examine);
    planner.report(round + 1, exam, finding);
    planner.visit(round + 2, person, Site::County, item, Intent::Accept);
}

/// The holder must refuse the study even after it has pruned the other county's entry with the opt-out.
fn opts_out_of_the_easts_study(planner: &mut Planner, person: Person, round: usize) {
    let site = planner.township();
    let item = planner.pick(&ITEMS);
    planner.earlier(person, Site::East, item, 14);
    planner.add(round, OptOut { person, site });
    planner.visit(round + 3, person, Site::County, item, Intent::Accept);
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::rehearsal::driver::Host;
    use crate::rehearsal::truth::Outcome;

    fn truth_of(plan: &Plan) -> Truth {
        let (mut truth, morning) = (Truth::default(), plan.late.steps.iter().chain([&plan.past, &plan.first]));
        morning.flatten().for_each(|it| it.record(&mut truth));
        for (round, events) in plan.rounds.iter().enumerate() {
            let last = plan.deaths.iter().filter(|it| it.after_round == round).flat_map(Death::events);
            events.iter().chain(last).for_each(|it| it.record(&mut truth));
        }
        truth
    }

    #[test]
    fn a_small_day_has_every_outcome() {
        for seed in 1..20 {
            let truth = truth_of(&Plan::new(&Options { seed, ..Options::small() }));
            assert_eq!(BTreeSet::from_iter(truth.studies().map(|it| it.counts_as)).len(), 8, "seed {seed}");
            let unchecked = truth.studies().filter(|it| it.counts_as == "never_checked");
            assert_eq!(Vec::from_iter(unchecked.map(|it| it.exam.site)), [Site::Village; 3], "seed {seed}");
        }
    }

    #[test]
    fn in_a_small_day_each_county_accepts_a_study_of_the_other() {
        for seed in 1..20 {
            let truth = truth_of(&Plan::new(&Options { seed, ..Options::small() }));
            for (holder, requester) in [(Host::County, Host::East), (Host::East, Host::County)] {
                let mut orders = truth.orders().filter(|order| Host::of(order.exam.site) == requester);
                let has_accepted = orders
                    .any(|order| matches!(order.outcome, Outcome::Accepted(study) if Host::of(study.site) == holder));
                assert!(has_accepted, "seed {seed}: {requester} accepts nothing of {holder}");
            }
        }
    }

    #[test]
    fn a_seed_chooses_the_day() {
        let day = |seed| format!("{:?}", Plan::new(&Options { seed, ..Options::small() }).rounds);
        assert_eq!(day(1), day(1));
        assert_ne!(day(1), day(2));
    }

    #[test]
    fn a_full_day_has_its_numbers_and_nobody_twice_in_a_round() {
        let plan = Plan::new(&Options::parse(&[]).expect("valid"));
        let truth = truth_of(&plan);
        assert_eq!(truth.orders().count(), 3000);
        assert_eq!(truth.studies().filter(|it| it.finding.is_some()).count(), 2000);
        assert_eq!(truth.studies().filter(|it| it.exam.site == Site::City && it.exam.age_days > 0).count(), 20_000);
        for round in &plan.rounds {
            assert_eq!(BTreeSet::from_iter(round.iter().map(|it| it.person())).len(), round.len());
        }
        assert!(plan.doctors.iter().all(|doctor| truth.orders().filter(|it| it.doctor == *doctor).count() < 200));
    }
}

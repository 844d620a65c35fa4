//! The course of a rehearsal: the past, the backlog, the day's rounds and the final comparison.

use std::collections::BTreeSet;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::json;

use super::alliance::Alliance;
use super::driver::{Driver, Host, office};
use super::events::Event;
use super::journal::{Kind, Report};
use super::options::{Options, seconds};
use super::population::{Events, Plan};
use super::questions::{self, Backlog};
use super::truth::{Doctor, Site, Truth};
use super::{
    Attempt, End, backlog, budgets, calendar, consoles, count, death, in_parallel, ledger, light, lock, oversight,
    planted, resources, text, year,
};
use crate::let_pass;

/// Where histories are compared: at one site of each hospital's node.
const HOSPITALS: [Site; 3] = [Site::County, Site::City, Site::East];
/// The same before the rounds. A light replica would keep the entries, which its visits should have to download.
const ARCHIVES: [Site; 2] = [Site::County, Site::City];

/// Runs a rehearsal and writes its page. A failed one keeps the nodes' directories and logs.
pub fn rehearse(options: &Options) -> Report {
    println!("rehearsal {}", options.arguments());
    let (plan, end) = (Plan::new(options), End::default());
    calendar::go_to(0);
    let (mut alliance, mut driver) = Alliance::found(options, &plan.doctors);
    let evening = thread::scope(|scope| {
        let (driver, end) = (&driver, &end);
        let mut day = Day { driver, plan: &plan, alliance: &mut alliance, truth: Truth::default(), end };
        scope.spawn(|| resources::watch(driver, end));
        for doctor in consoles::doctors(driver) {
            scope.spawn(move || consoles::keep_open(driver, doctor, end));
        }
        for township in Site::townships(options) {
            scope.spawn(move || consoles::keep_readers_open(driver, township, end));
        }
        scope.spawn(|| consoles::keep_department_open(driver, end));
        day.run().map(|()| std::mem::take(&mut day.truth))
    });
    if let Err(problem) = evening.and_then(|truth| year::rehearse(&mut driver, &mut alliance, truth, &plan.doctors)) {
        driver.journal.differ(Kind::Request, "the rehearsal could not go on", vec![problem]);
    }
    let report = Report { arguments: options.arguments(), ..std::mem::take(&mut *driver.journal.report()) };
    if !report.has_passed() {
        alliance.federation.scratch.keep();
    }
    let folder = options.out.parent().map_or(Ok(()), std::fs::create_dir_all);
    let written = folder.and_then(|()| std::fs::write(&options.out, report.page()));
    written.unwrap_or_else(|error| panic!("cannot write {}: {error}", options.out.display()));
    report
}

struct Day<'a> {
    driver: &'a Driver,
    plan: &'a Plan,
    alliance: &'a mut Alliance,
    truth: Truth,
    end: &'a End,
}

/// The nodes' IDs, and the ledger's size before the first round.
struct Morning {
    county: String,
    city: String,
    ledger_size: u64,
}

impl Morning {
    fn of(driver: &Driver) -> Attempt<Morning> {
        let status = |host| driver.retry(|| driver.status(host));
        Ok(Morning {
            county: text(&status(Host::County)?["node"]),
            city: text(&status(Host::City)?["node"]),
            ledger_size: count(&status(Host::Core)?["ledger_size"]),
        })
    }
}

impl Day<'_> {
    fn run(&mut self) -> Attempt {
        let Day { driver, plan, .. } = *self;
        let journal = &driver.journal;
        let processors = thread::available_parallelism().map_or(0, usize::from);
        journal.figure("Program", format!("{}, on {processors} processors", crate::tessera_program().display()));
        self.truth.has_copy = driver.options.deaths > 0;
        self.begin_late_cases()?;
        journal.note(&format!("loading {} earlier studies", plan.past.len()));
        self.perform_all(&plan.past);
        self.alliance.pacs.analyse_index();
        let harvest_began = journal.second();
        self.join_with_backlog()?;
        let morning = Morning::of(driver)?;
        let growth = self.rounds()? / 1e3 / self.county_visits() as f64;
        journal.figure("Disk growth a county visit, without images and ledger", format!("{growth:.1} kB of files"));
        let ended = self.end_day(harvest_began);
        resources::report_memory(driver);
        self.stop();
        self.report_storage(&morning);
        ended
    }

    /// Returns the bytes by which the county's records have grown, on all of its machines.
    fn rounds(&mut self) -> Attempt<f64> {
        let (driver, plan, mut growth) = (self.driver, self.plan, 0.0);
        for round in 0..plan.rounds.len() {
            let before = resources::record_bytes(driver);
            self.round(round);
            growth += resources::record_bytes(driver) - before;
            if let Some(death) = plan.deaths.iter().find(|it| it.after_round == round) {
                let mut old = death::rehearse(driver, self.alliance, &mut self.truth, death)?;
                self.compare(death.events());
                self.alliance.bring_back(driver, &mut old, death.successor)?;
            }
        }
        Ok(growth)
    }

    /// Deadlines are stored with their cases. The shortest is a minute, which then passes during the rounds.
    fn begin_late_cases(&mut self) -> Attempt {
        let (driver, late) = (self.driver, &self.plan.late);
        driver.journal.note("two cases get a time limit of one minute");
        (self.truth.late_report, self.truth.late_finding) = (late.report, late.finding);
        let next_settings = ["critical_minutes = 1\nreport_minutes.hosted = 1\n", "critical_minutes = 1440\n"];
        for (events, text) in late.steps.iter().zip(next_settings) {
            self.perform_all(events);
            self.compare_histories(&ARCHIVES, events.iter());
            questions::settle(driver, &[questions::pool(&self.truth, Site::County)], Backlog::MayWait);
            let draft = json!({"name": "consultation-settings", "text": text});
            driver.user(office(Host::Core)).post("/policy-proposals", &draft)?;
            await_ledger(driver)?;
        }
        Ok(())
    }

    fn end_day(&mut self, harvest_began: f64) -> Attempt {
        let Day { driver, plan, .. } = *self;
        let (journal, options) = (&driver.journal, &driver.options);
        journal.note("waiting for the rest of the backlog");
        backlog::await_end(driver, &self.truth)?;
        backlog::report_rate(driver, &self.truth, harvest_began);
        // No history is exact until the notice of the backlog is withdrawn.
        let first = questions::histories(&self.truth, &HOSPITALS, [plan.first[0].person()]);
        questions::settle(driver, &first, Backlog::Registered);
        light::await_pruning(driver)?;
        journal.note(&format!("comparing everything for {} patients", self.truth.charts.len()));
        let everybody = self.truth.charts.iter().flat_map(|(person, chart)| match chart.orders.len() {
            0 => vec![questions::history(&self.truth, *person, Doctor::comparing(Site::County))],
            _ => questions::histories(&self.truth, &HOSPITALS, [*person]),
        });
        questions::settle(driver, &Vec::from_iter(everybody), Backlog::Registered);
        self.compare_lists(Backlog::Registered);
        budgets::report_keys(driver)?;
        if options.idle_seconds > 0 {
            journal.note("the consoles are idle");
            let copied = || driver.status(Host::County).map(|it| count(&it["off_site"][0]["written_bytes"]) as f64);
            let before = copied()?;
            let (elapsed, cpu) = resources::cost_of(driver, || let_pass(seconds(options.idle_seconds)));
            journal.figure("Idle, % of a core", resources::by_node(|node| 100.0 * cpu[node] / elapsed));
            let daily = (copied()? - before) / 1e6 / elapsed * calendar::DAY_SECONDS as f64;
            journal.figure("Idle, MB a day to the county's copy", format!("{daily:.0}"));
        }
        oversight::inspect(driver, self.alliance, &mut self.truth)?;
        questions::settle(driver, &[questions::critical_tally(&self.truth)], Backlog::Registered);
        let sites = Site::all(options);
        questions::settle(
            driver,
            &Vec::from_iter(sites.into_iter().map(questions::flagged_users)),
            Backlog::Registered,
        );
        planted::plant_faults(driver, &mut self.truth)?;
        planted::plant_snooper(driver, &self.truth)
    }

    fn county_visits(&self) -> usize {
        self.truth.orders().filter(|order| Host::of(order.exam.site) == Host::County).count()
    }

    /// The backfill overlaps the day, so their entries are told apart by their authors.
    fn report_storage(&self, morning: &Morning) {
        let (journal, visits) = (&self.driver.journal, self.county_visits());
        let entries = ledger::entries(&self.driver.endpoint(Host::Core).directory());
        light::report_size(self.driver, entries.len());
        let county = ledger::written_by(&entries, &morning.county).filter(|it| it.index >= morning.ledger_size);
        journal.figure(&format!("Ledger, a county visit (of {visits})"), ledger::cost(county, visits));
        let studies = Vec::from_iter(self.truth.studies().filter(|it| it.exam.site == Site::City));
        let new = studies.iter().filter(|it| it.exam.age_days == 0).count();
        let city = ledger::written_by(&entries, &morning.city);
        let cost = ledger::cost(city.filter(|it| ["study", "link", "assessment"].contains(&it.kind)), studies.len());
        journal.figure(&format!("Ledger, a backlog study (of {}, including {new} new ones)", studies.len()), cost);
        let rows = resources::database_bytes(self.driver) / 1e3 / visits as f64;
        journal.figure("The county's whole database, a visit", format!("{rows:.1} kB of keys and values"));
    }

    /// The first visit comes before the allowance, so a backlog beyond one day's budget cannot have been finished.
    fn join_with_backlog(&mut self) -> Attempt {
        let Day { driver, plan, .. } = *self;
        backlog::start_harvest(driver)?;
        if driver.options.backlog_first > 0 {
            budgets::scale_lookups(driver)?;
            backlog::await_end(driver, &self.truth)?;
            self.compare_histories(&ARCHIVES, plan.first.iter());
            self.perform_all(&plan.first);
        } else {
            let began = Instant::now();
            questions::history(&self.truth, plan.first[0].person(), Doctor::comparing(Site::County))
                .await_backlog_notice(driver)?;
            self.perform_all(&plan.first);
            let waiting = backlog::size(&self.truth).saturating_sub(driver.retry(|| backlog::registered(driver))?);
            let value = format!("after {} s, with {waiting} studies waiting", began.elapsed().as_secs());
            driver.journal.figure("Visit that accepts the city's CT of three weeks ago", value);
            budgets::scale_lookups(driver)?;
        }
        let returning = plan.rounds.iter().flatten().filter(|event| self.truth.charts.contains_key(&event.person()));
        // A namesake's study that is first registered during the merge gets a second record afterwards.
        let namesakes = plan.past.iter().filter(|event| event.person().is_namesake);
        self.compare_histories(&ARCHIVES, returning.chain(namesakes));
        await_ledger(driver)
    }

    fn perform_all(&mut self, events: &Events) {
        let (driver, truth) = (self.driver, &self.truth);
        // Orthanc serves four connections.
        in_parallel(3, events, |index, _| perform(driver, truth, events, index));
        events.iter().for_each(|event| event.record(&mut self.truth));
    }

    /// The outage begins after a third of the events have.
    fn perform_round(&mut self, round: usize) {
        lock(&self.driver.journal.turnaround).on_round();
        let (driver, truth, events) = (self.driver, &self.truth, &self.plan.rounds[round]);
        driver.journal.note(&format!("round {} has {} events", round + 1, events.len()));
        let (options, began, (starts, started)) = (&driver.options, Instant::now(), mpsc::channel());
        thread::scope(|scope| {
            scope.spawn(move || {
                in_parallel(options.workers, events, |index, _| {
                    let due = seconds(options.round_seconds).mul_f64(index as f64 / events.len() as f64);
                    let_pass(due.saturating_sub(began.elapsed()));
                    starts.send(()).expect("the receiver outlives the round");
                    perform(driver, truth, events, index);
                });
            });
            if options.outage_seconds > 0 && started.iter().nth(events.len() / 3).is_some() {
                self.alliance.outage(driver, round);
            }
        });
        // Registering the last studies is part of the round's cost.
        let_pass(Duration::from_millis(options.quiet_ms as u64));
    }

    fn round(&mut self, round: usize) {
        let (driver, events) = (self.driver, &self.plan.rounds[round]);
        let done = |truth: &Truth| (truth.orders().count(), truth.studies().filter(|it| it.finding.is_some()).count());
        let (before, (_, cpu)) = (done(&self.truth), resources::cost_of(driver, || self.perform_round(round)));
        events.iter().for_each(|event| event.record(&mut self.truth));
        let after = done(&self.truth);
        let (visits, readings) = (after.0 - before.0, after.1 - before.1);
        let name = format!("Processor ms a visit in round {} ({visits} visits, {readings} readings)", round + 1);
        driver.journal.figure(&name, resources::by_node(|node| cpu[node] * 1e3 / visits as f64));
        self.compare(events.iter());
    }

    fn compare<'e>(&self, events: impl Iterator<Item = &'e Box<dyn Event>>) {
        let driver = self.driver;
        driver.journal.note("comparing");
        self.compare_histories(&HOSPITALS, events);
        self.compare_lists(Backlog::MayWait);
        if let Err(problem) = await_ledger(driver) {
            driver.journal.differ(Kind::Request, "replication", vec![problem]);
        }
    }

    fn compare_histories<'e>(&self, sites: &[Site], events: impl Iterator<Item = &'e Box<dyn Event>>) {
        let mut seen = BTreeSet::new();
        let persons = events.map(|event| event.person()).filter(|person| seen.insert(*person));
        questions::settle(self.driver, &questions::histories(&self.truth, sites, persons), Backlog::MayWait);
    }

    fn compare_lists(&self, backlog: Backlog) {
        let sites = Site::all(&self.driver.options);
        let mut all = questions::lists(&self.truth, &sites, &self.plan.doctors);
        all.extend(questions::home_pages(&self.truth, &sites, &self.plan.doctors));
        all.extend(questions::standing_offers(&self.truth));
        all.extend(questions::figures(&self.truth, &sites, backlog));
        all.extend(sites.iter().map(|site| questions::repeats(&self.truth, *site)));
        all.extend(self.truth.has_copy.then(|| questions::compression(self.driver, &self.truth)));
        questions::settle(self.driver, &all, backlog);
    }

    /// Ends the other threads. A console waits until its node closes the connection.
    fn stop(&mut self) {
        self.end.announce();
        for (host, node) in Host::ALL.into_iter().zip(&mut self.alliance.federation.nodes) {
            self.driver.endpoint(host).set_process(None);
            if node.is_running() {
                node.kill();
            }
        }
    }
}

/// Also after a panic.
impl Drop for Day<'_> {
    fn drop(&mut self) {
        self.stop();
    }
}

fn perform(driver: &Driver, truth: &Truth, events: &Events, index: usize) {
    driver.journal.progress(|| format!("event {} of {}", index + 1, events.len()));
    let event = &events[index];
    if let Err(problem) = event.perform(driver, truth) {
        driver.journal.differ(Kind::Request, &format!("{event:?}"), vec![problem]);
    }
}

/// Waits until every node has what the counties and the core have written, such as opt-outs, which no history shows.
fn await_ledger(driver: &Driver) -> Attempt {
    let await_status = |host: Host, field: &str, is_reached: &dyn Fn(u64) -> bool| {
        driver.retry(|| {
            let value = count(&driver.status(host)?[field]);
            if is_reached(value) { Ok(value) } else { Err(format!("{field} stays {value} at {host}")) }
        })
    };
    for host in [Host::County, Host::East, Host::Core] {
        await_status(host, "outbox_pending", &|pending| pending == 0)?;
    }
    let size = await_status(Host::Core, "ledger_size", &|_| true)?;
    Host::ALL.into_iter().try_for_each(|host| await_status(host, "certified_size", &|it| it >= size).map(drop))
}

//! The course of a rehearsal: the past, the backlog, the day's rounds and the final comparison.

use std::collections::BTreeSet;
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use super::alliance::Alliance;
use super::driver::{Driver, Host};
use super::events::Event;
use super::journal::{Kind, Report};
use super::options::{Options, seconds};
use super::population::{Events, Plan};
use super::questions::{self, Backlog};
use super::truth::{Doctor, Site, Truth};
use super::{Attempt, End, backlog, consoles, count, in_parallel, planted, resources};
use crate::let_pass;

/// Runs a rehearsal and writes its page. A failed one keeps the nodes' directories and logs.
pub fn rehearse(options: &Options) -> Report {
    println!("rehearsal {}", options.arguments());
    let (plan, end) = (Plan::new(options), End::default());
    let (mut alliance, driver) = Alliance::found(options, &plan.doctors);
    let studies = thread::scope(|scope| {
        let (driver, end) = (&driver, &end);
        let mut day = Day { driver, plan: &plan, alliance: &mut alliance, truth: Truth::default(), end };
        scope.spawn(|| resources::watch(driver, end));
        for doctor in consoles::doctors(driver) {
            scope.spawn(move || consoles::keep_open(driver, doctor, end));
        }
        if let Err(problem) = day.run() {
            driver.journal.differ(Kind::Request, "the rehearsal could not go on", vec![problem]);
        }
        day.truth.studies().count()
    });
    resources::report_ledger_bytes(&driver, studies);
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

impl Day<'_> {
    fn run(&mut self) -> Attempt {
        let Day { driver, plan, .. } = *self;
        let (journal, options) = (&driver.journal, &driver.options);
        let processors = thread::available_parallelism().map_or(0, usize::from);
        journal.figure("Program", format!("{}, on {processors} processors", crate::tessera_program().display()));
        journal.note(&format!("loading {} earlier studies", plan.past.len()));
        self.perform_all(&plan.past);
        let harvest_began = journal.second();
        self.join_with_backlog()?;
        let (_, cpu) = resources::cost_of(driver, || (0..plan.rounds.len()).for_each(|round| self.round(round)));
        let visits = self.truth.orders().count() as f64;
        journal.figure("Processor ms a visit, with comparisons", resources::by_node(|node| cpu[node] * 1e3 / visits));

        journal.note("waiting for the rest of the backlog");
        backlog::await_end(driver, &self.truth)?;
        backlog::report_rate(driver, &self.truth, harvest_began);
        journal.note(&format!("comparing everything for {} patients", self.truth.charts.len()));
        let everybody = self.truth.charts.iter().flat_map(|(person, chart)| match chart.orders.len() {
            0 => vec![questions::history(&self.truth, *person, Doctor::first(Site::County))],
            _ => questions::histories(&self.truth, [*person]),
        });
        questions::settle(driver, &Vec::from_iter(everybody), Backlog::Registered);
        self.compare_lists(Backlog::Registered);
        if options.idle_seconds > 0 {
            journal.note("the consoles are idle");
            let (elapsed, cpu) = resources::cost_of(driver, || let_pass(seconds(options.idle_seconds)));
            journal.figure("Idle, % of a core", resources::by_node(|node| 100.0 * cpu[node] / elapsed));
        }
        resources::report_totals(driver, &self.truth)?;
        planted::plant_faults(driver, &self.truth)
    }

    /// The first visit comes before the allowance, so a backlog beyond one day's budget cannot have been finished.
    fn join_with_backlog(&mut self) -> Attempt {
        let Day { driver, plan, .. } = *self;
        backlog::start_harvest(driver)?;
        if driver.options.backlog_first > 0 {
            backlog::grant_allowances(driver)?;
            backlog::await_end(driver, &self.truth)?;
            self.compare_histories(plan.first.iter());
            self.perform_all(&plan.first);
        } else {
            let began = Instant::now();
            questions::history(&self.truth, plan.first[0].person(), Doctor::first(Site::County))
                .await_backlog_notice(driver)?;
            self.perform_all(&plan.first);
            let waiting = backlog::size(&self.truth).saturating_sub(driver.retry(|| backlog::registered(driver))?);
            let value = format!("after {} s, with {waiting} studies waiting", began.elapsed().as_secs());
            driver.journal.figure("Visit that accepts the city's CT of three weeks ago", value);
            backlog::grant_allowances(driver)?;
        }
        let returning = plan.rounds.iter().flatten().filter(|event| self.truth.charts.contains_key(&event.person()));
        self.compare_histories(returning);
        await_ledger(driver)
    }

    fn perform_all(&mut self, events: &Events) {
        let (driver, truth) = (self.driver, &self.truth);
        // Orthanc serves four connections.
        in_parallel(3, events, |_, event| perform(driver, truth, event.as_ref()));
        events.iter().for_each(|event| event.record(&mut self.truth));
    }

    /// The outage begins after a third of the events have.
    fn round(&mut self, round: usize) {
        let (driver, truth, events) = (self.driver, &self.truth, &self.plan.rounds[round]);
        driver.journal.note(&format!("round {} has {} events", round + 1, events.len()));
        let (options, began, (starts, started)) = (&driver.options, Instant::now(), mpsc::channel());
        thread::scope(|scope| {
            scope.spawn(move || {
                in_parallel(options.workers, events, |index, event| {
                    let due = seconds(options.round_seconds).mul_f64(index as f64 / events.len() as f64);
                    let_pass(due.saturating_sub(began.elapsed()));
                    starts.send(()).expect("the receiver outlives the round");
                    perform(driver, truth, event.as_ref());
                });
            });
            if options.outage_seconds > 0 && started.iter().nth(events.len() / 3).is_some() {
                self.alliance.outage(driver, round);
            }
        });
        events.iter().for_each(|event| event.record(&mut self.truth));
        driver.journal.note("comparing");
        self.compare_histories(events.iter());
        self.compare_lists(Backlog::MayWait);
        if let Err(problem) = await_ledger(driver) {
            driver.journal.differ(Kind::Request, "replication", vec![problem]);
        }
    }

    fn compare_histories<'e>(&self, events: impl Iterator<Item = &'e Box<dyn Event>>) {
        let mut seen = BTreeSet::new();
        let persons = events.map(|event| event.person()).filter(|person| seen.insert(*person));
        questions::settle(self.driver, &questions::histories(&self.truth, persons), Backlog::MayWait);
    }

    fn compare_lists(&self, backlog: Backlog) {
        let sites = Site::all(self.driver.options.townships);
        let mut all = questions::lists(&self.truth, &sites, &self.plan.doctors);
        all.extend(questions::standing_offers(&self.truth));
        all.extend(questions::figures(&self.truth, &sites, backlog));
        questions::settle(self.driver, &all, backlog);
    }
}

/// Ends the other threads, also after a panic. A console waits until its node closes the connection.
impl Drop for Day<'_> {
    fn drop(&mut self) {
        self.end.announce();
        for (host, node) in Host::ALL.into_iter().zip(&mut self.alliance.federation.nodes) {
            self.driver.endpoint(host).set_process(None);
            if node.is_running() {
                node.kill();
            }
        }
    }
}

fn perform(driver: &Driver, truth: &Truth, event: &dyn Event) {
    if let Err(problem) = event.perform(driver, truth) {
        driver.journal.differ(Kind::Request, &format!("{event:?}"), vec![problem]);
    }
}

/// Waits until every node has what the county has written, such as opt-outs, which no history shows.
fn await_ledger(driver: &Driver) -> Attempt {
    let await_status = |host: Host, field: &str, is_reached: &dyn Fn(u64) -> bool| {
        driver.retry(|| {
            let value = count(&driver.status(host)?[field]);
            if is_reached(value) { Ok(value) } else { Err(format!("{field} stays {value} at {host}")) }
        })
    };
    await_status(Host::County, "outbox_pending", &|pending| pending == 0)?;
    let size = await_status(Host::Core, "ledger_size", &|_| true)?;
    Host::ALL.into_iter().try_for_each(|host| await_status(host, "certified_size", &|it| it >= size).map(drop))
}

//! The year after the day, on the same nodes: a join, a township's move, a departure, the expiries, a closed
//! alliance, a research project, follow-ups and an export.

use std::collections::BTreeSet;

use serde_json::json;

use super::alliance::Alliance;
use super::driver::{Driver, Host, reader};
use super::events::{Event, Grant, Intent, LateReport, LiftOptOut, OptOut, Reading, Scan, Visit};
use super::journal::Kind;
use super::planted::{plant, plant_swaps};
use super::questions::{self, Backlog, Question};
use super::truth::{CHEST_CT, Doctor, Exam, Finding, Person, Site, Study, Term, Truth};
use super::{Attempt, budgets, in_parallel, text};

/// The default for contracts and tokens.
const TERM_DAYS: usize = 365;
const WARNING_DAY: usize = 310;
const GRANT_DAYS: usize = 330;
const LAST_DAY: usize = 370;
/// Of the day's visitors. Those of the moving township, and those who opted out, are compared in addition.
const VISITORS_COMPARED: usize = 12;
/// Of the day's other patients, whose studies are read back once.
const PATIENTS_READ_BACK: usize = 200;
/// The county's programs. Only the first one's token is renewed in time.
const TOKENS: [&str; 2] = ["his", "ris"];
const REMAINING: [Host; 6] = [Host::Core, Host::County, Host::Regulator, Host::East, Host::Newcomer, Host::Township];

struct Year<'a> {
    driver: &'a mut Driver,
    alliance: &'a mut Alliance,
    truth: Truth,
    /// Who is compared after each step.
    patients: BTreeSet<Person>,
    /// The last number given to a person or an examination.
    number: usize,
    secrets: Vec<String>,
}

/// Begins with the day's nodes stopped.
pub fn rehearse(driver: &mut Driver, alliance: &mut Alliance, truth: Truth, doctors: &[Doctor]) -> Attempt {
    driver.options.consoles = 0;
    alliance.start(driver, &Host::ALL);
    let exams = || truth.studies().map(|it| it.exam).chain(truth.orders().map(|it| it.exam));
    let number = exams().map(|it| it.number.max(it.person.number)).max().unwrap_or_default();
    let visitors = truth.charts.iter().filter(|(_, chart)| !chart.orders.is_empty()).map(|(person, _)| *person);
    let concerned = exams().filter(|it| it.site == Site::MOVER || truth.has_opted_out(it.person)).map(|it| it.person);
    let patients =
        visitors.take(VISITORS_COMPARED).chain(concerned).filter(|it| !truth.tampered.contains(it)).collect();
    let mut year = Year { driver, alliance, truth, patients, number, secrets: Vec::new() };
    year.join()?;
    year.move_township(doctors)?;
    year.lose_city()?;
    year.warn()?;
    year.expire()?;
    year.travel()?;
    year.close_alliance()?;
    year.plant_faults()?;
    let swapped = [14; 2].map(|age_days| year.exam(Site::Newcomer, age_days));
    plant_swaps(year.driver, swapped)?;
    let exams = [44, 20, 14, 14].map(|age_days| year.exam(Site::Newcomer, age_days));
    super::research::rehearse(year.driver, exams)?;
    let advised = [14; 4].map(|age_days| year.exam(Site::Newcomer, age_days));
    let repeated = advised.map(|it| Exam { person: it.person, ..year.exam(Site::MOVER, 0) });
    super::follow_ups::rehearse(year.driver, advised, repeated)?;
    year.restrict_studies()?;
    year.export()
}

impl Year<'_> {
    /// One of the newcomer's opt-outs concerns a study of the county, and one is lifted before it joins.
    fn join(&mut self) -> Attempt {
        let site = Site::Newcomer;
        self.driver.journal.note("the newcomer works alone");
        self.alliance.start_newcomer_alone(self.driver);
        let [shared, closed, lifted, foreign] = self.scan([site, site, site, Site::County], 14)?;
        for Exam { person, .. } in [closed, lifted, foreign] {
            self.perform(OptOut { person, site })?;
        }
        self.perform(LiftOptOut { person: lifted.person, site, form: None })?;
        self.settle([shared, closed, lifted].map(|it| questions::history(&self.truth, it.person, Doctor::first(site))));

        self.driver.journal.note("the newcomer joins");
        self.alliance.admit_newcomer(self.driver)?;
        self.settle([questions::fetch(&self.truth, closed)]);
        self.compare();
        self.read_back_the_day();
        self.visit(shared.person, Site::County)?;
        self.perform(LiftOptOut { person: foreign.person, site, form: None })
    }

    fn move_township(&mut self, doctors: &[Doctor]) -> Attempt {
        let site = Site::MOVER;
        self.driver.journal.note("the township gets its own node");
        let [granted, closed, lifted] = self.scan([site; 3], 14)?;
        self.scan([site], 0)?;
        self.perform(Grant { person: granted.person, holder: site, days: GRANT_DAYS })?;
        self.perform(OptOut { person: closed.person, site })?;
        self.perform(OptOut { person: lifted.person, site })?;
        self.alliance.admit_township(self.driver)?;
        self.compare_township(doctors);

        self.driver.journal.note("the township moves");
        self.alliance.move_township(self.driver)?;
        self.begin_term(Term::Contract([Site::County, site]));
        self.settle([granted, closed].map(|study| questions::fetch(&self.truth, study)));
        self.alliance.release_township()?;
        self.compare_township(doctors);
        self.compare();

        self.driver.journal.note("the township works on its own node");
        self.perform(LiftOptOut { person: lifted.person, site, form: None })?;
        self.perform(LateReport(granted))?;
        self.visit(granted.person, site)?;
        self.read_township()
    }

    /// The city has asked for one reading, and owes another.
    fn lose_city(&mut self) -> Attempt {
        self.driver.journal.note("the city takes part in two cases");
        let [asked, owed, closed, lifted] = self.scan([Site::City, Site::Newcomer, Site::County, Site::County], 0)?;
        self.perform(OptOut { person: closed.person, site: Site::City })?;
        self.perform(OptOut { person: lifted.person, site: Site::City })?;
        for sites in [[Site::County, Site::City], [Site::City, Site::Newcomer], [Site::County, Site::Newcomer]] {
            self.alliance.conclude_contract(self.driver, sites)?;
            self.begin_term(Term::Contract(sites));
        }
        let (reader, expert) = (reader(Site::MOVER), Doctor::first(Site::City).to_string());
        self.alliance.publish_roster(Host::City, [expert.clone()]);
        self.settle(questions::histories(&self.truth, &[Site::County, Site::City], [asked.person, owed.person]));
        let asked = self.driver.retry(|| self.request_case(asked, &reader, Site::County))?;
        let owed = self.driver.retry(|| self.request_case(owed, &expert, Site::City))?;
        self.settle([
            questions::case(&asked, reader.clone(), "offered to county"),
            questions::case(&owed, expert, "offered to city"),
        ]);

        self.driver.journal.note("the city leaves");
        self.alliance.remove_city(self.driver)?;
        self.truth.departed = Some(Site::City);
        self.settle([
            questions::case(&asked, reader, "cancelled"),
            questions::case(&owed, Doctor::first(Site::Newcomer).to_string(), "offered to county"),
        ]);
        let lift = |site, form| LiftOptOut { person: lifted.person, site, form };
        self.expect_refusal("input.no_custodian", lift(Site::County, Some("F-1")).request(self.driver));
        self.alliance.name_custodian()?;
        self.expect_refusal("input.in_custody", lift(Site::Newcomer, Some("F-1")).request(self.driver));
        self.expect_refusal("input.form_required", lift(Site::County, None).request(self.driver));
        self.perform(lift(Site::County, Some("F-1")))?;
        self.compare();
        Ok(())
    }

    fn warn(&mut self) -> Attempt {
        for name in TOKENS {
            self.secrets.push(self.alliance.add_token(name)?);
            self.begin_term(Term::Token(name));
        }
        budgets::restore_default_lookups(self.driver)?;
        self.compare_expiries();
        self.go_to(WARNING_DAY)?;
        self.renew(Site::Newcomer, TOKENS[0])?;
        self.scan([Site::MOVER], 0)?;
        self.read_township()?;
        self.compare();
        Ok(())
    }

    /// The township's study waits until its contract is renewed. It is then read, and accepted at the newcomer.
    fn expire(&mut self) -> Attempt {
        self.go_to(LAST_DAY)?;
        let [renewed, lapsed] = self.scan([Site::Newcomer, Site::MOVER], 0)?;
        self.compare();
        let reader = reader(Site::MOVER);
        self.driver.retry(|| self.request_case(renewed, &reader, Site::County))?;
        self.expect_refusal("contract", self.request_case(lapsed, &reader, Site::County).map(drop));
        self.renew(Site::MOVER, TOKENS[1])?;
        self.read_township()?;
        self.visit(lapsed.person, Site::Newcomer)?;
        self.settle([questions::history(&self.truth, lapsed.person, Doctor::first(Site::County))]);
        Ok(())
    }

    /// Each county accepts a study of the other, under the new year's keys.
    fn travel(&mut self) -> Attempt {
        self.driver.journal.note("two patients travel between the counties");
        let [western, eastern] = self.scan([Site::County, Site::East], 14)?;
        self.visit(western.person, Site::EastTownship(0))?;
        self.visit(eastern.person, Site::County)
    }

    /// The newcomer finds the county's studies throughout, and can use them only while it is a member.
    fn close_alliance(&mut self) -> Attempt {
        self.driver.journal.note("the county's alliance keeps its images; the newcomer joins it, and leaves");
        let (site, studies) = (Site::Newcomer, self.scan([Site::County; 2], 14)?);
        self.alliance.confine_images()?;
        for (study, is_member) in studies.into_iter().zip([true, false]) {
            self.alliance.list_newcomer(self.driver, is_member)?;
            self.truth.outsider = (!is_member).then_some(site);
            let (order, doctor) = (Exam { site, age_days: 0, ..study }, Doctor::first(site));
            self.settle([
                questions::history(&self.truth, study.person, doctor),
                questions::offer(&self.truth, order, doctor),
            ]);
            self.alliance.federation.settle();
            self.settle([questions::fetch(&self.truth, study)]);
        }
        self.settle([questions::fetch(&self.truth, studies[0])]);
        Ok(())
    }

    fn plant_faults(&self) -> Attempt {
        let Year { driver, truth, .. } = self;
        let person = *self.patients.last().expect("the last day's patient");
        plant(driver, "A patient has an opt-out too many", &questions::opt_out(truth, person), || {
            OptOut { person, site: Site::County }.perform(driver, truth)
        })?;
        plant(driver, "An end date too many is listed", &questions::expiries(truth, Site::County), || {
            self.alliance.add_token("planted").map(drop)
        })
    }

    /// No story has a study that an export omits or sets apart, so the county gets one of each.
    fn restrict_studies(&mut self) -> Attempt {
        self.driver.journal.note("the county hides, erases and deletes a study, and one is resent for another patient");
        let [hidden, erased, doubtful, mut deleted] = [14, 14, 14, 17 * 365].map(|age| self.exam(Site::County, age));
        // Retention takes 1 January for the date of a reset clock.
        deleted.age_days += usize::from(deleted.date().ends_with("0101"));
        let resent = Exam { person: self.exam(Site::County, 0).person, ..doubtful };
        [hidden, erased, doubtful, deleted].iter().try_for_each(|exam| self.driver.scan(exam))?;
        self.alliance.federation.settle();
        self.driver.scan(&resent)?;
        self.alliance.hide_and_erase(self.driver, hidden, erased)?;
        self.truth.set_apart =
            vec![(hidden, "sensitive"), (erased, "withdrawn"), (doubtful, "doubtful"), (resent, "quarantined")];
        self.alliance.delete_old_studies(self.driver)
    }

    fn export(&mut self) -> Attempt {
        self.driver.journal.note("the county compresses its recent images, stops, and exports all");
        self.alliance.compress_county()?;
        self.settle([questions::compression(self.driver, &self.truth)]);
        let root = self.alliance.export_county(self.driver)?;
        let export = questions::export(self.driver, &self.truth, root.clone());
        // This compares the untouched export first.
        plant(self.driver, "The export lacks a site", &export, || {
            std::fs::remove_dir_all(root.join("village")).map_err(|error| format!("the village's export: {error}"))
        })
    }

    fn perform(&mut self, event: impl Event) -> Attempt {
        event.perform(self.driver, &self.truth).map_err(|problem| format!("{event:?}: {problem}"))?;
        event.record(&mut self.truth);
        self.patients.insert(event.person());
        Ok(())
    }

    /// Of a new patient.
    fn exam(&mut self, site: Site, age_days: usize) -> Exam {
        self.number += 1;
        let (number, day) = (self.number, self.truth.day);
        Exam {
            number,
            person: Person { number, is_namesake: false },
            site,
            item: CHEST_CT,
            day,
            age_days,
            is_thick: false,
        }
    }

    fn scan<const N: usize>(&mut self, sites: [Site; N], age_days: usize) -> Attempt<[Exam; N]> {
        let exams = sites.map(|site| self.exam(site, age_days));
        exams.iter().try_for_each(|exam| self.perform(Scan(*exam)))?;
        Ok(exams)
    }

    fn visit(&mut self, person: Person, site: Site) -> Attempt {
        let (exam, doctor) = (Exam { person, ..self.exam(site, 0) }, Doctor::first(site));
        self.settle([questions::history(&self.truth, person, doctor)]);
        self.perform(Visit { exam, doctor, intent: Intent::Accept })
    }

    /// The county reads all of its open cases.
    fn read_township(&mut self) -> Attempt {
        let cases =
            |truth: &Truth| [questions::pool(truth, Site::County), questions::requested_cases(truth, Site::MOVER)];
        self.settle(cases(&self.truth));
        let unread = self.truth.studies().filter(|it| it.finding.is_none()).map(|it| it.exam);
        for exam in Vec::from_iter(unread.filter(|it| it.site == Site::MOVER && it.is_hosted())) {
            self.perform(Reading { exam, finding: Finding::Ordinary })?;
        }
        self.settle(cases(&self.truth));
        Ok(())
    }

    /// Returns the case's ID.
    fn request_case(&self, study: Exam, expert: &str, site: Site) -> Attempt<String> {
        let request = json!({
            "study": study.uid(), "service": "public-welfare", "experts": [format!("{expert}@{site}")],
            "agreement": "verbal", "question": "演练问题", "history": "演练病史",
        });
        Ok(text(&self.driver.user(Doctor::first(study.site)).post("/consultations", &request)?["summary"]["id"]))
    }

    fn begin_term(&mut self, term: Term) {
        self.truth.terms.insert(term, self.truth.day + TERM_DAYS);
    }

    fn renew(&mut self, partner: Site, token: &'static str) -> Attempt {
        self.driver.journal.note(&format!("the contract with {partner} and the token {token} are renewed"));
        self.alliance.renew_contract(self.driver.host_of(partner))?;
        self.begin_term(Term::Contract([Site::County, partner]));
        self.alliance.renew_token(token)?;
        self.begin_term(Term::Token(token));
        self.compare_expiries();
        Ok(())
    }

    fn go_to(&mut self, day: usize) -> Attempt {
        self.driver.journal.note(&format!("the clocks go to day {day}"));
        self.alliance.go_to(self.driver, &REMAINING, day)?;
        (self.truth.day, self.truth.has_copy) = (day, false);
        self.compare_expiries();
        Ok(())
    }

    fn expect_refusal(&self, cause: &str, answer: Attempt) {
        if !answer.as_ref().is_err_and(|refusal| refusal.contains(cause)) {
            self.driver.journal.differ(Kind::Request, &format!("refusal for {cause}"), vec![format!("{answer:?}")]);
        }
    }

    fn settle(&self, questions: impl IntoIterator<Item = Question>) {
        questions::settle(self.driver, &Vec::from_iter(questions), Backlog::Registered);
    }

    /// Fetches come last, when every node has the opt-outs, so that any wrong disclosure is a difference.
    fn compare(&self) {
        self.driver.journal.note(&format!("comparing {} patients", self.patients.len()));
        let truth = &self.truth;
        let mut lookups = Vec::new();
        let mut granted = Vec::new();
        for &person in &self.patients {
            lookups.push(questions::opt_out(truth, person));
            for site in [Site::County, Site::MOVER, Site::East] {
                lookups.push(questions::history(truth, person, Doctor::first(site)));
            }
            let studies = Vec::from_iter(truth.history(person).map(|study| study.exam));
            let order = studies.last().map(|last| Exam { site: Site::Newcomer, day: truth.day, age_days: 0, ..*last });
            lookups.extend(order.map(|order| questions::offer(truth, order, Doctor::first(order.site))));
            granted.extend(truth.charts[&person].grant.map(|_| questions::granted_fetch(truth, studies[0])));
        }
        self.settle(lookups);
        self.alliance.federation.settle();
        self.settle(granted);
        self.read_back(self.patients.iter().copied());
    }

    /// The day's patients whom [`Year::compare`] leaves out, evenly chosen if they are too many.
    fn read_back_the_day(&self) {
        let mut others = Vec::new();
        for (person, chart) in &self.truth.charts {
            let has_come = !chart.orders.is_empty() || chart.studies.iter().any(|study| study.exam.age_days == 0);
            if has_come && !self.patients.contains(person) && !self.truth.tampered.contains(person) {
                others.push(*person);
            }
        }
        self.driver.journal.note("reading back the day's other studies");
        let step = others.len().div_ceil(PATIENTS_READ_BACK).max(1);
        self.read_back(others.into_iter().step_by(step));
    }

    /// Fetches each of their studies at another node, and reads the pixels and the reports of those that open.
    fn read_back(&self, patients: impl Iterator<Item = Person>) {
        let truth = &self.truth;
        let studies: Vec<&Study> = patients.flat_map(|person| truth.history(person)).collect();
        self.settle(studies.iter().map(|study| questions::fetch(truth, study.exam)));
        self.settle(studies.iter().flat_map(|study| questions::contents(truth, study)));
    }

    /// Its lists, alerts and figures, which the move must not change.
    fn compare_township(&self, doctors: &[Doctor]) {
        self.alliance.federation.settle();
        let (truth, site) = (&self.truth, Site::MOVER);
        let doctors = Vec::from_iter(doctors.iter().copied().filter(|doctor| doctor.site == site));
        let mut all = questions::lists(truth, &[site], &doctors);
        all.extend([questions::recognition_figures(truth, Some(site)), questions::quality_figures(truth, Some(site))]);
        all.extend([Some(site), Some(Site::County), None].map(|scope| questions::reading_figures(truth, scope, true)));
        all.push(questions::repeats(truth, site));
        self.settle(all);
    }

    fn compare_expiries(&self) {
        self.alliance.federation.settle();
        let sites = [Site::County, Site::Newcomer, Site::MOVER];
        in_parallel(sites.len(), &sites, |_, site| self.alliance.run_doctor(self.driver.host_of(*site)));
        let tokens = TOKENS.iter().zip(&self.secrets).map(|(name, secret)| questions::token(&self.truth, name, secret));
        self.settle(tokens.chain(sites.map(|site| questions::expiries(&self.truth, site))));
    }
}

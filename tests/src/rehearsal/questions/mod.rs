//! Compares answers with the truth. Both are reduced to *facts*: lines whose order does not matter, but whose number does.

mod access;
mod contents;
mod expiries;
mod figures;
mod follow_ups;
mod home;
mod lists;
mod overview;
mod patients;
mod research;
mod storage;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use serde_json::Value;

pub use access::{fetch, flagged_users, granted_fetch, opt_out, token_status};
pub use contents::{contents, pixels, reports};
pub use expiries::{expiries, token};
pub use figures::{critical_tally, figures, quality_figures, reading_figures, recognition_figures};
pub use follow_ups::{ADVISED_DAYS, advised_repeat, follow_ups};
pub use home::home_pages;
pub use lists::{case, case_alerts, lists, modality_worklist, pool, reported_cases, requested_cases};
pub use overview::{View, overview, repeats};
pub use patients::{histories, history, offer, standing_offers};
pub use research::{PRIVACY_OFFICER, RESEARCHER, subjects};
pub use storage::{compression, export};

use super::driver::Driver;
use super::journal::{Grade, Kind};
use super::options::seconds;
use super::{Attempt, in_parallel, lock};
use crate::let_pass;

/// A lookup may need the core, which takes 16 requests of a member at once.
const ASKED_AT_ONCE: usize = 12;

#[derive(Default)]
struct Answer {
    facts: Vec<String>,
    /// What it shows that was never this patient's: a study, pixels or a report's text.
    foreign: Vec<String>,
    /// It says that it may lack anything, for example because the core is unreachable.
    is_partial: bool,
    /// It says that it may lack the city's studies from before this date, `YYYYMMDD`.
    complete_from: Option<String>,
    body: Value,
}

/// From the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub enum Verdict {
    Exact,
    /// It lacks at most the old part of the backlog, and says so.
    AwaitsBacklog,
    /// It says what it lacks, and has nothing untrue.
    Partial,
    /// It may be out of date.
    Wrong,
    /// It shows something that was never this patient's, which no later answer makes up for.
    Foreign,
}

impl Verdict {
    /// The best grade that a question can get after such an answer.
    fn grade(self) -> Grade {
        match self {
            Verdict::Exact => Grade::Exact,
            Verdict::AwaitsBacklog | Verdict::Partial => Grade::Excused,
            Verdict::Wrong | Verdict::Foreign => Grade::Late,
        }
    }
}

type Ask = Box<dyn Fn(&Driver) -> Attempt<Answer> + Sync>;

pub struct Question {
    pub kind: Kind,
    subject: String,
    expected: Vec<String>,
    /// The expected facts that rest on a study of the backlog, with its date.
    backlog: BTreeMap<String, String>,
    ask: Ask,
}

impl Question {
    /// A question whose answer cannot be incomplete.
    fn new(
        kind: Kind,
        subject: String,
        expected: impl IntoIterator<Item = String>,
        ask: impl Fn(&Driver) -> Attempt<Vec<String>> + Sync + 'static,
    ) -> Question {
        let ask = Box::new(move |driver: &Driver| Ok(Answer { facts: ask(driver)?, ..Answer::default() }));
        Question::asking(kind, subject, Vec::from_iter(expected), ask)
    }

    /// A question whose answer is more than its facts.
    fn asking(kind: Kind, subject: String, expected: Vec<String>, ask: Ask) -> Question {
        Question { kind, subject, expected, backlog: BTreeMap::new(), ask }
    }

    /// Also returns how the answer differs from the exact one.
    fn judge(&self, answer: &Answer) -> (Verdict, Vec<String>) {
        if !answer.foreign.is_empty() {
            let lines = answer.foreign.iter().map(|shown| format!("never this patient's: {shown}"));
            return (Verdict::Foreign, lines.collect());
        }
        let mut surplus = BTreeMap::<&String, i32>::new();
        answer.facts.iter().for_each(|fact| *surplus.entry(fact).or_default() += 1);
        self.expected.iter().for_each(|fact| *surplus.entry(fact).or_default() -= 1);
        surplus.retain(|_, count| *count != 0);
        let lacks_only_before =
            |date: &String| surplus.keys().all(|fact| self.backlog.get(*fact).is_some_and(|it| it < date));
        let recent = super::calendar::days_ago(super::truth::RECENT_DAYS);
        let verdict = match &answer.complete_from {
            _ if surplus.values().any(|count| *count > 0) => Verdict::Wrong,
            _ if answer.is_partial => Verdict::Partial,
            Some(date) if lacks_only_before(date.min(&recent)) => Verdict::AwaitsBacklog,
            Some(date) if lacks_only_before(date) => Verdict::Partial,
            None if surplus.is_empty() => Verdict::Exact,
            _ => Verdict::Wrong,
        };
        let lines =
            surplus.iter().map(|(fact, count)| format!("{}: {fact}", if *count > 0 { "untrue" } else { "lacks" }));
        let is_marked = answer.is_partial || answer.complete_from.is_some();
        (verdict, lines.chain(is_marked.then(|| format!("says: {}", answer.body["missing"]))).collect())
    }

    /// Asks about what was settled before the round. Every answer must be right or say what it lacks. In an outage,
    /// the doctor goes on without the rest, or without any answer.
    pub fn ask_now(&self, driver: &Driver) -> Attempt {
        let mut inquiry = Inquiry::new(self);
        driver.retry(|| {
            let asked = Instant::now();
            let answer = inquiry.ask_strictly(driver);
            if driver.journal.had_outage_since(asked) { Ok(()) } else { answer.map(drop) }
        })?;
        inquiry.record(driver);
        Ok(())
    }

    /// The same for a doctor who waits until the outage is over.
    pub fn await_answer(&self, driver: &Driver) -> Attempt<Value> {
        let mut inquiry = Inquiry::new(self);
        let body = driver.retry(|| inquiry.ask_strictly(driver))?;
        inquiry.record(driver);
        Ok(body)
    }

    /// Before a node has heard of the harvest, it cannot know what it lacks.
    pub fn await_backlog_notice(&self, driver: &Driver) -> Attempt {
        driver.retry(|| {
            let answer = (self.ask)(driver)?;
            if let (Verdict::Foreign, lines) = self.judge(&answer) {
                driver.journal.differ(self.kind, &self.subject, lines);
            }
            let has_heard = answer.complete_from.is_some() || !answer.facts.is_empty();
            has_heard.then_some(()).ok_or(format!("{} says nothing of the backlog", self.subject))
        })
    }

    /// Waits for an answer with this verdict or a worse one, and returns its differences without recording them.
    pub fn await_difference(&self, driver: &Driver, wanted: Verdict) -> Attempt<Vec<String>> {
        driver.retry(|| match self.judge(&(self.ask)(driver)?) {
            (verdict, lines) if verdict >= wanted => Ok(lines),
            (verdict, _) => Err(format!("{} is {verdict:?}, not {wanted:?}", self.subject)),
        })
    }
}

/// The answers that one question has had.
struct Inquiry<'q> {
    question: &'q Question,
    /// The worst so far.
    grade: Grade,
    /// That of the last answer, or `None` if the request failed.
    verdict: Option<Verdict>,
    /// How the last answer differed from the exact one, or why the request failed.
    lines: Vec<String>,
}

impl Inquiry<'_> {
    fn new(question: &Question) -> Inquiry<'_> {
        Inquiry { question, grade: Grade::Exact, verdict: None, lines: Vec::new() }
    }

    /// Asks once, and returns the answer's body. A foreign answer is a difference at once.
    fn ask(&mut self, driver: &Driver) -> Attempt<Value> {
        let answer = (self.question.ask)(driver);
        self.observe(&answer);
        if self.verdict == Some(Verdict::Foreign) {
            self.differ(driver);
        }
        answer.map(|answer| answer.body)
    }

    fn observe(&mut self, answer: &Attempt<Answer>) {
        match answer {
            Ok(answer) => {
                let (verdict, lines) = self.question.judge(answer);
                self.grade = self.grade.max(verdict.grade());
                self.verdict = Some(verdict);
                self.lines = lines;
            }
            Err(problem) => {
                self.grade = Grade::Late;
                self.verdict = None;
                self.lines = vec![problem.clone()];
            }
        }
    }

    /// Fails only if the request does or the answer is partial, so a wrong answer is not asked for again.
    fn ask_strictly(&mut self, driver: &Driver) -> Attempt<Value> {
        let body = self.ask(driver)?;
        if self.verdict == Some(Verdict::Partial) {
            return Err(format!("{} stays incomplete: {}", self.question.subject, self.lines.join("; ")));
        }
        Ok(body)
    }

    /// Whether a comparison may ask again.
    fn is_open(&self, backlog: Backlog) -> bool {
        match self.verdict {
            Some(Verdict::Exact | Verdict::Foreign) => false,
            Some(Verdict::AwaitsBacklog) => backlog == Backlog::Registered,
            Some(Verdict::Partial | Verdict::Wrong) | None => true,
        }
    }

    /// Whether the last answer lacked a fact of a backlog study that the city retrieves without a request.
    fn awaits_retrieval(&self) -> bool {
        let recent = super::calendar::days_ago(super::truth::RECENT_DAYS);
        let is_lacking = |fact: &str| self.lines.contains(&format!("lacks: {fact}"));
        self.question.backlog.iter().any(|(fact, date)| *date >= recent && is_lacking(fact))
    }

    /// Counts the question, or records its difference, once it is asked no more.
    fn record(&self, driver: &Driver) {
        match self.verdict {
            Some(Verdict::Wrong | Verdict::Foreign) => self.differ(driver),
            Some(_) => driver.journal.count(self.question.kind, self.grade),
            // In an outage, the doctor went on without an answer.
            None => {}
        }
    }

    fn differ(&self, driver: &Driver) {
        driver.journal.differ(self.question.kind, &self.question.subject, self.lines.clone());
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Backlog {
    MayWait,
    Registered,
}

/// Asks all questions, and then again those whose answers may only be out of date. Once none has become right for too
/// long, the rest are differences. If they all await retrievals, each retrieval of the city also counts as progress.
pub fn settle(driver: &Driver, questions: &[Question], backlog: Backlog) {
    let (journal, options) = (&driver.journal, &driver.options);
    let is_known = |it: &Question| journal.report().differences.contains_key(&(it.kind, it.subject.clone()));
    let mut open = Vec::from_iter(questions.iter().filter(|it| !is_known(it)).map(Inquiry::new));
    // A rehearsal that has failed already should not wait as long again in every round.
    let timeout = seconds(options.timeout_seconds) / if journal.report().differences.is_empty() { 1 } else { 3 };
    let mut progress = Instant::now();
    let mut retrieved = 0;
    journal.set_comparing(true);
    loop {
        let began = Instant::now();
        let asked = open.len();
        open = ask_all(driver, open, backlog);
        if open.len() < asked {
            progress = Instant::now();
        }
        // The city retrieves the newest study first, and hundreds that no question names can lie between two that do.
        if !open.is_empty()
            && open.iter().all(Inquiry::awaits_retrieval)
            && let Ok(now_retrieved) = super::backlog::retrieved(driver)
            && now_retrieved > retrieved
        {
            retrieved = now_retrieved;
            progress = Instant::now();
        }
        let Some(example) = open.first().filter(|_| progress.elapsed() <= timeout) else {
            open.iter().for_each(|inquiry| inquiry.differ(driver));
            return journal.set_comparing(false);
        };
        journal.progress(|| {
            format!("{} not right yet, such as {}: {}", open.len(), example.question.subject, example.lines.join("; "))
        });
        // Asking often would take the processors from the work that is awaited.
        let next_pass = began.elapsed().mul_f64(open.len() as f64 / asked as f64);
        let_pass(Duration::from_millis(200 + options.quiet_ms as u64 / 10).max(2 * next_pass).min(seconds(10)));
    }
}

/// Asks each question once. Records those that are settled, and returns the others.
fn ask_all<'q>(driver: &Driver, inquiries: Vec<Inquiry<'q>>, backlog: Backlog) -> Vec<Inquiry<'q>> {
    let inquiries = Vec::from_iter(inquiries.into_iter().map(Mutex::new));
    in_parallel(driver.options.workers.min(ASKED_AT_ONCE), &inquiries, |index, inquiry| {
        let mut inquiry = lock(inquiry);
        if inquiry.ask(driver).is_ok() && !inquiry.is_open(backlog) {
            inquiry.record(driver);
            driver.journal.progress(|| format!("question {} of {}", index + 1, inquiries.len()));
        }
    });
    let inquiries = inquiries.into_iter().map(|inquiry| inquiry.into_inner().unwrap_or_else(PoisonError::into_inner));
    inquiries.filter(|inquiry| inquiry.is_open(backlog)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rehearsal::calendar::days_ago;

    #[test]
    fn an_answer_is_right_or_says_what_it_lacks() {
        let facts = |words: &str| Vec::from_iter(words.split(' ').map(str::to_owned));
        let mut question = Question::new(Kind::History, String::new(), facts("own recent old"), |_| Ok(Vec::new()));
        question.backlog = [("recent".to_owned(), days_ago(21)), ("old".to_owned(), days_ago(400))].into();
        for (words, is_partial, complete_days, verdict) in [
            ("old own recent", false, None, Verdict::Exact),
            ("own recent", false, None, Verdict::Wrong),
            ("own own recent old", false, None, Verdict::Wrong),
            ("own", true, None, Verdict::Partial),
            ("own foreign", true, None, Verdict::Wrong),
            ("own recent", false, Some(399), Verdict::AwaitsBacklog),
            ("own recent", false, Some(400), Verdict::Wrong),
            ("own", false, Some(0), Verdict::Partial),
            ("recent old", false, Some(0), Verdict::Wrong),
        ] {
            let complete_from = complete_days.map(days_ago);
            let answer = Answer { facts: facts(words), is_partial, complete_from, ..Answer::default() };
            assert_eq!(question.judge(&answer).0, verdict, "{words}, {is_partial}, {complete_days:?}");
        }
    }

    #[test]
    fn only_a_lacking_recent_study_of_the_backlog_awaits_a_retrieval() {
        let facts = |words: &str| Vec::from_iter(words.split(' ').map(str::to_owned));
        let mut question = Question::new(Kind::History, String::new(), facts("own recent old"), |_| Ok(Vec::new()));
        question.backlog = [("recent".to_owned(), days_ago(80)), ("old".to_owned(), days_ago(400))].into();
        let mut inquiry = Inquiry::new(&question);
        for (words, is_awaited) in [
            ("own recent old", false),
            ("recent old", false),
            ("own recent", false),
            ("own recent recent old", false),
            ("own old", true),
        ] {
            inquiry.observe(&Ok(Answer { facts: facts(words), ..Answer::default() }));
            assert_eq!(inquiry.awaits_retrieval(), is_awaited, "{words}");
        }
        inquiry.observe(&Err("503".to_owned()));
        assert!(!inquiry.awaits_retrieval());
    }

    #[test]
    fn a_question_is_graded_by_its_worst_answer_and_a_foreign_one_is_final() {
        let question = Question::new(Kind::History, String::new(), ["own".to_owned()], |_| Ok(Vec::new()));
        let answer = |name: &str| match name {
            "right" => Ok(Answer { facts: vec!["own".to_owned()], ..Answer::default() }),
            "partial" => Ok(Answer { is_partial: true, ..Answer::default() }),
            "stale" => Ok(Answer::default()),
            "foreign" => Ok(Answer { foreign: vec!["other".to_owned()], is_partial: true, ..Answer::default() }),
            _ => Err("503".to_owned()),
        };
        for (answers, verdict, grade) in [
            ("right", Verdict::Exact, Grade::Exact),
            ("partial right", Verdict::Exact, Grade::Excused),
            ("stale partial right", Verdict::Exact, Grade::Late),
            ("failed right", Verdict::Exact, Grade::Late),
            ("stale foreign right", Verdict::Foreign, Grade::Late),
        ] {
            let mut inquiry = Inquiry::new(&question);
            for name in answers.split(' ') {
                if inquiry.is_open(Backlog::Registered) {
                    inquiry.observe(&answer(name));
                }
            }
            assert_eq!((inquiry.verdict, inquiry.grade), (Some(verdict), grade), "{answers}");
        }
    }
}

//! Courses, enrolment and progress.

use std::cmp::Reverse;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_storage::engine::Batch;

use super::wire::{Answer, Card, Course, Filter, Key, LEARNERS_MAX, LISTED_MAX, Person, Plan, Progress, Wanted};
use super::{Gathered, Teaching, TeachingError, fits, is_filled, require};
use crate::store::tables;
use crate::{Caller, Result, lock};

tables! {
    /// Course: its plan and the list of its recordings.
    pub(super) COURSES: Table<Key, Course> {
        number: Prefix::Courses, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Course, restore: Backup, correction: Impersonal, deletion: With(|course: &Course| [&course.key]),
    }
    /// Course: its learners at this node.
    ENROLMENTS: Table<Key, Vec<Person>> {
        number: Prefix::Enrolments, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Course, restore: Backup, correction: Impersonal, deletion: With(|course: &Course| [&course.key]),
    }
}

const CASES_MAX: usize = 50;

pub struct CourseView {
    pub course: Course,
    /// Of the cases that the caller can open now.
    pub cards: Gathered<Card>,
    /// When the caller completed each case.
    pub completed: Vec<Option<UnixMillis>>,
    pub is_enrolled: bool,
}

impl Course {
    pub fn is_taught_by(&self, caller: &Caller) -> bool {
        self.teacher.is(&caller.site, &caller.user)
    }

    fn is_open_to(&self, caller: &Caller) -> bool {
        self.is_taught_by(caller) || self.plan.audience.includes(&self.key.site, &caller.site)
    }
}

impl Plan {
    fn keys(&self) -> Vec<Key> {
        self.cases.iter().map(|it| it.0.clone()).collect()
    }

    fn filter(&self) -> Filter {
        Filter { among: Some(self.keys().into_iter().collect()), ..Filter::default() }
    }
}

fn courses_in(answer: Answer) -> Vec<Course> {
    if let Answer::Courses(courses) = answer { courses } else { Vec::new() }
}

impl Teaching {
    pub(super) fn find_course(&self, caller: &Caller, key: &Key) -> Result<Course> {
        Ok(COURSES.get(&self.store, key)?.filter(|it| it.is_open_to(caller)).ok_or(TeachingError::NotFound)?)
    }

    pub(super) fn taught(&self, caller: &Caller, key: &Key) -> Result<Course> {
        let course = self.find_course(caller, key)?;
        require(course.is_taught_by(caller), TeachingError::NotAllowed).map(|()| course)
    }

    /// Without their cases and recordings.
    pub(super) fn own_courses(&self, caller: &Caller) -> Result<Vec<Course>> {
        let mut courses = COURSES.select(&self.store, |it| it.is_open_to(caller))?;
        courses.sort_by_key(|it| Reverse(it.added));
        courses.truncate(LISTED_MAX + 1);
        for course in &mut courses {
            course.plan.cases.clear();
            course.recordings.clear();
        }
        Ok(courses)
    }

    pub async fn courses(&self, caller: &Caller) -> Result<Gathered<Course>> {
        let answers = self.ask_all(caller, |_: &[SiteId]| Some(Wanted::Courses)).await?;
        let mut all = answers.join::<Course>(LISTED_MAX, courses_in, |it| &it.key.site);
        all.items.sort_by_key(|it| Reverse(it.added));
        Ok(all)
    }

    pub async fn course(&self, caller: &Caller, key: &Key) -> Result<CourseView> {
        let answer = self.ask(caller, &key.site, Wanted::Course(key.clone())).await?;
        let course = courses_in(answer).pop().filter(|it| it.key == *key && it.plan.cases.len() <= CASES_MAX);
        let course = course.ok_or(TeachingError::NotFound)?;
        let cards = self.search(caller, &course.plan.filter()).await?;
        let completed = self.completed(&course.plan.keys(), &caller.site, &caller.user)?;
        let is_enrolled = self.learners(key)?.iter().any(|it| it.is(&caller.site, &caller.user));
        Ok(CourseView { course, cards, completed, is_enrolled })
    }

    /// Creates a course, or replaces the plan of the one with this key.
    pub async fn save_course(&self, caller: &Caller, key: Option<Key>, plan: Plan) -> Result<Key> {
        let is_valid = is_filled(&plan.title, 60) && fits(&plan.description, 500) && plan.cases.len() <= CASES_MAX;
        require(is_valid, TeachingError::Invalid)?;
        let cards = self.search(caller, &plan.filter()).await?;
        require(cards.missing.is_empty(), TeachingError::Unreachable)?;
        let usable = cards.items.iter().filter(|it| it.heading.audience >= plan.audience).count();
        require(usable == plan.cases.len(), TeachingError::NarrowCase)?;
        let key = self.write_plan(caller, key, plan)?;
        self.store.sync().await.map(|()| key)
    }

    fn write_plan(&self, caller: &Caller, key: Option<Key>, plan: Plan) -> Result<Key> {
        let (_updating, added) = (lock(&self.updating), self.copies.holder.clock.now());
        let course = match key {
            Some(key) => Course { plan, ..self.taught(caller, &key)? },
            None => Course {
                key: self.new_key(&caller.site),
                teacher: self.person(caller)?,
                plan,
                recordings: Vec::new(),
                added,
            },
        };
        COURSES.write(&self.store, &course.key, &course)?;
        Ok(course.key)
    }

    pub async fn delete_course(&self, caller: &Caller, key: &Key) -> Result<()> {
        {
            let (_updating, mut batch) = (lock(&self.updating), Batch::new());
            self.store.delete_owned(&mut batch, &self.taught(caller, key)?)?;
            self.store.submit(batch)?;
        }
        self.store.sync().await
    }

    fn learners(&self, course: &Key) -> Result<Vec<Person>> {
        Ok(ENROLMENTS.get(&self.store, course)?.unwrap_or_default())
    }

    /// Enrolling lets the teacher see the caller's progress.
    pub async fn enrol(&self, caller: &Caller, key: &Key, is_enrolled: bool) -> Result<()> {
        if is_enrolled {
            self.ask(caller, &key.site, Wanted::Course(key.clone())).await?;
        }
        {
            let _updating = lock(&self.updating);
            let mut learners = self.learners(key)?;
            learners.retain(|it| !it.is(&caller.site, &caller.user));
            if is_enrolled {
                learners.push(self.person(caller)?);
            }
            require(learners.len() <= LEARNERS_MAX, TeachingError::Invalid)?;
            ENROLMENTS.write(&self.store, key, &learners)?;
        }
        self.store.sync().await
    }

    fn completed(&self, cases: &[Key], site: &SiteId, user: &str) -> Result<Vec<Option<UnixMillis>>> {
        cases.iter().map(|case| Ok(self.attempt(case, site, user)?.map(|it| it.at))).collect()
    }

    pub(super) fn own_progress(&self, teacher: &Caller, course: &Key, cases: &[Key]) -> Result<Vec<Progress>> {
        require(teacher.site == course.site && cases.len() <= CASES_MAX, TeachingError::NotAllowed)?;
        let mut rows = Vec::new();
        for learner in self.learners(course)? {
            rows.push(Progress { completed: self.completed(cases, &learner.site, &learner.user)?, learner });
        }
        Ok(rows)
    }

    /// For the teacher. The learners' reports stay at their hospitals.
    pub async fn progress(&self, caller: &Caller, key: &Key) -> Result<Gathered<Progress>> {
        let plan = self.taught(caller, key)?.plan;
        let wanted = |sites: &[SiteId]| {
            let is_concerned = sites.iter().any(|it| plan.audience.includes(&key.site, it));
            is_concerned.then(|| Wanted::Progress { course: key.clone(), cases: plan.keys() })
        };
        let answers = self.ask_all(caller, wanted).await?;
        let rows = |it: Answer| if let Answer::Progress(rows) = it { rows } else { Vec::new() };
        Ok(answers.join::<Progress>(LEARNERS_MAX, rows, |it| &it.learner.site))
    }
}

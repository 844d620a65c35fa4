//! Searches and opens cases for a learner, and keeps the learner's reports.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_storage::engine::Batch;

use super::authoring::TEXT_CHARS_MAX;
use super::serving::WORDS_CHARS_MAX;
use super::wire::{Answer, Card, Filter, Key, LISTED_MAX, Shown, Stage, Wanted};
use super::{Gathered, Teaching, TeachingError, fits, is_filled, require};
use crate::features::deidentified::{CopyKey, DeidentifiedCopy};
use crate::store::tables;
use crate::{Caller, Result, lock};

tables! {
    /// Teaching case and learner: when it was completed, and the report until the case closes.
    TEACHING_ATTEMPTS: Table<(Key, Learner), Attempt> {
        number: Prefix::TeachingAttempts, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Account, restore: Backup, correction: Follows, deletion: Never("it is the learner's progress"),
    }
    /// Learner: the completed teaching cases.
    SOLVED_CASES: Table<Learner, Vec<Key>> {
        number: Prefix::SolvedCases, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Account, restore: Backup, correction: Impersonal, deletion: Never("it is the learner's progress"),
    }
}

/// A search looks into the answers of so many of the latest completed cases.
const SOLVED_MAX: usize = 5_000;

/// A learner's only submission for a case.
#[derive(Serialize, Deserialize)]
pub struct Attempt {
    case: Key,
    /// At the learner's site.
    copy: CopyKey,
    user: String,
    pub at: UnixMillis,
    /// Findings and diagnosis. They are deleted when the copy closes.
    pub report: Option<(String, String)>,
}

pub struct Lesson {
    pub case: Shown,
    pub images: DeidentifiedCopy,
    pub attempt: Option<Attempt>,
}

impl Teaching {
    pub(super) fn attempt(&self, case: &Key, site: &SiteId, user: &str) -> Result<Option<Attempt>> {
        TEACHING_ATTEMPTS.get(&self.store, &(case.clone(), learner(site, user)))
    }

    /// The newest first.
    pub async fn search(&self, caller: &Caller, filter: &Filter) -> Result<Gathered<Card>> {
        require(fits(&filter.words, WORDS_CHARS_MAX), TeachingError::Invalid)?;
        let cases = SOLVED_CASES.get(&self.store, &learner(&caller.site, &caller.user))?.unwrap_or_default();
        let wanted = |sites: &[SiteId]| {
            let is_concerned = (!filter.is_unpublished || sites.contains(&caller.site))
                && filter.among.as_ref().is_none_or(|keys| keys.iter().any(|it| sites.contains(&it.site)));
            let solved = cases.iter().filter(|it| sites.contains(&it.site)).map(|it| it.id).collect();
            is_concerned.then(|| Wanted::Cards { filter: filter.clone(), solved })
        };
        let answers = self.ask_all(caller, wanted).await?;
        let cards = |it: Answer| if let Answer::Cards(cards) = it { cards } else { Vec::new() };
        let mut all = answers.join::<Card>(LISTED_MAX, cards, |it| &it.key.site);
        all.items.sort_by_key(|it| Reverse(it.added));
        Ok(all)
    }

    /// Also starts the download of its images.
    pub async fn open(&self, caller: &Caller, key: &Key) -> Result<Lesson> {
        let attempt = self.attempt(key, &caller.site, &caller.user)?;
        let wanted = Wanted::Case { key: key.clone(), is_solved: attempt.is_some() };
        let Answer::Case(case) = self.ask(caller, &key.site, wanted).await? else {
            return Err(TeachingError::Unreachable.into());
        };
        // The console loads key images by their UIDs, so another site must not name a study of this one.
        let is_consistent =
            case.solution.iter().flat_map(|it| &it.key_images).all(|it| it.image.study.as_str() == case.study);
        require(is_consistent && case.card.key == *key, TeachingError::NotFound)?;
        let images = self.copies.request(&caller.assertion()?, &key.site, key.set(), &case.study)?;
        Ok(Lesson { case: *case, images, attempt })
    }

    /// Completes a case, and reveals its answer. Only an exercise needs a report, and the first one stands.
    pub async fn submit(&self, caller: &Caller, key: &Key, findings: String, diagnosis: String) -> Result<Lesson> {
        let Lesson { case, images, .. } = self.open(caller, key).await?;
        require(case.card.stage == Stage::Published, TeachingError::Changed)?;
        let has_report = case.solution.is_none() || !findings.is_empty() || !diagnosis.is_empty();
        require(
            !has_report || (fits(&findings, TEXT_CHARS_MAX) && is_filled(&diagnosis, 500)),
            TeachingError::Invalid,
        )?;
        let (at, report) = (self.copies.holder.clock.now(), has_report.then_some((findings, diagnosis)));
        self.keep(caller, &Attempt { case: key.clone(), copy: images.key, user: caller.user.clone(), at, report })?;
        self.store.sync().await?;
        self.open(caller, key).await
    }

    fn keep(&self, caller: &Caller, attempt: &Attempt) -> Result<()> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        if let Some(first) = self.attempt(&attempt.case, &caller.site, &caller.user)? {
            return require(first.report == attempt.report, TeachingError::Changed);
        }
        let learner = learner(&caller.site, &caller.user);
        let mut solved = SOLVED_CASES.get(&self.store, &learner)?.unwrap_or_default();
        solved.insert(0, attempt.case.clone());
        solved.truncate(SOLVED_MAX);
        SOLVED_CASES.put(&self.store, &mut batch, &learner, &solved);
        TEACHING_ATTEMPTS.put(&self.store, &mut batch, &(attempt.case.clone(), learner), attempt);
        self.store.submit(batch).map(drop)
    }

    pub(super) fn purge_reports(&self) -> Result<bool> {
        let mut has_open = false;
        for attempt in TEACHING_ATTEMPTS.select(&self.store, |it| it.report.is_some())? {
            if self.copies.get(&attempt.copy)?.is_some_and(|it| !it.is_closed()) {
                has_open = true;
            } else {
                let name = (attempt.case.clone(), learner(&attempt.copy.site, &attempt.user));
                TEACHING_ATTEMPTS.write(&self.store, &name, &Attempt { report: None, ..attempt })?;
            }
        }
        Ok(has_open)
    }
}

/// A site, and a user name in lower case.
type Learner = (SiteId, String);

fn learner(site: &SiteId, user: &str) -> Learner {
    (site.clone(), user.to_lowercase())
}

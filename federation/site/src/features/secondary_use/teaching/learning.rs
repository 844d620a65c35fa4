//! Searches and opens cases for a learner, and keeps the learner's reports.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_storage::engine::Batch;

use super::authoring::TEXT_CHARS_MAX;
use super::serving::WORDS_CHARS_MAX;
use super::wire::{Answer, Card, Filter, Key, LISTED_MAX, Shown, Stage, Wanted};
use super::{Gathered, Teaching, TeachingError, fits, is_filled, require};
use crate::features::deidentified::{CopyKey, DeidentifiedCopy};
use crate::store::Prefix;
use crate::{Caller, Result, lock};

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
        self.store.get(Prefix::TeachingAttempts, &case.of_learner(site, user))
    }

    /// The newest first.
    pub async fn search(&self, caller: &Caller, filter: &Filter) -> Result<Gathered<Card>> {
        require(fits(&filter.words, WORDS_CHARS_MAX), TeachingError::Invalid)?;
        let cases: Vec<Key> = self.store.get(Prefix::SolvedCases, &solver(caller))?.unwrap_or_default();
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
        let mut solved: Vec<Key> = self.store.get(Prefix::SolvedCases, &solver(caller))?.unwrap_or_default();
        solved.insert(0, attempt.case.clone());
        solved.truncate(SOLVED_MAX);
        self.store.put(&mut batch, Prefix::SolvedCases, &solver(caller), &solved);
        self.store.put(
            &mut batch,
            Prefix::TeachingAttempts,
            &attempt.case.of_learner(&caller.site, &caller.user),
            attempt,
        );
        self.store.submit(batch).map(drop)
    }

    pub(super) fn purge_reports(&self) -> Result<bool> {
        let mut has_open = false;
        for attempt in self.select(Prefix::TeachingAttempts, |it: &Attempt| it.report.is_some())? {
            if self.copies.get(&attempt.copy)?.is_some_and(|it| !it.is_closed()) {
                has_open = true;
            } else {
                let name = attempt.case.of_learner(&attempt.copy.site, &attempt.user);
                self.store.write(Prefix::TeachingAttempts, &name, &Attempt { report: None, ..attempt })?;
            }
        }
        Ok(has_open)
    }
}

fn solver(caller: &Caller) -> Vec<u8> {
    encode(&(&caller.site, caller.user.to_lowercase()))
}

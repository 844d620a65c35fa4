//! Decides what a user of any site sees of this node's cases.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use tessera_federation::ledger_site;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_policy::{Role, UserAssertion};

use super::authoring::{Record, TEACHING_CASES};
use super::wire::{Answer, Audience, Card, Filter, Id, Key, LISTED_MAX, Question, Shown, Stage, Wanted};
use super::{Teaching, TeachingError, fits, require};
use crate::catalogue;
use crate::features::deidentified::{CopyError, DeidentifiedCopy, Owner, State, Usage};
use crate::{Caller, Result};

pub(super) const WORDS_CHARS_MAX: usize = 100;

const fn is_doctor(role: Role) -> bool {
    matches!(role, Role::Physician | Role::Radiologist)
}

fn modalities(copy: &DeidentifiedCopy) -> Vec<String> {
    copy.study.iter().flat_map(|it| it.modalities.iter().cloned()).collect()
}

impl Record {
    fn shows_solution(&self, caller: &Caller, is_solved: bool) -> bool {
        is_solved || self.is_by_or_checked_by(caller) || self.content.as_ref().is_some_and(|it| !it.heading.is_exercise)
    }

    /// Withheld text matches nothing, or a learner could find the answer by guessing.
    fn matches(&self, filter: &Filter, copy: &DeidentifiedCopy, with_solution: bool) -> bool {
        let Some(content) = &self.content else { return true };
        let text = format!("{}\n{}", content.text(with_solution), modalities(copy).join(" ")).to_lowercase();
        (filter.specialty.is_empty() || filter.specialty == content.heading.specialty)
            && filter.difficulty.is_none_or(|it| it == content.heading.difficulty)
            && filter.words.to_lowercase().split_whitespace().all(|word| text.contains(word))
    }
}

impl Teaching {
    pub(crate) async fn answer(&self, message: &Message) -> Result<Answer> {
        let Question { user, wanted } = Question::from_bytes(&message.body)?;
        require(ledger_site(user.site()) == message.from, TeachingError::NotAllowed)?;
        let caller = Caller::operator(message.from.clone(), user.user().as_str(), user.role());
        Ok(self.respond(&caller, wanted).await.unwrap_or_else(|error| Answer::Refused(error.code().to_owned())))
    }

    pub(super) async fn respond(&self, caller: &Caller, wanted: Wanted) -> Result<Answer> {
        require(is_doctor(caller.role), TeachingError::NotAllowed)?;
        Ok(match wanted {
            Wanted::Cards { filter, solved } => Answer::Cards(self.cards(caller, &filter, &solved).await?),
            Wanted::Case { key, is_solved } => {
                let record = self.find(caller, &key)?;
                let with_solution = record.shows_solution(caller, is_solved) || self.may_publish(caller, &record);
                let shown = self.show(caller, record, with_solution).await?;
                Answer::Case(Box::new(shown.ok_or(TeachingError::NotFound)?))
            }
            Wanted::Proposal(id, content) => Answer::Added(self.take_proposal(caller, id, *content).await?),
            Wanted::Courses => Answer::Courses(self.own_courses(caller)?),
            Wanted::Course(key) => Answer::Courses(vec![self.find_course(caller, &key)?]),
            Wanted::Part { course, recording, part } => Answer::Part(self.own_part(caller, &course, recording, part)?),
            Wanted::Progress { course, cases } => Answer::Progress(self.own_progress(caller, &course, &cases)?),
        })
    }

    pub(super) fn stage(&self, record: &Record) -> Stage {
        let rollback = self.store.last_rollback();
        match &record.content {
            None => Stage::Closed,
            Some(it) if it.heading.audience == Audience::Private => Stage::Private,
            Some(_) if record.check.as_ref().is_some_and(|it| it.restore >= rollback) => Stage::Published,
            Some(_) => Stage::Unchecked,
        }
    }

    fn may_see(&self, caller: &Caller, record: &Record) -> bool {
        let site = &record.key.site;
        match self.stage(record) {
            Stage::Published => {
                record.content.as_ref().is_some_and(|it| it.heading.audience.includes(site, &caller.site))
            }
            _ => caller.site == *site && (record.is_by(caller) || self.may_publish(caller, record)),
        }
    }

    fn load_case(&self, key: &Key) -> Result<Option<Record>> {
        TEACHING_CASES.get(&self.store, key)?.map(|it| self.apply_corrections(it)).transpose()
    }

    pub(super) fn find(&self, caller: &Caller, key: &Key) -> Result<Record> {
        Ok(self.load_case(key)?.filter(|it| self.may_see(caller, it)).ok_or(TeachingError::NotFound)?)
    }

    /// Decided at each use, because the worker that closes copies may be behind.
    async fn is_permitted(&self, caller: &Caller, copy: &DeidentifiedCopy) -> Result<bool> {
        let (holder, user) = (&self.copies.holder, caller.assertion()?);
        let Some(origin) = self.copies.origin(&copy.key)? else { return Ok(false) };
        let Some(study) = catalogue::study(holder.catalogue.view(), &origin.source)? else { return Ok(false) };
        if self.store.may_lack_restrictions() {
            return Err(CopyError::Undecided.into());
        }
        // Another site's user has no account here.
        let reader = Caller { is_confined: false, ..caller.clone() };
        if copy.state == State::Ready && self.copies.why_closed(&reader, copy)?.is_some() {
            return Ok(false);
        }
        Ok(holder.authoriser.secondary_use(&study, &user, Usage::Teaching).await?.is_some())
    }

    async fn show(&self, caller: &Caller, mut record: Record, with_solution: bool) -> Result<Option<Shown>> {
        let Some(copy) = self.copies.get(&record.copy)? else { return Ok(None) };
        if !self.is_permitted(caller, &copy).await? {
            record.content = None;
        }
        if !self.may_see(caller, &record) {
            return Ok(None);
        }
        let stage = self.stage(&record);
        let (may_publish, may_withdraw) = (self.may_publish(caller, &record), record.may_withdraw(caller, stage));
        let may_edit = stage != Stage::Closed && record.may_edit(caller);
        let Record { key, author, added, revision, content, is_outdated, .. } = record;
        let content = content.unwrap_or_default();
        let solution = (with_solution && stage != Stage::Closed).then_some(content.solution);
        let (diagnosis, modalities) = (solution.as_ref().map(|it| it.diagnosis.clone()), modalities(&copy));
        let card = Card {
            key,
            heading: content.heading,
            modalities,
            diagnosis,
            author: author.name,
            stage,
            added,
            is_outdated,
        };
        let (study, history) = (copy.key.uid, content.history);
        Ok(Some(Shown { card, study, history, solution, revision, may_edit, may_publish, may_withdraw }))
    }

    async fn cards(&self, caller: &Caller, filter: &Filter, solved: &BTreeSet<Id>) -> Result<Vec<Card>> {
        require(fits(&filter.words, WORDS_CHARS_MAX), TeachingError::Invalid)?;
        let is_listed = |stage: Stage| (stage != Stage::Published) == filter.is_unpublished;
        let mut records =
            TEACHING_CASES.select(&self.store, |it| filter.among.as_ref().is_none_or(|keys| keys.contains(&it.key)))?;
        records.sort_by_key(|it| Reverse(it.added));
        let mut cards = Vec::new();
        for record in records {
            let record = self.apply_corrections(record)?;
            if !is_listed(self.stage(&record)) || !self.may_see(caller, &record) {
                continue;
            }
            let with_solution = record.shows_solution(caller, solved.contains(&record.key.id));
            let is_match = self.copies.get(&record.copy)?.is_some_and(|it| record.matches(filter, &it, with_solution));
            if is_match {
                let shown = self.show(caller, record, with_solution).await?;
                cards.extend(shown.map(|it| it.card).filter(|it| is_listed(it.stage)));
            }
            if cards.len() > LISTED_MAX {
                break;
            }
        }
        Ok(cards)
    }

    fn case_of(&self, copy: &DeidentifiedCopy) -> Result<Option<Record>> {
        self.load_case(&Key { site: copy.holder.clone(), id: copy.set.id })
    }
}

impl Owner for Teaching {
    /// Only a case for the whole alliance reaches another site.
    fn may_read(&self, caller: &Caller, copy: &DeidentifiedCopy) -> Result<bool> {
        Ok(is_doctor(caller.role)
            && (!copy.is_at_holder() || self.case_of(copy)?.is_some_and(|it| self.may_see(caller, &it))))
    }

    fn may_send(&self, user: &UserAssertion, copy: &DeidentifiedCopy) -> Result<bool> {
        let is_shared = |it: &Record| it.content.as_ref().is_some_and(|it| it.heading.audience == Audience::Alliance);
        let Some(record) = self.case_of(copy)?.filter(is_shared) else { return Ok(false) };
        // A refusal would close the recipient's copy, and with it the learners' reports, for a mere edit.
        require(self.stage(&record) == Stage::Published, TeachingError::Changed)?;
        Ok(is_doctor(user.role()))
    }
}

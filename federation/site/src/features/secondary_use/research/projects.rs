//! A project at its researchers' site.

use std::collections::BTreeSet;

use futures::future;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::Format;
use tessera_policy::{Role, Uid};
use tessera_storage::engine::Batch;

use super::wire::{Answer, Question, RESEARCH};
use super::{Criteria, Project, Research, ResearchError, Stage, Standing, Terms};
use crate::features::messages::Unanswered;
use crate::retry::{Round, retry_on_error};
use crate::{Caller, DAY_MS, Result, message};

#[derive(Clone)]
pub struct NewProject {
    pub title: String,
    pub aim: String,
    pub ethics_approval: String,
    /// Besides the caller.
    pub researchers: Vec<String>,
    pub criteria: Criteria,
    pub holders: BTreeSet<SiteId>,
    pub days: u32,
}

impl Research {
    pub(super) fn is_researcher(&self, site: &SiteId, user: &str) -> Result<bool> {
        Ok(self.accounts.enabled(user)?.is_some_and(|it| it.site == *site && it.roles.contains(&Role::Researcher)))
    }

    pub async fn apply(&self, caller: &Caller, new: NewProject) -> Result<Project> {
        self.submit(caller, new, false).await
    }

    /// Applies for copies that keep the makers' measurements. A holder approves that with the project.
    pub async fn apply_with_safe_private(&self, caller: &Caller, new: NewProject) -> Result<Project> {
        if !self.holder.ledger.has_protocol_4()? {
            return Err(ResearchError::UnsupportedOption.into());
        }
        self.submit(caller, new, true).await
    }

    async fn submit(&self, caller: &Caller, new: NewProject, retains_private: bool) -> Result<Project> {
        let NewProject { title, aim, ethics_approval, mut researchers, criteria, holders, days } = new;
        researchers.push(caller.user.clone());
        researchers.sort();
        researchers.dedup();
        let (id, lead, created) = (self.holder.runtime.random::<16>(), caller.assertion()?, self.holder.clock.now());
        let expires = created.plus_ms(u64::from(days) * DAY_MS);
        let terms = Terms { id, lead, researchers, title, aim, ethics_approval, criteria, created, expires };
        let hospitals = BTreeSet::from_iter(self.holder.ledger.hospitals()?.into_iter().map(|it| it.id));
        let are_holders_wrong = holders.is_empty() || !holders.is_subset(&hospitals);
        if let Some(field) = terms.invalid_field().or(are_holders_wrong.then_some("holders")) {
            return Err(ResearchError::Invalid(field).into());
        }
        for name in &terms.researchers {
            if !self.is_researcher(&caller.site, name)? {
                return Err(ResearchError::UnknownResearcher.into());
            }
        }
        let batch = self.audited(caller, message!("applied for the research project {}", hex::encode(id)))?;
        let project = self.add(&caller.site, terms, retains_private, &holders, batch)?;
        self.copies.sync().await?;
        self.to_ask.fire();
        Ok(project)
    }

    /// The projects that name the caller, newest first.
    pub fn projects(&self, caller: &Caller) -> Result<Vec<Project>> {
        Ok(self.all()?.into_iter().filter(|it| it.has_researcher(caller)).collect())
    }

    pub fn project(&self, caller: &Caller, id: &[u8; 16]) -> Result<Project> {
        Ok(self.get(id, &caller.site)?.filter(|it| it.has_researcher(caller)).ok_or(ResearchError::NotFound)?)
    }

    /// Ends a project. Its copies can no longer be read, and are deleted everywhere.
    pub async fn end(&self, caller: &Caller, id: &[u8; 16]) -> Result<()> {
        let batch = self.audited(caller, message!("ended the research project {}", hex::encode(id)))?;
        self.update(&self.project(caller, id)?, batch, |it| it.is_ended = true)?;
        self.to_ask.fire();
        self.copies.sync().await
    }

    /// Ends the projects that a false time has dated, and returns their number.
    pub(crate) fn end_falsely_dated(&self) -> Result<usize> {
        let (clock, mut count) = (&self.holder.clock, 0);
        for project in self.all()? {
            if !project.is_ended && clock.is_future(project.terms.created) {
                self.update(&project, Batch::new(), |it| it.is_ended = true)?;
                count += 1;
            }
            // It would hide every recall until the false date.
            if clock.is_future(project.acknowledged) {
                self.update(&project, Batch::new(), |it| it.acknowledged = UnixMillis(0))?;
            }
        }
        self.to_ask.fire();
        self.decided.notify(usize::MAX);
        Ok(count)
    }

    /// Confirms that the downloads of the studies that were recalled up to this time are deleted.
    pub async fn acknowledge(&self, caller: &Caller, id: &[u8; 16], until: UnixMillis) -> Result<()> {
        let until = until.min(self.holder.clock.now());
        let batch =
            self.audited(caller, message!("confirmed the recalls of the research project {}", hex::encode(id)))?;
        self.update(&self.project(caller, id)?, batch, |it| it.acknowledged = it.acknowledged.max(until))?;
        self.copies.sync().await
    }

    pub(crate) async fn ask_holders(&self) -> Result<Round> {
        let mut round = Round::Done;
        for project in self.all()? {
            if project.is_at_holder() {
                continue;
            }
            let mut asked = Vec::new();
            for holder in project.holders.keys().filter(|it| **it != project.site) {
                asked.push(self.ask_holder(&project, holder));
            }
            for result in future::join_all(asked).await {
                round = round.and(result.or_else(|error| retry_on_error(Err(error), "a project"))?);
            }
        }
        self.close_ended().map(|()| round)
    }

    async fn ask_holder(&self, project: &Project, holder: &SiteId) -> Result<Round> {
        if self.has_expired(project) || project.holders.get(holder).is_some_and(|it| it.stage.is_final()) {
            return self.ask_losses(project, holder).await;
        }
        let (terms, is_ended) = (Box::new(project.terms.clone()), project.is_ended);
        let question = match self.retains_safe_private(project)? {
            true => Question::SafePrivateProject { terms, is_ended },
            false => Question::Project { terms, is_ended },
        };
        let lane = (project.site.clone(), holder.clone(), RESEARCH);
        let (standing, ready) = match self.copies.messages.ask::<Answer>(lane, question.to_bytes()).await {
            Ok(Answer::Project { standing, ready }) => (standing, ready),
            Err(Unanswered::OldRelease) => (Standing::at(Stage::OldRelease), Vec::new()),
            _ => return Ok(Round::Retry),
        };
        let project = &self.set_standing(project, holder, standing, Batch::new())?;
        let stage = self.stage(project, holder);
        let ready = BTreeSet::from_iter(ready.iter().map(Uid::as_str).filter(|_| stage == Stage::Approved));
        for uid in &ready {
            self.copies.request(&project.terms.lead, holder, project.terms.set(), uid)?;
        }
        // A restored holder may not know that it gave them.
        for copy in
            self.copies_of(project)?.iter().filter(|it| it.holder == *holder && !ready.contains(it.key.uid.as_str()))
        {
            self.copies.suspend(&copy.key)?;
        }
        let round = self.ask_losses(project, holder).await?;
        Ok(if stage == Stage::NoContract { Round::Retry } else { round })
    }
}

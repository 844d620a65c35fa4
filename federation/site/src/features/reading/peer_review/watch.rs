//! Ends the open assignments whose grounds are gone, so that the reviewer's copy closes too.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_federation::wire::v2::ReviewMessage;
use tessera_federation::{AssignmentId, policy_site};
use tessera_policy::{Role, Title, UserAssertion};
use tessera_storage::engine::Batch;

use super::{Assignment, AssignmentState, PeerReview};
use crate::catalogue::feed::{Change, Follower};
use crate::catalogue::{self, StudyRecord};
use crate::features::audit::{Action, Concerning};
use crate::retry::{retry_on_error, run_checks};
use crate::{Caller, Result, lock, message};

/// The open assignments, each with its study as it was last checked. `None` once one was added.
pub(super) type Watched = Option<BTreeMap<AssignmentId, Option<StudyRecord>>>;

impl PeerReview {
    pub(crate) async fn run_access(self: Arc<Self>) -> Result<()> {
        let studies = self.catalogue.feed.follow(Follower::PeerReviews, &*self.runtime, |it| self.check_study(it));
        let access = run_checks(&*self.runtime, |_| vec![self.changes.on_change()], || self.check_all());
        futures::future::try_join(studies, access).await.map(drop)
    }

    pub(crate) async fn check_study(&self, change: Change) -> Result<()> {
        let Change::Study(uid) = change else { return Ok(()) };
        for it in self.assignments.open_with_study(&uid)? {
            self.check(&it).await?;
        }
        Ok(())
    }

    /// Returns whether any assignment was open.
    pub(crate) async fn check_all(&self) -> Result<bool> {
        let open = self.open_assignments()?;
        for it in &open {
            retry_on_error(self.check(it).await, "a peer review's check")?;
        }
        Ok(!open.is_empty())
    }

    fn open_assignments(&self) -> Result<Vec<Assignment>> {
        let (_updating, mut watched) = (self.assignments.lock(), lock(&self.watched));
        let mut open = match &*watched {
            Some(known) => known.keys().map(|id| self.assignments.sides(id)).collect::<Result<Vec<_>>>()?.concat(),
            None => self.assignments.unfinished()?,
        };
        open.retain(|it| self.assignments.state(it) == AssignmentState::Open);
        let before = watched.take().unwrap_or_default();
        *watched = Some(open.iter().map(|it| (it.terms.id, before.get(&it.terms.id).cloned().flatten())).collect());
        Ok(open)
    }

    async fn check(&self, it: &Assignment) -> Result<()> {
        let id = it.terms.id;
        let has_left = !self.config.is_own(it.parties().1) && self.ledger.is_departure_certified(it.parties().1)?;
        let (state, message) = match it.is_incoming {
            true if has_left => (AssignmentState::Cancelled, ReviewMessage::Declined(id)),
            true if !self.has_reviewer(it)? => (AssignmentState::Declined, ReviewMessage::Declined(id)),
            false if has_left || !self.stands(it).await? => (AssignmentState::Cancelled, ReviewMessage::Cancelled(id)),
            _ => return Ok(()),
        };
        let replacement = if has_left && !it.is_incoming { Box::pin(self.replacement(&it.terms)).await? } else { None };
        let subject =
            if it.is_incoming { Concerning::Nobody } else { Concerning::Study(it.terms.study.study_uid.to_string()) };
        let detail = message!("{} assignment {id}, whose grounds are gone", <&str>::from(state));
        let ticket = {
            let (_updating, mut batch) = (self.assignments.lock(), Batch::new());
            let present = self.assignments.side(&id, it.is_incoming)?;
            let Some(open) = present.filter(|it| self.assignments.state(it) == AssignmentState::Open) else {
                return Ok(());
            };
            self.tell(&mut batch, &Assignment { state, ..open }, &message)?;
            let recorder = Caller::anonymous(it.parties().0.clone());
            self.audit.stage(&mut batch, &recorder, Action::PeerReview, &subject, &detail)?;
            replacement.iter().try_for_each(|new| self.pass_on(&mut batch, &it.terms, new))?;
            self.messages.submit(batch)?
        };
        self.changes.local_change();
        self.audit.durable(ticket).await
    }

    /// Whether the holder would still send the study to its reviewer.
    pub(super) async fn stands(&self, it: &Assignment) -> Result<bool> {
        let (terms, holder) = (&it.terms, &self.holder);
        let Some(study) = catalogue::study(self.catalogue.view(), terms.study.study_uid.as_str())? else {
            return Ok(false);
        };
        // Comparing a manifest with its study is costly.
        let is_unchanged = lock(&self.watched).as_ref().and_then(|all| all.get(&terms.id)?.as_ref()) == Some(&study);
        if !(it.has_grounds(&holder.validity)? && (is_unchanged || holder.can_serve(&terms.study)?)) {
            return Ok(false);
        }
        lock(&self.watched).iter_mut().for_each(|all| _ = all.insert(terms.id, Some(study.clone())));
        // The holder learns the reviewer's title only with a fetch.
        let reviewer = |title| {
            UserAssertion::new(policy_site(&terms.reviewer_site), terms.reviewer.clone(), Role::QualityReviewer, title)
        };
        let titles = [None].into_iter().chain(Title::ALL.iter().copied().map(Some));
        let users = Vec::from_iter(titles.map(reviewer));
        Ok(!holder.authoriser.refuses_review(&study, users).await?)
    }
}

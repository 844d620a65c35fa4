//! Passes the assignments of a hospital that has left to their draw's other reviewers, and warns of the rest.

use std::collections::{BTreeMap, BTreeSet};

use tessera_federation::wire::v2::{AssignmentTerms, ReviewMessage};
use tessera_policy::Purpose;
use tessera_storage::engine::Batch;

use super::draw::{DAYS_MAX, rank};
use super::{Assignment, AssignmentState, PeerReview};
use crate::features::audit::{Action, Concerning};
use crate::finding::Finding;
use crate::ledger::SiteStanding;
use crate::{Caller, DAY_MS, Result, lock, message};

impl PeerReview {
    /// The draws that can still have open assignments.
    fn recently_drawn(&self) -> Result<Vec<Assignment>> {
        self.assignments.drawn_since(self.clock.now().0.saturating_sub(u64::from(DAYS_MAX) * DAY_MS))
    }

    /// The same study for another reviewer of its draw, who gets as many days.
    pub(super) async fn replacement(&self, old: &AssignmentTerms) -> Result<Option<Assignment>> {
        let (site, study, now) = (&old.study.site, old.study.study_uid.as_str(), self.clock.now());
        let mut others = self.recently_drawn()?;
        others.retain(|it| it.state != AssignmentState::Declined && it.terms.study.site == *site);
        others.retain(|it| (&it.terms.seed, it.terms.assigned) == (&old.seed, old.assigned));
        others.sort_by_cached_key(|it| rank(study, &format!("{}@{}", it.terms.reviewer, it.terms.reviewer_site)));
        for other in others {
            let AssignmentTerms { id: other, reviewer, reviewer_site, .. } = other.terms;
            let contract = self.ledger.agreed(site, &reviewer_site, Purpose::QualityReview, now)?;
            if self.ledger.site_standing(&reviewer_site)? != SiteStanding::Active
                || (contract.is_none() && !self.config.are_siblings(site, &reviewer_site))
                || self.assignments.is_unconfirmed(&other)?
                || self.assignments.is_unconfirmed(&old.id)?
            {
                continue;
            }
            let id = self.assignment_id(&old.seed, study, &reviewer, &reviewer_site);
            let expires = now.plus_ms(old.expires.since(old.assigned));
            // Under the old ID, so that the grounds of the draw are checked.
            let terms = AssignmentTerms { reviewer, reviewer_site, assigned: now, expires, ..old.clone() };
            let mut new = Assignment::new(terms, false);
            if self.assignments.get(&id)?.is_none() && self.stands(&new).await? {
                new.terms.id = id;
                return Ok(Some(new));
            }
        }
        Ok(None)
    }

    /// The caller holds the assignments' lock.
    pub(super) fn pass_on(&self, batch: &mut Batch, old: &AssignmentTerms, new: &Assignment) -> Result<()> {
        let terms = &new.terms;
        self.put_grounds(batch, terms)?;
        *lock(&self.watched) = None;
        self.tell(batch, new, &ReviewMessage::Assigned(Box::new(terms.clone())))?;
        let detail = message!("passed assignment {} on to {} at {}", old.id, terms.reviewer, terms.reviewer_site);
        let (by, about) =
            (Caller::anonymous(old.study.site.clone()), Concerning::Study(old.study.study_uid.to_string()));
        self.audit.stage(batch, &by, Action::PeerReview, &about, &detail)?;
        Ok(())
    }

    /// The draws that a departure has left incomplete, until they are repeated or would have expired.
    pub fn findings(&self) -> Result<Vec<Finding>> {
        if !self.ledger.members()?.standings.values().any(|it| matches!(it, SiteStanding::Departed { .. })) {
            return Ok(Vec::new());
        }
        let (all, mut counts) = (self.recently_drawn()?, BTreeMap::<_, u64>::new());
        let taken = all.iter().filter(|it| matches!(it.state, AssignmentState::Open | AssignmentState::Reviewed));
        let taken = BTreeSet::from_iter(taken.map(|it| it.terms.study.study_uid.as_str()));
        for it in all.iter().filter(|it| it.state == AssignmentState::Cancelled).map(|it| &it.terms) {
            let is_due = it.expires > self.clock.now() && !taken.contains(it.study.study_uid.as_str());
            if is_due && self.ledger.has_departed(&it.reviewer_site)? {
                *counts.entry((&it.study.site, &it.reviewer_site, &it.seed)).or_default() += 1;
            }
        }
        let findings = counts.into_iter().map(|((site, left, seed), count)| {
            let text = message!(
                "{count} peer reviews at {}, which has left, were cancelled and have no other reviewer: repeat the \
                 draw with the seed {seed} and other reviewers",
                self.ledger.site_name(left)
            );
            Finding::warning("peer_review.reviewer_left", text).at(site)
        });
        Ok(findings.collect())
    }
}

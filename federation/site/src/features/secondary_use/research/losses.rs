//! Tells the researchers' site of studies without a releasable image, and of recalls that its restore has lost.

use tessera_consensus::SiteId;
use tessera_federation::ledger_site;
use tessera_federation::wire::Format;
use tessera_policy::Uid;

use super::wire::{Answer, LOSSES_MAX, Question, RESEARCH};
use super::{Project, Research, Stage, name_of};
use crate::features::deidentified::wire::Loss;
use crate::features::deidentified::{Cause, CopyError, CopyKey, Omitted, Set, State, Usage};
use crate::features::messages::Unanswered;
use crate::retry::Round;
use crate::{Result, lock};

const PAGES_MAX: u32 = 20;

impl Research {
    pub(super) fn losses(&self, own: &SiteId, asker: &SiteId, id: &[u8; 16], page: u32) -> Result<Vec<Loss>> {
        // The journal may yet show lost deliveries, and a project that is over is asked about only once.
        if self.holder.store.may_lack_restrictions() {
            return Err(CopyError::Undecided.into());
        }
        self.copies.recall_lost()?;
        self.close_ended()?;
        // The restore may have lost the project too.
        let set = Set { usage: Usage::Research, id: *id };
        let given = self.copies.select_in(set, |it| {
            let is_own = it.is_at_holder() && it.holder == *own;
            (is_own && ledger_site(it.user.site()) == *asker).then_some(it)
        })?;
        let all = given.into_iter().filter_map(|it| {
            let (uid, is_empty) = (Uid::parse(&it.key.uid).ok()?, it.state == State::Closed(Cause::Empty));
            (is_empty || it.recall.is_some()).then_some(Loss {
                uid,
                is_empty,
                left_out: it.left_out,
                recall: it.recall,
            })
        });
        Ok(all.skip(LOSSES_MAX.saturating_mul(page as usize)).take(LOSSES_MAX).collect())
    }

    /// Adds what each empty copy lacks.
    pub(super) fn with_counts(&self, own: &SiteId, losses: Vec<Loss>) -> Result<Vec<(Loss, Option<Omitted>)>> {
        let mut all = Vec::new();
        for loss in losses {
            let counts = if loss.is_empty { self.copies.omitted(&CopyKey::new(loss.uid.as_str(), own))? } else { None };
            all.push((loss, counts));
        }
        Ok(all)
    }

    /// A restored site also asks about a project that is over, once after each start.
    pub(super) async fn ask_losses(&self, project: &Project, holder: &SiteId) -> Result<Round> {
        let (terms, stage) = (&project.terms, self.stage(project, holder));
        let name = name_of(&terms.id, holder);
        let may_have_forgotten = self.holder.store.restored().is_some() && !lock(&self.reconciled).contains(&name);
        if stage != Stage::Approved && !may_have_forgotten {
            return Ok(Round::Done);
        }
        for page in 0..PAGES_MAX {
            let lane = (project.site.clone(), holder.clone(), RESEARCH);
            let question = match self.holder.ledger.has_protocol_4()? {
                true => Question::CountedLosses { id: terms.id, page },
                false => Question::Losses { id: terms.id, page },
            };
            let losses = match self.copies.messages.ask::<Answer>(lane, question.to_bytes()).await {
                Ok(Answer::CountedLosses(losses)) => losses,
                Ok(Answer::Losses(losses)) => losses.into_iter().map(|it| (it, None)).collect(),
                Err(Unanswered::OldRelease) => break,
                _ => return Ok(Round::Retry),
            };
            for (loss, counts) in &losses {
                self.copies.note_loss(&terms.lead, holder, terms.set(), loss, *counts)?;
            }
            if losses.len() < LOSSES_MAX {
                break;
            }
        }
        lock(&self.reconciled).extend(stage.is_final().then_some(name));
        Ok(Round::Done)
    }
}

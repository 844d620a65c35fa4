//! Lists a site's follow-ups, each as far as the caller may see it and with what it lacks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tessera_clinical::Day;

use super::record::{FOLLOW_UPS, LISTS, list_term};
use super::{FollowUp, FollowUps, Lack, List, Performed};
use crate::catalogue::{self, StudyRecord};
use crate::features::audit::{Action, Concerning};
use crate::store::{Page, Paging};
use crate::{Caller, Result};

/// An older replica may lack an examination.
const STALE_MS: u64 = 120_000;

#[non_exhaustive]
pub struct Listed {
    /// Without the quote, the items and the reason for its end, if the study is sensitive.
    pub follow_up: FollowUp,
    pub study: StudyRecord,
    pub is_sensitive: bool,
    pub is_overdue: bool,
    pub doctor_name: String,
    /// `None` also if the caller may not see it.
    pub performed: Option<Performed>,
    pub lacks: BTreeSet<Lack>,
}

impl FollowUps {
    /// The caller's own and those without a doctor, or else all of the site's.
    pub async fn list(
        self: &Arc<Self>,
        caller: &Caller,
        list: List,
        is_own: bool,
        paging: Paging,
    ) -> Result<Page<Listed>> {
        let (viewer, audit) = (caller.clone(), &self.orders.audit);
        let page = self.offload(move |this| this.page(&viewer, list, is_own, paging)).await?;
        if !page.items.is_empty() {
            audit.record_access(caller, Action::AlertList, Concerning::Nobody, "advised follow-ups".to_owned()).await?;
            let patients = page.items.iter().map(|it| Concerning::filed(&it.study)).collect();
            audit.record_listed(caller, "advised follow-ups", patients).await?;
        }
        Ok(page)
    }

    fn page(&self, caller: &Caller, list: List, is_own: bool, paging: Paging) -> Result<Page<Listed>> {
        let (user, today) = (caller.user.trim().to_lowercase(), self.assessor.standards.today()?);
        let doctors = if is_own { vec![Some(user.as_str()), Some("")] } else { vec![None] };
        let terms = doctors.into_iter().map(|doctor| list_term(&caller.site, list, doctor)).collect();
        let complete_from = self.completeness.incomplete_sites()?.iter().filter_map(|it| it.complete_from).max();
        FOLLOW_UPS.page(&self.store, (&LISTS, terms), paging, |it| self.listed(caller, it, today, complete_from))
    }

    /// Whether the last search may be out of date.
    pub(super) fn is_unchecked(&self, it: &FollowUp) -> Result<bool> {
        Ok(it.check.lacks.contains(&Lack::Unchecked)
            || it.check.next.is_some_and(|at| at <= self.certified())
            || self.awaits_renewal(it)?
            || self.assessor.clock.freshness_ms().is_none_or(|age| age > STALE_MS)
            || (self.read.load(Ordering::SeqCst) != self.ledger.replica().size().0 && self.has_news(&it.check)?))
    }

    /// Whether it is still watched, but not under the keys that other sites now write with.
    fn awaits_renewal(&self, follow_up: &FollowUp) -> Result<bool> {
        let check = &follow_up.check;
        Ok(check.next.is_some() && check.watched.year().is_some() && !check.watched.has_present_year(&self.ledger)?)
    }

    fn may_show(&self, caller: &Caller, it: &FollowUp, found: &Performed) -> Result<bool> {
        if found.site != it.site {
            // Without the next year's keys, an opt-out would go unnoticed.
            let is_watched = it.check.next.is_some() || it.check.watched.has_present_year(&self.ledger)?;
            return Ok(is_watched && !found.is_private && self.persons.gate.refusal(caller, &it.patient)?.is_none());
        }
        let Some(study) = catalogue::study(self.catalogue.view(), &found.study)? else { return Ok(false) };
        Ok(!self.is_sensitive(&study)?)
    }

    fn listed(
        &self,
        caller: &Caller,
        mut it: FollowUp,
        today: Day,
        complete_from: Option<Day>,
    ) -> Result<Option<Listed>> {
        let Some(study) = self.source_of(&it)? else { return Ok(None) };
        let (is_sensitive, is_open) = (self.is_sensitive(&study)?, it.list() == List::Open);
        let (mut lacks, mut performed) = (BTreeSet::new(), None);
        if let Some(window) = it.window.filter(|window| window.from <= today && it.ended.is_none()) {
            if is_open {
                lacks.extend(it.check.lacks.iter().copied());
                lacks.extend((complete_from > Some(window.from)).then_some(Lack::Incomplete));
            }
            if self.is_unchecked(&it)? {
                lacks.insert(Lack::Unchecked);
            } else if let Some(found) = &it.check.found
                && !is_sensitive
                && self.may_show(caller, &it, found)?
            {
                performed = Some(found.clone());
            }
        }
        // It would tell of a study that the caller may not see.
        lacks.retain(|it| *it != Lack::OtherItem || performed.is_some());
        lacks.extend((is_open && it.items.is_empty()).then_some(Lack::NoItem));
        if is_sensitive {
            it.quote.clear();
            it.items.clear();
            it.ended.iter_mut().for_each(String::clear);
        }
        let is_overdue = is_open && it.window.is_some_and(|window| window.due < today);
        let doctor_name = self.accounts.shown_name(&it.doctor)?;
        Ok(Some(Listed { follow_up: it, study, is_sensitive, is_overdue, doctor_name, performed, lacks }))
    }
}

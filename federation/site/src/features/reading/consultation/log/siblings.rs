//! Cases whose experts are at other sites of the owner's node.
//!
//! Both sides use the owner's record, so nothing is sent. An expert is shown only their [`PartyView`] of it, and each
//! site has its own news.

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::v2::CaseStep;
use tessera_storage::engine::Batch;

use super::book::Record;
use super::party_view::PartyView;
use crate::Caller;
use crate::features::consultation::wire::{Entry, Event, Person};
use crate::features::consultation::{Alert, Case, CaseState, CaseWriter, Notice, NoticeKind, Remark};

/// What nobody at an expert's site has seen yet, and since when.
pub(crate) type SiblingNews = BTreeMap<(SiteId, Alert), UnixMillis>;

impl Case {
    /// Whether the case is this node's, and the caller is at another site than its owner.
    pub(crate) fn is_of_sibling(&self, caller: &Caller) -> bool {
        self.is_own() && !self.is_requested_by(caller)
    }

    /// What nobody at the caller's site has seen yet, and what the caller has to see in person.
    pub(crate) fn news_for(&self, caller: &Caller) -> Vec<Alert> {
        match self.is_of_sibling(caller) {
            true => self.record.sibling_news.keys().filter(|it| it.0 == caller.site).map(|it| it.1).collect(),
            false => self.record.news.keys().copied().chain(self.unread_by(caller)).collect(),
        }
    }
}

impl CaseWriter {
    /// Makes the news and the notices that a new entry would cause at the experts' own nodes.
    pub(super) fn announce_to_siblings(
        &self,
        batch: &mut Batch,
        record: &mut Record,
        state: &CaseState,
        entry: &Entry,
        step: Option<CaseStep>,
    ) {
        let position = record.log.iter().take_while(|it| it.id != entry.id).count();
        let earlier = record.log.iter().take(position).filter_map(|it| state.assignment(it.id));
        let mut earlier = Vec::from_iter(earlier.filter(|it| !it.is_pool()));
        earlier.sort_by_key(|it| !it.offer.is_invitation());
        let sites = BTreeSet::from_iter(earlier.iter().map(|it| &it.offer.expert.site));
        for site in sites.into_iter().filter(|site| self.config.are_siblings(site, state.owner())) {
            let view = PartyView::of(state, |person: &Person| person.site == *site);
            let is_told = position < view.until && view.entry(position, entry).event != Event::Withheld;
            let own = Vec::from_iter(earlier.iter().filter(|it| is_told && it.offer.expert.site == *site));
            let reader = own.iter().find(|it| it.is_open()).map(|it| &it.offer.expert);
            let last = own.last().map(|it| &it.offer.expert);
            let has_report = state.reports.iter().any(|it| it.version.is_some());
            let holder = last.filter(|it| has_report && entry.by.as_ref() != Some(*it));
            if reader.or(holder).is_some() && entry.corrects_result(&record.log) {
                record.sibling_news.insert((site.clone(), Alert::ResultCorrected), self.clock.now());
            }
            let (kind, alert, to) = match (Remark::of(entry), step) {
                (Some(Remark::Resolved | Remark::Moved), _) => {
                    record.sibling_news.remove(&(site.clone(), Alert::IdentityInDoubt));
                    continue;
                }
                (Some(Remark::Doubt), _) => (NoticeKind::IdentityInDoubt, Alert::IdentityInDoubt, last),
                (Some(Remark::ReportWithdrawn(_)), _) => (NoticeKind::ReportWithdrawn, Alert::ReportWithdrawn, holder),
                (_, Some(CaseStep::Corrected { .. })) => (NoticeKind::Corrected, Alert::Corrected, holder),
                (_, Some(CaseStep::StudyChanged)) => (NoticeKind::StudyChanged, Alert::StudyChanged, reader.or(holder)),
                _ => continue,
            };
            let Some(to) = to else { continue };
            record.sibling_news.insert((site.clone(), alert), self.clock.now());
            let (site, user) = (site.clone(), to.user.clone());
            self.notices.put(batch, &Notice { kind, at: entry.logged, case: record.id, entry: entry.id, site, user });
        }
    }
}

//! What follows from a dispute: a legal hold at each hospital that took part, and the evidence that each can export.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::CaseReports;
use crate::catalogue::{self, ObjectRecord};
use crate::features::audit::Action;
use crate::features::consultation::log::book::Record;
use crate::features::consultation::log::notes::escape;
use crate::features::consultation::log::party_view::PartyView;
use crate::features::consultation::steps::appraisals::COMMENT_CHARS_MAX;
use crate::features::consultation::wire::{Entry, Person};
use crate::features::consultation::{AssignmentState, Case, CaseState, CaseWriter, ConsultationError, File, invalid};
use crate::store::moving::{Unfinished, moves};
use crate::store::tables;
use crate::{Caller, Result, message};

tables! {
    /// Hold ID: a dispute whose legal hold is not placed yet.
    pub(crate) DISPUTES: Table<str, Dispute> {
        number: Prefix::Disputes, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Case, restore: Recovered, correction: Kept, deletion: When("its hold is placed"),
    }
}

moves! {
    find [DISPUTES] |packer, _: &Unfinished| {
        packer.scan(&DISPUTES, |it| (&it.site, it.hold.clone()))?;
    }
}

/// A dispute whose hold at one site is not placed yet. The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(crate) struct Dispute {
    /// The ID that the hold gets.
    pub hold: String,
    pub case: ConsultationId,
    pub site: SiteId,
    pub by: String,
    pub reason: String,
}

impl Dispute {
    /// Begins the reason of its hold.
    pub const HEADING: &'static str = "【争议】";

    /// Keeps the reason that an officer typed for a hold from passing for a dispute's.
    pub fn escape(reason: &mut String) {
        if reason.starts_with(Self::HEADING) {
            escape(reason);
        }
    }
}

pub struct Evidence {
    /// As far as the site took part.
    pub case: Case,
    pub attachments: Vec<File>,
    /// The requester's study as it is now.
    pub study: Vec<ObjectRecord>,
    /// Each version of a study that the site read. A requester also has those of its study that its node keeps.
    pub copies: Vec<Vec<ObjectRecord>>,
}

/// The requester, and the sites that have read the case or are to read it.
fn parties(state: &CaseState) -> BTreeSet<&SiteId> {
    let read = [AssignmentState::Done, AssignmentState::Returned];
    let readers = state.assignments.iter().filter(|it| it.is_open() || read.contains(&it.state));
    readers.map(|it| &it.offer.expert.site).chain([state.owner()]).collect()
}

impl CaseWriter {
    /// Asks for the holds of the disputes that this node has not seen before.
    pub(crate) fn queue_disputes(&self, batch: &mut Batch, before: Option<&Case>, case: &Case) {
        let is_known = |new: &Entry| before.is_some_and(|it| it.entries().any(|it| it.id == new.id && it.is_dispute()));
        for entry in case.entries().filter(|it| it.is_dispute() && !is_known(it)) {
            let Some((_, by, reason)) = entry.appraisal() else { continue };
            for site in parties(&case.state).into_iter().filter(|it| self.config.is_own(it)) {
                let dispute = Dispute {
                    hold: hex::encode(&blake3::hash(&encode(&(case.id(), entry.id, site))).as_bytes()[..6]),
                    case: case.id(),
                    site: site.clone(),
                    by: if by.site == *site { by.user.clone() } else { format!("{}@{}", by.name, by.site) },
                    reason: Dispute::HEADING.chars().chain(reason.chars().take(COMMENT_CHARS_MAX)).collect(),
                };
                DISPUTES.put(&self.store, batch, &dispute.hold, &dispute);
            }
        }
    }
}

impl CaseReports {
    /// All that the caller's site has of a disputed case. Without a clinician's dispute, an officer gets no images.
    pub async fn dispute_evidence(&self, caller: &Caller, id: &str) -> Result<Evidence> {
        let found = id.trim().parse().ok().map(|id| self.book.get(&id)).transpose()?.flatten();
        let whole = found.filter(|it| parties(&it.state).contains(&caller.site)).ok_or(ConsultationError::NotFound)?;
        let is_requester = *whole.state.owner() == caller.site;
        let case = whole.seen_from(&caller.site).filter(|it| it.entries().any(Entry::is_dispute));
        let case = case.ok_or_else(|| {
            invalid("case", "a clinician must record a dispute in this case first, or again if a restore has lost it")
        })?;
        let (main, mut attachments) = (case.state.study().uid.to_string(), Vec::new());
        for it in &case.state.attachments {
            let Some(parts) = self.cases.whole(case.id(), it)? else { continue };
            attachments.push(File { name: it.name.clone(), bytes: parts.into_iter().flatten().collect() });
        }
        let copies = self.evidence_objects(&whole, Some(&caller.site))?;
        let mut study = catalogue::objects_of(self.catalogue.view(), &main, None)?;
        if !is_requester || self.cases.study_of(&whole)?.is_none() {
            study.clear();
        }
        let detail = message!("evidence copies of consultation {}", case.id());
        self.audit.log_access(caller, Action::Export, case.subject(), detail).await?;
        Ok(Evidence { case, attachments, study, copies })
    }
}

impl Case {
    fn seen_from(&self, site: &SiteId) -> Option<Self> {
        let view = PartyView::of(&self.state, |person: &Person| person.site == *site);
        let shown =
            |(at, it): (usize, &Entry)| if self.state.owner() == site { it.clone() } else { view.entry(at, it) };
        let log = Vec::from_iter(self.entries().enumerate().map(shown));
        let state = CaseState::of(log.iter(), |_, _, _| {})?;
        Some(Self { state, record: Record { log, pending: Vec::new(), ..self.record.clone() } })
    }
}

//! Keeps a corrected report from being current again after a restore, where no other node can return the correction.

use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_federation::wire::v2::CaseStep;
use tessera_storage::engine::Batch;

use super::Cases;
use crate::Result;
use crate::catalogue::renditions::pdf_uid;
use crate::catalogue::replaced::Replacement;
use crate::catalogue::{self, retired};
use crate::features::consultation::log::authenticity;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::{Case, CaseState, CaseWriter, Remark, report_uids};
use crate::store::Restore;
use crate::store::journal::wire::Kind;

/// How far to look for the next barred version. Preliminary reports leave gaps, because they are not journalled.
const VERSION_GAP_MAX: u32 = 16;
/// Over its life, a case is assumed to get no more than one version in this time.
const VERSION_INTERVAL_MS: u64 = 60_000;
/// How many skipped numbers are barred. The lost versions are the first of them.
const BARRED_MAX: usize = 256;

impl CaseWriter {
    fn is_signed_here(&self, state: &CaseState, version: u32) -> bool {
        state.version(version).and_then(|it| it.signer.as_ref()).is_some_and(|it| self.config.is_own(&it.site))
    }

    /// Journals what a version replaces in the write that signs it. The catalogue does so only after the filing.
    pub(crate) fn journal_correction(&self, batch: &mut Batch, case: ConsultationId, state: &CaseState, version: u32) {
        let signed = state.reports.iter().filter(|it| it.signer.is_some()).filter_map(|it| it.version);
        let earlier = signed.filter(|it| *it < version).max().filter(|_| self.is_signed_here(state, version));
        let Some((_, earlier)) = earlier.map(|it| report_uids(case, it)) else { return };
        for report in [pdf_uid(&earlier), earlier] {
            let it = Replacement { study: state.study().uid.to_string(), report, by: report_uids(case, version).1 };
            self.store.restrict(batch, Kind::ReplacedReport, it.subject().as_bytes(), &it);
        }
    }
}

impl Cases {
    /// A bound on the versions that a restore may have lost, where no other node returns them. It grows with time, so
    /// that a second restore of the same state also skips what was signed after the first.
    fn versions_possibly_lost(&self, id: ConsultationId, state: &CaseState, restore: &Restore) -> Result<u32> {
        let is_read_here = state.assignments.iter().any(|it| self.config.is_own(&it.offer.expert.site));
        if !is_read_here || restore.at <= state.requested {
            return Ok(0);
        }
        let within = |ms: u64| VERSION_GAP_MAX.saturating_add((ms / VERSION_INTERVAL_MS) as u32);
        if restore.log.is_none() {
            return Ok(if self.store.may_lack_restrictions() { within(restore.at.since(state.requested)) } else { 0 });
        }
        let newest = state.reports.iter().map(|it| it.at).max().unwrap_or(state.requested);
        // Until the operator confirms, the old server may have worked on without a trace.
        let is_unsure = self.store.may_lack_restrictions() || self.store.last_rollback() > Some(newest);
        if !is_unsure && !self.has_lost_report(id, newest)? {
            return Ok(0);
        }
        let tails = self.audit.gaps()?.into_iter().filter(|it| newest < it.until);
        let lost = tails.map(|it| within(it.from.map_or(0, |from| it.until.since(from))));
        Ok(lost.fold(state.last_version, u32::saturating_add))
    }

    /// Whether the journal, an import or the ledger shows a report after the case's `newest`.
    fn has_lost_report(&self, id: ConsultationId, newest: UnixMillis) -> Result<bool> {
        let Some(case) = self.book.get(&id)? else { return Ok(false) };
        let (view, study) = (self.catalogue.view(), case.state.study().uid.as_str());
        for ahead in 1..=VERSION_GAP_MAX {
            let (_, sop) = report_uids(id, case.state.last_version.saturating_add(ahead));
            if catalogue::object(view, &sop)?.is_some() || retired::is_replacement(view, study, &sop)? {
                return Ok(true);
            }
        }
        let mut lost = authenticity::lost_steps(&self.store, &self.ledger, &case)?.into_iter();
        Ok(lost.any(|it| it.at >= newest && matches!(it.step, CaseStep::Reported { .. } | CaseStep::Corrected { .. })))
    }

    /// Keeps the versions that a signed one has skipped from being current beside it.
    pub(crate) fn replace_lost_versions(&self, case: &Case, version: u32) -> Result<()> {
        let (state, uid) = (&case.state, |it: u32| report_uids(case.id(), it).1);
        let (Some(_), Some(report)) = (self.store.restored(), state.version(version)) else { return Ok(()) };
        let signed = state.reports.iter().filter(|it| it.signer.is_some()).filter_map(|it| it.version);
        let first = signed.filter(|it| *it < version).max().unwrap_or(0) + 1;
        let skipped = (first..version).filter(|it| state.version(*it).is_none()).take(BARRED_MAX);
        let skipped = Vec::from_iter(skipped.map(uid).flat_map(|it| [pdf_uid(&it), it]));
        Ok(self.catalogue.replace_lost(state.study().uid.as_str(), &skipped, &uid(version), report.at.0)?)
    }

    /// Numbers the next report after the lost ones that were replaced or withdrawn, whose UIDs can never be filed.
    pub(crate) fn skip_lost_versions(&self, state: &CaseState, change: &mut Change) -> Result<()> {
        let Some(restore) = self.store.restored().filter(|_| change.record.is_own) else { return Ok(()) };
        let (study, known) = (state.study().uid.as_str(), state.last_version);
        let first = known.max(self.versions_possibly_lost(change.record.id, state, &restore)?);
        let (mut version, mut lost) = (first, first);
        while version < lost.saturating_add(VERSION_GAP_MAX) {
            version += 1;
            if retired::is_barred(self.catalogue.view(), study, &report_uids(change.record.id, version).1)? {
                lost = version;
            }
        }
        if lost == known { Ok(()) } else { self.writer.append(change, None, Remark::VersionsLost(lost).event()) }
    }

    /// Whether the journal bars the filing of a case's newest report, which the backup's study does not have.
    pub(crate) fn is_barred(&self, case: &Case, version: u32) -> Result<bool> {
        let (state, sop) = (&case.state, report_uids(case.id(), version).1);
        Ok(state.signed().is_some_and(|it| it.version == Some(version))
            && self.writer.is_signed_here(state, version)
            && retired::is_barred(self.catalogue.view(), state.study().uid.as_str(), &sop)?)
    }
}

//! Follows up a signed report whose critical finding from outside its case was withdrawn or disputed afterwards.
//!
//! The owner marks the filed report for its readers, and logs a note for the signer. The note names only the version,
//! so it discloses nothing. The signer has a task for as long as that version is the newest.

use tessera_consensus::UnixMillis;

use super::Cases;
use crate::catalogue::renditions::pdf_uid;
use crate::features::consultation::findings::{self, DirectFinding, FindingChange};
use crate::features::consultation::log::notes;
use crate::features::consultation::wire::{Event, Person, Source};
use crate::features::consultation::{Case, Phase, report_uids};
use crate::features::reports::withdrawn_findings::mark_withdrawn_finding;
use crate::{Caller, Result};

/// From when reports omit it.
fn withdrawn_at(finding: &DirectFinding) -> Option<UnixMillis> {
    let mut entries = finding.entries.iter();
    let first = entries.find(|entry| matches!(entry.change, FindingChange::Withdrawn | FindingChange::Disagreed))?;
    Some(first.at)
}

impl Case {
    fn notes_withdrawn_finding(&self, version: u32) -> bool {
        self.entries().any(|entry| entry.version_with_withdrawn_finding() == Some(version))
    }

    /// The signer of the newest report, if they have to correct it and still can.
    pub(crate) fn awaited_corrector(&self) -> Option<&Person> {
        let state = &self.state;
        let signed = state.signed()?;
        let is_void = signed.is_withdrawn || state.is_moved || state.study().source == Source::Withdrawn;
        let is_awaited = !is_void && state.phase() == Phase::Reported && self.notes_withdrawn_finding(signed.version?);
        signed.signer.as_ref().filter(|_| is_awaited)
    }

    pub(crate) fn awaits_correction_by(&self, caller: &Caller) -> bool {
        self.awaited_corrector().is_some_and(|signer| signer.is(&caller.site, &caller.user))
    }
}

impl Cases {
    /// The signed versions that state a finding which was withdrawn after they arrived here.
    fn versions_with_withdrawn_finding(&self, case: &Case) -> Result<Vec<u32>> {
        let state = &case.state;
        if state.signed().is_none() {
            return Ok(Vec::new());
        }
        let mut direct = findings::of_study(&self.store, state.study().uid.as_str())?;
        direct.retain(|finding| finding.by.site == *state.owner());
        let mut versions = Vec::new();
        for report in state.reports.iter().filter(|report| report.signer.is_some()) {
            let Some(entry) = case.entries().nth(report.position) else { continue };
            let is_stated = |finding: &DirectFinding| {
                finding.at <= report.at && withdrawn_at(finding).is_some_and(|at| at > entry.logged)
            };
            if direct.iter().any(is_stated) {
                versions.extend(report.version);
            }
        }
        Ok(versions)
    }

    /// Marks a version's filed text and PDF. The earlier versions are marked too, lest a reader who is not given the
    /// newest file take an older one for current.
    fn mark_filed_reports(&self, case: &Case, newest: u32) -> Result<()> {
        let signed = case.state.reports.iter().filter(|report| report.signer.is_some());
        for version in signed.filter_map(|report| report.version).filter(|version| *version <= newest) {
            let (_, text) = report_uids(case.id(), version);
            mark_withdrawn_finding(&self.catalogue, &pdf_uid(&text))?;
            mark_withdrawn_finding(&self.catalogue, &text)?;
        }
        Ok(())
    }

    /// Marks an own case's filed reports, and returns the notes that its log lacks.
    pub(super) fn follow_withdrawn_findings(&self, case: &Case) -> Result<Vec<Event>> {
        let mut events = Vec::new();
        for version in self.versions_with_withdrawn_finding(case)? {
            // A kept report follows its study to another patient, but the case does not.
            self.mark_filed_reports(case, version)?;
            if !case.notes_withdrawn_finding(version) && self.reported_study(case)?.is_some() {
                events.push(notes::withdrawn_finding(version));
            }
        }
        Ok(events)
    }

    /// Brings a study's cases up to date. The monitor does so too, but may be looking at the study just now.
    pub(crate) fn revalidate_study(&self, uid: &str) -> Result<()> {
        for (id, _) in self.book.watchers(uid)? {
            self.revalidate(&id)?;
        }
        Ok(())
    }
}

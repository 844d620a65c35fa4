//! The operator's list of patient identities that need review.
//!
//! A study is marked when it is registered or its rows change. The list evaluates each mark again and drops those that
//! no longer apply.

use std::collections::BTreeSet;

use tessera_policy::{Disagreement, Resolution};
use tessera_site::catalogue::corrections::{self, patient_line};
use tessera_site::catalogue::{self, StudyRecord, holds};
use tessera_storage::engine::Batch;

use super::conflicts::may_be_borrowed;
use super::rows::Row;
use crate::control::identity::{
    IdentityDecision, IdentityIssue, IdentityListCall, IdentityListDone, IssueKind, IssueStudy,
};
use crate::member::vault::Shelf;
use crate::member::{Member, rfc3339};

/// Issues of each kind that one call returns, and marks that it evaluates.
const LISTED_MAX: usize = 10_000;
/// Marks that `tessera status` evaluates.
const SAMPLED_MAX: usize = 16;

fn shown(study: &StudyRecord) -> IssueStudy {
    let d = &study.description;
    IssueStudy { study_uid: d.study.clone(), study_date: d.study_date.clone(), patient: patient_line(d) }
}

impl Member {
    /// Marks a study for review, or removes its mark.
    pub(in crate::member) fn list_for_review(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
    ) -> anyhow::Result<bool> {
        let uid = &study.description.study;
        let is_marked =
            self.vault.get::<String>(&**self.archive.engine(), Shelf::IdentityReview, uid.as_bytes())?.is_some();
        let needs_review = self.needs_review(study, resolution)?;
        if needs_review != is_marked {
            let mut batch = Batch::new();
            match needs_review {
                true => self.vault.put(&mut batch, Shelf::IdentityReview, uid.as_bytes(), uid),
                false => self.vault.delete(&mut batch, Shelf::IdentityReview, uid.as_bytes()),
            }
            self.archive.submit(batch)?;
            self.refuses_more();
        }
        Ok(needs_review)
    }

    /// At most `limit` marked studies.
    fn marked_studies(&self, limit: usize) -> anyhow::Result<Vec<StudyRecord>> {
        let view = &**self.archive.engine();
        let uids = self.vault.all::<String>(view, Shelf::IdentityReview, limit)?;
        Ok(uids.iter().filter_map(|uid| catalogue::study(view, uid).transpose()).collect::<Result<_, _>>()?)
    }

    /// Evaluates a mark again, and removes it if it no longer applies.
    fn is_still_marked(&self, study: &StudyRecord, resolution: &Resolution) -> anyhow::Result<bool> {
        // A mark that cannot be removed, on a full disk, is only evaluated once more next time.
        Ok(self.needs_review(study, resolution)? || self.list_for_review(study, resolution).unwrap_or(false))
    }

    fn has_conflicts(&self) -> anyhow::Result<bool> {
        for study in self.marked_studies(SAMPLED_MAX)? {
            if self.is_still_marked(&study, &self.resolve(&study)?)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The warning of `tessera status`.
    pub(in crate::member) fn identity_warning(&self) -> anyhow::Result<Option<String>> {
        let found = [
            (
                !holds::studies_with_resends(&**self.archive.engine(), 1)?.is_empty(),
                "studies resent under another patient ID",
            ),
            (self.has_conflicts()?, "studies whose patient data conflict"),
            (!self.defective_rows(1)?.is_empty(), "crosswalk rows with invalid identifiers"),
        ];
        let kinds: Vec<&str> = found.iter().filter(|(is_found, _)| *is_found).map(|(_, kind)| *kind).collect();
        Ok((!kinds.is_empty())
            .then(|| format!("patient identities need review ({}); `tessera identity` lists them", kinds.join(", "))))
    }

    /// Everything that awaits review, or the decisions made so far. Blocks for the disk.
    pub fn identity_list(&self, call: &IdentityListCall) -> anyhow::Result<IdentityListDone> {
        let (view, limit) = (&**self.archive.engine(), (call.limit as usize).min(LISTED_MAX));
        let mut done = IdentityListDone::default();
        if call.decided {
            let shown = |logged: corrections::LoggedDecision| IdentityDecision {
                decided: rfc3339(logged.decided_ms),
                by: logged.justification.by,
                reason: logged.justification.reason,
                subject: logged.subject,
                what: logged.what,
            };
            done.decisions = corrections::logged(view, limit + 1)?.into_iter().map(shown).collect();
        } else {
            for uid in holds::studies_with_resends(view, limit + 1)? {
                done.issues.extend(self.resend_issue(&uid)?);
            }
            done.issues.extend(self.conflict_issues()?);
            for row in self.defective_rows(limit + 1)? {
                done.issues.push(self.row_issue(&row)?);
            }
        }
        done.more = done.issues.len().max(done.decisions.len()) > limit;
        done.issues.truncate(limit);
        done.decisions.truncate(limit);
        Ok(done)
    }

    fn resend_issue(&self, uid: &str) -> anyhow::Result<Option<IdentityIssue>> {
        let view = &**self.archive.engine();
        let Some(study) = catalogue::study(view, uid)? else { return Ok(None) };
        let resends = holds::resends(view, uid)?;
        let patients: BTreeSet<String> = resends.iter().map(|item| patient_line(&item.record.description)).collect();
        Ok(Some(IdentityIssue {
            kind: IssueKind::Resend,
            patient: self.resolve(&study)?.local.reveal_command_form(),
            detail: format!("{} objects were resent as {}", resends.len(), Vec::from_iter(patients).join(" and ")),
            studies: vec![shown(&study)],
        }))
    }

    fn conflict_issues(&self) -> anyhow::Result<Vec<IdentityIssue>> {
        let (mut issues, mut listed) = (Vec::new(), BTreeSet::new());
        for study in self.marked_studies(LISTED_MAX)? {
            let resolution = self.resolve(&study)?;
            let patient = resolution.local.reveal_command_form();
            if may_be_borrowed(&resolution) {
                let detail = resolution.stopped.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
                let (kind, patient) = (IssueKind::CrosswalkMismatch, patient.clone());
                issues.push(IdentityIssue { kind, patient, detail, studies: vec![shown(&study)] });
            }
            if listed.contains(&study.description.study) || !self.is_still_marked(&study, &resolution)? {
                continue;
            }
            let group = self.group_of(&study, &resolution.local)?;
            let Some(fields) = self.conflict_with(&study, &group)? else { continue };
            listed.extend(group.studies.iter().map(|(study, _)| study.description.study.clone()));
            let fields: Vec<String> = fields.iter().map(Disagreement::to_string).collect();
            let locals: BTreeSet<String> =
                group.statements.iter().map(|stated| stated.local.reveal_command_form()).collect();
            let detail = format!(
                "the images or rows of {} disagree on {}",
                Vec::from_iter(locals).join(" and "),
                fields.join(", ")
            );
            let studies = group.studies.iter().map(|(study, _)| shown(study)).collect();
            issues.push(IdentityIssue { kind: IssueKind::Conflict, patient, detail, studies });
        }
        issues.sort_by(|one, other| (one.kind, &one.patient).cmp(&(other.kind, &other.patient)));
        Ok(issues)
    }

    fn row_issue(&self, row: &Row) -> anyhow::Result<IdentityIssue> {
        let (local, identifier) = (row.parsed.local(), row.parsed.identifier());
        let defect = row.parsed.defect().map(|defect| defect.to_string()).unwrap_or_default();
        Ok(IdentityIssue {
            kind: IssueKind::InvalidIdentifier,
            patient: local.reveal_command_form(),
            detail: format!("{} links nothing: {defect}", identifier.reveal_command_form()),
            studies: self.studies_of(local)?.iter().map(shown).collect(),
        })
    }
}

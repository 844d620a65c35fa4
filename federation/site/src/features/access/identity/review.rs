//! The operator's list of patient identities that need review.
//!
//! A study is marked when it is registered or its rows change. The list evaluates each mark again and drops those that
//! no longer apply.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_clinical::Day;
use tessera_policy::{Defect, Disagreement, Identifier, Resolution, UnlinkedReason};

use super::{CrosswalkLoader, Reconciler};
use crate::catalogue::corrections::{self, LoggedDecision};
use crate::catalogue::{self, Catalogue, Description, StudyRecord, holds};
use crate::features::patients::{IDENTITY_REVIEW, Identities, PatientInput, may_be_borrowed};
use crate::finding::Finding;
use crate::ledger::AccessChanges;
use crate::ports::{Images, Runtime};
use crate::store::Store;
use crate::{Caller, Result, SiteConfig, message};

/// Items that one request returns.
const LISTED_MAX: usize = 10_000;
/// So many of a site's patient IDs with another person within so many days are no typing errors.
const REUSED_MIN: usize = 10;
const REUSED_DAYS: i32 = 3;
/// Marks that one status looks at.
const SAMPLED_MAX: usize = 2_000;

/// The first items of a list.
#[derive(Debug)]
pub struct Page<T> {
    pub items: Vec<T>,
    pub has_more: bool,
}

impl<T> Page<T> {
    fn of(mut items: Vec<T>, limit: usize) -> Self {
        let has_more = items.len() > limit;
        items.truncate(limit);
        Self { items, has_more }
    }
}

#[derive(Debug)]
pub struct IdentityIssue {
    /// The local patient ID.
    pub patient: Identifier,
    pub detail: IssueDetail,
    pub studies: Vec<Description>,
}

#[derive(Debug)]
pub enum IssueDetail {
    /// These objects of the study arrived under another patient ID. A description without a SOP Instance UID is
    /// what a PACS lists under the study's UID.
    Resend(Vec<Description>),
    /// The studies or rows of these patient IDs, which are said to be one person's, contradict each other.
    Conflict { patient_ids: BTreeSet<Identifier>, fields: Vec<Disagreement> },
    /// The study contradicts its patient's crosswalk row.
    CrosswalkMismatch(Vec<UnlinkedReason>),
    /// A stored row has an identifier that cannot identify a person.
    InvalidIdentifier(Identifier, Defect),
    /// The study arrived during a merge that was undone, and may be one of these patients'.
    UndoneMerge(Vec<Description>),
    /// These patient IDs, which are said to be one person's, have numbers of which a person has only one.
    CompetingNumbers { patient_ids: BTreeSet<Identifier>, numbers: Vec<Identifier> },
}

/// Which kinds of issues are open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpenReviews {
    pub resends: bool,
    pub conflicts: bool,
    pub invalid_identifiers: bool,
}

pub struct IdentityReview {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) reconciler: Arc<Reconciler>,
    pub(crate) crosswalk: Arc<CrosswalkLoader>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) images: Arc<dyn Images>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl IdentityReview {
    /// Everything that awaits review at the caller's site.
    pub async fn issues(self: &Arc<Self>, caller: &Caller, limit: usize) -> Result<Page<IdentityIssue>> {
        let (this, caller, limit) = (self.clone(), caller.clone(), limit.min(LISTED_MAX));
        let read = if self.config.hides_sites_from(&caller) { usize::MAX } else { limit + 1 };
        let find = move || -> Result<Vec<IdentityIssue>> {
            this.find_issues(read)?.into_iter().filter_map(|it| this.issue_seen_by(&caller, it).transpose()).collect()
        };
        Ok(Page::of(self.runtime.offload(find).await?, limit))
    }

    /// The decisions made so far, newest first.
    pub async fn decisions(&self, caller: &Caller, limit: usize) -> Result<Page<LoggedDecision>> {
        let (catalogue, limit) = (self.catalogue.clone(), limit.min(LISTED_MAX));
        let is_confined = self.config.hides_sites_from(caller);
        let read = if is_confined { usize::MAX } else { limit + 1 };
        let all = self.runtime.offload(move || corrections::logged(catalogue.view(), read)).await?;
        let seen = all.into_iter().filter(|it| !is_confined || self.is_decision_of(caller, it));
        Ok(Page::of(seen.take(limit + 1).collect(), limit))
    }

    /// A quick check for the status. It may block.
    pub fn open_reviews(&self) -> Result<OpenReviews> {
        let is_open = |study: StudyRecord| self.is_still_marked(&study, &self.identities.resolve(&study)?);
        let mut marks = self.marked_studies().map(|study| is_open(study?));
        let conflicts = marks.find(|it| !matches!(it, Ok(false))).unwrap_or(Ok(false))?;
        Ok(OpenReviews {
            resends: !holds::studies_with_resends(self.catalogue.view(), 1)?.is_empty(),
            conflicts,
            invalid_identifiers: !self.identities.rows.defective(1)?.is_empty(),
        })
    }

    /// The sites whose HIS seems to have given old patient IDs to other people. It may block.
    pub(crate) fn reused_patient_ids(&self, today: Day) -> Result<Vec<Finding>> {
        let mut reused = BTreeMap::<String, BTreeSet<Identifier>>::new();
        for study in self.marked_studies().take(SAMPLED_MAX) {
            let study = study?;
            let of_site = reused.entry(study.site.clone()).or_default();
            if of_site.len() < REUSED_MIN && Day::parse(&study.description.study_date) > Some(today.plus(-REUSED_DAYS))
            {
                let local = self.identities.resolve(&study)?.local;
                let fields = self.identities.conflict_with(&study, &self.identities.group_of(&study, &local)?)?;
                of_site.extend(fields.is_some_and(|it| it.len() > 1).then_some(local));
            }
        }
        reused.retain(|_, it| it.len() >= REUSED_MIN);
        let finding = |site: String| -> Result<Finding> {
            let says = message!(
                "many recent studies of {site} have another person's patient ID: if its HIS was replaced or has \
                 renumbered the patients, follow `tessera guide replace-his` now"
            );
            Ok(Finding::warning("identity.renumbered", says).at(&site.parse()?))
        };
        reused.into_keys().map(finding).collect()
    }

    fn find_issues(&self, limit: usize) -> Result<Vec<IdentityIssue>> {
        let mut issues = Vec::new();
        for uid in holds::studies_with_resends(self.catalogue.view(), limit)? {
            issues.extend(self.resend_issue(&uid)?);
        }
        issues.extend(self.conflict_issues()?);
        for row in self.identities.rows.defective(limit)?.into_iter().map(|row| row.parsed) {
            let Some(defect) = row.defect() else { continue };
            let studies = self.identities.studies_of(row.local())?.into_iter().map(|study| study.description).collect();
            let detail = IssueDetail::InvalidIdentifier(row.identifier().clone(), defect);
            issues.push(IdentityIssue { patient: row.local().clone(), detail, studies });
        }
        Ok(issues)
    }

    fn marked_studies(&self) -> impl Iterator<Item = Result<StudyRecord>> {
        let study = |uid: String| Ok(catalogue::study(self.catalogue.view(), &uid)?);
        IDENTITY_REVIEW.scan(&self.store).filter_map(move |uid| uid.and_then(study).transpose())
    }

    /// Evaluates a mark again, and removes it if it no longer applies.
    fn is_still_marked(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        // A mark that cannot be removed, on a full disk, is only evaluated once more next time.
        Ok(self.identities.needs_review(study, resolution)?
            || self.identities.update_review_mark(study, resolution).unwrap_or(false))
    }

    fn resend_issue(&self, uid: &str) -> Result<Option<IdentityIssue>> {
        let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { return Ok(None) };
        let others = holds::disputing(self.catalogue.view(), uid)?;
        let is_unmerged = !holds::unmerged(self.catalogue.view(), uid)?.is_empty();
        let detail = if is_unmerged { IssueDetail::UndoneMerge(others) } else { IssueDetail::Resend(others) };
        let patient = self.identities.resolve(&study)?.local;
        Ok(Some(IdentityIssue { patient, detail, studies: vec![study.description] }))
    }

    /// One issue for all the studies of a patient ID that may be a newborn's, because one decision releases them all.
    fn newborn_issue(patient: Identifier, mut studies: Vec<Description>) -> IdentityIssue {
        studies.sort_by(|one, other| one.study_date.cmp(&other.study_date));
        IdentityIssue { patient, detail: IssueDetail::CrosswalkMismatch(vec![UnlinkedReason::Newborn]), studies }
    }

    /// Conflicts first, then competing numbers, then crosswalk mismatches, each by patient.
    fn conflict_issues(&self) -> Result<Vec<IdentityIssue>> {
        let (mut issues, mut listed) = (Vec::new(), BTreeSet::new());
        let mut newborns = BTreeMap::<Identifier, Vec<Description>>::new();
        let mut marked = self.marked_studies().collect::<Result<Vec<_>>>()?;
        marked.sort_by(|one, other| one.description.study.cmp(&other.description.study));
        for study in marked {
            let resolution = self.identities.resolve(&study)?;
            let patient = resolution.local.clone();
            let stated_id = self.identities.stated_patient_id(&study).unwrap_or_else(|| patient.clone());
            let may_be_newborns = self.identities.may_be_newborns(&study, &resolution)?;
            if may_be_newborns {
                newborns.entry(stated_id).or_default().push(study.description.clone());
            } else if may_be_borrowed(&resolution) {
                let detail = IssueDetail::CrosswalkMismatch(resolution.stopped.to_vec());
                issues.push(IdentityIssue { patient: stated_id, detail, studies: vec![study.description.clone()] });
            }
            if listed.contains(&study.description.study) || !self.is_still_marked(&study, &resolution)? {
                continue;
            }
            let mut group = self.identities.group_of(&study, &patient)?;
            // A conflict with a newborn's study is no issue of its own, because accepting it would link nothing.
            if group.competing_numbers().is_empty() {
                if may_be_newborns {
                    continue;
                }
                group = self.identities.without_newborns(group)?;
            }
            let patient_ids = group.statements.iter().map(|stated| stated.local.clone()).collect();
            let detail = match (group.competing_numbers(), self.identities.conflict_with(&study, &group)?) {
                (numbers, _) if !numbers.is_empty() => IssueDetail::CompetingNumbers { patient_ids, numbers },
                (_, Some(fields)) => IssueDetail::Conflict { patient_ids, fields },
                (_, None) => continue,
            };
            let studies: Vec<Description> = group.studies.into_iter().map(|(study, _)| study.description).collect();
            listed.extend(studies.iter().map(|study| study.study.clone()));
            issues.push(IdentityIssue { patient, detail, studies });
        }
        issues.extend(newborns.into_iter().map(|(patient, studies)| Self::newborn_issue(patient, studies)));
        issues.sort_by_cached_key(|issue| {
            (
                matches!(issue.detail, IssueDetail::CrosswalkMismatch(_)),
                matches!(issue.detail, IssueDetail::CompetingNumbers { .. }),
                issue.patient.reveal_command_form(),
            )
        });
        Ok(issues)
    }
}

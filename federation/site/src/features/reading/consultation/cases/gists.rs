//! Decides what a row of a list says of a report.
//!
//! A row quotes only a signed report that stands, to a doctor or nurse of the site that it was delivered to. It says
//! nothing of a sensitive study, not even that there is something to withhold. The caller audits the list.

use std::cmp::Reverse;

use tessera_clinical::Day;
use tessera_clinical::facts::is_report;
use tessera_clinical::internal::{Gist, Risk, gist, gist_of_text};
use tessera_policy::{Identifier, Role};

use super::Cases;
use super::study_findings::StudyFinding;
use crate::catalogue::renditions::{pdf_uid, source_of};
use crate::catalogue::{self, StudyRecord};
use crate::features::consultation::wire::{Agreement, Source};
use crate::features::consultation::{Case, Critical, Identity, report_uids};
use crate::features::reports;
use crate::features::validity::{Ground, Viewer};
use crate::ports::Images;
use crate::{Caller, Result};

/// A patient's row looks at the newest studies of these days.
const RECENT_DAYS: i32 = 14;
const RECENT_STUDIES_MAX: usize = 5;

#[derive(Default)]
pub struct RowGist {
    /// `None` without a report, and for one whose conclusion cannot be read.
    pub report: Option<Gist>,
    /// The critical findings, acknowledged or not: the name of a listed one, and the start and the sides of its text.
    pub critical: Vec<String>,
    /// YYYYMMDD of a case's examination. Other rows name their study themselves.
    pub study_date: Option<String>,
}

pub struct StudyGist {
    pub study: StudyRecord,
    pub gist: RowGist,
    /// Its findings were made while the study was filed under another patient.
    pub is_moved: bool,
}

/// The gravest first. The fields are compared in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Gravity {
    pub lacks_critical: bool,
    pub risk: Risk,
    /// A report that is not quoted comes after the abnormal ones, and before those in which nothing was found.
    is_unquoted: bool,
}

impl Gravity {
    fn of(report: Option<&Gist>) -> Self {
        let risk = report.map_or(Risk::Abnormal, |report| report.risk);
        Self { lacks_critical: true, risk, is_unquoted: report.is_none() }
    }
}

impl RowGist {
    fn gravity(&self) -> Gravity {
        Gravity { lacks_critical: self.critical.is_empty(), ..Gravity::of(self.report.as_ref()) }
    }
}

pub(super) fn may_read_gists(caller: &Caller) -> bool {
    matches!(caller.role, Role::Physician | Role::Radiologist | Role::Nurse)
}

impl Cases {
    pub(crate) fn gist_of(&self, impression: &str, advice: &str) -> Result<Option<Gist>> {
        Ok(gist(impression, advice, &self.writer.standards.consultation_settings()?.value.critical))
    }

    /// Whether this node has the study, and it is sensitive.
    pub(crate) fn is_sensitive(&self, uid: &str) -> Result<bool> {
        let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { return Ok(false) };
        Ok(!self.holder.authoriser.classifier.classify(&study)?.class.is_ordinary())
    }

    /// Whether an own study was withdrawn, or deleted in its PACS. It may then have been another patient's.
    fn is_disowned(&self, uid: &str) -> Result<bool> {
        Ok(self.holder.validity.check(Viewer::Node, &[Ground::Released(uid.into())])?.is_some()
            || catalogue::declared::is_deleted(self.catalogue.view(), uid)?)
    }

    /// Whether a row may say anything of an own study.
    pub(super) fn is_quotable(&self, uid: &str) -> Result<bool> {
        Ok(!self.is_sensitive(uid)? && !self.is_in_doubt(uid)? && !self.is_disowned(uid)?)
    }

    /// A report may speak of its priors. Only a study's holder knows its class, so elsewhere a signed form stands for it.
    fn has_sensitive_study(&self, case: &Case) -> Result<bool> {
        let is_signed = case.state.request.agreement == Agreement::SignedForm;
        for study in &case.state.studies {
            let is_here = case.is_own() && !matches!(study.source, Source::Elsewhere { .. });
            if (is_here && self.is_sensitive(study.uid.as_str())?) || (!is_here && is_signed) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn may_describe(&self, caller: &Caller, case: &Case) -> Result<bool> {
        let state = &case.state;
        let is_void = state.is_moved || (!case.is_own() && state.study().source == Source::Withdrawn);
        if !may_read_gists(caller) || is_void || self.must_wait(caller, case) || self.has_sensitive_study(case)? {
            return Ok(false);
        }
        if !case.is_own() {
            return Ok(state.identity != Identity::InDoubt);
        }
        let uid = state.study().uid.as_str();
        let is_doubted = state.identity != Identity::Confirmed && self.is_in_doubt(uid)?;
        Ok(!is_doubted && !self.is_disowned(uid)? && self.reported_study(case)?.is_some())
    }

    fn signed_gist(&self, case: &Case) -> Result<Option<Gist>> {
        let Some(signed) = case.state.signed() else { return Ok(None) };
        self.gist_of(&signed.report.text.impression, &signed.report.text.advice)
    }

    /// The log hears of a withdrawal only later.
    fn has_standing_report(&self, case: &Case) -> Result<bool> {
        let Some(signed) = case.state.signed().filter(|signed| !signed.is_withdrawn) else { return Ok(false) };
        signed.version.map_or(Ok(false), |version| Ok(!self.is_withdrawn_from_study(case, version)?))
    }

    /// An expert's row has no report, and only the critical findings that the expert's site has raised. It may block.
    pub(crate) fn case_gist(&self, caller: &Caller, case: &Case) -> Result<Option<RowGist>> {
        let is_requester = case.is_requested_by(caller);
        let raised = case.state.critical.iter().filter(|finding| is_requester || finding.by.site == caller.site);
        // A colleague who only sees the case in the pool may not read it.
        let may_read = is_requester || case.assignment_to(caller).is_some_and(|own| own.is_open());
        let worded = |finding: &Critical| {
            if may_read || finding.by.is(&caller.site, &caller.user) {
                StudyFinding::from(finding).label()
            } else {
                finding.name.clone()
            }
        };
        let mut critical = Vec::from_iter(raised.map(worded));
        if is_requester {
            critical.extend(self.direct_labels(case.state.study().uid.as_str())?);
        }
        let has_report = is_requester && self.has_standing_report(case)?;
        let has_content = has_report || !critical.is_empty();
        if !has_content || self.concealed(caller, case).is_some() || !self.may_describe(caller, case)? {
            return Ok(None);
        }
        let report = if has_report { self.signed_gist(case)? } else { None };
        let study_date = Day::parse(&case.state.study().date).map(Day::compact);
        Ok(Some(RowGist { report, critical, study_date }))
    }

    /// The gravest among the cases of a registration's studies. It may block.
    pub(crate) fn booking_gist(&self, caller: &Caller, studies: &[String]) -> Result<Option<RowGist>> {
        let mut gists = Vec::new();
        for uid in studies {
            for case in self.book.with_study(uid)?.iter().filter(|case| case.state.study().uid.as_str() == uid) {
                gists.extend(self.case_gist(caller, case)?);
            }
        }
        Ok(gists.into_iter().min_by_key(RowGist::gravity))
    }

    /// Judges a new report by what its row shows, so that the order betrays nothing. An error only costs a row its
    /// place, and shows when the row is worded.
    pub(crate) fn gravity(&self, caller: &Caller, case: &Case) -> Gravity {
        let shown = if case.has_new_report_for(caller) { self.case_gist(caller, case).ok().flatten() } else { None };
        shown.unwrap_or_default().gravity()
    }

    /// Like [`Self::gravity`], but only a report that reads as serious or has a critical finding costs reads of the disk.
    /// The others tie.
    pub(crate) fn rough_gravity<'a>(&'a self, caller: &'a Caller) -> impl Fn(&Case) -> Gravity + 'a {
        let settings = self.writer.standards.consultation_settings().ok();
        let reads_as_serious = move |case: &Case| {
            let Some((signed, settings)) = case.state.signed().zip(settings.as_ref()) else { return false };
            let text = &signed.report.text;
            gist(&text.impression, &text.advice, &settings.value.critical)
                .is_some_and(|gist| gist.risk == Risk::Serious)
        };
        move |case: &Case| {
            let may_be_grave = !case.state.critical.is_empty() || reads_as_serious(case);
            if may_be_grave { self.gravity(caller, case) } else { Gravity::of(None) }
        }
    }

    fn direct_labels(&self, study: &str) -> Result<Vec<String>> {
        Ok(self.direct_findings(study)?.into_iter().map(|finding| StudyFinding::from(finding).label()).collect())
    }

    /// The gravest result among the recent studies that the caller's site has made of a patient. It blocks.
    pub(crate) fn patient_gist(
        &self,
        caller: &Caller,
        patient: &Identifier,
        images: &dyn Images,
    ) -> Result<Option<StudyGist>> {
        self.gravest_gist(caller, self.patients_studies(caller, patient)?, images)
    }

    /// The same, where the patient's studies are already read.
    pub(crate) fn gravest_gist(
        &self,
        caller: &Caller,
        studies: Vec<StudyRecord>,
        images: &dyn Images,
    ) -> Result<Option<StudyGist>> {
        let results = self.recent_gists(caller, studies, images)?;
        Ok(results.into_iter().min_by_key(|result| result.gist.gravity()))
    }

    pub(super) fn patients_studies(&self, caller: &Caller, patient: &Identifier) -> Result<Vec<StudyRecord>> {
        let mut aliases = self.holder.validity.input.aliases(patient)?;
        // Strangers share a placeholder.
        aliases.retain(|alias| alias.defect().is_none());
        self.laboratory.orders.studies_of(&caller.site, &aliases)
    }

    /// Those that the caller's site has made recently, the newest first.
    pub(super) fn recent_studies(&self, caller: &Caller, mut studies: Vec<StudyRecord>) -> Result<Vec<StudyRecord>> {
        studies.retain(|study| study.site == caller.site.as_str());
        if studies.is_empty() {
            return Ok(studies);
        }
        let today = self.writer.standards.today()?;
        studies.retain(|study| {
            Day::parse(&study.description.study_date).is_some_and(|day| today.since(day) <= RECENT_DAYS)
        });
        studies.sort_by_key(|study| Reverse((study.description.study_date.clone(), study.first_received_ms)));
        studies.truncate(RECENT_STUDIES_MAX);
        Ok(studies)
    }

    /// What a row says of one of the caller's site's studies. It blocks.
    pub(crate) fn study_gist(&self, caller: &Caller, uid: &str, images: &dyn Images) -> Result<Option<RowGist>> {
        if !self.is_quotable(uid)? {
            return Ok(None);
        }
        let mut critical = self.direct_labels(uid)?;
        let mut found = Vec::new();
        let mut of_cases = Vec::new();
        for case in self.book.with_study(uid)?.iter().filter(|case| case.state.study().uid.as_str() == uid) {
            // The case is another patient's, but its findings and its kept reports stay with the study.
            if case.is_requested_by(caller)
                && self.reported_study(case)?.is_none()
                && !self.has_sensitive_study(case)?
            {
                critical.extend(case.state.critical.iter().map(|finding| StudyFinding::from(finding).label()));
                continue;
            }
            let versions = case.state.reports.iter().filter_map(|report| report.version);
            of_cases.extend(versions.map(|version| report_uids(case.id(), version).1));
            let Some(row) = self.case_gist(caller, case)? else { continue };
            critical.extend(row.critical);
            found.extend(row.report.map(Some));
        }
        found.extend(self.filed_gists(uid, &of_cases, images)?);
        if found.is_empty() && critical.is_empty() {
            return Ok(None);
        }
        let report = found.into_iter().min_by_key(|report| Gravity::of(report.as_ref())).flatten();
        Ok(Some(RowGist { report, critical, study_date: None }))
    }

    /// One for each current report of an own study, apart from the `known` ones and from renditions.
    fn filed_gists(&self, uid: &str, known: &[String], images: &dyn Images) -> Result<Vec<Option<Gist>>> {
        let view = self.catalogue.view();
        let mut documents = Vec::new();
        for series in catalogue::series_of(view, uid)?.iter().filter(|series| !series.has_images()) {
            documents.extend(catalogue::objects_of(view, uid, Some(series.description.series.as_str()))?);
        }
        documents.retain(|document| is_report(&document.description.sop_class));
        let settings = self.writer.standards.consultation_settings()?;
        let mut gists = Vec::new();
        for report in reports::current(images, &documents)? {
            let sop = &report.description.sop_instance;
            let is_known = known.iter().any(|text| text == sop || pdf_uid(text) == *sop);
            if !is_known && source_of(&documents, sop).is_none() {
                let text = images.report_wording(report)?;
                gists.push(text.and_then(|text| gist_of_text(&text, &settings.value.critical)));
            }
        }
        Ok(gists)
    }
}

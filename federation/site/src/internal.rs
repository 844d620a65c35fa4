//! What the node's other crates need of this one. It is no part of the public interface, and may change at any time.

use std::sync::Arc;

use tessera_consensus::UnixMillis;
use tessera_policy::{Identifier, IdentifierKind};

pub use crate::features::accounts::confirmation::second_person_of_look;
pub use crate::features::assessment::origin_review::{OriginCorrection, correct_origin, made_elsewhere};
pub use crate::features::consultation::advice::{
    AdviceReview, Fate as AdviceFate, ReviewedAdvice, Section as ReportSection,
};
use crate::features::consultation::findings::DirectFinding;
pub use crate::features::consultation::findings::opening::{
    Raised, ResponsibleDoctor, Unopened, open_finding, responsible_doctor, unopened_findings,
};
pub use crate::features::consultation::gists::{RowGist, StudyGist};
use crate::features::consultation::referrals::wire::Referral;
pub use crate::features::consultation::study_findings::{StudyFinding, WITHDRAWN_SINCE};
use crate::features::consultation::wire::{Entry, Text};
use crate::features::consultation::{Case, IssuedReport};
pub use crate::features::doubts::{Enquiry, doubt_lines, is_footnote, is_only_remote_doubt};
pub use crate::features::emergencies::distinct_emergencies;
pub use crate::features::export_refusals::{ExportRefusals, Refusal};
use crate::features::film::Desk;
pub use crate::features::film::accesses::{AccessLog, LoggedAccess, read_accesses, unconfirmed_hospitals};
pub use crate::features::film::texted::{
    DeskReason, FilmGateway, LeftFilm, NewSubscription, Subscribed, SubscriptionStatus, TextedFilms,
};
use crate::features::follow_ups::Listed;
pub use crate::features::follow_ups::quotes::FollowUpGists;
pub use crate::features::harvest::issuers::{
    IssuerEffect, IssuerState, IssuerStatus, SourceIssuer, decide_issuer, issuer_warnings, preview_issuer,
    source_issuers,
};
pub use crate::features::history::held::{HeldForReview, held_notice, held_studies, is_held_notice};
pub use crate::features::history::watch::has_new_own_study;
use crate::features::identity::PatientRecord;
pub use crate::features::identity::newborn_review::{HeldNumber, NameConfirmation, NameOutcome, NewbornCase};
pub use crate::features::leases::{LEASE_MS, Leases, LookKind, Opened, Opening};
pub use crate::features::lost_reports::{LostReport, LostReports};
pub use crate::features::missing_reports::{MissingReports, ReportFate};
use crate::features::orders::ReportSubject;
pub use crate::features::orders::authorship::{Answer, Author, Limit, NewAnswers, Save};
pub use crate::features::orders::conditions::conditions_of;
pub use crate::features::orders::order::awaits_first_check;
pub use crate::features::orders::patients::DescribedPatient;
pub use crate::features::patients::child_ages::{AgeOutcome, StatedAge};
pub use crate::features::policy::kinds::DocumentKind;
pub use crate::features::policy::revisions::{Edit, Revision, Revisions};
pub use crate::features::recognition::assumptions::{Assumption, assumption_of, reject_assumption};
pub use crate::features::recognition::check::lines_about_sites;
pub use crate::features::recognition::decisions::still_offered;
pub use crate::features::recognition::meaning::order_with_modality;
pub use crate::features::registration::worker::pause_to_report;
pub use crate::features::reports::feed::{last_under_placeholder, texts_before};
pub use crate::features::reports::withdrawn_findings::{
    has_withdrawn_finding, keep_withdrawal_marks, without_withdrawn_findings,
};
pub use crate::features::screening::alert::{Alert, order_alerts};
pub use crate::features::screening::booking::{Planned, PlannedReferral, booking_alert, booking_questions};
pub use crate::features::screening::saving::{save_order_answers, save_referral_answers};
pub use crate::features::screening::sheet::contrast_of;
pub use crate::features::screening::versions::{Versions, order_versions, referral_versions};
pub use crate::features::sensitivity::proposals::{RuleProposal, RuleProposals, propose_rules};
pub use crate::idleness::{Busy, Idleness};
pub use crate::site::look_wiring::{
    Founder, HospitalDay, LookReview, Looks, StrictPrivacy, UserDay, looks, strict_privacy,
};
use crate::store::JournalFiles;
use crate::supervisor::Supervisor;
pub use crate::text::checkout::read_from_checkout;
use crate::{Caller, Result, Site};

pub fn idleness(supervisor: &Supervisor) -> &Idleness {
    &supervisor.idleness
}

/// Call it when the node stops, once devices can send no more.
pub async fn sign_off(site: &Site) -> crate::Result<()> {
    let base = &site.base;
    crate::features::sign_off::sign_off(&base.completeness.liveness, &base.catalogue, &*base.ports.runtime).await
}

/// Takes the age that a message states. The outcome says whether the rest of the message may be applied.
pub async fn judge_age(
    site: &Site,
    program: &Caller,
    patient: &PatientRecord,
    stated: StatedAge,
) -> Result<AgeOutcome> {
    site.feeds.identity.judge_age(program, patient, stated).await
}

/// Takes a cleared document field, which removes only a parent's number from a child's own patient ID.
pub async fn clear_parents_number(
    site: &Site,
    program: &Caller,
    patient: &PatientRecord,
    kind: IdentifierKind,
) -> Result<()> {
    site.feeds.identity.clear_parents_number(program, patient, kind).await
}

/// What a person must see before deciding whether a patient ID is an adult's or her child's. The caller audits it.
pub async fn newborn_case(site: &Site, caller: &Caller, patient: &str) -> Result<NewbornCase> {
    site.identity.review.newborn_case(caller, patient).await
}

pub async fn confirm_shown_name(site: &Site, caller: &Caller, confirmation: NameConfirmation) -> Result<NameOutcome> {
    site.identity.review.confirm_shown_name(caller, confirmation).await
}

pub async fn remove_parents_number(
    site: &Site,
    caller: &Caller,
    patient: &str,
    number: &str,
    reason: &str,
) -> Result<()> {
    site.identity.review.remove_parents_number(caller, patient, number, reason).await
}

/// Whether a report's study has arrived, but is kept from the report's patient until its identity is decided.
pub fn has_held_study(site: &Site, subject: &ReportSubject) -> Result<bool> {
    site.orders.has_held_study(subject)
}

pub fn leases(site: &Site) -> &Arc<Leases> {
    &site.exchange.inbox.leases
}

pub fn texted_films(desk: &Desk) -> &Arc<TextedFilms> {
    &desk.texted
}

pub fn review_advice(site: &Site, caller: &Caller, case: &str, text: &Text) -> Result<AdviceReview> {
    site.exchange.consultations.reports.review_advice(caller, case, text)
}

/// The critical findings that one version of a case's report states.
pub fn report_findings(site: &Site, caller: &Caller, case: &Case, report: &IssuedReport) -> Result<Vec<StudyFinding>> {
    site.exchange.consultations.cases.report_findings(caller, case, report)
}

/// The critical findings of a case's study that were raised outside the case.
pub fn outside_findings(site: &Site, caller: &Caller, case: &Case) -> Result<Vec<StudyFinding>> {
    site.exchange.consultations.cases.outside_findings(caller, case)
}

/// The version of the report whose critical finding this entry says is withdrawn.
pub fn version_with_withdrawn_finding(entry: &Entry) -> Option<u32> {
    entry.version_with_withdrawn_finding()
}

/// Whether the caller has to correct the case's report, because its critical finding was withdrawn.
pub fn awaits_correction(caller: &Caller, case: &Case) -> bool {
    case.awaits_correction_by(caller)
}

/// What the row of a critical finding without a case says. It may block.
pub fn finding_gist(site: &Site, caller: &Caller, finding: &DirectFinding) -> Result<Option<RowGist>> {
    site.exchange.consultations.cases.finding_gist(caller, finding)
}

/// The critical findings of a patient's recent studies at the caller's site, or none if the rules refuse the caller
/// that patient's history. It blocks, and the caller audits them.
pub fn patient_findings(site: &Site, caller: &Caller, patient: &Identifier) -> Result<Vec<StudyGist>> {
    if site.lookups.persons.gate.refusal(caller, patient)?.is_some() {
        return Ok(Vec::new());
    }
    site.exchange.consultations.cases.patient_findings(caller, patient, &*site.feeds.follow_up.images)
}

/// What a case's row says of its report. It may block, as may the next four.
pub fn case_gist(site: &Site, caller: &Caller, case: &Case) -> Result<Option<RowGist>> {
    site.exchange.consultations.cases.case_gist(caller, case)
}

pub fn booking_gist(site: &Site, caller: &Caller, studies: &[String]) -> Result<Option<RowGist>> {
    site.exchange.consultations.cases.booking_gist(caller, studies)
}

pub fn patient_gist(site: &Site, caller: &Caller, patient: &Identifier) -> Result<Option<StudyGist>> {
    site.exchange.consultations.cases.patient_gist(caller, patient, &*site.feeds.follow_up.images)
}

pub fn referral_gist(site: &Site, caller: &Caller, referral: &Referral) -> Result<Option<RowGist>> {
    let report = site.exchange.referrals.gist(caller, referral)?;
    Ok(report.map(|report| RowGist { report: Some(report), ..RowGist::default() }))
}

/// What a follow-up's row says of its two studies. It blocks, and the list has audited the row.
pub fn follow_up_gists(site: &Site, caller: &Caller, listed: &Listed) -> Result<FollowUpGists<RowGist>> {
    let cases = &site.exchange.consultations.cases;
    site.exchange.follow_ups.gists(listed, |study| cases.study_gist(caller, study, &*site.feeds.follow_up.images))
}

/// The caller's patients of today, each with its [`patient_gist`], and whether there are more.
pub async fn todays_patients_with_gists(
    site: &Site,
    caller: &Caller,
) -> Result<(Vec<DescribedPatient<Option<StudyGist>>>, bool)> {
    let follow_up = &site.feeds.follow_up;
    let cases = site.exchange.consultations.cases.clone();
    let images = follow_up.images.clone();
    let clinician = caller.clone();
    follow_up.describe_todays_patients(caller, move |studies| cases.gravest_gist(&clinician, studies, &*images)).await
}

pub fn referral_waits_for(site: &Site, caller: &Caller, referral: &Referral) -> Result<bool> {
    site.exchange.referrals.waits_for(caller, referral)
}

pub async fn note_referral_read(site: &Site, caller: &Caller, id: &str, known: Option<u32>) -> Result<Referral> {
    site.exchange.referrals.note_read(caller, id, known).await
}

/// Ends the news of the current reports of a study that a person was shown, in its cases and referrals.
pub async fn note_reports_read(site: &Site, caller: &Caller, study: &str, sops: &[String]) -> Result<()> {
    site.exchange.consultations.cases.note_reports_read(caller, study, sops).await?;
    site.exchange.referrals.note_report_read(caller, study).await
}

/// Opens the restriction journal at the first start after the restore of a backup that was begun at `backup_time`.
pub fn open_restored_backup(site: &Site, files: Arc<dyn JournalFiles>, backup_time: UnixMillis) -> Result<()> {
    site.restrictions().open_backup(files, backup_time)
}

pub fn missing_reports(site: &Site) -> MissingReports {
    MissingReports {
        assessor: site.quality.assessor.clone(),
        registrations: site.registration.registrations.clone(),
        cases: site.base.consultations.clone(),
        keys: site.base.keys.clone(),
        audit: site.users.audit.clone(),
        config: site.base.config.clone(),
        catalogue: site.base.catalogue.clone(),
        store: site.base.store.clone(),
        ledger: site.base.ledger.clone(),
    }
}

pub fn lost_reports(site: &Site) -> LostReports {
    LostReports::new(missing_reports(site), site.exchange.consultations.cases.clone())
}

pub fn export_refusals(site: &Site) -> ExportRefusals {
    ExportRefusals {
        identities: site.identity.identities.clone(),
        links: site.identity.links.clone(),
        persons: site.lookups.persons.clone(),
        consents: site.consent.records.clone(),
        catalogue: site.base.catalogue.clone(),
        ledger: site.base.ledger.clone(),
        clock: site.base.clock.clone(),
    }
}

/// Only for a benchmark's generated node: adds an old view to its audit trail. Sync the store afterwards.
pub fn add_past_view(site: &Site, caller: &Caller, patient: Vec<Identifier>, time: UnixMillis) -> Result<()> {
    site.users.audit.submit_past_view(caller, patient, time)
}

/// How many ledger entries may be pruned without leaving a gap in the site's own figures.
pub async fn prunable_entries(site: &Site) -> crate::Result<tessera_consensus::LedgerSize> {
    site.register.save_counts().await
}

//! The demo's steps on mutual recognition, and the study that is left for the visitor to decide on.

use std::path::Path;

use anyhow::{Context, ensure};
use tessera_api as api;
use tessera_api::quality::{Report, ReportQuery, StudyQuality};
use tessera_api::recognition::{
    Candidate, NewDecision, Obstacle, OrderCheck, OrderQuery, Prompt, QualityResult, RecognitionCounts,
    RecognitionStatistics,
};
use tessera_api::transfers::{FetchCall, FetchDone};

use super::federation::{Federation, until};
use super::histories;
use super::scans::{Patient, Scan};
use super::story::{self, A, B, REGULATOR, Steps, say};

pub const ORDER: &str = "胸部CT平扫";
const DOCTOR: &str = "demo-clinician";
const REPORT: &str = "影像所见：两肺纹理清晰，未见实变及结节。\n诊断意见：胸部CT平扫未见异常。（示例报告）";

const STORY_SEED: u64 = 2;
const VISITOR_SEED: u64 = 3;
const RECENT: Scan = Scan { number: 1, days_ago: 5, thickness_mm: 5, slices: 30 };
const EXPIRED: Scan = Scan { number: 2, days_ago: 100, thickness_mm: 5, slices: 6 };
const FAILED: Scan = Scan { number: 3, days_ago: 2, thickness_mm: 10, slices: 6 };
const SCANS: [Scan; 3] = [RECENT, EXPIRED, FAILED];

pub async fn tell(federation: &mut Federation, root: &Path, steps: &mut Steps) -> anyhow::Result<()> {
    steps.title("Another patient has had three chest CTs at Hospital A, which checks their quality on arrival");
    let patient = examine(federation, root, STORY_SEED).await?;
    show_quality(federation, &patient).await?;
    let before = totals(federation).await?;
    ensure!(before.prompted == 0, "the regulator counts a prompt before any order was checked");
    say(format!("the regulator's figures so far: {}", describe(&before)));
    steps.title("A doctor at Hospital B orders a chest CT, and is told that one of them can be recognised");
    let prompt = order(federation, &patient).await?;
    steps.title("With the patient's consent, the doctor reads the report without fetching the images");
    story::grant(federation, &patient.identifier()).await?;
    read_report(federation, &patient).await?;
    steps.title("The doctor fetches the images and accepts the study, so the patient is not scanned again");
    accept(federation, &patient, &prompt).await?;
    steps.title("The regulator's figures change, and name no patient");
    let after = until("the regulator counts the acceptance", async || {
        Ok(Some(totals(federation).await?).filter(|totals| totals.accepted > 0))
    })
    .await?;
    ensure!([after.prompted, after.viewed, after.accepted] == [1; 3], "the regulator counts {}", describe(&after));
    say(format!("before: {}", describe(&before)));
    say(format!("after:  {}", describe(&after)));
    Ok(())
}

/// Stores the same three scans for one more patient, who consents.
pub async fn leave_undecided(federation: &mut Federation, root: &Path) -> anyhow::Result<Patient> {
    println!("\nPreparing a patient for you to try mutual recognition with");
    histories::add(federation, root, VISITOR_SEED, histories::HEALED_PNEUMONIA).await?;
    let patient = examine(federation, root, VISITOR_SEED).await?;
    story::grant(federation, &patient.identifier()).await?;
    Ok(patient)
}

/// Returns when Hospital B's replica has the scans' assessments and knows of the report.
async fn examine(federation: &mut Federation, root: &Path, seed: u64) -> anyhow::Result<Patient> {
    let patient = histories::send(federation, root, (A, seed), &SCANS).await?;
    histories::report(federation, A, &patient, RECENT, REPORT.into()).await?;
    say(format!("a radiologist attaches a report to the CT of {} days ago", RECENT.days_ago));
    story::settle(federation).await?;
    Ok(patient)
}

async fn show_quality(federation: &Federation, patient: &Patient) -> anyhow::Result<()> {
    for scan in SCANS {
        let call = api::quality::study_quality(patient.study_uid(scan), None).by("demo-technologist");
        let study: StudyQuality = federation.call(A, call).await?;
        let result = study.result.context("Hospital A has not checked a study")?;
        ensure!((result == QualityResult::Fail) == (scan.number == FAILED.number), "the quality check gave {result}");
        let item = study.items.first().context("Hospital A has not mapped a study")?;
        say(format!("{} {} is item {}; technical check: {result}", study.study_date, study.description, item.code));
        study.findings.iter().for_each(|it| say(format!("  {}: {} ({} rule)", it.severity, it.message, it.level)));
    }
    Ok(())
}

async fn order(federation: &Federation, patient: &Patient) -> anyhow::Result<Prompt> {
    let query = OrderQuery { patient: patient.identifier(), item: ORDER.into(), clinician: None };
    let check: OrderCheck = federation.call(B, api::recognition::check_order(query).by(DOCTOR)).await?;
    say(format!("{ORDER} for {}, checked against B's own replica:", check.patient));
    check.candidates.iter().for_each(show_candidate);
    for (scan, expected) in [(RECENT, &[][..]), (EXPIRED, &[Obstacle::Expired]), (FAILED, &[Obstacle::QualityFailed])] {
        let candidate = check.candidates.iter().find(|it| it.study_uid == patient.study_uid(scan));
        let reasons = &candidate.context("the order check misses one of Hospital A's studies")?.reasons;
        ensure!(reasons == expected, "the CT of {} days ago has the reasons {reasons:?}", scan.days_ago);
    }
    check.prompt.context("the order raised no prompt")
}

fn show_candidate(it: &Candidate) {
    let verdict = match (&it.hr_mark, &it.valid_until) {
        (Some(mark), Some(last)) => format!("recognisable ({mark}) until {last}"),
        _ => format!("not recognisable: {}", it.explanations.join("; ")),
    };
    say(format!("  {} {}  {verdict}", it.study_date, it.site_name));
}

async fn read_report(federation: &Federation, patient: &Patient) -> anyhow::Result<()> {
    let study = patient.study_uid(RECENT);
    let query = ReportQuery { study: study.clone(), patient: patient.identifier(), purpose: None, holder: None };
    let reports: Vec<Report> = federation.call(B, api::quality::read_reports(query).by(DOCTOR)).await?;
    let report = reports.first().context("Hospital A sent no report")?;
    ensure!(report.text.as_deref().is_some_and(|text| text.contains(REPORT)), "the report's text has changed");
    say(format!("{}, by {}:", report.title, report.author));
    REPORT.lines().for_each(|line| say(format!("  {line}")));
    let history = story::ask_history(federation, B, &patient.identifier()).await?;
    ensure!(!history.studies.iter().any(|it| it.copy_here), "reading the report fetched the images");
    say("B has no working copy of the images");
    Ok(())
}

async fn accept(federation: &Federation, patient: &Patient, prompt: &Prompt) -> anyhow::Result<()> {
    let call = FetchCall {
        study: patient.study_uid(RECENT),
        id: patient.identifier(),
        purpose: "treatment".into(),
        user: DOCTOR.into(),
        holder: None,
        to: None,
    };
    let fetched: FetchDone = federation.call(B, api::transfers::fetch_study(call)).await?;
    let choice = NewDecision { accept: true, study: None, reason: None, note: String::new() };
    let decided: Prompt =
        federation.call(B, api::recognition::decide_order(prompt.id.clone(), choice).by(DOCTOR)).await?;
    let decision = decided.decision.context("the decision was not recorded")?;
    ensure!(decision.evidence_objects.map(u64::from) == Some(fetched.objects), "the evidence copy is incomplete");
    say(format!("the {} objects that the doctor saw are kept as an evidence copy", fetched.objects));
    say("the citation for the medical record:");
    for citation in [decision.citation, decision.citation_en] {
        say(format!("  {}", citation.context("the acceptance has no citation")?));
    }
    Ok(())
}

/// The regulator's figures, over the running sites, months and modalities.
struct Totals {
    prompted: u64,
    viewed: u64,
    accepted: u64,
}

async fn totals(federation: &Federation) -> anyhow::Result<Totals> {
    let mut figures: RecognitionStatistics =
        federation.call(REGULATOR, api::recognition::recognition_statistics().by("demo")).await?;
    figures.recognition.retain(|it| !super::oversight::is_generated(&it.site));
    let sum = |count: fn(&RecognitionCounts) -> u64| figures.recognition.iter().map(count).sum();
    Ok(Totals { prompted: sum(|it| it.prompted), viewed: sum(|it| it.viewed), accepted: sum(|it| it.accepted) })
}

fn describe(totals: &Totals) -> String {
    let Totals { prompted, viewed, accepted } = totals;
    format!("{prompted} prompted, {viewed} viewed, {accepted} accepted")
}

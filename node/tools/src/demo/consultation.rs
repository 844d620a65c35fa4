//! The demo's steps on consultations, and the study that is left for the visitor to send.

use std::io::Write;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, ensure};
use serde_json::json;
use tessera_api as api;
use tessera_api::consultation::{
    CaseAction, CaseList, Consultation, ConsultationFigures, ConsultationStatistics, NewConsultation, ReportSubmission,
    ReportText, SubmissionOutcome,
};
use tessera_base::home::Home;

use super::account::{Account, Session};
use super::agreements;
use super::federation::{Federation, until};
use super::histories;
use super::scans::{Patient, Scan};
use super::story::{self, A, B, C, REGULATOR, Steps, say};

const DOCTOR: &str = "demo-clinician";
const STORY_SEED: u64 = 4;
const VISITOR_SEED: u64 = 5;
const SCAN: Scan = Scan { number: 1, days_ago: 0, thickness_mm: 5, slices: 12 };

/// Node, user name, full name, title, and the roster's level and hospital grade.
const EXPERTS: [(usize, &str, &str, &str, &str); 3] = [
    (A, "resident", "测试住院医师", "resident", "county,2A"),
    (A, "senior", "测试副主任医师", "associate-chief", "county,2A"),
    (B, "chief", "测试主任医师", "chief", "city,3A"),
];
const RESIDENT: usize = 0;
const SENIOR: usize = 1;

const FINDINGS: &str = "右肺上叶见一实性结节，直径约 6 mm，边缘光整。";
const IMPRESSION: &str = "右肺上叶实性小结节。（示例报告）";
const ADVICE: &str = "建议 6 至 12 个月后复查胸部CT。";

/// Lets the regulator see the visitor's savings and critical findings within a minute. Call it before the nodes start.
pub fn shorten_tally_interval(federation: &Federation) -> anyhow::Result<()> {
    for node in [A, B, C] {
        let mut config =
            std::fs::File::options().append(true).open(Home::new(&federation.members[node].dir).config())?;
        writeln!(config, "\n[consultation]\ntally_interval_ms = 15000")?;
    }
    Ok(())
}

/// Returns the experts' accounts.
pub async fn tell(federation: &mut Federation, root: &Path, steps: &mut Steps) -> anyhow::Result<Vec<Account>> {
    steps.title("Hospitals A and B list their experts, and agree to read for the township's Hospital C");
    let experts = enrol(federation).await?;
    steps.title("Hospital C scans a patient and requests a consultation, which goes to the nearest eligible expert");
    let study = examine(federation, root, STORY_SEED).await?.study_uid(SCAN);
    let id = request(federation, &study).await?;
    steps.title("The images are fetched in the resident's name; the resident writes a preliminary report");
    let resident = experts[RESIDENT].sign_in(federation).await?;
    write(&resident, &id).await?;
    steps.title("Hospital C calls a live meeting: the resident presents, and a surgeon at Hospital B follows");
    super::meeting::hold(federation, &resident, &id, &study).await?;
    steps.title("A resident may not sign, so an associate chief audits the report and signs it");
    let senior = experts[SENIOR].sign_in(federation).await?;
    open(&senior, &id).await?;
    let signed = submit(&senior, &id, report(IMPRESSION, ADVICE)).await?;
    ensure!(signed.submitted, "the signed report has warnings");
    say(format!("adds the advice {ADVICE}"));
    steps.title("The signed report is back at Hospital C, and the experts' access has ended");
    receive(federation, &id).await?;
    await_closed(&resident, &id).await?;
    show_figures(federation).await?;
    super::referral::tell(federation, steps, &id, &senior).await?;
    super::teaching::tell(federation, steps, &id, &senior).await?;
    Ok(experts)
}

/// Stores a CT of one more patient at Hospital C.
pub async fn leave_unread(federation: &mut Federation, root: &Path) -> anyhow::Result<Patient> {
    println!("\nPreparing a patient for you to try a consultation with");
    histories::add(federation, root, VISITOR_SEED, histories::GROWING_NODULE).await?;
    examine(federation, root, VISITOR_SEED).await
}

async fn enrol(federation: &mut Federation) -> anyhow::Result<Vec<Account>> {
    let mut accounts = Vec::new();
    for hospital in [A, B] {
        let mut rows = String::new();
        for (node, user, name, title, place) in EXPERTS.into_iter().filter(|(node, ..)| *node == hospital) {
            accounts.push(Account::add(federation, (node, user, "radiologist"), name.into(), Some(title)).await?);
            rows += &format!("{user},{name},{title},{place},permanent,permanent,permanent,chest;neuro,,10\n");
            say(format!("{:<28} {name}, {title}", federation.members[node].legal_name));
        }
        agreements::roster(federation, hospital, &rows).await?;
        agreements::contract(federation, [C, hospital], "consultation").await?;
    }
    say("the core has approved both rosters, and both contracts are in force; a contract alone opens no study");
    Ok(accounts)
}

pub async fn examine(federation: &mut Federation, root: &Path, seed: u64) -> anyhow::Result<Patient> {
    let patient = histories::send(federation, root, (C, seed), &[SCAN]).await?;
    story::settle(federation).await?;
    Ok(patient)
}

/// Returns the case's ID.
async fn request(federation: &Federation, study: &str) -> anyhow::Result<String> {
    let new = NewConsultation {
        study: study.into(),
        service: "hosted".into(),
        question: "请明确有无肺部结节。".into(),
        history: "咳嗽两周，无发热。（示例病史）".into(),
        agreement: "verbal".into(),
        physician: "测试乡镇医师".into(),
        ..NewConsultation::default()
    };
    let case: Consultation = federation.call(C, api::consultation::request_consultation(new).by(DOCTOR)).await?;
    let assignment = case.assignments.first().context("nobody was assigned")?;
    let (expert, choice) = (&assignment.expert, &assignment.choice);
    ensure!(expert.user == EXPERTS[RESIDENT].1, "the case went to {}", expert.user);
    say(format!("{}: {} ({} case, due {})", case.summary.id, case.question, case.summary.specialty, case.summary.due));
    say(format!(
        "assigned to {} at {}, the best of {}: {} level, load {} of {}",
        expert.name, expert.site_name, choice.available, choice.level, choice.load, choice.capacity
    ));
    Ok(case.summary.id)
}

/// Waits until the case is on the expert's worklist, accepts it, and waits for its images.
async fn open(expert: &Session, id: &str) -> anyhow::Result<()> {
    let (begun, path) = (Instant::now(), format!("/consultations/{id}"));
    until("the case is on the expert's worklist", async || {
        let worklist: CaseList = expert.get("/consultations?list=worklist").await?;
        Ok(worklist.items.iter().any(|it| it.id == id).then_some(()))
    })
    .await?;
    expert.post::<Consultation>(&format!("{path}/actions"), &CaseAction::Accept).await?;
    let objects = until("the images are prefetched", async || {
        let case: Consultation = expert.get(&path).await?;
        Ok(case.studies.first().filter(|it| it.here).map(|it| it.objects))
    })
    .await?;
    say(format!("accepted, with its {objects} images ready, after {:.1} s", begun.elapsed().as_secs_f64()));
    Ok(())
}

fn report(impression: &str, advice: &str) -> ReportText {
    ReportText { findings: FINDINGS.into(), impression: impression.into(), advice: advice.into() }
}

async fn submit(expert: &Session, id: &str, text: ReportText) -> anyhow::Result<SubmissionOutcome> {
    let submission = ReportSubmission { text, reason: String::new(), confirmed: false };
    expert.post(&format!("/consultations/{id}/reports"), &submission).await
}

async fn write(resident: &Session, id: &str) -> anyhow::Result<()> {
    open(resident, id).await?;
    let slip = submit(resident, id, report(&IMPRESSION.replace('右', "左"), "")).await?;
    let warning = slip.warnings.iter().find(|it| it.kind == "side").filter(|_| !slip.submitted);
    say(format!("a slip is caught: {}", warning.context("a report that confuses left and right was taken")?.message));
    ensure!(submit(resident, id, report(IMPRESSION, "")).await?.submitted, "the preliminary report has warnings");
    say("the resident mends it and submits");
    Ok(())
}

async fn receive(federation: &Federation, id: &str) -> anyhow::Result<()> {
    let report = until("the signed report is filed at Hospital C", async || {
        let case: Consultation = federation.call(C, api::consultation::consultation(id.into()).by(DOCTOR)).await?;
        Ok(case.reports.into_iter().find(|it| it.filed.is_some()))
    })
    .await?;
    let (text, signer) = (&report.text, report.signer.as_ref().context("the filed report is not signed")?);
    ensure!([&text.findings, &text.impression, &text.advice] == [FINDINGS, IMPRESSION, ADVICE], "the text has changed");
    say(format!("written by {}, signed by {}:", report.author.name, signer.name));
    [FINDINGS, IMPRESSION, ADVICE].iter().for_each(|line| say(format!("  {line}")));
    say("it is filed with the study as a DICOM structured report, and can be printed or exported as FHIR");
    federation.call(C, api::consultation::act_on_case(id.into(), CaseAction::Seen).by(DOCTOR)).await.map(drop)
}

async fn await_closed(expert: &Session, id: &str) -> anyhow::Result<()> {
    let study = until("the resident's access has ended", async || {
        let case: Consultation = expert.get(&format!("/consultations/{id}")).await?;
        Ok(case.studies.into_iter().find(|it| !it.here))
    })
    .await?;
    let (path, fetch) = (format!("/consultations/{id}/fetches"), json!({"study": study.study_uid}));
    let is_refused = expert.post::<()>(&path, &fetch).await.is_err_and(|it| it.to_string().contains("not_allowed"));
    ensure!(is_refused, "the resident's fetch for a closed case was not refused as expected");
    say("the resident can no longer open or fetch the images; Hospital A keeps what was read as an evidence copy");
    Ok(())
}

async fn show_figures(federation: &Federation) -> anyhow::Result<()> {
    let rows = until("the regulator counts the report", async || {
        let mut figures: ConsultationStatistics =
            federation.call(REGULATOR, api::consultation::consultation_statistics().by("demo")).await?;
        figures.rows.retain(|it| !super::oversight::is_generated(&it.requester));
        Ok(Some(figures.rows).filter(|rows| rows.iter().any(|it| it.reported > 0)))
    })
    .await?;
    let sum = |count: fn(&ConsultationFigures) -> u64| rows.iter().map(count).sum::<u64>();
    let counts = [sum(|it| it.requested), sum(|it| it.reported_in_time), sum(|it| it.readings)];
    ensure!(counts == [1, 1, 2], "the regulator counts {counts:?} requests, timely reports and readings");
    let yuan = sum(|it| it.fee_fen) as f64 / 100.0;
    say(format!("the regulator counts 1 request, reported in time, and 2 readings: {yuan:.2} yuan at the sample fees"));
    Ok(())
}

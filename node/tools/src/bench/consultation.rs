//! `tessera bench consultation`: a request's way to the worklist, worklist pages and memory, on running nodes through
//! the HTTP API; and the routing function.

mod routing;
mod stored;

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, ensure};
use serde_json::json;
use tessera_api as api;
use tessera_api::consultation::{CaseAction, CaseChanges, CaseList, Consultation};
use tessera_api::membership::MembersDone;
use tessera_api::status::StatusDone;

use super::aged::cases;
use super::recognition::{patient_seeds, store};
use super::{machine, scratch};
use crate::demo::account::{Account, Session};
use crate::demo::agreements;
use crate::demo::federation::{Federation, Planned, until};
use crate::demo::scans::{Patient, Scan};

const PLAN: [Planned; 2] = [("county", "County", "COUNTY", "core"), ("township", "Township", "TOWNSHIP", "member")];
const COUNTY: usize = 0;
const TOWNSHIP: usize = 1;

const EXPERT: &str = "expert";
/// The measured requests stay open, and must fit the expert's capacity.
const REQUESTS_MAX: u64 = 200;
/// The closed cases that go through the service. The other stored cases are their copies.
const ORIGINALS: u64 = 10;
/// One open case is added for this many closed ones, to show what does take memory.
const CLOSED_PER_OPEN: u64 = 10;
const SCAN: Scan = Scan { number: 1, days_ago: 0, thickness_mm: 5, slices: 1 };
const PAGE: u64 = 50;
const PAGE_ROUNDS: u64 = 100;

/// The township's physician and the county's expert, signed in.
struct Staff {
    doctor: Session,
    expert: Session,
}

pub async fn run(cases: u64, requests: u64, experts: u32) -> anyhow::Result<()> {
    ensure!(cases >= 2 * PAGE, "--cases must be at least {}", 2 * PAGE);
    ensure!((1..=REQUESTS_MAX).contains(&requests), "--requests must be between 1 and {REQUESTS_MAX}");
    ensure!(experts > 0, "--experts must be at least 1");
    routing::measure(experts)?;
    let (root, seeds) = (scratch()?, patient_seeds(ORIGINALS + requests));
    let (mut federation, accounts) = found(root.path(), &seeds).await?;
    let studies = Vec::from_iter(seeds.iter().map(|seed| Patient::new(*seed, PLAN[TOWNSHIP].2).study_uid(SCAN)));
    let (to_close, to_time) = studies.split_at(ORIGINALS as usize);

    let (staff, empty) = restart(&mut federation, &accounts).await?;
    let originals = close_cases(&staff, to_close).await?;
    settle(&mut federation).await?;
    federation.stop().await;
    let begun = Instant::now();
    for (node, user) in [(COUNTY, EXPERT), (TOWNSHIP, "")] {
        let member = &federation.members[node];
        stored::copy(&member.dir, (member.name, user), &originals, cases - ORIGINALS, false)?;
    }
    println!(
        "\ncases       {cases} closed cases at each of two nodes, all on one expert's list. {ORIGINALS} went from"
    );
    println!("            request to signed report through the service. The others are copies of those records under");
    println!("            new IDs, without images or ledger entries ({:.0} s).", begun.elapsed().as_secs_f64());
    let (staff, closed) = restart(&mut federation, &accounts).await?;
    println!("load        {} (after building, and restarting the nodes)", machine::load());

    let open = time_requests(&staff, to_time).await?;
    settle(&mut federation).await?;
    time_pages(&staff.expert, cases, requests).await?;
    federation.stop().await;
    let (township, added) = (&federation.members[TOWNSHIP], cases / CLOSED_PER_OPEN);
    stored::copy(&township.dir, (township.name, ""), &open, added, true)?;
    let (_, [_, with_open]) = restart(&mut federation, &accounts).await?;
    federation.stop().await;
    print_memory([empty, closed], with_open, cases, added + requests);
    Ok(())
}

/// A running federation with the contract, the roster, a study for each patient, and the accounts of [`Staff`].
async fn found(root: &Path, seeds: &[u64]) -> anyhow::Result<(Federation, [Account; 2])> {
    let mut federation = Federation::plan_of(root, None, &PLAN)?;
    federation.found(root, &[]).await?;
    for node in [COUNTY, TOWNSHIP] {
        until("the federation has activated its protocol", async || {
            let members: MembersDone = federation.call(node, api::membership::members()).await?;
            Ok((members.protocol == members.known_protocol).then_some(()))
        })
        .await?;
    }
    let doctor = Account::add(&federation, (TOWNSHIP, "doctor", "physician"), "Doctor".into(), None).await?;
    let expert = Account::add(&federation, (COUNTY, EXPERT, "radiologist"), "Expert".into(), Some("chief")).await?;
    let row = format!("{EXPERT},Expert,chief,county,2A,permanent,permanent,,chest,,{REQUESTS_MAX}\n");
    agreements::roster(&federation, COUNTY, &row).await?;
    agreements::contract(&federation, [TOWNSHIP, COUNTY], "consultation").await?;
    store(&federation, root, TOWNSHIP, seeds, &[SCAN]).await?;
    settle(&mut federation).await?;
    Ok((federation, [doctor, expert]))
}

async fn settle(federation: &mut Federation) -> anyhow::Result<()> {
    let is_settled = |all: &[StatusDone]| {
        let is_level = |it: &StatusDone| [it.ledger_size, it.certified_size] == [all[0].ledger_size; 2];
        all.iter().all(|it| is_level(it) && it.freshness_ms.is_some() && it.outbox_pending == 0)
    };
    federation.wait("the nodes have caught up", is_settled).await.map(drop)
}

/// Restarts the nodes, and reads their resident memory in MB before signing in, whose password hash takes memory too.
async fn restart(federation: &mut Federation, [doctor, expert]: &[Account; 2]) -> anyhow::Result<(Staff, [f64; 2])> {
    federation.stop().await;
    federation.start_all().await?;
    settle(federation).await?;
    let memory = [federation.memory_resident(COUNTY)?, federation.memory_resident(TOWNSHIP)?];
    let staff = Staff { doctor: doctor.sign_in(federation).await?, expert: expert.sign_in(federation).await? };
    Ok((staff, memory.map(|bytes| bytes as f64 / 1e6)))
}

impl Staff {
    /// Requests a consultation, and waits as the console does until the worklist has it. Returns its ID.
    async fn request(&self, study: &str) -> anyhow::Result<String> {
        let new = cases::request(study);
        let mut seen: CaseChanges = self.expert.get("/consultations/changes").await?;
        let (before, case) = (seen.worklist, self.doctor.post::<Consultation>("/consultations", &new).await?);
        ensure!(case.summary.expert.is_some(), "nobody was assigned");
        while seen.worklist <= before {
            let next: CaseChanges = self.expert.get(&format!("/consultations/changes?after={}", seen.revision)).await?;
            ensure!(next.revision != seen.revision, "the case has not reached the expert");
            seen = next;
        }
        self.expert.get::<CaseList>("/consultations?list=worklist").await?;
        Ok(case.summary.id)
    }
}

/// Takes a case for each study to a signed report that the requester has seen. Returns their IDs.
async fn close_cases(staff: &Staff, studies: &[String]) -> anyhow::Result<Vec<String>> {
    let mut ids = Vec::new();
    for study in studies {
        let id = staff.request(study).await?;
        let path = |part: &str| format!("/consultations/{id}{part}");
        staff.expert.post::<Consultation>(&path("/actions"), &CaseAction::Accept).await?;
        staff.expert.post::<()>(&path("/fetches"), &json!({"study": study})).await?;
        cases::report(&staff.doctor, &staff.expert, &id).await?;
        ids.push(id);
    }
    Ok(ids)
}

/// Returns the IDs of the cases, which stay open.
async fn time_requests(staff: &Staff, studies: &[String]) -> anyhow::Result<Vec<String>> {
    println!("\nfrom a request at one node to the expert's worklist at another, on loopback   (target: 1 s)");
    println!("  routing, access rules, durable writes at both nodes, the live update and the first page, all by HTTP;");
    println!("  one request after another; the expert accepts none, so no images are sent");
    let (mut times, mut ids) = (Vec::new(), Vec::new());
    for study in studies {
        let begun = Instant::now();
        ids.push(staff.request(study).await?);
        times.push(begun.elapsed().as_secs_f64() * 1e3);
    }
    print_percentiles("request to worklist", times);
    Ok(ids)
}

type PathOfRound<'a> = &'a dyn Fn(u64) -> String;

async fn time_pages(expert: &Session, closed: u64, open: u64) -> anyhow::Result<()> {
    println!("\na worklist page of up to {PAGE} among {closed} closed and {open} open cases   (target: 50 ms)");
    println!("  by HTTP, with its audit record and JSON; the system's cache may hold the database's files");
    let all = "/consultations?list=worklist&all=true";
    let spread = |round| format!("{all}&cursor={}", PAGE + (closed - PAGE) * round / PAGE_ROUNDS);
    let lists: [(&str, u64, PathOfRound); 3] = [
        ("open cases, the most pressing first", open.min(PAGE), &|_| "/consultations?list=worklist".into()),
        ("all cases, the newest page", PAGE, &|_| all.into()),
        ("all cases, pages across the list", PAGE, &spread),
    ];
    for (title, expected, path) in lists {
        let mut times = Vec::new();
        for round in 0..PAGE_ROUNDS {
            let begun = Instant::now();
            let page: CaseList = expert.get(&path(round)).await.context("cannot read a page of the worklist")?;
            times.push(begun.elapsed().as_secs_f64() * 1e3);
            ensure!(page.items.len() as u64 == expected, "a page has {} of {expected} cases", page.items.len());
        }
        print_percentiles(title, times);
    }
    Ok(())
}

fn print_memory([empty, stored]: [[f64; 2]; 2], with_open: f64, closed: u64, open: u64) {
    println!("\nresident memory of a restarted node   (target: grows with open cases only)");
    println!("  the open cases are copies too, at the requester only; the database's caches have not filled yet");
    for (title, [expert, requester]) in [("no cases".into(), empty), (format!("{closed} closed"), stored)] {
        println!("  {title:<36} requester {requester:.0} MB   expert's node {expert:.0} MB");
    }
    let each = (with_open - stored[TOWNSHIP]) * 1e3 / open as f64;
    let title = format!("{closed} closed and {open} open");
    println!("  {title:<36} requester {with_open:.0} MB   ({each:.1} kB for each open case)");
}

/// `times` are in milliseconds.
fn print_percentiles(title: &str, mut times: Vec<f64>) {
    times.sort_by(f64::total_cmp);
    let at = |percent: usize| times[times.len() * percent / 100];
    println!("  {title:<36} p50 {:.2} ms   p99 {:.2} ms   ({} times)", at(50), at(99), times.len());
}

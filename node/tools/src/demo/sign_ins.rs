//! The accounts and the sample consents and agreements with which a newcomer tries the console after the story.

use std::path::Path;

use anyhow::Context;
use serde_json::json;
use tessera_api as api;
use tessera_api::consent::{
    ConsentCode, ConsentCodeCall, ConsentGrantCall, ConsentRevokeCall, ConsentShown, ConsentStatus, IdCall,
};
use tessera_api::policy::{PolicyDraft, PolicyOutcome, ProposalState};
use tessera_site::features::policy::AccessSettings;

use super::account::{Account, Session};
use super::agreements::{await_replication, contract};
use super::consultation::leave_unread;
use super::federation::Federation;
use super::recognition::leave_undecided;
use super::story::{A, B, C, REGULATOR};
use super::{county, functions};

/// Node, user name, role and full name.
const ACCOUNTS: [(usize, &str, &str, &str); 15] = [
    (B, "doctor", "physician", "示例医师"),
    (B, "nurse", "nurse", "示例护士"),
    (B, "reviewer", "quality-reviewer", "示例质控医师"),
    (B, "admin", "administrator", "示例管理员"),
    (B, "assessor", "insurance-assessor", "示例医保审核员"),
    (A, "security", "security-officer", "示例安全管理员"),
    (A, "desk", "registrar", "示例登记员"),
    (A, "privacy", "privacy-officer", "示例隐私专员"),
    (A, "technologist", "technologist", "示例技师"),
    (A, "reviewer", "quality-reviewer", "示例质控医师"),
    (A, "admin", "administrator", "示例管理员"),
    (C, "doctor", "physician", "示例医师"),
    (C, "nurse", "nurse", "示例护士"),
    (C, "admin", "administrator", "示例管理员"),
    (REGULATOR, "regulator", "regulator", "示例监管员"),
];

/// `accounts` are those that the story has created. Returns the address of the page of roles.
pub async fn prepare(federation: &mut Federation, root: &Path, mut accounts: Vec<Account>) -> anyhow::Result<String> {
    let patient = std::fs::read_to_string(root.join("phantom/shared_patient"))?.trim().to_owned();
    consent_again(federation, &patient).await?;
    let access = AccessSettings { encounter_access: true, ..AccessSettings::default() }.to_text_with(true);
    enact(federation, "access-settings", access).await?;
    enact(federation, "privacy-settings", "strict_privacy = true\nself_declared_budget = 10\n".to_owned()).await?;
    contract(federation, [B, A], "quality-review").await?;
    functions::switch_on(federation).await?;
    functions::leave_follow_up(federation, root).await?;
    let traveller = super::histories::leave_traveller(federation, root).await?;
    let undecided = leave_undecided(federation, root).await?;
    let unread = leave_unread(federation, root).await?;
    let [(undecided, undecided_name), (unread, unread_name)] =
        [undecided, unread].map(|it| (it.identifier(), it.name()));
    for (node, user, role, name) in ACCOUNTS {
        let title = (role == "physician").then_some("attending");
        accounts.push(Account::add(federation, (node, user, role), name.to_owned(), title).await?);
    }
    accounts.sort_by_key(|it| it.node);
    functions::leave_screenings(federation).await?;
    functions::publish_slots(&at_county(federation, &accounts, "admin").await?).await?;
    let townships = county::prepare(federation, &at_county(federation, &accounts, "senior").await?).await?;
    let hospitals = accounts.into_iter().map(|it| (federation.members[it.node].name, it));
    let accounts = Vec::from_iter(hospitals.chain(townships));
    let his = format!("http://{}/", super::his::start(federation, &undecided, &traveller).await?);
    let [film, consent] = super::film::issue_samples(federation, &patient).await?;
    let [patient, undecided, unread] = [&patient, &undecided, &unread].map(|it| it.trim_start_matches("resident:"));
    println!("\nSign-ins:");
    for (site, Account { node, name, role, password }) in &accounts {
        println!("  http://{}/  {site:<11} {role:<18} {name:<12} {password}", federation.members[*node].http);
    }
    println!("\nA generated patient with studies at Hospitals A and B: {patient}");
    println!("A generated patient with recent chest CTs at Hospital A, {undecided_name}: {undecided}");
    println!("A generated patient with a new chest CT at Hospital C, {unread_name}: {unread}");
    println!("The sample HIS: {his}");
    let samples = json!({
        "consenting": patient, "unread": unread, "his": his, "waiting": county::TOUR_PATIENT,
        "film": film.url, "film_code": film.code, "consent": consent.url, "consent_code": consent.code,
    });
    super::tour::start(federation, accounts, samples).await
}

async fn at_county(federation: &Federation, accounts: &[Account], name: &str) -> anyhow::Result<Session> {
    let account = accounts.iter().find(|account| account.node == A && account.name == name);
    account.context("the county hospital lacks an account")?.sign_in(federation).await
}

async fn enact(federation: &Federation, name: &str, text: String) -> anyhow::Result<()> {
    let draft = PolicyDraft {
        name: name.into(),
        site: None,
        text,
        note: "示例联盟协议".into(),
        replaces: None,
        dry_run: false,
    };
    let proposed: PolicyOutcome = federation.call(B, api::policy::propose_policy(draft).by("demo")).await?;
    await_replication(federation, B, A).await?;
    let approved: PolicyOutcome =
        federation.call(A, api::policy::approve_policy(proposed.id.unwrap_or_default()).by("demo")).await?;
    anyhow::ensure!(approved.state == ProposalState::InForce, "{name} was not approved");
    Ok(())
}

/// The story ends with the patient's denial at Hospital A.
async fn consent_again(federation: &Federation, patient: &str) -> anyhow::Result<()> {
    let (id, user) = (|| patient.to_owned(), || "demo".to_owned());
    let consents: Vec<ConsentShown> =
        federation.call(A, api::consent::consents(IdCall { id: id(), user: user() })).await?;
    for denial in consents.into_iter().filter(|consent| consent.state_code == ConsentStatus::Denial) {
        let call = ConsentRevokeCall { consent: denial.consent, id: Some(id()), user: user() };
        federation.call(A, api::consent::revoke(call)).await?;
    }
    let (to_site, purpose) = (federation.members[B].name.to_owned(), "treatment".to_owned());
    let call = ConsentCodeCall { id: id(), to_site: to_site.clone(), purpose: purpose.clone(), study: None, days: 30 };
    let code: ConsentCode = federation.call(A, api::consent::new_code(call)).await?;
    let call = ConsentGrantCall {
        form: None,
        id: id(),
        to_site,
        purpose,
        study: None,
        patient_code: Some(code.code),
        days: 30,
    };
    federation.call(B, api::consent::grant(call)).await.map(drop)
}

//! The accounts and the sample consents and agreements with which a newcomer tries the console after the story.

use std::path::Path;

use tessera_api as api;
use tessera_api::consent::{
    ConsentCode, ConsentCodeCall, ConsentGrantCall, ConsentRevokeCall, ConsentShown, ConsentStatus, IdCall,
};
use tessera_api::policy::{PolicyDraft, PolicyOutcome, ProposalState};
use tessera_site::features::policy::AccessSettings;

use super::account::Account;
use super::agreements::{await_replication, contract};
use super::consultation::leave_unread;
use super::federation::Federation;
use super::recognition::{ORDER, leave_undecided};
use super::story::{A, B, C, REGULATOR};

/// Node, user name, role and full name.
const ACCOUNTS: [(usize, &str, &str, &str); 13] = [
    (B, "doctor", "physician", "示例医师"),
    (B, "nurse", "nurse", "示例护士"),
    (B, "reviewer", "quality-reviewer", "示例质控医师"),
    (B, "admin", "administrator", "示例管理员"),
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

/// `accounts` are those that the story has created.
pub async fn prepare(federation: &mut Federation, root: &Path, mut accounts: Vec<Account>) -> anyhow::Result<()> {
    let patient = std::fs::read_to_string(root.join("phantom/shared_patient"))?.trim().to_owned();
    consent_again(federation, &patient).await?;
    approve_encounter_access(federation).await?;
    contract(federation, [B, A], "quality-review").await?;
    let undecided = leave_undecided(federation, root).await?;
    let unread = leave_unread(federation, root).await?;
    let [(undecided, undecided_name), (unread, unread_name)] =
        [undecided, unread].map(|it| (it.identifier(), it.name()));
    for (node, user, role, name) in ACCOUNTS {
        let title = (role == "physician").then_some("attending");
        accounts.push(Account::add(federation, (node, user, role), name.to_owned(), title).await?);
    }
    accounts.sort_by_key(|it| it.node);
    let townships = super::county::prepare(federation).await?;
    let hospitals = Vec::from_iter(accounts.into_iter().map(|it| (federation.members[it.node].name, it)));
    println!("\nSign-ins:");
    for (site, Account { node, name, role, password }) in hospitals.into_iter().chain(townships) {
        println!("  http://{}/  {site:<11} {role:<16} {name:<12} {password}", federation.members[node].http);
    }
    println!("\nA generated patient with studies at Hospitals A and B: {}", patient.trim_start_matches("resident:"));
    println!("  1. As doctor at hospital-b, enter that ID and open Hospital A's CT. The patient has consented.");
    println!("  2. As doctor at hospital-c, open the same CT. There is no consent, so confirm the encounter.");
    println!("  3. As desk at hospital-a, record an opt-out or hide the study, and see what the doctors get.");
    println!("  4. As a doctor, use break-glass access, with the nurse as the second person.");
    println!("  5. As privacy at hospital-a, review that case and see who received which images.");
    println!("  6. As admin at hospital-b, propose a change to a policy, and approve it at hospital-c.");
    println!(
        "\nA generated patient with recent chest CTs at Hospital A, {undecided_name}: {}",
        undecided.trim_start_matches("resident:")
    );
    println!("  7. As doctor at hospital-b, check an order of {ORDER} for that ID. Read the report, open the");
    println!("     images, and accept the study or repeat it. The patient has consented.");
    let his = super::his::start(federation, &undecided).await?;
    println!("     Or order it without signing in, in the sample HIS: http://{his}/");
    println!("  8. As regulator, refresh the overview: the saving is there within a minute. Then choose last month,");
    println!("     and download its report. The hospitals named 模拟 and their figures are generated.");
    println!(
        "  9. As technologist at hospital-a, see why one CT failed its quality check; as reviewer there, grade it."
    );
    println!(
        " 10. As reviewer at hospital-a, draw studies for reviewer@hospital-b, who opens them and sends a finding."
    );
    println!(
        "\nA generated patient with a new chest CT at Hospital C, {unread_name}: {}",
        unread.trim_start_matches("resident:")
    );
    println!(" 11. As doctor at hospital-c, enter that ID and request hosted reading of the CT.");
    println!(" 12. As resident at hospital-a, accept the case, raise a critical finding, and write the report.");
    println!("     The CTs and reports of two years at three hospitals come with it.");
    println!(" 13. As senior at hospital-a, audit and sign it. A difficult case goes to chief at hospital-b instead.");
    println!(" 14. As doctor at hospital-c, acknowledge the finding and print the report.");
    println!(" 15. As regulator, see the turnaround and the critical finding, and export the settlement.");
    println!("     The finding may take a minute to be counted. Outside the demo, hospitals report findings daily.");
    super::film::print_samples(federation, &patient).await?;
    super::county::print_steps();
    println!("\nAs researcher at hospital-b, open the de-identified CT. As privacy at hospital-c, end that project.");
    Ok(())
}

async fn approve_encounter_access(federation: &Federation) -> anyhow::Result<()> {
    let draft = PolicyDraft {
        name: "access-settings".into(),
        site: None,
        text: AccessSettings { encounter_access: true, ..AccessSettings::default() }.to_text_with(true),
        note: "示例联盟协议".into(),
        replaces: None,
        dry_run: false,
    };
    let proposed: PolicyOutcome = federation.call(B, api::policy::propose_policy(draft).by("demo")).await?;
    await_replication(federation, B, A).await?;
    let approved: PolicyOutcome =
        federation.call(A, api::policy::approve_policy(proposed.id.unwrap_or_default()).by("demo")).await?;
    anyhow::ensure!(approved.state == ProposalState::InForce, "encounter access was not approved");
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

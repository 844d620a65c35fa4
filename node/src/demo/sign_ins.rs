//! The accounts and the sample consents and agreements with which a newcomer tries the console after the story.

use std::path::Path;

use tessera_site::features::policy::AccessSettings;

use super::federation::Federation;
use super::recognition::{ORDER, leave_undecided};
use super::story::{A, B, C, REGULATOR};
use crate::commands::random_password;
use crate::control::policy::{PolicyDraft, PolicyOutcome};
use crate::control::users::{NewUser, User};
use crate::control::wire::{
    ConsentCode, ConsentCodeCall, ConsentDone, ConsentGrantCall, ConsentRevokeCall, ConsentShown, ContractCall,
    ContractShown, IdCall, ProposeCall,
};

/// Node, user name and role.
const ACCOUNTS: [(usize, &str, &str); 13] = [
    (B, "doctor", "physician"),
    (B, "nurse", "nurse"),
    (B, "reviewer", "quality-reviewer"),
    (B, "admin", "administrator"),
    (A, "desk", "registrar"),
    (A, "privacy", "privacy-officer"),
    (A, "technologist", "technologist"),
    (A, "reviewer", "quality-reviewer"),
    (A, "admin", "administrator"),
    (C, "doctor", "physician"),
    (C, "nurse", "nurse"),
    (C, "admin", "administrator"),
    (REGULATOR, "regulator", "regulator"),
];

pub async fn prepare(federation: &mut Federation, root: &Path) -> anyhow::Result<()> {
    let patient = std::fs::read_to_string(root.join("phantom/shared_patient"))?.trim().to_owned();
    consent_again(federation, &patient).await?;
    approve_encounter_access(federation).await?;
    agree_on_peer_review(federation).await?;
    let undecided = leave_undecided(federation, root).await?;
    println!("\nSign-ins:");
    for (index, name, role) in ACCOUNTS {
        let (member, password) = (&federation.members[index], random_password());
        let user = NewUser {
            name: name.into(),
            display_name: format!("Sample {role}"),
            site: None,
            roles: vec![role.into()],
            title: (role == "physician").then(|| "attending".into()),
            password: password.clone(),
        };
        federation.call::<_, User>(index, "/user/add", &user).await?;
        println!("  http://{}/  {:<11} {role:<16} {name:<12} {password}", member.http, member.name);
    }
    println!("\nA generated patient with studies at Hospitals A and B: {}", patient.trim_start_matches("resident:"));
    println!("  1. As doctor at hospital-b, enter that ID and open Hospital A's CT. The patient has consented.");
    println!("  2. As doctor at hospital-c, open the same CT. There is no consent, so confirm the encounter.");
    println!("  3. As desk at hospital-a, record an opt-out or hide the study, and see what the doctors get.");
    println!("  4. As a doctor, use break-glass access, with the nurse as the second person.");
    println!("  5. As privacy at hospital-a, review that case and see who received which images.");
    println!("  6. As admin, propose a change to a policy, and approve it at another hospital.");
    println!(
        "\nA generated patient with recent chest CTs at Hospital A: {}",
        undecided.trim_start_matches("resident:")
    );
    println!("  7. As doctor at hospital-b, check an order of {ORDER} for that ID. Read the report, open the");
    println!("     images, and accept the study or repeat it. The patient has consented.");
    println!("  8. As regulator, see the decision in the recognition figures.");
    println!(
        "  9. As technologist at hospital-a, see why one CT failed its quality check; as reviewer there, grade it."
    );
    println!(
        " 10. As reviewer at hospital-a, draw studies for reviewer@hospital-b, who opens them and sends a finding."
    );
    Ok(())
}

async fn agree_on_peer_review(federation: &Federation) -> anyhow::Result<()> {
    let (with, purposes) = (vec![federation.members[A].name.into()], vec!["quality-review".into()]);
    let call = ProposeCall { with, purposes, hours: 24, days: 30 };
    let proposed: ContractShown = federation.call(B, "/contract/propose", &call).await?;
    await_replication(federation, B, A).await?;
    let call = ContractCall { contract: proposed.contract };
    federation.call::<_, ContractShown>(A, "/contract/agree", &call).await.map(drop)
}

/// Waits until what is certified at one node has reached another.
async fn await_replication(federation: &Federation, from: usize, to: usize) -> anyhow::Result<()> {
    let size = federation.status(from).await?.certified_size;
    while federation.call::<_, u64>(to, "/certified", &(size - 1)).await? < size {}
    Ok(())
}

async fn approve_encounter_access(federation: &Federation) -> anyhow::Result<()> {
    let draft = PolicyDraft {
        name: "access-settings".into(),
        site: None,
        text: AccessSettings { encounter_access: true, ..AccessSettings::default() }.to_text(),
        note: "Sample alliance agreement".into(),
        replaces: None,
        dry_run: false,
    };
    let proposed: PolicyOutcome = federation.call(B, "/policy/propose", &("demo", draft)).await?;
    await_replication(federation, B, A).await?;
    let approved: PolicyOutcome = federation.call(A, "/policy/approve", &("demo", proposed.id)).await?;
    anyhow::ensure!(approved.state == "in-force", "encounter access was not approved");
    Ok(())
}

/// The story ends with the patient's denial at Hospital A.
async fn consent_again(federation: &Federation, patient: &str) -> anyhow::Result<()> {
    let (id, user) = (|| patient.to_owned(), || "demo".to_owned());
    let consents: Vec<ConsentShown> = federation.call(A, "/consent/list", &IdCall { id: id(), user: user() }).await?;
    for denial in consents.into_iter().filter(|consent| consent.state_code == "denial") {
        let call = ConsentRevokeCall { consent: denial.consent, id: Some(id()), user: user() };
        federation.call::<_, ConsentDone>(A, "/consent/revoke", &call).await?;
    }
    let (to_site, purpose) = (federation.members[B].name.to_owned(), "treatment".to_owned());
    let call = ConsentCodeCall { id: id(), to_site: to_site.clone(), purpose: purpose.clone(), study: None, days: 30 };
    let code: ConsentCode = federation.call(A, "/consent/code", &call).await?;
    let call = ConsentGrantCall {
        form: None,
        id: id(),
        to_site,
        purpose,
        study: None,
        patient_code: Some(code.code),
        days: 30,
    };
    federation.call::<_, ConsentDone>(B, "/consent/grant", &call).await.map(drop)
}

//! A patient grants and withdraws consent on the portal, over HTTPS, and a second hospital feels both.

use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Role, Scratch, Seat, WORK_DEADLINE, free_port, objects, run, wait_until,
};

use super::{Portal, STUDY, id, image, refusal};
use crate::send_to_pacs::{PATIENT, link};

const STRANGER: &str = "resident:11010519491231002X";

fn hospitals() -> (Federation, Portal) {
    let (scratch, port) = (Scratch::new(), free_port());
    let nodes = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)].map(|seat| Node::init(&scratch, seat));
    let mut openssl = Command::new("openssl");
    let arguments = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout portal.key -out portal.pem \
                     -subj /CN=portal -addext subjectAltName=IP:127.0.0.1";
    openssl.args(arguments.split(' ')).current_dir(&nodes[A].directory);
    run(openssl).success();
    let tls = "tls_certificate = 'portal.pem'\ntls_key = 'portal.key'";
    let mut portal = Portal::configure(&nodes[A], port, format!("https://127.0.0.1:{port}/"), tls);
    portal.stranger.options.extend(["--cacert".into(), nodes[A].directory.join("portal.pem").display().to_string()]);
    let federation = Federation::of(scratch, nodes.into(), &[]);
    let holder = &federation.nodes[A];
    link(holder, &federation.scratch, "A-100");
    holder.send(&objects(&federation.scratch.folder("images"), &[image(STUDY, json!({}))]));
    holder.run(&["doctor"]).says("published as https://");
    federation.settle();
    (federation, portal)
}

fn credentials_and_films_are_separate(portal: &Portal, credential: &Value, film: &Value) {
    portal.assert_unknown("session", credential);
    portal.assert_unknown("consent-session", film);
    for (route, issued, path, names) in [
        ("consent-session", credential, format!("studies/{STUDY}"), ["tessera_consent", "tessera_film"]),
        ("session", film, "consents".into(), ["tessera_film", "tessera_consent"]),
    ] {
        let mut client = portal.open(route, issued);
        assert_eq!(client.get(&path).code(), "no_session");
        client.options.iter_mut().for_each(|option| *option = option.replace(names[0], names[1]));
        assert_eq!(client.get(&path).code(), "no_session", "with the cookie renamed");
    }
}

/// The patient can revoke neither another patient's consent nor a denial.
fn only_own_grants_are_withdrawn(holder: &Node, patient: &Client) {
    holder.run(&["consent", "grant", "--id", STRANGER, "--to-site", "hospital-b"]).success();
    holder.run(&["consent", "opt-out", "--id", PATIENT]).success();
    for (owner, decision) in [(STRANGER, "grant"), (PATIENT, "deny")] {
        let listed = holder.ask(&["consent", "list", "--id", owner]);
        let found = listed.as_array().expect("consents").iter().find(|it| it["decision"] == decision).expect(decision);
        let path = format!("consents/{}", found["consent"].as_str().expect("an ID"));
        assert_eq!(patient.send("DELETE", &path, None).code(), "not_found");
    }
}

#[test]
fn a_credential_grants_and_withdraws_consent_for_another_hospital() {
    let (federation, portal) = hospitals();
    let (holder, requester) = (&federation.nodes[A], &federation.nodes[B]);
    requester.run(&["film", "issue", STUDY]).exits_with(1).says("the portal is off");
    let desk = Client::new_user(holder, "desk", &["--role", "registrar"]);
    let issue =
        |check: &str| desk.post("/api/v1/consent-credentials", &json!({"patient": "A-100", "identity_check": check}));
    assert_eq!(issue("guardian").code(), "request.invalid_field");
    let unexplained = holder.run(&["film", "issue-credential", "--id", PATIENT, "--identity-check", "guardian"]);
    unexplained.exits_with(1).says("needs a note");
    let lost = holder.ask(&["film", "issue-credential", "--id", PATIENT, "--identity-check", "passport"]);
    let (credential, film) = (issue("id-card").json(), holder.ask(&["film", "issue", STUDY]));
    portal.assert_unknown("consent-session", &lost);
    credentials_and_films_are_separate(&portal, &credential, &film);

    let patient = portal.open("consent-session", &credential);
    let session = patient.get("consent-session").json();
    assert_eq!([&session["patient"], &session["hospitals"][0]["id"]], ["resident:****************5X", "hospital-b"]);
    let grant = |hospital: &str, purpose: &str, days: u32| {
        patient.post("consents", &json!({"hospital": hospital, "purpose": purpose, "days": days}))
    };
    for reply in
        [grant("hospital-a", "treatment", 1), grant("hospital-b", "research", 1), grant("hospital-b", "treatment", 366)]
    {
        assert_eq!(refusal(&reply), (400, "invalid".into()));
    }
    let fetch = || requester.run(&["fetch", STUDY, "--id", PATIENT, "--purpose", "treatment"]);
    fetch().exits_with(1).says("refused by");
    let granted = grant("hospital-b", "treatment", 30).json();
    assert_eq!(json!([granted["certified"], patient.get("consents").json()[0]["state"]]), json!([true, "active"]));
    // Staff's word would not open a sensitive study.
    holder.run(&["sensitive", "set", STUDY, "--mark", "hiv", "--reason", "test"]).success();
    federation.settle();
    fetch().success();
    let copy = || Client::anonymous(requester).get(&format!("/dicom-web/studies/{STUDY}/metadata")).status;
    assert_eq!(copy(), 200);
    let film = holder.ask(&["film", "issue", STUDY, "--sensitive-reason", "test"]);
    let visit = portal.open("session", &film);
    let log = wait_until("the look to be reported", WORK_DEADLINE, || {
        let log = visit.get(&format!("studies/{STUDY}/accesses")).json();
        (log["unconfirmed_hospitals"] == json!([])).then_some(log)
    });
    for (access, action) in [(&log["entries"][0], "view"), (&log["entries"][1], "disclosure")] {
        assert_eq!(
            ["who", "hospital", "purpose", "grounds", "action"].map(|field| access[field].as_str().unwrap_or_default()),
            ["hospital", "测试医院 (hospital-b)", "treatment", "patient-consent", action]
        );
    }

    assert_eq!(patient.send("DELETE", &format!("consents/{}", id(&granted)), None).json()["certified"], true);
    wait_until("the copy to close", WORK_DEADLINE, || (copy() != 200).then_some(()));
    fetch().exits_with(1).says("refused by");
    assert_eq!(patient.get("consents").json()[0]["state"], "withdrawn");
    only_own_grants_are_withdrawn(holder, &patient);

    let statuses = [(); 6].map(|()| portal.try_code("consent-session", &credential, "1").status);
    assert_eq!(statuses, [403, 403, 403, 403, 423, 423]);
    let change = |root: &str, verb: &str| desk.post(&format!("/api/v1/{root}/{}/{verb}", id(&credential)), &json!({}));
    assert_eq!(change("films", "unlock").code(), "portal.not_found");
    assert_eq!(change("consent-credentials", "unlock").json()["state"], "active");
    assert_eq!(change("consent-credentials", "revoke").json()["note"], "id-card");
    assert_eq!(patient.get("consents").code(), "no_session");
    let listed = desk.post("/api/v1/consent-credentials/search", &json!({"patient": "A-100"})).json();
    assert_eq!([&listed[0]["state"], &listed[1]["state"]], ["revoked"; 2]);
    let officer = Client::new_user(holder, "privacy", &["--role", "privacy-officer"]);
    let trail = officer.post("/api/v1/audit/search", &json!({"patient": PATIENT})).text;
    for expected in ["consent_granted", "consent_revoked", "sign_in_failed", "now locked", "; id-card"] {
        assert!(trail.contains(expected), "{expected}: {trail}");
    }
}

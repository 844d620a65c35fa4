//! Accounts on real nodes: what changes with the first one, whose name reaches the holder, HTTPS, and shared nodes.

use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, B, Client, Federation, Node, Scratch, dcmtk, run, small_objects, tessera_program};

const PASSWORD: &str = "长城 correct horse";

fn edit_config(node: &Node, change: impl FnOnce(String) -> String) {
    let file = node.directory.join("tessera.toml");
    std::fs::write(&file, change(std::fs::read_to_string(&file).expect("the configuration"))).expect("written");
}

/// The given fields of each item in a page.
fn columns(page: &Value, fields: &[&str]) -> Vec<String> {
    let row =
        |item: &Value| fields.iter().map(|field| item[field].as_str().unwrap_or("-")).collect::<Vec<_>>().join(" ");
    page["items"].as_array().expect("items").iter().map(row).collect()
}

#[test]
fn the_first_account_closes_the_node_for_good() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    let anonymous = Client::anonymous(&node);
    assert!(anonymous.get("/").text.contains("This node has no accounts"));
    assert_eq!(anonymous.get("/dicom-web/studies").json(), json!([]));
    assert_eq!(anonymous.post("/api/v1/users", &json!({})).code(), "auth.no_accounts");
    node.run(&["user", "add", "li", "--role", "doctor"]).exits_with(1).says("unknown role doctor; use physician");

    let file = scratch.file("password.txt", format!("\u{feff}{PASSWORD}\r\n"));
    let mut add = Command::new("sh");
    add.args(["-c", r#""$0" user add 李伟 --role physician --password-stdin --dir "$1" < "$2""#]);
    add.args([tessera_program(), node.directory.clone(), file]);
    run(add).success().says("now require credentials");
    assert_eq!([anonymous.get("/").status, anonymous.get("/dicom-web/studies").status], [303, 401]);
    let user = anonymous.clone().signed_in("李伟", PASSWORD);
    assert_eq!(user.get("/dicom-web/studies").json(), json!([]));
    let mut forged = user.clone();
    forged.options.truncate(2);
    assert_eq!(forged.post("/api/v1/patients/history", &json!({"patient": "1"})).code(), "auth.csrf");

    let token = node.run(&["token", "add", "pacs"]).success().stdout;
    let program = anonymous.clone().with_header(&format!("Authorization: Bearer {}", token.trim()));
    node.run(&["user", "set", "李伟", "--disable"]).success().says("disabled");
    assert_eq!(user.get("/dicom-web/studies").status, 401);
    node.kill();
    node.start();
    assert_eq!([anonymous.get("/dicom-web/studies").status, program.get("/dicom-web/studies").status], [401, 200]);
    node.run(&["token", "revoke", "pacs"]).success();
    assert_eq!(program.get("/dicom-web/studies").code(), "account.invalid_token");
}

pub fn a_fetch_is_the_signed_in_users_at_both_hospitals(federation: &Federation) {
    let (holder, requester) = (&federation.nodes[A], &federation.nodes[B]);
    let sample = small_objects(&federation.scratch.folder("images"), 1, 1, 2, "SITEA").remove(0);
    holder.send(&[&sample.file]);
    let report = federation.scratch.file("report.txt", "未见异常。");
    holder.run(&["report", "attach", "--study", &sample.study, &report.to_string_lossy(), "--user", "zhao"]).success();
    federation.settle();
    holder.run(&["report", "show", "--study", &sample.study, "--user", "zhao"]).success();
    let visitor = Client::anonymous(holder).with_header("Tessera-User: sun");
    visitor.get("/dicom-web/studies").json();
    visitor.get(&format!("/dicom-web/studies/{}/metadata", sample.study)).json();
    let desk = Client::new_user(holder, "desk", &["--role", "registrar,privacy-officer"]);
    let doctor = Client::new_user(requester, "li", &["--role", "physician", "--title", "chief"])
        .with_header("Tessera-User: wang");
    let officer = Client::new_user(requester, "officer", &["--role", "privacy-officer"]);

    let patient = format!("hospital:SITEA/{}", sample.patient_id);
    let fetch = json!({"study": sample.study, "patient": patient, "purpose": "treatment"});
    let refused = doctor.post("/api/v1/fetches", &fetch);
    assert_eq!((refused.status, refused.code().as_str()), (403, "holder.denied"), "{}", refused.text);
    assert!(refused.text.contains(r#""code":"no-basis""#), "{}", refused.text);
    let terms = json!({"patient": patient, "to_site": "hospital-b", "purpose": "treatment", "days": 30});
    let code = desk.post("/api/v1/consent-codes", &terms).json()["code"].clone();
    let mistyped = doctor.post("/api/v1/consents", &json!({"terms": terms, "code": "nonsense"}));
    assert!(mistyped.text.contains(r#""field":"code""#), "{}", mistyped.text);
    let made_up = json!({"terms": terms, "code": "hospital-a/0123-4567-89AB-CDEF"});
    assert_eq!(desk.post("/api/v1/consents", &made_up).code(), "input.foreign_caller");
    doctor.post("/api/v1/consents", &json!({"terms": terms, "code": code})).json();

    let token = requester.run(&["token", "add", "prefetch", "--role", "physician"]).success().stdout;
    let program = Client::anonymous(requester).with_header(&format!("Authorization: Bearer {}", token.trim()));
    assert_eq!(program.clone().with_header("Tessera-User: li").post("/api/v1/fetches", &fetch).status, 403);
    let study = format!("/dicom-web/studies/{}", sample.study);
    requester.run(&["report", "show", "--study", &sample.study, "--id", &patient, "--user", "qian"]).success();
    doctor.get(&format!("{study}/metadata?patient={patient}&purpose=treatment&user=wang")).json();
    assert_eq!([doctor.get(&format!("{study}/series")).status, doctor.get(&study).status], [200, 200]);
    assert_eq!(program.get(&study).status, 403, "a program is not shown the working copy");

    assert_eq!([desk.get(&study).status, officer.post("/api/v1/fetches", &fetch).status], [403, 403]);

    // Everything stays with this patient when the study goes to another.
    holder
        .run(&["identity", "move", &sample.study, "--patient-id", "P77", "--reason", "misfiled", "--user", "zhou"])
        .success();
    let trail = |at: &Client, patient: &str| {
        columns(&at.post("/api/v1/audit/search", &json!({"patient": patient})).json(), &["user", "action"])
    };
    let at_holder = "zhao report_read, sun listed, sun view, li@hospital-b access_refused, qian@hospital-b report_read, \
                     li@hospital-b disclosed, desk access_refused, zhou identity_decided";
    for (at, expected) in [(&desk, at_holder), (&officer, "officer access_refused, prefetch@token access_refused")] {
        let found = trail(at, &patient);
        assert!(expected.split(", ").all(|it| found.contains(&it.to_owned())), "{found:?}");
    }
    assert_eq!(trail(&desk, "P77"), ["desk audit_search", "zhou report_withdrawn", "zhou identity_decided"]);
    let disclosed =
        desk.post("/api/v1/disclosures/search", &json!({"patient": sample.patient_id, "user": "li"})).json();
    assert_eq!(columns(&disclosed, &["requester", "user", "role", "title"]), ["hospital-b li physician chief"]);
    let trail = officer.post("/api/v1/audit/search", &json!({"patient": patient, "user": "li"})).json();
    let mut actions = columns(&trail, &["action"]);
    actions.retain(|action| !action.ends_with("_lookup"));
    assert_eq!(actions, ["export", "view", "fetch", "consent_granted", "fetch_failed"]);
    let exported = officer.post("/api/v1/audit/export", &json!({})).text;
    assert!(exported.contains(",li,physician,sign_in,") && !exported.contains("wang"), "{exported}");
    assert!(officer.post("/api/v1/audit/verification", &json!({})).json()["records"].as_u64() > Some(10));
}

#[test]
fn https_allows_an_open_address_and_needs_an_account_there() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let mut openssl = Command::new("openssl");
    openssl.current_dir(&node.directory).args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=node"]);
    openssl.args(["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "key.pem", "-out", "certificate.pem"]);
    run(openssl).success();
    let listen = format!("listen = \"127.0.0.1:{}\"", node.http);
    let https = format!("listen = \"0.0.0.0:{}\"\ntls_certificate = \"key.pem\"\ntls_key = \"key.pem\"", node.http);
    edit_config(&node, |text| text.replace(&listen, &https));
    assert!(node.start_in_vain().contains("no certificate in PEM format"));
    edit_config(&node, |text| text.replace("tls_certificate = \"key.pem\"", "tls_certificate = \"certificate.pem\""));
    node.start();

    let mut client = Client::at(format!("https://127.0.0.1:{}", node.http));
    client.options = vec!["--cacert".into(), node.directory.join("certificate.pem").display().to_string()];
    assert_eq!(client.get("/dicom-web/studies").code(), "auth.no_accounts");
    let printed = node.run(&["user", "add", "li", "--role", "nurse"]).success().stdout;
    let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let cookie = client.post("/api/v1/session", &json!({"name": "li", "password": password})).set_cookie;
    assert!(cookie.contains("; HttpOnly") && cookie.contains("; Secure"), "{cookie}");
    assert_eq!(client.signed_in("li", password).get("/dicom-web/studies").json(), json!([]));
}

#[test]
fn on_a_shared_node_users_see_only_their_own_sites_studies() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let second = "\n[[site]]\nid = \"clinic\"\nlegal_name = \"Clinic\"\nissuer = \"CLINIC\"\nae_title = \"CLINIC\"\n";
    edit_config(&node, |text| text + second);
    node.start();
    let [first, second] = [(1, "SITEA"), (2, "CLINIC")]
        .map(|(seed, issuer)| small_objects(&scratch.folder(issuer), seed, 1, 1, issuer).remove(0));
    node.send(&[&first.file]);
    let (port, file) = (node.dicom.to_string(), second.file.display().to_string());
    dcmtk("storescu", &["-aec", "CLINIC", "127.0.0.1", &port, &file]).success();

    for (site, own, other, issuer) in [("hospital-a", &first, &second, "CLINIC"), ("clinic", &second, &first, "SITEA")]
    {
        let user = Client::new_user(&node, site, &["--role", "physician,registrar", "--site", site]);
        let by_patient = format!("studies?PatientID={}&IssuerOfPatientID={issuer}&PatientName=*a*", other.patient_id);
        for search in ["studies?limit=1", "series", "instances"] {
            let found = user.get(&format!("/dicom-web/{search}")).json().to_string();
            assert!(found.contains(&own.study) && !found.contains(&other.study), "{site} {search}: {found}");
        }
        for search in [by_patient, format!("studies?priorsOf={}", other.study)] {
            assert_eq!(user.get(&format!("/dicom-web/{search}")).json(), json!([]), "{site} {search}");
        }
        let open = |study: &str| user.get(&format!("/dicom-web/studies/{study}/metadata")).status;
        assert_eq!([open(&own.study), open(&other.study)], [200, 404], "{site}");
        assert!(!user.get("/console/status").text.contains(&other.study));
        assert_eq!(user.get("/api/v1/identity/issues").json()["items"], json!([]));
    }
}

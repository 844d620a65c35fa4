//! Two sites on one real node.

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Role, Sample, Scratch, Seat, cases, dcmtk, entries_of, objects,
    run_cases, small_objects, warns,
};

use crate::hl7::feed::{Feed, append_config};
use crate::recognition::studies::text;

const CLINIC: &str = "\n[[site]]\nid = 'clinic'\nlegal_name = 'Clinic'\nissuer = 'CLINIC'\nae_title = 'CLINIC'\n";

fn two_sites_and_a_study() -> (Federation, Sample) {
    let scratch = Scratch::new();
    let node = Node::init(&scratch, ALLIANCE[A]);
    append_config(&node, CLINIC);
    let federation = Federation::of(scratch, vec![node], &[]);
    let node = &federation.nodes[A];
    let sample = small_objects(&federation.scratch.folder("images"), 1, 1, 1, "SITEA").remove(0);
    node.send(&[&sample.file]);
    federation.settle();
    (federation, sample)
}

fn restart_with(node: &mut Node, tables: &str) {
    node.kill();
    append_config(node, tables);
    node.start();
}

#[test]
fn an_added_site_joins_a_lone_node_of_protocol_1_at_a_restart() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    std::fs::remove_file(node.directory.join("federation/activate-protocol")).expect("the founder's marker");
    node.start();
    let before = node.ask(&["members"]);
    assert_eq!(before["protocol"], 1);
    restart_with(&mut node, CLINIC);
    node.await_status("the clinic is a member", |status| !warns(status, "the site clinic"));
    let after = node.ask(&["members"]);
    assert_eq!(after["members"][0]["sites"][1], "Clinic");
    assert_eq!(after["members"][0]["node"], before["members"][0]["node"]);
}

#[test]
fn an_added_site_waits_for_the_core_and_then_registers_its_studies() {
    let mut federation = Federation::found(&[ALLIANCE[A], Seat { role: Role::Member, ..ALLIANCE[B] }], &[]);
    let config = federation.nodes[B].directory.join("tessera.toml");
    let old_config = std::fs::read(&config).expect("the configuration");
    restart_with(&mut federation.nodes[B], CLINIC);
    let (core, shared) = (&federation.nodes[A], &federation.nodes[B]);
    let sample = small_objects(&federation.scratch.folder("images"), 1, 1, 1, "CLINIC").remove(0);
    let (port, file) = (shared.dicom.to_string(), sample.file.display().to_string());
    dcmtk("storescu", &["-aec", "CLINIC", "127.0.0.1", &port, &file]).success();
    let hosting = "consult hosting --site clinic --provider hospital-b --mode whole --responsible li";
    shared.run(&Vec::from_iter(hosting.split(' '))).says("Add a township");

    let status = shared.await_status("the clinic is proposed", |status| warns(status, "tessera approve"));
    let members = core.ask(&["members"]);
    let proposal = members["proposals"][0]["id"].as_str().expect("a proposal");
    assert!(warns(&status, &format!("`tessera approve {proposal}`")), "{status:#}");
    core.run(&["approve", proposal]).success();
    core.await_status("the study is registered", |status| entries_of(status, "study") == 1);
    assert!(!warns(&federation.settle()[B], "the site clinic"));
    assert_eq!(shared.history(&format!("hospital:CLINIC/{}", sample.patient_id)).len(), 1);

    // A backup from before the addition has this configuration.
    std::fs::write(&config, old_config).expect("written");
    restart_with(&mut federation.nodes[B], "\n[[site]]\nid = 'hospital-a'\nlegal_name = 'Twin'\nissuer = 'TWIN'\n");
    federation.nodes[B].await_status("both mistakes are named", |status| {
        warns(status, "clinic belongs to this node but is missing") && warns(status, "another node already represents")
    });
}

fn a_site_fetches_its_siblings_study_with_consent_and_has_every_page((federation, sample): &(Federation, Sample)) {
    let node = &federation.nodes[A];
    let desk = Client::new_user(node, "desk", &["--role", "registrar"]);
    let doctor = Client::new_user(node, "li", &["--role", "physician,registrar,administrator", "--site", "clinic"]);

    let patient = format!("hospital:SITEA/{}", sample.patient_id);
    let fetch = json!({"study": sample.study, "patient": patient, "purpose": "treatment"});
    let study = format!("/dicom-web/studies/{}", sample.study);
    assert_eq!(doctor.post("/api/v1/fetches", &fetch).code(), "holder.denied");
    assert_eq!(doctor.get(&study).status, 404);
    let terms = json!({"patient": patient, "to_site": "clinic", "purpose": "treatment", "days": 30});
    let code = desk.post("/api/v1/consent-codes", &terms).json()["code"].clone();
    doctor.post("/api/v1/consents", &json!({"terms": terms, "code": code})).json();
    doctor.get(&format!("{study}/metadata?patient={patient}&purpose=treatment")).json();
    assert_eq!(doctor.get(&study).status, 200);
    assert!(doctor.get(&format!("/dicom-web/studies?StudyInstanceUID={}", sample.study)).text.contains(&sample.study));
    node.await_status("the ledger has both receipts", |status| entries_of(status, "receipt") == 2);

    for page in ["identity/issues", "quarantine", "hl7/messages", "storage", "contracts"] {
        assert_eq!(doctor.get(&format!("/api/v1/{page}")).status, 200, "{page}");
    }
    let export = federation.scratch.file("export", crate::crosswalk_upload::clean());
    assert_eq!(doctor.upload("/api/v1/crosswalk", &export).status, 200);
    assert_eq!(doctor.get("/api/v1/setup").code(), "auth.shared_node");
    let draft = json!({"name": "directory", "text": "site,name,county", "note": "", "dry_run": true});
    assert_eq!(doctor.post("/api/v1/policy-proposals", &draft).code(), "document.shared_node");
}

fn only_the_first_site_sets_up_what_discloses_nothing(host: &Client, other: &Client) {
    const REFUSED: &str = "auth.shared_node";
    let overview = host.get("/api/v1/setup").json();
    assert_eq!(overview["senders"], json!([]));
    assert!(overview["values"]["hl7.listen"].is_null());
    let change = |key: &str| json!({"version": "", "values": {key: "x"}});
    for (path, body, code) in [
        ("settings", change("consultation.sms_text"), "setup.outdated"),
        ("settings", change("results.webhook"), REFUSED),
        ("settings", change("backup.to"), REFUSED),
        ("settings", json!({"version": "", "values": {}, "unset": ["portal"]}), REFUSED),
        ("sms", json!({"phone": "13800000000"}), "setup.sms_failed"),
        ("checks", json!({"step": "his"}), REFUSED),
    ] {
        assert_eq!(host.post(&format!("/api/v1/setup/{path}"), &body).code(), code, "{body}");
        assert_eq!(other.post(&format!("/api/v1/setup/{path}"), &body).code(), REFUSED, "{body}");
    }
}

#[test]
fn a_site_neither_sees_nor_changes_what_its_sibling_must_review() {
    let scratch = Scratch::new();
    let node = Node::init(&scratch, ALLIANCE[A]);
    append_config(&node, CLINIC);
    let feed = Feed::listed_at(&node, "site = 'hospital-a'");
    let federation = Federation::of(scratch, vec![node], &[]);
    let node = &federation.nodes[A];
    for id in ["P41", "P42"] {
        let object = json!({"StudyInstanceUID": "2.25.41", "PatientID": id, "IssuerOfPatientID": "SITEA"});
        node.send(&[objects(&federation.scratch.folder(id), &[object]).remove(0).file]);
    }
    feed.accepts("ADT^A40", &[crate::hl7::PID, "MRG|P43\n"]);
    let rejected = feed.message("ADT^A47", &["PID|||P1^^^^MR~900^^^^HC\n", "MRG|P2^^^^HC\n"]);
    feed.send(&[(&rejected, "AE", "another type or authority")]);
    let [own, other] = ["hospital-a", "clinic"]
        .map(|site| Client::new_user(node, site, &["--role", "registrar,administrator", "--site", site]));

    only_the_first_site_sets_up_what_discloses_nothing(&own, &other);

    let item = own.get("/api/v1/quarantine").json()["items"][0]["item"].clone();
    let discard = json!({"items": [item], "release": false, "reason": "checked"});
    assert!(other.post("/api/v1/quarantine/decisions", &discard).text.contains("not quarantined"));
    let message = format!("/api/v1/hl7/messages/{}", text(&own.get("/api/v1/hl7/messages").json()["items"][0]["id"]));
    for (method, suffix) in [("GET", ""), ("POST", "/retry"), ("DELETE", "")] {
        assert_eq!(other.send(method, &format!("{message}{suffix}"), None).status, 404, "{method}");
    }
    let undo = json!({"patient": "hospital:SITEA/P43", "reason": "two patients"});
    assert_eq!(other.post("/api/v1/merges/undo", &undo).code(), "identity.other_site");
    for (client, is_shown) in [(own, true), (other, false)] {
        for (reply, part) in [
            (client.get("/api/v1/quarantine"), "P42"),
            (client.get("/api/v1/identity/issues"), "P41"),
            (client.get("/api/v1/hl7/messages"), "A47"),
            (client.post("/api/v1/merges/search", &json!({})), "P43"),
        ] {
            assert_eq!((reply.status, reply.text.contains(part)), (200, is_shown), "{part}: {}", reply.text);
        }
    }
}

fn the_status_counts_only_the_consultations_of_the_users_site((federation, sample): &(Federation, Sample)) {
    let node = &federation.nodes[A];
    node.await_status("documents are active", |_| node.ask(&["members"])["protocol"] != 1);
    let users = ["hospital-a", "clinic"]
        .map(|site| Client::new_user(node, site, &["--role", "physician,administrator", "--site", site]));
    let case = json!({
        "study": sample.study, "service": "hosted", "question": "请阅片", "history": "咳嗽", "agreement": "verbal",
    });
    users[0].post("/api/v1/consultations", &case).json();
    let warning = "1 consultations have no expert";
    node.await_status("the operator is warned", |status| tessera_tests::warns(status, warning));
    assert_eq!(users.map(|it| tessera_tests::warns(&it.get("/api/v1/status").json(), warning)), [true, false]);
}

fn only_the_first_site_sets_the_switches_of_all_sites((federation, _): &(Federation, Sample)) {
    const PATH: &str = "/api/v1/site/switches";
    let node = &federation.nodes[A];
    let [host, other] = [("host.it", "hospital-a"), ("clinic.it", "clinic")]
        .map(|(name, site)| Client::new_user(node, name, &["--role", "administrator", "--site", site]));
    let set = |client: &Client, change: Value| client.send("PUT", PATH, Some(&change));
    let states = |client: &Client| {
        let board = client.get(PATH).json();
        let sites = board["sites"].as_array().expect("sites").iter();
        Value::from_iter(sites.map(|site| json!([site["screening"], site["follow_ups"], site["follow_up_texts"]])))
    };
    let all = ["hospital-a", "clinic"];

    assert_eq!(set(&other, json!({"sites": all, "screening": true})).code(), "auth.shared_node");
    for sites in [json!([]), json!(["clinic", "elsewhere"])] {
        assert!(set(&host, json!({"sites": sites, "screening": true})).text.contains("that this node serves"));
    }
    assert_eq!(states(&host), json!([[false, false, false], [false, false, false]]));

    set(&other, json!({"sites": ["clinic"], "follow_ups": true})).json();
    set(&host, json!({"sites": all, "screening": true, "follow_up_texts": true})).json();
    assert_eq!(states(&host), json!([[true, false, false], [true, true, true]]));
    assert_eq!(states(&other), json!([[true, true, true]]));
    assert_eq!(other.get("/api/v1/site/screening").json()["enabled"], true);
    assert_eq!(other.get("/api/v1/follow-ups/settings").json()["sends_texts"], true);

    for (client, changes) in [(&host, 1), (&other, 2)] {
        let trail = client.post("/api/v1/audit/search", &json!({"user": "host.it"})).json();
        let records = trail["items"].as_array().expect("records").iter();
        assert_eq!(records.filter(|record| record["action"] == "settings_changed").count(), changes, "{trail:#}");
    }
}

#[test]
fn siblings_share_a_study_by_consent_and_count_their_own_consultations() {
    run_cases(
        two_sites_and_a_study(),
        cases![
            a_site_fetches_its_siblings_study_with_consent_and_has_every_page,
            the_status_counts_only_the_consultations_of_the_users_site,
            only_the_first_site_sets_the_switches_of_all_sites
        ],
    );
}

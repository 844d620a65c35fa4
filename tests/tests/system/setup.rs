//! The set-up over HTTP: after `tessera init` and `tessera node`, no command is run and no file is edited.

use std::net::TcpListener;

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, C, Client, Node, Ports, Reply, START_DEADLINE, Scratch, Seat, free_port, objects, wait_until,
};

use crate::recognition::studies::{PATIENT, await_value, chest, list, text};

const PASSWORD: &str = "a long trial password";

struct Hospital {
    node: Node,
    anonymous: Client,
    admin: Client,
}

fn starts(node: &Node) -> usize {
    node.log().matches("the node is running").count()
}

fn free_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

impl Hospital {
    fn new(scratch: &Scratch, seat: Seat) -> Self {
        let mut node = Node::existing(scratch, seat, Ports { dicom: free_port(), http: free_port(), core: 0, peer: 0 });
        let init = format!(
            "init --site {0} --legal-name {0} --issuer {1} --host 127.0.0.1 --http 127.0.0.1:{2} \
             --dicom 127.0.0.1:{3} --accept-unknown-senders --quiet-period-ms 500",
            seat.name, seat.issuer, node.http, node.dicom
        );
        let printed = node.run(&Vec::from_iter(init.split(' '))).success().stdout;
        let (origin, secret) =
            printed.lines().find_map(|it| it.trim().split_once("/console/#/welcome/")).expect("a link");
        node.start();
        wait_until("the first start", START_DEADLINE, || (starts(&node) == 1).then_some(()));
        let mut anonymous = Client::at(origin.to_owned());
        anonymous.options.push("--insecure".to_owned());
        let create = |name: &str, secret: &str| {
            let user = json!({"name": name, "password": PASSWORD, "roles": ["registrar", "physician"]});
            anonymous.post("/api/v1/setup/account", &json!({"secret": secret, "user": user}))
        };
        assert_eq!(create("it", "").code(), "setup.invalid_link");
        create("it", secret).json();
        assert_eq!(create("second", secret).code(), "setup.invalid_link");
        Self { admin: anonymous.clone().signed_in("it", PASSWORD), node, anonymous }
    }

    fn get(&self, path: &str) -> Value {
        self.admin.get(&format!("/api/v1{path}")).json()
    }

    fn post(&self, path: &str, body: Value) -> Reply {
        self.admin.post(&format!("/api/v1{path}"), &body)
    }

    fn restart_by(&mut self, path: &str, body: Value) {
        let before = starts(&self.node);
        self.post(path, body).json();
        wait_until("the restart", START_DEADLINE, || (starts(&self.node) > before).then_some(()));
        self.admin = self.anonymous.clone().signed_in("it", PASSWORD);
    }

    fn change(&self, values: Value) -> Value {
        json!({"version": self.get("/setup")["version"], "values": values})
    }

    fn save(&mut self, values: Value) {
        self.restart_by("/setup/settings", self.change(values));
    }

    #[track_caller]
    fn await_unmet(&self, step: &str, expected: &[&str]) {
        let unmet = || -> Value {
            let checks = self.post("/setup/checks", json!({"step": step})).json();
            list(&checks).iter().filter(|it| it["holds"] == false).map(|it| it["condition"].clone()).collect()
        };
        await_value(step, unmet, |it| list(it) == expected);
    }
}

#[test]
fn three_hospitals_reach_a_recognised_study_over_http() {
    let scratch = Scratch::new();
    let [mut a, mut b, mut c] = [A, B, C].map(|index| Hospital::new(&scratch, ALLIANCE[index]));
    let ticket = b.post("/setup/ticket", json!({"role": "member"})).json()["file"].clone();
    let founding = json!({"name": "县域医共体", "tickets": [ticket]});
    assert_eq!(a.post("/setup/founding", founding.clone()).code(), "setup.no_address");
    a.save(json!({"peer.listen": [free_address()], "core.listen": free_address()}));
    a.restart_by("/setup/founding", founding.clone());

    let invitation = json!({"file": a.get("/invitation")["file"]});
    assert_eq!(b.post("/setup/inspection", invitation.clone()).json()["id"], a.get("/setup")["federation_id"]);
    assert_eq!(b.post("/setup/joining", json!({"file": ticket})).code(), "setup.not_an_invitation");
    b.restart_by("/setup/joining", invitation.clone());
    b.await_unmet("recognition", &["catalogue-confirmed", "encounter-access", "crosswalk-loaded"]);
    c.restart_by("/setup/joining", invitation);
    c.await_unmet("federation", &["admitted", "in-contact"]);
    a.post("/admissions", json!({"file": c.get("/setup/ticket")["file"]})).json();
    c.await_unmet("federation", &[]);
    assert_eq!(a.post("/setup/founding", founding).code(), "setup.already_joined");

    let terms = json!({"with": ["hospital-b"], "purposes": ["treatment"], "hours": 24, "days": 30});
    let contract = a.post("/contracts", terms).json();
    b.await_unmet("contracts", &["contract-in-force", "contracts-answered"]);
    b.post(&format!("/contracts/{}/agreement", text(&contract["contract"])), json!({})).json();
    a.await_unmet("contracts", &[]);
    recognise(&scratch, &a, &c);

    let privacy = || c.post("/policies/text", json!({"name": "privacy-settings"})).json();
    await_value("stricter privacy", privacy, |it| text(&it["text"]).contains("strict_privacy = true"));
}

fn recognise(scratch: &Scratch, holder: &Hospital, orderer: &Hospital) {
    holder.post("/policy-proposals", json!({"name": "access-settings", "text": "encounter_access = true\n"})).json();
    let crosswalk = scratch.file("crosswalk.csv", format!("SITEA,P1,{}\n", PATIENT.replace(':', ",")));
    holder.admin.upload("/api/v1/crosswalk", &crosswalk).json();
    let study = chest("2.25.1");
    let images = objects(&scratch.folder("sent"), &study.slices("SITEA"));
    holder.node.send(&Vec::from_iter(images.into_iter().map(|it| it.file)));
    holder.await_unmet("recognition", &["catalogue-confirmed"]);

    orderer.post("/encounters", json!({"patient": PATIENT, "notice_given": true})).json();
    let order = || orderer.post("/recognition/checks", json!({"patient": PATIENT, "item": "CT-CHEST"})).json();
    let check = await_value("a recognisable study", order, |it| it["state"] == "recognisable");
    let fetched = orderer.post("/fetches", json!({"study": study.uid, "patient": PATIENT, "purpose": "recognition"}));
    assert_eq!(fetched.status, 204, "{}", fetched.text);
    let decision = format!("/recognition/prompts/{}/decision", text(&check["prompt"]["id"]));
    assert_eq!(orderer.post(&decision, json!({"accept": true})).json()["decision"]["accepted"], true);
}

#[test]
fn an_sms_gateway_is_saved_and_tried() {
    let (scratch, (url, _requests)) = (Scratch::new(), crate::consultation::webhook());
    let mut hospital = Hospital::new(&scratch, ALLIANCE[A]);
    let send = |hospital: &Hospital, phone: &str| hospital.post("/setup/sms", json!({"phone": phone}));
    hospital.save(json!({"consultation.sms_url": url, "consultation.sms_secret_file": "TOKEN"}));
    assert!(!hospital.get("/setup").to_string().contains("TOKEN"));
    assert_eq!(send(&hospital, "120").code(), "setup.invalid_setting");
    assert_eq!(send(&hospital, "13800000000").code(), "setup.sms_failed");
    assert_eq!(send(&hospital, "13800000000").status, 200);
    hospital.save(json!({"consultation.sms_success": "OK"}));
    assert_eq!(send(&hospital, "13800000000").code(), "setup.sms_failed");
}

#[test]
fn a_refused_kind_of_text_is_a_finding_until_its_own_trial_passes() {
    let scratch = Scratch::new();
    let (url, requests) = crate::consultation::webhook();
    let mut hospital = Hospital::new(&scratch, ALLIANCE[A]);
    hospital.save(json!({"consultation.sms_url": url, "sms.emergency_body": r#"{"to":"{phone}","id":"SMS_2"}"#}));
    // The gateway refuses its first request.
    for (kind, is_sent, warns) in [("emergency", false, true), ("critical", true, true), ("emergency", true, false)] {
        let reply = hospital.post("/setup/sms-trials", json!({"phone": "13800000000", "kind": kind}));
        let (_, body) = requests.recv_timeout(tessera_tests::WORK_DEADLINE).expect("a request");
        assert_eq!((reply.status == 200, body["id"] == "SMS_2"), (is_sent, kind == "emergency"));
        assert_eq!(hospital.get("/status")["findings"].to_string().contains("sms.refused"), warns);
    }
}

#[test]
fn films_by_text_are_off_until_a_site_turns_them_on() {
    let scratch = Scratch::new();
    let (url, requests) = crate::consultation::webhook();
    let mut hospital = Hospital::new(&scratch, ALLIANCE[A]);
    hospital.save(json!({
        "consultation.sms_url": url,
        "sms.film_body": r#"{"to":"{phone}","link":"{link}"}"#,
        "portal.listen": free_address(),
        "portal.public_url": "http://127.0.0.1/film",
    }));
    let board = hospital.get("/site/switches");
    assert_eq!([&board["has_film_gateway"], &board["sites"][0]["film_texts"]], [true, false]);
    hospital.post("/setup/film-sms-trials", json!({"phone": "13800000000"}));
    let (_, body) = requests.recv_timeout(tessera_tests::WORK_DEADLINE).expect("a request");
    assert_eq!(body["link"], "http://127.0.0.1/film/#f=0123456789ab.0123456789abcdefghijkl");
}

#[test]
fn settings_are_tried_audited_and_taken_back_if_the_node_cannot_start() {
    let scratch = Scratch::new();
    let mut hospital = Hospital::new(&scratch, ALLIANCE[A]);
    let file = hospital.node.directory.join("tessera.toml");
    let stored = || std::fs::read_to_string(&file).expect("the configuration");
    let (before, taken, backups) = (stored(), free_address(), scratch.folder("backups"));
    // The node cannot try a port that it holds itself.
    let untried = format!("127.0.0.2:{}", hospital.node.dicom);
    let _held = [&taken, &untried].map(|address| TcpListener::bind(address).expect("a free port"));
    for (values, code) in [
        (json!({"dicom.listen": "nowhere"}), "setup.invalid_setting"),
        (json!({"dicom.listen": taken}), "setup.cannot_listen"),
        (
            json!({"portal.listen": free_address(), "portal.public_url": "https://127.0.0.1"}),
            "setup.portal_without_https",
        ),
        (json!({"backup.to": hospital.node.directory}), "setup.cannot_back_up"),
        (json!({"off_site.directory": hospital.node.directory}), "setup.cannot_copy"),
    ] {
        assert_eq!(hospital.post("/setup/settings", hospital.change(values)).code(), code);
    }
    let settings = hospital.node.directory.join("settings");
    let pem = |name: &str| std::fs::read_to_string(settings.join(name)).expect("PEM");
    let other_host = json!({"host": "127.0.0.2", "certificate": pem("console.crt"), "key": pem("console.key")});
    assert_eq!(hospital.post("/setup/https", other_host).code(), "setup.invalid_certificate");

    hospital.save(json!({"dicom.listen": untried}));
    assert!(hospital.get("/setup")["failure"].is_string());
    assert_eq!(stored(), before);

    let outdated = hospital.change(json!({"dicom.ae_title": "OTHER"}));
    let first = pem("console.crt");
    hospital.restart_by("/setup/https", json!({"host": "127.0.0.1", "self_signed": true}));
    let second = pem("console.crt");
    assert_ne!(first, second);
    hospital.restart_by("/setup/https", json!({"host": "127.0.0.1"}));
    assert_eq!(pem("console.crt"), second);
    assert_eq!(hospital.post("/setup/https", json!({"host": "127.0.0.2"})).code(), "setup.certificate_of_other_host");
    assert_eq!(hospital.post("/setup/settings", outdated).code(), "setup.outdated");
    hospital.await_unmet("https", &["certificate-trusted"]);
    hospital.save(json!({"backup.to": backups, "backup.passphrase_file": PASSWORD}));
    hospital.await_unmet("backups", &["backup-drilled"]);
    assert_eq!(hospital.get("/storage")["off_site"][0]["location"], json!(backups.join("continuous")));
    let trail = hospital.post("/audit/search", json!({})).text;
    assert!(trail.contains("backup.to") && !trail.contains(PASSWORD) && !trail.contains("PRIVATE"), "{trail}");
}

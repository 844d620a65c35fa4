//! Peer review between real nodes: the draw, what an assignment opens, findings, and the delivery of its messages.

use serde_json::{Value, json};
use tessera_tests::{A, B, C, Client, Federation, Node, Reply, Scratch, days_ago};

use crate::recognition::SEATS;
use crate::recognition::studies::{PATIENT, SLICES, await_value, chest, list, store, text};

const ASSIGNMENTS: &str = "/api/v1/peer-review/assignments";
const STUDIES: [&str; 6] = ["2.25.1", "2.25.2", "2.25.3", "2.25.4", "2.25.5", "2.25.6"];

fn agree_on_review(federation: &Federation, holder: usize, reviewers: usize) {
    let other = &federation.nodes[reviewers];
    let contract = ["contract", "propose", "--with", other.seat.name, "--purpose", "quality-review", "--hours", "24"];
    federation.nodes[holder].run(&contract).success();
    federation.settle();
    other.run(&["contract", "agree", text(&other.ask(&["contract", "list"])[0]["contract"])]).success();
    federation.settle();
}

/// Returns the assignments.
fn draw(holder: &Node, reviewer: &str, options: &[&str]) -> Vec<Value> {
    let period = ["peer-review", "draw", "--from", &days_ago(30), "--until", &days_ago(0), "--reviewer", reviewer];
    list(&holder.ask(&[&period[..], options].concat())["assignments"]).to_vec()
}

fn studies_of(assignments: &[Value]) -> Vec<&str> {
    assignments.iter().map(|it| text(&it["study_uid"])).collect()
}

/// Waits until a node lists the assignment as wanted, with nothing left to deliver.
#[track_caller]
fn await_assignment(node: &Node, assignment: &Value, is_wanted: impl Fn(&Value) -> bool) -> Value {
    let listed = || {
        let all = node.ask(&["peer-review", "list"]);
        list(&all).iter().find(|it| it["id"] == assignment["id"]).cloned().unwrap_or_default()
    };
    await_value(&format!("an assignment at {}", node.seat.name), listed, |it| {
        it["undelivered"] == false && is_wanted(it)
    })
}

/// A reviewer may not look up patients, so a copy that is here cannot be matched to the patient whom a request names.
fn is_refusal(reply: &Reply) -> bool {
    [403, 404, 410].contains(&reply.status) || reply.code() == "access.patient_unverified"
}

struct Reviewer(Client);

impl Reviewer {
    fn new(node: &Node, name: &str) -> Self {
        Self(Client::new_user(node, name, &["--role", "quality-reviewer"]))
    }

    fn post(&self, assignment: &Value, action: &str, body: &Value) -> Reply {
        self.0.post(&format!("{ASSIGNMENTS}/{}/{action}", text(&assignment["id"])), body)
    }

    fn fetch(&self, assignment: &Value) -> Reply {
        self.post(assignment, "fetches", &json!({}))
    }

    #[track_caller]
    fn opens(&self, assignment: &Value) {
        let fetched = self.fetch(assignment);
        assert_eq!(fetched.status, 204, "{}", fetched.text);
        let metadata = self.0.get(&format!("/dicom-web/studies/{}/metadata", text(&assignment["study_uid"]))).json();
        assert_eq!(list(&metadata).len(), SLICES as usize);
    }

    /// Neither the study's images nor its reports can be had in any of the ordinary ways.
    #[track_caller]
    fn is_refused(&self, study: &str) {
        let request = json!({"study": study, "patient": PATIENT, "purpose": "quality-review"});
        for route in ["/api/v1/fetches", "/api/v1/reports/search"] {
            let reply = self.0.post(route, &request);
            assert!(is_refusal(&reply), "{route} for {study}: {} {}", reply.status, reply.text);
        }
        let reply = self.0.get(&format!("/dicom-web/studies/{study}/metadata"));
        assert!(is_refusal(&reply), "{study}: {} {}", reply.status, reply.text);
    }
}

#[test]
fn an_assignment_opens_one_study_to_one_reviewer_until_it_ends() {
    let federation = Federation::found(&SEATS[..2], &[]);
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    store(&federation, A, &STUDIES.map(chest));
    let [wang, chen] = ["wang", "chen"].map(|name| Reviewer::new(b, name));
    let (from, until) = (days_ago(30), days_ago(0));
    a.run(&[
        "peer-review",
        "draw",
        "--from",
        &from,
        "--until",
        &until,
        "--count",
        "1",
        "--reviewer",
        "wang@hospital-b",
    ])
    .exits_with(1)
    .says("no contract");
    agree_on_review(&federation, A, B);
    wang.is_refused(STUDIES[0]);

    let preview = |seed| draw(a, "wang@hospital-b", &["--count", "6", "--seed", seed, "--dry-run"]);
    let ranked = preview("2026-Q4");
    assert_eq!(studies_of(&preview("2026-Q4")), studies_of(&ranked));
    assert_ne!(studies_of(&preview("2027-Q1")), studies_of(&ranked));
    assert_eq!(a.ask(&["peer-review", "list"]), json!([]), "a dry run assigns nothing");
    let [drawn, again] = [(); 2].map(|()| draw(a, "wang@hospital-b", &["--count", "2", "--seed", "2026-Q4"]));
    assert_eq!([studies_of(&drawn), studies_of(&again)], [studies_of(&ranked[..2]), studies_of(&ranked[..2])]);
    for assignment in &drawn {
        await_assignment(b, assignment, |it| it["state"] == "open");
        wang.opens(assignment);
    }
    assert_eq!(list(&wang.0.get(ASSIGNMENTS).json()).len(), 2, "repeating a draw assigns nothing more");
    wang.is_refused(text(&ranked[2]["study_uid"]));

    let [reviewed, cancelled] = [&drawn[0], &drawn[1]];
    assert_eq!(chen.0.get(ASSIGNMENTS).json(), json!([]));
    assert_eq!(chen.fetch(reviewed).code(), "peer_review.not_found");
    assert_eq!(chen.post(reviewed, "finding", &json!({"grade": "甲"})).code(), "peer_review.not_found");
    chen.is_refused(text(&reviewed["study_uid"]));

    a.run(&["peer-review", "cancel", text(&cancelled["id"])]).success();
    await_assignment(b, cancelled, |it| it["state"] == "cancelled");
    a_finding_is_rectified(&federation, &wang, reviewed);
    for ended in &drawn {
        assert_eq!(wang.fetch(ended).code(), "peer_review.closed");
        wang.is_refused(text(&ended["study_uid"]));
    }

    let misaddressed = draw(a, "nobody@hospital-b", &["--count", "1"]);
    await_assignment(a, &misaddressed[0], |it| it["state"] == "declined");
}

fn a_finding_is_rectified(federation: &Federation, reviewer: &Reviewer, assignment: &Value) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let rectify =
        || a.run(&["peer-review", "rectify", text(&assignment["id"]), "--action", "已培训", "--user", "zhao"]);
    rectify().exits_with(1).says("no open rectification item");
    assert_eq!(reviewer.post(assignment, "finding", &json!({"grade": "丙"})).code(), "peer_review.invalid_finding");
    let sent =
        reviewer.post(assignment, "finding", &json!({"grade": "丙", "problem": "肺尖未包全", "days": 14})).json();

    let found = await_assignment(a, assignment, |it| it["state"] == "reviewed");
    assert_eq!([&found["finding"]["grade"], &found["finding"]["problem"]], ["C", "肺尖未包全"]);
    let (item, due) = (&found["rectification"], &sent["rectification"]["due"]);
    assert_eq!([&item["due"], &item["overdue"], &item["action"]], [due, &json!(false), &Value::Null]);
    assert!(text(due) > days_ago(0).as_str(), "{due} is not in the future");
    rectify().success();
    await_assignment(b, assignment, |it| {
        it["rectification"]["action"] == "已培训" && it["rectification"]["by"] == "zhao"
    });
    rectify().exits_with(1).says("no open rectification item");
}

/// Hospitals B and C listen on no port, so they reach each other only through hospital A.
fn found_with_relay() -> Federation {
    let scratch = Scratch::new();
    let seats = [SEATS[A], SEATS[B].dials_out_only(), SEATS[C].dials_out_only()];
    let nodes = seats.map(|seat| Node::init(&scratch, seat));
    nodes[A].configure(&[("carries", "true")]);
    nodes[B..].iter().for_each(|node| node.configure(&[("relays", r#"["hospital-a"]"#)]));
    Federation::of(scratch, nodes.into(), &[])
}

#[test]
fn messages_outlast_outages_and_arrive_once_through_a_relay() {
    let mut federation = found_with_relay();
    store(&federation, B, &[chest(STUDIES[0])]);
    agree_on_review(&federation, B, C);
    let added = federation.nodes[C].run(&["user", "add", "wang", "--role", "quality-reviewer"]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let restart = |node: &mut Node| {
        node.kill();
        node.start();
    };
    let only_assignment = |node: &Node| match list(&node.ask(&["peer-review", "list"])) {
        [only] => only.clone(),
        all => panic!("{} lists {all:#?}", node.seat.name),
    };

    federation.nodes[C].kill();
    let assignment = draw(&federation.nodes[B], "wang@hospital-c", &["--count", "1"]).remove(0);
    restart(&mut federation.nodes[B]);
    assert_eq!(only_assignment(&federation.nodes[B])["undelivered"], true);
    federation.nodes[C].start();
    await_assignment(&federation.nodes[B], &assignment, |it| it["state"] == "open");
    assert_eq!(only_assignment(&federation.nodes[C])["id"], assignment["id"]);
    federation.nodes[A].await_status("a relayed connection", |it| it["carried"]["circuits"].as_u64() > Some(0));
    federation.nodes[B].await_status("a place at the relay", |it| it["relays"][0]["state"] == "held");
    federation.settle();
    let reviewer = Reviewer(Client::anonymous(&federation.nodes[C]).signed_in("wang", password));
    reviewer.opens(&assignment);

    federation.nodes[B].kill();
    let sent = reviewer.post(&assignment, "finding", &json!({"grade": "甲"})).json();
    assert_eq!((&sent["undelivered"], &sent["rectification"]), (&json!(true), &Value::Null));
    restart(&mut federation.nodes[C]);
    federation.nodes[B].start();
    for node in [C, B] {
        await_assignment(&federation.nodes[node], &assignment, |it| it["state"] == "reviewed");
        assert_eq!(only_assignment(&federation.nodes[node])["finding"], sent["finding"]);
    }
}

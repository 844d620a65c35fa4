//! Starts the stored federation and collects its answers, by command line, control socket and HTTP.

use serde_json::{Map, Value, json};
use tessera_tests::{A, B, C, Federation, Node, curl, data_sets, retrieve, tessera};

use super::comparison::FRESH;
use super::fixture::{DENIED, ERASED, LINKED, REVOKED, WITH_CODE, image, send};

const REGULATOR: usize = 3;
const USER: &str = "test-physician";
const STUDY: &str = "/dicom-web/studies/2.25.101";

type Answers = Map<String, Value>;

/// Starts all nodes, lets the outbox drain, reads everything, and then continues to work.
pub fn resume(federation: &mut Federation, inputs: &Value) -> Value {
    let export = federation.scratch.path().join("export").display().to_string();
    tessera(&["verify", "--witnesses-min", "1", &export]).success();
    federation.nodes.iter_mut().for_each(Node::start);
    federation.settle();
    let mut answers = Answers::new();
    read_by_commands(federation, inputs, &mut answers);
    read_by_http(federation, &mut answers);
    continue_work(federation, inputs, &mut answers);
    federation.nodes[A].run(&["export", &export]).success();
    tessera(&["verify", &export]).success();
    answers.into()
}

/// Starts one core node from the copy, as after a restore from backup. It does not vote, and serves what it has.
pub fn restore(federation: &mut Federation) -> Value {
    let node = &mut federation.nodes[A];
    node.start();
    let status = node.status().expect("it answers");
    assert!(status["leader"].is_null() && status["outbox_pending"].as_u64() > Some(0), "{status:#}");
    json!({"studies": status["studies"], "objects": status["objects"], "instances": node.instances("2.25.101")})
}

fn read_by_commands(federation: &Federation, inputs: &Value, answers: &mut Answers) {
    let all_connected =
        |status: &Value| status["peers"].as_array().expect("peers").iter().all(|p| p["connected"] == true);
    federation.nodes[A].await_status("connections to all nodes", all_connected);
    let mut ask = |node: usize, arguments: &[&str]| {
        let node = &federation.nodes[node];
        answers.insert(format!("{}: {}", node.seat.name, arguments.join(" ")), node.ask(arguments));
    };
    ask(A, &["status"]);
    ask(A, &["members"]);
    ask(A, &["lookups", "--id", ERASED]);
    ask(A, &["quarantine"]);
    ask(A, &["quarantine", "--decided"]);
    ask(A, &["quarantine", "show", inputs["item"].as_str().expect("an ID")]);
    ask(B, &["contract", "list"]);
    for id in [LINKED, REVOKED, DENIED, ERASED] {
        ask(A, &["history", "--id", id]);
        ask(C, &["history", "--id", id]);
    }
    ask(B, &["history", "--id", "hospital:SITEB/B1"]);
    ask(B, &["consent", "list", "--id", LINKED]);
    for id in [REVOKED, DENIED] {
        let mut consents = federation.nodes[A].ask(&["consent", "list", "--id", id]);
        // The release dated a revocation by when a site first listed it, so these two are compared by type.
        for consent in consents.as_array_mut().expect("consents") {
            let times = [consent["recorded_at"].take(), consent["effective_at_latest"].take()];
            consent[format!("{FRESH}times")] = json!(times);
        }
        answers.insert(format!("consents of {id}"), consents);
    }
    let counted = |status: &Value| status["volumes"][0]["examinations"].as_u64() >= Some(2);
    let volumes = federation.nodes[REGULATOR].await_status("the volumes", counted)["volumes"].take();
    answers.insert(format!("{FRESH}volumes"), volumes);
    let findings = serde_json::from_str::<Value>(&federation.nodes[A].run(&["doctor", "--json"]).stdout).expect("JSON");
    let mut finding = findings[0].clone();
    // It names the node's directory.
    finding["says"] = finding["says"].is_string().into();
    answers.insert(format!("{FRESH}doctor"), finding);
}

/// Status, media type and, where it is JSON, body of an HTTP response.
fn http(node: &Node, path: &str, arguments: &[&str]) -> Value {
    let [body, status, content_type] = curl(&node.url(path), arguments, ["%{http_code}", "%{content_type}"]);
    let media_type = content_type.split(';').next().unwrap_or_default();
    let body = serde_json::from_str::<Value>(&body).ok().filter(|_| status == "200");
    json!({"status": status, "media_type": media_type, "body": body})
}

fn read_by_http(federation: &Federation, answers: &mut Answers) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let series = format!("{STUDY}/series/2.25.101.1");
    let instance = format!("{series}/instances/2.25.101.1.1");
    let fixed = ["/", "/console/status", "/console/console.css", "/console/console.js", "/app-config.js"];
    let searches = ["studies?PatientID=A1", "series?PatientID=A2", "instances?PatientID=A2", "studies/2.25.9/metadata"];
    let paths = (fixed.map(str::to_owned).into_iter())
        .chain(searches.map(|search| format!("/dicom-web/{search}")))
        .chain(["", "/series", "/instances", "/metadata"].map(|rest| format!("{STUDY}{rest}")))
        .chain(["", "/instances", "/metadata"].map(|rest| format!("{series}{rest}")))
        .chain(["", "/metadata", "/frames/1", "/bulkdata/7FE00010"].map(|rest| format!("{instance}{rest}")));
    answers.extend(paths.map(|path| (format!("GET {path}"), http(a, &path, &[]))));

    let post = |path: &str, form: Value| http(b, path, &["--json", &form.to_string()]);
    answers.insert("POST /console/history".into(), post("/console/history", json!({"id": LINKED, "user": USER})));
    let form = json!({"study": "2.25.101", "id": LINKED, "purpose": "treatment", "user": USER});
    answers.insert(format!("{FRESH}POST /console/fetch"), post("/console/fetch", form));

    for (name, node, studies) in [("own studies", a, &["2.25.101", "2.25.107"][..]), ("working copy", b, &["2.25.101"])]
    {
        let files = retrieve(&node.url("/dicom-web"), studies, &federation.scratch.folder(name));
        let hashes: Answers =
            data_sets(&files).into_values().map(|set| (set.sop_instance, set.sha256.into())).collect();
        answers.insert(format!("hashes of the {name}"), hashes.into());
    }
}

/// The last line of the answer to a call on the control socket.
fn call(node: &Node, route: &str, request: &Value) -> Value {
    let socket = node.directory.join("node.sock").display().to_string();
    let arguments = ["--unix-socket", &socket, "--json", &request.to_string()];
    let [body, status, _] = curl(&format!("http://localhost{route}"), &arguments, ["%{http_code}", "%{content_type}"]);
    assert_eq!(status, "200", "{route}: {body}");
    serde_json::from_str(body.lines().last().expect("an answer")).expect("JSON")
}

/// Uses the stored consents, code and keys for new work, with the request bodies that the released commands send.
fn continue_work(federation: &Federation, inputs: &Value, answers: &mut Answers) {
    let mut step = |name: &str, node: usize, route: &str, request: Value, outcome: &str| {
        let answer = call(&federation.nodes[node], route, &request);
        assert!(answer.get(outcome).is_some(), "{name}: {answer}");
        answers.insert(format!("{FRESH}{name}"), answer);
        federation.settle();
    };
    let fetch = |study: &str, id: &str| json!({"study": study, "id": id, "purpose": "treatment", "user": USER});
    step("fetch on the stored consent", B, "/fetch", fetch("2.25.107", LINKED), "done");
    step("fetch after the stored revocation", B, "/fetch", fetch("2.25.103", REVOKED), "error");
    step("fetch after the stored denial", B, "/fetch", fetch("2.25.104", DENIED), "error");
    let mut terms = json!({"id": WITH_CODE, "to_site": "hospital-b", "purpose": "treatment", "days": 30});
    step("code", A, "/consent/code", terms.clone(), "done");
    terms["patient_code"] = inputs["code"].clone();
    step("grant with the stored code", B, "/consent/grant", terms, "done");
    step("fetch on that grant", B, "/fetch", fetch("2.25.106", WITH_CODE), "done");
    step("revocation of the stored consent", B, "/consent/revoke", json!({"consent": inputs["consent"]}), "done");
    step("crosswalk", A, "/crosswalk", json!({"csv": "SITEA,A5,passport,CHN/E00000005\n"}), "done");
    step("import", A, "/import", json!({"paths": [federation.scratch.folder("empty")]}), "done");
    step("erasure", A, "/erase", json!({"study": "2.25.104", "reason": "test", "by": USER}), "done");
    let contract = json!({"with": ["hospital-c"], "purposes": ["treatment"], "hours": 1, "days": 1});
    step("contract", A, "/contract/propose", contract, "done");
    step("approval", B, "/membership", json!({"Quota": {"node": "hospital-b", "times": 2}}), "done");
    step("history", C, "/history", json!({"id": "passport:CHN/E00000005"}), "done");

    send(federation, A, &[image(113, "SITEA", "A1", "一")]);
    federation.settle();
    answers.insert("studies of the linked patient".into(), federation.nodes[C].history(LINKED).len().into());
}

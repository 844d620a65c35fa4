//! Transfers that nobody attends: they complete after restarts of both ends, unless they were stopped.

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Role, Sample, Scratch, Seat, WORK_DEADLINE, assert_same_data_sets,
    ct_study, large_object, wait_until,
};

const PATIENT: &str = "hospital:SITEA/P1";
const OBJECTS: usize = 24;

/// Hospitals A and B, and B's `[transfers]` section.
fn hospitals(transfers: &str) -> Federation {
    let scratch = Scratch::new();
    let nodes = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)].map(|seat| Node::init(&scratch, seat));
    nodes[B].replace_section("transfers", transfers);
    Federation::of(scratch, nodes.into(), &[])
}

fn listed(node: &Node, study: &str) -> Option<Value> {
    node.ask(&["transfer", "list"])["transfers"].as_array()?.iter().find(|it| it["study"] == study).cloned()
}

fn await_transfer(node: &Node, study: &str, what: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
    wait_until(what, WORK_DEADLINE, || listed(node, study).filter(&is_wanted))
}

fn id(transfer: &Value) -> &str {
    transfer["id"].as_str().expect("an ID")
}

fn fetch_request(study: &str) -> Value {
    json!({"study": study, "patient": PATIENT, "purpose": "treatment", "wait": "viewable"})
}

/// Returns the transfer, once it has stopped.
fn cancel_while_viewing(node: &Node, study: &str, colleague: &Client) -> Value {
    let doctor = Client::new_user(node, "li", &["--role", "physician"]);
    assert_eq!(doctor.post("/api/v1/fetches", &fetch_request(study)).status, 204);
    let transfer = listed(node, study).expect("a transfer");
    assert_eq!([&transfer["state"], &transfer["priority"], &transfer["user"]], ["running", "reader", "li"]);
    let path = format!("/api/v1/transfers/{}", id(&transfer));
    let reviewer = Client::new_user(node, "qa", &["--role", "quality-reviewer"]);
    assert_eq!(reviewer.get("/api/v1/transfers").json()["transfers"], json!([]));
    assert_eq!(reviewer.post(&format!("{path}/cancel"), &json!({})).code(), "transfer.not_found");
    assert_eq!(colleague.get(&path).json()["patient"], PATIENT);
    assert_eq!(colleague.post(&format!("{path}/cancel"), &json!({})).code(), "transfer.not_yours");
    doctor.post(&format!("{path}/cancel"), &json!({})).json()
}

#[test]
fn a_transfer_completes_by_itself_after_a_restart_of_each_end() {
    let mut federation = hospitals("download_limit_mbit = 4\ncompression = 'always'");
    let make = |(seed, objects): (u32, usize)| {
        ct_study(&federation.scratch.folder(&format!("ct{seed}")), seed, &vec![1; objects], ["SITEA", "P1"], &[])
    };
    let studies: [Vec<Sample>; 3] = [(1, OBJECTS), (2, OBJECTS), (3, 1)].map(make);
    let [kept, cancelled, disabled] = studies.each_ref().map(|it| it[0].study.as_str());
    federation.nodes[A].send(&Vec::from_iter(studies.iter().flatten().map(|it| &it.file)));
    federation.settle();

    let node = &federation.nodes[B];
    node.run(&["fetch", "no UID", "--id", PATIENT, "--background"]).exits_with(1);
    let started = node.ask(&["fetch", kept, "--id", PATIENT, "--background"]);
    node.run(&["transfer", "watch", id(&started)]).exits_with(1).says("refused by");
    federation.allow(A, B, PATIENT);
    assert_eq!(listed(node, kept).expect("a transfer")["state"], "failed", "a denial is not retried");
    let colleague = Client::new_user(node, "wang", &["--role", "physician"]);
    let stopped = cancel_while_viewing(node, cancelled, &colleague);
    node.run(&["transfer", "retry", id(&started)]).success();
    let running = await_transfer(node, kept, "an estimate", |it| it["remaining_s"].is_u64() && it["objects_done"] != 0);
    assert!(running["compression_ratio"].as_f64() > Some(1.5) && running["link_bytes_per_s"].is_u64(), "{running:#}");

    federation.nodes[A].kill();
    let node = &federation.nodes[B];
    let open = |study| colleague.post("/api/v1/fetches", &fetch_request(study));
    std::thread::scope(|scope| {
        let absent = scope.spawn(|| open(disabled));
        let waiting = await_transfer(node, kept, "the attempt to fail", |it| it["state"] == "waiting");
        assert_eq!(waiting["error_code"], "disclosure.transfer_failed");
        assert_eq!(open(kept).status, 204, "what has arrived can be viewed");
        let failed = absent.join().expect("no panic");
        assert!(failed.status == 502 && failed.text.contains("continues in the background"), "{}", failed.text);
    });
    node.run(&["user", "set", "wang", "--disable"]).success();

    federation.nodes[B].kill();
    federation.nodes[B].replace_section("transfers", "");
    federation.nodes[B].start();
    let lookups = |node: &Node| node.ask(&["lookups", "--id", PATIENT])["lookups"].clone();
    let before = lookups(&federation.nodes[B]);
    await_transfer(&federation.nodes[B], kept, "three probes", |it| it["next_retry_in_s"].as_u64() > Some(2));
    assert_eq!(lookups(&federation.nodes[B]), before, "nobody is looked up while the holder is unreachable");
    federation.nodes[A].start();

    let node = &federation.nodes[B];
    let done = node.ask(&["transfer", "watch", id(&started)]);
    assert!(done["objects_done"] == OBJECTS && done["bytes_resumed"].as_u64() > Some(0), "{done:#}");
    let refused = await_transfer(node, disabled, "the disabled user's transfer to end", |it| it["state"] == "failed");
    assert_eq!(refused["error_code"], "transfer.user_changed");
    let still = listed(node, cancelled).expect("a transfer");
    assert_eq!([&still["state"], &still["attempts"]], [&json!("cancelled"), &stopped["attempts"]]);
    node.run(&["transfer", "cancel", id(&started)]).exits_with(1).says("already completed");
    let folder = federation.scratch.folder("fetched");
    let again = node.ask(&["fetch", kept, "--id", PATIENT, "--to", &folder.display().to_string()]);
    assert_eq!(again["resumed_bytes"], again["bytes"]);
    assert_same_data_sets(&folder, &studies[0]);

    federation.nodes[A].run(&["erase", kept, "--reason", "registered by mistake"]).success();
    wait_until("the erased study's transfer to be deleted", WORK_DEADLINE, || {
        listed(node, kept).is_none().then_some(())
    });
}

#[test]
fn a_sixth_reader_takes_the_place_of_the_first() {
    let federation = hospitals("download_limit_mbit = 1");
    let file = |seed| federation.scratch.path().join(format!("large{seed}.dcm"));
    let studies = Vec::from_iter((1..=6).map(|seed| large_object(&file(seed), seed, 2, "P1", "SITEA")));
    federation.nodes[A].send(&studies);
    federation.settle();
    federation.allow(A, B, PATIENT);
    let node = &federation.nodes[B];
    let doctor = Client::new_user(node, "li", &["--role", "physician"]);
    for sample in &studies {
        assert_eq!(doctor.post("/api/v1/fetches", &fetch_request(&sample.study)).status, 204);
    }
    let state = |sample: &Sample| listed(node, &sample.study).expect("a transfer")["state"].clone();
    assert_eq!([0, 1, 5].map(|at| state(&studies[at])), ["queued", "running", "running"]);
    node.run(&["transfer", "cancel", id(&listed(node, &studies[1].study).expect("a transfer"))]).success();
    await_transfer(node, &studies[0].study, "the first to resume", |it| it["state"] == "running");
}

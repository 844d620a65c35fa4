//! Times what the renewal of a lease adds to opening a working copy: `make bench-lease`.

use serde_json::json;
use tessera_tests::{A, ALLIANCE, B, Client, Federation, Network, Node, Scratch, curl, forward_web_port, objects};

const ROUND_TRIP_MS: u32 = 100;
const STUDIES: usize = 30;
const PATIENT: &str = "hospital:SITEA/P1";

fn median(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    times[times.len() / 2]
}

fn opening_ms(node: &Node, user: &Client, study: usize) -> f64 {
    let options = Vec::from_iter(user.options.iter().map(String::as_str));
    let url = node.url(&format!("/dicom-web/studies/2.25.{study}/metadata"));
    let [text, status, seconds] = curl(&url, &options, ["%{http_code}", "%{time_total}"]);
    assert_eq!(status, "200", "{text}");
    seconds.parse::<f64>().expect("seconds") * 1e3
}

fn main() {
    let scratch = Scratch::new();
    let mut network = Network::new(&scratch, 3);
    let nodes = (0..3).map(|at| Node::init_at(Some(network.place(at)), &scratch, ALLIANCE[at])).collect();
    let federation = Federation::of(scratch, nodes, &[]);
    let study = |number: usize| {
        json!({"StudyInstanceUID": format!("2.25.{number}"), "PatientID": "P1", "IssuerOfPatientID": "SITEA",
            "Modality": "CT"})
    };
    let samples = objects(&federation.scratch.folder("images"), &Vec::from_iter((1..=STUDIES).map(study)));
    federation.nodes[A].send(&Vec::from_iter(samples.iter().map(|sample| &sample.file)));
    federation.settle();
    federation.allow(A, B, PATIENT);
    let requester = &federation.nodes[B];
    let _forwarders = forward_web_port(requester, &federation.scratch);
    let [fetcher, colleague] = ["li", "wang"].map(|name| Client::new_user(requester, name, &["--role", "physician"]));
    for number in 1..=STUDIES {
        let request = json!({"study": format!("2.25.{number}"), "patient": PATIENT, "purpose": "treatment"});
        assert_eq!(fetcher.post("/api/v1/fetches", &request).status, 204);
        opening_ms(requester, &fetcher, number);
    }
    network.distant(A, ROUND_TRIP_MS / 2);
    federation.settle();

    // The colleague has no lease until the first opening.
    let renewing = median((1..=STUDIES).map(|number| opening_ms(requester, &colleague, number)).collect());
    let leased = median((1..=STUDIES).map(|number| opening_ms(requester, &colleague, number)).collect());
    let round_trips = (renewing - leased) / f64::from(ROUND_TRIP_MS);
    println!("opening a working copy, {ROUND_TRIP_MS} ms round trip to its holder, median of {STUDIES} studies");
    println!("with a renewal {renewing:.1} ms, with a lease {leased:.1} ms: {round_trips:.2} round trips (target: 1)");
}

//! Two Orthanc servers at the ends of a link, one of which sends a study to the other.

use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{Orthanc, Place, Sample};

use super::link::{Cost, Link, run_timed};

/// Sends the study with `POST /peers/{id}/store`, which gzips each instance if `compress` is set.
pub fn transfer(link: &Link, study: &[Sample], compress: bool) -> Cost {
    let [here, there] = link.places();
    let settings = json!({"RemoteAccessAllowed": true, "SyncStorageArea": true, "KeepAlive": true, "Plugins": []});
    let receiver = Orthanc::start_at(Some(there), "RECEIVER", &[], settings);
    let peers = json!({"receiver": [format!("http://{}:{}/", there.address, receiver.http_port)]});
    let sender = Orthanc::start_at(Some(here), "SENDER", &[], json!({"OrthancPeers": peers, "Plugins": []}));
    sender.load(study);
    let job = json!({"Resources": request(here, &sender.url("/studies"), None), "Compress": compress});
    let cost = link.cost(|| drop(request(here, &sender.url("/peers/receiver/store"), Some(&job))));
    let [sent, received] =
        [(here, &sender), (there, &receiver)].map(|(place, server)| request(place, &server.url("/statistics"), None));
    assert_eq!(received["CountInstances"], study.len());
    assert_eq!(received["TotalUncompressedSize"], sent["TotalUncompressedSize"]);
    cost
}

fn request(place: Place, url: &str, body: Option<&Value>) -> Value {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--fail", url]);
    curl.args(body.iter().flat_map(|body| ["--data-raw".to_owned(), body.to_string()]));
    serde_json::from_str(&run_timed(&place.inside(&curl))).expect("JSON")
}

//! A study is viewed while it arrives over a slow link, and is refused to whatever needs all of it.

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, Browser, Client, D, Federation, Node, WORK_DEADLINE, ct_study, wait_until};

const PATIENT: &str = "hospital:SITEA/P1";
const STATED: &str = "?patient=hospital:SITEA/P1&purpose=treatment&user=li.wei";
/// Three minutes at this limit, so the transfer cannot finish during the test.
const SLICES: usize = 180;
const SLOW_LINK: &str = "compression = 'never'\ndownload_limit_mbit = 4";

struct Case {
    federation: Federation,
    study: String,
}

impl Case {
    fn requester(&self) -> &Node {
        &self.federation.nodes[1]
    }

    fn path(&self, below: &str) -> String {
        format!("/dicom-web/studies/{}{below}", self.study)
    }

    /// The status and the body, without the node's own address.
    fn get(&self, node: &Node, below: &str, accept: &str) -> (u16, String) {
        let reply = Client::anonymous(node).with_header(&format!("Accept: {accept}")).get(&self.path(below));
        (reply.status, reply.text.replace(&node.url(""), ""))
    }

    /// Asks the requester, and returns its answer if the holder's own is the same.
    #[track_caller]
    fn as_at_holder(&self, below: &str, stated: &str, accept: &str) -> String {
        let (status, body) = self.get(self.requester(), &format!("{below}{stated}"), accept);
        assert_eq!(status, 200, "{below}: {body}");
        assert!(body == self.get(&self.federation.nodes[A], below, accept).1, "{below} differs from the holder's");
        body
    }

    fn arrival(&self) -> Value {
        Client::anonymous(self.requester()).get(&self.path("/arrival")).json()
    }

    fn await_arrival(&self, state: &str) -> Value {
        wait_until(state, WORK_DEADLINE, || Some(self.arrival()).filter(|it| it["state"] == state))
    }

    fn transfers(&self) -> Vec<Value> {
        self.requester().ask(&["transfer", "list"])["transfers"].as_array().expect("transfers").clone()
    }
}

#[test]
fn a_study_is_viewed_and_marked_while_it_arrives_until_the_consent_is_revoked() {
    const JSON: &str = "application/dicom+json";
    const FRAME: &str = "application/octet-stream";
    let mut federation = Federation::found(&[ALLIANCE[A], ALLIANCE[D]], &[]);
    federation.nodes[1].kill();
    federation.nodes[1].replace_section("transfers", SLOW_LINK);
    federation.nodes[1].start();
    let folder = federation.scratch.folder("sent");
    let slices = ct_study(&folder, 1, &[1; SLICES], ["SITEA", "P1"], &[]);
    federation.nodes[A].run(&["import", &folder.display().to_string()]).success();
    federation.settle();
    federation.allow(A, 1, PATIENT);
    federation.settle();
    let case = Case { federation, study: slices[0].study.clone() };
    let node = case.requester();

    let series: Value = serde_json::from_str(&case.as_at_holder("/series", STATED, JSON)).expect("JSON");
    let series = format!("/series/{}", series[0]["0020000E"]["Value"][0].as_str().expect("a UID"));
    let metadata: Vec<Value> =
        serde_json::from_str(&case.as_at_holder(&format!("{series}/metadata"), "", JSON)).expect("JSON");
    assert_eq!(metadata.len(), SLICES);
    case.as_at_holder(&format!("{series}/instances"), "", JSON);
    let frame = |at: usize| {
        format!("{series}/instances/{}/frames/1", metadata[at]["00080018"]["Value"][0].as_str().expect("a UID"))
    };
    case.as_at_holder(&frame(SLICES - 1), "", FRAME);
    let listed = &node.history(PATIENT)[0];
    assert_eq!((&listed["copy_here"], &listed["incomplete_copy"]["objects_total"]), (&json!(false), &json!(SLICES)));

    let steps = [
        json!({"do": "open", "path": format!("/viewer?StudyInstanceUIDs={}", case.study)}),
        json!({"do": "image"}),
        json!({"do": "says", "text": format!("/{SLICES} images have arrived")}),
        json!({"do": "shot", "name": "arriving", "whole": false}),
    ];
    Browser::new(&case.federation.scratch).visit(node, &steps);

    node.run(&["transfer", "cancel", case.transfers()[0]["id"].as_str().expect("an ID")]).success();
    assert!(case.await_arrival("interrupted")["objects_here"].as_u64() < Some(SLICES as u64));
    case.as_at_holder(&frame(SLICES - 1), "", FRAME);
    for (below, accept) in [("", "application/zip"), ("", "*/*"), (series.as_str(), "*/*")] {
        let (status, text) = case.get(node, below, accept);
        assert!(status == 503 && text.contains("not all images"), "{accept}: {status} {text}");
    }
    case.as_at_holder(&format!("{series}/metadata"), "", JSON);
    // The first request for a missing image resumes the transfer.
    for at in (0..SLICES).rev().take_while(|_| case.arrival()["state"] == "interrupted") {
        case.as_at_holder(&frame(at), STATED, FRAME);
    }

    let consents = node.ask(&["consent", "list", "--id", PATIENT]);
    let consent = consents[0]["consent"].as_str().unwrap_or_else(|| panic!("{consents:#}"));
    node.run(&["consent", "revoke", consent]).success();
    case.await_arrival("closed");
    for below in ["/series".to_owned(), format!("{series}/metadata"), frame(SLICES - 1), frame(SLICES - 2)] {
        assert_eq!(case.get(node, &below, "*/*").0, 403, "{below}");
    }
    wait_until("the transfer to fail", WORK_DEADLINE, || {
        case.transfers().iter().find(|it| it["state"] == "failed").cloned()
    });
    assert!(node.history(PATIENT)[0]["incomplete_copy"].is_null());
}

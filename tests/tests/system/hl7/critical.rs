//! A RIS's critical finding, from its flag to the doctor's acknowledgement.

use serde_json::json;
use tessera_tests::{A, ALLIANCE, Client, Node, Scratch};

use super::PID;
use super::feed::{Feed, report};
use crate::recognition::studies::{list, text};

#[test]
fn a_flagged_report_rings_once_before_its_study_and_again_when_it_is_withdrawn() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let feed = Feed::listed_at(&node, "critical_flags = ['AA']");
    node.start();
    let doctor = Client::new_user(&node, "li", &["--role", "physician"]);
    let stamp = || doctor.post("/api/v1/changes", &json!({})).json()["stamps"]["findings"].clone();
    let before = stamp();
    for (status, flag, warning, count) in [
        ("P", "A", "not final", 0),
        ("P", "AA", "not final", 1),
        ("F", "AA", "has not arrived", 0),
        ("W", "", "has not arrived", 1),
    ] {
        let flagged = report("R1", status, "气胸").replace("气胸|||", &format!("气胸|||{flag}"));
        feed.send_in("gbk", &[(&feed.message("ORU^R01", &[PID, &flagged]), "AA", warning)]);
        let open = doctor.get("/api/v1/critical-findings").json();
        assert_eq!(list(&open["items"]).len(), count, "{status} {flag}: {open}");
        for it in list(&open["items"]) {
            assert!(it["patient_id"] == "P1" && it["text"] == "气胸", "{it}");
            assert_eq!(
                open["findings"][text(&it["id"])]["critical"],
                json!(["气胸"]),
                "its row has the finding's text"
            );
            let path = format!("/api/v1/critical-findings/{}/actions", text(&it["id"]));
            let step = json!({"action": "acknowledge", "revision": it["revision"]});
            assert_eq!(doctor.post(&path, &step).json()["open"], false);
        }
    }
    assert_ne!(stamp(), before);
}

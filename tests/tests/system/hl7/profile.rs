//! A sender that has its own patient IDs and time zone, and puts every value in a field of its own.

use serde_json::json;
use tessera_tests::{A, ALLIANCE, Client, Federation, Node, Scratch, compact_days_ago};

use super::feed::{Feed, segment, visit};
use super::{CHEST_CT, encounters, examine, order_of, rows};
use crate::recognition::studies::{PATIENT, await_value, list};

const PROFILE: &str = "issuer = 'EMR'\npatient_ids_differ = true\ntime_zone = 'UTC'\ncharacter_set = 'GBK'\n\
    facility = 'H'\npatient_id_field = 'PID-4'\npatient_id_type = 'ZY'\nresident_id_field = 'ZPI-1'\n\
    resident_id_type = 'ZJ'\nvisit_field = 'ZPI-2'\nnotice_field = 'ZPI-3'\naccession_field = 'OBR-2'\n\
    clinicians = ['D001=li']";
const PID: &str = "PID|||K52|M61^^^^MR~H77^^^^ZY|测试^患者||19800101|F\nZPI|K52^^^^YB~000000198001010021^^^^ZJ|V7|是\n";
/// One red pixel.
const BMP: &str = "^image^bmp^Base64^Qk06AAAAAAAAADYAAAAoAAAAAQAAAAEAAAABABgAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAD/AA==";

#[test]
fn a_senders_profile_applies_to_samples_visits_orders_and_picture_reports() {
    let scratch = Scratch::new();
    let node = Node::init(&scratch, ALLIANCE[A]);
    let feed = Feed::listed_at(&node, PROFILE);
    let federation = Federation::of(scratch, vec![node], &[]);
    let node = &federation.nodes[0];
    let day = compact_days_ago(0);
    node.run(&["user", "add", "li", "--role", "physician"]).success();
    let administrator = Client::new_user(node, "root", &["--role", "administrator"]);
    let preview = |text: &str| {
        let answer = administrator.post("/api/v1/hl7/preview", &json!({"sender": 0, "text": text})).json();
        let actions = Vec::from_iter(list(&answer["effects"]).iter().map(|it| it["action"].clone()));
        json!([answer["accepted"], actions])
    };
    let start = format!("{day}0130");
    let request = segment("OBR", &[(2, "A47"), (4, CHEST_CT), (18, "OTHER"), (36, start.as_str())]);
    let admission = feed.message("ADT^A01", &[PID, &visit("V1", "D001")]);
    let order = feed.message("ORM^O01", &[PID, &segment("ORC", &[(1, "NW"), (2, "R1"), (12, "D001")]), &request]);
    assert_eq!(preview(&admission), json!([true, ["patient", "link", "open-encounter"]]));
    assert_eq!(preview(&order), json!([true, ["patient", "link", "schedule"]]));
    assert_eq!(preview("hello"), json!([false, []]));
    assert_eq!(preview(&feed.message("ADT^A08", &["PID||||H77^^^^ZY\n"])), json!([true, ["patient", "link-nobody"]]));
    for command in [["hl7", "orders"], ["hl7", "list"], ["encounter", "list"]] {
        assert_eq!(node.ask(&command), json!([]), "a sample changes nothing");
    }

    feed.send_in("gbk", &[(&admission, "AA", ""), (&order, "AA", "")]);
    assert_eq!(encounters(node), json!([["li", "V7"]]));
    assert!(node.ask(&["encounter", "list", "--id", PATIENT])[0]["notice"].is_string());
    assert_eq!(order_of(node, "A47")["scheduled"], format!("{day}093000"));

    examine(node, &federation.scratch, "2.25.1", &json!({"AccessionNumber": "A47"}));
    let report = feed.message("ORU^R01", &[PID, &request, &segment("OBX", &[(2, "ED"), (5, BMP), (11, "F")])]);
    assert_eq!(preview(&report), json!([true, ["patient", "attach-report"]]));
    feed.send_in(
        "gbk",
        &[
            (&report.replacen("|H|", "|G|", 1), "AR", "not listed"),
            (&report.replace("患者", "别人"), "AE", "disagree on the patient's name"),
            (&report, "AA", ""),
        ],
    );
    assert_eq!(
        rows(node, &["report", "show", "--study", "2.25.1"], &["format", "standing"]),
        json!([["pdf", "current"]])
    );
    assert_eq!(order_of(node, "A47")["state"], "performed");
    let linked = || json!(node.history("hospital:EMR/H77"));
    await_value("the two patient IDs to be linked", linked, |it| it[0]["study_uid"] == "2.25.1");
}

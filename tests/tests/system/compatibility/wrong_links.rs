//! Checks that the links and registrations that release 8905e2b should not have written are repaired after the upgrade.

use tessera_tests::{A, B, C, Federation, Node, warns};

use super::fixture::MISTYPED;

fn studies(node: &Node, id: &str) -> Vec<String> {
    node.history(id).iter().map(|study| study["study_uid"].as_str().expect("a UID").to_owned()).collect()
}

pub fn are_repaired(federation: &Federation) {
    let [a, b, c] = [A, B, C].map(|node| &federation.nodes[node]);
    let fetch = |study: &str, id: &str| b.run(&["fetch", study, "--id", id]);

    // Two patients shared the placeholder 无, and B had fetched one's study on the other's consent.
    assert_eq!([studies(c, "hospital:SITEA/A8"), studies(c, "hospital:SITEA/A9")], [["2.25.108"], ["2.25.109"]]);
    fetch("2.25.109", "resident:无").exits_with(1).says("placeholder");
    fetch("2.25.109", "hospital:SITEA/A9").exits_with(1).says("refused");
    fetch("2.25.108", "hospital:SITEA/A8").success();
    assert_eq!(b.history("hospital:SITEA/A9")[0]["copy_here"], false);
    let listed = a.ask(&["identity"]);
    let issues = listed["issues"].as_array().expect("issues");
    let mut patients: Vec<&str> = issues.iter().filter_map(|issue| issue["patient"].as_str()).collect();
    patients.sort_unstable();
    assert_eq!(patients, ["hospital:SITEA/A11", "hospital:SITEA/A8", "hospital:SITEA/A9"], "{listed:#}");
    assert!(warns(&a.status().expect("a status"), "invalid identifiers"));

    // A number that was loaded as a household number is the resident number, and its consent still counts.
    for id in ["resident:000000198001010048", "household:000000198001010048"] {
        assert_eq!(studies(c, id), ["2.25.112"], "{id}");
    }
    fetch("2.25.112", "household:000000198001010048").success();

    // Both hospitals had a patient 1047 of the issuer DCM4CHEE.
    assert_eq!(
        [studies(a, "hospital:DCM4CHEE/1047"), studies(b, "hospital:DCM4CHEE/1047")],
        [["2.25.110"], ["2.25.111"]]
    );

    // Denials under the old identifiers outrank new grants, also once the mistyped row has been replaced.
    let corrected = federation.scratch.file("corrected.csv", "SITEA,A11,resident,000000198001010064\n");
    a.run(&["crosswalk", &corrected.display().to_string()]).success();
    federation.settle();
    for (study, id, old) in [
        ("2.25.110", "hospital:DCM4CHEE@HOSPITAL-A/1047", "hospital:DCM4CHEE/1047"),
        ("2.25.114", "resident:000000198001010064", MISTYPED),
    ] {
        federation.allow(A, B, id);
        federation.settle();
        fetch(study, id).exits_with(1).says("refused");
        let consents = a.ask(&["consent", "list", "--id", old]);
        let denial = consents.as_array().expect("consents").iter().find(|consent| consent["decision"] == "deny");
        a.run(&["consent", "revoke", denial.expect("the denial")["consent"].as_str().expect("an ID")]).success();
        federation.settle();
        fetch(study, id).success();
    }
}

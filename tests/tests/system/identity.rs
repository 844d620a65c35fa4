//! The right patient: what joins records and what does not, tried between two real hospitals.

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Outcome, Role, Scratch, Seat, cases, objects, run_cases, warns,
};

/// Generated resident numbers of two women, born on 1 January 1980 and on 2 February 1988.
pub const FIRST: &str = "000000198001010021";
pub const SECOND: &str = "000000198802020027";
/// `FIRST` with a wrong check digit.
const MISTYPED: &str = "000000198001010022";

const SEATS: [Seat; 2] = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)];

/// Hospital A holds studies, and hospital B asks for them.
pub struct Pair(pub Federation);

impl Pair {
    pub fn found() -> Pair {
        Pair(Federation::found(&SEATS, &[]))
    }

    pub fn at(&self, node: usize) -> &Node {
        &self.0.nodes[node]
    }

    pub fn send(&self, node: usize, images: &[Value]) {
        let files: Vec<_> = objects(&self.0.scratch.folder("sent"), images).into_iter().map(|sent| sent.file).collect();
        self.at(node).send(&files);
        self.0.settle();
    }

    pub fn load(&self, node: usize, rows: &str) -> Outcome {
        let outcome = self.at(node).run(&["crosswalk", &self.0.scratch.file("rows.csv", rows).display().to_string()]);
        self.0.settle();
        outcome
    }

    pub fn allow(&self, id: &str) {
        self.0.allow(A, B, id);
        self.0.settle();
    }

    pub fn fetch(&self, study: &str, id: &str) -> Outcome {
        self.at(B).run(&["fetch", study, "--id", id])
    }

    pub fn studies(&self, node: usize, id: &str) -> Vec<String> {
        let history = self.at(node).history(id);
        let mut uids: Vec<String> =
            history.iter().map(|study| study["study_uid"].as_str().expect("a UID").into()).collect();
        uids.sort();
        uids
    }

    /// Runs `tessera identity ARGUMENTS` at A, in an operator's name.
    pub fn decide(&self, arguments: &[&str]) -> Outcome {
        let outcome =
            self.at(A).run(&[&["identity"], arguments, &["--reason", "checked", "--user", "test-operator"]].concat());
        self.0.settle();
        outcome
    }

    /// The kinds of the issues that await review at A.
    pub fn issues(&self) -> Vec<String> {
        let listed = self.at(A).ask(&["identity"]);
        listed["issues"]
            .as_array()
            .expect("issues")
            .iter()
            .map(|issue| issue["kind"].as_str().expect("a kind").into())
            .collect()
    }
}

/// One object of a study. `person` is name, sex and birth date.
pub fn image(study: &str, patient_id: &str, person: [&str; 3]) -> Value {
    let [name, sex, born] = person;
    json!({"StudyInstanceUID": study, "PatientID": patient_id, "PatientName": name, "PatientSex": sex, "PatientBirthDate": born})
}

pub fn with(mut image: Value, keyword: &str, value: impl Into<Value>) -> Value {
    image[keyword] = value.into();
    image
}

pub const ONE: [&str; 3] = ["测试^一", "F", "19800101"];
pub const TWO: [&str; 3] = ["测试^二", "F", "19880202"];
pub const NONE: [&str; 0] = [];

fn placeholders_and_rounded_numbers_join_nobody(pair: &Pair) {
    pair.send(A, &[image("2.25.1", "0012345", ONE), image("2.25.2", "0012346", TWO)]);
    pair.send(B, &[image("2.25.3", "77", ONE)]);
    for (value, cause) in
        [("无", "placeholder"), ("000000000000000000", "placeholder"), ("000000198001010000", "Excel")]
    {
        pair.load(A, &format!("SITEA,0012345,resident,{value}\nSITEA,0012346,resident,{value}\n"))
            .exits_with(1)
            .says(cause);
        pair.load(B, &format!("SITEB,77,resident,{value}\n")).exits_with(1).says(cause);
    }
    pair.allow("hospital:SITEA/0012345");
    pair.fetch("2.25.2", "resident:无").exits_with(1).says("placeholder");
    pair.fetch("2.25.2", "hospital:SITEA/0012346").exits_with(1).says("refused");
    pair.fetch("2.25.1", "hospital:SITEA/0012345").success();
    assert_eq!(pair.studies(B, "77"), ["2.25.3"]);

    // Neither they nor shifted rows block the corrected file.
    pair.load(A, &format!("SITEA,0012345,resident,{SECOND}\nSITEA,0012346,resident,{FIRST}\n"))
        .exits_with(1)
        .says("birth date");
    assert_eq!((pair.studies(B, FIRST), pair.issues()), (vec![], vec!["crosswalk-mismatch".to_owned(); 2]));
    pair.load(A, &format!("SITEA,0012345,resident,{FIRST}\nSITEA,0012346,resident,{SECOND}\n")).success();
    assert_eq!([pair.studies(B, FIRST), pair.studies(B, SECOND)], [["2.25.1"], ["2.25.2"]]);
    assert_eq!(pair.issues(), NONE);
}

fn a_mistyped_number_is_named_and_links_only_once_an_operator_confirms_it(pair: &Pair) {
    pair.send(A, &[image("2.25.11", "P243176", ONE)]);
    let (a, b, id) = (pair.at(A), pair.at(B), format!("resident:{MISTYPED}"));
    for (typed, cause) in [
        (&*id, "the check digit is wrong"),
        (MISTYPED, "the check digit is wrong"),
        (&FIRST[1..], "17 digits"),
        ("0000001980010100O1", "mistyped"),
    ] {
        b.run(&["history", "--id", typed]).exits_with(1).says(cause);
        a.run(&["consent", "code", "--id", typed, "--to-site", "hospital-b"]).exits_with(1).says(cause);
        b.run(&["consent", "grant", "--id", typed, "--to-site", "hospital-b"]).exits_with(1).says(cause);
        let form = json!({"id": typed}).to_string();
        let [page, ..] = tessera_tests::curl(&b.url("/console/history"), &["--json", &form], ["%{http_code}"; 2]);
        assert!(page.contains(cause), "{page}");
    }
    assert_eq!(pair.studies(A, "P243176"), ["2.25.11"]);
    a.run(&["history", "--id", "p243176"]).success().says("did you mean hospital:SITEA/P243176?");
    b.run(&["history", "--id", "hospital:SITEA/p243176"]).success().says("did you mean hospital:SITEA/P243176?");

    pair.load(A, &format!("SITEA,P243176,resident,{MISTYPED}\n")).exits_with(1).says("tessera identity confirm");
    pair.decide(&["confirm", "--patient", "P243176", "--id", "resident:无"]).exits_with(1).says("placeholder");
    pair.decide(&["confirm", "--patient", "P243176", "--id", &id]).success();
    assert_eq!(pair.studies(B, &id), ["2.25.11"]);
    pair.allow(&id);
    pair.fetch("2.25.11", &id).success();
    a.run(&["identity", "--decided"]).success().says("by test-operator: checked");
}

fn contradicting_studies_under_one_number_are_not_covered_until_the_operator_resolves_them(pair: &Pair) {
    let (his, renamed) = (["测试^三", "M", "19750505"], ["测试^壹", "F", "19800101"]);
    let in_pinyin = ["CESHI^YI", "F", "19800101"];
    pair.send(A, &[image("2.25.21", "100", ONE), image("2.25.22", "100", in_pinyin)]);
    let id = "hospital:SITEA/100";
    pair.allow(id);
    assert_eq!(pair.issues(), NONE);
    pair.fetch("2.25.22", id).success();

    pair.send(A, &[image("2.25.23", "100", his), image("2.25.24", "100", renamed)]);
    assert_eq!(pair.issues(), ["conflict"]);
    assert!(warns(&pair.at(A).status().expect("a status"), "tessera identity"));
    for study in ["2.25.21", "2.25.23"] {
        pair.fetch(study, id).exits_with(1).says("a patient-wide consent does not cover it");
    }
    pair.decide(&["move", "2.25.23", "--patient-id", "101"]).success().says("has kept its name");
    pair.fetch("2.25.24", id).exits_with(1).says("does not cover it");
    pair.decide(&["accept", "2.25.21", "2.25.24"]).success();
    assert_eq!((pair.issues(), pair.studies(B, id).len()), (vec![], 3));
    pair.fetch("2.25.21", id).success();
    pair.fetch("2.25.24", id).success();
    pair.fetch("2.25.23", "hospital:SITEA/101").exits_with(1).says("refused");
}

#[test]
fn a_devices_issuer_is_local_to_its_site_unless_it_is_configured_as_shared() {
    let scratch = Scratch::new();
    let nodes: Vec<Node> = SEATS.iter().map(|seat| Node::init(&scratch, *seat)).collect();
    nodes.iter().for_each(|node| node.configure(&[("shared_issuers", "['EMPI']")]));
    let pair = Pair(Federation::of(scratch, nodes, &[]));
    let under = |issuer: &str, study: &str, person| with(image(study, "1047", person), "IssuerOfPatientID", issuer);
    let without_issuer = |study: &str| with(image(study, "1047", ONE), "SeriesNumber", 2);
    // A series without an issuer follows one that has it, and the other way round. A registered study keeps its patient.
    pair.send(A, &[under("DCM4CHEE", "2.25.1", ONE), without_issuer("2.25.1"), without_issuer("2.25.2")]);
    pair.send(A, &[under("DCM4CHEE", "2.25.2", ONE), under("EMPI", "2.25.5", ONE)]);
    assert_eq!(
        (pair.studies(B, "hospital:SITEA/1047"), &pair.at(A).ask(&["quarantine"])["count"]),
        (vec!["2.25.2".to_owned()], &json!(0))
    );
    pair.send(B, &[under("DCM4CHEE", "2.25.3", TWO), under("EMPI", "2.25.6", ONE)]);

    assert_eq!(pair.studies(A, "hospital:DCM4CHEE/1047"), ["2.25.1"]);
    assert_eq!(pair.studies(B, "hospital:DCM4CHEE/1047"), ["2.25.3"]);
    assert_eq!(pair.studies(B, "hospital:DCM4CHEE@HOSPITAL-A/1047"), ["2.25.1"]);
    assert_eq!(pair.studies(B, "hospital:EMPI/1047"), ["2.25.5", "2.25.6"]);
    assert!(pair.at(A).history("hospital:DCM4CHEE/1047").iter().all(|study| study["objects"] == 2));
    pair.at(A).run(&["history", "--id", "1047"]).exits_with(1).says("several issuers");

    // Only the crosswalk has this ID under the hospital's own issuer.
    pair.send(A, &[with(image("2.25.7", "2058", TWO), "IssuerOfPatientID", "DCM4CHEE.0987AE42.7B49E962")]);
    pair.load(A, &format!("SITEA,2058,resident,{SECOND}\n")).success();
    let doctor = Client::new_user(pair.at(A), "doctor", &["--role", "physician"]);
    let look_up = |patient: &Value| doctor.post("/api/v1/patients/history", &json!({"patient": patient}));
    assert_eq!(look_up(&json!("2058")).code(), "identity.ambiguous_patient_id");
    let choices = doctor.post("/api/v1/patients/search", &json!({"name": "2058"})).json();
    let [registered, examined] = choices["items"].as_array().expect("a list").as_slice() else { panic!("{choices}") };
    assert_eq!((&registered["patient"], &registered["name"]), (&json!("hospital:SITEA/2058"), &json!("")));
    assert_ne!(examined["name"], "");
    assert_eq!(look_up(&examined["patient"]).json()["studies"][0]["study_uid"], "2.25.7");
    let hints = look_up(&registered["patient"]).json()["coded_hints"].to_string();
    assert!(hints.contains("2058") && !hints.contains("DCM4CHEE"), "{hints}");

    pair.load(A, &format!("DCM4CHEE,1047,resident,{FIRST}\n")).success();
    assert_eq!(pair.studies(B, FIRST), ["2.25.1"]);
    pair.allow(FIRST);
    pair.fetch("2.25.1", FIRST).success();
}

#[test]
fn one_person_has_one_history() {
    let pair = Pair::found();
    let foreigner = ["Test^Foreigner", "F", "20000101"];
    pair.send(
        A,
        &[
            image("2.25.1", "A1", ONE),
            image("2.25.2", "8888", TWO),
            image("2.25.3", "8888", ONE),
            image("2.25.4", "A4", foreigner),
        ],
    );
    assert_eq!(pair.studies(A, "8888"), NONE);
    let rows = format!(
        "SITEA,A1,household,{FIRST}\nSITEA,8888,resident,{SECOND}\nSITEA,A4,foreign-resident,911840198001010013\n"
    );
    pair.load(A, &rows).success().says("contradicts the images in sex and birth date");
    for kind in ["", "resident:", "household:", "foreign-resident:"] {
        assert_eq!(pair.studies(B, &format!("{kind}{FIRST}")), ["2.25.1"], "{kind}");
    }
    assert_eq!(pair.studies(B, "foreign-resident:911840198001010013"), NONE);
    // The row vouches for 8888, and only for the study that agrees with it.
    assert_eq!([pair.studies(A, "8888"), pair.studies(B, SECOND)], [["2.25.2"], ["2.25.2"]]);

    // Hospital B knows her by a row, and has no study of hers.
    pair.load(B, &format!("SITEB,B7,resident,{FIRST}\n")).success();
    assert_eq!(pair.studies(B, "B7"), ["2.25.1"]);
    let code = pair.at(A).run(&["consent", "code", "--id", "A1", "--to-site", "hospital-b"]).success().stdout;
    let code = code.lines().next().expect("a code");
    pair.at(B).run(&["consent", "grant", "--id", "B7", "--to-site", "hospital-b", "--patient-code", code]).success();
    pair.0.settle();
    pair.fetch("2.25.1", "B7").success();
}

fn a_refused_row_names_its_cause(pair: &Pair) {
    pair.send(A, &[image("2.25.31", "A1", ONE)]);
    pair.load(A, "SITEA,A1,resident,000000198001010048,测试壹,F,19800101\n").exits_with(1).says("in name");

    // A number that ends in 000 and has a right check digit is refused alone.
    let rows = "SITEA,A2,resident,110101197001011000\nSITEA,A3,resident,000000195204140017\n";
    pair.load(A, rows).success().says("tessera identity confirm");
}

/// Only the last case leaves an issue open.
#[test]
fn doubtful_numbers_and_studies_wait_for_the_operator() {
    run_cases(
        Pair::found(),
        cases![
            placeholders_and_rounded_numbers_join_nobody,
            a_mistyped_number_is_named_and_links_only_once_an_operator_confirms_it,
            contradicting_studies_under_one_number_are_not_covered_until_the_operator_resolves_them,
            a_refused_row_names_its_cause
        ],
    );
}

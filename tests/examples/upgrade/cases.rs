//! Consultations in both directions between hospital A, which is upgraded, and hospital B on release 0.3 or 0.4.
//!
//! Release 0.3 reads a dispute from a note's heading, so a note that merely looks like one must not act there.

use serde_json::{Value, json};
use tessera_tests::{A, B, C, Client, Federation, Node, WORK_DEADLINE, objects, wait_until};

const ROSTER: &str = "user,name,title,level,hospital_grade,licence,ct_certificate,specialties\n\
    senior,测试副主任,associate-chief,county,2A,permanent,permanent,chest\n";
const LOOKALIKE: &str = "【争议】只是讨论";
const DISPUTE: &str = "家属投诉";

/// A reported case with a lookalike note and a real dispute.
pub struct Case {
    id: String,
    requester: usize,
}

impl Case {
    pub fn across_releases(federation: &Federation, date: &str) -> [Case; 2] {
        let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
        let contract = ["contract", "propose", "--with", b.seat.name, "--purpose", "consultation", "--hours", "24"];
        let proposed = a.run(&contract).success().stdout;
        federation.settle();
        b.run(&["contract", "agree", proposed.split(' ').next().expect("an ID")]).success();
        let has_outlines = a.ask(&["members"])["protocol"].as_u64() >= Some(4);
        let cases = [(A, B), (B, A)].map(|(requester, reader)| {
            let expert = enrol_expert(federation, reader);
            let case = Case::request(federation, requester, date);
            case.accept(&expert, has_outlines);
            case.report(&expert);
            case.discuss_and_dispute(federation, &expert);
            case
        });
        println!("a dispute acts across releases in both directions, and a note that looks like one does not");
        cases
    }

    fn request(federation: &Federation, requester: usize, date: &str) -> Case {
        let (node, study) = (&federation.nodes[requester], format!("2.25.91{requester}"));
        let image = json!({
            "SOPClassUID": "1.2.840.10008.5.1.4.1.1.2", "Modality": "CT", "StudyInstanceUID": study, "StudyDate": date,
            "BodyPartExamined": "CHEST", "PatientID": "910", "IssuerOfPatientID": node.seat.issuer,
        });
        node.send(&Vec::from_iter(objects(&federation.scratch.folder(&study), &[image]).into_iter().map(|it| it.file)));
        federation.settle();
        let request = ["consult", "request", "--user=doctor", "--study", &study, "--service=hosted"];
        let case = node.ask(&[&request[..], &["--question=请阅片", "--history=咳嗽", "--agreement=verbal"]].concat());
        Case { id: case["summary"]["id"].as_str().expect("an ID").to_owned(), requester }
    }

    fn path(&self, rest: &str) -> String {
        format!("/api/v1/consultations/{}{rest}", self.id)
    }

    fn await_at(&self, expert: &Client, what: &str, holds: impl Fn(&Value) -> bool) {
        wait_until(what, WORK_DEADLINE, || serde_json::from_str(&expert.get(&self.path("")).text).ok().filter(&holds));
    }

    /// From protocol 4 the images follow the acceptance. Before, they come with the offer.
    fn accept(&self, expert: &Client, has_outlines: bool) {
        let has_images = |case: &Value| case["studies"][0]["here"] == true;
        if has_outlines {
            self.await_at(expert, "the outline", |case| case["outline"] == true && !has_images(case));
        } else {
            self.await_at(expert, "the images", has_images);
        }
        expert.post(&self.path("/actions"), &json!({"action": "accept"})).json();
        self.await_at(expert, "the images", has_images);
    }

    fn report(&self, expert: &Client) {
        let report = json!({"text": {"findings": "两肺纹理清晰。", "impression": "胸部未见异常。"}});
        assert_eq!(expert.post(&self.path("/reports"), &report).json()["submitted"], true);
        self.await_at(expert, "the report", |case| case["summary"]["state"] == "reported");
    }

    fn discuss_and_dispute(&self, federation: &Federation, expert: &Client) {
        let requester = &federation.nodes[self.requester];
        let officer = Client::new_user(requester, "officer", &["--role", "administrator"]);
        if self.requester == A {
            requester.run(&["consult", "note", &self.id, "--user=doctor", "--text", LOOKALIKE]).success();
        } else {
            expert.post(&self.path("/actions"), &json!({"action": "note", "text": LOOKALIKE})).json();
        }
        wait_until("the note", WORK_DEADLINE, || self.event(requester, LOOKALIKE));
        self.await_at(expert, "the note", |case| case["timeline"].to_string().contains(LOOKALIKE));
        assert!(!self.is_held(&officer));
        self.await_at(expert, "an undisputed case", |case| case["appraisals"].to_string().contains("dispute"));
        expert.post(&self.path("/appraisals"), &json!({"action": "dispute", "reason": DISPUTE})).json();
        wait_until("the legal hold", WORK_DEADLINE, || self.is_held(&officer).then_some(()));
    }

    /// Call it once both hospitals are upgraded.
    pub fn assert_survived(&self, federation: &Federation) {
        let requester = &federation.nodes[self.requester];
        let is_action = |text: &str| self.event(requester, text).expect("an event")["recorded"] == true;
        assert_eq!([LOOKALIKE, DISPUTE].map(is_action), [false, true]);
        assert!(self.is_held(&Client::new_user(requester, "successor", &["--role", "administrator"])));
    }

    fn event(&self, node: &Node, text: &str) -> Option<Value> {
        let case = node.ask(&["consult", "show", &self.id]);
        case["timeline"].as_array()?.iter().find(|event| event.to_string().contains(text)).cloned()
    }

    fn is_held(&self, officer: &Client) -> bool {
        officer.get("/api/v1/legal-holds").json()["items"].to_string().contains(&self.id)
    }
}

fn enrol_expert(federation: &Federation, hospital: usize) -> Client {
    let (node, roster) = (&federation.nodes[hospital], federation.scratch.file("roster.csv", ROSTER));
    let proposed = node.run(&["consult", "roster", &roster.display().to_string()]).success().stdout;
    federation.settle();
    federation.nodes[C].run(&["policy", "approve", proposed.split_whitespace().last().expect("an ID")]).success();
    federation.settle();
    Client::new_user(node, "senior", &["--role", "radiologist", "--title", "associate-chief"])
}

//! Whom a critical finding names, and how long it stays on that doctor's list.

use tessera_clinical::consultation::Service;
use tessera_federation::ConsultationId;
use tessera_policy::Role;

use super::{Scene, record, scan};
use crate::Caller;
use crate::catalogue::Description;
use crate::features::accounts::NewAccount;
use crate::features::consultation::findings::{FindingStep, NewFinding};
use crate::features::consultation::{NewCase, Step};
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::internal::{open_finding, responsible_doctor, unopened_findings};
use crate::tests::consultations::new_case;
use crate::tests::harness::{A, B, EXAMINED, ok};

const ORDERED: &str = "1.2.70";

impl Scene {
    fn staff(&self, name: &str, display_name: &str, role: Role) -> Caller {
        let account = NewAccount {
            name: name.into(),
            display_name: display_name.into(),
            site: None,
            roles: [role].into(),
            title: None,
            password: "长城 correct horse".to_owned().into(),
        };
        ok(self[A].users.accounts.add(&self[A].caller(), account)).principal.caller()
    }

    /// The HIS orders the study `ORDERED` for a patient.
    fn order_by(&self, patient_id: &str, clinician: &str, name: &str) {
        let details = OrderDetails {
            patient: record(patient_id),
            placer_number: format!("P-{patient_id}"),
            accession: "A7".into(),
            procedure_text: "胸部CT平扫".into(),
            clinician: clinician.into(),
            requesting_physician: name.into(),
            ..OrderDetails::default()
        };
        let study_uid = if patient_id == "X" { ORDERED.into() } else { String::new() };
        let request =
            OrderRequest { change: OrderChange::New, details, study_uid, sent: String::new(), prefetch_max: 0 };
        ok(self[A].orders.apply(&self[A].signed_in("HIS", Role::Service), &[request]));
    }

    fn perform_ordered(&self, referring_physician: &str) {
        let image = Description {
            study_date: self[A].quality.standards.today().unwrap().compact(),
            accession: "A7".into(),
            referring_physician: referring_physician.into(),
            ..scan(ORDERED, "X")
        };
        self[A].store_quiet(image);
        self.publish(A);
    }

    fn raise_on_ordered(&self) -> ConsultationId {
        let new = NewFinding { study: ORDERED.into(), text: "气胸".into(), ..NewFinding::default() };
        let author = self[A].signed_in("technologist", Role::Technologist);
        ok(self[A].exchange.consultations.findings.raise(&author, &new)).id
    }

    /// Requests a case, in which the expert at hospital B raises a finding.
    fn raise_in_case(&self, requester: &Caller, physician: &str, expert: &Caller) -> ConsultationId {
        let new = NewCase { physician: physician.into(), ..new_case(ORDERED, Service::Hosted) };
        let id = ok(self[A].exchange.consultations.request(requester, new)).id();
        self.settle_cases();
        self.accept_outline(B, expert, &id.to_string());
        self.raise_again(&id, expert);
        id
    }

    fn raise_again(&self, case: &ConsultationId, expert: &Caller) {
        let step = Step::Critical { code: String::new(), text: "气胸".into() };
        ok(self[B].exchange.consultations.act(expert, &case.to_string(), step));
        self.settle_cases();
    }

    fn doctor_of(&self, id: &ConsultationId) -> String {
        match responsible_doctor(&self[A].exchange.consultations.findings, &self[A].caller(), id).unwrap() {
            Some(doctor) if doctor.has_account => doctor.name,
            Some(doctor) => format!("{} without an account", doctor.name),
            None => "nobody".into(),
        }
    }

    fn unopened_by(&self, user: &Caller) -> usize {
        unopened_findings(&self[A].exchange.consultations.findings, user).unwrap().len()
    }

    fn opens_finding(&self, user: &Caller, id: &ConsultationId, seen: u64) {
        ok(open_finding(&self[A].exchange.consultations.findings, user, &id.to_string(), seen));
    }
}

#[test]
fn a_finding_without_a_case_names_the_doctor_who_ordered() {
    // The order's account and name, the images' referring physician, and who is named.
    let table = [
        (Some(("Wang", "")), "李^四", "王五"),
        (Some(("D017", "王^五")), "", "王五"),
        (Some(("D018", "赵^六")), "", "赵六 without an account"),
        (Some(("D018", "")), "", "D018 without an account"),
        (None, "Wang^Wu=王^五", "王五"),
        (None, "", "nobody"),
    ];
    for (order, referring_physician, expected) in table {
        let scene = Scene::new();
        let doctor = scene.staff("wang", "王五", Role::Physician);
        if let Some((clinician, name)) = order {
            scene.order_by("X", clinician, name);
        }
        scene.perform_ordered(referring_physician);
        assert_eq!(scene.doctor_of(&scene.raise_on_ordered()), expected);
        assert_eq!(scene.unopened_by(&doctor), usize::from(expected == "王五"), "{expected}");
    }
}

#[test]
fn a_finding_before_its_images_names_the_doctor_of_its_order() {
    let scene = Scene::new();
    scene.order_by("X", "D018", "赵^六");
    let new =
        NewFinding {
            patient: Some(record("X")), accession: "A7".into(), text: "气胸".into(), ..NewFinding::default()
        };
    let finding = ok(scene[A].exchange.consultations.findings.raise(&scene[A].signed_in("RIS", Role::Service), &new));
    assert_eq!(scene.doctor_of(&finding.id), "赵六 without an account");
    let doctor = scene.staff("D018", "赵六", Role::Physician);
    assert_eq!(scene.unopened_by(&doctor), 1, "an account that is made later has it");
}

#[test]
fn a_finding_stays_listed_after_a_nurses_acknowledgement_and_returns_when_its_study_is_moved() {
    let mut scene = Scene::new();
    let doctor = scene.staff("wang", "王五", Role::Physician);
    let next_doctor = scene.staff("zhao", "赵六", Role::Physician);
    let nurse = scene.staff("nurse", "护士", Role::Nurse);
    scene.order_by("X", "wang", "");
    scene.order_by("Z", "zhao", "");
    scene.perform_ordered("");
    let id = scene.raise_on_ordered();
    ok(scene[A].exchange.consultations.findings.act(&nurse, &id.to_string(), None, FindingStep::Acknowledge, ""));
    scene.opens_finding(&nurse, &id, 1);
    scene.commit();
    scene.0.restart(A);
    assert_eq!([&doctor, &nurse].map(|user| scene.unopened_by(user)), [1, 0]);
    scene[A].wakes(&nurse, "findings", || scene.opens_finding(&doctor, &id, 1));
    assert_eq!(scene.unopened_by(&doctor), 0);

    scene.move_away(ORDERED);
    scene.settle_cases();
    scene.opens_finding(&doctor, &id, 1);
    assert_eq!(scene.doctor_of(&id), "赵六");
    assert_eq!([&doctor, &next_doctor].map(|user| scene.unopened_by(user)), [1, 1]);
}

#[test]
fn a_finding_in_a_case_names_the_requesting_physician_or_else_the_doctor_who_ordered() {
    // The requester's role, the physician whom they typed, and who is named.
    let table = [
        (Role::Physician, "", "申请人"),
        (Role::Technologist, "", "王五"),
        (Role::Radiologist, "", "王五"),
        (Role::Technologist, "赵六", "赵六 without an account"),
    ];
    for (role, physician, expected) in table {
        let scene = Scene::new();
        let (_, expert) = scene.assigned_case(EXAMINED, &[]);
        scene.staff("wang", "王五", Role::Physician);
        scene.order_by("X", "wang", "");
        scene.perform_ordered("");
        let id = scene.raise_in_case(&scene.staff("requester", "申请人", role), physician, &expert);
        assert_eq!(scene.doctor_of(&id), expected);
    }
}

#[test]
fn each_finding_in_a_case_is_listed_until_the_doctor_opens_or_acknowledges_it() {
    let scene = Scene::new();
    let (_, expert) = scene.assigned_case(EXAMINED, &[]);
    let doctor = scene.staff("wang", "王五", Role::Physician);
    let technologist = scene.staff("technologist", "技师", Role::Technologist);
    scene.order_by("X", "wang", "");
    scene.perform_ordered("");
    let id = scene.raise_in_case(&technologist, "", &expert);
    let acknowledge = |user: &Caller| {
        let service = &scene[A].exchange.consultations;
        let finding = service.book.get(&id).unwrap().unwrap().state.critical.last().unwrap().id;
        ok(service.act(user, &id.to_string(), Step::Acknowledge { finding, note: String::new() }));
    };
    acknowledge(&technologist);
    assert_eq!(scene.unopened_by(&doctor), 1);
    scene.opens_finding(&doctor, &id, 1);
    assert_eq!(scene.unopened_by(&doctor), 0);

    scene[A].wakes(&doctor, "findings", || scene.raise_again(&id, &expert));
    scene.opens_finding(&doctor, &id, 1);
    assert_eq!(scene.unopened_by(&doctor), 1);
    acknowledge(&doctor);
    assert_eq!(scene.unopened_by(&doctor), 0);

    let next_doctor = scene.staff("zhao", "赵六", Role::Physician);
    scene.order_by("Z", "zhao", "");
    scene.move_away(ORDERED);
    scene.settle_cases();
    scene[A].exchange.consultations.revalidate(&id).unwrap();
    assert_eq!([&doctor, &next_doctor].map(|user| scene.unopened_by(user)), [1, 1], "the study has moved");
    scene.opens_finding(&doctor, &id, 2);
    assert_eq!(scene.unopened_by(&doctor), 0);
}

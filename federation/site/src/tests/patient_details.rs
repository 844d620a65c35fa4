//! Who a site takes a patient to be, and a doctor's patients of today.

use tessera_policy::{Demographics, Role};

use super::harness::{A, B, Node, World, identifier, image, image_of, ok, patient};
use super::previews::prefetch;
use crate::Caller;
use crate::catalogue::Description;
use crate::features::encounters::OpenEncounter;
use crate::features::identity::PatientRecord;
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};

const RESIDENT: &str = "resident:11010519491231002X";

fn doctor(node: &Node, user: &str) -> Caller {
    Caller { user: user.into(), role: Role::Physician, is_confined: true, ..node.caller() }
}

fn record(id: &str, name: &str) -> PatientRecord {
    PatientRecord { issuer: "TRIAL".into(), patient_id: id.into(), name: name.into(), ..Default::default() }
}

fn order(node: &Node, change: OrderChange, patient: PatientRecord, clinician: &str) {
    let (accession, clinician) = (format!("A{}", patient.patient_id), clinician.to_owned());
    let details =
        OrderDetails { patient, accession, clinician, procedure_text: "胸部CT平扫".into(), ..Default::default() };
    let request = OrderRequest { change, details, study_uid: String::new(), sent: String::new(), prefetch_max: 0 };
    ok(node.orders.apply(&node.caller(), &[request]));
}

#[test]
fn a_patient_is_named_by_the_crosswalk_an_order_or_a_study() {
    let world = World::new();
    let node = &world[B];
    ok(node.feeds.identity.update(&node.caller(), &record("P41", "王芳"), &[RESIDENT.to_owned()]));
    order(node, OrderChange::New, record("P42", "李梅"), "li.wei");
    node.store_quiet(image_of("1.2.43", "TRIAL", "P43"));
    for (at, typed, (name, sex, born)) in [
        (B, RESIDENT, ("王芳", "F", "19491231")),
        (B, "hospital:TRIAL/P41", ("王芳", "F", "19491231")),
        (B, "hospital:TRIAL/P42", ("李梅", "", "")),
        (B, "hospital:TRIAL/P43", ("Phantom^One", "", "")),
        (B, "hospital:TRIAL/P44", ("", "", "")),
        (A, RESIDENT, ("", "F", "19491231")),
    ] {
        let found = world[at].orders.patient_details(&doctor(&world[at], "li.wei"), &identifier(typed)).unwrap();
        assert_eq!(found, Demographics::read(name, sex, born), "{typed}");
    }
}

#[test]
fn todays_list_has_each_of_the_doctors_own_patients_once() {
    let world = World::new();
    let (node, li) = (&world[B], doctor(&world[B], "li.wei"));
    ok(node.feeds.identity.update(&node.caller(), &record("P41", "王芳"), &[RESIDENT.to_owned()]));
    ok(node.access.encounters.open(&li, OpenEncounter { patient: RESIDENT.into(), ..Default::default() }));
    order(node, OrderChange::New, record("P41", "王芳"), "Li.Wei");
    order(node, OrderChange::New, record("P42", "李梅"), "zhao");
    order(node, OrderChange::New, record("P43", "张三"), "li.wei");
    order(node, OrderChange::Cancel, record("P43", "张三"), "li.wei");
    for (user, expected) in [("li.wei", vec![("王芳", 1)]), ("zhao", vec![("李梅", 1)]), ("sun", vec![])] {
        let (listed, _) = ok(node.feeds.follow_up.todays_patients(&doctor(node, user)));
        let listed = Vec::from_iter(listed.iter().map(|it| (it.details.name().unwrap().reveal(), it.orders.len())));
        assert_eq!(listed, expected, "{user}");
    }
}

#[test]
fn todays_list_takes_a_missing_name_from_a_copy_while_it_is_open() {
    let (world, typed) = (World::with_study(), patient(1).reveal_command_form());
    world[A].store_quiet(Description { patient_name: "Phantom^One".into(), ..image("1.2.44", 1) });
    world.register(A);
    let (node, li, consent) = (&world[B], world[B].physician(), world.grant(A, &patient(1)));
    ok(node.access.encounters.open(&li, OpenEncounter { patient: typed, ..Default::default() }));
    let name = || ok(node.feeds.follow_up.todays_patients(&li)).0[0].details.name().cloned();
    assert_eq!(name(), None);
    ok(prefetch(&world, "1.2.44"));
    assert_eq!(name().as_ref(), Demographics::read("Phantom^One", "", "").name());
    world.revoke(B, consent, None).unwrap();
    assert_eq!(name(), None);
}

#[test]
fn an_order_without_a_prompt_wakes_only_todays_patients() {
    let world = World::new();
    let (node, li) = (&world[B], doctor(&world[B], "li.wei"));
    for change in [OrderChange::New, OrderChange::Cancel] {
        let apply = || order(node, change, record("P41", "王芳"), "Li.Wei");
        node.does_not_wake(&li, "prompts", || node.wakes(&li, "patients", apply));
    }
}

//! What hospital B's devices get of its copy of hospital A's study.

use std::sync::Arc;

use tessera_policy::{Confirmation, Role};

use super::harness::{A, B, STUDY, World, error_code, image, ok, patient, ready};
use super::previews::prefetch;
use crate::catalogue::copies;
use crate::features::break_glass::OpenCase;
use crate::features::disclosure::Holding;

/// Whether the copy is open to a device, and the patient ID under which it is listed.
fn shown(world: &World) -> (bool, Option<String>) {
    let (node, device) = (&world[B], world[B].signed_in("AE PACS", Role::Service));
    let (service, copy) = (&node.disclosure.copies, &copies::all(node.base.catalogue.view()).unwrap()[0]);
    let listed = match service.holding(&node.identity.input, &device, STUDY).unwrap() {
        Holding::Copy(patient) => Some(patient.patient_id),
        Holding::Own(_) | Holding::Nothing => None,
    };
    (service.why_closed_to_device(&device, copy).unwrap().is_none(), listed)
}

#[test]
fn a_device_is_shown_a_consented_copy_under_the_local_id_until_the_revocation() {
    let world = World::with_study();
    let (node, consent) = (&world[B], world.grant(A, &patient(1)));
    ok(prefetch(&world, STUDY));
    let copy = copies::all(node.base.catalogue.view()).unwrap().remove(0);
    let export = || error_code(node.disclosure.copies.export_as(&node.identity.input, &copy, &node.site_id(), None));
    assert_eq!((shown(&world), export()), ((true, None), Some("send.no_local_id")));
    node.store_quiet(image("1.2.9", 1));
    world.register(B);
    assert_eq!((shown(&world), export()), ((true, Some("1".into())), None));
    world.revoke(B, consent, None).unwrap();
    assert_eq!((shown(&world), export()), ((false, None), Some("send.not_for_care")));
}

#[test]
fn a_device_is_not_shown_the_copy_of_one_users_emergency() {
    let world = World::with_study();
    let (node, doctor) = (&world[B], world[B].physician());
    node.store_quiet(image("1.2.9", 1));
    world.register(B);
    let (patient, holder) = (patient(1).reveal_command_form(), world[A].site_id());
    let request = OpenCase { patient, holder, reason: "unconscious".into() };
    let case = ok(node.access.break_glass.open(&doctor, request, async { Ok(Confirmation::SecondFactor) }));
    let guard = ready(node.base.catalogue.lock_study(STUDY));
    ok(node.access.break_glass.fetch(&doctor, &case.id().to_string(), Arc::new(drop), &guard));
    assert_eq!(shown(&world), (false, None));
}

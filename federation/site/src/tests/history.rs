//! A history attributes studies by their records and identifiers, never by a UID alone.

use super::harness::{A, B, C, World, identifier, image_of, patient, site_id};

const STUDY: &str = "1.2.3";
const PATIENT_OF_A: &str = "hospital:HOSPITAL-A/H-1";

fn register_at_a(world: &World) {
    world[A].store_quiet(image_of(STUDY, "HOSPITAL-A", "H-1"));
    world[A].register_quiet();
    world.commit();
}

#[test]
fn a_name_is_shown_only_from_the_patients_own_study() {
    let world = World::new();
    // Each hospital has its own patient H-1, and by mistake the same Study Instance UID.
    world[B].store_quiet(image_of(STUDY, "HOSPITAL-B", "H-1"));
    register_at_a(&world);
    for (at, is_own, collides, name) in [(A, true, false, Some("Phantom^One")), (B, false, true, None)] {
        let studies = world[at].history_of(&identifier(PATIENT_OF_A), "d001").studies;
        let [entry] = &studies[..] else { panic!("one study at {at}: {studies:?}") };
        let shown = entry.description.as_ref().map(|description| description.patient_name.as_str());
        assert_eq!((entry.is_own, entry.collides, shown), (is_own, collides, name), "at {at}");
    }
}

#[test]
fn a_study_reached_through_a_link_names_the_linking_site() {
    let world = World::new();
    register_at_a(&world);
    let (registered, other) = (identifier(PATIENT_OF_A), patient(7));
    // Hospital B mistakes its own patient for hospital A's.
    world[B].link(&other, &registered);
    world.commit();
    for (typed, expected) in [(&registered, None), (&other, Some((registered.clone(), vec![site_id("hospital-b")])))] {
        let studies = world[C].history_of(typed, "d001").studies.into_iter();
        let paths: Vec<_> = studies.map(|entry| entry.reached_by.map(|path| (path.under, path.sites))).collect();
        assert_eq!(paths, [expected]);
    }
}

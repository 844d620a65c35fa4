//! A hospital that has moved from a shared node to its own cannot change what the shared node wrote in its name.

use tessera_federation::machine;
use tessera_federation::wire::v1::UNLINK;

use super::harness::{A, B, Node, World, image, ready};
use crate::features::identity::IdentityError;
use crate::features::registration::{EraseStudy, Erased, RegistrationError};
use crate::ledger::ForeignRecord;
use crate::{Result, SiteError};

const STUDY: &str = "1.2.3";
const RESIDENT: &str = "TRIAL,1,resident,110101199003070003";

fn written_by_a() -> ForeignRecord {
    ForeignRecord { author: "hospital-a".into() }
}

fn erase(node: &Node) -> Result<Erased> {
    let request = EraseStudy { study: STUDY.into(), reason: "another patient's".into() };
    ready(node.registration.erasure.erase(&node.caller(), request))
}

fn is_withdrawn(node: &Node) -> bool {
    node.registration.registrations.is_withdrawn(STUDY).expect("a working disk")
}

/// Node A has registered image 1 of a study for hospital B, whose own node now has the image `image_at_b`.
fn moved_out(image_at_b: u32) -> World {
    let world = World::with_sites_at_a(&["hospital-b", "hospital-a"]);
    for (node, number) in [(&world[A], 1), (&world[B], image_at_b)] {
        node.load_rows(&[RESIDENT]);
        node.store_quiet(image(STUDY, number));
        node.register_quiet();
        world.commit();
    }
    world
}

#[test]
fn an_erasure_that_the_ledger_would_reject_is_refused() {
    let world = moved_out(1);
    match erase(&world[B]) {
        Err(SiteError::Registration(RegistrationError::ForeignRecord(foreign))) => assert_eq!(foreign, written_by_a()),
        other => panic!("not refused: {other:?}"),
    }
    assert!(is_withdrawn(&world[B]), "the study is disclosed to nobody all the same");
}

#[test]
fn a_node_erases_its_own_revisions_and_names_the_author_of_the_others() {
    let world = World::with_sites_at_a(&["hospital-b", "hospital-a"]);
    // Node B registers the study, and node A revises it.
    for (node, number) in [(&world[B], 1), (&world[A], 1), (&world[A], 2)] {
        node.load_rows(&[RESIDENT]);
        node.store_quiet(image(STUDY, number));
        node.register_quiet();
        world.commit();
    }
    let remaining = [("hospital-a".to_owned(), 1)].into();
    assert_eq!(erase(&world[B]).expect("one revision is its own"), Erased { records: 1, remaining });
    world.commit();
    assert_eq!(erase(&world[A]).expect("the other is left"), Erased { records: 1, ..Erased::default() });
    world.commit();
    assert!(matches!(erase(&world[B]), Err(SiteError::Registration(RegistrationError::AlreadyErased))));
}

#[test]
fn a_late_image_is_listed_as_rejected_and_the_authors_erasure_takes_effect() {
    // Node B begins with the image that was registered, or with another.
    for image_at_b in [1, 3] {
        let world = moved_out(image_at_b);
        world[B].store_quiet(image(STUDY, 2));
        world[B].register_quiet();
        world.commit();
        let rejected = world[B].registration.registrations.rejected().expect("a working disk");
        assert_eq!(rejected.into_iter().map(|it| it.why).collect::<Vec<_>>(), [written_by_a().to_string()]);
        assert!(!is_withdrawn(&world[B]));
        erase(&world[A]).expect("node A wrote it");
        world.commit();
        assert!(is_withdrawn(&world[B]), "image {image_at_b}");
        assert!(world[B].registration.registrations.rejected().expect("a working disk").is_empty(), "it is settled");
    }
}

#[test]
fn removing_a_row_reports_the_other_nodes_link_and_removes_the_own_ones() {
    let world = moved_out(1);
    world[B].load_rows(&["TRIAL,1,passport,CHN/E10000001"]);
    world.commit();
    let refused = world[B].remove_rows(&[RESIDENT]).refused;
    let is_reported = |(_, error): &(u64, SiteError)| match error {
        SiteError::Identity(IdentityError::LinkNotRemoved(foreign)) => *foreign == written_by_a(),
        _ => false,
    };
    assert!(refused.iter().any(is_reported), "{refused:?}");
    world.commit();
    let removed = machine::count(world[B].replica().view(), UNLINK);
    assert_eq!(removed, Ok(1), "the link between the passport and the resident number");
}

//! Collisions, restores and changes during a move lose nothing.

use super::*;
use crate::features::registration::EraseStudy;
use crate::features::validity::{Ground, Viewer};
use crate::tests::harness::{error_code, identifier, ready};

#[test]
fn a_study_that_was_left_out_is_deleted_only_on_request() {
    let mut world = county();
    world[CLINIC].store_quiet(examined(EXAMINED, 2, ""));
    fence(&mut world, SITE);
    let disk = hand_over(&mut world, SITE);
    assert!(release(&world[A], &disk).unwrap_err().to_string().contains(EXAMINED));
    assert_eq!(objects(&world[A], EXAMINED), Some(1));
    assert_eq!(catalogue::totals(world[CLINIC].base.catalogue.view()).unwrap().quarantined, 1);
    world[A].handover().release_with_loss(&world[A].caller(), &site_id(SITE), &disk).unwrap();
    assert_eq!(objects(&world[A], EXAMINED), None);
}

#[test]
fn during_a_move_searches_warn_and_the_old_operator_changes_nothing() {
    let mut world = county();
    let [own, other] = [SITE, "village"].map(|it| doctor_at(&world, it));
    let warnings = |world: &World| {
        [(A, &own), (A, &other), (CLINIC, &own)].map(|(at, by)| world[at].handover().search_warnings(Some(by)).len())
    };
    fence(&mut world, SITE);
    assert_eq!(warnings(&world), [1, 0, 1]);
    let (operator, class) = (world[A].caller(), Some(Default::default()));
    let marked = ready(world[A].access.sensitivity.set_override(&operator, EXAMINED, class, "asked"));
    assert_eq!(error_code(marked), Some("input.site_moved"));
    hand_over(&mut world, SITE);
    assert_eq!(warnings(&world), [1, 0, 0]);
}

#[test]
fn a_restored_old_node_releases_again_but_no_image_that_it_received_since() {
    for has_received in [false, true] {
        let mut world = county();
        let backup = world.backup_of(A);
        fence(&mut world, SITE);
        let disk = hand_over(&mut world, SITE);
        release(&world[A], &disk).unwrap();
        world.restore_from(A, &backup);
        assert_eq!(findings(&world), ["handover.awaits_release"]);
        if has_received {
            world[A].store_at(SITE, image("1.2.99", 1), world.now().0);
        }
        assert_eq!(release(&world[A], &disk).is_err(), has_received);
        assert_eq!(objects(&world[A], EXAMINED).is_some(), has_received);
    }
}

#[test]
fn importing_again_after_a_restore_undoes_no_later_correction() {
    const ROW: &str = "TOWNSHIP,T7,resident,11010519491231002X";
    let mut world = county();
    world[A].load_rows(&[ROW]);
    let backup = world.backup_of(CLINIC);
    fence(&mut world, SITE);
    let disk = hand_over(&mut world, SITE);
    world.restart(CLINIC);
    let new = &world[CLINIC];
    new.restrictions().open(Some(backup.files.clone()), false).unwrap();
    world.commit();
    new.remove_rows(&[ROW]);
    ok(new.registration.erasure.erase(&new.caller(), EraseStudy { study: EXAMINED.into(), reason: "asked".into() }));
    world.journal(CLINIC);
    world.restore_from(CLINIC, &backup);
    assert!(findings(&world).contains(&"handover.awaits_import"));
    merge(&mut world, CLINIC, &disk);
    assert!(CROSSWALK.all(&world[CLINIC].base.store).unwrap().is_empty());
    assert!(world[CLINIC].registration.registrations.has_erasure_decision(EXAMINED).unwrap());
}

#[test]
fn a_former_siblings_row_is_not_taken_for_a_removed_one() {
    const ROWS: [&str; 2] = ["TOWNSHIP,T7,resident,11010519491231002X", "VILLAGE,V8,resident,11010519491231002X"];
    let mut world = county();
    world[A].load_rows(&ROWS);
    let grounds = ["hospital:TOWNSHIP/T7", "hospital:VILLAGE/V8"]
        .map(|it| Ground::Row(identifier(it), identifier("resident:11010519491231002X")));
    let holds = |node: &Node| node.disclosure.holder.validity.check(Viewer::Node, &grounds).unwrap().is_none();
    move_out(&mut world);
    for (node, own) in [(&world[CLINIC], ROWS[0]), (&world[A], ROWS[1])] {
        assert!(holds(node), "{own}");
        node.remove_rows(&[own]);
        assert!(!holds(node), "{own}");
    }
}

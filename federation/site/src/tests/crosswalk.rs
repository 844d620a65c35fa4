//! Crosswalk rows that arrive before and after a study is registered, and across restarts.

use std::collections::BTreeSet;

use tessera_policy::UnlinkedReason;

use super::harness::{A, B, World, identifier, image, image_of, study_of};
use crate::catalogue::Description;
use crate::features::history::Gap;
use crate::features::identity::{CrosswalkReport, RowWarning};

const RESIDENT: &str = "TRIAL,1,resident,110101199003070003";
const PASSPORT: &str = "TRIAL,1,passport,CHN/E10000001";

/// Loads rows at hospital A, which must accept all of them.
#[track_caller]
fn load(world: &World, rows: &[&str]) -> CrosswalkReport {
    let report = world[A].load_rows(rows);
    assert!(report.refused.is_empty(), "{report:?}");
    report
}

/// Why a study of `patient(1)` with this name would not be linked.
fn unlinked_reasons(world: &World, name: &str) -> Vec<UnlinkedReason> {
    let study = study_of(Description { patient_name: name.into(), ..image("1.2.3", 1) });
    world[A].identity.identities.resolve(&study).expect("resolved").stopped
}

#[test]
fn contradicting_rows_still_contradict_after_a_restart() {
    let mut world = World::new();
    load(&world, &[&format!("{RESIDENT},Test^One"), &format!("{RESIDENT},Test^Two")]);
    for _ in 0..2 {
        for name in ["Test^One", "Test^Two"] {
            assert!(matches!(unlinked_reasons(&world, name)[..], [UnlinkedReason::Disagreement { .. }]), "{name}");
        }
        world.restart(A);
    }
    assert_eq!(world[A].remove_rows(&[RESIDENT]).removed, 1);
    world.restart(A);
    assert_eq!(unlinked_reasons(&world, "Test^One"), [UnlinkedReason::NoRow], "both rows are gone");
}

#[test]
fn a_row_is_refused_and_links_nothing_while_the_disk_is_full() {
    let mut world = World::new();
    world[A].host.disk.set_full(true);
    for _ in 0..2 {
        let report = world[A].load_rows(&[RESIDENT]);
        let refused: Vec<_> = report.refused.iter().map(|(line, error)| (*line, error.code())).collect();
        assert_eq!((report.new, refused), (0, vec![(1, "identity.row_not_stored")]));
        assert_eq!(unlinked_reasons(&world, "Test^One"), [UnlinkedReason::NoRow]);
    }
    world[A].host.disk.set_full(false);
    assert_eq!(load(&world, &[RESIDENT]).new, 1);
    world.restart(A);
    assert_eq!((load(&world, &[RESIDENT]).new, unlinked_reasons(&world, "Test^One")), (0, Vec::new()));
}

#[test]
fn a_later_identifier_is_linked_to_a_registered_study() {
    let world = World::new();
    load(&world, &[RESIDENT]);
    world[A].store_quiet(image("1.2.3", 1));
    world[A].register_quiet();
    assert_eq!(world[A].registration_of("1.2.3").expect("registered").identifier.reveal(), "110101199003070003");
    assert_eq!(load(&world, &[PASSPORT]).linked_patients, 1);
    assert_eq!(load(&world, &[PASSPORT]).linked_patients, 0, "only once");
}

/// Patient IDs can be enumerated, which must not tell another site who the patients are.
#[test]
fn a_patient_id_reveals_no_identifier_to_other_sites_and_a_removed_row_to_nobody() {
    let world = World::new();
    // The kinds of identifiers that a lookup reaches, and how many sites know of more.
    let reached = |at: usize, from: &str| {
        let person = world[at].person(&identifier(from));
        let kinds: BTreeSet<_> = person.identifiers.iter().map(|reached| reached.kind().to_string()).collect();
        let hidden = person.gaps.iter().filter(|gap| matches!(gap, Gap::HiddenIdentifier(_))).count();
        (Vec::from_iter(kinds).join(" "), hidden)
    };
    load(&world, &[RESIDENT, PASSPORT]);
    world[A].store_quiet(image("1.2.3", 1));
    world[A].register_quiet();
    world.commit();
    let (local, resident) = ("hospital:TRIAL/1", "resident:110101199003070003");
    assert_eq!(reached(B, local), ("hospital".into(), 1), "it is told that there is more");
    assert_eq!(reached(A, local), ("hospital passport resident".into(), 0), "its own hospital knows");
    for at in [A, B] {
        assert_eq!(reached(at, resident), ("hospital passport resident".into(), 0));
    }

    let before = world[A].transfers.last_changes();
    let report = world[A].remove_rows(&[PASSPORT]);
    assert!(report.removed == 1 && report.refused.is_empty(), "{report:?}");
    assert!(world[A].transfers.last_changes().access > before.access, "running transfers are decided again at once");
    world.commit();
    for at in [A, B] {
        assert_eq!(reached(at, resident), ("hospital resident".into(), 0), "both of its links are removed");
    }
    assert_eq!(load(&world, &[PASSPORT]).linked_patients, 1, "the row can be loaded again");
}

#[test]
fn pairing_two_patient_ids_warns_until_both_have_the_document() {
    let (world, pair) = (World::new(), "TRIAL,2,hospital,TRIAL/1");
    let warns =
        |rows: &[&str]| load(&world, rows).warnings.iter().any(|(_, it)| matches!(it, RowWarning::UnsharedDocument));
    assert!(warns(&[pair, RESIDENT]));
    assert!(warns(&[pair]));
    assert!(!warns(&[pair, "TRIAL,2,resident,110101199003070003"]));
}

#[test]
fn uploaded_outside_studies_displace_no_issuer() {
    let world = World::new();
    for number in 100..400 {
        world[A].store_quiet(image_of(&format!("1.3.{number}"), &format!("OUTSIDE-{number}"), &format!("D{number}")));
    }
    world[A].store_quiet(image_of("1.4.1", "PACS", "00731"));
    for (typed, issuer) in [("00731", "PACS@"), ("D399", "OUTSIDE-399@")] {
        let found = world[A].identity.input.parse(typed).expect("one patient");
        assert!(found.issuer().as_str().starts_with(issuer), "{typed}");
    }
    world[A].store_quiet(image_of("1.3.400", "OUTSIDE-400", "D39"));
    let before = world[A].host.disk.reads();
    assert_eq!(world[A].base.catalogue.issuers_for("D39").unwrap(), ["PACS", "OUTSIDE-400"]);
    assert!(world[A].host.disk.reads() - before < 10);
    let warnings = load(&world, &["PACS,731,resident,110101199003070003"]).warnings;
    assert!(matches!(warnings[..], [(_, RowWarning::LostZeros { .. })]), "{warnings:?}");
}

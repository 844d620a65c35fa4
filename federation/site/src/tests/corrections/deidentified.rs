//! The manual's row for a research copy.

use super::table::happen;
use super::{PERSON, ROW, Scene, scan};
use crate::catalogue::Description;
use crate::catalogue::feed::Follower;
use crate::tests::harness::{A, B, EXAMINED};
use crate::tests::manual::corrections::{Grid, RESEARCH};
use crate::tests::research::{Trial, agree_on_research};

fn outcome_of(event: &str) -> &'static str {
    let mut scene = Scene::new();
    scene[A].store_quiet(Description {
        sop_instance: "1.2.4.1.2".into(),
        rows: 64,
        columns: 64,
        ..scan(EXAMINED, "X")
    });
    if event == "Undone merge" {
        scene.merge()
    } else {
        drop(scene[A].load_rows(&[ROW]))
    }
    scene.publish(A);
    agree_on_research(&scene);
    let trial = Trial::apply(&scene, B, "hospital-b", "chen");
    let consent = trial.consent(&scene, PERSON);
    trial.deliver(&scene);
    assert_eq!(trial.readable(&scene), 1, "before {event}");
    if event == "Restore" {
        let backup = scene.backup_of(A);
        scene.0.restore_from(A, &backup);
        scene.journal(A);
    }
    happen(&scene, event, consent);
    scene.replicate();
    let copies = &scene[A].exchange.copies;
    scene[A].follow(Follower::DeidentifiedCopies, |it| copies.check_study(it));
    if ["Move", "Removed row", "Erasure", "Hiding", "Deletion in the PACS"].contains(&event) {
        assert!(copies.select_open(Some).unwrap().is_empty(), "the feed alone closes it after {event}");
    }
    trial.run(&scene);
    match (trial.readable(&scene), trial.copies(&scene)[0].recall) {
        (0, Some(_)) => "ends !",
        (0, None) => "ends",
        _ => "stays",
    }
}

#[test]
fn every_event_does_to_a_research_copy_what_the_manual_states() {
    for (event, stated) in RESEARCH.iter().flat_map(Grid::columns) {
        assert_eq!(outcome_of(event), stated[0].1, "{event}");
    }
}

//! What a released device does not release, and the notice about the copies of release 0.3.

use tessera_clinical::screening::Reason;
use tessera_policy::Role;

use super::harness::{A, World, error_code, ok, ready};
use super::research::{Trial, delivered, officer, review_first, slice};
use crate::catalogue::Description;
use crate::features::deidentified::{Approval, Cause};

/// Why the study that was stored last is held.
fn reasons(world: &World, trial: &Trial) -> Vec<Reason> {
    world.register(A);
    trial.run(world);
    let copies = &world[A].exchange.copies;
    let held = copies.held(&officer(world)).unwrap();
    held.iter().flat_map(|it| copies.hold_reasons(&it.0.key).unwrap()).flatten().collect()
}

#[test]
fn another_layout_or_new_text_is_held_until_it_is_released_too() {
    for (shown, reason) in [("split screen", Reason::NewLayout), ("text", Reason::NewText)] {
        let (world, trial) = delivered();
        world[A].store_quiet(Description { series_description: shown.into(), ..slice("1.2.52", 1) });
        assert_eq!(reasons(&world, &trial), [reason]);
        review_first(&world, Approval::Release(Vec::new()), true);
        world[A].store_quiet(Description { series_description: shown.into(), ..slice("1.2.53", 1) });
        world[A].store_quiet(slice("1.2.54", 1));
        assert!(reasons(&world, &trial).is_empty());
        assert_eq!(trial.readable(&world), 4);
    }
}

#[test]
fn a_volume_that_is_too_long_for_its_body_part_is_held() {
    for (step, expected) in [(40, None), (240, Some(Reason::Length))] {
        let (world, trial) = delivered();
        for number in 1..=8 {
            let series_description = format!("at {}", number * step);
            world[A].store_quiet(Description { series_description, ..slice("1.2.53", number) });
        }
        assert_eq!(reasons(&world, &trial), Vec::from_iter(expected));
    }
}

#[test]
fn an_officer_recalls_only_the_copies_of_an_earlier_release() {
    let (world, trial) = delivered();
    let (copies, officer) = (&world[A].exchange.copies, officer(&world));
    assert!(copies.advisories(&officer).unwrap().is_empty());
    copies.forget_screenings().unwrap();
    world[A].store_quiet(slice("1.2.52", 1));
    assert!(reasons(&world, &trial).is_empty());
    let advisory = copies.advisories(&officer).unwrap().remove(0);
    assert_eq!((advisory.studies, advisory.open, advisory.unseen), (1, 1, 0));
    let doctor = world[A].signed_in("li", Role::Physician);
    assert_eq!(error_code(ready(copies.decide_advisory(&doctor, advisory.set, true))), Some("deidentified.not_found"));
    for recalls in [false, true] {
        ok(copies.decide_advisory(&officer, advisory.set, recalls));
        trial.run(&world);
        let causes = Vec::from_iter(trial.copies(&world).iter().filter_map(|it| it.recall).map(|it| it.1));
        assert_eq!((trial.readable(&world), causes), (2, Vec::from_iter(recalls.then_some(Cause::Corrected))));
    }
}

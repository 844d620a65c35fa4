//! The registrar's rounds, and how it handles the outcomes of its commands.

use tessera_federation::machine::rejections;
use tessera_federation::wire::v1::{self, Tag, TagAlgorithm};

use super::harness::{A, World, image, ready};
use crate::features::registration::FAILURES_MAX;
use crate::submission::CommandContext;

#[test]
fn studies_that_always_fail_hold_up_no_other() {
    let world = World::new();
    let node = &world[A];
    for number in 100..100 + FAILURES_MAX {
        node.store_at("no site", image(&format!("1.2.{number}"), 1), 1);
    }
    node.store_quiet(image("1.3", 1));
    let round =
        || ready(node.registration.registrar.register_quiet()).expect("a round").failure.map(|error| error.code());
    assert_eq!(round(), Some("input.invalid_site"));
    assert!(node.registration_of("1.3").is_none(), "the failing studies come first and end the round");
    assert_eq!(round(), Some("input.invalid_site"));
    assert!(node.registration_of("1.3").is_some());
}

#[test]
fn a_rejection_other_than_a_conflict_is_listed_until_the_study_is_accepted() {
    let mut world = World::new();
    let tag = Tag::from_parts(TagAlgorithm::KeyedBlake3, [1; 32]);
    let context = CommandContext::Study { study: "1.2.3".into(), tag };
    let rejected = |world: &World| -> Vec<(String, String)> {
        let rejected = world[A].registration.registrations.rejected().expect("a working disk");
        rejected.into_iter().map(|rejected| (rejected.study, rejected.why)).collect()
    };
    world[A].report_outcome(v1::STUDY, &context, Err(rejections::NOT_YOURS));
    let expected = [("1.2.3".to_owned(), rejections::sentence(rejections::NOT_YOURS).to_owned())];
    assert_eq!(rejected(&world), expected);
    world.restart(A);
    assert_eq!(rejected(&world), expected, "after a restart");
    world[A].report_outcome(v1::STUDY, &context, Ok(()));
    assert!(rejected(&world).is_empty());
}

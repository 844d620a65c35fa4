//! Bare patient IDs that users type on a node with several sites.

use super::harness::{A, World, image_of, ready, site_id};
use crate::{Caller, Result};

const FIRST: &str = "resident:110101199003070003";
const SECOND: &str = "resident:11010119500101005X";
const THIRD: &str = "resident:110101196203150020";

/// Both sites have a patient P7 under their own issuer, and a patient P8 under their devices' issuer `HIS`.
fn shared_node() -> World {
    let world = World::with_sites_at_a(&["hospital-a", "hospital-x"]);
    let studies = [
        ("hospital-a", "HOSPITAL-A", "P7"),
        ("hospital-x", "HOSPITAL-X", "P7"),
        ("hospital-a", "HIS", "P8"),
        ("hospital-x", "HIS", "P8"),
        ("hospital-a", "HOSPITAL-A", "P9"),
        ("hospital-a", "TRIAL", "P10"),
        ("hospital-x", "HIS", "P11"),
        ("hospital-x", "PACS", "P11"),
        ("hospital-a", "PACS", "P11"),
    ];
    for (number, (site, issuer, patient_id)) in (1..).zip(studies) {
        world[A].store_at(site, image_of(&format!("1.2.{number}"), issuer, patient_id), 1);
    }
    let rows =
        [("HOSPITAL-A,P7", FIRST), ("HOSPITAL-X,P7", SECOND), ("HIS@HOSPITAL-X,P8", THIRD), ("HOSPITAL-A,P9", FIRST)];
    for (patient, number) in rows {
        assert_eq!(world[A].load_rows(&[&format!("{patient},{}", number.replace(':', ","))]).usable, 1);
    }
    world
}

/// The identifiers under which a user of `site` looks a patient up and records a consent.
fn meant(world: &World, site: &str, typed: &str) -> Result<[String; 2]> {
    let input = &world[A].identity.input;
    let text = input.qualify(&Caller { site: site_id(site), is_confined: true, ..world[A].caller() }, typed);
    Ok([input.parse(&text)?, ready(input.for_consent(&world[A].caller(), &text))?].map(|it| it.reveal_command_form()))
}

#[test]
fn a_bare_patient_id_means_the_own_sites_patient_and_consents_go_under_the_linked_number() {
    let world = shared_node();
    for (site, typed, patient, linked) in [
        ("hospital-a", "P7", "hospital:HOSPITAL-A/P7", Some(FIRST)),
        ("hospital-x", " P7 ", "hospital:HOSPITAL-X/P7", Some(SECOND)),
        ("hospital-x", "P8", "hospital:HIS@HOSPITAL-X/P8", Some(THIRD)),
        ("hospital-a", "P8", "hospital:HIS@HOSPITAL-A/P8", None),
        ("hospital-a", "P10", "hospital:TRIAL/P10", None),
        ("hospital-a", "P11", "hospital:PACS@HOSPITAL-A/P11", None),
        // Only the other site has these patients.
        ("hospital-x", "P9", "hospital:HOSPITAL-X/P9", None),
        ("hospital-x", "P10", "hospital:HOSPITAL-X/P10", None),
        ("hospital-x", "site:hospital-a/P7", "hospital:HOSPITAL-X/P7", Some(SECOND)),
        ("hospital-x", "110101199003070003", FIRST, None),
        ("hospital-x", "hospital:HOSPITAL-X/P7", "hospital:HOSPITAL-X/P7", None),
    ] {
        assert_eq!(meant(&world, site, typed).expect(typed), [patient, linked.unwrap_or(patient)], "{site} {typed}");
    }
}

#[test]
fn an_ambiguous_patient_id_is_refused_without_naming_another_sites_patient() {
    let error = meant(&shared_node(), "hospital-x", "P11").expect_err("two issuers have it");
    let text = error.to_string();
    assert_eq!(error.code(), "identity.ambiguous_patient_id");
    assert!(
        text.contains("HIS@HOSPITAL-X") && text.contains("PACS@HOSPITAL-X") && !text.contains("HOSPITAL-A"),
        "{text}"
    );
}

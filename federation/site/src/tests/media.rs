//! The online check of signed media.

use tessera_clinical::capture::MODEL;

use super::harness::{A, STUDY, World, image, ok};
use crate::catalogue::{self, Description};
use crate::features::media::MediaState;
use crate::features::reports::withdrawn_findings::mark_withdrawn_finding;

#[test]
fn only_media_with_a_withdrawn_picture_report_it() {
    let world = World::with_study();
    let (node, signer) = (&world[A], world[A].media_signer(&[7; 32]));
    let issue = || {
        let view = node.base.catalogue.view();
        let study = catalogue::study(view, STUDY).unwrap().unwrap().description;
        signer.issue(&node.site_id(), Some(&study), &catalogue::objects_of(view, STUDY, None).unwrap()).unwrap().0
    };
    let state = |ticket: &String| signer.check(ticket).unwrap().unwrap().state;
    let before = issue();
    (2..4).for_each(|number| node.store_quiet(Description { device_model: MODEL.into(), ..image(STUDY, number) }));
    world.register(A);
    let with_picture = issue();
    assert_eq!(state(&with_picture), MediaState::Current);
    assert!(
        ok(node.reports.withdraw_capture(&node.caller(), STUDY, &image(STUDY, 2).sop_instance, "归错患者")).is_ok()
    );
    world.register(A);
    assert_eq!(
        [&before, &with_picture, &issue()].map(state),
        [MediaState::Current, MediaState::FileWithdrawn, MediaState::Current]
    );
}

#[test]
fn media_with_a_warned_report_are_current_until_it_is_corrected() {
    let world = World::with_study();
    let node = &world[A];
    let signer = node.media_signer(&[7; 32]);
    let issue = || {
        let view = node.base.catalogue.view();
        let study = catalogue::study(view, STUDY).unwrap().unwrap().description;
        signer.issue(&node.site_id(), Some(&study), &catalogue::objects_of(view, STUDY, None).unwrap()).unwrap().0
    };
    let state = |ticket: &String| signer.check(ticket).unwrap().unwrap().state;
    let file_report = |sop: &str, replaces: &str| {
        node.store_quiet(Description {
            sop_class: "1.2.840.10008.5.1.4.1.1.88.11".into(),
            modality: "SR".into(),
            series: format!("{sop}.1"),
            sop_instance: sop.into(),
            series_description: replaces.into(),
            ..image(STUDY, 1)
        });
        world.register(A);
    };
    file_report("1.2.90", "");
    let unwarned = issue();
    mark_withdrawn_finding(&node.base.catalogue, "1.2.90").unwrap();
    let warned = issue();
    assert_eq!([&unwarned, &warned].map(state), [MediaState::ReportCorrected, MediaState::Current]);

    file_report("1.2.91", "1.2.90");
    assert_eq!([&warned, &issue()].map(state), [MediaState::ReportCorrected, MediaState::Current]);
}

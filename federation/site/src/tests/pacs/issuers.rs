//! Hospital A's PACS or device states an issuer for each patient, as dcm4chee does.

use std::collections::BTreeSet;

use tessera_policy::Role;

use super::Scene;
use super::fake::Contents;
use crate::catalogue::{self, Description, backlog};
use crate::features::harvest::Change;
use crate::internal::{
    IssuerEffect, IssuerState, SourceIssuer, decide_issuer, issuer_warnings, preview_issuer, source_issuers,
};
use crate::tests::harness::{A, B, QUIET_PERIOD_MS, World, identifier, image_of, object, ok, ready, site_id};
use crate::{Caller, lock};

const PERSON: &str = "resident:000000198001010021";
const OWN_ISSUER: &str = "HOSPITAL-A";

/// The image of study `2.25.N`.
fn stamped(number: u32, patient_id: &str, name: &str) -> Description {
    let issuer = format!("DCM4CHEE.{number:08X}.FE005DEA");
    let image = image_of(&format!("2.25.{number}"), &issuer, patient_id);
    Description { patient_name: name.into(), study_date: format!("20{number}0101"), ..image }
}

fn subject(source: &str, issuer: &str) -> SourceIssuer {
    SourceIssuer { site: "hospital-a".into(), source: source.into(), issuer: issuer.into() }
}

impl Scene {
    /// The crosswalk has the patient IDs 21, which is `PERSON`'s, and 22.
    fn with_rows(images: Vec<Description>) -> Self {
        let world = World::with_study();
        world[A].load_rows(&["HOSPITAL-A,21,resident,000000198001010021", "HOSPITAL-A,22,resident,000000198001010048"]);
        let scene = Self::start(world, Contents { images, ..Contents::default() });
        scene.change(Change::Rescan);
        scene
    }

    fn decide_on(&self, source: &str, is_ignored: bool) {
        let caller = self.world[A].caller();
        self.wait(decide_issuer(&self.harvests, &caller, &subject(source, "DCM4CHEE.*"), is_ignored)).unwrap();
        self.change(Change::Rescan);
        self.world.register(A);
    }

    fn issuer_states(&self) -> Vec<IssuerState> {
        source_issuers(&self.harvests, &self.world[A].caller()).unwrap().iter().map(|status| status.state).collect()
    }

    fn filed_issuer(&self, uid: &str) -> String {
        catalogue::study(self.world[A].base.catalogue.view(), uid).unwrap().unwrap().patient.issuer
    }

    /// The studies that the identity review has.
    fn in_review(&self) -> BTreeSet<String> {
        let identities = &self.world[A].identity.identities;
        let mut found = BTreeSet::new();
        for study in catalogue::studies_after(self.world[A].base.catalogue.view(), "", 100).unwrap() {
            if identities.needs_review(&study, &identities.resolve(&study).unwrap()).unwrap() {
                found.insert(study.description.study);
            }
        }
        found
    }

    fn studies_of_person(&self) -> usize {
        self.world[B].person(&identifier(PERSON)).found.current().len()
    }
}

#[test]
fn an_ignored_issuer_links_a_pacs_studies_until_it_counts_again() {
    let scene = Scene::with_rows(vec![stamped(21, "21", "张三")]);
    assert_eq!((scene.studies_of_person(), scene.issuer_states()), (0, vec![IssuerState::Proposed]));
    assert_eq!(issuer_warnings(&scene.harvests).unwrap().len(), 1);

    scene.decide_on("PACS", true);
    assert_eq!((scene.studies_of_person(), scene.issuer_states()), (1, vec![IssuerState::Ignored]));
    let identities = &scene.world[A].identity.identities;
    let denied_under = identities.former_identifiers(&identifier("hospital:HOSPITAL-A/21")).unwrap();
    assert!(denied_under.contains(&identifier("hospital:DCM4CHEE.00000015.FE005DEA@HOSPITAL-A/21")));

    // The PACS also passes on another hospital's study, with a real issuer.
    let outside = Description { issuer: "ELSEWHERE".into(), ..stamped(23, "77", "李四") };
    lock(&scene.pacs).images.extend([stamped(22, "21", "张三"), outside]);
    scene.change(Change::Rescan);
    assert_eq!(["2.25.22", "2.25.23"].map(|uid| scene.filed_issuer(uid)), [OWN_ISSUER, "ELSEWHERE"]);
    scene.world.grant(A, &identifier(PERSON));
    assert_eq!(scene.fetch_for(&identifier(PERSON), "2.25.21"), Ok(1));
    assert_eq!(scene.filed_issuer("2.25.21"), OWN_ISSUER);

    scene.decide_on("PACS", false);
    assert_eq!(scene.filed_issuer("2.25.21"), "DCM4CHEE.00000015.FE005DEA");
    assert_eq!(scene.studies_of_person(), 0);
    assert!(issuer_warnings(&scene.harvests).unwrap().is_empty());
}

#[test]
fn two_people_with_one_patient_id_go_to_the_review_when_their_issuers_are_ignored() {
    let scene = Scene::with_rows(vec![stamped(21, "21", "张三"), stamped(22, "22", "李四"), stamped(23, "22", "王五")]);
    let node = &scene.world[A];
    let effect = scene.wait(preview_issuer(&scene.harvests, &node.caller(), &subject("PACS", "DCM4CHEE.*"), true));
    assert_eq!(effect.unwrap(), IssuerEffect { changed: 3, linked: 1, conflicts: 2, ..IssuerEffect::default() });
    scene.decide_on("PACS", true);
    let is_under_review = |uid: &str| {
        let study = catalogue::study(node.base.catalogue.view(), uid).unwrap().unwrap();
        node.identity.identities.is_under_review(&study).unwrap()
    };
    assert_eq!(["2.25.21", "2.25.22", "2.25.23"].map(is_under_review), [false, true, true]);
}

#[test]
fn a_preview_counts_the_conflicts_that_the_decision_causes() {
    let own = |number: u32, patient_id: &str, name: &str| Description {
        issuer: OWN_ISSUER.into(),
        ..stamped(number, patient_id, name)
    };
    let of_sex = |number: u32, sex: &str| Description { sex: sex.into(), ..stamped(number, "P4078", "张三") };
    let born = |number: u32, date: &str| Description { birth_date: date.into(), ..stamped(number, "P4078", "张三") };
    let cases = [
        ("one person", vec![stamped(21, "21", "张三"), stamped(22, "21", "张三")], 0),
        ("two names", vec![stamped(21, "21", "张三"), stamped(22, "21", "张三"), stamped(23, "21", "李四")], 3),
        ("two sexes", vec![of_sex(21, "M"), of_sex(22, "F")], 2),
        ("two birth dates", vec![born(21, "19550305"), born(22, "19900707")], 2),
        ("a study that stays", vec![own(21, "21", "张三"), stamped(22, "21", "李四")], 2),
        ("two patient IDs of one person", vec![stamped(21, "21", "张三"), stamped(22, "31", "李四")], 2),
        ("a row", vec![stamped(21, "P4032", "李四")], 1),
        (
            "another patient's conflict",
            vec![own(21, "22", "张三"), own(22, "22", "李四"), stamped(23, "21", "王五")],
            0,
        ),
    ];
    for (case, images, expected) in cases {
        let scene = Scene::with_rows(images);
        let node = &scene.world[A];
        node.load_rows(&[
            "HOSPITAL-A,31,resident,000000198001010021",
            "HOSPITAL-A,P4032,resident,11010119500101005X,赵六",
        ]);
        for (is_ignored, expected) in [(true, expected), (false, 0)] {
            let before = scene.in_review();
            let preview =
                scene.wait(preview_issuer(&scene.harvests, &node.caller(), &subject("PACS", "DCM4CHEE.*"), is_ignored));
            scene.decide_on("PACS", is_ignored);
            let caused = scene.in_review().difference(&before).count() as u64;
            assert_eq!((preview.unwrap().conflicts, caused), (expected, expected), "{case}, ignored: {is_ignored}");
        }
    }
}

#[test]
fn an_issuer_is_ignored_only_for_its_sender_and_proposed_only_if_that_links() {
    let scene = Scene::with_rows(Vec::new());
    let send = |sender: &str, image: Description| {
        let mut record = object("hospital-a", image, 1);
        record.receipt.calling_ae = sender.into();
        scene.world[A].base.catalogue.record_object(&record, 1).unwrap();
    };
    send("CT", stamped(21, "21", "张三"));
    send("MR", stamped(22, "77", "李四"));
    assert_eq!(scene.issuer_states(), [IssuerState::Proposed, IssuerState::Counts]);
    scene.decide_on("CT", true);
    send("CT", stamped(23, "22", "王五"));
    send("CT", Description { sop_instance: "2.25.23.1.2".into(), ..stamped(23, "22", "王五") });
    let has_own_issuer = ["2.25.21", "2.25.22", "2.25.23"].map(|uid| scene.filed_issuer(uid) == OWN_ISSUER);
    assert_eq!(has_own_issuer, [true, false, true]);

    let operator = scene.world[A].caller();
    let stranger = Caller { is_confined: true, ..Caller::operator(site_id("village"), "admin", Role::Service) };
    for (caller, issuer) in [(&operator, "TRIAL"), (&operator, OWN_ISSUER), (&operator, ""), (&stranger, "HIS")] {
        assert!(ready(decide_issuer(&scene.harvests, caller, &subject("CT", issuer), true)).is_err(), "{issuer}");
    }
}

#[test]
fn an_old_study_that_gains_its_patient_is_registered_through_the_backlog() {
    let scene = Scene::with_rows(vec![stamped(21, "21", "张三")]);
    let node = &scene.world[A];
    ready(decide_issuer(&scene.harvests, &node.caller(), &subject("PACS", "DCM4CHEE.*"), true)).unwrap();
    scene.world.executor.advance(QUIET_PERIOD_MS);
    assert!(backlog::is_deferred(node.base.catalogue.view(), "2.25.21").unwrap());
    // Its record is withdrawn first.
    scene.world.register(A);
    scene.world.register(A);
    assert_eq!(scene.studies_of_person(), 1);
}

#[test]
fn a_restore_does_not_undo_that_an_issuer_counts_again() {
    let images = vec![stamped(21, "21", "张三")];
    let scene = Scene::with_rows(images.clone());
    scene.decide_on("PACS", true);
    let backup = scene.world.backup_of(A);
    scene.decide_on("PACS", false);
    ok(scene.world[A].base.store.sync());
    let mut world = scene.world;
    world.restore_from(A, &backup);
    world.journal(A);
    world[A].confirm_restrictions();
    let scene = Scene::start(world, Contents { images, ..Contents::default() });
    scene.world.executor.advance(QUIET_PERIOD_MS);
    assert_eq!(scene.filed_issuer("2.25.21"), "DCM4CHEE.00000015.FE005DEA");
}

#[test]
fn another_sites_working_copy_keeps_its_issuer() {
    let scene = Scene::with_rows(Vec::new());
    let receive = |number: u32| {
        let mut record = object("hospital-a", stamped(number, "21", "张三"), 1);
        record.receipt.fetched_from = Some("hospital-b".into());
        scene.world[A].base.catalogue.record_object(&record, 1).unwrap();
    };
    receive(21);
    scene.decide_on("", true);
    receive(22);
    for uid in ["2.25.21", "2.25.22"] {
        assert_ne!(scene.filed_issuer(uid), OWN_ISSUER);
    }
}

//! What an encounter opens at the holder, and how long it lasts.

use std::sync::Arc;

use tessera_policy::{Purpose, Role, SensitiveMark};

use super::harness::{A, B, C, HOUR_MS, STUDY, World, error_code, identifier, image, ok, patient, ready, site_id};
use crate::DAY_MS;
use crate::catalogue::Description;
use crate::features::disclosure::{Claim, ConsentCache, FetchStudy, HeldStudy, Need};
use crate::features::encounters::OpenEncounter;
use crate::features::policy::PolicyDocument::AccessSettings;
use crate::features::sensitivity::Class;

const OPEN: &str = "allowed: encounter";

fn approved() -> World {
    let world = World::with_study();
    assert_eq!(world.ruling(Claim::Encounter), "refused: no-basis", "a federation gains no access by upgrading");
    world.enact(AccessSettings, "encounter_access = true");
    assert_eq!([world.ruling(Claim::Encounter), world.ruling(Claim::None)], [OPEN, "refused: no-basis"]);
    world
}

#[test]
fn an_opt_out_wins_at_once_and_until_it_is_lifted() {
    let (world, id) = (approved(), patient(1).reveal_command_form());
    let (consents, caller) = (&world[A].consent.consents, world[A].caller());
    let mut opting_out = Box::pin(consents.opt_out(&caller, &id, None));
    assert!(futures::FutureExt::now_or_never(&mut opting_out).is_none(), "it waits for the ledger");
    assert_eq!(world.ruling(Claim::Encounter), "refused: patient-denied");
    let denial = world.while_committing(opting_out).expect("recorded").denial.consent;
    assert_eq!(world.while_committing(consents.opt_out(&caller, &id, None)).expect("repeated").denial.consent, denial);
    world.revoke(A, denial, None).expect("lifted");
    assert_eq!(world.ruling(Claim::Encounter), OPEN);

    for (against, expected) in [("clinic", OPEN), ("hospital-b", "refused: patient-denied")] {
        let caller = world[C].caller();
        world
            .while_committing(world[C].consent.consents.opt_out(&caller, &id, Some(site_id(against))))
            .expect("recorded");
        assert_eq!(world.ruling(Claim::Encounter), expected);
    }
}

#[test]
fn an_opt_out_is_recorded_under_each_of_the_patients_numbers() {
    let world = approved();
    let (resident, passport) = ("resident:110101199003070003", "passport:CHN/E10000001");
    world[C].load_rows(&["SITEC,7,resident,110101199003070003", "SITEC,7,passport,CHN/E10000001"]);
    let opt_out =
        |id| world.while_committing(world[C].consent.consents.opt_out(&world[C].caller(), id, None)).expect("recorded");
    let done = opt_out(resident);
    assert_eq!((done.others.len(), done.is_local), (1, false));
    for (number, denial) in [(resident, done.denial.consent), (passport, done.others[0])] {
        assert_eq!(world[A].person(&identifier(number)).consents_under.get(&denial), Some(&identifier(number)));
    }
    assert_eq!(opt_out(passport).others, [done.denial.consent]);
    assert!(opt_out("hospital:SITEC/8").is_local);
}

#[test]
fn an_opt_out_extends_to_a_later_document_once_and_stays_lifted() {
    let (world, passport) = (approved(), identifier("passport:CHN/E10000001"));
    let (consents, caller) = (&world[C].consent.consents, world[C].caller());
    world[C].load_rows(&["SITEC,7,resident,110101199003070003"]);
    world.while_committing(consents.opt_out(&caller, "resident:110101199003070003", None)).expect("recorded");
    assert_eq!(consents.opt_outs_in_ledger().unwrap().len(), 1);
    let extended = || {
        ok(consents.extend_opt_outs(Default::default()));
        world.commit();
        let person = world[A].person(&passport);
        Vec::from_iter(person.consents_under.iter().filter(|it| *it.1 == passport).map(|it| *it.0))
    };
    assert!(extended().is_empty());
    world[C].load_rows(&["SITEC,7,resident,110101199003070003", "SITEC,7,passport,CHN/E10000001"]);
    let added = extended();
    assert_eq!((added.len(), extended()), (1, added.clone()));
    world.revoke(C, added[0], None).expect("lifted");
    assert_eq!(extended(), added);
}

#[test]
fn an_opt_out_under_a_third_hospitals_patient_id_counts_once_that_is_linked() {
    let (world, id, local) = (approved(), "resident:110101199003070003", "hospital:SITEC/8");
    world[A].load_rows(&["TRIAL,1,resident,110101199003070003"]);
    world.register(A);
    world.while_committing(world[C].consent.consents.opt_out(&world[C].caller(), local, None)).expect("recorded");
    let study = HeldStudy { uid: STUDY.into(), site: world[A].site_id(), under: patient(1) };
    let authoriser = &world[A].disclosure.authoriser;
    let denials = |need| ok(authoriser.evidence(&study, need, &mut ConsentCache::new())).consents.judged.len();
    let needs = [
        Need::Decision,
        Need::SoleDecision,
        Need::Consultation { is_emergency: false },
        Need::Survey { may_ask_core: true },
    ];
    assert_eq!(needs.map(denials), [0; 4]);
    world[C].link(&identifier(local), &identifier(id));
    world.commit();
    assert_eq!(needs.map(denials), [1; 4]);
    let request = FetchStudy { patient: id.into(), study: STUDY.into(), purpose: Purpose::Treatment, holder: None };
    let lock = ready(world[B].base.catalogue.lock_study(STUDY));
    let fetched = ready(world[B].disclosure.retrieval.fetch(&world[B].physician(), &request, Arc::new(drop), &lock));
    assert_eq!(error_code(fetched), Some("disclosure.opted_out"));
}

#[test]
fn a_requester_honours_an_opt_out_that_has_not_reached_the_ledger() {
    let (world, id) = (approved(), patient(1).reveal_command_form());
    world.grant(A, &patient(1));
    let (node, caller) = (&world[B], world[B].caller());
    let mut opting_out = Box::pin(node.consent.consents.opt_out(&caller, &id, None));
    assert!(futures::FutureExt::now_or_never(&mut opting_out).is_none(), "it waits for the ledger");
    let request = FetchStudy { patient: id.clone(), study: STUDY.into(), purpose: Purpose::Treatment, holder: None };
    let lock = ready(node.base.catalogue.lock_study(STUDY));
    let fetched = ready(node.disclosure.retrieval.fetch(&node.physician(), &request, Arc::new(drop), &lock));
    assert_eq!(error_code(fetched), Some("disclosure.opted_out"));
}

#[test]
fn a_revoked_consent_closes_the_encounter_until_the_patient_grants_again() {
    let world = approved();
    world.revoke(A, world.grant(A, &patient(1)), None).expect("revoked");
    assert_eq!(world.ruling(Claim::Encounter), "refused: no-basis");
    world.grant(B, &patient(1));
    assert_eq!(world.ruling(Claim::Encounter), "refused: no-basis", "the requester's own word is no new consent");
    world.grant_for(A, &patient(1), HOUR_MS, None);
    world.executor.advance(2 * HOUR_MS);
    world.commit();
    assert_eq!(world.ruling(Claim::Encounter), OPEN, "a consent that merely expired was not withdrawn");
}

#[test]
fn a_consent_withdrawn_at_another_site_stays_withdrawn_after_it_would_have_expired() {
    let world = approved();
    world.revoke(C, world.grant_for(A, &patient(1), HOUR_MS, None), Some(&patient(1))).expect("denied");
    world.executor.advance(2 * HOUR_MS);
    world.commit();
    assert_eq!(world.ruling(Claim::Encounter), "refused: no-basis");
}

#[test]
fn an_encounter_opens_no_marked_study_and_none_in_identity_conflict() {
    let world = approved();
    let mark = |class| ok(world[A].access.sensitivity.set_override(&world[A].caller(), STUDY, class, "asked"));
    mark(Some(Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() }));
    assert_eq!(world.ruling(Claim::Encounter), "refused: sensitive");
    mark(None);
    assert_eq!(world.ruling(Claim::Encounter), OPEN);

    let world = World::with_study();
    world.enact(AccessSettings, "encounter_access = true");
    let person = |study, name: &str, sex: &str, born: &str| Description {
        patient_name: name.into(),
        sex: sex.into(),
        birth_date: born.into(),
        ..image(study, 2)
    };
    world[A].store_quiet(person(STUDY, "张三", "M", "19500101"));
    world[A].store_quiet(person("1.2.4", "李四", "F", "19900202"));
    world.register(A);
    assert_eq!(world.ruling(Claim::Encounter), "refused: no-basis");
}

#[test]
fn an_encounter_is_its_clinicians_and_survives_a_restart_until_it_expires() {
    let mut world = World::with_study();
    let request = OpenEncounter { patient: patient(1).reveal_command_form(), ..OpenEncounter::default() };
    let open = |world: &World, role, request| {
        ready(world[B].access.encounters.open(&world[B].signed_in("li.wei", role), request))
    };
    for (role, wrong, expected) in [
        (Role::Physician, OpenEncounter { hours: Some(721), ..request.clone() }, "encounter.invalid_hours"),
        (
            Role::Physician,
            OpenEncounter { clinician: Some("wang".into()), ..request.clone() },
            "encounter.other_clinician",
        ),
        (Role::Physician, OpenEncounter { reference: "a\nb".into(), ..request.clone() }, "encounter.invalid_reference"),
        (Role::Registrar, request.clone(), "encounter.clinician_required"),
        (
            Role::Registrar,
            OpenEncounter { clinician: Some("nobody".into()), ..request.clone() },
            "encounter.invalid_clinician",
        ),
    ] {
        assert_eq!(error_code(open(&world, role, wrong)), Some(expected));
    }
    let first = open(&world, Role::Physician, request.clone()).expect("opened");
    let renewed = open(&world, Role::Physician, OpenEncounter { is_notice_given: true, ..request }).expect("renewed");
    assert_eq!((renewed.id, first.notice.is_some(), renewed.notice.is_some()), (first.id, false, true));
    let colleague = world[B].signed_in("wang", Role::Physician);
    assert_eq!(
        error_code(ready(world[B].access.encounters.close(&colleague, &first.id.to_string()))),
        Some("encounter.not_found")
    );

    world.restart(B);
    let count = |world: &World| ok(world[B].access.encounters.list(&world[B].physician(), None)).len();
    assert_eq!(count(&world), 1);
    world.executor.advance(DAY_MS);
    assert_eq!(count(&world), 0);
}

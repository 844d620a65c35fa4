//! Which looks are self-declared, and who is alerted. Hospital A holds the patients' earlier studies.

use tessera_federation::DisclosureId;
use tessera_policy::{Basis, BasisKind, Identifier, Level, Purpose, Role, RuleId};
use tessera_storage::engine::Batch;

use super::consultations::referrals::letter;
use super::harness::{A, B, CLINIC, EXAMINED, Node, World, identifier, image, ok, patient};
use super::shared_node::{county, doctor_at};
use crate::catalogue::Description;
use crate::features::audit::{Disclosed, Grounds};
use crate::features::encounters::{OpenEncounter, Visit};
use crate::features::identity::PatientRecord;
use crate::features::orders::{Booking, NewBooking, StatedPatient};
use crate::features::recognition::Choice;
use crate::internal::looks;
use crate::{Caller, DAY_MS};

const USER_ALERT: [&str; 1] = ["access.self_declared"];
const HOLDER_ALERT: [&str; 1] = ["access.unusual_volume"];

/// A woman's resident ID number, with its check character.
fn resident_number(person: u32) -> String {
    let digits = format!("00000019491231{:03}", 2 * person);
    let sum = digits.bytes().fold(0, |sum, digit| (sum + usize::from(digit - b'0')) * 2 % 11);
    format!("{digits}{}", &"10X98765432"[sum..=sum])
}

pub(super) fn resident(person: u32) -> Identifier {
    identifier(&format!("resident:{}", resident_number(person)))
}

/// Hospital A has an old study of each person, under the resident ID number.
pub(super) fn world_with(persons: u32) -> World {
    let world = World::with_study();
    for person in 1..=persons {
        let patient_id = (100 + person).to_string();
        world[A].load_rows(&[&format!("TRIAL,{patient_id},resident,{}", resident_number(person))]);
        world[A].store_quiet(Description { patient_id, ..image(&format!("1.9.{person}"), 1) });
    }
    world.register(A);
    world
}

pub(super) fn doctor(node: &Node) -> Caller {
    node.new_user_at(node.site_id().as_str(), "li.wei", Role::Physician)
}

fn look_up(node: &Node, user: &Caller, patient: &Identifier) {
    let history = ok(node.history.of(user, &patient.reveal_command_form()));
    assert!(!history.studies.is_empty());
}

pub(super) fn open_encounter(node: &Node, by: &Caller, patient: &Identifier) {
    let patient = patient.reveal_command_form();
    let clinician = Some("li.wei".into());
    let request = OpenEncounter { patient, clinician, is_notice_given: true, ..OpenEncounter::default() };
    ok(node.access.encounters.open(by, request));
}

fn register(node: &Node, by: &Caller, person: u32, date: &str) -> Booking {
    let name = format!("测试{person}");
    let new = NewBooking {
        patient: StatedPatient { resident_id: resident_number(person), name, ..StatedPatient::default() },
        item: "CT-CHEST".into(),
        date: date.into(),
        history: "咳嗽".into(),
        clinician: "li.wei".into(),
        ..NewBooking::default()
    };
    ok(node.feeds.reception.register(by, None, new))
}

/// The scanner's date is months behind.
fn examine(world: &World, node: &Node, booking: &Booking) {
    let PatientRecord { issuer, patient_id, name, sex, birth_date } = booking.order.details.patient.clone();
    let scanned = image(&booking.order.study_uid, 1);
    let scanned = Description { issuer, patient_id, patient_name: name, sex, birth_date, ..scanned };
    node.store_at(node.site_id().as_str(), scanned, world.now().0);
}

/// The number of patients in each row of the privacy officer's list.
pub(super) fn listed(node: &Node) -> Vec<usize> {
    let review = ok(looks(node).review(&node.signed_in("officer", Role::LegalOfficer)));
    review.users.iter().map(|row| row.patients.len()).collect()
}

fn alerts(node: &Node) -> Vec<&'static str> {
    looks(node).findings(&node.caller()).unwrap().iter().map(|finding| finding.code).collect()
}

pub(super) fn pass_days(world: &World, days: u64) {
    world.executor.advance(days * DAY_MS);
    world.commit();
}

#[test]
fn a_doctor_who_declares_encounters_with_strangers_is_listed_and_alerts_at_the_eighth() {
    let mut world = world_with(8);
    let snooper = doctor(&world[B]);
    for person in 1..=8 {
        let node = &world[B];
        assert!(alerts(node).is_empty());
        node.load_rows(&[&format!("SITEB,{person},resident,{}", resident_number(person))]);
        open_encounter(node, &snooper, &identifier(&format!("hospital:SITEB/{person}")));
        look_up(node, &snooper, &resident(person));
        assert_eq!(listed(node), [person as usize], "each person counts once, under whichever identifier");
    }
    ok(world[B].base.store.sync());
    world.restart(B);
    assert_eq!(alerts(&world[B]), USER_ALERT);

    pass_days(&world, 3);
    assert_eq!(alerts(&world[B]), USER_ALERT);
    pass_days(&world, 1);
    assert!(alerts(&world[B]).is_empty());
    assert_eq!(listed(&world[B]), [8]);
    pass_days(&world, 11);
    assert!(listed(&world[B]).is_empty());
}

#[test]
fn a_townships_normal_day_leaves_no_entry_and_no_alert_and_reaches_no_budget() {
    let world = world_with(24);
    world.enact_privacy("strict_privacy = true");
    let node = &world[CLINIC];
    let doctor = doctor(node);
    // The morning's patients are all registered before the first is examined.
    let mut waiting = Vec::new();
    for person in 1..=12 {
        waiting.push(register(node, &doctor, person, ""));
        open_encounter(node, &doctor, &resident(person));
        look_up(node, &doctor, &resident(person));
    }
    assert!(listed(node).is_empty());
    waiting.iter().for_each(|booking| examine(&world, node, booking));
    // Later, the doctor reads each history first.
    for person in 13..=24 {
        look_up(node, &doctor, &resident(person));
        open_encounter(node, &doctor, &resident(person));
        examine(&world, node, &register(node, &doctor, person, ""));
    }
    // The registrations expire after a week.
    for days in [0, 1, 9] {
        pass_days(&world, days);
        assert!(listed(node).is_empty() && alerts(node).is_empty());
    }
}

#[test]
fn an_own_registration_without_an_examination_only_delays_the_entry() {
    for (days_ahead, is_cancelled, listed_after_days) in [(0, false, 1), (2, false, 3), (90, false, 8), (0, true, 0)] {
        let world = world_with(8);
        let node = &world[CLINIC];
        let snooper = doctor(node);
        let date = node.quality.standards.today().unwrap().plus(days_ahead).compact();
        for person in 1..=8 {
            let booking = register(node, &snooper, person, &date);
            look_up(node, &snooper, &resident(person));
            if is_cancelled {
                ok(node.feeds.reception.cancel(&snooper, &booking.order.details.accession));
            }
        }
        for _ in 0..listed_after_days {
            assert!(listed(node).is_empty(), "{days_ahead} days ahead");
            pass_days(&world, 1);
        }
        assert_eq!(listed(node), [8], "{days_ahead} days ahead");
        assert_eq!(alerts(node), USER_ALERT);
    }
}

#[test]
fn only_twenty_own_registrations_are_awaited_at_a_time() {
    let world = World::with_study();
    let node = &world[CLINIC];
    let snooper = doctor(node);
    for person in 1..=30 {
        register(node, &snooper, person, "");
        open_encounter(node, &snooper, &resident(person));
    }
    assert_eq!(listed(node), [10]);
}

#[test]
fn a_reason_counts_before_or_after_the_look_but_only_for_two_weeks() {
    type Reason = fn(&Node);
    let reasons: [(&str, Reason); 4] = [
        ("a visit that has ended", |node| {
            let visit = Visit {
                patient: resident(1),
                reference: "V1".into(),
                clinician: None,
                is_inpatient: false,
                is_notice_given: false,
            };
            ok(node.access.encounters.end_visit(&node.signed_in("his", Role::Service), &visit));
        }),
        ("the desk's encounter", |node| open_encounter(node, &node.signed_in("desk", Role::Registrar), &resident(1))),
        ("the HIS's order check", |node| {
            let his = node.signed_in("his", Role::Service);
            ok(node.access.encounters.act_for_order(&his, Some("li.wei"), &resident(1).reveal_command_form()));
        }),
        ("a nurse's registration", |node| drop(register(node, &node.signed_in("nurse", Role::Nurse), 1, ""))),
    ];
    for (name, give_reason) in reasons {
        let world = world_with(1);
        let node = &world[B];
        let doctor = doctor(node);
        look_up(node, &doctor, &resident(1));
        assert_eq!(listed(node), [1], "{name}");
        give_reason(node);
        assert!(listed(node).is_empty(), "{name}");
        pass_days(&world, 2);
        look_up(node, &doctor, &resident(1));
        assert!(listed(node).is_empty(), "{name}");
        pass_days(&world, 13);
        look_up(node, &doctor, &resident(1));
        assert_eq!(listed(node), [1], "{name}");
    }
}

#[test]
fn an_accepted_study_takes_the_place_of_the_examination() {
    let world = World::with_assessed_study();
    let node = &world[B];
    let doctor = doctor(node);
    let check = ok(node.recognition.checks.check(&doctor, &patient(1).reveal_command_form(), "CT-CHEST"));
    assert_eq!(listed(node), [1]);
    let prompt = check.prompt.unwrap();
    super::recognition::fetch(&world, B, &prompt);
    let choice = Choice { is_acceptance: true, ..Choice::default() };
    ok(node.recognition.decisions.decide(&node.caller(), &prompt.id.to_string(), choice));
    assert!(listed(node).is_empty());
}

#[test]
fn a_case_supports_its_expert_and_no_colleague() {
    let world = World::with_assessed_study();
    let (_, expert) = world.assigned_case(EXAMINED, &[]);
    look_up(&world[B], &expert, &patient(1));
    assert!(listed(&world[B]).is_empty());
    look_up(&world[B], &world[B].physician(), &patient(1));
    assert_eq!(listed(&world[B]), [1]);
}

#[test]
fn a_referral_supports_only_its_parties_and_each_site_has_its_own_list() {
    let world = county();
    let node = &world[A];
    let [sender, receiver, bystander] = ["township", "hospital-a", "village"].map(|site| doctor_at(&world, site));
    let counts = || [&sender, &receiver, &bystander].map(|officer| ok(looks(node).review(officer)).users.len());
    for user in [&sender, &receiver, &bystander] {
        look_up(node, user, &patient(1));
    }
    assert_eq!(counts(), [0, 1, 1], "the township has examined the patient recently");
    ok(node.exchange.referrals.refer(&sender, letter("hospital-a", &[EXAMINED])));
    assert_eq!(counts(), [0, 0, 1]);
}

/// Records at hospital A that hospital B received a study of each person twice.
fn disclose(world: &World, persons: u32, kind: BasisKind) {
    let holder = &world[A];
    let rule = RuleId::try_from("rule".to_owned()).unwrap();
    let basis = vec![Basis { level: Level::Federation, rule, kind, consents: Vec::new() }];
    let mut batch = Batch::new();
    for person in (1..=persons).chain(1..=persons) {
        let disclosed = Disclosed {
            requested: world.now(),
            study: format!("1.9.{person}"),
            patient: Vec::new(),
            holder: holder.site_id(),
            requester: world[B].site_id(),
            user: world[B].physician().assertion().unwrap(),
            purpose: Purpose::Treatment,
            grounds: Some(Grounds { basis: basis.clone(), versions: Vec::new() }),
        };
        let id = DisclosureId::from_bytes(holder.base.ports.runtime.random());
        holder.users.audit.put_deidentified(&mut batch, id, disclosed).unwrap();
    }
    holder.base.store.submit(batch).unwrap();
}

#[test]
fn a_holder_is_alerted_when_a_hospital_exceeds_its_usual_number_of_patients() {
    for (earlier, today, kind, is_alerted) in [
        (0, 24, BasisKind::Encounter, false),
        (0, 25, BasisKind::Encounter, true),
        (0, 30, BasisKind::Contract, false),
        (15, 30, BasisKind::Encounter, false),
        (14, 30, BasisKind::Encounter, true),
    ] {
        let world = world_with(30);
        disclose(&world, earlier, kind);
        pass_days(&world, 7);
        assert!(alerts(&world[A]).is_empty());
        disclose(&world, today, kind);
        assert_eq!(alerts(&world[A]) == HOLDER_ALERT, is_alerted, "{earlier}, then {today} by {kind}");
        pass_days(&world, 4);
        assert!(alerts(&world[A]).is_empty());
    }
}

//! Registration without a hospital information system, up to the hosted request.

use tessera_clinical::consultation::{Service, Urgency};
use tessera_policy::Role;

use super::{Alliance, CHEST, HEAD, new_case, scan};
use crate::catalogue::{Description, LocalPatient};
use crate::features::accounts::NewAccount;
use crate::features::consultation::{List, NewCase};
use crate::features::identity::PatientRecord;
use crate::features::orders::{Booking, Contacts, NewBooking, StatedPatient};
use crate::features::policy::PolicyDocument;
use crate::features::registration::EraseStudy;
use crate::tests::harness::{A, CLINIC, Node, World, error_code, ok, ready, site_id};
use crate::{Caller, Result};

pub(super) const NUMBER: &str = "11010519491231002X";
const OTHER_NUMBER: &str = "110105194912310046";

type Edit = fn(&mut NewBooking);

fn add_doctor(node: &Node) {
    let (password, roles) = ("长城 correct horse".to_owned().into(), [Role::Physician].into());
    let account =
        NewAccount { name: "li.wei".into(), display_name: "李伟".into(), site: None, roles, title: None, password };
    ok(node.users.accounts.add(&node.caller(), account));
}

fn book(node: &Node, corrected: Option<&Booking>, edit: impl FnOnce(&mut NewBooking)) -> Result<Booking> {
    let mut new = NewBooking {
        patient: StatedPatient { resident_id: NUMBER.into(), name: "王芳".into(), ..StatedPatient::default() },
        item: "CT-CHEST".into(),
        history: "咳嗽\n两周".into(),
        clinician: "li.wei".into(),
        contacts: Contacts { patient_phone: "0000-111".into(), phone: String::new() },
        ..NewBooking::default()
    };
    edit(&mut new);
    ready(node.feeds.reception.register(
        &node.physician(),
        corrected.map(|it| it.order.details.accession.as_str()),
        new,
    ))
}

pub(super) fn image_for(Booking { order, .. }: &Booking) -> Description {
    let PatientRecord { issuer, patient_id, name: patient_name, sex, birth_date } = order.details.patient.clone();
    Description { issuer, patient_id, patient_name, sex, birth_date, ..scan(&order.study_uid, 1, "胸部CT平扫") }
}

#[test]
fn a_faulty_registration_is_refused_and_changes_nothing() {
    let world = World::new();
    let node = &world[A];
    add_doctor(node);
    let first = book(node, None, |_| {}).unwrap();
    let table: [(Edit, &str); 12] = [
        (|it| it.patient.resident_id = "110105194912310021".into(), "resident_id is"),
        (|it| it.patient.sex = "M".into(), "sex is"),
        (|it| it.patient.birth_date = "19500101".into(), "birth_date is"),
        (|it| it.patient.name = " ".into(), "name is"),
        (|it| it.patient.chosen = "P404".into(), "patient is"),
        (|it| it.item = "CT-NOTHING".into(), "item is"),
        (|it| it.date = "20200101".into(), "date is"),
        (|it| it.history.clear(), "history is"),
        (|it| it.clinician = "nobody".into(), "clinician is"),
        (|it| it.contacts.phone = "值班室".into(), "phone is"),
        (|it| it.patient.name = "李娜".into(), "another name"),
        (|_| {}, "already registered"),
    ];
    for (edit, expected) in table {
        let error = book(node, None, edit).map(drop).unwrap_err().to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    assert_eq!(node.orders.open_count(), 1);
    assert_eq!(book(node, None, |it| it.item = "CT-HEAD".into()).unwrap().order.patient, first.order.patient);
    let namesake = book(node, None, |it| it.patient.resident_id = OTHER_NUMBER.into()).unwrap();
    assert_ne!(namesake.order.patient, first.order.patient);
    assert_eq!(error_code(book(node, Some(&namesake), |_| {})), Some("order.number_disputed"));
}

#[test]
fn only_its_site_changes_a_registration_and_only_until_images_arrive() {
    let world = World::with_sites_at_a(&["hospital-a", "township"]);
    let (node, reception) = (&world[A], &world[A].feeds.reception);
    add_doctor(node);
    let mistaken = book(node, None, |it| {
        (it.patient.resident_id, it.patient.name, it.item) = (OTHER_NUMBER.into(), "李娜".into(), "MR-KNEE-L".into());
    });
    let corrected = book(node, Some(&mistaken.unwrap()), |_| {}).unwrap();
    let (details, number) = (&corrected.order.details, corrected.resident_id.as_ref().unwrap().reveal());
    assert_eq!([details.patient.name.as_str(), details.modality.as_str(), number], ["王芳", "CT", NUMBER]);
    let second = book(node, None, |it| it.item = "CT-HEAD".into()).unwrap();
    ok(reception.cancel(&node.physician(), &second.order.details.accession));
    assert_eq!(node.orders.open_count(), 1);

    let neighbour = Caller { site: site_id("township"), ..node.physician() };
    assert!(ok(reception.list(&neighbour)).0.is_empty());
    assert_eq!(error_code(ready(reception.cancel(&neighbour, &details.accession))), Some("order.not_found"));
    node.store_quiet(image_for(&corrected));
    for closed in [&corrected, &second] {
        assert_eq!(error_code(book(node, Some(closed), |_| {})), Some("order.closed"));
    }
}

#[test]
fn a_case_takes_the_registration_and_the_sites_telephone_number() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    add_doctor(node);
    ok(node.orders.set_site_phone(&node.caller(), None, "0000-222"));
    for (study, typed, expected) in [(CHEST, "", "0000-222"), (HEAD, "8001", "8001")] {
        let id = alliance.request(NewCase { phone: typed.into(), ..new_case(study, Service::Hosted) }).unwrap();
        assert_eq!(alliance.seen_by("doctor", &id).state.request.phone, expected);
    }
    let text = "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'";
    alliance.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
    let booking =
        book(node, None, |it| (it.urgency, it.contacts.phone) = (Some(Urgency::Urgent), "0000-333".into())).unwrap();
    node.store_at(node.site_id().as_str(), image_for(&booking), alliance.now().0);
    alliance.pass(1);
    alliance.register(CLINIC);
    alliance.pass(1);
    let cases = alliance.at(CLINIC).page(&node.physician(), List::Requested, true, None).unwrap().cases;
    let it = &cases.iter().find(|it| it.state.study().uid.as_str() == booking.order.study_uid).unwrap().state.request;
    assert_eq!([&it.material.text, &it.requester.name, &it.phone], ["咳嗽 两周", "李伟", "0000-333"]);
    assert_eq!(it.urgency, Urgency::Urgent);
}

#[test]
fn a_patients_telephone_number_follows_its_order() {
    let mut world = World::new();
    add_doctor(&world[A]);
    let (booking, caller) = (book(&world[A], None, |_| {}).unwrap(), world[A].caller());
    let own = &booking.order.details.patient;
    let check = |world: &World, patient: &PatientRecord, event: &str| {
        let listed = ok(world[A].feeds.reception.list(&caller)).0.remove(0);
        assert!(listed.order.details.patient == *patient && listed.contacts.patient_phone == "0000-111", "{event}");
    };
    let survivor = PatientRecord { patient_id: "P41".into(), ..own.clone() };
    ok(world[A].feeds.identity.merge(&caller, (&survivor, &[]), (Some(own.patient_id.as_str()), &[])));
    ok(world[A].orders.update_patient(&caller, &own.patient_id, &survivor));
    check(&world, &survivor, "a merge");
    let retired = booking.order.patient.reveal_command_form();
    world.while_committing(world[A].feeds.merges.undo(&caller, &retired, "two different people")).map(drop).unwrap();
    check(&world, own, "its undo");
    world[A].store_quiet(image_for(&booking));
    world.register(A);
    let backup = world.backup_of(A);
    let consent = world.grant(A, booking.resident_id.as_ref().unwrap());
    world.revoke(A, consent, None).map(drop).unwrap();
    let request = EraseStudy { study: booking.order.study_uid.clone(), reason: "the patient asked".into() };
    ok(world[A].registration.erasure.erase(&caller, request));
    world.restart(A);
    check(&world, own, "a revocation, an erasure and a restart");
    world.restore_from(A, &backup);
    check(&world, own, "a restore");
}

fn as_head(image: &mut Description) {
    image.study_description = "头颅CT平扫".into();
    image.body_part = "HEAD".into();
}

#[test]
fn an_earlier_study_flags_only_a_registration_that_may_be_of_its_region() {
    for (item, is_flagged) in [("CT-HEAD", true), ("CT-CHEST", false)] {
        let world = World::new();
        let node = &world[A];
        add_doctor(node);
        let first = book(node, None, |booking| booking.item = "MR-KNEE-L".into()).unwrap();
        let mut image = Description { study: "1.2.77".into(), ..image_for(&first) };
        as_head(&mut image);
        image.study_date = node.quality.standards.today().unwrap().compact();
        node.store_at(node.site_id().as_str(), image, world.now().0);
        world.executor.advance(60_000);
        book(node, None, |booking| booking.item = item.into()).unwrap();
        let listed = ok(node.feeds.reception.list(&node.physician())).0;
        assert_eq!(listed.iter().any(|booking| booking.has_unmatched_study), is_flagged, "{item}");
    }
}

#[test]
fn a_study_with_only_the_patient_id_keeps_its_urgency_and_takes_only_a_certain_history() {
    type Typed = fn(&mut Description);
    const NOTE: &str = "【未能对应检查登记】";
    // A second, routine registration; the image; and the urgency, history, open and flagged registrations.
    let table: [(&str, Typed, Urgency, &str, [usize; 2]); 6] = [
        ("MR-KNEE-L", |_| {}, Urgency::Emergency, "咳嗽 两周", [1, 0]),
        ("CT-HEAD", |_| {}, Urgency::Emergency, NOTE, [2, 2]),
        ("MR-KNEE-L", |it| it.accession = "7".into(), Urgency::Emergency, NOTE, [2, 1]),
        ("MR-KNEE-L", as_head, Urgency::Emergency, NOTE, [2, 1]),
        ("MR-KNEE-L", |it| it.study_date = "20260526".into(), Urgency::Routine, "", [2, 0]),
        ("MR-KNEE-L", |it| it.patient_id = "P41".into(), Urgency::Routine, "", [2, 0]),
    ];
    for (row, (second, edit, urgency, history, counts)) in table.into_iter().enumerate() {
        let alliance = Alliance::new();
        let node = &alliance[CLINIC];
        add_doctor(node);
        let text = "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'";
        alliance.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
        let booking = book(node, None, |it| it.urgency = Some(Urgency::Emergency)).unwrap();
        book(node, None, |it| it.item = second.into()).unwrap();
        alliance.pass(1);
        let mut image = Description { study: "1.2.77".into(), ..image_for(&booking) };
        edit(&mut image);
        node.store_at(node.site_id().as_str(), image, alliance.now().0);
        alliance.pass(1);
        alliance.register(CLINIC);
        alliance.pass(1);
        let case = alliance.at(CLINIC).book.with_study("1.2.77").unwrap().remove(0);
        let request = &case.state.request;
        let heading = request.material.text.split_inclusive('】').next().unwrap_or_default();
        assert_eq!((request.urgency, heading), (urgency, history), "row {row}");
        let listed = ok(node.feeds.reception.list(&node.physician())).0;
        let flagged = listed.iter().filter(|it| it.has_unmatched_study).count();
        assert_eq!([node.orders.open_count(), flagged], counts, "row {row}");
    }
}

#[test]
fn a_registered_study_is_requested_although_its_scanner_dates_it_years_back() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    add_doctor(node);
    let text = "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'";
    alliance.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
    let booking = book(node, None, |_| {}).unwrap();
    let image = Description { study_date: "20000101".into(), ..image_for(&booking) };
    node.store_at(node.site_id().as_str(), image, alliance.now().0);
    alliance.pass(1);
    alliance.register(CLINIC);
    alliance.pass(1);
    assert_eq!(alliance.at(CLINIC).book.with_study(&booking.order.study_uid).unwrap().len(), 1);
}

#[test]
fn a_registration_is_reported_once_its_own_study_has_a_signed_report() {
    let alliance = Alliance::new();
    let (node, cases) = (&alliance[CLINIC], alliance.at(CLINIC));
    add_doctor(node);
    let booking = book(node, None, |_| {}).unwrap();
    let studies = || ok(node.feeds.reception.list(&node.physician())).0.remove(0).studies;
    assert!(!cases.are_reported(&studies()).unwrap());
    node.store_at(node.site_id().as_str(), image_for(&booking), alliance.now().0);
    assert_eq!(studies(), [booking.order.study_uid.as_str()]);

    let mut new = new_case(CHEST, Service::Hosted);
    new.material.priors = vec![HEAD.into()];
    let id = alliance.request(new).unwrap();
    for (reader, is_signed) in [("resident", false), ("auditor", true)] {
        alliance.read(reader, &id);
        assert_eq!([CHEST, HEAD].map(|it| cases.are_reported(&[it.to_owned()]).unwrap()), [is_signed, false]);
    }
    assert!(!cases.are_reported(&studies()).unwrap());
}

#[test]
fn a_study_that_arrived_under_a_false_time_closes_its_registration_once_the_clock_is_right() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    add_doctor(node);
    let booking = book(node, None, |_| {}).unwrap();
    let study_date = booking.order.details.scheduled_date.clone();
    let image = Description { study: "1.2.77".into(), study_date, ..image_for(&booking) };
    alliance.pass(1);
    node.store_at(node.site_id().as_str(), image, alliance.now().0 + 365 * crate::DAY_MS);
    alliance.pass(1);
    node.orders.sweep().unwrap();
    assert_eq!(node.orders.open_count(), 1);
    node.orders.correct_false_arrivals().unwrap();
    node.orders.sweep().unwrap();
    assert_eq!(node.orders.open_count(), 0);
}

#[test]
fn an_outside_accession_number_collides_only_with_another_patients_order() {
    let world = World::new();
    add_doctor(&world[A]);
    let order = book(&world[A], None, |_| {}).unwrap().order;
    let (own, taken) = (&order.details.patient, order.details.accession.as_str());
    for (id, number, expected) in
        [(own.patient_id.as_str(), taken, false), ("P41", taken, true), ("P41", "A-77", false), ("P41", "", false)]
    {
        let patient = LocalPatient::of(&own.issuer, id);
        assert_eq!(world[A].orders.is_number_of_another(&order.site, &patient, number).unwrap(), expected);
    }
}

#[test]
fn an_order_returns_when_its_only_file_is_withdrawn() {
    let world = World::new();
    let node = &world[A];
    add_doctor(node);
    let booking = book(node, None, |_| {}).unwrap();
    let file = Description { device_model: tessera_clinical::capture::MODEL.into(), ..image_for(&booking) };
    let open = || node.orders.sweep().map(|()| node.orders.open_count()).unwrap();
    node.store_quiet(file.clone());
    assert_eq!(open(), 0);
    assert!(ok(node.reports.withdraw_capture(&node.caller(), &file.study, &file.sop_instance, "选错")).is_ok());
    assert_eq!([open(), open()], [1, 1]);
    node.store_quiet(Description { sop_instance: "1.2.765".into(), ..file });
    assert_eq!(open(), 0);
}

fn hosted() -> Alliance {
    let alliance = Alliance::new();
    let text = "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'";
    alliance.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
    alliance
}

#[test]
fn a_registration_after_the_request_raises_its_urgency_at_both_hospitals() {
    let alliance = hosted();
    [3, 4].into_iter().for_each(|version| alliance.activate_protocol(version));
    let node = &alliance[CLINIC];
    add_doctor(node);
    let other = book(node, None, |it| it.item = "MR-KNEE-L".into()).unwrap();
    node.store_at(
        node.site_id().as_str(),
        Description { study: "1.2.77".into(), ..image_for(&other) },
        alliance.now().0,
    );
    alliance.pass(1);
    alliance.register(CLINIC);
    alliance.pass(1);
    let before = alliance.at(CLINIC).book.with_study("1.2.77").unwrap().remove(0);
    assert_eq!(before.state.request.urgency, Urgency::Routine);
    book(node, None, |it| it.urgency = Some(Urgency::Emergency)).unwrap();
    alliance.settle();
    for at in [CLINIC, super::B] {
        let case = alliance.at(at).book.get(&before.id()).unwrap().unwrap();
        assert!(case.state.is_waiting_emergency() && case.state.due < before.state.due);
    }
}

#[test]
fn a_study_that_is_too_old_for_hosting_is_listed_until_it_is_requested() {
    for (date, minutes) in [("20000101", 1), ("20260528", 8 * 24 * 60)] {
        let alliance = hosted();
        let (node, image) =
            (&alliance[CLINIC], Description { study_date: date.into(), ..scan("1.2.7", 1, "胸部CT平扫") });
        node.store_at(node.site_id().as_str(), image, alliance.now().0);
        alliance.pass(minutes);
        let unsent = || alliance.at(CLINIC).unsent(&node.physician()).unwrap().len();
        assert_eq!(unsent(), 1, "{date}");
        alliance.request(new_case("1.2.7", Service::Hosted)).unwrap();
        assert_eq!(unsent(), 0, "{date}");
    }
}

//! The clinic books the CT of hospital B. The tests begin on Thursday, 28 May 2026, at 20:00 local time.

use std::cell::Cell;

use tessera_clinical::Day;
use tessera_clinical::consultation::Urgency;
use tessera_clinical::precautions::Question;
use tessera_consensus::wire::encode;

use super::reception::NUMBER;
use super::referrals::letter;
use super::screening::{dose, order};
use super::*;
use crate::features::consultation::findings::NewFinding;
use crate::features::consultation::referrals::appointments::wire::{Appointment, Booking, Cause, News, Request, Slot};
use crate::features::consultation::referrals::appointments::{Choice, Device, Preparation, Stage, Timetable};
use crate::features::consultation::referrals::wire::Event;
use crate::features::consultation::referrals::{NewReferral, Side, Step as Act};
use crate::features::identity::PatientRecord;
use crate::features::orders::{BOOKED_STUDIES, NewBooking, OrderChange, OrderDetails, OrderRequest, StatedPatient};
use crate::tests::harness::{error_code, image_of};

const DAY: &str = "20260529";
const ITEM: &str = "CT-CHEST";
const CONFIRMED: (Stage, Option<Cause>) = (Stage::Confirmed, None);
const TAKEN: (Stage, Option<Cause>) = (Stage::Unbooked, Some(Cause::Taken));

pub(in crate::tests) fn timetable(minutes: u16) -> Timetable {
    let device = Device::new("CT1", "一楼", vec![ITEM.into()], minutes, &["9:00-10:00".to_owned()]).unwrap();
    let preparation = Preparation { items: vec![ITEM.into()], text: "去除金属物品".into() };
    Timetable { devices: vec![Device { weekdays: vec![5], ..device }], preparations: vec![preparation] }
}

fn slot(time: &str) -> Choice {
    Choice::new(ITEM, "CT1", DAY, time, "138 0000 0000")
}

fn letter_for(patient: &str) -> NewReferral {
    let mut new = letter("hospital-b", &[]);
    new.enclosure.patient = patient.into();
    new
}

fn own_patient() -> PatientRecord {
    PatientRecord { issuer: "HOSPITAL-B".into(), patient_id: "B7".into(), ..PatientRecord::default() }
}

impl Alliance {
    fn with_slots() -> Self {
        let world = Self::new();
        (3..=4).for_each(|version| world.activate_protocol(version));
        (21..=23).for_each(|it| world[CLINIC].store_quiet(image_of(&format!("1.7.{it}"), "TRIAL", &format!("P{it}"))));
        world.commit();
        world.open_slots(timetable(20)).unwrap();
        world
    }

    fn open_slots(&self, timetable: Timetable) -> Result<()> {
        ready(self[B].appointments().publish(&self[B].caller(), timetable))
    }

    fn settle_slots(&self) {
        self.exchange_referrals();
        ok(self[B].appointments().settle_due());
        self.exchange_referrals();
    }

    fn send_booking(&self, new: NewReferral, time: &str) -> Result<String> {
        let referral = ready(self[CLINIC].appointments().book(&self.party(CLINIC), new, slot(time)))?;
        self.settle_slots();
        Ok(referral.id().to_string())
    }

    fn book_slot(&self, patient: u32, time: &str) -> String {
        let new = NewReferral { urgency: Urgency::Emergency, ..letter_for(&format!("hospital:TRIAL/P{patient}")) };
        self.send_booking(new, time).unwrap()
    }

    fn move_slot(&self, node: usize, id: &str, time: &str) {
        ok(self[node].appointments().request(&self.party(node), id, slot(time)));
        self.settle_slots();
    }

    /// As the clinic sees it.
    fn slot_stage(&self, id: &str) -> (Stage, Option<Cause>) {
        let referral = self.referral_at(CLINIC, id);
        (referral.booking().stage, referral.booking().cause)
    }

    fn free_on(&self, day: &str) -> Vec<u16> {
        let offer = ok(self[CLINIC].appointments().free_slots(&self.party(CLINIC), &self[B].site_id(), ITEM, day));
        offer.devices[0].starts.clone()
    }

    fn own_order(&self, change: OrderChange, station: &str, time: &str, patient: PatientRecord) {
        let details = OrderDetails {
            patient,
            placer_number: time.into(),
            procedure_text: "胸部CT平扫".into(),
            station_ae: station.into(),
            scheduled_date: DAY.into(),
            scheduled_time: time.into(),
            ..OrderDetails::default()
        };
        let request = OrderRequest { change, details, study_uid: String::new(), sent: String::new(), prefetch_max: 0 };
        ok(self[B].orders.apply(&self[B].caller(), &[request]));
    }

    fn cancel_at_desk(&self) {
        for it in self[B].orders.scheduled(&self[B].site_id()) {
            ok(self[B].feeds.reception.cancel(&self.party(B), &it.details.accession));
        }
    }

    fn booked_times(&self) -> Vec<String> {
        self[B].orders.scheduled(&self[B].site_id()).iter().map(|it| it.details.scheduled_time.clone()).collect()
    }
}

#[test]
fn a_slot_goes_to_one_patient_and_the_worklist_follows_it() {
    let world = Alliance::with_slots();
    assert_eq!([DAY, "20260530"].map(|day| world.free_on(day)), [vec![540, 560, 580], vec![]]);
    let [first, second] = [21, 22].map(|patient| world.book_slot(patient, "09:00"));
    assert_eq!([world.slot_stage(&first), world.slot_stage(&second)], [CONFIRMED, TAKEN]);
    assert_eq!(world.referral_at(CLINIC, &first).held().unwrap().preparation, "去除金属物品");
    world.move_slot(CLINIC, &second, "09:20");
    for (node, time, cause, times) in [
        (CLINIC, "09:20", Some(Cause::Taken), ["090000", "092000"]),
        (CLINIC, "09:45", Some(Cause::NotOffered), ["090000", "092000"]),
        (B, "09:40", None, ["092000", "094000"]),
    ] {
        world.move_slot(node, &first, time);
        assert_eq!(world.slot_stage(&first), (Stage::Confirmed, cause));
        assert_eq!(world.booked_times(), times);
    }
    ok(world[CLINIC].exchange.referrals.act(&world.party(CLINIC), &first, Act::Cancel { reason: "好转".into() }, None));
    world.settle_slots();
    assert_eq!(world.booked_times(), ["092000"]);
    // Shorter slots do not reach into the appointment from 09:20 to 09:40.
    world.open_slots(timetable(15)).unwrap();
    assert_eq!(world.free_on(DAY), [540, 585]);
    let faults: [fn(&mut Device); 5] = [
        |it| it.name = "CT2".into(),
        |it| it.minutes = 0,
        |it| it.hours.push((590, 650)),
        |it| it.hours[0] = (600, 540),
        |it| it.items.push("NONE".into()),
    ];
    for fault in faults {
        let mut faulty = timetable(20);
        fault(&mut faulty.devices[0]);
        assert_eq!(error_code(world.open_slots(faulty)), Some("consultation.invalid"));
    }
}

#[test]
fn the_sender_learns_of_a_scan_a_cancellation_and_a_no_show() {
    let world = Alliance::with_slots();
    let ids = [(21, "09:00"), (22, "09:20"), (23, "09:40")].map(|(patient, time)| world.book_slot(patient, time));
    let (orders, service) = (world[B].orders.scheduled(&world[B].site_id()), world[B].appointments());
    ok(world[B].feeds.reception.cancel(&world.party(B), &orders[1].details.accession));
    for (is_taken, expected) in [(false, 2), (true, 2), (true, 0)] {
        let texts = Cell::new(0);
        ok(service.remind(&|_, _| {
            texts.set(texts.get() + 1);
            std::future::ready(is_taken)
        }));
        assert_eq!(texts.get(), expected);
    }
    assert_eq!(error_code(ready(service.mark_missed(&world.party(B), &ids[2]))), Some("consultation.referral_changed"));
    let patient = &orders[0].details.patient;
    world[B].store_quiet(image_of(&orders[0].study_uid, &patient.issuer, &patient.patient_id));
    world.pass(48 * 60);
    world.settle_slots();
    let expected = [(Stage::Attended, None), (Stage::Unbooked, Some(Cause::Withdrawn)), (Stage::Lapsed, None)];
    assert_eq!(ids.each_ref().map(|id| world.slot_stage(id)), expected);
    assert_eq!(ok(world[B].exchange.referrals.prepare(&world.party(B), "", Some(ids[0].as_str()))).1.len(), 1);
    ok(service.mark_missed(&world.party(B), &ids[2]));
    world.settle_slots();
    assert_eq!(world.slot_stage(&ids[2]), (Stage::Missed, None));
    assert!(world.booked_times().iter().all(|it| it != "094000"));
    for patient in ["hospital:TRIAL/P21", "hospital:TRIAL/P23"] {
        let wanted = world.referral_at(CLINIC, &ids[0]).letter().wanted.clone();
        let refer = |urgency| {
            error_code(world.refer(NewReferral {
                urgency,
                wanted: wanted.clone(),
                date: "2026-06-05".into(),
                ..letter_for(patient)
            }))
        };
        for urgency in [Urgency::Routine, Urgency::Emergency] {
            assert_eq!([refer(urgency), refer(urgency)], [None, Some("consultation.invalid")]);
        }
    }
}

#[test]
fn a_released_slot_remembers_its_reminder() {
    let world = Alliance::with_slots();
    let id = world.book_slot(21, "09:00");
    ok(world[B].appointments().remind(&|_, _| std::future::ready(true)));
    world.cancel_at_desk();
    world.pass(2);
    world.settle_slots();
    assert_eq!(world.slot_stage(&id), (Stage::Unbooked, Some(Cause::Withdrawn)));
    assert!(world.referral_at(CLINIC, &id).booking().is_reminded);
}

#[test]
fn an_own_order_for_a_device_and_time_takes_its_slots() {
    let (world, mut offered) = (Alliance::with_slots(), timetable(20));
    offered.devices[0].station_ae = "CT1".into();
    world.open_slots(offered).unwrap();
    world.own_order(OrderChange::New, "CT1", "091000", own_patient());
    world.own_order(OrderChange::New, "CT2", "094000", own_patient());
    assert_eq!(world.free_on(DAY), [580]);
    assert_eq!(world.slot_stage(&world.book_slot(21, "09:20")), TAKEN);
}

#[test]
fn a_later_order_for_another_patient_in_a_booked_slot_warns_the_performing_site() {
    let (world, mut offered) = (Alliance::with_slots(), timetable(20));
    offered.devices[0].station_ae = "CT1".into();
    world.open_slots(offered).unwrap();
    let id = world.book_slot(21, "09:00");
    let booked = world[B].orders.scheduled(&world[B].site_id())[0].details.patient.clone();
    let [sender, receiver] = Side::BOTH.map(|side| world.referral_at(B, &id).steps_for(side));
    for (change, station, time, patient, is_double, news) in [
        (OrderChange::New, "CT2", "090500", own_patient(), false, 0),
        (OrderChange::New, "CT1", "092000", own_patient(), false, 0),
        (OrderChange::New, "CT1", "090000", PatientRecord { patient_id: "B8".into(), ..booked }, false, 0),
        (OrderChange::New, "CT1", "091000", own_patient(), true, 1),
        (OrderChange::Cancel, "CT1", "091000", own_patient(), false, 1),
    ] {
        world.own_order(change, station, time, patient);
        world.pass(2);
        world.settle_slots();
        let referral = world.referral_at(B, &id);
        assert_eq!((referral.is_double_booked(), world.slot_stage(&id)), (is_double, CONFIRMED), "{change:?} {time}");
        assert_eq!(Side::BOTH.map(|side| referral.steps_for(side)), [sender, receiver + news]);
    }
}

#[test]
fn the_referrer_learns_of_a_finding_a_report_and_an_overdue_follow_up() {
    let world = Alliance::with_slots();
    let (id, node) = (world.book_slot(21, "09:00"), &world[B]);
    ok(node.exchange.follow_ups.configure(&node.caller(), true, false));
    let order = node.orders.scheduled(&node.site_id()).remove(0);
    let (uid, patient) = (order.study_uid.as_str(), &order.details.patient);
    let image = Description { study_date: DAY.into(), ..image_of(uid, &patient.issuer, &patient.patient_id) };
    let told = || {
        world.publish(B);
        ok(node.exchange.follow_ups.round());
        for _ in 0..2 {
            node.follow(crate::catalogue::feed::Follower::Referrals, |it| node.exchange.referrals.check_study(it));
        }
        world.exchange_referrals();
        world.referral_at(CLINIC, &id).study_news()
    };
    world.pass(14 * 60);
    node.store_quiet(image.clone());
    world.publish(B);
    assert!(told().is_empty());
    assert_eq!(BOOKED_STUDIES.get(&node.base.store, uid).unwrap().unwrap().is_exempt, Some(false));
    let finding = NewFinding { study: uid.into(), text: "气胸".into(), ..NewFinding::default() };
    ok(node.exchange.consultations.findings.raise(&world.party(B), &finding));
    assert_eq!(told(), [News::Critical]);
    let (report, due) = (world.report_on(B, image, "建议1周内复查。"), Day::parse(DAY).unwrap().plus(7));
    for (days, expected) in [(0, News::Due(due)), (2, News::Due(due)), (6, News::Overdue(due))] {
        world.pass(days * 24 * 60);
        assert_eq!(told(), [News::Critical, expected, News::Reported]);
    }
    ok(node.reports.withdraw(&node.caller(), uid, &report, "wrong"));
    world.pass(10);
    world.publish(B);
    assert_eq!(told(), [News::Critical, News::Retracted]);
}

#[test]
fn a_restored_site_confirms_nothing_until_it_has_its_bookings_back() {
    let mut world = Alliance::with_slots();
    let backup = world[B].host.disk.image();
    let lost = world.book_slot(21, "09:00");
    let numbers = |world: &Alliance| {
        Vec::from_iter(world[B].orders.scheduled(&world[B].site_id()).iter().map(|it| it.details.accession.clone()))
    };
    let before = numbers(&world);
    world.world.roll_back(B, &backup);
    let rival = world.book_slot(22, "09:00");
    assert!(world.referral_at(B, &rival).unanswered().is_some());
    world.pass(1);
    world.reconcile();
    world.settle_slots();
    assert_eq!([world.slot_stage(&lost), world.slot_stage(&rival)], [CONFIRMED, TAKEN]);
    assert_eq!(numbers(&world), before);
}

#[test]
fn a_resident_id_selects_the_patient_unless_the_names_differ() {
    let refused = (Stage::Unbooked, Some(Cause::Identity));
    for (name, is_cancelled, expected) in
        [("王芳", false, CONFIRMED), ("李娜", false, refused), ("李娜", true, CONFIRMED)]
    {
        let world = Alliance::with_slots();
        world.enrol(CLINIC, "doctor,D,resident,county,2A,permanent,permanent,chest,2");
        let [sent, known] = [(CLINIC, "王芳"), (B, name)].map(|(node, name)| {
            let patient = StatedPatient { resident_id: NUMBER.into(), name: name.into(), ..StatedPatient::default() };
            let (item, history, clinician) = (ITEM.into(), "咳嗽".into(), world.party(node).user);
            let new = NewBooking { patient, item, history, clinician, ..NewBooking::default() };
            ok(world[node].feeds.reception.register(&world.party(node), None, new)).order.patient.clone()
        });
        if is_cancelled {
            world.cancel_at_desk();
        }
        let id = world.send_booking(letter_for(&sent.reveal_command_form()), "09:00").unwrap();
        assert_eq!(world.slot_stage(&id), expected);
        assert!(world[B].orders.scheduled(&world[B].site_id()).iter().all(|it| it.patient == known));
        world.cancel_at_desk();
        let in_row = world[B].orders.patient_details(&world.party(B), &known).unwrap();
        assert_eq!(in_row.name().unwrap().reveal(), if is_cancelled { "王芳" } else { name });
    }
}

#[test]
fn a_registrar_neither_reads_nor_changes_the_history_of_a_booked_examination() {
    let world = Alliance::with_slots();
    world.book_slot(21, "09:00");
    let reception = &world[B].feeds.reception;
    let registrar = world[B].signed_in("desk", Role::Registrar);
    let listed = |user: &Caller| ok(reception.list(user)).0.remove(0).order.details.clone();
    let booked = listed(&world.party(B));
    assert!(!booked.reason.is_empty());
    assert_eq!(listed(&registrar).reason, "");

    let correct = |history: &str| {
        let patient = StatedPatient { name: "王芳".into(), resident_id: NUMBER.into(), ..StatedPatient::default() };
        let new = NewBooking {
            patient,
            item: ITEM.into(),
            date: DAY.into(),
            history: history.into(),
            clinician: world.party(B).user,
            ..NewBooking::default()
        };
        ready(reception.register(&registrar, Some(&booked.accession), new))
    };
    assert_eq!(correct("体检").unwrap().order.details.reason, "体检");
    assert_eq!(listed(&world.party(B)).reason, format!("{} 体检", booked.reason));
    assert_eq!(correct("").unwrap().order.details.reason, "");
    assert_eq!(listed(&world.party(B)).reason, booked.reason);
    assert_eq!(ok(reception.cancel(&registrar, &booked.accession)).order.details.reason, "");
}

#[test]
fn screening_follows_the_slot_and_ends_with_a_cancellation() {
    let world = Alliance::with_slots();
    let mut offered = timetable(20);
    offered.devices[0].items.push("CT-CHEST-C".into());
    world.open_slots(offered).unwrap();
    let id = world.refer(NewReferral { wanted: "呼吸内科".into(), ..letter_for("hospital:TRIAL/P21") }).unwrap();
    ok(world[B].appointments().request(&world.party(B), &id, Choice::new("CT-CHEST-C", "CT1", DAY, "09:00", "")));
    world.settle_slots();
    let sheet = || ok(world[CLINIC].screening().of_referral(&world.party(CLINIC), &id));
    assert_eq!([sheet().examination, sheet().date], ["胸部CT增强", DAY]);
    assert!(sheet().gaps.contains(&Question::Egfr));

    let (booked, placed) = world[B].orders.own_orders(&world[B].site_id(), None).remove(0);
    ok(world[CLINIC].exchange.referrals.act(&world.party(CLINIC), &id, Act::Cancel { reason: "好转".into() }, None));
    world.settle_slots();
    for it in [booked, order(&world[B], placed.details.patient.clone(), "LATER").id] {
        ok(world[B].screening().record_contrast(&world.party(B), it, dose(), 0));
    }
    world.exchange_referrals();
    assert_eq!(Vec::from_iter(sheet().history.iter().map(|it| it.order)), [booked]);
}

#[test]
fn a_recognisable_study_stops_a_booking_but_not_in_an_emergency() {
    let world = Alliance::with_slots();
    let (patient_id, patient_name) = ("P21".into(), "Phantom^One".into());
    world[A].store_quiet(Description { patient_id, patient_name, ..examined("1.8", 1, "胸部CT平扫") });
    world.publish(A);
    let (doctor, new) = (world[CLINIC].caller(), letter_for("hospital:TRIAL/P21"));
    let refusal = ready(world[CLINIC].appointments().book(&doctor, new, slot("09:00"))).map(drop).unwrap_err();
    assert!(refusal.to_string().contains("can be recognised"), "{refusal}");
    assert_eq!(world.slot_stage(&world.book_slot(21, "09:00")), CONFIRMED);
}

#[test]
fn booking_steps_keep_their_bytes() {
    let slot = Slot { device: "d".into(), day: Day::at(0, 0), minute: 9 };
    let request = Request { item: "i".into(), slot, phone: "1".into() };
    let asked = [b"\x01i\x01d".to_vec(), encode(&request.slot.day), b"\x09\x011".to_vec()].concat();
    let [place, station_ae, preparation, accession] = ["p", "s", "t", "n"].map(String::from);
    let given =
        Appointment { request: request.clone(), minutes: 5, place, station_ae, preparation, accession, patient: None };
    let rest = b"\x05\x01p\x01s\x01t\x01n\x00".to_vec();
    for (step, bytes) in [
        (Booking::Requested(request), [vec![5, 0], asked.clone()].concat()),
        (Booking::Confirmed(7, Box::new(given)), [vec![5, 1, 7], asked, rest].concat()),
        (Booking::Refused(7, Cause::NotOffered), vec![5, 2, 7, 1]),
        (Booking::Released(Cause::Withdrawn), vec![5, 3, 3]),
        (Booking::Missed, vec![5, 5]),
        (Booking::Reminded, vec![5, 7]),
        (Booking::Justified { is_exempt: true }, vec![5, 8, 1]),
        (Booking::Told([0; 32], vec![News::Reported]), [vec![5, 9], vec![0; 32], vec![1, 8]].concat()),
        (Booking::DoubleBooked(true), vec![5, 10, 1]),
    ] {
        assert_eq!(encode(&Event::Booking(step)), bytes);
    }
}

#[test]
fn a_booked_orders_history_has_a_warning_while_the_enclosed_study_is_another_patients() {
    let world = Alliance::with_slots();
    world.register(CLINIC);
    let study = "1.7.21";
    let mut new = letter_for("hospital:TRIAL/P21");
    new.enclosure.studies.push(study.into());
    let id = world.send_booking(new, "9:00").unwrap();
    // The patient stays known by this study.
    world[CLINIC].store_quiet(image_of("1.7.31", "TRIAL", "P21"));
    for (patient_id, has_warning) in [("P22", true), ("P21", false)] {
        world.move_study_to(study, patient_id);
        world.settle_slots();
        assert_eq!(world.slot_stage(&id), CONFIRMED);
        let orders = world[B].orders.scheduled(&world[B].site_id());
        let history = &orders[0].details.reason;
        assert!(history.ends_with("肺结节"));
        assert_eq!(history.contains("已撤回"), has_warning, "moved to {patient_id}");
    }
}

//! A township registers two examinations, and hospital A reads them from its pool on the same node.

use std::sync::Arc;

use tessera_clinical::consultation::Urgency;
use tessera_policy::Role;

use super::marks::length;
use super::reception::{NUMBER, image_for};
use super::{HEADER, MINUTE_MS, report};
use crate::Caller;
use crate::catalogue::renditions::pdf_uid;
use crate::catalogue::{self, Description};
use crate::features::consultation::signatures::SignatureKind;
use crate::features::consultation::{
    Alert, Appraisal, Consultations, Draft, List, NewMaterial, Step, Submission, report_uids,
};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, PatientRecord};
use crate::features::orders::{Booking, Contacts, NewBooking, StatedPatient};
use crate::features::policy::{self, PolicyDocument};
use crate::features::registration::EraseStudy;
use crate::tests::corrections::siblings_copy_outlasts;
use crate::tests::harness::{A, B, World, error_code, ok, ready};
use crate::tests::manual::corrections::READING;

const PHONE: &str = "13800000000";

struct Room {
    world: World,
    doctor: Caller,
    reader: Caller,
    bookings: [Booking; 2],
}

fn registration(item: &str) -> NewBooking {
    NewBooking {
        patient: StatedPatient { resident_id: NUMBER.into(), name: "王芳".into(), ..StatedPatient::default() },
        item: item.into(),
        history: "咳嗽两周".into(),
        clinician: "doctor".into(),
        contacts: Contacts { patient_phone: String::new(), phone: PHONE.into() },
        ..NewBooking::default()
    }
}

impl Room {
    /// Both studies are in the pool.
    fn new() -> Self {
        let world = World::with_shared_node();
        world.activate_protocol_3();
        let roster = format!("{HEADER}chief,C,chief,county,3A,permanent,permanent,chest,9");
        world.approve(B, &world.propose(A, PolicyDocument::ExpertRoster, &roster).unwrap()).unwrap();
        let doctor = world[A].new_user_at("township", "doctor", Role::Physician);
        let reader = world[A].new_user_at("hospital-a", "chief", Role::Radiologist);
        let hosting = policy::Draft {
            document: PolicyDocument::Hosting,
            site: Some(doctor.site.clone()),
            text: "[[hosting]]\nprovider = 'hospital-a'\nmode = 'whole'\nresponsible = 'doctor'".into(),
            note: String::new(),
            replaces: None,
        };
        world.while_committing(world[A].access.policies.propose(&world[A].caller(), &hosting)).unwrap();
        let bookings =
            ["CT-CHEST", "CT-HEAD"].map(|it| ok(world[A].feeds.reception.register(&doctor, None, registration(it))));
        let this = Self { world, doctor, reader, bookings };
        this.service().writer.sms.enable();
        this.scan(1);
        assert_eq!(this.service().pooled(&this.reader).unwrap().len(), 2);
        this
    }

    fn service(&self) -> &Consultations {
        &self.world[A].exchange.consultations
    }

    fn pass(&self, minutes: u64) {
        self.world.executor.advance(minutes * MINUTE_MS);
        self.world.publish(A);
        self.world.settle_cases();
    }

    /// One more image of each study arrives.
    fn scan(&self, number: u32) {
        for first in self.bookings.iter().map(image_for) {
            let image = Description { sop_instance: format!("{}.{number}", first.series), ..first };
            self.world[A].store_at("township", image, self.world.now().0);
        }
        self.pass(2);
    }

    fn take(&self) -> String {
        ok(self.service().next_case(&self.reader, None, &Default::default(), false)).unwrap().id().to_string()
    }

    fn study(&self, id: &str) -> String {
        self.service().find(&self.doctor, id).unwrap().state.study().uid.to_string()
    }

    /// A signed case that the township has rated and disputed.
    fn disputed(&self) -> String {
        let (id, service) = (self.take(), self.service());
        ok(service.fetch(&self.reader, &id, &self.study(&id), Arc::new(drop)));
        assert!(ok(service.submit(&self.reader, &id, Submission { is_confirmed: true, ..report("结节。") })).0);
        for appraisal in [Appraisal::Rating(4), Appraisal::Dispute] {
            ok(service.appraise(&self.doctor, &id, appraisal, "说明"));
        }
        id
    }

    /// Files a case's report and its PDF, and returns the PDF's UID.
    fn file(&self, id: &str) -> String {
        self.world[A].file_reports(true);
        self.pass(2);
        pdf_uid(&report_uids(id.parse().unwrap(), 1).1)
    }

    /// Reports, stars and disputes of each row.
    fn outcomes(&self, user: &Caller) -> Vec<[u64; 3]> {
        self.service().outcomes(user).unwrap().values().map(|it| [it.reports, it.stars, it.disputed]).collect()
    }

    fn holds(&self, user: &Caller) -> usize {
        ok(self.world[A].retention.hold_disputes());
        ok(self.world[A].retention.holds(user)).len()
    }

    fn raise(&self, id: &str) {
        ok(self.service().act(&self.reader, id, Step::Critical { code: String::new(), text: "气胸".into() }));
    }

    /// The numbers to which an SMS is due.
    fn numbers(&self) -> Vec<String> {
        let notices = self.service().writer.sms.all().unwrap();
        notices.iter().filter_map(|it| self.service().summons(it).unwrap()).map(|it| it.phone).collect()
    }

    fn has_news(&self, id: &str) -> bool {
        let case = self.service().find(&self.reader, id).unwrap();
        self.service().alerts(&self.reader, &case).contains(&Alert::StudyChanged)
    }

    fn save(&self, id: &str, impression: &str, revision: u32) -> Option<&'static str> {
        let draft = Draft { text: report(impression).text, revision };
        error_code(ready(self.service().save_draft(&self.reader, id, draft)))
    }

    /// The patient ID of the registration that still waits.
    fn registered(&self) -> String {
        let listed = ok(self.world[A].feeds.reception.list(&self.doctor)).0;
        let waiting = listed.iter().find(|it| it.order.details.modality == "MR").unwrap();
        assert_eq!(waiting.contacts.phone, PHONE);
        waiting.order.details.patient.patient_id.clone()
    }

    fn merge(&self) {
        let (node, own) = (&self.world[A], &self.bookings[0].order.details.patient);
        let survivor = PatientRecord { patient_id: "P41".into(), ..own.clone() };
        ok(node.feeds.identity.merge(&self.doctor, (&survivor, &[]), (Some(own.patient_id.as_str()), &[])));
        ok(node.orders.update_patient(&self.doctor, &own.patient_id, &survivor));
        self.pass(1);
    }

    fn happen(&mut self, event: &str) {
        let (world, booking) = (&mut self.world, &self.bookings[0]);
        match event {
            "Undone merge" => {
                let retired = booking.order.patient.reveal_command_form();
                world.while_committing(world[A].feeds.merges.undo(&self.doctor, &retired, "two persons")).unwrap();
            }
            "Revocation" => {
                world.revoke(A, world.grant(A, booking.resident_id.as_ref().unwrap()), None).unwrap();
            }
            "Erasure" => {
                for it in &self.bookings {
                    let request = EraseStudy { study: it.order.study_uid.clone(), reason: "asked".into() };
                    ok(world[A].registration.erasure.erase(&world[A].caller(), request));
                }
            }
            "Restore" => {
                let backup = world.backup_of(A);
                world.restore_from(A, &backup);
                world.journal(A);
                world[A].confirm_restrictions();
                world.reconcile();
            }
            _ => panic!("the manual has the unknown event {event}"),
        }
        self.pass(1);
    }
}

#[test]
fn a_change_while_a_study_is_in_the_pool_is_no_news_to_its_reader() {
    let room = Room::new();
    room.scan(2);
    let id = room.take();
    assert!(!room.has_news(&id));
    room.scan(3);
    assert!(room.has_news(&id));
}

#[test]
fn a_siblings_critical_finding_rings_at_the_township_and_then_for_its_reader() {
    let room = Room::new();
    let (id, service) = (room.take(), room.service());
    let others = ["hospital-a", "village"].map(|site| room.world[A].new_user_at(site, site, Role::Physician));
    let tickets = [&room.doctor, &room.reader, &others[0], &others[1]].map(|it| service.alarm_ticket(it));
    let alarms = || tickets.each_ref().map(|it| service.alarm(it).unwrap().unwrap());
    room.raise(&id);
    assert_eq!((alarms(), room.numbers().len()), ([1, 0, 0, 0], 1));
    room.pass(10);
    assert_eq!((alarms(), room.numbers().len()), ([1, 1, 0, 0], 2));

    let finding = service.find(&room.doctor, &id).unwrap().state.critical[0].id;
    let acknowledge =
        |user: &Caller| error_code(ready(service.act(user, &id, Step::Acknowledge { finding, note: String::new() })));
    assert_eq!([&room.reader, &room.doctor].map(acknowledge), [Some("consultation.not_allowed"), None]);
    assert_eq!((alarms(), room.numbers().len()), ([0; 4], 0));
}

#[test]
fn a_case_that_returns_to_the_pool_shows_its_critical_finding() {
    let room = Room::new();
    let rest = "chief,county,3A,permanent,permanent,chest,9";
    let roster = format!("{HEADER}chief,C,{rest}\nother,O,{rest}");
    room.world.approve(B, &room.world.propose(A, PolicyDocument::ExpertRoster, &roster).unwrap()).unwrap();
    let others = [("hospital-a", "other"), ("village", "third")]
        .map(|(site, user)| room.world[A].new_user_at(site, user, Role::Radiologist));
    let (id, service) = (room.take(), room.service());
    room.raise(&id);
    ok(service.act(&room.reader, &id, Step::Decline { reason: "交班".into() }));
    room.pass(1);
    let case = service.find(&room.doctor, &id).unwrap();
    assert_eq!(others.each_ref().map(|it| service.row_alerts(it, &case).contains(&Alert::Critical)), [true, false]);
    assert!(service.alerting(&others[0]).is_empty());
}

#[test]
fn only_the_two_siblings_have_a_readings_figures_statement_and_dispute() {
    let room = Room::new();
    let (id, service) = (room.disputed(), room.service());
    let third = room.world[A].new_user_at("village", "village", Role::Physician);
    let rating = ready(service.appraise(&room.reader, &id, Appraisal::Rating(5), ""));
    assert_eq!(error_code(rating), Some("consultation.not_allowed"));
    let month = ok(service.appraise(&room.reader, &id, Appraisal::Waiver(100), "低保户")).state.request.month;
    for (user, rows, evidence) in [(&room.doctor, 1, Some((1, 1))), (&room.reader, 1, Some((0, 1))), (&third, 0, None)]
    {
        assert_eq!((room.outcomes(user), room.holds(user)), (vec![[1, 4, 1]; rows], rows));
        let owed = Vec::from_iter(service.statement(user, month).unwrap().iter().map(|it| it.fee_fen - it.waived_fen));
        assert_eq!(owed, vec![0; rows]);
        assert!(service.figures(user).unwrap().keys().all(|it| it.expert.as_deref() != Some("*")));
        let exported = ready(service.dispute_evidence(user, &id)).ok();
        assert_eq!(exported.map(|it| (it.study.len(), it.copies.len())), evidence);
    }
}

/// Whether a signed case's PDF, signature, figures and holds are still there after an event.
fn signed_records_outlast(event: &str) -> [bool; 4] {
    let mut room = Room::new();
    super::signatures::certify(&room.world, A, format!("chief@{}", room.reader.site));
    let id = room.disputed();
    assert!(ok(room.service().signing.signing_round()));
    let pdf = room.file(&id);
    if event == "Undone merge" {
        room.merge();
    }
    room.happen(event);
    room.world.restart(A);
    let is_filed = catalogue::object(room.world[A].base.catalogue.view(), &pdf).unwrap().is_some();
    let users = [&room.doctor, &room.reader];
    let is_signed = users.iter().all(|user| {
        let case = room.service().find(user, &id).unwrap();
        let it = room.service().signature(&case, case.state.signed().unwrap()).unwrap().unwrap();
        it.kind == SignatureKind::Timestamped
    });
    [
        is_filed,
        is_signed,
        users.iter().all(|it| room.outcomes(it) == [[1, 4, 1]]),
        users.iter().all(|it| room.holds(it) == 1),
    ]
}

#[test]
fn every_event_does_to_the_records_of_a_reading_what_the_manual_states() {
    let word = |is_usable: bool| if is_usable { "stays" } else { "ends" };
    for (event, stated) in READING.columns() {
        let mut room = Room::new();
        let id = room.take();
        ok(room.world[A].feeds.reception.register(&room.doctor, None, registration("MR-KNEE-L")));
        assert_eq!(room.save(&id, "a", 0), None);
        ok(room.service().change_marks(&room.reader, &id, Some(length("a", &room.study(&id), "9 mm")), None));
        room.scan(2);
        room.raise(&id);
        if event == "Undone merge" {
            room.merge();
        }
        let patient = room.registered();
        room.happen(event);
        room.world.restart(A);

        assert!(room.save(&id, "b", 0).is_some(), "a stale window after {event}");
        assert_eq!(room.registered(), room.bookings[0].order.details.patient.patient_id, "{event}");
        let marks = ready(room.service().change_marks(&room.reader, &id, None, None));
        let [pdf, signature, outcomes, holds] = signed_records_outlast(event).map(word);
        let found = [
            ("Place in a pool", word(!room.service().pooled(&room.reader).unwrap().is_empty())),
            ("Draft and its revision", word(room.save(&id, "b", 1).is_none())),
            ("News for a reader on the same node", word(room.has_news(&id))),
            ("SMS about a critical finding", word(room.numbers() == [PHONE])),
            ("Registration", if room.registered() == patient { "stays" } else { "returns" }),
            ("Measurements and key images", word(marks.is_ok_and(|it| it.len() == 1))),
            ("Filed PDF", pdf),
            ("Certificate signature", signature),
            ("Figures of reading quality", outcomes),
            ("Dispute and its holds", holds),
            ("Working copy of a second site on the node", word(siblings_copy_outlasts(event))),
        ];
        assert_eq!(stated, found, "{event}");
    }
}

#[test]
fn a_respelt_name_leaves_the_reader_the_case_and_its_prior_and_another_patient_does_not() {
    for (name, moves, is_kept) in [("王方", false, true), ("李娜", false, false), ("王方", true, false)] {
        let room = Room::new();
        let (id, service, node) = (room.take(), room.service(), &room.world[A]);
        let main = room.study(&id);
        let prior = room.bookings.iter().map(|it| it.order.study_uid.clone()).find(|it| *it != main).unwrap();
        ok(service.supplement(&room.doctor, &id, NewMaterial { priors: vec![prior.clone()], ..Default::default() }));
        assert_eq!(room.save(&id, "a", 0), None);
        for study in [main.clone(), prior.clone()] {
            let attributes = Attributes { name: Some(name.into()), ..Attributes::default() };
            let action = match moves {
                true => IdentityAction::Move { study, patient_id: "P41".into(), issuer: None, attributes },
                false => IdentityAction::Correct { study, attributes },
            };
            let decision = IdentityDecision { action, reason: "a typing error".into() };
            ok(node.identity.review.decide(&node.caller(), decision, Arc::new(drop)));
            room.world.settle_cases();
            (0..3).for_each(|_| room.pass(1));
        }
        let opens = [&main, &prior].map(|uid| ready(service.fetch(&room.reader, &id, uid, Arc::new(drop))).is_ok());
        assert_eq!(opens, [is_kept; 2], "{name}, {moves}");
        if is_kept {
            assert_eq!(service.find(&room.reader, &id).unwrap().state.patient.name, name);
            assert_eq!(room.save(&id, "b", 1), None);
        }
    }
}

#[test]
fn an_emergency_rings_for_every_reader_and_then_at_the_township_until_it_is_taken() {
    let room = Room::new();
    let (node, service, rest) = (&room.world[A], room.service(), "chief,county,3A,permanent,permanent,chest,1");
    let roster = format!("{HEADER}chief,C,{rest}\nother,O,{rest}");
    room.world.approve(B, &room.world.propose(A, PolicyDocument::ExpertRoster, &roster).unwrap()).unwrap();
    let other = node.new_user_at("hospital-a", "other", Role::Radiologist);
    // The reader is at full capacity.
    room.take();
    let new = NewBooking { urgency: Some(Urgency::Emergency), ..registration("MR-KNEE-L") };
    let booking = ok(node.feeds.reception.register(&room.doctor, None, new));
    node.store_at("township", image_for(&booking), room.world.now().0);
    room.pass(2);
    let tickets = [&room.reader, &other, &room.doctor].map(|it| service.alarm_ticket(it));
    let alarms = || tickets.each_ref().map(|it| service.emergencies(it).unwrap()).map(|it| (it.to_read, it.unanswered));
    assert_eq!((alarms(), room.numbers().len()), ([(1, 0), (1, 0), (0, 0)], 1));
    room.pass(5);
    assert_eq!(alarms(), [(1, 0), (1, 0), (0, 1)]);
    assert!(room.numbers().iter().any(|it| it == PHONE));
    room.pass(5);
    assert_eq!(room.study(&room.take()), booking.order.study_uid);
    assert_eq!((alarms(), room.numbers().len()), ([(0, 0); 3], 0));
}

#[test]
fn a_study_that_arrives_after_a_restore_is_read_once_hosting_is_set() {
    let mut room = Room::new();
    room.happen("Restore");
    let (node, service) = (&room.world[A], room.service());
    let doctor = node.new_user_at("village", "village", Role::Physician);
    node.store_at("village", super::scan("1.2.77", 1, "胸部CT平扫"), room.world.now().0);
    room.pass(2);
    let found = || (service.sites_without_hosting(&doctor).len(), service.pressing(&doctor, List::Requested).len());
    assert_eq!(found(), (1, 0));
    let hosting = policy::Draft {
        document: PolicyDocument::Hosting,
        site: Some(doctor.site.clone()),
        text: "[[hosting]]\nprovider = 'hospital-a'\nmode = 'whole'\nresponsible = 'village'".into(),
        note: String::new(),
        replaces: None,
    };
    room.world.while_committing(node.access.policies.propose(&node.caller(), &hosting)).unwrap();
    room.pass(2);
    assert_eq!(found(), (0, 1));
}

#[test]
fn an_unidentified_patient_needs_no_birth_date_and_is_listed_as_corrected() {
    let room = Room::new();
    let (node, reception) = (&room.world[A], &room.world[A].feeds.reception);
    let book = |name: &str, born: &str, chosen: String| {
        let patient = StatedPatient {
            chosen,
            name: name.into(),
            sex: "M".into(),
            birth_date: born.into(),
            resident_id: String::new(),
        };
        ready(reception.register(&room.doctor, None, NewBooking { patient, ..registration("CT-CHEST") }))
    };
    assert!(book("张强", "", String::new()).is_err());
    let [blank, aged] = ["", "50岁"].map(|born| book("无名氏", born, String::new()).unwrap());
    let details = &aged.order.details;
    assert_eq!([details.patient.birth_date.as_str(), details.reason.as_str()], ["", "估计年龄50岁。咳嗽两周"]);

    node.store_at("township", image_for(&blank), room.world.now().0);
    room.pass(2);
    let attributes = Attributes { name: Some("张强".into()), ..Attributes::default() };
    let action = IdentityAction::Correct { study: blank.order.study_uid.clone(), attributes };
    let decision = IdentityDecision { action, reason: "identified".into() };
    ok(node.identity.review.decide(&node.caller(), decision, Arc::new(drop)));
    let listed = ok(reception.list(&room.doctor)).0;
    let order = &listed.iter().find(|it| it.order.study_uid == blank.order.study_uid).unwrap().order;
    assert_eq!(order.details.patient.name, "张强");
    assert_eq!(book("张强", "19760101", order.patient.reveal_command_form()).unwrap().order.patient, order.patient);
}

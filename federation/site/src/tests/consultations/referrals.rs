//! Referrals from the clinic to hospital B, and between two sites of one node.

use tessera_clinical::consultation::Urgency;
use tessera_federation::MessageId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteReply, SiteRequest};

use super::siblings::happen;
use super::*;
use crate::catalogue::feed::Follower;
use crate::catalogue::stated_issuers::{Progress, Rule, stated_by_source};
use crate::features::consultation::referrals::wire::{Counts, Kind, REFERRAL, Referral};
use crate::features::consultation::referrals::{NewEnclosure, NewReferral, Side, State, Step as Act};
use crate::features::retention::{Item, Target};
use crate::internal::{note_referral_read, referral_gist};
use crate::tests::harness::{EXAMINED, REGULATOR, error_code, paged, patient, site_id};
use crate::tests::shared_node::{can_view, county, doctor_at};

const RESULT: &str = "1.2.9";

fn enclosed(patient: &str, studies: &[&str]) -> NewEnclosure {
    let studies = studies.iter().map(ToString::to_string).collect();
    NewEnclosure { patient: patient.into(), agreement: Some(Agreement::Verbal), studies }
}

pub(in crate::tests) fn letter(to: &str, studies: &[&str]) -> NewReferral {
    NewReferral {
        to: site_id(to),
        kind: Kind::Examination,
        urgency: Urgency::Routine,
        wanted: "胸部增强CT".into(),
        reason: "肺结节".into(),
        date: "2026-06-03".into(),
        phone: String::new(),
        enclosure: enclosed(&patient(1).reveal_command_form(), studies),
        consultation: String::new(),
    }
}

fn accept() -> Act {
    Act::Accept { date: "2026-06-04".into(), time: "9:30".into(), place: "CT室".into() }
}

fn complete(patient: &str, studies: &[&str]) -> Act {
    Act::Complete {
        result: "炎性结节".into(), advice: "半年后复查".into(), enclosure: enclosed(patient, studies)
    }
}

impl Alliance {
    pub(super) fn party(&self, node: usize) -> Caller {
        self[node].signed_in(if node == B { "auditor" } else { "doctor" }, Role::Radiologist)
    }

    pub(super) fn exchange_referrals(&self) {
        for node in [CLINIC, B].repeat(2) {
            ok(self[node].exchange.referrals.check_all());
            run_workers(&self[node]);
        }
    }

    pub(super) fn refer(&self, new: NewReferral) -> Result<String> {
        let referral = ready(self[CLINIC].exchange.referrals.refer(&self.party(CLINIC), new))?;
        self.exchange_referrals();
        Ok(referral.id().to_string())
    }

    fn referral_step(&self, node: usize, id: &str, step: Act) -> Result<()> {
        ready(self[node].exchange.referrals.act(&self.party(node), id, step, None)).map(|_| self.exchange_referrals())
    }

    pub(super) fn referral_at(&self, node: usize, id: &str) -> Referral {
        ok(self[node].exchange.referrals.read(&self.party(node), id))
    }
}

#[test]
fn images_go_with_the_patient_and_the_result_comes_back() {
    let world = Alliance::new();
    let id = world[B].wakes(&world.party(B), "referrals", || world.refer(letter("hospital-b", &[CHEST])).unwrap());
    let pending = || [CLINIC, B].map(|node| world[node].exchange.referrals.pending(&world.party(node)).unwrap());
    assert_eq!(pending(), [0, 1]);
    for (node, step) in [(CLINIC, accept()), (B, complete("", &[]))] {
        assert_eq!(error_code(world.referral_step(node, &id, step)), Some("consultation.referral_changed"));
    }
    world.referral_step(B, &id, accept()).unwrap();
    assert_eq!(pending(), [1, 0]);
    world.fetch("auditor", &id, CHEST).unwrap();
    assert!(world.fetch("auditor", &id, HEAD).is_err());
    let sent = world.referral_at(B, &id).listing(Side::Sender).studies[0].clone();
    assert!(world.at(B).is_here(&world.party(B), &sent).unwrap());

    world[B].store_quiet(scan(RESULT, 1, "胸部增强CT"));
    world[B].store_quiet(Description { patient_id: "P2".into(), ..scan("1.2.10", 1, "胸部增强CT") });
    world.register(B);
    for stranger in ["", "hospital:TRIAL/P2"] {
        assert_eq!(
            error_code(world.referral_step(B, &id, complete(stranger, &["1.2.10"]))),
            Some("consultation.invalid")
        );
    }
    world.referral_step(B, &id, complete("", &[RESULT])).unwrap();
    assert!(!world.at(B).is_here(&world.party(B), &sent).unwrap());
    world.fetch("doctor", &id, RESULT).unwrap();
    // A window that shows only the appointment does not acknowledge the result.
    for (known, expected) in [(1, [1, 0]), (2, [0, 0])] {
        ok(world[CLINIC].exchange.referrals.act(&world.party(CLINIC), &id, Act::Seen, Some(known)));
        assert_eq!(pending(), expected);
    }
    for node in [CLINIC, B, REGULATOR] {
        let figures = world[node].exchange.referrals.figures(&world[node].caller()).unwrap();
        assert_eq!(Vec::from_iter(figures.into_values()), [Counts { completed: 1, ..Counts::default() }]);
    }
}

#[test]
fn a_result_is_quoted_to_the_sender_and_stays_new_for_the_referrer() {
    let world = Alliance::new();
    let id = world.refer(letter("hospital-b", &[CHEST])).unwrap();
    world.referral_step(B, &id, accept()).unwrap();
    let node = &world[CLINIC];
    let referrer = world.party(CLINIC);
    let colleague = node.signed_in("colleague", Role::Physician);
    let pending = || [&referrer, &colleague].map(|caller| node.exchange.referrals.pending(caller).unwrap());
    ok(note_referral_read(node, &referrer, &id, None));
    assert_eq!(pending(), [1, 1], "an appointment needs a click");

    world.referral_step(B, &id, complete("", &[])).unwrap();
    let quote = |at: usize, caller: &Caller| {
        let gist = referral_gist(&world[at], caller, &world.referral_at(at, &id)).unwrap();
        Some(gist?.report?.quote)
    };
    assert_eq!(quote(CLINIC, &colleague).as_deref(), Some("炎性结节"));
    assert_eq!([quote(CLINIC, &node.signed_in("nurse", Role::Nurse)), quote(B, &world.party(B))], [None, None]);
    for (reader, known, expected) in [(&colleague, 1, [1, 1]), (&colleague, 2, [1, 0]), (&referrer, 2, [0, 0])] {
        ok(note_referral_read(node, reader, &id, Some(known)));
        assert_eq!(pending(), expected);
    }
    world.mark(CHEST);
    assert_eq!(quote(CLINIC, &colleague), None);
}

#[test]
fn a_holder_opens_a_referred_study_only_to_the_receiver_and_until_it_is_cancelled() {
    let world = Alliance::new();
    let id = world.refer(letter("hospital-b", &[CHEST])).unwrap();
    let referral = world.referral_at(B, &id);
    let opens = |node: usize| {
        let (guard, study) =
            (ready(world[node].base.catalogue.lock_study(CHEST)), &referral.listing(Side::Sender).studies[0]);
        let (retrieval, priority) = (&world[node].disclosure.retrieval, crate::ports::Priority::Reader);
        let (caller, reference) = (world.party(node), study.reference().unwrap());
        ready(retrieval.fetch_for_case(&caller, referral.id(), reference, priority, Arc::new(drop), &guard)).err()
    };
    assert_eq!(opens(C).map(|it| it.code()), Some("disclosure.refused"));
    // Hospital B has not heard of it.
    ok(world[CLINIC].exchange.referrals.act(&world.party(CLINIC), &id, Act::Cancel { reason: "好转".into() }, None));
    assert_eq!(opens(B).map(|it| it.code()), Some("disclosure.refused"));
    world.referral_step(B, &id, accept()).unwrap();
    assert_eq!([CLINIC, B].map(|node| world.referral_at(node, &id).state()), [State::Cancelled; 2]);
    assert!(world.referral_at(B, &id).needs_attention(Side::Receiver));
}

#[test]
fn a_referral_needs_a_contract_a_patient_and_a_date_but_no_study() {
    let (world, plain) = (Alliance::new(), || letter("hospital-b", &[]));
    for (new, code) in [
        (letter("hospital-a", &[]), "consultation.no_contract"),
        (letter("hospital-b", &["1.2.99"]), "consultation.invalid"),
        (NewReferral { date: "2026-05-01".into(), ..plain() }, "consultation.invalid"),
        (NewReferral { reason: " ".into(), ..plain() }, "consultation.incomplete"),
        (NewReferral { enclosure: enclosed("hospital:TRIAL/P77", &[]), ..plain() }, "consultation.invalid"),
    ] {
        assert_eq!(error_code(world.refer(new)), Some(code));
    }
    let id = world.refer(plain()).unwrap();
    assert_eq!(error_code(world.refer(plain())), Some("consultation.invalid"));
    world.referral_step(B, &id, Act::Decline { reason: "设备检修".into() }).unwrap();
    let case = world.request(new_case(CHEST, Service::Hosted)).unwrap();
    let id = world.refer(NewReferral { consultation: case.clone(), ..plain() }).unwrap();
    assert_eq!(world.referral_at(B, &id).letter().consultation.map(|it| it.to_string()), Some(case));
}

fn accept_at(date: &str, time: &str) -> Act {
    Act::Accept { date: date.into(), time: time.into(), place: "CT室".into() }
}

#[test]
fn a_repeated_step_adds_nothing() {
    let world = Alliance::new();
    let id = world.refer(letter("hospital-b", &[])).unwrap();
    let steps = [accept(), accept_at("2026-06-05", "9:30"), accept(), complete("", &[])];
    for (step, expected) in steps.into_iter().zip(1..) {
        world.referral_step(B, &id, step.clone()).unwrap();
        world.referral_step(B, &id, step).unwrap();
        assert_eq!([CLINIC, B].map(|node| world.referral_at(node, &id).steps_for(Side::Sender)), [expected; 2]);
    }
}

#[test]
fn an_appointment_is_at_most_an_hour_in_the_past() {
    // It is about 20:00 on 28 May in the federation's time zone.
    let world = Alliance::new();
    let id = world.refer(letter("hospital-b", &[])).unwrap();
    for (date, time, expected) in [
        ("2026-05-28", "00:00", Some("consultation.invalid")),
        ("2026-05-28", "18:50", Some("consultation.invalid")),
        ("2026-05-28", "19:30", None),
        ("2026-05-28", "23:59", None),
        ("2026-05-29", "00:00", None),
    ] {
        assert_eq!(error_code(world.referral_step(B, &id, accept_at(date, time))), expected, "{date} {time}");
    }
}

#[test]
fn a_restored_site_gets_its_referral_back_unaltered() {
    for node in [CLINIC, B] {
        let mut alliance = Alliance::new();
        let backup = alliance[node].host.disk.image();
        let id = alliance.refer(letter("hospital-b", &[CHEST])).unwrap();
        alliance.referral_step(B, &id, accept()).unwrap();
        let mut altered = alliance.referral_at(B, &id);
        altered.letter.value.enclosure.studies.push(tessera_policy::Uid::parse(HEAD).unwrap());
        alliance.world.roll_back(node, &backup);
        let (from, to) = (alliance[B].site_id(), alliance[CLINIC].site_id());
        let message =
            Message { id: MessageId::from_bytes([7; 16]), from, to, topic: REFERRAL, body: altered.to_bytes() };
        let reply = ready(alliance[CLINIC].answer(alliance[B].id(), SiteRequest::Deliver(message)));
        assert!(matches!(reply, SiteReply::Refused { .. }));
        alliance.reconcile();
        assert_eq!(alliance.referral_at(node, &id).state(), State::Accepted);
        alliance.fetch("auditor", &id, CHEST).unwrap();
    }
}

/// What becomes of the text and of the study of a referral between two sites of one node.
fn after(event: &str) -> [&'static str; 2] {
    let (mut world, mut new) = (county(), letter("hospital-a", &[EXAMINED]));
    let (sender, receiver) = (doctor_at(&world, "township"), doctor_at(&world, "hospital-a"));
    if event == "undone merge" {
        happen(&mut world, "merge", &[]);
        new.enclosure.patient = "hospital:TRIAL/P41".into();
    }
    let id = ok(world[A].exchange.referrals.refer(&sender, new)).id().to_string();
    let fetch = |world: &World| ready(world[A].exchange.consultations.fetch(&receiver, &id, EXAMINED, Arc::new(drop)));
    ok(world[A].exchange.referrals.act(&receiver, &id, accept(), None));
    assert!(fetch(&world).is_ok() && can_view(&world, &receiver), "{event}");
    let outsider = ready(world[A].exchange.referrals.read(&doctor_at(&world, "village"), &id));
    assert_eq!(error_code(outsider), Some("consultation.referral_not_found"));
    match event {
        "opt-out" => {
            let typed = patient(1).reveal_command_form();
            world.while_committing(world[A].consent.consents.opt_out(&sender, &typed, None)).unwrap();
        }
        "identity conflict" => {
            for (study, sex) in [(EXAMINED, "M"), (HEAD, "F")] {
                world[A].store_at("township", Description { sex: sex.into(), ..examined(study, 2, "") }, 1);
            }
        }
        _ => happen(&mut world, event, &[EXAMINED]),
    }
    ok(world[A].exchange.referrals.check_all());
    let (referral, is_open) = (ok(world[A].exchange.referrals.read(&receiver, &id)), fetch(&world).is_ok());
    assert_eq!((can_view(&world, &receiver), referral.needs_attention(Side::Receiver)), (is_open, !is_open), "{event}");
    [referral.state() == State::Accepted, is_open].map(|stays| if stays { "stays" } else { "ends" })
}

#[test]
fn corrections_do_to_a_referral_what_the_manual_says() {
    for (event, stated) in crate::tests::manual::corrections::REFERRAL.columns() {
        assert_eq!(after(&event.to_lowercase()), [stated[0].1, stated[1].1], "{event}");
    }
}

#[test]
fn a_referral_waits_visibly_for_a_node_of_an_older_release() {
    let world = Alliance::new();
    lock(&world.network.old_release).extend([world[B].id()]);
    let id = world.refer(letter("hospital-b", &[])).unwrap();
    let failures = world[CLINIC].exchange.referrals.undelivered().unwrap();
    assert_eq!(Vec::from_iter(failures.into_values()), [crate::features::messages::Failure::OldRelease]);
    lock(&world.network.old_release).clear();
    world.exchange_referrals();
    assert_eq!(world.referral_at(B, &id).state(), State::Waiting);
}

#[test]
fn a_restore_does_not_reopen_a_referral_within_one_node() {
    for (site, step, expected) in [
        ("township", Act::Cancel { reason: "好转".into() }, State::Cancelled),
        ("hospital-a", Act::Decline { reason: "设备检修".into() }, State::Declined),
        ("hospital-a", complete("", &[]), State::Completed),
    ] {
        let mut world = county();
        let (sender, receiver) = (doctor_at(&world, "township"), doctor_at(&world, "hospital-a"));
        let id = ok(world[A].exchange.referrals.refer(&sender, letter("hospital-a", &[EXAMINED]))).id().to_string();
        let fetch =
            |world: &World| ready(world[A].exchange.consultations.fetch(&receiver, &id, EXAMINED, Arc::new(drop)));
        assert!(fetch(&world).is_ok() && can_view(&world, &receiver));
        ok(world[A].exchange.referrals.act(&receiver, &id, accept(), None));
        let backup = world.backup_of(A);
        ok(world[A].exchange.referrals.act(if site == "township" { &sender } else { &receiver }, &id, step, None));
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();
        assert_eq!(ok(world[A].exchange.referrals.read(&receiver, &id)).state(), expected);
        assert!(fetch(&world).is_err() && !can_view(&world, &receiver));
    }
}

#[test]
fn a_plan_deletes_a_closed_referral_for_good_unless_it_is_held() {
    let world = Alliance::new();
    let (node, closed) = (&world[CLINIC], world.refer(letter("hospital-b", &[CHEST])).unwrap());
    world.referral_step(B, &closed, Act::Decline { reason: "设备检修".into() }).unwrap();
    let (open, copy) = (world.refer(letter("hospital-b", &[])).unwrap(), world.referral_at(B, &closed));
    let is_due = || {
        let items = ok(node.retention.items(&node.caller(), &node.preview(15).id));
        items.iter().any(|(it, _)| it.item == Item::Referral(copy.id()))
    };
    assert!(!is_due());
    let hold = ok(node.retention.place_hold(&node.caller(), Target::Study(CHEST.into()), "纠纷"));
    world.executor.advance(16 * 366 * crate::DAY_MS);
    world.commit_times(2);
    assert!(!is_due());
    ok(node.retention.release_hold(&node.caller(), &hold.id, "结案"));
    assert!(is_due());
    node.add_approvers();
    node.carry_out(&node.preview(15));
    let (from, to) = (world[B].site_id(), node.site_id());
    let message = Message { id: MessageId::from_bytes([7; 16]), from, to, topic: REFERRAL, body: copy.to_bytes() };
    assert!(matches!(ready(node.answer(world[B].id(), SiteRequest::Deliver(message))), SiteReply::Delivered));
    let kept = [closed, open].map(|id| world.at(CLINIC).book.referral(&id.parse().unwrap()).unwrap().is_some());
    assert_eq!(kept, [false, true]);
    let figures = node.exchange.referrals.figures(&node.caller()).unwrap();
    assert_eq!(Vec::from_iter(figures.into_values()), [Counts { waiting: 1, ..Counts::default() }]);
}

/// Restarts the clinic, and returns its counts and the rows that they take.
fn counts_after_restart(alliance: &mut Alliance) -> (Vec<Counts>, usize) {
    ok(alliance[CLINIC].base.store.sync());
    alliance.world.restart(CLINIC);
    let node = &alliance[CLINIC];
    let caller = node.caller();
    let before = node.host.disk.reads();
    let figures = node.exchange.referrals.figures(&caller).unwrap();
    (figures.into_values().collect(), node.host.disk.reads() - before)
}

fn refer_from_clinic(alliance: &Alliance, number: u32) -> Referral {
    let new = NewReferral { wanted: number.to_string(), ..letter("hospital-b", &[]) };
    ok(alliance[CLINIC].exchange.referrals.refer(&alliance.party(CLINIC), new))
}

#[test]
fn the_totals_read_no_referral_after_a_restart() {
    let [short, long] = [2, 12].map(|waiting| {
        let mut alliance = Alliance::new();
        for number in 0..waiting {
            refer_from_clinic(&alliance, number);
        }
        assert_eq!(counts_after_restart(&mut alliance).0, [Counts { waiting, ..Counts::default() }]);

        let cancelled = refer_from_clinic(&alliance, 100).id().to_string();
        let deleted = refer_from_clinic(&alliance, 101).id();
        let referrals = &alliance[CLINIC].exchange.referrals;
        ok(referrals.act(&alliance.party(CLINIC), &cancelled, Act::Cancel { reason: "好转".into() }, None));
        assert!(referrals.delete(&deleted, u64::MAX, tessera_storage::engine::Batch::new()).unwrap());
        let (counts, rows) = counts_after_restart(&mut alliance);
        assert_eq!(counts, [Counts { waiting, cancelled: 1, ..Counts::default() }]);
        rows
    });
    assert_eq!(short, long);
}

#[test]
fn void_totals_are_replaced() {
    let mut alliance = Alliance::new();
    let id = refer_from_clinic(&alliance, 0).id();
    assert_eq!(counts_after_restart(&mut alliance).0.len(), 1);
    let store = &alliance[CLINIC].base.store;
    crate::features::consultation::referrals::REFERRALS.remove(store, &id).unwrap();
    crate::store::SweepMark::void_all(store).unwrap();
    for _ in 0..2 {
        assert!(counts_after_restart(&mut alliance).0.is_empty());
    }
}

#[test]
fn a_referral_within_one_node_outlasts_the_disk() {
    let mut world = county();
    let (sender, copy) = (doctor_at(&world, "township"), world.copy_of(A));
    let id = world[A].acknowledged(world[A].exchange.referrals.refer(&sender, letter("hospital-a", &[]))).id();
    world.recover(A, &copy);
    assert!(world[A].exchange.consultations.book.referral(&id).unwrap().is_some());
}

#[test]
fn a_restore_names_the_lost_referral_that_release_0_3_journalled() {
    let mut world = county();
    let sender = doctor_at(&world, "township");
    let refer = |new| {
        let (id, store) = (ok(world[A].exchange.referrals.refer(&sender, new)).id(), &world[A].base.store);
        let sent = (id, world.now().0, &sender.user, &sender.site, crate::tests::harness::site_id("hospital-a"));
        let mut batch = tessera_storage::engine::Batch::new();
        store.restrict(&mut batch, crate::store::journal::wire::Kind::SentReferral, id.as_bytes(), &sent);
        ok(store.durable(store.submit(batch).unwrap()));
        id
    };
    refer(NewReferral { wanted: "MR".into(), ..letter("hospital-a", &[]) });
    let backup = world.backup_of(A);
    let id = refer(letter("hospital-a", &[]));
    world.restore_from(A, &backup);
    world.journal(A);
    world[A].confirm_restrictions();
    for (site, expected) in [("township", vec![id]), ("hospital-a", vec![id]), ("village", vec![])] {
        let lost = world[A].exchange.referrals.lost(&doctor_at(&world, site)).unwrap();
        assert_eq!(Vec::from_iter(lost.iter().map(|it| it.id)), expected, "{site}");
    }
}

#[test]
fn the_feed_takes_an_erased_study_off_its_referral() {
    let world = Alliance::new();
    let (id, node) = (world.refer(letter("hospital-b", &[CHEST])).unwrap().parse().unwrap(), &world[CLINIC]);
    let listed =
        || node.exchange.consultations.book.referral(&id).unwrap().unwrap().listing(Side::Sender).studies.len();
    let erasure = crate::features::registration::EraseStudy { study: CHEST.into(), reason: "asked".into() };
    ok(node.registration.erasure.erase(&node.caller(), erasure));
    assert_eq!(listed(), 1);
    node.follow(Follower::Referrals, |it| node.exchange.referrals.check_study(it));
    assert_eq!(listed(), 0);
}

#[test]
fn a_long_history_is_sorted_before_it_is_cut() {
    let world = Alliance::new();
    let (referrals, doctor) = (&world[CLINIC].exchange.referrals, world.party(CLINIC));
    let sent = Vec::from_iter((0..205).map(|number| {
        world.executor.advance(1);
        ok(referrals.refer(&doctor, NewReferral { wanted: number.to_string(), ..letter("hospital-b", &[]) })).id()
    }));
    let (found, has_more) = ok(referrals.list(&doctor, patient(1).reveal()));
    assert!(has_more && found.iter().map(Referral::id).eq(sent.into_iter().rev().take(200)));

    let offered = || ok(referrals.prepare(&doctor, &patient(1).reveal_command_form(), None)).1.len();
    let before = offered();
    for number in 1..=100 {
        world[CLINIC].store_quiet(scan(&format!("1.3.{number}"), 1, "胸部CT平扫"));
    }
    assert_eq!(offered(), before + 100);
}

#[test]
fn pages_have_the_pressing_referrals_first() {
    let world = Alliance::new();
    let ids =
        [Urgency::Routine, Urgency::Emergency, Urgency::Routine, Urgency::Emergency, Urgency::Routine].map(|urgency| {
            world.executor.advance(1000);
            let wanted = format!("CT {}", world.now().0);
            world.refer(NewReferral { urgency, wanted, ..letter("hospital-b", &[]) }).unwrap()
        });
    world.referral_step(B, &ids[3], Act::Decline { reason: "设备检修".into() }).unwrap();
    let listed = paged(|paging| ok(world[B].exchange.referrals.page(&world.party(B), "", paging)));
    assert_eq!(Vec::from_iter(listed.iter().map(|it| it.id().to_string())), [1, 4, 2, 0, 3].map(|at| ids[at].clone()));
}

#[test]
fn a_false_time_delays_neither_an_offers_deadline_nor_the_end_of_a_referral() {
    let world = Alliance::new();
    world.activate_protocol(3);
    world.activate_protocol(4);
    world.commit_ahead(10 * crate::DAY_MS);
    let id = world.refer(NewReferral { date: "2026-06-13".into(), ..letter("hospital-b", &[CHEST]) }).unwrap();
    let case = world.request(new_case(HEAD, Service::Hosted)).unwrap();
    world.commit_ahead(10 * crate::DAY_MS);
    world.rewind();
    world.repair_false_time();
    world.settle();
    assert!(world.seen_by("doctor", &case).state.assignments[0].escalated.is_some());
    for (days, shared) in [(0, 1), (121, 0)] {
        world.executor.advance(days * crate::DAY_MS);
        world.commit();
        world.exchange_referrals();
        assert_eq!(world.referral_at(CLINIC, &id).shared_with(&site_id("hospital-b"), world.now()).len(), shared);
    }
}

#[test]
fn a_referral_from_a_case_is_in_doubt_while_its_unenclosed_study_is_another_patients() {
    let world = Alliance::new();
    let consultation = world.request(new_case(CHEST, Service::Hosted)).unwrap();
    let id = world.refer(NewReferral { consultation, ..letter("hospital-b", &[]) }).unwrap();
    for (patient_id, expected) in [("2", true), ("1", false)] {
        world.move_study_to(CHEST, patient_id);
        world.exchange_referrals();
        let doubts = [CLINIC, B].map(|node| world.referral_at(node, &id).listing(Side::Sender).is_in_doubt);
        assert_eq!(doubts, [expected; 2], "moved to {patient_id}");
    }
}

#[test]
fn any_referral_is_in_doubt_while_an_unenclosed_study_with_a_report_is_another_patients() {
    let world = Alliance::new();
    let case = world.accepted_by("chest", new_case(CHEST, Service::Difficult));
    world.read("chest", &case);
    let id = world.refer(letter("hospital-b", &[])).unwrap();
    // The other study has no result that the letter could quote.
    let moves = [(HEAD, "2", false), (HEAD, "1", false), (CHEST, "2", true), (CHEST, "1", false)];
    for (study, patient_id, expected) in moves {
        world.move_study_to(study, patient_id);
        // The change alone tells the other site: nobody opens the referral, and there is no sweep.
        ok(world[CLINIC].exchange.referrals.check_study(crate::catalogue::feed::Change::Study(study.into())));
        world.settle();
        for node in [CLINIC, B] {
            let referral = world.at(node).book.referral(&id.parse().unwrap()).unwrap().unwrap();
            assert_eq!(referral.listing(Side::Sender).is_in_doubt, expected, "{study} moved to {patient_id}");
        }
    }
}

#[test]
fn ignoring_the_issuer_of_a_quoted_study_puts_no_referral_in_doubt() {
    let world = Alliance::new();
    let case = world.accepted_by("chest", new_case(CHEST, Service::Difficult));
    world.read("chest", &case);
    let id = world.refer(letter("hospital-b", &[])).unwrap();

    let archive = &world[CLINIC].base.catalogue;
    let filed = || crate::catalogue::study(archive.view(), CHEST).unwrap().unwrap();
    let before = filed();
    let stated = stated_by_source(archive.view(), &before).unwrap();
    archive.refile(CHEST, &Rule { stated, is_ignored: true, progress: Progress::Done }, false).unwrap();
    assert_ne!(filed().patient.issuer, before.patient.issuer);

    world.exchange_referrals();
    let referral = world.at(CLINIC).book.referral(&id.parse().unwrap()).unwrap().unwrap();
    assert!(!referral.listing(Side::Sender).is_in_doubt);
}

//! Routine events, polls and idle time cost the same after a short and a long history. Hospital A examines the patients,
//! and hospital B treats them.

use std::sync::Arc;

use tessera_clinical::consultation::Service;
use tessera_consensus::LedgerSize;
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_federation::history;
use tessera_policy::{Purpose, Role};
use tessera_storage::engine::Batch;

use super::consultations::referrals::letter;
use super::consultations::{new_case, report, scan};
use super::harness::{A, B, EXAMINED, HOUR_MS, Node, SECOND_MS, World, identifier, ok, ready};
use crate::catalogue::{Description, copies};
use crate::features::consultation::Submission;
use crate::features::consultation::referrals::Step;
use crate::features::disclosure::FetchStudy;
use crate::features::encounters::OpenEncounter;
use crate::features::identity::PatientRecord;
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::features::recognition::{AlertKind, Choice};
use crate::ports::Priority;
use crate::store::VAULT;
use crate::{Caller, DAY_MS};

/// The number of the patient of the measured events.
const NEW: u32 = 900;
const MINUTE_MS: u64 = 60 * SECOND_MS;

pub(super) fn typed(number: u32) -> String {
    format!("hospital:TRIAL/P{number}")
}

pub(super) fn uid(number: u32) -> String {
    format!("1.7.{number}")
}

pub(super) fn image(number: u32) -> Description {
    let (patient_id, accession) = (format!("P{number}"), format!("A{number}"));
    Description {
        patient_id,
        accession,
        patient_name: "王芳".into(),
        sex: "F".into(),
        // A study without its hospital's name is compared with a bounded number of others, more than this test has.
        institution: "HOSPITAL-A".into(),
        ..scan(&uid(number), 1, "胸部CT平扫")
    }
}

pub(super) fn row(number: u32) -> String {
    format!("TRIAL,P{number},resident,11010519491231002X")
}

fn doctor(node: &Node, number: u32) -> Caller {
    node.signed_in(&format!("doctor{number}"), Role::Physician)
}

fn visit(node: &Node, number: u32) {
    let request = OpenEncounter { patient: typed(number), ..Default::default() };
    ok(node.access.encounters.open(&doctor(node, number), request));
}

fn order(node: &Node, number: u32) {
    let patient = PatientRecord { issuer: "TRIAL".into(), patient_id: format!("P{number}"), ..Default::default() };
    let (accession, clinician) = (format!("A{number}"), doctor(node, number).user);
    let details =
        OrderDetails { patient, accession, clinician, procedure_text: "胸部CT平扫".into(), ..Default::default() };
    let (change, study_uid, sent) = (OrderChange::New, String::new(), String::new());
    ok(node.orders.apply(&node.caller(), &[OrderRequest { change, details, study_uid, sent, prefetch_max: 0 }]));
}

pub(super) fn consent(world: &World, number: u32) {
    world.grant(A, &identifier(&typed(number)));
}

pub(super) fn fetch(node: &Node, patient: String, study: String) {
    let lock = ready(node.base.catalogue.lock_study(&study));
    let request = FetchStudy { patient, study, purpose: Purpose::Treatment, holder: None };
    ok(node.disclosure.retrieval.fetch_with(&node.physician(), &request, Priority::Reader, Arc::new(drop), &lock));
}

/// Hospital B fetches a study and accepts it.
pub(super) fn accept(world: &World, patient: String, study: String) {
    let (node, caller) = (&world[B], world[B].physician());
    let prompt = ok(node.recognition.checks.check(&caller, &patient, "CT-CHEST")).prompt.expect("a prompt");
    fetch(node, patient, study);
    let choice = Choice { is_acceptance: true, ..Choice::default() };
    ok(node.recognition.decisions.decide(&caller, &prompt.id.to_string(), choice));
}

fn refer_and_cancel(node: &Node, number: u32) {
    let (mut new, caller) = (letter("hospital-b", &[]), doctor(node, number));
    new.enclosure.patient = typed(number);
    let id = ok(node.exchange.referrals.refer(&caller, new)).id().to_string();
    ok(node.exchange.referrals.act(&caller, &id, Step::Cancel { reason: "好转".into() }, None));
}

fn sign(world: &World, case: &str, expert: &Caller) {
    let submission = Submission { is_confirmed: true, ..report("右肺上叶结节。") };
    assert!(ok(world[B].exchange.consultations.submit(expert, case, submission)).0);
}

fn see_referrals(world: &World) {
    let (referrals, caller) = (&world[B].exchange.referrals, world[B].physician());
    for it in referrals.recent(&caller).unwrap() {
        ok(referrals.act(&caller, &it.id().to_string(), Step::Seen, None));
    }
}

/// The studies of the copies that may be priors of a study's copy.
fn related(node: &Node, number: u32) -> Vec<String> {
    let copy = copies::of_study(node.base.catalogue.view(), &uid(number)).unwrap().remove(0);
    node.disclosure.copies.related_to(&copy).unwrap().into_iter().map(|it| it.study.description.study).collect()
}

fn clear(node: &Node, tables: &[&str]) {
    let (store, mut batch) = (&node.base.store, Batch::new());
    for (key, _) in store.engine().scan_prefix(VAULT, &[], usize::MAX).unwrap() {
        if tables.contains(&store.table_of(&key).unwrap().schema().name) {
            batch.delete(VAULT, key);
        }
    }
    store.submit(batch).unwrap();
}

fn pass(world: &World, ms: u64) {
    for _ in 0..ms / (20 * SECOND_MS) {
        world.executor.advance(20 * SECOND_MS);
        world.commit_instantly();
    }
}

fn start(world: World) -> World {
    let world = world.start_workers();
    [A, B].map(|at| &world[at]).iter().for_each(|it| it.feeds.start(&it.supervisor, it.transfer_queue.clone()));
    pass(&world, 5 * MINUTE_MS);
    world
}

/// The rows that hospitals A and B read for each event, with all that their workers do about it.
fn costs(patients: u32) -> Vec<(&'static str, usize)> {
    let world = World::with_assessed_study();
    let (open_case, expert) = world.assigned_case(EXAMINED, &[]);
    (100..100 + patients).for_each(|number| world[A].store_quiet(image(number)));
    (0..2).for_each(|_| world.publish(A));
    for number in 100..100 + patients {
        visit(&world[B], number);
        order(&world[B], number);
        consent(&world, number);
        accept(&world, typed(number), uid(number));
        refer_and_cancel(&world[A], number);
        sign(&world, &world.fetched_case(&uid(number), &[], &expert), &expert);
        world.settle_cases();
    }
    see_referrals(&world);
    // The harness's transfers put no disclosure in the ledger, so their receipts would wait.
    clear(&world[B], &["PENDING_RECEIPTS"]);
    let world = start(world);
    let (a, b, caller) = (&world[A], &world[B], doctor(&world[B], NEW));
    let events: [(&str, &dyn Fn()); 21] = [
        ("an idle hour", &|| pass(&world, HOUR_MS)),
        ("ledger entries", &|| world.commit_filler(10)),
        ("a visit", &|| visit(b, NEW)),
        ("an order", &|| order(b, NEW)),
        ("a study", &|| a.store_quiet(image(NEW))),
        ("an ordered study", &|| {
            let own = Description { institution: "HOSPITAL-B".into(), ..image(NEW) };
            b.store_quiet(Description { study: uid(NEW + 1), study_description: "头颅CT平扫".into(), ..own })
        }),
        ("a crosswalk row", &|| drop(a.load_rows(&[&row(NEW)]))),
        ("an unlink", &|| drop(a.remove_rows(&[&row(NEW)]))),
        ("a consent", &|| consent(&world, NEW)),
        ("an acceptance", &|| accept(&world, typed(NEW), uid(NEW))),
        ("a viewer's priors", &|| assert_eq!(related(b, NEW), [uid(NEW)])),
        ("a reader's counts", &|| assert_eq!(b.exchange.consultations.assigned_count(&expert), 1)),
        ("a referral", &|| refer_and_cancel(a, NEW)),
        ("a report", &|| sign(&world, &open_case, &expert)),
        ("today's patients", &|| assert_eq!(ok(b.feeds.follow_up.todays_patients(&caller)).0.len(), 1)),
        ("a patient's gist", &|| drop(crate::internal::patient_gist(b, &caller, &identifier(&typed(NEW))).unwrap())),
        ("pending prompts", &|| assert!(ok(b.feeds.follow_up.pending_prompts(&caller)).is_empty())),
        ("pending referrals", &|| assert_eq!(b.exchange.referrals.pending(&caller).unwrap(), 1)),
        ("a deletion plan", &|| [a, b].iter().for_each(|node| assert_eq!(node.preview(15).items, 0))),
        ("forgetting what was declined", &|| (0..2).for_each(|_| ok(a.retention.forget_declined()))),
        ("open alerts", &|| assert!(ok(b.recognition.alerts.open(&caller)).is_empty())),
    ];
    let reads = || a.host.disk.reads() + b.host.disk.reads();
    Vec::from(events.map(|(name, event)| {
        let before = reads();
        event();
        pass(&world, 2 * MINUTE_MS);
        (name, reads() - before)
    }))
}

#[test]
fn routine_work_does_not_grow_with_the_history() {
    const SIZES: [u32; 2] = [4, 24];
    let [short, long] = SIZES.map(costs);
    // A scan reads at least one row for each further patient.
    let has_scan = short.iter().zip(&long).any(|(short, long)| long.1 >= short.1 + (SIZES[1] - SIZES[0]) as usize);
    assert!(!has_scan, "\n{short:?}\n{long:?}");
}

#[test]
fn a_listed_patient_is_scanned_again_only_after_a_change_of_their_own() {
    let world = World::with_assessed_study();
    let (node, local) = (&world[B], identifier(&typed(100)));
    node.store_quiet(image(100));
    node.load_rows(&[&row(100)]);
    visit(node, 100);
    assert_eq!(ok(node.feeds.follow_up.todays_patients(&doctor(node, 100))).0.len(), 1);
    // The patient's crosswalk rows and studies, and the reads that they took.
    let found = || {
        let (identities, before) = (&node.identity.identities, node.host.disk.reads());
        let counts = [identities.rows.of(&local).unwrap().len(), identities.studies_of(&local).unwrap().len()];
        (counts, node.host.disk.reads() - before)
    };
    node.store_quiet(image(101));
    node.load_rows(&["TRIAL,P101,resident,110101199003070003"]);
    // Only the study's record is read.
    assert_eq!(found(), ([1, 1], 1));
    node.store_quiet(Description { patient_id: "P100".into(), ..image(102) });
    node.load_rows(&["TRIAL,P100,hospital,TRIAL/P103"]);
    assert_eq!(found().0, [2, 2]);
}

/// Hospital B has accepted hospital A's study of patient 100, whom it knows as patient 200.
pub(super) fn accepted_through_rows() -> World {
    let world = World::with_study();
    world[A].store_quiet(image(100));
    // The record is then under the patient ID, and only a link leads to it.
    world.publish(A);
    world[A].load_rows(&[&row(100)]);
    (0..2).for_each(|_| world.publish(A));
    world[B].load_rows(&[&row(200)]);
    consent(&world, 100);
    world.commit_times(2);
    accept(&world, typed(200), uid(100));
    world
}

#[test]
fn a_correction_at_either_hospital_reaches_the_acceptance() {
    let corrections: [fn(&World); 3] = [
        |world| drop(world[A].remove_rows(&[&row(100)])),
        |world| drop(world[B].remove_rows(&[&row(200)])),
        |world| drop(world[B].load_rows(&["TRIAL,P200,resident,110101199003070003"])),
    ];
    for (number, correct) in corrections.into_iter().enumerate() {
        let world = start(accepted_through_rows());
        let open = || ok(world[B].recognition.alerts.open(&world[B].caller()));
        assert!(open().is_empty());
        correct(&world);
        pass(&world, MINUTE_MS);
        assert!(open().iter().flat_map(|it| &it.alerts).any(|it| it.kind == AlertKind::Unlinked), "{number}");
    }
}

#[test]
fn an_order_closes_at_once_whether_it_or_its_study_or_their_merge_comes_last() {
    let world = start(World::with_study());
    let node = &world[A];
    let steps: [(&dyn Fn(), usize); 7] = [
        (&|| order(node, 100), 1),
        (&|| node.store_quiet(image(100)), 0),
        (&|| node.store_quiet(image(101)), 0),
        (&|| order(node, 101), 0),
        (&|| order(node, 102), 1),
        (&|| node.store_quiet(Description { patient_id: "P103".into(), ..image(102) }), 1),
        (&|| drop(node.load_rows(&["TRIAL,P102,hospital,TRIAL/P103"])), 0),
    ];
    for (number, (step, open)) in steps.into_iter().enumerate() {
        step();
        world.commit();
        assert_eq!(node.orders.open_count(), open, "{number}");
    }
}

#[test]
fn a_new_day_revisits_only_the_expired_disclosures() {
    let world = accepted_through_rows();
    for (days, due) in [(0, 1), (1, 0), (364, 0), (2, 1), (0, 0)] {
        world.executor.advance(days * DAY_MS);
        world.commit();
        assert_eq!(world[A].exchange.recalls.due_sweep().unwrap().len(), due, "after {days} more days");
    }
}

#[test]
fn an_earlier_releases_copy_is_found_by_its_patient() {
    let (mut world, patient) = (accepted_through_rows(), [identifier(&typed(200))]);
    let found = |node: &Node| node.disclosure.copies.origins.fetchers.copies_under(patient.iter()).unwrap().len();
    clear(&world[B], &["COPY_IDS", "ORDERED_ENTRIES", "BUILT_INDEXES"]);
    assert_eq!(found(&world[B]), 0);
    world.restart(B);
    assert_eq!(found(&world[B]), 1);
}

#[test]
fn a_copy_leads_to_its_patients_other_copies_by_identifier_or_by_key() {
    for lost in ["COPY_KEYS", "COPY_ORIGINS"] {
        let (world, studies) = (World::with_study(), [(100, 100), (100, 101), (102, 102)]);
        for (patient, study) in studies {
            world[A].store_quiet(Description { patient_id: format!("P{patient}"), ..image(study) });
        }
        (0..2).for_each(|_| world.publish(A));
        [100, 102].into_iter().for_each(|patient| consent(&world, patient));
        for (patient, study) in studies {
            fetch(&world[B], typed(patient), uid(study));
        }
        clear(&world[B], &[lost]);
        let mut found = related(&world[B], 100);
        found.sort();
        assert_eq!(found, [uid(100), uid(101)], "without {lost}");
    }
}

/// Prunes hospital B's ledger before this entry.
fn prune(world: &World, until: u64) {
    let node = &world[B];
    while node.replica().thin_out(ReplicaRole::Light, &node.id(), LedgerSize(until)).unwrap() {}
}

/// How many of hospital B's copies lack entries.
fn copies_lacking_entries(world: &World) -> usize {
    let node = &world[B];
    let lacks_entries = |copy: &&copies::CopyRecord| {
        let keys = node.disclosure.copies.validity.keys_of(&copy.id).unwrap();
        !history::look_up(node.replica(), &keys).unwrap().elsewhere().is_empty()
    };
    copies::all(node.base.catalogue.view()).unwrap().iter().filter(lacks_entries).count()
}

#[test]
fn pruning_revisits_only_the_copies_that_it_concerns() {
    let [few, many] = [2, 6].map(|patients: u32| {
        let world = World::with_study();
        let node = &world[B];
        let restore = || ok(node.disclosure.copies.restore_pruned_entries());
        (100..100 + patients).for_each(|number| world[A].store_quiet(image(number)));
        (0..2).for_each(|_| world.publish(A));
        for number in 100..100 + patients {
            consent(&world, number);
            fetch(node, typed(number), uid(number));
        }
        world.commit_filler(2 * BUNDLE);
        consent(&world, 100);
        world.commit_filler(2 * BUNDLE);

        // A download that fails is tried again.
        prune(&world, BUNDLE);
        world.network.set_down(true);
        assert!(!restore());
        assert_eq!(copies_lacking_entries(&world), patients as usize);
        world.network.set_down(false);
        assert!(restore());
        assert_eq!(copies_lacking_entries(&world), 0);

        // The second bundle concerns no copy, and the third has one patient's second consent.
        let costs = [0, 1].map(|concerned: usize| {
            prune(&world, (2 + concerned as u64) * BUNDLE);
            assert_eq!(copies_lacking_entries(&world), concerned);
            let before = node.host.disk.reads();
            assert!(restore());
            node.host.disk.reads() - before
        });
        assert_eq!(copies_lacking_entries(&world), 0);

        // An entry that came after a copy's last lookup.
        consent(&world, 101);
        world.commit_filler(BUNDLE);
        prune(&world, node.replica().size().0);
        assert_eq!(copies_lacking_entries(&world), 1);
        assert!(restore());
        assert_eq!(copies_lacking_entries(&world), 0);
        costs
    });
    assert_eq!(few, many);
}

#[test]
fn an_unseen_report_concerns_only_its_parties_until_it_expires() {
    let world = World::with_assessed_study();
    let (case, expert) = world.assigned_case(EXAMINED, &[]);
    let (book, own) = (&world[A].exchange.consultations.book, doctor(&world[A], 1));
    let stranger = doctor(&world[B], 2);
    let visited = || [book.in_progress(), book.concerning(&own), book.concerning(&stranger)].map(|it| it.len());
    assert_eq!(visited(), [1, 1, 0]);
    sign(&world, &case, &expert);
    for (days, expected) in [(0, [0, 1, 0]), (6, [0, 1, 0]), (2, [0, 0, 0])] {
        world.executor.advance(days * DAY_MS);
        world.commit();
        world.settle_cases();
        assert_eq!(visited(), expected, "after {days} more days");
    }
}

/// The rows that a round of routing reads while the only expert is busy. It then frees a place.
fn routing_cost(requests: u32) -> usize {
    let world = World::with_assessed_study();
    let (case, expert) = world.assigned_case(EXAMINED, &[]);
    let (service, mut attempts) = (&world[A].exchange.consultations, Default::default());
    (100..100 + requests).for_each(|number| world[A].store_quiet(image(number)));
    (0..2).for_each(|_| world.publish(A));
    for number in 100..100 + requests {
        ok(service.request(&world[A].caller(), new_case(&uid(number), Service::Hosted)));
    }
    world.settle_cases();
    let waiting = || service.book.open_cases().iter().filter(|it| it.state.in_seat(0).is_none()).count();
    ok(service.routing.route_due(&mut attempts));
    let (reads, before) = (world[A].host.disk.reads(), waiting());
    ok(service.routing.route_due(&mut attempts));
    let cost = world[A].host.disk.reads() - reads;

    let skipped = service.book.open_cases().into_iter().find(|it| attempts.may_skip(it)).unwrap();
    let mut refused =
        crate::features::consultation::Case { state: skipped.state.clone(), record: skipped.record.clone() };
    refused.state.vacancies.values_mut().for_each(|it| it.refusal = "no consent".into());
    assert!(!attempts.may_skip(&refused));

    sign(&world, &case, &expert);
    let messages = &world[B].exchange.messages;
    messages.queued().unwrap().iter().for_each(|it| _ = ok(messages.deliver(it)));
    ok(service.routing.route_due(&mut attempts));
    assert_eq!(waiting() + 1, before);
    cost
}

#[test]
fn a_round_of_routing_tries_only_the_head_of_a_long_queue() {
    assert_eq!(routing_cost(16), routing_cost(32));
}

#[test]
fn a_waiting_receipt_is_not_read_while_the_ledger_stands_still() {
    let world = accepted_through_rows();
    let (node, receipts) = (&world[B], &world[B].disclosure.receipts);
    assert!(!receipts.waiting().unwrap().is_empty());
    node.supervisor.spawn("receipts", receipts, |it| it.run());
    let reads = [MINUTE_MS, 30 * MINUTE_MS].map(|ms| {
        let before = node.host.disk.reads();
        world.executor.advance(ms);
        node.host.disk.reads() > before
    });
    assert_eq!(reads, [true, false]);
}

#[test]
fn the_home_page_and_the_departments_day_read_no_earlier_days_cases() {
    let [short, long] = [2, 8].map(|cases| {
        let world = World::with_assessed_study();
        let (_, expert) = world.assigned_case(EXAMINED, &[]);
        for number in 100..100 + cases {
            world[A].store_quiet(image(number));
            (0..2).for_each(|_| world.publish(A));
            sign(&world, &world.fetched_case(&uid(number), &[], &expert), &expert);
            world.settle_cases();
        }
        world.executor.advance(DAY_MS);
        world.commit();
        [(A, world[A].physician()), (B, expert)].map(|(at, caller)| {
            let (service, before) = (&world[at].exchange.consultations, world[at].host.disk.reads());
            assert!(service.waiting_for(&caller).pooled.is_empty());
            assert_eq!(service.workload(&caller).unwrap().total.signed, 0);
            world[at].host.disk.reads() - before
        })
    });
    // Each of two passes reads a page of up to 64 index keys, which here holds the six further cases.
    assert!(short.iter().zip(long).all(|(short, long)| long <= short + 2 * 6), "{short:?} {long:?}");
}

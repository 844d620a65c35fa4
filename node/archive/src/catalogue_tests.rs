//! What an arriving object is, when a study is quiet, and what unlisted senders may leave here.

use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::FutureExt;
use tessera_base::time::now_ms;
use tessera_dicom::identifiers::{AeTitle, Uid};
use tessera_dicom::sink::{Incoming, Sender, StoreOutcome, StoreSink};
use tessera_dicom::syntax::EXPLICIT_LITTLE;
use tessera_site::catalogue::{
    self, Description, Disposition, ObjectRecord, Quarantine, STUDY_OBJECTS_MAX, StudyRecord, quarantine,
};
use tessera_storage::engine::{Batch, EngineError, Pairs, Table, View};

use crate::messages::reason_sentence;
use crate::releasing::Action;
use crate::sink::ArchiveSink;
use crate::testing::{Bench, config, data_set, engine, open_with};
use crate::{Archive, aside};

const SECOND_MS: u64 = 1_000;
const DAY_MS: u64 = 86_400 * SECOND_MS;

fn record(archive: &Archive, study: &str, instance: &str, received_ms: u64) -> ObjectRecord {
    let mut receipt = archive.receipt_here(&Uid::parse(EXPLICIT_LITTLE).expect("a UID"));
    receipt.received_ms = received_ms;
    let text = str::to_owned;
    let description = Description {
        sop_class: text("1.2.840.10008.5.1.4.1.1.7"),
        study: text(study),
        series: format!("{study}.1"),
        sop_instance: text(instance),
        ..Description::default()
    };
    ObjectRecord {
        description,
        receipt,
        hash: *blake3::hash(instance.as_bytes()).as_bytes(),
        size: 100,
        is_damaged: false,
    }
}

fn file(archive: &Archive, record: &ObjectRecord) -> Disposition {
    archive.file_with(record, Batch::new()).expect("filed")
}

fn quiet(archive: &Archive, now_ms: u64, after: &str) -> Vec<String> {
    let quiet = archive.catalogue().quiet_studies(now_ms, SECOND_MS, after).expect("the catalogue");
    quiet.studies.into_iter().map(|study| study.description.study).collect()
}

#[test]
fn a_study_in_reception_takes_the_issuer_that_a_later_series_states() {
    let bench = Bench::default();
    let archive = &bench.archive;
    for (instance, issuer) in [("1.2.1.1", &*archive.config().default_site().issuer), ("1.2.1.2", "HIS")] {
        let mut object = record(archive, "1.2", instance, 1);
        (object.description.issuer, object.description.patient_id) = (issuer.into(), "7".into());
        assert_eq!(file(archive, &object), Disposition::New);
    }
    let of = |issuer| {
        catalogue::studies_of(&**archive.engine(), &catalogue::LocalPatient::of(issuer, "7"), 9).expect("read")
    };
    assert_eq!([of("HIS"), of(&archive.config().default_site().issuer)], [vec!["1.2".to_owned()], vec![]]);
}

#[test]
fn a_study_that_came_while_the_clock_was_ahead_becomes_quiet() {
    let bench = Bench::default();
    let now = now_ms();
    file(&bench.archive, &record(&bench.archive, "1.2", "1.2.1", now + 300 * DAY_MS));
    assert!(quiet(&bench.archive, now, "").is_empty(), "the quiet period begins when the clock was set right");
    assert!(quiet(&bench.archive, now + SECOND_MS - 1, "").is_empty());
    assert_eq!(quiet(&bench.archive, now + SECOND_MS, ""), ["1.2"]);
}

#[test]
fn the_next_study_to_become_quiet_sets_the_deadline() {
    let bench = Bench::default();
    for (study, received_ms) in [("1.1", 10_500), ("1.2", 10_000)] {
        file(&bench.archive, &record(&bench.archive, study, &format!("{study}.1"), received_ms));
    }
    for (now_ms, count, next_ms) in [(10_999, 0, Some(11_000)), (11_000, 1, Some(11_500)), (11_500, 2, None)] {
        let quiet = bench.archive.catalogue().quiet_studies(now_ms, SECOND_MS, "").expect("the catalogue");
        assert_eq!((quiet.studies.len(), quiet.next_ms), (count, next_ms), "at {now_ms}");
    }
}

#[test]
fn listeners_are_notified_when_a_study_opens_or_closes() {
    let bench = Bench::default();
    let handle = bench.archive.catalogue();
    let listen = || [handle.on_study_opened(), handle.on_study_closed(), handle.on_holds_changed()];
    let listeners = listen();
    handle.record_object(&record(&bench.archive, "1.2", "1.2.1", 1), 1).expect("recorded");
    assert_eq!(listeners.map(|listener| listener.now_or_never().is_some()), [true, false, false]);

    let (listeners, mut batch) = (listen(), Batch::new());
    catalogue::close(&mut catalogue::study(bench.view(), "1.2").expect("the catalogue").expect("a study"), &mut batch);
    bench.archive.engine().submit(batch).expect("submitted");
    assert_eq!(listeners.map(|listener| listener.now_or_never().is_some()), [false, true, false]);

    let (listeners, mut resend) = (listen(), record(&bench.archive, "1.2", "1.2.2", 2));
    resend.description.patient_id = "another".into();
    file(&bench.archive, &resend);
    assert_eq!(listeners.map(|listener| listener.now_or_never().is_some()), [false, false, true]);
}

#[test]
fn quiet_studies_begin_behind_the_one_that_was_tried_last() {
    let bench = Bench::default();
    for study in ["1.1", "1.10", "1.2", "1.3"] {
        file(&bench.archive, &record(&bench.archive, study, &format!("{study}.1"), 1));
    }
    for (after, expected) in [
        ("", ["1.1", "1.10", "1.2", "1.3"]),
        ("1.1", ["1.10", "1.2", "1.3", "1.1"]),
        ("1.2", ["1.3", "1.1", "1.10", "1.2"]),
        ("1.3", ["1.1", "1.10", "1.2", "1.3"]),
    ] {
        assert_eq!(quiet(&bench.archive, now_ms(), after), expected, "after {after:?}");
    }
}

#[test]
fn a_study_takes_no_more_objects_than_a_manifest_lists() {
    let bench = Bench::default();
    let first = record(&bench.archive, "1.2", "1.2.1", 1);
    file(&bench.archive, &first);
    let study = catalogue::study(bench.view(), "1.2").expect("the catalogue").expect("the study");
    for (objects, expected) in [(1, Disposition::New), (0, Disposition::Quarantined(Quarantine::StudyFull))] {
        let mut batch = Batch::new();
        catalogue::put_study(&mut batch, &StudyRecord { objects: STUDY_OBJECTS_MAX as u32 - objects, ..study.clone() });
        bench.archive.submit(batch).expect("submitted");
        assert_eq!(file(&bench.archive, &first), Disposition::Known);
        assert_eq!(file(&bench.archive, &record(&bench.archive, "1.2", &format!("1.2.9{objects}"), 1)), expected);
    }
    let (aside, count) = quarantine::selected(bench.view(), &quarantine::Selection::All, 10).expect("the catalogue");
    assert_eq!(count, 1);
    assert!(reason_sentence(aside[0].reason).contains(&STUDY_OBJECTS_MAX.to_string()));
}

#[test]
fn what_is_handed_over_again_is_counted_once() {
    let bench = Bench::default();
    let mut aside = record(&bench.archive, "1.2", "1.2.1", 1);
    aside.receipt.known_sender = false;
    for _ in 0..2 {
        assert_eq!(file(&bench.archive, &aside), Disposition::Quarantined(Quarantine::UnknownSender));
    }
    assert_eq!(catalogue::totals(bench.view()).expect("totals").quarantined, 1);
    assert_eq!(catalogue::unlisted_bytes(bench.view()).expect("a count"), catalogue::quarantine_bytes(aside.size));
}

/// Counts the rows that are read.
struct Counting<'a> {
    view: &'a dyn View,
    rows: AtomicUsize,
}

impl Counting<'_> {
    fn counted(&self, pairs: Result<Pairs, EngineError>) -> Result<Pairs, EngineError> {
        self.rows.fetch_add(pairs.as_ref().map_or(0, Vec::len), Ordering::SeqCst);
        pairs
    }
}

impl View for Counting<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.view.get(table, key)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.counted(self.view.scan(table, from, to, limit))
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.counted(self.view.scan_back(table, from, to, limit))
    }
}

/// Which of the bytes of these instances are quarantined, and how many rows were read for it.
fn put_aside(bench: &Bench, instances: &[&str]) -> (usize, usize) {
    let counting = Counting { view: bench.view(), rows: AtomicUsize::new(0) };
    let hashes = instances.iter().map(|instance| *blake3::hash(instance.as_bytes()).as_bytes()).collect();
    let aside = catalogue::quarantined_hashes(&counting, &hashes).expect("the catalogue");
    (aside.len(), counting.rows.into_inner())
}

#[test]
fn quarantined_bytes_are_found_without_reading_the_others() {
    let database = engine();
    let bench = Bench::default().restart(database.clone());
    let unlisted = |instance: &str, received_ms| {
        let mut aside = record(&bench.archive, "1.2", instance, received_ms);
        aside.receipt.known_sender = false;
        file(&bench.archive, &aside);
    };
    (0..100).for_each(|number| unlisted(&format!("1.2.1.{number}"), number));
    unlisted("1.2.1.7", 200);
    assert_eq!(put_aside(&bench, &["1.2.1.7", "1.2.9"]), (1, 1));
    // A database of a version that had no such keys.
    let by_bytes = bench.view().scan_prefix(catalogue::CATALOGUE, b"h", 1000).expect("a scan");
    assert_eq!(by_bytes.len(), 102, "one for each, and the note that they are complete");
    let mut batch = Batch::new();
    for (key, _) in &by_bytes {
        batch.delete(catalogue::CATALOGUE, key.clone());
    }
    bench.archive.submit(batch).expect("submitted");
    let bench = bench.restart(database);
    assert_eq!(bench.view().scan_prefix(catalogue::CATALOGUE, b"h", 1000).expect("a scan"), by_bytes);
    // Each decision takes one of the two.
    let (items, _) = quarantine::selected(bench.view(), &quarantine::Selection::All, 1000).expect("the catalogue");
    let justification = quarantine::Justification::new("operator-1", "a test").expect("a justification");
    for (item, left) in items.iter().filter(|item| item.record.description.sop_instance == "1.2.1.7").zip([1, 0]) {
        let discarded = |_: &_, became: Result<_, _>| assert!(became.is_ok());
        bench.archive.decide(std::slice::from_ref(item), Action::Discard, &justification, discarded).expect("a disk");
        assert_eq!(put_aside(&bench, &["1.2.1.7"]), (left, left));
    }
    assert_eq!(put_aside(&bench, &["1.2.1.8"]), (1, 1));
}

fn incoming(calling_ae: &str, instance: &str) -> Incoming {
    let uid = |text: &str| Uid::parse(text).expect("a UID");
    let sender = Sender {
        calling_ae: AeTitle::parse(calling_ae).expect("a title"),
        called_ae: AeTitle::parse("TESSERA_A").expect("a title"),
        address: IpAddr::from([127, 0, 0, 1]),
    };
    let (sop_class, sop_instance) = (uid("1.2.840.10008.5.1.4.1.1.2").into(), uid(instance).into());
    Incoming { sender, sop_class, sop_instance, transfer_syntax: uid(EXPLICIT_LITTLE) }
}

#[test]
fn unlisted_senders_fill_their_room_and_no_more() {
    let mut config = config();
    let listed = "ae_title = 'CT1'\naddress = '127.0.0.1'\n";
    config.dicom.sender = vec![toml::from_str(listed).expect("a sender")];
    config.dicom.unlisted_senders_bytes_max = 3 * catalogue::quarantine_bytes(1_000);
    let folder = tempfile::tempdir().expect("a folder");
    let archive = open_with(engine(), folder.path(), config.clone());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let sink = ArchiveSink(archive.clone());
    let store = |sender: &str, number: u32| {
        let instance = format!("1.2.3.1.{number}");
        let bytes = data_set("1.2.3", &instance, &"x".repeat(600)).into();
        runtime.block_on(sink.store(incoming(sender, &instance), bytes))
    };
    let answers: Vec<StoreOutcome> = (0..5).map(|number| store("ANYBODY", number)).collect();
    let taken = answers.iter().take_while(|answer| **answer == StoreOutcome::Quarantined).count();
    assert!((2..=4).contains(&taken), "{answers:?}");
    assert!(answers[taken..].iter().all(|answer| matches!(answer, StoreOutcome::NotAuthorised { .. })), "{answers:?}");
    assert_eq!(store("CT1", 9), StoreOutcome::Stored, "the hospital's own devices go on");
    let mut elsewhere = incoming("CT1", "1.2.3.1.10");
    elsewhere.sender.address = "127.0.0.2".parse().expect("an address");
    let bytes = data_set("1.2.3", "1.2.3.1.10", &"x".repeat(600)).into();
    let answer = runtime.block_on(sink.store(elsewhere, bytes));
    assert!(matches!(answer, StoreOutcome::NotAuthorised { .. }), "a listed name alone is nobody's: {answer:?}");
    // A large one is stopped before it is whole, and its room is free again.
    let kept = catalogue::unlisted_bytes(&**archive.engine()).expect("a count");
    let mut large = sink.begin_large(incoming("ANYBODY", "1.2.3.1.7")).expect("begun");
    let refused = runtime.block_on(large.write(vec![0; 100_000].into()));
    assert!(matches!(refused, Err(StoreOutcome::NotAuthorised { .. })));
    drop(large);
    assert_eq!(archive.coming_aside.load(std::sync::atomic::Ordering::SeqCst), 0);
    config.dicom.unlisted_senders_bytes_max = kept;
    let warned = aside::warnings(&**archive.engine(), &config.dicom).expect("a count");
    assert!(warned.len() == 1 && warned[0].contains(&kept.to_string()), "{warned:?}");
    config.dicom.unlisted_senders_bytes_max = 2 * kept;
    assert!(aside::warnings(&**archive.engine(), &config.dicom).expect("a count").is_empty());
}

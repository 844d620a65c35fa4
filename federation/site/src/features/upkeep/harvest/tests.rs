//! The planner against simulated archives that cap their answers, the schedule of passes, and the stored layout.

use std::collections::BTreeSet;

use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tessera_clinical::Day;
use tessera_consensus::wire::{decode, encode};
use tessera_storage::engine::{Batch, Engine, View};
use tessera_storage::memory::MemoryEngine;

use super::job::{Finished, Pass, Progress, Scope};
use super::parse_hours;
use super::plan::{End, Gap, Plan};
use super::window::{Pattern, Row, Window, parse_time};
use crate::catalogue::declared::Presence;
use crate::catalogue::{self, CATALOGUE};
use crate::features::pacs::Settings;

const HOUR_MS: u64 = 3_600_000;
const NOW_MS: u64 = 1_790_000_000_000;

/// Date, time, patient ID and accession number, as the archive stores them.
type Study = [String; 4];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Quirk {
    /// Says nothing of its cap.
    Silent,
    SaysTruncated,
    RefusesLargeAnswers,
    /// As PS3.4 C.2.2.1.2 has it.
    EmptyMatchesAll,
    IgnoresTime,
    IgnoresCase,
    NoWildcards,
    RefusesAll,
}

struct Archive {
    studies: Vec<Study>,
    cap: usize,
    quirk: Quirk,
}

impl Archive {
    /// Compares the query's text, as a database would.
    fn matches(&self, key: usize, wanted: &str, value: &str) -> bool {
        let fold = |text: &str| if self.quirk == Quirk::IgnoresCase { text.to_uppercase() } else { text.to_owned() };
        match self.quirk {
            _ if wanted.is_empty() => true,
            Quirk::IgnoresTime if key == 1 => true,
            _ if value.is_empty() => self.quirk == Quirk::EmptyMatchesAll,
            _ if key < 2 => {
                wanted.split_once('-').is_some_and(|(from, to)| from <= value && (to.is_empty() || value <= to))
            }
            Quirk::NoWildcards => wanted == value,
            _ if wanted.starts_with('*') => fold(value).contains(fold(wanted).trim_matches('*')),
            _ if wanted.ends_with('*') => fold(value).starts_with(fold(wanted).trim_matches('*')),
            _ => fold(value) == fold(wanted),
        }
    }

    fn answer(&self, window: &Window) -> (Vec<Row>, End) {
        let wanted = [window.date_range(), window.time_range(), window.keys[0].text(), window.keys[1].text()];
        let matching = self
            .studies
            .iter()
            .enumerate()
            .filter(|(_, it)| (0..4).all(|key| self.matches(key, &wanted[key], &it[key])));
        let row = |(number, [date, time, id, accession]): (usize, &Study)| Row {
            study: number.to_string(),
            date: Day::parse(date),
            time: parse_time(time),
            keys: [id.clone(), accession.clone()],
        };
        let mut rows: Vec<Row> = matching.take(self.cap + 1).map(row).collect();
        let is_over = rows.len() > self.cap;
        rows.truncate(self.cap);
        match self.quirk {
            Quirk::RefusesAll => (Vec::new(), End::Refused),
            Quirk::RefusesLargeAnswers if is_over => (Vec::new(), End::Refused),
            Quirk::SaysTruncated if is_over => (rows, End::Truncated),
            _ => (rows, End::Success),
        }
    }

    /// The studies that a complete pass misses, its gaps and its queries. The plan is often stored and read again.
    fn harvest(&self) -> (usize, u64, usize) {
        let (mut plan, mut found, mut queries) = (Plan::archive(Day::at(NOW_MS, 0), true), BTreeSet::new(), 0);
        while let Some(window) = plan.next() {
            let (rows, end) = self.answer(&window);
            found.extend(rows.iter().map(|row| row.study.clone()));
            plan.record(&rows, end);
            queries += 1;
            assert!(queries < 200_000, "the pass does not end");
            if queries % 50 == 0 {
                plan = decode("plan", &encode(&plan), 32 * 1024).expect("a stored plan");
            }
        }
        (self.studies.len() - found.len(), plan.gap_count, queries)
    }
}

/// Studies crowd on a few days and seconds, and some lack a date or a time.
fn studies(rng: &mut ChaCha8Rng, count: usize) -> Vec<Study> {
    let mut study = |number: usize| {
        let any_day = Day::at(NOW_MS, 0).plus(-rng.random_range(0..12_000)).compact();
        let any_time =
            format!("{:02}{:02}{:02}.5", rng.random_range(0..24), rng.random_range(0..60), rng.random_range(0..60));
        let date =
            *["", "00010101", "20240229", "20240229", "20991231", &any_day, &any_day].choose(rng).expect("a date");
        let time = *["", "0000", "120000", "115959.9", "235959.999", &any_time, &any_time].choose(rng).expect("a time");
        let prefix = ["", "P", "ct-", "Z_"].choose(rng).expect("a prefix");
        [date.to_owned(), time.to_owned(), format!("{prefix}{number}"), format!("A{number}")]
    };
    (0..count).map(&mut study).collect()
}

#[test]
fn a_capped_archive_is_listed_completely() {
    use Quirk::{EmptyMatchesAll, IgnoresCase, IgnoresTime, RefusesLargeAnswers, SaysTruncated, Silent};
    for seed in 0..60 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let quirk =
            [Silent, SaysTruncated, RefusesLargeAnswers, EmptyMatchesAll, IgnoresTime, IgnoresCase][seed as usize % 6];
        let (count, cap) = (rng.random_range(0..120), *[2, 3, 7, 25, 1_000].choose(&mut rng).expect("a cap"));
        let (missed, gaps, _) = Archive { studies: studies(&mut rng, count), cap, quirk }.harvest();
        assert_eq!((missed, gaps), (0, 0), "seed {seed}: {count} studies, cap {cap}, {quirk:?}");
    }
}

#[test]
fn what_cannot_be_listed_is_reported() {
    let many = |date: &str, time: &str, id: &str, accession: &str| -> Vec<Study> {
        (10..22).map(|n| [date, time, id, accession].map(|it| it.replace('#', &n.to_string()))).collect()
    };
    for (studies, quirk, is_complete, has_gap) in [
        (many("20200101", "0800", "P#", ""), Quirk::Silent, true, false),
        (many("20200101", "0800", "P", "A#"), Quirk::Silent, true, true),
        (many("20200101", "0800", "P", ""), Quirk::Silent, false, true),
        (many("20200101", "0800", "", "A#"), Quirk::Silent, false, true),
        (many("", "", "患者", "A#"), Quirk::Silent, false, true),
        (many("", "", "P#", "A#"), Quirk::NoWildcards, false, true),
        (many("202001#", "0800", "P#", "A#"), Quirk::RefusesAll, false, true),
        // One patient's dated studies, which are no sign of a cap.
        (many("202001#", "0800", "P", "")[..3].to_vec(), Quirk::Silent, true, false),
    ] {
        let first = studies[0].clone();
        let (missed, gaps, _) = Archive { studies, cap: 5, quirk }.harvest();
        assert_eq!((missed == 0, gaps > 0), (is_complete, has_gap), "{first:?} {quirk:?}");
    }
}

#[test]
fn refused_days_are_one_gap_and_every_other_day_is_listed() {
    let today = Day::at(NOW_MS, 0);
    let study = |number: i32| {
        let time = format!("{:02}0000", 8 + number % 4);
        [today.plus(-number / 4).compact(), time, format!("P{number}"), String::new()]
    };
    // Each day is too large for one answer, so the refusals of good days follow those of the bad ones.
    let archive = Archive { studies: (0..160).map(study).collect(), cap: 3, quirk: Quirk::RefusesLargeAnswers };
    for days in [1, 20] {
        let last = today.plus(-5);
        let first = last.plus(1 - days);
        let mut plan = Plan::archive(today, false);
        let mut found = BTreeSet::new();
        while let Some(window) = plan.next() {
            let is_refused = window.dates.is_some_and(|(from, to)| from <= last && first <= to);
            let (rows, end) = if is_refused { (Vec::new(), End::Refused) } else { archive.answer(&window) };
            // The tests for characters name no date, and may meet a study of a refused day.
            found.extend(rows.iter().filter(|_| window.dates.is_some()).map(|row| row.study.clone()));
            plan.record(&rows, end);
        }
        assert_eq!(found.len() as i32, 160 - 4 * days, "{days}");
        assert_eq!(Vec::from_iter(plan.gaps.iter().map(Gap::days)), [Some((first, last))], "{days}");
        assert_eq!(plan.gap_count, 1, "{days}");
    }
}

#[test]
fn a_day_that_stalls_the_archive_holds_up_no_other() {
    let today = Day::at(NOW_MS, 0);
    let mut plan = Plan::days(today.plus(-7), today, 10);
    let mut stalls = 0;
    while let Some(window) = plan.next() {
        if window.dates.is_some_and(|(_, last)| last == today) {
            stalls += 1;
            plan.record_stall();
        } else {
            plan.record(&[], End::Success);
        }
    }
    assert!(stalls < 20, "{stalls}");
    assert!(plan.gap_count > 0 && plan.gaps.iter().all(|gap| gap.days() == Some((today, today))), "{:?}", plan.gaps);
}

#[test]
fn a_pass_over_all_days_closes_the_dated_gaps_of_the_first_pass() {
    let gap = |dates: &str| Gap { dates: dates.into(), times: String::new(), example: String::new() };
    let mut progress = Progress::default();
    for (scope, gaps) in [(Scope::Everything, vec![gap("20240229-20240229"), gap("")]), (Scope::Dated, vec![])] {
        let mut plan = Plan::default();
        plan.gap_count = gaps.len() as u64;
        plan.gaps = gaps;
        progress.passes.push(Pass { scope, started_ms: NOW_MS, plan });
        progress.finish(NOW_MS);
    }
    assert_eq!(progress.gaps(), (vec![gap("")], 1));
}

/// Stores a progress as release 0.4 did, and reads it.
fn upgraded(progress: &Progress) -> Progress {
    let engine = MemoryEngine::open(&[CATALOGUE]).expect("an empty engine");
    let mut batch = Batch::new();
    catalogue::store(&mut batch, b"H\x01PACS".to_vec(), progress);
    engine.submit(batch).expect("submitted");
    Progress::read(&engine, "PACS").expect("a released record")
}

fn stored_and_read(progress: &Progress) -> Progress {
    let engine = MemoryEngine::open(&[CATALOGUE]).expect("an empty engine");
    engine.submit(progress.batch("PACS")).expect("submitted");
    Progress::read(&engine, "PACS").expect("a record")
}

#[test]
fn a_pass_that_an_earlier_release_gave_up_keeps_a_gap_until_the_undated_studies_are_listed() {
    let gap = |dates: &str| Gap { dates: dates.into(), times: String::new(), example: String::new() };
    for (dates, gap_count, lacks_undated) in [
        ("19000101-20991231", 1, true),
        ("20270101-20991231", 1, true),
        ("20240229-20240229", 21, true),
        ("20240229-20240229", 1, false),
    ] {
        let case = format!("{dates}, {gap_count}");
        let mut plan = Plan::default();
        plan.gaps = vec![gap(dates)];
        plan.gap_count = gap_count;
        let pass = Pass { scope: Scope::Everything, started_ms: NOW_MS, plan };
        let mut old = Progress { passes: vec![pass], requested: 1, ..Progress::default() };
        let next = upgraded(&old).passes[0].plan.next();
        assert!(next == lacks_undated.then(Window::default), "{case}");

        old.finish(NOW_MS);
        old.passes.push(Pass { scope: Scope::Dated, started_ms: NOW_MS, plan: Plan::default() });
        assert_eq!(encode(&stored_and_read(&old)), encode(&old), "{case}");
        let mut progress = stored_and_read(&upgraded(&old));
        progress.finish(NOW_MS);
        assert_eq!(progress.gaps().0, Vec::from_iter(lacks_undated.then(|| gap(""))), "{case}");

        progress.start_due(&settings("all"), NOW_MS);
        let started = progress.passes.first().map(|pass| pass.scope);
        assert_eq!(started, lacks_undated.then_some(Scope::Everything), "{case}");
        progress.finish(NOW_MS);
        assert_eq!(progress.gaps(), (Vec::new(), 0), "{case}");
    }
}

#[test]
fn listing_takes_far_fewer_queries_than_there_are_studies() {
    let study = |n: i32| {
        let time = format!("{:02}{:02}00", 8 + n % 10, n * 7 % 60);
        [Day::at(NOW_MS, 0).plus(-n / 200).compact(), time, format!("{:08}", n / 2), format!("A{n}")]
    };
    let (missed, gaps, queries) =
        Archive { studies: (0..4_000).map(study).collect(), cap: 100, quirk: Quirk::Silent }.harvest();
    assert_eq!((missed, gaps), (0, 0));
    assert!(queries < 800, "{queries}");
}

fn settings(hours: &str) -> Settings {
    let (device, site, hours) = (String::new(), String::new(), parse_hours(hours).expect("hours"));
    Settings {
        device,
        site,
        queries_per_second: 1,
        hours,
        poll_seconds: 300,
        rescan_hours: 24,
        is_paused: false,
        requested: 1,
    }
}

#[test]
fn hours_may_span_midnight() {
    for (hours, utc_hour, expected) in [
        ("20-6", 12, true),
        ("20-6", 21, true),
        ("20-6", 22, false),
        ("08:00-24:00", 15, true),
        ("8-24", 16, false),
        ("all", 3, true),
    ] {
        assert_eq!(settings(hours).allows(utc_hour * HOUR_MS, 8), expected, "{hours} at {utc_hour}");
    }
    assert!(["6", "6-6", "0-24", "6-25", "a-b"].iter().all(|text| parse_hours(text).is_err()));
}

#[test]
fn passes_are_due_in_turn() {
    let (settings, mut progress) = (settings("all"), Progress::default());
    for (after_ms, finishes, expected) in [
        (0, false, vec![Scope::Everything]),
        (300_000, true, vec![Scope::Everything, Scope::Recent]),
        (301_000, true, vec![Scope::Everything]),
        (302_000, false, vec![]),
        (HOUR_MS, true, vec![Scope::Recent]),
        (25 * HOUR_MS, true, vec![Scope::Dated]),
        (31 * 24 * HOUR_MS, true, vec![Scope::Everything]),
    ] {
        progress.start_due(&settings, NOW_MS + after_ms);
        assert_eq!(Vec::from_iter(progress.passes.iter().map(|pass| pass.scope)), expected, "after {after_ms} ms");
        if finishes {
            progress.finish(NOW_MS + after_ms);
        }
    }
}

#[test]
fn the_released_layout_is_kept() {
    let settings =
        Settings { device: "PACS".into(), site: "county-a".into(), is_paused: true, requested: 2, ..settings("20-6") };
    // A capped answer without times leaves a split by key, two queries and a gap.
    let day = Day::at(NOW_MS, 0);
    let row = |id: &str| Row { study: "1.2.3".into(), date: Some(day), time: None, keys: [id.into(), String::new()] };
    let mut plan = Plan::days(day, day, 2);
    plan.record(&[row("P1"), row("")], End::Truncated);
    let gap = Gap { dates: "dates".into(), times: "times".into(), example: "1.2.4".into() };
    let progress = Progress {
        passes: vec![Pass { scope: Scope::Dated, started_ms: 1, plan }],
        finished: [None, None, Some(Finished { started_ms: 2, ended_ms: 3, gaps: vec![gap], gap_count: 4 })],
        requested: 5,
        largest: 6,
        queries: 7,
        unreadable: 8,
    };
    let engine = MemoryEngine::open(&[CATALOGUE]).expect("an empty engine");
    for batch in [settings.batch(None), progress.batch("PACS")] {
        engine.submit(batch).expect("submitted");
    }
    let stored = |key: &[u8]| engine.get(CATALOGUE, key).expect("a working disk").expect("a record");
    let patterns = [Pattern::Prefix("a".into()), Pattern::Exact("b".into()), Pattern::Contains('c')];
    for (bytes, golden) in [
        (stored(b"H\0PACS"), "01045041435308636f756e74792d6101011406ac02180102"),
        (
            stored(b"H\x01PACS"),
            "01010101030101dac302dac3020000000000000150000001dac302dac3020100c0d102000000000001dac302dac30201\
             c0d10280a3050000000000000000020000011132303236303932312d32303236303932310005312e322e330100000102\
             03010564617465730574696d657305312e322e340405060708",
        ),
        (encode(&patterns), "000161010162020163"),
        (encode(&[Scope::Recent, Scope::Dated, Scope::Everything]), "000102"),
        (encode(&[Presence::Present, Presence::Missing, Presence::Deleted, Presence::Kept]), "00010203"),
    ] {
        assert_eq!(hex::encode(bytes), golden);
    }
    assert_eq!(encode(&Progress::read(&engine, "PACS").expect("a released record")), encode(&progress));
}

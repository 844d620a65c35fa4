//! A day of 1,021 studies, in archives that page as their makers built them.

use std::sync::{Arc, Mutex};

use futures::future::{self, BoxFuture};

use super::fake::{Contents, Device, FakePacs};
use super::start_harvest;
use crate::catalogue::Description;
use crate::catalogue::declared::State;
use crate::features::harvest::{
    ACCESSION, Answer, End, Harvests, Match, Method, PATIENT_ID, PacsClient, PacsError, Pattern, Query, Window,
};
use crate::lock;
use crate::tests::backlog::{chest_ct, days_ago};
use crate::tests::harness::{A, World};

const BUSY_DAY: i32 = 20;
const BUSY_STUDIES: u64 = 1_021;
const OTHER_STUDIES: u64 = 4;

#[derive(Clone, Copy, Debug)]
struct Server {
    obeys_offset: bool,
    /// It pages within this many matches, and does not say so.
    total_max: usize,
    has_wildcards: bool,
}

/// It refuses to search by time.
#[derive(Clone)]
struct PagingPacs {
    server: Server,
    pacs: FakePacs,
}

impl PagingPacs {
    fn studies(&self, window: &Window, offset: usize, limit: usize) -> Answer {
        if window.times.is_some() {
            return (Vec::new(), End::Refused);
        }
        let dates = window.date_range();
        let pattern = &window.keys[PATIENT_ID];
        let is_understood =
            self.server.has_wildcards || matches!(pattern, Pattern::Exact(_)) || pattern.text().is_empty();
        let is_match = |image: &&Description| {
            dates.split_once('-').is_none_or(|(first, last)| (first..=last).contains(&image.study_date.as_str()))
                && is_understood
                && pattern.matches(&image.patient_id)
                && window.keys[ACCESSION].matches(&image.accession)
        };
        let stated = |image: &Description| {
            Some(Match { description: image.clone(), study_series: 1, study_objects: 1, ..Match::default() })
        };
        let contents = lock(&self.pacs.contents);
        let reachable = contents.images.iter().filter(is_match).take(self.server.total_max);
        let skipped = if self.server.obeys_offset { offset } else { 0 };
        let matches: Vec<Option<Match>> = reachable.skip(skipped).take(limit).map(stated).collect();
        let end = if matches.len() == limit { End::Truncated } else { End::Success };
        (matches, end)
    }
}

impl PacsClient for PagingPacs {
    fn find<'a>(&'a mut self, query: Query<'a>, limit: usize) -> BoxFuture<'a, Result<Answer, PacsError>> {
        self.find_from(query, 0, limit)
    }

    fn can_page(&self) -> bool {
        true
    }

    fn find_from<'a>(
        &'a mut self,
        query: Query<'a>,
        offset: usize,
        limit: usize,
    ) -> BoxFuture<'a, Result<Answer, PacsError>> {
        match query {
            Query::Studies(window) => Box::pin(future::ok(self.studies(window, offset, limit))),
            _ => self.pacs.find(query, limit),
        }
    }

    fn release(&mut self) -> BoxFuture<'_, ()> {
        self.pacs.release()
    }

    fn can_move(&self) -> bool {
        false
    }

    fn retrieve<'a>(
        &'a mut self,
        method: Method,
        study: &'a str,
        series: Option<&'a str>,
    ) -> BoxFuture<'a, Result<usize, PacsError>> {
        self.pacs.retrieve(method, study, series)
    }
}

/// Lists the busy day and two studies on either side of it. Returns how many are indexed, and the dates of the gaps.
fn harvest(server: Server) -> (u64, Vec<String>) {
    let busy = (0..BUSY_STUDIES as u32).map(|number| chest_ct(2_000 + number, BUSY_DAY));
    let others = [(100, 10), (101, 19), (102, 21), (103, 400)].map(|(number, age)| chest_ct(number, age));
    let timed = |image: Description| Description { study_time: "101500".into(), ..image };
    let images = busy.chain(others).map(timed).collect();
    let contents = Arc::new(Mutex::new(Contents { images, list_cap: usize::MAX, ..Contents::default() }));

    let world = World::with_study();
    let client = PagingPacs { server, pacs: FakePacs::new(&world, contents) };
    let harvests = Harvests::new(&world[A], Arc::new(Device { client, clouds: Vec::new() }));
    start_harvest(&world, &harvests);
    world.executor.advance(20_000);

    let status = harvests.list().expect("a working disk").remove(0);
    assert!(status.listed_ms.is_some(), "{server:?} is still being listed");
    let indexed = State::INDEXED.iter().map(|state| status.counts.of(*state)).sum();
    (indexed, status.gaps.into_iter().map(|gap| gap.dates).collect())
}

#[test]
fn a_busy_day_is_paged_and_only_a_day_that_cannot_be_listed_is_a_gap() {
    let all = BUSY_STUDIES + OTHER_STUDIES;
    let day = format!("{0}-{0}", days_ago(BUSY_DAY).compact());
    let azure = Server { obeys_offset: true, total_max: usize::MAX, has_wildcards: false };
    let capped_orthanc = Server { total_max: 1_010, has_wildcards: true, ..azure };
    for (server, indexed, gaps) in [
        (azure, all, vec![]),
        (capped_orthanc, all, vec![]),
        (Server { total_max: 1_010, ..azure }, 1_010 + OTHER_STUDIES, vec![day.clone()]),
        (Server { obeys_offset: false, ..azure }, 1_000 + OTHER_STUDIES, vec![day]),
    ] {
        let (found, mut dates) = harvest(server);
        // An archive that cannot list a day may also hide undated studies.
        dates.retain(|dates| gaps.is_empty() || !dates.is_empty());
        dates.dedup();
        assert_eq!((found, dates), (indexed, gaps), "{server:?}");
    }
}

//! Reads the studies of a plan's windows, and tells the plan whether that was all.
//!
//! A PACS that pages lists a day, or the whole archive, in parts of bounded size. Paging alone proves nothing, because
//! Orthanc and AWS HealthImaging page within a total that they cap. So the longest answer needs a witness: a search
//! that reaches further.

use std::collections::BTreeSet;

use tessera_clinical::Day;

use super::job::Pass;
use super::plan::{FIRST_YEAR, LAST_YEAR, Plan};
use super::session::{STUDIES_MAX, Session, row};
use super::window::{DAY_SECONDS, Row};
use super::{End, HarvestError, PATIENT_ID, Pattern, Query, Window};
use crate::catalogue::declared::Listing;

/// After one query has silenced a responsive PACS so many times in a row, it is taken to be too large.
const STALLS_MAX: u32 = 3;
/// Each part begins so many matches before the end of the last, so that deletions in between skip no study.
const OVERLAP: usize = 100;
/// The highest cap on a search's total that a maker documents: that of AWS HealthImaging.
const KNOWN_CAP_MAX: usize = 10_000;

/// Where the next part of a window's answer begins.
#[derive(Clone)]
struct Bookmark {
    window: Window,
    pass_started_ms: u64,
    offset: usize,
    /// The previous part, which the next one must continue.
    last_rows: Vec<Row>,
    /// The matches so far.
    count: usize,
    first_rows: Vec<Row>,
}

/// An answer, or one part of it, whose studies are being taken.
pub(super) struct Answered {
    /// The newest is last.
    pub left: Vec<Listing>,
    pub rows: Vec<Row>,
    pub end: End,
    /// `None` for the first part.
    previous: Option<Bookmark>,
    /// `None` for the last part.
    next: Option<Bookmark>,
    /// The window must be split, and the PACS cannot search by time.
    fails_by_time: bool,
}

impl Answered {
    /// The matches of this part and the earlier ones.
    fn count(&self) -> usize {
        self.rows.len() + self.previous.as_ref().map_or(0, |bookmark| bookmark.count)
    }

    fn first_rows(&self) -> &[Row] {
        match &self.previous {
            Some(previous) => &previous.first_rows,
            None => &self.rows,
        }
    }

    fn is_complete(&self, plan: &Plan) -> bool {
        self.end == End::Success && plan.is_below_cap(self.count())
    }

    fn bookmark(&self, window: &Window, pass_started_ms: u64) -> Option<Bookmark> {
        if self.rows.iter().all(|row| row.study.is_empty()) {
            return None;
        }
        let offset = self.previous.as_ref().map_or(0, |previous| previous.offset) + STUDIES_MAX - OVERLAP;
        let first_rows = self.first_rows().to_vec();
        let last_rows = self.rows.clone();
        Some(Bookmark { window: window.clone(), pass_started_ms, offset, last_rows, count: self.count(), first_rows })
    }
}

/// What a pass remembers across interruptions, until the node stops.
#[derive(Default)]
pub(super) struct Reader {
    stalls: u32,
    bookmark: Option<Bookmark>,
}

impl Reader {
    /// The next part of a window's answer. `None` for a query that keeps stalling the PACS. An outage counts as one
    /// stall at most.
    pub async fn read(
        &mut self,
        pacs: &mut Session,
        pass: &mut Pass,
        window: &Window,
    ) -> Result<Option<Answered>, HarvestError> {
        if self.stalls > 0 {
            pacs.check().await?;
        }
        self.stalls += 1;
        if self.stalls > STALLS_MAX {
            *self = Self::default();
            return Ok(None);
        }
        self.bookmark.take_if(|bookmark| bookmark.window != *window || bookmark.pass_started_ms != pass.started_ms);
        let mut answer = read_part(pacs, window, pass.started_ms, self.bookmark.clone()).await?;
        let needs_witness = answer.end == End::Success && !answer.is_complete(&pass.plan) && pacs.client.can_page();
        // Without a witness the window is split, so a failure to find one loses nothing.
        if needs_witness && is_uncapped(pacs, window, &answer, &pass.plan).await.unwrap_or(false) {
            pass.plan.raise_cap(answer.count() + 1);
        }
        if answer.next.is_none() && !answer.is_complete(&pass.plan) {
            answer.fails_by_time = fails_by_time(pacs, window, answer.first_rows()).await?;
        }
        self.stalls = 0;
        Ok(Some(answer))
    }

    /// Takes an answer whose studies are all in the catalogue. The plan keeps its window until the last part.
    pub fn record(&mut self, plan: &mut Plan, mut answer: Answered) {
        self.bookmark = answer.next.take();
        if self.bookmark.is_some() {
            return;
        }
        let is_paged = answer.previous.is_some();
        if is_paged && answer.end == End::Success {
            plan.raise_cap(answer.count());
        }
        let end = if is_paged { End::Truncated } else { answer.end };
        if is_paged && answer.is_complete(plan) {
            plan.record_paged(answer.count());
        } else if answer.fails_by_time {
            plan.record_without_times(answer.first_rows(), end);
        } else {
            plan.record(answer.first_rows(), end);
        }
    }
}

async fn read_part(
    pacs: &mut Session,
    window: &Window,
    pass_started_ms: u64,
    previous: Option<Bookmark>,
) -> Result<Answered, HarvestError> {
    let offset = previous.as_ref().map_or(0, |bookmark| bookmark.offset);
    let (mut left, mut end) = pacs.studies_from(window, offset, STUDIES_MAX).await?;
    let mut rows: Vec<Row> = left.iter().map(row).collect();
    let mut may_continue = rows.len() == STUDIES_MAX && window.is_whole_day_or_archive() && pacs.client.can_page();
    if let Some(Bookmark { last_rows, .. }) = &previous {
        match overlap(last_rows, &rows) {
            Some(count) => {
                rows.drain(..count);
                left.drain(..count);
            }
            None => {
                end = End::Truncated;
                may_continue = false;
            }
        }
    }
    left.retain(|listing| !listing.description.study.is_empty());
    left.reverse();
    left.sort_by_cached_key(|listing| Day::parse(&listing.description.study_date));
    let mut answer = Answered { left, rows, end, previous, next: None, fails_by_time: false };
    if may_continue && end == End::Truncated {
        answer.next = answer.bookmark(window, pass_started_ms);
    }
    Ok(answer)
}

/// How many rows at the start of a part repeat the `earlier` part. `None` if it does not continue that part, because
/// the archive's order has changed: skipping the rows would then lose studies, and going on might never end.
fn overlap(earlier: &[Row], rows: &[Row]) -> Option<usize> {
    let identity = |row: &Row| (row.study.clone(), row.keys.clone());
    let is_readable = |row: &&Row| !row.study.is_empty();
    let last = identity(earlier.iter().rfind(is_readable)?);
    let count = rows.iter().position(|row| identity(row) == last)? + 1;
    let (repeated, new) = rows.split_at(count);

    let known: BTreeSet<_> = earlier.iter().map(identity).collect();
    let is_known = |row: &Row| known.contains(&identity(row));
    let skips_nothing = repeated.iter().filter(is_readable).all(is_known);
    let goes_back = new.iter().filter(is_readable).any(is_known);
    (skips_nothing && !goes_back).then_some(count)
}

/// Whether the longest answer so far is all that its window has.
async fn is_uncapped(
    pacs: &mut Session,
    window: &Window,
    answer: &Answered,
    plan: &Plan,
) -> Result<bool, HarvestError> {
    let count = answer.count();
    let (beyond, end) = pacs.studies_from(&Window::default(), count, 1).await?;
    if !beyond.is_empty() {
        return obeys_offset(pacs).await;
    }
    // The archive has no other studies, or this is its cap.
    if end != End::Success || !window.is_whole_day_or_archive() {
        return Ok(false);
    }
    let has_other_studies = match window.dates {
        Some((day, _)) => has_other_days(pacs, day).await?,
        None => plan.has_more_than(count),
    };
    if has_other_studies {
        return Ok(false);
    }
    // Nothing shows a cap. Narrower queries make sure, where the archive has them and is small.
    Ok(count > KNOWN_CAP_MAX || !matches_prefixes(pacs, answer.first_rows()).await?)
}

async fn obeys_offset(pacs: &mut Session) -> Result<bool, HarvestError> {
    let archive = Window::default();
    let (from_first, _) = pacs.studies_from(&archive, 0, 2).await?;
    let (from_second, _) = pacs.studies_from(&archive, 1, 1).await?;
    let [first, second] = from_first.as_slice() else { return Ok(false) };
    let [found] = from_second.as_slice() else { return Ok(false) };
    Ok(found.fingerprint == second.fingerprint && found.fingerprint != first.fingerprint)
}

async fn has_other_days(pacs: &mut Session, day: Day) -> Result<bool, HarvestError> {
    let earlier = Day::new(FIRST_YEAR, 1, 1).map(|first| (first, day.plus(-1)));
    let later = Day::new(LAST_YEAR, 12, 31).map(|last| (day.plus(1), last));
    for (first, last) in [earlier, later].into_iter().flatten() {
        if first <= last && pacs.has(Query::Studies(&Window::days(first, last))).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// `false` once the PACS fails to find a listed study by the first character of its patient ID.
async fn matches_prefixes(pacs: &mut Session, rows: &[Row]) -> Result<bool, HarvestError> {
    let initial = rows.iter().find_map(|row| row.keys[PATIENT_ID].chars().next().filter(char::is_ascii_alphanumeric));
    let Some(initial) = initial else { return Ok(true) };
    let window = Window::default().with(PATIENT_ID, Pattern::Prefix(initial.to_string()));
    let (found, _) = pacs.studies_from(&window, 0, 1).await?;
    Ok(!found.is_empty())
}

/// Whether the PACS finds nothing in a range of times, although it has listed studies with times for the day.
async fn fails_by_time(pacs: &mut Session, window: &Window, rows: &[Row]) -> Result<bool, HarvestError> {
    let is_day = window.dates.is_some() && window.is_whole_day_or_archive();
    if !is_day || !rows.iter().any(|row| row.time.is_some() && window.has_date(row)) {
        return Ok(false);
    }
    let all_day = Window { times: Some((0, DAY_SECONDS)), ..window.clone() };
    let (found, _) = pacs.studies(&all_day).await?;
    Ok(found.is_empty())
}

#[cfg(test)]
mod tests {
    use super::{Row, overlap};

    /// A letter is a study, and `?` a match that cannot be read.
    fn rows(letters: &str) -> Vec<Row> {
        letters.chars().map(|letter| Row { study: letter.to_string().replace('?', ""), ..Row::default() }).collect()
    }

    #[test]
    fn a_part_is_joined_only_if_it_continues_the_last() {
        for (case, part, expected) in [
            ("no change", "de?fg", Some(2)),
            ("an arrival", "cde?f", Some(3)),
            ("a deletion", "e?fgh", Some(1)),
            ("more deletions than the parts overlap", "fghij", None),
            ("the last study was updated, and is listed later", "d?fge", None),
            ("another order", "edcba", None),
        ] {
            assert_eq!(overlap(&rows("abcde?"), &rows(part)), expected, "{case}");
        }
    }
}

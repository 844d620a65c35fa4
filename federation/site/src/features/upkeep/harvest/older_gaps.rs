//! Reopens the search for undated studies where the gaps of release 0.4 or earlier do not show how it ended.
//!
//! Those releases ended a pass after many refusals, with one gap over the dates that were left, and described only
//! their first gaps. A pass over the dated studies would close both kinds without having listed the undated ones.

use tessera_clinical::Day;

use super::job::{Progress, Scope};
use super::plan::Gap;

/// Whether a gap is the rest of an abandoned pass, whose last dates are the years after its own.
fn is_rest_of_pass(gap: &Gap, started_ms: u64) -> bool {
    let year = |day: Day| day.month() / 100;
    let reaches_later_year = gap.days().is_some_and(|(_, last)| year(last) > year(Day::at(started_ms, 0)));
    reaches_later_year && gap.times.is_empty() && gap.example.is_empty()
}

/// Whether a pass may have missed undated studies although none of its gaps says so.
fn hides_undated_gap(gaps: &[Gap], gap_count: u64, started_ms: u64) -> bool {
    let has_undescribed = gap_count > gaps.len() as u64;
    let was_abandoned = gaps.iter().any(|gap| is_rest_of_pass(gap, started_ms));
    (has_undescribed || was_abandoned) && gaps.iter().all(|gap| !gap.dates.is_empty())
}

/// Call it only for a progress that such a release has stored.
pub(super) fn reopen(progress: &mut Progress) {
    if let Some(finished) = &mut progress.finished[Scope::Everything as usize]
        && hides_undated_gap(&finished.gaps, finished.gap_count, finished.started_ms)
    {
        finished.gaps.push(Gap { dates: String::new(), times: String::new(), example: String::new() });
        finished.gap_count = finished.gap_count.max(finished.gaps.len() as u64);
        // The pass that can close the gap is due at once.
        finished.ended_ms = 0;
    }
    for pass in &mut progress.passes {
        let is_past_dates = pass.scope == Scope::Everything && pass.plan.position().is_none();
        if is_past_dates && hides_undated_gap(&pass.plan.gaps, pass.plan.gap_count, pass.started_ms) {
            pass.plan.add_undated();
        }
    }
}

//! The lookup budget in a federation's tenth year, at a small scale. `make soak` runs the day at full size.

use tessera_simnet::busy_day::{run_backfill, run_day};

/// As in the program: a run spends much of its time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[test]
fn a_large_hospitals_day_has_no_refused_lookup_and_enumeration_stops_at_the_bound() {
    let summary = run_day(50).expect("every check holds");
    assert!(summary.contains("100 examinations and 200 lookups") && summary.contains("after 1500 "), "{summary}");
}

#[test]
fn an_approved_backfill_fits_in_a_week() {
    run_backfill(2_000).expect("every check holds");
}

//! A live meeting of three hospitals. `tests/js/console_meeting.mjs` has the walk.

use tessera_tests::{Federation, MEETING_SEATS, hold_meeting};

#[test]
fn three_browsers_on_three_nodes_follow_a_presenter() {
    assert!(hold_meeting(&Federation::found(&MEETING_SEATS, &[]), "meeting").contains("ok meeting"));
}

//! `tests/same-day.sh`, with stand-ins for `date` and `sleep`.

use std::process::Command;

use tessera_tests::{run, tests_folder};

const WITH_STAND_INS: &str = r#"
    date() { command date --utc --date="2026-12-31 $TIME" "$@"; }
    sleep() { echo -n "$1 s, then "; }
    . ./same-day.sh 5 sh -c 'echo -n started; exit 3'
"#;

#[test]
fn a_test_waits_only_if_a_new_day_would_begin_while_it_runs() {
    for (utc_time, any_hour, expected) in [
        ("15:54:59", "", "started"),
        ("15:55:00", "", "301 s, then started"),
        ("15:59:59", "", "2 s, then started"),
        ("15:59:59", "1", "started"),
        ("16:00:00", "", "started"),
        ("17:59:00", "", "61 s, then started"),
        ("23:58:00", "", "121 s, then started"),
    ] {
        let mut shell = Command::new("bash");
        shell.current_dir(tests_folder()).args(["-c", WITH_STAND_INS]);
        shell.env("TIME", utc_time).env("TESSERA_ANY_HOUR", any_hour);
        assert_eq!(run(shell).exits_with(3).stdout, expected, "at {utc_time}");
    }
}

//! Checks the runners of `make qualify` and `make test-long`.

use std::process::Command;

use tessera_tests::{run, tests_folder};

#[test]
fn qualification_resumes_and_credits_each_result_to_its_commit() {
    let mut command = Command::new("python3");
    command.arg(tests_folder().join("py/qualify_cases.py"));
    run(command).success();
}

#[test]
fn each_test_has_one_place_and_the_long_parts_take_turns() {
    let mut command = Command::new("python3");
    command.arg(tests_folder().join("py/suite_cases.py"));
    run(command).success();
}

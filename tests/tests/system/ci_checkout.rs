//! What `.ci/run` calls, and its shared checkout, whose file times decide what Cargo recompiles.

use std::process::Command;

use tessera_tests::{Scratch, run, tests_folder};

#[test]
fn only_files_that_differ_are_rewritten() {
    let scratch = Scratch::new();
    let (clone, cache) = (scratch.folder("clone"), scratch.folder("cache"));
    let script = r#"
        mkdir .ci && cp "$0" .ci/run
        printf 'test test-long:\n\t@true\n' >Makefile
        for name in touched edited deleted committed; do echo first >$name; done
        ci() { git add -A && git -c user.name=test -c user.email=test@example.org commit -qm test && .ci/run; }
        git init -q && ci
        (cd "$TESSERA_CACHE/checkout" && touch -d @1000000 touched && echo other >edited && rm deleted)
        echo second >committed && ci
        cd "$TESSERA_CACHE/checkout"
        echo $(stat -c %Y touched) $(cat edited deleted committed)
    "#;
    let mut command = Command::new("bash");
    command.args(["-euc", script]).arg(tests_folder().join("../.ci/run")).current_dir(&clone);
    command.env_clear().env("PATH", std::env::var("PATH").expect("a PATH")).env("TESSERA_CACHE", &cache);
    run(command).success().says("1000000 first first second");
}

#[test]
fn the_long_parts_follow_a_passed_gate_and_either_can_fail_the_run() {
    let scratch = Scratch::new();
    let clone = scratch.folder("clone");
    let cache = scratch.folder("cache");
    let script = r#"
        mkdir .ci && cp "$0" .ci/run
        printf 'test:\n\t@$(GATE)\ntest-long:\n\t@echo $(ARGS) && $(LONG)\n' >Makefile
        git init -q && git add -A && git -c user.name=test -c user.email=test@example.org commit -qm test
        GATE=true LONG=true .ci/run | grep -e '--rotation 1 --start-before [0-9]'
        GATE=true LONG=false .ci/run && exit 1
        GATE=false LONG=true .ci/run >output 2>&1 && exit 1
        grep 'No part of make test-long was run' output
        ! grep -e --rotation output
    "#;
    let mut command = Command::new("bash");
    command.args(["-euc", script]).arg(tests_folder().join("../.ci/run")).current_dir(&clone);
    command.env_clear().env("PATH", std::env::var("PATH").expect("a PATH")).env("TESSERA_CACHE", &cache);
    run(command).success();
}

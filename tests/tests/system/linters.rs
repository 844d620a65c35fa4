//! Checks that the scripts in tests/lint reject a fault in each language, and only in new files.

use std::process::Command;

use tessera_tests::{Scratch, run, tests_folder};

#[test]
fn each_linter_rejects_new_code_and_exempt_files_pass() {
    let wrong_type = "export const count: number = 'one';\n";
    for (path, text, finding) in [
        ("tests/new.sh", "#!/bin/sh\nrm $1\n", Some("SC2086")),
        ("tests/new.py", "import os\n", Some("F401")),
        ("tool.py", "def double(number):\n    return 2 * number\n", Some("ANN001")),
        ("tests/new.mjs", "missing();\n", Some("no-undef")),
        ("page.ts", wrong_type, Some("TS2322")),
        ("page.js", "export function double(number) { return 2 * number; }\n", Some("TS7006")),
        ("tests/page.ts", wrong_type, None),
        ("tests/bootstrap.sh", "#!/bin/sh\nrm $1\n", None),
    ] {
        let scratch = Scratch::new();
        scratch.folder("tests");
        scratch.file(path, text);
        let mut lint = Command::new(tests_folder().join("lint/run.sh"));
        lint.arg(scratch.path());
        match finding {
            Some(finding) => run(lint).exits_with(1).says(finding),
            None => run(lint).success(),
        };
    }
}

#[test]
fn clippy_rejects_code_that_is_already_compiled_and_never_compiles_a_release() {
    let scratch = Scratch::new();
    scratch.folder("src");
    scratch.file("Cargo.toml", "[workspace]\n[package]\nname = 'sample'\nedition = '2024'\n");
    scratch.file("src/lib.rs", "pub fn is_blank(text: &str) -> bool { text.len() == 0 }\n");
    let lint = tests_folder().join("lint");
    let path = format!("{}:{}", lint.join("bin").display(), std::env::var("PATH").expect("a search path"));
    let build = |profile: &str| {
        let mut command = Command::new(lint.join("clippy.sh"));
        command.args(["cargo", "build", "--offline", "--verbose", "--target-dir", "target", "--profile", profile]);
        command.env("RUSTC_WORKSPACE_WRAPPER", "rustc-with-clippy.sh").env("TESSERA_CLIPPY_SETTINGS", "default");
        command.env("PATH", &path).current_dir(scratch.path());
        run(command)
    };
    build("dev").exits_with(1).says("Compiling sample").says("len_zero");
    build("dev").exits_with(1).says("Fresh sample").says("len_zero");
    build("release").success();
    scratch.file("src/lib.rs", "pub fn is_blank(text: &str) -> bool { text.is_empty() }\n");
    build("dev").success();
}

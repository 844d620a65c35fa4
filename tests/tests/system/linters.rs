//! Checks that tests/lint/run.sh rejects a fault in each language, and only in new files.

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
        ("tests/run.sh", "#!/bin/sh\nrm $1\n", None),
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

//! Checks that `tests/freshness.sh` recompiles what differs between clones of one build directory, and nothing else.

use std::process::Command;

use tessera_tests::{Scratch, build_folder, run, tests_folder};

/// A program that prints a literal, an included file, and a file that its build script reads.
const SOURCES: [(&str, &str); 7] = [
    ("Cargo.toml", "[workspace]\nresolver = '3'\nmembers = ['app']"),
    ("app/Cargo.toml", "[package]\nname = 'tessera-app'\nedition = '2024'"),
    (
        "app/build.rs",
        r#"fn main() {
            println!("cargo::rerun-if-changed=dist");
            println!("cargo::rustc-env=PAGE={}", std::fs::read_to_string("dist/page").unwrap_or_default());
        }"#,
    ),
    ("app/src/main.rs", r#"fn main() { print!("one {} {}", include_str!("text"), env!("PAGE")) }"#),
    ("app/src/text", "one"),
    ("app/dist/page", "one"),
    ("outside", "one"),
];

const PRELUDE: &str = r#"
    clone() { rm -rf "$1" && cp -R original "$1"; }
    edit() { sed -i "$1" "$2" && touch -d @1000000 "$2"; }
    build() {
        (cd "$1" && "$0" cargo build --offline 2>&1) >log || { cat log >&2; exit 1; }
        if grep -q Compiling log; then echo -n 'compiled '; else echo -n 'fresh '; fi
        "$CARGO_TARGET_DIR/debug/tessera-app"
    }
"#;

#[test]
fn only_contents_decide_what_is_recompiled() {
    let scratch = Scratch::new();
    scratch.folder("original/app/src");
    scratch.folder("original/app/dist");
    for (path, text) in SOURCES {
        scratch.file(&format!("original/{path}"), text);
    }
    // Each row starts from the state that the previous one left. `edit` leaves an old file time.
    for (script, expected) in [
        ("clone a; build a", "compiled one one one"),
        ("clone a; build a", "fresh one one one"),
        ("rm -r a; clone b; build b", "fresh one one one"),
        ("clone a; edit s/one/two/ a/app/src/main.rs; build a", "compiled two one one"),
        ("build b", "compiled one one one"),
        ("edit s/one/two/ b/app/src/text; build b", "compiled one two one"),
        ("edit s/one/two/ b/app/dist/page; build b", "compiled one two two"),
        ("rm b/app/dist/page; touch -d @1000000 b/app/dist; build b", "compiled one two"),
        ("touch a/app/src/main.rs; (cd a; cargo build --offline); build b", "compiled one two"),
        (r#"edit 's|"text"|"../../outside"|' b/app/src/main.rs; build b"#, "compiled one one"),
        ("cp -a b c; edit s/one/two/ c/outside; build c", "compiled one two"),
    ] {
        let mut command = Command::new("bash");
        command.args(["-euc", &format!("{PRELUDE}{script}")]).arg(tests_folder().join("freshness.sh"));
        command.current_dir(scratch.path()).env("CARGO_TARGET_DIR", scratch.path().join("built"));
        assert_eq!(run(command).success().stdout.trim(), expected, "{script}");
    }
}

#[test]
fn messages_and_pages_are_sources_only_of_a_program_that_embeds_them() {
    let embeds = !cfg!(debug_assertions) || option_env!("TESSERA_CHECKOUT").is_none_or(str::is_empty);
    let sources = std::fs::read_to_string(build_folder().join("tessera.d")).expect("cargo lists the program's sources");
    assert!(sources.contains("text/catalogue.rs"));
    for folder in ["site/messages", "console/dist"] {
        assert_eq!(sources.contains(folder), embeds, "{folder}");
    }
}

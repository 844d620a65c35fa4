//! The research pages, and the review of masks.

use std::process::Command;

use tessera_tests::{A, B, run, tests_folder};

use crate::research::alliance;

#[test]
fn the_console_takes_a_project_from_its_counts_to_the_viewer_and_a_recall() {
    let (federation, ..) = alliance(Some("1.dcm"));
    let mut walk = Command::new("node");
    walk.arg(tests_folder().join("js/console_research.mjs"));
    walk.arg(std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), Into::into));
    for (node, role) in [(&federation.nodes[B], "researcher"), (&federation.nodes[A], "privacy-officer")] {
        let added = node.run(&["user", "add", role, "--role", role]).success().stdout;
        walk.arg(node.url("/console/"))
            .arg(added.lines().find_map(|it| it.strip_prefix("password: ")).expect("a password"));
    }
    run(walk).success();
}

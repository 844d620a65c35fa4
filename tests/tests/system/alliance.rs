//! Several sites as several processes: the demo's whole story, and what must not stand on a foreign disk.
//!
//! The story itself checks every step (refusals as strictly as successes) and fails with the step that went wrong;
//! here it is run as a user runs it, and the directories that it leaves are searched.

use std::process::Command;

use tessera_tests::{Scratch, cache_folder, files_with, run, stored_below, stored_with, tessera_program};

/// Each generated flaw is found, and only the hospital that under-reports contradicts the ledger.
fn assert_generated_year(story: &str) {
    for expected in [
        "17 sites in 3 cities, with 12 months of figures",
        "sample-02 (late_reports)",
        "sample-02 (late_critical)",
        "sample-03 (never_checks)",
        "sample-05 (falling_quality)",
        "sample-07 (behind)",
        "sample-07 (few_studies)",
        "sample-08 (unreviewed_emergencies)",
        "sample-09 (contradiction)",
        "sample-11 (many_key_requests)",
        "report 1 agrees with the ledger",
    ] {
        assert!(story.contains(expected), "the story lacks {expected:?}:\n{story}");
    }
    assert_eq!(["(contradiction)", "(silent)"].map(|kind| story.matches(kind).count()), [1, 0], "{story}");
}

#[test]
fn the_demo_tells_its_whole_story_and_leaks_nothing_to_other_disks() {
    let scratch = Scratch::new();
    let kept = scratch.path().join("kept");
    // pynetdicom's `storescu` comes first, and takes other options than DCMTK's.
    let (clients, mut demo) = (cache_folder().join("venv/bin"), Command::new(tessera_program()));
    assert!(clients.join("storescu").exists());
    demo.args(["demo", "--once", "--keep"]).arg(&kept);
    demo.env("PATH", format!("{}:{}", clients.display(), std::env::var("PATH").expect("a PATH")));
    let outcome = run(demo).success();
    assert!(outcome.stdout.contains("each durable before it is acknowledged"), "{}", outcome.stdout);
    let index = ["refused by", "every byte verified", "revision 2", "is back and has", "its state digest equals"];
    for step in
        index.into_iter().chain(["signed by 测试副主任医师", "can no longer open or fetch", "under the pseudonym"])
    {
        assert!(outcome.stdout.contains(step), "the story lacks {step:?}:\n{}", outcome.stdout);
    }
    assert_generated_year(&outcome.stdout);
    // Hospital A's patients: their numbers stand in A's crosswalk file, and in A's images.
    let crosswalk = std::fs::read_to_string(kept.join("phantom/crosswalk.csv")).expect("the crosswalk");
    let rows: Vec<Vec<&str>> = crosswalk.lines().map(|line| line.split(',').collect()).collect();
    let of_a: Vec<&Vec<&str>> = rows.iter().filter(|row| row[0] == "SITEA").collect();
    assert!(!of_a.is_empty(), "the phantom has no patients at A");
    for node in ["hospital-a", "hospital-b", "hospital-c", "regulator"] {
        let folder = kept.join(node);
        let stored = stored_below(&folder);
        assert!(!stored_with(&stored, b"hospital-a").is_empty(), "the search finds what is public");
        for row in &of_a {
            // The holder, and a hospital with a working copy, encrypt them too.
            for needle in [row[1], row[3]] {
                let (files, databases) =
                    (files_with(&folder, needle.as_bytes()), stored_with(&stored, needle.as_bytes()));
                assert!(files.is_empty() && databases.is_empty(), "{needle} of Hospital A: {files:?} {databases:?}");
            }
        }
    }
}

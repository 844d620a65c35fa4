//! Counts what an idle primary and its standby write to their disks and to the copy: `make bench-standby`.

use std::fs;
use std::time::Duration;

use tessera_tests::{A, ALLIANCE, Node, Ports, Scratch, Seat, WORK_DEADLINE, free_port, let_pass, wait_until};

/// The first start has work of its own.
const SETTLING: Duration = Duration::from_secs(30);
const MEASURED: Duration = Duration::from_secs(180);
const DAY: Duration = Duration::from_secs(86_400);

/// As the kernel counts it, in whole pages.
fn written_bytes(node: &mut Node) -> u64 {
    let counters = fs::read_to_string(format!("/proc/{}/io", node.process().id())).expect("the process's counters");
    counters.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok()).expect("write_bytes")
}

fn main() {
    let scratch = Scratch::new();
    let mut primary = Node::init(&scratch, ALLIANCE[A]);
    let file = primary.directory.join("tessera.toml");
    let copy = format!("\n[[off_site]]\nname = 'nas'\ndirectory = {:?}\n", scratch.path().join("nas"));
    fs::write(&file, fs::read_to_string(&file).expect("the configuration") + &copy).expect("written");
    primary.start();
    primary.await_status("its first copy", |status| status["off_site"][0]["copied_at"].is_u64());
    let sheet = scratch.file("sheet.txt", primary.run(&["off-site", "sheet"]).success().stdout);

    let ports = Ports { dicom: free_port(), http: free_port(), core: free_port(), peer: free_port() };
    let mut standby = Node::existing(&scratch, Seat { name: "standby", ..primary.seat }, ports);
    standby.run(&["standby", "init", "--sheet", &sheet.display().to_string()]).success();
    standby.launch();
    wait_until("the standby", WORK_DEADLINE, || standby.status()?["standbys"][0]["images_behind_seconds"].as_u64());

    let_pass(SETTLING);
    let before = [&mut primary, &mut standby].map(written_bytes);
    let_pass(MEASURED);
    let after = [&mut primary, &mut standby].map(written_bytes);
    println!("idle writes in {} s, scaled to a day (target: the standby at most the primary)", MEASURED.as_secs());
    for (index, name) in ["primary", "standby"].into_iter().enumerate() {
        let per_day = (after[index] - before[index]) * (DAY.as_secs() / MEASURED.as_secs());
        println!("{name:<8} {:>5} MB", per_day / 1_000_000);
    }
}

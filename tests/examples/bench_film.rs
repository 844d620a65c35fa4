//! Measures a patient's waits for a cloud film on a slow link: `make bench-film`.

use std::process::Command;

use tessera_tests::{A, ALLIANCE, Node, Scratch, cache_folder, ct_study, free_port, run, tests_folder};

const SLICES: usize = 100;
const REPORT: &str = "两肺未见明显异常";

fn main() {
    println!("{SLICES} CT slices; Chromium limits the link to 2 Mbit/s and 100 ms; each round has an empty cache");
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let (file, address) = (node.directory.join("tessera.toml"), format!("127.0.0.1:{}", free_port()));
    let portal = format!("\n[portal]\nlisten = \"{address}\"\npublic_url = \"http://{address}/\"\n");
    std::fs::write(&file, std::fs::read_to_string(&file).expect("the configuration") + &portal).expect("written");
    node.start();
    let folder = scratch.folder("images");
    let slices = ct_study(&folder, 1, &[1; SLICES], [node.seat.issuer, "BENCH"], &["--plain", "Chest"]);
    node.run(&["import", "--wait", &folder.display().to_string()]).success();
    let report = scratch.file("report.txt", REPORT).display().to_string();
    node.run(&["report", "attach", "--user", "wang", "--study", &slices[0].study, &report]).success();
    let film = node.ask(&["film", "issue", &slices[0].study]);
    let mut browser = Command::new("node");
    browser.arg(tests_folder().join("js/film_timing.mjs")).env("TESSERA_CACHE", cache_folder());
    browser.args(["url", "code"].map(|key| film[key].as_str().expect("a secret"))).arg(REPORT);
    print!("{}", run(browser).success().stdout);
}

//! A new federation of two nodes: a holder with studies of one patient, and a requester that may fetch them.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, D, Federation, Node, Sample, Scratch, Seat, assert_same_data_sets, cache_folder, let_pass, poll, run,
    tests_folder,
};

use super::link::{Link, run_timed};

/// Issuer and patient ID.
pub const PATIENT: [&str; 2] = ["SITEA", "WAN1"];
const USER: &str = "bench";
const SEATS: [Seat; 2] = [ALLIANCE[A], ALLIANCE[D]];
const HOLDER: usize = 0;
const REQUESTER: usize = 1;
/// The nodes are idle when they use at most so many clock ticks of 10 ms in this time.
const IDLE: (u64, Duration) = (5, Duration::from_millis(500));
const IDLE_DEADLINE: Duration = Duration::from_secs(60);

pub struct Pair {
    federation: Federation,
}

fn patient() -> String {
    format!("hospital:{}", PATIENT.join("/"))
}

impl Pair {
    /// `compression` is the requester's setting; `None` leaves the default.
    pub fn across(link: &Link, compression: Option<&str>, samples: &[Sample]) -> Pair {
        let scratch = Scratch::new();
        let nodes =
            link.places().into_iter().zip(SEATS).map(|(place, seat)| Node::init_at(Some(place), &scratch, seat));
        let nodes = nodes.collect();
        Pair::of(scratch, nodes, compression, samples)
    }

    pub fn on_loopback(program: &Path, compression: Option<&str>, samples: &[Sample]) -> Pair {
        let scratch = Scratch::new();
        let nodes = SEATS.map(|seat| Node::init_with(program, &scratch, seat)).into();
        Pair::of(scratch, nodes, compression, samples)
    }

    fn of(scratch: Scratch, nodes: Vec<Node>, compression: Option<&str>, samples: &[Sample]) -> Pair {
        if let Some(compression) = compression {
            nodes[REQUESTER].replace_section("transfers", &format!("compression = {compression:?}"));
        }
        let federation = Federation::of(scratch, nodes, &[]);
        let files = samples.iter().map(|sample| sample.file.to_str().expect("a UTF-8 path"));
        let import: Vec<&str> = ["import"].into_iter().chain(files).collect();
        federation.nodes[HOLDER].run(&import).success().says(&format!("{} objects stored", samples.len()));
        federation.settle();
        federation.allow(HOLDER, REQUESTER, &patient());
        let mut pair = Pair { federation };
        pair.wait_until_idle();
        pair
    }

    /// Waits for the work that follows an import, such as the quality checks.
    fn wait_until_idle(&mut self) {
        self.federation.settle();
        let mut ticks = || -> u64 {
            let of_node = |stat: String| -> u64 {
                let user_and_system = stat.rsplit(") ").next().expect("fields").split(' ').skip(11).take(2);
                user_and_system.map(|ticks| ticks.parse::<u64>().expect("a number")).sum()
            };
            self.proc_files("stat").map(of_node).iter().sum()
        };
        let idle = poll(IDLE_DEADLINE, || {
            let before = ticks();
            let_pass(IDLE.1);
            (ticks() - before <= IDLE.0).then_some(())
        });
        if idle.is_none() {
            println!("  WARNING: the nodes are still busy");
        }
    }

    fn proc_files(&mut self, name: &str) -> [String; 2] {
        [HOLDER, REQUESTER].map(|node| {
            let id = self.federation.nodes[node].process().id();
            std::fs::read_to_string(format!("/proc/{id}/{name}")).expect("the node runs")
        })
    }

    /// So that the holder's peak memory does not include the import.
    pub fn restart_holder(&mut self) {
        self.federation.nodes[HOLDER].process().end();
        self.federation.nodes[HOLDER].start();
        self.wait_until_idle();
    }

    /// The holder's and the requester's peak resident memory since they started.
    pub fn peak_mib(&mut self) -> [u64; 2] {
        self.proc_files("status").map(|status| {
            let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a peak");
            peak.trim_end_matches("kB").trim().parse::<u64>().expect("a number").div_ceil(1_024)
        })
    }

    /// Opens the patient's only study as a signed-in physician, and returns the times of `tests/js/first_image.mjs`.
    pub fn view(&self) -> Value {
        let node = &self.federation.nodes[REQUESTER];
        let printed = node.run(&["user", "add", USER, "--role", "physician"]).success().stdout;
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        let mut browser = Command::new("node");
        browser.arg(tests_folder().join("js/first_image.mjs")).args([&node.url("/"), USER, &patient()]);
        browser.env("TESSERA_PASSWORD", password).env("TESSERA_CACHE", cache_folder());
        let printed = run(node.beside(browser)).success().stdout;
        serde_json::from_str(printed.lines().next().expect("a line")).expect("JSON")
    }

    /// Returns when the whole study is verified and durable. It joins a transfer that is running.
    pub fn fetch(&self, study: &[Sample]) {
        self.fetch_to(study, None);
    }

    fn fetch_to(&self, study: &[Sample], folder: Option<&Path>) {
        let node = &self.federation.nodes[REQUESTER];
        let mut command = node.command();
        command.args(["fetch", &study[0].study, "--id", &patient(), "--user", USER, "--dir"]).arg(&node.directory);
        command.args(folder.iter().flat_map(|folder| [Path::new("--to"), folder]));
        run_timed(&command);
    }

    /// Compares the requester's copy with the files that the holder imported.
    pub fn verify(&self, study: &[Sample]) {
        let exported = Scratch::new();
        self.fetch_to(study, Some(exported.path()));
        assert_same_data_sets(exported.path(), study);
    }
}

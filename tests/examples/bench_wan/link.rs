//! Two network namespaces, and the wide-area link between them.

use std::process::Command;
use std::time::Instant;

use tessera_tests::{Network, Place, Process, START_DEADLINE, Scratch, free_port, python_command, run};

const ROUND_TRIP_MS: u32 = 40;
/// How far the measured round trip may be above the nominal one.
const ROUND_TRIP_EXCESS_MAX_MS: f64 = 5.0;
/// Of the nominal rate, for plain TCP. Packet headers alone leave 0.956.
const TCP_SHARE_MIN: f64 = 0.85;
const PROBE_SECONDS: u32 = 4;

pub struct Link {
    network: Network,
    scratch: Scratch,
    pub mbit: u32,
}

/// What a piece of work took.
pub struct Cost {
    pub seconds: f64,
    /// Towards the requester, with packet headers.
    pub wire_bytes: u64,
}

impl Link {
    /// Makes the link and measures it. Fails unless it is as slow and as long as it should be.
    pub fn new(mbit: u32, congestion: Option<&str>) -> Link {
        let scratch = Scratch::new();
        let mut network = Network::new(&scratch, 2);
        network.wide_area(1, mbit, ROUND_TRIP_MS);
        let link = Link { network, scratch, mbit };
        let [holder, requester] = link.places();
        let default = holder.shell("cat /proc/sys/net/ipv4/tcp_congestion_control");
        if let Some(name) = congestion {
            for (from, to) in [(holder, requester), (requester, holder)] {
                from.shell(&format!("ip route add {} dev line congctl {name}", to.address));
            }
        }
        println!("\n{mbit} Mbit/s, {ROUND_TRIP_MS} ms round trip, {}", congestion.unwrap_or(default.trim()));
        link.verify();
        link
    }

    /// The holder's and the requester's.
    pub fn places(&self) -> [Place; 2] {
        [0, 1].map(|index| self.network.place(index))
    }

    pub fn cost(&self, work: impl FnOnce()) -> Cost {
        let (before, began) = (self.network.bytes_carried_to(1), Instant::now());
        work();
        let seconds = began.elapsed().as_secs_f64();
        Cost { seconds, wire_bytes: self.network.bytes_carried_to(1) - before }
    }

    fn verify(&self) {
        let [holder, requester] = self.places();
        let (address, port) = (holder.address.to_string(), free_port().to_string());
        let server = holder.inside(&python_command("link_probe.py", &["serve", &address, &port]));
        let mut server = Process::start("probe", self.scratch.path(), server);
        server.wait_for_log("listening", START_DEADLINE);
        let bytes = self.mbit * 125_000 * PROBE_SECONDS;
        let client = python_command("link_probe.py", &["measure", &address, &port, &bytes.to_string()]);
        let measured = &run(requester.inside(&client)).success().json_lines()[0];
        let [round_trip, seconds] = ["round_trip_ms", "seconds"].map(|name| measured[name].as_f64().expect("a number"));
        let share = f64::from(PROBE_SECONDS) / seconds;
        println!("  measured: {round_trip:.1} ms, and {:.1} Mbit/s of plain TCP payload", share * f64::from(self.mbit));
        let excess = round_trip - f64::from(ROUND_TRIP_MS);
        assert!(excess >= 0.0 && share <= 1.05, "the link is shorter or faster than it should be");
        if excess > ROUND_TRIP_EXCESS_MAX_MS || share < TCP_SHARE_MIN {
            println!("  WARNING: the link is worse than it should be; repeat this part on an idle machine");
        }
    }
}

/// Runs a command to its end and returns its output. Unlike [`run`] it does not poll, so it can be timed.
#[track_caller]
pub fn run_timed(command: &Command) -> String {
    let mut limited = Command::new("timeout");
    limited.arg("1h").arg(command.get_program()).args(command.get_args());
    let output = limited.output().expect("timeout(1) starts");
    assert!(output.status.success(), "{command:?}: {}: {}", output.status, String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

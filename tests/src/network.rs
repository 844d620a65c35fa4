//! A network that a test can break: each node in a network namespace, with an address of its own, and a bridge between them.
//!
//! Packets are lost on the way, and neither side is told, as behind a broken line or a firewall. Devices and browsers of a
//! hospital are in its own namespace and always reach its node. Invariants: a namespace lives only as long as the process
//! that holds it, so nothing is left over, however a test ends; nothing outside of these namespaces is touched. An ordinary
//! user may do all of it where the system allows user namespaces: `tests/bootstrap.sh network` finds out.
//! Not for nodes on loopback, which is where all other tests have them.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;

use crate::clients::python_command;
use crate::node::START_DEADLINE;
use crate::program::run;
use crate::{Node, Process, Scratch, tests_folder};

/// A network address (MAC) that nobody has: what is sent there is lost.
const NOWHERE: &str = "02:00:00:00:00:00";

/// A namespace, and the address that a node has in it.
#[derive(Clone, Copy, Debug)]
pub struct Place {
    /// The process that holds it.
    holder: u32,
    pub address: Ipv4Addr,
}

impl Place {
    /// The same command, run there. It replaces nsenter(1), so that signals reach it.
    pub fn inside(&self, command: &Command) -> Command {
        let mut inside = Command::new("nsenter");
        inside.args(["--preserve-credentials", "--user", "--net", "--target", &self.holder.to_string()]);
        inside.arg(command.get_program()).args(command.get_args());
        inside.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        inside
    }

    /// Runs a script there, and returns its output.
    #[track_caller]
    pub fn shell(&self, script: &str) -> String {
        let mut command = Command::new("sh");
        // Where tc(8) is, and an ordinary user does not look.
        command.args(["-ec", &format!("PATH=$PATH:/usr/sbin:/sbin\n{script}")]);
        run(self.inside(&command)).success().stdout
    }
}

pub struct Network {
    /// Where the bridge is.
    hub: Place,
    places: Vec<Place>,
    holders: Vec<Process>,
    /// What keeps the packets of a distant place for a while.
    distance: Option<(usize, Process)>,
    logs: PathBuf,
}

impl Network {
    /// So many places, each of which reaches all others.
    #[track_caller]
    pub fn new(scratch: &Scratch, places: u8) -> Network {
        let mut unshare = Command::new("unshare");
        unshare.args(["--user", "--map-root-user", "--net"]);
        let (holder, hub) = hold(scratch, 0, unshare, "ip link add hub type bridge; ip link set hub up");
        let (logs, holders) = (scratch.path().to_path_buf(), vec![holder]);
        let mut network = Network { hub, places: Vec::new(), holders, distance: None, logs };
        (1..=places).for_each(|number| network.add(scratch, number));
        network
    }

    fn add(&mut self, scratch: &Scratch, number: u8) {
        let mut unshare = Command::new("unshare");
        unshare.arg("--net");
        let (holder, place) = hold(scratch, number, self.hub.inside(&unshare), "ip link set lo up");
        let (port, pid) = (port(self.places.len()), holder.id());
        self.hub.shell(&format!(
            "ip link add {port} type veth peer name line netns {pid}; ip link set {port} master hub up"
        ));
        place.shell(&format!("ip address add {}/24 dev line; ip link set line up", place.address));
        self.holders.push(holder);
        self.places.push(place);
    }

    pub fn place(&self, index: usize) -> Place {
        self.places[index]
    }

    /// What these send to those is lost from now on; the other way all arrives.
    #[track_caller]
    pub fn lose(&self, from: &[usize], to: &[usize]) {
        for sender in from {
            let to = to.iter().map(|receiver| self.places[*receiver].address.to_string());
            let lost =
                to.map(|address| format!("ip neighbour replace {address} lladdr {NOWHERE} dev line nud permanent"));
            self.places[*sender].shell(&lost.collect::<Vec<_>>().join("\n"));
        }
    }

    /// Neither hears the other.
    #[track_caller]
    pub fn part(&self, one: &[usize], other: &[usize]) {
        self.lose(one, other);
        self.lose(other, one);
    }

    /// This place and all others.
    #[track_caller]
    pub fn cut_off(&self, index: usize) {
        let others: Vec<usize> = (0..self.places.len()).filter(|other| *other != index).collect();
        self.part(&[index], &others);
    }

    /// The line of this place carries so much a second, each way.
    #[track_caller]
    pub fn slow(&self, index: usize, kbit: u32) {
        let bucket =
            |device: &str| format!("tc qdisc replace dev {device} root tbf rate {kbit}kbit burst 8kb latency 500ms");
        self.places[index].shell(&bucket("line"));
        self.hub.shell(&bucket(&port(index)));
    }

    /// Everything to and from this place is so long on its way. One place at a time.
    #[track_caller]
    pub fn distant(&mut self, index: usize, delay_ms: u32) {
        assert!(self.distance.is_none(), "another place is distant already");
        let port = port(index);
        self.hub.shell(&format!(
            "ip link set {port} nomaster; ip link add far type veth peer name near; ip link set near up; \
             ip link set far master hub up"
        ));
        let relay = python_command("distance.py", &[port.as_str(), "near", &delay_ms.to_string()]);
        let mut relay = Process::start("network-distance", &self.logs, self.hub.inside(&relay));
        relay.wait_for_log(&format!("{port} is distant"), START_DEADLINE);
        self.distance = Some((index, relay));
    }

    /// Makes this place's line a wide-area link. Packets queue after their delay, as at a distant router: a queue on
    /// the sender's own device would slow its socket down without filling.
    #[track_caller]
    pub fn wide_area(&mut self, index: usize, mbit: u32, round_trip_ms: u32) {
        self.distant(index, round_trip_ms / 2);
        // 5 ms of traffic, so that a late timer costs no capacity.
        let burst = (mbit * 625).max(8_192);
        for device in [port(index).as_str(), "near"] {
            self.hub.shell(&format!("tc qdisc add dev {device} root tbf rate {mbit}mbit burst {burst} latency 100ms"));
        }
    }

    /// The bytes that a wide-area link has carried to its place, with each packet's Ethernet, IP and TCP headers.
    #[track_caller]
    pub fn bytes_carried_to(&self, index: usize) -> u64 {
        let queues = self.hub.shell(&format!("tc -s -j qdisc show dev {}", port(index)));
        let queues: serde_json::Value = serde_json::from_str(&queues).expect("JSON");
        queues[0]["bytes"].as_u64().expect("a counter")
    }

    /// Every line is as it was at the beginning.
    #[track_caller]
    pub fn heal(&mut self) {
        if let Some((index, mut relay)) = self.distance.take() {
            relay.kill();
            self.hub.shell(&format!("ip link delete far; ip link set {} master hub", port(index)));
        }
        for (index, place) in self.places.iter().enumerate() {
            place.shell("ip neighbour flush dev line nud permanent; tc qdisc delete dev line root 2>/dev/null || true");
            self.hub.shell(&format!("tc qdisc delete dev {} root 2>/dev/null || true", port(index)));
        }
    }
}

/// The bridge's end of a place's line.
fn port(index: usize) -> String {
    format!("port{index}")
}

/// Starts a process that holds the namespaces which `unshare` makes, and waits until they are as `script` makes them.
#[track_caller]
fn hold(scratch: &Scratch, number: u8, mut unshare: Command, script: &str) -> (Process, Place) {
    unshare.args(["sh", "-ec", &format!("{script}; echo ready; exec sleep infinity")]);
    let mut holder = Process::start(&format!("network-{number}"), scratch.path(), unshare);
    holder.wait_for_log("ready", START_DEADLINE);
    let place = Place { holder: holder.id(), address: Ipv4Addr::new(10, 73, 0, number) };
    (holder, place)
}

/// Makes a node's web port reachable from outside its network namespace.
pub fn forward_web_port(node: &Node, scratch: &Scratch) -> [Process; 2] {
    let port = node.http.to_string();
    let socket = format!("{}/{}.sock", scratch.path().display(), node.seat.name);
    let command = |from: &str, to: &str| {
        let mut command = Command::new("node");
        command.arg(tests_folder().join("js/forward.mjs")).args([from, to]);
        command
    };
    [("inside", node.beside(command(&socket, &port))), ("outside", command(&port, &socket))].map(|(side, command)| {
        let mut process = Process::start(&format!("{}-{side}", node.seat.name), scratch.path(), command);
        process.wait_for_log("listening", START_DEADLINE);
        process
    })
}

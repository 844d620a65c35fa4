//! A federation on a network that breaks: parted in two, deaf in one direction, in two halves that only one node joins,
//! with lines that flap, are slow or long; and core nodes that stand still or are killed meanwhile.
//!
//! Whoever is cut off goes on taking and showing its own images and says what waits; whoever has a majority goes on
//! certifying; and in the end all ledgers are the same and have every study once. A core of four, so that one may be
//! missing, a hospital that follows, and a regulator. And two hospitals that can't reach each other at all, between which
//! relays carry.
//! Full disks are in `space`, wrong clocks in `clocks`, kills at every moment in `crashes`.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, B, C, Chance, D, Federation, Network, Node, Outcome, Place, Process, Role, START_DEADLINE, Sample,
    Scratch, Seat, WORK_DEADLINE, data_sets, files_below, large_object, let_pass, poll, python_program,
    registered_once, run, small_objects, study_entries, tessera, tessera_program, wait_until, warns,
};

const SEATS: [Seat; 6] = [
    ALLIANCE[A],
    ALLIANCE[B],
    ALLIANCE[C],
    Seat::new("hospital-d", "SITED", Role::Core),
    Seat::new("hospital-e", "SITEE", Role::Member),
    Seat::new("regulator", "REGULATOR", Role::Observer),
];
const E: usize = 4;
const REGULATOR: usize = 5;

/// At each hospital; as many as its devices may send in one test.
const STUDIES: u32 = 12;
const OBJECTS: u32 = 2;

struct Case {
    federation: Federation,
    network: Network,
    /// By hospital: the studies that its devices have not sent yet, and what was answered with success.
    waiting: Vec<VecDeque<Vec<Sample>>>,
    answered: Vec<Vec<Sample>>,
}

impl Case {
    fn new() -> Case {
        let scratch = Scratch::new();
        let network = Network::new(&scratch, SEATS.len() as u8);
        let place = |(index, seat): (usize, &Seat)| Node::init_at(Some(network.place(index)), &scratch, *seat);
        let nodes = SEATS.iter().enumerate().map(place).collect();
        let studies = |(index, seat): (usize, &Seat)| {
            let folder = scratch.path().join(format!("small-{}", seat.name));
            let samples = small_objects(&folder, index as u32 + 1, STUDIES, OBJECTS, seat.issuer);
            samples.chunks(OBJECTS as usize).map(<[Sample]>::to_vec).collect()
        };
        let waiting = SEATS[..REGULATOR].iter().enumerate().map(studies).collect();
        let federation = Federation::of(scratch, nodes, &[]);
        Case { federation, network, waiting, answered: vec![Vec::new(); REGULATOR] }
    }

    /// The core node that this one follows.
    fn leader_of(&self, node: usize) -> usize {
        let named = |status: &Value| SEATS.iter().position(|seat| status["leader"] == seat.name);
        let status = self.federation.nodes[node].await_status("a leader", |status| named(status).is_some());
        named(&status).expect("a leader")
    }

    /// The leader and the other three of the core.
    fn core(&self) -> (usize, [usize; 3]) {
        let leader = self.leader_of(A);
        let others: Vec<usize> = [A, B, C, D].into_iter().filter(|node| *node != leader).collect();
        (leader, others.try_into().expect("three others"))
    }

    /// The hospital's devices send one study; every object is answered with success.
    fn ingest(&mut self, hospital: usize) {
        let study = self.waiting[hospital].pop_front().expect("as many studies as a test needs");
        let files: Vec<_> = study.iter().map(|sample| &sample.file).collect();
        self.federation.nodes[hospital].send(&files);
        self.answered[hospital].extend(study);
    }

    /// It takes a study, and the ledger has it soon.
    fn goes_on(&mut self, hospital: usize) {
        self.ingest(hospital);
        let registered = |status: &Value| status["receiving"] == 0 && status["outbox_pending"] == 0;
        self.federation.nodes[hospital].await_status("its registration", registered);
    }

    /// It takes a study and shows it, and says that it is cut off and what waits.
    fn is_cut_off(&mut self, hospital: usize) {
        let before = study_entries(&[self.federation.nodes[hospital].status().expect("it answers")]);
        self.ingest(hospital);
        let node = &self.federation.nodes[hospital];
        let says = |status: &Value| {
            status["receiving"] == 0
                && status["outbox_pending"].as_u64() > Some(0)
                && warns(status, "the core is unreachable or has no quorum")
        };
        let status = node.await_status("that it is cut off", says);
        assert_eq!(study_entries(&[status]), before, "{}: registered without a majority", node.seat.name);
        let study = &self.answered[hospital].last().expect("it was sent one").study;
        assert_eq!(node.instances(study).len(), OBJECTS as usize, "its own images can't be read");
    }

    /// All lines carry everything again: all ledgers become the same, and have each study once.
    fn comes_together(&mut self) {
        self.network.heal();
        let states = self.federation.settle();
        assert!(states.iter().all(|status| status["state_digest"] == states[0]["state_digest"]), "the states differ");
        for node in &self.federation.nodes {
            node.await_status("its warnings to clear", |status| status["warnings"] == Value::Array(Vec::new()));
        }
        let studies: usize = self.answered.iter().map(|samples| samples.len() / OBJECTS as usize).sum();
        assert_eq!(study_entries(&states), studies as u64, "each study is registered exactly once");
    }

    /// Every study that was answered is found once and whole, from the hospital that follows and from one of the core.
    fn has_everything(&self) {
        for viewer in [A, E] {
            for (hospital, samples) in self.answered.iter().enumerate().filter(|(hospital, _)| *hospital != viewer) {
                registered_once(&self.federation.nodes[viewer], SEATS[hospital].issuer, samples);
            }
        }
    }
}

#[test]
fn network_parted_hospitals_go_on_and_come_together_again() {
    let mut case = Case::new();
    // One core node alone gives no keys, so the patients are looked up before the partitions.
    for (node, studies) in case.federation.nodes.iter().zip(&case.waiting) {
        for study in studies {
            node.history(&format!("hospital:{}/{}", node.seat.issuer, study[0].patient_id));
        }
    }

    println!("the leader and a hospital that follows, apart from everybody else");
    let (leader, others) = case.core();
    case.network.part(&[leader, E], &[others[0], others[1], others[2], REGULATOR]);
    case.goes_on(others[0]);
    case.is_cut_off(E);
    case.is_cut_off(leader);
    case.goes_on(others[1]);
    case.comes_together();

    println!("two halves: neither has a majority");
    case.network.part(&[A, B, E], &[C, D, REGULATOR]);
    case.is_cut_off(B);
    case.is_cut_off(E);
    case.is_cut_off(C);
    case.comes_together();

    for leads in [false, true] {
        println!("two halves, and one core node that both reach; the leader is in the smaller one: {leads}");
        let (leader, [bridge, third, other]) = case.core();
        let (apart, beside) = if leads { (leader, third) } else { (third, leader) };
        case.network.part(&[apart, E], &[beside, other, REGULATOR]);
        case.goes_on(other);
        case.goes_on(bridge);
        // What it has, and what the ledger has, passes through the bridge. Core nodes hear the ledger from the leader alone.
        case.goes_on(E);
        // Where the bridge was elected itself, it reaches the one that leads.
        if case.leader_of(bridge) == bridge {
            case.goes_on(apart)
        } else {
            case.is_cut_off(apart)
        }
        case.comes_together();
    }

    for the_leader_hears in [true, false] {
        println!("one way only: the leader hears the others of the core, {the_leader_hears}");
        let (leader, others) = case.core();
        let (from, to) = if the_leader_hears { (&[leader][..], &others[..]) } else { (&others[..], &[leader][..]) };
        case.network.lose(from, to);
        case.ingest(leader);
        case.goes_on(others[0]);
        case.goes_on(E);
        assert_ne!(case.leader_of(others[0]), leader, "it still leads");
        case.comes_together();
    }
    case.has_everything();
}

/// A line that flaps is up or down for no longer than this.
const FLAP: Duration = Duration::from_millis(1_500);
const FLAPS: usize = 12;
/// Several elections.
const STANDSTILL: Duration = Duration::from_secs(5);
/// A poor line.
const SLOW_KBIT: u32 = 256;
/// Each way.
const DISTANCE_MS: u32 = 100;

#[test]
fn network_lines_that_flap_or_are_slow_and_core_nodes_that_stand_still_delay_and_lose_nothing() {
    let (mut case, mut chance) = (Case::new(), Chance::from_environment());

    println!("the line of a core node and that of a hospital that follows flap");
    let (_, [flapping, steady, ..]) = case.core();
    for flap in 0..FLAPS {
        [flapping, E].into_iter().for_each(|node| case.network.cut_off(node));
        let_pass(chance.moment(FLAP));
        case.network.heal();
        let_pass(chance.moment(FLAP));
        if flap % 4 == 0 {
            [flapping, steady, E].into_iter().for_each(|hospital| case.ingest(hospital));
        }
    }
    case.comes_together();

    println!("a slow line to the leader and to a hospital that follows, a long one to another core node");
    let (leader, [distant, ..]) = case.core();
    case.network.slow(leader, SLOW_KBIT);
    case.network.slow(E, SLOW_KBIT);
    case.network.distant(distant, DISTANCE_MS);
    [leader, distant, E].into_iter().for_each(|hospital| case.goes_on(hospital));
    case.comes_together();

    println!("the leader stands still for longer than an election, another one is killed when it goes on");
    let (leader, others) = case.core();
    case.federation.nodes[leader].process().signal("STOP");
    let_pass(STANDSTILL);
    case.goes_on(others[0]);
    case.goes_on(E);
    case.federation.nodes[leader].process().signal("CONT");
    case.federation.nodes[others[0]].kill();
    case.goes_on(leader);
    case.goes_on(others[1]);
    case.federation.nodes[others[0]].start();
    case.comes_together();
    case.has_everything();
}

#[test]
fn network_a_core_with_long_round_trips_elects_a_leader_and_registers() {
    let scratch = Scratch::new();
    let mut network = Network::new(&scratch, 3);
    let nodes = [A, B, C].map(|index| Node::init_at(Some(network.place(index)), &scratch, SEATS[index]));
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    // From now on every majority spans the long line.
    federation.nodes[B].kill();
    for round_trip_ms in [450, 1_000] {
        network.heal();
        network.distant(C, round_trip_ms / 2);
        if round_trip_ms == 450 {
            let mut doctor = Command::new(tessera_program());
            doctor.args(["doctor", "--dir"]).arg(&federation.nodes[A].directory);
            run(network.place(A).inside(&doctor)).says("but [core] round_trip_ms is 100");
        }
        for index in [A, C] {
            federation.nodes[index].kill();
            federation.nodes[index].configure(&[("round_trip_ms", &round_trip_ms.to_string())]);
        }
        for index in [A, C] {
            let (node, seed) = (&mut federation.nodes[index], round_trip_ms + index as u32);
            let folder = federation.scratch.path().join(format!("study-{seed}"));
            small_objects(&folder, seed, 1, OBJECTS, node.seat.issuer);
            node.start();
            node.send(&[folder]);
        }
        federation.settle();
    }
    assert_eq!(study_entries(&federation.settle()), 4);
}

#[test]
fn network_the_recipe_in_the_help_founds_a_federation_that_connects() {
    let (scratch, help) = (Scratch::new(), tessera(&["--help"]).success().stdout.replace("\\\n", ""));
    let (network, names) = (Network::new(&scratch, 3), ["county-a", "county-b", "county-c"]);
    let typed_at = |index: usize, line: &str| {
        let (place, name) = (network.place(index), names[index]);
        let line = line.replace("node.county-a.example", &place.address.to_string()).replace("county-a", name);
        let line = line.replace("/var/lib/tessera", name).replacen("tessera", "\"$0\"", 1);
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec {line}")]).arg(tessera_program());
        let mut command = place.inside(&shell);
        command.current_dir(scratch.path());
        command
    };
    let recipe = help.split_once("Create a federation. ").expect("a recipe").1.lines();
    let mut nodes = Vec::new();
    for line in recipe.filter(|line| line.starts_with("  tessera ")) {
        for (index, name) in names.iter().enumerate().take(if line.contains(" found ") { 1 } else { names.len() }) {
            match line.starts_with("  tessera node ") {
                true => nodes.push(Process::start(name, scratch.path(), typed_at(index, line))),
                false => drop(run(typed_at(index, line)).success()),
            }
        }
    }
    for index in 0..names.len() {
        wait_until("a healthy, connected node", WORK_DEADLINE, || {
            let said = run(typed_at(index, "tessera doctor --dir /var/lib/tessera")).stdout;
            let is_healthy = !said.contains("FAIL") && !said.contains("not caught up");
            (is_healthy && said.contains("2 other nodes: 2 connected")).then_some(())
        });
    }
}

/// What one connection through a relay may carry, in this test: a part of a study.
const CARRIED_BYTES: &str = "33554432";
/// Of 2 MiB each.
const FRAMES: u32 = 30;

/// The relays through which others reach a node, as it says.
fn reached_through(status: &Value) -> Vec<&str> {
    let relays = status["relays"].as_array().expect("relays").iter();
    relays.filter(|relay| relay["state"] == "held").filter_map(|relay| relay["name"].as_str()).collect()
}

/// Fetches a study, and compares it with what was sent, byte by byte.
#[track_caller]
fn fetches(federation: &Federation, requester: usize, sample: &Sample, patient: &str) -> Value {
    let to = federation.scratch.path().join(format!("fetched-{}", sample.patient_id));
    let arguments = ["fetch", &sample.study, "--id", patient, "--json", "--to", &to.display().to_string()];
    let mut said = String::new();
    let done = poll(WORK_DEADLINE, || {
        let outcome = federation.nodes[requester].run(&arguments);
        said.clone_from(&outcome.stderr);
        (outcome.code == Some(0)).then(|| serde_json::from_str(&outcome.stdout).expect("JSON"))
    });
    let done = done.unwrap_or_else(|| panic!("{} was not fetched: {said}", sample.study));
    let hashes = |files: &[PathBuf]| data_sets(files).into_values().map(|object| object.sha256).collect::<Vec<_>>();
    assert_eq!(hashes(&files_below(&to)), hashes(std::slice::from_ref(&sample.file)), "other bytes arrived");
    done
}

#[test]
fn network_hospitals_that_cannot_reach_each_other_exchange_studies_through_relays() {
    const HOLDER: usize = 3;
    const REQUESTER: usize = 4;
    let seats = [
        ALLIANCE[A],
        ALLIANCE[B],
        ALLIANCE[C],
        Seat::new("hospital-d", "SITED", Role::Member).dials_out_only(),
        Seat::new("hospital-e", "SITEE", Role::Member).dials_out_only(),
    ];
    let scratch = Scratch::new();
    let network = Network::new(&scratch, seats.len() as u8);
    let place = |(index, seat): (usize, &Seat)| Node::init_at(Some(network.place(index)), &scratch, *seat);
    let nodes: Vec<Node> = seats.iter().enumerate().map(place).collect();
    network.part(&[HOLDER], &[REQUESTER]);
    for relay in [A, B] {
        nodes[relay].configure(&[("carries", "true"), ("carried_bytes_max", CARRIED_BYTES)]);
    }
    nodes[HOLDER].configure(&[("relays", r#"["hospital-c", "hospital-a", "hospital-b"]"#)]);
    let mut federation = Federation::of(scratch, nodes, &[]);
    let studies = [1, 2].map(|seed| {
        let file = federation.scratch.path().join(format!("large-{seed}.dcm"));
        large_object(&file, seed, FRAMES, &format!("LARGE{seed}"), "SITED")
    });
    let patient = |sample: &Sample| format!("hospital:SITED/{}", sample.patient_id);
    for sample in &studies {
        federation.nodes[HOLDER].run(&["import", &sample.file.display().to_string()]).success();
    }
    federation.settle();
    studies.iter().for_each(|sample| federation.allow(HOLDER, REQUESTER, &patient(sample)));

    println!("a study goes through a relay, over more than one connection, since none may carry it all");
    let both = |status: &Value| reached_through(status) == ["hospital-a", "hospital-b"];
    federation.nodes[HOLDER].await_status("places at two relays", both);
    // It is asked outside of the node's place, from where nobody is reached: what it says of relays the node knows.
    // A first question may get lost while connections are made.
    let names_it = || {
        let doctor = federation.nodes[HOLDER].run(&["doctor"]);
        doctor.stdout.contains("hospital-c: it is not a relay").then_some(doctor)
    };
    wait_until("what is wrong with the third", WORK_DEADLINE, names_it)
        .says("other nodes reach this node through hospital-a");
    let done = fetches(&federation, REQUESTER, &studies[0], &patient(&studies[0]));
    assert!(done["resumed_bytes"].as_u64() > Some(0), "one connection carried more than it may: {done:#}");
    let carries = |node: &Node| node.status().expect("it answers")["carried"]["circuits"].as_u64() > Some(0);
    let carrying: Vec<usize> = [A, B].into_iter().filter(|relay| carries(&federation.nodes[*relay])).collect();
    assert_eq!(carrying.len(), 1, "one relay carries what there is to carry");

    println!("that relay dies, and the other takes over");
    federation.nodes[carrying[0]].kill();
    fetches(&federation, REQUESTER, &studies[1], &patient(&studies[1]));
    let left = seats[A + B - carrying[0]].name;
    federation.nodes[HOLDER].await_status("that one is left", |status| reached_through(status) == [left]);
}

/// Prints the datagrams that come to this address, until one says that it is the last.
const LISTEN: &str = "import socket, sys; s = socket.socket(type=socket.SOCK_DGRAM); s.bind((sys.argv[1], 4000))
print('listens', flush=True)
while (text := s.recv(99).decode()) != 'last': print(text, flush=True)";
const SAY: &str = "import socket, sys; s = socket.socket(type=socket.SOCK_DGRAM)
s.sendto(sys.argv[2].encode(), (sys.argv[1], 4000))";
/// Takes connections for ever, and ends each when all of it has come.
const TAKE: &str = "import socket, sys; s = socket.create_server((sys.argv[1], 4000)); print('listens', flush=True)
while c := s.accept()[0]:
    while c.recv(9999): pass
    c.close()";
/// Prints how many seconds it takes until so many bytes have come there.
const SEND: &str =
    "import socket, sys, time; began = time.monotonic(); s = socket.create_connection((sys.argv[1], 4000))
s.sendall(bytes(int(sys.argv[2]))); s.shutdown(socket.SHUT_WR); s.recv(1); print(time.monotonic() - began)";

fn python_at(place: Place, program: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(python_program());
    command.args(["-c", program]).args(arguments);
    place.inside(&command)
}

/// Without this, the other tests would pass on a network without faults.
#[test]
fn network_faults_are_what_they_are_called() {
    let scratch = Scratch::new();
    let mut network = Network::new(&scratch, 2);
    let places = [0, 1].map(|index| network.place(index));
    let addresses = places.map(|place| place.address.to_string());
    let listen = |name: &str, program: &str, index: usize| {
        let command = python_at(places[index], program, &[&addresses[index]]);
        let mut listener = Process::start(name, scratch.path(), command);
        listener.wait_for_log("listens", START_DEADLINE);
        listener
    };
    let to_other = |program: &str, from: usize, what: &str| -> Outcome {
        run(python_at(places[from], program, &[&addresses[1 - from], what])).success()
    };

    let mut listeners = [0, 1].map(|index| listen(&format!("listener-{index}"), LISTEN, index));
    network.lose(&[0], &[1]);
    for text in ["during", "last"] {
        for from in [0, 1] {
            to_other(SAY, from, text);
        }
        network.heal();
    }
    for listener in &mut listeners {
        wait_until("the last datagram", START_DEADLINE, || listener.ended());
    }
    assert_eq!(listeners.map(|listener| listener.log()), ["listens\nduring\n", "listens\n"]);

    let _taker = listen("taker", TAKE, 1);
    let seconds = |bytes: &str| -> f64 { to_other(SEND, 0, bytes).stdout.trim().parse().expect("seconds") };
    network.slow(1, SLOW_KBIT);
    let (bytes, burst) = (64_000, 10_000);
    let least = f64::from((bytes - burst) * 8) / f64::from(SLOW_KBIT * 1_000);
    assert!(seconds(&bytes.to_string()) > least, "the line is not slow");
    network.heal();
    network.distant(1, DISTANCE_MS);
    // To and fro for the connection, and for what is sent.
    assert!(seconds("1") * 1_000.0 > f64::from(4 * DISTANCE_MS), "the line is not long");
}

//! A federation under test: several nodes on loopback, founded as the manual says, by exchanging tickets.
//!
//! Every node has a directory, ports and a process of its own. Tests kill them, put old directories back, and wait
//! for what all of them agree on. Not for a single node: that is `node`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::node::{Node, Role, Seat, WORK_DEADLINE, entries_of};
use crate::{Scratch, dcmtk, files_below, run, socket, tessera};

/// Three core hospitals, one that follows, and a regulator: what most tests need.
pub const ALLIANCE: [Seat; 5] = [
    Seat::new("hospital-a", "SITEA", Role::Core),
    Seat::new("hospital-b", "SITEB", Role::Core),
    Seat::new("hospital-c", "SITEC", Role::Core),
    Seat::new("hospital-d", "SITED", Role::Member),
    Seat::new("regulator", "REGULATOR", Role::Observer),
];

/// Places in [`ALLIANCE`], and in any federation whose first seats are those.
pub const A: usize = 0;
pub const B: usize = 1;
pub const C: usize = 2;
pub const D: usize = 3;
pub const REGULATOR: usize = 4;

pub struct Federation {
    /// In the order of the seats. Dropped before the scratch folder, which holds their directories.
    pub nodes: Vec<Node>,
    pub scratch: Scratch,
}

impl Federation {
    /// Makes the nodes, founds their federation, starts them, and waits until all of them follow it.
    #[track_caller]
    pub fn found(seats: &[Seat], options: &[&str]) -> Federation {
        let scratch = Scratch::new();
        let nodes = seats.iter().map(|seat| Node::init(&scratch, *seat)).collect();
        Federation::of(scratch, nodes, options)
    }

    /// The same with nodes that are there already, and not running.
    #[track_caller]
    pub fn of(scratch: Scratch, nodes: Vec<Node>, options: &[&str]) -> Federation {
        let mut federation = Federation { nodes, scratch };
        join_all(&federation.scratch.path().join("genesis"), &federation.nodes, options);
        for node in &mut federation.nodes {
            node.start();
        }
        crate::wait_until("the new federation to activate its protocol", WORK_DEADLINE, || {
            let members = socket::call(&federation.nodes[A].directory, "/members")?;
            (members["protocol"] == members["known_protocol"]).then_some(())
        });
        federation.nodes[A].await_status("the index keys", |status| status["index_keys"]["pending_years"][0].is_null());
        federation.settle();
        federation
    }

    /// Waits until all running nodes know the same certified ledger, and their workers have handled what is due.
    /// Returns their states, in the order of the seats.
    #[track_caller]
    pub fn settle(&self) -> Vec<Value> {
        crate::settling::settle(&self.nodes)
    }

    /// `tessera phantom` in the scratch folder: a folder of examinations for each issuer.
    #[track_caller]
    pub fn phantom(&self, options: &[&str]) -> Phantom {
        let hospitals = self.nodes.iter().filter(|node| node.seat.role != Role::Observer);
        let issuers: Vec<&str> = hospitals.map(|node| node.seat.issuer).collect();
        Phantom::generate(self.scratch.path(), &issuers, options)
    }

    /// The patient confirms with the holder's code that `requester` may see the images, for treatment.
    #[track_caller]
    pub fn allow(&self, holder: usize, requester: usize, id: &str) {
        let node = &self.nodes[requester];
        let agreed = ["consent", "code", "--id", id, "--to-site", node.seat.name];
        let code = self.nodes[holder].run(&agreed).success().stdout;
        let code = code.lines().next().expect("a code");
        let grant = ["consent", "grant", "--id", id, "--to-site", node.seat.name, "--patient-code", code];
        node.run(&grant).success().says("certified");
    }
}

/// Founds a federation of these nodes and makes each of them join it. They must not be running.
#[track_caller]
pub fn join_all(genesis: &Path, nodes: &[Node], options: &[&str]) {
    let genesis = genesis.display().to_string();
    // The first node's clock dates the genesis.
    let mut found = nodes[A].command();
    found.args(["found", "--name", "Test alliance", "--out", &genesis]).args(options).args(nodes.iter().map(ticket));
    run(found).success();
    for node in nodes {
        node.run(&["join", &genesis]).success();
    }
}

/// Writes the node's ticket beside its directory.
#[track_caller]
pub fn ticket(node: &Node) -> PathBuf {
    let path = node.directory.with_extension("ticket");
    node.run(&["ticket", "--role", node.seat.role.word(), "--out", &path.display().to_string()]).success();
    path
}

/// How many study records the ledger has, superseded revisions included; fails unless all nodes say the same.
#[track_caller]
pub fn study_entries(states: &[Value]) -> u64 {
    let counts: Vec<u64> = states.iter().map(|status| entries_of(status, "study")).collect();
    assert!(counts.iter().all(|count| *count == counts[0]), "study entries differ from node to node: {counts:?}");
    counts[0]
}

/// Generated examinations on the disk.
pub struct Phantom {
    pub folder: PathBuf,
}

/// A row of the phantom's crosswalk: one person's number at one hospital.
#[derive(Clone, Debug)]
pub struct Person {
    pub issuer: String,
    pub patient_id: String,
    /// The value alone, and with its kind as the command line wants it.
    pub number: String,
    pub identifier: String,
    /// `Family^Given=表意`, as it stands in the images in the hospital's own characters.
    pub name: String,
}

/// One generated examination.
#[derive(Clone, Debug)]
pub struct Examination {
    pub study: String,
    /// At its hospital.
    pub patient_id: String,
    pub files: Vec<PathBuf>,
}

impl Examination {
    /// The patient as the command line names one, by the number of the hospital with this issuer.
    pub fn patient(&self, issuer: &str) -> String {
        format!("hospital:{issuer}/{}", self.patient_id)
    }
}

impl Phantom {
    #[track_caller]
    pub fn generate(below: &Path, issuers: &[&str], options: &[&str]) -> Phantom {
        let folder = below.join("phantom");
        let mut arguments = vec!["phantom".to_owned(), folder.display().to_string()];
        issuers.iter().for_each(|issuer| arguments.extend(["--issuer".to_owned(), (*issuer).to_owned()]));
        arguments.extend(options.iter().map(|option| (*option).to_owned()));
        tessera(&arguments).success();
        Phantom { folder }
    }

    /// The examinations in a hospital's folder, by issuer; also those in `late` and `outage`.
    #[track_caller]
    pub fn examinations(&self, name: &str) -> Vec<Examination> {
        let mut files: BTreeMap<PathBuf, Vec<PathBuf>> = BTreeMap::new();
        let folder = self.of(name);
        for file in files_below(&folder) {
            let below = file.strip_prefix(&folder).expect("below the folder");
            files.entry(folder.join(below.iter().next().expect("a name"))).or_default().push(file);
        }
        // One call for all: dcmdump spends most of its time starting.
        let first: Vec<String> = files.values().map(|files| files[0].display().to_string()).collect();
        let options = ["--search-first", "+P", "0020,000d", "+P", "0010,0020"];
        let arguments: Vec<&str> = options.into_iter().chain(first.iter().map(String::as_str)).collect();
        let dump = if first.is_empty() { String::new() } else { dcmtk("dcmdump", &arguments).success().stdout };
        let mut values = dump.lines().filter_map(|line| line.split(['[', ']']).nth(1));
        let mut next = || values.next().expect("a study UID and a patient ID in each file").trim().to_owned();
        files.into_values().map(|files| Examination { study: next(), patient_id: next(), files }).collect()
    }

    /// The folder of a hospital's examinations, by issuer; also `late` and `outage`.
    pub fn of(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// A person who was examined at every hospital, as the command line names a patient.
    pub fn shared_patient(&self) -> String {
        let text = std::fs::read_to_string(self.folder.join("shared_patient")).expect("the phantom names one");
        text.trim().to_owned()
    }

    pub fn crosswalk(&self) -> PathBuf {
        self.folder.join("crosswalk.csv")
    }

    pub fn persons(&self) -> Vec<Person> {
        let text = std::fs::read_to_string(self.crosswalk()).expect("the phantom's crosswalk");
        let row = |line: &str| {
            let fields: Vec<&str> = line.split(',').collect();
            Person {
                issuer: fields[0].to_owned(),
                patient_id: fields[1].to_owned(),
                number: fields[3].to_owned(),
                identifier: format!("{}:{}", fields[2], fields[3]),
                name: fields[4].to_owned(),
            }
        };
        text.lines().skip(1).map(row).collect()
    }
}

//! One `tessera` node under test: its directory, its ports, its process, and the command line that talks to it.
//!
//! Driven as a hospital would drive it: made by `tessera init`, run by `tessera node`, asked by `tessera status`,
//! sent to by DCMTK. What several nodes do together is in `federation`. Invariant: a node that was started answers,
//! or the test has failed with its log.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use crate::clients::python_command;
use crate::network::Place;
use crate::{Outcome, Process, Scratch, free_port, run, tessera_program, viewer_folder, wait_until};

/// How long a node may take from its start to its first answer.
pub const START_DEADLINE: Duration = Duration::from_secs(120);
/// How long a node or a federation may take over a piece of work.
pub const WORK_DEADLINE: Duration = Duration::from_secs(120);
/// Short, so that a test need not wait for a study to be called complete.
const QUIET_PERIOD_MS: u64 = 500;

/// Folders of a node that a test may put on small disks: its ledger, and what a core node has beside it.
pub const SMALL_DISKS: [&str; 2] = ["federation", "core"];

/// Environment variables and their values.
pub(crate) type Environment = Vec<(&'static str, OsString)>;

/// What a node is in its federation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Core,
    Member,
    Observer,
}

impl Role {
    pub fn word(self) -> &'static str {
        match self {
            Role::Core => "core",
            Role::Member => "member",
            Role::Observer => "observer",
        }
    }
}

/// What `tessera init` is told of a node.
#[derive(Clone, Copy, Debug)]
pub struct Seat {
    /// The site, and the node's name.
    pub name: &'static str,
    /// The issuer of its patient numbers.
    pub issuer: &'static str,
    pub role: Role,
    /// Whether others can reach it. A node that can't be reached only dials out.
    pub reachable: bool,
    /// Whether the core can reach it, so that it may come into that.
    pub may_vote: bool,
}

impl Seat {
    pub const fn new(name: &'static str, issuer: &'static str, role: Role) -> Seat {
        Seat { name, issuer, role, reachable: true, may_vote: matches!(role, Role::Core) }
    }

    /// The same, without an address where anybody could reach it.
    pub const fn dials_out_only(self) -> Seat {
        Seat { reachable: false, ..self }
    }

    /// The same, ready to come into the core.
    pub const fn may_vote(self) -> Seat {
        Seat { may_vote: true, ..self }
    }
}

/// The ports that a node listens on; 0 for a service that it does not offer.
#[derive(Clone, Copy, Debug)]
pub struct Ports {
    pub dicom: u16,
    pub http: u16,
    pub core: u16,
    pub peer: u16,
}

impl Ports {
    fn free(seat: Seat) -> Ports {
        let port_if = |wanted: bool| if wanted { free_port() } else { 0 };
        Ports { core: port_if(seat.may_vote), peer: port_if(seat.reachable), dicom: free_port(), http: free_port() }
    }
}

pub struct Node {
    pub seat: Seat,
    pub directory: PathBuf,
    pub dicom: u16,
    pub http: u16,
    /// Where other core nodes connect; 0 if it is none.
    pub core: u16,
    /// Where peers connect; 0 if it only dials out.
    pub peer: u16,
    logs: PathBuf,
    /// Where it runs and hospital devices reach it, if not on loopback.
    place: Option<Place>,
    /// For the node and all its commands.
    machine_environment: Environment,
    /// For the node alone. It overrides the machine's.
    environment: Environment,
    /// Replaces the program that the tests run by default.
    program: Option<PathBuf>,
    /// Folders on file systems of their own, and the size of each in MiB.
    small_disks: Option<(&'static [&'static str], u32)>,
    process: Option<Process>,
}

impl Node {
    /// Makes the node's directory and keys; it is not running yet.
    #[track_caller]
    pub fn init(scratch: &Scratch, seat: Seat) -> Node {
        Node::init_at(None, scratch, seat)
    }

    /// The same in a place of a [`crate::Network`]; its DICOM and web ports are on loopback there too.
    #[track_caller]
    pub fn init_at(place: Option<Place>, scratch: &Scratch, seat: Seat) -> Node {
        let node = Node { place, ..Node::existing(scratch, seat, Ports::free(seat)) };
        node.create(viewer_folder().as_deref());
        node
    }

    /// The same on loopback with another program, which also runs the node and its commands.
    #[track_caller]
    pub fn init_with(program: &Path, scratch: &Scratch, seat: Seat) -> Node {
        let node = Node { program: Some(program.to_owned()), ..Node::existing(scratch, seat, Ports::free(seat)) };
        node.create(None);
        node
    }

    /// The same on loopback, with variables for the node and all its commands.
    #[track_caller]
    pub(crate) fn init_in(environment: &Environment, scratch: &Scratch, seat: Seat) -> Node {
        let node = Node::existing(scratch, seat, Ports::free(seat)).in_environment(environment);
        node.create(viewer_folder().as_deref());
        node
    }

    /// Sets variables for the node and all its commands.
    pub(crate) fn in_environment(self, environment: &Environment) -> Node {
        Node { machine_environment: environment.clone(), ..self }
    }

    /// A handle for the node whose directory is, or will be, in the scratch folder. Nothing is created or started.
    pub fn existing(scratch: &Scratch, seat: Seat, ports: Ports) -> Node {
        let Ports { dicom, http, core, peer } = ports;
        Node {
            seat,
            directory: scratch.path().join(seat.name),
            dicom,
            http,
            core,
            peer,
            logs: scratch.path().to_path_buf(),
            place: None,
            machine_environment: Vec::new(),
            environment: Vec::new(),
            program: None,
            small_disks: None,
            process: None,
        }
    }

    /// Runs `tessera init` for this node.
    #[track_caller]
    pub fn create(&self, viewer: Option<&Path>) {
        let Node { seat, dicom, http, core, peer, .. } = *self;
        let address = self.place.map_or(Ipv4Addr::LOCALHOST, |place| place.address);
        let mut arguments: Vec<String> = vec!["init".into(), "--accept-unknown-senders".into()];
        let mut option = |name: &str, value: String| arguments.extend([name.to_owned(), value]);
        option("--dir", self.directory.display().to_string());
        option("--site", seat.name.into());
        option("--legal-name", format!("测试医院 ({})", seat.name));
        option("--issuer", seat.issuer.into());
        option("--dicom", format!("127.0.0.1:{dicom}"));
        option("--http", format!("127.0.0.1:{http}"));
        option("--quiet-period-ms", QUIET_PERIOD_MS.to_string());
        option("--users-role", "physician".into());
        if let Some(viewer) = viewer {
            option("--viewer", viewer.display().to_string());
        }
        if core != 0 {
            option("--core", format!("{address}:{core}"));
        }
        if peer != 0 {
            option("--peer", format!("/ip4/{address}/tcp/{peer}"));
        }
        let mut command = self.command();
        command.args(arguments);
        run(command).success();
    }

    /// Writes other values for these keys into its configuration, which counts from its next start on.
    #[track_caller]
    pub fn configure(&self, values: &[(&str, &str)]) {
        let file = self.directory.join("tessera.toml");
        let text = std::fs::read_to_string(&file).expect("the configuration");
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        for (key, value) in values {
            let line = lines.iter_mut().find(|line| line.split(" = ").next() == Some(key));
            *line.unwrap_or_else(|| panic!("{key} has no default")) = format!("{key} = {value}");
        }
        std::fs::write(&file, lines.join("\n")).expect("written");
    }

    /// Replaces a section of its configuration with these lines of TOML, from its next start on.
    #[track_caller]
    pub fn replace_section(&self, name: &str, lines: &str) {
        let file = self.directory.join("tessera.toml");
        let mut all: toml::Table = std::fs::read_to_string(&file).expect("the configuration").parse().expect("TOML");
        all.insert(name.to_owned(), toml::Value::Table(lines.parse().expect("TOML")));
        std::fs::write(&file, all.to_string()).expect("written");
    }

    /// Sets or removes an environment variable, from its next start on.
    pub fn set_variable(&mut self, name: &'static str, value: Option<&str>) {
        self.environment.retain(|(other, _)| *other != name);
        self.environment.extend(value.map(|value| (name, value.into())));
    }

    /// What the node logs from its next start on (`TESSERA_LOG`).
    pub fn log_filter(&mut self, filter: &str) {
        self.environment.push(("TESSERA_LOG", filter.into()));
    }

    /// Restarts the node with another program, which also runs its commands from then on.
    #[track_caller]
    pub fn replace_program(&mut self, program: &Path) {
        self.kill();
        self.program = Some(program.to_owned());
        self.start();
    }

    /// Its program, without arguments.
    pub fn command(&self) -> Command {
        let mut command = Command::new(self.program.clone().unwrap_or_else(tessera_program));
        command.envs(self.machine_environment.iter().cloned());
        command
    }

    /// Its program is replaced by one that knows the next version of the protocol.
    #[track_caller]
    pub fn upgrade(&mut self) {
        self.kill();
        self.environment.push(("TESSERA_TEST_NEXT_PROTOCOL", "1".into()));
        self.start();
    }

    /// From its next start on the node takes the time from a clock that a test can set: libfaketime's.
    pub fn own_clock(&mut self) {
        self.set_clock(0);
        let clock = self.clock().into();
        // The loader puts the system's folder of libraries for $LIB. What measures how long something took is left alone.
        let told = [("LD_PRELOAD", "/usr/$LIB/faketime/libfaketime.so.1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")];
        let told = told.into_iter().chain([("NO_FAKE_STAT", "1"), ("FAKETIME_CACHE_DURATION", "1")]);
        self.environment.extend(told.map(|(name, value)| (name, value.into())));
        self.environment.push(("FAKETIME_TIMESTAMP_FILE", clock));
        // The node must not ask the time service of the machine that runs the tests.
        let absent = format!("unix:path={}", self.directory.with_extension("no-bus").display());
        self.environment.push(("DBUS_SYSTEM_BUS_ADDRESS", absent.into()));
    }

    /// Confirms the time that [`Self::set_clock`] set, as soon as the node sees it.
    #[track_caller]
    pub fn confirm_clock(&self, ahead_s: i32) {
        crate::wait_until("the confirmation of the time", crate::WORK_DEADLINE, || {
            let mut date = Command::new("date");
            date.args(["--utc", "--iso-8601=seconds", &format!("--date={ahead_s} seconds")]);
            let time = crate::run(date).success().stdout;
            (self.run(&["clock", "confirm", time.trim()]).code == Some(0)).then_some(())
        });
    }

    /// So many seconds ahead of the right time, or behind it; the node sees it within a second.
    #[track_caller]
    pub fn set_clock(&self, ahead_s: i32) {
        let (clock, next) = (self.clock(), self.directory.with_extension("clock.next"));
        std::fs::write(&next, format!("{ahead_s:+}\n")).expect("a file of ours");
        std::fs::rename(next, clock).expect("a file of ours");
    }

    fn clock(&self) -> PathBuf {
        self.directory.with_extension("clock")
    }

    /// From its next start on its ledger, and a core node's log, lie on file systems of their own, in memory and each of
    /// this size.
    pub fn ledger_on_small_disks(&mut self, mib: u32) {
        self.folders_on_small_disks(&SMALL_DISKS, mib);
    }

    /// The same for any of its folders.
    pub fn folders_on_small_disks(&mut self, folders: &'static [&'static str], mib: u32) {
        self.small_disks = Some((folders, mib));
    }

    /// Takes so much of one away, or all that there is.
    #[track_caller]
    pub fn fill_small_disk(&mut self, disk: &str, mib: usize) {
        let filler = self.small_disk_filler(disk);
        match std::fs::write(&filler, vec![0; mib << 20]) {
            Err(error) if error.kind() != ErrorKind::StorageFull => panic!("{}: {error}", filler.display()),
            _ => {}
        }
    }

    #[track_caller]
    pub fn empty_small_disk(&mut self, disk: &str) {
        std::fs::remove_file(self.small_disk_filler(disk)).expect("the filler is there");
    }

    /// As the node's process sees it.
    fn small_disk_filler(&mut self, disk: &str) -> PathBuf {
        let root = Path::new("/proc").join(self.process().id().to_string()).join("root");
        let folder = self.directory.join(disk);
        root.join(folder.strip_prefix("/").expect("an absolute path")).join("filler")
    }

    /// In a mount namespace of its own, where these folders are small file systems with what was in them.
    fn on_small_disks(&self, folders: &[&str], mib: u32) -> Command {
        const MOUNTED: &str = "set -e; for it in $4; do disk=\"$1/$it\"; cp -a \"$disk\" \"$disk.before\"; \
                               mount -t tmpfs -o size=\"$2\"m tmpfs \"$disk\"; cp -a \"$disk.before/.\" \"$disk\"; done; \
                               exec \"$3\" node --dir \"$1\"";
        let mut command = Command::new("unshare");
        command.args(["--user", "--map-root-user", "--mount", "sh", "-c", MOUNTED, "sh"]);
        command.arg(&self.directory).arg(mib.to_string()).arg(tessera_program()).arg(folders.join(" "));
        command
    }

    /// How many files the running program may have open from now on: none beyond those that it has, where it has more.
    #[track_caller]
    pub fn open_files_max(&mut self, files: u32) {
        let pid = self.process().id().to_string();
        let mut command = Command::new("prlimit");
        command.args(["--pid", &pid, &format!("--nofile={files}:")]);
        run(command).success();
    }

    /// Starts the program and waits until it answers.
    #[track_caller]
    pub fn start(&mut self) {
        self.launch();
        wait_until(&format!("{} to answer", self.seat.name), START_DEADLINE, || {
            let ended = self.process().ended();
            assert!(ended.is_none(), "{} ended: {}", self.seat.name, self.log());
            self.poll_status()
        });
    }

    /// Starts the program, which may be killed before it answers anybody.
    #[track_caller]
    pub fn launch(&mut self) {
        self.process = Some(self.process_of_its_own());
    }

    fn process_of_its_own(&self) -> Process {
        let command = || {
            let mut command = self.command();
            command.arg("node").arg("--dir").arg(&self.directory);
            command
        };
        let mut command = self.small_disks.map_or_else(command, |(folders, mib)| self.on_small_disks(folders, mib));
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        Process::start(self.seat.name, &self.logs, self.beside(command))
    }

    /// The same command where the node is.
    pub fn beside(&self, command: Command) -> Command {
        match self.place {
            Some(place) => place.inside(&command),
            None => command,
        }
    }

    /// Starts the program, which must end by itself with an error, sooner or later. Returns what it said in this life.
    #[track_caller]
    pub fn start_in_vain(&mut self) -> String {
        let before = self.log().len();
        let mut process = self.process_of_its_own();
        let ended = wait_until(&format!("{} to end by itself", self.seat.name), WORK_DEADLINE, || process.ended());
        let said = self.log().split_off(before);
        assert_eq!(ended.code(), Some(1), "{} ended with {ended}: {said}", self.seat.name);
        assert!(!said.contains("panicked"), "{} panicked: {said}", self.seat.name);
        said
    }

    /// `kill -9`: no farewell, nothing flushed.
    #[track_caller]
    pub fn kill(&mut self) {
        self.process.take().unwrap_or_else(|| panic!("{} is not running", self.seat.name)).kill();
    }

    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    #[track_caller]
    pub fn process(&mut self) -> &mut Process {
        self.process.as_mut().unwrap_or_else(|| panic!("{} is not running", self.seat.name))
    }

    /// Everything that it logged since the test began, over all its lives.
    pub fn log(&self) -> String {
        let path = self.logs.join(format!("{}.log", self.seat.name));
        String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
    }

    /// Runs a command of the program on this node's directory.
    #[track_caller]
    pub fn run(&self, arguments: &[&str]) -> Outcome {
        let mut command = self.command();
        command.args(arguments).arg("--dir").arg(&self.directory);
        crate::run(command)
    }

    /// The same in the node's environment, so that the command sees the time of [`Self::set_clock`].
    #[track_caller]
    pub fn run_on_its_clock(&self, arguments: &[&str]) -> Outcome {
        let mut command = self.command();
        command.envs(self.environment.iter().cloned()).args(arguments).arg("--dir").arg(&self.directory);
        crate::run(command)
    }

    /// A command whose answer is JSON.
    #[track_caller]
    pub fn ask(&self, arguments: &[&str]) -> Value {
        let outcome = self.run(&[arguments, &["--json"]].concat()).success();
        serde_json::from_str(&outcome.stdout).unwrap_or_else(|e| panic!("{}: {e}", outcome.command))
    }

    /// `None` while it does not answer.
    pub fn status(&self) -> Option<Value> {
        let outcome = self.run(&["status", "--json"]);
        (outcome.code == Some(0)).then(|| serde_json::from_str(&outcome.stdout).expect("status is JSON"))
    }

    /// The same without starting a process, for waiting.
    pub fn poll_status(&self) -> Option<Value> {
        crate::socket::call(&self.directory, "/status")
    }

    /// Waits until its status is as wanted.
    #[track_caller]
    pub fn await_status(&self, what: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let mut last = None;
        let seen = crate::poll(WORK_DEADLINE, || {
            last = self.poll_status();
            last.clone().filter(|status| wanted(status))
        });
        seen.unwrap_or_else(|| panic!("{} was in vain awaited for: {what}\n{last:#?}", self.seat.name))
    }

    /// Sends files and folders by DCMTK's `storescu`; every object must be answered with success.
    #[track_caller]
    pub fn send<P: AsRef<Path>>(&self, paths: &[P]) {
        let port = self.dicom.to_string();
        let paths = paths.iter().map(|path| path.as_ref().display().to_string());
        let options = ["-aet", "TEST", "-aec", "TESSERA", "+sd", "+r", "-R", "-xs", "127.0.0.1", &port];
        let mut command = Command::new("storescu");
        command.args(options.into_iter().map(str::to_owned).chain(paths));
        run(self.beside(command)).success();
    }

    /// The studies that it shows of a patient, by number; fails if it can't tell.
    #[track_caller]
    pub fn history(&self, id: &str) -> Vec<Value> {
        self.ask(&["history", "--id", id])["studies"].as_array().expect("studies").clone()
    }

    /// SOP Instance UIDs of a study, as its DICOMweb service lists them.
    #[track_caller]
    pub fn instances(&self, study: &str) -> Vec<String> {
        let url = self.url("/dicom-web");
        let command = python_command("dicomweb_check.py", &["--url", &url, "instances", study]);
        let lines = run(self.beside(command)).success().json_lines();
        lines.iter().map(|line| line["SOPInstanceUID"][0].as_str().expect("a UID").to_owned()).collect()
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.http)
    }
}

/// How many entries of a kind the ledger of this status has.
pub fn entries_of(status: &Value, kind: &str) -> u64 {
    let entries = status["entries"].as_array().expect("entries by kind");
    entries.iter().filter(|entry| entry[0] == kind).filter_map(|entry| entry[1].as_u64()).sum()
}

/// Whether a warning of this status contains the text.
pub fn warns(status: &Value, text: &str) -> bool {
    let warnings = status["warnings"].as_array().expect("warnings");
    warnings.iter().any(|warning| warning.as_str().is_some_and(|warning| warning.contains(text)))
}

//! Sets up the nodes and the PACS, and causes their outages. Only this module uses the command line.

mod clock;
mod dead_server;
mod procedures;

use std::collections::BTreeMap;
use std::time::Duration;

use rocksdb::DB;
use serde_json::json;

use super::driver::{Account, CORE_DOCTOR, Driver, Endpoint, Host, PASSWORD, office, reader};
use super::options::{Options, seconds};
use super::oversight::directory;
use super::truth::{Doctor, Site};
use super::wire::dicom::modality_title;
use super::wire::links::Links;
use super::{Attempt, budgets};
use crate::node::Environment;
use crate::{Client, Federation, Node, Orthanc, Role, S3, Scratch, Seat, free_port, let_pass};

/// In the order of [`Host`]. The core is a node of its own, so that all hospitals can lose it.
const SEATS: [Seat; 5] = [
    Seat::new("core", "CORE", Role::Core),
    Seat::new("county", "COUNTY", Role::Member),
    Seat::new("city", "CITY", Role::Member),
    Seat::new("regulator", "REGULATOR", Role::Observer),
    Seat::new("east", "EAST", Role::Member),
];
/// What the keys of vault table 471 begin with (docs/reference/formats.md). It has each site's examinations and savings.
const SITE_EXAMINATIONS: [u8; 3] = [0xFF, 0x01, 0xD7];

/// The node that is killed and the node that is cut off, in successive rounds.
const OUTAGES: [(Host, Host); 5] = [
    (Host::Regulator, Host::City),
    (Host::East, Host::County),
    (Host::City, Host::Core),
    (Host::Core, Host::East),
    (Host::County, Host::Regulator),
];

pub fn outage_of(options: &Options, round: usize) -> (Host, Host) {
    OUTAGES[(options.seed % OUTAGES.len() + round) % OUTAGES.len()]
}

pub struct Alliance {
    /// These two end before the federation's folder is deleted.
    standby: Option<Node>,
    s3: Option<S3>,
    pub federation: Federation,
    pub pacs: Orthanc,
    links: Links,
    /// Every machine needs these variables to be on the rehearsal's calendar.
    clock: Environment,
}

impl Alliance {
    pub fn found(options: &Options, doctors: &[Doctor]) -> (Alliance, Driver) {
        let scratch = Scratch::new();
        let clock = clock::first_day(&scratch);
        let nodes = Vec::from(SEATS.map(|seat| Node::init_in(&clock, &scratch, seat)));
        let round_trip = Duration::from_millis(options.round_trip_ms as u64);
        let mut links = Links::new(round_trip);
        let endpoints = Vec::from(Host::ALL.map(|host| {
            let sites = Site::all(options).into_iter().filter(|site| Host::of(*site) == host);
            configure(&nodes[host as usize], sites, &mut links, options)
        }));
        let light = format!("replica = 'light'\nnewest_entries = {}", options.newest_entries);
        nodes[Host::East as usize].replace_section("ledger", &light);
        // Orthanc collects all matches before it sends one, and a node cancels after this many.
        let settings = json!({"LimitFindResults": 1000});
        let pacs = Orthanc::start("PACS", &[("TESSERA", nodes[Host::City as usize].dicom)], settings);
        let s3 = (options.deaths > 0).then(|| dead_server::add_copy(&scratch, &clock, &nodes[Host::County as usize]));
        let mut alliance =
            Alliance { standby: None, s3, federation: Federation::of(scratch, nodes, &[]), pacs, links, clock };
        let sites = Site::all(options).into_iter().map(|site| (Host::of(site), site.to_string()));
        let sites = sites.chain([Host::Core, Host::Regulator].map(|host| (host, host.to_string())));
        let accounts = sites.flat_map(|(host, site)| alliance.add_accounts(host, &site, options, doctors)).collect();
        alliance.prepare(options);
        alliance.standby = alliance.s3.is_some().then(|| alliance.start_standby());
        let driver = Driver::new(options, endpoints, alliance.pacs.http_port, accounts);
        Host::ALL.into_iter().for_each(|host| alliance.publish_process(&driver, host));
        (alliance, driver)
    }

    fn node(&self, host: Host) -> &Node {
        &self.federation.nodes[host as usize]
    }

    fn run(&self, host: Host, command: &str) -> String {
        self.node(host).run(&Vec::from_iter(command.split(' '))).success().stdout
    }

    fn add_accounts(&self, host: Host, site: &str, options: &Options, doctors: &[Doctor]) -> BTreeMap<String, Account> {
        let mut accounts = BTreeMap::new();
        let roles = if host == Host::Regulator { "regulator" } else { "registrar --role quality-reviewer" };
        let name = office(site);
        let printed = self.run(host, &format!("user add {name} --site {site} --role administrator --role {roles}"));
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        let client = Client::anonymous(self.node(host)).signed_in(&name, password);
        accounts.insert(name, Account::new(host, password));
        let comparing = [Site::County, Site::City, Site::East].map(Doctor::comparing);
        let snooping = [Doctor::snooping(Site::City)];
        let doctors =
            doctors.iter().chain(&comparing).chain(&snooping).filter(|doctor| doctor.site.to_string() == site);
        let providers = Site::PROVIDERS.into_iter().filter(|provider| provider.to_string() == site);
        let readers = providers.flat_map(|provider| readers_at(provider, options)).map(|name| (name, "radiologist"));
        let doctors = doctors.map(Doctor::to_string).chain((host == Host::Core).then(|| CORE_DOCTOR.to_owned()));
        for (name, role) in doctors.map(|name| (name, "physician")).chain(readers) {
            let user = json!({"name": name, "password": PASSWORD, "roles": [role], "title": "associate-chief"});
            client.post("/api/v1/users", &user).json();
            accounts.insert(name, Account::new(host, PASSWORD));
        }
        accounts
    }

    fn prepare(&self, options: &Options) {
        self.run(Host::Core, "policy set --encounter-access true");
        let factor = budgets::time_compression(options);
        // The ledger rejects a quota that changes nothing.
        if factor > 1 {
            for host in budgets::HOSPITALS {
                self.run(Host::Core, &format!("quota {host} {factor}"));
            }
        }
        self.run(Host::City, &format!("ae add PACS --address {} --allow store", self.pacs.address()));
        for site in Site::all(options) {
            self.add_modality(Host::of(site), site);
            if let Some(provider) = site.provider() {
                let hosting = format!("consult hosting --site {site} --provider {provider} --mode whole");
                self.run(Host::of(site), &format!("{hosting} --responsible {}", Doctor::first(site)));
            }
        }
        for provider in Site::PROVIDERS {
            self.publish_roster(Host::of(provider), readers_at(provider, options));
        }
        let sites = self.federation.scratch.file("sites.csv", directory::sheet(options)).display().to_string();
        self.node(Host::Core).run(&["directory", "import", &sites]).success();
        self.federation.settle();
    }

    fn add_modality(&self, host: Host, site: Site) {
        self.run(
            host,
            &format!("ae add {} --site {site} --address 127.0.0.1 --allow store,worklist", modality_title(site)),
        );
    }

    pub fn publish_roster(&self, host: Host, experts: impl IntoIterator<Item = String>) {
        let mut roster = String::from("user,name,title,level,hospital_grade,licence,ct_certificate,specialties\n");
        for (number, user) in experts.into_iter().enumerate() {
            roster += &format!("{user},测试医师{number},associate-chief,county,2A,permanent,permanent,chest\n");
        }
        let roster = self.federation.scratch.file("roster.csv", roster).display().to_string();
        self.node(host).run(&["consult", "roster", &roster]).success();
        self.federation.settle();
        let proposal = &self.node(Host::Core).ask(&["policy", "list"])["proposals"][0]["id"];
        self.run(Host::Core, &format!("policy approve {}", proposal.as_str().expect("the roster's proposal")));
    }

    fn publish_process(&mut self, driver: &Driver, host: Host) {
        driver.endpoint(host).set_process(Some(self.federation.nodes[host as usize].process().id()));
    }

    /// Kills one node and cuts another off, and returns when both are back.
    pub fn outage(&mut self, driver: &Driver, round: usize) {
        let (killed, cut) = outage_of(&driver.options, round);
        driver.journal.begin_outage(&format!("{killed} is killed and {cut} is cut off"));
        self.links.cut(Some(cut as usize));
        self.while_killed(driver, killed, |_| let_pass(seconds(driver.options.outage_seconds)));
        self.links.cut(None);
        driver.journal.end_outage();
    }

    /// A node sends regulators its tallies daily, and when it starts.
    pub fn cause_tally(&mut self, driver: &Driver) {
        for provider in Site::PROVIDERS {
            self.restart(driver, Host::of(provider), "sends its tally", |_| {});
        }
    }

    pub fn tally_often(&mut self, driver: &Driver, host: Host) {
        let change = |node: &Node| node.replace_section("consultation", "tally_interval_ms = 1000");
        self.restart(driver, host, "sends a tally every second", change);
    }

    pub fn understate_at_city(&mut self, driver: &Driver) {
        self.restart(driver, Host::City, "has deleted its counts of examinations", delete_counts);
    }

    pub fn verify_report(&self, number: u64) -> Attempt {
        let done = self.node(Host::Regulator).run(&["oversight", "verify", &number.to_string()]);
        if done.code == Some(0) { Ok(()) } else { Err(done.stdout + &done.stderr) }
    }

    fn restart(&mut self, driver: &Driver, host: Host, effect: &str, change: impl FnOnce(&Node)) {
        driver.journal.begin_outage(&format!("{host} restarts, and {effect}"));
        self.while_killed(driver, host, change);
        driver.journal.end_outage();
    }

    fn while_killed(&mut self, driver: &Driver, host: Host, work: impl FnOnce(&Node)) {
        driver.endpoint(host).set_process(None);
        self.federation.nodes[host as usize].kill();
        work(self.node(host));
        self.federation.nodes[host as usize].start();
        self.publish_process(driver, host);
    }
}

/// A county hospital has a radiologist for each of its townships.
fn readers_at(provider: Site, options: &Options) -> Vec<String> {
    Site::all(options).into_iter().filter(|site| site.provider() == Some(provider)).map(reader).collect()
}

/// As the operator of a stopped node can. The values are encrypted, so they can only be deleted.
fn delete_counts(node: &Node) {
    let (folder, mut options) = (node.directory.join("archive/db"), rocksdb::Options::default());
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_compression_type(rocksdb::DBCompressionType::Lz4);
    let tables = DB::list_cf(&options, &folder).expect("the tables").into_iter().map(|name| (name, options.clone()));
    let database = DB::open_cf_with_opts(&options, &folder, tables).expect("the stopped node's database");
    let vault = database.cf_handle("member").expect("the vault");
    let keys = database.prefix_iterator_cf(vault, SITE_EXAMINATIONS).map(|row| row.expect("a row").0);
    keys.take_while(|key| key.starts_with(&SITE_EXAMINATIONS))
        .for_each(|key| database.delete_cf(vault, key).expect("deleted"));
}

fn configure(node: &Node, sites: impl IntoIterator<Item = Site>, links: &mut Links, options: &Options) -> Endpoint {
    node.configure(&[("quiet_period_ms", &options.quiet_ms.to_string()), ("accept_unknown_senders", "false")]);
    let (file, hl7) = (node.directory.join("tessera.toml"), free_port());
    let (mut text, mut senders) = (std::fs::read_to_string(&file).expect("the configuration"), String::new());
    for site in sites {
        let issuer = site.issuer();
        if site.to_string() != node.seat.name {
            text += &format!("\n[[site]]\nid = '{site}'\nlegal_name = '测试{site}卫生院'\n");
            text += &format!("issuer = '{issuer}'\nae_title = '{issuer}'\n");
        }
        senders += "[[sender]]\napplication = 'HIS'\naddress = '127.0.0.1'\nnotice_given = true\n";
        senders += &format!("facility = '{issuer}'\nsite = '{site}'\n");
    }
    std::fs::write(file, text).expect("written");
    if !senders.is_empty() {
        node.replace_section("hl7", &format!("listen = '127.0.0.1:{hl7}'\n{senders}"));
    }
    let proxy = links.add(node.peer);
    node.replace_section("peer", &format!("listen = ['127.0.0.1:{}']\nproxy = '127.0.0.1:{proxy}'", node.peer));
    Endpoint::new(node, hl7)
}

//! Acts as the hospitals' people, HIS and modalities, over HTTP, HL7 and DICOM. Times every request.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::io;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Instant;

use serde_json::{Value, json};

use super::journal::{Journal, Kind};
use super::options::{Options, seconds};
use super::sent::{Item, Sent};
use super::truth::{Exam, Person, Site};
use super::wire::http::{Pool, Reply, Request};
use super::wire::{dicom, hl7};
use super::{Attempt, list, lock, text};
use crate::{Node, poll};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Host {
    Core,
    County,
    City,
    Regulator,
    East,
    Newcomer,
    Township,
}

impl Host {
    /// The nodes of the first day.
    pub const ALL: [Host; 5] = [Host::Core, Host::County, Host::City, Host::Regulator, Host::East];

    /// Before the township moves.
    pub fn of(site: Site) -> Host {
        match site {
            Site::City => Host::City,
            Site::East | Site::EastTownship(_) => Host::East,
            Site::Newcomer => Host::Newcomer,
            Site::County | Site::Township(_) | Site::Village => Host::County,
        }
    }
}

impl Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(["core", "county", "city", "regulator", "east", "newcomer", "town0"][*self as usize])
    }
}

const API: &str = "/api/v1";
const FRAME_TYPE: &str = r#"multipart/related; type="application/octet-stream""#;

/// Of all clinicians.
pub const PASSWORD: &str = "generated-for-a-rehearsal";
/// The only doctor at the core's hospital, which performs no studies.
pub const CORE_DOCTOR: &str = "core.doctor";

/// The account of a site's administrator, who also serves its desk.
pub fn office(site: impl Display) -> String {
    format!("{site}.office")
}

/// The account of the county hospital's radiologist who reads a township's studies.
pub fn reader(township: Site) -> String {
    format!("reader.{township}")
}

pub struct Endpoint {
    directory: Mutex<PathBuf>,
    pub dicom: u16,
    pub http: Pool,
    feed: Mutex<hl7::Feed>,
    /// With the processor seconds of the earlier ones.
    process: Mutex<(Option<u32>, f64)>,
}

impl Endpoint {
    pub fn new(node: &Node, hl7: u16) -> Endpoint {
        let (http, feed) = (Pool::new(node.http), Mutex::new(hl7::Feed::new(hl7)));
        let directory = Mutex::new(node.directory.clone());
        Endpoint { directory, dicom: node.dicom, http, feed, process: Mutex::default() }
    }

    pub fn directory(&self) -> PathBuf {
        lock(&self.directory).clone()
    }

    /// Another machine has taken the address.
    pub fn move_to(&self, node: &Node) {
        lock(&self.directory).clone_from(&node.directory);
    }

    /// `None` from before the node is killed until it answers again.
    pub fn process(&self) -> Option<u32> {
        lock(&self.process).0
    }

    pub fn set_process(&self, id: Option<u32>) {
        let spent = self.cpu_seconds();
        *lock(&self.process) = (id, spent);
    }

    pub fn cpu_seconds(&self) -> f64 {
        let process = lock(&self.process);
        process.1 + process.0.and_then(super::resources::cpu_seconds).unwrap_or_default()
    }
}

pub struct Account {
    host: Host,
    password: String,
    /// The headers that carry the session.
    session: Mutex<Option<String>>,
}

impl Account {
    pub fn new(host: Host, password: &str) -> Account {
        Account { host, password: password.to_owned(), session: Mutex::default() }
    }
}

pub struct Driver {
    pub options: Options,
    pub journal: Journal,
    /// In the order of [`Host`].
    pub endpoints: Vec<Endpoint>,
    pacs: Pool,
    pub accounts: BTreeMap<String, Account>,
    pub sent: Mutex<Sent>,
}

impl Driver {
    pub fn new(options: &Options, endpoints: Vec<Endpoint>, pacs: u16, accounts: BTreeMap<String, Account>) -> Driver {
        let (pacs, sent) = (Pool::new(pacs), Mutex::default());
        Driver { options: options.clone(), journal: Journal::new(), endpoints, pacs, accounts, sent }
    }

    pub fn endpoint(&self, host: Host) -> &Endpoint {
        &self.endpoints[host as usize]
    }

    pub fn host_of(&self, site: Site) -> Host {
        self.accounts[&office(site)].host
    }

    /// Points a site's people, HIS and modalities at another node.
    pub fn redirect(&mut self, site: Site, host: Host) {
        let own = self.accounts.iter_mut().filter(|(name, _)| name.starts_with(&format!("{site}.")));
        own.for_each(|(_, account)| *account = Account::new(host, &account.password));
    }

    pub fn user(&self, name: impl Display) -> User<'_> {
        let (name, account) = self.accounts.get_key_value(&name.to_string()).expect("an account");
        User { driver: self, name, account }
    }

    /// Repeats an attempt for longer than an outage lasts, as a person or an interface engine would.
    pub fn retry<T>(&self, mut attempt: impl FnMut() -> Attempt<T>) -> Attempt<T> {
        let (deadline, mut last) = (self.options.timeout_seconds + self.options.outage_seconds, String::new());
        poll(seconds(deadline), || attempt().map_err(|error| last = error).ok()).ok_or(last)
    }

    pub fn timed<T>(&self, name: &str, request: impl FnOnce() -> io::Result<T>) -> Attempt<T> {
        let began = Instant::now();
        let result = request().map_err(|error| format!("{name}: {error}"));
        self.journal.time(name, began, result.is_ok());
        result
    }

    pub fn hl7(&self, kind: &str, site: Site, person: Person, segments: &str) -> Attempt {
        let (host, message) = (self.host_of(site), Item::Message(hl7::message(kind, site, person, segments)));
        self.send(&format!("HL7 {kind}"), host, &message)?;
        // An acknowledged report must survive without being sent again.
        if host == Host::County && kind != "ORU^R01" {
            lock(&self.sent).keep(message);
        }
        Ok(())
    }

    /// The RIS sends the study's final report.
    pub fn send_report(&self, exam: &Exam, text: &str) -> Attempt {
        let segments = hl7::request(exam, "F") + &hl7::segment("OBX", &[(2, "TX"), (5, text), (11, "F")]);
        self.hl7("ORU^R01", exam.site, exam.person, &segments)
    }

    pub fn send(&self, name: &str, host: Host, item: &Item) -> Attempt {
        let endpoint = self.endpoint(host);
        self.retry(|| match item {
            Item::Message(message) => {
                let mut feed = lock(&endpoint.feed);
                self.timed(name, || feed.send(message))
            }
            Item::Image(exam, image) => self.timed(name, || dicom::store(endpoint.dicom, exam, image)),
        })
    }

    pub fn scan(&self, exam: &Exam) -> Attempt {
        self.send_image(exam, dicom::pixels(exam.number))
    }

    /// The city's images go to its PACS, and all others to their site's node.
    pub fn send_image(&self, exam: &Exam, pixels: Vec<u8>) -> Attempt {
        if exam.site != Site::City {
            lock(&self.journal.turnaround).on_scan(exam);
            let host = self.host_of(exam.site);
            let image = Item::Image(*exam, dicom::image(exam, pixels));
            self.send("C-STORE", host, &image)?;
            if host == Host::County {
                lock(&self.sent).keep(image);
            }
            return Ok(());
        }
        let file = dicom::file(&dicom::image(exam, pixels));
        let request = Request { method: "POST", path: "/instances", headers: "", body: &file };
        self.retry(|| parse(&self.pacs.send(&request).map_err(|error| format!("Orthanc: {error}"))?).map(drop))
    }

    pub fn status(&self, host: Host) -> Attempt<Value> {
        self.user(office(host)).get("/status")
    }
}

/// Makes one attempt at each request, and signs in when necessary.
#[derive(Clone, Copy)]
pub struct User<'a> {
    driver: &'a Driver,
    name: &'a str,
    account: &'a Account,
}

impl User<'_> {
    pub fn get(&self, path: &str) -> Attempt<Value> {
        parse(&self.send("GET", path, "")?).map_err(|error| format!("{path}: {error}"))
    }

    pub fn post(&self, path: &str, body: &Value) -> Attempt<Value> {
        parse(&self.send("POST", path, &body.to_string())?).map_err(|error| format!("{path}: {error}"))
    }

    /// The items of all pages. The path has a query already.
    pub fn pages(&self, path: &str) -> Attempt<Vec<Value>> {
        let (mut items, mut page) = (Vec::new(), self.get(path)?);
        loop {
            items.extend_from_slice(list(&page["items"]));
            if page["next"].is_null() {
                return Ok(items);
            }
            let cursor = escaped(&text(&page["next"]));
            page = self.get(&format!("{path}&cursor={cursor}"))?;
        }
    }

    /// One uncompressed frame, over DICOMweb. The path has a query already.
    pub fn retrieve(&self, path: &str) -> Attempt<Vec<u8>> {
        let reply = self.send_signed_in("GET", &format!("/dicom-web{path}&accept={}", escaped(FRAME_TYPE)), "")?;
        match (reply.status, reply.only_part()) {
            (200, Some(frame)) => Ok(frame.to_vec()),
            (status, _) => Err(format!("{path}: {status} {}", reply.text())),
        }
    }

    pub fn send(&self, method: &str, path: &str, body: &str) -> Attempt<Reply> {
        self.send_signed_in(method, &format!("{API}{path}"), body)
    }

    fn send_signed_in(&self, method: &str, path: &str, body: &str) -> Attempt<Reply> {
        let session = self.session()?;
        let reply = self.exchange(method, path, &session, body)?;
        if reply.status != 401 {
            return Ok(reply);
        }
        lock(&self.account.session).take_if(|current| *current == session);
        self.exchange(method, path, &self.session()?, body)
    }

    pub fn session(&self) -> Attempt<String> {
        let mut session = lock(&self.account.session);
        if let Some(headers) = &*session {
            return Ok(headers.clone());
        }
        let credentials = json!({"name": self.name, "password": self.account.password});
        let reply = self.exchange("POST", &format!("{API}/session"), "", &credentials.to_string())?;
        let token = text(&parse(&reply)?["session"]["csrf_token"]);
        let cookie = reply.set_cookie.split(';').next().unwrap_or_default();
        Ok(session.insert(format!("Cookie: {cookie}\r\nX-CSRF-Token: {token}\r\n")).clone())
    }

    fn exchange(&self, method: &str, path: &str, session: &str, body: &str) -> Attempt<Reply> {
        let (host, journal) = (self.account.host, &self.driver.journal);
        let (endpoint, name) = (self.driver.endpoint(host), format!("{method} {}", route(path)));
        let headers = format!("{session}Content-Type: application/json\r\n");
        let (process, began) = (endpoint.process(), Instant::now());
        let reply = endpoint.http.send(&Request { method, path, headers: &headers, body: body.as_bytes() });
        // The change stream waits on purpose.
        if name != "POST /changes" {
            journal.time(&name, began, reply.as_ref().is_ok_and(|reply| reply.status < 500 && reply.status != 429));
        }
        let fault = match &reply {
            Ok(reply) => (reply.status == 500).then(|| reply.text().into_owned()),
            // Our own timeout, which a busy machine can cause.
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => None,
            Err(error) => (process.is_some() && process == endpoint.process()).then(|| format!("dropped: {error}")),
        };
        if let Some(fault) = fault {
            journal.differ(Kind::Request, &format!("{name} at {host}"), vec![fault]);
        }
        reply.map_err(|error| format!("{name}: {error}"))
    }
}

/// A value for a query.
pub fn escaped(value: &str) -> String {
    value.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// A path without the API's prefix, its query and its IDs.
fn route(path: &str) -> String {
    let path = path.strip_prefix(API).unwrap_or(path);
    let parts = path.split('?').next().unwrap_or(path).split('/');
    Vec::from_iter(parts.map(|part| if part.matches(char::is_numeric).count() > 1 { "{id}" } else { part })).join("/")
}

fn parse(reply: &Reply) -> Attempt<Value> {
    match reply.status {
        204 => Ok(Value::Null),
        // Unlike the generic `from_str`, this is compiled with serde_json, which is optimised.
        200 => reply.text().parse::<Value>().map_err(|error| error.to_string()),
        status => Err(format!("{status} {}", reply.text())),
    }
}

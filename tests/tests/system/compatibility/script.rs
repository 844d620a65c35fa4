//! Runs a fixture's script: the requests of a release's users, kept as text so that they never follow the code.
//!
//! A step is `[NAME =] [! or -] STEP [=> PATH VALUE] [?? FIELDS]`, and continues on indented lines.
//!
//! - `NAME =` saves the answer, and `${NAME/PATH}` inserts a part of it. In a path, `FIELD=TEXT` selects the first such
//!   element of a list.
//! - `!` expects a refusal; `-` neither checks nor records the outcome.
//! - `=>` repeats the step until that part of its answer is the JSON value, contains the text after `~`, or is anything
//!   but null (`*`).
//! - `??` names fields that only have to be present, because they depend on timing.
//!
//! | Step | Meaning |
//! | --- | --- |
//! | `NODE /ROUTE JSON` | A call on the control socket |
//! | `NODE tessera WORDS` | A command, on the node's clock |
//! | `BROWSER@PLACE METHOD PATH [JSON]` | An HTTP request to a node or port. A relative path starts at `/api/v1/` |
//! | `BROWSER@PLACE header TEXT` | Adds a header to that browser's requests |
//! | `NODE start`, `NODE stop`, `settle` | As in the harness |
//! | `NODE clock SECONDS` | Sets a stopped node's clock ahead, or back |
//! | `NODE forget-clock` | Lets a restored node believe its altered clock |
//! | `timed FIELDS` | As `??`, for all later steps |
//! | `sh LINE`, `spawn LINE` | A shell command in the scratch folder; `spawn` leaves it running |
//! | `images FOLDER UID JSON` | Writes a small recent CT, with some attributes replaced |
//! | `pacs PORT` | Starts Orthanc with the images in the folder `pacs` |

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use serde_json::{Map, Value, json};
use tessera_tests::{
    A, Federation, Node, Orthanc, Outcome, Process, WORK_DEADLINE, curl, files_below, objects, poll, python_program,
    run, tessera_program, tests_folder,
};

use super::comparison::ANY;
use super::release::{CLOCK_RECORD, forget};
use crate::recognition::studies::chest;

/// One failed step makes later ones fail too, so those wait less.
const DEADLINE_AFTER_FAILURE: Duration = Duration::from_secs(10);

struct Answer {
    is_success: bool,
    /// What is saved and awaited.
    content: Value,
    /// What a later release must answer too.
    record: Value,
}

pub struct Script {
    servers: Vec<Process>,
    pacs: Option<Orthanc>,
    pub federation: Federation,
    pub saved: Map<String, Value>,
    /// By browser and name.
    headers: BTreeMap<String, BTreeMap<String, String>>,
    timed: String,
    failures: Vec<String>,
}

impl Script {
    pub fn new(federation: Federation, mut saved: Map<String, Value>) -> Script {
        saved.insert("scratch".into(), json!(federation.scratch.path()));
        let (servers, pacs, headers, timed, failures) = Default::default();
        Script { servers, pacs, federation, saved, headers, timed, failures }
    }

    /// Returns the answers by step. Fails if any step had another outcome than expected.
    pub fn run(&mut self, text: &str) -> Value {
        let mut answers = Map::new();
        for line in steps(text) {
            match self.step(&line) {
                Ok(Value::Null) => {}
                Ok(record) => {
                    let mut keys = std::iter::once(line.clone()).chain((2..).map(|count| format!("{line} #{count}")));
                    let key = keys.find(|key| !answers.contains_key(key)).expect("an unused key");
                    answers.insert(key, record);
                }
                Err(failure) => {
                    // Printed at once, because a later step may end the test.
                    eprintln!("failed: {line}\n    {failure}");
                    self.failures.push(line);
                }
            }
        }
        assert!(self.failures.is_empty(), "{} steps failed, first: {}", self.failures.len(), self.failures[0]);
        answers.into()
    }

    fn step(&mut self, line: &str) -> Result<Value, String> {
        let line = self.substitute(line)?;
        let (name, line) = match word(&line) {
            (name, rest) if rest.starts_with("= ") => (Some(name), &rest[2..]),
            _ => (None, line.as_str()),
        };
        let (mark, line) = Some(word(line)).filter(|(mark, _)| ["!", "-"].contains(mark)).unwrap_or(("", line));
        let (line, timed) = line.split_once(" ?? ").unwrap_or((line, ""));
        let (action, condition) = line.split_once(" => ").map_or((line, None), |(it, wanted)| (it, Some(wanted)));
        let is_wanted = |answer: &Answer| {
            (mark == "-" || answer.is_success != (mark == "!")) && condition.is_none_or(|it| holds(&answer.content, it))
        };
        let deadline = match condition {
            None => Duration::ZERO,
            Some(_) if self.failures.is_empty() => WORK_DEADLINE,
            Some(_) => DEADLINE_AFTER_FAILURE,
        };
        let mut last = Value::Null;
        let answer = poll(deadline, || {
            let answer = self.act(action);
            last = answer.content.clone();
            is_wanted(&answer).then_some(answer)
        });
        let mut answer = answer.ok_or_else(|| last.to_string())?;
        mask(&mut answer.record, &Vec::from_iter(self.timed.split_whitespace().chain(timed.split_whitespace())));
        self.saved.extend(name.map(|name| (name.to_owned(), answer.content)));
        Ok(if mark == "-" { Value::Null } else { answer.record })
    }

    /// Inserts saved values, with text escaped as in a JSON string.
    fn substitute(&self, line: &str) -> Result<String, String> {
        let mut parts = line.split("${");
        let mut done = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (reference, rest) = part.split_once('}').expect("a closing brace");
            let (name, path) = reference.split_once('/').unwrap_or((reference, ""));
            let found = self.saved.get(name).and_then(|saved| select(saved, path));
            let text = found.ok_or_else(|| format!("{reference} was not saved"))?.to_string();
            done += text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(&text);
            done += rest;
        }
        Ok(done)
    }

    fn act(&mut self, action: &str) -> Answer {
        let (who, rest) = word(action);
        match (who, word(rest)) {
            ("sh", _) => return printed(run(self.shell(rest)), true),
            ("spawn", _) => {
                let server = self.shell(&format!("exec {rest}"));
                self.servers.push(Process::start("server", self.federation.scratch.path(), server));
            }
            ("timed", _) => rest.clone_into(&mut self.timed),
            ("settle", _) => drop(self.federation.settle()),
            ("images", (folder, rest)) => self.write_images(folder, rest),
            ("pacs", _) => self.start_pacs(rest),
            (_, ("header", text)) => self.set_header(who, text),
            (_, (method, rest)) if who.contains('@') => return self.request(who, method, rest),
            (_, ("tessera", words)) => {
                return printed(self.node(who).run_on_its_clock(&Vec::from_iter(words.split(' '))), false);
            }
            (_, ("start", _)) => self.node(who).start(),
            (_, ("stop", _)) => {
                assert!(self.node(who).process().end().success(), "{who} stops cleanly");
                self.node(who).kill();
            }
            (_, ("clock", ahead_s)) => {
                self.node(who).own_clock();
                self.node(who).set_clock(ahead_s.parse().expect("seconds"));
            }
            (_, ("forget-clock", _)) => forget(self.node(who), &[CLOCK_RECORD]),
            (_, (route, body)) => return call(self.node(who), route, body),
        }
        Answer { is_success: true, content: Value::Null, record: Value::Null }
    }

    /// A node is named without `hospital-`.
    fn node(&mut self, name: &str) -> &mut Node {
        let found =
            self.federation.nodes.iter_mut().find(|node| node.seat.name.trim_start_matches("hospital-") == name);
        found.unwrap_or_else(|| panic!("there is no node {name}"))
    }

    fn shell(&self, line: &str) -> Command {
        let mut command = Command::new("bash");
        command.args(["-e", "-o", "pipefail", "-c", line]).current_dir(self.federation.scratch.path());
        command.env("TESSERA", tessera_program()).env("PYTHON", python_program()).env("PY", tests_folder().join("py"));
        command
    }

    fn write_images(&self, folder: &str, rest: &str) {
        let (uid, changes) = word(rest);
        let changes: Map<String, Value> = serde_json::from_str(changes).expect("attributes");
        let slices = Value::from(chest("UID-OF-STUDY").slices(self.federation.nodes[A].seat.issuer)).to_string();
        let mut slices: Vec<Value> = serde_json::from_str(&slices.replace("UID-OF-STUDY", uid)).expect("JSON");
        slices.iter_mut().filter_map(Value::as_object_mut).for_each(|slice| slice.extend(changes.clone()));
        objects(&self.federation.scratch.folder(folder), &slices);
    }

    fn start_pacs(&mut self, port: &str) {
        let settings = json!({"DicomPort": port.parse::<u16>().expect("a port"), "DicomCheckCalledAet": false});
        let pacs = Orthanc::start("PACS", &[("TESSERA", self.federation.nodes[A].dicom)], settings);
        pacs.load(&files_below(&self.federation.scratch.folder("pacs")));
        self.pacs = Some(pacs);
    }

    fn set_header(&mut self, browser: &str, text: &str) {
        let (name, _) = word(text);
        self.headers.entry(browser.to_owned()).or_default().insert(name.to_owned(), text.to_owned());
    }

    /// A browser keeps its cookies and its session's CSRF token, and follows redirects.
    fn request(&mut self, browser: &str, method: &str, rest: &str) -> Answer {
        let ((_, place), (path, body)) = (browser.split_once('@').expect("a place"), word(rest));
        let port = place.parse().unwrap_or_else(|_| self.node(place).http);
        let url = format!("http://127.0.0.1:{port}{}{path}", if path.starts_with('/') { "" } else { "/api/v1/" });
        let jar = self.federation.scratch.folder("cookies").join(browser).display().to_string();
        let mut arguments = vec!["--cookie", &jar, "--cookie-jar", &jar, "--location", "--request", method];
        arguments.extend(self.headers.get(browser).into_iter().flatten().flat_map(|(_, it)| ["--header", it]));
        arguments.extend(["--json", body].into_iter().filter(|_| !body.is_empty()));
        let [text, status, content_type] = curl(&url, &arguments, ["%{http_code}", "%{content_type}"]);
        let (content, media_type) = (parsed(&text), content_type.split(';').next().unwrap_or_default());
        if let Some(token) = content["session"]["csrf_token"].as_str().or(content["csrf_token"].as_str()) {
            self.set_header(browser, &format!("X-CSRF-Token: {token}"));
        }
        let body = (!content.is_string() || media_type == "text/csv").then_some(&content);
        let record = json!({"status": status, "media_type": media_type, "body": body});
        Answer { is_success: status.starts_with('2'), content, record }
    }
}

fn steps(text: &str) -> Vec<String> {
    let mut steps: Vec<String> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match steps.last_mut() {
            Some(step) if line.starts_with(' ') => *step = format!("{step} {}", line.trim_start()),
            _ => steps.push(line.to_owned()),
        }
    }
    steps
}

/// The first word, and the rest.
fn word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn select<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    let found = path.split('/').filter(|part| !part.is_empty()).try_fold(value, |value, part| {
        match (value, part.split_once('=')) {
            (Value::Array(items), Some((field, text))) => items.iter().find(|item| item[field] == text),
            (Value::Array(items), None) => items.get(part.parse::<usize>().ok()?),
            _ => value.get(part),
        }
    });
    found.filter(|value| !value.is_null())
}

fn holds(content: &Value, condition: &str) -> bool {
    let (path, wanted) = word(condition);
    select(content, path).is_some_and(|found| match wanted.strip_prefix('~') {
        Some(text) => found.to_string().contains(text),
        None => wanted == "*" || *found == serde_json::from_str::<Value>(wanted).expect("a JSON value"),
    })
}

fn mask(value: &mut Value, names: &[&str]) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                if names.contains(&name.as_str()) { *field = ANY.into() } else { mask(field, names) }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| mask(item, names)),
        _ => {}
    }
}

/// An object or a list, or else the text itself.
fn parsed(text: &str) -> Value {
    let is_structure = |value: &Value| value.is_object() || value.is_array();
    serde_json::from_str(text).ok().filter(is_structure).unwrap_or_else(|| text.trim().into())
}

/// What the program prints for people is not recorded, unless a shell command has picked it out.
fn printed(outcome: Outcome, is_text_recorded: bool) -> Answer {
    let is_success = outcome.code == Some(0);
    let content = if is_success { parsed(&outcome.stdout) } else { (outcome.stdout + &outcome.stderr).into() };
    let output = (is_success && (is_text_recorded || !content.is_string())).then_some(&content);
    Answer { is_success, record: json!({"exit": outcome.code, "output": output}), content }
}

/// The last line is the answer. A request that the node cannot parse gets plain text.
fn call(node: &Node, route: &str, body: &str) -> Answer {
    let socket = node.directory.join("node.sock").display().to_string();
    let arguments = ["--unix-socket", &socket, "--json", body];
    let [text, status, _] = curl(&format!("http://localhost{route}"), &arguments, ["%{http_code}", "%{content_type}"]);
    let record = parsed(text.lines().last().unwrap_or(&status));
    let done = record.get("done").cloned();
    Answer { is_success: done.is_some(), content: done.unwrap_or_else(|| record.clone()), record }
}

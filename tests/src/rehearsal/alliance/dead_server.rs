//! The county's copy, its standby and its successors, step by step as the manual says (operate/dead-server.md and
//! operate/recovery-cases.md).

use std::fs;
use std::time::Instant;

use serde_json::Value;

use super::Alliance;
use crate::node::Environment;
use crate::rehearsal::driver::{Driver, Host};
use crate::rehearsal::population::Successor;
use crate::rehearsal::{Attempt, calendar, count, list, text};
use crate::{Node, Ports, S3, Scratch, Seat, free_port};

const COUNTY: Host = Host::County;
const SHEET: &str = "sheet.txt";

pub fn add_copy(scratch: &Scratch, clock: &Environment, county: &Node) -> S3 {
    let s3 = S3::start_for_clock(scratch, clock);
    let mut section: toml::Table = s3.section("cloud").parse().expect("TOML");
    section["off_site"][0].as_table_mut().expect("a section").remove("interval_ms");
    edit_configuration(county, |all| all.extend(section));
    s3
}

fn edit_configuration(node: &Node, change: impl FnOnce(&mut toml::Table)) {
    let file = node.directory.join("tessera.toml");
    let mut all = fs::read_to_string(&file).expect("the configuration").parse().expect("TOML");
    change(&mut all);
    fs::write(file, all.to_string()).expect("written");
}

impl Alliance {
    /// An empty machine that will get the county's address.
    fn machine(&self, name: &'static str) -> Node {
        let Node { seat, dicom, http, core, peer, .. } = *self.node(COUNTY);
        Node::existing(&self.federation.scratch, Seat { name, ..seat }, Ports { dicom, http, core, peer })
            .in_environment(&self.clock)
    }

    fn ca_file(&self) -> String {
        self.s3.as_ref().expect("the county has a copy").ca_file().display().to_string()
    }

    pub(super) fn start_standby(&self) -> Node {
        let (county, mut standby, sheet) = (self.node(COUNTY), self.machine("county-standby"), self.path(SHEET));
        county.await_status("its first copy", |status| status["off_site"][0]["copied_at"].is_u64());
        county.run(&["off-site", "sheet", "--out", &sheet]).success();
        standby.run(&["standby", "init", "--sheet", &sheet, "--ca-file", &self.ca_file()]).success();
        standby.launch();
        standby
    }

    /// The S3 server's certificate expires after a month.
    pub(super) fn remove_copy(&mut self) {
        self.s3 = None;
        edit_configuration(self.node(COUNTY), |all| drop(all.remove("off_site")));
    }

    fn await_county(&self, driver: &Driver, field: &str, is_reached: impl Fn(&Value) -> bool) -> Attempt {
        driver.retry(|| {
            let value = &self.node(COUNTY).poll_status().ok_or("the county does not answer")?[field];
            if is_reached(value) { Ok(()) } else { Err(format!("the county's {field} stay {value}")) }
        })
    }

    pub fn await_finding(&self, driver: &Driver, prefix: &str, is_raised: bool) -> Attempt {
        let has = |all: &Value| list(all).iter().any(|it| text(&it["code"]).starts_with(prefix));
        self.await_county(driver, "findings", |all| has(all) == is_raised).map_err(|it| format!("{prefix}: {it}"))
    }

    /// A failed copy's own finding says it too.
    pub fn await_uncopied(&self, driver: &Driver, is_raised: bool) -> Attempt {
        let says = |all: &Value| list(all).iter().any(|warning| text(warning).contains("not in the continuous copy"));
        self.await_county(driver, "warnings", |all| says(all) == is_raised)
    }

    /// The copy works, and a standby has reported.
    pub fn await_protection(&self, driver: &Driver) -> Attempt {
        self.await_county(driver, "off_site", |it| it[0]["failure"].is_null() && it[0]["is_behind"] == false)?;
        self.await_county(driver, "standbys", |it| it[0]["records_until"].is_string() == self.standby.is_some())
    }

    /// The copy gets all that peers have seen. A hospital that loses a published registration cannot count it, and
    /// marks its own overview as partial, which the truth allows only for the promotion.
    pub fn isolate_county(&mut self, driver: &Driver) -> Attempt {
        self.links.cut(Some(COUNTY as usize));
        let cut = calendar::utc_seconds() as u64;
        self.await_county(driver, "off_site", |it| it[0]["records_copied_at"].as_u64() > Some(cut))?;
        self.s3.iter_mut().for_each(S3::stop);
        Ok(())
    }

    /// Takes the dead server's disk away. Returns that machine, and the time of the operator's first command.
    pub fn replace_county(&mut self, driver: &Driver, successor: Successor) -> Attempt<(Node, Instant)> {
        let new = self.standby.take().unwrap_or_else(|| self.machine("county-restored"));
        driver.endpoint(COUNTY).move_to(&new);
        let mut old = std::mem::replace(&mut self.federation.nodes[COUNTY as usize], new);
        let removed = old.directory.with_extension("dead");
        fs::rename(&old.directory, &removed).expect("our own folder");
        old.directory = removed;
        if successor == Successor::Standby {
            let began = Instant::now();
            return self.attempt(COUNTY, &["standby", "promote"]).map(|_| (old, began));
        }
        self.s3.iter_mut().for_each(S3::resume);
        self.links.cut(None);
        let began = Instant::now();
        self.attempt(COUNTY, &["restore", "--sheet", &self.path(SHEET), "--ca-file", &self.ca_file()])?;
        self.federation.nodes[COUNTY as usize].start();
        Ok((old, began))
    }

    /// Until then the node may restart, and drop requests.
    pub fn await_new_keys(&mut self, driver: &Driver) -> Attempt {
        self.await_finding(driver, "takeover.keys", false)?;
        self.publish_process(driver, COUNTY);
        Ok(())
    }

    fn ask_county(&self, arguments: &[&str]) -> Attempt<Value> {
        let printed = self.attempt(COUNTY, &[arguments, &["--json"]].concat())?;
        printed.parse().map_err(|error| format!("{error}: {printed}"))
    }

    /// The status of the restore, and the studies that lack images.
    pub fn losses(&self, driver: &Driver) -> Attempt<(Value, Value)> {
        let missing = driver.retry(|| {
            let missing = self.ask_county(&["missing-images"])?;
            if missing["is_searching"] == false { Ok(missing) } else { Err(format!("the search goes on: {missing}")) }
        })?;
        Ok((self.ask_county(&["restrictions", "status"])?, missing))
    }

    /// Returns the number of objects that the county lacked.
    pub fn import_from(&self, old: &Node) -> Attempt<u64> {
        let done = self.ask_county(&["standby", "import", "--from", &old.directory.display().to_string()])?;
        if done["quarantined"] == 0 { Ok(count(&done["stored"])) } else { Err(format!("the import gives {done}")) }
    }

    /// It is refused until the node has read the ledger.
    pub fn confirm_restore(&self, driver: &Driver) -> Attempt {
        driver.retry(|| self.attempt(COUNTY, &["restrictions", "confirm", "--reason", "已核对"])).map(drop)
    }

    /// The old machine starts at another address, and must stop by itself. The first finds the fence in the copy.
    /// The second reaches only its peers. By now it has no image that the county lacks.
    pub fn bring_back(&self, driver: &Driver, old: &mut Node, successor: Successor) -> Attempt {
        driver.journal.note("the old machine returns");
        let address = || format!("127.0.0.1:{}", free_port());
        edit_configuration(old, |all| {
            ["dicom", "http", "hl7"].into_iter().for_each(|service| all[service]["listen"] = address().into());
            all["peer"]["listen"] = vec![address()].into();
            if successor == Successor::EmptyMachine {
                all["off_site"][0]["endpoint"] = format!("https://{}", address()).into();
            }
        });
        old.launch();
        let ended = driver.retry(|| old.process().ended().ok_or("the old machine keeps running".into()))?;
        if ended.code() != Some(1) || !old.directory.join("replaced.txt").exists() {
            return Err(format!("the old machine ended with {ended}, and does not say that it was replaced"));
        }
        if let imported @ 1.. = self.import_from(old)? {
            return Err(format!("the old machine had {imported} objects whose loss nothing has reported"));
        }
        self.await_finding(driver, "images.", false)?;
        self.await_protection(driver)
    }
}

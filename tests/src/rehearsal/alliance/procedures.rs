//! What the operators do during the year, step by step as the manual says.

use std::path::PathBuf;

use serde_json::json;

use super::{Alliance, clock, configure};
use crate::rehearsal::driver::{Account, Driver, Host, office};
use crate::rehearsal::oversight::directory;
use crate::rehearsal::truth::{Doctor, Exam, Site};
use crate::rehearsal::{Attempt, calendar, list, text};
use crate::{Node, Role, Seat};

impl Alliance {
    /// Returns what the command printed. A failure ends the rehearsal with a difference.
    pub(super) fn attempt(&self, host: Host, arguments: &[&str]) -> Attempt<String> {
        let done = self.node(host).run(arguments);
        match done.code {
            Some(0) => Ok(done.stdout),
            _ => Err(format!("`tessera {}` at {host}: {}{}", arguments.join(" "), done.stdout, done.stderr)),
        }
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.federation.scratch.path().join(name).display().to_string()
    }

    pub fn start(&mut self, driver: &Driver, hosts: &[Host]) {
        let nodes = self.federation.nodes.iter_mut().enumerate();
        std::thread::scope(|scope| {
            for (_, node) in nodes.filter(|(index, _)| hosts.iter().any(|host| *host as usize == *index)) {
                scope.spawn(|| node.start());
            }
        });
        hosts.iter().for_each(|host| self.publish_process(driver, *host));
    }

    pub fn stop(&mut self, driver: &Driver, host: Host) {
        driver.endpoint(host).set_process(None);
        self.federation.nodes[host as usize].kill();
    }

    fn install(&mut self, driver: &mut Driver, seat: Seat, site: Site) {
        let node = Node::init_in(&self.clock, &self.federation.scratch, seat);
        driver.endpoints.push(configure(&node, [site], &mut self.links, &driver.options));
        self.federation.nodes.push(node);
    }

    pub fn start_newcomer_alone(&mut self, driver: &mut Driver) {
        let (host, site) = (Host::Newcomer, Site::Newcomer);
        self.install(driver, Seat::new("newcomer", "NEWCOMER", Role::Member), site);
        self.start(driver, &[host]);
        driver.accounts.extend(self.add_accounts(host, &site.to_string(), &driver.options, &[Doctor::first(site)]));
        self.add_modality(host, site);
    }

    pub fn admit_newcomer(&mut self, driver: &Driver) -> Attempt {
        self.stop(driver, Host::Newcomer);
        self.admit(driver, Host::Newcomer, &[Host::Core])
    }

    /// docs/operate/federation.md, "Add a hospital".
    fn admit(&mut self, driver: &Driver, host: Host, approvers: &[Host]) -> Attempt {
        let [invitation, ticket] = ["invitation", "ticket"].map(|kind| self.path(&format!("{host}.{kind}")));
        self.attempt(Host::Core, &["invite", "--out", &invitation])?;
        self.attempt(host, &["join", "--ticket", &ticket, &invitation])?;
        approvers.iter().try_for_each(|approver| self.attempt(*approver, &["approve", &ticket]).map(drop))?;
        self.start(driver, &[host]);
        Ok(())
    }

    /// docs/operate/policies.md, "Keep images within an alliance".
    pub fn confine_images(&self) -> Attempt {
        let rules = r#"@id("allow-the-rest") permit (principal, action, resource);
            @id("within-alliance") forbid (principal, action in Action::"disclose", resource)
            when { resource in Group::"alliance:甲县医共体" }
            unless { principal in Group::"holder-alliances" || context has break_glass };"#;
        let file = self.federation.scratch.file("alliance.cedar", rules).display().to_string();
        self.attempt(Host::Core, &["policy", "propose", "provincial-rules", &file]).map(drop)
    }

    pub fn list_newcomer(&self, driver: &Driver, is_member: bool) -> Attempt {
        let (listed, alliance) = (directory::sheet(&driver.options), if is_member { "甲县医共体" } else { "" });
        let sheet = format!("{listed}{},测试新医院,,,,测试市,乙县,{alliance}\n", Site::Newcomer);
        let file = self.federation.scratch.file("sites.csv", sheet).display().to_string();
        self.attempt(Host::Core, &["directory", "import", &file]).map(drop)
    }

    /// The first steps of a site's move in docs/operate/leaving.md.
    pub fn admit_township(&mut self, driver: &mut Driver) -> Attempt {
        self.install(driver, Seat::new("town0", "TOWN0", Role::Member), Site::MOVER);
        self.node(Host::Township).configure(&[("legal_name", "'测试town0卫生院'")]);
        self.admit(driver, Host::Township, &[Host::County, Host::Core])
    }

    /// Steps 3 to 7.
    pub fn move_township(&self, driver: &mut Driver) -> Attempt {
        let (site, folder) = (Site::MOVER.to_string(), self.path("export"));
        for host in [Host::Township, Host::Core, Host::County] {
            self.federation.settle();
            self.attempt(host, &["site", "move", &site, "--to", &Host::Township.to_string()])?;
        }
        for (host, code) in [(Host::County, "handover.awaits_release"), (Host::Township, "handover.awaits_import")] {
            self.node(host).await_status(code, |status| list(&status["findings"]).iter().any(|it| it["code"] == code));
        }
        driver.redirect(Site::MOVER, Host::Township);
        self.conclude_contract(driver, [Site::County, Site::MOVER])?;
        self.attempt(Host::County, &["site", "export", &site, "--to", &folder])?;
        self.attempt(Host::Township, &["site", "import", &folder])?;
        self.add_modality(Host::Township, Site::MOVER);
        Ok(())
    }

    /// Step 9.
    pub fn release_township(&self) -> Attempt {
        let (site, folder) = (Site::MOVER.to_string(), self.path("export"));
        self.attempt(Host::County, &["site", "release", &site, "--receipt", &folder]).map(drop)
    }

    pub fn remove_city(&mut self, driver: &Driver) -> Attempt {
        self.attempt(Host::Core, &["remove", "city"])?;
        self.stop(driver, Host::City);
        Ok(())
    }

    pub fn name_custodian(&self) -> Attempt {
        for host in [Host::County, Host::Core] {
            self.attempt(host, &["site", "custodian", "city", "--custodian", "county"])?;
            self.federation.settle();
        }
        Ok(())
    }

    /// For the default term.
    pub fn conclude_contract(&self, driver: &Driver, [first, second]: [Site; 2]) -> Attempt {
        let command = format!("contract propose --with {second} --purpose consultation --hours 72");
        self.attempt(driver.host_of(first), &Vec::from_iter(command.split(' ')))?;
        let host = driver.host_of(second);
        let id = driver.retry(|| {
            let contracts = self.node(host).ask(&["contract", "list"]);
            let offered = list(&contracts).iter().find(|it| it["stage"] == "awaits-us");
            offered.map(|it| text(&it["contract"])).ok_or(format!("no contract awaits {second}: {contracts}"))
        })?;
        self.attempt(host, &["contract", "agree", &id]).map(drop)
    }

    /// Both parties renew the contract with the county, which is the only one in the partner's list of expiries.
    pub fn renew_contract(&self, partner: Host) -> Attempt {
        let expiries = self.node(partner).ask(&["expiries"]);
        let contract = list(&expiries).iter().find(|it| it["kind"] == "contract").ok_or("no contract is listed")?;
        let command = ["contract", "renew", &text(&contract["id"])];
        self.attempt(partner, &command)?;
        self.federation.settle();
        self.attempt(Host::County, &command).map(drop)
    }

    /// For the default term. Returns its secret.
    pub fn add_token(&self, name: &str) -> Attempt<String> {
        Ok(self.attempt(Host::County, &["token", "add", name])?.trim().to_owned())
    }

    pub fn revoke_token(&self, name: &str) -> Attempt {
        self.attempt(Host::County, &["token", "revoke", name]).map(drop)
    }

    pub fn renew_token(&self, name: &str) -> Attempt {
        self.attempt(Host::County, &["token", "renew", name]).map(drop)
    }

    /// An erasure is refused while the study's registration is pending.
    pub fn hide_and_erase(&self, driver: &Driver, hidden: Exam, erased: Exam) -> Attempt {
        self.attempt(Host::County, &["sensitive", "set", &hidden.uid(), "--visibility", "hidden", "--reason", "演练"])?;
        driver.retry(|| self.attempt(Host::County, &["erase", &erased.uid(), "--reason", "演练"])).map(drop)
    }

    /// Two people delete what the county has kept for 15 years (docs/operate/retention.md).
    pub fn delete_old_studies(&self, driver: &mut Driver) -> Attempt {
        let (first, second) = (office(Site::County), "county.officer");
        let added =
            self.attempt(Host::County, &["user", "add", second, "--site", "county", "--role", "privacy-officer"])?;
        let password =
            added.lines().find_map(|line| line.strip_prefix("password: ")).ok_or("no password is printed")?;
        driver.accounts.insert(second.to_owned(), Account::new(Host::County, password));
        let plan =
            driver.retry(|| driver.user(&first).post("/deletion-plans", &json!({"years": 15, "reason": "演练"})))?;
        for name in [first.as_str(), second] {
            driver.user(name).post(&format!("/deletion-plans/{}/approval", text(&plan["id"])), &json!({}))?;
        }
        driver.retry(|| {
            let plans = self.node(Host::County).ask(&["retention", "plans"]);
            list(&plans).iter().any(|it| it["state"] == "done").then_some(()).ok_or(format!("no plan is done: {plans}"))
        })
    }

    pub fn compress_county(&self) -> Attempt {
        self.attempt(Host::County, &["compression", "now"]).map(drop)
    }

    /// Stops the county's node, and returns the folder of its exported images.
    pub fn export_county(&mut self, driver: &Driver) -> Attempt<PathBuf> {
        self.stop(driver, Host::County);
        let folder = self.path("exported-images");
        self.attempt(Host::County, &["export-images", "--to", &folder]).map(|_| folder.into())
    }

    /// Makes the node repeat its slow checks at once. Their findings are compared in its status.
    pub fn run_doctor(&self, host: Host) {
        self.node(host).run(&["doctor"]);
    }

    /// The nodes restart on that day, and their operators confirm the time (docs/operate/clocks.md).
    pub fn go_to(&mut self, driver: &Driver, hosts: &[Host], day: usize) -> Attempt {
        for &host in hosts {
            self.stop(driver, host);
            clock::set_day(&mut self.federation.nodes[host as usize], day);
        }
        self.remove_copy();
        calendar::go_to(day);
        self.start(driver, hosts);
        let clock = self.node(Host::Core).ask(&["clock"]);
        if clock["state"] != "held" {
            return Err(format!("the core does not hold its clock on day {day}: {clock}"));
        }
        hosts.iter().for_each(|host| self.node(*host).confirm_clock(calendar::shift_seconds(day)));
        Ok(())
    }
}

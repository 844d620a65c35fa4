//! Runs the checks: in the background and on request in a running node, and from outside for a stopped one.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use futures::future::join_all;
use tessera_api::checks::{CheckApi, CheckResult, HealthFinding, VacantDuties};
use tessera_api::security::SecurityControl;
use tessera_api::status::{PeerShown, StatusDone};
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_base::{locked, say};
use tessera_member::backup::schedule;
use tessera_member::databases;
use tessera_member::founding::installed;
use tessera_member::internal::key_finding;
use tessera_site::finding::Finding;
use tessera_site::text::Message;
use tessera_site::{Caller, message};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::{Context, Node, configured_controls};
use crate::checks::alerts::{self, Alerts};
use crate::checks::{
    Outages, Probe, Report, StartupCheck, Verdict, backups, certificates, file_probes, found, hl7, machine,
    merge_probes, network, portal, reverted_configuration, security,
};
use crate::webhook::Webhook;

const ALERT_PAUSE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Health {
    probes: OnceLock<Vec<Arc<Probe>>>,
    /// Cancelled once the probes are set.
    started: CancellationToken,
    webhook_failure: Mutex<Option<Message>>,
}

impl Health {
    fn probes(&self) -> &[Arc<Probe>] {
        self.probes.get().map_or(&[], Vec::as_slice)
    }
}

fn port_probe(config: &Config) -> Probe {
    let config = config.clone();
    Probe::new("port", move |all| all.add(machine::ports(&config, true)))
}

fn network_probe(
    config: &Config,
    others: impl Fn() -> anyhow::Result<Vec<PeerShown>> + Send + Sync + 'static,
) -> Probe {
    let (config, runtime) = (config.clone(), Handle::current());
    let rounds = 1 + others().map_or(0, |it| it.len() / network::AT_ONCE);
    let probe = Probe::new("network", move |all| match others() {
        Ok(others) => all.add(runtime.block_on(network::checks(&config, others))),
        Err(error) => all.fail("network", &say::coded(&error)),
    });
    probe.dialling(rounds as u32)
}

/// The quick checks that need no running node.
fn check_settings(all: &mut Report, config: &Config, home: &Home, outages: &Outages) {
    all.check("configuration", || Ok(reverted_configuration(home)));
    all.add(hl7::check(config).into_iter().chain(portal::check(config)));
    all.warn("backup.failed", || Ok(schedule::coded_warning(home).filter(|_| !outages.are_backups_away())));
}

/// The checks that can be made without the node's help. `runs`: its process holds the ports and the databases.
pub async fn check_from_outside(home: &Home, runs: bool, gateways: &'static [StartupCheck]) -> Vec<CheckResult> {
    let mut all = Report::default();
    let config = match Config::read(&home.config()) {
        Ok(config) => config,
        Err(error) => {
            all.add([found("configuration", Verdict::Wrong, Message::of(&error))]);
            return all.into_results();
        }
    };
    // The check of the keys reports it if these cannot be read.
    let (joined, mut probes) = (installed(home).ok(), file_probes(&config, home, gateways));
    let others = joined.as_ref().map(|(own, genesis)| network::others_at_founding(genesis, own));
    probes.extend(others.map(|others| network_probe(&config, move || Ok(others.clone()))));
    let files = tessera_base::trust::Inventory::of(&config, home.root());
    probes.extend(certificates::probes(&config, home.root(), move || files.end_dates()));
    join_all(probes.iter().map(Probe::refresh)).await;
    let outages = Outages::of(&config, probes.iter(), &[]);
    merge_probes(&mut all, probes.iter(), &outages);
    all.add([machine::room(&config, home), machine::clock(home)].into_iter().chain(machine::ports(&config, runs)));
    check_settings(&mut all, &config, home, &outages);
    if let Ok(secrets) = home.load_secrets() {
        all.check("security", || Ok(key_finding(home, secrets.key_file.is_some(), config.is_level_3())));
    }
    if config.is_level_3() {
        all.add(security::while_stopped(&configured_controls(&config)));
    }
    if let Some((_, genesis)) = joined.filter(|_| !runs) {
        let faults = databases::faults(home, genesis.federation_id());
        all.add(faults.iter().map(|fault| found("database", Verdict::Wrong, message!("{fault:#}"))));
    }
    all.into_results()
}

impl Node {
    /// Starts the slow checks and the webhook. Call it once the node listens on all its ports.
    pub fn start_checks(self: &Arc<Self>, gateways: &'static [StartupCheck]) -> anyhow::Result<()> {
        let (member, home, supervisor) = (self.member.clone(), self.home.clone(), &self.site.supervisor);
        let others = move || {
            let own = member.node.short();
            Ok(member.peers_shown()?.into_iter().filter(|it| it.node != own).collect())
        };
        // It is repeated, because the disk may be full or the clock wrong at first.
        let first_start = Probe::new("backup", move |all| {
            all.check("backup", || backups::record_first_start(&home).map(|()| None));
        });
        let mut probes = file_probes(&self.config, &self.home, gateways);
        probes.extend([
            first_start,
            self.profile_probe(),
            self.look_probe(),
            port_probe(&self.config),
            network_probe(&self.config, others),
        ]);
        probes.extend(self.expiry_probes());
        for probe in self.health.probes.get_or_init(|| probes.into_iter().map(Arc::new).collect()) {
            supervisor.spawn("health checks", probe, Probe::run);
        }
        self.health.started.cancel();
        if let Some(webhook) = alerts::webhook(&self.config, self.home.root())? {
            supervisor.spawn("health checks", self, move |node| node.send_alerts(webhook.clone()));
        }
        Ok(())
    }

    /// Notices a level-3 profile that was configured after the node started.
    fn profile_probe(&self) -> Probe {
        let (file, mut controls) = (self.home.config(), configured_controls(&self.config));
        controls.retain(|it| it.control == SecurityControl::Profile && !it.is_met);
        Probe::new("security", move |all| {
            if !controls.is_empty() && Config::read(&file).is_ok_and(|it| it.is_level_3()) {
                all.add(security::checks(&controls));
            }
        })
    }

    async fn send_alerts(self: Arc<Self>, webhook: Webhook) -> anyhow::Result<()> {
        let (mut alerts, node) = (Alerts::open(webhook, &self.config, self.home.root()), self.clone());
        let whole = Probe::new("status", move |all| match node.status_and_report(&node.operations.caller(), false) {
            Ok((_, report)) => all.merge(report),
            Err(error) => all.fail("status", &say::coded(&error)),
        });
        loop {
            tokio::time::sleep(ALERT_PAUSE).await;
            whole.refresh().await;
            let mut findings = Vec::from_iter(whole.last().findings.into_iter().map(|it| HealthFinding::from(it.1)));
            findings.retain(|it| it.code != "webhook");
            let failure = alerts.post_changes(&findings).await.err();
            *locked(&self.health.webhook_failure) = failure.map(|error| say::coded(&error));
        }
    }

    /// Every check's result, as far as the caller may see it. Only `doctor` names weakly protected accounts.
    pub(super) fn health_report(&self, caller: &Caller, status: &StatusDone, names_accounts: bool) -> Report {
        let mut all = Report::default();
        let probes = self.health.probes().iter().map(Arc::as_ref);
        let outages = Outages::of(&self.config, probes.clone(), &status.off_site);
        merge_probes(&mut all, probes, &outages);
        check_settings(&mut all, &self.config, &self.home, &outages);
        let of_keys = key_finding(&self.home, self.member.secrets.key_file.is_some(), self.config.is_level_3());
        match self.config.is_level_3().then(|| self.controls(caller)) {
            Some(Ok(mut controls)) => {
                controls.iter_mut().filter(|_| !names_accounts).for_each(|it| it.names.clear());
                let checks = security::checks(&controls).into_iter();
                all.add(checks.filter(|check| check.verdict != Verdict::Good || of_keys.is_none()));
            }
            Some(Err(error)) => all.fail("security", &Message::of(&error)),
            None => {}
        }
        all.check("security", || Ok(of_keys));
        let failure = locked(&self.health.webhook_failure).clone();
        let undelivered = failure.map(|why| Finding::warning("webhook", message!("alerts are not delivered ({why})")));
        all.check("webhook", || {
            Ok(undelivered.map(|it| it.remedy("check the receiver, and its address under [alerts]")))
        });
        let delays = status.queues.iter().filter_map(|queue| queue.delay.clone());
        all.add(delays.map(|delay| found("delivery", Verdict::Attention, delay)));
        self.check_storage(&mut all, status);
        self.check_copies(&mut all, status, &outages);
        self.check_services(&mut all, caller);
        self.check_federation(&mut all, status);
        outages.fold_consequences(&mut all, &status.off_site, self.archive.cold());
        all.findings.retain(|(_, it)| self.may_show(caller, it));
        all.check("consultation", || Ok(self.site.overdue_critical_findings(caller)));
        all.check("consultation", || Ok(self.site.pinned_evidence().findings(caller)?));
        all
    }
}

impl CheckApi for Context {
    async fn run_checks(&self) -> tessera_api::Result<Vec<CheckResult>> {
        let (node, caller) = (self.node.clone(), self.caller.clone());
        node.health.started.cancelled().await;
        join_all(Vec::from_iter(node.health.probes().iter().map(|probe| probe.refresh()))).await;
        Ok(spawn_blocking(move || node.status_and_report(&caller, true)).await??.1.into_results())
    }

    fn vacant_duties(&self) -> tessera_api::Result<VacantDuties> {
        Ok(self.site().vacant_duties(&self.caller)?.into())
    }
}

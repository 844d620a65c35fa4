//! The checklist's tests. They change nothing, and call only addresses that the settings or the ledger name.

use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use tessera_api::Result;
use tessera_api::contracts::{ContractApi, ContractStage};
use tessera_api::recognition::CatalogueApi;
use tessera_api::setup::{SetupCheck, SetupCondition as Condition, SetupStep};
use tessera_api::status::PeerShown;
use tessera_api::storage::BackupJobOutcome;
use tessera_api::users::UserApi;
use tessera_base::config::ResultsConfig;
use tessera_base::config::address::Endpoint;
use tessera_base::http_client::HttpClient;
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_base::time::{now_ms, rfc3339};
use tessera_member::status::CERTIFICATE_LATE_MS;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::federation::is_alone;
use crate::node::{Context, Node};

const ANSWER_TIME: Duration = Duration::from_secs(5);
const CHINA_OFFSET_MS: u64 = 8 * 3_600_000;

type Checks = Result<Vec<SetupCheck>>;

fn check(condition: Condition, holds: bool) -> SetupCheck {
    SetupCheck { condition, holds, subject: String::new(), cause: None }
}

fn tested(condition: Condition, subject: &str, outcome: anyhow::Result<()>) -> SetupCheck {
    let cause = outcome.err().map(|error| say::whole(&error));
    SetupCheck { condition, holds: cause.is_none(), subject: subject.to_owned(), cause }
}

pub async fn run(context: &Context, step: SetupStep) -> Checks {
    match step {
        SetupStep::Federation => federation(&context.node).await,
        SetupStep::Https => Ok(https(&context.node).await),
        SetupStep::Devices => devices(context).await,
        SetupStep::His => his(context).await,
        SetupStep::Accounts => blocking(context, accounts).await,
        SetupStep::Recognition => blocking(context, recognition).await,
        SetupStep::Contracts => blocking(context, contracts).await,
        SetupStep::Portal => Ok(portal(&context.node).await),
        SetupStep::Backups => blocking(context, backups).await,
    }
}

async fn blocking(context: &Context, checks: fn(&Context) -> Checks) -> Checks {
    let context = context.clone();
    spawn_blocking(move || checks(&context)).await?
}

async fn connect(address: &str) -> anyhow::Result<()> {
    let address = Endpoint::parse(address).map_err(anyhow::Error::msg)?.to_string();
    timeout(ANSWER_TIME, TcpStream::connect(address)).await??;
    Ok(())
}

/// Trusts the certificates in `ca_file`, or else the system's.
async fn get(node: &Node, url: &str, ca_file: Option<&Path>) -> anyhow::Result<()> {
    let client = HttpClient::new(node.home.root(), ca_file, "/etc/ssl/certs")?;
    let request = hyper::Request::get(url).body(Vec::new())?;
    let status = timeout(ANSWER_TIME, client.send(request)).await??.status();
    anyhow::ensure!(status.is_success(), "HTTP {status}");
    Ok(())
}

async fn federation(node: &Node) -> Checks {
    if is_alone(&node.member) {
        return Ok(vec![check(Condition::Joined, false)]);
    }
    let is_fresh = node.site.base.clock.freshness_ms().is_some_and(|age| age <= CERTIFICATE_LATE_MS);
    let mut checks = vec![
        check(Condition::Admitted, node.member.standing_sentence()?.is_none()),
        check(Condition::InContact, is_fresh && node.member.ledger().progress().caught_up),
    ];
    let (mut peers, is_direct) = (node.member.peers_shown()?, node.config.peer.proxy.is_none());
    peers.retain(|it| it.node != node.member.node.short() && (it.connected || (is_direct && !it.addresses.is_empty())));
    let reaching = Vec::from_iter(peers.into_iter().map(reach_peer));
    checks.extend(join_all(reaching).await);
    Ok(checks)
}

async fn reach_peer(peer: PeerShown) -> SetupCheck {
    let mut outcome = Ok(());
    for address in &peer.addresses {
        outcome = if peer.connected { Ok(()) } else { connect(address).await };
        if outcome.is_ok() {
            break;
        }
    }
    tested(Condition::PeerReachable, &peer.sites.join(", "), outcome)
}

async fn https(node: &Node) -> Vec<SetupCheck> {
    let http = &node.config.http;
    let (Some(own), Some(origin)) = (http.tls_certificate.as_deref(), http.origin()) else {
        let has_proxy = node.config.trust.as_ref().is_some_and(|it| !it.proxies.is_empty());
        return vec![check(Condition::HttpsOn, http.guarded_by_others || has_proxy)];
    };
    let url = format!("{origin}/healthz");
    let is_trusted = get(node, &url, None).await.is_ok();
    let outcome = if is_trusted { Ok(()) } else { get(node, &url, Some(own)).await };
    // A pin ignores names, and browsers do not.
    let host = origin.trim_start_matches("https://").rsplit_once(':').map_or("", |it| it.0).trim_matches(['[', ']']);
    let outcome = outcome.and_then(|()| tessera_base::tls::check_host(&node.home.root().join(own), host));
    vec![tested(Condition::HttpsAnswers, &origin, outcome), check(Condition::CertificateTrusted, is_trusted)]
}

async fn devices(context: &Context) -> Checks {
    let (dicom, devices) = (&context.node.config.dicom, context.node.registry.list(&context.caller));
    let is_open = dicom.listen.iter().chain(&dicom.tls_listen).any(|it| !it.ip().is_loopback());
    let mut checks =
        vec![check(Condition::DicomOpen, is_open), check(Condition::DeviceRegistered, !devices.is_empty())];
    let echoes =
        Vec::from_iter(devices.iter().filter(|it| it.port.is_some()).map(|it| echo(context, it.title.to_string())));
    checks.extend(join_all(echoes).await);
    checks.extend(blocking(context, studies).await?);
    Ok(checks)
}

async fn echo(context: &Context, title: String) -> SetupCheck {
    let outcome = context.node.registry.echo(&context.caller, &title).await;
    tested(Condition::DeviceAnswers, &title, outcome.map(drop).map_err(|error| anyhow::anyhow!("{error}")))
}

fn studies(context: &Context) -> Checks {
    Ok(vec![check(Condition::StudyStored, context.node.status()?.studies > 0)])
}

async fn his(context: &Context) -> Checks {
    let mut checks = blocking(context, senders).await?;
    for destination in &context.node.config.result_destinations() {
        let outcome = reach_destination(destination).await;
        checks.push(tested(Condition::DestinationReachable, &destination.name, outcome));
    }
    Ok(checks)
}

fn senders(context: &Context) -> Checks {
    let hl7 = context.node.config.hl7.clone().unwrap_or_default();
    let now = rfc3339(context.site().base.clock.now().0);
    let has_token = context.operations.list_tokens()?.iter().any(|it| it.expires > now);
    let is_registered = has_token || !hl7.sender.is_empty();
    let mut checks = vec![check(Condition::HisRegistered, is_registered)];
    for sender in hl7.sender.iter().filter(|it| it.token.is_none()) {
        let is_open = hl7.listen.is_some_and(|it| !it.ip().is_loopback() || sender.address.is_loopback());
        checks.push(SetupCheck { subject: sender.application.clone(), ..check(Condition::Hl7Open, is_open) });
    }
    for (application, is_heard) in context.node.hl7.senders_heard() {
        checks.push(SetupCheck { subject: application.to_owned(), ..check(Condition::SenderHeard, is_heard) });
    }
    Ok(checks)
}

async fn reach_destination(destination: &ResultsConfig) -> anyhow::Result<()> {
    let address = match destination.webhook_url()? {
        Some(url) => format!("{}:{}", url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or(0)),
        None => destination.mllp.clone().unwrap_or_default(),
    };
    connect(&address).await
}

fn accounts(context: &Context) -> Checks {
    let users = context.operations.list_users()?;
    let has = |role: &str| users.iter().any(|user| !user.disabled && user.roles.iter().any(|it| it == role));
    Ok(vec![
        check(Condition::DoctorAccount, has("physician") || has("radiologist")),
        check(Condition::DeskAccount, has("registrar")),
    ])
}

fn recognition(context: &Context) -> Checks {
    let (base, site) = (&context.site().base, &context.caller.site);
    let (catalogue, now) = (context.operations.catalogue()?, rfc3339(now_ms() + CHINA_OFFSET_MS));
    let today = now.get(..10).unwrap_or_default();
    let is_listed = catalogue.accreditation.iter().any(|row| {
        [site.as_str(), "*"].contains(&row.site.as_str())
            && row.from.as_deref().is_none_or(|from| from <= today)
            && row.until.as_deref().is_none_or(|until| today <= until)
    });
    Ok(vec![
        check(Condition::Joined, !is_alone(&context.node.member)),
        check(Condition::ProtocolActive, base.ledger.has_protocol_2()?),
        check(Condition::CatalogueConfirmed, catalogue.version > 0),
        check(Condition::Accredited, catalogue.accreditation_version == 0 || is_listed),
        check(Condition::EncounterAccess, base.policy.in_force(site)?.has_encounter_access([site; 2])),
        check(Condition::CrosswalkLoaded, context.site().identity.identities.has_rows()?),
    ])
}

fn contracts(context: &Context) -> Checks {
    let contracts = context.operations.contracts()?;
    let has = |stage: ContractStage| contracts.iter().any(|it| it.stage == stage);
    Ok(vec![
        check(Condition::ContractInForce, has(ContractStage::InForce)),
        check(Condition::ContractsAnswered, !has(ContractStage::AwaitsUs)),
    ])
}

async fn portal(node: &Node) -> Vec<SetupCheck> {
    let Some(portal) = &node.config.portal else { return vec![check(Condition::PortalOn, false)] };
    // Any web server has a first page, but only the portal has this file.
    let url = format!("{}/portal.css", portal.public_url.trim_end_matches('/'));
    let outcome = get(node, &url, None).await;
    // The client passes a TLS error on as text.
    let is_untrusted = outcome.as_ref().is_err_and(|error| error.to_string().contains("invalid peer certificate"));
    let condition = if is_untrusted { Condition::PortalTrusted } else { Condition::PortalAnswers };
    vec![tested(condition, &portal.public_url, outcome)]
}

fn backups(context: &Context) -> Checks {
    let (summary, jobs) = (context.node.backup_jobs.summary(), context.node.backup_jobs.list());
    let is_made = summary.failure.is_none() && !summary.kept.is_empty();
    let is_drilled = jobs
        .iter()
        .any(|it| matches!(it.outcome, BackupJobOutcome::Drilled { .. } | BackupJobOutcome::Verified { .. }));
    Ok(vec![
        check(Condition::BackupScheduled, summary.is_scheduled),
        SetupCheck { cause: summary.failure, ..check(Condition::BackupMade, is_made) },
        check(Condition::BackupDrilled, is_drilled),
    ])
}

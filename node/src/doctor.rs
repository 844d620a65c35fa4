//! `tessera doctor`: what keeps a node from working, and what to do about it.
//!
//! It looks from outside, whether the node runs or not, and changes nothing: configuration, keys, room, clock, the places
//! where the node listens, its standing in the federation, and whether the others' names and ports can be reached from this
//! machine. What is wrong comes with what to do.
//! Not here: what the running node notices by itself, which `status` says and this repeats.

mod hl7;
mod index_keys;
mod portal;
mod security;
mod setup;

use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::ensure;
use futures::{StreamExt, stream};
use serde::{Serialize, Serializer};
use tessera_api as api;
use tessera_api::client::call;
use tessera_api::membership::NodeRole;
use tessera_api::status::{PeerShown, RelayShown, RelayState, StatusDone};
use tessera_base::config::{Config, is_everywhere};
use tessera_base::home::{Home, Secrets};
use tessera_base::say;
use tessera_base::say::say;
use tessera_consensus::wire::v1::{Genesis, SignedJoin};
use tessera_federation::blind::SealingKey;
use tessera_federation::net::proxy::{self, Proxy};
use tessera_member::databases;
use tessera_member::founding::installed;
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::rocks::EngineOptions;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use crate::cli;
use crate::locale::{column, localised};

/// How long a name server, or another node, may take to answer.
const ANSWER_TIME: Duration = Duration::from_secs(3);
/// The same for this node, about itself.
const STATUS_TIME: Duration = Duration::from_secs(10);
/// Others that are dialled at a time.
const AT_ONCE: usize = 32;
/// Others that are named; of more it is said how many they are.
const NAMED_MAX: usize = 10;
const CORE_LISTEN: &str = "[core] listen";
/// Clocks may differ by so much.
const CLOCK_SKEW: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Finding {
    Good,
    Attention,
    Wrong,
}

#[derive(Debug, Serialize)]
struct Check {
    check: &'static str,
    finding: Finding,
    #[serde(flatten, serialize_with = "english_and_coded")]
    says: Message,
}

fn english_and_coded<S: Serializer>(says: &Message, out: S) -> Result<S::Ok, S::Error> {
    serde_json::json!({ "says": says.as_str(), "coded_says": says }).serialize(out)
}

fn found(check: &'static str, finding: Finding, says: impl Into<Message>) -> Check {
    Check { check, finding, says: says.into() }
}

pub async fn run(options: cli::Doctor) -> anyhow::Result<()> {
    let checks = examine(&Home::new(&options.dir.dir)).await;
    if options.json {
        say::json(&checks)?;
    } else {
        for Check { check, finding, says } in &checks {
            let mark = match finding {
                Finding::Good => "ok",
                Finding::Attention => "WARN",
                Finding::Wrong => "FAIL",
            };
            // `room` is a released JSON value.
            let check = if *check == "room" { "disk" } else { check };
            say!("{}  {} {}", column(mark, 4), column(check, 14), localised(says));
        }
    }
    let wrong = checks.iter().filter(|check| check.finding == Finding::Wrong).count();
    ensure!(wrong == 0, localised(&message!("{wrong} of {} checks failed", checks.len())));
    let warnings = checks.iter().filter(|check| check.finding == Finding::Attention).count();
    ensure!(
        !options.strict || warnings == 0,
        localised(&message!("{warnings} of {} checks gave warnings (--strict)", checks.len()))
    );
    Ok(())
}

async fn examine(home: &Home) -> Vec<Check> {
    let config = match Config::read(&home.config()) {
        Ok(config) => config,
        Err(error) => return vec![found("configuration", Finding::Wrong, Message::of(&error))],
    };
    let mut checks = vec![found("configuration", Finding::Good, home.config().display().to_string())];
    let known = home.load_secrets().map_err(anyhow::Error::from).and_then(|keys| Ok((keys, installed(home)?)));
    let (own, genesis) = match known {
        Ok((keys, (own, genesis))) => {
            checks.push(keys_of(&keys, &own));
            (own, genesis)
        }
        Err(error) => {
            checks.push(found("keys", Finding::Wrong, message!("{error:#}")));
            return checks;
        }
    };
    checks.push(room(home, config.archive.free_bytes_min.max(EngineOptions::default().reserve_bytes)));
    checks.push(clock(home));
    let unusable = tessera_gateways::monitoring::check_files(&config, home.root()).err();
    checks.extend(unusable.map(|error| found("monitoring", Finding::Wrong, say::coded(&error))));
    let unusable = tessera_services::results::destinations(&config, home.root()).err();
    checks.extend(unusable.map(|error| found("results", Finding::Wrong, say::coded(&error))));
    let unusable = tessera_services::hl7::acceptor(&config, home.root()).err();
    checks.extend(unusable.map(|error| found("hl7", Finding::Wrong, say::coded(&error))));
    checks.extend(hl7::check(&config));
    checks.extend(portal::check(&config, home.root()));
    let status = ask(&home.socket()).await;
    checks.extend(places(&config).into_iter().map(|(key, place)| (key, place, status.is_some())).map(listens));
    checks.extend(security::checks(&config, &home.socket()).await);
    let others = match status {
        Some(Ok(status)) => {
            checks.push(found("node", Finding::Good, "running and responding"));
            checks.extend(index_keys::checks(&status));
            checks.extend(status.relays.iter().cloned().map(relay));
            checks.extend(
                status.warning_messages().into_iter().map(|warning| found("node", Finding::Attention, warning)),
            );
            let delays = status.queues.into_iter().filter_map(|queue| queue.delay);
            checks.extend(delays.map(|delay| found("delivery", Finding::Attention, delay)));
            status.peers.into_iter().filter(|peer| peer.name != own.join.name).collect()
        }
        Some(Err(why)) => {
            let says = message!("running, but the status request failed: {why}. Check its log and restart it");
            checks.push(found("node", Finding::Wrong, says));
            others_at_founding(&genesis, &own)
        }
        None => {
            let says = "not running: start it with `tessera node`, then run this again to check its membership status";
            checks.push(found("node", Finding::Attention, says));
            let faults = databases::faults(home, genesis.federation_id());
            checks.extend(faults.iter().map(|fault| found("database", Finding::Wrong, message!("{fault:#}"))));
            others_at_founding(&genesis, &own)
        }
    };
    let others = setup::with_known_addresses(&config, others);
    checks.extend(setup::checks(&config, &others).await);
    checks.extend(needs_relays(&config, &others));
    match config.peer.way_out() {
        Ok(proxy) => checks.extend(network(others, proxy).await),
        Err(error) => checks.push(found("proxy", Finding::Wrong, message!("{error:#}"))),
    }
    checks
}

/// What the node says of itself, or why it does not; `None`: it does not run.
async fn ask(socket: &Path) -> Option<Result<StatusDone, Message>> {
    let is_absent = |error: &io::Error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused);
    match timeout(STATUS_TIME, call(socket, api::status::status(), |_| {})).await {
        Ok(Ok(status)) => Some(Ok(status)),
        Ok(Err(error)) if error.downcast_ref().is_some_and(is_absent) => None,
        Ok(Err(error)) => Some(Err(message!("{error:#}"))),
        Err(_) => Some(Err(message!("timed out after {} s", STATUS_TIME.as_secs()))),
    }
}

fn keys_of(keys: &Secrets, own: &SignedJoin) -> Check {
    let stated = &own.join.keys;
    let here = [keys.command.public(), keys.checkpoint.public(), keys.transport.public()];
    let is_stated = here.map(|key| [stated.command, stated.checkpoint, stated.transport].contains(&key));
    let has_changed = is_stated == [false; 3] && SealingKey::from_seed(&keys.sealing).public() == stated.sealing;
    match is_stated {
        [true, true, true] => found("keys", Finding::Good, "the keys match those with which this node joined"),
        _ if has_changed => found("keys", Finding::Good, "the keys were rotated after this node joined"),
        _ => {
            let says = "the keys do not match those registered in the federation: restore secrets.json, \
                        core/checkpoint.key and federation/join from the same backup, or run `tessera join --anew`";
            found("keys", Finding::Wrong, says)
        }
    }
}

fn room(home: &Home, least: u64) -> Check {
    let directory = home.pixels();
    let at = if directory.exists() { directory } else { home.config() };
    match rustix::fs::statvfs(&at) {
        Ok(disk) => {
            let free = disk.f_bavail.saturating_mul(disk.f_frsize);
            let says = message!("{:.1} GB free for images", free as f64 / 1e9);
            match free >= least {
                true => found("room", Finding::Good, says),
                false => {
                    let says = message!(
                        "{says}, below the {:.1} GB required to accept new images: free up space, or lower [archive] \
                         free_bytes_min",
                        least as f64 / 1e9
                    );
                    found("room", Finding::Wrong, says)
                }
            }
        }
        Err(error) => found("room", Finding::Wrong, message!("{}: {error}", at.display())),
    }
}

/// A clock that is behind what the node has written was set back. Whether it agrees with the others' the running node knows.
fn clock(home: &Home) -> Check {
    let written = |path: &Path| path.metadata().and_then(|found| found.modified()).ok();
    let newest = [home.database(), home.join_command(), home.config()].iter().filter_map(|path| written(path)).max();
    let ahead = newest.and_then(|newest| newest.duration_since(SystemTime::now()).ok());
    match ahead.filter(|ahead| *ahead > CLOCK_SKEW) {
        None => found("clock", Finding::Good, "not behind the node's last write"),
        Some(ahead) => {
            let says = message!(
                "the system clock is at least {} s behind the node's last write: correct it, and synchronise it with \
                 a time server (chrony)",
                ahead.as_secs()
            );
            found("clock", Finding::Wrong, says)
        }
    }
}

/// A host's name or address, and a port.
type Place = (String, u16);

/// Where the node listens, by the configuration's keys.
fn places(config: &Config) -> Vec<(&'static str, Place)> {
    let fixed = [
        ("[dicom] listen", config.dicom.listen),
        ("[dicom] tls_listen", config.dicom.tls_listen),
        ("[http] listen", config.http.listen),
        ("[monitoring] listen", config.monitoring.as_ref().and_then(|it| it.listen)),
        ("[hl7] listen", config.hl7.as_ref().and_then(|it| it.listen)),
        ("[portal] listen", config.portal.as_ref().map(|it| it.listen)),
        (CORE_LISTEN, config.core.listen),
    ];
    let fixed = fixed
        .into_iter()
        .filter_map(|(key, at)| Some((key, at?)))
        .map(|(key, at)| (key, (at.ip().to_string(), at.port())));
    let peers = config.peer.sockets().map(|at| ("[peer] listen", (at.ip().to_string(), at.port())));
    fixed.chain(peers).collect()
}

/// The host and the TCP port of a libp2p address.
fn place_of(address: &str) -> Option<Place> {
    proxy::place_of(&address.parse().ok()?)
}

/// A place must be taken while the node runs, and free while it does not.
fn listens((key, (host, port), runs): (&'static str, Place, bool)) -> Check {
    let at = format!("{key} {host}:{port}");
    if port == 0 {
        return found("port", Finding::Good, message!("{at}: any free port"));
    }
    let taken = TcpListener::bind((host.as_str(), port));
    match (taken.map_err(|error| error.kind()), runs) {
        (Ok(_), false) => found("port", Finding::Good, message!("{at} is free")),
        (Err(ErrorKind::AddrInUse), true) => found("port", Finding::Good, message!("{at} is in use, as expected")),
        (Ok(_), true) if key == CORE_LISTEN => {
            found("port", Finding::Good, message!("{at} is free: the node listens on it only while it is in the core"))
        }
        (Ok(_), true) => found(
            "port",
            Finding::Wrong,
            message!("{at}: nothing is listening although the node is running; see its log"),
        ),
        (Err(ErrorKind::AddrInUse), false) => {
            let says = message!(
                "{at} is in use by another program: find it with `ss -ltnp 'sport = :{port}'` and stop it, or change \
                 {key}"
            );
            found("port", Finding::Wrong, says)
        }
        (Err(ErrorKind::PermissionDenied), true) => {
            found("port", Finding::Good, message!("{at} is a privileged port, which this user cannot check"))
        }
        (Err(ErrorKind::PermissionDenied), false) => {
            let says = message!(
                "{at}: ports below 1024 require privileges: set AmbientCapabilities=CAP_NET_BIND_SERVICE in the \
                 service unit, or use another port"
            );
            found("port", Finding::Wrong, says)
        }
        (Err(ErrorKind::AddrNotAvailable), _) => {
            found("port", Finding::Wrong, message!("{at}: this machine does not have that address; change {key}"))
        }
        (Err(kind), _) => found("port", Finding::Wrong, message!("{at}: {kind}")),
    }
}

/// How it stands with a relay that the configuration names, as the running node has found out.
fn relay(relay: RelayShown) -> Check {
    let RelayShown { name, state, why } = relay;
    match state {
        RelayState::Held => found("relay", Finding::Good, message!("other nodes reach this node through {name}")),
        RelayState::Spare => {
            found("relay", Finding::Good, message!("{name} is on standby in case another relay fails"))
        }
        RelayState::Failed => found("relay", Finding::Attention, message!("{}: {why}", Message::verbatim(name))),
    }
}

/// Two that nobody can dial can't reach each other.
fn needs_relays(config: &Config, others: &[PeerShown]) -> Option<Check> {
    let hidden = others.iter().filter(|other| other.addresses.is_empty() && other.role != NodeRole::Observer).count();
    (hidden > 0 && config.peer.listen.is_empty() && config.peer.relays.is_empty()).then(|| {
        let says = message!(
            "neither this node nor {hidden} others accept inbound connections, so they cannot fetch from it: set \
             relays under [peer] to hospitals that relay for this node"
        );
        found("relay", Finding::Attention, says)
    })
}

fn others_at_founding(genesis: &Genesis, own: &SignedJoin) -> Vec<PeerShown> {
    let others = genesis.joins.iter().filter(|join| join.node_id() != own.node_id());
    let other = |join: &SignedJoin| PeerShown {
        name: join.join.name.clone(),
        role: join.join.role.into(),
        addresses: join.join.peer_addresses.clone(),
        ..PeerShown::default()
    };
    others.map(other).collect()
}

/// Those with whom there is no connection are dialled, as far as they can be.
async fn network(others: Vec<PeerShown>, proxy: Option<Proxy>) -> Vec<Check> {
    let all = others.len();
    let connected = others.iter().filter(|other| other.connected).count();
    let dialled: Vec<PeerShown> =
        others.into_iter().filter(|other| !other.connected && !other.addresses.is_empty()).collect();
    let count = dialled.len();
    let answers: Vec<(String, Result<(), Message>)> = stream::iter(dialled)
        .map(|other| (other, proxy.clone()))
        .map(|(other, proxy)| async move { (other.name, reach(&other.addresses, proxy.as_ref()).await) })
        .buffer_unordered(AT_ONCE)
        .collect()
        .await;
    let mut unreachable: Vec<(String, Message)> =
        answers.into_iter().filter_map(|(name, answer)| Some((name, answer.err()?))).collect();
    unreachable.sort();
    let reached = connected + count - unreachable.len();
    let summary = message!("{all} other nodes: {connected} connected, {} more reachable", reached - connected);
    let alone = reached == 0 && !unreachable.is_empty();
    let finding = if alone { Finding::Wrong } else { Finding::Good };
    let mut checks = vec![found("network", finding, if all == 0 { "no other nodes yet".into() } else { summary })];
    let left = unreachable.len().saturating_sub(NAMED_MAX);
    let named = unreachable.into_iter().take(NAMED_MAX);
    checks.extend(
        named.map(|(name, why)| found("network", Finding::Attention, message!("{}: {why}", Message::verbatim(name)))),
    );
    if left > 0 {
        checks.push(found("network", Finding::Attention, message!("{left} more nodes are unreachable")));
    }
    if alone && proxy.is_none() && ["https_proxy", "HTTPS_PROXY"].iter().any(|name| std::env::var_os(name).is_some()) {
        let says = "this machine uses a web proxy: set proxy under [peer], or have outbound TCP connections to the \
                    addresses above allowed";
        checks.push(found("proxy", Finding::Attention, says));
    }
    checks
}

/// Whether one of these addresses answers; else what is wrong with the last.
async fn reach(addresses: &[String], proxy: Option<&Proxy>) -> Result<(), Message> {
    let mut last = Ok(());
    for address in addresses {
        last = dial(address, proxy).await;
        if last.is_ok() {
            return last;
        }
    }
    last
}

async fn dial(address: &str, proxy: Option<&Proxy>) -> Result<(), Message> {
    let place = place_of(address).filter(|(host, _)| !is_everywhere(host));
    let (host, port) = place.ok_or_else(|| message!("{address} is not a dialable address"))?;
    if let Some(proxy) = proxy.filter(|proxy| proxy.leads_to(&host)) {
        return setup::through_proxy(proxy, &host, port, setup::HANDSHAKE_TIMEOUT).await;
    }
    let found = match timeout(ANSWER_TIME, lookup_host((host.as_str(), port))).await {
        Err(_) => return Err(message!("DNS lookup of {host} timed out: check /etc/resolv.conf")),
        Ok(Err(error)) => return Err(message!("cannot resolve {host} ({error}): check /etc/resolv.conf")),
        Ok(Ok(found)) => found.collect::<Vec<_>>(),
    };
    match timeout(ANSWER_TIME, TcpStream::connect(&found[..])).await {
        Ok(Ok(_)) => Ok(()),
        Err(_) => {
            Err(message!("connection to {host}:{port} timed out: the host is down, or a firewall blocks that port"))
        }
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
            Err(message!("connection to {host}:{port} refused: that node is not running, or its address has changed"))
        }
        Ok(Err(error)) => Err(message!("{host}:{port}: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn addresses_of_peers_name_a_host_and_a_port() {
        for (address, expected) in [
            ("/ip4/10.0.0.7/tcp/4400", Some(("10.0.0.7", 4400))),
            ("/ip6/fd00::7/tcp/443", Some(("fd00::7", 443))),
            ("/dns4/county-b.example/tcp/443/p2p-circuit", Some(("county-b.example", 443))),
            ("/ip4/10.0.0.7/udp/4400", None),
            ("county-b.example:443", None),
        ] {
            assert_eq!(place_of(address), expected.map(|(host, port)| (host.to_owned(), port)), "{address}");
        }
    }

    #[test]
    fn a_port_is_free_before_the_node_runs_and_taken_afterwards() {
        let listener = TcpListener::bind(tessera_base::ports::reserve().expect("a port")).expect("a listener");
        let port = listener.local_addr().expect("an address").port();
        let look = |runs| listens(("[http] listen", ("127.0.0.1".into(), port), runs));
        let taken = look(false);
        assert_eq!(taken.finding, Finding::Wrong);
        assert!(taken.says.as_str().contains(&format!("sport = :{port}")), "{}", taken.says);
        assert_eq!(look(true).finding, Finding::Good);
        drop(listener);
        assert_eq!((look(false).finding, look(true).finding), (Finding::Good, Finding::Wrong));
        let core = listens((CORE_LISTEN, ("127.0.0.1".into(), port), true));
        assert_eq!(core.finding, Finding::Good, "who has no seat in the core opens nothing");
        let elsewhere = listens(("[http] listen", ("192.0.2.1".into(), port), false));
        assert!(elsewhere.says.as_str().contains("does not have that address"), "{}", elsewhere.says);
    }

    #[test]
    fn relays_are_named_with_what_is_wrong_and_missed_where_they_are_needed() {
        let say = |state| relay(RelayShown { name: "a".into(), state, why: "it is off".into() });
        assert_eq!([say(RelayState::Held).finding, say(RelayState::Spare).finding], [Finding::Good; 2]);
        assert_eq!(
            (say(RelayState::Failed).finding, say(RelayState::Failed).says.as_str()),
            (Finding::Attention, "a: it is off")
        );
        let config = |peer: &str| {
            let text = format!("name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n[peer]\n{peer}");
            toml::from_str::<Config>(&text).expect("a configuration")
        };
        let others = [
            PeerShown::default(),
            PeerShown { addresses: vec!["/ip4/10.0.0.7/tcp/443".into()], ..PeerShown::default() },
        ];
        let needs = |peer: &str, others: &[PeerShown]| needs_relays(&config(peer), others).is_some();
        assert!(needs("", &others));
        assert!(!needs("", &others[1..]) && !needs("relays = ['b']", &others));
        assert!(!needs("listen = ['/ip4/0.0.0.0/tcp/443']", &others));
    }

    #[tokio::test]
    async fn a_node_that_does_not_answer_is_not_taken_for_one_that_does_not_run() {
        let directory = tempfile::tempdir().expect("a directory");
        let socket = directory.path().join("node.sock");
        assert!(ask(&socket).await.is_none(), "there never was one");
        let listener = tokio::net::UnixListener::bind(&socket).expect("a socket");
        let (answer, _) = tokio::join!(ask(&socket), async { drop(listener.accept().await) });
        assert!(matches!(answer, Some(Err(_))), "{answer:?}");
        drop(listener);
        assert!(ask(&socket).await.is_none(), "it has ended and left its socket");
    }

    #[tokio::test]
    async fn who_cannot_be_reached_is_named_with_the_reason() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let open = format!("/ip4/127.0.0.1/tcp/{}", listener.local_addr().expect("an address").port());
        let other = |name: &str, addresses: &[&str], connected| PeerShown {
            name: name.into(),
            addresses: addresses.iter().map(|address| (*address).to_owned()).collect(),
            connected,
            ..PeerShown::default()
        };
        let closed = "/ip4/127.0.0.1/tcp/1";
        let some = network(
            vec![
                other("a", &[closed, &open], false),
                other("b", &[closed], false),
                other("c", &[], true),
                other("d", &[], false),
            ],
            None,
        );
        let some = some.await;
        assert_eq!(some[0].says.as_str(), "4 other nodes: 1 connected, 1 more reachable");
        assert!(some[1].says.as_str().starts_with("b: connection to 127.0.0.1:1 refused"), "{some:?}");
        assert_eq!((some.len(), some[0].finding), (2, Finding::Good));
        let none = network(vec![other("b", &[closed], false)], None).await;
        assert_eq!(none[0].finding, Finding::Wrong, "{none:?}");
        assert_eq!(network(Vec::new(), None).await[0].finding, Finding::Good);
    }
}

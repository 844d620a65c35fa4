//! Checks whether this machine reaches the other nodes, and they reach it.

use std::io::ErrorKind;

use futures::{StreamExt, stream};
use tessera_api::membership::NodeRole;
use tessera_api::status::{PeerShown, RelayShown, RelayState};
use tessera_base::config::{Config, is_everywhere};
use tessera_consensus::wire::v1::{Genesis, SignedJoin};
use tessera_federation::net::proxy::{self, Proxy};
use tessera_site::message;
use tessera_site::text::Message;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use super::{ANSWER_TIME, Check, NAMED_MAX, Verdict, found, setup};

/// Others that are dialled at a time.
pub const AT_ONCE: usize = 32;

pub async fn checks(config: &Config, others: Vec<PeerShown>) -> Vec<Check> {
    let others = setup::with_known_addresses(config, others);
    let mut checks = setup::checks(config, &others).await;
    checks.extend(needs_relays(config, &others));
    match config.peer.way_out() {
        Ok(proxy) => checks.extend(network(others, proxy).await),
        Err(error) => checks.push(found("proxy", Verdict::Wrong, message!("{error:#}"))),
    }
    checks
}

/// The host and the TCP port of a libp2p address.
fn place_of(address: &str) -> Option<(String, u16)> {
    proxy::place_of(&address.parse().ok()?)
}

/// How it stands with a relay that the configuration names, as the running node has found out.
pub fn relay(relay: RelayShown) -> Check {
    let RelayShown { name, state, why } = relay;
    match state {
        RelayState::Held => found("relay", Verdict::Good, message!("other nodes reach this node through {name}")),
        RelayState::Spare => {
            found("relay", Verdict::Good, message!("{name} is on standby in case another relay fails"))
        }
        RelayState::Failed => found("relay", Verdict::Attention, message!("{}: {why}", Message::verbatim(name))),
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
        found("relay", Verdict::Attention, says)
    })
}

pub fn others_at_founding(genesis: &Genesis, own: &SignedJoin) -> Vec<PeerShown> {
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
    let verdict = if alone { Verdict::Wrong } else { Verdict::Good };
    let mut checks = vec![found("network", verdict, if all == 0 { "no other nodes yet".into() } else { summary })];
    let left = unreachable.len().saturating_sub(NAMED_MAX);
    let named = unreachable.into_iter().take(NAMED_MAX);
    checks.extend(
        named.map(|(name, why)| found("network", Verdict::Attention, message!("{}: {why}", Message::verbatim(name)))),
    );
    if left > 0 {
        checks.push(found("network", Verdict::Attention, message!("{left} more nodes are unreachable")));
    }
    if alone && proxy.is_none() && ["https_proxy", "HTTPS_PROXY"].iter().any(|name| std::env::var_os(name).is_some()) {
        let says = "this machine uses a web proxy: set proxy under [peer], or have outbound TCP connections to the \
                    addresses above allowed";
        checks.push(found("proxy", Verdict::Attention, says));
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
    use std::net::{Ipv4Addr, TcpListener};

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
    fn relays_are_named_with_what_is_wrong_and_missed_where_they_are_needed() {
        let say = |state| relay(RelayShown { name: "a".into(), state, why: "it is off".into() });
        assert_eq!([say(RelayState::Held).verdict, say(RelayState::Spare).verdict], [Verdict::Good; 2]);
        assert_eq!(
            (say(RelayState::Failed).verdict, say(RelayState::Failed).says.as_str()),
            (Verdict::Attention, "a: it is off")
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
        assert_eq!((some.len(), some[0].verdict), (2, Verdict::Good));
        let none = network(vec![other("b", &[closed], false)], None).await;
        assert_eq!(none[0].verdict, Verdict::Wrong, "{none:?}");
        assert_eq!(network(Vec::new(), None).await[0].verdict, Verdict::Good);
    }
}

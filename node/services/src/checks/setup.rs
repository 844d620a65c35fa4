//! Checks for set-up mistakes with which a node runs but does not connect.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use futures::future::join_all;
use tessera_api::membership::NodeRole;
use tessera_api::status::PeerShown;
use tessera_base::config::Config;
use tessera_base::config::address::{Endpoint, known, multiaddress, overlap};
use tessera_federation::net::HANDSHAKE_TIMEOUT_MS;
use tessera_federation::net::proxy::Proxy;
use tessera_site::message;
use tessera_site::text::Message;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use super::{ANSWER_TIME, Check, Verdict, found};

pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(HANDSHAKE_TIMEOUT_MS);
/// What both ends of a libp2p connection send first (multistream-select).
const GREETING: &[u8; 20] = b"\x13/multistream/1.0.0\n";
/// The state of a listening socket in `/proc/net/tcp`.
const LISTENING: &str = "0A";

/// Adds the addresses from the configuration, which the genesis of a stopped node does not have.
pub fn with_known_addresses(config: &Config, mut others: Vec<PeerShown>) -> Vec<PeerShown> {
    for other in &mut others {
        let known = known(&config.peer.known_addresses, &other.name).map(|at| at.to_string());
        let all: Vec<String> = other.addresses.iter().cloned().chain(known).collect();
        other.addresses.clear();
        for address in all.iter().map(|address| multiaddress(address)) {
            if !other.addresses.contains(&address) {
                other.addresses.push(address);
            }
        }
    }
    others
}

/// The TCP sockets on which any program of this machine listens.
pub fn listeners() -> Vec<SocketAddr> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(|path| std::fs::read_to_string(path).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines().filter_map(listener)).collect()
}

pub async fn checks(config: &Config, others: &[PeerShown]) -> Vec<Check> {
    let listeners = listeners();
    let mut checks: Vec<Check> = config.peer.sockets().filter_map(|own| shared_port(own, &listeners)).collect();
    checks.extend(addresses(config, others));
    if config.core.listen.is_some() {
        let core = others.iter().filter(|other| other.role == NodeRole::Core);
        let measured = join_all(core.map(|other| async move { Some((round_trip(other).await?, &other.name)) })).await;
        let longest = measured.into_iter().flatten().max();
        checks.extend(longest.and_then(|(time, name)| distance(name, time, config.core.round_trip_ms)));
    }
    checks
}

/// The local address in a line of `/proc/net/tcp` or `tcp6`, if that socket listens.
fn listener(line: &str) -> Option<SocketAddr> {
    let [_, local, _, LISTENING, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else { return None };
    let (ip, port) = local.split_once(':')?;
    // The kernel prints each four bytes as a number in its own byte order.
    let word = |at: usize| Some(u32::from_str_radix(ip.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    let ip = match ip.len() {
        8 => IpAddr::from(word(0)?),
        _ => IpAddr::from(<[u8; 16]>::try_from([word(0)?, word(8)?, word(16)?, word(24)?].concat()).ok()?),
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

fn shared_port(own: SocketAddr, listeners: &[SocketAddr]) -> Option<Check> {
    let count = listeners.iter().filter(|listener| overlap(own, **listener)).count();
    (count > 1).then(|| {
        let says = message!(
            "[peer] listen {own} is shared by {count} nodes or programs, so each gets only some of its connections: \
             find them with `ss -ltnp 'sport = :{}'`, and give each node its own port",
            own.port()
        );
        found("port", Verdict::Wrong, says)
    })
}

fn addresses(config: &Config, others: &[PeerShown]) -> Vec<Check> {
    let endpoints = |all: &[String]| all.iter().filter_map(|text| Endpoint::parse(text).ok()).collect::<Vec<_>>();
    let own = endpoints(&config.peer.announced());
    let shared = others.iter().filter_map(|other| {
        let shared = endpoints(&other.addresses).into_iter().find(|theirs| own.contains(theirs))?;
        Some(message!("this node and {} both announce {shared}: change [peer] at one of them", other.name))
    });
    let mut faults: Vec<Message> = shared.collect();
    if !others.is_empty() && others.iter().all(|other| other.addresses.is_empty() && !other.connected) && own.is_empty()
    {
        let says = "no node has a peer address, so none can connect: set listen and announce under [peer] at the \
                    core nodes, and restart them";
        faults.push(says.into());
    }
    faults.into_iter().map(|says| found("address", Verdict::Wrong, says)).collect()
}

/// The shortest of three TCP handshakes, each of which takes one round trip.
async fn round_trip(other: &PeerShown) -> Option<Duration> {
    let Endpoint { host, port } = Endpoint::parse(other.addresses.first()?).ok()?;
    let address = timeout(ANSWER_TIME, lookup_host((host, port))).await.ok()?.ok()?.next()?;
    let connect = |_| async move {
        let began = Instant::now();
        timeout(ANSWER_TIME, TcpStream::connect(address)).await.ok()?.ok().map(|_| began.elapsed())
    };
    join_all((0..3).map(connect)).await.into_iter().flatten().min()
}

/// Heartbeats time out at one and a half times the setting.
fn distance(name: &str, round_trip: Duration, setting_ms: u64) -> Option<Check> {
    let ms = round_trip.as_millis();
    (ms * 4 > u128::from(setting_ms) * 5).then(|| {
        let says = message!(
            "a round trip to the core node {name} takes {ms} ms, but [core] round_trip_ms is {setting_ms}: raise it \
             at every core node, or the core may lose its leader"
        );
        found("network", Verdict::Attention, says)
    })
}

/// Whether a peer connection through the proxy is set up within `limit`. The node's handshake follows the proxy's
/// answer and takes two round trips.
pub async fn through_proxy(proxy: &Proxy, host: &str, port: u16, limit: Duration) -> Result<(), Message> {
    let began = Instant::now();
    let probe = async {
        let mut stream = proxy.connect(host, port).await.map_err(|error| error.to_string())?;
        let connected = Instant::now();
        let greeted = async {
            stream.write_all(GREETING).await?;
            stream.read_exact(&mut [0; GREETING.len()]).await
        };
        greeted.await.map_err(|error| message!("the proxy opened a tunnel to {host}:{port}, but it broke: {error}"))?;
        Ok::<_, Message>(began.elapsed() + connected.elapsed())
    };
    match timeout(limit, probe).await {
        Ok(Ok(needed)) if needed < limit => Ok(()),
        Ok(Err(why)) => Err(why),
        _ => Err(message!(
            "a connection through the proxy to {host}:{port} takes longer than the handshake timeout of {} s, so the \
             node gives up: have the proxy's operator exempt that address from scanning and throttling, or list it \
             in proxy_not_for under [peer] if it can be reached directly",
            limit.as_secs()
        )),
    }
}

#[cfg(test)]
mod tests {
    use socket2::{Domain, Socket, Type};
    use tokio::net::TcpListener;

    use super::*;

    fn config(peer: &str) -> Config {
        let text = format!("name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n[peer]\n{peer}");
        toml::from_str(&text).expect("a configuration")
    }

    #[tokio::test]
    async fn a_second_listener_on_the_peer_port_is_noticed() {
        let listen = |port: u16| {
            let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
            socket.set_reuse_port(true).expect("as libp2p does");
            socket.bind(&SocketAddr::from(([127, 0, 0, 1], port)).into()).expect("a port");
            socket.listen(1).expect("it listens");
            std::net::TcpListener::from(socket)
        };
        let first = listen(0);
        let address = first.local_addr().expect("an address");
        let config = config(&format!("listen = ['{address}']"));
        assert!(checks(&config, &[]).await.is_empty());
        let _second = listen(address.port());
        let found = checks(&config, &[]).await;
        assert!(found[0].verdict == Verdict::Wrong && found[0].says.as_str().contains("shared by 2"), "{found:?}");
    }

    #[test]
    fn missing_and_duplicate_addresses_are_named() {
        for (own, theirs, expected) in [
            ("", None, Some("no node has a peer address")),
            ("known_addresses = ['b=b:1']", None, None),
            ("", Some("b:1"), None),
            ("listen = ['a:1']", None, None),
            ("listen = ['b:1']", Some("/dns4/b/tcp/1"), Some("this node and b both announce b:1")),
        ] {
            let (config, listed) = (config(own), theirs.into_iter().map(String::from).collect());
            let other = PeerShown { name: "b".into(), addresses: listed, ..PeerShown::default() };
            let found = addresses(&config, &with_known_addresses(&config, vec![other]));
            assert_eq!(found.len(), usize::from(expected.is_some()), "{own}: {found:?}");
            assert!(
                found.iter().zip(expected).all(|(check, start)| check.says.as_str().starts_with(start)),
                "{found:?}"
            );
        }
    }

    #[tokio::test]
    async fn a_proxy_that_outlasts_the_handshake_is_named() {
        let tunnel = b"HTTP/1.1 200 OK\r\n\r\n";
        for (answer, is_slow) in
            [(Vec::new(), true), (tunnel.to_vec(), true), ([&tunnel[..], GREETING].concat(), false)]
        {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let proxy = Proxy::new(&listener.local_addr().expect("an address").to_string(), None, &[]).expect("valid");
            let answering = async {
                let (mut stream, _) = listener.accept().await.expect("a connection");
                stream.write_all(&answer).await.expect("written");
                stream
            };
            let limit = if is_slow { Duration::from_millis(100) } else { HANDSHAKE_TIMEOUT };
            let (said, _open) = tokio::join!(through_proxy(&proxy, "b.example", 443, limit), answering);
            assert_eq!(said.err().map(|why| why.as_str().contains("handshake timeout")), is_slow.then_some(true));
        }
    }
}

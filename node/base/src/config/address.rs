//! Peer and core addresses: their notations, their validation, and what other nodes are told of them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use anyhow::ensure;
use tessera_consensus::kernel::addresses::PEER_ADDRESSES_MAX;
use tessera_consensus::wire::v1::Role;
use tessera_federation::net::proxy::Proxy;

use super::{Config, ConfigError, PeerConfig};

/// So that its multiaddress fits into a ticket.
const HOST_BYTES_MAX: usize = 230;

/// A host name or IP address, and a TCP port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl From<SocketAddr> for Endpoint {
    fn from(address: SocketAddr) -> Self {
        Self { host: address.ip().to_string(), port: address.port() }
    }
}

impl Endpoint {
    /// Parses `host:port`, or a multiaddress such as `/ip4/10.0.0.7/tcp/4400`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let endpoint = if text.starts_with('/') { Self::of_multiaddress(text) } else { Self::of_host_and_port(text) };
        endpoint.ok_or_else(|| {
            format!("{text:?} is not an address; write host:port, such as 10.0.0.7:4400 or node.county-a.example:4400")
        })
    }

    /// `None` if `host` is neither an IP address nor a host name.
    pub fn new(host: &str, port: u16) -> Option<Self> {
        let host = if host.eq_ignore_ascii_case("localhost") { "127.0.0.1" } else { host };
        if let Ok(ip) = host.parse() {
            return Some(SocketAddr::new(ip, port).into());
        }
        let is_label = |label: &str| {
            !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        // Digits alone are a mistyped IP address.
        let is_name = host.strip_suffix('.').unwrap_or(host).split('.').all(is_label)
            && host.bytes().any(|byte| byte.is_ascii_alphabetic());
        (is_name && host.len() <= HOST_BYTES_MAX).then(|| Self { host: host.to_ascii_lowercase(), port })
    }

    fn of_host_and_port(text: &str) -> Option<Self> {
        if let Ok(address) = text.parse::<SocketAddr>() {
            return Some(address.into());
        }
        let (host, port) = text.split_once(':')?;
        Self::new(host, port.parse().ok()?)
    }

    fn of_multiaddress(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.split('/').collect();
        let (["", kind, host, "tcp", port] | ["", kind, host, "tcp", port, "p2p", _]) = parts[..] else { return None };
        let is_of_its_kind = match (kind, host.parse()) {
            ("ip4", Ok(IpAddr::V4(_))) | ("ip6", Ok(IpAddr::V6(_))) => true,
            (kind, _) => matches!(kind, "dns" | "dns4" | "dns6"),
        };
        Self::new(host, port.parse().ok()?).filter(|_| is_of_its_kind)
    }

    pub fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }

    pub fn is_loopback(&self) -> bool {
        self.ip().is_some_and(|ip| ip.is_loopback())
    }

    /// Whether it names one machine and one port, unlike `0.0.0.0` and port 0.
    pub fn is_dialable(&self) -> bool {
        self.port != 0 && !self.ip().is_some_and(|ip| ip.is_unspecified())
    }

    /// What a listener binds. A host name means all IPv4 interfaces, because it may resolve to a router's address.
    pub fn socket(&self) -> SocketAddr {
        SocketAddr::new(self.ip().unwrap_or(Ipv4Addr::UNSPECIFIED.into()), self.port)
    }

    fn multiaddress(&self) -> String {
        let kind = self.ip().map_or("dns", |ip| if ip.is_ipv4() { "ip4" } else { "ip6" });
        format!("/{kind}/{}/tcp/{}", self.host, self.port)
    }
}

/// A peer address as libp2p and the ledger write it. A multiaddress stays as it is.
pub fn multiaddress(text: &str) -> String {
    Endpoint::of_host_and_port(text).map_or_else(|| text.to_owned(), |endpoint| endpoint.multiaddress())
}

/// Whether two listeners compete for the same connections.
pub fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let is_wildcard = one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() != 0 && one.port() == other.port() && (one == other || (is_wildcard && one.is_ipv4() == other.is_ipv4()))
}

/// The addresses that a list of `NAME=host:port` gives for one node.
pub fn known<'a>(list: &'a [String], name: &'a str) -> impl Iterator<Item = Endpoint> + 'a {
    list.iter().filter_map(|item| parse_known(item).ok()).filter(move |it| it.0 == name).map(|it| it.1)
}

/// The transport key in an item `NAME=KEY@host:port`.
pub fn known_key(list: &[String], name: &str) -> Option<[u8; 32]> {
    list.iter().filter_map(|item| parse_known(item).ok()).filter(|it| it.0 == name).find_map(|it| it.2)
}

fn parse_known(item: &str) -> Result<(&str, Endpoint, Option<[u8; 32]>), String> {
    let malformed = || format!("{item:?} is not NAME=host:port");
    let (name, rest) = item.split_once('=').ok_or_else(malformed)?;
    let (key, address) = rest.split_once('@').map_or((None, rest), |(key, address)| (Some(key), address));
    let key = key.map(|it| hex::FromHex::from_hex(it.trim()).map_err(|_| malformed())).transpose()?;
    Ok((name.trim(), dialable(address.trim())?, key))
}

fn dialable(text: &str) -> Result<Endpoint, String> {
    let why = || format!("other nodes cannot connect to {text}; give one machine's name or IP address, and a port");
    Some(Endpoint::parse(text)?).filter(Endpoint::is_dialable).ok_or_else(why)
}

impl PeerConfig {
    pub fn sockets(&self) -> impl Iterator<Item = SocketAddr> {
        self.listen.iter().filter_map(|text| Endpoint::parse(text).ok()).map(|endpoint| endpoint.socket())
    }

    /// The multiaddresses to listen on.
    pub fn listening(&self) -> Vec<String> {
        self.sockets().map(|socket| Endpoint::from(socket).multiaddress()).collect()
    }

    /// The multiaddresses that other nodes are to dial.
    pub fn announced(&self) -> Vec<String> {
        let addresses = if self.announce.is_empty() { &self.listen } else { &self.announce };
        addresses.iter().map(|text| multiaddress(text)).collect()
    }
}

impl Config {
    /// Checks that other nodes can dial what this node tells them in this role.
    pub fn check_announced(&self, role: Role) -> anyhow::Result<()> {
        let peers = self.peer.announced().into_iter().map(|address| ("peer", address));
        let core = self.core_address().filter(|_| role == Role::Core).map(|address| ("core", address));
        for (section, address) in peers.chain(core) {
            let endpoint = Endpoint::parse(&address).map_err(anyhow::Error::msg)?;
            ensure!(
                endpoint.is_dialable(),
                "cannot announce the wildcard address {endpoint}, because other nodes cannot connect to it: set \
                 announce under [{section}] in the configuration to the host:port at which they reach this node"
            );
        }
        Ok(())
    }

    pub(super) fn validate_addresses(&self) -> Result<(), ConfigError> {
        let (peer, core) = (&self.peer, &self.core);
        let invalid = |key| move |why| ConfigError::Invalid { key, why };
        peer.listen.iter().try_for_each(|text| Endpoint::parse(text).map(drop)).map_err(invalid("peer.listen"))?;
        peer.announce.iter().try_for_each(|text| dialable(text).map(drop)).map_err(invalid("peer.announce"))?;
        if peer.announced().len() > PEER_ADDRESSES_MAX {
            return Err(invalid("peer.announce")(format!("at most {PEER_ADDRESSES_MAX} addresses can be announced")));
        }
        if let Some(text) = &core.announce {
            let endpoint = dialable(text).map_err(invalid("core.announce"))?;
            if text.starts_with('/') {
                return Err(invalid("core.announce")(format!("write it as {endpoint}")));
            }
        }
        let lists = [("peer.known_addresses", &peer.known_addresses), ("core.known_addresses", &core.known_addresses)];
        for (key, list) in lists {
            list.iter().try_for_each(|item| parse_known(item).map(drop)).map_err(invalid(key))?;
        }
        let names = [("peer.relays", &peer.relays[..]), ("http.hosts", &self.http.hosts[..])];
        for (key, names) in names.into_iter().chain([("peer.proxy", peer.proxy.as_slice())]) {
            if let Some(name) = names.iter().find(|name| !name.is_ascii()) {
                return Err(invalid(key)(format!("{name:?} must have only ASCII characters")));
            }
        }
        if let Some(Err(error)) = peer.proxy.as_ref().map(|proxy| Proxy::new(proxy, None, &peer.proxy_not_for)) {
            return Err(invalid("peer.proxy")(error.to_string()));
        }
        self.validate_ports()
    }

    /// Every listen address, with its key.
    pub fn listeners(&self) -> Vec<(&'static str, SocketAddr)> {
        let fixed =
            [("dicom.listen", self.dicom.listen), ("http.listen", self.http.listen), ("core.listen", self.core.listen)];
        let monitoring = ("monitoring.listen", self.monitoring.as_ref().and_then(|section| section.listen));
        let hl7 = ("hl7.listen", self.hl7.as_ref().and_then(|section| section.listen));
        let tls = ("dicom.tls_listen", self.dicom.tls_listen);
        let portal = ("portal.listen", self.portal.as_ref().map(|section| section.listen));
        let fixed =
            fixed.into_iter().chain([tls, hl7, monitoring, portal]).filter_map(|(key, socket)| Some((key, socket?)));
        fixed.chain(self.peer.sockets().map(|socket| ("peer.listen", socket))).collect()
    }

    fn validate_ports(&self) -> Result<(), ConfigError> {
        let sockets = self.listeners();
        for (index, &(key, socket)) in sockets.iter().enumerate() {
            if let Some((other, _)) = sockets[..index].iter().find(|(_, earlier)| overlap(*earlier, socket)) {
                let why =
                    tessera_site::message!("port {} is also used by {other}; give each its own port", socket.port())
                        .to_string();
                return Err(ConfigError::Invalid { key, why });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(text: &str) -> Config {
        toml::from_str(&format!("name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n{text}")).expect(text)
    }

    #[test]
    fn both_notations_give_what_to_bind_and_what_to_announce() {
        for (text, listening, announced) in [
            ("127.0.0.1:4400", "/ip4/127.0.0.1/tcp/4400", "/ip4/127.0.0.1/tcp/4400"),
            ("localhost:4400", "/ip4/127.0.0.1/tcp/4400", "/ip4/127.0.0.1/tcp/4400"),
            ("[fd00::7]:443", "/ip6/fd00::7/tcp/443", "/ip6/fd00::7/tcp/443"),
            ("A.example:4400", "/ip4/0.0.0.0/tcp/4400", "/dns/a.example/tcp/4400"),
            ("/ip4/10.0.0.7/tcp/4400", "/ip4/10.0.0.7/tcp/4400", "/ip4/10.0.0.7/tcp/4400"),
            ("/dns4/a.example/tcp/4400", "/ip4/0.0.0.0/tcp/4400", "/dns4/a.example/tcp/4400"),
        ] {
            let config = config(&format!("[peer]\nlisten = ['{text}']"));
            config.validate().expect(text);
            assert_eq!([config.peer.listening(), config.peer.announced()], [[listening], [announced]]);
        }
    }

    #[test]
    fn unusable_addresses_are_refused() {
        let listen = ["4400", "10.0.0.7", ":4400", "10.0.0.256:1", "a:65536", "http://a:1", "a：1", "fd00::7:443"];
        let listen = listen.into_iter().chain(["/ip4/a/tcp/1", "/ip4/10.0.0.7/udp/1", "/ip4/10.0.0.7/tcp/1/ws"]);
        let listen = listen.map(|text| (format!("[peer]\nlisten = ['{text}']"), "peer.listen: "));
        let others = [
            ("[peer]\nannounce = ['0.0.0.0:4400']", "peer.announce: other nodes cannot connect"),
            ("[peer]\nannounce = ['a:0']", "peer.announce: other nodes cannot connect"),
            ("[peer]\nknown_addresses = ['b=12@b:4400']", "peer.known_addresses: \"b=12@b:4400\" is not NAME="),
            ("[peer]\nknown_addresses = ['b:4400']", "peer.known_addresses: \"b:4400\" is not NAME="),
            ("[peer]\nrelays = ['a，b']", "peer.relays: "),
            ("[peer]\nproxy = 'http://proxy:3128'", "peer.proxy: "),
            ("[core]\nannounce = 'a.example'", "core.announce: "),
            ("[core]\nannounce = '/dns4/a/tcp/1'", "core.announce: write it as a:1"),
            (
                "[core]\nlisten = '0.0.0.0:1'\n[peer]\nlisten = ['10.0.0.7:1']",
                "peer.listen: port 1 is also used by core",
            ),
        ];
        for (text, expected) in listen.chain(others.map(|(text, expected)| (text.to_owned(), expected))) {
            let why = config(&text).validate().expect_err(&text).to_string();
            assert!(why.starts_with(expected), "{text}: {why}");
        }
    }
}

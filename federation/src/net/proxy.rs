//! Dialling through a hospital's web proxy, where that is the only way out: HTTP CONNECT (RFC 9110, section 9.3.6).
//!
//! The proxy gets the other node's name and port, and carries bytes that it cannot read: noise proves both ends as on any
//! other line. It also resolves the name, which hospitals' own name servers often don't.
//! Invariants: whatever a proxy answers, at most [`HEAD_BYTES_MAX`] of it are kept, and it has [`ANSWER_TIME`] for it.
//! Not here: listening. Who is behind a proxy dials out; connections serve both ways.

use std::fmt;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use data_encoding::BASE64;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use ipnet::IpNet;
use libp2p::core::Transport;
use libp2p::core::transport::{DialOpts, ListenerId, TransportError, TransportEvent};
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, tcp};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Status line and headers of an answer.
const HEAD_BYTES_MAX: usize = 8 * 1024;
/// A proxy connects to the other node before it answers.
const ANSWER_TIME: Duration = Duration::from_secs(15);

/// Why a proxy's settings can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProxyError {
    #[error("{0:?} is not a valid proxy address; write for example proxy.hospital.example:3128")]
    Place(String),
    #[error("the proxy address must not contain a login; put the login in a separate file (proxy_login_file)")]
    LoginInPlace,
    #[error("{0:?} is not a valid proxy exception; write a host, .a.domain, or 10.0.0.0/8")]
    Direct(String),
    #[error("the proxy login must be one line, user:password")]
    Login,
}

/// A way out. Clones are the same one; the login is never shown.
#[derive(Clone)]
pub struct Proxy(Arc<Settings>);

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "proxy {}", self.0.place)
    }
}

struct Settings {
    place: String,
    authorization: Option<String>,
    direct: Vec<Direct>,
}

/// What is reached without the proxy.
enum Direct {
    Host(String),
    /// With the dot before it.
    Domain(String),
    Network(IpNet),
}

impl Direct {
    fn parse(text: &str) -> Result<Self, ProxyError> {
        let is_name = |name: &str| {
            !name.is_empty()
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b':'))
        };
        if let Ok(network) = text.parse() {
            return Ok(Self::Network(network));
        }
        match text.strip_prefix('.') {
            Some(domain) if is_name(domain) => Ok(Self::Domain(text.to_ascii_lowercase())),
            None if is_name(text) => Ok(Self::Host(text.to_ascii_lowercase())),
            _ => Err(ProxyError::Direct(text.to_owned())),
        }
    }

    fn has(&self, host: &str) -> bool {
        match self {
            Self::Host(own) => host.eq_ignore_ascii_case(own),
            Self::Domain(domain) => host.to_ascii_lowercase().ends_with(domain),
            Self::Network(network) => host.parse().is_ok_and(|address: std::net::IpAddr| network.contains(&address)),
        }
    }
}

impl Proxy {
    /// At `place` (host and port), with `login` (`user:password`) where it asks for one. `direct` is reached without it: hosts,
    /// domains (`.example.org`) and networks (`10.0.0.0/8`).
    pub fn new(place: &str, login: Option<&str>, direct: &[String]) -> Result<Self, ProxyError> {
        if place.contains('@') {
            return Err(ProxyError::LoginInPlace);
        }
        let port = place.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port.parse::<u16>());
        if !matches!(port, Some(Ok(port)) if port != 0) || place.contains('/') {
            return Err(ProxyError::Place(place.to_owned()));
        }
        if login.is_some_and(|login| !login.contains(':') || login.chars().any(char::is_control)) {
            return Err(ProxyError::Login);
        }
        let authorization = login.map(|login| format!("Basic {}", BASE64.encode(login.as_bytes())));
        let direct = direct.iter().map(|text| Direct::parse(text)).collect::<Result<_, _>>()?;
        Ok(Self(Arc::new(Settings { place: place.to_owned(), authorization, direct })))
    }

    /// Whether the way to this host leads through the proxy.
    pub fn leads_to(&self, host: &str) -> bool {
        !self.0.direct.iter().any(|direct| direct.has(host))
    }

    /// A connection to the host that the proxy carries.
    pub async fn connect(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let place = &self.0.place;
        let connected = tokio::time::timeout(ANSWER_TIME, self.tunnel(host, port)).await;
        let connected = connected.unwrap_or_else(|_| Err(io::Error::new(io::ErrorKind::TimedOut, "timed out")));
        connected.map_err(|error| {
            io::Error::new(error.kind(), format!("cannot connect through the proxy {place} to {host}:{port}: {error}"))
        })
    }

    async fn tunnel(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let mut stream = TcpStream::connect(&self.0.place).await?;
        stream.set_nodelay(true)?;
        let to = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        let authorization = self.0.authorization.as_ref();
        let authorization = authorization.map(|value| format!("Proxy-Authorization: {value}\r\n")).unwrap_or_default();
        stream.write_all(format!("CONNECT {to} HTTP/1.1\r\nHost: {to}\r\n{authorization}\r\n").as_bytes()).await?;
        let head = read_head(&mut stream).await?;
        let status = head.lines().next().unwrap_or_default();
        let mut words = status.split(' ');
        match (words.next(), words.next()) {
            (Some("HTTP/1.1" | "HTTP/1.0"), Some(code)) if code.len() == 3 && code.starts_with('2') => Ok(stream),
            // 401 is what tinyproxy says instead.
            (Some("HTTP/1.1" | "HTTP/1.0"), Some("407" | "401")) => Err(io::Error::new(
                io::ErrorKind::PermissionDenied,
                "the proxy requires a login, or rejected the one given",
            )),
            _ => {
                Err(io::Error::other(format!("the proxy refused: {:?}", status.chars().take(100).collect::<String>())))
            }
        }
    }
}

/// Up to the empty line, and nothing behind it: that is the other node's.
async fn read_head(stream: &mut TcpStream) -> io::Result<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == HEAD_BYTES_MAX {
            return Err(io::Error::other("the proxy's response header is too long"));
        }
        head.push(stream.read_u8().await?);
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
}

/// The host and the TCP port of a libp2p address. Others write their addresses, so a name that is none gives nothing: it
/// could say more to a proxy than where to connect to.
pub fn place_of(address: &Multiaddr) -> Option<(String, u16)> {
    let is_name =
        |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_'));
    let (mut host, mut port) = (None, None);
    for part in address {
        match part {
            Protocol::Ip4(ip) => host = Some(ip.to_string()),
            Protocol::Ip6(ip) => host = Some(ip.to_string()),
            Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name) => {
                host = Some(name.into_owned()).filter(|name| is_name(name));
            }
            Protocol::Tcp(number) => port = Some(number),
            _ => {}
        }
    }
    host.zip(port)
}

/// Another transport, and the proxy for what that is not to dial itself.
pub struct Proxied<T> {
    pub inner: T,
    pub proxy: Option<Proxy>,
}

type Connection = tcp::tokio::TcpStream;

impl<T> Transport for Proxied<T>
where
    T: Transport<Output = Connection> + Unpin,
    T::Error: Send + Sync + 'static,
    T::ListenerUpgrade: Send + 'static,
    T::Dial: Send + 'static,
{
    type Output = Connection;
    type Error = io::Error;
    type ListenerUpgrade = BoxFuture<'static, io::Result<Connection>>;
    type Dial = BoxFuture<'static, io::Result<Connection>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.inner.listen_on(id, address).map_err(|error| error.map(io::Error::other))
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, options: DialOpts) -> Result<Self::Dial, TransportError<io::Error>> {
        if let Some(proxy) = self.proxy.clone() {
            let Some((host, port)) = place_of(&address) else {
                return Err(TransportError::MultiaddrNotSupported(address));
            };
            if proxy.leads_to(&host) {
                return Ok(async move { Ok(tcp::tokio::TcpStream(proxy.connect(&host, port).await?)) }.boxed());
            }
        }
        let dial = self.inner.dial(address, options).map_err(|error| error.map(io::Error::other))?;
        Ok(dial.map_err(io::Error::other).boxed())
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        let boxed = |upgrade: T::ListenerUpgrade| upgrade.map_err(io::Error::other).boxed();
        Pin::new(&mut self.inner).poll(context).map(|event| event.map_upgrade(boxed).map_err(io::Error::other))
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn what_is_in_the_house_is_reached_without_the_proxy() {
        let direct = ["10.0.0.0/8", ".health.example", "county-b.example", "fd00::/8"].map(str::to_owned);
        let proxy = Proxy::new("proxy.example:3128", None, &direct).expect("settings");
        for (host, leads) in [
            ("10.7.0.1", false),
            ("11.7.0.1", true),
            ("fd00::7", false),
            ("a.Health.example", false),
            ("health.example", true),
            ("County-B.example", false),
            ("county-c.example", true),
        ] {
            assert_eq!(proxy.leads_to(host), leads, "{host}");
        }
    }

    #[test]
    fn settings_that_could_not_work_are_refused_with_an_example() {
        for place in ["proxy.example", ":3128", "http://proxy.example:3128", "proxy.example:0", "proxy.example:99999"] {
            assert_eq!(Proxy::new(place, None, &[]).err(), Some(ProxyError::Place(place.into())));
        }
        let secret = Proxy::new("user:secret@proxy.example:3128", None, &[]).expect_err("no place");
        assert!(!secret.to_string().contains("secret"), "{secret}");
        for login in ["user", "user:pass\r\nHost: other"] {
            assert_eq!(Proxy::new("p:1", Some(login), &[]).err(), Some(ProxyError::Login));
        }
        for direct in ["", ".", "10.0.0.0/99", "a b"] {
            assert_eq!(Proxy::new("p:1", None, &[direct.into()]).err(), Some(ProxyError::Direct(direct.into())));
        }
    }

    #[test]
    fn another_nodes_address_says_nothing_to_the_proxy_but_where_to_connect_to() {
        let place = |address: &str| place_of(&address.parse().expect("an address"));
        assert_eq!(place("/dns4/county-b.example/tcp/443"), Some(("county-b.example".into(), 443)));
        assert_eq!(place("/dns4/x\r\n\r\nCONNECT evil.example/tcp/443"), None);
    }

    /// What becomes of a connection through a proxy that answers so, and what it was asked.
    async fn asks(answer: Vec<u8>, login: Option<&str>) -> (io::Result<TcpStream>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let place = listener.local_addr().expect("an address").to_string();
        let proxy = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            let asked = read_head(&mut stream).await.expect("a request");
            // Who has heard enough may be gone.
            drop(stream.write_all(&answer).await);
            asked
        });
        let connected = Proxy::new(&place, login, &[]).expect("settings").connect("fd00::7", 443).await;
        (connected, proxy.await.expect("it was asked"))
    }

    #[tokio::test]
    async fn nothing_of_what_the_other_node_says_is_taken_for_the_proxys_answer() {
        let answer = b"HTTP/1.1 200 Connection established\r\nVia: 1.1 proxy\r\n\r\nhello".to_vec();
        let (connected, asked) = asks(answer, Some("li.wei:secret")).await;
        let mut first = [0; 5];
        connected.expect("a tunnel").read_exact(&mut first).await.expect("the other node's first words");
        assert_eq!(&first, b"hello");
        assert!(asked.starts_with("CONNECT [fd00::7]:443 HTTP/1.1\r\nHost: [fd00::7]:443\r\n"), "{asked}");
        assert!(asked.contains("Proxy-Authorization: Basic bGkud2VpOnNlY3JldA==\r\n"), "{asked}");
    }

    #[tokio::test]
    async fn a_proxy_that_refuses_or_says_nonsense_is_named_with_its_answer() {
        for (answer, says) in [
            (b"HTTP/1.1 403 Forbidden\r\n\r\n".to_vec(), "the proxy refused: \"HTTP/1.1 403 Forbidden\""),
            (b"HTTP/1.1 407 Who are you\r\n\r\n".to_vec(), "requires a login"),
            (b"SSH-2.0-x\r\n\r\n".to_vec(), "the proxy refused"),
            (b"HTTP/1.1 200".to_vec(), "the proxy 127.0.0.1"),
            (vec![b'x'; 2 * HEAD_BYTES_MAX], "header is too long"),
        ] {
            let (connected, _) = asks(answer, None).await;
            let error = connected.expect_err("no tunnel").to_string();
            assert!(error.contains(says) && error.contains(" to fd00::7:443"), "{error}");
        }
    }
}

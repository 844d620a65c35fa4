//! etcd as the peer of the ledger: three members on loopback, each with its own directory, fsync as installed. Once as it is
//! installed, which protects nothing, and once over mutual TLS for clients and members, as the core's own network is.
//!
//! Spoken to by its own gRPC protocol (etcd's `rpc.proto`; the few fields that are needed are written out here), at the member
//! that leads, so that no write is forwarded. Not here: what is measured, which is the same for both ([`super::ledger`]).

use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, ExtendedKeyUsagePurpose, IsCa, KeyPair};
use tokio::process::{Child, Command};
use tonic::Request;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};
use tonic_prost::ProstCodec;

use super::ledger::{CLIENTS_A_LINE, RECORD_BYTES, Writer};
use crate::demo::federation::free_ports;

const MEMBERS: usize = 3;
/// How long a leader may take to be elected.
const START_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Nothing {}

#[derive(Clone, PartialEq, prost::Message)]
struct Header {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

async fn unary<Q, R>(channel: &Channel, path: &'static str, request: Q) -> anyhow::Result<R>
where
    Q: prost::Message + Send + Sync + 'static,
    R: prost::Message + Default + Send + Sync + 'static,
{
    let mut client = Grpc::new(channel.clone());
    client.ready().await?;
    let answer =
        client.unary(Request::new(request), PathAndQuery::from_static(path), ProstCodec::<Q, R>::default()).await?;
    Ok(answer.into_inner())
}

/// How it is spoken to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Lines {
    Bare,
    MutualTls,
}

/// What its members and clients show each other: one certificate for all of them.
struct Papers {
    authority: String,
    certificate: String,
    key: String,
}

impl Papers {
    fn new() -> anyhow::Result<Self> {
        let mut authority = CertificateParams::new(Vec::new())?;
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
        let mut member = CertificateParams::new(vec!["127.0.0.1".to_owned()])?;
        member.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let key = KeyPair::generate()?;
        let certificate = member.signed_by(&key, &authority)?.pem();
        Ok(Self { authority: authority.as_ref().pem(), certificate, key: key.serialize_pem() })
    }

    /// Writes them down, and says how a member is told to ask for them and to show them.
    fn arguments(&self, root: &Path) -> anyhow::Result<Vec<String>> {
        let path = |name: &str| root.join(name).display().to_string();
        let (authority, certificate, key) = (path("etcd-ca.pem"), path("etcd.pem"), path("etcd-key.pem"));
        std::fs::write(&authority, &self.authority)?;
        std::fs::write(&certificate, &self.certificate)?;
        std::fs::write(&key, &self.key)?;
        let of = |side: &str| {
            [
                format!("--{side}cert-file={certificate}"),
                format!("--{side}key-file={key}"),
                format!("--{side}trusted-ca-file={authority}"),
                format!("--{side}client-cert-auth"),
            ]
        };
        Ok([of(""), of("peer-")].concat())
    }

    fn tls(&self) -> ClientTlsConfig {
        let identity = Identity::from_pem(&self.certificate, &self.key);
        ClientTlsConfig::new().ca_certificate(Certificate::from_pem(&self.authority)).identity(identity)
    }
}

/// A running cluster; its processes are killed when it is dropped.
pub struct Etcd {
    _members: Vec<Child>,
    channels: Vec<Channel>,
}

impl Etcd {
    /// In a directory that is there and empty. The clients share so many connections.
    pub async fn start(root: &Path, lines: Lines, connections: usize) -> anyhow::Result<Self> {
        let papers = (lines == Lines::MutualTls).then(Papers::new).transpose()?;
        let protection = papers.as_ref().map(|papers| papers.arguments(root)).transpose()?.unwrap_or_default();
        let scheme = if papers.is_some() { "https" } else { "http" };
        let ports = free_ports(MEMBERS * 2)?;
        let (clients, peers) = ports.split_at(MEMBERS);
        let address = |(at, peer): (usize, &SocketAddr)| format!("m{at}={scheme}://{peer}");
        let cluster: Vec<String> = peers.iter().enumerate().map(address).collect();
        let mut members = Vec::new();
        for (at, (client, peer)) in clients.iter().zip(peers).enumerate() {
            let (client, peer) = (format!("{scheme}://{client}"), format!("{scheme}://{peer}"));
            let mut etcd = Command::new("etcd");
            etcd.arg("--name").arg(format!("m{at}")).arg("--data-dir").arg(root.join(format!("etcd-{at}")));
            etcd.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
            etcd.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
            etcd.args(["--initial-cluster", &cluster.join(","), "--log-level", "error"]).args(&protection);
            etcd.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
            members.push(etcd.spawn().context("etcd is not installed: apt-get install etcd-server")?);
        }
        let leader = leader(clients, papers.as_ref()).await?;
        let channels = (0..connections).map(|_| channel(leader, papers.as_ref())).collect::<anyhow::Result<_>>()?;
        Ok(Self { _members: members, channels })
    }

    pub fn writers(&self, count: usize) -> Vec<Box<dyn Writer>> {
        let writer = |number: usize| -> Box<dyn Writer> {
            let channel = self.channels[number / CLIENTS_A_LINE].clone();
            Box::new(Putter { channel, number, written: 0 })
        };
        (0..count).map(writer).collect()
    }
}

fn channel(to: SocketAddr, papers: Option<&Papers>) -> anyhow::Result<Channel> {
    let endpoint = match papers {
        Some(papers) => Endpoint::from_shared(format!("https://{to}"))?.tls_config(papers.tls())?,
        None => Endpoint::from_shared(format!("http://{to}"))?,
    };
    Ok(endpoint.connect_lazy())
}

async fn leader(clients: &[SocketAddr], papers: Option<&Papers>) -> anyhow::Result<SocketAddr> {
    let begun = Instant::now();
    while begun.elapsed() < START_MAX {
        for client in clients {
            let channel = channel(*client, papers)?;
            let status = unary::<_, StatusResponse>(&channel, "/etcdserverpb.Maintenance/Status", Nothing {}).await;
            if let Ok(StatusResponse { header: Some(header), leader }) = status
                && leader == header.member_id
            {
                return Ok(*client);
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    bail!("etcd has no leader after {START_MAX:?}")
}

struct Putter {
    channel: Channel,
    number: usize,
    written: u64,
}

#[tonic::async_trait]
impl Writer for Putter {
    async fn write(&mut self) -> anyhow::Result<u64> {
        let key = format!("{:04}/{:010}", self.number, self.written).into_bytes();
        let value = rand::random::<[u8; RECORD_BYTES]>().to_vec();
        unary::<_, Nothing>(&self.channel, "/etcdserverpb.KV/Put", PutRequest { key, value }).await?;
        self.written += 1;
        Ok(1)
    }
}

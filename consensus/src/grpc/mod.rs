//! The core's network: gRPC over mutually authenticated TLS 1.3 (feature `grpc`).
//!
//! [`tls`] decides who may connect: exactly the holders of pinned keys. [`server`] names the caller to the handlers
//! and hands Raft's calls to [`crate::raft::cluster`]. [`client`] is Raft's transport and the members' way to the
//! core: all calls to a node go over one stream ([`conversation`]). Nothing here understands what it carries; sizes and
//! times are bounded here. [`watermark`] is the file that a real core node keeps beside its log.

pub mod client;
mod conversation;
mod reach;
pub mod server;
pub mod tls;
pub mod watermark;

/// Generated from `proto/tessera/core/v1/core.proto`.
#[allow(clippy::all, clippy::too_many_lines, missing_docs)]
pub mod proto {
    tonic::include_proto!("tessera.core.v1");
}

use openraft::base::BoxFuture;
use openraft_rt_tokio::TokioRuntime;

use self::client::GrpcTransport;
use crate::raft::cluster::{Core, CoreSetup, StartError};
use crate::raft::network::Method;

/// A core node as it runs in the program.
pub type GrpcCore = Core<TokioRuntime, GrpcTransport>;

/// Starts one. Boxed, so that Raft is compiled with this crate, and as well optimised: an `async fn` is compiled where it is awaited.
#[inline(never)]
pub fn start(setup: CoreSetup<GrpcTransport>) -> BoxFuture<'static, Result<GrpcCore, StartError>> {
    Box::pin(Core::start(setup))
}

/// Version of the encoding that calls carry.
const ENCODING_VERSION: u32 = 1;
/// One call or answer with its own few bytes.
const MESSAGE_BYTES_MAX: usize = crate::raft::wire::MESSAGE_BYTES_MAX + 64;

/// A call of the core's network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    Raft(Method),
    Cosign,
    AnnounceCheckpoint,
    Status,
    BlindEvaluate,
}

/// As they are written.
const METHODS: [(Call, proto::Method); 10] = [
    (Call::Raft(Method::Append), proto::Method::AppendEntries),
    (Call::Raft(Method::Vote), proto::Method::Vote),
    (Call::Raft(Method::PreVote), proto::Method::PreVote),
    (Call::Raft(Method::Transfer), proto::Method::TransferLeader),
    (Call::Raft(Method::Snapshot), proto::Method::InstallSnapshot),
    (Call::Raft(Method::Submit), proto::Method::Submit),
    (Call::Cosign, proto::Method::Cosign),
    (Call::AnnounceCheckpoint, proto::Method::AnnounceCheckpoint),
    (Call::Status, proto::Method::Status),
    (Call::BlindEvaluate, proto::Method::BlindEvaluate),
];

impl From<Call> for proto::Method {
    fn from(call: Call) -> Self {
        METHODS.iter().find(|(known, _)| *known == call).map_or(Self::Unspecified, |(_, method)| *method)
    }
}

impl Call {
    /// `None`: a later version's.
    fn of(method: proto::Method) -> Option<Self> {
        METHODS.iter().find(|(_, known)| *known == method).map(|(call, _)| *call)
    }
}

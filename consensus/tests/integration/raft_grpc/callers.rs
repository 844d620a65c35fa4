//! Callers on slow lines, and callers that read nothing: what they hold up is theirs alone.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tessera_consensus::grpc::Call;
use tessera_consensus::grpc::client::GrpcTransport;
use tessera_consensus::grpc::server::{CoreService, RaftService, ServiceError, Services, serve};
use tessera_consensus::grpc::tls::{Allowed, Identity, Peer};
use tessera_consensus::raft::inbound::InboundError;
use tessera_consensus::raft::intake::SubmitResult;
use tessera_consensus::raft::network::Method;
use tessera_consensus::raft::types::{CoreNode, RaftId};
use tessera_consensus::wire::v1::Submission;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use super::federation::{CALL, Federation, PATIENCE, now};
use crate::world::World;

/// Carries each connection to `to`: so many bytes of its calls and so many of its answers; the rest it holds back.
async fn clogged(to: String, calls_max: u64, answers_max: u64) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("port");
    let address = listener.local_addr().expect("address").to_string();
    tokio::spawn(async move {
        while let Ok((caller, _)) = listener.accept().await {
            let to = to.clone();
            tokio::spawn(async move {
                let server = TcpStream::connect(&to).await.expect("served");
                let ((calls, mut answered), (answers, mut called)) = (caller.into_split(), server.into_split());
                let (mut calls, mut answers) = (calls.take(calls_max), answers.take(answers_max));
                let (calls, answers) =
                    (tokio::io::copy(&mut calls, &mut called), tokio::io::copy(&mut answers, &mut answered));
                drop(tokio::join!(calls, answers));
            });
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_small_does_not_wait_behind_what_is_large() {
    let federation = Federation::start().await;
    let address = clogged(federation.address(0), 500_000, u64::MAX).await;
    let peer = CoreNode { address, ..federation.peer(0) };
    let identity = Identity::new(&federation.world.nodes[1].transport).expect("identity");
    let transport = GrpcTransport::new(identity, federation.allowed());
    let large = tokio::spawn({
        let (transport, peer) = (transport.clone(), peer.clone());
        async move { transport.request(&peer, Call::BlindEvaluate, vec![0; 1_000_000], 2 * CALL).await }
    });
    for _ in 0..1_000 {
        let answer = transport.request(&peer, Call::Status, vec![0; 100], CALL).await;
        assert!(answer.is_ok() && !large.is_finished(), "{answer:?}");
    }
    large.abort();
}

/// Signs nothing, for as long as it is let; other calls it answers with what they say.
struct Slow(Arc<AtomicUsize>);

struct AtWork<'a>(&'a AtomicUsize);

impl Drop for AtWork<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

#[tonic::async_trait]
impl CoreService for Slow {
    async fn submit(&self, _: Peer, _: Vec<Submission>) -> Vec<SubmitResult> {
        Vec::new()
    }
    async fn cosign(&self, _: Peer, _: Vec<u8>) -> Result<Vec<u8>, ServiceError> {
        self.0.fetch_add(1, Ordering::SeqCst);
        let _at_work = AtWork(&self.0);
        std::future::pending().await
    }
    async fn announce_checkpoint(&self, _: Peer, _: Vec<u8>) -> Result<(), ServiceError> {
        Ok(())
    }
    async fn status(&self, _: Peer) -> Result<Vec<u8>, ServiceError> {
        Ok(Vec::new())
    }
    async fn blind_evaluate(&self, _: Peer, request: Vec<u8>) -> Result<Vec<u8>, ServiceError> {
        Ok(request)
    }
}

#[tonic::async_trait]
impl RaftService for Slow {
    async fn serve(&self, _: RaftId, _: Method, body: Vec<u8>) -> Result<Vec<u8>, InboundError> {
        Ok(body)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_reads_no_answers_keeps_no_call_at_work_and_no_server_from_ending() {
    let world = World::new(&["127.0.0.1:1".into()], now());
    let peers = world.nodes.iter().map(|node| (node.transport.public(), Peer { node: node.id(), seat: None }));
    let allowed = Allowed::new(peers);
    let identity = |node: usize| Identity::new(&world.nodes[node].transport).expect("identity");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("port");
    let address = clogged(listener.local_addr().expect("address").to_string(), u64::MAX, 100_000).await;
    let at_work = Arc::new(AtomicUsize::new(0));
    let slow = Arc::new(Slow(at_work.clone()));
    let still_there = Arc::downgrade(&slow);
    let services = Services { allowed: allowed.clone(), raft: slow.clone(), core: slow };
    let own = identity(0);
    let server = tokio::spawn(async move { serve(listener, &own, services).await });

    let transport = GrpcTransport::new(identity(1), allowed);
    let peer = CoreNode { node: world.nodes[0].id(), name: "core".into(), address };
    let ask = |call, patience| {
        let (transport, peer) = (transport.clone(), peer.clone());
        // All on the connection for what is large.
        tokio::spawn(async move { transport.request(&peer, call, vec![0; 1_000_000], patience).await })
    };
    let becomes = |count: usize| {
        let at_work = at_work.clone();
        timeout(PATIENCE, async move {
            while at_work.load(Ordering::SeqCst) != count {
                sleep(Duration::from_millis(5)).await;
            }
        })
    };
    let unsigned: Vec<_> = (0..3).map(|_| ask(Call::Cosign, Duration::from_secs(3))).collect();
    becomes(3).await.expect("all are at work");
    let unread: Vec<_> = (0..20).map(|_| ask(Call::BlindEvaluate, CALL)).collect();
    becomes(0).await.expect("nobody waits for them any more");
    for asked in unsigned {
        assert!(asked.await.expect("asked").is_err());
    }
    assert!(unread.iter().all(|asked| !asked.is_finished()), "an answer was read");
    server.abort();
    let ends = async {
        while still_there.strong_count() > 0 {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(PATIENCE, ends).await.expect("it ends with its connections");
}

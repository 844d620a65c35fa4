//! One-way signals for live meetings. They may be lost, and a slow link loses the oldest.
//!
//! The stream to a node stays open, so a signal takes half a round trip. Opening one for each would triple that.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use libp2p::{Stream, StreamProtocol};
use libp2p_stream::Control;
use serde::{Deserialize, Serialize};
use tessera_consensus::NodeId;
use tessera_consensus::places::Places;
use tokio::sync::broadcast::error::{RecvError, SendError};
use tokio::sync::broadcast::{self, Receiver, Sender};
use tokio::time::timeout;

use super::directory::Directory;
use super::handle::NetError;
use super::{messages, streams};
use crate::wire::{DecodeError, Format};

pub(super) const PROTOCOL: StreamProtocol = StreamProtocol::new("/tessera/signal/1");
const QUEUED_MAX: usize = 32;
const STREAMS_MAX: usize = 512;
const STREAMS_OF_MEMBER_MAX: usize = 4;
/// The sender closes a stream that is idle or blocked for this long. The receiver waits twice as long.
const IDLE: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
struct Frame(#[serde(with = "serde_bytes")] Vec<u8>);

impl Format for Frame {
    const WHAT: &'static str = "signal";
    const BYTES_MAX: usize = 64 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct Queues(Mutex<BTreeMap<NodeId, Sender<Vec<u8>>>>);

impl Queues {
    /// Returns the node's queue if no task is sending from it.
    pub fn push(&self, node: NodeId, bytes: Vec<u8>) -> Option<Receiver<Vec<u8>>> {
        let mut queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let sender = queues.entry(node).or_insert_with(|| broadcast::channel(QUEUED_MAX).0);
        let SendError(bytes) = sender.send(bytes).err()?;
        let receiver = sender.subscribe();
        sender.send(bytes).is_ok().then_some(receiver)
    }
}

pub(super) async fn send(opening: impl Future<Output = Result<Stream, NetError>>, mut queue: Receiver<Vec<u8>>) {
    let opened = opening.await.inspect_err(|error| tracing::debug!(%error, "failed to open a stream for signals"));
    let Ok(mut stream) = opened else { return };
    loop {
        let frame = match timeout(IDLE, queue.recv()).await {
            Ok(Ok(bytes)) => Frame(bytes),
            Ok(Err(RecvError::Lagged(_))) => continue,
            Ok(Err(RecvError::Closed)) | Err(_) => return,
        };
        if !matches!(timeout(IDLE, messages::write(&mut stream, &frame)).await, Ok(Ok(()))) {
            return;
        }
    }
}

pub(super) async fn serve<T>(mut control: Control, directory: Arc<Directory>, take: T) -> Result<(), NetError>
where
    T: Fn(NodeId, Vec<u8>) + Clone + Send + 'static,
{
    let mut incoming = control.accept(PROTOCOL).map_err(|error| NetError::Stream(error.to_string()))?;
    let places = Places::new(STREAMS_MAX, STREAMS_OF_MEMBER_MAX);
    while let Some((peer, stream)) = incoming.next().await {
        let Some(node) = directory.node(&peer) else { continue };
        let Ok(place) = places.take_for(node) else { continue };
        let take = take.clone();
        tokio::spawn(async move {
            let _place = place;
            let Ok(mut stream) = streams::greet(stream).await else { return };
            while let Ok(Ok(Frame(bytes))) = timeout(IDLE * 2, messages::read::<Frame>(&mut stream)).await {
                take(node, bytes);
                tokio::task::yield_now().await;
            }
        });
    }
    Ok(())
}

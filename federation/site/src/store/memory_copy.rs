//! The continuous copy of a simulated node.

use std::sync::{Arc, Mutex};

use futures::channel::oneshot;
use futures::future::BoxFuture;
use tessera_consensus::UnixMillis;
use tessera_storage::memory::{MemoryEngine, MemoryImage};

use super::{ContinuousCopy, LogEnd, ReplayedLog};
use crate::lock;
use crate::ports::Runtime;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CopyLink {
    /// It ships as soon as somebody waits.
    Prompt,
    /// Whoever waits does so until [`MemoryCopy::ship`].
    Lagging,
    Unreachable,
}

/// Holds the state after the last shipped batch, which is what a base and its log add up to.
pub struct MemoryCopy(Mutex<State>);

struct State {
    disk: MemoryEngine,
    runtime: Arc<dyn Runtime>,
    link: CopyLink,
    shipped: (MemoryImage, UnixMillis),
    waiting: Vec<oneshot::Sender<()>>,
}

impl MemoryCopy {
    /// It starts with what is durable on the disk.
    pub fn new(disk: MemoryEngine, runtime: Arc<dyn Runtime>) -> Arc<Self> {
        let shipped = (disk.image(), runtime.clocks().wall);
        Arc::new(Self(Mutex::new(State { disk, runtime, link: CopyLink::Prompt, shipped, waiting: Vec::new() })))
    }

    /// Continues with the node's next run.
    pub fn follow(&self, disk: MemoryEngine, runtime: Arc<dyn Runtime>) {
        let mut state = lock(&self.0);
        (state.disk, state.runtime) = (disk, runtime);
    }

    pub fn set_link(&self, link: CopyLink) {
        lock(&self.0).link = link;
    }

    /// Ships the durable batches, unless the copy is unreachable. Either way, nobody waits any longer.
    pub fn ship(&self) {
        let mut state = lock(&self.0);
        let waiting = std::mem::take(&mut state.waiting);
        if state.link != CopyLink::Unreachable {
            state.shipped = (state.disk.image(), state.runtime.clocks().wall);
            waiting.into_iter().for_each(|it| _ = it.send(()));
        }
    }

    /// A new disk with all that was shipped.
    pub fn restore(&self) -> (MemoryEngine, ReplayedLog) {
        let state = lock(&self.0);
        (MemoryEngine::restore(&state.shipped.0), ReplayedLog::new(state.shipped.1, LogEnd::Open))
    }
}

impl ContinuousCopy for MemoryCopy {
    fn shipped(&self) -> BoxFuture<'static, bool> {
        let (sender, receiver) = oneshot::channel();
        lock(&self.0).waiting.push(sender);
        if lock(&self.0).link != CopyLink::Lagging {
            self.ship();
        }
        Box::pin(async move { receiver.await.is_ok() })
    }
}

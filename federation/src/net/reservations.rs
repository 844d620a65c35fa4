//! Keeping places at relays, for a node that nobody can dial.
//!
//! Its operator names relays. The node waits at [`RESERVATIONS`] of them at a time, and when one fails another takes its place; who
//! failed comes last, after a pause.
//! Not here: what a relay does ([`super::relay`]), and how others learn of it ([`super::announcements`]).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::AsyncReadExt;
use libp2p_stream::Control;
use tessera_consensus::NodeId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::directory::Directory;
use super::relay::{self, AskError};

/// Relays at which a node waits at a time.
pub const RESERVATIONS: usize = 2;
/// After a failure, twice as long each time.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// A place that was kept so long was a good one.
const LASTING: Duration = Duration::from_secs(30);

/// How it stands with one relay that the operator named.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reservation {
    /// Others reach this node through it.
    Held,
    /// Not needed now; it is there in case that another fails.
    Spare,
    /// It carries nothing for others.
    NoRelay,
    /// It failed a moment ago.
    Failed(String),
}

/// See the module's header.
pub struct Reservations {
    directory: Arc<Directory>,
    control: Control,
    state: Mutex<BTreeMap<NodeId, Reservation>>,
}

impl Reservations {
    pub fn new(directory: Arc<Directory>, control: Control) -> Self {
        Self { directory, control, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, BTreeMap<NodeId, Reservation>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn all(&self) -> Vec<(NodeId, Reservation)> {
        self.state().iter().map(|(relay, reservation)| (*relay, reservation.clone())).collect()
    }

    /// Those through which others reach this node.
    pub fn held(&self) -> Vec<NodeId> {
        let state = self.state();
        state.iter().filter(|(_, reservation)| **reservation == Reservation::Held).map(|(relay, _)| *relay).collect()
    }

    /// Waits at these, and at no others any more, until the set is dropped.
    pub fn keep(self: &Arc<Self>, relays: &[NodeId]) -> JoinSet<()> {
        *self.state() = relays.iter().map(|relay| (*relay, Reservation::Spare)).collect();
        // The first ones have theirs before anybody runs; after that whoever waits gets one in order.
        let places = Arc::new(Semaphore::new(RESERVATIONS));
        let mut keeping = JoinSet::new();
        for relay in relays {
            let first = Arc::clone(&places).try_acquire_owned().ok();
            keeping.spawn(Arc::clone(self).keep_one(*relay, Arc::clone(&places), first));
        }
        keeping
    }

    async fn keep_one(self: Arc<Self>, relay: NodeId, places: Arc<Semaphore>, mut first: Option<OwnedSemaphorePermit>) {
        let mut pause = PAUSE_MIN;
        loop {
            let place = match first.take() {
                Some(place) => Ok(place),
                None => Arc::clone(&places).acquire_owned().await,
            };
            let Ok(place) = place else { return };
            let begun = Instant::now();
            let ended = self.wait_at(relay).await;
            tracing::info!(?relay, ?ended, "no reservation at this relay");
            drop(place);
            self.state().insert(relay, ended);
            pause = if begun.elapsed() > LASTING { PAUSE_MIN } else { (pause * 2).min(PAUSE_MAX) };
            tokio::time::sleep(pause).await;
            // One that is no relay stays so until it says otherwise.
            if let Some(state @ Reservation::Failed(_)) = self.state().get_mut(&relay) {
                *state = Reservation::Spare;
            }
        }
    }

    /// Returns when the place is lost, or there is none, and why.
    async fn wait_at(&self, relay: NodeId) -> Reservation {
        let Some(peer) = self.directory.peer(&relay) else {
            return Reservation::Failed("it is not an active member".into());
        };
        match relay::wait(self.control.clone(), peer).await {
            Ok(mut stream) => {
                tracing::info!(?relay, "this node is reachable through the relay");
                self.state().insert(relay, Reservation::Held);
                // It says nothing more; what comes is the end.
                let mut more = [0];
                tokio::select! {
                    ended = stream.read(&mut more) => tracing::debug!(?relay, ?ended, "relay reservation ended"),
                    () = self.directory.lost(&peer) => tracing::debug!(?relay, "lost the connection to the relay"),
                }
                Reservation::Failed("the connection to it was lost".into())
            }
            Err(AskError::NoRelay) => Reservation::NoRelay,
            Err(error) => Reservation::Failed(error.to_string()),
        }
    }
}

//! Connections that strangers open to this node's gateways: who was turned away for want of a place, and open files.
//! The places are [`tessera_consensus::places`]; several devices behind one translated address share that address's,
//! which is why the bounds are the operator's to choose.

use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::process::{Resource, getrlimit, setrlimit};
pub use tessera_consensus::places::{Full, Place, Places};

/// A pause when the system has no more connections to give.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How often it is logged that peers were turned away.
const TURNED_AWAY_PAUSE: Duration = Duration::from_secs(60);

/// Open files for which this program's bounds are made: those of the connections, the databases' tables and the packs.
const OPEN_FILES_WANTED: u64 = 8_192;

/// Tells of peers that were turned away, seldom enough that a crowd of them does not fill the log.
pub struct TurnedAway {
    gateway: &'static str,
    /// How many were not told of, and when the last one was.
    told: Mutex<(u64, Option<Instant>)>,
}

impl TurnedAway {
    pub fn from(gateway: &'static str) -> Self {
        Self { gateway, told: Mutex::default() }
    }

    pub fn tell(&self, peer: SocketAddr, why: &Full) {
        let mut state = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        let (untold, told) = &mut *state;
        if told.is_some_and(|told| told.elapsed() < TURNED_AWAY_PAUSE) {
            *untold += 1;
            return;
        }
        tracing::warn!(gateway = self.gateway, %peer, %why, others_before = *untold, "connection limit reached");
        (*untold, *told) = (0, Some(Instant::now()));
    }
}

/// Makes room for as many open files as this program may have: systems begin with few (1,024) for the sake of programs
/// that this is none of.
pub fn allow_open_files() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::warn!(%error, "failed to raise the open file limit");
    }
    if let Some(allowed) = getrlimit(Resource::Nofile).current.filter(|allowed| *allowed < OPEN_FILES_WANTED) {
        tracing::warn!(
            allowed,
            wanted = OPEN_FILES_WANTED,
            "the open file limit is low: raise LimitNOFILE in the service unit, or ulimit -n"
        );
    }
}

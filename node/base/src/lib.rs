//! What every layer of the node shares: configuration, the node directory, encryption at rest, time and output.

pub mod accounts_marker;
mod blocking;
pub mod cache;
pub mod capacity;
pub mod config;
pub mod connections;
pub mod encryption;
pub mod ending;
pub mod exposition;
pub mod fallback;
pub mod home;
pub mod http_client;
#[doc(hidden)]
pub mod internal;
pub mod password;
pub mod ports;
pub mod restart;
mod reverted;
pub mod roles;
pub mod runtimes;
pub mod say;
pub mod sensitivity_copy;
pub mod setup_link;
pub mod shares;
pub mod tables;
pub mod time;
pub mod tls;
pub mod trust;
pub mod warnings;
pub mod workers;

use std::sync::{Mutex, MutexGuard, PoisonError};

use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;

/// Locks a mutex, also if a thread panicked while holding it.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A generator for keys and nonces, seeded by the operating system.
pub fn rng() -> ChaCha20Rng {
    ChaCha20Rng::from_os_rng()
}

/// A request's field has a value that cannot be parsed.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct InvalidField {
    pub field: &'static str,
    pub message: String,
}

impl InvalidField {
    pub fn new(field: &'static str, message: impl ToString) -> Self {
        Self { field, message: message.to_string() }
    }
}

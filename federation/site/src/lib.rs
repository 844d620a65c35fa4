//! A hospital's workflows, as both the node and the simulator run them.
//!
//! [`Site`] constructs the services. Each owns its state and holds only the handles it uses. An operation takes a
//! [`Caller`] and a typed request, and returns a typed result or a [`SiteError`] with a stable code.
//!
//! The crate has no sockets, files, threads, ambient time or randomness: these come in through [`ports`] and the
//! storage engine. Only a development build reads files: its texts, from the checkout.

mod caller;
pub mod catalogue;
pub mod clock;
mod config;
mod copy_port;
pub mod delivery;
mod error;
pub mod expiry;
pub mod features;
pub mod finding;
mod idleness;
#[doc(hidden)]
pub mod internal;
pub mod ledger;
pub mod patient_keys;
pub mod ports;
mod request_scope;
mod retry;
pub mod shares;
mod site;
pub mod store;
pub mod submission;
pub mod supervisor;
#[cfg(test)]
mod tests;
pub mod text;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use caller::Caller;
pub use config::{LocalSite, SiteConfig};
pub use error::{InputError, Result, SiteError, StorageError};
pub use site::{
    AccessServices, Base, ConsentServices, DisclosureServices, ExchangeServices, FeedServices, IdentityServices,
    LookupServices, Ports, QualityServices, RecognitionServices, RegistrationServices, Site, SiteSetup, Usage,
    UserServices,
};

/// In what a feed reports about a patient, a visit or an order, it removes the earlier value, which an empty one keeps.
const REMOVED: &str = "\0";
const DAY_MS: u64 = 86_400_000;

/// Locks a mutex even if a task panicked while holding it; the supervisor reports the panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

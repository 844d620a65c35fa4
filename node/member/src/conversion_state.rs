//! What the compression worker shares with the operations that hurry it or show its state.

use std::sync::Mutex;
use std::sync::atomic::AtomicUsize;

use tessera_site::text::Message;
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct ConversionState {
    /// Held by whoever converts packs.
    pub lock: Mutex<()>,
    /// Callers that wait for the lock. The worker breaks off for them.
    pub waiting: AtomicUsize,
    pub wake: Notify,
    /// Why the worker's last pass did not finish.
    pub obstacle: Mutex<Option<Message>>,
}

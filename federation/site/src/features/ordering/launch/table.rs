//! The unused links and the sessions that were opened with links. Times are monotonic.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_consensus::UnixMillis;

use super::Launch;

/// How long a link can be used.
pub const LINK_MS: u64 = 60_000;
/// Beyond this, a doctor's least recently used entry is removed.
const PER_DOCTOR_MAX: usize = 16;

pub(super) struct Entry {
    pub launch: Arc<Launch>,
    /// Hashes are compared in constant time.
    secret: blake3::Hash,
    pub added: UnixMillis,
    pub expires: UnixMillis,
}

#[derive(Default)]
pub(super) struct Table(BTreeMap<String, Entry>);

impl Table {
    pub fn add(&mut self, launch: Arc<Launch>, secret: &str, now: UnixMillis, valid_ms: u64) {
        self.0.retain(|_, it| now < it.expires);
        let of_doctor = || self.0.values().filter(|it| it.launch.doctor.user == launch.doctor.user);
        let oldest = of_doctor().min_by_key(|it| it.expires).map(|it| it.launch.id.clone());
        if let Some(oldest) = oldest.filter(|_| of_doctor().count() >= PER_DOCTOR_MAX) {
            self.0.remove(&oldest);
        }
        let (id, secret) = (launch.id.clone(), blake3::hash(secret.as_bytes()));
        self.0.insert(id, Entry { launch, secret, added: now, expires: now.plus_ms(valid_ms) });
    }

    pub fn find(&mut self, id: &str, secret: &str, now: UnixMillis) -> Option<&mut Entry> {
        self.0.get_mut(id).filter(|it| now < it.expires && it.secret == blake3::hash(secret.as_bytes()))
    }

    pub fn take(&mut self, id: &str, secret: &str, now: UnixMillis) -> Option<Arc<Launch>> {
        self.find(id, secret, now)?;
        self.0.remove(id).map(|it| it.launch)
    }
}

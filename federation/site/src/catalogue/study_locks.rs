//! Per-study locks, which serialise the fetching and eviction of a study's working copies.
//!
//! Reading a complete copy needs no lock. A fetch holds it from checking whether the study is present until the copy is
//! complete, so that one of several concurrent requests fetches and the others find the result.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use futures::lock::{Mutex as AsyncMutex, OwnedMutexGuard};

#[derive(Default)]
pub(super) struct StudyLocks(Mutex<BTreeMap<String, Weak<AsyncMutex<()>>>>);

/// Holds a study's lock until it is dropped.
#[must_use = "the study is unlocked when the guard is dropped"]
pub struct StudyGuard {
    uid: String,
    lock: Weak<AsyncMutex<()>>,
    is_joining: bool,
    _guard: OwnedMutexGuard<()>,
}

impl StudyGuard {
    /// The Study Instance UID of the locked study.
    pub fn uid(&self) -> &str {
        &self.uid
    }

    /// Whether it only keeps one reader from joining a transfer twice. The study's lock is then still to be taken.
    pub fn is_joining(&self) -> bool {
        self.is_joining
    }

    /// Whether another task is waiting for the lock.
    pub fn is_contended(&self) -> bool {
        self.lock.strong_count() > 1
    }
}

impl StudyLocks {
    pub async fn lock(&self, uid: &str) -> StudyGuard {
        let mutex = self.mutex(uid);
        let lock = Arc::downgrade(&mutex);
        StudyGuard { uid: uid.to_owned(), lock, is_joining: false, _guard: mutex.lock_owned().await }
    }

    pub async fn join(&self, uid: &str, reader: &str) -> StudyGuard {
        StudyGuard { uid: uid.to_owned(), is_joining: true, ..self.lock(&format!("{uid}\0{reader}")).await }
    }

    pub fn try_lock(&self, uid: &str) -> Option<StudyGuard> {
        let mutex = self.mutex(uid);
        let guard = mutex.try_lock_owned()?;
        Some(StudyGuard { uid: uid.to_owned(), lock: Arc::downgrade(&mutex), is_joining: false, _guard: guard })
    }

    fn mutex(&self, uid: &str) -> Arc<AsyncMutex<()>> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // Only locks that are held or awaited stay, so the number of requests bounds the map.
        locks.retain(|_, lock| lock.strong_count() > 0);
        if let Some(mutex) = locks.get(uid).and_then(Weak::upgrade) {
            return mutex;
        }
        let mutex = Arc::new(AsyncMutex::new(()));
        locks.insert(uid.to_owned(), Arc::downgrade(&mutex));
        mutex
    }
}

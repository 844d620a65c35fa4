//! Reads a whole table in the background, a page at a time, and remembers which passes need no repeating.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_storage::engine::Batch;

use super::vault::{decode_record, name_hash_of};
use super::{NameHash, Store, Table, tables};
use crate::Result;
use crate::ports::Runtime;
use crate::retry::ROUND_PAUSE;

tables! {
    /// Name of a sweep: how far it has come, and under which conditions.
    SWEEP_MARKS: Table<str, StoredMark> {
        number: 965, scope: Federation, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("it is void, or its index is built"),
    }
}

#[derive(Serialize, Deserialize)]
struct StoredMark {
    name: String,
    conditions: Vec<u8>,
    progress: Vec<u8>,
}

/// Keeps a sweep's progress across restarts. A restore, an upgrade or a site's move voids it, because each
/// changes records without the feature seeing it.
#[derive(Clone)]
pub(crate) struct SweepMark {
    name: &'static str,
    conditions: Vec<u8>,
}

impl SweepMark {
    /// Take it before the sweep begins. A change of `inputs` voids the progress too.
    pub fn new(store: &Store, name: &'static str, inputs: &impl Serialize) -> Self {
        let restored_at = store.restored().map(|restore| restore.at);
        Self { name, conditions: encode(&(env!("CARGO_PKG_VERSION"), restored_at, inputs)) }
    }

    /// `None` if the sweep must begin again.
    pub fn get<T: Serialize + DeserializeOwned>(&self, store: &Store) -> Result<Option<T>> {
        match SWEEP_MARKS.get(store, self.name)? {
            Some(stored) if stored.conditions == self.conditions => Ok(Some(decode_record(&stored.progress)?)),
            _ => Ok(None),
        }
    }

    pub fn put<T: Serialize>(&self, store: &Store, batch: &mut Batch, progress: &T) {
        let name = self.name.to_owned();
        let stored = StoredMark { name, conditions: self.conditions.clone(), progress: encode(progress) };
        SWEEP_MARKS.put(store, batch, self.name, &stored);
    }

    pub fn write<T: Serialize>(&self, store: &Store, progress: &T) -> Result<()> {
        let mut batch = Batch::new();
        self.put(store, &mut batch, progress);
        store.submit(batch).map(drop)
    }

    pub fn delete(&self, store: &Store, batch: &mut Batch) {
        SWEEP_MARKS.delete(store, batch, self.name);
    }

    /// Has every sweep begin again.
    pub fn void_all(store: &Store) -> Result<()> {
        let mut batch = Batch::new();
        for stored in SWEEP_MARKS.all(store)? {
            SWEEP_MARKS.delete(store, &mut batch, &stored.name);
        }
        store.submit(batch).map(drop)
    }
}

/// How far a pass over a table has come. It may miss records that are added meanwhile. It is stored: append variants.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Sweep {
    Start,
    At(Vec<u8>),
    #[default]
    Done,
}

impl Sweep {
    /// Records between two pauses.
    pub const PAGE: usize = 256;
}

impl<K: ?Sized, V: Serialize + DeserializeOwned> Table<K, V> {
    /// Like [`Self::scan`], with the hash of each record's key.
    pub(crate) fn scan_with_hashes<'a>(&'a self, store: &'a Store) -> impl Iterator<Item = Result<(NameHash, V)>> + 'a {
        store.records(&self.schema, &[], None).map(|found| {
            let (key, content) = found?;
            Ok((name_hash_of(&key), self.decode(&content)?))
        })
    }

    /// A sweep's next records. After an error it stays where it was.
    pub(crate) fn next_page(&self, store: &Store, sweep: &mut Sweep, limit: usize) -> Result<Vec<V>> {
        let from = match sweep {
            Sweep::Start => None,
            Sweep::At(key) => Some(key.clone()),
            Sweep::Done => return Ok(Vec::new()),
        };
        let mut records = store.records(&self.schema, &[], from);
        let page = records.by_ref().take(limit).map(|found| self.decode(&found?.1)).collect::<Result<_>>()?;
        *sweep = records.next().transpose()?.map_or(Sweep::Done, |(key, _)| Sweep::At(key));
        Ok(page)
    }

    /// Visits every page, with a pause between them. `visit` may block.
    pub(crate) async fn sweep<S: Send + Sync + 'static>(
        &'static self,
        store: &Arc<Store>,
        runtime: &Arc<dyn Runtime>,
        service: &Arc<S>,
        visit: fn(&S, &[V]) -> Result<()>,
    ) -> Result<()> {
        let mut sweep = Sweep::Start;
        loop {
            let (store, service) = (store.clone(), service.clone());
            let step = move || {
                let page = self.next_page(&store, &mut sweep, Sweep::PAGE)?;
                visit(&service, &page).map(|()| sweep)
            };
            sweep = runtime.offload(step).await?;
            if sweep == Sweep::Done {
                return Ok(());
            }
            runtime.pace(ROUND_PAUSE).await;
        }
    }
}

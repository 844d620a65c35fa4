//! Reads a whole table in the background, a page at a time.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Store, Table};
use crate::Result;
use crate::ports::Runtime;
use crate::retry::ROUND_PAUSE;

/// How far a pass over a table has come. It may miss records that are added meanwhile.
#[derive(Clone, Default, PartialEq, Eq)]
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

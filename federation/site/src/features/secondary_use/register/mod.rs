//! Counts certified entries by month and site, and follows the state of each node.
//!
//! - `fold` applies one entry, with `sealed` for statistics, `duties` for cases and emergencies, and `members`
//! - `book` stores the result
//! - `knowledge` turns it into a [`Snapshot`], and decides what is zero, partly known or unknown
//!
//! A regulator counts every site, and a hospital its own.

mod book;
mod duties;
mod fold;
mod knowledge;
mod members;
mod months;
mod sealed;
mod snapshot;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use tessera_consensus::LedgerSize;
use tessera_consensus::merkle::{Frontier, leaf_hash};
use tessera_federation::blind::SealingKey;

#[cfg(test)]
pub(crate) use book::REGISTER_MEASURES;
pub use months::add_months;
pub use snapshot::{Cell, Checkpoint, Counted, LastTally, NodeState, Recomputed, Snapshot, Statement};

use self::book::Book;
use self::fold::Fold;
use crate::features::tallies::Tallies;
use crate::ledger::{Ledger, Versions};
use crate::ports::Runtime;
use crate::store::Store;
use crate::{Base, Result, SiteConfig, lock};

/// A snapshot counts up to this many outstanding entries itself.
pub(crate) const OUTSTANDING_MAX: u64 = if cfg!(test) { 512 } else { 4_096 };

pub struct Register {
    config: Arc<SiteConfig>,
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    sealing: Arc<SealingKey>,
    tallies: Arc<Tallies>,
    runtime: Arc<dyn Runtime>,
    zones: Versions<members::Zone>,
    prices: Versions<members::HighestPrice>,
    /// `None` until it is loaded, and after an error.
    book: Mutex<Option<Book>>,
    /// The book's size, for those who must not wait for its lock.
    counted: AtomicU64,
    /// The worker's last round counted nothing, so it does not hold the lock for long.
    is_waiting: AtomicBool,
}

impl Register {
    pub(crate) fn open(base: &Base, sealing: &Arc<SealingKey>, tallies: &Arc<Tallies>) -> Result<Arc<Self>> {
        let book = Book::load(&base.store, base.ledger.is_observer())?;
        Ok(Arc::new(Self {
            config: base.config.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            sealing: sealing.clone(),
            tallies: tallies.clone(),
            runtime: base.ports.runtime.clone(),
            zones: Versions::default(),
            prices: Versions::default(),
            is_waiting: AtomicBool::new(false),
            counted: AtomicU64::new(book.as_ref().map_or(0, |it| it.head.size.0)),
            book: Mutex::new(book),
        }))
    }

    /// The cells and nodes of these months (YYYYMM) at the newest checkpoint, or before an awaited body. It may block.
    pub fn snapshot(&self, months: impl IntoIterator<Item = u32>) -> Result<Counted> {
        self.snapshot_and_visit(months, [], |_, _| Ok(()))
    }

    /// Also visits `others` at the same checkpoint, one month at a time, so that years need not fit in memory.
    pub(crate) fn snapshot_and_visit(
        &self,
        months: impl IntoIterator<Item = u32>,
        others: impl IntoIterator<Item = u32>,
        mut visit: impl FnMut(u32, &Snapshot) -> Result<()>,
    ) -> Result<Counted> {
        let months = BTreeSet::from_iter(months.into_iter().filter(|it| months::is_month(*it)));
        let is_near = self.outstanding() <= OUTSTANDING_MAX;
        let take = |fold: &mut Fold<'_>| {
            // Read under the lock, so that the worker cannot pass it.
            let Some(checkpoint) = self.checkpoint() else { return Ok(None) };
            while is_near && fold.count_page(checkpoint)? {}
            let Some(reached) = fold.reached(checkpoint)? else { return Ok(None) };
            for month in others {
                visit(month, &fold.book.snapshot(reached, &BTreeSet::from([month]))?)?;
            }
            fold.book.snapshot(reached, &months).map(Some)
        };
        let taken = if is_near || self.is_waiting.load(Ordering::Relaxed) { self.with_book(take)? } else { None };
        let Some(mut snapshot) = taken else {
            let counted = LedgerSize(self.counted.load(Ordering::Relaxed));
            return Ok(Counted::CatchingUp { counted, certified: self.ledger.replica().certified_size() });
        };
        if !self.ledger.is_observer() {
            snapshot.state(self.tallies.stated()?.into_iter().filter(|((month, _), _)| months.contains(month)));
            snapshot.cells.retain(|(_, site), _| self.config.is_own(site));
        }
        Ok(Counted::Ready(snapshot))
    }

    /// Counts these months again from the ledger, without the stored cells. It blocks while it reads every entry.
    ///
    /// `None` if the certified entries here do not give the checkpoint's root, or if this is no regulator's node.
    pub fn recompute(
        &self,
        checkpoint: Checkpoint,
        months: impl IntoIterator<Item = u32>,
    ) -> Result<Option<Recomputed>> {
        let replica = self.ledger.replica();
        if !self.ledger.is_observer()
            || checkpoint.size > replica.certified_size()
            || replica.frontier_at(checkpoint.size)?.root() != checkpoint.root
        {
            return Ok(None);
        }
        let months = BTreeSet::from_iter(months.into_iter().filter(|it| months::is_month(*it)));
        let (mut book, mut tree) = (Book::new(&self.store, Some(months.clone())), Frontier::new());
        let mut fold = self.fold(&mut book);
        fold.found()?;
        while let leaves = replica.leaves_here(fold.book.head.size, checkpoint.size)?
            && !leaves.is_empty()
        {
            for (index, leaf) in leaves {
                tree.push(leaf_hash(&leaf.to_bytes()));
                fold.apply(index, &leaf)?;
            }
        }
        let recomputed = Recomputed { snapshot: fold.book.snapshot(checkpoint, &months)?, marks_used: fold.marks_used };
        Ok((tree.root() == checkpoint.root).then_some(recomputed))
    }

    /// Stores one month's generated nodes and cells. [`Self::recompute`] does not reproduce them.
    #[cfg(test)]
    pub(crate) fn fill(
        &self,
        month: u32,
        nodes: Vec<NodeState>,
        cells: impl IntoIterator<Item = (tessera_consensus::SiteId, crate::features::measures::Measures)>,
    ) -> Result<()> {
        self.with_book(|fold| {
            let period = fold.book.period_mut(month)?;
            period.nodes.extend(nodes.into_iter().map(|it| (it.id, it)));
            (period.protocol, period.admitted) = (period.protocol.max(tessera_federation::wire::v2::PROTOCOL), Some(0));
            period.core.clear();
            for (site, counts) in cells {
                fold.book.change(month, &site, |it| it.counts = counts)?;
            }
            fold.book.save()
        })
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        loop {
            let (advanced, this) = (self.ledger.on_advance(), self.clone());
            if self.outstanding() > 0 {
                match self.runtime.offload(move || this.count_page()).await {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(error) => tracing::error!(%error, "failed to count entries for the oversight figures"),
                }
            }
            advanced.await;
        }
    }

    /// Returns whether it counted anything.
    pub(crate) fn count_page(&self) -> Result<bool> {
        let has_counted = self.with_book(|fold| self.checkpoint().map_or(Ok(false), |it| fold.count_page(it)))?;
        self.is_waiting.store(!has_counted, Ordering::Relaxed);
        Ok(has_counted)
    }

    /// Saves the counts durably, and returns how many entries they cover. Not even a restart reads those again.
    pub(crate) async fn save_counts(self: &Arc<Self>) -> Result<LedgerSize> {
        let this = self.clone();
        let save = move || this.with_book(|fold| fold.book.save().map(|()| fold.book.head.size));
        let counted = self.runtime.offload(save).await?;
        self.store.sync().await?;
        Ok(counted)
    }

    fn checkpoint(&self) -> Option<Checkpoint> {
        self.ledger.seen().map(|it| Checkpoint::new(it.size, it.root, it.time))
    }

    fn outstanding(&self) -> u64 {
        self.ledger.replica().certified_size().0.saturating_sub(self.counted.load(Ordering::Relaxed))
    }

    fn fold<'a>(&'a self, book: &'a mut Book) -> Fold<'a> {
        let Self { config, store, ledger, sealing, zones, prices, .. } = self;
        Fold { config, store, ledger, sealing, zones, prices, book, now: self.runtime.clocks().wall, marks_used: 0 }
    }

    /// An error or a panic discards what is unsaved, so that no entry is counted in part or twice.
    fn with_book<T>(&self, work: impl FnOnce(&mut Fold<'_>) -> Result<T>) -> Result<T> {
        let mut held = lock(&self.book);
        let known =
            held.take().map_or_else(|| Book::load(&self.store, self.ledger.is_observer()), |it| Ok(Some(it)))?;
        let is_new = known.is_none();
        let mut book = known.map_or_else(|| Book::begin(&self.store), Ok)?;
        if is_new {
            self.fold(&mut book).found()?;
        }
        let result = work(&mut self.fold(&mut book))?;
        self.counted.store(book.head.size.0, Ordering::Relaxed);
        *held = Some(book);
        Ok(result)
    }
}

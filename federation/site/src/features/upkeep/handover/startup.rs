//! The steps of a move that run at the start, before any service has read its tables.

use tessera_consensus::{LedgerIndex, SiteId, kernel};
use tessera_storage::engine::Batch;

use super::folder::{Item, items_of};
use super::{DEPARTURES, Departure, Digest, SET_ASIDE, STAGED_PAGES};
use crate::catalogue::{self, Catalogue};
use crate::features::consultation::CaseWriter;
use crate::ledger::Ledger;
use crate::store::moving::{
    ARRIVALS, Adopter, Arrival, ArrivalStage, MOVED_FIRST_SITE, Packer, Record, Regrouped, Unfinished, Walk,
};
use crate::store::{Store, SweepMark};
use crate::{Result, SiteConfig};

/// Moves what it is given out of the workers' reach.
struct SetAside<'a>(&'a Store, &'a SiteId);

impl Walk for SetAside<'_> {
    fn flush(&self, records: Vec<Record>, mut removal: Batch) -> Result<()> {
        let Self(store, site) = *self;
        for it in records {
            SET_ASIDE.put(store, &mut removal, &(site.clone(), it.table.clone(), it.name.clone()), &(site.clone(), it));
        }
        if removal.is_empty() { Ok(()) } else { store.submit(removal).map(drop) }
    }
}

/// A node with a full disk still starts. The move then stays unfinished, and the next start goes on with it.
fn unless_disk_full(step: Result<()>) -> Result<bool> {
    step.map(|()| true).or_else(|error| if error.is_disk_full() { Ok(false) } else { Err(error) })
}

pub(crate) struct Startup<'a> {
    pub store: &'a Store,
    pub catalogue: &'a Catalogue,
    pub ledger: &'a Ledger,
}

impl Startup<'_> {
    /// Closes the sites that have left.
    pub fn close_departed(&self, config: &mut SiteConfig) -> Result<()> {
        let (own, mut moves) = (kernel::node(self.ledger.state(), &self.ledger.node())?, Vec::new());
        for site in own.iter().flat_map(|it| it.all_sites()) {
            moves.extend(self.ledger.moved_away(&site.id)?);
        }
        moves.iter().for_each(|it| config.give_up(&it.site));
        let names = moves.iter().map(|it| (it.site.clone(), self.ledger.node_name(&it.to)));
        self.store.moved_sites.get_or_init(|| names.collect());
        let mut awaits_release = false;
        for moved in &moves {
            let departure = DEPARTURES.get(self.store, &moved.site)?;
            awaits_release |= !departure.is_some_and(|known| known.is_released && known.fence == moved.index.0);
        }
        self.store.awaited_release.get_or_init(|| awaits_release);
        unless_disk_full(self.note_first_site(config))?;
        moves.iter().try_for_each(|it| unless_disk_full(self.split(config, &it.site, it.index.0)).map(drop))
    }

    /// Removing a moved site from the configuration must not give its devices to the next site.
    fn note_first_site(&self, config: &SiteConfig) -> Result<()> {
        if let Some(first) = config.sites.first().filter(|it| self.store.moved_to(it.id.as_str()).is_some()) {
            return MOVED_FIRST_SITE.write(self.store, &(), &first.id).map(drop);
        }
        if MOVED_FIRST_SITE.get(self.store, &())?.is_some_and(|site| config.sites.iter().any(|it| it.id == site)) {
            MOVED_FIRST_SITE.remove(self.store, &())?;
        }
        Ok(())
    }

    fn split(&self, config: &SiteConfig, site: &SiteId, fence: u64) -> Result<()> {
        if DEPARTURES.get(self.store, site)?.is_some_and(|it| it.fence == fence) {
            return Ok(());
        }
        SweepMark::void_all(self.store)?;
        self.show(config, site, &Unfinished)?;
        self.show(config, site, &Regrouped)?;
        DEPARTURES.write(self.store, site, &Departure { fence, is_released: false }).map(drop)
    }

    fn show(&self, config: &SiteConfig, site: &SiteId, owner: &dyn std::any::Any) -> Result<()> {
        let walk = SetAside(self.store, site);
        let mut packer = Packer::new(self.store, self.ledger, config, site, &walk);
        packer.owner(owner).and_then(|()| packer.flush())
    }

    /// Merges the staged pages, and returns the sites for [`Self::finish`].
    pub fn merge_staged(&self, config: &SiteConfig) -> Result<Vec<SiteId>> {
        let mut merged = Vec::new();
        for site in config.site_ids() {
            if let Some(Arrival { fence, stage: ArrivalStage::Staged(pages, _), .. }) =
                ARRIVALS.get(self.store, &site)?
            {
                tracing::info!(%site, pages = pages.len(), "merging an imported site");
                let merge = |()| {
                    pages.iter().try_for_each(|page| self.merge_page(config, &site, fence, *page))?;
                    self.restored_since(fence).map_or(Ok(()), |moved_ms| self.store.replay_corrections(moved_ms))
                };
                if unless_disk_full(self.show(config, &site, &Regrouped).and_then(merge))? {
                    merged.push(site);
                }
            } else if DEPARTURES.get(self.store, &site)?.is_some_and(|it| !it.is_released)
                && self.ledger.moved_here(&site)?.is_none()
                && unless_disk_full(self.take_back(config, &site))?
            {
                merged.push(site);
            }
        }
        Ok(merged)
    }

    /// Undoes the split of a site that was added again, because its new node was removed before the release.
    fn take_back(&self, config: &SiteConfig, site: &SiteId) -> Result<()> {
        self.show(config, site, &Regrouped)?;
        for (of, record) in SET_ASIDE.select(self.store, |(of, _)| of == site)? {
            let mut batch = Batch::new();
            SET_ASIDE.delete(self.store, &mut batch, &(of, record.table.clone(), record.name.clone()));
            Adopter { store: self.store, config, site, fence: 0, record: &record, batch }.adopt()?;
        }
        Ok(())
    }

    /// The time of the move, if this node was restored after it.
    fn restored_since(&self, fence: u64) -> Option<u64> {
        let moved_ms = self.ledger.leaf(LedgerIndex(fence)).map_or(0, |it| it.time.0);
        (self.store.restored()?.at.0 >= moved_ms).then_some(moved_ms)
    }

    fn leave_out(&self, site: &SiteId, study: &str) -> Result<()> {
        let Some(mut arrival) = ARRIVALS.get(self.store, site)? else { return Ok(()) };
        let is_new = arrival.left_out.studies.insert(study.to_owned());
        if is_new { ARRIVALS.write(self.store, site, &arrival).map(drop) } else { Ok(()) }
    }

    fn merge_page(&self, config: &SiteConfig, site: &SiteId, fence: u64, page: Digest) -> Result<()> {
        let Self { store, catalogue, .. } = *self;
        let Some((key, bytes)) = STAGED_PAGES.get(store, &(site.clone(), page))? else { return Ok(()) };
        let is_taken = |uid: &str| catalogue.is_taken(uid, site.as_str());
        let restored = self.restored_since(fence);
        for item in &items_of(&bytes)? {
            match item {
                Item::Objects(left) => {
                    for object in left {
                        catalogue.merge_object(object, site.as_str())?;
                        let it = &object.record.description;
                        let current = catalogue::object(catalogue.view(), &it.sop_instance)?;
                        if current.is_none_or(|own| own.hash != object.record.hash) {
                            self.leave_out(site, &it.study)?;
                        }
                    }
                }
                Item::Study(it) if !is_taken(&it.record.description.study)? => catalogue.adopt_study(it)?,
                Item::Record(record) if !record.study.as_deref().map_or(Ok(false), is_taken)? => {
                    let adopter = Adopter { store, config, site, fence, record, batch: Batch::new() };
                    match restored {
                        Some(moved_ms) => adopter.adopt_again(moved_ms)?,
                        None => adopter.adopt()?,
                    }
                }
                Item::Study(it) => self.leave_out(site, &it.record.description.study)?,
                Item::Record(_) => {}
            }
        }
        STAGED_PAGES.remove(store, &key).map(drop)
    }

    /// Adopts a merged site's cases, and opens the site.
    pub fn finish(store: &Store, cases: &CaseWriter, site: &SiteId) -> Result<()> {
        let mut batch = Batch::new();
        // An earlier export, whose import was interrupted, may have left pages.
        for found in STAGED_PAGES.scan(store) {
            Some(found?.0).filter(|key| key.0 == *site).inspect(|key| STAGED_PAGES.delete(store, &mut batch, key));
        }
        store.reseed_journal(&mut batch);
        DEPARTURES.delete(store, &mut batch, site);
        if let Some(Arrival { fence, left_out, stage: ArrivalStage::Staged(_, pages) }) = ARRIVALS.get(store, site)? {
            ARRIVALS.put(store, &mut batch, site, &Arrival { fence, left_out, stage: ArrivalStage::Imported(pages) });
        }
        unless_disk_full(cases.adopt_cases(site).and_then(|()| store.submit(batch).map(drop))).map(drop)
    }
}

//! Sends regulators the monthly counts that the ledger cannot show: examinations, critical findings and key requests.
//!
//! An entry can be linked to its patient by time, so none of these events may cause one. Instead, a node seals its
//! running totals to each regulator when it starts and once a day. The time and size of that entry depend only on what
//! every member knows.

mod packing;
mod statement;
mod wire;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_consensus::keys::PublicKey;
use tessera_consensus::{SiteId, kernel};
use tessera_storage::engine::Batch;

use packing::{Parts, Sent, room_for};
pub use statement::Statement;
use wire::{LABEL, asking_sites};
pub use wire::{Row, Tally};

use crate::Result;
use crate::catalogue::Catalogue;
use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::features::consultation::CaseFigures;
use crate::features::examinations::Examinations;
use crate::features::measures::Measures;
use crate::features::registration::RestoreCheck;
use crate::ledger::Ledger;
use crate::patient_keys::{KeyCount, KeyEvaluator};
use crate::ports::Runtime;
use crate::store::{Store, tables};
use crate::submission::Commands;

tables! {
    /// Regulator and site: the monthly counts that the regulator was last sent.
    SENT_ROWS: Table<(PublicKey, SiteId), Sent> {
        number: 486, scope: Federation, key: By(encoded), format: Frozen, indexes: [], owner: Node, restore: Backup,
        correction: Impersonal, deletion: Never("there is one for each regulator and site"),
    }
}

/// The sites that each regulator is told about, and whether each is this node's.
type Audience = BTreeMap<PublicKey, BTreeMap<SiteId, bool>>;
type Rows = BTreeMap<(SiteId, u32), Row>;

fn row_of(rows: &mut Rows, (month, site): (u32, SiteId)) -> &mut Row {
    rows.entry((site.clone(), month)).or_insert_with(|| Row::new(month, site))
}

pub struct Tallies {
    pub(crate) examinations: Arc<Examinations>,
    pub(crate) restore: Arc<RestoreCheck>,
    pub(crate) figures: Arc<CaseFigures>,
    pub(crate) evaluator: Arc<KeyEvaluator>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl Tallies {
    /// What this node states about its own sites, by month and site. It blocks.
    pub fn stated(&self) -> Result<BTreeMap<(u32, SiteId), Measures>> {
        let cells = self.own_rows()?.into_iter().map(|((site, month), row)| {
            let mut statement = Statement::default();
            statement.merge(self.ledger.node(), &row.bounded());
            ((month, site), statement.measures())
        });
        Ok(cells.collect())
    }

    /// Queues a tally for each regulator now, and that of the consultation figures. It blocks.
    pub fn send(&self) -> Result<()> {
        self.figures.read_receipts()?;
        let (header, month) = (self.header()?, self.standards.today()?.month());
        tracing::debug!(size = header.certified_size, "making the tallies");
        // The counts are compared with the header's ledger, and only the scan shows which of its studies a reset has lost.
        self.restore.scan()?;
        let (rows, mut batch, mut rng) = (self.rows(month)?, Batch::new(), self.runtime.rng());
        let mut drafts = self.figures.tally(&mut batch)?;
        for (regulator, sites) in self.audience()? {
            let mut parts = Parts::default();
            for (site, is_own) in sites {
                let of_site = rows.range((site.clone(), 0)..=(site.clone(), month)).map(|it| it.1).collect();
                let (room, key) = (room_for(&site, is_own), (regulator, site));
                let mut sent = SENT_ROWS.get(&self.store, &key)?.unwrap_or_default();
                parts.add(of_site, room, month, &mut sent);
                SENT_ROWS.put(&self.store, &mut batch, &key, &sent);
            }
            for padded in parts.padded(&header) {
                drafts.extend(LABEL.seal(&self.ledger.node(), &regulator, &padded, &mut rng));
            }
        }
        if drafts.is_empty() { Ok(()) } else { self.commands.enqueue(drafts, batch).map(drop) }
    }

    fn header(&self) -> Result<Tally> {
        let replica = self.ledger.replica();
        Ok(Tally {
            certified_size: replica.certified_size().min(replica.size()).0,
            certified_at: self.ledger.certified_at().unwrap_or_default(),
            unregistered: self.catalogue.open_studies()?,
            ..Tally::of(self.clock.now(), [])
        })
    }

    fn own_sites(&self) -> Result<Vec<SiteId>> {
        let record = kernel::node(self.ledger.state(), &self.ledger.node())?.filter(|_| !self.ledger.is_observer());
        Ok(record
            .iter()
            .flat_map(|it| it.sites().filter(|site| it.custodian_of(&site.id).is_none()))
            .map(|it| it.id.clone())
            .collect())
    }

    fn holds_keys(&self) -> Result<bool> {
        Ok(self.evaluator.has_keys() || self.ledger.is_core()?)
    }

    fn audience(&self) -> Result<Audience> {
        let asking = if self.holds_keys()? { asking_sites(&self.ledger)? } else { Vec::new() };
        let (own, mut audience) = (self.own_sites()?, Audience::new());
        for site in asking.iter().map(|it| &it.0).chain(&own) {
            for regulator in self.ledger.regulators_for(site)? {
                audience.entry(regulator).or_default().insert(site.clone(), own.contains(site));
            }
        }
        Ok(audience)
    }

    fn own_rows(&self) -> Result<Rows> {
        let (own, mut rows) = (self.own_sites()?, Rows::new());
        for (cell, measures) in self.examinations.stated()? {
            let row = row_of(&mut rows, cell);
            row.examinations = measures;
            // A month without consultations is known to have no findings.
            row.findings.entry(0).or_default();
        }
        for ((month, site, since), findings) in self.figures.due_findings()? {
            row_of(&mut rows, (month, site)).findings.insert(since, findings);
        }
        // An arriving site's counts would replace those of its old node.
        let own = Vec::from_iter(own.iter().filter(|it| matches!(self.store.is_arriving(&self.ledger, it), Ok(false))));
        rows.retain(|(site, _), _| own.contains(&site));
        Ok(rows)
    }

    fn rows(&self, month: u32) -> Result<Rows> {
        let mut rows = self.own_rows()?;
        if self.holds_keys()? {
            let active = asking_sites(&self.ledger)?.into_iter().filter(|(_, is_active)| *is_active);
            let zeros = active.map(|(site, _)| ((month, site), KeyCount::default()));
            for (cell, count) in zeros.chain(KeyCount::all(&self.store)?) {
                row_of(&mut rows, cell).keys = Some(count);
            }
        }
        Ok(rows.into_iter().map(|(cell, row)| (cell, row.bounded())).collect())
    }
}

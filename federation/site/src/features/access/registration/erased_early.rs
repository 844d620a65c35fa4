//! Registers again the studies whose ledger records a false time has erased before their term was over.
//!
//! Nodes erase at their own pace, so a record counts as erased even if this node still has its body.

use tessera_consensus::kernel::rewinds;
use tessera_consensus::wire::v1::Leaf;
use tessera_federation::machine;
use tessera_storage::engine::Batch;

use super::registrations::REGISTRATIONS;
use super::{Registration, Registrations};
use crate::{Result, catalogue};

impl Registrations {
    fn may_have_erased_early(&self) -> Result<bool> {
        let first_end = self.ledger.replica().genesis().created.plus_ms(self.ledger.domain().records_kept_ms);
        Ok(first_end <= rewinds::highest(self.ledger.state())?)
    }

    /// Never true of a record that was withdrawn, or erased by a decision.
    pub(super) fn is_erased_early(&self, known: &Registration) -> Result<bool> {
        if !self.may_have_erased_early()? {
            return Ok(false);
        }
        let record = machine::tag(self.ledger.state(), &known.tag)?;
        let Some(record) = record.filter(|it| it.ended.is_none() && it.withdrawn.is_none()) else { return Ok(false) };
        let leaf = self.ledger.replica().kept_entry(record.index)?.map(|it| Leaf::from_bytes(&it.leaf)).transpose()?;
        let ends = leaf.map(|it| it.time.plus_ms(self.ledger.domain().records_kept_ms));
        let has_erased = |it: &rewinds::Rewind| {
            record.index < it.entry && ends.is_none_or(|ends| it.right < ends && ends <= it.highest)
        };
        Ok(rewinds::all(self.ledger.state())?.iter().any(has_erased))
    }

    /// Returns how many studies it has given to the registrar.
    pub(crate) fn reopen_erased_early(&self) -> Result<usize> {
        if !self.may_have_erased_early()? {
            return Ok(0);
        }
        let mut count = 0;
        for known in REGISTRATIONS.scan(&self.store) {
            let known = known?;
            if !self.is_erased_early(&known)? || self.is_withdrawn(&known.study)? {
                continue;
            }
            let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
            if let Some(mut study) = catalogue::study(self.catalogue.view(), &known.study)? {
                catalogue::reopen(&mut study, &mut batch);
                self.catalogue.submit(batch)?;
                count += 1;
            }
        }
        self.catalogue.wake_registrar();
        Ok(count)
    }
}

//! Moves the memory of what a site's programs have sent, so that a repeated or late message does no harm afterwards.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;

use super::{Adopter, Packer, moves};
use crate::store::node_tables::{
    HL7_RECEIPT_COUNT, HL7_RECEIPT_RING, HL7_RECEIPTS, RECEIPT_SITES, RECEIPTS_MAX, ROW_VERSION_COUNT,
    ROW_VERSION_RING, ROW_VERSIONS,
};
use crate::store::{Store, Table, tables};
use crate::{Caller, Result};

tables! {
    /// Site: the programs that have reported its patients or visits.
    FEED_PROGRAMS: Table<SiteId, BTreeSet<String>> {
        number: 543, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("it names their records"),
    }
}

moves! {
    find [FEED_PROGRAMS, HL7_RECEIPTS, ROW_VERSIONS] |packer, site: &SiteId| {
        packer.copy(&FEED_PROGRAMS, site)?;
        // Another site's digests would confirm a guessed patient ID.
        packer.each(&RECEIPT_SITES, |packer, (digest, of)| match of == *site {
            true => packer.copy(&HL7_RECEIPTS, &digest).and_then(|()| packer.copy(&ROW_VERSIONS, &digest)),
            false => Ok(()),
        })?;
    }
    adopt FEED_PROGRAMS |to| {
        to.merge(&FEED_PROGRAMS, |all, present| all.extend(present))?;
    }
    adopt HL7_RECEIPTS |to| {
        to.append(&HL7_RECEIPT_RING, &HL7_RECEIPT_COUNT)?;
    }
    adopt ROW_VERSIONS |to| {
        to.append(&ROW_VERSION_RING, &ROW_VERSION_COUNT)?;
    }
}

impl Store {
    pub(crate) fn note_program(&self, program: &Caller) -> Result<()> {
        let mut all = FEED_PROGRAMS.get(self, &program.site)?.unwrap_or_default();
        if all.insert(program.user.clone()) { FEED_PROGRAMS.write(self, &program.site, &all).map(drop) } else { Ok(()) }
    }
}

impl Packer<'_> {
    pub fn programs(&self) -> Result<BTreeSet<String>> {
        Ok(FEED_PROGRAMS.get(self.store, self.site)?.unwrap_or_default())
    }
}

impl Adopter<'_> {
    /// Stores a record under a digest. A new one takes the ring's next slot.
    fn append(&mut self, ring: &Table<u64, [u8; 32]>, written: &Table<(), u64>) -> Result<()> {
        let Self { store, site, record, batch, .. } = self;
        let table = super::table_named(&record.table)?;
        if let (false, Some(digest)) = (record.is_present(store)?, record.name.first_chunk()) {
            let count = written.get(store, &())?.unwrap_or(0);
            if let Some(oldest) = ring.get(store, &(count % RECEIPTS_MAX))? {
                store.change(batch, table, &oldest, None);
                RECEIPT_SITES.delete(store, batch, &oldest);
            }
            ring.put(store, batch, &(count % RECEIPTS_MAX), digest);
            written.put(store, batch, &(), &(count + 1));
            RECEIPT_SITES.put(store, batch, digest, &(*digest, SiteId::clone(site)));
        }
        store.change(batch, table, &record.name, Some(&record.content));
        Ok(())
    }
}

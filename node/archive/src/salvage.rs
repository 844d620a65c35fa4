//! Imports the objects that only the node's old machine received, each with its original receipt.

use std::io::{Read, Seek};

use tessera_api::standby::OldImages;
use tessera_base::time::now_ms;
use tessera_consensus::wire::decode;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::source::in_file;
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::{self, Disposition, ObjectRecord, Receipt, retired};
use tessera_site::features::handover::Pixels;
use tessera_storage::engine::Batch;
use tessera_storage::pixels::{Salvage, Salvaged};

use crate::{Archive, describe, flags};

/// Whether the retention policy has deleted the object's study.
type IsDeleted<'a> = &'a dyn Fn(&ObjectRecord) -> anyhow::Result<bool>;

impl Archive {
    /// Replay the old machine's restrictions first. It can be repeated, and blocks for the disks.
    pub fn salvage(&self, old: &Salvage, is_deleted: IsDeleted, done: &mut OldImages) -> anyhow::Result<()> {
        let tail = old.tail(&self.pixels)?;
        for pack in &tail.packs {
            let (records, damaged) = old.records(*pack)?;
            done.unreadable += damaged;
            for record in records.iter().filter(|it| !tail.is_deleted(it)) {
                self.salvage_record(record, is_deleted, done)?;
            }
        }
        // The operator reads the list of missing images next.
        if self.pixels.has_lacking() { self.review_missing() } else { Ok(()) }
    }

    fn salvage_record(&self, old: &Salvaged, is_deleted: IsDeleted, done: &mut OldImages) -> anyhow::Result<()> {
        let (view, hash, is_here) = (self.catalogue.view(), old.hash(), old.is_in(&self.pixels)?);
        let Some(receipt) = old.envelope().ok().and_then(|it| decode::<Receipt>("receipt", &it, it.len()).ok()) else {
            done.unreadable += u64::from(!is_here);
            return Ok(());
        };
        // Another site's images are fetched again, under its present rules.
        if receipt.fetched_from.is_some() || (is_here && catalogue::is_own(view, &receipt.sop_instance, hash.digest())?)
        {
            return Ok(());
        }
        if self.pixels.forgotten(&hash)?.is_some() || self.catalogue.moved_to(&receipt.site).is_some() {
            done.withheld += 1;
            return Ok(());
        }
        let object = match old.object_bytes() {
            _ if is_here => self.describe_again(&hash, receipt).ok(),
            Some(size) if old.verify().is_ok() => self.describe_old(old.reader(), size, *hash.digest(), receipt).ok(),
            Some(_) => None,
            None => return Ok(()),
        };
        let Some(object) = object else {
            done.unreadable += u64::from(!is_here);
            return Ok(());
        };
        let it = &object.description;
        if is_deleted(&object)? || retired::is_barred(view, &it.study, &it.sop_instance)? {
            done.withheld += u64::from(!is_here);
        } else if !is_here {
            self.store_old(&object, &mut old.reader(), done)?;
        } else if old.object_bytes().is_none() && catalogue::classify(view, &object)? == Disposition::New {
            // The same bytes first came from an unlisted sender, or as a working copy.
            self.store_old(&object, &mut self.pixels.reader(&hash)?, done)?;
        }
        Ok(())
    }

    fn describe_old(
        &self,
        bytes: impl Read + Seek,
        size: u64,
        hash: [u8; 32],
        mut receipt: Receipt,
    ) -> anyhow::Result<ObjectRecord> {
        let syntax = TransferSyntax::of(&Uid::parse(&receipt.transfer_syntax)?);
        let facts = self.read_facts(in_file(bytes, size, &syntax), &syntax, &mut receipt)?;
        let description = self.describe_received(&receipt, &facts)?;
        Ok(ObjectRecord { description, receipt, hash, size, is_damaged: describe::is_damaged(&facts) })
    }

    fn store_old(&self, object: &ObjectRecord, bytes: &mut dyn Read, done: &mut OldImages) -> anyhow::Result<()> {
        let mut file = || -> tessera_site::Result<()> {
            let (_writing, view, mut batch) = (self.catalogue.lock(), self.catalogue.view(), Batch::new());
            // The quiet period begins now, or the study would be registered after its first image.
            let disposition = catalogue::classify_and_record(view, object, now_ms(), &mut batch)?;
            if disposition == Disposition::New {
                flags::note(view, object, &mut batch)?;
            }
            self.catalogue.submit(batch)?;
            match disposition {
                Disposition::New | Disposition::Known => done.stored += 1,
                Disposition::Variant | Disposition::Quarantined(_) => done.quarantined += 1,
            }
            Ok(())
        };
        Ok(Pixels::store(self, &[object], bytes, &mut file)?)
    }
}

#[cfg(test)]
mod tests {
    use tessera_site::catalogue::Retirement;
    use tessera_storage::pixels::{ObjectHash, SiteKey};

    use super::*;
    use crate::testing::{Bench, data_set};

    #[test]
    fn only_what_nobody_deleted_or_withdrew_is_imported_with_its_receipt() {
        let (old, new) = (Bench::default(), Bench::default());
        let all = [1, 2, 3, 4, 5].map(|it| data_set("1.2", &format!("1.2.{it}"), ""));
        let [shared, lost, withdrawn, deleted_there, deleted_here] = &all;
        let expired = data_set("1.3", "1.3.1", "");
        all.iter().chain([&expired]).for_each(|it| old.device_sends(it));
        [shared, deleted_here].iter().for_each(|it| new.device_sends(it));
        for (bench, object) in [(&old, deleted_there), (&new, deleted_here)] {
            bench.archive.pixels().forget_and_wait(&ObjectHash::of(object), b"").expect("deleted");
        }
        new.archive.catalogue().retire_objects("1.2", &["1.2.3".into()], Retirement::Withdrawn, 1).expect("barred");
        let salvage = |key| Salvage::new(old.folder.path(), SiteKey::new([key; 32]));
        assert_eq!((salvage(7).is_own(), salvage(8).is_own()), (Ok(true), Ok(false)));
        for stored in [1, 0] {
            let mut done = OldImages::default();
            new.archive.salvage(&salvage(7), &|it| Ok(it.description.study == "1.3"), &mut done).expect("imported");
            assert_eq!((done.stored, done.withheld, done.quarantined, done.unreadable), (stored, 3, 0, 0));
        }
        assert!(new.has(lost) && ![withdrawn, deleted_there, deleted_here, &expired].iter().any(|it| new.has(it)));
        let record = |bench: &Bench| catalogue::object(bench.view(), "1.2.2").expect("read").expect("an object");
        assert_eq!(record(&new), record(&old));
    }
}

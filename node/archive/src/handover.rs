//! Reads and stores the bytes of a site that moves to another node.

use std::io::{self, Read};
use std::sync::mpsc;

use tessera_consensus::wire::encode;
use tessera_site::catalogue::ObjectRecord;
use tessera_site::features::handover::Pixels;
use tessera_site::ports::ImageError;
use tessera_storage::pixels::{ObjectHash, ReceiptId, SMALL_OBJECT_BYTES_MAX, StoreError};

use crate::Archive;
use crate::correction::PackWriter;

impl Archive {
    /// Each object keeps its original receipt, so that a rebuilt catalogue files it under its site.
    fn store_moved(&self, objects: &[&ObjectRecord], bytes: &mut dyn Read) -> anyhow::Result<Vec<ReceiptId>> {
        let (sender, receiver) = mpsc::channel();
        for object in objects {
            let (sender, envelope) = (sender.clone(), encode(&object.receipt));
            let hash = if object.size <= SMALL_OBJECT_BYTES_MAX {
                let mut content = vec![0; object.size as usize];
                bytes.read_exact(&mut content)?;
                self.pixels.store(&content, &envelope, Box::new(move |stored| drop(sender.send(stored))))?
            } else {
                let mut writer = PackWriter(self.pixels.begin_large(&envelope)?);
                io::copy(&mut Read::take(&mut *bytes, object.size), &mut writer)?;
                let stored = writer.0.finish()?;
                let hash = stored.hash;
                sender.send(Ok(stored)).ok();
                hash
            };
            anyhow::ensure!(*hash.digest() == object.hash, "the copy does not read back");
        }
        drop(sender);
        let receipts = receiver.into_iter().map(|stored| stored.map(|it| it.id)).collect::<Result<Vec<_>, _>>()?;
        anyhow::ensure!(receipts.len() == objects.len(), "the pack writer stopped");
        Ok(receipts)
    }
}

impl Pixels for Archive {
    fn open(&self, object: &ObjectRecord) -> Result<Option<Box<dyn Read + '_>>, ImageError> {
        match self.pixels.reader(&ObjectHash::blake3(object.hash)) {
            Ok(reader) => Ok(Some(Box::new(reader))),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) => Err(ImageError(error.to_string())),
        }
    }

    fn store(
        &self,
        objects: &[&ObjectRecord],
        bytes: &mut dyn Read,
        file: &mut dyn FnMut() -> tessera_site::Result<()>,
    ) -> tessera_site::Result<()> {
        let _keeping = self.keeping.blocking_read();
        let receipts =
            self.store_moved(objects, bytes).map_err(|error| ImageError(tessera_base::say::whole(&error)))?;
        file().map(|()| receipts.into_iter().for_each(|it| self.pixels.settled(it)))
    }
}

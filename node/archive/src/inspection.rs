//! Reads a stored object for the quality checks and the mapping.

use std::io;

use tessera_clinical::facts::ImageFacts;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::inspection::inspect;
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::ObjectRecord;
use tessera_storage::pixels::{ObjectHash, StoreError};

use crate::Archive;
use crate::charsets::charset_policy;

/// An object's Device Serial Number. `None` if the object is lost or damaged. Blocks for the disk.
pub fn device_serial(archive: &Archive, object: &ObjectRecord) -> anyhow::Result<Option<String>> {
    Ok(archive.readable_facts(object)?.map(|facts| facts.series.device_serial_number))
}

impl Archive {
    /// An object's Patient's Age. `None` if the object is lost or damaged. Blocks for the disk.
    pub fn stated_age(&self, object: &ObjectRecord) -> anyhow::Result<Option<String>> {
        Ok(self.readable_facts(object)?.map(|facts| facts.patient.age.trim().to_ascii_uppercase()))
    }

    fn readable_facts(&self, object: &ObjectRecord) -> anyhow::Result<Option<ObjectFacts>> {
        let syntax = Uid::parse(&object.receipt.transfer_syntax)?;
        let policy = charset_policy(object.receipt.character_set.as_deref());
        match ObjectFacts::read(self.source(object, &syntax), &TransferSyntax::of(&syntax), &policy) {
            Ok(facts) => Ok(Some(facts)),
            // The inspection tells damage from an error that may pass.
            Err(_) => self.inspect(object, false).map(|_| None),
        }
    }

    /// `None` if the object is lost or damaged. An error may pass, so it says nothing about the object. Blocks for the
    /// disk.
    pub fn inspect(&self, object: &ObjectRecord, with_pixels: bool) -> anyhow::Result<Option<ImageFacts>> {
        let syntax = TransferSyntax::of(&Uid::parse(&object.receipt.transfer_syntax)?);
        let (hash, policy) = (ObjectHash::blake3(object.hash), charset_policy(object.receipt.character_set.as_deref()));
        let is_damage = |error: &StoreError| matches!(error, StoreError::NotFound { .. } | StoreError::Damaged { .. });
        let reader = match self.pixels.reader(&hash) {
            Err(error) if is_damage(&error) => return Ok(None),
            reader => reader?,
        };
        match inspect(reader, object.size, &syntax, &policy, with_pixels) {
            Ok(facts) => Ok(Some(facts)),
            Err(error) if error.is_of_the_bytes() => Ok(None),
            Err(error) => {
                let error = anyhow::Error::from(error);
                let mut causes =
                    error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref());
                if causes.any(is_damage) { Ok(None) } else { Err(error) }
            }
        }
    }
}

//! Chooses the character set of ambiguous text, and remembers what each sender has used.
//!
//! The choice depends on state that changes, so it is written into the object's receipt. `/metadata`, crash recovery
//! and other sites' working copies then repeat it. Catalogue key: `b<AE title>\0<address>`.

use serde::{Deserialize, Serialize};
use tessera_dicom::charset::{CharacterSet, CharacterSets, CharsetPolicy, Observation, SenderHistory};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::IMPLICIT_LITTLE;
use tessera_site::catalogue::{self, CATALOGUE, CatalogueError, Receipt};
use tessera_storage::engine::{Batch, View};

use crate::{Archive, ArchiveError};

const HISTORY: u8 = b'b';
/// Senders whose history is kept. The one whose history changed longest ago is evicted first.
pub(super) const SENDERS_MAX: usize = 1000;

/// Marks a receipt's character set as assumed, not configured. Earlier versions ignore punctuation in the name of a
/// set, so they read such an object in the same set when they fetch it.
pub(super) const ASSUMED: char = '~';

#[derive(Default, Serialize, Deserialize)]
struct SenderRecord {
    history: SenderHistory,
    changed_ms: u64,
}

/// The policy for an object whose receipt has this character set.
pub fn charset_policy(setting: Option<&str>) -> CharsetPolicy {
    let Some(setting) = setting else { return CharsetPolicy::Detect };
    let policy = match setting.strip_prefix(ASSUMED) {
        Some(assumed) => CharacterSets::parse(assumed).map(CharsetPolicy::Assume),
        None => CharacterSets::parse(setting).map(CharsetPolicy::Always),
    };
    policy.unwrap_or_default()
}

/// Whether the object's text was ambiguous.
pub fn is_assumed(receipt: &Receipt) -> bool {
    receipt.character_set.as_ref().is_some_and(|setting| setting.starts_with(ASSUMED))
}

fn key(receipt: &Receipt) -> Vec<u8> {
    catalogue::key(HISTORY, &[receipt.calling_ae.as_bytes(), receipt.address.as_bytes()])
}

fn history(view: &dyn View, receipt: &Receipt) -> Result<SenderHistory, CatalogueError> {
    Ok(catalogue::read::<SenderRecord>(view, &key(receipt))?.unwrap_or_default().history)
}

impl Archive {
    /// The policy for the query answers of a device with this `setting`, which is that for its objects.
    pub fn charset_policy_of(
        &self,
        title: &str,
        address: &str,
        setting: Option<String>,
    ) -> Result<CharsetPolicy, CatalogueError> {
        let blank = self.receipt_here(&Uid::parse(IMPLICIT_LITTLE).map_err(|_| CatalogueError::Damaged)?);
        self.policy_for(&Receipt { calling_ae: title.into(), address: address.into(), character_set: setting, ..blank })
    }

    pub(super) fn policy_for(&self, receipt: &Receipt) -> Result<CharsetPolicy, CatalogueError> {
        if receipt.character_set.is_some() {
            return Ok(charset_policy(receipt.character_set.as_deref()));
        }
        let site_default = CharacterSets::parse(&self.config.dicom.default_character_set)
            .unwrap_or_else(|_| CharacterSets::one(CharacterSet::Gb18030));
        Ok(CharsetPolicy::Infer { history: history(self.catalogue.view(), receipt)?, site_default })
    }

    /// Adds what an object proved to its sender's history. Imports have no sender, and unlisted senders are not trusted.
    pub(super) fn learn_charset(
        &self,
        receipt: &Receipt,
        observation: Option<Observation>,
    ) -> Result<(), ArchiveError> {
        let is_device = receipt.known_sender && !receipt.calling_ae.is_empty();
        let Some(observation) = observation.filter(|_| is_device) else { return Ok(()) };
        if history(self.catalogue.view(), receipt)?.contains(&observation) {
            return Ok(());
        }
        let _writing = self.catalogue.lock();
        let mut batch = Batch::new();
        let mut history = history(self.catalogue.view(), receipt)?;
        if history == SenderHistory::default() {
            evict_if_full(self.catalogue.view(), &mut batch)?;
        }
        history.add(observation);
        catalogue::store(&mut batch, key(receipt), &SenderRecord { history, changed_ms: receipt.received_ms });
        self.submit(batch)
    }
}

fn evict_if_full(view: &dyn View, batch: &mut Batch) -> Result<(), CatalogueError> {
    let senders = view.scan_prefix(CATALOGUE, &[HISTORY], SENDERS_MAX)?;
    if senders.len() < SENDERS_MAX {
        return Ok(());
    }
    let changed_ms = |value: &[u8]| catalogue::load::<SenderRecord>(value).map_or(0, |record| record.changed_ms);
    if let Some((oldest, _)) = senders.into_iter().min_by_key(|(_, value)| changed_ms(value)) {
        batch.delete(CATALOGUE, oldest);
    }
    Ok(())
}

#[cfg(test)]
#[path = "charsets_tests.rs"]
mod tests;

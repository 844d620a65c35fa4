//! Corrects a study's patient attributes, or moves it to another patient.
//!
//! Originals are immutable. Each object is copied with the new attributes, and one write then makes the copies current,
//! keeps the originals as superseded and pauses disclosure until the old ledger record is withdrawn. If that write is
//! not reached, the study is unchanged.

use std::io::{self, Write};

use anyhow::{Context, ensure};
use tessera_base::time::now_ms;
use tessera_consensus::wire::encode;
use tessera_dicom::correction::{Correction, correct};
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::source::in_file;
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::corrections::Corrected;
use tessera_site::catalogue::quarantine::{Justification, Outcome};
use tessera_site::catalogue::{self, Description, ObjectRecord, Receipt, StudyRecord, holds};
use tessera_storage::pixels::{LargeWriter, ObjectHash, ReceiptId};

use crate::Archive;
use crate::ingest::charset_policy;
use crate::releasing::Action;

pub(super) struct PackWriter(pub LargeWriter);

impl Write for PackWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// For a harvested study whose retrieved objects were quarantined as another patient's.
fn corrected_description(study: &StudyRecord, to: &Correction) -> Description {
    let mut new = study.description.clone();
    let fields = [&mut new.patient_id, &mut new.issuer, &mut new.patient_name, &mut new.sex, &mut new.birth_date];
    for (field, value) in fields.into_iter().zip([&to.patient_id, &to.issuer, &to.name, &to.sex, &to.birth_date]) {
        value.iter().for_each(|value| field.clone_from(value));
    }
    new
}

impl Archive {
    /// Applies a correction to every object of a study. `progress` hears how many are copied. Blocks for the disk.
    pub fn correct(
        &self,
        study: &StudyRecord,
        correction: &Correction,
        justification: &Justification,
        mut progress: impl FnMut(u64),
    ) -> anyhow::Result<Corrected> {
        let is_evicted = catalogue::cache::is_evicted(self.catalogue.view(), &study.description.study)?;
        anyhow::ensure!(!is_evicted, "the study's images are in the PACS; open it, and retry");
        let originals = catalogue::objects_of(self.catalogue.view(), &study.description.study, None)?;
        let (mut stored, mut copies) = (Vec::new(), Vec::new());
        let copied = originals.iter().try_for_each(|original| {
            let copy = self.corrected_copy(original, correction, &mut stored);
            copies.push(copy.with_context(|| format!("cannot correct object {}", original.description.sop_instance))?);
            progress(copies.len() as u64);
            anyhow::Ok(())
        });
        let replaced = copied.and_then(|()| {
            let ticket = if study.is_declared() {
                let corrected = corrected_description(study, correction);
                self.catalogue.correct_declared(corrected, (&originals, &copies), justification, now_ms())?
            } else {
                self.catalogue.replace_objects(&originals, &copies, justification, now_ms())?
            };
            Ok(self.wait_durable(ticket)?)
        });
        self.settle_copies(stored, replaced.is_ok());
        replaced.context("the study was not changed")?;
        self.release_resends(&study.description.study, justification, copies.len() as u64)
    }

    /// Stores a corrected copy of one object, and keeps it if `file` succeeds. Blocks for the disk.
    pub fn correct_object(
        &self,
        original: &ObjectRecord,
        correction: &Correction,
        file: impl FnOnce(ObjectRecord) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let mut stored = Vec::new();
        let filed = self.corrected_copy(original, correction, &mut stored).and_then(file);
        self.settle_copies(stored, filed.is_ok());
        filed
    }

    fn settle_copies(&self, stored: Vec<(ObjectHash, ReceiptId)>, are_used: bool) {
        for (hash, receipt) in stored {
            // A copy that cannot be deleted stays unsettled, so the next start quarantines it.
            if are_used || self.forget_refused(None, &hash).is_ok() {
                self.pixels.settled(receipt);
            }
        }
    }

    fn corrected_copy(
        &self,
        original: &ObjectRecord,
        correction: &Correction,
        stored: &mut Vec<(ObjectHash, ReceiptId)>,
    ) -> anyhow::Result<ObjectRecord> {
        let (hash, syntax_uid) = (ObjectHash::blake3(original.hash), Uid::parse(&original.receipt.transfer_syntax)?);
        let syntax = TransferSyntax::of(&syntax_uid);
        let source = in_file(self.pixels.reader(&hash)?, original.size, &syntax);
        let facts = ObjectFacts::read(source, &syntax, &charset_policy(original.receipt.character_set.as_deref()))?;
        let receipt = Receipt { site: original.receipt.site.clone(), ..self.receipt_here(&syntax_uid) };
        let mut writer = PackWriter(self.pixels.begin_large(&encode(&receipt))?);
        correct(self.pixels.reader(&hash)?, &syntax, facts.charset.used(), correction, &mut writer)?;
        let written = writer.0.finish()?;
        stored.push((written.hash, written.id));
        let copy = self.describe_again(&written.hash, receipt)?;
        let uids = |d: &Description| [d.study.clone(), d.series.clone(), d.sop_instance.clone()];
        ensure!(
            !copy.is_damaged && uids(&copy.description) == uids(&original.description),
            "the copy does not read back"
        );
        self.carry(&copy)?;
        Ok(copy)
    }

    /// Releases the resent objects that name the study's new patient. Those of a third patient stay quarantined.
    fn release_resends(&self, study: &str, justification: &Justification, objects: u64) -> anyhow::Result<Corrected> {
        let mut corrected = Corrected { objects, ..Corrected::default() };
        self.decide(&holds::resends(self.catalogue.view(), study)?, Action::Release, justification, |_, became| {
            match became {
                Ok(Outcome::Filed) => corrected.released += 1,
                Ok(Outcome::Variant) => corrected.variants += 1,
                Ok(_) | Err(_) => {}
            }
        })?;
        Ok(corrected)
    }
}

//! Corrects a study's patient attributes, or moves it to another patient.
//!
//! Originals are immutable. Each object is copied with the new attributes, and one write then makes the copies current,
//! keeps the originals as superseded and pauses disclosure until the old ledger record is withdrawn. If that write is
//! not reached, the study is unchanged. Catalogue key: `m<time><study>` the log of corrections.

use std::io::{self, Write};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_storage::engine::{Batch, View, wait_durable};
use tessera_storage::pixels::{LargeWriter, ObjectHash, ReceiptId};

use super::catalogue::{self, CATALOGUE, CatalogueError, Description, ObjectRecord, Receipt, StudyRecord};
use super::ingest::{charset_policy, now_ms};
use super::quarantine::{Became, Ground};
use super::releasing::Action;
use super::{Archive, holds, summary};
use crate::dicom::correction::{Correction, correct};
use crate::dicom::facts::ObjectFacts;
use crate::dicom::identifiers::Uid;
use crate::dicom::source::in_file;
use crate::dicom::syntax::TransferSyntax;

/// An operator's decision about whose a study is.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LoggedDecision {
    pub decided_ms: u64,
    pub ground: Ground,
    /// What it concerns: a Study Instance UID or a patient ID.
    pub subject: String,
    pub what: String,
}

/// What a correction did.
#[derive(Clone, Copy, Debug, Default)]
pub struct Corrected {
    pub objects: u64,
    /// Resent objects that joined the study, and those that are now variants of its objects.
    pub released: u64,
    pub variants: u64,
}

/// Adds a decision to the log.
pub fn log(batch: &mut Batch, ground: &Ground, subject: &str, what: String) {
    let decision = LoggedDecision { decided_ms: now_ms(), ground: ground.clone(), subject: subject.to_owned(), what };
    let key = [&b"m"[..], &decision.decided_ms.to_be_bytes(), subject.as_bytes()].concat();
    catalogue::store(batch, key, &decision);
}

/// The newest `limit` decisions, newest first.
pub fn logged(view: &dyn View, limit: usize) -> Result<Vec<LoggedDecision>, CatalogueError> {
    view.scan_back(CATALOGUE, b"m", Some(b"n"), limit)?.iter().map(|(_, value)| catalogue::load(value)).collect()
}

/// A study's patient in one line, for the operator.
pub fn patient_line(description: &Description) -> String {
    let Description { issuer, patient_id, patient_name, sex, birth_date, .. } = description;
    let stated = [patient_name, sex, birth_date].map(|field| if field.is_empty() { "-" } else { field });
    format!("{issuer}/{patient_id} ({})", stated.join(", "))
}

struct PackWriter(LargeWriter);

impl Write for PackWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Archive {
    /// Applies a correction to every object of a study. `progress` hears how many are copied. Blocks for the disk.
    pub fn correct(
        &self,
        study: &StudyRecord,
        correction: &Correction,
        ground: &Ground,
        mut progress: impl FnMut(u64),
    ) -> anyhow::Result<Corrected> {
        let originals = catalogue::objects_of(&*self.engine, &study.description.study, None)?;
        let (mut stored, mut copies) = (Vec::new(), Vec::new());
        let copied = originals.iter().try_for_each(|original| {
            let copy = self.corrected_copy(original, correction, &mut stored);
            copies.push(copy.with_context(|| format!("cannot correct object {}", original.description.sop_instance))?);
            progress(copies.len() as u64);
            anyhow::Ok(())
        });
        let replaced = copied.and_then(|()| self.replace_objects(&originals, &copies, ground));
        for (hash, receipt) in stored {
            // A copy that cannot be deleted stays unsettled, so the next start quarantines it.
            if replaced.is_ok() || self.forget_refused(None, &hash).is_ok() {
                self.pixels.settled(receipt);
            }
        }
        replaced.context("the study was not changed")?;
        self.release_resends(&study.description.study, ground, copies.len() as u64)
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
        Ok(copy)
    }

    fn replace_objects(
        &self,
        originals: &[ObjectRecord],
        copies: &[ObjectRecord],
        ground: &Ground,
    ) -> anyhow::Result<()> {
        let first = &copies.first().context("the study has no objects")?.description;
        let writing = self.writing();
        let unchanged = catalogue::objects_of(&*self.engine, &first.study, None)? == originals;
        ensure!(unchanged, "images arrived while it was being corrected; run the command again");
        let mut study = catalogue::study(&*self.engine, &first.study)?.ok_or(CatalogueError::Damaged)?;
        let (before, mut batch) = (study.clone(), Batch::new());
        for (original, copy) in originals.iter().zip(copies) {
            catalogue::store(&mut batch, catalogue::superseded_key(original), original);
            catalogue::store(&mut batch, catalogue::object_key(&copy.description.sop_instance), copy);
        }
        summary::rebuild(&mut study, catalogue::patient_of(first), copies, &mut batch);
        catalogue::reopen(&mut study, &mut batch);
        let mut totals = catalogue::totals(&*self.engine)?;
        totals.bytes = totals.bytes.saturating_sub(before.bytes) + study.bytes;
        catalogue::put_totals(&mut batch, &totals);
        summary::mark_corrected(&mut batch, &first.study);
        holds::add_correction(&mut batch, &first.study);
        let verb = if study.patient == before.patient { "corrected" } else { "moved" };
        let (old, new) = (patient_line(&before.description), patient_line(&study.description));
        log(&mut batch, ground, &first.study, format!("{verb} from {old} to {new}"));
        let ticket = self.engine.submit(batch)?;
        drop(writing);
        Ok(wait_durable(&*self.engine, ticket)?)
    }

    /// Releases the resent objects that name the study's new patient. Those of a third patient stay quarantined.
    fn release_resends(&self, study: &str, ground: &Ground, objects: u64) -> anyhow::Result<Corrected> {
        let mut corrected = Corrected { objects, ..Corrected::default() };
        self.decide(&holds::resends(&*self.engine, study)?, Action::Release, ground, |_, became| match became {
            Ok(Became::Filed) => corrected.released += 1,
            Ok(Became::Variant) => corrected.variants += 1,
            Ok(_) | Err(_) => {}
        })?;
        Ok(corrected)
    }

    /// Decides that a study stays with its patient although it was resent under another. The resent objects remain in
    /// the quarantine. Returns how many there are. Blocks for the disk.
    pub fn keep_with_patient(&self, study: &str, ground: &Ground) -> anyhow::Result<u64> {
        let (resends, mut batch) = (holds::resends(&*self.engine, study)?, Batch::new());
        ensure!(
            !resends.is_empty(),
            "no resend of study {study} awaits review; `tessera identity` lists those that do"
        );
        resends.iter().for_each(|item| holds::remove_resend(&mut batch, item));
        log(&mut batch, ground, study, format!("kept with its patient despite {} resent objects", resends.len()));
        wait_durable(&*self.engine, self.engine.submit(batch)?)?;
        Ok(resends.len() as u64)
    }
}

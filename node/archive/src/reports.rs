//! Stores reports with their study as DICOM objects, and reads them.

use std::io::Read;
use std::sync::Arc;

use anyhow::Context;
use tessera_api::{Error, Kind, Result, require};
use tessera_clinical::facts::is_report;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::{Part10, file_head};
use tessera_dicom::report::{self, Content, Document, Signed, Subject};
use tessera_dicom::syntax::{EXPLICIT_LITTLE, TransferSyntax};
use tessera_federation::ConsultationId;
use tessera_site::catalogue::{self, Disposition, ObjectRecord, StudyRecord, summary};
use tessera_storage::pixels::ObjectHash;

use crate::charsets::charset_policy;
use crate::ingest::Origin;
use crate::{Archive, describe};

/// The reports of one study that are read for one answer, together.
const READ_BYTES_MAX: u64 = 32 << 20;

/// A report's SOP Instance UID, and its content or why that cannot be shown.
pub type StoredReport = (String, anyhow::Result<Document>);

/// A UID under the root for UUIDs, which is the same for the same parts.
fn derived_uid(parts: &[&[u8]]) -> String {
    let mut hasher = blake3::Hasher::new_derive_key("tessera 2026-12 report UID");
    parts.iter().for_each(|part| _ = hasher.update(&(part.len() as u64).to_be_bytes()).update(part));
    let mut uuid = [0; 16];
    hasher.finalize_xof().fill(&mut uuid);
    // Version 8, variant 1.
    (uuid[6], uuid[8]) = (uuid[6] & 0x0f | 0x80, uuid[8] & 0x3f | 0x80);
    format!("2.25.{}", u128::from_be_bytes(uuid))
}

/// The series and SOP instance UIDs of one version of a consultation's report.
pub fn consultation_report_uids(case: ConsultationId, version: u32) -> (String, String) {
    let sop = derived_uid(&[b"consultation", case.as_bytes(), &version.to_be_bytes()]);
    (derived_uid(&[sop.as_bytes()]), sop)
}

fn subject_of(study: &StudyRecord) -> Subject {
    let it = study.description.clone();
    Subject {
        study_uid: it.study,
        patient_id: it.patient_id,
        issuer: it.issuer,
        patient_name: it.patient_name,
        sex: it.sex,
        birth_date: it.birth_date,
        study_date: it.study_date,
        study_time: it.study_time,
        study_id: it.study_id,
        accession: it.accession,
        study_description: it.study_description,
        referring_physician: it.referring_physician,
        institution: it.institution,
    }
}

/// The report itself is at fault, and not the node.
fn invalid(cause: impl Into<anyhow::Error>) -> Error {
    Error::invalid("file", tessera_base::say::whole(&cause.into()))
}

impl Archive {
    /// Returns the report's SOP Instance UID, and whether it is new. The same title, author and content are one report.
    pub async fn attach_document(self: &Arc<Self>, study: &StudyRecord, document: &Document) -> Result<(String, bool)> {
        let content = match &document.content {
            Content::Text(text) => text.as_bytes(),
            Content::Pdf(bytes) => bytes,
        };
        let sop = derived_uid(&[
            study.description.study.as_bytes(),
            document.title.as_bytes(),
            document.author.as_bytes(),
            content,
        ]);
        if catalogue::object(self.catalogue.view(), &sop)?.is_some() {
            return Ok((sop, false));
        }
        let data_set =
            report::write(&subject_of(study), &derived_uid(&[sop.as_bytes()]), &sop, document).map_err(invalid)?;
        Ok((sop, self.take_report(Uid::parse(EXPLICIT_LITTLE).map_err(Error::internal)?, data_set).await?))
    }

    /// The same for a DICOM file, which is stored as it is and must name the study and its patient.
    pub async fn attach_file(self: &Arc<Self>, study: &StudyRecord, file: &[u8]) -> Result<(String, bool)> {
        let Part10 { transfer_syntax, data_set_offset, .. } = Part10::locate(file).map_err(invalid)?;
        let (data_set, syntax) =
            (file.get(data_set_offset as usize..).unwrap_or_default(), TransferSyntax::of(&transfer_syntax));
        let found = describe::from_facts(
            &ObjectFacts::of(data_set, &syntax, &CharsetPolicy::Detect).map_err(invalid)?,
            &study.patient.issuer,
        );
        require!(is_report(&found.sop_class), "this DICOM file is neither a structured report nor an encapsulated PDF");
        report::read(data_set, &syntax, &CharsetPolicy::Detect).map_err(invalid)?;
        require!(found.study == study.description.study, "this report belongs to the study {}", found.study);
        require!(
            summary::is_same_patient(self.catalogue.view(), study, &found)?,
            "this report names another patient than the study"
        );
        Ok((found.sop_instance, self.take_report(transfer_syntax, data_set.to_vec()).await?))
    }

    /// Stores a signed report with its study, unless it is there.
    pub async fn file_signed(
        self: &Arc<Self>,
        study: &StudyRecord,
        (series, sop): (String, String),
        signed: &Signed,
    ) -> anyhow::Result<()> {
        if catalogue::object(self.catalogue.view(), &sop)?.is_none() {
            self.take_report(
                Uid::parse(EXPLICIT_LITTLE)?,
                report::write_signed(&subject_of(study), &series, &sop, signed)?,
            )
            .await?;
        }
        Ok(())
    }

    /// A stored report as a DICOM file. Blocks for the disk.
    pub fn report_file(&self, object: &ObjectRecord) -> anyhow::Result<Vec<u8>> {
        let (it, syntax) = (&object.description, Uid::parse(&object.receipt.transfer_syntax)?);
        let mut file = file_head(&it.sop_class, &it.sop_instance, &syntax, None);
        self.pixels.reader(&ObjectHash::blake3(object.hash))?.read_to_end(&mut file)?;
        Ok(file)
    }

    async fn take_report(self: &Arc<Self>, syntax: Uid, data_set: Vec<u8>) -> Result<bool> {
        let taken = self.take(Origin::Import, syntax, None, data_set.into()).await;
        let taken = taken.map_err(|error| match error {
            _ if error.is_of_the_bytes() => invalid(error),
            _ if error.is_for_want_of_room() => Error::new(Kind::Unavailable, "storage.disk_full", error),
            _ => Error::internal(error),
        })?;
        match taken.disposition {
            Disposition::New => Ok(true),
            Disposition::Known => Ok(false),
            Disposition::Variant => {
                Err(Error::refused("the study has another report with this SOP Instance UID; both are kept for review"))
            }
            Disposition::Quarantined(why) => {
                Err(Error::refused(format!("the report was quarantined ({why:?}); see the quarantine list")))
            }
        }
    }

    /// The reports among a study's objects, newest first. Blocks for the disk.
    pub fn read_reports(&self, mut objects: Vec<ObjectRecord>) -> Vec<StoredReport> {
        objects.retain(|object| is_report(&object.description.sop_class));
        objects.sort_by_key(|object| std::cmp::Reverse(object.receipt.received_ms));
        let mut room = READ_BYTES_MAX;
        let mut read = |object: &ObjectRecord| {
            room = room
                .checked_sub(object.size)
                .context("the study's reports exceed 32 MiB; open this one in the viewer")?;
            let mut bytes = Vec::new();
            self.pixels.reader(&ObjectHash::blake3(object.hash))?.read_to_end(&mut bytes)?;
            let syntax = TransferSyntax::of(&Uid::parse(&object.receipt.transfer_syntax)?);
            Ok(report::read(&bytes, &syntax, &charset_policy(object.receipt.character_set.as_deref()))?)
        };
        let mut reports: Vec<StoredReport> =
            objects.iter().map(|it| (it.description.sop_instance.clone(), read(it))).collect();
        reports.sort_by_cached_key(|(_, report)| std::cmp::Reverse(report.as_ref().map(|it| it.time.clone()).ok()));
        reports
    }
}

//! Stores reports with their study as DICOM objects, and reads them.

use std::collections::BTreeMap;
use std::convert::Infallible;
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
use tessera_site::catalogue::renditions::pdf_uid;
use tessera_site::catalogue::retired;
use tessera_site::catalogue::{self, Disposition, ObjectRecord, StudyRecord, summary};
use tessera_site::features::consultation::derived_uid;
pub use tessera_site::features::consultation::report_uids as consultation_report_uids;
use tessera_site::features::reports::{Standing, standings};
use tessera_site::internal::has_withdrawn_finding;
use tessera_site::message;
use tessera_site::ports::ReportFacts;
use tessera_storage::pixels::ObjectHash;
use tessera_storage::pixels::StoreError;

use crate::charsets::charset_policy;
use crate::ingest::Origin;
use crate::{Archive, describe};

/// The reports of one study that are read for one answer, together.
const READ_BYTES_MAX: u64 = 32 << 20;

/// The first line of a report whose critical finding was withdrawn.
const FINDING_WITHDRAWN: &str = "【本报告签发后，该检查的危急值已撤回或经复核否定，请向检查医院核实】";

/// A report's SOP Instance UID, and its content or why that cannot be shown.
pub type StoredReport = (String, anyhow::Result<Document>);

fn subject_of(study: &StudyRecord) -> Subject {
    subject_from(study.description.clone())
}

pub fn subject_from(it: catalogue::Description) -> Subject {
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
    Error::invalid("file", tessera_base::say::coded(&cause.into()))
}

fn withdrawn() -> Error {
    Error::new(
        Kind::Conflict,
        "report.withdrawn",
        "this report was withdrawn; attach a corrected one, or give it a new title",
    )
}

/// `None` for a PDF, which cannot take the warning. Its text is filed beside it.
fn warned_of_withdrawal(document: Document) -> Option<Document> {
    let Content::Text(text) = &document.content else { return None };
    let content = Content::Text(format!("{FINDING_WITHDRAWN}\n{text}"));
    Some(Document { content, ..document })
}

impl Archive {
    /// Returns the report's SOP Instance UID, and whether it is new. The same title, author and content are one report.
    pub async fn attach_document(self: &Arc<Self>, study: &StudyRecord, document: &Document) -> Result<(String, bool)> {
        self.attach_version(study, document, &[], &[], false).await?.ok_or_else(withdrawn)
    }

    /// Like [`Self::attach_document`], for a report that may replace others. `None` if it was withdrawn, and has not been
    /// signed again since. It gets none of the `outdated` UIDs.
    pub async fn attach_version(
        self: &Arc<Self>,
        study: &StudyRecord,
        document: &Document,
        replaces: &[ObjectRecord],
        outdated: &[String],
        is_reissued: bool,
    ) -> Result<Option<(String, bool)>> {
        let content = match &document.content {
            Content::Text(text) => text.as_bytes(),
            Content::Pdf(bytes) => bytes,
        };
        let mut sop = derived_uid(&[
            study.description.study.as_bytes(),
            document.title.as_bytes(),
            document.author.as_bytes(),
            content,
        ]);
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        // The same text for another patient, or under a new signature, is another report.
        if retired::get(view, uid, &sop)?
            .is_some_and(|it| catalogue::patient_of(&it.object.description) != study.patient)
        {
            sop = derived_uid(&[sop.as_bytes(), study.patient.issuer.as_bytes(), study.patient.patient_id.as_bytes()]);
        }
        if is_reissued && self.is_retired(uid, &sop)? {
            sop = derived_uid(&[sop.as_bytes(), document.time.as_bytes()]);
        }
        // After a restore, only the journal knows that a later correction brought this text back.
        while let next = derived_uid(&[sop.as_bytes(), "restored".as_bytes()])
            && (outdated.contains(&sop) || (self.is_retired(uid, &sop)? && retired::is_replacement(view, uid, &next)?))
        {
            sop = next;
        }
        if self.is_retired(uid, &sop)? {
            return Ok(None);
        }
        if catalogue::object(view, &sop)?.is_some() {
            return Ok(Some((sop, false)));
        }
        let replaced = replaces.iter().map(|it| &it.description);
        let replaced = Vec::from_iter(replaced.map(|it| [&*it.series, &it.sop_class, &it.sop_instance]));
        let data_set =
            report::write_replacing(&subject_of(study), &derived_uid(&[sop.as_bytes()]), &sop, document, &replaced)
                .map_err(invalid)?;
        Ok(Some((sop, self.take_report(Uid::parse(EXPLICIT_LITTLE).map_err(Error::internal)?, data_set).await?)))
    }

    fn is_retired(&self, study: &str, sop: &str) -> Result<bool> {
        Ok(retired::is_barred(self.catalogue.view(), study, sop)?)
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
        if self.is_retired(&found.study, &found.sop_instance)? {
            return Err(withdrawn());
        }
        Ok((found.sop_instance, self.take_report(transfer_syntax, data_set.to_vec()).await?))
    }

    /// Stores a signed report with its study, unless it is there.
    pub async fn file_signed(
        self: &Arc<Self>,
        study: &StudyRecord,
        (series, sop): (String, String),
        signed: &Signed,
    ) -> anyhow::Result<()> {
        if catalogue::object(self.catalogue.view(), &sop)?.is_none()
            && !self.is_retired(&study.description.study, &sop)?
        {
            self.take_report(
                Uid::parse(EXPLICIT_LITTLE)?,
                report::write_signed(&subject_of(study), &series, &sop, signed)?,
            )
            .await?;
        }
        Ok(())
    }

    /// Stores the PDF of the signed report with the SOP Instance UID `of`, unless it is there or either has left the study.
    pub async fn file_pdf(
        self: &Arc<Self>,
        study: &StudyRecord,
        of: &str,
        signed: &Signed,
        pdf: Vec<u8>,
    ) -> anyhow::Result<()> {
        let uids = |report: &str| (derived_uid(&[pdf_uid(report).as_bytes()]), pdf_uid(report));
        let ((series, sop), uid) = (uids(of), &study.description.study);
        let has_left = self.is_retired(uid, of)? || self.is_retired(uid, &sop)?;
        if has_left || catalogue::object(self.catalogue.view(), &sop)?.is_some() {
            return Ok(());
        }
        let signed = Signed { predecessor: signed.predecessor.as_ref().map(|it| uids(&it.1)), ..signed.clone() };
        let data_set = report::write_signed_pdf(&subject_of(study), &series, &sop, &signed, pdf)?;
        self.take_report(Uid::parse(EXPLICIT_LITTLE)?, data_set).await?;
        Ok(())
    }

    /// A stored report as a DICOM file. Blocks for the disk.
    pub fn report_file(&self, object: &ObjectRecord) -> anyhow::Result<Vec<u8>> {
        let (it, syntax) = (&object.description, Uid::parse(&object.receipt.transfer_syntax)?);
        let mut file = file_head(&it.sop_class, &it.sop_instance, &syntax, None);
        self.pixels.reader(&ObjectHash::blake3(object.hash))?.read_to_end(&mut file)?;
        Ok(file)
    }

    /// A report arrives for its study's site. For another site of this node, it would annotate that site's working copy.
    fn report_origin(&self, syntax: &Uid, data_set: &[u8]) -> Result<Origin> {
        let facts = ObjectFacts::of(data_set, &TransferSyntax::of(syntax), &CharsetPolicy::Detect).map_err(invalid)?;
        let study = catalogue::study(self.catalogue.view(), &describe::from_facts(&facts, "").study)?;
        Ok(study.and_then(|it| it.site.parse().ok()).map_or(Origin::Import, |site| Origin::Upload { site }))
    }

    async fn take_report(self: &Arc<Self>, syntax: Uid, data_set: Vec<u8>) -> Result<bool> {
        let origin = self.report_origin(&syntax, &data_set)?;
        let taken = self.take(origin, syntax, None, data_set.into()).await;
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
                Err(Error::refused(message!("the report was quarantined ({why:?}); see the quarantine list")))
            }
        }
    }

    /// `None` if the object is lost or malformed, or a later version is lost and so cannot name it. Blocks for the disk.
    pub fn report_facts(&self, object: &ObjectRecord) -> anyhow::Result<Option<ReportFacts>> {
        self.check_available(std::slice::from_ref(object))?;
        for later in retired::later_versions(self.catalogue.view(), object)? {
            self.check_available(std::slice::from_ref(&later))?;
            match self.pixels.reader(&ObjectHash::blake3(later.hash)) {
                Err(StoreError::NotFound { .. } | StoreError::Damaged { .. }) => return Ok(None),
                reader => _ = reader?,
            }
        }
        let syntax = TransferSyntax::of(&Uid::parse(&object.receipt.transfer_syntax)?);
        let reader = match self.pixels.reader(&ObjectHash::blake3(object.hash)) {
            Err(StoreError::NotFound { .. } | StoreError::Damaged { .. }) => return Ok(None),
            reader => reader?,
        };
        let read = report::appraise(tessera_dicom::source::in_file(reader, object.size, &syntax), &syntax).ok();
        let is_algorithms = tessera_site::features::reports::is_from_algorithm(self.catalogue.view(), object)?;
        Ok(read.map(|it| ReportFacts {
            is_doctors: it.is_doctors && !is_algorithms,
            issued: it.issued,
            is_final: it.is_final,
            predecessors: it.predecessors,
        }))
    }

    /// The standing of each object of a report's SOP class, by its SOP Instance UID. Blocks for the disk.
    pub fn report_standings(&self, objects: &[ObjectRecord]) -> BTreeMap<String, Standing> {
        let Ok(all) = standings(objects, |it| Ok::<_, Infallible>(self.report_facts(it).ok().flatten()));
        all.into_iter().map(|(object, standing)| (object.description.sop_instance.clone(), standing)).collect()
    }

    /// A study's images and its doctors' current reports. Blocks for the disk.
    pub fn with_current_reports(&self, mut objects: Vec<ObjectRecord>) -> Vec<ObjectRecord> {
        let standings = self.report_standings(&objects);
        objects.retain(|it| standings.get(&it.description.sop_instance).is_none_or(|it| *it == Standing::Current));
        objects
    }

    /// Whether a report was withdrawn that the study's present patient may have read.
    pub fn has_withdrawn_report(&self, study: &StudyRecord) -> tessera_site::Result<bool> {
        let view = self.catalogue.view();
        for it in retired::of_study(view, &study.description.study)? {
            if it.is_withdrawn_report() && summary::is_same_patient(view, study, &it.object.description)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The documents among a study's objects, newest first, whatever their standing. A report whose critical finding
    /// was withdrawn begins with a warning, and lacks its PDF. Blocks for the disk.
    pub fn read_reports(&self, objects: Vec<ObjectRecord>) -> Vec<StoredReport> {
        let mut marks = BTreeMap::new();
        for ObjectRecord { description, receipt, .. } in &objects {
            let is_marked = has_withdrawn_finding(self.catalogue.view(), description, receipt.fetched_from.as_deref());
            if !matches!(is_marked, Ok(false)) {
                marks.insert(description.sop_instance.clone(), is_marked);
            }
        }
        let mut reports = Vec::new();
        for (sop, stored) in self.read_as_stored(objects) {
            let shown = match marks.remove(&sop) {
                None => Some(stored),
                Some(Ok(_)) => stored.map(warned_of_withdrawal).transpose(),
                Some(Err(error)) => Some(Err(error.into())),
            };
            reports.extend(shown.map(|document| (sop, document)));
        }
        reports
    }

    pub(crate) fn read_as_stored(&self, mut objects: Vec<ObjectRecord>) -> Vec<StoredReport> {
        objects.retain(catalogue::moves::is_document);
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

#[cfg(test)]
mod tests {
    use tessera_federation::retrieve::wire::v1::Reading;
    use tessera_site::catalogue::copies;
    use tessera_site::internal::keep_withdrawal_marks;

    use super::*;
    use crate::internal::withheld_among;
    use crate::testing::{Bench, copy_id, data_set, manifest, whole};

    #[test]
    fn a_report_with_a_withdrawn_finding_is_read_as_text_under_a_warning() {
        let bench = Bench::default();
        let catalogue = bench.archive.catalogue();
        bench.device_sends(&data_set("1.2.3", "1.2.3.1.1", "chest"));
        let study = catalogue::study(catalogue.view(), "1.2.3").expect("the catalogue").expect("the study");
        let write = |sop: &str, content: Content| {
            let document =
                Document { title: "报告".into(), author: "王".into(), time: "2026-01-31 08:00".into(), content };
            report::write_replacing(&subject_of(&study), &format!("{sop}.1"), sop, &document, &[]).expect("a report")
        };
        let text = write("1.2.4", Content::Text("左侧气胸".into()));
        let pdf = write("1.2.5", Content::Pdf(b"%PDF-1.4\n%%EOF".to_vec()));
        let files = [text, pdf];
        let id = copy_id("county-b", 1, 1);
        whole(&bench.archive, &id, &files);
        let warned = || {
            let objects = copies::objects(catalogue.view(), &id, None).expect("objects");
            let documents = bench.archive.read_reports(objects).into_iter().map(|(_, read)| read.expect("a document"));
            Vec::from_iter(documents.map(|document| match document.content {
                Content::Text(text) => text.starts_with(FINDING_WITHDRAWN) && text.contains("左侧气胸"),
                Content::Pdf(_) => false,
            }))
        };
        assert_eq!(warned(), [false, false]);

        let marks = [0, 1].map(|first| Reading { first, count: 0, character_set: "FINDING WITHDRAWN".into() });
        keep_withdrawal_marks(catalogue, &manifest(&id, &files), &marks).expect("the marks");
        assert_eq!(warned(), [true]);
    }

    #[test]
    fn a_sender_is_told_of_a_withheld_report_until_it_is_corrected() {
        let bench = Bench::default();
        let catalogue = bench.archive.catalogue();
        bench.device_sends(&data_set("1.2.3", "1.2.3.1.1", "chest"));
        let study = catalogue::study(catalogue.view(), "1.2.3").expect("the catalogue").expect("the study");
        let write = |sop: &str, replaces: &[[&str; 3]]| {
            let content = Content::Text("气胸".into());
            let document =
                Document { title: "报告".into(), author: "王".into(), time: "2026-01-31 08:00".into(), content };
            report::write_replacing(&subject_of(&study), &format!("{sop}.1"), sop, &document, replaces)
                .expect("a report")
        };
        let files = [write("1.2.4", &[]), write("1.2.5", &[["1.2.4.1", "1.2.840.10008.5.1.4.1.1.88.11", "1.2.4"]])];
        let id = copy_id("county-b", 1, 1);
        whole(&bench.archive, &id, &files);
        let mark = Reading { first: 0, count: 0, character_set: "FINDING WITHDRAWN".into() };
        keep_withdrawal_marks(catalogue, &manifest(&id, &files), &[mark]).expect("the mark");

        let mut objects = copies::objects(catalogue.view(), &id, None).expect("objects");
        assert!(withheld_among(&bench.archive, &objects).expect("reports").is_empty());
        objects.retain(|object| object.description.sop_instance == "1.2.4");
        assert_eq!(withheld_among(&bench.archive, &objects).expect("reports"), ["1.2.4"]);
    }
}

//! `tessera report`.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{bail, ensure};
use data_encoding::BASE64;
use tessera_api::identity::MovedReport;
use tessera_api::quality::{
    AttachedReport, NewReport, REPORT_BYTES_MAX, Report, ReportFormat, ReportQuery, ReportStanding, ReportWithdrawal,
    WithdrawnReports,
};
use tessera_api::{Error, Kind, Result};
use tessera_archive::Archive;
use tessera_archive::access::{Access, AccessError, RequestContext, StudyAccess};
use tessera_archive::internal::objects_to_read;
use tessera_archive::reports::StoredReport;
use tessera_base::internal::spawn_blocking;
use tessera_base::time::{now_ms, rfc3339};
use tessera_clinical::facts::is_report;
use tessera_dicom::report::{Content, Document};
use tessera_policy::Uid;
use tessera_site::catalogue::moves::MovedReports;
use tessera_site::catalogue::{self, ObjectRecord, StudyRecord, copies};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::disclosure::FetchStudy;
use tessera_site::features::reports::{DEFAULT_TITLE, Standing};
use tessera_site::features::validity::OnScreen;
use tessera_site::message;

use super::catalogue::{decode_file, invalid_file};
use super::patient_details::stated_in;
use super::{InvalidField, Operations, parse_field, settle};

const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
const COMPOUND_FILE_MAGIC: &[u8] = b"\xd0\xcf\x11\xe0";

fn is_dicom(file: &[u8]) -> bool {
    file.get(128..132) == Some(b"DICM") || file.starts_with(b"\x08\0") || file.starts_with(b"\x02\0\0\0")
}

/// A file's format is told from its content.
fn content_of(file: Vec<u8>) -> anyhow::Result<Content> {
    if file.trim_ascii_start().starts_with(b"%PDF-") {
        return Ok(Content::Pdf(file));
    }
    let is_office = [ZIP_MAGIC, COMPOUND_FILE_MAGIC, b"{\\rtf"].iter().any(|magic| file.starts_with(magic));
    ensure!(!is_office, "a word processor's file cannot be attached; export it as PDF");
    match tessera_table::decode_text(&file) {
        Ok(text) if !text.contains(['\0', '\u{fffd}']) => Ok(Content::Text(text)),
        _ => bail!("the file is neither plain text, PDF nor a DICOM report"),
    }
}

fn shown((sop_instance_uid, document): StoredReport, standing: Standing) -> Report {
    let (title, author, time) =
        document.as_ref().map(|it| (it.title.clone(), it.author.clone(), it.time.clone())).unwrap_or_default();
    let (format, text, pdf) = match document.map(|it| it.content) {
        Ok(Content::Text(text)) => (ReportFormat::Text, Some(text), None),
        Ok(Content::Pdf(bytes)) => (ReportFormat::Pdf, None, Some(BASE64.encode(&bytes))),
        Err(error) => (ReportFormat::Unreadable, Some(error.to_string()), None),
    };
    let standing = Some(standing.into());
    Report { sop_instance_uid, format, standing, stamp: None, person: None, title, author, time, text, pdf }
}

/// The documents among a study's objects, the current reports first. Blocks for the disk.
fn documents(archive: &Archive, objects: Vec<ObjectRecord>) -> Vec<Report> {
    let (standings, mut all) = (archive.report_standings(&objects), archive.read_reports(objects));
    let standing = |it: &StoredReport| standings.get(&it.0).copied().unwrap_or(Standing::Unreadable);
    all.sort_by_key(standing);
    all.into_iter().map(|it| (standing(&it), it)).map(|(standing, it)| shown(it, standing)).collect()
}

/// Those that a doctor wrote.
fn doctors_reports(archive: &Archive, mut objects: Vec<ObjectRecord>) -> Vec<Report> {
    objects.retain(|it| is_report(&it.description.sop_class));
    let stated = objects.iter().map(|it| (it.description.sop_instance.clone(), stated_in(&it.description)));
    let mut persons = BTreeMap::from_iter(stated);
    let reports = documents(archive, objects).into_iter().filter(|it| it.standing != Some(ReportStanding::NotAReport));
    reports.map(|report| Report { person: persons.remove(&report.sop_instance_uid), ..report }).collect()
}

/// Whatever shows or quotes a report of a study that its PACS has deleted then shows the warning too.
fn marked_deleted(report: Report) -> Report {
    let text = report.text.map(|it| format!("【该检查已在 PACS 中删除，可能已改归其他患者，使用前请核实】\n{it}"));
    Report { title: format!("[PACS已删除 DELETED] {}", report.title), text, ..report }
}

fn stamped(reports: Vec<Report>, stamp: Option<&str>) -> Vec<Report> {
    reports.into_iter().map(|it| Report { stamp: stamp.map(str::to_owned), ..it }).collect()
}

impl Operations {
    pub async fn attach_report(&self, call: NewReport) -> Result<AttachedReport> {
        let caller = self.caller();
        let study = self.answer(self.site.quality.review.own_study(&caller, &call.study))?;
        let field = if call.file.is_some() { "file" } else { "text" };
        // Other hospitals read the report, and do not know this one's user names.
        let author = self.answer(self.site.users.accounts.shown_name(&caller.user))?;
        let about = Concerning::Study(study.description.study.clone());
        let pending = self.begin(Action::ReportAttached, about, "attaching a report".into()).await?;
        let stored = self.store_report(&study, &author, call).await;
        let stored = settle(pending, stored, |(sop, is_new)| Vec::from_iter(is_new.then(|| sop.into()))).await;
        let (sop_instance_uid, is_new) =
            stored.map_err(|error| if error.kind == Kind::Refused { Error::invalid(field, error) } else { error })?;
        Ok(AttachedReport { sop_instance_uid, is_new })
    }

    pub async fn withdraw_report(&self, call: ReportWithdrawal) -> Result<WithdrawnReports> {
        let withdrawn =
            self.site.reports.withdraw(&self.caller(), call.study.trim(), call.report.trim(), &call.reason).await;
        Ok(WithdrawnReports { withdrawn: self.answer(withdrawn)? })
    }

    pub async fn reports_to_move(&self, study: &str) -> Result<Vec<Report>> {
        let (caller, archive) = (self.caller(), self.archive.clone());
        self.pin_to_correct(&caller, study).await?;
        let objects = self.answer(self.site.identity.review.reports_to_move(&caller, study))?;
        let (about, detail) = (Concerning::Study(study.to_owned()), "before a move".to_owned());
        self.answer(self.site.users.audit.record_access(&caller, Action::ReportRead, about, detail).await)?;
        let all = spawn_blocking(move || documents(&archive, objects)).await?.into_iter();
        Ok(all.map(|it| if caller.is_confined { Report { text: None, pdf: None, ..it } } else { it }).collect())
    }

    /// Lists what a move did with its study's reports.
    pub(super) async fn moved_reports(&self, moved: MovedReports) -> Result<Vec<MovedReport>> {
        let mut all = Vec::new();
        for (objects, kept) in [(moved.kept, true), (moved.left, false)] {
            let archive = self.archive.clone();
            for Report { sop_instance_uid, title, author, time, .. } in
                spawn_blocking(move || documents(&archive, objects)).await?
            {
                all.push(MovedReport { sop_instance_uid, title, author, time, kept });
            }
        }
        Ok(all)
    }

    async fn store_report(&self, study: &StudyRecord, user: &str, call: NewReport) -> Result<(String, bool)> {
        let content = match (
            call.text,
            call.file.map(|file| decode_file(&file, REPORT_BYTES_MAX)).transpose().map_err(invalid_file)?,
        ) {
            (Some(text), None) => Content::Text(text),
            (None, Some(file)) if is_dicom(&file) => return self.archive.attach_file(study, &file).await,
            (None, Some(file)) => content_of(file).map_err(invalid_file)?,
            _ => return Err(Error::refused("give either a text or a file")),
        };
        let or = |text: Option<String>, default: &str| {
            text.filter(|it| !it.trim().is_empty()).map_or(default.into(), |it| it.trim().into())
        };
        let offset_ms = i64::from(self.site.quality.standards.settings()?.value.utc_offset_hours) * 3_600_000;
        let time = rfc3339(now_ms().saturating_add_signed(offset_ms)).replace('T', " ").chars().take(16).collect();
        let document = Document { title: or(call.title, DEFAULT_TITLE), author: or(call.author, user), time, content };
        self.archive.attach_document(study, &document).await
    }

    /// The reports of an own study or a current copy, and otherwise those that the holder sends now.
    pub async fn reports(&self, access: &Arc<Access>, query: ReportQuery) -> Result<Vec<Report>, AccessError> {
        let ReportQuery { study, patient, purpose, holder } = query;
        let user = access.user(self.user.clone());
        let context =
            RequestContext { patient: patient.trim().into(), purpose: purpose.unwrap_or_default(), user, holder };
        if let Some(proof) = Self::open_reports(access, study.trim(), &context).await? {
            let stamp = access.stamp(&proof)?;
            return Ok(stamped(Self::read_reports(access, proof).await?, stamp.as_deref()));
        }
        self.fetch_reports(study.trim(), context).await.map_err(AccessError::FetchFailed)
    }

    /// Like [`Access::open_current`], and retrieves a harvested study if its PACS has a report of it.
    pub async fn open_reports(
        access: &Arc<Access>,
        study: &str,
        context: &RequestContext,
    ) -> Result<Option<StudyAccess>, AccessError> {
        let patient =
            || catalogue::study(access.archive().catalogue().view(), study).map(|own| own.map(|it| it.patient));
        let before = patient()?;
        let Some(proof) = access.open_current(study, context).await? else { return Ok(None) };
        access.pin_for_reports(&proof).await?;
        // The PACS may have named another patient.
        if patient()? == before { Ok(Some(proof)) } else { access.open_current(study, context).await }
    }

    /// The reports of a study that [`Access::open_current`] has opened.
    pub async fn read_reports(access: &Arc<Access>, proof: StudyAccess) -> Result<Vec<Report>, AccessError> {
        let (access, arrived) = (access.clone(), access.await_reports(&proof).await?);
        let is_deleted = access.is_deleted_in_pacs(&proof)?;
        let read = move || match arrived.map_or_else(|| objects_to_read(&access, &proof, None), Ok) {
            // All of its objects are in the PACS.
            Err(AccessError::ObjectNotFound) if proof.copy().is_none() => Ok(Vec::new()),
            objects => objects.map(|mut objects| {
                // What this site saved into a copy is not its holder's report.
                objects.retain(|it| proof.copy().is_none() || it.receipt.fetched_from.is_some());
                let reports = doctors_reports(access.archive(), objects);
                if is_deleted { Vec::from_iter(reports.into_iter().map(marked_deleted)) } else { reports }
            }),
        };
        spawn_blocking(read).await.map_err(|error| AccessError::Internal(error.to_string()))?
    }

    /// Lets a running transfer bring its reports first. If it is interrupted, the fetch of the reports brings them.
    async fn await_arriving_reports(&self, study: &str) -> Result<()> {
        let stored = copies::of_study(self.archive.catalogue().view(), study)?;
        let Some(arrival) = stored.iter().find_map(|copy| self.archive.arrivals().of(&copy.id)) else { return Ok(()) };
        let Some(manifest) = arrival.manifest() else { return Ok(()) };
        let reports = (0..).zip(&manifest.objects).filter(|(_, it)| is_report(it.sop_class.as_str()));
        let places: Vec<u32> = reports.map(|(place, _)| place).collect();
        arrival.objects(&places).await.or(Ok(()))
    }

    async fn fetch_reports(&self, study: &str, context: RequestContext) -> Result<Vec<Report>> {
        if context.patient.is_empty() {
            return Err(InvalidField::new(
                "patient",
                "the study is not open here; give the patient's identifier to ask its holder",
            )
            .into());
        }
        let request = FetchStudy {
            study: parse_field::<Uid>("study", study)?.to_string(),
            patient: self.patient(&context.patient),
            purpose: parse_field("purpose", if context.purpose.is_empty() { "treatment" } else { &context.purpose })?,
            holder: context.holder,
        };
        let caller = self.caller_named(&context.user);
        let guard = self.site.disclosure.retrieval.lock_for_reports(&caller, study).await;
        if guard.is_joining() {
            self.await_arriving_reports(study).await?;
        }
        let (copy, disclosure, seen) =
            match self.site.disclosure.retrieval.fetch_reports(&caller, &request, &guard).await {
                Ok(fetched) => (fetched.copy, fetched.disclosure, fetched.seen),
                failed => self.audited(&caller, &request, failed).await.map(|it| (it.copy, it.disclosure, it.seen))?,
            };
        let stamp =
            self.answer(self.site.disclosure.copies.stamp(&caller, study, OnScreen::Reports(&copy, disclosure, seen)))?;
        let (about, detail) = (
            Concerning::Reports(copy.clone(), request.patient),
            message!("{study} from {} for {}", copy.holder, request.purpose),
        );
        self.answer(self.site.users.audit.log_access(&caller, Action::ReportRead, about, detail).await)?;
        let archive = self.archive.clone();
        spawn_blocking(move || {
            let objects = copies::objects(archive.catalogue().view(), &copy, None)?;
            Ok(stamped(doctors_reports(&archive, objects), Some(&stamp)))
        })
        .await?
    }
}

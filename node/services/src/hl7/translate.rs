//! Translates an event into calls of the site's services, and their answers into errors and warnings.

use tessera_archive::internal::reports_to_parse;
use tessera_base::internal::spawn_blocking;
use tessera_dicom::report::{Content, Document};
use tessera_hl7::internal::{UNAUDITED, parents_document, unaudited};
use tessera_hl7::{
    Condition, Event, Fault, Header, Merge, Order, OrderAction, Patient, REMOVED, Reading, Report, ReportContent,
    ReportStatus, VisitChange,
};
use tessera_policy::IdentifierKind;
use tessera_site::catalogue::{ObjectRecord, StudyRecord};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::encounters::{EncounterError, Visit, VisitEvent};
use tessera_site::features::identity::{Contradiction, FeedOutcome, IdentityError, PatientRecord};
use tessera_site::features::orders::{
    AccessionCache, OrderChange, OrderDetails, OrderError, OrderRequest, ReportSubject,
};
use tessera_site::features::reports::{Admission, DEFAULT_TITLE, FeedKind, FeedMessage};
use tessera_site::internal::{clear_parents_number, has_held_study, texts_before};
use tessera_site::{SiteError, message};

use super::intake::digest;
use super::reports::{adopt_filed_form, completed, has_sections, order_of};
use super::{Gateway, Sender, waiting};
use crate::operations::settle;

/// Why a report is kept although a study has its number.
pub const WAITING_UNFITTING: &str = "the report's study has not arrived, or its date or item does not fit: \
    this patient has a study with the number. If that is meant, send its date and item code, or its UID";

const RESIDENT_ID_LINKED: &str =
    "the removed resident ID number is still linked: send A47, or use `tessera crosswalk --remove`";
const PASSPORT_LINKED: &str = "the removed passport is still linked: send A47, or use `tessera crosswalk --remove`";

const PARENT_LINKED: &str =
    "a number that may be the mother's is still linked: if the patient is her child, use `tessera crosswalk --remove`";

/// Ends the title of an addendum.
const ADDENDUM: &str = "（补充）";

#[derive(Default)]
pub struct Applied {
    pub warnings: Vec<Fault>,
    /// Why a person must look at the patient's identity or the study's reports.
    pub dispute: Option<String>,
    /// The reports whose studies have not arrived.
    pub waiting: Vec<ReportSubject>,
    /// One of them is a withdrawal.
    pub is_withdrawal: bool,
    /// A waiting report's number is on a study of another date or item.
    pub has_unfitting_study: bool,
    /// A waiting report's study awaits a decision on its identity.
    pub has_held_study: bool,
}

pub fn fault_of(error: SiteError) -> Fault {
    let (condition, location) = match &error {
        SiteError::Order(OrderError::TooMany) | SiteError::Encounter(EncounterError::TooMany) => {
            (Condition::Internal, "")
        }
        SiteError::Order(OrderError::OtherPatient) => (Condition::DuplicateKey, "ORC-2"),
        SiteError::Order(_) => (Condition::UnknownKey, "OBR"),
        SiteError::Identity(
            IdentityError::MergeDisputed(_) | IdentityError::MergeUndone | IdentityError::AlreadyMerged,
        ) => (Condition::DuplicateKey, "MRG-1"),
        SiteError::Input(_) | SiteError::Identity(_) => (Condition::DataType, "PID"),
        SiteError::Encounter(_) => (Condition::DataType, "PV1"),
        _ => (Condition::Internal, ""),
    };
    Fault::new(condition, location, error)
}

/// `YYYY-MM-DD HH:MM` from a parsed time, and nothing from an empty one.
fn minute(time: &str) -> String {
    let parts = [0..4, 4..6, 6..8, 8..10, 10..12].map(|range| time.get(range).unwrap_or_default());
    let [year, month, day, hour, minute] = parts;
    if time.is_empty() { String::new() } else { format!("{year}-{month}-{day} {hour}:{minute}") }
}

/// If a null stands in a document's place: its kind, and the warning that it is still linked.
pub fn removal(document: &str) -> Option<(IdentifierKind, &'static str)> {
    match document.strip_suffix(REMOVED)? {
        "" => Some((IdentifierKind::Resident, RESIDENT_ID_LINKED)),
        "passport:" => Some((IdentifierKind::Passport, PASSPORT_LINKED)),
        _ => None,
    }
}

/// `None` for a report that is not final.
pub fn kind_of(report: &Report) -> Option<FeedKind> {
    match report.status {
        ReportStatus::Final => Some(FeedKind::Final),
        ReportStatus::Corrected => Some(FeedKind::Correction),
        ReportStatus::Withdrawn | ReportStatus::Cancelled => Some(FeedKind::Withdrawal),
        ReportStatus::Preliminary => None,
    }
}

pub struct Translation<'a> {
    gateway: &'a Gateway,
    sender: &'a Sender,
    header: &'a Header,
    /// When the message first arrived.
    received_ms: u64,
    applied: Applied,
}

impl<'a> Translation<'a> {
    pub fn new(gateway: &'a Gateway, sender: &'a Sender, header: &'a Header, received_ms: u64) -> Self {
        Self { gateway, sender, header, received_ms, applied: Applied::default() }
    }

    pub async fn apply(
        gateway: &'a Gateway,
        sender: &'a Sender,
        header: &'a Header,
        reading: Reading,
        received_ms: u64,
    ) -> Result<Applied, Fault> {
        let mut this = Self::new(gateway, sender, header, received_ms);
        this.applied.warnings = reading.warnings;
        // Few senders show a warning to anybody, and this one may stand for a lost report.
        if this.applied.warnings.contains(&unaudited()) {
            this.applied.dispute = Some(UNAUDITED.to_owned());
        }
        match reading.event {
            Event::Ignored(why) => this.warn("", format!("the message was not used: {why}")),
            Event::Patient(patient, visit) => this.patient(&patient, visit).await.map_err(fault_of)?,
            Event::Results(patient, all) => {
                let reported = all.into_iter().map(|it| super::laboratory::reported(it, &header.time)).collect();
                let (service, patient) = (&gateway.site.exchange.consultations, this.record(&patient));
                for warning in service.take_results(&sender.caller, &patient, reported).await.map_err(fault_of)? {
                    this.warn("OBX", warning);
                }
            }
            Event::Merges(merges) => {
                for merge in &merges {
                    this.merge(merge).await.map_err(fault_of)?;
                }
            }
            Event::Orders(patient, orders) => this.orders(&patient, orders).await.map_err(fault_of)?,
            Event::Reports(patient, reports) => this.reports(&patient, reports).await?,
        }
        Ok(this.applied)
    }

    fn warn(&mut self, location: &str, text: impl ToString) {
        let warning = Fault::warning(location, text);
        if !self.applied.warnings.contains(&warning) {
            self.applied.warnings.push(warning);
        }
    }

    pub fn record(&self, patient: &Patient) -> PatientRecord {
        let Patient { id: patient_id, name, sex, birth_date, .. } = patient.clone();
        PatientRecord { issuer: self.sender.issuer.clone(), patient_id, name, sex, birth_date }
    }

    fn note(&mut self, outcome: FeedOutcome) {
        if outcome.left_in_pacs > 0 {
            self.warn("MRG", "the unidentified patient's images are still in the PACS; merge the patient there too");
        }
        for error in outcome.refused {
            if matches!(error, SiteError::Identity(IdentityError::RowDisputed(_))) {
                self.applied.dispute = Some(format!("{error}: send A47, or use `tessera crosswalk --remove`"));
            }
            self.warn("PID", format!("a document was not linked: {error}"));
        }
        for contradiction in outcome.contradicted {
            let (Contradiction::OwnNumber(fields) | Contradiction::Images { fields, .. }) = &contradiction;
            let fields = Vec::from_iter(fields.iter().map(ToString::to_string)).join(" and ");
            let text = match contradiction {
                Contradiction::OwnNumber(_) => message!("the resident ID number and the message disagree on {fields}"),
                Contradiction::Images { .. } => {
                    message!("a study, which stays unlinked, and the message disagree on {fields}")
                }
            };
            self.warn("PID", text);
        }
    }

    fn note_link(&mut self, record: &PatientRecord, outcome: FeedOutcome) -> tessera_site::Result<()> {
        let (identity, caller) = (&self.gateway.site.feeds.identity, &self.sender.caller);
        self.note(outcome);
        if self.applied.warnings.contains(&parents_document())
            && identity.has_given(caller, record, IdentifierKind::Resident)?
        {
            self.warn("PID", PARENT_LINKED);
            self.applied.dispute = Some(PARENT_LINKED.to_owned());
        }
        if !identity.has_document(caller, record)? {
            let text = "this links nobody: send a resident ID number, or set resident_id_field or resident_id_type";
            self.warn("PID", text);
        }
        Ok(())
    }

    pub fn visit(
        &self,
        record: &PatientRecord,
        stated: &tessera_hl7::Visit,
    ) -> tessera_site::Result<(Visit, VisitEvent)> {
        let (site, sender) = (&self.gateway.site, self.sender);
        let visit = Visit {
            patient: site.identity.input.local_patient(&sender.caller.site, &record.issuer, &record.patient_id)?,
            reference: stated.number.clone(),
            clinician: Some(sender.config.account(&stated.clinician)).filter(|it| !it.is_empty()),
            is_inpatient: stated.is_inpatient,
            is_notice_given: stated.is_notice_given || sender.config.notice_given,
        };
        let event = match stated.change {
            VisitChange::Active => VisitEvent::Active,
            VisitChange::Updated => VisitEvent::Updated,
            VisitChange::Ended => VisitEvent::Ended,
            VisitChange::Moved => VisitEvent::Moved,
            VisitChange::Resumed => VisitEvent::Resumed,
        };
        Ok((visit, event))
    }

    async fn patient(&mut self, patient: &Patient, visit: Option<tessera_hl7::Visit>) -> tessera_site::Result<()> {
        let (site, sender, record) = (&self.gateway.site, self.sender, self.record(patient));
        let documents = Vec::from_iter(patient.documents.iter().filter(|it| removal(it).is_none()).cloned());
        let named = (&record, documents.as_slice());
        let outcome = site.feeds.identity.report_patient(&sender.caller, named, &self.header.time).await?;
        for (kind, text) in patient.documents.iter().map(String::as_str).filter_map(removal) {
            clear_parents_number(site, &sender.caller, &record, kind).await?;
            if site.feeds.identity.has_given(&sender.caller, &record, kind)? {
                self.warn("PID", text);
                self.applied.dispute = Some(text.to_owned());
            }
        }
        self.note_link(&record, outcome)?;
        let Some(stated) = visit else { return Ok(()) };
        let (visit, event) = self.visit(&record, &stated)?;
        let changed = site.access.encounters.report_visit(&sender.caller, visit, event, &stated.time).await;
        match changed {
            Ok(false) => {
                self.warn("MSH-7", "the visit has ended or was changed by a later message, so no encounter changed");
                Ok(())
            }
            // Most of a hospital's doctors never use this node.
            Err(SiteError::Encounter(
                why @ (EncounterError::ClinicianRequired | EncounterError::InvalidClinician(_)),
            )) => {
                self.warn("PV1-7", format!("no encounter was opened: {why}"));
                Ok(())
            }
            changed => changed.map(drop),
        }
    }

    async fn merge(&mut self, Merge { survivor, prior_id, prior_documents }: &Merge) -> tessera_site::Result<()> {
        let (site, caller, record) = (&self.gateway.site, &self.sender.caller, self.record(survivor));
        let prior = (prior_id.as_deref(), prior_documents.as_slice());
        let named = (&record, survivor.documents.as_slice());
        let outcome = site.feeds.identity.report_merge(caller, named, prior, &self.header.time).await?;
        self.note(outcome);
        Ok(())
    }

    pub fn request(&self, patient: &PatientRecord, order: Order) -> OrderRequest {
        let (date, time) = match order.scheduled.as_str() {
            REMOVED => (REMOVED, REMOVED),
            stated => stated.split_at_checked(8).unwrap_or_default(),
        };
        OrderRequest {
            change: match order.action {
                OrderAction::New => OrderChange::New,
                OrderAction::Change => OrderChange::Change,
                OrderAction::Cancel => OrderChange::Cancel,
                OrderAction::Complete => OrderChange::Complete,
            },
            details: OrderDetails {
                patient: patient.clone(),
                scheduled_date: date.to_owned(),
                scheduled_time: time.to_owned(),
                clinician: self.sender.config.account(&order.clinician),
                placer_number: order.placer_number,
                filler_number: order.filler_number,
                accession: order.accession,
                requested_procedure_id: order.requested_procedure_id,
                step_id: order.step_id,
                procedure_code: order.procedure_code,
                procedure_scheme: order.procedure_scheme,
                procedure_text: order.procedure_text,
                modality: order.modality,
                station_ae: order.station_ae,
                priority: order.priority,
                reason: order.reason,
                requesting_physician: order.requesting_physician,
                referring_physician: order.referring_physician,
                visit: order.visit,
                location: order.location,
            },
            study_uid: order.study_uid,
            sent: self.header.time.clone(),
            prefetch_max: u8::try_from(self.gateway.config.prefetch_studies).unwrap_or(u8::MAX),
        }
    }

    async fn orders(&mut self, patient: &Patient, orders: Vec<Order>) -> tessera_site::Result<()> {
        let (site, caller, record) = (&self.gateway.site, &self.sender.caller, self.record(patient));
        let requests: Vec<_> = orders.into_iter().map(|order| self.request(&record, order)).collect();
        let named = (&record, patient.documents.as_slice());
        let (outcome, remarks) = site.feeds.identity.report_orders(caller, named, requests).await?;
        self.note_link(&record, outcome)?;
        for unapplied in remarks {
            self.warn("ORC", unapplied);
        }
        Ok(())
    }

    pub fn subject(&self, patient: &Patient, report: &Report) -> ReportSubject {
        ReportSubject {
            site: self.sender.caller.site.clone(),
            patient: self.record(patient),
            study_uid: report.study_uid.clone(),
            accession: report.accession.clone(),
            order_numbers: [report.filler_number.clone(), report.placer_number.clone()],
            procedure: report.procedure.clone(),
            observed: report.observed.clone(),
        }
    }

    /// Attaches nothing until every report's patient has been checked.
    async fn reports(&mut self, patient: &Patient, reports: Vec<Report>) -> Result<(), Fault> {
        let (mut matched, mut cache) = (Vec::new(), AccessionCache::default());
        for report in reports {
            let Some(kind) = kind_of(&report) else {
                self.warn("OBR-25", "the report is not final, so it was not attached");
                continue;
            };
            let subject = self.subject(patient, &report);
            match self.gateway.study_for(&subject, &mut cache).map_err(fault_of)? {
                Some(study) => matched.push((study, self.message(kind, &report), report)),
                // Most cancelled orders never get a study.
                None if report.status == ReportStatus::Cancelled && !self.has_waiting_report(&subject) => {
                    self.warn("OBR-25", "the report is not final, so it was not attached");
                }
                None if has_held_study(&self.gateway.site, &subject).map_err(fault_of)? => {
                    let is_withdrawal = kind == FeedKind::Withdrawal;
                    self.warn("OBR", if is_withdrawal { waiting::WITHDRAWAL_HELD } else { waiting::HELD });
                    self.applied.waiting.push(subject);
                    self.applied.is_withdrawal |= is_withdrawal;
                    self.applied.has_held_study = true;
                }
                None if kind == FeedKind::Withdrawal => {
                    self.warn("OBR", "the study has not arrived; the withdrawal will be applied when it does");
                    self.applied.waiting.push(subject);
                    self.applied.is_withdrawal = true;
                }
                None if self.gateway.site.orders.has_numbered_study(&subject).map_err(fault_of)? => {
                    self.warn("OBR", WAITING_UNFITTING);
                    self.applied.waiting.push(subject);
                    self.applied.has_unfitting_study = true;
                }
                None => {
                    self.warn("OBR", "the study has not arrived; the report will be attached when it does");
                    self.applied.waiting.push(subject);
                }
            }
        }
        for (study, message, report) in matched {
            if self.sender.config.patient_ids_differ && message.kind != FeedKind::Withdrawal {
                let (site, subject) = (&self.gateway.site, self.subject(patient, &report));
                site.feeds
                    .identity
                    .link_study(&self.sender.caller, &subject.patient, &study)
                    .await
                    .map_err(fault_of)?;
                site.orders.close_reported(&subject, &study).map_err(fault_of)?;
            }
            match message.kind {
                FeedKind::Withdrawal => self.withdraw(&study, message).await?,
                _ => self.attach(&study, message, report).await?,
            }
        }
        Ok(())
    }

    pub fn has_waiting_report(&self, subject: &ReportSubject) -> bool {
        self.gateway
            .kept
            .all()
            .iter()
            .flat_map(|it| &it.subjects)
            .any(|it| it.patient.patient_id == subject.patient.patient_id)
    }

    pub fn message(&self, kind: FeedKind, report: &Report) -> FeedMessage {
        FeedMessage {
            kind,
            order: order_of(report),
            issued: report.issued.clone(),
            sent: self.header.time.clone(),
            received_ms: self.received_ms,
            content: digest(report.contents.iter().map(|it| match it {
                ReportContent::Text(text) => text.as_bytes(),
                ReportContent::Pdf(file) | ReportContent::Picture(file) => file,
            })),
            objects: Vec::new(),
        }
    }

    async fn withdraw(&mut self, study: &StudyRecord, message: FeedMessage) -> Result<(), Fault> {
        if self.gateway.site.reports.withdraw_order(&self.sender.caller, study, message).await.map_err(fault_of)? {
            let uid = &study.description.study;
            let text = format!("study {uid} still has a report; if that was meant, use `tessera report withdraw`");
            self.warn("OBX-11", &text);
            self.applied.dispute = Some(text);
        }
        Ok(())
    }

    /// Gives a repeated report the form in which it was filed, since its text and author identify it. Returns the
    /// filed texts that it was compared with.
    pub async fn recognise_repeat(
        &self,
        study: &StudyRecord,
        message: &FeedMessage,
        report: &mut Report,
    ) -> Result<Vec<Document>, Fault> {
        let objects = texts_before(&self.gateway.site.reports, study, message).map_err(fault_of)?;
        if objects.is_empty() {
            return Ok(Vec::new());
        }
        let archive = self.gateway.archive.clone();
        let read = spawn_blocking(move || reports_to_parse(&archive, objects)).await.unwrap_or_default();
        let filed = Vec::from_iter(read.into_iter().filter_map(|(_, document)| document.ok()));
        if let Some(ReportContent::Text(text)) = report.contents.first_mut() {
            adopt_filed_form(text, &mut report.author, &filed);
        }
        Ok(filed)
    }

    async fn attach(&mut self, study: &StudyRecord, message: FeedMessage, mut report: Report) -> Result<(), Fault> {
        self.recognise_repeat(study, &message, &mut report).await?;
        let mut message = self.message(message.kind, &report);
        let reports = &self.gateway.site.reports;
        if let Some(ReportContent::Text(text)) = report.contents.first()
            && reports.may_repeat_withdrawn(study, &message, text).map_err(fault_of)?
        {
            let uid = &study.description.study;
            let text = format!("a report for study {uid} may repeat a withdrawn one; if it stands, sign it again");
            self.warn("OBR-25", &text);
            self.applied.dispute = Some(text);
            return Ok(());
        }
        let admission = reports.admit(study, &message).map_err(fault_of)?;
        let is_replaced = admission == Admission::Replaced;
        match admission {
            Admission::Attach { replaces, is_reissued } => {
                if reports.is_ambiguous(study, &message).map_err(fault_of)? {
                    let uid = &study.description.study;
                    let text = format!("it is unclear which report of study {uid} is corrected; withdraw that one");
                    self.warn("OBR-4", &text);
                    self.applied.dispute = Some(text);
                }
                self.complete(&mut report, &replaces).await;
                let outdated = reports.outdated_by(study, &message).map_err(fault_of)?;
                message.objects = self.store(study, report, &replaces, &outdated, is_reissued).await?;
                if !replaces.is_empty() {
                    reports.note_correction(&message.objects).await.map_err(fault_of)?;
                }
            }
            // The later correction may have taken its unchanged sections from the text before this one.
            Admission::Replaced if message.kind == FeedKind::Correction && has_sections(&report) => {
                let uid = &study.description.study;
                let text = format!("corrections for study {uid} came out of order; check that its report has both");
                self.applied.dispute = Some(text);
            }
            Admission::Withdrawn | Admission::Replaced => {}
        }
        if message.objects.is_empty() {
            self.warn("OBR-25", "the report was withdrawn or corrected, so it was not attached");
            if !is_replaced && reports.may_reinstate(study, &message).map_err(fault_of)? {
                let uid = &study.description.study;
                let text = format!("a correction for study {uid} counts as withdrawn; if it stands, sign it again");
                self.applied.dispute = Some(text);
            }
        }
        reports.note(study, message).map_err(fault_of)
    }

    /// Takes what a correction leaves out as unchanged from the newest text that it replaces.
    async fn complete(&mut self, report: &mut Report, replaces: &[ObjectRecord]) {
        let Some(ReportContent::Text(text)) = report.contents.first_mut() else { return };
        if !text.contains(Report::UNCHANGED) {
            return;
        }
        let (archive, objects) = (self.gateway.archive.clone(), replaces.to_vec());
        let read = spawn_blocking(move || archive.read_reports(objects)).await.unwrap_or_default();
        let earlier = read.into_iter().find_map(|(_, document)| match document {
            Ok(Document { content: Content::Text(earlier), title, .. }) => Some((title, earlier)),
            _ => None,
        });
        if let Some(whole) = earlier.filter(|it| !it.0.ends_with(ADDENDUM)).and_then(|it| completed(text, &it.1)) {
            *text = whole;
        } else {
            let cause = "the correction's unchanged part was not found in an earlier report; send the whole report";
            self.warn("OBX-11", cause);
            self.applied.dispute.get_or_insert_with(|| cause.to_owned());
        }
    }

    /// Returns the SOP Instance UIDs of the report's formats.
    async fn store(
        &self,
        study: &StudyRecord,
        report: Report,
        replaces: &[ObjectRecord],
        outdated: &[String],
        is_reissued: bool,
    ) -> Result<Vec<String>, Fault> {
        let mut stored = Vec::new();
        let time = minute(if report.issued.is_empty() { &self.header.time } else { &report.issued });
        // With its time, a correction that restores an earlier text is still a report of its own.
        // The title is part of the report's UID, so another form of it would file a resent correction again.
        let title = match report.status {
            ReportStatus::Corrected => format!("{DEFAULT_TITLE}（更正 {time}）"),
            _ if report.is_addendum => format!("{DEFAULT_TITLE}{ADDENDUM}"),
            _ => DEFAULT_TITLE.to_owned(),
        };
        for content in report.contents {
            let content = match content {
                ReportContent::Text(text) => Content::Text(text),
                ReportContent::Pdf(file) | ReportContent::Picture(file) => Content::Pdf(file),
            };
            let document =
                Document { title: title.clone(), author: report.author.clone(), time: time.clone(), content };
            let (audit, about) = (&self.gateway.site.users.audit, Concerning::Study(study.description.study.clone()));
            let pending = audit.begin(&self.sender.caller, Action::ReportAttached, about, "attaching a report".into());
            let pending = pending.await.map_err(fault_of)?;
            let attached = self.gateway.archive.attach_version(study, &document, replaces, outdated, is_reissued).await;
            let attached = settle(pending, attached, |it| match it {
                Some((sop, true)) => vec![sop.into()],
                _ => Vec::new(),
            })
            .await;
            let attached = attached.map_err(|error| {
                let condition = if error.field.is_some() { Condition::DataType } else { Condition::Internal };
                Fault::new(condition, "OBX-5", error.to_string())
            })?;
            stored.extend(attached.map(|(sop, _)| sop));
        }
        Ok(stored)
    }
}

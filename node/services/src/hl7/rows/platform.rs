//! A hospital platform's records as rows.

use serde::Serialize;
use tessera_api::Result;
use tessera_api::intake::{IntakePatient, ReportRow, ReportRowStatus, VisitRow, VisitRowStatus};
use tessera_api::internal::WithAge;
use tessera_hl7::v3::{self, Status, VisitEvent};

use super::messages::{Doctors, Row, Stage, Writer, escape, escape_prose, escape_text, flag, stated, write_report};
use crate::hl7::intake::digest;

/// The items that are remembered of one request. With as many new ones, they fit in a message.
const LISTED_MAX: usize = 50;
/// Every item repeats the reason. The intake cuts it further, with a warning.
const REASON_CHARS_MAX: usize = 5_000;

pub fn patient(it: v3::Person) -> IntakePatient {
    let [name, sex, birth_date, resident_id] = [it.name, it.sex, it.birth_date, it.resident_id].map(Some);
    IntakePatient { id: it.id, name, sex, birth_date, resident_id, passport: None }
}

/// The age of a record's patient, if it has one.
pub fn age_of(record: &v3::Record) -> Option<String> {
    let person = match record {
        v3::Record::Patient(person) | v3::Record::Merge(person, _) => person,
        v3::Record::Visit(visit) => &visit.patient,
        v3::Record::Request(request) => &request.patient,
        v3::Record::Document(document) => &document.patient,
        _ => return None,
    };
    Some(person.age.clone()).filter(|age| !age.is_empty())
}

pub fn with_age<R>(row: R, age: Option<String>) -> WithAge<R> {
    WithAge { row, age }
}

fn or(text: String, fallback: &str) -> String {
    if text.is_empty() { fallback.to_owned() } else { text }
}

/// It fits a worklist's step ID.
fn short_id(parts: &[&str]) -> String {
    hex::encode_upper(&digest(parts.iter().map(|it| it.as_bytes()))[..8])
}

#[derive(Serialize)]
pub struct Merge {
    changed: String,
    patient: IntakePatient,
    retired: Vec<String>,
    key: String,
}

impl Merge {
    pub fn new(survivor: v3::Person, retired: Vec<String>, changed: String) -> Self {
        Self { changed, patient: patient(survivor), key: retired.join("\n"), retired }
    }
}

impl Row for Merge {
    fn key(&self) -> [&str; 3] {
        ["merge", &self.patient.id, &self.key]
    }

    fn changed(&self) -> &str {
        &self.changed
    }

    fn write(&self, out: &mut Writer<'_>, _: Stage) -> Result<(&'static str, Stage)> {
        for id in &self.retired {
            out.patient(&self.patient)?;
            out.segment("MRG", [(1, escape(id) + "^^^^MR")]);
        }
        Ok(("ADT^A40", Stage::Other))
    }
}

/// Its stage is `Scheduled` from its start, and `Withdrawn` from its end.
#[derive(Serialize)]
pub struct Visit {
    row: VisitRow,
    is_update: bool,
    is_resumed: bool,
}

impl Visit {
    pub fn new(it: v3::Visit, changed: String) -> Self {
        let row = VisitRow {
            patient: patient(it.patient),
            visit_id: it.number,
            status: if it.event == VisitEvent::Ended { VisitRowStatus::Ended } else { VisitRowStatus::Active },
            started: or(it.started, &changed),
            changed,
            clinician: Some(it.clinician),
            inpatient: Some(it.is_inpatient),
            notice_given: None,
        };
        Self { row, is_update: it.event == VisitEvent::Updated, is_resumed: it.event == VisitEvent::Resumed }
    }
}

impl Row for Visit {
    fn key(&self) -> [&str; 3] {
        self.row.key()
    }

    fn changed(&self) -> &str {
        &self.row.changed
    }

    fn write(&self, out: &mut Writer<'_>, last: Stage) -> Result<(&'static str, Stage)> {
        let is_active = self.row.status == VisitRowStatus::Active;
        // An admission's data is corrected long after the discharge, and that message does not mention the discharge.
        let is_unknown_stay = self.is_update && self.row.inpatient == Some(true) && last != Stage::Scheduled;
        if is_active && (is_unknown_stay || (last == Stage::Withdrawn && !self.is_resumed)) {
            return self.row.write(out, Stage::Other).map(|_| ("ADT^A08", last));
        }
        let (kind, _) = self.row.write(out, last)?;
        Ok((kind, if is_active { Stage::Scheduled } else { Stage::Withdrawn }))
    }
}

#[derive(Serialize)]
struct Item {
    step: String,
    closing: Option<[&'static str; 2]>,
    procedure: String,
    modality: String,
    scheduled: Option<String>,
}

/// A request form, whose items share its number and are told apart by their step IDs. Its texts are escaped.
#[derive(Serialize)]
pub struct Request {
    changed: String,
    patient: IntakePatient,
    number: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    accession: String,
    closing: Option<[&'static str; 2]>,
    is_update: bool,
    items: Vec<Item>,
    is_urgent: Option<bool>,
    reason: String,
    doctor: String,
    department: String,
    visit: String,
}

/// ORC-1 and ORC-5.
fn closing(status: Status) -> Option<[&'static str; 2]> {
    match status {
        Status::Cancelled => Some(["CA", ""]),
        Status::Completed => Some(["SC", "CM"]),
        _ => None,
    }
}

impl Request {
    pub fn new(form: v3::Request, changed: String) -> Self {
        let number = escape(&form.number);
        let items = Vec::from_iter(form.items.into_iter().map(|it| Item {
            step: short_id(&[number.as_str(), it.code.as_str(), it.text.as_str()]),
            closing: closing(it.status),
            procedure: format!("{}^{}", escape(&it.code), escape_text(&it.text)),
            modality: it.modality,
            scheduled: Some(it.scheduled),
        }));
        Self {
            changed,
            patient: patient(form.patient),
            number,
            accession: escape(&form.accession),
            closing: closing(form.status),
            is_update: form.is_update,
            items,
            is_urgent: form.is_urgent,
            reason: escape_prose(&String::from_iter(form.reason.chars().take(REASON_CHARS_MAX))),
            doctor: format!("{}^{}", escape(&form.clinician), escape_text(&form.clinician_name)),
            department: escape_text(&form.department),
            visit: escape(&form.visit),
        }
    }

    fn control(&self, out: &mut Writer<'_>, codes: [&str; 2]) {
        let [control, status] = codes.map(str::to_owned);
        out.segment("ORC", [(1, control), (2, self.number.clone()), (5, status), (12, self.doctor.clone())]);
    }
}

impl Row for Request {
    /// Without the patient ID, which a merge changes.
    fn key(&self) -> [&str; 3] {
        ["request", "", &self.number]
    }

    fn changed(&self) -> &str {
        &self.changed
    }

    fn write(&self, out: &mut Writer<'_>, last: Stage) -> Result<(&'static str, Stage)> {
        out.patient(&self.patient)?;
        out.segment("PV1", [(3, self.department.clone()), (19, self.visit.clone())]);
        if let Some(codes) = self.closing {
            self.control(out, codes);
            return Ok(("ORM^O01", Stage::Other));
        }
        let mut earlier = if let Stage::Listed(steps) = last { steps } else { Vec::new() };
        for item in &self.items {
            let control = if self.is_update && earlier.contains(&item.step) { "XO" } else { "NW" };
            self.control(out, item.closing.unwrap_or([control, ""]));
            let request = [
                (4, item.procedure.clone()),
                (5, flag(self.is_urgent, "S", "R")),
                (13, self.reason.clone()),
                (18, self.accession.clone()),
                (20, item.step.clone()),
                (24, item.modality.clone()),
                (36, out.time("location/time", &item.scheduled)?),
            ];
            out.segment("OBR", request);
        }
        earlier.retain(|step| self.items.iter().all(|it| it.step != *step));
        // An update is the whole form, unless it closes single items.
        if self.is_update && self.items.iter().all(|it| it.closing.is_none()) {
            for step in std::mem::take(&mut earlier) {
                self.control(out, ["CA", ""]);
                out.segment("OBR", [(20, step)]);
            }
        }
        let open = self.items.iter().filter(|it| it.closing.is_none()).map(|it| it.step.clone());
        Ok(("ORM^O01", Stage::Listed(open.chain(earlier).take(LISTED_MAX).collect())))
    }
}

#[derive(Serialize)]
pub struct Document {
    row: ReportRow,
    key: String,
    is_replacement: bool,
    report_number: String,
    item_code: String,
    series: String,
    /// The row has the auditor. Stored receipts do not cover this name, so a repeat is recognised without it.
    #[serde(skip)]
    author: String,
}

impl Document {
    pub fn new(it: v3::Document, sent: String) -> Self {
        // An earlier version that is sent again must not pass for a correction.
        let changed = if it.is_withdrawn { sent } else { or(it.written, &sent) };
        let key = [it.order_number.as_str(), it.series.as_str(), it.item_code.as_str()].join("\n");
        let row = ReportRow {
            issued: Some(or(it.signed, &changed)),
            changed,
            patient: patient(it.patient),
            status: if it.is_withdrawn { ReportRowStatus::Withdrawn } else { ReportRowStatus::Final },
            order_id: Some(it.order_number).filter(|number| !number.is_empty()),
            accession: Some(it.accession).filter(|number| !number.is_empty()),
            study_uid: None,
            examined: Some(it.examined),
            author: Some(it.signer),
            findings: Some(it.findings),
            impression: Some(it.impression),
            pdf: None,
        };
        let v3::Document { is_replacement, report_number, item_code, series, author, .. } = it;
        Self { row, key, is_replacement, report_number, item_code, series, author }
    }
}

impl Row for Document {
    /// Without the patient ID, which a merge changes.
    fn key(&self) -> [&str; 3] {
        ["document", "", &self.key]
    }

    fn changed(&self) -> &str {
        &self.row.changed
    }

    /// The reader has dropped its placeholders.
    fn may_have_had_placeholder(&self) -> bool {
        true
    }

    fn write(&self, out: &mut Writer<'_>, last: Stage) -> Result<(&'static str, Stage)> {
        // It corrects a report under another number. Without its own, it meets the order's reports, and a person
        // is asked which one it replaces.
        let is_renumbered = self.is_replacement && last == Stage::Other;
        let number = if is_renumbered && self.row.order_id.is_some() { "" } else { self.report_number.as_str() };
        let last = if is_renumbered { Stage::Withdrawn } else { last };
        let doctors = Doctors { author: &self.author, auditor: stated(&self.row.author).unwrap_or_default() };
        write_report(&self.row, [number, self.item_code.as_str(), self.series.as_str()], doctors, out, last)
    }
}

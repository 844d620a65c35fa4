//! Writes each kind of row as an HL7 message.

use serde::{Deserialize, Serialize};
use tessera_api::intake::{
    IntakePatient, OrderRow, OrderRowStatus, PatientRow, ReportRow, ReportRowStatus, VisitRow, VisitRowStatus,
};
use tessera_api::internal::WithAge;
use tessera_api::{Error, Result};
use tessera_base::time::rfc3339;
use tessera_clinical::layout::{parts, with_bars};
use tessera_hl7::Profile;
use tessera_hl7::internal::{AGE_CODE, UNAUDITED};
use tessera_policy::internal::{Age, Signer, is_placeholder_number, is_placeholder_time, unescape_line_breaks};
use tessera_site::message;

use crate::hl7::intake::digest;
use crate::hl7::receipts::Digest;
use crate::hl7::reports::AUDITOR;

/// Few systems ever end an outpatient's visit, so it is over this long after its start.
const OUTPATIENT_VISIT_MS: u64 = 24 * 3_600_000;
const VISIT_COUNT_DIGITS_MAX: usize = 3;
const TIME_BYTES_MAX: usize = 64;
const NULL: &str = "\"\"";
/// Removes the earlier value. An empty string keeps it, because many systems send one for whatever they do not know.
const CLEAR: &str = "<clear>";
const ESCAPED_QUOTES: &str = r"\X2222\";

/// What the next row of a record must know. The order of variants is part of the disk format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    Other,
    Scheduled,
    /// With the digest of what was signed.
    Final(Digest),
    /// The same, and the time of the correction.
    Corrected(Digest, String),
    Withdrawn,
    /// The step IDs of a request's open items.
    Listed(Vec<String>),
}

pub trait Row: Serialize + Send + Sync + 'static {
    /// The kind of record, and what identifies it.
    fn key(&self) -> [&str; 3];
    fn changed(&self) -> &str;
    /// What suggests the same record under another patient, and whether this row leaves it in force.
    fn likeness(&self) -> Option<([&str; 3], bool)> {
        None
    }
    /// What a repeat shares with its original.
    fn content(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }
    /// Why the row does not have the effect that it states.
    #[doc(hidden)]
    fn warning(&self) -> Option<&'static str> {
        None
    }
    /// Whether it is a report that release 0.4 may have filed under another key.
    #[doc(hidden)]
    fn may_have_had_placeholder(&self) -> bool {
        false
    }
    /// Writes the segments after MSH. Returns the message's type and the record's new stage.
    fn write(&self, out: &mut Writer<'_>, last: Stage) -> Result<(&'static str, Stage)>;
}

/// For a number or a code. Two quotes name nothing, and must not become HL7's null.
pub fn escape(text: &str) -> String {
    Some(escape_text(text)).filter(|it| it != ESCAPED_QUOTES).unwrap_or_default()
}

pub fn escape_text(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.trim().replace("\r\n", "\n").chars() {
        match letter {
            '|' => out.push_str(r"\F\"),
            '^' => out.push_str(r"\S\"),
            '~' => out.push_str(r"\R\"),
            '\\' => out.push_str(r"\E\"),
            '&' => out.push_str(r"\T\"),
            '\r' | '\n' => out.push_str(r"\.br\"),
            _ if letter.is_control() => out.push(' '),
            _ => out.push(letter),
        }
    }
    if out.trim() == NULL { ESCAPED_QUOTES.to_owned() } else { out }
}

pub(super) fn stated(value: &Option<String>) -> Option<&str> {
    value.as_deref().map(str::trim).filter(|it| !it.is_empty() && *it != CLEAR)
}

/// For prose, whose line breaks may have been escaped for another format.
pub fn escape_prose(text: &str) -> String {
    escape_text(&unescape_line_breaks(text))
}

pub(super) fn stated_number(value: &Option<String>) -> Option<&str> {
    stated(value).filter(|number| !is_placeholder_number(number))
}

pub(super) fn stated_time(value: &Option<String>) -> Option<&str> {
    stated(value).filter(|time| !is_placeholder_time(time))
}

fn optional(value: &Option<String>) -> String {
    stated(value).map(escape).unwrap_or_default()
}

fn optional_text(value: &Option<String>) -> String {
    stated(value).map(escape_text).unwrap_or_default()
}

fn is_cleared(value: &Option<String>) -> bool {
    value.as_deref().is_some_and(|it| it.trim() == CLEAR)
}

fn or_null(value: &Option<String>, write: impl FnOnce(&Option<String>) -> String) -> String {
    if is_cleared(value) { NULL.to_owned() } else { write(value) }
}

pub(super) fn missing(field: &'static str) -> Error {
    Error::invalid(field, message!("{field} must not be empty"))
}

fn required(field: &'static str, value: &str) -> Result<String> {
    Some(escape(value)).filter(|it| !it.trim().is_empty()).ok_or_else(|| missing(field))
}

fn required_number(field: &'static str, value: &str) -> Result<String> {
    if is_placeholder_number(value) { Err(missing(field)) } else { required(field, value) }
}

pub fn flag(value: Option<bool>, yes: &str, no: &str) -> String {
    value.map_or("", |it| if it { yes } else { no }).to_owned()
}

pub struct Writer<'a> {
    profile: &'a Profile,
    now_ms: u64,
    /// The escaped age of the patient who is written next, or nothing.
    age: String,
    segments: String,
}

impl<'a> Writer<'a> {
    pub fn new(profile: &'a Profile, now_ms: u64) -> Self {
        Self { profile, now_ms, age: String::new(), segments: String::new() }
    }

    pub(super) fn local_time(&self, field: &'static str, text: &str) -> Result<String> {
        let time = Some(text.trim()).filter(|it| it.len() <= TIME_BYTES_MAX).and_then(|it| self.profile.local_time(it));
        time.ok_or_else(|| Error::invalid(field, message!("{field} is not a time; write it like 2026-01-05 09:30:00")))
    }

    /// A row's `changed` in the local zone, with nine digits for the fraction of its second.
    pub fn sortable_time(&self, text: &str) -> Result<String> {
        let fraction = text.split_once(':').and_then(|(_, rest)| rest.split_once('.'));
        let digits = fraction.unwrap_or_default().1.chars().take_while(char::is_ascii_digit).take(9);
        Ok(format!("{}{:0<9}", self.local_time("changed", text)?, String::from_iter(digits)))
    }

    pub(super) fn time(&self, field: &'static str, value: &Option<String>) -> Result<String> {
        let Some(time) = stated_time(value) else { return Ok(String::new()) };
        self.local_time(field, time).map(|_| escape(time))
    }

    /// The values are escaped, and in the order of their positions.
    pub(super) fn segment<const N: usize>(&mut self, name: &str, values: [(usize, String); N]) {
        self.segments.push_str(name);
        let mut written = 0;
        for (position, value) in values {
            self.segments.extend(["|".repeat(position - written), value]);
            written = position;
        }
        self.segments.push('\r');
    }

    pub(super) fn patient(&mut self, patient: &IntakePatient) -> Result<()> {
        self.identification(patient, false)
    }

    /// Only the patient's own row `clears`: other records often lack these values.
    fn identification(&mut self, patient: &IntakePatient, clears: bool) -> Result<()> {
        let mut numbers = vec![required("patient.id", &patient.id)? + "^^^^MR"];
        numbers.extend(stated(&patient.resident_id).map(|it| escape(it) + "^^^^NNCHN"));
        if let Some(passport) = stated(&patient.passport) {
            let (country, number) = passport.split_once('/').unwrap_or(("", passport));
            numbers.push(format!("{}^^^{}^PPN", escape(number), escape(country)));
        }
        for (number, kind) in [(&patient.resident_id, "NNCHN"), (&patient.passport, "PPN")] {
            numbers.extend((clears && is_cleared(number)).then(|| format!("{NULL}^^^^{kind}")));
        }
        let name = Vec::from_iter(stated(&patient.name).unwrap_or_default().splitn(3, '^').map(escape_text)).join("^");
        let [born, sex] =
            [&patient.birth_date, &patient.sex].map(|it| if clears { or_null(it, optional) } else { optional(it) });
        self.segment("PID", [(3, numbers.join("~")), (5, name), (7, born), (8, sex)]);
        if !self.age.is_empty() {
            let age = self.age.clone();
            self.segment("OBX", [(2, "ST".to_owned()), (3, AGE_CODE.to_owned()), (5, age), (11, "F".to_owned())]);
        }
        Ok(())
    }

    pub fn finish(self, application: &str, changed: &str, kind: &str, id: &str) -> String {
        let (application, changed, segments) = (escape(application), escape(changed), self.segments);
        format!("MSH|^~\\&|{application}||||{changed}||{kind}|{id}|P|2.5.1||||||UNICODE UTF-8\r{segments}")
    }
}

impl<R: Row> Row for WithAge<R> {
    fn key(&self) -> [&str; 3] {
        self.row.key()
    }

    fn changed(&self) -> &str {
        self.row.changed()
    }

    fn likeness(&self) -> Option<([&str; 3], bool)> {
        self.row.likeness()
    }

    /// An adult's age has no effect, so a row that only gains it is a repeat.
    fn content(&self) -> serde_json::Result<Vec<u8>> {
        let is_childs = stated(&self.age).and_then(Age::read).is_some_and(Age::is_childs);
        if is_childs { serde_json::to_vec(self) } else { self.row.content() }
    }

    fn warning(&self) -> Option<&'static str> {
        self.row.warning()
    }

    fn may_have_had_placeholder(&self) -> bool {
        self.row.may_have_had_placeholder()
    }

    fn write(&self, out: &mut Writer<'_>, last: Stage) -> Result<(&'static str, Stage)> {
        out.age = optional(&self.age);
        self.row.write(out, last)
    }
}

impl Row for PatientRow {
    fn key(&self) -> [&str; 3] {
        ["patient", &self.patient.id, ""]
    }

    fn changed(&self) -> &str {
        &self.changed
    }

    fn write(&self, out: &mut Writer<'_>, _: Stage) -> Result<(&'static str, Stage)> {
        out.identification(&self.patient, true).map(|()| ("ADT^A31", Stage::Other))
    }
}

impl Row for VisitRow {
    fn key(&self) -> [&str; 3] {
        ["visit", &self.patient.id, &self.visit_id]
    }

    /// Some systems count each patient's visits from 1.
    fn likeness(&self) -> Option<([&str; 3], bool)> {
        let parts = [self.visit_id.as_str(), self.started.as_str(), stated(&self.clinician)?];
        (self.visit_id.trim().len() > VISIT_COUNT_DIGITS_MAX).then_some((parts, self.status == VisitRowStatus::Active))
    }

    fn changed(&self) -> &str {
        &self.changed
    }

    fn write(&self, out: &mut Writer<'_>, _: Stage) -> Result<(&'static str, Stage)> {
        let earliest = out.local_time("started", &rfc3339(out.now_ms.saturating_sub(OUTPATIENT_VISIT_MS)))?;
        let is_current = out.local_time("started", &self.started)? >= earliest || self.inpatient == Some(true);
        let number = required_number("visit_id", &self.visit_id)?;
        out.patient(&self.patient)?;
        out.segment(
            "PV1",
            [(2, flag(self.inpatient, "I", "O")), (7, or_null(&self.clinician, optional)), (19, number)],
        );
        out.segment("ZNO", [(1, flag(self.notice_given, "Y", "N"))]);
        // Unlike A01, A13 also follows a discharge of the same second.
        Ok((if self.status == VisitRowStatus::Active && is_current { "ADT^A13" } else { "ADT^A03" }, Stage::Other))
    }
}

impl Row for OrderRow {
    fn key(&self) -> [&str; 3] {
        ["order", &self.patient.id, &self.order_id]
    }

    fn changed(&self) -> &str {
        &self.changed
    }

    fn write(&self, out: &mut Writer<'_>, last: Stage) -> Result<(&'static str, Stage)> {
        let (control, status, stage) = match self.status {
            OrderRowStatus::Scheduled if last == Stage::Scheduled => ("XO", "", Stage::Scheduled),
            OrderRowStatus::Scheduled => ("NW", "", Stage::Scheduled),
            OrderRowStatus::Cancelled => ("CA", "", Stage::Other),
            OrderRowStatus::Completed => ("SC", "CM", Stage::Other),
        };
        // Release 0.4 placed orders under a placeholder. Their accession number still finds them.
        let is_former = last == Stage::Scheduled
            && is_placeholder_number(&self.order_id)
            && stated_number(&self.accession).is_some();
        let number = if is_former { String::new() } else { required_number("order_id", &self.order_id)? };
        let doctor = format!("{}^{}", or_null(&self.clinician, optional), optional_text(&self.clinician_name));
        out.patient(&self.patient)?;
        out.segment("PV1", [(3, or_null(&self.location, optional_text)), (19, or_null(&self.visit_id, optional))]);
        out.segment("ORC", [(1, control.to_owned()), (2, number), (5, status.to_owned()), (12, doctor)]);
        // Without a procedure, the order is closed whatever it was for.
        if stage == Stage::Scheduled {
            stated(&self.procedure).or(stated(&self.procedure_code)).ok_or_else(|| missing("procedure"))?;
            let request = [
                (4, format!("{}^{}", optional(&self.procedure_code), optional_text(&self.procedure))),
                (5, flag(self.urgent, "S", "R")),
                (13, or_null(&self.reason, |reason| stated(reason).map(escape_prose).unwrap_or_default())),
                (18, optional(&self.accession)),
                (21, or_null(&self.station, optional)),
                (24, or_null(&self.modality, optional)),
                (36, out.time("scheduled", &self.scheduled).map(|time| or_null(&self.scheduled, |_| time))?),
            ];
            out.segment("OBR", request);
            out.segment("ZDS", [(1, optional(&self.study_uid))]);
        } else if is_former {
            out.segment("OBR", [(18, optional(&self.accession))]);
        }
        Ok(("ORM^O01", stage))
    }
}

/// Whether a row says final, but has a placeholder for its auditor or for the time of the audit.
fn is_unaudited(row: &ReportRow) -> bool {
    let lacks_auditor = stated(&row.author).is_some_and(|names| Signer::read(names) != Signer::Named);
    row.status == ReportRowStatus::Final && (lacks_auditor || stated(&row.issued).is_some_and(is_placeholder_time))
}

fn is_signed(row: &ReportRow) -> bool {
    row.status == ReportRowStatus::Final && !is_unaudited(row)
}

/// OBR-25, and the new stage. A database shows only the present text, so a change after a signature is a correction.
fn result_status(row: &ReportRow, out: &Writer<'_>, last: Stage) -> Result<(&'static str, Stage)> {
    if !is_signed(row) {
        return Ok(match last {
            Stage::Final(_) | Stage::Corrected(..) => ("W", Stage::Withdrawn),
            _ if row.status == ReportRowStatus::Withdrawn => ("X", last),
            _ => ("P", last),
        });
    }
    let parts = [&row.findings, &row.impression, &row.pdf, &row.author, &row.issued];
    let signed = digest(parts.map(|it| stated(it).unwrap_or_default().as_bytes()));
    let issued = stated(&row.issued).ok_or_else(|| missing("issued"))?;
    // Many systems keep the first signature's time. Without its own, a correction could not restore an earlier text.
    let is_edited = out.local_time("issued", issued)? < out.local_time("changed", &row.changed)?;
    Ok(match last {
        Stage::Other => ("F", Stage::Final(signed)),
        Stage::Final(known) if known == signed => ("F", Stage::Final(signed)),
        Stage::Corrected(known, time) if known == signed => ("C", Stage::Corrected(signed, time)),
        _ => ("C", Stage::Corrected(signed, escape(if is_edited { row.changed.as_str() } else { issued }))),
    })
}

impl Row for ReportRow {
    fn key(&self) -> [&str; 3] {
        let number = [&self.order_id, &self.accession, &self.study_uid].into_iter().find_map(stated_number);
        ["report", &self.patient.id, number.unwrap_or_default()]
    }

    fn likeness(&self) -> Option<([&str; 3], bool)> {
        Some(([self.key()[2], stated(&self.examined).unwrap_or_default(), ""], is_signed(self)))
    }

    fn warning(&self) -> Option<&'static str> {
        is_unaudited(self).then_some(UNAUDITED)
    }

    fn may_have_had_placeholder(&self) -> bool {
        [&self.order_id, &self.accession].into_iter().find_map(stated).is_some_and(is_placeholder_number)
    }

    fn changed(&self) -> &str {
        &self.changed
    }

    fn write(&self, out: &mut Writer<'_>, last: Stage) -> Result<(&'static str, Stage)> {
        write_report(self, [""; 3], Doctors::of(self), out, last)
    }
}

/// Who wrote a report, and who audited it. Either may be empty.
#[derive(Clone, Copy)]
pub struct Doctors<'a> {
    pub author: &'a str,
    pub auditor: &'a str,
}

impl<'a> Doctors<'a> {
    /// The last of several names is the auditor's. A PDF file without a text has no other place for it.
    fn of(row: &'a ReportRow) -> Self {
        let names = stated(&row.author).unwrap_or_default();
        let mut texts = [&row.findings, &row.impression].into_iter().filter_map(stated);
        let has_text = texts.any(|text| !unescape_line_breaks(text).trim().is_empty());
        match names.trim_end_matches('、').rsplit_once('、') {
            Some((author, auditor)) if has_text => Self { author, auditor },
            _ => Self { author: names, auditor: "" },
        }
    }
}

/// `marks` tell an order's reports apart: the filler's number, the procedure's code and the step's ID.
pub fn write_report(
    row: &ReportRow,
    marks: [&str; 3],
    doctors: Doctors<'_>,
    out: &mut Writer<'_>,
    last: Stage,
) -> Result<(&'static str, Stage)> {
    let [filler, code, step] = marks.map(escape);
    let (status, stage) = result_status(row, out, last)?;
    let issued = match &stage {
        Stage::Final(_) => optional(&row.issued),
        Stage::Corrected(_, time) => time.clone(),
        _ => String::new(),
    };
    let is_signed = is_signed(row);
    // A placeholder for the author must not pass for a missing signature.
    let author = if Signer::read(doctors.author) == Signer::Named { doctors.author } else { "" };
    let request = [
        (2, optional(&row.order_id)),
        (3, filler),
        (4, code),
        (7, out.time("examined", &row.examined)?),
        (18, optional(&row.accession)),
        (20, step),
        (22, issued),
        (24, "RAD".to_owned()),
        (25, status.to_owned()),
        (32, format!("&{}", escape_text(author))),
    ];
    out.patient(&row.patient)?;
    out.segment("OBR", request);
    out.segment("ZDS", [(1, optional(&row.study_uid))]);
    for (kind, label, prefix, value) in [
        ("TX", "^影像所见", "", &row.findings),
        ("TX", "^诊断意见", "", &row.impression),
        ("ED", "", "^application^pdf^Base64^", &row.pdf),
    ] {
        if is_signed && let Some(value) = value.as_deref().filter(|it| !it.trim().is_empty()) {
            let value: &str = &unescape_line_breaks(value);
            // Escaping removes the tabs and leading blanks of a table.
            let has_table = prefix.is_empty() && parts(value).iter().any(|it| !it.table.is_empty());
            let value = if has_table { escape(&with_bars(value)) } else { format!("{prefix}{}", escape_text(value)) };
            out.segment("OBX", [(2, kind.to_owned()), (3, label.to_owned()), (5, value), (11, status.to_owned())]);
        }
    }
    if is_signed && !doctors.auditor.is_empty() {
        let name = escape_text(doctors.auditor);
        out.segment("OBX", [(2, "TX".to_owned()), (3, format!("^{AUDITOR}")), (5, name), (11, status.to_owned())]);
    }
    Ok(("ORU^R01", stage))
}

//! Reads a call under its sender's settings, and shows it to an operator.

use std::borrow::Cow;

use super::document::content;
use super::records::Record;
use super::soap::Call;
use super::values::{MISSING, ORDER_NUMBER, PATIENT_DOMAIN, PATIENT_ID, RESIDENT_ID, VISIT_SERIAL, patient_id, short};
use super::xml::Element;
use crate::{Charset, Fault, Message};

/// Begins the roots of chart, request and report numbers, which share an element with the patient ID.
const NUMBER_ROOTS: &str = "2.16.156.10011.1.";
const PATIENT_ROLES: [&str; 2] = ["patient", "priorRegisteredRole"];
const MESSAGE_ID_CHARS_MAX: usize = 200;

/// Where one sender departs from the standard. Each text is the root of an identifier.
#[derive(Clone, Default)]
pub struct Dialect {
    pub charset: Option<Charset>,
    pub patient_id: Option<String>,
    pub resident_id: Option<String>,
    pub visit: Option<String>,
    pub accession: Option<String>,
}

/// A call whose envelope could be read. Values are empty if its message could not.
pub struct OpenedCall {
    pub call: Call,
    pub action: String,
    pub message_id: String,
    /// What a repeat shares with its original: the message without its ID, time and routing.
    pub content: Option<String>,
    pub patient_ids: Vec<String>,
    /// What the message says, and when it was made.
    pub record: Result<(Record, String), Fault>,
}

/// Replaces an element's identifiers under `standard` with those under `own`. Of the others, it keeps those that
/// `is_kept` accepts.
fn relabel(element: &mut Element, own: Option<&str>, standard: &str, is_kept: impl Fn(&str) -> bool) {
    let Some(own) = own else { return };
    let mut identifiers = Vec::new();
    for stated in element.all("id").into_iter().chain(element.all("id/item")) {
        let root = stated.attribute("root");
        let extension = stated.attribute("extension");
        if root == own {
            identifiers.push(Element::identifier(standard, extension));
        }
        if root != standard && is_kept(root) {
            identifiers.push(Element::identifier(root, extension));
        }
    }
    element.children.retain(|child| child.name != "id");
    element.children.extend(identifiers);
}

impl Dialect {
    pub fn open(&self, bytes: &[u8], content_type: &str) -> Result<OpenedCall, Fault> {
        let mut call = self.envelope(bytes, content_type)?;
        let mut message_id = String::new();
        let mut content = None;
        let mut patient_ids = Vec::new();
        if let Ok(message) = &mut call.message {
            message_id = message.sole_id().chars().take(MESSAGE_ID_CHARS_MAX).collect();
            content = message.only("controlActProcess").ok().map(Element::outline);
            self.standardise(message);
            let roles = PATIENT_ROLES.iter().flat_map(|name| message.descendants(name));
            patient_ids = roles.filter_map(|role| patient_id(role).ok()).collect();
        }
        let record = call.record_in(self).map_err(|fault| self.with_own_roots(fault));
        Ok(OpenedCall { action: call.action.clone(), call, message_id, content, patient_ids, record })
    }

    /// The message and its document with one element a line, or else the call as it came.
    pub fn display(&self, bytes: &[u8], content_type: &str) -> String {
        let Ok(Call { message: Ok(message), .. }) = self.envelope(bytes, content_type) else {
            return Message::display(bytes, self.charset);
        };
        let mut text = message.outline();
        if let Ok(document) = content(message.at("controlActProcess/subject/clinicalDocument")) {
            text.push_str(&document.outline());
        }
        Message::display(text.as_bytes(), Some(Charset::Utf8))
    }

    /// The order and accession numbers of a request or a document, even of one that is refused.
    pub fn order_numbers(&self, bytes: &[u8], content_type: &str) -> Vec<String> {
        let Ok(Call { message: Ok(message), .. }) = self.envelope(bytes, content_type) else { return Vec::new() };
        let subject = message.at("controlActProcess/subject");
        let document = content(subject.at("clinicalDocument"));
        let numbered = match &document {
            Ok(document) => document.at("recordTarget/patientRole"),
            Err(_) => subject.at("observationRequest"),
        };
        let roots = [Some(ORDER_NUMBER), self.accession.as_deref()].into_iter().flatten();
        let numbers = roots.filter_map(|root| numbered.id(root).ok());
        numbers.filter(|number| !number.is_empty()).map(str::to_owned).collect()
    }

    fn envelope(&self, bytes: &[u8], content_type: &str) -> Result<Call, Fault> {
        let declared = match self.charset {
            Some(Charset::Gb18030) => Cow::Owned(format!("{content_type}; charset=gbk")),
            _ => Cow::Borrowed(content_type),
        };
        match self.charset {
            // A byte order mark outranks every declaration.
            Some(Charset::Utf8) => Call::read(&["\u{feff}".as_bytes(), bytes].concat(), &declared),
            _ => Call::read(bytes, &declared),
        }
    }

    /// Gives the sender's identifiers in a message or document their standard roots.
    pub(super) fn standardise(&self, parent: &mut Element) {
        let is_document_role = parent.name == "patientRole";
        for element in &mut parent.children {
            match element.name.as_str() {
                "patient" if is_document_role => relabel(element, self.resident_id.as_deref(), RESIDENT_ID, |_| true),
                "patientPerson" => relabel(element, self.resident_id.as_deref(), RESIDENT_ID, |_| true),
                "patient" | "patientRole" | "priorRegisteredRole" => {
                    // No ID of another numbering may stand in for a missing one: it may equal another patient's.
                    let is_other_number = |root: &str| {
                        root.starts_with(NUMBER_ROOTS)
                            || root == PATIENT_DOMAIN
                            || self.accession.as_deref() == Some(root)
                    };
                    relabel(element, self.patient_id.as_deref(), PATIENT_ID, is_other_number);
                }
                "encounter" | "encounterEvent" => relabel(element, self.visit.as_deref(), VISIT_SERIAL, |_| true),
                _ => {}
            }
            self.standardise(element);
        }
    }

    /// Among the identifiers of a request, or of a document's patient. Empty if the sender has no root for it.
    pub(super) fn accession_of(&self, element: &Element) -> Result<String, Fault> {
        match &self.accession {
            Some(root) => short("id", element.id(root)?),
            None => Ok(String::new()),
        }
    }

    fn with_own_roots(&self, mut fault: Fault) -> Fault {
        if self.patient_id.is_some() && fault.text == MISSING && fault.location.contains(PATIENT_ID) {
            fault.text = "no patient ID has this root; check the sender's patient_id_field".to_owned();
        }
        let roots = [(PATIENT_ID, &self.patient_id), (RESIDENT_ID, &self.resident_id), (VISIT_SERIAL, &self.visit)];
        for (standard, own) in roots {
            if let Some(own) = own {
                fault.location = fault.location.replace(&format!("[{standard}]"), &format!("[{own}]"));
            }
        }
        fault
    }
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64;

    use super::*;
    use crate::v3::{Binding, NAMESPACE};

    const PATIENT: &str = include_str!("../../samples/v3/patient.xml");
    const MERGE: &str = include_str!("../../samples/v3/merge.xml");
    const VISIT: &str = include_str!("../../samples/v3/visit.xml");
    const ORDER: &str = include_str!("../../samples/v3/order.xml");
    const REGISTRATION: &str = include_str!("../../samples/v3/registration.xml");
    const REPORT: &str = include_str!("../../samples/v3/report.xml");

    fn envelope(action: &str, message: &str) -> String {
        Binding::new(false, NAMESPACE, true).request(&[("action", action), ("message", message)])
    }

    fn registration(document: &str) -> String {
        REGISTRATION.replace("CONTENT", &BASE64.encode(document.as_bytes()))
    }

    fn summary(dialect: &Dialect, bytes: &[u8]) -> String {
        match dialect.open(bytes, "").and_then(|opened| opened.record) {
            Ok((Record::Patient(person), _)) => [person.id, person.resident_id, person.name].join("|"),
            Ok((Record::Merge(survivor, retired), _)) => [survivor.id, retired.concat()].join("|"),
            Ok((Record::Visit(visit), _)) => visit.number,
            Ok((Record::Request(form), _)) => [form.number, form.accession, form.visit].join("|"),
            Ok((Record::Document(report), _)) => [report.patient.id, report.order_number, report.accession].join("|"),
            Ok((Record::Ignored(why), _)) => why.to_owned(),
            Err(fault) => fault.location,
        }
    }

    #[test]
    fn a_senders_roots_replace_the_standard_ones() {
        let root = |text: &str| Some(text.to_owned());
        let own = Dialect {
            charset: None,
            patient_id: root("9.1"),
            resident_id: root("9.2"),
            visit: root("9.3"),
            accession: root("9.4"),
        };
        let by_chart = Dialect { patient_id: root("2.16.156.10011.1.11"), ..Dialect::default() };
        let rerooted =
            |sample: &str| sample.replace(PATIENT_ID, "9.1").replace(RESIDENT_ID, "9.2").replace(VISIT_SERIAL, "9.3");
        let order = rerooted(ORDER).replace(r#""R1"/>"#, r#""R1"/><item root="9.4" extension="A1"/>"#);
        let report = |identifiers: &str| {
            rerooted(&registration(&REPORT.replace(r#""R1"/>"#, &format!(r#""R1"/>{identifiers}"#))))
        };
        let other_numbering = format!(r#"<id root="{PATIENT_ID}" extension="X"/><id root="9.4" extension="A1"/>"#);
        for (dialect, action, message, expected) in [
            (&own, "PatientInfoRegister", rerooted(PATIENT), "P1|000000198001010021|测试患者"),
            (&own, "PatientInfoRegister", PATIENT.replace(PATIENT_ID, "9.1"), "P1||测试患者"),
            (&own, "PatientInfoRegister", PATIENT.to_owned(), "patient/id[9.1]"),
            (&own, "PatientInfoRegister", PATIENT.replace(PATIENT_ID, ""), "patient/id[9.1]"),
            (&by_chart, "PatientInfoRegister", PATIENT.to_owned(), "MZ7|000000198001010021|测试患者"),
            (&own, "PatientInfoMerge", rerooted(MERGE), "P1|P2"),
            (&own, "InPatientInfoAdd", rerooted(VISIT), "V1"),
            (&own, "CheckAppInfoAdd", order, "R1|A1|V1"),
            (&own, "DocumentRegister", report(&other_numbering), "P1|R1|A1"),
            (&own, "DocumentRegister", report(r#"<id root="9.1" extension="P9"/>"#), "recordTarget"),
        ] {
            assert_eq!(summary(dialect, envelope(action, &message).as_bytes()), expected, "{action}");
        }
    }

    #[test]
    fn a_senders_character_set_decides_what_the_bytes_leave_open() {
        let call = envelope("PatientInfoRegister", &PATIENT.replace("测试患者", "郑伟"));
        let in_gbk = encoding_rs::GBK.encode(&call).0.into_owned();
        let in_utf8 = call.replace("郑伟", "Müller").replace("UTF-8", "GBK").into_bytes();
        for (charset, bytes, name) in [(Charset::Gb18030, in_gbk, "郑伟"), (Charset::Utf8, in_utf8, "Müller")] {
            let dialect = Dialect { charset: Some(charset), ..Dialect::default() };
            assert_eq!(summary(&dialect, &bytes), format!("P1|000000198001010021|{name}"));
        }
    }

    #[test]
    fn a_repeat_has_the_same_content_whatever_its_id_its_time_and_the_settings() {
        let content = |dialect: &Dialect, message: &str| {
            dialect.open(envelope("CheckAppInfoAdd", message).as_bytes(), "").expect("an envelope").content
        };
        let standard = Dialect::default();
        let own = Dialect { patient_id: Some("9.1".to_owned()), ..Dialect::default() };
        let repeat = ORDER.replace("M1", "M2").replacen("20260105090000", "20260105100000", 1);
        assert_eq!(content(&standard, ORDER), content(&own, &repeat));
        assert_ne!(content(&standard, ORDER), content(&standard, &ORDER.replace("咳嗽", "胸痛")));
    }

    #[test]
    fn a_call_is_shown_with_its_document_or_as_it_came() {
        let call = envelope("DocumentRegister", &registration(REPORT));
        let shown = Dialect::default().display(call.as_bytes(), "");
        assert!(shown.contains(r#"extension="P1""#) && shown.contains("右肺结节"), "{shown}");
        assert_eq!(Dialect::default().display(b"<a>\x1b<b>", ""), "<a>\u{fffd}<b>\n");
    }
}

//! The report as a FHIR R4 DiagnosticReport that contains the resources it refers to.

use data_encoding::BASE64;
use serde_json::{Value, json};
use tessera_dicom::identifiers::Uid;
use tessera_site::internal::WITHDRAWN_SINCE;
use time::format_description::well_known::Rfc3339;

use super::{Issued, Signer, Status, iso_date, plain};

const CASE_SYSTEM: &str = "urn:tessera:consultation";
/// FHIR has no status for a superseded report or a changed study, so these are tags.
const NOTICE_SYSTEM: &str = "urn:tessera:report-notice";
pub const IDENTIFIER_TYPES: &str = "http://terminology.hl7.org/CodeSystem/v2-0203";
pub const SERVICE_SECTIONS: &str = "http://terminology.hl7.org/CodeSystem/v2-0074";

impl Issued {
    pub fn fhir(&self) -> Value {
        let (people, hospitals) = self.performers();
        let tag =
            |notice: &super::Notice| json!({"system": NOTICE_SYSTEM, "code": notice.code, "display": notice.heading});
        let issued = self.local_time(self.time_ms).and_then(|time| time.format(&Rfc3339).ok());
        let requester = organization("requester", &self.requester_name);
        let patient = self.patient(requester.as_ref());
        let contained: Vec<&Value> =
            [&patient].into_iter().chain(&requester).chain(&people).chain(&hospitals).collect();
        let study = Uid::parse(&self.study_uid).ok().map(|uid| {
            let identifier = json!({"system": "urn:dicom:uid", "value": format!("urn:oid:{}", uid.as_str())});
            json!({"type": "ImagingStudy", "identifier": identifier, "display": self.study_description})
        });
        let order = identifier("ACSN", &self.accession, &self.requester_name);
        let resource = json!({
            "resourceType": "DiagnosticReport",
            "meta": {"versionId": self.version.to_string(), "tag": self.notices().iter().map(tag).collect::<Value>()},
            "language": "zh-CN",
            "contained": contained,
            "identifier": [{"system": CASE_SYSTEM, "value": self.case}],
            "basedOn": [order.map(|identifier| json!({"type": "ServiceRequest", "identifier": identifier}))],
            "status": match self.status {
                _ if self.is_withdrawn || self.is_moved => "entered-in-error",
                Status::Preliminary => "preliminary",
                Status::Final => "final",
                Status::Corrected => "corrected",
            },
            "category": [{"coding": [{"system": SERVICE_SECTIONS, "code": "RAD", "display": "Radiology"}]}],
            "code": {"coding": [{"system": "http://loinc.org", "code": "18748-4"}], "text": self.kind()},
            "subject": reference(&patient),
            "effectiveDateTime": iso_date(&self.study_date),
            "issued": issued,
            "performer": hospitals.iter().map(reference).collect::<Value>(),
            "resultsInterpreter": people.iter().map(reference).collect::<Value>(),
            "imagingStudy": [study],
            "conclusion": self.conclusion(),
            "presentedForm": [{
                "contentType": "text/plain; charset=utf-8",
                "language": "zh-CN",
                "title": self.title(),
                "data": BASE64.encode(self.text().as_bytes()),
            }],
        });
        pruned(resource).unwrap_or_default()
    }

    /// No status says that a critical finding was withdrawn, and many receivers show nothing but the conclusion.
    fn conclusion(&self) -> String {
        if self.has_withdrawn_finding() {
            return format!("{WITHDRAWN_SINCE}\n{}", self.impression);
        }
        self.impression.clone()
    }

    fn patient(&self, hospital: Option<&Value>) -> Value {
        json!({
            "resourceType": "Patient",
            "id": "patient",
            "identifier": [identifier("MR", &self.patient_id, &self.issuer)],
            "name": [{"text": self.patient_display_name()}],
            "gender": self.gender().0,
            "birthDate": iso_date(&self.birth_date),
            "managingOrganization": hospital.map(reference),
        })
    }

    /// The Practitioners and their Organizations, each once, the signer's first.
    fn performers(&self) -> (Vec<Value>, Vec<Value>) {
        let (mut people, mut hospitals) = (Vec::<&Signer>::new(), Vec::<&str>::new());
        for person in self.signer.iter().chain([&self.author]).chain(&self.panel) {
            if !people.iter().any(|known| known.describe() == person.describe()) {
                people.push(person);
            }
            if !hospitals.contains(&person.site_name.as_str()) {
                hospitals.push(&person.site_name);
            }
        }
        let practitioner = |(number, person): (usize, &Signer)| {
            json!({
                "resourceType": "Practitioner",
                "id": format!("physician-{number}"),
                "name": [{"text": person.name}],
                "qualification": [{"code": {"text": person.title_name()}}],
            })
        };
        let hospital = |(number, name): (usize, &str)| organization(&format!("hospital-{number}"), name);
        ((1..).zip(people).map(practitioner).collect(), (1..).zip(hospitals).filter_map(hospital).collect())
    }

    /// The whole report as plain text.
    fn text(&self) -> String {
        let label = if self.is_in_house { "编号" } else { "会诊编号" };
        let mut parts = vec![format!("{}\n{label} {} · 第 {} 版", self.title(), self.case, self.version)];
        parts.push(format!("患者：{} {}", self.patient_display_name(), self.patient_id));
        parts.extend(self.notices().iter().map(|notice| format!("【{}】{}", notice.heading, notice.text)));
        // The text of a version stays as receivers already have it.
        let sections = self.sections().filter(|it| it.0 != super::CRITICAL);
        parts.extend(sections.map(|(heading, text)| format!("{heading}：\n{text}")));
        let signers = self.signatures().into_iter().filter(|it| it.0 != super::SIGNATURE_KIND);
        let signatures = signers.chain([("报告时间", self.local_minute())]);
        parts.push(signatures.map(|(role, who)| format!("{role}：{who}")).collect::<Vec<_>>().join("\n"));
        parts.push(self.advice_note().to_owned());
        plain(&parts.join("\n\n"))
    }
}

/// `None` without a name, which an Organization must have (org-1).
fn organization(id: &str, name: &str) -> Option<Value> {
    (!plain(name).is_empty()).then(|| json!({"resourceType": "Organization", "id": id, "name": name}))
}

fn identifier(kind: &str, value: &str, assigner: &str) -> Option<Value> {
    let kind = json!({"coding": [{"system": IDENTIFIER_TYPES, "code": kind}]});
    (!plain(value).is_empty()).then(|| json!({"type": kind, "value": value, "assigner": {"display": assigner}}))
}

fn reference(contained: &Value) -> Value {
    json!({"reference": format!("#{}", contained["id"].as_str().unwrap_or_default())})
}

/// Removes what FHIR's JSON forbids: nulls, control characters, and empty strings, arrays and objects.
pub fn pruned(value: Value) -> Option<Value> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(plain(&text)).filter(|text| !text.is_empty()).map(Value::String),
        Value::Array(items) => {
            let items: Vec<Value> = items.into_iter().filter_map(pruned).collect();
            (!items.is_empty()).then_some(Value::Array(items))
        }
        Value::Object(fields) => {
            let fields = fields.into_iter().filter_map(|(key, value)| Some((key, pruned(value)?)));
            Some(fields.collect::<serde_json::Map<_, _>>()).filter(|fields| !fields.is_empty()).map(Value::Object)
        }
        other => Some(other),
    }
}

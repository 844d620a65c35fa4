//! Writes a report as a WS/T 500 examination report (C0006), in the message that registers it.

use data_encoding::BASE64;

use super::NAMESPACE;
use super::document::{FINDINGS, IMPRESSION, ITEM_CODE, OWN_PREFIX, REMARKS};
use super::transmission::{Transmission, XSI, identifier, known};
use super::values::{ORDER_NUMBER, PATIENT_ID, REPORT_NUMBER, VISIT_SERIAL, first};
use super::xml::escape;
use crate::{Oru, OruStatus};

const DOCUMENT_ID: &str = "2.16.156.10011.1.1";
const ORGANISATION_CODE: &str = "2.16.156.10011.1.5";
/// The sections that have a place of their own. All others follow the impression, where no reader misses them.
const PLACED: [&str; 6] = ["findings", "impression", "reason", "author", "hospital", "sensitive"];

/// What a platform must be told beside a result.
#[derive(Clone, Debug)]
pub struct Registration {
    namespace: String,
    devices: [String; 2],
    custodian: [String; 2],
}

fn section<'a>(result: &Oru<'a>, code: &str) -> &'a str {
    result.sections.iter().find(|it| it[0] == code).map_or("", |it| it[2])
}

/// A platform shares a normal document with all its subscribers.
fn confidentiality(result: &Oru<'_>) -> char {
    if section(result, "sensitive").is_empty() { 'N' } else { 'R' }
}

/// In local time, without the offset that platforms' schemas do not allow.
fn time_of<'a>(result: &Oru<'a>) -> &'a str {
    result.time.get(.."YYYYMMDDHHMMSS".len()).unwrap_or(result.time)
}

/// The ideographic form of a DICOM name, if it has one.
fn name_of(result: &Oru<'_>) -> String {
    let forms = result.name.split('=').map(|it| it.trim_matches('^'));
    let name = first(forms.clone().filter(|it| it.chars().any(|letter| letter >= '\u{2e80}')).chain(forms));
    escape(&name.replace('^', if name.is_ascii() { " " } else { "" }))
}

fn observation(element: &str, label: &str, time: &str, text: &str) -> String {
    let value = if text.is_empty() { r#" nullFlavor="NI">"#.to_owned() } else { format!(">{}", escape(text)) };
    format!(
        r#"<observation classCode="OBS" moodCode="EVN">
<code code="{element}" codeSystem="2.16.156.10011.2.2.1" codeSystemName="卫生信息数据元目录" displayName="{label}"/>
{time}<value xsi:type="ST"{value}</value></observation>"#
    )
}

fn body(result: &Oru<'_>) -> String {
    let others =
        result.sections.iter().filter(|it| !PLACED.contains(&it[0])).map(|it| format!("\n{}：{}", it[1], it[2]));
    let impression = format!("{}{}", section(result, "impression"), Vec::from_iter(others).concat());
    let reason = Some(section(result, "reason")).filter(|it| !it.is_empty()).map(|it| format!("更正原因：{it}"));
    let entries = [
        (FINDINGS, "检查报告结果-客观所见", section(result, "findings")),
        (IMPRESSION, "检查报告结果-主观提示", impression.trim_start_matches('\n')),
        ("DE08.10.013.00", "检查报告机构名称", section(result, "hospital")),
        (REMARKS, "检查报告备注", reason.as_deref().unwrap_or_default()),
    ];
    let entries =
        entries.map(|(code, label, text)| format!("<entry>{}</entry>", observation(code, label, "", text))).concat();
    let examined = format!("<effectiveTime {}/>", known("value", result.study_date));
    let item = observation(ITEM_CODE, "检查项目代码", &examined, result.procedure[0]);
    let method = observation("DE02.10.027.00", "检查方法名称", "", result.procedure[1]);
    format!(
        r#"<component><section><code code="29545-1" codeSystem="2.16.840.1.113883.6.1"/><text/><entry>{method}</entry>
<entry><organizer classCode="CLUSTER" moodCode="EVN"><statusCode/><component>{item}</component></organizer></entry>
</section></component><component><section><code displayName="检查报告"/><text/>{entries}</section></component>"#
    )
}

fn record_target(result: &Oru<'_>) -> String {
    let order = first([result.placer_number, result.filler_number, result.accession]);
    let ids = [(PATIENT_ID, result.patient_id), (REPORT_NUMBER, result.document[0]), (ORDER_NUMBER, order)];
    let ids = ids.map(|(root, value)| identifier("id", root, value)).concat();
    let (name, born) = (name_of(result), known("value", result.birth_date));
    let sex = match result.sex {
        "M" => 1,
        "F" => 2,
        _ => 0,
    };
    format!(
        r#"<recordTarget><patientRole>{ids}<patient><name>{name}</name>
<administrativeGenderCode code="{sex}" codeSystem="2.16.156.10011.2.3.3.4"/><birthTime {born}/>
</patient></patientRole></recordTarget>"#
    )
}

fn padded(id: &str) -> String {
    format!("{id:0>32}")
}

impl Registration {
    /// `devices` are the IDs of the sender and the receiver, and `custodian` is the hospital's code and name.
    pub fn new(namespace: &str, devices: [&str; 2], custodian: [&str; 2]) -> Self {
        Self {
            namespace: namespace.to_owned(),
            devices: devices.map(str::to_owned),
            custodian: custodian.map(str::to_owned),
        }
    }

    /// The ID of a result's message and document. Some platforms require 32 to 36 characters.
    pub fn id(result: &Oru<'_>) -> String {
        padded(result.control_id)
    }

    /// The author and the signer. The hospital issues a withdrawal, which the report's doctors have not signed.
    fn signatories<'a>(&'a self, result: &Oru<'a>) -> [&'a str; 2] {
        match result.status {
            OruStatus::Withdrawn => [self.custodian[1].as_str(); 2],
            _ => [section(result, "author"), result.by],
        }
    }

    pub(super) fn document(&self, result: &Oru<'_>, parent: Option<(&str, u32)>) -> String {
        let id = identifier("id", DOCUMENT_ID, &Self::id(result));
        let set = identifier("setId", DOCUMENT_ID, &format!("{OWN_PREFIX}{}", result.document[0]));
        let (version, code) =
            (known("value", result.document[1]), identifier("id", ORGANISATION_CODE, &self.custodian[0]));
        let [author, signer] = self.signatories(result);
        let [time, author, signer, hospital] =
            [time_of(result), author, signer, self.custodian[1].as_str()].map(escape);
        let level = confidentiality(result);
        let parent = parent.map_or_else(String::new, |(id, version)| {
            let id = identifier("id", DOCUMENT_ID, &padded(id));
            format!(
                r#"<relatedDocument typeCode="RPLC">
<parentDocument>{id}{set}<versionNumber value="{version}"/></parentDocument></relatedDocument>"#
            )
        });
        let (patient, visit, body) =
            (record_target(result), identifier("id", VISIT_SERIAL, result.visit), body(result));
        format!(
            r#"<?xml version="1.0" encoding="UTF-8"?>
<ClinicalDocument xmlns="{NAMESPACE}" xmlns:xsi="{XSI}"><realmCode code="CN"/>
<typeId root="2.16.840.1.113883.1.3" extension="POCD_MT000040"/><templateId root="2.16.156.10011.2.1.1.26"/>
{id}<code code="C0006" codeSystem="2.16.156.10011.2.4"/><title>检查报告</title><effectiveTime value="{time}"/>
<confidentialityCode code="{level}" codeSystem="2.16.840.1.113883.5.25"/><languageCode code="zh-CN"/>
{set}<versionNumber {version}/>{patient}
<author><time value="{time}"/><assignedAuthor><id nullFlavor="NI"/>
<assignedPerson><name>{author}</name></assignedPerson></assignedAuthor></author>
<custodian><assignedCustodian><representedCustodianOrganization>{code}<name>{hospital}</name>
</representedCustodianOrganization></assignedCustodian></custodian>
<legalAuthenticator><time value="{time}"/><signatureCode code="S"/><assignedEntity><id nullFlavor="NI"/>
<code displayName="审核医师"/><assignedPerson><name>{signer}</name></assignedPerson></assignedEntity></legalAuthenticator>
{parent}<componentOf><encompassingEncounter>{visit}<effectiveTime nullFlavor="NI"/></encompassingEncounter></componentOf>
<component><structuredBody>{body}</structuredBody></component></ClinicalDocument>"#
        )
    }

    /// RCMR_IN000002UV02 for a report, its correction or its withdrawal.
    /// `parent` is the control ID and version of the document that it replaces.
    pub fn write(&self, result: &Oru<'_>, parent: Option<(&str, u32)>) -> String {
        let (id, content) = (Self::id(result), BASE64.encode(self.document(result, parent).as_bytes()));
        let document = identifier("item", "2.16.156.10011.2.5.1.24", &id);
        let patient = identifier("item", PATIENT_ID, result.patient_id);
        let code = identifier("item", ORGANISATION_CODE, &self.custodian[0]);
        let [time, author, hospital] =
            [time_of(result), self.signatories(result)[0], self.custodian[1].as_str()].map(escape);
        let [name, author, hospital] = [name_of(result), author, hospital]
            .map(|it| format!(r#"<name xsi:type="DSET_EN"><item><part value="{it}"/></item></name>"#));
        let status = if result.status == OruStatus::Withdrawn { "nullified" } else { "active" };
        let version = known("value", result.document[1]);
        let level = confidentiality(result);
        let act = format!(
            r#"<controlActProcess classCode="CACT" moodCode="EVN"><subject typeCode="SUBJ">
<clinicalDocument classCode="DOCCLIN" moodCode="EVN"><id>{document}</id>
<code code="C0006" codeSystem="2.16.156.10011.2.5.1.23"><displayName value="检查报告"/></code>
<statusCode code="{status}"/><effectiveTime value="{time}"/>
<confidentialityCode code="{level}"/><versionNumber {version}/>
<storageCode><originalText value="{content}"/></storageCode>
<recordTarget typeCode="RCT"><patient classCode="PAT"><id>{patient}</id><statusCode/>
<patientPerson classCode="PSN" determinerCode="INSTANCE">{name}</patientPerson></patient></recordTarget>
<author typeCode="AUT"><time value="{time}"/><assignedAuthor classCode="ASSIGNED"><id nullFlavor="NI"/>
<assignedPerson classCode="PSN" determinerCode="INSTANCE">{author}</assignedPerson></assignedAuthor></author>
<custodian typeCode="CST"><assignedCustodian classCode="ASSIGNED">
<representedOrganization classCode="ORG" determinerCode="INSTANCE"><id>{code}</id>{hospital}</representedOrganization>
</assignedCustodian></custodian></clinicalDocument></subject></controlActProcess>"#
        );
        let [sender, receiver] = &self.devices;
        Transmission { namespace: &self.namespace, id: &id, time: time_of(result), sender, receiver }
            .wrap("RCMR_IN000002UV02", &act)
    }
}

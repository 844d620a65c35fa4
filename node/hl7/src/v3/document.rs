//! Reads a WS/T 500 examination report (C0006) from the message that registers it.

use data_encoding::BASE64_NOPAD;
use tessera_policy::internal::{Signer, is_placeholder, is_placeholder_number};

use super::dialect::Dialect;
use super::records::Record;
use super::values::{
    MISSING, ORDER_NUMBER, PATIENT_ID, Person, REPORT_NUMBER, Status, UNKNOWN_STATUS, check_legible, first, patient,
    patient_id_root, person, required, short,
};
use super::xml::{self, Element, invalid};
use crate::Fault;

const REPORT: &str = "C0006";
pub(super) const FINDINGS: &str = "DE04.50.131.00";
pub(super) const IMPRESSION: &str = "DE04.50.132.00";
pub(super) const REMARKS: &str = "DE06.00.179.00";
pub(super) const ITEM_CODE: &str = "DE04.30.019.00";
/// Begins the `setId` of the documents that a node writes. A platform may hand them back to its subscribers.
pub(super) const OWN_PREFIX: &str = "TESSERA-";
const NO_REPORT: &str = "it reports no imaging";

/// Values are empty if they were not sent.
#[non_exhaustive]
pub struct Document {
    pub patient: Person,
    pub is_withdrawn: bool,
    /// It names a document that it replaces.
    pub is_replacement: bool,
    /// What its versions share, and what tells it from its order's other reports.
    pub series: String,
    pub order_number: String,
    pub report_number: String,
    pub accession: String,
    pub item_code: String,
    /// When this version was written, if that is known to the minute.
    pub written: String,
    pub examined: String,
    pub signed: String,
    /// The doctor who wrote it.
    pub author: String,
    /// The doctor who audited it.
    pub signer: String,
    pub findings: String,
    /// With the remarks.
    pub impression: String,
}

pub(super) fn content(registered: &Element) -> Result<Element, Fault> {
    let unreadable = || invalid("originalText", "send a CDA document in Base64");
    let mut data = registered.only("storageCode/originalText")?.value().as_bytes().to_vec();
    data.retain(|byte| !byte.is_ascii_whitespace() && *byte != b'=');
    let bytes = BASE64_NOPAD.decode(&data).map_err(|_| unreadable())?;
    let document = xml::parse(&xml::decode(&bytes, "")?, "originalText")?;
    if document.name == "ClinicalDocument" { Ok(document) } else { Err(unreadable()) }
}

/// Only the message has the patient ID, so the document must not name somebody else.
fn patient_of(registered: &Element, role: &Element) -> Result<Person, Fault> {
    let target = registered.only("recordTarget/patient")?;
    let mut outer = patient(target)?;
    let inner_id = role.id(first([patient_id_root(target), PATIENT_ID]))?;
    let inner = person(inner_id.to_owned(), role.at("patient"))?;
    let folded = |it: &str| it.to_uppercase().replace(|letter: char| !letter.is_alphanumeric(), "");
    for (known, stated) in
        [(&outer.id, &inner.id), (&outer.resident_id, &inner.resident_id), (&outer.name, &inner.name)]
    {
        if !known.is_empty() && !stated.is_empty() && folded(known) != folded(stated) {
            return Err(invalid("recordTarget", "the message and its document name different patients"));
        }
    }
    for (known, stated) in [
        (&mut outer.name, inner.name),
        (&mut outer.sex, inner.sex),
        (&mut outer.birth_date, inner.birth_date),
        (&mut outer.age, inner.age),
    ] {
        if !stated.is_empty() {
            *known = stated;
        }
    }
    Ok(outer)
}

/// An observation's data element. Templates in use give some the code of another, so the label decides those.
fn element_of(observation: &Element) -> &str {
    let code = observation.at("code");
    match code.code() {
        FINDINGS if code.display_name().contains("主观") => IMPRESSION,
        ITEM_CODE if code.display_name().contains("标本") => "",
        other => other,
    }
}

fn text_of(observations: &[&Element], element: &str) -> Result<String, Fault> {
    let values =
        Vec::from_iter(observations.iter().filter(|it| element_of(it) == element).flat_map(|it| it.all("value")));
    if values.iter().any(|it| !it.children.is_empty()) {
        return Err(invalid(element, "the text contains markup; escape it"));
    }
    values.iter().try_for_each(|it| check_legible(element, it.value()))?;
    Ok(Vec::from_iter(values.into_iter().map(Element::value).filter(|it| !it.is_empty())).join("\n"))
}

/// The findings, and the impression with the remarks.
fn texts(observations: &[&Element]) -> Result<[String; 2], Fault> {
    let (findings, mut impression) = (text_of(observations, FINDINGS)?, text_of(observations, IMPRESSION)?);
    if findings.is_empty() && impression.is_empty() {
        return Err(invalid(IMPRESSION, MISSING));
    }
    let remarks = text_of(observations, REMARKS)?;
    if !is_placeholder(&remarks) {
        impression = format!("{impression}\n备注：{remarks}");
    }
    Ok([findings, impression])
}

/// Templates have an empty `relatedDocument` in every document.
fn has_parent(document: &Element, relation: &str) -> bool {
    let related = document.all("relatedDocument").into_iter().filter(|it| it.attribute("typeCode") == relation);
    let mut ids = related.flat_map(|it| [it.at("parentDocument/id"), it.at("parentDocument/setId")]);
    ids.any(|id| !is_placeholder_number(id.attribute("extension")))
}

/// Refuses a document whose auditor is missing or a placeholder, or has yet to sign.
fn check_audited(auditor: &Element, name: &str) -> Result<(), Fault> {
    let person = auditor.at("assignedEntity/assignedPerson");
    let is_null = [auditor, person, person.at("name")].iter().any(|part| !part.attribute("nullFlavor").is_empty());
    // The codes say that a signature is intended or required.
    let is_pending = ["I", "X"].contains(&auditor.at("signatureCode").code());
    let location = "legalAuthenticator/assignedEntity/assignedPerson/name";
    if is_null || is_pending || Signer::read(name) != Signer::Named {
        return Err(invalid(
            location,
            "nobody has audited this report; send it once it is audited, with the auditor's name",
        ));
    }
    short(location, name).map(drop)
}

/// Refuses a document that would be shown as more, or to more people, than its sender means.
fn check_attachable(registered: &Element, document: &Element) -> Result<(), Fault> {
    if registered.at("statusCode").code().eq_ignore_ascii_case("new") {
        return Err(invalid("statusCode", UNKNOWN_STATUS));
    }
    if [registered, document].iter().any(|it| ["R", "V"].contains(&it.at("confidentialityCode").code())) {
        return Err(invalid(
            "confidentialityCode",
            "a confidential document is not attached, because it would be shared with its study",
        ));
    }
    if has_parent(document, "APND") {
        return Err(invalid("relatedDocument", "an addendum is not supported; send the whole report again"));
    }
    Ok(())
}

pub(super) fn read(registered: &Element, status: Status, dialect: &Dialect) -> Result<Record, Fault> {
    let kind = registered.at("code").code();
    if kind.starts_with("C00") && !kind.starts_with(REPORT) {
        return Ok(Record::Ignored(NO_REPORT));
    }
    let mut document = content(registered)?;
    dialect.standardise(&mut document);
    if !required("ClinicalDocument/code", first([document.at("code").code(), kind]))?.starts_with(REPORT) {
        return Ok(Record::Ignored(NO_REPORT));
    }
    let set = document.at("setId").attribute("extension");
    if set.starts_with(OWN_PREFIX) {
        return Ok(Record::Ignored("the report is a node's own, so its study has it already"));
    }
    let (role, auditor) = (document.only("recordTarget/patientRole")?, document.at("legalAuthenticator"));
    let (order_number, report_number) = (role.id(ORDER_NUMBER)?, role.id(REPORT_NUMBER)?);
    required(&format!("patientRole/id[{ORDER_NUMBER}]"), first([order_number, report_number]))?;
    let (is_withdrawn, is_replacement) = (status == Status::Cancelled, has_parent(&document, "RPLC"));
    let signer = auditor.at("assignedEntity/assignedPerson").person_name();
    if !is_withdrawn {
        check_attachable(registered, &document)?;
        check_audited(auditor, &signer)?;
    }
    let observations = document.descendants("observation");
    let [findings, impression] = if is_withdrawn { <[String; 2]>::default() } else { texts(&observations)? };
    let items = Vec::from_iter(observations.iter().copied().filter(|it| element_of(it) == ITEM_CODE));
    let item_code =
        if let [only] = items[..] { first([only.at("value").code(), only.at("value").value()]) } else { "" };
    let written = Some(document.at("effectiveTime").time()).filter(|it| it.len() >= "YYYYMMDDHHMM".len());
    Ok(Record::Document(Box::new(Document {
        patient: patient_of(registered, role)?,
        is_withdrawn,
        is_replacement,
        series: first([report_number, set, if is_replacement { "" } else { document.sole_id() }]).to_owned(),
        order_number: order_number.to_owned(),
        report_number: report_number.to_owned(),
        accession: dialect.accession_of(role)?,
        item_code: item_code.trim().to_owned(),
        written: written.unwrap_or_default().to_owned(),
        examined: first(items.iter().map(|it| it.at("effectiveTime").time())).to_owned(),
        signed: first([auditor.at("time").time(), document.at("author/time").time()]).to_owned(),
        author: document.at("author/assignedAuthor/assignedPerson").person_name(),
        signer,
        findings,
        impression,
    })))
}

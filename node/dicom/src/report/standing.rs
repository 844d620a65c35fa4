//! Whether a report is a doctor's and final, and which reports it replaces (PS3.3 C.17.2).

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;

use super::ReportError;
use super::tree::{Item, Tree};
use crate::source::Source;
use crate::syntax::TransferSyntax;
use crate::walk::Walker;

/// Templates and document titles of PS3.16: measurement reports, CAD results and dose reports.
const MACHINE_TEMPLATES: [&str; 7] = ["1500", "4000", "4100", "4120", "10001", "10011", "10021"];
const MACHINE_TITLES: [&str; 9] =
    ["126000", "126001", "126002", "126003", "111036", "112000", "112220", "113701", "113500"];
/// The titles under which ultrasound scanners export their measurements.
const WORKSHEET_TITLES: [&str; 6] = ["125000", "125100", "125195", "125196", "125197", "125200"];
/// The LOINC titles of a request form and of a laboratory result.
const PAPERWORK_TITLES: [&str; 2] = ["57133-1", "11502-2"];
/// The observer type "Device", the device observer's UID and name, and "Algorithm Name".
const DEVICE_CODES: [&str; 4] = ["121007", "121012", "121013", "111001"];
const PERSON_OBSERVER_NAME: &str = "121008";
/// The purposes "Synthesizing Equipment" and "Processing Equipment" of contributing equipment.
const PROCESSING_EQUIPMENT: [&str; 2] = ["109100", "109102"];
const SYNTHETIC_DATA: Tag = Tag(0x0008, 0x001C);
const MACHINE_WORDS: [&str; 2] = ["AI", "CAD"];
const MACHINE_PHRASES: [&str; 5] = ["DOSE REPORT", "剂量报告", "人工智能", "智能分析", "辅助诊断"];

#[derive(Debug, PartialEq, Eq)]
pub struct Standing {
    pub is_final: bool,
    pub predecessors: Vec<String>,
}

/// What a document states about itself.
#[derive(Debug, PartialEq, Eq)]
pub struct Appraisal {
    /// It is not an algorithm's result, a dose report or a saved measurement.
    pub is_doctors: bool,
    /// It is marked neither as preliminary nor as partial. Many systems never mark a report as verified.
    pub is_final: bool,
    /// SOP Instance UIDs.
    pub predecessors: Vec<String>,
    /// The content date and time, as DICOM writes them.
    pub issued: String,
}

fn code(item: &Item, tag: Tag) -> String {
    String::from_utf8_lossy(item.bytes(tag)).trim_matches([' ', '\0']).to_owned()
}

fn has(item: &Item, sequence: Tag, tag: Tag, wanted: &[&str]) -> bool {
    item.items(sequence).iter().any(|it| wanted.contains(&code(it, tag).as_str()))
}

fn is_concept(item: &Item, wanted: &[&str]) -> bool {
    [tags::CONCEPT_NAME_CODE_SEQUENCE, tags::CONCEPT_CODE_SEQUENCE]
        .into_iter()
        .any(|it| has(item, it, tags::CODE_VALUE, wanted))
}

/// Whether a content item at any depth has one of these value types.
fn contains(item: &Item, types: &[&str]) -> bool {
    let is_wanted = |it: &Item| types.contains(&code(it, tags::VALUE_TYPE).as_str()) || contains(it, types);
    item.items(tags::CONTENT_SEQUENCE)
        .iter()
        .filter(|it| code(it, tags::RELATIONSHIP_TYPE) != "HAS OBS CONTEXT")
        .any(is_wanted)
}

/// A PDF object has no observer, so only its title or its equipment can tell.
fn looks_generated(root: &Item) -> bool {
    let mut texts = vec![root.bytes(tags::DOCUMENT_TITLE), root.bytes(tags::SERIES_DESCRIPTION)];
    texts.extend(root.items(tags::CONCEPT_NAME_CODE_SEQUENCE).iter().map(|it| it.bytes(tags::CODE_MEANING)));
    let title = String::from_utf8(texts.join(&b' '))
        .unwrap_or_else(|it| encoding_rs::GB18030.decode(it.as_bytes()).0.into_owned());
    // CAD-RADS is how doctors grade coronary artery disease.
    let title = title.to_uppercase().replace("CAD-RADS", "");
    let is_processing =
        |it: &Item| has(it, tags::PURPOSE_OF_REFERENCE_CODE_SEQUENCE, tags::CODE_VALUE, &PROCESSING_EQUIPMENT);
    title.split(|it: char| !it.is_ascii_alphanumeric()).any(|word| MACHINE_WORDS.contains(&word))
        || code(root, SYNTHETIC_DATA) == "YES"
        || MACHINE_PHRASES.iter().any(|phrase| title.contains(phrase))
        || root.items(tags::CONTRIBUTING_EQUIPMENT_SEQUENCE).iter().any(is_processing)
}

/// Many reporting systems name no observer and verify nothing, so a document is a doctor's unless it shows otherwise.
fn is_doctors(root: &Item) -> bool {
    if is_concept(root, &MACHINE_TITLES)
        || is_concept(root, &PAPERWORK_TITLES)
        || has(root, tags::CONTENT_TEMPLATE_SEQUENCE, tags::TEMPLATE_IDENTIFIER, &MACHINE_TEMPLATES)
    {
        return false;
    }
    let is_observed_by = |kind, codes: &[&str]| {
        has(root, tags::AUTHOR_OBSERVER_SEQUENCE, tags::OBSERVER_TYPE, &[kind])
            || root.items(tags::CONTENT_SEQUENCE).iter().any(|it| is_concept(it, codes))
    };
    let (by_device, by_person) = (is_observed_by("DEV", &DEVICE_CODES), is_observed_by("PSN", &[PERSON_OBSERVER_NAME]));
    if code(root, tags::VERIFICATION_FLAG) == "VERIFIED" {
        return by_person || !by_device;
    }
    let is_measurement = is_concept(root, &WORKSHEET_TITLES)
        || (contains(root, &["NUM", "SCOORD", "SCOORD3D"]) && !contains(root, &["TEXT"]));
    let is_attached = code(root, tags::MANUFACTURER) == "Tessera";
    !by_device && !is_measurement && (by_person || is_attached || !looks_generated(root))
}

pub fn standing(data_set: Box<dyn Source>, syntax: &TransferSyntax) -> Result<Standing, ReportError> {
    appraise(data_set, syntax).map(|Appraisal { is_final, predecessors, .. }| Standing { is_final, predecessors })
}

pub fn appraise(data_set: Box<dyn Source + '_>, syntax: &TransferSyntax) -> Result<Appraisal, ReportError> {
    let root = Tree::parse(&mut Walker::new(data_set, syntax.encoding()))?.root;
    let studies = root.items(tags::PREDECESSOR_DOCUMENTS_SEQUENCE).iter();
    let series = studies.flat_map(|study| study.items(tags::REFERENCED_SERIES_SEQUENCE));
    let instances = series.flat_map(|series| series.items(tags::REFERENCED_SOP_SEQUENCE));
    Ok(Appraisal {
        is_doctors: is_doctors(&root),
        issued: code(&root, tags::CONTENT_DATE) + &code(&root, tags::CONTENT_TIME),
        is_final: code(&root, tags::PRELIMINARY_FLAG) != "PRELIMINARY"
            && code(&root, tags::COMPLETION_FLAG) != "PARTIAL",
        predecessors: instances.map(|instance| code(instance, tags::REFERENCED_SOP_INSTANCE_UID)).collect(),
    })
}

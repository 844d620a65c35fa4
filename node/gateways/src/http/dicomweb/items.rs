//! Encodes search results as DICOM JSON (PS3.18 tables 10.6.3-3 to 10.6.3-5).
//!
//! The catalogue's text is UTF-8, so Specific Character Set is always ISO_IR 192. A study at another site or in a PACS is
//! NEARLINE and is retrieved through this node, since a workstation knows no other.

use std::collections::BTreeMap;

use dicom_core::header::VR;
use serde_json::{Value, json};
use tessera_archive::query::attributes::{self, Attribute, AttributeValue, Level, MODALITIES_IN_STUDY, TagNumber};
use tessera_archive::query::{InstanceMatch, LocalStudy, RemoteStudy, StudyMatch};
use tessera_dicom::json_values;
use tessera_site::catalogue::{Description, SeriesRecord};

const SPECIFIC_CHARACTER_SET: TagNumber = 0x0008_0005;
const RETRIEVE_AE_TITLE: TagNumber = 0x0008_0054;
const INSTANCE_AVAILABILITY: TagNumber = 0x0008_0056;
const INSTITUTION_NAME: TagNumber = 0x0008_0080;
const RETRIEVE_URL: TagNumber = 0x0008_1190;
const AVAILABLE_TRANSFER_SYNTAX_UID: TagNumber = 0x0008_3002;
const BODY_PART_EXAMINED: TagNumber = 0x0018_0015;
const NUMBER_OF_STUDY_RELATED_SERIES: TagNumber = 0x0020_1206;
const NUMBER_OF_STUDY_RELATED_INSTANCES: TagNumber = 0x0020_1208;
const NUMBER_OF_SERIES_RELATED_INSTANCES: TagNumber = 0x0020_1209;

/// One data set of a response. Its keys have eight digits, so it is ordered by tag.
pub type Item = BTreeMap<String, Value>;

/// Where clients retrieve the results: always this node.
pub struct Endpoint {
    /// `http://host/dicom-web`
    pub root: String,
    pub ae_title: String,
}

impl Endpoint {
    fn put(&self, item: &mut Item, path: &str) {
        put(item, RETRIEVE_URL, VR::UR, json!([format!("{}{path}", self.root)]));
        put(item, RETRIEVE_AE_TITLE, VR::AE, json!([self.ae_title]));
    }
}

/// Whether an item of any level can have this attribute.
pub fn can_contain(tag: TagNumber) -> bool {
    const ADDED: [TagNumber; 9] = [
        SPECIFIC_CHARACTER_SET,
        RETRIEVE_AE_TITLE,
        INSTANCE_AVAILABILITY,
        MODALITIES_IN_STUDY,
        RETRIEVE_URL,
        AVAILABLE_TRANSFER_SYNTAX_UID,
        NUMBER_OF_STUDY_RELATED_SERIES,
        NUMBER_OF_STUDY_RELATED_INSTANCES,
        NUMBER_OF_SERIES_RELATED_INSTANCES,
    ];
    attributes::attribute(tag).is_some() || ADDED.contains(&tag)
}

pub fn study(study: &StudyMatch, endpoint: &Endpoint) -> Item {
    match study {
        StudyMatch::Local(study) => local_study(study, endpoint),
        StudyMatch::Remote(study) => remote_study(study, endpoint),
    }
}

/// A harvested study has 0 objects if its PACS does not count them.
fn put_count(item: &mut Item, tag: TagNumber, objects: u32) {
    if objects > 0 {
        put(item, tag, VR::IS, json!([objects]));
    }
}

fn local_study(study: &LocalStudy, endpoint: &Endpoint) -> Item {
    let mut item = describe(&study.description, Level::Study);
    put(&mut item, MODALITIES_IN_STUDY, VR::CS, json!(study.modalities));
    put(&mut item, INSTITUTION_NAME, VR::LO, json!([study.holder]));
    put(&mut item, NUMBER_OF_STUDY_RELATED_SERIES, VR::IS, json!([study.series]));
    put_count(&mut item, NUMBER_OF_STUDY_RELATED_INSTANCES, study.objects);
    endpoint.put(&mut item, &format!("/studies/{}", study.description.study));
    item
}

fn remote_study(study: &RemoteStudy, endpoint: &Endpoint) -> Item {
    let mut item = describe(&study.description, Level::Study);
    put(&mut item, MODALITIES_IN_STUDY, VR::CS, json!(study.modalities));
    put(&mut item, INSTITUTION_NAME, VR::LO, json!(study.holders));
    if !study.body_region.is_empty() {
        put(&mut item, BODY_PART_EXAMINED, VR::CS, json!([study.body_region]));
    }
    put_count(&mut item, NUMBER_OF_STUDY_RELATED_INSTANCES, study.objects);
    if study.is_unavailable {
        put(&mut item, INSTANCE_AVAILABILITY, VR::CS, json!(["UNAVAILABLE"]));
    } else if !study.collides {
        endpoint.put(&mut item, &format!("/studies/{}", study.description.study));
    }
    item
}

pub fn series(series: &SeriesRecord, endpoint: &Endpoint) -> Item {
    let d = &series.description;
    let mut item = describe(d, Level::Series);
    put_count(&mut item, NUMBER_OF_SERIES_RELATED_INSTANCES, series.objects);
    endpoint.put(&mut item, &format!("/studies/{}/series/{}", d.study, d.series));
    item
}

pub fn instance(instance: &InstanceMatch, endpoint: &Endpoint) -> Item {
    let d = &instance.description;
    let mut item = describe(d, Level::Instance);
    put(&mut item, AVAILABLE_TRANSFER_SYNTAX_UID, VR::UI, json!([instance.transfer_syntax]));
    endpoint.put(&mut item, &format!("/studies/{}/series/{}/instances/{}", d.study, d.series, d.sop_instance));
    item
}

/// Starts an item with the catalogued attributes of `level` and the levels above it.
fn describe(description: &Description, level: Level) -> Item {
    // Only an object that is here has a catalogued SOP Instance UID.
    let availability = if description.sop_instance.is_empty() { "NEARLINE" } else { "ONLINE" };
    let mut item: Item =
        attributes::down_to(level).map(|attribute| (key(attribute.tag), field(attribute, description))).collect();
    put(&mut item, SPECIFIC_CHARACTER_SET, VR::CS, json!(["ISO_IR 192"]));
    put(&mut item, INSTANCE_AVAILABILITY, VR::CS, json!([availability]));
    item
}

fn field(attribute: &Attribute, description: &Description) -> Value {
    let value = match attribute.value(description) {
        AttributeValue::Text(text) => json_values::texts(attribute.vr, text).map(with_alphabetic_name),
        AttributeValue::Count(count) => count.map(|count| json!([count])),
    };
    json_values::field(attribute.vr, value.map(|value| ("Value", value)))
}

/// Repeats a name that has only ideographic or phonetic characters in the alphabetic group, the only one that OHIF shows.
fn with_alphabetic_name(mut values: Value) -> Value {
    if let Some(Value::Object(name)) = values.get_mut(0)
        && let Some(other) = name.get("Ideographic").or(name.get("Phonetic")).cloned()
    {
        name.entry("Alphabetic").or_insert(other);
    }
    values
}

fn put(item: &mut Item, tag: TagNumber, vr: VR, value: Value) {
    item.insert(key(tag), json_values::field(vr, Some(("Value", value))));
}

fn key(tag: TagNumber) -> String {
    format!("{tag:08X}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_absent_value_has_no_value() {
        let rows = field(attributes::attribute(0x0028_0010).expect("Rows"), &Description::default());
        assert_eq!(rows, json!({"vr": "US"}));
        let named = Description { patient_name: "Wang=王".into(), ..Default::default() };
        let name = field(attributes::attribute(0x0010_0010).expect("a name"), &named);
        assert_eq!(name["Value"][0], json!({"Alphabetic": "Wang", "Ideographic": "王"}));
    }
}

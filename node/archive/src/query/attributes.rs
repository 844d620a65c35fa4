//! The catalogued attributes of studies, series and instances. One table serves both matching and results, so that what
//! is matched is what is shown.

use dicom_core::dictionary::{DataDictionary, DataDictionaryEntry};
use dicom_core::header::VR;
use dicom_dictionary_std::StandardDataDictionary;
use tessera_site::catalogue::Description;

use super::matching::{Pattern, Rule};
use super::names::NamePattern;

/// A tag as one number, group first.
pub type TagNumber = u32;

pub const STUDY_INSTANCE_UID: TagNumber = 0x0020_000D;
pub const SERIES_INSTANCE_UID: TagNumber = 0x0020_000E;
pub const SOP_INSTANCE_UID: TagNumber = 0x0008_0018;
pub const PATIENT_ID: TagNumber = 0x0010_0020;
pub const ISSUER_OF_PATIENT_ID: TagNumber = 0x0010_0021;
pub const STUDY_DATE: TagNumber = 0x0008_0020;
pub const STUDY_TIME: TagNumber = 0x0008_0030;
pub const SERIES_DATE: TagNumber = 0x0008_0021;
pub const SERIES_TIME: TagNumber = 0x0008_0031;
pub const ACCESSION_NUMBER: TagNumber = 0x0008_0050;
pub const PATIENT_NAME: TagNumber = 0x0010_0010;
pub const STUDY_DESCRIPTION: TagNumber = 0x0008_1030;
pub const SERIES_DESCRIPTION: TagNumber = 0x0008_103E;
pub const MODALITY: TagNumber = 0x0008_0060;
pub const MODALITIES_IN_STUDY: TagNumber = 0x0008_0061;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Study,
    Series,
    Instance,
}

enum Getter {
    Text(fn(&Description) -> &str),
    Count(fn(&Description) -> u32),
}

/// An attribute of the catalogue's description.
pub struct Attribute {
    pub tag: TagNumber,
    pub vr: VR,
    pub level: Level,
    getter: Getter,
}

const fn text(tag: TagNumber, vr: VR, level: Level, getter: fn(&Description) -> &str) -> Attribute {
    Attribute { tag, vr, level, getter: Getter::Text(getter) }
}

const fn count(tag: TagNumber, vr: VR, level: Level, getter: fn(&Description) -> u32) -> Attribute {
    Attribute { tag, vr, level, getter: Getter::Count(getter) }
}

const ATTRIBUTES: [Attribute; 28] = [
    text(STUDY_DATE, VR::DA, Level::Study, |d| &d.study_date),
    text(STUDY_TIME, VR::TM, Level::Study, |d| &d.study_time),
    text(ACCESSION_NUMBER, VR::SH, Level::Study, |d| &d.accession),
    text(0x0008_0090, VR::PN, Level::Study, |d| &d.referring_physician),
    text(STUDY_DESCRIPTION, VR::LO, Level::Study, |d| &d.study_description),
    text(PATIENT_NAME, VR::PN, Level::Study, |d| &d.patient_name),
    text(PATIENT_ID, VR::LO, Level::Study, |d| &d.patient_id),
    text(ISSUER_OF_PATIENT_ID, VR::LO, Level::Study, |d| &d.issuer),
    text(0x0010_0030, VR::DA, Level::Study, |d| &d.birth_date),
    text(0x0010_0040, VR::CS, Level::Study, |d| &d.sex),
    text(STUDY_INSTANCE_UID, VR::UI, Level::Study, |d| &d.study),
    text(0x0020_0010, VR::SH, Level::Study, |d| &d.study_id),
    text(SERIES_DATE, VR::DA, Level::Series, |d| &d.series_date),
    text(SERIES_TIME, VR::TM, Level::Series, |d| &d.series_time),
    text(MODALITY, VR::CS, Level::Series, |d| &d.modality),
    text(0x0008_0070, VR::LO, Level::Series, |d| &d.manufacturer),
    text(0x0008_0080, VR::LO, Level::Series, |d| &d.institution),
    text(SERIES_DESCRIPTION, VR::LO, Level::Series, |d| &d.series_description),
    text(0x0008_1090, VR::LO, Level::Series, |d| &d.device_model),
    text(0x0018_0015, VR::CS, Level::Series, |d| &d.body_part),
    text(SERIES_INSTANCE_UID, VR::UI, Level::Series, |d| &d.series),
    text(0x0020_0011, VR::IS, Level::Series, |d| &d.series_number),
    text(0x0008_0016, VR::UI, Level::Instance, |d| &d.sop_class),
    text(SOP_INSTANCE_UID, VR::UI, Level::Instance, |d| &d.sop_instance),
    text(0x0020_0013, VR::IS, Level::Instance, |d| &d.instance_number),
    count(0x0028_0008, VR::IS, Level::Instance, |d| d.frames),
    count(0x0028_0010, VR::US, Level::Instance, |d| d.rows),
    count(0x0028_0011, VR::US, Level::Instance, |d| d.columns),
];

/// The attribute with this tag, if the catalogue has it.
pub fn attribute(tag: TagNumber) -> Option<&'static Attribute> {
    ATTRIBUTES.iter().find(|attribute| attribute.tag == tag)
}

/// Returns the attributes of `level` and of the levels above it.
pub fn down_to(level: Level) -> impl Iterator<Item = &'static Attribute> {
    ATTRIBUTES.iter().filter(move |attribute| attribute.level <= level)
}

pub enum AttributeValue<'a> {
    /// Empty if absent.
    Text(&'a str),
    Count(Option<u32>),
}

impl Attribute {
    pub fn value<'a>(&self, description: &'a Description) -> AttributeValue<'a> {
        match self.getter {
            Getter::Text(get) => AttributeValue::Text(get(description)),
            // The catalogue stores an absent count as zero.
            Getter::Count(get) => AttributeValue::Count(Some(get(description)).filter(|count| *count > 0)),
        }
    }

    /// Returns the value as text, for matching. It is empty if absent.
    pub(super) fn text(&self, description: &Description) -> String {
        match self.value(description) {
            AttributeValue::Text(text) if self.vr == VR::IS => integer(text),
            AttributeValue::Text(text) => text.to_owned(),
            AttributeValue::Count(count) => count.map(|count| count.to_string()).unwrap_or_default(),
        }
    }
}

/// One spelling for `1`, `01` and `+1`.
fn integer(text: &str) -> String {
    text.trim().parse::<i64>().map_or_else(|_| text.to_owned(), |number| number.to_string())
}

/// Like [`Rule::parse`], with what depends on the attribute. With `fuzzy`, a person name matches on any part.
pub(super) fn rule(tag: TagNumber, vr: VR, value: &str, fuzzy: bool) -> Result<Option<Rule>, String> {
    Ok(Rule::parse(vr, value)?.map(|rule| match rule {
        Rule::Name(_) if fuzzy => Rule::Name(NamePattern::new(value, true)),
        // Descriptions are free text. Codes and identifiers are case-sensitive.
        Rule::Text(pattern) if matches!(tag, STUDY_DESCRIPTION | SERIES_DESCRIPTION) => {
            Rule::Text(Pattern::new(pattern.text(), true))
        }
        Rule::Text(pattern) if vr == VR::IS => Rule::Text(Pattern::new(&integer(pattern.text()), false)),
        rule => rule,
    }))
}

/// Returns the tag for a keyword (`PatientID`) or for eight hexadecimal digits (`00100020` or `0010,0020`).
pub fn tag_of(name: &str) -> Option<TagNumber> {
    let digits = name.replace(['(', ',', ')'], "");
    if digits.len() == 8 && digits.bytes().all(|b| b.is_ascii_hexdigit()) {
        return u32::from_str_radix(&digits, 16).ok();
    }
    let tag = StandardDataDictionary.by_name(name)?.tag();
    Some(u32::from(tag.0) << 16 | u32::from(tag.1))
}

/// The keyword of a tag, or else its hexadecimal digits.
pub fn keyword(tag: TagNumber) -> String {
    // The halves of the number.
    let entry = StandardDataDictionary.by_tag(dicom_core::Tag((tag >> 16) as u16, tag as u16));
    entry.map_or_else(|| format!("{tag:08X}"), |entry| entry.alias().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_are_known_by_keyword_and_number() {
        let table = [
            ("PatientID", Some(PATIENT_ID)),
            ("00100020", Some(PATIENT_ID)),
            ("StudyInstanceUID", Some(STUDY_INSTANCE_UID)),
            ("0020000d", Some(STUDY_INSTANCE_UID)),
            ("PatientsName", None),
            ("limit", None),
            ("", None),
        ];
        for (name, expected) in table {
            assert_eq!(tag_of(name), expected, "{name}");
        }
    }

    #[test]
    fn tags_are_listed_once_and_with_their_own_vr() {
        for attribute in &ATTRIBUTES {
            let same = ATTRIBUTES.iter().filter(|other| other.tag == attribute.tag).count();
            assert_eq!(same, 1, "{:08X}", attribute.tag);
            // The halves of the number.
            let tag = dicom_core::Tag((attribute.tag >> 16) as u16, attribute.tag as u16);
            let entry = StandardDataDictionary.by_tag(tag).expect("a standard attribute");
            assert_eq!(entry.vr().relaxed(), attribute.vr, "{}", entry.alias());
        }
    }
}

//! Writes QIDO-RS requests, reads their matches and joins their pages (PS3.18 section 10.6). It does no I/O.

use std::collections::BTreeSet;

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use serde_json::Value;
use tessera_archive::describe;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::dataset::MatchFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::{IMPLICIT_LITTLE, TransferSyntax};
use tessera_site::features::harvest::{ACCESSION, End, Match, PATIENT_ID, Query};

use crate::harvest::pacs::{IMAGE_KEYS, NO_STUDY, SERIES_KEYS, STUDY_KEYS, identifier, matched};

/// Some archives do not decode escapes, so all that can stay as it is does.
pub fn escaped(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~*()!$:@".contains(&byte);
    text.bytes().map(|it| if is_plain(it) { char::from(it).to_string() } else { format!("%{it:02X}") }).collect()
}

/// The path of the study, series or object that one, two or three UIDs name.
pub fn path(uids: &[&str]) -> String {
    let parts = ["studies", "series", "instances"].into_iter().zip(uids);
    Vec::from_iter(parts.map(|(level, uid)| format!("{level}/{}", escaped(uid)))).join("/")
}

fn name(tag: Tag) -> String {
    format!("{:04X}{:04X}", tag.group(), tag.element())
}

/// What tells an object's kind, hospital and patient.
const OBJECT_KEYS: [Tag; 9] = [
    tags::SOP_CLASS_UID,
    tags::MODALITY,
    tags::INSTITUTION_NAME,
    tags::ACCESSION_NUMBER,
    tags::PATIENT_NAME,
    tags::PATIENT_ID,
    tags::ISSUER_OF_PATIENT_ID,
    tags::PATIENT_BIRTH_DATE,
    tags::PATIENT_SEX,
];

/// How a search asks for the attributes of its matches.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fields {
    /// Each by its tag, with those of an image for a series.
    WithImageKeys,
    Named,
    /// For an archive that refuses one of the tags. Asking for none would lose the issuer and the institution.
    All,
}

pub struct Search {
    /// 0 for studies, 1 for series and 2 for instances.
    pub level: usize,
    /// The path and the query, without a limit.
    pub target: String,
    returned: Vec<(Tag, String)>,
    /// The UIDs in the path, which a match need not repeat.
    implied: Vec<(Tag, String)>,
}

impl Search {
    pub fn of(query: Query<'_>, fields: Fields) -> Self {
        let (level, parents, keys): (usize, Vec<&str>, Vec<(Tag, String)>) = match query {
            Query::Probe => (0, vec![], vec![(tags::STUDY_INSTANCE_UID, NO_STUDY.to_owned())]),
            Query::Study(uid) => (0, vec![], vec![(tags::STUDY_INSTANCE_UID, escaped(uid))]),
            Query::Studies(window) => {
                let keys = vec![
                    (tags::STUDY_DATE, window.date_range()),
                    (tags::STUDY_TIME, window.time_range()),
                    (tags::PATIENT_ID, escaped(&window.keys[PATIENT_ID].text())),
                    (tags::ACCESSION_NUMBER, escaped(&window.keys[ACCESSION].text())),
                ];
                (0, vec![], keys)
            }
            Query::Series(uids) if uids.contains('\\') => {
                (1, vec![], vec![(tags::STUDY_INSTANCE_UID, Vec::from_iter(uids.split('\\').map(escaped)).join(","))])
            }
            Query::Series(study) => (1, vec![study], vec![]),
            Query::OneSeries { study, series } => (1, vec![study], vec![(tags::SERIES_INSTANCE_UID, escaped(series))]),
            // Image Comments are no matching key of QIDO-RS, and a shared copy has the mark in every image.
            Query::Images { study, series, .. } => (2, vec![study, series], vec![]),
            Query::Instances { study, series, sop } => {
                (2, vec![study, series], vec![(tags::SOP_INSTANCE_UID, escaped(sop))])
            }
        };
        let mut returned = match level {
            0 => [&STUDY_KEYS[..], &[tags::INSTITUTION_NAME]].concat(),
            1 => [&SERIES_KEYS[..], &[tags::STUDY_INSTANCE_UID, tags::INSTITUTION_NAME]].concat(),
            _ => vec![tags::SOP_INSTANCE_UID],
        };
        match query {
            Query::Series(_) if fields == Fields::WithImageKeys => returned.extend(IMAGE_KEYS),
            Query::Images { .. } => returned.push(tags::IMAGE_COMMENTS),
            _ => {}
        }
        let matching =
            keys.iter().filter(|(_, value)| !value.is_empty()).map(|(tag, value)| format!("{}={value}", name(*tag)));
        let included: Vec<String> = match fields {
            Fields::All => vec!["all".to_owned()],
            Fields::WithImageKeys | Fields::Named => returned.iter().copied().map(name).collect(),
        };
        let parameters = Vec::from_iter(matching.chain(included.iter().map(|field| format!("includefield={field}"))));
        let target =
            format!("{}/{}?{}", path(&parents), ["studies", "series", "instances"][level], parameters.join("&"));
        let implied = [tags::STUDY_INSTANCE_UID, tags::SERIES_INSTANCE_UID]
            .into_iter()
            .zip(parents.into_iter().map(str::to_owned));
        Self {
            level,
            target: target.trim_start_matches('/').to_owned(),
            returned: returned.into_iter().map(|tag| (tag, name(tag))).collect(),
            implied: implied.collect(),
        }
    }

    /// The objects of a series with [`OBJECT_KEYS`]. It also reads an object's metadata.
    pub fn of_objects(study: &str, series: &str) -> Self {
        let mut search = Self::of(Query::Instances { study, series, sop: "" }, Fields::Named);
        for tag in OBJECT_KEYS {
            search.target.push_str(&format!("&includefield={}", name(tag)));
            search.returned.push((tag, name(tag)));
        }
        search
    }

    /// Reads a match as a data set, so that its values are normalised exactly as those of its images will be.
    pub fn read(&self, json: &str, ages: &mut Vec<[String; 3]>) -> Option<Match> {
        let (found, mut values) = (serde_json::from_str::<Value>(json).ok()?, self.implied.clone());
        for (tag, name) in &self.returned {
            let element = found.get(name).or_else(|| found.get(name.to_ascii_lowercase()));
            values.extend(element.map(|it| (*tag, text(&it["Value"]))).filter(|(_, value)| !value.is_empty()));
        }
        let values = Vec::from_iter(values.iter().map(|(tag, value)| (*tag, value.as_str())));
        let (bytes, syntax) = (identifier("STUDY", &[], &values).ok()?, Uid::parse(IMPLICIT_LITTLE).ok()?);
        let facts = MatchFacts::of(&bytes, &TransferSyntax::of(&syntax), &CharsetPolicy::Detect).ok()?;
        Some(matched(describe::from_facts(&facts.object, ""), facts, ages))
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Array(values) => Vec::from_iter(values.iter().map(text)).join("\\"),
        Value::Object(_) => ["Alphabetic", "Ideographic", "Phonetic"]
            .map(|group| text(&value[group]))
            .join("=")
            .trim_end_matches('=')
            .to_owned(),
        Value::Null | Value::Bool(_) => String::new(),
    }
}

/// One response.
pub struct Page {
    pub matches: Vec<Option<Match>>,
    /// The archive says that it has more.
    pub has_more: bool,
}

type Identity = Option<[String; 6]>;

fn identity(found: &Option<Match>) -> Identity {
    let it = &found.as_ref()?.description;
    Some([&it.study, &it.series, &it.sop_instance, &it.patient_id, &it.issuer, &it.institution].map(String::clone))
}

/// Joins the pages of one search.
///
/// Each page begins with the last match of the one before, or with the last few if studies have arrived meanwhile.
/// If it does not, or repeats another, the archive has lost a study or has no stable order, and the answer counts as
/// truncated. Success may still hide a cap on the total.
pub struct Pages {
    pub matches: Vec<Option<Match>>,
    /// Of the next page.
    pub offset: usize,
    /// Those of `matches`, in order and as a set.
    identities: Vec<Identity>,
    seen: BTreeSet<[String; 6]>,
    /// Whether one more request must confirm that a short page is the last. An archive may limit a page by its bytes,
    /// or filter it after counting.
    confirms: bool,
    was_short: bool,
}

impl Pages {
    pub fn new(offset: usize, confirms: bool) -> Self {
        Self { matches: Vec::new(), offset, identities: Vec::new(), seen: BTreeSet::new(), confirms, was_short: false }
    }

    /// How the answer ends if a page after the first is refused.
    pub fn refused(&self) -> End {
        if self.was_short { End::Success } else { End::Truncated }
    }

    /// How many matches at the start of a page repeat the last ones. `None` if the page does not continue them.
    fn overlap(&self, page: &[Identity]) -> Option<usize> {
        let Some(last) = self.identities.last() else { return Some(0) };
        let (repeated, new) = page.split_at(page.iter().position(|found| found == last)? + 1);
        let is_new = new.iter().flatten().all(|found| !self.seen.contains(found));
        (is_new && self.identities.ends_with(repeated)).then_some(repeated.len())
    }

    /// Returns `None` if another page is needed. `longest` is the longest page so far.
    pub fn add(&mut self, Page { matches, has_more }: Page, limit: usize, longest: &mut usize) -> Option<End> {
        let page = Vec::from_iter(matches.iter().map(identity));
        let length = page.len();
        if self.was_short && !has_more && page.iter().flatten().all(|found| self.seen.contains(found)) {
            return Some(End::Success);
        }
        if length > 1 && page == self.identities {
            // The offset is ignored.
            return Some(if has_more { End::Truncated } else { End::Success });
        }
        let Some(overlap) = self.overlap(&page) else { return Some(End::Truncated) };
        *longest = length.max(*longest);
        self.was_short = !has_more && length < (*longest).max(2);
        if overlap == length && !self.was_short {
            return Some(End::Truncated);
        }
        self.offset += length.saturating_sub(1);
        self.seen.extend(page.iter().flatten().cloned());
        self.identities.extend(page.into_iter().skip(overlap));
        self.matches.extend(matches.into_iter().skip(overlap));
        if self.matches.len() >= limit || (has_more && length < 2) {
            self.matches.truncate(limit);
            return Some(End::Truncated);
        }
        (self.was_short && (!self.confirms || length < 2)).then_some(End::Success)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pages_are_joined_only_if_they_continue_each_other() {
        let search = Search::of(Query::Probe, Fields::Named);
        let study = |it: char| {
            search.read(&json!({"0020000D": {"Value": [format!("2.25.{it}")]}}).to_string(), &mut Vec::new())
        };
        // A digit is a study, and `+` the warning that there are more.
        for (case, sent, count, end) in [
            ("nothing", "", 0, End::Success),
            ("silent pages", "123 345 56 6", 6, End::Success),
            ("a short page is not the last", "123 34 456 6", 6, End::Success),
            ("a page is filtered after counting", "123 34 345 5", 5, End::Success),
            ("an arrival shifts the pages", "123 234 45 5", 5, End::Success),
            ("a short page with a warning", "123+ 34+ 45 5", 5, End::Success),
            ("the offset is ignored", "123 123", 3, End::Success),
            ("the same with a warning", "123+ 123+", 3, End::Truncated),
            ("a deletion shifts the pages", "123 456", 3, End::Truncated),
            ("no stable order", "123 315", 3, End::Truncated),
            ("the limit", "12345 56789", 8, End::Truncated),
        ] {
            let mut pages = Pages::new(0, true);
            let mut longest = 0;
            let mut ended = None;
            for page in sent.split(' ') {
                assert_eq!(ended, None, "{case}");
                let matches = page.trim_end_matches('+').chars().map(study).collect();
                ended = pages.add(Page { matches, has_more: page.ends_with('+') }, 8, &mut longest);
            }
            assert_eq!((pages.matches.len(), ended), (count, Some(end)), "{case}");
        }
    }

    #[test]
    fn a_match_is_read_with_the_uids_of_its_path() {
        let search = Search::of(Query::Series("2.25.1"), Fields::Named);
        let json = json!({"0020000e": {"Value": ["2.25.1.1"]}, "00080080": {"Value": ["测试医院"]}, "00201209": {"Value": [7]}});
        let found = search.read(&json.to_string(), &mut Vec::new()).expect("a match");
        let it = &found.description;
        assert_eq!([&*it.study, &*it.series, &*it.institution, &*it.issuer], ["2.25.1", "2.25.1.1", "测试医院", ""]);
        assert_eq!(found.series_objects, 7);
        assert!(search.target.starts_with("studies/2.25.1/series?includefield="));
        assert!(Search::of(Query::Probe, Fields::Named).read("{}", &mut Vec::new()).is_none());
    }

    #[test]
    fn a_study_is_listed_with_its_age() {
        let json =
            json!({"0020000D": {"Value": ["2.25.1"]}, "00100020": {"Value": ["7"]}, "00101010": {"Value": ["003D"]}});
        let mut ages = Vec::new();
        assert!(Search::of(Query::Study("2.25.1"), Fields::Named).read(&json.to_string(), &mut ages).is_some());
        assert_eq!(ages, [["2.25.1", "7", "003D"].map(str::to_owned)]);
    }
}

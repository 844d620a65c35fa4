//! Writes the DICOMDIR of one study (PS3.3 annex F).

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::{tags, uids};

use crate::element_writer::{Characters, Elements, framed_item};
use crate::identifiers::Uid;
use crate::json_values::{is_binary, is_number};
use crate::part10::file_head;
use crate::report::Subject;
use crate::source::Source;
use crate::syntax::{EXPLICIT_LITTLE, TransferSyntax};
use crate::walk::{Token, WalkError, Walker};

const FIRST_ROOT: Tag = Tag(4, 0x1200);
const LAST_ROOT: Tag = Tag(4, 0x1202);
const NEXT: Tag = Tag(4, 0x1400);
const LOWER: Tag = Tag(4, 0x1420);
const KEY_BYTES_MAX: usize = 1024;
/// The parts of one object's keys that are copied.
const TOKENS_MAX: usize = 50_000;

/// Records in depth-first order, each with its level from the patient's 0.
pub struct Directory(Vec<(usize, Elements)>);

/// The record type of a SOP class, and the keys that are copied from the object (PS3.3 F.5).
fn record_type(sop_class: &str) -> (&'static str, Vec<Tag>) {
    let class = sop_class.strip_prefix("1.2.840.10008.5.1.4.1.1.").unwrap_or_default();
    let dated = |more: &[Tag]| [[tags::CONTENT_DATE, tags::CONTENT_TIME].as_slice(), more].concat();
    let title = tags::CONCEPT_NAME_CODE_SEQUENCE;
    let label = [tags::CONTENT_LABEL, tags::CONTENT_DESCRIPTION, tags::CONTENT_CREATOR_NAME];
    match class.split_once('.').unwrap_or((class, "")) {
        ("88", "59") => ("KEY OBJECT DOC", dated(&[title])),
        ("88", _) => ("SR DOCUMENT", dated(&[title, tags::COMPLETION_FLAG, tags::VERIFICATION_FLAG])),
        ("104", _) => ("ENCAP DOC", dated(&[title, tags::DOCUMENT_TITLE, tags::MIME_TYPE_OF_ENCAPSULATED_DOCUMENT])),
        ("11", _) => {
            let own =
                [tags::PRESENTATION_CREATION_DATE, tags::PRESENTATION_CREATION_TIME, tags::REFERENCED_SERIES_SEQUENCE];
            ("PRESENTATION", [label, own].concat())
        }
        ("9", _) => ("WAVEFORM", dated(&[])),
        ("66", "") => ("RAW DATA", dated(&[])),
        ("66", "1" | "3") => ("REGISTRATION", dated(&label)),
        ("481", "2") => ("RT DOSE", vec![tags::DOSE_SUMMATION_TYPE]),
        ("481", "3") => {
            ("RT STRUCTURE SET", vec![tags::STRUCTURE_SET_LABEL, tags::STRUCTURE_SET_DATE, tags::STRUCTURE_SET_TIME])
        }
        ("481", "5" | "8") => ("RT PLAN", vec![tags::RT_PLAN_LABEL, tags::RT_PLAN_DATE, tags::RT_PLAN_TIME]),
        _ => ("IMAGE", Vec::new()),
    }
}

/// Copies text attributes in their own character set.
struct Copier<'a> {
    walker: Walker<'a>,
    tokens: usize,
    /// The latest Verification DateTime, which a record has outside its sequence.
    verified: Option<Vec<u8>>,
}

impl Copier<'_> {
    /// `None` at the end, and once the limit is reached.
    fn token(&mut self) -> Result<Option<Token>, WalkError> {
        self.tokens += 1;
        if self.tokens > TOKENS_MAX { Ok(None) } else { self.walker.next() }
    }

    fn item(&mut self, out: &mut Elements, only: Option<&[Tag]>) -> Result<(), WalkError> {
        let is_wanted = |tag: Tag| tag.0.is_multiple_of(2) && only.is_none_or(|it| it.contains(&tag));
        while let Some(token) = self.token()? {
            match &token {
                Token::ItemEnd => break,
                Token::Element(it) if it.tag == tags::VERIFICATION_DATE_TIME => {
                    self.verified = self.verified.take().max(Some(self.walker.value_head(KEY_BYTES_MAX)?));
                }
                Token::Element(it) if is_wanted(it.tag) && !is_binary(it.vr) && !is_number(it.vr) => {
                    out.put(it.tag, it.vr, self.walker.value_head(KEY_BYTES_MAX)?);
                }
                Token::SequenceStart(it) if it.tag == tags::VERIFYING_OBSERVER_SEQUENCE => drop(self.sequence()?),
                Token::SequenceStart(it) if is_wanted(it.tag) => {
                    out.put(it.tag, VR::SQ, self.sequence()?);
                }
                _ => self.walker.skip_attribute(&token)?,
            }
        }
        Ok(())
    }

    fn sequence(&mut self) -> Result<Vec<u8>, WalkError> {
        let mut items = Vec::new();
        while let Some(Token::ItemStart) = self.token()? {
            let mut item = Elements::new(Characters::Utf8);
            self.item(&mut item, None)?;
            items.extend(framed_item(&item.write(true)));
        }
        Ok(items)
    }
}

/// A directory needs values for keys that an object may leave empty.
fn or<'a>(value: &'a str, placeholder: &'a str) -> &'a str {
    if value.is_empty() { placeholder } else { value }
}

impl Directory {
    pub fn new(subject: &Subject) -> Self {
        let mut directory = Self(Vec::new());
        directory
            .add(0, "PATIENT")
            .text(tags::SPECIFIC_CHARACTER_SET, Characters::Utf8.declaration())
            .text(tags::PATIENT_NAME, &subject.patient_name)
            .text(tags::PATIENT_ID, or(&subject.patient_id, "UNKNOWN"))
            .text(tags::PATIENT_BIRTH_DATE, &subject.birth_date)
            .text(tags::PATIENT_SEX, &subject.sex);
        directory
            .add(1, "STUDY")
            .text(tags::SPECIFIC_CHARACTER_SET, Characters::Utf8.declaration())
            .text(tags::STUDY_INSTANCE_UID, &subject.study_uid)
            .text(tags::STUDY_DATE, or(&subject.study_date, "19000101"))
            .text(tags::STUDY_TIME, or(&subject.study_time, "000000"))
            .text(tags::STUDY_ID, or(&subject.study_id, "0"))
            .text(tags::STUDY_DESCRIPTION, &subject.study_description)
            .text(tags::ACCESSION_NUMBER, &subject.accession);
        directory
    }

    fn add(&mut self, level: usize, kind: &str) -> &mut Elements {
        let at = self.0.len();
        self.0.push((level, Elements::new(Characters::Utf8)));
        let record = self.0[at].1.long(NEXT, 0).long(LOWER, 0);
        record.short(tags::RECORD_IN_USE_FLAG, 0xffff).text(tags::DIRECTORY_RECORD_TYPE, kind)
    }

    pub fn add_series(&mut self, uid: &str, modality: &str, number: &str) {
        self.add(2, "SERIES")
            .text(tags::SERIES_INSTANCE_UID, uid)
            .text(tags::MODALITY, or(modality, "OT"))
            .text(tags::SERIES_NUMBER, or(number, "0"));
    }

    /// Adds a file to the last series, with its SOP class, SOP instance and transfer syntax. `source` is its data set in
    /// the `stored` syntax. A damaged one is listed with the keys that can be read.
    pub fn add_file(
        &mut self,
        path: &str,
        [class, instance, syntax]: [&str; 3],
        number: &str,
        source: Box<dyn Source + '_>,
        stored: &TransferSyntax,
    ) {
        let (kind, mut keys) = record_type(class);
        let record = self
            .add(3, kind)
            .text(tags::REFERENCED_FILE_ID, path.replace('/', "\\"))
            .text(tags::REFERENCED_SOP_CLASS_UID_IN_FILE, class)
            .text(tags::REFERENCED_SOP_INSTANCE_UID_IN_FILE, instance)
            .text(tags::REFERENCED_TRANSFER_SYNTAX_UID_IN_FILE, syntax)
            .text(tags::INSTANCE_NUMBER, or(number, "0"));
        if keys.is_empty() {
            return;
        }
        keys.push(tags::SPECIFIC_CHARACTER_SET);
        let mut copier = Copier { walker: Walker::new(source, stored.encoding()), tokens: 0, verified: None };
        _ = copier.item(record, Some(keys.as_slice()));
        if let Some(time) = copier.verified {
            record.put(tags::VERIFICATION_DATE_TIME, VR::DT, time);
        }
    }

    pub fn into_file(mut self, uid: &str) -> Vec<u8> {
        let syntax = Uid::parse(EXPLICIT_LITTLE).expect("a standard UID");
        let head = file_head(&uids::MEDIA_STORAGE_DIRECTORY_STORAGE, &uid, &syntax, None);
        let mut root = Elements::new(Characters::Utf8);
        root.text(tags::FILE_SET_ID, "TESSERA").long(FIRST_ROOT, 0).long(LAST_ROOT, 0);
        root.short(tags::FILE_SET_CONSISTENCY_FLAG, 0).no_items(tags::DIRECTORY_RECORD_SEQUENCE);
        let framed = |record: &Elements| framed_item(&record.write(true));
        let mut offset =
            head.len() + root.write(true).len() + self.0.iter().map(|it| framed(&it.1).len()).sum::<usize>();
        // Going backwards, these are the offsets of the records that follow at each level.
        let mut following = [0_u32; 5];
        for (level, record) in self.0.iter_mut().rev() {
            record.long(NEXT, following[*level]).long(LOWER, std::mem::take(&mut following[*level + 1]));
            offset -= framed(record).len();
            following[*level] = offset as u32;
        }
        root.long(FIRST_ROOT, following[0]).long(LAST_ROOT, following[0]);
        root.put(tags::DIRECTORY_RECORD_SEQUENCE, VR::SQ, self.0.iter().flat_map(|it| framed(&it.1)).collect());
        [head, root.write(true)].concat()
    }
}

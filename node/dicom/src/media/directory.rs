//! Writes the DICOMDIR of one study (PS3.3 annex F).

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::{tags, uids};

use super::records::{IMAGE, Key, record_type};
use crate::charset::{CharacterSet, CharacterSets, CharsetVerdict};
use crate::dataset::kind_of;
use crate::element_writer::{Characters, Elements, framed_item};
use crate::facts::ObjectFacts;
use crate::identifiers::Uid;
use crate::json_values::{is_binary, is_number, swap_words, word_bytes};
use crate::part10::file_head;
use crate::report::Subject;
use crate::source::Source;
use crate::syntax::{ByteOrder, EXPLICIT_LITTLE, TransferSyntax};
use crate::walk::{Element, Token, WalkError, Walker};

const FIRST_ROOT: Tag = Tag(4, 0x1200);
const LAST_ROOT: Tag = Tag(4, 0x1202);
const NEXT: Tag = Tag(4, 0x1400);
const LOWER: Tag = Tag(4, 0x1420);
const KEY_BYTES_MAX: usize = 4096;
const BLENDING_KEYS: &[Key] = &[(tags::STUDY_INSTANCE_UID, None), (tags::REFERENCED_SERIES_SEQUENCE, None)];
/// The parts of one object's keys that are copied.
const TOKENS_MAX: usize = 50_000;

/// Records in depth-first order, each with its level from the patient's 0.
pub struct Directory(Vec<(usize, Elements)>);

/// Copies attributes, with their text in UTF-8.
struct Copier<'a> {
    walker: Walker<'a>,
    charset: CharsetVerdict,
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

    /// Returns whether the item belongs in a record. Of a document's content, only what modifies its title does.
    fn item(
        &mut self,
        out: &mut Elements,
        mut only: Option<&[Key]>,
        mut sets: CharacterSets,
    ) -> Result<bool, WalkError> {
        let mut belongs = true;
        while let Some(token) = self.token()? {
            let is_wanted = move |tag: Tag| {
                tag.0.is_multiple_of(2) && tag.1 != 0 && only.is_none_or(|keys| keys.iter().any(|it| it.0 == tag))
            };
            match &token {
                Token::ItemEnd => return Ok(belongs),
                Token::Element(it) if it.tag == tags::SPECIFIC_CHARACTER_SET => {
                    sets = self.charset.for_item(&sets, &self.walker.value_head(KEY_BYTES_MAX)?);
                }
                Token::Element(it) if it.tag == tags::VERIFICATION_DATE_TIME => {
                    self.verified = self.verified.take().max(Some(self.value(it, &sets)?));
                }
                Token::Element(it) if is_wanted(it.tag) && !is_binary(it.vr) => {
                    let value = self.value(it, &sets)?;
                    if it.tag == tags::RELATIONSHIP_TYPE && !value.starts_with(b"HAS CONCEPT MOD") {
                        belongs = false;
                        only = Some(&[]);
                    } else if !value.is_empty() {
                        out.put(it.tag, it.vr, value);
                    }
                }
                Token::SequenceStart(it) if it.tag == tags::VERIFYING_OBSERVER_SEQUENCE => {
                    self.sequence(None, &sets)?;
                }
                Token::SequenceStart(it) if is_wanted(it.tag) => {
                    let items = self.sequence((it.tag == tags::BLENDING_SEQUENCE).then_some(BLENDING_KEYS), &sets)?;
                    if !items.is_empty() {
                        out.put(it.tag, VR::SQ, items);
                    }
                }
                _ => self.walker.skip_attribute(&token)?,
            }
        }
        Ok(false)
    }

    /// In little endian. Text is padded, except for a UID.
    fn value(&mut self, element: &Element, sets: &CharacterSets) -> Result<Vec<u8>, WalkError> {
        let mut value = self.walker.value_head(KEY_BYTES_MAX)?;
        if !is_number(element.vr) {
            value = sets.text(&value, kind_of(element.vr)).into_bytes();
            value.extend((value.len() % 2 == 1 && element.vr != VR::UI).then_some(b' '));
        } else if element.order == ByteOrder::Big {
            swap_words(&mut value, word_bytes(element.vr));
        }
        Ok(value)
    }

    fn sequence(&mut self, only: Option<&[Key]>, sets: &CharacterSets) -> Result<Vec<u8>, WalkError> {
        let mut items = Vec::new();
        while let Some(Token::ItemStart) = self.token()? {
            let mut item = Elements::new(Characters::Utf8);
            if self.item(&mut item, only, sets.clone())? {
                items.extend(framed_item(&item.write(true)));
            }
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

    /// As [`Self::add_object`], for an object whose declared character set is believed.
    pub fn add_file(
        &mut self,
        path: &str,
        uids: [&str; 3],
        number: &str,
        source: Box<dyn Source + '_>,
        stored: &TransferSyntax,
    ) {
        self.add_object(path, uids, number, source, stored, None);
    }

    /// Adds a file to the last series, with its SOP class, SOP instance and transfer syntax. `source` is its data set in
    /// the `stored` syntax. A damaged one is listed with the keys that can be read.
    pub fn add_object(
        &mut self,
        path: &str,
        [class, instance, syntax]: [&str; 3],
        number: &str,
        source: Box<dyn Source + '_>,
        stored: &TransferSyntax,
        facts: Option<&ObjectFacts>,
    ) {
        let (kind, keys) = record_type(class);
        let is_private = kind == IMAGE && facts.is_some_and(|it| it.instance.rows.is_none() && it.damage.is_none());
        let record = self
            .add(3, if is_private { "PRIVATE" } else { kind })
            .text(tags::REFERENCED_FILE_ID, path.replace('/', "\\"))
            .text(tags::REFERENCED_SOP_CLASS_UID_IN_FILE, class)
            .text(tags::REFERENCED_SOP_INSTANCE_UID_IN_FILE, instance)
            .text(tags::REFERENCED_TRANSFER_SYNTAX_UID_IN_FILE, syntax)
            .text(tags::INSTANCE_NUMBER, or(number, "0"));
        if is_private {
            record.text(tags::PRIVATE_RECORD_UID, class);
        }
        if keys.is_empty() {
            return;
        }
        record.text(tags::SPECIFIC_CHARACTER_SET, Characters::Utf8.declaration());
        for (tag, placeholder) in keys.iter().filter_map(|it| Some((it.0, it.1?))) {
            record.text(tag, placeholder);
        }
        let believed = || CharsetVerdict::Declared { used: CharacterSets::one(CharacterSet::Ascii) };
        let charset = facts.map_or_else(believed, |it| it.charset.clone());
        let sets = charset.used().clone();
        let mut copier = Copier { walker: Walker::new(source, stored.encoding()), charset, tokens: 0, verified: None };
        _ = copier.item(record, Some(keys.as_slice()), sets);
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

//! The paths below a site's folder. They hold no patient data, and are valid on Windows too.
//!
//! A file's name ends with a hash of its content, so a name that exists needs no second look.

use std::path::PathBuf;

use tessera_site::catalogue::Description;
use tessera_site::features::image_export::{Category, ExportedObject};

pub const IMAGES: &str = "images";
pub const SET_APART: &str = "set-apart";
pub const EXTENSION: &str = ".dcm";
pub const DRAFT_EXTENSION: &str = ".part";
const UID_BYTES_MAX: usize = 64;
const HASH_DIGITS: usize = 16;

/// A valid UID stays as it is. Any other byte becomes `_` and two hexadecimal digits.
fn escape(uid: &str) -> String {
    let bytes = &uid.as_bytes()[..uid.len().min(UID_BYTES_MAX)];
    let escaped = bytes.iter().enumerate().map(|(at, &byte)| {
        match byte.is_ascii_digit() || (byte == b'.' && at > 0 && at + 1 < bytes.len()) {
            true => char::from(byte).to_string(),
            false => format!("_{byte:02x}"),
        }
    });
    if bytes.is_empty() { "_".into() } else { escaped.collect() }
}

/// The UID that a study's folder is named after.
pub fn unescape(name: &str) -> Option<String> {
    let mut parts = name.split('_');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).ok()
}

pub fn category_folder(category: Category) -> PathBuf {
    if category == Category::Ordinary { IMAGES.into() } else { [SET_APART, category.into()].iter().collect() }
}

pub fn folder(study: &Description, category: Category) -> PathBuf {
    let date = Some(study.study_date.as_str()).filter(|it| it.len() == 8 && it.bytes().all(|it| it.is_ascii_digit()));
    let (year, day) = date.unwrap_or("00000000").split_at(4);
    category_folder(category).join(year).join(day).join(escape(&study.study))
}

pub fn file_name(study: &Description, object: &ExportedObject) -> String {
    let mut hash = blake3::Hash::from_bytes(object.record.hash);
    if object.needs_correction {
        let patient = [&study.issuer, &study.patient_id, &study.patient_name, &study.sex, &study.birth_date];
        hash = blake3::keyed_hash(&object.record.hash, patient.map(String::as_str).join("\0").as_bytes());
    }
    format!("{}-{}{EXTENSION}", escape(&object.record.description.sop_instance), &hash.to_hex()[..HASH_DIGITS])
}

pub fn path(study: &Description, object: &ExportedObject) -> PathBuf {
    folder(study, object.category).join(file_name(study, object))
}

/// The escaped SOP Instance UID and the hash in a name that [`file_name`] made.
pub fn parse(name: &str) -> Option<(&str, u64)> {
    let (uid, hash) = name.strip_suffix(EXTENSION)?.split_once('-').filter(|it| it.1.len() == HASH_DIGITS)?;
    Some((uid, u64::from_str_radix(hash, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_uid_becomes_one_safe_name() {
        for (uid, name) in [("1.2.3", "1.2.3"), ("..", "_2e_2e"), ("1/2\\3.", "1_2f2_5c3_2e"), ("NUL", "_4e_55_4c")] {
            assert_eq!((escape(uid).as_str(), unescape(name).as_deref()), (name, Some(uid)));
        }
        assert_eq!([escape("").len(), escape(&"王".repeat(64)).len()], [1, 192]);
    }
}

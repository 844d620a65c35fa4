//! Lists the files that a DICOMDIR references (PS3.3 annex F).
//!
//! Records are read in file order. The offsets that link them are ignored, because writers often get them wrong.

use dicom_core::header::Tag;

use super::source::Source;
use super::syntax::TransferSyntax;
use super::walk::{Token, WalkError, Walker};

const RECORD_IN_USE: Tag = Tag(0x0004, 0x1410);
const REFERENCED_FILE_ID: Tag = Tag(0x0004, 0x1500);

/// Longest Referenced File ID, in bytes. The standard allows 71.
const FILE_ID_BYTES_MAX: usize = 1024;

/// The path of a file relative to its DICOMDIR. It is untrusted and may contain `..`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileId(Vec<u8>);

impl FileId {
    /// The names in the path. Some writers separate them with `/` instead of `\`.
    pub fn components(&self) -> impl Iterator<Item = &[u8]> {
        let names = self.0.split(|byte| matches!(byte, b'\\' | b'/')).map(<[u8]>::trim_ascii);
        names.filter(|name| !name.is_empty() && *name != b".")
    }
}

/// Returns the files of all active records. If the DICOMDIR is damaged, returns those before the damage and the error.
pub fn referenced_files(source: Box<dyn Source + '_>, syntax: &TransferSyntax) -> (Vec<FileId>, Option<WalkError>) {
    let mut files = Vec::new();
    let error = collect(&mut Walker::new(source, syntax.encoding()), &mut files).err();
    (files, error)
}

fn collect(walker: &mut Walker<'_>, files: &mut Vec<FileId>) -> Result<(), WalkError> {
    let mut is_active = true;
    while let Some(token) = walker.next()? {
        match token {
            Token::ItemStart => is_active = true,
            Token::Element(element) if element.tag == RECORD_IN_USE => is_active = walker.value_head(2)? != [0, 0],
            Token::Element(element) if element.tag == REFERENCED_FILE_ID && is_active => {
                let mut value = walker.value(FILE_ID_BYTES_MAX)?;
                value.retain(|byte| *byte != 0);
                files.extend(Some(FileId(value)).filter(|file| file.components().next().is_some()));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Returns the form in which file names on a medium are compared. Mounting a CD may lower the case, and may keep the
/// version (`;1`) and the empty extension (`.`) of ISO 9660.
pub fn comparable_name(name: &[u8]) -> Vec<u8> {
    let name = name.strip_suffix(b";1").unwrap_or(name);
    name.strip_suffix(b".").unwrap_or(name).to_ascii_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identifiers::Uid;
    use crate::source::in_memory;
    use crate::syntax::{EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE};
    use crate::testing::DataSetBuilder;

    #[test]
    fn active_records_are_listed_up_to_any_damage() {
        for uid in [EXPLICIT_LITTLE, IMPLICIT_LITTLE, EXPLICIT_BIG] {
            let syntax = TransferSyntax::of(&Uid::parse(uid).expect("a UID"));
            let mut out = DataSetBuilder::new(syntax.encoding());
            for (in_use, id) in [(0xFFFF, "A\\IM1"), (0, "A\\DELETED"), (0xFFFF, ""), (0xFFFF, "./B/IM2\0")] {
                out.sequence(0x0004, 0x1220, |record| {
                    record.number(0x0004, 0x1410, in_use).text(0x0004, 0x1500, "CS", id.as_bytes());
                });
            }
            let bytes = out.into_bytes();
            for (cut, expected) in [(0, &["A/IM1", "B/IM2"][..]), (20, &["A/IM1"][..])] {
                let (files, error) = referenced_files(in_memory(&bytes[..bytes.len() - cut], &syntax), &syntax);
                let path = |file: &FileId| file.components().map(String::from_utf8_lossy).collect::<Vec<_>>().join("/");
                assert_eq!(files.iter().map(path).collect::<Vec<_>>(), expected, "{uid}");
                assert_eq!(error.is_some(), cut > 0, "{uid}");
            }
        }
    }

    #[test]
    fn mounted_names_match() {
        for name in ["IM1", "im1", "IM1;1", "im1.;1", "Im1."] {
            assert_eq!(comparable_name(name.as_bytes()), b"IM1", "{name}");
        }
    }
}

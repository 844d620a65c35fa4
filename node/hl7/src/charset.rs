//! Chooses a message's character set. Text is decoded before it is split, since a GBK trail byte can be a delimiter.

use std::borrow::Cow;

use encoding_rs::{Encoding, GB18030, UTF_8, WINDOWS_1252};

use crate::{Condition, Fault};

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Charset {
    #[default]
    Utf8,
    /// Includes GBK and GB 2312.
    Gb18030,
    Latin1,
}

impl Charset {
    /// Reads the names of HL7 table 0211 and their usual spellings.
    pub fn named(name: &str) -> Option<Self> {
        let name: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
        match name.to_ascii_uppercase().as_str() {
            "UTF8" | "UNICODEUTF8" | "UNICODE" => Some(Self::Utf8),
            "CP936" => Some(Self::Gb18030),
            name if name.starts_with("GB") => Some(Self::Gb18030),
            "88591" | "ISO88591" | "LATIN1" => Some(Self::Latin1),
            _ => None,
        }
    }

    pub(crate) fn encoding(self) -> &'static Encoding {
        match self {
            Self::Utf8 => UTF_8,
            Self::Gb18030 => GB18030,
            Self::Latin1 => WINDOWS_1252,
        }
    }

    pub(crate) fn decode(self, bytes: &[u8]) -> Option<Cow<'_, str>> {
        self.encoding().decode_without_bom_handling_and_without_replacement(bytes)
    }
}

/// MSH-18, read under the likelier of the two character sets.
fn declaration(bytes: &[u8]) -> String {
    let line = bytes.trim_ascii_start().split(|byte| matches!(byte, b'\r' | b'\n')).next().unwrap_or_default();
    let line = Charset::Utf8.decode(line).unwrap_or_else(|| GB18030.decode_without_bom_handling(line).0);
    let field = line.chars().nth(3).and_then(|separator| line.split(separator).nth(17));
    field.and_then(|field| field.split('~').next()).unwrap_or_default().trim().to_owned()
}

/// MSH-18 is often wrong, so it decides only what the bytes leave open.
fn detect(bytes: &[u8]) -> Result<Charset, Fault> {
    let name = declaration(bytes);
    let declared = Charset::named(&name);
    let (mut wide, mut invalid) = (0, 0);
    for chunk in bytes.utf8_chunks() {
        wide += chunk.valid().chars().filter(|it| it.len_utf8() > 2).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    let is_in_latin_word = bytes.windows(2).any(|pair| pair[0].is_ascii_alphabetic() && !pair[1].is_ascii());
    let has_pairs = bytes.windows(2).any(|pair| !pair[0].is_ascii() && !pair[1].is_ascii());
    let is_foreign = ["BIG", "CNS", "KS", "ISO IR", "JIS", "8859"].iter().any(|it| name.to_uppercase().starts_with(it));
    Ok(match declared {
        _ if bytes.is_ascii() => declared.unwrap_or_default(),
        // Also UTF-8 with a character cut in two, which must be refused and not read as GBK.
        _ if wide > 0 && wide >= 2 * invalid => Charset::Utf8,
        Some(Charset::Utf8) if invalid == 0 => Charset::Utf8,
        Some(Charset::Latin1) if !has_pairs => Charset::Latin1,
        None if is_foreign => {
            return Err(Fault::new(Condition::TableValue, "MSH-18", "unsupported character set; send UTF-8 or GBK"));
        }
        // Some names in GBK, such as 郑伟, are also valid UTF-8, but there they are no part of a word.
        None if invalid == 0 && is_in_latin_word => Charset::Utf8,
        _ => Charset::Gb18030,
    })
}

/// Whether a message declares UTF-8, and has more Chinese in valid UTF-8 than a name in GBK yields by accident.
fn is_proven_utf8(bytes: &[u8]) -> bool {
    let is_chinese = |it: &char| matches!(it, '\u{3400}'..='\u{9fff}' | '\u{20000}'..='\u{323af}');
    std::str::from_utf8(bytes).is_ok_and(|text| text.chars().filter(is_chinese).count() > 1)
        && Charset::named(&declaration(bytes)) == Some(Charset::Utf8)
}

/// The text and its character set, with a fault if some bytes had to be replaced.
pub(crate) fn decode(bytes: &[u8], configured: Option<Charset>) -> (Cow<'_, str>, Charset, Option<Fault>) {
    let (bytes, chosen) = match bytes.strip_prefix(UTF8_MARK) {
        Some(rest) => (rest, Ok(Charset::Utf8)),
        None if configured.is_some() && is_proven_utf8(bytes) => (bytes, Ok(Charset::Utf8)),
        None => (bytes, configured.map_or_else(|| detect(bytes), Ok)),
    };
    let charset = chosen.clone().unwrap_or_default();
    let (text, is_damaged) = charset.encoding().decode_without_bom_handling(bytes);
    let damage = is_damaged.then(|| {
        let name = charset.encoding().name();
        let text = format!("the text is not valid {name}; check the sender's character set, and that it cuts no field");
        Fault::new(Condition::DataType, "MSH-18", text)
    });
    (text, charset, chosen.err().or(damage))
}

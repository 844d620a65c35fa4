//! The character sets in which query responses are written (PS3.5 section 6.1 and annexes J and K).

use encoding_rs::{GB18030, GBK};

use crate::charset::{CharacterSet, CharacterSets};

/// Designates GB 2312 as G1. A delimiter ends its effect.
const GB2312_ESCAPE: &[u8] = b"\x1B$)A";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TextEncoding {
    #[default]
    Utf8,
    Gb18030,
    Gbk,
    /// GB 2312 as the only declared set, which needs no escape sequences.
    Gb2312,
    /// GB 2312 as a code extension.
    Iso2022Gb2312,
    Latin1,
}

impl TextEncoding {
    /// The encoding in which to answer a request that is written in `sets`.
    pub(super) fn answering(sets: &CharacterSets) -> Self {
        match sets.first() {
            CharacterSet::Gb18030 => Self::Gb18030,
            CharacterSet::Gbk => Self::Gbk,
            CharacterSet::SimplifiedChinese => Self::Gb2312,
            _ if sets.contains(CharacterSet::SimplifiedChinese) => Self::Iso2022Gb2312,
            CharacterSet::Latin1 => Self::Latin1,
            _ => Self::Utf8,
        }
    }

    /// The value of Specific Character Set.
    pub(super) fn declaration(self) -> &'static str {
        match self {
            Self::Utf8 => "ISO_IR 192",
            Self::Gb18030 => "GB18030",
            Self::Gbk => "GBK",
            Self::Gb2312 => "ISO 2022 IR 58",
            Self::Iso2022Gb2312 => "\\ISO 2022 IR 58",
            Self::Latin1 => "ISO_IR 100",
        }
    }

    /// `None` if the set lacks one of the characters.
    pub(super) fn encode(self, text: &str) -> Option<Vec<u8>> {
        match self {
            Self::Utf8 => Some(text.as_bytes().to_vec()),
            Self::Gb18030 | Self::Gbk => {
                let (bytes, _, is_lossy) = if self == Self::Gbk { GBK.encode(text) } else { GB18030.encode(text) };
                (!is_lossy).then(|| bytes.into_owned())
            }
            Self::Gb2312 => gb2312(text, b""),
            Self::Iso2022Gb2312 => gb2312(text, GB2312_ESCAPE),
            Self::Latin1 => text.chars().map(|it| u8::try_from(it).ok()).collect(),
        }
    }
}

fn gb2312(text: &str, escape: &[u8]) -> Option<Vec<u8>> {
    let (mut out, mut is_designated) = (Vec::new(), false);
    for character in text.chars() {
        if character.is_ascii() {
            is_designated &= !(matches!(character, '^' | '=' | '\\') || character.is_control());
            out.push(character as u8);
            continue;
        }
        let mut utf8 = [0; 4];
        let (bytes, ..) = GBK.encode(character.encode_utf8(&mut utf8));
        let [0xA1..=0xA9 | 0xB0..=0xF7, 0xA1..=0xFE] = *bytes else { return None };
        if !std::mem::replace(&mut is_designated, true) {
            out.extend_from_slice(escape);
        }
        out.extend_from_slice(&bytes);
    }
    Some(out)
}

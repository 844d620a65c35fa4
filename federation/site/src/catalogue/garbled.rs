//! Recognises text that another system has destroyed by reading it in the wrong character set.

use encoding_rs::GB18030;

/// Of a Chinese name in GBK that is read as UTF-8, at most this many letters of other alphabets remain.
const REMNANT_CHARS_MAX: usize = 3;

/// Whether nothing of a name is left, as in `Զ` for 测试丁. A partly legible name still tells people apart. The console's
/// `formatName` marks the same names.
pub fn is_name(name: &str) -> bool {
    let letters = || name.chars().filter(|it| !matches!(it, '^' | '=' | ' '));
    let kept = || letters().filter(|it| !matches!(it, '?' | '\u{fffd}'));
    letters().count() > 0
        && kept().all(|it| ('\u{80}'..='\u{7ff}').contains(&it))
        && (kept().count() <= REMNANT_CHARS_MAX || kept().all(|it| it <= '\u{ff}'))
}

/// Whether `stated` is what a confusion of GB18030 with UTF-8 or Latin-1 makes of `known`.
pub fn is_form_of(stated: &str, known: &str) -> bool {
    if stated == known || known.is_ascii() {
        return false;
    }
    let as_chinese = |text: &str| GB18030.decode_without_bom_handling(text.as_bytes()).0.into_owned();
    let is_stated = |text: &str| kept(text) == kept(stated);
    let bytes = GB18030.encode(known).0;
    let remnants = [bytes.utf8_chunks().map(|it| it.valid()).collect::<String>(), orthanc_remnant(&bytes)];
    // A device's setting turns the remnant back into some of the characters. One fewer is more likely a correction.
    let is_much_shorter = kept(stated).chars().count() + 1 < kept(known).chars().count();
    remnants.iter().any(|it| is_stated(it) || (is_much_shorter && is_stated(&as_chinese(it))))
        || is_stated(&as_chinese(known))
        || is_stated(&bytes.iter().copied().map(char::from).collect::<String>())
}

/// The valid UTF-8 in `bytes`, as Orthanc finds it: it also drops the byte that breaks a sequence.
fn orthanc_remnant(mut bytes: &[u8]) -> String {
    let mut text = String::new();
    while let Some(chunk) = bytes.utf8_chunks().next() {
        text.push_str(chunk.valid());
        let breaking = usize::from(matches!(chunk.invalid(), [0xC2..=0xF4, ..]));
        bytes = bytes.get(chunk.valid().len() + chunk.invalid().len() + breaking..).unwrap_or_default();
    }
    text
}

fn kept(text: &str) -> String {
    text.replace(['^', '=', ' ', '?', char::REPLACEMENT_CHARACTER], "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destroyed_names_are_told_from_foreign_and_partly_legible_ones() {
        for name in ["Զ", "^ΰ", "???", "\u{fffd}\u{fffd}Զ\u{fffd}", "²âÊÔ¶¡"] {
            assert!(is_name(name), "{name}");
        }
        for name in ["", "张三", "李?之子", "Öz", "Иванов^Иван", "ئابدۇللا", "བཀྲ", "CE^SHI=Զ"]
        {
            assert!(!is_name(name), "{name}");
        }
    }

    #[test]
    fn a_garbled_form_is_told_from_a_correction() {
        for (stated, known, expected) in [
            ("Զ", "测试丁", true),
            ("远", "测试丁", true),
            ("²âÊÔ¶¡", "测试丁", true),
            ("娴嬭瘯鐢", "测试甲", true),
            ("CTƽɨ", "胸部CT平扫", true),
            ("测试丁", "Զ", false),
            ("测试甲", "测试丁", false),
            ("郑伟", "郑伟明", false),
        ] {
            assert_eq!(is_form_of(stated, known), expected, "{stated} {known}");
        }
    }
}

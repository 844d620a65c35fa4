//! Tells from an object's attributes which program made it.

use std::ops::Range;

use crate::catalogue::Description;

/// Shorter components of a UID name a country or a registrar, and longer ones are times or random.
const ORGANISATION_DIGITS: Range<usize> = 4..8;
const ROOT_COMPONENTS_MAX: usize = 7;
/// Registrars that hand out the next component: Medical Connections, and Japan's JIRA.
const REGISTRARS: [&str; 2] = ["1.2.826.0.1.3680043", "1.2.392.200036"];
/// One Philips CT uses both roots.
const PHILIPS: &str = "1.3.46.670589";
const PHILIPS_CT: &str = "1.2.840.113704.";

/// The components of a UID that name the organisation whose program generated it.
fn uid_root(uid: &str) -> Vec<&str> {
    let uid = if uid.starts_with(PHILIPS_CT) { PHILIPS } else { uid };
    let mut parts = Vec::from_iter(uid.split('.').take(ROOT_COMPONENTS_MAX));
    let first_long = parts.iter().position(|it| it.len() >= ORGANISATION_DIGITS.start);
    parts.truncate(match first_long.filter(|_| !uid.starts_with("2.25.")) {
        Some(at) if REGISTRARS.contains(&parts[..=at].join(".").as_str()) => at + 2,
        Some(at) if ORGANISATION_DIGITS.contains(&parts[at].len()) => at + 1,
        Some(at) => at,
        None => 2,
    });
    parts
}

/// Whether one program seems to have made both series. An algorithm may copy its input's equipment, but needs a new UID.
pub(super) fn is_same(one: &Description, other: &Description) -> bool {
    one.manufacturer == other.manufacturer
        && one.device_model == other.device_model
        && uid_root(&one.series) == uid_root(&other.series)
}

/// Makes the full-width characters of a Chinese keyboard what they mean.
pub(crate) fn narrow(text: &str) -> String {
    let narrow = |it: char| match it {
        '\u{3000}' => ' ',
        '。' => '.',
        _ => tessera_policy::half_width(it),
    };
    text.chars().map(narrow).collect()
}

/// The form in which settings are compared with attributes.
pub(crate) fn folded(text: &str) -> String {
    narrow(text).to_uppercase()
}

/// `DLR` is in `5mmDLR`. Two letters must stand alone: `AI` is in `Lung_AI` and in `肺AI`, but not in `BRAIN`.
fn has_word(text: &str, word: &str) -> bool {
    let (text, word) = (folded(text), folded(word));
    let is_letter = |it: char| it.is_ascii_alphabetic();
    match word.len() <= 2 && word.chars().all(is_letter) {
        true => text.split(|it| !is_letter(it)).any(|it| it == word),
        false => text.contains(&word),
    }
}

/// Whether an object bears one of an algorithm's result marks: a UID root, a series number, or else a word.
pub(super) fn has_mark(it: &Description, mark: &str) -> bool {
    if let Ok(number) = mark.parse::<i64>() {
        it.series_number.trim().parse() == Ok(number)
    } else if mark.bytes().all(|it| it.is_ascii_digit() || it == b'.') {
        it.series.strip_prefix(mark.trim_end_matches('.')).is_some_and(|rest| rest.starts_with('.'))
    } else {
        [&it.series_description, &it.manufacturer, &it.device_model].iter().any(|text| has_word(text, mark))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_root_names_the_organisation_and_nothing_that_varies() {
        for (uid, root) in [
            ("1.2.840.113619.2.55.3.604688119.1.125.3", "1.2.840.113619"),
            ("1.3.12.2.1107.5.1.4.73473.30000", "1.3.12.2.1107"),
            ("1.2.156.112605.189250941543.2601", "1.2.156.112605"),
            ("1.3.6.1.4.1.14519.5.2.1", "1.3.6.1.4.1.14519"),
            ("1.2.826.0.1.3680043.8.498.1", "1.2.826.0.1.3680043.8"),
            ("1.2.392.200036.9116.2.6.1", "1.2.392.200036.9116"),
            ("1.2.392.200036", "1.2.392.200036"),
            ("1.2.840.113704.1.111.3204", "1.3.46.670589"),
            ("1.2.3.20260131093000.1", "1.2.3"),
            ("2.25.650001.1", "2.25"),
            ("1.2.70.9.1", "1.2"),
            ("", ""),
        ] {
            assert_eq!(uid_root(uid).join("."), root);
        }
    }

    #[test]
    fn a_mark_is_a_word_a_series_number_or_a_uid_root() {
        let it = Description {
            series: "1.2.840.113619.2.7".into(),
            series_number: "0900 ".into(),
            series_description: "BRAIN 1.0mmDLR_LungDenoised 降噪后ＮＲ".into(),
            device_model: "Clear View".into(),
            ..Description::default()
        };
        for mark in ["denoise", "降噪", "DLR", "nr", "clear", "900", "1.2.840.113619", "1.2.840."] {
            assert!(has_mark(&it, mark), "{mark}");
        }
        for mark in ["AI", "1", "90", "1.0", "1.2.84", "."] {
            assert!(!has_mark(&it, mark), "{mark}");
        }
    }
}

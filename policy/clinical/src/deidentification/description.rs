//! Shortens a text to what cannot identify anybody, without changing what it says.
//!
//! An unknown word may negate or qualify its neighbours. A text is therefore only ever cut off, between words, and
//! nothing stays if the rest could reverse the start.

use std::ops::Range;

use super::vocabulary::{NUCLIDES, TRACERS, is_descriptive, is_in, is_technical};
use crate::mapping::narrow;

/// Nothing stays of a longer text.
const TEXT_BYTES_MAX: usize = 256;
/// A number of this length could be a date or a patient's number.
const IDENTIFYING_DIGITS: usize = 6;
const SEPARATORS: &str = " _^,;:()[]";
/// They separate words too, but no text is cut at them: `平扫+强化`, `L4-5`.
const JOINERS: [char; 6] = ['+', '-', '/', '&', '*', '、'];
/// They refer to the next word.
const QUALIFIERS: &str = "with without wo no non not and of in pre post left right lt rt bilateral upper lower middle \
    low whole soft fat water 左 右 双 左侧 右侧 双侧 及";
/// They may take back the words before them, or make another of them: `T2 star`.
const REVERSALS: &str =
    "no non not none without wo free off of first except excluded cancel canceled cancelled star rho";
const REVERSING_CHARACTERS: &str = "不未无非没免否除消停拒改外";

fn folded(text: &str) -> String {
    text.chars().map(|it| narrow(it).to_ascii_lowercase()).collect()
}

fn longest_number(text: &str) -> usize {
    text.split(|it: char| !it.is_ascii_digit()).map(str::len).max().unwrap_or(0)
}

/// A word's leading letters, the number after them, and the rest.
fn around_number(word: &str) -> (&str, &str, &str) {
    let (before, rest) = word.split_at(word.find(|it: char| it.is_ascii_digit()).unwrap_or(word.len()));
    let (number, after) = rest.split_at(rest.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(rest.len()));
    (before, number, after)
}

pub(super) fn is_kernel(word: &str) -> bool {
    let (family, number, mode) = around_number(word);
    let has_mode = is_in("f s h d", mode);
    number.len() == 2
        && ((is_in("b h i j u d q", family) && has_mode)
            || (is_in("br bl bv hr qr fc", family) && (has_mode || mode.is_empty())))
}

/// Whether a number is plainly a setting or a vertebra. A bare one could be an age, a day or a bed.
fn is_setting(word: &str, next: &str) -> bool {
    match around_number(word) {
        (_, number, _) if !(1..=5).contains(&number.len()) || number.matches('.').count() > 1 => false,
        ("", number, "") => {
            matches!(number.as_bytes(), [b'0', b'.', ..] | [_, b'.', b'0'])
                || next == "mm"
                || (is_in("1.25 1.5 2.5", number) && is_kernel(next))
        }
        ("", _, unit) => is_in("mm cm kv kvp mas ml ms min", unit),
        ("b" | "b=", number, "") => is_in("0 50", number) || number.ends_with("00"),
        ("c" | "l" | "s", number, "") => number.len() == 1,
        ("t", number, "") => number.len() == 1 || is_in("10 11 12", number),
        _ => is_kernel(word),
    }
}

/// Whether Chinese text consists wholly of listed words.
fn is_compound(run: &str) -> bool {
    let mut ends = vec![0];
    for end in run.char_indices().map(|(at, it)| at + it.len_utf8()) {
        if ends.iter().rev().any(|start| is_descriptive(&run[*start..end])) {
            ends.push(end);
        }
    }
    ends.last() == Some(&run.len())
}

struct Word {
    place: Range<usize>,
    folded: String,
}

fn split(text: &str) -> Vec<Word> {
    let (mut words, mut start) = (Vec::new(), 0);
    let breaks = text.char_indices().filter(|it| SEPARATORS.contains(narrow(it.1)) || JOINERS.contains(&narrow(it.1)));
    for (end, separator) in breaks.chain([(text.len(), ' ')]) {
        if start < end {
            words.push(Word { place: start..end, folded: folded(&text[start..end]) });
        }
        start = end + separator.len_utf8();
    }
    words
}

fn may_stay(words: &[Word], at: usize) -> bool {
    let (word, next) = (words[at].folded.as_str(), words.get(at + 1).map_or("", |it| it.folded.as_str()));
    let are_initials = word.len() == 1 && next.len() == 1 && (word, next) != ("w", "o");
    let is_nuclide = |run: &str| is_in(NUCLIDES, run) && words.iter().any(|it| is_in(TRACERS, &it.folded));
    let mut latin = word.split(|it: char| !it.is_ascii()).filter(|it| !it.is_empty());
    !are_initials
        && latin.all(|run| is_descriptive(run) || is_setting(run, next) || is_nuclide(run))
        && word.split(|it: char| it.is_ascii()).filter(|it| !it.is_empty()).all(is_compound)
}

fn mentions_contrast(word: &Word) -> bool {
    is_in("c ce gd", &word.folded)
        || ["contrast", "enhanc", "增强", "强化", "造影"].into_iter().any(|it| word.folded.contains(it))
}

fn may_reverse(word: &Word) -> bool {
    is_in(REVERSALS, &word.folded) || word.folded.contains(|it: char| REVERSING_CHARACTERS.contains(it))
}

/// What remains of a description: all of it if it has only anatomy and technique, otherwise its start or nothing.
pub fn clean_description(text: &str) -> String {
    if text.len() > TEXT_BYTES_MAX {
        return String::new();
    }
    let words = split(text);
    let Some(mut kept) = (0..words.len()).find(|at| !may_stay(&words, *at)) else { return text.to_owned() };
    while let Some(last) = words[..kept].last() {
        let is_joined = folded(&text[last.place.end..words[kept].place.start]).contains(JOINERS);
        if !is_joined && last.folded.len() > 1 && !is_in(QUALIFIERS, &last.folded) {
            break;
        }
        kept -= 1;
    }
    let (start, rest) = words.split_at(kept);
    // No list has every way to say that contrast was not given.
    let is_doubtful =
        words.iter().any(mentions_contrast) && rest.iter().any(|it| it.folded.contains(char::is_alphabetic));
    match start.last() {
        Some(last) if !is_doubtful && !rest.iter().any(may_reverse) => text[..last.place.end].to_owned(),
        _ => String::new(),
    }
}

/// Whether a value that a device writes by itself is a technical name, such as `*ep_b1000#12` or `syngo MR XA30`.
pub fn is_technical_name(text: &str) -> bool {
    if text.len() > TEXT_BYTES_MAX || !text.bytes().all(|it| matches!(it, b' '..=b'~')) {
        return false;
    }
    let text = text.to_ascii_lowercase();
    let is_plain = |word: &str| {
        let letters_max = if longest_number(word) > 0 { 3 } else { 2 };
        word.split(|it: char| it.is_ascii_digit()).all(|it| it.len() <= letters_max || is_technical(it))
    };
    text.bytes().filter(u8::is_ascii_digit).count() < 10
        && !has_personal_number(&text)
        && text.split(|it: char| !it.is_ascii_alphanumeric()).all(is_plain)
}

/// Whether a text plainly has a date, an age or a long number. Nobody can approve such a text.
pub fn has_personal_number(text: &str) -> bool {
    let text = folded(text);
    let is_numeral = |it: char| it.is_ascii_digit() || "〇一二三四五六七八九十两".contains(it);
    let is_counted = text.chars().zip(text.chars().skip(1)).any(|it| is_numeral(it.0) && "年月日岁歲床".contains(it.1));
    let words = Vec::from_iter(text.split(|it: char| !it.is_ascii_alphanumeric()));
    let is_age = |word: &&str| is_in("y yo yr yrs", around_number(word).2);
    is_counted
        || longest_number(&text) >= IDENTIFYING_DIGITS
        || words.iter().any(is_age)
        || "-./_ ".chars().any(|separator| has_date(&text, separator))
}

/// A version such as 5.1.7 has no year, and 26.0.1 has no month.
fn has_date(text: &str, separator: char) -> bool {
    let is_date = |parts: &[&str]| {
        parts.iter().all(|it| !matches!(*it, "" | "0")) && parts[1].len() <= 2 && parts[0].len() + parts[2].len() > 2
    };
    let mut runs = text.split(|it: char| !it.is_ascii_digit() && it != separator);
    runs.any(|run| Vec::from_iter(run.split(separator)).windows(3).any(is_date))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn anatomy_and_technique_stay_as_written() {
        let texts = "胸部不增强|左侧乳突|右膝非增强|胸部ＣＴ平扫＋增强|t2_tse_sag|T2*|T1 C+|T1 C-|RT knee non-contrast|\
                     CHEST W/O CONTRAST|Thorax 5.0 B31f|Lung 1.5 Br40|DWI b=1000|18F-FDG|68Ga-PSMA|head of femur";
        for text in texts.split('|') {
            assert_eq!(clean_description(text), text);
        }
    }

    #[test]
    fn a_description_says_less_and_never_something_else() {
        for (text, expected) in [
            ("胸部CT平扫 王建国", "胸部CT平扫"),
            ("Lung 1.25mm B30f Dr.Smith", "Lung 1.25mm B30f"),
            ("chest 138 001 380 00", "chest"),
            ("t2_tse_sag_20240301", "t2_tse_sag"),
            ("胸部CT 24-5-17", "胸部CT"),
            ("胸部增强 5.17", "胸部增强"),
            ("chest 17May", "chest"),
            ("chest 93Y", "chest"),
            ("chest 18F", "chest"),
            ("chest M45", "chest"),
            ("chest WJG1", "chest"),
            ("chest L W", "chest"),
            ("chest Hu Ge", "chest"),
            ("chest left clavicle", "chest"),
            ("Wang^Jianguo", ""),
            ("左建国", ""),
            ("胸锁关节", ""),
            ("chest sans contrast", ""),
            ("contrast allergy", ""),
            ("胸部平扫 取消", ""),
            ("平扫+强化", ""),
            ("head of radius", ""),
            ("L4-5", ""),
            ("t2_star_tra", ""),
            ("T1 rho", ""),
        ] {
            assert_eq!(clean_description(text), expected, "{text}");
        }
    }

    #[test]
    fn a_devices_names_stay_unless_they_hold_a_name_or_a_date() {
        for text in ["*ep_b1000#12", "*tfl3d1_16ns", "syngo MR XA30", "GE MEDICAL SYSTEMS", "B_SOFT_C", "YA", "5.1.7"] {
            assert!(is_technical_name(text), "{text}");
        }
        for text in ["B30f Wang", "24-5-17", "CT2024.5.7", "240517", "93Y", "王"] {
            assert!(!is_technical_name(text), "{text}");
        }
    }
}

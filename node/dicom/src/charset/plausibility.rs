//! Scores how unlikely a decoded text is as a name or description, so that rival decodings can be compared.
//!
//! A cost is roughly a negative log-likelihood in bits: each character has one, and each unusual pair of neighbours
//! adds to it. Misdecoded text is expensive, because it is full of rare characters, runs of accents, and Chinese
//! characters in the middle of Latin words.

use std::ops::RangeInclusive;
use std::sync::LazyLock;

/// Cost of a Chinese character outside GB 2312.
const RARE: u32 = 18;
/// Cost of a character that the sender cut off at the end of a value.
const TRUNCATED: u32 = 20;
/// Cost of bytes that are no character, or a control character.
const INVALID: u32 = 30;
/// Cost of a word made only of accented letters and signs.
const WORD_WITHOUT_ASCII: u32 = 6;
/// Cost of an ASCII letter stuck to a non-Latin character in a name.
const STRAY_LETTER: u32 = 12;
/// Cost of a single Chinese character between two ASCII letters.
const EMBEDDED_HANZI: u32 = 6;

/// Pairs of accented letters that Western European languages use, in lower case.
const DIGRAPHS: &str = "çã çõ çá çà çâ çó çô çú çü çö üç öç éç ää öö äö öä åå üü üß öß äß éé éâ éè éï ïé üé üí \
                        íñ úñ áñ éñ óñ ñí ñé ñó ñá ñú þó þö þá þú þæ þý þí óð áð úð íð æð öð éð ýð ðó ðá ðí óþ";

/// The Chinese characters of GB 2312, sorted: level 1 (frequent) and level 2 (less so).
static GB2312_LEVELS: LazyLock<[Vec<char>; 2]> = LazyLock::new(|| [0xB0..=0xD7, 0xD8..=0xF7].map(gb2312_rows));

fn gb2312_rows(rows: RangeInclusive<u8>) -> Vec<char> {
    let bytes: Vec<u8> = rows.flat_map(|row| (0xA1..=0xFE).flat_map(move |cell| [row, cell])).collect();
    let mut characters: Vec<char> = encoding_rs::GBK.decode_without_bom_handling(&bytes).0.chars().collect();
    characters.sort_unstable();
    characters
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Ascii,
    /// A Latin letter outside ASCII.
    Accented,
    /// A sign of Windows-1252.
    Sign,
    Hanzi,
    /// A letter of another alphabet, identified by its Unicode block.
    Alphabet(u32),
    Other,
}

fn classify(character: char) -> (Class, u32) {
    match character {
        '\0'..='\x7F' => (Class::Ascii, 4),
        '\u{80}'..='\u{9F}' | char::REPLACEMENT_CHARACTER => (Class::Other, INVALID),
        '°' | 'µ' | '±' | '²' | '³' | '×' | '®' | '©' | '´' | '·' | 'º' | 'ª' | '½' | '\u{A0}' => {
            (Class::Sign, 9)
        }
        '’' | '–' | '“' | '”' | '€' | '™' => (Class::Sign, 9),
        '\u{A1}'..='\u{BF}' | '÷' | 'ƒ' | 'ˆ' | '˜' | '\u{2010}'..='\u{203A}' => (Class::Sign, 14),
        'Ì' | 'Î' | 'Ï' | 'Ë' | 'Ò' | 'Ù' | 'Û' | 'Ð' | 'Þ' | 'Ý' | 'ð' | 'þ' | 'ý' | 'ÿ' => {
            (Class::Accented, 10)
        }
        '\u{C0}'..='\u{DE}' => (Class::Accented, 8),
        '\u{DF}'..='\u{FF}' => (Class::Accented, 7),
        '\u{100}'..='\u{17F}' | '\u{1EA0}'..='\u{1EFF}' => (Class::Accented, 11),
        '\u{386}'..='\u{3CE}' | '\u{400}'..='\u{45F}' | '\u{5D0}'..='\u{5EA}' | '\u{621}'..='\u{64A}' => {
            (Class::Alphabet(u32::from(character) >> 8), 18)
        }
        '\u{4E00}'..='\u{9FFF}' => (Class::Hanzi, hanzi_cost(character)),
        '\u{3400}'..='\u{4DBF}' | '\u{F900}'..='\u{FAFF}' | '\u{20000}'..='\u{323AF}' => (Class::Hanzi, 22),
        // Roman numerals, mathematical signs, CJK punctuation and full-width forms.
        '℃' | '\u{2160}'..='\u{22FF}' | '\u{3000}'..='\u{301F}' | '\u{FF01}'..='\u{FF5E}' => (Class::Other, 12),
        // Kana and Hangul.
        '\u{3041}'..='\u{30FF}' | '\u{AC00}'..='\u{D7A3}' => (Class::Other, 16),
        _ => (Class::Other, 22),
    }
}

fn hanzi_cost(character: char) -> u32 {
    match GB2312_LEVELS.iter().position(|level| level.binary_search(&character).is_ok()) {
        Some(0) => 10,
        Some(_) => 14,
        None => RARE,
    }
}

/// The cost of one decoded value without its padding.
pub fn cost(text: &str) -> u32 {
    let whole = text.strip_suffix(char::REPLACEMENT_CHARACTER);
    let characters: Vec<char> = whole.unwrap_or(text).chars().collect();
    let before = |index: usize, distance: usize| index.checked_sub(distance).map_or(' ', |index| characters[index]);
    let in_context = |(index, character): (usize, &char)| cost_after([before(index, 2), before(index, 1)], *character);
    let words = text.split(|c: char| c.is_ascii() && !c.is_ascii_alphanumeric());
    let without_ascii = words.filter(|word| !word.is_empty() && word.chars().all(is_western_non_ascii));
    characters.iter().enumerate().map(in_context).sum::<u32>()
        + without_ascii.map(|_| WORD_WITHOUT_ASCII).sum::<u32>()
        + whole.map_or(0, |_| TRUNCATED)
}

/// The extra cost of a name in which an ASCII letter directly follows a non-Latin character. That is how two GBK
/// characters look as UTF-8, which takes three of their four bytes for one character.
pub fn cost_of_stray_letters(name: &str) -> u32 {
    let is_stray =
        |(last, next): &(char, char)| next.is_ascii_alphabetic() && !last.is_ascii() && !is_western_non_ascii(*last);
    name.chars().zip(name.chars().skip(1)).filter(is_stray).map(|_| STRAY_LETTER).sum()
}

/// Whether a text has a character that is as unusual as a Chinese one outside GB 2312.
pub fn has_rare(text: &str) -> bool {
    text.chars().any(|character| classify(character).1 >= RARE)
}

/// Whether a text has only Latin letters and the signs that go with them.
pub fn is_western(text: &str) -> bool {
    text.chars().all(|character| character.is_ascii() || is_western_non_ascii(character))
}

fn is_western_non_ascii(character: char) -> bool {
    matches!(classify(character).0, Class::Accented | Class::Sign)
}

/// The cost of a character that follows two others.
fn cost_after([second_last, last]: [char; 2], character: char) -> u32 {
    let (class, alone) = classify(character);
    let case_break = if last.is_lowercase() && last != 'ß' && character.is_uppercase() { 6 } else { 0 };
    let run = if is_western_non_ascii(second_last) { 8 } else { 4 };
    match (classify(last).0, class) {
        (Class::Ascii, Class::Hanzi) => alone + beside_hanzi(last),
        (Class::Hanzi, Class::Ascii) => {
            let is_embedded = second_last.is_ascii_alphabetic() && character.is_ascii_alphabetic();
            alone + beside_hanzi(character) + if is_embedded { EMBEDDED_HANZI } else { 0 }
        }
        (Class::Ascii, Class::Sign) if last.is_ascii_digit() && matches!(character, '°' | '±' | '×' | 'µ') => 3,
        (Class::Accented, Class::Accented) if is_digraph(last, character) => run - 2 + case_break,
        (Class::Accented, Class::Accented) | (Class::Sign, Class::Sign) => alone + run + case_break,
        (Class::Accented, Class::Sign) | (Class::Sign, Class::Accented) => alone + run + 4,
        (Class::Ascii, Class::Accented) | (Class::Accented, Class::Ascii) => alone + case_break,
        (Class::Alphabet(previous), Class::Alphabet(block)) if previous == block => 6 + case_break,
        _ => alone,
    }
}

/// Abbreviations next to Chinese (`B超`, `胸部CT`) are common; lower-case letters are not.
fn beside_hanzi(ascii: char) -> u32 {
    match ascii {
        'a'..='z' => 7,
        'A'..='Z' => 3,
        _ => 0,
    }
}

fn is_digraph(first: char, second: char) -> bool {
    let pair: String = first.to_lowercase().chain(second.to_lowercase()).collect();
    DIGRAPHS.contains(&pair)
}

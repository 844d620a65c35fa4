//! Folds width, case, script and punctuation, and splits a text into its smallest units.

use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Pairs of a traditional character and its simplified form.
const SCRIPT_PAIRS: &str = "頭头顱颅腦脑頸颈掃扫強强側侧雙双兩两關关節节臟脏膽胆腎肾髖髋竇窦聲声線线鉬钼攝摄\
    檢检劑剂對对動动脈脉靜静狀状宮宫婦妇盤盘間间體体腳脚頜颌顳颞內内聽听輸输維维彌弥擴扩規规層层與与無无後后圖图門门腸肠導导術术\
    電电斷断數数軸轴張张篩筛陰阴經经脛胫橈桡鎖锁種种類类編编碼码稱称價价項项別别認认範范圍围質质級级蓋盖機机構构國国\
    聯联診诊視视開开過过態态顯显統统臥卧復复";

/// Stands for a hyphen that means "no contrast", so that folding a folded text changes nothing.
const MINUS: char = '−';

static SIMPLIFIED: LazyLock<BTreeMap<char, char>> =
    LazyLock::new(|| SCRIPT_PAIRS.chars().step_by(2).zip(SCRIPT_PAIRS.chars().skip(1).step_by(2)).collect());

/// The ASCII form of a full-width character. This crate may not depend on `tessera_policy::half_width`.
pub(crate) fn narrow(c: char) -> char {
    match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(c as u32 - 0xfee0).unwrap_or(c),
        '\u{3000}' => ' ',
        _ => c,
    }
}

/// Whether the hyphen at `at` says "no contrast", as in `C-`, ` -C` and `(-)`, instead of joining words.
fn is_minus(chars: &[char], at: usize) -> bool {
    let near = |offset| at.checked_add_signed(offset).and_then(|at| chars.get(at)).map(char::to_ascii_lowercase);
    let is_edge = |offset| !near(offset).is_some_and(|c| c.is_ascii_alphanumeric());
    (near(-1) == Some('c') && is_edge(-2) && is_edge(1))
        || (near(1) == Some('c') && is_edge(2) && is_edge(-1))
        || (near(-1) == Some('(') && near(1) == Some(')'))
}

/// Calls `emit` with each folded character. A list separator becomes `,`, and punctuation without meaning a blank.
fn fold(text: &str, splits_words: bool, mut emit: impl FnMut(char)) {
    let chars: Vec<char> = text.chars().map(narrow).collect();
    for (at, &c) in chars.iter().enumerate() {
        let before = at.checked_sub(1).map_or(' ', |at| chars[at]);
        let after = chars.get(at + 1).copied().unwrap_or(' ');
        let starts_word = (c.is_ascii_uppercase() && before.is_ascii_lowercase())
            || (c.is_ascii_uppercase() && before.is_ascii_uppercase() && after.is_ascii_lowercase())
            || (c.is_ascii_digit() && before.is_ascii_alphabetic())
            || (c.is_ascii_alphabetic() && before.is_ascii_digit());
        // In xiongbuCTpingsao, the last capital starts no word.
        let ends_modality = |end: usize| {
            matches!(chars[..end], [.., 'C', 'T'] | [.., 'M' | 'D', 'R'] | [.., 'M', 'R', 'I'])
                && chars.get(end).is_some_and(char::is_ascii_lowercase)
        };
        if splits_words && (ends_modality(at) || (starts_word && !ends_modality(at + 1))) {
            emit(' ');
        }
        match c {
            '+' | '&' => emit('+'),
            ',' | ';' | '、' => emit(','),
            MINUS | '±' | '<' | '>' | '≤' | '≥' | '?' | '\u{fffd}' => emit(c),
            '.' if before.is_ascii_digit() && after.is_ascii_digit() => emit(c),
            '-' if is_minus(&chars, at) => emit(MINUS),
            _ if c.is_ascii_alphanumeric() => emit(c.to_ascii_lowercase()),
            _ if c.is_alphanumeric() => SIMPLIFIED.get(&c).unwrap_or(&c).to_lowercase().for_each(&mut emit),
            _ => emit(' '),
        }
    }
}

/// The key under which a site's local mapping stores a text. Punctuation that carries meaning stays, as in `C+`
/// against `C-` and `1.5` against `15`, and so does one blank between two Latin words or numbers.
pub fn normalise(text: &str) -> String {
    let (mut key, mut has_gap) = (String::with_capacity(text.len()), false);
    fold(text, false, |c| {
        if matches!(c, ' ' | ',') {
            has_gap = true;
            return;
        }
        if has_gap && c.is_ascii_alphanumeric() && key.ends_with(|last: char| last.is_ascii_alphanumeric()) {
            key.push(' ');
        }
        key.push(c);
        has_gap = false;
    });
    key
}

/// A folded text without blanks, cut into Latin words, numbers and single other characters.
pub(super) struct Atoms {
    text: String,
    starts: Vec<usize>,
}

impl Atoms {
    pub fn of(source: &str) -> Self {
        let (mut text, mut starts, mut is_in_word) = (String::with_capacity(source.len()), Vec::new(), false);
        fold(source, true, |c| {
            let is_word = c.is_ascii_alphanumeric() || c == '.';
            if c != ' ' {
                starts.extend((!is_word || !is_in_word).then_some(text.len()));
                text.push(c);
            }
            is_in_word = is_word;
        });
        Self { text, starts }
    }

    pub fn count(&self) -> usize {
        self.starts.len()
    }

    /// The atoms `from..until` joined; those past the end are empty.
    pub fn span(&self, from: usize, until: usize) -> &str {
        let offset = |at: usize| self.starts.get(at).copied().unwrap_or(self.text.len());
        &self.text[offset(from)..offset(until)]
    }
}

//! Reads an item's examination codes of WS/T 364.8, table CV04.30.002.

use super::table::{Record, quoted};
use super::{Item, Side};
use crate::LineError;
use crate::cause::cause;
use crate::mapping::narrow;

pub(super) const COLUMN: &str = "national_codes";
const CODES_MAX: usize = 32;
/// The standard also has a few shorter codes.
const CODE_CHARS: usize = 9;

/// The third character of an upper-case code: 0 for X-rays, 2 for CT and 3 for MR.
fn method(code: &str) -> Option<u8> {
    let is_word = code.len() <= CODE_CHARS && code.bytes().all(|it| it.is_ascii_uppercase() || it.is_ascii_digit());
    match code.as_bytes() {
        [b'B', _, method @ (b'0' | b'2' | b'3'), ..] if is_word => Some(*method),
        // The standard's cystography has a letter in the place of the digit.
        b"BTO0ZZZZ" => Some(b'0'),
        _ => None,
    }
}

/// Whether a word has the usual form of a code, even if no item has it.
pub(crate) fn resembles_code(word: &str) -> bool {
    word.len() == CODE_CHARS && method(word).is_some()
}

pub(super) fn read(record: &Record, item: &Item) -> Result<Vec<Vec<String>>, LineError> {
    let mut entries: Vec<Vec<String>> = Vec::new();
    for entry in record.list(COLUMN).iter().filter(|it| *it != "无") {
        let entry = entry.chars().map(narrow).collect::<String>().to_ascii_uppercase();
        entries.push(entry.split('+').map(|it| it.trim().to_owned()).collect());
        if entries.iter().map(Vec::len).sum::<usize>() > CODES_MAX {
            return Err(record.error(COLUMN, cause!("an item can have at most {} national codes", CODES_MAX)));
        }
    }
    entries.iter().flatten().try_for_each(|code| check(code, item)).map_err(|why| record.error(COLUMN, why))?;
    Ok(entries)
}

fn check(code: &str, item: &Item) -> Result<(), String> {
    let fits = match method(code) {
        Some(b'2') => item.modality == "CT",
        Some(b'3') => item.modality == "MR",
        Some(_) => !matches!(item.modality.as_str(), "CT" | "MR" | "US"),
        None => return Err(cause!("{} is not an examination code of WS/T 364.8, such as BW23ZYZZZ", quoted(code))),
    };
    if !fits {
        return Err(cause!("{} is not a code of the modality {}; correct one of them", code, item.modality));
    }
    // Otherwise a study of the left knee would stand for an order of the right one.
    if item.laterality == Side::None && item.anatomy.is_paired() {
        return Err(cause!("{} needs an item with a side; list left, right and both separately", code));
    }
    Ok(())
}

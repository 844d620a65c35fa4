//! Decides whether an identifier can identify a person. One that cannot must never join records.
//!
//! This is checked at input and when linking, not when decoding: records under such identifiers stay readable.

use std::fmt;

use super::{Identifier, IdentifierKind, Issuer, NumberFault, number};
use crate::unknown_patient::{is_placeholder_patient_id, may_be_real_patient_id};

/// Spreadsheets keep 15 significant digits and replace the rest with zeros.
const SPREADSHEET_DIGITS: usize = 15;
/// One number of 16 digits in ten ends in a zero anyway, so rounding is only assumed from this length on.
const ROUNDED_DIGITS_MIN: usize = 17;
/// No document number is shorter.
const DOCUMENT_CHARS_MIN: usize = 4;
/// Nobody who was born earlier holds a resident ID card.
const BIRTH_YEAR_MIN: &str = "1880";
/// Words that say that there is no number, even with digits beside them.
const MISSING: [&str; 10] = ["暂无", "不详", "未知", "未提供", "无证", "待补", "NULL", "NONE", "UNKNOWN", "TEST"];
/// What people type when a form insists on digits.
const COUNTING: [&str; 4] =
    ["12345678901234567890", "123456789123456789", "01234567890123456789", "98765432109876543210"];

/// Why an identifier cannot identify a person. It never contains the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Defect {
    /// A stand-in for a missing number, shared by many people.
    Placeholder,
    /// A spreadsheet replaced the last digits with zeros.
    Rounded,
    /// A spreadsheet wrote the number as `1.10105E+17`.
    ScientificNotation,
    /// The number breaks the rules of its kind.
    Malformed(IdentifierKind, NumberFault),
}

impl Defect {
    /// Whether a real document can look like this, so that an operator who has seen it may confirm the number.
    pub fn can_be_confirmed(self) -> bool {
        matches!(self, Self::Rounded | Self::Malformed(..))
    }

    /// Recognises a spreadsheet's scientific notation in a cell as it was written.
    pub fn is_scientific_notation(cell: &str) -> bool {
        let Some((mantissa, exponent)) = cell.trim().split_once(['E', 'e']) else { return false };
        let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        match mantissa.split_once(['.', ',']) {
            Some((whole, part)) => {
                whole.len() == 1 && is_digits(whole) && is_digits(part) && is_digits(exponent.trim_start_matches('+'))
            }
            None => is_digits(mantissa) && exponent.strip_prefix('+').is_some_and(is_digits),
        }
    }
}

impl fmt::Display for Defect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Placeholder => f.write_str("it is a placeholder, which stands for many people"),
            Self::Rounded => f.write_str("its last digits are zeros, as after Excel's rounding to 15 digits"),
            Self::ScientificNotation => f.write_str("it is in Excel's scientific notation, which has lost digits"),
            Self::Malformed(_, NumberFault::CheckDigit) => f.write_str("the check digit is wrong"),
            Self::Malformed(IdentifierKind::Resident, NumberFault::Length { expected, found }) => {
                write!(f, "it has {found} digits instead of {expected}")
            }
            Self::Malformed(_, fault) => fault.fmt(f),
        }
    }
}

impl Identifier {
    /// Why this identifier cannot identify a person, if it cannot.
    pub fn defect(&self) -> Option<Defect> {
        let value = self.value.as_str();
        if self.kind == IdentifierKind::HospitalLocal {
            let is_placeholder = is_placeholder_patient_id(value) && !may_be_real_patient_id(value);
            let scientific = Defect::is_scientific_notation(value).then_some(Defect::ScientificNotation);
            return is_placeholder.then_some(Defect::Placeholder).or(scientific);
        }
        if is_placeholder_document(value) {
            return Some(Defect::Placeholder);
        }
        if is_flattened_scientific(value) {
            return Some(Defect::ScientificNotation);
        }
        if is_rounded(value) {
            return Some(Defect::Rounded);
        }
        // A household register shows the resident ID number, so a value of about that length is judged as one.
        let is_resident_number = self.kind == IdentifierKind::HouseholdRegister && (17..=19).contains(&value.len());
        let kind = if is_resident_number { IdentifierKind::Resident } else { self.kind };
        let is_too_old = number::resident_facts(value).is_some() && value[6..10] < *BIRTH_YEAR_MIN;
        let fault = number::check(kind, value).err().or(is_too_old.then_some(NumberFault::BirthDate));
        fault.map(|fault| Defect::Malformed(kind, fault))
    }

    /// The form under which records are written. A household register and a foreign permanent resident card carry the
    /// person's 18-digit number, which is one identifier whichever document it was read from.
    pub fn unified(&self) -> Identifier {
        if !matches!(self.kind, IdentifierKind::HouseholdRegister | IdentifierKind::ForeignResidencePermit) {
            return self.clone();
        }
        let resident = Identifier::new(IdentifierKind::Resident, Issuer::state(), &self.value).ok();
        let has_its_form = |resident: &Identifier| matches!(resident.check(), Ok(()) | Err(NumberFault::CheckDigit));
        resident.filter(has_its_form).unwrap_or_else(|| self.clone())
    }
}

/// Words, one repeated digit and counting all stand for a missing number. Every real document number has digits.
fn is_placeholder_document(value: &str) -> bool {
    let digits: Vec<u8> = value.bytes().filter(u8::is_ascii_digit).collect();
    let is_repeated = |digits: &[u8]| digits.windows(2).all(|pair| pair[0] == pair[1]);
    let mostly_masked = value.matches('X').count() > 3;
    if value.chars().count() < DOCUMENT_CHARS_MIN || is_repeated(&digits) || mostly_masked {
        return true;
    }
    let says_none = value.strip_prefix('无').is_some_and(|rest| rest.is_ascii());
    if says_none || MISSING.iter().any(|word| value.contains(word)) {
        return true;
    }
    let has_resident_form = value.len() == 18 && digits.len() >= 17;
    if !has_resident_form {
        return COUNTING.iter().any(|counting| counting.starts_with(value.trim_end_matches('X')));
    }
    // The check character may have been computed, and a 15-digit number has had its century inserted.
    let body = &value[..17];
    let short = [&body[..6], &body[8..]].concat();
    let is_filler =
        |text: &str| is_repeated(text.as_bytes()) || COUNTING.iter().any(|counting| counting.starts_with(text));
    is_filler(body) || is_filler(&short) || is_repeated(&body.as_bytes()[6..])
}

/// `1.10105E17` after the canonical form has dropped its decimal point.
fn is_flattened_scientific(value: &str) -> bool {
    value.split_once('E').is_some_and(|(mantissa, exponent)| {
        let is_number = !mantissa.is_empty() && mantissa.bytes().all(|byte| byte.is_ascii_digit());
        is_number && exponent.len() == 2 && exponent.parse::<u8>().is_ok_and(|power| (11..=29).contains(&power))
    })
}

fn is_rounded(value: &str) -> bool {
    let is_long_number = value.len() >= ROUNDED_DIGITS_MIN && value.bytes().all(|byte| byte.is_ascii_digit());
    is_long_number && value[SPREADSHEET_DIGITS..].bytes().all(|byte| byte == b'0')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defect(text: &str) -> Option<Defect> {
        Identifier::parse(text).expect(text).defect()
    }

    #[test]
    fn placeholders_identify_nobody_whatever_their_kind() {
        let kinds = "resident: household: officer: hk-macau: taiwan: foreign-resident: birth-certificate: passport:CHN/ \
                     insurance:510100/";
        let values = "无 暂无 不详 未提供 无身份证 N/A null None unknown X 0 1 000000000000000000 111111111111111110 \
                      99999999999999999X 111111111111111 123456789012345678 123456789012345 12345678 987654321 \
                      E00000000 无123 未提供2024 123456789X 110105000000000000 110105xxxxxxxx0016 ００００００００ 0000-0000";
        for kind in kinds.split(' ') {
            for value in values.split(' ') {
                assert_eq!(defect(&format!("{kind}{value}")), Some(Defect::Placeholder), "{kind}{value}");
            }
        }
    }

    #[test]
    fn a_defect_is_named() {
        for (text, expected) in [
            ("resident:110105198001010017", "the check digit is wrong"),
            ("household:110105198001010017", "the check digit is wrong"),
            ("foreign-resident:911840198001010014", "the check digit is wrong"),
            ("resident:11010519800101001", "17 digits"),
            ("household:11010519800101001", "17 digits"),
            ("resident:110105198013010016", "birth date"),
            ("resident:110105198001010000", "Excel's rounding"),
            ("insurance:510100/5101001234567890000", "Excel's rounding"),
            ("insurance:510100/1.10105E17", "scientific notation"),
            ("hospital:A/1.23457E+11", "scientific notation"),
            ("hospital:A/UNKNOWN", "placeholder"),
            ("hospital:A/0000", "placeholder"),
            ("taiwan:1234568", "expected 8 or 10"),
        ] {
            let message = defect(text).expect(text).to_string();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }

    #[test]
    fn real_numbers_have_no_defect() {
        let numbers = "resident:11010519491231002X resident:110105491231002 resident:000000195204140009 \
                       household:110105198001010016 household:004217753 passport:CHN/E12345678 officer:军字第2001988号 \
                       insurance:510100/5101001234567890 hk-macau:H12345678 taiwan:04127785 hospital:A/1 hospital:A/8888 \
                       hospital:A/12E45 birth-certificate:O510000001 foreign-resident:USA110080010112";
        for text in numbers.split(' ') {
            assert_eq!(defect(text), None, "{text}");
        }
    }

    #[test]
    fn one_18_digit_number_is_one_identifier() {
        for (text, expected) in [
            ("household:110105198001010016", "resident:110105198001010016"),
            ("household:110105491231002", "resident:11010519491231002X"),
            ("foreign-resident:911840198001010013", "resident:911840198001010013"),
            ("household:004217753", "household:004217753"),
            ("foreign-resident:USA110080010112", "foreign-resident:USA110080010112"),
            ("insurance:510100/110105198001010016", "insurance:510100/110105198001010016"),
        ] {
            assert_eq!(Identifier::parse(text).expect(text).unified().reveal_command_form(), expected);
        }
    }
}

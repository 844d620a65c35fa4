//! Checks that a listed value is what its rule says. `None` drops it.

use dicom_core::header::VR;
use tessera_clinical::deidentification::KnownValues;

use super::list::{Kind, Rule, has_form};
use super::siemens;
use crate::deidentify::terms::is_standard_term;

/// Dates, telephone and resident numbers are larger. So is most text that is read as a double, or it is smaller.
const MAGNITUDES: std::ops::Range<f64> = 1e-30..1e7;
const DATE_TIME_BYTES_MAX: usize = 26;
const NUMBER_CHARS_MAX: usize = 24;
/// A smaller number equals a patient's by chance.
const IDENTIFYING_MIN: f64 = 1e5;
const GE_OFFSET: u32 = 1_000_000_000;

pub fn trimmed(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes).ok().map(|it| it.trim_matches([' ', '\0']))
}

fn is_measurement(number: f64, known: &KnownValues) -> bool {
    let size = number.abs();
    let is_known = size >= IDENTIFYING_MIN && known.reveal().any(|it| it.parse::<f64>() == Ok(size));
    (size == 0.0 || MAGNITUDES.contains(&size)) && !is_known
}

pub fn is_decimal(text: &str, known: &KnownValues) -> bool {
    let is_known = text.len() >= 6 && known.reveal().any(|it| it == text);
    text.len() <= NUMBER_CHARS_MAX && !is_known && text.parse::<f64>().is_ok_and(|it| is_measurement(it, known))
}

/// One of the values of an element, or of a CSA header's entry.
pub fn is_valid_text(rule: Rule, text: &str, known: &KnownValues) -> bool {
    match rule.kind {
        Kind::Plain => is_decimal(text, known),
        Kind::Forms(forms) => forms.split('|').any(|it| has_form(text, it)),
        Kind::Indices => {
            let is_index = |it: &str| it == "X" || (it.len() <= 5 && it.parse::<u32>().is_ok());
            (9..=32).contains(&text.split('_').count()) && text.split('_').all(is_index)
        }
        Kind::Offset => {
            is_decimal(text, known)
                || text.parse::<u32>().is_ok_and(|it| (GE_OFFSET..GE_OFFSET + 100_000).contains(&it))
        }
        Kind::Terms => {
            let is_code = text.bytes().all(|it| it.is_ascii_alphanumeric() || b" _".contains(&it));
            let is_short = text.len() <= 16 && text.bytes().filter(u8::is_ascii_digit).count() <= 1;
            is_code && is_short && is_standard_term(text) && !known.occur_in(text)
        }
        Kind::Gradient | Kind::Csa | Kind::Protocol => false,
    }
}

/// Leaves out whatever was typed after it.
fn gradient(bytes: &[u8], known: &KnownValues) -> Option<Vec<u8>> {
    let text = trimmed(&bytes[..memchr::memchr(b')', bytes)?])?;
    let (strength, direction) = text.strip_prefix("b=")?.split_once('(')?;
    let parts = Vec::from_iter(direction.splitn(3, ',').map(str::trim));
    let is_cosine = |it: &&str| is_decimal(it, known) && it.parse::<f64>().is_ok_and(|it| it.abs() < 2.0);
    let is_valid = is_decimal(strength, known) && parts.len() == 3 && parts.iter().all(is_cosine);
    is_valid.then(|| format!("b={strength}({})", parts.join(",")).into_bytes())
}

fn binary<const N: usize>(rule: Rule, bytes: &[u8], known: &KnownValues, read: fn([u8; N]) -> f64) -> Option<Vec<u8>> {
    let (words, rest) = bytes.as_chunks::<N>();
    let fits = rest.is_empty() && words.len() <= rule.values_max;
    (fits && words.iter().all(|it| is_measurement(read(*it), known))).then(|| bytes.to_vec())
}

fn texts(rule: Rule, bytes: &[u8], known: &KnownValues) -> Option<Vec<u8>> {
    let values = Vec::from_iter(trimmed(bytes)?.splitn(rule.values_max, '\\').map(str::trim));
    let valid = values.iter().take_while(|it| is_valid_text(rule, it, known)).count();
    // The first of these say something by themselves.
    let may_be_cut = matches!(rule.kind, Kind::Offset | Kind::Terms) && valid > 0;
    (valid == values.len() || may_be_cut).then(|| values[..valid].join("\\").into_bytes())
}

pub fn checked(rule: Rule, bytes: &[u8], known: &KnownValues) -> Option<Vec<u8>> {
    match (rule.kind, rule.vr) {
        (Kind::Csa, _) => siemens::csa_header(bytes, known),
        (Kind::Protocol, _) => siemens::protocol(bytes, known).map(String::into_bytes),
        (Kind::Gradient, _) => gradient(bytes, known),
        // The profile checks and shifts it.
        (_, VR::DT) => (bytes.len() <= DATE_TIME_BYTES_MAX).then(|| bytes.to_vec()),
        (_, VR::US) => binary::<2>(rule, bytes, known, |it| u16::from_le_bytes(it).into()),
        (_, VR::SS) => binary::<2>(rule, bytes, known, |it| i16::from_le_bytes(it).into()),
        (_, VR::UL) => binary::<4>(rule, bytes, known, |it| u32::from_le_bytes(it).into()),
        (_, VR::SL) => binary::<4>(rule, bytes, known, |it| i32::from_le_bytes(it).into()),
        (_, VR::FL) => binary::<4>(rule, bytes, known, |it| f32::from_le_bytes(it).into()),
        (_, VR::FD) => binary::<8>(rule, bytes, known, f64::from_le_bytes),
        _ => texts(rule, bytes, known),
    }
}

//! Reads a patient's age, which may be all that tells a child from the parent under whose papers it is registered.

use crate::Identifier;
use crate::folding::fold;
use crate::newborn::{GENERATION_YEARS_MIN, first_year_as_parent, may_be_of_parent};

/// Under this age, a child is often registered with a parent's passport or insurance card.
const INFANT_YEARS: u16 = 2;
const MINUTES_IN_YEAR: f64 = 525_600.0;
const DAYS_IN_YEAR_MAX: u16 = 366;
const NEONATAL_DAYS: u16 = 28;
/// How each unit begins, and how many of it make a year. The first match counts.
const UNITS: [(&[&str], f64); 6] = [
    (&["岁", "周岁", "歲", "年", "Y", "A"], 1.0),
    (&["分", "MIN"], MINUTES_IN_YEAR),
    (&["月", "个月", "M"], 12.0),
    (&["周", "W"], 52.0),
    (&["天", "日", "D"], 365.0),
    (&["小时", "时", "H"], 8_760.0),
];
/// What may stand before the number.
const QUALIFIERS: [&str; 6] = ["<", "不足", "不满", "小于", "生后", "约"];

/// An age, as precisely as it was stated. It is personal data, so it has no `Debug`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Age {
    pub(super) years: u16,
    days_max: u16,
}

impl Age {
    pub fn from_years(years: u16) -> Self {
        Self { years, days_max: years.saturating_add(1).saturating_mul(DAYS_IN_YEAR_MAX) }
    }

    pub fn years(self) -> u16 {
        self.years
    }

    /// At most how many days old the patient is: an age counts only completed units.
    pub fn days_max(self) -> u16 {
        self.days_max
    }

    /// Reads `35`, `0`, `3天`, `1岁3月`, `003D`, or a value followed by its unit. `-1` and placeholders are none.
    pub fn read(text: &str) -> Option<Self> {
        let text = fold(text).to_uppercase().replace(' ', "");
        if text.starts_with("新生") {
            return Some(Self { years: 0, days_max: NEONATAL_DAYS });
        }
        let text = QUALIFIERS.iter().find_map(|qualifier| text.strip_prefix(qualifier)).unwrap_or(&text);
        let unit = text.trim_start_matches(|character: char| character.is_ascii_digit() || character == '.');
        let count: f64 = text[..text.len() - unit.len()].parse().ok()?;
        let in_year = match unit {
            "" => 1.0,
            _ => UNITS.iter().find(|(names, _)| names.iter().any(|name| unit.starts_with(name)))?.1,
        };
        let days_max = ((count + 1.0) * f64::from(DAYS_IN_YEAR_MAX) / in_year).ceil();
        Some(Self { years: (count / in_year) as u16, days_max: days_max as u16 })
    }

    /// The same for a value whose unit has a field of its own. A unit that is a code or a placeholder is left out.
    pub fn with_unit(value: &str, unit: &str) -> Option<Self> {
        let unit = if unit.contains(char::is_numeric) { "" } else { unit };
        Self::read(&format!("{value}{unit}")).or_else(|| Self::read(value))
    }

    /// Whether this age can cast doubt on any document.
    pub fn is_childs(self) -> bool {
        self.years < GENERATION_YEARS_MIN
    }

    /// Whether a document may be a parent's, given that the patient had this age in that year.
    ///
    /// A resident ID number is if its holder is a generation older than the child. Other documents show no birth
    /// date, so an infant's are all in doubt, except for a birth certificate.
    pub fn suggests_parent(self, document: &Identifier, year: Option<u16>) -> bool {
        if document.defect().is_some() || !may_be_of_parent(document, None) {
            return false;
        }
        match first_year_as_parent(document).zip(year) {
            Some((first, year)) => self.is_childs() && year.saturating_sub(self.years) >= first,
            None => self.years < INFANT_YEARS,
        }
    }
}

//! How a figure follows from measures, and how its values add up.

use strum::IntoStaticStr;

use super::figures::FIGURES;
use super::words::{Missing, Question, Words};
use crate::features::measures::{Measure, Measures, Source};

/// A rate with a smaller denominator is not ranked.
const RANKED_MIN: u64 = 10;
const ALL_PERCENT: u64 = 10_000;

/// Measures to add. Here `RepeatedWithReason` excludes `RepeatedExempt`, so that no outcome is part of another.
pub(super) type Sum = &'static [Measure];

/// `None` unless every measure is known.
pub(super) fn sum(cell: &Measures, measures: &[Measure]) -> Option<u64> {
    measures.iter().try_fold(0, |total: u64, measure| {
        let exempt = || Some(cell.get(Measure::RepeatedExempt)?.min(cell.get(Measure::RepeatedWithReason)?));
        Some(total.saturating_add(match measure {
            Measure::RepeatedWithReason => cell.get(*measure)? - exempt()?,
            Measure::RepeatedExempt => exempt()?,
            _ => cell.get(*measure)?,
        }))
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Formula {
    Count(Sum),
    Money(Sum),
    Share(Sum, Sum),
    Ratio(Sum, Sum),
}

/// All but `Count` are in hundredths: of a yuan, of a per cent, and of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[non_exhaustive]
pub enum Unit {
    Count,
    Fen,
    Percent,
    Ratio,
}

impl Unit {
    pub fn code(self) -> &'static str {
        self.into()
    }

    pub fn format(self, value: u64) -> String {
        match self {
            Self::Count => value.to_string(),
            Self::Fen | Self::Ratio => format!("{}.{:02}", value / 100, value % 100),
            Self::Percent => Self::Ratio.format(value) + "%",
        }
    }

    /// Rounds to the nearest hundredth, but a share is 0 or 100 % only if it is exactly that.
    fn quotient(self, part: u64, whole: u64) -> Option<u64> {
        let scale = if self == Self::Percent { ALL_PERCENT } else { 100 };
        let rounded = (u128::from(part) * u128::from(scale) + u128::from(whole / 2)).checked_div(whole.into())?;
        let value = u64::try_from(rounded).unwrap_or(u64::MAX);
        Some(if self == Self::Percent && (1..whole).contains(&part) { value.clamp(1, ALL_PERCENT - 1) } else { value })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[non_exhaustive]
pub enum Direction {
    High,
    Low,
}

impl Direction {
    pub fn code(self) -> &'static str {
        self.into()
    }

    /// Orders values from flawless, which is 0, to worst. Only shares are bad when low.
    pub(super) fn badness(self, value: u64) -> u64 {
        if self == Self::High { value } else { ALL_PERCENT.saturating_sub(value) }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Figure {
    pub code: &'static str,
    pub question: Question,
    pub unit: Unit,
    /// Only figures with a direction are ranked.
    pub bad: Option<Direction>,
    /// It is a column of its question's table. The others are details.
    pub headline: bool,
    pub name: Words,
    pub definition: Words,
    numerator: Sum,
    /// Empty unless it is a rate.
    denominator: Sum,
}

/// A figure of one site or area in one month.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Value {
    pub value: Result<u64, Missing>,
    /// A rate's numerator and denominator.
    pub terms: Option<(u64, u64)>,
    /// How many sites it covers.
    pub sites: u32,
    /// The denominator is too small for a ranking.
    pub few: bool,
    /// It includes a statement that was made too early to cover the period.
    pub stale: bool,
    /// It includes a count that is only a lower bound.
    pub partial: bool,
}

impl Value {
    pub(super) const fn missing(reason: Missing) -> Self {
        Self { value: Err(reason), terms: None, sites: 0, few: false, stale: false, partial: false }
    }
}

impl Figure {
    pub(super) const fn new(
        code: &'static str,
        question: Question,
        formula: Formula,
        name: Words,
        definition: Words,
    ) -> Self {
        let (unit, numerator, denominator): (Unit, Sum, Sum) = match formula {
            Formula::Count(sum) => (Unit::Count, sum, &[]),
            Formula::Money(sum) => (Unit::Fen, sum, &[]),
            Formula::Share(part, whole) => (Unit::Percent, part, whole),
            Formula::Ratio(part, whole) => (Unit::Ratio, part, whole),
        };
        Self { code, question, unit, bad: None, headline: true, name, definition, numerator, denominator }
    }

    pub(super) const fn detail(self) -> Self {
        Self { headline: false, ..self }
    }

    pub(super) const fn bad_if(self, direction: Direction) -> Self {
        Self { bad: Some(direction), ..self }
    }

    /// A figure's index in [`FIGURES`].
    pub fn position(code: &str) -> Option<usize> {
        FIGURES.iter().position(|it| it.code == code)
    }

    /// The least trustworthy source among its measures.
    pub fn source(&self) -> Source {
        self.measures().map(Measure::source).min().unwrap_or(Source::Ledger)
    }

    pub fn of(&self, cell: &Measures) -> Option<u64> {
        self.at_site(cell)?.value.ok()
    }

    pub(super) fn measures(&self) -> impl Iterator<Item = Measure> {
        self.numerator.iter().chain(self.denominator).copied()
    }

    /// It is counted for a whole node, at that node's first site.
    pub(super) fn is_per_node(&self) -> bool {
        matches!(self.numerator, [Measure::KeyRequests | Measure::RecordsWritten])
    }

    /// `None` unless both terms are known.
    pub(crate) fn at_site(&self, cell: &Measures) -> Option<Value> {
        let (part, whole) = (sum(cell, self.numerator)?, sum(cell, self.denominator)?);
        Some(self.value(if self.unit == Unit::Percent { part.min(whole) } else { part }, whole))
    }

    /// Adds the terms of two values, and ignores a value that has none.
    pub(super) fn add(&self, one: Value, other: Value) -> Value {
        let terms = |it: Value| it.terms.map_or(it.value.map(|count| (count, 0)), Ok);
        match (terms(one), terms(other)) {
            (Ok(a), Ok(b)) => Value {
                sites: one.sites + other.sites,
                stale: one.stale || other.stale,
                partial: one.partial || other.partial,
                ..self.value(a.0.saturating_add(b.0), a.1.saturating_add(b.1))
            },
            (Ok(_), Err(_)) => one,
            (Err(_), Ok(_)) => other,
            (Err(a), Err(b)) => Value::missing(a.min(b)),
        }
    }

    fn value(&self, part: u64, whole: u64) -> Value {
        let is_rate = !self.denominator.is_empty();
        Value {
            value: if is_rate { self.unit.quotient(part, whole).ok_or(Missing::NoCases) } else { Ok(part) },
            terms: is_rate.then_some((part, whole)),
            sites: 1,
            few: (1..RANKED_MIN).contains(&whole),
            stale: false,
            partial: false,
        }
    }
}

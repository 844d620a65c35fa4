//! Parses and validates a document of quality rules.

use std::collections::BTreeSet;

use serde::Deserialize;
use toml::Spanned;

use super::laterality::Problem;
use super::naming::{Field, Naming};
use super::series::Filter;
use super::thickness::Limit;
use super::{Attribute, Check, Severity};
use crate::cause::cause;
use crate::text::{LineError, parse_toml};

const RULES_MAX: usize = 200;
const LIST_ENTRIES_MAX: usize = 64;
const TEXT_CHARACTERS_MAX: usize = 64;
const THICKNESS_MM: std::ops::RangeInclusive<f64> = 0.1..=100.0;
const DEFAULT_AREA_PERCENT: u8 = 50;

/// The modalities that acquire images. Any other code in a rule is a mistake, such as `MRI` or `DR`.
const MODALITIES: [&str; 23] = [
    "BMD", "CR", "CT", "DX", "ES", "GM", "IO", "IVOCT", "IVUS", "MG", "MR", "NM", "OCT", "OP", "OPT", "OT", "PT", "PX",
    "RF", "SM", "US", "XA", "XC",
];

/// The rules of one level.
#[derive(Clone, Debug, Default)]
pub struct Rules(Vec<Rule>);

#[derive(Clone, Debug)]
pub(super) struct Rule {
    pub id: String,
    pub check: Check,
    pub severity: Severity,
    pub filter: Filter,
    pub test: Test,
}

/// A check with its parameters. `above_percent` is the share of a series' images that is tolerated.
#[derive(Clone, Debug)]
pub(super) enum Test {
    RequiredAttributes { attributes: Vec<Attribute>, originals_only: bool },
    SliceThickness(Limit),
    SliceGaps { above_percent: u8 },
    Duplicates { above_percent: u8 },
    Laterality(Option<Problem>),
    ProtocolName(Naming),
    BlankPixels { above_percent: u8 },
    SaturatedPixels { above_percent: u8, area_percent: u8 },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    #[serde(default)]
    rule: Vec<Entry>,
}

type Key<T> = Option<Spanned<T>>;
type List = Key<Vec<Spanned<String>>>;

/// One `[[rule]]`. A check takes its parameters out, so that any that remain belong to another check.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    id: Spanned<String>,
    check: Spanned<String>,
    severity: Spanned<String>,
    modalities: List,
    body_parts: List,
    descriptions: List,
    attributes: List,
    originals_only: Key<bool>,
    above_mm: Key<f64>,
    at_least_mm: Key<f64>,
    thinnest_series: Key<bool>,
    above_percent: Key<i64>,
    area_percent: Key<i64>,
    problem: Key<Problem>,
    field: Key<Field>,
    patterns: List,
    words: List,
}

/// A cause, and the byte offset that it concerns.
type Fault = (usize, String);

fn fault<T>(at: &Spanned<T>, cause: impl Into<String>) -> Fault {
    (at.span().start, cause.into())
}

impl Rules {
    pub fn parse(text: &str) -> Result<Self, LineError> {
        let document: Document = parse_toml(text)?;
        Self::of(document.rule).map_err(|(offset, cause)| LineError::at(text, offset, cause))
    }

    fn of(entries: Vec<Entry>) -> Result<Self, Fault> {
        if let Some(entry) = entries.get(RULES_MAX) {
            return Err(fault(&entry.id, cause!("a document can have at most {} rules", RULES_MAX)));
        }
        let mut ids = BTreeSet::new();
        let rules = entries.into_iter().map(|entry| match ids.insert(entry.id.get_ref().clone()) {
            true => entry.into_rule(),
            false => Err(fault(&entry.id, "an earlier rule has the same id; rename one of them")),
        });
        rules.collect::<Result<_, _>>().map(Self)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Rule> {
        self.0.iter()
    }
}

impl Entry {
    fn into_rule(mut self) -> Result<Rule, Fault> {
        let id = self.id.get_ref().clone();
        let is_valid = |it: char| it.is_alphanumeric() || matches!(it, '-' | '_' | '.');
        if !(1..=TEXT_CHARACTERS_MAX).contains(&id.chars().count()) || !id.chars().all(is_valid) {
            let cause = cause!("the id must be 1 to {} letters, digits, '-', '_' or '.'", TEXT_CHARACTERS_MAX);
            return Err(fault(&self.id, cause));
        }
        let severity = match self.severity.get_ref().as_str() {
            "warning" => Severity::Warning,
            "fail" => Severity::Fail,
            _ => return Err(fault(&self.severity, "the severity must be \"warning\" or \"fail\"")),
        };
        let filter = Filter {
            modalities: list(self.modalities.take(), modality)?,
            body_parts: list(self.body_parts.take(), upper_case)?,
            descriptions: list(self.descriptions.take(), upper_case)?,
        };
        let (check, test) = self.test()?;
        match self.unused_key() {
            Some((offset, key)) => Err((offset, cause!("the check {} has no parameter {}", check.name(), key))),
            None => Ok(Rule { id, check, severity, filter, test }),
        }
    }

    fn test(&mut self) -> Result<(Check, Test), Fault> {
        let mut above_percent = || percent(self.above_percent.take(), 0);
        Ok(match self.check.get_ref().as_str() {
            "slice-gaps" => (Check::SliceGaps, Test::SliceGaps { above_percent: above_percent()? }),
            "duplicates" => (Check::Duplicates, Test::Duplicates { above_percent: above_percent()? }),
            "blank-pixels" => (Check::BlankPixels, Test::BlankPixels { above_percent: above_percent()? }),
            "saturated-pixels" => {
                let above_percent = above_percent()?;
                let area_percent = percent(self.area_percent.take(), DEFAULT_AREA_PERCENT)?;
                (Check::SaturatedPixels, Test::SaturatedPixels { above_percent, area_percent })
            }
            "required-attributes" => (Check::RequiredAttributes, self.required_attributes()?),
            "slice-thickness" => (Check::SliceThickness, Test::SliceThickness(self.limit()?)),
            "laterality" => (Check::Laterality, Test::Laterality(self.problem.take().map(Spanned::into_inner))),
            "protocol-name" => (Check::ProtocolName, Test::ProtocolName(self.naming()?)),
            other => {
                let known = "required-attributes, slice-thickness, slice-gaps, duplicates, laterality, protocol-name, \
                             blank-pixels or saturated-pixels";
                return Err(fault(&self.check, cause!("unknown check {}; use {}", format!("{other:?}"), known)));
            }
        })
    }

    fn required_attributes(&mut self) -> Result<Test, Fault> {
        let attributes = list(self.attributes.take(), attribute)?;
        if attributes.is_empty() {
            return Err(fault(&self.check, "this check needs a list of attributes"));
        }
        Ok(Test::RequiredAttributes { attributes, originals_only: flag(self.originals_only.take()) })
    }

    fn limit(&mut self) -> Result<Limit, Fault> {
        let (mm, is_allowed) = match (self.above_mm.take(), self.at_least_mm.take()) {
            (Some(mm), None) => (mm, true),
            (None, Some(mm)) => (mm, false),
            _ => return Err(fault(&self.check, "this check needs either above_mm or at_least_mm")),
        };
        if !THICKNESS_MM.contains(mm.get_ref()) {
            let (least, most) = THICKNESS_MM.into_inner();
            return Err(fault(&mm, cause!("the thickness must be between {} and {} mm", least, most)));
        }
        Ok(Limit { mm: mm.into_inner() as f32, is_allowed, thinnest_series: flag(self.thinnest_series.take()) })
    }

    fn naming(&mut self) -> Result<Naming, Fault> {
        let (patterns, words) = (list(self.patterns.take(), upper_case)?, list(self.words.take(), upper_case)?);
        if patterns.is_empty() && words.is_empty() {
            return Err(fault(&self.check, "this check needs patterns or words"));
        }
        Ok(Naming { field: self.field.take().map_or(Field::ProtocolName, Spanned::into_inner), patterns, words })
    }

    fn unused_key(&self) -> Option<(usize, &'static str)> {
        fn at<T>(key: &Key<T>, name: &'static str) -> Option<(usize, &'static str)> {
            key.as_ref().map(|value| (value.span().start, name))
        }
        let keys = [
            at(&self.attributes, "attributes"),
            at(&self.originals_only, "originals_only"),
            at(&self.above_mm, "above_mm"),
            at(&self.at_least_mm, "at_least_mm"),
            at(&self.thinnest_series, "thinnest_series"),
            at(&self.above_percent, "above_percent"),
            at(&self.area_percent, "area_percent"),
            at(&self.problem, "problem"),
            at(&self.field, "field"),
            at(&self.patterns, "patterns"),
            at(&self.words, "words"),
        ];
        keys.into_iter().flatten().min()
    }
}

fn flag(key: Key<bool>) -> bool {
    key.is_some_and(Spanned::into_inner)
}

/// Nothing exceeds 100 percent, so such a rule would never apply.
fn percent(key: Key<i64>, default: u8) -> Result<u8, Fault> {
    let Some(value) = key else { return Ok(default) };
    let valid = u8::try_from(*value.get_ref()).ok().filter(|percent| *percent < 100);
    valid.ok_or_else(|| fault(&value, "the percentage must be between 0 and 99"))
}

fn list<T>(key: List, parse: fn(&str) -> Result<T, String>) -> Result<Vec<T>, Fault> {
    let Some(list) = key else { return Ok(Vec::new()) };
    if !(1..=LIST_ENTRIES_MAX).contains(&list.get_ref().len()) {
        return Err(fault(&list, cause!("a list must have 1 to {} entries", LIST_ENTRIES_MAX)));
    }
    let entry = |text: &Spanned<String>| match text.get_ref().trim() {
        entry if (1..=TEXT_CHARACTERS_MAX).contains(&entry.chars().count()) => {
            parse(entry).map_err(|cause| fault(text, cause))
        }
        _ => Err(fault(text, cause!("an entry must have 1 to {} characters", TEXT_CHARACTERS_MAX))),
    };
    list.get_ref().iter().map(entry).collect()
}

fn upper_case(text: &str) -> Result<String, String> {
    Ok(text.to_uppercase())
}

fn modality(text: &str) -> Result<String, String> {
    let known = Some(text.to_uppercase()).filter(|code| MODALITIES.contains(&code.as_str()));
    known.ok_or_else(|| cause!("unknown modality {}; use one of {}", format!("{text:?}"), MODALITIES.join(", ")))
}

fn attribute(text: &str) -> Result<Attribute, String> {
    text.parse().map_err(|_| {
        let known: Vec<&str> = Attribute::ALL.iter().map(|it| it.keyword()).collect();
        cause!("unknown attribute {}; use one of {}", format!("{text:?}"), known.join(", "))
    })
}

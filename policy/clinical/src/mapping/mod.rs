//! Maps orders and studies to catalogue items. Whatever is not certain is reported with suggestions, never guessed.

pub(crate) mod anatomy;
mod asides;
mod billing;
mod code_table;
mod coded_order;
mod folding;
mod index;
mod levels;
mod lexicon;
mod lines;
pub(crate) mod message_modality;
mod national;
mod neck_nodes;
mod notes;
mod one_side;
mod order;
mod parts;
mod phrase;
mod pinyin;
mod second_scans;
mod selection;
mod series;
pub(crate) mod study;
#[cfg(test)]
mod tests;
pub(crate) mod usual;
mod vocabulary;

use std::convert::Infallible;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::catalogue::{Catalogue, Item, Side, modality_code};

pub(crate) use self::anatomy::Anatomy;
pub(crate) use self::code_table::COLUMNS as CODE_COLUMNS;
pub use self::code_table::code_table;
pub use self::coded_order::with_national_code;
pub(crate) use self::folding::narrow;
pub use self::folding::normalise;
pub(crate) use self::index::Index;
pub use self::parts::{fees, map_parts, parts};
pub(crate) use self::phrase::Phrase;
pub use self::study::map_study;

/// Changes whenever the rules may map a stored study differently, so that nodes map their studies again.
pub const RULES_VERSION: &[u8] = b"5";

/// Items or suggestions in one [`Mapping`].
pub const ITEMS_MAX: usize = 8;

/// Why a mapping is uncertain. The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Doubt {
    NoDescription,
    NoMatch,
    Ambiguous,
    SideMissing,
    /// The texts and the DICOM attributes contradict each other.
    Conflict,
}

impl Doubt {
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Item codes. The order of variants and fields is part of the disk format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mapping {
    /// Empty if the site has confirmed that no item applies.
    Items(Vec<String>),
    Uncertain {
        doubt: Doubt,
        suggestions: Vec<String>,
    },
}

impl Mapping {
    fn certain(items: &[&Item]) -> Self {
        match distinct_codes(items, ITEMS_MAX + 1) {
            codes if codes.len() <= ITEMS_MAX => Self::Items(codes),
            _ => Self::uncertain(Doubt::Ambiguous, items),
        }
    }

    fn uncertain(doubt: Doubt, suggestions: &[&Item]) -> Self {
        Self::Uncertain { doubt, suggestions: distinct_codes(suggestions, ITEMS_MAX) }
    }
}

fn distinct_codes(items: &[&Item], limit: usize) -> Vec<String> {
    items.iter().fold(Vec::new(), |mut codes, item| {
        if codes.len() < limit && !codes.contains(&item.code) {
            codes.push(item.code.clone());
        }
        codes
    })
}

/// The items whose code, name or alias is the text.
fn named<'a>(catalogue: &'a Catalogue, text: &str) -> Vec<&'a Item> {
    match catalogue.item(text.chars().map(narrow).collect::<String>().trim()) {
        Some(item) => vec![item],
        None => catalogue.index.named(&normalise(text)).iter().map(|at| &catalogue.items()[*at]).collect(),
    }
}

/// Maps an order, which is certain only if all of its [parts](map_parts) are.
pub fn map_order(catalogue: &Catalogue, text: &str) -> Mapping {
    let Ok(parts) = map_parts(catalogue, text, |_| Ok::<_, Infallible>(None));
    combine(catalogue, text, &parts)
}

/// An order's mapping, given those of its parts.
pub fn combine(catalogue: &Catalogue, text: &str, parts: &[(String, Mapping)]) -> Mapping {
    let item = |(_, mapping): &(String, Mapping)| match mapping {
        Mapping::Items(codes) => catalogue.item(codes.first()?),
        Mapping::Uncertain { .. } => None,
    };
    match (parts, parts.iter().map(item).collect::<Option<Vec<_>>>()) {
        ([(_, only)], _) => only.clone(),
        (_, Some(items)) => Mapping::certain(&items),
        (_, None) => match map_name(catalogue, text) {
            Mapping::Items(suggestions) => Mapping::Uncertain { doubt: Doubt::Ambiguous, suggestions },
            uncertain => uncertain,
        },
    }
}

/// Those of an uncertain order's suggestions that examine its body part and side. Their studies are related to it.
pub fn related_items<'a>(catalogue: &'a Catalogue, text: &str, suggestions: &[String]) -> Vec<&'a Item> {
    let (phrase, coded) = (Phrase::parse(text), national::items_with(catalogue, text));
    let is_related = |item: &&Item| {
        let is_other_side = item.laterality.excludes(phrase.whole.side) && phrase.whole.side.excludes(item.laterality);
        coded.iter().any(|it| it.code == item.code)
            || (!is_other_side && phrase.terms().any(|term| item.anatomy.may_be_called(term)))
    };
    suggestions.iter().filter_map(|code| catalogue.item(code)).filter(is_related).collect()
}

/// Maps an item's code, name or alias, or else a description.
fn map_name(catalogue: &Catalogue, text: &str) -> Mapping {
    if let [item] = named(catalogue, text)[..] {
        return Mapping::certain(&[item]);
    }
    if normalise(text).is_empty() {
        return Mapping::uncertain(Doubt::NoDescription, &[]);
    }
    let words = billing::without_remarks(text);
    let phrase = Phrase::parse(&words);
    let selected = selection::select(catalogue, &phrase, None).or_else(|doubt| {
        // Numbering, windows and planes do not change a CT or MR order. A Latin text with numbers may be a code.
        let is_lenient =
            doubt == Doubt::NoMatch && !text.is_ascii() && matches!(phrase.whole.modality, Some("CT" | "MR"));
        if is_lenient { selection::select(catalogue, &Phrase::parse_scanner(&words), None) } else { Err(doubt) }
    });
    match (selected, named(catalogue, text)) {
        (_, namesakes) if !namesakes.is_empty() => Mapping::uncertain(Doubt::Ambiguous, &namesakes),
        (Ok(items), _)
            if one_side::is_one_sided(text) && (phrase.whole.side == Side::Both || has_both_sides(&items)) =>
        {
            Mapping::uncertain(Doubt::SideMissing, &selection::suggest(catalogue, &phrase, None))
        }
        (Ok(items), _) => Mapping::certain(&items),
        (Err(doubt), _) => Mapping::uncertain(doubt, &selection::suggest(catalogue, &phrase, None)),
    }
}

fn has_both_sides(items: &[&Item]) -> bool {
    let is_both = |item: &&Item| {
        item.laterality == Side::Both || (item.laterality == Side::None && item.anatomy.implies_both_sides())
    };
    items.iter().any(is_both)
}

/// The codes of the items that a text most likely means, best first, for a person to choose from: at most `limit`
/// and [`ITEMS_MAX`]. `modality` is a DICOM modality, or empty if it is unknown.
pub fn suggest(catalogue: &Catalogue, text: &str, modality: &str, limit: usize) -> Vec<String> {
    let mut phrase = Phrase::parse_scanner(text);
    if let Some(code) = modality_code(modality) {
        (phrase.whole.modality, phrase.whole.has_several_modalities) = (Some(code), false);
    }
    let mut items = named(catalogue, text);
    items.extend(selection::select(catalogue, &phrase, None).unwrap_or_default());
    items.extend(selection::suggest(catalogue, &phrase, None));
    items.retain(|item| modality.trim().is_empty() || item.has_modality(modality));
    distinct_codes(&items, limit.min(ITEMS_MAX))
}

//! Finds the items that national codes stand for, and compares them with names.

use super::billing::mentions;
use super::lines::{Line, RESERVATIONS, VARIANTS};
use super::narrow;
use super::order::Order;
use super::phrase::{Kind, Phrase, Term};
use crate::catalogue::national::resembles_code;
use crate::catalogue::{Catalogue, Contrast, Item, Side};

/// The standard gives each of these two meanings, whichever of them a catalogue lists.
const AMBIGUOUS: [&str; 2] = ["BP0KZZZZA", "BQ2FZUZZZ"];
/// A longer name may not have been read completely.
const NAME_BYTES_MAX: usize = 512;

/// One code, or several that make up one item.
pub(super) struct Coded<'a> {
    pub codes: Vec<String>,
    /// What they may mean: exactly one item if they are certain.
    pub items: Vec<&'a Item>,
    pub is_certain: bool,
}

pub(super) fn canonical(code: &str) -> String {
    code.trim().chars().map(|c| narrow(c).to_ascii_uppercase()).collect()
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !narrow(c).is_ascii_alphanumeric())
}

/// The items that have a code, alone or with others.
pub(super) fn items_with<'a>(catalogue: &'a Catalogue, code: &str) -> Vec<&'a Item> {
    catalogue.index.coded(&canonical(code)).iter().map(|at| &catalogue.items()[*at]).collect()
}

pub(super) fn is_listed(catalogue: &Catalogue, code: &str) -> bool {
    !catalogue.index.coded(&canonical(code)).is_empty()
}

/// Groups canonical codes by item. The item that uses most of them wins, so two projections are one examination.
pub(super) fn resolve(catalogue: &Catalogue, mut pending: Vec<String>) -> Vec<Coded<'_>> {
    let mut found = Vec::new();
    while let Some(first) = pending.first().cloned() {
        let mut items = items_with(catalogue, &first);
        let is_usable = |code: &String| pending.contains(code) && !AMBIGUOUS.contains(&code.as_str());
        let entries = items.iter().flat_map(|item| &item.national_codes);
        let complete = entries.filter(|entry| entry.contains(&first) && entry.iter().all(is_usable));
        let longest: Option<Vec<String>> = complete.max_by_key(|entry| entry.len()).cloned();
        if let Some(codes) = &longest {
            let is_same = |entry: &Vec<String>| entry.len() == codes.len() && codes.iter().all(|it| entry.contains(it));
            items.retain(|item| item.national_codes.iter().any(is_same));
        }
        let is_certain = longest.is_some() && items.len() == 1;
        let codes = longest.unwrap_or_else(|| vec![first]);
        pending.retain(|it| !codes.contains(it));
        found.push(Coded { codes, items, is_certain });
    }
    found
}

/// The items of those codes that are unambiguous.
pub(super) fn certain_items<'a>(catalogue: &'a Catalogue, codes: &[String]) -> Vec<&'a Item> {
    let found = resolve(catalogue, codes.iter().map(|it| canonical(it)).collect());
    found.into_iter().filter(|it| it.is_certain).flat_map(|it| it.items).collect()
}

/// The standard has one code for an enhanced scan, with or without a plain one.
fn is_alike(one: Contrast, other: Contrast) -> bool {
    (one == Contrast::Plain) == (other == Contrast::Plain)
}

/// Whether a name's item is the code's, or says more than the code can, as a low-dose chest CT does.
pub(super) fn refines(catalogue: &Catalogue, named: &Item, coded: &Item) -> bool {
    let terms = |item: &Item| Phrase::parse(&item.name).whole.terms;
    named.modality == coded.modality
        && (catalogue.covers(named, coded)
            || (named.laterality.union(coded.laterality) == named.laterality
                && is_alike(named.contrast, coded.contrast)
                && terms(coded).is_subset(&terms(named))))
}

/// Whether a name that maps to no item by itself says nothing against this one.
pub(super) fn may_describe(catalogue: &Catalogue, name: &str, item: &Item) -> bool {
    let is_mentioned = |term: &Term| {
        matches!(term.kind, Kind::Unknown | Kind::Processing)
            || (term.name == "agent" && item.contrast != Contrast::Plain)
            || item.anatomy.may_be_called(term)
            || catalogue.index.mentioning(term).iter().any(|at| catalogue.items()[*at].code == item.code)
    };
    let agrees = |text: &String| {
        let line = Line::new(',', text);
        let clause = &line.words;
        let is_other = clause.has_several_modalities
            || (line.has_method() && line.has_unknown_place())
            || (clause.has(Kind::Unknown) && (mentions(text, VARIANTS) || text.contains('位')));
        !is_other
            && clause.modality.is_none_or(|it| item.modality == it)
            && clause.contrast.is_none_or(|it| is_alike(it, item.contrast))
            && (matches!((clause.side, item.laterality), (Side::None, _) | (Side::Both, Side::None))
                || clause.side == item.laterality)
            && clause.terms.iter().all(is_mentioned)
    };
    name.len() <= NAME_BYTES_MAX
        && !mentions(name, RESERVATIONS)
        && !words(name).any(resembles_code)
        && Order::read(name).entries().iter().all(agrees)
}

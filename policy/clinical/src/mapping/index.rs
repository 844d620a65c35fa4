//! Finds items by name, by national code and by the terms of their names. It is built once, when a catalogue is parsed.

use std::collections::{BTreeMap, BTreeSet};

use super::normalise;
use super::phrase::{Phrase, Term};
use crate::catalogue::Item;

/// All lists hold positions in the catalogue, in ascending order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Index {
    by_name: BTreeMap<String, Vec<usize>>,
    by_national_code: BTreeMap<String, Vec<usize>>,
    by_terms: BTreeMap<BTreeSet<Term>, Vec<usize>>,
    by_term: BTreeMap<Term, Vec<usize>>,
    /// For each item, the number of terms in its name.
    sizes: Vec<usize>,
}

fn add<K: Ord>(map: &mut BTreeMap<K, Vec<usize>>, key: K, at: usize) {
    let positions = map.entry(key).or_default();
    if positions.last() != Some(&at) {
        positions.push(at);
    }
}

impl Index {
    pub(crate) fn new(items: &[Item]) -> Self {
        let mut index = Self::default();
        for (at, item) in items.iter().enumerate() {
            let (body_part, mut size) = (Phrase::parse(&item.body_part).whole.terms, None);
            for name in [&item.name, &item.name_en].into_iter().chain(&item.aliases) {
                let key = normalise(name);
                if key.is_empty() {
                    continue;
                }
                add(&mut index.by_name, key, at);
                let terms = Phrase::parse(name).whole.terms;
                size.get_or_insert(terms.len());
                // The body part alone never names an item: 垂体MR with the body part 头部 is not an MR of the head.
                if !terms.iter().any(|term| term.shape().is_some()) && (*name == item.name || !terms.is_empty()) {
                    index.add_terms(terms.union(&body_part).cloned().collect(), at);
                }
                if terms.iter().any(|term| term.shape().is_some() || !term.is_known()) || body_part.is_empty() {
                    index.add_terms(terms, at);
                }
            }
            item.national_codes.iter().flatten().for_each(|code| add(&mut index.by_national_code, code.clone(), at));
            index.sizes.push(size.unwrap_or_default());
        }
        index
    }

    fn add_terms(&mut self, terms: BTreeSet<Term>, at: usize) {
        if !terms.is_empty() {
            terms.iter().for_each(|term| add(&mut self.by_term, term.clone(), at));
            add(&mut self.by_terms, terms, at);
        }
    }

    /// The items with this normalised name or alias.
    pub(crate) fn named(&self, key: &str) -> &[usize] {
        self.by_name.get(key).map_or(&[], Vec::as_slice)
    }

    /// The items with this upper-case national code.
    pub(super) fn coded(&self, code: &str) -> &[usize] {
        self.by_national_code.get(code).map_or(&[], Vec::as_slice)
    }

    /// The items that have a name with exactly these terms.
    pub(super) fn described_by(&self, terms: &BTreeSet<Term>) -> &[usize] {
        self.by_terms.get(terms).map_or(&[], Vec::as_slice)
    }

    /// The items that have this term in any name.
    pub(super) fn mentioning(&self, term: &Term) -> &[usize] {
        self.by_term.get(term).map_or(&[], Vec::as_slice)
    }

    pub(super) fn size(&self, at: usize) -> usize {
        self.sizes[at]
    }
}

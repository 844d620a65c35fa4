//! Decides whether the critical findings that were raised for a study are the ones that an impression names.

use std::collections::BTreeSet;

use super::lexicon::{fold, is_whole_word, sentences};
use super::{CriticalFinding, critical_findings};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Half {
    Left,
    Right,
}

const SIDE_WORDS: [(&str, &[Half]); 3] = [
    ("左|left", &[Half::Left]),
    ("右|right", &[Half::Right]),
    ("双|两侧|两肺|bilateral|both", &[Half::Left, Half::Right]),
];
/// An approximation, and the directions of a shift.
const NOT_SIDES: [&str; 7] = ["左右", "向左", "向右", "左移", "右移", "左偏", "右偏"];

/// The sides that a folded text names, in its order.
fn named_sides(text: &str) -> Vec<&'static [Half]> {
    let mut text = text.replace("左右侧", "双侧");
    for phrase in NOT_SIDES {
        text = text.replace(phrase, " ");
    }
    let mut found = Vec::new();
    for (words, halves) in SIDE_WORDS {
        for word in words.split('|') {
            for (at, _) in text.match_indices(word) {
                if !word.is_ascii() || is_whole_word(&text, at..at + word.len()) {
                    found.push((at, halves));
                }
            }
        }
    }
    found.sort_unstable();
    found.into_iter().map(|(_, halves)| halves).collect()
}

/// Whether a listed finding was raised for every side on which the impression names it. `raised` has the texts that it
/// was raised with. Each counts for the first side that it names, and one that names none counts for neither.
pub fn is_raised_as_concluded(listed: &CriticalFinding, raised: &[&str], impression: &str) -> bool {
    let mut covered: BTreeSet<Half> = BTreeSet::new();
    for text in raised {
        let sides = named_sides(&fold(text));
        covered.extend(sides.first().copied().unwrap_or_default());
    }
    let impression = fold(impression);
    let mut naming: Vec<&str> = sentences(&impression).map(|(_, sentence)| sentence).collect();
    naming.retain(|sentence| !critical_findings(sentence, std::slice::from_ref(listed)).is_empty());
    if naming.is_empty() {
        naming.push(&impression);
    }
    let mut concluded = naming.into_iter().flat_map(named_sides).flatten();
    !raised.is_empty() && concluded.all(|half| covered.contains(half))
}

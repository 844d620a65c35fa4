//! Decides whether the declared character set fits an object's bytes and, if not, which set does.
//!
//! The text is decoded as GB18030, UTF-8 and Latin-1, and [`super::plausibility`] scores the three results. Latin-1 is
//! the factory setting of most modalities and accepts any bytes, so declaring it proves little. A multi-byte
//! declaration that decodes without error is strong evidence. Undeclared Korean, Japanese and Big5 cannot be told from
//! GBK and need the operator's setting for the sender.

use super::decode::{ESC, TextKind};
use super::history::Observation;
use super::plausibility;
use super::repertoire::CharacterSet::{self, Ascii, Gb18030, Latin1, Utf8};
use super::repertoire::{CharacterSets, Declaration};
use super::{CharsetPolicy, CharsetVerdict};

/// Text kept as evidence for one object, in bytes; only values that are not plain ASCII count.
pub const SAMPLE_BYTES_MAX: usize = 16 << 10;

/// The difference in cost at which one decoding is clearly better than another.
const CLEAR_LEAD: u32 = 12;

/// The lead that UTF-8 needs over a GB18030 declaration that decodes without error. A name of up to three characters,
/// one of them rare, cannot reach it.
const OVERRULING_LEAD: u32 = 24;

/// Values of this length may have been cut at a field's limit (16 bytes for SH), in the middle of a character.
const TRUNCATED_BYTES_MIN: usize = 15;

/// UTF-8 characters that cannot be an accident in text of another set.
const UTF8_CHARACTERS_MIN: usize = 4;

/// A decoding with fewer valid characters than this for each invalid one has failed.
const VALID_PER_INVALID_MIN: usize = 3;

/// Values of an object's text elements that are not plain ASCII.
#[derive(Debug, Default)]
pub struct Samples {
    values: Vec<(Vec<u8>, TextKind)>,
    bytes: usize,
    has_replacements: bool,
}

/// A UTF-8 value with `?` for each byte of U+FFFD, if it has any. The sender lost those characters earlier, so they are no
/// evidence for or against a set.
fn mask_replacements(value: &[u8]) -> Option<Vec<u8>> {
    let text = value.utf8_chunks().next()?.valid();
    let rest = &value[text.len()..];
    let is_utf8 = rest.is_empty() || (text.len() + 2 >= TRUNCATED_BYTES_MIN && rest.trim_ascii_end().len() <= 2);
    (is_utf8 && text.contains(char::REPLACEMENT_CHARACTER))
        .then(|| [text.replace(char::REPLACEMENT_CHARACTER, "???").as_bytes(), rest].concat())
}

/// Whether a value is valid UTF-8, except that its last character may be cut off.
fn may_be_utf8(value: &[u8]) -> bool {
    std::str::from_utf8(value.trim_ascii_end()).err().is_none_or(|error| error.error_len().is_none())
}

impl Samples {
    /// Keeps a value if it is of use and there is room.
    pub fn add(&mut self, value: &[u8], kind: TextKind) {
        let masked = mask_replacements(value);
        self.has_replacements |= masked.is_some();
        let value = masked.as_deref().unwrap_or(value);
        let plain = value.is_ascii() && !value.contains(&ESC);
        if plain || self.bytes >= SAMPLE_BYTES_MAX {
            return;
        }
        let value = &value[..value.len().min(SAMPLE_BYTES_MAX - self.bytes)];
        self.bytes += value.len();
        self.values.push((value.to_vec(), kind));
    }

    /// Whether the text proves a declaration of UTF-8 or GB18030 right, and the sender's `setting` wrong. Validity is not
    /// enough: 郑伟 in GBK is valid UTF-8.
    pub(super) fn confirm(&self, declared: &CharacterSets, setting: &CharacterSets) -> bool {
        match (declared.family(), setting.family()) {
            (Some(Utf8), _) if self.values.is_empty() => self.has_replacements,
            (Some(Utf8), None) => is_clearly_utf8(self),
            (Some(Utf8), Some(set)) => {
                let (own, rival) = (self.decode_as(Utf8), self.decode_as(set));
                let is_likelier = own.cost <= rival.cost || (own.is_exact && !rival.is_exact);
                own.characters > 0 && own.invalid == 0 && is_likelier
            }
            (Some(Gb18030), Some(Utf8)) => {
                let (own, rival) = (self.decode_as(Gb18030), self.decode_as(Utf8));
                own.is_exact && rival.invalid > 0 && own.cost < rival.cost
            }
            _ => false,
        }
    }

    /// Whether UTF-8 is declared and no value contradicts that.
    pub(crate) fn fit_declared_utf8(&self, declared: &[u8]) -> bool {
        Declaration::parse(declared).sets().and_then(CharacterSets::family) == Some(Utf8)
            && self.decode_as(Utf8).is_exact
            && !self.any_byte(|byte| *byte == ESC)
    }

    fn any_byte(&self, test: impl Fn(&u8) -> bool) -> bool {
        self.values.iter().flat_map(|(value, _)| value).any(test)
    }

    /// Whether one value is GB18030 and another clearly UTF-8, as when a device copies a worklist's bytes.
    fn are_mixed(&self, declared: CharacterSet) -> bool {
        let alone =
            |sample: &(Vec<u8>, TextKind)| Ranking::of(&Self { values: vec![sample.clone()], ..Self::default() });
        let is_gb18030 = |it: Ranking| it.0[0].set == Gb18030 && it.0[0].is_exact && it.get(Utf8).invalid > 0;
        let is_utf8 = |it: Ranking| {
            let finding = it.finding(if declared == Utf8 { Utf8 } else { Gb18030 });
            it.clear_winner() == Some(Utf8)
                && matches!(finding, Finding::Settled(Decoding { set: Utf8, is_exact: true, .. }))
        };
        let (valid, invalid): (Vec<_>, Vec<_>) = self.values.iter().partition(|(value, _)| may_be_utf8(value));
        !invalid.is_empty()
            && valid.into_iter().map(alone).any(is_utf8)
            && invalid.into_iter().map(alone).any(is_gb18030)
    }

    fn decode_as(&self, set: CharacterSet) -> Decoding {
        let sets = CharacterSets::one(set);
        let mut all =
            Decoding { set, cost: 0, characters: 0, invalid: 0, is_exact: true, is_western: true, has_rare: false };
        for (value, kind) in &self.values {
            let decoded = sets.decode(value, *kind);
            let text = decoded.text.trim_end_matches(['\0', ' ']);
            let is_cut_short = text.ends_with(char::REPLACEMENT_CHARACTER) && value.len() < TRUNCATED_BYTES_MIN;
            all.cost += plausibility::cost(text);
            if set == Utf8 && *kind == TextKind::Name {
                all.cost += plausibility::cost_of_stray_letters(text);
            }
            all.characters += text.chars().filter(|c| !c.is_ascii()).count();
            all.invalid += decoded.malformed + text.chars().filter(|c| ('\u{80}'..='\u{9F}').contains(c)).count();
            all.is_exact &= decoded.malformed == 0 && !is_cut_short;
            all.has_rare |= plausibility::has_rare(text);
            all.is_western &= plausibility::is_western(text);
        }
        all
    }
}

/// How all samples decode in one set.
#[derive(Clone, Copy)]
struct Decoding {
    set: CharacterSet,
    cost: u32,
    /// Characters outside ASCII, and the invalid ones among them.
    characters: usize,
    invalid: usize,
    /// No value has an error, except for truncation at a field's limit.
    is_exact: bool,
    is_western: bool,
    has_rare: bool,
}

/// The decodings of one object in the three sets that detection knows, most plausible first.
struct Ranking([Decoding; 3]);

/// What the bytes and the declaration allow.
enum Finding {
    Settled(Decoding),
    /// A multi-byte declaration decodes without error, but the rival reads better.
    Doubted {
        declared: CharacterSet,
        rival: CharacterSet,
    },
    /// These sets read about equally well; the most plausible is first.
    Open(Vec<CharacterSet>),
}

impl Ranking {
    fn of(samples: &Samples) -> Self {
        let mut decodings = [Gb18030, Utf8, Latin1].map(|set| samples.decode_as(set));
        decodings.sort_by_key(|decoding| decoding.cost);
        Self(decodings)
    }

    fn get(&self, set: CharacterSet) -> Decoding {
        self.0.into_iter().find(|decoding| decoding.set == set).unwrap_or(self.0[0])
    }

    /// The set that the bytes alone prove.
    fn clear_winner(&self) -> Option<CharacterSet> {
        let [best, second, _] = self.0;
        (best.invalid == 0 && second.cost - best.cost >= CLEAR_LEAD).then_some(best.set)
    }

    fn finding(&self, declared: CharacterSet) -> Finding {
        if matches!(declared, Gb18030 | Utf8) && self.get(declared).is_exact {
            return self.check_multi_byte(self.get(declared));
        }
        let [best, second, _] = self.0;
        let close = self.0.iter().filter(|decoding| decoding.invalid == 0 && decoding.cost - best.cost < CLEAR_LEAD);
        let close: Vec<CharacterSet> = close.map(|decoding| decoding.set).collect();
        // Western text that reads best as it is never yields to a sender's habit or a site's default.
        let is_western = best.is_western && best.cost < second.cost;
        // Text that is valid UTF-8 by accident is uncommon; such text with a rare character hardly exists.
        let is_utf8 = best.set == Utf8 && best.is_exact && best.characters > 1 && !best.has_rare && second.has_rare;
        if is_western || is_utf8 || close.len() < 2 { Finding::Settled(best) } else { Finding::Open(close) }
    }

    /// Valid UTF-8 is too rare an accident for its declaration to be overruled by the bytes alone.
    fn check_multi_byte(&self, declared: Decoding) -> Finding {
        let rival = self.get(if declared.set == Utf8 { Gb18030 } else { Utf8 });
        match declared.cost.saturating_sub(rival.cost) {
            lead if lead < CLEAR_LEAD || !rival.is_exact => Finding::Settled(declared),
            lead if lead >= OVERRULING_LEAD && rival.set == Utf8 => Finding::Settled(rival),
            _ => Finding::Doubted { declared: declared.set, rival: rival.set },
        }
    }
}

/// Returns the verdict, and what the object proves about its sender.
pub fn judge(
    declaration: Declaration,
    policy: &CharsetPolicy,
    samples: &Samples,
) -> (CharsetVerdict, Option<Observation>) {
    let sets = declaration.sets().cloned().unwrap_or_else(|| CharacterSets::one(Ascii));
    if samples.values.is_empty() {
        return (CharsetVerdict::Declared { used: sets }, None);
    }
    let declared = declaration.into_text();
    let Some(family) = sets.family().filter(|_| sets.first().stands_alone() || !samples.any_byte(|b| *b == ESC)) else {
        return (judge_other_sets(declared, sets, samples), None);
    };
    if samples.are_mixed(family) {
        return (CharsetVerdict::Detected { declared, used: CharacterSets::mixed() }, None);
    }
    let ranking = Ranking::of(samples);
    let assumed = match ranking.finding(family) {
        Finding::Settled(decoding) => {
            let observation = Observation { declared: declared.clone(), used: CharacterSets::one(decoding.set) };
            let is_proved = ranking.clear_winner() == Some(decoding.set);
            return (settled(declared, sets, decoding), is_proved.then_some(observation));
        }
        Finding::Doubted { declared: set, rival } => choose(policy, &declared, &[set, rival], false),
        Finding::Open(candidates) => choose(policy, &declared, &candidates, true),
    };
    (CharsetVerdict::Assumed { declared, used: CharacterSets::one(assumed) }, None)
}

fn settled(declared: String, sets: CharacterSets, decoding: Decoding) -> CharsetVerdict {
    let has_failed = decoding.characters < decoding.invalid * (VALID_PER_INVALID_MIN + 1);
    match (sets.family() == Some(decoding.set), CharacterSets::one(decoding.set)) {
        (true, _) if decoding.invalid == 0 || decoding.set == Latin1 => CharsetVerdict::Declared { used: sets },
        (true, _) => CharsetVerdict::Undecodable { declared, used: sets },
        (false, _) if has_failed => undecodable(declared, sets),
        (false, used) => CharsetVerdict::Detected { declared, used },
    }
}

/// Chooses among at least two candidates; the first is the fallback. Unless the choice `is_open`, only what the sender
/// did under the same declaration counts.
fn choose(policy: &CharsetPolicy, declared: &str, candidates: &[CharacterSet], is_open: bool) -> CharacterSet {
    let is_candidate = |set: &CharacterSet| candidates.contains(set);
    let chosen = match policy {
        CharsetPolicy::Assume(sets) => sets.family().filter(is_candidate),
        CharsetPolicy::Infer { history, site_default } => {
            let used = |declared| candidates.iter().copied().filter(|set| history.has_used(*set, declared)).collect();
            let mut known: Vec<CharacterSet> = used(Some(declared));
            if known.is_empty() && is_open {
                known = used(None);
            }
            let remaining = if known.is_empty() { candidates } else { &known };
            let default = site_default.family().filter(|set| is_open && remaining.contains(set));
            default.or(remaining.first().copied())
        }
        _ => None,
    };
    chosen.or(candidates.first().copied()).unwrap_or(Gb18030)
}

/// Judges text with escape sequences, and declarations of sets that are not scored, such as Cyrillic or Korean.
fn judge_other_sets(declared: String, sets: CharacterSets, samples: &Samples) -> CharsetVerdict {
    let (mut used, mut malformed) = (sets.clone(), 0);
    for (value, kind) in &samples.values {
        let decoded = sets.decode(value, *kind);
        malformed += decoded.malformed;
        for set in decoded.undeclared {
            if !used.contains(set) {
                used.push(set);
            }
        }
    }
    if is_clearly_utf8(samples) {
        return CharsetVerdict::Detected { declared, used: CharacterSets::one(Utf8) };
    }
    match malformed {
        0 if used == sets => CharsetVerdict::Declared { used },
        0 => CharsetVerdict::Detected { declared, used },
        _ => undecodable(declared, sets),
    }
}

/// Keeps the declaration. Without one, Latin-1 at least shows every byte.
fn undecodable(declared: String, sets: CharacterSets) -> CharsetVerdict {
    let used = if sets.iter().all(|set| set == Ascii) { CharacterSets::one(Latin1) } else { sets };
    CharsetVerdict::Undecodable { declared, used }
}

/// Valid UTF-8 that is long, or has bytes that are control characters in every ISO 2022 set.
fn is_clearly_utf8(samples: &Samples) -> bool {
    let utf8 = samples.decode_as(Utf8);
    let is_telling = utf8.characters >= UTF8_CHARACTERS_MIN || samples.any_byte(|byte| (0x80..0xA0).contains(byte));
    utf8.is_exact && is_telling && !samples.any_byte(|byte| *byte == ESC)
}

//! Parses a description into clauses: what is examined, how, on which side and with what contrast.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::anatomy::Shape;
use super::lexicon::{Token, resolve_contrast, tokenise};
use crate::catalogue::{Contrast, Side};

/// A longer text is not parsed, and matches nothing.
const TEXT_BYTES_MAX: usize = 1_024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// A body part, with its regions.
    Part(Shape, u16),
    /// Makes it a different examination.
    Technique,
    /// Done on top of the usual examination.
    Addition,
    /// A radiographic projection.
    View,
    /// Marks a series that only plans or times the scan.
    Scout,
    Unknown,
}

/// A word that an item must share with a description to match it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Term {
    pub(super) kind: Kind,
    pub(crate) name: Cow<'static, str>,
}

impl Term {
    pub(super) fn unknown(word: &str) -> Self {
        Self { kind: Kind::Unknown, name: Cow::Owned(word.to_owned()) }
    }

    pub(crate) fn is_known(&self) -> bool {
        self.kind != Kind::Unknown
    }

    /// `None` unless the term is a body part.
    pub(super) fn shape(&self) -> Option<Shape> {
        match self.kind {
            Kind::Part(shape, _) => Some(shape),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Clause {
    pub terms: BTreeSet<Term>,
    pub side: Side,
    pub contrast: Option<Contrast>,
    pub(super) modality: Option<&'static str>,
    pub(super) has_several_modalities: bool,
    /// A word on contrast comes before the body part, and so also applies to the parts that follow.
    has_leading_contrast: bool,
}

impl Clause {
    fn of(tokens: &[Token]) -> Self {
        let mut clause = Self {
            terms: BTreeSet::new(),
            side: Side::None,
            contrast: None,
            modality: None,
            has_several_modalities: false,
            has_leading_contrast: false,
        };
        for token in tokens {
            match token {
                Token::Term(term) => clause.terms.extend([term.clone()]),
                Token::Side(side) => clause.side = clause.side.union(*side),
                Token::Contrast(contrast) => {
                    clause.contrast = Some(clause.contrast.unwrap_or(*contrast).union(*contrast));
                    clause.has_leading_contrast |= !clause.has_part();
                }
                Token::Modality(code) => clause.has_several_modalities |= *clause.modality.get_or_insert(code) != *code,
                _ => {}
            }
        }
        clause.with_implied_contrast()
    }

    fn with_implied_contrast(mut self) -> Self {
        let needs_agent = |term: &Term| matches!(&*term.name, "angiography" | "venography" | "perfusion");
        if self.modality == Some("CT") && self.terms.iter().any(needs_agent) {
            self.contrast = Some(self.contrast.map_or(Contrast::Enhanced, |it| it.union(Contrast::Enhanced)));
        }
        self
    }

    /// Whether the two differ in their body parts at most.
    pub(super) fn is_done_like(&self, other: &Self) -> bool {
        let is_method = |term: &&Term| term.shape().is_none();
        (self.contrast, self.side) == (other.contrast, other.side)
            && self.terms.iter().filter(is_method).eq(other.terms.iter().filter(is_method))
    }

    pub(super) fn has_part(&self) -> bool {
        self.terms.iter().any(|term| term.shape().is_some())
    }

    pub(super) fn has(&self, kind: Kind) -> bool {
        self.terms.iter().any(|term| term.kind == kind)
    }

    /// One clause for each body part; `None` if one part may merely narrow another, as in 颅脑垂体.
    pub(super) fn by_part(&self) -> Option<Vec<Self>> {
        let (parts, rest): (Vec<_>, Vec<_>) = self.terms.iter().partition(|term| term.shape().is_some());
        let are_all = |shape| parts.iter().all(|part| part.shape() == Some(shape));
        let only = |part: &&Term| Self { terms: rest.iter().chain([part]).copied().cloned().collect(), ..self.clone() };
        (parts.len() > 1 && (are_all(Shape::Section) || are_all(Shape::Segment)))
            .then(|| parts.iter().map(only).collect())
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Phrase {
    /// The text read as one examination.
    pub whole: Clause,
    /// The text read as a list of examinations; empty if it is no list.
    pub(super) clauses: Vec<Clause>,
}

impl Phrase {
    pub(crate) fn parse(text: &str) -> Self {
        let tokens = match text.len() <= TEXT_BYTES_MAX {
            true => resolve_contrast(&tokenise(without_folder(text))),
            false => vec![Token::Term(Term::unknown(""))],
        };
        let whole = Clause::of(&tokens);
        Self { clauses: clauses(&tokens, &whole), whole }
    }

    /// Reads a series' text, where a lone "W" is more often a weighting than "with contrast".
    pub(super) fn parse_series(text: &str) -> Self {
        let mut tokens = if text.len() <= TEXT_BYTES_MAX { tokenise(text) } else { Vec::new() };
        tokens.retain(|token| *token != Token::With);
        Self { whole: Clause::of(&resolve_contrast(&tokens)), clauses: Vec::new() }
    }

    pub(super) fn terms(&self) -> impl Iterator<Item = &Term> {
        self.whole.terms.iter()
    }

    pub(super) fn regions(&self) -> u16 {
        self.terms().fold(0, |all, term| if let Kind::Part(_, regions) = term.kind { all | regions } else { all })
    }
}

/// Some scanners write `Folder^Protocol`. The folder adds nothing if it is just the region of the protocol's part.
fn without_folder(text: &str) -> &str {
    let Some((folder, protocol)) = text.split_once('^') else { return text };
    let is_part =
        |token: &Token| matches!(token, Token::Term(term) if term.shape().is_some_and(|it| it != Shape::Paired));
    let regions = |text| Phrase::parse_series(text).regions();
    match matches!(&tokenise(folder)[..], [only] if is_part(only)) && regions(folder) & regions(protocol) != 0 {
        true => protocol,
        false => text,
    }
}

/// Cuts at the separators that stand between two body parts, and shares out the words that were written only once.
fn clauses(tokens: &[Token], whole: &Clause) -> Vec<Clause> {
    let has_part = |tokens: &[Token]| tokens.iter().any(|it| matches!(it, Token::Term(term) if term.shape().is_some()));
    let mut groups: Vec<Vec<Token>> = Vec::new();
    for chunk in tokens.split(|token| *token == Token::Separator) {
        match groups.last_mut() {
            Some(last) if !has_part(chunk) || !has_part(last) => last.extend_from_slice(chunk),
            _ => groups.push(chunk.to_vec()),
        }
    }
    if groups.len() < 2 {
        return Vec::new();
    }
    let written: Vec<Clause> = groups.iter().map(|group| Clause::of(group)).collect();
    let complete = |(at, own): (usize, &Clause)| {
        let shares = |other: &&Clause| own.modality.is_none() || other.modality.is_none();
        let later = written[at..].iter().find(|it| it.contrast.is_some()).filter(shares);
        let earlier = written[..at].iter().rfind(|it| it.has_leading_contrast).filter(shares);
        let mut clause = own.clone();
        clause.contrast = own.contrast.or_else(|| earlier.or(later)?.contrast);
        if own.modality.is_none() {
            (clause.modality, clause.has_several_modalities) = (whole.modality, whole.has_several_modalities);
        }
        // A technique may apply to every part, unless each examination is written out with its own modality.
        let others = written.iter().filter(shares).flat_map(|it| &it.terms);
        let is_shared = |term: &&Term| term.shape().is_none() && (term.kind != Kind::View || !own.has(Kind::View));
        clause.terms.extend(others.filter(is_shared).cloned());
        clause.with_implied_contrast()
    };
    written.iter().enumerate().map(complete).collect()
}

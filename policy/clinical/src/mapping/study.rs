//! Maps a study from its codes and descriptions, and checks the result against its series.

use std::collections::BTreeSet;

use super::anatomy::Shape;
use super::phrase::{Kind, Phrase, Term};
use super::selection::{Evidence, Selection, select, suggest};
use super::{Doubt, Mapping, named, normalise};
use crate::catalogue::{Catalogue, Contrast, Item, Side, modality_code};
use crate::facts::{Examination, SeriesFacts};

/// Maps a study. `local` holds the items that the site has confirmed for its description or procedure code; they
/// stand unless the series contradict them.
pub fn map_study(catalogue: &Catalogue, study: &Examination, local: Option<&[String]>) -> Mapping {
    let scan = Scan::of(catalogue, study);
    let Some(codes) = local else { return scan.map(study) };
    let items: Vec<&Item> = codes.iter().filter_map(|code| catalogue.item(code)).collect();
    if items.len() < codes.len() {
        Mapping::uncertain(Doubt::NoMatch, &items)
    } else if items.is_empty() || scan.admits(&items) {
        Mapping::certain(&items)
    } else {
        Mapping::uncertain(Doubt::Conflict, &items)
    }
}

struct Series<'a> {
    facts: &'a SeriesFacts,
    description: Phrase,
    protocol: Phrase,
    body_part: Phrase,
}

impl<'a> Series<'a> {
    fn of(facts: &'a SeriesFacts) -> Self {
        let [description, protocol, body_part] =
            [&facts.description, &facts.protocol_name, &facts.body_part].map(|text| Phrase::parse_series(text));
        Self { facts, description, protocol, body_part }
    }

    fn is_scout(&self) -> bool {
        self.description.whole.has(Kind::Scout) || normalise(&self.facts.description) == "定位"
    }

    fn side(&self) -> Side {
        match self.facts.laterality.trim() {
            "L" | "l" => Side::Left,
            "R" | "r" => Side::Right,
            "B" | "b" => Side::Both,
            _ if self.description.terms().any(|term| term.shape() == Some(Shape::Paired)) => {
                self.description.whole.side
            }
            _ => Side::None,
        }
    }

    fn contrast(&self) -> Contrast {
        match self.facts.has_contrast || self.description.whole.contrast == Some(Contrast::Enhanced) {
            true => Contrast::Enhanced,
            false => Contrast::Plain,
        }
    }

    fn may_show(&self, item: &Item) -> bool {
        !self.body_part.terms().all(Term::is_known) || item.anatomy.may_overlap(self.body_part.regions())
    }

    fn terms(&self) -> impl Iterator<Item = &Term> {
        self.description.terms().chain(self.protocol.terms())
    }
}

/// One of a study's descriptions, and what it maps to alone.
struct Reading<'a> {
    phrase: Phrase,
    selection: Selection<'a>,
    /// Unknown words in this text keep other texts from deciding.
    is_strict: bool,
}

struct Scan<'a> {
    catalogue: &'a Catalogue,
    /// Without scouts.
    series: Vec<Series<'a>>,
    evidence: Evidence<'a>,
}

impl<'a> Scan<'a> {
    fn of(catalogue: &'a Catalogue, study: &'a Examination) -> Self {
        let series: Vec<Series> = study.series.iter().map(Series::of).filter(|it| !it.is_scout()).collect();
        let evidence = Evidence {
            modalities: study.series.iter().map(|it| it.modality.trim()).filter(|it| !it.is_empty()).collect(),
            side: series.iter().map(Series::side).fold(Side::None, Side::union),
            contrast: series.iter().map(Series::contrast).reduce(Contrast::union).unwrap_or(Contrast::Plain),
        };
        Self { catalogue, series, evidence }
    }

    fn map(&self, study: &Examination) -> Mapping {
        let coded: Vec<&Item> = study.procedure_codes.iter().filter_map(|code| self.only_named(code)).collect();
        let readings = self.readings(study, coded.is_empty());
        let described = readings.iter().filter_map(|reading| reading.selection.as_ref().ok());
        let proposals: Vec<&Vec<&Item>> = [&coded].into_iter().filter(|it| !it.is_empty()).chain(described).collect();
        let holds = |items: &[&Item]| {
            includes(items, &coded) && self.allows(items) && readings.iter().all(|reading| self.agrees(reading, items))
        };
        if let Some(items) = proposals.iter().find(|items| holds(items)) {
            return Mapping::certain(items);
        }
        let doubt = match readings.first().map(|reading| &reading.selection) {
            Some(Err(doubt)) if coded.is_empty() => *doubt,
            None if coded.is_empty() => Doubt::NoDescription,
            _ => Doubt::Conflict,
        };
        let mut suggestions: Vec<&Item> = proposals.into_iter().flatten().copied().collect();
        suggestions.retain(|item| self.evidence.allows_modality(item));
        let phrases = readings.iter().map(|it| &it.phrase).chain(self.series.iter().map(|it| &it.body_part));
        let mut similar = phrases.map(|phrase| suggest(self.catalogue, phrase, Some(&self.evidence)));
        suggestions.extend(similar.find(|items| !items.is_empty()).unwrap_or_default());
        Mapping::uncertain(doubt, &suggestions)
    }

    fn only_named(&self, text: &str) -> Option<&'a Item> {
        match named(self.catalogue, text)[..] {
            [item] => Some(item),
            _ => None,
        }
    }

    /// The descriptions of study and procedure. Protocol names serve only if those do not say what was examined.
    fn readings(&self, study: &Examination, is_strict: bool) -> Vec<Reading<'a>> {
        let procedures = study.procedure_descriptions.iter().filter_map(|text| self.read(text, false));
        let mut readings: Vec<_> = self.read(&study.description, is_strict).into_iter().chain(procedures).collect();
        if readings.iter().all(|reading| reading.selection.is_err() && reading.phrase.whole.terms.is_empty()) {
            let protocols: BTreeSet<_> = self.series.iter().map(|it| &it.facts.protocol_name).collect();
            readings.extend(protocols.into_iter().filter_map(|text| self.read(text, false)));
        }
        readings
    }

    fn read(&self, text: &str, is_strict: bool) -> Option<Reading<'a>> {
        if normalise(text).is_empty() {
            return None;
        }
        if let Some(item) = self.catalogue.item(text.trim()) {
            return Some(Reading { phrase: Phrase::parse(&item.name), selection: Ok(vec![item]), is_strict });
        }
        let mut phrase = Phrase::parse(text);
        self.complete(&mut phrase);
        let is_other_modality = phrase.whole.modality.is_some_and(|modality| {
            let is_shown = |shown: &&str| modality_code(shown).unwrap_or(shown) == modality;
            !self.evidence.modalities.is_empty() && !self.evidence.modalities.iter().any(is_shown)
        });
        let has_false_plain =
            phrase.whole.contrast == Some(Contrast::Plain) && self.evidence.contrast != Contrast::Plain;
        let selection = match select(self.catalogue, &phrase, Some(&self.evidence)) {
            Err(doubt) => match self.only_named(text) {
                Some(item) if phrase.whole.terms == Phrase::parse(text).whole.terms => Ok(vec![item]),
                _ if is_other_modality || has_false_plain => Err(Doubt::Conflict),
                _ => Err(doubt),
            },
            selected => selected,
        };
        Some(Reading { phrase, selection, is_strict })
    }

    /// Adds what a text leaves out and the series agree on: the body part of "CT平扫", the projections of "胸部DR".
    fn complete(&self, phrase: &mut Phrase) {
        let clause = &mut phrase.whole;
        if clause.terms.is_empty() && clause.contrast.is_some() {
            let parts = self.series.iter().flat_map(|it| it.terms().filter(|term| term.shape().is_some()));
            let terms: BTreeSet<_> = self.series.iter().flat_map(|it| it.body_part.terms()).chain(parts).collect();
            if terms.len() == 1 {
                clause.terms.extend(terms.into_iter().cloned());
            }
        }
        let is_projected =
            |it: &Series| matches!(it.facts.modality.trim(), "DX" | "CR") && it.description.whole.has(Kind::View);
        if clause.has_part() && !clause.has(Kind::View) && self.series.iter().all(is_projected) {
            let terms = self.series.iter().flat_map(|it| it.description.terms());
            clause.terms.extend(terms.filter(|term| term.kind == Kind::View).cloned());
        }
    }

    fn allows_modality_and_side(&self, items: &[&Item]) -> bool {
        let side = side_of(items);
        items.iter().all(|item| self.evidence.allows_modality(item))
            && (side == Side::None || self.evidence.side == Side::None || side == self.evidence.side)
    }

    /// Whether nothing in the series contradicts these items.
    fn admits(&self, items: &[&Item]) -> bool {
        let has_right_contrast = match self.evidence.contrast {
            // One series cannot be both plain and enhanced, whatever the device fails to record.
            Contrast::Plain => self.series.len() > 1 || items.iter().all(|item| item.contrast != Contrast::Both),
            _ => items.iter().any(|item| item.contrast != Contrast::Plain),
        };
        let is_in_region = self.series.iter().any(|series| items.iter().any(|item| series.may_show(item)));
        self.allows_modality_and_side(items) && has_right_contrast && is_in_region
    }

    /// Whether the series also bear the items out. A description says what was ordered, which may not all have been done.
    fn allows(&self, items: &[&Item]) -> bool {
        let has_other_technique =
            |series: &Series| series.terms().any(|term| term.kind == Kind::Technique && !self.mention(items, term));
        let is_shown = |item: &&Item| {
            (item.contrast == Contrast::Plain || self.evidence.contrast != Contrast::Plain)
                && self.series.iter().any(|series| series.may_show(item) && !has_other_technique(series))
        };
        self.admits(items) && items.iter().all(is_shown)
    }

    /// Whether a text says nothing that the items lack.
    fn agrees(&self, reading: &Reading, items: &[&Item]) -> bool {
        if reading.selection.as_ref().is_ok_and(|own| includes(items, own)) {
            return true;
        }
        let clause = &reading.phrase.whole;
        let matters = |term: &&Term| match term.kind {
            Kind::Addition => false,
            Kind::View | Kind::Unknown => reading.is_strict,
            _ => true,
        };
        let contrast = items.iter().map(|item| item.contrast).reduce(Contrast::union);
        clause.terms.iter().filter(matters).all(|term| self.mention(items, term))
            && clause.modality.is_none_or(|modality| items.iter().any(|item| item.modality == modality))
            && (clause.side == Side::None || clause.side == side_of(items))
            && (clause.contrast.is_none() || clause.contrast == contrast)
    }

    fn mention(&self, items: &[&Item], term: &Term) -> bool {
        let mut mentioning = self.catalogue.index.mentioning(term).iter().map(|at| &self.catalogue.items()[*at]);
        mentioning.any(|it| items.iter().any(|item| std::ptr::eq(*item, it)))
    }
}

fn includes(items: &[&Item], others: &[&Item]) -> bool {
    others.iter().all(|other| items.iter().any(|item| item.code == other.code))
}

fn side_of(items: &[&Item]) -> Side {
    items.iter().map(|item| item.laterality).fold(Side::None, Side::union)
}

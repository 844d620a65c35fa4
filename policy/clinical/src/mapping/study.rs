//! Maps a study from its codes and descriptions, and checks the result against its series.

use std::collections::BTreeSet;

use super::anatomy::{Shape, heading};
use super::national::{certain_items, may_describe, refines};
use super::phrase::{Kind, Phrase, Term};
use super::selection::{Evidence, Selection, select, suggest};
use super::series::{Series, has_views};
use super::{Doubt, Mapping, named, normalise};
use crate::catalogue::{Catalogue, Contrast, Item, Side, modality_code};
use crate::facts::Examination;

/// Maps a study. `local` holds the items that the site has confirmed for its description or procedure code; they
/// stand unless the series contradict them.
pub fn map_study(catalogue: &Catalogue, study: &Examination, local: Option<&[String]>) -> Mapping {
    let scan = Scan::of(catalogue, study);
    let Some(codes) = local else { return scan.map(study) };
    let items: Vec<&Item> = codes.iter().filter_map(|code| catalogue.item(code)).collect();
    if items.len() < codes.len() {
        Mapping::uncertain(Doubt::NoMatch, &items)
    } else if items.is_empty() || (scan.admits(&items) && !scan.narrows(study.label(), &items)) {
        Mapping::certain(&items)
    } else {
        Mapping::uncertain(Doubt::Conflict, &items)
    }
}

/// Whether a study may show an item's body region. `texts` are its descriptions and body parts, which may state none.
pub fn may_be_scan_of<'a>(item: &Item, texts: impl Iterator<Item = &'a str>) -> bool {
    let regions = texts.fold(0, |regions, text| regions | Phrase::parse_scanner(text).regions());
    item.anatomy.may_overlap(regions)
}

/// One of a study's descriptions, and what it maps to alone.
struct Reading<'a> {
    phrase: Phrase,
    selection: Selection<'a>,
    /// Unknown words in this text keep other texts from deciding.
    is_strict: bool,
    /// The body part comes from the series.
    is_inferred: bool,
}

impl Reading<'_> {
    /// Whether the text may be a mere heading, such as `HEAD`, which leaves the examination to the protocol.
    fn is_vague(&self) -> bool {
        self.is_inferred || is_heading(&self.phrase)
    }
}

fn is_heading(phrase: &Phrase) -> bool {
    phrase.whole.contrast.is_none() && phrase.terms().all(|term| heading(term) != 0)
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
        let national = certain_items(self.catalogue, &study.procedure_codes);
        if !coded.is_empty() || national.is_empty() {
            return self.map_coded(study, coded);
        }
        // A description may say more than a national code, which therefore decides only what it leaves open.
        let allows = |text: &String| {
            study.procedure_codes.contains(text) || national.iter().all(|it| may_describe(self.catalogue, text, it))
        };
        match self.map_coded(study, Vec::new()) {
            Mapping::Items(codes) => {
                let items = Vec::from_iter(codes.iter().filter_map(|code| self.catalogue.item(code)));
                match national.iter().all(|coded| items.iter().any(|it| refines(self.catalogue, it, coded))) {
                    true => Mapping::Items(codes),
                    false => Mapping::uncertain(Doubt::Conflict, &[items.as_slice(), national.as_slice()].concat()),
                }
            }
            _ if study.procedure_descriptions.iter().chain([&study.description]).all(allows)
                && self.is_routine(&national) =>
            {
                self.map_coded(study, national.clone())
            }
            uncertain => uncertain,
        }
    }

    fn map_coded(&self, study: &Examination, coded: Vec<&'a Item>) -> Mapping {
        let procedures = study.procedure_descriptions.iter().filter_map(|text| self.read(text, false));
        let mut readings =
            Vec::from_iter(self.read(&study.description, coded.is_empty()).into_iter().chain(procedures));
        let is_vague = coded.is_empty() && readings.iter().all(|it| it.is_vague() || it.selection.is_err());
        if is_vague {
            readings.extend(self.protocols(&readings));
        }
        let mut ranked = Vec::from_iter(&readings);
        ranked.sort_by_key(|reading| is_heading(&reading.phrase));
        let described = ranked.into_iter().filter_map(|reading| reading.selection.as_ref().ok());
        let proposals: Vec<&Vec<&Item>> = [&coded].into_iter().filter(|it| !it.is_empty()).chain(described).collect();
        let holds = |items: &[&Item]| {
            includes(items, &coded)
                && self.allows(items)
                && (!is_vague || self.is_routine(items))
                && readings.iter().all(|reading| self.agrees(reading, items))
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
        suggestions.sort_by_cached_key(|item| !has_views(&self.series, item));
        Mapping::uncertain(doubt, &suggestions)
    }

    fn only_named(&self, text: &str) -> Option<&'a Item> {
        match named(self.catalogue, text)[..] {
            [item] => Some(item),
            _ => None,
        }
    }

    /// The protocol names that may say what the descriptions leave open. MR scanners name each sequence instead.
    fn protocols(&self, described: &[Reading]) -> Vec<Reading<'a>> {
        let names: BTreeSet<_> = self.series.iter().map(|it| &it.facts.protocol_name).collect();
        let is_undescribed = described.iter().all(|it| it.selection.is_err() && it.phrase.whole.terms.is_empty());
        let readings = names.iter().filter_map(|text| self.read(text, false));
        readings.filter(|it| is_undescribed || (names.len() == 1 && it.selection.is_ok())).collect()
    }

    fn read(&self, text: &str, is_strict: bool) -> Option<Reading<'a>> {
        if normalise(text).is_empty() {
            return None;
        }
        // The worklist describes an order without a name by its code.
        let national = || certain_items(self.catalogue, &[text.to_owned()]).pop();
        if let Some(item) = self.catalogue.item(text.trim()).or_else(national) {
            let (phrase, selection) = (Phrase::parse(&item.name), Ok(vec![item]));
            return Some(Reading { phrase, selection, is_strict, is_inferred: false });
        }
        // What looks like a scanner's setting may be part of an item's name.
        let literal = self.interpret(text, Phrase::parse(text), is_strict);
        Some(if literal.selection.is_ok() {
            literal
        } else {
            self.interpret(text, Phrase::parse_scanner(text), is_strict)
        })
    }

    fn interpret(&self, text: &str, mut phrase: Phrase, is_strict: bool) -> Reading<'a> {
        let had_part = phrase.whole.has_part();
        self.complete(&mut phrase);
        let is_inferred = !had_part && phrase.whole.has_part();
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
        Reading { phrase, selection, is_strict, is_inferred }
    }

    /// Adds what a text leaves out and the series agree on: the body part of "CT平扫", the projections of "胸部DR".
    fn complete(&self, phrase: &mut Phrase) {
        let clause = &mut phrase.whole;
        let is_method = |term: &Term| matches!(term.kind, Kind::Technique | Kind::View | Kind::Processing);
        let says_how = clause.contrast.is_some() || clause.has(Kind::Technique) || clause.has(Kind::View);
        if says_how && clause.terms.iter().all(is_method) {
            let parts = self.series.iter().flat_map(|it| it.terms().filter(|term| term.shape().is_some()));
            let terms: BTreeSet<_> = self.series.iter().flat_map(|it| it.body_part.terms()).chain(parts).collect();
            if terms.len() == 1 {
                clause.terms.extend(terms.into_iter().cloned());
            }
        }
        let named = self.series.iter().flat_map(Series::extents).flat_map(Phrase::parts);
        let segments: BTreeSet<_> = named.filter(|part| part.shape() == Some(Shape::Segment)).collect();
        // "Spine" or "cervical" alone is half of a segment's name.
        let is_half = |term: &Term| {
            matches!(&*term.name, "spine" | "cervical" | "thoracic")
                && segments.iter().all(|it| it.name.contains(&*term.name))
        };
        if segments.len() == 1 && clause.terms.iter().any(is_half) {
            clause.terms.retain(|term| !is_half(term));
            clause.terms.extend(segments.into_iter().cloned());
        }
        let is_erect = |series: &Series| series.facts.is_radiograph() && series.description.whole.names("erect");
        if clause.names("abdomen") && self.series.iter().any(is_erect) {
            clause.add("erect");
        }
        if clause.has_part() && !clause.has(Kind::View) && self.series.iter().all(|it| !it.views.is_empty()) {
            clause.terms.extend(self.series.iter().flat_map(|it| &it.views).cloned());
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
        self.allows_modality_and_side(items)
            && has_right_contrast
            && is_in_region
            && items.iter().all(|item| has_views(&self.series, item))
    }

    /// Whether the series also bear the items out. A description says what was ordered, which may not all have been done.
    fn allows(&self, items: &[&Item]) -> bool {
        // Veins are examined with the TOF sequences and the vascular presets of arteries.
        let shows_veins =
            items.iter().any(|item| Phrase::parse(&item.name).whole.names("venography") || item.name.contains("静脉"));
        let is_own = |term: &Term| self.mention(items, term) || (shows_veins && term.name == "angiography");
        let has_other_technique =
            |series: &Series| series.terms().any(|term| term.kind == Kind::Technique && !is_own(term));
        let is_plain = self.evidence.contrast == Contrast::Plain;
        let shows = |series: &Series, item: &Item| {
            let has_other_contrast = match series.protocol.whole.contrast {
                Some(Contrast::Plain) => item.contrast != Contrast::Plain && self.evidence.contrast != Contrast::Both,
                Some(Contrast::Enhanced) => is_plain,
                _ => false,
            };
            series.may_show(item)
                && !has_other_technique(series)
                && !has_other_contrast
                && (!series.protocol.whole.has_part() || series.protocol.parts().any(|it| self.explains(&[item], it)))
                && series.extents().all(|text| self.covers(text, items))
        };
        let is_shown = |item: &&Item| {
            (item.contrast == Contrast::Plain || !is_plain) && self.series.iter().any(|series| shows(series, item))
        };
        self.admits(items) && items.iter().all(is_shown)
    }

    fn explains(&self, items: &[&Item], part: &Term) -> bool {
        self.mention(items, part) || items.iter().any(|item| item.anatomy.may_be_scanned_as(part))
    }

    /// Whether a series' text names the items' parts or more, as opposed to another part or a narrower one.
    fn covers(&self, text: &Phrase, items: &[&Item]) -> bool {
        let (own, other): (Vec<_>, Vec<_>) = text.parts().partition(|part| self.explains(items, part));
        other.iter().all(|part| {
            let is_inside = own.iter().any(|it| heading(it) & part.regions() != 0);
            !own.is_empty() && !is_inside && matches!(part.shape(), Some(Shape::Section | Shape::Segment))
        })
    }

    /// Whether no series hints at a special examination. An unknown word in a protocol's name may be one.
    fn is_routine(&self, items: &[&Item]) -> bool {
        let is_usual = |term: &Term| !matches!(term.kind, Kind::Unknown | Kind::Addition) || self.mention(items, term);
        let is_understood = |it: &Series| {
            let protocol = &it.protocol.whole;
            protocol.terms.iter().all(is_usual)
                && (protocol.contrast != Some(Contrast::Both) || self.evidence.contrast != Contrast::Plain)
                // RT also stands for radiotherapy.
                && (protocol.side != Side::Right || side_of(items) != Side::None || it.facts.is_radiograph())
        };
        let is_inside = |part: &Term| items.iter().any(|item| item.anatomy.regions & part.regions() != 0);
        let mut texts = self.series.iter().flat_map(|it| [&it.protocol, &it.body_part]);
        self.series.iter().any(is_understood) && texts.all(|it| self.covers(it, items) || !it.parts().any(is_inside))
    }

    /// Whether the series are more specific than a heading that a site has mapped.
    fn narrows(&self, label: &str, items: &[&Item]) -> bool {
        let is_other = |term: &Term| term.kind == Kind::Technique && !self.mention(items, term);
        let differs = |it: &Series| !self.covers(&it.protocol, items) || it.protocol.terms().any(is_other);
        is_heading(&Phrase::parse_scanner(label)) && self.series.iter().all(differs)
    }

    /// Whether a text says nothing that the items lack.
    fn agrees(&self, reading: &Reading, items: &[&Item]) -> bool {
        if reading.selection.as_ref().is_ok_and(|own| includes(items, own)) {
            return true;
        }
        let clause = &reading.phrase.whole;
        let matters = |term: &&Term| match term.kind {
            Kind::Addition | Kind::Processing => false,
            Kind::Part(..) if reading.is_vague() || reading.selection.is_err() => {
                items.iter().all(|item| item.anatomy.regions & heading(term) == 0)
            }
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

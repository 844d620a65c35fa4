//! Scores the mapping against a table of names that are labelled with items of the starter catalogue.
//!
//! An order is its description alone. A study gets two series, or two radiographs, that state no side or projection.
//! The table has no column for the contrast agent, so the series record it as a scanner would for the labelled items.
//! A study without an item must map to none both with and without an agent.

use std::collections::BTreeSet;
use std::fmt;

use tessera_clinical::catalogue::{COUNTY_STARTER, Catalogue, Contrast};
use tessera_clinical::facts::{Examination, ImageFacts};
use tessera_clinical::mapping::{Mapping, map_order, map_study};

const HEADER: &str = "source\tmodality\tdescription\tprotocol\tbody_part\titems";

#[derive(Default)]
pub struct Score {
    pub mapped: usize,
    /// Names without an item that got none.
    pub declined: usize,
    pub unmapped: Vec<String>,
    pub wrong: Vec<String>,
}

impl Score {
    pub fn of(table: &str) -> Result<Self, String> {
        let (catalogue, mut score) = (Catalogue::parse(COUNTY_STARTER).map_err(|it| it.to_string())?, Self::default());
        let lines = table.trim_start_matches('\u{feff}').lines().zip(1..);
        let mut rows = lines.filter(|(row, _)| !row.trim().is_empty() && !row.starts_with('#'));
        if rows.next().is_none_or(|(row, _)| row != HEADER) {
            return Err(format!("the first row must be {HEADER:?}"));
        }
        for (row, line) in rows {
            score.add(&catalogue, row).map_err(|cause| format!("line {line}: {cause}"))?;
        }
        Ok(score)
    }

    fn add(&mut self, catalogue: &Catalogue, row: &str) -> Result<(), String> {
        let [source, modality, description, protocol, body_part, items] = Vec::from_iter(row.split('\t'))[..] else {
            return Err("expected six columns".into());
        };
        let codes = BTreeSet::from_iter(items.split('+').map(str::trim).filter(|it| *it != "-"));
        let contrast = |code: &&str| catalogue.item(code).map(|it| it.contrast).ok_or(format!("unknown item {code}"));
        let contrasts = codes.iter().map(contrast).collect::<Result<Vec<_>, _>>()?;
        let image = |has_contrast| ImageFacts {
            is_acquired_image: true,
            modality: modality.into(),
            study_description: description.into(),
            protocol_name: protocol.into(),
            body_part: body_part.into(),
            has_contrast,
            ..ImageFacts::default()
        };
        let study = |agents: [bool; 2]| map_study(catalogue, &Examination::of(&agents.map(image)), None);
        let are_all = |contrast| contrasts.iter().all(|it| *it == contrast);
        let mappings = match source {
            "order" => vec![map_order(catalogue, description)],
            "study" if codes.is_empty() => vec![study([false; 2]), study([true; 2])],
            "study" => vec![study([are_all(Contrast::Enhanced), !are_all(Contrast::Plain)])],
            _ => return Err("the source must be order or study".into()),
        };
        match mappings.iter().find(|it| matches!(it, Mapping::Items(_))).unwrap_or(&mappings[0]) {
            Mapping::Items(found) if codes == BTreeSet::from_iter(found.iter().map(String::as_str)) => self.mapped += 1,
            Mapping::Items(found) => self.wrong.push(format!("{row}\t{}", found.join("+"))),
            Mapping::Uncertain { .. } if codes.is_empty() => self.declined += 1,
            Mapping::Uncertain { doubt, .. } => self.unmapped.push(format!("{row}\t{}", doubt.name())),
        }
        Ok(())
    }

    /// The share of right answers, apart from the names that rightly got no item.
    pub fn percent(&self) -> usize {
        100 * self.mapped / (self.mapped + self.unmapped.len() + self.wrong.len()).max(1)
    }
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.unmapped.iter().try_for_each(|row| writeln!(f, "unmapped\t{row}"))?;
        self.wrong.iter().try_for_each(|row| writeln!(f, "wrong\t{row}"))?;
        write!(f, "mapped {} ({} %), unmapped {}, ", self.mapped, self.percent(), self.unmapped.len())?;
        write!(f, "wrong {}, rightly without an item {}", self.wrong.len(), self.declined)
    }
}

//! Computes a patient's rows after a load or a removal.
//!
//! A row that contradicts the images is stored all the same: it shows that those studies may be another person's. A
//! later row that agrees with the images replaces it.

use tessera_policy::{Demographics, Disagreement, Inserted, Resolution, UnlinkedReason};

use super::{Contradiction, CrosswalkReport};
use crate::Result;
use crate::catalogue::{StudyRecord, summary};
use crate::features::patients::{IdentityError, Row, crosswalk_from, links_for};

/// How a row compares with a patient's images.
struct Comparison {
    contradiction: Option<Contradiction>,
    /// No study agrees with it, or it contradicts its own number.
    is_refuted: bool,
}

fn disagreement(resolution: &Resolution) -> Option<Vec<Disagreement>> {
    resolution.stopped.iter().find_map(|why| match why {
        UnlinkedReason::Disagreement { fields, .. } => Some(fields.to_vec()),
        _ => None,
    })
}

fn compare(row: &Row, studies: &[StudyRecord]) -> Result<Comparison> {
    let (alone, local) = (crosswalk_from(std::slice::from_ref(row))?, row.parsed.local());
    if let Some(fields) = disagreement(&alone.links(local.clone(), &Demographics::default(), None)) {
        return Ok(Comparison { contradiction: Some(Contradiction::OwnNumber(fields)), is_refuted: true });
    }
    let identified = studies.iter().filter(|study| !summary::demographics(&study.description).is_unidentified());
    let resolved: Vec<_> = identified.map(|study| (study, links_for(&alone, local, &study.description))).collect();
    let mut contradicting = resolved.iter().filter_map(|(study, resolution)| Some((study, disagreement(resolution)?)));
    let contradiction = contradicting.next().map(|(study, fields)| Contradiction::Images {
        fields,
        study: study.description.study.clone(),
        more: contradicting.count(),
    });
    let is_refuted = contradiction.is_some() && !resolved.iter().any(|(_, resolution)| resolution.is_linked());
    Ok(Comparison { contradiction, is_refuted })
}

/// Whether two rows give a number of the same kind and issuer, of which a patient has one.
fn compete(one: &Row, other: &Row) -> bool {
    let (one, other) = (one.parsed.identifier().unified(), other.parsed.identifier().unified());
    (one.kind(), one.issuer()) == (other.kind(), other.issuer())
}

/// Whether a new row contradicts all of a patient's images, or a stored number that it would not replace.
pub(super) fn is_of_another(row: &Row, before: &[Row], studies: &[StudyRecord]) -> Result<bool> {
    if before.iter().any(|stored| stored.parsed == row.parsed) {
        return Ok(false);
    }
    for stored in before.iter().filter(|stored| !row.is_merge() && compete(row, stored)) {
        let differs = stored.parsed.identifier().unified() != *row.parsed.identifier();
        if differs && stored.parsed.defect().is_none() && !compare(stored, studies)?.is_refuted {
            return Ok(true);
        }
    }
    Ok(compare(row, studies)?.is_refuted)
}

/// Whether a patient has a row's number, or images with its name.
pub(super) fn describes(row: &Row, stored: &[Row], studies: &[StudyRecord]) -> bool {
    let stated = row.parsed.demographics();
    let agrees = |it: Demographics| stated.name().and(it.name()).is_some() && stated.disagreements(&it).is_empty();
    stored.iter().any(|it| it.parsed.identifier().unified() == row.parsed.identifier().unified())
        || studies.iter().map(|it| summary::demographics(&it.description)).any(agrees)
}

/// A patient's stored rows with the given ones added.
pub(super) fn with(
    before: &[Row],
    given: &[(u64, Row)],
    studies: &[StudyRecord],
    report: &mut CrosswalkReport,
) -> Result<Vec<Row>> {
    let compared: Vec<Comparison> = given.iter().map(|(_, row)| compare(row, studies)).collect::<Result<_>>()?;
    let mut after = Vec::new();
    for stored in before {
        let is_given = given.iter().any(|(_, row)| row.parsed == stored.parsed);
        let has_better =
            given.iter().zip(&compared).any(|((_, row), result)| !result.is_refuted && compete(row, stored));
        let is_replaced =
            !is_given && has_better && (stored.parsed.defect().is_some() || compare(stored, studies)?.is_refuted);
        after.extend((!is_replaced).then(|| stored.clone()));
    }
    let (mut crosswalk, mut accepted) = (crosswalk_from(&after)?, Vec::new());
    for ((line, row), result) in given.iter().zip(compared) {
        match crosswalk.insert(row.parsed.clone()) {
            Err(full) => report.refused.push((*line, full.into())),
            Ok(inserted) => {
                after.extend((!after.iter().any(|stored| stored.parsed == row.parsed)).then(|| row.clone()));
                accepted.push((*line, row, result, inserted == Inserted::New));
            }
        }
    }
    for (line, row, result, is_new) in accepted {
        let (local, identifier) = (row.parsed.local(), row.parsed.identifier());
        report.contradicted.extend(result.contradiction.map(|why| (line, why)));
        if crosswalk.states(local, identifier) {
            report.new += u64::from(is_new);
            report.usable += u64::from(!result.is_refuted);
        } else {
            report.refused.push((line, IdentityError::RowDisputed(identifier.kind()).into()));
        }
    }
    Ok(after)
}

/// A patient's stored rows without those for the given identifiers, whatever demographics they were loaded with.
pub(super) fn without(before: &[Row], given: &[(u64, Row)], report: &mut CrosswalkReport) -> Vec<Row> {
    let mut after = before.to_vec();
    for (line, row) in given {
        let is_it = |stored: &Row| stored.parsed.identifier().unified() == *row.parsed.identifier();
        if after.iter().any(is_it) {
            after.retain(|stored| !is_it(stored));
            report.removed += 1;
            report.warnings.extend(row.is_merge().then_some((*line, super::RowWarning::UndoesMerge)));
        } else {
            report.refused.push((*line, IdentityError::RowNotFound.into()));
        }
    }
    after
}

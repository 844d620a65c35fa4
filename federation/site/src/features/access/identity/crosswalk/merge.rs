//! Computes a patient's rows after a load or a removal.
//!
//! A row that contradicts the images is stored all the same: it shows that those studies may be another person's. A
//! later row that agrees with the images replaces it.

use tessera_policy::{Demographics, Disagreement, Inserted, Resolution, StudyDate, UnlinkedReason};

use super::{Contradiction, CrosswalkReport};
use crate::Result;
use crate::catalogue::{StudyRecord, summary};
use crate::features::patients::{IdentityError, Row, crosswalk_from, links_for};

/// How a row compares with a patient's images.
struct Comparison {
    contradiction: Option<Contradiction>,
    /// No study agrees with it, or it contradicts its own number.
    is_refuted: bool,
    /// It gives a newborn a number that may be a parent's.
    is_borrowed: bool,
}

fn disagreement(resolution: &Resolution) -> Option<Vec<Disagreement>> {
    resolution.stopped.iter().find_map(|why| match why {
        UnlinkedReason::Disagreement { fields, .. } => Some(fields.to_vec()),
        _ => None,
    })
}

fn compare(row: &Row, studies: &[StudyRecord]) -> Result<Comparison> {
    let may_borrow = |day: Option<StudyDate>| row.parsed.may_be_borrowed(day);
    if may_borrow(None) && studies.iter().all(|it| may_borrow(StudyDate::parse(&it.description.study_date).ok())) {
        return Ok(Comparison { contradiction: None, is_refuted: true, is_borrowed: true });
    }
    let (alone, local) = (crosswalk_from(std::slice::from_ref(row))?, row.parsed.local());
    if let Some(fields) = disagreement(&alone.links(local.clone(), &Demographics::default(), None)) {
        return Ok(Comparison {
            contradiction: Some(Contradiction::OwnNumber(fields)),
            is_refuted: true,
            is_borrowed: false,
        });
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
    Ok(Comparison { contradiction, is_refuted, is_borrowed: false })
}

/// Whether two rows give a number of the same kind and issuer, of which a patient has one.
fn compete(one: &Row, other: &Row) -> bool {
    let (one, other) = (one.parsed.identifier().unified(), other.parsed.identifier().unified());
    (one.kind(), one.issuer()) == (other.kind(), other.issuer())
}

fn is_other_number(one: &Row, other: &Row) -> bool {
    compete(one, other) && !one.is_same_pair(other)
}

/// Whether a stored row shows a child under a parent's number, and a new one says too little to correct it.
pub(super) fn outlasts(stored: &Row, new: &Row) -> bool {
    let (said, number, now) = (stored.parsed.demographics(), stored.parsed.identifier(), new.parsed.demographics());
    let is_undated = stored.is_same_pair(new) && now.birth_date().is_none();
    match stored.parsed.may_be_borrowed(None) {
        true => is_undated || now.name().is_none(),
        false => is_undated && said.is_generation_after(number),
    }
}

/// Whether a new row gives a child its own number in place of a borrowed one. It comes with a new name, which the first
/// images contradict. The borrowed number's other rows go too, as they would dispute it, unless they name somebody else.
fn outgrows(new: &Row, stored: &Row, before: &[Row], studies: &[StudyRecord]) -> Result<bool> {
    if !is_other_number(new, stored) {
        return Ok(false);
    }
    let names_another =
        stored.parsed.demographics().disagreements(new.parsed.demographics()).contains(&Disagreement::Name);
    for row in before.iter().filter(|it| it.parsed == stored.parsed || (!names_another && it.is_same_pair(stored))) {
        if !outlasts(row, new) && compare(row, studies)?.is_borrowed {
            return Ok(true);
        }
    }
    Ok(false)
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
        let has_better = given
            .iter()
            .zip(&compared)
            .any(|((_, row), result)| !result.is_refuted && compete(row, stored) && !outlasts(stored, row));
        let mut is_outgrown = false;
        for ((_, row), result) in given.iter().zip(&compared) {
            is_outgrown |= !result.is_borrowed && outgrows(row, stored, before, studies)?;
        }
        let is_replaced =
            !is_given && has_better && (stored.parsed.defect().is_some() || compare(stored, studies)?.is_refuted);
        after.extend((!is_replaced && !is_outgrown).then(|| stored.clone()));
    }
    let (mut crosswalk, mut accepted) = (crosswalk_from(&after)?, Vec::new());
    let mut ordered = Vec::from_iter(given.iter().zip(compared));
    // A parent's number must not dispute the child's own, whichever comes first.
    ordered.sort_by_key(|(_, result)| result.is_borrowed);
    for ((line, row), result) in ordered {
        if result.is_borrowed && after.iter().any(|it| is_other_number(it, row) && !outlasts(row, it)) {
            report.refused.push((*line, IdentityError::RowOfNewborn.into()));
            continue;
        }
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
        if result.is_borrowed {
            report.refused.push((line, IdentityError::RowOfNewborn.into()));
        } else if crosswalk.states(local, identifier) {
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

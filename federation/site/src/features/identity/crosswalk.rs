//! Loads and removes crosswalk rows, and reports each row that is refused or contradicts the images.
//!
//! A row that contradicts the images is stored all the same: it shows that those studies may be another person's. A
//! later row that agrees with the images replaces it.

#[path = "lookalikes.rs"]
mod unknown_patients;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::bail;
use tessera_policy::{Defect, Demographics, Identifier, Inserted, Resolution, UnlinkedReason};
use tessera_site::catalogue::{StudyRecord, summary};
use tessera_storage::engine::Ticket;

use self::unknown_patients::Lookalikes;
use super::Member;
use super::identity::links_for;
use super::identity::rows::{Changes, Row, crosswalk_from};
use super::links::Undoing;
use crate::control::wire::{CrosswalkCall, CrosswalkDone, MAY_BE_REAL};

/// The rows of a call with their line numbers, by local patient ID.
type Patients = BTreeMap<Identifier, Vec<(u64, Row)>>;

/// A patient whose studies or links a call may have affected.
struct Affected {
    local: Identifier,
    /// The lines of the patient's rows, with their identifiers.
    lines: Vec<(u64, Identifier)>,
}

/// How a row compares with a patient's images.
struct Comparison {
    /// What contradicts it, for the operator.
    contradiction: Option<String>,
    /// No study agrees with it, or it contradicts its own number.
    is_refuted: bool,
}

fn disagreement(resolution: &Resolution) -> Option<String> {
    resolution.stopped.iter().find_map(|why| match why {
        UnlinkedReason::Disagreement { fields, .. } => {
            Some(fields.iter().map(ToString::to_string).collect::<Vec<_>>().join(" and "))
        }
        _ => None,
    })
}

fn compare(row: &Row, studies: &[StudyRecord]) -> anyhow::Result<Comparison> {
    let (alone, local) = (crosswalk_from(std::slice::from_ref(row))?, row.parsed.local());
    if let Some(fields) = disagreement(&alone.links(local.clone(), &Demographics::default(), None)) {
        let contradiction = Some(format!("the row contradicts its own ID number in {fields}"));
        return Ok(Comparison { contradiction, is_refuted: true });
    }
    let identified = studies.iter().filter(|study| !summary::demographics(&study.description).is_unidentified());
    let resolved: Vec<_> = identified.map(|study| (study, links_for(&alone, local, &study.description))).collect();
    let mut contradicting = resolved.iter().filter_map(|(study, resolution)| Some((study, disagreement(resolution)?)));
    let contradiction = contradicting.next().map(|(study, fields)| {
        let more = match contradicting.count() {
            0 => String::new(),
            others => format!(" and {others} more"),
        };
        format!(
            "the row contradicts the images in {fields} (study {}{more}), which are not linked",
            study.description.study
        )
    });
    let is_refuted = contradiction.is_some() && !resolved.iter().any(|(_, resolution)| resolution.is_linked());
    Ok(Comparison { contradiction, is_refuted })
}

/// Whether two rows give a number of the same kind and issuer, of which a patient has one.
fn compete(one: &Row, other: &Row) -> bool {
    let (one, other) = (one.parsed.identifier().unified(), other.parsed.identifier().unified());
    (one.kind(), one.issuer()) == (other.kind(), other.issuer())
}

fn refusal(defect: Defect) -> String {
    let remedy = match defect {
        Defect::Rounded => {
            "Export the column as text; if the document really has this number, use `tessera identity confirm`"
        }
        Defect::ScientificNotation => "Export the column as text",
        Defect::Malformed(..) => "If the document really has this number, use `tessera identity confirm`",
        _ => "Leave the row out until the number is known",
    };
    format!("invalid identifier: {defect}. {remedy}")
}

/// The records of a CSV text, after an optional header, with their line numbers.
fn csv_records(text: &str, done: &mut CrosswalkDone) -> Vec<(u64, Vec<String>)> {
    // The reader would count the lines of other line ends wrong.
    let text = text.replace("\r\n", "\n");
    let mut reader =
        csv::ReaderBuilder::new().has_headers(false).flexible(true).comment(Some(b'#')).from_reader(text.as_bytes());
    let mut records = Vec::new();
    for (number, record) in reader.records().enumerate() {
        let line = record
            .as_ref()
            .map_or_else(csv::Error::position, csv::StringRecord::position)
            .map_or(0, csv::Position::line);
        match record {
            Ok(record) if number == 0 && record.get(0).is_some_and(|field| field.eq_ignore_ascii_case("issuer")) => {}
            Ok(record) => records.push((line, record.iter().map(str::to_owned).collect())),
            Err(error) => {
                done.rows += 1;
                done.refused.push((line, error.to_string()));
            }
        }
    }
    records
}

impl Member {
    /// Loads or removes rows. Rows that are refused are listed with their line; the others take effect.
    pub async fn extend_crosswalk(self: &Arc<Self>, call: CrosswalkCall) -> anyhow::Result<CrosswalkDone> {
        let (member, remove) = (self.clone(), call.remove);
        let (mut done, examined, ticket) = tokio::task::spawn_blocking(move || member.store_rows(call)).await??;
        if let Some(ticket) = ticket {
            // A changed row may contradict another, so running transfers are decided again.
            self.refuses_more();
            self.durable(ticket).await?;
        }
        let mut unreachable = None;
        for patient in examined {
            if unreachable.is_none() {
                let updated = self.update_links(&patient, remove, &mut done).await;
                unreachable = updated.err().map(|error| (patient.lines[0].0, error));
            }
            // The registrar retries whatever could not be done now.
            self.revisit_patient(&patient.local)?;
        }
        let later =
            |(line, error)| (line, format!("the rows are stored; their links will be updated later: {error:#}"));
        done.doubtful.extend(unreachable.map(later));
        [&mut done.refused, &mut done.contradicted, &mut done.doubtful].into_iter().for_each(|lines| lines.sort());
        Ok(done)
    }

    /// Applies the call's rows in one write.
    fn store_rows(&self, call: CrosswalkCall) -> anyhow::Result<(CrosswalkDone, Vec<Affected>, Option<Ticket>)> {
        let CrosswalkCall { csv, lines, remove, dry_run } = call;
        let mut done = CrosswalkDone::default();
        let records = csv_records(&csv, &mut done)
            .into_iter()
            .chain(lines.into_iter().map(|line| (line.line, line.fields.into())));
        let patients = self.parse_rows(records, remove, &mut done);
        let (lookalikes, _writing) = (Lookalikes::of(self)?, self.identities.rows.writing());
        let (mut changes, mut examined, mut changed_lines) = (Changes::default(), Vec::new(), Vec::new());
        for (local, rows) in patients {
            let (before, studies) = (self.rows_of(&local)?, self.studies_of(&local)?);
            let after = match remove {
                true => without(&before, &rows, &mut done),
                false => with(&before, &rows, &studies, &mut done)?,
            };
            if !remove && studies.is_empty() {
                done.without_studies += rows.len() as u64;
                done.doubtful.extend(lookalikes.warning(self, &local)?.map(|warning| (rows[0].0, warning)));
            }
            changed_lines.extend(rows.iter().map(|(line, _)| *line));
            if dry_run {
                done.linked_patients += u64::from(!remove && self.would_link(&local, &after, &studies)?);
            } else {
                self.remember_dropped(&local, &before, &after)?;
                self.change_rows(&mut changes, &before, &after);
                let lines = || rows.iter().map(|(line, row)| (*line, row.parsed.identifier().clone())).collect();
                examined.extend((remove || !studies.is_empty()).then(|| Affected { local, lines: lines() }));
            }
        }
        if dry_run {
            return Ok((done, examined, None));
        }
        match self.submit_rows(changes) {
            Ok(ticket) => Ok((done, examined, Some(ticket))),
            Err(error) => {
                changed_lines.retain(|line| !done.refused.iter().any(|(refused, _)| refused == line));
                done.refused
                    .extend(changed_lines.into_iter().map(|line| (line, format!("cannot store the row: {error:#}"))));
                Ok((
                    CrosswalkDone { rows: done.rows, refused: done.refused, ..CrosswalkDone::default() },
                    Vec::new(),
                    None,
                ))
            }
        }
    }

    fn parse_rows(
        &self,
        records: impl Iterator<Item = (u64, Vec<String>)>,
        remove: bool,
        done: &mut CrosswalkDone,
    ) -> Patients {
        let mut patients = Patients::new();
        for (line, fields) in records {
            done.rows += 1;
            match self.parse_row(fields, remove) {
                Ok(row) => patients.entry(row.parsed.local().clone()).or_default().push((line, row)),
                Err(error) => done.refused.push((line, format!("{error:#}"))),
            }
        }
        patients
    }

    /// A row with a defective identifier can be removed, but not loaded.
    fn parse_row(&self, mut fields: Vec<String>, remove: bool) -> anyhow::Result<Row> {
        if let Some(issuer) = fields.first_mut().filter(|issuer| issuer.trim().is_empty()) {
            *issuer = self.identities.issuers.own().to_string();
        }
        let number = fields.get(3).and_then(|value| value.rsplit('/').next());
        if !remove && fields.get(1).map(String::as_str).into_iter().chain(number).any(Defect::is_scientific_notation) {
            bail!(refusal(Defect::ScientificNotation));
        }
        let mut row = Row::parse(fields, &self.identities.issuers)?;
        let unified = row.parsed.identifier().unified();
        if unified != *row.parsed.identifier() {
            row.fields.splice(2..4, [unified.kind().to_string(), unified.reveal().to_owned()]);
            row = Row::parse(row.fields, &self.identities.issuers)?;
        }
        let row = self.with_confirmation(row)?;
        match row.parsed.defect() {
            // One such number in eleven has a right check digit by chance, and so have a few real ones.
            Some(Defect::Rounded) if !remove && unified.resident_facts().is_some() => {
                bail!(
                    "the number ends in 000, as after Excel's rounding, {MAY_BE_REAL}; if the document has it, use `tessera identity confirm`"
                )
            }
            Some(defect) if !remove => bail!(refusal(defect)),
            _ => Ok(row),
        }
    }

    /// Keeps the identifiers of dropped rows that were in use, so that their links are removed and their denials count.
    fn remember_dropped(&self, local: &Identifier, before: &[Row], after: &[Row]) -> anyhow::Result<()> {
        let unscoped = self.identities.issuers.unscoped(local);
        for dropped in before.iter().filter(|row| !after.iter().any(|kept| kept.pair == row.pair)) {
            let identifier = dropped.parsed.identifier();
            let is_defective = identifier.defect().is_some_and(|defect| defect != Defect::Placeholder);
            for form in [identifier.clone(), identifier.unified()] {
                let was_linked = unscoped.as_ref().map_or(Ok(false), |unscoped| self.is_linked(unscoped, &form))?;
                if is_defective || was_linked || self.is_linked(local, &form)? {
                    self.add_former(local, &form)?;
                }
            }
        }
        Ok(())
    }

    /// Writes the links that a patient's registered studies now have, and removes those that lost their row.
    async fn update_links(
        self: &Arc<Self>,
        patient: &Affected,
        remove: bool,
        done: &mut CrosswalkDone,
    ) -> anyhow::Result<()> {
        let (local, mut registered) = (&patient.local, Vec::new());
        self.remove_stale_links(local).await?;
        for study in self.studies_of(local)? {
            registered.extend(self.is_registered(&study.description.study)?.then_some(study));
        }
        // The ledger may have a link that this directory does not know: another node's, or one from before a restore.
        for (line, removed) in patient.lines.iter().filter(|_| remove && !registered.is_empty()) {
            if !self.is_being_undone(local, removed)?
                && let Undoing::Stays(foreign) = self.unlink(local, removed).await?
            {
                done.refused.push((*line, format!("the row was removed, but its link was not: {foreign}")));
            }
        }
        let mut is_linked = false;
        for study in &registered {
            is_linked |= self.link_all(local, &self.resolve(study)?.linked).await?;
        }
        done.linked_patients += u64::from(is_linked && !remove);
        Ok(())
    }

    /// Whether these rows would give one of a patient's registered studies a new link.
    fn would_link(&self, local: &Identifier, rows: &[Row], studies: &[StudyRecord]) -> anyhow::Result<bool> {
        let crosswalk = crosswalk_from(rows)?;
        for StudyRecord { description, .. } in studies {
            for other in links_for(&crosswalk, local, description).linked {
                if !self.is_linked(local, &other)? && self.is_registered(&description.study)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The registrar resolves a study under the same lock: either it saw the new row, or the study is found here.
    fn is_registered(&self, study: &str) -> anyhow::Result<bool> {
        let _writing = self.archive.catalogue().lock();
        Ok(self.registration(study)?.is_some())
    }
}

/// A patient's stored rows with the given ones added.
fn with(
    before: &[Row],
    given: &[(u64, Row)],
    studies: &[StudyRecord],
    done: &mut CrosswalkDone,
) -> anyhow::Result<Vec<Row>> {
    let compared: Vec<Comparison> =
        given.iter().map(|(_, row)| compare(row, studies)).collect::<anyhow::Result<_>>()?;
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
            Err(full) => done.refused.push((*line, full.to_string())),
            Ok(inserted) => {
                after.extend((!after.iter().any(|stored| stored.parsed == row.parsed)).then(|| row.clone()));
                accepted.push((*line, row, result, inserted == Inserted::New));
            }
        }
    }
    for (line, row, result, is_new) in accepted {
        let (local, identifier) = (row.parsed.local(), row.parsed.identifier());
        done.contradicted.extend(result.contradiction.map(|why| (line, why)));
        if crosswalk.states(local, identifier) {
            done.new += u64::from(is_new);
            done.usable += u64::from(!result.is_refuted);
        } else {
            let kind = identifier.kind();
            let why =
                format!("this patient also has a different {kind} identifier; neither is linked until one is removed");
            done.refused.push((line, why));
        }
    }
    Ok(after)
}

/// A patient's stored rows without those for the given identifiers, whatever demographics they were loaded with.
fn without(before: &[Row], given: &[(u64, Row)], done: &mut CrosswalkDone) -> Vec<Row> {
    let mut after = before.to_vec();
    for (line, row) in given {
        let is_it = |stored: &Row| stored.parsed.identifier().unified() == *row.parsed.identifier();
        if after.iter().any(is_it) {
            after.retain(|stored| !is_it(stored));
            done.removed += 1;
        } else {
            done.refused.push((*line, "this row is not in the crosswalk".into()));
        }
    }
    after
}

#[cfg(test)]
#[path = "../../tests/crosswalk.rs"]
mod tests;

//! The crosswalk from hospital numbers to identifiers: rows from a file, kept sealed, resolved for each study.
//!
//! The rules (disputes, newborns, a family member's card) are policy's; here are the file, the vault and the links
//! that follow when a row arrives after a study was registered under the hospital's own number.

use std::collections::BTreeSet;
use std::sync::{Arc, MutexGuard, PoisonError};

use tessera_policy::{
    CheckMode, Crosswalk, CrosswalkRow, Demographics, Identifier, Inserted, Issuer, Resolution, StudyDate, Uid,
};
use tessera_storage::engine::{Batch, Ticket};

use super::Member;
use super::links::Undoing;
use super::registrar::Registration;
use super::vault::{Shelf, Vault};
use crate::archive::Archive;
use crate::archive::catalogue::{self, Description, StudyRecord};
use crate::control::wire::{CrosswalkCall, CrosswalkDone};

/// Pairs of numbers in one site's crosswalk.
const PAIRS_MAX: usize = 10_000_000;
/// Studies of one patient that a row may link.
const STUDIES_MAX: usize = 10_000;

/// The name in the vault of all that is stated of two numbers.
fn pair_name(row: &CrosswalkRow) -> Vec<u8> {
    [row.local().canonical_bytes(), row.identifier().canonical_bytes()].concat()
}

/// The fields of each row about the same two numbers. All are kept: one of them could be the one that contradicts.
type Statements = Vec<Vec<String>>;

fn parse(fields: &[String]) -> anyhow::Result<CrosswalkRow> {
    let fields: Vec<&str> = fields.iter().map(|field| field.trim()).collect();
    Ok(CrosswalkRow::parse(&fields, CheckMode::Warn)?)
}

/// Reads the kept rows.
pub fn load(archive: &Archive, vault: &Vault) -> anyhow::Result<Crosswalk> {
    let mut crosswalk = Crosswalk::default();
    for fields in vault.all::<Statements>(&**archive.engine(), Shelf::Crosswalk, PAIRS_MAX)?.iter().flatten() {
        crosswalk.insert(parse(fields)?)?;
    }
    Ok(crosswalk)
}

impl Member {
    pub(super) fn crosswalk(&self) -> MutexGuard<'_, Crosswalk> {
        self.crosswalk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Under which identifiers a study belongs.
    pub fn resolve(&self, d: &Description) -> anyhow::Result<Resolution> {
        let seen = Demographics::read(&d.patient_name, &d.sex, &d.birth_date);
        let patient = catalogue::patient_of(d);
        let issuer = Issuer::parse(&patient.issuer).or_else(|_| Issuer::parse(&self.config.default_site().issuer))?;
        let examined = StudyDate::parse(&d.study_date).ok();
        Ok(self.crosswalk().resolve(&issuer, &d.patient_id, &Uid::parse(&d.study)?, &seen, examined))
    }

    /// Takes the rows of a CSV text; what can't be taken is listed with its line, the rest is taken.
    pub async fn extend_crosswalk(self: &Arc<Self>, call: CrosswalkCall) -> anyhow::Result<CrosswalkDone> {
        let mut done = CrosswalkDone::default();
        let mut locals = BTreeSet::new();
        // Tickets come true in their order.
        let mut written = None;
        // The reader would count the lines of other ends wrong.
        let csv = call.csv.replace("\r\n", "\n");
        let mut reader =
            csv::ReaderBuilder::new().has_headers(false).flexible(true).comment(Some(b'#')).from_reader(csv.as_bytes());
        for (number, record) in reader.records().enumerate() {
            let place = record.as_ref().map_or_else(csv::Error::position, csv::StringRecord::position);
            let line = place.map_or(0, csv::Position::line);
            // A heading is welcome and not needed; comments are left out.
            let heading = |record: &csv::StringRecord| {
                number == 0 && record.get(0).is_some_and(|f| f.eq_ignore_ascii_case("issuer"))
            };
            if record.as_ref().is_ok_and(heading) {
                continue;
            }
            done.rows += 1;
            let read = record.map_err(anyhow::Error::from).and_then(|record| {
                let fields: Vec<_> = record.iter().map(str::to_owned).collect();
                Ok((parse(&fields)?, fields))
            });
            let (row, fields) = match read {
                Ok(read) => read,
                Err(error) => {
                    done.refused.push((line, format!("{error:#}")));
                    continue;
                }
            };
            if call.remove {
                written = self.take_back(&row, line, &mut done).await?.or(written);
                continue;
            }
            done.doubtful.extend(row.fault().map(|fault| (line, fault.to_string())));
            match self.take_row(row, fields) {
                Ok((local, inserted, ticket)) => {
                    written = ticket.or(written);
                    if let Inserted::Disputed(kind) = inserted {
                        let why = format!(
                            "this patient already has a different {kind} identifier; neither is linked until one is \
                             removed"
                        );
                        done.refused.push((line, why));
                        continue;
                    }
                    done.new += u64::from(inserted == Inserted::New);
                    locals.insert(local);
                }
                Err(error) => done.refused.push((line, format!("{error:#}"))),
            }
        }
        if let Some(written) = written {
            if !call.remove {
                // A new row may contradict another: what is on its way is decided again.
                self.refuses_more();
            }
            // Nobody sends a row again that was answered as taken.
            self.durable(written).await?;
        }
        for local in locals {
            done.linked_patients += u64::from(self.link_registered(&local).await?);
        }
        Ok(done)
    }

    /// Takes a row back, and the links that rest on it: nothing new follows from them, and what was disclosed stays known.
    /// What was in dispute with it is linked now.
    async fn take_back(
        self: &Arc<Self>,
        row: &CrosswalkRow,
        line: u64,
        done: &mut CrosswalkDone,
    ) -> anyhow::Result<Option<Ticket>> {
        let (local, other) = (row.local(), row.identifier());
        let ticket = self.remove_row(row)?;
        if ticket.is_some() {
            // What is on its way by this row is decided again, whatever becomes of the links.
            self.refuses_more();
        }
        let mut tell = |rest: String| done.refused.push((line, rest));
        match self.undo_links(local, other).await {
            Err(error) => tell(format!("the row was removed, but its link was not: repeat the removal ({error:#})")),
            Ok(Undoing::NotYet) => {
                tell("the row was removed, but its link is still pending: repeat the removal in a minute".into());
            }
            Ok(Undoing::Nothing) if ticket.is_none() => tell("this row is not in the crosswalk".into()),
            Ok(undoing) => {
                if let Undoing::Stays(foreign) = undoing {
                    tell(format!("the row was removed, but its link was not: {foreign}"));
                }
                let wrong = self.studies_registered(local)?.iter().filter(|known| known.identifier == *other).count();
                if wrong > 0 {
                    tell(format!(
                        "the row was removed, but {wrong} studies remain registered under that identifier, where other \
                         hospitals can find them: erase each with `tessera erase`"
                    ));
                }
                self.link_registered(local).await?;
                done.removed += 1;
            }
        }
        Ok(ticket)
    }

    /// Of two numbers, and of `other` with those that the same patient has besides.
    async fn undo_links(self: &Arc<Self>, local: &Identifier, other: &Identifier) -> anyhow::Result<Undoing> {
        if !self.is_linked(local, other)? && self.studies_registered(local)?.is_empty() {
            // No key is asked for in vain.
            return Ok(Undoing::Nothing);
        }
        let mut numbers = vec![local.clone()];
        {
            let crosswalk = self.crosswalk();
            let others = crosswalk.identifiers_of(local).filter(|number| !crosswalk.states(number, other));
            numbers.extend(others.cloned());
        }
        let mut undone = Undoing::Nothing;
        for number in numbers {
            undone = undone.min(self.unlink(&number, other).await?);
        }
        Ok(undone)
    }

    /// `None`: it was not there.
    fn remove_row(&self, row: &CrosswalkRow) -> anyhow::Result<Option<Ticket>> {
        let mut crosswalk = self.crosswalk();
        if !crosswalk.remove(row.local(), row.identifier()) {
            return Ok(None);
        }
        let mut batch = Batch::new();
        self.vault.delete(&mut batch, Shelf::Crosswalk, &pair_name(row));
        Ok(Some(self.archive.engine().submit(batch)?))
    }

    fn studies_registered(&self, local: &Identifier) -> anyhow::Result<Vec<Registration>> {
        let patient = catalogue::LocalPatient::of(local.issuer().as_str(), local.reveal());
        let studies = catalogue::studies_of(&**self.archive.engine(), &patient, STUDIES_MAX)?;
        let registrations = studies.iter().filter_map(|uid| self.registration(uid).transpose());
        registrations.collect()
    }

    /// Keeps a row with the fields it was read from.
    fn take_row(
        &self,
        row: CrosswalkRow,
        fields: Vec<String>,
    ) -> anyhow::Result<(Identifier, Inserted, Option<Ticket>)> {
        let (local, name) = (row.local().clone(), pair_name(&row));
        let mut crosswalk = self.crosswalk();
        let kept: Option<Statements> = self.vault.get(&**self.archive.engine(), Shelf::Crosswalk, &name)?;
        let mut statements = kept.unwrap_or_default();
        if statements.iter().any(|kept| parse(kept).is_ok_and(|kept| kept == row)) {
            return Ok((local, crosswalk.insert(row)?, None));
        }
        statements.push(fields);
        // What the disk did not take does not count either.
        crosswalk.check_room(&row)?;
        let mut batch = Batch::new();
        self.vault.put(&mut batch, Shelf::Crosswalk, &name, &statements);
        let ticket = self.archive.engine().submit(batch)?;
        Ok((local, crosswalk.insert(row)?, Some(ticket)))
    }

    /// Links what was registered under the hospital's own number before the row came.
    async fn link_registered(self: &Arc<Self>, local: &Identifier) -> anyhow::Result<bool> {
        let patient = catalogue::LocalPatient::of(local.issuer().as_str(), local.reveal());
        let mut linked = false;
        for uid in catalogue::studies_of(&**self.archive.engine(), &patient, STUDIES_MAX)? {
            let Some(study) = self.registered(&uid)? else { continue };
            linked |= self.link_all(local, &self.resolve(&study.description)?.linked).await?;
        }
        Ok(linked)
    }

    /// A study that is registered. Who registers one resolves its numbers under the same lock: either it knows the row
    /// that came meanwhile, or it is found here.
    fn registered(&self, uid: &str) -> anyhow::Result<Option<StudyRecord>> {
        let _writing = self.archive.writing();
        if self.registration(uid)?.is_none() {
            return Ok(None);
        }
        Ok(catalogue::study(&**self.archive.engine(), uid)?)
    }
}

#[cfg(test)]
#[path = "crosswalk_tests.rs"]
mod tests;

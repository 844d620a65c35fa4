//! Undoes a merge. The rows change first; every later step can be repeated, and a worker resumes them after a crash
//! or when the core is reachable again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::record::{Listed, Merge, Party, Side, Undo, Undone};
use super::{Merges, UNDONE_MERGES};
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, Description, StudyRecord, holds};
use crate::features::consent::Period;
use crate::features::identity::PatientRecord;
use crate::features::patients::{IdentityError, Row};
use crate::patient_keys::{Caching, Priority};
use crate::retry::{Round, retry_on_error, run_rounds};
use crate::text::Message;
use crate::{Caller, Result};

/// How long an undo waits for the core before it leaves the rest to the worker.
const KEY_WAIT: Duration = Duration::from_secs(10);
const WHY: &str = "a merge was undone";

fn listed_study(study: &StudyRecord) -> Listed {
    let it = study.description.clone();
    Listed { study_uid: it.study, accession: it.accession, date: it.study_date, description: it.study_description }
}

const ROW_REMOVED: &str = "its crosswalk row was removed";

/// Any other reason than that was typed by a user.
pub(super) fn reason_message(reason: &str) -> Message {
    if reason == ROW_REMOVED { reason.into() } else { Message::verbatim(reason) }
}

impl Undo {
    fn caller(&self) -> Caller {
        let (site, role, is_confined) = self.caller.clone();
        Caller { is_confined, ..Caller::operator(site, &self.report.by, role) }
    }

    fn all(&self) -> Vec<Identifier> {
        self.identifiers.iter().cloned().collect()
    }
}

impl Merges {
    /// Undoes the merge that retired a patient ID. What needs no core is done and durable when this returns. Repeating
    /// the request returns the same undo.
    pub async fn undo(self: &Arc<Self>, caller: &Caller, retired: &str, reason: &str) -> Result<Undone> {
        let (why, id) = (Justification::new(&caller.user, reason)?, self.patient_id(caller, retired)?);
        self.undo_as(caller, id, why.reason, Vec::new()).await
    }

    /// Undoes the merges whose rows are among those that an operator removes.
    pub(in super::super) async fn undo_by_rows(self: &Arc<Self>, caller: &Caller, rows: &[Row]) -> Result<()> {
        for row in rows.iter().filter(|row| row.is_merge()) {
            let id = row.parsed.local().clone();
            // An ID with two surviving IDs was merged into neither.
            if self.identities.rows.crosswalk_of(&id)?.states(&id, row.parsed.identifier()) {
                self.undo_as(caller, id, ROW_REMOVED.into(), rows.to_vec()).await?;
            }
        }
        Ok(())
    }

    async fn undo_as(
        self: &Arc<Self>,
        caller: &Caller,
        id: Identifier,
        reason: String,
        rows: Vec<Row>,
    ) -> Result<Undone> {
        let (at, by) = (self.consents.clock.wall(), caller.user.clone());
        let report = Undone { at, by, reason, is_pending: true, ..Undone::default() };
        let (this, operator, retired) = (self.clone(), caller.clone(), id.clone());
        let split = move || {
            let merge = this.standing(&retired)?;
            merge.map(|merge| this.split(&operator, merge, report, &rows)).transpose()
        };
        let changing = self.changing.lock().await;
        let merge = match self.review.runtime.offload(split).await? {
            Some(merge) => self.audit.sync().await.map(|()| merge)?,
            None => {
                let undone = UNDONE_MERGES.select(&self.store, |it| it.retired.id == id)?.into_iter();
                undone.max_by_key(|it| it.undo.as_ref().map(|undo| undo.report.at)).ok_or(IdentityError::NotMerged)?
            }
        };
        drop(changing);
        self.finish(&merge).await
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        // Access that an interrupted undo has left open must not wait for the ledger.
        retry_on_error(self.round().await.map(drop), "the undo of a merge")?;
        run_rounds(&*self.review.runtime, &self.consents.ledger, &self.retry, || self.round()).await
    }

    pub(crate) async fn round(&self) -> Result<Round> {
        let mut round = Round::Done;
        for merge in UNDONE_MERGES.select(&self.store, Merge::is_being_undone)? {
            round = round.and(match self.finish(&merge).await {
                Ok(undone) if undone.is_pending => Round::Retry,
                finished => retry_on_error(finished.map(drop), "the undo of a merge")?,
            });
        }
        Ok(round)
    }

    /// Puts the studies of unfinished undos in doubt, where no worker will run.
    pub(crate) fn sort_unfinished(&self) -> Result<()> {
        for mut merge in UNDONE_MERGES.select(&self.store, Merge::is_being_undone)? {
            if let Some(mut undo) = merge.undo.take().filter(|it| !it.is_sorted) {
                self.sort_holdings(&merge, &mut undo)?;
            }
        }
        Ok(())
    }

    async fn finish(&self, merge: &Merge) -> Result<Undone> {
        let undone = self.advance(&merge.name(), false).await?;
        let keys = async {
            for identifier in merge.undo.iter().flat_map(|undo| &undo.identifiers) {
                self.consents.keys.for_reading_as(identifier, Caching::Store, Priority::Urgent).await?;
            }
            Result::<()>::Ok(())
        };
        match undone.is_pending && matches!(self.review.runtime.timeout(KEY_WAIT, keys).await, Some(Ok(()))) {
            true => self.advance(&merge.name(), true).await,
            false => Ok(undone),
        }
    }

    /// Takes the steps that are possible now, and stores what they did even if one fails.
    async fn advance(&self, name: &[u8], has_keys: bool) -> Result<Undone> {
        let _changing = self.changing.lock().await;
        let mut merge = UNDONE_MERGES.get(&self.store, name)?.ok_or(IdentityError::NotMerged)?;
        let mut undo = merge.undo.take().ok_or(IdentityError::NotMerged)?;
        let result = self.take_steps(&merge, &mut undo, has_keys).await;
        undo.report.is_pending = !undo.are_consents_done || !undo.moves.is_empty();
        let report = undo.report.clone();
        self.store.durable(UNDONE_MERGES.write(&self.store, name, &Merge { undo: Some(undo), ..merge })?).await?;
        result.map(|()| report)
    }

    async fn take_steps(&self, merge: &Merge, undo: &mut Undo, has_keys: bool) -> Result<()> {
        let (caller, all) = (undo.caller(), undo.all());
        if undo.until.is_none() && self.consents.ledger.progress().caught_up {
            undo.until = Some(self.consents.watermark(&all)?);
        }
        let until = undo.until.clone();
        let period = Period { since: &merge.consents, until: until.as_ref(), caller: &caller };
        let (mut round, ended) = (Round::Done, undo.report.ended_grants.len());
        if !undo.are_consents_done {
            let ending = self.consents.end_grants(&period, &all, &mut undo.report.ended_grants).await;
            round = retry_on_error(ending, "a revocation")?;
        }
        if !undo.is_sorted {
            undo.report.ended_codes += self.consents.end_codes(&period, &all, &merge.codes).await?;
            undo.report.ended_encounters += self.encounters.close_others(&caller, &all, &merge.encounters, WHY).await?;
            self.sort_holdings(merge, undo)?;
        }
        if !undo.is_sorted || undo.report.ended_grants.len() > ended {
            undo.sides.iter().flat_map(|side| &side.ids).try_for_each(|id| self.recheck_studies(id))?;
            undo.is_sorted = true;
        }
        for (uid, patient) in undo.moves.clone() {
            retry_on_error(self.move_back(&caller, undo, &uid, &patient).await, "the move of a study")?;
        }
        if has_keys && until.is_some() && round == Round::Done && !undo.are_consents_done {
            retry_on_error(self.separate_denials(&period, undo).await, "a denial")?;
        }
        Ok(())
    }

    /// Has the studies' records and disclosures checked again.
    fn recheck_studies(&self, id: &Identifier) -> Result<()> {
        let mut batch = Batch::new();
        for study in self.identities.studies_of(id)? {
            self.crosswalk.reconciler.check(&study)?;
            catalogue::mark_changed(&mut batch, &study.description.study);
        }
        Ok(self.crosswalk.catalogue.submit(batch).map(drop)?)
    }

    /// Returns the retired patient's orders, and finds out whose the survivor's studies are.
    fn sort_holdings(&self, Merge { retired, survivor, was_reversed, .. }: &Merge, undo: &mut Undo) -> Result<()> {
        let (ids, report) = (Vec::from_iter(undo.sides[1].ids.iter().cloned()), &mut undo.report);
        report.returned_orders = self.orders.give_back(&retired.orders, &ids)?;
        report.orders_to_check = self.orders.suspend_others(&ids, &survivor.orders)?;
        report.studies_to_check.clear();
        for id in &ids {
            let mut studies = self.identities.studies_of(id)?;
            studies.retain(|it| !survivor.studies.contains_key(&it.description.study));
            for study in studies {
                let is_in_pacs = catalogue::cache::is_in_pacs(self.crosswalk.catalogue.view(), &study)?;
                let owner = self.owner(retired, &study).filter(|_| !is_in_pacs);
                undo.moves.extend(owner.map(|patient| (study.description.study.clone(), patient)));
                report.studies_to_check.push(listed_study(&study));
                self.put_in_doubt(&study, retired)?;
            }
        }
        for id in undo.sides[0].ids.iter().filter(|_| *was_reversed) {
            let orders = self.orders.suspend_others(std::slice::from_ref(id), &retired.orders)?;
            report.orders_to_check.extend(orders);
            for study in
                self.identities.studies_of(id)?.iter().filter(|it| !retired.studies.contains_key(&it.description.study))
            {
                report.studies_to_check.push(listed_study(study));
                self.put_in_doubt(study, survivor)?;
            }
        }
        Ok(())
    }

    /// Pauses a study that may be the retired patient's, until it is kept or moved.
    fn put_in_doubt(&self, study: &StudyRecord, retired: &Party) -> Result<()> {
        let (catalogue, uid) = (&self.crosswalk.catalogue, &study.description.study);
        let mut other = Description { patient_id: retired.id.reveal().to_owned(), ..study.description.clone() };
        let PatientRecord { issuer, name, sex, birth_date, .. } = retired.shown.clone();
        if !issuer.is_empty() {
            other.issuer = issuer;
        }
        if !name.is_empty() {
            (other.patient_name, other.sex, other.birth_date) = (name, sex, birth_date);
        }
        let mut others = holds::unmerged(catalogue.view(), uid)?;
        others.retain(|it| catalogue::patient_of(it) != catalogue::patient_of(&other));
        others.push(other);
        Ok(catalogue.set_claim(uid, holds::UNDONE_MERGE, others).map(drop)?)
    }

    /// The retired patient, if the merge has moved the study or its order.
    fn owner(&self, retired: &Party, study: &StudyRecord) -> Option<PatientRecord> {
        let moved = retired.studies.get(&study.description.study).filter(|it| it.demographics().is_unidentified());
        let ordered = || retired.orders.iter().find(|(id, _)| self.orders.is_fulfilled_by(**id, study));
        moved.or_else(|| ordered().map(|(_, patient)| patient)).cloned()
    }

    /// A study stays among those to check until it has left the survivor.
    async fn move_back(&self, caller: &Caller, undo: &mut Undo, uid: &str, patient: &PatientRecord) -> Result<()> {
        if let Some(study) = catalogue::study(self.crosswalk.catalogue.view(), uid)? {
            if undo.sides[1].ids.contains(&self.identities.resolve(&study)?.local) {
                let user = if caller.user.is_empty() { "operator" } else { &caller.user };
                self.move_study(&Caller { user: user.to_owned(), ..caller.clone() }, &study, patient, WHY).await?;
            }
            undo.report.returned_studies.push(listed_study(&study));
        }
        undo.report.studies_to_check.retain(|it| it.study_uid != uid);
        undo.moves.remove(uid);
        Ok(())
    }

    /// Boxed, because a decision can load rows, and removing rows can move a study.
    pub(in super::super) fn move_study<'a>(
        &'a self,
        caller: &'a Caller,
        study: &'a StudyRecord,
        patient: &'a PatientRecord,
        reason: &'a str,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let decision = patient.clone().into_move(&study.description.study, reason);
            self.review.decide_as(caller, (decision, reason_message(reason)), None, Arc::new(drop)).await.map(drop)
        })
    }

    /// Gives each patient the denials that may be theirs and removes the links. Only then do the other's stop counting.
    async fn separate_denials(&self, period: &Period<'_>, undo: &mut Undo) -> Result<()> {
        let (patients, all) = (undo.sides.each_ref().map(Side::all), undo.all());
        self.consents.share_denials(period, &all, &patients, &mut undo.report.added_denials).await?;
        let mut is_unlinked = true;
        for id in undo.sides.iter().flat_map(|side| &side.ids) {
            is_unlinked &= self.crosswalk.links.remove_stale(id).await?;
        }
        for (side, own) in undo.sides.iter().zip(&patients).filter(|_| is_unlinked) {
            let foreign: BTreeSet<Identifier> = &undo.identifiers - own;
            self.identities.change_separations(&side.ids, |it| it.ignored.extend(foreign.iter().cloned()))?;
            self.crosswalk.changes.local_change();
        }
        undo.are_consents_done = is_unlinked;
        Ok(())
    }
}

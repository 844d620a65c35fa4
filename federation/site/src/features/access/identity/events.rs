//! Applies a program's patient updates and merges by the time at which they were sent, however they arrive.
//!
//! A late message is applied without the documents that later ones have decided. Then the later names and merges are
//! applied again. Times are `YYYYMMDDHHMMSS` or empty, and a program reports one event at a time.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_policy::{Identifier, IdentifierKind, is_placeholder_patient_id};

use super::feed::{replaced, valid};
use super::{FeedOutcome, IdentityFeed, PatientRecord};
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, REMOVED, Result, SiteError};

/// Documents that are remembered for one program and patient ID.
const DOCUMENTS_MAX: usize = 32;

tables! {
    /// Site, program and patient ID: what the program last said about the patient, and when.
    PATIENT_EVENTS: Table<(String, String, Identifier), Said> {
        number: Prefix::PatientEvents, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Kept, deletion: Never("a late message must not undo a correction"),
    }
}

moves! {
    find [PATIENT_EVENTS] |packer, patient: &Identifier| {
        for program in packer.programs()? {
            let key = (packer.site.to_string(), program, patient.clone());
            packer.sharing(false, |packer| packer.take(&PATIENT_EVENTS, &key))?;
        }
    }
}

/// What a program last said about a patient ID. The order of fields is part of the disk format.
#[derive(Default, Serialize, Deserialize)]
struct Said {
    /// On disk, a removed value is empty and has a time, so that no late message brings it back.
    patient: PatientRecord,
    /// Of the name, the sex and the birth date.
    times: [String; 3],
    /// When each was given (`true`) or taken away, the oldest first.
    documents: Vec<(String, Identifier, bool)>,
    /// The time of the last merge that named the ID.
    merged: String,
}

/// What later messages have said about a patient.
struct Later {
    local: Identifier,
    /// The time of the message itself.
    sent: String,
    /// The message's patient, with the later values.
    patient: PatientRecord,
    /// Whether the patient has each of these.
    documents: BTreeMap<Identifier, bool>,
    has_merge: bool,
}

impl Later {
    /// Leaves out the documents that were later given (`true`), taken away, or either.
    fn without(&self, documents: &[String], states: &[bool]) -> Vec<String> {
        let is_decided = |it: &Identifier| self.documents.get(it).is_some_and(|state| states.contains(state));
        documents.iter().filter(|it| !valid(std::slice::from_ref(*it)).iter().any(is_decided)).cloned().collect()
    }
}

fn values(patient: &mut PatientRecord) -> [&mut String; 3] {
    [&mut patient.name, &mut patient.sex, &mut patient.birth_date]
}

fn name(program: &Caller, local: &Identifier) -> (String, String, Identifier) {
    (program.site.as_str().to_owned(), program.user.clone(), local.clone())
}

impl IdentityFeed {
    fn said(&self, program: &Caller, local: &Identifier) -> Result<Said> {
        let mut said: Said = PATIENT_EVENTS.get(&self.merges.store, &name(program, local))?.unwrap_or_default();
        for (value, time) in values(&mut said.patient).into_iter().zip(&said.times) {
            if value.is_empty() && !time.is_empty() {
                value.push_str(REMOVED);
            }
        }
        Ok(said)
    }

    fn later(&self, program: &Caller, patient: &PatientRecord, sent: &str) -> Result<Later> {
        let (local, mut patient) = (self.local(program, &patient.issuer, &patient.patient_id)?, patient.clone());
        let (mut own, mut documents) = (self.said(program, &local)?, Vec::<(String, Identifier, bool)>::new());
        for id in self.merges.group(&local)? {
            documents.extend(self.said(program, &id)?.documents);
        }
        documents.sort_by_key(|it| it.0.clone());
        let mut sent = sent.to_owned();
        // These count as they arrive: a wrong clock must not block corrections, and 9999 may be many patients.
        let horizon = self.merges.orders.today()?.plus(2).compact();
        if sent.is_empty() || sent > horizon || is_placeholder_patient_id(local.reveal()) {
            let known = own.times.iter().chain([&own.merged]).chain(documents.iter().map(|it| &it.0));
            sent = known.max().cloned().unwrap_or_default();
        }
        for ((value, newer), time) in values(&mut patient).into_iter().zip(values(&mut own.patient)).zip(&own.times) {
            if *time > sent {
                std::mem::swap(value, newer);
            }
        }
        let documents = documents.into_iter().filter(|it| it.0 > sent).map(|it| (it.1, it.2)).collect();
        Ok(Later { has_merge: own.merged > sent, local, sent, patient, documents })
    }

    /// Remembers a message. A merge has `dropped` documents, if only none.
    fn note(
        &self,
        program: &Caller,
        later: &Later,
        given: &[Identifier],
        dropped: Option<&[Identifier]>,
    ) -> Result<()> {
        let (mut said, mut patient, sent) = (self.said(program, &later.local)?, later.patient.clone(), &later.sent);
        for ((value, old), time) in values(&mut patient).into_iter().zip(values(&mut said.patient)).zip(&mut said.times)
        {
            if value.is_empty() {
                std::mem::swap(value, old);
            } else if *time < *sent {
                time.clone_from(sent);
            }
        }
        for document in given.iter().chain(dropped.unwrap_or_default()) {
            if !later.documents.contains_key(document) {
                said.documents.retain(|it| it.1 != *document);
                said.documents.push((sent.clone(), document.clone(), given.contains(document)));
            }
        }
        let excess = said.documents.len().saturating_sub(DOCUMENTS_MAX);
        said.documents.drain(..excess);
        if dropped.is_some() && !later.has_merge {
            said.merged.clone_from(sent);
        }
        self.merges.store.note_program(program)?;
        let patient = patient.without_removed();
        PATIENT_EVENTS.write(&self.merges.store, &name(program, &later.local), &Said { patient, ..said }).map(drop)
    }

    /// Repeats the merge that has overtaken a message, so that it covers that message's documents and orders too.
    async fn repeat_merge(&self, program: &Caller, later: &Later, outcome: &mut FeedOutcome) -> Result<()> {
        if !later.has_merge {
            return Ok(());
        }
        let rows = self.input.identities.rows.of(&later.local)?;
        let present = rows.iter().find(|it| it.is_merge()).map_or(&later.local, |it| it.parsed.identifier());
        let (survivor, id) = (self.said(program, present)?.patient, later.patient.patient_id.as_str());
        if survivor.patient_id.is_empty() {
            return Ok(());
        }
        match self.merge(program, (&survivor, &[]), (Some(id), &[])).await {
            Ok(_) => {}
            Err(refusal @ SiteError::Identity(_)) => outcome.refused.push(refusal),
            Err(error) => return Err(error),
        }
        self.merges.orders.on_patient_changed(program, id, &survivor).await
    }

    /// Whether the patient is still linked to a document of this kind that this program gave.
    pub fn has_given(&self, program: &Caller, patient: &PatientRecord, kind: IdentifierKind) -> Result<bool> {
        let local = self.local(program, &patient.issuer, &patient.patient_id)?;
        let (said, rows) = (self.said(program, &local)?, self.input.identities.rows.of(&local)?);
        let is_linked = |number: &Identifier| rows.iter().any(|row| row.parsed.identifier().unified() == *number);
        Ok(said.documents.iter().any(|it| it.2 && it.1.kind() == kind && is_linked(&it.1)))
    }

    /// Like [`Self::update`], in the order of `sent`. Open orders get the patient's data.
    pub async fn report_patient(
        &self,
        program: &Caller,
        (patient, documents): (&PatientRecord, &[String]),
        sent: &str,
    ) -> Result<FeedOutcome> {
        let update =
            |latest| async move { self.merges.orders.on_patient_changed(program, &patient.patient_id, &latest).await };
        Ok(self.report_with(program, (patient, documents), sent, update).await?.0)
    }

    /// Applies what a message says about its patient, and then the rest of it with the patient's latest data.
    pub(crate) async fn report_with<T, F: Future<Output = Result<T>>>(
        &self,
        program: &Caller,
        (patient, documents): (&PatientRecord, &[String]),
        sent: &str,
        rest: impl FnOnce(PatientRecord) -> F,
    ) -> Result<(FeedOutcome, T)> {
        let later = self.later(program, patient, sent)?;
        self.ensure_own_id(&later.local, &patient.demographics(), &valid(documents))?;
        self.note(program, &later, &valid(documents), None)?;
        let mut outcome = self.update(program, patient, &later.without(documents, &[true, false])).await?;
        self.apply_removals(program, &later.patient).await?;
        let applied = rest(later.patient.clone()).await;
        self.repeat_merge(program, &later, &mut outcome).await?;
        Ok((outcome, applied?))
    }

    /// Like [`Self::merge`], in the order of `sent`. Open orders move to the survivor.
    pub async fn report_merge(
        &self,
        program: &Caller,
        (survivor, documents): (&PatientRecord, &[String]),
        (prior_id, prior_documents): (Option<&str>, &[String]),
        sent: &str,
    ) -> Result<FeedOutcome> {
        let later = self.later(program, survivor, sent)?;
        let (issuer, patient_id) = (survivor.issuer.clone(), prior_id.unwrap_or(&survivor.patient_id).to_owned());
        let prior = self.later(program, &PatientRecord { issuer, patient_id, ..PatientRecord::default() }, sent)?;
        let retires_id = prior.local != later.local;
        let (given, mut taken) = (later.without(documents, &[false]), later.without(prior_documents, &[true]));
        let dropped = replaced(&valid(documents), &taken, retires_id);
        // A later merge has joined the two, and decided which ID survives.
        let is_settled = prior.has_merge && self.merges.group(&later.local)?.contains(&prior.local);
        if is_settled {
            taken = dropped.iter().map(Identifier::reveal_command_form).collect();
        }
        let prior_id = prior_id.filter(|_| !is_settled);
        let mut outcome = self.merge(program, (&later.patient, &given), (prior_id, &taken)).await?;
        self.apply_removals(program, &later.patient).await?;
        if retires_id {
            self.note(program, &prior, &[], Some(&dropped))?;
        }
        self.note(program, &later, &valid(&given), Some(&dropped))?;
        if let Some(id) = prior_id {
            self.merges.orders.on_patient_changed(program, id, &later.patient).await?;
        }
        self.merges.orders.on_patient_changed(program, &survivor.patient_id, &later.patient).await?;
        self.repeat_merge(program, &later, &mut outcome).await?;
        Ok(outcome)
    }

    /// The documents that a patient would have after an update or a merge. It changes nothing, and fails as a merge would.
    pub fn preview(
        &self,
        program: &Caller,
        (patient, documents): (&PatientRecord, &[String]),
        (prior_id, prior_documents): (Option<&str>, &[String]),
        sent: &str,
    ) -> Result<Vec<Identifier>> {
        let later = self.later(program, patient, sent)?;
        let prior = self.local(program, &patient.issuer, prior_id.unwrap_or(&patient.patient_id))?;
        self.ensure_own_id(&later.local, &patient.demographics(), &valid(documents))?;
        let (own, others) = (self.merges.group(&prior)?, self.merges.group(&later.local)?);
        if !own.contains(&later.local) {
            self.merges.admit(&prior, &own, &others)?;
        }
        let stated = valid(&later.without(documents, &[false]));
        let dropped = replaced(&stated, &later.without(prior_documents, &[true]), prior != later.local);
        Ok(Vec::from_iter(self.joined_documents(own.union(&others), &stated, &dropped)?))
    }
}

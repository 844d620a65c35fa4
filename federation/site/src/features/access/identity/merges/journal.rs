//! Writes down what two patients have, before a merge changes anything.

use std::collections::BTreeSet;

use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::record::{Merge, Party, pair_name};
use super::rows::documents_in;
use super::{MERGES, Merges};
use crate::catalogue::StudyRecord;
use crate::features::identity::PatientRecord;
use crate::features::patients::IdentityError;
use crate::{Caller, Result};

fn patient_of(StudyRecord { patient, description, .. }: &StudyRecord) -> PatientRecord {
    PatientRecord {
        issuer: patient.issuer.clone(),
        patient_id: patient.patient_id.clone(),
        name: description.patient_name.clone(),
        sex: description.sex.clone(),
        birth_date: description.birth_date.clone(),
    }
}

impl Merges {
    /// Journals a merge, or refuses it. The message gives the survivor the documents `stated`, describes the retired
    /// patient by `described`, and takes away `replaced`. The caller holds [`Self::changing`].
    pub(in super::super) fn journal(
        &self,
        mut batch: Batch,
        caller: &Caller,
        (retired, survivor, named): (&Identifier, &Identifier, &PatientRecord),
        [stated, described, replaced]: [&[Identifier]; 3],
    ) -> Result<()> {
        let (own, others) = (self.group(retired)?, self.group(survivor)?);
        let merge = if let Some(mut repeated) = MERGES.get(&self.store, &pair_name(retired, survivor))? {
            if !repeated.was_reversed {
                self.add_holdings(&mut repeated.retired, retired)?;
                // IDs that a late message has retired for this one go back with it.
                let mut joined = self.identities.rows.mentioning(retired)?;
                joined.retain(|it| it.is_merge() && it.parsed.identifier() == retired);
                joined.retain(|it| !repeated.retired.rows.contains(&it.fields));
                repeated.retired.rows.extend(joined.into_iter().map(|it| it.fields));
            }
            Some(repeated)
        } else if own.contains(survivor) {
            // The surviving ID changes, and the two persons stay who they were.
            MERGES.get(&self.store, &pair_name(survivor, retired))?.map(|merge| {
                MERGES.delete(&self.store, &mut batch, &merge.name());
                Merge { retired: merge.survivor, survivor: merge.retired, was_reversed: true, ..merge }
            })
        } else {
            self.admit(retired, &own, &others)?;
            let mut merge = Merge::of(self.party_with(retired, &own)?, self.party_with(survivor, &others)?);
            let is_new = |it: &&Identifier| !merge.retired.documents.contains(it) && !described.contains(it);
            merge.survivor.documents.extend(stated.iter().filter(is_new).cloned());
            if merge.survivor.shown.name.is_empty() {
                merge.survivor.shown = named.clone();
            }
            let all = [&own, &others, &merge.retired.documents, &merge.survivor.documents];
            let all: Vec<Identifier> = all.into_iter().flatten().chain(stated).cloned().collect();
            Some(Merge {
                made: Some((self.consents.clock.wall(), caller.user.clone())),
                replaced: replaced.iter().cloned().collect(),
                consents: self.consents.watermark(&all)?,
                codes: self.consents.codes.fingerprints(&all)?,
                encounters: self.encounters.ids_under(&all),
                ..merge
            })
        };
        merge.iter().for_each(|merge| MERGES.put(&self.store, &mut batch, &merge.name(), merge));
        self.store.submit(batch).map(drop)
    }

    /// Refuses to join again what an operator has separated, or to retire one ID for two patients.
    pub(in super::super) fn admit(
        &self,
        retired: &Identifier,
        own: &BTreeSet<Identifier>,
        others: &BTreeSet<Identifier>,
    ) -> Result<()> {
        if self.identities.rows.of(retired)?.iter().any(|row| row.is_merge()) {
            return Err(IdentityError::AlreadyMerged.into());
        }
        for id in own {
            if !self.identities.separation(id)?.refused.is_disjoint(others) {
                return Err(IdentityError::MergeUndone.into());
            }
        }
        Ok(())
    }

    /// A patient of whom only the ID and the name are known.
    pub(super) fn party(&self, id: &Identifier) -> Result<Party> {
        let of_row = |fields: &[String]| {
            let [name, sex, birth_date] = [4, 5, 6].map(|index| fields.get(index).cloned().unwrap_or_default());
            PatientRecord { name, sex, birth_date, ..PatientRecord::default() }
        };
        let mut known: Vec<_> = self.identities.studies_of(id)?.iter().map(patient_of).collect();
        known.extend(self.orders.patients_under(id).into_values());
        known.extend(self.identities.rows.of(id)?.iter().map(|row| of_row(&row.fields)));
        let shown = known.into_iter().find(|it| !it.name.is_empty()).unwrap_or_default();
        let (rows, documents, orders, studies) = Default::default();
        Ok(Party { id: id.clone(), shown, rows, documents, orders, studies })
    }

    fn party_with(&self, id: &Identifier, group: &BTreeSet<Identifier>) -> Result<Party> {
        let (mut party, rows) = (self.party(id)?, self.rows_of(group)?);
        party.documents = documents_in(&rows);
        party.rows = rows.into_iter().map(|row| row.fields).collect();
        group.iter().try_for_each(|id| self.add_holdings(&mut party, id))?;
        Ok(party)
    }

    fn add_holdings(&self, party: &mut Party, id: &Identifier) -> Result<()> {
        party.orders.extend(self.orders.patients_under(id));
        let studies = self.identities.studies_of(id)?;
        party.studies.extend(studies.iter().map(|study| (study.description.study.clone(), patient_of(study))));
        Ok(())
    }
}

//! Finds the cases that a deletion must consider: the old ones, a patient's, and those that rest on a study's evidence.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Identifier, Issuer};

use super::book::{ALL, BY_RECENCY, CONSULTATIONS, Record};
use crate::Result;
use crate::catalogue::LocalPatient;
use crate::features::consultation::pins::{EVIDENCE_PINS, PINS_BY_STUDY};
use crate::features::consultation::wire::{Event, Patient};
use crate::features::consultation::{Case, CaseBook, CaseState};
use crate::features::patients::patient_term;
use crate::store::{Cursor, Ordered};

/// The order of variants is part of the disk format.
#[derive(serde::Serialize)]
enum Term<'a> {
    /// Every patient ID that the case has had, under any issuer.
    Patient(Vec<u8>),
    /// The UID of a study of which it keeps an evidence copy.
    Evidence(&'a str),
    /// A site that declined or lost another node's case.
    Needless(&'a SiteId),
}

pub(super) static USES: Ordered<Record> = Ordered { name: "uses", terms, position: |_| 0 };

fn terms(record: &Record) -> Vec<Vec<u8>> {
    let mut terms = BTreeSet::new();
    for entry in record.entries() {
        match &entry.event {
            Event::Requested(request) => terms.extend(term_of_patient(&request.patient)),
            Event::StudyChanged { patient, .. } => terms.extend(term_of_patient(patient)),
            _ => {}
        }
    }
    terms.extend(record.evidence.iter().map(|(study, _)| encode(&Term::Evidence(study))));
    terms.extend(sites_without_need(record).iter().map(|site| encode(&Term::Needless(site))));
    Vec::from_iter(terms)
}

/// The configuration decides the issuer under which a patient is filed, so the term leaves it out.
fn term_of_patient(patient: &Patient) -> Option<Vec<u8>> {
    let local = LocalPatient::of(&patient.issuer, &patient.id);
    let identifier = Identifier::hospital(Issuer::state(), &local.patient_id).ok()?;
    Some(encode(&Term::Patient(patient_term(&identifier))))
}

fn sites_without_need(record: &Record) -> BTreeSet<SiteId> {
    if record.is_own {
        return BTreeSet::new();
    }
    let Some(state) = CaseState::of(record.entries(), |_, _, _| {}) else { return BTreeSet::new() };
    let case = Case { state, record: record.clone() };
    let sites = case.state.assignments.iter().map(|assignment| &assignment.offer.expert.site);
    sites.filter(|site| case.needless_from(|person| person.site == **site).is_some()).cloned().collect()
}

impl CaseBook {
    /// The cases that were last requested or reported before a time.
    pub(crate) fn older_than(&self, before: UnixMillis) -> Result<impl Iterator<Item = Result<Arc<Case>>>> {
        let after = Some(Cursor::new(!before.0, u64::MAX));
        let records = CONSULTATIONS.ordered(&self.store, &BY_RECENCY, vec![ALL.to_vec()], after)?;
        Ok(self.cases_of(records))
    }

    /// The cases that have ever named this patient ID, also under another issuer.
    pub(crate) fn naming(&self, patient: &Identifier) -> Result<impl Iterator<Item = Result<Arc<Case>>>> {
        self.with_terms(vec![encode(&Term::Patient(patient_term(patient)))])
    }

    /// The cases that keep an evidence copy or a pin of a study. One that keeps both comes twice.
    pub(crate) fn resting_on(&self, study: &str) -> Result<Vec<Arc<Case>>> {
        let mut cases = self.with_terms(vec![encode(&Term::Evidence(study))])?.collect::<Result<Vec<_>>>()?;
        for found in EVIDENCE_PINS.ordered(&self.store, &PINS_BY_STUDY, vec![study.into()], None)? {
            let (_, pins) = found?;
            if let Some(pin) = pins.first() {
                cases.extend(self.get(&pin.promise.reading.case)?);
            }
        }
        Ok(cases)
    }

    /// The cases of other nodes that one of these sites declined or lost.
    pub(crate) fn needless_to(&self, sites: &[SiteId]) -> Result<impl Iterator<Item = Result<Arc<Case>>>> {
        self.with_terms(sites.iter().map(|site| encode(&Term::Needless(site))).collect())
    }

    fn with_terms(&self, terms: Vec<Vec<u8>>) -> Result<impl Iterator<Item = Result<Arc<Case>>>> {
        Ok(self.cases_of(CONSULTATIONS.ordered(&self.store, &USES, terms, None)?))
    }

    fn cases_of(
        &self,
        records: impl Iterator<Item = Result<(Cursor, Record)>>,
    ) -> impl Iterator<Item = Result<Arc<Case>>> {
        records.filter_map(|found| found.and_then(|(_, record)| self.get(&record.id)).transpose())
    }
}

//! The outline of a case: all that a site gets which routing has picked, until one of its experts accepts.
//!
//! An outline has the positions and IDs of the log, so the whole entries later replace it as they replace any withheld
//! ones. The owner decides when it first sends to a site, and notes an outline as a log that is withheld from position 0.

use tessera_clinical::consultation::Urgency;
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_policy::Uid;

use super::book::Record;
use crate::Result;
use crate::features::consultation::wire::{
    Agreement, Annotation, Entry, Event, Material, Patient, Request, Source, Study,
};
use crate::features::consultation::{Assignment, CaseState};

/// Stands for the study's UID. It is part of the wire format.
const NO_STUDY: &str = "2.25.0";

impl Request {
    /// Whether the owner has withheld the patient. No real request is for a withdrawn study.
    pub fn is_outline(&self) -> bool {
        self.study.source == Source::Withdrawn && self.study.uid.as_str() == NO_STUDY
    }

    pub(crate) fn without_patient(&self) -> Self {
        let (sex, birth_date, id, issuer, date, description, accession) = Default::default();
        Self {
            patient: Patient { name: "***".into(), sex, birth_date, id, issuer },
            study: Study { date, description, accession, ..self.study.clone() },
            question: String::new(),
            material: Material::default(),
            ..self.clone()
        }
    }

    fn outline(&self) -> Result<Self> {
        let mut it = self.without_patient();
        it.patient.sex.clone_from(&self.patient.sex);
        (it.study.uid, it.study.source) = (Uid::parse(NO_STUDY)?, Source::Withdrawn);
        // The salt would let the site test guesses against the ledger, and a signed form hints at a sensitive study.
        Ok(Self { salt: [0; 16], agreement: Agreement::Notice, department: String::new(), phone: String::new(), ..it })
    }
}

impl Entry {
    /// Whether it is the first entry of an outline.
    pub fn begins_outline(&self) -> bool {
        matches!(&self.event, Event::Requested(it) if it.is_outline())
    }

    /// Whether another copy of this entry has more of its content.
    pub(crate) fn is_reduced_from(&self, other: &Self) -> bool {
        // A request's reference to its study alone is longer than all the placeholders of its outline.
        self.event == Event::Withheld || (self.id == other.id && encode(&self.event).len() < encode(&other.event).len())
    }
}

impl CaseState {
    /// Whether the requesting side chose the site, an expert there has accepted, or it is asked about an emergency.
    pub(super) fn may_identify_to(&self, site: &SiteId) -> bool {
        let request = &self.request;
        let needs_patient = |it: &Assignment| {
            it.accepted.is_some()
                || it.offer.is_invitation()
                || (it.has_access && request.urgency == Urgency::Emergency)
        };
        request.named.iter().any(|it| it.0 == *site)
            || request.hosting.as_ref().is_some_and(|it| it.0 == *site)
            || self.assignments.iter().any(|it| it.offer.expert.site == *site && needs_patient(it))
    }

    /// An entry as a site's outline has it: only the course of the site's own offers shows.
    pub(super) fn outlined(&self, site: &SiteId, entry: &Entry) -> Result<Entry> {
        let is_own = |id| self.assignment(id).is_some_and(|it| it.offer.expert.site == *site);
        let is_signed = || self.reports.iter().any(|it| it.id == entry.id && it.signer.is_some());
        let (by, event) = match &entry.event {
            Event::Requested(request) => (entry.by.clone(), Event::Requested(Box::new(request.outline()?))),
            _ if is_own(entry.id) || entry.by.as_ref().is_some_and(|by| by.site == *site) => return Ok(entry.clone()),
            Event::Escalated(id, _) | Event::Ended(id, _) if is_own(*id) => return Ok(entry.clone()),
            Event::Overdue | Event::Annotated(Annotation::UrgencyRaised { .. }) => return Ok(entry.clone()),
            Event::Cancelled { .. } => (entry.by.clone(), Event::Cancelled { reason: String::new() }),
            // A signed report calls off the offers that are still open.
            Event::Reported(_) if is_signed() => (None, Event::Cancelled { reason: String::new() }),
            Event::Reopened { due, .. } => (None, Event::Reopened { reason: String::new(), due: *due }),
            _ => (None, Event::Withheld),
        };
        Ok(Entry { by, event, ..*entry })
    }
}

impl Record {
    /// At the owner: whether a site may have only the outline, and so no images, attachments or meeting.
    pub(crate) fn is_outlined_for(&self, state: &CaseState, site: &SiteId) -> bool {
        self.withheld.get(site) == Some(&0) && !state.may_identify_to(site)
    }
}

//! A reading's priors and its patient's history.
//!
//! The owner adds the most relevant earlier studies to a case, and any other ordinary one that a reader asks for. They
//! are then priors like those chosen by hand, except that none is sensitive and none holds up the case. The history is
//! not copied into the case: each reader looks it up, so it follows corrections.

mod candidates;
mod state;
mod worker;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_clinical::priors::{Coverage, share_modality};
use tessera_federation::ConsultationId;
use tessera_policy::{Demographics, Identifier, Uid};

use super::cases::descriptions::patient_of;
use super::wire::{Event, Source, Study};
use super::{Case, CaseImages, Cases, ConsultationError, Consultations, Experts, Identity, invalid};
use crate::catalogue::{self, StudyRecord};
use crate::features::assessment::{Assessor, Standards};
use crate::features::disclosure::Retrieval;
use crate::features::history::{Gap, History, PatientHistory};
use crate::features::persons::Arrivals;
use crate::ports::Runtime;
use crate::{Caller, Result};

pub(super) use candidates::describe_outside;
pub use state::{PriorEvent, PriorState};

/// The priors that are fetched for a reader unasked.
const RELEVANT_MAX: usize = 3;

/// What a party to a case can know of its patient's other studies.
#[non_exhaustive]
pub enum CaseHistory {
    Listed(Box<PatientHistory>),
    /// The requesting site has found no other study.
    Empty,
    /// The patient's identity is under review, or the requesting site has named no identifier.
    Unknown,
}

pub struct Priors {
    cases: Arc<Cases>,
    experts: Arc<Experts>,
    images: Arc<CaseImages>,
    standards: Arc<Standards>,
    retrieval: Arc<Retrieval>,
    runtime: Arc<dyn Runtime>,
    history: Arc<History>,
    assessor: Arc<Assessor>,
    arrivals: Arc<Arrivals>,
    searches: Mutex<BTreeMap<ConsultationId, worker::Search>>,
}

/// The person-wide ones first. Strangers share a placeholder, so that is left out.
fn identifiers_of(cases: &Cases, study: &StudyRecord) -> Result<Vec<Identifier>> {
    let patient = cases.holder.authoriser.identities.resolve(study)?;
    Ok(patient.linked.into_iter().chain(Some(patient.local).filter(|it| it.defect().is_none())).collect())
}

impl Priors {
    pub(crate) fn new(services: &Consultations, history: &Arc<History>, assessor: &Arc<Assessor>) -> Arc<Self> {
        Arc::new(Self {
            cases: services.cases.clone(),
            experts: services.experts.clone(),
            images: services.images.clone(),
            standards: services.experts.standards.clone(),
            retrieval: services.images.retrieval.clone(),
            runtime: services.routing.runtime.clone(),
            history: history.clone(),
            assessor: assessor.clone(),
            arrivals: Arrivals::new(&services.cases.ledger),
            searches: Mutex::default(),
        })
    }

    /// Looks the case's patient up in the caller's name.
    pub async fn history(&self, caller: &Caller, id: &str) -> Result<CaseHistory> {
        let case = self.cases.read(caller, id).await?;
        if !case.is_requested_by(caller) && !case.assignment_to(caller).is_some_and(|it| it.has_access) {
            return Err(ConsultationError::NotAllowed("list the history").into());
        }
        // Before protocol 4, only a prior at a third site names an identifier.
        let of_prior = case.state.studies.iter().find_map(|it| match &it.source {
            Source::Elsewhere { patient } => Some(patient.clone()),
            _ => None,
        });
        let patient = match (self.cases.study_of(&case)?, &case.state.priors.searched) {
            _ if case.state.identity != Identity::Undoubted => None,
            (Some(own), _) => identifiers_of(&self.cases, &own)?.first().map(Identifier::reveal_command_form),
            (None, _) if case.is_own() => None,
            (None, Some(None)) if case.state.studies.len() == 1 => return Ok(CaseHistory::Empty),
            (None, searched) => searched.clone().flatten().or(of_prior),
        };
        let Some(patient) = patient else { return Ok(CaseHistory::Unknown) };
        self.retrieval.persons.gate.looks.note_attendance(&caller.site, &self.retrieval.input.parse(&patient)?);
        let (mut history, main) = (self.history.of(caller, &patient).await?, case.state.study());
        // The case's own study may not be registered yet, which is no gap to somebody who has the case.
        let is_listed = history.studies.iter().filter_map(|it| it.study.as_ref()).any(|it| it.study_uid == main.uid);
        if !is_listed && case.is_requested_by(caller) {
            history.gaps.retain(|gap| !matches!(gap, Gap::Unregistered { count: 1, .. }));
        }
        Ok(CaseHistory::Listed(Box::new(history)))
    }

    /// Whether the caller can ask for further studies of the history.
    pub fn may_ask(&self, caller: &Caller, case: &Case) -> Result<bool> {
        Ok(case.assignment_to(caller).is_some_and(|it| it.is_open())
            && case.state.identity == Identity::Undoubted
            && self.cases.ledger.has_protocol_4()?)
    }

    /// Asks the owner's node to add a study of the history to the case.
    pub async fn ask(&self, caller: &Caller, id: &str, study: &str) -> Result<Arc<Case>> {
        let uid = Uid::parse(study.trim()).map_err(|error| invalid("study", error.to_string()))?;
        let step = |case: &Case, _: &mut _| match self.may_ask(caller, case)? {
            true => Ok(Some(Event::Priors(PriorEvent::Wanted(uid)))),
            false => Err(ConsultationError::NotAllowed("request-material").into()),
        };
        self.cases.change(caller, id, "request-material", step).await
    }

    /// The priors that a reader is shown without asking, the most relevant first.
    pub fn relevant<'a>(&self, case: &'a Case) -> Result<Vec<&'a Study>> {
        let (state, standard, mut relevant) = (&case.state, self.standards.catalogue().ok(), Vec::new());
        let coverage = |it: &Study| {
            standard.as_ref().map(|all| Coverage::of(&all.value, &[], &it.description, "")).unwrap_or_default()
        };
        let unasked = |it: &&Study| it.source != Source::Withdrawn && !state.priors.asked.contains(&it.uid);
        for it in state.studies[1..].iter().filter(unasked) {
            let is_relevant = match state.priors.is_automatic(&it.uid) {
                // The reader's own hospital may hold it, and know of a mark that the owner could not see.
                true => catalogue::study(self.cases.catalogue.view(), it.uid.as_str())?
                    .map_or(Ok(true), |it| self.is_ordinary(&it))?,
                false => coverage(state.study()).overlaps(&coverage(it)) != Some(false),
            };
            relevant.extend(is_relevant.then_some(it));
        }
        relevant.sort_by_key(|it| candidates::rank(state.study(), it));
        relevant.truncate(RELEVANT_MAX);
        Ok(relevant)
    }

    /// Whether the images of another site's prior, as the caller can view them, name another person than the case.
    pub fn names_other_person(&self, caller: &Caller, case: &Case, prior: &Study) -> Result<bool> {
        if !matches!(prior.source, Source::Elsewhere { .. }) {
            return Ok(false);
        }
        let own =
            catalogue::study(self.cases.catalogue.view(), prior.uid.as_str())?.filter(|it| caller.may_see(&it.site));
        let Some(study) = self.images.open_copy(caller, prior)?.map(|it| it.study).or(own) else { return Ok(false) };
        let [ours, theirs] =
            [&case.state.patient, &patient_of(&study)].map(|it| Demographics::read(&it.name, &it.sex, &it.birth_date));
        Ok(!ours.disagreements(&theirs).is_empty())
    }

    /// The best prior to show beside the case's study that the caller can view, and whether a better one may yet arrive.
    /// It is never one that has failed this node's quality control.
    pub fn comparison<'a>(&self, caller: &Caller, case: &'a Case) -> Result<(Option<&'a Study>, bool)> {
        let mut is_awaited = false;
        for it in
            self.relevant(case)?.into_iter().filter(|it| share_modality(&case.state.study().modalities, &it.modalities))
        {
            if self.has_failed_here(it)? || self.names_other_person(caller, case, it)? {
                continue;
            }
            if it.objects > 0 && self.images.is_here(caller, it)? {
                return Ok((Some(it), is_awaited));
            }
            is_awaited = true;
        }
        Ok((None, is_awaited))
    }
}

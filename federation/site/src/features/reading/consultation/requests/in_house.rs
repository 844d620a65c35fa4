//! A hospital reads its own study. That is a hosted case whose provider is the requester. The patient has agreed to no
//! consultation, so it is offered to no other site, and it counts neither in the ledger nor in the figures.

use std::sync::Arc;

use tessera_clinical::consultation::hosting::Mode;
use tessera_clinical::consultation::routing::{Merits, Obstacle, may_sign};
use tessera_clinical::consultation::{Duty, Service};

use super::{NewCase, Requests, shortened_history};
use crate::features::consultation::wire::{Event, Offer, Person, Request};
use crate::features::consultation::{Case, CaseState, ConsultationError, Phase, Remark, Step, invalid};
use crate::{Caller, Result, SiteError, catalogue};

const QUESTION: &str = "本院阅片";

impl Request {
    pub fn is_in_house(&self) -> bool {
        self.hosting.as_ref().is_some_and(|(provider, _)| *provider == self.requester.site)
    }
}

impl Requests {
    /// Opens a reading of one of the site's studies, with the caller as its writer. If there is one already, here or at
    /// a provider, it returns that, and takes it if it waits in the caller's pool.
    pub async fn read_own(&self, caller: &Caller, uid: &str) -> Result<Arc<Case>> {
        let study = catalogue::study(self.catalogue.view(), uid.trim())?;
        let study = study.filter(|it| it.fetched_from.is_none() && it.site == caller.site.as_str());
        let study = study.ok_or_else(|| invalid("study", "this hospital has no study with this UID"))?;
        let uid = study.description.study.as_str();
        let is_reading = |it: &CaseState| {
            it.request.service == Service::Hosted && it.study().uid.as_str() == uid && it.phase() != Phase::Cancelled
        };
        for (id, patient) in self.book.watchers(uid)? {
            if let Some(case) =
                self.cases.revalidate(&id)?.filter(|it| patient == study.patient && is_reading(&it.state))
            {
                self.cases.admit(caller, &id.to_string())?;
                if case.state.pool().is_some() && !self.worklists.takeable(caller, vec![case])?.is_empty() {
                    self.worklists.take(caller, &id.to_string()).await?;
                }
                return self.cases.read(caller, &id.to_string()).await;
            }
        }
        let new = NewCase { question: QUESTION.into(), ..NewCase::default() };
        let mut request = self.request_for(&study, self.cases.person(caller, &caller.site)?, &new)?;
        self.cases.admit_request(caller, &request)?;
        request.hosting = Some((caller.site.clone(), Mode::Whole));
        let mut events = vec![Remark::Doubt.event()];
        if !self.cases.is_in_doubt(uid)? {
            request.material.text = shortened_history(self.laboratory.orders.reasons_for(&study)?);
            events = self.cases.hosted_results(&study)?;
        }
        events.push(Event::Assigned(Box::new(self.offer_to_requester(&request)?)));
        let id = self.open(None, request, &[], Vec::new(), events)?.0.id().to_string();
        self.steps.act(caller, &id, Step::Accept).await
    }

    /// Duty hours and capacity do not hold back somebody who is at the desk.
    fn offer_to_requester(&self, request: &Request) -> Result<Offer> {
        let (reader, roster) = (&request.requester, self.standards.roster(&request.requester.site)?);
        let refusal =
            |obstacle| SiteError::from(ConsultationError::NotEligible { expert: reader.user.clone(), obstacle });
        let expert = roster.value.expert(&reader.user).ok_or_else(|| refusal(Obstacle::NoAccount))?;
        let (user, name) = (expert.user.clone(), expert.name.clone());
        let offer = Offer {
            seat: 0,
            duty: Duty::Write,
            signs: may_sign(expert.title),
            expert: Person { site: reader.site.clone(), user, name, title: Some(expert.title) },
            answer_by: request.due,
            due: request.due,
            fee_fen: 0,
            merits: Merits {
                is_named: true,
                is_at_preferred_site: true,
                is_reachable: true,
                level: expert.level,
                specialty_rank: None,
                load: 0,
                capacity: expert.capacity,
                available: 1,
            },
            excluded: Vec::new(),
        };
        let log = [self.writer.entry(None, Event::Requested(Box::new(request.clone())))];
        let state = CaseState::of(log.iter(), |_, _, _| {});
        let state = state.ok_or_else(|| SiteError::inconsistent("a consultation has no request"))?;
        self.experts.disqualification(&state, &offer)?.map_or(Ok(offer), |obstacle| Err(refusal(obstacle)))
    }
}

//! The work of a site that moves, at whichever node has it, and what must hold of its patients throughout.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use tessera_clinical::consultation::Service;
use tessera_federation::ConsultationId;
use tessera_federation::retrieve::Ruling;
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_federation::wire::v1::Tag;
use tessera_policy::{Purpose, Role};
use tessera_site::features::consultation::wire::{Agreement, Text};
use tessera_site::features::consultation::{Case, NewCase, NewMaterial, Step, Submission};
use tessera_site::features::contracts::{Contract, ContractState, ProposeContract};
use tessera_site::features::disclosure::FetchStudy;
use tessera_site::features::policy::PolicyDocument;
use tessera_site::{Caller, Result, catalogue};

use super::consultations::{EXPERTS, roster};
use super::handover::Drive;
use super::workload::OBJECTS;
use super::{Services, Tried, Witness, object_record, require};
use crate::drill::{VILLAGERS, WILLING, township};
use crate::images::Examination;
use crate::journal::Promise;
use crate::network::Host;
use crate::runtime::NodeRuntime;
use crate::script::Person;

const ASKING_PAUSE: Duration = Duration::from_secs(2);

/// What was acknowledged at the township, and how far its move has come.
#[derive(Default)]
pub(super) struct Township {
    studies: BTreeSet<u32>,
    opted_out: BTreeSet<Person>,
    has_roster: bool,
    pub case: Option<ConsultationId>,
    pub drive: Arc<Drive>,
    pub is_configured: bool,
    pub is_staged: bool,
    is_over: bool,
}

impl Witness {
    pub fn add_township_to_config(&self) {
        self.progress().township.is_configured = true;
    }

    pub fn end_move(&self) {
        self.progress().township.is_over = true;
    }
}

fn clerk() -> Caller {
    Caller::operator(township(), "physician-2", Role::Physician)
}

impl Services {
    pub fn is_villager(&self, patient: u16) -> bool {
        self.witness.site_move.is_some() && VILLAGERS.iter().any(|it| it.patient() == patient)
    }

    /// Its UID names the old node, wherever it arrives.
    fn township_study(&self, number: u32) -> Examination {
        Examination { host: self.witness.site_move.map_or(self.host, |it| it.from), number }
    }

    pub(super) fn township_studies(&self) -> Vec<u32> {
        self.witness.progress().township.studies.iter().copied().collect()
    }

    pub(super) fn township_tags(&self) -> Result<Vec<Tag>> {
        let mut tags = Vec::new();
        for person in VILLAGERS.into_iter().filter(|it| self.is_villager(it.patient())) {
            tags.extend(self.records_of(person)?.studies.iter().map(|it| it.place.tag));
        }
        Ok(tags)
    }

    pub async fn examine_villager(self: Arc<Self>, person: Person, number: u8) -> Tried {
        if number == 0 {
            self.change_row(person.patient(), false).await?;
        }
        let (study, now) = (self.township_study(person.study(number)), self.site.base.clock.wall());
        for object in 0..OBJECTS {
            let record = object_record(study, object, person.patient(), &township(), now);
            self.site.base.catalogue.record_object(&record, now.0)?;
        }
        self.witness.progress().township.studies.insert(study.number);
        self.sync().await
    }

    pub async fn grant_at_township(self: Arc<Self>, person: Person, to: Host) -> Tried {
        Ok(self.grant_at_desk(clerk(), person, to).await?)
    }

    pub async fn opt_out_at_township(self: Arc<Self>, person: Person) -> Tried {
        self.site.consent.consents.opt_out(&clerk(), &self.named(person), None).await?;
        self.witness.progress().township.opted_out.insert(person);
        Ok(())
    }

    pub async fn publish_roster(&self) -> Tried {
        if !self.witness.progress().township.has_roster {
            for user in EXPERTS {
                self.sign_in(user, Role::Radiologist).await?;
            }
            self.propose(PolicyDocument::ExpertRoster, roster(["chief"; 3], "county,3A")).await?;
            self.witness.progress().township.has_roster = true;
        }
        let subject = PolicyDocument::ExpertRoster.subject(&self.reading_site());
        require(self.site.base.documents.newest(&subject)? > 0, "it awaits approval")
    }

    fn reading_contract(&self, caller: &Caller) -> Result<Option<Contract>> {
        Ok(self.site.contracts.list(caller)?.into_iter().find(|it| it.terms.covers(Purpose::Consultation)))
    }

    pub async fn propose_to_township(&self) -> Tried {
        if self.reading_contract(&self.caller())?.is_none() {
            let (with, purposes) = (vec![township()], vec![Purpose::Consultation]);
            let terms = ProposeContract { with, purposes, offline_ms: self.world.plan.freshness_limit_ms, days: 90 };
            self.site.contracts.propose(&self.caller(), terms).await?;
        }
        Ok(())
    }

    pub async fn agree_as_township(&self) -> Tried {
        let contract = self.reading_contract(&clerk())?.ok_or("none is proposed")?;
        if contract.state != ContractState::InForce {
            self.site.contracts.agree(&clerk(), contract.terms.contract).await?;
        }
        Ok(())
    }

    pub async fn request_case(&self) -> Tried {
        let new = NewCase {
            study: self.township_study(WILLING.study(0)).study_uid().to_string(),
            service: Some(Service::Hosted),
            question: "generated question".into(),
            material: NewMaterial { text: "generated history".into(), ..NewMaterial::default() },
            agreement: Some(Agreement::Verbal),
            ..NewCase::default()
        };
        let case = self.consultations().request(&Caller { site: township(), ..self.doctor() }, new).await?;
        self.witness.progress().township.case = Some(case.id());
        Ok(())
    }

    pub fn township_case(&self) -> Tried<Arc<Case>> {
        let id = self.witness.progress().township.case.ok_or("no case was requested")?;
        Ok(self.consultations().book.get(&id)?.ok_or("the case is not here")?)
    }

    /// The assigned expert fetches the images, and reports.
    pub async fn read_case(&self) -> Tried {
        let (service, case) = (self.consultations(), self.township_case()?);
        if case.state.reports.is_empty() {
            let is_assigned = |it: &Caller| case.assignment_to(it).is_some_and(|it| it.is_open());
            let expert = EXPERTS.map(|it| self.user(it)).into_iter().find(is_assigned).ok_or("nobody is assigned")?;
            let (id, study) = (case.id().to_string(), case.state.study());
            if case.state.request.is_outline() && service.steps_open_to(&expert, &case).contains(&"accept") {
                service.act(&expert, &id, Step::Accept).await?;
            }
            require(!case.state.request.is_outline(), "the case's details have not arrived")?;
            if !service.is_here(&expert, study)? {
                service.fetch(&expert, &id, study.uid.as_str(), Arc::new(drop)).await?;
            }
            let text = Text { findings: "generated findings".into(), impression: "normal".into(), ..Text::default() };
            service.submit(&expert, &id, Submission { text, reason: String::new(), is_confirmed: true }).await?;
        }
        self.sync().await
    }

    pub fn has_report(&self) -> Tried {
        let case = self.township_case()?;
        let (reports, is_signed) = (case.state.reports.len(), case.state.signed().is_some());
        require(case.is_own() && reports == 1 && is_signed, format!("it has {reports} reports; signed: {is_signed}"))
    }

    /// Each acknowledged study is here with its objects, and is served under its one current record.
    pub fn has_township_studies(&self) -> Tried {
        for number in self.township_studies() {
            let (uid, person) =
                (self.township_study(number).study_uid(), Person::in_study(number).expect("a villager"));
            let objects = catalogue::study(self.site.base.catalogue.view(), uid.as_str())?.map(|it| it.objects);
            let found = self.records_of(person)?;
            let current = found.current().into_iter().map(|it| &it.details);
            let current = current.filter(|it| it.shown.as_ref().is_some_and(|it| it.study_uid == uid));
            let current = Vec::from_iter(current.map(|it| (it.record, it.revision)));
            let served = self.site.registration.registrations.get(uid.as_str())?.map(|it| (it.record, it.revision));
            require(
                objects == Some(OBJECTS) && served.is_some_and(|it| current == [it]),
                format!(
                    "study {number} has {objects:?} objects and the records {current:?}, and is served as {served:?}"
                ),
            )?;
        }
        Ok(())
    }

    /// The history lists exactly the willing patient's studies, and each can be fetched.
    pub async fn fetch_from_township(self: Arc<Self>) -> Tried {
        let (mut listed, mut made) = (self.listed_for(WILLING).await?, self.township_studies());
        made.retain(|it| Person::in_study(*it) == Some(WILLING));
        listed.sort();
        require(listed.iter().map(|it| it.number).eq(made), format!("it lists {listed:?}"))?;
        for study in listed {
            let study = study.study_uid().to_string();
            let guard = self.site.base.catalogue.lock_study(&study).await;
            let request = FetchStudy { patient: self.named(WILLING), study, purpose: Purpose::Treatment, holder: None };
            self.site.disclosure.retrieval.fetch(&self.caller(), &request, Arc::new(drop), &guard).await?;
        }
        Ok(())
    }

    /// Until the move is over, asks a node for everybody's images, and checks a history.
    pub async fn keep_asking(self: Arc<Self>, holder: Host) {
        let first = self.township_study(WILLING.study(0));
        for person in VILLAGERS.into_iter().cycle() {
            if self.witness.progress().township.is_over {
                break;
            }
            self.ask_directly(person.patient(), holder).await;
            match self.listed_for(WILLING).await {
                Ok(listed) if !listed.contains(&first) => {
                    self.breach(Promise::NothingLost, format!("lists only {listed:?} during the move"));
                }
                Ok(listed) if BTreeSet::from_iter(&listed).len() < listed.len() => {
                    self.breach(Promise::OneHistory, format!("lists a study twice: {listed:?}"));
                }
                Ok(_) => self.note("history read during the move"),
                Err(error) => self.judge(&error),
            }
            NodeRuntime::sleep(ASKING_PAUSE).await;
        }
    }

    /// Has the holder decide, and judges it by what was true when it began.
    pub async fn rule_on_villager(&self, request: &RetrievalRequest, person: Person) -> Result<Ruling> {
        let is_new_node = self.witness.site_move.is_some_and(|it| it.from != self.host);
        let objection = match &self.witness.progress().township {
            it if it.opted_out.contains(&person) => Some((Promise::RevocationBites, "after the opt-out")),
            it if is_new_node && !it.is_staged => Some((Promise::HolderDecides, "before the import")),
            _ => self.knows_fence()?.then_some((Promise::HolderDecides, "though it knows of the fence")),
        };
        let ruling = match request.purpose {
            Purpose::Consultation => self.rule_on_case(request).await?,
            _ => self.site.disclosure.holder.rule(request).await?,
        };
        if let (Ruling::Allow(_), Some((promise, when))) = (&ruling, objection) {
            self.breach(promise, format!("discloses person {} {when}", person.0));
        }
        Ok(ruling)
    }
}

//! Consultations. The clinic is a township, hospital B a county hospital and hospital C a provincial one.

mod access;
mod alarms;
mod annotations;
pub(super) mod bookings;
mod consoles;
mod corrections;
mod declined;
mod departures;
mod displays;
mod editor;
mod emergencies;
mod follow_ups;
mod gists;
mod golden;
mod grounds;
mod groups;
mod growth;
mod lateness;
mod linkability;
pub(super) mod marks;
mod meetings;
mod missing_reports;
mod outlines;
mod outside_findings;
mod pins;
mod pool;
mod pool_costs;
mod priors;
mod quality;
mod reading_room;
mod reception;
mod reconciliation;
pub(super) mod referrals;
mod report_data;
mod reports;
mod restores;
mod results;
mod routing;
pub(super) mod screening;
mod screening_authors;
mod screening_conditions;
mod screening_contrast;
mod siblings;
pub(super) mod signatures;
mod workload;

use std::sync::Arc;

use tessera_clinical::consultation::Service;
use tessera_federation::ContractId;
use tessera_policy::{Purpose, Role};

use super::harness::{A, B, C, CLINIC, HOUR_MS, Node, World, examined, ok, ready};
use crate::catalogue::Description;
use crate::features::accounts::NewAccount;
use crate::features::consultation::wire::{Agreement, Text};
use crate::features::consultation::{Case, Consultations, NewCase, NewMaterial, Step, Submission};
use crate::features::contracts::ProposeContract;
use crate::features::policy::PolicyDocument;
use crate::{Caller, Result, lock};

const MINUTE_MS: u64 = 60_000;
const CHEST: &str = "1.2.5";
const HEAD: &str = "1.2.6";
pub(super) const HEADER: &str = "user,name,title,level,hospital_grade,licence,ct_certificate,specialties,capacity\n";
const COUNTY: &str = "resident,R,resident,county,2A,permanent,2026-06-30,chest,2
auditor,A,associate-chief,county,2A,permanent,permanent,abdomen,2";
const PROVINCE: &str = "chest,C,chief,province,3A,permanent,permanent,chest;neuro,2
neuro,N,chief,province,3A,permanent,permanent,neuro,2";

struct Alliance {
    world: World,
    county_contract: ContractId,
}

impl std::ops::Deref for Alliance {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

pub(super) fn scan(study: &str, number: u32, description: &str) -> Description {
    Description { study_date: "20260528".into(), sex: "M".into(), ..examined(study, number, description) }
}

pub(super) fn new_case(study: &str, service: Service) -> NewCase {
    let material = NewMaterial { text: "咳嗽两周".into(), ..NewMaterial::default() };
    let (study, question) = (study.into(), "请明确诊断".into());
    NewCase {
        study,
        service: Some(service),
        question,
        material,
        agreement: Some(Agreement::Verbal),
        ..NewCase::default()
    }
}

pub(super) fn report(impression: &str) -> Submission {
    let text =
        Text { findings: "右肺上叶见结节影。".into(), impression: impression.into(), advice: String::new() };
    Submission { text, ..Submission::default() }
}

pub(super) fn contract(world: &World, at: usize, with: usize) -> ContractId {
    let (with_sites, purposes) = (vec![world[with].site_id()], vec![Purpose::Consultation]);
    let terms = ProposeContract { with: with_sites, purposes, offline_ms: 96 * HOUR_MS, days: 365 };
    let id = world.while_committing(world[at].contracts.propose(&world[at].caller(), terms)).unwrap().terms.contract;
    world.while_committing(world[with].contracts.agree(&world[with].caller(), id)).map(|_| id).unwrap()
}

fn run_workers(node: &Node) {
    let (service, messages) = (&node.exchange.consultations, &node.exchange.messages);
    service.monitor.look_at_studies().unwrap();
    service.routing.keep_deadlines().unwrap();
    ok(service.monitor.check_all());
    ok(service.routing.route_all());
    ok(node.exchange.peer_review.check_all());
    messages.queued().unwrap().iter().for_each(|queued| _ = ok(messages.deliver(queued)));
}

impl World {
    fn enrol(&self, at: usize, rows: &str) {
        let change = self.propose(at, PolicyDocument::ExpertRoster, &format!("{HEADER}{rows}")).unwrap();
        [A].into_iter().chain((at == CLINIC).then_some(B)).for_each(|core| _ = self.approve(core, &change).unwrap());
        for user in rows.lines().filter_map(|row| row.split(',').next()) {
            let (password, roles) = ("长城 correct horse".to_owned().into(), [Role::Radiologist].into());
            let account =
                NewAccount { name: user.into(), display_name: String::new(), site: None, roles, title: None, password };
            ok(self[at].users.accounts.add(&self[at].caller(), account));
        }
    }

    /// Runs the workers of consultations and peer reviews at hospitals A and B, and delivers their messages.
    pub(crate) fn settle_cases(&self) {
        [A, B].repeat(3).into_iter().for_each(|node| run_workers(&self[node]));
    }

    /// The expert accepts a case of which their node has only the outline.
    pub(crate) fn accept_outline(&self, at: usize, expert: &Caller, id: &str) {
        let service = &self[at].exchange.consultations;
        if service.book.get(&id.parse().unwrap()).unwrap().is_some_and(|it| it.state.request.is_outline()) {
            ok(service.act(expert, id, Step::Accept));
            self.settle_cases();
        }
    }

    /// A case on a study of hospital A that is not routed yet.
    pub(crate) fn requested_case(&self, study: &str) -> String {
        contract(self, A, B);
        ok(self[A].exchange.consultations.request(&self[A].caller(), new_case(study, Service::Hosted))).id().to_string()
    }

    /// A case on a study of hospital A, and its expert at hospital B, who has fetched the study and the priors.
    pub(crate) fn assigned_case(&self, study: &str, priors: &[&str]) -> (String, Caller) {
        contract(self, A, B);
        self.enrol(B, "auditor,A,chief,county,3A,permanent,permanent,chest,9");
        let expert = self[B].signed_in("auditor", Role::Radiologist);
        (self.fetched_case(study, priors, &expert), expert)
    }

    /// Another such case for that expert.
    pub(crate) fn fetched_case(&self, study: &str, priors: &[&str], expert: &Caller) -> String {
        let mut new = new_case(study, Service::Hosted);
        new.material.priors = priors.iter().map(ToString::to_string).collect();
        let id = ok(self[A].exchange.consultations.request(&self[A].caller(), new)).id().to_string();
        self.settle_cases();
        self.accept_outline(B, expert, &id);
        for uid in [study].iter().chain(priors) {
            ok(self[B].exchange.consultations.fetch(expert, &id, uid, Arc::new(drop)));
        }
        id
    }
}

impl Alliance {
    fn new() -> Self {
        let world = World::with_study();
        let [county_contract, _] = [B, C].map(|with| contract(&world, CLINIC, with));
        let this = Self { world, county_contract };
        this.enrol(B, COUNTY);
        this.enrol(C, PROVINCE);
        this[CLINIC].store_quiet(scan(CHEST, 1, "胸部CT平扫"));
        this[CLINIC].store_quiet(scan(HEAD, 1, "头颅CT平扫"));
        this.register(CLINIC);
        this
    }

    fn at(&self, node: usize) -> &Consultations {
        &self[node].exchange.consultations
    }

    /// A user's node, and the user.
    fn user(&self, name: &str) -> (&Consultations, Caller) {
        let node = match name {
            "resident" | "auditor" => B,
            "chest" | "neuro" => C,
            _ => CLINIC,
        };
        (self.at(node), self[node].signed_in(name, Role::Radiologist))
    }

    /// Runs the workers' rounds, and delivers what can be delivered, until nothing is left to do.
    fn settle(&self) {
        for node in [CLINIC, B, C].repeat(4) {
            run_workers(&self[node]);
        }
    }

    fn pass(&self, minutes: u64) {
        self.executor.advance(minutes * MINUTE_MS);
        self.commit();
        self.settle();
    }

    fn cut_off(&self, nodes: &[usize]) {
        *lock(&self.network.cut_off) = nodes.iter().map(|node| self[*node].id()).collect();
    }

    fn request(&self, new: NewCase) -> Result<String> {
        let case = ready(self.at(CLINIC).request(&self.user("doctor").1, new));
        self.settle();
        case.map(|it| it.id().to_string())
    }

    /// A request that its first expert has accepted.
    fn accepted_by(&self, user: &str, new: NewCase) -> String {
        let id = self.request(new).unwrap();
        self.act(user, &id, Step::Accept).map(|()| id).unwrap()
    }

    fn seen_by(&self, user: &str, id: &str) -> Arc<Case> {
        let (service, caller) = self.user(user);
        ok(service.read(&caller, id))
    }

    fn act(&self, user: &str, id: &str, step: Step) -> Result<()> {
        let (service, caller) = self.user(user);
        ready(service.act(&caller, id, step)).map(|_| self.settle())
    }

    fn fetch(&self, user: &str, id: &str, study: &str) -> Result<()> {
        let (service, caller) = self.user(user);
        ready(service.fetch(&caller, id, study, Arc::new(drop)))
    }

    /// The kinds of the warnings that keep it from being submitted.
    fn submit(&self, user: &str, id: &str, submission: Submission) -> Result<Vec<&'static str>> {
        let (service, caller) = self.user(user);
        let (is_submitted, warnings) = ready(service.submit(&caller, id, submission))?;
        self.settle();
        Ok(warnings.iter().filter(|it| !is_submitted && it.kind != "unseen").map(|it| it.kind).collect())
    }

    #[track_caller]
    fn read(&self, user: &str, id: &str) {
        self.fetch(user, id, self.seen_by(user, id).state.study().uid.as_str()).unwrap();
        assert_eq!(
            self.submit(user, id, Submission { is_confirmed: true, ..report("右肺上叶结节。") }).unwrap(),
            [""; 0]
        );
    }

    /// The owner's assignments, as user and state.
    fn assignments(&self, id: &str) -> Vec<String> {
        let case = self.seen_by("doctor", id);
        case.state.assignments.iter().map(|it| format!("{} {}", it.offer.expert.user, <&str>::from(it.state))).collect()
    }

    fn alerts(&self, user: &str, id: &str) -> Vec<&'static str> {
        let (service, caller) = self.user(user);
        service.alerts(&caller, &self.seen_by(user, id)).into_iter().map(Into::into).collect()
    }

    fn statuses(&self, user: &str, id: &str) -> Vec<&'static str> {
        self.seen_by(user, id).state.reports.iter().map(|it| it.status.into()).collect()
    }
}

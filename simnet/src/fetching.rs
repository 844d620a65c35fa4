//! Examinations that a node fetches from others: the shipped [`RequesterSession`] checks, this carries out. The
//! simulator's counterpart of `federation`'s `net::fetch` and of the node's `adapters::transfers`.
//!
//! Groups lie on the node's simulated disk until their object is whole, so a fetch goes on after a crash where it stopped.
//! Requesters may lie ([`Lie`]): whatever they say, the holder's decision is judged by what is true.

use std::collections::VecDeque;

use futures::channel::oneshot;
use rand::Rng;
use tessera_consensus::{Hash, LedgerSize, UnixMillis, kernel};
use tessera_federation::history::{self, FoundStudy};
use tessera_federation::policy_site;
use tessera_federation::retrieve::frame::Frame;
use tessera_federation::retrieve::groups::{GroupSet, group_count};
use tessera_federation::retrieve::wire::v1::{Basis, RefusalCode, RetrievalId, Seen, StudyRef, ToHolder, ToRequester};
use tessera_federation::retrieve::{
    Failure, Have, Intent, ObjectPlace, RequesterInput, RequesterOutput, RequesterSession, Selection, Summary,
};
use tessera_federation::wire::v1::{Manifest, ReceiptPublic};
use tessera_policy::{Purpose, Role, UserAssertion, UserId};
use tessera_storage::engine::{Batch, EngineError, Table};

use crate::driver::{Driver, Event};
use crate::founding::identifier;
use crate::hospital::HospitalError;
use crate::images::Examination;
use crate::journal::Promise;
use crate::matter::About;
use crate::mutation::Mutation;
use crate::network::{Host, Part};
use crate::services::{patient_of, store_copy};
use crate::serving::{SESSION_TICK_MS, seen};
use crate::transport::Wire;

/// Groups and whole objects that came from other hospitals.
pub const COPIES: Table = "received";

/// What somebody at this hospital wants to see.
#[derive(Clone, Copy, Debug)]
pub struct Order {
    pub patient: u16,
    pub holder: Host,
    pub lie: Option<Lie>,
}

/// What a requester's node may pretend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lie {
    /// To ask for another hospital.
    ForAnother(Host),
    /// To have seen next to nothing of the ledger.
    OldCheckpoint,
    /// It sends what it sent in an earlier session, when it has one.
    Replay,
    /// That the examination, which the holder has withdrawn, stands.
    Withdrawn,
}

/// What came of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fetched {
    /// All of it is here.
    Images,
    Refused(RefusalCode),
    /// The ledger shows no such examination here, or the line broke, or a disk was full: later perhaps.
    NotNow,
}

/// One retrieval, at its requester.
pub struct Fetching {
    holder: Host,
    session: RequesterSession,
    wire: Wire,
    examination: Examination,
    places: Vec<ObjectPlace>,
    /// It sends the request of an earlier session.
    replays: bool,
    ticked: UnixMillis,
    /// Set once the holder has offered it.
    manifest: Option<Manifest>,
    answer: Answer,
}

/// Who waits for the end of a retrieval.
enum Answer {
    Person(oneshot::Sender<Fetched>),
    Site(oneshot::Sender<Result<Summary, Failure>>),
}

fn group_key(hash: &Hash, group: u32) -> Vec<u8> {
    [b"group", &hash.as_bytes()[..], &group.to_be_bytes()].concat()
}

fn whole_key(hash: &Hash) -> Vec<u8> {
    [b"whole", &hash.as_bytes()[..]].concat()
}

impl Driver {
    pub fn fetch(&mut self, order: Order, answer: oneshot::Sender<Fetched>) {
        match self.services() {
            Some(services) if order.lie.is_none() => services.fetch(order, answer),
            _ => self.fetch_directly(order, answer),
        }
    }

    /// Asks the holder without the site's services: as the load generator, or as a dishonest node.
    pub(crate) fn fetch_directly(&mut self, order: Order, answer: oneshot::Sender<Fetched>) {
        let id = RetrievalId::from_bytes(self.rng.random());
        let intent = self.intent(id, &order).unwrap_or_else(|error| {
            self.cannot(&error);
            None
        });
        self.ask_for_keys();
        match intent {
            Some((intent, examination)) => {
                self.open_fetching(intent, examination, order.lie == Some(Lie::Replay), Answer::Person(answer));
            }
            None => drop(answer.send(Fetched::NotNow)),
        }
    }

    /// Runs a session for the site's retrieval service.
    pub(crate) fn transfer(&mut self, intent: Intent, done: oneshot::Sender<Result<Summary, Failure>>) {
        let examination = Examination::of_uid(&intent.study.study_uid).expect("a generated study");
        self.open_fetching(intent, examination, false, Answer::Site(done));
    }

    fn open_fetching(&mut self, intent: Intent, examination: Examination, replays: bool, answer: Answer) {
        let holder = self.founding.host_of(&intent.holder).expect("a node of this run");
        let (ticked, number) = (self.clock.steady(), self.network.next_number());
        let session = RequesterSession::open(ticked, self.identity(), intent);
        let (wire, places, manifest) = (Wire::default(), Vec::new(), None);
        let fetching = Fetching { holder, session, wire, examination, places, manifest, replays, ticked, answer };
        self.retrievals.own.insert(number, fetching);
        self.network.stream(self.host, holder, number, Part::Open);
    }

    /// What is asked for, if the ledger shows it here: the patient's newest examination at that hospital.
    fn intent(&self, id: RetrievalId, order: &Order) -> Result<Option<(Intent, Examination)>, HospitalError> {
        let holder = self.founding.identity(order.holder);
        let keys = match self.services() {
            Some(services) => services.witness.keys_of(order.patient),
            None if self.hospital.keys.has(order.patient) => {
                Vec::from_iter(self.hospital.keys.of(order.patient, &identifier(order.patient)))
            }
            None => return Ok(None),
        };
        let history = history::look_up(&self.replica, &keys)?;
        let is_villager = self.services().is_some_and(|it| it.is_villager(order.patient));
        let held_by = if is_villager { crate::drill::township() } else { holder.site.clone() };
        let at_holder = |study: &&FoundStudy| study.details.site == held_by && study.place.certified;
        let study = match order.lie {
            Some(Lie::Withdrawn) => {
                history.studies.iter().filter(at_holder).rfind(|study| study.withdrawn.is_some()).cloned()
            }
            _ => history.current().into_iter().rfind(at_holder).cloned(),
        };
        let (Some(study), Some(certificate)) = (study, self.replica.certificate()) else {
            return Ok(None);
        };
        let Some(shown) = study.details.shown else { return Ok(None) };
        let Some(holder_key) = kernel::node(self.replica.view(), &holder.node)?.map(|known| known.keys.command) else {
            return Ok(None);
        };
        let Some(examination) = Examination::of_uid(&shown.study_uid) else { return Ok(None) };
        let site = match order.lie {
            Some(Lie::ForAnother(other)) => self.founding.identity(other).site.clone(),
            _ => self.founding.identity(self.host).site.clone(),
        };
        let user = UserId::parse("physician-1").expect("a user");
        let newest = seen(&self.replica).expect("it has a certificate");
        let (seen, note) = match order.lie {
            Some(Lie::OldCheckpoint) => {
                let size = LedgerSize(1);
                (Seen { size, root: self.replica.root_at(size)?, time: newest.time }, None)
            }
            _ => (newest, Some(certificate.signed().to_note())),
        };
        let intent = Intent {
            id,
            holder: holder.node,
            holder_key,
            site: site.clone(),
            user: UserAssertion::new(policy_site(&site), user, Role::Physician, None),
            study: StudyRef {
                site: held_by,
                record: study.details.record,
                revision: study.details.revision,
                study_uid: shown.study_uid,
                commitment: study.details.manifest,
            },
            purpose: Purpose::Treatment,
            basis: Basis::default(),
            break_glass: None,
            seen,
            note,
            selection: Selection::All,
        };
        Ok(Some((intent, examination)))
    }

    /// What the holder sent, or that its stream is gone.
    pub fn fetched_part(&mut self, number: u64, bytes: Option<&[u8]>) {
        let input = match bytes.map(Frame::<ToRequester>::from_bytes) {
            Some(Ok(frame)) => RequesterInput::Received(frame),
            Some(Err(error)) => RequesterInput::Garbage(error),
            None => RequesterInput::Closed,
        };
        self.fetched(number, input);
    }

    pub fn tick_fetching(&mut self) {
        let now = self.clock.steady();
        let due = |fetching: &Fetching| now.since(fetching.ticked) >= SESSION_TICK_MS;
        let due: Vec<u64> = self.retrievals.own.iter().filter(|(_, one)| due(one)).map(|(number, _)| *number).collect();
        due.into_iter().for_each(|number| self.fetched(number, RequesterInput::Tick));
    }

    /// The transport has taken a frame.
    pub fn fetching_left(&mut self, number: u64) {
        let Some(mut fetching) = self.retrievals.own.remove(&number) else { return };
        fetching.wire.busy = false;
        self.let_ask(number, &mut fetching);
        self.retrievals.own.insert(number, fetching);
    }

    pub fn fetched(&mut self, number: u64, input: RequesterInput) {
        let Some(mut fetching) = self.retrievals.own.remove(&number) else { return };
        let (now, mut inputs) = (self.clock.steady(), VecDeque::from([input]));
        while let Some(input) = inputs.pop_front() {
            if matches!(input, RequesterInput::Tick) {
                fetching.ticked = now;
            }
            for output in fetching.session.step(now, input) {
                if let RequesterOutput::End(result) = output {
                    return self.end_fetching(number, fetching, *result);
                }
                match self.carry_fetching(number, &mut fetching, output) {
                    Ok(next) => inputs.extend(next),
                    Err(error) => inputs.push_back(RequesterInput::SinkFailed { why: error.to_string() }),
                }
            }
        }
        self.let_ask(number, &mut fetching);
        self.retrievals.own.insert(number, fetching);
    }

    fn let_ask(&mut self, number: u64, fetching: &mut Fetching) {
        let Some(frame) = fetching.wire.take() else { return };
        fetching.wire.busy = true;
        let left = self.network.stream(self.host, fetching.holder, number, Part::ToHolder(frame.bytes));
        self.tell_later(left, Event::FetchingLeft { number });
    }

    /// What the disk has answered at once, if anything.
    fn carry_fetching(
        &mut self,
        number: u64,
        fetching: &mut Fetching,
        output: RequesterOutput,
    ) -> Result<Option<RequesterInput>, EngineError> {
        let engine = self.hospital.engine.clone();
        Ok(match output {
            RequesterOutput::Send(frame) => {
                fetching.wire.put(self.said_before(fetching.replays, frame), false);
                None
            }
            RequesterOutput::Offered { manifest, .. } => {
                fetching.manifest = Some(Manifest::clone(&manifest));
                None
            }
            RequesterOutput::Begin { .. } | RequesterOutput::End(_) => None,
            RequesterOutput::Inspect(places) => {
                let have = places.iter().map(|place| self.have(place)).collect::<Result<_, _>>()?;
                fetching.places = places;
                Some(RequesterInput::Inspected(have))
            }
            RequesterOutput::WriteGroup { object, group, mut bytes } => {
                if self.mutation == Some(Mutation::KeepsOtherBytes) {
                    bytes.iter_mut().take(1).for_each(|byte| *byte ^= 1);
                }
                let place = fetching.places.iter().find(|place| place.object == object).expect("it was inspected");
                let mut batch = Batch::new();
                batch.put(COPIES, group_key(&place.hash, group), bytes);
                engine.submit(batch)?;
                Some(RequesterInput::GroupWritten { object, group })
            }
            RequesterOutput::Keep(place) => {
                let mut bytes = Vec::new();
                for group in 0..group_count(place.size) {
                    bytes.extend(engine.get(COPIES, &group_key(&place.hash, group))?.unwrap_or_default());
                }
                self.truth.kept(self.host, fetching.examination, place.object, &bytes);
                let mut batch = Batch::new();
                batch.put(COPIES, whole_key(&place.hash), []);
                let (events, object) = (self.events.clone(), place.object);
                let told = move |result: Result<(), _>| {
                    if result.is_ok() {
                        // Fails only when this life is over.
                        let _ = events
                            .unbounded_send(Event::Fetched { number, input: RequesterInput::ObjectKept { object } });
                    }
                };
                engine.on_durable(engine.submit(batch)?, Box::new(told));
                None
            }
        })
    }

    /// A node that replays puts the request of an earlier session in the place of the new one.
    fn said_before(&mut self, replays: bool, frame: Frame<ToHolder>) -> Frame<ToHolder> {
        let Frame::Control(ToHolder::Request { .. }) = &frame else { return frame };
        match &self.retrievals.request_before {
            Some(before) if replays => {
                self.journal.event("lie: replayed request", &[&self.host.bytes()]);
                before.clone()
            }
            _ => {
                self.retrievals.request_before = Some(frame.clone());
                frame
            }
        }
    }

    fn have(&self, place: &ObjectPlace) -> Result<Have, EngineError> {
        let engine = &self.hospital.engine;
        if engine.get(COPIES, &whole_key(&place.hash))?.is_some() {
            return Ok(Have::All);
        }
        let count = group_count(place.size);
        let mut here = GroupSet::none(count);
        for group in 0..count {
            if engine.get(COPIES, &group_key(&place.hash, group))?.is_some() {
                here.insert(group);
            }
        }
        Ok(Have::Groups(here))
    }

    fn end_fetching(&mut self, number: u64, mut fetching: Fetching, result: Result<Summary, Failure>) {
        for frame in fetching.wire.farewell() {
            self.network.stream(self.host, fetching.holder, number, Part::ToHolder(frame.bytes));
        }
        self.network.stream(self.host, fetching.holder, number, Part::Closed);
        match &result {
            Ok(summary) if summary.reused_bytes > 0 => self.journal.event("retrieval resumed", &[&self.host.bytes()]),
            Ok(_) | Err(Failure::Refused(_)) => {}
            Err(failure) => self.judge_failure(&fetching, failure),
        }
        // Whoever asked may have gone.
        match fetching.answer {
            Answer::Site(done) => {
                let stored = |summary| self.store_copy(fetching.manifest, fetching.examination).map(|()| summary);
                drop(done.send(result.and_then(stored)));
            }
            Answer::Person(answer) => drop(answer.send(self.fetched_directly(result))),
        }
    }

    fn judge_failure(&self, fetching: &Fetching, failure: &Failure) {
        self.journal.event("retrieval failed", &[&self.host.bytes()]);
        // A node that replays another session's request gets the answer to that one.
        let (holder, is_fault) = (fetching.holder, failure.is_holders_fault() && !fetching.replays);
        // A node that does not know the holder's new keys yet takes its signatures for forgeries.
        let may_be_key = matches!(failure, Failure::Breach(_)) && self.truth.has_renewed(holder);
        if is_fault && !self.truth.lied(holder) && !may_be_key {
            self.journal
                .breach(Promise::WhatWasSent, format!("{} accuses {holder}, which is honest: {failure}", self.host));
        }
    }

    fn store_copy(&self, manifest: Option<Manifest>, study: Examination) -> Result<(), Failure> {
        let (Some(services), Some(manifest)) = (self.services(), manifest) else { return Ok(()) };
        let (catalogue, patient) = (&services.site.base.catalogue, patient_of(self.founding.size, study));
        store_copy(catalogue, &manifest, study, patient, self.clock.wall())
            .map_err(|error| Failure::Sink(error.to_string()))
    }

    fn fetched_directly(&mut self, result: Result<Summary, Failure>) -> Fetched {
        match result {
            Ok(summary) => {
                if self.services().is_none()
                    && let Err(error) = self.origin.begin(About::Receipt(ReceiptPublic::of(&summary.receipt)))
                {
                    self.cannot(&error);
                }
                if summary.missing.is_empty() { Fetched::Images } else { Fetched::NotNow }
            }
            Err(Failure::Refused(signed)) => Fetched::Refused(signed.refusal.code),
            Err(_) => Fetched::NotNow,
        }
    }
}

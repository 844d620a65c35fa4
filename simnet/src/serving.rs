//! Retrievals that a node serves. The shipped [`HolderSession`] runs the protocol and the site's holder service decides;
//! this carries their outputs out, as `federation`'s `net::serve` does in the node.
//!
//! Rulings, the disclosure and the receipt are answered in the order of their requests. Each frame that reveals something
//! of a study is shown to [`crate::truth`] as it leaves.

use std::time::Duration;

use futures::channel::oneshot;
use openraft::AsyncRuntime;
use rand::Rng;
use tessera_consensus::clock::Clocks;
use tessera_consensus::kernel;
use tessera_consensus::replica::Replica;
use tessera_consensus::{LedgerSize, NodeId, SiteId, UnixMillis, follow};
use tessera_federation::deciding::{self, Present};
use tessera_federation::history::{self, Cause, Problem};
use tessera_federation::machine;
use tessera_federation::retrieve::frame::Frame;
use tessera_federation::retrieve::wire::v1::{
    Challenge, RefusalCode, RetrievalRequest, Seen, SignedReceipt, ToHolder, ToRequester,
};
use tessera_federation::retrieve::{
    Allowed, Facts, FrameToRequester, HolderInput, HolderOutput, HolderSession, HolderView, Identity, NewDisclosure,
    Outcome, RequesterRecord, Ruling,
};
use tessera_federation::wire::v1::{AMENDMENT, CONSENT, ERASURE, REVOCATION, ReceiptPublic, UNLINK};
use tessera_policy::{Decision, ReleaseState};
use tessera_storage::engine::{EngineError, Table, Ticket};

use crate::clock::{now_us, true_time};
use crate::driver::{Driver, Event, Task};
use crate::founding::Founding;
use crate::hospital::{Hospital, HospitalError};
use crate::images::Examination;
use crate::journal::Promise;
use crate::matter::{About, CATALOGUE, StudyMatter, state_of, study};
use crate::mutation::Mutation;
use crate::network::{Host, Part};
use crate::oracle::holder_decides::{Leaving, Opening};
use crate::runtime::{NodeRuntime, lock};
use crate::timeline::PointKind;
use crate::transport::{Outgoing, Wire};
use crate::truth::Door;

mod site;

pub(crate) use site::AccessState;

/// A session looks at the clock at least this often.
pub const SESSION_TICK_MS: u64 = 500;

/// One retrieval, at its holder.
pub struct Served {
    peer: Host,
    session: HolderSession,
    wire: Wire,
    /// What was decided on.
    shown: Option<(Examination, StudyMatter)>,
    /// A request that the workload's consents do not decide: in an encounter or emergency, or for a scripted study.
    has_own_checks: bool,
    /// Where its disclosure is stored, and whether the disk was seen to have it.
    disclosure: Option<(Table, Vec<u8>, bool)>,
    /// Ends when the site has answered this session's newest question. Answers keep their order.
    last_question: Option<oneshot::Receiver<()>>,
    /// Since when its own ledger says that nothing may go on leaving, and which ledger that was.
    closed_here: Option<UnixMillis>,
    looked_at: Option<(LedgerSize, LedgerSize)>,
    /// What must be durable before the next answer.
    lane: Ticket,
    ticked: UnixMillis,
}

/// What the session may read of its node.
struct Sight<'a> {
    replica: &'a Replica,
    hospital: &'a Hospital,
    clocks: Clocks,
    mutation: Option<Mutation>,
    /// All sites of the federation.
    founding: &'a Founding,
    /// What the requester says to have seen, in a world where holders claim the same.
    echoed: Option<Seen>,
}

impl HolderView for Sight<'_> {
    fn requester(&self, node: &NodeId) -> Option<RequesterRecord> {
        let record = kernel::node(self.replica.view(), node).ok()??;
        if !record.is_active() && self.mutation != Some(Mutation::HearsStrangers) {
            return None;
        }
        let mut sites: Vec<SiteId> = record.sites().map(|site| site.id.clone()).collect();
        if self.mutation == Some(Mutation::ClaimsNotChecked) {
            sites.extend(self.founding.identities.iter().map(|identity| identity.site.clone()));
        }
        Some(RequesterRecord { command_key: record.keys.command, sites })
    }

    fn certified(&self) -> Option<Seen> {
        seen(self.replica).map(|own| self.echoed.filter(|theirs| theirs.size > own.size).unwrap_or(own))
    }

    fn has(&self, seen: &Seen) -> bool {
        self.replica.root_at(seen.size).map_or(self.echoed == Some(*seen), |root| root == seen.root)
    }

    fn clock_is_trusted(&self) -> bool {
        self.mutation == Some(Mutation::FreshnessFromWallClock) || lock(&self.hospital.clock).now(self.clocks).is_ok()
    }

    fn freshness_limit_ms(&self, request: &RetrievalRequest) -> u64 {
        self.hospital.limit_ms.max(self.hospital.agreed(request, self.clocks).map_or(0, |agreed| agreed.limit_ms))
    }
}

/// The newest certified checkpoint that a replica has.
pub fn seen(replica: &Replica) -> Option<Seen> {
    let certificate = replica.certificate()?;
    let checkpoint = certificate.checkpoint();
    Some(Seen { size: checkpoint.size, root: checkpoint.root, time: certificate.time() })
}

/// Whether a frame tells something of the examination.
fn shows(frame: &FrameToRequester) -> bool {
    match frame {
        Frame::Data { .. } => true,
        Frame::Control(ToRequester::Hello { .. } | ToRequester::Refused(_) | ToRequester::Receipt(_)) => false,
        Frame::Control(_) => true,
    }
}

fn refused(code: RefusalCode, why: &str) -> Ruling {
    Ruling::Deny { code, reasons: vec![why.to_owned()] }
}

impl Driver {
    pub fn identity(&self) -> Identity {
        let me = self.founding.identity(self.host);
        let declared = || me.join.join.sites.iter().map(|it| it.id.clone()).collect();
        Identity {
            federation: self.replica.federation(),
            node: me.node,
            sites: self
                .services()
                .map_or_else(declared, |it| it.site.base.config.sites.iter().map(|it| it.id.clone()).collect()),
            command_key: self.command_key.clone(),
        }
    }

    /// What this node believes of the time and of its own knowledge.
    fn present(&self) -> Present {
        if let Some(services) = self.services() {
            let (now, age_ms) = (services.site.disclosure.holder.now(), services.site.base.clock.freshness_ms());
            return Present { now, age_ms, limit_ms: self.founding.domain.freshness_limit_ms };
        }
        let (clocks, present) = (self.clock.read(), self.hospital.present(self.clock.read()));
        match self.mutation {
            Some(Mutation::FreshnessFromWallClock) => {
                let certified = self.replica.certificate().map(|newest| newest.time());
                Present { now: clocks.wall, age_ms: certified.map(|time| clocks.wall.since(time)), ..present }
            }
            Some(Mutation::LeaseUnderDrift) => {
                let lost_ms = present.age_ms.map_or(0, |age_ms| age_ms / 10);
                let (now, age_ms) =
                    (UnixMillis(present.now.0 - lost_ms), present.age_ms.map(|age_ms| age_ms - lost_ms));
                Present { now, age_ms, ..present }
            }
            _ => present,
        }
    }

    /// A requester opened a stream.
    pub fn open_served(&mut self, peer: Host, number: u64) {
        let node = self.founding.identity(peer).node;
        if self.retrievals.desk.admit(node).is_err() {
            self.journal.event("retrieval turned away", &[&self.host.bytes()]);
            self.network.stream(self.host, peer, number, Part::Closed);
            return;
        }
        let (now, challenge) = (self.present().now, Challenge::from_bytes(self.rng.random()));
        let (session, outputs) = HolderSession::open(now, self.identity(), node, challenge);
        let ticked = self.clock.steady();
        let served = Served {
            peer,
            session,
            wire: Wire::default(),
            shown: None,
            has_own_checks: false,
            disclosure: None,
            last_question: None,
            closed_here: None,
            looked_at: None,
            lane: Ticket::ZERO,
            ticked,
        };
        self.go_on_serving(number, served, outputs);
    }

    pub fn served(&mut self, number: u64, input: HolderInput) {
        let Some(mut served) = self.retrievals.served.remove(&number) else { return };
        let outputs = self.step_served(&mut served, input);
        self.go_on_serving(number, served, outputs);
    }

    fn step_served(&self, served: &mut Served, input: HolderInput) -> Vec<HolderOutput> {
        if matches!(input, HolderInput::Tick) {
            served.ticked = self.clock.steady();
        }
        let clocks = self.clock.read();
        let (replica, hospital, founding) = (&self.replica, &self.hospital, &self.founding);
        let echoed = match &input {
            HolderInput::Received(Frame::Control(ToHolder::Request { signed, .. })) => Some(signed.request.seen),
            _ => None,
        };
        let echoed = echoed.filter(|_| self.mutation == Some(Mutation::IgnoresWhatOthersSaw));
        if let Some(services) = self.services() {
            let view = site::MutatedView { holder: &services.site.disclosure.holder, driver: self, echoed };
            return served.session.step(self.present().now, input, &view);
        }
        let view = Sight { replica, hospital, clocks, mutation: self.mutation, founding, echoed };
        served.session.step(self.present().now, input, &view)
    }

    /// What the requester sent, or that its stream is gone.
    pub fn served_part(&mut self, number: u64, bytes: Option<&[u8]>) {
        let input = match bytes.map(Frame::<ToHolder>::from_bytes) {
            Some(Ok(frame)) => HolderInput::Received(frame),
            Some(Err(error)) => HolderInput::Garbage(error),
            None => HolderInput::Closed,
        };
        self.served(number, input);
    }

    /// The transport has taken a frame.
    pub fn served_left(&mut self, number: u64, is_data: bool) {
        let Some(mut served) = self.retrievals.served.remove(&number) else { return };
        served.wire.busy = false;
        // The clock first: a busy stream must not keep a session from looking at it.
        let late = self.clock.steady().since(served.ticked) >= SESSION_TICK_MS;
        let mut outputs = if late { self.step_served(&mut served, HolderInput::Tick) } else { Vec::new() };
        if is_data {
            outputs.extend(self.step_served(&mut served, HolderInput::DataSent));
        }
        self.go_on_serving(number, served, outputs);
    }

    pub fn tick_served(&mut self) {
        let now = self.clock.steady();
        let due = |served: &Served| now.since(served.ticked) >= SESSION_TICK_MS;
        let due: Vec<u64> =
            self.retrievals.served.iter().filter(|(_, served)| due(served)).map(|(number, _)| *number).collect();
        due.into_iter().for_each(|number| self.served(number, HolderInput::Tick));
    }

    /// The certified state moved, or a patient took something back here: running transfers hear of it.
    pub fn tell_served_of_changes(&mut self) {
        if self.retrievals.served.is_empty() || self.mutation == Some(Mutation::TransfersNotTold) {
            return;
        }
        let counts = machine::counts(self.replica.view()).unwrap_or_default();
        // The crosswalk of a simulated hospital is what the ledger has of it.
        let concerns = |kind| matches!(kind, CONSENT | REVOCATION | AMENDMENT | ERASURE | UNLINK);
        let in_ledger: u64 = counts.iter().filter(|(kind, _)| concerns(*kind)).map(|(_, count)| count).sum();
        let generated = in_ledger + self.retrievals.taken_back + self.origin.amended();
        let rules = self.services().map_or(generated, |services| services.site.base.changes.current().access);
        let concerns = std::mem::replace(&mut self.retrievals.changes_told, rules) != rules;
        let numbers: Vec<u64> = self.retrievals.served.keys().copied().collect();
        numbers.into_iter().for_each(|number| self.served(number, HolderInput::StateChanged { concerns }));
    }

    fn go_on_serving(&mut self, number: u64, mut served: Served, outputs: Vec<HolderOutput>) {
        let ended = self.carry_served(number, &mut served, outputs);
        match ended {
            None => {
                self.let_leave(number, &mut served);
                self.retrievals.served.insert(number, served);
            }
            Some(outcome) => {
                self.journal.event(told(&outcome), &[&self.host.bytes()]);
                if served.shown.is_some() && matches!(outcome, Outcome::Refused { .. }) {
                    self.journal.event("transfer stopped by the holder", &[&self.host.bytes()]);
                }
                self.show(served.peer, &outcome);
                for frame in served.wire.farewell() {
                    self.leaves(&mut served, &frame);
                    self.network.stream(self.host, served.peer, number, Part::ToRequester(frame.bytes));
                }
                self.network.stream(self.host, served.peer, number, Part::Closed);
                self.retrievals.desk.leave(self.founding.identity(served.peer).node);
            }
        }
    }

    /// For people who look at the run.
    fn show(&self, peer: Host, outcome: &Outcome) {
        let (kind, text) = match outcome {
            Outcome::Finished { .. } => (PointKind::DisclosureAllowed, format!("{} shows {peer} images", self.host)),
            Outcome::Refused { code, .. } => {
                (PointKind::DisclosureRefused, format!("{} refuses {peer}: {}", self.host, code.advice()))
            }
            _ => return,
        };
        self.journal.timeline().point(now_us() / 1000, self.host, kind, text);
    }

    fn let_leave(&mut self, number: u64, served: &mut Served) {
        let Some(mut frame) = served.wire.take() else { return };
        served.wire.busy = true;
        self.leaves(served, &frame);
        if frame.is_data && self.health.lies() {
            let last = frame.bytes.len() - 1;
            frame.bytes[last] ^= 1;
        }
        let is_data = frame.is_data;
        let left = self.network.stream(self.host, served.peer, number, Part::ToRequester(frame.bytes));
        self.tell_later(left, Event::ServedLeft { number, is_data });
    }

    pub fn tell_later(&self, after: Duration, event: Event) {
        let events = self.events.clone();
        self.life.spawn(async move {
            NodeRuntime::sleep(after).await;
            // Fails only when this life is over.
            let _ = events.unbounded_send(event);
        });
    }

    /// The checks look at what leaves.
    fn leaves(&self, served: &mut Served, frame: &Outgoing) {
        let (true, Some((_, study))) = (frame.shows, served.shown) else { return };
        let withdrawn = match self.services().map(|services| &services.witness) {
            Some(witness) => {
                let unlinked = witness.unlinked_since(self.host, study.patient);
                witness.withdrawn_since(self.host, &study.record).into_iter().chain(unlinked).min()
            }
            None => {
                let (state, since) = state_of(self.origin.matters(), &study);
                (state == ReleaseState::Withdrawn).then_some(since)
            }
        };
        if let Some((table, key, seen @ false)) = &mut served.disclosure {
            *seen = self.ledger_probe.durable(table, key).is_some();
        }
        if served.has_own_checks {
            if !served.disclosure.as_ref().is_some_and(|(.., durable)| *durable) {
                self.breach(Promise::HolderDecides, &"images leave before the disclosure is durable");
            }
            return;
        }
        let door = Door { patient: study.patient, holder: self.host, requester: served.peer };
        let here = (self.replica.size(), self.replica.certified_size());
        if served.looked_at.replace(here) != Some(here) {
            let is_closed = self.truth.is_closed_in(door, here.1)
                || self.hospital.has_unlinked(door.patient).unwrap_or_default()
                || !self.is_member(served.peer).unwrap_or(true);
            served.closed_here = is_closed.then(|| served.closed_here.unwrap_or_else(true_time));
        }
        self.truth.leaves(Leaving {
            door,
            disclosure_is_durable: served.disclosure.as_ref().is_some_and(|(.., durable)| *durable),
            withdrawn,
            closed_here: served.closed_here,
            certified: self.replica.certificate().map_or(UnixMillis(0), |newest| self.oracle.true_date(&newest)),
        });
    }

    fn carry_served(&mut self, number: u64, served: &mut Served, outputs: Vec<HolderOutput>) -> Option<Outcome> {
        for output in outputs {
            match output {
                HolderOutput::Send(frame) => {
                    let shows = shows(&frame);
                    served.wire.put(frame, shows);
                }
                HolderOutput::Hold => served.wire.hold(),
                HolderOutput::Resume => served.wire.resume(),
                HolderOutput::DiscardUnsent => served.wire.discard(),
                HolderOutput::CatchUp { note, .. } => self.hear_of(note),
                HolderOutput::Decide(facts) if self.services().is_some() => self.ask_for_ruling(number, served, &facts),
                HolderOutput::Decide(facts) => self.decide(number, served, &facts),
                HolderOutput::WriteDisclosure(disclosure)
                    if !self.retrievals.desk.discloses(self.clock.steady(), &disclosure) =>
                {
                    self.answer(number, served, Ticket::ZERO, HolderInput::DisclosedTooMuch);
                }
                HolderOutput::WriteDisclosure(disclosure) if self.services().is_some() => {
                    self.record_disclosure(number, served, NewDisclosure::clone(&disclosure));
                }
                HolderOutput::WriteReceipt(receipt) if self.services().is_some() => {
                    self.record_receipt(number, served, SignedReceipt::clone(&receipt));
                }
                HolderOutput::WriteDisclosure(disclosure) => {
                    let me = self.founding.identity(self.host).node;
                    let public = disclosure.public(&me, self.rng.random());
                    let id = public.disclosure;
                    match self.origin.begin(About::Disclosure(public)) {
                        Ok((matter, ticket)) => {
                            served.disclosure = Some((CATALOGUE, matter.to_be_bytes().to_vec(), false));
                            let early = self.mutation == Some(Mutation::DiscloseAfterFirstByte);
                            let ticket = if early { Ticket::ZERO } else { ticket };
                            self.answer(number, served, ticket, HolderInput::DisclosureDurable(id));
                        }
                        Err(error) => {
                            self.cannot(&error);
                            self.answer(number, served, Ticket::ZERO, HolderInput::DisclosureFailed);
                        }
                    }
                }
                HolderOutput::WriteReceipt(receipt) => {
                    match self.origin.begin(About::Receipt(ReceiptPublic::of(&receipt))) {
                        Ok((_, ticket)) => self.answer(number, served, ticket, HolderInput::ReceiptDurable),
                        Err(error) => {
                            self.cannot(&error);
                            self.answer(number, served, Ticket::ZERO, HolderInput::ReceiptFailed);
                        }
                    }
                }
                HolderOutput::ReadHashes { object, .. } => {
                    let hashes = served.shown.map(|(examination, _)| examination.group_hashes(object));
                    self.answer(number, served, Ticket::ZERO, HolderInput::HashesRead { object, hashes });
                }
                HolderOutput::ReadGroup { object, group, .. } => {
                    let bytes = served.shown.map(|(examination, _)| examination.group(object, group));
                    self.answer(number, served, Ticket::ZERO, HolderInput::GroupRead { object, group, bytes });
                }
                HolderOutput::End(outcome) => return Some(*outcome),
            }
        }
        None
    }

    /// A requester has seen a newer checkpoint: the follower looks after it.
    fn hear_of(&mut self, note: Option<String>) {
        let (Some(note), Ok(core)) = (note, self.replica.core()) else { return };
        if let Ok(certificate) = follow::read_note(&note, &core, self.replica.federation()) {
            let from = self.founding.identity(self.host).node;
            self.work(Task::Follow(follow::Input::Gossip { from, news: certificate.into() }));
        }
    }

    /// Answers once everything that this session wrote up to `ticket` is durable, in order.
    fn answer(&self, number: u64, served: &mut Served, ticket: Ticket, input: HolderInput) {
        served.lane = served.lane.max(ticket);
        let events = self.events.clone();
        let told = move |result: Result<(), _>| {
            if result.is_ok() {
                // Fails only when this life is over.
                let _ = events.unbounded_send(Event::Served { number, input });
            }
        };
        let early = self.mutation == Some(Mutation::DiscloseAfterFirstByte);
        let lane = if early { Ticket::ZERO } else { served.lane };
        self.hospital.engine.on_durable(lane, Box::new(told));
    }

    fn decide(&mut self, number: u64, served: &mut Served, facts: &Facts) {
        let (ruling, ticket) = match self.rule(served, facts) {
            Ok(ruled) => ruled,
            Err(error) => {
                match error {
                    // It is on its way; at the end everything must be here.
                    HospitalError::Unread(deciding::Unread::Record(Problem {
                        cause: Cause::Unread(history::Unread::BodyMissing),
                        ..
                    })) => {
                        self.journal.event("refused until a sealed body comes", &[&self.host.bytes()]);
                    }
                    error => self.cannot(&error),
                }
                (refused(RefusalCode::HOLDER_FAULT, "the holder could not decide now"), Ticket::ZERO)
            }
        };
        self.answer(number, served, ticket, HolderInput::Decided(ruling));
    }

    /// By the ledger here.
    pub fn is_member(&self, host: Host) -> Result<bool, EngineError> {
        let record = kernel::node(self.replica.view(), &self.founding.identity(host).node)?;
        Ok(record.is_some_and(|record| record.is_active()))
    }

    fn rule(&self, served: &mut Served, facts: &Facts) -> Result<(Ruling, Ticket), HospitalError> {
        let request = &facts.request;
        let nothing = || (refused(RefusalCode::DENIED, "nothing is here that may be shown"), Ticket::ZERO);
        let Some(examination) = Examination::of_uid(&request.study.study_uid).filter(|of| of.host == self.host) else {
            return Ok(nothing());
        };
        let known = study(self.origin.matters(), examination.number, request.study.revision);
        let Some(known) = known.filter(|known| known.record == request.study.record) else { return Ok(nothing()) };
        let state = match self.mutation {
            Some(Mutation::ShowWithdrawn) => ReleaseState::Released,
            _ => state_of(self.origin.matters(), &known).0,
        };
        let (decision, until, ticket) = self.hospital.decide(known.patient, state, request, self.present())?;
        let ruling = match decision {
            Decision::Deny { reasons } => {
                let reasons = reasons.iter().map(ToString::to_string).collect();
                Ruling::Deny { code: RefusalCode::DENIED, reasons }
            }
            Decision::Allow { .. } => {
                served.shown = Some((examination, known));
                let door = Door { patient: known.patient, holder: self.host, requester: served.peer };
                if self.present().age_ms.is_some_and(|age_ms| age_ms > self.hospital.limit_ms) {
                    self.journal.event("opened by a contract's limit alone", &[&self.host.bytes()]);
                }
                self.truth.opened(Opening {
                    door,
                    knows: self.replica.certified_size(),
                    seen: request.seen.size,
                    is_member: self.is_member(served.peer)?,
                    has_unlinked: self.hospital.has_unlinked(door.patient)?,
                });
                let manifest = examination.manifest(&self.hospital.site, known.record, known.revision);
                Ruling::Allow(Box::new(Allowed { manifest, salt: known.salt, readings: Vec::new(), until }))
            }
        };
        Ok((ruling, ticket))
    }
}

/// What counters call the end of a retrieval.
fn told(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Finished { .. } => "retrieval served",
        Outcome::Refused { code, .. } => match *code {
            RefusalCode::DENIED => "retrieval refused: denied",
            RefusalCode::STALE => "retrieval refused: stale",
            RefusalCode::BEHIND => "retrieval refused: behind",
            RefusalCode::CLOCK => "retrieval refused: clock",
            RefusalCode::WRONG_PARTY => "retrieval refused: wrong party",
            RefusalCode::OTHER_SESSION => "retrieval refused: other session",
            _ => "retrieval refused otherwise",
        },
        Outcome::Stopped(_) => "retrieval stopped by the requester",
        Outcome::Broken => "retrieval broke off",
        Outcome::Breach(_) | Outcome::Garbage(_) => "retrieval ended by a breach",
    }
}

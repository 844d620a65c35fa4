//! A core node's certifier: what it is told, and what becomes of what it says.
//!
//! As in the `node` crate: the guard record is on its disk before the signature that it covers leaves. Faults in this part of
//! the world ([`Mutation`]) are here too.

use std::collections::VecDeque;
use std::error::Error;

use tessera_consensus::certify::{self, CosignResult, ReplyFault};
use tessera_consensus::checkpoint::{Certificate, Checkpoint, SigningGuard};
use tessera_consensus::follow::{self, News};
use tessera_consensus::kernel::KIND_EVIDENCE;
use tessera_storage::engine::{Batch, EngineError};

use super::{Driver, Event, Task};
use crate::journal::Promise;
use crate::matter::About;
use crate::mutation::Mutation;
use crate::network::Message;
use crate::node::{GUARD, GUARD_KEY};
use crate::runtime::lock;

impl Driver {
    pub(super) fn certifier_step(&mut self, input: certify::Input) -> Vec<certify::Output> {
        let Some(certifier) = self.certifier.as_mut() else { return Vec::new() };
        if let certify::Input::Applied(end) = &input {
            self.fed = end.size;
        }
        match self.replica.cores(self.fed) {
            Ok(cores) => {
                let (trusted, view) = (*lock(&self.hospital.clock), certify::View { cores: &cores, sites: self.sites });
                certifier.step_guarded(&trusted, self.clock.read(), input, view)
            }
            Err(error) => {
                self.breach(Promise::OneHistory, &error);
                Vec::new()
            }
        }
    }

    pub(super) fn certify(&mut self, output: certify::Output, tasks: &mut VecDeque<Task>) {
        self.certified_at = self.clock.steady();
        match output {
            certify::Output::PersistGuard { guard } => self.persist_guard(guard, tasks),
            certify::Output::SendRequest { to, checkpoint, asked_at } => {
                self.send(&to, &Message::Cosign { checkpoint, asked_at });
            }
            certify::Output::SendReply { to, checkpoint, result } if self.health.forges() => {
                let result = self.lie_about(&checkpoint, result);
                self.send(&to, &Message::Cosigned { checkpoint, result });
            }
            certify::Output::SendReply { to, checkpoint, result } => {
                let result = self.dated(&to, &checkpoint, result);
                if let CosignResult::Signed(cosignature) = &result {
                    self.signed((checkpoint, cosignature.time_seconds()));
                }
                self.send(&to, &Message::Cosigned { checkpoint, result });
            }
            certify::Output::Certified(certificate) => {
                self.journal.event("certificate", &[&self.host.bytes(), certificate.note().as_bytes()]);
                let (me, signatures) = (self.founding.identity(self.host), certificate.signed().cosignatures().iter());
                let own = signatures.filter(|signature| signature.claims(&me.signer, &me.checkpoint.public()));
                let last = self.durable_guard().and_then(|guard| guard.last().copied());
                // While others signed, it may have dated the same anew.
                let is_dated_anew =
                    |date| last.is_some_and(|(signed, later)| signed == *certificate.checkpoint() && later > date);
                let dates = own.map(|own| own.time_seconds()).filter(|date| !is_dated_anew(*date));
                dates.for_each(|date| self.signed((*certificate.checkpoint(), date)));
                // The follower keeps it and passes it on, as it would another's.
                let from = self.founding.identity(self.host).node;
                match self.news_of(certificate) {
                    Ok(news) => tasks.push_back(Task::Follow(follow::Input::Gossip { from, news })),
                    Err(error) => self.breach(Promise::OneHistory, &error),
                }
            }
            certify::Output::Divergence { ours, theirs, peer } => {
                let what = format!("{ours:?} here, {theirs:?} elsewhere");
                match peer {
                    Some(_) if self.oracle.is_divided() => {
                        self.journal.event("division noticed", &[&self.host.bytes()])
                    }
                    _ => self.accuse(peer, Promise::OneHistory, &what),
                }
            }
            certify::Output::Evidence(evidence) => {
                self.accuse(Some(evidence.accused()), Promise::NothingForged, &"it signed what no honest node signs");
                if let Some(services) = self.services() {
                    services
                        .submit_once(KIND_EVIDENCE, evidence.to_bytes())
                        .err()
                        .inspect(|error| services.judge(error));
                } else if let Err(error) = self.origin.begin(About::Evidence { public: evidence.to_bytes() }) {
                    self.cannot(&error);
                }
            }
            // Whose clock is wrong cannot be told here.
            certify::Output::FaultyReply { fault: ReplyFault::Clock { .. }, .. } => {
                self.journal.event("cosignature of another time", &[&self.host.bytes()]);
            }
            certify::Output::FaultyReply { peer, fault } => self.accuse(Some(peer), Promise::NothingForged, &fault),
        }
    }

    /// As others read them.
    fn news_of(&self, certificate: Certificate) -> Result<News, Box<dyn Error>> {
        let before = self.replica.certified_size();
        // A disk without room may not have taken the last one of the epoch before.
        let core = self.replica.core_of(certificate.checkpoint().epoch)?;
        let news = News::of(&self.replica, certificate, before)?;
        Ok(News::read(&news.to_bytes(), &core, self.replica.federation())?)
    }

    pub(super) fn persist_guard(&mut self, guard: SigningGuard, tasks: &mut VecDeque<Task>) {
        let Some((engine, _)) = &self.guard_disk else { return };
        if self.guard_waits.is_some() {
            // Never an older one over a newer.
            self.guard_waits = Some(guard);
            return;
        }
        let early = self.mutation.is_some_and(|mutation| self.signs_early(mutation, &guard));
        let mut batch = Batch::new();
        batch.put(GUARD, GUARD_KEY, guard.to_bytes());
        match engine.submit(batch) {
            Ok(_) if early => tasks.push_back(Task::Certify(certify::Input::GuardDurable { guard })),
            Ok(ticket) => {
                let events = self.events.clone();
                let durable = move |result: Result<(), _>| {
                    if result.is_ok() {
                        // Fails only when this life is over.
                        let _ = events.unbounded_send(Event::GuardDurable(guard));
                    }
                };
                engine.on_durable(ticket, Box::new(durable));
            }
            // As a node does: nothing is signed before there is room for it.
            Err(EngineError::DiskFull { .. }) => {
                self.journal.event("refused for want of room", &[&self.host.bytes()]);
                self.guard_waits = Some(guard);
            }
            Err(error) => self.breach(Promise::NothingForged, &error),
        }
    }

    /// A signature of this node is about to be seen by others.
    fn signed(&self, signed: (Checkpoint, u64)) {
        if !self.health.forges() {
            let guarded = self.durable_guard().and_then(|guard| guard.last().copied());
            self.oracle.cosigned(self.host, signed, guarded);
        }
    }

    fn durable_guard(&self) -> Option<SigningGuard> {
        let (_, probe) = self.guard_disk.as_ref()?;
        SigningGuard::from_bytes(&probe.durable(GUARD, GUARD_KEY)?).ok()
    }

    /// Whether the fault in this world lets the certifier believe a record durable that is on its way.
    fn signs_early(&self, mutation: Mutation, next: &SigningGuard) -> bool {
        let signed = |guard: &SigningGuard| guard.last().map(|(checkpoint, _)| *checkpoint);
        match mutation {
            Mutation::SignBeforeGuard => true,
            Mutation::DateBeforeGuard => self.durable_guard().is_some_and(|guard| signed(&guard) == signed(next)),
            _ => false,
        }
    }
}

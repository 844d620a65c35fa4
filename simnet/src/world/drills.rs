//! Carries out a drill's steps. Each is repeated until it succeeds, while the agenda's faults go on.
//!
//! The story has each step, and each new reason for which it waits. `None` means that a promise is broken.

use std::sync::Arc;

use futures::channel::oneshot;
use tessera_federation::retrieve::wire::v1::RefusalCode;

use super::{World, now_ms};
use crate::clock::now_us;
use crate::fetching::Fetched;
use crate::journal::Promise;
use crate::network::Host;
use crate::plan::{Fault, Timed, Who};
use crate::services::{Services, Tried, require};
use crate::truth::Door;

const LOOK_MS: u64 = 50;
const RETRY_MS: u64 = 500;

impl World {
    pub(super) async fn drill(&mut self) {
        let Some(witness) = self.witness.clone() else { return };
        if let Some(false_time) = witness.false_time {
            self.journal.tell(&format!("drill: {false_time:?}"));
            self.false_time(false_time).await;
        } else if let Some(moving) = witness.site_move {
            self.journal.tell(&format!("drill: {moving:?}"));
            self.move_site(moving).await;
        }
    }

    /// Lets time pass, with the acts that are due in it.
    pub(super) async fn pass(&mut self, ms: u64) -> Option<()> {
        let until_us = now_us() + ms * 1000;
        while let Some(first) = self.agenda.acts.first_entry().filter(|it| it.key().0 <= until_us) {
            let ((at_us, _), act) = first.remove_entry();
            self.sleep_until(at_us).await;
            self.act(act).await;
        }
        self.sleep_until(until_us).await;
        (!self.journal.has_breaches()).then_some(())
    }

    /// Runs `attempt` in the host's process until it succeeds, and counts it under `name`.
    pub(super) async fn step<T: Send + 'static, F: Future<Output = Tried<T>> + Send + 'static>(
        &mut self,
        host: Host,
        name: &'static str,
        attempt: impl Fn(Arc<Services>) -> F,
    ) -> Option<T> {
        let (until_ms, mut reason) = (now_ms() + self.plan.patience_ms, String::new());
        while now_ms() < until_ms {
            let ((sender, mut answer), life) = (oneshot::channel(), self.nodes[&host].lives());
            if let Some(services) = self.nodes[&host].services() {
                let work = attempt(services.clone());
                services.spawn(|_| async move { drop(sender.send(work.await)) });
            }
            let why = loop {
                self.pass(LOOK_MS).await?;
                match answer.try_recv() {
                    Ok(Some(Ok(done))) => {
                        self.journal.event(name, &[&host.bytes()]);
                        self.journal.tell(&format!("drill: {host}: {name}"));
                        return Some(done);
                    }
                    Ok(Some(Err(why))) => break why.to_string(),
                    Ok(None) if self.nodes[&host].lives() == life && now_ms() < until_ms => {}
                    _ => break "no answer".to_owned(),
                }
            };
            if why != reason {
                self.journal.tell(&format!("drill: {host}: not yet \"{name}\": {why}"));
                reason = why;
            }
            self.pass(RETRY_MS).await?;
        }
        self.tell_states();
        self.journal.breach(Promise::Liveness, format!("{host} never reaches \"{name}\": {reason}"));
        None
    }

    fn tell_states(&self) {
        self.journal.tell(&self.sizes());
        for (host, services) in self.nodes.values().filter_map(|it| Some((it.host, it.services()?))) {
            let (base, left) = (&services.site.base, services.unfinished());
            let (time, hold, certified) = (base.clock.trusted(), base.clock.hold(), base.ledger.certified_at());
            self.journal.tell(&format!("{host}: time {time:?}, hold {hold:?}, certified {certified:?}, left {left:?}"));
        }
    }

    pub(super) async fn await_protocol_4(&mut self, host: Host) -> Option<()> {
        self.step(host, "protocol 4 active", async |it| require(it.site.base.ledger.has_protocol_4()?, "it is older"))
            .await
    }

    /// Waits until the host's outbox is empty.
    pub(super) async fn drain(&mut self, host: Host) -> Option<()> {
        self.step(host, "outbox empty", async |it| {
            require(it.site.base.commands.outbox().waiting() == 0, "commands wait")?;
            it.sync().await
        })
        .await
    }

    /// Asks until the holder denies it. The oracles judge what leaves before.
    pub(super) async fn await_denial(&mut self, name: &'static str, door: Door) -> Option<()> {
        self.step(door.requester, name, |it| async move {
            let answer = it.ask_directly(door.patient, door.holder).await;
            require(matches!(answer, Fetched::Refused(RefusalCode::DENIED)), format!("{door:?}: {answer:?}"))
        })
        .await
    }

    pub(super) fn isolate(&mut self, side: &[Host], lasts_ms: u64) {
        let side = side.iter().copied().map(Who::Host).collect();
        self.begin(Timed { at_ms: now_ms(), lasts_ms, fault: Fault::Partition { side } });
    }
}

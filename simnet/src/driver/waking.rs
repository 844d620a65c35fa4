//! When a driver runs: its task wakes for events and for what is due; gossip, most of what ever happens, does not wait for
//! that. Whoever brings it steps the driver, which costs half as much.
//!
//! Not here: what a driver does when it runs ([`super`]).

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::StreamExt;
use futures::channel::mpsc;
use openraft::AsyncRuntime;
use openraft_rt_sim::{SimRuntime, SimSleep};
use tessera_consensus::{NodeId, UnixMillis, follow};

use super::{Driver, Event, Task};
use crate::clock::now_us;
use crate::network::{Content, Inbox, Packet};
use crate::runtime::{Life, lock};

/// How often a core node's certifier is told that time passed, as in the shipped program.
const TICK_MS: u64 = 50;
/// And where nothing was certified for [`CALM_MS`].
const CALM_TICK_MS: u64 = 250;
const CALM_MS: u64 = 1_000;
/// An idle node still notices a fault that begins, such as a flood.
const IDLE_TICK_MS: u64 = 1_000;

/// Where packets for a driver come in.
pub struct Inlet {
    pub driver: Weak<Mutex<Driver>>,
    pub life: Life,
    pub events: mpsc::UnboundedSender<Event>,
}

impl Inlet {
    /// Gossip may overtake what waits; nothing else may.
    pub fn take(&self, packet: Packet) {
        let driver = match packet.content {
            Content::Gossip { .. } if self.life.runs() => self.driver.upgrade(),
            _ => None,
        };
        match driver {
            Some(driver) => self.life.step(|| lock(&driver).take_at_once(packet)),
            // Fails only when this life is over.
            None => drop(self.events.unbounded_send(Event::Packet(packet))),
        }
    }
}

/// When a driver wakes without an event. It may ring too early, which does no harm: events come more often than it is due,
/// and each would need a new one.
#[derive(Default)]
struct Alarm(Option<Bell>);

struct Bell {
    rings_us: u64,
    sleep: SimSleep,
    /// It will wake the driver's task, and need not be looked at before.
    is_set: bool,
}

impl Alarm {
    /// Rings so long from now, milliseconds, at the latest; returns when it will.
    fn set(&mut self, pause_ms: u64) -> u64 {
        let pause_us = pause_ms * 1000;
        let latest_us = now_us() + pause_us;
        let bell = self.0.take().filter(|bell| bell.rings_us <= latest_us).unwrap_or_else(|| {
            let sleep = SimRuntime::sleep(Duration::from_micros(pause_us));
            Bell { rings_us: latest_us, sleep, is_set: false }
        });
        self.0.insert(bell).rings_us
    }

    /// The next event, or nothing when it rings.
    fn or_next<T>(&mut self, inbox: &mut Inbox<T>, context: &mut Context<'_>) -> Poll<Option<Option<T>>> {
        if let Poll::Ready(event) = inbox.poll_next_unpin(context) {
            return Poll::Ready(Some(event));
        }
        let Some(bell) = self.0.as_mut().filter(|bell| !bell.is_set || bell.rings_us <= now_us()) else {
            return Poll::Pending;
        };
        bell.is_set = true;
        Pin::new(&mut bell.sleep).poll(context).map(|()| {
            self.0 = None;
            None
        })
    }
}

impl Driver {
    /// The task of a driver, which ends with its inbox, or when the process ends by itself.
    pub async fn run(driver: Arc<Mutex<Self>>, mut inbox: Inbox<Event>) {
        let mut alarm = Alarm::default();
        let mut pause_ms = lock(&driver).begin();
        loop {
            lock(&driver).wakes_us = alarm.set(pause_ms);
            let event = poll_fn(|context| alarm.or_next(&mut inbox, context)).await;
            let driver = &mut *lock(&driver);
            match event {
                Some(Some(event)) => driver.handle(event),
                Some(None) => return,
                None => {}
            }
            while let Ok(event) = inbox.try_recv() {
                driver.handle(event);
            }
            if driver.has_ended.get() {
                driver.services().into_iter().for_each(|services| services.stop());
                return;
            }
            pause_ms = driver.catch_up();
        }
    }

    fn begin(&mut self) -> u64 {
        self.admit();
        let peers: Vec<NodeId> = self.others().map(|host| self.founding.identity(host).node).collect();
        for peer in peers {
            self.work(Task::Follow(follow::Input::PeerUp(peer)));
        }
        self.ticked = self.clock.steady();
        self.due(self.ticked).since(self.ticked).max(1)
    }

    /// Does what is due, and says in how many milliseconds the next will be.
    fn catch_up(&mut self) -> u64 {
        self.serve_awaiting();
        let (mut due, now) = (self.due(self.ticked), self.clock.steady());
        if now >= due {
            self.ticked = now;
            self.tick(now);
            due = self.due(now);
        }
        due.since(now).max(1)
    }

    fn take_at_once(&mut self, packet: Packet) {
        if self.has_ended.get() {
            return;
        }
        self.packet(packet);
        let wakes_us = now_us() + self.catch_up() * 1000;
        if self.has_ended.get() || wakes_us < self.wakes_us {
            // Fails only when this life is over.
            let _ = self.events.unbounded_send(Event::Sooner);
        }
    }

    /// When the parts must be told that time has passed. Who has nothing to do sleeps.
    fn due(&self, ticked: UnixMillis) -> UnixMillis {
        let retrieves = !self.retrievals.served.is_empty() || !self.retrievals.own.is_empty();
        let certifies = self.core.is_some() && ticked.since(self.certified_at) < CALM_MS;
        if certifies || self.health.has_failed() || self.health.floods() || retrieves {
            return ticked.plus_ms(TICK_MS);
        }
        let generator = match self.services() {
            Some(_) => ticked.plus_ms(IDLE_TICK_MS),
            None => self.origin.due_at().min(self.hospital.floor_due_at()),
        };
        let parts = [self.follower.due(ticked), generator];
        let calm = self.core.is_some().then(|| ticked.plus_ms(CALM_TICK_MS));
        let keys = self.asking.as_ref().map(|asking| asking.until);
        let awaited = self.lobby.awaited.iter().map(|awaited| awaited.until);
        parts.into_iter().chain(keys).chain(calm).chain(awaited).min().unwrap_or(ticked)
    }
}

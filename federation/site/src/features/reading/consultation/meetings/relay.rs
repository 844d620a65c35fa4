//! Relays the presenter's view through the case's owner, in memory and without the core.
//!
//! Signals go one way and may be lost. A watching browser causes a heartbeat, which the owner answers with the whole
//! scene. The owner checks each participant's access before it sends a scene, and a node shows a scene only to those
//! whom it lists. A removal therefore takes effect before the case's log has told of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use event_listener::Event;
use tessera_consensus::wire::encode;
use tessera_consensus::{NodeId, SiteId, UnixMillis, kernel};
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;

use super::was_restored;
use super::wire::{Command, Presence, Scene, Signal, View, Who};
use crate::features::consultation::log::book::expert_key;
use crate::features::consultation::wire::Source;
use crate::features::consultation::{Case, ConsultationError, Meetings, invalid};
use crate::ports::Peers;
use crate::{Caller, Result, lock};

const HEARTBEAT_MS: u64 = 2_000;
/// After this silence, a participant has left, and an owner is unreachable.
const SILENCE_MS: u64 = 10_000;
const VIEW_BYTES_MAX: usize = 16 * 1024;

/// A meeting as one participant may see it now.
pub struct Live {
    pub revision: u32,
    /// `None` while the owner is unreachable, or has not admitted the caller.
    pub scene: Option<Scene>,
}

#[derive(Default)]
struct Room {
    scene: Scene,
    revision: u32,
    /// When the owner last stated the scene.
    confirmed: Option<UnixMillis>,
    /// The last heartbeat of each participant: of all at the owner, and elsewhere of this node's.
    heard: BTreeMap<Who, (NodeId, UnixMillis)>,
    changed: Event,
}

/// The meetings that somebody is watching: at most one for each active case.
pub struct Rooms {
    rooms: Mutex<BTreeMap<ConsultationId, Room>>,
    peers: Arc<dyn Peers>,
}

impl Rooms {
    pub(crate) fn new(peers: Arc<dyn Peers>) -> Self {
        Self { rooms: Mutex::default(), peers }
    }

    fn with<T>(&self, id: ConsultationId, now: UnixMillis, work: impl FnOnce(&mut Room) -> T) -> T {
        let mut rooms = lock(&self.rooms);
        rooms.retain(|_, room| {
            room.heard.retain(|_, (_, at)| now.since(*at) < SILENCE_MS);
            !room.heard.is_empty()
        });
        work(rooms.entry(id).or_default())
    }
}

impl Room {
    /// Returns whether the scene has changed.
    fn confirm(&mut self, scene: Scene, now: UnixMillis) -> bool {
        let is_new = scene != self.scene;
        (self.scene, self.confirmed) = (scene, Some(now));
        if is_new {
            self.revision = self.revision.wrapping_add(1);
            self.changed.notify(usize::MAX);
        }
        is_new
    }

    fn shown_to(&self, who: &Who, now: UnixMillis) -> Live {
        let is_fresh = self.confirmed.is_some_and(|at| now.since(at) < SILENCE_MS);
        Live { revision: self.revision, scene: (is_fresh && self.scene.has(who)).then(|| self.scene.clone()) }
    }
}

impl Scene {
    fn has(&self, who: &Who) -> bool {
        self.present.iter().any(|it| it.who == *who)
    }

    fn keep(&mut self, stays: impl Fn(&Who) -> bool) {
        self.present.retain(|it| stays(&it.who));
        if self.presenter.as_ref().is_some_and(|it| !self.has(it)) {
            (self.presenter, self.view) = (None, None);
        }
    }

    fn hand_over(&mut self, to: Who) {
        self.present.iter_mut().for_each(|it| it.asks &= it.who != to);
        self.presenter = Some(to);
    }

    fn apply(&mut self, who: Who, is_host: bool, command: Command) {
        let is_presenter = self.presenter.as_ref() == Some(&who);
        match (command, self.present.iter().position(|it| it.who == who)) {
            (Command::Heartbeat { has_images }, None) => self.present.push(Presence { who, has_images, asks: false }),
            (Command::Heartbeat { has_images }, Some(at)) => self.present[at].has_images = has_images,
            (Command::Leave, _) => self.keep(|it| *it != who),
            (Command::Ask, Some(_)) if self.presenter.is_none() => self.hand_over(who),
            (Command::Ask, Some(at)) => self.present[at].asks = !is_presenter,
            (Command::HandOver(to), _) if (is_presenter || is_host) && self.has(&to) => self.hand_over(to),
            (Command::Show(view), _) if is_presenter => self.view = Some(view),
            _ => {}
        }
    }
}

fn is_of(case: &Case, view: &View) -> bool {
    let is_listed =
        |uid: &String| case.state.studies.iter().any(|it| it.uid.as_str() == uid && it.source != Source::Withdrawn);
    view.studies.iter().all(is_listed) && encode(view).len() <= VIEW_BYTES_MAX
}

impl Meetings {
    /// The case, if the caller has joined its meeting, which the attendance and the audit trail then show.
    fn joined(&self, caller: &Caller, id: &str) -> Result<Arc<Case>> {
        let case = self.cases.find(caller, id)?;
        let meeting = &case.state.meeting;
        let has_joined = meeting.is_open && case.seat_of(caller).is_some_and(|it| meeting.has_joined(&it.offer.expert));
        if has_joined { Ok(case) } else { Err(ConsultationError::NotAllowed("join").into()) }
    }

    /// Keeps the caller present, and returns the scene. If it is still that of `after`, waits briefly for another.
    pub async fn watch_meeting(&self, caller: &Caller, id: &str, after: Option<u32>) -> Result<Live> {
        let (case, who, now) =
            (self.joined(caller, id)?, expert_key(&caller.site, &caller.user), self.runtime.monotonic());
        let is_due = self.rooms.with(case.id(), now, |room| {
            let is_due = after.is_none() || room.heard.get(&who).is_none_or(|(_, at)| now.since(*at) >= HEARTBEAT_MS);
            room.heard.extend(is_due.then(|| (who.clone(), (self.ledger.node(), now))));
            is_due
        });
        if is_due {
            self.steer_meeting(
                caller,
                id,
                Command::Heartbeat { has_images: self.images.is_here(caller, case.state.study())? },
            )?;
        }
        let changed = self.rooms.with(case.id(), now, |it| (after == Some(it.revision)).then(|| it.changed.listen()));
        if let Some(changed) = changed {
            self.runtime.timeout(Duration::from_millis(HEARTBEAT_MS), changed).await;
            self.joined(caller, id)?;
        }
        let now = self.runtime.monotonic();
        Ok(self.rooms.with(case.id(), now, |room| room.shown_to(&who, now)))
    }

    /// Passes a command to the owner. The next scene shows its effect.
    pub fn steer_meeting(&self, caller: &Caller, id: &str, command: Command) -> Result<()> {
        let (case, who) = (self.joined(caller, id)?, expert_key(&caller.site, &caller.user));
        let command = match command {
            Command::Show(view) if !is_of(&case, &view) => {
                return Err(invalid("view", "a view shows only this case's studies, in at most 16 KiB"));
            }
            Command::HandOver((site, user)) => Command::HandOver(expert_key(&site, &user)),
            other => other,
        };
        if case.is_own() {
            self.relay(&case, self.ledger.node(), who, command);
        } else if let Some(owner) = self.ledger.node_of(case.state.owner())? {
            self.rooms.peers.signal(owner.join.node_id(), Signal::ToOwner(case.id(), who, command).to_bytes());
        }
        Ok(())
    }

    /// Takes a signal from the node that the transport has authenticated. One that it may not send is dropped.
    pub fn take_signal(&self, from: NodeId, bytes: &[u8]) -> Result<()> {
        let Ok(signal) = Signal::from_bytes(bytes) else { return Ok(()) };
        let (Signal::ToOwner(id, ..) | Signal::FromOwner(id, _)) = &signal;
        let Some(case) = self.book.get(id)? else { return Ok(()) };
        let sender = kernel::node(self.ledger.state(), &from)?;
        let represents = |site: &SiteId| sender.as_ref().is_some_and(|it| it.is_active() && it.represents(site));
        match signal {
            Signal::ToOwner(_, (site, user), command) if case.is_own() && represents(&site) => {
                self.relay(&case, from, expert_key(&site, &user), command);
            }
            Signal::FromOwner(id, scene) if !case.is_own() && represents(case.state.owner()) => {
                let now = self.runtime.monotonic();
                self.rooms.with(id, now, |room| room.confirm(scene, now));
            }
            _ => {}
        }
        Ok(())
    }

    /// At the owner: applies a command, and sends the scene to the nodes of those who are present.
    fn relay(&self, case: &Case, from: NodeId, who: Who, command: Command) {
        let (state, now) = (&case.state, self.runtime.monotonic());
        let is_admitted = |(site, user): &Who| {
            state.meeting.is_open
                && !case.record.is_outlined_for(state, site)
                && state.participant(site, user).is_some_and(|it| !was_restored(&self.store, it))
        };
        if !is_admitted(&who) {
            return;
        }
        // Sending under the lock keeps the scenes in order.
        self.rooms.with(case.id(), now, |room| {
            let (is_heartbeat, is_host) = (matches!(command, Command::Heartbeat { .. }), who.0 == *state.owner());
            room.heard.extend(is_heartbeat.then(|| (who.clone(), (from, now))));
            let mut scene = room.scene.clone();
            scene.keep(|it| room.heard.contains_key(it) && is_admitted(it));
            scene.apply(who, is_host, command);
            scene.view.take_if(|it| !is_of(case, it));
            let nodes =
                BTreeSet::from_iter(scene.present.iter().filter_map(|it| room.heard.get(&it.who)).map(|it| it.0));
            let bytes = Signal::FromOwner(case.id(), scene.clone()).to_bytes();
            let is_new = room.confirm(scene, now);
            for node in nodes.into_iter().filter(|it| *it != self.ledger.node() && (is_new || *it == from)) {
                self.rooms.peers.signal(node, bytes.clone());
            }
        });
    }
}

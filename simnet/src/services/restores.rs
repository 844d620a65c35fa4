//! Restores from backup: what must outlast one, and the operator who confirms it.
//!
//! The restriction journal always outlasts the disk, in turn as the original and as a copy that needs confirmation. Of
//! cases and reviews, a fact must outlast it if either party still has it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use tessera_consensus::UnixMillis;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{ReviewMessage, SiteRequest, Topic};
use tessera_site::Result;
use tessera_site::features::consultation::wire::{Body, CaseMessage};
use tessera_site::store::{JournalFiles, MemoryFiles};
use tessera_storage::engine::Batch;

use super::consultation_checks::text_of;
use super::continuous::Copying;
use super::{NOTES, Services};
use crate::clock::true_time;
use crate::network::Host;
use crate::runtime::NodeRuntime;

const RESTORES_SEEN: &[u8] = b"restores seen";
const CONFIRMATION_PAUSE: Duration = Duration::from_secs(1);
/// The facts that have no text of their own.
pub(super) const EXISTS: &str = "";
pub(super) const CANCELLED: &str = "cancelled";

/// The ID of a case or an assignment, and a text that was written in it.
pub(super) type Fact = ([u8; 16], String);

#[derive(Default)]
struct Machine {
    journal: Arc<MemoryFiles>,
    backed_up: UnixMillis,
    restores: u32,
    copy: Copying,
    /// What is durable on its disk, and since when.
    facts: BTreeMap<Fact, UnixMillis>,
}

#[derive(Default)]
pub(super) struct Restores(BTreeMap<Host, Machine>);

impl Restores {
    fn of(&mut self, host: Host) -> &mut Machine {
        self.0.entry(host).or_default()
    }

    pub fn back_up(&mut self, host: Host) {
        if self.copy(host).running.is_none() {
            self.of(host).backed_up = true_time();
        }
    }

    pub fn copy(&mut self, host: Host) -> &mut Copying {
        &mut self.of(host).copy
    }

    pub fn restore(&mut self, host: Host) {
        let machine = self.of(host);
        machine.restores += 1;
        machine.facts.retain(|_, since| *since < machine.backed_up);
        if (machine.restores + u32::from(host.0)).is_multiple_of(2) {
            machine.journal.set_complete(false).expect("it is in memory");
        }
    }

    pub fn count(&mut self, host: Host) -> u32 {
        self.of(host).restores
    }
}

impl Services {
    /// Gives the site its journal, and tells it of a restore, as the node's process does.
    pub(super) fn open_journal(&self) -> Result<()> {
        let journal = self.witness.casebook().restores.of(self.host).journal.clone();
        let (restores, mut batch) = (self.witness.casebook().restores.count(self.host), Batch::new());
        let seen = self.site.base.catalogue.view().get(NOTES, RESTORES_SEEN)?;
        let was_restored = restores > 0 && seen.is_none_or(|seen| seen != restores.to_be_bytes());
        let replayed = self.witness.casebook().restores.copy(self.host).replayed.clone();
        match replayed.filter(|_| was_restored) {
            Some((log, promised)) => {
                self.site.restrictions().open_replayed(Some(journal), log)?;
                self.check_copied(promised)?;
            }
            None => self.site.restrictions().open(Some(journal), was_restored)?,
        }
        if was_restored {
            batch.put(NOTES, RESTORES_SEEN, restores.to_be_bytes());
            self.site.base.store.submit(batch)?;
        }
        Ok(())
    }

    pub(super) async fn confirm_restore(self: Arc<Self>) {
        while self.site.base.store.restored().is_some_and(|it| it.is_waiting) {
            NodeRuntime::sleep(CONFIRMATION_PAUSE).await;
            match self.site.restrictions().confirm(&self.caller(), "simulated").await {
                Ok(()) => self.note("restore confirmed"),
                Err(error) => self.judge(&error),
            }
        }
    }

    /// Notes a fact that is durable at this hospital.
    pub(super) fn hold(&self, id: &[u8; 16], text: &str) {
        self.witness.casebook().restores.of(self.host).facts.entry((*id, text.into())).or_insert_with(true_time);
    }

    /// Whether a fact is on the disk of one of these hospitals, and that one is still a member.
    pub(super) fn survives(&self, hosts: impl IntoIterator<Item = Host>, id: &[u8; 16], text: &str) -> bool {
        let mut members = hosts.into_iter().filter(|host| *host == self.host || !self.world.truth.is_expelled(*host));
        members.any(|host| self.witness.casebook().restores.of(host).facts.contains_key(&(*id, text.into())))
    }

    /// Notes the facts in a message that this hospital has confirmed.
    pub(super) fn hold_delivered(&self, request: &SiteRequest) {
        let SiteRequest::Deliver(message) = request else { return };
        if message.topic == Topic::PEER_REVIEW {
            match ReviewMessage::from_bytes(&message.body).expect("the site's own message") {
                ReviewMessage::Assigned(terms) => self.hold(terms.id.as_bytes(), EXISTS),
                ReviewMessage::Cancelled(id) => self.hold(id.as_bytes(), CANCELLED),
                ReviewMessage::Found(id, it) => self.hold(id.as_bytes(), &it.problem),
                ReviewMessage::Rectified(id, it) => self.hold(id.as_bytes(), &it.action),
                ReviewMessage::Declined(_) => {}
            }
        } else if message.topic == Topic::CONSULTATION {
            let CaseMessage { case, body } = CaseMessage::from_bytes(&message.body).expect("the site's own message");
            match body {
                // A case cannot be rebuilt from its outline.
                Body::Entries { from: 0, entries } if !entries[0].begins_outline() => {
                    self.hold(case.as_bytes(), EXISTS)
                }
                Body::Step(entry) => text_of(&entry).into_iter().for_each(|text| self.hold(case.as_bytes(), text)),
                _ => {}
            }
        }
    }
}

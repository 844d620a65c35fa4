//! What the status shows of the ledger, the core and the peers.

use tessera_api::status::PeerShown;
use tessera_base::locked;
use tessera_base::time::monotonic;
use tessera_consensus::clock::ClockError;
use tessera_consensus::kernel;
use tessera_consensus::wire::v1::Role;
use tessera_federation::machine;
use tessera_federation::wire::v4;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::core::CoreHandle;
use crate::member::Member;

/// An idle core certifies every few seconds; after so long without it, something is wrong.
pub const CERTIFICATE_LATE_MS: u64 = 15_000;

impl Member {
    pub fn coded_divergence_warnings(&self) -> Vec<Message> {
        let disagreement = self.disagreement.coded(self.replica.certified_size().0, monotonic().0);
        self.divergence.get().cloned().into_iter().chain(disagreement).collect()
    }

    in_english!(divergence_warnings(&self) -> Vec<String> = coded_divergence_warnings);

    pub fn coded_peer_fault_warnings(&self) -> anyhow::Result<Vec<Message>> {
        Ok(self.network.coded_fault_warnings().into_iter().chain(self.conviction_sentences()?).collect())
    }

    in_english!(peer_fault_warnings(&self) -> anyhow::Result<Vec<String>> = coded_peer_fault_warnings);

    pub fn coded_seat_warning(&self) -> anyhow::Result<Option<Message>> {
        if let Some(why) = self.seat_lost() {
            return Ok(Some(message!("this core node is no longer a voter ({why}): it neither votes nor signs")));
        }
        let (core, settled) = (self.replica.core()?, *self.settled.borrow());
        let is_left_out = core.member(&self.node).is_some() && settled.epoch == core.epoch() && !settled.votes;
        Ok(is_left_out.then(|| {
            "the other core nodes moved on without this node: it follows the ledger until it has caught up. If this \
             persists, run `tessera promote` here to make it a voter again"
                .into()
        }))
    }

    in_english!(seat_warning(&self) -> anyhow::Result<Option<String>> = coded_seat_warning);

    /// Until when this node applies no new entries, if it has stopped.
    pub fn coded_ledger_pause(&self) -> Option<Message> {
        let raft_waits = self.core().as_ref().and_then(CoreHandle::waits_for_room);
        let raft_waits = raft_waits.map(|why| message!("until disk space is freed: {why}"));
        raft_waits.or_else(|| self.ledger_waits.coded(monotonic().0))
    }

    in_english!(ledger_pause(&self) -> Option<String> = coded_ledger_pause);

    fn is_clock_disputed(&self) -> bool {
        let clock = &self.site.base.clock;
        clock.ahead_ms().is_some() || clock.trusted().is_err_and(|it| it != ClockError::Unconfirmed)
    }

    pub fn coded_ledger_warning(&self, caught_up: bool, age_ms: Option<u64>, outbox_pending: u64) -> Option<Message> {
        if let Some(why) = self.coded_ledger_pause() {
            Some(message!("ledger updates are paused {why}. Reads continue"))
        } else if let Some((here, all)) = *locked(&self.arriving) {
            Some(message!(
                "downloading a ledger snapshot from other members ({here} of {all} entries): registration is paused; \
                 ingest continues"
            ))
        } else if self.is_clock_disputed() && (!caught_up || age_ms.is_none_or(|it| it > CERTIFICATE_LATE_MS)) {
            // The age is measured by that clock, so it says nothing about the core.
            Some(message!(
                "until this machine and the federation agree on the time, other hospitals may be refused images and \
                 registration may wait; ingest and local reads continue. See `tessera clock`"
            ))
        } else if !caught_up {
            Some("not caught up with the federation yet: registration is paused; ingest and reads continue".into())
        } else {
            let age_s = age_ms.filter(|age_ms| *age_ms > CERTIFICATE_LATE_MS)? / 1000;
            let late = message!(
                "nothing was certified for {age_s} s: the core is unreachable or has no quorum, so registration is \
                 paused ({outbox_pending} commands in the outbox will be submitted when it is back); ingest and reads \
                 continue"
            );
            let refusal = (age_ms > Some(self.ledger().domain().freshness_limit_ms))
                .then(|| message!("Other hospitals are refused images, unless a contract or an emergency allows them"));
            Some(Message::join([late].into_iter().chain(refusal), ". "))
        }
    }

    in_english!(
        ledger_warning(&self, caught_up: bool, age_ms: Option<u64>, outbox_pending: u64) -> Option<String>
            = coded_ledger_warning
    );

    pub fn present_role(&self) -> anyhow::Result<Role> {
        Ok(kernel::node(self.replica.view(), &self.node)?.map_or(self.role, |record| record.role))
    }

    pub fn peers_shown(&self) -> anyhow::Result<Vec<PeerShown>> {
        let connected = self.peers().map(|peers| peers.connected()).unwrap_or_default();
        let nodes = kernel::nodes(self.replica.view())?;
        let shown = nodes.into_iter().filter(|node| node.is_active()).map(|node| {
            let id = node.join.node_id();
            Ok(PeerShown {
                node: id.short(),
                name: node.join.join.name.clone(),
                sites: node.sites().map(|site| self.ledger().name_or(&site.id, &site.legal_name)).collect(),
                site_ids: node.sites().map(|site| site.id.to_string()).collect(),
                addresses: self.peer_addresses(&node)?,
                role: node.role.into(),
                connected: id == self.node || connected.contains(&id),
            })
        });
        shown.collect()
    }

    pub fn entries_by_kind(&self) -> anyhow::Result<Vec<(String, u64)>> {
        let counts = machine::counts(self.replica.view())?;
        Ok(counts
            .into_iter()
            .map(|(kind, count)| (v4::kind_name(kind).unwrap_or("kernel").to_owned(), count))
            .collect())
    }
}

#[cfg(test)]
impl Member {
    /// The status warnings about other nodes: a diverging ledger first, then their faults.
    pub fn accusations(&self) -> Vec<String> {
        self.divergence.get().map(ToString::to_string).into_iter().chain(self.network.fault_warnings()).collect()
    }
}

//! The relays of a node that nobody can dial: who they are, and how the operator sees them.
//!
//! The configuration names members; which nodes these are the ledger says, and may say later. Waiting there, and telling the
//! others, is the network's matter (`federation/src/net/`).

use tessera_api::status::{CarriedShown, RelayShown, RelayState};
use tessera_consensus::{NodeId, kernel};
use tessera_federation::net::Reservation;

use crate::member::Member;

impl Member {
    /// The relays that the configuration names, with their nodes if they are active members.
    fn named_relays(&self) -> anyhow::Result<Vec<(&str, Option<NodeId>)>> {
        if self.config.peer.relays.is_empty() {
            return Ok(Vec::new());
        }
        let nodes = kernel::nodes(self.replica.view())?;
        let node_of = |name: &str| {
            let mut active = nodes.iter().filter(|node| node.is_active());
            active.find(|node| node.join.join.name == name).map(|node| node.join.node_id())
        };
        Ok(self.config.peer.relays.iter().map(|name| (name.as_str(), node_of(name))).collect())
    }

    /// Waits at them from now on.
    pub async fn wait_at_relays(&self) -> anyhow::Result<()> {
        let relays = self.named_relays()?.into_iter().filter_map(|(_, node)| node).filter(|node| *node != self.node);
        Ok(self.peers()?.net().set_relays(relays.collect()).await?)
    }

    pub fn relays_shown(&self) -> anyhow::Result<Vec<RelayShown>> {
        let reservations = self.peers().map(|peers| peers.net().reservations()).unwrap_or_default();
        let shown = |(name, node): (&str, Option<NodeId>)| {
            let reservation = reservations.iter().find(|(relay, _)| Some(*relay) == node).map(|(_, how)| how);
            let (state, why) = match reservation {
                None => (
                    RelayState::Failed,
                    "no other active member has that name: `tessera members` lists them".to_owned(),
                ),
                Some(Reservation::Held) => (RelayState::Held, String::new()),
                Some(Reservation::Spare) => (RelayState::Spare, String::new()),
                Some(Reservation::NoRelay) => {
                    let why = "it is not a relay: its operator must set carries = true under [peer]";
                    (RelayState::Failed, why.to_owned())
                }
                Some(Reservation::Failed(why)) => (RelayState::Failed, why.clone()),
            };
            RelayShown { name: name.to_owned(), state, why }
        };
        Ok(self.named_relays()?.into_iter().map(shown).collect())
    }

    /// What this node carries for others, if it is a relay.
    pub fn carried_shown(&self) -> Option<CarriedShown> {
        let (members, circuits) = self.peers().ok()?.net().relay_load()?;
        Some(CarriedShown { members, circuits })
    }

    /// Said when the operator named relays, and nobody can reach this node by any.
    pub fn relays_sentence(&self) -> anyhow::Result<Option<String>> {
        let relays = self.relays_shown()?;
        let is_cut_off = !relays.is_empty() && relays.iter().all(|relay| relay.state == RelayState::Failed);
        Ok(is_cut_off.then(|| {
            "none of this node's relays is available: hospitals that are not connected to this node cannot fetch from \
             it. Run `tessera doctor` for details"
                .into()
        }))
    }
}

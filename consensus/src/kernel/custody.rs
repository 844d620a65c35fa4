//! The core's decision to hold the domain's keys in shares, and the nodes that those keys depend on (protocol 3).
//!
//! The domain does the sharing and lists the custodians. The kernel only refuses to shut out one who is needed.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_storage::engine::EngineError;

use super::{DOMAIN, Rejection, Standing, StateRead, core, encode, gates, key, node, nodes};
use crate::ids::NodeId;
use crate::state::Transaction;
use crate::wire::v1::Role;

const FIRST_PROTOCOL: u32 = 3;
/// With fewer seats, the loss of one would lose the keys.
pub const SEATS_MIN: usize = 3;
const CUSTODIANS: [u8; 2] = [DOMAIN, b'U'];

/// The nodes that have a share of a key, and how many of them it takes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Custodians {
    pub nodes: Vec<NodeId>,
    pub needed: usize,
}

/// Whether the core has approved shared keys, or the federation was founded with them.
pub fn is_approved(state: &(impl StateRead + ?Sized)) -> Result<bool, EngineError> {
    Ok(state.read(&key(&[b"K"]))?.is_some() || state.read(&CUSTODIANS)?.is_some())
}

/// Each different set of custodians that some key has.
pub fn custodians(state: &(impl StateRead + ?Sized)) -> Result<Vec<Custodians>, EngineError> {
    Ok(state.value(&CUSTODIANS)?.unwrap_or_default())
}

pub fn set_custodians(all: &BTreeSet<Custodians>, state: &mut Transaction<'_>) {
    state.put(CUSTODIANS, encode(all));
}

pub(super) fn approve(state: &mut Transaction<'_>) {
    state.put(key(&[b"K"]), encode(&true));
}

pub(super) fn obstacle(state: &(impl StateRead + ?Sized)) -> Result<Option<Rejection>, EngineError> {
    let is_possible = gates::protocol(state)? >= FIRST_PROTOCOL
        && core(state)?.seats.len() >= SEATS_MIN
        && are_writers_upgraded(state)?;
    Ok(if is_approved(state)? { Some(Rejection::NO_CHANGE) } else { (!is_possible).then_some(Rejection::CANNOT_SHARE) })
}

/// An earlier release would go on writing under the founding's keys, where no reader looks any more.
fn are_writers_upgraded(state: &(impl StateRead + ?Sized)) -> Result<bool, EngineError> {
    for record in nodes(state)?.iter().filter(|it| it.standing != Standing::Removed && it.role != Role::Observer) {
        if gates::known_by(state, &record.join.node_id())? < FIRST_PROTOCOL {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether some key would have too few active custodians without this node.
pub(super) fn is_needed(state: &(impl StateRead + ?Sized), leaving: &NodeId) -> Result<bool, EngineError> {
    for Custodians { nodes, needed } in custodians(state)?.into_iter().filter(|it| it.nodes.contains(leaving)) {
        let mut left = 0;
        for other in nodes.iter().filter(|other| *other != leaving) {
            left += usize::from(node(state, other)?.is_some_and(|record| record.is_active()));
        }
        if left < needed {
            return Ok(true);
        }
    }
    Ok(false)
}

//! Who broke its word, by an entry that proves it ([`crate::evidence`]).
//!
//! Any node may bring evidence, and the machine checks it as everybody else can: it believes nobody's word. Nothing follows
//! from it by itself. The operators of the core decide whether a node is suspended, or leaves the core, for the cause may be a
//! copied machine as well as a lie.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{EngineError, KeyBytes};

use super::{Entry, Rejection, StateRead, Verdict, encode, epochs, key, node, node_bytes, own};
use crate::evidence::{Breach, Evidence};
use crate::ids::{FederationId, LedgerIndex, NodeId};
use crate::state::Transaction;

/// A bound for listing them: two for each node.
const CONVICTIONS_MAX: usize = 2 * super::NODES_MAX;

/// What a node was convicted of first, and the entry that has the evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conviction {
    pub node: NodeId,
    pub breach: Breach,
    pub index: LedgerIndex,
}

fn conviction_key(node: &NodeId, breach: Breach) -> KeyBytes {
    key(&[b"b", &node_bytes(node), &encode(&breach)])
}

/// Whether a node was convicted of that, and by which entry.
pub fn conviction(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    breach: Breach,
) -> Result<Option<Conviction>, EngineError> {
    state.value(&conviction_key(node, breach))
}

/// The entry that convicted whom this evidence accuses, of the same.
pub fn convicted_at(state: &(impl StateRead + ?Sized), public: &[u8]) -> Result<Option<LedgerIndex>, EngineError> {
    let Ok(evidence) = Evidence::from_bytes(public) else { return Ok(None) };
    Ok(conviction(state, &evidence.accused(), evidence.breach())?.map(|conviction| conviction.index))
}

/// All of them, in the order of their nodes.
pub fn convictions(state: &(impl StateRead + ?Sized)) -> Result<Vec<Conviction>, EngineError> {
    Ok(state.read_prefix(&key(&[b"b"]), CONVICTIONS_MAX)?.iter().map(|(_, value)| own(value)).collect())
}

/// Applies an entry that brings evidence.
pub(super) fn convict(
    federation: FederationId,
    entry: &Entry<'_>,
    state: &mut Transaction<'_>,
) -> Result<Verdict, EngineError> {
    let Ok(evidence) = Evidence::from_bytes(&entry.body.public) else {
        return Ok(Verdict::Rejected(Rejection::MALFORMED));
    };
    let (accused, breach) = (evidence.accused(), evidence.breach());
    let Some(record) = node(state, &accused)? else { return Ok(Verdict::Rejected(Rejection::NO_SUCH_NODE)) };
    if conviction(state, &accused, breach)?.is_some() {
        return Ok(Verdict::Rejected(Rejection::NO_CHANGE));
    }
    let core = match evidence.epoch() {
        Some(epoch) => epochs::record(state, epoch)?,
        None => None,
    };
    if evidence.verify(federation, &record, core.as_ref()).is_err() {
        return Ok(Verdict::Rejected(Rejection::NO_EVIDENCE));
    }
    let conviction = Conviction { node: accused, breach, index: entry.index };
    state.put(conviction_key(&accused, breach), encode(&conviction));
    Ok(Verdict::Applied)
}

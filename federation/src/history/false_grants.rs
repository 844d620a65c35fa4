//! Ends the grants whose expiry was computed from a false time. Denials are never affected.

use tessera_consensus::kernel::rewinds;
use tessera_consensus::{LedgerIndex, UnixMillis};
use tessera_policy::ConsentDecision;
use tessera_storage::engine::{EngineError, View};

use crate::wire::v1::ConsentDetails;

/// A node refuses to record a grant long before its clock is this far ahead of the core's.
const AHEAD_MS_MAX: u64 = 300_000;

/// The entry that counts as the revocation of the consent at `index`, which the core dated `entered`.
pub(super) fn ended_by(
    view: &dyn View,
    (index, entered): (LedgerIndex, UnixMillis),
    details: &ConsentDetails,
) -> Result<Option<LedgerIndex>, EngineError> {
    if details.terms.decision() == ConsentDecision::Deny || details.terms.not_after().is_none() {
        return Ok(None);
    }
    // It waited in an outbox until after the rewind.
    if details.recorded_at.since(entered) > AHEAD_MS_MAX && entered < rewinds::highest(view)? {
        return Ok(Some(index));
    }
    Ok(rewinds::refuting(view, index, details.recorded_at)?.map(|it| it.entry))
}

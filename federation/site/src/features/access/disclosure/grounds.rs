//! What a retrieval rests on: the requester's reference in the request, and the holder's record of its decision.

use serde::{Deserialize, Serialize};
use tessera_federation::retrieve::wire::v1::Basis;
use tessera_federation::wire::v2::DocumentVersion;
use tessera_federation::{AssignmentId, BreakGlassId, ConsultationId};
use tessera_policy::{BasisKind, Level};

use crate::features::encounters::EncounterId;

const ENCOUNTER: &str = "encounter:";
const CASE: &str = "break-glass:";
const ASSIGNMENT: &str = "review:";
const CONSULTATION: &str = "consultation:";

pub(super) fn in_encounter(id: EncounterId) -> Basis {
    Basis { encounter: Some(format!("{ENCOUNTER}{id}")), ..Basis::default() }
}

pub(super) fn in_case(id: BreakGlassId) -> Basis {
    Basis { encounter: Some(format!("{CASE}{id}")), ..Basis::default() }
}

pub(super) fn in_assignment(id: AssignmentId) -> Basis {
    Basis { encounter: Some(format!("{ASSIGNMENT}{id}")), ..Basis::default() }
}

pub(super) fn named_assignment(basis: &Basis) -> Option<AssignmentId> {
    basis.encounter.as_ref()?.strip_prefix(ASSIGNMENT)?.parse().ok()
}

pub(super) fn in_consultation(id: ConsultationId) -> Basis {
    Basis { encounter: Some(format!("{CONSULTATION}{id}")), ..Basis::default() }
}

pub(super) fn named_consultation(basis: &Basis) -> Option<ConsultationId> {
    basis.encounter.as_ref()?.strip_prefix(CONSULTATION)?.parse().ok()
}

pub(super) fn names_encounter(basis: &Basis) -> bool {
    basis.encounter.as_ref().is_some_and(|reference| reference.starts_with(ENCOUNTER))
}

pub(super) fn named_case(basis: &Basis) -> Option<BreakGlassId> {
    basis.encounter.as_ref()?.strip_prefix(CASE)?.parse().ok()
}

/// Stored with each disclosure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Grounds {
    /// The rules that allowed it, at every level.
    pub basis: Vec<tessera_policy::Basis>,
    pub versions: Vec<DocumentVersion>,
}

impl Grounds {
    /// The main basis: an emergency if there was one, or else consent before anything else.
    pub fn kind(&self) -> BasisKind {
        let kinds = self.basis.iter().filter(|basis| basis.level == Level::Federation).map(|basis| basis.kind);
        kinds.min_by_key(|kind| (*kind != BasisKind::BreakGlass, *kind)).unwrap_or(BasisKind::Agreed)
    }
}

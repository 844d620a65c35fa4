//! What a retrieval rests on: the requester's reference to an encounter, a case or an assignment.

use tessera_federation::retrieve::wire::v1::Basis;
use tessera_federation::{AssignmentId, BreakGlassId, ConsultationId};

use crate::features::encounter_book::EncounterId;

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

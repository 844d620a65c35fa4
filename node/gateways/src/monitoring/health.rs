//! The readiness checks. They read no records, so a load balancer may ask as often as it likes.

use tessera_consensus::clock::ClockError;
use tessera_consensus::kernel;

use crate::member::Member;
use crate::member::status::CERTIFICATE_LATE_MS;

pub struct Check {
    pub name: &'static str,
    /// Only work with other hospitals depends on it.
    pub is_federated: bool,
    pub passes: bool,
}

/// A node that has not heard from the core yet has nothing against its clock.
pub fn is_clock_trusted(member: &Member) -> bool {
    let clock = &member.site.base.clock;
    matches!(clock.trusted(), Ok(_) | Err(ClockError::Unconfirmed)) && clock.ahead_ms().is_none()
}

pub fn checks(member: &Member, is_stopping: bool) -> [Check; 6] {
    let (clock, record) = (&member.site.base.clock, kernel::node(member.replica.view(), &member.node));
    let is_fresh = clock.freshness_ms().is_some_and(|age_ms| age_ms <= CERTIFICATE_LATE_MS);
    [
        ("running", false, !is_stopping),
        ("storage", false, member.archive.check_alive().is_ok()),
        ("disk", false, member.archive.pixels().check_room().is_ok()),
        ("membership", true, record.is_ok_and(|record| record.is_some_and(|record| record.is_active()))),
        ("clock", true, is_clock_trusted(member)),
        ("ledger", true, member.ledger().progress().caught_up && is_fresh && member.ledger_pause().is_none()),
    ]
    .map(|(name, is_federated, passes)| Check { name, is_federated, passes })
}

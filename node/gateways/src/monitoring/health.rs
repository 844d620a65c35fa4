//! The readiness checks. They read no records, so a load balancer may ask as often as it likes.

use tessera_consensus::kernel;
use tessera_member::Member;
use tessera_member::status::CERTIFICATE_LATE_MS;
use tessera_member::voters::is_clock_trusted;

pub struct Check {
    pub name: &'static str,
    /// Only work with other hospitals depends on it.
    pub is_federated: bool,
    pub passes: bool,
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

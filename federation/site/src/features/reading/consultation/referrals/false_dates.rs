//! Ends a referral's sharing on time although its letter or result bears a false, future date.
//!
//! Both sites keep those records unchanged, so the holder notes when it first saw the date in the future.

use tessera_consensus::UnixMillis;
use tessera_consensus::kernel::rewinds;
use tessera_federation::ConsultationId;

use super::wire::Referral;
use super::{Referrals, Side, State};
use crate::Result;
use crate::store::tables;

tables! {
    /// Referral: its false dates, each with the milliseconds by which it was ahead.
    FALSE_REFERRAL_DATES: Table<ConsultationId, Vec<(UnixMillis, u64)>> {
        number: 517, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Referral, restore: Backup, correction: Impersonal, deletion: With(|referral: &Referral| [referral.id()]),
    }
}

impl Referrals {
    /// Whether a side's studies are still shared only because of a false date.
    pub(super) fn is_shared_too_long(&self, referral: &Referral, side: Side) -> Result<bool> {
        let began = match side {
            Side::Sender => Some(referral.letter().at),
            Side::Receiver => referral.newest(State::Completed).map(|it| it.at),
        };
        let was_rewound = rewinds::highest(self.cases.ledger.state())?.0 > 0;
        let Some(began) = began.filter(|_| was_rewound) else { return Ok(false) };
        Ok(!referral.is_sharing(side, self.clock.now().plus_ms(self.date_error_ms(&referral.id(), began)?)))
    }

    /// How far the date was ahead when this was first asked.
    pub(crate) fn date_error_ms(&self, id: &ConsultationId, date: UnixMillis) -> Result<u64> {
        let mut noted = FALSE_REFERRAL_DATES.get(&self.cases.store, id)?.unwrap_or_default();
        if self.clock.is_future(date) && noted.iter().all(|it| it.0 != date) {
            noted.push((date, date.since(self.clock.now())));
            FALSE_REFERRAL_DATES.write(&self.cases.store, id, &noted)?;
        }
        Ok(noted.iter().find(|it| it.0 == date).map_or(0, |it| it.1))
    }
}

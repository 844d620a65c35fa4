//! Dates back the orders that were placed or changed, and the studies that arrived, while the clock was ahead.

use tessera_clinical::Day;
use tessera_consensus::UnixMillis;

use super::plan::LIFETIME_DAYS;
use super::{Order, Orders};
use crate::catalogue::studies_by_date;
use crate::clock::FUTURE_MS;
use crate::{DAY_MS, Result};

/// More than any retry waits.
const DUE_MS_MAX: u64 = 3 * 3_600_000;
/// The study dates around today, by the scanners' clocks, that an open order can have.
const STUDY_DAYS: i32 = 2;
const STUDIES_MAX: usize = 50_000;

/// No right clock can have given the order a later expiry, in any time zone.
fn latest_expiry(order: &Order, now: UnixMillis) -> UnixMillis {
    let days = Day::parse(&order.details.scheduled_date).map_or(0, |it| it.since(Day::at(now.0, 0)).max(0));
    now.plus_ms((u64::from(days.unsigned_abs()) + LIFETIME_DAYS + 2) * DAY_MS)
}

impl Orders {
    /// Without this, their checks would wait for the false date, and they would stay on the worklist until then.
    pub(crate) fn correct_false_dates(&self) -> Result<()> {
        let now = self.book.now();
        let is_misplaced = |it: &Order| it.placed.since(now) > FUTURE_MS;
        let is_false =
            |it: &Order| is_misplaced(it) || it.due.since(now) > DUE_MS_MAX || it.expires > latest_expiry(it, now);
        for order in self.book.all(is_false) {
            let ((today, time), (placed_on, placed_at)) = (self.local_time(now)?, self.local_time(order.placed)?);
            self.book.update(order.id, |it| {
                // These are the defaults for a request without an appointment.
                if is_misplaced(it)
                    && it.details.scheduled_date == placed_on.compact()
                    && it.details.scheduled_time == placed_at
                {
                    (it.details.scheduled_date, it.details.scheduled_time) = (today.compact(), time);
                }
                (it.placed, it.due, it.first_day) = (it.placed.min(now), it.due.min(now), it.first_day.min(today));
                it.expires = it.expires.min(latest_expiry(it, now));
            })?;
        }
        Ok(())
    }

    /// Without this, they would match no order by their day. A study precedes the orders that are dated back
    /// after it: if it had followed one, it would be matched already. It reads every study of five days.
    pub(crate) fn correct_false_arrivals(&self) -> Result<()> {
        let now = self.book.now().0;
        let [from, to] = [-STUDY_DAYS, STUDY_DAYS].map(|days| Day::at(now, 0).plus(days).compact());
        for (_, uid) in studies_by_date(self.catalogue.view(), &from, &to, STUDIES_MAX)? {
            self.catalogue.date_back(&uid, now + FUTURE_MS, now.saturating_sub(1))?;
        }
        Ok(())
    }
}

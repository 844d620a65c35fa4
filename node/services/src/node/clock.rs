//! Shows the clock's state, and takes the operator's confirmation in local time.

use tessera_api::clock::{ClockApi, ClockConfirmation, ClockState, ClockStatus};
use tessera_api::{Error, Result};
use tessera_base::time::rfc3339;
use tessera_consensus::UnixMillis;
use tessera_consensus::clock::{ClockError, ConfirmError};
use tessera_site::message;
use tessera_site::text::Message;
use time::format_description::well_known::Rfc3339;
use time::macros::format_description;
use time::{OffsetDateTime, PrimitiveDateTime, UtcOffset};

use super::Context;

/// A confirmed jump beyond this is more likely a mistake than an outage.
const LONG_JUMP_S: u64 = 10 * 86_400;

impl ClockApi for Context {
    async fn clock_status(&self) -> Result<ClockStatus> {
        let (clock, zone) = (&self.site().base.clock, self.site().orders.utc_offset_hours()?);
        let mut status = ClockStatus::default();
        status.state = match (clock.hold(), clock.trusted()) {
            (Some(hold), _) if hold.remaining_ms.is_some() => ClockState::Waiting,
            (Some(_), _) => ClockState::Held,
            (None, Err(ClockError::Unconfirmed)) => ClockState::Unconfirmed,
            (None, Ok(_)) if clock.ahead_ms().is_none() => ClockState::Trusted,
            (None, _) => ClockState::Wrong,
        };
        status.can_confirm =
            status.state != ClockState::Trusted && !matches!(clock.trusted(), Err(ClockError::Behind { .. }));
        (status.machine_time, status.utc_offset_hours) = (local(clock.wall(), zone), zone);
        status.known_time = clock.last_known().map(|time| local(time, zone));
        status.warnings = self.operations.coded_clock_warnings();
        Ok(status)
    }

    async fn confirm_clock(&self, body: ClockConfirmation) -> Result<ClockStatus> {
        self.require_single_site()?;
        let zone = self.site().orders.utc_offset_hours()?;
        let stated = parse(&body.time, zone)
            .ok_or_else(|| Error::refused(message!("write the date and the time like 2026-12-31 14:05")))?;
        let clock = &self.site().base.clock;
        let jump = clock.last_known().and_then(|known| jump_warning(clock.wall().since(known) / 1000));
        match self.site().confirm_time(&self.caller, stated).await? {
            Ok(()) => {
                let mut status = self.clock_status().await?;
                status.warnings.extend(jump);
                Ok(status)
            }
            Err(ConfirmError::BeforeKnown { .. }) => Err(Error::refused(message!(
                "not confirmed: this node has already seen a later time. Set the clock; if it is right, see `tessera \
                 recovery rewind`"
            ))),
            Err(_) => Err(Error::refused(message!(
                "not confirmed: the machine's clock is more than 3 minutes from your time. Set the clock"
            ))),
        }
    }
}

fn jump_warning(jump_s: u64) -> Option<Message> {
    (jump_s > LONG_JUMP_S).then(|| {
        message!(
            "you have confirmed a jump of {} days. If that is a mistake, stop the node and correct the clock now. If \
             the core has already certified that time, its nodes undo it with `tessera recovery rewind`",
            (jump_s + 43_200) / 86_400
        )
    })
}

pub(super) fn local(time: UnixMillis, zone: i8) -> String {
    let shifted = rfc3339(time.0.saturating_add_signed(i64::from(zone) * 3_600_000)).replace('T', " ");
    format!("{shifted:.16} UTC{zone:+}")
}

fn parse(text: &str, zone: i8) -> Option<UnixMillis> {
    // A Chinese input method types a full-width colon.
    let text = text.trim().replace('：', ":").replace('/', "-");
    let format = format_description!(
        version = 2,
        "[year]-[month padding:none]-[day padding:none] [hour padding:none]:[minute][optional [:[second]]]"
    );
    let time = match PrimitiveDateTime::parse(&text, &format) {
        Ok(local) => local.assume_offset(UtcOffset::from_hms(zone, 0, 0).ok()?),
        Err(_) => OffsetDateTime::parse(&text, &Rfc3339).ok()?,
    };
    u64::try_from(time.unix_timestamp()).ok().map(UnixMillis::from_seconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_jump_is_stated_with_its_remedy() {
        assert_eq!(jump_warning(LONG_JUMP_S), None);
        let told = jump_warning(31_535_999).unwrap().chinese();
        assert!(told.contains("365 天") && told.contains("recovery rewind"), "{told}");
    }

    #[test]
    fn a_time_without_an_offset_is_local() {
        for text in ["2027-01-01 04:05", " 2027/1/1 4：05\n", "2027-01-01 04:05:30", "2026-12-31T20:05:00Z"] {
            assert_eq!(parse(text, 8).map(|time| local(time, 8)).as_deref(), Some("2027-01-01 04:05 UTC+8"), "{text}");
        }
        assert_eq!(["", "14:05", "2027-01-01", "2027-02-30 04:05"].map(|text| parse(text, 8)), [None; 4]);
    }
}

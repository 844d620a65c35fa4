//! Decides when tallies are sent. No count may have a part in that.

use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::{Lane, UnixMillis};

use super::{Audience, Tallies};
use crate::catalogue::feed::Follower;
use crate::retry::{Round, retry_on_error};
use crate::{DAY_MS, Result};

const INTERVAL_MS_MIN: u64 = 1_000;
const RETRY_PAUSE: Duration = Duration::from_secs(600);
/// A node whose certificate is older than this lags. It gets as long again to catch up before its tally says so.
const LAG_MS: u64 = 600_000;
/// It also lags with more uncounted changes than this, which a regulator would take for understated studies.
const UNCOUNTED_MAX: u64 = 2;
/// How often the regulators and their scopes are compared.
const AUDIENCE_CHECK_MS: u64 = 5_000;

/// The circumstances of the last tally. Times are monotonic.
#[derive(Default)]
struct Schedule {
    period: Option<u64>,
    /// With only this node's sites, so that a core node sends no tally for each new member.
    audience: Audience,
    checked: UnixMillis,
    was_lagging: bool,
    lagging_since: Option<UnixMillis>,
    /// The tally lies before this position in the outbox.
    queued_until: u64,
}

impl Tallies {
    /// Looks at the time with each certificate, so a node that is cut off makes no tallies.
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        let mut schedule = Schedule::default();
        loop {
            let advanced = self.ledger.on_advance();
            match retry_on_error(self.send_if_due(&mut schedule).await, "tallies")? {
                Round::Done => advanced.await,
                Round::Retry => self.runtime.sleep(RETRY_PAUSE).await,
            }
        }
    }

    async fn send_if_due(self: &Arc<Self>, last: &mut Schedule) -> Result<()> {
        let (now, tick, outbox) = (self.clock.now(), self.runtime.monotonic(), self.commands.outbox());
        let is_lagging = now.since(self.ledger.certified_at().unwrap_or_default()) > LAG_MS
            || self.catalogue.feed.backlog(Follower::Examinations)? > UNCOUNTED_MAX;
        last.lagging_since = is_lagging.then_some(last.lagging_since.unwrap_or(tick));
        let period = Some(now.0 / (self.figures.tally_interval_ms)().unwrap_or(DAY_MS).max(INTERVAL_MS_MIN));
        let is_due = last.period != period || (last.was_lagging && !is_lagging);
        if (!is_due && tick.since(last.checked) < AUDIENCE_CHECK_MS)
            || last.lagging_since.is_some_and(|since| tick.since(since) < LAG_MS)
            || outbox.oldest(Lane::Bulk).is_some_and(|oldest| oldest < last.queued_until)
        {
            return Ok(());
        }
        let mut audience = self.audience()?;
        audience.values_mut().for_each(|sites| sites.retain(|_, is_own| *is_own));
        if !audience.is_empty() && (is_due || audience != last.audience) {
            let this = self.clone();
            self.runtime.offload(move || this.send()).await?;
            let waiting = outbox.waiting();
            last.queued_until = outbox.oldest(Lane::Bulk).map_or(0, |oldest| oldest + waiting);
            last.was_lagging = is_lagging;
        }
        (last.period, last.audience, last.checked) = (period, audience, tick);
        Ok(())
    }
}

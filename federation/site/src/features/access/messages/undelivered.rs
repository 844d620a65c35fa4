//! Lists the messages that were rejected or cannot be delivered, and repeats the rejected ones.

use std::time::Duration;

use strum::IntoStaticStr;
use tessera_federation::wire::v2::Topic;

use super::{Messages, Queued};
use crate::retry::{Backoff, ROUND_PAUSE, retry_on_error};
use crate::store::Prefix;
use crate::{DAY_MS, Result, lock};

/// A shorter outage, such as a restart, raises no alert.
const OUTAGE_MS: u64 = 60_000;
/// After this a message that is rejected, or whose recipient has left, raises no alert. It stays listed.
const ABANDONED_MS: u64 = 30 * DAY_MS;
const REJECTED_PAUSE_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Failure {
    Unreachable,
    Rejected,
    /// The recipient's release does not know the topic.
    OldRelease,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Undelivered {
    pub message: Queued,
    pub failure: Failure,
    pub raises_alert: bool,
}

impl Messages {
    pub fn rejected(&self) -> Result<Vec<Queued>> {
        self.stored(Prefix::RejectedMessages)
    }

    fn is_recent(&self, message: &Queued) -> bool {
        self.clock.now().since(message.since) < ABANDONED_MS
    }

    /// The messages whose delivery has failed, oldest first. A restored site's requests are in [`Self::unanswered`].
    pub fn undelivered(&self) -> Result<Vec<Undelivered>> {
        let rejected =
            |message| Undelivered { raises_alert: self.is_recent(&message), message, failure: Failure::Rejected };
        let mut all = Vec::from_iter(self.rejected()?.into_iter().map(rejected));
        for message in self.queued()?.into_iter().filter(|it| it.topic() != Topic::RESTORED) {
            let to = message.recipient();
            let (failure, raises_alert) = match self.failing_for_ms(to) {
                Some(ms) => {
                    (Failure::Unreachable, ms >= OUTAGE_MS && (self.is_recent(&message) || self.ledger.knows_site(to)?))
                }
                None if lock(&self.unsupported).contains(&(to.clone(), message.topic())) => (Failure::OldRelease, true),
                None => continue,
            };
            all.push(Undelivered { message, failure, raises_alert });
        }
        all.sort_by_key(|it| (it.message.since, it.message.order));
        Ok(all)
    }

    pub(super) async fn run_rejected(&self) -> Result<()> {
        let mut backoff = Backoff::new(ROUND_PAUSE, REJECTED_PAUSE_MAX);
        loop {
            if !self.repeat_rejected().await? {
                self.retry_rejected.fired().await;
            } else if self.runtime.timeout(backoff.next_pause(), self.retry_rejected.fired()).await.is_none() {
                continue;
            }
            backoff.reset();
            self.runtime.sleep(ROUND_PAUSE).await;
        }
    }

    /// Returns whether there was anything to repeat.
    pub(crate) async fn repeat_rejected(&self) -> Result<bool> {
        let mut rejected = self.rejected()?;
        rejected.retain(|it| self.is_recent(it));
        for it in &rejected {
            retry_on_error(self.deliver(it).await.map(drop), "a rejected message")?;
        }
        Ok(!rejected.is_empty())
    }
}

//! Lists the messages that were rejected or cannot be delivered, and repeats the rejected ones.

use std::sync::Arc;

use strum::IntoStaticStr;
use tessera_federation::wire::v2::Topic;

use super::{Messages, NODE_RESTORED, Queued};
use crate::delivery::Outcome;
use crate::text::Message;
use crate::{DAY_MS, Result, lock, message};

/// A shorter outage, such as a restart, raises no alert.
const OUTAGE_MS: u64 = 60_000;
/// After this a message that is rejected, or whose recipient is not active, raises no alert. It stays listed.
const ABANDONED_MS: u64 = 30 * DAY_MS;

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
        let mut all = self.rejections.stored()?;
        all.sort_by_key(|it| it.order);
        Ok(all)
    }

    pub(super) fn is_recent(&self, message: &Queued) -> bool {
        self.clock.now().since(message.since) < ABANDONED_MS
    }

    /// The messages whose delivery has failed, oldest first. A restored site's requests are in [`Self::unanswered`].
    pub fn undelivered(&self) -> Result<Vec<Undelivered>> {
        let rejected =
            |message| Undelivered { raises_alert: self.is_recent(&message), message, failure: Failure::Rejected };
        let mut all = Vec::from_iter(self.rejected()?.into_iter().map(rejected));
        for message in self.queued()?.into_iter().filter(|it| !matches!(it.topic(), Topic::RESTORED | NODE_RESTORED)) {
            let to = message.recipient();
            let (failure, raises_alert) = match self.failing_for_ms(to) {
                Some(_) if message.topic() != Topic::RECALL && self.ledger.has_departed(to)? => {
                    (Failure::Unreachable, false)
                }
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

    /// Why a message got no answer.
    pub(super) fn silence(&self, queued: &Queued) -> Result<Message> {
        let to = queued.recipient();
        if !self.ledger.has_departed(to)? {
            return Ok(message!("the site {to} does not answer"));
        }
        let name = self.ledger.site_name(to);
        Ok(if queued.topic() == Topic::RECALL {
            message!("{name} has left the federation and gets no recall: tell it by telephone")
        } else {
            message!("{name} has left the federation. No action is needed: its messages are dropped after 30 days")
        })
    }

    /// Whether every queued message is for a hospital that has left, and none is a recent recall.
    pub fn only_await_departed(&self) -> Result<bool> {
        for it in self.queued()? {
            if !self.ledger.has_departed(it.recipient())? || (it.topic() == Topic::RECALL && self.is_recent(&it)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) async fn repeat(&self, rejected: Arc<Queued>) -> Result<Outcome> {
        if self.is_recent(&rejected) { self.attempt(rejected).await } else { Ok(Outcome::Abandoned) }
    }

    /// Returns whether there was anything to repeat.
    #[cfg(test)]
    pub(crate) async fn repeat_rejected(&self) -> Result<bool> {
        self.rejections.round(|_| true, |it| self.repeat(it)).await
    }
}

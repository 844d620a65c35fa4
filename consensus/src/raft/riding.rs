//! A new commit index travels with the next entries, where these come soon.
//!
//! openraft sends it to each follower at once, in a message of its own, and what is written meanwhile waits for the answer to that:
//! with one writer every record would cost two round trips. Here such a message waits for [`WAIT`], and is left out when the next
//! one says the same and more. Nor does each message with entries bring a new one: who applies several entries together does less
//! than with each alone.
//!
//! A follower that the majority did without gets what follows together, after [`GATHERS`]: one message and one sync for many
//! entries. When it is needed after all, a commit waits so much longer, once.

use std::pin::pin;
use std::time::Duration;

use futures::future::Either;
use futures::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, OptionalSend};

use super::types::{LogEntry, LogId, TypeConfig, submissions};

/// Followers apply, and sign, what is committed so much later where nothing more is written.
const WAIT: Duration = Duration::from_millis(5);

/// While entries are sent, followers learn at most so often what is committed.
const TOLD_EVERY: Duration = Duration::from_millis(10);

/// Between messages to a follower that nobody waits for.
const GATHERS: Duration = Duration::from_millis(40);

type Request<Rt> = AppendEntriesRequest<TypeConfig<Rt>>;

/// What a follower knows to be committed.
struct Told<Rt: AsyncRuntime> {
    at: Option<Rt::Instant>,
    commit: Option<LogId>,
    /// The newest entry that it must know to be committed: by it others are judged.
    needed: Option<LogId>,
    /// The last message brought it up to date, with entries that were committed without it.
    is_spare: bool,
}

impl<Rt: AsyncRuntime> Told<Rt> {
    /// What `next` says to be committed: nothing new where that can wait.
    fn tell(&mut self, next: &Request<Rt>) -> Option<LogId> {
        let (now, needed) = (TypeConfig::<Rt>::now(), next.entries.iter().rfind(|entry| concerns_members(entry)));
        self.needed = needed.map(|entry| entry.log_id).or(self.needed);
        let is_new = |first: &LogEntry| next.leader_commit < Some(first.log_id);
        let can_wait = next.entries.first().is_some_and(is_new) && self.commit >= self.needed;
        let reaches_commit = next.entries.last().is_some_and(|last| next.leader_commit <= Some(last.log_id));
        self.is_spare = reaches_commit && !next.entries.first().is_some_and(is_new);
        if !can_wait || self.at.is_none_or(|at| now >= at + TOLD_EVERY) {
            (self.at, self.commit) = (Some(now), next.leader_commit);
        }
        self.commit
    }
}

/// Whether it may change who writes, and with which keys.
fn concerns_members(entry: &LogEntry) -> bool {
    submissions(entry).iter().any(|submission| submission.command.body.kind.is_kernel())
}

/// The same requests, without those that the next one makes needless.
pub(super) fn with_entries<Rt, S>(requests: S) -> impl Stream<Item = Request<Rt>> + OptionalSend + Unpin + 'static
where
    Rt: AsyncRuntime,
    S: Stream<Item = Request<Rt>> + OptionalSend + Unpin + 'static,
{
    // The first one of a stream asks how far the follower is: nothing was sent before it.
    let sent: Option<Option<LogId>> = None;
    let told = Told::<Rt> { at: None, commit: None, needed: None, is_spare: false };
    Box::pin(futures::stream::unfold((requests.fuse(), sent, told), |(mut requests, sent, mut told)| async move {
        if told.is_spare {
            Rt::sleep(GATHERS).await;
        }
        let mut next = requests.next().await?;
        let says_little = |next: &Request<Rt>| next.entries.is_empty() && sent == Some(next.prev_log_id);
        if says_little(&next) {
            let mut wait = pin!(Rt::sleep(WAIT));
            while says_little(&next) {
                match futures::future::select(requests.next(), wait.as_mut()).await {
                    Either::Left((Some(later), _)) => next = later,
                    Either::Left((None, _)) | Either::Right(_) => break,
                }
            }
        }
        let last = next.entries.last().map(|entry| entry.log_id).or(next.prev_log_id);
        next.leader_commit = told.tell(&next);
        Some((next, (requests, Some(last), told)))
    }))
}

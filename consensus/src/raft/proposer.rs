//! From commands to batches: the task of a core node that proposes while it leads.
//!
//! Invariants:
//! 1. One task proposes, under one leadership at a time (`with_leader`), each batch naming the one before it, and only
//!    once that one is in the log: openraft refuses a write while the leader's lease is over and takes the next one
//!    when it holds again. So the chain has no gap although up to [`PIPELINE_MAX`] batches are on their way at once.
//! 2. It begins only when the first entry of its own leadership is applied: then the state knows all that earlier
//!    leaders took, and nothing is proposed twice.
//! 3. When a batch fails, all that waits is given back to its submitters. Commands apply once however often they
//!    are sent. It goes on when all is applied that lay in the log then.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;

use futures::channel::{mpsc, oneshot};
use futures::future::Either;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::impls::OneshotResponder;
use openraft::metrics::RaftServerMetrics;
use openraft::raft::ClientWriteResult;
use openraft::{AsyncRuntime, Raft, RaftMetrics};

use super::Dates;
use super::aside::{Aside, let_others_run};
use super::gathering::{Gathering, Offer};
use super::intake::{Intake, Proposed, SubmitError, SubmitResult, answer};
use super::log_store::{LogStore, Tip};
use super::state_machine::StateMachine;
use super::types::{LeaderId, LogId, RaftId, TypeConfig};
use crate::ids::{Lane, NodeId};
use crate::kernel;
use crate::replica::judging::Judging;
use crate::replica::{CheckError, Replica};
use crate::wire::v1::Submission;

/// Batches on their way at once. Two keep the disk busy; more would only make batches smaller.
pub const PIPELINE_MAX: usize = 2;
/// Commands of each lane between the submitters and the proposing task.
const CHANNEL_MAX: usize = 4096;

/// Hands commands to the proposing task. Clones hand to the same.
#[derive(Clone)]
pub struct Submitter {
    urgent: mpsc::Sender<Offer>,
    bulk: mpsc::Sender<Offer>,
}

impl Submitter {
    /// Submits in this order; one answer for each, in the same order.
    pub async fn submit(&self, submissions: Vec<Submission>) -> Vec<SubmitResult> {
        let Self { mut urgent, mut bulk } = self.clone();
        let answers: Vec<_> = submissions
            .into_iter()
            .map(|submission| {
                let (waiter, result) = oneshot::channel();
                let sender = match submission.command.body.stream.lane {
                    Lane::Urgent => &mut urgent,
                    Lane::Bulk => &mut bulk,
                };
                match sender.try_send((submission, waiter)) {
                    Ok(()) => Either::Left(result),
                    Err(full) if full.is_full() => Either::Right(SubmitError::Overloaded),
                    Err(_) => Either::Right(SubmitError::Stopped("it is shutting down".into())),
                }
            })
            .collect();
        let mut results = Vec::with_capacity(answers.len());
        for pending in answers {
            results.push(match pending {
                Either::Left(result) => {
                    result.await.unwrap_or_else(|_| Err(SubmitError::Stopped("it is shutting down".into())))
                }
                Either::Right(error) => Err(error),
            });
        }
        results
    }
}

type Answer<Rt> =
    <<Rt as AsyncRuntime>::Oneshot as openraft::async_runtime::Oneshot>::Receiver<ClientWriteResult<TypeConfig<Rt>>>;

type Watching<Rt, T> = <<Rt as AsyncRuntime>::Watch as openraft::async_runtime::watch::Watch>::Receiver<T>;

/// What tells of this node's standing.
struct Watches<Rt: AsyncRuntime> {
    /// Changes with everything that Raft does: several times with each batch.
    progress: Watching<Rt, RaftMetrics<TypeConfig<Rt>>>,
    /// Changes seldom. Ends with Raft, as the other does.
    leadership: Watching<Rt, RaftServerMetrics<TypeConfig<Rt>>>,
}

impl<Rt: AsyncRuntime> Watches<Rt> {
    /// `false` when Raft has stopped.
    async fn changed(&mut self, is_awaited: bool) -> bool {
        match is_awaited {
            true => self.progress.changed().await.is_ok(),
            false => self.leadership.changed().await.is_ok(),
        }
    }
}

/// The proposing task's own state.
pub struct Proposer<Rt: AsyncRuntime> {
    me: NodeId,
    raft: Raft<TypeConfig<Rt>, StateMachine>,
    log: LogStore,
    replica: Arc<Replica>,
    dates: Dates,
    aside: Aside,
    offers: Gathering<Rt>,
    intake: Intake,
    /// The leadership that all of `on_their_way` belongs to.
    leadership: Option<LeaderId>,
    tip: Option<Tip>,
    on_their_way: VecDeque<(Proposed, Answer<Rt>)>,
    /// The log's end when proposals were last given back: they may lie in it, and take effect yet.
    given_back: Option<LogId>,
}

/// What the task wakes up for.
enum Event<Rt: AsyncRuntime> {
    /// `None` when nobody can submit any more.
    Offers(Option<Vec<Offer>>),
    /// `None` when Raft has stopped.
    Answer(Option<ClientWriteResult<TypeConfig<Rt>>>),
    /// `false` when Raft has stopped.
    Standing(bool),
}

/// The answer to the oldest batch on its way; never, when there is none.
async fn next_answer<Rt: AsyncRuntime>(
    on_their_way: &mut VecDeque<(Proposed, Answer<Rt>)>,
) -> Option<ClientWriteResult<TypeConfig<Rt>>> {
    match on_their_way.front_mut() {
        Some((_, answer)) => answer.await.ok(),
        None => std::future::pending().await,
    }
}

/// What this node may do now.
enum Standing {
    Leads(LeaderId),
    /// Has not yet applied all that others may have taken, or that it gave back itself.
    Preparing,
    Follows(Option<RaftId>),
}

impl<Rt: AsyncRuntime> Proposer<Rt> {
    /// The task, to be run with [`Proposer::run`], and the way to it.
    pub fn new(
        me: NodeId,
        raft: Raft<TypeConfig<Rt>, StateMachine>,
        log: LogStore,
        replica: Arc<Replica>,
        dates: Dates,
        aside: Aside,
    ) -> (Self, Submitter) {
        let ((urgent, urgent_offers), (bulk, bulk_offers)) = (mpsc::channel(CHANNEL_MAX), mpsc::channel(CHANNEL_MAX));
        let offers = Gathering::new(urgent_offers, bulk_offers);
        let (intake, on_their_way) = (Intake::default(), VecDeque::new());
        let (leadership, tip, given_back) = (None, None, None);
        let this =
            Self { me, raft, log, replica, dates, aside, offers, intake, leadership, tip, on_their_way, given_back };
        (this, Submitter { urgent, bulk })
    }

    /// Runs until every [`Submitter`] is gone or Raft has stopped.
    pub async fn run(mut self) {
        let mut watches = Watches { progress: self.raft.metrics(), leadership: self.raft.server_metrics() };
        loop {
            match self.turn(&mut watches).await {
                Ok(true) => {}
                Ok(false) => return,
                Err(error) => {
                    self.give_up(&error);
                    if matches!(error, SubmitError::Stopped(_)) {
                        tracing::info!(%error, "proposer stopped");
                        return;
                    }
                    tracing::warn!(%error, "proposals failed and were returned to their submitters");
                }
            }
        }
    }

    /// One step: propose what waits, then wait for whatever comes first. `false` when nobody can submit any more.
    async fn turn(&mut self, watches: &mut Watches<Rt>) -> Result<bool, SubmitError> {
        self.propose_waiting().await?;
        // Then this node was elected, and may not propose yet. Otherwise the answers to what is on its way tell enough.
        let is_awaited = !self.intake.is_empty() && self.on_their_way.len() < PIPELINE_MAX;
        let on_their_way = self.on_their_way.iter().map(|(proposed, _)| proposed.batch.batch().submissions.len());
        let event = {
            let standing = pin!(watches.changed(is_awaited));
            let offered = pin!(self.offers.next(on_their_way.sum()));
            let answered = pin!(next_answer(&mut self.on_their_way));
            let either = futures::future::select(answered, offered);
            match futures::future::select(either, standing).await {
                Either::Left((Either::Right((offers, _)), _)) => Event::Offers(offers),
                Either::Left((Either::Left((answer, _)), _)) => Event::Answer(answer),
                Either::Right((changed, _)) => Event::Standing(changed),
            }
        };
        let stopped = || SubmitError::Stopped("Raft has stopped".into());
        match event {
            Event::Offers(None) => return Ok(false),
            Event::Offers(Some(offers)) => {
                let standing = loop {
                    match self.standing() {
                        // By a state that lacks what earlier leaders left, no command can be judged.
                        Standing::Preparing if watches.changed(true).await => {}
                        Standing::Preparing => return Err(stopped()),
                        standing => break standing,
                    }
                };
                let aside = self.aside.for_these(offers.iter().map(|(submission, _)| submission));
                aside.run(|| self.take_all(offers, &standing));
                let_others_run().await;
            }
            Event::Answer(answer) => self.applied(answer.ok_or_else(stopped)?)?,
            Event::Standing(true) => {}
            Event::Standing(false) => return Err(stopped()),
        }
        Ok(true)
    }

    fn take_all(&mut self, offers: Vec<Offer>, standing: &Standing) {
        let replica = self.replica.clone();
        let judging = replica.judging();
        if !matches!(standing, Standing::Follows(_)) {
            // What the ledger can't be read for is found again where each is checked.
            drop(judging.verify_ahead(offers.iter().map(|(submission, _)| &submission.command)));
        }
        offers.into_iter().for_each(|offer| self.take(offer, standing, &judging));
    }

    fn take(&mut self, (submission, waiter): Offer, standing: &Standing, judging: &Judging<'_>) {
        if let Standing::Follows(leader) = standing {
            return answer(waiter, Err(SubmitError::NotLeader { leader: *leader }));
        }
        let origin = match judging.check(&submission) {
            Ok(origin) => origin,
            Err(error) => return answer(waiter, refusal(error)),
        };
        let Some(now) = (self.dates)() else { return answer(waiter, Err(SubmitError::ClockUnsure)) };
        let applied = kernel::stream_record(judging.state(), &submission.command.body.stream);
        match applied.and_then(|applied| Ok((applied, kernel::time(judging.state())?.max(now)))) {
            Ok((applied, now)) => self.intake.offer(submission, applied, origin.quota, now, waiter),
            Err(error) => answer(waiter, Err(SubmitError::Stopped(error.to_string()))),
        }
    }

    fn standing(&self) -> Standing {
        // Not while the leader is asked for: that looks at the same, and would wait for a writer that waits for this.
        let applied = self.raft.metrics().borrow_watched().last_applied;
        match self.raft.as_leader() {
            Ok(leader)
                if applied.is_some_and(|id| id.leader_id == *leader.leader_id()) && applied >= self.given_back =>
            {
                Standing::Leads(*leader.leader_id())
            }
            Ok(_) => Standing::Preparing,
            Err(forward) => Standing::Follows(forward.leader_id),
        }
    }

    async fn propose_waiting(&mut self) -> Result<(), SubmitError> {
        while self.on_their_way.len() < PIPELINE_MAX && !self.intake.is_empty() {
            let leader = match self.standing() {
                Standing::Leads(leader) => leader,
                Standing::Preparing => return Ok(()),
                Standing::Follows(_) => return Err(SubmitError::LeaderChanged),
            };
            if self.leadership != Some(leader) && !self.on_their_way.is_empty() {
                return Err(SubmitError::LeaderChanged);
            }
            if self.on_their_way.is_empty() {
                (self.leadership, self.tip) = (Some(leader), self.log.tip());
            }
            let Some(tip) = self.tip else {
                return Err(SubmitError::Stopped("the log's latest batch is unknown to this node".into()));
            };
            let now = (self.dates)().ok_or(SubmitError::ClockUnsure)?;
            let Some(proposed) = self.intake.propose(tip, now, self.me) else { return Ok(()) };
            let next = Tip::of(&proposed.batch);
            self.tip = Some(next);
            let (responder, mut answer) = OneshotResponder::new_pair();
            let in_log = self.log.await_batch(next.hash);
            let write = self.raft.write(proposed.batch.clone()).with_leader(leader).responder(responder);
            write.await.map_err(|error| SubmitError::Stopped(error.to_string()))?;
            match futures::future::select(in_log, &mut answer).await {
                Either::Left((Ok(()), _)) => self.on_their_way.push_back((proposed, answer)),
                // Not written; what else waits is sent again with it.
                Either::Right((Ok(_), _)) => return Err(SubmitError::LeaderChanged),
                Either::Left((Err(_), _)) | Either::Right((Err(_), _)) => {
                    return Err(SubmitError::Stopped("Raft has stopped".into()));
                }
            }
        }
        Ok(())
    }

    fn applied(&mut self, written: ClientWriteResult<TypeConfig<Rt>>) -> Result<(), SubmitError> {
        let Some((proposed, _)) = self.on_their_way.pop_front() else { return Ok(()) };
        match written {
            Ok(response) => {
                self.intake.complete(proposed, &response.data);
                Ok(())
            }
            Err(error) => {
                tracing::info!(%error, "a batch was not committed during this leader's term");
                Err(SubmitError::LeaderChanged)
            }
        }
    }

    fn give_up(&mut self, error: &SubmitError) {
        self.on_their_way.clear();
        (self.leadership, self.tip, self.given_back) = (None, None, self.log.last_log_id());
        self.intake.fail_all(error);
    }
}

/// What a failed check means to the submitter: a repeat gets its receipt again.
fn refusal(error: CheckError) -> SubmitResult {
    Err(match error {
        CheckError::AlreadyApplied { index, outcome } => {
            return Ok(super::intake::CommandReceipt { index, outcome });
        }
        CheckError::Refused(refusal) => SubmitError::Refused(refusal),
        CheckError::Conflict { applied, .. } => SubmitError::Conflict { applied },
        CheckError::Decode(error) => SubmitError::Malformed(error.to_string()),
        CheckError::Engine(error) => SubmitError::Stopped(error.to_string()),
        CheckError::Replica(error) => SubmitError::Stopped(error.to_string()),
    })
}

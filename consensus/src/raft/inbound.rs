//! The receiving side of Raft's network: bytes of a core node whose identity the connection proved, to openraft and
//! back. Every check that openraft does not make stands here or in [`super::admission`].
//!
//! AppendEntries are judged and handed over one at a time, on a task of their own: a caller that goes away half-way
//! cannot let the next one be judged against a log that is about to change. Heartbeats do not wait in that line, and of
//! each sender only few messages do: each may be large, and a disk that hangs lets none through.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use futures::lock::Mutex;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, TransferLeaderRequest, VoteRequest};
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, Raft, SnapshotMeta};

use super::WallClock;
use super::admission::{self, Checked, Circumstances, SnapshotRefusal, Verdict, term_jump};
use super::aside::{Aside, let_others_run};
use super::log_store::{LogError, LogStore, TipAt, Waits};
use super::network::{Method, PeerBook};
use super::state_machine::{Standing, StateMachine};
use super::types::{CoreNode, LogId, RaftId, TypeConfig, Vote, submissions};
use super::wire::{Append, AppendReply, SnapshotCall, Transfer, VoteCall, VoteReply};
use crate::ids::{NodeId, UnixMillis};
use crate::kernel::epochs;
use crate::replica::Replica;
use crate::wire::DecodeError;
use crate::wire::v1::Submission;

/// Why a peer's call was not answered.
#[derive(Debug, thiserror::Error)]
pub enum InboundError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("{sender} sent a message that only {named} may send")]
    NotTheSender { sender: RaftId, named: RaftId },
    #[error("a candidate's term is {ahead} above the highest that elections could have reached")]
    TermJump { ahead: u64 },
    #[error(transparent)]
    Snapshot(#[from] SnapshotRefusal),
    #[error("this node's disk is full; it takes no part in Raft until space is freed")]
    Waits,
    #[error("{0} messages from that core node are already waiting for this node's disk")]
    Busy(usize),
    #[error("Raft has stopped on this node: {0}")]
    Stopped(String),
    #[error("not a Raft request")]
    OtherMethod,
}

/// Messages of one core node that wait for their turn. An honest leader sends the next when it gave up the one before.
const WAITING_MAX: usize = 2;

/// Those who wait for their turn, by the sender.
#[derive(Default)]
struct Line {
    turn: Mutex<()>,
    waiting: std::sync::Mutex<BTreeMap<RaftId, usize>>,
}

/// A place in the line, given back when dropped.
struct Place(Arc<Line>, RaftId);

impl Place {
    fn take(line: &Arc<Line>, sender: RaftId) -> Result<Self, InboundError> {
        let mut waiting = line.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let count = waiting.entry(sender).or_default();
        if *count == WAITING_MAX {
            return Err(InboundError::Busy(*count));
        }
        *count += 1;
        Ok(Self(line.clone(), sender))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut waiting = self.0.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.entry(self.1).and_modify(|count| *count -= 1);
    }
}

/// Answers the other core nodes. Clones answer for the same node.
pub struct Inbound<Rt: AsyncRuntime> {
    raft: Raft<TypeConfig<Rt>, StateMachine>,
    judge: Arc<Judge>,
    line: Arc<Line>,
    book: PeerBook,
    aside: Aside,
}

impl<Rt: AsyncRuntime> Clone for Inbound<Rt> {
    fn clone(&self) -> Self {
        let (raft, judge) = (self.raft.clone(), self.judge.clone());
        Self { raft, judge, line: self.line.clone(), book: self.book.clone(), aside: self.aside }
    }
}

/// The node's own part of the circumstances.
pub(super) struct Judge {
    log: LogStore,
    replica: Arc<Replica>,
    seats: BTreeMap<RaftId, NodeId>,
    clock: WallClock,
}

impl Judge {
    pub fn new(log: LogStore, replica: Arc<Replica>, members: &BTreeMap<RaftId, CoreNode>, clock: WallClock) -> Self {
        Self { log, replica, seats: members.iter().map(|(seat, core)| (*seat, core.node)).collect(), clock }
    }
}

impl Circumstances for Judge {
    fn now(&self) -> UnixMillis {
        (self.clock)()
    }

    fn vote(&self) -> Option<Vote> {
        self.log.vote()
    }

    fn last(&self) -> Option<LogId> {
        self.log.last_log_id()
    }

    fn committed(&self) -> Option<LogId> {
        self.log.committed()
    }

    fn purged(&self) -> Option<LogId> {
        self.log.purged()
    }

    fn held(&self, index: u64) -> Result<Option<LogId>, LogError> {
        self.log.log_id_at(index)
    }

    fn tip_at(&self, id: Option<LogId>) -> Result<TipAt, LogError> {
        self.log.tip_at(id)
    }

    fn seats(&self) -> &BTreeMap<RaftId, NodeId> {
        &self.seats
    }

    fn expect(&self, submissions: &mut dyn Iterator<Item = &Submission>) {
        // What the ledger can't be read for is found again where each is judged.
        drop(self.replica.judging().verify_ahead(submissions.map(|submission| &submission.command)));
    }

    fn begins_epoch(&self, submission: &Submission) -> bool {
        epochs::begins_one(self.replica.federation(), &submission.command)
    }

    fn check<'s>(&'s self, submissions: &'s [Submission]) -> Checked<'s> {
        let judging = self.replica.judging();
        Box::new(submissions.iter().map(move |submission| judging.check_taken(submission)))
    }
}

impl<Rt: AsyncRuntime> Inbound<Rt> {
    pub(super) fn new(raft: Raft<TypeConfig<Rt>, StateMachine>, judge: Judge, book: PeerBook, aside: Aside) -> Self {
        Self { raft, judge: Arc::new(judge), line: Arc::default(), book, aside }
    }

    /// Answers `sender`, whom the connection proved to hold that seat. What is refused is said in the log, with its
    /// sender.
    pub async fn serve(&self, sender: RaftId, method: Method, body: &[u8]) -> Result<Vec<u8>, InboundError> {
        self.book.heard(sender, self.judge.now());
        let answer = self.answer(sender, method, body).await;
        if let Err(why @ (InboundError::Waits | InboundError::Busy(_))) = &answer {
            tracing::debug!(%sender, ?method, %why, "Raft request not served");
        } else if let Err(error) = &answer {
            tracing::warn!(%sender, ?method, %error, "refused a request from a core node");
        }
        answer
    }

    async fn answer(&self, sender: RaftId, method: Method, body: &[u8]) -> Result<Vec<u8>, InboundError> {
        // What would only pile up here, for as long as a disk is full.
        if self.judge.log.waits(Waits::Log) {
            return Err(InboundError::Waits);
        }
        match method {
            Method::Append => Ok(self.append(sender, Append::from_bytes(body)?).await?.to_bytes()),
            Method::Vote | Method::PreVote => self.vote(sender, method, VoteCall::from_bytes(body)?).await,
            Method::Transfer => self.transfer(sender, Transfer::from_bytes(body)?).await,
            Method::Snapshot => self.snapshot(sender, SnapshotCall::from_bytes(body)?).await,
            Method::Submit => Err(InboundError::OtherMethod),
        }
    }

    async fn append(&self, sender: RaftId, append: Append) -> Result<AppendReply, InboundError> {
        if append.entries.is_empty() {
            return self.judge_and_append(sender, append).await;
        }
        check_sender(sender, append.vote)?;
        let (this, place) = (self.clone(), Place::take(&self.line, sender)?);
        let task = TypeConfig::<Rt>::spawn(async move {
            let _in_turn = place.0.turn.lock().await;
            this.judge_and_append(sender, append).await
        });
        task.await.map_err(|error| InboundError::Stopped(error.to_string()))?
    }

    async fn judge_and_append(&self, sender: RaftId, mut append: Append) -> Result<AppendReply, InboundError> {
        let aside = self.aside.for_these(append.entries.iter().flat_map(submissions));
        let verdict = aside.run(|| admission::judge(&append, sender, &*self.judge));
        let_others_run().await;
        let probe = match verdict {
            Verdict::Refuse(why) => {
                tracing::warn!(leader = %sender, %why, "refused entries from the leader");
                if matches!(why, admission::AdmissionError::RolledBack { .. }) {
                    self.book.set_rolled_back(true);
                }
                return Ok(AppendReply::Refused(why.notice()));
            }
            Verdict::Take => None,
            Verdict::TakeFirst { count, why } => {
                tracing::info!(leader = %sender, %why, count, "accepted only a prefix of the leader's entries");
                append.entries.truncate(count);
                let partial = append.entries.last().map(|entry| entry.log_id);
                Some(AppendReply::Partial(partial.map(Into::into)))
            }
            Verdict::Probe => {
                append.entries.clear();
                Some(AppendReply::Partial(append.previous.map(Into::into)))
            }
        };
        let leader = append.vote.leader_id;
        let request = AppendEntriesRequest {
            vote: append.vote,
            prev_log_id: append.previous,
            entries: append.entries,
            leader_commit: append.commit,
        };
        let response = self.raft.append_entries(request).await.map_err(stopped)?;
        if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
            self.book.told(leader, append.everyone);
            self.book.set_rolled_back(false);
        }
        Ok(match response {
            AppendEntriesResponse::Success => probe.unwrap_or(AppendReply::Success),
            AppendEntriesResponse::PartialSuccess(id) => AppendReply::Partial(id.map(Into::into)),
            AppendEntriesResponse::Conflict => AppendReply::Conflict,
            AppendEntriesResponse::HigherVote(vote) => AppendReply::HigherVote(vote.into()),
        })
    }

    async fn vote(&self, sender: RaftId, method: Method, call: VoteCall) -> Result<Vec<u8>, InboundError> {
        check_sender(sender, call.vote)?;
        self.check_term(call.vote)?;
        let mut request = VoteRequest::new(call.vote, call.last);
        request.leadership_transfer = call.transfer;
        let response = match method {
            Method::PreVote => self.raft.pre_vote(request).await,
            _ => self.raft.vote(request).await,
        };
        let response = response.map_err(stopped)?;
        let (vote, last, granted) = (response.vote, response.last_log_id, response.vote_granted);
        Ok(VoteReply { vote, last, granted }.to_bytes())
    }

    fn check_term(&self, vote: Vote) -> Result<(), InboundError> {
        term_jump(vote, self.judge.now()).map_or(Ok(()), |ahead| Err(InboundError::TermJump { ahead }))
    }

    async fn transfer(&self, sender: RaftId, transfer: Transfer) -> Result<Vec<u8>, InboundError> {
        check_sender(sender, transfer.from)?;
        self.check_term(transfer.from)?;
        let request = TransferLeaderRequest::new(transfer.from, transfer.to, transfer.last);
        // A target that is not ready says so in its own log; the leader's lease decides what happens next.
        if let Err(reason) = self.raft.handle_transfer_leader(request).await.map_err(stopped)? {
            tracing::info!(leader = %sender, %reason, "cannot accept the leadership transfer now");
        }
        Ok(Vec::new())
    }

    /// In the same line as entries, on a task of its own: what was judged is what is installed.
    async fn snapshot(&self, sender: RaftId, call: SnapshotCall) -> Result<Vec<u8>, InboundError> {
        let (this, place) = (self.clone(), Place::take(&self.line, sender)?);
        let task = TypeConfig::<Rt>::spawn(async move {
            let _in_turn = place.0.turn.lock().await;
            this.judge_and_install(sender, call).await
        });
        task.await.map_err(|error| InboundError::Stopped(error.to_string()))?
    }

    async fn judge_and_install(&self, sender: RaftId, call: SnapshotCall) -> Result<Vec<u8>, InboundError> {
        let judge = &self.judge;
        let here = Standing::read(&judge.replica).map_err(|error| SnapshotRefusal::Ledger(error.to_string()))?;
        admission::judge_snapshot(&call, sender, &here, &**judge)?;
        if let Some(last) = call.last {
            judge.log.expect_snapshot(last, call.reference.tip);
        }
        let meta = SnapshotMeta { last_log_id: call.last, last_membership: call.membership };
        let snapshot = openraft::Snapshot { meta, snapshot: call.reference };
        let response = self.raft.install_full_snapshot(call.vote, snapshot).await.map_err(stopped)?;
        Ok(VoteReply { vote: response.vote, last: None, granted: true }.to_bytes())
    }
}

fn stopped(error: impl std::fmt::Display) -> InboundError {
    InboundError::Stopped(error.to_string())
}

fn check_sender(sender: RaftId, vote: Vote) -> Result<(), InboundError> {
    let named = vote.leader_id.node_id;
    if named == sender { Ok(()) } else { Err(InboundError::NotTheSender { sender, named }) }
}

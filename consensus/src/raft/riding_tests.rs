//! What the leader tells its followers of progress, and when: no message of its own where the next one says the same and more.
//! On simulated time.

use std::time::Duration;

use futures::StreamExt;
use futures::channel::mpsc;
use openraft::async_runtime::Instant;
use openraft::raft::AppendEntriesRequest;
use openraft::{AsyncRuntime, EntryPayload};
use openraft_rt_sim::{SimInstant, SimRuntime};

use super::riding::with_entries;
use super::types::{LeaderId, LogEntry, LogId, RaftId, SharedBatch, TypeConfig, Vote};
use super::world::World;
use crate::ids::{Hash, UnixMillis};
use crate::kernel::KIND_KEYS;
use crate::wire::v1::{Batch, VERSION};

/// Since a follower was told what is committed.
const LONG: Duration = Duration::from_millis(20);

type Request = AppendEntriesRequest<TypeConfig<SimRuntime>>;

fn id(index: u64) -> LogId {
    LogId { leader_id: LeaderId { term: 1, node_id: RaftId(1) }, index }
}

/// The entry before it, whether it brings the next one, and what is committed.
type Said = (u64, bool, u64);

fn request((previous, has_entry, commit): Said) -> Request {
    let entry = LogEntry { log_id: id(previous + 1), payload: EntryPayload::Blank };
    AppendEntriesRequest {
        vote: Vote::new_committed(1, RaftId(1)),
        prev_log_id: Some(id(previous)),
        entries: has_entry.then_some(entry).into_iter().collect(),
        leader_commit: Some(id(commit)),
    }
}

fn said(request: &Request) -> Said {
    let index = |id: Option<LogId>| id.expect("a position").index;
    (index(request.prev_log_id), !request.entries.is_empty(), index(request.leader_commit))
}

#[test]
fn a_commit_index_travels_with_the_next_entries_and_does_not_wait_long_for_them() {
    SimRuntime::with_seed(1).block_on(async {
        let (requests, receiver) = mpsc::unbounded();
        let mut sent = with_entries::<SimRuntime, _>(receiver).map(|request| said(&request));
        let send = |say| requests.unbounded_send(request(say)).expect("somebody receives");
        // How far is the follower?
        send((4, false, 2));
        assert_eq!(sent.next().await, Some((4, false, 2)));
        SimRuntime::sleep(LONG).await;
        send((4, true, 4));
        assert_eq!(sent.next().await, Some((4, true, 4)));
        send((5, false, 5));
        send((5, true, 5));
        assert_eq!(sent.next().await, Some((5, true, 4)), "it was told a moment ago");
        send((6, false, 6));
        assert_eq!(sent.next().await, Some((6, false, 6)), "nothing follows it");
        send((6, true, 6));
        assert_eq!(sent.next().await, Some((6, true, 6)), "it knows that already");
        SimRuntime::sleep(LONG).await;
        send((7, true, 7));
        assert_eq!(sent.next().await, Some((7, true, 7)), "that was long ago");
        send((1, true, 8));
        assert_eq!(sent.next().await, Some((1, true, 8)), "what it brings is committed");
        send((2, false, 8));
        drop(requests);
        assert_eq!((sent.next().await, sent.next().await), (Some((2, false, 8)), None));
    });
}

#[test]
fn only_a_follower_that_is_up_to_date_and_was_not_needed_waits_for_the_next_entries() {
    for (who, commit, waits) in [("needed", 4, false), ("not needed", 5, true), ("far behind", 90, false)] {
        SimRuntime::with_seed(1).block_on(async move {
            let says = [(4, true, commit), (5, true, commit)];
            let (begun, sent) =
                (SimInstant::now(), with_entries::<SimRuntime, _>(futures::stream::iter(says.map(request))));
            assert_eq!(sent.map(|request| said(&request)).collect::<Vec<_>>().await, says, "{who}");
            assert_eq!(SimInstant::now() > begun, waits, "{who}");
        });
    }
}

/// What follows may be signed with the new keys.
#[test]
fn that_a_change_of_keys_is_committed_is_told_at_once() {
    SimRuntime::with_seed(1).block_on(async {
        let (world, time) = (World::new(&["core:1".into()], UnixMillis(1)), UnixMillis(2));
        let mut submissions = vec![world.command(0, 0, b"")];
        submissions[0].command.body.kind = KIND_KEYS;
        let batch =
            Batch { version: VERSION, previous: Hash::blake3(&[]), time, proposer: world.nodes[0].id(), submissions };
        let mut requests = [(4, true, 4), (5, true, 5), (6, true, 6)].map(request);
        requests[0].entries[0].payload = EntryPayload::Normal(SharedBatch::new(batch));
        let sent = with_entries::<SimRuntime, _>(futures::stream::iter(requests));
        assert_eq!(sent.map(|request| said(&request).2).collect::<Vec<_>>().await, [4, 5, 5]);
    });
}

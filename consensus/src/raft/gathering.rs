//! Commands between their submitters and the proposer, which takes them many at a time.
//!
//! A batch costs as much as several commands do. And of two batches that are alike, one is checked by the leader while the
//! followers check the other. So where many commands are on their way, the next ones wait until they are nearly as many.
//!
//! Invariant: a command waits here for [`WAIT_MAX`] at most while the proposer asks, an urgent one not at all.

use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use futures::StreamExt;
use futures::channel::{mpsc, oneshot};
use futures::stream::{PollNext, SelectWithStrategy, select_with_strategy};
use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;

use super::intake::SubmitResult;
use super::types::TypeConfig;
use crate::ids::Lane;
use crate::wire::v1::Submission;

/// With so many commands on their way others follow soon.
const MANY: usize = 8;
pub(super) const WAIT_MAX: Duration = Duration::from_millis(5);
/// Commands that are checked in one go before a batch is made.
const GATHERED_MAX: usize = 4096;

/// A command on its way to the proposer, with who waits for it.
pub(super) type Offer = (Submission, oneshot::Sender<SubmitResult>);

/// Both lanes' ends; what is urgent comes out first.
type Offers = SelectWithStrategy<mpsc::Receiver<Offer>, mpsc::Receiver<Offer>, fn(&mut ()) -> PollNext, ()>;

/// See the module's header.
pub(super) struct Gathering<Rt: AsyncRuntime> {
    offers: Offers,
    gathered: Vec<Offer>,
    /// When the first of them came.
    since: Rt::Instant,
}

impl<Rt: AsyncRuntime> Gathering<Rt> {
    pub fn new(urgent: mpsc::Receiver<Offer>, bulk: mpsc::Receiver<Offer>) -> Self {
        let urgent_first: fn(&mut ()) -> PollNext = |_| PollNext::Left;
        Self {
            offers: select_with_strategy(urgent, bulk, urgent_first),
            gathered: Vec::new(),
            since: TypeConfig::<Rt>::now(),
        }
    }

    /// The next ones, behind so many commands; `None` when nobody can submit any more. Who gives up waiting loses nothing.
    pub async fn next(&mut self, on_their_way: usize) -> Option<Vec<Offer>> {
        if self.gathered.is_empty() {
            self.gathered.push(self.offers.next().await?);
            self.since = TypeConfig::<Rt>::now();
        }
        let is_urgent = |(submission, _): &Offer| submission.command.body.stream.lane == Lane::Urgent;
        let mut may_wait = on_their_way >= MANY && !self.gathered.iter().any(is_urgent);
        let mut late = pin!(Rt::sleep_until(self.since + WAIT_MAX));
        let enough = std::future::poll_fn(|context| {
            while self.gathered.len() < GATHERED_MAX {
                match self.offers.poll_next_unpin(context) {
                    Poll::Ready(Some(offer)) => {
                        may_wait &= !is_urgent(&offer);
                        self.gathered.push(offer);
                    }
                    Poll::Pending if may_wait && self.gathered.len() < on_their_way * 3 / 4 => {
                        return late.as_mut().poll(context);
                    }
                    Poll::Pending | Poll::Ready(None) => break,
                }
            }
            Poll::Ready(())
        });
        enough.await;
        Some(std::mem::take(&mut self.gathered))
    }
}

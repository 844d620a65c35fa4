//! A queue of studies to retrieve from their PACS, or to confirm with it. All requests for a study share one job.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use event_listener::Event;
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;

use crate::lock;

/// Studies that are queued or being retrieved.
const PINS_MAX: usize = 256;

/// Why a study was not pinned, for this hospital's own staff.
#[derive(Clone, Debug, thiserror::Error)]
pub enum PinError {
    /// A retry may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// An operator must act first.
    #[error("{0}")]
    Failed(String),
}

type Outcome = Result<(), PinError>;

#[derive(Default)]
struct Queue {
    waiting: VecDeque<(String, oneshot::Sender<Outcome>)>,
    outcomes: BTreeMap<String, Shared<oneshot::Receiver<Outcome>>>,
}

#[derive(Default)]
pub struct Pins {
    queue: Arc<Mutex<Queue>>,
    requested: Event,
}

/// A retrieval to carry out. Dropping it fails the requests.
pub struct PinJob {
    pub study: String,
    sender: Option<oneshot::Sender<Outcome>>,
    queue: Arc<Mutex<Queue>>,
}

impl Pins {
    /// Waits for a study's retrieval, which goes on if the caller stops waiting.
    pub async fn request(&self, study: &str) -> Outcome {
        let outcome = self.enqueue(study)?;
        outcome.await.unwrap_or_else(|_| Err(PinError::Unavailable("the retrieval was interrupted; retry".into())))
    }

    fn enqueue(&self, study: &str) -> Result<Shared<oneshot::Receiver<Outcome>>, PinError> {
        let mut queue = lock(&self.queue);
        if let Some(outcome) = queue.outcomes.get(study) {
            return Ok(outcome.clone());
        }
        if queue.outcomes.len() >= PINS_MAX {
            return Err(PinError::Unavailable(format!("{PINS_MAX} studies are waiting for the PACS; retry later")));
        }
        let (sender, receiver) = oneshot::channel();
        queue.waiting.push_back((study.to_owned(), sender));
        self.requested.notify(usize::MAX);
        Ok(queue.outcomes.entry(study.to_owned()).or_insert(receiver.shared()).clone())
    }

    /// Waits for the next study to retrieve.
    pub async fn next(&self) -> PinJob {
        loop {
            let requested = self.requested.listen();
            if let Some((study, sender)) = lock(&self.queue).waiting.pop_front() {
                return PinJob { study, sender: Some(sender), queue: self.queue.clone() };
            }
            requested.await;
        }
    }
}

impl PinJob {
    pub fn finish(mut self, outcome: Outcome) {
        let sender = self.sender.take();
        // First, so that a request which has heard of a failure starts a new retrieval when it retries.
        drop(self);
        if let Some(sender) = sender {
            _ = sender.send(outcome);
        }
    }
}

impl Drop for PinJob {
    fn drop(&mut self) {
        lock(&self.queue).outcomes.remove(&self.study);
    }
}

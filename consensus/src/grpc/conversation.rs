//! All calls to one node on one stream: each has a number, and answers come as they are ready.
//!
//! Invariants: who asks gets one answer, or is told that the stream has ended and why; who gives up leaves nothing behind here; the
//! other side is sent no more at once than it works on.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

use futures::stream::poll_fn;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;
use tonic::transport::Channel;

use super::proto::answer::Outcome;
use super::proto::core_client::CoreClient;
use super::server::CALLS_MAX;
use super::{Call, ENCODING_VERSION, MESSAGE_BYTES_MAX, proto};

/// Clones are the same stream, which ends with the last of them.
#[derive(Clone)]
pub(super) struct Conversation {
    asked: Arc<Asked>,
    /// Numbers of calls to be sent.
    numbers: mpsc::UnboundedSender<u64>,
    _carrying: Arc<AbortOnDropHandle<()>>,
}

struct Asked {
    open: Mutex<Open>,
    /// For calls that are sent and not answered.
    places: Semaphore,
}

/// Calls without an answer.
#[derive(Default)]
struct Open {
    numbers: u64,
    waiting: BTreeMap<u64, Waiting>,
    /// Why the stream is no more.
    ended: Option<String>,
}

struct Waiting {
    /// Until it is sent.
    call: Option<proto::Call>,
    answered: oneshot::Sender<Outcome>,
}

impl Asked {
    fn open(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn end(&self, why: String) {
        let mut open = self.open();
        open.ended = Some(why);
        open.waiting.clear();
        self.places.close();
    }
}

/// Forgets a call when its caller gives up.
struct Forget<'a>(&'a Asked, u64);

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        self.0.open().waiting.remove(&self.1);
    }
}

impl Conversation {
    /// Over this channel, which connects by itself. `admitted` is called when the other side takes calls.
    pub fn begin(channel: Channel, admitted: impl FnOnce() + Send + 'static) -> Self {
        let asked = Arc::new(Asked { open: Mutex::default(), places: Semaphore::new(CALLS_MAX) });
        // No more numbers are in it than there are places.
        let (numbers, to_send) = mpsc::unbounded_channel();
        let carrying = tokio::spawn(carry(channel, to_send, asked.clone(), admitted));
        Self { asked, numbers, _carrying: Arc::new(AbortOnDropHandle::new(carrying)) }
    }

    pub fn has_ended(&self) -> bool {
        self.asked.open().ended.is_some()
    }

    /// `Err`: why the stream ended before there was an answer.
    pub async fn ask(&self, call: Call, body: Vec<u8>, patience: Duration) -> Result<Outcome, String> {
        let why = || self.asked.open().ended.clone().unwrap_or_else(|| "the request was lost".into());
        let begun = Instant::now();
        // Given back when the answer comes, whether or not anybody waits for it then.
        self.asked.places.acquire().await.map_err(|_| why())?.forget();
        let left = patience.saturating_sub(begun.elapsed());
        let patience_ms = u32::try_from(left.as_millis()).unwrap_or(u32::MAX);
        let method = proto::Method::from(call).into();
        let (answered, answer) = oneshot::channel();
        let number = {
            let mut open = self.asked.open();
            if let Some(why) = &open.ended {
                return Err(why.clone());
            }
            open.numbers += 1;
            let number = open.numbers;
            let call = Some(proto::Call { number, method, version: ENCODING_VERSION, body, patience_ms });
            open.waiting.insert(number, Waiting { call, answered });
            number
        };
        let _forget = Forget(&self.asked, number);
        // Fails only when the stream has ended.
        self.numbers.send(number).map_err(|_| why())?;
        answer.await.map_err(|_| why())
    }
}

/// Carries calls and answers until the stream ends, and then tells all who wait.
async fn carry(
    channel: Channel,
    mut numbers: mpsc::UnboundedReceiver<u64>,
    asked: Arc<Asked>,
    admitted: impl FnOnce() + Send,
) {
    let mut client = CoreClient::new(channel)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let sending = asked.clone();
    let calls = poll_fn(move |context| {
        while let Some(number) = ready!(numbers.poll_recv(context)) {
            let call = sending.open().waiting.get_mut(&number).and_then(|waiting| waiting.call.take());
            if call.is_some() {
                return Poll::Ready(call);
            }
            // Its caller has given up.
            sending.places.add_permits(1);
        }
        Poll::Ready(None)
    });
    let why = match client.converse(calls).await {
        Ok(answers) => {
            admitted();
            let mut answers = answers.into_inner();
            loop {
                match answers.message().await {
                    Ok(Some(proto::Answer { number, outcome })) => {
                        asked.places.add_permits(1);
                        let waiting = asked.open().waiting.remove(&number);
                        if let (Some(waiting), Some(outcome)) = (waiting, outcome) {
                            // Who asked may have given up in this moment.
                            drop(waiting.answered.send(outcome));
                        }
                    }
                    Ok(None) => break "the peer closed the connection".to_owned(),
                    Err(status) => break reason(&status),
                }
            }
        }
        Err(status) => reason(&status),
    };
    asked.end(why);
}

/// The innermost reason, which is the one that helps: tonic wraps it in "transport error".
fn reason(status: &Status) -> String {
    let mut error: &dyn std::error::Error = status;
    let mut words = status.message().to_owned();
    while let Some(source) = error.source() {
        words = source.to_string();
        error = source;
    }
    words
}

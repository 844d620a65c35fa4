//! Runs a search on a blocking thread, and stops it when its caller no longer waits.

use std::sync::{Arc, Weak};

use tessera_base::internal::spawn_blocking;

use super::QueryError;

/// The task that waits for a search.
pub(super) struct Cancellation(pub(super) Weak<()>);

impl Cancellation {
    /// Fails once the caller has dropped the search. Long searches call this between steps.
    pub fn check_waiting(&self) -> Result<(), QueryError> {
        if self.0.strong_count() > 0 { Ok(()) } else { Err(QueryError::Cancelled) }
    }
}

pub(super) async fn run<T: Send + 'static>(
    work: impl FnOnce(&Cancellation) -> Result<T, QueryError> + Send + 'static,
) -> Result<T, QueryError> {
    let waiting = Arc::new(());
    let cancellation = Cancellation(Arc::downgrade(&waiting));
    let done = spawn_blocking(move || work(&cancellation)).await;
    drop(waiting);
    done.map_err(|error| QueryError::Internal(error.to_string()))?
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEADLINE: std::time::Duration = std::time::Duration::from_secs(30);

    #[tokio::test]
    async fn dropping_the_future_cancels_the_work() {
        let (ended, hears) = std::sync::mpsc::channel();
        let work = move |cancellation: &Cancellation| {
            while cancellation.check_waiting().is_ok() {
                std::thread::yield_now();
            }
            ended.send(()).map_err(|error| QueryError::Internal(error.to_string()))
        };
        let mut answer = Box::pin(run(work));
        assert!(futures::poll!(answer.as_mut()).is_pending());
        drop(answer);
        let heard = tokio::task::spawn_blocking(move || hears.recv_timeout(DEADLINE)).await.expect("a thread");
        heard.expect("the work ended");
    }
}

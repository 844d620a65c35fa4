//! Runs blocking work on tokio's pool through one type of task, so that tokio's task code is compiled once and not for
//! each closure.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tessera_site::internal::Busy;
use tokio::task::{JoinError, JoinHandle};

type AnyOutput = Box<dyn Any + Send>;

/// The result of [`spawn_blocking`]. Dropping it lets the work go on.
pub struct Blocking<T> {
    task: JoinHandle<AnyOutput>,
    busy: Option<Busy>,
    output: PhantomData<fn() -> T>,
}

/// Starts `work` where it may block. A worker that calls this is busy until it has the result, so work that may last
/// for hours, such as a backup, uses tokio's function instead.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Blocking<T> {
    let task = spawn_boxed(Box::new(move || Box::new(work())));
    Blocking { task, busy: Busy::current(), output: PhantomData }
}

fn spawn_boxed(work: Box<dyn FnOnce() -> AnyOutput + Send>) -> JoinHandle<AnyOutput> {
    tokio::task::spawn_blocking(work)
}

impl<T: 'static> Future for Blocking<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let result = ready!(Pin::new(&mut self.task).poll(context));
        self.busy = None;
        Poll::Ready(match result {
            Ok(output) => Ok(*output.downcast().expect("the work returns this type")),
            Err(error) => Err(error),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn blocking_work_returns_its_output_or_its_panic() {
        assert_eq!(spawn_blocking(|| vec![1, 2]).await.expect("it ends"), [1, 2]);
        assert!(spawn_blocking::<()>(|| panic!("planted")).await.expect_err("it panics").is_panic());
    }
}

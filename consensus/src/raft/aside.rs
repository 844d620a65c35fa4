//! Work that takes long, on a runtime whose other tasks must not wait for it: heartbeats and votes are among them.
//!
//! A few commands are judged and applied where they are: handing them to another thread would cost more than that. Not here: how
//! a runtime makes way, which its driver knows.

use std::task::Poll;

use crate::wire::v1::Submission;

/// Commands that take a millisecond or so.
const COMMANDS_MIN: usize = 8;
/// One command of so many bytes does too.
const BYTES_MIN: usize = 64 * 1024;

/// Calls what it is given, once and before it returns, and lets the runtime's other tasks go on meanwhile.
#[derive(Clone, Copy)]
pub struct Aside(pub fn(&mut dyn FnMut()));

impl Aside {
    /// For a runtime on which work takes no time, or that has threads to spare.
    pub const IN_PLACE: Self = Self(|work| work());

    /// This way where these commands take long, and else in place. The kernel's own may go through all members.
    pub(super) fn for_these<'s>(self, commands: impl IntoIterator<Item = &'s Submission>) -> Self {
        let is_heavy = |one: &Submission| one.weight() >= BYTES_MIN || one.command.body.kind.is_kernel();
        let takes_long = (1..).zip(commands).any(|(count, one)| count >= COMMANDS_MIN || is_heavy(one));
        if takes_long { self } else { Self::IN_PLACE }
    }

    /// To be followed by [`let_others_run`].
    pub(super) fn run<T>(self, work: impl FnOnce() -> T) -> T {
        let (mut work, mut done) = (Some(work), None);
        self.0(&mut || done = work.take().map(|work| work()));
        done.expect("the driver calls it once")
    }
}

/// Between pieces of work: many small ones take long too. And a runtime that has ended meanwhile ends this task here, before it
/// asks for a timer that is gone. openraft's own way to yield is such a timer, of a millisecond.
pub(super) async fn let_others_run() {
    let mut has_yielded = false;
    let once = std::future::poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    });
    once.await;
}

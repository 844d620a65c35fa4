//! How a long operation reports its progress.

use tokio::sync::mpsc;

use crate::wire::{Line, Progress};

/// Where a long call tells how far it is. Dropping steps is harmless, so a slow reader never holds up the work.
#[derive(Clone)]
pub struct Reporter(Option<mpsc::Sender<Line>>);

impl Reporter {
    pub fn new(lines: mpsc::Sender<Line>) -> Self {
        Self(Some(lines))
    }

    /// For callers who do not want to hear of it.
    pub fn silent() -> Self {
        Self(None)
    }

    pub fn step(&self, progress: Progress) {
        if let Some(sender) = &self.0 {
            let full = sender.try_send(Line::Progress(progress)).is_err();
            tracing::trace!(full, "progress");
        }
    }
}

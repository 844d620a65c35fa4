//! Runs a slow check on a thread of its own, and caches the result. A hanging check never takes a second thread.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tessera_base::locked;
use tessera_site::message;
use tokio::sync::oneshot;

use super::Report;

/// A remedy shows its effect after this long.
const RECHECK_PAUSE: Duration = Duration::from_secs(10);

pub struct Probe {
    name: &'static str,
    /// The configured folder that it looks at.
    pub folder: Option<PathBuf>,
    work: Arc<dyn Fn(&mut Report) + Send + Sync>,
    timeout: Duration,
    /// Before the first run, after one without findings, and after one with findings.
    pauses: [Duration; 3],
    running: Arc<tokio::sync::Mutex<()>>,
    last: Mutex<Report>,
}

impl Probe {
    pub fn new(name: &'static str, work: impl Fn(&mut Report) + Send + Sync + 'static) -> Self {
        let (timeout, pauses) = (Duration::from_secs(20), [Duration::ZERO, Duration::from_secs(30), RECHECK_PAUSE]);
        Self {
            name,
            folder: None,
            work: Arc::new(work),
            timeout,
            pauses,
            running: Arc::default(),
            last: Mutex::default(),
        }
    }

    /// For a check that dials other nodes in so many rounds. It first lets the node make its own connections.
    pub fn dialling(self, rounds: u32) -> Self {
        let minute = Duration::from_secs(60);
        Self {
            timeout: 2 * rounds * minute,
            pauses: [minute, 5 * rounds * minute, rounds * rounds * RECHECK_PAUSE],
            ..self
        }
    }

    pub fn of_folder(self, folder: PathBuf) -> Self {
        Self { folder: Some(folder), ..self }
    }

    pub fn last(&self) -> Report {
        locked(&self.last).clone()
    }

    /// Runs the check now, and caches its result.
    pub async fn refresh(&self) {
        let outcome = tokio::time::timeout(self.timeout, self.attempt()).await;
        let mut report = Report::default();
        match outcome {
            Ok(Some(done)) => report = done,
            Ok(None) => report.fail(self.name, &"the check crashed".into()),
            Err(_) => report.fail(self.name, &message!("timed out after {} s", self.timeout.as_secs())),
        }
        *locked(&self.last) = report;
    }

    async fn attempt(&self) -> Option<Report> {
        let turn = self.running.clone().lock_owned().await;
        let (work, (sender, receiver)) = (self.work.clone(), oneshot::channel());
        let thread = tessera_base::runtimes::detach("check", move || {
            let (_turn, mut report) = (turn, Report::default());
            work(&mut report);
            drop(sender.send(report));
        });
        thread.ok()?;
        receiver.await.ok()
    }

    pub async fn run(self: Arc<Self>) -> anyhow::Result<()> {
        let [mut pause, clean, troubled] = self.pauses;
        loop {
            // In steps, because `doctor` may find something meanwhile.
            let mut waited = Duration::ZERO;
            while waited < pause && (waited < troubled || self.last().findings.is_empty()) {
                tokio::time::sleep(RECHECK_PAUSE).await;
                waited += RECHECK_PAUSE;
            }
            self.refresh().await;
            pause = clean;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_hanging_check_is_a_finding_until_it_answers() {
        let (release, gate) = std::sync::mpsc::channel::<()>();
        let gate = Mutex::new(gate);
        let mut probe = Probe::new("share", move |_| _ = locked(&gate).recv());
        probe.timeout = Duration::from_millis(20);
        for _ in 0..2 {
            probe.refresh().await;
            assert_eq!(probe.last().findings[0].1.code, "check.failed");
        }
        assert_eq!(Arc::strong_count(&probe.work), 2, "only one thread waits");
        drop(release);
        probe.timeout = Duration::from_secs(60);
        probe.refresh().await;
        assert!(probe.last().findings.is_empty());
    }
}

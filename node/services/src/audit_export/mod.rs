//! Exports the audit trail to an IHE ATNA repository, in order and at least once. The cursor moves only after the
//! server has taken a whole batch, so an outage or a crash repeats records and never skips one.

mod message;
mod syslog;

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tessera_base::config::Config;
use tessera_base::exposition::Exposition;
use tessera_base::time::monotonic;
use tessera_base::{locked, say};
use tessera_member::Member;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use self::syslog::Server;

const BATCH_RECORDS_MAX: usize = 500;
const IDLE_PAUSE: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(30);
/// Without a failure, the status warns once the export has been behind for this long.
const BEHIND_MS: u64 = 5 * 60_000;

#[derive(Default)]
pub struct Progress(Mutex<State>);

#[derive(Clone, Default)]
struct State {
    /// The next record to send. It is ahead of the stored cursor while a full disk refuses that.
    next: u64,
    /// Why the last attempt failed.
    failure: Option<String>,
    /// Since when more than one batch has been waiting.
    behind_since_ms: Option<u64>,
}

impl Progress {
    fn next(&self, member: &Member) -> anyhow::Result<u64> {
        Ok(member.site.users.audit.export_cursor()?.max(locked(&self.0).next))
    }

    fn backlog(&self, member: &Member) -> anyhow::Result<u64> {
        let next = self.next(member)?;
        Ok(member.site.users.audit.count()?.saturating_sub(next))
    }

    /// Whether the server has taken records since the node started, and the last attempt succeeded.
    pub fn is_working(&self) -> bool {
        let state = locked(&self.0);
        state.next > 0 && state.failure.is_none()
    }

    pub fn coded_warning(&self, member: &Member) -> anyhow::Result<Option<Message>> {
        let Some(config) = &member.config.audit_export else { return Ok(None) };
        let State { failure, behind_since_ms, .. } = locked(&self.0).clone();
        let is_behind = behind_since_ms.is_some_and(|since_ms| monotonic().0.saturating_sub(since_ms) >= BEHIND_MS);
        let Some(why) = failure.or_else(|| is_behind.then(|| "the export is still catching up".into())) else {
            return Ok(None);
        };
        Ok(Some(message!(
            "{} audit records have not reached the syslog server {}: {why}. They are kept, and sent as soon as possible",
            self.backlog(member)?,
            config.address
        )))
    }

    in_english!(warning(&self, member: &Member) -> anyhow::Result<Option<String>> = coded_warning);

    pub fn write(&self, member: &Member, out: &mut Exposition) -> anyhow::Result<()> {
        out.counter("audit_records_total", "Records in the audit trail.", member.site.users.audit.count()?);
        if member.config.audit_export.is_some() {
            let (backlog, is_failing) = (self.backlog(member)?, locked(&self.0).failure.is_some());
            out.gauge("audit_export_backlog_records", "Audit records that await export.", backlog);
            out.flag("audit_export_failing", "Whether the last attempt to export audit records failed.", is_failing);
        }
        Ok(())
    }

    /// Logs only when the export starts or stops failing.
    fn set_failure(&self, failure: Option<String>) {
        match (std::mem::replace(&mut locked(&self.0).failure, failure.clone()), failure) {
            (None, Some(why)) => tracing::warn!(why, "failed to export audit records; will retry"),
            (Some(_), None) => tracing::info!("the audit export works again"),
            _ => {}
        }
    }
}

#[derive(Clone)]
pub struct Exporter(Server);

impl Exporter {
    /// `None` if no export is configured. Relative paths start at the node's directory.
    pub fn new(config: &Config, directory: &Path) -> anyhow::Result<Option<Self>> {
        config.audit_export.as_ref().map(|config| Server::new(config, directory).map(Self)).transpose()
    }

    pub async fn run(self, member: Arc<Member>, progress: Arc<Progress>) -> anyhow::Result<()> {
        let mut pause = IDLE_PAUSE;
        loop {
            let sent = self.send_batch(&member, &progress).await;
            progress.set_failure(sent.as_ref().err().map(say::whole));
            pause = match sent {
                Ok(0) => IDLE_PAUSE,
                Ok(_) => Duration::ZERO,
                Err(_) => (pause * 2).clamp(IDLE_PAUSE, RETRY_PAUSE_MAX),
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Returns the number of records sent.
    async fn send_batch(&self, member: &Member, progress: &Progress) -> anyhow::Result<usize> {
        let audit = &member.site.users.audit;
        let records = audit.durable_records(progress.next(member)?, BATCH_RECORDS_MAX).await?;
        {
            let mut state = locked(&progress.0);
            let since_ms = state.behind_since_ms.unwrap_or(monotonic().0);
            state.behind_since_ms = (records.len() == BATCH_RECORDS_MAX).then_some(since_ms);
        }
        let Some(next) = records.last().map(|last| last.number + 1) else { return Ok(0) };
        let node = &member.config.name;
        let frames: Vec<String> =
            records.iter().map(|record| syslog::frame(record.time.0, node, &message::xml(node, record))).collect();
        self.0.send(&frames).await?;
        locked(&progress.0).next = next;
        if let Err(error) = audit.set_export_cursor(next).await {
            tracing::warn!(%error, "failed to save the audit export's position; a restart will repeat records");
        }
        Ok(records.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_export_works_only_once_it_has_delivered() {
        for (next, failure, expected) in [(0, None, false), (1, None, true), (1, Some(String::new()), false)] {
            assert_eq!(Progress(Mutex::new(State { next, failure, behind_since_ms: None })).is_working(), expected);
        }
    }
}

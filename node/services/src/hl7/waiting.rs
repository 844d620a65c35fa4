//! Attaches waiting reports when their studies arrive, and lists for review those that have waited too long.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tessera_base::internal::spawn_blocking;
use tessera_hl7::{Condition, Fault};
use tessera_site::features::orders::{AccessionCache, ReportSubject};
use tessera_site::internal::has_held_study;
use tokio::time::sleep;

use super::Gateway;
use super::intake::{self, Outcome};
use super::kept::{Kept, State};
use super::translate::{Applied, WAITING_UNFITTING};

// Why a message waits. The stored cause also says whether it is a withdrawal, and whether its study was held.
const NOT_ARRIVED: &str = "the report's study has not arrived";
const WITHDRAWAL: &str = "the withdrawn report's study has not arrived";
pub const HELD: &str = "the report's study has arrived, and awaits a decision under Identity";
pub const WITHDRAWAL_HELD: &str = "the withdrawn report's study has arrived, and awaits a decision under Identity";
const MOVED: &str = "the report's study has left this patient ID; send the report again under the study's patient ID";

/// How long a report waits.
const LIFETIME_DAYS: u64 = 30;
const IDLE: Duration = Duration::from_secs(3600);
const RETRY: Duration = Duration::from_secs(60);
const PAUSE_MIN: Duration = Duration::from_millis(250);
/// A scan is followed by a pause this many times as long.
const PAUSE_FACTOR: u32 = 20;

/// Why a message waits, given the cause with which it was kept before, if any.
pub fn cause(applied: &Applied, earlier: &str) -> &'static str {
    match (applied.is_withdrawal, applied.has_held_study) {
        (true, true) => WITHDRAWAL_HELD,
        (true, false) => WITHDRAWAL,
        (false, true) => HELD,
        (false, false) if applied.has_unfitting_study => WAITING_UNFITTING,
        (false, false) if earlier == HELD || earlier == MOVED => MOVED,
        (false, false) => NOT_ARRIVED,
    }
}

/// Expires what is due, and returns the reports that need not wait any longer, or that wait for another reason.
fn scan(gateway: &Gateway) -> tessera_site::Result<Vec<Arc<Kept>>> {
    let (messages, now_ms, mut ready) = (&gateway.kept, gateway.site.base.clock.lower_bound().0, Vec::new());
    let mut cache = AccessionCache::default();
    let mut is_ready = |subject: &ReportSubject| !matches!(gateway.study_for(subject, &mut cache), Ok(None));
    let is_held = |subject: &ReportSubject| matches!(has_held_study(&gateway.site, subject), Ok(true));
    for kept in messages.all() {
        let was_held = kept.cause == HELD || kept.cause == WITHDRAWAL_HELD;
        let is_expired = now_ms.saturating_sub(kept.since_ms) > LIFETIME_DAYS * 86_400_000;
        match kept.state {
            State::Waiting if is_expired && !was_held => {
                let Some(message) = messages.message(&kept.id)? else { continue };
                let cause = format!("the report's study did not arrive within {LIFETIME_DAYS} days; check its numbers");
                let cause = super::kept::cause_of(&Fault::new(Condition::UnknownKey, "", cause));
                messages.put(Kept { state: State::Rejected, cause, since_ms: now_ms, ..(*kept).clone() }, &message)?;
            }
            State::Waiting if kept.subjects.iter().any(&mut is_ready) => ready.push(kept),
            State::Waiting if kept.subjects.iter().any(is_held) != was_held => ready.push(kept),
            _ => {}
        }
    }
    // So that a withdrawn report is not shown even for a moment.
    ready.sort_by_key(|kept| kept.cause != WITHDRAWAL && kept.cause != WITHDRAWAL_HELD);
    Ok(ready)
}

/// Returns whether all went well.
async fn attach(gateway: &Gateway, ready: &[Arc<Kept>]) -> bool {
    let mut is_done = true;
    for kept in ready {
        is_done &=
            intake::retry(gateway, kept).await.is_ok_and(|it| it.is_none_or(|it| it.outcome != Outcome::Rejected));
    }
    is_done
}

pub async fn run(gateway: Arc<Gateway>) -> anyhow::Result<()> {
    loop {
        let (arrived, scanning, began) =
            (gateway.site.base.catalogue.on_study_opened(), gateway.clone(), Instant::now());
        let scanned = spawn_blocking(move || scan(&scanning)).await?;
        let pause = PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR);
        let is_done = match scanned {
            Ok(ready) => attach(&gateway, &ready).await,
            Err(error) => {
                tracing::warn!(code = error.code(), "failed to scan the kept HL7 messages; will retry");
                false
            }
        };
        sleep(pause).await;
        tokio::select! {
            () = arrived => {}
            () = gateway.kept.added.notified() => {}
            () = sleep(if is_done { IDLE } else { RETRY }) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_study_that_was_held_is_not_said_to_be_missing() {
        for (has_held_study, earlier, expected) in
            [(false, "", NOT_ARRIVED), (true, NOT_ARRIVED, HELD), (false, HELD, MOVED), (false, MOVED, MOVED)]
        {
            assert_eq!(cause(&Applied { has_held_study, ..Applied::default() }, earlier), expected, "{earlier}");
        }
    }
}

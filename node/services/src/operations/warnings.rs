//! The status warnings that come from the site's services.

use tessera_base::time::{monotonic, now_ms, rfc3339};
use tessera_base::warnings::{CRASH_SHOWN_MS, FAULT_SHOWN_MS};
use tessera_consensus::clock::{ClockError, Hold, HoldReason};
use tessera_site::features::history::UnreadableRecord;
use tessera_site::submission::{CoreRefusal, Refused, Starved};
use tessera_site::supervisor::Panics;
use tessera_site::text::{Coded, Message};
use tessera_site::{in_english, message};

use super::{Operations, joined};

pub(super) const CLOCK_REMEDY: &str =
    ": synchronise it with a time server, or this node will treat new checkpoints as stale";
/// Studies or entries that a warning names.
const NAMED_MAX: usize = 3;

/// Leaves out the workers that have recovered.
fn recent_crashes(all: Vec<Panics>, now_ms: u64) -> impl Iterator<Item = Panics> {
    all.into_iter().filter(move |panics| now_ms.abs_diff(panics.last_at.0) < CRASH_SHOWN_MS)
}

/// What may have put the clock ahead, and what ends the hold.
fn hold_warning(hold: Hold) -> Message {
    let cause = match hold.reason {
        HoldReason::Stepped => message!("the clock was set forward, or the machine was paused"),
        HoldReason::TimeZone => message!("the hardware clock may keep local time instead of UTC"),
        HoldReason::Contradicted => message!("other hospitals state an earlier time"),
        _ => message!("the machine was off for that long, or its clock is wrong"),
    };
    let warning = message!(
        "this machine's clock is {} s ahead of the federation's certified time, and is not used: {cause}. If it is \
         wrong, correct it; if it is right, run `tessera clock confirm`",
        hold.gap_ms / 1000
    );
    let minutes = hold.remaining_ms.map(|ms| ms.div_ceil(60_000));
    let wait = minutes.map(|minutes| message!("Unless it is contradicted, it is accepted in {minutes} min"));
    Message::join([warning].into_iter().chain(wait), ". ")
}

fn clock_error_warning(error: ClockError) -> Message {
    let remedy = message!("If the core stays unreachable, run `tessera clock confirm`");
    match error {
        ClockError::Unconfirmed => Message::join([error.coded(), remedy], ". "),
        _ => error.coded(),
    }
}

impl Operations {
    pub fn coded_clock_warnings(&self) -> Vec<Message> {
        let clock = &self.site.base.clock;
        let ahead = clock.ahead_ms().map(|ms| {
            message!("this machine's clock is {} s ahead of the federation's certified time{CLOCK_REMEDY}", ms / 1000)
        });
        let ahead = clock.hold().map(hold_warning).or(ahead);
        ahead.into_iter().chain(clock.trusted().err().map(clock_error_warning)).collect()
    }

    in_english!(clock_warnings(&self) -> Vec<String> = coded_clock_warnings);

    pub fn coded_worker_warnings(&self) -> Vec<Message> {
        let warnings = recent_crashes(self.site.supervisor.panics(), now_ms()).map(|panics| {
            message!(
                "the {} task has crashed and was restarted ({} times, last at {}): {}. This is a bug; report it with \
                 the node's log",
                panics.worker,
                panics.count,
                rfc3339(panics.last_at.0),
                panics.last_message
            )
        });
        warnings.collect()
    }

    in_english!(worker_warnings(&self) -> Vec<String> = coded_worker_warnings);

    pub fn coded_statistics_warning(&self) -> Option<Message> {
        let count = self.site.statistics.unreadable();
        (count > 0).then(|| message!("the statistics of {count} records are unreadable and excluded from the volumes"))
    }

    in_english!(statistics_warning(&self) -> Option<String> = coded_statistics_warning);

    /// What the regulators' figures lack because a limit is reached or a scope does not match.
    pub(crate) fn figure_limit_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let full = &self.site.statistics.uncounted_sites() | &self.site.activity.uncounted_sites();
        let sites = joined(full.iter(), ", ");
        let uncounted = message!("the figures of {sites} are incomplete: they reported more groups than are counted");
        let count = self.site.statistics.unserved_regulators()?;
        let unserved = message!("there are too many regulators: {count} of them get no statistics; suspend as many");
        let mut warnings = self.site.access.policies.scope_warnings(&*self.site.base.ledger.directory()?)?;
        warnings.extend((!full.is_empty()).then_some(uncounted).into_iter().chain((count > 0).then_some(unserved)));
        Ok(warnings)
    }

    pub fn coded_rejection_warning(&self) -> anyhow::Result<Option<Message>> {
        let rejected = self.site.registration.registrations.rejected()?;
        let named =
            Message::join(rejected.iter().take(NAMED_MAX).map(|one| message!("{}: {}", one.study, one.why)), "; ");
        Ok((!rejected.is_empty()).then(|| {
            message!(
                "the ledger rejected the registration of {} studies, so other hospitals cannot find them or see only \
                 some of their images ({named}); each is retried when another of its images arrives",
                rejected.len()
            )
        }))
    }

    in_english!(rejection_warning(&self) -> anyhow::Result<Option<String>> = coded_rejection_warning);

    pub fn coded_identity_warning(&self) -> anyhow::Result<Option<Message>> {
        let open = self.site.identity.review.open_reviews()?;
        let kinds = [
            (open.resends, "studies resent under another patient ID or left by an undone merge"),
            (open.conflicts, "studies whose patient data conflict"),
            (open.invalid_identifiers, "crosswalk rows with invalid identifiers"),
        ];
        let kinds = Message::join(kinds.into_iter().filter_map(|(is_open, kind)| is_open.then_some(kind)), ", ");
        Ok((!kinds.as_str().is_empty())
            .then(|| message!("patient identities need review ({kinds}); `tessera identity` lists them")))
    }

    in_english!(identity_warning(&self) -> anyhow::Result<Option<String>> = coded_identity_warning);

    /// Why studies or commands do not reach the ledger.
    pub fn coded_submission_warnings(&self) -> Vec<Message> {
        let waiting = self.site.base.commands.outbox().waiting();
        let stalled = self
            .site
            .registration
            .registrar
            .stalled_by()
            .map(|error| message!("registration is paused; ingest and reads continue: {}", self.describe(&error)));
        let refused = self.site.submitter.refused().map(|Refused { why, for_ms, retry_in_ms }| {
            message!(
                "the core has refused this node's commands for {} s: {why}{}. Nothing is lost: {waiting} commands stay \
                 in the outbox; next retry in {} s",
                for_ms / 1_000,
                if why == CoreRefusal::OverQuota { " (`tessera quota`)" } else { "" },
                retry_in_ms.div_ceil(1_000)
            )
        });
        let starved = self.site.submitter.starved().map(|Starved { for_ms, entries }| {
            message!(
                "the ledger has grown by {entries} entries in {} s without including any of this node's {waiting} \
                 pending commands: either no core node is reachable (check with `tessera doctor`), or the core is \
                 withholding them; notify its operators. The commands stay in the outbox and are retried",
                for_ms / 1_000
            )
        });
        [stalled, refused, starved].into_iter().flatten().collect()
    }

    in_english!(submission_warnings(&self) -> Vec<String> = coded_submission_warnings);

    pub fn coded_restore_warning(&self) -> anyhow::Result<Option<Message>> {
        Ok(self.site.registration.restore.missing_studies()?.map(|missing| {
            message!(
                "{}{} studies that this hospital registered ({} to {}) are missing or incomplete in this archive: this \
                 directory was restored from an older backup. They remain in the ledger; resend their images, or \
                 restore a newer backup. `tessera restrictions status` names the lost corrections of reports",
                if missing.is_capped { "at least " } else { "" },
                missing.count,
                rfc3339(missing.first.0),
                rfc3339(missing.last.0)
            )
        }))
    }

    in_english!(restore_warning(&self) -> anyhow::Result<Option<String>> = coded_restore_warning);

    pub fn coded_unreadable_warning(&self) -> anyhow::Result<Option<Message>> {
        let mut records = self.site.lookups.unreadable.all();
        records.retain(|record| monotonic().since(record.last_met) < FAULT_SHOWN_MS);
        let named = records.iter().take(NAMED_MAX).map(|UnreadableRecord { index, author, fault, .. }| {
            let sites = self.site.base.ledger.sites_of(author)?.into_iter().map(|site| site.legal_name);
            anyhow::Ok(message!("entry {} by {} ({fault})", index.0, joined(sites, ", ")))
        });
        let named = Message::join(named.collect::<Result<Vec<_>, _>>()?, "; ");
        let more = if records.len() > NAMED_MAX { ", ..." } else { "" };
        Ok((!records.is_empty()).then(|| {
            message!(
                "{} records of patients who were looked up are unreadable by any node and are ignored; contact their \
                 authors: {named}{more}",
                records.len()
            )
        }))
    }

    in_english!(unreadable_warning(&self) -> anyhow::Result<Option<String>> = coded_unreadable_warning);
}

#[cfg(test)]
mod tests {
    use tessera_consensus::UnixMillis;

    use super::*;

    #[test]
    fn a_crash_is_shown_until_its_worker_has_recovered() {
        let panics = Panics { worker: "registrar", count: 3, last_at: UnixMillis(5_000), last_message: String::new() };
        let shown = |now_ms| recent_crashes(vec![panics.clone()], now_ms).count();
        assert_eq!([5_000, 4_999 + CRASH_SHOWN_MS, 5_000 + CRASH_SHOWN_MS].map(shown), [1, 1, 0]);
    }
}

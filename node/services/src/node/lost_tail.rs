//! Tells the operator how complete a restore is, and what to send again.

use tessera_api::restrictions::LostTail;
use tessera_base::time::{local, now_ms, rfc3339};
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::store::{LogEnd, ReplayedLog, Restore};
use tessera_site::text::Message;

use super::{Context, Node};

const HOUR_MS: u64 = 3_600_000;
/// Covers the senders' clocks, and a study that was being sent.
const RESEND_MARGIN_MS: u64 = HOUR_MS / 6;
const SUMMARY_MS: u64 = 72 * HOUR_MS;
const STUDIES_MAX: usize = 50;

impl Node {
    /// As the hospital's devices show it.
    pub(super) fn hospital_time(&self, ms: u64) -> String {
        local(ms, self.site.orders.utc_offset_hours().unwrap_or(0))
    }

    /// Until when the restored records, and the restrictions among them, are complete.
    pub(super) fn restored_until_ms(&self, restore: &Restore) -> tessera_site::Result<Option<u64>> {
        let gap = self.site.users.audit.gaps()?.into_iter().find(|gap| gap.until == restore.at);
        let until = restore.log.map(|log| log.until).or(gap.and_then(|gap| gap.from));
        Ok(until.map(|until| until.0))
    }

    fn log_extent(&self, restore: &Restore, log: ReplayedLog) -> Message {
        let until = self.hospital_time(log.until.0);
        match log.end {
            LogEnd::Gap => message!(
                "records are complete until {until}. The change log has a gap there, or was not read to its end"
            ),
            _ if restore.has_outlived_log() => {
                message!(
                    "records are complete until {until}. The old server worked on without its copy, and that work is lost"
                )
            }
            LogEnd::Closed => message!("records are complete until {until}, when the old server was shut down"),
            _ => message!("records are complete until {until}, where the change log ends"),
        }
    }

    fn resend_advice(&self, restore: &Restore, complete_until_ms: u64) -> Message {
        let [from, until] =
            [complete_until_ms.saturating_sub(RESEND_MARGIN_MS), restore.at.0].map(|it| self.hospital_time(it));
        message!("have the modalities, the HIS and the RIS send again what they sent from {from} to {until}")
    }

    pub(super) fn unconfirmed_log_warning(&self, restore: &Restore, log: ReplayedLog) -> Message {
        let (extent, resend) = (self.log_extent(restore, log), self.resend_advice(restore, log.until.0));
        message!(
            "this node was restored: {extent}; {resend}. Disclosures, films and registration wait until you repeat \
             any later restrictions and run `tessera restrictions confirm`"
        )
    }

    pub(super) fn uncopied_records_finding(&self) -> Option<Finding> {
        let since = self.hospital_time(self.site.base.store.uncopied_since()?.0);
        let says = message!("reports, critical findings and restrictions since {since} are not in the continuous copy");
        let remedy = message!("run `tessera off-site status`, and check the copy's disk or network");
        Some(Finding::warning("records.uncopied", says).remedy(remedy))
    }
}

impl Context {
    pub(super) fn lost_tail(&self, restore: &Restore) -> tessera_site::Result<LostTail> {
        let (node, mut tail) = (&self.node, LostTail::default());
        let until = node.restored_until_ms(restore)?;
        tail.complete_until = until.map(rfc3339);
        tail.log_end = restore.log.map(|it| <&str>::from(it.end).to_owned());
        tail.resend_from = until.map(|until| rfc3339(until.saturating_sub(RESEND_MARGIN_MS)));
        tail.is_short = restore.has_short_tail();
        if restore.is_waiting || now_ms().abs_diff(restore.at.0) < SUMMARY_MS {
            let of_backup = until.map(|until| message!("records are complete until {}", node.hospital_time(until)));
            tail.summary.extend(restore.log.map(|log| node.log_extent(restore, log)).or(of_backup));
            tail.summary.extend(until.map(|until| node.resend_advice(restore, until)));
            tail.summary.push(message!(
                "have staff repeat what they entered after the records end: reports, critical findings, \
                 consultation requests, referrals, discharges and withdrawn invitations"
            ));
            tail.summary.push(message!(
                "repeat a critical finding with the same list item or words, and a case with the same service, \
                 so that each counts once"
            ));
            // Releases before protocol 4 keep no change log.
            if restore.log.is_none() || !node.site.base.ledger.has_protocol_4()? {
                tail.summary.push(message!(
                    "a repeated case counts twice if this node or the regulator's ran release 0.3 or older at the time; \
                     give the regulator its number"
                ));
            }
        }
        let missing = node.member.archive.missing_images();
        let mut studies = missing.studies.iter().filter(|it| self.caller.may_see(&it.site));
        tail.incomplete_studies.extend(studies.by_ref().take(STUDIES_MAX).map(|it| it.message()));
        if missing.is_searching || studies.next().is_some() {
            tail.incomplete_studies.push(message!("this list may be incomplete; see `tessera missing-images`"));
        }
        Ok(tail)
    }
}

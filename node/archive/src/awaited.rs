//! Holds the answer for a signed report that arrives as DICOM until the continuous copy has it.

use std::sync::Arc;

use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_base::time::{now_ms, rfc3339};
use tessera_clinical::facts::is_report;
use tessera_site::catalogue;

use crate::Archive;

/// An older report comes with a migration, whose source keeps it.
const AGE_MS_MAX: u64 = 30 * 86_400_000;

/// `issued` is a DICOM date and time. A report without a date counts as recent.
fn is_recent(issued: &str, now_ms: u64) -> bool {
    let oldest = rfc3339(now_ms.saturating_sub(AGE_MS_MAX)).replace('-', "");
    issued.get(..8).filter(|it| !it.contains('.')).is_none_or(|date| Some(date) >= oldest.get(..8))
}

impl Archive {
    /// Call it after storing an object, and before answering. It returns at once for anything but a report.
    pub async fn await_copy_of(self: &Arc<Self>, sop_class: &str, sop_instance: &str) {
        if self.config.off_site.is_empty() || !is_report(sop_class) {
            return;
        }
        let (archive, sop) = (self.clone(), sop_instance.to_owned());
        let copying = async {
            if spawn_blocking(move || archive.carry_if_signed(&sop)).await?? {
                self.catalogue.await_copy().await?;
            }
            anyhow::Ok(())
        };
        if let Err(error) = copying.await {
            tracing::warn!(error = say::whole(&error), "failed to put a report in the change log");
        }
    }

    fn carry_if_signed(&self, sop: &str) -> anyhow::Result<bool> {
        let Some(object) = catalogue::object(self.catalogue.view(), sop)? else { return Ok(false) };
        let facts = self.report_facts(&object)?;
        let is_signed = facts.is_some_and(|it| it.is_doctors && it.is_final && is_recent(&it.issued, now_ms()));
        if is_signed {
            self.carry(&object)?;
        }
        Ok(is_signed)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_report_dated_over_a_month_ago_is_old() {
        let new_year_2027 = 1_798_761_600_000;
        for (issued, expected) in [("20261202", true), ("20261201235959", false), ("", true), ("101500.25", true)] {
            assert_eq!(super::is_recent(issued, new_year_2027), expected, "{issued}");
        }
    }
}

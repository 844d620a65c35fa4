//! Decides whether a failed attempt is repeated, and when.

use std::time::Duration;

use tessera_federation::retrieve::Failure;

use crate::SiteError;
use crate::features::disclosure::DisclosureError;
use crate::patient_keys::KeyError;

const PAUSE_MIN: Duration = Duration::from_secs(1);
/// An attempt costs a record in the audit trail, so a day of refusals leaves about a hundred.
const ATTEMPT_PAUSE_MAX: Duration = Duration::from_secs(15 * 60);
/// A probe names no patient and is recorded nowhere.
const PROBE_PAUSE_MAX: Duration = Duration::from_secs(60);

fn doubled(failures: u32) -> Duration {
    PAUSE_MIN * (1 << failures.min(16))
}

/// The pause after an error, or `None` if it does not pass by itself. `failures` counts the earlier attempts in a row
/// that brought nothing.
pub fn attempt_pause(error: &SiteError, failures: u32) -> Option<Duration> {
    let least_s = match error {
        SiteError::Disclosure(DisclosureError::Refused { code, .. }) => code.passes_in_s()?,
        SiteError::Disclosure(
            DisclosureError::NotCaughtUp
            | DisclosureError::HolderUnreachable { .. }
            | DisclosureError::TransferFailed {
                failure: Failure::Broken | Failure::Unreachable(_) | Failure::TimedOut(_) | Failure::Cancelled,
                ..
            },
        )
        | SiteError::Keys(KeyError::CoreUnreachable { .. }) => 0,
        _ => return None,
    };
    Some(doubled(failures).clamp(Duration::from_secs(least_s.into()).min(ATTEMPT_PAUSE_MAX), ATTEMPT_PAUSE_MAX))
}

pub fn probe_pause(failures: u32) -> Duration {
    doubled(failures).min(PROBE_PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use tessera_consensus::{Hash, SiteId, UnixMillis};
    use tessera_federation::retrieve::wire::v1::RefusalCode;

    use super::*;
    use crate::catalogue::copies::Closed;

    #[test]
    fn only_what_passes_by_itself_is_retried() {
        let holder = || "county-a".parse::<SiteId>().expect("a site");
        let failed = |failure| SiteError::from(DisclosureError::TransferFailed { holder: holder(), failure });
        let refused = |code| {
            SiteError::from(DisclosureError::Refused { holder: holder(), code, reasons: vec![], denials: vec![] })
        };
        let exhausted = KeyError::BudgetExhausted { allowed: 1, resets_at: UnixMillis(0), retry_in_ms: None };
        for (error, failures, expected_s) in [
            (failed(Failure::Broken), 0, Some(1)),
            (failed(Failure::Unreachable("no route".into())), 3, Some(8)),
            (failed(Failure::Broken), u32::MAX, Some(900)),
            (refused(RefusalCode::BUSY), 0, Some(5)),
            (refused(RefusalCode::STALE), 1, Some(60)),
            (refused(RefusalCode::STALE), 7, Some(128)),
            (DisclosureError::NotCaughtUp.into(), 0, Some(1)),
            (KeyError::CoreUnreachable { last: String::new() }.into(), 1, Some(2)),
            (refused(RefusalCode::DENIED), 0, None),
            (refused(RefusalCode::NOT_HERE), 0, None),
            (failed(Failure::WrongManifest { commitment: Hash::blake3(&[b"other"]) }), 0, None),
            (failed(Failure::Breach("an unrequested group")), 0, None),
            (failed(Failure::Sink("the disk is full".into())), 0, None),
            (DisclosureError::AccessEnded(Closed::Withdrawn).into(), 0, None),
            (exhausted.into(), 0, None),
        ] {
            assert_eq!(attempt_pause(&error, failures).map(|pause| pause.as_secs()), expected_s, "{error}");
        }
        assert_eq!([0, 5, 6, u32::MAX].map(|failures| probe_pause(failures).as_secs()), [1, 32, 60, 60]);
    }
}

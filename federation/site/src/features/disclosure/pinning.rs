//! Both sides of a request for a study whose images are still in the holder's PACS.
//!
//! A declared manifest is never sent. Once the rules allow a request, the holder retrieves the study, and meanwhile
//! refuses with [`RefusalCode::BUSY`] and a [`PinStage`]. The requester repeats the request until the study is pinned,
//! and then asks for the verified revision, on which the holder decides again.

use std::time::Duration;

use futures::future;
use strum::{Display, EnumString};
use tessera_federation::machine;
use tessera_federation::retrieve::Ruling;
use tessera_federation::retrieve::wire::v1::{RefusalCode, StudyRef};

use super::{DisclosureError, Holder, Retrieval};
use crate::catalogue::pins::PinError;
use crate::features::history::Person;
use crate::{Result, SiteError};

/// How long one decision waits for the PACS, and then for the registration. The requester waits 30 s for it.
const DECISION_WAIT: Duration = Duration::from_secs(8);
/// How long a requester repeats its request while the holder is retrieving.
pub(super) const RETRIEVING_MAX_MS: u64 = 30 * 60_000;
pub(super) const REPEAT_PAUSE: Duration = Duration::from_millis(100);
/// How long a requester waits for the verified revision to reach its replica.
const REVISION_WAIT: Duration = Duration::from_secs(30);

/// The code at the start of a refusal's reason. It is part of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum PinStage {
    PacsRetrieving,
    PacsRetrieved,
    PacsUnavailable,
    PacsFailed,
}

impl PinStage {
    pub fn of(reasons: &[String]) -> Option<Self> {
        reasons.first()?.split_once(':')?.0.parse().ok()
    }

    pub(crate) fn of_error(error: &SiteError) -> Option<Self> {
        let SiteError::Disclosure(DisclosureError::Refused { reasons, .. }) = error else { return None };
        Self::of(reasons)
    }

    pub(super) fn refusal(self) -> Ruling {
        let why = match self {
            Self::PacsRetrieving => "the holder is retrieving the study from its PACS; retry shortly",
            Self::PacsRetrieved => "the holder has retrieved the study and is registering its hashes; retry shortly",
            Self::PacsUnavailable => "the holder's PACS is unreachable or did not send the whole study; retry later",
            Self::PacsFailed => "the holder's PACS cannot supply this study; contact the holder's operator",
        };
        let code = if self == Self::PacsFailed { RefusalCode::NOT_HERE } else { RefusalCode::BUSY };
        Ruling::Deny { code, reasons: vec![format!("{self}: {why}")] }
    }
}

impl Holder {
    /// Has a declared study retrieved. Success is not reported: its objects may call for another decision.
    pub(super) async fn pin(&self, study: &str) -> Result<Ruling> {
        let stage = match self.runtime.timeout(DECISION_WAIT, self.catalogue.pins().request(study)).await {
            None => {
                tracing::info!("still retrieving a requested study from the PACS; the requester asks again");
                PinStage::PacsRetrieving
            }
            Some(Err(PinError::Unavailable(_))) => PinStage::PacsUnavailable,
            Some(Err(PinError::Failed(_))) => PinStage::PacsFailed,
            Some(Ok(())) => {
                self.runtime.timeout(DECISION_WAIT, self.await_registration(study)).await.transpose()?;
                PinStage::PacsRetrieving
            }
        };
        Ok(stage.refusal())
    }

    async fn await_registration(&self, study: &str) -> Result<()> {
        loop {
            let changed = future::select(self.catalogue.on_study_closed(), self.commands.on_outcomes());
            // A holder that is cut off would wait in vain, and an emergency needs no registration.
            let is_cut_off = self.clock.freshness_ms().is_none_or(|ms| u128::from(ms) > DECISION_WAIT.as_millis());
            if is_cut_off || !self.registrations.is_awaited(study)? {
                return Ok(());
            }
            changed.await;
        }
    }
}

impl Retrieval {
    /// Waits until the ledger has replaced the declared revision that was asked for, if it is in the ledger.
    pub(super) async fn await_verified_revision(&self, person: &Person, declared: &StudyRef) {
        let mut records = person.found.studies.iter();
        let Some(found) = records.find(|found| found.details.manifest == declared.commitment) else { return };
        let is_replaced = || {
            let record = machine::tag(self.ledger.state(), &found.place.tag).ok()??;
            record.ended.or(record.withdrawn).filter(|index| self.ledger.is_certified(*index))
        };
        self.runtime.timeout(REVISION_WAIT, self.ledger.wait_for(is_replaced)).await;
    }
}

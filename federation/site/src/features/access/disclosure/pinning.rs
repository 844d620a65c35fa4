//! Both sides of a request for a study whose images are still in the holder's PACS.
//!
//! A declared manifest is never sent. Once the rules allow a request, the holder retrieves the study, and meanwhile
//! refuses with [`RefusalCode::BUSY`] and a [`PinStage`]. The requester repeats the request until the study is pinned,
//! and then asks for the verified revision, on which the holder decides again.
//!
//! A pinned study is confirmed with the PACS once for each allowed request, which is then decided again.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Mutex;
use std::time::Duration;

use futures::future;
use strum::{Display, EnumString};
use tessera_federation::machine;
use tessera_federation::retrieve::wire::v1::{Challenge, RefusalCode, RetrievalId, RetrievalRequest, StudyRef};
use tessera_federation::retrieve::{Ruling, SESSIONS_MAX};
use tessera_federation::wire::v2::{DirectLookup, OFFERED_TEXT_CHARS_MAX, OfferedStudy};
use tessera_policy::Purpose;

use super::{AccessRequest, Holder, Offers, Retrieval};
use crate::catalogue::holds;
use crate::catalogue::pins::PinError;
use crate::features::pacs::{self, Confirmation, UNCONFIRMED_MARK};
use crate::features::persons::Person;
use crate::features::provenance::DisclosureError;
use crate::{Result, SiteError, lock};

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
    PacsUnconfirmed,
    /// The images are evicted, and the holder cannot read its off-site copies now.
    StoreUnavailable,
}

impl PinStage {
    pub fn of(reasons: &[String]) -> Option<Self> {
        reasons.first()?.split_once(':')?.0.parse().ok()
    }

    pub(crate) fn of_error(error: &SiteError) -> Option<Self> {
        let SiteError::Disclosure(DisclosureError::Refused { reasons, .. }) = error else { return None };
        Self::of(reasons)
    }

    pub fn refusal(self) -> Ruling {
        let why = match self {
            Self::PacsRetrieving => "the holder is retrieving the study from its PACS; retry shortly",
            Self::PacsRetrieved => "the holder has retrieved the study and is registering its hashes; retry shortly",
            Self::PacsUnavailable => "the holder's PACS is unreachable or sent none of the images; retry later",
            Self::PacsUnconfirmed => {
                "the holder's PACS has not confirmed this study recently; retry later, or contact the holder"
            }
            Self::StoreUnavailable => {
                "the images are temporarily unavailable in the holder's remote store; retry later"
            }
            Self::PacsFailed => "the holder's PACS cannot supply this study; contact the holder's operator",
        };
        let code = if self == Self::PacsFailed { RefusalCode::NOT_HERE } else { RefusalCode::BUSY };
        Ruling::Deny { code, reasons: vec![format!("{self}: {why}")] }
    }
}

/// The requests for which the PACS was asked, the last used last, and whether each goes ahead unconfirmed.
#[derive(Default)]
pub(crate) struct PacsChecks(Mutex<VecDeque<((Challenge, RetrievalId), bool)>>);

impl PacsChecks {
    const MAX: usize = 4 * SESSIONS_MAX;

    fn get(&self, request: &RetrievalRequest) -> Option<bool> {
        let mut all = lock(&self.0);
        let at = all.iter().position(|(of, _)| *of == (request.challenge, request.id))?;
        let found = all.remove(at)?;
        all.push_back(found);
        Some(found.1)
    }

    fn add(&self, request: &RetrievalRequest, is_unconfirmed: bool) {
        let mut all = lock(&self.0);
        if all.len() == Self::MAX {
            all.pop_front();
        }
        all.push_back(((request.challenge, request.id), is_unconfirmed));
    }

    pub(super) fn is_unconfirmed(&self, request: &RetrievalRequest) -> bool {
        self.get(request) == Some(true)
    }
}

impl Offers {
    /// Describes the studies of an emergency, and marks those that their PACS has not confirmed.
    pub(super) async fn describe_in_emergency(
        &self,
        lookup: &DirectLookup,
        request: &AccessRequest,
    ) -> Result<(Vec<OfferedStudy>, u32)> {
        let (catalogue, described) = (&self.authoriser.catalogue, self.describe(lookup, request, None).await?);
        let is_old = |uid: &&str| !pacs::is_confirmed(catalogue.view(), uid, self.clock.wall().0).unwrap_or(false);
        let old = Vec::from_iter(described.0.iter().map(|it| it.study.study_uid.as_str()).filter(is_old));
        if old.is_empty() {
            return Ok(described);
        }
        let answers =
            future::join_all(Vec::from_iter(old.iter().map(|uid| pacs::confirm(catalogue, &self.runtime, uid)))).await;
        let unconfirmed = BTreeSet::from_iter(
            old.into_iter().zip(answers).filter(|(_, it)| !matches!(it, Ok(Confirmation::Current))).map(|(uid, _)| uid),
        );
        let (mut studies, withheld) = self.describe(lookup, request, None).await?;
        for it in studies.iter_mut().filter(|it| unconfirmed.contains(it.study.study_uid.as_str())) {
            it.description =
                UNCONFIRMED_MARK.chars().chain(it.description.chars()).take(OFFERED_TEXT_CHARS_MAX).collect();
        }
        Ok((studies, withheld))
    }
}

impl Holder {
    /// Whether the PACS must still be asked for the study of an allowed request.
    pub(super) fn needs_confirmation(&self, request: &RetrievalRequest) -> Result<bool> {
        Ok(pacs::is_followed(self.catalogue.view(), request.study.study_uid.as_str())?
            && self.pacs_checks.get(request).is_none())
    }

    /// Asks the PACS. Returns a refusal, or `None` if the request is to be decided again.
    pub(super) async fn confirm(&self, request: &RetrievalRequest) -> Result<Option<Ruling>> {
        let uid = request.study.study_uid.as_str();
        // Only an emergency is allowed a study whose correction is not in the ledger yet.
        let was_corrected = holds::is_corrected(self.catalogue.view(), uid)?;
        let confirmation = pacs::confirm(&self.catalogue, &self.runtime, uid).await?;
        match confirmation {
            _ if request.purpose == Purpose::Emergency => {}
            Confirmation::Current => {}
            Confirmation::Pending => return Ok(Some(PinStage::PacsRetrieving.refusal())),
            Confirmation::Failed => return Ok(Some(PinStage::PacsUnconfirmed.refusal())),
        }
        let is_revised =
            (!was_corrected && holds::is_corrected(self.catalogue.view(), uid)?) || !self.can_serve(&request.study)?;
        if is_revised && !self.registrations.is_retracted(uid)? {
            self.runtime.timeout(DECISION_WAIT, self.await_registration(uid)).await.transpose()?;
            return Ok(Some(PinStage::PacsRetrieved.refusal()));
        }
        self.pacs_checks.add(request, confirmation != Confirmation::Current);
        Ok(None)
    }

    /// Has a declared or evicted study retrieved. Success is not reported: its objects may call for another decision.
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

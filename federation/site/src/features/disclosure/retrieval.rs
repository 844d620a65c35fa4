//! Fetches a study from its holder into a working copy.
//!
//! The copy is never registered as this site's own study, and is shown only once it is complete. An interrupted fetch
//! resumes from the objects that have arrived.

use std::sync::Arc;

use tessera_consensus::SiteId;
use tessera_consensus::kernel::NodeRecord;
use tessera_federation::DisclosureId;
use tessera_federation::history::FoundStudy;
use tessera_federation::retrieve::wire::v1::{Basis, RefusalCode, RetrievalId, StudyRef};
use tessera_federation::retrieve::{Failure, Intent, Selection, Summary};
use tessera_policy::{Purpose, Uid};

use super::grants::FetchScope;
use super::{DisclosureError, Receipts, WorkingCopies};
use crate::catalogue::StudyGuard;
use crate::catalogue::copies::CopyId;
use crate::clock::Clock;
use crate::features::consent::blocking_denials;
use crate::features::history::{Occasion, Person, Persons};
use crate::features::identity::PatientInput;
use crate::ledger::Ledger;
use crate::ports::{OnProgress, Peers, Progress, Runtime, Stage, Transfer, Transfers};
use crate::retry::Trigger;
use crate::{Caller, Result, SiteConfig, SiteError};

#[derive(Clone, Debug)]
pub struct FetchStudy {
    /// An identifier as it was typed.
    pub patient: String,
    /// Study Instance UID.
    pub study: String,
    pub purpose: Purpose,
    /// The ID of the site to fetch from, if several hold the study.
    pub holder: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Fetched {
    pub copy: CopyId,
    pub disclosure: DisclosureId,
    pub objects: u32,
    pub bytes: u64,
    /// Bytes that an earlier attempt had already brought.
    pub resumed_bytes: u64,
}

pub struct Retrieval {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) persons: Arc<Persons>,
    pub(crate) copies: Arc<WorkingCopies>,
    pub(crate) receipts: Arc<Receipts>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) transfers: Arc<dyn Transfers>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

/// Wakes the eviction worker however a transfer ends: even a cancelled one may leave a partial copy.
struct FireOnDrop<'a>(&'a Trigger);

impl Drop for FireOnDrop<'_> {
    fn drop(&mut self) {
        self.0.fire();
    }
}

impl Retrieval {
    /// Fetches a study. The caller holds its lock, because two fetches would write the same partial objects.
    pub async fn fetch(
        &self,
        caller: &Caller,
        request: &FetchStudy,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        self.config.site_of(caller)?;
        if lock.uid() != request.study {
            return Err(SiteError::inconsistent("a fetch holds the lock of another study"));
        }
        let person = self.persons.look_up(caller, &self.input.parse(&request.patient)?, Occasion::Fetch).await?;
        let study = self.find(&person, request)?;
        if self.config.is_own(&study.site) && !caller.may_see(study.site.as_str()) {
            return Err(DisclosureError::SameNode.into());
        }
        let holder =
            self.ledger.node_of(&study.site)?.ok_or_else(|| DisclosureError::HolderInactive(study.site.clone()))?;
        progress(Progress::at(Stage::Contacting(study.site.clone())));
        // Whatever is revoked from here on closes the copy, whether or not the holder knew of it.
        let seen = self.ledger.seen().ok_or(DisclosureError::NotCaughtUp)?.size.0;
        let purpose = request.purpose;
        let scope = || FetchScope { holder: &study.site, study: &study.study_uid, purpose, at: self.clock.now() };
        let denials =
            || blocking_denials(&self.ledger, &person, self.clock.now(), &caller.site, &study.study_uid, purpose);
        if let Some(consent) = self.copies.all_revoked_here(&person.found, &scope())? {
            return Err(DisclosureError::RevokedHere { consent, denials: denials() }.into());
        }
        let copy = CopyId { holder: study.site.clone(), record: study.record, revision: study.revision };
        let intent = self.intent(caller, &study, purpose, &holder)?;
        let summary = self.transfer(copy.clone(), intent, progress).await.map_err(|failure| match failure {
            Failure::Refused(signed) => {
                let (code, reasons) = (signed.refusal.code, signed.refusal.reasons);
                let denials = if code == RefusalCode::DENIED { denials() } else { Vec::new() };
                DisclosureError::Refused { holder: study.site.clone(), code, reasons, denials }
            }
            failure => {
                if failure.is_holders_fault() {
                    self.peers.report_fault(holder.join.node_id(), &format_args!("study {}: {failure}", study.record));
                }
                DisclosureError::TransferFailed { holder: study.site.clone(), failure }
            }
        })?;
        self.receipts.record_as_requester(&summary.receipt).await?;
        let Summary { disclosure, missing, held, received_bytes, reused_bytes, .. } = summary;
        if !missing.is_empty() {
            return Err(DisclosureError::Incomplete { holder: copy.holder, missing, received: held }.into());
        }
        self.copies.origins.put(&copy, &person.identifiers, purpose, &caller.site)?;
        let record = self.copies.authorise(&copy, &person, &scope(), disclosure, seen).await?;
        if let Some(why) = self.copies.why_closed(&record, Some(purpose))? {
            return Err(DisclosureError::AccessEnded(why).into());
        }
        Ok(Fetched {
            copy,
            disclosure,
            objects: held,
            bytes: received_bytes + reused_bytes,
            resumed_bytes: reused_bytes,
        })
    }

    /// The requested study at the named site, or at the first other site that holds it.
    fn find(&self, person: &Person, request: &FetchStudy) -> Result<StudyRef> {
        let uid_of = |found: &FoundStudy| -> Option<Uid> {
            found
                .details
                .shown
                .as_ref()
                .map(|shown| shown.study_uid.clone())
                .filter(|uid| uid.as_str() == request.study)
        };
        let current = person.found.current();
        let records: Vec<_> = current.iter().filter_map(|found| Some((&found.details, uid_of(found)?))).collect();
        if records.is_empty() {
            return Err(DisclosureError::StudyNotFound(request.study.clone()).into());
        }
        let is_wanted = |site: &SiteId| {
            !self.config.is_own(site) && request.holder.as_ref().is_none_or(|holder| site.as_str() == holder)
        };
        let record = records.into_iter().find(|(details, _)| is_wanted(&details.site));
        let (details, study_uid) = record.ok_or_else(|| DisclosureError::NotHeldThere(request.holder.clone()))?;
        // A denial under an identifier that is unknown here could not close the copy.
        if person.is_hidden_by(&details.site) {
            return Err(DisclosureError::HiddenIdentifier(details.site.clone()).into());
        }
        let (site, record, revision) = (details.site.clone(), details.record, details.revision);
        Ok(StudyRef { site, record, revision, study_uid, commitment: details.manifest })
    }

    fn intent(&self, caller: &Caller, study: &StudyRef, purpose: Purpose, holder: &NodeRecord) -> Result<Intent> {
        Ok(Intent {
            id: RetrievalId::from_bytes(self.runtime.random()),
            holder: holder.join.node_id(),
            holder_key: holder.keys.command,
            site: caller.site.clone(),
            user: caller.assertion()?,
            study: study.clone(),
            purpose,
            basis: Basis::default(),
            break_glass: None,
            seen: self.ledger.seen().ok_or(DisclosureError::NotCaughtUp)?,
            note: None,
            selection: Selection::All,
        })
    }

    async fn transfer(&self, copy: CopyId, intent: Intent, progress: OnProgress) -> Result<Summary, Failure> {
        let _eviction = FireOnDrop(&self.copies.fetched);
        let (ledger, runtime) = (self.ledger.clone(), self.runtime.clone());
        let next_intent = Box::new(move || renewed(intent.clone(), &ledger, &*runtime));
        let (started, started_monotonic, runtime) = (self.clock.now(), self.runtime.monotonic(), self.runtime.clone());
        let now = Arc::new(move || started.plus_ms(runtime.monotonic().since(started_monotonic)));
        self.transfers.fetch(Transfer { copy, next_intent, now, progress }).await
    }
}

/// The request for a new attempt: with a new ID, the newest certificate, and the holder's present node and key.
fn renewed(mut intent: Intent, ledger: &Ledger, runtime: &dyn Runtime) -> Intent {
    intent.id = RetrievalId::from_bytes(runtime.random());
    if let Ok(Some(holder)) = ledger.node_of(&intent.study.site) {
        (intent.holder, intent.holder_key) = (holder.join.node_id(), holder.keys.command);
    }
    // In this order, so that the note proves at least what is claimed as seen.
    intent.seen = ledger.seen().unwrap_or(intent.seen);
    intent.note = ledger.replica().certificate().map(|certificate| certificate.signed().to_note());
    intent
}

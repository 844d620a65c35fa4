//! The holder's side of the audit trail: what other sites received or were refused.

use serde::{Deserialize, Serialize};
use tessera_clinical::facts::is_report;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::{Challenge, Receipt, RetrievalRequest, SignedRequest};
use tessera_federation::wire::v2::DocumentVersion;
use tessera_policy::{BasisKind, Identifier, Level, Purpose, UserAssertion};

use super::{Action, Audit, Concerning, Subject, accesses, log_failure};
use crate::store::tables;
use crate::{Caller, Result, catalogue, message};

/// How the detail of a holder's `report_read` begins.
pub(super) const REPORTS_ONLY: &str = "only the reports were sent";
/// And that of a disclosure that a restore had lost. The record has the time of its return.
pub(super) const RETURNED: &str = "sent before the restore";

tables! {
    /// Disclosure: the signed request that led to it.
    pub(crate) DISCLOSURES: Table<DisclosureId, SignedRequest> {
        number: Prefix::Disclosures, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Kept, deletion: Never("it is evidence"),
    }
    /// A request's challenge: the rules and document versions that allowed its disclosure.
    pub(crate) DISCLOSURE_GROUNDS: Table<Challenge, Grounds> {
        number: Prefix::DisclosureGrounds, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Study, restore: Backup, correction: Kept, deletion: Never("it is evidence"),
    }
    /// A request's challenge: the patient's identifiers at the time of its disclosure.
    pub(super) DISCLOSED_PATIENTS: Table<Challenge, Vec<Identifier>> {
        number: Prefix::DisclosedPatients, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Patient, restore: Recovered, correction: Kept, deletion: Never("it is evidence"),
    }
}

/// One of this node's studies that another site received. It is stored for research copies, so add no field.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Disclosed {
    /// By the requester's clock.
    pub requested: UnixMillis,
    pub study: String,
    /// The study's identifiers at that time.
    pub patient: Vec<Identifier>,
    pub holder: SiteId,
    pub requester: SiteId,
    pub user: UserAssertion,
    pub purpose: Purpose,
    /// `None` for a disclosure by release 8905e2b, and for one that came back after a restore.
    pub grounds: Option<Grounds>,
}

/// Another site's user appears as `NAME@SITE`.
fn requester(RetrievalRequest { study, user, .. }: &RetrievalRequest) -> Caller {
    let name = format!("{}@{}", user.user(), user.site());
    Caller { is_confined: true, ..Caller::operator(study.site.clone(), &name, user.role()) }
}

impl Audit {
    /// The transfer does not wait for this record, because the disclosure itself is durable already.
    pub fn record_disclosed(&self, request: &RetrievalRequest, objects: u32) {
        let record = || {
            if !DISCLOSED_PATIENTS.contains(&self.store, &request.challenge)? {
                DISCLOSED_PATIENTS.write(&self.store, &request.challenge, &self.present_patient(request)?)?;
            }
            self.submit_sent(request, Action::Disclosed, message!("{objects} objects"))
        };
        log_failure(record(), &requester(request), Action::Disclosed);
    }

    pub fn record_denied(&self, request: &RetrievalRequest, reasons: &[String]) {
        let about = Concerning::Study(request.study.study_uid.to_string());
        self.log_refusal(&requester(request), &about, message!("for {}: {}", request.purpose, reasons.join("; ")));
    }

    /// Records that a disclosure ended with only the reports sent, if the holder's receipt shows it. A request is always
    /// for the whole study. Blocks for the disk.
    pub fn record_receipt(&self, receipt: &Receipt) -> Result<()> {
        let signed = DISCLOSURES.get(&self.store, &receipt.disclosure)?;
        let Some(SignedRequest { request, .. }) = signed.filter(|_| receipt.complete) else { return Ok(()) };
        let (view, uid) = (self.catalogue.view(), request.study.study_uid.as_str());
        if catalogue::study(view, uid)?.is_none_or(|study| receipt.objects >= study.objects) {
            return Ok(());
        }
        let mut reports = catalogue::objects_of(view, uid, None)?;
        reports.retain(|it| is_report(&it.description.sop_class));
        // The requester states the objects, but this node counted the bytes.
        if (1..=reports.len()).contains(&(receipt.objects as usize))
            && receipt.bytes <= reports.iter().map(|it| it.size).sum()
        {
            self.submit_sent(&request, Action::ReportRead, REPORTS_ONLY)?;
        }
        Ok(())
    }

    pub(super) fn submit_sent(
        &self,
        request: &RetrievalRequest,
        action: Action,
        what: impl std::fmt::Display,
    ) -> Result<()> {
        let (site, study) = (request.study.site.clone(), Some(request.study.study_uid.to_string()));
        let subject = Subject { site, study, identifiers: self.disclosed_patient(request)? };
        self.submit(&requester(request), action, subject, &message!("{what} for {}", request.purpose)).map(drop)
    }

    pub(super) fn present_patient(&self, request: &RetrievalRequest) -> Result<Vec<Identifier>> {
        let study = catalogue::study(self.catalogue.view(), request.study.study_uid.as_str())?;
        Ok(study.map(|it| self.of_study(&it)).unwrap_or_default())
    }

    /// Release 35aa1ad named the patient only in the audit record, and release 8905e2b nowhere.
    pub(super) fn disclosed_patient(&self, request: &RetrievalRequest) -> Result<Vec<Identifier>> {
        if let Some(patient) = DISCLOSED_PATIENTS.get(&self.store, &request.challenge)? {
            return Ok(patient);
        }
        let (user, numbers) =
            (requester(request).user, accesses::indexed(&self.store, request.study.study_uid.as_str())?);
        let records = numbers.iter().map(|(number, _)| self.log.record(*number)).collect::<Result<Vec<_>>>()?;
        let nearest =
            records.into_iter().filter(|it| it.user == user).min_by_key(|it| it.time_ms.abs_diff(request.created.0));
        nearest.map_or_else(|| self.present_patient(request), |it| Ok(it.identifiers))
    }
}

/// Stored with each disclosure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Grounds {
    /// The rules that allowed it, at every level.
    pub basis: Vec<tessera_policy::Basis>,
    pub versions: Vec<DocumentVersion>,
}

impl Grounds {
    /// The main basis: an emergency if there was one, or else consent before anything else.
    pub fn kind(&self) -> BasisKind {
        let kinds = self.basis.iter().filter(|basis| basis.level == Level::Federation).map(|basis| basis.kind);
        kinds.min_by_key(|kind| (*kind != BasisKind::BreakGlass, *kind)).unwrap_or(BasisKind::Agreed)
    }
}

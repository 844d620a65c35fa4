//! Certificate signatures on reports.
//!
//! A report never waits for its signature. The signer's node obtains that afterwards and adds it to the case's log.
//! Every node that has the log rebuilds the signed statement from its own copy of the report, and verifies it.

mod signing;
mod statement;
mod wire;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_consensus::UnixMillis;
use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;
use tessera_pki::{Signature, Verified};

use super::wire::{Digest, Entry};
use super::{Case, CaseBook, CaseWriter, Cases, IssuedReport, Setting};
use crate::Result;
use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::features::audit::Audit;
use crate::features::messages::Messages;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::{Store, tables};

pub use crate::features::policy::trust::Trust;
pub use signing::{SignReply, SignRequest, Signer};
pub(crate) use signing::{Signings, signings};
pub use tessera_pki::{RevocationList, Summary, summarise};

pub(crate) use wire::{ENVELOPE_BYTES_MAX, Envelope};

/// The newest signatures of one report that are tried. An honest node sends a second one to add a time stamp.
const ATTEMPTS_MAX: usize = 2;
/// How long the filed document, which cannot change, waits for a pending signature.
const FILING_WAIT_MS: u64 = 45_000;

tables! {
    /// Case and report version: the roots and the certificate with which its signature was first verified.
    ACCEPTED_SIGNATURES: Table<(ConsultationId, u32), Accepted> {
        number: Prefix::AcceptedSignatures, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Recovered, correction: Kept,
        deletion: With(|case: &Case| case.state.reports.iter().filter_map(|it| Some((case.id(), it.version?)))),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignatureKind {
    Account,
    Pending,
    Certificate,
    Timestamped,
    Refused,
}

pub struct ReportSignature {
    pub kind: SignatureKind,
    pub verified: Option<Verified>,
    /// Why it was refused or, at the signer's node, why none was obtained.
    pub fault: Option<String>,
    /// The case no longer describes the patient as the signed statement does.
    pub is_patient_changed: bool,
}

/// What a signature was first verified with, so that it outlasts changes of the alliance's list. A disk format.
#[derive(Serialize, Deserialize)]
struct Accepted {
    envelope: Digest,
    roots: Vec<Vec<u8>>,
    fingerprint: String,
}

fn digest(bytes: &[u8]) -> Digest {
    *blake3::hash(bytes).as_bytes()
}

impl IssuedReport {
    fn is_signer_of(&self, entry: &Entry) -> bool {
        self.signer.as_ref().zip(entry.by.as_ref()).is_some_and(|(signer, by)| signer.is(&by.site, &by.user))
    }
}

impl Case {
    fn announced_tag(&self, report: &IssuedReport) -> Option<String> {
        let before = self.entries().take(report.position).filter(|it| report.is_signer_of(it));
        before.last().and_then(wire::announced_tag)
    }

    /// Why the signer's node last refused a signature of the report.
    fn signers_refusal(&self, report: &IssuedReport) -> Option<String> {
        let later = self.entries().skip(report.position).filter(|it| report.is_signer_of(it));
        later.filter_map(wire::refused).filter(|it| Some(it.0) == report.version).last().map(|it| it.1)
    }

    /// Oldest first, each with the time at which the owner got it.
    fn envelopes(&self, report: &IssuedReport) -> Vec<(Envelope, UnixMillis)> {
        let later = self.entries().skip(report.position).filter(|it| report.is_signer_of(it));
        let all = later.filter_map(|it| Some((Envelope::of(it)?, it.logged)));
        all.filter(|(it, _)| Some(it.version) == report.version).collect()
    }
}

/// Obtains and verifies certificate signatures.
pub(crate) struct Signing {
    pub cases: Arc<Cases>,
    pub book: Arc<CaseBook>,
    pub writer: Arc<CaseWriter>,
    pub standards: Arc<Standards>,
    pub messages: Arc<Messages>,
    pub audit: Arc<Audit>,
    pub store: Arc<Store>,
    pub ledger: Arc<Ledger>,
    pub clock: Arc<Clock>,
    pub runtime: Arc<dyn Runtime>,
    pub signer: Setting<Arc<dyn Signer>>,
    pub signings: Signings,
}

impl Signing {
    /// `fingerprints` are those of the signer's certificates. An error is a fault's code.
    fn verify(
        &self,
        signature: &Signature,
        statement: &str,
        (roots, fingerprints): (&[Vec<u8>], &[String]),
        received: UnixMillis,
    ) -> Result<Verified, &'static str> {
        let lists = crate::lock(&self.standards.revocation_lists).clone();
        let it = signature.verify(statement.as_bytes(), roots, (received.0 / 1000) as i64);
        let it = it.and_then(|it| it.checked_against(&lists)).map_err(|it| it.code())?;
        if fingerprints.contains(&it.fingerprint) { Ok(it) } else { Err("wrong-signer") }
    }

    /// How a report is signed, as this node verifies it now. `None` for one without a signer.
    pub fn signature(&self, case: &Case, report: &IssuedReport) -> Result<Option<ReportSignature>> {
        let (Some(version), Some(signer)) = (report.version, &report.signer) else { return Ok(None) };
        let (name, mut refusal) = ((case.id(), version), None);
        let accepted = ACCEPTED_SIGNATURES.get(&self.store, &name)?;
        for (attempt, (envelope, received)) in case.envelopes(report).into_iter().rev().enumerate() {
            let (hash, trust) = (digest(&encode(&envelope)), self.signature_trust());
            let known = accepted.as_ref().filter(|it| it.envelope == hash);
            let anchors = match known {
                Some(it) => (it.roots.as_slice(), std::slice::from_ref(&it.fingerprint)),
                None if attempt < ATTEMPTS_MAX => trust.anchors(&signer.site, &signer.user),
                None => continue,
            };
            let statement = statement::find(case, report, &envelope.statement).ok_or("mismatch");
            match statement.and_then(|it| self.verify(&envelope.signature(), &it, anchors, received)) {
                Ok(it) => {
                    if known.is_none() {
                        let kept = Accepted { envelope: hash, roots: it.roots(), fingerprint: it.fingerprint.clone() };
                        ACCEPTED_SIGNATURES.write(&self.store, &name, &kept).map(drop)?;
                    }
                    let is_stamped = it.signature.timestamp.is_some();
                    return Ok(Some(ReportSignature {
                        kind: if is_stamped { SignatureKind::Timestamped } else { SignatureKind::Certificate },
                        is_patient_changed: it.content != statement::of(case, report, &case.state.patient).as_bytes(),
                        verified: Some(it),
                        fault: None,
                    }));
                }
                Err(fault) => refusal = refusal.or(Some(fault)),
            }
        }
        let job = self.signing(case.id(), version)?;
        let is_idle = job.as_ref().is_none_or(|it| it.fault.is_some());
        let (kind, fault) = match (case.signers_refusal(report).filter(|_| is_idle).as_deref().or(refusal), job) {
            (Some(fault), _) => (SignatureKind::Refused, Some(fault.to_owned())),
            (None, Some(job)) => (SignatureKind::Pending, job.fault),
            (None, None) if case.announced_tag(report).is_some() => (SignatureKind::Pending, None),
            (None, None) => (SignatureKind::Account, None),
        };
        Ok(Some(ReportSignature { kind, verified: None, fault, is_patient_changed: false }))
    }

    /// A document that cannot be loaded trusts nobody, and holds up no report. The status warns of it.
    pub(super) fn signature_trust(&self) -> std::sync::Arc<Trust> {
        self.standards.signature_trust().map(|it| it.value.clone()).unwrap_or_default()
    }

    /// Verifies the signatures from a position of the log on, with the list that is in force when they arrive.
    pub(super) fn verify_arrived(&self, case: &Case, from: usize) -> Result<()> {
        self.resume_signing(case)?;
        let versions = BTreeSet::from_iter(case.entries().skip(from).filter_map(Envelope::of).map(|it| it.version));
        let mut reports = versions.into_iter().filter_map(|it| case.state.version(it));
        reports.try_for_each(|it| self.signature(case, it).map(drop))
    }

    /// Whether a version should not be filed yet, because its signature is expected. An emergency never waits.
    pub fn awaits_signature(&self, case: &Case, version: u32) -> bool {
        let is_urgent = case.claim().is_emergency || !case.state.critical.is_empty();
        let is_new = |it: &Entry| self.clock.now().0.abs_diff(it.logged.0) < FILING_WAIT_MS;
        case.state.version(version).filter(|_| !is_urgent).is_some_and(|it| {
            // A correction must replace the filed report at once.
            it.status == super::ReportStatus::Final
                && !case.state.is_superseded(it)
                && case.entries().nth(it.position).is_some_and(is_new)
                && case.announced_tag(it).is_some()
                && case.signers_refusal(it).is_none()
                && case.envelopes(it).is_empty()
        })
    }
}

//! Dispatches the kinds of protocol 2. Only assessments and recognition steps have a sealed body.
//!
//! | kind | rule |
//! | --- | --- |
//! | document, document vote | see [`super::documents`] |
//! | disclosure basis | the disclosure exists; this node speaks for its holder; once |
//! | break-glass review | this node speaks for the reviewing party; once for each party |
//! | assessment | it names a study record of its own that stands; its number is the next one |
//! | recognition step | this node speaks for the site; once for each step of a prompt |
//! | consultation step | this node speaks for the requester; once for each entry of a case |

use tessera_consensus::kernel::{Rejection, StateRead};
use tessera_consensus::wire::encode;
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::{LedgerIndex, NodeId, SiteId};
use tessera_storage::engine::EngineError;

use super::{Done, Step, disclosure, documents, key, recognition, rejections, speaks_for};
use crate::wire::Format;
use crate::wire::v2::{
    self, AssessmentPublic, BreakGlassReviewPublic, CaseStepPublic, DisclosureBasisPublic, DocumentPart, DocumentVote,
    StepPublic,
};

fn basis_key(public: &DisclosureBasisPublic) -> Vec<u8> {
    key(b'B', public.disclosure.as_bytes())
}

fn review_key(public: &BreakGlassReviewPublic) -> Vec<u8> {
    key(b'R', &[public.break_glass.as_bytes(), public.reviewer().as_str().as_bytes()].concat())
}

fn case_step_key(it: &CaseStepPublic) -> Vec<u8> {
    key(b'C', &[&it.case.as_bytes()[..], &it.entry.to_be_bytes(), it.requester.as_str().as_bytes()].concat())
}

/// The steps that a site has recorded for one of its consultations, by the IDs of their log entries.
pub fn case_steps(
    state: &(impl StateRead + ?Sized),
    case: &crate::ConsultationId,
    requester: &SiteId,
) -> Result<Vec<(u64, LedgerIndex)>, EngineError> {
    let (prefix, mut steps) = (key(b'C', case.as_bytes()), Vec::new());
    for (key, _) in state.read_prefix(&prefix, usize::MAX)? {
        if let Some((entry, site)) = key[prefix.len()..].split_first_chunk()
            && site == requester.as_str().as_bytes()
        {
            steps.extend(state.value(&key)?.map(|index| (u64::from_be_bytes(*entry), index)));
        }
    }
    Ok(steps)
}

/// The steps of every case that a site has opened for the same request as this one, with their cases.
///
/// A request has several cases if it was repeated after a restore. Their IDs agree in bytes 0, 1 and 4 to 9.
pub fn request_steps(
    state: &(impl StateRead + ?Sized),
    case: &crate::ConsultationId,
    requester: &SiteId,
) -> Result<Vec<(crate::ConsultationId, LedgerIndex)>, EngineError> {
    let (prefix, mut steps) = (key(b'C', &case.as_bytes()[..2]), Vec::new());
    for (key, _) in state.read_prefix(&prefix, usize::MAX)? {
        if let Some((id, rest)) = key[prefix.len() - 2..].split_first_chunk::<16>()
            && id[4..10] == case.as_bytes()[4..10]
            && rest.get(8..) == Some(requester.as_str().as_bytes())
        {
            steps.extend(state.value(&key)?.map(|index| (crate::ConsultationId::from_bytes(*id), index)));
        }
    }
    Ok(steps)
}

/// [`super::applied_at`] for these kinds.
pub(super) fn applied_at(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    kind: Kind,
    public: &[u8],
) -> Result<Option<LedgerIndex>, EngineError> {
    let found = match kind {
        v2::DOCUMENT => DocumentPart::from_bytes(public).map(|part| documents::submitted_at(state, node, &part)),
        v2::DOCUMENT_VOTE => DocumentVote::from_bytes(public).map(|vote| documents::voted_at(state, node, &vote)),
        v2::DISCLOSURE_BASIS => DisclosureBasisPublic::from_bytes(public).map(|it| state.value(&basis_key(&it))),
        v2::BREAK_GLASS_REVIEW => BreakGlassReviewPublic::from_bytes(public).map(|it| state.value(&review_key(&it))),
        v2::ASSESSMENT => {
            AssessmentPublic::from_bytes(public).map(|it| recognition::assessment(state, &it.of, it.number))
        }
        v2::RECOGNITION_STEP => StepPublic::from_bytes(public).map(|it| recognition::step(state, &it)),
        v2::CONSULTATION_STEP => CaseStepPublic::from_bytes(public).map(|it| state.value(&case_step_key(&it))),
        _ => return Ok(None),
    };
    found.unwrap_or(Ok(None))
}

impl Step<'_, '_, '_> {
    /// Applies a kind that protocol 1 does not have. Before the activation it is unknown, exactly as to release 8905e2b.
    pub(super) fn apply_protocol_2(&mut self, kind: Kind) -> Done {
        if self.entry.protocol < v2::PROTOCOL || v2::kind_name(kind).is_none() {
            return Ok(Err(Rejection::UNKNOWN_KIND));
        }
        if self.entry.body.sealed.is_some() != [v2::ASSESSMENT, v2::RECOGNITION_STEP].contains(&kind) {
            return Ok(Err(Rejection::MALFORMED));
        }
        let done = match kind {
            v2::DOCUMENT => self.parsed(Self::document_part)?,
            v2::DOCUMENT_VOTE => self.parsed(Self::document_vote)?,
            v2::DISCLOSURE_BASIS => self.parsed(Self::disclosure_basis)?,
            v2::BREAK_GLASS_REVIEW => {
                self.parsed(|step, public: BreakGlassReviewPublic| step.once(public.reviewer(), review_key(&public)))?
            }
            v2::ASSESSMENT => self.parsed(Self::assessment)?,
            v2::RECOGNITION_STEP => self.parsed(Self::recognition_step)?,
            v2::CONSULTATION_STEP => {
                self.parsed(|step, public: CaseStepPublic| step.once(&public.requester, case_step_key(&public)))?
            }
            _ => Err(Rejection::UNKNOWN_KIND),
        };
        if done.is_ok() {
            self.count()?;
        }
        Ok(done)
    }

    fn disclosure_basis(&mut self, public: DisclosureBasisPublic) -> Done {
        match disclosure(self.state, &public.disclosure)? {
            Some(record) if self.is_party(&record.holder, &public.disclosure, record.index)? => {
                self.take_key(basis_key(&public))
            }
            Some(_) => Ok(Err(rejections::NOT_YOURS)),
            None => Ok(Err(rejections::NO_SUCH_RECORD)),
        }
    }

    /// Takes a free key in the name of one of the author's sites.
    pub(super) fn once(&mut self, site: &SiteId, place: Vec<u8>) -> Done {
        if !speaks_for(self.entry.origin, site) {
            return Ok(Err(rejections::NOT_YOURS));
        }
        self.take_key(place)
    }

    fn take_key(&mut self, place: Vec<u8>) -> Done {
        if self.state.contains(&place)? {
            return Ok(Err(rejections::ID_TAKEN));
        }
        self.state.put(place, encode(&self.entry.index));
        Ok(Ok(()))
    }
}

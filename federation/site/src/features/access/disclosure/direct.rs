//! The requester's side of a direct lookup, which asks one holder instead of the ledger and needs no patient key.
//!
//! The holder learns the patient's identifier, so only a site that the user or the ledger names is asked.

use std::sync::Arc;

use tessera_consensus::{NodeId, SiteId};
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{DirectLookup, Emergency, Message, OfferedStudy, SiteReply, SiteRequest};
use tessera_federation::{MessageId, ledger_site};
use tessera_policy::{Identifier, Purpose, Reason, ReasonCode, UserAssertion};

use super::wire::{OLDER_STUDIES, OlderStudies};
use crate::features::patients::PatientInput;
use crate::features::provenance::DisclosureError;
use crate::ledger::Ledger;
use crate::ports::{PeerError, Peers};
use crate::store::Cursor;
use crate::{Result, SiteError};

pub(crate) struct Question {
    pub holder: SiteId,
    pub user: UserAssertion,
    pub purpose: Purpose,
    pub patient: Vec<Identifier>,
    pub has_encounter: bool,
    pub emergency: Option<Emergency>,
}

pub struct DirectLookups {
    pub(crate) input: Arc<PatientInput>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) peers: Arc<dyn Peers>,
}

fn request(lookup: DirectLookup, after: Option<Cursor>) -> SiteRequest {
    let Some(after) = after else { return SiteRequest::Lookup(lookup) };
    let (from, to) = (ledger_site(lookup.user.site()), lookup.holder.clone());
    let body = OlderStudies { after: (after.position(), after.tiebreak()), lookup }.to_bytes();
    // A question is not stored, so its ID is unused.
    SiteRequest::Deliver(Message { id: MessageId::from_bytes([0; 16]), from, to, topic: OLDER_STUDIES, body })
}

type Answer = Result<(Vec<OfferedStudy>, u32)>;

/// Joins the answers of two nodes of one site. In an emergency, a silent one counts as a study to telephone about.
fn merged(one: Answer, other: Answer, is_emergency: bool) -> Answer {
    match (one, other) {
        (Ok((mut studies, withheld)), Ok((mut more, also_withheld))) => {
            more.retain(|new| studies.iter().all(|it| it.study.study_uid != new.study.study_uid));
            studies.extend(more);
            Ok((studies, withheld.saturating_add(also_withheld)))
        }
        (Ok((studies, withheld)), Err(error)) | (Err(error), Ok((studies, withheld))) => match error {
            SiteError::Disclosure(DisclosureError::Refused {
                code: RefusalCode::DENIED | RefusalCode::WRONG_PARTY,
                ..
            }) => Ok((studies, withheld)),
            _ if is_emergency => Ok((studies, withheld.saturating_add(1))),
            error => Err(error),
        },
        (Err(error), Err(_)) => Err(error),
    }
}

impl DirectLookups {
    /// The identifiers by which a typed patient is named to a holder. They may need several questions.
    pub(crate) async fn identifiers(&self, patient: &str) -> Result<Vec<Identifier>> {
        let typed = self.input.parse(patient)?;
        self.input.ensure_identifies(&self.input.meanings(&typed)?[0]).await?;
        self.input.shared_identifiers(&typed)
    }

    pub(crate) fn node_of(&self, requester: &SiteId, holder: &SiteId) -> Result<NodeId> {
        if holder == requester {
            return Err(DisclosureError::SameNode.into());
        }
        self.ledger.require_not_departed(holder)?;
        let node = self.ledger.node_of(holder)?.ok_or_else(|| DisclosureError::HolderInactive(holder.clone()))?;
        Ok(node.join.node_id())
    }

    /// The studies that the holder offers, and how many it withholds.
    pub(crate) async fn ask(&self, question: Question) -> Result<(Vec<OfferedStudy>, u32)> {
        self.ask_after(question, None).await
    }

    /// A cursor needs protocol 4.
    pub(super) async fn ask_after(
        &self,
        question: Question,
        after: Option<Cursor>,
    ) -> Result<(Vec<OfferedStudy>, u32)> {
        let Question { holder, user, purpose, patient, has_encounter, emergency } = question;
        let (node, seen) = (self.node_of(&ledger_site(user.site()), &holder)?, self.ledger.replica().certified_size());
        let lookup = DirectLookup { holder: holder.clone(), user, purpose, patient, seen, has_encounter, emergency };
        let mut answer = self.ask_node(node, lookup.clone(), after).await;
        for other in self.ledger.nodes_of(&holder)?.into_iter().skip(1) {
            let next = self.ask_node(other.join.node_id(), lookup.clone(), after).await;
            answer = merged(answer, next, lookup.emergency.is_some());
        }
        answer
    }

    async fn ask_node(&self, node: NodeId, lookup: DirectLookup, after: Option<Cursor>) -> Answer {
        let holder = lookup.holder.clone();
        match self.peers.ask_site(node, request(lookup, after)).await {
            Ok(SiteReply::Studies { mut studies, withheld }) => {
                studies.retain(|offered| offered.study.site == holder);
                Ok((studies, withheld))
            }
            Ok(SiteReply::Refused { code, reasons }) => {
                let known = reasons.into_iter().filter_map(|number| ReasonCode::try_from(number).ok());
                let reasons = known.map(|code| Reason::of(code).to_string()).collect();
                Err(DisclosureError::Refused { holder, code, reasons, denials: Vec::new() }.into())
            }
            Ok(_) => {
                let why = PeerError("it did not answer the lookup".into());
                Err(DisclosureError::HolderUnreachable { holder, why }.into())
            }
            Err(why) => Err(DisclosureError::HolderUnreachable { holder, why }.into()),
        }
    }
}

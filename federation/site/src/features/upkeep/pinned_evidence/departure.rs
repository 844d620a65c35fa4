//! Keeps a node's removal from cutting a reader off from its pinned evidence.
//!
//! A suspended node can always be removed, so that neither a dead node nor a reader's answer overrules the core.

use std::collections::BTreeSet;

use tessera_consensus::wire::encode;
use tessera_consensus::{NodeId, SiteId, kernel};
use tessera_federation::machine::contracts::contracts_naming;
use tessera_federation::wire::Format;

use super::PinnedEvidence;
use super::wire::{Answer, EVIDENCE, Question};
use crate::features::consultation::pins::{BY_PARTIES, ENTRUSTED_EVIDENCE};
use crate::text::Message;
use crate::{Caller, Result, message};

impl PinnedEvidence {
    /// The readers and holders that a node's removal would separate. Pins outlast their contracts.
    fn separated(&self, node: &NodeId) -> Result<BTreeSet<(SiteId, SiteId)>> {
        let (ledger, mut pairs) = (&self.cases.ledger, BTreeSet::new());
        let leaving = Vec::from_iter(ledger.present_sites_of(node)?.into_iter().map(|it| it.id));
        let mut contracts = contracts_naming(ledger.state(), &leaving)?;
        contracts.retain(|it| it.terms.pins_evidence() && it.agreed.len() == it.terms.parties.len());
        for parties in contracts.iter().map(|it| &it.terms.parties) {
            for other in parties {
                if !leaving.contains(other) && !ledger.has_departed(other)? {
                    let own = parties.iter().filter(|it| leaving.contains(it));
                    pairs.extend(own.flat_map(|it| [(it.clone(), other.clone()), (other.clone(), it.clone())]));
                }
            }
        }
        Ok(pairs)
    }

    /// What the approvers of a node's removal must know.
    pub fn removal_warning(&self, node: &NodeId) -> Result<Option<Message>> {
        let warning = message!("pinned evidence that its readers have not fetched back can no longer be fetched");
        Ok((!self.separated(node)?.is_empty()).then_some(warning))
    }

    /// Asks the readers, and says why an active node must not be removed yet.
    pub async fn removal_obstacle(&self, caller: &Caller, node: &NodeId) -> Result<Option<Message>> {
        let ledger = &self.cases.ledger;
        if !kernel::node(ledger.state(), node)?.is_some_and(|it| it.is_active()) {
            return Ok(None);
        }
        let pairs = self.separated(node)?;
        for (reader, holder) in pairs {
            let (name, holder_name) = (ledger.site_name(&reader), ledger.site_name(&holder));
            let why = match self.ask_reliance(caller, &reader, &holder).await? {
                Some(false) => continue,
                Some(true) => message!(
                    "{name} relies on evidence that {holder_name} has pinned. End their contract, and run `tessera \
                     consult reclaim-evidence --from {holder}` at the reading hospital. To give the evidence up, \
                     suspend the node first"
                ),
                None => message!(
                    "{name} does not say whether it relies on evidence that {holder_name} has pinned. Retry when its \
                     node answers. To give the evidence up, suspend the node that is to be removed"
                ),
            };
            return Ok(Some(why));
        }
        Ok(None)
    }

    /// `None` if the reader does not answer.
    async fn ask_reliance(&self, caller: &Caller, reader: &SiteId, holder: &SiteId) -> Result<Option<bool>> {
        let cases = &self.cases;
        if cases.config.is_own(reader) && !cases.store.is_moving(&cases.ledger, reader)? {
            return self.relies(reader, holder).await.map(Some);
        }
        let question = Question::Reliance(holder.clone()).to_bytes();
        Ok(match cases.messages.ask::<Answer>((caller.site.clone(), reader.clone(), EVIDENCE), question).await {
            Ok(Answer::Relies(relies)) => Some(relies),
            _ => None,
        })
    }

    /// Whether an own site has dropped images that a holder has pinned, or is going to.
    pub(super) async fn relies(&self, reader: &SiteId, holder: &SiteId) -> Result<bool> {
        let (store, parties) = (&self.cases.store, vec![encode(&(reader, holder))]);
        let relies = ENTRUSTED_EVIDENCE.ordered(store, &BY_PARTIES, parties, None)?.next().transpose()?.is_some();
        store.sync().await.map(|()| relies)
    }
}

//! Witnesses of the ledger: this node signs for others what its own ledger contains, and asks others to, for an export.
//!
//! Whoever is not in the core is asked, those first that are connected; who lags is asked again for a moment. What
//! does not verify is not passed on, and its sender is named. What a witness may sign, and why nothing is kept for it, is in
//! [`tessera_consensus::witness`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures::StreamExt;
use tessera_api::ledger::{NoWitness, WitnessesDone};
use tessera_base::locked;
use tessera_base::time::{clocks, now_ms};
use tessera_consensus::checkpoint::{CORE_MEMBERS_MAX, COSIGNATURES_MAX, Core, Cosignature, SignedCheckpoint};
use tessera_consensus::witness::{self, WitnessFault, WitnessRefusal};
use tessera_consensus::{NodeId, evidence, kernel};
use tessera_site::message;
use tokio::time::Instant;

use super::peers::AskError;
use crate::member::Member;

/// So many fit on a checkpoint beside the largest core.
const WITNESSES_MAX: usize = COSIGNATURES_MAX - CORE_MEMBERS_MAX;
/// How long all of them together may take.
const GATHERING: Duration = Duration::from_secs(20);
/// Who is busy or behind is asked again after a pause, for so long.
const LAGGING: Duration = Duration::from_secs(5);
const AGAIN: Duration = Duration::from_millis(500);
const ASKED_AT_ONCE: usize = 32;

impl Member {
    /// `None`: the ledger here can't be read.
    pub fn cosign_as_witness(&self, signed: &SignedCheckpoint) -> Option<Result<Cosignature, WitnessRefusal>> {
        let answer = witness::cosign(&self.replica, (&self.node, &self.secrets.checkpoint), signed, now_ms() / 1000);
        if let Ok(Err(WitnessRefusal::OtherHistory)) = answer {
            self.saw_other_history(signed);
        }
        // Peers take a signature's date as evidence of the time.
        if matches!(answer, Ok(Ok(_))) && !locked(self.site.base.clock.state()).may_witness(clocks()) {
            return Some(Err(WitnessRefusal::NotYet));
        }
        answer.map_err(|error| tracing::error!(%error, "failed to read the ledger to sign as a witness")).ok()
    }

    /// A quorum of the core signed what is not in the ledger that it certified here.
    fn saw_other_history(&self, signed: &SignedCheckpoint) {
        let size = signed.checkpoint().size.0;
        self.note_divergence(message!(
            "the core certified a ledger of {size} entries that diverges from the local one"
        ));
        let Ok(core) = self.replica.core_of(signed.checkpoint().epoch) else { return };
        if let (Some(ours), Ok(theirs)) = (self.replica.certificate(), signed.verify(&core, self.replica.federation()))
        {
            evidence::between(&core, &ours, &theirs).iter().for_each(|evidence| self.convict(evidence));
        }
    }

    /// The certified checkpoint `note` with the signatures of those who were not in its core, as far as they give them in time.
    pub async fn gather_witnesses(self: Arc<Self>, note: String) -> anyhow::Result<WitnessesDone> {
        let signed = SignedCheckpoint::parse(&note).context("cannot parse the checkpoint")?;
        let core = self.replica.core_of(signed.checkpoint().epoch)?;
        let signed =
            signed.verify(&core, self.replica.federation()).context("cannot verify the checkpoint")?.signed().clone();
        let nodes = kernel::nodes(self.replica.view())?.into_iter().filter(|node| node.is_active());
        let named = nodes.map(|node| (node.join.node_id(), node.join.join.name));
        let named: BTreeMap<NodeId, String> = named.filter(|(id, _)| core.member(id).is_none()).collect();
        let connected: BTreeSet<NodeId> = self.peers()?.connected().into_iter().collect();
        let mut order: Vec<NodeId> = named.keys().copied().collect();
        order.sort_by_key(|node| *node != self.node && !connected.contains(node));

        let until = Instant::now() + GATHERING;
        let ask = |node| {
            let (member, core, signed) = (self.clone(), core.clone(), signed.clone());
            async move { (node, member.ask_witness(node, &core, &signed).await) }
        };
        let mut answers = futures::stream::iter(order).map(ask).buffer_unordered(ASKED_AT_ONCE).boxed();
        let mut cosignatures = signed.cosignatures().to_vec();
        let (asked, mut silent) = (named.len() as u64, named);
        let mut without = Vec::new();
        let all = signed.cosignatures().len() + WITNESSES_MAX;
        while cosignatures.len() < all
            && let Ok(Some((node, answer))) = tokio::time::timeout_at(until, answers.next()).await
        {
            let name = silent.remove(&node).unwrap_or_default();
            match answer {
                Ok(cosignature) => cosignatures.push(cosignature),
                Err(why) => without.push(NoWitness { name, why }),
            }
        }
        if cosignatures.len() < all {
            without.extend(silent.into_values().map(|name| NoWitness { name, why: "timed out".into() }));
        }
        without.sort_by(|a, b| a.name.cmp(&b.name));
        let witnesses = (cosignatures.len() - signed.cosignatures().len()) as u64;
        let note = SignedCheckpoint::new(*signed.checkpoint(), cosignatures)?.to_note();
        Ok(WitnessesDone { note, witnesses, asked, without })
    }

    /// A verified signature, or why there is none.
    pub(super) async fn ask_witness(
        &self,
        node: NodeId,
        core: &Core,
        signed: &SignedCheckpoint,
    ) -> Result<Cosignature, String> {
        let until = Instant::now() + LAGGING;
        loop {
            let answer = match node == self.node {
                true => self.cosign_as_witness(signed).ok_or(AskError::Fault),
                false => match self.peers() {
                    Ok(peers) => peers.witness(node, signed.clone()).await,
                    Err(error) => return Err(error.to_string()),
                },
            };
            let why = match answer {
                Ok(Ok(cosignature)) => return self.judge_witness(node, core, signed, cosignature),
                Ok(Err(why @ WitnessRefusal::NotYet)) => why.to_string(),
                Err(why @ AskError::Busy) => why.to_string(),
                Ok(Err(why)) => {
                    tracing::warn!(member = self.peer_name(&node), %why, "a member declined to sign as a witness");
                    return Err(why.to_string());
                }
                Err(error) => {
                    self.network.request_failed(node, &error);
                    return Err(error.to_string());
                }
            };
            if Instant::now() > until {
                return Err(why);
            }
            tokio::time::sleep(AGAIN).await;
        }
    }

    /// Whether it is this member's signature on this checkpoint. Who sent another one is named in the log.
    fn judge_witness(
        &self,
        node: NodeId,
        core: &Core,
        signed: &SignedCheckpoint,
        cosignature: Cosignature,
    ) -> Result<Cosignature, String> {
        let alone =
            SignedCheckpoint::new(*signed.checkpoint(), vec![cosignature.clone()]).map_err(|e| e.to_string())?;
        let judged = witness::witnesses(self.replica.view(), core, &alone).map_err(|error| error.to_string())?;
        let its = judged.into_iter().find(|one| one.node.as_ref().is_some_and(|of| of.join.node_id() == node));
        match its.map_or(Err(WitnessFault::OtherKey), |one| one.verdict) {
            Ok(()) => Ok(cosignature),
            // It was when it was asked.
            Err(why @ WitnessFault::NotActive) => Err(why.to_string()),
            Err(why) => {
                self.suspect(node, &format_args!("invalid witness signature: {why}"));
                Err(why.to_string())
            }
        }
    }
}

//! Who broke its word: evidence that this node came across, on its way into the ledger, and what the ledger has of it, for
//! people ([`tessera_consensus::evidence`]).
//!
//! Invalid data that is no such evidence is recorded in `adapters::peer_faults`.

use tessera_base::time::now_ms;
use tessera_consensus::NodeId;
use tessera_consensus::evidence::{Breach, Evidence};
use tessera_consensus::kernel::convictions::{Conviction, conviction, convictions};
use tessera_consensus::kernel::{KIND_EVIDENCE, node};
use tessera_consensus::raft::intake::{SubmitError, SubmitResult};
use tessera_consensus::wire::v1::{Command, Leaf, PUBLIC_BYTES_MAX, Role};
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::engine::wait_durable;

use crate::member::Member;

/// How long the status tells of a conviction; `tessera members` always does.
const SHOWN_MS: u64 = 30 * 24 * 3_600_000;
/// Commands on their way that are looked through for the same evidence.
const WAITING_MAX: usize = 10_000;

const fn in_words(breach: Breach) -> &'static str {
    match breach {
        Breach::TwoHistories => "signed two conflicting ledger histories",
        Breach::TwoCommands => "signed two commands with the same sequence number",
    }
}

impl Member {
    /// A node signed what no honest one signs: the ledger gets the evidence, once.
    pub fn convict(&self, evidence: &Evidence) {
        let (accused, breach) = (evidence.accused(), evidence.breach());
        self.suspect(accused, &in_words(breach));
        if let Err(error) = self.write_evidence(evidence) {
            tracing::error!(why = format!("{error:#}"), "failed to record equivocation evidence");
        }
    }

    fn write_evidence(&self, evidence: &Evidence) -> anyhow::Result<()> {
        let (accused, breach, public) = (evidence.accused(), evidence.breach(), evidence.to_bytes());
        let same = |bytes: &[u8]| {
            Evidence::from_bytes(bytes).is_ok_and(|waits| (waits.accused(), waits.breach()) == (accused, breach))
        };
        let waits = || {
            let untold = self.site.base.commands.outbox().untold(WAITING_MAX)?;
            anyhow::Ok(untold.iter().any(|(_, kind, public)| *kind == KIND_EVIDENCE && same(public)))
        };
        let may_write = self.role != Role::Observer && public.len() <= PUBLIC_BYTES_MAX;
        if may_write && conviction(self.replica.view(), &accused, breach)?.is_none() && !waits()? {
            let ticket = self.enqueue(KIND_EVIDENCE, public)?;
            // The node may be about to end.
            wait_durable(&**self.archive.engine(), ticket)?;
        }
        Ok(())
    }

    /// The core answered a hospital's commands: another one under a number that was used is evidence.
    pub fn hold_against(&self, commands: &[Command], results: &[SubmitResult]) {
        let conflicts = commands.iter().zip(results).filter(|(_, it)| matches!(it, Err(SubmitError::Conflict { .. })));
        // One tells all.
        if let Some((command, _)) = conflicts.into_iter().next()
            && let Ok(Some(evidence)) = Evidence::against(&self.replica, command)
        {
            self.convict(&evidence);
        }
    }

    /// What the ledger convicts a node of, for `tessera members`.
    pub(super) fn convicted_of(&self, node: &NodeId) -> anyhow::Result<Vec<Message>> {
        let mut convicted = Vec::new();
        for breach in [Breach::TwoHistories, Breach::TwoCommands] {
            if let Some(Conviction { index, .. }) = conviction(self.replica.view(), node, breach)? {
                convicted.push(message!("{} (entry {} proves it)", in_words(breach), index.0));
            }
        }
        Ok(convicted)
    }

    pub(super) fn conviction_sentences(&self) -> anyhow::Result<Vec<Message>> {
        let mut sentences = Vec::new();
        for Conviction { node: accused, breach, index } in convictions(self.replica.view())? {
            let is_active = node(self.replica.view(), &accused)?.is_some_and(|record| record.is_active());
            // One that is not kept is long over.
            let Some(entry) = self.replica.kept_entry(index)?.filter(|_| is_active) else { continue };
            if now_ms().saturating_sub(Leaf::from_bytes(&entry.leaf)?.time.0) < SHOWN_MS {
                sentences.push(message!(
                    "{} {}; ledger entry {} proves it. Its operator must investigate: a copy of its directory may be \
                     running elsewhere, its machine may have been rolled back to a snapshot, or its keys may be \
                     compromised. The core can suspend it (`tessera suspend`)",
                    self.peer_name(&accused),
                    in_words(breach),
                    index.0
                ));
            }
        }
        Ok(sentences)
    }
}

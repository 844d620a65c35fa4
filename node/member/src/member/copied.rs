//! Diagnoses a machine that was copied, cloned or rolled back.

use std::time::Duration;

use tessera_federation::outbox::OtherWriter;
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;

use super::epochs::directory;
use super::pending_recovery::PendingRecovery;
use super::seat::ANCHOR;
use crate::member::Member;

impl Member {
    pub(super) fn is_core_rolled_back(&self) -> bool {
        self.core().is_some_and(|core| core.is_rolled_back())
    }

    /// Waits up to `pause` for evidence of a rollback, and then stops disclosing until the operator confirms.
    pub(super) async fn watch_for_rollback(&self, pause: Duration) -> anyhow::Result<()> {
        let restrictions = self.site.restrictions();
        let is_told = tessera_base::locked(&self.rollbacks).is_rolled_back;
        if is_told || self.is_core_rolled_back() {
            restrictions.note_forgotten_entries().await?;
        }
        if tokio::time::timeout(pause, restrictions.await_forgotten_entries()).await.is_ok() {
            restrictions.note_forgotten_entries().await?;
        }
        Ok(())
    }

    /// The remedy for a lost seat if the rest of the core is no quorum, and so cannot approve a promotion.
    pub(super) fn recovery_remedy(&self) -> anyhow::Result<Option<Message>> {
        if PendingRecovery::read(&self.home).is_some() {
            let awaited = tessera_base::locked(&self.awaited_by_recovery).clone();
            return Ok(Some(match awaited.first() {
                None => message!("the core recovers by itself in a moment"),
                Some(first) => message!(
                    "the core recovers by itself once these nodes have answered: {}. If one is lost for good, give up \
                     the entries that only it has with `tessera recovery survey --ignore {first}`",
                    awaited.join(", ")
                ),
            }));
        }
        let core = self.replica.core()?;
        let is_essential = core.member(&self.node).is_some() && core.members().len() <= core.threshold();
        Ok(is_essential.then(|| {
            message!(
                "the core cannot certify without this node, so waiting will not help. Run `tessera recovery survey`, \
                 and follow the manual's page on recovering the core"
            )
        }))
    }

    /// Why this core node does not vote.
    pub fn seat_finding(&self) -> anyhow::Result<Option<Finding>> {
        let regain = || -> anyhow::Result<Message> {
            Ok(self.recovery_remedy()?.unwrap_or_else(|| {
                message!(
                    "once it has caught up, run `tessera promote {}` here and at the other core nodes. If the core \
                     certifies nothing, use `tessera recovery survey`",
                    self.peer_name(&self.node)
                )
            }))
        };
        // The operator gives the seat up. On the leader's word alone, a dishonest leader could unseat everybody.
        if self.is_core_rolled_back() {
            let anchor = directory(&self.home, self.replica.federation(), self.replica.core()?.epoch()).join(ANCHOR);
            let says = "this core node lacks entries that it confirmed to the leader, so its machine was rolled back \
                        and it cannot vote";
            let then = regain()?;
            let remedy = message!("stop the node, delete {} and start it; {then}", anchor.display());
            return Ok(Some(Finding::error("core.rolled_back", says).remedy(remedy)));
        }
        let finding = self.coded_seat_warning()?.map(|says| Finding::warning("core.seat", says));
        let then = self.seat_lost().map(|_| regain()).transpose()?;
        Ok(finding.map(|it| match then {
            Some(then) => it.remedy(message!("make sure that no other copy of this node runs; {then}")),
            None => it,
        }))
    }

    /// Whether another copy of this node has written to the ledger or signed it. It lasts until the node restarts.
    pub fn other_writer_finding(&self) -> Option<Finding> {
        let base = &self.site.base;
        let has_forgotten = tessera_base::locked(&self.rollbacks).is_rolled_back.then_some(OtherWriter::Earlier);
        if base.commands.outbox().other_writer().or(has_forgotten)? == OtherWriter::Concurrent {
            let remedy = "shut down the copy for good, resend the images that it received, and restart this node. If \
                          you know of no copy, have the core suspend this node";
            let says = "another machine is writing to the ledger with this node's identity";
            return Some(Finding::error("machine.cloned", says).remedy(remedy));
        }
        let says = "the ledger has entries of this node that it does not remember, so this machine was rolled back or \
                    a copy of it has run";
        let remedy = "shut down any copy, resend the images and repeat the changes that were lost, and restart \
                      this node";
        base.store.has_found_rollback().then(|| Finding::warning("machine.rolled_back", says).remedy(remedy))
    }
}

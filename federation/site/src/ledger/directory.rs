//! Whose records in the ledger this node may change. A hospital that had a node together with others, and has its own now, finds
//! records in its name that it may not: the ledger would reject that ([`machine::may_change`]), so whoever asks hears it at once.
//! Not here: the denial that takes the place of a revocation (`revocation`).

use anyhow::Context;
use tessera_consensus::{NodeId, kernel};
use tessera_federation::machine;
use tessera_federation::wire::v1::Tag;

use super::Member;

/// Why this node can't change a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error(
    "the record was written by node {author}, which also represents other hospitals: only a node that represents all \
     of them can change it"
)]
pub(super) struct Foreign {
    author: String,
}

impl Member {
    /// Whether the ledger lets this node continue, undo or erase what `author` wrote.
    pub(super) fn may_change(&self, author: &NodeId) -> anyhow::Result<bool> {
        let state = self.replica.view();
        let Some(own) = kernel::node(state, &self.node)? else { return Ok(false) };
        Ok(machine::may_change(state, &own, author)?)
    }

    /// Who wrote a record, unless this node may change it.
    pub(super) fn foreign(&self, record: &Tag) -> anyhow::Result<Option<Foreign>> {
        let author = machine::tag(self.replica.view(), record)?.context("the ledger has no such record")?.node;
        Ok((!self.may_change(&author)?).then(|| Foreign { author: self.peer_name(&author) }))
    }
}

#[cfg(test)]
mod tests {
    use crate::config::SiteConfig;
    use crate::control::wire::{CrosswalkCall, EraseCall};
    use crate::member::testing::{A, B, World, quiet_image};

    const RESIDENT: &str = "TRIAL,1,resident,110101199003070003";
    const TOLD: &str = "written by node hospital-a";

    fn row(csv: &str, remove: bool) -> CrosswalkCall {
        CrosswalkCall { csv: csv.into(), remove, ..CrosswalkCall::default() }
    }

    fn erasure() -> EraseCall {
        EraseCall { study: "1.2.3".into(), reason: "another patient's".into(), by: "a test".into() }
    }

    /// A's node has registered an examination for Hospital B, whose own node has this image of it by now.
    async fn moved_out(image: u32) -> World {
        let world = World::found_with(A, |config| {
            let (id, issuer) = ("hospital-b".parse().expect("a site"), "HOSPITAL-B".to_owned());
            config.site.insert(0, SiteConfig { id, legal_name: issuer.clone(), issuer, ae_title: "B".into() });
        })
        .await;
        for (member, image) in [(&world.members[A], 1), (&world.members[B], image)] {
            member.extend_crosswalk(row(RESIDENT, false)).await.expect("a row");
            quiet_image(&member.archive, "1.2.3", "hospital-b", image);
            member.register_quiet().await.expect("a round");
            world.commit().await;
            member.examine_own_entries().expect("a working disk");
        }
        world
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn an_erasure_that_the_ledger_would_reject_is_not_reported_as_done() {
        let world = moved_out(1).await;
        let refused = format!("{:#}", world.members[B].erase(erasure()).await.expect_err("not its own"));
        assert!(refused.contains(TOLD), "{refused}");
        assert!(world.members[B].is_taken_out("1.2.3").expect("the vault"), "it is given to nobody all the same");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_late_image_is_told_and_the_authors_erasure_still_bites() {
        // With the images that were registered, and with others from the beginning.
        for image in [1, 3] {
            let world = moved_out(image).await;
            let own = &world.members[B];
            quiet_image(&own.archive, "1.2.3", "hospital-b", 2);
            own.register_quiet().await.expect("a round");
            world.commit().await;
            let told = own.rejected_sentence().expect("the vault").expect("a sentence");
            assert!(told.contains(TOLD), "{told}");
            world.members[A].erase(erasure()).await.expect("its own");
            world.commit().await;
            assert!(own.is_taken_out("1.2.3").expect("the vault"), "image {image}");
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_link_of_another_node_is_told_and_the_own_ones_are_undone() {
        let world = moved_out(1).await;
        let own = &world.members[B];
        own.extend_crosswalk(row("TRIAL,1,passport,CHN/E10000001", false)).await.expect("a row");
        world.commit().await;
        let refused = own.extend_crosswalk(row(RESIDENT, true)).await.expect("an answer").refused;
        assert!(refused.iter().any(|(_, why)| why.contains(TOLD)), "{refused:?}");
        world.commit().await;
        let undone = super::machine::count(own.replica.view(), tessera_federation::wire::v1::UNLINK);
        assert_eq!(undone, Ok(1), "that of passport and resident number");
    }
}

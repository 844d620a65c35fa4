//! Names a moved site's ledger records, so that its new node can change them.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::follow::Bundle;
use tessera_consensus::kernel::{self, Outcome};
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{Lane, LedgerIndex, NodeId, SiteId};
use tessera_federation::machine::{self, succession::may_assign};
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentPublic, StudyPublic, Tag};
use tessera_federation::wire::v4::{ASSIGNED_MAX, ASSIGNMENT, AssignmentPublic};
use tessera_policy::ConsentId;

use super::walk::Sink;
use super::{Handover, refused};
use crate::submission::CommandContext;
use crate::{InputError, Result, message};

#[derive(Default)]
struct Pruned(BTreeSet<LedgerIndex>);

impl Sink for Pruned {
    fn pruned(&mut self, entries: BTreeSet<LedgerIndex>) {
        self.0.extend(entries);
    }
}

impl Handover {
    /// Downloads the pruned entries of the site's patients, which [`Self::assign`] and the export would miss.
    pub async fn download_pruned(self, site: &SiteId) -> Result<()> {
        if !self.ledger.is_pruned() {
            return Ok(());
        }
        self.departure(site)?;
        let (this, mut before) = (Arc::new(self), Vec::new());
        // One round's entries lead to the next one's.
        loop {
            let (walker, site, mut found) = (this.clone(), site.clone(), Pruned::default());
            let walk = move || walker.walk(&site, &mut found).map(|_| Vec::from_iter(found.0));
            let missing = this.runtime.offload(walk).await?;
            if missing.is_empty() {
                return Ok(());
            }
            if missing == before {
                return Err(refused(message!(
                    "{} pruned ledger entries of the site could not be downloaded: retry when a core node is connected",
                    missing.len()
                )));
            }
            let bundles = missing.chunk_by(|one, other| Bundle::of(*one) == Bundle::of(*other));
            for bundle in Vec::from_iter(bundles.map(<[_]>::to_vec)) {
                this.keys.pruned.restore(bundle).await?;
            }
            before = missing;
        }
    }

    /// The commands that hand these records of a moved site to its present node, with the earlier revisions and the
    /// amendments of its studies. Those that are assigned already are left out. It reads the whole ledger, and blocks.
    pub(crate) fn assignments(
        &self,
        site: &SiteId,
        tags: impl IntoIterator<Item = Tag>,
        consents: impl IntoIterator<Item = ConsentId>,
    ) -> Result<Vec<Draft>> {
        let (state, mut own_tags, mut own_consents) = (self.ledger.state(), Vec::new(), Vec::new());
        let own = kernel::node(state, &self.ledger.node())?.filter(|it| it.moved(site).is_some());
        let own = own.ok_or_else(|| InputError::ForeignCaller(site.clone()))?;
        let to = self.ledger.node_of(site)?.ok_or_else(|| InputError::UnknownSite(site.clone()))?.join.node_id();
        let is_own = |owner: Option<NodeId>| owner.map_or(Ok(false), |it| may_assign(state, &own, &it));
        // Sorted, so that their order does not show which belong to one patient.
        for tag in self.with_revisions(tags.into_iter().collect())? {
            own_tags.extend(is_own(machine::tag(state, &tag)?.map(|it| it.node))?.then_some(tag));
        }
        for id in BTreeSet::from_iter(consents) {
            own_consents.extend(is_own(machine::consent(state, &id)?.map(|it| it.node))?.then_some(id));
        }
        let draft = |tags: &[Tag], consents: &[ConsentId]| {
            let public = AssignmentPublic::new(site.clone(), to, tags.to_vec(), consents.to_vec());
            CommandContext::None.draft(Lane::Bulk, ASSIGNMENT, public.to_bytes(), None)
        };
        let of_consents = own_consents.chunks(ASSIGNED_MAX).map(|it| draft(&[], it));
        Ok(of_consents.chain(own_tags.chunks(ASSIGNED_MAX).map(|it| draft(it, &[]))).collect())
    }

    /// Goes backwards, so that a revision is known before its amendments and its predecessor are met.
    fn with_revisions(&self, mut tags: BTreeSet<Tag>) -> Result<BTreeSet<Tag>> {
        if tags.is_empty() {
            return Ok(tags);
        }
        // Pruning keeps this node's own entries.
        for index in (0..self.ledger.replica().size().0).rev().map(LedgerIndex) {
            let Some(entry) = self.ledger.replica().kept_entry(index)? else { continue };
            let body = Leaf::from_bytes(&entry.leaf)?.command.body;
            let pair = match body.kind {
                v1::STUDY => StudyPublic::from_bytes(&body.public).ok().and_then(|it| Some((it.tag, it.supersedes?))),
                v1::AMENDMENT => AmendmentPublic::from_bytes(&body.public).ok().map(|it| (it.of, it.tag)),
                _ => None,
            };
            if let Some((known, related)) = pair
                && tags.contains(&known)
                && kernel::outcome(self.ledger.state(), index)? == Outcome::Applied
            {
                tags.insert(related);
            }
        }
        Ok(tags)
    }
}

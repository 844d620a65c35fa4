//! Writes and removes the ledger's links between the identifiers of one person.
//!
//! A link is one command with a half under each identifier. The half under a hospital's patient ID does not name the
//! other identifier ([`LinkDetails::named_under`]), so a patient's other identifiers are also linked with each other,
//! and this node keeps its own record of what it has linked.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::{Lane, SiteId};
use tessera_federation::blind::{Binding, IdentifierKey, Part};
use tessera_federation::history::{self, FoundLink, PlaceError};
use tessera_federation::machine;
use tessera_federation::outbox::Settled;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, LinkDetails, LinkHalf, LinkPublic, LinkSealed, Sealed, Tag, UnlinkPublic};
use tessera_policy::{Defect, EvidenceClass, Identifier};
use tessera_storage::engine::Batch;

use super::Identities;
use super::refiling::Filing;
use crate::clock::Clock;
use crate::features::former::has_unwritten_denial;
use crate::ledger::{ForeignRecord, Ledger};
use crate::patient_keys::{Caching, PatientKeys, Priority};
use crate::ports::Runtime;
use crate::retry::{Round, Trigger, retry_on_error, run_rounds};
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::submission::{CommandContext, Commands, OutcomeHandler, SlotAllocator, is_conflict};
use crate::{Result, SiteConfig};

/// The evidence class of a link whose identifier has a defect and was confirmed by an operator.
pub(crate) const CONFIRMED: EvidenceClass = EvidenceClass::SignedForm;

tables! {
    /// Two identifiers: the tag of their link, pending or in the ledger.
    LINKS: Table<Pair, Tag> {
        number: Prefix::Links, scope: Federation, key: By(pair_name), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Follows, deletion: When("the link is removed"),
    }
    /// Two identifiers: both, while their link must be submitted again.
    LINK_RETRIES: Table<Pair, Pair> {
        number: Prefix::LinkRetries, scope: Federation, key: By(pair_name), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Checked, deletion: When("the link is queued, or no row states it"),
    }
    /// Two identifiers: both, while the removal of their link is pending.
    PENDING_UNLINKS: Table<Pair, Pair> {
        number: Prefix::PendingUnlinks, scope: Federation, key: By(pair_name), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Follows, deletion: When("the removal is certified"),
    }
}

moves! {
    find [LINKS, LINK_RETRIES] |packer, row: &super::Row| {
        let (local, other) = (row.parsed.local(), row.parsed.identifier());
        for name in [pair(local, other), pair(local, &other.unified())] {
            // The new node looks for the link in the ledger, and writes its own unless it was assigned this one.
            if LINKS.contains(packer.store, &name)? || LINK_RETRIES.contains(packer.store, &name)? {
                packer.give(&LINK_RETRIES, &name, &name);
            }
            if packer.is_exclusive(local) {
                LINKS.delete(packer.store, &mut packer.removal, &name);
                LINK_RETRIES.delete(packer.store, &mut packer.removal, &name);
            }
        }
    }
}

type Pair = (Identifier, Identifier);

/// The result of removing links. Of several results, the least applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unlinked {
    /// The link itself is not certified, so it cannot be removed yet.
    NotYet,
    Refused(ForeignRecord),
    Done,
    NoLink,
}

/// Whether a link is written only if crosswalk rows state it at that moment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Basis {
    Rows,
    #[cfg(test)]
    Unchecked,
}

pub struct Links {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) retry: Trigger,
}

fn pair(local: &Identifier, other: &Identifier) -> Pair {
    (local.clone(), other.clone())
}

fn pair_name((local, other): &Pair) -> Vec<u8> {
    [local.canonical_bytes(), other.canonical_bytes()].concat()
}

impl Links {
    /// Whether this node wrote a link, or was assigned it with a site. A link names its writer's first site.
    fn is_ours(&self, link: &Tag) -> bool {
        matches!(machine::tag(self.ledger.state(), link), Ok(Some(it)) if it.node == self.ledger.node())
    }

    /// The identifiers that this site links, or recently linked, to `identifier`. The flag is true if the crosswalk
    /// still supports the link.
    pub(crate) fn related(&self, identifier: &Identifier) -> Result<Vec<(Identifier, bool)>> {
        // A placeholder would lead to everybody who ever had it.
        if identifier.defect() == Some(Defect::Placeholder) {
            return Ok(Vec::new());
        }
        let mut related = self.identities.paired_with(Filing::Current, identifier)?;
        // A row for a patient without studies here may be about another hospital's patient ID, under which denials lie.
        for (local, _) in related.clone() {
            if let Some(unscoped) = self.identities.unscoped(&local)
                && self.identities.studies_of(&local)?.is_empty()
            {
                related.push((unscoped, false));
            }
        }
        related.extend(self.identities.own_former_identifiers(identifier)?.into_iter().map(|former| (former, false)));
        for (one, other) in PENDING_UNLINKS.all(&self.store)? {
            if one == *identifier {
                related.push((other, false));
            } else if other == *identifier {
                related.push((one, false));
            }
        }
        Ok(related)
    }

    /// The identifiers that supported rows give to the same person. A patient ID leads to its rows' identifiers even
    /// before it has a study, and so before there is a link in the ledger.
    pub(crate) fn linked_here(&self, identifier: &Identifier) -> Result<Vec<Identifier>> {
        let (crosswalk, mut linked) = (self.identities.rows.crosswalk_of(identifier)?, Vec::new());
        for other in self.identities.supported_pairs(identifier)? {
            let is_own_row = crosswalk.identifiers_of(identifier).any(|of_row| *of_row == other);
            if is_own_row || self.is_linked(&other, identifier)? {
                linked.push(other);
            }
        }
        Ok(linked)
    }

    /// Whether this node's link is pending or in force.
    pub(crate) fn is_linked(&self, local: &Identifier, other: &Identifier) -> Result<bool> {
        let Some(tag) = LINKS.get(&self.store, &pair(local, other))? else { return Ok(false) };
        // After a restore from backup, the ledger may know of a removal that this node does not.
        let is_in_force = match machine::tag(self.ledger.state(), &tag)? {
            Some(record) => record.ended.is_none(),
            // A replica that is being downloaded again may not have it yet.
            None => !self.ledger.progress().caught_up,
        };
        Ok(is_in_force || self.commands.is_reserved(Lane::Bulk, &tag))
    }

    pub(crate) fn is_being_removed(&self, local: &Identifier, other: &Identifier) -> Result<bool> {
        PENDING_UNLINKS.contains(&self.store, &pair(local, other))
    }

    /// Links a patient ID with its identifiers, and those with each other, as far as rows state it. Returns whether any
    /// link is new.
    pub(crate) async fn link_all(
        &self,
        local: &Identifier,
        linked: &BTreeSet<Identifier>,
        priority: Priority,
    ) -> Result<bool> {
        let mut pairs: Vec<(&Identifier, &Identifier)> = linked.iter().map(|other| (local, other)).collect();
        for other in linked.iter().skip(1) {
            pairs.extend(linked.first().map(|first| (first, other)));
        }
        let mut is_new = false;
        for (one, other) in pairs {
            if self.rows_state(one, other)? {
                is_new |= self.link(one, other, Basis::Rows, priority).await?;
            }
        }
        Ok(is_new)
    }

    /// Whether a denial from a former federation must reach the ledger first. It obtains that denial's key, so that a
    /// patient who is here today does not wait for the backfill pool.
    pub(crate) async fn awaits_denials(&self, identifiers: Vec<&Identifier>, priority: Priority) -> Result<bool> {
        let mut awaits = false;
        for identifier in identifiers {
            if has_unwritten_denial(&self.store, identifier)? {
                Box::pin(self.keys.for_writing_as(identifier, priority)).await?;
                awaits = true;
            }
        }
        Ok(awaits)
    }

    /// The site in whose name this node links: the first that has not moved away.
    fn author(&self) -> Result<&tessera_consensus::SiteId> {
        for site in &self.config.sites {
            if self.ledger.moved_away(&site.id)?.is_none() {
                return Ok(&site.id);
            }
        }
        Ok(&self.config.default_site().id)
    }

    fn rows_state(&self, one: &Identifier, other: &Identifier) -> Result<bool> {
        Ok(self.identities.rows.crosswalk_around(one)?.states(one, other))
    }

    /// Queues a link. Returns `false` if there is nothing to write or a chain is full; a later registration tries again.
    pub(crate) async fn link(
        &self,
        local: &Identifier,
        other: &Identifier,
        basis: Basis,
        priority: Priority,
    ) -> Result<bool> {
        if self.is_linked(local, other)? || self.is_being_removed(local, other)? {
            return Ok(false);
        }
        if self.awaits_denials(vec![local, other], priority).await? {
            return self.queue_retry(local, other).map(|()| false);
        }
        let reading_keys = self.keys.for_reading_as(other, Caching::Store, priority).await?;
        let keys = [self.keys.for_writing_as(local, priority).await?, self.keys.for_writing_as(other, priority).await?];
        let (name, site) = (pair(local, other), self.author()?);
        let allocator = self.commands.allocator();
        // Another task may have changed either while the keys were awaited.
        if self.is_linked(local, other)? || (basis == Basis::Rows && !self.rows_state(local, other)?) {
            return Ok(false);
        }
        let is_it = |link: &&FoundLink| {
            link.ended.is_none()
                && (link.details.site == *site || self.is_ours(&link.place.tag))
                && link.details.other.as_ref() == Some(local)
        };
        if let Some(link) = history::look_up(self.ledger.replica(), &reading_keys)?.links.iter().find(is_it) {
            // A replica that is being downloaded again may have the link and not yet its removal.
            if !self.ledger.progress().caught_up {
                return self.queue_retry(local, other).map(|()| false);
            }
            // It was written before a restore from backup.
            return LINKS.write(&self.store, &name, &link.place.tag).map(|_| false);
        }
        let is_confirmed = basis == Basis::Rows && local.defect().or(other.defect()).is_some();
        let evidence = if is_confirmed { CONFIRMED } else { EvidenceClass::StaffAttestation };
        let half =
            |key, under, across| self.half(&allocator, key, site, LinkDetails::named_under(under, across), evidence);
        let (first, second) =
            match half(&keys[0], local, other).and_then(|first| Ok((first, half(&keys[1], other, local)?))) {
                Err(full @ PlaceError::ChainFull { .. }) => {
                    tracing::warn!(why = %full, "cannot link two identifiers of a patient");
                    return Ok(false);
                }
                halves => halves?,
            };
        let mut batch = Batch::new();
        LINKS.put(&self.store, &mut batch, &name, &first.0.tag);
        let public = LinkPublic { version: v1::VERSION, halves: [first.0, second.0] }.to_bytes();
        let sealed = LinkSealed { version: v1::VERSION, halves: [first.1, second.1] }.to_bytes();
        let context = CommandContext::Link { local: local.clone(), other: other.clone() };
        allocator.enqueue(context.draft(Lane::Bulk, v1::LINK, public, Some(sealed)), batch)?;
        Ok(true)
    }

    fn half(
        &self,
        allocator: &SlotAllocator<'_>,
        key: &IdentifierKey,
        site: &SiteId,
        other: Option<Identifier>,
        evidence: EvidenceClass,
    ) -> Result<(LinkHalf, Sealed), PlaceError> {
        let (slot, mut rng) = (allocator.next_free(key, site, v1::LINK, Lane::Bulk)?, self.runtime.rng());
        let presence = slot.presence.map(|tag| history::presence(key, v1::LINK, site, tag, &mut rng));
        let details =
            LinkDetails { version: v1::VERSION, other, site: site.clone(), evidence, recorded_at: self.clock.now() };
        let sealed = key.seal_format(Binding::tag(v1::LINK, Part::Details, &slot.tag), &details, &mut rng);
        Ok((LinkHalf { tag: slot.tag, presence }, sealed))
    }

    /// Queues the removal of this site's links between two identifiers.
    pub(crate) async fn unlink(&self, local: &Identifier, other: &Identifier) -> Result<Unlinked> {
        let keys = self.keys.for_reading(other, Caching::Store).await?;
        let _allocator = self.commands.allocator();
        let mut links = history::look_up(self.ledger.replica(), &keys)?.links;
        links.retain(|FoundLink { ended, details, place, .. }| {
            // A link that came with a moved site bears the name of its former host.
            let is_assigned = || matches!(self.ledger.foreign(&place.tag), Ok(None));
            ended.is_none()
                && (self.config.is_own(&details.site) || is_assigned())
                && details.other.as_ref() == Some(local)
        });
        // While this node's link is pending or not downloaded yet, those that were found may be earlier ones.
        for (one, another) in [(local, other), (other, local)] {
            let own = LINKS.get(&self.store, &pair(one, another))?;
            let is_in_replica = own.map(|tag| machine::tag(self.ledger.state(), &tag)).transpose()?.flatten().is_some();
            if (links.is_empty() || !is_in_replica) && self.is_linked(one, another)? {
                return Ok(Unlinked::NotYet);
            }
        }
        // A recovery of the core discards uncertified entries, and the resubmitted removal would overtake its link.
        if links.iter().any(|link| !self.ledger.is_certified(link.place.index)) {
            return Ok(Unlinked::NotYet);
        }
        let context = CommandContext::Unlink { local: local.clone(), other: other.clone() };
        let (mut drafts, mut result) = (Vec::new(), Unlinked::NoLink);
        for link in links {
            let foreign = self.ledger.foreign(&link.place.tag)?;
            if foreign.is_none() {
                let public = UnlinkPublic { version: v1::VERSION, link: link.tags }.to_bytes();
                drafts.push(context.draft(Lane::Urgent, v1::UNLINK, public, None));
            }
            result = result.min(foreign.map_or(Unlinked::Done, Unlinked::Refused));
        }
        let mut batch = Batch::new();
        for name in [pair(local, other), pair(other, local)] {
            LINKS.delete(&self.store, &mut batch, &name);
            LINK_RETRIES.delete(&self.store, &mut batch, &name);
        }
        if drafts.is_empty() {
            return self.store.submit(batch).map(|_| result);
        }
        PENDING_UNLINKS.put(&self.store, &mut batch, &pair(local, other), &pair(local, other));
        self.commands.enqueue(drafts, batch)?;
        self.identities.catalogue.feed.remind_of_patients(&[local.clone(), other.clone()]);
        Ok(result)
    }

    /// Rows that state the link again may have been loaded while its removal was pending.
    fn on_unlinked(&self, local: &Identifier, other: &Identifier) -> Result<()> {
        PENDING_UNLINKS.remove(&self.store, &pair(local, other))?;
        if self.is_backed(local, other)? {
            self.queue_retry(local, other)?;
        }
        Ok(())
    }

    pub(crate) fn queue_retry(&self, local: &Identifier, other: &Identifier) -> Result<()> {
        let (name, mut batch) = (pair(local, other), Batch::new());
        LINKS.delete(&self.store, &mut batch, &name);
        LINK_RETRIES.put(&self.store, &mut batch, &name, &pair(local, other));
        self.store.submit(batch)?;
        self.retry.fire();
        Ok(())
    }

    /// How many links wait to be resubmitted.
    pub fn queued_retries(&self) -> Result<u64> {
        Ok(LINK_RETRIES.count(&self.store)? as u64)
    }

    pub(crate) async fn run_retries(self: Arc<Self>) -> Result<()> {
        run_rounds(&*self.runtime, &self.ledger, &self.retry, || self.retry_round()).await
    }

    pub(crate) async fn retry_round(&self) -> Result<Round> {
        let mut round = Round::Done;
        for (local, other) in LINK_RETRIES.all(&self.store)? {
            if has_unwritten_denial(&self.store, &local)? || has_unwritten_denial(&self.store, &other)? {
                round = Round::Retry;
                continue;
            }
            // Its row may have been removed since.
            let linked = self.link(&local, &other, Basis::Rows, Priority::Live).await;
            let dequeued = linked.and_then(|_| LINK_RETRIES.remove(&self.store, &pair(&local, &other)));
            round = round.and(retry_on_error(dequeued.map(drop), "a link")?);
        }
        Ok(round)
    }
}

impl OutcomeHandler for Links {
    fn on_outcome(&self, context: &CommandContext, settled: &Settled) -> Result<()> {
        match context {
            CommandContext::Unlink { local, other } => self.on_unlinked(local, other),
            CommandContext::Link { local, other } if settled.outcome.is_err_and(is_conflict) => {
                self.queue_retry(local, other)
            }
            _ => Ok(()),
        }
    }
}

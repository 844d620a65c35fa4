//! Links between the numbers of one person: written once, in both directions, in one command, and undone when the row
//! of the crosswalk is taken back that they rest on.
//!
//! Under a hospital's own number the ledger names no other ([`LinkDetails::named_under`]), so a patient's other numbers are
//! linked with each other too, and this node goes by what it has written. What the ledger has already, from a life that
//! this directory does not know, is not written again. Not here: which numbers belong together (the crosswalk's matter),
//! and following links in a lookup (`history`).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use anyhow::Context;
use tessera_consensus::Lane;
use tessera_consensus::wire::encode;
use tessera_federation::blind::{Binding, Part};
use tessera_federation::history::{self, PlaceError};
use tessera_federation::machine;
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, LinkDetails, LinkHalf, LinkPublic, LinkSealed, UnlinkPublic};
use tessera_policy::{Defect, EvidenceClass, Identifier};
use tessera_storage::engine::Batch;

use super::again::is_of_a_broken_disk;
use super::authorship::Foreign;
use super::identity::input::CONFIRMED;
use super::registrar::Matter;
use super::vault::Shelf;
use super::{Member, locked};
use crate::founding::rng;

/// Links of this node that wait to be written again and are looked through.
pub(super) const AGAIN_MAX: usize = 100_000;

fn pair_name(local: &Identifier, other: &Identifier) -> Vec<u8> {
    [local.canonical_bytes(), other.canonical_bytes()].concat()
}

/// What became of a link that is to be undone; of several, the least counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Undoing {
    /// It is still on its way to the ledger.
    NotYet,
    Stays(Foreign),
    Done,
    /// There is none.
    Nothing,
}

impl Member {
    /// Links all numbers of one person, of which `local` is this hospital's, as far as rows still say so. Whether any link
    /// was new.
    pub async fn link_all(self: &Arc<Self>, local: &Identifier, linked: &BTreeSet<Identifier>) -> anyhow::Result<bool> {
        let mut pairs: Vec<(&Identifier, &Identifier)> = linked.iter().map(|other| (local, other)).collect();
        for other in linked.iter().skip(1) {
            pairs.extend(linked.first().map(|first| (first, other)));
        }
        let mut any = false;
        for (one, other) in pairs {
            if self.crosswalk_around(one)?.states(one, other) {
                any |= self.write_link(one, other, true).await?;
            }
        }
        Ok(any)
    }

    /// Numbers that this hospital has for the same person's as this one, or had lately, and whether rows say so now.
    pub(super) fn beside(&self, number: &Identifier) -> anyhow::Result<Vec<(Identifier, bool)>> {
        // A placeholder leads to everybody who ever had it.
        if number.defect() == Some(Defect::Placeholder) {
            return Ok(Vec::new());
        }
        let mut beside = self.paired_with(number)?;
        // A row for a patient without studies here may be about another hospital's patient ID, under which denials lie.
        for (local, _) in beside.clone() {
            if let Some(unscoped) = self.identities.issuers.unscoped(&local)
                && self.studies_of(&local)?.is_empty()
            {
                beside.push((unscoped, false));
            }
        }
        beside.extend(self.former_identifiers(number)?.into_iter().map(|former| (former, false)));
        let undone: Vec<(Identifier, Identifier)> =
            self.vault.all(&**self.archive.engine(), Shelf::Unlinks, AGAIN_MAX)?;
        beside.extend(undone.into_iter().filter_map(|(one, other)| match (one == *number, other == *number) {
            (true, _) => Some((other, false)),
            (_, true) => Some((one, false)),
            _ => None,
        }));
        Ok(beside)
    }

    /// The identifiers that supported rows give to the same person. A patient ID leads to its rows' identifiers even
    /// before it has a study, and so before there is a link in the ledger.
    pub(super) fn linked_here(&self, number: &Identifier) -> anyhow::Result<Vec<Identifier>> {
        let (crosswalk, mut linked) = (self.crosswalk_of(number)?, Vec::new());
        for (other, is_supported) in self.paired_with(number)? {
            let is_own_row = crosswalk.identifiers_of(number).any(|of_row| *of_row == other);
            if is_supported && (is_own_row || self.is_linked(&other, number)?) {
                linked.push(other);
            }
        }
        Ok(linked)
    }

    pub(super) fn is_linked(&self, local: &Identifier, other: &Identifier) -> anyhow::Result<bool> {
        let written = self.vault.get(&**self.archive.engine(), Shelf::Links, &pair_name(local, other))?;
        let Some(tag): Option<v1::Tag> = written else { return Ok(false) };
        // After an older copy was put back the ledger may have undone it.
        let is_there = machine::tag(self.replica.view(), &tag)?.is_some_and(|record| record.ended.is_none());
        Ok(is_there || self.is_reserved(Lane::Bulk, &tag))
    }

    /// Undoes what this hospital wrote of two numbers: nothing new follows from it.
    pub(super) async fn unlink(self: &Arc<Self>, local: &Identifier, other: &Identifier) -> anyhow::Result<Undoing> {
        let keys = self.keys_of(other, true).await?;
        let _placing = locked(&self.placing);
        let is_ours = |link: &history::FoundLink| {
            let LinkDetails { site, other: named, .. } = &link.details;
            link.ended.is_none() && self.is_own(site) && named.as_ref() == Some(local)
        };
        let links: Vec<_> = history::look_up(&self.replica, &keys)?.links.into_iter().filter(is_ours).collect();
        if links.is_empty() && (self.is_linked(local, other)? || self.is_linked(other, local)?) {
            return Ok(Undoing::NotYet);
        }
        let (mut own, mut undoing) = (Vec::new(), Undoing::Nothing);
        for link in links {
            let foreign = self.foreign(&link.place.tag)?;
            own.extend(foreign.is_none().then_some(link));
            undoing = undoing.min(foreign.map_or(Undoing::Done, Undoing::Stays));
        }
        let mut batch = Batch::new();
        for name in [pair_name(local, other), pair_name(other, local)] {
            self.vault.delete(&mut batch, Shelf::Links, &name);
            self.vault.delete(&mut batch, Shelf::LinksAgain, &name);
        }
        if own.is_empty() {
            self.archive.submit(batch)?;
            return Ok(undoing);
        }
        let pair = (local.clone(), other.clone());
        self.vault.put(&mut batch, Shelf::Unlinks, &pair_name(local, other), &pair);
        let draft = |link: history::FoundLink| Draft {
            lane: Lane::Urgent,
            kind: v1::UNLINK,
            public: UnlinkPublic { version: v1::VERSION, link: link.tags }.to_bytes(),
            sealed: None,
            matter: encode(&Matter::Unlink { local: local.clone(), other: other.clone() }),
        };
        self.outbox.enqueue(own.into_iter().map(draft).collect(), batch)?;
        self.wake_sender();
        Ok(undoing)
    }

    /// The ledger has undone a link. Rows may have come meanwhile that say the same again.
    pub(super) fn unlinked(&self, local: &Identifier, other: &Identifier) -> anyhow::Result<()> {
        let mut batch = Batch::new();
        self.vault.delete(&mut batch, Shelf::Unlinks, &pair_name(local, other));
        self.archive.submit(batch)?;
        let is_supported = self.paired_with(local)?.contains(&(other.clone(), true));
        if is_supported || self.have_a_patient_id_in_common(local, other)? {
            self.link_lost(local, other)
        } else {
            Ok(())
        }
    }

    pub(super) fn is_being_undone(&self, local: &Identifier, other: &Identifier) -> anyhow::Result<bool> {
        let pair: Option<(Identifier, Identifier)> =
            self.vault.get(&**self.archive.engine(), Shelf::Unlinks, &pair_name(local, other))?;
        Ok(pair.is_some())
    }

    /// Links a local number to another of the same person, once, when something is registered under the local one.
    /// `false`: there is nothing to write, or no place is left for it, which holds up nothing else; a later
    /// registration tries once more.
    pub async fn link(self: &Arc<Self>, local: &Identifier, other: &Identifier) -> anyhow::Result<bool> {
        self.write_link(local, other, false).await
    }

    /// `by_rows`: only where rows still say so when it is written.
    async fn write_link(
        self: &Arc<Self>,
        local: &Identifier,
        other: &Identifier,
        by_rows: bool,
    ) -> anyhow::Result<bool> {
        let name = pair_name(local, other);
        if self.is_linked(local, other)? || self.is_being_undone(local, other)? {
            return Ok(false);
        }
        let of_other = self.keys_of(other, true).await?;
        let keys = [self.writing_key(local).await?, self.writing_key(other).await?];
        let site = self.config.default_site().id.clone();
        let mut halves = Vec::new();
        let mut sealed = Vec::new();
        let _placing = locked(&self.placing);
        // By another task, while this one waited for the keys.
        if self.is_linked(local, other)? || by_rows && !self.crosswalk_around(local)?.states(local, other) {
            return Ok(false);
        }
        let is_confirmed = local.defect().or(other.defect()).is_some() && by_rows;
        let evidence = if is_confirmed { CONFIRMED } else { EvidenceClass::StaffAttestation };
        let is_there = |link: &history::FoundLink| {
            link.ended.is_none() && link.details.site == site && link.details.other.as_ref() == Some(local)
        };
        if let Some(link) = history::look_up(&self.replica, &of_other)?.links.iter().find(|link| is_there(link)) {
            // Written in a life that this directory does not know.
            let mut batch = Batch::new();
            self.vault.put(&mut batch, Shelf::Links, &name, &link.place.tag);
            self.archive.submit(batch)?;
            return Ok(false);
        }
        let is_reserved = |tag: &v1::Tag| self.is_reserved(Lane::Bulk, tag);
        for (key, (number, at_the_other_end)) in keys.iter().zip([(local, other), (other, local)]) {
            let free = match history::next_free(&self.replica, key, &site, v1::LINK, &is_reserved) {
                Err(full @ PlaceError::ChainFull { .. }) => {
                    tracing::warn!(why = %full, "cannot link two identifiers of a patient");
                    return Ok(false);
                }
                free => free?,
            };
            let presence = free.presence.map(|tag| history::presence(key, v1::LINK, &site, tag, &mut rng()));
            let details = LinkDetails {
                version: v1::VERSION,
                other: LinkDetails::named_under(number, at_the_other_end),
                site: site.clone(),
                evidence,
                recorded_at: self.recorded_now(),
            };
            sealed.push(key.seal_format(Binding::tag(v1::LINK, Part::Details, &free.tag), &details, &mut rng()));
            halves.push(LinkHalf { tag: free.tag, presence });
        }
        let mut batch = Batch::new();
        self.vault.put(&mut batch, Shelf::Links, &name, &halves[0].tag);
        let halves: [LinkHalf; 2] = halves.try_into().ok().context("two halves")?;
        let sealed: [v1::Sealed; 2] = sealed.try_into().ok().context("two halves")?;
        let draft = Draft {
            lane: Lane::Bulk,
            kind: v1::LINK,
            public: LinkPublic { version: v1::VERSION, halves }.to_bytes(),
            sealed: Some(LinkSealed { version: v1::VERSION, halves: sealed }.to_bytes()),
            matter: encode(&Matter::Link { local: local.clone(), other: other.clone() }),
        };
        self.enqueue_placed(draft, batch)?;
        Ok(true)
    }

    /// The ledger rejected a link because of a race.
    pub(super) fn link_lost(&self, local: &Identifier, other: &Identifier) -> anyhow::Result<()> {
        let name = pair_name(local, other);
        let mut batch = Batch::new();
        self.vault.delete(&mut batch, Shelf::Links, &name);
        self.vault.put(&mut batch, Shelf::LinksAgain, &name, &(local.clone(), other.clone()));
        self.archive.submit(batch)?;
        self.links_again.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Writes again what lost its place. What can't be written yet waits.
    pub(super) async fn write_links_again(self: &Arc<Self>) -> anyhow::Result<()> {
        if !self.links_again.swap(false, Ordering::Relaxed) {
            return Ok(());
        }
        let lost: Vec<(Identifier, Identifier)> =
            self.vault.all(&**self.archive.engine(), Shelf::LinksAgain, AGAIN_MAX)?;
        for (local, other) in lost {
            // A link with a defective identifier needs its confirmed row; release 8905e2b may have queued one without.
            let linked = match local.defect().or(other.defect()) {
                Some(_) => self.write_link(&local, &other, true).await,
                None => self.link(&local, &other).await,
            };
            match linked {
                Err(error) if is_of_a_broken_disk(&error) => return Err(error),
                Err(error) => {
                    tracing::debug!(why = format!("{error:#}"), "failed to resubmit a link; will retry");
                    self.links_again.store(true, Ordering::Relaxed);
                    continue;
                }
                Ok(_) => {}
            }
            let mut batch = Batch::new();
            self.vault.delete(&mut batch, Shelf::LinksAgain, &pair_name(&local, &other));
            if let Err(error) = self.archive.submit(batch) {
                self.links_again.store(true, Ordering::Relaxed);
                return Err(error.into());
            }
        }
        Ok(())
    }
}

//! The texts that a holder lets stay in one set's copies.
//!
//! A text is stored only with the copies that have it, so it goes when they close. An approval names it by a keyed ID.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_storage::engine::Batch;

use super::omissions::COPY_OMISSIONS;
use super::{Cause, Copies, CopyKey, DeidentifiedCopy, Set, State};
use crate::store::{Ordered, Paging, tables};
use crate::{Result, lock};

type TextKey = (SiteId, Set, u64);

tables! {
    /// A holder, a research project and a text's ID: that the text may stay in the project's copies.
    APPROVED_TEXTS: Table<TextKey, TextKey> {
        number: 699, scope: Node, key: By(encoded), format: Frozen, indexes: [BY_SET],
        owner: Node, restore: Removal, correction: Impersonal, deletion: When("the approval is withdrawn"),
    }
}

static BY_SET: Ordered<TextKey> = Ordered { name: "set", terms: |it| vec![encode(&(&it.0, it.1))], position: |_| 0 };

/// Their IDs fit into one request.
const LISTED_MAX: usize = 3_000;
/// Unapproved texts among which the most frequent are chosen.
const COUNTED_MAX: usize = 100_000;

#[non_exhaustive]
pub struct ListedText {
    pub id: u64,
    pub text: String,
    pub studies: u32,
    pub is_approved: bool,
}

#[non_exhaustive]
pub struct TextList {
    /// The approved ones, then the most frequent.
    pub texts: Vec<ListedText>,
    pub is_truncated: bool,
}

impl Copies {
    pub(super) fn approved_texts(&self, holder: &SiteId, set: Set) -> Result<BTreeSet<u64>> {
        let list = (&BY_SET, vec![encode(&(holder, set))]);
        Ok(BTreeSet::from_iter(APPROVED_TEXTS.page(&self.store, list, Paging::ALL, |it| Ok(Some(it.2)))?.items))
    }

    fn made_for(&self, holder: &SiteId, set: Set) -> Result<Vec<CopyKey>> {
        self.select_in(set, |it| (it.is_at_holder() && it.holder == *holder && !it.is_closed()).then_some(it.key))
    }

    /// Blocks for the disk.
    pub(crate) fn texts(&self, holder: &SiteId, set: Set) -> Result<TextList> {
        let (approved, mut all) = (self.approved_texts(holder, set)?, BTreeMap::<u64, ListedText>::new());
        for key in self.made_for(holder, set)? {
            for (id, (text, _)) in COPY_OMISSIONS.get(&self.store, &key)?.unwrap_or_default().texts {
                let is_approved = approved.contains(&id);
                if is_approved || all.len() < COUNTED_MAX || all.contains_key(&id) {
                    all.entry(id).or_insert(ListedText { id, text, studies: 0, is_approved }).studies += 1;
                }
            }
        }
        let (is_truncated, mut texts) = (all.len() > LISTED_MAX, Vec::from_iter(all.into_values()));
        texts.sort_by_cached_key(|it| (Reverse((it.is_approved, it.studies)), it.text.clone()));
        texts.truncate(LISTED_MAX);
        Ok(TextList { texts, is_truncated })
    }

    /// Stores for each ID whether it is approved, in one write with `batch`. Blocks for the disk.
    pub(crate) fn decide_texts(
        &self,
        holder: &SiteId,
        set: Set,
        decisions: &BTreeMap<u64, bool>,
        mut batch: Batch,
    ) -> Result<()> {
        for (id, is_approved) in decisions {
            let key = (holder.clone(), set, *id);
            APPROVED_TEXTS.set(&self.store, &mut batch, &key, is_approved.then_some(&key));
        }
        self.store.submit(batch)?;
        self.made_for(holder, set)?.iter().try_for_each(|key| self.follow_approvals(key).map(drop))
    }

    /// Recalls a holder's copy and makes it again, unless it has just the approved texts. Returns whether it did so.
    /// The copy is not closed, because its series would then need another review.
    pub(super) fn follow_approvals(&self, key: &CopyKey) -> Result<bool> {
        let (_updating, mut batch, mut is_outdated) = (lock(&self.updating), Batch::new(), false);
        let Some(copy) = self.get(key)?.filter(|it| it.state == State::Ready) else { return Ok(false) };
        for (id, (_, is_kept)) in COPY_OMISSIONS.get(&self.store, key)?.unwrap_or_default().texts {
            is_outdated |= APPROVED_TEXTS.contains(&self.store, &(copy.holder.clone(), copy.set, id))? != is_kept;
        }
        let origin = if is_outdated { self.origin(key)? } else { None };
        let Some(mut origin) = origin else { return Ok(false) };
        let since = self.holder.clock.now();
        let recall = if origin.recipients.is_empty() { copy.recall } else { Some((since, Cause::Corrected)) };
        for site in std::mem::take(&mut origin.recipients) {
            self.tell(&mut batch, &copy, site, Cause::Corrected)?;
        }
        self.save(&DeidentifiedCopy { state: State::Making, since, recall, ..copy }, Some(&origin), batch)
            .map(|()| true)
    }
}

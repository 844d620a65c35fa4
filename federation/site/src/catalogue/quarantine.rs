//! Objects that await an operator's review, and the record of the decisions on them.
//!
//! An *item* is a quarantined object (unlisted sender, damaged data set, UID collision) or a variant of a known object.
//! An operator releases it into the archive or discards it. Each decision is kept permanently with its author, time,
//! reason and item. It is written in one batch with its effect, so a crash leaves either the item or the decision.
//! An object that crash recovery replays after a decision is recognised by its receipt.
//!
//! The node deletes the bytes of discarded items later, in the background.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, Engine, View};

use super::keys::{self, CATALOGUE, PAGE};
use super::{CatalogueError, ObjectRecord, Quarantine, Receipt, holds};
use crate::message;

/// Hexadecimal digits in an item's ID.
const ID_DIGITS: usize = 16;
/// The most characters in a justification's user name and reason.
const BY_CHARS_MAX: usize = 64;
const REASON_CHARS_MAX: usize = 1000;
/// The most decisions read for one item key. There are few, because each needs another receipt of the same bytes.
const DECISIONS_OF_ITEM_MAX: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", message!("invalid item ID {_0:?}"))]
pub struct InvalidItemId(String);

/// The ID by which operators name an item: a hash of its key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ItemId(String);

impl ItemId {
    fn of(key: &[u8]) -> Self {
        let mut digits = hex::encode(blake3::hash(key).as_bytes());
        digits.truncate(ID_DIGITS);
        Self(digits)
    }

    pub fn parse(text: &str) -> Result<Self, InvalidItemId> {
        let digits = text.trim().to_ascii_lowercase();
        let is_valid = digits.len() == ID_DIGITS && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        if is_valid { Ok(Self(digits)) } else { Err(InvalidItemId(text.to_owned())) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Why an item awaits review.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    Quarantined(Quarantine),
    Variant,
}

/// An object that awaits review.
#[derive(Clone, Debug)]
pub struct Item {
    pub(super) key: Vec<u8>,
    pub reason: Reason,
    pub record: ObjectRecord,
}

impl Item {
    pub fn id(&self) -> ItemId {
        ItemId::of(&self.key)
    }
}

/// A filter on items.
#[derive(Clone, Debug)]
pub enum Selection {
    All,
    /// The items from one calling AE title.
    From(String),
    Items(BTreeSet<ItemId>),
}

impl Selection {
    fn contains(&self, item: &Item) -> bool {
        match self {
            Self::All => true,
            Self::From(title) => item.record.receipt.calling_ae == *title,
            Self::Items(items) => items.contains(&item.id()),
        }
    }
}

/// Calls `visit` for every item: variants first, then quarantined objects in order of arrival.
pub(crate) fn walk(view: &dyn View, mut visit: impl FnMut(Item)) -> Result<(), CatalogueError> {
    for (kind, end) in [(b"v", b"w"), (b"q", b"r")] {
        let mut from = kind.to_vec();
        loop {
            let page = view.scan(CATALOGUE, &from, Some(end), PAGE)?;
            if let Some((last, _)) = page.last() {
                from = [last.as_slice(), b"\0"].concat();
            }
            let is_last = page.len() < PAGE;
            for (key, value) in page {
                visit(load(key, &value)?);
            }
            if is_last {
                break;
            }
        }
    }
    Ok(())
}

fn load(key: Vec<u8>, value: &[u8]) -> Result<Item, CatalogueError> {
    if key.first() == Some(&b'v') {
        return Ok(Item { key, reason: Reason::Variant, record: keys::load(value)? });
    }
    let (reason, record): (Quarantine, ObjectRecord) = keys::load(value)?;
    Ok(Item { key, reason: Reason::Quarantined(reason), record })
}

/// Reads an item again. Returns `None` if it has been decided on meanwhile.
pub fn reload(view: &dyn View, item: &Item) -> Result<Option<Item>, CatalogueError> {
    item_at(view, &item.key)
}

pub(super) fn item_at(view: &dyn View, key: &[u8]) -> Result<Option<Item>, CatalogueError> {
    view.get(CATALOGUE, key)?.map(|value| load(key.to_vec(), &value)).transpose()
}

/// Returns the newest `limit` items of a selection, newest first, and the selection's total count.
pub fn selected(view: &dyn View, selection: &Selection, limit: usize) -> Result<(Vec<Item>, u64), CatalogueError> {
    selected_where(view, selection, limit, |_| true)
}

/// Whether an item arrived for a site, and could change no other site's study.
pub fn is_of_site(view: &dyn View, Item { record, .. }: &Item, site: &str) -> bool {
    record.receipt.site == site
        && super::study(view, &record.description.study).is_ok_and(|it| it.is_none_or(|it| it.site == site))
}

/// Like [`selected`], among the items that `is_visible` accepts.
pub fn selected_where(
    view: &dyn View,
    selection: &Selection,
    limit: usize,
    is_visible: impl Fn(&Item) -> bool,
) -> Result<(Vec<Item>, u64), CatalogueError> {
    let (mut items, mut count) = (VecDeque::new(), 0);
    let mut variants = Vec::new();
    walk(view, |item| {
        if !(selection.contains(&item) && is_visible(&item)) {
            return;
        }
        count += 1;
        if item.reason == Reason::Variant {
            variants.push(item);
        } else {
            items.push_back(item);
        }
        // Variants are not stored in order of arrival, so they are sorted before being truncated.
        if variants.len() >= 2 * limit.max(1) {
            newest_first(&mut variants, limit);
        }
        if items.len() > limit {
            items.pop_front();
        }
    })?;
    let mut all: Vec<Item> = variants.into_iter().chain(items).collect();
    newest_first(&mut all, limit);
    Ok((all, count))
}

fn newest_first(items: &mut Vec<Item>, limit: usize) {
    items.sort_by_key(|item| std::cmp::Reverse(item.record.receipt.received_ms));
    items.truncate(limit);
}

/// Who made a decision, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Justification {
    pub by: String,
    pub reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JustificationError {
    #[error("{}", message!("{field} is required"))]
    Missing { field: &'static str },
    #[error("{}", message!("{field} must have at most {chars_max} characters"))]
    TooLong { field: &'static str, chars_max: usize },
}

impl Justification {
    pub fn new(by: &str, reason: &str) -> Result<Self, JustificationError> {
        let checked = |field: &'static str, text: &str, chars_max: usize| match text.trim() {
            "" => Err(JustificationError::Missing { field }),
            text if text.chars().count() > chars_max => Err(JustificationError::TooLong { field, chars_max }),
            text => Ok(text.to_owned()),
        };
        Ok(Self {
            by: checked("the user name", by, BY_CHARS_MAX)?,
            reason: checked("the reason", reason, REASON_CHARS_MAX)?,
        })
    }
}

/// The effect of a decision on an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// It was added to its study.
    Filed,
    /// The archive already has the same bytes, so only the item was removed.
    KnownAlready,
    /// It awaits review again, as a variant of an object that arrived meanwhile.
    Variant,
    /// It replaced the object with the same SOP Instance UID, which had this hash.
    InPlaceOf([u8; 32]),
    Discarded,
}

/// A stored decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Decision {
    pub justification: Justification,
    pub decided_ms: u64,
    pub outcome: Outcome,
    pub reason: Reason,
    /// The object as it was while it awaited review.
    pub record: ObjectRecord,
}

/// Returns the key prefix of an item's decisions. The length separates items whose keys share a prefix.
fn decision_key(item_key: &[u8]) -> Vec<u8> {
    // An item's key has at most a few hundred bytes.
    [&b"a"[..], &(item_key.len() as u16).to_be_bytes(), item_key].concat()
}

/// Removes the item and stores the decision. The caller adds the decision's effect to the same batch.
pub fn put_decision(batch: &mut Batch, item: &Item, decision: &Decision) {
    batch.delete(CATALOGUE, item.key.clone());
    holds::remove_resend(batch, item);
    if let Some(index_key) = keys::hash_index_key(&item.key) {
        batch.delete(CATALOGUE, index_key);
    }
    let key = [decision_key(&item.key), decision.decided_ms.to_be_bytes().to_vec()].concat();
    keys::store(batch, key, decision);
}

/// Queues a discarded item under `g<key>` until its bytes are deleted.
pub fn put_discarded(batch: &mut Batch, item: &Item) {
    keys::store(batch, [&b"g"[..], &item.key].concat(), &item.record);
}

/// Returns at most `limit` discarded items whose bytes await deletion, with their keys.
pub fn discarded(view: &dyn View, limit: usize) -> Result<Vec<(Vec<u8>, ObjectRecord)>, CatalogueError> {
    let waiting = view.scan_prefix(CATALOGUE, b"g", limit)?;
    waiting.into_iter().map(|(key, value)| Ok((key, keys::load(&value)?))).collect()
}

/// Whether a decision exists on the object that came with this receipt.
pub(super) fn is_decided(view: &dyn View, item_key: &[u8], receipt: &Receipt) -> Result<bool, CatalogueError> {
    let decisions: Vec<Decision> = keys::read_all(view, &decision_key(item_key), DECISIONS_OF_ITEM_MAX)?;
    Ok(decisions.iter().any(|decision| decision.record.receipt == *receipt))
}

/// Returns the newest `limit` decisions with their item IDs, newest first, and the total count.
pub fn decisions(view: &dyn View, limit: usize) -> Result<(Vec<(ItemId, Decision)>, u64), CatalogueError> {
    let (mut all, mut count, mut from) = (Vec::new(), 0, b"a".to_vec());
    loop {
        let page = view.scan(CATALOGUE, &from, Some(b"b"), PAGE)?;
        count += page.len() as u64;
        for (key, value) in &page {
            let item = key.get(3..key.len().saturating_sub(8)).ok_or(CatalogueError::Damaged)?;
            all.push((ItemId::of(item), keys::load::<Decision>(value)?));
        }
        all.sort_by_key(|(_, decision)| std::cmp::Reverse(decision.decided_ms));
        all.truncate(limit);
        match page.last() {
            Some((last, _)) if page.len() == PAGE => from = [last.as_slice(), b"\0"].concat(),
            _ => return Ok((all, count)),
        }
    }
}

/// Builds the index of quarantined objects by hash, which earlier releases did not write. It must exist before any
/// bytes are deleted, because it protects those of quarantined objects.
pub(super) fn build_hash_index(engine: &dyn Engine) -> Result<(), CatalogueError> {
    let complete = keys::key(b'h', &[]);
    if engine.get(CATALOGUE, &complete)?.is_some() {
        return Ok(());
    }
    let mut from = b"q".to_vec();
    loop {
        let page = engine.scan(CATALOGUE, &from, Some(b"r"), PAGE)?;
        let mut batch = Batch::new();
        for (item_key, _) in &page {
            batch.put(CATALOGUE, keys::hash_index_key(item_key).ok_or(CatalogueError::Damaged)?, []);
        }
        match page.last() {
            Some((last, _)) if page.len() == PAGE => from = [last.as_slice(), b"\0"].concat(),
            _ => {
                batch.put(CATALOGUE, complete, []);
                engine.submit(batch)?;
                return Ok(());
            }
        }
        engine.submit(batch)?;
    }
}

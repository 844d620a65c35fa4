//! Verifies the pack bytes that a backup is about to copy, and keeps the previous backup's chunks in place of bad ones.
//!
//! The newest backup thus always holds the last good copy of every image, and pruning older ones loses nothing. The
//! exception is a pack that was damaged between its compression and its first backup; pruning spares its original.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::Context;
use tessera_storage::pixels::{DamageKind, Flaw, Inventory};

use super::create::UNREAD;
use super::report::{Finding, Report};
use super::repository::Repository;
use super::snapshot::File;
use super::source::PACKS;

pub(crate) fn path_of(pack: u64) -> String {
    format!("{PACKS}/{pack:010}.pack")
}

pub(crate) fn number_of(path: &str) -> Option<u64> {
    path.strip_prefix(PACKS)?.strip_prefix('/')?.strip_suffix(".pack")?.parse().ok()
}

pub(super) fn overlaps(ranges: &[Range<u64>], other: &Range<u64>) -> bool {
    ranges.iter().any(|range| range.start < other.end && other.start < range.end)
}

/// The bytes of the file that each chunk holds.
pub(crate) fn spans(file: &File) -> Vec<Range<u64>> {
    super::snapshot::spans(&file.chunks).map(|(span, _)| span).collect()
}

/// The files of an earlier backup, by their paths.
#[derive(Default)]
pub(super) struct Earlier {
    pub(super) files: BTreeMap<String, File>,
    report: Report,
}

impl Earlier {
    pub(super) fn read(repository: &Repository, name: &str) -> anyhow::Result<Self> {
        let snapshot = repository.read_snapshot(name)?;
        let report = Report::of(repository, &snapshot)?;
        Ok(Self { files: snapshot.files.into_iter().map(|file| (file.path.clone(), file)).collect(), report })
    }

    fn lost(&self, pack: u64) -> &[Range<u64>] {
        self.report.packs.get(&pack).map_or(&[], |finding| &finding.lost)
    }
}

#[derive(Default)]
pub(super) struct Checked {
    pub(super) report: Report,
    /// Where the disk may refuse to be read, by pack.
    pub(super) unreadable: BTreeMap<u64, Vec<Range<u64>>>,
    pub(super) evicted_bytes: u64,
    /// Whether a restore has yet to copy packs back.
    pub(super) has_pending: bool,
    /// The packs that compression replaced with ones of which this backup lacks a part.
    pub(super) originals: BTreeSet<u64>,
}

/// Checks every pack, and amends the planned `files`.
pub(super) fn check(
    repository: &Repository,
    inventory: &Inventory,
    previous: &Earlier,
    files: &mut BTreeMap<String, File>,
) -> anyhow::Result<Checked> {
    let (expected, damaged, mut checked) = (inventory.expected()?, inventory.damaged_packs()?, Checked::default());
    let packs: BTreeSet<u64> =
        files.keys().filter_map(|path| number_of(path)).chain(expected.keys().copied()).collect();
    let mut flawed = BTreeMap::new();
    for pack in packs {
        let (expected, file) = (expected.get(&pack).copied().unwrap_or(0), files.get_mut(&path_of(pack)));
        if file.is_none() && inventory.is_evicted(pack)? {
            checked.evicted_bytes += expected;
            continue;
        }
        if file.is_none() && inventory.is_pending(pack)? {
            let is_whole = |it: &&File| it.bytes() == expected && it.chunks.iter().all(|chunk| repository.has(chunk));
            match previous.files.get(&path_of(pack)).filter(is_whole).filter(|_| previous.lost(pack).is_empty()) {
                Some(kept) => drop(files.insert(kept.path.clone(), kept.clone())),
                None => _ = checked.report.pending.insert(pack),
            }
            checked.has_pending = true;
            continue;
        }
        let is_short = file.as_ref().is_none_or(|file| file.bytes() < expected);
        let mut stale = previous.lost(pack).to_vec();
        // A pack that has grown keeps its old chunks, but may have been blanked too.
        if file.as_ref().is_some_and(|file| file.chunks.iter().any(|it| it.id == UNREAD)) {
            stale.extend(inventory.blank_ranges(pack)?);
        }
        let mut selected = file.map(|file| unread(file, &stale)).unwrap_or_default();
        selected.extend(previous.report.packs.get(&pack).into_iter().flat_map(|it| it.flawed.clone()));
        if selected.is_empty() && !is_short && damaged.binary_search(&pack).is_err() {
            continue;
        }
        let mut flaws = inventory.check(pack, &|record| overlaps(&selected, record))?;
        if flaws.iter().any(|flaw| flaw.is_needed) {
            // All of a flawed pack is read again, so all of it is verified.
            flaws = inventory.check(pack, &|_| true)?;
        }
        checked.unreadable.insert(pack, flaws.iter().map(|flaw| flaw.range.clone()).collect());
        flaws.retain(|flaw| flaw.is_needed);
        flawed.extend((!flaws.is_empty()).then_some((pack, flaws)));
    }
    let mut copies = last_copies(repository, &flawed)?;
    for (pack, flaws) in flawed {
        let is_only_short = flaws.iter().all(|it| it.damage.what == DamageKind::PackShortened);
        let (what, flawed) = (flaws[0].damage.to_string(), flaws.into_iter().map(|it| it.range).collect::<Vec<_>>());
        let lost = match copies.remove(&pack) {
            Some((copy, lost)) => substitute(repository, files, copy, &lost, &flawed),
            None => flawed.clone(),
        };
        checked.originals.extend(inventory.converted_from(pack)?.filter(|_| !lost.is_empty()));
        let is_unrestored = is_only_short && !lost.is_empty() && inventory.is_lacking(pack)?;
        checked.report.packs.insert(pack, Finding { what, flawed, lost, is_unrestored });
    }
    Ok(checked)
}

/// Returns what will be read of a pack. That includes the `stale` bytes, which may have been healed or blanked.
fn unread(file: &mut File, stale: &[Range<u64>]) -> Vec<Range<u64>> {
    let mut ranges = Vec::new();
    for (span, chunk) in spans(file).into_iter().zip(&mut file.chunks) {
        if chunk.id == UNREAD || overlaps(stale, &span) {
            chunk.id = UNREAD;
            ranges.push(span);
        }
    }
    ranges
}

/// A pack in an earlier backup, with the bytes that were already lost then.
type OldCopy = (File, Vec<Range<u64>>);

/// The newest copy of each pack that reaches past its flaws, or else the longest. Releases up to 0.2 backed up missing
/// and truncated packs as they found them, so it need not be in the newest backup.
fn last_copies(repository: &Repository, flawed: &BTreeMap<u64, Vec<Flaw>>) -> anyhow::Result<BTreeMap<u64, OldCopy>> {
    let (mut copies, mut open) = (BTreeMap::<u64, OldCopy>::new(), flawed.iter().collect::<Vec<_>>());
    let mut names = repository.snapshots()?;
    while let Some(name) = names.pop().filter(|_| !open.is_empty()) {
        let mut earlier = Earlier::read(repository, &name).with_context(|| {
            format!(
                "images are damaged, and backup {name} may hold their last good copy: make it readable, or delete it"
            )
        })?;
        open.retain(|&(pack, flaws)| {
            let best = copies.get(pack).map_or(0, |(file, _)| file.bytes());
            let Some(file) = earlier.files.remove(&path_of(*pack)).filter(|it| it.bytes() > best) else { return true };
            let is_short = flaws.iter().any(|flaw| flaw.range.end > file.bytes());
            copies.insert(*pack, (file, earlier.lost(*pack).to_vec()));
            is_short
        });
    }
    Ok(copies)
}

/// Takes the chunks with flaws from `copy`, and the others from the node. Returns the bytes that stay lost.
fn substitute(
    repository: &Repository,
    files: &mut BTreeMap<String, File>,
    mut copy: File,
    lost_before: &[Range<u64>],
    flawed: &[Range<u64>],
) -> Vec<Range<u64>> {
    let (local_bytes, copied_bytes) = (files.get(&copy.path).map_or(0, File::bytes), copy.bytes());
    let mut lost: Vec<_> = flawed.iter().map(|it| it.start.max(copied_bytes)..it.end).collect();
    for (span, chunk) in spans(&copy).into_iter().zip(&mut copy.chunks) {
        let within = |ranges: &[Range<u64>]| -> Vec<Range<u64>> {
            ranges.iter().map(|it| it.start.max(span.start)..it.end.min(span.end)).filter(|it| !it.is_empty()).collect()
        };
        let is_new = |flaw: &Range<u64>| lost_before.iter().all(|it| flaw.start < it.start || it.end < flaw.end);
        let is_local = span.end <= local_bytes;
        if repository.has(chunk) && (!is_local || within(flawed).iter().any(is_new)) {
            lost.extend(within(lost_before));
        } else {
            chunk.id = UNREAD;
            lost.extend(within(flawed));
        }
    }
    copy.extend_to(local_bytes, UNREAD);
    // The next backup takes nothing of this file for unchanged.
    files.insert(copy.path.clone(), File { tail: None, modified_ns: 0, ..copy });
    lost.retain(|range| !range.is_empty());
    lost
}

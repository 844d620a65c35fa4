//! Deletes the segments that no snapshot needs, and reads the others back.

use std::collections::BTreeMap;
use std::ops::Range;

use tessera_base::workers;

use super::segment::{self, Group};
use super::{End, Mark, Reader, end_of, is_last_of_lineage};
use crate::backup::repository::Repository;
use crate::off_site::state::{BASE_REQUEST, Folder};

/// Keeps each lineage from its oldest base on. A preserved snapshot, which may stay for years, keeps only its own part.
pub(in crate::off_site) fn thin(repository: &Repository, folder: &Folder) -> anyhow::Result<()> {
    // In this order: a lineage is in the state before it is in the index, and there before it is in a snapshot.
    let (groups, own, names) = (Group::all(repository)?, folder.load().lineage, repository.manifests()?);
    let Some(head) = names.last() else { return Ok(()) };
    let (preserved, mut kept) = (repository.read_manifest(head)?.preserved, BTreeMap::<u64, Vec<Range<u64>>>::new());
    for name in &names {
        let Some(mark) = repository.read_restorable(name)?.1 else { continue };
        let is_part = preserved.contains(name) && !is_last_of_lineage(repository, name)?;
        // The base's own segment stays, because the node continues from the last one.
        let range = mark.base.number..if is_part { mark.end.number + 1 } else { u64::MAX };
        kept.entry(mark.base.lineage).or_default().push(range);
        let is_open = |group: &Group| kept.get(&group.lineage).into_iter().flatten().any(|it| it.end == u64::MAX);
        if groups.iter().all(is_open) {
            break;
        }
    }
    for group in groups.into_iter().filter(|it| Some(it.lineage) != own || kept.contains_key(&it.lineage)) {
        let is_kept = |number: u64| kept.get(&group.lineage).into_iter().flatten().any(|it| it.contains(&number));
        if !group.numbers().all(is_kept) {
            workers::for_each(group.list(repository)?.into_iter().filter(|it| !is_kept(*it)), |number, _| {
                repository.store().delete(&segment::name(group.lineage, number))
            })?;
        }
        if !group.numbers().any(is_kept) {
            repository.store().delete(&group.entry())?;
        }
    }
    Ok(())
}

/// The newest snapshot's mark, with the last segment that the node knows to have shipped.
fn newest_mark(repository: &Repository, folder: &Folder) -> anyhow::Result<Option<Mark>> {
    let newest = repository.snapshots()?.pop().map(|name| repository.read_restorable(&name)).transpose()?;
    let (Some((_, Some(mut mark))), state) = (newest, folder.load()) else { return Ok(None) };
    if state.lineage == Some(mark.end.lineage) {
        mark.end.number = mark.end.number.max(state.segment);
    }
    Ok(Some(mark))
}

/// Like [`check`], but it reads nothing if every segment is listed. One lost segment costs all later records.
pub(in crate::off_site) fn check_listed(repository: &Repository, folder: &Folder) -> anyhow::Result<bool> {
    let Some(Mark { base, end, .. }) = newest_mark(repository, folder)? else { return Ok(true) };
    let (needed, mut listed) = (base.number + 1..=end.number, 0);
    let groups = Group::all(repository)?.into_iter();
    for group in groups.filter(|it| it.lineage == base.lineage && it.numbers().end > base.number) {
        listed += group.list(repository)?.into_iter().filter(|it| needed.contains(it)).count();
    }
    Ok(listed == needed.count() || check(repository, folder)?)
}

/// Reads the log that a restore would replay. If it has a gap, asks for a new base and returns false.
pub(in crate::off_site) fn check(repository: &Repository, folder: &Folder) -> anyhow::Result<bool> {
    let Some(mark) = newest_mark(repository, folder)? else { return Ok(true) };
    let mut reader = Reader::after(mark.base);
    while reader.next(repository)?.is_some() {}
    let has_gap = matches!(end_of(repository, reader.position(), &mark)?, End::Gap { .. });
    if has_gap {
        folder.write(BASE_REQUEST, b"")?;
        tracing::warn!(segment = reader.position().number + 1, "the change log is damaged; writing a new base");
    }
    Ok(!has_gap)
}

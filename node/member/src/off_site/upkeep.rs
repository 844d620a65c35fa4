//! Runs a copy's thinning, and reports deleted data that is overdue and images that no copy has.

use std::collections::BTreeSet;
use std::fs;
use std::time::Instant;

use tessera_base::home::Home;
use tessera_base::time::now_ms;
use tessera_site::finding::Finding;
use tessera_site::message;

use super::capture::Source;
use super::expiry::{DAY_MS, Expiry};
use super::state::{Folder, Resend};
use super::thinning;
use super::upload::Target;
use crate::backup::manifest::{Chunks, Entry};
use crate::backup::repository::Repository;
use crate::backup::snapshot::{Chunk, ChunkId};
use crate::backup::store::Directory;
use crate::member::{Member, purging};

/// Holds the time of the oldest snapshot that the last thinning left, in Unix milliseconds.
const OLDEST: &str = "oldest";
/// Holds the writer whose predecessor's unfinished uploads are deleted.
const SWEPT: &str = "swept";
/// Holds the time of the last search for drafts.
const DRAFTS: &str = "drafts";
const DRAFTS_INTERVAL_MS: u64 = 14 * DAY_MS;
/// A Study Instance UID on each line.
const LOST: &str = "lost-studies.txt";
const STUDIES_SHOWN_MAX: usize = 10;
/// Deleted data leaves the node's databases and packs within so many days.
const PURGE_DAYS: u64 = 29;
/// Besides `keep_days`: for the next base, and for a reader's hold.
const SLACK_DAYS: u64 = 3;

fn number(folder: &Folder, name: &str) -> Option<u64> {
    fs::read_to_string(folder.path(name)).ok()?.parse().ok()
}

/// Returns false if it must be repeated soon.
pub(super) fn thin(member: &Member, target: &Target, repository: &Repository) -> anyhow::Result<bool> {
    let (folder, before) = (&target.folder, target.state());
    let certain_ms = member.site.base.clock.lower_bound().0;
    let expiry = Expiry { wall_ms: now_ms(), certain_ms, days: target.config.keep_days };
    if number(folder, OLDEST).is_none() {
        folder.write(OLDEST, expiry.wall_ms.to_string().as_bytes())?;
    }
    super::log::check_listed(repository, folder)?;
    if number(folder, SWEPT) != Some(before.writer.into()) && sweep(member, repository, before.writer)? {
        folder.write(SWEPT, before.writer.to_string().as_bytes())?;
    }
    // A round may end while the snapshots are listed.
    let is_own = |name: &String| before.heads.contains(name) || target.state().heads.contains(name);
    let Some(oldest_ms) = thinning::thin(repository, member, is_own, expiry)? else { return Ok(false) };
    super::log::thin(repository, folder)?;
    folder.write(OLDEST, oldest_ms.min(expiry.wall_ms).to_string().as_bytes())?;
    remove_drafts(target, expiry.wall_ms).map(|()| true)
}

/// A crash during a write leaves a draft in a directory, which no listing shows and which may hold deleted data.
fn remove_drafts(target: &Target, now_ms: u64) -> anyhow::Result<()> {
    let is_due = number(&target.folder, DRAFTS).is_none_or(|at| at.abs_diff(now_ms) >= DRAFTS_INTERVAL_MS);
    let Some(store) = target.config.directory.as_ref().filter(|_| is_due).map(Directory::new) else { return Ok(()) };
    let mut folders = Vec::from(["chunks", "log", "redacted", "snapshots", "thinned"].map(String::from));
    while let Some(folder) = folders.pop() {
        target.wait_until(Instant::now())?;
        folders.extend(store.remove_drafts(&folder)?);
    }
    target.folder.write(DRAFTS, now_ms.to_string().as_bytes())
}

/// Returns whether the abandoned chunks are deleted. Stubs may name some, if their snapshots were lost.
fn sweep(member: &Member, repository: &Repository, writer: u32) -> anyhow::Result<bool> {
    let Some(mut ids) = thinning::abandoned(repository, writer)? else { return Ok(false) };
    if !ids.is_empty() {
        for pack in member.archive.pixels().evicted_packs()? {
            for id in member.evicted_chunks(pack)? {
                ids.remove(&id);
            }
        }
    }
    ids.iter().try_for_each(|id| repository.delete_chunk(id)).map(|()| true)
}

/// Replaces the entry of an evicted pack, which the copy has lost with a page or with its whole disk. The pack counts as
/// damaged until healing has read it.
pub(super) fn entry_from_stub(source: &dyn Source, target: &Target, pack: u64) -> anyhow::Result<Option<Entry>> {
    let Some(copy) = source.evicted_to(pack, &target.config.name)? else { return Ok(None) };
    let chunks = Vec::from_iter(copy.chunks.into_iter().map(|(id, bytes)| Chunk { id, bytes }));
    if let Some(first) = chunks.first() {
        target.folder.write(&Resend { pack: Some(pack), id: first.id }.file(), b"")?;
    }
    let (bytes, chunks) = (chunks.iter().map(|it| u64::from(it.bytes)).sum(), Chunks::Inline(chunks));
    Ok(Some(Entry { bytes, mode: 0o600, modified_ns: 0, fingerprint: [0; 16], is_evicted: true, chunks }))
}

/// The chunks and pages of packs that were found damaged in the copy `name`.
pub(crate) fn damaged_chunks(home: &Home, name: &str) -> Vec<(u64, ChunkId)> {
    Folder::of(home, name).resends().into_iter().filter_map(|it| Some((it.pack?, it.id))).collect()
}

pub(crate) fn record_healed(home: &Home, name: &str, pack: u64, id: ChunkId) -> anyhow::Result<()> {
    Folder::of(home, name).remove(&Resend { pack: Some(pack), id }.file())
}

/// Records the studies for whose images the copy `name` has no source.
pub(crate) fn record_lost(home: &Home, name: &str, studies: &BTreeSet<&String>) -> anyhow::Result<()> {
    let (folder, text) = (Folder::of(home, name), String::from_iter(studies.iter().flat_map(|it| [it.as_str(), "\n"])));
    if fs::read_to_string(folder.path(LOST)).unwrap_or_default() != text {
        folder.write(LOST, text.as_bytes())?;
    }
    Ok(())
}

fn loss_warning(folder: &Folder) -> Option<Finding> {
    let path = folder.path(LOST);
    let text = fs::read_to_string(&path).ok().filter(|text| !text.is_empty())?;
    let (count, some) = (text.lines().count(), Vec::from_iter(text.lines().take(STUDIES_SHOWN_MAX)).join(", "));
    let says = message!("no copy has some evicted images of {count} studies, among them {some}");
    let remedy = message!("send the studies that {} lists again from the PACS, or import their files", path.display());
    Some(Finding::error("off_site.lost", says).remedy(remedy))
}

fn expiry_warning(folder: &Folder, name: &str, keep_days: u64, now_ms: u64) -> Option<Finding> {
    let days = now_ms.saturating_sub(number(folder, OLDEST)?) / DAY_MS;
    let says = message!("the copy {name} keeps deleted data for too long, in a snapshot that is {days} days old");
    let remedy = "run `tessera off-site status`, release its preserved snapshots, and check the clock and that the \
                  store allows deletion";
    (days >= keep_days + SLACK_DAYS).then(|| Finding::warning("off_site.deletion_overdue", says).remedy(remedy))
}

fn purge_warning(member: &Member) -> anyhow::Result<Option<Finding>> {
    let packs = member.archive.pixels().packs_with_deletions()?.into_iter().map(|(_, since_ms)| since_ms);
    let oldest_ms = packs.chain([purging::databases_ms(&member.home)]).filter(|at| *at > 0).min();
    let days = oldest_ms.map_or(0, |at| now_ms().saturating_sub(at) / DAY_MS);
    let says = message!("deleted data has not been purged from this node and its copies for {days} days");
    let remedy = "free 4 GiB on the node's disk, and run `tessera repair` if images are damaged";
    Ok((days >= PURGE_DAYS).then(|| Finding::warning("off_site.purge_overdue", says).remedy(remedy)))
}

pub fn upkeep_findings(member: &Member) -> anyhow::Result<Vec<Finding>> {
    let mut findings = Vec::new();
    for config in &member.config.off_site {
        let folder = Folder::of(&member.home, &config.name);
        findings.extend(loss_warning(&folder));
        findings.extend(expiry_warning(&folder, &config.name, config.keep_days as u64, now_ms()));
    }
    if !member.config.off_site.is_empty() {
        findings.extend(purge_warning(member)?);
    }
    Ok(findings)
}

#[cfg(test)]
mod tests {
    use std::time::{SystemTime, UNIX_EPOCH};

    use tessera_base::config::OffSiteConfig;

    use super::*;

    #[test]
    fn only_old_drafts_are_removed() {
        let [home, copy] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        fs::create_dir_all(copy.path().join("chunks/00")).expect("created");
        let files = ["a", "b.1.draft", "c.1.draft"].map(|name| copy.path().join("chunks/00").join(name));
        for (file, time) in files.iter().zip([UNIX_EPOCH, UNIX_EPOCH, SystemTime::now()]) {
            fs::File::create(file).and_then(|it| it.set_modified(time)).expect("written");
        }
        let config = OffSiteConfig { name: "a".into(), directory: Some(copy.path().into()), ..Default::default() };
        remove_drafts(&Target::new(&Home::new(home.path()), &config), 1).expect("removed");
        assert_eq!(files.map(|it| it.exists()), [true, false, true]);
    }

    #[test]
    fn a_snapshot_that_outlasts_its_days_is_a_finding() {
        let directory = tempfile::tempdir().expect("a directory");
        let folder = Folder::of(&Home::new(directory.path()), "a");
        folder.write(OLDEST, DAY_MS.to_string().as_bytes()).expect("written");
        assert_eq!(
            [0, 17, 18].map(|day| expiry_warning(&folder, "a", 14, day * DAY_MS).is_some()),
            [false, false, true]
        );
    }
}

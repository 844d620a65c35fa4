//! Copies the pending packs back, newest first.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use tessera_archive::cold::pending::Sources as _;
use tessera_base::home::remove_if_there;
use tessera_base::{locked, say};
use tessera_site::message;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::download::{self, Download, Stop};
use super::sources::{Opened, Sources, origins_file};
use crate::backup::manifest::Entry;
use crate::backup::repository::{Damaged, unless_damaged};
use crate::member::Member;

const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(300);
/// A pass ends after so many packs in a row have failed, and the next one continues there.
const FAILURES_MAX: usize = 8;
/// New images keep one part in so many of the archive's size free, up to [`ROOM_BYTES_MAX`].
const ROOM_SHARE: u64 = 50;
const ROOM_BYTES_MAX: u64 = 200 << 30;

struct Worker {
    member: Arc<Member>,
    sources: Arc<Sources>,
    /// A source that fails moves to the end.
    names: Vec<String>,
    /// The pack at which the last pass ended.
    stopped_at: u64,
}

/// Ends when no pack is pending.
pub async fn copy_back(member: Arc<Member>) -> anyhow::Result<()> {
    let (sources, stop) = (Sources::connect(&member), CancellationToken::new());
    let _stops_with_the_node = stop.clone().drop_guard();
    let mut worker = Worker { member: member.clone(), names: sources.names(), sources, stopped_at: u64::MAX };
    loop {
        let (stop, began) = (stop.clone(), Instant::now());
        let outcome;
        (outcome, worker) = tokio::task::spawn_blocking(move || (worker.pass(&|| stop.is_cancelled()), worker)).await?;
        let Err(error) = outcome else { return Ok(()) };
        if locked(&member.archive.pending().progress).failure.replace(say::coded(&error)).is_none() {
            tracing::warn!(error = say::whole(&error), "failed to copy images back; will retry");
        }
        tokio::time::sleep((began.elapsed() * 4).clamp(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX)).await;
    }
}

/// Gives up the sources. The packs that are still pending count as lost, which lets `tessera repair` heal them. Blocks.
pub fn stop_copying(member: &Member) -> anyhow::Result<()> {
    end(member, &|| false)
}

fn end(member: &Member, stop: Stop) -> anyhow::Result<()> {
    let archive = &member.archive;
    if archive.pixels().has_pending()? {
        archive.pixels().end_pending(stop)?;
        archive.pixels().census()?;
        archive.file_missed()?;
        tracing::info!("finished copying images back");
    }
    if origins_file(&member.home).exists() {
        remove_if_there(&origins_file(&member.home))?;
    }
    drop(std::fs::remove_dir_all(download::folder(&member.home)));
    archive.pending().finish();
    Ok(())
}

/// What the sources had of the next bytes of a pack.
#[derive(Default)]
struct Attempt {
    entry: Option<Entry>,
    /// Where the chunks end that are damaged.
    damaged_until: Vec<u64>,
    outage: Option<anyhow::Error>,
}

impl Worker {
    fn pass(&mut self, stop: Stop) -> anyhow::Result<()> {
        if self.member.archive.pixels().has_pending()? {
            self.copy_all(stop)?;
        }
        self.sources.close();
        end(&self.member, stop)
    }

    fn copy_all(&mut self, stop: Stop) -> anyhow::Result<()> {
        let archive = self.member.archive.clone();
        let (pending, progress) = (archive.pixels().pending_packs()?, || locked(&archive.pending().progress));
        let bytes: u64 = pending.values().sum();
        progress().bytes = bytes;
        progress().packs = pending.len() as u64;
        // The start could not read an object that had come a second time.
        archive.file_missed()?;
        let room = ((bytes + archive.pixels().space().local_bytes) / ROOM_SHARE).min(ROOM_BYTES_MAX);
        let reserve = self.member.config.archive.free_bytes_min.saturating_mul(2).saturating_add(room);
        // The newest pack tells whether an outage has ended. If it fails, packs that keep failing must not hold up the rest.
        let (mut outcome, mut failures, resume_at) = (Ok(()), 0, std::mem::replace(&mut self.stopped_at, u64::MAX));
        for (&pack, &bytes) in pending.iter().rev() {
            if !archive.pixels().has_pending()? {
                return Ok(());
            }
            if failures > 0 && pack >= resume_at {
                continue;
            }
            download::check_room(&self.member.home, reserve.saturating_add(bytes))?;
            if let Err(error) = self.copy(pack, bytes, stop) {
                (outcome, failures) = (Err(error), failures + 1);
            } else {
                let mut it = progress();
                (it.packs, it.bytes) = (it.packs.saturating_sub(1), it.bytes.saturating_sub(bytes));
                (it.failure, failures) = (outcome.as_ref().err().map(say::coded), 0);
            }
            if failures == FAILURES_MAX || stop() {
                self.stopped_at = pack;
                return outcome.and(Err(anyhow::anyhow!("the node is stopping")));
            }
        }
        outcome
    }

    /// Each chunk comes from any source that has it. It is given up only when all of them have answered.
    fn copy(&mut self, pack: u64, bytes: u64, stop: Stop) -> anyhow::Result<()> {
        let path = download::draft(&self.member.home, pack);
        let (mut download, mut entry) = (Download::open(&path, bytes)?, None);
        while download.has < bytes {
            let (had, attempt) = (download.has, self.attempt(pack, &mut download, stop));
            entry = entry.or(attempt.entry);
            match (attempt.outage, attempt.damaged_until.into_iter().min()) {
                _ if download.has > had => {}
                (Some(error), _) => return Err(error),
                (None, Some(end)) => download.resize(end)?,
                // The damage check reports it once nothing is pending.
                (None, None) if had == 0 => return Ok(remove_if_there(&path)?),
                (None, None) => break,
            }
        }
        download.finish(entry.as_ref())?;
        if !self.member.archive.pixels().install(pack, &path)? {
            remove_if_there(&path)?;
            self.names.reverse();
            bail!(message!("the copy of image pack {pack} does not match the restored records"));
        }
        Ok(())
    }

    fn attempt(&mut self, pack: u64, download: &mut Download, stop: Stop) -> Attempt {
        let mut attempt = Attempt::default();
        for name in self.names.clone() {
            let read = self.sources.with(&name, |source: &Opened| {
                let Some((entry, chunks)) = source.find(pack)? else { return Ok(()) };
                attempt.entry.get_or_insert(entry);
                let appended = download.append(&source.repository, &chunks, stop);
                if appended.as_ref().is_err_and(anyhow::Error::is::<Damaged>) {
                    attempt.damaged_until.extend(download.next_end(&chunks));
                }
                appended
            });
            if let Err(error) = unless_damaged(read).with_context(|| message!("cannot read images from {name}")) {
                attempt.outage.get_or_insert(error);
                self.names.sort_by_key(|it| *it == name);
            }
            if download.has == download.wants || stop() {
                break;
            }
        }
        if stop() {
            attempt.outage = Some(anyhow::anyhow!("the node is stopping"));
        }
        attempt
    }
}

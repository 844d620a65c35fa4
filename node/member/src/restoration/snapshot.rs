//! Moves a restore on to another snapshot. What the directory holds stays usable until its successor is whole.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use tessera_base::home::{HomeError, replace};

use super::Restoration;
use super::replay::{Cursor, Engines, Extent};
use super::settings::read_file;
use super::sources::read_records;
use super::state::{Held, State, staging};
use crate::backup::download::{Download, is_at};
use crate::backup::journal::JOURNAL;
use crate::backup::manifest::Entry;
use crate::backup::snapshot::{File, Snapshot};
use crate::backup::source::PACKS;
use crate::backup::target;
use crate::{key_protection, off_site};

/// Packs that a standby is downloading.
const RETURNING: &str = "archive/pixels/returning";
const SECRETS: &str = "secrets.json";
/// After so many files of a new base, the databases in use catch up with the log.
const FILES_AT_ONCE: usize = 12;

/// Whether `next` belongs to the log that `held` follows.
fn continues(held: &Held, next: &Held) -> bool {
    let lineage = |it: &Held| it.cursor().map(|cursor| cursor.position.lineage);
    held.copy == next.copy && lineage(held).is_some() && lineage(held) == lineage(next)
}

impl Restoration {
    /// Whether the databases of `held` can stay for `next`.
    fn keeps_databases(&self, held: &Held, next: &Held, extent: Extent) -> bool {
        let (Some((old, cursor)), Some((new, _))) = (&held.log, &next.log) else { return false };
        let number = cursor.position.number;
        let has_passed_base = number > new.base.number && cursor.position.until_ms >= new.base_ms;
        continues(held, next)
            && !self.state.is_finishing
            && match extent {
                Extent::Snapshot => held.snapshot == next.snapshot && number <= new.end.number && cursor.gap.is_none(),
                _ => old.base == new.base || (!self.is_following && has_passed_base),
            }
    }

    /// Takes the snapshot, unless its records end before `until_ms_min`.
    pub(super) fn adopt(
        &mut self,
        download: &Download,
        (copy, snapshot): (&str, &str),
        extent: Extent,
        until_ms_min: u64,
    ) -> anyhow::Result<()> {
        let read = download.request(|it| read_records(it, snapshot));
        let (manifest, mark) = read.context("cannot read the snapshot; choose another with --backup")?;
        let log = mark.map(|mark| (mark.clone(), Cursor::after(mark.base)));
        let next = Held { copy: copy.to_owned(), snapshot: snapshot.to_owned(), manifest, log };
        match self.state.held.clone() {
            Some(held) if self.keeps_databases(&held, &next, extent) => self.replace_small_files(download, &held, next),
            _ => self.replace_all(download, next, extent, until_ms_min),
        }
    }

    fn replace_small_files(&mut self, download: &Download, held: &Held, mut next: Held) -> anyhow::Result<()> {
        next.log = next.log.zip(held.cursor()).map(|((mark, _), cursor)| (mark, cursor));
        let (databases, old, new) = (next.databases(), &held.manifest.files, &next.manifest.files);
        // The record of the last purge stays with its databases. A newer one would make the node skip that purge.
        let is_purge_state = |path: &str| self.home.root().join(path) == self.home.purge_state();
        let is_in_database = |path: &str| databases.iter().any(|database| Path::new(path).starts_with(database));
        let is_small = |path: &str| !is_purge_state(path) && !is_in_database(path);
        let changed = Vec::from_iter(new.iter().filter(|(path, it)| is_small(path) && old.get(*path) != Some(*it)));
        let obsolete =
            Vec::from_iter(old.keys().filter(|it| is_small(it) && !new.contains_key(*it)).map(PathBuf::from));
        if changed.is_empty() && obsolete.is_empty() {
            self.state.held = Some(next);
            return Ok(());
        }
        self.stage(download, &changed, false)?;
        self.install(next, obsolete)
    }

    fn replace_all(
        &mut self,
        download: &Download,
        mut next: Held,
        extent: Extent,
        until_ms_min: u64,
    ) -> anyhow::Result<()> {
        let is_followed = self.state.held.as_ref().is_some_and(|held| continues(held, &next))
            && extent != Extent::Snapshot
            && !self.state.is_finishing;
        if self.state.held.is_none() && download.repository.directory().is_none() {
            // It fails on read-only media, where nothing is thinned.
            drop(off_site::hold(download.repository, &next.snapshot));
        }
        self.stage(download, &Vec::from_iter(&next.manifest.files), is_followed)?;
        if let (Some(_), Some((mark, cursor))) = (&self.state.held, &mut next.log) {
            let engines = Engines::open(&staging(&self.home), mark)?;
            cursor.read(download, mark, extent, |segment| engines.apply(segment))?;
            engines.sync()?;
        }
        if next.until_ms() < until_ms_min {
            return target::remove(&staging(&self.home));
        }
        // A segment may have been lost from the copy after this directory had applied it.
        let number = |it: &Held| it.cursor().map(|cursor| cursor.position.number);
        if let Some(held) = self.state.held.clone().filter(|held| is_followed && number(&next) < number(held)) {
            target::remove(&staging(&self.home))?;
            return self.replace_small_files(download, &held, next);
        }
        self.save()?;
        self.engines = None;
        let obsolete = self.obsolete_for(&next)?;
        self.install(next, obsolete)
    }

    /// Packs of another history go too, except in a standby, which compares them with each snapshot.
    fn obsolete_for(&self, next: &Held) -> anyhow::Result<Vec<PathBuf>> {
        let is_related = self.state.held.as_ref().is_some_and(|it| continues(it, next) || it.snapshot == next.snapshot);
        let mut folders = [next.databases(), vec![JOURNAL]].concat();
        if is_related || target::is_standby(&self.home) {
            folders.extend([PACKS, RETURNING]);
        }
        target::strays(self.home.root(), |path| folders.contains(&path) || next.manifest.files.contains_key(path))
    }

    /// Makes the staging folder hold exactly these files.
    fn stage(&mut self, download: &Download, entries: &[(&String, &Entry)], is_followed: bool) -> anyhow::Result<()> {
        let (staged, paths) = (staging(&self.home), BTreeSet::from_iter(entries.iter().map(|it| it.0.as_str())));
        fs::create_dir_all(&staged)?;
        target::remove_strays(&staged, |path| paths.contains(path))?;
        let describe = |(path, entry): &(&String, &Entry)| File {
            path: (*path).clone(),
            mode: entry.mode,
            modified_ns: entry.modified_ns,
            tail: None,
            chunks: Vec::new(),
        };
        let all = Snapshot { node_name: String::new(), created_ms: 0, files: entries.iter().map(describe).collect() };
        ensure!(all.is_well_formed(), "the snapshot is corrupt");
        let mut files = Vec::new();
        for (file, (path, entry)) in all.files.into_iter().zip(entries) {
            let (present, to) = (self.home.root().join(path), staged.join(path));
            let has = |path: &Path| is_at(path, entry.bytes, entry.modified_ns);
            // Tables never change, so two databases can share them.
            if path.ends_with(".sst") && has(&present) {
                drop(to.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::hard_link(&present, &to)));
            }
            if !has(&to) {
                files.push(File { chunks: download.request(|it| it.read_chunks(&entry.chunks))?, ..file });
            }
        }
        for group in download.plan(&self.home, &staged, &files)?.chunks(FILES_AT_ONCE) {
            if is_followed {
                self.replay(download, Extent::Available)?;
            }
            download.files(&self.home, &staged, group, false)?;
        }
        // Parts of a superseded snapshot's files may hold records that are erased later.
        target::remove(&target::parts(&self.home))
    }

    fn install(&mut self, next: Held, obsolete: Vec<PathBuf>) -> anyhow::Result<()> {
        self.engines.iter().try_for_each(Engines::sync)?;
        self.state = State { held: Some(next), obsolete: Some(obsolete), is_finishing: false };
        self.state.install(&self.home)?;
        self.protect_keys()
    }

    /// A waiting standby's keys are in the clear only while they are being put into place.
    pub(super) fn protect_keys(&self) -> anyhow::Result<()> {
        let Some((key_file, held)) = self.key_file.as_ref().zip(self.state.held.as_ref()) else { return Ok(()) };
        if matches!(self.home.load_secrets(), Err(HomeError::KeyFile { .. })) {
            // The standby was given another key file, or the state came from a backup.
            let Some(copy) = self.source.as_ref().filter(|source| self.holds(source) && !source.is_backup()) else {
                return Ok(());
            };
            let keys = read_file(copy, &held.manifest, SECRETS)?.unwrap_or_default();
            replace(&self.home.root().join(SECRETS), &keys, 0o600)?;
        }
        key_protection::protect(&self.home, key_file)
    }
}

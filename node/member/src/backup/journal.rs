//! Copies the journal of restrictions off site, apart from the snapshots, so that a restore of any gets all of it.

use std::collections::BTreeSet;
use std::sync::Mutex;

use anyhow::Context;
use tessera_base::home::{Home, replace};
use tessera_base::locked;
use tessera_base::workers;

use super::repository::{Repository, names_in, unless_damaged};

/// The folder's name, in the node's directory and in the copy.
pub(crate) const JOURNAL: &str = crate::restrictions::FOLDER;
const DOWNLOAD_THREADS: usize = 8;

fn entries(names: impl IntoIterator<Item = String>) -> BTreeSet<String> {
    let is_entry =
        |name: &String| name.strip_suffix(".sealed").is_some_and(|it| it.bytes().all(|it| it.is_ascii_hexdigit()));
    names.into_iter().filter(is_entry).collect()
}

pub(crate) fn local(home: &Home) -> anyhow::Result<BTreeSet<String>> {
    Ok(entries(names_in(&home.root().join(JOURNAL))?))
}

pub(crate) fn upload(repository: &Repository, home: &Home, name: &str) -> anyhow::Result<()> {
    let path = format!("{JOURNAL}/{name}");
    let content = std::fs::read(home.root().join(&path)).with_context(|| format!("cannot read {path}"))?;
    repository.write_sealed(&path, &content)
}

pub(crate) fn remote(repository: &Repository) -> anyhow::Result<BTreeSet<String>> {
    Ok(entries(repository.store().list(JOURNAL)?))
}

fn read(repository: &Repository, name: &str) -> anyhow::Result<Option<Vec<u8>>> {
    unless_damaged(repository.read_sealed(&format!("{JOURNAL}/{name}")))
}

/// Reads the entries that `home` lacks and stores them there. Returns what is wrong with the damaged ones.
pub fn download(repository: &Repository, home: Option<&Home>) -> anyhow::Result<Vec<String>> {
    let (present, damaged) = (home.map(local).transpose()?.unwrap_or_default(), Mutex::new(BTreeSet::new()));
    workers::for_each_on(DOWNLOAD_THREADS, remote(repository)?.difference(&present), |name, _| {
        match (read(repository, name)?, home) {
            (None, _) => locked(&damaged).extend([name.clone()]),
            (Some(content), Some(home)) => replace(&home.root().join(JOURNAL).join(name), &content, 0o600)?,
            _ => {}
        }
        Ok(())
    })?;
    let damaged = std::mem::take(&mut *locked(&damaged)).into_iter();
    Ok(damaged.map(|name| format!("{JOURNAL}/{name} is damaged in the copy, so a restriction may be lost")).collect())
}

/// Uploads the entries that are missing in the copy and, if it `reads` them all, the damaged ones.
pub(crate) fn mend(repository: &Repository, home: &Home, reads: bool) -> anyhow::Result<()> {
    let (local, remote) = (local(home)?, remote(repository)?);
    for name in &local {
        if !remote.contains(name) {
            upload(repository, home, name)?;
        } else if reads && read(repository, name)?.is_none() {
            repository.store().delete(&format!("{JOURNAL}/{name}"))?;
            upload(repository, home, name)?;
        }
    }
    Ok(())
}

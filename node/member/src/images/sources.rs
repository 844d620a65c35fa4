//! Where a running node finds its pending packs: what it was restored from, and then every off-site copy.
//!
//! A copy's new snapshots keep the entries of pending packs, so the restored snapshot may be thinned meanwhile.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use tessera_archive::cold::{RemoteCopy, Remotes, pending};
use tessera_base::config::OffSiteConfig;
use tessera_base::home::{Home, replace};
use tessera_base::locked;
use tessera_site::message;

use super::listing::Listing;
use crate::backup::manifest::{Entry, SHELF_PACKS, Shelf};
use crate::backup::repository::{Damaged, Passphrase, Repository, unless_damaged};
use crate::backup::snapshot::Chunk;
use crate::member::Member;
use crate::off_site;

const CACHED_SHELVES_MAX: usize = 64;

/// What a node was restored from. The names of the fields are part of the disk format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Origin {
    /// The name of an off-site copy; `None` for a backup.
    copy: Option<String>,
    directory: Option<PathBuf>,
    passphrase_file: Option<PathBuf>,
    snapshot: Option<String>,
}

pub(super) fn origins_file(home: &Home) -> PathBuf {
    home.pixels().join("origins.json")
}

fn origins(home: &Home) -> Vec<Origin> {
    std::fs::read(origins_file(home)).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
}

/// Adds a source that the node tries last for its pending packs, if it has any.
pub(crate) fn record_fallback(home: &Home, origin: Origin) -> anyhow::Result<()> {
    let mut all = origins(home);
    if all.is_empty() || all.contains(&origin) {
        return Ok(());
    }
    all.push(origin);
    Ok(replace(&origins_file(home), &serde_json::to_vec_pretty(&all)?, 0o600)?)
}

/// A rebuilt database would know nothing of the pending packs.
pub fn check_none_pending(home: &Home) -> anyhow::Result<()> {
    let file = origins_file(home);
    ensure!(
        !file.exists(),
        message!(
            "not all images are back from the last restore: restore the node again. To rebuild without them, delete {}",
            file.display()
        )
    );
    Ok(())
}

impl Origin {
    pub fn copy(name: &str, snapshot: &str) -> Self {
        Self { copy: Some(name.to_owned()), snapshot: Some(snapshot.to_owned()), ..Self::default() }
    }

    pub fn backup(directory: &Path, snapshot: &str, passphrase_file: Option<&Path>) -> Self {
        let (snapshot, passphrase_file) = (Some(snapshot.to_owned()), passphrase_file.map(Path::to_owned));
        Self { copy: None, directory: Some(directory.to_owned()), passphrase_file, snapshot }
    }

    /// The copy was read from this directory, whatever the configuration says.
    pub fn at(self, directory: &Path) -> Self {
        Self { directory: Some(directory.to_owned()), ..self }
    }

    fn name(&self) -> String {
        self.directory.as_ref().map(|it| it.display().to_string()).or(self.copy.clone()).unwrap_or_default()
    }

    /// The origins of an earlier restore that had not finished stay behind it.
    pub(super) fn record(self, home: &Home) -> anyhow::Result<()> {
        let mut all = origins(home);
        all.retain(|it| *it != self);
        all.insert(0, self);
        Ok(replace(&origins_file(home), &serde_json::to_vec_pretty(&all)?, 0o600)?)
    }

    fn repository(&self, member: &Arc<Member>) -> anyhow::Result<Repository> {
        match (&self.copy, &self.directory) {
            (None, Some(directory)) => {
                let passphrase = self.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
                Ok(Repository::open(directory, passphrase.as_ref())?.unlocked())
            }
            (Some(name), Some(_)) => {
                let config =
                    OffSiteConfig { name: name.clone(), directory: self.directory.clone(), ..Default::default() };
                off_site::open(member, &config)
            }
            (name, None) => {
                let config = member.config.off_site.iter().find(|it| Some(&it.name) == name.as_ref());
                let gone = || message!("no [[off_site]] section has this name any more; add it again");
                off_site::open(member, config.with_context(gone)?)
            }
        }
    }
}

pub(super) struct Opened {
    pub repository: Repository,
    /// The restored snapshot comes first.
    listings: Vec<Listing>,
    /// By listing and number.
    shelves: Mutex<BTreeMap<(usize, u64), Arc<Shelf>>>,
}

impl Opened {
    fn entry(&self, listing: usize, pack: u64) -> anyhow::Result<Option<Entry>> {
        let key = (listing, pack / SHELF_PACKS);
        if let Some(shelf) = locked(&self.shelves).get(&key) {
            return Ok(shelf.get(&pack).cloned());
        }
        let shelf = self.listings[listing].shelf(Some(&self.repository), key.1)?.unwrap_or_default();
        let mut shelves = locked(&self.shelves);
        if shelves.len() >= CACHED_SHELVES_MAX {
            shelves.clear();
        }
        Ok(shelves.entry(key).or_insert(shelf).get(&pack).cloned())
    }

    pub fn find(&self, pack: u64) -> anyhow::Result<Option<(Entry, Vec<Chunk>)>> {
        let with_chunks = |entry: Entry| self.repository.read_chunks(&entry.chunks).map(|chunks| (entry, chunks));
        let mut outcome = Ok(None);
        for listing in 0..self.listings.len() {
            match self.entry(listing, pack).and_then(|entry| entry.map(with_chunks).transpose()) {
                Ok(None) => {}
                Err(error) if error.is::<Damaged>() => outcome = Err(error),
                found => return found,
            }
        }
        outcome
    }
}

pub(super) struct Sources {
    member: Weak<Member>,
    origins: Vec<Origin>,
    open: Mutex<BTreeMap<String, Arc<Opened>>>,
}

/// Lets the archive read its pending packs. Makes no request.
pub fn connect(member: &Arc<Member>) {
    Sources::connect(member);
}

impl Sources {
    pub fn connect(member: &Arc<Member>) -> Arc<Self> {
        let mut origins = origins(&member.home);
        for OffSiteConfig { name, .. } in &member.config.off_site {
            // A copy that was read from another directory may be back in its place.
            let same = origins.iter().find(|it| it.copy.as_ref() == Some(name));
            let snapshot = same.and_then(|it| it.snapshot.clone());
            if origins.iter().all(|it| it.name() != *name) {
                origins.push(Origin { copy: Some(name.clone()), snapshot, ..Origin::default() });
            }
        }
        let sources = Arc::new(Self { member: Arc::downgrade(member), origins, open: Mutex::default() });
        member.archive.pending().set_sources(sources.clone());
        sources
    }

    /// Only a source that was just opened reports damage: its snapshot may have been thinned, or its disk unmounted.
    pub fn with<T>(&self, name: &str, mut work: impl FnMut(&Opened) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let known = locked(&self.open).get(name).cloned();
        match known.map(|it| work(&it).inspect_err(|_| drop(locked(&self.open).remove(name)))) {
            Some(Err(error)) if error.is::<Damaged>() => {}
            Some(outcome) => return outcome,
            None => {}
        }
        let member = self.member.upgrade().context("the node is stopping")?;
        let origins = self.origins.iter().filter(|it| it.name() == name);
        let opened = Arc::new(open(&member, &Vec::from_iter(origins))?);
        locked(&self.open).insert(name.to_owned(), opened.clone());
        work(&opened)
    }

    pub fn close(&self) {
        locked(&self.open).clear();
    }
}

/// Opens the one repository of these origins, with their snapshots. In a copy, the newest and the preserved ones follow.
fn open(member: &Arc<Member>, origins: &[&Origin]) -> anyhow::Result<Opened> {
    let (repository, mut listings) = (origins[0].repository(member)?, Vec::new());
    let mut names = Vec::from_iter(origins.iter().filter_map(|it| it.snapshot.clone()));
    if let Some(newest) = repository.manifests()?.pop() {
        let preserved = unless_damaged(repository.read_manifest(&newest))?.unwrap_or_default().preserved;
        names.extend([newest].into_iter().chain(preserved.into_iter().rev()));
    }
    for name in names {
        listings.extend(unless_damaged(match repository.directory() {
            Some(_) => repository.read_snapshot(&name).map(|it| Listing::of_backup(&it)),
            None => repository.read_manifest(&name).map(|it| Listing::of_copy(&it)),
        })?);
    }
    Ok(Opened { repository, listings, shelves: Mutex::default() })
}

impl Remotes for Sources {
    fn read_chunk(&self, name: &str, id: [u8; 32], bytes: u32) -> anyhow::Result<Vec<u8>> {
        let mut content = Vec::new();
        self.with(name, |it| it.repository.read_chunk(&Chunk { id, bytes }, &mut content))?;
        Ok(content)
    }
}

impl pending::Sources for Sources {
    fn names(&self) -> Vec<String> {
        let mut names = Vec::from_iter(self.origins.iter().map(Origin::name));
        names.dedup();
        names
    }

    fn locate(&self, name: &str, pack: u64) -> anyhow::Result<RemoteCopy> {
        let chunks = self.with(name, |it| it.find(pack))?.into_iter().flat_map(|(_, chunks)| chunks);
        Ok(RemoteCopy { name: name.to_owned(), chunks: chunks.map(|it| (it.id, it.bytes)).collect() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_frozen() {
        let stored = r#"{"copy":"nas","directory":"/mnt","passphrase_file":null,"snapshot":"1"}"#;
        assert_eq!(serde_json::to_string(&Origin::copy("nas", "1").at(Path::new("/mnt"))).expect("JSON"), stored);
    }
}

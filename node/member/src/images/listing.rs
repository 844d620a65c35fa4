//! The packs of a snapshot, a shelf at a time, be it an off-site copy's or a backup's.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::backup::manifest::{Chunks, Entry, Manifest, SHELF_PACKS, Shelf};
use crate::backup::packs::number_of;
use crate::backup::repository::Repository;
use crate::backup::snapshot::{Chunk, File, Snapshot};

/// Each shelf by its number, with the size of its packs.
pub struct Listing(pub(super) BTreeMap<u64, (Stored, u64)>);

pub(super) enum Stored {
    Page(Chunk),
    Read(Arc<Shelf>),
}

impl Listing {
    pub fn of_copy(manifest: &Manifest) -> Self {
        Self(manifest.shelves.iter().map(|(number, (page, bytes))| (*number, (Stored::Page(*page), *bytes))).collect())
    }

    pub fn of_backup(snapshot: &Snapshot) -> Self {
        let mut shelves = BTreeMap::<u64, Shelf>::new();
        for (pack, file) in snapshot.files.iter().filter_map(|file| Some((number_of(&file.path)?, file))) {
            let (&File { mode, modified_ns, .. }, chunks) = (file, Chunks::Inline(file.chunks.clone()));
            let entry =
                Entry { bytes: file.bytes(), mode, modified_ns, fingerprint: [0; 16], is_evicted: false, chunks };
            shelves.entry(pack / SHELF_PACKS).or_default().insert(pack, entry);
        }
        let sized = |(number, shelf): (u64, Shelf)| {
            let bytes = shelf.values().map(|entry| entry.bytes).sum();
            (number, (Stored::Read(shelf.into()), bytes))
        };
        Self(shelves.into_iter().map(sized).collect())
    }

    /// `None` if that takes a request, and there is no repository.
    pub(super) fn shelf(&self, repository: Option<&Repository>, number: u64) -> anyhow::Result<Option<Arc<Shelf>>> {
        match self.0.get(&number) {
            None => Ok(Some(Arc::default())),
            Some((Stored::Read(shelf), _)) => Ok(Some(shelf.clone())),
            Some((Stored::Page(page), _)) => repository.map(|it| it.read_page(page).map(Arc::new)).transpose(),
        }
    }
}

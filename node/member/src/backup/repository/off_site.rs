//! The header of an off-site copy, and the deletion of its chunks.

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use tessera_site::message;

use super::{Keys, OFF_SITE_HEADER, Repository};
use crate::backup::snapshot::ChunkId;
use crate::backup::store::Store;

const VERSION: u8 = 1;

#[derive(Serialize, Deserialize)]
struct Header {
    version: u8,
    key_check: Option<String>,
}

impl Repository {
    /// Sends no request. An off-site copy is always encrypted.
    pub(crate) fn off_site(store: Box<dyn Store>, location: &str, key: &[u8; 32]) -> Self {
        Self { root: location.into(), store, is_off_site: true, keys: Some(Keys::of(key)), _lock: None }
    }

    fn off_site_header(&self) -> Header {
        Header { version: VERSION, key_check: self.keys.as_ref().map(Keys::check) }
    }

    pub(crate) fn initialise(&self) -> anyhow::Result<()> {
        self.store.put(OFF_SITE_HEADER, &serde_json::to_vec_pretty(&self.off_site_header())?)
    }

    /// Whether the store holds this node's copy. Fails if it holds another's.
    pub(crate) fn is_initialised(&self) -> anyhow::Result<bool> {
        let shown = self.root.display();
        let json = self.store.get(OFF_SITE_HEADER).with_context(|| message!("cannot reach {shown}"))?;
        if let Some(header) = json.as_ref().and_then(|json| serde_json::from_slice::<Header>(json).ok()) {
            ensure!(header.version == VERSION, "{shown} was written by a newer release: upgrade Tessera");
            if header.key_check == self.off_site_header().key_check {
                return Ok(true);
            }
        }
        // The header holds no key, so the copy is not lost with it.
        let newest = self.manifests()?.pop();
        let is_own = newest.as_ref().map(|name| super::unless_damaged(self.read_manifest(name))).transpose()?;
        let is_own = is_own.flatten().is_some();
        let is_empty = json.is_none() && newest.is_none();
        ensure!(is_own || is_empty, "{shown} holds another node's copy: give each node its own directory or prefix");
        Ok(is_own)
    }

    pub(crate) fn existing(self) -> anyhow::Result<Self> {
        ensure!(self.is_initialised()?, message!("there is no continuous copy in {}", self.root.display()));
        Ok(self)
    }

    pub(crate) fn delete_chunk(&self, id: &ChunkId) -> anyhow::Result<()> {
        self.versions(id)?.iter().try_for_each(|name| self.store.delete(name))?;
        self.store.delete(&self.chunk_name(id))
    }

    /// The IDs that begin with `prefix`, which is long enough to select one folder.
    pub(crate) fn chunks_with(&self, prefix: &[u8]) -> anyhow::Result<Vec<ChunkId>> {
        let names = self.store.list(&self.chunk_folder(prefix))?;
        let ids = names.iter().filter_map(|name| ChunkId::try_from(hex::decode(name).ok()?).ok());
        Ok(ids.filter(|id| id.starts_with(prefix)).collect())
    }

    /// Deletes the chunks whose IDs begin with `prefix`, which is long enough to select one folder.
    pub(crate) fn delete_chunks_with(&self, prefix: &[u8]) -> anyhow::Result<()> {
        let (folder, prefix) = (self.chunk_folder(prefix), hex::encode(prefix));
        let mut names = self.store.list(&folder)?.into_iter().filter(|name| name.starts_with(&prefix));
        names.try_for_each(|name| self.store.delete(&format!("{folder}/{name}")))
    }
}

//! What the node remembers about one copy, in `off-site/NAME/`. No backup holds it, which is how a restore is noticed.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use anyhow::ensure;
use serde::{Deserialize, Serialize};
use tessera_base::config::OffSiteConfig;
use tessera_base::home::{Home, remove_if_there, replace};
use tessera_base::time::now_ms;

use crate::backup::repository::names_in;
use crate::backup::snapshot::{Chunk, ChunkId};

const STATE: &str = "state.json";
pub(super) const CHECK_REQUEST: &str = "check";
pub(super) const BASE_REQUEST: &str = "base";

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct State {
    pub location: String,
    /// Whether the copy was ever found at `location`.
    pub was_used: bool,
    /// The snapshot that this directory last wrote or was restored from, and the one that it is writing.
    pub heads: Vec<String>,
    /// Marks the IDs of the chunks that this directory uploads.
    pub writer: u32,
    pub copied_ms: Option<u64>,
    /// The extent of the packs at `copied_ms`, and when they were last seen to have it.
    pub extent: Option<[u64; 3]>,
    pub protected_ms: u64,
    /// The change log that this directory writes, a segment that it has reached, and its size since the base.
    pub lineage: Option<u64>,
    pub segment: u64,
    pub log_bytes: u64,
    /// The lineage of the last complete snapshot.
    pub based_lineage: Option<u64>,
    pub stored_bytes: u64,
    pub missing_packs: u64,
    pub preserved: Vec<String>,
    /// The packs that the copy keeps until it has the compressed packs that replace them.
    pub replaced: BTreeSet<u64>,
    /// How many files the journal had when the copy last had them all.
    pub journal_files: usize,
    pub checked_ms: Option<u64>,
    /// Why the last round, the journal's upload, the check and the thinning failed.
    pub failures: [Option<String>; 4],
}

impl State {
    /// Before the first round at this location.
    pub fn at(config: &OffSiteConfig) -> Self {
        Self { location: config.location(), writer: rand::random(), protected_ms: now_ms(), ..Self::default() }
    }
}

/// A chunk or page that is damaged in the copy. Without a pack, it belongs to another file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Resend {
    pub pack: Option<u64>,
    pub id: ChunkId,
}

impl Resend {
    pub fn file(&self) -> String {
        format!("resend/{}-{}", self.pack.map_or("file".into(), |pack| pack.to_string()), hex::encode(self.id))
    }
}

/// Requests to the worker are empty files in it, so that they outlast a restart.
#[derive(Clone)]
pub(super) struct Folder(PathBuf);

impl Folder {
    pub fn of(home: &Home, name: &str) -> Self {
        Self(home.root().join("off-site").join(name))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub fn write(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        Ok(replace(&self.path(name), content, 0o600)?)
    }

    pub fn remove(&self, name: &str) -> anyhow::Result<()> {
        Ok(remove_if_there(&self.path(name))?)
    }

    pub fn load(&self) -> State {
        fs::read(self.path(STATE)).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
    }

    pub fn save(&self, state: &State) -> anyhow::Result<()> {
        self.write(STATE, &serde_json::to_vec_pretty(state)?)
    }

    pub fn resends(&self) -> Vec<Resend> {
        let parse = |name: String| {
            let (pack, id) = name.split_once('-')?;
            Some(Resend { pack: pack.parse().ok(), id: hex::decode(id).ok()?.try_into().ok()? })
        };
        names_in(&self.path("resend")).unwrap_or_default().into_iter().filter_map(parse).collect()
    }

    pub fn released(&self) -> BTreeSet<String> {
        names_in(&self.path("released")).unwrap_or_default()
    }
}

/// Has the worker replace a chunk of a pack that is damaged in the copy `name`.
pub fn resend(home: &Home, name: &str, pack: u64, chunk: &Chunk) {
    if let Err(error) = Folder::of(home, name).write(&Resend { pack: Some(pack), id: chunk.id }.file(), b"") {
        tracing::warn!(%error, name, "failed to record damage to the continuous copy");
    }
}

/// Whether a chunk of the pack is about to be replaced in the copy `name`, which changes its ID.
pub fn is_resending(home: &Home, name: &str, pack: u64) -> bool {
    Folder::of(home, name).resends().iter().any(|it| it.pack == Some(pack))
}

/// Lets a preserved snapshot be thinned like any other.
pub fn release(home: &Home, name: &str, snapshot: &str) -> anyhow::Result<()> {
    let folder = Folder::of(home, name);
    let is_preserved = folder.load().preserved.iter().any(|it| it == snapshot);
    ensure!(is_preserved, "{name} has no preserved snapshot {snapshot}: `tessera status` names them");
    folder.write(&format!("released/{snapshot}"), b"")
}

/// Lets a restored node continue from its snapshot.
pub fn record_restore(home: &Home, name: &str, snapshot: &str) -> anyhow::Result<()> {
    let folder = Folder::of(home, name);
    folder.save(&State { heads: vec![snapshot.to_owned()], lineage: None, replaced: BTreeSet::new(), ..folder.load() })
}

/// Keeps a restored node from starting a new copy in a directory that is not mounted yet.
pub fn expect_copy(home: &Home, config: &OffSiteConfig) -> anyhow::Result<()> {
    Folder::of(home, &config.name).save(&State { was_used: true, ..State::at(config) })
}

/// Has each copy preserve its newest snapshot, with the lost database and any pack that the new one never sees.
pub fn record_rebuild(home: &Home) -> anyhow::Result<()> {
    names_in(&home.root().join("off-site"))?.iter().try_for_each(|name| {
        let folder = Folder::of(home, name);
        folder.save(&State { heads: Vec::new(), lineage: None, ..folder.load() })
    })
}

/// Has the worker read the whole copy back and replace what is damaged.
pub fn request_check(home: &Home, name: &str) -> anyhow::Result<()> {
    Folder::of(home, name).write(CHECK_REQUEST, b"")
}

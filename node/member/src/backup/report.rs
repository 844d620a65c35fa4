//! What a backup found wrong with the node's packs. It is a file of the snapshot, present only if there was anything.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use tessera_site::message;
use tessera_storage::engine::View;
use tessera_storage::pixels::{DamageKind, OBJECTS};

use super::repository::Repository;
use super::snapshot::Snapshot;
use super::source::SourceFile;

pub(super) const PATH: &str = "backup-report.json";
/// The most packs that are named in messages.
const NAMED_MAX: usize = 10;
/// With a pack's number, the pixel index's key for a pack that a restore did not bring whole.
const LACKING_PREFIX: &[u8] = b"m";
/// The problem of a backup that lacks what its node has lacked since a restore.
pub const UNRESTORED: &str = "the backup is incomplete: it was written, but without the images that the restore or promotion \
    did not bring. See `tessera missing-images`; import them from the old machine, have them sent again or \
    write them off, then back up again";

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Report {
    pub(super) packs: BTreeMap<u64, Finding>,
    /// The packs that the backup lacks because a restore had not copied them back yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) pending: BTreeSet<u64>,
    #[serde(skip)]
    has_unrestored: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Finding {
    pub(super) what: String,
    /// The bytes that are missing or damaged on the node.
    pub(super) flawed: Vec<Range<u64>>,
    /// The bytes of which this backup has no good copy either.
    pub(super) lost: Vec<Range<u64>>,
}

impl Report {
    pub(super) fn of(repository: &Repository, snapshot: &Snapshot) -> anyhow::Result<Self> {
        let Some(file) = snapshot.files.iter().find(|file| file.path == PATH) else { return Ok(Self::default()) };
        let (mut json, mut content) = (Vec::new(), Vec::new());
        for chunk in &file.chunks {
            repository.read_chunk(chunk, &mut content)?;
            json.append(&mut content);
        }
        Ok(serde_json::from_slice(&json)?)
    }

    pub(super) fn to_file(&self) -> anyhow::Result<Option<SourceFile>> {
        let json = serde_json::to_vec_pretty(self)?;
        let (bytes, content) = (json.len() as u64, Some(json));
        let file = SourceFile { path: PATH.into(), location: PATH.into(), content, bytes, mode: 0o600, modified_ns: 0 };
        Ok((!self.packs.is_empty() || !self.pending.is_empty()).then_some(file))
    }

    /// Sets apart the packs that are only short because a restore did not bring their ends. Call it after [`Self::to_file`].
    pub(super) fn separate_unrestored(&mut self, index: &dyn View) {
        let (count, shortened) = (self.packs.len(), DamageKind::PackShortened.to_string());
        self.packs.retain(|pack, finding| {
            let key: Vec<u8> = [LACKING_PREFIX, pack.to_be_bytes().as_slice()].concat();
            let is_lacking = matches!(index.get(OBJECTS, &key), Ok(Some(_)));
            !is_lacking || finding.lost.is_empty() || !finding.what.ends_with(shortened.as_str())
        });
        self.has_unrestored = self.packs.len() < count;
    }

    pub(super) fn problems(&self) -> Vec<String> {
        let sentence = |Finding { what, lost, .. }: &Finding| match lost.is_empty() {
            true => format!("the node's images are damaged ({what}); the backup keeps their last good copy"),
            false => format!("the backup is incomplete: it has no good copy of damaged images ({what})"),
        };
        let more = self.packs.len().saturating_sub(NAMED_MAX);
        let more = (more > 0).then(|| format!("{more} more packs are affected"));
        let pending = Some(self.pending.len()).filter(|packs| *packs > 0).map(|packs| {
            message!("the backup lacks {packs} image packs that are not yet back from the last restore; back up again when they are").to_string()
        });
        let unrestored = self.has_unrestored.then(|| UNRESTORED.to_owned());
        self.packs.values().take(NAMED_MAX).map(sentence).chain(more).chain(unrestored).chain(pending).collect()
    }
}

/// Says which images a backup lacks, because the node had lost them before they were backed up.
pub fn incompleteness(repository: &Repository, snapshot: &Snapshot) -> anyhow::Result<Vec<String>> {
    let mut report = Report::of(repository, snapshot)?;
    report.packs.retain(|_, finding| !finding.lost.is_empty());
    Ok(report.problems())
}

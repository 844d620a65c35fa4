//! What an unfinished restore holds, and the step that puts downloaded files into place.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tessera_base::home::{Home, replace};
use tessera_consensus::wire::{decode, encode};

use super::replay::{Cursor, Gap};
use crate::backup::manifest::{Manifest, Mark};
use crate::backup::target;
use crate::off_site::log::HEARTBEAT_MS;

/// Another layout needs another name. Without its state, a restore downloads the databases again.
const FILE: &str = "state-1";

/// A snapshot of a copy, and how far its log has been replayed.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Held {
    pub copy: String,
    pub snapshot: String,
    pub manifest: Manifest,
    /// `None` in a copy without a change log.
    pub log: Option<(Mark, Cursor)>,
}

impl Held {
    pub fn cursor(&self) -> Option<Cursor> {
        self.log.as_ref().map(|(_, cursor)| *cursor)
    }

    /// Backups go by their directory, and no copy's name has a slash.
    pub fn is_backup(&self) -> bool {
        self.copy.starts_with('/')
    }

    /// Every record from before this time is there.
    pub fn until_ms(&self) -> u64 {
        self.log.as_ref().map_or(self.manifest.created_ms, |(mark, cursor)| cursor.until_ms(mark))
    }

    /// Keeps the part of another copy's gap that this one does not fill. Two current copies end within a heartbeat.
    pub fn inherit(&mut self, gap: Gap) {
        let from_ms = self.until_ms();
        if let Some((_, cursor)) = self.log.as_mut().filter(|_| from_ms + HEARTBEAT_MS < gap.until_ms) {
            (cursor.is_closed, cursor.gap) = (false, Some(Gap { from_ms, ..gap }));
        }
    }

    /// The folders of the databases, which are replaced as a whole.
    pub fn databases(&self) -> Vec<&str> {
        self.manifest.files.keys().filter_map(|path| path.strip_suffix("/CURRENT")).collect()
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct State {
    pub held: Option<Held>,
    /// While the staged files are being moved into place: what is to be removed.
    pub obsolete: Option<Vec<PathBuf>>,
    /// The databases may have writes of their own, so no more of the log can be applied to them.
    pub is_finishing: bool,
}

/// Where the files of a snapshot wait until all have arrived.
pub(super) fn staging(home: &Home) -> PathBuf {
    target::work(home).join("staged")
}

impl State {
    pub fn load(home: &Home) -> anyhow::Result<Self> {
        // An empty marker means that the directory was being cleared.
        if home.restoring().metadata()?.len() == 0 {
            return Ok(Self::default());
        }
        let bytes = match fs::read(target::work(home).join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            read => read?,
        };
        let mut state: Self = decode("restore state", &bytes, bytes.len()).unwrap_or_default();
        state.install(home)?;
        Ok(state)
    }

    pub fn move_to(&mut self, cursor: Cursor) {
        if let Some(Held { log: Some(log), .. }) = &mut self.held {
            log.1 = cursor;
        }
    }

    pub fn save(&self, home: &Home) -> anyhow::Result<()> {
        Ok(replace(&target::work(home).join(FILE), &encode(self), 0o600)?)
    }

    /// Moves the staged files into place, if that is due. After a crash it is called again.
    pub fn install(&mut self, home: &Home) -> anyhow::Result<()> {
        let (Some(held), Some(obsolete)) = (&self.held, &self.obsolete) else { return Ok(()) };
        target::sync(home)?;
        self.save(home)?;
        let (root, staged) = (home.root(), staging(home));
        let put = |path: &Path| {
            target::remove(&root.join(path))?;
            target::rename(&staged.join(path), &root.join(path))
        };
        obsolete.iter().try_for_each(|path| target::remove(&root.join(path)))?;
        held.databases()
            .into_iter()
            .map(Path::new)
            .filter(|it| staged.join(it).join("CURRENT").exists())
            .try_for_each(put)?;
        target::strays(&staged, |_| false)?.iter().try_for_each(|path| put(path))?;
        target::sync(home)?;
        self.obsolete = None;
        self.save(home)
    }
}

//! What a restore takes from the sources whose records it did not use.

use tessera_base::home::HomeError;
use tessera_base::say;

use super::settings::read_file;
use super::sources::read_records;
use super::state::Held;
use super::survey::newest_intact;
use super::{Restoration, Source};
use crate::backup::{rotated_keys, target};
use crate::images::leftovers::{self, Indexed};
use crate::images::{self, Origin};
use crate::member::rotation_file;
use crate::restrictions::{self, GENERATION};

/// A source with older records, as far as the restored node needs it.
pub(super) struct Older {
    /// The node looks there for packs that the restored source lacks.
    origin: Origin,
    /// The name and newest snapshot of a copy that has nothing more, so that the node can continue it.
    pub ancestor: Option<(String, String)>,
}

impl Restoration {
    /// A backup's keys need the old machine's key file. If that is lost, those of a copy take their place.
    pub(crate) fn open_keys(&mut self) -> anyhow::Result<()> {
        let is_locked = matches!(self.home.load_secrets(), Err(HomeError::KeyFile { .. }));
        let Some(secrets) = self.known_secrets.take().filter(|_| is_locked) else { return Ok(()) };
        self.had_locked_keys = true;
        let key_file = secrets.key_file.clone();
        // The backup's last rotation is installed again, over these older keys.
        [rotation_file::FILE, "next"].iter().try_for_each(|name| target::remove(&self.home.root().join(name)))?;
        Ok(self.home.change_key_file(secrets, key_file)?)
    }

    pub(super) fn import_journals(&self, held: Option<&Source>) -> anyhow::Result<()> {
        if let Some(directory) = held.and_then(|source| source.repository.directory()) {
            restrictions::import_beside_backup(&self.home, directory)?;
        }
        self.journals.iter().try_for_each(|directory| restrictions::import(&self.home, directory).map(drop))?;
        if self.has_read_copy_journal { restrictions::mark_read(&self.home) } else { Ok(()) }
    }

    /// Takes their rotated keys and further images. One that fails now is named, and stops nothing.
    pub(super) fn take_from_others(&mut self, held: &Held) -> anyhow::Result<Vec<Older>> {
        if self.others.is_empty() {
            return Ok(Vec::new());
        }
        let indexed = Indexed::read(&self.home)?;
        let mut all = Vec::new();
        for source in self.others.clone() {
            match self.take_from(&source, held, &indexed) {
                Ok(older) => all.push(older),
                Err(error) => self.notes.push(tessera_site::message!(
                    "{} may have further images, but could not be read: {}",
                    source.name,
                    say::coded(&error)
                )),
            }
        }
        Ok(all)
    }

    fn take_from(&self, source: &Source, held: &Held, indexed: &Indexed) -> anyhow::Result<Older> {
        rotated_keys::recover(&self.home, &source.repository)?;
        let snapshot = newest_intact(source)?;
        let (manifest, _) = read_records(&source.repository, &snapshot)?;
        let listing = source.listing(&snapshot, &manifest)?;
        let has_more_images = leftovers::collect(&self.home, indexed, &source.repository, &listing)?;
        // Each restore and rebuild begins another generation.
        let is_same_history =
            read_file(source, &manifest, GENERATION)? == std::fs::read(self.home.root().join(GENERATION)).ok();
        let is_ancestor =
            !source.is_backup() && is_same_history && !has_more_images && source.reach()?.changed_ms <= held.until_ms();
        Ok(Older { origin: source.origin(&snapshot), ancestor: is_ancestor.then(|| (source.name.clone(), snapshot)) })
    }

    pub(super) fn record_fallbacks(&self, others: &[Older]) -> anyhow::Result<()> {
        others.iter().try_for_each(|older| images::record_fallback(&self.home, older.origin.clone()))
    }
}

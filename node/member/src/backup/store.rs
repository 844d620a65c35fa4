//! The port through which a repository reaches its storage, and its implementation for a directory.

use std::fs;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use tessera_base::home::sync_entry_of;

use super::repository::{create_directory, names_in};

/// Objects under names of `/`-separated segments. A name is never reused for other content, so a store needs neither
/// locks nor conditional writes. All methods block.
pub trait Store: Send + Sync {
    /// Returns once the object is durable. Nobody sees a part of it.
    fn put(&self, name: &str, content: &[u8]) -> anyhow::Result<()>;
    /// `None` only if the store answers that it has no such object.
    fn get(&self, name: &str) -> anyhow::Result<Option<Vec<u8>>>;
    /// The last segments of the names in `folder`, sorted.
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>>;
    /// Deleting a missing object succeeds.
    fn delete(&self, name: &str) -> anyhow::Result<()>;
}

const DRAFT: &str = ".draft";

/// A store in a directory, which must exist.
pub struct Directory {
    root: PathBuf,
}

impl Directory {
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    fn check_present(&self) -> anyhow::Result<()> {
        ensure!(self.root.is_dir(), "{} is not a directory: check that its disk is mounted", self.root.display());
        Ok(())
    }
}

impl Store for Directory {
    fn put(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        name.match_indices('/').try_for_each(|(end, _)| create_directory(&self.root.join(&name[..end])))?;
        let path = self.root.join(name);
        // Two threads may store the same content at once.
        let draft = self.root.join(format!("{name}.{:08x}{DRAFT}", rand::random::<u32>()));
        let written = fs::File::options().write(true).create_new(true).mode(0o600).open(&draft).and_then(|mut file| {
            file.write_all(content)?;
            file.sync_data()?;
            fs::rename(&draft, &path)
        });
        written.inspect_err(|_| drop(fs::remove_file(&draft))).with_context(|| failed("write", &path))?;
        Ok(sync_entry_of(&path)?)
    }

    fn get(&self, name: &str) -> anyhow::Result<Option<Vec<u8>>> {
        let path = self.root.join(name);
        match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => self.check_present().map(|()| None),
            read => read.map(Some).with_context(|| failed("read", &path)),
        }
    }

    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        self.check_present()?;
        Ok(names_in(&self.root.join(folder))?.into_iter().filter(|name| !name.ends_with(DRAFT)).collect())
    }

    fn delete(&self, name: &str) -> anyhow::Result<()> {
        Ok(tessera_base::home::remove_if_there(&self.root.join(name))?)
    }
}

fn failed(verb: &str, path: &Path) -> String {
    format!("cannot {verb} {}", path.display())
}

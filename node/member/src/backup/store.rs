//! The port through which a repository reaches its storage, and its implementation for a directory.

use std::fs;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use tessera_base::home::sync_entry_of;
use tessera_base::shares::{self, LONG, SHORT};
use tessera_site::message;

use super::repository::{create_directory, holds_repository, is_foreign, names_in};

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
const DRAFT_AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// The timeout applies to each piece of a read, so that a slow share is not taken for one that hangs.
const PIECE_BYTES: u64 = 1 << 20;
/// A write is abandoned if it is slower, in bytes per second.
const WRITE_RATE_MIN: u64 = 64_000;

/// A store in a directory, which must exist. Every call has a timeout.
#[derive(Clone)]
pub struct Directory {
    root: PathBuf,
    read_timeout: Duration,
    held_repository: Arc<AtomicBool>,
}

impl Directory {
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into(), read_timeout: LONG, held_repository: Arc::default() }
    }

    /// For a copy from which users read evicted images.
    pub(crate) fn with_short_timeout(self) -> Self {
        Self { read_timeout: SHORT, ..self }
    }

    /// Removes the abandoned drafts in `folder`, and returns its subfolders.
    pub(crate) fn remove_drafts(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        self.call(folder, LONG, |root, folder| {
            let mut below = Vec::new();
            for entry in fs::read_dir(root.join(folder)).into_iter().flatten().flatten() {
                let name = format!("{folder}/{}", entry.file_name().to_string_lossy());
                let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
                if entry.file_type().is_ok_and(|it| it.is_dir()) {
                    below.push(name);
                } else if name.ends_with(DRAFT) && age() > Some(DRAFT_AGE_MAX) {
                    tessera_base::home::remove_if_there(&entry.path())?;
                }
            }
            Ok(below)
        })
    }

    /// The mount point that a share leaves behind must neither be filled nor pass for an empty store.
    fn check_present(&self) -> anyhow::Result<()> {
        if holds_repository(&self.root) {
            self.held_repository.store(true, Ordering::SeqCst);
            return Ok(());
        }
        ensure!(
            self.root.is_dir(),
            message!("{} is not a directory: check that its disk is mounted", self.root.display())
        );
        ensure!(!self.held_repository.load(Ordering::SeqCst), "the data in {} has disappeared", self.root.display());
        Ok(shares::check_mounted(&self.root)?)
    }

    fn call<T: Send + 'static>(
        &self,
        name: &str,
        timeout: Duration,
        work: impl FnOnce(&Path, &str) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let (this, name) = (self.clone(), name.to_owned());
        shares::run(&self.root, timeout, move |root| {
            this.check_present()?;
            let done = work(root, &name).map_err(|error| explain_refusal(error, root))?;
            this.check_present().map(|()| done)
        })?
    }
}

/// Names the remedy if a directory refuses this user because it belongs to another user ID, as on a second machine.
pub fn explain_refusal(error: anyhow::Error, root: &Path) -> anyhow::Error {
    let owner = root.ancestors().find_map(|path| path.metadata().ok()).map(|found| found.uid());
    with_user_remedy(error, root, owner, rustix::process::geteuid().as_raw())
}

fn with_user_remedy(error: anyhow::Error, root: &Path, owner: Option<u32>, own: u32) -> anyhow::Error {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
    let is_refusal = causes.any(|cause| cause.kind() == ErrorKind::PermissionDenied);
    match owner {
        Some(0) if is_refusal && own != 0 => anyhow::Error::msg(message!(
            "{path} belongs to root: run `sudo chown tessera: {path}`",
            path = root.display()
        )),
        Some(owner) if is_refusal && owner != own => anyhow::Error::msg(message!(
            "{} belongs to user ID {owner}, and this machine's user has {own}. Stop the service, run `sudo usermod -u \
             {owner} tessera` and `sudo chown -R tessera: /var/lib/tessera /var/spool/tessera`, and repeat this",
            root.display()
        )),
        _ => error,
    }
}

fn write(root: &Path, name: &str, content: &[u8]) -> anyhow::Result<()> {
    name.match_indices('/').try_for_each(|(end, _)| create_directory(&root.join(&name[..end])))?;
    let path = root.join(name);
    // Two threads may store the same content at once.
    let draft = root.join(format!("{name}.{:08x}{DRAFT}", rand::random::<u32>()));
    let written = fs::File::options().write(true).create_new(true).mode(0o600).open(&draft).and_then(|mut file| {
        file.write_all(content)?;
        file.sync_data()?;
        fs::rename(&draft, &path)
    });
    written.inspect_err(|_| drop(fs::remove_file(&draft))).with_context(|| failed("write", &path))?;
    Ok(sync_entry_of(&path)?)
}

/// Appends the next piece. The file does not stay open, because closing it can hang too.
fn read_piece(path: &Path, mut content: Vec<u8>) -> io::Result<Vec<u8>> {
    let mut file = fs::File::open(path)?;
    let found = file.metadata()?;
    if found.is_dir() {
        return Err(ErrorKind::IsADirectory.into());
    }
    content.try_reserve_exact((found.len() as usize).saturating_sub(content.len()))?;
    file.seek(SeekFrom::Start(content.len() as u64))?;
    file.take(PIECE_BYTES).read_to_end(&mut content)?;
    Ok(content)
}

impl Store for Directory {
    fn put(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        let (timeout, content) = (LONG + Duration::from_secs(content.len() as u64 / WRITE_RATE_MIN), content.to_vec());
        self.call(name, timeout, move |root, name| write(root, name, &content))
    }

    fn get(&self, name: &str) -> anyhow::Result<Option<Vec<u8>>> {
        let mut content = Vec::new();
        loop {
            let end = content.len() + PIECE_BYTES as usize;
            let read =
                self.call(name, self.read_timeout, move |root, name| match read_piece(&root.join(name), content) {
                    Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory) => Ok(None),
                    read => read.map(Some).with_context(|| failed("read", &root.join(name))),
                });
            match read? {
                Some(longer) if longer.len() == end => content = longer,
                whole => return Ok(whole),
            }
        }
    }

    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        let names = self.call(folder, LONG, |root, folder| names_in(&root.join(folder)))?;
        Ok(names.into_iter().filter(|name| !name.ends_with(DRAFT) && !is_foreign(name)).collect())
    }

    fn delete(&self, name: &str) -> anyhow::Result<()> {
        self.call(name, LONG, |root, name| {
            let path = root.join(name);
            // A folder is no object, so somebody else has put it there.
            if path.is_dir() { Ok(()) } else { Ok(tessera_base::home::remove_if_there(&path)?) }
        })
    }
}

fn failed(verb: &str, path: &Path) -> String {
    format!("cannot {verb} {}", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_file_server_or_a_person_adds_is_no_object() {
        let point = tempfile::tempdir().expect("a folder");
        let store = Directory::new(point.path());
        store.put("fence/a", b"a").expect("stored");
        for name in ["@eaDir", "#recycle", ".DS_Store", "Thumbs.db", "a - 副本", "old"] {
            fs::create_dir(point.path().join("fence").join(name)).expect("created");
        }
        assert_eq!(store.list("fence").expect("listed"), ["a", "old"]);
        assert!(store.get("fence/old").expect("read").is_none() && store.delete("fence/old").is_ok());
    }

    #[test]
    fn a_refusal_names_the_user_id_only_if_that_is_the_cause() {
        for (kind, owner, expected) in [
            (ErrorKind::PermissionDenied, 998, "usermod -u 998 tessera"),
            (ErrorKind::PermissionDenied, 0, "chown tessera: /nas"),
            (ErrorKind::PermissionDenied, 997, "cannot read"),
            (ErrorKind::NotFound, 998, "cannot read"),
        ] {
            let error = anyhow::Error::from(io::Error::from(kind)).context("cannot read");
            let said = with_user_remedy(error, Path::new("/nas"), Some(owner), 997).to_string();
            assert!(said.contains(expected), "{said}");
        }
    }

    #[test]
    fn a_share_that_was_unmounted_is_neither_filled_nor_empty() {
        let point = tempfile::tempdir().expect("a folder");
        let (store, content) = (Directory::new(point.path()), vec![7; 2 * PIECE_BYTES as usize]);
        store.put("snapshots/a", &content).expect("stored");
        assert!(store.get("snapshots/a").expect("read") == Some(content));
        fs::remove_dir_all(point.path().join("snapshots")).expect("removed");
        assert!(store.put("chunks/b", b"b").is_err() && store.delete("snapshots/a").is_err());
        assert!(store.get("snapshots/a").is_err() && store.list("snapshots").is_err());
        assert!(names_in(point.path()).expect("listed").is_empty());
    }
}

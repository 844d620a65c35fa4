//! The directory that a restore fills. Its marker keeps a node from starting there, and names what is being restored.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use tessera_base::home::{Home, remove_if_there, replace};
use tessera_site::message;
use tessera_site::text::Message;

use super::repository::{create_directory, is_empty_but_for, names_in};

/// The folder of a restore's working files.
pub(crate) const WORK: &str = "restoring.d";
const STANDBY: &str = "standby";
/// What no restore removes.
const SPARED: [&str; 4] = ["restoring", "lost+found", "node.sock", STANDBY];

pub(crate) fn work(home: &Home) -> PathBuf {
    home.root().join(WORK)
}

/// Where files grow until they are whole.
pub(crate) fn parts(home: &Home) -> PathBuf {
    work(home).join("parts")
}

pub(crate) fn is_standby(home: &Home) -> bool {
    home.root().join(STANDBY).exists()
}

fn not_empty(home: &Home) -> Message {
    message!(
        "{} is not empty, and a restore overwrites nothing: move it away, or choose another --dir",
        home.root().display()
    )
}

/// On a replaced disk the directory is missing, and only root may create it.
fn with_remedy(error: anyhow::Error, root: &Path) -> anyhow::Error {
    if error.downcast_ref::<std::io::Error>().is_none_or(|it| it.kind() != ErrorKind::PermissionDenied) {
        return error;
    }
    anyhow::Error::msg(message!(
        "this user may not create the node's directory. Mount the data disk, run `sudo install -d -o tessera -g \
         tessera -m 700 {}`, and repeat this command",
        root.display()
    ))
}

/// Like [`lock`], and refuses the directory of a running node or of a standby.
pub(crate) fn claim(home: &Home) -> anyhow::Result<fs::File> {
    // First, because a running node would write into the new directory.
    home.check_vacant()?;
    ensure!(!is_standby(home), not_empty(home));
    lock(home)
}

/// Makes a directory that is missing, empty or partly restored private, locks it and marks it.
pub(crate) fn lock(home: &Home) -> anyhow::Result<fs::File> {
    let root = home.root();
    create_directory(root).map_err(|error| with_remedy(error, root))?;
    home.check_owner()?;
    let directory = fs::File::open(root)?;
    let is_busy = flock(&directory, FlockOperation::NonBlockingLockExclusive) == Err(Errno::WOULDBLOCK);
    ensure!(!is_busy, message!("another restore into {} is running", root.display()));
    if !home.restoring().exists() {
        ensure!(is_empty_but_for(root, &[&SPARED[..], &["restoring.new"]].concat())?, not_empty(home));
        directory.set_permissions(fs::Permissions::from_mode(0o700))?;
        replace(&home.restoring(), b"", 0o600)?;
    }
    Ok(directory)
}

pub(crate) fn holds(home: &Home, subject: &[u8; 32]) -> anyhow::Result<bool> {
    Ok(fs::read(home.restoring())? == subject)
}

/// Empties the directory for the restore of another subject.
pub(crate) fn begin(home: &Home, subject: &[u8; 32]) -> anyhow::Result<()> {
    clear(home)?;
    Ok(replace(&home.restoring(), subject, 0o600)?)
}

pub(crate) fn clear(home: &Home) -> anyhow::Result<()> {
    replace(&home.restoring(), b"", 0o600)?;
    let mut names = names_in(home.root())?.into_iter().filter(|name| !SPARED.contains(&name.as_str()));
    names.try_for_each(|name| remove(&home.root().join(name)))
}

/// The files below `directory` that are not wanted, relative to it. `is_wanted` may also accept a whole folder.
pub(crate) fn strays(directory: &Path, is_wanted: impl Fn(&str) -> bool) -> anyhow::Result<Vec<PathBuf>> {
    let is_kept = |path: &Path| path.to_str().is_some_and(|it| it == WORK || SPARED.contains(&it) || is_wanted(it));
    Ok(super::source::list(directory, Path::new(""), &is_kept)?.into_iter().map(|file| file.path).collect())
}

pub(crate) fn remove_strays(directory: &Path, is_wanted: impl Fn(&str) -> bool) -> anyhow::Result<()> {
    strays(directory, is_wanted)?.iter().try_for_each(|path| remove(&directory.join(path)))
}

/// Removes a file or a folder, if it exists.
pub(crate) fn remove(path: &Path) -> anyhow::Result<()> {
    match if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) } {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", path.display())),
    }
}

pub(crate) fn rename(from: &Path, to: &Path) -> anyhow::Result<()> {
    let renamed = to.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::rename(from, to));
    renamed.with_context(|| format!("cannot write {}", to.display()))
}

pub(crate) fn sync(home: &Home) -> anyhow::Result<()> {
    Ok(rustix::fs::syncfs(fs::File::open(home.root())?)?)
}

/// Lets a node start in the directory.
pub(crate) fn release(home: &Home) -> anyhow::Result<()> {
    sync(home)?;
    remove_if_there(&home.restoring())?;
    remove(&work(home))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_only_root_may_create_has_a_remedy() {
        for (kind, expected) in [
            (ErrorKind::PermissionDenied, "执行 `sudo install -d -o tessera -g tessera -m 700 /data`"),
            (ErrorKind::NotFound, "mkdir"),
        ] {
            let error = anyhow::Error::from(std::io::Error::from(kind)).context("mkdir");
            let said = tessera_base::say::coded(&with_remedy(error, Path::new("/data"))).chinese();
            assert!(said.contains(expected), "{said}");
        }
    }
}

//! Keeps protected keys protected on every machine that gets them.
//!
//! The continuous copy holds the keys without their key file, so that its recovery sheet alone restores it. The file
//! `key-file-path` travels with them, and tells a restore or a standby to protect them again.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use tessera_base::home::{Home, KeyFile, remove_if_there, replace};
use tessera_base::{say, shares};
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;

use crate::backup::source::resolve;

const WANTED: &str = "key-file-path";
/// The packages let the service create files there.
const KEY_DIRECTORY: &str = "/etc/tessera/keys";
const PATH_VARIABLE: &str = "TESSERA_KEY_FILE";

/// Reads the key file at `path`, or creates it.
pub fn open(home: &Home, path: &Path) -> anyhow::Result<KeyFile> {
    let path = std::path::absolute(path)?;
    ensure!(path.to_str().is_some(), "the path of the key file must be valid UTF-8");
    ensure!(
        !resolve(&path)?.starts_with(resolve(home.root())?),
        message!(
            "{} is inside the node's directory, where it would protect nothing: choose another disk or directory",
            path.display()
        )
    );
    // A key that is created in an empty mount point would vanish when the disk is mounted.
    shares::check_mounted(&path)?;
    KeyFile::read_or_create(&path).context("cannot use the key file")
}

/// The key file that should protect this directory's keys.
pub(crate) fn wanted(home: &Home) -> Option<PathBuf> {
    std::fs::read_to_string(home.root().join(WANTED)).ok().map(PathBuf::from)
}

/// Records which key file the next start, a restore and a standby use.
pub fn request(home: &Home, key_file: Option<&KeyFile>) -> anyhow::Result<()> {
    let file = home.root().join(WANTED);
    match key_file.map(KeyFile::path) {
        Some(path) if wanted(home).as_deref() == Some(path) => Ok(()),
        Some(path) => Ok(replace(&file, path.as_os_str().as_encoded_bytes(), 0o600)?),
        None => Ok(remove_if_there(&file)?),
    }
}

/// Includes the keys of an unfinished rotation.
pub(crate) fn protect(home: &Home, key_file: &KeyFile) -> anyhow::Result<()> {
    let next = Home::new(home.root().join("next"));
    for (directory, secrets) in [(home, Some(home.load_secrets()?)), (&next, home.next_secrets()?)] {
        let Some(secrets) = secrets else { continue };
        if secrets.key_file.as_ref().map(KeyFile::path) != Some(key_file.path()) {
            directory.change_key_file(secrets, Some(key_file.clone()))?;
        }
    }
    request(home, Some(key_file))
}

/// Carries out a request of the set-up. Call it before the node loads its keys. A failure becomes a [`finding`].
pub fn apply_at_start(home: &Home) -> anyhow::Result<()> {
    let applied = match (home.load_secrets()?.key_file, wanted(home)) {
        (Some(key_file), _) => request(home, Some(&key_file)),
        (None, Some(path)) if path.exists() => {
            crate::backup::source::lock_stopped(home).and_then(|_stopped| protect(home, &open(home, &path)?))
        }
        (None, _) => Ok(()),
    };
    if let Err(error) = applied {
        tracing::warn!(error = say::whole(&error), "cannot protect the keys with their key file");
    }
    Ok(())
}

/// A key file for restored keys.
pub(crate) struct Successor {
    pub key_file: KeyFile,
    pub is_new: bool,
}

/// The old machine's key file if it is here. Otherwise a new one in its place or, failing that, in the packages' folder.
pub(crate) fn successor(home: &Home, path: Option<PathBuf>) -> anyhow::Result<Successor> {
    let at = |path: &Path| {
        let is_new = !path.exists();
        open(home, path).map(|key_file| Successor { key_file, is_new })
    };
    let overridden = std::env::var_os(PATH_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
    if let Some(path) = overridden {
        return at(&path);
    }
    let in_place = path.with_context(|| message!("its path is unknown")).and_then(|path| at(&path));
    let directory = Path::new(KEY_DIRECTORY);
    in_place.or_else(|error| if directory.is_dir() { at(&directory.join("node.key")) } else { Err(error) })
}

/// Protects keys that came from a copy. Returns what the operator must be told: a failure does not stop a recovery.
pub(crate) fn protect_restored(home: &Home, had_key_file: bool) -> anyhow::Result<Option<Message>> {
    let path = wanted(home);
    if home.load_secrets()?.key_file.is_some() || !(had_key_file || path.is_some()) {
        return Ok(None);
    }
    match successor(home, path.clone()) {
        Ok(Successor { key_file, is_new }) => {
            protect(home, &key_file)?;
            Ok(is_new.then(|| {
                message!(
                    "The key file was lost, so a new one protects the keys: {}. Keep a copy of it in a safe place. \
                     Only later backups open with it.",
                    key_file.path().display()
                )
            }))
        }
        Err(error) => {
            // The node reports it until somebody acts.
            replace(&home.root().join(WANTED), path.unwrap_or_default().as_os_str().as_encoded_bytes(), 0o600)?;
            Ok(Some(message!(
                "No key file protects the restored keys ({}). Before you start the node, run `tessera protect-keys`.",
                say::coded(&error)
            )))
        }
    }
}

/// Reports keys that have lost their protection or, under the level-3 profile, never had any.
pub fn finding(home: &Home, has_key_file: bool, is_level_3: bool) -> Option<Finding> {
    let says = match wanted(home) {
        _ if has_key_file => return None,
        Some(_) => message!("the node's keys should have a key file, but lie unprotected beside its data"),
        None if is_level_3 => message!("the node's keys lie beside its data, so whoever takes the disk can read it"),
        None => return None,
    };
    let remedy = message!("stop the node, and run `tessera protect-keys --key-file FILE` with a file on another disk");
    Some(Finding::warning("security.keys", says).remedy(remedy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restored_keys_get_the_old_key_file_or_a_new_one_or_a_finding() {
        for (place, exists, is_protected, says) in [
            ("key", true, true, ""),
            ("key", false, true, "a new one protects"),
            ("node/key", false, false, "No key file protects"),
        ] {
            let scratch = tempfile::tempdir().expect("a folder");
            let home = Home::new(scratch.path().join("node"));
            let (secrets, making) = home.create().expect("a node");
            making.finish().expect("finished");
            home.begin_rotation(&secrets).expect("next keys");
            let path = scratch.path().join(place);
            if exists {
                KeyFile::read_or_create(&path).expect("a key file");
            }
            std::fs::write(home.root().join(WANTED), path.as_os_str().as_encoded_bytes()).expect("written");

            let note = protect_restored(&home, true).expect("no error").unwrap_or_default();
            assert!(note.as_str().contains(says) && note.as_str().is_empty() == says.is_empty(), "{note}");
            home.finish_rotation().expect("rotated");
            let has_key_file = home.load_secrets().expect("keys").key_file.is_some();
            assert_eq!(has_key_file, is_protected, "{place}");
            assert_eq!(finding(&home, has_key_file, false).is_none(), is_protected, "{place}");
        }
    }
}

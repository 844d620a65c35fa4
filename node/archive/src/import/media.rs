//! Finds the files that a DICOMDIR lists on a mounted medium.
//!
//! Each name is matched against the entries of a directory, and symbolic links never match, so no path can lead out of
//! the DICOMDIR's own directory.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use tessera_dicom::dicomdir::{FileId, comparable_name};

use super::input::Input;
use super::{REFUSALS_MAX, Refusals};

pub const MISSING: &str = "the DICOMDIR lists this file, but it is missing; ask for a complete copy";

/// The files and subdirectories of one directory, by comparable name.
type Names = HashMap<Vec<u8>, Vec<OsString>>;

/// Returns the files that the DICOMDIR at `path` lists, and the references that cannot be followed.
pub fn follow(path: &Path) -> anyhow::Result<(Vec<PathBuf>, Refusals)> {
    let Input::Dicomdir(dicomdir) = Input::open(File::open(path)?)? else {
        bail!("the file changed during the import; import it again");
    };
    let (ids, damage) = dicomdir.read_file_ids()?;
    let root = path.parent().context("the DICOMDIR is in no directory")?;
    let mut refusals: Refusals = damage.map(|error| (path.to_owned(), error)).into_iter().collect();
    let (mut files, mut directories) = (Vec::new(), HashMap::new());
    for id in &ids {
        match resolve(root, id, &mut directories) {
            Ok(file) => files.push(file),
            Err(error) if refusals.len() < REFUSALS_MAX => refusals.push((as_listed(root, id), error)),
            Err(_) => {}
        }
    }
    Ok((files, refusals))
}

/// The path of a file as its DICOMDIR spells it, for messages.
pub fn as_listed(root: &Path, id: &FileId) -> PathBuf {
    id.components().fold(root.to_owned(), |path, name| path.join(OsStr::from_bytes(name)))
}

fn resolve(root: &Path, id: &FileId, directories: &mut HashMap<PathBuf, Names>) -> anyhow::Result<PathBuf> {
    ensure!(
        id.components().all(|name| name != b".."),
        "the DICOMDIR lists a file outside its own directory; import that file by its path if you trust it"
    );
    let mut path = root.to_owned();
    for name in id.components() {
        let names = match directories.entry(path.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(names_in(&path).context("cannot list its directory")?),
        };
        let matches = names.get(&comparable_name(name)).context(MISSING)?;
        path.push(matches.iter().find(|found| found.as_bytes() == name).or(matches.iter().min()).context(MISSING)?);
    }
    ensure!(path.is_file(), MISSING);
    Ok(path)
}

fn names_in(directory: &Path) -> std::io::Result<Names> {
    let mut names = Names::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        if !entry.file_type()?.is_symlink() {
            let name = entry.file_name();
            names.entry(comparable_name(name.as_bytes())).or_default().push(name);
        }
    }
    Ok(names)
}

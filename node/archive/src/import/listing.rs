//! Lists the files below the paths of an import. Symbolic links are not followed.

use std::path::{Path, PathBuf};

use super::Refusals;

/// Files of one import.
const FILES_MAX: usize = 10_000_000;

/// Returns all files below `paths` in a stable order, and what could not be read.
pub fn list(paths: &[PathBuf]) -> anyhow::Result<(Vec<PathBuf>, Refusals)> {
    let (mut files, mut unread) = (Vec::new(), Vec::new());
    let mut queue: Vec<PathBuf> = paths.iter().rev().cloned().collect();
    while let Some(path) = queue.pop() {
        match std::fs::symlink_metadata(&path).map(|metadata| metadata.file_type()) {
            Ok(kind) if kind.is_file() => files.push(path),
            Ok(kind) if kind.is_dir() => match entries(&path) {
                Ok(inside) => queue.extend(inside),
                Err(error) => unread.push((path, error.into())),
            },
            Ok(_) => {}
            Err(error) => unread.push((path, error.into())),
        }
        anyhow::ensure!(files.len() <= FILES_MAX, "more than {FILES_MAX} files; import them in smaller batches");
    }
    Ok((files, unread))
}

/// The entries of a directory, last first.
fn entries(directory: &Path) -> std::io::Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(directory)?;
    let mut inside = entries.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    inside.sort_by(|a, b| b.cmp(a));
    Ok(inside)
}

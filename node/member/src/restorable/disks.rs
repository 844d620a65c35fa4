//! Finds the physical disks below a directory, so that two partitions or volumes of one disk do not pass for two.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const BLOCK_DEVICES: &str = "/sys/dev/block";

/// A file system without a block device, such as a share, is a disk of its own. It hangs if a share does.
pub(super) fn below(directory: &Path) -> std::io::Result<BTreeSet<PathBuf>> {
    let device = directory.metadata()?.dev();
    let number = format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
    Ok(physical(&Path::new(BLOCK_DEVICES).join(number)))
}

fn physical(device: &Path) -> BTreeSet<PathBuf> {
    let device = device.canonicalize().unwrap_or_else(|_| device.to_owned());
    if let Some(whole) = device.parent().filter(|_| device.join("partition").exists()) {
        return physical(whole);
    }
    let parts = std::fs::read_dir(device.join("slaves")).into_iter().flatten().flatten();
    let disks = BTreeSet::from_iter(parts.flat_map(|part| physical(&part.path())));
    if disks.is_empty() { BTreeSet::from([device]) } else { disks }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn partitions_and_volumes_lead_to_their_disk() {
        let scratch = tempfile::tempdir().expect("a folder");
        let root = scratch.path().canonicalize().expect("a path");
        for folder in ["sda/sda1/partition", "sda/sda2/partition", "sdb/slaves", "dm-0/slaves"] {
            fs::create_dir_all(root.join(folder)).expect("created");
        }
        std::os::unix::fs::symlink(root.join("sda/sda2"), root.join("dm-0/slaves/sda2")).expect("linked");
        for (device, disk) in [("sda/sda1", "sda"), ("dm-0", "sda"), ("sdb", "sdb"), ("0:52", "0:52")] {
            assert_eq!(physical(&root.join(device)), [root.join(disk)].into(), "{device}");
        }
    }
}

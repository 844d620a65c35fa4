//! Finds the configured folders that hang, are absent or are not mounted.

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::shares::{self, SHORT};
use tessera_member::backup::repository::holds_repository;
use tessera_member::backup::schedule;
use tessera_member::internal::explain_refusal;
use tessera_member::off_site;
use tessera_site::finding::Finding;
use tessera_site::message;

use super::Probe;

const ABSENT: &str = "folder.absent";
pub(super) const HANGING: &str = "folder.hanging";
pub(super) const LOCAL: &str = "folder.local";

#[derive(Clone, Copy, PartialEq)]
enum Expected {
    /// The node creates the folder at its first use.
    Parent,
    Folder,
    Repository,
}

/// A folder that the configuration names.
#[derive(Clone)]
struct Folder {
    path: PathBuf,
    expected: Expected,
    is_for_backups: bool,
}

fn configured(config: &Config, home: &Home) -> Vec<Folder> {
    let expected = |was_used: bool| if was_used { Expected::Repository } else { Expected::Parent };
    let mut all = Vec::new();
    if let Some(backup) = &config.backup {
        let was_used = schedule::state(home).directory.as_ref() == Some(&backup.to);
        all.push(Folder { path: backup.to.clone(), expected: expected(was_used), is_for_backups: true });
    }
    for copy in &config.off_site {
        let Some(path) = copy.directory.clone() else { continue };
        all.push(Folder { path, expected: expected(off_site::copied_ms(home, copy).is_some()), is_for_backups: false });
    }
    let watched = config.watched_folder.iter().map(|folder| folder.path.clone());
    all.extend(watched.map(|path| Folder { path, expected: Expected::Folder, is_for_backups: false }));
    all
}

/// One for each folder, so that a report can leave out a folder whose fault it names already.
pub(super) fn probes(config: &Config, home: &Home) -> Vec<Probe> {
    let probe = |Folder { path, .. }: Folder| {
        let config = config.clone();
        let home = home.clone();
        let own = path.clone();
        let check_own = move || configured(&config, &home).iter().find(|folder| folder.path == own).and_then(check);
        Probe::new("folder", move |all| all.check("folder", || Ok(check_own()))).of_folder(path)
    };
    configured(config, home).into_iter().map(probe).collect()
}

pub fn findings(config: &Config, home: &Home) -> Vec<Finding> {
    let all = configured(config, home);
    std::thread::scope(|scope| {
        let checks = Vec::from_iter(all.iter().map(|folder| scope.spawn(move || check(folder))));
        checks.into_iter().filter_map(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

fn check(folder: &Folder) -> Option<Finding> {
    let &Folder { ref path, expected, is_for_backups } = folder;
    let finding = match shares::run(path, SHORT, move |path| inspect(path, expected)) {
        Ok(Ok(finding)) => finding?,
        Err(error) | Ok(Err(error)) if error.kind() == ErrorKind::TimedOut => {
            Finding::warning(HANGING, message!("the folder {} does not respond", path.display()))
        }
        Err(error) | Ok(Err(error)) if error.kind() == ErrorKind::PermissionDenied => {
            let why = say::coded(&explain_refusal(error.into(), path));
            return Some(Finding::warning(ABSENT, message!("the folder {} is unavailable ({why})", path.display())));
        }
        Err(error) | Ok(Err(error)) => {
            Finding::warning(ABSENT, message!("the folder {} is unavailable ({error})", path.display()))
        }
    };
    if is_for_backups && expected == Expected::Repository && finding.code == ABSENT {
        return Some(finding.remedy("mount its disk, or run `tessera backup --start-again` if that is a new one"));
    }
    Some(finding.remedy("check its disk or file server, mount it, and restart the node if this warning stays"))
}

fn inspect(path: &Path, expected: Expected) -> io::Result<Option<Finding>> {
    shares::check_mounted(path)?;
    let existing = path.parent().filter(|_| expected == Expected::Parent && !path.exists()).unwrap_or(path);
    shares::probe(existing)?;
    existing.read_dir()?;
    if expected == Expected::Repository && !holds_repository(path) {
        return Ok(Some(Finding::warning(ABSENT, message!("the data in {} has disappeared", path.display()))));
    }
    // A share that was mounted by hand is not in `/etc/fstab`.
    let is_for_mounts = ["/mnt", "/media"].iter().any(|it| path.starts_with(it));
    let is_local = is_for_mounts && existing.metadata()?.dev() == Path::new("/").metadata()?.dev();
    Ok(is_local.then(|| Finding::warning(LOCAL, message!("the folder {} is on the system disk", path.display()))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_may_be_missing_only_before_its_first_use() {
        let scratch = tempfile::tempdir().expect("a folder");
        for (name, expected, is_absent) in [
            ("a", Expected::Parent, false),
            ("a/b", Expected::Parent, true),
            ("a", Expected::Folder, true),
            ("", Expected::Folder, false),
            ("", Expected::Repository, true),
        ] {
            let found = check(&Folder { path: scratch.path().join(name), expected, is_for_backups: false });
            assert_eq!(found.is_some_and(|it| it.code == "folder.absent"), is_absent, "{name}");
        }
    }
}

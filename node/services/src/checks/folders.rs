//! Finds the configured folders that hang, are absent or are not mounted.

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::shares::{self, SHORT};
use tessera_member::backup::repository::holds_repository;
use tessera_member::backup::schedule;
use tessera_member::off_site;
use tessera_site::finding::Finding;
use tessera_site::message;

#[derive(Clone, Copy, PartialEq)]
enum Expected {
    /// The node creates the folder at its first use.
    Parent,
    Folder,
    Repository,
}

pub fn findings(config: &Config, home: &Home) -> Vec<Finding> {
    let expected = |was_used: bool| if was_used { Expected::Repository } else { Expected::Parent };
    let last = schedule::state(home).directory;
    let backup = config.backup.iter().map(|it| (&it.to, expected(last.as_ref() == Some(&it.to))));
    let copies = config.off_site.iter();
    let copies =
        copies.filter_map(|it| Some((it.directory.as_ref()?, expected(off_site::copied_ms(home, it).is_some()))));
    let all = backup.chain(copies).chain(config.watched_folder.iter().map(|it| (&it.path, Expected::Folder)));
    std::thread::scope(|scope| {
        let checks = Vec::from_iter(all.map(|(path, expected)| scope.spawn(move || check(path, expected))));
        checks.into_iter().filter_map(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

fn check(path: &Path, expected: Expected) -> Option<Finding> {
    let finding = match shares::run(path, SHORT, move |path| inspect(path, expected)) {
        Ok(Ok(finding)) => finding?,
        Err(error) | Ok(Err(error)) if error.kind() == ErrorKind::TimedOut => {
            Finding::warning("folder.hanging", message!("the folder {} does not respond", path.display()))
        }
        Err(error) | Ok(Err(error)) => {
            Finding::warning("folder.absent", message!("the folder {} is unavailable ({error})", path.display()))
        }
    };
    Some(finding.remedy("check its disk or file server, mount it, and restart the node if this warning stays"))
}

fn inspect(path: &Path, expected: Expected) -> io::Result<Option<Finding>> {
    shares::check_mounted(path)?;
    let existing = path.parent().filter(|_| expected == Expected::Parent && !path.exists()).unwrap_or(path);
    shares::probe(existing)?;
    existing.read_dir()?;
    if expected == Expected::Repository && !holds_repository(path) {
        return Ok(Some(Finding::warning("folder.absent", message!("the data in {} has disappeared", path.display()))));
    }
    // A share that was mounted by hand is not in `/etc/fstab`.
    let is_for_mounts = ["/mnt", "/media"].iter().any(|it| path.starts_with(it));
    let is_local = is_for_mounts && existing.metadata()?.dev() == Path::new("/").metadata()?.dev();
    Ok(is_local
        .then(|| Finding::warning("folder.local", message!("the folder {} is on the system disk", path.display()))))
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
            let found = check(&scratch.path().join(name), expected);
            assert_eq!(found.is_some_and(|it| it.code == "folder.absent"), is_absent, "{name}");
        }
    }
}

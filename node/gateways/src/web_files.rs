//! The console, the viewer and the manual, in `share/tessera` beside the program's `bin`, and `tessera install-web`.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail, ensure};
use tessera_base::say::tell;
use tessera_site::message;

const SHARE: &str = "share/tessera";
const CONSOLE: &str = "console";
const VIEWER: &str = "viewer";
const MANUAL: &str = "manual";
/// In a checkout: builds them into a directory.
const BUILD_SCRIPT: &str = "packaging/web.sh";

fn share() -> Option<PathBuf> {
    Some(std::env::current_exe().ok()?.ancestors().nth(2)?.join(SHARE))
}

fn installed(name: &str) -> Option<PathBuf> {
    share().map(|share| share.join(name)).filter(|folder| folder.join("index.html").is_file())
}

/// A test keeps this file equal to what the API generates.
pub const API_DESCRIPTION: &str = include_str!("../../../docs/reference/openapi.json");

pub fn console() -> Option<PathBuf> {
    installed(CONSOLE)
}

pub fn viewer() -> Option<PathBuf> {
    installed(VIEWER)
}

/// `make demo` sets the variable, because its program is not installed.
pub(crate) fn manual() -> Option<PathBuf> {
    std::env::var_os("TESSERA_MANUAL_DIR").map(PathBuf::from).or_else(|| installed(MANUAL))
}

/// Whether a console was built against this program's API. It carries the description that it was built with.
pub fn console_fits(folder: &Path) -> bool {
    let built_with = fs::read_to_string(folder.join("openapi.json")).unwrap_or_default();
    API_DESCRIPTION.trim_end() == built_with.trim_end()
}

pub fn install(from: Option<PathBuf>) -> anyhow::Result<()> {
    let share = share().context("cannot find where this program is installed")?;
    let from = from.map_or_else(own_checkout, Ok)?;
    install_into(&share, &from)?;
    tell!("Installed the console and the viewer in {}. Restart running nodes to serve them.", share.display());
    Ok(())
}

/// The sources of this program, which `cargo install` keeps. On another machine, anybody may have created that path.
fn own_checkout() -> anyhow::Result<PathBuf> {
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).context("the crate is in a workspace")?;
    let user = rustix::process::geteuid().as_raw();
    let is_trusted = |path: &Path| path.symlink_metadata().is_ok_and(|found| [0, user].contains(&found.uid()));
    ensure!(
        checkout.join(BUILD_SCRIPT).ancestors().all(is_trusted),
        "the sources of this program are not on this machine: name a release tarball, a .deb or a checkout"
    );
    Ok(checkout.to_owned())
}

fn install_into(share: &Path, from: &Path) -> anyhow::Result<()> {
    // On the same file system, so that a failure leaves the installed files as they are.
    let work = fs::create_dir_all(share).and_then(|()| tempfile::tempdir_in(share)).with_context(|| {
        message!("cannot write to {}; run this command as the user who installed the program", share.display())
    })?;
    let unpacked = unpack(from, work.path())?;
    for name in [CONSOLE, VIEWER] {
        let is_there = unpacked.join(name).join("index.html").is_file();
        ensure!(is_there, message!("{} has no {name}: use a tarball or a .deb from `make package`", from.display()));
    }
    ensure!(
        console_fits(&unpacked.join(CONSOLE)),
        message!(
            "the console in {} is for another version of Tessera: use the version that this program was built from",
            from.display()
        )
    );
    // A checkout on a machine without Python builds no manual.
    for name in [CONSOLE, VIEWER, MANUAL].into_iter().filter(|name| unpacked.join(name).is_dir()) {
        let target = share.join(name);
        let failed = || message!("cannot replace {}", target.display());
        if target.exists() {
            fs::rename(&target, work.path().join(format!("old-{name}"))).with_context(failed)?;
        }
        fs::rename(unpacked.join(name), &target).with_context(failed)?;
    }
    Ok(())
}

/// Returns the directory below `work` that holds the folders.
fn unpack(from: &Path, work: &Path) -> anyhow::Result<PathBuf> {
    let from = fs::canonicalize(from).with_context(|| from.display().to_string())?;
    if from.join(BUILD_SCRIPT).is_file() {
        tell!("Building the console and fetching the viewer with npm, in {}", from.display());
        run(Command::new(from.join(BUILD_SCRIPT)).arg(work))?;
        Ok(work.to_owned())
    } else if from.is_dir() {
        bail!(message!("{} is not a checkout of Tessera: name a checkout, a release tarball or a .deb", from.display()))
    } else if from.extension().is_some_and(|extension| extension == "deb") {
        run(Command::new("dpkg-deb").arg("--extract").arg(&from).arg(work))?;
        Ok(work.join("usr").join(SHARE))
    } else {
        run(Command::new("tar")
            .args(["--no-same-owner", "--strip-components=1", "-xf"])
            .arg(&from)
            .arg("-C")
            .arg(work))?;
        Ok(work.join(SHARE))
    }
}

fn run(command: &mut Command) -> anyhow::Result<()> {
    let program = command.get_program().display().to_string();
    let status = command.status().with_context(|| message!("cannot run {program}"))?;
    ensure!(status.success(), message!("{program} failed ({status}); nothing was installed"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_tarball_of_this_version_replaces_the_installed_files() {
        let folder = tempfile::tempdir().expect("a directory");
        let (share, own) = (folder.path().join("installed"), API_DESCRIPTION.trim_end().to_owned());
        for (version, description, names, expected, installed) in [
            ("1", own.as_str(), &[CONSOLE, VIEWER, MANUAL][..], "", "1"),
            ("2", "{}", &[CONSOLE, VIEWER][..], "another version", "1"),
            ("3", own.as_str(), &[CONSOLE][..], "has no viewer", "1"),
            ("4", own.as_str(), &[CONSOLE, VIEWER][..], "", "4"),
        ] {
            for part in names.iter().map(|name| folder.path().join(version).join(SHARE).join(name)) {
                fs::create_dir_all(&part).expect("created");
                fs::write(part.join("index.html"), version).expect("written");
                fs::write(part.join("openapi.json"), description).expect("written");
            }
            run(Command::new("tar").current_dir(folder.path()).args(["-czf", "t.tar.gz", version])).expect("packed");
            let said = install_into(&share, &folder.path().join("t.tar.gz")).err().map(|error| error.to_string());
            assert!(said.as_ref().map_or(expected.is_empty(), |said| said.contains(expected)), "{version}: {said:?}");
            assert_eq!(fs::read_to_string(share.join("console/index.html")).expect("installed"), installed);
            assert_eq!(fs::read_dir(&share).expect("listed").count(), 3, "nothing is left behind");
        }
    }
}

//! Gives one finding for a disk or share that has failed, however many checks notice it.

use std::path::{Path, PathBuf};

use tessera_api::off_site::OffSiteStatus;
use tessera_archive::cold::Cold;
use tessera_base::config::Config;
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;

use super::{Probe, Report, folders};

/// The findings that only say what follows from an outage of the copies.
const CONSEQUENCES: [&str; 2] = ["records.uncopied", "takeover.unchecked"];

struct AbsentFolder {
    path: PathBuf,
    says: Message,
    is_for_backups: bool,
}

pub struct Outages {
    /// The backups' folder if it is away, and then the folders that hang. Their findings stand for everything inside.
    absent: Vec<AbsentFolder>,
    /// The copies whose own failure is the finding.
    failing: Vec<OffSiteStatus>,
}

fn absent(config: &Config, probe: &Probe) -> Option<AbsentFolder> {
    let path = probe.folder.clone()?;
    let is_for_backups = config.backup.as_ref().is_some_and(|backup| backup.to == path);
    let is_cause = |code: &str| code == folders::HANGING || (is_for_backups && code != folders::LOCAL);
    let (_, finding) = probe.last().findings.into_iter().find(|(_, finding)| is_cause(finding.code))?;
    Some(AbsentFolder { path, says: finding.message, is_for_backups })
}

fn directory(copy: &OffSiteStatus) -> Option<&Path> {
    (copy.kind == "directory").then(|| Path::new(&copy.location))
}

impl Outages {
    pub fn of<'p>(config: &Config, probes: impl Iterator<Item = &'p Probe>, copies: &[OffSiteStatus]) -> Self {
        let mut absent = Vec::from_iter(probes.filter_map(|probe| absent(config, probe)));
        absent.sort_by_key(|folder| !folder.is_for_backups);
        let mut outages = Self { absent, failing: Vec::new() };
        let failing = copies.iter().filter(|copy| copy.failure.is_some() && !outages.covers_copy(copy));
        outages.failing = failing.cloned().collect();
        outages
    }

    pub fn are_backups_away(&self) -> bool {
        self.absent.iter().any(|folder| folder.is_for_backups)
    }

    fn around(&self, path: &Path) -> Option<&AbsentFolder> {
        self.absent.iter().find(|folder| path.starts_with(&folder.path))
    }

    /// Whether the finding about a folder explains this copy's.
    pub fn covers_copy(&self, copy: &OffSiteStatus) -> bool {
        directory(copy).is_some_and(|path| self.around(path).is_some())
    }

    /// Whether another finding explains this probe's.
    pub fn covers_probe(&self, probe: &Probe) -> bool {
        let Some(folder) = &probe.folder else { return false };
        let is_inside = self.around(folder).is_some_and(|around| around.path != *folder);
        is_inside || self.failing.iter().any(|copy| directory(copy) == Some(folder))
    }

    pub fn is_down(&self, copy: &OffSiteStatus) -> bool {
        copy.failure.is_some() || self.covers_copy(copy)
    }

    /// Moves what follows from an outage into the finding about its cause.
    pub fn fold_consequences(&self, all: &mut Report, copies: &[OffSiteStatus], cold: &Cold) {
        let is_every_copy_down = copies.iter().all(|copy| self.is_down(copy));
        let causes = copies.iter().filter_map(|copy| Some((copy, self.cause(copy)?)));
        let mut added = Vec::new();
        for (copy, cause) in causes {
            if !all.findings.iter().any(|(_, finding)| finding.message == cause) {
                continue;
            }
            let unreadable = tessera_archive::internal::read_warning(cold, &copy.name);
            all.findings.retain(|(_, finding)| Some(&finding.message) != unreadable.as_ref());
            let follows = |finding: &Finding| is_every_copy_down && CONSEQUENCES.contains(&finding.code);
            let removed = all.findings.extract_if(.., |(_, finding)| follows(finding));
            let mut consequences = Vec::from_iter(removed.map(|(_, finding)| finding.message));
            if unreadable.is_some() {
                consequences.push(message!("evicted images cannot be read from the continuous copy {}", copy.name));
            }
            added.push((cause, consequences));
        }
        for (_, finding) in &mut all.findings {
            let own = added.iter().filter(|(cause, _)| *cause == finding.message);
            let consequences = Vec::from_iter(own.flat_map(|(_, consequences)| consequences));
            if !consequences.is_empty() {
                finding.message = Message::join(consequences.into_iter().chain([&finding.message]), "; ");
            }
        }
    }

    /// The text of the finding that says why this copy is down.
    fn cause(&self, copy: &OffSiteStatus) -> Option<Message> {
        if let Some(folder) = directory(copy).and_then(|path| self.around(path)) {
            return Some(folder.says.clone());
        }
        copy.failure.as_ref()?;
        tessera_member::internal::copy_warnings(copy).into_iter().next()
    }
}

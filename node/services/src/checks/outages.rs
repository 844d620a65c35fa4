//! Gives one finding for a disk or share that has failed, however many checks notice it.

use std::path::{Path, PathBuf};

use tessera_api::off_site::OffSiteStatus;
use tessera_base::config::Config;
use tessera_site::finding::Finding;
use tessera_site::text::Message;

use super::{Probe, Report, folders};

/// The findings that only say what follows from an outage of the copies.
const CONSEQUENCES: [&str; 2] = ["records.uncopied", "takeover.unchecked"];

struct AbsentFolder {
    path: PathBuf,
    says: Message,
}

pub struct Outages {
    /// The backups' folder, if it is away. Its finding stands for everything inside.
    backups: Option<AbsentFolder>,
    /// The copies whose own failure is the finding.
    failing: Vec<OffSiteStatus>,
}

fn absent(probe: &Probe) -> Option<AbsentFolder> {
    let (_, finding) = probe.last().findings.into_iter().find(|(_, finding)| finding.code != folders::LOCAL)?;
    Some(AbsentFolder { path: probe.folder.clone()?, says: finding.message })
}

fn directory(copy: &OffSiteStatus) -> Option<&Path> {
    (copy.kind == "directory").then(|| Path::new(&copy.location))
}

impl Outages {
    pub fn of<'p>(config: &Config, mut probes: impl Iterator<Item = &'p Probe>, copies: &[OffSiteStatus]) -> Self {
        let configured = config.backup.as_ref().map(|backup| &backup.to);
        let backups =
            probes.find(|probe| probe.folder.is_some() && probe.folder.as_ref() == configured).and_then(absent);
        let mut outages = Self { backups, failing: Vec::new() };
        let failing = copies.iter().filter(|copy| copy.failure.is_some() && !outages.covers_copy(copy));
        outages.failing = failing.cloned().collect();
        outages
    }

    pub fn are_backups_away(&self) -> bool {
        self.backups.is_some()
    }

    /// Whether the finding about the backups' folder explains this copy's.
    pub fn covers_copy(&self, copy: &OffSiteStatus) -> bool {
        directory(copy).zip(self.backups.as_ref()).is_some_and(|(copy, backups)| copy.starts_with(&backups.path))
    }

    /// Whether another finding explains this probe's.
    pub fn covers_probe(&self, probe: &Probe) -> bool {
        let Some(folder) = &probe.folder else { return false };
        let is_inside =
            self.backups.as_ref().is_some_and(|AbsentFolder { path, .. }| folder != path && folder.starts_with(path));
        is_inside || self.failing.iter().any(|copy| directory(copy) == Some(folder))
    }

    pub fn is_down(&self, copy: &OffSiteStatus) -> bool {
        copy.failure.is_some() || self.covers_copy(copy)
    }

    /// Moves what follows from an outage of all copies into the finding about its cause.
    pub fn fold_consequences(&self, all: &mut Report, copies: &[OffSiteStatus]) {
        let Some(cause) = self.cause(copies) else { return };
        let is_cause = |finding: &Finding| finding.message == cause;
        if !all.findings.iter().any(|(_, finding)| is_cause(finding)) {
            return;
        }
        let removed = all.findings.extract_if(.., |(_, finding)| CONSEQUENCES.contains(&finding.code));
        let consequences = Vec::from_iter(removed.map(|(_, finding)| finding.message));
        if let Some((_, cause)) = all.findings.iter_mut().find(|(_, finding)| is_cause(finding)) {
            cause.message = Message::join(consequences.iter().chain([&cause.message]), "; ");
        }
    }

    fn cause(&self, copies: &[OffSiteStatus]) -> Option<Message> {
        if copies.is_empty() || !copies.iter().all(|copy| self.is_down(copy)) {
            return None;
        }
        match self.failing.first() {
            Some(copy) => tessera_member::internal::copy_warnings(copy).into_iter().next(),
            None => self.backups.as_ref().map(|backups| backups.says.clone()),
        }
    }
}

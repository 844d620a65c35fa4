//! Looks for every backup and copy of a node, and finds out how far each reaches. It changes none of them.

use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use tessera_base::config::Config;
use tessera_base::home::{Home, Secrets};
use tessera_base::say;
use tessera_base::shares::LONG;
use tessera_base::time::{beijing, beijing_text, rfc3339};
use tessera_site::message;
use tessera_site::text::Message;

use super::Restoration;
use super::settings::{Scratch, is_unusable};
use super::sources::{self, OWNER, Reach, Source, open_copy, unusable};
use crate::backup::download::Pace;
use crate::backup::jobs::time_of;
use crate::backup::repository::{Passphrase, Repository, SNAPSHOTS, names_in};
use crate::backup::source::resolve;
use crate::backup::store::explain_refusal;
use crate::backup_state::{holds_backups_of, owner};
use crate::off_site::sheet::id_in_copies;

/// How long a source has to answer before it counts as unreachable.
#[derive(Clone, Copy)]
pub struct SourceTimeout(Duration);

impl SourceTimeout {
    /// Doctors are waiting, and the standby has nearly everything.
    pub const PROMOTION: Self = Self(Duration::from_secs(8));
    pub const RESTORE: Self = Self(Duration::from_secs(30));
}

/// A dead share or host may never answer, so the thread is abandoned when its result is.
pub(crate) fn detached<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> mpsc::Receiver<T> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || drop(sender.send(work())));
    receiver
}

/// Opens a directory of backups.
pub fn backup_source(directory: &Path, passphrase_file: Option<&Path>) -> anyhow::Result<Source> {
    let directory = std::path::absolute(directory)?;
    let passphrase = passphrase_file.map(Passphrase::read).transpose()?;
    let mut source = Source::new(directory.display().to_string(), Repository::open(&directory, passphrase.as_ref())?);
    source.passphrase_file = passphrase_file.map(std::path::absolute).transpose()?;
    Ok(source)
}

pub fn newest_intact(source: &Source) -> anyhow::Result<String> {
    sources::newest(&source.download(&Pace::default()), None)
}

/// One place in which the node's data should be.
pub(super) struct Found {
    pub name: String,
    pub is_backup: bool,
    /// A copy that opens has restrictions even if no snapshot of it is usable.
    pub source: Option<Source>,
    /// The directory of this node's backups. Its restrictions need no passphrase.
    pub journal: Option<PathBuf>,
    pub reach: anyhow::Result<Reach>,
    /// The time of the newest backup, in RFC 3339, if only its passphrase is missing.
    locked_until: Option<String>,
}

impl Found {
    fn unreachable(name: String, is_backup: bool, error: anyhow::Error) -> Self {
        Self { name, is_backup, source: None, journal: None, reach: Err(error), locked_until: None }
    }

    /// Its reach is not known yet.
    fn opened(source: Source) -> Self {
        let journal = source.repository.directory().map(Path::to_owned);
        let unknown = Self::unreachable(source.name.clone(), source.is_backup(), silent());
        Self { source: Some(source), journal, ..unknown }
    }

    pub fn usable(&self) -> Option<(&Source, Reach)> {
        self.source.as_ref().zip(self.reach.as_ref().ok().copied())
    }

    pub fn title(&self) -> Message {
        match self.is_backup {
            true => message!("the backups in {}", self.name),
            false => message!("the continuous copy {}", self.name),
        }
    }

    pub fn failure(&self, error: &anyhow::Error) -> Message {
        match (&self.locked_until, self.is_backup) {
            (Some(until), _) => {
                message!(
                    "The backups in {} reach {}, but are locked: {}",
                    self.name,
                    beijing_text(until),
                    say::coded(error)
                )
            }
            (None, true) => {
                message!("The backups in {} may hold newer data, but cannot be used: {}", self.name, say::coded(error))
            }
            (None, false) => unusable(&self.name, error),
        }
    }
}

fn silent() -> anyhow::Error {
    anyhow::Error::msg(message!("it does not answer; check its file server and the network"))
}

/// Looks in the first of the `places` that has this node's backups. It hangs if a share does.
fn find_backups(places: &[PathBuf], site_key: &[u8; 32], passphrase_file: Option<&Path>) -> Found {
    let Some(directory) = places.iter().find(|place| holds_backups_of(place, &owner(site_key))) else {
        let configured = &places[0];
        let error = match names_in(configured) {
            Err(error) => explain_refusal(error, configured),
            Ok(_) => anyhow::Error::msg(message!("they are not there; mount their disk at that path")),
        };
        return Found::unreachable(configured.display().to_string(), true, error);
    };
    match backup_source(directory, passphrase_file) {
        Ok(source) => Found::opened(source),
        Err(error) => {
            let newest =
                names_in(&directory.join(SNAPSHOTS)).unwrap_or_default().iter().rev().find_map(|name| time_of(name));
            let locked_until = newest.filter(|_| Repository::has_passphrase(directory));
            let unopened = Found::unreachable(directory.display().to_string(), true, error);
            Found { journal: Some(directory.clone()), locked_until, ..unopened }
        }
    }
}

/// All that is known of a node's sources.
pub struct Survey {
    /// The source that the command named comes first.
    pub(super) found: Vec<Found>,
    /// They open a backup whose key file is lost.
    pub(super) secrets: Option<Secrets>,
    pub config: Option<Config>,
    /// Why no other source is known, if the settings that name them cannot be read.
    unread_settings: Option<Message>,
    timeout: SourceTimeout,
    /// Takes the place of the configured one.
    passphrase_file: Option<PathBuf>,
    /// Further directories that may hold the backups.
    places: Vec<PathBuf>,
}

impl Survey {
    pub fn new(timeout: SourceTimeout, passphrase_file: Option<PathBuf>, places: Vec<PathBuf>) -> Self {
        Self { found: Vec::new(), secrets: None, config: None, unread_settings: None, timeout, passphrase_file, places }
    }

    /// Of sources that are already open. The first is read whatever it says of its reach.
    pub(super) fn of_sources(first: &Source, others: &[Source]) -> Self {
        let mut survey = Self::new(SourceTimeout::RESTORE, None, Vec::new());
        let unlimited = Reach { until_ms: u64::MAX, changed_ms: u64::MAX };
        survey.found.push(Found { reach: Ok(unlimited), ..Found::opened(first.clone()) });
        for other in others.iter().filter(|other| other.owner() == first.owner()) {
            survey.found.push(Found { reach: other.reach(), ..Found::opened(other.clone()) });
        }
        survey
    }

    /// Begins with the source that a restore names, and adds those that its `chosen` or newest snapshot names.
    pub fn enter(&mut self, entrance: &Source, chosen: Option<&str>, restoration: &Restoration) -> anyhow::Result<()> {
        self.places.extend(entrance.repository.directory().map(Path::to_owned));
        self.places.extend(entrance.moved_to.as_deref().and_then(Path::parent).map(Path::to_owned));
        self.found.push(Found { reach: Ok(entrance.reach()?), ..Found::opened(entrance.clone()) });
        let scratch = Scratch::inside(&restoration.home)?;
        let config = match scratch.unpack(entrance, chosen) {
            Err(error) if is_unusable(&error) => {
                self.unread_settings =
                    Some(message!("Cannot look for newer continuous copies: {}", say::coded(&error)));
                return Ok(());
            }
            unpacked => unpacked?,
        };
        self.config = Some(config.clone());
        self.add_configured(&scratch.home, &config)?;
        for source in self.found.iter_mut().filter_map(|found| found.source.as_mut()) {
            source.passphrase_file = source.passphrase_file.as_deref().map(|path| scratch.final_path(path));
        }
        Ok(())
    }

    /// Adds the sources that a configuration names and that are not known yet. Returns whether one of them is usable.
    pub(super) fn add_configured(&mut self, home: &Home, config: &Config) -> anyhow::Result<bool> {
        self.add(home, config, Vec::new())
    }

    /// Like [`Self::add_configured`], after the sources that are `pending`. All are asked at once.
    pub(crate) fn add(&mut self, home: &Home, config: &Config, mut pending: Vec<Pending>) -> anyhow::Result<bool> {
        let secrets = home.load_secrets()?;
        let site_key = secrets.site.clone();
        self.secrets.get_or_insert(secrets);
        let config = Arc::new(config.clone());
        for copy in config.off_site.iter().cloned() {
            let is_known = self.found.iter().any(|found| found.name == copy.name)
                || pending.iter().any(|other| other.name == copy.name);
            if is_known {
                continue;
            }
            let name = copy.name.clone();
            let home = home.clone();
            let site_key = site_key.clone();
            let config = config.clone();
            let backups = self.places.first().cloned();
            pending.push(Pending::copy(&name, move || open_copy(&home, &site_key, &config, &copy, backups.as_deref())));
        }
        pending.extend(self.look_for_backups(&config, home, *site_key));

        let known = self.found.len();
        self.collect(pending);
        for source in self.found.iter_mut().filter_map(|found| found.source.as_mut()) {
            source.owner = Some(id_in_copies(&site_key, OWNER));
        }
        Ok(self.found[known..].iter().any(|found| found.usable().is_some()))
    }

    fn look_for_backups(&self, config: &Config, home: &Home, site_key: [u8; 32]) -> Option<Pending> {
        let configured = config.backup.as_ref();
        let known =
            Vec::from_iter(self.found.iter().filter(|found| found.is_backup).map(|found| PathBuf::from(&found.name)));
        let mut places = Vec::from_iter(configured.map(|backup| backup.to.clone()));
        if places.iter().any(|place| known.contains(place)) {
            return None;
        }
        places.extend(self.places.iter().cloned());
        let name = places.first()?.display().to_string();
        let of_config = configured.and_then(|backup| Some(home.root().join(backup.passphrase_file.as_ref()?)));
        let passphrase_file = self.passphrase_file.clone().or(of_config);
        let is_configured = configured.is_some();
        let answer = detached(move || {
            let found = find_backups(&places, &site_key, passphrase_file.as_deref());
            let is_known = known.iter().any(|other| resolve(other).ok() == resolve(Path::new(&found.name)).ok());
            Some(found).filter(|found| !is_known && (is_configured || found.journal.is_some()))
        });
        Some(Pending { name, is_backup: true, answer })
    }

    fn collect(&mut self, pending: Vec<Pending>) {
        let deadline = Instant::now() + self.timeout.0;
        let mut reading = Vec::new();
        for Pending { name, is_backup, answer } in pending {
            let answer = answer.recv_timeout(deadline.saturating_duration_since(Instant::now()));
            let Some(found) = answer.unwrap_or_else(|_| Some(Found::unreachable(name, is_backup, silent()))) else {
                continue;
            };
            let reach = found.source.clone().map(|source| detached(move || source.reach()));
            reading.push((found, reach));
        }
        for (mut found, reach) in reading {
            if let Some(Ok(reach)) = reach.map(|reach| reach.recv_timeout(LONG)) {
                found.reach = reach;
            }
            self.found.push(found);
        }
    }

    /// The copies through which a living node would answer.
    pub fn copies(&self) -> Vec<Source> {
        self.found.iter().filter(|found| !found.is_backup).filter_map(|found| found.source.clone()).collect()
    }

    /// How far each usable source reaches.
    pub fn reaches(&self) -> Vec<Message> {
        let line = |found: &Found| Some(message!("{}: up to {}", found.title(), beijing(found.usable()?.1.until_ms)));
        self.found.iter().filter_map(line).collect()
    }

    /// Each source that is unreachable or locked, and what opens it.
    pub fn failures(&self) -> Vec<Message> {
        let failures = self.found.iter().filter_map(|found| Some(found.failure(found.reach.as_ref().err()?)));
        self.unread_settings.iter().cloned().chain(failures).collect()
    }

    /// What only a locked source has. `held_until` is how far a standby has come, in RFC 3339.
    pub fn loss_without_passphrase(&self, held_until: &str) -> Option<Message> {
        let usable = self.found.iter().filter_map(|found| Some(rfc3339(found.usable()?.1.until_ms)));
        let usable_until = usable.chain([held_until.to_owned()]).max()?;
        let locked_until = self.found.iter().filter_map(|found| found.locked_until.as_ref()).max()?;
        (*locked_until > usable_until).then(|| {
            message!(
                "only the locked backups have the records from {} to {}",
                beijing_text(&usable_until),
                beijing_text(locked_until)
            )
        })
    }
}

/// A source that has been asked, and has not answered yet.
pub(crate) struct Pending {
    name: String,
    is_backup: bool,
    /// `None` if there is nothing new.
    answer: mpsc::Receiver<Option<Found>>,
}

impl Pending {
    pub fn copy(name: &str, open: impl FnOnce() -> anyhow::Result<Source> + Send + 'static) -> Self {
        let own_name = name.to_owned();
        let answer = detached(move || {
            Some(open().map_or_else(|error| Found::unreachable(own_name, false, error), Found::opened))
        });
        Self { name: name.to_owned(), is_backup: false, answer }
    }
}

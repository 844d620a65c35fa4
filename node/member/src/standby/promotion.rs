//! Looks for signs of the primary, and finishes the standby's restore.

use std::collections::BTreeSet;
use std::net::TcpStream;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use tessera_base::config::Config;
use tessera_base::config::address::Endpoint;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;

use super::folder::Folder;
use super::mailbox::{ANSWER, CHALLENGE, Mailbox};
use crate::off_site::fence::{self, Fence};
use crate::restoration::{Restoration, Source, other_copies};

/// How long the primary, or a copy, has to answer.
const ANSWER_TIME: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// After so many failures, the promotion goes on without the copy.
const ATTEMPTS: usize = 3;

/// A dead share or host may never answer, so the thread is abandoned when its result is.
fn detached<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> mpsc::Receiver<T> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || drop(sender.send(work())));
    receiver
}

/// The names and addresses under which users and other nodes know a node.
pub fn public_hosts(config: &Config) -> BTreeSet<String> {
    let announced = config.peer.announced().into_iter().chain(config.core_address());
    let announced =
        announced.filter_map(|it| Endpoint::parse(&it).ok()).filter(Endpoint::is_dialable).map(|it| it.host);
    announced.chain(config.http.hosts.iter().map(|it| it.trim_matches(['[', ']']).to_owned())).collect()
}

/// Where the primary receives images and serves its console.
fn ports(config: &Config) -> Vec<(String, u16)> {
    let listeners = [config.dicom.listen, config.dicom.tls_listen, config.http.listen].into_iter().flatten();
    let places = listeners.flat_map(|at| {
        let hosts = if at.ip().is_unspecified() { public_hosts(config) } else { [at.ip().to_string()].into() };
        hosts.into_iter().map(move |host| (host, at.port()))
    });
    places.collect()
}

fn answers_in_copy(folder: &Folder) -> anyhow::Result<bool> {
    let (settings, began, challenge) = (folder.settings()?, Instant::now(), rand::random::<u64>());
    let source = settings.open()?;
    let mailbox = Mailbox { repository: &source.repository, standby: &settings.name };
    mailbox.put(CHALLENGE, &challenge)?;
    while began.elapsed() < ANSWER_TIME {
        if mailbox.get::<u64>(ANSWER)? == Some(challenge) {
            return Ok(true);
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
    Ok(false)
}

/// How the primary shows that it runs. Blocks for some seconds, and compares no clocks.
pub fn sign_of_life(home: &Home) -> Option<Message> {
    let ((sender, signs), folder) = (mpsc::channel(), Folder::of(home));
    for (host, port) in Config::read(&home.config()).iter().flat_map(ports) {
        let (sender, sign) = (sender.clone(), message!("{host} accepts connections on port {port}"));
        std::thread::spawn(move || TcpStream::connect((host, port)).is_ok() && sender.send(sign).is_ok());
    }
    let sign = message!("it answers through the copy");
    std::thread::spawn(move || answers_in_copy(&folder).unwrap_or(false) && sender.send(sign).is_ok());
    signs.recv_timeout(ANSWER_TIME).ok()
}

/// Makes the directory a node's. `localise` adapts the primary's files to this machine. Repeatable after a kill.
pub fn finish(home: &Home, localise: fn(&Home) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let folder = Folder::of(home);
    if home.restoring().exists() {
        let with_copy = (0..ATTEMPTS).find_map(|_| {
            let warn =
                |error: &anyhow::Error| tracing::warn!(error = say::whole(error), "promotion failed; will retry");
            attempt(&folder, true, localise).inspect_err(warn).ok()
        });
        let outcome = with_copy.map_or_else(|| attempt(&folder, false, localise), Ok).map_err(|it| say::coded(&it));
        folder.record_outcome(&outcome)?;
        outcome.map_err(anyhow::Error::msg)?;
    }
    folder.retire()
}

/// The standby's own copy if it answers, followed by the others that have changes after `until_ms`.
fn sources(folder: &Folder, until_ms: u64) -> anyhow::Result<Vec<Source>> {
    let (settings, home, began) = (folder.settings()?, folder.home.clone(), Instant::now());
    let name = settings.sheet.name.clone();
    let is_newer = move |it: &Source| it.reach().is_ok_and(|it| it.changed_ms > until_ms);
    let others = detached(move || Vec::from_iter(other_copies(&home, &name).into_iter().filter(is_newer)));
    let answers = |it: &Source| fence::all(&it.repository).is_ok();
    let own = detached(move || settings.open().ok().filter(answers)).recv_timeout(ANSWER_TIME).ok().flatten();
    let others = others.recv_timeout(ANSWER_TIME.saturating_sub(began.elapsed())).unwrap_or_default();
    Ok(own.into_iter().chain(others).collect())
}

/// Fences the copy. A failing array may answer reads and never finish a write.
fn stop_primary(source: &Source) -> anyhow::Result<()> {
    let (fence, repository) = (Fence::provisional(&source.repository)?, source.repository.clone());
    detached(move || fence.write(&repository)).recv_timeout(ANSWER_TIME)?
}

fn attempt(
    folder: &Folder,
    reads_copy: bool,
    localise: fn(&Home) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Message>> {
    let (settings, mut restoration) = (folder.settings()?, Restoration::open(&folder.home)?);
    let until_ms = |it: &Restoration| it.position().map_or(0, |it| it.time_ms);
    let sources = if reads_copy { sources(folder, until_ms(&restoration))? } else { Vec::new() };
    if let Some((first, others)) = sources.split_first() {
        // First, so that a living primary acknowledges nothing behind the end that is read. The node fences again.
        if let Err(error) = stop_primary(first) {
            tracing::warn!(error = say::whole(&error), "cannot fence the copy before reading its end");
        }
        restoration.complete(first, others)?;
    }
    let until = beijing(until_ms(&restoration));
    let mut notes =
        vec![message!("This machine has every record from before {until}. Send later images and reports again.")];
    notes.extend(restoration.position().and_then(|it| it.gap).map(|it| it.message()));
    if sources.first().is_none_or(|it| it.name != settings.sheet.name) {
        notes.push(message!(
            "The copy {} could not be read, and may hold later records. Bring it back or set up a new one soon.",
            settings.sheet.name
        ));
    }
    localise(&folder.home)?;
    let finished = restoration.finish(sources.first())?;
    Ok(notes.into_iter().chain(finished.skipped.into_iter().map(Message::from)).chain(finished.notes).collect())
}

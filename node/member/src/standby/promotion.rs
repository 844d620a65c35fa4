//! Finishes the standby's restore, with the newest records that any source has.

use std::path::Path;

use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;

use super::folder::Folder;
pub use super::life::public_hosts;
use super::life::{self, ANSWER_TIME};
use crate::off_site::fence::{self, Fence};
use crate::off_site::sheet::Location;
use crate::restoration::choice::{Choice, recover};
use crate::restoration::survey::{Pending, SourceTimeout, Survey, detached};
use crate::restoration::{Restoration, Source};

/// After so many failures, the promotion goes on with what the standby has.
const ATTEMPTS: usize = 3;

/// How the primary shows that it runs. Blocks for some seconds, and compares no clocks.
pub fn sign_of_life(home: &Home) -> Option<Message> {
    let folder = Folder::of(home);
    let copy = detached(move || folder.settings()?.open()).recv_timeout(ANSWER_TIME).ok().and_then(Result::ok);
    life::sign_of_life(Config::read(&home.config()).ok().as_ref(), Vec::from_iter(copy))
}

/// Asks the standby's own copy, and the sources in the configuration that the promoted node gets. Blocks.
pub fn survey(home: &Home, config: &Config) -> anyhow::Result<Survey> {
    let settings = Folder::of(home).settings()?;
    let around_copy = match &settings.sheet.location {
        Location::Directory(directory) => directory.parent().map(Path::to_owned),
        _ => None,
    };
    let name = settings.sheet.name.clone();
    let own = Pending::copy(&name, move || settings.open().and_then(|copy| fence::all(&copy.repository).map(|_| copy)));
    let mut survey = Survey::new(SourceTimeout::PROMOTION, None, Vec::from_iter(around_copy));
    survey.add(home, config, vec![own])?;
    Ok(survey)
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

/// Fences a copy. A failing array may answer reads and never finish a write.
fn stop_primary(copy: &Source) -> anyhow::Result<()> {
    let fence = Fence::provisional(&copy.repository)?;
    let repository = copy.repository.clone();
    detached(move || fence.write(&repository)).recv_timeout(ANSWER_TIME)?
}

/// Without `reads_records`, the sources only add their restrictions, as far as they answer.
fn attempt(
    folder: &Folder,
    reads_records: bool,
    localise: fn(&Home) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Message>> {
    let home = &folder.home;
    let settings = folder.settings()?;
    let mut restoration = Restoration::open(home)?;
    if let Some(key_file) = settings.open_key_file(home)? {
        restoration.protect_with(key_file)?;
    }
    // This machine may reach the sources under other paths.
    localise(home)?;
    let survey = survey(home, &Config::read(&home.config())?)?;
    let copies = survey.copies();
    // First, so that a living primary acknowledges nothing behind the end that is read. The node fences again.
    if let Some(Err(error)) = copies.first().map(stop_primary) {
        tracing::warn!(error = say::whole(&error), "cannot fence the copy before reading its end");
    }
    let failures = survey.failures();
    recover(&mut restoration, survey, if reads_records { Choice::Newest } else { Choice::Held })?;

    let position = restoration.position();
    let until = beijing(position.map_or(0, |position| position.time_ms));
    let mut notes =
        vec![message!("This machine has every record from before {until}. Send later images and reports again.")];
    notes.extend(position.and_then(|position| position.gap).map(|gap| gap.message()));
    notes.extend(failures);
    notes.extend(settings.key_file.iter().map(|path| {
        message!("The next backups need this machine's key file {}. Keep a copy of it in a safe place.", path.display())
    }));
    if !reads_records {
        notes.push(message!(
            "The copy {} could not be read, and may hold later records. Bring it back or set up a new one soon.",
            settings.sheet.name
        ));
    }
    let source = restoration.source().cloned();
    restoration.open_keys()?;
    localise(home)?;
    let finished = restoration.finish(source.as_ref())?;
    Ok(notes.into_iter().chain(finished.skipped.into_iter().map(Message::from)).chain(finished.notes).collect())
}

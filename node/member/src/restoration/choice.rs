//! Takes the records from one source of a [`Survey`], and the restrictions from all.
//!
//! Records are never mixed: two sources may belong to different histories of the node.

use std::cmp::Reverse;

use tessera_base::config::Config;
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;

use super::state::Held;
use super::survey::{Found, Survey};
use super::{Reach, Restoration, Source};
use crate::backup::download::is_damage;
use crate::backup::target;

#[derive(Clone, Copy)]
pub enum Choice<'a> {
    Newest,
    /// The source that the command named, at this snapshot or its newest, as after ransomware.
    Entrance(Option<&'a str>),
    /// What a standby has, after its sources have failed while they were read.
    Held,
}

/// The one way in for a restore and a promotion. Afterwards the restoration can be finished.
pub fn recover(restoration: &mut Restoration, mut survey: Survey, choice: Choice) -> anyhow::Result<()> {
    restoration.notes.clear();
    match choice {
        Choice::Newest => restoration.take_newest_of_all(&mut survey)?,
        Choice::Entrance(snapshot) => restoration.take_entrance(&survey, snapshot)?,
        Choice::Held => {}
    }
    restoration.merge(survey, choice)
}

/// A backup that the operator restores by itself may be older than the node, and so stops no other machine.
pub fn set_takeover(restoration: &mut Restoration, takes_over: bool) {
    restoration.takes_over = takes_over;
}

/// Ends a restore that failed with `error`.
pub fn abandon(restoration: Restoration, error: &anyhow::Error) -> anyhow::Result<()> {
    restoration.abandon(is_damage(error))
}

/// Whether the finished directory needs none of its sources.
pub fn has_all_images(home: &tessera_base::home::Home) -> bool {
    crate::images::check_none_pending(home).is_ok()
}

/// Best first. Among those that have the last change, a copy goes before a backup, and then the survey's order decides.
fn ranked(survey: &Survey) -> Vec<(&Found, &Source, Reach)> {
    let usable = survey.found.iter().filter_map(|found| found.usable().map(|(source, reach)| (found, source, reach)));
    let mut all = Vec::from_iter(usable);
    let changed_ms = all.iter().map(|(_, _, reach)| reach.changed_ms).max().unwrap_or(0);
    all.sort_by_key(|(found, _, reach)| (Reverse(reach.until_ms.min(changed_ms)), found.is_backup));
    all
}

impl Restoration {
    fn until_ms(&self) -> u64 {
        self.state.held.as_ref().map_or(0, Held::until_ms)
    }

    /// The newest records may name sources that were set up after the first one ended.
    fn take_newest_of_all(&mut self, survey: &mut Survey) -> anyhow::Result<()> {
        self.take_newest(survey)?;
        let known = survey.found.len();
        // A standby has surveyed its own configuration, and a lost key file is dealt with later.
        let config = Config::read(&self.home.config()).ok().filter(|_| !target::is_standby(&self.home));
        if config.is_some_and(|config| survey.add_configured(&self.home, &config).unwrap_or(false)) {
            self.take_newest(survey)?;
        }
        self.notes
            .extend(survey.found[known..].iter().filter_map(|found| Some(found.failure(found.reach.as_ref().err()?))));
        self.notes.extend(self.substitution(survey));
        Ok(())
    }

    /// A damaged source is passed over. An outage is an error, because that source may still have the newest records.
    pub(super) fn take_newest(&mut self, survey: &Survey) -> anyhow::Result<()> {
        self.is_following = false;
        self.listed_at = None;
        let mut sources = ranked(survey);
        sources.sort_by_key(|(_, source, _)| !self.holds(source));
        // An earlier attempt's state counts only with its source. A standby has the images too.
        let mut has_records = self.state.held.is_some() && target::is_standby(&self.home);
        let mut damage = None;
        for (found, source, reach) in sources {
            if has_records && !self.holds(source) && !self.is_behind(reach) {
                continue;
            }
            match self.turn_to(source, has_records) {
                Ok(()) => has_records = true,
                Err(error) if is_damage(&error) => {
                    self.notes.push(found.failure(&error));
                    damage.get_or_insert(error);
                }
                Err(error) => return Err(error),
            }
        }
        damage.filter(|_| !has_records).map_or(Ok(()), Err)
    }

    fn is_behind(&self, reach: Reach) -> bool {
        let has_gap = self.position().is_some_and(|position| position.gap.is_some());
        reach.changed_ms > self.until_ms() || (has_gap && reach.until_ms > self.until_ms())
    }

    /// Reads the source to its end. With `keeps_more`, another source's state stays unless this one reaches further.
    fn turn_to(&mut self, source: &Source, keeps_more: bool) -> anyhow::Result<()> {
        if !keeps_more || self.holds(source) {
            return self.read(source, None, 0);
        }
        let gap = self.position().and_then(|position| position.gap);
        let was_current = self.is_current;
        let read = self.read(source, None, self.until_ms() + 1);
        match self.state.held.as_mut().filter(|held| held.copy == source.name) {
            Some(held) => gap.into_iter().for_each(|gap| held.inherit(gap)),
            None => self.is_current = was_current && read.is_ok(),
        }
        read
    }

    /// Says that the records are not from the source that the command named.
    fn substitution(&self, survey: &Survey) -> Option<Message> {
        let used = self.source.as_ref().filter(|source| self.holds(source))?;
        let entrance = survey.found.first().filter(|entrance| entrance.name != used.name)?;
        Some(match (entrance.is_backup, used.is_backup()) {
            (true, false) => {
                message!(
                    "The continuous copy {} is newer, and is restored instead. --only keeps to the backup.",
                    used.name
                )
            }
            (false, false) => message!("The copy {} reaches further than {}, and was used.", used.name, entrance.name),
            (_, true) => message!("The backups in {} reach further than {}, and were used.", used.name, entrance.name),
        })
    }

    fn take_entrance(&mut self, survey: &Survey, snapshot: Option<&str>) -> anyhow::Result<()> {
        let Some((entrance, _)) = survey.found.first().and_then(Found::usable) else { return Ok(()) };
        self.read(entrance, snapshot, 0)?;
        if let Some((found, _, reach)) = ranked(survey).into_iter().find(|(_, _, reach)| self.is_behind(*reach)) {
            self.notes.push(message!(
                "This gives up the records from {} to {}, which are in {}.",
                beijing(self.until_ms()),
                beijing(reach.until_ms),
                found.title()
            ));
        }
        Ok(())
    }

    /// Reads the restrictions of every copy, and notes what the finish needs of the other sources.
    pub(super) fn merge(&mut self, survey: Survey, choice: Choice) -> anyhow::Result<()> {
        let adds_images = !matches!(choice, Choice::Entrance(_));
        self.others.clear();
        self.journals.clear();
        let mut is_any_unused = false;
        for found in &survey.found {
            self.journals.extend(found.journal.clone());
            let is_held = found.source.as_ref().is_some_and(|source| self.holds(source));
            is_any_unused |= !is_held && found.usable().is_none_or(|(_, reach)| self.is_behind(reach));
            if let Some(copy) = found.source.as_ref().filter(|source| !source.is_backup()) {
                match self.read_journal(copy) {
                    // The operator is told that this copy is failing.
                    Err(_) if found.reach.is_err() || matches!(choice, Choice::Held) => {}
                    read => read?,
                }
            }
            if let Some((source, _)) = found.usable().filter(|_| adds_images && !is_held) {
                self.others.push(source.clone());
            }
        }
        if adds_images
            && is_any_unused
            && !target::is_standby(&self.home)
            && self.source.as_ref().is_some_and(Source::is_backup)
        {
            self.notes.push(message!(
                "This loses the records and images that only this node has stored since {}. If a continuous copy \
                 can be made available, do that and restore again before you start the node.",
                beijing(self.until_ms())
            ));
        }
        self.known_secrets = survey.secrets;
        Ok(())
    }
}

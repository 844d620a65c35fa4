//! Says in one line what a restore would bring back if the server died now.

mod disks;

use std::path::{Path, PathBuf};

use tessera_base::config::{Config, OffSiteConfig};
use tessera_base::home::Home;
use tessera_base::shares::{self, SHORT};
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;

use crate::backup::repository::holds_repository;
use crate::backup::{growth, jobs};
use crate::{backup_state, off_site};

/// The best of the node's backups and copies.
pub struct Restorable {
    pub until_ms: u64,
    pub source: Message,
    pub is_reachable: bool,
    /// False only if no source is known to be on another device.
    pub is_other_device: bool,
    pub read_back_ms: Option<u64>,
    /// Until the node's disk or the source's is full. `None` without a measured growth.
    pub days_of_room: Option<u64>,
}

/// What the node's own files say of a source.
struct Known {
    name: Message,
    directory: Option<PathBuf>,
    until_ms: u64,
    read_back_ms: Option<u64>,
    is_failing: bool,
}

struct Place {
    is_other_device: bool,
    free_bytes: u64,
}

fn of_copy(home: &Home, config: &OffSiteConfig) -> Option<Known> {
    let known = off_site::last_known(home, config);
    Some(Known {
        name: message!("the continuous copy {} ({})", config.name, config.location()),
        directory: config.directory.clone(),
        until_ms: known.copied_ms?,
        read_back_ms: known.checked_ms,
        is_failing: known.is_failing,
    })
}

fn of_backups(home: &Home) -> Option<Known> {
    let state = backup_state::state(home);
    let directory = state.directory?;
    Some(Known {
        name: message!("the backups in {}", directory.display()),
        directory: Some(directory),
        until_ms: state.last_success?.saturating_mul(1000),
        read_back_ms: jobs::last_drill_ms(home),
        is_failing: false,
    })
}

/// `None` if the directory does not answer, or has lost its data.
fn inspect(home: &Home, directory: &Path) -> Option<Place> {
    let own = disks::below(&home.pixels()).or_else(|_| disks::below(home.root())).ok()?;
    let look = move |directory: &Path| {
        let is_other_device = disks::below(directory).ok()?.is_disjoint(&own);
        let (_, free_bytes) = growth::used_and_free(directory).ok()?;
        holds_repository(directory).then_some(Place { is_other_device, free_bytes })
    };
    shares::run(directory, SHORT, look).ok()?
}

fn judge(home: &Home, config: &Config, known: Known) -> Restorable {
    let place = known.directory.as_ref().map(|directory| inspect(home, directory));
    let is_reachable = !known.is_failing && !matches!(place, Some(None));
    let place = place.flatten();
    let own_free = growth::used_and_free(&home.pixels()).map(|(_, free)| free).unwrap_or_default();
    let own_free = own_free.saturating_sub(config.archive.free_bytes_min);
    let free = place.as_ref().map_or(own_free, |place| place.free_bytes.min(own_free));
    Restorable {
        until_ms: known.until_ms,
        source: known.name,
        is_reachable,
        is_other_device: place.is_none_or(|place| place.is_other_device),
        read_back_ms: known.read_back_ms,
        days_of_room: growth::bytes_per_day(home).and_then(|per_day| free.checked_div(per_day)),
    }
}

/// A source that dies with the server counts only if there is no other.
fn best(all: impl IntoIterator<Item = Restorable>) -> Option<Restorable> {
    all.into_iter().max_by_key(|source| (source.is_other_device, source.is_reachable, source.until_ms))
}

/// `None` if nothing could be restored. It needs no running node, and blocks for the directories.
pub fn restorable(home: &Home, config: &Config) -> Option<Restorable> {
    let copies = config.off_site.iter().rev().filter_map(|copy| of_copy(home, copy));
    std::thread::scope(|scope| {
        let all = of_backups(home).into_iter().chain(copies);
        let looks = Vec::from_iter(all.map(|known| scope.spawn(move || judge(home, config, known))));
        best(looks.into_iter().filter_map(|look| look.join().ok()))
    })
}

impl Restorable {
    pub fn line(&self) -> Message {
        let device = match (self.is_reachable, self.is_other_device) {
            (false, _) => message!("which cannot be reached now"),
            (true, true) => message!("on another device"),
            (true, false) => message!("on the node's own disk"),
        };
        let read_back =
            self.read_back_ms.map_or(message!("never read back"), |at| message!("read back {}", beijing(at)));
        let room = self.days_of_room.map_or(message!("no growth measured"), |days| message!("room for {days} days"));
        message!("restorable up to {} from {}, {device}; {read_back}; {room}", beijing(self.until_ms), self.source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_source_that_outlasts_the_server_counts() {
        let source = |until_ms, is_reachable, is_other_device| Restorable {
            until_ms,
            source: Message::default(),
            is_reachable,
            is_other_device,
            read_back_ms: None,
            days_of_room: None,
        };
        for (case, sources, expected) in [
            ("both work", [source(1, true, true), source(2, true, true)], 2),
            ("the newer is away", [source(1, true, true), source(2, false, true)], 1),
            ("the newer is on the same disk", [source(1, true, true), source(2, true, false)], 1),
        ] {
            assert_eq!(best(sources).map(|source| source.until_ms), Some(expected), "{case}");
        }
    }
}

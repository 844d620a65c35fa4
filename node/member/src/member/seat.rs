//! Whether a core node may still use its seat: it may not when its directory is an old copy.
//!
//! Who votes or signs with a memory that is behind what it once said can break what the core agreed on, and would
//! stand accused of two histories. A copy is known by the watermark file: its place on the disk and the time of its
//! birth are written down in the archive when the seat is taken up, and no copying tool brings both along. What is
//! behind within one directory (a Raft log behind its watermark or behind the ledger) is found when Raft starts.
//!
//! The signing guard is part of that memory. A seat without it is lost too, for an empty guard would sign anything.
//!
//! A node without its seat goes on as a member: it follows the ledger, ingests, registers, finds, serves and fetches.
//! It does not come back to its seat by itself; that is a decision of the federation. Each epoch gives new seats: whoever had
//! one in the epoch before brings its signing guard along, and who comes into the core makes it before it agrees to that
//! ([`super::membership`]). In an epoch that a recovery begins ([`crate::recovery`]) whoever was there has it from then.
//!
//! A node that is alone in its federation keeps its seat: what was put back is then all there is.
//!
//! Not noticed here: a file system or virtual machine set back as a whole with the node in it. The leader's memory stops
//! such a node from confirming what it lost (`consensus`, `raft::admission`).

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

use anyhow::Context;
use serde::{Deserialize, Serialize};
use tessera_base::home::replace;
use tessera_base::locked;
use tessera_consensus::checkpoint::SigningGuard;
use tessera_consensus::kernel::membership::{Proposed, approved_at};
use tessera_consensus::kernel::rotation::is_takeover;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{Epoch, LedgerIndex, kernel};
use tessera_site::store::node_tables::seat_name;
use tessera_site::store::{Prefix, Vault};
use tessera_storage::engine::{Batch, Engine, wait_durable};

use super::claim::Replaced;
use crate::member::Member;

/// The file that is never copied: a small one that lives as long as the seat.
pub(super) const ANCHOR: &str = "watermark";

/// The certifier's memory of what it signed. It is made before the anchor: where that is, this was.
pub const GUARD: &str = "guard";

const PUT_BACK: &str = "the node's directory was restored from backup, or the Raft directory was lost";

const RECOVERING: &str = "it has made a recovery statement and waits for `tessera recovery begin`";

/// What the archive remembers of the seat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Record {
    Held(Birth),
    /// `knows`: whether the signing guard still says what this node signed.
    Lost {
        why: String,
        knows: bool,
    },
    /// Lost, but the operator declared this copy the only one, so it may take part in a recovery.
    Recovering(Birth),
}

/// What tells a file from its copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Birth {
    inode: u64,
    /// Nanoseconds since 1970; `None` where the file system keeps no time of birth.
    born: Option<u64>,
}

impl Birth {
    fn of(path: &Path) -> anyhow::Result<Option<Self>> {
        let metadata = match std::fs::metadata(path) {
            Ok(metadata) => metadata,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error).context(path.display().to_string()),
        };
        let born = metadata.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        let born = born.and_then(|since| u64::try_from(since.as_nanos()).ok());
        Ok(Some(Self { inode: metadata.ino(), born }))
    }
}

/// Why this node does not know any more what it signed in an epoch whose files lie in `directory`, if it is so.
pub fn forgotten(
    archive: &dyn Engine,
    vault: &Vault,
    epoch: Epoch,
    directory: &Path,
) -> anyhow::Result<Option<String>> {
    Ok(match vault.get(archive, Prefix::Voter, &seat_name(&epoch))? {
        Some(Record::Lost { why, knows: false }) => Some(why),
        Some(Record::Held(birth) | Record::Recovering(birth)) if Birth::of(&directory.join(ANCHOR))? != Some(birth) => {
            Some(PUT_BACK.to_owned())
        }
        Some(Record::Lost { .. } | Record::Held(_) | Record::Recovering(_)) | None => None,
    })
}

/// Lets a restored node end this epoch and vote in the next. It never votes in this one again.
pub fn admit_to_recovery(archive: &dyn Engine, vault: &Vault, epoch: Epoch, directory: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(directory)?;
    keep_seat(archive, vault, epoch, &Record::Recovering(anchor(directory)?))
}

/// Unbinds a seat from its files, so that this directory and all its copies count as restored. Returns whether the
/// node held the seat.
pub fn release_seat(archive: &dyn Engine, vault: &Vault, epoch: Epoch, directory: &Path) -> anyhow::Result<bool> {
    let (record, found) = (vault.get(archive, Prefix::Voter, &seat_name(&epoch))?, Birth::of(&directory.join(ANCHOR))?);
    if found.is_none() || record != found.map(Record::Held) {
        return Ok(false);
    }
    keep_seat(archive, vault, epoch, &Record::Held(Birth { inode: 0, born: None })).map(|()| true)
}

/// Binds a seat to the files in `directory`.
pub fn bind_seat(archive: &dyn Engine, vault: &Vault, epoch: Epoch, directory: &Path) -> anyhow::Result<()> {
    keep_seat(archive, vault, epoch, &Record::Held(anchor(directory)?))
}

/// Creates the anchor durably if it is missing, and identifies it.
fn anchor(directory: &Path) -> anyhow::Result<Birth> {
    let anchor = directory.join(ANCHOR);
    std::fs::File::options().append(true).create(true).open(&anchor)?.sync_all()?;
    std::fs::File::open(directory)?.sync_all()?;
    Birth::of(&anchor)?.context("the watermark was just created")
}

/// Gives a seat up for good, with its signing guard intact, and remembers why.
pub fn give_up_seat(archive: &dyn Engine, vault: &Vault, epoch: Epoch, why: &str) -> anyhow::Result<()> {
    keep_seat(archive, vault, epoch, &Record::Lost { why: why.to_owned(), knows: true })
}

/// Gives a seat up for good when it is unknown whether the signing guard is current.
pub fn forfeit_seat(archive: &dyn Engine, vault: &Vault, epoch: Epoch, why: &str) -> anyhow::Result<()> {
    keep_seat(archive, vault, epoch, &Record::Lost { why: why.to_owned(), knows: false })
}

fn keep_seat(archive: &dyn Engine, vault: &Vault, epoch: Epoch, record: &Record) -> anyhow::Result<()> {
    let mut batch = Batch::new();
    vault.put(&mut batch, Prefix::Voter, &seat_name(&epoch), record);
    Ok(wait_durable(archive, archive.submit(batch)?)?)
}

impl Member {
    /// Takes up the seat whose files lie in `directory`; `false` when it is lost.
    pub fn take_seat(&self, directory: &Path) -> anyhow::Result<bool> {
        let engine = &**self.archive.engine();
        let epoch = self.replica.core()?.epoch();
        let record: Option<Record> = self.vault().get(engine, Prefix::Voter, &seat_name(&epoch))?;
        let anchor = directory.join(ANCHOR);
        let found = Birth::of(&anchor)?;
        let guarded = directory.join(GUARD).try_exists()?;
        match record {
            Some(Record::Lost { why, .. }) => {
                self.set_seat_lost(why);
                return Ok(false);
            }
            Some(Record::Recovering(_)) => {
                self.set_seat_lost(RECOVERING.to_owned());
                return Ok(false);
            }
            Some(Record::Held(birth)) if found == Some(birth) && guarded => return Ok(true),
            Some(Record::Held(birth)) if self.others_are_known()? => {
                self.lose_seat(
                    match found == Some(birth) {
                        true => "the signing guard is missing, so what this node has signed is unknown",
                        false => PUT_BACK,
                    },
                    false,
                )?;
                return Ok(false);
            }
            None if found.is_some() && !guarded && self.others_are_known()? => {
                self.lose_seat("the signing guard and the archive's voter record are both missing", false)?;
                return Ok(false);
            }
            None if !guarded && epoch > Epoch(0) => {
                self.lose_seat("this node was absent when the current epoch began", false)?;
                return Ok(false);
            }
            Some(Record::Held(_)) => {
                tracing::warn!(
                    "the directory was restored from backup; continuing, since no other node has this ledger"
                );
            }
            None => {}
        }
        self.make_seat(epoch, directory)?;
        Ok(true)
    }

    fn make_seat(&self, epoch: Epoch, directory: &Path) -> anyhow::Result<()> {
        let guard = directory.join(GUARD);
        if !guard.try_exists()? {
            replace(&guard, &SigningGuard::new().to_bytes(), 0o600)?;
        }
        // The file must be there, and known, before anything is confirmed that it has to remember.
        bind_seat(&**self.archive.engine(), self.vault(), epoch, directory)
    }

    /// Makes the seat that this node is to have in an epoch to come, before it agrees to that. So a copy from before, which
    /// knows nothing of what was signed in that epoch, is one that has no seat in it.
    pub fn prepare_seat(&self, epoch: Epoch, directory: &Path) -> anyhow::Result<()> {
        std::fs::create_dir_all(directory)?;
        self.make_seat(epoch, directory)
    }

    /// Whoever has a seat in the epoch before, and what it signed, has one in this one too.
    pub fn carry_seat_over(&self, before: Epoch, old: &Path, new: &Path) -> anyhow::Result<()> {
        let record: Option<Record> = self.vault().get(&**self.archive.engine(), Prefix::Voter, &seat_name(&before))?;
        let is_held = matches!(record, Some(Record::Held(birth)) if Birth::of(&old.join(ANCHOR))? == Some(birth));
        if is_held && !new.join(GUARD).try_exists()? {
            // The machine that asked for a new seat made its guard first.
            if let Some(approval) = self.approval_of_handover(before)?.filter(|it| is_takeover(&it.command.body)) {
                return Err(Replaced::record(&self.home, approval.time.0, None).into());
            }
            replace(&new.join(GUARD), &std::fs::read(old.join(GUARD))?, 0o600)?;
        }
        Ok(())
    }

    /// The entry with which this node approved the handover that ended an epoch.
    fn approval_of_handover(&self, ended: Epoch) -> anyhow::Result<Option<Leaf>> {
        let leaf = |index: Option<LedgerIndex>| -> anyhow::Result<Option<Leaf>> {
            let entry = index.map(|it| self.replica.kept_entry(it)).transpose()?.flatten();
            Ok(entry.map(|it| Leaf::from_bytes(&it.leaf)).transpose()?)
        };
        let end = kernel::epochs::end(self.replica.view(), ended)?.filter(|it| it.is_handover);
        let Some(last) = leaf(end.map(|it| it.entry))? else { return Ok(None) };
        leaf(approved_at(self.replica.view(), &self.node, &Proposed::from_bytes(&last.command.body.public)?)?)
    }

    /// Gives the seat up for good, and remembers why, and whether this node still knows what it signed; the first time counts.
    pub fn lose_seat(&self, why: &str, knows: bool) -> anyhow::Result<()> {
        let (engine, epoch) = (&**self.archive.engine(), self.replica.core()?.epoch());
        let why = match self.vault().get(engine, Prefix::Voter, &seat_name(&epoch))? {
            Some(Record::Lost { why, .. }) => why,
            Some(Record::Recovering(_)) => RECOVERING.to_owned(),
            Some(Record::Held(_)) | None => {
                keep_seat(engine, self.vault(), epoch, &Record::Lost { why: why.to_owned(), knows })?;
                why.to_owned()
            }
        };
        self.set_seat_lost(why);
        Ok(())
    }

    /// Why this core node has no seat any more.
    pub fn seat_lost(&self) -> Option<String> {
        locked(&self.seat_lost).clone()
    }

    fn set_seat_lost(&self, why: String) {
        tracing::error!(why, "this core node is no longer a voter: it runs as a member and neither votes nor signs");
        *locked(&self.seat_lost) = Some(why);
    }

    fn others_are_known(&self) -> anyhow::Result<bool> {
        Ok(kernel::nodes(self.replica.view())?.iter().any(|node| node.join.node_id() != self.node))
    }
}

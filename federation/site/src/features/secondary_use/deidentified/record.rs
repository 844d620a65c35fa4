//! The stored records of de-identified copies. They are postcard: append variants only.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::UserAssertion;

use super::{CopyKey, Group};
use crate::catalogue::StudyRecord;
use crate::catalogue::copies::Closed;
use crate::features::validity::Ground;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Usage {
    Research,
    Teaching,
}

/// A project or a teaching case. UIDs, pseudonyms and date shifts are consistent within it, and unrelated to another's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Set {
    pub usage: Usage,
    pub id: [u8; 16],
}

/// Why a copy is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The patient opted out or revoked the consent, or the rules or the contract no longer allow it.
    NotPermitted,
    /// The study was withdrawn, erased or deleted.
    Withdrawn,
    /// Its images or its patient changed, or the patient is in doubt.
    Corrected,
    /// Its set has ended, or no longer includes it.
    Ended,
    /// None of its objects could be released.
    Empty,
    /// Its holder was restored from a backup that lacks the delivery.
    Restored,
}

impl From<Closed> for Cause {
    fn from(why: Closed) -> Self {
        match why {
            Closed::Withdrawn => Self::Withdrawn,
            Closed::Moved | Closed::Unlinked | Closed::InDoubt | Closed::Revised => Self::Corrected,
            _ => Self::NotPermitted,
        }
    }
}

impl From<Cause> for Closed {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Withdrawn | Cause::Corrected => Self::Withdrawn,
            Cause::NotPermitted | Cause::Ended | Cause::Empty | Cause::Restored => Self::Restricted,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Making,
    /// Only the holder's reviewers see it.
    Held,
    Arriving,
    Ready,
    Closed(Cause),
}

/// A copy at its holder or at a recipient. It names neither the patient nor the original.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeidentifiedCopy {
    pub key: CopyKey,
    pub holder: SiteId,
    pub set: Set,
    /// For whom it was made or requested.
    pub user: UserAssertion,
    pub state: State,
    /// When it entered this state.
    pub since: UnixMillis,
    /// Tells it from an earlier, closed copy with the same UID.
    pub(super) run: [u8; 8],
    /// At a recipient: when the holder last allowed it, and the recipient's latest restore before that.
    pub(super) confirmed: UnixMillis,
    pub(super) restore: Option<UnixMillis>,
    /// The de-identified description. It stays after closing, if the copy was ever complete here.
    pub study: Option<StudyRecord>,
    /// Images that are unsupported, were withheld by the search for identifiers, or were excluded by the reviewer.
    /// For research, also the objects without pixels.
    pub left_out: u32,
    /// When and why it was last closed after a delivery. It stays if the copy arrives again.
    pub recall: Option<(UnixMillis, Cause)>,
}

impl DeidentifiedCopy {
    pub const fn is_closed(&self) -> bool {
        matches!(self.state, State::Closed(_))
    }

    pub fn is_at_holder(&self) -> bool {
        self.key.site == self.holder
    }
}

/// What only the holder knows of a copy. It is deleted when the copy closes.
#[derive(Clone, Serialize, Deserialize)]
pub struct Origin {
    /// The original's Study Instance UID.
    pub source: String,
    pub(super) grounds: Vec<Ground>,
    /// The first bytes of the hashes of the images that it is made of.
    pub(super) images: BTreeSet<[u8; 8]>,
    /// The hash of the study's record when they were last compared.
    pub(super) compared: [u8; 32],
    pub groups: Vec<Group>,
    /// The images among those left out in which a known value was found.
    pub withheld: u32,
    pub recipients: BTreeSet<SiteId>,
}

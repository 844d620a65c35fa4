//! The questions about looks at a working copy. They are postcard, on the wire and on disk: append variants only.
//!
//! Release 0.4 refuses both topics, which the sender takes for no answer. They therefore need no new protocol.

use serde::{Deserialize, Serialize};
use tessera_consensus::UnixMillis;
use tessera_consensus::wire::DecodeError;
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::Basis;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Topic;
use tessera_policy::{Role, Title, Uid, UserId};

use crate::features::provenance::{Cause, Position};

/// A [`Look`], which the holder answers with an [`Answer`].
pub(crate) const LOOK: Topic = Topic(42);
/// A [`Study`], which a requester answers with [`Reported`].
pub(crate) const LOOKS_REPORTED: Topic = Topic(43);

const NAME_CHARS_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LookKind {
    View,
    Report,
    /// A download, a disc, or a transfer to a device.
    Export,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Looker {
    SignedIn {
        user: UserId,
        role: Role,
        title: Option<Title>,
    },
    Device {
        name: String,
    },
    /// The operator, or a user of a node without accounts. The name is the request's own claim, and may be empty.
    Unverified {
        name: String,
    },
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Look {
    pub disclosure: DisclosureId,
    pub study: Uid,
    pub looker: Looker,
    pub kind: LookKind,
    /// What the looker's access rests on. `None` in an emergency, where the look never waits.
    pub basis: Option<Basis>,
    /// How long ago the look took place. `None` if it waits for the answer.
    pub delay_s: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer {
    Allowed,
    /// As in a recall.
    Refused {
        cause: Cause,
        only_for: Vec<Position>,
    },
    /// The look is recorded, but the holder gives no decision.
    Undecided,
}

/// One of the sender's own studies.
#[derive(Serialize, Deserialize)]
pub(super) struct Study(pub Uid);

#[derive(Serialize, Deserialize)]
pub(crate) struct Reported {
    /// From when the holder has had every look at the study. `None` while a report waits.
    pub(super) complete_since: Option<UnixMillis>,
}

/// A name as a [`Looker`] can carry it.
pub(super) fn wire_name(name: &str) -> String {
    name.trim().chars().filter(|character| !character.is_control()).take(NAME_CHARS_MAX).collect()
}

impl Looker {
    pub fn name(&self) -> &str {
        match self {
            Self::SignedIn { user, .. } => user.as_str(),
            Self::Device { name } | Self::Unverified { name } => name,
        }
    }
}

impl Format for Look {
    const WHAT: &'static str = "look";
    const BYTES_MAX: usize = 4 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        match &self.looker {
            Looker::Device { name } | Looker::Unverified { name }
                if name.chars().count() > NAME_CHARS_MAX || name.contains(char::is_control) =>
            {
                Self::invalid("name")
            }
            _ => Ok(()),
        }
    }
}

impl Format for Answer {
    const WHAT: &'static str = "answer to a look";
    const BYTES_MAX: usize = 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

impl Format for Study {
    const WHAT: &'static str = "study";
    const BYTES_MAX: usize = 128;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

impl Format for Reported {
    const WHAT: &'static str = "reported looks";
    const BYTES_MAX: usize = 16;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_of_a_look_and_its_answers_are_frozen() {
        let look = Look {
            disclosure: DisclosureId::from_bytes([7; 16]),
            study: Uid::parse("1.2").unwrap(),
            looker: Looker::Device { name: "CT".into() },
            kind: LookKind::Export,
            basis: Some(Basis::default()),
            delay_s: Some(5),
        };
        assert!(hex::encode(look.to_bytes()).ends_with("0707070703312e320102435402010000000105"));
        let refused = Answer::Refused { cause: Cause::Restricted, only_for: Vec::new() };
        let answers = [Answer::Allowed, refused, Answer::Undecided].map(|answer| hex::encode(answer.to_bytes()));
        assert_eq!(answers, ["00", "010600", "02"]);
    }
}

//! What sites say about de-identified copies. It names no original UID, and is postcard: append variants only.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_consensus::UnixMillis;
use tessera_consensus::wire::DecodeError;
use tessera_consensus::wire::bounded::at_most;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Topic;
use tessera_policy::{Uid, UserAssertion};

use super::{Cause, Omitted, Set};

/// A [`Question`], which is answered at once.
pub const COPY_QUESTION: Topic = Topic(30);
/// A [`Closure`].
pub const COPY_CLOSED: Topic = Topic(31);

/// A tenth of a second at 10 Mbit/s, so that no message waits long behind one.
pub const PIECE_BYTES: u64 = 128 << 10;
pub const LISTED_MAX: usize = 2_000;

#[derive(Serialize, Deserialize)]
pub struct Question {
    pub uid: Uid,
    pub set: Set,
    pub user: UserAssertion,
    pub wanted: Wanted,
}

#[derive(Serialize, Deserialize)]
pub enum Wanted {
    /// The objects from this position on.
    List(u32),
    Piece {
        series: Uid,
        instance: Uid,
        offset: u64,
    },
    /// Since protocol 4.
    Omitted,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Listed {
    pub series: Uid,
    pub instance: Uid,
    pub hash: [u8; 32],
    pub size: u64,
}

#[derive(Serialize, Deserialize)]
pub enum Answer {
    List {
        #[serde(deserialize_with = "at_most::<_, _, LISTED_MAX>")]
        objects: Vec<Listed>,
        left_out: u32,
    },
    Piece(ByteBuf),
    Closed(Cause),
    /// The holder's link has no room for the piece now.
    Busy,
    Omitted {
        /// `None` if an earlier release made the copy.
        counts: Option<Omitted>,
        same_person: Option<String>,
    },
}

#[derive(Serialize, Deserialize)]
pub struct Closure {
    pub uid: Uid,
    pub cause: Cause,
}

/// What a holder reports of a copy that is empty, or was recalled.
#[derive(Serialize, Deserialize)]
pub struct Loss {
    pub uid: Uid,
    pub is_empty: bool,
    pub left_out: u32,
    pub recall: Option<(UnixMillis, Cause)>,
}

/// Implements [`Format`] for messages whose types check all that there is to check.
macro_rules! formats {
    ($($name:ty: $what:literal),+) => {$(
        impl Format for $name {
            const WHAT: &'static str = $what;
            const BYTES_MAX: usize = 500 << 10;

            fn validate(&self) -> Result<(), DecodeError> {
                Ok(())
            }
        }
    )+};
}

formats!(Question: "copy question", Answer: "copy answer", Closure: "copy closure");

//! The messages of reconciliation. They are postcard, on the wire and on disk: append variants only.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::DecodeError;
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{MESSAGE_BYTES_MAX, Topic};

use crate::features::consultation::wire::Entry;
use crate::features::disclosure::Received;
use crate::features::messages::Parties;
use crate::features::peer_review::{Assignment, ReportScore};

/// A question that carries a [`NextPoint`]. Release 0.4 refuses it as malformed.
pub(crate) const POINT: Topic = Topic(46);

/// So many pairs of sites fit one message.
pub(super) const PAIRS_MAX: usize = 1_024;

/// A period in one node's notes of its exchanges. Only that node interprets it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Point {
    /// The point is void once this has changed at its node.
    pub basis: u64,
    pub period: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct NextPoint {
    pub point: Point,
    /// The period of a point that the recipient has kept since it last asked for what a restore had lost.
    pub follows: Option<u64>,
}

impl Format for NextPoint {
    const WHAT: &'static str = Body::WHAT;
    const BYTES_MAX: usize = 32;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

/// The answer to a [`NextPoint`].
#[derive(Serialize, Deserialize)]
pub(crate) struct PointKept(pub bool);

impl Format for PointKept {
    const WHAT: &'static str = Body::WHAT;
    const BYTES_MAX: usize = 1;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

/// Why a request is sent.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Cause {
    Restored,
    /// Its recipient may have lost it.
    Repeated,
}

/// A restored node's request for several pairs of sites.
#[derive(Serialize, Deserialize)]
pub(crate) struct NodeRequest {
    pub id: [u8; 16],
    pub cause: Cause,
    /// `None` asks for everything.
    pub since: Option<Point>,
    /// The sender's site is the first of each.
    pub pairs: Vec<Parties>,
}

impl Format for NodeRequest {
    const WHAT: &'static str = Body::WHAT;
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        validate_pairs(&self.pairs)
    }
}

fn validate_pairs(pairs: &[Parties]) -> Result<(), DecodeError> {
    if pairs.len() <= PAIRS_MAX { Ok(()) } else { Body::invalid("too many sites") }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Body {
    /// The sender was restored. The ID is that of its request.
    Request([u8; 16]),
    /// The same request again, because its recipient was restored too.
    Repeated([u8; 16]),
    /// Everything was sent for this request.
    Done([u8; 16]),
    /// Part of a log of one of the recipient's cases.
    Log {
        case: ConsultationId,
        from: u32,
        entries: Vec<Entry>,
        is_last: bool,
    },
    Review(Box<Assignment>),
    /// What the recipient disclosed to the sender.
    Disclosure(Box<Received>),
    /// Follows its `Review`. There are none before protocol 4.
    Score(ReportScore),
    /// Everything was sent for these pairs of a [`NodeRequest`]. The sender's site is the first of each.
    AllDone {
        request: [u8; 16],
        pairs: Vec<Parties>,
    },
}

impl Body {
    /// The ID of the request or record that it is about.
    pub(super) fn about(&self) -> [u8; 16] {
        match self {
            Self::Request(id) | Self::Repeated(id) | Self::Done(id) | Self::AllDone { request: id, .. } => *id,
            Self::Log { case, .. } => *case.as_bytes(),
            Self::Review(review) => *review.terms.id.as_bytes(),
            Self::Score(score) => *score.assignment.as_bytes(),
            Self::Disclosure(received) => *received.id.as_bytes(),
        }
    }
}

impl Format for Body {
    const WHAT: &'static str = "reconciliation message";
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        match self {
            Self::Review(it) => it.validate(),
            Self::Score(it) => it.validate(),
            Self::AllDone { pairs, .. } => validate_pairs(pairs),
            _ => Ok(()),
        }
    }
}

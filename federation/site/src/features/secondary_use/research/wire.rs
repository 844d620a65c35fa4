//! What sites say about research. It is postcard, on the wire and on disk: append variants only.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::DecodeError;
use tessera_consensus::wire::bounded::at_most;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ledger_site;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Topic;
use tessera_policy::{Uid, UserAssertion, UserId};

use super::{Count, Criteria};
use crate::DAY_MS;
use crate::features::deidentified::wire::Loss;
use crate::features::deidentified::{Omitted, Set, Usage};

/// A [`Question`], which is answered at once.
pub const RESEARCH: Topic = Topic(32);

/// The open copies of one project at one holder.
pub const STUDIES_MAX: usize = 10_000;
/// In one answer.
pub const LOSSES_MAX: usize = 5_000;
pub const NOTE_CHARS_MAX: usize = 500;
const RESEARCHERS_MAX: usize = 20;
const DAYS_MAX: u64 = 1_830;

/// What a holder approves. It never changes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Terms {
    pub id: [u8; 16],
    /// Who applied, and to whom the disclosures are recorded.
    pub lead: UserAssertion,
    /// User names at the lead's site, with the lead's.
    #[serde(deserialize_with = "at_most::<_, _, RESEARCHERS_MAX>")]
    pub researchers: Vec<String>,
    pub title: String,
    pub aim: String,
    /// The committee, and the number of its approval.
    pub ethics_approval: String,
    pub criteria: Criteria,
    pub created: UnixMillis,
    pub expires: UnixMillis,
}

impl Terms {
    pub fn site(&self) -> SiteId {
        ledger_site(self.lead.site())
    }

    pub const fn set(&self) -> Set {
        Set { usage: Usage::Research, id: self.id }
    }

    pub(super) fn invalid_field(&self) -> Option<&'static str> {
        let fits = |text: &str, chars_max: usize| !text.trim().is_empty() && text.chars().count() <= chars_max;
        let are_names = self.researchers.iter().all(|it| UserId::parse(it).is_ok());
        let checks = [
            ("title", fits(&self.title, 100)),
            ("aim", fits(&self.aim, 2_000)),
            ("ethics_approval", fits(&self.ethics_approval, 200)),
            ("researchers", are_names && self.researchers.len() <= RESEARCHERS_MAX),
            ("days", (DAY_MS..=DAYS_MAX * DAY_MS).contains(&self.expires.0.saturating_sub(self.created.0))),
        ];
        checks.into_iter().find(|it| !it.1).map(|it| it.0).or(self.criteria.invalid_field())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The holder has not answered yet.
    Sending,
    OldRelease,
    NoContract,
    Pending,
    Approved,
    Declined,
    Ended,
}

impl Stage {
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Declined | Self::Ended)
    }
}

/// A project at one holder.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Standing {
    pub stage: Stage,
    /// The privacy officer's.
    pub note: String,
    /// Studies that are being de-identified or reviewed.
    pub preparing: u32,
    /// No further study is added, because the project has the most that one holder gives.
    pub is_full: bool,
}

impl Standing {
    pub(super) const fn at(stage: Stage) -> Self {
        Self { stage, note: String::new(), preparing: 0, is_full: false }
    }
}

#[derive(Serialize, Deserialize)]
pub enum Question {
    Count(Criteria),
    /// Applies for a project, or asks how it stands.
    Project {
        terms: Box<Terms>,
        is_ended: bool,
    },
    /// From a holder: the project has changed.
    Prompt([u8; 16]),
    /// Asks for a project's empty and recalled copies.
    Losses {
        id: [u8; 16],
        page: u32,
    },
    /// Protocol 4: like `Project`, for one with the Retain Safe Private option.
    SafePrivateProject {
        terms: Box<Terms>,
        is_ended: bool,
    },
    /// Protocol 4: like `Losses`, with what each empty copy lacks.
    CountedLosses {
        id: [u8; 16],
        page: u32,
    },
}

#[derive(Serialize, Deserialize)]
pub enum Answer {
    Count(Count),
    Project {
        standing: Standing,
        #[serde(deserialize_with = "at_most::<_, _, STUDIES_MAX>")]
        ready: Vec<Uid>,
    },
    Prompted {
        is_ended: bool,
    },
    Losses(#[serde(deserialize_with = "at_most::<_, _, LOSSES_MAX>")] Vec<Loss>),
    CountedLosses(#[serde(deserialize_with = "at_most::<_, _, LOSSES_MAX>")] Vec<(Loss, Option<Omitted>)>),
}

impl Format for Question {
    const WHAT: &'static str = "research question";
    const BYTES_MAX: usize = 32 << 10;

    fn validate(&self) -> Result<(), DecodeError> {
        let field = match self {
            Self::Count(criteria) => criteria.invalid_field(),
            Self::Project { terms, .. } | Self::SafePrivateProject { terms, .. } => terms.invalid_field(),
            Self::Prompt(_) | Self::Losses { .. } | Self::CountedLosses { .. } => None,
        };
        field.map_or(Ok(()), Self::invalid)
    }
}

impl Format for Answer {
    const WHAT: &'static str = "research answer";
    const BYTES_MAX: usize = 500 << 10;

    fn validate(&self) -> Result<(), DecodeError> {
        match self {
            Self::Project { standing, .. } if standing.note.chars().count() > NOTE_CHARS_MAX => Self::invalid("note"),
            _ => Ok(()),
        }
    }
}

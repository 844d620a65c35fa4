//! What sites say and store about teaching. It is postcard: append variants only.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_clinical::Day;
use tessera_consensus::wire::DecodeError;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Topic;
use tessera_policy::UserAssertion;

pub use crate::features::consultation::wire::Person;

use super::TeachingError;
use crate::Result;
use crate::features::consultation::SeenImage;
use crate::features::deidentified::{CopyError, Set, Usage};

/// A [`Question`], which is answered at once.
pub const TEACHING: Topic = Topic(40);
/// Cases or courses in one node's list.
pub(super) const LISTED_MAX: usize = 100;
/// Learners of one course in one node's list.
pub(super) const LEARNERS_MAX: usize = 500;

pub type Id = [u8; 16];

/// A case or a course, and the site that has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key {
    pub site: SiteId,
    pub id: Id,
}

impl Key {
    pub fn parse(text: &str) -> Result<Self> {
        let key = text
            .split_once('-')
            .and_then(|(id, site)| Some(Self { site: site.parse().ok()?, id: hex::decode(id).ok()?.try_into().ok()? }));
        Ok(key.ok_or(TeachingError::NotFound)?)
    }

    pub(super) const fn set(&self) -> Set {
        Set { usage: Usage::Teaching, id: self.id }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", hex::encode(self.id), self.site.as_str())
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Audience {
    Private,
    #[default]
    Hospital,
    Alliance,
}

impl Audience {
    /// `site` has the case or course.
    pub(super) fn includes(self, site: &SiteId, reader: &SiteId) -> bool {
        self == Self::Alliance || (self == Self::Hospital && site == reader)
    }
}

/// What a list shows of a case.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Heading {
    pub title: String,
    pub specialty: String,
    pub body_part: String,
    /// From 1 to 3.
    pub difficulty: u8,
    pub is_exercise: bool,
    pub audience: Audience,
}

/// What an exercise withholds.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Solution {
    pub findings: String,
    pub diagnosis: String,
    /// How the diagnosis was confirmed.
    pub confirmation: String,
    pub discussion: String,
    pub key_images: Vec<SeenImage>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Content {
    pub heading: Heading,
    pub history: String,
    pub solution: Solution,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    Private,
    Unchecked,
    Published,
    Closed,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Card {
    pub key: Key,
    pub heading: Heading,
    pub modalities: Vec<String>,
    pub diagnosis: Option<String>,
    pub author: String,
    pub stage: Stage,
    pub added: UnixMillis,
    /// A report of the original was corrected or withdrawn since the last edit or check.
    pub is_outdated: bool,
}

/// A case as one user may see it.
#[derive(Serialize, Deserialize)]
pub struct Shown {
    pub card: Card,
    /// The copy's Study Instance UID.
    pub study: String,
    pub history: String,
    pub solution: Option<Solution>,
    pub revision: u32,
    pub may_edit: bool,
    pub may_publish: bool,
    pub may_withdraw: bool,
}

/// An empty field matches every case.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Filter {
    pub words: String,
    pub specialty: String,
    pub difficulty: Option<u8>,
    /// The unpublished cases of the user's site, instead of the published ones.
    pub is_unpublished: bool,
    pub among: Option<BTreeSet<Key>>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Plan {
    pub title: String,
    pub description: String,
    pub audience: Audience,
    /// Each with its due date.
    pub cases: Vec<(Key, Option<Day>)>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Recording {
    pub number: u32,
    pub name: String,
    pub parts: u32,
    /// It is complete when this reaches `parts`.
    pub stored: u32,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Course {
    pub key: Key,
    pub teacher: Person,
    pub plan: Plan,
    pub recordings: Vec<Recording>,
    pub added: UnixMillis,
}

#[derive(Serialize, Deserialize)]
pub struct Progress {
    pub learner: Person,
    /// When each of the course's cases was completed.
    pub completed: Vec<Option<UnixMillis>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Question {
    pub user: UserAssertion,
    pub wanted: Wanted,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Wanted {
    Cards {
        filter: Filter,
        solved: BTreeSet<Id>,
    },
    Case {
        key: Key,
        is_solved: bool,
    },
    /// From an expert of that consultation.
    Proposal(ConsultationId, Box<Content>),
    Courses,
    Course(Key),
    Part {
        course: Key,
        recording: u32,
        part: u32,
    },
    Progress {
        course: Key,
        cases: Vec<Key>,
    },
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Answer {
    Cards(Vec<Card>),
    Case(Box<Shown>),
    Added(Key),
    Courses(Vec<Course>),
    Part(ByteBuf),
    Progress(Vec<Progress>),
    /// An error's code.
    Refused(String),
}

impl Answer {
    pub(super) fn or_refusal(self) -> Result<Self> {
        let Self::Refused(code) = &self else { return Ok(self) };
        Err(match code.as_str() {
            "teaching.identifying" => TeachingError::Identifying.into(),
            "teaching.invalid" => TeachingError::Invalid.into(),
            "teaching.not_allowed" => TeachingError::NotAllowed.into(),
            "teaching.proposed" => TeachingError::Proposed.into(),
            "teaching.not_found" | "deidentified.not_found" => TeachingError::NotFound.into(),
            "teaching.reveals_answer" => TeachingError::RevealsAnswer.into(),
            "deidentified.refused" => CopyError::Refused.into(),
            _ => TeachingError::Unreachable.into(),
        })
    }
}

impl Format for Question {
    const WHAT: &'static str = "teaching question";
    const BYTES_MAX: usize = 200 << 10;

    fn validate(&self) -> std::result::Result<(), DecodeError> {
        Ok(())
    }
}

impl Format for Answer {
    const WHAT: &'static str = "teaching answer";
    const BYTES_MAX: usize = 500 << 10;

    fn validate(&self) -> std::result::Result<(), DecodeError> {
        Ok(())
    }
}

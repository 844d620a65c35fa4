//! What people do at fixed times, apart from the random workload and with patients of their own.
//!
//! A script names each person truly, whatever identifiers a hospital has merged, so it is also the ground truth for
//! whose a study is and who agreed to what.

use serde::Deserialize;

use crate::network::Host;

/// Beyond the workload's patients. Every third number has a patient ID and a separate document.
const FIRST_PATIENT: u16 = 50_002;
/// Beyond the studies of the workload and the PACS.
const FIRST_STUDY: u32 = 2_000_000;
const STUDIES_EACH: u32 = 1 << u8::BITS;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Person(pub u8);

impl Person {
    pub(crate) fn patient(self) -> u16 {
        FIRST_PATIENT + 3 * u16::from(self.0)
    }

    /// A hospital's number for one of this person's studies.
    pub(crate) fn study(self, study: u8) -> u32 {
        FIRST_STUDY + u32::from(self.0) * STUDIES_EACH + u32::from(study)
    }

    /// Who is in a study's images, if a script made it.
    pub(crate) fn in_study(number: u32) -> Option<Self> {
        u8::try_from(number.checked_sub(FIRST_STUDY)? / STUDIES_EACH).ok().map(Self)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "what", rename_all = "kebab-case")]
pub enum Action {
    Examine {
        study: u8,
    },
    Correct {
        study: u8,
    },
    Erase {
        study: u8,
    },
    /// Loads the crosswalk row from the person's patient ID to their document.
    LoadRow,
    RemoveRow,
    Grant,
    OptOut,
    /// Tries once to fetch all that the person's history lists elsewhere.
    Fetch,
    /// Wrongly retires the person's patient ID in favour of another person's.
    Merge {
        into: Person,
    },
    UndoMerge,
    /// Hands the person a film of somebody's study.
    Film {
        of: Person,
        study: u8,
    },
    /// Hands the person a consent credential.
    Credential,
    /// The person tries once to grant access with that credential.
    GrantByPhone,
}

/// A state of a hospital that is too brief to meet at a fixed time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// A part of its replica has been downloaded.
    Downloading,
    /// It is deciding a request for a scripted study.
    Deciding,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// The earliest time. Each hospital takes its steps in order.
    pub at_ms: u64,
    pub when: Option<Moment>,
    pub host: Host,
    pub person: Person,
    pub action: Action,
    /// The hospital that a grant is for.
    pub to: Option<Host>,
}

/// Every hospital writes a command without effect at a fixed interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pulse {
    pub every_ms: u64,
    pub until_ms: u64,
}

/// The genesis has no index keys, and the core generates them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SharedKeys {
    pub bad_dealer: Option<Host>,
    /// A core node loses power at each step of the generation and of the first resharing.
    pub crashes: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Script {
    pub steps: Vec<Step>,
    pub pulse: Option<Pulse>,
    pub shared_keys: Option<SharedKeys>,
}

#[derive(Clone, Copy)]
pub(crate) struct WrongMerge {
    pub at_ms: u64,
    pub host: Host,
    pub retired: Person,
    pub survivor: Person,
}

/// A holder loads a person's row after another hospital has fetched under the patient ID, and the person then opts out.
#[derive(Clone, Copy)]
pub(crate) struct LateLink {
    /// When the row is loaded.
    pub at_ms: u64,
    pub holder: Host,
    pub person: Person,
}

impl Script {
    /// A script that has any tests the leases, so all its recalls are dropped.
    pub(crate) fn late_links(&self) -> impl Iterator<Item = LateLink> {
        let rows = self.steps.iter().filter(|step| step.action == Action::LoadRow);
        let late = rows.filter(|row| {
            let mut steps = self.steps.iter().filter(|step| step.person == row.person);
            steps.clone().any(|step| step.action == Action::Fetch && step.at_ms < row.at_ms)
                && steps.any(|step| step.action == Action::OptOut && step.host == row.host && step.at_ms > row.at_ms)
        });
        late.map(|row| LateLink { at_ms: row.at_ms, holder: row.host, person: row.person })
    }

    pub(crate) fn steps_of(&self, host: Host) -> impl DoubleEndedIterator<Item = &Step> {
        self.steps.iter().filter(move |step| step.host == host)
    }

    pub(crate) fn ends_ms(&self) -> u64 {
        self.steps.iter().map(|step| step.at_ms).chain(self.pulse.map(|it| it.until_ms)).max().unwrap_or(0)
    }

    pub(crate) fn studies(&self, host: Host) -> impl Iterator<Item = u32> {
        self.steps_of(host).filter_map(|step| match step.action {
            Action::Examine { study } => Some(step.person.study(study)),
            _ => None,
        })
    }

    pub(crate) fn erases(&self, host: Host, number: u32) -> bool {
        self.steps_of(host).any(|it| matches!(it.action, Action::Erase { study } if it.person.study(study) == number))
    }

    /// Whether a hospital ends with the person's crosswalk row.
    pub(crate) fn keeps_row(&self, host: Host, person: Person) -> bool {
        let is_change = |it: &&Step| it.person == person && matches!(it.action, Action::LoadRow | Action::RemoveRow);
        self.steps_of(host).rfind(is_change).is_some_and(|last| last.action == Action::LoadRow)
    }

    pub(crate) fn has_document(&self, person: Person) -> bool {
        self.steps.iter().any(|it| it.person == person && it.action == Action::LoadRow)
    }

    /// Whether the person ever lets this hospital see their images.
    pub(crate) fn agrees(&self, person: Person, requester: Host) -> bool {
        self.steps.iter().any(|it| it.person == person && it.to == Some(requester))
    }

    pub(crate) fn merges(&self) -> impl Iterator<Item = WrongMerge> {
        self.steps.iter().filter_map(|&Step { at_ms, host, person, action, .. }| match action {
            Action::Merge { into } => Some(WrongMerge { at_ms, host, retired: person, survivor: into }),
            _ => None,
        })
    }
}

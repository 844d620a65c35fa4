//! The load generator's work items, and how far each has come. An item holds enough to write its command again, and is
//! stored in the same batch as that command.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::Rejection;
use tessera_consensus::kernel::membership::Proposed;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{LedgerIndex, UnixMillis};
use tessera_federation::RecordId;
use tessera_federation::wire::v1::{
    AmendmentChange, ConsentDetails, ContractPublic, DisclosurePublic, ReceiptPublic, Tag,
};
use tessera_policy::{ConsentId, ReleaseEvent, ReleaseState};
use tessera_storage::engine::{Batch, Table, View};

/// Matter number -> [`Matter`].
pub const CATALOGUE: Table = "matters";
/// Numbers below are the workload's; what people and transfers bring with them counts on from here.
pub const OCCASIONAL: u32 = 1 << 20;
/// Every so many matters of the workload, one is a break-glass notice on the urgent lane.
const URGENT_EVERY: u32 = 6;
const MATTER_BYTES_MAX: usize = 16 * 1024;

/// What it is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum About {
    Study(StudyMatter),
    BreakGlass,
    /// Under a patient's number.
    Consent {
        patient: u16,
        details: ConsentDetails,
    },
    Revocation(ConsentId),
    Disclosure(DisclosurePublic),
    Receipt(ReceiptPublic),
    Contract(ContractPublic),
    /// This hospital approves a change of the membership.
    Membership(Proposed),
    /// This hospital's program knows this version of the protocol.
    Knows(u32),
    /// The federation is to know this hospital's node by other keys, after so many changes.
    NextKeys {
        change: u32,
        public: Vec<u8>,
    },
    /// Another node broke its word.
    Evidence {
        public: Vec<u8>,
    },
    /// The crosswalk says that this patient's old number is the same person's.
    Link {
        patient: u16,
    },
    /// That row is taken back, and with it the link that has these places under the two numbers.
    Unlink {
        patient: u16,
        link: [Tag; 2],
    },
    /// Something of this revision, the newest, is not as it was; since `at`.
    Amendment {
        study: StudyMatter,
        change: AmendmentChange,
        at: UnixMillis,
    },
    /// A record of this examination is to be erased: a revision, or an amendment.
    Erasure {
        study: StudyMatter,
        tag: Tag,
        at: UnixMillis,
    },
}

impl About {
    /// Whose identifier key it is written under, if any's.
    pub fn patient(&self) -> Option<u16> {
        match self {
            Self::Study(study) | Self::Amendment { study, .. } => Some(study.patient),
            Self::Consent { patient, .. } | Self::Link { patient } => Some(*patient),
            _ => None,
        }
    }
}

/// An examination in one revision. Its first one's matter gives it its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StudyMatter {
    /// One of the world's patients.
    pub patient: u16,
    pub record: RecordId,
    pub salt: [u8; 16],
    pub first: u32,
    /// From 1; a late series makes the next.
    pub revision: u32,
}

/// How far it has come.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum State {
    /// What it refers to is not in the ledger yet: nothing is in the outbox.
    Held,
    /// Its command is in the outbox, with these public bytes.
    Waiting { public: Vec<u8> },
    /// It took effect in this entry.
    Done { index: LedgerIndex },
    /// The ledger rejected it for good, with this number.
    Rejected { number: u16 },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Matter {
    pub about: About,
    pub state: State,
}

impl Matter {
    pub fn index(&self) -> Option<LedgerIndex> {
        match self.state {
            State::Done { index } => Some(index),
            State::Held | State::Waiting { .. } | State::Rejected { .. } => None,
        }
    }

    pub fn is_over(&self) -> bool {
        matches!(self.state, State::Done { .. } | State::Rejected { .. })
    }

    pub fn rejection(&self) -> Option<Rejection> {
        match self.state {
            State::Rejected { number } => Some(Rejection(number)),
            State::Held | State::Waiting { .. } | State::Done { .. } => None,
        }
    }
}

/// All matters by their numbers.
pub type Catalogue = BTreeMap<u32, Matter>;

/// Whether matter `number` of the workload registers a study.
pub fn is_study(number: u32) -> bool {
    number % URGENT_EVERY != URGENT_EVERY - 1
}

/// How many studies come before this one.
pub fn study_number(number: u32) -> u32 {
    number - number / URGENT_EVERY
}

/// An examination of the workload in one revision.
pub fn study(matters: &Catalogue, first: u32, revision: u32) -> Option<StudyMatter> {
    let mut studies = matters.range(first..OCCASIONAL).filter_map(|(_, matter)| match matter.about {
        About::Study(study) => Some(study),
        _ => None,
    });
    studies.find(|study| study.first == first && study.revision == revision)
}

/// The newest revision of the examination that this matter of the workload is about, and its entry, if nothing of the
/// examination is on its way into the ledger.
pub fn newest(matters: &Catalogue, number: u32) -> Option<(StudyMatter, LedgerIndex)> {
    let Some(Matter { about: About::Study(StudyMatter { first, .. }), .. }) = matters.get(&number) else { return None };
    let of = |matter: &&Matter| match &matter.about {
        About::Study(study) | About::Amendment { study, .. } => study.first == *first,
        _ => false,
    };
    let mut newest = None;
    for matter in matters.range(*first..).map(|(_, matter)| matter).filter(of) {
        let index = matter.index()?;
        if let About::Study(study) = matter.about {
            newest = Some((study, index));
        }
    }
    newest
}

/// What became of an examination by its amendments, and since when it is so.
pub fn state_of(matters: &Catalogue, study: &StudyMatter) -> (ReleaseState, UnixMillis) {
    let released = (ReleaseState::Released, UnixMillis::default());
    matters.range(OCCASIONAL..).fold(released, |(state, since), (_, matter)| match &matter.about {
        About::Amendment { study: of, change, at } if of.record == study.record => {
            let event = ReleaseEvent::Amended(change.kind());
            state.next(event).map_or((state, since), |state| (state, *at))
        }
        About::Erasure { study: of, at, .. } if of.record == study.record && state != ReleaseState::Withdrawn => {
            (ReleaseState::Withdrawn, *at)
        }
        _ => (state, since),
    })
}

/// Whether what was registered of an examination is erased, or is to be.
pub fn is_erased(matters: &Catalogue, study: &StudyMatter) -> bool {
    let erases = |matter: &Matter| matches!(&matter.about, About::Erasure { study: of, .. } if of.first == study.first);
    matters.range(OCCASIONAL..).any(|(_, matter)| erases(matter))
}

/// How many of the workload's matters were begun: they are numbered without gaps.
pub fn begun(matters: &Catalogue) -> u32 {
    matters.range(..OCCASIONAL).next_back().map_or(0, |(last, _)| last + 1)
}

/// Reads a catalogue as it lies on the disk.
pub fn catalogue(view: &dyn View) -> Catalogue {
    let rows = view.scan(CATALOGUE, &[], None, usize::MAX).expect("the simulated disk is alive");
    let row = |(key, value): (Vec<u8>, Vec<u8>)| {
        let number = u32::from_be_bytes(key.try_into().expect("keys of four bytes"));
        (number, decode("matter", &value, MATTER_BYTES_MAX).expect("written by this origin"))
    };
    rows.into_iter().map(row).collect()
}

pub fn note(batch: &mut Batch, number: u32, matter: &Matter) {
    batch.put(CATALOGUE, number.to_be_bytes(), encode(matter));
}

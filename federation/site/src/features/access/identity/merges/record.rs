//! A merge as it is stored. The order of fields is part of the disk format.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Identifier, Role};

use super::Placed;
use crate::features::consent::{ConsentChange, Watermark};
use crate::features::encounter_book::EncounterId;
use crate::features::identity::PatientRecord;

/// What a patient had before a merge, under their own ID and those that were retired for it.
#[derive(Serialize, Deserialize)]
pub(super) struct Party {
    pub id: Identifier,
    pub shown: PatientRecord,
    /// The fields of crosswalk rows.
    pub rows: Vec<Vec<String>>,
    pub documents: BTreeSet<Identifier>,
    pub orders: Placed,
    /// By UID.
    pub studies: BTreeMap<String, PatientRecord>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Merge {
    pub retired: Party,
    pub survivor: Party,
    pub made: Option<(UnixMillis, String)>,
    /// The documents that the merge replaced.
    pub replaced: BTreeSet<Identifier>,
    /// Both patients' consents, codes and encounters before the merge.
    pub consents: Watermark,
    pub codes: BTreeSet<[u8; 32]>,
    pub encounters: BTreeSet<EncounterId>,
    pub undo: Option<Undo>,
    /// The retired ID was the surviving one at first, so it may have either patient's studies and orders too.
    pub was_reversed: bool,
}

/// One patient's identifiers after an undo.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Side {
    pub ids: BTreeSet<Identifier>,
    pub documents: BTreeSet<Identifier>,
}

/// An undo whose rows are restored, and how far the rest has come.
#[derive(Serialize, Deserialize)]
pub(super) struct Undo {
    pub caller: (SiteId, Role, bool),
    /// The retired patient's, then the survivor's.
    pub sides: [Side; 2],
    /// Every identifier that either patient had during the merge.
    pub identifiers: BTreeSet<Identifier>,
    /// The consents before the undo; unknown until the replica has caught up.
    pub until: Option<Watermark>,
    /// Orders, encounters and codes are done, and `moves` is filled.
    pub is_sorted: bool,
    /// The studies that are still to be moved back.
    pub moves: BTreeMap<String, PatientRecord>,
    pub are_consents_done: bool,
    pub report: Undone,
}

/// A study or an order, as an operator recognises it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    pub study_uid: String,
    pub accession: String,
    pub date: String,
    pub description: String,
}

/// What an undo has done.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Undone {
    pub at: UnixMillis,
    pub by: String,
    pub reason: String,
    /// Some work waits for the core or has failed. The node retries it.
    pub is_pending: bool,
    pub returned_studies: Vec<Listed>,
    pub returned_orders: Vec<Listed>,
    /// They are under the survivor, and may be the other patient's.
    pub studies_to_check: Vec<Listed>,
    pub orders_to_check: Vec<Listed>,
    /// They may be either patient's, so neither keeps them.
    pub removed_documents: BTreeSet<Identifier>,
    /// Both had them before the merge, so they still join the two.
    pub shared_documents: BTreeSet<Identifier>,
    pub ended_encounters: u32,
    pub ended_codes: u32,
    pub ended_grants: Vec<ConsentChange>,
    pub added_denials: Vec<ConsentChange>,
}

pub(super) fn pair_name(retired: &Identifier, survivor: &Identifier) -> Vec<u8> {
    [retired.canonical_bytes(), survivor.canonical_bytes()].concat()
}

impl Merge {
    /// A merge with an empty journal.
    pub fn of(retired: Party, survivor: Party) -> Self {
        let (replaced, consents, codes, encounters) = Default::default();
        Self { retired, survivor, made: None, replaced, consents, codes, encounters, undo: None, was_reversed: false }
    }

    pub fn name(&self) -> Vec<u8> {
        pair_name(&self.retired.id, &self.survivor.id)
    }

    pub fn is_being_undone(&self) -> bool {
        self.undo.as_ref().is_some_and(|undo| undo.report.is_pending)
    }
}

impl Side {
    pub fn all(&self) -> BTreeSet<Identifier> {
        &self.ids | &self.documents
    }
}

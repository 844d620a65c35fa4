//! What a case's log says about its automatic priors and its patient's history.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_policy::Uid;

use crate::features::consultation::CaseState;
use crate::features::consultation::wire::{Entry, Event, Source, Study, StudyChange};

/// It is postcard, on the wire and on disk: append variants only.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum PriorEvent {
    /// The identifier under which readers find the patient's history. `None` if the index has no other study.
    Searched(Option<String>),
    /// That identifier is no longer the patient's.
    Retracted,
    /// A reader asks for a study of the history.
    Wanted(Uid),
    /// The owner does not add this study by itself.
    Refused(Uid),
}

#[derive(Clone, Default)]
#[non_exhaustive]
pub struct PriorState {
    /// The studies that readers have asked for, and on which the owner has yet to decide.
    pub wanted: BTreeSet<Uid>,
    pub refused: BTreeSet<Uid>,
    /// Every request so far.
    pub(super) asked: Vec<Uid>,
    pub(super) automatic: BTreeSet<Uid>,
    pub(super) searched: Option<Option<String>>,
    /// How often `searched` has changed.
    pub revision: u32,
    pub(super) retractions: u32,
}

impl PriorState {
    /// Whether the owner's node added the study, and nobody there chose it.
    pub fn is_automatic(&self, study: &Uid) -> bool {
        self.automatic.contains(study)
    }

    pub(crate) fn identifier(&self) -> Option<&str> {
        self.searched.as_ref()?.as_deref()
    }

    fn add(&mut self, study: &Uid, is_automatic: bool) {
        self.wanted.remove(study);
        self.refused.remove(study);
        self.automatic.remove(study);
        self.automatic.extend(is_automatic.then(|| study.clone()));
    }

    /// `studies` are the case's before the entry.
    pub(crate) fn apply(&mut self, entry: &Entry, studies: &[Study]) {
        let has = |uid: &Uid| studies.iter().any(|it| it.uid == *uid && it.source != Source::Withdrawn);
        match &entry.event {
            Event::Supplemented(material, _) => {
                material.priors.iter().for_each(|it| self.add(&it.uid, entry.by.is_none()))
            }
            // A withdrawn prior returns to its place: silently if the node adds it, and as a correction if a person does.
            Event::StudyChanged { change, study, .. } if study.source != Source::Withdrawn && !has(&study.uid) => {
                self.add(&study.uid, *change == StudyChange::Renamed);
            }
            Event::Priors(PriorEvent::Searched(identifier)) => {
                (self.searched, self.revision) = (Some(identifier.clone()), self.revision + 1);
            }
            Event::Priors(PriorEvent::Retracted) => {
                (self.searched, self.revision, self.retractions) = (None, self.revision + 1, self.retractions + 1);
            }
            Event::Priors(PriorEvent::Wanted(uid)) if !has(uid) => {
                self.refused.remove(uid);
                self.wanted.insert(uid.clone());
                self.asked.push(uid.clone());
            }
            Event::Priors(PriorEvent::Refused(uid)) => {
                self.wanted.remove(uid);
                self.refused.insert(uid.clone());
            }
            _ => {}
        }
    }
}

impl CaseState {
    /// The studies without which the case is not offered to a reader: all but the automatic priors.
    pub(crate) fn chosen_studies(&self) -> impl Iterator<Item = &Study> {
        self.studies.iter().filter(|it| !self.priors.is_automatic(&it.uid))
    }

    pub(super) fn has_study(&self, uid: &Uid) -> bool {
        self.studies.iter().any(|it| it.uid == *uid && it.source != Source::Withdrawn)
    }
}

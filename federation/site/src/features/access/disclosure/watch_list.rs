//! The holder's disclosures that may still be recalled, by study. The order of fields is part of the disk format.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::UnixMillis;
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::{RetrievalId, RetrievalRequest};
use tessera_federation::wire::v2::{DocumentVersion, OFFERED_TEXT_CHARS_MAX};
use tessera_policy::{Identifier, Purpose, VisibilityClass};
use tessera_storage::engine::Batch;

use crate::catalogue::StudyRecord;
use crate::features::classification::Class;
use crate::features::provenance::{Cause, Ground, Label, Position};
use crate::features::validity::Validity;
use crate::store::moving::{Unfinished, moves};
use crate::store::{Ordered, Store, Sweep, tables};
use crate::{Result, lock};

/// Watched disclosures of one study to one site, and to all. Further requests are refused, except in an emergency.
const TO_SITE_MAX: usize = 1_024;
const OF_STUDY_MAX: usize = 16_384;

/// Lists the studies by their oldest disclosure.
static OLDEST: Ordered<Vec<Watch>> = Ordered {
    name: "oldest",
    terms: |all| Vec::from_iter(all.first().map(|_| Vec::new())),
    position: |all| all.iter().map(|it| it.at.0).min().unwrap_or(0),
};

tables! {
    /// Study UID: its disclosures that may still be recalled.
    WATCHED_DISCLOSURES: Table<str, Vec<Watch>> {
        number: Prefix::WatchedDisclosures, scope: Federation, key: By(text), format: Frozen,
        indexes: [OLDEST], owner: Study, restore: Recovered, correction: Follows,
        deletion: When("the study is erased or deleted and the requesters are told, or after a year"),
    }
}

moves! {
    find [WATCHED_DISCLOSURES] |packer, _: &Unfinished| {
        packer.each(&WATCHED_DISCLOSURES, |packer, all| match all.first().map(|it| &it.request.study) {
            Some(study) if study.site == *packer.site => packer.take(&WATCHED_DISCLOSURES, study.study_uid.as_str()),
            _ => Ok(()),
        })?;
    }
    adopt WATCHED_DISCLOSURES |to| {
        to.unite(&WATCHED_DISCLOSURES, |it| it.id)?;
    }
}

/// A study as it was when the holder decided.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Disclosed {
    pub(crate) patient: Vec<Identifier>,
    pub(crate) grounds: Vec<Ground>,
    pub(crate) class: Class,
    pub(crate) versions: Vec<DocumentVersion>,
    pub(crate) label: Label,
    pub is_unconfirmed: bool,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Watch {
    pub id: DisclosureId,
    pub at: UnixMillis,
    pub request: RetrievalRequest,
    pub then: Disclosed,
    /// A hash of the study's record when its objects were last compared.
    pub compared: [u8; 32],
    /// The recalls so far, each with the number of objects that it was about.
    pub told: BTreeSet<(Cause, u32)>,
    /// Whom the operator's rule file refuses, and the run of this node that found that out.
    pub refused: (Vec<Position>, u64),
}

impl Disclosed {
    pub fn of(validity: &Validity, study: &StudyRecord, purpose: Purpose) -> Result<Self> {
        let (mut grounds, class) = (validity.of_study(study)?, validity.classifier.classify(study)?.class);
        // A consent that names a study opens it despite a doubt.
        if validity.identities.is_under_review(study)? {
            grounds.retain(|it| !matches!(it, Ground::Undoubted(_)));
        }
        // The consent or the encounter may have been under any identifier that the rows joined.
        let resolution = validity.identities.resolve(study)?;
        grounds.extend(validity.of_patient(&resolution.local)?);
        let patient = std::iter::once(resolution.local).chain(resolution.linked).collect();
        let text = |text: &str| text.chars().take(OFFERED_TEXT_CHARS_MAX).collect();
        let examination = format!("{} {}", study.description.modality, study.description.study_description);
        let label = Label {
            patient_name: text(&study.description.patient_name),
            study_date: text(&study.description.study_date),
            examination: text(examination.trim()),
            is_private: class.visibility != VisibilityClass::Open
                || !matches!(purpose, Purpose::Treatment | Purpose::Recognition),
        };
        Ok(Self {
            is_unconfirmed: false,
            patient,
            grounds,
            class,
            versions: validity.policy.in_force(&study.site.parse()?)?.versions.clone(),
            label,
        })
    }
}

pub(crate) struct WatchList {
    store: Arc<Store>,
    updating: Mutex<()>,
    /// The requests of the latest disclosures, newest first.
    pub(super) recent_requests: Mutex<VecDeque<RetrievalId>>,
}

impl WatchList {
    pub fn new(store: Arc<Store>) -> Self {
        Self { store, updating: Mutex::default(), recent_requests: Mutex::default() }
    }

    pub(crate) fn of(&self, study: &str) -> Result<Vec<Watch>> {
        Ok(WATCHED_DISCLOSURES.get(&self.store, study)?.unwrap_or_default())
    }

    /// The UIDs of the next studies with a disclosure.
    pub(crate) fn next_studies(&self, sweep: &mut Sweep, limit: usize) -> Result<Vec<String>> {
        let study = |all: Vec<Watch>| all.first().map(|it| it.request.study.study_uid.to_string());
        Ok(WATCHED_DISCLOSURES.next_page(&self.store, sweep, limit)?.into_iter().filter_map(study).collect())
    }

    /// The UIDs of the studies with a disclosure before this time.
    pub(crate) fn studies_before(&self, time_ms: u64) -> Result<Vec<String>> {
        let mut studies = Vec::new();
        for found in WATCHED_DISCLOSURES.ordered(&self.store, &OLDEST, vec![Vec::new()], None)? {
            let Some(old) = found?.1.into_iter().find(|it| it.at.0 < time_ms) else { break };
            studies.push(old.request.study.study_uid.to_string());
        }
        Ok(studies)
    }

    /// A running transfer is decided again, and has its place already.
    pub(super) fn has_room(&self, request: &RetrievalRequest) -> Result<bool> {
        let all = self.of(request.study.study_uid.as_str())?;
        let to_site = all.iter().filter(|it| it.request.requester_site == request.requester_site).count();
        Ok((to_site < TO_SITE_MAX && all.len() < OF_STUDY_MAX)
            || request.break_glass.is_some()
            || all.iter().any(|it| it.request == *request))
    }

    /// Does nothing if the disclosure is watched already.
    pub fn add(&self, id: DisclosureId, at: UnixMillis, request: &RetrievalRequest, then: Disclosed) -> Result<()> {
        self.update(request.study.study_uid.as_str(), Batch::new(), |all| {
            if all.iter().all(|it| it.id != id) {
                all.push(Watch {
                    id,
                    at,
                    request: request.clone(),
                    then,
                    compared: [0; 32],
                    told: BTreeSet::new(),
                    refused: Default::default(),
                });
            }
        })
    }

    /// Changes a study's list, in one write with `batch`.
    pub(crate) fn update(&self, study: &str, mut batch: Batch, change: impl FnOnce(&mut Vec<Watch>)) -> Result<()> {
        let (_updating, mut all) = (lock(&self.updating), self.of(study)?);
        change(&mut all);
        WATCHED_DISCLOSURES.set(&self.store, &mut batch, study, (!all.is_empty()).then_some(&all));
        self.store.submit(batch).map(drop)
    }
}

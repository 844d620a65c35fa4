//! Records whether a study's imaging diagnosis agreed with a pathology conclusion.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use tessera_consensus::UnixMillis;
use tessera_storage::engine::Batch;

use super::{Kind, LabResult, Laboratory, Status};
use crate::catalogue::{self, LocalPatient, StudyRecord};
use crate::features::audit::{Action, Concerning};
use crate::store::{OwnStudy, tables};
use crate::{Caller, Result, message};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Verdict {
    Agrees,
    PartlyAgrees,
    Disagrees,
}

/// It is kept as long as its study. A later one replaces it, and the audit trail has both.
#[derive(Clone, Serialize, Deserialize)]
pub struct Review {
    study: String,
    patient: LocalPatient,
    pub conclusion: LabResult,
    pub verdict: Verdict,
    pub by: String,
    pub at: UnixMillis,
    /// The conclusion has since been corrected or withdrawn, or has turned out to be another person's.
    pub is_outdated: bool,
}

tables! {
    /// Study UID: whether its imaging diagnosis agreed with pathology.
    PATHOLOGY_REVIEWS: Table<str, Review> {
        number: Prefix::PathologyReviews, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Checked, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

impl Laboratory {
    /// Reviews an [own study](Self::own_study). Returns false unless `result` is a signed conclusion about its patient.
    pub async fn review(&self, caller: &Caller, study: &StudyRecord, result: &str, verdict: Verdict) -> Result<bool> {
        let is_meant =
            |it: &LabResult| it.key() == result && it.kind == Kind::Pathology && it.status != Status::Preliminary;
        let Some(conclusion) = self.shown(study)?.into_iter().find(is_meant) else { return Ok(false) };
        let review = Review {
            study: study.description.study.clone(),
            patient: study.patient.clone(),
            conclusion,
            verdict,
            by: caller.assertion()?.user().to_string(),
            at: self.clock.now(),
            is_outdated: false,
        };
        let (mut batch, detail) = (Batch::new(), message!("pathology {}", crate::text::wording(<&str>::from(verdict))));
        self.orders.audit.stage(&mut batch, caller, Action::StudyGraded, &Concerning::filed(study), &detail)?;
        PATHOLOGY_REVIEWS.put(&self.store, &mut batch, &review.study, &review);
        let ticket = {
            let _updating = crate::lock(&self.updating);
            self.store.submit(batch)?
        };
        self.orders.audit.durable(ticket).await.map(|()| true)
    }

    /// A study's review. That it is outdated is stored, because the correction expires and the review does not.
    pub(crate) fn review_of(&self, study: &StudyRecord) -> Result<Option<Review>> {
        let (_updating, name) = (crate::lock(&self.updating), &study.description.study);
        let stored = PATHOLOGY_REVIEWS.get(&self.store, name)?;
        let Some(mut review) = stored.filter(|it| it.patient == study.patient) else { return Ok(None) };
        if !review.is_outdated && self.of_study(study)?.successor(&review.conclusion).is_some() {
            (review.conclusion, review.is_outdated) = (review.conclusion.withdrawn(), true);
            PATHOLOGY_REVIEWS.write(&self.store, name, &review)?;
        }
        Ok(Some(review))
    }

    /// The reviews of the caller's site that are not outdated, with their studies' UIDs.
    pub(crate) fn valid_reviews(&self, caller: &Caller) -> Result<Vec<(String, Review)>> {
        let mut valid = Vec::new();
        for found in PATHOLOGY_REVIEWS.scan(&self.store) {
            let uid = found?.study;
            let Some(study) = self.own_study(caller, &uid)? else { continue };
            valid.extend(self.review_of(&study)?.filter(|it| !it.is_outdated).map(|it| (uid, it)));
        }
        Ok(valid)
    }

    pub(super) async fn delete_orphaned_reviews(self: &Arc<Self>) -> Result<()> {
        PATHOLOGY_REVIEWS.sweep(&self.store, &self.orders.runtime, self, Self::delete_if_orphaned).await
    }

    fn delete_if_orphaned(&self, reviews: &[Review]) -> Result<()> {
        for review in reviews {
            if catalogue::study(self.orders.catalogue.view(), &review.study)?.is_none() {
                PATHOLOGY_REVIEWS.remove(&self.store, &review.study)?;
            }
        }
        Ok(())
    }
}

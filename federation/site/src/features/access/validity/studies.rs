//! The grounds that concern this node's own studies.

use std::collections::BTreeMap;

use tessera_clinical::facts::is_report;
use tessera_federation::retrieve::wire::v1::StudyRef;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{Manifest, ObjectContent};
use tessera_policy::Identifier;

use super::Validity;
use crate::Result;
use crate::catalogue::copies::Closed;
use crate::catalogue::{self, StudyRecord, replaced};
use crate::features::classification::Class;
use crate::features::provenance::Ground;

impl Validity {
    /// That a study is its present patient's, beyond doubt and under its present identifiers, and is not withdrawn.
    pub fn of_study(&self, study: &StudyRecord) -> Result<Vec<Ground>> {
        let (uid, resolution) = (&study.description.study, self.identities.resolve(study)?);
        Ok(vec![
            Ground::Patient { study: uid.clone(), patient: study.patient.clone() },
            Ground::Released(uid.clone()),
            Ground::Undoubted(uid.clone()),
            Ground::Identity { study: uid.clone(), identifiers: Vec::from_iter(resolution.linked) },
        ])
    }

    /// Whether a restore may have lost a revocation or a correction that has not been replayed yet.
    pub(crate) fn awaits_restrictions(&self) -> Result<bool> {
        let ledger = &self.ledger;
        Ok(self.store.awaits_confirmation()
            || (self.store.may_lack_restrictions()
                && ledger.has_protocol_3()?
                && tessera_consensus::kernel::nodes(ledger.state())?.len() > 1))
    }

    /// False if this node has no such study of its own.
    pub(super) fn study_is(&self, uid: &str, is_so: impl FnOnce(&StudyRecord) -> Result<bool>) -> Result<bool> {
        catalogue::study(self.catalogue.view(), uid)?.as_ref().map_or(Ok(false), is_so)
    }

    pub(super) fn is_within(&self, study: &StudyRecord, accepted: &Class) -> Result<bool> {
        let class = self.classifier.classify(study)?.class;
        Ok(class.visibility <= accepted.visibility && class.marks.is_subset(&accepted.marks))
    }

    pub(super) fn has_all(&self, study: &StudyRecord, identifiers: &[Identifier]) -> Result<bool> {
        let present = self.identities.resolve(study)?;
        Ok(identifiers.iter().all(|it| *it == present.local || present.linked.contains(it)))
    }

    /// How many of a revision's objects were since removed or replaced, if any, and what that means for a copy.
    pub(crate) fn lost_objects(&self, revision: &StudyRef) -> Result<Option<(Closed, u32)>> {
        let Some(stored) = self.registrations.manifest(revision.record, revision.revision)? else { return Ok(None) };
        let objects = catalogue::objects_of(self.catalogue.view(), revision.study_uid.as_str(), None)?;
        let present = BTreeMap::from_iter(objects.iter().map(|it| (it.description.sop_instance.as_str(), &it.hash)));
        let mut lost = Manifest::from_bytes(&stored.manifest)?.objects;
        let had = |sop: &str| lost.iter().any(|it| it.sop_instance.as_str() == sop);
        let mut corrected = replaced::of_study(self.catalogue.view(), revision.study_uid.as_str())?;
        let withheld = replaced::withheld(self.catalogue.view(), revision.study_uid.as_str())?;
        corrected.retain(|it| had(&it.report) && !had(&it.by));
        corrected.retain(|it| present.contains_key(it.by.as_str()) || withheld.contains(&it.report));
        lost.retain(|object| corrected.iter().all(|it| it.report != object.sop_instance.as_str()));
        // The versions before a corrected one leave the study with it.
        lost.retain(|object| corrected.is_empty() || withheld.iter().all(|it| it != object.sop_instance.as_str()));
        lost.retain(|it| match &it.content {
            ObjectContent::Verified { hash, .. } => present.get(it.sop_instance.as_str()) != Some(&hash.as_bytes()),
            ObjectContent::Declared => false,
        });
        let lacks_report =
            lost.iter().any(|it| is_report(it.sop_class.as_str()) && !present.contains_key(it.sop_instance.as_str()));
        let why = match (lacks_report, corrected.is_empty()) {
            (true, _) => Closed::ReportWithdrawn,
            (false, false) => Closed::ReportCorrected,
            (false, true) => Closed::Revised,
        };
        let count = (lost.len() + corrected.len()) as u32;
        Ok((count > 0).then_some((why, count)))
    }
}

//! The proof that a study may be shown, and the reads that require it.

use tessera_policy::Purpose;
use tessera_site::catalogue::copies::{self, CopyRecord};
use tessera_site::catalogue::{self, ObjectRecord};
use tessera_site::features::audit::Concerning;

use super::{Access, AccessError, CopyUnavailable};

/// Proof that one request may see one study. Access to a working copy can end at any time: see [`Access::recheck`].
#[derive(Clone)]
pub struct StudyAccess {
    study_uid: String,
    source: Source,
}

#[derive(Clone)]
enum Source {
    Own,
    /// A working copy, with the purpose of the request if it stated one.
    Copy(Box<CopyRecord>, Option<Purpose>),
}

impl StudyAccess {
    pub(super) fn own(study_uid: String) -> Self {
        Self { study_uid, source: Source::Own }
    }

    pub(super) fn working_copy(copy: CopyRecord, study_uid: String, purpose: Option<Purpose>) -> Self {
        Self { study_uid, source: Source::Copy(Box::new(copy), purpose) }
    }

    pub fn study_uid(&self) -> &str {
        &self.study_uid
    }

    /// The purpose that the request for a working copy stated.
    pub(super) fn purpose(&self) -> Option<Purpose> {
        match &self.source {
            Source::Own => None,
            Source::Copy(_, purpose) => *purpose,
        }
    }

    pub fn concerning(&self) -> Concerning {
        let uid = self.study_uid.clone();
        match self.copy() {
            None => Concerning::Study(uid),
            Some(copy) => Concerning::Copy(copy.id.clone(), uid),
        }
    }

    /// The working copy, or `None` for one of this site's own studies.
    pub fn copy(&self) -> Option<&CopyRecord> {
        match &self.source {
            Source::Own => None,
            Source::Copy(copy, _) => Some(copy),
        }
    }
}

impl Access {
    /// Returns the objects of a study, of one series, or one instance of a series. The result is never empty. Blocks
    /// for the disk.
    pub fn objects(
        &self,
        proof: &StudyAccess,
        series: Option<&str>,
        instance: Option<&str>,
    ) -> Result<Vec<ObjectRecord>, AccessError> {
        let view = self.view();
        let is_within = |object: &ObjectRecord| {
            let description = &object.description;
            description.study == proof.study_uid && series.is_none_or(|series| description.series == series)
        };
        let objects = match (proof.copy(), instance) {
            (None, None) => catalogue::objects_of(view, &proof.study_uid, series)?,
            (None, Some(instance)) => catalogue::object(view, instance)?.into_iter().filter(is_within).collect(),
            (Some(copy), None) => copies::objects(view, &copy.id, series)?,
            (Some(copy), Some(instance)) => {
                copies::object(view, &copy.id, series.unwrap_or_default(), instance)?.into_iter().collect()
            }
        };
        if objects.is_empty() { Err(AccessError::ObjectNotFound) } else { Ok(objects) }
    }

    /// Checks that a proof still holds. A gateway calls this before each chunk that it sends and after each wait for
    /// its client, and aborts the transfer on an error. Blocks for the disk.
    pub fn recheck(&self, proof: &StudyAccess) -> Result<(), CopyUnavailable> {
        let Source::Copy(opened, purpose) = &proof.source else { return Ok(()) };
        match copies::copy(self.view(), &opened.id) {
            Ok(Some(copy)) => self.check_copy(&copy, *purpose),
            Ok(None) => Err(CopyUnavailable::Evicted),
            Err(error) => Err(CopyUnavailable::Unverifiable(error.to_string())),
        }
    }
}

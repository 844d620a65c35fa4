//! The proof that a study may be shown, and the reads that require it.

use std::sync::Arc;

use tessera_policy::Purpose;
use tessera_site::catalogue::copies::{self, Closed, CopyRecord, CopyState};
use tessera_site::catalogue::{self, LocalPatient, ObjectRecord, SeriesRecord, StudyRecord};
use tessera_site::features::audit::Concerning;
use tessera_site::features::deidentified::DeidentifiedCopy;
use tessera_site::features::validity::OnScreen;
use tessera_site::internal::without_withdrawn_findings;

use super::presence::availability;
use super::{Access, AccessError, CopyUnavailable, RequestContext};

/// Proof that one request may see one study. Access can end at any time: see [`Access::recheck`].
#[derive(Clone)]
pub struct StudyAccess {
    study_uid: String,
    source: Source,
    preview: Option<Arc<Preview>>,
}

/// What goes with the proof of an incomplete copy.
struct Preview {
    context: RequestContext,
    /// Empty until [`Access::outline`] has listed them.
    series: Vec<SeriesRecord>,
}

#[derive(Clone)]
enum Source {
    /// With the patient that it was opened for.
    Own(LocalPatient),
    /// A working copy, with the purpose of the request if it stated one.
    Copy(Box<CopyRecord>, Option<Purpose>),
    Deidentified(Box<DeidentifiedCopy>),
}

impl StudyAccess {
    pub(super) fn own(study_uid: String, patient: LocalPatient) -> Self {
        Self { study_uid, source: Source::Own(patient), preview: None }
    }

    pub(super) fn of_deidentified(copy: DeidentifiedCopy) -> Self {
        Self { study_uid: copy.key.uid.clone(), source: Source::Deidentified(Box::new(copy)), preview: None }
    }

    pub fn deidentified(&self) -> Option<&DeidentifiedCopy> {
        if let Source::Deidentified(copy) = &self.source { Some(copy) } else { None }
    }

    pub(super) fn working_copy(
        copy: CopyRecord,
        study_uid: &str,
        context: &RequestContext,
        purpose: Option<Purpose>,
    ) -> Self {
        let preview = || Arc::new(Preview { context: context.clone(), series: Vec::new() });
        let preview = (copy.state == CopyState::Partial).then(preview);
        Self { study_uid: study_uid.to_owned(), source: Source::Copy(Box::new(copy), purpose), preview }
    }

    /// Adds an incomplete copy's series, and lets `describe` fill in its study.
    pub(super) fn outlined(mut self, series: Vec<SeriesRecord>, describe: impl FnOnce(&mut StudyRecord)) -> Self {
        if let Source::Copy(copy, _) = &mut self.source {
            describe(&mut copy.study);
        }
        self.preview = self.preview.map(|it| Arc::new(Preview { context: it.context.clone(), series }));
        self
    }

    /// The working copy, if it was incomplete when it was opened.
    pub fn incomplete(&self) -> Option<&CopyRecord> {
        self.copy().filter(|_| self.preview.is_some())
    }

    /// The series of an incomplete copy.
    pub(crate) fn outline(&self) -> Option<&[SeriesRecord]> {
        self.preview.as_ref().map(|it| &it.series[..])
    }

    /// The request that opened an incomplete copy.
    pub(super) fn context(&self) -> Option<&RequestContext> {
        self.preview.as_ref().map(|it| &it.context)
    }

    pub fn study_uid(&self) -> &str {
        &self.study_uid
    }

    /// The purpose that the request for a working copy stated.
    pub(super) fn purpose(&self) -> Option<Purpose> {
        match &self.source {
            Source::Own(_) | Source::Deidentified(_) => None,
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
            Source::Own(_) | Source::Deidentified(_) => None,
            Source::Copy(copy, _) => Some(copy),
        }
    }
}

impl Access {
    /// Returns the objects of a study, of one series, or one instance of a series, apart from reports whose critical
    /// finding was withdrawn. The result is never empty. Blocks for the disk.
    pub fn objects(
        &self,
        proof: &StudyAccess,
        series: Option<&str>,
        instance: Option<&str>,
    ) -> Result<Vec<ObjectRecord>, AccessError> {
        let objects = without_withdrawn_findings(self.view(), self.all_objects(proof, series, instance)?)?;
        if objects.is_empty() { Err(AccessError::ObjectNotFound) } else { Ok(objects) }
    }

    pub(crate) fn all_objects(
        &self,
        proof: &StudyAccess,
        series: Option<&str>,
        instance: Option<&str>,
    ) -> Result<Vec<ObjectRecord>, AccessError> {
        let view = self.view();
        if let Some(copy) = proof.deidentified() {
            let objects = catalogue::deidentified::objects(view, &copy.key, series, instance)?;
            self.archive.check_available(&objects).map_err(AccessError::Unavailable)?;
            return if objects.is_empty() { Err(AccessError::ObjectNotFound) } else { Ok(objects) };
        }
        let is_within = |object: &ObjectRecord| {
            let description = &object.description;
            description.study == proof.study_uid && series.is_none_or(|series| description.series == series)
        };
        let mut objects = match (proof.copy(), instance) {
            (None, None) => catalogue::objects_of(view, &proof.study_uid, series)?,
            (None, Some(instance)) => catalogue::object(view, instance)?.into_iter().filter(is_within).collect(),
            (Some(_), None) if proof.preview.is_some() => return Err(AccessError::Incomplete),
            (Some(copy), _) => self.copy_objects(&proof.study_uid, &copy.id, series, instance)?,
        };
        if proof.copy().is_none() {
            let is_named = |it: &ObjectRecord| instance.is_none_or(|sop| it.description.sop_instance == sop);
            objects.extend(self.results(&proof.study_uid)?.into_iter().filter(is_within).filter(is_named));
        }
        self.archive.check_available(&objects).map_err(AccessError::Unavailable)?;
        if objects.is_empty() { Err(AccessError::ObjectNotFound) } else { Ok(objects) }
    }

    /// A gateway calls this when it sends the caller an image, for the checks of the caller's report.
    pub fn note_image_sent(&self, proof: &StudyAccess) {
        if let Err(error) = self.federated.note_image_sent(&proof.study_uid, proof.copy().map(|it| &it.id.holder)) {
            tracing::error!(%error, "failed to record that a reader was sent an image");
        }
    }

    /// What a page polls [`Self::watch`] with while it shows the study. Blocks for the disk.
    pub fn stamp(&self, proof: &StudyAccess) -> Result<Option<String>, AccessError> {
        let given = match &proof.source {
            Source::Own(patient) => OnScreen::Own(patient),
            Source::Copy(copy, _) => OnScreen::Copy(&copy.id),
            Source::Deidentified(_) => return Ok(None),
        };
        self.federated.stamp(&proof.study_uid, given).map_err(|error| AccessError::Internal(format!("{error:#}")))
    }

    /// Whether the holder's PACS did not send all of the study. Blocks for the disk.
    pub fn lacks_images(&self, proof: &StudyAccess) -> Result<bool, AccessError> {
        Ok(match &proof.source {
            Source::Own(_) => self.archive.lacks_images(&proof.study_uid)?,
            Source::Copy(copy, _) => self.federated.lacks_images(&proof.study_uid, copy),
            Source::Deidentified(_) => false,
        })
    }

    /// Whether an own study was deleted in its PACS, which may have purged it or refiled it as another patient's.
    pub fn is_deleted_in_pacs(&self, proof: &StudyAccess) -> Result<bool, AccessError> {
        Ok(matches!(proof.source, Source::Own(_)) && catalogue::declared::is_deleted(self.view(), &proof.study_uid)?)
    }

    /// Checks that the caller's token or session still holds.
    pub fn recheck_credential(&self) -> Result<(), CopyUnavailable> {
        if self.credential.as_ref().is_some_and(|is_valid| !is_valid()) {
            return Err(CopyUnavailable::Closed(Closed::AccountEnded));
        }
        Ok(())
    }

    /// Checks that a proof still holds. A gateway calls this before each chunk that it sends and after each wait for
    /// its client, and aborts the transfer on an error. Blocks for the disk.
    pub fn recheck(&self, proof: &StudyAccess) -> Result<(), CopyUnavailable> {
        self.recheck_credential()?;
        let (opened, purpose) = match &proof.source {
            Source::Own(patient) => return availability(self.federated.own_closed(&proof.study_uid, patient)),
            Source::Copy(opened, purpose) => (opened, purpose),
            Source::Deidentified(opened) => {
                let why = |present: Option<Result<DeidentifiedCopy, Closed>>| match present {
                    Some(Ok(it)) if it.since == opened.since => None,
                    Some(Err(why)) => Some(why),
                    _ => Some(Closed::Revised),
                };
                return availability(self.federated.deidentified(&proof.study_uid).map(why));
            }
        };
        match copies::copy(self.view(), &opened.id) {
            // An eviction begins by making the copy partial.
            Ok(Some(copy)) if copy.state == CopyState::Partial && proof.preview.is_none() => {
                Err(CopyUnavailable::Evicted)
            }
            Ok(Some(copy)) => self.check_copy(&copy, *purpose),
            Ok(None) => Err(CopyUnavailable::Evicted),
            Err(error) => Err(CopyUnavailable::Unverifiable(error.to_string())),
        }
    }
}

//! The operations on archive credentials and patients' requests.

use tessera_api::Result;
use tessera_api::film::{IssuedLink, PortalLink};
use tessera_api::patient_archive::{NewArchiveCredential, PatientArchiveApi, ReadingRequest, ReadingRequestAnswer};
use tessera_api::patient_request::PatientRequest;
use tessera_base::time::rfc3339;
use tessera_dicom::charset::display_name;
use tessera_site::features::film::{IssueArchive, LinkKind, ReadingAnswer};

use super::Context;
use super::film::identity_check_of;
use crate::film::link;

impl PatientArchiveApi for Context {
    async fn issue_archive_credential(&self, new: NewArchiveCredential) -> Result<IssuedLink> {
        let identity_check = identity_check_of(new.identity_check);
        let request = IssueArchive { patient: new.patient, identity_check, note: new.note, phone: new.phone };
        self.slip(self.desk().issue_archive(&self.caller, request).await).await
    }

    async fn list_archive_credentials(&self, request: PatientRequest) -> Result<Vec<PortalLink>> {
        let found = self.desk().archives(&self.caller, &request.patient).await;
        Ok(self.operations.answer(found)?.into_iter().map(link).collect())
    }

    async fn revoke_archive_credential(&self, id: String) -> Result<PortalLink> {
        self.operations.answer(self.desk().revoke(&self.caller, &id, Some(LinkKind::Archive)).await).map(link)
    }

    async fn unlock_archive_credential(&self, id: String) -> Result<PortalLink> {
        self.operations.answer(self.desk().unlock(&self.caller, &id, Some(LinkKind::Archive)).await).map(link)
    }

    async fn reading_requests(&self) -> Result<Vec<ReadingRequest>> {
        let waiting = self.operations.answer(self.desk().reading_requests(&self.caller).await)?;
        let shown = waiting.into_iter().map(|(request, study)| ReadingRequest {
            study_uid: request.study,
            patient_name: display_name(&study.description.patient_name),
            patient_id: study.description.patient_id,
            study_date: study.description.study_date,
            modalities: study.modalities.into_iter().collect(),
            description: study.description.study_description,
            question: request.question,
            requested: rfc3339(request.requested_ms),
        });
        Ok(shown.collect())
    }

    async fn answer_reading_request(&self, body: ReadingRequestAnswer) -> Result<()> {
        let answer = match body.case {
            Some(case) => ReadingAnswer::Confirmed(case),
            None => ReadingAnswer::Declined(body.reason.unwrap_or_default()),
        };
        self.operations.answer(self.desk().answer_reading_request(&self.caller, &body.study, answer).await)
    }
}

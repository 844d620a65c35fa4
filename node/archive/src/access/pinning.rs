//! Retrieves an own study whose images are still in the PACS, before it is shown.

use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_site::catalogue::pins::PinError;
use tessera_site::catalogue::{self, SeriesRecord, StudyRecord, declared};
use tessera_site::features::disclosure::PinStage;

use super::{Access, AccessError, HolderRefused, StudyAccess};
use crate::Archive;

impl Archive {
    /// Keeps a study's images from eviction for a while, and returns whether it must be [pinned](Self::pin) first.
    pub fn reserve_images(&self, study: &StudyRecord) -> Result<bool, AccessError> {
        Ok(self.catalogue.reserve_images(study, tessera_base::time::now_ms())?)
    }

    /// Whether the PACS did not send all of a study.
    pub fn is_incomplete(&self, study: &StudyRecord) -> Result<bool, AccessError> {
        Ok(self.lacks_images(&study.description.study)?)
    }

    /// Waits until a declared or evicted study is retrieved.
    pub async fn pin(&self, study: &StudyRecord) -> Result<(), AccessError> {
        let site = self.config.site.iter().find(|site| site.id.as_str() == study.site);
        let by = site.unwrap_or_else(|| self.config.default_site()).legal_name.clone();
        self.catalogue.pins().request(&study.description.study).await.map_err(|error| match error {
            PinError::Unavailable(why) => {
                let reasons = vec![format!("{}: {why}", PinStage::PacsUnavailable)];
                let why = "the images cannot be shown now".to_owned();
                AccessError::HolderRefused(HolderRefused { code: RefusalCode::BUSY, by, why, reasons })
            }
            PinError::Failed(why) => AccessError::FetchFailed(tessera_api::Error::refused(why)),
        })
    }
}

impl Access {
    /// Returns whether the study had to be pinned. Its patient may then have changed, so the proof is outdated.
    pub(super) async fn pin(&self, proof: &StudyAccess) -> Result<bool, AccessError> {
        let is_own = proof.copy().is_none() && proof.deidentified().is_none();
        let own = if is_own { catalogue::study(self.view(), proof.study_uid())? } else { None };
        let Some(study) = own else { return Ok(false) };
        if !self.archive.reserve_images(&study)? {
            return Ok(false);
        }
        self.archive.pin(&study).await.map(|()| true)
    }

    /// Pins a study only if the PACS has a report series of it.
    pub async fn pin_for_reports(&self, proof: &StudyAccess) -> Result<(), AccessError> {
        for SeriesRecord { description, objects } in catalogue::series_of(self.view(), proof.study_uid())? {
            let is_report = matches!(&*description.modality, "SR" | "DOC");
            if is_report && declared::objects_held(self.view(), &description)? < objects.max(1) {
                return self.pin(proof).await.map(drop);
            }
        }
        Ok(())
    }
}

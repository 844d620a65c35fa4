//! `tessera encounter`.

use tessera_api::Result;
use tessera_api::access::{Encounter, EncounterApi, EncounterQuery, NewEncounter};
use tessera_site::features::encounters::OpenEncounter;

use super::Operations;

impl EncounterApi for Operations {
    async fn open_encounter(&self, call: NewEncounter) -> Result<Encounter> {
        let NewEncounter { patient, clinician, notice_given: is_notice_given, hours, reference } = call;
        let request = OpenEncounter { patient: self.patient(&patient), clinician, is_notice_given, hours, reference };
        Ok(self.answer(self.site.access.encounters.open(&self.caller(), request).await)?.into())
    }

    async fn search_encounters(&self, query: EncounterQuery) -> Result<Vec<Encounter>> {
        let patient = query.patient.filter(|text| !text.trim().is_empty()).map(|text| self.patient(&text));
        let open = self.site.access.encounters.list(&self.caller(), patient.as_deref()).await;
        Ok(self.answer(open)?.into_iter().map(Into::into).collect())
    }

    async fn close_encounter(&self, id: String) -> Result<()> {
        self.answer(self.site.access.encounters.close(&self.caller(), &id).await)
    }
}

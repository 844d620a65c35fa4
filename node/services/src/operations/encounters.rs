//! `tessera encounter`.

use tessera_api::access::{Encounter, EncounterQuery, NewEncounter};
use tessera_site::features::encounters::OpenEncounter;

use super::Operations;

impl Operations {
    pub async fn open_encounter(&self, user: &str, call: NewEncounter) -> anyhow::Result<Encounter> {
        let NewEncounter { patient, clinician, notice_given: is_notice_given, hours, reference } = call;
        let request = OpenEncounter { patient: self.patient(&patient), clinician, is_notice_given, hours, reference };
        Ok(self.answer(self.site.access.encounters.open(&self.caller(user), request).await)?.into())
    }

    pub async fn encounters(&self, user: &str, query: EncounterQuery) -> anyhow::Result<Vec<Encounter>> {
        let patient = query.patient.filter(|text| !text.trim().is_empty()).map(|text| self.patient(&text));
        let open = self.site.access.encounters.list(&self.caller(user), patient.as_deref()).await;
        Ok(self.answer(open)?.into_iter().map(Into::into).collect())
    }

    pub async fn close_encounter(&self, user: &str, id: &str) -> anyhow::Result<()> {
        self.answer(self.site.access.encounters.close(&self.caller(user), id).await)
    }
}

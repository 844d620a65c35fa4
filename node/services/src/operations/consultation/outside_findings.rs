//! The critical findings of a case's study that were raised outside the case.

use tessera_api::Result;
use tessera_api::internal::{OutsideFinding, OutsideFindingApi};
use tessera_base::time::rfc3339;
use tessera_site::internal::{StudyFinding, outside_findings};

use super::super::Operations;

fn shown(finding: StudyFinding) -> OutsideFinding {
    OutsideFinding { code: finding.code, name: finding.name, text: finding.text, raised: rfc3339(finding.at.0) }
}

impl OutsideFindingApi for Operations {
    async fn outside_findings(&self, id: String) -> Result<Vec<OutsideFinding>> {
        let caller = self.caller();
        let case = self.answer(self.consultations().find(&caller, &id))?;
        let findings = self.answer(outside_findings(&self.site, &caller, &case))?;
        if !findings.is_empty() {
            // Audits the read.
            self.answer(self.consultations().read(&caller, &id).await)?;
        }
        Ok(findings.into_iter().map(shown).collect())
    }
}

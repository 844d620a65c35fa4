//! Takes the studies of a patient who is attending the hospital ahead of the backlog.

use tessera_policy::Identifier;

use super::PatientInput;
use crate::Result;
use crate::catalogue::backlog;
use crate::catalogue::declared::{self, Lane};

impl PatientInput {
    /// A failure must not refuse the admission or the order: the studies then wait for their turn.
    pub(crate) fn bring_forward(&self, patient: &Identifier) {
        if let Err(error) = self.try_bring_forward(patient) {
            tracing::warn!(%error, "failed to take a patient's studies ahead of the backlog");
        }
    }

    fn try_bring_forward(&self, patient: &Identifier) -> Result<()> {
        let (catalogue, view) = (&self.identities.catalogue, self.identities.catalogue.view());
        let listings = backlog::listings(view)?;
        if listings.is_empty()
            && backlog::tally(view)?.waiting == 0
            && declared::jobs_after(view, Lane::Backlog, "", 1)?.is_empty()
        {
            return Ok(());
        }
        let mut locals = self.aliases(patient)?;
        for document in locals.clone().iter().filter(|it| it.kind().is_person_wide()) {
            locals.extend(self.identities.supported_pairs(document)?);
        }
        // A placeholder would bring everybody forward who ever had it.
        locals.retain(|it| !it.kind().is_person_wide() && it.defect().is_none());
        for local in std::collections::BTreeSet::from_iter(locals) {
            listings.iter().for_each(|it| catalogue.want_patient(&it.device, local.reveal()));
            for study in self.identities.studies_of(&local)? {
                catalogue.bring_forward(&study.description.study)?;
            }
        }
        Ok(())
    }
}

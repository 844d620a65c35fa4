//! The privacy officer's approval of a project's texts.

use std::collections::{BTreeMap, BTreeSet};

use tessera_policy::Role;

use super::{Project, Research, ResearchError};
use crate::features::deidentified::TextList;
use crate::{Caller, Result, message};

impl Research {
    fn under_officer(&self, caller: &Caller, id: &[u8; 16]) -> Result<Project> {
        let project = self.get(id, &caller.site)?.filter(|it| it.is_decided_by(caller));
        Ok(project.filter(|_| caller.role == Role::LegalOfficer).ok_or(ResearchError::NotFound)?)
    }

    /// The distinct texts of the project's copies that stay only with approval.
    pub async fn texts(&self, caller: &Caller, id: &[u8; 16]) -> Result<TextList> {
        let (project, copies) = (self.under_officer(caller, id)?, self.copies.clone());
        self.holder.runtime.offload(move || copies.texts(&project.site, project.terms.set())).await
    }

    /// Approves listed texts (`true`) or withdraws their approval. The studies that have them are delivered again.
    pub async fn decide_texts(&self, caller: &Caller, id: &[u8; 16], decisions: BTreeMap<u64, bool>) -> Result<()> {
        let (project, copies) = (self.under_officer(caller, id)?, self.copies.clone());
        if self.stage(&project, &caller.site).is_final() {
            return Err(ResearchError::Ended.into());
        }
        let list = self.texts(caller, id).await?;
        let listed = BTreeSet::from_iter(list.texts.iter().map(|it| it.id));
        if !decisions.keys().all(|it| listed.contains(it)) {
            return Err(ResearchError::UnknownText.into());
        }
        let approved = decisions.values().filter(|it| **it).count();
        let (withdrawn, id) = (decisions.len() - approved, hex::encode(id));
        let batch = self.audited(
            caller,
            message!("approved {approved} texts and withdrew {withdrawn} for the research project {id}"),
        )?;
        let decide = move || copies.decide_texts(&project.site, project.terms.set(), &decisions, batch);
        self.holder.runtime.offload(decide).await?;
        self.copies.sync().await
    }
}

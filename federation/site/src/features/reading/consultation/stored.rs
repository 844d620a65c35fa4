//! Work on the stored cases as a whole.

use std::sync::Arc;

use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::attachments::{part_name, parts};
use super::book::{Record, expert_key};
use super::marks::marks_name;
use super::{Case, CaseBook};
use crate::Result;
use crate::catalogue::copies::CopyId;
use crate::features::validity::Derived;
use crate::store::Prefix;

impl Case {
    /// The evidence copies that its reports rest on.
    pub(crate) fn evidence(&self) -> impl Iterator<Item = (String, CopyId)> {
        self.record.evidence.iter().cloned()
    }

    /// When a person last acted in it.
    pub(crate) fn last_step_ms(&self) -> u64 {
        self.entries().filter(|it| it.by.is_some()).map(|it| it.at.0).max().unwrap_or(0)
    }
}

impl CaseBook {
    /// This node's own cases that have a study.
    pub fn with_study(&self, uid: &str) -> Result<Vec<Arc<Case>>> {
        self.watchers(uid)?.iter().filter_map(|(id, _)| self.get(id).transpose()).collect()
    }

    /// Deletes a case with its attachments and drafts, in one write with `batch`, unless somebody has acted in it after
    /// `until_ms`. Returns whether it did. The lists skip its slots, and the figures keep counting it.
    pub(crate) fn delete(&self, id: &ConsultationId, until_ms: u64, mut batch: Batch) -> Result<bool> {
        let _updating = self.lock();
        let Some(case) = self.get(id)?.filter(|it| it.last_step_ms() <= until_ms) else { return Ok(false) };
        let mut delete = |prefix, name: &[u8]| self.store.delete(&mut batch, prefix, name);
        delete(Prefix::Consultations, id.as_bytes());
        delete(Prefix::SiblingNews, id.as_bytes());
        delete(Prefix::EvidenceReaders, id.as_bytes());
        delete(Prefix::CaseOutcomes, id.as_bytes());
        delete(Prefix::ActiveConsultations, id.as_bytes());
        delete(Prefix::CaseBranches, id.as_bytes());
        delete(Prefix::ResultAddressees, id.as_bytes());
        delete(Prefix::ResultMoves, id.as_bytes());
        for reader in case.state.assignments.iter().map(|it| Some(&it.offer.expert)).chain([None]) {
            delete(Prefix::ReadingMarks, &marks_name(*id, reader));
        }
        for version in case.state.reports.iter().filter_map(|it| it.version) {
            delete(Prefix::Signings, &super::signatures::record_name(*id, version));
            delete(Prefix::AcceptedSignatures, &super::signatures::record_name(*id, version));
        }
        for it in &case.state.attachments {
            (0..parts(it)).for_each(|part| delete(Prefix::Attachments, &part_name(*id, &it.hash, part)));
        }
        for expert in case.state.assignments.iter().map(|it| &it.offer.expert) {
            delete(Prefix::ReportDrafts, &encode(&(id, expert_key(&expert.site, &expert.user))));
            delete(Prefix::ImagesSent, &encode(&(id, expert_key(&expert.site, &expert.user))));
            delete(Prefix::DraftChanges, &encode(&(id, expert_key(&expert.site, &expert.user))));
        }
        for it in &case.state.studies {
            delete(Prefix::Grounds, &Derived::Case.name_of(&super::grounds::name_of(*id, &it.uid)));
        }
        self.store.delete_owned(&mut batch, &*case)?;
        self.store.delete_owned(&mut batch, id)?;
        self.store.submit(batch)?;
        self.publish(&case, false);
        Ok(true)
    }

    /// Visits every case. It blocks for long.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(&Case) -> Result<()>) -> Result<()> {
        let mut ids = Vec::new();
        self.store.vault().for_each(&**self.store.engine(), Prefix::Consultations, |_, it: Record| ids.push(it.id))?;
        ids.iter().try_for_each(|id| self.get(id)?.map_or(Ok(()), |case| visit(&case)))
    }
}

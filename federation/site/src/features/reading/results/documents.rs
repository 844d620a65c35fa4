//! Numbers the documents that a platform gets for a case, and finds the one that each replaces.
//!
//! A document is recorded before it is sent, so a retry has the same numbers and a lost answer hides no document.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_federation::ConsultationId;

use super::Results;
use super::content::patient_of;
use crate::Result;
use crate::features::consultation::Case;
use crate::features::consultation::result_queue::{
    Cause, Destination, Document, Failure, Outgoing, ResultKind, Subject,
};
use crate::store::tables;

tables! {
    /// Case ID: the documents that may have reached each platform, oldest first.
    RESULT_DOCUMENTS: Table<ConsultationId, BTreeMap<String, Vec<Sent>>> {
        number: 697, scope: Node, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Kept, deletion: With(|case: &ConsultationId| [*case]),
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Sent {
    result: String,
    document: Document,
    /// It withdraws the report of a moved or deleted study.
    ends_set: bool,
    is_acknowledged: bool,
}

/// Naming an unidentified patient continues the set, because the person is the same.
fn starts_set(case: &Case, out: &Outgoing, last: Option<&Sent>) -> bool {
    let has_moved = matches!(out.result.subject, Subject::Move(_, count)
        if count > 1 || !patient_of(case).demographics().is_unidentified());
    out.result.kind != ResultKind::Withdrawal && (has_moved || last.is_some_and(|it| it.ends_set))
}

/// The ID and version of the report before a result, for when there is no record of sending it.
fn presumed_parent(case: &Case, out: &Outgoing) -> Option<(String, u32)> {
    let mut signed = case.state.reports.iter().filter_map(|it| it.version.map(|version| (it.id, version)));
    let is_correction = out.result.kind == ResultKind::Correction;
    let (entry, version) = signed.rfind(|it| out.version.is_none_or(|own| it.1 + u32::from(is_correction) <= own))?;
    Some((out.result.id_for(&out.result.destination, entry), version))
}

/// A document has one parent, so a withdrawal needs a document for each one that the platform may be showing.
fn plan(case: &Case, out: &Outgoing, history: &[Sent], is_restored: bool) -> Vec<Document> {
    let (result, last) = (&out.result, history.last());
    if starts_set(case, out, last) {
        return vec![Document { id: result.id.clone(), set: result.id.clone(), version: 1, parent: None }];
    }
    let set = last.map_or_else(|| result.about(), |it| it.document.set.clone());
    let is_withdrawal = result.kind == ResultKind::Withdrawal;
    let acknowledged = history.iter().rposition(|it| it.is_acknowledged).unwrap_or(0);
    let shown = history.iter().skip(acknowledged).map(|it| &it.document).filter(|it| it.set == set);
    let mut parents = Vec::from_iter(shown.map(|it| Some((it.id.clone(), it.version))));
    if parents.is_empty() {
        let may_exist = is_withdrawal || (is_restored && result.kind == ResultKind::Correction);
        parents.push(presumed_parent(case, out).filter(|_| may_exist));
    } else if !is_withdrawal {
        parents.truncate(1);
    }
    let used = parents.iter().flatten().map(|it| it.1).chain(last.map(|it| it.document.version)).max();
    let first = (used.unwrap_or(0) + 1).max(out.version.unwrap_or(1));
    Vec::from_iter(parents.into_iter().zip(first..).map(|(parent, version)| {
        let id = if version == first { result.id.clone() } else { format!("{}{version:04}", result.id) };
        Document { id, set: set.clone(), version, parent }
    }))
}

impl Results {
    fn history(&self, case: &ConsultationId, to: &Destination) -> Result<Vec<Sent>> {
        Ok(RESULT_DOCUMENTS.get(&self.queue.store, case)?.and_then(|mut all| all.remove(&to.name)).unwrap_or_default())
    }

    fn save_history(&self, case: &ConsultationId, to: &Destination, history: &[Sent]) -> Result<()> {
        let _updating = self.cases.book.lock();
        if self.cases.book.get(case)?.is_some() {
            let mut all = RESULT_DOCUMENTS.get(&self.queue.store, case)?.unwrap_or_default();
            all.insert(to.name.clone(), history.to_vec());
            RESULT_DOCUMENTS.write(&self.queue.store, case, &all)?;
        }
        Ok(())
    }

    /// `None` once all of a result's documents are acknowledged, or its case is deleted.
    pub(super) async fn send_documents(
        &self,
        to: &Destination,
        id: &ConsultationId,
        out: &Outgoing,
    ) -> Result<Option<Failure>> {
        let Some(case) = self.cases.book.get(id)? else { return Ok(None) };
        let (result, mut history) = (&out.result, self.history(id, to)?);
        let earlier = history.len();
        if history.iter().all(|it| it.result != result.id) {
            let ends_set = result.kind == ResultKind::Withdrawal && matches!(result.subject, Subject::Move(..));
            for document in plan(&case, out, &history, self.queue.store.restored().is_some()) {
                history.push(Sent { result: result.id.clone(), document, ends_set, is_acknowledged: false });
            }
            self.save_history(id, to, &history)?;
            self.queue.store.sync().await?;
        }
        while let Some(at) = history.iter().position(|it| it.result == result.id && !it.is_acknowledged) {
            if let Err(failure) = to.transport.send_document(out, &history[at].document).await {
                // Nothing has left the node, so no later document may name this one.
                if failure.cause == Cause::Unreachable && at == earlier {
                    self.save_history(id, to, &history[..earlier])?;
                }
                return Ok(Some(failure));
            }
            history[at].is_acknowledged = true;
            self.save_history(id, to, &history)?;
        }
        Ok(None)
    }
}

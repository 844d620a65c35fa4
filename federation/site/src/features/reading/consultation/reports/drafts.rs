//! Drafts of reports. An author's revisions in a case never repeat, so a stale window is always recognised.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::Batch;

use super::{CaseReports, FINDINGS_CHARS_MAX};
use crate::features::consultation::log::book::Reader;
use crate::features::consultation::wire::Text;
use crate::features::consultation::{Case, ConsultationError, invalid};
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, Result};

tables! {
    /// Case and reader: the draft of a report.
    REPORT_DRAFTS: Table<Reader, Draft> {
        number: Prefix::ReportDrafts, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Kept, deletion: With(|case: &Case| case.readers()),
    }
    /// Case and reader: the last revision number of the draft.
    DRAFT_CHANGES: Table<Reader, u32> {
        number: Prefix::DraftChanges, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Impersonal, deletion: With(|case: &Case| case.readers()),
    }
}

moves! {
    find [REPORT_DRAFTS, DRAFT_CHANGES] |packer, reader: &Reader| {
        packer.take(&REPORT_DRAFTS, reader)?;
        packer.take(&DRAFT_CHANGES, reader)?;
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Draft {
    pub text: Text,
    pub revision: u32,
}

impl CaseReports {
    /// A draft never leaves its author's node, and only the author sees it.
    pub fn draft(&self, caller: &Caller, case: &Case) -> Result<Option<Draft>> {
        let name = case.reader(caller);
        case.assignment_to(caller).map_or(Ok(None), |_| REPORT_DRAFTS.get(&self.store, &name))
    }

    /// It outlasts the draft's submission.
    fn last_revision(&self, caller: &Caller, case: &Case) -> Result<Option<u32>> {
        DRAFT_CHANGES.get(&self.store, &case.reader(caller))
    }

    /// Refuses a text whose revision another window has replaced or submitted.
    pub(super) fn require_newest_draft(&self, caller: &Caller, case: &Case, edited: &Draft) -> Result<()> {
        let is_stale = match self.draft(caller, case)? {
            // The same text again is a retry whose first answer was lost.
            Some(stored) => stored.revision != edited.revision && stored.text != edited.text,
            None => edited.revision != 0 && self.last_revision(caller, case)?.is_some(),
        };
        if is_stale { Err(ConsultationError::DraftChanged.into()) } else { Ok(()) }
    }

    pub(super) fn delete_draft(&self, batch: &mut Batch, caller: &Caller, case: &Case) {
        REPORT_DRAFTS.delete(&self.store, batch, &case.reader(caller));
    }

    /// Replaces the draft whose revision is given.
    pub async fn save_draft(&self, caller: &Caller, id: &str, edited: Draft) -> Result<Draft> {
        // The text is stored as it was typed, so that saving does not move the cursor.
        let parts = [
            ("findings", &edited.text.findings),
            ("impression", &edited.text.impression),
            ("advice", &edited.text.advice),
        ];
        if let Some((field, _)) = parts.iter().find(|(_, text)| text.chars().count() > 2 * FINDINGS_CHARS_MAX) {
            return Err(invalid(field, "a draft's section has at most 12000 characters"));
        }
        let (draft, ticket) = {
            let (_updating, case) = (self.book.lock(), self.cases.find(caller, id)?);
            self.cases.require(caller, &case, self.writing_step(caller, &case))?;
            self.require_newest_draft(caller, &case, &edited)?;
            let (name, mut batch) = (case.reader(caller), Batch::new());
            let draft = match self.draft(caller, &case)? {
                Some(stored) if stored.text == edited.text => stored,
                _ => {
                    self.renew(caller, &case)?;
                    let last = self.last_revision(caller, &case)?.unwrap_or(0);
                    let revision = last.max(edited.revision).wrapping_add(1);
                    DRAFT_CHANGES.put(&self.store, &mut batch, &name, &revision);
                    Draft { text: edited.text.clone(), revision }
                }
            };
            REPORT_DRAFTS.put(&self.store, &mut batch, &name, &draft);
            (draft, self.store.submit(batch)?)
        };
        self.store.durable(ticket).await.map(|()| draft)
    }
}

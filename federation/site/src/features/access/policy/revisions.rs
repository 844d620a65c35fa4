//! Changes a governed document of any kind. A text is validated where it is proposed, and again wherever it is approved.

use tessera_consensus::{Hash, SiteId};
use tessera_federation::machine::documents::Document;
use tessera_federation::wire::v2::Subject;
use tessera_storage::engine::{Batch, Ticket};

use super::trust::Trust;
use super::{Change, DocumentKind, Draft, PolicyDocument, PolicyEditor};
use crate::features::audit::Action;
use crate::features::governance::{DocumentError, Standing, short_id};
use crate::ledger::PrivacySettings;
use crate::{Caller, Result, message};

/// A [`Draft`] of any kind of document.
pub struct Edit {
    pub document: DocumentKind,
    pub site: Option<SiteId>,
    pub text: String,
    pub note: String,
    pub replaces: Option<u32>,
}

/// A [`Change`] of any kind of document.
#[derive(Clone, Debug)]
pub struct Revision {
    pub document: DocumentKind,
    pub subject: Subject,
    pub replaces: u32,
    pub before: String,
    pub after: String,
    pub proposal: Option<(Hash, Standing)>,
}

impl Edit {
    pub(super) fn of(draft: &Draft) -> Self {
        let Draft { document, site, text, note, replaces } = draft.clone();
        Self { document: DocumentKind::Released(document), site, text, note, replaces }
    }
}

impl Revision {
    pub fn of(change: &Change) -> Self {
        let Change { document, subject, replaces, before, after, proposal } = change.clone();
        Self { document: DocumentKind::Released(document), subject, replaces, before, after, proposal }
    }

    pub(super) fn released(&self) -> Option<Change> {
        let Self { document, subject, replaces, before, after, proposal } = self.clone();
        Some(Change { document: document.released()?, subject, replaces, before, after, proposal })
    }

    /// What an approver cannot read from the new text.
    pub fn explanation(&self) -> String {
        self.released().map(|change| change.explanation()).unwrap_or_default()
    }
}

/// The same text whichever editor saved it.
fn normalised(text: &str) -> String {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n").replace('\t', "    ");
    format!("{}\n", text.trim_end())
}

#[derive(Clone, Copy)]
pub struct Revisions<'a> {
    pub editor: &'a PolicyEditor,
}

impl Revisions<'_> {
    pub fn subject(self, caller: &Caller, document: DocumentKind, site: Option<SiteId>) -> Result<Subject> {
        Ok(document.subject(&self.editor.config.site_managed_by(caller, site)?))
    }

    /// The text of a version; 0 is the built-in default.
    pub fn text(self, document: DocumentKind, subject: &Subject, version: u32) -> Result<String> {
        let documents = &self.editor.documents;
        match document {
            DocumentKind::Released(document) => self.editor.text(document, subject, version),
            DocumentKind::PrivacySettings if version == 0 => Ok(PrivacySettings::default().to_text()),
            DocumentKind::PrivacySettings => documents.text(&documents.version(subject, version)?),
        }
    }

    fn validate(self, document: DocumentKind, text: &str) -> Result<()> {
        document.validate(text).map_err(DocumentError::InvalidText)?;
        document.released().map_or(Ok(()), |document| self.editor.check_against_ledger(document, text))
    }

    /// Validates an edit, and changes nothing.
    pub fn check(self, caller: &Caller, edit: &Edit) -> Result<Revision> {
        let document = edit.document;
        if !document.is_per_site() {
            self.editor.require_whole_node(caller)?;
        }
        let after = normalised(&edit.text);
        let subject = self.subject(caller, document, edit.site.clone())?;
        let newest = self.editor.documents.newest(&subject)?;
        if edit.replaces.is_some_and(|edited| edited != newest) {
            return Err(DocumentError::Outdated { newest }.into());
        }
        self.validate(document, &after)?;
        if document == DocumentKind::Released(PolicyDocument::SignatureTrust) {
            let sites = Vec::from_iter(self.editor.documents.ledger.hospitals()?.into_iter().map(|site| site.id));
            Trust::check_draft(&after, &sites).map_err(DocumentError::InvalidText)?;
        }
        // A version that is not even text must still be replaceable.
        let before = self.text(document, &subject, newest).unwrap_or_default();
        Ok(Revision { document, subject, replaces: newest, before, after, proposal: None })
    }

    pub async fn propose(self, caller: &Caller, edit: &Edit) -> Result<Revision> {
        let revision = self.check(caller, edit)?;
        if revision.before == revision.after {
            return Err(DocumentError::Unchanged.into());
        }
        let documents = &self.editor.documents;
        let subject = revision.subject.clone();
        let audited = |id: &Hash| self.audited(caller, "proposed", &revision, id);
        let proposed = documents.propose_with(subject, revision.replaces, &revision.after, &edit.note, audited).await;
        self.finish(revision, proposed).await
    }

    /// What an open proposal would change. `None` for a proposal of another feature's document.
    pub fn of_proposal(self, proposal: &Document) -> Option<Revision> {
        let subject = proposal.header.subject.clone();
        let replaces = proposal.header.replaces;
        let document = DocumentKind::needing_approval(&subject)?;
        let before = self.text(document, &subject, replaces).unwrap_or_default();
        let after = self.editor.documents.text(proposal).unwrap_or_default();
        Some(Revision { document, subject, replaces, before, after, proposal: None })
    }

    pub async fn approve(self, caller: &Caller, id: &str) -> Result<Revision> {
        let (proposal, revision) = self.open_proposal(caller, id)?;
        // Unlike the displayed text, this fails for bytes that are no text.
        self.validate(revision.document, &self.editor.documents.text(&proposal)?)?;
        let batch = self.audited(caller, "approved", &revision, &proposal.id)?;
        let standing = self.editor.documents.vote(&proposal, true, batch).await;
        self.finish(revision, standing.map(|standing| (proposal.id, standing))).await
    }

    pub async fn withdraw(self, caller: &Caller, id: &str) -> Result<Revision> {
        let (proposal, revision) = self.open_proposal(caller, id)?;
        let batch = self.audited(caller, "withdrew", &revision, &proposal.id)?;
        let standing = self.editor.documents.vote(&proposal, false, batch).await;
        self.finish(revision, standing.map(|standing| (proposal.id, standing))).await
    }

    pub(super) fn open_proposal(self, caller: &Caller, id: &str) -> Result<(Document, Revision)> {
        self.editor.require_whole_node(caller)?;
        let proposal = self.editor.documents.proposal(id)?;
        let not_found = || DocumentError::ProposalNotFound(short_id(&proposal.id));
        let revision = self.of_proposal(&proposal).ok_or_else(not_found)?;
        Ok((proposal, revision))
    }

    fn audited(self, caller: &Caller, verb: &str, revision: &Revision, id: &Hash) -> Result<Batch> {
        let version = revision.replaces + 1;
        let detail = message!("{verb} {} version {} ({})", revision.document.name(), version, short_id(id));
        self.editor.audit.batch(caller, Action::PolicyChanged, &detail)
    }

    /// Waits for the audit record, also of a change that is still pending.
    async fn finish(self, revision: Revision, outcome: Result<(Hash, Standing)>) -> Result<Revision> {
        self.editor.audit.durable(Ticket::ZERO).await?;
        Ok(Revision { proposal: Some(outcome?), ..revision })
    }
}

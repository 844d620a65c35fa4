//! Switches stricter privacy on in a new federation, and finds the nodes that do not enforce it.
//!
//! Release 0.4 ignores the switch, and announces the same protocol. So a node that enforces it says so once, in a
//! document of its own, and every other hospital's node counts as not enforcing it.

use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::wire::v1::Role;
use tessera_consensus::{NodeId, SiteId, kernel};
use tessera_federation::wire::v2::{Scope, Subject};

use crate::features::governance::{DocumentError, Documents, short_id};
use crate::features::policy::{DocumentKind, Edit, PolicyEditor, Revisions};
use crate::finding::Finding;
use crate::ledger::{AccessChanges, PrivacySettings};
use crate::retry::{Round, retry_on_error};
use crate::text::Message;
use crate::{Caller, Result, SiteError, message};

const STATEMENT_TYPE: u8 = 21;
const STATEMENT: &str = "enforces_strict_privacy = true\n";
/// By which the other founders know the proposal of the set-up.
const SET_UP_NOTE: &str = "创建联盟时开启";
const RETRY_PAUSE: Duration = Duration::from_secs(60);
/// In a finding. The review list has all.
const NODES_NAMED: usize = 10;

/// A core node's part in founding a federation in the browser.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Founder {
    Proposes,
    Approves,
}

pub struct StrictPrivacy {
    pub(crate) editor: PolicyEditor,
    pub(crate) changes: Arc<AccessChanges>,
}

fn statement_of(site: SiteId) -> Subject {
    Subject { document_type: STATEMENT_TYPE, scope: Scope::Site(site) }
}

/// The outbox has such a change, so it must not be repeated.
fn is_pending(error: &SiteError) -> bool {
    matches!(error, SiteError::Document(DocumentError::Pending))
}

impl StrictPrivacy {
    fn documents(&self) -> &Documents {
        &self.editor.documents
    }

    /// The hospitals' nodes that have not said that they enforce it, with their sites. None while it is off.
    pub fn nodes_not_enforcing(&self) -> Result<Vec<String>> {
        let ledger = &self.documents().ledger;
        let mut labels = Vec::new();
        if !ledger.privacy()?.is_strict {
            return Ok(labels);
        }
        for record in kernel::nodes(ledger.state())? {
            let node = record.join.node_id();
            if record.is_active() && record.role != Role::Observer && !self.has_stated(&node)? {
                labels.push(ledger.node_label(&node)?);
            }
        }
        Ok(labels)
    }

    /// Only a core node has it, whose operator governs the members.
    pub fn finding(&self) -> Result<Option<Finding>> {
        if !self.documents().ledger.is_core()? {
            return Ok(None);
        }
        let nodes = self.nodes_not_enforcing()?;
        if nodes.is_empty() {
            return Ok(None);
        }
        let names = Message::join(nodes.iter().take(NODES_NAMED).map(Message::verbatim), ", ");
        let says = message!("{} nodes do not enforce stricter privacy, among them {names}", nodes.len());
        let remedy = "have them upgraded from release 0.4, or started and connected";
        Ok(Some(Finding::warning("access.privacy_not_enforced", says).remedy(remedy)))
    }

    fn has_stated(&self, node: &NodeId) -> Result<bool> {
        for site in self.documents().ledger.sites_of(node)? {
            // Two nodes may represent one site.
            if self.documents().versions(&statement_of(site.id))?.iter().any(|version| version.proposer == *node) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Makes this node's statement once the switch is on.
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let Documents { commands, ledger, runtime } = self.documents();
        ledger.caught_up().await;
        loop {
            let changed = self.changes.on_change();
            match self.state_enforcement().await {
                Err(error) if is_pending(&error) => {
                    ledger.wait_for(|| (commands.outbox().waiting() == 0).then_some(())).await;
                }
                stated => match retry_on_error(stated, "the statement on stricter privacy")? {
                    Round::Done => changed.await,
                    Round::Retry => runtime.pace(RETRY_PAUSE).await,
                },
            }
        }
    }

    pub(crate) async fn state_enforcement(&self) -> Result<()> {
        let documents = self.documents();
        let node = documents.ledger.node();
        if !documents.ledger.privacy()?.is_strict || self.has_stated(&node)? {
            return Ok(());
        }
        let Some(site) = documents.ledger.present_sites_of(&node)?.into_iter().next() else { return Ok(()) };
        let subject = statement_of(site.id);
        let replaces = documents.newest(&subject)?;
        documents.propose(subject, replaces, STATEMENT, "").await.map(drop)
    }

    /// Does a founder's part in enacting the first version. It returns when that is done or no longer needed.
    pub async fn switch_on(&self, caller: &Caller, founder: Founder) -> Result<()> {
        let ledger = &self.documents().ledger;
        ledger.caught_up().await;
        loop {
            let grew = ledger.on_growth();
            match self.try_switching_on(caller, founder).await {
                Ok(Round::Done) => return Ok(()),
                Ok(Round::Retry) => {}
                Err(error) if is_pending(&error) => return Ok(()),
                Err(error) if error.is_disk_failure() => return Err(error),
                Err(error) => tracing::warn!(%error, "failed to switch stricter privacy on; will retry"),
            }
            grew.await;
        }
    }

    async fn try_switching_on(&self, caller: &Caller, founder: Founder) -> Result<Round> {
        let documents = self.documents();
        let document = DocumentKind::PrivacySettings;
        let subject = document.subject(&caller.site);
        if !documents.ledger.is_core()? || documents.newest(&subject)? > 0 {
            return Ok(Round::Done);
        }
        if !documents.ledger.has_protocol_2()? {
            return Ok(Round::Retry);
        }
        let revisions = Revisions { editor: &self.editor };
        let text = PrivacySettings::STRICT.to_text();
        if founder == Founder::Proposes {
            let edit = Edit { document, site: None, text, note: SET_UP_NOTE.into(), replaces: Some(0) };
            return revisions.propose(caller, &edit).await.map(|_| Round::Done);
        }
        for proposal in documents.proposals()? {
            let header = &proposal.header;
            if header.subject == subject && header.note == SET_UP_NOTE && documents.text(&proposal)? == text {
                return revisions.approve(caller, &short_id(&proposal.id)).await.map(|_| Round::Done);
            }
        }
        Ok(Round::Retry)
    }
}

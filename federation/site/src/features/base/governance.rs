//! Governed documents: versioned texts that a member proposes, the core approves, and every node reads from its
//! replica. A feature gives the text its meaning and validates it; this service moves it through the ledger.

use std::sync::Arc;
use std::time::Duration;

use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::{Hash, Lane, LedgerIndex};
use tessera_federation::machine::documents::{self, Document};
use tessera_federation::outbox::URGENT_COMMANDS_MAX;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{self, DocumentPart, DocumentVote, Subject};
use tessera_storage::engine::Batch;

use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::submission::{CommandContext, Commands};
use crate::{InputError, Result, SiteError, message};

/// How long an operation waits for certification.
const CERTIFICATION_WAIT: Duration = Duration::from_secs(10);
/// Bytes of a proposal's hash that people type.
const ID_BYTES: usize = 12;
pub const NOTE_CHARS_MAX: usize = 250;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "document.", serialize_all = "snake_case")]
pub enum DocumentError {
    #[error("the federation has not activated protocol 2, which governed documents need")]
    NotActive,
    #[error("a regulator's node cannot propose or approve documents")]
    Observer,
    #[error("{0}")]
    InvalidText(String),
    #[error("the note must have at most {NOTE_CHARS_MAX} characters, on one line")]
    InvalidNote,
    #[error("the text is the same as the version in force")]
    Unchanged,
    #[error("{}", message!("version {newest} was enacted in the meantime; apply the change to that version"))]
    Outdated { newest: u32 },
    #[error("{}", message!(
        "no open proposal has the ID {_0}; it may have been enacted, withdrawn or overtaken by another version"
    ))]
    ProposalNotFound(String),
    #[error("{}", message!("this node does not have version {_0} of the document"))]
    VersionNotFound(u32),
    #[error("only a core node can approve a proposal")]
    NotCore,
    #[error("only the node that made a proposal can withdraw it")]
    NotProposer,
    #[error("this node serves several sites, so only its operator can act for it in the federation")]
    SharedNode,
    /// The change is durable here, and will reach the ledger.
    #[error("the change is stored, and takes effect when the core is reachable; do not repeat it")]
    Pending,
}

/// Where a proposal stands after an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Proposed { approvals_missing: usize },
    InForce,
    Withdrawn,
}

pub struct Documents {
    pub(crate) commands: Arc<Commands>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

/// A proposal's ID as people type it.
pub fn short_id(id: &Hash) -> String {
    hex::encode(&id.as_bytes()[..ID_BYTES])
}

/// Whether `count` more proposals fit beside this node's open ones and those in its outbox.
pub(crate) fn has_room(commands: &Commands, ledger: &Ledger, scope: &v2::Scope, mut count: usize) -> Result<bool> {
    let (state, node, is_by_scope) = (ledger.state(), ledger.node(), ledger.has_protocol_4()?);
    let competes = |other: &v2::Scope| !matches!(other, v2::Scope::Site(_)) && (!is_by_scope || other == scope);
    for (_, _, public) in
        commands.outbox().untold(URGENT_COMMANDS_MAX as usize)?.iter().filter(|it| it.1 == v2::DOCUMENT)
    {
        let part = DocumentPart::from_bytes(public)?;
        if part.part + 1 == part.header.parts && competes(&part.header.subject.scope) {
            count += usize::from(documents::submitted_at(state, &node, &part)?.is_none());
        }
    }
    // Before protocol 4, even a site's own document takes a place in passing. The last place is therefore kept for
    // one in the bulk lane, which a proposal would overtake.
    if !is_by_scope && competes(scope) && !documents::has_room(state, &node, scope, count + 1)? {
        let queued = commands.outbox().untold(usize::MAX)?;
        count += usize::from(queued.iter().any(|it| (it.0, it.1) == (Lane::Bulk, v2::DOCUMENT)));
    }
    Ok(documents::has_room(state, &node, scope, count)?)
}

impl Documents {
    /// The newest certified version; `None` while the built-in default serves.
    pub fn in_force(&self, subject: &Subject) -> Result<Option<Document>> {
        for number in (1..=self.newest(subject)?).rev() {
            let version = self.version(subject, number)?;
            if self.ledger.is_certified(version.index) {
                return Ok(Some(version));
            }
        }
        Ok(None)
    }

    /// The number of the newest version, certified or not.
    pub fn newest(&self, subject: &Subject) -> Result<u32> {
        Ok(documents::newest(self.ledger.state(), subject)?)
    }

    pub fn version(&self, subject: &Subject, number: u32) -> Result<Document> {
        Ok(documents::version(self.ledger.state(), subject, number)?.ok_or(DocumentError::VersionNotFound(number))?)
    }

    /// The versions that the state keeps, newest first.
    pub fn versions(&self, subject: &Subject) -> Result<Vec<Document>> {
        let numbers = (1..=self.newest(subject)?).rev();
        let kept = numbers.map_while(|number| documents::version(self.ledger.state(), subject, number).transpose());
        Ok(kept.collect::<Result<_, _>>()?)
    }

    pub fn text(&self, document: &Document) -> Result<String> {
        let bytes = document.text(self.ledger.state())?.ok_or(DocumentError::VersionNotFound(document.number()))?;
        Ok(String::from_utf8(bytes).map_err(|_| DocumentError::InvalidText("the text is not UTF-8".into()))?)
    }

    pub fn proposals(&self) -> Result<Vec<Document>> {
        Ok(documents::proposals(self.ledger.state())?)
    }

    /// This node's proposals that lost to a different text. The state keeps them until the node proposes again.
    pub fn superseded(&self) -> Result<Vec<Document>> {
        let mut lapsed = Vec::new();
        for proposal in documents::proposals_of(self.ledger.state(), &self.ledger.node())? {
            let header = &proposal.header;
            let in_force = self.in_force(&header.subject)?;
            if in_force.is_some_and(|it| it.number() > header.replaces && it.header.text != header.text) {
                lapsed.push(proposal);
            }
        }
        Ok(lapsed)
    }

    pub fn proposal(&self, id: &str) -> Result<Document> {
        let found = self.proposals()?.into_iter().find(|it| short_id(&it.id).eq_ignore_ascii_case(id.trim()));
        Ok(found.ok_or_else(|| DocumentError::ProposalNotFound(id.chars().take(4 * ID_BYTES).collect()))?)
    }

    pub fn approvals_missing(&self, proposal: &Document) -> Result<usize> {
        Ok(proposal.approvals_missing(self.ledger.state())?)
    }

    /// Proposes a validated text as the successor of version `replaces`. Repeating an open proposal returns it.
    pub async fn propose(&self, subject: Subject, replaces: u32, text: &str, note: &str) -> Result<(Hash, Standing)> {
        self.propose_with(subject, replaces, text, note, |_| Ok(Batch::new())).await
    }

    /// The same, in one write with the batch that `change` makes for the proposal's ID.
    pub(crate) async fn propose_with(
        &self,
        subject: Subject,
        replaces: u32,
        text: &str,
        note: &str,
        change: impl FnOnce(&Hash) -> Result<Batch>,
    ) -> Result<(Hash, Standing)> {
        self.require_writable()?;
        if let v2::Scope::Site(site) | v2::Scope::SiteApproved(site) = &subject.scope {
            self.ledger.require_own_site(site)?;
        }
        if note.chars().count() > NOTE_CHARS_MAX || note.trim().chars().any(char::is_control) {
            return Err(DocumentError::InvalidNote.into());
        }
        let parts = DocumentPart::split(subject, replaces, text.as_bytes(), note.trim().into(), self.runtime.random());
        let parts = parts.map_err(|error| DocumentError::InvalidText(error.to_string()))?;
        let (node, last) = (self.ledger.node(), parts.last().ok_or_else(|| SiteError::inconsistent("no parts"))?);
        let (id, header) = (last.header.id(&node), &last.header);
        let is_same = |it: &Document| {
            it.proposer == node && (&it.header.subject, it.header.text) == (&header.subject, header.text)
        };
        if let Some(open) = self.proposals()?.into_iter().find(is_same) {
            return Ok((open.id, Standing::Proposed { approvals_missing: self.approvals_missing(&open)? }));
        }
        self.require_room(&header.subject.scope)?;
        let applied = || Ok(documents::submitted_at(self.ledger.state(), &node, last)?);
        let commands = parts.iter().map(Format::to_bytes).collect();
        self.submit(v2::DOCUMENT, commands, change(&id)?, &header.subject, replaces, applied).await?;
        Ok((id, self.standing(&id, &header.subject, replaces)?))
    }

    /// Approves a proposal that the caller has validated.
    pub async fn approve(&self, proposal: &Document) -> Result<Standing> {
        self.vote(proposal, true, Batch::new()).await
    }

    pub async fn withdraw(&self, proposal: &Document) -> Result<Standing> {
        self.vote(proposal, false, Batch::new()).await
    }

    /// Approves or withdraws, in one write with `change`. A repeated approval writes nothing.
    pub(crate) async fn vote(&self, proposal: &Document, approves: bool, change: Batch) -> Result<Standing> {
        let (node, approvals_missing) = (self.ledger.node(), self.approvals_missing(proposal)?);
        match approves {
            true if !self.ledger.is_core()? => return Err(DocumentError::NotCore.into()),
            true if approvals_missing > 0 && proposal.approvals.contains(&node) => {
                return Ok(Standing::Proposed { approvals_missing });
            }
            false if proposal.proposer != node => return Err(DocumentError::NotProposer.into()),
            _ => {}
        }
        self.require_writable()?;
        let vote = DocumentVote { version: v2::VERSION, proposer: proposal.proposer, proposal: proposal.id, approves };
        let (subject, replaces) = (&proposal.header.subject, proposal.header.replaces);
        let applied = || Ok(documents::voted_at(self.ledger.state(), &self.ledger.node(), &vote)?);
        self.submit(v2::DOCUMENT_VOTE, vec![vote.to_bytes()], change, subject, replaces, applied).await?;
        self.standing(&proposal.id, subject, replaces)
    }

    /// Refuses a proposal that the ledger would reject, or that would replace another.
    fn require_room(&self, scope: &v2::Scope) -> Result<()> {
        if has_room(&self.commands, &self.ledger, scope, 1)? {
            Ok(())
        } else {
            Err(InputError::TooManyProposals.into())
        }
    }

    fn require_writable(&self) -> Result<()> {
        match (self.ledger.is_observer(), self.ledger.has_protocol_2()?) {
            (true, _) => Err(DocumentError::Observer.into()),
            (false, false) => Err(DocumentError::NotActive.into()),
            (false, true) => Ok(()),
        }
    }

    /// Waits until the last command is certified, or a version after `replaces` is in force.
    async fn submit(
        &self,
        kind: Kind,
        commands: Vec<Vec<u8>>,
        change: Batch,
        subject: &Subject,
        replaces: u32,
        applied: impl Fn() -> Result<Option<LedgerIndex>>,
    ) -> Result<()> {
        let draft = |public| CommandContext::None.draft(Lane::Urgent, kind, public, None);
        self.commands.enqueue_awaited(commands.into_iter().map(draft).collect(), change).await?;
        let is_settled = || {
            Ok(self.in_force(subject)?.is_some_and(|version| version.number() > replaces)
                || applied()?.is_some_and(|index| self.ledger.is_certified(index)))
        };
        let settled = self.ledger.wait_for(|| is_settled().map(|is_settled| is_settled.then_some(())).transpose());
        self.runtime.timeout(CERTIFICATION_WAIT, settled).await.ok_or(DocumentError::Pending)?
    }

    fn standing(&self, id: &Hash, subject: &Subject, replaces: u32) -> Result<Standing> {
        if let Some(open) = self.proposals()?.into_iter().find(|open| open.id == *id) {
            return Ok(Standing::Proposed { approvals_missing: self.approvals_missing(&open)? });
        }
        match documents::version(self.ledger.state(), subject, replaces + 1)? {
            Some(version) if version.id != *id => Err(DocumentError::Outdated { newest: self.newest(subject)? }.into()),
            Some(_) => Ok(Standing::InForce),
            None => Ok(Standing::Withdrawn),
        }
    }
}

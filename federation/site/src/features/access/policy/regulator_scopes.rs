//! Confines a regulator to counties. Its scope is enacted before any node approves its admission.

use std::collections::BTreeSet;

use tessera_clinical::directory::{EVERY_SITE, parse_scopes, scopes_to_text};
use tessera_consensus::wire::v1::{JoinCommand, Role};
use tessera_consensus::{Hash, NodeId, kernel};

use super::{Change, Draft, PolicyDocument, PolicyEditor};
use crate::features::governance::{DocumentError, Standing, short_id};
use crate::ledger::{County, RegulatorScope};
use crate::text::{Coded, Message};
use crate::{Caller, Result, SiteError, message};

const DOCUMENT: PolicyDocument = PolicyDocument::RegulatorScopes;

fn invalid(why: Message) -> SiteError {
    DocumentError::InvalidText(why.carried()).into()
}

/// Takes `city/county`, or a name that only one city has.
fn county_named(listed: &BTreeSet<County>, typed: &str) -> Result<County> {
    let typed: String = typed.trim().chars().map(tessera_policy::half_width).collect();
    let is_meant = |it: &&County| match typed.split_once('/') {
        Some((city, name)) => it.city == city.trim() && it.name == name.trim(),
        None => it.name == typed,
    };
    match Vec::from_iter(listed.iter().filter(is_meant)).as_slice() {
        _ if typed == EVERY_SITE => Ok(County::new("", EVERY_SITE)),
        [only] => Ok((*only).clone()),
        [] => Err(invalid(message!("the directory in force has no county {typed}"))),
        several => {
            let choices = Vec::from_iter(several.iter().map(|it| format!("{}/{}", it.city, it.name))).join(", ");
            Err(invalid(message!("several cities have a county of that name; write one of {choices}")))
        }
    }
}

impl PolicyEditor {
    /// Proposes a regulator's counties, or approves another node's proposal of exactly that. It can be repeated.
    pub async fn scope_regulator(&self, caller: &Caller, ticket: &JoinCommand, counties: &[String]) -> Result<Change> {
        self.require_scoping()?;
        if ticket.role != Role::Observer || counties.is_empty() {
            return Err(invalid(message!("a scope needs a regulator's ticket and at least one county")));
        }
        let listed = self.documents.ledger.directory()?.counties();
        let counties = counties.iter().map(|it| county_named(&listed, it)).collect::<Result<BTreeSet<_>>>()?;
        let (document, subject) = (DOCUMENT, self.subject(caller, DOCUMENT, None)?);
        let replaces = self.documents.newest(&subject)?;
        let before = self.text(document, &subject, replaces)?;
        let mut scopes = parse_scopes::<Hash>(&before).map_err(|error| invalid(error.coded()))?;
        let scope = (ticket.name.clone(), Vec::from_iter(counties));
        if scopes.insert(*ticket.node_id().hash(), scope.clone()) == Some(scope) {
            let in_force = self.documents.in_force(&subject)?.filter(|it| it.number() == replaces);
            let proposal = Some((in_force.ok_or(DocumentError::Pending)?.id, Standing::InForce));
            return Ok(Change { document, subject, replaces: replaces - 1, after: before.clone(), before, proposal });
        }
        let text = scopes_to_text(&scopes);
        let same = self.proposed_scopes()?.into_iter().find(|(_, proposed)| *proposed == text);
        if let Some((id, _)) = same
            && self.documents.ledger.is_core()?
        {
            return self.approve(caller, &short_id(&id)).await;
        }
        self.propose(caller, &Draft { document, site: None, text, note: String::new(), replaces: Some(replaces) }).await
    }

    /// Why admitting this node now could send it more than was intended.
    pub fn admission_obstacle(&self, ticket: &JoinCommand) -> Result<Option<Message>> {
        let (ledger, node) = (&self.documents.ledger, ticket.node_id());
        let scopes = ledger.scopes()?;
        if ticket.role != Role::Observer || scopes.listed.contains_key(node.hash()) {
            return Ok(None);
        }
        let names_it = |text: &str| parse_scopes::<Hash>(text).is_ok_and(|it| it.contains_key(node.hash()));
        if let Some((id, _)) = self.proposed_scopes()?.iter().find(|(_, text)| names_it(text)) {
            return Ok(Some(message!(
                "its county is not approved yet; approve policy proposal {} first",
                short_id(id)
            )));
        }
        let had_county = kernel::nodes(ledger.state())?.iter().any(|earlier| {
            ticket.sites.iter().any(|site| earlier.represents(&site.id))
                && scopes.of(&earlier.join.node_id()) != RegulatorScope::All
        });
        Ok(had_county.then(|| message!("its earlier node was admitted for a county; name the county for this one too")))
    }

    /// A regulator without a row is sent everything, so only a removed one may lose its row.
    pub(super) fn check_scopes(&self, text: &str) -> Result<()> {
        self.require_scoping()?;
        let (ledger, next) = (&self.documents.ledger, parse_scopes::<Hash>(text).unwrap_or_default());
        let present = ledger.scopes()?;
        let mut needed = Vec::from_iter(present.listed.iter().map(|(id, (name, _))| (NodeId::new(*id), name.clone())));
        if present.is_unreadable {
            let regulators = kernel::nodes(ledger.state())?.into_iter().filter(|it| it.role == Role::Observer);
            needed.extend(regulators.map(|it| (it.join.node_id(), it.join.join.name)));
        }
        for (node, name) in needed.iter().filter(|(node, _)| !next.contains_key(node.hash())) {
            if kernel::node(ledger.state(), node)?.is_none_or(|it| it.standing != kernel::Standing::Removed) {
                return Err(invalid(message!(
                    "keep a row for {name}; to send it every site's figures, write * as its county"
                )));
            }
        }
        Ok(())
    }

    fn require_scoping(&self) -> Result<()> {
        if self.documents.ledger.has_protocol_4()? {
            return Ok(());
        }
        Err(invalid(message!(
            "a county's regulator needs protocol 4, because older nodes send their figures to every regulator; upgrade \
             the nodes and activate it first"
        )))
    }

    /// The IDs and texts of the open proposals.
    fn proposed_scopes(&self) -> Result<Vec<(Hash, String)>> {
        let mut open = self.documents.proposals()?;
        open.retain(|it| PolicyDocument::needing_approval(&it.header.subject) == Some(DOCUMENT));
        Ok(open.iter().filter_map(|it| Some((it.id, self.documents.text(it).ok()?))).collect())
    }
}

//! Founding, joining and admitting, with the same files and checks as the commands.

use data_encoding::BASE64;
use tessera_api::membership::{ChangeDone, MembershipApi, MembershipCall, NodeRole};
use tessera_api::setup::{
    FederationFile, FederationFileContent, FoundingApi, Joining, NewFederation, NewTicket, ReceivedFile, Restarting,
};
use tessera_api::status::PeerShown;
use tessera_api::{Error, Kind, Result};
use tessera_consensus::wire::v1::{Genesis, Role, SignedJoin};
use tessera_federation::wire::v1::{FRESHNESS_LIMIT_MS, RECORDS_KEPT_MS};
use tessera_member::{Member, founding};
use tessera_site::features::audit::Action;
use tessera_site::internal::Founder;
use tessera_site::message;
use tessera_site::text::Message;

use super::{privacy, refused};
use crate::node::{Context, Node};

const CORE_SIZES: [usize; 4] = [1, 3, 4, 7];

pub fn is_alone(member: &Member) -> bool {
    member.replica.genesis().joins.len() < 2
}

/// A wrong choice can be corrected until the federation has answered.
pub fn may_join(member: &Member) -> bool {
    is_alone(member) || member.ledger().certified_at().is_none()
}

fn read_ticket(file: &str) -> Result<SignedJoin> {
    let ticket = BASE64.decode(file.as_bytes()).ok().and_then(|bytes| SignedJoin::from_bytes(&bytes).ok());
    ticket.ok_or_else(|| refused("setup.not_a_ticket", "the file is not a valid ticket"))
}

fn read_invitation(file: &str) -> Result<Genesis> {
    let genesis = BASE64.decode(file.as_bytes()).ok().and_then(|bytes| Genesis::from_bytes(&bytes).ok());
    let genesis = genesis.filter(|it| it.joins.len() > 1);
    genesis.ok_or_else(|| refused("setup.not_an_invitation", "the file is not a valid invitation"))
}

fn new_ticket(node: &Node, role: Role) -> Result<SignedJoin> {
    let config = &node.config;
    if role == Role::Core && (config.core.listen.is_none() || config.peer.listen.is_empty()) {
        return Err(refused("setup.no_address", "a core node needs peer.listen and core.listen"));
    }
    config.check_announced(role).map_err(|error| refused("setup.no_address", error))?;
    Ok(founding::ticket_of(config, &node.member.secrets, role)?)
}

fn ticket_file(ticket: &SignedJoin) -> FederationFile {
    let name = format!("{}.ticket", ticket.join.name);
    FederationFile {
        name,
        file: BASE64.encode(&ticket.to_bytes()),
        id: ticket.node_id().to_string(),
        known_address: None,
    }
}

fn shown(ticket: &SignedJoin) -> PeerShown {
    let join = &ticket.join;
    PeerShown {
        node: ticket.node_id().short(),
        name: join.name.clone(),
        sites: join.sites.iter().map(|site| site.legal_name.clone()).collect(),
        site_ids: join.sites.iter().map(|site| site.id.to_string()).collect(),
        addresses: join.peer_addresses.clone(),
        role: join.role.into(),
        connected: false,
    }
}

fn found(node: &Node, new: &NewFederation) -> Result<Genesis> {
    let mut tickets = vec![new_ticket(node, Role::Core)?];
    for file in &new.tickets {
        tickets.push(read_ticket(file)?);
    }
    if tickets.len() < 2 || !CORE_SIZES.contains(&tickets.iter().filter(|it| it.join.role == Role::Core).count()) {
        return Err(refused("setup.core_size", "a federation needs two nodes or more, and 1, 3, 4 or 7 in its core"));
    }
    let unfit = |error: anyhow::Error| refused("setup.cannot_found", error);
    founding::check_tickets(&tickets).map_err(unfit)?;
    founding::genesis(new.name.trim().to_owned(), tickets, FRESHNESS_LIMIT_MS, RECORDS_KEPT_MS).map_err(unfit)
}

/// Returns the details for the audit trail.
fn enter(node: &Node, genesis: &Genesis, role: Role) -> Result<Vec<Message>> {
    if !may_join(&node.member) {
        return Err(Error::new(Kind::Conflict, "setup.already_joined", "this node already belongs to a federation"));
    }
    node.config.check_announced(role).map_err(|error| refused("setup.no_address", error))?;
    privacy::mark(&node.home, genesis, if role == Role::Core { Founder::Proposes } else { Founder::Approves })?;
    founding::enter(&node.home, &node.member.secrets, genesis, role, false)?;
    Ok(vec![message!("joined federation {}", genesis.federation_id())])
}

impl Context {
    fn require_federation(&self) -> Result<()> {
        self.require_single_site()?;
        match is_alone(&self.node.member) {
            true => Err(Error::new(Kind::Conflict, "setup.alone", "found or join a federation first")),
            false => Ok(()),
        }
    }
}

impl FoundingApi for Context {
    fn founding_ticket(&self, body: NewTicket) -> Result<FederationFile> {
        self.require_single_site()?;
        let role = match body.role {
            NodeRole::Core => Role::Core,
            NodeRole::Member => Role::Member,
            NodeRole::Observer => Role::Observer,
        };
        Ok(ticket_file(&new_ticket(&self.node, role)?))
    }

    fn admission_ticket(&self) -> Result<FederationFile> {
        self.require_federation()?;
        Ok(ticket_file(&founding::installed(&self.node.home)?.0))
    }

    fn inspect_federation_file(&self, body: ReceivedFile) -> Result<FederationFileContent> {
        let (federation, id, tickets) = match (read_invitation(&body.file), read_ticket(&body.file)) {
            (Ok(genesis), _) => (Some(genesis.name.clone()), genesis.federation_id().to_string(), genesis.joins),
            (_, Ok(ticket)) => (None, ticket.node_id().to_string(), vec![ticket]),
            _ => return Err(refused("setup.unknown_file", "the file is neither a ticket nor an invitation")),
        };
        Ok(FederationFileContent { federation, id, nodes: tickets.iter().map(shown).collect() })
    }

    async fn found_federation(&self, body: NewFederation) -> Result<Restarting> {
        self.require_single_site()?;
        self.restart_after(Action::MembershipChanged, move |node| enter(node, &found(node, &body)?, Role::Core)).await
    }

    async fn join_federation(&self, body: Joining) -> Result<Restarting> {
        let role = if body.observer { Role::Observer } else { Role::Member };
        self.require_single_site()?;
        self.restart_after(Action::MembershipChanged, move |node| enter(node, &read_invitation(&body.file)?, role))
            .await
    }

    fn invitation(&self) -> Result<FederationFile> {
        self.require_federation()?;
        let genesis = self.node.member.replica.genesis();
        let (file, id) = (BASE64.encode(&genesis.to_bytes()), genesis.federation_id().to_string());
        let known_address = founding::known_address(&self.node.home);
        Ok(FederationFile { name: "alliance.invitation".to_owned(), file, id, known_address })
    }

    async fn admit_node(&self, body: ReceivedFile) -> Result<ChangeDone> {
        self.require_federation()?;
        let ticket = read_ticket(&body.file)?.to_bytes();
        self.change_membership(MembershipCall::Admit { ticket }).await
    }
}

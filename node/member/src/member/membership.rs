//! The federation's membership: what its operators see and change of it, and the network, which follows.
//!
//! An operator proposes a change or approves that of another; the ledger says when enough of the core have
//! (`consensus`, `kernel::membership`). From the entry on that changes it, this node connects to exactly the active nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tessera_api::membership::{ChangeDone, MemberShown, MembersDone, MembershipCall, ProposalShown};
use tessera_api::{Error, Result, require};
use tessera_base::locked;
use tessera_consensus::kernel::membership::{
    Change, NextCore, NextSeat, Proposal, Proposed, approved_at, changed_at, proposals,
};
use tessera_consensus::kernel::rotation::{TAKEOVER, has_vacated_seat};
use tessera_consensus::kernel::{self, CoreSeat, KIND_KNOWS, KIND_MEMBERSHIP, NodeRecord, Standing, gates};
use tessera_consensus::wire::v1::{Role, SignedJoin, SiteDeclaration};
use tessera_consensus::{Hash, Lane, NodeId};
use tessera_federation::machine::rejections;
use tessera_federation::net::Peer;
use tessera_site::features::audit::Action;
use tessera_site::ledger::RegulatorScope;
use tessera_site::submission::CommandContext;
use tessera_site::text::{English, Message};
use tessera_site::{Caller, message};

use super::claim::holds_fence;
use super::following::active_peers;
use super::proposal_room::Room;
use super::{epochs, voters};
use crate::member::Member;

/// How long a command waits for the certificate before it says how far things are.
const CERTIFICATION_WAIT: Duration = Duration::from_secs(10);
const ANNOUNCE_RETRY_PAUSE: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// From the certificate until connections are closed.
const FAREWELL: Duration = Duration::from_millis(300);
/// How long a node that has just got its seat may take to vote.
const SEAT_WAIT: Duration = Duration::from_secs(5);

/// Admits exactly the active nodes.
pub async fn admit(member: &Member) -> anyhow::Result<()> {
    let peer = |(id, record): (NodeId, NodeRecord)| {
        let earlier = record.earlier.last().map(|earlier| earlier.keys.transport);
        anyhow::Ok((
            id,
            Peer { transport: member.transport_key(&record), earlier, addresses: member.peer_addresses(&record)? },
        ))
    };
    let mut active: BTreeMap<_, _> = active_peers(member)?.into_iter().map(peer).collect::<anyhow::Result<_>>()?;
    for ticket in unknown_nodes(member)? {
        let (node, join) = (ticket.node_id(), ticket.join);
        active.insert(node, Peer { transport: join.keys.transport, earlier: None, addresses: join.peer_addresses });
    }
    member.peers()?.net().set_members(active).await?;
    member.core().map(|core| core.update_addresses(member)).transpose()?;
    member.wait_at_relays().await
}

/// The same with each change of them, for ever.
pub async fn keep(member: Arc<Member>) -> anyhow::Result<()> {
    // There may have been one since the node admitted the first.
    let mut admitted = None;
    loop {
        let advanced = member.ledger().on_advance();
        let changed = changed_at(member.replica.view())?;
        if admitted != Some(changed) && changed.is_none_or(|index| member.ledger().is_certified(index)) {
            // Whom it sends away hears of it.
            tokio::time::sleep(FAREWELL).await;
            admit(&member).await?;
            admitted = Some(changed);
        }
        advanced.await;
    }
}

/// Announces the protocol version that this program supports, once, if the ledger has another for this node.
pub async fn announce_protocol(member: Arc<Member>) -> anyhow::Result<()> {
    member.ledger().caught_up().await;
    loop {
        let (grew, knows) = (member.ledger().on_growth(), member.replica.knows());
        if member.role == Role::Observer || gates::known_by(member.replica.view(), &member.node)? == knows {
            grew.await;
            continue;
        }
        let Err(error) = member.enqueue(KIND_KNOWS, gates::Knows::new(knows).to_bytes()) else { return Ok(()) };
        tracing::warn!(%error, "failed to announce the supported protocol version; will retry");
        tokio::time::sleep(ANNOUNCE_RETRY_PAUSE).await;
    }
}

fn site_list(sites: &[SiteDeclaration]) -> String {
    sites.iter().map(|site| format!("{} [{}]", site.legal_name, site.id)).collect::<Vec<_>>().join(", ")
}

fn describe(join: &SignedJoin) -> Message {
    message!(
        "{} (node {}) as {}, representing {}",
        join.join.name,
        join.node_id().short(),
        Message::from(format!("{:?}", join.join.role).to_lowercase()),
        site_list(&join.join.sites)
    )
}

impl Member {
    /// Why this node itself is not heard, in a sentence.
    pub fn standing_sentence(&self) -> anyhow::Result<Option<String>> {
        Ok(match kernel::node(self.replica.view(), &self.node)?.map(|record| record.standing) {
            Some(Standing::Active) => None,
            None => Some(
                "this node has not been admitted to the federation yet: the core's operators must approve its ticket \
                 with `tessera approve`. Ingest and reads continue"
                    .into(),
            ),
            Some(Standing::Suspended) => Some(
                "the core has suspended this node: no peer connects to it until it is resumed. Ingest and reads \
                 continue"
                    .into(),
            ),
            Some(Standing::Removed) => {
                Some("this node was removed from the federation. Local data can still be read".into())
            }
        })
    }

    pub fn members_shown(&self) -> anyhow::Result<MembersDone> {
        let nodes = kernel::nodes(self.replica.view())?;
        let open = proposals(self.replica.view())?;
        let member = |record: &NodeRecord| {
            let coded_convicted = self.convicted_of(&record.join.node_id())?;
            anyhow::Ok(MemberShown {
                name: record.join.join.name.clone(),
                node: record.join.node_id().to_string(),
                role: record.role.into(),
                standing: record.standing.into(),
                sites: record.sites().map(|site| self.ledger().name_or(&site.id, &site.legal_name)).collect(),
                convicted: coded_convicted.clone().english(),
                coded_convicted,
            })
        };
        let shown = open.iter().map(|proposal| self.proposal_shown(proposal));
        Ok(MembersDone {
            protocol: gates::protocol(self.replica.view())?,
            known_protocol: self.replica.knows(),
            members: nodes.iter().map(member).collect::<anyhow::Result<_>>()?,
            proposals: shown.collect::<anyhow::Result<_>>()?,
        })
    }

    fn waits_for(&self, proposal: &Proposal) -> anyhow::Result<Vec<Message>> {
        let (approved, needed) = proposal.standing(self.replica.view())?;
        let mut waits_for = Vec::new();
        if approved < needed {
            waits_for.push(message!("{} more of the core nodes", needed - approved));
        }
        for site in proposal.unheard_sites(&kernel::nodes(self.replica.view())?) {
            waits_for.push(message!(
                "a node of {}, which the new node would also represent",
                self.ledger().site_name(&site)
            ));
        }
        for node in proposal.unheard_newcomers(self.replica.view())? {
            waits_for.push(message!("{}, which would join the core", self.peer_name(&node)));
        }
        for node in proposal.unheard_parties(&kernel::nodes(self.replica.view())?) {
            waits_for.push(message!("{}, which hands over or takes over", self.peer_name(&node)));
        }
        Ok(waits_for)
    }

    fn proposal_shown(&self, proposal: &Proposal) -> anyhow::Result<ProposalShown> {
        let mut waits_for = self.waits_for(proposal)?;
        if waits_for.is_empty() {
            waits_for.push("a repeated approval from any node".into());
        }
        let coded_what = self.change_in_words(&proposal.proposed.change)?;
        Ok(ProposalShown {
            id: number(&proposal.proposed),
            what: coded_what.to_string(),
            coded_what,
            approved_by: proposal.approvals.iter().map(|(node, _)| self.peer_name(node)).collect(),
            waits_for: waits_for.clone().english(),
            coded_waits_for: waits_for,
            briefing: self.briefing(proposal)?,
        })
    }

    fn change_in_words(&self, change: &Change) -> anyhow::Result<Message> {
        Ok(match change {
            Change::Admit(join) => match self.ledger().regulator_scope(&join.node_id())? {
                RegulatorScope::Counties(counties) if !counties.is_empty() => {
                    let counties = Vec::from_iter(counties.iter().map(ToString::to_string)).join(", ");
                    message!("for the figures of {counties} only, admit {}", describe(join))
                }
                _ => message!("admit {}", describe(join)),
            },
            Change::AddSites { node, sites } => {
                message!("add {} to the sites of {}", site_list(sites), self.peer_name(node))
            }
            Change::MoveSite { site, from, to, custodian } => self.move_in_words(site, (from, to), custodian.as_ref()),
            Change::Custodian { node, custodian } => {
                message!("make {} the custodian of {}", self.ledger().site_name(custodian), self.peer_name(node))
            }
            Change::ShareKeys => "protect the index keys of future years".into(),
            Change::Suspend(node) => message!("suspend {}", self.peer_name(node)),
            Change::Resume(node) => message!("resume {}", self.peer_name(node)),
            Change::Remove(node) => message!("remove {} permanently", self.peer_name(node)),
            Change::Quota { node, times } => {
                message!("set the daily write quota of {} to {times} times the default", self.peer_name(node))
            }
            Change::Protocol(version) => message!("activate protocol version {version}"),
            Change::Core(next) => {
                let name = |member: &NextSeat| format!("{} ({})", self.peer_name(&member.node), member.address);
                let names: Vec<String> = next.members.iter().map(name).collect();
                message!("change the core to {}", names.join(", "))
            }
        })
    }

    /// What is to be written: the same as others wrote, if somebody has proposed it.
    fn proposed(&self, call: &MembershipCall) -> Result<Proposed> {
        let open: Vec<Proposed> = proposals(self.replica.view())?.into_iter().map(|open| open.proposed).collect();
        let change = match call {
            MembershipCall::Admit { ticket } => Change::Admit(Box::new(
                SignedJoin::from_bytes(ticket).map_err(|error| Error::refused(message!("invalid ticket: {error}")))?,
            )),
            MembershipCall::Suspend { node } => Change::Suspend(self.node_named(node)?),
            MembershipCall::Resume { node } => Change::Resume(self.node_named(node)?),
            MembershipCall::Remove { node } => Change::Remove(self.node_named(node)?),
            MembershipCall::Quota { node, times } => Change::Quota { node: self.node_named(node)?, times: *times },
            MembershipCall::Protocol { version } => {
                let present = gates::protocol(self.replica.view())?;
                require!(
                    *version == present + 1,
                    "the current protocol version is {present}; the next one is {}",
                    present + 1
                );
                Change::Protocol(*version)
            }
            MembershipCall::MoveSite { site, to } => self.site_move(site, self.node_named(to)?, None)?,
            MembershipCall::RetireSite { site, custodian } => self.retirement(site, custodian)?,
            MembershipCall::NameCustodian { node, custodian } => self.custody(node, custodian)?,
            MembershipCall::ProtectIndex => Change::ShareKeys,
            MembershipCall::Promote { node, instead_of } => {
                self.next_core(Some(self.node_named(node)?), instead_of.as_deref(), open.clone())?
            }
            MembershipCall::Demote { node } => self.next_core(None, Some(node), open.clone())?,
            MembershipCall::Approve { proposal } => {
                let named = open.into_iter().find(|open| number(open) == *proposal);
                return named.ok_or_else(|| {
                    Error::refused(message!(
                        "{proposal} is neither a ticket file nor the ID of a pending proposal: `tessera members` lists \
                         the proposals"
                    ))
                });
            }
        };
        let known = open.into_iter().find(|open| open.change == change);
        Ok(known.unwrap_or_else(|| Proposed::new(rand::random(), change)))
    }

    /// The present core with one more, with one less, or both.
    fn next_core(&self, comes: Option<NodeId>, leaves: Option<&str>, open: Vec<Proposed>) -> Result<Change> {
        let core = kernel::core(self.replica.view())?;
        let seat = |CoreSeat { node, address, .. }: CoreSeat| NextSeat { node, address };
        let mut members: Vec<NextSeat> = core.seats.into_iter().map(seat).collect();
        if let Some(name) = leaves {
            let leaving = self.node_named(name)?;
            let place = members.iter().position(|member| member.node == leaving);
            members.remove(place.ok_or_else(|| Error::refused(message!("{name} is not a core node")))?);
        }
        require!(comes.is_some() || !members.is_empty(), "the core would be empty: promote another node first");
        if let Some(node) = comes.filter(|node| members.iter().all(|member| member.node != *node)) {
            if node == self.node {
                self.config.check_announced(Role::Core).map_err(Error::refused)?;
            }
            // Only that node knows where it can be reached; others approve what it says.
            let told = open.into_iter().filter_map(|open| match open.change {
                Change::Core(next) if next.ends == core.epoch => Some(next.members),
                _ => None,
            });
            let told = told.flatten().find(|member| member.node == node).map(|member| member.address);
            let address = if node == self.node { self.config.core_address() } else { told };
            members
                .push(NextSeat { node, address: address.ok_or_else(|| Error::refused(self.no_core_address(&node)))? });
        }
        Ok(Change::Core(NextCore { ends: core.epoch, members }))
    }

    fn no_core_address(&self, node: &NodeId) -> Message {
        if *node == self.node {
            return message!(
                "a core node needs [core] listen in {}, the address that the other core nodes connect to; set it and \
                 restart the node",
                self.home.config().display()
            );
        }
        let name = self.peer_name(node);
        message!(
            "the core address of {name} is unknown here: run `tessera promote {name}` on that node first, then approve \
             the proposal here"
        )
    }

    /// Before it agrees to come into the core, this node makes its seat. Returns whether it needed one.
    fn prepare_for(&self, next: &NextCore) -> Result<bool> {
        if !next.has(&self.node) || self.core().is_some() {
            return Ok(false);
        }
        require!(self.config.core.listen.is_some(), "{}", self.no_core_address(&self.node));
        if self.seat_lost().is_some()
            && let Some(remedy) = self.recovery_remedy()?
        {
            return Err(Error::refused(remedy));
        }
        // A node that was put back from a copy may have signed in that epoch already, and does not know it yet.
        require!(
            self.ledger().progress().caught_up,
            "this node has not caught up with the federation yet; retry when it has"
        );
        require!(!self.is_replacing_keys()?, "this node is replacing its keys after a takeover; retry in a minute");
        self.prepare_seat(next.epoch(), &epochs::directory(&self.home, self.replica.federation(), next.epoch()))?;
        Ok(true)
    }

    /// A node by its name; of several that had it, the one that belongs to the federation.
    pub(super) fn node_named(&self, name: &str) -> Result<NodeId> {
        let nodes = kernel::nodes(self.replica.view())?;
        let mut named: Vec<_> = nodes.iter().filter(|node| node.join.join.name == name).collect();
        named.sort_by_key(|node| node.standing == Standing::Removed);
        let belong = named.iter().filter(|node| node.standing != Standing::Removed).count();
        require!(belong < 2, "{belong} nodes are named {name}: the one that stays needs a different name");
        let node = named
            .first()
            .ok_or_else(|| Error::refused(message!("no node is named {name}: `tessera members` lists them")))?;
        Ok(node.join.node_id())
    }

    /// Says so if the call promotes a voter, as the operators do who come after the quorum.
    async fn needless_promotion(&self, call: &MembershipCall) -> Result<Option<Message>> {
        let MembershipCall::Promote { node: name, instead_of } = call else { return Ok(None) };
        if holds_fence(&self.home) {
            // The node may just have restarted with its new keys.
            _ = tokio::time::timeout(CERTIFICATION_WAIT, self.ledger().caught_up()).await;
        }
        let (node, deadline) = (self.node_named(name)?, tokio::time::Instant::now() + SEAT_WAIT);
        while instead_of.is_none() && tokio::time::Instant::now() < deadline {
            let (proposed, core) = (self.proposed(call)?, kernel::core(self.replica.view())?);
            let is_settled = self.settled.borrow().epoch == core.epoch;
            if core.seats.iter().all(|seat| seat.node != node)
                || has_vacated_seat(self.replica.view(), &node)?
                || proposals(self.replica.view())?.iter().any(|open| open.proposed == proposed)
                || (node == self.node && is_settled && self.seat_lost().is_some())
            {
                break;
            }
            if voters::is_voting(self, node).await? {
                return Ok(Some(message!("{name} already votes in the core, so nothing is proposed")));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(None)
    }

    /// What speaks against a change that the ledger would accept.
    async fn site_obstacle(&self, caller: &Caller, change: &Change) -> Result<Option<Message>> {
        Ok(match change {
            Change::Admit(ticket) => self.site.access.policies.admission_obstacle(&ticket.join)?,
            Change::Remove(node) => self.site.pinned_evidence().removal_obstacle(caller, node).await?,
            _ => None,
        })
    }

    /// Writes this hospital's approval, and says how far the change has come.
    pub async fn change_membership(&self, call: MembershipCall) -> Result<ChangeDone> {
        let nobody = Caller::operator(self.config.default_site().id.clone(), "", tessera_policy::Role::Service);
        self.change_membership_as(&nobody, call).await
    }

    /// The same, audited in the caller's name.
    pub async fn change_membership_as(&self, caller: &Caller, call: MembershipCall) -> Result<ChangeDone> {
        require!(self.role != Role::Observer, "an observer cannot propose or approve membership changes");
        if let Some(why) = self.outdated_keys_warning()? {
            return Err(Error::refused(why));
        }
        let concerns_others = !matches!(
            call,
            MembershipCall::Quota { .. }
                | MembershipCall::Protocol { .. }
                | MembershipCall::MoveSite { .. }
                | MembershipCall::RetireSite { .. }
        );
        require!(
            !concerns_others || self.replica.genesis().joins.len() > 1,
            "this hospital runs a single-node federation: found one with other hospitals first (`tessera ticket`, \
             `found`, `join`)"
        );
        if let Some(what) = self.needless_promotion(&call).await? {
            return Ok(ChangeDone { what: what.to_string(), coded_what: what, waits: None });
        }
        let proposed = self.proposed(&call)?;
        let what = self.change_in_words(&proposed.change)?;
        if let Some(obstacle) = proposed.change.obstacle(self.replica.view())? {
            let lacking = match proposed.change {
                Change::Protocol(version) => gates::lacking(self.replica.view(), version)?,
                _ => Vec::new(),
            };
            let names: Vec<String> = lacking.iter().map(|node| self.peer_name(node)).collect();
            let names = if names.is_empty() { String::new() } else { format!(": {}", names.join(", ")) };
            let why = message!("{}{names}", rejections::sentence(obstacle));
            return Err(Error::refused(message!("cannot {what}: {why}")));
        }
        match &proposed.change {
            Change::MoveSite { from, to, .. } if from == to => {}
            Change::MoveSite { site, from, .. } if *from == self.node => self.site.handover().require_arrived(site)?,
            Change::MoveSite { site, to, .. } if *to == self.node => self.site.handover().require_released(site)?,
            _ => {}
        }
        if let Some(why) = self.site_obstacle(caller, &proposed.change).await? {
            return Err(Error::refused(message!("cannot {what}: {why}")));
        }
        let what = match self.room_for(&proposed.change)? {
            Room::Free => what,
            Room::InPlaceOf(old) => message!("{what}, dropping the open proposal to {}", self.change_in_words(&old)?),
            Room::Full => {
                return Err(Error::refused(message!(
                    "too many membership proposals of this node are open: have one approved (`tessera members`), \
                     propose this at another node, or wait until the oldest is a week old"
                )));
            }
        };
        let takes_seat = matches!(&proposed.change, Change::Core(next) if self.prepare_for(next)?);
        let approved = || approved_at(self.replica.view(), &self.node, &proposed);
        let is_complete = |open: Proposal| anyhow::Ok(self.waits_for(&open)?.is_empty());
        let known = proposals(self.replica.view())?.into_iter().find(|open| open.proposed == proposed);
        let audit = &self.site.users.audit;
        let batch = audit.batch(caller, Action::MembershipChanged, &what)?;
        // Who approved says so again when nothing else is missing any more.
        let ticket = if approved()?.is_none() || known.map(is_complete).transpose()?.unwrap_or_default() {
            // The old machine may have the same keys, and must not carry its seat into that epoch.
            let mark = (takes_seat && holds_fence(&self.home)).then(|| TAKEOVER.to_vec());
            let draft = CommandContext::None.draft(Lane::Urgent, KIND_MEMBERSHIP, proposed.to_bytes(), mark);
            self.site.base.commands.enqueue(vec![draft], batch)?
        } else {
            self.site.base.store.submit(batch)?
        };
        audit.durable(ticket).await?;
        let deadline = tokio::time::Instant::now() + CERTIFICATION_WAIT;
        while !approved()?.is_some_and(|index| self.ledger().is_certified(index)) {
            require!(
                tokio::time::Instant::now() < deadline,
                "the approval is pending in the outbox; `tessera members` shows its progress"
            );
            tokio::time::sleep(LOOK_EVERY).await;
        }
        let open = proposals(self.replica.view())?.into_iter().find(|open| open.proposed == proposed);
        let open = open.map(|open| self.proposal_shown(&open)).transpose()?;
        Ok(ChangeDone { what: what.to_string(), coded_what: what, waits: open })
    }
}

/// What an operator types: nobody can make another proposal that has the same.
pub(super) fn number(proposed: &Proposed) -> String {
    let hash = Hash::blake3(&[b"tessera: a proposal's number", &proposed.to_bytes()]);
    data_encoding::HEXLOWER.encode(&hash.as_bytes()[..12])
}

/// The nodes named to the survey that the ledger has not admitted yet.
pub fn unknown_nodes(member: &Member) -> anyhow::Result<Vec<SignedJoin>> {
    let mut tickets = locked(&member.surveyed).clone();
    if !tickets.is_empty() {
        let known = kernel::nodes(member.replica.view())?;
        tickets.retain(|ticket| known.iter().all(|node| node.join.node_id() != ticket.node_id()));
    }
    Ok(tickets)
}

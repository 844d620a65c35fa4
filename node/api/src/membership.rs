//! The federation's members, and changes to them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

use tessera_site::text::Message;

operations! {
    /// Listing and changing the members.
    pub trait MembershipApi {
        /// The federation's nodes, and the changes that await approval.
        #[socket("/members", anonymous)]
        #[http(Get "/members", Administration)]
        blocking fn members() -> MembersDone;

        /// Propose or approve a change.
        #[socket("/membership", anonymous)]
        async fn change_membership(call: MembershipCall) -> ChangeDone;

        /// Approve a proposed change in the name of this core node.
        #[http(Post "/proposals/{id}/approval", Administration)]
        async fn approve(id: String) -> ChangeDone;

        /// Replace this node's keys. The answer is a sentence.
        #[socket("/rotate-keys", anonymous)]
        async fn rotate_keys() -> String;
    }
}

states! {
    #[derive(Default)]
    NodeRole from tessera_consensus::wire::v1::Role { Core, #[default] Member, Observer }
    Standing from tessera_consensus::kernel::Standing { Active, Suspended, Removed }
}

/// What an operator wants of the membership; nodes by their names.
#[derive(Debug, Serialize, Deserialize)]
pub enum MembershipCall {
    Admit {
        ticket: Vec<u8>,
    },
    /// By its number, as [`ProposalShown::id`].
    Approve {
        proposal: String,
    },
    Suspend {
        node: String,
    },
    Resume {
        node: String,
    },
    Remove {
        node: String,
    },
    /// So many times as much as a node may usually write in a day.
    Quota {
        node: String,
        times: u16,
    },
    /// The version by which entries are applied.
    Protocol {
        version: u32,
    },
    /// Hold the index keys of future years in shares.
    ProtectIndex,
    /// Into the core, in the place of another where one is named.
    Promote {
        node: String,
        instead_of: Option<String>,
    },
    /// Out of it.
    Demote {
        node: String,
    },
    /// A site, by its ID, to another node.
    MoveSite {
        site: String,
        to: String,
    },
    /// A site into the care of another.
    RetireSite {
        site: String,
        custodian: String,
    },
    /// A site for the consents of a removed node.
    NameCustodian {
        node: String,
        custodian: String,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = MembershipChange)]
pub struct ChangeDone {
    pub what: String,
    #[serde(default)]
    #[schema(value_type = crate::message::MessageSchema)]
    pub coded_what: Message,
    /// `None`: it is in effect.
    pub waits: Option<ProposalShown>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Members)]
pub struct MembersDone {
    /// The version of the protocol that entries are applied by, and the newest that this program knows.
    pub protocol: u32,
    pub known_protocol: u32,
    pub members: Vec<MemberShown>,
    pub proposals: Vec<ProposalShown>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Member)]
pub struct MemberShown {
    pub name: String,
    pub node: String,
    pub role: NodeRole,
    pub standing: Standing,
    pub sites: Vec<String>,
    /// How it broke its word, in words.
    pub convicted: Vec<String>,
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub coded_convicted: Vec<Message>,
}

/// A change that waits for approvals.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Proposal)]
pub struct ProposalShown {
    pub id: String,
    pub what: String,
    #[serde(default)]
    #[schema(value_type = crate::message::MessageSchema)]
    pub coded_what: Message,
    pub approved_by: Vec<String>,
    pub waits_for: Vec<String>,
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub coded_waits_for: Vec<Message>,
    /// What an approver should know, one sentence each.
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub briefing: Vec<Message>,
}

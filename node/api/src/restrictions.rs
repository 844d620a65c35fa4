//! The restrictions that survive a restore, and the operator's confirmation that none is missing.

use serde::{Deserialize, Serialize};
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// The restriction journal of the whole node.
    pub trait RestrictionApi {
        /// Show what was replayed after a restore, and whether the node waits for a confirmation.
        #[socket("/restrictions/status")]
        #[http(Get "/restrictions", Administration)]
        async fn restriction_status() -> RestrictionStatus;

        /// Replay the files that were added to the node's directory.
        #[socket("/restrictions/replay")]
        async fn replay_restrictions() -> RestrictionStatus;

        /// Confirm that a restored node lacks no restriction. Disclosures, films and registration resume.
        #[socket("/restrictions/confirm")]
        #[http(Post "/restrictions/confirm", Administration)]
        async fn confirm_restrictions(body: RestoreConfirmation) -> RestrictionStatus;
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RestoreConfirmation {
    /// What was checked. It is recorded in the audit trail.
    pub reason: String,
    /// Confirm although the ledger has not been read. Films whose closing only the ledger records may open until it is.
    #[serde(default)]
    pub without_ledger: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RestrictionStatus {
    /// Disclosures, films and registration wait.
    pub awaits_confirmation: bool,
    /// The first start after the latest restore or rebuild.
    pub restored_at: Option<String>,
    /// The time of the newest restriction that was found after it. Later ones must be repeated by hand.
    pub known_until: Option<String>,
    /// The journal entries that the restored database lacked.
    pub replayed: u64,
    /// The node has not caught up with the ledger, which may hold further restrictions.
    pub awaits_ledger: bool,
    /// Journal files that are damaged or another node's.
    pub damaged_files: u64,
    /// Every restriction is in the ledger, the backup directory or a continuous copy.
    pub has_copy: bool,
    /// The accession numbers, or else UIDs, of the studies whose report or its correction must be signed or sent again.
    pub lost_reports: Vec<String>,
    /// The numbers of the cases whose dispute must be recorded again, or their IDs if the case is lost too.
    pub lost_disputes: Vec<String>,
    /// The time, doctor and sites of each lost referral within this node, for 14 days after a restore.
    pub lost_referrals: Vec<String>,
    /// What the latest restore or rebuild may have lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tail: Option<LostTail>,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct LostTail {
    /// Every record from before this time is back. For a backup without a change log, that of its last audit record.
    pub complete_until: Option<String>,
    /// How the change log ends: `open`, `closed` by an orderly stop, or at a `gap`. Null without a log.
    pub log_end: Option<String>,
    /// Modalities, the HIS and the RIS send again what they sent from this time until `restored_at`.
    pub resend_from: Option<String>,
    /// Encounters and invitations stayed open.
    pub is_short: bool,
    /// The same in sentences, until the restore is confirmed and three days old.
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub summary: Vec<Message>,
    /// A line for each of the newest studies whose images the copy lacked.
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub incomplete_studies: Vec<Message>,
}

operations! {
    /// The restrictions from the federations that the node has left.
    pub trait CarriedApi {
        /// Show what was carried over, and what was not.
        #[socket("/restrictions/carried")]
        blocking fn carried_restrictions() -> CarriedRestrictions;

        /// Share what is held back because of the present warnings.
        #[socket("/restrictions/carried/accept")]
        async fn accept_carried(reason: String) -> CarriedRestrictions;

        /// Obtain the patients' keys before leaving the federation. Answers how many identifiers remain unreadable.
        #[socket("/restrictions/prepare-leaving")]
        async fn prepare_leaving() -> u64;
    }
}

#[derive(Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CarriedRestrictions {
    pub carried: Vec<Message>,
    pub warnings: Vec<Message>,
}

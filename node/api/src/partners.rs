//! Storage that this node grants to other hospitals for their encrypted off-site copies.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::operation::operations;

operations! {
    /// Only the node's operator manages it.
    pub trait PartnerApi {
        /// List the nodes that may store here.
        #[socket("/partner/list", anonymous)]
        blocking fn list_partners() -> Vec<PartnerShown>;

        /// Grant storage, or change a grant.
        #[socket("/partner/grant")]
        async fn grant_storage(call: GrantCall) -> ();

        /// End a grant, and return the directory that still holds its data.
        #[socket("/partner/end")]
        async fn end_storage(node: String) -> PathBuf;

        /// Approve a node's restore, and return the text of the approval file.
        #[socket("/partner/approve")]
        async fn approve_restore(node: String) -> String;

        /// Bring back what a node has deleted recently, and return the number of objects.
        #[socket("/partner/undelete")]
        async fn undelete(call: UndeleteCall) -> u64;
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct GrantCall {
    pub node: String,
    pub quota_bytes: u64,
    /// An absolute path. The first grant needs it.
    pub directory: Option<PathBuf>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct UndeleteCall {
    pub node: String,
    pub days: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct PartnerShown {
    pub node: String,
    pub directory: PathBuf,
    pub quota_bytes: u64,
    /// Including deleted objects that are still kept. `None` if the directory cannot be read.
    pub used_bytes: Option<u64>,
}

//! Carrying a moved site's data from its old node to its new one.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::operation::operations;

operations! {
    /// Each operation can be repeated, and goes on if its caller leaves.
    pub trait HandoverApi {
        /// Write a site that has left this node into a folder.
        #[socket("/handover/export")]
        async fn export_site(body: HandoverRequest) -> HandoverReport;

        /// Store the folder's site and restart. Once that is done, write the receipt instead.
        #[socket("/handover/import")]
        async fn import_site(body: HandoverRequest) -> HandoverReport;

        /// Delete a site whose receipt is in the folder, and restart.
        #[socket("/handover/release")]
        async fn release_site(body: HandoverRequest) -> HandoverReport;

        /// Let a site that has moved here work without its earlier data.
        #[socket("/handover/open")]
        async fn open_site(body: HandoverRequest) -> HandoverReport;

        /// Whether the node is about to restart.
        #[socket("/handover/restarting")]
        async fn is_restarting() -> bool;
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HandoverRequest {
    pub site: String,
    /// An absolute path.
    pub folder: PathBuf,
    pub skip_unreadable: bool,
    pub accept_loss: bool,
    pub reason: String,
}

#[derive(Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HandoverReport {
    pub contents: tessera_site::features::handover::Contents,
    /// Of an import: the receipt is written.
    pub is_complete: bool,
    pub taken_accounts: Vec<String>,
    pub taken_studies: Vec<String>,
}

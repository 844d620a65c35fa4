//! What a false time has cost, once the ledger has returned from it.

use tessera_site::text::Message;

use crate::operation::operations;

operations! {
    /// The losses of the whole node. The console shows them among the status's findings.
    pub trait FalseTimeApi {
        /// List the losses with their remedies, and optionally end the warning.
        #[socket("/recovery/losses")]
        async fn false_time_losses(dismiss: bool) -> Vec<Message>;
    }
}

//! The operations on the node's standbys, and the imports from its old machine and from a restore's other sources.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tessera_api::Result;
use tessera_api::standby::{OldImages, StandbyApi, Standbys};
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_member::internal::{leftovers, remove_leftovers};
use tessera_site::catalogue::ObjectRecord;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::pixels::{Salvage, SiteKey};

use super::{Context, Node};
use crate::operations::Operations;

const RETRY_PAUSE: Duration = Duration::from_secs(60);

impl Node {
    /// Copies an old directory's restrictions, and returns its packs. It blocks.
    fn open_old_directory(&self, from: &Path) -> anyhow::Result<Salvage> {
        let old = Salvage::new(&Home::new(from).pixels(), SiteKey::new(*self.member.secrets.site));
        let is_own = old.is_own().with_context(|| {
            message!(
                "the node cannot read images in {}; mount the old directory under /mnt, readable by the service's user",
                from.display()
            )
        })?;
        // Without packs, only the journal shows whose directory it is.
        let is_identified = !old.packs()?.is_empty()
            || (Home::new(from).pixels().is_dir()
                && tessera_member::restrictions::has_own_journal(&self.home, self.member.replica.federation(), from)?);
        ensure!(
            is_own && is_identified && from.canonicalize()? != self.home.root().canonicalize()?,
            message!("{} is not an old directory of this node: check --from", from.display())
        );
        tessera_member::restrictions::import(&self.home, from)?;
        Ok(old)
    }
}

impl StandbyApi for Context {
    fn standbys(&self) -> Result<Standbys> {
        Ok(self.node.standbys.list().into())
    }

    fn drill_standby(&self, name: String) -> Result<Standbys> {
        self.node.standbys.request_drill(&name)?;
        self.standbys()
    }

    fn forget_standby(&self, name: String) -> Result<Standbys> {
        self.node.standbys.forget(&name)?;
        self.standbys()
    }

    async fn import_old_machine(&self, from: PathBuf) -> Result<OldImages> {
        let node = self.node.clone();
        let old = spawn_blocking(move || node.open_old_directory(&from)).await??;
        self.site().restrictions().reload().await?;
        import(&self.node, &self.operations, old, message!("import from the old machine")).await
    }
}

async fn import(node: &Node, operations: &Operations, old: Salvage, what: Message) -> Result<OldImages> {
    let pending = operations.begin(Action::Import, Concerning::Nobody, what.clone()).await?;
    let archive = node.archive.clone();
    let retention = node.site.retention.clone();
    let importing = spawn_blocking(move || {
        let mut done = OldImages::default();
        let is_deleted =
            |object: &ObjectRecord| Ok(retention.has_deleted(&object.description.study, object.receipt.received_ms)?);
        let ended = archive.salvage(&old, &is_deleted, &mut done);
        (ended, done)
    });
    let (ended, done) = importing.await?;
    let counts = message!("{} objects imported, {} quarantined", done.stored, done.quarantined);
    pending.finish(vec![Message::join([what, counts], ": ")]).await;
    Ok(ended.map(|()| done)?)
}

/// A worker that imports the images which a restore found only in sources with older records.
pub async fn import_leftovers(node: Arc<Node>) -> anyhow::Result<()> {
    for folder in leftovers(&node.home) {
        loop {
            let old = Salvage::new(&Home::new(&folder).pixels(), SiteKey::new(*node.member.secrets.site));
            let what = message!("import from the restore's other sources");
            let Err(error) = import(&node, &node.operations, old, what).await else { break };
            tracing::warn!(%error, "failed to import the images of a restore's other source; will retry");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        if let Err(error) = remove_leftovers(&folder) {
            tracing::warn!(%error, "failed to remove imported packs");
        }
    }
    Ok(())
}

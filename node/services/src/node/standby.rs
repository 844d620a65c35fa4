//! The operations on the node's standbys, and the import from its old machine.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use tessera_api::Result;
use tessera_api::standby::{OldImages, StandbyApi, Standbys};
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::pixels::{Salvage, SiteKey};

use super::{Context, Node};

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
        let what = message!("import from the old machine");
        let pending = self.operations.begin(Action::Import, Concerning::Nobody, what.clone()).await?;
        let (archive, retention, mut done) =
            (self.node.archive.clone(), self.site().retention.clone(), OldImages::default());
        let importing = spawn_blocking(move || {
            let ended = archive.salvage(
                &old,
                &|it| Ok(retention.has_deleted(&it.description.study, it.receipt.received_ms)?),
                &mut done,
            );
            (ended, done)
        });
        let (ended, done) = importing.await?;
        let counts = message!("{} objects imported, {} quarantined", done.stored, done.quarantined);
        pending.finish(vec![Message::join([what, counts], ": ")]).await;
        Ok(ended.map(|()| done)?)
    }
}

//! Runs the steps of a site's handover on a directory, and restarts the node when its sites have changed.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tessera_api::handover::{HandoverApi, HandoverReport, HandoverRequest};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_consensus::SiteId;
use tessera_federation::blind::SealingKey;
use tessera_site::features::handover::{Contents, Folder, Handover};
use tessera_site::{Caller, SiteError, message};

use super::{Context, Node};

/// How long an export waits for the core to settle another command.
const OUTCOME_WAIT: Duration = Duration::from_secs(60);

struct Directory(PathBuf);

impl Folder for Directory {
    fn size(&self, name: &str) -> io::Result<u64> {
        Ok(fs::metadata(self.0.join(name))?.len())
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.0.join(name))
    }

    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let (path, partial) = (self.0.join(name), self.0.join(format!("{name}.new")));
        let parent = path.parent().unwrap_or(&self.0);
        // No more than these two, so that a path below an unmounted disk fails.
        [self.0.as_path(), parent].into_iter().filter(|it| !it.is_dir()).try_for_each(fs::create_dir)?;
        let mut file = File::create(&partial)?;
        file.write_all(bytes).and_then(|()| file.sync_all())?;
        fs::rename(partial, &path)?;
        // Some shares cannot sync a directory. The import notices a file that was lost.
        File::open(parent).and_then(|it| it.sync_all()).ok();
        Ok(())
    }
}

fn report(contents: Contents) -> HandoverReport {
    let mut report = HandoverReport::default();
    report.contents = contents;
    report
}

fn site_of(request: &HandoverRequest) -> Result<SiteId> {
    Ok(request.site.parse().map_err(SiteError::from)?)
}

impl Node {
    /// Asks for a restart when the ledger moves one of this node's sites away, or back.
    pub async fn watch_moves(self: Arc<Self>) -> anyhow::Result<()> {
        let (handover, ledger) = (self.site.handover(), &self.site.base.ledger);
        // Not before the entry is certified: this node may be needed for that.
        let is_certified = || {
            let changed = tessera_consensus::kernel::membership::changed_at(ledger.state());
            changed.is_ok_and(|at| at.is_none_or(|at| ledger.is_certified(at)))
        };
        ledger.wait_for(|| (matches!(handover.needs_restart(), Ok(true)) && is_certified()).then_some(())).await;
        tracing::info!("a site has moved; restarting");
        self.restart.cancel();
        std::future::pending().await
    }

    /// An opt-out that is still queued must be in the ledger before the new node opens the site.
    async fn drain_outbox(&self) -> Result<()> {
        let commands = &self.site.base.commands;
        loop {
            let (settled, count) = (commands.on_outcomes(), commands.outbox().waiting());
            if count == 0 {
                return Ok(());
            }
            if tokio::time::timeout(OUTCOME_WAIT, settled).await.is_err() {
                return Err(Error::refused(message!(
                    "{count} commands must reach the ledger before the export: see `tessera status`, and retry"
                )));
            }
        }
    }
}

impl Context {
    /// Runs one step at a time, between two syncs.
    async fn step<T: Send + 'static>(
        &self,
        step: impl FnOnce(&Handover, &Node, &Caller) -> tessera_site::Result<T> + Send + 'static,
    ) -> Result<T> {
        let busy =
            |_| Error::refused(message!("an export, import or release is still running: retry when it has ended"));
        let running = self.node.handing_over.clone().try_lock_owned().map_err(busy)?;
        let (node, caller) = (self.node.clone(), self.caller.clone());
        self.site().base.store.sync().await?;
        let done = spawn_blocking(move || (step(&node.site.handover(), &node, &caller), running));
        let (done, _running) = done.await?;
        self.site().handover().sync().await?;
        Ok(done?)
    }
}

impl HandoverApi for Context {
    async fn export_site(&self, body: HandoverRequest) -> Result<HandoverReport> {
        let (site, assigned) = (site_of(&body)?, site_of(&body)?);
        self.node.drain_outbox().await?;
        self.site().handover().download_pruned(&site).await?;
        self.step(move |handover, _, _| handover.assign(&assigned)).await?;
        self.node.drain_outbox().await?;
        let exported = self.step(move |handover, node, caller| {
            let (signing, folder) = (&node.member.secrets.command, Directory(body.folder));
            handover.export((caller, signing), &site, (&folder, &*node.archive), body.skip_unreadable)
        });
        exported.await.map(report)
    }

    async fn import_site(&self, body: HandoverRequest) -> Result<HandoverReport> {
        let imported = self.step(move |handover, node, caller| {
            let secrets = &node.member.secrets;
            let keys = (caller, &secrets.command, &SealingKey::from_seed(&secrets.sealing));
            handover.import(keys, (&Directory(body.folder), &*node.archive))
        });
        let it = imported.await?;
        if !it.is_complete {
            self.node.restart.cancel();
        }
        let mut done = report(it.contents);
        (done.is_complete, done.taken_accounts, done.taken_studies) =
            (it.is_complete, it.taken_accounts, it.taken_studies);
        Ok(done)
    }

    async fn release_site(&self, body: HandoverRequest) -> Result<HandoverReport> {
        let site = site_of(&body)?;
        let released = self.step(move |handover, _, caller| match body.accept_loss {
            true => handover.release_with_loss(caller, &site, &Directory(body.folder)),
            false => handover.release(caller, &site, &Directory(body.folder)),
        });
        released.await.map(report).inspect(|_| self.node.restart.cancel())
    }

    async fn open_site(&self, body: HandoverRequest) -> Result<HandoverReport> {
        let site = site_of(&body)?;
        self.step(move |handover, _, caller| handover.open_without_data(caller, &site, &body.reason)).await?;
        Ok(HandoverReport::default())
    }

    async fn is_restarting(&self) -> Result<bool> {
        Ok(self.node.restart.is_cancelled() || self.site().handover().needs_restart()?)
    }
}

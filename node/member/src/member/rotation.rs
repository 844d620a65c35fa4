//! This node's keys, when they change: `tessera rotate-keys`.
//!
//! The next ones are on the disk before the ledger hears of them, so that no crash leaves a node whose keys nobody has. When the
//! entry is certified, they take the place of the others, and the program begins anew with them: what holds a key (the network, the
//! outbox, running transfers) has held one for its whole life, and a restart is what it is made for.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use tessera_base::internal::spawn_blocking;
use tessera_base::restart;
use tessera_consensus::Lane;
use tessera_consensus::kernel::rotation::{NextKeys, may_rotate};
use tessera_consensus::kernel::{self, KIND_KEYS};
use tessera_consensus::wire::v1::Role;
use tessera_federation::blind::SealingKey;
use tessera_site::features::audit::Action;
use tessera_site::submission::CommandContext;
use tessera_site::text::Message;
use tessera_site::{Caller, message};
use tessera_storage::engine::{Batch, wait_durable};

use super::{claim, rotation_file, seat_keys};
use crate::backup_state;
use crate::member::Member;

const DEPOSIT_WAIT: Duration = Duration::from_secs(5);
const CERTIFICATION_WAIT: Duration = Duration::from_secs(10);
const REMEDY: &str = "stop it and run `tessera rotate-keys --import PATH` with the file rotated-keys of the last \
             rotation, or restore a later backup. If both are lost, have the core remove this node, run \
             `tessera join --anew`, and rotate again";

/// The node ends, and the program is to begin anew.
#[derive(Debug, thiserror::Error)]
#[error("this node's keys or settings have changed: restart it")]
pub struct BeginAnew;

impl Member {
    /// Whether the certified ledger knows this node by the keys that wait on the disk to be used.
    fn next_keys_count(&self) -> anyhow::Result<bool> {
        let record = kernel::node(self.replica.view(), &self.node)?;
        // Hardly ever: each certificate asks.
        let changed = record.filter(|record| {
            record.keys.command != self.secrets.command.public()
                && record.keys_since().is_some_and(|since| self.ledger().is_certified(since))
        });
        let Some(record) = changed else { return Ok(false) };
        Ok(self.home.next_secrets()?.is_some_and(|next| record.keys.command == next.command.public()))
    }

    async fn until_next_keys_count(&self) -> anyhow::Result<()> {
        self.ledger().wait_for(|| self.next_keys_count().map(|counts| counts.then_some(())).transpose()).await
    }

    /// Says so if the ledger has replaced this node's keys by some that its directory lacks.
    pub fn outdated_keys_warning(&self) -> anyhow::Result<Option<Message>> {
        let Some(record) = kernel::node(self.replica.view(), &self.node)? else { return Ok(None) };
        if record.earlier.iter().all(|it| it.keys.command != self.secrets.command.public()) {
            return Ok(None);
        }
        // In this order, because a rotation that ends meanwhile moves the keys from the first place to the second.
        let on_disk = [self.home.next_secrets().ok().flatten(), self.home.load_secrets().ok()];
        let is_outdated = on_disk.iter().flatten().all(|it| it.command.public() != record.keys.command);
        Ok(is_outdated
            .then(|| message!("this node has keys from before a rotation, so it can register nothing: {}", REMEDY)))
    }

    /// Peers refuse keys that are two rotations old, so such a node cannot learn that from the ledger.
    pub fn refused_keys_warning(&self) -> anyhow::Result<Option<Message>> {
        let is_unheard = self.site.base.store.restored().is_some()
            && !self.ledger().progress().caught_up
            && self.peers().is_ok_and(|it| it.connected().is_empty())
            && kernel::nodes(self.replica.view())?.len() > 1;
        Ok(is_unheard.then(|| {
            message!(
                "no peer has accepted this restored node yet. If the network works and its keys were rotated \
             after the backup: {}",
                REMEDY
            )
        }))
    }

    fn rotation_obstacle(&self) -> anyhow::Result<Option<Message>> {
        Ok(Some(if self.role == Role::Observer {
            "an observer cannot rotate its keys, and `tessera join --anew` keeps them: see `tessera guide \
             rotate-keys`"
                .into()
        } else if self.replica.core()?.member(&self.node).is_none() {
            return self.outdated_keys_warning();
        } else if kernel::nodes(self.replica.view())?.len() == 1 {
            "a node that works alone cannot rotate its signing keys: `tessera guide rotate-keys` says what it \
             can do"
                .into()
        } else {
            message!(
                "a core node cannot rotate its keys, because it signs certificates: replace it first (`tessera \
             promote NAME --instead-of {}`), and promote it again after the rotation",
                self.config.name
            )
        }))
    }

    /// Says what comes of it.
    pub async fn rotate_keys(&self) -> anyhow::Result<String> {
        let nobody = Caller::operator(self.config.default_site().id.clone(), "", tessera_policy::Role::Service);
        self.rotate_keys_as(&nobody).await
    }

    /// The same, audited in the caller's name.
    pub async fn rotate_keys_as(&self, caller: &Caller) -> anyhow::Result<String> {
        if let Some(why) = self.rotation_obstacle()? {
            bail!(why);
        }
        let next = self.save_next_keys().await?;
        Ok(match self.submit_next_keys(caller, &next, None).await? {
            true => "the new keys are certified; the node is restarting with them".into(),
            false => "the new keys are saved and pending; the node restarts when they are certified".into(),
        })
    }

    /// Whether a takeover will replace the keys as soon as the core is reachable. A voter would lose its seat.
    pub(crate) fn is_replacing_keys(&self) -> anyhow::Result<bool> {
        Ok(claim::is_pending(&self.home) && self.core().is_none() && may_rotate(self.replica.view(), &self.node)?)
    }

    pub(crate) async fn save_next_keys(&self) -> anyhow::Result<NextKeys> {
        let next = self.home.begin_rotation(&self.secrets).context("cannot save the new keys")?;
        let (owner, directory) = ((self.replica.federation(), self.node), self.restrictions.directory());
        let certified_at = self.ledger().certified_at().unwrap_or_default();
        rotation_file::record(&self.home, owner, &self.secrets, &next, certified_at)
            .context("cannot save the new keys")?;
        let (home, (deposited, answer)) = (self.home.clone(), tokio::sync::oneshot::channel());
        // After a takeover, the configured directory has backups although this machine has written none.
        let configured =
            self.config.backup.as_ref().map(|it| it.to.clone()).filter(|it| Some(it) != directory.as_ref());
        let backup_owner = backup_state::owner(&self.secrets.site);
        std::thread::spawn(move || {
            let earlier = configured.iter().filter(|it| backup_state::holds_backups_of(it, &backup_owner));
            for directory in directory.iter().chain(earlier) {
                rotation_file::deposit(&home, owner, directory);
            }
            deposited.send(())
        });
        // A share that hangs must not hold up a rotation. `tessera rotate-keys` says if the file has not arrived.
        drop(tokio::time::timeout(DEPOSIT_WAIT, answer).await);
        let signs = [&next.command, &next.checkpoint, &next.transport];
        let sealing = SealingKey::from_seed(&self.secrets.sealing).public();
        Ok(NextKeys::sign(self.replica.federation(), &self.node, sealing, signs))
    }

    /// Returns whether they were certified in time. The command stays in the outbox otherwise.
    pub(crate) async fn submit_next_keys(
        &self,
        caller: &Caller,
        next: &NextKeys,
        sealed: Option<Vec<u8>>,
    ) -> anyhow::Result<bool> {
        let audit = &self.site.users.audit;
        let batch = audit.batch(caller, Action::MembershipChanged, "key rotation")?;
        let draft = CommandContext::None.draft(Lane::Urgent, KIND_KEYS, next.to_bytes(), sealed);
        audit.durable(self.site.base.commands.enqueue(vec![draft], batch)?).await?;
        Ok(tokio::time::timeout(CERTIFICATION_WAIT, self.until_next_keys_count()).await.ok().transpose()?.is_some())
    }
}

/// Ends the node when its next keys count: it begins anew with them.
pub async fn take_next_keys(member: Arc<Member>) -> anyhow::Result<()> {
    member.until_next_keys_count().await?;
    restart::announce(&member.home.socket()).await;
    // The next life must find the ledger that knows these keys.
    let ledger = member.replica.engine().clone();
    spawn_blocking(move || wait_durable(&*ledger, ledger.submit(Batch::new())?)).await??;
    if member.replica.core()?.member(&member.node).is_some() {
        seat_keys::retain(&member.home, &member.secrets)?;
    }
    member.home.finish_rotation()?;
    Err(BeginAnew.into())
}

//! This node's keys, when they change: `tessera rotate-keys`.
//!
//! The next ones are on the disk before the ledger hears of them, so that no crash leaves a node whose keys nobody has. When the
//! entry is certified, they take the place of the others, and the program begins anew with them: what holds a key (the network, the
//! outbox, running transfers) has held one for its whole life, and a restart is what it is made for.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use tessera_consensus::kernel::rotation::NextKeys;
use tessera_consensus::kernel::{self, KIND_KEYS};
use tessera_consensus::wire::v1::Role;
use tessera_federation::blind::SealingKey;
use tessera_site::Caller;
use tessera_site::features::audit::Action;
use tessera_storage::engine::{Batch, wait_durable};

use crate::member::Member;

/// So that who asked hears that it is done.
const FAREWELL: Duration = Duration::from_millis(300);
const CERTIFICATION_WAIT: Duration = Duration::from_secs(10);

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

    /// Says what comes of it.
    pub async fn rotate_keys(&self) -> anyhow::Result<String> {
        let nobody = Caller::operator(self.config.default_site().id.clone(), "", tessera_policy::Role::Service);
        self.rotate_keys_as(&nobody).await
    }

    /// The same, audited in the caller's name.
    pub async fn rotate_keys_as(&self, caller: &Caller) -> anyhow::Result<String> {
        ensure!(
            self.role != Role::Observer,
            "an observer cannot write to the ledger: to change its keys, join again with `tessera join --anew`"
        );
        ensure!(
            self.replica.core()?.member(&self.node).is_none(),
            "a core node cannot rotate its keys, because it signs certificates: replace it first (`tessera promote \
             NAME --instead-of {}`), and promote it again after the rotation",
            self.config.name
        );
        let next = self.home.begin_rotation(&self.secrets).context("cannot save the new keys")?;
        let signs = [&next.command, &next.checkpoint, &next.transport];
        let next = NextKeys::sign(
            self.replica.federation(),
            &self.node,
            SealingKey::from_seed(&self.secrets.sealing).public(),
            signs,
        );
        let audit = &self.site.users.audit;
        let batch = audit.batch(caller, Action::MembershipChanged, "key rotation")?;
        audit.durable(self.enqueue_with(KIND_KEYS, next.to_bytes(), batch)?).await?;
        Ok(match tokio::time::timeout(CERTIFICATION_WAIT, self.until_next_keys_count()).await {
            Ok(done) => done.map(|()| "the new keys are certified; the node is restarting with them".into())?,
            Err(_) => "the new keys are saved and pending; the node restarts when they are certified".into(),
        })
    }
}

/// Ends the node when its next keys count: it begins anew with them.
pub async fn take_next_keys(member: Arc<Member>) -> anyhow::Result<()> {
    member.until_next_keys_count().await?;
    tokio::time::sleep(FAREWELL).await;
    // The next life must find the ledger that knows these keys.
    let ledger = member.replica.engine().clone();
    tokio::task::spawn_blocking(move || wait_durable(&*ledger, ledger.submit(Batch::new())?)).await??;
    member.home.finish_rotation()?;
    Err(BeginAnew.into())
}

//! A node's part in generating and resharing the index keys. It stores nothing: each step follows from the ledger.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future;
use tessera_consensus::Lane;
use tessera_consensus::kernel::{custody, membership};
use tessera_consensus::wire::v1::Kind;
use tessera_federation::blind::SealingKey;
use tessera_federation::machine::index_keys;
use tessera_federation::outbox::{Draft, Settled};
use tessera_federation::wire::Format;
use tessera_federation::wire::v3::{self, KeyBackupPublic, KeyConfirmationPublic};
use tessera_storage::engine::Batch;

use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::retry::retry_on_error;
use crate::submission::{CommandContext, Commands, OutcomeHandler};
use crate::{Result, lock};

/// Short, because a new federation looks nobody up until its first key exists.
const STEP_PAUSE: Duration = Duration::from_millis(100);

pub struct KeyDealer {
    ledger: Arc<Ledger>,
    commands: Arc<Commands>,
    sealing: Arc<SealingKey>,
    runtime: Arc<dyn Runtime>,
    /// The last step's commands that have no outcome yet. The ledger rejects those that a restart repeats.
    pending: Mutex<BTreeSet<Vec<u8>>>,
    has_backup: Mutex<Option<bool>>,
}

fn draft(kind: Kind, public: &impl Format) -> Draft {
    CommandContext::None.draft(Lane::Urgent, kind, public.to_bytes(), None)
}

impl KeyDealer {
    pub(crate) fn new(
        ledger: Arc<Ledger>,
        commands: Arc<Commands>,
        sealing: Arc<SealingKey>,
        runtime: Arc<dyn Runtime>,
    ) -> Arc<Self> {
        Arc::new(Self { ledger, commands, sealing, runtime, pending: Mutex::default(), has_backup: Mutex::default() })
    }

    /// Sets whether this node has a recent backup. A holder tells the federation at its next step.
    pub fn report_backup(&self, has_backup: bool) {
        *lock(&self.has_backup) = Some(has_backup);
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.ledger.wait_for(|| custody::is_approved(self.ledger.state()).unwrap_or(false).then_some(())).await;
        self.ledger.caught_up().await;
        loop {
            let (news, this) = (future::select(self.ledger.on_advance(), self.commands.on_outcomes()), self.clone());
            retry_on_error(self.runtime.offload(move || this.step()).await, "a step of key sharing")?;
            self.runtime.pace(STEP_PAUSE).await;
            news.await;
        }
    }

    /// Queues what this node owes, once its previous commands have their outcomes.
    pub(crate) fn step(&self) -> Result<()> {
        let mut pending = lock(&self.pending);
        let drafts = if pending.is_empty() { self.owed()? } else { Vec::new() };
        // Shares must not go to a core that a recovery could still undo.
        let is_settled = membership::changed_at(self.ledger.state())?.is_none_or(|at| self.ledger.is_certified(at));
        if is_settled && !drafts.is_empty() {
            let queued = drafts.iter().map(|it| it.public.clone()).collect();
            self.commands.enqueue(drafts, Batch::new())?;
            *pending = queued;
        }
        Ok(())
    }

    fn owed(&self) -> Result<Vec<Draft>> {
        let (state, node, now) = (self.ledger.state(), self.ledger.node(), self.ledger.known_until()?);
        let (mut drafts, mut is_holder) = (Vec::new(), false);
        for year in index_keys::years_due(state, now)? {
            let (sharing, mut verdicts) = (index_keys::sharing(state, year)?, Vec::new());
            if let Some(sharing) = &sharing {
                is_holder |= sharing.round.holders().iter().any(|(holder, _)| *holder == node);
                verdicts.extend(sharing.round.judge(&node, &self.sealing));
            }
            if let Some(round) = index_keys::open_round(state, self.ledger.replica().federation(), year, now)? {
                let share = sharing.and_then(|it| it.open(&node, &self.sealing));
                let dealing = round.deal(&node, share.as_ref(), &mut self.runtime.rng());
                drafts.extend(dealing.map(|it| draft(v3::KEY_DEALING, &it)));
                verdicts.extend(round.judge(&node, &self.sealing));
            }
            if !verdicts.is_empty() {
                drafts
                    .push(draft(v3::KEY_CONFIRMATION, &KeyConfirmationPublic { version: v3::VERSION, year, verdicts }));
            }
        }
        let reported = index_keys::has_backup(state, &node)?;
        if is_holder && *lock(&self.has_backup) == Some(!reported) {
            drafts.push(draft(v3::KEY_BACKUP, &KeyBackupPublic { version: v3::VERSION, has_backup: !reported }));
        }
        Ok(drafts)
    }
}

impl OutcomeHandler for KeyDealer {
    fn on_outcome(&self, _: &CommandContext, settled: &Settled) -> Result<()> {
        if v3::INDEX_KEY_KINDS.contains(&settled.kind) {
            lock(&self.pending).remove(&settled.public);
        }
        Ok(())
    }
}

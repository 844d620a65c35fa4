//! Before the node leaves a federation, obtains the keys and pruned entries with which it will read its patients' denials.

use std::sync::Arc;

use tessera_federation::history::{self, Problem};
use tessera_policy::Identifier;

use super::Joining;
use super::source::linked_elsewhere;
use crate::features::audit::Action;
use crate::{Caller, Result, SiteError, message};

impl Joining {
    /// Goes as far as the backfill pool does, and returns how many identifiers remain unreadable. It can be repeated.
    pub async fn prepare_leaving(self, caller: &Caller) -> Result<u64> {
        let detail = message!("obtained the patients' keys in order to leave the federation");
        self.audit.durable(self.store.submit(self.audit.batch(caller, Action::MembershipChanged, detail)?)?).await?;
        let (mut patients, mut unreadable, this) = (self.patients(), 0, Arc::new(self));
        loop {
            let reader = this.clone();
            let next = move || reader.next_identifiers(&mut patients).map(|page| (page, patients));
            let (Some(page), rest) = this.recorder.runtime.offload(next).await? else { return Ok(unreadable) };
            let linked = this.obtain(&page, &mut unreadable).await?;
            this.obtain(&linked, &mut unreadable).await?;
            patients = rest;
        }
    }

    /// Returns the identifiers that other hospitals have linked to these.
    async fn obtain(&self, identifiers: &[Identifier], unreadable: &mut u64) -> Result<Vec<Identifier>> {
        let (keys, mut linked) = (&self.recorder.keys, Vec::new());
        Box::pin(keys.prefetch(identifiers)).await?;
        for identifier in identifiers {
            match keys.for_survey(identifier, false).await {
                Ok(cached) => {
                    let ledger = self.ledger.clone();
                    let found =
                        self.recorder.runtime.offload(move || history::look_up(ledger.replica(), &cached)).await?;
                    *unreadable += u64::from(found.problems.iter().any(Problem::may_hide_something));
                    linked.extend(linked_elsewhere(&self.config, identifier, &found));
                }
                Err(SiteError::Keys(_)) => *unreadable += 1,
                Err(error) => return Err(error),
            }
        }
        Ok(linked)
    }
}

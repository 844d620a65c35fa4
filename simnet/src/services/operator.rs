//! A hospital's operator, who loads and removes crosswalk rows, corrects studies and erases records. The operator
//! repeats a command until it succeeds, also after a crash.

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_site::features::identity::{Attributes, IdentityAction, IdentityDecision, IdentityError, LoadCrosswalk};
use tessera_site::features::registration::{EraseStudy, RegistrationError};
use tessera_site::{Result, SiteError};
use tessera_storage::engine::Batch;

use super::witness::{local_id, presented_id};
use super::{NOTES, Services};
use crate::hospital::own;
use crate::mutation::Mutation;
use crate::runtime::NodeRuntime;

const TASK_PREFIX: &[u8] = b"task ";
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often the operator looks whether the previous change of the crosswalk is done.
const QUEUE_PAUSE: Duration = Duration::from_millis(100);

/// Studies are given by their numbers. Changes of the crosswalk are made in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Task {
    Row { step: u32, order: u8, patient: u16, remove: bool },
    Correct(u32),
    Erase(u32),
}

impl Task {
    fn key(&self) -> Vec<u8> {
        [TASK_PREFIX, &encode(self)].concat()
    }

    pub fn store(&self, batch: &mut Batch) {
        batch.put(NOTES, self.key(), encode(self));
    }
}

impl Services {
    pub(super) fn open_tasks(&self) -> Result<Vec<Task>> {
        let stored = self.site.base.catalogue.view().scan_prefix(NOTES, TASK_PREFIX, usize::MAX)?;
        Ok(stored.iter().map(|(_, task)| own(task)).collect())
    }

    pub(super) fn resume_tasks(self: &Arc<Self>) -> Result<()> {
        self.open_tasks()?.into_iter().for_each(|task| self.start_task(task));
        Ok(())
    }

    pub(super) fn start_task(self: &Arc<Self>, task: Task) {
        self.spawn(|this| async move {
            while let Err(error) = this.run_task(task).await {
                this.judge(&error);
                NodeRuntime::sleep(this.paced(RETRY_PAUSE)).await;
            }
        });
    }

    async fn run_task(&self, task: Task) -> Result<()> {
        match task {
            Task::Row { patient, remove, .. } => {
                while self.open_tasks()?.iter().any(|other| *other < task) {
                    NodeRuntime::sleep(self.paced(QUEUE_PAUSE)).await;
                }
                self.change_row(patient, remove).await?;
            }
            Task::Correct(study) => self.correct(study).await?,
            Task::Erase(study) => self.erase(study).await?,
        }
        let mut batch = Batch::new();
        batch.delete(NOTES, task.key());
        self.site.base.store.submit(batch).map(drop)
    }

    pub(super) async fn change_row(&self, patient: u16, remove: bool) -> Result<()> {
        let (local, presented) = (local_id(patient), presented_id(patient).reveal_command_form());
        let (kind, value) = presented.split_once(':').expect("an identifier has a kind");
        let mut rows = vec![(1, [local.issuer().as_str(), local.reveal(), kind, value].map(str::to_owned).to_vec())];
        if remove && self.world.plan.mutation == Some(Mutation::GoesByOldLinks) {
            rows.clear();
        }
        if !remove {
            self.witness.set_unlinked(self.host, patient, false);
        }
        let report =
            self.site.identity.crosswalk.load(&self.caller(), LoadCrosswalk { rows, remove, dry_run: false }).await?;
        match report.refused.into_iter().next() {
            // It was removed before a crash.
            None | Some((_, SiteError::Identity(IdentityError::RowNotFound))) => {}
            Some((_, SiteError::Identity(IdentityError::RowNotStored(cause)))) => return Err(*cause),
            Some((_, refusal)) => return Err(refusal),
        }
        if remove {
            self.world.oracle.unlinks(self.host, patient);
            self.witness.set_unlinked(self.host, patient, true);
        }
        Ok(())
    }

    pub(super) async fn correct(&self, study: u32) -> Result<()> {
        let uid = self.study(study).study_uid().to_string();
        let registered = self.site.registration.registrations.get(&uid)?;
        let attributes = Attributes { birth_date: Some("1980-01-01".into()), ..Attributes::default() };
        let decision =
            IdentityDecision { action: IdentityAction::Correct { study: uid, attributes }, reason: "simulated".into() };
        self.site.identity.review.decide(&self.caller(), decision, Arc::new(drop)).await?;
        self.world.journal.event("study corrected", &[&self.host.bytes()]);
        registered.into_iter().for_each(|registered| self.witness.withdrew(self.host, registered.record));
        Ok(())
    }

    pub(super) async fn erase(&self, study: u32) -> Result<()> {
        let uid = self.study(study).study_uid().to_string();
        let request = EraseStudy { study: uid.clone(), reason: "simulated".into() };
        match self.site.registration.erasure.erase(&self.caller(), request).await {
            Ok(_) | Err(SiteError::Registration(RegistrationError::AlreadyErased)) => {}
            Err(error) => return Err(error),
        }
        self.world.journal.event("examination erased", &[&self.host.bytes(), &study.to_be_bytes()]);
        let registered = self.site.registration.registrations.get(&uid)?;
        registered.into_iter().for_each(|registered| self.witness.withdrew(self.host, registered.record));
        Ok(())
    }
}

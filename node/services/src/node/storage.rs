//! The operations on the node's disk and its backups.

use tessera_api::Result;
use tessera_api::internal::{Restorable, RestorableApi};
use tessera_api::storage::{BackupJob, NewBackupJob, StorageApi, StorageOverview, StudyDamage};
use tessera_base::time::rfc3339;
use tessera_member::backup::growth;

use super::Context;
use crate::checks::backups;

impl StorageApi for Context {
    fn storage_overview(&self) -> Result<StorageOverview> {
        let node = &self.node;
        let (damaged, warnings) = (node.archive.damaged_studies().into_iter(), node.status_and_warning_counts()?.1);
        Ok(StorageOverview {
            disk: growth::disk_use(&node.member)?,
            // Before the backups, so that these include a finished job's.
            jobs: node.backup_jobs.list(),
            backups: node.backup_jobs.summary(),
            off_site: tessera_member::off_site::status(&node.member),
            damaged: damaged
                .filter(|it| self.may_name(&it.study))
                .map(|it| StudyDamage { study_uid: it.study, holder: it.holder, objects: it.objects })
                .collect(),
            warning_kinds: warnings.into_iter().filter(|it| it.1 > 0).map(|it| it.0.to_owned()).collect(),
        })
    }

    fn start_backup_job(&self, job: NewBackupJob) -> Result<BackupJob> {
        self.node.backup_jobs.start(job.kind, &self.caller.user)
    }
}

impl RestorableApi for Context {
    fn restorable(&self) -> Result<Restorable> {
        let found = tessera_member::internal::restorable(&self.node.home, &self.node.config);
        Ok(Restorable {
            until: found.as_ref().map(|found| rfc3339(found.until_ms)),
            is_safe: found.as_ref().is_some_and(|found| found.is_reachable && found.is_other_device),
            summary: backups::summary(found.as_ref()),
        })
    }

    fn dismiss_settings_failure(&self) -> Result<()> {
        self.require_host()?;
        tessera_base::internal::dismiss_reverted(&self.node.home).map_err(tessera_api::Error::internal)
    }
}

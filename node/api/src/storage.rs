//! Disk use, backups and damage, as the console shows them. Times are RFC 3339.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::off_site::OffSiteStatus;
use crate::operation::operations;

operations! {
    /// The node's disk and its backups.
    pub trait StorageApi {
        /// Disk use, backups, continuous copies and damaged studies.
        #[http(Get "/storage", Administration)]
        blocking fn storage_overview() -> StorageOverview;

        /// Start a backup to the configured directory, or a drill of the newest one. The overview shows the result.
        #[http(Post "/storage/jobs", Administration)]
        blocking fn start_backup_job(body: NewBackupJob) -> BackupJob;
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct StorageOverview {
    pub disk: DiskUse,
    pub backups: BackupSummary,
    /// The last of each kind.
    pub jobs: Vec<BackupJob>,
    pub off_site: Vec<OffSiteStatus>,
    pub damaged: Vec<StudyDamage>,
    /// The kinds of the node's present warnings, as the metric `tessera_warnings` names them.
    pub warning_kinds: Vec<String>,
}

/// The file system that holds the images.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct DiskUse {
    pub used_bytes: u64,
    /// What is left before the node refuses images.
    pub available_bytes: u64,
    pub local_image_bytes: u64,
    /// Images that are only in remote storage.
    pub remote_image_bytes: u64,
    /// The average of up to 30 days. Absent until a day has been measured.
    pub growth_bytes_per_day: Option<u64>,
    /// Absent if the growth is unknown or zero.
    pub days_until_full: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct BackupSummary {
    /// Whether the node has a `[backup]` section, which jobs need.
    pub is_scheduled: bool,
    pub directory: Option<String>,
    pub last_success: Option<String>,
    /// Why the last attempt failed, or the directory cannot be read.
    pub failure: Option<String>,
    /// The times of the backups in the directory, newest first.
    pub kept: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct StudyDamage {
    pub study_uid: String,
    /// Of a working copy, the site that holds the study.
    pub holder: Option<String>,
    pub objects: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBackupJob {
    pub kind: BackupJobKind,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum BackupJobKind {
    Backup,
    Drill,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct BackupJob {
    pub kind: BackupJobKind,
    pub user: String,
    pub started: String,
    pub ended: Option<String>,
    pub outcome: BackupJobOutcome,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum BackupJobOutcome {
    Running,
    BackedUp {
        bytes: u64,
        written_bytes: u64,
    },
    Drilled {
        /// Only in remote storage, and not read.
        evicted_objects: u64,
        studies: u64,
        objects: u64,
    },
    /// The disk has no room for a drill, so only the backup's checksums were verified.
    Verified {
        bytes: u64,
    },
    /// The node stopped meanwhile.
    Interrupted,
    Failed {
        error: String,
    },
}

//! The audit trail: who signed in, searched, viewed, exported or changed what. Events share the anchored hash chain of
//! the [lookup log](crate::features::history::LookupLog).

mod accesses;
mod event;
mod export;
mod search;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_consensus::UnixMillis;
use tessera_policy::Identifier;

pub use accesses::StudyAccessRecord;
pub(crate) use accesses::index_with;
pub use event::{Action, Event};
pub use search::{AuditFilter, AuditPage, AuditRecord, Disclosed};

use crate::catalogue::copies::CopyId;
use crate::catalogue::{self, Catalogue};
use crate::features::disclosure::CopyOrigins;
use crate::features::history::LookupLog;
use crate::features::identity::{Identities, PatientInput};
use crate::ports::Runtime;
use crate::store::Store;
use crate::{Caller, Result, SiteConfig, lock};

/// A viewer sends hundreds of requests for a study, and the console polls its lists. Within this time, one
/// record stands for all of a user's.
const REPEAT_MS: u64 = 5 * 60_000;
const REMEMBERED_MAX: usize = 10_000;
const DETAIL_CHARS_MAX: usize = 1_000;

/// Whom an event is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concerning {
    Nobody,
    /// An identifier as it was typed.
    Patient(String),
    /// As another site named the patient.
    Identifiers(Vec<Identifier>),
    /// One of this archive's studies, by its UID.
    Study(String),
    Copy(CopyId, String),
}

pub struct Audit {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) log: Arc<LookupLog>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) origins: Arc<CopyOrigins>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) recent: Mutex<BTreeMap<(String, Action, Concerning), UnixMillis>>,
}

impl Audit {
    /// Records an access durably, before it is granted. An error must refuse the access. A full disk is no error: care
    /// goes on with the images that are here, and the status reports the disk.
    pub async fn record_access(
        &self,
        caller: &Caller,
        action: Action,
        about: Concerning,
        detail: String,
    ) -> Result<()> {
        let (key, now) = ((caller.user.clone(), action, about), self.runtime.monotonic());
        let is_repetitive = matches!(key.2, Concerning::Study(_) | Concerning::Copy(..))
            || matches!(
                action,
                Action::BreakGlassQueue
                    | Action::QualityList
                    | Action::AlertList
                    | Action::ConsultationList
                    | Action::TransferList
            );
        if is_repetitive && lock(&self.recent).get(&key).is_some_and(|at| now.since(*at) < REPEAT_MS) {
            return Ok(());
        }
        match self.append(caller, action, &key.2, detail).await {
            Ok(()) => {}
            Err(error) if error.is_disk_full() => {
                tracing::error!(user = caller.user, ?action, "the disk is full, so an access is not in the audit log");
            }
            Err(error) => return Err(error),
        }
        let mut recent = lock(&self.recent);
        if recent.len() >= REMEMBERED_MAX {
            recent.clear();
        }
        recent.extend(is_repetitive.then_some((key, now)));
        Ok(())
    }

    /// Records an export to a device durably, before it begins. Repeats are not merged, since each has its own
    /// destination. An error must refuse the export.
    pub async fn record_export(&self, caller: &Caller, about: &Concerning, detail: String) -> Result<()> {
        self.append(caller, Action::Export, about, detail).await
    }

    /// Records what has already happened, and so cannot be refused any more.
    pub async fn record_change(&self, caller: &Caller, action: Action, about: Concerning, detail: String) {
        if let Err(error) = self.append(caller, action, &about, detail).await {
            tracing::error!(user = caller.user, ?action, %error, "failed to write to the audit log");
        }
    }

    async fn append(&self, caller: &Caller, action: Action, about: &Concerning, detail: String) -> Result<()> {
        let study = match about {
            Concerning::Study(uid) | Concerning::Copy(_, uid) => Some(uid.clone()),
            Concerning::Nobody | Concerning::Patient(_) | Concerning::Identifiers(_) => None,
        };
        let event =
            Event { study, detail: detail.chars().take(DETAIL_CHARS_MAX).collect(), ..Event::by(caller, action) };
        let identifiers = match about {
            // The caller can read the record, and the aliases may come from another site's crosswalk.
            Concerning::Patient(text) if self.config.hides_sites_from(caller) => {
                Vec::from_iter(self.input.parse(text).ok())
            }
            _ => self.identifiers(about)?,
        };
        self.log.append_event(caller, event, identifiers).await
    }

    fn identifiers(&self, about: &Concerning) -> Result<Vec<Identifier>> {
        match about {
            Concerning::Nobody => Ok(Vec::new()),
            Concerning::Patient(text) => {
                self.input.parse(text).map_or(Ok(Vec::new()), |typed| self.input.aliases(&typed))
            }
            Concerning::Identifiers(identifiers) => Ok(identifiers.clone()),
            Concerning::Copy(copy, _) => self.origins.identifiers(copy),
            Concerning::Study(uid) => {
                let study = catalogue::study(self.catalogue.view(), uid)?;
                // A study without a usable patient ID is still recorded, by its UID.
                let patient = study.and_then(|study| self.identities.resolve(&study).ok());
                Ok(patient.into_iter().flat_map(|it| std::iter::once(it.local).chain(it.linked)).collect())
            }
        }
    }
}

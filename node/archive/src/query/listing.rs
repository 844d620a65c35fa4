//! Audits the patients of a search's results before they are returned.

use std::sync::{Arc, Mutex};

use tessera_base::locked;
use tessera_site::features::audit::{Action, Concerning, LISTED_MAX};

use super::QueryError;
use crate::access::{Access, AccessError, Unsynced};

pub(super) struct Listing {
    access: Arc<Access>,
    /// The studies that are not recorded yet, and the number of those before them.
    studies: Mutex<(Vec<Concerning>, usize)>,
    /// The record of the search itself, which shares the sync of the first results.
    search: Mutex<Option<Unsynced>>,
}

impl Listing {
    pub fn new(access: &Arc<Access>) -> Arc<Self> {
        Arc::new(Self { access: access.clone(), studies: Mutex::default(), search: Mutex::default() })
    }

    pub fn follow(&self, search: Unsynced) {
        *locked(&self.search) = Some(search);
    }

    pub fn add(&self, study: Concerning) {
        locked(&self.studies).0.push(study);
    }

    /// Records the studies that were added since the last call.
    pub async fn flush(&self) -> Result<(), QueryError> {
        let (mut added, before) = {
            let mut studies = locked(&self.studies);
            let total = studies.1 + studies.0.len();
            std::mem::replace(&mut *studies, (Vec::new(), total))
        };
        let Some(room) = LISTED_MAX.checked_sub(before) else { return Ok(()) };
        if added.len() > room {
            added.truncate(room);
            self.access.record(Action::Listed, Concerning::Nobody, LIST.into()).await?;
        }
        record(&self.access, added).await?;
        let Some(search) = locked(&self.search).take() else { return Ok(()) };
        search.await.map_err(unrecorded)
    }
}

pub(super) fn unrecorded(error: anyhow::Error) -> QueryError {
    AccessError::Internal(format!("{error:#}")).into()
}

const LIST: &str = "studies";

pub(super) async fn record(access: &Access, studies: Vec<Concerning>) -> Result<(), QueryError> {
    Ok(access.record(Action::Listed, Concerning::Each(studies), LIST.into()).await?)
}

//! The issuers that sites had before a new HIS renumbered their patients. Catalogue key: `j`.
//!
//! Most devices send no issuer, so a study's date says in which numbering its patient ID is.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_storage::engine::{Batch, View};

use super::keys::{read, store};
use super::{Catalogue, CatalogueError, Description, LocalPatient, study};

const KEY: &[u8] = b"j";

/// The order of fields is part of the disk format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerIssuer {
    pub(crate) site: String,
    /// As `YYYYMMDD`.
    last_day: String,
    pub(crate) issuer: String,
}

impl FormerIssuer {
    /// `None` if `last_day` is no date.
    pub fn new(site: &str, issuer: &str, last_day: &str) -> Option<Self> {
        let (last_day, issuer) = (Day::parse(last_day)?.compact(), LocalPatient::of(issuer, "").issuer);
        Some(Self { site: site.to_owned(), last_day, issuer })
    }
}

/// Oldest first.
pub(crate) fn all(view: &dyn View) -> Result<Vec<FormerIssuer>, CatalogueError> {
    Ok(read(view, KEY)?.unwrap_or_default())
}

pub(crate) fn is_former(view: &dyn View, site: &str, issuer: &str) -> Result<bool, CatalogueError> {
    Ok(all(view)?.iter().any(|it| it.site == site && it.issuer == issuer))
}

/// A site's issuer on a day, unless that is its present one.
pub fn former_on(view: &dyn View, site: &str, day: Day) -> Result<Option<String>, CatalogueError> {
    Ok(all(view)?.into_iter().find(|it| it.site == site && day.compact() <= it.last_day).map(|it| it.issuer))
}

/// The former issuer of an object or a listing that states none. A study that has one keeps it, whatever its date.
pub fn implied(view: &dyn View, site: &str, object: &Description) -> Result<Option<String>, CatalogueError> {
    if let Some(known) = study(view, &object.study)?.map(|it| it.patient)
        && is_former(view, site, &known.issuer)?
        && known == LocalPatient::of(&known.issuer, &object.patient_id)
    {
        return Ok(Some(known.issuer));
    }
    Day::parse(&object.study_date).map_or(Ok(None), |day| former_on(view, site, day))
}

impl Catalogue {
    /// Stores the configured list. Call it before the site is opened.
    pub fn set_former_issuers(&self, mut issuers: Vec<FormerIssuer>) -> Result<(), CatalogueError> {
        issuers.sort_by(|one, other| one.last_day.cmp(&other.last_day));
        if all(self.view())? != issuers {
            let mut batch = Batch::new();
            store(&mut batch, KEY.to_vec(), &issuers);
            self.submit(batch)?;
        }
        Ok(())
    }
}

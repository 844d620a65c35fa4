//! Where each study of a cloud comes from, and what became of it.
//!
//! Catalogue keys: `H\x22<study>\0<cloud>` its [`Sourced`], `H\x23<cloud>\0<list>\0<date>-<study>` the same in its
//! [`List`], `H\x24<cloud>` the lists' lengths, `H\x25<cloud>` a hash of what its studies were last assigned by,
//! `H\x26<site>` a site with studies from a cloud. The order of fields and variants is part of the disk format.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_storage::engine::{Batch, View};

use super::keys::{CATALOGUE, harvest_key as key, load, read, store};
use super::{Catalogue, CatalogueError};

const STUDY: u8 = 34;
const LISTS: u8 = 35;
const LENGTHS: u8 = 36;
const APPLIED: u8 = 37;
const SITE: u8 = 38;

type Result<T> = std::result::Result<T, CatalogueError>;

/// What a cloud states about a study's hospital.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Source {
    pub institution: String,
    pub issuer: String,
    pub accession: String,
}

/// A site and the issuer of its patient IDs. An empty issuer is the site's own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Target {
    pub site: String,
    pub issuer: String,
}

/// Why a study waits for a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Doubt {
    Unmatched,
    Ambiguous,
    /// It was indexed under another site or issuer, and this node has more of it than the cloud could send again.
    InUse,
    /// The cloud has described it in a way that would give it another site or issuer than it had.
    Changed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Standing {
    Settled,
    Waiting(Doubt),
    /// It is assigned, and the cloud is yet to be asked for it again.
    Due,
    LeftOut,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum List {
    Waiting,
    Due,
    LeftOut,
}

impl List {
    fn key(self, cloud: &str, position: &str) -> Vec<u8> {
        key(LISTS, &[cloud, ["w", "d", "l"][self as usize], position])
    }
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sourced {
    pub study: String,
    pub cloud: String,
    pub day: Option<Day>,
    /// Several if the cloud lists the UID several times, or its series name several institutions.
    pub sources: BTreeSet<Source>,
    /// Of the listings that the sources were read from. They begin with a tag, unless release 0.4 read them.
    pub fingerprints: Vec<[u8; 16]>,
    /// What it is indexed under, or is about to be.
    pub filed: Option<Target>,
    pub standing: Standing,
}

impl Sourced {
    /// Its place in a list, which is a cursor for [`newest`].
    pub fn position(&self) -> String {
        format!("{}-{}", self.day.map(Day::compact).unwrap_or_default(), self.study)
    }

    fn list(&self) -> Option<List> {
        match self.standing {
            Standing::Settled => None,
            Standing::Waiting(_) => Some(List::Waiting),
            Standing::Due => Some(List::Due),
            Standing::LeftOut => Some(List::LeftOut),
        }
    }
}

pub(crate) fn get(view: &dyn View, cloud: &str, study: &str) -> Result<Option<Sourced>> {
    read(view, &key(STUDY, &[study, cloud]))
}

/// The next records of all clouds, by UID.
pub(crate) fn page(view: &dyn View, after: Option<&Sourced>, limit: usize) -> Result<Vec<Sourced>> {
    let from = after.map_or_else(|| key(STUDY, &[]), |it| key(STUDY, &[it.study.as_str(), it.cloud.as_str(), ""]));
    view.scan(CATALOGUE, &from, Some(&key(STUDY + 1, &[])), limit)?.iter().map(|(_, value)| load(value)).collect()
}

/// The undated ones come last.
pub(crate) fn newest(
    view: &dyn View,
    cloud: &str,
    list: List,
    after: Option<&str>,
    limit: usize,
) -> Result<Vec<Sourced>> {
    let (from, end) = (list.key(cloud, ""), list.key(cloud, after.filter(|it| !it.is_empty()).unwrap_or("~")));
    view.scan_back(CATALOGUE, &from, Some(&end), limit)?.iter().map(|(_, value)| load(value)).collect()
}

/// By [`List`].
pub(crate) fn lengths(view: &dyn View, cloud: &str) -> Result<[u64; 3]> {
    Ok(read(view, &key(LENGTHS, &[cloud]))?.unwrap_or_default())
}

pub(crate) fn applied(view: &dyn View, cloud: &str) -> Result<Option<[u8; 32]>> {
    read(view, &key(APPLIED, &[cloud]))
}

pub(crate) fn has_site(view: &dyn View, site: &str) -> Result<bool> {
    Ok(view.get(CATALOGUE, &key(SITE, &[site]))?.is_some())
}

impl Catalogue {
    /// Stores a record, or deletes it unless it `exists`. Takes the writer lock.
    pub(crate) fn set_sourced(&self, it: &Sourced, exists: bool) -> Result<()> {
        let (_writing, mut batch, view, cloud) = (self.lock(), Batch::new(), self.view(), it.cloud.as_str());
        let (old, mut counts) = (get(view, cloud, &it.study)?, lengths(view, cloud)?);
        // A site's move takes records along without their lists, so the lists themselves say what they have.
        for position in BTreeSet::from_iter(old.iter().chain([it]).map(Sourced::position)) {
            for list in [List::Waiting, List::Due, List::LeftOut] {
                let name = list.key(cloud, &position);
                let was_in = view.get(CATALOGUE, &name)?.is_some();
                let is_in = exists && it.list() == Some(list) && position == it.position();
                counts[list as usize] = (counts[list as usize] + u64::from(is_in)).saturating_sub(u64::from(was_in));
                if is_in {
                    store(&mut batch, name, it);
                } else if was_in {
                    batch.delete(CATALOGUE, name);
                }
            }
        }
        store(&mut batch, key(LENGTHS, &[cloud]), &counts);
        match exists {
            true => store(&mut batch, key(STUDY, &[it.study.as_str(), cloud]), it),
            false => _ = batch.delete(CATALOGUE, key(STUDY, &[it.study.as_str(), cloud])),
        }
        if let Some(target) = &it.filed {
            batch.put(CATALOGUE, key(SITE, &[target.site.as_str()]), []);
        }
        Ok(self.submit(batch).map(drop)?)
    }

    pub(crate) fn set_applied(&self, cloud: &str, hash: [u8; 32]) -> Result<()> {
        let mut batch = Batch::new();
        store(&mut batch, key(APPLIED, &[cloud]), &hash);
        Ok(self.submit(batch).map(drop)?)
    }
}

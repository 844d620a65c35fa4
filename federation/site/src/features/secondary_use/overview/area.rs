//! The areas into which the directory groups sites.

use std::fmt;
use std::str::FromStr;

use strum::IntoStaticStr;
use tessera_consensus::SiteId;

use super::OverviewError;
use crate::ledger::{Directory, RegulatorScope};

/// All but alliances form a tree. Alliances can overlap, so they are nobody's children.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[non_exhaustive]
pub enum Area {
    All,
    City(String),
    /// Its city, which may be empty, and its name.
    County(String, String),
    Alliance(String),
    Site(SiteId),
    /// The sites that the directory lacks.
    Unlisted,
}

impl Area {
    pub fn kind(&self) -> &'static str {
        self.into()
    }

    /// The smallest area that contains a regulator's scope.
    pub(super) fn around(scope: &RegulatorScope) -> Self {
        let RegulatorScope::Counties(counties) = scope else { return Self::All };
        match counties.as_slice() {
            [only] => Self::County(only.city.clone(), only.name.clone()),
            [first, rest @ ..] if rest.iter().all(|it| it.city == first.city) => Self::city(&first.city),
            _ => Self::All,
        }
    }

    fn city(name: &str) -> Self {
        if name.is_empty() { Self::All } else { Self::City(name.to_owned()) }
    }

    fn parent(&self, directory: &Directory) -> Option<Self> {
        Some(match self {
            Self::All => return None,
            Self::City(_) | Self::Alliance(_) | Self::Unlisted => Self::All,
            Self::County(city, _) => Self::city(city),
            Self::Site(site) => match directory.get(site) {
                Some(entry) if entry.county.is_empty() => Self::city(&entry.city),
                Some(entry) => Self::County(entry.city.clone(), entry.county.clone()),
                None if directory.sites().next().is_none() => Self::All,
                None => Self::Unlisted,
            },
        })
    }

    /// This area, and then each that is above it.
    pub(super) fn upwards(self, directory: &Directory) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self), |it| it.parent(directory))
    }

    pub(crate) fn contains(&self, directory: &Directory, site: &SiteId) -> bool {
        match (self, directory.get(site)) {
            (Self::All, _) | (Self::Unlisted, None) => true,
            (Self::Site(only), _) => only == site,
            (Self::City(city), Some(entry)) => entry.city == *city,
            (Self::County(city, county), Some(entry)) => entry.city == *city && entry.county == *county,
            (Self::Alliance(name), Some(entry)) => entry.alliances.contains(name),
            _ => false,
        }
    }

    /// The child under which one of its sites is listed.
    pub(super) fn child_for(&self, directory: &Directory, site: &SiteId) -> Option<Self> {
        let site = Self::Site(site.clone());
        match self {
            Self::Alliance(_) | Self::Unlisted => Some(site),
            _ => site.upwards(directory).take_while(|it| it != self).last(),
        }
    }
}

impl fmt::Display for Area {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind())?;
        match self {
            Self::All | Self::Unlisted => Ok(()),
            Self::City(name) | Self::Alliance(name) => write!(f, ":{name}"),
            Self::County(city, name) => write!(f, ":{city}/{name}"),
            Self::Site(site) => write!(f, ":{site}"),
        }
    }
}

impl FromStr for Area {
    type Err = OverviewError;

    fn from_str(text: &str) -> Result<Self, OverviewError> {
        let area = match text.split_once(':').filter(|it| !it.1.is_empty() && !it.1.ends_with('/')) {
            Some(("city", name)) => Some(Self::City(name.into())),
            Some(("county", names)) => names.split_once('/').map(|(city, name)| Self::County(city.into(), name.into())),
            Some(("alliance", name)) => Some(Self::Alliance(name.into())),
            Some(("site", id)) => id.parse().ok().map(Self::Site),
            _ => [Self::All, Self::Unlisted].into_iter().find(|it| it.kind() == text),
        };
        area.ok_or(OverviewError::UnknownArea)
    }
}

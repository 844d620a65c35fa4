//! The results of a search, and the warnings about their completeness.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use tessera_site::catalogue::{Description, StudyRecord};

use crate::access::{Access, PRIORS_MAX, PriorsGap};
use crate::messages::COLLIDES;

/// One page of results.
pub struct Found<T> {
    pub matches: Vec<T>,
    pub warnings: Vec<Warning>,
}

/// Which sites a search for studies covered.
pub enum Coverage {
    Local,
    /// All sites, as of the newest certified checkpoint (RFC 3339). `None` if there is none or the lookup failed.
    Federation {
        as_of: Option<String>,
    },
}

pub enum StudyMatch {
    Local(LocalStudy),
    Remote(RemoteStudy),
}

/// One of this site's own studies, or an open working copy.
pub struct LocalStudy {
    pub description: Description,
    pub modalities: BTreeSet<String>,
    pub series: u32,
    pub objects: u32,
    /// The name of the site that holds the original.
    pub holder: String,
}

impl LocalStudy {
    /// Omits the holder's patient ID from a working copy. Viewers search for a patient's other studies by that ID, and
    /// at this site it may be another person's.
    pub(super) fn new(access: &Access, record: StudyRecord) -> Self {
        let StudyRecord { mut description, modalities, series, objects, site, fetched_from, .. } = record;
        if fetched_from.is_some() {
            description.patient_id.clear();
            description.issuer.clear();
        }
        let own_site = access.archive().config().site.iter().find(|own| own.id.as_str() == site);
        let holder = fetched_from.or_else(|| own_site.map(|own| access.own_name(own))).unwrap_or(site);
        Self { description, modalities, series, objects, holder }
    }
}

/// A study that only other sites hold, as far as the ledger describes it.
pub struct RemoteStudy {
    /// The study's UID and date, and the patient ID and issuer of the query.
    pub description: Description,
    pub modalities: Vec<String>,
    pub body_region: String,
    pub objects: u32,
    /// The names of the sites that hold it.
    pub holders: Vec<String>,
    /// Whether this archive has another patient's study with the same UID, so that the UID cannot retrieve this one.
    pub collides: bool,
    /// Whether all of its holders have left the federation.
    pub is_unavailable: bool,
}

pub struct InstanceMatch {
    pub description: Description,
    pub transfer_syntax: String,
}

/// A series or an instance, with what the levels above it say.
#[non_exhaustive]
pub struct InStudy<T> {
    pub found: T,
    pub study: Arc<LocalStudy>,
    /// The instances of its series.
    pub series_objects: u32,
}

/// Something that the user should know about a search's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// The conditions on these attributes were ignored.
    Unmatched(Vec<String>),
    /// These attributes were requested, but the catalogue does not have them.
    NotCatalogued(Vec<String>),
    /// These options of the request were ignored.
    Unsupported(Vec<String>),
    MoreResults {
        next_offset: usize,
    },
    /// This many remote studies were omitted, because the ledger lacks an attribute that the query matches on.
    RemoteUnmatched(usize),
    /// This many remote studies were omitted, because the ledger does not say whether they have a report.
    ReportsUnknown(usize),
    /// The instances of this many harvested studies are not known.
    InPacs(usize),
    /// The study belongs to the patient only through a link between identifiers, which `link` describes.
    Linked {
        study: String,
        link: String,
    },
    /// This archive has another patient's study with the same UID.
    Collision {
        study: String,
    },
    /// The patient's history could not be looked up, for this reason.
    HistoryFailed(String),
    /// The history itself reports that it is incomplete.
    HistoryIncomplete(String),
    Priors(PriorsGap),
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unmatched(names) => {
                write!(f, "these attributes were not matched, so there may be extra results: {}", names.join(", "))
            }
            Self::NotCatalogued(names) => {
                write!(f, "these attributes are not in the catalogue, but may be in the metadata: {}", names.join(", "))
            }
            Self::Unsupported(names) => {
                write!(f, "these parameters are not supported and were ignored: {}", names.join(", "))
            }
            Self::MoreResults { next_offset } => {
                write!(f, "There are additional results that can be requested with offset={next_offset}")
            }
            Self::RemoteUnmatched(count) => write!(
                f,
                "{count} studies at other sites were omitted: only study UID, date and modality can be matched before \
                 a fetch"
            ),
            Self::ReportsUnknown(count) => {
                write!(
                    f,
                    "{count} studies at other sites may have a report too; search ImagingStudy and read by its ID"
                )
            }
            Self::InPacs(count) => {
                write!(f, "{count} studies have instances that are still in the PACS; search within each study")
            }
            Self::Linked { study, link } => write!(f, "study {study} is registered {link}"),
            Self::Collision { study } => write!(f, "study {study} is {COLLIDES}"),
            Self::HistoryFailed(reason) => write!(f, "studies at other sites are missing: {reason}"),
            Self::HistoryIncomplete(text) => f.write_str(text),
            Self::Priors(PriorsGap::Truncated) => {
                write!(f, "only {PRIORS_MAX} studies of the patient were searched for priors")
            }
            Self::Priors(PriorsGap::CopiesUnverified(reason)) => {
                write!(f, "working copies are not listed as priors: {reason}")
            }
        }
    }
}

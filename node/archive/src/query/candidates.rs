//! Selects the studies that may match a query, newest first and a few at a time.
//!
//! A study UID or an instance UID leads directly to its studies. Any other query reads the [`super::index`].

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use tessera_site::catalogue::{self, CATALOGUE, LocalPatient, copies};
use tessera_storage::engine::View;

use super::attributes::{Level, SOP_INSTANCE_UID, STUDY_INSTANCE_UID};
use super::cancellation::Cancellation;
use super::index::Filter;
use super::{Query, QueryError};
use crate::Archive;

/// The UIDs of a patient's studies that are read at a time.
const PATIENT_PAGE: usize = 64;

/// A study that may match.
pub(super) struct Candidate {
    pub date: String,
    pub uid: String,
    /// Whether it is known to be one of this site's own studies.
    pub is_own: bool,
}

pub(super) struct Candidates {
    ready: VecDeque<Candidate>,
    filter: Filter,
    /// The keys of the index that remain to be searched.
    unread: Range<Vec<u8>>,
    /// The date and UID of the last row that was read. A study and its copies have neighbouring rows.
    last: (String, String),
}

impl Candidates {
    pub fn new(view: &dyn View, query: &Query, level: Level) -> Result<Self, QueryError> {
        let (ready, unread) = match (listed_studies(view, query, level)?, query.dates()) {
            (Some(uids), _) => (by_uid(view, &uids)?, Range::default()),
            (None, Some(dates)) => (VecDeque::new(), dates.from.clone().into()..format!("{}\x01", dates.to).into()),
            (None, None) => (VecDeque::new(), Vec::new()..vec![0xFF]),
        };
        Ok(Self { ready, filter: Filter::of(query), unread, last: Default::default() })
    }

    pub fn next(&mut self, archive: &Archive, cancellation: &Cancellation) -> Result<Option<Candidate>, QueryError> {
        cancellation.check_waiting()?;
        while self.ready.is_empty() && !self.unread.is_empty() {
            cancellation.check_waiting()?;
            for key in archive.index.take_last(archive.catalogue().view(), &self.filter, &mut self.unread)? {
                let mut parts = key.splitn(3, |byte| *byte == 0).map(|part| String::from_utf8_lossy(part).into_owned());
                let study = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
                if study != self.last {
                    let ((date, uid), is_own) = (study.clone(), parts.next().is_none());
                    self.ready.push_back(Candidate { date, uid, is_own });
                    self.last = study;
                }
            }
        }
        Ok(self.ready.pop_front())
    }
}

/// The studies that a query names by their UIDs, or by those of their instances.
fn listed_studies(view: &dyn View, query: &Query, level: Level) -> Result<Option<BTreeSet<String>>, QueryError> {
    if let Some(uids) = query.listed_values(STUDY_INSTANCE_UID) {
        return Ok(Some(uids.clone()));
    }
    let Some(instances) = query.listed_values(SOP_INSTANCE_UID).filter(|_| level == Level::Instance) else {
        return Ok(None);
    };
    let (mut uids, mut are_all_own) = (BTreeSet::new(), true);
    for instance in instances {
        let object = catalogue::object(view, instance)?;
        are_all_own &= object.is_some();
        uids.extend(object.map(|object| object.description.study));
    }
    // The objects of copies are not indexed by UID, so any copy may have the others.
    if !are_all_own {
        uids.extend(copies::all(view)?.into_iter().map(|copy| copy.study.description.study));
    }
    Ok(Some(uids))
}

fn by_uid(view: &dyn View, uids: &BTreeSet<String>) -> Result<VecDeque<Candidate>, QueryError> {
    let mut found = BTreeSet::new();
    for uid in uids {
        let studies = match catalogue::study(view, uid)? {
            Some(own) => vec![own],
            None => copies::of_study(view, uid)?.into_iter().map(|copy| copy.study).collect(),
        };
        found.extend(studies.into_iter().map(|study| (study.description.study_date, uid.clone())));
    }
    Ok(found.into_iter().rev().map(|(date, uid)| Candidate { date, uid, is_own: false }).collect())
}

/// The UIDs of all of a patient's own studies, in ascending order.
pub(super) fn studies_of(view: &dyn View, patient: &LocalPatient) -> impl Iterator<Item = Result<String, QueryError>> {
    let prefix = catalogue::key(b'p', &[patient.issuer.as_bytes(), patient.patient_id.as_bytes(), b""]);
    let (mut from, to) = (Some(prefix.clone()), [&prefix[..], b"\xff"].concat());
    let pages = std::iter::from_fn(move || {
        let page = match view.scan(CATALOGUE, &from.take()?, Some(&to), PATIENT_PAGE) {
            Ok(page) => page,
            Err(error) => return Some(vec![Err(QueryError::Internal(error.to_string()))]),
        };
        from = page.last().filter(|_| page.len() == PATIENT_PAGE).map(|(last, _)| [last, &[0][..]].concat());
        Some(page.iter().map(|(key, _)| Ok(String::from_utf8_lossy(&key[prefix.len()..]).into_owned())).collect())
    });
    pages.flatten()
}

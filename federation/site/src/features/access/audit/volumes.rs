//! Counts the patients whose studies each hospital has received in a day, on its own word for an encounter.
//!
//! A consent, an assignment or an emergency is decided or reviewed case by case, so those disclosures do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{BasisKind, Identifier};

use super::{Audit, Disclosed};
use crate::{DAY_MS, Result, lock};

const CACHED_MS: u64 = 30 * DAY_MS;

/// Distinct patients, by requester.
type Volumes = BTreeMap<SiteId, usize>;

/// The days that are over, by holder and start.
#[derive(Default)]
pub(crate) struct PastVolumes(Mutex<BTreeMap<(SiteId, UnixMillis), Volumes>>);

fn rests_on_requesters_word(disclosed: &Disclosed) -> bool {
    let basis = disclosed.grounds.as_ref().map(|grounds| grounds.kind());
    matches!(basis, Some(BasisKind::Encounter | BasisKind::Agreed))
}

impl Audit {
    /// For the day that begins at `start`. It blocks.
    pub(crate) fn patients_disclosed(&self, holder: &SiteId, start: UnixMillis, now: UnixMillis) -> Result<Volumes> {
        let key = (holder.clone(), start);
        if let Some(volumes) = lock(&self.past_volumes.0).get(&key) {
            return Ok(volumes.clone());
        }
        let end = start.plus_ms(DAY_MS);
        let mut patients = BTreeMap::<SiteId, BTreeSet<Identifier>>::new();
        self.for_each_disclosure(holder, start..end, |disclosed| {
            if rests_on_requesters_word(&disclosed) {
                // A document number also joins a person's several patient IDs.
                let patient = disclosed.patient.into_iter().min_by_key(|known| !known.kind().is_person_wide());
                patients.entry(disclosed.requester).or_default().extend(patient);
            }
        })?;
        let volumes = Volumes::from_iter(patients.into_iter().map(|(requester, all)| (requester, all.len())));
        if end <= now {
            let mut past = lock(&self.past_volumes.0);
            past.retain(|(_, day), _| now.since(*day) < CACHED_MS);
            past.insert(key, volumes.clone());
        }
        Ok(volumes)
    }
}

//! Remembers who checked an order, since a check that fails or offers nothing leaves no prompt.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use tessera_clinical::catalogue::Item;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::Identifier;

use super::OrderChecks;
use super::check::SAME_PROMPT_MS;
use crate::features::patients::patient_term;
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, Result};

const OF_PATIENT_MAX: usize = 64;

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Attempt {
    patient: Identifier,
    /// `None` if the order was no single item.
    item: Option<String>,
    user: String,
    at: UnixMillis,
}

tables! {
    /// Site and patient: the last order checks, newest first.
    ORDER_CHECKS: Table<(SiteId, Vec<u8>), Vec<Attempt>> {
        number: 475, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Kept, deletion: Never("newer checks replace older ones"),
    }
}

moves! {
    find [ORDER_CHECKS] |packer, patient: &Identifier| {
        packer.sharing(false, |packer| packer.take(&ORDER_CHECKS, &(packer.site.clone(), patient_term(patient))))?;
    }
    adopt ORDER_CHECKS |to| {
        to.unite(&ORDER_CHECKS, |it| it.at)?;
    }
}

impl OrderChecks {
    /// A failure must not keep the answer from the doctor.
    pub(crate) fn note_attempt(&self, caller: &Caller, patient: &Identifier, item: Option<String>) {
        let new =
            Attempt { patient: patient.clone(), item, user: caller.user.trim().to_lowercase(), at: self.clock.now() };
        if let Err(error) = self.store_attempt(&caller.site, new) {
            tracing::warn!(%error, "failed to note an order check");
        }
    }

    fn store_attempt(&self, site: &SiteId, new: Attempt) -> Result<()> {
        let (_updating, key) = (self.book.lock(), (site.clone(), patient_term(&new.patient)));
        let mut all = ORDER_CHECKS.get(&self.book.store, &key)?.unwrap_or_default();
        let is_same = |it: &Attempt| (&it.patient, &it.item, &it.user) == (&new.patient, &new.item, &new.user);
        if all.iter().any(|it| is_same(it) && new.at.since(it.at) < SAME_PROMPT_MS) {
            return Ok(());
        }
        all.insert(0, new);
        all.truncate(OF_PATIENT_MAX);
        ORDER_CHECKS.write(&self.book.store, &key, &all).map(drop)
    }

    /// Who last checked an order of this patient that may have been for one of these items.
    pub(crate) fn checked_by(
        &self,
        site: &SiteId,
        patient: &[Identifier],
        items: &[String],
        period: &RangeInclusive<UnixMillis>,
    ) -> Result<Option<String>> {
        let (catalogue, mut found) = (self.standards.catalogue()?, Vec::new());
        let catalogue = &catalogue.value;
        let is_related = |ordered: &Item| {
            items.iter().filter_map(|code| catalogue.item(code)).any(|done| {
                (done.modality == ordered.modality && done.has_same_body_part(ordered))
                    || catalogue.covers(done, ordered)
                    || catalogue.covers(ordered, done)
            })
        };
        for identifier in patient {
            for it in ORDER_CHECKS.get(&self.book.store, &(site.clone(), patient_term(identifier)))?.unwrap_or_default()
            {
                if period.contains(&it.at)
                    && it.item.as_ref().and_then(|code| catalogue.item(code)).is_none_or(is_related)
                    && self.input.meanings(&it.patient)?.contains(identifier)
                {
                    found.push((it.item.is_some(), it.at, it.user));
                }
            }
        }
        Ok(found.into_iter().max().map(|(.., user)| user))
    }
}

//! The senders that the operator has named as algorithms, because nothing in their documents shows it.

use std::collections::BTreeSet;

use tessera_clinical::Day;
use tessera_clinical::facts::is_report;
use tessera_federation::retrieve::wire::v1::Reading;
use tessera_federation::wire::v1::{Manifest, ObjectContent};
use tessera_storage::engine::{Batch, View};

use super::{ReportError, Reports};
use crate::catalogue::{self, CATALOGUE, Catalogue, ObjectRecord};
use crate::features::audit::{Action, Concerning};
use crate::{Caller, Result, message};

/// In the catalogue, where the archive reads it.
const KEY: &[u8] = b"Z\x01";
/// Before the hash and the holder of a fetched document that its holder has marked. Evidence copies need it too.
const MARK_PREFIX: &[u8] = b"Z\x03";
const NAMES_MAX: usize = 100;
const NAME_CHARS_MAX: usize = 64;
/// After a change, the studies of this many days are assessed again before the rest.
const FIRST_DAYS: i32 = 90;
const PAGE: usize = 256;
const STUDIES_A_DAY_MAX: usize = 100_000;

fn names(view: &dyn View) -> Result<BTreeSet<String>> {
    Ok(catalogue::read(view, KEY)?.unwrap_or_default())
}

fn normalised(name: &str) -> String {
    name.trim().to_uppercase()
}

/// Whether an object's sender, manufacturer or model is a named algorithm, here or at its holder.
pub fn is_from_algorithm(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    let is_marked = match &object.receipt.fetched_from {
        Some(holder) => catalogue::read::<bool>(view, &mark_key(&object.hash, holder))?.is_some(),
        None => false,
    };
    Ok(is_marked || is_named(&names(view)?, object))
}

fn mark_key(hash: &[u8], holder: &str) -> Vec<u8> {
    [MARK_PREFIX, hash, holder.as_bytes()].concat()
}

/// For the offer of an own study: a mark for each document of a named algorithm.
pub(crate) fn algorithm_marks(view: &dyn View, manifest: &Manifest) -> Result<Vec<Reading>> {
    let (names, mut marks) = (names(view)?, Vec::new());
    for (listed, place) in manifest.objects.iter().zip(0u32..).filter(|(it, _)| is_report(it.sop_class.as_str())) {
        if catalogue::object(view, listed.sop_instance.as_str())?.is_some_and(|it| is_named(&names, &it)) {
            marks.push(Reading::algorithm_mark(place));
        }
    }
    Ok(marks)
}

/// Stores an offer's marks in place of earlier ones. Call it before the copy gets its objects.
pub fn keep_algorithm_marks(catalogue: &Catalogue, manifest: &Manifest, readings: &[Reading]) -> Result<()> {
    let mut batch = Batch::new();
    for (listed, place) in manifest.objects.iter().zip(0u32..).filter(|(it, _)| is_report(it.sop_class.as_str())) {
        let ObjectContent::Verified { hash, .. } = &listed.content else { continue };
        let key = mark_key(hash.as_bytes(), manifest.site.as_str());
        if readings.contains(&Reading::algorithm_mark(place)) {
            catalogue::store(&mut batch, key, &true);
        } else if catalogue::read::<bool>(catalogue.view(), &key)?.is_some() {
            batch.delete(CATALOGUE, key);
        }
    }
    if !batch.is_empty() {
        catalogue.submit(batch)?;
    }
    Ok(())
}

fn is_named(names: &BTreeSet<String>, ObjectRecord { description, receipt, .. }: &ObjectRecord) -> bool {
    let stated = [&receipt.calling_ae, &description.manufacturer, &description.device_model];
    description.manufacturer != "Tessera" && stated.iter().any(|it| names.contains(&normalised(it)))
}

fn queue_if_named(catalogue: &Catalogue, uid: &str, names: &BTreeSet<String>) -> Result<()> {
    for series in catalogue::series_of(catalogue.view(), uid)?.iter().filter(|it| is_report(&it.description.sop_class))
    {
        let objects = catalogue::objects_of(catalogue.view(), uid, Some(&series.description.series))?;
        if objects.iter().any(|it| is_named(names, it)) {
            let (_writing, mut batch) = (catalogue.lock(), Batch::new());
            catalogue::mark_changed(&mut batch, uid);
            catalogue.submit(batch)?;
        }
    }
    Ok(())
}

/// Queues every study that has a document of one of these senders.
fn reassess(catalogue: &Catalogue, today: Day, names: &BTreeSet<String>) -> Result<()> {
    for day in (-1..=FIRST_DAYS).map(|age| today.plus(-age).compact()) {
        for (_, uid) in catalogue::studies_by_date(catalogue.view(), &day, &day, STUDIES_A_DAY_MAX)? {
            queue_if_named(catalogue, &uid, names)?;
        }
    }
    let mut after = String::new();
    while let page = catalogue::studies_after(catalogue.view(), &after, PAGE)?
        && let Some(last) = page.last()
    {
        after.clone_from(&last.description.study);
        page.iter().try_for_each(|it| queue_if_named(catalogue, &it.description.study, names))?;
    }
    Ok(())
}

impl Reports {
    /// Adds and removes names, and returns them all. They also apply to the documents that are stored already.
    pub async fn name_algorithms(
        &self,
        caller: &Caller,
        add: &[String],
        remove: &[String],
    ) -> Result<BTreeSet<String>> {
        if add.is_empty() && remove.is_empty() {
            return names(self.catalogue.view());
        }
        let all = {
            let (_writing, mut batch, mut all) = (self.catalogue.lock(), Batch::new(), names(self.catalogue.view())?);
            all.extend(add.iter().map(|it| normalised(it)));
            all.retain(|name| remove.iter().all(|it| normalised(it) != *name));
            if all.len() > NAMES_MAX || all.iter().any(|it| !(1..=NAME_CHARS_MAX).contains(&it.chars().count())) {
                return Err(ReportError::InvalidAlgorithm.into());
            }
            catalogue::store(&mut batch, KEY.to_vec(), &all);
            let detail = message!("algorithms: {all:?}");
            self.audit.stage(&mut batch, caller, Action::DeviceChanged, &Concerning::Nobody, &detail)?;
            self.catalogue.submit(batch).map(|_| all)?
        };
        self.changes.local_change();
        let (catalogue, today) = (self.catalogue.clone(), Day::at(self.runtime.clocks().wall.0, 0));
        let changed = BTreeSet::from_iter(add.iter().chain(remove).map(|it| normalised(it)));
        self.runtime.offload(move || reassess(&catalogue, today, &changed)).await?;
        self.audit.sync().await.map(|()| all)
    }
}

//! The senders that the operator has named as algorithms, because nothing in their documents shows it.

use std::collections::BTreeSet;

use tessera_clinical::Day;
use tessera_clinical::facts::is_report;
use tessera_storage::engine::{Batch, View};

use super::{ReportError, Reports};
use crate::catalogue::{self, Catalogue, ObjectRecord};
use crate::features::audit::{Action, Concerning};
use crate::{Caller, Result, message};

/// In the catalogue, where the archive reads it.
const KEY: &[u8] = b"Z\x01";
const NAMES_MAX: usize = 100;
const NAME_CHARS_MAX: usize = 64;
/// After a change, the studies of this many days are assessed again.
const REASSESSED_DAYS: i32 = 366;
const STUDIES_A_DAY_MAX: usize = 100_000;

fn names(view: &dyn View) -> Result<BTreeSet<String>> {
    Ok(catalogue::read(view, KEY)?.unwrap_or_default())
}

fn normalised(name: &str) -> String {
    name.trim().to_uppercase()
}

/// Whether an object's sender, manufacturer or model is a named algorithm.
pub fn is_from_algorithm(view: &dyn View, ObjectRecord { description, receipt, .. }: &ObjectRecord) -> Result<bool> {
    let (names, stated) = (names(view)?, [&receipt.calling_ae, &description.manufacturer, &description.device_model]);
    Ok(description.manufacturer != "Tessera" && stated.iter().any(|it| names.contains(&normalised(it))))
}

/// Queues the recent studies that have a device's document.
fn reassess(catalogue: &Catalogue, today: Day) -> Result<()> {
    for day in (-1..=REASSESSED_DAYS).map(|age| today.plus(-age).compact()) {
        for (_, uid) in catalogue::studies_by_date(catalogue.view(), &day, &day, STUDIES_A_DAY_MAX)? {
            let mut series = catalogue::series_of(catalogue.view(), &uid)?.into_iter().map(|it| it.description);
            if series.any(|it| is_report(&it.sop_class) && it.manufacturer != "Tessera") {
                let (_writing, mut batch) = (catalogue.lock(), Batch::new());
                catalogue::mark_changed(&mut batch, &uid);
                catalogue.submit(batch)?;
            }
        }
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
        self.runtime.offload(move || reassess(&catalogue, today)).await?;
        self.audit.sync().await.map(|()| all)
    }
}

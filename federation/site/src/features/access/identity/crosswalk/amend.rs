//! Changes one patient's rows as a feed states them. It never waits for the core: the registrar updates the links.

use std::sync::Arc;

use tessera_policy::Identifier;

use super::{CrosswalkLoader, CrosswalkReport, merge};
use crate::features::audit::{Action, Concerning};
use crate::features::patients::{IdentityError, Row};
use crate::{Caller, Result};

/// What is to change for one patient ID.
pub(in super::super) struct Amendment {
    pub local: Identifier,
    /// Rows, with the fields of [`super::LoadCrosswalk`].
    pub added: Vec<Vec<String>>,
    pub dropped: Vec<Identifier>,
}

impl CrosswalkLoader {
    /// The change is durable when this returns.
    pub(in super::super) async fn amend(
        self: &Arc<Self>,
        caller: &Caller,
        amendment: Amendment,
    ) -> Result<CrosswalkReport> {
        let (this, caller) = (self.clone(), caller.clone());
        let (report, is_changed) = self.runtime.offload(move || this.store_amendment(&caller, amendment, &[])).await?;
        if is_changed {
            self.audit()?.sync().await?;
        }
        Ok(report)
    }

    /// Empties these fields in all of a patient ID's rows. The change is durable when this returns.
    pub(in super::super) async fn blank(
        self: &Arc<Self>,
        caller: &Caller,
        local: Identifier,
        fields: Vec<usize>,
    ) -> Result<()> {
        let (this, caller) = (self.clone(), caller.clone());
        let amendment = Amendment { local, added: Vec::new(), dropped: Vec::new() };
        let (_, is_changed) = self.runtime.offload(move || this.store_amendment(&caller, amendment, &fields)).await?;
        if is_changed {
            self.audit()?.sync().await?;
        }
        Ok(())
    }

    fn blanked(&self, rows: Vec<Row>, positions: &[usize]) -> Result<Vec<Row>> {
        let mut all = Vec::<Row>::new();
        for Row { mut fields, parsed, .. } in rows {
            // The birth date may be all that keeps a child from being linked to its parent's number.
            if !parsed.demographics().is_generation_after(parsed.identifier()) {
                fields.iter_mut().enumerate().filter(|it| positions.contains(&it.0)).for_each(|it| it.1.clear());
            }
            let row = self.identities.rows.parse(fields)?;
            if all.iter().all(|it| it.pair != row.pair || it.parsed != row.parsed) {
                all.push(row);
            }
        }
        Ok(all)
    }

    fn store_amendment(
        &self,
        caller: &Caller,
        Amendment { local, added, dropped }: Amendment,
        blanked: &[usize],
    ) -> Result<(CrosswalkReport, bool)> {
        let (identities, mut report) = (&self.identities, CrosswalkReport::default());
        let mut given: Vec<_> =
            self.parse_rows((1..).zip(added).collect(), false, &mut report).into_values().flatten().collect();
        let mut edit = identities.rows.edit();
        let before = identities.rows.of(&local)?;
        let refused = identities.separation(&local)?.refused;
        let rejoins =
            |row: &Row| refused.contains(row.parsed.identifier()) && !before.iter().any(|it| it.is_same_pair(row));
        let rejoining = given.extract_if(.., |(_, row)| rejoins(row));
        report.refused.extend(rejoining.map(|(line, _)| (line, IdentityError::MergeUndone.into())));
        // A feed corrects what it said earlier. A file's rows have no order, so there both statements stay.
        let is_corrected = |stored: &Row| {
            let mut same = given.iter().filter(|(_, row)| row.parsed.identifier() == stored.parsed.identifier());
            same.any(|(_, row)| {
                !merge::outlasts(stored, row)
                    && !row.parsed.demographics().disagreements(stored.parsed.demographics()).is_empty()
            })
        };
        let is_kept = |row: &&Row| !dropped.contains(&row.parsed.identifier().unified()) && !is_corrected(row);
        let kept: Vec<Row> = before.iter().filter(is_kept).cloned().collect();
        let kept = if blanked.is_empty() { kept } else { self.blanked(kept, blanked)? };
        let after = merge::with(&kept, &given, &identities.studies_of(&local)?, &mut report)?;
        let is_changed = !before.iter().map(|row| &row.parsed).eq(after.iter().map(|row| &row.parsed));
        if is_changed {
            self.remember_dropped(&local, &before, &after)?;
            edit.replace(&before, &after);
            // The stored rows still name the person whom this corrects.
            let (mut named, shows_rows) = (vec![local.clone()], !self.audit()?.config.hides_sites_from(caller));
            named.extend(after.iter().filter(|_| shows_rows).map(|it| it.parsed.identifier().unified()));
            named.dedup();
            let about = Concerning::Identifiers(named);
            self.audit()?.stage(edit.batch(), caller, Action::CrosswalkChanged, &about, "from the patient feed")?;
            edit.submit()?;
            self.changes.local_change();
        } else {
            drop(edit);
        }
        // Also if nothing has changed, since an earlier attempt may have ended just before this.
        self.reconciler.check_patient(&local)?;
        Ok((report, is_changed))
    }
}

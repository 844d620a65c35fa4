//! Divides the crosswalk rows of a merged patient between the two persons, in one write with the record of the undo.

use std::collections::BTreeSet;

use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::record::{Merge, Side, Undo, Undone};
use super::{MERGES, Merges, UNDONE_MERGES};
use crate::features::audit::{Action, Concerning};
use crate::features::patients::{Row, compete};
use crate::{Caller, Result};

/// Patient IDs of one person that are followed; the same bound as that of a holder's decision.
const GROUP_MAX: usize = 256;

type Identifiers = BTreeSet<Identifier>;

fn number(row: &Row) -> Identifier {
    row.parsed.identifier().unified()
}

pub(super) fn documents_in(rows: &[Row]) -> Identifiers {
    rows.iter().filter(|row| !row.is_merge()).map(number).collect()
}

/// Adds the rows about whose kind of number the patient ID has none yet.
fn fill(mut rows: Vec<Row>, mut more: Vec<Row>) -> Vec<Row> {
    let is_alike = |one: &Row, other: &Row| number(one) == number(other) || compete(&number(one), &number(other));
    more.retain(|new| !rows.iter().any(|row| row.parsed.local() == new.parsed.local() && is_alike(row, new)));
    rows.append(&mut more);
    rows
}

impl Merges {
    /// The patient IDs that merges join with this one, and itself.
    pub(in super::super) fn group(&self, id: &Identifier) -> Result<Identifiers> {
        let (mut group, mut open) = (BTreeSet::new(), vec![id.clone()]);
        while let Some(id) = open.pop().filter(|_| group.len() < GROUP_MAX) {
            if group.insert(id.clone()) {
                let rows = self.identities.rows.mentioning(&id)?.into_iter().filter(Row::is_merge);
                open.extend(rows.flat_map(|row| [row.parsed.local().clone(), number(&row)]));
            }
        }
        Ok(group)
    }

    pub(super) fn rows_of(&self, ids: &Identifiers) -> Result<Vec<Row>> {
        Ok(ids.iter().map(|id| self.identities.rows.of(id)).collect::<Result<Vec<_>>>()?.concat())
    }

    pub(super) fn parsed(&self, rows: &[Vec<String>]) -> Result<Vec<Row>> {
        rows.iter().map(|fields| self.identities.rows.parse(fields.clone())).collect()
    }

    /// The retired ID with those that were retired for it.
    fn retired_side(&self, merge: &Merge, group: &Identifiers, present: &[Row]) -> Result<Identifiers> {
        let mut ids = BTreeSet::from([merge.retired.id.clone()]);
        ids.extend(self.parsed(&merge.retired.rows)?.iter().map(|row| row.parsed.local().clone()));
        let later: Vec<&Row> = present.iter().filter(|row| row.is_merge() && ids.contains(&number(row))).collect();
        ids.extend(later.into_iter().map(|row| row.parsed.local().clone()));
        ids.remove(&merge.survivor.id);
        Ok(&ids & group)
    }

    /// Each side's rows after the undo. A document that both have stays with whoever brought it.
    fn divide(&self, merge: &Merge, others: &[Merge], ids: &[Identifiers; 2], rows: &[Row]) -> Result<[Vec<Row>; 2]> {
        let of_side =
            |side: usize| Vec::from_iter(rows.iter().filter(|it| ids[side].contains(it.parsed.local())).cloned());
        let (parties, mut divided) = ([&merge.retired, &merge.survivor], [Vec::new(), Vec::new()]);
        for (side, party) in parties.into_iter().enumerate() {
            // Later merges brought further patient IDs, with their own documents.
            let joined = others.iter().flat_map(|it| [&it.retired, &it.survivor]);
            let joined = joined.filter(|it| it.id != party.id && ids[side].contains(&it.id) && merge.made.is_some());
            let brought: Identifiers = joined.flat_map(|it| &it.documents - &parties[1 - side].documents).collect();
            let foreign =
                &(&documents_in(&of_side(1 - side)) | &parties[1 - side].documents) - &(&party.documents | &brought);
            let stays = |row: &Row| match row.is_merge() {
                true => ids[side].contains(&number(row)),
                false => !foreign.contains(&number(row)),
            };
            // A document that was removed during the merge stays removed.
            let standing = &documents_in(&of_side(side)) | &merge.replaced;
            let (mut kept, mut earlier) = (of_side(side), self.parsed(&party.rows)?);
            kept.retain(stays);
            earlier.retain(|it| stays(it) && ids[side].contains(it.parsed.local()));
            earlier.retain(|it| it.is_merge() || standing.contains(&number(it)));
            // The retired patient's present rows have the survivor's name.
            divided[side] = if side == 0 { fill(earlier, kept) } else { fill(kept, earlier) };
        }
        Ok(divided)
    }

    /// Restores both patients' rows, apart from those that an operator is `removing`. It may block.
    pub(super) fn split(&self, caller: &Caller, mut merge: Merge, report: Undone, removing: &[Row]) -> Result<Merge> {
        let mut edit = self.identities.rows.edit();
        let group = &self.group(&merge.retired.id)? | &self.group(&merge.survivor.id)?;
        let before = self.rows_of(&group)?;
        let mut present = before.clone();
        present.retain(|row| !removing.iter().any(|it| it.is_same_pair(row)));
        let retired = self.retired_side(&merge, &group, &present)?;
        let ids = [retired.clone(), &group - &retired];
        let mut others = self.retiring(&Vec::from_iter(group.iter().cloned()))?;
        others.retain(|it| it.name() != merge.name());
        let divided = self.divide(&merge, &others, &ids, &present)?;
        let sides = [0, 1].map(|side| Side { ids: ids[side].clone(), documents: documents_in(&divided[side]) });
        let after = divided.concat();
        let documents = [&documents_in(&before), &merge.retired.documents, &merge.survivor.documents];
        let identifiers: Identifiers = documents.into_iter().flatten().chain(&group).cloned().collect();
        for (side, other) in [(&sides[0], &sides[1]), (&sides[1], &sides[0])] {
            let lost = &identifiers - &side.all();
            // Their links are removed, and their denials count until those that may be this patient's are copied.
            for id in &side.ids {
                lost.iter().try_for_each(|former| self.identities.add_former(id, former))?;
            }
            self.identities.change_separations(&side.ids, |it| {
                it.refused.extend(&other.all() & &lost);
                it.ignored = &it.ignored - &lost;
            })?;
        }
        edit.replace(&before, &after);
        for (party, side) in [&merge.retired, &merge.survivor].into_iter().zip(&sides) {
            let about = self.concerning_only(caller, &party.id, side)?;
            self.audit.stage(
                edit.batch(),
                caller,
                Action::MergeUndone,
                &about,
                super::undo::reason_message(&report.reason),
            )?;
        }
        others.into_iter().for_each(|other| self.forget_other_side(edit.batch(), other, &sides));
        let removed_documents = &documents_in(&present) - &documents_in(&after);
        let shared_documents = &sides[0].documents & &sides[1].documents;
        merge.undo = Some(Undo {
            caller: (caller.site.clone(), caller.role, caller.is_confined),
            sides,
            identifiers,
            until: None,
            is_sorted: false,
            moves: Default::default(),
            are_consents_done: false,
            report: Undone { removed_documents, shared_documents, ..report },
        });
        MERGES.delete(&self.store, edit.batch(), &merge.name());
        UNDONE_MERGES.put(&self.store, edit.batch(), &merge.name(), &merge);
        edit.submit()?;
        self.crosswalk.changes.local_change();
        self.retry.fire();
        Ok(merge)
    }

    /// The stored rows still join the two persons, and an audit record must name only its own.
    fn concerning_only(&self, caller: &Caller, id: &Identifier, side: &Side) -> Result<Concerning> {
        let (mut aliases, own) = (self.input.aliases(id)?, side.all());
        aliases.retain(|it| it == id || (own.contains(it) && !self.input.config.hides_sites_from(caller)));
        Ok(Concerning::Identifiers(aliases))
    }

    /// A later merge's journal took the two persons for one. Undoing that merge must not bring their documents together.
    fn forget_other_side(&self, batch: &mut Batch, mut merge: Merge, sides: &[Side; 2]) {
        let side = usize::from(sides[1].ids.contains(&merge.retired.id));
        let foreign = &sides[1 - side].documents - &sides[side].documents;
        for documents in [&mut merge.retired.documents, &mut merge.survivor.documents, &mut merge.replaced] {
            documents.retain(|it| !foreign.contains(it));
        }
        MERGES.put(&self.store, batch, &merge.name(), &merge);
    }
}

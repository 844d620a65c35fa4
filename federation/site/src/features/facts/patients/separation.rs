//! Remembers which identifiers an undone merge has shown to be another person's.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_policy::Identifier;

use super::Identities;
use crate::Result;
use crate::store::moving::moves;
use crate::store::tables;

tables! {
    /// Patient ID: the identifiers that an undone merge has shown to be another person's.
    SEPARATIONS: Table<Identifier, Separation> {
        number: Prefix::Separations, scope: Node, key: By(Identifier::canonical_bytes), format: Frozen, indexes: [],
        owner: Patient, restore: Restriction, correction: Kept, deletion: Never("it keeps the two persons apart"),
    }
}

moves! {
    find [SEPARATIONS] |packer, patient: &Identifier| {
        if packer.has_rows_of(patient)? {
            packer.take(&SEPARATIONS, patient)?;
        }
    }
    adopt SEPARATIONS |to| {
        to.merge(&SEPARATIONS, |it, present| {
            it.refused.extend(present.refused);
            it.ignored.extend(present.ignored);
        })?;
    }
}

/// Stored for a patient ID.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Separation {
    /// The feed may not give them to the patient again: its sender may still take the two for one.
    pub refused: BTreeSet<Identifier>,
    /// Former identifiers whose denials are not the patient's.
    pub ignored: BTreeSet<Identifier>,
}

impl Identities {
    pub(crate) fn separation(&self, local: &Identifier) -> Result<Separation> {
        Ok(SEPARATIONS.get(&self.store, local)?.unwrap_or_default())
    }

    pub(crate) fn change_separations<'a>(
        &self,
        locals: impl IntoIterator<Item = &'a Identifier>,
        change: impl Fn(&mut Separation),
    ) -> Result<()> {
        for local in locals {
            let before = self.separation(local)?;
            let mut after = before.clone();
            change(&mut after);
            if after != before {
                SEPARATIONS.write(&self.store, local, &after)?;
            }
        }
        Ok(())
    }

    /// The former identifiers of a patient ID under which denials still count.
    pub(crate) fn own_former_identifiers(&self, local: &Identifier) -> Result<Vec<Identifier>> {
        let mut former = self.former_identifiers(local)?;
        if !former.is_empty() {
            let ignored = self.separation(local)?.ignored;
            former.retain(|it| !ignored.contains(it));
        }
        Ok(former)
    }
}

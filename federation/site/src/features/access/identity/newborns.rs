//! Refuses messages that would make a newborn and its mother one patient.
//!
//! A child with its own patient ID and her document is accepted: the crosswalk stores that row and links nothing by it.

use std::collections::BTreeSet;

use tessera_policy::{Demographics, Disagreement, Identifier, StudyDate};

use super::IdentityFeed;
use crate::Result;
use crate::features::patients::IdentityError;

impl IdentityFeed {
    pub(crate) fn today(&self) -> Result<Option<StudyDate>> {
        Ok(StudyDate::parse(&self.merges.orders.today()?.compact()).ok())
    }

    /// Fails for a newborn under an adult's patient ID. Its orders and visits would open her history.
    pub(super) fn ensure_own_id(&self, local: &Identifier, said: &Demographics, stated: &[Identifier]) -> Result<()> {
        let (identities, today) = (&self.input.identities, self.today()?);
        let is_infant = said.birth_date().zip(today).is_some_and(|(born, now)| born.reveal().year() + 1 >= now.year());
        if !is_infant && !identities.rows.is_newborn(local, said)? {
            return Ok(());
        }
        let rows = identities.rows.of(local)?;
        let is_renamed =
            rows.iter().any(|it| it.parsed.demographics().disagreements(said).contains(&Disagreement::Name));
        let is_named = rows.iter().any(|it| it.parsed.demographics().name().is_some())
            || !identities.studies_of(local)?.is_empty();
        for number in identities.supported_pairs(local)? {
            let is_parents = said.may_borrow(&number, today) || (is_renamed && said.is_generation_after(&number));
            // If nothing has named the patient yet, the message's own row ends the link.
            if is_parents && (is_named || !stated.contains(&number)) {
                return Err(IdentityError::NewbornUnderParent.into());
            }
        }
        Ok(())
    }

    /// Fails if a merge would give a newborn's patient ID to the holder of the document that it has borrowed.
    pub(super) fn ensure_not_parent(
        &self,
        retired: &Identifier,
        (local, survivor): (&Identifier, &Demographics),
        documents: &BTreeSet<Identifier>,
    ) -> Result<()> {
        let (today, is_newborn) = (self.today()?, self.input.identities.rows.is_newborn(local, survivor)?);
        let identities = &self.input.identities;
        for document in documents {
            if identities.may_be_parents(retired, document)? || identities.may_be_parents(local, document)? {
                return Err(IdentityError::NewbornUnderParent.into());
            }
        }
        for row in self.input.identities.rows.of(retired)? {
            let number = row.parsed.identifier().unified();
            let is_holder = documents.contains(&number) && !is_newborn && !survivor.is_generation_after(&number);
            if is_holder && row.parsed.unified().may_be_borrowed(today) {
                return Err(IdentityError::NewbornUnderParent.into());
            }
        }
        Ok(())
    }
}

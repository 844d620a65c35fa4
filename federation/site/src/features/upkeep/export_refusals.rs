//! Tells an export whether a study's patient has opted out, which no DICOM file can say.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::kernel;
use tessera_policy::{Identifier, Uid};

use crate::Result;
use crate::catalogue::{self, Catalogue, StudyRecord};
use crate::clock::Clock;
use crate::features::consent::ConsentRecords;
use crate::features::patients::{Identities, Links};
use crate::features::persons::Persons;
use crate::ledger::Ledger;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    None,
    /// A denial in force covers the study, for some or all hospitals and purposes.
    InForce,
    /// This node has recorded none, and lacks a key to read those that other hospitals may have recorded.
    Unknown,
}

pub struct ExportRefusals {
    pub(crate) identities: Arc<Identities>,
    pub(crate) links: Arc<Links>,
    pub(crate) persons: Arc<Persons>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
}

impl ExportRefusals {
    /// Asks no other node. It may block.
    pub fn of_study(&self, uid: &str) -> Result<Refusal> {
        let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { return Ok(Refusal::Unknown) };
        let Ok(uid) = Uid::parse(uid) else { return Ok(Refusal::Unknown) };
        let identifiers = self.identifiers_of(&study)?;
        let person = self.persons.reread_consents(&identifiers)?;
        if self.consents.has_denial_for(&person, &uid, self.clock.now())? {
            return Ok(Refusal::InForce);
        }
        if kernel::nodes(self.ledger.state())?.len() == 1 {
            return Ok(Refusal::None);
        }
        for identifier in identifiers.iter().filter(|identifier| self.persons.is_shared(identifier)) {
            if !self.persons.keys.has_all_at_hand(identifier)? {
                return Ok(Refusal::Unknown);
            }
        }
        Ok(Refusal::None)
    }

    /// Includes former identifiers, because denials under them still count.
    fn identifiers_of(&self, study: &StudyRecord) -> Result<Vec<Identifier>> {
        let resolution = self.identities.resolve(study)?;
        let related = self.links.related(&resolution.local)?;
        let mut all = BTreeSet::from([resolution.local]);
        all.extend(resolution.linked);
        all.extend(related.into_iter().map(|(identifier, _)| identifier));
        Ok(Vec::from_iter(all))
    }
}

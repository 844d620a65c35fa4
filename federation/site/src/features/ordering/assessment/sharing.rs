//! Offers a site's confirmed mappings to the alliance, as aliases in the catalogue.
//!
//! The catalogue stays in every member's ledger, so a text is offered only if it describes several people's studies,
//! which a note about one patient does not. Order codes and procedure codes are one hospital's own, and never offered.

use std::collections::BTreeSet;

use tessera_clinical::mapping::normalise;

use super::{AssessmentError, LocalMapping, QualityReview};
use crate::{Caller, Result, catalogue};

const PATIENTS_MIN: usize = 3;
/// Studies of one text among which those patients are sought.
const STUDIES_MAX: usize = 32;

impl QualityReview {
    fn is_common(&self, text: &str) -> Result<bool> {
        let (key, mut ids, mut names) = (normalise(text), BTreeSet::new(), BTreeSet::new());
        for (_, uid) in self.assessor.studies_by_text().texts(&key, 0, STUDIES_MAX)? {
            let has_text =
                self.assessor.get(&uid)?.is_some_and(|it| normalise(it.inspection.examination.label()) == key);
            if let Some(study) = catalogue::study(self.assessor.catalogue.view(), &uid)?.filter(|_| has_text) {
                names.insert(normalise(&study.description.patient_name));
                ids.insert(study.description.patient_id);
            }
            if ids.len().min(names.len()) >= PATIENTS_MIN {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The mappings of the caller's sites that the catalogue can take. Each has one item. It may block.
    pub fn shareable(&self, caller: &Caller) -> Result<Vec<LocalMapping>> {
        let (catalogue, mut offered) = (self.assessor.standards.catalogue()?, Vec::new());
        for it in self.assessor.mappings.confirmed(caller)? {
            if it.items.len() == 1 && self.is_common(&it.text)? && catalogue.value.admits_alias(&it.items[0], &it.text)
            {
                offered.push(it);
            }
        }
        Ok(offered)
    }

    /// The version of the catalogue in force, and its text with these pairs of an item's code and a text. It may block.
    pub fn catalogue_sharing(&self, caller: &Caller, aliases: &[(&str, &str)]) -> Result<(u32, String)> {
        let (catalogue, offered) = (self.assessor.standards.catalogue()?, self.shareable(caller)?);
        let offered = BTreeSet::from_iter(offered.iter().map(|it| (it.items[0].as_str(), it.text.as_str())));
        if aliases.is_empty() || !aliases.iter().all(|it| offered.contains(it)) {
            return Err(AssessmentError::NotShareable.into());
        }
        Ok((catalogue.version, catalogue.value.text_with_aliases(aliases)))
    }
}

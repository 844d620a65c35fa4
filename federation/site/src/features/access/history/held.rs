//! Tells a site's own users of the studies that a patient's history omits, because they may be a child's.

use tessera_consensus::SiteId;
use tessera_policy::{Identifier, VisibilityClass};

use super::History;
use crate::features::classification::Classifier;
use crate::features::persons::Persons;
use crate::text::Message;
use crate::{Caller, Result, message};

const NOTICE: &str = "access.held_for_child";

/// A study with the patient's ID that awaits the identity review.
pub struct HeldForReview {
    /// The identifier whose history lists it.
    pub filed_under: Identifier,
    pub study_date: String,
    pub modalities: Vec<String>,
    /// It is sensitive or hidden, so only an answer that lists the site's concealed studies may count it.
    pub is_concealed: bool,
}

/// The studies of the caller's site that are held out of a patient's history, newest first. It may block.
pub fn held_studies(history: &History, caller: &Caller, patient: &Identifier) -> Result<Vec<HeldForReview>> {
    held_at(&history.persons, &history.classifier, &caller.site, &history.input.aliases(patient)?)
}

/// The same for a person's identifiers. Another site of the node is another hospital, so its studies do not count.
pub(crate) fn held_at(
    persons: &Persons,
    classifier: &Classifier,
    site: &SiteId,
    identifiers: &[Identifier],
) -> Result<Vec<HeldForReview>> {
    let mut held = Vec::new();
    for (study, filed_under) in persons.identities.held_from(identifiers)? {
        let uid = &study.description.study;
        if study.site != site.as_str() || persons.registrations.is_removed_here(uid)? {
            continue;
        }
        let visibility = classifier.visibility(&study)?.max(classifier.published(uid)?);
        held.push(HeldForReview {
            filed_under,
            study_date: study.description.study_date,
            modalities: Vec::from_iter(study.modalities),
            is_concealed: visibility != VisibilityClass::Open,
        });
    }
    held.sort_by(|one, other| other.study_date.cmp(&one.study_date));
    Ok(held)
}

/// The line that says how many studies are held, if any is.
pub fn held_notice(count: usize) -> Option<Message> {
    if count == 0 {
        return None;
    }
    Some(message!("{count} studies with this patient's ID await the identity review, because they may be a child's"))
}

pub fn is_held_notice(line: &Message) -> bool {
    line.has_code(NOTICE)
}

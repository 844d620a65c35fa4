//! Decides whether a request stays within its launch.

use tessera_policy::Purpose;

use super::{Launch, Launches};
use crate::features::accounts::AccountError;
use crate::{Result, catalogue};

/// Something that a request concerns, as the request names it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Subject<'a> {
    /// The session itself, or a list that names no patient.
    Nobody,
    Patient(&'a str),
    Prompt(&'a str),
    /// A study's UID. Another site's study must also be opened under [`Launch::patient`], which checks its records.
    Study(&'a str),
    /// Empty if none is stated.
    Purpose(&'a str),
}

impl Launches {
    /// Refuses a request unless it has subjects and all are within the launch.
    pub fn confine(&self, launch: &Launch, subjects: &[Subject<'_>]) -> Result<()> {
        let mut is_within = !subjects.is_empty();
        for subject in subjects {
            is_within = is_within && self.covers(launch, *subject)?;
        }
        if is_within { Ok(()) } else { Err(AccountError::OutsideLaunch.into()) }
    }

    fn covers(&self, Launch { doctor, identifiers, .. }: &Launch, subject: Subject<'_>) -> Result<bool> {
        let input = &self.encounters.input;
        Ok(match subject {
            Subject::Nobody => true,
            Subject::Patient(text) => {
                input.parse(&input.qualify(doctor, text)).is_ok_and(|it| identifiers.contains(&it))
            }
            Subject::Prompt(id) => self.prompts.find(doctor, id).is_ok_and(|it| identifiers.contains(&it.patient)),
            Subject::Study(uid) => catalogue::study(self.catalogue.view(), uid.trim())?
                .filter(|own| doctor.may_see(&own.site))
                .is_none_or(|own| input.identities.belongs_to(&own, &Vec::from_iter(identifiers.iter().cloned()))),
            Subject::Purpose(text) => {
                text.is_empty() || matches!(text.parse::<Purpose>(), Ok(Purpose::Treatment | Purpose::Recognition))
            }
        })
    }
}

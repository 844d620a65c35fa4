//! Keeps the correction of a misspelt name from causing an identity conflict.
//!
//! Studies are corrected one at a time, so the patient's other studies and crosswalk rows still have the old spelling.

use std::collections::BTreeSet;

use pinyin::ToPinyinMulti;
use tessera_policy::Demographics;
use tessera_storage::engine::Batch;

use super::Identities;
use super::conflicts::{Group, Statement};
use crate::Result;
use crate::catalogue::{Description, StudyRecord, summary};
use crate::ports::Attributes;

fn readings(character: char) -> BTreeSet<&'static str> {
    character.to_pinyin_multi().into_iter().flatten().map(|it| it.plain()).collect()
}

/// Whether two names differ only in one character, in two adjacent Latin letters, or in homophones.
fn is_respelling(old: &str, new: &str) -> bool {
    let [old, new] = [old, new].map(|it| Vec::from_iter(it.to_uppercase().chars().filter(|it| it.is_alphanumeric())));
    let start = old.iter().zip(&new).take_while(|(one, other)| one == other).count();
    let (old, new) = (&old[start..], &new[start..]);
    let end = old.iter().rev().zip(new.iter().rev()).take_while(|(one, other)| one == other).count();
    let (old, new) = (&old[..old.len() - end], &new[..new.len() - end]);
    let changed_max = if old.iter().chain(new).all(char::is_ascii) { 2 } else { 1 };
    let sound_alike = old.iter().zip(new).all(|(one, other)| !readings(*one).is_disjoint(&readings(*other)));
    (start + end > 0 && old.len().max(new.len()) <= changed_max) || (old.len() == new.len() && sound_alike)
}

impl Identities {
    /// If a correction only respells the name in an undoubted study, accepts the new spelling beside every statement
    /// that the old one agreed with. Returns whether any contradicts it.
    pub(crate) fn accept_respelling(&self, batch: &mut Batch, study: &StudyRecord, to: &Attributes) -> Result<bool> {
        let (was, Some(name)) = (&study.description, &to.name) else { return Ok(false) };
        let (old, new) = (
            summary::demographics(was),
            summary::demographics(&Description { patient_name: name.clone(), ..was.clone() }),
        );
        let is_same_person = is_respelling(&was.patient_name, name)
            && to.sex.as_ref().is_none_or(|it| *it == was.sex)
            && to.birth_date.as_ref().is_none_or(|it| *it == was.birth_date)
            && !old.is_unidentified();
        if !is_same_person || self.is_under_review(study)? {
            return Ok(false);
        }
        let local = self.resolve(study)?.local;
        let statement = |said: Demographics| Statement { local: local.clone(), said };
        let Group { studies, statements: mut others, .. } = self.group_of(study, &local)?;
        // The correction replaces what the study itself states.
        others.retain(|it| it.local != local);
        others.extend(studies.into_iter().filter(|it| it.0.description.study != was.study).flat_map(|it| it.1));
        others.extend(self.rows.of(&local)?.iter().map(|row| statement(row.parsed.demographics().clone())));
        let (old, new, mut is_needed) = (statement(old), statement(new), false);
        for other in others {
            if old.said.disagreements(&other.said).is_empty() || self.is_accepted(&old, &other)? {
                is_needed |= self.accept_statements(batch, &BTreeSet::from([new.clone(), other]));
            }
        }
        Ok(is_needed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_name_is_no_respelling() {
        for (one, other, expected) in [
            ("王芳", "王芬", true),
            ("王芳", "王小芳", true),
            ("王芳", "汪方", true),
            ("Wang^Fnag", "WANG FANG", true),
            ("王芳", "李娜", false),
            ("王小芳", "王建国", false),
            ("WANG^FANG", "WANG^WEI", false),
            ("", "王", false),
        ] {
            assert_eq!([is_respelling(one, other), is_respelling(other, one)], [expected; 2], "{one}, {other}");
        }
    }
}

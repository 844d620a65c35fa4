//! Gives all of a person's patient IDs one pseudonym and one date shift in a research project.
//!
//! Both derive from one of these IDs, the anchor. The first delivery settles it. A copy under another ID's anchor rests on
//! the crosswalk rows between the two, so it closes when they are separated. A patient ID keeps the shift of its first
//! delivery even then: the same pixels under two shifts would give their difference away, whatever their UIDs.

use std::collections::BTreeSet;

use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::port::Secret;
use super::{Cause, Copies, CopyError, CopyKey, DeidentifiedCopy, Origin, State, Usage};
use crate::Result;
use crate::catalogue::StudyRecord;
use crate::features::validity::Ground;
use crate::store::tables;

tables! {
    /// The pseudonym that derives from a patient ID in a project: the pseudonym and date shift of its deliveries.
    pub(crate) RESEARCH_SUBJECTS: Table<str, (String, i32)> {
        number: 695, scope: Node, key: By(text), format: Frozen, indexes: [], owner: Node, restore: Restriction,
        correction: Impersonal, deletion: Never("later deliveries need the same pseudonym"),
    }
}

/// One of a person's patient IDs.
#[derive(Clone)]
pub(super) struct Anchor {
    pub patient: Identifier,
    pub pseudonym: String,
    pub shift_days: i32,
    /// The rows that lead to it from the study's patient ID.
    rows: Vec<Ground>,
}

impl Anchor {
    fn new(secret: &Secret, patient: Identifier, rows: Vec<Ground>) -> Self {
        let name = patient.reveal_command_form();
        let pseudonym = format!("P{:016X}", secret.number(&["patient", &name]) >> 64);
        let shift_days = -30 - (secret.number(&["shift", &name]) % 700) as i32;
        Self { patient, pseudonym, shift_days, rows }
    }

    fn subject(&self) -> (String, i32) {
        (self.pseudonym.clone(), self.shift_days)
    }
}

fn pseudonym_in(copy: &DeidentifiedCopy) -> Option<&str> {
    copy.study.as_ref().map(|it| it.description.patient_id.as_str())
}

fn named<'a>(person: &'a [Anchor], pseudonym: Option<&str>) -> Option<&'a Anchor> {
    person.iter().find(|it| Some(it.pseudonym.as_str()) == pseudonym)
}

impl Copies {
    /// The study's own patient ID, and then the person's others.
    fn person(&self, copy: &DeidentifiedCopy, study: &StudyRecord) -> Result<Vec<Anchor>> {
        let (identities, secret) = (&self.holder.authoriser.identities, self.secret(&copy.holder, copy.set));
        let own = identities.resolve(study)?.local;
        let mut all = vec![Anchor::new(&secret, own.clone(), Vec::new())];
        if copy.set.usage == Usage::Research {
            for (from, to) in identities.rows_joining(&own)? {
                let mut rows = all.iter().find(|it| it.patient == from).map(|it| it.rows.clone()).unwrap_or_default();
                rows.push(Ground::Row(from, to.clone()));
                all.push(Anchor::new(&secret, to, rows));
            }
        }
        all.retain(|it| it.patient == own || !it.patient.kind().is_person_wide());
        for it in &mut all {
            if let Some((_, shift_days)) = RESEARCH_SUBJECTS.get(&self.store, &it.pseudonym)? {
                it.shift_days = shift_days;
            }
        }
        Ok(all)
    }

    /// Those of the person's IDs that would not change the shift of the study's own, which comes first.
    fn anchors(&self, copy: &DeidentifiedCopy, study: &StudyRecord) -> Result<Vec<Anchor>> {
        let mut all = self.person(copy, study)?;
        if let Some((_, shift_days)) = RESEARCH_SUBJECTS.get(&self.store, &all[0].pseudonym)? {
            all.retain(|it| it.shift_days == shift_days);
        }
        Ok(all)
    }

    /// The lowest of the pseudonyms under which the researchers have this person, if there are several.
    pub(super) fn shared_pseudonym(&self, copy: &DeidentifiedCopy, study: &StudyRecord) -> Result<Option<String>> {
        let (person, mut all) = (self.person(copy, study)?, BTreeSet::<String>::new());
        if person.len() == 1 {
            return Ok(None);
        }
        for member in &person {
            for other in self.copies_under(copy, &member.patient)? {
                if self.origin(&other.key)?.is_some_and(|it| !it.recipients.is_empty()) {
                    all.extend(named(&person, pseudonym_in(&other)).map(|it| it.pseudonym.clone()));
                }
            }
        }
        Ok(if all.len() > 1 { all.into_iter().next() } else { None })
    }

    /// The copies of a patient ID's studies in the same set as `copy`.
    fn copies_under(&self, copy: &DeidentifiedCopy, patient: &Identifier) -> Result<Vec<DeidentifiedCopy>> {
        let (secret, mut all) = (self.secret(&copy.holder, copy.set), Vec::new());
        for study in self.holder.authoriser.identities.studies_of(patient)? {
            all.extend(self.get(&CopyKey::new(&secret.uid(&study.description.study), &copy.holder))?);
        }
        Ok(all)
    }

    /// Earlier releases recorded no subjects, and always used the study's own patient ID. A delivery that a restore has
    /// lost has no description.
    fn was_delivered_as(&self, copy: &DeidentifiedCopy, own: &Anchor) -> Result<bool> {
        let was_delivered = match self.origin(&copy.key)? {
            Some(origin) => !origin.recipients.is_empty(),
            None => copy.recall.is_some(),
        };
        Ok(was_delivered
            && pseudonym_in(copy).map_or(copy.state == State::Closed(Cause::Restored), |it| it == own.pseudonym))
    }

    /// The anchor of earlier deliveries. Those of the study's own patient ID come first.
    fn settled<'a>(&self, copy: &DeidentifiedCopy, person: &'a [Anchor]) -> Result<Option<&'a Anchor>> {
        if let [only] = person {
            return Ok(Some(only));
        }
        for member in person {
            let recorded = RESEARCH_SUBJECTS.get(&self.store, &member.pseudonym)?.map(|it| it.0);
            if let Some(anchor) = named(person, recorded.as_deref()) {
                return Ok(Some(anchor));
            }
            for other in self.copies_under(copy, &member.patient)? {
                if recorded.is_none() && self.was_delivered_as(&other, member)? {
                    return Ok(Some(member));
                }
            }
        }
        Ok(None)
    }

    /// Chooses the anchor of a copy that is being made, and makes its rows part of the copy's grounds.
    pub(super) fn anchor(&self, copy: &DeidentifiedCopy, study: &StudyRecord, origin: &mut Origin) -> Result<Anchor> {
        let person = self.anchors(copy, study)?;
        let mut chosen = self.settled(copy, &person)?;
        // Agreeing with the copies that await delivery saves making this one twice.
        for member in &person {
            if chosen.is_none() {
                let others = self.copies_under(copy, &member.patient)?;
                chosen = others.iter().filter(|it| !it.is_closed()).find_map(|it| named(&person, pseudonym_in(it)));
            }
        }
        let anchor = chosen.unwrap_or(&person[0]).clone();
        origin.grounds.retain(|it| !matches!(it, Ground::Row(..)));
        origin.grounds.extend(anchor.rows.iter().cloned());
        Ok(anchor)
    }

    /// Records the subject in the batch of a delivery. False if the person has got another pseudonym since the copy was
    /// made. The caller holds `updating`.
    pub(super) fn settle_subject(&self, batch: &mut Batch, copy: &DeidentifiedCopy, origin: &Origin) -> Result<bool> {
        if copy.set.usage != Usage::Research {
            return Ok(true);
        }
        let person = self.anchors(copy, &self.source(&origin.source)?.ok_or(CopyError::Undecided)?)?;
        let Some(used) = named(&person, pseudonym_in(copy)) else { return Ok(false) };
        if self.settled(copy, &person)?.is_some_and(|it| it.pseudonym != used.pseudonym) {
            return Ok(false);
        }
        let (own, subject) = (&person[0], used.subject());
        if own.shift_days != used.shift_days {
            self.remake_under(copy, &person, &own.pseudonym)?;
        }
        if RESEARCH_SUBJECTS.get(&self.store, &own.pseudonym)?.as_ref() != Some(&subject) {
            RESEARCH_SUBJECTS.put(&self.store, batch, &own.pseudonym, &subject);
        }
        if own.pseudonym != used.pseudonym && !RESEARCH_SUBJECTS.contains(&self.store, &used.pseudonym)? {
            RESEARCH_SUBJECTS.put(&self.store, batch, &used.pseudonym, &subject);
        }
        Ok(true)
    }

    /// Makes the copies again that await delivery under a pseudonym whose shift is about to change.
    fn remake_under(&self, copy: &DeidentifiedCopy, person: &[Anchor], pseudonym: &str) -> Result<()> {
        for member in person {
            for other in self.copies_under(copy, &member.patient)? {
                if other.state == State::Ready && pseudonym_in(&other) == Some(pseudonym) {
                    self.save(&DeidentifiedCopy { state: State::Making, ..other }, None, Batch::new())?;
                }
            }
        }
        Ok(())
    }

    /// Records the subject of an earlier release's delivery, before a new copy replaces the only evidence of it.
    pub(super) fn keep_subject(&self, closed: &DeidentifiedCopy, study: &StudyRecord) -> Result<()> {
        let own = self.anchors(closed, study)?.swap_remove(0);
        if self.was_delivered_as(closed, &own)? && !RESEARCH_SUBJECTS.contains(&self.store, &own.pseudonym)? {
            RESEARCH_SUBJECTS.write(&self.store, &own.pseudonym, &own.subject())?;
        }
        Ok(())
    }
}

//! Gives all of a person's patient IDs one pseudonym and one date shift in a research project.
//!
//! Both derive from one of these IDs, the anchor. The first delivery settles it. A copy under another ID's anchor rests on
//! the crosswalk rows between the two, so it closes when they are separated.

use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::port::Secret;
use super::{Cause, Copies, CopyError, CopyKey, DeidentifiedCopy, Origin, State, Usage};
use crate::Result;
use crate::catalogue::StudyRecord;
use crate::features::validity::Ground;
use crate::store::tables;

tables! {
    /// The pseudonym that derives from a patient ID in a project: the one under which its studies were delivered.
    pub(crate) RESEARCH_SUBJECTS: Table<str, String> {
        number: 695, scope: Node, key: By(text), format: Frozen, indexes: [], owner: Node, restore: Restriction,
        correction: Impersonal, deletion: Never("later deliveries need the same pseudonym"),
    }
}

/// One of a person's patient IDs.
#[derive(Clone)]
pub(super) struct Anchor {
    pub patient: Identifier,
    pub pseudonym: String,
    /// The rows that lead to it from the study's patient ID.
    rows: Vec<Ground>,
}

fn pseudonym_of(secret: &Secret, patient: &Identifier) -> String {
    format!("P{:016X}", secret.number(&["patient", &patient.reveal_command_form()]) >> 64)
}

fn pseudonym_in(copy: &DeidentifiedCopy) -> Option<&str> {
    copy.study.as_ref().map(|it| it.description.patient_id.as_str())
}

fn named<'a>(person: &'a [Anchor], pseudonym: Option<&str>) -> Option<&'a Anchor> {
    person.iter().find(|it| Some(it.pseudonym.as_str()) == pseudonym)
}

impl Copies {
    /// The study's own patient ID, and then the person's others.
    fn anchors(&self, copy: &DeidentifiedCopy, study: &StudyRecord) -> Result<Vec<Anchor>> {
        let (identities, secret) = (&self.holder.authoriser.identities, self.secret(&copy.holder, copy.set));
        let anchor = |patient: Identifier, rows| Anchor { pseudonym: pseudonym_of(&secret, &patient), patient, rows };
        let own = identities.resolve(study)?.local;
        let mut all = vec![anchor(own.clone(), Vec::new())];
        if copy.set.usage == Usage::Research {
            for (from, to) in identities.rows_joining(&own)? {
                let mut rows = all.iter().find(|it| it.patient == from).map(|it| it.rows.clone()).unwrap_or_default();
                rows.push(Ground::Row(from, to.clone()));
                all.push(anchor(to, rows));
            }
        }
        all.retain(|it| it.patient == own || !it.patient.kind().is_person_wide());
        Ok(all)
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
            let recorded = RESEARCH_SUBJECTS.get(&self.store, &member.pseudonym)?;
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
        if RESEARCH_SUBJECTS.get(&self.store, &person[0].pseudonym)?.as_ref() != Some(&used.pseudonym) {
            RESEARCH_SUBJECTS.put(&self.store, batch, &person[0].pseudonym, &used.pseudonym);
        }
        Ok(true)
    }

    /// Records the subject of an earlier release's delivery, before a new copy replaces the only evidence of it.
    pub(super) fn keep_subject(&self, closed: &DeidentifiedCopy, study: &StudyRecord) -> Result<()> {
        let own = self.anchors(closed, study)?.swap_remove(0);
        if self.was_delivered_as(closed, &own)? && !RESEARCH_SUBJECTS.contains(&self.store, &own.pseudonym)? {
            RESEARCH_SUBJECTS.write(&self.store, &own.pseudonym, &own.pseudonym)?;
        }
        Ok(())
    }
}

//! A reader's measurements and key images. Like a draft, they are private until the report is submitted.
//!
//! Marks are changed one by one, so a stale window cannot remove those that it has not seen.

use serde::{Deserialize, Serialize};
use tessera_clinical::consultation::Duty;
use tessera_federation::ConsultationId;

use super::CaseReports;
use crate::features::consultation::log::book::{ExpertKey, expert_key};
use crate::features::consultation::log::key_images::{KEY_IMAGES_MAX, SeenImage};
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::{Person, Source};
use crate::features::consultation::{Assignment, Case, ConsultationError, checked, invalid, required};
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, Result};

pub(crate) const MARKS_MAX: usize = 100;
const ID_CHARS_MAX: usize = 100;
const TEXT_CHARS_MAX: usize = 200;
const POINTS_MAX: usize = 2_000;
const DRAWING_BYTES_MAX: usize = 48 * 1024;

tables! {
    /// Case and reader: measurements and key images. Without a reader, those of the last version submitted here.
    READING_MARKS: Table<(ConsultationId, Option<ExpertKey>), Vec<Mark>> {
        number: Prefix::ReadingMarks, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Checked,
        deletion: With(|case: &Case| case.readers().map(|(id, it)| (id, Some(it))).chain([(case.id(), None)])),
    }
}

moves! {
    find [READING_MARKS] |packer, reader: &(ConsultationId, ExpertKey)| {
        packer.take(&READING_MARKS, &(reader.0, Some(reader.1.clone())))?;
        packer.copy(&READING_MARKS, &(reader.0, None))?;
    }
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub id: String,
    pub seen: SeenImage,
    /// What the viewer needs to draw a measurement again. A key image has none.
    pub drawing: Option<String>,
}

fn marks_name(case: ConsultationId, reader: Option<&Person>) -> (ConsultationId, Option<ExpertKey>) {
    (case, reader.map(|it| expert_key(&it.site, &it.user)))
}

/// The key images, each with the measurements in it.
fn key_images(marks: &[Mark]) -> Vec<SeenImage> {
    let captioned = |key: &Mark| {
        let shown = marks.iter().filter(|it| it.drawing.is_some() || it.id == key.id);
        let same = shown.map(|it| &it.seen).filter(|it| it.image == key.seen.image && it.frame == key.seen.frame);
        key.seen.with_measurements(same.collect())
    };
    marks.iter().filter(|it| it.drawing.is_none()).map(captioned).collect()
}

pub(crate) fn is_in(case: &Case, mark: &Mark) -> bool {
    case.state.studies.iter().any(|it| it.uid == mark.seen.image.study && it.source != Source::Withdrawn)
}

/// Whether the expert works on a version of the report, and not on an opinion or a late reply.
fn writes_version(own: &Assignment) -> bool {
    own.offer.duty != Duty::Advise && !own.is_superseded()
}

pub(crate) fn checked_mark(case: &Case, mut mark: Mark) -> Result<Mark> {
    if !is_in(case, &mark) {
        return Err(invalid("mark", "the image is not in a study of this case"));
    }
    if mark.drawing.is_none() && (mark.seen.image.study != case.state.study().uid || mark.seen.frame == 0) {
        return Err(invalid("mark", "a key image must be an original image of the study to report on"));
    }
    if mark.drawing.is_some() {
        mark.seen.lines.retain(|it| !it.is_empty());
    }
    let points: usize = mark.seen.lines.iter().map(|it| it.len().max(1)).sum();
    if points > POINTS_MAX || mark.drawing.as_ref().is_some_and(|it| it.len() > DRAWING_BYTES_MAX) {
        return Err(invalid("mark", "the outline has too many points to be saved"));
    }
    mark.id = required("id", &mark.id, ID_CHARS_MAX)?;
    mark.seen.text = checked("text", &mark.seen.text, TEXT_CHARS_MAX)?;
    Ok(mark)
}

impl CaseReports {
    /// The caller's marks. An audit, a correction and a new reading start from those of the newest version.
    pub fn marks(&self, caller: &Caller, case: &Case) -> Result<Vec<Mark>> {
        let Some(own) = case.assignment_to(caller) else { return Ok(Vec::new()) };
        let name = marks_name(case.id(), Some(&own.offer.expert));
        let mut marks = match READING_MARKS.get(&self.store, &name)? {
            Some(marks) => marks,
            None if writes_version(own) && self.may_mark(caller, case) => self.inherited_marks(case)?,
            None => Vec::new(),
        };
        marks.retain(|it| is_in(case, it));
        Ok(marks)
    }

    fn may_mark(&self, caller: &Caller, case: &Case) -> bool {
        self.cases.steps_open_to(caller, case).iter().any(|it| matches!(*it, "report" | "correct"))
    }

    /// Drawings stay at the node where they were made. Elsewhere, a key image has only their text and lines.
    fn inherited_marks(&self, case: &Case) -> Result<Vec<Mark>> {
        let Some(images) = case.newest_images() else { return Ok(Vec::new()) };
        let kept = READING_MARKS.get(&self.store, &marks_name(case.id(), None))?;
        let plain = |(at, seen): (usize, SeenImage)| Mark { id: format!("key-{at}"), seen, drawing: None };
        let kept = kept.filter(|it| key_images(it) == images);
        Ok(kept.unwrap_or_else(|| images.into_iter().enumerate().map(plain).collect()))
    }

    /// Removes the mark with the ID `removed`, and adds or replaces `saved`. Returns all of the caller's marks.
    pub async fn change_marks(
        &self,
        caller: &Caller,
        id: &str,
        saved: Option<Mark>,
        removed: Option<&str>,
    ) -> Result<Vec<Mark>> {
        let (marks, ticket) = {
            let (_updating, case) = (self.book.lock(), self.cases.find(caller, id)?);
            let own = case.assignment_to(caller).filter(|_| self.may_mark(caller, &case));
            let own = own.ok_or(ConsultationError::NotAllowed("report"))?;
            let mut marks = self.marks(caller, &case)?;
            marks.retain(|it| Some(it.id.as_str()) != removed);
            if let Some(mark) = saved.map(|it| checked_mark(&case, it)).transpose()? {
                match marks.iter().position(|it| it.id == mark.id) {
                    Some(at) => marks[at] = mark,
                    None => marks.push(mark),
                }
            }
            if marks.len() > MARKS_MAX || key_images(&marks).len() > KEY_IMAGES_MAX {
                return Err(invalid("mark", "a report takes at most 6 key images, and 100 marks in all"));
            }
            if own.is_reservation() {
                self.renew(caller, &case)?;
            }
            let ticket = READING_MARKS.write(&self.store, &marks_name(case.id(), Some(&own.offer.expert)), &marks)?;
            (marks, ticket)
        };
        self.store.durable(ticket).await.map(|()| marks)
    }

    /// Passes an auditor's marks to the writer, and returns the measurements that they added or changed.
    pub(super) fn return_marks(
        &self,
        caller: &Caller,
        case: &Case,
        change: &mut Change,
    ) -> Result<Vec<(bool, String)>> {
        let (mut marks, written) = (self.marks(caller, case)?, self.inherited_marks(case)?);
        marks.retain(|it| !it.seen.text.is_empty() && written.iter().all(|old| old.seen != it.seen));
        self.submit_marks(caller, case, change)?;
        Ok(marks.into_iter().map(|it| (it.seen.image.study != case.state.study().uid, it.seen.text)).collect())
    }

    /// Logs the caller's key images. The report or the return must be the next entry.
    pub(super) fn submit_marks(&self, caller: &Caller, case: &Case, change: &mut Change) -> Result<()> {
        let Some(own) = case.assignment_to(caller) else { return Ok(()) };
        let (marks, expert) = (self.marks(caller, case)?, &own.offer.expert);
        for image in key_images(&marks) {
            self.writer.append(change, Some(expert.clone()), image.event())?;
        }
        if writes_version(own) {
            READING_MARKS.delete(&self.store, &mut change.batch, &marks_name(case.id(), Some(expert)));
            READING_MARKS.put(&self.store, &mut change.batch, &marks_name(case.id(), None), &marks);
        }
        Ok(())
    }
}

//! A course's recordings. They are stored encrypted at the teacher's site, in parts that each fit an answer.

use serde_bytes::ByteBuf;
use tessera_storage::engine::Batch;

use super::courses::COURSES;
use super::wire::{Answer, Course, Key, Recording, Wanted};
use super::{Teaching, TeachingError, is_filled, require};
use crate::store::tables;
use crate::{Caller, Result, lock};

tables! {
    /// Course, recording and part: its bytes.
    RECORDING_PARTS: Table<(Key, u32, u32), ByteBuf> {
        number: Prefix::RecordingParts, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Course, restore: Backup, correction: Kept,
        deletion: With(|course: &Course| course.recordings.iter().flat_map(|it| parts_of(&course.key, it))),
    }
}

const PART_BYTES_MAX: usize = 400 << 10;
/// That is 200 MiB.
const PARTS_MAX: u32 = 512;
const RECORDINGS_MAX: usize = 10;

fn parts_of(course: &Key, recording: &Recording) -> impl Iterator<Item = (Key, u32, u32)> {
    (0..recording.stored).map(move |part| (course.clone(), recording.number, part))
}

impl Teaching {
    fn change_recordings(
        &self,
        caller: &Caller,
        key: &Key,
        change: impl FnOnce(&mut Vec<Recording>, &mut Batch) -> Result<()>,
    ) -> Result<()> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        let mut course = self.taught(caller, key)?;
        change(&mut course.recordings, &mut batch)?;
        COURSES.put(&self.store, &mut batch, key, &course);
        self.store.submit(batch).map(drop)
    }

    /// Announces a recording, whose parts follow in order. Returns its number.
    pub async fn add_recording(&self, caller: &Caller, course: &Key, name: String, parts: u32) -> Result<u32> {
        require(is_filled(&name, 120) && (1..=PARTS_MAX).contains(&parts), TeachingError::Invalid)?;
        let number = u32::from_le_bytes(self.copies.holder.runtime.random()) >> 1;
        self.change_recordings(caller, course, |all, _| {
            all.push(Recording { number, name, parts, stored: 0 });
            require(all.len() <= RECORDINGS_MAX, TeachingError::Invalid)
        })?;
        self.store.sync().await.map(|()| number)
    }

    pub async fn add_part(
        &self,
        caller: &Caller,
        course: &Key,
        recording: u32,
        part: u32,
        bytes: Vec<u8>,
    ) -> Result<()> {
        require(bytes.len() <= PART_BYTES_MAX, TeachingError::Invalid)?;
        self.change_recordings(caller, course, |all, batch| {
            let next = all.iter_mut().find(|it| it.number == recording && it.stored == part && part < it.parts);
            next.ok_or(TeachingError::Changed)?.stored += 1;
            RECORDING_PARTS.put(&self.store, batch, &(course.clone(), recording, part), &ByteBuf::from(bytes));
            Ok(())
        })?;
        self.store.sync().await
    }

    pub async fn delete_recording(&self, caller: &Caller, course: &Key, recording: u32) -> Result<()> {
        self.change_recordings(caller, course, |all, batch| {
            let position = all.iter().position(|it| it.number == recording).ok_or(TeachingError::NotFound)?;
            parts_of(course, &all.remove(position)).for_each(|it| RECORDING_PARTS.delete(&self.store, batch, &it));
            Ok(())
        })?;
        self.store.sync().await
    }

    pub(super) fn own_part(&self, caller: &Caller, course: &Key, recording: u32, part: u32) -> Result<ByteBuf> {
        self.find_course(caller, course)?;
        Ok(RECORDING_PARTS.get(&self.store, &(course.clone(), recording, part))?.ok_or(TeachingError::NotFound)?)
    }

    pub async fn part(&self, caller: &Caller, course: &Key, recording: u32, part: u32) -> Result<Vec<u8>> {
        match self.ask(caller, &course.site, Wanted::Part { course: course.clone(), recording, part }).await? {
            Answer::Part(bytes) => Ok(bytes.into_vec()),
            _ => Err(TeachingError::Unreachable.into()),
        }
    }
}

//! Reads a lineage in order, and tells its end from a gap.

use std::collections::VecDeque;

use tessera_base::workers;

use super::segment::{self, Segment};
use super::{Mark, Position};
use crate::backup::repository::{Repository, unless_damaged};

const READ_AHEAD_MAX: usize = 16;

/// Why there is no next segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// It has arrived meanwhile.
    More,
    Reached,
    /// It is lost or damaged. The log had come to the segment `last`, at `until_ms` or later.
    Gap {
        last: u64,
        until_ms: u64,
    },
    /// The log continues from the base of this snapshot.
    Superseded {
        snapshot: String,
    },
}

pub struct Reader {
    position: Position,
    ahead: VecDeque<Segment>,
    /// How many segments were found in a row.
    streak: usize,
}

impl Reader {
    pub fn after(position: Position) -> Self {
        Self { position, ahead: VecDeque::new(), streak: 0 }
    }

    pub fn position(&self) -> Position {
        self.position
    }

    /// `None` if the next segment is missing or damaged. After that, or an error, it may be called again.
    pub fn next(&mut self, repository: &Repository) -> anyhow::Result<Option<Segment>> {
        let Position { lineage, number, hash, .. } = self.position;
        if self.ahead.is_empty() {
            let mut found = vec![None; self.streak.clamp(1, READ_AHEAD_MAX)];
            workers::for_each_on(found.len(), found.iter_mut().zip(number + 1..), |(slot, number), _| {
                *slot = segment::read(repository, lineage, number)?;
                Ok(())
            })?;
            // One that was absent is asked for again in its turn.
            self.ahead = found.into_iter().map_while(|it| it).collect();
        }
        let next = self.ahead.pop_front().filter(|it| it.previous == hash);
        match &next {
            Some(segment) => (self.position, self.streak) = (segment.position, self.streak + 1),
            None => *self = Self::after(self.position),
        }
        Ok(next)
    }

    /// Judges by the newest snapshot.
    pub fn end(&self, repository: &Repository) -> anyhow::Result<End> {
        let position = self.position;
        let Some((snapshot, mark)) = first_intact(repository, repository.snapshots()?.into_iter().rev())? else {
            return end_of(repository, position, &Mark::default());
        };
        let Some(mark) = mark.filter(|mark| mark.base.lineage == position.lineage) else {
            return Ok(End::Superseded { snapshot });
        };
        Ok(match end_of(repository, position, &mark)? {
            End::Gap { .. } if mark.base.number > position.number => End::Superseded { snapshot },
            end => end,
        })
    }
}

/// Why no segment follows `position`, given how far a snapshot says that the log had come.
pub fn end_of(repository: &Repository, position: Position, mark: &Mark) -> anyhow::Result<End> {
    let known = if mark.end.lineage == position.lineage { mark.end } else { position };
    // Segments are written one after the other, so the listing must precede the last attempt to read.
    let last = segment::last(repository, position.lineage, position.number.max(known.number))?;
    if Reader::after(position).next(repository)?.is_some() {
        return Ok(End::More);
    }
    if last == position.number {
        return Ok(End::Reached);
    }
    let last_ms = segment::read(repository, position.lineage, last)?.map_or(0, |it| it.position.until_ms);
    Ok(End::Gap { last, until_ms: last_ms.max(known.until_ms).max(position.until_ms) })
}

/// Whether no later snapshot has continued this one's log, so that the rest of the log belongs to it.
pub fn is_last_of_lineage(repository: &Repository, name: &str) -> anyhow::Result<bool> {
    let lineage = |mark: Option<Mark>| mark.map(|mark| mark.base.lineage);
    let own = lineage(repository.read_restorable(name)?.1);
    let later = repository.snapshots()?.into_iter().filter(|it| it.as_str() > name);
    let Some(next) = first_intact(repository, later)?.map(|(_, mark)| lineage(mark)) else { return Ok(true) };
    let Some(ended) = own.filter(|_| next != own) else { return Ok(next != own) };
    // Its successors may have been thinned.
    let last = segment::read(repository, ended, segment::last(repository, ended, 0)?)?;
    Ok(last.is_none_or(|it| it.snapshot.as_str() <= name))
}

fn first_intact(
    repository: &Repository,
    names: impl Iterator<Item = String>,
) -> anyhow::Result<Option<(String, Option<Mark>)>> {
    for name in names {
        if let Some((_, mark)) = unless_damaged(repository.read_restorable(&name))? {
            return Ok(Some((name, mark)));
        }
    }
    Ok(None)
}

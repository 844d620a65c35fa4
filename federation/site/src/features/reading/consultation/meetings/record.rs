//! What a case's log says of its meetings. A later meeting adds to the same record.

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::UnixMillis;

use super::wire::{MeetingEvent, Plan};
use crate::features::consultation::reports::marks::is_in;
use crate::features::consultation::wire::{Entry, EntryId, Event, Person};
use crate::features::consultation::{AssignmentState, Case, CaseState, Mark};

pub(super) const NAME_CHARS_MAX: usize = 64;

#[derive(Clone)]
pub struct Contribution<T> {
    pub id: EntryId,
    pub by: Person,
    pub at: UnixMillis,
    pub content: T,
}

#[derive(Clone, Default)]
pub struct Meeting {
    /// `None` if the case has had no meeting.
    pub plan: Option<Plan>,
    pub is_open: bool,
    /// Who joined each meeting, and when.
    pub attendance: Vec<(Person, UnixMillis)>,
    /// With the struck items.
    pub minutes: Vec<Contribution<String>>,
    /// Who struck an item of the minutes, and when.
    pub struck: BTreeMap<EntryId, (Person, UnixMillis)>,
    /// The items that arrived when the meeting was over.
    pub(super) late: BTreeSet<EntryId>,
    pub marks: Vec<Contribution<Mark>>,
    /// How much of the attendance is that of earlier meetings.
    earlier: usize,
}

impl Meeting {
    pub(super) fn has_joined(&self, person: &Person) -> bool {
        self.attendance.iter().skip(self.earlier).any(|(it, _)| it.is(&person.site, &person.user))
    }
}

impl Case {
    /// The meetings' annotations and key images in the studies that are still in the case.
    pub fn meeting_marks(&self) -> impl Iterator<Item = &Contribution<Mark>> {
        self.state.meeting.marks.iter().filter(|it| is_in(self, &it.content))
    }
}

impl CaseState {
    /// Whether an entry is about a meeting or an invitation.
    pub fn is_about_meeting(&self, entry: &Entry) -> bool {
        match &entry.event {
            Event::Meeting(_) => true,
            Event::Assigned(offer) => offer.is_invitation(),
            Event::Ended(id, _) | Event::Declined { assignment: id, .. } => {
                self.assignment(*id).is_some_and(|it| it.offer.is_invitation())
            }
            _ => false,
        }
    }

    pub(crate) fn apply_to_meeting(&mut self, entry: &Entry, event: &MeetingEvent) {
        let Some(by) = entry.by.clone() else { return };
        let (id, at, is_host) = (entry.id, entry.at, by.site == *self.owner());
        let is_author = |it: &Person| it.is(&by.site, &by.user);
        let meeting = &mut self.meeting;
        match event {
            MeetingEvent::Planned(plan) if self.is_open => {
                if !meeting.is_open {
                    meeting.earlier = meeting.attendance.len();
                }
                (meeting.plan, meeting.is_open) = (Some(plan.clone()), true);
            }
            MeetingEvent::Joined(name) if !meeting.has_joined(&by) => {
                let name: String = name.chars().take(NAME_CHARS_MAX).collect();
                for it in self.assignments.iter_mut().filter(|it| it.is_invited() && is_author(&it.offer.expert)) {
                    it.offer.expert.name.clone_from(&name);
                }
                meeting.attendance.push((Person { name, ..by }, at));
            }
            MeetingEvent::Planned(_) | MeetingEvent::Joined(_) => {}
            MeetingEvent::Minuted(text) => {
                meeting.late.extend((!meeting.is_open).then_some(id));
                meeting.minutes.push(Contribution { id, by, at, content: text.clone() });
            }
            // It waited on its author's node while the case was closed.
            MeetingEvent::Struck(_) | MeetingEvent::Unmarked(_) if !self.is_open => {}
            MeetingEvent::Struck(id) => {
                if meeting.minutes.iter().any(|it| it.id == *id && (is_host || is_author(&it.by))) {
                    meeting.struck.entry(*id).or_insert((by, at));
                }
            }
            MeetingEvent::Marked(mark) => {
                let new = Contribution { id, by: by.clone(), at, content: (**mark).clone() };
                match meeting.marks.iter().position(|it| it.content.id == mark.id) {
                    Some(known) if is_author(&meeting.marks[known].by) => meeting.marks[known] = new,
                    Some(_) => {}
                    None => meeting.marks.push(new),
                }
            }
            MeetingEvent::Unmarked(id) => {
                meeting.marks.retain(|it| it.content.id != *id || !(is_host || is_author(&it.by)));
            }
            MeetingEvent::Ended => {
                meeting.is_open = false;
                for it in self.assignments.iter_mut().filter(|it| it.is_invited()) {
                    it.end(AssignmentState::Closed, self.entries);
                }
            }
        }
    }
}

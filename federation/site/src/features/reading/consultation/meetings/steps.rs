//! The steps of a meeting that stay with the case. Repeating one adds nothing, so a client can retry.

use std::sync::Arc;

use strum::IntoStaticStr;
use tessera_consensus::wire::encode;

use super::Rooms;
use super::invitations::invitation;
use super::wire::{MeetingEvent, Plan, Who};
use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::audit::Audit;
use crate::features::consultation::log::key_images::KEY_IMAGES_MAX;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::reports::marks::{MARKS_MAX, checked_mark};
use crate::features::consultation::wire::{Ending, EntryId, Event, Person};
use crate::features::consultation::{
    Case, CaseBook, CaseImages, CaseWriter, Cases, ConsultationError, Experts, Mark, checked, invalid, required,
};
use crate::features::disclosure::Holder;
use crate::features::messages::Messages;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::Store;
use crate::{Caller, Result, SiteConfig, message};

const TEXT_CHARS_MAX: usize = 2_000;
const LINK_CHARS_MAX: usize = 500;
/// The meetings' share of a case's log.
const ENTRIES_MAX: usize = 400;
const BYTES_MAX: usize = 4 << 20;
/// The per cent of that share which annotations leave for invitations and minutes.
const RESERVE_PERCENT: usize = 25;

#[derive(Clone, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum MeetingStep {
    /// Opens a meeting, or changes the open one.
    Plan(Plan),
    /// Withdraws an invitation, clears a declined one, or declines one's own.
    Remove(Who),
    Join,
    Minute(String),
    Strike(EntryId),
    Mark(Box<Mark>),
    Unmark(String),
    End,
}

impl Case {
    pub(super) fn require_meeting_room(&self, reserve_percent: usize) -> Result<()> {
        let sizes = self.entries().filter(|it| self.state.is_about_meeting(it)).map(|it| encode(it).len());
        let (entries, bytes) = sizes.fold((0, 0), |(entries, bytes), size| (entries + 1, bytes + size));
        let used_percent = usize::max(entries * 100 / ENTRIES_MAX, bytes * 100 / BYTES_MAX);
        if used_percent + reserve_percent < 100 { Ok(()) } else { Err(ConsultationError::CaseFull.into()) }
    }

    fn allows(&self, caller: &Caller, step: &MeetingStep, may_contribute: bool) -> bool {
        let (meeting, is_host) = (&self.state.meeting, self.is_hosted_by(caller));
        let may_remove = |author: &Person| is_host || author.is(&caller.site, &caller.user);
        match step {
            MeetingStep::Plan(_) => is_host && self.state.is_open,
            MeetingStep::End => is_host,
            MeetingStep::Join => self.may_join(caller),
            MeetingStep::Minute(_) | MeetingStep::Mark(_) if !may_contribute => false,
            MeetingStep::Strike(_) | MeetingStep::Unmark(_) if !self.may_strike(caller) => false,
            MeetingStep::Remove(_) if !self.may_minute(caller) => false,
            MeetingStep::Remove((site, user)) => {
                self.state.participant(site, user).is_none_or(|it| it.is_invited() && may_remove(&it.offer.expert))
            }
            MeetingStep::Strike(id) => meeting.minutes.iter().all(|it| it.id != *id || may_remove(&it.by)),
            MeetingStep::Unmark(id) => meeting.marks.iter().all(|it| it.content.id != *id || may_remove(&it.by)),
            MeetingStep::Mark(mark) => {
                meeting.marks.iter().all(|it| it.content.id != mark.id || it.by.is(&caller.site, &caller.user))
            }
            MeetingStep::Minute(_) => true,
        }
    }
}

fn marking(case: &Case, mark: Mark) -> Result<Option<MeetingEvent>> {
    let (mark, known) = (checked_mark(case, mark)?, &case.state.meeting.marks);
    if known.iter().any(|it| it.content == mark) {
        return Ok(None);
    }
    case.require_meeting_room(RESERVE_PERCENT)?;
    let others = Vec::from_iter(known.iter().map(|it| &it.content).filter(|it| it.id != mark.id));
    let key_images = others.iter().filter(|it| it.drawing.is_none()).count();
    if others.len() >= MARKS_MAX || (mark.drawing.is_none() && key_images >= KEY_IMAGES_MAX) {
        return Err(invalid("mark", "a report takes at most 6 key images, and 100 marks in all"));
    }
    Ok(Some(MeetingEvent::Marked(Box::new(mark))))
}

/// Holds the meetings on cases.
pub(crate) struct Meetings {
    pub cases: Arc<Cases>,
    pub experts: Arc<Experts>,
    pub images: Arc<CaseImages>,
    pub book: Arc<CaseBook>,
    pub writer: Arc<CaseWriter>,
    pub config: Arc<SiteConfig>,
    pub messages: Arc<Messages>,
    pub holder: Arc<Holder>,
    pub accounts: Arc<Accounts>,
    pub audit: Arc<Audit>,
    pub store: Arc<Store>,
    pub ledger: Arc<Ledger>,
    pub clock: Arc<Clock>,
    pub runtime: Arc<dyn Runtime>,
    pub rooms: Rooms,
}

impl Meetings {
    pub async fn meet(&self, caller: &Caller, id: &str, step: MeetingStep) -> Result<Arc<Case>> {
        let name: &'static str = (&step).into();
        let (case, ticket) = {
            let (_updating, case) = (self.book.lock(), self.cases.find(caller, id)?);
            if !case.allows(caller, &step, self.may_contribute(caller, &case)) {
                return Err(ConsultationError::NotAllowed(name).into());
            }
            let reader = case.seat_of(caller).filter(|it| !it.is_invited()).map(|it| Ok(it.offer.expert.clone()));
            let (by, mut change) =
                (reader.unwrap_or_else(|| self.cases.person(caller, &caller.site))?, Change::of(&case));
            for event in self.meeting_events(&case, &by, step)? {
                self.writer.append(&mut change, Some(by.clone()), event)?;
            }
            self.cases.audit_step(
                &mut change.batch,
                caller,
                &case.state,
                message!("{} in {}", format_args!("meeting-{name}"), case.id()),
            )?;
            self.writer.commit(change)?
        };
        self.audit.durable(ticket).await.map(|()| case.shown_to(caller))
    }

    fn meeting_events(&self, case: &Case, by: &Person, step: MeetingStep) -> Result<Vec<Event>> {
        let (state, meeting) = (&case.state, &case.state.meeting);
        let event = match step {
            MeetingStep::Plan(plan) => return self.planning(case, by, &plan),
            MeetingStep::Remove((site, user)) => {
                let ending = |assignment| match by.is(&site, &user) {
                    true => Event::Declined { assignment, obstacle: None, reason: String::new() },
                    false => Event::Ended(assignment, Ending::AccessEnded),
                };
                let declined = state.assignment_of(&site, &user).filter(|it| it.is_declined_invitation());
                let cleared =
                    declined.filter(|_| by.site == *state.owner()).map(|it| Event::Ended(it.id, Ending::AccessEnded));
                return Ok(Vec::from_iter(state.participant(&site, &user).map(|it| ending(it.id)).or(cleared)));
            }
            MeetingStep::Join => (!meeting.has_joined(by)).then(|| MeetingEvent::Joined(by.name.clone())),
            MeetingStep::Minute(text) => {
                case.require_meeting_room(0)?;
                let text = required("text", &text, TEXT_CHARS_MAX)?;
                let last = meeting.minutes.iter().rfind(|it| it.by.is(&by.site, &by.user));
                last.is_none_or(|it| it.content != text || meeting.struck.contains_key(&it.id))
                    .then_some(MeetingEvent::Minuted(text))
            }
            MeetingStep::Strike(id) => {
                let stands = meeting.minutes.iter().any(|it| it.id == id) && !meeting.struck.contains_key(&id);
                stands.then_some(MeetingEvent::Struck(id))
            }
            MeetingStep::Mark(mark) => marking(case, *mark)?,
            MeetingStep::Unmark(id) => {
                meeting.marks.iter().any(|it| it.content.id == id).then_some(MeetingEvent::Unmarked(id))
            }
            MeetingStep::End => meeting.is_open.then_some(MeetingEvent::Ended),
        };
        Ok(Vec::from_iter(event.map(Event::Meeting)))
    }

    fn planning(&self, case: &Case, by: &Person, plan: &Plan) -> Result<Vec<Event>> {
        // Release 0.2 cannot decode these entries, and any case may be passed on to another hospital.
        if !self.ledger.has_protocol_3()? {
            return Err(invalid("time", "meetings need protocol 3; ask the federation's operators to activate it"));
        }
        case.require_meeting_room(0)?;
        let link = checked("link", &plan.link, LINK_CHARS_MAX)?;
        let is_address = ["https://", "http://"].iter().any(|scheme| link.starts_with(scheme));
        if !link.is_empty() && (!is_address || link.contains(char::is_whitespace)) {
            return Err(invalid("link", "enter only the meeting's web address, beginning with https://"));
        }
        let plan = Plan { at: plan.at, agenda: required("agenda", &plan.agenda, TEXT_CHARS_MAX)?, link };
        let state = &case.state;
        let is_new = !state.meeting.is_open || state.meeting.plan.as_ref() != Some(&plan);
        let own = state.participant(&by.site, &by.user).is_none().then(|| invitation(state, by.clone()));
        Ok(is_new.then_some(Event::Meeting(MeetingEvent::Planned(plan))).into_iter().chain(own).collect())
    }
}

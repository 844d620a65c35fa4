//! A referral's state. It does not depend on the order in which the two sites' entries arrive.

use tessera_clinical::consultation::Urgency;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;

use super::appointments::wire::Booking;
use super::wire::{Enclosure, Entry, Event, Letter, Listing, Referral};
use crate::DAY_MS;
use crate::features::audit::Concerning;
use crate::features::consultation::wire::Study;

/// How long the letter's studies are open at most, and how long corrections are passed on after the last entry.
pub(super) const OPEN_MS: u64 = 120 * DAY_MS;
/// How long the result's studies are open.
const RESULT_OPEN_MS: u64 = 30 * DAY_MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Sender,
    Receiver,
}

/// If entries cross, the later variant wins, so that a cancellation never hides a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Waiting,
    Accepted,
    Declined,
    Cancelled,
    Completed,
}

impl Side {
    pub const BOTH: [Self; 2] = [Self::Sender, Self::Receiver];

    pub const fn other(self) -> Self {
        match self {
            Self::Sender => Self::Receiver,
            Self::Receiver => Self::Sender,
        }
    }
}

impl Event {
    /// The state that it leads to.
    pub const fn state(&self) -> Option<State> {
        match self {
            Self::Accepted { .. } | Self::Booking(Booking::Confirmed(..)) => Some(State::Accepted),
            Self::Declined { .. } => Some(State::Declined),
            Self::Cancelled { .. } => Some(State::Cancelled),
            Self::Completed { .. } => Some(State::Completed),
            Self::Seen | Self::Booking(_) | Self::OptOutUnchecked => None,
        }
    }
}

impl Referral {
    pub const fn letter(&self) -> &Letter {
        &self.letter.value
    }

    pub const fn id(&self) -> ConsultationId {
        self.letter.value.id
    }

    pub const fn site(&self, side: Side) -> &SiteId {
        match side {
            Side::Sender => &self.letter.value.by.site,
            Side::Receiver => &self.letter.value.to,
        }
    }

    pub fn side_of(&self, site: &SiteId) -> Option<Side> {
        Side::BOTH.into_iter().find(|side| self.site(*side) == site)
    }

    /// Oldest first.
    pub fn entries(&self, side: Side) -> impl DoubleEndedIterator<Item = &Entry> {
        self.parts[side as usize].entries.iter().map(|it| &it.value)
    }

    pub fn all_entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries(Side::Sender).chain(self.entries(Side::Receiver))
    }

    pub fn listing(&self, side: Side) -> &Listing {
        &self.parts[side as usize].listing.value
    }

    pub fn state(&self) -> State {
        self.all_entries().filter_map(|it| it.event.state()).max().unwrap_or(State::Waiting)
    }

    pub fn is_opt_out_unchecked(&self) -> bool {
        self.all_entries().any(|it| it.event == Event::OptOutUnchecked)
    }

    pub fn is_open(&self) -> bool {
        self.state() <= State::Accepted
    }

    /// The receiver's newest entry that leads to a state.
    pub fn newest(&self, state: State) -> Option<&Entry> {
        self.entries(Side::Receiver).rfind(|it| it.event.state() == Some(state))
    }

    pub(crate) fn changed(&self) -> UnixMillis {
        self.all_entries().map(|it| it.at).max().unwrap_or(self.letter().at)
    }

    pub fn enclosure(&self, side: Side) -> Option<&Enclosure> {
        match (side, self.newest(State::Completed).map(|it| &it.event)) {
            (Side::Sender, _) => Some(&self.letter().enclosure),
            (Side::Receiver, Some(Event::Completed { enclosure, .. })) => enclosure.as_deref(),
            (Side::Receiver, _) => None,
        }
    }

    /// How many of a side's studies have left the referral.
    pub fn withdrawn(&self, side: Side) -> usize {
        self.enclosure(side).map_or(0, |it| it.studies.len()).saturating_sub(self.listing(side).studies.len())
    }

    /// Whether the other side's doctors may see this side's studies. Only this side's own times count.
    pub fn is_sharing(&self, side: Side, now: UnixMillis) -> bool {
        match side {
            Side::Sender => self.is_open() && now.since(self.letter().at) < OPEN_MS,
            Side::Receiver => self.newest(State::Completed).is_some_and(|it| now.since(it.at) < RESULT_OPEN_MS),
        }
    }

    /// When neither side [is sharing](Self::is_sharing) any more, in Unix milliseconds.
    pub(super) fn shared_until_ms(&self) -> u64 {
        match self.newest(State::Completed).filter(|_| self.enclosure(Side::Receiver).is_some()) {
            Some(result) => result.at.0.saturating_add(RESULT_OPEN_MS),
            None if self.is_open() => self.letter().at.0.saturating_add(OPEN_MS),
            None => 0,
        }
    }

    /// The other party's studies that a site's doctors may see.
    pub fn shared_with(&self, site: &SiteId, now: UnixMillis) -> &[Study] {
        match self.side_of(site).map(Side::other) {
            Some(holder) if self.is_sharing(holder, now) => self.listing(holder).studies.as_slice(),
            _ => &[],
        }
    }

    /// How many steps the other side and this side's node have taken, with the other side's warnings.
    pub fn steps_for(&self, side: Side) -> u32 {
        let automatic = self.entries(side).filter(|it| it.by.is_pool());
        let is_news = |it: &&Entry| match it.event {
            Event::Seen | Event::OptOutUnchecked | Event::Booking(Booking::Reminded | Booking::Justified { .. }) => {
                false
            }
            Event::Booking(Booking::DoubleBooked(is_double)) => is_double && side == Side::Receiver,
            // The performing site finds these on its worklists, so they are no task for each of its doctors.
            Event::Booking(Booking::Told(..) | Booking::Attended) => side == Side::Sender,
            Event::Booking(Booking::Requested(_) | Booking::Confirmed(..) | Booking::Refused(..)) => {
                side == Side::Sender || self.letter().urgency == Urgency::Emergency
            }
            _ => true,
        };
        let steps = self.entries(side.other()).chain(automatic).filter(is_news).count() as u32;
        steps.saturating_add(self.listing(side.other()).warnings)
    }

    pub(super) fn has_news(&self, side: Side) -> bool {
        self.entries(side).map(|it| it.known).max().unwrap_or(0) < self.steps_for(side)
    }

    pub fn needs_attention(&self, side: Side) -> bool {
        self.has_news(side) || (side == Side::Receiver && self.state() == State::Waiting)
    }

    /// The names of the steps that a side's doctors can take.
    pub fn steps_open_to(&self, side: Side) -> Vec<&'static str> {
        let (is_receiver, is_open) = (side == Side::Receiver, self.is_open());
        let steps = [
            ("accept", is_receiver && is_open && self.held().is_none()),
            ("complete", is_receiver && matches!(self.state(), State::Accepted | State::Completed)),
            ("decline", is_receiver && is_open),
            ("cancel", !is_receiver && is_open),
            ("seen", self.has_news(side)),
        ];
        steps.into_iter().filter_map(|(name, is_open)| is_open.then_some(name)).collect()
    }

    /// The patient, for the audit trail.
    pub(crate) fn subject(&self) -> Concerning {
        let patients = Side::BOTH.into_iter().filter_map(|side| self.enclosure(side)).map(|it| &it.patient);
        let mut all = Vec::from_iter(patients.flat_map(|it| it.numbers.iter().chain([&it.id])).cloned());
        all.sort();
        all.dedup();
        Concerning::Identifiers(all)
    }
}

//! A booking's state, which is a fold over its referral's entries, and the indexes that follow from it.

use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_policy::Identifier;

use super::super::wire::{Event, Referral};
use super::super::{Side, State};
use super::wire::{Appointment, Booking, Cause, Request, Slot};
use crate::store::Ordered;

/// The position of a referral whose request is unanswered: after every day.
const UNANSWERED: u64 = 1 << 32;

/// The referrals that hold a slot, by site, device and day.
pub(crate) static BY_SLOT: Ordered<Referral> = Ordered {
    name: "slot",
    terms: |it| {
        let slot = it.held().map(|held| &held.request.slot);
        Vec::from_iter(slot.map(|slot| slot_term(&it.letter().to, &slot.device, slot.day)))
    },
    position: |_| 0,
};

/// The referrals with a booking, by performing site and the last day that was ever confirmed.
pub(crate) static BOOKED: Ordered<Referral> = Ordered {
    name: "booked",
    terms: |it| Vec::from_iter(it.booking_request().map(|_| it.letter().to.as_str().as_bytes().to_vec())),
    position: |it| {
        let days = it.booking_steps(Side::Receiver).filter_map(|(_, step)| match step {
            Booking::Confirmed(_, confirmed) => Some(day_number(confirmed.request.slot.day)),
            _ => None,
        });
        if it.unanswered().is_some() { UNANSWERED } else { days.max().unwrap_or(0) }
    },
};

pub(super) fn slot_term(site: &SiteId, device: &str, day: Day) -> Vec<u8> {
    encode(&(site, device, day))
}

/// Days since Thursday, 1 January 1970.
pub(super) fn day_number(day: Day) -> u64 {
    day.since(Day::at(0, 0)).unsigned_abs().into()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stage {
    Unbooked,
    Confirmed,
    /// The order stays, because images may still come.
    Lapsed,
    Missed,
    Attended,
}

#[non_exhaustive]
pub struct Status<'a> {
    pub stage: Stage,
    /// The last confirmed one, unless it was released.
    pub appointment: Option<&'a Appointment>,
    /// Why the last request was refused, or the slot was released.
    pub cause: Option<Cause>,
    /// Of the last confirmed slot, also after its release.
    pub is_reminded: bool,
}

impl Status<'_> {
    const fn unbooked(cause: Option<Cause>) -> Self {
        Self { stage: Stage::Unbooked, appointment: None, cause, is_reminded: false }
    }
}

impl Appointment {
    pub(super) fn overlaps(&self, other: &Slot, minutes: u16) -> bool {
        let own = &self.request.slot;
        own.minute < other.minute + minutes
            && other.minute < own.minute + self.minutes
            && (&own.device, own.day) == (&other.device, other.day)
    }
}

impl Referral {
    /// With their tags, oldest first.
    pub(super) fn booking_steps(&self, side: Side) -> impl DoubleEndedIterator<Item = (u64, &Booking)> {
        self.parts[side as usize].entries.iter().filter_map(|it| match &it.value.event {
            Event::Booking(step) => Some((it.tag, step)),
            _ => None,
        })
    }

    pub(super) fn requests(&self, side: Side) -> impl DoubleEndedIterator<Item = (u64, &Request)> {
        self.booking_steps(side).filter_map(|(tag, step)| match step {
            Booking::Requested(it) => Some((tag, it)),
            _ => None,
        })
    }

    /// The first request, which fixes the examination. `None` for a referral without a booking.
    pub fn booking_request(&self) -> Option<&Request> {
        Side::BOTH.into_iter().find_map(|side| self.requests(side).next()).map(|it| it.1)
    }

    /// A side's newest request and its tag, while it waits for the performing site's answer.
    pub fn unanswered(&self) -> Option<(Side, u64, &Request)> {
        Side::BOTH.into_iter().find_map(|side| {
            let (tag, request) = self.requests(side).next_back()?;
            let is_answered = self
                .booking_steps(Side::Receiver)
                .any(|(_, it)| matches!(it, Booking::Confirmed(to, _) | Booking::Refused(to, _) if *to == tag));
            (self.is_open() && !is_answered).then_some((side, tag, request))
        })
    }

    pub fn booking(&self) -> Status<'_> {
        self.entries(Side::Receiver).fold(Status::unbooked(None), |status, entry| match &entry.event {
            Event::Accepted { .. } => Status { is_reminded: status.is_reminded, ..Status::unbooked(None) },
            Event::Booking(Booking::Confirmed(_, it)) => {
                Status { stage: Stage::Confirmed, appointment: Some(&**it), cause: None, is_reminded: false }
            }
            Event::Booking(Booking::Refused(_, cause)) => Status { cause: Some(*cause), ..status },
            Event::Booking(Booking::Released(cause)) => {
                Status { is_reminded: status.is_reminded, ..Status::unbooked(Some(*cause)) }
            }
            Event::Booking(Booking::Lapsed) => Status { stage: Stage::Lapsed, cause: None, ..status },
            Event::Booking(Booking::Missed) => Status { stage: Stage::Missed, cause: None, ..status },
            Event::Booking(Booking::Attended) => Status { stage: Stage::Attended, cause: None, ..status },
            Event::Booking(Booking::Reminded) => Status { is_reminded: true, ..status },
            _ => status,
        })
    }

    /// Whether the performing site has also given the slot to one of its own patients.
    pub fn is_double_booked(&self) -> bool {
        let mut steps = self.booking_steps(Side::Receiver).map(|it| it.1);
        let last = steps.rfind(|it| matches!(it, Booking::Confirmed(..) | Booking::DoubleBooked(_)));
        matches!(last, Some(Booking::DoubleBooked(true))) && self.held().is_some()
    }

    /// The request that was last confirmed, even if its slot was released.
    pub fn last_confirmed(&self) -> Option<&Request> {
        self.booking_steps(Side::Receiver).rev().find_map(|(_, step)| match step {
            Booking::Confirmed(_, it) => Some(&it.request),
            _ => None,
        })
    }

    /// The ID under which the receiver has last registered a booked patient who has no resident ID number.
    pub(crate) fn booked_patient(&self) -> Option<&Identifier> {
        self.booking_steps(Side::Receiver).rev().find_map(|(_, step)| match step {
            Booking::Confirmed(_, it) => it.patient.as_ref(),
            _ => None,
        })
    }

    /// The appointment that occupies a slot and has an order.
    pub fn held(&self) -> Option<&Appointment> {
        let Status { stage, appointment, .. } = self.booking();
        appointment.filter(|_| self.state() == State::Accepted && matches!(stage, Stage::Confirmed | Stage::Lapsed))
    }

    /// The sender's first request goes with the letter, after the recognition check. Only the receiver repeats a scan.
    pub fn may_request_slot(&self, side: Side) -> bool {
        let may_move = self.booking_request().is_some() && self.booking().stage != Stage::Attended;
        self.is_open() && (side == Side::Receiver || may_move)
    }
}

//! A referral's booking steps, and the question for free slots. All are postcard: append variants only.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_consensus::wire::DecodeError;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{MESSAGE_BYTES_MAX, Topic};
use tessera_policy::Identifier;

pub(crate) const FREE_SLOTS: Topic = Topic(26);
pub(super) const DAY_MINUTES: u16 = 24 * 60;

/// Slots are ordered by device, and then by time. Times are in the federation's time zone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Slot {
    pub device: String,
    pub day: Day,
    /// Since midnight.
    pub minute: u16,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Request {
    /// A code of the examination catalogue.
    pub item: String,
    pub slot: Slot,
    /// The patient's mobile number for the reminder, or empty.
    pub phone: String,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Appointment {
    pub request: Request,
    pub minutes: u16,
    pub place: String,
    pub station_ae: String,
    pub preparation: String,
    pub accession: String,
    /// The performing site's new ID for a patient whom no resident ID number identifies.
    pub patient: Option<Identifier>,
}

/// Why a slot was refused or released.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Cause {
    Taken,
    /// It has passed, or is not in the timetable.
    NotOffered,
    /// The two hospitals' records of the patient disagree, or the sender's have changed.
    Identity,
    /// The performing site has cancelled the order, or has arranged or done the examination otherwise.
    Withdrawn,
}

/// Either site requests, the sender justifies, and the receiver writes the others. An answer names its request's tag.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Booking {
    Requested(Request),
    Confirmed(u64, Box<Appointment>),
    Refused(u64, Cause),
    Released(Cause),
    /// The day has passed without images.
    Lapsed,
    Missed,
    Attended,
    Reminded,
    /// The referrer has a reason for repeating a recognisable study.
    Justified {
        is_exempt: bool,
    },
    /// Replaces what was said about the study with this hash.
    Told([u8; 32], Vec<News>),
    /// Whether one of the performing site's own orders now has the slot too.
    DoubleBooked(bool),
}

/// What has come of a booked study, the most pressing first. The days are follow-ups' due dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum News {
    Critical,
    CriticalCorrected,
    /// What was said no longer holds, or is no longer kept up. The cause is not told.
    Retracted,
    Overdue(Day),
    Done(Day),
    Due(Day),
    Undated,
    Ended,
    Reported,
}

impl News {
    pub const fn due(self) -> Option<Day> {
        match self {
            Self::Overdue(day) | Self::Done(day) | Self::Due(day) => Some(day),
            _ => None,
        }
    }
}

/// Arithmetic on such a day cannot overflow.
fn is_plausible(day: Day) -> bool {
    (Day::at(0, 0)..Day::at(1 << 44, 0)).contains(&day)
}

pub(super) fn is_mobile(phone: &str) -> bool {
    phone.len() == 11 && phone.starts_with('1') && phone.bytes().all(|it| it.is_ascii_digit())
}

impl Request {
    fn is_valid(&self) -> bool {
        is_plausible(self.slot.day)
            && self.slot.minute < DAY_MINUTES
            && (self.phone.is_empty() || is_mobile(&self.phone))
    }
}

impl Booking {
    pub(crate) fn is_valid(&self, is_receivers: bool) -> bool {
        match self {
            Self::Requested(it) => it.is_valid(),
            Self::Confirmed(_, it) => is_receivers && it.request.is_valid() && it.minutes <= DAY_MINUTES,
            Self::Justified { .. } => !is_receivers,
            Self::Told(_, news) => is_receivers && news.iter().filter_map(|it| it.due()).all(is_plausible),
            _ => is_receivers,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct Question {
    pub item: String,
    pub day: Day,
}

impl Format for Question {
    const WHAT: &'static str = "question";
    const BYTES_MAX: usize = 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        if is_plausible(self.day) { Ok(()) } else { Self::invalid("day") }
    }
}

#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub struct FreeDevice {
    pub name: String,
    pub place: String,
    /// Minutes since midnight.
    pub starts: Vec<u16>,
}

/// One day's free slots for one examination.
#[derive(Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Offer {
    /// The codes of all examinations that the site lets others book.
    pub items: Vec<String>,
    pub devices: Vec<FreeDevice>,
    /// The site was restored, and confirms nothing until its partners have returned their bookings.
    pub is_paused: bool,
}

impl Format for Offer {
    const WHAT: &'static str = "offer";
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

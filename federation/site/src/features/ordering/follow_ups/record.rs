//! What is stored about one follow-up. The order of fields and variants is part of the disk format.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_clinical::follow_up::{ADVICE_MAX, Window};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{ConsentId, Identifier};

use crate::clock::year_of;
use crate::features::patients::patient_term;
use crate::features::persons::Awaited;
use crate::store::{Ordered, OwnStudy, Store, tables};
use crate::{DAY_MS, Result};

const REMINDER_DAYS: i32 = 7;
/// Follow-ups that are due within so many days of New Year renew before those whose windows have ended.
const ENDED_WAIT_DAYS: i32 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub enum List {
    Open,
    /// A doctor has to set the date.
    Undated,
    /// Performed and reported, which no doctor has acknowledged yet.
    Done,
    Closed,
}

/// Why an examination may have been missed, or a closure may no longer hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Lack {
    Unchecked,
    NoItem,
    Unlinked,
    InDoubt,
    /// The history has a gap, or a study that is not described, mapped or dated.
    Incomplete,
    /// The study that was found has the advised modality and region, but does not cover the items.
    OtherItem,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Reminder {
    Waiting,
    Sent,
    Failed(Day),
    /// The window ended first.
    Missed,
}

/// A study that covers or resembles the advised items, from the window's first day on.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Performed {
    pub site: SiteId,
    pub study: String,
    pub day: Day,
    pub is_late: bool,
    pub has_report: bool,
    /// It is sensitive, or the patient keeps it from the advising site.
    pub(super) is_private: bool,
}

/// The last search for the examination.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Check {
    pub found: Option<Performed>,
    pub lacks: BTreeSet<Lack>,
    pub identifiers: Vec<Identifier>,
    pub watched: Awaited,
    pub denials: Vec<ConsentId>,
    /// The next search is made once the replica is certified up to this time. An unchecked follow-up without
    /// one waits in [`KEY_QUEUE`].
    pub next: Option<UnixMillis>,
    pub failures: u32,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FollowUp {
    pub study: String,
    pub(super) slot: u8,
    /// A hash of the patient and the advice. A corrected report with the same advice keeps it.
    pub id: String,
    pub(super) site: SiteId,
    pub patient: Identifier,
    pub examined: Day,
    /// Empty if a person has to read the report.
    pub quote: String,
    pub window: Option<Window>,
    pub items: Vec<String>,
    pub(super) has_chosen_items: bool,
    /// A user name in lower case. If it is empty, all of the site's doctors are responsible.
    pub doctor: String,
    pub phone: String,
    pub reminder: Reminder,
    /// Why a doctor has ended it.
    pub ended: Option<String>,
    pub(super) is_acknowledged: bool,
    /// The site and the study that know of the advice.
    pub(super) exempted: Option<(SiteId, String)>,
    pub(super) check: Check,
}

impl FollowUp {
    pub(super) fn key(&self) -> (String, u8) {
        (self.study.clone(), self.slot)
    }

    pub(super) fn covering(&self) -> Option<&Performed> {
        self.check.found.as_ref().filter(|_| !self.check.lacks.contains(&Lack::OtherItem))
    }

    pub(super) fn is_fulfilled(&self) -> bool {
        self.covering().is_some_and(|it| it.has_report && !it.is_late)
    }

    pub fn list(&self) -> List {
        match (self.is_fulfilled(), self.window) {
            _ if self.ended.is_some() => List::Closed,
            (true, _) if self.is_acknowledged => List::Closed,
            (true, _) => List::Done,
            (false, Some(_)) => List::Open,
            (false, None) => List::Undated,
        }
    }

    pub(super) fn next_check(&self) -> Option<UnixMillis> {
        self.check.next.filter(|_| self.ended.is_none())
    }

    /// Whether its own site has fulfilled it. The catalogue tells of changes to that study, so it needs no new keys.
    pub(super) fn is_fulfilled_here(&self) -> bool {
        self.is_fulfilled() && self.covering().is_some_and(|found| found.site == self.site)
    }

    /// Whether other sites' examinations of that day would have been noticed.
    pub(crate) fn was_watched_on(&self, day: Day) -> bool {
        let year = year_of(UnixMillis(number_of(day) * DAY_MS));
        self.patient.defect().is_some() || self.check.watched.year() >= Some(year)
    }

    pub(super) fn waits_for_keys(&self) -> bool {
        self.check.next.is_none()
            && self.check.lacks.contains(&Lack::Unchecked)
            && self.window.is_some()
            && self.ended.is_none()
    }

    /// Open follow-ups go by their due dates, and fulfilled ones last.
    pub(super) fn queue_position(&self) -> u64 {
        const DONE: u64 = 1 << 32;
        const CLOSED: u64 = 2 << 32;
        let Some(window) = self.window else { return CLOSED };
        // After a failure it lacks more than a renewal, so the year that it is watched in may not be over.
        let old_year = self.check.watched.year().filter(|_| self.check.failures == 0);
        let new_year = old_year.and_then(|year| Day::new(i32::from(year) + 1, 1, 1));
        // One whose window has ended gets no reminder, and nothing in the new year can fulfil it.
        let needed_on = match new_year {
            Some(new_year) if window.until < new_year => new_year.plus(ENDED_WAIT_DAYS),
            _ => window.due,
        };
        match self.list() {
            List::Open | List::Undated => number_of(needed_on),
            List::Done => DONE + number_of(window.due),
            List::Closed => CLOSED + number_of(window.due),
        }
    }

    pub(super) fn reminder_day(&self) -> Option<Day> {
        let is_owed = matches!(self.reminder, Reminder::Waiting | Reminder::Failed(_)) && !self.phone.is_empty();
        self.window.filter(|_| is_owed && self.list() == List::Open).map(|it| it.from.max(it.due.plus(-REMINDER_DAYS)))
    }
}

/// Days since 1970.
pub(super) fn number_of(day: Day) -> u64 {
    u64::try_from(day.since(Day::at(0, 0))).unwrap_or(0)
}

/// Without a doctor, it is the whole site's list.
pub(super) fn list_term(site: &SiteId, list: List, doctor: Option<&str>) -> Vec<u8> {
    encode(&(site, list, doctor))
}

/// Open follow-ups are in the order of their due dates, and the others in the opposite one.
pub(super) static LISTS: Ordered<FollowUp> = Ordered {
    name: "lists",
    terms: |it| [None, Some(it.doctor.as_str())].map(|doctor| list_term(&it.site, it.list(), doctor)).to_vec(),
    position: |it| {
        let day = number_of(it.window.map_or(it.examined, |window| window.due));
        if it.list() == List::Open { day } else { !day }
    },
};

pub(super) static CHECKS: Ordered<FollowUp> = Ordered {
    name: "checks",
    terms: |it| Vec::from_iter(it.next_check().map(|_| Vec::new())),
    position: |it| it.next_check().map_or(0, |at| at.0),
};

/// The searches that wait for keys from the core, in order of need.
pub(super) static KEY_QUEUE: Ordered<FollowUp> = Ordered {
    name: "key-queue",
    terms: |follow_up| if follow_up.waits_for_keys() { vec![Vec::new()] } else { Vec::new() },
    position: FollowUp::queue_position,
};

/// Those of [`KEY_QUEUE`] whose patients are owed a reminder, by site and by the last day on which it can be sent.
pub(super) static QUEUED_REMINDERS: Ordered<FollowUp> = Ordered {
    name: "queued-reminders",
    terms: |follow_up| {
        let is_listed = follow_up.waits_for_keys() && follow_up.reminder_day().is_some();
        if is_listed { vec![encode(&follow_up.site)] } else { Vec::new() }
    },
    position: |follow_up| follow_up.window.map_or(0, |window| number_of(window.until)),
};

pub(super) static REMINDERS: Ordered<FollowUp> = Ordered {
    name: "reminders",
    terms: |it| Vec::from_iter(it.reminder_day().map(|_| encode(&it.site))),
    position: |it| it.reminder_day().map_or(0, number_of),
};

/// By the tags, denials, identifiers and studies on which the last search rests.
pub(super) static WATCHING: Ordered<FollowUp> = Ordered {
    name: "watching",
    terms: |it| {
        let mut terms = Vec::from_iter(it.check.watched.tags.iter().map(|tag| tag.to_key().to_vec()));
        terms.extend(it.check.denials.iter().map(|id| id.as_bytes().to_vec()));
        terms.extend(it.check.identifiers.iter().map(patient_term));
        terms.extend(it.check.found.iter().map(|found| found.study.as_bytes().to_vec()));
        terms.extend(it.exempted.iter().map(|(_, study)| study.as_bytes().to_vec()));
        terms
    },
    position: |_| 0,
};

fn keys_of(study: &str) -> Vec<(String, u8)> {
    (0..ADVICE_MAX).map(|slot| (study.to_owned(), slot)).collect()
}

pub(crate) fn of_study(store: &Store, study: &str) -> Result<Vec<FollowUp>> {
    keys_of(study).iter().filter_map(|key| FOLLOW_UPS.get(store, key).transpose()).collect()
}

tables! {
    /// Study UID and number: an examination that its report advises, and what became of it.
    pub(super) FOLLOW_UPS: Table<(String, u8), FollowUp> {
        number: 725, scope: Node, key: By(encoded), format: Frozen,
        indexes: [LISTS, CHECKS, KEY_QUEUE, QUEUED_REMINDERS, REMINDERS, WATCHING],
        owner: Study, restore: Awaited, correction: Follows, deletion: With(|study: &OwnStudy| keys_of(&study.0)),
    }
}

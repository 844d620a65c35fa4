//! Groups the self-declared looks by user and day, and forgets those that have found a reason.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_policy::Identifier;

use super::reasons::Standing;
use super::{ALERT_DAYS, Looks};
use crate::features::look_book::{Look, UserLooks};
use crate::{Caller, Result};

/// Of one user in a day. An honest user has a few: patients who left unexamined, or came only for advice.
pub(super) const UNUSUAL_PATIENTS: usize = 8;
/// Patients of one user's own registrations whose examinations are awaited at a time. Further ones count at once.
const AWAITED_MAX: usize = 20;

/// The patients whom a user looked at in one day without a reason.
pub struct UserDay {
    pub site: SiteId,
    pub user: String,
    pub day: Day,
    pub patients: Vec<Identifier>,
    /// They are unusually many, and became so recently.
    pub is_alerted: bool,
}

/// A look, and the day from which it is self-declared.
pub(super) type Declared<'a> = (&'a Look, Day);

pub(super) fn distinct_patients(looks: &[&Look]) -> Vec<Identifier> {
    let is_first = |position: usize| looks[..position].iter().all(|other| !other.is_of_same_patient(looks[position]));
    (0..looks.len()).filter(|position| is_first(*position)).map(|position| looks[position].patient.clone()).collect()
}

/// A full disk must not hide the list. The next reading deletes again.
fn unless_disk_full(deleted: Result<()>) -> Result<()> {
    deleted.or_else(|error| if error.is_disk_full() { Ok(()) } else { Err(error) })
}

impl Looks {
    pub(super) fn user_days(&self, caller: &Caller) -> Result<Vec<UserDay>> {
        let mut rows = Vec::new();
        for own in self.book.of_all_users()?.iter().filter(|own| caller.may_see(own.site.as_str())) {
            rows.extend(self.rows(own, self.settle(own)?));
        }
        unless_disk_full(self.book.delete_old_attendances())?;
        rows.sort_by_key(|row| (Reverse(row.day), Reverse(row.patients.len()), row.user.clone()));
        Ok(rows)
    }

    /// Forgets the looks that have a reason or have expired, and returns the self-declared ones, oldest first.
    pub(super) fn settle<'a>(&self, own: &'a UserLooks) -> Result<Vec<Declared<'a>>> {
        let Judged { declared, settled } = self.judge(own)?;
        unless_disk_full(self.book.remove(&own.site, &own.user, &settled))?;
        Ok(declared)
    }

    fn judge<'a>(&self, own: &'a UserLooks) -> Result<Judged<'a>> {
        let looker = self.looker(&own.site, &own.user);
        let mut judged = Judged::default();
        let mut awaited = Vec::<&Look>::new();
        for look in &own.looks {
            if self.book.has_expired(look) {
                judged.settled.push(look.clone());
                continue;
            }
            match self.standing(&looker, look)? {
                Standing::Supported => judged.settled.push(look.clone()),
                Standing::SelfDeclared(since) => judged.declared.push((look, since)),
                Standing::Awaited if awaited.iter().any(|other| other.is_of_same_patient(look)) => {}
                Standing::Awaited if awaited.len() < AWAITED_MAX => awaited.push(look),
                Standing::Awaited => judged.declared.push((look, self.day_of(look.at))),
            }
        }
        Ok(judged)
    }

    fn rows(&self, own: &UserLooks, declared: Vec<Declared<'_>>) -> Vec<UserDay> {
        let mut by_day = BTreeMap::<Day, Vec<Declared<'_>>>::new();
        for (look, since) in declared {
            by_day.entry(self.day_of(look.at)).or_default().push((look, since));
        }
        let today = self.today();
        let row = |(day, declared): (Day, Vec<Declared<'_>>)| {
            let patients = distinct_patients(&Vec::from_iter(declared.iter().map(|(look, _)| *look)));
            let is_recent = declared.iter().any(|(_, since)| today.since(*since) <= ALERT_DAYS);
            let is_alerted = is_recent && patients.len() >= UNUSUAL_PATIENTS;
            UserDay { site: own.site.clone(), user: own.user.clone(), day, patients, is_alerted }
        };
        by_day.into_iter().map(row).collect()
    }
}

/// A user's looks, apart from those whose examination is awaited.
#[derive(Default)]
struct Judged<'a> {
    declared: Vec<Declared<'a>>,
    /// They have a reason, or have expired.
    settled: Vec<Look>,
}

//! Makes the lookups that are due. One that fails is retried with backoff, and holds up no other.
//!
//! Times are compared with the newest certificate, so a node that is cut off makes no attempt and needs no timer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tessera_clinical::Day;
use tessera_consensus::UnixMillis;

use super::Examinations;
use super::record::{DUE, EXAMINATIONS, Examination, Lookup, Question};
use crate::clock::year_of;
use crate::features::audit::{Action, Event};
use crate::features::persons::Awaited;
use crate::features::recognition::{Existed, PastOrder};
use crate::retry::{Round, retry_on_error};
use crate::store::Cursor;
use crate::text::Message;
use crate::{Caller, DAY_MS, Result};

/// Lookups before the change feed has its turn again.
const PAGE: usize = 64;
const RETRY_MS_MIN: u64 = 2_000;
/// The longest pause is a little over an hour.
const DOUBLINGS_MAX: u32 = 11;

/// As long after New Year as the examination was before it, so that renewals take keys no faster than examinations did.
fn renewal_of(examined: UnixMillis, now: UnixMillis) -> Option<UnixMillis> {
    let days = Day::new(i32::from(year_of(examined)) + 1, 1, 1)?.since(Day::at(0, 0));
    let new_year = UnixMillis(u64::try_from(days).ok()? * DAY_MS);
    (now < new_year).then(|| new_year.plus_ms(DAY_MS + new_year.since(examined)))
}

impl Examinations {
    /// The certified time, if a lookup may be due by then.
    pub(super) fn due_by(&self) -> Option<UnixMillis> {
        let certified = self.ledger.certified_at().filter(|_| self.ledger.progress().caught_up);
        certified.filter(|it| self.next_due_ms.load(Ordering::SeqCst) < it.0)
    }

    /// Starts at the lower bound, so that it does not pass the deletion marks of all earlier lookups.
    fn waiting(&self) -> Result<Vec<Examination>> {
        let after = self.next_due_ms.load(Ordering::SeqCst).checked_sub(1).map(|it| Cursor::new(it, u64::MAX));
        let first = EXAMINATIONS.ordered(&self.store, &DUE, vec![Vec::new()], after)?.take(PAGE);
        let first = first.map(|found| found.map(|it| it.1)).collect::<Result<Vec<_>>>()?;
        self.next_due_ms.store(first.first().and_then(Examination::due).map_or(u64::MAX, |it| it.0), Ordering::SeqCst);
        Ok(first)
    }

    pub(super) async fn look_up_due(self: &Arc<Self>) -> Result<Round> {
        let Some(now) = self.due_by() else { return Ok(Round::Done) };
        let mut round = Round::Done;
        for stored in self.offload(Self::waiting).await?.into_iter().filter(|it| it.due() < Some(now)) {
            round = round.and(retry_on_error(self.attempt(stored, now).await, "a check")?);
        }
        Ok(round)
    }

    async fn attempt(self: &Arc<Self>, stored: Examination, now: UnixMillis) -> Result<()> {
        let Some(last) = stored.lookup.clone() else { return Ok(()) };
        let answered = self.answer(&stored, &last).await.or_else(|it| retry_on_error(Err(it), "a check").map(|_| None));
        let retry = now.plus_ms(RETRY_MS_MIN << last.failures.min(DOUBLINGS_MAX));
        let renewal = renewal_of(stored.at, now);
        let next = match answered? {
            Some((answer, watched)) => {
                Lookup { answer: Some(answer), watched, due: None, failures: 0, renewal, ..last }
            }
            None if last.due.is_none() => Lookup { renewal: Some(now.plus_ms(DAY_MS)), ..last },
            None => Lookup { due: Some(retry), failures: last.failures.saturating_add(1), ..last },
        };
        let known = Examination { lookup: Some(next), ..stored.clone() };
        self.offload(move |this| this.update_from(&stored.study, Some(&stored), Some(known))).await
    }

    /// `None` while some of the patient's keys or records are unavailable.
    async fn answer(&self, examination: &Examination, last: &Lookup) -> Result<Option<(Existed, Awaited)>> {
        let (site, study) = (examination.group.site.clone(), examination.study.clone());
        let (Question { patient, items, day, before, .. }, node) =
            (last.question.clone(), Caller::anonymous(site.clone()));
        let (persons, watched) = (&self.checks.persons, Awaited::from_now(&self.ledger));
        if !self.ledger.has_protocol_2()? {
            return Ok(Some((Existed::Unknown, watched)));
        }
        let person = persons.look_up_in_background(&node, &patient).await?;
        // A renewal keeps the answer unless something was written, so that today's catalogue does not judge the past.
        if let Some(answer) = last.answer.clone().filter(|_| last.due.is_none() && person.gaps.is_empty()) {
            let mut extended = last.watched.clone();
            extended.add_corrections(&self.ledger, &person, &BTreeSet::new())?;
            if !extended.has_changed(&self.ledger)? {
                return Ok(Some((answer, extended)));
            }
        }
        let (identifiers, order) = (person.identifiers.clone(), PastOrder { site, study, items, day, before });
        let answered = self.checks.check_in_hindsight(order, person, watched).await?;
        // The record precedes the answer's write, so no answer outlasts a crash without it.
        if answered.as_ref().is_some_and(|it| Some(&it.0) != last.answer.as_ref()) {
            let event = Event { study: Some(examination.study.clone()), ..Event::by(&node, Action::RepeatLookup) };
            persons.log.submit_event(&node, (event, Message::default()), identifiers)?;
        }
        Ok(answered)
    }
}

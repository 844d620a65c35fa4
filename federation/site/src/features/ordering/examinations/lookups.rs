//! Makes the lookups that are due. One that fails is retried with backoff, and holds up no other.
//!
//! Times are compared with the newest certificate, so a node that is cut off makes no attempt and needs no timer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tessera_clinical::Day;
use tessera_consensus::UnixMillis;

use super::Examinations;
use super::record::{Counted, DUE, EXAMINATIONS, Examination, Lookup, Prior, Question};
use super::studies::Attempted;
use crate::clock::year_of;
use crate::features::audit::{Action, Event};
use crate::features::persons::Awaited;
use crate::features::recognition::{Existed, Hindsight, PastOrder};
use crate::patient_keys::Need;
use crate::retry::{Round, retry_on_error};
use crate::store::Cursor;
use crate::text::Message;
use crate::{Caller, DAY_MS, Result};

/// Lookups before the change feed has its turn again.
const PAGE: usize = 64;
const RETRY_MS_MIN: u64 = 2_000;
/// The longest pause is a little over an hour.
const DOUBLINGS_MAX: u32 = 11;

struct Answer {
    existed: Existed,
    watched: Awaited,
    /// `None` if they are those of the last answer.
    priors: Option<Vec<Prior>>,
}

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
            round = round.and(retry_on_error(self.attempt(stored.study, now).await, "a check")?);
        }
        Ok(round)
    }

    async fn attempt(self: &Arc<Self>, uid: String, now: UnixMillis) -> Result<()> {
        // An earlier attempt of this round may have changed the record.
        let Some(stored) = Counted::get(&self.store, &uid)? else { return Ok(()) };
        let is_due = stored.examination.due().is_some_and(|due| due < now);
        let Some(last) = stored.examination.lookup.clone().filter(|_| is_due) else { return Ok(()) };
        let answered = self.answer(&stored, &last).await.or_else(|it| retry_on_error(Err(it), "a check").map(|_| None));
        let retry = now.plus_ms(RETRY_MS_MIN << last.failures.min(DOUBLINGS_MAX));
        let renewal = renewal_of(stored.examination.at, now);
        let mut priors = None;
        let lookup = match answered? {
            Some(answer) => {
                priors = answer.priors;
                Lookup {
                    answer: Some(answer.existed),
                    watched: answer.watched,
                    due: None,
                    failures: 0,
                    renewal,
                    ..last
                }
            }
            None if last.due.is_none() => Lookup { renewal: Some(now.plus_ms(DAY_MS)), ..last },
            None => Lookup { due: Some(retry), failures: last.failures.saturating_add(1), ..last },
        };
        self.offload(move |this| this.update_study(&uid, Some(Attempted { lookup, priors }))).await
    }

    /// `None` while some of the patient's keys or records are unavailable.
    async fn answer(&self, stored: &Counted, last: &Lookup) -> Result<Option<Answer>> {
        let examination = &stored.examination;
        let (site, study) = (examination.group.site.clone(), examination.study.clone());
        let (Question { patient, items, day, before, .. }, node) =
            (last.question.clone(), Caller::anonymous(site.clone()));
        let (persons, watched) = (&self.checks.persons, Awaited::from_now(&self.ledger));
        if !self.ledger.has_protocol_2()? {
            return Ok(Some(Answer { existed: Existed::Unknown, watched, priors: None }));
        }
        let need = if last.due.is_some() { Need::Backfill } else { Need::Correction };
        let person = persons.look_up_in_background(&node, &patient, need).await?;
        // A renewal keeps the answer unless something was written, so that today's catalogue does not judge the past.
        if let Some(answer) = last.answer.clone().filter(|_| last.due.is_none() && person.gaps.is_empty()) {
            let mut extended = last.watched.clone();
            extended.add_corrections(&self.ledger, &person, &BTreeSet::new())?;
            if !extended.has_changed(&self.ledger)? {
                return Ok(Some(Answer { existed: answer, watched: extended, priors: None }));
            }
        }
        let (identifiers, order) = (person.identifiers.clone(), PastOrder { site, study, items, day, before });
        let answered = self.checks.check_in_hindsight(order, person, watched).await?;
        let Some(Hindsight { existed, offers, watched }) = answered else { return Ok(None) };
        // The record precedes the answer's write, so no answer outlasts a crash without it.
        if Some(&existed) != last.answer.as_ref() {
            let event = Event { study: Some(examination.study.clone()), ..Event::by(&node, Action::RepeatLookup) };
            persons.log.submit_event(&node, (event, Message::default()), identifiers)?;
        }
        let priors = self.priors_from(offers, &examination.group.site, before, stored.priors())?;
        Ok(Some(Answer { existed, watched, priors: Some(priors) }))
    }
}

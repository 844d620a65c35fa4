//! The performing site's worker: it answers requests, keeps the orders in line, and reports what became of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use tessera_clinical::Day;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::super::steps::DAYS_AHEAD_MAX;
use super::super::wire::Referral;
use super::super::{REFERRALS, Side, State};
use super::wire::{Appointment, Booking, Cause, Request, Slot};
use super::{Appointments, REQUESTS_MAX, Stage};
use crate::features::consultation::MINUTE_MS;
use crate::features::orders::{BOOKING_USER, Placement, Referred, Visit};
use crate::retry::{Round, retry_on_error, run_checks};
use crate::{Caller, DAY_MS, Result, lock};

/// An order outlasts its day by a week.
const WATCHED_DAYS: i32 = 8;
/// A referral must fit into a message. Beyond this many entries, its warning of a double booking stays.
const CLEARED_ENTRIES_MAX: usize = 100;

#[derive(Default)]
pub(crate) struct Progress {
    /// The bookings at this node's sites that have changed since they were last settled.
    pub changed: Mutex<BTreeSet<ConsultationId>>,
    /// The monotonic time of the last sweep, unless that found nothing.
    swept: Mutex<Option<UnixMillis>>,
    /// Held from reading a referral until its order agrees with it.
    settling: futures::lock::Mutex<()>,
}

fn referred(referral: &Referral) -> Referred<'_> {
    let (letter, patient) = (referral.letter(), &referral.letter().enclosure.patient);
    Referred {
        desk: Caller { is_confined: true, ..Caller::operator(letter.to.clone(), BOOKING_USER, Role::Service) },
        number: letter.id.to_string(),
        identifiers: patient.numbers.iter().chain([&patient.id]).collect(),
        details: &patient.details,
        urgency: letter.urgency,
        history: &letter.reason,
        has_lost_study: referral.withdrawn(Side::Sender) > 0,
        physician: &letter.by.name,
        phone: &letter.phone,
        has_result: referral.state() == State::Completed,
    }
}

fn visit(it: &Appointment) -> Visit<'_> {
    let Request { item, slot, phone } = &it.request;
    let (accession, station_ae) = (it.accession.as_str(), it.station_ae.as_str());
    Visit { accession, item, day: slot.day, minute: slot.minute, station_ae, patient_phone: phone }
}

/// The step that begins or ends the warning of a double booking. An own order is taken to last one slot.
fn double_booking(referral: &Referral, ordered: &BTreeMap<String, Vec<u16>>, now: (Day, u16)) -> Option<Booking> {
    let held = referral.held()?;
    let (slot, mut others) = (&held.request.slot, ordered.get(&held.accession).into_iter().flatten());
    let is_double =
        (slot.day, slot.minute + held.minutes) > now && others.any(|it| it.abs_diff(slot.minute) < held.minutes);
    let may_change = is_double || referral.entries(Side::Receiver).count() < CLEARED_ENTRIES_MAX;
    (may_change && is_double != referral.is_double_booked()).then_some(Booking::DoubleBooked(is_double))
}

impl Appointments {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        run_checks(&*self.referrals.runtime, |_| vec![self.referrals.changed.listen()], || self.settle_due()).await
    }

    /// Whether a partner may hold an appointment that this node has lost in a restore.
    pub fn is_paused(&self, site: &SiteId) -> Result<bool> {
        let (referrals, horizon_ms) = (&self.referrals, (DAYS_AHEAD_MAX as u64 + 1) * DAY_MS);
        if referrals.cases.store.restored().is_none_or(|it| referrals.clock.lower_bound().since(it.at) > horizon_ms) {
            return Ok(false);
        }
        let Some(awaited) = referrals.cases.messages.awaited()?.filter(|it| it.has_asked_all) else { return Ok(true) };
        if awaited.open.is_empty() {
            return Ok(false);
        }
        let partners = referrals.experts.partners(site)?;
        Ok(awaited.open.iter().any(|(own, other)| own == site && partners.contains(other)))
    }

    /// Settles the changed bookings, and all current ones once a minute. Returns whether there are any.
    pub(crate) async fn settle_due(self: &Arc<Self>) -> Result<bool> {
        if REFERRALS.is_empty(&self.referrals.cases.store)? {
            return Ok(false);
        }
        let (progress, now) = (&self.referrals.bookings, self.referrals.runtime.monotonic());
        let (swept, mut due) = (*lock(&progress.swept), BTreeMap::new());
        if swept.is_none_or(|at| now.since(at) >= MINUTE_MS) {
            let this = self.clone();
            due = self.referrals.runtime.offload(move || this.sweep()).await?;
            *lock(&progress.swept) = (!due.is_empty()).then_some(now);
        }
        let changed = std::mem::take(&mut *lock(&progress.changed));
        for id in changed {
            due.entry(id).or_insert(false);
        }
        for (id, may_clash) in &due {
            if retry_on_error(self.settle(id, *may_clash).await, "referrals")? == Round::Retry {
                lock(&progress.changed).insert(*id);
            }
        }
        Ok(!due.is_empty() || lock(&progress.swept).is_some())
    }

    /// The current bookings, and whether each overlaps another. Only a former partner can bring that about, by returning
    /// a lost appointment late. It also marks those whose slot an own order has taken since.
    fn sweep(&self) -> Result<BTreeMap<ConsultationId, bool>> {
        let (mut all, now) = (BTreeMap::new(), self.local_now()?);
        for site in self.referrals.cases.config.site_ids() {
            let (ordered, mut news) = (self.reception.orders.appointed_beside_referred(&site)?, Vec::new());
            let mut held = Vec::<(Appointment, UnixMillis, ConsultationId)>::new();
            self.for_each_booked(&site, now.0.plus(-WATCHED_DAYS), |referral| {
                all.insert(referral.id(), false);
                news.extend(double_booking(referral, &ordered, now).map(|step| (referral.clone(), step)));
                held.extend(referral.held().map(|it| (it.clone(), referral.letter().at, referral.id())));
            })?;
            news.into_iter().try_for_each(|(referral, step)| self.append_if_unchanged(referral, step))?;
            held.sort_by_cached_key(|it| (it.0.request.slot.clone(), it.1));
            let clashes = held.windows(2).filter(|it| it[0].0.overlaps(&it[1].0.request.slot, it[1].0.minutes));
            all.extend(clashes.map(|it| (it[1].2, true)));
        }
        Ok(all)
    }

    fn append_if_unchanged(&self, mut referral: Referral, step: Booking) -> Result<()> {
        let (cases, site) = (&self.referrals.cases, &referral.letter().to);
        if self.is_paused(site)? || cases.store.is_moving(&cases.ledger, site)? {
            return Ok(());
        }
        let _updating = lock(&self.referrals.updating);
        if cases.book.referral(&referral.id())?.as_ref() == Some(&referral) {
            self.referrals.append(&mut referral, Side::Receiver, None, step);
            self.referrals.commit(Batch::new(), &referral)?;
        }
        Ok(())
    }

    pub(super) async fn settle(&self, id: &ConsultationId, may_clash: bool) -> Result<()> {
        let (cases, _settling) = (&self.referrals.cases, self.referrals.bookings.settling.lock().await);
        let Some(mut referral) = cases.book.referral(id)? else { return Ok(()) };
        let site = referral.letter().to.clone();
        if !cases.config.is_own(&site) || cases.store.is_moving(&cases.ledger, &site)? {
            return Ok(());
        }
        loop {
            let wanted = referral.held().map(visit);
            let placement = self.reception.place(&referred(&referral), wanted).await?;
            if self.is_paused(&site)? {
                lock(&self.referrals.bookings.changed).extend(referral.unanswered().map(|_| *id));
                return Ok(());
            }
            let _updating = lock(&self.referrals.updating);
            // A change in the meantime has made the referral due again.
            if cases.book.referral(id)?.as_ref() != Some(&referral) {
                return Ok(());
            }
            let step = match (self.outcome(&referral, placement, may_clash)?, referral.unanswered()) {
                (Some(step), _) => step,
                (None, Some((side, tag, request))) => self.decide(&referral, side, tag, request)?,
                (None, None) => return Ok(()),
            };
            self.referrals.append(&mut referral, Side::Receiver, None, step);
            let mut batch = Batch::new();
            cases.store.mark_awaited(&mut batch);
            self.referrals.commit(batch, &referral)?;
        }
    }

    fn is_taken(&self, referral: &Referral, slot: &Slot, minutes: u16) -> Result<bool> {
        let taken = self.taken(&referral.letter().to, &slot.device, slot.day)?;
        Ok(taken.iter().any(|(id, it)| *id != referral.id() && it.overlaps(slot, minutes)))
    }

    /// What has become of the appointment, if that is news.
    fn outcome(&self, referral: &Referral, placement: Placement, may_clash: bool) -> Result<Option<Booking>> {
        let Some(held) = referral.held() else { return Ok(None) };
        let (slot, settings) = (&held.request.slot, self.referrals.standards.settings()?);
        let is_past = slot.day < settings.value.day_at(self.referrals.clock.lower_bound().0);
        Ok(match placement {
            Placement::Performed => Some(Booking::Attended),
            Placement::Cancelled => Some(Booking::Released(Cause::Withdrawn)),
            Placement::Disputed => Some(Booking::Released(Cause::Identity)),
            _ if referral.listing(Side::Sender).is_in_doubt => Some(Booking::Released(Cause::Identity)),
            _ if is_past => (referral.booking().stage == Stage::Confirmed).then_some(Booking::Lapsed),
            _ if may_clash && self.is_taken(referral, slot, held.minutes)? => Some(Booking::Released(Cause::Taken)),
            _ => None,
        })
    }

    /// Answers a request. Hold the referrals' lock.
    fn decide(&self, referral: &Referral, side: Side, tag: u64, request: &Request) -> Result<Booking> {
        let (letter, Request { item, slot, .. }) = (referral.letter(), request);
        if !referral.may_request_slot(side) || referral.requests(side).count() > REQUESTS_MAX {
            return Ok(Booking::Refused(tag, Cause::Withdrawn));
        }
        let (timetable, now) = (self.timetable(&letter.to)?, self.local_now()?);
        let may_book = self.referrals.standards.catalogue()?.value.item(item).is_some()
            && (side == Side::Receiver || self.referrals.experts.partners(&letter.to)?.contains(&letter.by.site));
        let device = timetable.device(&slot.device).filter(|it| may_book && it.items.contains(item));
        let Some(device) = device.filter(|it| it.starts(slot.day, now).contains(&slot.minute)) else {
            return Ok(Booking::Refused(tag, Cause::NotOffered));
        };
        let is_ordered = self.without_ordered(&letter.to, device, slot.day, vec![slot.minute])?.is_empty();
        if is_ordered || self.is_taken(referral, slot, device.minutes)? {
            return Ok(Booking::Refused(tag, Cause::Taken));
        }
        let numbers = match referral.held().filter(|it| it.request.item == *item) {
            _ if referral.listing(Side::Sender).is_in_doubt => None,
            Some(moved) => Some((moved.accession.clone(), moved.patient.clone())),
            None => self.reception.admit(&referred(referral))?,
        };
        let Some((accession, patient)) = numbers else { return Ok(Booking::Refused(tag, Cause::Identity)) };
        let appointment = Appointment {
            request: request.clone(),
            minutes: device.minutes,
            place: device.place.clone(),
            station_ae: device.station_ae.clone(),
            preparation: timetable.preparation(item),
            accession,
            patient,
        };
        Ok(Booking::Confirmed(tag, Box::new(appointment)))
    }
}

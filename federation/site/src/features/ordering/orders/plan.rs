//! Decides which scheduled steps a request means and what it does to them, by the time at which it was sent.
//!
//! In doubt, the worklist gets a step too many rather than one too few.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_clinical::Day;
use tessera_clinical::mapping::{Doubt, Mapping};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::Identifier;
use tessera_policy::internal::is_placeholder_number;
use tessera_storage::engine::Batch;

use super::order::ID_CHARS_MAX;
use super::service::is_open;
use super::studies::narrow;
use super::{Order, OrderChange, OrderDetails, OrderError, OrderRequest, OrderState, Orders, Step, Unapplied};
use crate::features::work_items::OrderId;
use crate::store::tables;
use crate::{Caller, DAY_MS, REMOVED, Result};

/// An order lasts this long after its scheduled day, or after its last change if that is later.
pub(super) const LIFETIME_DAYS: u64 = 7;
const SCHEDULED_DAYS_MAX: i32 = 366;

tables! {
    /// Order: its program's time of the last message that placed it.
    ORDER_PLACINGS: Table<OrderId, String> {
        number: Prefix::OrderPlacings, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Impersonal, deletion: With(|order: &Order| [order.id]),
    }
}

/// What the requests of one message have done so far.
#[derive(Default)]
pub(super) struct Plan {
    pub changed: Vec<Order>,
    pub batch: Batch,
    /// A second request of the same kind means another step than the first.
    pub taken: Vec<(OrderId, OrderChange)>,
    /// Procedures that a change only seemed to replace. They are placed again after the message.
    pub reinstated: Vec<OrderRequest>,
}

fn short_id(id: OrderId) -> String {
    hex::encode_upper(id).chars().take(ID_CHARS_MAX).collect()
}

/// From a random UUID: version 4, variant 1.
pub(super) fn study_uid(id: OrderId) -> String {
    let uuid = (u128::from_be_bytes(id) & !((0xf << 76) | (0x3 << 62))) | (0x4 << 76) | (0x2 << 62);
    format!("2.25.{uuid}")
}

/// An order's details without the numbers that the node chose, or a placeholder for its accession number.
pub(super) fn stated(order: &Order) -> OrderDetails {
    let (mut details, made) = (order.details.clone(), short_id(order.id));
    let is_chosen = [&made, &details.placer_number, &details.filler_number].contains(&&details.accession);
    if is_chosen || is_placeholder_number(&details.accession) {
        details.accession.clear();
    }
    for id in [&mut details.requested_procedure_id, &mut details.step_id] {
        if *id == made {
            id.clear();
        }
    }
    details
}

pub(super) fn differ(one: &str, other: &str) -> bool {
    one != other && [one, other].iter().all(|it| !["", REMOVED].contains(it))
}

pub(super) fn is_other_step(order: &Order, details: &OrderDetails) -> bool {
    let own = stated(order);
    differ(&own.step_id, &details.step_id) || differ(&own.requested_procedure_id, &details.requested_procedure_id)
}

pub(super) fn is_other_side(order: &Order, details: &OrderDetails) -> bool {
    let sides = [&order.details, details].map(|it| {
        let text = it.procedure_text.to_lowercase();
        (text.contains('左') || text.contains("left"), text.contains('右') || text.contains("right"))
    });
    sides.contains(&(true, false)) && sides.contains(&(false, true))
}

/// Only the times of one program are compared.
fn is_older(program: &Caller, request: &OrderRequest, order: &Order) -> bool {
    program.user == order.placed_by && !request.sent.is_empty() && request.sent < order.changed
}

fn is_closed_by(tombstone: &Order, details: &OrderDetails) -> bool {
    ["", details.procedure()].contains(&tombstone.details.procedure())
        && !is_other_step(tombstone, details)
        && !is_other_side(tombstone, details)
}

/// Those of an order's steps that a request means. `all` are the requests of its message.
fn select(
    mut steps: Vec<Order>,
    program: &Caller,
    request: &OrderRequest,
    all: &[OrderRequest],
    plan: &Plan,
) -> Vec<Order> {
    let (details, change) = (&request.details, request.change);
    let siblings = Vec::from_iter(all.iter().filter(|it| it.details.is_same_order(details)));
    // A change of an order's only procedure may replace that procedure.
    let is_only = siblings.len() == 1 && steps.len() == 1;
    let may_replace = is_only && change == OrderChange::Change;
    steps.retain(|it| !is_other_step(it, details) && (may_replace || !is_other_side(it, details)));
    if change != OrderChange::New && (is_only || details.procedure().is_empty()) {
        return steps;
    }
    steps.retain(|it| {
        let own = stated(it);
        let is_unlike =
            differ(&own.procedure_text, &details.procedure_text) || differ(&own.accession, &details.accession);
        let is_further = change == OrderChange::New && it.placed_by == program.user && is_unlike;
        // A step is listed once for each of its protocols.
        let is_repeated =
            it.details.step_id == details.step_id && !is_unlike && !differ(&own.modality, &details.modality);
        own.procedure() == details.procedure() && !is_further && (is_repeated || !plan.taken.contains(&(it.id, change)))
    });
    narrow(&mut steps, |it| it.details.step_id == details.step_id);
    narrow(&mut steps, |it| it.study_uid == request.study_uid);
    narrow(&mut steps, |it| it.details.accession == details.accession);
    narrow(&mut steps, |it| it.details.procedure_text == details.procedure_text);
    narrow(&mut steps, |it| it.details.modality == details.modality);
    narrow(&mut steps, |it| !details.station_ae.is_empty() && it.details.station_ae == details.station_ae);
    let twins = siblings.iter().filter(|it| it.change == change && it.details.procedure() == details.procedure());
    if change == OrderChange::New || twins.count() > 1 {
        steps.truncate(1);
    }
    steps
}

impl Orders {
    /// The steps and tombstones under a request's numbers.
    fn known(&self, site: &SiteId, details: &OrderDetails, patient: &Identifier, plan: &Plan) -> Result<Vec<Order>> {
        let (aliases, stored) = (self.input.aliases(patient)?, self.book.with_numbers(details.numbers()));
        let stored = stored.iter().map(Arc::as_ref).filter(|it| plan.changed.iter().all(|newer| newer.id != it.id));
        let issuers = &self.input.identities.issuers;
        let is_same = |it: &&Order| {
            it.site == *site && it.details.is_same_order(details) && !issuers.are_apart(&it.patient, patient)
        };
        let (own, foreign): (Vec<Order>, Vec<Order>) =
            stored.chain(plan.changed.iter()).filter(is_same).cloned().partition(|it| aliases.contains(&it.patient));
        if foreign.iter().any(is_open) { Err(OrderError::OtherPatient.into()) } else { Ok(own) }
    }

    /// Adds to the plan what one of a message's requests does.
    pub(super) fn plan(
        &self,
        program: &Caller,
        request: &OrderRequest,
        all: &[OrderRequest],
        plan: &mut Plan,
    ) -> Result<Option<Unapplied>> {
        let (details, change) = (&request.details, request.change);
        let patient = self.input.local_patient(&program.site, &details.patient.issuer, &details.patient.patient_id)?;
        let (mut tombstones, steps): (Vec<Order>, Vec<Order>) =
            self.known(&program.site, details, &patient, plan)?.into_iter().partition(Order::is_tombstone);
        let early = Vec::from_iter(tombstones.iter().filter(|it| it.is_early_change()).cloned());
        tombstones.retain(|it| !it.is_early_change() && is_older(program, request, it) && is_closed_by(it, details));
        let mut meant = select(steps.clone(), program, request, all, plan);
        if let Some(changed) = self.overtaking(program, request, all, &steps, plan)?.filter(|_| meant.is_empty()) {
            meant.push(changed);
        }
        let (is_unknown, is_whole_order) = (meant.is_empty(), details.procedure().is_empty());
        match change {
            OrderChange::Cancel | OrderChange::Complete if is_unknown || is_whole_order => {
                plan.changed.push(self.tombstone(program, request, patient.clone())?);
            }
            OrderChange::Change if is_whole_order && is_unknown => {
                self.keep_early(request, self.tombstone(program, request, patient.clone())?, plan)?;
            }
            _ if is_unknown => meant.push(self.new_order(program, request, patient.clone())?),
            _ => {}
        }
        let (mut unapplied, is_several) = (meant.is_empty().then_some(Unapplied::Unknown), meant.len() > 1);
        for before in meant {
            plan.taken.push((before.id, change));
            if before.placed_by == program.user && !is_several {
                self.note_change(request, &before, is_unknown, &mut plan.batch)?;
            }
            let Some(mut order) = self.applied(program, request, before.clone(), &patient, &mut plan.batch)? else {
                unapplied = Some(Unapplied::Outdated);
                continue;
            };
            order.changed = request.sent.clone().max(before.changed);
            if is_several {
                // It tells the steps apart.
                order.details.procedure_text = before.details.procedure_text;
            }
            if is_unknown {
                order = self.with_early(program, request, order, &early, &mut plan.batch)?;
            }
            if is_unknown && let Some(tombstone) = tombstones.iter().max_by_key(|it| it.changed.clone()) {
                order = Order { changed: tombstone.changed.clone(), ..self.closed(order, tombstone.state) };
                unapplied = Some(Unapplied::Outdated);
            }
            plan.changed.retain(|it| it.id != order.id);
            plan.changed.push(order);
        }
        Ok(unapplied)
    }

    /// One step after a request, or `None` if the request is outdated.
    pub(super) fn applied(
        &self,
        program: &Caller,
        request: &OrderRequest,
        order: Order,
        patient: &Identifier,
        batch: &mut Batch,
    ) -> Result<Option<Order>> {
        let is_overtaken = program.user == order.placed_by && self.change_after(request, &order)?.is_some();
        let (store, is_late) = (&self.book.store, is_overtaken || is_older(program, request, &order));
        let placed = ORDER_PLACINGS.get(store, &order.id)?.unwrap_or_default();
        let is_new = request.change == OrderChange::New;
        if is_new && program.user == order.placed_by && request.sent > placed {
            ORDER_PLACINGS.put(store, batch, &order.id, &request.sent);
        }
        self.note_removals(request, &order, batch)?;
        let is_renewed = is_new && order.state == OrderState::Cancelled && request.sent >= order.changed;
        Ok(match request.change {
            OrderChange::Cancel if is_late && request.sent < placed => None,
            OrderChange::Cancel => Some(self.ended(order, OrderState::Cancelled)?),
            OrderChange::Complete => Some(self.ended(order, OrderState::Completed)?),
            _ if is_renewed || (is_open(&order) && !is_late) => Some(self.revised(order, request, patient.clone())?),
            _ if is_open(&order) => self.supplemented(&order, request)?,
            _ => None,
        })
    }

    /// Takes from a late request the values that no later one has stated. `None` if there are none.
    fn supplemented(&self, order: &Order, late: &OrderRequest) -> Result<Option<Order>> {
        let mut earlier = self.still_stated(late, order)?;
        if differ(order.details.procedure(), earlier.procedure()) {
            (earlier.procedure_code, earlier.procedure_scheme, earlier.procedure_text) = Default::default();
            earlier.modality.clear();
        }
        let (mut details, (day, time)) = (stated(order), self.local_time(order.placed)?);
        if details.scheduled_date == day.compact() && details.scheduled_time == time {
            (details.scheduled_date, details.scheduled_time) = Default::default();
        }
        let request = OrderRequest {
            details: details.completed_from(earlier),
            study_uid: if order.study_uid == study_uid(order.id) { late.study_uid.clone() } else { String::new() },
            sent: String::new(),
            ..*late
        };
        let revised = self.revised(order.clone(), &request, order.patient.clone())?;
        Ok((revised.details != order.details || revised.study_uid != order.study_uid).then_some(revised))
    }

    fn tombstone(&self, program: &Caller, request: &OrderRequest, patient: Identifier) -> Result<Order> {
        Ok(Order {
            details: request.details.clone().without_removed(),
            study_uid: String::new(),
            state: if request.change == OrderChange::Cancel { OrderState::Cancelled } else { OrderState::Completed },
            expires: self.book.now().plus_ms(LIFETIME_DAYS * DAY_MS),
            changed: request.sent.clone(),
            ..self.new_order(program, request, patient)?
        })
    }

    /// The day, and the minute as `HHMMSS`.
    pub(super) fn local_time(&self, at: UnixMillis) -> Result<(Day, String)> {
        let hours = self.utc_offset_hours()?;
        let minute = at.0.saturating_add_signed(i64::from(hours) * 3_600_000) % DAY_MS / 60_000;
        Ok((Day::at(at.0, hours), format!("{:02}{:02}00", minute / 60, minute % 60)))
    }

    /// The modality of the catalogue items that a code or text names, if it is certain.
    fn modality_of(&self, site: &SiteId, item: &str) -> Option<String> {
        let catalogue = self.standards.catalogue().ok()?;
        let codes = match self.mappings.map_order(&catalogue.value, site, item).ok()? {
            Mapping::Items(codes) | Mapping::Uncertain { doubt: Doubt::SideMissing, suggestions: codes } => codes,
            Mapping::Uncertain { .. } => return None,
        };
        let items = codes.iter().filter_map(|code| catalogue.value.item(code));
        let modalities = BTreeSet::from_iter(items.map(|it| it.modality.clone()));
        modalities.first().filter(|_| modalities.len() == 1).cloned()
    }

    pub(super) fn closed(&self, order: Order, state: OrderState) -> Order {
        let expires = order.expires.min(self.book.now().plus_ms(LIFETIME_DAYS * DAY_MS));
        if is_open(&order) { Order { state, expires, ..order } } else { order }
    }

    /// An order with only the values that a worklist cannot do without.
    pub(super) fn new_order(&self, program: &Caller, request: &OrderRequest, patient: Identifier) -> Result<Order> {
        let (id, now) = (self.runtime.random::<16>(), self.book.now());
        let ((today, scheduled_time), short_id) = (self.local_time(now)?, short_id(id));
        let details = OrderDetails {
            accession: request.details.numbers().next_back().unwrap_or(&short_id).clone(),
            requested_procedure_id: short_id.clone(),
            step_id: short_id,
            scheduled_date: today.compact(),
            scheduled_time,
            ..OrderDetails::default()
        };
        Ok(Order {
            id,
            site: program.site.clone(),
            patient,
            details,
            study_uid: study_uid(id),
            state: OrderState::Scheduled,
            placed: now,
            expires: now,
            first_day: today,
            placed_by: program.user.clone(),
            changed: String::new(),
            step: Step::Check,
            attempts: 0,
            due: now,
            prefetch_max: request.prefetch_max,
            prompt: None,
            candidates: Vec::new(),
            prefetched: Vec::new(),
        })
    }

    pub(super) fn revised(&self, mut order: Order, request: &OrderRequest, patient: Identifier) -> Result<Order> {
        let (now, today, mut before) = (self.book.now(), self.standards.today()?, order.details.clone());
        let is_other_procedure = !["", before.procedure()].contains(&request.details.procedure());
        if is_other_procedure {
            (before.procedure_code, before.procedure_scheme, before.procedure_text) = Default::default();
            before.modality.clear();
        }
        let mut details = request.details.clone().completed_from(before).without_removed();
        if request.details.scheduled_date == REMOVED {
            let (day, time) = self.local_time(order.placed)?;
            (details.scheduled_date, details.scheduled_time) = (day.compact(), time);
        }
        if details.modality.is_empty() {
            let names = [&details.procedure_text, &details.procedure_code];
            let inferred = names.into_iter().find_map(|it| self.modality_of(&order.site, it));
            details.modality = inferred.unwrap_or_default();
        }
        // Beside a national code, the name takes part in the check.
        let (name, code) = (&details.procedure_text, &details.procedure_code);
        let is_renamed = *name != order.details.procedure_text
            && self
                .standards
                .catalogue()
                .is_ok_and(|it| self.mappings.with_national_code(&it.value, &order.site, name, code).is_some());
        let is_other_modality = details.modality != order.details.modality;
        if is_other_procedure
            || is_renamed
            || is_other_modality
            || details.clinician != order.details.clinician
            || !is_open(&order)
        {
            (order.step, order.attempts, order.due, order.prompt) = (Step::Check, 0, now, None);
        }
        if !request.study_uid.is_empty() {
            order.study_uid.clone_from(&request.study_uid);
        }
        let scheduled = Day::parse(&details.scheduled_date).unwrap_or(today);
        let days = u64::from(scheduled.since(today).clamp(0, SCHEDULED_DAYS_MAX).unsigned_abs()) + LIFETIME_DAYS;
        let (expires, first_day) = (now.plus_ms(days * DAY_MS), order.first_day.min(scheduled));
        Ok(Order { patient, details, expires, first_day, state: OrderState::Scheduled, ..order })
    }
}

//! Matches a late order with the step that its change has made.
//!
//! A change replaces an order's only procedure. A late message may show that there was a second one, so the replaced
//! procedure is kept, and then returns to the worklist.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::Batch;

use super::plan::{Plan, differ, is_other_side, is_other_step, stated, study_uid};
use super::{Order, OrderChange, OrderDetails, OrderRequest, OrderState, Orders};
use crate::features::identity::PatientRecord;
use crate::features::work_items::OrderId;
use crate::store::tables;
use crate::{Caller, Result};

/// The first change that made a step or gave it another procedure. The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(super) struct Changed {
    sent: String,
    /// `None` until the order arrives. Of a tombstone, the change itself.
    original: Option<Original>,
}

/// A step as it was ordered, without its patient. The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Original {
    details: OrderDetails,
    study_uid: String,
    sent: String,
}

tables! {
    /// Order: the change that made it or replaced its procedure.
    ORDER_CHANGES: Table<OrderId, Changed> {
        number: Prefix::OrderChanges, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Kept, deletion: With(|order: &Order| [order.id]),
    }
}

impl Original {
    fn new(details: OrderDetails, study_uid: &str, sent: &str) -> Self {
        let details = OrderDetails { patient: PatientRecord::default(), ..details.without_removed() };
        Self { details, study_uid: study_uid.to_owned(), sent: sent.to_owned() }
    }
}

fn is_alike(one: &OrderDetails, other: &OrderDetails) -> bool {
    !differ(one.procedure(), other.procedure()) && !differ(&one.procedure_text, &other.procedure_text)
}

/// Whether they differ at most in their wording.
fn is_same_procedure(step: &Order, details: &OrderDetails) -> bool {
    step.details.procedure() == details.procedure() && !is_other_side(step, details)
}

impl Orders {
    /// Keeps a change that names no procedure until its order arrives.
    pub(super) fn keep_early(&self, request: &OrderRequest, tombstone: Order, plan: &mut Plan) -> Result<()> {
        self.note_removals(request, &tombstone, &mut plan.batch)?;
        let original = Some(Original::new(request.details.clone(), &request.study_uid, &request.sent));
        let changed = Changed { sent: request.sent.clone(), original };
        ORDER_CHANGES.put(&self.book.store, &mut plan.batch, &tombstone.id, &changed);
        plan.changed.push(Order { state: OrderState::Performed, ..tombstone });
        Ok(())
    }

    /// The step that a request has just made, after the changes that have overtaken it.
    pub(super) fn with_early(
        &self,
        program: &Caller,
        request: &OrderRequest,
        mut step: Order,
        early: &[Order],
        batch: &mut Batch,
    ) -> Result<Order> {
        let mut early = Vec::from_iter(early.iter().filter(|it| it.placed_by == program.user));
        early.retain(|it| request.change == OrderChange::Change || it.changed >= request.sent);
        early.retain(|it| !is_other_step(&step, &it.details));
        early.sort_by_key(|it| (it.changed.clone(), it.placed));
        for tombstone in early {
            let kept = ORDER_CHANGES.get(&self.book.store, &tombstone.id)?;
            let Some(Original { details, study_uid, sent }) = kept.and_then(|it| it.original) else { continue };
            let details = self.with_removals(details, tombstone)?;
            let details = OrderDetails { patient: step.details.patient.clone(), ..details };
            let change = OrderRequest { change: OrderChange::Change, details, study_uid, sent, ..*request };
            if let Some(revised) = self.applied(program, &change, step.clone(), &step.patient, batch)? {
                step = Order { changed: change.sent.max(step.changed), ..revised };
            }
        }
        Ok(step)
    }

    /// A step's change, if it follows this request to place an order. With the same time, it follows only the first.
    pub(super) fn change_after(&self, request: &OrderRequest, step: &Order) -> Result<Option<Changed>> {
        if request.change != OrderChange::New || request.sent.is_empty() {
            return Ok(None);
        }
        let changed = ORDER_CHANGES.get(&self.book.store, &step.id)?;
        Ok(changed.filter(|it| request.sent < it.sent || (request.sent == it.sent && it.original.is_none())))
    }

    /// Remembers what a request is about to do to a step, which it may just have made.
    pub(super) fn note_change(
        &self,
        request: &OrderRequest,
        step: &Order,
        is_made: bool,
        batch: &mut Batch,
    ) -> Result<()> {
        let (store, sent) = (&self.book.store, request.sent.clone());
        let changed = match (request.change, ORDER_CHANGES.get(store, &step.id)?) {
            (OrderChange::Change, None) if is_made => Changed { sent, original: None },
            (OrderChange::Change, None) if sent >= step.changed && !is_alike(&step.details, &request.details) => {
                let uid = if step.study_uid == study_uid(step.id) { "" } else { step.study_uid.as_str() };
                Changed { sent, original: Some(Original::new(stated(step), uid, &step.changed)) }
            }
            (OrderChange::New, Some(Changed { sent, original: None })) => {
                let original = Original::new(request.details.clone(), &request.study_uid, &request.sent);
                Changed { sent, original: Some(original) }
            }
            _ => return Ok(()),
        };
        ORDER_CHANGES.put(store, batch, &step.id, &changed);
        Ok(())
    }

    /// The one of an order's `steps` into which a later change has turned a new procedure. `all` are the requests of its
    /// message, and none if it is being reinstated.
    pub(super) fn overtaking(
        &self,
        program: &Caller,
        request: &OrderRequest,
        all: &[OrderRequest],
        steps: &[Order],
        plan: &mut Plan,
    ) -> Result<Option<Order>> {
        let details = &request.details;
        if all.is_empty() {
            return Ok(None);
        }
        let siblings = Vec::from_iter(all.iter().map(|it| &it.details).filter(|it| it.is_same_order(details)));
        for step in steps.iter().filter(|it| it.placed_by == program.user) {
            let Some(changed) = self.change_after(request, step)? else { continue };
            let is_claimed = siblings.iter().any(|it| is_alike(it, &step.details));
            let is_meant = match changed.original {
                None => (siblings.len() == 1 && steps.len() == 1) || (is_same_procedure(step, details) && !is_claimed),
                Some(original) if is_alike(&original.details, details) => {
                    !differ(&original.details.accession, &details.accession)
                }
                Some(Original { details: first, study_uid, sent }) => {
                    let mut listed =
                        steps.iter().map(|it| &it.details).chain(plan.reinstated.iter().map(|it| &it.details));
                    let is_listed = listed.any(|it| it.is_same_order(&first) && is_alike(it, &first));
                    if !is_listed && (is_claimed || !is_same_procedure(step, &first)) {
                        let details = OrderDetails { patient: step.details.patient.clone(), ..first };
                        plan.reinstated.push(OrderRequest { details, study_uid, sent, ..*request });
                    }
                    false
                }
            };
            if is_meant && !is_other_step(step, details) && !plan.taken.contains(&(step.id, OrderChange::New)) {
                return Ok(Some(step.clone()));
            }
        }
        Ok(None)
    }
}

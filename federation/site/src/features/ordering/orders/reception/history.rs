//! Keeps a clinician's part of a registration's history from the desk, which reads and changes only its own part.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::Batch;

use super::{NewBooking, one_line};
use crate::Result;
use crate::features::orders::Order;
use crate::features::orders::authorship::Author;
use crate::features::work_items::OrderId;
use crate::store::{Store, tables};

const HISTORY_CHARS_MAX: usize = 2_000;

/// An order's reason by its authors. The order of fields is part of the disk format.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct History {
    clinical: String,
    desk: String,
}

tables! {
    /// Order from the registration page: which part of its history a registrar wrote.
    ORDER_HISTORIES: Table<OrderId, History> {
        number: 714, scope: Node, key: By(|id| id.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Kept, deletion: With(|order: &Order| [order.id]),
    }
}

/// The form's history, after any estimated age.
fn stated(form: &NewBooking, is_required: bool) -> Result<String> {
    let age = form.patient.estimated_age().map(|years| format!("估计年龄{years}岁。")).unwrap_or_default();
    if !is_required && form.history.trim().is_empty() {
        return Ok(age);
    }
    let history = one_line("history", &form.history, HISTORY_CHARS_MAX - age.chars().count())?;
    Ok(format!("{age}{history}"))
}

impl History {
    /// Text whose author is not recorded counts as a clinician's: a referral's, another system's or release 0.4's.
    pub fn of(store: &Store, order: &Order) -> Result<Self> {
        let stored = ORDER_HISTORIES.get(store, &order.id)?.filter(|history| history.text() == order.details.reason);
        Ok(stored.unwrap_or_else(|| Self { clinical: order.details.reason.clone(), desk: String::new() }))
    }

    pub fn put(&self, store: &Store, batch: &mut Batch, order: &Order) {
        ORDER_HISTORIES.set(store, batch, &order.id, Some(self).filter(|history| !history.desk.is_empty()));
    }

    pub fn text(&self) -> String {
        format!("{} {}", self.clinical, self.desk).trim().to_owned()
    }

    pub fn shown_to(self, reader: Author) -> String {
        match reader {
            Author::Clinician => self.text(),
            Author::Desk => self.desk,
        }
    }

    /// A clinician who changes the text makes all of it a clinician's.
    pub fn edited(self, author: Author, form: &NewBooking) -> Result<Self> {
        let is_unchanged = !form.history.is_empty() && form.history == self.text();
        Ok(match author {
            Author::Desk => Self { desk: stated(form, self.clinical.is_empty())?, ..self },
            Author::Clinician if is_unchanged && form.patient.estimated_age().is_none() => self,
            Author::Clinician => Self { clinical: stated(form, true)?, desk: String::new() },
        })
    }
}

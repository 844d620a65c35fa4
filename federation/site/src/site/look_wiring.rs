//! Gives its handles to the review of self-declared access.

use super::Site;
pub use crate::features::looks::{HospitalDay, LookReview, Looks, UserDay};

pub fn looks(site: &Site) -> Looks {
    Looks {
        book: site.lookups.persons.gate.looks.clone(),
        orders: site.orders.clone(),
        prompts: site.recognition.book.clone(),
        cases: site.base.consultations.clone(),
        ledger: site.base.ledger.clone(),
    }
}

//! Gives their handles to the review of self-declared access, and to stricter privacy.

use std::sync::Arc;

use super::Site;
use crate::features::looks::Budget;
pub use crate::features::looks::{HospitalDay, LookReview, Looks, UserDay};
use crate::features::policy::PolicyEditor;
pub use crate::features::strict_privacy::{Founder, StrictPrivacy};

pub fn looks(site: &Site) -> Looks {
    Looks {
        book: site.lookups.persons.gate.looks.clone(),
        orders: site.orders.clone(),
        prompts: site.recognition.book.clone(),
        cases: site.base.consultations.clone(),
        ledger: site.base.ledger.clone(),
    }
}

pub fn strict_privacy(site: &Site) -> Arc<StrictPrivacy> {
    let editor = PolicyEditor {
        config: site.base.config.clone(),
        documents: site.base.documents.clone(),
        audit: site.users.audit.clone(),
    };
    Arc::new(StrictPrivacy { editor, changes: site.base.changes.clone() })
}

pub(super) fn connect_budget(site: &Site) {
    site.lookups.persons.gate.judge.get_or_init(|| Box::new(Budget::new(&looks(site), &site.exchange.messages)));
}

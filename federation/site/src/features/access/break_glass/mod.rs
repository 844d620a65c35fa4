//! Break-glass: emergency access that rests on law instead of consent, and needs no connection to the core.
//!
//! 1. The requester records the case durably, and queues its notice for the ledger.
//! 2. It asks one holder, which records the case too, counts it against the requester's budget, finds the patient in
//!    its own archive, and offers the studies that its rules allow.
//! 3. Each fetch is an ordinary retrieval that names the case, so its disclosure is durable before the first byte.
//! 4. Both sites review the case. The holder's review frees the budget.
//!
//! [`Cases`] stores the cases, and [`BreakGlass`] has the operations. Step 2 is in
//! [`Offers`](crate::features::disclosure::Offers).

mod service;

pub(crate) use service::UNSERVED;
pub use service::{BreakGlass, OpenCase};

pub use crate::features::emergencies::{Answer, BreakGlassError, Case, Cases, Review};

//! The review of self-declared access, and its check.

use std::sync::Arc;

use tessera_api::Result;
use tessera_api::internal::{AccessReview, LookApi, SelfDeclaredAccess, UnusualVolume};
use tessera_policy::Identifier;
use tessera_site::internal::{HospitalDay, UserDay, looks};

use super::{Context, Node};
use crate::checks::Probe;

impl Node {
    pub(super) fn look_probe(self: &Arc<Self>) -> Probe {
        // The node owns its probes.
        let node = Arc::downgrade(self);
        Probe::new("access", move |all| {
            let Some(node) = node.upgrade() else { return };
            all.check("access", || Ok(looks(&node.site).findings(&node.operations.caller())?));
        })
    }
}

impl LookApi for Context {
    async fn access_review(&self) -> Result<AccessReview> {
        let review = looks(self.site()).review(&self.caller).await?;
        let of_user = |row: UserDay| SelfDeclaredAccess {
            user: row.user,
            day: row.day.to_string(),
            patients: row.patients.iter().map(Identifier::reveal_command_form).collect(),
            is_alerted: row.is_alerted,
        };
        let of_hospital = |row: HospitalDay| UnusualVolume {
            requester: row.requester.to_string(),
            requester_name: self.site().base.ledger.site_name(&row.requester),
            day: row.day.to_string(),
            patients: row.patients,
            usual_patients: row.usual_patients,
        };
        Ok(AccessReview {
            users: review.users.into_iter().map(of_user).collect(),
            hospitals: review.hospitals.into_iter().map(of_hospital).collect(),
        })
    }
}

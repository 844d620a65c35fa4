//! The review of self-declared access, its checks, and the confirmation of a look.

use std::sync::Arc;

use tessera_api::Result;
use tessera_api::access::SecondPerson;
use tessera_api::audit::AuditGap;
use tessera_api::internal::{AccessReview, LookApi, LookConfirmation, SelfDeclaredAccess, UnusualVolume};
use tessera_policy::Identifier;
use tessera_site::internal::{HospitalDay, UserDay, looks, second_person_of_look, strict_privacy};

use super::{Context, Node};
use crate::checks::Probe;

impl Node {
    pub(super) fn look_probe(self: &Arc<Self>) -> Probe {
        // The node owns its probes.
        let node = Arc::downgrade(self);
        Probe::new("access", move |all| {
            let Some(node) = node.upgrade() else { return };
            all.check("access", || {
                let mut findings = looks(&node.site).findings(&node.operations.caller())?;
                findings.extend(strict_privacy(&node.site).finding()?);
                Ok(findings)
            });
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
            nodes_not_enforcing: strict_privacy(self.site()).nodes_not_enforcing()?,
        })
    }

    async fn audit_gaps(&self) -> Result<Vec<AuditGap>> {
        Ok(self.site().users.audit.gaps()?.into_iter().map(Into::into).collect())
    }

    async fn confirm_look(&self, body: LookConfirmation) -> Result<()> {
        let SecondPerson { name, password, code } = body.second_person;
        let sign_in = &self.site().users.sign_in;
        let second_person = second_person_of_look(sign_in, &self.caller, &name, password.into(), code);
        let patient = self.operations.patient(&body.patient);
        Ok(looks(self.site()).confirm(&self.caller, &patient, second_person).await?)
    }
}

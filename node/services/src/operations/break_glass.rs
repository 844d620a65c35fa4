//! Break-glass cases, and `tessera break-glass`.

use tessera_api::Result;
use tessera_api::access::{BreakGlassApi, BreakGlassCase, BreakGlassReview, BreakGlassState, NewBreakGlass, NewReview};
use tessera_base::roles::role_name;
use tessera_base::time::rfc3339;
use tessera_policy::{Confirmation, Identifier};
use tessera_site::features::accounts::EmergencyProof;
use tessera_site::features::break_glass::{Answer, Case, OpenCase};

use super::{InvalidField, Operations, parse_field};

impl BreakGlassApi for Operations {
    async fn break_glass(&self, call: NewBreakGlass) -> Result<BreakGlassCase> {
        let proof = match (call.code.filter(|code| !code.trim().is_empty()), call.second_person) {
            (Some(code), None) => EmergencyProof::Code(code),
            (None, Some(it)) => {
                EmergencyProof::SecondPerson { name: it.name, password: it.password.into(), code: it.code }
            }
            _ => {
                return Err(
                    InvalidField::new("code", "give either your authenticator's code or a second person").into()
                );
            }
        };
        let holder = parse_field("holder", &call.holder)?;
        let request = OpenCase { patient: self.patient(&call.patient), holder, reason: call.reason };
        let caller = self.caller();
        let confirmation = self.site.users.sign_in.confirm_emergency(&caller, proof);
        Ok(self.case_shown(self.answer(self.site.access.break_glass.open(&caller, request, confirmation).await)?))
    }

    fn own_cases(&self) -> Result<Vec<BreakGlassCase>> {
        let cases = self.answer(self.site.access.break_glass.active_cases(&self.caller()))?;
        Ok(cases.into_iter().map(|case| self.case_shown(case)).collect())
    }

    async fn repeat_lookup(&self, id: String) -> Result<BreakGlassCase> {
        Ok(self.case_shown(self.answer(self.site.access.break_glass.repeat_lookup(&self.caller(), &id).await)?))
    }

    async fn review_queue(&self, all: Option<bool>) -> Result<Vec<BreakGlassCase>> {
        let cases = self.answer(self.site.access.break_glass.queue(&self.caller(), all == Some(true)).await)?;
        Ok(cases.into_iter().map(|case| self.case_shown(case)).collect())
    }

    async fn review_case(&self, id: String, review: NewReview) -> Result<BreakGlassCase> {
        let case = self.site.access.break_glass.review(&self.caller(), &id, review.justified, &review.note).await;
        Ok(self.case_shown(self.answer(case)?))
    }
}

impl Operations {
    pub(crate) fn case_shown(&self, case: Case) -> BreakGlassCase {
        let (state, refusal, withheld) = match &case.answer {
            Answer::None => (BreakGlassState::Unanswered, Vec::new(), 0),
            Answer::Refused(codes) => (BreakGlassState::Refused, codes.iter().map(ToString::to_string).collect(), 0),
            Answer::Offered { withheld, .. } => (BreakGlassState::Answered, Vec::new(), *withheld),
        };
        BreakGlassCase {
            id: case.id().to_string(),
            is_incoming: case.is_incoming,
            requester: case.requester.to_string(),
            requester_name: self.site_name(&case.requester),
            holder: case.holder.to_string(),
            holder_name: self.site_name(&case.holder),
            user: case.user.user().to_string(),
            role: role_name(case.user.role()).into(),
            second_person: match &case.emergency.confirmation {
                Confirmation::SecondFactor => None,
                Confirmation::SecondPerson(user) => Some(user.to_string()),
            },
            patient: case.patient.iter().map(Identifier::reveal_command_form).collect(),
            reason: case.emergency.reason.reveal().into(),
            opened: rfc3339(case.opened.0),
            expires: rfc3339(case.expires().0),
            state,
            refusal,
            studies: case.offered().iter().cloned().map(Into::into).collect(),
            withheld,
            review_due: rfc3339(case.review_due().0),
            is_overdue: case.is_overdue(self.site.base.clock.now()),
            review: case.review.map(|it| BreakGlassReview {
                by: it.by,
                time: rfc3339(it.time.0),
                justified: it.is_justified,
                note: it.note,
            }),
        }
    }
}

//! What stricter privacy demands of a self-declared look, and the port through which a higher layer judges one.

use futures::future::BoxFuture;
use tessera_consensus::SiteId;
use tessera_federation::wire::v1::ConsentDetails;
use tessera_policy::{Identifier, Level, Reason, ReasonCode, RuleId};

use super::PolicyError;
use crate::features::look_book::Look;
use crate::text::Message;
use crate::{Caller, Result, message};

/// Why a self-declared look needs the patient's code or a second person.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Objection {
    BudgetUsed,
    /// Serial numbers can be guessed, so typing one shows no contact with the patient.
    ForeignPatientId,
}

impl Objection {
    pub const ALL: [Self; 2] = [Self::BudgetUsed, Self::ForeignPatientId];

    pub const fn code(self) -> &'static str {
        match self {
            Self::BudgetUsed => "policy.look_budget_used",
            Self::ForeignPatientId => "policy.foreign_patient_id",
        }
    }

    pub fn message(self) -> Message {
        match self {
            Self::BudgetUsed => {
                message!("the user has reached the limit of patients without a visit, order, case or referral")
            }
            Self::ForeignPatientId => {
                message!("another hospital's patient ID is not enough without a visit, order, case or referral")
            }
        }
    }

    /// No rule base gives such a reason, because `no-basis` names no rule there.
    fn reason(self) -> Reason {
        let rule = match self {
            Self::BudgetUsed => "self-declared-budget",
            Self::ForeignPatientId => "foreign-patient-id",
        };
        Reason { code: ReasonCode::NoBasis, level: Some(Level::Federation), rule: RuleId::parse(rule).ok() }
    }

    /// [`PolicyError`] is released and cannot grow, so an objection travels as a denied lookup.
    pub fn into_error(self) -> PolicyError {
        PolicyError::LookupDenied(vec![self.reason()])
    }

    pub fn of_error(error: &PolicyError) -> Option<Self> {
        let PolicyError::LookupDenied(reasons) = error else { return None };
        Self::of_reasons(reasons)
    }

    pub fn of_reasons(reasons: &[Reason]) -> Option<Self> {
        Self::ALL.into_iter().find(|objection| reasons == [objection.reason()])
    }
}

/// A grant in force that claims to rest on a patient's code. Only the code's issuer can tell whether it does.
pub(crate) struct CodedGrant {
    pub issuer: SiteId,
    /// The identifier that it lies under.
    pub patient: Identifier,
    pub details: ConsentDetails,
}

/// The reasons for a look lie in orders, cases and referrals, which this layer does not know.
pub(crate) trait LookJudge: Send + Sync {
    fn objection(&self, caller: Caller, look: Look, budget: usize) -> BoxFuture<'_, Result<Option<Objection>>>;

    /// Whether the issuer confirms the code. One that gives no answer confirms nothing.
    fn is_confirmed(&self, grantee: SiteId, grant: CodedGrant) -> BoxFuture<'_, bool>;
}

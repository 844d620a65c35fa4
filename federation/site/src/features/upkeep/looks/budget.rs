//! Under stricter privacy, decides whether a self-declared look needs the patient's code or a second person.
//!
//! A look is stored before it is judged, and is judged by its place among the user's looks. Requests that arrive
//! together therefore cannot all take the budget's last place.

use std::sync::{Arc, Weak};

use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_consensus::SiteId;
use tessera_policy::UserId;

use super::users::distinct_patients;
use super::{Looks, codes};
use crate::features::audit::{Action, Concerning};
use crate::features::consultation::CaseBook;
use crate::features::look_book::{BUDGET_MS, Look, LookBook};
use crate::features::messages::Messages;
use crate::features::orders::Orders;
use crate::features::policy::{CodedGrant, LookJudge, Objection};
use crate::features::recognition::PromptBook;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::{Caller, Result, SiteError, message};

/// The lookups own this judge, and the services that it reads own the lookups, so its handles to them are weak.
pub(crate) struct Budget {
    book: Arc<LookBook>,
    ledger: Arc<Ledger>,
    runtime: Arc<dyn Runtime>,
    orders: Weak<Orders>,
    prompts: Weak<PromptBook>,
    cases: Weak<CaseBook>,
    messages: Weak<Messages>,
}

impl Budget {
    pub fn new(looks: &Looks, messages: &Arc<Messages>) -> Self {
        Self {
            book: looks.book.clone(),
            ledger: looks.ledger.clone(),
            runtime: looks.orders.runtime.clone(),
            orders: Arc::downgrade(&looks.orders),
            prompts: Arc::downgrade(&looks.prompts),
            cases: Arc::downgrade(&looks.cases),
            messages: Arc::downgrade(messages),
        }
    }

    fn looks(&self) -> Option<Looks> {
        Some(Looks {
            book: self.book.clone(),
            ledger: self.ledger.clone(),
            orders: self.orders.upgrade()?,
            prompts: self.prompts.upgrade()?,
            cases: self.cases.upgrade()?,
        })
    }
}

impl LookJudge for Budget {
    fn objection(&self, caller: Caller, look: Look, budget: usize) -> BoxFuture<'_, Result<Option<Objection>>> {
        async move {
            let looks = self.looks().ok_or_else(|| SiteError::inconsistent("the site has stopped"))?;
            self.runtime.offload(move || looks.objection(&caller, &look, budget)).await
        }
        .boxed()
    }

    fn is_confirmed(&self, grantee: SiteId, grant: CodedGrant) -> BoxFuture<'_, bool> {
        async move {
            let Some(messages) = self.messages.upgrade() else { return false };
            codes::ask_issuer(&messages, &*self.runtime, grantee, grant).await
        }
        .boxed()
    }
}

impl Looks {
    fn objection(&self, caller: &Caller, look: &Look, budget: usize) -> Result<Option<Objection>> {
        if self.book.is_attending(&caller.site, &look.identifiers, look.at)? {
            return Ok(None);
        }
        let is_recent = |other: &Look| look.at.since(other.at) < BUDGET_MS;
        let mut own = self.book.of_user(&caller.site, &caller.user)?;
        if own.looks.iter().any(|other| other.is_confirmed && is_recent(other) && other.is_of_same_patient(look)) {
            return Ok(None);
        }
        // The stored look may be hours old, or its write may have failed.
        own.looks.push(look.clone());
        let declared = Vec::from_iter(self.settle(&own)?.into_iter().map(|(declared, _)| declared));
        if !declared.contains(&look) {
            return Ok(None);
        }
        if self.orders.input.is_foreign_patient_id(&caller.site, &look.patient)? {
            return Ok(Some(Objection::ForeignPatientId));
        }
        let recent = declared.into_iter().filter(|other| is_recent(other));
        let before = Vec::from_iter(recent.take_while(|other| !other.is_of_same_patient(look)));
        Ok((distinct_patients(&before).len() >= budget).then_some(Objection::BudgetUsed))
    }

    /// Admits the caller's looks at one patient for a day. They stay in the review list.
    ///
    /// `second_person` is awaited only if the identifier is valid, so that a mistake uses up no one-time code.
    pub async fn confirm(
        &self,
        caller: &Caller,
        patient: &str,
        second_person: impl Future<Output = Result<UserId>>,
    ) -> Result<()> {
        let typed = self.orders.input.parse(patient)?;
        let aliases = self.orders.input.aliases(&typed)?;
        let second_person = second_person.await?;
        let detail = message!("{} confirmed a look without a visit, order, case or referral", second_person.as_str());
        let about = Concerning::Patient(patient.to_owned());
        self.orders.audit.log_access(caller, Action::WarningAcknowledged, about, detail).await?;
        self.book.add_confirmed(caller, &typed, &aliases)
    }
}

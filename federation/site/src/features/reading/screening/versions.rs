//! Who entered which screening answers, and which of them the caller cannot change.

use tessera_policy::Identifier;

use super::Screening;
use crate::features::orders::OrderId;
use crate::features::orders::authorship::{Author, Limit, Save};
use crate::{Caller, Result};

pub struct Versions {
    /// The newest first. The desk gets none, since they have clinicians' notes.
    pub saves: Vec<Save>,
    /// A clinician has none.
    pub limits: Vec<Limit>,
}

pub async fn order_versions(
    screening: &Screening,
    caller: &Caller,
    id: OrderId,
    patient: &Identifier,
) -> Result<Versions> {
    let order = screening.order_of(caller, id, Some(patient))?;
    screening.audit(caller, vec![order.patient.clone()]).await?;
    let (person, referred) = screening.referred_answers(&order)?;
    Ok(match Author::of(caller) {
        Author::Clinician => Versions { saves: screening.orders.saves_of(&order, &person)?, limits: Vec::new() },
        Author::Desk => {
            let layers = screening.orders.layers_of(&order, &person, referred.first())?;
            Versions { saves: Vec::new(), limits: layers.limits() }
        }
    })
}

pub async fn referral_versions(screening: &Screening, caller: &Caller, id: &str) -> Result<Versions> {
    let (referral, _, answered) = screening.referrals.find_answers(caller, id)?;
    screening.audit_referral(caller, &referral).await?;
    Ok(Versions { saves: screening.referrals.saves_of(&referral, answered)?, limits: Vec::new() })
}

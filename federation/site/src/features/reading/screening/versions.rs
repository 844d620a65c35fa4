//! Who entered which screening answers, and which of them the caller cannot change.

use tessera_policy::Identifier;

use super::Screening;
use crate::features::orders::authorship::{Author, Limit, Save};
use crate::features::orders::{Answered, Exposure, OrderId};
use crate::{Caller, Result};

#[derive(Default)]
pub struct Versions {
    /// The newest first. The desk gets none, since they have clinicians' notes.
    pub saves: Vec<Save>,
    /// The warnings of the patient's cancelled orders. The desk gets none.
    pub carried: Option<Answered>,
    /// The contrast entries that were corrected or withdrawn, the newest first. The desk gets none.
    pub doses: Vec<Exposure>,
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
        Author::Clinician => Versions {
            saves: screening.orders.saves_of(&order, &person)?,
            carried: screening.orders.carried_answers(&order, &person)?,
            doses: screening.orders.earlier_doses(&id)?,
            limits: Vec::new(),
        },
        Author::Desk => {
            let layers = screening.orders.layers_of(&order, &person, referred.first())?;
            Versions { limits: layers.limits(), ..Versions::default() }
        }
    })
}

pub async fn referral_versions(screening: &Screening, caller: &Caller, id: &str) -> Result<Versions> {
    let (referral, _, answered) = screening.referrals.find_answers(caller, id)?;
    screening.audit_referral(caller, &referral).await?;
    Ok(Versions { saves: screening.referrals.saves_of(&referral, answered)?, ..Versions::default() })
}

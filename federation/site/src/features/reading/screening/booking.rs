//! The questions to ask and the warnings to give while an examination is being booked, before its order or referral exists.

use tessera_clinical::internal::{Evidence, Form};
use tessera_clinical::precautions::{Answers, Facts, Question};
use tessera_consensus::SiteId;
use tessera_policy::{Demographics, Identifier};

use super::Screening;
use super::alert::Alert;
use super::request::{KidneyFunction, Request};
use crate::features::consultation::referrals::wire::Kind;
use crate::features::orders::authorship::Author;
use crate::{Caller, Result};

/// What a booking form says so far.
pub struct Planned {
    /// A catalogue item's code, or a name.
    pub examination: String,
    pub patient: Demographics,
    pub referral: Option<PlannedReferral>,
}

pub struct PlannedReferral {
    pub to: SiteId,
    pub kind: Kind,
}

/// There are none if the caller's site does not screen, or if the referral could not carry the answers.
pub fn booking_questions(screening: &Screening, caller: &Caller, planned: &Planned) -> Result<Vec<Question>> {
    let can_carry = match &planned.referral {
        Some(referral) => screening.referrals.carries_screening_between(&caller.site, &referral.to)?,
        None => true,
    };
    if !can_carry || !screening.is_enabled(&caller.site)? {
        return Ok(Vec::new());
    }
    let facts = screening.planned_facts(&caller.site, planned)?;
    Ok(Evidence { facts, ..Evidence::default() }.questions())
}

/// What the site's records of a patient, and an eGFR that is typed into the form, say against the examination.
pub async fn booking_alert(
    screening: &Screening,
    caller: &Caller,
    planned: Planned,
    patient: Option<Identifier>,
    egfr: Option<u16>,
) -> Result<Alert> {
    if !screening.is_enabled(&caller.site)? {
        return Ok(Alert::default());
    }
    let this = screening.clone();
    let site = caller.site.clone();
    let named = patient.clone();
    let judge = move || this.planned_alert(&site, &planned, named.as_ref(), egfr);
    let mut alert = screening.orders.runtime.offload(judge).await?;
    if Author::of(caller) == Author::Desk {
        alert.result = None;
    }
    if let Some(patient) = patient.filter(|_| !alert.warnings.is_empty()) {
        screening.audit(caller, vec![patient]).await?;
    }
    Ok(alert)
}

impl Screening {
    fn planned_facts(&self, site: &SiteId, planned: &Planned) -> Result<Facts> {
        let request = Request {
            name: &planned.examination,
            may_name_department: planned.referral.as_ref().is_some_and(|referral| referral.kind != Kind::Examination),
            ..Request::default()
        };
        self.facts(self.examination(site, &request)?, &planned.patient)
    }

    fn planned_alert(
        &self,
        site: &SiteId,
        planned: &Planned,
        patient: Option<&Identifier>,
        egfr: Option<u16>,
    ) -> Result<Alert> {
        let mut facts = self.planned_facts(site, planned)?;
        let mut function = KidneyFunction::default();
        if let Some(patient) = patient {
            function = self.kidney_function(site, patient, &facts)?;
            let (history, _) = self.exposures(site, &mut self.orders.person_ids([patient])?)?;
            facts.has_recorded_reaction = history.iter().any(|exposure| exposure.dose.reaction.is_some());
        }
        let form = Form { answers: Answers { egfr, ..Answers::default() }, ..Form::default() };
        let warnings = Evidence { facts, kidney: function.kidney, ..Evidence::default() }.warnings(&form);
        Ok(Alert { warnings, result: function.quoted, entered_egfr: None })
    }
}

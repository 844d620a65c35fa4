//! Finds what a request's examination involves, and what its patient's kidney results say.

use tessera_clinical::Day;
use tessera_clinical::internal::{ContrastUse, Examination, Kidney, KidneyResult};
use tessera_clinical::mapping::Mapping;
use tessera_clinical::precautions::Facts;
use tessera_consensus::SiteId;
use tessera_policy::{Demographics, Identifier, Sex};

use super::Screening;
use crate::Result;
use crate::features::laboratory::LabResult;

/// How an order or a referral names its examination.
#[derive(Default)]
pub(super) struct Request<'a> {
    pub name: &'a str,
    /// An order's code, or what a referral wanted before an item was booked. It counts only if it is understood.
    pub other_name: &'a str,
    pub modality: &'a str,
    /// It is a referral for treatment or aftercare, so a name that is not understood is no examination.
    pub may_name_department: bool,
}

/// A patient's kidney function, and the results that show it.
#[derive(Default)]
pub(super) struct KidneyFunction {
    pub kidney: Kidney,
    pub results: Vec<LabResult>,
    /// The one that a warning quotes.
    pub quoted: Option<LabResult>,
}

fn as_sent(result: &LabResult) -> KidneyResult<'_> {
    let LabResult { name, value, unit, range, flag, observed, .. } = result;
    KidneyResult { name, value, unit, range, flag, observed }
}

impl Screening {
    pub(super) fn examination(&self, site: &SiteId, request: &Request<'_>) -> Result<Examination> {
        let catalogue = self.orders.standards.catalogue()?;
        let parts_of = |name: &str| self.orders.mappings.map_parts(&catalogue.value, site, name);
        let mut examination =
            Examination::of(&catalogue.value, request.name, &parts_of(request.name)?, request.modality);
        if !request.other_name.is_empty() {
            let parts = parts_of(request.other_name)?;
            let other = Examination::of(&catalogue.value, request.other_name, &parts, request.modality);
            let has_item =
                |(_, mapping): &(String, Mapping)| matches!(mapping, Mapping::Items(codes) if !codes.is_empty());
            if parts.iter().all(has_item) {
                // One item does not explain a name that has several parts.
                if examination.contrast == ContrastUse::Unknown && examination.modalities.len() <= parts.len() {
                    examination = Examination::default();
                }
                examination.modalities.extend(other.modalities);
            }
            if other.contrast == ContrastUse::Implied {
                examination.contrast = ContrastUse::Implied;
            }
        }
        if !request.modality.is_empty() {
            examination.modalities.push(request.modality.to_owned());
        }
        if request.may_name_department {
            examination.modalities.retain(|modality| !modality.is_empty());
            if examination.contrast == ContrastUse::Unknown && examination.modalities.is_empty() {
                examination.contrast = ContrastUse::Plain;
            }
        }
        Ok(examination)
    }

    /// The facts that decide which questions are asked.
    pub(super) fn facts(&self, examination: Examination, patient: &Demographics) -> Result<Facts> {
        let today = self.orders.standards.today()?;
        let born = patient.birth_date().and_then(|date| Day::parse(&date.reveal().to_string()));
        let mut facts = Facts::default();
        facts.has_contrast = examination.contrast != ContrastUse::Plain;
        facts.modalities = examination.modalities;
        facts.is_male = patient.sex() == Some(Sex::Male);
        facts.is_female = patient.sex() == Some(Sex::Female);
        facts.age_years = born.filter(|_| !patient.is_unidentified()).map(|born| today.since(born) * 4 / 1461);
        Ok(facts)
    }

    /// Only an examination with contrast needs it.
    pub(super) fn kidney_function(&self, site: &SiteId, patient: &Identifier, facts: &Facts) -> Result<KidneyFunction> {
        if !facts.has_contrast {
            return Ok(KidneyFunction::default());
        }
        let all = self.laboratory.kidney_results(site, patient)?;
        let sent = Vec::from_iter(all.iter().map(as_sent));
        let (kidney, shown) = Kidney::judge(&sent, facts);
        let results = shown.into_iter().map(|index| all[index].clone()).collect();
        let quoted = Kidney::quoted(&sent, facts).map(|index| all[index].clone());
        Ok(KidneyFunction { kidney, results, quoted })
    }
}

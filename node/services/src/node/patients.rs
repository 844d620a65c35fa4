//! Finding a patient, and listing the studies at all sites.

use std::collections::BTreeSet;

use tessera_api::history::{HistoryCall, HistoryDone};
use tessera_api::paging::{Page, Paging};
use tessera_api::patients::{
    HistoryChanges, HistoryRequest, HistoryStamp, HistoryWatchApi, LocalPatient, NameSearch, PatientApi, SiteName,
    TodaysPatients,
};
use tessera_api::{Error, Result};
use tessera_archive::access::RequestContext;
use tessera_archive::query::{self, LocalStudy, Query, StudyMatch};
use tessera_base::internal::spawn_blocking;
use tessera_site::{Caller, Site, catalogue, message};

use super::Context;

const NAME_CHARS_MAX: usize = 64;
/// Matching studies that a search by name reads.
const STUDIES_MAX: usize = 1_000;

impl PatientApi for Context {
    fn sites(&self) -> Result<Vec<SiteName>> {
        let sites = self.site().base.ledger.hospitals()?.into_iter();
        Ok(sites
            .map(|it| SiteName {
                is_own: it.id == self.caller.site,
                telephone: self.site().base.ledger.site_telephone(&it.id),
                id: it.id.to_string(),
                name: it.legal_name,
            })
            .collect())
    }

    async fn search_patients(&self, paging: Paging, search: NameSearch) -> Result<Page<LocalPatient>> {
        let pattern = name_pattern(&search.name)?;
        if let Some(patient_id) = as_patient_id(&search.name) {
            let (mut patients, is_truncated) = self.patients_with("PatientID", patient_id).await?;
            if let Some(registered) = self.registered_choice(patient_id)?
                && patients.iter().all(|listed| listed.patient != registered.patient)
            {
                patients.insert(0, registered);
            }
            if !patients.is_empty() {
                return Ok(paging.page(patients, is_truncated));
            }
        }
        let (patients, is_truncated) = self.patients_with("PatientName", &pattern).await?;
        Ok(paging.page(patients, is_truncated))
    }

    async fn todays_patients(&self) -> Result<TodaysPatients> {
        Ok(self.operations.todays_rows().await?.list)
    }

    async fn history(&self, request: HistoryRequest) -> Result<HistoryDone> {
        let context = self.clone().acting_in(request.encounter.as_deref(), &request.patient).await?;
        let call = HistoryCall { id: request.patient, user: context.caller.user };
        context.operations.stamped_history(call, crate::operations::Doubts::Weighed).await
    }
}

impl Context {
    /// The hospital's own patient with an ID that other issuers have too. Other hospitals' studies are linked to that
    /// patient, who may have none here. It has no name, because only a lookup may show what the crosswalk says.
    fn registered_choice(&self, patient_id: &str) -> Result<Option<LocalPatient>> {
        let meant = self.operations.patients_meant(patient_id)?;
        let own = self.site().identity.input.local_patient(&self.caller.site, "", patient_id).ok();
        let Some(own) = own.filter(|own| meant.len() > 1 && meant.contains(own)) else { return Ok(None) };
        Ok(Some(LocalPatient {
            patient: own.reveal_command_form(),
            patient_id: own.reveal().to_owned(),
            name: String::new(),
            sex: String::new(),
            birth_date: String::new(),
            last_study_date: String::new(),
        }))
    }

    /// This site's patients whose studies have an attribute's value, and whether there may be more.
    async fn patients_with(&self, attribute: &str, value: &str) -> Result<(Vec<LocalPatient>, bool)> {
        let mut query = Query::default();
        query.add_condition(attribute, value, false)?;
        query.set_limit(STUDIES_MAX);
        let (found, _) = query::studies(&self.access, query, &RequestContext::default()).await?;
        let is_truncated = !found.warnings.is_empty();
        let site = self.node.site.clone();
        let caller = self.caller.clone();
        let patients = spawn_blocking(move || patients_of(&site, &caller, found.matches)).await??;
        Ok((patients, is_truncated))
    }
}

impl HistoryWatchApi for Context {
    fn history_changes(&self, body: HistoryStamp) -> Result<HistoryChanges> {
        let found = self.site().history.changes_since(&self.caller, &body.stamp)?;
        let mut changes = HistoryChanges::default();
        for (record, why) in
            found.ok_or_else(|| Error::invalid("stamp", "the stamp is not valid; read the history again"))?
        {
            match why {
                catalogue::copies::Closed::Revised => changes.revised.push(record.to_string()),
                _ => changes.removed.push(record.to_string()),
            }
        }
        changes.partial = tessera_site::features::history::History::is_partly_watched(&body.stamp);
        changes.added = tessera_site::internal::has_new_own_study(&self.site().history, &self.caller, &body.stamp)?;
        Ok(changes)
    }
}

/// The text, if it may be a patient ID. A wildcard would list strangers, so it is never part of one.
fn as_patient_id(typed: &str) -> Option<&str> {
    let has_digit = typed.contains(|letter: char| letter.is_ascii_digit());
    (has_digit && !typed.contains(['*', '?', '\\'])).then_some(typed.trim())
}

/// A DICOM pattern that matches however a device has divided the name into parts. The search ignores separators, and
/// its index finds adjacent characters.
fn name_pattern(typed: &str) -> Result<String> {
    let mut pattern = String::from("*");
    for c in typed.chars() {
        if c.is_alphanumeric() {
            pattern.push(c);
        } else if !c.is_whitespace() && !pattern.ends_with('*') {
            pattern.push('*');
        }
    }
    if pattern.len() == 1 || typed.chars().count() > NAME_CHARS_MAX {
        return Err(Error::invalid("name", message!("enter 1 to {NAME_CHARS_MAX} characters of a name")));
    }
    Ok(if pattern.ends_with('*') { pattern } else { pattern + "*" })
}

/// The patients of the own studies among `studies`, in the order of their first study.
fn patients_of(site: &Site, caller: &Caller, studies: Vec<StudyMatch>) -> Result<Vec<LocalPatient>> {
    let (mut listed, mut patients) = (BTreeSet::new(), Vec::new());
    for study in studies {
        let StudyMatch::Local(LocalStudy { description: it, .. }) = study else { continue };
        let own = catalogue::study(site.base.catalogue.view(), &it.study)?.filter(|own| caller.may_see(&own.site));
        let Some(own) = own else { continue };
        let Some(patient) = site.identity.input.local_id(&own) else { continue };
        if listed.insert((patient.clone(), it.patient_name.clone())) {
            let (patient_id, name, last_study_date) = (it.patient_id, it.patient_name, it.study_date);
            let known = site.identity.identities.particulars(&own)?;
            patients.push(LocalPatient {
                patient,
                patient_id,
                name,
                sex: known.sex,
                birth_date: known.birth_date,
                last_study_date,
            });
        }
    }
    Ok(patients)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_number_is_searched_as_a_patient_id() {
        for (typed, expected) in [(" DJ0042 ", Some("DJ0042")), ("张三", None), ("1*", None), ("1\\2", None)] {
            assert_eq!(as_patient_id(typed), expected, "{typed}");
        }
    }

    #[test]
    fn a_name_matches_however_it_is_divided() {
        for (typed, expected) in
            [("张三", Some("*张三*")), (" Zhang  San ", Some("*ZhangSan*")), ("a?\\b", Some("*a*b*")), ("* ?", None)]
        {
            assert_eq!(name_pattern(typed).ok().as_deref(), expected, "{typed}");
        }
    }
}

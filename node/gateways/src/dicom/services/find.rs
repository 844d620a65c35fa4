//! C-FIND in the Patient Root and Study Root models (PS3.4 section C.4.1), streamed from the query engine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use tessera_archive::access::{AccessError, RequestContext, StudyAccess};
use tessera_archive::query::attributes::{self, ISSUER_OF_PATIENT_ID, PATIENT_ID, STUDY_DATE, STUDY_INSTANCE_UID};
use tessera_archive::query::{self, Matches, Query, QueryError, RemoteStudy, StudyMatch, Warning, matching};
use tessera_base::internal::spawn_blocking;
use tessera_dicom::dimse::identifier::{self, Identifier};
use tessera_dicom::dimse::status;
use tessera_policy::Sex;
use tessera_site::catalogue::{Description, LocalPatient, copies};
use tessera_site::features::completeness;
use tessera_site::features::disclosure::Holding;
use tessera_site::features::orders::Treating;

use super::exchange::{End, Exchange, Outcome};
use super::keys::{self, Level, Model, PATIENT_KEYS, PatientKeys, single_value};
use super::requester::Requester;
use super::rows::{PATIENT_COUNTS, PatientCounts, Row};

/// Matches that are encoded and written at once. A C-CANCEL takes effect between two batches.
pub(super) const BATCH_MAX: usize = 128;
/// The longest list of studies that an IMAGE query retrieves from a PACS.
const OPENED_STUDIES_MAX: usize = 64;

struct Find<'a, 'b> {
    exchange: &'a mut Exchange<'b>,
    requester: Arc<Requester>,
    request: Arc<Identifier>,
    level: Level,
    patient: PatientKeys,
    /// A match for each of the site's issuers. It names the patient of other sites' studies, as the ledger does not.
    local_matches: BTreeMap<String, Description>,
    counts: PatientCounts,
    /// Whether the site is moving between nodes, so that its own studies may be missing.
    is_incomplete: bool,
    omits_harvested: bool,
}

/// Which of a search's matches are sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Keep {
    Own,
    OwnAndCopies,
    /// Patients, and studies at other sites.
    All,
}

pub(super) async fn answer(
    exchange: &mut Exchange<'_>,
    requester: Arc<Requester>,
    model: Model,
    request: Identifier,
) -> Result<Outcome, End> {
    let (level, patient) = (Level::of(&request.data, model)?, PatientKeys::of(&request.data)?);
    let (request, local_matches, counts) = (Arc::new(request), BTreeMap::new(), PatientCounts::default());
    let mut find = Find {
        exchange,
        requester,
        request,
        level,
        patient,
        local_matches,
        counts,
        is_incomplete: false,
        omits_harvested: false,
    };
    match find.run().await {
        // Only C-MOVE and C-GET have this status.
        Err(End::Final(it)) if it.status == status::CANNOT_PERFORM_SUB_OPERATIONS => {
            Ok(Outcome { status: status::UNABLE_TO_PROCESS, ..it })
        }
        Ok(_) if find.is_incomplete => {
            Ok(Outcome::new(status::PARTLY_DONE, "the site is moving between nodes; studies may be missing"))
        }
        Ok(_) if find.omits_harvested => {
            Ok(Outcome::new(status::PARTLY_DONE, "images in the PACS are missing; query by StudyInstanceUID"))
        }
        ended => ended,
    }
}

impl Find<'_, '_> {
    async fn run(&mut self) -> Result<Outcome, End> {
        let mut studies = matching::list(&self.request.text(tags::STUDY_INSTANCE_UID));
        studies.retain(|it| !it.contains(['*', '?']));
        match (self.level, studies.len()) {
            (Level::Patient, _) => self.search(self.query(&[])?, None, Keep::All).await?,
            (Level::Series, 1) | (Level::Image, 1..=OPENED_STUDIES_MAX) => {
                for study in studies {
                    self.within_study(study).await?;
                }
            }
            _ => return self.across_studies().await,
        }
        Ok(Outcome::success())
    }

    fn query(&self, omitted: &[Tag]) -> Result<Query, End> {
        keys::query(&self.request.data, omitted, self.exchange.combines_date_and_time)
    }

    async fn within_study(&mut self, study: String) -> Result<(), End> {
        let (requester, uid) = (self.requester.clone(), study.clone());
        let holding = spawn_blocking(move || requester.holding(&uid)).await??;
        let query = self.query(if matches!(holding, Holding::Own(_)) { &[] } else { &PATIENT_KEYS })?;
        if !holding.matches(|id, issuer| self.patient.matches(id, issuer)) {
            self.requester.record_withheld(&study);
            return Ok(());
        }
        let (access, context) = (self.requester.access.clone(), RequestContext::default());
        // The instances of a harvested study are known only once it has been retrieved from the PACS.
        let opened = match self.level {
            Level::Image => self.exchange.unless_cancelled(access.open(&study, &context)).await?,
            _ => self.exchange.unless_cancelled(access.open_listing(&study, &context)).await?,
        };
        match opened {
            Ok(proof) => self.search(query, Some(proof), Keep::OwnAndCopies).await,
            Err(AccessError::NotHeld | AccessError::CopyClosed(_)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    async fn across_studies(&mut self) -> Result<Outcome, End> {
        if self.patient.is_universal() {
            self.search(self.query(&[])?, None, Keep::OwnAndCopies).await?;
            return Ok(Outcome::success());
        }
        self.search(self.query(&[])?, None, Keep::Own).await?;
        let (requester, patient) = (self.requester.clone(), self.patient.clone());
        let copies = spawn_blocking(move || requester.copies_of(&patient)).await??;
        let copies: BTreeSet<String> = copies.into_keys().collect();
        if !copies.is_empty() {
            let mut query = self.query(&PATIENT_KEYS)?;
            query.add_tag(STUDY_INSTANCE_UID, &Vec::from_iter(copies.iter().cloned()).join("\\"))?;
            self.search(query, None, Keep::OwnAndCopies).await?;
        }
        match single_value(&self.request.data, tags::PATIENT_ID).filter(|_| self.level == Level::Study) {
            Some(patient_id) => self.other_sites(&patient_id, copies).await,
            None => Ok(Outcome::success()),
        }
    }

    /// Lists the patient's studies at other sites, if a clinician here has an open order or encounter for the patient.
    async fn other_sites(&mut self, patient_id: &str, listed: BTreeSet<String>) -> Result<Outcome, End> {
        let requester = self.requester.clone();
        let stated = single_value(&self.request.data, tags::ISSUER_OF_PATIENT_ID);
        let mut treated = Vec::new();
        for issuer in stated.as_deref().map_or_else(|| requester.issuers(), |stated| BTreeSet::from([stated])) {
            if self.patient.matches(patient_id, issuer) {
                let found = requester.node.site.orders.act_for_patient(&requester.caller, issuer, patient_id).await?;
                treated.extend(found.map(|treating| (issuer.to_owned(), treating)));
            }
        }
        treated.dedup_by(|one, other| one.1.patient == other.1.patient);
        let (issuer, Treating { clinician, patient }) = match treated.pop() {
            None => return Ok(Outcome::success()),
            Some(only) if treated.is_empty() => only,
            Some(_) => return Ok(Outcome::new(status::PARTLY_DONE, "add IssuerOfPatientID to search other sites too")),
        };
        let mut query = self.query(&[tags::ISSUER_OF_PATIENT_ID])?;
        query.add_tag(ISSUER_OF_PATIENT_ID, &issuer)?;
        // On a node with several sites, the issuer as the device writes it could name another site's patient.
        query.history_of = Some(patient.clone());
        query.omits_concealed = true;
        let is_matchable = asks_only_ledger(&query);
        let access = requester.node.access.for_caller(&clinician);
        let incomplete = requester.node.site.base.completeness.incomplete_sites().unwrap_or_default();
        let routine = completeness::notice(&incomplete).map(|it| Warning::HistoryIncomplete(it.into()));
        let search = query::all_studies(&access, query, Some(&clinician.user));
        let mut matches = self.exchange.unless_cancelled(search).await??;
        let (ignores_keys, outcome) =
            (ignores_keys(&matches), outcome_of(matches.warnings(), routine.as_ref(), is_matchable));
        let patient = match self.local_matches.remove(&issuer) {
            Some(matched) => matched,
            None => {
                let requester = requester.clone();
                spawn_blocking(move || described(&requester, &patient)).await??
            }
        };
        let patient = Description { patient_id: patient_id.to_owned(), issuer, ..patient };
        loop {
            let batch = self.exchange.unless_cancelled(next_batch(&mut matches)).await??;
            if batch.is_empty() {
                return Ok(outcome);
            }
            let (requester, patient) = (requester.clone(), patient.clone());
            let outside = move || -> Result<Vec<Row>, End> {
                let mut rows = Vec::new();
                let batch = batch.into_iter().filter(|it| is_matchable || matches!(it, StudyMatch::Remote(_)));
                for study in batch.map(|study| as_remote(study, &patient)).filter(|it| !it.collides) {
                    if !matches!(requester.holding(&study.description.study)?, Holding::Own(_)) {
                        rows.push(StudyMatch::Remote(study).into());
                    }
                }
                Ok(rows)
            };
            let mut rows = spawn_blocking(outside).await??;
            rows.retain(|row| !listed.contains(&row.description.study));
            self.send(rows, Keep::All, ignores_keys).await?;
        }
    }

    async fn search(&mut self, query: Query, within: Option<StudyAccess>, keep: Keep) -> Result<(), End> {
        let access = &self.requester.access.clone();
        match self.level {
            Level::Patient => self.stream(query::all_patients(access, query).await?, keep).await,
            Level::Study => self.stream(query::all_studies(access, query, None).await?, keep).await,
            Level::Series => self.stream(query::series_in_studies(access, query, within).await?, keep).await,
            Level::Image => self.stream(query::instances_in_studies(access, query, within).await?, keep).await,
        }
    }

    async fn stream<T: Into<Row> + Send + 'static>(&mut self, mut matches: Matches<T>, keep: Keep) -> Result<(), End> {
        let ignores_keys = ignores_keys(&matches);
        self.is_incomplete |= matches.warnings().iter().any(|it| matches!(it, Warning::HistoryIncomplete(_)));
        loop {
            let batch = self.exchange.unless_cancelled(next_batch(&mut matches)).await??;
            let rows: Vec<Row> = batch.into_iter().map(Into::into).collect();
            if rows.is_empty() {
                self.omits_harvested |= matches.omits_harvested();
                return Ok(());
            }
            for issuer in self.requester.issuers() {
                if let Some(row) = rows.iter().find(|row| row.description.issuer == issuer) {
                    self.local_matches.entry(issuer.to_owned()).or_insert_with(|| row.description.clone());
                }
            }
            self.send(rows, keep, ignores_keys).await?;
        }
    }

    async fn send(&mut self, rows: Vec<Row>, keep: Keep, ignores_keys: bool) -> Result<(), End> {
        self.requester.recheck()?;
        let (requester, request, level) = (self.requester.clone(), self.request.clone(), self.level);
        let syntax = self.exchange.context.transfer_syntax.clone();
        let mut counts = std::mem::take(&mut self.counts);
        let encode = move || -> Result<(Vec<Vec<u8>>, PatientCounts), End> {
            let mut rows = if keep == Keep::All { rows } else { shown(&requester, rows, keep)? };
            if PATIENT_COUNTS.iter().any(|tag| request.data.get(*tag).is_some()) {
                counts.add_to(&mut rows, &requester.access)?;
            }
            let responses =
                rows.iter().map(|row| row.response(&request.data, level, requester.sender.called_ae.as_str()));
            let encoded = responses.map(|response| identifier::encode(&response, &syntax, request.charset));
            Ok((encoded.collect::<Result<Vec<_>, _>>()?, counts))
        };
        let (responses, counts) = spawn_blocking(encode).await??;
        self.counts = counts;
        Ok(self.exchange.send_matches(responses, ignores_keys).await?)
    }
}

/// Keeps the rows that the device may see now, and gives those of working copies the local patient ID. Blocks.
fn shown(requester: &Requester, rows: Vec<Row>, keep: Keep) -> Result<Vec<Row>, End> {
    let view = requester.node.archive.catalogue().view();
    let has_copies = |study: &str| copies::of_study(view, study).map(|copies| !copies.is_empty());
    let (mut shown, mut study, mut holding) = (Vec::new(), String::new(), Holding::Nothing);
    for mut row in rows {
        if row.description.study != study {
            study.clone_from(&row.description.study);
            holding = requester.holding(&study)?;
        }
        match &holding {
            // A copy can share its UID with an own study, which is then the one that a device retrieves.
            Holding::Own(own) if own.patient_id == row.description.patient_id || !has_copies(&study)? => {
                if own.sop_instance.is_empty() {
                    row.availability = "NEARLINE";
                }
            }
            Holding::Copy(LocalPatient { patient_id, issuer }) if keep == Keep::OwnAndCopies => {
                row.description.patient_id.clone_from(patient_id);
                row.description.issuer.clone_from(issuer);
            }
            _ => continue,
        }
        shown.push(row);
    }
    Ok(shown)
}

/// Empty after the last match.
async fn next_batch<T: Send + 'static>(matches: &mut Matches<T>) -> Result<Vec<T>, QueryError> {
    let mut batch = Vec::new();
    while batch.len() < BATCH_MAX
        && let Some(found) = matches.next().await?
    {
        batch.push(found);
    }
    Ok(batch)
}

fn ignores_keys<T: Send + 'static>(matches: &Matches<T>) -> bool {
    matches.warnings().iter().any(|warning| matches!(warning, Warning::Unmatched(_)))
}

/// Whether a query matches only on what the ledger says. Any other match would reveal a copy's attributes.
fn asks_only_ledger(query: &Query) -> bool {
    query.conditions().iter().filter_map(|it| attributes::attribute(it.tag)).all(|it| {
        it.level != attributes::Level::Study
            || [STUDY_INSTANCE_UID, STUDY_DATE, PATIENT_ID, ISSUER_OF_PATIENT_ID].contains(&it.tag)
    })
}

/// A patient as the site's orders, crosswalk and studies describe them. Blocks.
fn described(requester: &Requester, patient: &str) -> Result<Description, End> {
    let site = &requester.node.site;
    let Ok(patient) = site.identity.input.parse(patient) else { return Ok(Description::default()) };
    let it = site.orders.patient_details(&requester.caller, &patient)?;
    let sex = it.sex().map_or("", |sex| match sex {
        Sex::Male => "M",
        Sex::Female => "F",
        Sex::Other => "O",
    });
    Ok(Description {
        patient_name: it.name().map(|name| name.reveal().to_owned()).unwrap_or_default(),
        birth_date: it.birth_date().map(|date| date.reveal().to_string()).unwrap_or_default(),
        sex: sex.to_owned(),
        ..Description::default()
    })
}

/// Reduces a study to what the ledger says of it. A copy that only the clinician may open shows a device no more.
fn as_remote(study: StudyMatch, patient: &Description) -> RemoteStudy {
    let mut study = match study {
        StudyMatch::Remote(study) => study,
        StudyMatch::Local(study) => RemoteStudy {
            // A remote study's only description is the mark of an identity under review.
            description: Description { study_description: String::new(), ..study.description },
            modalities: study.modalities.into_iter().collect(),
            body_region: String::new(),
            objects: study.objects,
            holders: vec![study.holder],
            collides: false,
            is_unavailable: false,
        },
    };
    let Description { patient_id, issuer, patient_name, birth_date, sex, .. } = patient.clone();
    let Description { study: uid, study_date, study_description, .. } = study.description;
    study.description = Description {
        study: uid,
        study_date,
        study_description,
        patient_id,
        issuer,
        patient_name,
        birth_date,
        sex,
        ..Default::default()
    };
    study
}

/// The final response, which says what the list of other sites' studies lacks.
///
/// PS3.4 defines no warning status for these models, and Orthanc discards every match after one. So the `routine`
/// warning of backlogs and switched-off nodes, which comes with every patient and can last months, is only a comment.
fn outcome_of(warnings: &[Warning], routine: Option<&Warning>, is_matchable: bool) -> Outcome {
    let has = |test: fn(&Warning) -> bool| warnings.iter().filter(|it| Some(*it) != routine).any(test);
    if has(|it| matches!(it, Warning::HistoryFailed(_) | Warning::HistoryIncomplete(_) | Warning::Collision { .. })) {
        Outcome::new(status::PARTLY_DONE, "studies at other sites may be missing; see the console")
    } else if !is_matchable || has(|it| matches!(it, Warning::RemoteUnmatched(_))) {
        Outcome::new(status::SUCCESS, "other sites match only on study UID, date and modality")
    } else if routine.is_some() {
        Outcome::new(status::SUCCESS, "studies at other sites may be missing; see the console")
    } else {
        Outcome::success()
    }
}

#[cfg(test)]
mod tests {
    use super::{Warning, outcome_of, status};

    #[test]
    fn a_backlog_elsewhere_does_not_fail_a_query() {
        let all = ["backlog", "no keys"].map(|it| Warning::HistoryIncomplete(it.into()));
        for (warnings, expected) in [(&all[..1], status::SUCCESS), (&all[..], status::PARTLY_DONE)] {
            assert_eq!(outcome_of(warnings, all.first(), true).status, expected);
        }
    }
}

//! Finds the studies that may join a case without anybody choosing them, the most relevant first.

use std::cmp::Reverse;

use tessera_clinical::catalogue::Catalogue;
use tessera_clinical::priors::{Coverage, share_modality};
use tessera_clinical::recognition::Assessed;
use tessera_clinical::{Grade, Outcome};
use tessera_federation::history::FoundStudy;
use tessera_federation::wire::v1::StudyShown;
use tessera_policy::{BodyRegion, Identifier, StudyDate};

use super::Priors;
use crate::Result;
use crate::catalogue::NOT_IMAGES;
use crate::catalogue::{self, StudyRecord};
use crate::features::consultation::wire::{Source, Study};
use crate::features::history::Person;
use crate::features::validity::Ground;
use crate::features::visibility::{Audience, SiteView};

pub(super) struct Candidate {
    pub study: Study,
    /// Only for a study at another site.
    pub grounds: Option<Vec<Ground>>,
    /// It precedes the case's study, and shows the same region.
    pub is_relevant: bool,
    has_failed: bool,
}

/// Whether a study has failed quality control. A reviewer's grade overrides the technical result.
fn has_failed(assessed: &Assessed) -> bool {
    match assessed.grade {
        Some(grade) => grade == Grade::D,
        None => assessed.result == Some(Outcome::Fail),
    }
}

/// The case's study.
struct Main<'a> {
    record: &'a StudyRecord,
    coverage: Coverage,
    /// YYYYMMDD.
    date: String,
    catalogue: &'a Catalogue,
}

fn compact(date: StudyDate) -> String {
    date.to_string().replace('-', "")
}

fn date_of(study: &StudyRecord) -> Option<String> {
    StudyDate::parse(&study.description.study_date).ok().map(compact)
}

/// Another site's study as a case lists it, and what makes it the patient's whose study `main` is.
pub(crate) fn describe_outside(
    person: &Person,
    (found, shown): (&FoundStudy, &StudyShown),
    (main, patient): (&str, &Identifier),
) -> (Study, Vec<Ground>) {
    let holder = &found.details.site;
    let ends =
        [Ground::Identity { study: main.into(), identifiers: vec![patient.clone()] }, Ground::Record(found.place.tag)];
    let study = Study {
        uid: shown.study_uid.clone(),
        holder: holder.clone(),
        date: shown.study_date.map(compact).unwrap_or_default(),
        description: String::new(),
        accession: String::new(),
        modalities: shown
            .modalities
            .iter()
            .map(ToString::to_string)
            .filter(|it| !NOT_IMAGES.contains(&it.as_str()))
            .collect(),
        objects: shown.objects,
        source: Source::Elsewhere { patient: patient.reveal_command_form() },
    };
    (study, [person.path_to(holder, found.details.record), &ends].concat())
}

/// Sorts the studies of `main`'s modality first, and then the newest.
pub(super) fn rank(main: &Study, study: &Study) -> impl Ord + use<> {
    (!share_modality(&main.modalities, &study.modalities), Reverse(study.date.replace(['-', '.', '/'], "")))
}

impl Priors {
    pub(super) fn is_ordinary(&self, study: &StudyRecord) -> Result<bool> {
        Ok(self.cases.holder.authoriser.classifier.classify(study)?.class.is_ordinary())
    }

    /// Another node's assessments open only in a lookup of the patient, so the console applies them from the history.
    pub(super) fn has_failed_here(&self, study: &Study) -> Result<bool> {
        let assessment = self.assessor.get(study.uid.as_str())?.filter(|assessment| assessment.site == study.holder);
        Ok(assessment.is_some_and(|assessment| has_failed(&assessment.summary())))
    }

    fn coverage(&self, catalogue: &Catalogue, study: &StudyRecord) -> Result<Coverage> {
        let items = self.assessor.get(&study.description.study)?.map(|it| it.summary().items).unwrap_or_default();
        let region = BodyRegion::from_dicom(study.body_parts.first().map_or("", String::as_str));
        Ok(Coverage::of(catalogue, &items, &study.description.study_description, region.as_str()))
    }

    /// The requesting site's own come from its archive, so they are found without the core. It may block.
    pub(super) fn candidates(
        &self,
        (record, listed): (&StudyRecord, &Study),
        identifiers: &[Identifier],
        person: &Person,
    ) -> Result<Vec<Candidate>> {
        let (standard, today) = (self.standards.catalogue()?, self.standards.today()?);
        let (coverage, date) = (self.coverage(&standard.value, record)?, date_of(record).unwrap_or(today.compact()));
        let (main, mut all) = (Main { record, coverage, date, catalogue: &standard.value }, Vec::new());
        let mut own = self.cases.holder.authoriser.identities.studies_under(identifiers)?;
        own.retain(|it| it.site == record.site && it.description.study != record.description.study);
        own.sort_by_key(|it| Reverse(it.description.study_time.clone()));
        for study in &own {
            all.extend(self.own_candidate(&main, study)?);
        }
        let view = self.retrieval.view_from(&record.site.parse()?, person)?;
        for found in person.found.current().into_iter().filter(|it| it.details.site.as_str() != record.site) {
            let candidate = self.outside_candidate(&main, &view, person, found, &identifiers[0])?;
            // A study that was passed on has one UID at several sites.
            let is_new = |it: &Candidate| {
                it.study.uid != listed.uid
                    && own.iter().all(|own| own.description.study != it.study.uid.as_str())
                    && all.iter().all(|had| had.study.uid != it.study.uid)
            };
            let candidate = candidate.filter(is_new);
            all.extend(candidate);
        }
        all.sort_by_key(|Candidate { study, has_failed, .. }| {
            (!share_modality(&listed.modalities, &study.modalities), *has_failed, rank(listed, study))
        });
        Ok(all)
    }

    fn own_candidate(&self, main: &Main<'_>, own: &StudyRecord) -> Result<Option<Candidate>> {
        if !self.is_ordinary(own)? || self.cases.is_in_doubt(&own.description.study)? {
            return Ok(None);
        }
        let is_earlier = (&date_of(own).unwrap_or_default(), &own.description.study_time)
            < (&main.date, &main.record.description.study_time);
        let is_relevant = is_earlier && main.coverage.overlaps(&self.coverage(main.catalogue, own)?) == Some(true);
        let study = self.cases.describe(own)?;
        let has_failed = self.has_failed_here(&study)?;
        Ok((study.source != Source::Withdrawn).then_some(Candidate { study, grounds: None, is_relevant, has_failed }))
    }

    fn outside_candidate(
        &self,
        main: &Main<'_>,
        view: &SiteView,
        person: &Person,
        found: &FoundStudy,
        patient: &Identifier,
    ) -> Result<Option<Candidate>> {
        let (cases, details) = (&self.cases, &found.details);
        let Some(shown) = view.described(Audience::Enquirer, details).filter(|_| !details.is_in_doubt()) else {
            return Ok(None);
        };
        let sibling = catalogue::study(cases.catalogue.view(), shown.study_uid.as_str())?;
        let sibling = sibling.filter(|it| it.site == details.site.as_str());
        if !self.retrieval.is_linked_by_parties(person, &details.site, details.record)?
            || !sibling.as_ref().map_or(Ok(true), |it| self.is_ordinary(it))?
        {
            return Ok(None);
        }
        let assessed = self.assessor.published.assessment(&found.place.tag, &details.salt)?.unwrap_or_default();
        let has_failed = has_failed(&assessed);
        let items = assessed.items;
        let coverage = match &sibling {
            Some(study) => self.coverage(main.catalogue, study)?,
            // A holder publishes no items for a marked study, so one without items may be sensitive.
            None if items.is_empty() => Coverage::default(),
            None => Coverage::of(main.catalogue, &items, "", shown.body_region.as_str()),
        };
        let (mut study, grounds) = describe_outside(person, (found, shown), (&main.record.description.study, patient));
        let names = items.iter().filter_map(|code| main.catalogue.item(code)).map(|it| it.name.as_str());
        study.description = Vec::from_iter(names).join("、");
        let is_relevant = study.date <= main.date && main.coverage.overlaps(&coverage) == Some(true);
        Ok(Some(Candidate { study, grounds: Some(grounds), is_relevant, has_failed }))
    }
}

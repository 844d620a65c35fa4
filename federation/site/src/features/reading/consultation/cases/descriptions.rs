//! Describes one of this node's studies, and its patient, as a case lists them.

use std::collections::BTreeSet;

use tessera_clinical::facts::is_report;
use tessera_policy::Uid;

use super::Cases;
use crate::Result;
use crate::catalogue::{self, NOT_IMAGES, StudyRecord, declared};
use crate::features::consultation::Case;
use crate::features::consultation::wire::{EntryId, Event, Patient, Source, Study};

const TEXT_CHARS_MAX: usize = 200;

fn short(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}

pub(crate) fn patient_of(study: &StudyRecord) -> Patient {
    let (it, id, issuer) = (&study.description, short(&study.patient.patient_id), short(&study.patient.issuer));
    Patient { name: short(&it.patient_name), sex: short(&it.sex), birth_date: short(&it.birth_date), id, issuer }
}

impl Study {
    /// Whether its holder's PACS has not sent all of it.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.description.starts_with(declared::INCOMPLETE_MARK)
    }
}

impl Case {
    /// Whether the study was incomplete as the author of a report or a finding read it.
    pub(crate) fn was_incomplete(&self, entry: EntryId) -> bool {
        let read = self.state.reports.iter().find(|it| it.id == entry).and_then(|it| it.report.read);
        let mut seen = &self.state.request.study;
        for it in self.entries().take_while(|it| it.id != entry) {
            if let Event::StudyChanged { study, .. } = &it.event
                && study.uid == seen.uid
                && (read.is_none() || study.content() == read)
            {
                seen = study.as_ref();
            }
        }
        seen.is_incomplete()
    }
}

impl Cases {
    /// A study's patient, with the best known sex and birth date. What a case has `listed` stays while the images say
    /// the same, because a change would mark its signed reports as outdated.
    pub(crate) fn describe_patient(&self, study: &StudyRecord, listed: Option<&Patient>) -> Result<Patient> {
        let (mut patient, known) = (patient_of(study), self.holder.authoriser.identities.particulars(study)?);
        if listed.is_none_or(|it| it.sex != patient.sex) {
            patient.sex = short(&known.sex);
        }
        if listed.is_none_or(|it| it.birth_date != patient.birth_date) {
            patient.birth_date = known.birth_date;
        }
        Ok(patient)
    }

    /// One of this node's studies, as a case lists it.
    pub(crate) fn describe(&self, study: &StudyRecord) -> Result<Study> {
        let (it, registrations) = (&study.description, &self.holder.registrations);
        let objects = catalogue::objects_of(self.catalogue.view(), &it.study, None)?.into_iter();
        let images = objects.filter(|it| {
            !is_report(&it.description.sop_class) && !NOT_IMAGES.contains(&it.description.modality.as_str())
        });
        let hashes = BTreeSet::from_iter(images.map(|it| it.hash));
        let content = *blake3::hash(Vec::from_iter(hashes.iter().copied()).as_flattened()).as_bytes();
        let mark = declared::incomplete_mark(self.catalogue.view(), &it.study)?;
        Ok(Study {
            uid: Uid::parse(&it.study)?,
            holder: study.site.parse()?,
            date: short(&it.study_date),
            description: short(&format!("{mark}{}", it.study_description)),
            accession: short(&it.accession),
            modalities: study
                .modalities
                .iter()
                .filter(|it| !NOT_IMAGES.contains(&it.as_str()))
                .map(|it| it.chars().take(16).collect())
                .collect(),
            objects: hashes.len() as u32,
            source: match registrations.is_retracted(&it.study)? {
                true => Source::Withdrawn,
                false => Source::Owner { reference: registrations.reference_to(study)?, content },
            },
        })
    }
}
